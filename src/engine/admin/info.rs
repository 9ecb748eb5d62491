//! The INFO command, with Redis' sections and field names.
//!
//! The host supplies the fields about the process, such as its ID and CPU time, if it can. Fields for features that
//! this engine lacks, such as forking, are 0.

use super::metrics::{CommandStats, Section};
use crate::bytes::decimal::Fixed;
use crate::bytes::vector::length_before;
use crate::bytes::{Rng, hash_bytes, same};
use crate::commands::{Handled, Outcome};
use crate::engine::{Acl, Call, Engine, Host, Metrics, REDIS_VERSION, Replication, Session};
use crate::keyspace::Keyspace;
use crate::persist::Reason;

/// The maximum number of expiring keys in the sample of one database, and of keys that are visited to find them.
const SAMPLE: usize = 100;
const MAX_VISITS: usize = 5000;

/// A section's name, its title, whether it is shown by default, and the function that writes it.
type SectionSpec = (&'static str, &'static str, bool, fn(&Engine, &mut Section));

/// The sections in the order in which they are shown.
const SECTIONS: &[SectionSpec] = &[
    ("server", "Server", true, server),
    ("clients", "Clients", true, clients),
    ("memory", "Memory", true, crate::engine::memory::info),
    ("persistence", "Persistence", true, persistence),
    ("stats", "Stats", true, stats),
    ("replication", "Replication", true, crate::engine::replication::info),
    ("cpu", "CPU", true, |_, _| {}),
    #[cfg(feature = "monitoring")]
    ("hotkeys", "Hotkeys", true, super::hot_keys::info),
    ("module_list", "Modules", true, |_, _| {}),
    ("commandstats", "Commandstats", false, commandstats),
    ("errorstats", "Errorstats", true, errorstats),
    ("latencystats", "Latencystats", false, super::metrics::latency::info),
    ("cluster", "Cluster", true, cluster),
    ("keyspace", "Keyspace", true, keyspace),
];

/// The fields that a host can supply, by section, with their values if it does not.
const PLACEHOLDERS: &[(&str, &[(&str, &str)])] = &[
    (
        "server",
        &[
            ("os", "WebAssembly"),
            ("process_id", "0"),
            ("process_supervised", "no"),
            ("executable", ""),
            ("config_file", ""),
        ],
    ),
    #[cfg(feature = "server")]
    ("persistence", &[]),
    (
        "stats",
        &[
            ("eventloop_cycles", "0"),
            ("eventloop_duration_sum", "0"),
            ("instantaneous_eventloop_cycles_per_sec", "0"),
            ("instantaneous_eventloop_duration_usec", "0"),
        ],
    ),
    (
        "cpu",
        &[
            ("used_cpu_sys", "0.000000"),
            ("used_cpu_user", "0.000000"),
            ("used_cpu_sys_main_thread", "0.000000"),
            ("used_cpu_user_main_thread", "0.000000"),
        ],
    ),
];

/// The lines for features that this engine lacks, by section.
const CONSTANTS: &[(&str, &str)] = &[
    (
        "server",
        "redis_git_sha1:00000000\r\nredis_git_dirty:0\r\nredis_build_id:0\r\nmonotonic_clock:host\r\n\
         multiplexing_api:host\r\natomicvar_api:none\r\ngcc_version:0.0.0\r\nio_threads_active:0\r\n",
    ),
    ("memory", "used_memory_vm_functions:0\r\nmem_allocator:dlmalloc\r\nactive_defrag_running:0\r\n"),
    ("persistence", "current_cow_size_age:0\r\nmodule_fork_in_progress:0\r\nmodule_fork_last_cow_size:0\r\n"),
    (
        "stats",
        "latest_fork_usec:0\r\ntotal_forks:0\r\nmigrate_cached_sockets:0\r\nslave_expires_tracked_keys:0\r\n\
         active_defrag_key_hits:0\r\nactive_defrag_key_misses:0\r\ntotal_active_defrag_time:0\r\n\
         current_active_defrag_time:0\r\nio_threaded_reads_processed:0\r\nio_threaded_writes_processed:0\r\n\
         reply_buffer_shrinks:0\r\nreply_buffer_expands:0\r\n",
    ),
    ("cpu", "used_cpu_sys_children:0.000000\r\nused_cpu_user_children:0.000000\r\n"),
];

