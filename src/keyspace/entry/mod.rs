//! An entry: a key with its value, expiry and access data, in one block of memory behind a thin pointer. This keeps
//! hash table buckets as small as possible, and puts the value within a cache line of its key.
//!
//! ```text
//! head, 4 bytes          expiry, 8 bytes       key               value
//! access << 8 | flags    only if flagged       length, bytes     by kind:
//!                                                integer        3 to 8 bytes, little-endian
//!                                                short string   length, bytes
//!                                                aggregate      the struct itself, a few unaligned bytes
//!                                                stored         reference, pointer to the cached value
//!                                                other          pointer to a box
//! ```
//!
//! Lengths are varints: 7 bits per byte, least significant first, with the high bit set if another byte follows.
//! Nothing after the head is aligned. A block is rounded up to the allocator's size class, and a new value in the same
//! class is written in place. All of the keyspace's manual memory management is in this module.

mod body;
mod stored;
mod string;
mod typed;
#[cfg(test)]
mod tests;

pub(super) use body::{Body, Scratch};
pub use string::StringMut;

use super::value::{StrRef, ValueRef};
use super::{STORES_VALUES, Str, Value};
use crate::bytes::copy_bytes;
use crate::memory::{Mover, Relocate};
use crate::structures::dict::Keyed;
use crate::structures::hash::Hash;
#[cfg(feature = "json")]
use crate::structures::json::Document;
use crate::structures::list::List;
use crate::structures::set::Set;
use crate::structures::sorted_set::SortedSet;
use crate::structures::stream::Stream;
use body::{length_size, read_length, write_bytes};
use std::alloc::{Layout, alloc, dealloc, handle_alloc_error, realloc};
use std::mem::{ManuallyDrop, align_of, size_of};
use std::ptr::{self, NonNull};
use stored::Stored;

/// The deadline of a key that does not expire.
pub(crate) const NEVER: i64 = i64::MAX;

/// The deadline of a key that expires at `i64::MAX`, since that value is taken by [`NEVER`].
pub(crate) const LAST: i64 = NEVER - 1;

/// The 24 bits of access data.
pub(crate) const ACCESS_MASK: u32 = 0xFF_FFFF;

/// The longest string that is stored in its entry's block, in bytes. A longer one gets its own buffer, which keeps it
/// cheap to move the entry's parts and adds little overhead at that size. A string that was modified in place also gets
/// a buffer, to grow in. Redis calls a string in a buffer `raw`.
const SHORT_MAX: usize = 4096;

/// The mask of the value's kind in the flags. The kind of an integer is its size in bytes, from 3 to 8.
const KIND: u8 = 15;
const SHORT: u8 = 0;
const STORED: u8 = 1;
const BUFFER: u8 = 9;
const LIST: u8 = 10;
const HASH: u8 = 11;
const SET: u8 = 12;
const SORTED_SET: u8 = 13;
const STREAM: u8 = 14;
#[cfg(feature = "json")]
const JSON: u8 = 15;

/// The flag of a key that has an expiry.
const EXPIRES: u8 = 16;

/// The flags of a paged key's copy, and of one that has been used again. Both are cleared before any write.
pub(super) const COPY: u8 = 32;
pub(super) const REUSED: u8 = 64;

const HEAD: usize = size_of::<u32>();
const POINTER: usize = size_of::<*mut u8>();

/// The size of an aggregate's struct, which is stored in the block.
const EMBEDDED: usize = size_of::<List>();

const _: () = {
    assert!(size_of::<Hash>() == EMBEDDED && size_of::<Set>() == EMBEDDED && size_of::<SortedSet>() == EMBEDDED);
    assert!(align_of::<List>() == 1 && align_of::<Hash>() == 1);
    assert!(align_of::<Set>() == 1 && align_of::<SortedSet>() == 1);
};

/// A key with its value, expiry and access data.
///
/// Invariant: the pointer is to a block from `alloc(layout(size))`, where `size` is [`class`] of the bytes in use.
/// Those are the head, the expiry if flagged, the key and the value, as drawn in the module documentation, and all are
/// initialized. The entry is the only owner of the block and of the value's memory. It needs no alignment, so that another
/// entry's block can hold it.
#[repr(C, packed)]
pub struct Entry(NonNull<u8>);

