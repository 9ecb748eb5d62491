//! The sizes that `maxstorage` derives from the memory limits: how much data stays in memory, which values can move out,
//! and the room for loading them again. `residency` acts on them.

use super::Memory;
use crate::commands::spec::{Spec, flags, marks};
use crate::keyspace::{Entry, Handle, Keyspace, STORES_VALUES, ValueRef};
use crate::memory::{Need, UNCHECKED, largest_stored, lower_largest_stored};
use crate::resp::Args;
use std::ops::RangeInclusive;

/// The cached values keep this fraction of the budget, as long as there are resident values to move out instead.
pub(in crate::engine) const CACHE_SHARE: usize = 4;

/// Values above this fraction of the memory limit stay resident, because there might be no room to load them again.
const LARGEST_SHARE: usize = 3;

/// The room for loading values may be too large by this fraction of the memory limit. Measuring it visits every key.
const TOLERATED_SHARE: usize = 32;

/// The longest key whose value is moved out. Its name is copied several times without a check.
pub(in crate::engine) const MAX_KEY: usize = UNCHECKED / 8;

/// A segment's pages take one key for this many bytes of the memory limit, because each lookup reads their whole directory.
/// Dead records do not count, so that a key that was written can return.
/// Even for tiny keys, these make up for the memory that `residency/oversized.rs` keeps free.
const MEMORY_PER_KEY: usize = 200;

/// Data that cannot leave memory keeps this fraction of `memoryLimit` free, or it would take whatever temporary needs evict.
/// Half is for the journal, and the rest for a checkpoint and the margin of other writes.
const FREE_SHARE: usize = 8;

/// It also leaves this much for the buffers that do not depend on the limit: the compressor's, the log's and a merge's.
const FIXED_BUFFERS: usize = 1 << 20;

impl Memory {
    /// The memory that may be filled before values are moved out. The rest is left for requests, replies and snapshots.
    pub(in crate::engine) fn budget(&self) -> usize {
        let half = (self.capacity() / 2).min(self.target_with_unloaded());
        // Staying below `maxmemory` keeps commands on the fast path.
        half.min(if self.limit > 0 { self.limit - self.room_for_keys() } else { usize::MAX })
    }

    /// The host's target does not apply to unloaded chunks, because they take no memory yet.
    pub(in crate::engine) fn target_with_unloaded(&self) -> usize {
        self.target.unwrap_or(usize::MAX).saturating_add(self.unloaded)
    }

    /// Records the memory in use before a command's handler runs.
    pub(in crate::engine) fn note_start(&mut self) {
        if self.working_set.bytes() > 0 {
            self.running.findings.used_at_start = self.data_bytes();
        }
    }

    /// Updates the working set after a command, while its values are still in use.
    pub(in crate::engine) fn note_use(&mut self, space: &Keyspace, spec: &Spec, args: Args) {
        let has_changed = space.changes.dirty > 0 || !space.changes.effects.is_empty();
        let written = if has_changed { args.size() } else { 0 };
        let is_admitting = self.running.findings.joins_working_set && !spec.is_marked(marks::BULK);
        if is_admitting || self.working_set.bytes() > 0 {
            // A short command such as XREADGROUP can allocate much. Growth that goes unnoticed would count as data.
            let allocated = self.data_bytes().abs_diff(self.running.findings.used_at_start);
            let changed = if spec.has(flags::WRITE) { written.max(allocated) } else { written };
            self.working_set.update(space, changed, is_admitting, self.max_storable());
            self.fit_working_set_to_target(0);
        }
    }

    /// Makes the working set leave room for `incoming` bytes within the host's target, a quarter of which is for other data.
    /// A value above that has already grown the memory, so it stays until other values of half its size need room. Dropping it
    /// sooner would make each small command cause a large read and a large write.
    pub(in crate::engine) fn fit_working_set_to_target(&mut self, incoming: usize) {
        let Some(target) = self.target else { return };
        let largest = self.working_set.largest().max(incoming);
        let max_bytes = (target - target / 4).max(largest.saturating_add(largest / 2));
        self.working_set.shrink_to(max_bytes - incoming);
    }

    /// `memoryLimit`, including the part that is set aside for unloaded chunks.
    pub(in crate::engine) fn capacity(&self) -> usize {
        self.hard_limit().saturating_add(self.unloaded)
    }

    /// The part of that which data and working space can take. The stack and the allocator's reserve have the rest.
    pub(in crate::engine) fn allocatable(&self) -> usize {
        self.data_bytes().saturating_add(self.free_bytes())
    }

