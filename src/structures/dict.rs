//! `Dict`: the hash table behind keyspace segments, sets, hashes and sorted sets.
//!
//! It uses extendible hashing. A directory, indexed by the top bits of the key's hash, points at segments of at most
//! [`SEGMENT_ITEMS`] items, each a hashbrown table. A full segment is split in two by the next bit of the hash, so
//! growth moves only one segment's items and the whole dict is never rehashed. Until the first split, a dict is a
//! single table without a directory. Sparse sibling segments are merged, and the tables of empty segments are freed
//! immediately.
//!
//! ```text
//! hash   63 ............... 38 ........ 31 .. 25 ............. 0
//!        directory, cursor     cursor   tag (h2)   bucket (h1)
//! ```
//!
//! The directory, the tag and the bucket use different bits, so that the items of one segment still differ in tag and
//! bucket. A scan proceeds in hash order, so a cursor stays valid across splits, merges and rebuilds.

mod directory;
#[cfg(test)]
mod tests;

use super::cursor::{self, TAG_BITS};
use crate::bytes::{Rng, hash_bytes, same, same_inlined};
use crate::memory::{Mover, Relocate};
use directory::Directory;
use hashbrown::HashTable;

/// The maximum number of items in a segment before it is split: the capacity of 512 buckets.
pub const SEGMENT_ITEMS: usize = 448;

/// Scan cursors are below 2^42, so that the keyspace can add ten higher bits and the result is still exact as a double.
pub const CURSOR_BITS: u32 = 42;

/// The number of random probes for an occupied bucket before falling back to a sequential search.
const MAX_RANDOM_PROBES: usize = 256;

/// An item of a [`Dict`], which contains its own key.
pub trait Keyed {
    /// The key must not change while the item is in a dict.
    fn key(&self) -> &[u8];
}

impl Keyed for Box<[u8]> {
    fn key(&self) -> &[u8] {
        self
    }
}

impl Keyed for Vec<u8> {
    fn key(&self) -> &[u8] {
        self
    }
}

/// A hash table of items with unique keys. Operations are O(1) and move at most one segment's items.
#[derive(Clone)]
pub struct Dict<T> {
    seed: u64,
    form: Form<T>,
}

#[derive(Clone)]
enum Form<T> {
    One(HashTable<T>),
    Many(Box<Directory<T>>),
}

/// Repeats the low half of the hash, so that hashbrown takes tag and bucket from it on both 64-bit and 32-bit targets.
#[inline(always)]
fn spread(hash: u64) -> u64 {
    hash << 32 | hash & 0xFFFF_FFFF
}

#[inline(always)]
fn item_hash<T: Keyed>(seed: u64, item: &T) -> u64 {
    hash_bytes(seed, item.key())
}

/// The maximum number of items in a table of `buckets` buckets, by hashbrown's load factor.
fn full_capacity(buckets: usize) -> usize {
    if buckets < 8 { buckets - 1 } else { buckets / 8 * 7 }
}

/// How to make space in a full table.
enum Growth {
    Rebuild(usize),
    Split,
}

/// Chooses how to make space in a full table. By itself, hashbrown would double a table that is half full of
/// tombstones. Here, churn rebuilds the table at its current size or splits the segment.
fn plan_growth<T>(table: &HashTable<T>) -> Growth {
    let (len, full) = (table.len(), full_capacity(table.num_buckets()));
    if len * 4 <= full * 3 {
        Growth::Rebuild(len + len / 4 + 1)
    } else if full < SEGMENT_ITEMS {
        Growth::Rebuild(full + 1)
    } else {
        Growth::Split
    }
}

#[inline(always)]
fn is_full<T>(table: &HashTable<T>) -> bool {
    table.len() == table.capacity()
}

/// Inserts `item` into a table that has spare capacity and does not contain its key.
fn place<T>(table: &mut HashTable<T>, hash: u64, item: T) -> &mut T {
    table.insert_unique(spread(hash), item, |_| unreachable!("the table has room")).into_mut()
}

