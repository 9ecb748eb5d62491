//! HyperLogLog: estimates the number of distinct elements with a standard error of 0.81%, in at most 12 KB.
//!
//! Part of an element's hash selects one of 16,384 registers, which records the longest run of zeros seen in the rest
//! of the hash. A HyperLogLog is a string value with the same bytes as in Redis, so it can be read with `GET`, stored
//! anywhere and restored with `SET`:
//!
//! ```text
//! 0        4         5           8                    16
//! +--------+---------+-----------+--------------------+-------------
//! | "HYLL" | 0 dense | 3 bytes,  | cached cardinality | registers
//! |        | 1 sparse| unused    | 64 bits, lowest    |
//! |        |         |           | byte first         |
//! +--------+---------+-----------+--------------------+-------------
//! ```
//!
//! The highest bit of the cached cardinality marks it as stale. The dense encoding packs 6 bits per register, starting
//! at the lowest bit of the first byte, in 12,288 bytes. The [`sparse`] encoding is run-length encoded.
//!
//! Any client can write a corrupt value with `SET`, so this module treats the bytes as untrusted.

mod estimate;
mod hash;
pub mod sparse;
#[cfg(test)]
mod tests;

use crate::bytes::Rng;
use crate::bytes::vector::{Vector, run_length};
use estimate::Histogram;
use hash::murmur64a;

/// Number of registers.
pub const REGISTERS: usize = 1 << INDEX_BITS;

/// The number of hash bits that select the register.
const INDEX_BITS: u32 = 14;

/// The other bits of the hash, whose zeros are counted.
const ZERO_BITS: u32 = 64 - INDEX_BITS;

const HEADER: usize = 16;
const MAGIC: &[u8] = b"HYLL";
const REGISTER_BITS: usize = 6;

/// Length of a dense value, in bytes.
pub const DENSE: usize = HEADER + REGISTERS * REGISTER_BITS / 8;

const SEED: u64 = 0xadc8_3b19;

/// The runs of a sparse value do not add up to the number of registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Corrupted;

/// The value of every register.
pub type Registers = [u8; REGISTERS];

/// An empty HyperLogLog in the sparse encoding, with a cached cardinality of 0.
pub fn new() -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEADER + 8);
    bytes.extend_from_slice(MAGIC);
    bytes.resize(HEADER, 0);
    bytes[4] = 1;
    sparse::push_zeros(&mut bytes, REGISTERS);
    bytes
}

/// Whether a string has a valid header and, if it is dense, the right length. O(1).
pub fn is_valid(bytes: &[u8]) -> bool {
    match bytes.get(4) {
        Some(0) => bytes.starts_with(MAGIC) && bytes.len() == DENSE,
        Some(1) => bytes.starts_with(MAGIC) && bytes.len() >= HEADER,
        _ => false,
    }
}

/// Whether a valid value is dense.
pub fn is_dense(bytes: &[u8]) -> bool {
    bytes[4] == 0
}

/// The cached cardinality, unless it is stale. O(1).
pub fn cached(bytes: &[u8]) -> Option<u64> {
    let cached = u64::from_le_bytes(bytes[8..HEADER].try_into().expect("eight bytes"));
    (cached >> 63 == 0).then_some(cached)
}

/// Stores the cardinality in the header. O(1).
pub fn cache(bytes: &mut [u8], cardinality: u64) {
    bytes[8..HEADER].copy_from_slice(&cardinality.to_le_bytes());
}

/// Marks the cached cardinality as stale. O(1).
pub fn invalidate(bytes: &mut [u8]) {
    bytes[HEADER - 1] |= 0x80;
}

/// Adds an element to a valid value, and returns whether a register changed. A sparse value becomes dense if it would
/// exceed `max_sparse_bytes` bytes. O(1), or O(length) for a sparse value.
pub fn add(bytes: &mut Vec<u8>, element: &[u8], max_sparse_bytes: usize) -> Result<bool, Corrupted> {
    let (index, value) = place(element);
    if is_dense(bytes) {
        Ok(raise(&mut bytes[HEADER..], index, value))
    } else {
        sparse::raise(bytes, index, value, max_sparse_bytes, &mut sparse::Cursor::default())
    }
}

