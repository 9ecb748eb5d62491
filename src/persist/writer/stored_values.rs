//! The extra work of the write path for the values that `maxstorage` keeps in the store. See `keyspace::stored`.

use super::{Fsync, Persistence};
use crate::keyspace::EffectReader;

impl Persistence {
    /// The last effect whose released values may be deleted, or `None` while a recovery would not read the log.
    pub(crate) fn durable_for_deletions(&mut self) -> Option<u64> {
        let store = self.store.filter(|_| self.log.is_on() && self.log.is_established)?;
        if store.holds_output {
            // Such a store commits its changes in order.
            return Some(self.log.written);
        }
        if self.settings.fsync == Fsync::No {
            // Nothing else would sync the log, and the store would grow without bound.
            self.log.requested = self.log.last();
        }
        Some(self.log.durable)
    }

    /// Whether the next snapshot keeps none of the stored objects, as after a recovery that has staged values.
    pub(crate) fn replaces_all_objects(&self) -> bool {
        self.garbage.is_referenced
    }

    /// Logs an empty unit, because its frame records the ledger. No unit may be open.
    pub(crate) fn log_ledger(&mut self, now: i64) {
        if let Some(buffer) = &mut self.log.buffer {
            buffer.begin(buffer.last() + 1, now);
            buffer.end();
            self.effects_added(now);
        }
    }
}