impl Metrics {
    /// CONFIG RESETSTAT: resets the counters of past events.
    pub(in crate::engine) fn reset_all(
        &mut self,
        keyspace: &mut Keyspace,
        acl: &mut Acl,
        replication: &mut Replication,
    ) {
        self.reset(keyspace.now_us());
        keyspace.stats = Default::default();
        acl.reset_stats();
        replication.reset_stats();
    }
}

impl Engine {
    /// The text of INFO. `chosen` selects sections by their lower-case names. Each section starts with a `# Title`
    /// line.
    pub fn info(&self, chosen: impl Fn(&str) -> bool) -> String {
        let mut text = Section(String::new());
        for (name, title, _, write) in SECTIONS {
            if chosen(name) {
                if !text.0.is_empty() {
                    text.push("\r\n");
                }
                ["# ", title, "\r\n"].into_iter().for_each(|part| text.push(part));
                write(self, &mut text);
                add_host_fields(self.config.host(), name, &mut text);
                text.push(CONSTANTS.iter().find(|(section, _)| section == name).map_or("", |(_, lines)| lines));
            }
        }
        text.0
    }
}

pub(in crate::engine) fn info(engine: &mut Engine, mut call: Call) -> Handled {
    let asked: Vec<String> =
        call.args.iter_from(1).map(|name| String::from_utf8_lossy(name).to_ascii_lowercase()).collect();
    let all = asked.iter().any(|name| name == "all" || name == "everything");
    let default = asked.is_empty() || asked.iter().any(|name| name == "default");
    let is_default = |wanted: &str| SECTIONS.iter().any(|(name, _, default, _)| *name == wanted && *default);
    // The replication offset must include the earlier commands of the same pipeline.
    engine.feed_followers();
    let is_named = |name: &str| asked.iter().any(|asked| asked == name);
    let mut text = engine.info(|name| all || (default && is_default(name)) || is_named(name));
    // It has hundreds of lines, so `all` omits it.
    if cfg!(feature = "server") && is_named("history") {
        engine.add_history(&mut text);
    }
    call.reply().verbatim("txt", text.as_bytes());
    Ok(Outcome::Done)
}

fn server(engine: &Engine, text: &mut Section) {
    let now = engine.keyspace.now_us();
    let uptime = (now - engine.metrics.started_us()).max(0) / 1_000_000;
    // The run ID is derived from the seed and the start time, so it is constant for an engine.
    let mut rng = Rng::new(hash_bytes(engine.keyspace.seed, &engine.metrics.started_us().to_le_bytes()));
    let [a, b, c, d, e] = [(); 5].map(|()| rng.next_u64() as u32);
    text.line("redis_version", REDIS_VERSION);
    text.line("cachelet_version", env!("CARGO_PKG_VERSION"));
    text.line("redis_mode", engine.sentinel.mode(&engine.cluster));
    // Clients disable features if this is 32, but integers have 64 bits in wasm32 too.
    text.line("arch_bits", 64);
    text.line("run_id", format_args!("{a:08x}{b:08x}{c:08x}{d:08x}{e:08x}"));
    if let Some(port) = engine.config.parameter("port") {
        text.line("tcp_port", String::from_utf8_lossy(&port));
    }
    text.line("server_time_usec", now);
    text.line("uptime_in_seconds", uptime);
    text.line("uptime_in_days", uptime / 86400);
    let hz = engine.config.parameter("hz").unwrap_or_default();
    text.line("hz", String::from_utf8_lossy(&hz));
    text.line("configured_hz", String::from_utf8_lossy(&hz));
    text.line("lru_clock", (now / 1_000_000) & 0xff_ffff);
    if let Some(millis) = engine.shutdown.remaining_ms(engine.keyspace.now()) {
        text.line("shutdown_in_milliseconds", millis);
    }
}

fn clients(engine: &Engine, text: &mut Section) {
    let count = |wanted: fn(&Session) -> bool| {
        engine.sessions.iter().filter(|(_, session)| session.is_client() && !session.refused && wanted(session)).count()
    };
    text.line("connected_clients", count(|session| !session.is_replica()));
    text.line("cluster_connections", engine.cluster.node_links());
    text.line("maxclients", engine.sessions.limits.clients);
    text.line("blocked_clients", count(|session| session.blocked.is_some() || session.paused));
    text.line("tracking_clients", engine.tracking.sessions());
    text.line("pubsub_clients", count(|session| session.subscriptions() > 0));
    text.line("watching_clients", count(|session| !session.watched.is_empty()));
    text.line(
        "clients_in_timeout_table",
        count(|session| session.blocked.as_ref().is_some_and(|blocked| blocked.wait.deadline.is_some())),
    );
    text.line("total_watched_keys", engine.watches.len());
    text.line("total_blocking_keys", engine.waits.keys());
    text.line("total_blocking_keys_on_nokey", engine.waits.keys_watched_for_deletion(&engine.sessions));
    let longest = |buffer: fn(&Session) -> usize| engine.sessions.iter().map(|(_, one)| buffer(one)).max().unwrap_or(0);
    text.line("client_recent_max_input_buffer", longest(|session| session.pending.capacity()));
    text.line("client_recent_max_output_buffer", longest(|session| session.out.capacity() + session.host_buffer.bytes));
}

