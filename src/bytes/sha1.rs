//! SHA-1 (FIPS 180-4), which identifies scripts by their source code. It is not used for security.

/// Twenty rounds that share a constant and a function of three words.
#[inline(always)]
fn rounds(state: [u32; 5], words: &[u32], constant: u32, function: impl Fn(u32, u32, u32) -> u32) -> [u32; 5] {
    let [mut a, mut b, mut c, mut d, mut e] = state;
    for word in words {
        let next = e.wrapping_add(constant).wrapping_add(*word).wrapping_add(function(b, c, d));
        (e, d, c, b, a) = (d, c, b.rotate_left(30), a, next.wrapping_add(a.rotate_left(5)));
    }
    [a, b, c, d, e]
}

fn mix(state: &mut [u32; 5], mut block: &[u8]) {
    let mut words = [0u32; 80];
    for word in &mut words[..16] {
        let Some((bytes, rest)) = block.split_first_chunk() else { break };
        (*word, block) = (u32::from_be_bytes(*bytes), rest);
    }
    for at in 16..80 {
        words[at] = (words[at - 3] ^ words[at - 8] ^ words[at - 14] ^ words[at - 16]).rotate_left(1);
    }
    let mixed = rounds(*state, &words[..20], 0x5a82_7999, |b, c, d| (b & c) | (!b & d));
    let mixed = rounds(mixed, &words[20..40], 0x6ed9_eba1, |b, c, d| b ^ c ^ d);
    let mixed = rounds(mixed, &words[40..60], 0x8f1b_bcdc, |b, c, d| (b & c) | (b & d) | (c & d));
    let mixed = rounds(mixed, &words[60..], 0xca62_c1d6, |b, c, d| b ^ c ^ d);
    for at in 0..5 {
        state[at] = state[at].wrapping_add(mixed[at]);
    }
}

/// The hash of `bytes`.
pub fn sha1(bytes: &[u8]) -> [u8; 20] {
    let mut state = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476, 0xc3d2_e1f0];
    let whole = bytes.len() - bytes.len() % 64;
    bytes[..whole].as_chunks::<64>().0.iter().for_each(|block| mix(&mut state, block));
    let rest = &bytes[whole..];
    let mut last = [0u8; 128];
    last[..rest.len()].copy_from_slice(rest);
    last[rest.len()] = 0x80;
    let end = if rest.len() < 56 { 64 } else { 128 };
    last[end - 8..end].copy_from_slice(&(bytes.len() as u64 * 8).to_be_bytes());
    last[..end].as_chunks::<64>().0.iter().for_each(|block| mix(&mut state, block));
    let mut hash = [0; 20];
    hash.as_chunks_mut::<4>()
        .0
        .iter_mut()
        .zip(state)
        .for_each(|(bytes, word)| bytes.copy_from_slice(&word.to_be_bytes()));
    hash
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
