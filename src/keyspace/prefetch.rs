//! Loads the entries of upcoming commands into the processor's cache.
//!
//! In a large database, a lookup waits for three cache misses in a row: the table's tags, its bucket and the entry.
//! Doing each step for a whole batch of keys lets the misses overlap. WebAssembly has no prefetch instruction, so the
//! steps are ordinary loads.

use super::database::{Place, place};
use super::{CachedPlace, Entry, Keyspace};
use std::hint::black_box;

/// The most keys in one batch.
pub const PREFETCH_BATCH: usize = 16;

/// A smaller database stays in the processor's cache.
const MIN_KEYS: usize = 16_384;

/// The places of the keys of the last batch, so that their commands need not hash them again.
pub(super) struct Prefetched {
    keys: [CachedPlace; PREFETCH_BATCH],
    /// The keys from `next` to `end` have not been used yet.
    next: usize,
    end: usize,
}

impl Prefetched {
    pub(super) const NONE: Prefetched = Prefetched { keys: [CachedPlace::NONE; PREFETCH_BATCH], next: 0, end: 0 };

    /// The place of `key`, if these very bytes were prefetched. Keys must be asked for in the order of the batch.
    #[inline(always)]
    pub(super) fn take(&mut self, key: &[u8]) -> Option<Place> {
        while self.next < self.end {
            let known = &self.keys[self.next % PREFETCH_BATCH];
            self.next += 1;
            if known.address == key.as_ptr() as usize && known.length == key.len() {
                return Some(known.place);
            }
        }
        None
    }
}

impl Keyspace {
    /// Whether database `db` is large enough for [`Keyspace::prefetch`] to save time.
    #[inline]
    pub(crate) fn gains_from_prefetch(&self, db: usize) -> bool {
        self.databases[db].len >= MIN_KEYS
    }

    /// Prefetches the entries of `keys`. Their bytes must not change before [`Keyspace::end_prefetch`].
    #[inline(never)]
    #[allow(clippy::needless_range_loop, clippy::manual_flatten, reason = "a build for size does not inline adapters")]
    pub(crate) fn prefetch(&mut self, db: usize, keys: &[&[u8]]) {
        let (segments, batch) = (&self.databases[db].segments, &mut self.prefetched);
        let count = keys.len().min(PREFETCH_BATCH);
        (batch.next, batch.end) = (0, count);
        for index in 0..count {
            let key = keys[index];
            batch.keys[index] =
                CachedPlace { address: key.as_ptr() as usize, length: key.len(), place: place(self.seed, key) };
        }
        let mut entries: [Option<&Entry>; PREFETCH_BATCH] = [None; PREFETCH_BATCH];
        for index in 0..count {
            let Place { segment, hash } = batch.keys[index].place;
            entries[index] = segments.get(segment).and_then(|segment| segment.entries.first_candidate(hash));
        }
        let mut sum = 0;
        for entry in &entries {
            if let Some(entry) = entry {
                sum ^= entry.access();
            }
        }
        black_box(sum);
    }

    /// Forgets the keys of the last batch.
    #[inline]
    pub(crate) fn end_prefetch(&mut self) {
        self.prefetched.end = 0;
    }
}
