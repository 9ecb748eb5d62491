//! Deferred expiration, for a host that is billed for each wake-up and each write of the log: a Durable Object.
//!
//! An expired key is never readable, so its removal can wait as long as nothing depends on it. Expired keys are removed:
//!
//! - promptly while a subscriber, a tracking or waiting client, a replica or the host could observe the removal;
//! - before a command that counts keys, and before memory is denied or a live key is evicted;
//! - for hash fields, before a command uses their key. It would otherwise count them, or find a key that is empty;
//! - in the background while the database is busy, so that they do not pile up;
//! - otherwise all at once, [`DELAY_MS`] after the first of them expired.

mod loaded;

use crate::commands::spec::marks;
use crate::engine::command::table::Command;
use crate::engine::{Engine, Memory, Metrics};
use crate::resp::Args;

/// How long an idle database keeps an expired key.
const DELAY_MS: i64 = 30 * 60_000;

/// The time of a deferred sweep is rounded up to this, because the host pays for each change of its alarm.
const GRANULARITY_MS: i64 = 60_000;

/// A database is busy once it has run this many commands, or grown by this many bytes, since its last sweep.
const BUSY_COMMANDS: u64 = 256;
const BUSY_BYTES: usize = 1 << 20;

/// One tick of a sweep runs up to this many slices, and logs about this many bytes. Each tick costs a write of the log.
const SLICES_PER_TICK: usize = 256;
const LOG_BYTES_PER_TICK: usize = 256 << 10;

/// Expired fields of one hash that are removed before their effects are passed on.
const FIELDS_PER_BATCH: usize = 2000;

/// The state of deferred expiration.
#[derive(Debug)]
pub(in crate::engine) struct Deferral {
    /// Whether the host can wake the engine without keeping it in memory. If not, a sweep waits for the next command.
    has_alarm: bool,
    /// The number of commands and the size of the data after the last sweep.
    commands: u64,
    bytes: usize,
    is_sweeping: bool,
    /// A time at which all keys were loaded and none was expired. It saves a search before each command of a pipeline.
    clean_at: i64,
}

impl Deferral {
    pub(in crate::engine) fn new(memory: &Memory, metrics: &Metrics, has_alarm: bool) -> Self {
        let (commands, bytes) = (metrics.stats.commands, memory.data_bytes());
        Deferral { has_alarm, commands, bytes, is_sweeping: false, clean_at: i64::MIN }
    }

    /// Whether a sweep should run now, if the first deadline is `first`.
    fn is_sweep_due(&self, memory: &Memory, metrics: &Metrics, first: i64, now: i64) -> bool {
        let is_busy = metrics.stats.commands.abs_diff(self.commands) >= BUSY_COMMANDS
            || memory.data_bytes().saturating_sub(self.bytes) >= BUSY_BYTES;
        first <= now && (self.is_sweeping || is_busy || sweep_time(first) <= now)
    }

    /// The time of the next sweep, if the first deadline is `first`.
    pub(in crate::engine) fn next_sweep(
        &self,
        memory: &Memory,
        metrics: &Metrics,
        first: i64,
        now: i64,
    ) -> Option<i64> {
        match self.is_sweep_due(memory, metrics, first, now) {
            true => Some(first),
            false => self.has_alarm.then(|| sweep_time(first)),
        }
    }
}

impl Engine {
    /// Runs the part of a sweep that is due in this tick. Returns whether more keys may be due.
    pub(super) fn sweep_deferred(&mut self) -> bool {
        let (Some(deferral), Some(first)) = (
            self.expiry.active_deferral(&self.keyspace, &self.effects, &self.replication),
            self.residency.first_expiry(&self.keyspace, &self.persist),
        ) else {
            return false;
        };
        let is_due = deferral.is_sweep_due(&self.memory, &self.metrics, first, self.keyspace.now());
        // All chunks are loaded first, so that their deletions share a write of the log.
        let has_more = is_due
            && (!self.pauses.is_active() && self.load_expired() || self.expire_for_one_write() | self.expire_paged());
        let (commands, bytes) = (self.metrics.stats.commands, self.memory.data_bytes());
        if let Some(deferral) = &mut self.expiry.deferral {
            deferral.is_sweeping = has_more;
            if is_due {
                (deferral.commands, deferral.bytes) = (commands, bytes);
            }
        }
        has_more
    }

    /// Returns whether more keys may be due.
    fn expire_for_one_write(&mut self) -> bool {
        let logged = self.persist.log.waiting_bytes();
        for _ in 0..SLICES_PER_TICK {
            let has_more = self.expiry.run_slice(&mut self.keyspace, &self.memory, &mut self.metrics);
            self.settle_changes();
            if !has_more {
                return false;
            }
            if self.persist.log.waiting_bytes() > logged + LOG_BYTES_PER_TICK {
                break;
            }
        }
        true
    }

    /// Removes the expired data that would change a command's result. Its keys have been loaded.
    #[inline(never)]
    pub(in crate::engine) fn remove_expired_for(&mut self, db: usize, command: Command, args: Args) {
        let spec = command.spec;
        let has_timed_fields = |engine: &Engine, db| engine.keyspace.database(db).timed() > 0;
        if spec.is_marked(marks::COUNTS_KEYS) {
            self.remove_expired_for_count();
        } else if spec.is_marked(marks::ALL_KEYS | marks::WHOLE_KEYSPACE | marks::OTHER_DATABASE) {
            if (0..self.keyspace.databases()).any(|db| has_timed_fields(self, db)) {
                self.remove_loaded_expired(&|_| true);
            }
        } else if has_timed_fields(self, db) && self.expiry.may_remove(&self.loading, &self.scripts, &self.pauses) {
            spec.visit_keys(args, &mut |index, _| {
                let Some(key) = args.get(index) else { return };
                while self.keyspace.has_expired_fields(db, key) && self.can_record_evictions(true) {
                    let count = self.keyspace.keys(db).expire_due(key, FIELDS_PER_BATCH);
                    self.settle_changes();
                    if count == 0 {
                        break;
                    }
                }
            });
        }
    }

    /// Removes the expired keys that a count of keys would include. Pages have no bound, so it takes only one step through
    /// them, and the sweep continues in the background. As in Redis, the count includes expired keys until then.
    pub(in crate::engine) fn remove_expired_for_count(&mut self) {
        self.remove_expired(&|_| true);
        let may_remove = self.expiry.may_remove(&self.loading, &self.scripts, &self.pauses);
        let has_more = may_remove && self.expire_paged();
        self.expiry.deferral.iter_mut().for_each(|deferral| deferral.is_sweeping |= has_more);
    }

    /// Removes expired keys, loaded or not, for as long as `is_needed`.
    #[cold]
    pub(in crate::engine) fn remove_expired(&mut self, is_needed: &dyn Fn(&mut Engine) -> bool) {
        self.remove_loaded_expired(is_needed);
        let now = self.keyspace.now();
        let mut has_unloaded = self.expiry.may_remove(&self.loading, &self.scripts, &self.pauses)
            && self.residency.next_unloaded_expiry(&self.keyspace, &self.persist).is_some_and(|at| at <= now);
        while has_unloaded && is_needed(self) {
            has_unloaded = self.load_expired();
            self.remove_loaded_expired(is_needed);
        }
    }
}

/// The latest time of the sweep that removes a key with this deadline.
fn sweep_time(deadline: i64) -> i64 {
    deadline.saturating_add(DELAY_MS + GRANULARITY_MS - 1) / GRANULARITY_MS * GRANULARITY_MS
}

#[cfg(all(test, feature = "on-demand"))]
#[path = "deferred_tests.rs"]
mod tests;
