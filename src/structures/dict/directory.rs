//! The directory of a dict that has outgrown one table.
//!
//! The segments are the leaves of a binary trie over the hash. The top levels are flattened into an array, which covers
//! the whole trie when hashes are evenly spread. They are not when items arrive in scan order, or come from one part of
//! a scan: a few items can then need very deep segments. The array's size is therefore bounded by the number of items,
//! and deeper segments are reached through branches. Segments have the same maximum size in either case.
//!
//! ```text
//! entries    00   01   10   11
//!            |    |     \   /
//!         branch  C       D
//!          /  \
//!         A    B
//! ```

use super::{CURSOR_BITS, MAX_RANDOM_PROBES, SEGMENT_ITEMS, TAG_BITS};
use super::{Growth, Keyed, full_capacity, item_hash, place, plan_growth, rebuild, relocate, shrink, take_any};
use crate::bytes::Rng;
use crate::memory::Mover;
use hashbrown::HashTable;

/// The maximum length of a segment's prefix, in bits. The lower bits of the hash are needed for cursors and tags.
const MAX_DEPTH: u32 = 26;

// A tagged cursor must have enough position bits to point at the start of any segment.
const _: () = assert!(MAX_DEPTH + TAG_BITS <= CURSOR_BITS);

/// Sibling segments are merged when their total is at most this many items. It is half a segment, so that the next few
/// insertions do not split the result again.
const MERGED_ITEMS: usize = SEGMENT_ITEMS / 2;

/// Marks a link that holds the index of a branch. Any other link holds the index of a segment.
const BRANCH: u32 = 1 << 31;

/// One table: all items whose hash starts with the top `depth` bits of `prefix`.
#[derive(Clone)]
pub(super) struct Segment<T> {
    pub(super) table: HashTable<T>,
    prefix: u32,
    depth: u32,
}

/// The segments, and the trie that finds the segment of a hash.
#[derive(Clone)]
pub(super) struct Directory<T> {
    /// A link for each value of the hash's top `depth` bits.
    entries: Vec<u32>,
    /// A link for each value of the next bit. Merges leave unused branches behind, until [`Directory::reindex`].
    branches: Vec<[u32; 2]>,
    pub(super) segments: Vec<Segment<T>>,
    pub(super) len: usize,
    /// At least 1, so that shifts stay below 64.
    depth: u32,
    /// The largest bucket count that any segment has had. `random` draws bucket indexes below it.
    max_buckets: usize,
    /// The segment that `pop_any` and `free_segment` try first.
    hint: usize,
}

impl<T: Keyed> Directory<T> {
    /// Splits the only table of a dict.
    pub(super) fn new(table: HashTable<T>, seed: u64) -> Self {
        let mut directory = Directory {
            len: table.len(),
            entries: vec![0, 0],
            branches: Vec::new(),
            segments: vec![Segment { table, prefix: 0, depth: 0 }],
            depth: 1,
            max_buckets: 0,
            hint: 0,
        };
        directory.split(0, seed);
        directory
    }

    /// The index of the entry for a hash.
    #[inline(always)]
    fn index(&self, hash: u64) -> usize {
        (hash >> (64 - self.depth)) as usize
    }

    /// The index of the segment for a hash.
    #[inline(always)]
    fn segment_of(&self, hash: u64) -> usize {
        match self.entries[self.index(hash)] {
            link if link < BRANCH => link as usize,
            link => self.follow_branches(link, hash),
        }
    }

    #[cold]
    #[inline(never)]
    fn follow_branches(&self, mut link: u32, hash: u64) -> usize {
        let mut bits = hash << self.depth;
        while link >= BRANCH {
            link = self.branches[(link - BRANCH) as usize][(bits >> 63) as usize];
            bits <<= 1;
        }
        link as usize
    }

    #[inline(always)]
    pub(super) fn table(&self, hash: u64) -> &HashTable<T> {
        &self.segments[self.segment_of(hash)].table
    }

    #[inline(always)]
    pub(super) fn table_mut(&mut self, hash: u64) -> &mut HashTable<T> {
        let number = self.segment_of(hash);
        &mut self.segments[number].table
    }

