//! Command timing and the SLOWLOG command.
//!
//! The engine's clock does not advance during a command, so the host provides a stopwatch with
//! [`Metrics::set_stopwatch`]. Reading it costs tens of nanoseconds, so commands are timed only when necessary. A
//! command that is declared FAST or O(1) cannot reach a `slowlog-log-slower-than` of a millisecond or more. It is timed
//! only if the threshold is lower, or if the latency monitor is on.
//!
//! For `latency-tracking`, consecutive untimed commands of a pipeline are timed as one batch, and share its time
//! evenly.

use super::Metrics;
use crate::bytes::number::parse_i64;
use crate::commands::spec::flags;
use crate::commands::{Handled, Outcome};
use crate::engine::admin::monitor::REDACTED;
use crate::engine::clients::session::{Session, address};
use crate::engine::{Call, Command, Engine, EngineHandler};
use crate::memory::{RecentLog, allocated};
use crate::resp::{Args, Fault};

crate::commands! {
    /// The SLOWLOG commands.
    pub static TABLE: EngineHandler, group "server";

    /// Inspects the log of slow commands.
    "slowlog" {
        since "2.2.12", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Returns recent slow commands, newest first.
    "slowlog|get" {
        since "2.2.12", cost "O(N) where N is the number of entries returned", flags [ADMIN LOADING STALE],
        args "[count:int]",
        reply "[any]",
        tips "request_policy:all_nodes nondeterministic_output",
        marks [REPEATS],
        run get,
    }
    /// Lists the subcommands.
    "slowlog|help" {
        since "6.2.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run crate::engine::help,
    }
    /// Counts the entries of the slow log.
    "slowlog|len" {
        since "2.2.12", cost "O(1)", flags [ADMIN LOADING STALE],
        args "",
        reply "int",
        tips "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
        marks [REPEATS],
        run len,
    }
    /// Clears the slow log.
    "slowlog|reset" {
        since "2.2.12", cost "O(N) where N is the number of entries in the log", flags [ADMIN LOADING STALE],
        args "",
        reply "ok",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        run reset,
    }
}

/// Reads a monotonic clock, in nanoseconds since an arbitrary origin.
pub type Stopwatch = fn() -> u64;

/// The maximum number of arguments in an entry. If there are more, the last one says how many were omitted.
const MAX_ARGS: usize = 32;

/// Arguments are truncated to this many bytes, followed by the number of omitted bytes.
const MAX_ARG_BYTES: usize = 128;

/// The default count of SLOWLOG GET.
const DEFAULT_COUNT: i64 = 10;

/// If the threshold is below this many microseconds, even an O(1) command can reach it.
const TIME_ALL_BELOW_US: i64 = 1000;

struct Entry {
    id: i64,
    /// Seconds since 1970.
    time: i64,
    micros: u64,
    args: Vec<Vec<u8>>,
    address: String,
    name: Vec<u8>,
}

/// The commands that are timed individually.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Timed {
    #[default]
    Off,
    /// Only commands that may be slow.
    Slow,
    All,
}

/// The log of slow commands.
pub(super) struct Slowlog {
    stopwatch: Option<Stopwatch>,
    timed: Timed,
    /// `slowlog-log-slower-than`, in microseconds. A negative value disables the log.
    threshold: i64,
    /// `slowlog-max-len`.
    limit: usize,
    next: i64,
    /// Newest first.
    entries: RecentLog<Entry>,
    /// A pipeline is running, so the end time of a timed command, `ended`, is reused as the next start time. Reading
    /// the clock takes as long as a fast command.
    in_pipeline: bool,
    ended: Option<u64>,
    batch: Batch,
}

/// The commands that ran since the last clock reading without being timed individually.
#[derive(Default)]
struct Batch {
    is_wanted: bool,
    since: u64,
    count: u64,
    /// Calls by command index. `commands` lists the indexes whose count is not zero.
    counts: Vec<u32>,
    commands: Vec<u16>,
}

impl Batch {
    #[inline(always)]
    fn add(&mut self, index: u16) {
        let at = index as usize;
        if self.counts.len() <= at {
            self.counts.resize(at + 1, 0);
        }
        if self.counts[at] == 0 {
            self.commands.push(index);
        }
        self.counts[at] += 1;
        self.count += 1;
    }
}

