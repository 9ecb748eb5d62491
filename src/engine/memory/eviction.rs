//! The one place where a running engine evicts keys. Every eviction names its [`Cause`], and `rule.rs` bounds it here, so
//! that a wrong estimate elsewhere can fail a command but not empty the database.

use super::rule::{Allowance, Cause};
use crate::engine::Engine;
use crate::keyspace::Victims;

/// The most keys that are evicted before their effects and events are sent, which bounds the memory for those.
pub(in crate::engine) const MAX_BULK: usize = 1024;

/// Above this many bytes, keys are evicted in bulk rather than one at a time.
pub(in crate::engine) const BULK_BYTES: usize = 256 << 10;

/// How the keys to evict are chosen.
#[derive(Clone, Copy)]
pub(in crate::engine) enum Choice<'a> {
    /// The best of a sample.
    One,
    /// About this many bytes, in at most this many keys.
    Many(usize, usize),
    /// One with an allocation above this size. With a database and a key, no other is considered.
    Large(usize, Option<(usize, &'a [u8])>),
    /// This key of a database.
    Named(usize, &'a [u8]),
}

impl Engine {
    /// Whether there is an eviction policy, and this engine chooses the keys rather than its master or a shared log.
    pub(in crate::engine) fn evicts(&self) -> bool {
        self.memory.has_policy && !self.replication.leaves_eviction() && !self.shared.is_passive()
    }

    /// Whether keys may be evicted now. Recovery has its own, optional eviction.
    pub(in crate::engine) fn may_evict_now(&self) -> bool {
        self.evicts() && !self.pauses.is_active() && !self.loading.is_recovering()
    }

    /// Whether only a pause that also applies to in-process clients keeps keys from being evicted.
    pub fn is_eviction_paused(&self) -> bool {
        self.evicts() && self.pauses.applies_to_all()
    }

    /// How much may be evicted now for a cause.
    pub(in crate::engine) fn allowance(&mut self, cause: Cause) -> Allowance {
        if !self.may_evict_now() {
            return Allowance { bytes: 0, max_key: 0 };
        }
        self.levels_for(cause).allowance(cause)
    }

    /// Evicts as far as the rule allows. Returns the number of keys examined for [`Choice::One`] and of keys evicted
    /// otherwise, or 0 if none was evicted. The caller passes the changes on.
    pub(in crate::engine) fn evict(&mut self, cause: Cause, choice: Choice) -> usize {
        let is_for_storage = matches!(cause, Cause::Storage(_));
        debug_assert!(is_for_storage || !self.keyspace.has_garbage(), "deleted values would count as data");
        let Allowance { bytes: allowed @ 1.., max_key } = self.allowance(cause) else { return 0 };
        match (choice, cause) {
            (Choice::One, Cause::Storage(victims)) => self.keyspace.evict_among(victims, max_key),
            (Choice::One, _) => self.keyspace.evict_among(Victims::All, max_key),
            (Choice::Named(db, key), _) => {
                self.keyspace.evict(db, key, false);
                1
            }
            (Choice::Many(bytes, keys), _) => self.keyspace.evict_many(bytes.min(allowed), keys, max_key),
            (Choice::Large(bytes, only), _) => self.keyspace.evict_large(bytes, only, max_key).into(),
        }
    }
}
