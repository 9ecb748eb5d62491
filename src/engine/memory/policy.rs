//! Decides whether this engine may evict keys.

use crate::engine::Engine;

impl Engine {
    /// Whether the policy has keys that may go, and it is not the master who chooses them.
    pub(in crate::engine) fn may_evict(&self) -> bool {
        self.keyspace.policy().order.is_some() && !self.replication.leaves_eviction() && !self.shared.is_passive()
    }

    /// Whether keys may be evicted now. Recovery has its own, optional eviction.
    pub(super) fn evicts(&self) -> bool {
        self.may_evict() && !self.pauses.is_active() && !self.loading.is_recovering()
    }

    /// Whether only a pause that also applies to in-process clients keeps keys from being evicted.
    pub fn is_eviction_paused(&self) -> bool {
        self.may_evict() && self.pauses.applies_to_all()
    }
}
