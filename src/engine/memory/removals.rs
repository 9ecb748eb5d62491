//! Finds memory for logging the deletions of evicted and expired keys.
//!
//! Each deletion adds a command to the log and to the replication stream, just when memory is likely to be full. It has
//! already happened, so it cannot be refused like a client's write. This file grows those buffers, by compacting the
//! heap if necessary, and tells eviction when to stop because they cannot grow. It evicts nothing itself.

use crate::commands::Size;
use crate::engine::Engine;
use crate::keyspace::Words;
use crate::memory::{Need, RESERVE, UNCHECKED};

impl Engine {
    /// Makes room in the log and in the replication stream for the deletions of evicted and expired keys, and for the
    /// effects that follow them. No admission has checked for these, and they cannot be refused.
    pub(in crate::engine) fn make_room_for_removals(&mut self, own: Option<Words>) {
        let changes = &self.keyspace.changes;
        let words = changes.removals.iter().chain(&changes.effects).flat_map(|effect| &effect.argv);
        let size: Size =
            words.map(|word| &**word).chain(own.into_iter().flat_map(Words::iter)).map(<[u8]>::len).collect();
        self.make_room_for_effects(size.as_effects());
    }

    /// The same for any effects of this size.
    pub(in crate::engine) fn make_room_for_effects(&mut self, bytes: usize) {
        let mut need = Need::default();
        need.effect_bytes = bytes;
        if self.supply().grow_buffers(need.effect_bytes) {
            return;
        }
        if !self.effects.is_in_unit() {
            self.persist.end_frame();
        }
        let all = self.supply().with_buffers(&need);
        self.compact_for(&all);
        if !self.supply().grow_buffers(need.effect_bytes) {
            // The buffers cannot grow any more, so they are emptied. The rest of a long script becomes another unit.
            self.effects.cut_unit(&mut self.persist, &mut self.replication);
            self.persist.end_frame();
            self.feed_followers();
            self.supply().grow_buffers(need.effect_bytes);
        }
    }

    /// Whether the deletions of another batch of evicted keys can be recorded. The effects of a script or a transaction
    /// stay in one buffer until it ends, and a large buffer may have no room to grow. Keys that consist mostly of their
    /// names free no memory until the log is written. `is_long` says that this eviction has already recorded a batch.
    pub(in crate::engine) fn can_record_evictions(&mut self, is_long: bool) -> bool {
        let mut need = Need::default();
        need.effect_bytes = UNCHECKED;
        if !self.effects.is_in_unit() && !is_long {
            return true;
        }
        let all = self.supply().with_buffers(&need);
        !is_long && all.total() <= 2 * RESERVE || self.supply().grow_buffers(UNCHECKED) || {
            self.persist.end_frame();
            let all = self.supply().with_buffers(&need);
            self.compact_for(&all);
            self.supply().grow_buffers(UNCHECKED)
        }
    }
}