impl Default for Slowlog {
    fn default() -> Self {
        let (timed, entries) = (Timed::Off, RecentLog::new());
        let batch = Batch::default();
        Slowlog {
            stopwatch: None,
            timed,
            threshold: 10_000,
            limit: 128,
            next: 0,
            entries,
            in_pipeline: false,
            ended: None,
            batch,
        }
    }
}

impl Metrics {
    /// Sets or removes the clock that times commands. Without one, SLOWLOG and LATENCY stay empty and the durations in
    /// INFO are zero.
    pub fn set_stopwatch(&mut self, stopwatch: Option<Stopwatch>) {
        self.slowlog.stopwatch = stopwatch;
        self.choose_timed();
    }

    /// The host's monotonic clock, if it has provided one.
    pub(crate) fn stopwatch(&self) -> Option<Stopwatch> {
        self.slowlog.stopwatch
    }

    /// Starts a measurement, if the host has provided a clock.
    pub(crate) fn start_stopwatch(&self) -> Option<(Stopwatch, u64)> {
        self.slowlog.stopwatch.map(|stopwatch| (stopwatch, stopwatch()))
    }

    /// Sets `slowlog-log-slower-than`.
    pub(crate) fn set_slowlog_threshold(&mut self, micros: i64) {
        self.slowlog.threshold = micros;
        self.choose_timed();
    }

    /// The memory of the slow log.
    pub(crate) fn slowlog_bytes(&self) -> usize {
        self.slowlog.entries.heap_bytes()
    }

    /// Sets `slowlog-max-len`.
    pub(crate) fn set_slowlog_limit(&mut self, limit: usize) {
        self.slowlog.limit = limit;
        self.slowlog.entries.truncate(limit);
    }

    /// Recomputes which commands are timed, after a setting has changed.
    pub(super) fn choose_timed(&mut self) {
        let threshold = self.slowlog.threshold;
        self.slowlog.timed = if self.slowlog.stopwatch.is_none() {
            Timed::Off
        } else if self.latency.wants_every_command() || (0..TIME_ALL_BELOW_US).contains(&threshold) {
            Timed::All
        } else if threshold >= 0 {
            Timed::Slow
        } else {
            Timed::Off
        };
    }

    /// Whether fast commands are timed individually too.
    pub(crate) fn times_all_commands(&self) -> bool {
        self.slowlog.timed == Timed::All
    }

    /// Marks the start (`true`) or end (`false`) of a pipeline, whose commands run back to back.
    #[inline]
    pub(crate) fn carry(&mut self, in_pipeline: bool) {
        if self.slowlog.batch.count > 0 {
            self.share_time();
        }
        let log = &mut self.slowlog;
        (log.in_pipeline, log.ended) = (in_pipeline, None);
        log.batch.is_wanted = in_pipeline && !self.latency.is_untracked && log.stopwatch.is_some();
    }

    /// Returns the start time if the command is timed individually. Otherwise adds it to the current batch, if batches
    /// are timed.
    #[cfg_attr(feature = "fast-paths", inline(always))]
    pub(crate) fn start_timing(&mut self, command: Command) -> Option<(Stopwatch, u64)> {
        let log = &mut self.slowlog;
        let wanted = match log.timed {
            Timed::Off => false,
            Timed::Slow => command.may_be_slow,
            Timed::All => true,
        };
        let stopwatch = log.stopwatch.filter(|_| wanted || log.batch.is_wanted)?;
        if !wanted {
            if log.batch.count == 0 {
                log.batch.since = log.ended.take().unwrap_or_else(stopwatch);
            }
            log.batch.add(command.index);
            return None;
        }
        if log.batch.count > 0 {
            return Some((stopwatch, self.share_time()));
        }
        Some((stopwatch, log.ended.take().unwrap_or_else(stopwatch)))
    }

    /// Divides the time since the last reading evenly among the commands of the batch. Returns the new reading.
    #[inline(never)]
    fn share_time(&mut self) -> u64 {
        let (stopwatch, batch) = (self.slowlog.stopwatch, &mut self.slowlog.batch);
        let now = stopwatch.map_or(batch.since, |stopwatch| stopwatch());
        let each = now.saturating_sub(batch.since) / std::mem::take(&mut batch.count).max(1);
        for &index in &batch.commands {
            let count = std::mem::take(&mut batch.counts[index as usize]) as u64;
            self.command_stats[index as usize].nanos += each * count;
            self.latency.count(index, each, count);
        }
        batch.commands.clear();
        now
    }

