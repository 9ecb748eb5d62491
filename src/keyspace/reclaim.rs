//! Helps the engine to find memory for a command without evicting keys in vain. It estimates whether eviction could
//! free enough before any key is evicted, and protects chosen keys, such as the command's own, from eviction. It also
//! releases the unused capacity of strings and sorted sets, which frees memory without losing data.

use super::entry::{Entry, NEVER};
use super::Keyspace;
use crate::bytes::hash_bytes;
use crate::structures::order::sort_by_key;
use crate::structures::sorted_set::SortedSet;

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

    /// The loaded keys that the policy may not evict.
    pub fn survivors(&self) -> impl Iterator<Item = &Entry> {
        self.databases.iter().flat_map(|database| database.iter()).filter(|entry| !self.is_evictable(entry))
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

    /// Whether eviction can free `bytes`. It visits about as many keys as that eviction would remove.
    pub fn can_reclaim(&self, bytes: usize) -> bool {
        self.can_reclaim_net(bytes, &|_| 0)
    }

    /// The same, if evicting a key also takes memory, which `cost` computes from its name.
    pub fn can_reclaim_net(&self, mut bytes: usize, cost: &dyn Fn(&[u8]) -> usize) -> bool {
        /// Members of a set from which its size is estimated.
        const SAMPLES: usize = 32;
        bytes == 0
            || self.evictable().any(|(_, entry)| {
                let freed = entry.footprint(SAMPLES) + size_of::<Entry>();
                bytes = bytes.saturating_sub(freed.saturating_sub(cost(entry.key())));
                bytes == 0
            })
    }
}
