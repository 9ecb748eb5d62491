//! The copies of paged keys: adding, pinning, dropping and taking them.
//!
//! A copy is a flagged entry in its segment's hash table, so handlers read it like any other. Copies are dropped by the
//! CLOCK algorithm: the segments take turns, and a copy that was used again survives one turn.

use super::{Counts, PageTable, Traits, order_of};
use crate::keyspace::database::{Place, place};
use crate::keyspace::entry::{COPY, NEVER, REUSED};
use crate::keyspace::{Entry, Handle, Keys, Keyspace, Order, SEGMENTS};
use crate::memory::{copy_sparing, is_room_for, push_sparing, sparing};
use crate::structures::order::sort_by_key;

/// The most copies that one step drops.
const MAX_DROPPED: usize = 256;

/// The list of pinned keys keeps this capacity between commands.
const USUAL_KEYS: usize = 16;

/// Connects a copy to its record.
#[derive(Clone, Copy)]
pub struct CopyInfo {
    /// The key's hash in memory.
    pub hash: u64,
    /// See [`order_of`]. No two live records of a segment have the same.
    pub order: u32,
    /// The index of the record's word in the directory.
    pub index: u32,
    /// The access data in that word.
    pub access: u32,
    /// See [`Traits`].
    pub traits: Traits,
}

impl PageTable {
    fn copy_index(&self, order: u32) -> usize {
        self.copies.partition_point(|copy| copy.order < order)
    }
}

/// The keys that a handler has asked for, beyond those that its command declares.
#[derive(Default)]
pub struct WantedKeys {
    keys: Vec<Vec<u8>>,
    must_take: bool,
}

impl WantedKeys {
    /// Their names.
    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.keys.iter().map(Vec::as_slice)
    }

    /// Whether they must become resident, because the command stores a result that depends on them.
    pub fn must_take(&self) -> bool {
        self.must_take
    }
}

impl Keyspace {
    /// The number of copies.
    pub fn copy_count(&self) -> usize {
        self.databases.iter().map(|database| database.pages.copies).sum()
    }

    /// Adds the copy of a key that is not in memory. The error is the size of an allocation that failed.
    pub fn add_copy(&mut self, db: usize, key: &[u8], mut entry: Entry, info: CopyInfo) -> Result<(), usize> {
        let place = place(self.seed, key);
        debug_assert!(!self.tracker.is_unloaded(db * SEGMENTS + place.segment), "the segment is not loaded");
        self.tracker.start(self.databases.len());
        let database = &mut self.databases[db];
        let first_bytes = database.unallocated_bytes();
        let table = &mut database.pages.tables[place.segment];
        if !is_room_for(2 * first_bytes) || sparing(|| table.copies.try_reserve(1)).is_err() {
            return Err(2 * (first_bytes + size_of_val(&table.copies[..])));
        }
        table.copies.insert(table.copy_index(info.order), info);
        let deadline = entry.deadline();
        let field_expiry = entry.value().is_timed().then(|| entry.value().soonest());
        database.pages.copies += 1;
        database.pages.volatile_copies += usize::from(deadline != NEVER);
        entry.set_flag(COPY, true);
        self.tracker.note_copies(db * SEGMENTS + place.segment);
        self.stats.key_loads += 1;
        let (_, is_new) = database.open(self.seed, place, key, || entry);
        debug_assert!(is_new, "the key is in memory already");
        database.deadline_changed(place, NEVER, deadline);
        if let Some(at) = field_expiry {
            database.retime(place, false, true, at);
        }
        Ok(())
    }

    /// Makes a paged key resident, if it has a copy.
    #[cold]
    pub(in crate::keyspace) fn take_copy(&mut self, position: usize, place: Place, key: &[u8]) {
        let db = position / SEGMENTS;
        let database = &mut self.databases[db];
        let entries = database.segments.get_mut(place.segment).map(|segment| &mut segment.entries);
        let found = entries.and_then(|entries| entries.get_mut_hashed(place.hash, key));
        let Some(entry) = found.filter(|entry| entry.is_copy()) else { return };
        entry.set_flag(COPY | REUSED, false);
        let table = &mut database.pages.tables[place.segment];
        let info = table.copies.remove(table.copy_index(order_of(key)));
        let counts = Counts::of(entry, info.traits);
        database.pages.copies -= 1;
        database.pages.volatile_copies -= counts.volatile as usize;
        self.paging.taken.push((db, entry.copy()));
        if let Some(reference) = entry.reference() {
            // A sweep may have visited the resident keys, but not yet this page.
            self.stored.spare_taken(reference);
            self.note_large(place);
        }
        self.commit_page_table(position, &mut |table| {
            table.counts = table.counts.minus(&counts);
            table.dead_bytes = table.dead_bytes.saturating_add(info.traits.bytes.into());
            table.amend(info.index, info.traits.bytes.into());
        });
    }

