//! What the table of a large hash or set holds: a name with its value and its expiry, in one block that one word names.
//! A set's members are names without values.
//!
//! ```text
//! | expiry, 6 bytes | sizes | name | value | 0 to 7 unused bytes
//! sizes: nnnnvvvv, name and value of up to 14 bytes; 15: what is more follows in base 128, name first, low bits first
//! ```
//! The lowest bit of the word says whether there is an expiry (milliseconds since 1970, little-endian). One block where
//! Redis makes three is most of what a large hash saves; a field that does not expire pays nothing for those that do.
//! A long pair always has the bytes for an expiry, all ones if there is none, so that a TTL never makes a copy of it.

use super::block::{allocate, release, relocate, roomy};
use super::dict::Keyed;
use crate::memory::{note_element, Mover, Relocate};
use std::ptr::NonNull;

/// The latest instant a field can expire at, in milliseconds since 1970: Redis takes no later one either.
pub const LATEST: i64 = (1 << 46) - 1;

/// A pair with more bytes of name and value than this gets or loses an expiry without allocating.
pub(super) const MAX_COPIED: usize = 256;

/// The stored expiry of a long pair that has none.
const NEVER: i64 = (1 << (8 * TIME)) - 1;
/// Bytes of an expiry.
const TIME: usize = 6;
/// The mark of an expiry.
const TIMED: usize = 1;
/// The first length that does not fit its half of a byte.
const LONG: usize = 15;
/// Room for sizes: a byte, and five for each length.
const SIZES: usize = 11;
/// Blocks are exact: see [`roomy`].
const EXACT: u32 = usize::BITS - 1;

/// Name, value and expiry.
#[repr(transparent)]
pub struct Pair {
    word: NonNull<u8>,
}

// SAFETY: a pair owns its block alone.
unsafe impl Send for Pair {}
// SAFETY: as above; nothing changes through a shared reference.
unsafe impl Sync for Pair {}

/// Where the parts of a block stand.
#[derive(Clone, Copy)]
struct Parts {
    name: usize,
    value: usize,
    end: usize,
}

/// Appends what is left of a length that does not fit its half of the first byte.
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
        let block = allocate(roomy(start + used + name.len() + value.len(), EXACT));
        // SAFETY: the block has room for the expiry and the three parts, and is new: none of them is in it.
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
            pair.stamp(expiry);
        }
        pair
    }

    #[inline(always)]
    fn block(&self) -> NonNull<u8> {
        // SAFETY: blocks lie at fours, so that what remains without the mark is the block's address, which is not 0.
        unsafe { NonNull::new_unchecked(self.word.as_ptr().map_addr(|address| address & !TIMED)) }
    }

    #[inline(always)]
    fn is_timed(&self) -> bool {
        self.word.addr().get() & TIMED != 0
    }

    /// Writes the expiry of a pair that has the bytes for one.
    fn stamp(&mut self, expiry: Option<i64>) {
        let bytes = expiry.map_or(NEVER, |at| at.clamp(0, LATEST)).to_le_bytes();
        debug_assert!(self.is_timed());
        // SAFETY: the block of a pair that is marked begins with `TIME` bytes for it.
        unsafe { self.block().copy_from_nonoverlapping(NonNull::from(&bytes).cast(), TIME) };
    }

    #[inline(always)]
    fn byte(&self, at: usize) -> usize {
        // SAFETY: called for bytes of the sizes alone, which every block has.
        unsafe { self.block().add(at).read() as usize }
    }

    /// The length of which its half of the first byte says `short`; what follows it is at `at`, which moves on.
    #[inline(always)]
    fn length(&self, short: usize, at: &mut usize) -> usize {
        if short < LONG {
            short
        } else {
            self.long(at)
        }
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
        // SAFETY: called for name and value alone, as the sizes tell of them; they were written when the block was made.
        unsafe { std::slice::from_raw_parts(self.block().add(from).as_ptr(), to - from) }
    }

    #[inline]
    pub(crate) fn value(&self) -> &[u8] {
        let parts = self.parts();
        self.slice(parts.value, parts.end)
    }

    /// When it expires, in milliseconds since 1970.
    #[inline]
    pub(crate) fn expiry(&self) -> Option<i64> {
        if !self.is_timed() {
            return None;
        }
        let mut bytes = [0; 8];
        // SAFETY: the block of a pair that is marked begins with `TIME` bytes of it.
        unsafe { self.block().copy_to_nonoverlapping(NonNull::from(&mut bytes).cast(), TIME) };
        Some(i64::from_le_bytes(bytes)).filter(|&at| at != NEVER)
    }

    /// Gives it another value: in place if it is as long as the old one. The expiry stays.
    pub(super) fn set_value(&mut self, value: &[u8]) {
        let parts = self.parts();
        if parts.end - parts.value == value.len() {
            // SAFETY: as many bytes as the value has; `value` is from elsewhere, since `self` is borrowed exclusively.
            unsafe {
                self.block().add(parts.value).copy_from_nonoverlapping(NonNull::from(value).cast(), value.len());
            }
        } else {
            *self = Pair::new(self.key(), value, self.expiry());
        }
    }

    /// Sets or takes off the expiry: in place if the pair is long, or has one before and after.
    pub(super) fn set_expiry(&mut self, expiry: Option<i64>) {
        match expiry {
            None if !self.is_timed() => {}
            Some(_) if self.is_timed() => self.stamp(expiry),
            None if self.key().len() + self.value().len() > MAX_COPIED => self.stamp(None),
            _ => *self = Pair::new(self.key(), self.value(), expiry),
        }
    }

    /// Bytes of its block.
    #[inline]
    pub(super) fn heap_bytes(&self) -> usize {
        roomy(self.parts().end, EXACT)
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
        // SAFETY: the block is this pair's own and was allocated with that size.
        let block = unsafe { relocate(self.block(), self.heap_bytes(), mover) };
        self.word = block.map_addr(|address| address | mark);
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        // SAFETY: the block is this pair's own and was allocated with that size.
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
