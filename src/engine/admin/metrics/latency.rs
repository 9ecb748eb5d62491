//! The LATENCY command: latency spikes by event, and a latency histogram per command.
//!
//! The timings come from the stopwatch in [`super::slowlog`]. Without a stopwatch, nothing is recorded.

use super::{Metrics, Section};
use crate::bytes::decimal::{Fixed, parse_decimal};
use crate::commands::spec::flags;
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Command, Engine, EngineHandler};
use crate::resp::Fault;
use crate::structures::ordered::OrderedMap;
use std::collections::VecDeque;
use std::fmt::Write;

crate::commands! {
    /// The LATENCY commands.
    pub static TABLE: EngineHandler, group "server";

    /// Inspects latency spikes.
    "latency" {
        since "2.8.13", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Returns a plain-text report on latency.
    "latency|doctor" {
        since "2.8.13", cost "O(1)", flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "bytes",
        tips "nondeterministic_output request_policy:all_nodes response_policy:special",
        marks [REPEATS],
        run doctor,
    }
    /// Draws an event's latency over time.
    "latency|graph" {
        since "2.8.13", cost "O(1)", flags [ADMIN LOADING NOSCRIPT STALE],
        args "event",
        reply "bytes",
        tips "nondeterministic_output request_policy:all_nodes response_policy:special",
        marks [REPEATS],
        run graph,
    }
    /// Lists the subcommands.
    "latency|help" {
        since "2.8.13", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run crate::engine::help,
    }
    /// Returns the latency distribution of the given commands, or of all commands.
    "latency|histogram" {
        since "7.0.0", cost "O(N) where N is the number of commands with latency samples",
        flags [ADMIN LOADING NOSCRIPT STALE],
        args "[command...]",
        reply "{any}",
        tips "nondeterministic_output request_policy:all_nodes response_policy:special",
        marks [REPEATS],
        run histogram,
    }
    /// Returns the latency samples of an event, oldest first.
    "latency|history" {
        since "2.8.13", cost "O(1)", flags [ADMIN LOADING NOSCRIPT STALE],
        args "event",
        reply "[[int int]]",
        tips "nondeterministic_output request_policy:all_nodes response_policy:special",
        marks [REPEATS],
        run history,
    }
    /// Returns the latest and maximum latency of every event.
    "latency|latest" {
        since "2.8.13", cost "O(1)", flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "[any]",
        tips "nondeterministic_output request_policy:all_nodes response_policy:special",
        marks [REPEATS],
        run latest,
    }
    /// Clears the samples of the given events, or of all events, and returns the number cleared.
    "latency|reset" {
        since "2.8.13", cost "O(1)", flags [ADMIN LOADING NOSCRIPT STALE],
        args "[event...]",
        reply "int",
        tips "request_policy:all_nodes response_policy:agg_sum",
        run reset,
    }
}

/// The maximum number of samples per event.
const MAX_SAMPLES: usize = 160;

/// The number of histogram buckets. As in Redis, the first ends at 1.024 µs, each bound doubles, and the last is about
/// a second. Longer durations count in the last bucket.
const BUCKETS: usize = 21;

#[derive(Default)]
struct Event {
    /// Unix time in seconds, and the highest latency of that second in milliseconds.
    samples: VecDeque<(i64, u64)>,
    max_ms: u64,
}

/// The latency monitor and the command histograms.
#[derive(Default)]
pub(super) struct Latency {
    /// `latency-monitor-threshold`, in milliseconds. 0 disables the monitor.
    threshold: u64,
    /// Histograms are disabled by `latency-tracking no`.
    pub(super) is_untracked: bool,
    events: OrderedMap<&'static str, Event>,
    /// Keyed by the index in the command table.
    histograms: OrderedMap<u16, [u64; BUCKETS]>,
}

/// The upper bound of a bucket in nanoseconds, as in Redis.
fn bucket_end(bucket: usize) -> i64 {
    (1i64 << (10 + bucket)) + (1 << (3 + bucket)) - 1
}

impl Latency {
    /// Whether every command must be timed individually, including fast ones.
    pub(crate) fn wants_every_command(&self) -> bool {
        self.threshold > 0
    }

    /// Adds `count` calls of `nanos` each to a command's histogram.
    pub(crate) fn count(&mut self, index: u16, nanos: u64, count: u64) {
        let bucket = (u64::BITS - (nanos.max(1) - 1).leading_zeros()).saturating_sub(10) as usize;
        self.histograms.or_default(index)[bucket.min(BUCKETS - 1)] += count;
    }

    /// Records the duration of one command.
    pub(crate) fn note_command(&mut self, command: Command, nanos: u64, now: i64) {
        if !self.is_untracked {
            self.count(command.index, nanos, 1);
        }
        let event = if command.spec.has(flags::FAST) { "fast-command" } else { "command" };
        self.note(event, nanos / 1_000_000, now);
    }

    /// Records the duration of an event if it reaches the threshold.
    pub(crate) fn note(&mut self, name: &'static str, millis: u64, now: i64) {
        if self.threshold == 0 || millis < self.threshold {
            return;
        }
        let event = self.events.or_default(name);
        event.max_ms = event.max_ms.max(millis);
        let second = now.div_euclid(1000);
        match event.samples.back_mut() {
            Some(last) if last.0 == second => last.1 = last.1.max(millis),
            _ => {
                if event.samples.len() == MAX_SAMPLES {
                    event.samples.pop_front();
                }
                event.samples.push_back((second, millis));
            }
        }
    }

    pub(crate) fn reset_histograms(&mut self) {
        self.histograms.clear();
    }

    fn event(&self, name: &[u8]) -> Option<(&'static str, &Event)> {
        let found = self.events.iter().find(|(known, _)| known.as_bytes().eq_ignore_ascii_case(name))?;
        Some((found.0, found.1))
    }
}

fn latest(engine: &mut Engine, mut call: Call) -> Handled {
    let events = &engine.metrics.latency.events;
    let mut reply = call.reply();
    reply.array(events.len());
    for (name, event) in events.iter() {
        let (second, millis) = event.samples.back().copied().unwrap_or_default();
        reply.array(4);
        reply.bulk(name.as_bytes());
        reply.int(second);
        reply.int(millis as i64);
        reply.int(event.max_ms as i64);
    }
    Ok(Outcome::Done)
}

fn history(engine: &mut Engine, mut call: Call) -> Handled {
    let event = engine.metrics.latency.event(call.args.at(2));
    let mut reply = call.reply();
    reply.array(event.map_or(0, |(_, event)| event.samples.len()));
    for (second, millis) in event.into_iter().flat_map(|(_, event)| &event.samples) {
        reply.array(2);
        reply.int(*second);
        reply.int(*millis as i64);
    }
    Ok(Outcome::Done)
}

fn reset(engine: &mut Engine, mut call: Call) -> Handled {
    let events = &mut engine.metrics.latency.events;
    let before = events.len();
    if call.args.len() == 2 {
        events.clear();
    }
    for name in call.args.iter_from(2) {
        events.retain(|known, _| !known.as_bytes().eq_ignore_ascii_case(name));
    }
    let forgotten = before - events.len();
    call.reply().count(forgotten);
    Ok(Outcome::Done)
}

/// The size of LATENCY GRAPH, in characters.
const ROWS: u64 = 4;
const COLUMNS: usize = 80;

fn graph(engine: &mut Engine, mut call: Call) -> Handled {
    let asked = call.args.at(2);
    let Some((name, event)) = engine.metrics.latency.event(asked) else {
        return Err(Fault::made([b"ERR No samples available for event '", asked, b"'"].concat()));
    };
    let shown: Vec<(i64, u64)> =
        event.samples.iter().skip(event.samples.len().saturating_sub(COLUMNS)).copied().collect();
    let high = shown.iter().map(|sample| sample.1).max().unwrap_or(0);
    let low = shown.iter().map(|sample| sample.1).min().unwrap_or(0);
    let mut text = format!("{name} - high {high} ms, low {low} ms (all time high {} ms)\n", event.max_ms);
    text.push_str(&"-".repeat(COLUMNS));
    text.push('\n');
    let height = |millis: u64| 1 + (millis - low) * (ROWS - 1) / (high - low).max(1);
    for row in (1..=ROWS).rev() {
        text.extend(shown.iter().map(|sample| match height(sample.1) {
            top if top == row => 'o',
            top if top > row => '|',
            _ => ' ',
        }));
        text.push('\n');
    }
    // Label each column with the age of its sample, written vertically.
    let now = engine.keyspace.now().div_euclid(1000);
    let ages: Vec<Vec<char>> = shown.iter().map(|sample| age((now - sample.0).max(0)).chars().collect()).collect();
    text.push('\n');
    for row in 0..ages.iter().map(Vec::len).max().unwrap_or(0) {
        text.extend(ages.iter().map(|age| age.get(row).copied().unwrap_or(' ')));
        text.push('\n');
    }
    call.reply().verbatim("txt", text.as_bytes());
    Ok(Outcome::Done)
}

/// Formats a duration in its largest whole unit, such as `5m`.
fn age(seconds: i64) -> String {
    match seconds {
        0..=59 => format!("{seconds}s"),
        60..=3599 => format!("{}m", seconds / 60),
        3600..=86399 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86400),
    }
}

