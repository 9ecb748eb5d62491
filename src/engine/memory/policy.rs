//! Decides whether this engine may evict keys. `maxmemory-policy` must allow it, and the choice must not belong to the
//! engine's master or to a log that it shares with other engines. Eviction is also suspended during a write pause and
//! while the store is being loaded.

use crate::engine::{Engine, Pauses, Replication};
use crate::keyspace::Keyspace;

/// The state that allows, forbids or suspends eviction.
pub struct EvictionRules<'e> {
    keyspace: &'e Keyspace,
    replication: &'e Replication,
    pauses: &'e Pauses,
    /// The engine shares a log with others, and is not running a draft (a batch of commands that it may still roll
    /// back).
    is_passive: bool,
    is_recovering: bool,
}

impl EvictionRules<'_> {
    /// Whether there is an eviction policy, and this engine chooses the keys rather than its master or a shared log.
    pub(in crate::engine) fn is_enabled(&self) -> bool {
        self.keyspace.policy().order.is_some() && !self.replication.leaves_eviction() && !self.is_passive
    }

    /// Whether keys may be evicted now. Recovery has its own, optional eviction.
    pub(in crate::engine) fn is_allowed_now(&self) -> bool {
        self.is_enabled() && !self.pauses.is_active() && !self.is_recovering
    }

    /// Whether only a pause that also applies to in-process clients keeps keys from being evicted.
    pub fn is_paused(&self) -> bool {
        self.is_enabled() && self.pauses.applies_to_all()
    }
}

impl Engine {
    /// Borrows the parts that decide whether keys may be evicted.
    #[inline]
    pub fn eviction(&self) -> EvictionRules<'_> {
        let Engine { keyspace, replication, shared, pauses, loading, .. } = self;
        EvictionRules {
            keyspace,
            replication,
            pauses,
            is_passive: shared.is_passive(),
            is_recovering: loading.is_recovering(),
        }
    }
}
