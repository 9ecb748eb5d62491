//! Counts and finds bits, many at a time.

use crate::bytes::vector::run_length;

/// Counts the set bits. O(n).
pub(super) fn count(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let whole: u64 = words.iter().map(|&word| u64::from_le_bytes(word).count_ones() as u64).sum();
    whole + rest.iter().map(|byte| byte.count_ones() as u64).sum::<u64>()
}

/// Counts the set bits from `first` to `last`, inclusive.
pub(super) fn count_between(bytes: &[u8], first: u64, last: u64) -> u64 {
    let whole = &bytes[(first >> 3) as usize..=(last >> 3) as usize];
    let before = bytes[(first >> 3) as usize] & !from(first);
    let after = bytes[(last >> 3) as usize] & !upto(last);
    count(whole) - (before.count_ones() + after.count_ones()) as u64
}

/// Finds the first bit equal to `bit` from `first` to `last`, inclusive. O(n).
pub(super) fn find(bytes: &[u8], first: u64, last: u64, bit: bool) -> Option<u64> {
    // To find a 0, search the complement for a 1.
    let flip = if bit { 0 } else { !0u8 };
    let (start, end) = ((first >> 3) as usize, (last >> 3) as usize);
    let at = |index: usize, byte: u8| (byte != 0).then(|| ((index as u64) << 3) + byte.leading_zeros() as u64);
    let head = (bytes[start] ^ flip) & from(first);
    if start == end {
        return at(start, head & upto(last));
    }
    if head != 0 {
        return at(start, head);
    }
    let index = start + 1 + run_length(&bytes[start + 1..end], flip);
    at(index, (bytes[index] ^ flip) & if index == end { upto(last) } else { 0xff })
}

/// A mask for the bit at `position` and all later bits of its byte.
fn from(position: u64) -> u8 {
    0xff >> (position & 7)
}

/// A mask for the bit at `position` and all earlier bits of its byte.
fn upto(position: u64) -> u8 {
    !(0x7f >> (position & 7))
}
