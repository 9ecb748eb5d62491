//! `Pair`: an entry in the table of a large hash or set. It stores a name, a value and an optional expiration time in
//! one block behind a single pointer. A set member is a name with an empty value.
//!
//! ```text
//! | expiration time, 6 bytes | sizes | name | value | 0 to 7 unused bytes
//! sizes: nnnnvvvv, the lengths of name and value up to 14
//!        15: the rest of the length follows in base 128, low bits first, name before value
//! ```
//!
//! The lowest bit of the pointer says whether the block starts with an expiration time (Unix milliseconds,
//! little-endian), so a short field without a TTL does not pay for one. Using one allocation where Redis uses three
//! accounts for most of the memory that a large hash saves.
//!
//! A long pair always has the bytes for an expiration time, all ones if there is none, so that setting a TTL never
//! copies it.

use super::block::{allocate, block_size, release, relocate};
use super::dict::Keyed;
use crate::memory::{Mover, Relocate, note_element};
use std::ptr::NonNull;

/// The latest expiration time of a field, in Unix milliseconds. Redis has the same limit.
pub const LATEST: i64 = (1 << 46) - 1;

/// A pair is *long* if its name and value exceed this many bytes. Its TTL can then be changed without allocating.
pub(super) const MAX_COPIED: usize = 256;

/// The stored expiration time of a long pair without a TTL.
const NEVER: i64 = (1 << (8 * TIME)) - 1;
/// The size of an expiration time in bytes.
const TIME: usize = 6;
/// The pointer tag of a block that starts with an expiration time.
const TIMED: usize = 1;
/// The smallest length that does not fit in its four bits.
const LONG: usize = 15;
/// The maximum size of the lengths: one byte, plus five for each length.
const SIZES: usize = 11;
/// Makes [`block_size`] add no spare capacity.
const EXACT: u32 = usize::BITS - 1;

/// A name, a value and an optional expiration time.
#[repr(transparent)]
pub struct Pair {
    word: NonNull<u8>,
}

// SAFETY: a pair is the only owner of its block.
unsafe impl Send for Pair {}
// SAFETY: as above; nothing changes through a shared reference.
unsafe impl Sync for Pair {}

/// The offsets of the parts of a block.
#[derive(Clone, Copy)]
struct Parts {
    name: usize,
    value: usize,
    end: usize,
}

/// Appends the remainder of a length that does not fit in its four bits.
#[cold]
#[inline(never)]
fn long_size(length: usize, sizes: &mut [u8; SIZES], used: &mut usize) {
    let mut rest = length - LONG;
    while rest > 0x7F {
        sizes[*used] = rest as u8 | 0x80;
        rest >>= 7;
        *used += 1;
    }
    sizes[*used] = rest as u8;
    *used += 1;
}

impl Pair {
    pub(super) fn new(name: &[u8], value: &[u8], expiry: Option<i64>) -> Self {
        let mut sizes = [0; SIZES];
        let mut used = 1;
        sizes[0] = (name.len().min(LONG) << 4 | value.len().min(LONG)) as u8;
        if name.len() >= LONG {
            long_size(name.len(), &mut sizes, &mut used);
        }
        if value.len() >= LONG {
            long_size(value.len(), &mut sizes, &mut used);
        }
        note_element(name.len() + value.len());
        let is_timed = expiry.is_some() || name.len() + value.len() > MAX_COPIED;
        let start = if is_timed { TIME } else { 0 };
        let block = allocate(block_size(start + used + name.len() + value.len(), EXACT));
        // SAFETY: the block has space for the expiration time, sizes, name and value. It is new, so no source overlaps
        // it.
        unsafe {
            block.add(start).write(sizes[0]);
            if used > 1 {
                block.add(start).copy_from_nonoverlapping(NonNull::from(&sizes).cast(), used);
            }
            let at = start + used;
            block.add(at).copy_from_nonoverlapping(NonNull::from(name).cast(), name.len());
            if !value.is_empty() {
                block.add(at + name.len()).copy_from_nonoverlapping(NonNull::from(value).cast(), value.len());
            }
        }
        let mut pair = Pair { word: block };
        if is_timed {
            pair.word = pair.word.map_addr(|address| address | TIMED);
            pair.write_expiry(expiry);
        }
        pair
    }

    #[inline(always)]
    fn block(&self) -> NonNull<u8> {
        // SAFETY: blocks are aligned to 4 bytes, so clearing the tag gives the block's address, which is not null.
        unsafe { NonNull::new_unchecked(self.word.as_ptr().map_addr(|address| address & !TIMED)) }
    }

    #[inline(always)]
    fn is_timed(&self) -> bool {
        self.word.addr().get() & TIMED != 0
    }

