//! Version counters for the host's read cache. Keys are grouped by hash, and a group's counter is incremented before
//! any change to one of its keys. A cached value is valid as long as its group's counter is unchanged. A write costs
//! one addition, and a cache hit does not call the engine.

use super::Keyspace;
use super::database::Place;
use std::cell::Cell;

/// The number of groups. A write invalidates the cached values of one group.
const GROUPS: usize = 8192;
const GROUPS_PER_BIT: usize = 4;

/// A counter for each group. Their address stays the same as long as the keyspace lives.
pub struct Versions {
    // 32 bits are enough: a cached value would have to go unread for four billion writes to its group.
    groups: Box<[u32]>,
    /// A counter has been handed out since all were last incremented.
    is_observed: Cell<bool>,
    /// One bit for every [`GROUPS_PER_BIT`] groups, set if the host has cached one of their keys under an `auto` policy.
    cached: [u64; GROUPS / GROUPS_PER_BIT / 64],
}

impl Default for Versions {
    fn default() -> Self {
        Versions { groups: vec![0; GROUPS].into(), is_observed: Cell::new(false), cached: Default::default() }
    }
}

impl Versions {
    /// Increments the counter of the key at `place`.
    #[inline(always)]
    pub(super) fn bump(&mut self, place: Place) {
        let group = &mut self.groups[place.hash as usize % GROUPS];
        *group = group.wrapping_add(1);
    }

    /// Invalidates the values that the host has cached, so that the policy sees their next reads.
    pub(super) fn recall(&mut self) {
        for (index, word) in self.cached.iter_mut().enumerate() {
            while *word != 0 {
                let first = (64 * index + word.trailing_zeros() as usize) * GROUPS_PER_BIT;
                self.groups[first..first + GROUPS_PER_BIT].iter_mut().for_each(|group| *group = group.wrapping_add(1));
                *word &= *word - 1;
            }
        }
    }

    /// Invalidates every version that has been handed out.
    fn bump_all(&mut self) {
        if self.is_observed.take() {
            self.groups.iter_mut().for_each(|group| *group = group.wrapping_add(1));
        }
    }
}

impl Keyspace {
    /// Must be called before a change to a whole database, or to a setting that affects all keys.
    pub(super) fn will_write_all(&mut self) {
        self.versions.bump_all();
    }

    /// Whether the host may cache a key that it has just read, until the current second ends or the key's version
    /// changes. The key must not expire in that time, and further reads must not affect its eviction.
    pub fn allow_caching(&mut self, db: usize, key: &[u8]) -> bool {
        let (place, end) = (super::database::place(self.seed, key), (self.now.div_euclid(1000) + 1) * 1000);
        let entry = self.databases[db].find(place, key);
        let is_allowed = entry.is_some_and(|entry| entry.deadline() >= end && !self.would_count_use(entry, true));
        if is_allowed && self.is_auto() {
            let bit = place.hash as usize % GROUPS / GROUPS_PER_BIT;
            self.versions.cached[bit / 64] |= 1 << (bit % 64);
        }
        is_allowed
    }

    /// The counter of the group of `key`, in any database. It is incremented before any change to the key, and its
    /// address is stable.
    pub fn version(&self, key: &[u8]) -> &u32 {
        let place = super::database::place(self.seed, key);
        self.versions.is_observed.set(true);
        &self.versions.groups[place.hash as usize % GROUPS]
    }
}
