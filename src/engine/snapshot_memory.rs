//! Lets snapshots, for a store or for a replica, finish when memory is nearly full.

use super::{Engine, PauseReason};
use crate::keyspace::Keyspace;
use crate::memory::has_piece;
use crate::persist::Persistence;
use crate::rdb::UNIT;

/// Contiguous memory for one piece of a snapshot and its copy.
const BUFFERS: usize = 4 * UNIT;

impl Engine {
    /// Compacts memory if a snapshot's next piece would not fit.
    pub(super) fn make_snapshot_room(&mut self) {
        if self.memory.usage().is_some_and(|usage| usage.is_close()) {
            // With less, it writes shorter parts.
            _ = (0..3).any(|halvings| has_piece(BUFFERS >> halvings) || self.make_piece(BUFFERS >> halvings));
        }
    }

    /// Runs work that encodes part of the store's snapshot. Must be called between commands.
    pub(super) fn advance_snapshot(&mut self, work: impl FnOnce(&mut Persistence, &mut Keyspace)) {
        if self.persist.is_encoding() {
            self.make_snapshot_room();
        }
        self.with_position(work);
        self.update_snapshot_pause();
    }

    /// Pauses writes while an exclusive snapshot is encoded. That is the last resort after copy-on-write repeatedly ran
    /// out of memory. The pause ends after `repl-timeout` even if the store or the replica has stalled.
    pub(super) fn update_snapshot_pause(&mut self) {
        let is_needed = self.persist.needs_pause() || self.replication.sends_exclusive_snapshot(&self.sessions);
        match (self.pauses.set_for_snapshot(is_needed), is_needed) {
            (false, true) => {
                let deadline = self.keyspace.now() + self.replication.settings.timeout * 1000;
                self.pauses.start(PauseReason::Snapshot, deadline, &mut self.keyspace, &mut self.sessions);
            }
            (true, false) => self.unpause(PauseReason::Snapshot),
            _ => {}
        }
    }
}
