//! `string.format`: the subset of C's `printf` that Lua 5.1 supports.

use super::integer;
use crate::lua::call::{Arguments, Next};
use crate::lua::heap::{Fault, Heap};
use crate::lua::machine::Machine;
use crate::lua::number;
use std::io::Write;

/// The flags, width and precision between `%` and the conversion letter.
#[derive(Default)]
struct Directive {
    left: bool,
    plus: bool,
    space: bool,
    alternate: bool,
    zeros: bool,
    width: usize,
    precision: Option<usize>,
}

impl Directive {
    /// Parses a directive at `at` and advances `at` past it.
    fn read(format: &[u8], at: &mut usize) -> Result<Directive, &'static [u8]> {
        let mut directive = Directive::default();
        let start = *at;
        while let Some(&flag) = format.get(*at) {
            match flag {
                b'-' => directive.left = true,
                b'+' => directive.plus = true,
                b' ' => directive.space = true,
                b'#' => directive.alternate = true,
                b'0' => directive.zeros = true,
                _ => break,
            }
            *at += 1;
        }
        if *at - start >= 6 {
            return Err(b"invalid format (repeated flags)");
        }
        let number = |at: &mut usize| {
            let mut number = 0;
            for _ in 0..2 {
                let Some(digit) = format.get(*at).filter(|byte| byte.is_ascii_digit()) else { break };
                number = number * 10 + (digit - b'0') as usize;
                *at += 1;
            }
            number
        };
        directive.width = number(at);
        if format.get(*at) == Some(&b'.') {
            *at += 1;
            directive.precision = Some(number(at));
        }
        if format.get(*at).is_some_and(u8::is_ascii_digit) {
            return Err(b"invalid format (width or precision too long)");
        }
        Ok(directive)
    }

    /// Appends a sign or prefix and `body`, padded to the field width.
    fn pad(&self, out: &mut Vec<u8>, prefix: &[u8], body: &[u8], zeros: bool) {
        let missing = self.width.saturating_sub(prefix.len() + body.len());
        let zeros = zeros && !self.left;
        if !self.left && !zeros {
            out.resize(out.len() + missing, b' ');
        }
        out.extend_from_slice(prefix);
        if zeros {
            out.resize(out.len() + missing, b'0');
        }
        out.extend_from_slice(body);
        if self.left {
            out.resize(out.len() + missing, b' ');
        }
    }

    fn sign(&self, negative: bool) -> &'static [u8] {
        match (negative, self.plus, self.space) {
            (true, ..) => b"-",
            (_, true, _) => b"+",
            (_, _, true) => b" ",
            _ => b"",
        }
    }

    fn integer(&self, out: &mut Vec<u8>, mut magnitude: u64, sign: &[u8], letter: u8) {
        let base = match letter {
            b'o' => 8,
            b'x' | b'X' => 16,
            _ => 10,
        };
        let digits: &[u8] = if letter == b'X' { b"0123456789ABCDEF" } else { b"0123456789abcdef" };
        let mut body = Vec::with_capacity(32);
        let is_zero = magnitude == 0;
        while magnitude > 0 {
            body.push(digits[(magnitude % base) as usize]);
            magnitude /= base;
        }
        while body.len() < self.precision.unwrap_or(1) {
            body.push(b'0');
        }
        if letter == b'o' && self.alternate && body.last() != Some(&b'0') {
            body.push(b'0');
        }
        body.reverse();
        let prefix: &[u8] = match letter {
            b'x' if self.alternate && !is_zero => b"0x",
            b'X' if self.alternate && !is_zero => b"0X",
            _ => sign,
        };
        self.pad(out, prefix, &body, self.zeros && self.precision.is_none());
    }

    fn real(&self, out: &mut Vec<u8>, value: f64, letter: u8) {
        let mut body = Vec::with_capacity(32);
        let precision = self.precision.unwrap_or(6);
        // Every NaN is printed as negative, like 0/0 on x86.
        let sign = self.sign(value.is_nan() || value.is_sign_negative());
        let magnitude = value.abs();
        if !value.is_finite() {
            body.extend_from_slice(if value.is_nan() { b"nan" } else { b"inf" });
        } else if letter == b'f' {
            let _ = write!(body, "{magnitude:.precision$}");
            if precision == 0 && self.alternate {
                body.push(b'.');
            }
        } else if letter | 32 == b'e' {
            let exponent = number::significant(magnitude, precision + 1, &mut body);
            if precision > 0 || self.alternate {
                body.insert(1, b'.');
            }
            number::push_exponent(&mut body, exponent);
        } else {
            number::push_general(&mut body, magnitude, precision, self.alternate);
        }
        if letter.is_ascii_uppercase() {
            body.make_ascii_uppercase();
        }
        self.pad(out, sign, &body, self.zeros && value.is_finite());
    }
}

