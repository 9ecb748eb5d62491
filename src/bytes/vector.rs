//! A vector of 16 bytes. The engine is optimized for size, so the compiler vectorizes no loop by itself.
//!
//! Each operation is a wasm SIMD instruction, with a portable equivalent on which native tests run the same loops.
//! tests/commands/vector-loops.test.mjs checks the wasm side. Lanes are little-endian.

#[cfg(target_feature = "simd128")]
use std::arch::wasm32::*;

/// Sixteen bytes, four `u32` or two `u64`.
#[derive(Clone, Copy)]
pub struct Vector(#[cfg(target_feature = "simd128")] v128, #[cfg(not(target_feature = "simd128"))] u128);

/// Defines methods with a body for wasm and a portable one.
macro_rules! operations {
    ($($(#[$doc:meta])* fn $name:ident($($args:tt)*) -> $result:ty { $wasm:expr, $portable:expr })*) => {$(
        $(#[$doc])*
        #[inline(always)]
        pub fn $name($($args)*) -> $result {
            #[cfg(target_feature = "simd128")]
            { $wasm }
            #[cfg(not(target_feature = "simd128"))]
            { $portable }
        }
    )*};
}

impl Vector {
    operations! {
        /// A vector of these bytes.
        fn new(bytes: &[u8; 16]) -> Self {
            // SAFETY: the array has 16 bytes, and the load needs no alignment.
            Self(unsafe { v128_load(bytes.as_ptr().cast()) }),
            Self(u128::from_le_bytes(*bytes))
        }
        /// A vector of two `u64`.
        fn from_u64s(lanes: [u64; 2]) -> Self {
            Self(u64x2(lanes[0], lanes[1])),
            Self(u128::from(lanes[1]) << 64 | u128::from(lanes[0]))
        }
        /// Writes its bytes.
        fn write(self, bytes: &mut [u8; 16]) -> () {
            // SAFETY: the array has 16 bytes, and the store needs no alignment.
            unsafe { v128_store(bytes.as_mut_ptr().cast(), self.0) },
            *bytes = self.0.to_le_bytes()
        }
        /// Four copies of a number.
        fn repeat(lane: u32) -> Self { Self(u32x4_splat(lane)), Self(u128::MAX / 0xFFFF_FFFF * u128::from(lane)) }
        /// Bitwise AND.
        fn and(self, other: Self) -> Self { Self(v128_and(self.0, other.0)), Self(self.0 & other.0) }
        /// Clears the bits that are set in `other`.
        fn and_not(self, other: Self) -> Self { Self(v128_andnot(self.0, other.0)), Self(self.0 & !other.0) }
        /// Bitwise OR.
        fn or(self, other: Self) -> Self { Self(v128_or(self.0, other.0)), Self(self.0 | other.0) }
        /// Bitwise XOR.
        fn xor(self, other: Self) -> Self { Self(v128_xor(self.0, other.0)), Self(self.0 ^ other.0) }
        /// Whether no bit is set.
        fn is_zero(self) -> bool { !v128_any_true(self.0), self.0 == 0 }
        /// A bit for each byte that equals `byte`.
        fn positions_of(self, byte: u8) -> u16 {
            u8x16_bitmask(u8x16_eq(self.0, u8x16_splat(byte))),
            self.0.to_be_bytes().iter().fold(0, |mask, &each| mask << 1 | u16::from(each == byte))
        }
        /// A bit for each byte that is below `byte`.
        fn positions_below(self, byte: u8) -> u16 {
            u8x16_bitmask(u8x16_lt(self.0, u8x16_splat(byte))),
            self.0.to_be_bytes().iter().fold(0, |mask, &each| mask << 1 | u16::from(each < byte))
        }
        /// A bit for each byte that is not ASCII.
        fn positions_beyond_ascii(self) -> u16 { u8x16_bitmask(self.0), !self.positions_below(0x80) }
        /// The greater of each pair of bytes.
        fn max_u8(self, other: Self) -> Self { Self(u8x16_max(self.0, other.0)), self.lanes(other, 8, u128::max) }
        /// The bytes at these positions, which must be below 16.
        fn pick(self, positions: &[u8; 16]) -> Self {
            Self(u8x16_swizzle(self.0, Self::new(positions).0)),
            Self::new(&positions.map(|at| (self.0 >> (8 * at)) as u8))
        }
        /// Shifts each `u32` left.
        fn shl_u32(self, by: u32) -> Self { Self(u32x4_shl(self.0, by)), self.lanes(self, 32, |lane, _| lane << by) }
        /// Shifts each `u32` right.
        fn shr_u32(self, by: u32) -> Self { Self(u32x4_shr(self.0, by)), self.lanes(self, 32, |lane, _| lane >> by) }
        /// Its two `u64`.
        fn to_u64s(self) -> [u64; 2] {
            [u64x2_extract_lane::<0>(self.0), u64x2_extract_lane::<1>(self.0)],
            [self.0 as u64, (self.0 >> 64) as u64]
        }
    }

    #[cfg(not(target_feature = "simd128"))]
    fn lanes(self, other: Self, bits: usize, combine: impl Fn(u128, u128) -> u128) -> Self {
        let mask = (1 << bits) - 1;
        Self((0..128).step_by(bits).map(|at| (combine(self.0 >> at & mask, other.0 >> at & mask) & mask) << at).sum())
    }

    /// The 16 bytes at an offset.
    #[inline(always)]
    pub fn load(bytes: &[u8], at: usize) -> Self {
        Self::new(bytes[at..].first_chunk().expect("16 bytes"))
    }

    /// Overwrites the 16 bytes at an offset.
    #[inline(always)]
    pub fn store(self, bytes: &mut [u8], at: usize) {
        self.write(bytes[at..].first_chunk_mut().expect("16 bytes"));
    }
}

/// The bytes that one iteration of an unrolled loop handles.
pub const BLOCK: usize = 64;

/// Calls `visit` with the offset of each vector in a block, without a loop.
#[inline(always)]
pub fn unrolled(mut visit: impl FnMut(usize)) {
    visit(0);
    visit(16);
    visit(32);
    visit(48);
}

/// Combines each byte of `source` into that of `target`, which must be at least as long. O(n).
#[inline(always)]
pub fn combine(mut target: &mut [u8], mut source: &[u8], operation: impl Fn(Vector, Vector) -> Vector) {
    while let Some((from, rest)) = source.split_first_chunk::<BLOCK>() {
        let (to, others) = target.split_first_chunk_mut::<BLOCK>().expect("a target as long as the source");
        unrolled(
            #[inline(always)]
            |at| operation(Vector::load(to, at), Vector::load(from, at)).store(to, at),
        );
        (target, source) = (others, rest);
    }
    for (to, &from) in target.iter_mut().zip(source) {
        *to = operation(Vector::repeat((*to).into()), Vector::repeat(from.into())).to_u64s()[0] as u8;
    }
}

/// How many bytes at the start equal `byte`. O(that number).
pub fn run_length(bytes: &[u8], byte: u8) -> usize {
    let (mut rest, same) = (bytes, Vector::repeat(u32::from_le_bytes([byte; 4])));
    while let Some((block, others)) = rest.split_first_chunk::<BLOCK>() {
        let mut different = Vector::repeat(0);
        unrolled(
            #[inline(always)]
            |at| different = different.or(Vector::load(block, at).xor(same)),
        );
        if !different.is_zero() {
            break;
        }
        rest = others;
    }
    bytes.len() - rest.len() + rest.iter().position(|&each| each != byte).unwrap_or(rest.len())
}

/// The position of the first `byte`, or the length if there is none. O(that number).
pub fn length_before(bytes: &[u8], byte: u8) -> usize {
    let mut rest = bytes;
    while let Some((chunk, others)) = rest.split_first_chunk() {
        match Vector::new(chunk).positions_of(byte) {
            0 => rest = others,
            found => return bytes.len() - rest.len() + found.trailing_zeros() as usize,
        }
    }
    bytes.len() - rest.len() + rest.iter().position(|&each| each == byte).unwrap_or(rest.len())
}

/// Appends zeros up to `length`, with one `memory.fill`. `Vec::resize` writes single bytes.
pub fn pad_with_zeros(bytes: &mut Vec<u8>, length: usize) {
    let Some(more) = length.checked_sub(bytes.len()) else { return };
    bytes.reserve(more);
    // SAFETY: `more` bytes were just reserved, and are initialized before they count.
    unsafe {
        bytes.as_mut_ptr().add(bytes.len()).write_bytes(0, more);
        bytes.set_len(length);
    }
}
