//! Frees the memory of small keys when `maxstorage` is set, by dropping copies and by merging resident keys into pages.
//! `keyspace::pages` explains these states, and `offload.rs` decides when keys go instead of large values.

use crate::engine::Engine;
use crate::engine::memory::Memory;
use crate::engine::storage::effects::unlogged_page_bytes;
use crate::keyspace::{Keyspace, Moves, SEGMENTS};
use crate::memory::{Need, RESERVE};
use crate::rdb::StoredError;
use crate::rdb::pages::{MAX_NAME_BYTES, describe, merge, release_dead_pages};

/// The error once the further keys of such a segment have filled their share of memory.
pub(in crate::engine) const TAG_FULL: &str =
    "OOM too many keys have the same hash tag to move to storage, and memory is full";

/// The next segment that has `min_keys` resident keys, and can take them.
fn next_to_merge(memory: &Memory, space: &mut Keyspace, min_keys: usize, left: &mut usize) -> Option<usize> {
    loop {
        let position = space.next_to_merge(min_keys, left)?;
        if !memory.is_directory_full(space, position) {
            return Some(position);
        }
    }
}

/// Merges keys of a replica's next keyspace into the store of its current one. Returns whether any have left memory.
pub(super) fn merge_staged(memory: &Memory, owner: &mut Keyspace, staged: &mut Keyspace) -> Result<bool, StoredError> {
    let mut left = staged.databases() * SEGMENTS;
    let min_keys = staged.mean_batch();
    while let Some(position) = next_to_merge(memory, staged, min_keys, &mut left) {
        let size = |space: &Keyspace| space.page_table(position).map_or(0, |table| table.counts.stored_bytes);
        let before = size(staged);
        std::mem::swap(&mut owner.stored, &mut staged.stored);
        let merged = merge(staged, position, Moves::AllKeys);
        std::mem::swap(&mut owner.stored, &mut staged.stored);
        // No table of the current keyspace refers to the pages, and only a snapshot will.
        owner.count_paged();
        owner.stored.update(|ledger| ledger.orphaned += size(staged).saturating_sub(before));
        staged.take_table_changes();
        if !merged?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Engine {
    /// Frees the memory of some keys. Copies and resident keys share it equally, because the former save reads and the
    /// latter save writes. If it `moves` no keys, it only drops copies.
    #[inline(never)]
    pub(super) fn shed_keys(&mut self, moves: Moves) -> bool {
        // A merge would add to the excess over `maxstorage`, and evicting that makes further copies.
        let prefers_copies =
            self.keyspace.stored.is_full() || self.keyspace.copy_count() > self.keyspace.resident_count();
        prefers_copies && self.keyspace.drop_copies()
            || moves != Moves::NoKeys && self.merge_some(moves)
            || self.keyspace.drop_copies()
    }

    /// Merges the keys of one segment, or loads the chunk of a better one. A short batch would write a page for each key.
    fn merge_some(&mut self, moves: Moves) -> bool {
        let min_keys = self.keyspace.mean_batch();
        let merged = self.merge_next(min_keys, moves).or_else(|| {
            let may_load = !self.memory.is_over_target();
            (may_load && self.persist.load_dense_chunk(&mut self.keyspace, &mut self.memory, &self.table))
                .then_some(true)
        });
        let merged = merged.or_else(|| self.merge_next(1, moves));
        self.residency.merge_failed_at = self.persist.snapshots.position().filter(|_| merged.is_none());
        merged.unwrap_or(false)
    }

    /// Returns whether a merge has worked, or `None` if no segment has enough keys.
    fn merge_next(&mut self, min_keys: usize, moves: Moves) -> Option<bool> {
        let mut left = self.keyspace.databases() * SEGMENTS;
        loop {
            let position = next_to_merge(&self.memory, &mut self.keyspace, min_keys, &mut left)?;
            match self.merge_segment(position, moves) {
                Ok(0) | Err(StoredError::Corrupt) => {}
                result => return Some(result.is_ok()),
            }
        }
    }

    /// Writes the amendments of a page table to the store, and frees the space of its dead records.
    pub(super) fn tidy_pages(&mut self, position: usize) {
        let merged = self.merge_segment(position, Moves::NoKeys);
        // A full store sets no timer, which would keep a Durable Object awake.
        let is_transient = matches!(merged, Err(StoredError::NoMemory(_)))
            || matches!(merged, Err(StoredError::Store(_))) && !self.memory.is_store_full;
        if is_transient {
            return self.residency.pause_page_upkeep(self.keyspace.now());
        }
        if merged.is_err() && release_dead_pages(&mut self.keyspace, position).is_ok() {
            self.settle_changes();
        }
        self.keyspace.postpone_tidying(position);
    }

    /// Returns the number of keys that have left memory.
    pub(in crate::engine) fn merge_segment(&mut self, position: usize, moves: Moves) -> Result<usize, StoredError> {
        let mut result = self.try_merge(position, moves);
        if let Err(StoredError::NoMemory(bytes)) = result {
            // Without buffers for the pages, full memory could not be freed.
            let mut need = Need::default();
            need.piece(bytes).piece(RESERVE / 2);
            self.with_owners(|memory, owners| memory.compact_with_reserve(&need, owners));
            result = self.try_merge(position, moves);
        }
        match &result {
            Ok(0) | Err(StoredError::NoMemory(_)) => {}
            Ok(_) => self.memory.is_store_full = false,
            Err(error @ StoredError::Corrupt) => self.config.log(3, describe(error).as_bytes()),
            Err(StoredError::Store(reason)) => {
                self.config.log(3, format!("Cannot move keys to the store: {reason}").as_bytes());
                self.note_store_failure();
            }
        }
        result
    }

    fn try_merge(&mut self, position: usize, moves: Moves) -> Result<usize, StoredError> {
        let Engine { keyspace, persist, table, effects, .. } = self;
        debug_assert!(
            !keyspace.tracker.is_unloaded(position) || moves == Moves::NoKeys,
            "a merge needs the segment's keys"
        );
        let logged = unlogged_page_bytes(keyspace) + MAX_NAME_BYTES + MAX_NAME_BYTES / 8;
        if !persist.is_room_in_log(logged) {
            // With their notes, the effects take several times their size.
            return Err(StoredError::NoMemory(persist.log.buffer.as_ref().map_or(logged, |log| log.growth(logged))));
        }
        let names = merge(keyspace, position, moves)?;
        if keyspace.must_log_pages() {
            effects.log_pages((keyspace, persist, table), Some((position / SEGMENTS, &names)));
        }
        Ok(names.len())
    }
}
