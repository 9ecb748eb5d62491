//! Evicts keys when the stored values exceed `maxstorage`, or when the store is full before that. Only keys whose values
//! are in the store are evicted, because no other key would free any of it.

use super::memory::MAX_BULK;
use super::Engine;
use crate::keyspace::Victims;

/// A full store frees this fraction of its values beyond what it lacks, so that the next writes fit, including the
/// application's own.
const HEADROOM_SHARE: u64 = 64;

impl Engine {
    /// Evicts a batch of keys because the stored values exceed `maxstorage`. Returns false if none can be evicted.
    #[cold]
    pub(super) fn make_room_in_storage(&mut self, is_for_write: bool) -> bool {
        if self.expiry.may_defer() {
            self.remove_expired(&|engine| engine.keyspace.stored.is_full());
        }
        if !self.eviction().is_allowed_now() {
            return !self.keyspace.stored.is_full()
                || self.eviction().is_enabled()
                || self.replication.leaves_eviction();
        }
        for _ in 0..MAX_BULK {
            if !self.keyspace.stored.is_full() || !self.can_record_evictions(false) {
                break;
            }
            // The search may load every chunk and find nothing, so a read leaves it to the next write.
            if !is_for_write && !self.has_stored_candidates() {
                break;
            }
            if !self.evict_stored(Victims::Stored) {
                return false;
            }
        }
        true
    }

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

    /// Evicts one key. Returns false if there is none, loaded or not.
    fn evict_stored(&mut self, victims: Victims) -> bool {
        self.load_stored_candidates();
        while self.keyspace.evict_among(victims) == 0 {
            if !self.load_stored_sample() {
                return false;
            }
        }
        self.settle_changes();
        true
    }
}
