//! The CRC64 that ends RDB files and DUMP payloads: the Jones polynomial, reflected, with initial value 0 and no final
//! XOR.
//!
//! Wasm has no carry-less multiplication, and table lookups do not vectorize. A long input is therefore first folded
//! into a short one with the same checksum, which takes only XORs of vectors.

use crate::bytes::vector::Vector;
use crate::memory::Mover;
use std::cell::RefCell;

/// 0xAD93D23594C935A9 with its bits reversed.
const POLYNOMIAL: u64 = 0x95AC_9329_AC4B_C9B5;

/// Lookup tables for slicing-by-8: `tables[n][b]` is the CRC of byte `b` followed by `n` zero bytes.
type Tables = [[u64; 256]; 8];

thread_local! {
    /// These 16 KB do not compress, so they are computed at first use instead of being shipped.
    static TABLES: RefCell<Option<Box<Tables>>> = const { RefCell::new(None) };
}

#[cold]
fn compute_tables() -> Box<Tables> {
    let mut tables = Box::new([[0; 256]; 8]);
    for (byte, entry) in tables[0].iter_mut().enumerate() {
        let mut crc = byte as u64;
        for _ in 0..8 {
            crc = if crc & 1 != 0 { crc >> 1 ^ POLYNOMIAL } else { crc >> 1 };
        }
        *entry = crc;
    }
    for lane in 1..8 {
        for byte in 0..256 {
            let before = tables[lane - 1][byte];
            tables[lane][byte] = before >> 8 ^ tables[0][before as u8 as usize];
        }
    }
    tables
}

/// Lets compaction move the tables.
pub fn relocate_checksum_tables(mover: &mut Mover) {
    TABLES.with_borrow_mut(|tables| tables.iter_mut().for_each(|tables| mover.boxed(tables)));
}

/// Updates the checksum `crc` with `bytes`. The initial value is 0.
pub fn crc64(crc: u64, bytes: &[u8]) -> u64 {
    if cfg!(feature = "fast-paths") && bytes.len() >= 2 * FOLDED {
        return sum_long(crc, bytes);
    }
    TABLES.with_borrow_mut(|tables| sum(tables.get_or_insert_with(compute_tables), crc, bytes))
}

/// Clearing a byte, and XORing it into the bytes at these distances behind it, leaves the checksum unchanged: with each
/// distance `d` as a term x^-d, and with 1, they form a multiple of the polynomial, and so does its eighth power. They
/// are the result of a search for few terms, none of which is so near that a load would wait for a recent store.
const DISTANCES: [usize; 8] = [84, 149, 255, 295, 378, 451, 528, 717];

const VECTOR: usize = 16;

/// The bytes that remain after folding.
const FOLDED: usize = DISTANCES[7].next_multiple_of(VECTOR);

/// The bytes that are folded between two moves of the window.
const STEP: usize = 2048;

/// The XOR of the cleared bytes that land on the vector at `window[FOLDED + at..]`.
#[inline(always)]
fn landing(window: &[u8], at: usize) -> Vector {
    let before: &[u8; FOLDED] = window[at..].first_chunk().expect("the bytes before a vector");
    let from = |index: usize| Vector::load(before, FOLDED - DISTANCES[index]);
    from(7).xor(from(6)).xor(from(5)).xor(from(4)).xor(from(3)).xor(from(2)).xor(from(1)).xor(from(0))
}

#[inline(never)]
fn sum_long(crc: u64, bytes: &[u8]) -> u64 {
    let (unaligned, aligned) = bytes.split_at(bytes.len() % VECTOR);
    let (cleared, last) = aligned.split_at(aligned.len() - FOLDED);
    // A checksum so far acts like an XOR into the next eight bytes.
    let mut carried = Vector::from_u64s([crc64(crc, unaligned), 0]);
    // The last `FOLDED` bytes that were cleared, followed by those of the current step.
    let mut window = [0; FOLDED + STEP];
    for step in cleared.chunks(STEP) {
        let mut at = 0;
        while let Some(vector) = step[at..].first_chunk() {
            Vector::new(vector).xor(carried).xor(landing(&window, at)).store(&mut window, FOLDED + at);
            carried = Vector::repeat(0);
            at += VECTOR;
        }
        window.copy_within(step.len()..step.len() + FOLDED, 0);
    }
    // The last bytes are not cleared, so nothing of them lands anywhere.
    window[FOLDED..2 * FOLDED].fill(0);
    let mut folded = [0; FOLDED];
    for at in (0..FOLDED).step_by(VECTOR) {
        Vector::load(last, at).xor(landing(&window, at)).store(&mut folded, at);
    }
    crc64(0, &folded)
}

/// Takes eight bytes at a time.
fn sum(tables: &Tables, crc: u64, bytes: &[u8]) -> u64 {
    let mut crc = crc;
    let mut rest = bytes;
    while let Some((word, tail)) = rest.split_first_chunk() {
        (crc, rest) = (crc ^ u64::from_le_bytes(*word), tail);
        // Unrolled by hand, because the engine is optimized for size, which unrolls no loops.
        let lane = |n: usize| tables[7 - n][(crc >> (8 * n)) as u8 as usize];
        crc = lane(0) ^ lane(1) ^ lane(2) ^ lane(3) ^ lane(4) ^ lane(5) ^ lane(6) ^ lane(7);
    }
    for &byte in rest {
        crc = crc >> 8 ^ tables[0][(crc as u8 ^ byte) as usize];
    }
    crc
}

#[cfg(test)]
mod tests {
    use super::crc64;

    #[test]
    fn folding_does_not_change_the_checksum() {
        let tables = super::compute_tables();
        let mut rng = crate::bytes::Rng::new(1);
        let bytes: Vec<u8> = (0..70_000).map(|_| rng.below(256) as u8).collect();
        for length in (1400..5000).chain([bytes.len()]) {
            let start = crc64(0, &bytes[..length % 9]);
            assert_eq!(crc64(start, &bytes[..length]), super::sum(&tables, start, &bytes[..length]), "{length}");
        }
    }

    #[test]
    fn the_checksum_matches_the_check_value_and_can_be_split_anywhere() {
        assert_eq!(crc64(0, b"123456789"), 0xE9C6_D914_C4B8_D9CA);
        let bytes: Vec<u8> = (0..1000u32).map(|at| (at * 7) as u8).collect();
        let whole = crc64(0, &bytes);
        for at in [0, 1, 7, 8, 9, 500, 999, 1000] {
            assert_eq!(crc64(crc64(0, &bytes[..at]), &bytes[at..]), whole);
        }
    }
}
