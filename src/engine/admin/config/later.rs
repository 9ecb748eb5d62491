//! Parameters that Redis 8.8 and Valkey 9.1 added, and that have no effect, like those of [`super::kept`]. They let the
//! configuration files of those servers start Cachelet, so the slim build omits them.

use super::kept::{is_disabled, kept};
use super::kinds::Kind::*;
use super::table::Parameter;

/// The parameters that this build accepts.
pub(super) static LATER: &[Parameter] = if cfg!(feature = "server") { ROWS } else { &[] };

/// In alphabetical order.
const ROWS: &[Parameter] = &[
    kept("active-defrag-cycle-us", Int(0, 100_000), "500"),
    kept("aof-load-corrupt-tail-max-size", Int(0, i64::MAX), "0"),
    kept("array-slice-size", Int(256, 65536), "4096"),
    kept("array-sparse-kmax", Int(0, 256), "10"),
    kept("array-sparse-kmin", Int(0, 256), "5"),
    kept("availability-zone", Text, ""),
    kept("cluster-announce-client-ipv4", Text, ""),
    kept("cluster-announce-client-ipv6", Text, ""),
    kept("cluster-announce-client-port", Int(0, 65535), "0"),
    kept("cluster-announce-client-tls-port", Int(0, 65535), "0"),
    kept("cluster-blacklist-ttl", Int(0, i64::MAX), "60"),
    kept("cluster-compatibility-sample-ratio", Int(0, 100), "0"),
    kept("cluster-config-save-behavior", Choice(&["sync", "best-effort"]), "sync"),
    kept("cluster-databases", Int(1, i32::MAX as i64), "1").at_start(),
    kept("cluster-manual-failover-timeout", Int(1, i32::MAX as i64), "5000"),
    kept("cluster-slot-migration-handoff-max-lag-bytes", Memory(0, i64::MAX), "1048576"),
    kept("cluster-slot-migration-log-max-len", Int(0, i64::MAX), "1000"),
    kept("cluster-slot-migration-write-pause-timeout", Int(0, i64::MAX), "10000"),
    kept("cluster-slot-stats-enabled", Choices(&["no", "yes", "cpu", "net", "mem"]), "no"),
    kept("commandlog-large-reply-max-len", Int(0, i64::MAX), "128"),
    kept("commandlog-large-request-max-len", Int(0, i64::MAX), "128"),
    kept("commandlog-reply-larger-than", Int(-1, i64::MAX), "1048576"),
    kept("commandlog-request-larger-than", Int(-1, i64::MAX), "1048576"),
    kept("dual-channel-replication-enabled", Flag, "no"),
    kept("extended-redis-compatibility", Flag, "no"),
    kept("hash-seed", Text, "").at_start(),
    kept("import-mode", Flag, "no").check(is_disabled),
    kept("key-memory-histograms", Flag, "no"),
    kept("log-format", Choice(&["legacy", "logfmt", "json"]), "legacy"),
    kept("log-timestamp-format", Choice(&["legacy", "iso8601", "milliseconds"]), "legacy"),
    kept("lookahead", Int(1, i32::MAX as i64), "16"),
    kept("mptcp", Flag, "no").at_start(),
    kept("prefetch-batch-max-size", Int(0, 128), "16"),
    kept("rdb-version-check", Choice(&["strict", "relaxed"]), "strict"),
    kept("rdma-bind", Words, ""),
    kept("rdma-completion-vector", Int(-1, i32::MAX as i64), "-1").at_start(),
    kept("rdma-port", Int(0, 65535), "0").check(is_disabled),
    kept("rdma-rx-size", Memory(0, i64::MAX), "1048576").at_start(),
    kept("repl-mptcp", Flag, "no").at_start(),
    kept("replica-full-sync-buffer-limit", Memory(0, i64::MAX), "0"),
    kept("slot-migration-max-failover-repl-bytes", Int(-1, i64::MAX), "0"),
    kept("slowlog-entry-max-argc", Int(2, i32::MAX as i64), "32"),
    kept("slowlog-entry-max-string-len", Int(1, i64::MAX), "128"),
    kept("tls-auth-clients-user", Choice(&["CN", "URI", "off"]), "off"),
    kept("tls-auto-reload-interval", Int(0, i32::MAX as i64), "0"),
    kept("unixsocketgroup", Text, "").at_start(),
    kept("vset-force-single-threaded-execution", Flag, "no"),
];
