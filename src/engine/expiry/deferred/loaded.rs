//! The part of deferred expiration that removes the expired keys that are in memory.
//!
//! Deferred expiration leaves expired keys in place, so they are removed before a live key is evicted. A database that
//! loads on demand may have more of them in its store. Those are left alone here, because loading them would take
//! memory while the caller is trying to free some.

use crate::engine::Engine;

impl Engine {
    /// Removes expired keys from memory for as long as `is_needed`. It loads nothing.
    #[cold]
    pub(in crate::engine) fn remove_loaded_expired(&mut self, is_needed: &dyn Fn(&mut Engine) -> bool) {
        let now = self.keyspace.now();
        if !self.expiry.may_remove(&self.loading, &self.scripts, &self.pauses)
            || self.expiry.deferral.as_ref().is_some_and(|deferral| deferral.clean_at == now)
        {
            return;
        }
        let mut has_more = self.keyspace.next_expiry().is_some_and(|at| at <= now);
        while has_more && is_needed(self) && self.can_record_evictions(true) {
            has_more = self.expiry.run_slice(&mut self.keyspace, &self.memory, &mut self.metrics);
            self.settle_changes();
        }
        if let Some(deferral) = self.expiry.deferral.as_mut().filter(|_| !has_more && self.memory.unloaded == 0) {
            deferral.clean_at = now;
        }
    }
}
