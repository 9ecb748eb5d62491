//! Parameters of Redis 7.4 that are accepted but have no effect, so that an existing `redis.conf` still works. They are
//! validated, returned by CONFIG GET and rewritten, and a value other than the default is logged.
//! `docs/configuration.md` gives the reason for each, and a test compares that list with this one.

use super::kinds::{Kind, Kind::*, Value};
use super::table::{Parameter, parameter};
use crate::bytes::decimal::parse_decimal;
use crate::bytes::number::{parse_f64, parse_i64};
use crate::engine::Engine;

pub(super) const fn kept(name: &'static str, kind: Kind, default: &'static str) -> Parameter {
    parameter(name, kind, default, |_, _| {})
}

/// Refuses to enable a feature whose absence would endanger data or leave clients unable to connect.
pub(super) fn is_disabled(_: &Engine, value: &Value) -> Result<(), &'static str> {
    match value {
        Value::Flag(false) | Value::Int(0) => Ok(()),
        _ => Err("not supported by Cachelet"),
    }
}

const COUNT: Kind = Int(0, i32::MAX as i64);

/// Parses numbers that are separated by whitespace.
fn numbers<T>(value: &Value, read: impl Fn(&str) -> Option<T>) -> Option<Vec<T>> {
    let text = String::from_utf8(value.bytes()).ok()?;
    text.split_whitespace().map(read).collect()
}

/// Checks the syntax of a locale name, although Cachelet uses no locale.
fn is_locale(_: &Engine, value: &Value) -> Result<(), &'static str> {
    let name = value.bytes();
    let is_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"_.-@".contains(byte);
    match name.first().is_none_or(u8::is_ascii_alphabetic) && name.iter().all(is_name) {
        true => Ok(()),
        false => Err("Invalid locale name"),
    }
}

fn are_oom_scores(_: &Engine, value: &Value) -> Result<(), &'static str> {
    let count = value.bytes().split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).count();
    match numbers(value, |word| parse_i64(word.as_bytes()).filter(|number| (-2000..=2000).contains(number))) {
        _ if count != 3 => Err("wrong number of arguments"),
        None => Err("Invalid oom-score-adj-values, elements must be between -2000 and 2000."),
        Some(_) => Ok(()),
    }
}

pub(super) fn are_percentiles(_: &Engine, value: &Value) -> Result<(), &'static str> {
    let infinity = |word: &str| parse_f64(word.as_bytes()).filter(|percentile| percentile.is_infinite());
    match numbers(value, |word| parse_decimal(word.as_bytes()).or_else(|| infinity(word))) {
        None => Err("Invalid latency-tracking-info-percentiles parameters"),
        Some(percentiles) if percentiles.iter().any(|percentile| !(0.0..=100.0).contains(percentile)) => {
            Err("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]")
        }
        Some(_) => Ok(()),
    }
}

/// The parameters without effect, in alphabetical order.
pub(super) static KEPT: &[Parameter] = &[
    kept("active-defrag-cycle-max", Int(1, 99), "25"),
    kept("active-defrag-cycle-min", Int(1, 99), "1"),
    kept("active-defrag-ignore-bytes", Memory(0, i64::MAX), "104857600"),
    kept("active-defrag-max-scan-fields", Int(1, i64::MAX), "1000"),
    kept("active-defrag-threshold-lower", Int(0, 1000), "10"),
    kept("active-defrag-threshold-upper", Int(0, 1000), "100"),
    kept("activedefrag", Flag, "no"),
    kept("activerehashing", Flag, "yes"),
    kept("always-show-logo", Flag, "no").at_start(),
    kept("aof-rewrite-cpulist", Text, "").alias("aof_rewrite_cpulist").at_start(),
    kept("aof-rewrite-incremental-fsync", Flag, "yes"),
    kept("aof-timestamp-enabled", Flag, "no"),
    kept("aof-use-rdb-preamble", Flag, "yes"),
    kept("bgsave-cpulist", Text, "").alias("bgsave_cpulist").at_start(),
    kept("bio-cpulist", Text, "").alias("bio_cpulist").at_start(),
    kept("cluster-announce-tls-port", Int(0, 65535), "0"),
    kept("crash-log-enabled", Flag, "yes"),
    kept("crash-memcheck-enabled", Flag, "yes"),
    kept("disable-thp", Flag, "yes").at_start(),
    kept("dynamic-hz", Flag, "yes"),
    kept("enable-module-command", Choice(&["no", "yes", "local"]), "no").at_start(),
    kept("enable-protected-configs", Choice(&["no", "yes", "local"]), "no").at_start(),
    kept("hide-user-data-from-log", Flag, "no"),
    kept("ignore-warnings", Words, ""),
    kept("io-threads", Int(1, 128), "1").at_start(),
    kept("io-threads-do-reads", Flag, "no").at_start(),
    kept("jemalloc-bg-thread", Flag, "yes"),
    kept("lazyfree-lazy-eviction", Flag, "no").always("yes"),
    kept("lazyfree-lazy-expire", Flag, "no").always("yes"),
    kept("lazyfree-lazy-server-del", Flag, "no").always("yes"),
    kept("lazyfree-lazy-user-del", Flag, "no").always("yes"),
    kept("list-compress-depth", COUNT, "0"),
    kept("locale-collate", Text, "").check(is_locale),
    kept("max-new-connections-per-cycle", Int(1, 1000), "10"),
    kept("max-new-tls-connections-per-cycle", Int(1, 1000), "1"),
    kept("no-appendfsync-on-rewrite", Flag, "no"),
    kept("oom-score-adj", Choice(&["no", "yes", "relative", "absolute"]), "no"),
    kept("oom-score-adj-values", Words, "0 200 800").check(are_oom_scores),
    kept("rdb-del-sync-files", Flag, "no"),
    kept("rdb-save-incremental-fsync", Flag, "yes"),
    kept("rdbchecksum", Flag, "yes").at_start(),
    kept("rdbcompression", Flag, "yes"),
    kept("repl-disable-tcp-nodelay", Flag, "no"),
    kept("repl-diskless-load", Choice(&["disabled", "on-empty-db", "swapdb"]), "disabled").always("swapdb"),
    kept("repl-diskless-sync", Flag, "yes"),
    kept("repl-diskless-sync-delay", COUNT, "5").always("0"),
    kept("repl-diskless-sync-max-replicas", COUNT, "0"),
    kept("replica-lazy-flush", Flag, "no").alias("slave-lazy-flush").always("yes"),
    kept("sanitize-dump-payload", Choice(&["no", "yes", "clients"]), "no").always("yes"),
    kept("server-cpulist", Text, "").alias("server_cpulist").at_start(),
    kept("socket-mark-id", Int(0, u32::MAX as i64), "0").at_start(),
    kept("tls-cluster", Flag, "no").check(is_disabled),
    kept("tls-dh-params-file", Text, ""),
    kept("tls-port", Int(0, 65535), "0"),
    kept("tls-session-cache-size", COUNT, "20480"),
    kept("tls-session-cache-timeout", COUNT, "300"),
    kept("tls-session-caching", Flag, "yes"),
];