/// The index of an element's register, and the minimum value that the register must get.
fn place(element: &[u8]) -> (usize, u8) {
    let hash = murmur64a(element, SEED);
    let index = hash as usize & (REGISTERS - 1);
    // The extra bit above the hash limits the length of the run.
    let zeros = (hash >> INDEX_BITS | 1 << ZERO_BITS).trailing_zeros();
    (index, zeros as u8 + 1)
}

/// The value of a dense register.
fn register(dense: &[u8], index: usize) -> u8 {
    let bit = index * REGISTER_BITS;
    let (low, high) = (dense[bit / 8], dense.get(bit / 8 + 1).copied().unwrap_or(0));
    (u16::from_le_bytes([low, high]) >> (bit % 8)) as u8 & 63
}

fn set_register(dense: &mut [u8], index: usize, value: u8) {
    let (bit, mask) = (index * REGISTER_BITS, 63u16);
    let (byte, shift) = (bit / 8, bit % 8);
    let high = dense.get(byte + 1).copied().unwrap_or(0);
    let pair = u16::from_le_bytes([dense[byte], high]) & !(mask << shift) | (value as u16 & mask) << shift;
    dense[byte] = pair as u8;
    if let Some(high) = dense.get_mut(byte + 1) {
        *high = (pair >> 8) as u8;
    }
}

/// Raises a dense register to `value`. Returns false if it is already at least that high.
fn raise(dense: &mut [u8], index: usize, value: u8) -> bool {
    let raised = register(dense, index) < value;
    if raised {
        set_register(dense, index, value);
    }
    raised
}

/// Unpacks four registers from three bytes.
fn four(&[low, middle, high]: &[u8; 3]) -> [u8; 4] {
    let all = u32::from_le_bytes([low, middle, high, 0]);
    [0, 6, 12, 18].map(|shift| (all >> shift) as u8 & 63)
}

/// The number of groups of 16 registers. A group takes 12 bytes in a dense value.
const GROUPS: usize = REGISTERS / 16;

/// Unpacks a group of a dense value into one register per byte.
#[inline(always)]
fn unpack(bytes: &[u8], group: usize) -> Vector {
    // The load starts four bytes early, so that the last one stays within the value.
    let packed = Vector::load(bytes, HEADER - 4 + 12 * group);
    let fours = packed.pick(&[4, 5, 6, 6, 7, 8, 9, 9, 10, 11, 12, 12, 13, 14, 15, 15]);
    let twos = fours.and(Vector::repeat(0xFFF)).or(fours.shl_u32(4).and(Vector::repeat(0x0FFF_0000)));
    twos.and(Vector::repeat(0x003F_003F)).or(twos.shl_u32(2).and(Vector::repeat(0x3F00_3F00)))
}

/// The inverse of [`unpack`].
#[inline(always)]
fn pack(bytes: &mut [u8], group: usize, ones: Vector) {
    let twos = ones.and(Vector::repeat(0x003F_003F)).or(ones.and(Vector::repeat(0x3F00_3F00)).shr_u32(2));
    let fours = twos.and(Vector::repeat(0xFFF)).or(twos.and(Vector::repeat(0x0FFF_0000)).shr_u32(4));
    let mut packed = [0; 16];
    fours.pick(&[0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, 0, 0, 0, 0]).write(&mut packed);
    *bytes[HEADER + 12 * group..].first_chunk_mut::<12>().expect("a group") = *packed.first_chunk().expect("a group");
}

/// The estimated cardinality of a valid value. O(registers).
pub fn count(bytes: &[u8]) -> Result<u64, Corrupted> {
    let mut histogram = Histogram::default();
    if is_dense(bytes) {
        for group in 0..GROUPS {
            histogram.add_group(unpack(bytes, group));
        }
    } else {
        sparse::walk(bytes, |_, run, value| histogram.add(value, run as u32))?;
    }
    Ok(histogram.estimate())
}

/// The estimated cardinality of unpacked registers. O(registers).
pub fn count_registers(registers: &Registers) -> u64 {
    let mut histogram = Histogram::default();
    let mut at = 0;
    while at < REGISTERS {
        let group = Vector::load(registers, at);
        if group.is_zero() {
            let zeros = run_length(&registers[at..], 0) / 16 * 16;
            histogram.add(0, zeros as u32);
            at += zeros;
        } else {
            histogram.add_group(group);
            at += 16;
        }
    }
    histogram.estimate()
}

