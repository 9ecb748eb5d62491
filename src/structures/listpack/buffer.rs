//! The allocation behind a listpack: a header and the entries, owned through one unaligned pointer.
//!
//! ```text
//! | length << 2 | flags u32 | count u16 | gap | entries | slack |        all numbers little-endian
//! ```
//!
//! As in Redis' format, a count of 65,535 means that many or more, and the entries must then be counted. The gap is
//! unused space that makes pushes and pops at the front cheap. A flag says whether there is one, and its first four
//! bytes hold its size. The block's size is not stored: [`block_size`] computes it from the sizes of header, gap and
//! entries, and the slack is the result of its rounding. An empty buffer has no block and points to a static header.

use super::codec::step;
use super::{COUNT_UNKNOWN, MAX_BYTES};
use crate::memory::{Mover, Relocate};
use crate::structures::block::{allocate, block_size, release, relocate, resize};
use std::ptr::NonNull;

/// Flag: there is a gap before the entries.
const HAS_GAP: usize = 1;
/// Flag: the entries have backlens.
const HAS_BACKLENS: usize = 2;

const HEADER: usize = 6;
/// The minimum size of a gap.
const MIN_GAP: usize = 4;
/// From this size on, a listpack without backlens also leaves a gap when entries near the front are deleted.
const LARGE: usize = 512;

static EMPTY: [u8; HEADER] = [0; HEADER];
static EMPTY_WITH_BACKLENS: [u8; HEADER] = [HAS_BACKLENS as u8, 0, 0, 0, 0, 0];

/// Owns a block with the layout in the module documentation.
#[repr(C, packed)]
pub(super) struct Buffer {
    block: NonNull<u8>,
}

// SAFETY: a buffer is the only owner of its block, and the static headers are never written.
unsafe impl Send for Buffer {}
// SAFETY: as above; nothing changes through a shared reference.
unsafe impl Sync for Buffer {}

impl Buffer {
    pub(super) fn new(has_backlens: bool) -> Self {
        let head = if has_backlens { &EMPTY_WITH_BACKLENS } else { &EMPTY };
        Buffer { block: NonNull::from(head).cast() }
    }

    /// Reads the `u32` at offset `at`.
    ///
    /// # Safety
    /// `at` is the offset of the header's first field, or of an existing gap.
    #[inline(always)]
    unsafe fn read(&self, at: usize) -> usize {
        // SAFETY: there are four bytes at `at`, by the contract.
        u32::from_le_bytes(unsafe { self.block.add(at).cast::<[u8; 4]>().read() }) as usize
    }

    /// Writes the `u32` at offset `at`.
    ///
    /// # Safety
    /// As for `read`, and the block is not a static header.
    #[inline(always)]
    unsafe fn write(&mut self, at: usize, value: usize) {
        // SAFETY: by the contract, there are four bytes at `at` in a block that this buffer owns.
        unsafe { self.block.add(at).cast::<[u8; 4]>().write((value as u32).to_le_bytes()) };
    }

    #[inline(always)]
    fn length_and_flags(&self) -> usize {
        // SAFETY: both an allocated block and a static header begin with this field.
        unsafe { self.read(0) }
    }

    #[inline(always)]
    pub(super) fn has_backlens(&self) -> bool {
        self.length_and_flags() & HAS_BACKLENS != 0
    }

    /// Number of entries. O(1) below 65,535.
    #[inline(always)]
    pub(super) fn count(&self) -> usize {
        match self.header_count() {
            COUNT_UNKNOWN => self.count_entries(),
            count => count,
        }
    }

    #[inline(always)]
    fn header_count(&self) -> usize {
        // SAFETY: this is the header's count field.
        u16::from_le_bytes(unsafe { self.block.add(4).cast::<[u8; 2]>().read() }) as usize
    }

    #[cold]
    #[inline(never)]
    fn count_entries(&self) -> usize {
        let (entries, mut at, mut count) = (self.entries(), 0, 0);
        while at < entries.len() {
            at += step(entries, at, self.has_backlens());
            count += 1;
        }
        count
    }

    /// Adjusts the count after entries were added or removed. All entries must be completely written.
    #[inline(always)]
    pub(super) fn adjust_count(&mut self, by: isize) {
        match self.header_count() {
            COUNT_UNKNOWN if by >= 0 => {}
            COUNT_UNKNOWN => self.set_count(self.count_entries()),
            count => self.set_count(count.wrapping_add_signed(by)),
        }
    }

    /// Sets the number of entries.
    #[inline(always)]
    pub(super) fn set_count(&mut self, count: usize) {
        if self.len() > 0 {
            let count = count.min(COUNT_UNKNOWN) as u16;
            // SAFETY: this is the header's count field, and a non-empty buffer owns its block.
            unsafe { self.block.add(4).cast::<[u8; 2]>().write(count.to_le_bytes()) };
        }
    }

