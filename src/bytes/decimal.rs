//! Correctly rounded conversions between doubles and decimal text.
//!
//! The standard library gives the same results, but its tables and algorithms add about 20 KB to the gzipped module.
//! Use these instead of `str::parse::<f64>` and of formatting an `f64`. tests/clients/api/slim.test.mjs checks that both stay out.

use super::big::{Big, round_binary};
use super::digits::approximate;
use std::fmt;

/// Bits of a double's mantissa, including the implicit one.
const PRECISION: i64 = 53;
/// Exponent of the last bit of the smallest doubles.
const MIN_EXPONENT: i64 = -1074;
/// Exponent of the last bit of the greatest doubles.
const MAX_EXPONENT: i64 = 971;
/// A number halfway between two doubles has fewer significant digits than this.
const MAX_DIGITS: usize = 800;
/// Powers of ten that a double holds exactly.
const EXACT_POWERS: [f64; 16] = [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];

/// Parses digits with an optional sign, point and exponent. Numbers out of range become infinity or zero.
pub fn parse_decimal(text: &[u8]) -> Option<f64> {
    let (is_negative, text) = split_sign(text);
    // The number is about `leading` × 10^`power`, where `leading` holds up to 19 significant digits.
    let (mut leading, mut power, mut is_truncated) = (0u64, 0i64, false);
    let (mut length, mut has_point) = (0, false);
    while length < text.len() {
        match text[length] {
            digit @ b'0'..=b'9' if leading < 1_000_000_000_000_000_000 => {
                leading = leading * 10 + (digit - b'0') as u64;
                power -= has_point as i64;
            }
            b'0'..=b'9' => (power, is_truncated) = (power + !has_point as i64, true),
            b'.' if !has_point => has_point = true,
            _ => break,
        }
        length += 1;
    }
    if length == has_point as usize {
        return None;
    }
    if length < text.len() {
        power += parse_exponent(&text[length..])?;
    }
    let magnitude = match power {
        _ if leading == 0 => 0.0,
        // Both operands are exact, so the division rounds correctly.
        -15..=0 if leading <= 1 << PRECISION => leading as f64 / EXACT_POWERS[-power as usize],
        ..=-344 => 0.0,
        309.. => f64::INFINITY,
        _ => estimate(leading, power, is_truncated).unwrap_or_else(|| convert_exactly(&text[..length], power)),
    };
    Some(if is_negative { -magnitude } else { magnitude })
}

#[inline(always)]
fn split_sign(text: &[u8]) -> (bool, &[u8]) {
    match text {
        [sign @ (b'-' | b'+'), rest @ ..] => (*sign == b'-', rest),
        _ => (false, text),
    }
}

/// Parses `e` and a signed integer. It saturates at a value that no number of digits could compensate for.
fn parse_exponent(text: &[u8]) -> Option<i64> {
    let [b'e' | b'E', rest @ ..] = text else { return None };
    let (is_negative, digits) = split_sign(rest);
    let mut exponent = None;
    for &digit in digits {
        let digit = (digit as char).to_digit(10)? as i64;
        exponent = Some((exponent.unwrap_or(0) * 10 + digit).min(1i64 << 40));
    }
    exponent.map(|exponent| if is_negative { -exponent } else { exponent })
}

/// Converts with 64-bit arithmetic. Returns `None` for subnormal numbers, and if the error could affect the rounding.
fn estimate(leading: u64, power: i64, is_truncated: bool) -> Option<f64> {
    const EXTRA_BITS: i64 = 64 - PRECISION;
    const HALF: u64 = 1 << (EXTRA_BITS - 1);
    let (fraction, exponent) = approximate(leading, power as i32)?;
    let (extra, exponent) = (fraction % (2 * HALF), exponent as i64 + EXTRA_BITS);
    // Truncated digits are less than 10^-18 of the number, which is 19 units of the fraction.
    let max_error = if is_truncated { 32 } else { 8 };
    (extra.abs_diff(HALF) > max_error && exponent >= MIN_EXPONENT)
        .then(|| compose((fraction >> EXTRA_BITS) + (extra > HALF) as u64, exponent))
}