    /// Writes the expiration time of a pair that has the bytes for one.
    fn write_expiry(&mut self, expiry: Option<i64>) {
        let bytes = expiry.map_or(NEVER, |at| at.clamp(0, LATEST)).to_le_bytes();
        debug_assert!(self.is_timed());
        // SAFETY: the block of a tagged pair begins with `TIME` bytes for the expiration time.
        unsafe { self.block().copy_from_nonoverlapping(NonNull::from(&bytes).cast(), TIME) };
    }

    #[inline(always)]
    fn byte(&self, at: usize) -> usize {
        // SAFETY: this is called only for bytes of the sizes, which every block has.
        unsafe { self.block().add(at).read() as usize }
    }

    /// Decodes a length from its four bits `short` and, if needed, the bytes at `at`, which it advances.
    #[inline(always)]
    fn length(&self, short: usize, at: &mut usize) -> usize {
        if short < LONG { short } else { self.long(at) }
    }

    #[inline(never)]
    fn long(&self, at: &mut usize) -> usize {
        let (mut length, mut shift) = (0, 0);
        loop {
            let byte = self.byte(*at);
            length |= (byte & 0x7F) << shift;
            *at += 1;
            if byte <= 0x7F {
                return length + LONG;
            }
            shift += 7;
        }
    }

    #[inline(always)]
    fn parts(&self) -> Parts {
        let start = if self.is_timed() { TIME } else { 0 };
        let (first, mut at) = (self.byte(start), start + 1);
        let (name, value) = (self.length(first >> 4, &mut at), self.length(first & LONG, &mut at));
        Parts { name: at, value: at + name, end: at + name + value }
    }

    #[inline(always)]
    fn slice(&self, from: usize, to: usize) -> &[u8] {
        // SAFETY: this is called only for the name and the value, with offsets from the sizes. Both were written when
        // the block was created.
        unsafe { std::slice::from_raw_parts(self.block().add(from).as_ptr(), to - from) }
    }

    #[inline]
    pub(crate) fn value(&self) -> &[u8] {
        let parts = self.parts();
        self.slice(parts.value, parts.end)
    }

    /// The expiration time, in Unix milliseconds.
    #[inline]
    pub(crate) fn expiry(&self) -> Option<i64> {
        if !self.is_timed() {
            return None;
        }
        let mut bytes = [0; 8];
        // SAFETY: the block of a tagged pair begins with `TIME` bytes for the expiration time.
        unsafe { self.block().copy_to_nonoverlapping(NonNull::from(&mut bytes).cast(), TIME) };
        Some(i64::from_le_bytes(bytes)).filter(|&at| at != NEVER)
    }

    /// Replaces the value and keeps the expiration time. It works in place if the length is unchanged.
    pub(super) fn set_value(&mut self, value: &[u8]) {
        let parts = self.parts();
        if parts.end - parts.value == value.len() {
            // SAFETY: the lengths are equal, and `value` cannot overlap the block because `self` is borrowed
            // exclusively.
            unsafe {
                self.block().add(parts.value).copy_from_nonoverlapping(NonNull::from(value).cast(), value.len());
            }
        } else {
            *self = Pair::new(self.key(), value, self.expiry());
        }
    }

    /// Sets or clears the expiration time. It works in place if the pair is long, or if one time replaces another.
    pub(super) fn set_expiry(&mut self, expiry: Option<i64>) {
        match expiry {
            None if !self.is_timed() => {}
            Some(_) if self.is_timed() => self.write_expiry(expiry),
            None if self.key().len() + self.value().len() > MAX_COPIED => self.write_expiry(None),
            _ => *self = Pair::new(self.key(), self.value(), expiry),
        }
    }

    /// The size of the block.
    #[inline]
    pub(super) fn heap_bytes(&self) -> usize {
        block_size(self.parts().end, EXACT)
    }
}

impl Keyed for Pair {
    #[inline]
    fn key(&self) -> &[u8] {
        let first = self.byte(0);
        if !self.is_timed() && first < LONG << 4 && first & LONG < LONG {
            return self.slice(1, 1 + (first >> 4));
        }
        let parts = self.parts();
        self.slice(parts.name, parts.value)
    }
}

impl Relocate for Pair {
    fn relocate(&mut self, mover: &mut Mover) {
        let mark = self.word.addr().get() & TIMED;
        // SAFETY: this pair owns the block, which was allocated with that size.
        let block = unsafe { relocate(self.block(), self.heap_bytes(), mover) };
        self.word = block.map_addr(|address| address | mark);
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        // SAFETY: this pair owns the block, which was allocated with that size.
        unsafe { release(self.block(), self.heap_bytes()) };
    }
}

impl Clone for Pair {
    fn clone(&self) -> Self {
        Pair::new(self.key(), self.value(), self.expiry())
    }
}

impl std::fmt::Debug for Pair {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (self.key(), self.value(), self.expiry()).fmt(out)
    }
}
