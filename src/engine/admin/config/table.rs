//! The configuration parameters that have an effect. Each row gives a name, a type, a default and the function that
//! applies a value to the engine. Parameters without effect are in [`super::kept`] and [`super::later`].

use super::kept::{KEPT, are_percentiles};
use super::kinds::{Kind, Value};
use super::later::LATER;
use super::maxstorage;
use crate::cluster::{is_address, is_hostname};
use crate::engine::Engine;
use crate::engine::host::services::HostError;
use crate::keyspace::{Order, Policy};
use crate::persist::Fsync;

/// The declaration of a configuration parameter.
pub(crate) struct Parameter {
    pub(crate) name: &'static str,
    /// Another name that Redis or Valkey uses for the parameter.
    pub(crate) alias: Option<&'static str>,
    pub(crate) kind: Kind,
    pub(crate) default: &'static str,
    /// For a parameter without effect: the value that describes what Cachelet always does, if that is not the default.
    pub(crate) always: Option<&'static str>,
    /// It can be set only at startup, not with CONFIG SET.
    pub(crate) at_start: bool,
    /// Only `cachelet serve` acts on it.
    pub(crate) is_server_only: bool,
    pub(crate) secrecy: Secrecy,
    /// Rejects values that parse but are invalid or unsupported in this build.
    pub(crate) check: fn(&Engine, &Value) -> Result<(), &'static str>,
    /// Applies a validated value to the engine.
    pub(crate) apply: fn(&mut Engine, &Value),
}

/// How a host may store a parameter's value.
#[derive(Clone, Copy)]
pub(crate) enum Secrecy {
    /// In plain text.
    Public,
    /// Not at all: it is part of a credential that must be presented in clear.
    Credential,
    /// As a hash, with the default user.
    DefaultPassword,
}

pub(super) const fn parameter(
    name: &'static str,
    kind: Kind,
    default: &'static str,
    apply: fn(&mut Engine, &Value),
) -> Parameter {
    Parameter {
        name,
        alias: None,
        kind,
        default,
        always: None,
        at_start: false,
        is_server_only: false,
        secrecy: Secrecy::Public,
        check: |_, _| Ok(()),
        apply,
    }
}

impl Parameter {
    pub(super) const fn alias(self, alias: &'static str) -> Self {
        Parameter { alias: Some(alias), ..self }
    }

    pub(super) const fn at_start(self) -> Self {
        Parameter { at_start: true, ..self }
    }

    pub(super) const fn always(self, value: &'static str) -> Self {
        Parameter { always: Some(value), ..self }
    }

    const fn server_only(self) -> Self {
        Parameter { is_server_only: true, ..self }
    }

    const fn secrecy(self, secrecy: Secrecy) -> Self {
        Parameter { secrecy, ..self }
    }

    pub(super) const fn check(self, check: fn(&Engine, &Value) -> Result<(), &'static str>) -> Self {
        Parameter { check, ..self }
    }
}

impl Value {
    fn int(&self) -> i64 {
        match self {
            Value::Int(number) => *number,
            Value::Choice(index) => *index as i64,
            Value::Flag(yes) => *yes as i64,
            _ => 0,
        }
    }

    fn size(&self) -> usize {
        usize::try_from(self.int()).unwrap_or(usize::MAX)
    }

    pub(super) fn bytes(&self) -> Vec<u8> {
        match self {
            Value::Text(text) => text.clone(),
            _ => Vec::new(),
        }
    }

    fn is_yes(&self) -> bool {
        *self == Value::Flag(true)
    }
}

const MB: i64 = 1 << 20;
const GB: i64 = 1 << 30;
/// A non-negative integer.
const COUNT: Kind = Kind::Int(0, i64::MAX);

/// A non-negative integer that fits in an `i32`.
const COUNT31: Kind = Kind::Int(0, i32::MAX as i64);

/// A century in milliseconds. Durations are capped at this value, so that adding them to a time cannot overflow.
const MAX_DURATION_MS: i64 = 100 * 365 * 86_400_000;

const PORT: Kind = Kind::Int(0, 65535);

/// The `apply` function of a parameter that the host or the engine reads on demand.
fn looked_up(_: &mut Engine, _: &Value) {}

