//! Big integers and binary rounding, for exact conversions between decimal text and floating-point numbers.

/// `(value, more, exponent)` stands for `value` × 2^`exponent`. With `more`, the true number is greater by less than one
/// unit of `value`, which must then have more bits than the precision that it is rounded to.
pub(super) type Unrounded = (u128, bool, i64);

/// Rounds to a mantissa of `precision` bits and its exponent: to nearest, ties to even. The mantissa has fewer bits only
/// if it is zero or the exponent is `min_exponent`.
pub(super) fn round_binary((value, more, exponent): Unrounded, precision: i64, min_exponent: i64) -> (u64, i64) {
    let bits = 128 - value.leading_zeros() as i64;
    let drop = (bits - precision).max(min_exponent - exponent);
    let mut exponent = exponent + drop;
    let mut mantissa = match drop {
        ..=0 if value == 0 => 0,
        ..=0 => value << -drop,
        1..=128 => {
            let half = 1u128 << (drop - 1);
            let rest = value & (half | (half - 1));
            let kept = if drop == 128 { 0 } else { value >> drop };
            let up = rest > half || rest == half && (more || kept & 1 == 1);
            kept + up as u128
        }
        _ => 0,
    };
    if mantissa == 1 << precision {
        mantissa >>= 1;
        exponent += 1;
    }
    (mantissa as u64, exponent)
}

/// An unsigned integer of any size, as 32-bit limbs. The least significant limb comes first, and the last is not zero.
#[derive(Clone, Default)]
pub(super) struct Big(Vec<u32>);

impl From<u64> for Big {
    fn from(number: u64) -> Self {
        let mut big = Big(vec![number as u32, (number >> 32) as u32]);
        big.trim();
        big
    }
}

impl Big {
    fn trim(&mut self) {
        while self.0.last() == Some(&0) {
            self.0.pop();
        }
    }

    fn is_zero(&self) -> bool {
        self.0.is_empty()
    }

    fn bits(&self) -> usize {
        self.0.last().map_or(0, |last| self.0.len() * 32 - last.leading_zeros() as usize)
    }

    fn multiply_add(&mut self, factor: u32, term: u32) {
        let mut carry = term as u64;
        for part in &mut self.0 {
            carry += *part as u64 * factor as u64;
            *part = carry as u32;
            carry >>= 32;
        }
        if carry != 0 {
            self.0.push(carry as u32);
        }
    }

    pub(super) fn push_digit(&mut self, digit: u32) {
        self.multiply_add(10, digit);
    }

    pub(super) fn multiply_by_power_of_five(&mut self, power: usize) {
        // 5^13 is the largest power of five that fits in 32 bits.
        for _ in 0..power / 13 {
            self.multiply_add(5u32.pow(13), 0);
        }
        self.multiply_add(5u32.pow((power % 13) as u32), 0);
    }

    pub(super) fn shifted_left(&self, bits: usize) -> Self {
        let mut shifted = vec![0; bits / 32];
        let mut carry = 0u64;
        for &part in &self.0 {
            carry |= (part as u64) << (bits % 32);
            shifted.push(carry as u32);
            carry >>= 32;
        }
        shifted.push(carry as u32);
        let mut shifted = Big(shifted);
        shifted.trim();
        shifted
    }

    /// The product of a number other than zero and 10^`power`.
    pub(super) fn times_power_of_ten(mut self, power: i64) -> Unrounded {
        let distance = power.unsigned_abs() as usize;
        if power >= 0 {
            self.multiply_by_power_of_five(distance);
            let (top, more, exponent) = self.top();
            return (top, more, exponent + power);
        }
        let mut divisor = Big::from(1);
        divisor.multiply_by_power_of_five(distance);
        let shift = divisor.bits() as i64 - self.bits() as i64;
        if shift >= 0 {
            self = self.shifted_left(shift as usize);
        } else {
            divisor = divisor.shifted_left(-shift as usize);
        }
        // Both have the same number of bits now, so the quotient has one bit before the binary point.
        let mut quotient = 0u128;
        for _ in 0..=66 {
            quotient = quotient << 1 | self.try_subtract(&divisor) as u128;
            self = self.shifted_left(1);
        }
        (quotient, !self.is_zero(), power - shift - 66)
    }

    /// Its top 128 bits, whether any lower bit is set, and the exponent of the lowest of the 128.
    fn top(&self) -> Unrounded {
        let below = self.bits().saturating_sub(128);
        let part = |at: usize| self.0.get(at).copied().unwrap_or_default() as u128;
        let (word, bit) = (below / 32, below % 32);
        let low = (0..4).fold(0, |sum, at| sum | part(word + at) << (32 * at));
        let value = if bit == 0 { low } else { low >> bit | part(word + 4) << (128 - bit) };
        let more = self.0[..word].iter().any(|&part| part != 0) || part(word) & !(u128::MAX << bit) != 0;
        (value, more, below as i64)
    }

    /// Subtracts `other` unless the result would be negative. Returns whether it did.
    fn try_subtract(&mut self, other: &Big) -> bool {
        let order = self.0.len().cmp(&other.0.len()).then_with(|| self.0.iter().rev().cmp(other.0.iter().rev()));
        if order.is_lt() {
            return false;
        }
        let mut borrow = 0i64;
        for (at, part) in self.0.iter_mut().enumerate() {
            borrow += *part as i64 - other.0.get(at).copied().unwrap_or_default() as i64;
            *part = borrow as u32;
            borrow >>= 32;
        }
        self.trim();
        true
    }

    /// Appends it in decimal.
    pub(super) fn push(mut self, out: &mut Vec<u8>) {
        const CHUNK: u64 = 1_000_000_000;
        let start = out.len();
        while !self.is_zero() {
            let mut rest = 0u64;
            for part in self.0.iter_mut().rev() {
                rest = rest << 32 | *part as u64;
                *part = (rest / CHUNK) as u32;
                rest %= CHUNK;
            }
            self.trim();
            for _ in 0..9 {
                out.push(b'0' + (rest % 10) as u8);
                rest /= 10;
            }
        }
        while out.len() > start + 1 && out.last() == Some(&b'0') {
            out.pop();
        }
        out[start..].reverse();
    }
}