fn persistence(engine: &Engine, text: &mut Section) {
    let persist = &engine.persist;
    let (saves, rewrites) = (&persist.history.saves, &persist.history.rewrites);
    let (begun, copied) = persist.snapshots.running_since(&engine.keyspace).unwrap_or_default();
    let runs = |reason| persist.snapshots.running() == Some(reason);
    let since = |runs: bool| if runs { (engine.keyspace.now_us() - begun).div_euclid(1_000_000) } else { -1 };
    let status = |failed: bool| if failed { "err" } else { "ok" };
    let seconds = |millis: i64| if millis < 0 { -1 } else { millis / 1000 };
    let (saving, rewriting) = (runs(Reason::Save), runs(Reason::Rewrite));
    let last =
        if persist.is_attached() { persist.history.last_save } else { engine.metrics.started_us().div_euclid(1000) };
    let logs = persist.log.is_on();
    text.line("loading", engine.loading.is_active() as u8);
    text.line("async_loading", engine.replication.is_loading_snapshot() as u8);
    // The copies of a snapshot are counted as they are made, so their size only grows.
    text.line("current_cow_peak", copied);
    text.line("current_cow_size", copied);
    let (saved, total) = persist.snapshots.progress(&engine.keyspace).unwrap_or_default();
    text.line("current_fork_perc", percent(saved, total));
    text.line("current_save_keys_processed", saved);
    text.line("current_save_keys_total", total);
    text.line("rdb_changes_since_last_save", persist.changes);
    text.line("rdb_bgsave_in_progress", saving as u8);
    text.line("rdb_last_save_time", last.div_euclid(1000));
    text.line("rdb_last_bgsave_status", status(saves.failed));
    text.line("rdb_last_bgsave_time_sec", seconds(saves.took));
    text.line("rdb_current_bgsave_time_sec", since(saving));
    text.line("rdb_saves", saves.count);
    text.line("rdb_last_cow_size", saves.copied);
    // A recovery loads expired keys too, because the log may refer to them.
    let (loaded, expired) = engine.metrics.last_rdb_load.unwrap_or((persist.history.loaded_keys, 0));
    text.line("rdb_last_load_keys_expired", expired);
    text.line("rdb_last_load_keys_loaded", loaded);
    text.line("aof_enabled", logs as u8);
    text.line("aof_rewrite_in_progress", rewriting as u8);
    let is_scheduled = persist.snapshots.queued == Some(Reason::Rewrite);
    text.line("aof_rewrite_scheduled", is_scheduled as u8);
    text.line("aof_last_rewrite_time_sec", seconds(rewrites.took));
    text.line("aof_current_rewrite_time_sec", since(rewriting));
    text.line("aof_last_bgrewrite_status", status(rewrites.failed));
    text.line("aof_rewrites", rewrites.count);
    text.line("aof_rewrites_consecutive_failures", rewrites.failures);
    text.line("aof_last_write_status", status(persist.log_fails_now()));
    text.line("aof_last_cow_size", rewrites.copied);
    if logs {
        let (size, base, waits) = persist.sizes();
        text.line("aof_current_size", size);
        text.line("aof_base_size", base);
        text.line("aof_pending_rewrite", is_scheduled as u8);
        text.line("aof_buffer_length", waits);
        text.line("aof_pending_bio_fsync", (persist.durable() < persist.log.last()) as u8);
        text.line("aof_delayed_fsync", persist.log.failures);
    }
    let stored = &engine.keyspace.stored;
    if stored.is_active() {
        let ledger = stored.ledger().unwrap_or_default();
        text.line("maxstorage", stored.limit());
        text.line("stored_values_bytes", ledger.live);
        text.line("stored_values_orphaned_bytes", ledger.orphaned);
        text.line("stored_values_cached_bytes", engine.keyspace.cached_bytes());
        text.line("stored_values_memory_hits", engine.keyspace.stats.memory_hits);
        text.line("stored_values_storage_hits", engine.keyspace.stats.storage_hits);
        let (reads, writes) = stored.part_store().map_or((0, 0), |store| store.traffic());
        text.line("stored_parts_reads", reads);
        text.line("stored_parts_writes", writes);
        text.line("stored_keys", u64::from(stored.paged().keys));
        text.line("stored_keys_bytes", stored.paged().bytes);
        text.line("stored_keys_page_bytes", stored.paged().stored_bytes);
        text.line("stored_keys_cached", engine.keyspace.copy_count());
        text.line("stored_keys_storage_hits", engine.keyspace.stats.key_loads);
    }
}