/// The options of a shutdown that a signal triggers.
const SHUTDOWN_OPTIONS: Kind = Kind::Choices(&["default", "save", "nosave", "now", "force"]);

/// Rejects the combination of `save` and `nosave`.
fn check_shutdown_options(_: &Engine, value: &Value) -> Result<(), &'static str> {
    match value.int() & 3 {
        3 => Err("shutdown options SAVE and NOSAVE can't be used simultaneously"),
        _ => Ok(()),
    }
}

/// Rejects enabling the append-only log unless the storage supports it.
fn needs_log_store(engine: &Engine, wanted: bool) -> Result<(), &'static str> {
    needs_store(engine, wanted)?;
    if wanted && !engine.persist.takes_log() {
        return Err("this storage supports only snapshots, not an append-only log");
    }
    Ok(())
}

/// Rejects cluster mode in a build without it.
fn needs_cluster_build(wanted: bool) -> Result<(), &'static str> {
    match wanted && !cfg!(feature = "cluster") {
        true => Err("cluster mode requires the full build of Cachelet"),
        false => Ok(()),
    }
}

/// Rejects a persistence setting if the database has no usable storage.
fn needs_store(engine: &Engine, wanted: bool) -> Result<(), &'static str> {
    if wanted && !engine.persist.settings.expects_store {
        return Err("persistence is disabled. Open the database with the storage option");
    }
    if cfg!(feature = "server") && wanted && matches!(engine.config.host().claim_store(), Err(HostError::Failed(_))) {
        return Err("Unable to use the data directory. Check server logs.");
    }
    Ok(())
}