/// Converts digits that may contain a point. `power` belongs to the first 19 significant ones.
#[cold]
fn convert_exactly(digits: &[u8], power: i64) -> f64 {
    let (mut value, mut count) = (Big::default(), 0);
    for &digit in digits {
        // Beyond the limit, it only matters whether any digit is not zero.
        let is_ignored = digit == b'0' && (count == 0 || count == MAX_DIGITS);
        if digit != b'.' && !is_ignored && count <= MAX_DIGITS {
            value.push_digit((digit - b'0') as u32);
            count += 1;
        }
    }
    let unrounded = value.times_power_of_ten(power - count.saturating_sub(19) as i64);
    let (mantissa, exponent) = round_binary(unrounded, PRECISION, MIN_EXPONENT);
    compose(mantissa, exponent)
}

/// The double `mantissa` × 2^`exponent`. The mantissa's implicit bit, and a carry from rounding, add to the exponent field.
fn compose(mantissa: u64, exponent: i64) -> f64 {
    if exponent > MAX_EXPONENT {
        return f64::INFINITY;
    }
    f64::from_bits((((exponent - MIN_EXPONENT) as u64) << (PRECISION - 1)) + mantissa)
}

/// The magnitude of a finite double in decimal: 0.`digits` × 10^`point`. Zero has no digits.
pub struct Decimal {
    /// ASCII digits. The first and the last are not zero.
    pub digits: Vec<u8>,
    /// The number of digits before the decimal point.
    pub point: i32,
}

impl Decimal {
    /// All digits of `value`, which must be finite.
    pub fn new(value: f64) -> Self {
        let mut digits = Vec::with_capacity(96);
        if value == 0.0 {
            return Decimal { digits, point: 0 };
        }
        let (fraction, biased) = (value.to_bits() & ((1 << 52) - 1), (value.to_bits() >> 52) as i32 & 0x7FF);
        let mantissa = fraction | ((biased > 0) as u64) << 52;
        let zeros = mantissa.trailing_zeros();
        let exponent = biased.max(1) - 1 + MIN_EXPONENT as i32 + zeros as i32;
        let mut integer = Big::from(mantissa >> zeros);
        if exponent > 0 {
            integer = integer.shifted_left(exponent as usize);
        } else {
            // 2^-n is 5^n × 10^-n.
            integer.multiply_by_power_of_five(-exponent as usize);
        }
        integer.push(&mut digits);
        let mut decimal = Decimal { point: digits.len() as i32 + exponent.min(0), digits };
        decimal.pop_while(b'0');
        decimal
    }

    /// Rounds to `count` digits: to nearest, ties to even.
    pub fn round(&mut self, count: i32) {
        let Ok(count) = usize::try_from(count) else { return self.digits.clear() };
        let Some(&next) = self.digits.get(count) else { return };
        let is_odd = count > 0 && self.digits[count - 1] % 2 == 1;
        let rounds_up = next > b'5' || next == b'5' && (is_odd || self.digits.len() > count + 1);
        self.digits.truncate(count);
        if !rounds_up {
            return self.pop_while(b'0');
        }
        self.pop_while(b'9');
        match self.digits.last_mut() {
            Some(last) => *last += 1,
            None => {
                self.digits.push(b'1');
                self.point += 1;
            }
        }
    }

    /// Appends the number with exactly `places` digits after the point. It must have been rounded to them.
    pub fn push_fixed(&self, out: &mut Vec<u8>, places: i32) {
        for at in self.point.min(1) - 1..self.point + places {
            if at == self.point {
                out.push(b'.');
            }
            out.push(self.digits.get(at as usize).copied().unwrap_or(b'0'));
        }
    }

    fn pop_while(&mut self, digit: u8) {
        while self.digits.last() == Some(&digit) {
            self.digits.pop();
        }
    }
}

/// Displays a double with a number of decimal places, as `{:.2}` does.
pub struct Fixed(pub f64, pub i32);