/// Moves all items into a new table with this capacity.
fn rebuild<T: Keyed>(table: &mut HashTable<T>, seed: u64, capacity: usize) {
    #[cfg(test)]
    tests::moved(table.len());
    let mut fresh = HashTable::with_capacity(capacity);
    for item in std::mem::take(table) {
        let hash = item_hash(seed, &item);
        place(&mut fresh, hash, item);
    }
    *table = fresh;
}

/// Rebuilds a table at the same size, if compaction asks to move it.
fn relocate<T: Keyed>(table: &mut HashTable<T>, seed: u64, mover: &mut Mover) {
    if mover.wants_table(table) {
        rebuild(table, seed, full_capacity(table.num_buckets()));
    }
}

/// Frees an empty table, and shrinks one that is less than an eighth full.
fn shrink<T: Keyed>(table: &mut HashTable<T>, seed: u64) {
    let (len, buckets) = (table.len(), table.num_buckets());
    if len == 0 {
        *table = HashTable::new();
    } else if buckets > 16 && len * 8 < buckets {
        rebuild(table, seed, len * 2);
    }
}

#[inline(always)]
fn find<'a, T: Keyed>(table: &'a HashTable<T>, hash: u64, key: &[u8]) -> Option<&'a T> {
    table.find(spread(hash), |item| same(item.key(), key))
}

/// The index of a random occupied bucket.
fn random_bucket<T>(table: &HashTable<T>, rng: &mut Rng) -> Option<usize> {
    let buckets = table.num_buckets();
    for _ in 0..MAX_RANDOM_PROBES {
        let index = rng.below(buckets);
        if table.get_bucket(index).is_some() {
            return Some(index);
        }
    }
    table.iter_buckets().next()
}

/// Removes an arbitrary item. O(buckets / group width).
fn take_any<T>(table: &mut HashTable<T>) -> Option<T> {
    let index = table.iter_buckets().next()?;
    let entry = table.get_bucket_entry(index).ok()?;
    Some(entry.remove().0)
}

impl<T: Keyed + Relocate> Relocate for Dict<T> {
    fn relocate(&mut self, mover: &mut Mover) {
        self.for_each_mut(&mut |item| item.relocate(mover));
        self.relocate_tables(mover);
    }
}

impl<T: Keyed> Dict<T> {
    /// Visits all items. `visit` must not change their keys.
    pub fn for_each_mut(&mut self, visit: &mut impl FnMut(&mut T)) {
        match &mut self.form {
            Form::One(table) => table.iter_mut().for_each(visit),
            Form::Many(directory) => {
                let tables = directory.segments.iter_mut().map(|segment| &mut segment.table);
                tables.flat_map(HashTable::iter_mut).for_each(visit);
            }
        }
    }

    /// Moves the tables for compaction, but not the memory that the items own.
    pub fn relocate_tables(&mut self, mover: &mut Mover) {
        match &mut self.form {
            Form::One(table) => relocate(table, self.seed, mover),
            Form::Many(directory) => {
                directory.relocate_tables(self.seed, mover);
                mover.boxed(directory);
            }
        }
    }

    /// An empty dict, which allocates nothing. The seed determines the scan order and should be secret.
    pub fn new(seed: u64) -> Self {
        Dict { seed, form: Form::One(HashTable::new()) }
    }

    /// An empty dict with capacity for `items`, up to one segment.
    pub fn with_capacity(seed: u64, items: usize) -> Self {
        Dict { seed, form: Form::One(HashTable::with_capacity(items.min(SEGMENT_ITEMS))) }
    }

    /// The hash of `key`, for the `_hashed` methods.
    #[inline]
    pub fn hash_of(&self, key: &[u8]) -> u64 {
        hash_bytes(self.seed, key)
    }

    /// Number of items. O(1).
    #[inline]
    pub fn len(&self) -> usize {
        match &self.form {
            Form::One(table) => table.len(),
            Form::Many(directory) => directory.len,
        }
    }