/// The offsets of the parts of a block, in bytes.
#[derive(Clone, Copy)]
struct Parts {
    /// The key's length.
    key: usize,
    /// The key's bytes.
    name: usize,
    value: usize,
}

/// The size class of a block of `bytes`: the usable size that the allocator provides for it. dlmalloc, the allocator in
/// WebAssembly, adds a header of one word and rounds up to a multiple of two words, with a minimum of four.
fn class(bytes: usize) -> usize {
    const WORD: usize = size_of::<usize>();
    (bytes + WORD).next_multiple_of(2 * WORD).max(4 * WORD) - WORD
}

#[inline(never)]
fn layout(size: usize) -> Layout {
    Layout::from_size_align(size, HEAD).expect("smaller than memory")
}

fn key_at(deadline: i64) -> usize {
    HEAD + if deadline != NEVER { size_of::<i64>() } else { 0 }
}

impl Entry {
    /// Creates an entry that holds `body` and expires at `deadline`.
    pub(super) fn new(key: &[u8], body: Body, deadline: i64, access: u32) -> Self {
        crate::memory::note_name(key.len());
        let key_at = key_at(deadline);
        let value_at = key_at + length_size(key.len()) + key.len();
        let (flags, size) = body.shape();
        let layout = layout(class(value_at + size));
        // SAFETY: a size class is never zero.
        let Some(block) = NonNull::new(unsafe { alloc(layout) }) else { handle_alloc_error(layout) };
        let at = block.as_ptr();
        // SAFETY: the size computed above covers the key and the value. The head and the expiry are written below.
        unsafe {
            write_bytes(at.add(key_at), key);
            body.write(at.add(value_at));
        }
        let mut entry = Entry(block);
        entry.write_head(access << 8, flags, deadline);
        entry
    }

    /// Writes the head and the expiry. The block's layout must match `flags` and `deadline`.
    #[inline]
    fn write_head(&mut self, access: u32, flags: u8, deadline: i64) {
        let expires = if deadline != NEVER { EXPIRES } else { 0 };
        self.set_head(access & !0xFF | (flags | expires) as u32);
        if expires != 0 {
            // SAFETY: a flagged expiry follows the head.
            unsafe { self.at(HEAD).cast::<i64>().write_unaligned(deadline) };
        }
    }

    /// The address at `offset` in the block.
    ///
    /// # Safety
    /// `offset` must be inside the block, or at its end.
    #[inline(always)]
    unsafe fn at(&self, offset: usize) -> *mut u8 {
        // SAFETY: guaranteed by the caller.
        unsafe { self.0.as_ptr().add(offset) }
    }

    #[inline(always)]
    fn head(&self) -> u32 {
        // SAFETY: a block begins with its head, and is aligned for it.
        unsafe { self.0.cast::<u32>().read() }
    }

    #[inline(always)]
    fn set_head(&mut self, head: u32) {
        // SAFETY: a block begins with its head, and is aligned for it.
        unsafe { self.0.cast::<u32>().write(head) };
    }

    #[inline(always)]
    fn kind(&self) -> u8 {
        self.head() as u8 & KIND
    }

    #[inline(always)]
    pub(super) fn has(&self, flag: u8) -> bool {
        self.head() as u8 & flag != 0
    }

    #[inline(never)]
    fn parts(&self) -> Parts {
        self.parts_inlined()
    }

    /// The inlined version of [`Entry::parts`], for hot paths.
    #[inline(always)]
    fn parts_inlined(&self) -> Parts {
        let key = if self.has(EXPIRES) { HEAD + size_of::<i64>() } else { HEAD };
        // SAFETY: the key's length is stored at this offset.
        let (length, size) = unsafe { read_length(self.at(key)) };
        Parts { key, name: key + size, value: key + size + length }
    }

    /// The size of the value, which is at offset `value` in the block.
    #[inline]
    fn value_size(&self, value: usize) -> usize {
        match self.kind() {
            SHORT => {
                // SAFETY: a short string begins with its length.
                let (length, size) = unsafe { read_length(self.at(value)) };
                length + size
            }
            BUFFER | STREAM.. => POINTER,
            LIST.. => EMBEDDED,
            STORED if STORES_VALUES => size_of::<Stored>(),
            width => width as usize,
        }
    }