    /// Bytes of the entries.
    #[inline(always)]
    pub(super) fn len(&self) -> usize {
        self.length_and_flags() >> 2
    }

    /// Bytes between the header and the entries.
    #[inline(always)]
    fn gap(&self) -> usize {
        match self.length_and_flags() & HAS_GAP {
            0 => 0,
            // SAFETY: the flag says that a gap follows the header.
            _ => unsafe { self.read(HEADER) },
        }
    }

    /// The encoded entries.
    #[inline(always)]
    pub(super) fn entries(&self) -> &[u8] {
        let (gap, len) = (self.gap(), self.len());
        // SAFETY: header, gap and entries are consecutive in the block. The entries are initialized and cannot change
        // during the borrow.
        unsafe { std::slice::from_raw_parts(self.block.add(HEADER + gap).as_ptr(), len) }
    }

    /// Heap bytes, including gap and slack.
    pub(super) fn heap_bytes(&self) -> usize {
        match self.len() {
            0 => 0,
            len => self.size(self.gap(), len),
        }
    }

    /// The block size for this gap and length. Listpacks with backlens, such as lists, change often and grow in larger
    /// steps. The others use smaller steps to save memory.
    #[inline]
    pub(super) fn size(&self, gap: usize, len: usize) -> usize {
        block_size(HEADER + gap + len, if self.has_backlens() { 4 } else { 6 })
    }

    /// Copies `size` bytes at `from` down to `to`.
    #[inline]
    pub(super) fn move_down(&mut self, from: usize, size: usize, to: usize) {
        assert!(to <= from && from + size <= self.len());
        // SAFETY: both ranges are within the entries. They are either empty or in a block that this buffer owns.
        unsafe {
            let entries = self.block.add(HEADER + self.gap());
            entries.add(from).copy_to(entries.add(to), size);
        }
    }

    /// Replaces `remove` bytes at `at` with `bytes`.
    pub(super) fn splice(&mut self, at: usize, remove: usize, bytes: &[u8]) {
        let place = self.open(at, remove, bytes.len());
        // SAFETY: `place` has space for `bytes`, which cannot overlap it because `self` is borrowed exclusively.
        unsafe { place.copy_from_nonoverlapping(NonNull::from(bytes).cast(), bytes.len()) };
    }

    /// Truncates the entries to `len` bytes.
    #[inline]
    pub(super) fn truncate(&mut self, len: usize) {
        let (gap, held) = (self.gap(), self.len());
        if len > 0 && self.size(gap, len) == self.size(gap, held) {
            assert!(len <= held);
            self.write_header(gap, len);
        } else {
            self.open_slowly(len, held - len, 0);
        }
    }

    /// Replaces `remove` bytes at `at` with `insert` uninitialized bytes, and returns their address. The caller must
    /// write all of them before the entries are read. If the gap allows it, the shorter side of the entries is moved.
    #[inline]
    pub(super) fn open(&mut self, at: usize, remove: usize, insert: usize) -> NonNull<u8> {
        let (len, gap) = (self.len(), self.gap());
        // Growth within the block does not change its computed size: see the test of `block_size`.
        if at == len && len > 0 && HEADER + gap + len + insert <= self.size(gap, len) {
            self.write_header(gap, len + insert);
        } else {
            self.open_slowly(at, remove, insert);
        }
        // SAFETY: the entries now include `insert` bytes at `at`.
        unsafe { self.block.add(HEADER + self.gap() + at) }
    }

    #[inline(never)]
    fn open_slowly(&mut self, at: usize, remove: usize, insert: usize) {
        let (len, gap) = (self.len(), self.gap());
        assert!(at <= len && remove <= len - at);
        let (rest, tail_len) = (len - remove, len - remove - at);
        let new_len = rest + insert;
        assert!(new_len < MAX_BYTES, "a listpack past its limit: fits() was not asked");
        // If the bytes before `at` are moved, the gap becomes `moved - insert`, which must be 0 or at least `MIN_GAP`.
        let moved = gap + remove;
        let fits = moved == insert || moved >= insert + MIN_GAP;
        let is_worthwhile = self.has_backlens() || len >= LARGE;
        if at < tail_len && fits && is_worthwhile {
            self.shift(at, gap, moved - insert);
            self.write_header(moved - insert, new_len);
        } else if at == 0 && remove == 0 && tail_len > 0 && self.has_backlens() {
            // Lists are often pushed to at the front, so open a gap. Other types would not use it.
            let room = new_len / 8 + 8;
            self.reallocate(room + insert, len, len);
            self.write_header(room, new_len);
        } else {
            if new_len > len {
                self.fit(len, new_len);
            }
            let from = HEADER + self.gap() + at;
            // SAFETY: the `tail_len` bytes are entries. Their destination ends at `new_len` bytes of entries, for which
            // the block now has space.
            if tail_len > 0 {
                unsafe { self.block.add(from + remove).copy_to(self.block.add(from + insert), tail_len) };
            }
            if new_len < len {
                self.fit(new_len, new_len);
            }
        }
    }