    /// Whether there are no items. O(1).
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    #[inline(always)]
    fn table(&self, hash: u64) -> &HashTable<T> {
        match &self.form {
            Form::One(table) => table,
            Form::Many(directory) => directory.table(hash),
        }
    }

    #[inline(always)]
    fn table_mut(&mut self, hash: u64) -> &mut HashTable<T> {
        match &mut self.form {
            Form::One(table) => table,
            Form::Many(directory) => directory.table_mut(hash),
        }
    }

    /// The item with that key.
    #[inline]
    pub fn get(&self, key: &[u8]) -> Option<&T> {
        self.get_hashed(self.hash_of(key), key)
    }

    /// [`Dict::get`] with a precomputed hash.
    #[inline]
    pub fn get_hashed(&self, hash: u64, key: &[u8]) -> Option<&T> {
        find(self.table(hash), hash, key)
    }

    /// The item with that key. The caller must not change the key.
    #[inline]
    pub fn get_mut(&mut self, key: &[u8]) -> Option<&mut T> {
        self.get_mut_hashed(self.hash_of(key), key)
    }

    /// [`Dict::get_mut`] with a precomputed hash.
    #[inline]
    pub fn get_mut_hashed(&mut self, hash: u64, key: &[u8]) -> Option<&mut T> {
        self.table_mut(hash).find_mut(spread(hash), |item| same_inlined(item.key(), key))
    }

    /// Whether an item has that key.
    #[inline]
    pub fn contains(&self, key: &[u8]) -> bool {
        self.get(key).is_some()
    }

    /// [`Dict::contains`] with a precomputed hash.
    #[inline]
    pub fn contains_hashed(&self, hash: u64, key: &[u8]) -> bool {
        self.get_hashed(hash, key).is_some()
    }

    /// Inserts `item`, and returns the item with the same key that it replaced.
    #[inline]
    pub fn insert(&mut self, item: T) -> Option<T> {
        self.insert_hashed(item_hash(self.seed, &item), item)
    }

    /// [`Dict::insert`] with a precomputed hash.
    pub fn insert_hashed(&mut self, hash: u64, item: T) -> Option<T> {
        if let Some(present) = self.get_mut_hashed(hash, item.key()) {
            return Some(std::mem::replace(present, item));
        }
        self.insert_new(hash, item);
        None
    }

    /// The item with that key, and whether it was just created by `make`, which must return an item with that key.
    #[inline]
    pub fn get_or_insert_with(&mut self, key: &[u8], make: impl FnOnce() -> T) -> (&mut T, bool) {
        self.get_or_insert_with_hashed(self.hash_of(key), key, make)
    }

    /// [`Dict::get_or_insert_with`] with a precomputed hash.
    #[inline(always)]
    pub fn get_or_insert_with_hashed(&mut self, hash: u64, key: &[u8], make: impl FnOnce() -> T) -> (&mut T, bool) {
        match self.table(hash).find_bucket_index(spread(hash), |item| same_inlined(item.key(), key)) {
            Some(index) => (self.table_mut(hash).get_bucket_mut(index).expect("the bucket just found"), false),
            None => (self.insert_new(hash, make()), true),
        }
    }

    fn insert_new(&mut self, hash: u64, item: T) -> &mut T {
        // This repeats only when a split left all items in one half.
        while is_full(self.table(hash)) {
            self.make_room(hash);
        }
        let table = match &mut self.form {
            Form::One(table) => table,
            Form::Many(directory) => {
                directory.len += 1;
                directory.table_mut(hash)
            }
        };
        place(table, hash, item)
    }

    #[cold]
    #[inline(never)]
    fn make_room(&mut self, hash: u64) {
        let seed = self.seed;
        match &mut self.form {
            Form::One(table) => match plan_growth(table) {
                Growth::Rebuild(capacity) => rebuild(table, seed, capacity),
                Growth::Split => {
                    let table = std::mem::take(table);
                    self.form = Form::Many(Box::new(Directory::new(table, seed)));
                }
            },
            Form::Many(directory) => directory.make_room(hash, seed),
        }
    }