    /// How many bytes of its block are in use.
    fn used(&self) -> usize {
        let value = self.parts().value;
        value + self.value_size(value)
    }

    /// The size of its block, as requested from the allocator.
    pub(crate) fn block_bytes(&self) -> usize {
        class(self.used())
    }

    /// The address of a value whose kind is [`BUFFER`] or above: in the block for an aggregate, otherwise in its box.
    #[inline(never)]
    fn address(&self) -> *mut u8 {
        let kind = self.kind();
        debug_assert!(kind >= BUFFER);
        // SAFETY: the value's offset is inside the block, and a boxed kind stores a pointer there.
        unsafe {
            let at = self.at(self.parts().value);
            match kind {
                BUFFER | STREAM.. => at.cast::<*mut u8>().read_unaligned(),
                _ => at,
            }
        }
    }

    /// The buffer of a string of kind [`BUFFER`].
    fn buffer_mut(&mut self) -> &mut Vec<u8> {
        debug_assert!(self.kind() == BUFFER);
        // SAFETY: for this kind the box holds a vector, which only this entry owns.
        unsafe { &mut *self.address().cast() }
    }

    /// The buffer of its string, if it has one.
    pub(crate) fn buffer(&self) -> Option<&Vec<u8>> {
        let holder = self.cached().unwrap_or(self);
        // SAFETY: for this kind the box holds a vector, which only this entry owns.
        (holder.kind() == BUFFER).then(|| unsafe { &*holder.address().cast() })
    }

    /// The address of its block.
    pub(super) fn block_address(&self) -> *const u8 {
        self.0.as_ptr()
    }

    /// Reads the key from a heap block that begins with `bytes`, on the assumption that the block is an entry.
    pub(super) fn key_in(bytes: &[u8]) -> Option<&[u8]> {
        let at = HEAD + if bytes.first()? & EXPIRES != 0 { size_of::<i64>() } else { 0 };
        let (mut length, mut size) = (0, 0);
        loop {
            let byte = *bytes.get(at + size)?;
            length |= ((byte & 0x7F) as usize) << (7 * size);
            size += 1;
            match byte {
                ..=0x7F => break,
                _ if size == 4 => return None,
                _ => {}
            }
        }
        bytes.get(at + size..(at + size).checked_add(length)?)
    }

    /// The key's name.
    pub fn key(&self) -> &[u8] {
        self.key_of(self.parts())
    }

    #[inline(always)]
    fn key_of(&self, parts: Parts) -> &[u8] {
        // SAFETY: the key's bytes are stored at this offset, and live as long as the block.
        unsafe { std::slice::from_raw_parts(self.at(parts.name), parts.value - parts.name) }
    }

