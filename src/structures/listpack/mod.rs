//! Listpack: a sequence of strings and integers in one allocation, owned through a single pointer.
//!
//! ```text
//! total bytes u32 LE | entries u16 LE (65535: unknown) | entry* | FF        as Redis stores and dumps it
//! header (see `buffer`) | entry*                                           in memory
//! entry: encoding and data | backlen
//! ```
//!
//! The *backlen* stores the size of its entry in seven bits per byte, readable from right to left, which allows
//! backward iteration. In memory, backlens are optional. Listpacks that are often read backwards, such as the ends of
//! lists, have them. The others omit them, which saves a byte for most entries, and find a previous entry by walking
//! from the front. Every method works with and without backlens.
//!
//! Small collections use listpacks because one allocation without pointers is smaller than any table and, up to a few
//! kilobytes, also faster. The block may have a gap before the entries, so that pushes and pops at the front of a list
//! do not move all of them.
//!
//! A *position* is an opaque offset that is valid until the listpack changes. Methods that change it return a new
//! position from which the caller can continue.

mod buffer;
mod codec;
mod item;
#[cfg(test)]
pub(in crate::structures) mod tests;

use crate::bytes::same;
use crate::memory::{Mover, Relocate};
use crate::structures::order::sort_by;
use buffer::Buffer;
use codec::{END, Encoded, back_step, backlen_size, decode, framed, hop, short_text, step};
pub use item::{Item, Needle};

/// Size of the header in Redis' format.
const HEADER: usize = 6;
const COUNT_UNKNOWN: usize = 65_535;

/// The maximum size of a listpack. Callers must check [`Listpack::fits`] before adding entries.
pub const MAX_BYTES: usize = 1 << 30;

/// A compact sequence of entries. See the module documentation for the format.
#[derive(Clone)]
#[repr(transparent)]
pub struct Listpack {
    buffer: Buffer,
}

impl Relocate for Listpack {
    fn relocate(&mut self, mover: &mut Mover) {
        self.buffer.relocate(mover);
    }
}

impl Default for Listpack {
    fn default() -> Self {
        Self::new()
    }
}

impl std::fmt::Debug for Listpack {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_list().entries(self.iter()).finish()
    }
}

