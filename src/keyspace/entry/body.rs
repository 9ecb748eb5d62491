//! Encodes the value of an entry, which is the single allocation that holds a key and its value, and the varint lengths
//! in it. The parent module has the layout.
//!
//! A [`Body`] reports its encoded size before it is written, so that the entry can be allocated or reused first.
//! Integers and short strings are stored inline. A body for another value may own memory, and must then be written
//! exactly once.

use super::{BUFFER, EMBEDDED, HASH, LIST, POINTER, SET, SHORT, SHORT_MAX, SORTED_SET, STORED, STREAM, Stored};
use crate::bytes::copy_bytes;
use crate::bytes::number::parse_i64;
use crate::keyspace::{Str, Value};
use std::mem::{MaybeUninit, size_of};

/// A value that is ready to be written into a block.
#[derive(Clone, Copy)]
pub(in crate::keyspace) enum Body<'b> {
    Int(i64),
    /// A string, of any length.
    Text(&'b [u8]),
    /// The kind and the raw bytes of an aggregate, or of a pointer to a box. The bytes own memory, so they must be
    /// written into exactly one entry.
    Owner(u8, &'b [MaybeUninit<u8>]),
    /// Keep the entry's current value.
    Kept,
}

const OWNER_BYTES: usize = if EMBEDDED > size_of::<Stored>() { EMBEDDED } else { size_of::<Stored>() };

/// Temporary storage for a value that a [`Body`] borrows.
pub(in crate::keyspace) struct Scratch {
    short: Box<[u8]>,
    owner: [MaybeUninit<u8>; OWNER_BYTES],
}

impl Scratch {
    pub(in crate::keyspace) fn new() -> Self {
        Scratch { short: Box::default(), owner: [MaybeUninit::uninit(); OWNER_BYTES] }
    }

    /// Takes ownership of a value.
    fn own<T>(&mut self, kind: u8, value: T) -> Body<'_> {
        let bytes = &mut self.owner[..size_of::<T>()];
        // SAFETY: `bytes` is exactly as long as `T`.
        unsafe { bytes.as_mut_ptr().cast::<T>().write_unaligned(value) };
        Body::Owner(kind, bytes)
    }
}

/// The encoded size of an integer. It is at least 3, so that the eight bytes that end with it are always inside the
/// block.
#[inline]
pub(super) fn width(number: i64) -> usize {
    let bits = 65 - (number ^ number >> 63).leading_zeros() as usize;
    bits.div_ceil(8).max(3)
}

/// The encoded size of a length.
pub(super) fn length_size(mut length: usize) -> usize {
    let mut size = 1;
    while length > 0x7F {
        length >>= 7;
        size += 1;
    }
    size
}

/// Writes the length of `bytes`, followed by `bytes`.
///
/// # Safety
/// `at` must be valid for writing both, and must not overlap `bytes`.
pub(super) unsafe fn write_bytes(mut at: *mut u8, bytes: &[u8]) {
    let mut length = bytes.len();
    // SAFETY: the caller provides `length_size` bytes for the length, plus space for the bytes.
    unsafe {
        while length > 0x7F {
            at.write(length as u8 | 0x80);
            at = at.add(1);
            length >>= 7;
        }
        at.write(length as u8);
        copy_bytes(bytes.as_ptr(), at.add(1), bytes.len());
    }
}

/// Reads a length. Returns its value and its encoded size.
///
/// # Safety
/// `at` must point to a length that [`write_bytes`] wrote.
#[inline(always)]
pub(super) unsafe fn read_length(at: *const u8) -> (usize, usize) {
    // SAFETY: a length has at least one byte.
    match unsafe { at.read() } {
        length @ ..=0x7F => (length as usize, 1),
        // SAFETY: guaranteed by the caller.
        _ => unsafe { read_long(at) },
    }
}

/// The slow path of [`read_length`], for lengths of any size.
///
/// # Safety
/// The same as for [`read_length`].
#[cold]
#[inline(never)]
unsafe fn read_long(at: *const u8) -> (usize, usize) {
    let (mut length, mut size) = (0, 0);
    loop {
        // SAFETY: a length has at least one byte, and each byte with its high bit set is followed by another.
        let byte = unsafe { at.add(size).read() };
        length |= ((byte & 0x7F) as usize) << (7 * size);
        size += 1;
        if byte <= 0x7F {
            return (length, size);
        }
    }
}

impl<'b> Body<'b> {
    /// The most compact form of a string.
    #[inline]
    pub(in crate::keyspace) fn string(bytes: &'b [u8]) -> Self {
        match bytes {
            // Only a string that starts like a number needs to be parsed.
            [b'-' | b'0'..=b'9', ..] => parse_i64(bytes).map_or(Body::Text(bytes), Body::Int),
            _ => Body::Text(bytes),
        }
    }

    /// Converts a value. The result must be written into an entry, or the value's memory leaks.
    pub(in crate::keyspace) fn value(value: Value, scratch: &'b mut Scratch) -> Self {
        match value {
            Value::Str(Str::Int(number)) => Body::Int(number),
            Value::Str(Str::Fixed(bytes)) if bytes.len() <= SHORT_MAX => {
                scratch.short = bytes;
                Body::Text(&scratch.short)
            }
            Value::Str(Str::Fixed(bytes)) => Body::buffer(bytes.into_vec(), scratch),
            Value::Str(Str::Growing(bytes)) => Body::buffer(bytes, scratch),
            Value::List(list) => scratch.own(LIST, list),
            Value::Hash(hash) => scratch.own(HASH, hash),
            Value::Set(set) => scratch.own(SET, set),
            Value::SortedSet(set) => scratch.own(SORTED_SET, set),
            Value::Stream(stream) => scratch.own(STREAM, Box::into_raw(stream)),
            #[cfg(feature = "json")]
            Value::Json(document) => scratch.own(super::JSON, Box::into_raw(document)),
            Value::Stored(reference) => scratch.own(STORED, Stored { reference, cached: None }),
        }
    }

    /// A string in its own buffer. The result must be written into an entry, or the buffer leaks.
    pub(super) fn buffer(bytes: Vec<u8>, scratch: &'b mut Scratch) -> Self {
        scratch.own(BUFFER, Box::into_raw(Box::new(bytes)))
    }

    /// Its kind and its encoded size.
    #[inline]
    pub(super) fn shape(self) -> (u8, usize) {
        match self {
            Body::Int(number) => (width(number) as u8, width(number)),
            Body::Text(bytes) if bytes.len() <= SHORT_MAX => (SHORT, length_size(bytes.len()) + bytes.len()),
            Body::Text(_) => (BUFFER, POINTER),
            Body::Owner(kind, bytes) => (kind, bytes.len()),
            Body::Kept => (0, 0),
        }
    }

    /// Writes the encoded value.
    ///
    /// # Safety
    /// `at` must be valid for writing the size that [`Body::shape`] returns, and must not overlap the bytes of a string.
    pub(super) unsafe fn write(self, at: *mut u8) {
        // SAFETY: each kind writes exactly the size that `shape` returns.
        unsafe {
            match self {
                Body::Int(number) => copy_bytes(number.to_le_bytes().as_ptr(), at, width(number)),
                Body::Text(bytes) if bytes.len() <= SHORT_MAX => write_bytes(at, bytes),
                Body::Text(bytes) => at.cast::<*mut Vec<u8>>().write_unaligned(Box::into_raw(Box::new(bytes.to_vec()))),
                Body::Owner(_, bytes) => at.copy_from_nonoverlapping(bytes.as_ptr().cast(), bytes.len()),
                Body::Kept => {}
            }
        }
    }
}