    /// Makes a key with a copy resident, without changing it.
    pub fn take_key(&mut self, db: usize, key: &[u8]) {
        if self.find_in_memory(db, key).is_some_and(Entry::is_copy) {
            self.will_write(db, place(self.seed, key), key);
        }
    }

    /// The same for a key that is about to be removed, whose value the log does not need.
    #[inline]
    pub(in crate::keyspace) fn take_to_remove(&mut self, db: usize, key: &[u8]) {
        if self.has_pages() {
            let count = self.paging.taken.len();
            self.take_key(db, key);
            self.paging.taken.truncate(count);
        }
    }

    /// The keys that were taken since the tables were logged, as they were then, each with its database.
    pub fn taken_keys(&self) -> &[(usize, Entry)] {
        &self.paging.taken
    }

    /// Removes and returns [`Keyspace::taken_keys`], for the log.
    pub fn drain_taken_keys(&mut self) -> Vec<(usize, Entry)> {
        std::mem::take(&mut self.paging.taken)
    }

    /// Whether the running command has asked for keys with [`Keys::want_key`].
    pub fn has_wanted_keys(&self) -> bool {
        !self.paging.wanted.keys.is_empty()
    }

    /// Hands out the wanted keys while they are loaded. They go back with [`Keyspace::return_wanted_keys`].
    pub fn lend_wanted_keys(&mut self) -> WantedKeys {
        std::mem::take(&mut self.paging.wanted)
    }

    /// Takes the wanted keys back, so that the next attempt of the command pins them too.
    pub fn return_wanted_keys(&mut self, wanted: WantedKeys) {
        self.paging.wanted = wanted;
    }

    /// Replaces the pinned keys, which stay in memory. The error is the size of an allocation that failed.
    pub fn pin_keys(&mut self, visit: impl FnOnce(&mut dyn FnMut(&[u8]))) -> Result<(), usize> {
        let super::Paging { pinned, wanted, .. } = &mut self.paging;
        let mut count = 0;
        pinned.clear();
        let mut pin = |key: &[u8]| {
            count += 1;
            _ = push_sparing(pinned, crate::bytes::hash_bytes(self.seed, key));
        };
        visit(&mut pin);
        wanted.keys().for_each(&mut pin);
        let bytes = count * size_of::<u64>();
        if pinned.len() < count || !is_room_for(bytes) {
            pinned.clear();
            return Err(4 * bytes);
        }
        if count > 1 {
            sort_by_key(pinned, |&hash| hash);
        }
        Ok(())
    }

    /// Keeps the pinned keys in memory for all commands of a transaction.
    pub fn keep_pins_for_queue(&mut self) {
        self.paging.pinned_for_queue = std::mem::take(&mut self.paging.pinned);
    }

    /// Ends a command's use of its keys.
    pub fn unpin_keys(&mut self, is_in_transaction: bool) {
        if !is_in_transaction {
            self.paging.pinned_for_queue = Vec::new();
        }
        self.paging.pinned.clear();
        if self.paging.pinned.capacity() > USUAL_KEYS || self.has_wanted_keys() {
            self.paging.pinned = Vec::new();
            self.paging.wanted = WantedKeys::default();
        }
    }

    /// Records, in test builds, that the page of a key has been read, or need not be.
    pub fn note_consulted(&mut self, key: &[u8]) {
        if cfg!(debug_assertions) {
            self.paging.consulted = crate::bytes::hash_bytes(self.seed, key);
        }
    }

    /// Asserts, in test builds, that a key which is not in memory is not in a page either. Pinned keys have been loaded.
    #[inline(always)]
    #[cfg_attr(debug_assertions, track_caller)]
    pub(in crate::keyspace) fn assert_loaded(&self, db: usize, key: &[u8]) {
        let has_pages =
            || self.page_table(crate::keyspace::position_of(db, key)).is_some_and(|table| table.counts.keys > 0);
        if cfg!(debug_assertions) && !self.ignores_pages() && has_pages() && self.find_in_memory(db, key).is_none() {
            let super::Paging { pinned, pinned_for_queue, consulted, .. } = &self.paging;
            let hash = crate::bytes::hash_bytes(self.seed, key);
            let is_pinned = [pinned, pinned_for_queue].iter().any(|hashes| hashes.binary_search(&hash).is_ok());
            assert!(is_pinned || *consulted == hash, "the key may be in a page: load it with Engine::load_for_key");
        }
    }

