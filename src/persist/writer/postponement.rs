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
    /// The changes that snapshots have removed from `Persistence::changes`.
    saved: u64,
    /// The changes when the log was last written completely.
    logged: u64,
    /// The changes when a write was last postponed, until a snapshot succeeds.
    since: Option<u64>,
    /// The log's last failure was a postponement.
    pub has_log: bool,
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
        }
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
        (since != self.client_changes()).then_some(at.max(self.history.last_try + pause))
    }
}
