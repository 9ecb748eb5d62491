//! Evicts keys when the stored values exceed `maxstorage`, or when the store is full before that. Only keys whose values
//! are in the store are evicted, because no other key would free any of it.

use super::memory::{Cause, Choice, MAX_BULK};
use super::Engine;
use crate::keyspace::Victims;

impl Engine {
    /// Evicts a batch of keys because the stored values exceed `maxstorage`. Returns false if none can be evicted.
    #[cold]
    pub(super) fn make_room_in_storage(&mut self, is_for_write: bool) -> bool {
        if self.expiry.may_defer() {
            self.remove_expired(&|engine| engine.keyspace.stored.is_full());
        }
        if !self.may_evict_now() {
            return !self.keyspace.stored.is_full() || self.evicts() || self.replication.leaves_eviction();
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

    /// Evicts one key. Returns false if there is none, loaded or not.
    pub(super) fn evict_stored(&mut self, victims: Victims) -> bool {
        self.load_stored_candidates();
        while self.evict(Cause::Storage(victims), Choice::One) == 0 {
            if !self.load_stored_sample() {
                return false;
            }
        }
        self.settle_changes();
        true
    }
}