    /// Its value, if that is a string.
    #[inline(always)]
    pub(super) fn string(&self) -> Option<StrRef<'_>> {
        let (value, kind) = (self.parts_inlined().value, self.kind());
        // SAFETY: the kind describes the bytes at the value's offset. The eight bytes that end with an integer are
        // inside the block, because it has at least three and the head and the key's length precede it. A box lives as
        // long as the entry, and is borrowed with it.
        unsafe {
            let at = self.at(value);
            Some(match kind {
                SHORT => {
                    let (length, size) = read_length(at);
                    StrRef::Bytes(std::slice::from_raw_parts(at.add(size), length))
                }
                BUFFER => StrRef::Bytes(&*self.address().cast::<Vec<u8>>()),
                LIST.. => return None,
                STORED if STORES_VALUES => return self.cached_string(),
                width => {
                    let width = width as usize;
                    let bytes = at.add(width).sub(8).cast::<[u8; 8]>().read();
                    StrRef::Int(i64::from_le_bytes(bytes) >> (64 - 8 * width))
                }
            })
        }
    }

    #[inline(never)]
    fn cached_string(&self) -> Option<StrRef<'_>> {
        self.cached()?.string()
    }

    /// Its value, or its reference if the value is not loaded.
    pub fn value(&self) -> ValueRef<'_> {
        if let Some(string) = self.string() {
            return ValueRef::Str(string);
        }
        if let Some(reference) = self.reference() {
            return self.cached().map_or(ValueRef::Stored(reference), Entry::value);
        }
        let at = self.address();
        // SAFETY: the value has the type that its kind names, lives as long as the entry, and is borrowed with it.
        unsafe {
            match self.kind() {
                LIST => ValueRef::List(&*at.cast()),
                HASH => ValueRef::Hash(&*at.cast()),
                SET => ValueRef::Set(&*at.cast()),
                SORTED_SET => ValueRef::SortedSet(&*at.cast()),
                #[cfg(feature = "json")]
                JSON => ValueRef::Json(&*at.cast()),
                _ => ValueRef::Stream(&*at.cast()),
            }
        }
    }

    /// Its value for writing, if that is a string.
    #[inline]
    pub(super) fn string_mut(&mut self) -> Option<StringMut<'_>> {
        (self.kind() <= BUFFER && self.reference().is_none()).then(|| StringMut::new(self))
    }

    /// The value's encoding, as OBJECT ENCODING reports it.
    pub fn encoding(&self) -> &'static str {
        match self.kind() {
            BUFFER => "raw",
            _ => self.value().encoding(),
        }
    }

    /// The expiry time in milliseconds since 1970, or [`NEVER`].
    #[inline]
    pub(crate) fn deadline(&self) -> i64 {
        match self.has(EXPIRES) {
            // SAFETY: a flagged expiry follows the head.
            true => unsafe { self.at(HEAD).cast::<i64>().read_unaligned() },
            false => NEVER,
        }
    }

    /// The expiry time in milliseconds since 1970, if there is one.
    pub fn expire_at(&self) -> Option<i64> {
        match self.deadline() {
            NEVER => None,
            LAST => Some(i64::MAX),
            at => Some(at),
        }
    }

    /// Its 24 bits of LRU or LFU data. See [`super::access`].
    #[inline(always)]
    pub fn access(&self) -> u32 {
        self.head() >> 8
    }

    /// Replaces the access data by the low 24 bits of `access`.
    #[inline]
    pub(crate) fn set_access(&mut self, access: u32) {
        self.set_head(access << 8 | self.head() & 0xFF);
    }

    /// Sets the expiry time, or removes it with [`NEVER`]. Adding or removing an expiry moves the rest of the block.
    pub(crate) fn set_deadline(&mut self, deadline: i64) {
        self.set(Body::Kept, deadline);
    }

    /// Replaces the value and the deadline. Returns the old value if it owned memory outside the block. Allocates only
    /// if the block's size changes, or a string needs a buffer of another size.
    pub(super) fn set(&mut self, body: Body, deadline: i64) -> Option<Value> {
        let (mut flags, size) = body.shape();
        let body = match body {
            Body::Text(bytes) if flags == BUFFER && self.rewrite(bytes) => Body::Kept,
            body => body,
        };
        let keeps = matches!(body, Body::Kept);
        let Parts { key, value, .. } = self.parts_inlined();
        let end = value + self.value_size(value);
        let (new, kept, size) = match keeps {
            true => (key_at(deadline), end - key, 0),
            false => (key_at(deadline), value - key, size),
        };
        let sizes = (class(end), class(new + kept + size));
        // Both layouts are computed before anything is modified, so that nothing below can panic.
        let change = (new != key || sizes.0 != sizes.1).then(|| (layout(sizes.0), layout(sizes.1)));
        // SAFETY: `kept` covers the key, and also the value unless it is replaced. The new value, head and expiry are
        // written before the entry is read again, and a detached value is overwritten.
        let old = unsafe {
            let old = if keeps { None } else { self.detach() };
            if let Some((before, after)) = change {
                self.reshape(before, after, key, new, kept);
            }
            body.write(self.at(new + kept));
            old
        };
        if keeps {
            flags = self.head() as u8 & !EXPIRES;
        }
        self.write_head(self.head(), flags, deadline);
        old
    }

    /// Replaces a short string and the deadline in place, if the block keeps its layout. Returns whether it did.
    /// Most writes take this path, which is cheaper than [`Entry::set`].
    #[inline(always)]
    pub(super) fn overwrite(&mut self, body: Body, deadline: i64) -> bool {
        let Body::Text(bytes) = body else { return false };
        if bytes.len() > 0x7F || self.head() as u8 != if deadline == NEVER { SHORT } else { SHORT | EXPIRES } {
            return false;
        }
        let value = self.parts_inlined().value;
        // SAFETY: a short string begins with its length, which has at least one byte.
        let held = unsafe { self.at(value).read() } as usize;
        let fits = held <= 0x7F && class(value + 1 + held) == class(value + 1 + bytes.len());
        if fits {
            // SAFETY: a block is as large as its class, which is that of the new length. A flagged expiry follows the head.
            unsafe {
                if deadline != NEVER {
                    self.at(HEAD).cast::<i64>().write_unaligned(deadline);
                }
                self.at(value).write(bytes.len() as u8);
                copy_bytes(bytes.as_ptr(), self.at(value + 1), bytes.len());
            }
        }
        fits
    }

    /// Writes a long string into the existing buffer, if there is one of about the right size. Returns whether it did.
    fn rewrite(&mut self, bytes: &[u8]) -> bool {
        let fits = self.kind() == BUFFER
            && self
                .buffer()
                .is_some_and(|buffer| (bytes.len()..bytes.len() + bytes.len() / 8).contains(&buffer.capacity()));
        if fits {
            let buffer = self.buffer_mut();
            buffer.clear();
            buffer.extend_from_slice(bytes);
        }
        fits
    }

    /// Resizes the block, and moves `kept` bytes in it from offset `from` to offset `to`.
    ///
    /// # Safety
    /// `old` must be the block's layout, and `new` that of a size class. `from + kept` must be within the old size, and
    /// `to + kept` within the new one. The caller must then write the parts before and after the kept bytes.
    unsafe fn reshape(&mut self, old: Layout, new: Layout, from: usize, to: usize, kept: usize) {
        // SAFETY: the bytes are moved while the block has the larger of the two sizes, which contains both ranges.
        unsafe {
            if new.size() > old.size() {
                self.resize(old, new);
            }
            if from != to {
                ptr::copy(self.at(from), self.at(to), kept);
            }
            if new.size() < old.size() {
                self.resize(old, new);
            }
        }
    }

    /// # Safety
    /// As for [`Entry::reshape`].
    #[cold]
    unsafe fn resize(&mut self, old: Layout, new: Layout) {
        // SAFETY: the block was allocated with `old`, a size class is never zero, and the size of a `Layout` is valid.
        let block = unsafe { realloc(self.0.as_ptr(), old, new.size()) };
        self.0 = NonNull::new(block).unwrap_or_else(|| handle_alloc_error(new));
    }

    /// Takes out the value, if it owns memory outside the block.
    ///
    /// # Safety
    /// The caller must overwrite the value, or free the block, before the entry is used again or dropped.
    unsafe fn detach(&self) -> Option<Value> {
        let kind = self.kind();
        if let Some(reference) = self.reference() {
            // SAFETY: the cached value is not used again.
            drop(self.cached().map(|cached| unsafe { ptr::read(cached) }));
            return Some(Value::Stored(reference));
        }
        if kind < BUFFER {
            return None;
        }
        let at = self.address();
        // SAFETY: the value has the type that its kind names, is boxed if the kind is, and is not used again.
        unsafe {
            Some(match kind {
                BUFFER => Value::Str(Str::Growing(*Box::from_raw(at.cast()))),
                LIST => Value::List(at.cast::<List>().read()),
                HASH => Value::Hash(at.cast::<Hash>().read()),
                SET => Value::Set(at.cast::<Set>().read()),
                SORTED_SET => Value::SortedSet(at.cast::<SortedSet>().read()),
                #[cfg(feature = "json")]
                JSON => Value::Json(Box::from_raw(at.cast::<Document>())),
                _ => Value::Stream(Box::from_raw(at.cast::<Stream>())),
            })
        }
    }

    /// Frees the block. Returns the value if it owns memory outside the block.
    fn free(self) -> Option<Value> {
        let entry = ManuallyDrop::new(self);
        let layout = layout(entry.block_bytes());
        // SAFETY: the block was allocated with this layout, and is freed right after its value is detached. The entry
        // is not dropped.
        unsafe {
            let value = entry.detach();
            dealloc(entry.0.as_ptr(), layout);
            value
        }
    }

    /// Returns its value or its reference, and frees the rest.
    pub(crate) fn into_value(self) -> Value {
        match self.kind() {
            STORED | BUFFER.. => self.free().expect("such a value owns more"),
            _ => self.to_value(),
        }
    }

    /// A deep copy of the entry, without a cached value.
    pub(super) fn copy(&self) -> Entry {
        let mut scratch = Scratch::new();
        let body = match (self.reference(), self.string()) {
            (Some(reference), _) => Body::value(Value::Stored(reference), &mut scratch),
            (_, Some(StrRef::Int(number))) => Body::Int(number),
            (_, Some(StrRef::Bytes(bytes))) if self.kind() == SHORT => Body::Text(bytes),
            _ => Body::value(self.to_value(), &mut scratch),
        };
        Entry::new(self.key(), body, self.deadline(), self.access())
    }

    /// A copy of its value.
    pub fn to_value(&self) -> Value {
        match self.value() {
            ValueRef::Str(StrRef::Int(number)) => Value::Str(Str::Int(number)),
            ValueRef::Str(StrRef::Bytes(bytes)) if self.kind() == BUFFER => Value::Str(Str::Growing(bytes.to_vec())),
            ValueRef::Str(StrRef::Bytes(bytes)) => Value::Str(Str::Fixed(bytes.into())),
            ValueRef::List(list) => Value::List(list.clone()),
            ValueRef::Hash(hash) => Value::Hash(hash.clone()),
            ValueRef::Set(set) => Value::Set(set.clone()),
            ValueRef::SortedSet(set) => Value::SortedSet(set.clone()),
            ValueRef::Stream(stream) => Value::Stream(Box::new(stream.if_built().clone())),
            #[cfg(feature = "json")]
            ValueRef::Json(document) => Value::Json(Box::new(document.clone())),
            ValueRef::Stored(_) => stored::not_loaded(),
        }
    }
}

