//! Converts between UTF-8 and the two encodings of JavaScript strings, UTF-16 and Latin-1, with SIMD for runs of ASCII.
//!
//! Node 20 copies UTF-16 quickly, but takes several nanoseconds per character to encode or decode UTF-8 that is not ASCII.
//! `js/engine/node-text.ts` therefore copies strings in those encodings, and calls these exports on the engine's buffers.

use core::arch::wasm32::{
    i8x16_narrow_i16x8, u8x16_bitmask, u8x16_narrow_i16x8, u16x8_extend_high_u8x16, u16x8_extend_low_u8x16, u16x8_shr,
    v128, v128_any_true, v128_load, v128_or, v128_store,
};
use std::mem::MaybeUninit;

/// Bytes in a vector.
const LANES: usize = size_of::<v128>();

/// Characters that are examined at once, one for each bit of a mask.
const BLOCK: usize = 2 * LANES;

/// The most Latin-1 characters that are collected on the stack before they are encoded.
const PIECE: usize = 1024;

/// Whether every byte is ASCII.
#[inline(always)]
pub(super) fn is_ascii(bytes: &[u8]) -> bool {
    let Some(last) = bytes.len().checked_sub(LANES) else { return bytes.is_ascii() };
    // SAFETY: no vector starts after `last`, so all are inside the slice.
    unsafe {
        let (mut at, last) = (bytes.as_ptr(), bytes.as_ptr().add(last));
        while last.offset_from(at) >= 4 * LANES as isize {
            let low = v128_or(load(at, 0), load(at, 1));
            if u8x16_bitmask(v128_or(low, v128_or(load(at, 2), load(at, 3)))) != 0 {
                return false;
            }
            at = at.add(4 * LANES);
        }
        let mut rest = load(last, 0);
        while at < last {
            (rest, at) = (v128_or(rest, load(at, 0)), at.add(LANES));
        }
        u8x16_bitmask(rest) == 0
    }
}

/// Whether the `length` bytes at `start` are ASCII.
///
/// # Safety
/// The bytes must be inside one of the engine's buffers.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn text_is_ascii(start: *const u8, length: usize) -> bool {
    is_ascii(unsafe { std::slice::from_raw_parts(start, length) })
}

/// Encodes `units` UTF-16 code units as UTF-8, and returns the end of the output. An unpaired surrogate from U+DC80 to U+DCFF
/// stands for its low byte, as in `js/resp/text.ts`. Any other becomes U+FFFD.
///
/// # Safety
/// `to` must have room for three bytes per unit. The input may lie in that room if it starts at least `units - 1` bytes
/// after `to`: the output then never reaches a unit that has not been read.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn text_to_utf8(mut from: *const u16, units: usize, mut to: *mut u8) -> *mut u8 {
    // SAFETY: reads stay before `end`. A vector is stored only while 16 units remain, which have 48 bytes of room. At least
    // 15 bytes then separate the output from the input, so the vector can overlap only the ASCII unit that it consumes.
    unsafe {
        let end = from.add(units);
        (from, to) = encode_latin1_prefix(from, end, to);
        while from < end {
            let mut unit = from.read_unaligned() as u32;
            if unit < 0x80 && end.offset_from(from) >= LANES as isize {
                let mask = narrow(from, to);
                // A branch, so that the next load does not wait for the mask.
                if mask == 0 {
                    (from, to) = (from.add(LANES), to.add(LANES));
                    continue;
                }
                let ascii = mask.trailing_zeros() as usize;
                (from, to) = (from.add(ascii), to.add(ascii));
                unit = from.read_unaligned() as u32;
            }
            from = from.add(1);
            if unit < 0x80 {
                to = put(to, [unit as u8]);
                continue;
            }
            if unit < 0x800 {
                to = put(to, [0xC0 | (unit >> 6) as u8, continuation(unit)]);
                continue;
            }
            if unit >> 11 == 0xD800 >> 11 {
                let next = if from < end { from.read_unaligned() as u32 } else { 0 };
                if unit < 0xDC00 && next >> 10 == 0xDC00 >> 10 {
                    let point = 0x10000 + ((unit & 0x3FF) << 10 | next & 0x3FF);
                    let first = 0xF0 | (point >> 18) as u8;
                    from = from.add(1);
                    to = put(to, [first, continuation(point >> 12), continuation(point >> 6), continuation(point)]);
                    continue;
                }
                if unit >> 7 == 0xDC80 >> 7 {
                    to = put(to, [unit as u8]);
                    continue;
                }
                unit = char::REPLACEMENT_CHARACTER as u32;
            }
            to = put(to, [0xE0 | (unit >> 12) as u8, continuation(unit >> 6), continuation(unit)]);
        }
    }
    to
}

