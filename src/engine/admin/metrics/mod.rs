//! Counters and timings for INFO, SLOWLOG and LATENCY.

pub(in crate::engine) mod latency;
pub(in crate::engine) mod slowlog;

pub use slowlog::Stopwatch;

use crate::bytes::decimal::Fixed;
use crate::bytes::number::push_i64;
use crate::bytes::{append, append_array};
use crate::engine::command::table::Command;
use crate::structures::ordered::OrderedMap;
use latency::Latency;
use slowlog::Slowlog;
use std::cell::Cell;
use std::fmt::{Display, Write};

/// The maximum number of distinct error codes to count. Clients can invent codes, for example with DEBUG ERROR.
const MAX_ERROR_KINDS: usize = 128;

/// Counters for INFO, except those that the keyspace maintains.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stats {
    /// Sessions ever opened.
    pub sessions: u64,
    /// Commands that have finished, including those in scripts and transactions. Rejected ones do not count.
    pub commands: u64,
    /// Bytes received.
    pub bytes_in: u64,
    /// Bytes handed to the host.
    pub bytes_out: u64,
    /// Replication bytes received and sent.
    pub(crate) replicated: [u64; 2],
    /// The number of reads and of writes.
    pub(crate) turns: [u64; 2],
    /// Error replies.
    pub errors: u64,
    /// Sessions closed because their output grew past its limit.
    pub output_limit_closed: u64,
    /// Sessions closed because their input grew past its limit.
    pub input_limit_closed: u64,
    /// EVAL scripts that were evicted from the script cache.
    pub(crate) evicted_scripts: u64,
    /// Commands from a master or from the log that failed here.
    pub(crate) unexpected_errors: u64,
    /// Active expiration slices that ended with work remaining. `expiry_nanos` is the total time of all slices.
    pub(crate) capped_expiries: u64,
    pub(crate) expiry_nanos: u64,
    /// Sessions closed because all of them together held too much memory.
    pub evicted_sessions: u64,
    /// Connections that were rejected by `maxclients` or protected mode.
    pub rejected: u64,
}

/// The counters of one command, for INFO commandstats.
#[derive(Clone, Copy, Debug, Default)]
pub struct CommandStats {
    /// Calls that ran.
    pub calls: u64,
    /// Calls that an admission check rejected.
    pub rejected: u64,
    /// Calls that ran and returned an error.
    pub failed: u64,
    /// The total duration of the timed calls, in nanoseconds. See [`Metrics::set_stopwatch`].
    pub nanos: u64,
}

/// A time in microseconds, and the totals at that time: commands, bytes in and out, replication bytes in and out.
type Sample = (i64, [u64; 5]);

/// The counters at one moment. See [`Metrics::restore`].
pub(in crate::engine) struct Checkpoint(Stats, Vec<CommandStats>, OrderedMap<String, u64>);

/// The engine's statistics since it started, or since CONFIG RESETSTAT.
pub struct Metrics {
    /// Independent counters, which any part of the engine increments.
    pub stats: Stats,
    /// The keys that the latest import or full synchronization loaded, and those that it skipped as expired.
    pub(in crate::engine) last_rdb_load: Option<(u64, u64)>,
    /// See `Engine::lasting_counts`. A build without history has no room for it.
    pub(super) counts_before_reset: [[u64; 3]; cfg!(feature = "server") as usize],
    started_us: i64,
    /// The two latest samples from which INFO computes rates. Reading the rates renews them.
    samples: Cell<[Sample; 2]>,
    /// Indexed like the command table.
    command_stats: Vec<CommandStats>,
    /// Error replies by their first word.
    error_stats: OrderedMap<String, u64>,
    slowlog: Slowlog,
    latency: Latency,
}

impl Metrics {
    pub(in crate::engine) fn new(commands: usize, now_us: i64) -> Self {
        Metrics {
            stats: Stats::default(),
            last_rdb_load: None,
            counts_before_reset: Default::default(),
            started_us: now_us,
            samples: Cell::new([(now_us, [0; 5]); 2]),
            command_stats: vec![CommandStats::default(); commands],
            error_stats: OrderedMap::new(),
            slowlog: Slowlog::default(),
            latency: Latency::default(),
        }
    }

    /// Sets the start time of an engine that was created without a clock.
    pub(in crate::engine) fn start_at(&mut self, now_us: i64) {
        self.started_us = now_us;
        self.samples.set([(now_us, [0; 5]); 2]);
    }

    /// When the engine started, in microseconds since 1970.
    pub fn started_us(&self) -> i64 {
        self.started_us
    }

    /// The statistics of each command, indexed like the command table.
    pub fn commands(&self) -> &[CommandStats] {
        &self.command_stats
    }

    /// The number of error replies, by their first word.
    pub fn errors(&self) -> &OrderedMap<String, u64> {
        &self.error_stats
    }

    #[inline(always)]
    pub(in crate::engine) fn count_calls(&mut self, command: Command, calls: u64) {
        self.stats.commands += calls;
        self.command_stats[command.index as usize].calls += calls;
    }

    pub(in crate::engine) fn count_rejected(&mut self, command: Command) {
        self.command_stats[command.index as usize].rejected += 1;
    }

    pub(in crate::engine) fn count_failed(&mut self, command: Command) {
        self.command_stats[command.index as usize].failed += 1;
    }