    /// Removes and returns the item with that key.
    #[inline]
    pub fn remove(&mut self, key: &[u8]) -> Option<T> {
        self.remove_hashed(self.hash_of(key), key)
    }

    /// [`Dict::remove`] with a precomputed hash.
    pub fn remove_hashed(&mut self, hash: u64, key: &[u8]) -> Option<T> {
        let entry = self.table_mut(hash).find_entry(spread(hash), |item| same(item.key(), key)).ok()?;
        let item = entry.remove().0;
        self.removed(hash);
        Some(item)
    }

    /// An item with that hash that satisfies `is`. For callers that store hashes instead of keys.
    pub fn find_hashed(&self, hash: u64, is: impl Fn(&T) -> bool) -> Option<&T> {
        self.table(hash).find(spread(hash), |item| is(item) && item_hash(self.seed, item) == hash)
    }

    /// Like [`Dict::find_hashed`], for changing an item. Its key must stay the same.
    pub fn find_hashed_mut(&mut self, hash: u64, is: &dyn Fn(&T) -> bool) -> Option<&mut T> {
        let seed = self.seed;
        self.table_mut(hash).find_mut(spread(hash), |item| is(item) && item_hash(seed, item) == hash)
    }

    /// The first item that a lookup of `hash` would compare. The item itself is not read.
    #[cfg(feature = "fast-paths")]
    #[inline]
    pub fn first_candidate(&self, hash: u64) -> Option<&T> {
        self.table(hash).iter_hash(spread(hash)).next()
    }

    /// All items with that hash.
    pub fn all_hashed(&self, hash: u64) -> impl Iterator<Item = &T> {
        self.table(hash).iter_hash(spread(hash)).filter(move |item| item_hash(self.seed, *item) == hash)
    }

    /// Removes and returns an item with that hash that satisfies `is`.
    pub fn take_hashed(&mut self, hash: u64, is: impl Fn(&T) -> bool) -> Option<T> {
        let seed = self.seed;
        let is = |item: &T| is(item) && item_hash(seed, item) == hash;
        let item = self.table_mut(hash).find_entry(spread(hash), is).ok()?.remove().0;
        self.removed(hash);
        Some(item)
    }

    /// Shrinks or merges tables after an item with that hash was removed.
    fn removed(&mut self, hash: u64) {
        let seed = self.seed;
        match &mut self.form {
            Form::One(table) => shrink(table, seed),
            Form::Many(directory) => {
                if let Some(table) = directory.removed(hash, seed) {
                    self.form = Form::One(table);
                }
            }
        }
    }

    /// Removes an arbitrary item as cheaply as possible, for emptying a dict incrementally.
    pub fn pop_any(&mut self) -> Option<T> {
        let item = match &mut self.form {
            Form::One(table) => take_any(table),
            Form::Many(directory) => directory.pop_any(),
        };
        if self.is_empty() {
            self.clear();
        }
        item
    }

    /// Frees about `budget` items, rounded up to whole segments. Returns whether the dict is now empty.
    pub fn free_some(&mut self, budget: usize) -> bool {
        if let Form::Many(directory) = &mut self.form {
            let mut freed = 0;
            while freed < budget.max(1) && directory.len > 0 {
                freed += directory.free_segment();
            }
            if directory.len > 0 {
                return false;
            }
        }
        self.clear();
        true
    }

    /// Drops all items and frees all memory. O(n); see [`Dict::free_some`] for large dicts.
    pub fn clear(&mut self) {
        self.form = Form::One(HashTable::new());
    }

