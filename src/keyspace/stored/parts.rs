//! The keyspace's side of collections in parts (see `structures::parts`): it lends out their roots, counts their space, and
//! lists those that may need a step.
//!
//! A root's parts count as live while its key has them, twice if a copy shares them. Afterwards they are orphans. A wrong
//! total therefore only moves a sweep, which counts again.

use super::sharing::SharedParts;
use super::{Disk, Handle, IS_BUILT, Reference, StoredValues};
use crate::keyspace::{Entry, Keys, Keyspace, ValueRef};
use crate::memory::{Mover, Relocate, push_sparing};
use crate::structures::list::List;
use crate::structures::parts::sorted::Flusher;
use crate::structures::parts::{Blobs, PartStore, Pin, Root, Sizes, Splice, is_foldable};
use crate::structures::sorted_set::SortedSet;
use crate::structures::stream::Stream;

/// The most roots that wait for steps. Any others are found when they are written again, or when memory is needed.
const MAX_UNTIDY: usize = 64;

/// The state of the collections in parts.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) store: Option<PartStore>,
    pub(super) shared: Option<SharedParts>,
    sizes: Sizes,
    untidy: Vec<Handle>,
    /// One of those is a sorted set whose writes get slower until its steps run.
    is_pressing: bool,
}

/// Cached parts refer to the store that caches them.
impl Drop for Parts {
    fn drop(&mut self) {
        self.store.iter().for_each(|store| _ = store.drop_cached());
    }
}

impl Relocate for Parts {
    fn relocate(&mut self, mover: &mut Mover) {
        self.store.iter().for_each(|store| _ = store.drop_cached());
        mover.vector(&mut self.untidy);
        self.shared.iter_mut().for_each(|shared| mover.vector(&mut shared.ids));
    }
}

impl Blobs for Disk {
    fn read(&self, id: u64, buffer: &mut [u8]) -> Result<bool, String> {
        self.store.read(id, 0, buffer)
    }

    fn write(&self, id: u64, bytes: &[u8]) -> Result<(), String> {
        self.store.write(id, bytes, true)
    }
}

impl<'v> ValueRef<'v> {
    /// The root of a quicklist, a stream or a large sorted set, whether or not it has parts.
    #[inline]
    pub fn root(self) -> Option<&'v dyn Root> {
        match self {
            ValueRef::List(list) if IS_BUILT => list.root(),
            ValueRef::SortedSet(set) if IS_BUILT => set.root(),
            ValueRef::Stream(stream) if IS_BUILT => Some(&stream.log),
            _ => None,
        }
    }

    /// Whether some of its elements are in parts.
    #[inline]
    pub fn has_parts(self) -> bool {
        match self {
            ValueRef::List(list) => list.has_parts(),
            ValueRef::Stream(stream) => stream.log.has_parts(),
            ValueRef::SortedSet(set) => set.has_parts(),
            ValueRef::Stored(reference) => reference.has_parts(),
            _ => false,
        }
    }

    /// The size of the parts of a value in memory.
    pub fn part_bytes(self) -> u64 {
        self.root().map_or(0, |root| root.totals().stored_bytes())
    }
}

impl Entry {
    /// The bytes that it adds to the live data of the store.
    pub fn stored_bytes(&self) -> u64 {
        self.reference().map_or_else(|| self.value().part_bytes(), Reference::weight)
    }

    /// Its root, if that is resident.
    pub fn root(&self) -> Option<&dyn Root> {
        self.reference().is_none().then(|| self.value().root()).flatten()
    }

    /// Whether it should be folded rather than stored whole. O(pieces).
    pub fn is_foldable(&self, sizes: Sizes) -> bool {
        self.root().is_some_and(|root| is_foldable(root, sizes))
    }

    fn root_mut(&mut self) -> Option<&mut dyn Root> {
        match self.value() {
            _ if self.root().is_none() => None,
            ValueRef::List(_) => self.get_mut::<List>().map(List::root_mut),
            ValueRef::SortedSet(_) => Some(self.get_mut::<SortedSet>()?),
            _ => Some(&mut self.get_mut::<Stream>()?.log),
        }
    }
}

