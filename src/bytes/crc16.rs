//! CRC16 (XMODEM: polynomial 0x1021, start 0) and the hash slot of a key, as Redis Cluster defines them.

/// Number of hash slots.
pub const SLOTS: u16 = 16384;

const fn tables() -> [[u16; 256]; 4] {
    let mut tables = [[0u16; 256]; 4];
    let mut byte = 0;
    while byte < 256 {
        let mut crc = (byte as u16) << 8;
        let mut bit = 0;
        while bit < 8 {
            crc = if crc & 0x8000 != 0 { (crc << 1) ^ 0x1021 } else { crc << 1 };
            bit += 1;
        }
        tables[0][byte] = crc;
        byte += 1;
    }
    let mut lane = 1;
    while lane < 4 {
        let mut byte = 0;
        while byte < 256 {
            let before = tables[lane - 1][byte];
            tables[lane][byte] = (before << 8) ^ tables[0][(before >> 8) as usize];
            byte += 1;
        }
        lane += 1;
    }
    tables
}

static TABLES: [[u16; 256]; 4] = tables();

/// The CRC16/XMODEM of `bytes`. It handles four bytes per step, because every command computes it for each key.
#[inline(always)]
pub fn crc16(bytes: &[u8]) -> u16 {
    if cfg!(not(feature = "fast-paths")) {
        return crc16_without_tables(bytes);
    }
    let mut crc = 0u16;
    let (blocks, rest) = bytes.as_chunks::<4>();
    for block in blocks {
        crc = TABLES[3][(block[0] ^ (crc >> 8) as u8) as usize]
            ^ TABLES[2][(block[1] ^ crc as u8) as usize]
            ^ TABLES[1][block[2] as usize]
            ^ TABLES[0][block[3] as usize];
    }
    for &byte in rest {
        crc = (crc << 8) ^ TABLES[0][((crc >> 8) as u8 ^ byte) as usize];
    }
    crc
}

/// [`crc16`] a byte at a time. The tables add 2 KB to a module, because they do not compress.
#[inline(always)]
fn crc16_without_tables(mut bytes: &[u8]) -> u16 {
    let mut crc = 0u16;
    while let [byte, rest @ ..] = bytes {
        // The polynomial is x^16 + x^12 + x^5 + 1.
        let top = (crc >> 8) ^ *byte as u16;
        let quotient = top ^ (top >> 4);
        (crc, bytes) = ((crc << 8) ^ (quotient << 12) ^ (quotient << 5) ^ quotient, rest);
    }
    crc
}

/// The hash slot of `key`. If its first `{` is followed by a `}` with bytes in between, only that hash tag is hashed.
#[inline(never)]
pub fn key_slot(key: &[u8]) -> u16 {
    crc16(hash_tag(key)) & (SLOTS - 1)
}

/// Whether `key` may contain `{`. It checks eight bytes at a time.
#[inline(always)]
fn may_have_brace(key: &[u8]) -> bool {
    const ONES: u64 = 0x0101_0101_0101_0101;
    // After the XOR a brace is a zero byte, and subtracting 1 from that sets its highest bit.
    let found = |word: u64| {
        let word = word ^ (ONES * b'{' as u64);
        word.wrapping_sub(ONES) & !word & (ONES << 7) != 0
    };
    let Some(&last) = key.last_chunk() else {
        // Two overlapping halves cover four to seven bytes. A shorter key is searched directly.
        let (Some(&head), Some(&tail)) = (key.first_chunk(), key.last_chunk()) else { return true };
        return found((u32::from_le_bytes(head) as u64) << 32 | u32::from_le_bytes(tail) as u64);
    };
    let mut rest = key;
    while let Some((&block, after)) = rest.split_first_chunk() {
        if found(u64::from_le_bytes(block)) {
            return true;
        }
        rest = after;
    }
    found(u64::from_le_bytes(last))
}

/// The part of `key` that decides its slot.
#[inline(always)]
pub fn hash_tag(key: &[u8]) -> &[u8] {
    if may_have_brace(key) {
        return braced(key);
    }
    key
}

#[inline(never)]
fn braced(key: &[u8]) -> &[u8] {
    let Some(open) = key.iter().position(|&byte| byte == b'{') else { return key };
    let rest = &key[open + 1..];
    match rest.iter().position(|&byte| byte == b'}') {
        Some(length) if length > 0 => &rest[..length],
        _ => key,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_do_not_change_the_checksum() {
        let bytes: Vec<u8> = (0..2000u32).map(|at| (at * at / 7) as u8).collect();
        for length in 0..bytes.len() {
            assert_eq!(crc16_without_tables(&bytes[..length]), crc16(&bytes[..length]));
        }
    }

    #[test]
    fn check_value_of_the_standard() {
        assert_eq!(crc16(b"123456789"), 0x31C3);
        assert_eq!(crc16(b""), 0);
    }

    #[test]
    fn four_bytes_per_step_match_one_byte_per_step() {
        let bytes: Vec<u8> = (0..257u32).map(|i| (i * 31 + 7) as u8).collect();
        for end in 0..bytes.len() {
            let mut slow = 0u16;
            for &byte in &bytes[..end] {
                slow = (slow << 8) ^ TABLES[0][((slow >> 8) as u8 ^ byte) as usize];
            }
            assert_eq!(crc16(&bytes[..end]), slow);
        }
    }

    #[test]
    fn tags_decide_the_slot() {
        assert_eq!(key_slot(b"{user1000}.following"), key_slot(b"{user1000}.followers"));
        assert_eq!(hash_tag(b"foo{}{bar}"), b"foo{}{bar}");
        assert_eq!(hash_tag(b"foo{{bar}}zap"), b"{bar");
        for at in 0..20 {
            let key = [&b"0123456789abcdefghij"[..at], b"{tag}", &b"0123456789abcdefghij"[at..]].concat();
            assert_eq!(hash_tag(&key), b"tag", "a tag at {at}");
        }
        for key in ["{a}", "{a}b", "b{a}", "bb{a}", "bbbb{a}", "{a}bbbb"] {
            assert_eq!(hash_tag(key.as_bytes()), b"a", "{key}");
        }
        assert_eq!(key_slot(b"foo"), 12182);
    }
}