    /// All items, in arbitrary order.
    pub fn iter(&self) -> Iter<'_, T> {
        let (table, rest) = match &self.form {
            Form::One(table) => (table.iter(), None),
            Form::Many(directory) => (directory.segments[0].table.iter(), Some(directory.segments[1..].iter())),
        };
        Iter { table, rest, left: self.len() }
    }

    /// A uniformly random item. Expected O(1), because tables do not stay less than an eighth full for long.
    pub fn random(&self, rng: &mut Rng) -> Option<&T> {
        if self.is_empty() {
            return None;
        }
        match &self.form {
            Form::One(table) => table.get_bucket(random_bucket(table, rng)?),
            Form::Many(directory) => {
                let (number, index) = directory.random(rng)?;
                directory.segments[number].table.get_bucket(index)
            }
        }
    }

    /// Visits `n` consecutive items from a random position, or all items if there are fewer, and returns how many it
    /// visited. This is cheaper and less uniform than [`Dict::random`], and meant for eviction sampling.
    pub fn sample<'a>(&'a self, rng: &mut Rng, n: usize, mut visit: impl FnMut(&'a T)) -> usize {
        let wanted = n.min(self.len());
        if wanted == 0 {
            return 0;
        }
        let (tables, first) = match &self.form {
            Form::One(_) => (1, 0),
            Form::Many(directory) => (directory.segments.len(), rng.below(directory.segments.len())),
        };
        let table_at = |index: usize| match &self.form {
            Form::One(table) => table,
            Form::Many(directory) => &directory.segments[index % tables].table,
        };
        let mut seen = 0;
        let mut walk = |table: &'a HashTable<T>, buckets: std::ops::Range<usize>| {
            for index in buckets {
                if let Some(item) = table.get_bucket(index) {
                    visit(item);
                    seen += 1;
                    if seen == wanted {
                        return true;
                    }
                }
            }
            false
        };
        let start = rng.below(table_at(first).num_buckets());
        if walk(table_at(first), start..table_at(first).num_buckets()) {
            return seen;
        }
        for step in 1..tables {
            let table = table_at(first + step);
            if walk(table, 0..table.num_buckets()) {
                return seen;
            }
        }
        walk(table_at(first), 0..start);
        seen
    }

    /// Runs one step of a scan. Pass cursor 0 to start, then the cursor that the previous call returned. Returns 0 at
    /// the end; other cursors are below 2^[`CURSOR_BITS`]. Visits about `count` items, and at least one unless the scan
    /// ends. An item that is present from the first call to the last is visited exactly once, whatever happens to other
    /// items between calls. Any cursor is safe: one beyond the end finishes the scan. O(count + a segment).
    ///
    /// The cursor is an exact position in hash order, valid only for this seed. Use [`Dict::scan_tagged`] for clients.
    pub fn scan<'a>(&'a self, cursor: u64, count: usize, visit: &mut dyn FnMut(&'a T)) -> u64 {
        self.scan_aligned(cursor, 1, count, visit)
    }

    /// Like [`Dict::scan`], but the cursor's low bits hold a tag derived from the seed. A cursor with another tag
    /// restarts the scan, so a scan that began in another engine instance can repeat items but does not miss any.
    pub fn scan_tagged<'a>(&'a self, cursor: u64, count: usize, visit: &mut dyn FnMut(&'a T)) -> u64 {
        cursor::step(self.seed, cursor, count, |from, count| {
            self.scan_aligned(from << TAG_BITS, 1 << TAG_BITS, count, visit) >> TAG_BITS
        })
    }

    /// Scans with positions rounded down to a multiple of `step`, a power of two that divides every segment boundary.
    fn scan_aligned<'a>(&'a self, from: u64, step: u64, count: usize, visit: &mut dyn FnMut(&'a T)) -> u64 {
        const END: u64 = 1 << CURSOR_BITS;
        let mut at = from;
        let mut left = count.max(1);
        let mut visited = false;
        while at < END {
            let (table, start, end) = match &self.form {
                Form::One(table) => (table, 0, END),
                Form::Many(directory) => directory.segment_at(at),
            };
            if at == start && table.len() <= left {
                table.iter().for_each(&mut *visit);
                visited |= !table.is_empty();
                left -= table.len();
            } else {
                let mut ahead: Vec<(u64, &T)> = Vec::with_capacity(table.len());
                for item in table {
                    let position = (item_hash(self.seed, item) >> (64 - CURSOR_BITS)) & !(step - 1);
                    if position >= at {
                        ahead.push((position, item));
                    }
                }
                if ahead.len() > left {
                    let next = nth_position(ahead.iter().map(|(position, _)| *position).collect(), at..end, left);
                    // Items that share a position are visited in the same call. Those at `next` are left for the next
                    // call, unless no item precedes them.
                    let together = ahead.iter().all(|(position, _)| *position >= next);
                    let stop = if together { next + step } else { next };
                    ahead.iter().filter(|(position, _)| *position < stop).for_each(|(_, item)| visit(item));
                    return stop % END;
                }
                visited |= !ahead.is_empty();
                left -= ahead.len();
                ahead.iter().for_each(|(_, item)| visit(item));
            }
            at = end;
            if visited && left == 0 {
                return at % END;
            }
        }
        0
    }

    /// The items of the table that contains a scan position, and the range of positions that this table covers. The
    /// items are in no particular order. A clone has the same ranges.
    pub fn table_at(&self, position: u64) -> (impl Iterator<Item = &T>, std::ops::Range<u64>) {
        let (table, start, end) = match &self.form {
            Form::One(table) => (table, 0, 1 << CURSOR_BITS),
            Form::Many(directory) => directory.segment_at(position),
        };
        (table.iter(), start..end)
    }

    /// Heap bytes of the tables and the directory, excluding memory that the items own. O(segments).
    pub fn table_bytes(&self) -> usize {
        match &self.form {
            Form::One(table) => table.allocation_size(),
            Form::Many(directory) => directory.bytes(),
        }
    }

    /// Total heap bytes. `per_item` returns the heap bytes that an item owns. O(n).
    pub fn heap_bytes(&self, per_item: impl Fn(&T) -> usize) -> usize {
        self.table_bytes() + self.iter().map(per_item).sum::<usize>()
    }
}

