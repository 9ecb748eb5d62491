//! Removes deleted values from a browser's store promptly, so that signing out leaves no personal data on the device.
//!
//! After a deletion, the log and the old chunks still contain the value. It is gone only once the next snapshot has
//! been written and the objects that it replaces are deleted. So `durable()` after FLUSHDB or FLUSHALL waits for both,
//! and expiration and eviction count towards the next save point.

use super::queue::Step;
use super::{Persistence, Reason};
use crate::keyspace::Keyspace;
use crate::persist::{Erase, Goal};

#[derive(Default)]
pub(super) struct Erasure {
    /// The total of expired and evicted keys when they were last added to the changes. `None` in other stores than a
    /// browser's.
    removed: Option<u64>,
    /// Three values of [`Keyspace::flushes`], which counts FLUSHDB and FLUSHALL. They say how many flushes the running
    /// snapshot covers, how many the stored one covers, and how many have had their old objects deleted too.
    running: u64,
    saved: u64,
    erased: u64,
    /// Why the last deletion failed. Its objects are deleted when the store is next opened.
    failure: Option<String>,
}

impl Erasure {
    /// Makes expiration and eviction count as changes, so that they reach a save point. In Redis they do not.
    pub(super) fn enable(&mut self) {
        self.removed = Some(0);
    }

    pub(super) fn begin_snapshot(&mut self, space: &Keyspace) {
        self.running = space.flushes;
    }

    pub(super) fn finish_snapshot(&mut self) {
        self.saved = self.running;
    }

    /// The store is empty.
    pub(super) fn reset(&mut self, space: &Keyspace) {
        (self.saved, self.erased, self.failure) = (space.flushes, space.flushes, None);
    }

    pub(super) fn fail(&mut self, text: String) {
        self.failure = Some(text);
    }
}

fn removed(space: &Keyspace) -> u64 {
    space.stats.expired + space.stats.expired_fields + space.stats.evicted
}

impl Persistence {
    /// Counts the keys and fields that were removed since the last call, and notices completed deletions.
    pub(super) fn update_erasure(&mut self, space: &Keyspace) {
        if let Some(counted) = &mut self.erasure.removed {
            // CONFIG RESETSTAT may have lowered the total.
            let total = removed(space);
            self.changes += total.checked_sub(std::mem::replace(counted, total)).unwrap_or(total);
        }
        if !self.has_obsolete_objects() {
            self.erasure.erased = self.erasure.saved;
        }
    }

    fn has_obsolete_objects(&self) -> bool {
        self.garbage.is_deletable() || matches!(self.queue.step(), Some(Step::Deletions))
    }

    /// Like [`Persistence::request_durable`], but in a browser the goal includes the removal of deleted values.
    pub(crate) fn request_erased(&mut self, space: &mut Keyspace, erase: Erase, in_snapshot: bool) -> Goal {
        if erase == Erase::Nothing || !self.store.is_some_and(|store| store.in_browser) {
            return self.request_durable(space, in_snapshot);
        }
        self.update_erasure(space);
        // Only a snapshot can store the writes that were dropped from the log.
        let needs_snapshot = in_snapshot || erase == Erase::All || self.quota.lacks_writes();
        if !needs_snapshot && self.erasure.erased == space.flushes {
            return self.request_durable(space, false);
        }
        self.erasure.failure = None;
        // A flush needs a snapshot even if it counted no changes: the keys had expired, but they may still be in the
        // store.
        if self.erasure.saved != space.flushes && self.changes == 0 {
            self.begin_snapshot(space, Reason::Save);
        }
        // A snapshot that is running must be waited for even if it has nothing new, because it replaces old objects.
        let number = match (self.request_durable(space, true), self.snapshots.running_number()) {
            (Goal::Snapshot(number), running) => number.max(running.unwrap_or(0)),
            (goal, _) => return goal,
        };
        if self.snapshots.is_running() {
            self.expedite_snapshot(space, false);
        }
        Goal::Erased(number)
    }

    /// Whether a [`Goal::Erased`] has been reached.
    pub(super) fn is_erased(&self, snapshot: u64) -> Result<bool, String> {
        let is_reached = self.is_reached(Goal::Snapshot(snapshot))? && !self.has_obsolete_objects();
        self.erasure.failure.clone().map_or(Ok(is_reached), Err)
    }
}