/// Listpacks are equal if their entries are equal.
impl PartialEq for Listpack {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl Eq for Listpack {}

/// A quick proof that a few entries are distinct. False says nothing, because hashes can collide.
fn has_distinct_hashes(entries: &[Item<'_>]) -> bool {
    let mut seen = [0u64; 32];
    entries.iter().all(|entry| {
        let hash = crate::bytes::hash_bytes(0, entry.bytes(&mut [0; 20])) as usize;
        let (word, bits) = (&mut seen[(hash >> 12) % 32], 1 << (hash % 64) | 1 << ((hash >> 6) % 64));
        std::mem::replace(word, *word | bits) & bits != bits
    })
}

impl Listpack {
    /// An empty listpack without backlens. It allocates nothing.
    pub fn new() -> Self {
        Listpack { buffer: Buffer::new(false) }
    }

    /// An empty listpack with backlens, for cheap backward iteration. It allocates nothing.
    pub fn with_backlens() -> Self {
        Listpack { buffer: Buffer::new(true) }
    }

    /// A listpack with backlens that is allocated once, so that large entries are not copied as it grows. `visit` is
    /// called twice, and must produce the same entries each time.
    pub fn from_visitor(visit: impl Fn(&mut dyn FnMut(Item))) -> Self {
        let (mut pack, mut bytes, mut count, mut at) = (Listpack::with_backlens(), 0, 0, 0);
        visit(&mut |item| bytes += Encoded::new(item).size(true));
        let place = pack.buffer.open(0, 0, bytes);
        visit(&mut |item| {
            let encoded = Encoded::new(item);
            let size = encoded.size(true);
            assert!(size <= bytes - at);
            // SAFETY: `place` has space for `bytes`, and the entry ends within them.
            unsafe { encoded.write_to(place.add(at), true) };
            (at, count) = (at + size, count + 1);
        });
        assert!(at == bytes);
        pack.buffer.set_count(count);
        pack
    }

    /// Parses an untrusted listpack in Redis' format, and validates every entry. `None` if it is malformed or larger
    /// than [`MAX_BYTES`]. O(bytes).
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (entries, count) = Self::validate(bytes)?;
        Some(Self::of_entries(entries, true, count, false))
    }

    /// Like [`Listpack::from_bytes`], but keeps the backlens, which avoids a temporary copy.
    pub fn from_bytes_with_backlens(bytes: &[u8]) -> Option<Self> {
        let (entries, count) = Self::validate(bytes)?;
        if count == 0 {
            return Some(Listpack::with_backlens());
        }
        // External backlens can have another width, so the entries are encoded again.
        Some(Self::from_visitor(|visit| codec::visit_external(entries, visit)))
    }

    /// The entries of a listpack in Redis' format and their number, if it is valid.
    fn validate(bytes: &[u8]) -> Option<(&[u8], usize)> {
        if bytes.len() > MAX_BYTES || bytes.len() < HEADER + 1 {
            return None;
        }
        let total = u32::from_le_bytes(bytes[..4].try_into().ok()?) as usize;
        let header_count = u16::from_le_bytes(bytes[4..6].try_into().ok()?) as usize;
        if total != bytes.len() || bytes[total - 1] != END {
            return None;
        }
        let entries = &bytes[HEADER..total - 1];
        let count = codec::validate(entries)?;
        if header_count != COUNT_UNKNOWN && header_count != count {
            return None;
        }
        Some((entries, count))
    }

    /// The listpack in Redis' format, including header and terminator. O(bytes).
    pub fn to_bytes(&self) -> Vec<u8> {
        let length = self.byte_len();
        let mut bytes = Vec::with_capacity(length);
        bytes.extend_from_slice(&self.header(length));
        if self.has_backlens() {
            bytes.extend_from_slice(self.buffer.entries());
        } else {
            codec::copy_entries(self.buffer.entries(), false, true, &mut bytes);
        }
        bytes.push(END);
        bytes
    }

    /// Visits [`Listpack::to_bytes`] in slices, without copying the entries. O(entries).
    pub fn visit_bytes(&self, visit: &mut dyn FnMut(&[u8])) {
        visit(&self.header(self.byte_len()));
        if self.has_backlens() {
            visit(self.buffer.entries());
        } else {
            codec::visit_with_backlens(self.buffer.entries(), visit);
        }
        visit(&[END]);
    }

    fn header(&self, byte_len: usize) -> [u8; HEADER] {
        let [a, b, c, d] = (byte_len as u32).to_le_bytes();
        let [e, f] = (self.len().min(COUNT_UNKNOWN) as u16).to_le_bytes();
        [a, b, c, d, e, f]
    }

    /// Builds a listpack from `count` encoded entries. `has_backlens` says whether the input has backlens, and
    /// `add_backlens` whether the result gets them.
    #[inline(never)]
    fn of_entries(bytes: &[u8], has_backlens: bool, count: usize, add_backlens: bool) -> Self {
        let mut pack = Listpack { buffer: Buffer::new(add_backlens) };
        if count > 0 {
            let mut entries = Vec::with_capacity(bytes.len() + if add_backlens { count } else { 0 });
            codec::copy_entries(bytes, has_backlens, add_backlens, &mut entries);
            pack.buffer.splice(0, 0, &entries);
            pack.buffer.set_count(count);
        }
        pack
    }

    /// Whether entries have backlens.
    #[inline]
    pub fn has_backlens(&self) -> bool {
        self.buffer.has_backlens()
    }

    /// Adds or removes the backlens. O(bytes), unless nothing changes.
    #[inline]
    pub fn set_backlens(&mut self, has_backlens: bool) {
        if self.has_backlens() != has_backlens {
            *self = Self::of_entries(self.buffer.entries(), !has_backlens, self.len(), has_backlens);
        }
    }

    /// The size in Redis' format, to which the configured byte limits apply. O(1) with backlens, else O(entries).
    #[inline]
    pub fn byte_len(&self) -> usize {
        HEADER + 1 + self.buffer.len() + if self.has_backlens() { 0 } else { self.omitted_backlen_bytes() }
    }

    /// Whether [`byte_len`](Self::byte_len) is above a limit. O(1) if it is well below the limit.
    pub fn exceeds(&self, limit: usize) -> bool {
        // A backlen takes one byte, plus at most one for each 128 bytes of its entry.
        let upper_bound = HEADER + 1 + self.buffer.len() + self.len() + self.buffer.len() / 128;
        upper_bound > limit && self.byte_len() > limit
    }

    /// The total size of the omitted backlens.
    #[inline(never)]
    fn omitted_backlen_bytes(&self) -> usize {
        let (bytes, mut at, mut total) = (self.buffer.entries(), 0, 0);
        if backlen_size(bytes.len()) == 1 {
            return self.len();
        }
        while at < bytes.len() {
            let size = step(bytes, at, false);
            total += backlen_size(size);
            at += size;
        }
        total
    }

    /// Heap bytes, including spare capacity.
    pub fn heap_bytes(&self) -> usize {
        self.buffer.heap_bytes()
    }

    /// A bound on the heap bytes of a listpack that is parsed from `bytes`. Its allocation is rounded up by up to an eighth.
    pub fn max_heap_bytes(bytes: usize) -> usize {
        // An entry of 16,383 bytes or more may get a longer backlen than it has in the input.
        Buffer::new(true).size(0, bytes.saturating_sub(HEADER + 1).saturating_add(bytes / 16_383))
    }

    /// Number of entries. O(1) below 65,535, else O(entries).
    #[inline]
    pub fn len(&self) -> usize {
        self.buffer.count()
    }

    /// Whether there are no entries.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.buffer.len() == 0
    }