    /// Counts an error reply.
    pub(crate) fn count_error(&mut self, kind: String) {
        self.stats.errors += 1;
        if self.error_stats.len() < MAX_ERROR_KINDS || self.error_stats.contains_key(&kind) {
            *self.error_stats.or_default(kind) += 1;
        }
    }

    /// Resets the counters and histograms. The slow log and the latency events have their own reset commands.
    pub(in crate::engine) fn reset(&mut self, now_us: i64) {
        self.stats = Stats::default();
        self.samples.set([(now_us, [0; 5]); 2]);
        self.command_stats.fill(CommandStats::default());
        self.error_stats.clear();
        self.latency.reset_histograms();
    }

    pub(in crate::engine) fn checkpoint(&self) -> Checkpoint {
        Checkpoint(self.stats, self.command_stats.clone(), self.error_stats.clone())
    }

    /// Forgets what was counted since a checkpoint.
    pub(in crate::engine) fn restore(&mut self, checkpoint: Checkpoint) {
        Checkpoint(self.stats, self.command_stats, self.error_stats) = checkpoint;
    }

    /// The totals of a [`Sample`] per second, measured over at least the last second. `now` is in microseconds.
    pub(in crate::engine) fn rates(&self, now: i64) -> [f64; 5] {
        let stats = &self.stats;
        let [input, output] = stats.replicated;
        let counts = [stats.commands, stats.bytes_in, stats.bytes_out, input, output];
        let [mut before, mut last] = self.samples.get();
        if now - last.0 >= 1_000_000 {
            (before, last) = (last, (now, counts));
            self.samples.set([before, last]);
        }
        let seconds = (now - before.0).max(1) as f64 / 1e6;
        std::array::from_fn(|at| counts[at].saturating_sub(before.1[at]) as f64 / seconds)
    }
}

/// The value of a field of INFO.
pub(in crate::engine) trait Field: Display + Sized {
    fn write(self, name: &str, section: &mut Section) {
        section.write_line(name, &self);
    }
}

impl<T: Display + ?Sized> Field for &T {}
impl Field for String {}
impl Field for std::borrow::Cow<'_, str> {}
impl Field for std::fmt::Arguments<'_> {}
impl Field for Fixed {}

macro_rules! integer_fields {
    ($($integer:ty),*) => {$(
        impl Field for $integer {
            fn write(self, name: &str, section: &mut Section) {
                section.write_integer(name, self as i128);
            }
        }
    )*};
}
integer_fields!(u8, u16, u32, u64, usize, i32, i64);

/// A buffer for the text of INFO.
pub(in crate::engine) struct Section(pub String);

impl Section {
    /// Appends a field. Its name must not contain a line break.
    pub(in crate::engine) fn line(&mut self, name: &str, value: impl Field) {
        value.write(name, self);
    }

    /// Most fields are integers, which take several times as long through `Display`.
    #[inline(never)]
    fn write_integer(&mut self, name: &str, value: i128) {
        let Ok(value) = i64::try_from(value) else { return self.write_line(name, &(value as u64)) };
        self.push(name);
        // SAFETY: only ASCII is appended.
        let out = unsafe { self.0.as_mut_vec() };
        append_array(out, b":");
        push_i64(out, value);
        append_array(out, b"\r\n");
    }

    /// Not generic, so that the formatting is compiled once.
    #[inline(never)]
    fn write_line(&mut self, name: &str, value: &dyn Display) {
        self.push(name);
        self.push(":");
        let _ = std::fmt::write(self, format_args!("{value}"));
        self.push("\r\n");
    }

    /// Appends text as it is. For short text, this is several times faster than `push_str`.
    #[inline(never)]
    pub(in crate::engine) fn push(&mut self, text: &str) {
        // SAFETY: appending UTF-8 to UTF-8 leaves it valid.
        append(unsafe { self.0.as_mut_vec() }, text.as_bytes());
    }
}

/// Replaces line breaks with spaces. Some values come from clients or other servers, and must not start a line.
impl Write for Section {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        let start = self.0.len();
        self.push(text);
        // SAFETY: only ASCII is replaced, and with ASCII.
        for byte in unsafe { &mut self.0.as_bytes_mut()[start..] } {
            if *byte <= b'\r' && matches!(byte, b'\r' | b'\n') {
                *byte = b' ';
            }
        }
        Ok(())
    }
}

/// Formats a size for the `_human` fields of INFO, such as `3.00M`.
pub(in crate::engine) fn human(bytes: u64) -> String {
    let units = ["K", "M", "G", "T", "P"];
    let power = (1..=units.len()).take_while(|&power| bytes >= 1 << (10 * power)).last();
    match power {
        None => format!("{bytes}B"),
        Some(power) => format!("{}{}", Fixed(bytes as f64 / (1u64 << (10 * power)) as f64, 2), units[power - 1]),
    }
}

impl crate::memory::Relocate for Metrics {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.command_stats);
        if self.error_stats.iter().filter(|(code, _)| mover.wants(code.as_ptr(), code.capacity())).count() > 0 {
            self.error_stats = self.error_stats.clone();
        }
        self.error_stats.relocate_entries(mover);
        self.slowlog.relocate(mover);
        self.latency.relocate(mover);
    }
}