    /// Records the duration of a command for which [`Metrics::start_timing`] returned a start time. A command that
    /// blocks is recorded only when it is served.
    pub(crate) fn end_timing(
        &mut self,
        session: Option<&Session>,
        command: Command,
        args: Args,
        begun: (Stopwatch, u64),
        now: i64,
    ) {
        let (stopwatch, at) = begun;
        let ended = stopwatch();
        if self.slowlog.in_pipeline {
            self.slowlog.ended = Some(ended);
        }
        let nanos = ended.saturating_sub(at);
        let micros = nanos / 1000;
        self.command_stats[command.index as usize].nanos += nanos;
        self.latency.note_command(command, nanos, now);
        let threshold = self.slowlog.threshold;
        let slow = threshold >= 0 && micros >= threshold as u64;
        if slow
            && self.slowlog.limit > 0
            && !command.spec.has(flags::SKIP_SLOWLOG)
            && let Some(session) = session
        {
            self.log_slow(session, command, args, micros, now);
        }
    }

    #[cold]
    fn log_slow(&mut self, session: &Session, command: Command, args: Args, micros: u64, now: i64) {
        let shown = args.len().min(MAX_ARGS);
        let mut kept: Vec<Vec<u8>> = Vec::with_capacity(shown);
        for (at, arg) in args.iter_from(0).take(shown).enumerate() {
            kept.push(if at + 1 == shown && shown < args.len() {
                format!("... ({} more arguments)", args.len() - shown + 1).into()
            } else if command.spec.hides(args, at) {
                REDACTED.into()
            } else if arg.len() > MAX_ARG_BYTES {
                [&arg[..MAX_ARG_BYTES], format!("... ({} more bytes)", arg.len() - MAX_ARG_BYTES).as_bytes()].concat()
            } else {
                arg.into()
            });
        }
        let address = address(&session.address).to_owned();
        let name = crate::memory::copy_sparing(&session.name).unwrap_or_default();
        let time = now.div_euclid(1000);
        let log = &mut self.slowlog;
        let arg_bytes: usize = kept.iter().map(|arg| size_of::<Vec<u8>>() + allocated(arg.capacity())).sum();
        let bytes = arg_bytes + allocated(address.len()) + name.len();
        let entry = Entry { id: log.next, time, micros, args: kept, address, name };
        log.entries.push(entry, bytes, log.limit);
        log.next += 1;
    }
}

fn get(engine: &mut Engine, mut call: Call) -> Handled {
    if call.args.len() > 3 {
        return Err(Fault::made("ERR unknown subcommand or wrong number of arguments for 'GET'. Try SLOWLOG HELP."));
    }
    let count = match call.args.get(2) {
        None => DEFAULT_COUNT,
        Some(text) => parse_i64(text)
            .filter(|&count| count >= -1)
            .ok_or(Fault::Text("ERR count should be greater than or equal to -1"))?,
    };
    let entries = &engine.metrics.slowlog.entries;
    let count = usize::try_from(count).unwrap_or(usize::MAX).min(entries.len());
    let mut reply = call.reply();
    reply.array(count);
    for entry in entries.iter().take(count) {
        reply.array(6);
        reply.int(entry.id);
        reply.int(entry.time);
        reply.int(entry.micros as i64);
        reply.array(entry.args.len());
        entry.args.iter().for_each(|arg| reply.bulk(arg));
        reply.bulk(entry.address.as_bytes());
        reply.bulk(&entry.name);
    }
    Ok(Outcome::Done)
}

fn len(engine: &mut Engine, mut call: Call) -> Handled {
    call.reply().count(engine.metrics.slowlog.entries.len());
    Ok(Outcome::Done)
}

fn reset(engine: &mut Engine, mut call: Call) -> Handled {
    engine.metrics.slowlog.entries.truncate(0);
    call.reply().ok();
    Ok(Outcome::Done)
}

impl crate::memory::Relocate for Slowlog {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.entries.relocate_with(mover, |entry, mover| {
            entry.args.iter_mut().for_each(|arg| mover.vector(arg));
            mover.vector(&mut entry.args);
            mover.string(&mut entry.address);
            mover.vector(&mut entry.name);
        });
        mover.vector(&mut self.batch.counts);
        mover.vector(&mut self.batch.commands);
    }
}

#[cfg(test)]
#[path = "slowlog_tests.rs"]
pub(super) mod tests;