    /// Whether the size in Redis' format is guaranteed to stay within [`MAX_BYTES`] after adding `entries` strings with
    /// `bytes` bytes in total.
    #[inline]
    pub fn fits(&self, bytes: usize, entries: usize) -> bool {
        let omitted_backlen_bytes = if self.has_backlens() { 0 } else { 5 * self.len() };
        let added = bytes as u64 + entries as u64 * 10;
        (HEADER + 1 + self.buffer.len() + omitted_backlen_bytes) as u64 + added <= MAX_BYTES as u64
    }

    /// Position of the first entry.
    #[inline]
    pub fn first(&self) -> Option<usize> {
        (!self.is_empty()).then_some(0)
    }

    /// Position of the last entry. O(1) with backlens, else O(bytes).
    #[inline]
    pub fn last(&self) -> Option<usize> {
        self.prev(self.buffer.len())
    }

    /// Position of the entry after the one at `at`.
    #[inline]
    pub fn next(&self, at: usize) -> Option<usize> {
        let next = at + step(self.buffer.entries(), at, self.has_backlens());
        (next < self.buffer.len()).then_some(next)
    }

    /// Position of the entry before the one at `at`. O(1) with backlens, else O(bytes).
    #[inline]
    pub fn prev(&self, at: usize) -> Option<usize> {
        if at == 0 {
            return None;
        }
        let bytes = self.buffer.entries();
        if self.has_backlens() {
            return Some(at - back_step(bytes, at));
        }
        let mut before = 0;
        loop {
            let next = before + step(bytes, before, false);
            if next >= at {
                return Some(before);
            }
            before = next;
        }
    }