/// The parameters that have an effect, in alphabetical order.
pub(super) static PARAMETERS: &[Parameter] = &[
    parameter(
        "acl-pubsub-default",
        Kind::Choice(&["allchannels", "resetchannels"]),
        "resetchannels",
        |engine, value| {
            engine.acl.set_all_channels(value.int() == 0);
        },
    ),
    parameter("acllog-max-len", COUNT, "128", |engine, value| engine.acl.set_log_limit(value.size())),
    parameter("active-expire-effort", Kind::Int(1, 10), "1", |engine, value| engine.expiry.set_effort(value.int())),
    parameter("aof-load-truncated", Kind::Flag, "yes", looked_up).server_only(),
    parameter("appenddirname", Kind::Text, "appendonlydir", looked_up).at_start().server_only(),
    parameter("appendfilename", Kind::Text, "appendonly.aof", looked_up).at_start().server_only(),
    parameter("appendfsync", Kind::Choice(&["everysec", "always", "no"]), "everysec", |engine, value| {
        engine.persist.settings.fsync = match value.int() {
            0 => Fsync::Everysec,
            1 => Fsync::Always,
            _ => Fsync::No,
        };
    }),
    parameter("appendonly", Kind::Flag, "no", |engine, value| engine.set_append_log(value.is_yes()))
        .check(|engine, value| needs_log_store(engine, value.is_yes())),
    parameter("auto-aof-rewrite-min-size", Kind::Memory(0, i64::MAX), "67108864", |engine, value| {
        engine.persist.settings.rewrite_min_size = value.size() as u64;
    }),
    parameter("auto-aof-rewrite-percentage", Kind::Int(0, i32::MAX as i64), "100", |engine, value| {
        engine.persist.settings.rewrite_percentage = value.size() as u64;
    }),
    parameter("bind-source-addr", Kind::Words, "", looked_up).server_only(),
    parameter("busy-reply-threshold", COUNT, "5000", |engine, value| engine.scripts.set_busy_threshold(value.int()))
        .alias("lua-time-limit"),
    parameter(
        "client-output-buffer-limit",
        Kind::OutputLimits,
        "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60",
        |engine, value| {
            if let Value::OutputLimits(limits) = value {
                for (held, given) in engine.sessions.limits.output.iter_mut().zip(limits) {
                    *held = given.unwrap_or(*held);
                }
            }
        },
    ),
    // Above 2 GB, argument offsets would not fit in 32 bits.
    parameter("client-query-buffer-limit", Kind::Memory(MB, 2 * GB), "1073741824", |engine, value| {
        engine.sessions.limits.input = value.size();
    }),
    parameter("cluster-allow-pubsubshard-when-down", Kind::Flag, "yes", |engine, value| {
        engine.cluster.configure(|settings| settings.shard_channels_when_down = value.is_yes());
    }),
    parameter("cluster-allow-reads-when-down", Kind::Flag, "no", |engine, value| {
        engine.cluster.configure(|settings| settings.reads_when_down = value.is_yes());
    }),
    parameter("cluster-allow-replica-migration", Kind::Flag, "yes", |engine, value| {
        engine.cluster.configure(|settings| settings.migrates = value.is_yes());
    }),
    parameter("cluster-announce-bus-port", PORT, "0", |engine, value| {
        engine.cluster.configure(|settings| settings.bus = value.int() as u16);
    }),
    parameter("cluster-announce-hostname", Kind::Text, "", |engine, value| {
        engine.cluster.configure(|settings| settings.hostname = value.bytes());
    })
    .check(|_, value| match value.bytes() {
        name if name.len() > 255 => Err("Hostnames must be less than 256 characters"),
        name if !is_hostname(&name) => Err("Hostnames may only contain alphanumeric characters, hyphens or dots"),
        _ => Ok(()),
    }),
    parameter("cluster-announce-human-nodename", Kind::Text, "", |engine, value| {
        engine.cluster.configure(|settings| settings.human_name = value.bytes());
    })
    .check(|_, value| match value.bytes().iter().any(|byte| b"!#$%&()*+:;<>?@[]^{|}~".contains(byte)) {
        true => Err("Announced human node name contained invalid character"),
        false => Ok(()),
    }),
    parameter("cluster-announce-ip", Kind::Text, "", |engine, value| {
        engine.cluster.configure(|settings| settings.ip = value.bytes());
    })
    .check(|_, value| match is_address(&String::from_utf8_lossy(&value.bytes())) {
        true => Ok(()),
        false => Err("Addresses may not contain spaces, commas or control characters"),
    }),
    parameter("cluster-announce-port", PORT, "0", |engine, value| {
        engine.cluster.configure(|settings| settings.port = value.int() as u16);
    }),
    parameter("cluster-config-file", Kind::Text, "nodes.conf", looked_up).at_start().server_only(),
    parameter("cluster-enabled", Kind::Flag, "no", |engine, value| {
        engine.cluster.enable(&mut engine.keyspace, &mut engine.config, &engine.metrics, value.is_yes())
    })
    .check(|_, value| needs_cluster_build(value.is_yes()))
    .at_start(),
    parameter("cluster-link-sendbuf-limit", Kind::Memory(0, i64::MAX), "0", |engine, value| {
        engine.cluster.configure(|settings| settings.send_limit = value.size());
    }),
    parameter("cluster-migration-barrier", COUNT31, "1", |engine, value| {
        engine.cluster.configure(|settings| settings.barrier = value.int());
    }),
    parameter("cluster-node-timeout", Kind::Int(0, i64::MAX), "15000", |engine, value| {
        engine.cluster.configure(|settings| settings.timeout = value.int().min(MAX_DURATION_MS));
    }),
    parameter("cluster-port", PORT, "0", looked_up).at_start(),
    parameter(
        "cluster-preferred-endpoint-type",
        Kind::Choice(&["ip", "hostname", "unknown-endpoint"]),
        "ip",
        |engine, value| {
            engine.cluster.configure(|settings| settings.endpoint = value.size());
        },
    ),
    parameter("cluster-replica-no-failover", Kind::Flag, "no", |engine, value| {
        engine.cluster.configure(|settings| settings.no_failover = value.is_yes());
    })
    .alias("cluster-slave-no-failover"),
    parameter("cluster-replica-validity-factor", COUNT31, "10", |engine, value| {
        engine.cluster.configure(|settings| settings.validity = value.int());
    })
    .alias("cluster-slave-validity-factor"),
    parameter("cluster-require-full-coverage", Kind::Flag, "yes", |engine, value| {
        engine.cluster.configure(|settings| settings.full_coverage = value.is_yes());
    }),
    parameter("daemonize", Kind::Flag, "no", looked_up).at_start().server_only(),
    parameter("databases", Kind::Int(1, 65536), "16", |engine, value| {
        engine.keyspace.databases.resize_with(value.size(), Default::default)
    })
    .at_start(),
    parameter("dbfilename", Kind::Text, "dump.rdb", looked_up).at_start().server_only(),
    parameter("enable-debug-command", Kind::Choice(&["no", "yes", "local"]), "no", |engine, value| {
        engine.config.debug_allowed = match value.int() {
            1 => DebugAllowed::Yes,
            2 => DebugAllowed::Local,
            _ => DebugAllowed::No,
        };
    })
    .at_start(),
    parameter("hash-max-listpack-entries", COUNT, "512", |engine, value| {
        engine.keyspace.limits.hash.entries = value.size();
    })
    .alias("hash-max-ziplist-entries"),
    parameter("hash-max-listpack-value", Kind::Memory(0, i64::MAX), "64", |engine, value| {
        engine.keyspace.limits.hash.value = value.size();
    })
    .alias("hash-max-ziplist-value"),
    parameter("hll-sparse-max-bytes", Kind::Memory(0, i64::MAX), "3000", |engine, value| {
        engine.keyspace.limits.sparse = value.size();
    }),
    parameter("hz", Kind::Clamped(1, 500), "10", |engine, value| engine.expiry.set_frequency(value.int())),
    parameter("latency-monitor-threshold", COUNT, "0", |engine, value| {
        engine.metrics.set_latency_threshold(value.size() as u64);
    }),
    // This excludes fast commands of in-process clients, because reading the clock takes as long as many of them.
    parameter("latency-tracking", Kind::Flag, "yes", |engine, value| {
        engine.metrics.set_latency_tracking(value.is_yes());
    }),
    parameter("latency-tracking-info-percentiles", Kind::Words, "50 99 99.9", looked_up).check(are_percentiles),
    parameter("lazyfree-lazy-user-flush", Kind::Flag, "no", |engine, value| {
        engine.keyspace.limits.lazy_flush = value.is_yes();
    }),
    parameter("lfu-decay-time", COUNT31, "1", |engine, value| {
        engine.keyspace.set_frequency_limits(None, Some(value.int()));
    }),
    parameter("lfu-log-factor", COUNT31, "10", |engine, value| {
        engine.keyspace.set_frequency_limits(Some(value.int()), None);
    }),
    parameter("list-max-listpack-size", Kind::Int(i32::MIN as i64, i32::MAX as i64), "-2", |engine, value| {
        engine.keyspace.limits.list = value.int();
    })
    .alias("list-max-ziplist-size"),
    parameter(
        "loglevel",
        Kind::Choice(&["debug", "verbose", "notice", "warning", "nothing"]),
        "notice",
        |engine, value| {
            engine.config.log_level = value.int();
        },
    ),
    parameter("masterauth", Kind::Text, "", |engine, value| engine.replication.settings.password = value.bytes())
        .alias("primaryauth")
        .secrecy(Secrecy::Credential),
    parameter("masteruser", Kind::Text, "", |engine, value| engine.replication.settings.user = value.bytes())
        .alias("primaryuser")
        .secrecy(Secrecy::Credential),
    parameter("maxclients", Kind::Int(1, u32::MAX as i64), "10000", |engine, value| {
        engine.sessions.limits.clients = value.size();
    }),
    parameter("maxmemory", Kind::Memory(0, i64::MAX), "0", |engine, value| engine.set_memory_limit(value.size())),
    parameter("maxmemory-clients", Kind::MemoryOrPercent, "0", |engine, value| {
        engine.sessions.set_memory_limit(value.int())
    }),
    parameter("maxmemory-eviction-tenacity", Kind::Int(0, 100), "10", |engine, value| {
        engine.memory.set_tenacity(value.size())
    }),
    parameter(
        "maxmemory-policy",
        Kind::Choice(&[
            "volatile-lru",
            "volatile-lfu",
            "volatile-random",
            "volatile-ttl",
            "volatile-lrm",
            "volatile-auto",
            "allkeys-lru",
            "allkeys-lfu",
            "allkeys-random",
            "allkeys-lrm",
            "allkeys-auto",
            "noeviction",
        ]),
        "noeviction",
        |engine, value| {
            use Order::*;
            let orders = [
                LeastRecent,
                LeastFrequent,
                Random,
                Soonest,
                LeastModified,
                Auto,
                LeastRecent,
                LeastFrequent,
                Random,
                LeastModified,
                Auto,
            ];
            let chosen = value.size();
            engine.keyspace.set_policy(Policy { volatile_only: chosen < 6, order: orders.get(chosen).copied() });
            engine.memory.has_policy = chosen < orders.len();
        },
    ),
    parameter("maxmemory-samples", Kind::Int(1, 64), "5", |engine, value| {
        engine.keyspace.set_samples(value.size());
    }),
    parameter("maxstorage", Kind::Memory(0, i64::MAX), "0", |engine, value| {
        maxstorage::set_limit(engine, value.int() as u64)
    })
    .check(|engine, value| maxstorage::check_limit(engine, value.int())),
    parameter("min-replicas-max-lag", COUNT31, "10", |engine, value| {
        engine.replication.settings.max_lag = value.int();
    })
    .alias("min-slaves-max-lag"),
    parameter("min-replicas-to-write", COUNT31, "0", |engine, value| {
        engine.replication.set_min_replicas(value.int());
    })
    .alias("min-slaves-to-write"),
    parameter("notify-keyspace-events", Kind::Events, "", |engine, value| {
        if let Value::Events(flags) = value {
            engine.subscriptions.set_notify(*flags);
            engine.refresh_listeners();
        }
    }),
    parameter("proc-title-template", Kind::Text, "{title} {listen-addr} {server-mode}", looked_up).server_only(),
    parameter(
        "propagation-error-behavior",
        Kind::Choice(&["ignore", "panic", "panic-on-replicas"]),
        "ignore",
        |engine, value| engine.replication.settings.on_error = value.size().into(),
    ),
    parameter("protected-mode", Kind::Flag, "yes", looked_up).server_only(),
    parameter("proto-max-bulk-len", Kind::Memory(MB, 2 * GB), "536870912", |engine, value| {
        engine.keyspace.limits.bulk = value.size();
    }),
    parameter("repl-backlog-size", Kind::Memory(1, GB), "1048576", |engine, value| {
        engine.replication.set_backlog_size(value.size());
    }),
    parameter("repl-backlog-ttl", COUNT, "3600", |engine, value| {
        engine.replication.settings.backlog_ttl = value.int().min(MAX_DURATION_MS / 1000);
    }),
    parameter("repl-ping-replica-period", Kind::Int(1, i32::MAX as i64), "10", |engine, value| {
        engine.replication.settings.ping_period = value.int();
        engine.cluster.configure(|settings| settings.replica_ping = value.int() * 1000);
    })
    .alias("repl-ping-slave-period"),
    parameter("repl-timeout", Kind::Int(1, i32::MAX as i64), "60", |engine, value| {
        engine.replication.settings.timeout = value.int();
    }),
    parameter("replica-announce-ip", Kind::Text, "", |engine, value| {
        engine.replication.settings.announced.0 = value.bytes();
    })
    .alias("slave-announce-ip"),
    parameter("replica-announce-port", Kind::Int(0, 65535), "0", |engine, value| {
        engine.replication.settings.announced.1 = value.int();
    })
    .alias("slave-announce-port"),
    parameter("replica-announced", Kind::Flag, "yes", |engine, value| {
        engine.replication.settings.is_announced = value.is_yes();
    }),
    parameter("replica-ignore-disk-write-errors", Kind::Flag, "no", |engine, value| {
        engine.replication.settings.ignores_store_errors = value.is_yes();
    }),
    parameter("replica-ignore-maxmemory", Kind::Flag, "yes", |engine, value| {
        engine.replication.settings.ignores_limit = value.is_yes();
    })
    .alias("slave-ignore-maxmemory"),
    parameter("replica-priority", COUNT31, "100", |engine, value| engine.replication.settings.priority = value.int())
        .alias("slave-priority"),
    parameter("replica-read-only", Kind::Flag, "yes", |engine, value| {
        engine.replication.set_read_only(&mut engine.keyspace, value.is_yes());
    })
    .alias("slave-read-only"),
    parameter("replica-serve-stale-data", Kind::Flag, "yes", |engine, value| {
        engine.replication.settings.serves_stale = value.is_yes();
    })
    .alias("slave-serve-stale-data"),
    parameter("replica-skip-unsupported-keys", Kind::Flag, "no", |engine, value| {
        engine.replication.settings.skips_unsupported = value.is_yes();
    }),
    #[cfg(feature = "replication")]
    parameter("replicaof", Kind::Address, "", |engine, value| match parse_address(&value.bytes()) {
        Some((host, port)) => drop(engine.follow(host, port)),
        None => engine.promote_to_master(),
    })
    .alias("slaveof")
    .at_start(),
    parameter("requirepass", Kind::Text, "", |engine, value| {
        if let Value::Text(password) = value {
            engine.acl.set_default_password(password);
        }
    })
    .secrecy(Secrecy::DefaultPassword),
    parameter("save", Kind::SavePoints, "", |engine, value| {
        if let Value::SavePoints(points) = value {
            engine.persist.settings.save_points.clone_from(points);
        }
    })
    .check(|engine, value| needs_store(engine, matches!(value, Value::SavePoints(points) if !points.is_empty()))),
    parameter("set-max-intset-entries", COUNT, "512", |engine, value| engine.keyspace.limits.intset = value.size()),
    parameter("set-max-listpack-entries", COUNT, "128", |engine, value| {
        engine.keyspace.limits.set.entries = value.size();
    }),
    parameter("set-max-listpack-value", COUNT, "64", |engine, value| engine.keyspace.limits.set.value = value.size()),
    parameter("set-proc-title", Kind::Flag, "yes", looked_up).at_start().server_only(),
    parameter("shutdown-on-sigint", SHUTDOWN_OPTIONS, "default", looked_up).check(check_shutdown_options).server_only(),
    parameter("shutdown-on-sigterm", SHUTDOWN_OPTIONS, "default", looked_up)
        .check(check_shutdown_options)
        .server_only(),
    parameter("shutdown-timeout", COUNT31, "10", looked_up),
    parameter("slowlog-log-slower-than", Kind::Int(-1, i64::MAX), "10000", |engine, value| {
        engine.metrics.set_slowlog_threshold(value.int());
    })
    .alias("commandlog-execution-slower-than"),
    parameter("slowlog-max-len", COUNT, "128", |engine, value| engine.metrics.set_slowlog_limit(value.size()))
        .alias("commandlog-slow-execution-max-len"),
    parameter("stop-writes-on-bgsave-error", Kind::Flag, "yes", |engine, value| {
        engine.persist.settings.stop_writes = value.is_yes();
    }),
    parameter("stream-idmp-duration", Kind::Int(1, 86_400), "100", |engine, value| {
        engine.keyspace.limits.idempotency.duration = value.size() as u32;
    }),
    parameter("stream-idmp-maxsize", Kind::Int(1, 10_000), "100", |engine, value| {
        engine.keyspace.limits.idempotency.size = value.size() as u32;
    }),
    parameter("stream-node-max-bytes", Kind::Memory(0, i64::MAX), "4096", |engine, value| {
        engine.keyspace.limits.stream.bytes = value.size();
    }),
    parameter("stream-node-max-entries", COUNT, "100", |engine, value| {
        engine.keyspace.limits.stream.entries = value.size();
    }),
    parameter("supervised", Kind::Choice(&["upstart", "systemd", "auto", "no"]), "no", looked_up)
        .at_start()
        .server_only(),
    parameter("syslog-enabled", Kind::Flag, "no", looked_up).at_start().server_only(),
    parameter(
        "syslog-facility",
        Kind::Choice(&["user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"]),
        "local0",
        looked_up,
    )
    .at_start()
    .server_only(),
    parameter("syslog-ident", Kind::Text, "redis", looked_up).at_start().server_only(),
    // Higher than in Redis. With a short backlog, a burst of a thousand connections makes clients retry a second later.
    parameter("tcp-backlog", COUNT31, "4096", looked_up).at_start().server_only(),
    parameter("tcp-keepalive", COUNT31, "300", looked_up),
    parameter("timeout", Kind::Int(0, i32::MAX as i64), "0", |engine, value| {
        engine.sessions.set_idle_limit(value.int(), engine.keyspace.now())
    }),
    // The host reloads its TLS configuration when CONFIG SET changes these.
    parameter("tls-auth-clients", Kind::Choice(&["no", "yes", "optional"]), "yes", looked_up).server_only(),
    parameter("tls-ca-cert-dir", Kind::Text, "", looked_up).server_only(),
    parameter("tls-ca-cert-file", Kind::Text, "", looked_up).server_only(),
    parameter("tls-cert-file", Kind::Text, "", looked_up).server_only(),
    parameter("tls-ciphers", Kind::Text, "", looked_up).server_only(),
    parameter("tls-ciphersuites", Kind::Text, "", looked_up).server_only(),
    parameter("tls-client-cert-file", Kind::Text, "", looked_up).server_only(),
    parameter("tls-client-key-file", Kind::Text, "", looked_up).server_only(),
    parameter("tls-client-key-file-pass", Kind::Text, "", looked_up).secrecy(Secrecy::Credential).server_only(),
    parameter("tls-key-file", Kind::Text, "", looked_up).server_only(),
    parameter("tls-key-file-pass", Kind::Text, "", looked_up).secrecy(Secrecy::Credential).server_only(),
    parameter("tls-prefer-server-ciphers", Kind::Flag, "no", looked_up).server_only(),
    parameter("tls-protocols", Kind::Text, "", looked_up).server_only(),
    parameter("tls-replication", Kind::Flag, "no", |engine, value| {
        engine.replication.settings.is_secured = value.is_yes();
    }),
    parameter("tracking-table-max-keys", COUNT, "1000000", |engine, value| {
        engine.tracking.set_limit(value.size());
        engine.limit_tracking();
    }),
    parameter("zset-max-listpack-entries", COUNT, "128", |engine, value| {
        engine.keyspace.limits.sorted_set.entries = value.size();
    })
    .alias("zset-max-ziplist-entries"),
    parameter("zset-max-listpack-value", Kind::Memory(0, i64::MAX), "64", |engine, value| {
        engine.keyspace.limits.sorted_set.value = value.size();
    })
    .alias("zset-max-ziplist-value"),
];