    /// Makes all hashes with the prefix of a segment lead to it, and adds the branches that this needs.
    fn link(&mut self, number: usize) {
        let Segment { prefix, depth, .. } = self.segments[number];
        let first = self.index((prefix as u64) << 32);
        if depth <= self.depth {
            return self.entries[first..first + (1 << (self.depth - depth))].fill(number as u32);
        }
        let mut parent: Option<(usize, usize)> = None;
        for level in self.depth..=depth {
            let unused = self.branches.len() as u32;
            let link = match parent {
                Some((branch, side)) => &mut self.branches[branch][side],
                None => &mut self.entries[first],
            };
            let old = *link;
            if level == depth {
                *link = number as u32;
                return;
            }
            if old < BRANCH {
                *link = BRANCH + unused;
            }
            parent = Some(((*link - BRANCH) as usize, (prefix >> (31 - level) & 1) as usize));
            if old < BRANCH {
                self.branches.push([old; 2]);
            }
        }
    }

    /// Builds the trie again, with `depth` levels in the array. Moves no items.
    fn reindex(&mut self, depth: u32) {
        self.depth = depth;
        self.branches = Vec::new();
        self.entries = vec![0; 1 << depth];
        (0..self.segments.len()).for_each(|number| self.link(number));
    }

    /// The size up to which the array may grow. It shrinks when it has twice as many entries.
    fn max_entries(&self) -> usize {
        self.len / 32 + 64
    }

    /// Frees a bucket in the segment of `hash`, or splits that segment, which may leave one half still full.
    pub(super) fn make_room(&mut self, hash: u64, seed: u64) {
        let number = self.segment_of(hash);
        let segment = &mut self.segments[number];
        let capacity = match plan_growth(&segment.table) {
            Growth::Rebuild(capacity) => capacity,
            Growth::Split if segment.depth < MAX_DEPTH => {
                if segment.depth >= self.depth && self.entries.len() * 2 <= self.max_entries() {
                    self.reindex(self.depth + 1);
                }
                return self.split(number, seed);
            }
            Growth::Split => full_capacity(segment.table.num_buckets()) + 1,
        };
        rebuild(&mut segment.table, seed, capacity);
        self.max_buckets = self.max_buckets.max(segment.table.num_buckets());
    }

    /// Splits a segment by the next bit of the hash.
    fn split(&mut self, number: usize, seed: u64) {
        let segment = &mut self.segments[number];
        segment.depth += 1;
        let (depth, prefix) = (segment.depth, segment.prefix | 1 << (32 - segment.depth));
        let old = std::mem::take(&mut segment.table);
        #[cfg(test)]
        super::tests::moved(old.len());
        // Either half may receive all items.
        let capacity = SEGMENT_ITEMS.max(old.len());
        let mut halves = [HashTable::with_capacity(capacity), HashTable::with_capacity(capacity)];
        for item in old {
            let hash = item_hash(seed, &item);
            let half = &mut halves[(hash >> (64 - depth) & 1) as usize];
            place(half, hash, item);
        }
        for half in &mut halves {
            shrink(half, seed);
            self.max_buckets = self.max_buckets.max(half.num_buckets());
        }
        let [low, high] = halves;
        segment.table = low;
        self.segments.push(Segment { table: high, prefix, depth });
        self.link(self.segments.len() - 1);
    }

    /// Shrinks or merges segments after a removal. Returns the table if only one is left, so that the directory can be
    /// dropped.
    pub(super) fn removed(&mut self, hash: u64, seed: u64) -> Option<HashTable<T>> {
        self.len -= 1;
        if self.len == 0 {
            return Some(HashTable::new());
        }
        if self.entries.len() > 2 * self.max_entries() {
            self.reindex(self.depth - 1);
        }
        let number = self.segment_of(hash);
        let segment = &self.segments[number];
        if segment.table.len() <= MERGED_ITEMS / 2 {
            let buddy = segment.prefix ^ 1 << (32 - segment.depth);
            let (depth, len) = (segment.depth, segment.table.len());
            let other = self.segment_of((buddy as u64) << 32);
            if self.segments[other].depth == depth && len + self.segments[other].table.len() <= MERGED_ITEMS {
                return self.merge(number, other, seed);
            }
        }
        shrink(&mut self.segments[number].table, seed);
        None
    }

    fn merge(&mut self, number: usize, other: usize, seed: u64) -> Option<HashTable<T>> {
        let gone = std::mem::take(&mut self.segments[other].table);
        let kept = std::mem::take(&mut self.segments[number].table);
        #[cfg(test)]
        super::tests::moved(gone.len() + kept.len());
        let items = gone.len() + kept.len();
        let mut table = HashTable::with_capacity(items + items / 4);
        for item in kept.into_iter().chain(gone) {
            let hash = item_hash(seed, &item);
            place(&mut table, hash, item);
        }
        if self.segments.len() == 2 {
            return Some(table);
        }
        let segment = &mut self.segments[number];
        segment.depth -= 1;
        // Clears the bit that distinguished the two siblings.
        segment.prefix &= !(1 << (31 - segment.depth));
        segment.table = table;
        self.link(number);
        self.segments.swap_remove(other);
        if other < self.segments.len() {
            self.link(other);
        }
        if self.segments.capacity() > 4 * self.segments.len() {
            self.segments.shrink_to(2 * self.segments.len());
        }
        if self.branches.len() > 2 * self.segments.len() {
            self.reindex(self.depth);
        }
        None
    }