    /// The entry at a position.
    #[inline]
    pub fn get(&self, at: usize) -> Item<'_> {
        decode(self.buffer.entries(), at).0
    }

    /// Position of the entry at `index`. A negative index counts from the end, where -1 is the last entry. With
    /// backlens, it walks from the nearer end.
    pub fn seek(&self, index: i64) -> Option<usize> {
        let count = self.len() as i64;
        let index = if index < 0 { index + count } else { index };
        if index < 0 || index >= count {
            return None;
        }
        let (bytes, has_backlens) = (self.buffer.entries(), self.has_backlens());
        if index <= count / 2 || !has_backlens {
            let mut at = 0;
            for _ in 0..index as usize {
                at += hop(bytes, at, has_backlens);
            }
            Some(at)
        } else {
            let mut at = bytes.len();
            for _ in index..count {
                at -= back_step(bytes, at);
            }
            Some(at)
        }
    }

    /// Position of the first entry equal to `needle`. The search starts at `from` and skips `skip` entries after each
    /// comparison, so a `skip` of 1 compares only the fields of field-value pairs. O(bytes).
    pub fn find(&self, from: Option<usize>, needle: &[u8], skip: usize) -> Option<usize> {
        let (text, needle, has_backlens) = (needle, Needle::new(needle), self.has_backlens());
        let (mut at, bytes) = (from?, self.buffer.entries());
        while at < bytes.len() {
            at += match short_text(bytes, at) {
                // Most entries are short strings. Length and last byte rule out most of them without a call.
                Some(entry) => {
                    if entry.len() == text.len() && entry.last() == text.last() && same(entry, text) {
                        return Some(at);
                    }
                    entry.len() + 1 + has_backlens as usize
                }
                None => {
                    let (item, size) = decode(bytes, at);
                    if item.matches(&needle) {
                        return Some(at);
                    }
                    framed(size, has_backlens)
                }
            };
            for _ in 0..skip {
                if at >= bytes.len() {
                    return None;
                }
                at += hop(bytes, at, has_backlens);
            }
        }
        None
    }

    /// Iterates over all entries.
    pub fn iter(&self) -> Iter<'_> {
        self.iter_from(Some(0))
    }

    /// Iterates from position `at` to the end. The iterator is empty if `at` is `None`.
    pub fn iter_from(&self, at: Option<usize>) -> Iter<'_> {
        let bytes = self.buffer.entries();
        Iter { bytes, at: at.unwrap_or(bytes.len()), has_backlens: self.has_backlens() }
    }

    /// Iterates over all entries in reverse.
    pub fn rev(&self) -> Rev<'_> {
        self.rev_to(self.buffer.len())
    }

    /// Iterates in reverse from position `at`, inclusive. The iterator is empty if `at` is `None`. Without backlens,
    /// creating it is O(bytes).
    pub fn rev_from(&self, at: Option<usize>) -> Rev<'_> {
        let bytes = self.buffer.entries();
        self.rev_to(at.map_or(0, |at| at + step(bytes, at, self.has_backlens())))
    }

    fn rev_to(&self, end: usize) -> Rev<'_> {
        let bytes = self.buffer.entries();
        if self.has_backlens() {
            return Rev { bytes, end, offsets: None };
        }
        let (mut offsets, mut at) = (Vec::with_capacity(self.len()), 0);
        while at < end {
            offsets.push(at as u32);
            at += step(bytes, at, false);
        }
        Rev { bytes, end, offsets: Some(offsets) }
    }

    /// Whether the entries are distinct, considering only the first entry of each group of `skip` + 1. O(n log n).
    pub fn distinct(&self, skip: usize) -> bool {
        let mut entries: Vec<Item<'_>> = Vec::with_capacity(self.len().div_ceil(skip + 1));
        entries.extend(self.iter().step_by(skip + 1));
        if has_distinct_hashes(&entries) {
            return true;
        }
        let text = |a: &Item<'_>, b: &Item<'_>| a.bytes(&mut [0; 20]).cmp(b.bytes(&mut [0; 20]));
        sort_by(&mut entries, text);
        entries.windows(2).all(|pair| pair[0] != pair[1])
    }

    /// Appends an entry. O(entry), or O(bytes) when the block must grow. For a list, that is amortised O(entry).
    #[inline]
    pub fn push_back<'a>(&mut self, entry: impl Into<Item<'a>>) {
        self.put(self.buffer.len(), 0, entry.into());
    }

    /// Appends two entries with at most one reallocation.
    pub fn push_pair<'a>(&mut self, first: impl Into<Item<'a>>, second: impl Into<Item<'a>>) {
        let (has_backlens, at) = (self.has_backlens(), self.buffer.len());
        let (first, second) = (Encoded::new(first.into()), Encoded::new(second.into()));
        let (first_size, second_size) = (first.size(has_backlens), second.size(has_backlens));
        let place = self.buffer.open(at, 0, first_size + second_size);
        // SAFETY: `place` has space for exactly these two entries.
        unsafe {
            first.write_to(place, has_backlens);
            second.write_to(place.add(first_size), has_backlens);
        }
        self.buffer.adjust_count(2);
    }

    /// Adds an entry at the front. Amortised O(entry) with backlens, else O(bytes).
    #[inline]
    pub fn push_front<'a>(&mut self, entry: impl Into<Item<'a>>) {
        self.put(0, 0, entry.into());
    }

    /// Inserts before the entry at `at`; returns the new entry's position. O(bytes).
    pub fn insert_before<'a>(&mut self, at: usize, entry: impl Into<Item<'a>>) -> usize {
        self.put(at, 0, entry.into())
    }

    /// Inserts after the entry at `at`; returns the new entry's position. O(bytes).
    pub fn insert_after<'a>(&mut self, at: usize, entry: impl Into<Item<'a>>) -> usize {
        self.put(at + self.step(at), 0, entry.into())
    }

    /// Replaces the entry at `at` and returns its new position. O(bytes) if the size changes.
    pub fn replace<'a>(&mut self, at: usize, entry: impl Into<Item<'a>>) -> usize {
        self.put(at, self.step(at), entry.into())
    }

    /// Deletes the entry at `at`; returns the position of the one that followed. O(bytes).
    pub fn delete(&mut self, at: usize) -> Option<usize> {
        self.delete_run(at, 1)
    }

    /// Deletes the last entry, whose position is `at`. O(1), or O(bytes) when the block shrinks.
    #[inline]
    pub fn delete_last(&mut self, at: usize) {
        self.buffer.truncate(at);
        self.buffer.adjust_count(-1);
        self.buffer.trim_gap();
    }

    /// Deletes up to `count` entries from position `at` on; returns the position of the one that followed. O(bytes).
    pub fn delete_run(&mut self, at: usize, count: usize) -> Option<usize> {
        let (mut stop, mut deleted) = (at, 0);
        while deleted < count && stop < self.buffer.len() {
            stop += self.step(stop);
            deleted += 1;
        }
        self.cut(at, stop, deleted)
    }

    /// Deletes up to `count` entries, starting at `index`. A negative index counts from the end. Does nothing if
    /// `index` is out of range.
    pub fn delete_range(&mut self, index: i64, count: usize) {
        let Some(at) = self.seek(index) else { return };
        let from = if index < 0 { index + self.len() as i64 } else { index };
        let left = self.len() - from as usize;
        if count >= left {
            self.cut(at, self.buffer.len(), left);
        } else {
            self.delete_run(at, count);
        }
    }

    /// Keeps the entries for which `keep` returns true, visiting them in order. One pass, O(bytes).
    pub fn retain(&mut self, mut keep: impl FnMut(Item<'_>) -> bool) {
        let (mut read, mut write, mut removed) = (0, 0, 0);
        while read < self.buffer.len() {
            let (item, size) = decode(self.buffer.entries(), read);
            let size = framed(size, self.has_backlens());
            if keep(item) {
                if read != write {
                    self.buffer.move_down(read, size, write);
                }
                write += size;
            } else {
                removed += 1;
            }
            read += size;
        }
        if removed > 0 {
            self.buffer.splice(write, read - write, &[]);
            self.buffer.adjust_count(-removed);
            self.buffer.trim_gap();
        }
    }

    /// Adds all entries of `other` at the end. O(bytes of both).
    pub fn append(&mut self, mut other: Listpack) {
        other.set_backlens(self.has_backlens());
        self.buffer.splice(self.buffer.len(), 0, other.buffer.entries());
        self.buffer.adjust_count(other.len() as isize);
    }

    /// Moves the entries from `index` on into a new listpack. O(bytes).
    pub fn split_off(&mut self, index: usize) -> Listpack {
        let mut other = Listpack { buffer: Buffer::new(self.has_backlens()) };
        if let Some(at) = self.seek(index as i64) {
            let moved = self.len() - index;
            let tail = &self.buffer.entries()[at..];
            other.buffer.splice(0, 0, tail);
            other.buffer.set_count(moved);
            self.cut(at, self.buffer.len(), moved);
        }
        other
    }

    #[inline]
    fn step(&self, at: usize) -> usize {
        step(self.buffer.entries(), at, self.has_backlens())
    }

    fn put(&mut self, at: usize, replaced: usize, entry: Item<'_>) -> usize {
        let (entry, has_backlens) = (Encoded::new(entry), self.has_backlens());
        let place = self.buffer.open(at, replaced, entry.size(has_backlens));
        // SAFETY: `place` has space for exactly this entry.
        unsafe { entry.write_to(place, has_backlens) };
        if replaced == 0 {
            self.buffer.adjust_count(1);
        } else {
            self.buffer.trim_gap();
        }
        at
    }

    fn cut(&mut self, from: usize, to: usize, entries: usize) -> Option<usize> {
        if entries > 0 {
            self.buffer.splice(from, to - from, &[]);
            self.buffer.adjust_count(-(entries as isize));
            self.buffer.trim_gap();
        }
        (from < self.buffer.len()).then_some(from)
    }
}

