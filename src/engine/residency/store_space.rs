//! Asks a store of limited size what it can still take. Nothing here loads data or frees space.

use crate::engine::Engine;
use crate::structures::parts::Step;

/// Data is added only while this much is free. The rest is for the log of other writes, such as deletions.
pub(in crate::engine) const RESERVE: u64 = 64 << 10;

/// Every write needs two of SQLite's pages beyond its own size, because the shortest row may take as many.
pub(in crate::engine) const MIN_RESERVE: u64 = 8 << 10;

impl Engine {
    /// The space that a step must leave free, if no rewrite could get back what it takes. Parts can take more space than the
    /// elements did in a snapshot, and a copy may share the parts that a step replaces.
    pub(super) fn reserve_for_step(&self, step: &Step) -> Option<u64> {
        if !self.space_check.is_on {
            return None;
        }
        if matches!(step, Step::FoldNodes(_) | Step::FoldSet) {
            return Some(RESERVE);
        }
        self.keyspace.stored.may_share_parts().then_some(MIN_RESERVE)
    }

    /// Whether the store can take `bytes` after the writes that are waiting, without freeing any space.
    pub(in crate::engine) fn has_free_space(&self, bytes: u64) -> bool {
        let waiting = self.persist.log.waiting_bytes() as u64;
        self.keyspace.stored.disk().is_none_or(|disk| disk.store.has_space(waiting + bytes))
    }
}