impl fmt::Display for Fixed {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        let Fixed(value, places) = *self;
        if value.is_nan() {
            return formatter.write_str("NaN");
        }
        if value.is_sign_negative() {
            formatter.write_str("-")?;
        }
        if value.is_infinite() {
            return formatter.write_str("inf");
        }
        if cfg!(feature = "fast-paths") && places == 2 {
            // The product's error is far below 0.01, so it can only affect the rounding near a tie.
            let scaled = value.abs() * 100.0;
            let rounded = scaled.round_ties_even();
            if scaled < 1e9 && (scaled - rounded).abs() < 0.49 {
                let (mut text, mut at, mut rest) = ([b'.'; 11], 11, rounded as u32);
                while rest > 0 || at > 7 {
                    at -= if at == 9 { 2 } else { 1 };
                    (text[at], rest) = (b'0' + (rest % 10) as u8, rest / 10);
                }
                return formatter.write_str(std::str::from_utf8(&text[at..]).unwrap_or_default());
            }
        }
        let (mut decimal, mut text) = (Decimal::new(value), Vec::new());
        decimal.round(decimal.point + places);
        decimal.push_fixed(&mut text, places);
        formatter.write_str(&String::from_utf8_lossy(&text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytes::Rng;

    fn assert_parses_as_std(text: &str) {
        assert_eq!(parse_decimal(text.as_bytes()).map(f64::to_bits), text.parse().ok().map(f64::to_bits), "{text}");
    }

    #[test]
    fn syntax_and_limits_match_the_standard_library() {
        let texts = "|.|+|-|+.|e5|1e|1e+|1e-|1.2.3|--1|1x|1e5x| 1|5.|.5|-0|+1E+2|0e999999999999999999999|1e-99999999999999999999|\
            1e308|1e309|1.7976931348623158e308|1.7976931348623159e308|2.4703282292062327e-324|2.4703282292062328e-324|\
            9999999999999999999e-343|2.2250738585072011e-308|9007199254740993|9007199254740992.5|1e23|18446744073709551616";
        texts.split('|').for_each(assert_parses_as_std);
        let zeros = "0".repeat(2000);
        for text in [format!("0.{zeros}1e2001"), format!("1{zeros}e-2000"), format!("9007199254740993.{zeros}1")] {
            assert_parses_as_std(&text);
        }
    }

    #[test]
    fn random_numbers_parse_as_in_the_standard_library() {
        let mut rng = Rng::new(1);
        for _ in 0..200_000 {
            let mut text: String = (0..=rng.below(25)).map(|_| (b'0' + rng.below(10) as u8) as char).collect();
            text.insert(rng.below(text.len() + 1), '.');
            assert_parses_as_std(&text);
            assert_parses_as_std(&format!("{text}e{}", rng.below(700) as i32 - 360));
        }
    }

    #[test]
    fn numbers_near_a_tie_parse_as_in_the_standard_library() {
        let mut rng = Rng::new(2);
        for _ in 0..3000 {
            // An odd number of 54 bits, times a power of two, lies halfway between two doubles.
            let (odd, exponent) = (rng.next_u64() >> 10 | 1 << 53 | 1, rng.below(2060) as i32 - 1090);
            let mut tie = Big::from(odd).shifted_left(exponent.max(0) as usize);
            tie.multiply_by_power_of_five(-exponent.min(0) as usize);
            let mut digits = Vec::new();
            tie.push(&mut digits);
            let (point, digits) = (digits.len() as i32 + exponent.min(0), String::from_utf8(digits).unwrap());
            for length in [17, 18, 19, 20, 25, usize::MAX] {
                let digits = &digits[..length.min(digits.len())];
                for suffix in ["", "01", "99"] {
                    assert_parses_as_std(&format!("0.{digits}{suffix}e{point}"));
                }
            }
        }
    }

    #[test]
    fn fixed_places_match_the_standard_library() {
        let mut rng = Rng::new(3);
        let mut values = vec![0.0, -0.0, 0.5, 0.005, 0.0004, 9.9999, 5e-324, f64::MAX, f64::NAN, f64::NEG_INFINITY];
        for _ in 0..3000 {
            values.extend([
                f64::from_bits(rng.next_u64()),
                rng.below(9999) as f64 / 64.0,
                rng.below(9999) as f64 / 1e4,
            ]);
        }
        for value in values {
            for places in [0, 2, 3, 17] {
                assert_eq!(Fixed(value, places as i32).to_string(), format!("{value:.places$}"));
            }
        }
    }
}
