//! Postpones the engine's own writes when a Durable Object's store is full and nothing can be evicted.
//!
//! A client's write that does not fit restarts the object, which withdraws its reply. Checkpoints, expiration and moved
//! values would come up again after every restart, so they wait in memory instead. They set no timer, which would keep the
//! object awake, and refuse no write, because a deletion may be what frees the space.

use super::history::Failure;
use super::{Persistence, RETRY_MS};
use crate::keyspace::Keyspace;

/// The pause between snapshots that do not fit doubles this many times.
const MAX_DOUBLINGS: u64 = 6;

/// Its numbers count the changes that clients have made.
#[derive(Default)]
pub(super) struct Postponement {
    /// The changes that are not in `Persistence::changes`, mostly because a snapshot has removed them.
    saved: u64,
    /// The changes when the log was last written completely.
    logged: u64,
    /// The changes when a write was last postponed, until a snapshot succeeds.
    since: Option<u64>,
    /// The log's last failure was a postponement.
    pub has_log: bool,
    /// The log has unwritten evictions, on which no client depends yet.
    has_evictions: bool,
}

impl Postponement {
    pub(super) fn finish_snapshot(&mut self, changes: u64) {
        self.saved += changes;
        self.since = None;
    }
}

impl Persistence {
    fn client_changes(&self) -> u64 {
        self.postponement.saved + self.changes
    }

    /// Follows a recovery, and each write to the log.
    pub(super) fn note_logged(&mut self) {
        self.postponement.has_log = false;
        if !self.log.has_unwritten() {
            self.postponement.logged = self.client_changes();
            self.postponement.has_evictions = false;
        }
    }

    /// Takes the count of the evictions that are being logged, if their write could be postponed.
    pub(crate) fn note_evictions(&mut self, count: &mut u64) {
        if self.log.is_on() && self.store.is_some_and(|store| store.holds_output) {
            self.postponement.has_evictions |= std::mem::take(count) > 0;
        }
    }

    /// Whether a write command must call [`Persistence::depend_on_evictions`].
    #[inline(always)]
    pub(crate) fn may_postpone_evictions(&self) -> bool {
        self.postponement.has_evictions
    }

    /// Counts the unwritten evictions as a client's change. DEL may find an evicted key gone, so that key must not return.
    pub(crate) fn depend_on_evictions(&mut self) {
        self.postponement.saved += u64::from(std::mem::take(&mut self.postponement.has_evictions));
    }

    /// Ends the write in progress with an error. Returns false and does nothing if a client's change depends on it.
    pub(crate) fn postpone_write(&mut self, space: &mut Keyspace, error: String) -> bool {
        let is_log = self.queue.frame().is_some();
        if self.log.needs_snapshot() || is_log && self.postponement.logged != self.client_changes() {
            return false;
        }
        self.wrote(space, Err(error.clone()));
        if self.snapshots.is_running() {
            self.fail_snapshot(space, Failure::Store(error), false);
        }
        self.history.saves.allows_writes |= self.log.is_on();
        self.postponement.since = Some(self.client_changes());
        self.postponement.has_log |= is_log;
        true
    }

    /// Whether a client's change is waiting behind postponed effects, so that the log must be tried again at once.
    pub(super) fn must_resume_log(&self) -> bool {
        self.postponement.has_log && self.log.is_on() && self.postponement.logged != self.client_changes()
    }

    /// The earliest time for an automatic snapshot that is due `at` some time, or `None` while it could not fit.
    pub(crate) fn after_postponement(&self, at: i64) -> Option<i64> {
        let Some(since) = self.postponement.since.filter(|_| !self.log.needs_snapshot()) else { return Some(at) };
        let pause = RETRY_MS << self.history.rewrites.failures.min(MAX_DOUBLINGS);
        // No client can change anything while writes wait for this snapshot.
        (since != self.client_changes() || self.refuses()).then_some(at.max(self.history.last_try + pause))
    }
}