/// The clients that may use DEBUG.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DebugAllowed {
    /// No client.
    #[default]
    No,
    /// All clients.
    Yes,
    /// In-process clients and connections from this machine.
    Local,
}

/// All parameters, with their indexes.
pub(super) fn all() -> impl Iterator<Item = (usize, &'static Parameter)> {
    PARAMETERS.iter().chain(KEPT).chain(LATER).enumerate()
}

/// The parameter at an index.
pub(super) fn at(index: usize) -> &'static Parameter {
    PARAMETERS.iter().chain(KEPT).chain(LATER).nth(index).expect("the index of a parameter")
}

/// Whether the parameter at an index has no effect.
pub(super) fn is_kept(index: usize) -> bool {
    index >= PARAMETERS.len()
}

/// Finds a parameter by its name or alias, ignoring case.
pub(crate) fn find(name: &[u8]) -> Option<(usize, &'static Parameter)> {
    // INFO looks up several names, and plain loops are much faster than `all` in a build for size.
    let mut index = 0;
    for list in [PARAMETERS, KEPT, LATER] {
        for parameter in list {
            let is = |known: &str| known.len() == name.len() && known.as_bytes().eq_ignore_ascii_case(name);
            if is(parameter.name) || parameter.alias.is_some_and(is) {
                return Some((index, parameter));
            }
            index += 1;
        }
    }
    None
}

/// Parses "host port".
#[cfg(feature = "replication")]
fn parse_address(address: &[u8]) -> Option<(&[u8], u16)> {
    let mut words = address.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    Some((words.next()?, u16::try_from(crate::bytes::number::parse_i64(words.next()?)?).ok()?))
}
