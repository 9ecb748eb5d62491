//! The bytes of a score in a record. Most scores are whole numbers, and each is stored twice, so those are shortened.
//!
//! ```text
//! whole number:  n × 32 + its lowest 5 bits | n more bytes, LE     n is 0 to 6; the number is zigzag-encoded
//! other score:   7 × 32 | f64 LE
//! ```

/// The most bytes of a score.
pub(super) const MAX_BYTES: usize = 9;

const LOW_BITS: u32 = 5;
const RAW: u8 = 7;

/// Whole numbers below this have at most 53 bits with their sign. It includes every geohash.
const MAX_WHOLE: f64 = (1u64 << 52) as f64;

/// Appends a score.
pub(super) fn put(out: &mut Vec<u8>, score: f64) {
    let whole = score as i64;
    // The bits also tell -0 from 0.
    if score.abs() >= MAX_WHOLE || (whole as f64).to_bits() != score.to_bits() {
        out.push(RAW << LOW_BITS);
        return out.extend_from_slice(&score.to_le_bytes());
    }
    let zigzag = (whole << 1 ^ whole >> 63) as u64;
    let high = zigzag >> LOW_BITS;
    let length = (u64::BITS - high.leading_zeros()).div_ceil(8) as u8;
    out.push(length << LOW_BITS | (zigzag % (1 << LOW_BITS)) as u8);
    out.extend_from_slice(&high.to_le_bytes()[..length.into()]);
}

/// The score at the start of `bytes`, and the bytes after it.
#[inline]
pub(super) fn take(bytes: &[u8]) -> Option<(f64, &[u8])> {
    let (&first, rest) = bytes.split_first()?;
    if first >> LOW_BITS == RAW {
        return rest.split_first_chunk().map(|(score, rest)| (f64::from_le_bytes(*score), rest));
    }
    let (high, rest) = rest.split_at_checked((first >> LOW_BITS).into())?;
    let high = high.iter().rev().fold(0, |high, &byte| high << 8 | u64::from(byte));
    let zigzag = high << LOW_BITS | u64::from(first % (1 << LOW_BITS));
    Some((((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64)) as f64, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_score_keeps_its_bits() {
        let near_powers = (0..70).flat_map(|power| [-1.0, -0.5, 0.0, 1.0].map(|offset| 2f64.powi(power) + offset));
        for score in near_powers.chain([f64::INFINITY, f64::MAX, f64::MIN_POSITIVE]).flat_map(|one| [one, -one]) {
            let mut bytes = Vec::new();
            put(&mut bytes, score);
            assert!(bytes.len() <= MAX_BYTES && take(&bytes[..bytes.len() - 1]).is_none(), "{score}");
            bytes.push(b'm');
            assert_eq!(take(&bytes).map(|(read, rest)| (read.to_bits(), rest)), Some((score.to_bits(), &b"m"[..])));
        }
    }
}
