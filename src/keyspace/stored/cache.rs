//! The stored values that are in memory, and the values that the running command uses.
//!
//! Cached values wait in a queue. The oldest is dropped first, unless it has been used again, which sends it to the back
//! once. A value that a bulk command such as DUMP has loaded is dropped at once, so that an export displaces no hot values.
//! An `auto` policy also keeps the values that it ranks above one of the next few in the queue.

use super::reference::{FRESH, REUSED};
use super::{MIN_STORED, Reference};
use crate::keyspace::database::{Place, place};
use crate::keyspace::{Entry, Keys, Keyspace, Value, ValueRef};
use crate::memory::{Mover, Relocate, push_sparing, sparing};
use crate::structures::order::sort_by_key;
use std::collections::VecDeque;

/// The queue is first searched for outdated items at this length, and then whenever it has doubled.
const MIN_COMPACTED: usize = 64;

/// The number of cached values among which an `auto` policy chooses.
const SAMPLES: usize = 16;

/// Identifies a key without a copy of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handle {
    pub(in crate::keyspace) db: usize,
    pub(in crate::keyspace) place: Place,
}

impl Handle {
    /// The key's database.
    pub fn db(self) -> usize {
        self.db
    }

    /// The position of the key's segment.
    pub fn position(self) -> usize {
        self.db * crate::keyspace::SEGMENTS + self.place.segment
    }
}

/// An item of the queue. It is outdated once its key no longer caches the value.
#[derive(Clone, Copy)]
struct Cached {
    key: Handle,
    /// The low bits of the value's ID.
    id: u32,
    memory: u32,
}

#[derive(Default)]
pub(super) struct Cache {
    queue: VecDeque<Cached>,
    /// The memory of the queue's values, including outdated items.
    bytes: usize,
    compact_at: usize,
    /// The large values of the running command, in order of hash. They must stay in memory.
    in_use: Vec<Handle>,
    /// Those that its handler has asked for, beyond the declared keys.
    wanted: Vec<Handle>,
    /// The values that it has made resident in order to write them.
    pub(super) opened: Vec<(Handle, Reference)>,
    /// The stored size of the values in use that its replay would be the first to read.
    replay_bytes: u32,
    /// Those lists have been put aside, so no value or item may be dropped.
    is_paused: bool,
}

impl Relocate for Cache {
    fn relocate(&mut self, mover: &mut Mover) {
        let mut queue = Vec::from(std::mem::take(&mut self.queue));
        mover.vector(&mut queue);
        self.queue = queue.into();
        mover.vector(&mut self.in_use);
        mover.vector(&mut self.wanted);
        mover.vector(&mut self.opened);
    }
}

impl Cache {
    /// Whether the running command has opened an item's value, which may yet return to the cache.
    fn is_opened(&self, item: Cached) -> bool {
        self.is_in_use(item.key) && self.opened.iter().any(|(_, reference)| reference.id() as u32 == item.id)
    }

    pub(super) fn is_in_use(&self, key: Handle) -> bool {
        let first = self.in_use.partition_point(|other| other.place.hash < key.place.hash);
        self.in_use.get(first).is_some_and(|other| other.place.hash == key.place.hash)
    }
}

impl Entry {
    /// Whether its value is stored, or is large enough to be. Values with field TTLs stay in memory, where they can expire.
    pub fn is_storable(&self) -> bool {
        self.reference().is_some()
            || match self.value() {
                ValueRef::Str(string) => string.len() >= MIN_STORED,
                value if value.has_parts() => !value.is_timed(),
                value => !value.is_timed() && (value.len() >= MIN_STORED || self.value_bytes(1) >= MIN_STORED),
            }
    }
}

