//! Builds a value from JSON text that arrives in pieces, without holding all of the text.
//!
//! serde_json cannot pause, so this file reads the tokens itself, which is also several times faster. It leaves only the
//! numbers that are not an `i64` to serde_json. A long string is cut into parts that are valid strings of their own.

use super::builder::Builder;
use super::print::{escapes_in, next_escape};
use super::unescape::unescape;
use super::{Node, Result, invalid};
use crate::bytes::number::parse_i64;
use crate::bytes::vector::Vector;

/// A string is cut after about this many bytes of text. That bounds the text that must be held, and keeps the memory of
/// a value in proportion to the text that was read, from which a command estimates what it lacks.
const PART: usize = 8 << 10;

/// The next token that the grammar allows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expect {
    Value,
    ValueOrEnd,
    Name,
    NameOrEnd,
    Colon,
    CommaOrEnd,
    /// The rest of a string that was cut.
    Rest,
}

/// A value that is being read in pieces.
pub struct Splitter {
    builder: Builder,
    expect: Expect,
    /// How much of an incomplete token has been searched for its end.
    scanned: usize,
    /// The buffer for strings that have escapes.
    unescaped: Vec<u8>,
}

/// The contents of the string that `text` starts with, if it is complete, valid and without escapes.
#[inline(always)]
fn plain_string(text: &[u8]) -> Option<&[u8]> {
    let mut end = 1;
    let mut beyond_ascii = 0;
    while let Some(chunk) = text.get(end..).and_then(<[u8]>::first_chunk) {
        let bytes = Vector::new(chunk);
        let escapes = escapes_in(bytes);
        let before_first = !escapes & escapes.wrapping_sub(1);
        beyond_ascii |= bytes.positions_beyond_ascii() & before_first;
        end += escapes.trailing_zeros() as usize;
        if escapes != 0 {
            let contents = text.get(1..end).filter(|_| text.get(end) == Some(&b'"'))?;
            return (beyond_ascii == 0 || std::str::from_utf8(contents).is_ok()).then_some(contents);
        }
    }
    let end = next_escape(text, end);
    text.get(1..end).filter(|contents| text.get(end) == Some(&b'"') && std::str::from_utf8(contents).is_ok())
}

impl Splitter {
    /// Starts a value. `seed` is for the indexes of large objects.
    pub fn new(seed: u64) -> Self {
        Splitter { builder: Builder::new(seed), expect: Expect::Value, scanned: 0, unescaped: Vec::new() }
    }

    /// Reads the complete tokens from `text[*at..]`, and moves `at` past them. The next call must start with the bytes
    /// that are left. After [`super::Error::NoMemory`] it can be called again.
    pub fn feed(&mut self, text: &[u8], at: &mut usize, is_last: bool) -> Result<()> {
        while *at < text.len() {
            match self.token(&text[*at..], is_last)? {
                0 => break,
                length => (*at, self.scanned) = (*at + length, 0),
            }
        }
        Ok(())
    }

    /// After an error, the bytes of the token or the part that could not be added.
    pub(super) fn failed_length(&self) -> usize {
        self.scanned + 1
    }

    /// The value, if it is complete. The splitter is then ready for another one.
    pub fn finish(&mut self) -> Option<Node> {
        let is_complete = self.expect == Expect::CommaOrEnd && self.builder.container().is_none();
        if !is_complete {
            return None;
        }
        self.expect = Expect::Value;
        Some(std::mem::take(&mut self.builder.root))
    }

    /// Reads the first token of `text` and returns its length, or 0 if it is incomplete.
    #[inline(always)]
    fn token(&mut self, text: &[u8], is_last: bool) -> Result<usize> {
        use Expect::*;
        let in_object = || self.builder.container().map(|container| container.as_object().is_some());
        self.expect = match (text[0], self.expect) {
            (_, Rest) => return self.string(text, 0),
            (b' ' | b'\t' | b'\n' | b'\r', _) => self.expect,
            (b'"', Value | ValueOrEnd | Name | NameOrEnd) => return self.whole_string(text),
            (b':', Colon) => Value,
            (b',', CommaOrEnd) => match in_object().ok_or_else(invalid)? {
                true => Name,
                false => Value,
            },
            (b']', CommaOrEnd | ValueOrEnd) | (b'}', CommaOrEnd | NameOrEnd)
                if in_object() == Some(text[0] == b'}') =>
            {
                self.builder.end();
                CommaOrEnd
            }
            (b'[', Value | ValueOrEnd) => self.builder.begin(false).map(|()| ValueOrEnd)?,
            (b'{', Value | ValueOrEnd) => self.builder.begin(true).map(|()| NameOrEnd)?,
            (_, Value | ValueOrEnd) => return self.literal(text, is_last),
            _ => return Err(invalid()),
        };
        Ok(1)
    }

