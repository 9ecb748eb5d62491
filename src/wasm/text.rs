//! Converts between UTF-8 and UTF-16, sixteen ASCII characters at a time.
//!
//! Node 20 copies UTF-16 quickly, but takes several nanoseconds per character to encode or decode UTF-8 that is not ASCII.
//! `js/engine/node-text.ts` therefore copies strings as UTF-16, and calls these exports on the engine's buffers.

use core::arch::wasm32::{
    i8x16_narrow_i16x8, u16x8_add_sat, u16x8_extend_high_u8x16, u16x8_extend_low_u8x16, u16x8_splat, u8x16_bitmask,
    u8x16_narrow_i16x8, v128, v128_load, v128_or, v128_store,
};

/// Bytes in a vector.
const LANES: usize = size_of::<v128>();

/// Whether every byte is ASCII.
pub(super) fn is_ascii(bytes: &[u8]) -> bool {
    let Some(last) = bytes.len().checked_sub(2 * LANES) else { return bytes.is_ascii() };
    let mut at = 0;
    loop {
        // SAFETY: `at <= last`, so both vectors are inside the slice.
        let pair = unsafe {
            let start = bytes.as_ptr().add(at);
            v128_or(v128_load(start.cast()), v128_load(start.add(LANES).cast()))
        };
        let is_ascii = u8x16_bitmask(pair) == 0;
        if !is_ascii || at == last {
            return is_ascii;
        }
        at = last.min(at + 2 * LANES);
    }
}

/// Whether the `length` bytes at `start` are ASCII.
///
/// # Safety
/// The bytes must be inside one of the engine's buffers.
#[no_mangle]
pub unsafe extern "C" fn text_is_ascii(start: *const u8, length: usize) -> bool {
    is_ascii(unsafe { std::slice::from_raw_parts(start, length) })
}

/// Encodes `units` UTF-16 code units as UTF-8, and returns the end of the output. An unpaired surrogate from U+DC80 to U+DCFF
/// stands for its low byte, as in `js/resp/text.ts`. Any other becomes U+FFFD.
///
/// # Safety
/// `to` must have room for three bytes per unit. The input may lie in that room if it starts at least `units - 1` bytes
/// after `to`: the output then never reaches a unit that has not been read.
#[no_mangle]
pub unsafe extern "C" fn text_to_utf8(mut from: *const u16, units: usize, mut to: *mut u8) -> *mut u8 {
    // SAFETY: reads stay before `end`. A vector is stored only while 16 units remain, which have 48 bytes of room. At least
    // 15 bytes then separate the output from the input, so the vector can overlap only the ASCII unit that it consumes.
    unsafe {
        let end = from.add(units);
        while from < end {
            let mut unit = from.read_unaligned() as u32;
            if unit < 0x80 && end.offset_from(from) >= LANES as isize {
                let (low, high) = (v128_load(from.cast()), v128_load(from.add(LANES / 2).cast()));
                v128_store(to.cast(), u8x16_narrow_i16x8(low, high));
                // The narrowed bytes cannot give the mask: units from 0x8000 count as negative, and become 0.
                // This sum sets the sign of every unit that is not ASCII.
                let bias = u16x8_splat(0x7F80);
                let mask = u8x16_bitmask(i8x16_narrow_i16x8(u16x8_add_sat(low, bias), u16x8_add_sat(high, bias)));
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

/// Decodes `length` bytes of UTF-8 to UTF-16, and returns the end of the output, or null if the input is invalid.
///
/// # Safety
/// `to` must have room for one unit per byte, and must not overlap the input.
#[no_mangle]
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