/// Converts a double to C's `unsigned long` the way x86 does.
pub(super) fn unsigned(value: f64) -> u64 {
    const HALF: f64 = 9_223_372_036_854_775_808.0;
    if value >= HALF { integer(value - HALF) as u64 ^ 1 << 63 } else { integer(value) as u64 }
}

fn push_quoted(heap: &Heap, out: &mut Vec<u8>, text: &[u8]) -> Result<(), Fault> {
    crate::lua::table::charge_deferred(text.len());
    out.push(b'"');
    for &byte in text {
        heap.make_room(out, 0)?;
        match byte {
            b'"' | b'\\' | b'\n' => out.extend_from_slice(&[b'\\', byte]),
            b'\r' => out.extend_from_slice(b"\\r"),
            0 => out.extend_from_slice(b"\\000"),
            _ => out.push(byte),
        }
    }
    out.push(b'"');
    Ok(())
}

pub(super) fn format(machine: &mut Machine, arguments: Arguments) -> Result<Next, Fault> {
    let format = machine.string_argument(arguments, 1)?;
    let format = machine.heap.copy(machine.heap.strings.bytes(format))?;
    let mut out = Vec::with_capacity(format.len().min(256) + 16);
    let (mut at, mut argument) = (0, 1);
    while at < format.len() {
        let plain = format[at..].iter().position(|&byte| byte == b'%').unwrap_or(format.len() - at);
        // This also leaves room for one directive, unless it is a long string.
        machine.heap.append(&mut out, &format[at..at + plain])?;
        at += plain + 1;
        if at > format.len() {
            break;
        }
        if format.get(at) == Some(&b'%') {
            out.push(b'%');
            at += 1;
            continue;
        }
        argument += 1;
        if argument > arguments.count {
            return machine.bad_argument(argument, b"no value");
        }
        let directive = match Directive::read(&format, &mut at) {
            Ok(directive) => directive,
            Err(message) => return machine.fail(message),
        };
        let letter = format.get(at).copied().unwrap_or(0);
        at += 1;
        match letter {
            b'c' => {
                // C converts to `int`, and the low byte of an out-of-range result is 0.
                let code = machine.number_argument(arguments, argument)? as i32;
                let code = if code == i32::MAX { 0 } else { code as u8 };
                let mut body = Vec::new();
                directive.pad(&mut body, b"", &[code], false);
                out.extend_from_slice(crate::bytes::c_text(&body));
            }
            b'd' | b'i' => {
                let value = integer(machine.number_argument(arguments, argument)?);
                directive.integer(&mut out, value.unsigned_abs(), directive.sign(value < 0), letter);
            }
            b'o' | b'u' | b'x' | b'X' => {
                let value = unsigned(machine.number_argument(arguments, argument)?);
                directive.integer(&mut out, value, b"", letter);
            }
            b'e' | b'E' | b'f' | b'g' | b'G' => {
                let value = machine.number_argument(arguments, argument)?;
                directive.real(&mut out, value, letter);
            }
            b'q' => {
                let text = machine.string_argument(arguments, argument)?;
                push_quoted(&machine.heap, &mut out, machine.heap.strings.bytes(text))?;
            }
            b's' => {
                let text = machine.string_argument(arguments, argument)?;
                let text = machine.heap.strings.bytes(text);
                if directive.precision.is_none() && text.len() >= 100 {
                    // Like Lua 5.1, append a long string unchanged instead of formatting it.
                    machine.heap.append(&mut out, text)?;
                } else {
                    let text = crate::bytes::c_text(&text[..text.len().min(100)]);
                    let shown = text.len().min(directive.precision.unwrap_or(text.len()));
                    directive.pad(&mut out, b"", &text[..shown], false);
                }
            }
            _ => {
                let mut text = b"invalid option '%".to_vec();
                if letter != 0 {
                    text.push(letter);
                }
                text.extend_from_slice(b"' to 'format'");
                return machine.fail(&text);
            }
        }
        machine.heap.work(8)?;
    }
    machine.return_string(arguments, out)
}
