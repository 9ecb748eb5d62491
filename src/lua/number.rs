//! Lua numbers: arithmetic, parsing compatible with C's `strtod`, and formatting compatible with `%.14g`.

use super::function::Op;
use crate::bytes::decimal::parse_decimal;
use crate::bytes::{c_text, number};
use std::io::Write;

/// Applies an arithmetic operator. Returns NaN for other opcodes.
#[inline(always)]
pub(crate) fn calculate(op: Op, a: f64, b: f64) -> f64 {
    match op {
        Op::Add => a + b,
        Op::Subtract => a - b,
        Op::Multiply => a * b,
        Op::Divide => a / b,
        Op::Modulo => modulo(a, b),
        Op::Power => power(a, b),
        Op::Negate => -a,
        _ => f64::NAN,
    }
}

/// `a % b`, which has the sign of `b`.
#[inline]
pub(crate) fn modulo(a: f64, b: f64) -> f64 {
    a - (a / b).floor() * b
}

#[inline(never)]
pub(crate) fn power(a: f64, b: f64) -> f64 {
    a.powf(b)
}

/// Parses a string as a number. Allows surrounding whitespace, and ignores everything after a NUL byte.
#[inline(never)]
pub(crate) fn read(text: &[u8]) -> Option<f64> {
    // Most numbers are integers of up to 15 digits, which a double holds exactly.
    if (1..16).contains(&text.len()) {
        let (mut value, mut rest) = (0, text);
        while let [digit @ b'0'..=b'9', after @ ..] = rest {
            (value, rest) = (value * 10 + (digit - b'0') as i64, after);
        }
        if rest.is_empty() {
            return Some(value as f64);
        }
    }
    read_any(text)
}

#[inline(never)]
fn read_any(text: &[u8]) -> Option<f64> {
    let space = |byte: &u8| matches!(byte, b' ' | 9..=13);
    let mut text = c_text(text);
    while let Some(rest) = text.split_first().filter(|(first, _)| space(first)) {
        text = rest.1;
    }
    while let Some(rest) = text.split_last().filter(|(last, _)| space(last)) {
        text = rest.1;
    }
    read_start(text).filter(|&(_, length)| length == text.len()).map(|(number, _)| number)
}