fn stats(engine: &Engine, text: &mut Section) {
    let (stats, space) = (&engine.metrics.stats, &engine.keyspace.stats);
    let (channels, patterns, shard_channels) = engine.subscriptions.counts();
    text.line("total_connections_received", stats.sessions);
    text.line("total_commands_processed", stats.commands);
    let [commands, rates @ ..] = engine.metrics.rates(engine.keyspace.now_us());
    text.line("instantaneous_ops_per_sec", Fixed(commands.round(), 0));
    for (name, rate) in ["input", "output", "input_repl", "output_repl"].iter().zip(rates) {
        text.push("instantaneous_");
        text.push(name);
        text.line("_kbps", Fixed(rate / 1024.0, 2));
    }
    text.line("total_net_input_bytes", stats.bytes_in);
    text.line("total_net_output_bytes", stats.bytes_out);
    for (name, count) in ["net_repl_input_bytes", "net_repl_output_bytes", "reads_processed", "writes_processed"]
        .iter()
        .zip(stats.replicated.into_iter().chain(stats.turns))
    {
        text.push("total_");
        text.line(name, count);
    }
    text.line("rejected_connections", stats.rejected);
    for (name, count) in ["full", "partial_ok", "partial_err"].iter().zip(engine.replication.syncs()) {
        text.push("sync_");
        text.line(name, count);
    }
    text.line("expired_subkeys", space.expired_fields);
    text.line("expired_keys", space.expired);
    let databases = 0..engine.keyspace.databases();
    let may_be_stale = databases.clone().any(|db| engine.keyspace.database(db).soonest() <= engine.keyspace.now());
    let samples = databases.filter(|_| may_be_stale).map(|db| sample_expiries(&engine.keyspace, db));
    let (stale, all) = samples.fold((0, 0), |(stale, all), one| (stale + one.stale, all + one.stale + one.alive));
    text.line("expired_stale_perc", percent(stale, all));
    text.line("expired_time_cap_reached_count", stats.capped_expiries);
    text.line("expire_cycle_cpu_milliseconds", stats.expiry_nanos / 1_000_000);
    text.line("evicted_keys", space.evicted);
    text.line("evicted_clients", stats.evicted_sessions);
    let (now, before) = engine.memory.time_over(engine.keyspace.now_us());
    text.line("total_eviction_exceeded_time", before);
    text.line("current_eviction_exceeded_time", now);
    text.line("keyspace_hits", space.hits);
    text.line("keyspace_misses", space.misses);
    text.line("pubsub_channels", channels);
    text.line("pubsub_patterns", patterns);
    text.line("pubsubshard_channels", shard_channels);
    let (moved, missed) = (engine.memory.moved_blocks, engine.memory.failed_moves);
    text.line("active_defrag_hits", moved);
    text.line("active_defrag_misses", missed);
    let (keys, items, prefixes) = engine.tracking.counts();
    text.line("tracking_total_keys", keys);
    text.line("tracking_total_items", items);
    text.line("tracking_total_prefixes", prefixes);
    text.line("total_error_replies", stats.errors);
    text.line("unexpected_error_replies", stats.unexpected_errors);
    let (mut restored, mut nanos) = (0, 0);
    for (index, stats) in engine.metrics.commands().iter().enumerate() {
        nanos += stats.nanos;
        if stats.calls > 0 && engine.table.commands()[index].spec.name.starts_with("restore") {
            restored += stats.calls;
        }
    }
    // Every RESTORE payload is validated.
    text.line("dump_payload_sanitizations", restored);
    text.line("evicted_scripts", stats.evicted_scripts);
    text.line("eventloop_duration_cmd_sum", nanos / 1000);
    text.line("client_query_buffer_limit_disconnections", stats.input_limit_closed);
    text.line("client_output_buffer_limit_disconnections", stats.output_limit_closed);
    let [command, key, auth, channel] = engine.acl.denied();
    for (name, count) in [("auth", auth), ("cmd", command), ("key", key), ("channel", channel)] {
        text.push("acl_access_denied_");
        text.line(name, count);
    }
}

