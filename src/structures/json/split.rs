//! Builds a value from JSON text that arrives in pieces, without holding all of the text.
//!
//! serde_json cannot pause, so this file follows the brackets, commas and colons itself and gives it one name, number
//! or string at a time. A long string is cut into parts that are valid strings of their own.

use super::parse::{parse, Builder};
use super::{grow, Error, Node, Result};
use crate::memory::is_room_for;

/// A string is cut after about this many bytes of text.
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
}

fn invalid() -> Error {
    Error::Syntax("invalid JSON".into())
}

impl Splitter {
    /// Starts a value. `seed` is for the indexes of large objects.
    pub fn new(seed: u64) -> Self {
        Splitter { builder: Builder::new(seed), expect: Expect::Value, scanned: 0 }
    }

    /// Reads the complete tokens from `text[*at..]`, and moves `at` past them. The next call must start with the bytes
    /// that are left. After [`Error::NoMemory`] it can be called again.
    pub fn feed(&mut self, text: &[u8], at: &mut usize, is_last: bool) -> Result<()> {
        while *at < text.len() {
            match self.token(&text[*at..], is_last)? {
                0 => break,
                length => (*at, self.scanned) = (*at + length, 0),
            }
        }
        Ok(())
    }

    /// The value, if it is complete.
    pub fn finish(&mut self) -> Option<Node> {
        let is_complete = self.expect == Expect::CommaOrEnd && self.builder.container().is_none();
        is_complete.then(|| std::mem::take(&mut self.builder.root))
    }

    /// Reads the first token of `text` and returns its length, or 0 if it is incomplete.
    fn token(&mut self, text: &[u8], is_last: bool) -> Result<usize> {
        use Expect::*;
        let in_object = self.builder.container().map(|container| container.as_object().is_some());
        self.expect = match (self.expect, text[0], in_object) {
            (Rest, ..) => return self.string(text, 0),
            (_, b' ' | b'\t' | b'\n' | b'\r', _) => self.expect,
            (Value | ValueOrEnd | Name | NameOrEnd, b'"', _) => return self.string(text, 1),
            (Colon, b':', _) | (CommaOrEnd, b',', Some(false)) => Value,
            (CommaOrEnd, b',', Some(true)) => Name,
            (CommaOrEnd | ValueOrEnd, b']', Some(false)) | (CommaOrEnd | NameOrEnd, b'}', Some(true)) => {
                self.builder.end();
                CommaOrEnd
            }
            (Value | ValueOrEnd, b'[', _) => self.builder.begin(false).map(|()| ValueOrEnd)?,
            (Value | ValueOrEnd, b'{', _) => self.builder.begin(true).map(|()| NameOrEnd)?,
            (Value | ValueOrEnd, ..) => {
                let is_end = |&byte: &u8| !byte.is_ascii_alphanumeric() && !b"+-.".contains(&byte);
                let length = match text.iter().take(PART).position(is_end) {
                    Some(length) => length,
                    None if text.len() > PART => return Err(invalid()),
                    None if is_last => text.len(),
                    None => return Ok(0),
                };
                self.builder.parse(&text[..length], false)?;
                self.expect = CommaOrEnd;
                return Ok(length);
            }
            _ => return Err(invalid()),
        };
        Ok(1)
    }

    /// Reads a string, or a part of it, whose contents begin at `start`.
    fn string(&mut self, text: &[u8], start: usize) -> Result<usize> {
        let is_name = matches!(self.expect, Expect::Name | Expect::NameOrEnd);
        let mut end = self.scanned.max(start);
        let is_closed = loop {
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
        // serde_json copies a string that has escapes, and aborts if it cannot.
        if !is_room_for(if text[..end].contains(&b'\\') { 4 * end } else { 0 }) {
            return Err(Error::NoMemory);
        }
        if is_closed && self.expect != Expect::Rest {
            self.builder.parse(&text[..=end], is_name)?;
        } else {
            self.part(&text[start..end], is_closed)?;
        }
        self.expect = match is_closed {
            true if is_name => Expect::Colon,
            true => Expect::CommaOrEnd,
            false => Expect::Rest,
        };
        Ok(end + is_closed as usize)
    }

    fn part(&mut self, contents: &[u8], is_closed: bool) -> Result<()> {
        let mut quoted = Vec::new();
        grow(&mut quoted, contents.len() + 2)?;
        [b"\"", contents, b"\""].iter().for_each(|bytes| quoted.extend_from_slice(bytes));
        let part = parse(&quoted, 0)?;
        if self.expect != Expect::Rest {
            return self.builder.scalar(part);
        }
        let string = self.builder.current();
        // A part is short enough to be contiguous.
        string.append(part.run_at(0))?;
        if is_closed {
            string.truncate(string.string_length().unwrap_or(0));
        }
        Ok(())
    }
}
