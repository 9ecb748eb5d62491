//! Memory metrics for INFO, MEMORY STATS and MEMORY DOCTOR, under Redis' names.
//!
//! `used_memory` is the allocator's exact count, plus an estimate for keys that have not been loaded. The overhead
//! consists of the memory in use at startup, the sessions, the replication backlog, the log buffer and the hash tables
//! of keys. The rest is the dataset. `accounting.rs` defines which memory is excluded from `maxmemory`.

use super::{Call, Engine};
use crate::bytes::decimal::Fixed;
use crate::commands::{Handled, Outcome};
use crate::engine::admin::metrics::{Section, human};
use crate::engine::clients::session::Purpose;
use crate::memory::Usage;
use std::fmt::Write;

/// Totals for the whole engine, in bytes unless noted otherwise.
struct Figures {
    /// The allocator's usage, if the host reports it.
    usage: Option<Usage>,
    /// The number of keys.
    keys: usize,
    clients: usize,
    /// The index of each non-empty database, and the bytes of its hash table.
    tables: Vec<(usize, usize)>,
    overhead: usize,
}

/// How a metric is formatted.
#[derive(Clone, Copy, PartialEq)]
enum Form {
    Plain,
    /// A size, for which INFO adds a `_human` field.
    Bytes,
    Ratio,
    Percent,
}

/// A metric's name in INFO, its name in MEMORY STATS, its format and its value. A name is empty if that command omits
/// the metric.
type Row = (&'static str, &'static str, Form, f64);

fn figures(engine: &Engine) -> Figures {
    let databases = (0..engine.keyspace.databases()).map(|db| (db, engine.keyspace.database(db)));
    let held = databases.filter(|(_, database)| !database.is_empty());
    let keys = held.clone().map(|(_, database)| database.len()).sum();
    let tables: Vec<_> = held.map(|(db, database)| (db, database.table_bytes())).collect();
    let clients: usize = engine.sessions.iter().map(|(_, session)| session.bytes()).sum();
    let buffers = engine.replication.backlog_bytes() + engine.persist.log_buffer_bytes();
    let overhead = engine.memory.startup + clients + buffers + tables.iter().map(|(_, bytes)| bytes).sum::<usize>();
    // Unloaded keys are reported as if they were in memory.
    let add = |bytes: usize| bytes.saturating_add(engine.memory.unloaded);
    let usage = engine.memory.usage().map(|Usage { used, peak, heap, total, limit, exhausted }| {
        let (used, peak) = (add(used), peak.max(add(used)));
        Usage { used, peak, heap: add(heap), total: add(total), limit: add(limit), exhausted }
    });
    Figures { usage, keys, clients, tables, overhead }
}

/// All metrics, in the order of INFO. The allocator's metrics are omitted if its usage is unknown.
fn rows(engine: &Engine, figures: &Figures) -> Vec<Row> {
    use Form::*;
    let number = |value: usize| value as f64;
    let mut rows: Vec<Row> = Vec::new();
    let (backlog, followers) =
        (engine.replication.backlog_bytes(), engine.replication.follower_bytes(&engine.sessions));
    let ((machine, _, texts), (_, _, codes)) =
        (engine.scripts.script_figures(), engine.scripts.function_figures(&engine.keyspace));
    let bus = engine.sessions.iter().filter(|(_, session)| matches!(session.purpose(), Some(Purpose::Bus)));
    let links: usize = bus.map(|(_, session)| session.bytes()).sum();
    if let Some(Usage { used, peak, heap, total, limit, .. }) = figures.usage {
        let [used, peak, heap, total, limit] = [used, peak, heap, total, limit].map(number);
        let [startup, overhead] = [engine.memory.startup, figures.overhead].map(number);
        let dataset = (used - overhead).max(0.0);
        rows.extend([
            ("used_memory", "total.allocated", Bytes, used),
            ("used_memory_rss", "", Bytes, total),
            ("used_memory_peak", "peak.allocated", Bytes, peak),
            ("used_memory_peak_perc", "peak.percentage", Percent, 100.0 * used / peak.max(1.0)),
            ("used_memory_overhead", "", Plain, overhead),
            ("used_memory_startup", "startup.allocated", Plain, startup),
            ("used_memory_dataset", "dataset.bytes", Plain, dataset),
            ("used_memory_dataset_perc", "dataset.percentage", Percent, 100.0 * dataset / (used - startup).max(1.0)),
            ("", "keys.bytes-per-key", Plain, ((used - startup) / number(figures.keys.max(1))).max(0.0).floor()),
            ("allocator_allocated", "allocator.allocated", Plain, used),
            ("allocator_active", "allocator.active", Plain, heap),
            ("allocator_resident", "allocator.resident", Plain, heap),
            ("total_system_memory", "", Bytes, limit),
            ("allocator_muzzy", "allocator.muzzy", Plain, 0.0),
            ("allocator_rss_ratio", "allocator-rss.ratio", Ratio, 1.0),
            ("allocator_rss_bytes", "allocator-rss.bytes", Plain, 0.0),
            ("allocator_frag_ratio", "allocator-fragmentation.ratio", Ratio, heap / used),
            ("allocator_frag_bytes", "allocator-fragmentation.bytes", Plain, heap - used),
            ("rss_overhead_ratio", "rss-overhead.ratio", Ratio, total / heap),
            ("rss_overhead_bytes", "rss-overhead.bytes", Plain, total - heap),
            ("mem_fragmentation_ratio", "fragmentation", Ratio, total / used),
            ("mem_fragmentation_bytes", "fragmentation.bytes", Plain, total - used),
        ]);
    }
    rows.extend([
        ("maxmemory", "", Bytes, number(engine.memory.limit)),
        ("mem_not_counted_for_evict", "", Plain, number(engine.uncounted_bytes())),
        ("mem_replication_backlog", "replication.backlog", Plain, number(backlog)),
        ("mem_total_replication_buffers", "", Plain, number(backlog + followers)),
        ("mem_clients_slaves", "clients.slaves", Plain, number(followers)),
        ("mem_clients_normal", "clients.normal", Plain, number(figures.clients)),
        ("mem_cluster_links", "cluster.links", Plain, number(links)),
        ("mem_aof_buffer", "aof.buffer", Plain, number(engine.persist.log_buffer_bytes())),
        ("mem_overhead_db_hashtable_rehashing", "overhead.db.hashtable.rehashing", Plain, 0.0),
        ("", "overhead.db.hashtable.lut", Plain, figures.tables.iter().map(|(_, bytes)| number(*bytes)).sum()),
        ("", "db.dict.rehashing.count", Plain, 0.0),
        ("used_memory_lua", "lua.caches", Bytes, number(machine + texts)),
        ("used_memory_vm_total", "", Bytes, number(machine)),
        ("used_memory_functions", "functions.caches", Plain, number(codes)),
        ("used_memory_scripts", "", Bytes, number(texts + codes)),
        ("lazyfree_pending_objects", "lazyfree.pending", Plain, number(engine.keyspace.garbage_len())),
        ("lazyfreed_objects", "", Plain, engine.keyspace.stats.freed as f64),
        ("", "overhead.total", Plain, number(figures.overhead)),
        ("", "keys.count", Plain, number(figures.keys)),
    ]);
    rows
}