    /// Whether the running command, or a reading, needs an entry in memory.
    pub(super) fn is_key_in_use(&self, key: Handle, entry: &Entry) -> bool {
        [&self.paging.pinned, &self.paging.pinned_for_queue]
            .iter()
            .any(|hashes| hashes.binary_search(&key.place.hash).is_ok())
            || self.is_value_in_use(key)
            || self.tracker.readings.is_reading(key.db, entry.key(), self.now)
    }

    /// Whether a key in memory is a copy, or `None` if it is not in memory. With `is_reuse`, a copy stays for another turn.
    pub fn check_copy(&mut self, db: usize, key: &[u8], is_reuse: bool) -> Option<bool> {
        let place = self.keys(db).place(key);
        let entry = self.databases[db].find_mut(place, key)?;
        if entry.is_copy() && is_reuse {
            entry.set_flag(REUSED, true);
        }
        Some(entry.is_copy())
    }

    /// Saves the access data of a key with a copy in its page table.
    pub fn save_access(&mut self, db: usize, key: &[u8], access: u32) {
        let position = crate::keyspace::position_of(db, key);
        if let Some(at) = self.page_table(position).map(|table| table.copy_index(order_of(key))) {
            self.save_access_at(position, at, access);
        }
    }

    fn save_access_at(&mut self, position: usize, at: usize, access: u32) {
        let pages = &self.databases[position / SEGMENTS].pages;
        let table = &pages.tables[position % SEGMENTS];
        let has_history = matches!(self.policy().order, Some(Order::Auto | Order::LeastRecent | Order::LeastFrequent));
        // While the store cannot take the amendments, history is not worth their memory.
        let is_stuck = table.has_many_amendments() && !pages.untidy.contains(position % SEGMENTS);
        if !has_history || is_stuck || table.copies[at].access == access {
            return;
        }
        self.update_page_table(position, &mut |table| {
            let CopyInfo { index, order, .. } = table.copies[at];
            table.copies[at].access = access;
            table.amend(index, PageTable::live_word(order, access));
        });
    }

    /// Drops some cold copies. Returns false if there are none, or all are in use.
    pub fn drop_copies(&mut self) -> bool {
        let positions = if self.copy_count() > 0 { self.databases.len() * SEGMENTS } else { 0 };
        for _ in 0..2 * positions {
            let position = self.paging.next_drop % positions;
            self.paging.next_drop = position + 1;
            if self.drop_copies_of(position) {
                return true;
            }
        }
        false
    }

    fn drop_copies_of(&mut self, position: usize) -> bool {
        let count = self.page_table(position).map_or(0, |table| table.copies.len());
        let db = position / SEGMENTS;
        let segment = position % SEGMENTS;
        let mut dropped = 0;
        // A segment with many copies must not lose the same ones each time.
        let end =
            if count > MAX_DROPPED { MAX_DROPPED.max(self.rng.below(count + MAX_DROPPED).min(count)) } else { count };
        for at in (0..end).rev() {
            let place = Place { segment, hash: self.databases[db].pages.tables[segment].copies[at].hash };
            let key = Handle { db, place };
            if self.entry_of(key, Entry::is_copy).is_none_or(|entry| self.is_key_in_use(key, entry)) {
                continue;
            }
            if let Some(entry) = self.entry_of_mut(key, &|entry| entry.has(REUSED)) {
                entry.set_flag(REUSED, false);
                continue;
            }
            let Some(entry) = self.databases[db].remove_if(place, &Entry::is_copy) else { continue };
            self.save_access_at(position, at, entry.access());
            let pages = &mut self.databases[db].pages;
            pages.tables[segment].copies.remove(at);
            pages.copies -= 1;
            pages.volatile_copies -= usize::from(entry.deadline() != NEVER);
            dropped += 1;
            if dropped == MAX_DROPPED {
                break;
            }
        }
        if dropped > 0 {
            self.databases[db].pages.tables[segment].copies.shrink_to(2 * (count - dropped));
        }
        dropped > 0
    }
}

impl Keys<'_> {
    /// Asks for a key that the command has not declared. Returns whether it has been loaded, if it exists. If not, the handler
    /// must fail with OOM, and runs again. `is_stored` says that the command writes a result that depends on the key.
    pub fn want_key(&mut self, key: &[u8], is_stored: bool) -> bool {
        let hash = self.place(key).hash;
        let may_be_paged = !self.space.ignores_pages() && self.space.databases[self.db].has_pages();
        let paging = &mut self.space.paging;
        if !may_be_paged || paging.pinned.binary_search(&hash).is_ok() {
            return true;
        }
        paging.wanted.must_take = is_stored;
        _ = copy_sparing(key).and_then(|key| push_sparing(&mut paging.wanted.keys, key));
        false
    }
}