impl Keys<'_> {
    /// Opens a stored value for writing. [`Keyspace::end_use`] decides what becomes of its stored copy.
    #[cold]
    #[inline(never)]
    pub(in crate::keyspace) fn open_stored(&mut self, key: &[u8]) -> Option<&mut Entry> {
        let (handle, space) = (Handle { db: self.db, place: self.place(key) }, &mut *self.space);
        let entry = space.databases[self.db].find_mut(handle.place, key)?;
        let reference = entry.make_resident();
        if !reference.has_parts() {
            space.stored.cache.opened.push((handle, reference));
            return space.databases[self.db].find_mut(handle.place, key);
        }
        // A root never returns to its stored copy, because unfolding changes it without changing its elements.
        let part_bytes = entry.value().part_bytes();
        space.release_opened(reference, part_bytes);
        space.count_replay_reads(reference.length().into());
        space.note_large(handle.place);
        space.databases[self.db].find_mut(handle.place, key)
    }

    /// Asks for the value of a key that the command has not declared. Returns whether it is in memory already. If not, the
    /// handler must fail with OOM, and runs again once the value has been loaded.
    pub fn want_value(&mut self, key: &[u8]) -> bool {
        let (handle, space) = (Handle { db: self.db, place: self.place(key) }, &mut *self.space);
        let Some(entry) = space.databases[self.db].find(handle.place, key) else { return true };
        // It must be kept even if it is in memory now, and the log may have to keep it too.
        let is_new = entry.is_storable() && !space.stored.cache.is_in_use(handle);
        if is_new {
            _ = push_sparing(&mut space.stored.cache.wanted, handle);
        }
        !is_new
    }
}

impl Keyspace {
    /// Identifies a key.
    pub fn handle(&self, db: usize, key: &[u8]) -> Handle {
        Handle { db, place: place(self.seed, key) }
    }

    /// The entry of a key that passes a test.
    pub fn entry_of(&self, key: Handle, test: impl Fn(&Entry) -> bool) -> Option<&Entry> {
        self.databases[key.db].all_at(key.place).find(|entry| test(entry))
    }

    pub(in crate::keyspace) fn entry_of_mut(
        &mut self,
        key: Handle,
        test: &dyn Fn(&Entry) -> bool,
    ) -> Option<&mut Entry> {
        self.databases[key.db].segments.get_mut(key.place.segment)?.entries.find_hashed_mut(key.place.hash, test)
    }

    /// Protects the values of these keys, and those that the handler has asked for, until [`Keyspace::end_use`]. Returns
    /// false if there is no memory for the list.
    pub fn begin_use(&mut self, mut keys: Vec<Handle>) -> bool {
        let cache = &mut self.stored.cache;
        let fits = sparing(|| keys.try_reserve_exact(cache.wanted.len()).is_ok());
        if fits && crate::memory::is_room_for((keys.len() + cache.wanted.len()) * 2 * size_of::<usize>()) {
            keys.extend_from_slice(&cache.wanted);
            sort_by_key(&mut keys, |key| key.place.hash);
            keys.dedup();
            cache.in_use = keys;
            return true;
        }
        false
    }

    /// Runs work that uses values of its own and drops none, and then continues the use that it has interrupted.
    pub fn beside_use<T>(&mut self, work: impl FnOnce(&mut Keyspace) -> T) -> T {
        let Cache { in_use, wanted, opened, .. } = &mut self.stored.cache;
        let outer = (std::mem::take(in_use), std::mem::take(wanted), std::mem::take(opened));
        let was_paused = std::mem::replace(&mut self.stored.cache.is_paused, true);
        let replay_bytes = std::mem::take(&mut self.stored.cache.replay_bytes);
        let result = work(self);
        let cache = &mut self.stored.cache;
        cache.replay_bytes = replay_bytes;
        ((cache.in_use, cache.wanted, cache.opened), cache.is_paused) = (outer, was_paused);
        result
    }

    /// Whether the running command needs the value of a key.
    pub(in crate::keyspace) fn is_value_in_use(&self, key: Handle) -> bool {
        self.stored.cache.is_in_use(key)
    }

    /// The keys of [`Keyspace::begin_use`].
    pub fn keys_in_use(&self) -> &[Handle] {
        &self.stored.cache.in_use
    }