/// Iterator over entries; see [`Listpack::iter`].
#[derive(Clone)]
pub struct Iter<'a> {
    bytes: &'a [u8],
    at: usize,
    has_backlens: bool,
}

impl<'a> Iter<'a> {
    /// An empty iterator.
    pub fn empty() -> Self {
        Iter { bytes: &[], at: 0, has_backlens: false }
    }

    /// [`Iterator::next`], inlined for hot loops.
    #[inline(always)]
    pub fn take_one(&mut self) -> Option<Item<'a>> {
        if self.at >= self.bytes.len() {
            return None;
        }
        #[cfg(feature = "fast-paths")]
        if let Some(text) = short_text(self.bytes, self.at) {
            self.at += 1 + text.len() + self.has_backlens as usize;
            return Some(Item::Bytes(text));
        }
        let (item, size) = decode(self.bytes, self.at);
        self.at += framed(size, self.has_backlens);
        Some(item)
    }

    /// Position of the next entry, or `None` at the end.
    #[inline]
    pub fn next_position(&self) -> Option<usize> {
        (self.at < self.bytes.len()).then_some(self.at)
    }

    /// Skips an entry and returns its position.
    #[inline]
    pub fn skip_one(&mut self) -> Option<usize> {
        let at = self.next_position()?;
        self.at += step(self.bytes, at, self.has_backlens);
        Some(at)
    }
}

impl<'a> Iterator for Iter<'a> {
    type Item = Item<'a>;

    #[inline]
    fn next(&mut self) -> Option<Item<'a>> {
        self.take_one()
    }
}

/// Iterator over entries backwards; see [`Listpack::rev`].
#[derive(Clone)]
pub struct Rev<'a> {
    bytes: &'a [u8],
    /// The end offset of the next entry.
    end: usize,
    /// The start offsets of the remaining entries, if there are no backlens.
    offsets: Option<Vec<u32>>,
}

impl<'a> Iterator for Rev<'a> {
    type Item = Item<'a>;

    #[inline]
    fn next(&mut self) -> Option<Item<'a>> {
        let at = match &mut self.offsets {
            Some(offsets) => offsets.pop()? as usize,
            None if self.end == 0 => return None,
            None => self.end - back_step(self.bytes, self.end),
        };
        self.end = at;
        Some(decode(self.bytes, at).0)
    }
}
