//! x87 80-bit extended-precision floats in software, for the arithmetic of INCRBYFLOAT and HINCRBYFLOAT.
//!
//! Redis adds in C's `long double` and prints with `%.17Lf`, so that 0.1 + 0.2 is 0.3. Clients rely on these digits,
//! and neither `f64` nor a decimal type gives them. This module has only what the commands need: parsing (correctly
//! rounded, like glibc's `strtold`), addition (to nearest, ties to even) and formatting. Numbers with up to 19 digits
//! and a moderate exponent use 128-bit integers. Others use a big integer, at a cost that is quadratic in the length of
//! the text, which [`MAX_TEXT`] bounds.

use super::big::{Big, round_binary};
use super::number::push_i64;

/// The longest text that is parsed, in bytes. It follows from the size of Redis' buffer for such numbers.
pub const MAX_TEXT: usize = 5 * 1024 - 1;

/// Exponent of the last bit of the smallest numbers.
const MIN_EXPONENT: i64 = -16445;
/// Exponent of the last bit of the greatest numbers.
const MAX_EXPONENT: i64 = 16320;
/// The exponent that marks infinity.
const INFINITE: i64 = i64::MAX;
/// 5 to this power fits in 64 bits, so dividing a 128-bit number by it leaves a quotient with enough bits.
const FAST_POWER: usize = 27;

/// A number with a 64-bit mantissa: ±`mantissa` × 2^`exponent`. The mantissa's top bit is set unless the exponent
/// is the smallest one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extended {
    negative: bool,
    mantissa: u64,
    exponent: i64,
}

/// Why [`add_decimal`] failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecimalError {
    /// The current value is not a number.
    Current,
    /// The increment is not a number.
    Increment,
    /// The sum is infinite or not a number.
    NotFinite,
}

/// Adds two numbers given as text, and formats the sum as Redis does.
pub fn add_decimal(current: &[u8], increment: &[u8]) -> Result<Vec<u8>, DecimalError> {
    let current = Extended::parse(current).ok_or(DecimalError::Current)?;
    let sum = current + Extended::parse(increment).ok_or(DecimalError::Increment)?;
    if !sum.is_finite() {
        return Err(DecimalError::NotFinite);
    }
    let mut text = Vec::with_capacity(24);
    sum.push(&mut text);
    Ok(text)
}

impl Extended {
    /// The greatest finite number.
    pub const MAX: Extended = Extended { negative: false, mantissa: u64::MAX, exponent: MAX_EXPONENT };

    /// An integer that sorts as the number does. Both zeros have the rank 0.
    pub fn rank(&self) -> i128 {
        let scale = self.exponent.min(MAX_EXPONENT + 1) - MIN_EXPONENT;
        let magnitude = if self.mantissa == 0 { 0 } else { (scale as i128) << 64 | self.mantissa as i128 };
        if self.negative { -magnitude } else { magnitude }
    }

    /// Parses all of `text`: decimal or hexadecimal, with an optional exponent, or `inf` or `infinity`. Returns `None`
    /// for anything else, including NaN, and on overflow to infinity or underflow to zero.
    pub fn parse(text: &[u8]) -> Option<Self> {
        if text.len() > MAX_TEXT {
            return None;
        }
        let (negative, body) = match text.first()? {
            b'-' => (true, &text[1..]),
            b'+' => (false, &text[1..]),
            _ => (false, text),
        };
        if body.eq_ignore_ascii_case(b"inf") || body.eq_ignore_ascii_case(b"infinity") {
            return Some(Extended { negative, mantissa: 1 << 63, exponent: INFINITE });
        }
        let hexadecimal = body.len() > 2 && body[..2].eq_ignore_ascii_case(b"0x");
        let (magnitude, nonzero) = if hexadecimal {
            Literal::scan(&body[2..], true)?.hexadecimal()
        } else {
            Literal::scan(body, false)?.decimal()
        };
        // `strtold` reports ERANGE on overflow and underflow, and Redis then rejects the text.
        let kept = magnitude.is_finite() && (magnitude.mantissa != 0 || !nonzero);
        kept.then_some(Extended { negative, ..magnitude })
    }