    /// Records that the running command may be logged, and that its replay would read the values in use.
    pub fn note_read_by_log(&mut self) {
        let mut bytes = 0u32;
        for index in 0..self.stored.cache.in_use.len() {
            let key = self.stored.cache.in_use[index];
            let is_unmarked = |entry: &Entry| entry.reference().is_some_and(|one| !one.is_read_by_log());
            let unread = self.entry_of(key, |entry| is_unmarked(entry) || entry.is_unloaded());
            bytes = bytes.saturating_add(unread.and_then(Entry::reference).map_or(0, Reference::length));
            while let Some(entry) = self.entry_of_mut(key, &is_unmarked) {
                entry.update_reference(Reference::set_read_by_log);
            }
        }
        // A command that is tried again has loaded its values already.
        self.stored.cache.replay_bytes = self.stored.cache.replay_bytes.max(bytes);
    }

    /// Records that a replay of the running command would read parts of this size.
    pub fn count_replay_reads(&mut self, bytes: u64) {
        let cache = &mut self.stored.cache;
        cache.replay_bytes = cache.replay_bytes.saturating_add(u32::try_from(bytes).unwrap_or(u32::MAX));
    }

    /// The position of a key of the running command, and the bytes of stored values that its replay would read, if any.
    pub fn reads_of_replay(&self) -> Option<(usize, u32)> {
        let Cache { in_use, opened, replay_bytes, .. } = &self.stored.cache;
        let opened = opened.iter().map(|(_, reference)| reference.length()).fold(0, u32::saturating_add);
        Some((in_use.first()?.position(), opened.max(*replay_bytes))).filter(|&(_, bytes)| bytes > 0)
    }

    /// Ends a command's use of values. Those that it has opened for writing stay resident only if it `has_changed` anything.
    pub fn end_use(&mut self, has_changed: bool, is_bulk: bool) {
        self.stored.cache.wanted = Vec::new();
        self.stored.cache.replay_bytes = 0;
        for key in std::mem::take(&mut self.stored.cache.in_use) {
            let Some(entry) = self.entry_of_mut(key, &|entry| entry.reference().is_some()) else { continue };
            let is_hit = entry.reference().is_some_and(|one| !one.has(FRESH)) && !entry.is_unloaded();
            entry.update_reference(|one| {
                one.set(FRESH, false);
                one.set(REUSED, one.has(REUSED) || is_hit && !is_bulk);
            });
            if is_bulk && !is_hit {
                entry.set_cached(None);
            }
            self.stats.memory_hits += u64::from(is_hit);
        }
        for (key, mut reference) in std::mem::take(&mut self.stored.cache.opened) {
            self.stats.memory_hits += u64::from(!reference.has(FRESH));
            reference.set(FRESH, false);
            // Reading a stream in a consumer group updates times without counting a change.
            let is_unchanged = |entry: &Entry| {
                let is_plain = !entry.value().is_timed() && !matches!(entry.value(), ValueRef::Stream(_));
                !has_changed && entry.reference().is_none() && is_plain
            };
            match self.entry_of_mut(key, &is_unchanged) {
                // Its item is still in the queue, because the value has been in use.
                Some(entry) => entry.store_as(reference),
                None => {
                    self.release_opened(reference, 0);
                    self.note_large(key.place);
                }
            }
        }
    }

    /// Caches a value that has been read from the store.
    pub fn cache_value(&mut self, key: Handle, reference: Reference, value: Value, is_bulk: bool) {
        let is_same = |entry: &Entry| entry.reference().is_some_and(|one| one.id() == reference.id());
        let Some(entry) = self.entry_of_mut(key, &is_same) else { return };
        entry.set_cached(Some(value));
        entry.update_reference(|one| one.set(FRESH, true));
        self.stats.storage_hits += 1;
        if self.is_auto() && !is_bulk && !self.replays {
            self.access.auto.note_replacement();
            self.note_write(true);
        }
        self.enqueue(key, reference, is_bulk);
    }

    /// Adds a value that has just been cached to the queue.
    pub(super) fn enqueue(&mut self, key: Handle, reference: Reference, is_next_out: bool) {
        if self.stored.cache.queue.len() >= self.stored.cache.compact_at && !self.stored.cache.is_paused {
            self.compact_queue();
        }
        let (cache, memory) = (&mut self.stored.cache, reference.memory().min(u32::MAX as usize));
        let item = Cached { key, id: reference.id() as u32, memory: memory as u32 };
        // A queue that cannot grow loses its oldest value instead.
        if cache.queue.capacity() > 0 && !cache.is_paused && sparing(|| cache.queue.try_reserve(1).is_err()) {
            self.drop_cached();
        }
        let cache = &mut self.stored.cache;
        cache.bytes = cache.bytes.saturating_add(memory);
        match is_next_out {
            true => cache.queue.push_front(item),
            false => cache.queue.push_back(item),
        }
    }