impl Relocate for Entry {
    fn relocate(&mut self, mover: &mut Mover) {
        let kind = self.kind();
        if kind >= BUFFER {
            let at = self.address();
            // SAFETY: the value has the type that its kind names, and only this entry owns it. A boxed value was
            // allocated as a `Box`, and its new address replaces the old one.
            unsafe {
                match kind {
                    BUFFER => mover.vector(&mut *at.cast::<Vec<u8>>()),
                    LIST => (*at.cast::<List>()).relocate(mover),
                    HASH => (*at.cast::<Hash>()).relocate(mover),
                    SET => (*at.cast::<Set>()).relocate(mover),
                    SORTED_SET => (*at.cast::<SortedSet>()).relocate(mover),
                    #[cfg(feature = "json")]
                    JSON => (*at.cast::<Document>()).relocate(mover),
                    _ if cfg!(feature = "streams") => (*at.cast::<Stream>()).relocate(mover),
                    _ => {}
                }
                let held = match kind {
                    BUFFER => Some(Layout::new::<Vec<u8>>()),
                    STREAM => Some(Layout::new::<Stream>()),
                    #[cfg(feature = "json")]
                    JSON => Some(Layout::new::<Document>()),
                    _ => None,
                };
                if let (Some(layout), Some(mut block)) = (held, NonNull::new(at)) {
                    mover.block(&mut block, layout);
                    self.at(self.parts().value).cast::<*mut u8>().write_unaligned(block.as_ptr());
                }
            }
        }
        if let Some(cached) = self.cached_mut() {
            cached.relocate(mover);
        }
        if mover.is_near(self.0.as_ptr()) {
            let (layout, mut block) = (layout(self.block_bytes()), self.0);
            // SAFETY: the block was allocated with this layout, and only this entry owns it.
            unsafe { mover.block(&mut block, layout) };
            self.0 = block;
        }
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        // SAFETY: `self` is not used again, so the block is freed exactly once, through the copy.
        drop(unsafe { ptr::read(self) }.free());
    }
}

impl std::fmt::Debug for Entry {
    fn fmt(&self, formatter: &mut std::fmt::Formatter) -> std::fmt::Result {
        write!(formatter, "{:?}: {:?} until {:?}", self.key(), self.value(), self.expire_at())
    }
}

impl Keyed for Entry {
    #[inline(always)]
    fn key(&self) -> &[u8] {
        self.key_of(self.parts_inlined())
    }
}
