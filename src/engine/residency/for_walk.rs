//! Walks many keys, which together need not fit in memory. Only chunks are loaded. Pages and values pass through one at a
//! time, and displace nothing from the cache.
//!
//! A command that walks is marked `ALL_KEYS` or `WHOLE_KEYSPACE`, which loads every chunk before it runs. Other callers
//! start with [`Engine::load_all_chunks`] or [`Engine::load_chunks_of_slots`].
//! `crate::rdb::pages::walk` has the walks, which data commands use too. Iterating over a `Database` would miss
//! the paged keys.

use super::shortage::Eviction;
use crate::bytes::SlotSet;
use crate::engine::Engine;
use crate::keyspace::{ExportId, Keyspace, Reference, SEGMENTS};
use crate::memory::{Need, RESERVE, copy_sparing, push_sparing};
use crate::rdb::StoredError;
use crate::rdb::file::RangePiece;
use crate::rdb::pages::{count_in_slots, to_fault, visit_all, walk};
use crate::resp::Fault;

impl Engine {
    /// Runs a walk that reads values, and repeats it after making room if it fails. `work` must have no effects.
    pub(in crate::engine) fn load_for_walk<T>(&mut self, work: fn(&Keyspace) -> Result<T, Fault>) -> Result<T, Fault> {
        self.load_all_chunks()?;
        let result = work(&self.keyspace);
        if result.is_ok() || !self.keyspace.stored.is_active() {
            return result;
        }
        self.make_room_for_any_value();
        let mut shortages = 0;
        loop {
            let result = work(&self.keyspace);
            if result.is_ok() || !self.provide_for_part(&mut shortages) {
                return result;
            }
        }
    }

    /// Frees memory to read the largest stored value, as far as that is possible without eviction. O(keys).
    fn make_room_for_any_value(&mut self) {
        let mut provided = 0;
        // Making room can move an even larger value out.
        loop {
            let mut largest = self.keyspace.has_pages().then_some(RESERVE);
            for db in 0..self.keyspace.databases() {
                // The caller reports an unreadable page.
                _ = visit_all(&self.keyspace, db, &mut |entry| {
                    largest = largest.max(entry.reference().map(Reference::memory))
                });
            }
            let Some(bytes) = largest.filter(|&bytes| bytes > provided) else { return };
            self.residency.retry_store();
            self.provide(Need::default().piece(bytes).piece(RESERVE), Eviction::NONE);
            provided = bytes;
        }
    }

    /// Loads the chunks that cover some slots of database 0.
    pub(in crate::engine) fn load_chunks_of_slots(&mut self, slots: &SlotSet) -> Result<(), Fault> {
        let mut segments = (0..SEGMENTS).filter(|&segment| slots.has_some(segment, SEGMENTS));
        segments.try_for_each(|segment| self.load_segment(segment))
    }

    /// Counts the keys in some slots, whether they are in memory, in unloaded chunks or in pages.
    pub fn count_keys_in_slots(&mut self, slots: &SlotSet) -> Result<usize, Fault> {
        self.load_chunks_of_slots(slots)?;
        let paged = count_in_slots(&self.keyspace, slots).map_err(to_fault)?;
        Ok(self.keyspace.keys_in_slots(slots) + paged)
    }

    /// Completes a piece of a backup. It loads only the chunks that the piece covers.
    pub(in crate::engine) fn walk_for_backup(&mut self, piece: &mut RangePiece) -> Result<(), Fault> {
        self.drop_excess_copies();
        while let Some(position) = piece.next_segment() {
            self.load_segment(position)?;
            self.read_pages(&mut |space| piece.step(space))?;
        }
        Ok(())
    }

    /// Finds the next keys of an export in a database with pages.
    pub(in crate::engine) fn walk_for_export(&mut self, id: ExportId, segment: usize, from: u64) -> Result<(), Fault> {
        self.drop_excess_copies();
        self.read_pages(&mut |space| {
            let mut keys = Vec::new();
            let mut bytes = 0;
            let mut is_complete = true;
            let next = walk(space, segment, from, &mut |entry| {
                bytes += entry.key().len() + 4 * size_of::<Box<[u8]>>();
                is_complete &= copy_sparing(entry.key()).and_then(|key| push_sparing(&mut keys, key.into())).is_some();
            })?;
            is_complete.then(|| space.walked_for_export(id, keys, next)).ok_or(StoredError::NoMemory(bytes))
        })
    }
}