/// The `nth` smallest of positions that all lie in `range`, counting from 0. Positions are hashes, so halving the range
/// halves their number. The loops avoid branches, which would be mispredicted half of the time.
fn nth_position(mut positions: Vec<u64>, mut range: std::ops::Range<u64>, mut nth: usize) -> u64 {
    let mut rest = &mut positions[..];
    while rest.len() > 1 && range.end - range.start > 1 {
        let (middle, mut below) = ((range.start + range.end) / 2, 0);
        for at in 0..rest.len() {
            let position = rest[at];
            rest[at] = std::mem::replace(&mut rest[below], position);
            below += usize::from(position < middle);
        }
        if nth < below {
            (rest, range.end) = (&mut rest[..below], middle);
        } else {
            (rest, range.start, nth) = (&mut rest[below..], middle, nth - below);
        }
    }
    rest[0]
}

/// Iterates over a dict's items; see [`Dict::iter`].
pub struct Iter<'a, T> {
    table: hashbrown::hash_table::Iter<'a, T>,
    rest: Option<std::slice::Iter<'a, directory::Segment<T>>>,
    left: usize,
}

impl<'a, T> Iterator for Iter<'a, T> {
    type Item = &'a T;

    #[inline]
    fn next(&mut self) -> Option<&'a T> {
        loop {
            if let Some(item) = self.table.next() {
                self.left -= 1;
                return Some(item);
            }
            self.table = self.rest.as_mut()?.next()?.table.iter();
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl<T> ExactSizeIterator for Iter<'_, T> {}

impl<T> Clone for Iter<'_, T> {
    fn clone(&self) -> Self {
        Iter { table: self.table.clone(), rest: self.rest.clone(), left: self.left }
    }
}
