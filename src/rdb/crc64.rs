//! The CRC64 that ends RDB files and DUMP payloads: the Jones polynomial, reflected, with initial value 0 and no final
//! XOR.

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
    for byte in 0..256 {
        let mut crc = byte as u64;
        for _ in 0..8 {
            crc = if crc & 1 != 0 { crc >> 1 ^ POLYNOMIAL } else { crc >> 1 };
        }
        tables[0][byte] = crc;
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

/// Updates the checksum `crc` with `bytes`, eight at a time. The initial value is 0.
pub fn crc64(crc: u64, bytes: &[u8]) -> u64 {
    TABLES.with_borrow_mut(|tables| sum(tables.get_or_insert_with(compute_tables), crc, bytes))
}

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
    fn the_checksum_matches_the_check_value_and_can_be_split_anywhere() {
        assert_eq!(crc64(0, b"123456789"), 0xE9C6_D914_C4B8_D9CA);
        let bytes: Vec<u8> = (0..1000u32).map(|at| (at * 7) as u8).collect();
        let whole = crc64(0, &bytes);
        for at in [0, 1, 7, 8, 9, 500, 999, 1000] {
            assert_eq!(crc64(crc64(0, &bytes[..at]), &bytes[at..]), whole);
        }
    }
}