fn doctor(engine: &mut Engine, mut call: Call) -> Handled {
    let latency = &engine.metrics.latency;
    let mut text = String::new();
    if latency.threshold == 0 && latency.events.is_empty() {
        text.push_str(
            "The latency monitor is off. Enable it with CONFIG SET latency-monitor-threshold <milliseconds>.\n",
        );
    } else if latency.events.is_empty() {
        let _ = writeln!(text, "No event has taken {} ms or longer.", latency.threshold);
    }
    for (number, (name, event)) in latency.events.iter().enumerate() {
        let count = event.samples.len().max(1) as u64;
        let sum: u64 = event.samples.iter().map(|sample| sample.1).sum();
        let first = event.samples.front().map_or(0, |sample| sample.0);
        let last = event.samples.back().map_or(0, |sample| sample.0);
        let every = (last - first) as f64 / count as f64;
        let _ = writeln!(
            text,
            "{}. {name}: {count} latency spikes, average {} ms, maximum {} ms, one every {every:.1} seconds.",
            number + 1,
            sum / count,
            event.max_ms
        );
    }
    if latency.events.contains_key("command") {
        text.push_str("- Some commands were slow. Check SLOWLOG GET for commands that read entire collections.\n");
    }
    if latency.events.contains_key("fast-command") {
        text.push_str("- Fast commands were delayed. Check whether the host process or machine is overloaded.\n");
    }
    if latency.events.contains_key("expire-cycle") {
        text.push_str("- Many keys expired at once. Lower active-expire-effort to shorten each expiration cycle.\n");
    }
    call.reply().verbatim("txt", text.as_bytes());
    Ok(Outcome::Done)
}