    /// The lower of `memoryLimit` and `maxmemory`.
    pub(in crate::engine) fn data_limit(&self) -> usize {
        self.capacity().min(if self.limit > 0 { self.limit } else { usize::MAX })
    }

    /// Whether small keys should leave memory before large values do. They cost more to move, so they may fill half of it.
    pub(in crate::engine) fn has_too_many_keys(&self, space: &Keyspace) -> bool {
        let budget = self.budget();
        self.storage_limit > 0
            && space.max_cached_bytes() <= budget / CACHE_SHARE
            && space.pageable_bytes() > budget / 2
    }

    /// The part of `maxmemory` that large values leave free.
    pub(in crate::engine) fn room_for_keys(&self) -> usize {
        self.limit / 16
    }

    /// The memory of the working set, and of the stored values that the running command has loaded.
    pub(super) fn loaded_bytes(&self, space: &Keyspace) -> usize {
        let mut bytes = self.working_set.bytes() + self.running.held.partial_value;
        for &key in space.keys_in_use().iter().filter(|&&key| STORES_VALUES && !self.working_set.contains(key)) {
            let entry = space.entry_of(key, |entry| entry.reference().is_some() && !entry.is_unloaded());
            bytes += entry.map_or(0, |entry| entry.value_bytes(64));
        }
        bytes
    }

    /// An upper bound on the memory of a key's value. It is exact if `added` bytes may make it too large to move out.
    pub(in crate::engine) fn value_bound(&self, space: &Keyspace, db: usize, key: &[u8], added: usize) -> usize {
        let known = self.working_set.bytes_of(space.handle(db, key)).map(|bytes| bytes + bytes / 8);
        let measure = || space.find_in_memory(db, key).map_or(0, |entry| entry.value_bytes(64));
        known.filter(|&bytes| bytes.saturating_add(added) < self.max_storable()).unwrap_or_else(measure)
    }

    /// Whether a handler must stop, so that `residency/oversized.rs` can check the data that it is about to add.
    pub(super) fn may_be_oversized(&self, need: &Need) -> bool {
        let added = need.added();
        let is_unchecked = STORES_VALUES && self.storage_limit > 0 && !self.running.findings.is_growth_checked;
        is_unchecked
            && added > self.room_for_keys() / 2
            && (1..self.data_bytes().saturating_add(added)).contains(&self.limit)
    }

    /// The memory of the values that could move out but have not, and of those that are too large to. A snapshot, a reader
    /// or a failing store can hold a value back. The search ends once the first sum has reached `enough`.
    pub(in crate::engine) fn unmoved_bytes(&self, space: &mut Keyspace, enough: usize) -> (usize, usize) {
        let mut movable = 0;
        let mut oversized = 0;
        space.visit_residents(&mut |key, entry| {
            let bytes = if self.working_set.contains(key) { 0 } else { entry.value_bytes(64) };
            if bytes > self.max_storable() {
                oversized += bytes;
            } else if !self.is_store_full && entry.key().len() <= MAX_KEY {
                movable += bytes;
            }
            movable < enough && !self.is_store_full
        });
        (movable, oversized)
    }

    /// The size of the largest value that may be moved out.
    fn max_stored(&self) -> usize {
        self.usage().map_or(usize::MAX, |usage| usage.limit / LARGEST_SHARE)
    }

    /// The memory that writes leave free, so that every stored value can still be loaded.
    pub(in crate::engine) fn room_for_values(&self) -> usize {
        let largest = if STORES_VALUES && self.storage_limit > 0 { largest_stored() } else { 0 };
        // An oversized value that fills `maxmemory` moves out for small keys. They still need the other half of memory.
        let max = self.max_stored().max(self.limit.min(self.capacity() / 2));
        // Their sizes are rounded up by as much as an eighth.
        largest.min(max.saturating_add(max / 8))
    }

    /// Lowers [`Memory::room_for_values`] if the largest value is gone, has shrunk or can no longer be stored. Returns
    /// whether it did. That takes all chunks to be loaded. Keys are visited only if the one that was found last time no longer needs the room.
    pub(in crate::engine) fn shrink_room_for_values(&mut self, space: &Keyspace) -> bool {
        let room = self.room_for_values();
        let min_bytes = self.usage().map_or(0, |usage| room.saturating_sub(usage.limit / TOLERATED_SHARE));
        let needs_room = |key| space.entry_of(key, |entry| self.room_for_value(key, entry) >= min_bytes).is_some();
        // Pages need no visit, because a merge leaves the key of its segment's largest value behind.
        if min_bytes == 0 || self.unloaded > 0 || self.largest_value.is_some_and(needs_room) {
            return false;
        }
        let mut largest = 0;
        for db in 0..space.databases() {
            for entry in space.database(db).iter().filter(|entry| entry.is_storable()) {
                let key = space.handle(db, entry.key());
                let bytes = self.room_for_value(key, entry);
                if bytes > largest {
                    (largest, self.largest_value) = (bytes, Some(key));
                }
            }
        }
        lower_largest_stored(largest);
        largest < room
    }