    /// About the memory of the cached values. O(their number).
    pub fn cached_bytes(&self) -> usize {
        let items =
            self.stored.cache.queue.iter().filter(|item| self.entry_of(item.key, |entry| item.is_of(entry)).is_some());
        items.fold(0, |sum, item| sum.saturating_add(item.memory as usize))
    }

    /// Removes the outdated items.
    fn compact_queue(&mut self) {
        let mut queue = std::mem::take(&mut self.stored.cache.queue);
        let is_current = |item: &Cached| self.entry_of(item.key, |entry| item.is_of(entry)).is_some();
        queue.retain(|item| is_current(item) || self.stored.cache.is_opened(*item));
        let cache = &mut self.stored.cache;
        cache.bytes = queue.iter().fold(0, |sum, item| sum.saturating_add(item.memory as usize));
        (cache.compact_at, cache.queue) = (2 * queue.len() + MIN_COMPACTED, queue);
    }

    /// An upper bound on the memory of the cached values.
    pub fn max_cached_bytes(&self) -> usize {
        self.stored.cache.bytes
    }

    /// Drops the coldest cached value that is not in use. Returns whether there was one.
    pub fn drop_cached(&mut self) -> bool {
        self.drop_cached_except(&|_| false)
    }

    /// The same, but it skips each key that `is_kept`.
    pub fn drop_cached_except(&mut self, is_kept: &dyn Fn(Handle) -> bool) -> bool {
        let skipped = if self.is_auto() { self.coldest_cached() } else { 0 };
        for turn in 0..2 * self.stored.cache.queue.len() {
            let Some(item) = self.stored.cache.queue.pop_front() else { break };
            let is_in_use = self.stored.cache.is_in_use(item.key);
            if self.stored.cache.is_opened(item) {
                self.stored.cache.queue.push_back(item);
                continue;
            }
            let mut dropped = None;
            if let Some(entry) = self.entry_of_mut(item.key, &|entry| item.is_of(entry)) {
                if turn < skipped
                    || is_in_use
                    || is_kept(item.key)
                    || entry.reference().is_some_and(|one| one.has(REUSED))
                {
                    entry.update_reference(|one| one.set(REUSED, false));
                    self.stored.cache.queue.push_back(item);
                    continue;
                }
                dropped = entry.set_cached(None);
            }
            self.stored.cache.bytes = self.stored.cache.bytes.saturating_sub(item.memory as usize);
            if dropped.is_some() {
                return true;
            }
        }
        if self.stored.cache.queue.is_empty() {
            self.stored.cache.queue = VecDeque::new();
        }
        false
    }

    /// The position of the coldest among the first few values that have not been used again.
    fn coldest_cached(&self) -> usize {
        let score = |item: &Cached| match self.entry_of(item.key, |entry| item.is_of(entry)) {
            Some(entry) if entry.reference().is_some_and(|one| one.has(REUSED)) => 0,
            Some(entry) => self.access.auto.score(entry),
            None => u32::MAX,
        };
        let sample = self.stored.cache.queue.iter().take(SAMPLES).enumerate();
        sample.min_by_key(|(_, item)| u32::MAX - score(item)).map_or(0, |(position, _)| position)
    }

    /// Follows SWAPDB.
    pub(in crate::keyspace) fn swap_cached(&mut self, a: usize, b: usize) {
        // A search may be between the two databases.
        self.note_all_written();
        self.stored.restart_marking();
        for item in self.stored.cache.queue.iter_mut().filter(|item| item.key.db == a || item.key.db == b) {
            item.key.db = a + b - item.key.db;
        }
    }
}

impl Cached {
    fn is_of(self, entry: &Entry) -> bool {
        entry.reference().is_some_and(|one| one.id() as u32 == self.id) && !entry.is_unloaded()
    }
}
