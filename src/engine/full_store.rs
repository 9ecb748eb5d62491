//! Frees space when a Durable Object's store is full before `maxstorage` is reached. It deletes the values that no key
//! refers to, and then evicts others. `js/database/store/full-store.ts` has the host's part.

use super::memory::MAX_BULK;
use super::Engine;
use crate::keyspace::Victims;

/// A full store frees this fraction of its values beyond what it lacks, so that the next writes fit, including the
/// application's own.
const HEADROOM_SHARE: u64 = 64;

impl Engine {
    /// Frees space in a store that has refused a write of `bytes`. Returns whether it has deleted any value.
    ///
    /// A full store may have no room to log that their keys are gone, so the values are deleted first. The host must
    /// therefore make all changes durable in the same transaction, or else roll it back and discard the engine.
    pub fn free_storage(&mut self, bytes: u64) -> bool {
        self.persist.awaits_space = false;
        // The effects of an unfinished script cannot be stored yet.
        let is_between_commands = !self.scripts.is_running() && !self.effects.is_in_unit();
        let Some(ledger) = self.keyspace.stored.ledger().filter(|_| is_between_commands) else { return false };
        let goal = bytes + ledger.live / HEADROOM_SHARE;
        let mut freed = self.keyspace.delete_released_now();
        if ledger.orphaned > 0 && self.sweep_now(ledger.orphaned) {
            freed += ledger.orphaned;
        } else if ledger.orphaned > goal {
            self.keyspace.stored.update(|ledger| ledger.needs_sweep = true);
        }
        for _ in 0..MAX_BULK {
            if freed >= goal || !self.eviction().is_allowed_now() || !self.evict_stored(Victims::Deletable) {
                break;
            }
            freed += self.keyspace.delete_released_now();
        }
        self.finish();
        if freed > 0 {
            self.memory.retry_store();
            self.persist.log.retry_now();
        }
        freed > 0
    }

    /// Completes a sweep ahead of its snapshot, provided that this frees enough for the snapshot. Returns whether it has begun.
    fn sweep_now(&mut self, orphaned: u64) -> bool {
        if self.keyspace.tracker.has_other_cuts() || self.replication.is_loading_snapshot() || self.loading.is_active()
        {
            return false;
        }
        if !self.keyspace.stored.is_sweeping() {
            let will_fit = self.keyspace.key_count() == 0 || orphaned > self.memory.data_bytes() as u64;
            if !(will_fit && self.load_all().is_ok() && self.persist.replace_log(&mut self.keyspace)) {
                return false;
            }
            self.keyspace.begin_sweep(0);
            self.keyspace.stored.end_snapshot(0, true);
        }
        while self.keyspace.stored.is_sweeping() {
            if self.keyspace.sweep_some().is_err() {
                // The next call must not count these bytes again.
                self.keyspace.stored.update(|ledger| (ledger.orphaned, ledger.needs_sweep) = (0, true));
            }
        }
        true
    }
}
