//! Ghosts: fingerprints of recently evicted keys, each with the number of protected levels that its key had.
//!
//! A key's hash selects a bucket, which is a queue of four ghosts in one `u64`, the newest in the low bits. Buckets are
//! allocated a page at a time, with memory that evictions have freed. A lost or mistaken ghost only affects a key's rank.
//!
//! ```text
//! ghost     | fingerprint, 12 bits, never 0 | requested, 1 bit | uses, 3 bits |
//! encoded   | number of buckets | for each page: index, mask, the buckets in the mask |    all u64, little-endian
//! ```

use crate::memory::{Mover, Relocate, room_for};

const MAX_USES: u32 = 7;
const REQUESTED: u64 = 8;

const PAGE_BUCKETS: usize = 64;
const BUCKET_BYTES: usize = size_of::<u64>();

/// Only the first pages are stored, so that opening a large database stays fast. They are a random sample of the ghosts,
/// which is enough to compare how often keys return.
const STORED_PAGES: usize = 32;

/// The most bytes that [`Ghosts::encode`] appends.
const MAX_ENCODED: usize = (1 + STORED_PAGES * (2 + PAGE_BUCKETS)) * BUCKET_BYTES;

#[derive(Debug, Default)]
pub(super) struct Ghosts {
    /// A page is empty until it gets its first ghost.
    pages: Vec<Vec<u64>>,
    buckets: usize,
    /// The bytes that new pages may take.
    credit: usize,
    /// For each stored page, a mask of the buckets that have changed since they were logged.
    unlogged: [u64; STORED_PAGES],
}

pub(super) struct Ghost {
    pub uses: u32,
    /// This is the first request for it, and it is still in the newer half of its queue.
    pub is_early_return: bool,
}

fn fingerprint(hash: u64) -> u64 {
    (hash & 0xFFF).max(1)
}

impl Ghosts {
    /// The size of all buckets.
    pub(super) fn bytes(&self) -> usize {
        self.buckets * BUCKET_BYTES
    }

    /// Forgets all ghosts, and sets the size. It becomes 0 if memory is short.
    pub(super) fn reset(&mut self, bytes: usize) {
        *self = Ghosts::default();
        let buckets = bytes / BUCKET_BYTES;
        let count = buckets.div_ceil(PAGE_BUCKETS);
        if let Some(mut pages) = room_for(count) {
            pages.resize_with(count, Vec::new);
            (self.pages, self.buckets) = (pages, buckets);
        }
    }

    /// The page of a hash, and its bucket in that page.
    fn locate(&self, hash: u64) -> (usize, usize) {
        let index = (((hash >> 32) * self.buckets as u64) >> 32) as usize;
        (index / PAGE_BUCKETS, index % PAGE_BUCKETS)
    }

    /// A page, which is allocated first if the credit and the heap allow it.
    fn open(&mut self, index: usize) -> Option<&mut [u64]> {
        let page = self.pages.get_mut(index)?;
        if page.is_empty() {
            let length = PAGE_BUCKETS.min(self.buckets - index * PAGE_BUCKETS);
            self.credit = self.credit.checked_sub(length * BUCKET_BYTES)?;
            *page = room_for(length)?;
            page.resize(length, 0);
        }
        Some(page)
    }

    fn note_change(&mut self, page: usize, at: usize) {
        if let Some(mask) = self.unlogged.get_mut(page) {
            *mask |= 1 << at;
        }
    }

    /// Adds the ghost of a key whose eviction has `freed` so many bytes.
    pub(super) fn add(&mut self, hash: u64, uses: u32, freed: usize) {
        self.credit = self.credit.saturating_add(freed / 8).min(PAGE_BUCKETS * BUCKET_BYTES);
        let (page, at) = self.locate(hash);
        if let Some(buckets) = self.open(page) {
            buckets[at] = buckets[at] << 16 | fingerprint(hash) << 4 | u64::from(uses.min(MAX_USES));
            self.note_change(page, at);
        }
    }

    /// Finds the ghost of a key, and removes it if the key `is_back`. Its place then stays empty, so that a position in
    /// the queue still indicates an age.
    pub(super) fn request(&mut self, hash: u64, is_back: bool) -> Option<Ghost> {
        let (page, at) = self.locate(hash);
        let bucket = self.pages.get_mut(page)?.get_mut(at)?;
        let position = (0..4).find(|position| *bucket >> (16 * position + 4) & 0xFFF == fingerprint(hash))?;
        let (ghost, shift) = (*bucket >> (16 * position), 16 * position);
        *bucket = if is_back { *bucket & !(0xFFFF << shift) } else { *bucket | REQUESTED << shift };
        self.note_change(page, at);
        Some(Ghost { uses: ghost as u32 & MAX_USES, is_early_return: position < 2 && ghost & REQUESTED == 0 })
    }

    /// The most bytes that [`Ghosts::encode`] appends.
    pub(super) fn max_encoded(&self, only_changes: bool) -> usize {
        if !only_changes {
            return MAX_ENCODED;
        }
        let pages = self.unlogged.iter().filter(|&&mask| mask != 0);
        pages.fold(1, |words, mask| words + 2 + mask.count_ones() as usize) * BUCKET_BYTES
    }

    /// Appends the stored pages, or only their buckets that have changed since the last call with `only_changes`.
    pub(super) fn encode(&mut self, out: &mut Vec<u8>, only_changes: bool) {
        let mut put = |word: u64| out.extend_from_slice(&word.to_le_bytes());
        put(self.buckets as u64);
        for (index, page) in self.pages.iter().enumerate().take(STORED_PAGES) {
            let mut mask = if only_changes { std::mem::take(&mut self.unlogged[index]) } else { u64::MAX };
            if mask != 0 && !page.is_empty() {
                put(index as u64);
                put(mask);
                while let Some(&bucket) = page.get(mask.trailing_zeros() as usize) {
                    put(bucket);
                    mask &= mask - 1;
                }
            }
        }
    }

    /// Applies encoded buckets. Returns `None` if it has to stop early, at invalid input or for lack of memory.
    pub(super) fn restore(&mut self, bytes: &[u8]) -> Option<()> {
        let mut words = bytes.chunks(BUCKET_BYTES).map_while(|word| word.try_into().ok()).map(u64::from_le_bytes);
        let buckets = words.next().filter(|&buckets| buckets < 1 << 24)? as usize;
        if buckets != self.buckets {
            self.reset(buckets * BUCKET_BYTES);
        }
        while let Some(index) = words.next() {
            let mask = words.next()?;
            self.credit = PAGE_BUCKETS * BUCKET_BYTES;
            for (at, bucket) in self.open(index as usize)?.iter_mut().enumerate() {
                if mask >> at & 1 != 0 {
                    *bucket = words.next()?;
                }
            }
        }
        Some(())
    }
}

impl Relocate for Ghosts {
    fn relocate(&mut self, mover: &mut Mover) {
        self.pages.iter_mut().for_each(|page| mover.vector(page));
        mover.vector(&mut self.pages);
    }
}