impl StoredValues {
    /// The store of the parts, if the host has provided one for values.
    #[inline]
    pub fn part_store(&self) -> Option<&PartStore> {
        self.parts.first().filter(|_| IS_BUILT)?.store.as_ref()
    }

    /// Whether any key may have parts.
    #[inline(always)]
    pub fn may_have_parts(&self) -> bool {
        self.part_store().is_some_and(PartStore::is_used)
    }

    /// The sizes of new parts.
    pub fn part_sizes(&self) -> Sizes {
        self.parts.first().map(|parts| parts.sizes.in_memory(self.memory_size())).unwrap_or_default()
    }

    /// Sets them for a test.
    pub fn set_part_sizes(&mut self, sizes: Sizes) {
        self.parts.iter_mut().for_each(|parts| parts.sizes = sizes);
    }

    /// The sizes of new parts, if there is a store for them.
    pub fn folding_sizes(&self) -> Option<Sizes> {
        self.part_store().is_some().then(|| self.part_sizes())
    }

    /// The sizes for the steps that follow a write. A recovery replays many writes at once, so it buffers more edits.
    pub fn tidying_sizes(&self) -> Sizes {
        if self.is_staging_recovery() {
            return self.part_sizes().for_loading();
        }
        self.part_sizes()
    }

    /// The root that has waited longest for a step.
    #[inline]
    pub fn next_untidy(&self) -> Option<Handle> {
        self.parts.first()?.untidy.first().copied()
    }

    /// Whether the steps should not wait for the end of a transaction.
    pub fn are_steps_pressing(&self) -> bool {
        self.parts.first().is_some_and(|parts| parts.is_pressing)
    }

    /// Removes the root of [`StoredValues::next_untidy`] from the list.
    pub fn pop_untidy(&mut self) {
        for parts in &mut self.parts {
            parts.untidy.remove(0);
            parts.is_pressing &= !parts.untidy.is_empty();
        }
    }

    /// Begins a step that writes parts. [`StoredValues::end_writing`] must follow, before any other value is stored.
    pub fn flusher(&self, store: &PartStore) -> Flusher {
        Flusher::new(store, self.part_sizes(), self.last_id() + 1)
    }

    /// Takes the IDs that a step has used, and deletes its parts unless they `are_kept`.
    pub fn end_writing(&mut self, flusher: &Flusher, are_kept: bool) {
        if are_kept {
            self.note_staged_parts();
        }
        for _ in flusher.ids.clone() {
            let id = self.next_id();
            debug_assert!(flusher.ids.contains(&id), "nothing else has been stored meanwhile");
            if !are_kept {
                self.delete_now(id);
            }
        }
    }

    /// Counts parts that have been written for a root, by a step or by a decoder.
    pub fn count_parts(&mut self, bytes: u64) {
        self.update(|ledger| {
            ledger.live += bytes;
            (ledger.has_pages, ledger.has_parts) = (true, true);
        });
        self.note_staged_parts();
    }
}

impl Keyspace {
    /// Whether the running command comes from a log that was written for the current roots, and has their splices.
    #[inline]
    fn follows_logged_roots(&self) -> bool {
        self.replays && !self.stored.has_diverged_from_log()
    }

    /// Counts the parts that no root has any more. The ledger in the log already includes the effects of a replay.
    fn release_parts(&mut self, bytes: u64) {
        if bytes > 0 && (!self.replays || self.stored.is_staging()) {
            self.stored.update(|ledger| {
                ledger.live = ledger.live.saturating_sub(bytes);
                ledger.orphaned += bytes;
            });
        }
    }

    /// Records that a resident value has left the keyspace.
    #[inline(always)]
    pub(in crate::keyspace) fn release_root(&mut self, value: ValueRef) {
        if let Some(root) = self.stored.may_have_parts().then(|| value.root()).flatten() {
            self.release_parts(root.totals().stored_bytes() + root.totals().released_bytes());
        }
    }

