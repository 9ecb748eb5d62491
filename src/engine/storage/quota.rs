//! Frees space when a browser store has reached its quota. `persist/writer/quota.rs` has the design.
//!
//! The storage writer tries to replace the stored data with a snapshot. After each attempt that does not fit, this file
//! chooses a remedy: evict a quarter of the evictable keys or, if that has not helped and every key is evictable, clear
//! the store first. If there is no remedy, it closes the connections whose replies would acknowledge dropped writes.

use crate::engine::Engine;
use crate::engine::memory::{Cause, Choice};
use crate::keyspace::{Keyspace, Victims};
use crate::persist::{FailedAttempt, Remedy};

/// Each attempt evicts this fraction of the evictable keys.
const EVICTED_SHARE: usize = 4;

/// A value below this size is never singled out as too large for the store.
const MIN_OVERSIZED: u64 = 1 << 20;

/// Returns the remedy that applies if nothing is evicted, and the number of keys to evict. Eviction comes before
/// clearing the store, because a crash after that loses the remaining keys too.
fn choose_remedy(attempt: &FailedAttempt, keyspace: &Keyspace, may_evict: bool) -> (Remedy, usize) {
    if !attempt.is_exceeded {
        return (Remedy::None, 0);
    }
    let evictable = if may_evict { keyspace.evictable().count() } else { 0 };
    let may_clear = attempt.has_data && evictable == keyspace.key_count() && keyspace.libraries.is_empty();
    if may_clear && (attempt.has_evicted || evictable == 0) {
        (Remedy::Clear, 0)
    } else {
        (Remedy::None, evictable.div_ceil(EVICTED_SHARE))
    }
}

impl Engine {
    /// Ends a failed attempt to free space in the store, and begins the next one if it is due.
    #[cold]
    pub(in crate::engine) fn make_room_in_store(&mut self) {
        if let Some(attempt) = self.persist.failed_attempt() {
            let may_evict = self.evicts() && !self.pauses.is_active();
            let (fallback, count) = choose_remedy(&attempt, &self.keyspace, may_evict);
            let remedy = if count > 0 && self.evict_for_store(count) { Remedy::Evicted } else { fallback };
            self.persist.end_attempt(remedy, &self.keyspace);
            if remedy == Remedy::None {
                self.serve_store_waits(None);
                if !self.persist.holds() {
                    self.sessions.awaiting_store(&self.persist).into_iter().for_each(|id| self.kill(id));
                }
            }
            self.finish();
        }
        self.replication.with_position(&mut self.persist, |persist| persist.begin_attempt(&mut self.keyspace));
    }

    /// Returns whether any key was evicted.
    fn evict_for_store(&mut self, count: usize) -> bool {
        let before = self.keyspace.key_count();
        // A value that is larger than the whole store would displace every other key, and then itself.
        let stored = self.persist.sizes().0.max(MIN_OVERSIZED);
        let cause = Cause::Storage(Victims::All);
        if self.evict(cause, Choice::Large(usize::try_from(stored).unwrap_or(usize::MAX), None)) == 0 {
            for _ in 0..count {
                if self.evict(cause, Choice::One) == 0 {
                    break;
                }
                self.settle_changes();
            }
        }
        self.settle_changes();
        self.keyspace.key_count() < before
    }
}