    /// Moves the first `count` bytes of the entries from after a gap of size `from` to after one of size `to`. It does
    /// not update the header.
    fn shift(&mut self, count: usize, from: usize, to: usize) {
        // SAFETY: both ranges are in the block, and end before any entries that are not moved.
        unsafe { self.block.add(HEADER + from).copy_to(self.block.add(HEADER + to), count) };
    }

    /// Writes the length, flags and gap size, without resizing the block.
    #[inline]
    fn write_header(&mut self, gap: usize, len: usize) {
        debug_assert!(len > 0 && (gap == 0 || gap >= MIN_GAP));
        let flags = self.length_and_flags() & HAS_BACKLENS | if gap > 0 { HAS_GAP } else { 0 };
        // SAFETY: callers have entries, so this buffer owns the block, which has space for the header and the gap.
        unsafe {
            self.write(0, len << 2 | flags);
            if gap > 0 {
                self.write(HEADER, gap);
            }
        }
    }

    /// Resizes the block for `new_len` bytes of entries, preserving the first `kept` bytes.
    #[inline]
    fn fit(&mut self, kept: usize, new_len: usize) {
        let (gap, held) = (self.gap(), self.heap_bytes());
        if new_len > 0 && self.size(gap, new_len) == held {
            self.write_header(gap, new_len);
        } else {
            // Close the gap only if it is large, so that the cost of the move is amortized over the pops that created
            // it.
            let is_worthwhile = new_len > kept && gap > kept / 8;
            self.reallocate(if is_worthwhile { 0 } else { gap }, kept, new_len);
        }
    }

    /// Resizes the block for a gap of `gap` bytes and `new_len` bytes of entries, preserving the first `kept` bytes.
    #[inline(never)]
    fn reallocate(&mut self, gap: usize, kept: usize, new_len: usize) {
        let (held, before, has_backlens, count) =
            (self.heap_bytes(), self.gap(), self.has_backlens(), self.header_count());
        let (old, size) = (self.block, self.size(gap, new_len));
        if new_len == 0 {
            self.block = Buffer::new(has_backlens).forget();
        } else if held > 0 && (gap == before || size == held) {
            if gap < before {
                self.shift(kept, before, gap);
            }
            if size != held {
                // SAFETY: `held` is the size that the block was allocated with, and the old address is not used again.
                self.block = unsafe { resize(old, held, size) };
            }
            if gap > before {
                self.shift(kept, before, gap);
            }
            return self.write_header(gap, new_len);
        } else {
            self.block = allocate(size);
            // SAFETY: the new block has at least `HEADER + gap + kept` bytes, and the `kept` bytes after the old gap
            // are entries. The flags are written before anything reads them.
            unsafe {
                self.block.add(HEADER + gap).copy_from_nonoverlapping(old.add(HEADER + before), kept);
                self.write(0, if has_backlens { HAS_BACKLENS } else { 0 });
            }
            self.write_header(gap, new_len);
            self.set_count(count);
        }
        if held > 0 {
            // SAFETY: the old block was allocated with this size, and nothing points to it any more.
            unsafe { release(old, held) };
        }
    }

    /// Returns the block without freeing it.
    fn forget(self) -> NonNull<u8> {
        let block = self.block;
        std::mem::forget(self);
        block
    }

    /// Frees the gap once it is too large: about the size of the entries with backlens, or a quarter of it without.
    #[inline]
    pub(super) fn trim_gap(&mut self) {
        let (len, gap) = (self.len(), self.gap());
        if gap > if self.has_backlens() { len + 128 } else { len / 4 + 64 } {
            self.reallocate(0, len, len);
        }
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        let held = self.heap_bytes();
        if held > 0 {
            // SAFETY: this buffer owns the block, which was allocated with that size.
            unsafe { release(self.block, held) };
        }
    }
}

impl Relocate for Buffer {
    fn relocate(&mut self, mover: &mut Mover) {
        // SAFETY: this buffer owns the block, which was allocated with that size. The size is 0 for a static header.
        self.block = unsafe { relocate(self.block, self.heap_bytes(), mover) };
    }
}

impl Clone for Buffer {
    fn clone(&self) -> Self {
        let mut copy = Buffer::new(self.has_backlens());
        copy.splice(0, 0, self.entries());
        copy.set_count(self.count());
        copy
    }
}
