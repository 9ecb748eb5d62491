//! Helps the engine to find memory for a command without evicting keys in vain. It estimates whether eviction could
//! free enough before any key is evicted, and protects chosen keys, such as the command's own, from eviction. It also
//! releases the unused capacity of strings and sorted sets, which frees memory without losing data.

use super::Keyspace;
use super::entry::{Entry, NEVER};
use crate::bytes::hash_bytes;
use crate::structures::order::sort_by_key;
use crate::structures::sorted_set::SortedSet;

/// Members of a set from which its size is estimated.
const SAMPLES: usize = 32;

impl Entry {
    /// Whether it takes at most `bytes`. A sample could miss a set's large members, so all are counted.
    pub(super) fn is_within(&self, bytes: usize) -> bool {
        bytes == usize::MAX || self.footprint(SAMPLES) <= bytes && self.footprint(0) <= bytes
    }
}

impl Keyspace {
    /// The hash that identifies a key for [`Keyspace::spare`].
    pub fn hash_of(&self, key: &[u8]) -> u64 {
        hash_bytes(self.seed, key)
    }

    /// Protects the keys with these hashes from eviction, in all databases, and ends the protection of any others.
    pub fn spare(&mut self, mut hashes: Vec<u64>) {
        if crate::memory::is_room_for(hashes.len() * 2 * size_of::<usize>()) {
            sort_by_key(&mut hashes, |&hash| hash);
            self.eviction.spared = hashes;
        } else {
            self.eviction.spared = Vec::new();
        }
    }

    /// Whether any key is protected from eviction.
    pub fn spares_keys(&self) -> bool {
        !self.eviction.spared.is_empty()
    }

    /// Whether the policy may evict a key.
    pub fn is_evictable(&self, entry: &Entry) -> bool {
        let policy = self.eviction.policy;
        policy.order.is_some()
            && (!policy.volatile_only || entry.deadline() != NEVER)
            && !(self.spares_keys() && self.eviction.spares(self.hash_of(entry.key())))
    }

    /// The loaded keys that the policy may evict, with their databases.
    pub(crate) fn evictable(&self) -> impl Iterator<Item = (usize, &Entry)> {
        let volatile_only = self.eviction.policy.volatile_only;
        let databases = self.databases.iter().enumerate().filter(move |(_, one)| one.weight(volatile_only) > 0);
        databases.flat_map(move |(db, database)| {
            let segments = database.segments.iter().filter(move |segment| segment.weight(volatile_only) > 0);
            let entries = segments.flat_map(|segment| segment.entries.iter());
            entries.filter(|entry| self.is_evictable(entry)).map(move |entry| (db, entry))
        })
    }

    /// The loaded keys that the policy may not evict, or that take more than `max_key` bytes.
    pub fn survivors(&self, max_key: usize) -> impl Iterator<Item = &Entry> {
        let entries = self.databases.iter().flat_map(|database| database.iter());
        entries.filter(move |entry| !self.is_evictable(entry) || !entry.is_within(max_key))
    }

    /// Releases the spare capacity of growing strings, and returns whether there may have been any. How much they have
    /// depends on the free memory at the time, so a replay can have more of it than the original. O(keys).
    pub fn trim_strings(&mut self) -> bool {
        if !std::mem::take(&mut self.has_spare_capacity) {
            return false;
        }
        let segments = self.databases.iter_mut().flat_map(|database| &mut database.segments);
        segments.for_each(|segment| segment.entries.for_each_mut(&mut Entry::trim_buffer));
        true
    }

    /// Frees the slots that sorted sets have kept for removed members, and returns whether there were any. A snapshot
    /// loads members in another order, so the replay of a removal can free less than the original did. O(members).
    pub fn pack_sorted_sets(&mut self) -> bool {
        let mut has_freed = false;
        for segment in self.databases.iter_mut().flat_map(|database| &mut database.segments) {
            segment.entries.for_each_mut(&mut |entry| has_freed |= entry.get_mut().is_some_and(SortedSet::pack));
        }
        has_freed
    }

    /// Whether evicting keys of up to `max_key` bytes can free `bytes`. It visits about as many keys as that would remove.
    pub fn can_reclaim(&self, mut bytes: usize, max_key: usize) -> bool {
        bytes == 0
            || self.evictable().map(|(_, entry)| entry.footprint(SAMPLES)).filter(|&size| size <= max_key).any(|size| {
                bytes = bytes.saturating_sub(size + size_of::<Entry>());
                bytes == 0
            })
    }
}