/// Writes the Memory section of INFO.
pub(in crate::engine) fn info(engine: &Engine, text: &mut Section) {
    for (name, _, form, value) in rows(engine, &figures(engine)) {
        match form {
            _ if name.is_empty() => {}
            Form::Ratio => text.line(name, Fixed(value, 2)),
            Form::Percent => text.line(name, format_args!("{}%", Fixed(value, 2))),
            _ => text.line(name, value as u64),
        }
        if form == Form::Bytes {
            text.push(name);
            text.line("_human", human(value as u64));
        }
    }
    let policy = engine.config.parameter("maxmemory-policy").unwrap_or_default();
    let (machine, scripts, texts) = engine.scripts.script_figures();
    text.line("used_memory_vm_eval", machine);
    text.line("used_memory_scripts_eval", texts);
    text.line("number_of_cached_scripts", scripts);
    let (libraries, functions, _) = engine.scripts.function_figures(&engine.keyspace);
    text.line("number_of_functions", functions);
    text.line("number_of_libraries", libraries);
    text.line("maxmemory_policy", String::from_utf8_lossy(&policy));
}

pub(in crate::engine) fn stats(engine: &mut Engine, mut call: Call) -> Handled {
    let figures = figures(engine);
    let rows = rows(engine, &figures);
    let mut reply = call.reply();
    reply.map(rows.iter().filter(|(_, name, ..)| !name.is_empty()).count() + figures.tables.len());
    for (db, bytes) in figures.tables {
        reply.bulk(format!("db.{db}").as_bytes());
        reply.map(1);
        reply.bulk(b"overhead.hashtable.main");
        reply.count(bytes);
    }
    for (_, name, form, value) in rows.into_iter().filter(|(_, name, ..)| !name.is_empty()) {
        reply.bulk(name.as_bytes());
        match form {
            Form::Ratio | Form::Percent => reply.double(value),
            _ => reply.int(value as i64),
        }
    }
    Ok(Outcome::Done)
}

pub(in crate::engine) fn doctor(engine: &mut Engine, mut call: Call) -> Handled {
    let figures = figures(engine);
    let mut text = String::new();
    if let Some(Usage { used, peak, total, limit, exhausted, .. }) = figures.usage {
        if peak as f64 > used as f64 * 1.5 && peak > 5 << 20 {
            let _ = writeln!(
                text,
                "- Peak usage was {peak} bytes and current usage is {used}. WebAssembly memory never shrinks. \
                 Restart to release it."
            );
        } else if total as f64 > used as f64 * 1.4 && total > 10 << 20 {
            let _ = writeln!(text, "- High fragmentation: {used} of {total} allocated bytes are in use.");
        }
        let limit = if engine.memory.limit > 0 { engine.memory.limit.min(limit) } else { limit };
        if exhausted {
            let _ = writeln!(text, "- Out of memory. Delete keys to allow new writes.");
        } else if used as f64 > limit as f64 * 0.9 {
            let _ = writeln!(text, "- {used} of {limit} bytes are in use.");
        }
    }
    let clients = figures.clients;
    let tables: usize = figures.tables.iter().map(|(_, bytes)| bytes).sum();
    if clients > (1 << 20) && clients > tables {
        let _ = writeln!(text, "- Client input and output buffers hold {clients} bytes.");
    }
    let waiting = engine.keyspace.garbage_len();
    if waiting > 100_000 {
        let _ = writeln!(text, "- {waiting} items are waiting to be freed. Run MEMORY PURGE to free them now.");
    }
    if text.is_empty() {
        let _ = writeln!(
            text,
            "No memory problems found: {} keys, {tables} bytes in tables, {clients} bytes in connections.",
            figures.keys
        );
    }
    call.reply().verbatim("txt", text.as_bytes());
    Ok(Outcome::Done)
}