    /// Whether it is finite. NaN, such as infinity minus infinity, is represented as infinity.
    pub fn is_finite(&self) -> bool {
        self.exponent != INFINITE
    }

    /// The number nearest to `value` × 2^`exponent`. With `more`, the true value is greater by less than one unit of
    /// `value`, which must then have at least 65 bits, unless the number is too small for that to matter.
    fn round(negative: bool, value: u128, more: bool, exponent: i64) -> Self {
        let (mantissa, mut exponent) = round_binary((value, more, exponent), 64, MIN_EXPONENT);
        if mantissa == 0 {
            exponent = MIN_EXPONENT;
        } else if exponent > MAX_EXPONENT {
            exponent = INFINITE;
        }
        Extended { negative, mantissa, exponent }
    }

    /// Appends the number as `%.17Lf` prints it, without trailing zeros in the fraction or the sign of a zero. It takes
    /// at most 4,952 bytes. Infinity is `inf`.
    pub fn push(&self, out: &mut Vec<u8>) {
        let start = out.len();
        if self.negative {
            out.push(b'-');
        }
        if !self.is_finite() {
            return out.extend_from_slice(b"inf");
        }
        if self.exponent > 0 {
            return Big::from(self.mantissa).shifted_left(self.exponent as usize).push(out);
        }
        let places = self.exponent.unsigned_abs();
        let (mut whole, fraction) = match places {
            0..=63 => (self.mantissa >> places, self.mantissa & !(u64::MAX << places)),
            _ => (0, self.mantissa),
        };
        // The fraction has at most 64 bits and 10^17 has 57: the product fits, and from 2^-122 on it rounds to 0.
        const SCALE: u128 = 100_000_000_000_000_000;
        let mut digits = 0;
        if places < 122 {
            let scaled = fraction as u128 * SCALE;
            digits = scaled >> places;
            let rest = scaled & !(u128::MAX << places);
            let half = (1u128 << places) >> 1;
            digits += (rest > half || rest == half && rest != 0 && digits & 1 == 1) as u128;
        }
        if digits == SCALE {
            whole += 1;
            digits = 0;
        }
        if whole == 0 && digits == 0 {
            out.truncate(start);
        }
        push_unsigned(out, whole);
        if digits != 0 {
            out.push(b'.');
            let fraction = out.len();
            push_unsigned(out, digits as u64 + SCALE as u64);
            // The leading 1 only preserved the zeros after the point.
            out.remove(fraction);
            while out.last() == Some(&b'0') {
                out.pop();
            }
        }
    }
}

impl std::ops::Neg for Extended {
    type Output = Self;

    fn neg(self) -> Self {
        Extended { negative: !self.negative, ..self }
    }
}

impl std::ops::Add for Extended {
    type Output = Self;

    /// The sum, rounded to nearest, ties to even. It is not finite if either operand is infinite.
    fn add(self, other: Self) -> Self {
        if !self.is_finite() || !other.is_finite() {
            return Extended { exponent: INFINITE, ..self };
        }
        let (large, small) = if (self.exponent, self.mantissa) >= (other.exponent, other.mantissa) {
            (self, other)
        } else {
            (other, self)
        };
        // Leave one bit above for the carry, and 63 below for the low bits of the smaller number.
        let distance = large.exponent - small.exponent;
        let (wide, narrow) = ((large.mantissa as u128) << 63, (small.mantissa as u128) << 63);
        let (narrow, lost) = if distance < 128 {
            (narrow >> distance, narrow & !(u128::MAX << distance) != 0)
        } else {
            (0, narrow != 0)
        };
        let sum = if large.negative == small.negative { wide + narrow } else { wide - narrow - lost as u128 };
        Self::round(large.negative, sum, lost, large.exponent - 63)
    }
}

fn push_unsigned(out: &mut Vec<u8>, number: u64) {
    // An integer part can be up to 2^64 - 1, which exceeds `i64`, so its last digit is written separately.
    if number > i64::MAX as u64 {
        push_i64(out, (number / 10) as i64);
        out.push(b'0' + (number % 10) as u8);
    } else {
        push_i64(out, number as i64);
    }
}