/// Merges a valid value into `registers`, which then represent the union. O(registers).
pub fn merge(bytes: &[u8], registers: &mut Registers) -> Result<(), Corrupted> {
    if is_dense(bytes) {
        for group in 0..GROUPS {
            unpack(bytes, group).max_u8(Vector::load(registers, 16 * group)).store(registers, 16 * group);
        }
        return Ok(());
    }
    sparse::walk(bytes, |first, run, value| {
        if value > 0 {
            registers[first..first + run].iter_mut().for_each(|target| *target = value.max(*target));
        }
    })
}

/// Merges `registers` into a valid value. It proceeds in ascending index order, because the order affects how sparse
/// runs are split. O(registers + length).
pub fn absorb(bytes: &mut Vec<u8>, registers: &Registers, max_sparse_bytes: usize) -> Result<(), Corrupted> {
    let mut cursor = sparse::Cursor::default();
    let mut index = 0;
    while !is_dense(bytes) {
        index += run_length(&registers[index..], 0);
        let Some(&value) = registers.get(index) else { return Ok(()) };
        sparse::raise(bytes, index, value, max_sparse_bytes, &mut cursor)?;
        index += 1;
    }
    for group in index / 16..GROUPS {
        let merged = unpack(bytes, group).max_u8(Vector::load(registers, 16 * group));
        pack(bytes, group, merged);
    }
    Ok(())
}

/// Converts a valid value to the dense encoding. Returns false if it is already dense. On an error the value is
/// unchanged. O(registers).
pub fn densify(bytes: &mut Vec<u8>) -> Result<bool, Corrupted> {
    if is_dense(bytes) {
        return Ok(false);
    }
    let mut dense = vec![0; DENSE];
    dense[..HEADER].copy_from_slice(&bytes[..HEADER]);
    dense[4] = 0;
    sparse::walk(bytes, |first, run, value| {
        if value > 0 {
            (first..first + run).for_each(|index| set_register(&mut dense[HEADER..], index, value));
        }
    })?;
    *bytes = dense;
    Ok(true)
}

/// The registers of a valid dense value, in order. O(registers).
pub fn dense_registers(bytes: &[u8]) -> impl Iterator<Item = u8> + '_ {
    bytes[HEADER..].as_chunks().0.iter().flat_map(four)
}

/// Implements `PFSELFTEST`: compares packed with unpacked registers, sparse with dense values, and estimates with the
/// true count, for 10,000 elements. The error describes the mismatch.
pub fn self_test(rng: &mut Rng) -> Result<(), String> {
    let mut plain = [0; REGISTERS];
    let mut dense = vec![0; DENSE - HEADER];
    for _ in 0..20 {
        for (index, plain) in plain.iter_mut().enumerate() {
            *plain = rng.below(64) as u8;
            set_register(&mut dense, index, *plain);
        }
        if let Some(index) = (0..REGISTERS).find(|&index| register(&dense, index) != plain[index]) {
            let (held, wanted) = (register(&dense, index), plain[index]);
            return Err(format!("Register {index} should be {wanted} but is {held}"));
        }
    }
    let (mut small, mut large) = (new(), new());
    densify(&mut large).map_err(|_| "An empty value is corrupted")?;
    let (seed, elements) = (rng.next_u64(), 10_000u64);
    let mut checkpoint = 1;
    for number in 1..=elements {
        let element = (seed ^ number).to_le_bytes();
        let changed = add(&mut small, &element, 3000);
        let expected = add(&mut large, &element, 0);
        if changed != expected {
            return Err("Sparse and dense values disagree on whether an element is new".into());
        }
        if number != checkpoint {
            continue;
        }
        checkpoint *= 10;
        let estimate = count(&large).map_err(|_| "A dense value is corrupted")?;
        if count(&small) != Ok(estimate) {
            return Err("Sparse and dense values disagree on their cardinality".into());
        }
        // Allow six standard errors, or one collision in the smallest sets.
        let allowed = (number as f64 * 6.0 * 1.04 / (REGISTERS as f64).sqrt()).ceil() as u64;
        let allowed = if number <= 10 { 1 } else { allowed };
        if estimate.abs_diff(number) > allowed {
            return Err(format!("Estimation error too large: {number} elements are counted as {estimate}"));
        }
    }
    Ok(())
}