/// Encodes blocks for as long as they have only Latin-1 characters, and returns where it stopped.
///
/// # Safety
/// As for [`text_to_utf8`].
#[inline(always)]
unsafe fn encode_latin1_prefix(mut from: *const u16, end: *const u16, mut to: *mut u8) -> (*const u16, *mut u8) {
    let mut piece = MaybeUninit::<[u8; PIECE + BLOCK]>::uninit();
    let piece = piece.as_mut_ptr().cast::<u8>();
    // SAFETY: nothing is written unless there are two blocks of units, so the output starts more than a block before the
    // input, and has that much spare room. These characters take at most two bytes, so both remain true.
    unsafe {
        let ascii = narrow_blocks::<7>(from, end.offset_from(from) as usize, to);
        (from, to) = (from.add(ascii), to.add(ascii));
        loop {
            let length = narrow_blocks::<8>(from, PIECE.min(end.offset_from(from) as usize), piece);
            if length == 0 {
                return (from, to);
            }
            // Only to initialize the block after the piece.
            copy_block(piece, piece.add(length));
            (from, to) = (from.add(length), encode_latin1(piece, length, to));
        }
    }
}

/// Copies pairs of blocks from units to bytes for as long as no unit has more than `BITS` bits. Returns the units copied.
///
/// # Safety
/// `units` units must be readable, and as many bytes writable. If they overlap, the output must start first.
#[inline(always)]
unsafe fn narrow_blocks<const BITS: u32>(from: *const u16, units: usize, to: *mut u8) -> usize {
    let mut done = 0;
    while units - done >= 2 * BLOCK {
        // SAFETY: two blocks are left, and they are read before anything is written.
        unsafe {
            let (from, to) = (from.add(done), to.add(done).cast::<v128>());
            let (a, b, c, d) = (load(from, 0), load(from, 1), load(from, 2), load(from, 3));
            let (e, f, g, h) = (load(from, 4), load(from, 5), load(from, 6), load(from, 7));
            let all = v128_or(v128_or(v128_or(a, b), v128_or(c, d)), v128_or(v128_or(e, f), v128_or(g, h)));
            if v128_any_true(u16x8_shr(all, BITS)) {
                break;
            }
            v128_store(to, u8x16_narrow_i16x8(a, b));
            v128_store(to.add(1), u8x16_narrow_i16x8(c, d));
            v128_store(to.add(2), u8x16_narrow_i16x8(e, f));
            v128_store(to.add(3), u8x16_narrow_i16x8(g, h));
        }
        done += 2 * BLOCK;
    }
    done
}

/// Encodes whole blocks of Latin-1 as UTF-8, and returns the end of the output. A block is copied as if it were ASCII, and
/// its rest is copied again after each other character, so the next block does not wait for this one's mask.
///
/// # Safety
/// A further block must be readable after the input, and writable after the output.
#[inline(always)]
unsafe fn encode_latin1(mut from: *const u8, length: usize, mut to: *mut u8) -> *mut u8 {
    // SAFETY: each copy starts inside the input and the output, or at their ends.
    unsafe {
        let end = from.add(length);
        while from < end {
            let mut mask = copy_block(from, to);
            while mask != 0 {
                let at = mask.trailing_zeros() as usize;
                let byte = from.add(at).read();
                copy_block(from.add(at + 1), put(to.add(at), [0xC0 | byte >> 6, byte & 0xBF]));
                (to, mask) = (to.add(1), mask & (mask - 1));
            }
            (from, to) = (from.add(BLOCK), to.add(BLOCK));
        }
    }
    to
}

/// Decodes `length` bytes of UTF-8 to Latin-1, and returns the end of the output, or null if the input is invalid or has
/// other characters. V8 stores such a string in Latin-1, so it would have to scan and convert UTF-16 once more.
///
/// # Safety
/// A block after the input must be readable. `to` must have room for as many bytes in all, and must not overlap the input.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn text_to_latin1(mut from: *const u8, length: usize, mut to: *mut u8) -> *mut u8 {
    // SAFETY: each copy starts inside the input or at its end, and the output is never longer than the input.
    unsafe {
        let end = from.add(length);
        while from < end {
            let mut mask = copy_block(from, to);
            while mask != 0 {
                let at = mask.trailing_zeros() as usize;
                if from.add(at + 1) >= end {
                    if from.add(at) < end {
                        return std::ptr::null_mut();
                    }
                    break;
                }
                let pair = from.add(at).cast::<u16>().read_unaligned() as u32;
                // The lead byte must be 0xC2 or 0xC3, and a continuation byte must follow.
                if pair & 0xC0FE != 0x80C2 {
                    return std::ptr::null_mut();
                }
                copy_block(from.add(at + 2), put(to.wrapping_add(at), [(pair << 6 | pair >> 8) as u8]));
                mask &= mask - 1;
                if mask == 0 {
                    // The continuation byte was the first of the next block.
                    from = from.add(1);
                    break;
                }
                (to, mask) = (to.wrapping_sub(1), mask & (mask - 1));
            }
            (from, to) = (from.add(BLOCK), to.wrapping_add(BLOCK));
        }
        to.offset(end.offset_from(from))
    }
}