/// Parses a leading number as `strtod` does, but without skipping whitespace. Returns the number and its length in
/// bytes.
pub(crate) fn read_start(text: &[u8]) -> Option<(f64, usize)> {
    let signed = matches!(text.first(), Some(b'-' | b'+')) as usize;
    let negative = text.first() == Some(&b'-');
    let body = &text[signed..];
    let begins = |word: &[u8]| body.len() >= word.len() && body[..word.len()].eq_ignore_ascii_case(word);
    let hexadecimal = if begins(b"0x") { read_hexadecimal(&body[2..]) } else { None };
    let (value, length) = if let Some((value, length)) = hexadecimal {
        (value, length + 2)
    } else if begins(b"infinity") {
        (f64::INFINITY, 8)
    } else if begins(b"inf") {
        (f64::INFINITY, 3)
    } else if begins(b"nan") {
        let named = body[3..].iter().take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_').count();
        // `nan` may be followed by a payload in parentheses.
        let word = body[3..].iter().skip(1).take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_').count();
        let closed = named == 0 && body.get(3) == Some(&b'(') && body.get(4 + word) == Some(&b')');
        (f64::NAN, if closed { 5 + word } else { 3 })
    } else {
        let digits = |from: usize| body[from..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        let whole = digits(0);
        let mut end = whole;
        if body.get(end) == Some(&b'.') {
            let part = digits(end + 1);
            if whole + part == 0 {
                return None;
            }
            end += 1 + part;
        } else if whole == 0 {
            return None;
        }
        if matches!(body.get(end), Some(b'e' | b'E')) {
            let sign = matches!(body.get(end + 1), Some(b'-' | b'+')) as usize;
            let power = digits((end + 1 + sign).min(body.len()));
            if power > 0 {
                end += 1 + sign + power;
            }
        }
        (parse_decimal(&body[..end])?, end)
    };
    Some((if negative { -value } else { value }, signed + length))
}

/// Parses the digits after `0x`, with an optional point and binary exponent. Rounds only once.
fn read_hexadecimal(text: &[u8]) -> Option<(f64, usize)> {
    let (mut value, mut exponent, mut at) = (0u64, 0i64, 0);
    let (mut point, mut any, mut rest) = (false, false, false);
    while let Some(&byte) = text.get(at) {
        if byte == b'.' && !point {
            point = true;
        } else if let Some(digit) = (byte as char).to_digit(16) {
            any = true;
            if value >> 60 == 0 {
                value = value << 4 | digit as u64;
                exponent -= 4 * point as i64;
            } else {
                rest |= digit != 0;
                exponent += 4 * !point as i64;
            }
        } else {
            break;
        }
        at += 1;
    }
    if !any {
        return None;
    }
    if let Some(b'p' | b'P') = text.get(at) {
        let negative = text.get(at + 1) == Some(&b'-');
        let start = at + 1 + matches!(text.get(at + 1), Some(b'-' | b'+')) as usize;
        let digits = text.get(start..).unwrap_or_default();
        let count = digits.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if count > 0 {
            let power = digits[..count].iter();
            let power = power.fold(0i64, |power, digit| (power * 10 + (digit - b'0') as i64).min(1 << 40));
            exponent += if negative { -power } else { power };
            at = start + count;
        }
    }
    if value == 0 {
        return Some((0.0, at));
    }
    // The lowest bit is a sticky bit for the digits that were dropped.
    let value = (value | rest as u64) as f64;
    let exponent = exponent.clamp(-1200, 1200) as i32;
    // Scale in two steps, so that neither factor overflows or underflows.
    let half = exponent / 2;
    Some((value * 2f64.powi(half) * 2f64.powi(exponent - half), at))
}

/// A buffer for the digits of one number.
pub(crate) struct Digits {
    bytes: [u8; 128],
    length: usize,
}

impl Write for Digits {
    fn write(&mut self, more: &[u8]) -> std::io::Result<usize> {
        let count = more.len().min(self.bytes.len() - self.length);
        self.bytes[self.length..self.length + count].copy_from_slice(&more[..count]);
        self.length += count;
        Ok(count)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Appends a finite, non-negative number, rounded to `count` significant digits, to `digits`. Returns the decimal
/// exponent of the first digit.
pub(crate) fn significant(value: f64, count: usize, digits: &mut Vec<u8>) -> i32 {
    let mut text = Digits { bytes: [0; 128], length: 0 };
    let _ = write!(text, "{:.*e}", count - 1, value);
    let text = &text.bytes[..text.length];
    let end = text.iter().position(|&byte| byte == b'e').unwrap_or(text.len());
    digits.extend(text[..end].iter().filter(|&&byte| byte != b'.'));
    let exponent = text.get(end + 1..).unwrap_or_default();
    number::parse_i64(exponent).unwrap_or(0) as i32
}

/// Writes an infinity or NaN. Every NaN is written as `-nan`, which is the result of 0/0 on x86.
pub(crate) fn push_special(out: &mut Vec<u8>, value: f64) {
    out.extend_from_slice(if value.is_nan() {
        b"-nan"
    } else if value > 0.0 {
        b"inf"
    } else {
        b"-inf"
    });
}

/// Writes an exponent with at least two digits, such as `e+20`.
pub(crate) fn push_exponent(out: &mut Vec<u8>, exponent: i32) {
    out.push(b'e');
    out.push(if exponent < 0 { b'-' } else { b'+' });
    let magnitude = exponent.unsigned_abs();
    if magnitude < 10 {
        out.push(b'0');
    }
    number::push_i64(out, magnitude as i64);
}

/// Writes a finite, non-negative number as `%.{precision}g`. `keep` keeps trailing zeros, like the `#` flag.
pub(crate) fn push_general(out: &mut Vec<u8>, value: f64, precision: usize, keep: bool) {
    let precision = precision.max(1);
    let mut digits = Vec::with_capacity(32);
    let exponent = significant(value, precision, &mut digits);
    if !keep {
        while digits.len() > 1 && digits.last() == Some(&b'0') {
            digits.pop();
        }
    }
    if exponent < -4 || exponent >= precision as i32 {
        out.push(digits[0]);
        if digits.len() > 1 || keep {
            out.push(b'.');
            out.extend_from_slice(&digits[1..]);
        }
        return push_exponent(out, exponent);
    }
    if exponent < 0 {
        out.extend_from_slice(b"0.");
        out.resize(out.len() + (-exponent - 1) as usize, b'0');
        out.extend_from_slice(&digits);
        return;
    }
    let whole = exponent as usize + 1;
    if digits.len() < whole {
        digits.resize(whole, b'0');
    }
    out.extend_from_slice(&digits[..whole]);
    if digits.len() > whole || keep {
        out.push(b'.');
        out.extend_from_slice(&digits[whole..]);
    }
}

/// Writes a number as `tostring` does.
pub(crate) fn push(out: &mut Vec<u8>, value: f64) {
    push_with(out, value, 14);
}

/// Like [`push`], with `precision` significant digits instead of 14.
pub(crate) fn push_with(out: &mut Vec<u8>, value: f64, precision: usize) {
    let whole = value as i64;
    if whole as f64 == value && whole.unsigned_abs() < 100_000_000_000_000 && precision >= 14 {
        if whole == 0 && value.is_sign_negative() {
            out.push(b'-');
        }
        return number::push_i64(out, whole);
    }
    if !value.is_finite() {
        return push_special(out, value);
    }
    if value < 0.0 {
        out.push(b'-');
    }
    push_general(out, value.abs(), precision, false);
}