    /// Follows a write command, even a refused one: counts the parts that it has dropped, and lists an untidy root.
    pub fn settle_root(&mut self, key: Handle) {
        let sizes = self.stored.part_sizes();
        let Some(root) = self.entry_of_mut(key, &|entry| entry.root().is_some()).and_then(Entry::root_mut) else {
            return;
        };
        let released = root.totals_mut().take_released();
        let may_be_untidy = root.may_be_untidy(sizes);
        let has_long_edits = root.sorted_set().is_some_and(|set| set.busiest_edit_bytes() > sizes.leaf_bytes());
        self.release_parts(released);
        let runs_steps = !self.follows_logged_roots();
        let Some(Parts { untidy, is_pressing, .. }) = self.stored.parts.first_mut() else { return };
        *is_pressing |= has_long_edits && runs_steps;
        if may_be_untidy && runs_steps && untidy.len() < MAX_UNTIDY && !untidy.contains(&key) {
            _ = push_sparing(untidy, key);
        }
    }

    /// Records that a key's root needs no step.
    pub fn note_tidy(&mut self, key: Handle) {
        if let Some(root) = self.entry_of_mut(key, &|entry| entry.root().is_some()).and_then(Entry::root_mut) {
            let pieces = root.piece_count();
            root.totals_mut().note_tidy(pieces);
        }
    }
}

impl Keys<'_> {
    /// Whether any key may have parts.
    #[inline(always)]
    pub fn may_have_parts(&self) -> bool {
        self.space.stored.may_have_parts()
    }

    /// Whether the running command comes from the store's own log, which names only entries that exist.
    #[inline]
    pub fn trusts_ids(&self) -> bool {
        self.may_have_parts() && self.space.follows_logged_roots()
    }

    /// Keeps the parts that the command reads in memory, so that it can read them again while it changes data.
    #[inline]
    pub fn pin_parts(&self) -> Option<Pin> {
        self.space.stored.part_store().filter(|store| store.is_used()).map(PartStore::pin)
    }

    /// The sorted set that the command has opened for writing, without counting another use.
    pub fn opened_sorted_set(&mut self, key: &[u8]) -> Option<&mut SortedSet> {
        let place = self.place(key);
        self.space.databases[self.db].find_mut(place, key)?.get_mut()
    }

    /// Counts the parts of a value that a second key is about to share.
    pub fn share_parts(&mut self, value: ValueRef) {
        if !value.has_parts() {
            return;
        }
        self.space.stored.note_shared_parts();
        if !self.space.replays {
            self.space.stored.count_parts(value.part_bytes());
            self.space.stored.parts.iter_mut().for_each(|parts| parts.shared = None);
        }
    }

    /// Changes the shape of a collection, whose elements stay the same. `change` has `written` so many bytes of parts.
    pub fn reshape<T>(&mut self, key: &[u8], written: u64, change: impl FnOnce(&mut dyn Root) -> T) -> Option<T> {
        let (place, limits) = (self.place(key), self.space.limits.sorted_set);
        self.will_write(place, key);
        self.space.forget_size(self.db, place);
        self.space.note_large(place);
        let mut entry = self.space.databases[self.db].find_mut(place, key)?;
        if entry.reference().is_some() {
            entry = self.open_stored(key)?;
        }
        let root: &mut dyn Root = match entry.value() {
            ValueRef::List(_) => entry.get_mut::<List>()?.root_mut(),
            ValueRef::SortedSet(_) => {
                let set = entry.get_mut::<SortedSet>()?;
                set.prepare(usize::MAX, &limits);
                set
            }
            _ => &mut entry.get_mut::<Stream>()?.log,
        };
        let before = root.totals().stored_bytes() + root.totals_mut().take_released();
        let result = change(root);
        root.totals_mut().take_released();
        let after = root.totals().stored_bytes();
        if written > 0 {
            self.space.stored.count_parts(written);
        }
        self.space.release_parts((before + written).saturating_sub(after));
        Some(result)
    }

    /// Applies a splice to the root for which it was made.
    pub fn splice(&mut self, key: &[u8], splice: Splice, written: u64) {
        self.reshape(key, written, |root| splice.apply(root));
    }
}