/// The `latencystats` section of INFO, with the percentiles in `latency-tracking-info-percentiles`.
pub(in crate::engine) fn info(engine: &Engine, text: &mut Section) {
    let percentiles = engine.config.parameter("latency-tracking-info-percentiles").unwrap_or_default();
    let percentiles = String::from_utf8_lossy(&percentiles);
    for (&index, counts) in engine.metrics.latency.histograms.iter() {
        let calls: u64 = counts.iter().sum();
        let within = |percentile: f64| {
            let wanted = (calls as f64 * percentile / 100.0).ceil().max(1.0) as u64;
            let mut seen = 0;
            let reaches = |count: &u64| {
                seen += count;
                seen >= wanted
            };
            bucket_end(counts.iter().position(reaches).unwrap_or(BUCKETS - 1)) as f64 / 1000.0
        };
        let shown = percentiles.split(' ').filter_map(|percentile| {
            Some(format!("p{percentile}={}", Fixed(within(parse_decimal(percentile.as_bytes())?), 3)))
        });
        let name = engine.table.commands()[index as usize].spec.name;
        text.line(&format!("latency_percentiles_usec_{name}"), shown.collect::<Vec<_>>().join(","));
    }
}

fn histogram(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let mut shown: Vec<u16> = Vec::new();
    if args.len() == 2 {
        shown.extend(engine.metrics.latency.histograms.keys());
    }
    for name in args.iter_from(2) {
        let Some(command) = engine.table.find_name(name) else { continue };
        let own = std::iter::once(command).chain(engine.table.subcommands(command.spec));
        for command in own {
            if engine.metrics.latency.histograms.contains_key(&command.index) && !shown.contains(&command.index) {
                shown.push(command.index);
            }
        }
    }
    let mut reply = call.reply();
    reply.map(shown.len());
    for index in shown {
        let name = engine.table.get(index as usize).map_or("", |command| command.spec.name);
        let counts = engine.metrics.latency.histograms.get(&index).copied().unwrap_or_default();
        reply.bulk(name.as_bytes());
        reply.map(2);
        reply.bulk(b"calls");
        reply.int(counts.iter().sum::<u64>() as i64);
        reply.bulk(b"histogram_usec");
        reply.map(counts.iter().filter(|&&count| count > 0).count());
        let mut sum = 0;
        for (bucket, count) in counts.iter().enumerate().filter(|&(_, &count)| count > 0) {
            sum += count;
            reply.int(bucket_end(bucket) / 1000);
            reply.int(sum as i64);
        }
    }
    Ok(Outcome::Done)
}

impl Metrics {
    /// Sets `latency-monitor-threshold`.
    pub(crate) fn set_latency_threshold(&mut self, millis: u64) {
        self.latency.threshold = millis;
        self.choose_timed();
    }

    /// Sets `latency-tracking`.
    pub(crate) fn set_latency_tracking(&mut self, is_enabled: bool) {
        self.latency.is_untracked = !is_enabled;
    }

    /// Records the duration of one slice of active expiration.
    pub(crate) fn record_expiry_cycle(&mut self, nanos: u64, now: i64) {
        self.stats.expiry_nanos += nanos;
        self.latency.note("expire-cycle", nanos / 1_000_000, now);
    }
}

impl crate::memory::Relocate for Latency {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.histograms.relocate_entries(mover);
    }
}

#[cfg(test)]
#[path = "latency_tests.rs"]
mod tests;
