//! SHA-1 (FIPS 180-4), which identifies scripts by their source code. It is not used for security.

use sha1::{Digest, Sha1};

/// The SHA-1 hash of `bytes`.
pub fn sha1(bytes: &[u8]) -> [u8; 20] {
    Sha1::digest(bytes).into()
}

/// A hash as 40 hexadecimal digits.
pub fn hex(hash: [u8; 20]) -> [u8; 40] {
    std::array::from_fn(|at| b"0123456789abcdef"[(hash[at / 2] >> (4 - 4 * (at % 2))) as usize & 15])
}

/// The hash of `bytes` as 40 hexadecimal digits.
pub fn sha1_hex(bytes: &[u8]) -> [u8; 40] {
    hex(sha1(bytes))
}

#[cfg(test)]
mod tests {
    use super::sha1_hex;

    #[test]
    fn the_standards_examples() {
        for (text, hash) in [
            (b"".to_vec(), "da39a3ee5e6b4b0d3255bfef95601890afd80709"),
            (b"abc".to_vec(), "a9993e364706816aba3e25717850c26c9cd0d89d"),
            (vec![b'a'; 1_000_000], "34aa973cd4c4daa4f61eeb2bdbad27316534016f"),
            (
                b"abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq".to_vec(),
                "84983e441c3bd26ebaae4aa1f95129e5e54670f1",
            ),
        ] {
            assert_eq!(sha1_hex(&text), hash.as_bytes());
        }
    }
}
