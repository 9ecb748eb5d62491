//! XXH3 with seed 0 and the default secret. DIGEST returns it, and Redis derives the IDs of XADD IDMPAUTO from it.
//!
//! Stores depend on its exact values: it is the checksum of pages and parts, and orders the members of sorted sets in parts.

/// The 64-bit digest of `bytes`.
pub fn xxh3(bytes: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(bytes)
}

/// The low and the high half of the 128-bit digest of `bytes`.
pub fn xxh3_128(bytes: &[u8]) -> [u64; 2] {
    let digest = xxhash_rust::xxh3::xxh3_128(bytes);
    [digest as u64, (digest >> 64) as u64]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The reference implementation's digests of `data(length)`, at every boundary between two ranges of lengths.
    const KNOWN: &[(usize, u64)] = &[
        (0, 0x2d06800538d394c2),
        (1, 0xc44bdff4074eecdb),
        (2, 0x9aaf71d6a8c4da34),
        (3, 0x1729c78f56ec7369),
        (4, 0xe5097d6d2a406dde),
        (8, 0x89b9b1111ecd5976),
        (9, 0x4f8bd97d83c43f4a),
        (16, 0x28c46b1ac7dd9199),
        (17, 0xbc27ad52fefe0fc7),
        (32, 0x1c0c57b83dd2390b),
        (33, 0x19c0b169eb8ea460),
        (64, 0xa148b5d46b6a962d),
        (65, 0x5add33e9f1f3611d),
        (96, 0x631a84840ead7a8d),
        (97, 0xdf41d9d218d724d0),
        (128, 0xe0f015b7a5fce1a9),
        (129, 0x75f53e768feaca19),
        (160, 0xe2a3454bbbd63655),
        (239, 0x0fa973a49e949fbe),
        (240, 0x25fd307fab8ae123),
        (241, 0x4ec0cf1426e2ccd9),
        (255, 0xee40d16779a45a76),
        (1023, 0x21d09b098eddad04),
        (1024, 0xc849db82ed726d1d),
        (1025, 0x6a55ef7828c55abd),
        (2049, 0x10aec40dcc1661c5),
        (100000, 0x947250430066e51a),
    ];

    fn data(length: usize) -> Vec<u8> {
        (0..length).map(|i| (i * i * 31 + i * 7 + (i >> 3)) as u8).collect()
    }

    #[test]
    fn digests_are_those_of_the_reference() {
        for &(length, digest) in KNOWN {
            assert_eq!(xxh3(&data(length)), digest, "{length} bytes");
        }
        // One sum over every length up to 3,000.
        let sum = (0..3000)
            .fold(0u64, |sum, length| sum.wrapping_mul(0x9E37_79B9_7F4A_7C15).wrapping_add(xxh3(&data(length))));
        assert_eq!(sum, 0x21ef0cf24e175f09);
        assert_eq!(xxh3(b"Hello world"), 0xb6acb9d84a38ff74);
    }

    #[test]
    fn wide_digests_are_those_of_the_reference() {
        // One sum over both halves for every length up to 3,000.
        let halves = (0..3000).flat_map(|length| xxh3_128(&data(length)));
        let sum = halves.fold(0u64, |sum, half| sum.wrapping_mul(0x9E37_79B9_7F4A_7C15).wrapping_add(half));
        assert_eq!(sum, 0x1ded811546d9a86c);
    }
}