    /// Reads the string or the name that `text` starts with.
    #[inline(always)]
    fn whole_string(&mut self, text: &[u8]) -> Result<usize> {
        // Searching an incomplete name from its start after each piece would take quadratic time.
        let searched = if self.scanned == 0 { text.len().min(PART) } else { 0 };
        let Some(contents) = plain_string(&text[..searched]) else { return self.string(text, 1) };
        self.scanned = contents.len() + 1;
        let is_name = matches!(self.expect, Expect::Name | Expect::NameOrEnd);
        self.builder.string(contents, is_name)?;
        let length = contents.len() + 2;
        // Taking the colon along saves a turn of the loop for each member.
        if is_name && text.get(length) == Some(&b':') {
            self.expect = Expect::Value;
            return Ok(length + 1);
        }
        self.expect = if is_name { Expect::Colon } else { Expect::CommaOrEnd };
        Ok(length)
    }

    /// Reads a number, a boolean or null.
    #[inline(never)]
    fn literal(&mut self, text: &[u8], is_last: bool) -> Result<usize> {
        let mut length = 0;
        while let Some(b'0'..=b'9' | b'a'..=b'z' | b'E' | b'+' | b'-' | b'.') = text.get(length) {
            length += 1;
            if length > PART {
                return Err(invalid());
            }
        }
        if length == text.len() && !is_last {
            return Ok(0);
        }
        match &text[..length] {
            b"null" => self.builder.scalar(Node::Null),
            b"true" => self.builder.scalar(Node::Bool(true)),
            b"false" => self.builder.scalar(Node::Bool(false)),
            number => match parse_i64(number) {
                Some(integer) => self.builder.scalar(Node::int(integer)),
                None => self.builder.parse(number),
            },
        }?;
        self.expect = Expect::CommaOrEnd;
        Ok(length)
    }

    /// Reads a string, or a part of it, whose contents begin at `start`.
    #[inline(never)]
    fn string(&mut self, text: &[u8], start: usize) -> Result<usize> {
        let is_name = matches!(self.expect, Expect::Name | Expect::NameOrEnd);
        let mut end = self.scanned.max(start);
        let is_closed = loop {
            // Ordinary bytes need no inspection until the string is long enough to be cut.
            let last_skipped = if is_name { text.len() } else { text.len().min(PART) };
            end = next_escape(&text[..last_skipped], end);
            self.scanned = end;
            let (length, is_boundary) = match text.get(end..).unwrap_or_default() {
                [b'"', ..] => break true,
                [] | [b'\\'] | [b'\\', b'u'] | [b'\\', b'u', _] => return Ok(0),
                // The second half of a surrogate pair.
                [b'\\', b'u', b'd' | b'D', b'c'..=b'f' | b'C'..=b'F', ..] => (6, false),
                [b'\\', b'u', ..] => (6, true),
                [b'\\', ..] => (2, true),
                [byte, ..] => (1, byte & 0xC0 != 0x80),
            };
            if end >= PART && is_boundary && !is_name {
                break false;
            }
            end += length;
        };
        let contents = unescape(&text[start..end], &mut self.unescaped)?;
        if self.expect == Expect::Rest {
            let string = self.builder.current();
            string.append(contents)?;
            if is_closed {
                string.truncate(string.string_length().unwrap_or(0));
            }
        } else {
            self.builder.string(contents, is_name)?;
        }
        if self.unescaped.capacity() > 4 * PART {
            // Only a long name needs that much.
            self.unescaped = Vec::new();
        }
        self.expect = match is_closed {
            true if is_name => Expect::Colon,
            true => Expect::CommaOrEnd,
            false => Expect::Rest,
        };
        Ok(end + is_closed as usize)
    }
}