    /// See [`Dict::relocate_tables`](super::Dict::relocate_tables).
    pub(super) fn relocate_tables(&mut self, seed: u64, mover: &mut Mover) {
        self.segments.iter_mut().for_each(|segment| relocate(&mut segment.table, seed, mover));
        mover.vector(&mut self.entries);
        mover.vector(&mut self.branches);
        mover.vector(&mut self.segments);
    }

    /// The index of a non-empty segment. The dict must not be empty.
    fn occupied(&mut self) -> usize {
        let count = self.segments.len();
        self.hint = self.hint.min(count - 1);
        while self.segments[self.hint].table.is_empty() {
            self.hint = (self.hint + count - 1) % count;
        }
        self.hint
    }

    /// Removes an arbitrary item. It does not merge segments as [`Directory::removed`] does, because the caller is
    /// emptying the dict.
    pub(super) fn pop_any(&mut self) -> Option<T> {
        if self.len == 0 {
            return None;
        }
        let number = self.occupied();
        let table = &mut self.segments[number].table;
        let item = take_any(table);
        if table.is_empty() {
            *table = HashTable::new();
        }
        self.len -= 1;
        item
    }

    /// Drops all items of one segment and returns their number.
    pub(super) fn free_segment(&mut self) -> usize {
        let number = self.occupied();
        let table = std::mem::take(&mut self.segments[number].table);
        self.len -= table.len();
        table.len()
    }

    /// The segment and bucket of a uniformly random item. This uses rejection sampling: it draws a segment and a bucket
    /// below `max_buckets` until the bucket is occupied, so that items of sparse and dense segments are equally likely.
    pub(super) fn random(&self, rng: &mut Rng) -> Option<(usize, usize)> {
        for _ in 0..MAX_RANDOM_PROBES {
            let (number, index) = (rng.below(self.segments.len()), rng.below(self.max_buckets));
            if self.segments[number].table.get_bucket(index).is_some() {
                return Some((number, index));
            }
        }
        // Most segments are nearly empty, so count up to a random rank instead.
        let mut rank = rng.below(self.len);
        for (number, Segment { table, .. }) in self.segments.iter().enumerate() {
            if rank < table.len() {
                return Some((number, table.iter_buckets().nth(rank)?));
            }
            rank -= table.len();
        }
        None
    }

    /// The table, start and end of the segment that contains a scan position, which must be below 2^[`CURSOR_BITS`].
    pub(super) fn segment_at(&self, position: u64) -> (&HashTable<T>, u64, u64) {
        let segment = &self.segments[self.segment_of(position << (64 - CURSOR_BITS))];
        let start = (segment.prefix as u64) << 32 >> (64 - CURSOR_BITS);
        (&segment.table, start, start + (1 << (CURSOR_BITS - segment.depth)))
    }

    pub(super) fn bytes(&self) -> usize {
        let tables: usize = self.segments.iter().map(|segment| segment.table.allocation_size()).sum();
        tables
            + size_of::<Self>()
            + self.entries.capacity() * size_of::<u32>()
            + self.branches.capacity() * size_of::<[u32; 2]>()
            + self.segments.capacity() * size_of::<Segment<T>>()
    }

    /// Asserts the directory's invariants.
    #[cfg(test)]
    pub(super) fn check(&self, seed: u64) {
        assert_eq!(self.entries.len(), 1 << self.depth);
        assert_eq!(self.len, self.segments.iter().map(|segment| segment.table.len()).sum::<usize>());
        let mut covered = 0;
        for (number, segment) in self.segments.iter().enumerate() {
            let (first, rest) = ((segment.prefix as u64) << 32, u64::MAX >> segment.depth);
            assert_eq!([first, first + rest / 2, first + rest].map(|hash| self.segment_of(hash)), [number; 3]);
            assert!(segment.table.num_buckets() <= self.max_buckets);
            assert!(segment.table.iter().all(|item| item_hash(seed, item) & !rest == first));
            covered += 1u64 << (32 - segment.depth);
        }
        assert_eq!(covered, 1 << 32);
    }
}