/// The parts of a syntactically valid number.
struct Literal<'a> {
    /// Digits with at most one point among them.
    digits: &'a [u8],
    /// A power of ten, or of two for a hexadecimal number.
    exponent: i64,
    /// The number of digits after the point.
    fraction: i64,
}

impl<'a> Literal<'a> {
    fn scan(text: &'a [u8], hexadecimal: bool) -> Option<Self> {
        let mark = if hexadecimal { b'p' } else { b'e' };
        let end = text.iter().position(|byte| byte.to_ascii_lowercase() == mark);
        let digits = &text[..end.unwrap_or(text.len())];
        let point = digits.iter().position(|&byte| byte == b'.');
        let count = digits.len() - point.is_some() as usize;
        let all = digits.iter().enumerate().all(|(at, &byte)| match hexadecimal {
            true => byte.is_ascii_hexdigit() || point == Some(at),
            false => byte.is_ascii_digit() || point == Some(at),
        });
        if count == 0 || !all {
            return None;
        }
        let mut exponent = 0i64;
        if let Some(end) = end {
            let (negative, digits) = match text.get(end + 1)? {
                b'-' => (true, &text[end + 2..]),
                b'+' => (false, &text[end + 2..]),
                _ => (false, &text[end + 1..]),
            };
            if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
                return None;
            }
            // Saturate at a value that the digits of such a short text cannot compensate for.
            exponent = digits.iter().fold(0, |sum, digit| (sum * 10 + (digit - b'0') as i64).min(1_000_000));
            if negative {
                exponent = -exponent;
            }
        }
        Some(Literal { digits, exponent, fraction: point.map_or(0, |point| digits.len() - point - 1) as i64 })
    }

    /// Its magnitude, and whether any digit is not 0.
    fn hexadecimal(&self) -> (Extended, bool) {
        let (mut value, mut more, mut exponent) = (0u128, false, self.exponent - 4 * self.fraction);
        for digit in self.digits.iter().filter_map(|&byte| (byte as char).to_digit(16)) {
            if value >> 124 == 0 {
                value = value << 4 | digit as u128;
            } else {
                more |= digit != 0;
                exponent += 4;
            }
        }
        (Extended::round(false, value, more, exponent), value != 0)
    }

    /// Its magnitude, and whether any digit is not 0.
    fn decimal(&self) -> (Extended, bool) {
        let is_zero = |byte: &&u8| matches!(byte, b'0' | b'.');
        let leading = self.digits.iter().take_while(is_zero).count();
        let trailing = self.digits[leading..].iter().rev().take_while(is_zero);
        let trailing = trailing.fold((0, 0), |(bytes, zeros), &byte| (bytes + 1, zeros + (byte == b'0') as i64));
        let digits = self.digits[leading..self.digits.len() - trailing.0].iter().filter(|&&byte| byte != b'.');
        let digits = digits.map(|byte| (byte - b'0') as u64);
        let count = digits.clone().count();
        // The value is `digits` × 10^power.
        let power = self.exponent - self.fraction + trailing.1;
        let zero = Extended::round(false, 0, false, 0);
        let length = count as i64 + power;
        if count == 0 || length < -4950 {
            return (zero, count != 0);
        }
        if length > 4933 {
            return (Extended { exponent: INFINITE, ..zero }, true);
        }
        let distance = power.unsigned_abs() as usize;
        if count <= 19 && distance <= FAST_POWER {
            let value = digits.fold(0, |value, digit| value * 10 + digit) as u128;
            let scale = 5u64.pow(distance as u32) as u128;
            if power >= 0 {
                return (Extended::round(false, value * scale, false, power), true);
            }
            let shift = value.leading_zeros();
            let value = value << shift;
            return (Extended::round(false, value / scale, !value.is_multiple_of(scale), power - shift as i64), true);
        }
        let mut value = Big::default();
        digits.for_each(|digit| value.push_digit(digit as u32));
        let (value, more, exponent) = value.times_power_of_ten(power);
        (Extended::round(false, value, more, exponent), true)
    }
}

#[cfg(test)]
#[path = "extended_tests.rs"]
mod tests;