fn commandstats(engine: &Engine, text: &mut Section) {
    for (command, stats) in engine.table.commands().iter().zip(engine.metrics.commands()) {
        let CommandStats { calls, rejected, failed, nanos } = stats;
        if calls + rejected + failed > 0 {
            // The times of a command that was not timed are 0 rather than omitted, because parsers expect the fields.
            let (micros, each) = (nanos / 1000, Fixed(*nanos as f64 / 1000.0 / (*calls).max(1) as f64, 2));
            text.line(
                &format!("cmdstat_{}", command.spec.name),
                format!(
                    "calls={calls},usec={micros},usec_per_call={each},rejected_calls={rejected},failed_calls={failed}"
                ),
            );
        }
    }
}

fn errorstats(engine: &Engine, text: &mut Section) {
    for (kind, count) in engine.metrics.errors().iter() {
        // A script chooses the code, and clients split each line at its first colon.
        let escape = |letter| match letter {
            '#' | ':' => '_',
            '\r' | '\n' => ' ',
            _ => letter,
        };
        let kind: String = kind.chars().map(escape).collect();
        text.line(&format!("errorstat_{kind}"), format!("count={count}"));
    }
}

fn cluster(engine: &Engine, text: &mut Section) {
    text.line("cluster_enabled", engine.cluster.is_enabled() as u8);
}

fn percent(part: usize, whole: usize) -> Fixed {
    Fixed(100.0 * part as f64 / whole.max(1) as f64, 2)
}

/// A sample of the keys that have an expiration time.
#[derive(Default)]
struct ExpirySample {
    /// Keys that have expired but are still in memory.
    stale: usize,
    alive: usize,
    /// Milliseconds that the live keys have left, in total.
    ttl_sum: u128,
}

fn sample_expiries(keyspace: &Keyspace, db: usize) -> ExpirySample {
    let (database, now) = (keyspace.database(db), keyspace.now());
    let mut sample = ExpirySample::default();
    if database.volatile() == 0 {
        return sample;
    }
    // Skipping segments without expiring keys finds those keys even if they are rare.
    let mut visits = 0;
    for table in database.expiring_tables() {
        for entry in table.iter() {
            match entry.expire_at() {
                Some(at) if at <= now => sample.stale += 1,
                Some(at) => {
                    sample.alive += 1;
                    sample.ttl_sum += (at - now) as u128;
                }
                None => {}
            }
            visits += 1;
            if visits == MAX_VISITS || sample.stale + sample.alive == SAMPLE {
                return sample;
            }
        }
    }
    sample
}

fn keyspace(engine: &Engine, text: &mut Section) {
    for index in 0..engine.keyspace.databases() {
        let database = engine.keyspace.database(index);
        if database.is_empty() {
            continue;
        }
        let (keys, expires) = (database.len(), database.volatile());
        let sample = sample_expiries(&engine.keyspace, index);
        let average = (sample.ttl_sum / sample.alive.max(1) as u128) as u64;
        let fields = database.timed();
        text.line(&format!("db{index}"), format!("keys={keys},expires={expires},avg_ttl={average},subexpiry={fields}"));
    }
}

/// Appends the host's fields of a section, and the placeholders for those that the host lacks.
fn add_host_fields(host: &dyn Host, section: &str, text: &mut Section) {
    let Some((_, placeholders)) = PLACEHOLDERS.iter().find(|(name, _)| *name == section) else { return };
    let from_host = host.info(section);
    let (mut rest, mut supplied) = (from_host.as_str(), 0u32);
    while !rest.is_empty() {
        let (line, others) = rest.split_at(length_before(rest.as_bytes(), b'\n'));
        let name = &line.as_bytes()[..length_before(line.as_bytes(), b':')];
        for (index, (known, _)) in placeholders.iter().enumerate() {
            supplied |= u32::from(known.len() == name.len() && same(known.as_bytes(), name)) << index;
        }
        text.push(line.trim_ascii_end());
        text.push("\r\n");
        rest = others.trim_ascii_start();
    }
    for (index, (name, value)) in placeholders.iter().enumerate() {
        if supplied & 1 << index == 0 {
            [name, ":", value, "\r\n"].iter().for_each(|part| text.push(part));
        }
    }
}

#[cfg(test)]
#[path = "info_tests.rs"]
mod tests;
