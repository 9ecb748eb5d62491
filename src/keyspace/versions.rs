//! Version counters for the host's read cache. Keys are grouped by hash, and a group's counter is incremented before
//! any change to one of its keys. A cached value is valid as long as its group's counter is unchanged. A write costs
//! one addition, and a cache hit does not call the engine.

use super::database::Place;
use super::Keyspace;

/// The number of groups. A write invalidates the cached values of one group.
const GROUPS: usize = 8192;

/// A counter for each group. Their address stays the same as long as the keyspace lives.
pub struct Versions {
    // 32 bits are enough: a cached value would have to go unread for four billion writes to its group.
    groups: Box<[u32]>,
}

impl Default for Versions {
    fn default() -> Self {
        Versions { groups: vec![0; GROUPS].into() }
    }
}

impl Versions {
    /// Increments the counter of the key at `place`.
    #[inline(always)]
    pub(super) fn bump(&mut self, place: Place) {
        let group = &mut self.groups[place.hash as usize % GROUPS];
        *group = group.wrapping_add(1);
    }

    /// Increments all counters.
    fn bump_all(&mut self) {
        self.groups.iter_mut().for_each(|group| *group = group.wrapping_add(1));
    }
}

impl Keyspace {
    /// Must be called before a change to a whole database, or to a setting that affects all keys.
    pub(super) fn will_write_all(&mut self) {
        self.versions.bump_all();
    }

    /// The counter of the group of `key`, in any database. It is incremented before any change to the key, and its
    /// address is stable.
    pub fn version(&self, key: &[u8]) -> &u32 {
        let place = super::database::place(self.seed, key);
        &self.versions.groups[place.hash as usize % GROUPS]
    }
}
