//! Decodes the escapes of a JSON string.

use super::print::next_escape;
use super::{Result, grow, invalid};
use crate::bytes::{append_array, append_inlined};

/// Validates the text between the quotes of a string, and returns its bytes. Only a string with escapes uses `buffer`.
pub(super) fn unescape<'a>(text: &'a [u8], buffer: &'a mut Vec<u8>) -> Result<&'a [u8]> {
    if !text.is_ascii() && std::str::from_utf8(text).is_err() {
        return Err(invalid());
    }
    let mut plain = next_escape(text, 0);
    if plain == text.len() {
        return Ok(text);
    }
    buffer.clear();
    // No escape is shorter than the character that it stands for.
    grow(buffer, text.len())?;
    let mut rest = text;
    loop {
        append_inlined(buffer, &rest[..plain]);
        rest = match &rest[plain..] {
            [] => return Ok(buffer),
            escape => append_escaped(escape, buffer).ok_or_else(invalid)?,
        };
        plain = if rest.first() == Some(&b'\\') { 0 } else { next_escape(rest, 0) };
    }
}

/// Appends the character of the escape that `text` starts with, and returns the text after it.
#[inline(always)]
fn append_escaped<'a>(text: &'a [u8], out: &mut Vec<u8>) -> Option<&'a [u8]> {
    let [b'\\', letter, rest @ ..] = text else { return None };
    let byte = match letter {
        b'"' | b'\\' | b'/' => *letter,
        b'b' => 8,
        b't' => b'\t',
        b'n' => b'\n',
        b'f' => 12,
        b'r' => b'\r',
        _ => return append_unicode(text, out),
    };
    append_array(out, &[byte]);
    Some(rest)
}

/// The same for `\uXXXX`, or two of them that form a surrogate pair.
#[inline(never)]
fn append_unicode<'a>(text: &'a [u8], out: &mut Vec<u8>) -> Option<&'a [u8]> {
    let (mut code, mut rest) = code_unit(text)?;
    if (0xD800..0xDC00).contains(&code) {
        let (low, after) = code_unit(rest).filter(|(low, _)| (0xDC00..0xE000).contains(low))?;
        code = 0x1_0000 + ((code - 0xD800) << 10) + (low - 0xDC00);
        rest = after;
    }
    append_inlined(out, char::from_u32(code)?.encode_utf8(&mut [0; 4]).as_bytes());
    Some(rest)
}

#[inline(always)]
fn code_unit(text: &[u8]) -> Option<(u32, &[u8])> {
    let [b'\\', b'u', a, b, c, d, rest @ ..] = text else { return None };
    Some((hex(*a)? << 12 | hex(*b)? << 8 | hex(*c)? << 4 | hex(*d)?, rest))
}

#[inline(always)]
fn hex(digit: u8) -> Option<u32> {
    match digit {
        b'0'..=b'9' => Some(u32::from(digit - b'0')),
        b'a'..=b'f' | b'A'..=b'F' => Some(u32::from(digit & 7) + 9),
        _ => None,
    }
}
