//! Asks a store of limited size what it can still take. Nothing here loads data or frees space.

use crate::engine::Engine;

/// Every write needs two of SQLite's pages beyond its own size, because the shortest row may take as many.
pub(in crate::engine) const MIN_RESERVE: u64 = 8 << 10;

impl Engine {
    /// Whether the log still fits beside the parts that a step has just written, with a record of `bytes`. If a copy shares
    /// the parts that the step replaces, no rewrite could get that space back.
    pub(super) fn has_space_after_step(&self, bytes: usize) -> bool {
        let is_checked = self.space_check.is_on && self.keyspace.stored.may_share_parts();
        !is_checked || self.has_free_space(bytes as u64 + MIN_RESERVE)
    }

    /// Whether the store can take `bytes` after the writes that are waiting, without freeing any space.
    pub(in crate::engine) fn has_free_space(&self, bytes: u64) -> bool {
        let waiting = self.persist.log.waiting_bytes() as u64;
        self.keyspace.stored.disk().is_none_or(|disk| disk.store.has_space(waiting + bytes))
    }
}
