//! Lets snapshots, for a store or for a replica, finish when memory is nearly full.

use super::{Engine, PauseReason};

impl Engine {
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