    /// The room that a value needs. A resident one makes its own by being moved out, but a string needs more for its
    /// reply, and the working set stays loaded by occupying this room.
    fn room_for_value(&self, key: Handle, entry: &Entry) -> usize {
        if let Some(reference) = entry.reference() {
            return reference.memory_to_read();
        }
        let bytes = match entry.value() {
            ValueRef::Str(string) if self.may_store(entry) => string.len().saturating_mul(2),
            _ => self.working_set.bytes_of(key).unwrap_or(0),
        };
        // Its reference will round the size up by as much as an eighth.
        bytes.saturating_add(bytes / 8)
    }

    /// Whether neither the name nor the value is too large for the value to be moved out.
    pub(in crate::engine) fn may_store(&self, entry: &Entry) -> bool {
        entry.key().len() <= MAX_KEY && entry.value_bytes(64) <= self.max_storable()
    }

    /// [`Memory::max_stored`] within the configured limits. A value above `maxstorage` would evict every key.
    pub(in crate::engine) fn max_storable(&self) -> usize {
        let storage = usize::try_from(self.storage_limit).unwrap_or(usize::MAX);
        self.max_stored().min(storage).min(if self.limit > 0 { self.limit } else { usize::MAX })
    }

    /// The working space that data which cannot leave memory must keep free. It may always fill two thirds.
    pub(in crate::engine) fn room_beside_immovable(&self) -> usize {
        let limit = self.hard_limit();
        (limit / FREE_SHARE + FIXED_BUFFERS).min(limit / 3)
    }

    /// The part of that which a small write needs: the journal's and its own margin. A checkpoint gives way to it.
    pub(in crate::engine) fn min_working_space(&self) -> usize {
        self.room_beside_immovable() / 3 * 2
    }

    /// The sizes of the oversized values that can move out after all. One that growth has allowed can be loaded again,
    /// because the others can then leave memory in turn.
    pub(in crate::engine) fn loadable_oversized(&self) -> RangeInclusive<usize> {
        let storage = usize::try_from(self.storage_limit).unwrap_or(usize::MAX);
        self.max_storable().saturating_add(1)..=storage.min(self.hard_limit() - self.room_beside_immovable())
    }

    /// The memory of the resident values that are too large to move out, if there are any.
    pub(in crate::engine) fn oversized_bytes(&self, space: &mut Keyspace) -> Option<usize> {
        let mut counted = Vec::new();
        let mut bytes = 0;
        space.visit_residents(&mut |key, entry| {
            if entry.value_bytes(64) > self.max_storable() && !counted.contains(&key) {
                counted.push(key);
                bytes += entry.value_bytes(0);
            }
            true
        });
        (!counted.is_empty()).then_some(bytes)
    }

    /// Whether the pages of a segment take no more keys.
    pub(in crate::engine) fn is_directory_full(&self, space: &Keyspace, position: usize) -> bool {
        space.page_table(position).is_some_and(|table| table.counts.keys as usize > self.capacity() / MEMORY_PER_KEY)
    }

    /// Whether keys cannot leave memory, because too many have the same hash tag.
    pub(in crate::engine) fn has_full_directory(&self, space: &Keyspace) -> bool {
        space.has_pages() && space.page_tables().any(|(position, _)| self.is_directory_full(space, position))
    }

    /// About the memory of the keys that could leave it but have not, for example because a transaction uses them.
    pub(super) fn unmoved_key_bytes(&self, space: &Keyspace) -> usize {
        if self.is_store_full || self.has_full_directory(space) {
            return 0;
        }
        space.bytes_worth_paging()
    }

    /// Whether more memory is in use than the host wants. Unloaded chunks do not count.
    pub(in crate::engine) fn is_over_target(&self) -> bool {
        self.storage_limit > 0 && self.target.is_some_and(|target| self.data_bytes() - self.unloaded > target)
    }

    /// Whether values should be moved out of memory.
    pub(in crate::engine) fn is_over_budget(&self) -> bool {
        self.data_bytes() > self.budget()
    }
}