/// Decodes `length` bytes of UTF-8 to UTF-16, and returns the end of the output, or null if the input is invalid.
///
/// # Safety
/// `to` must have room for one unit per byte, and must not overlap the input.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn text_to_utf16(mut from: *const u8, length: usize, mut to: *mut u16) -> *mut u16 {
    // SAFETY: each read is preceded by a check of the bytes that are left, and no step writes more units than there are bytes left.
    unsafe {
        let end = from.add(length);
        while from < end {
            if from.read() < 0x80 && end.offset_from(from) >= LANES as isize {
                let bytes = v128_load(from.cast());
                v128_store(to.cast(), u16x8_extend_low_u8x16(bytes));
                v128_store(to.add(LANES / 2).cast(), u16x8_extend_high_u8x16(bytes));
                let mask = u8x16_bitmask(bytes);
                if mask == 0 {
                    (from, to) = (from.add(LANES), to.add(LANES));
                    continue;
                }
                let ascii = mask.trailing_zeros() as usize;
                (from, to) = (from.add(ascii), to.add(ascii));
            }
            let (first, left) = (from.read() as u32, end.offset_from(from));
            if first < 0x80 {
                (from, to) = (from.add(1), put(to, [first as u16]));
            } else if first < 0xE0 {
                let Some(second) = payload(from, 1, left).filter(|_| first >= 0xC2) else {
                    return std::ptr::null_mut();
                };
                (from, to) = (from.add(2), put(to, [((first & 0x1F) << 6 | second) as u16]));
            } else {
                let (Some(second), Some(third)) = (payload(from, 1, left), payload(from, 2, left)) else {
                    return std::ptr::null_mut();
                };
                let point = (first & 0x0F) << 12 | second << 6 | third;
                if first < 0xF0 {
                    if point < 0x800 || point >> 11 == 0xD800 >> 11 {
                        return std::ptr::null_mut();
                    }
                    (from, to) = (from.add(3), put(to, [point as u16]));
                    continue;
                }
                let Some(fourth) = payload(from, 3, left) else { return std::ptr::null_mut() };
                let offset = (point << 6 | fourth).wrapping_sub(0x10000);
                if offset > 0xF_FFFF {
                    return std::ptr::null_mut();
                }
                (from, to) = (from.add(4), put(to, [0xD800 | (offset >> 10) as u16, 0xDC00 | offset as u16 & 0x3FF]));
            }
        }
    }
    to
}

/// The vector at `index`.
///
/// # Safety
/// It must be readable.
#[inline(always)]
unsafe fn load<T>(from: *const T, index: usize) -> v128 {
    unsafe { v128_load(from.cast::<v128>().add(index)) }
}

/// Copies a block, and returns a bit for each byte that is not ASCII.
///
/// # Safety
/// A block must be readable at `from` and writable at `to`.
#[inline(always)]
unsafe fn copy_block(from: *const u8, to: *mut u8) -> u32 {
    unsafe {
        let (low, high) = (load(from, 0), load(from, 1));
        v128_store(to.cast(), low);
        v128_store(to.add(LANES).cast(), high);
        u8x16_bitmask(low) as u32 | (u8x16_bitmask(high) as u32) << LANES
    }
}

/// Writes sixteen units as bytes, and returns a bit for each that is not ASCII, whose byte is meaningless.
///
/// # Safety
/// The units must be readable, and the bytes writable.
#[inline(always)]
unsafe fn narrow(from: *const u16, to: *mut u8) -> u32 {
    unsafe {
        let (low, high) = (load(from, 0), load(from, 1));
        let bytes = u8x16_narrow_i16x8(low, high);
        v128_store(to.cast(), bytes);
        // Units from 0x8000 count as negative, and have become 0. Signed narrowing keeps their sign.
        u8x16_bitmask(v128_or(bytes, i8x16_narrow_i16x8(low, high))) as u32
    }
}

/// The continuation byte for the low six bits.
#[inline(always)]
fn continuation(bits: u32) -> u8 {
    0x80 | bits as u8 & 0x3F
}

/// The six bits of the continuation byte at `index`, if that is one.
///
/// # Safety
/// `left` bytes must be readable at `from`.
#[inline(always)]
unsafe fn payload(from: *const u8, index: isize, left: isize) -> Option<u32> {
    if index >= left {
        return None;
    }
    let bits = unsafe { from.offset(index).read() } as u32 ^ 0x80;
    (bits < 0x40).then_some(bits)
}

/// Writes `items` and returns their end.
///
/// # Safety
/// `to` must have room for them.
#[inline(always)]
unsafe fn put<T, const N: usize>(to: *mut T, items: [T; N]) -> *mut T {
    unsafe {
        to.cast::<[T; N]>().write_unaligned(items);
        to.add(N)
    }
}
