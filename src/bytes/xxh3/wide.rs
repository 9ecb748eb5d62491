//! The 128-bit variant of XXH3, from which Redis derives the idempotency IDs of XADD IDMPAUTO.

use super::{PRIME_MX2, PRIME32_2, PRIME64_1, PRIME64_2, PRIME64_4};
use super::{SECRET, STRIPE, avalanche, lanes, merge, mix, read4, read8};

fn multiply(a: u64, b: u64) -> [u64; 2] {
    let product = u128::from(a) * u128::from(b);
    [product as u64, (product >> 64) as u64]
}

fn secret_pair(at: usize) -> u64 {
    read8(&SECRET, at) ^ read8(&SECRET, at + 8)
}

/// Mixes sixteen bytes from each of two offsets into both halves.
fn mix_both(halves: &mut [u64; 2], bytes: &[u8], offsets: [usize; 2], secret: usize) {
    for half in 0..2 {
        let other = offsets[1 - half];
        halves[half] = halves[half].wrapping_add(mix(bytes, offsets[half], secret + 16 * half))
            ^ read8(bytes, other).wrapping_add(read8(bytes, other + 8));
    }
}

/// The low and the high half of the digest of `bytes`, which must have at least four bytes. O(n).
pub fn xxh3_128(bytes: &[u8]) -> [u64; 2] {
    let (length, size) = (bytes.len(), bytes.len() as u64);
    let mut halves = [size.wrapping_mul(PRIME64_1), 0];
    match length {
        ..=8 => {
            let all = read4(bytes, 0) | read4(bytes, length - 4) << 32;
            let [mut low, high] = multiply(all ^ secret_pair(16), PRIME64_1 + (size << 2));
            let high = high.wrapping_add(low << 1);
            low ^= high >> 3;
            low = (low ^ low >> 35).wrapping_mul(PRIME_MX2);
            return [low ^ low >> 28, avalanche(high)];
        }
        9..=16 => {
            let last = read8(bytes, length - 8);
            let [low, high] = multiply(read8(bytes, 0) ^ last ^ secret_pair(32), PRIME64_1);
            let last = last ^ secret_pair(48);
            let high = high.wrapping_add(last).wrapping_add((last & 0xFFFF_FFFF) * (PRIME32_2 - 1));
            let [low, carry] = multiply(low.wrapping_add((size - 1) << 54) ^ high.swap_bytes(), PRIME64_2);
            return [low, carry.wrapping_add(high.wrapping_mul(PRIME64_2))].map(avalanche);
        }
        17..=128 => {
            for pair in (0..=(length - 1) / 32).rev() {
                mix_both(&mut halves, bytes, [16 * pair, length - 16 * (pair + 1)], 32 * pair);
            }
        }
        129..=240 => {
            for at in (0..length - 31).step_by(32) {
                mix_both(&mut halves, bytes, [at, at + 16], if at < 128 { at } else { at - 128 + 3 });
                if at == 96 {
                    halves = halves.map(avalanche);
                }
            }
            mix_both(&mut halves, bytes, [length - 16, length - 32], 136 - 17 - 16);
        }
        _ => {
            let lanes = lanes(bytes);
            let high = merge(&lanes, SECRET.len() - STRIPE - 11, !size.wrapping_mul(PRIME64_2));
            return [merge(&lanes, 11, halves[0]), high];
        }
    }
    let [low, high] = halves;
    let sum = low.wrapping_mul(PRIME64_1).wrapping_add(high.wrapping_mul(PRIME64_4));
    [avalanche(low.wrapping_add(high)), avalanche(sum.wrapping_add(size.wrapping_mul(PRIME64_2))).wrapping_neg()]
}
