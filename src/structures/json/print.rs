//! Writes values as JSON text, either whole or in pieces.

use super::{Node, grow};
use crate::bytes::number::format_i64;
use crate::bytes::vector::Vector;
use crate::bytes::{append_array, append_inlined};

/// A long string is written in parts of this size, between which a piece can end.
const PART: usize = 4 << 10;

/// A buffer that is large enough for any formatted number.
type Digits = [u8; 24];

/// The whitespace options of JSON.GET. The default is compact JSON.
#[derive(Clone, Copy, Default)]
pub struct Style<'s> {
    /// Written once for each level at the start of a line.
    pub indent: &'s [u8],
    /// Written at the end of a line.
    pub newline: &'s [u8],
    /// Written after a colon.
    pub space: &'s [u8],
}

/// Where a piece ended: a position for each unfinished container or string, the innermost first.
#[derive(Clone, Debug, Default)]
pub struct Cursor(Vec<usize>);

/// Appends JSON text to a buffer.
pub struct Printer<'p> {
    out: &'p mut Vec<u8>,
    style: Style<'p>,
    depth: usize,
    /// The length of `out` at which printing stops.
    limit: usize,
    /// Whether running out of memory stops printing, rather than the engine.
    may_fail: bool,
    /// Bytes that were left out for lack of memory.
    missing: usize,
    cursor: Cursor,
}

/// The character after the backslash, for a byte that needs an escape.
fn escape(byte: u8) -> u8 {
    match byte {
        b'"' | b'\\' => byte,
        8..=13 => b"btnufr"[byte as usize - 8],
        _ => b'u',
    }
}

/// The position of the next byte from `at` on that needs an escape, or the length.
#[inline(always)]
pub(super) fn next_escape(bytes: &[u8], mut at: usize) -> usize {
    while let Some(chunk) = bytes.get(at..).and_then(<[u8]>::first_chunk) {
        match escapes_in(Vector::new(chunk)) {
            0 => at += chunk.len(),
            found => return at + found.trailing_zeros() as usize,
        }
    }
    while at < bytes.len() && !matches!(bytes[at], ..0x20 | b'"' | b'\\') {
        at += 1;
    }
    at
}

/// A bit for each byte that needs an escape.
#[inline(always)]
pub(super) fn escapes_in(bytes: Vector) -> u16 {
    bytes.positions_below(0x20) | bytes.positions_of(b'"') | bytes.positions_of(b'\\')
}

/// Whether a string has at most 16 bytes, and none of them needs an escape. Most names and values do.
#[inline(always)]
fn is_short_and_plain(bytes: &[u8]) -> bool {
    let halves = if let Some((&first, &last)) = bytes.first_chunk().zip(bytes.last_chunk()) {
        [u64::from_le_bytes(first), u64::from_le_bytes(last)]
    } else if let Some((&first, &last)) = bytes.first_chunk().zip(bytes.last_chunk()) {
        [u64::from(u32::from_le_bytes(first)) << 32 | u64::from(u32::from_le_bytes(last)); 2]
    } else {
        return next_escape(bytes, 0) == bytes.len();
    };
    bytes.len() <= 16 && escapes_in(Vector::from_u64s(halves)) == 0
}

/// The length of a string with its quotes and escapes.
#[inline(always)]
pub(super) fn quoted_length(bytes: &[u8]) -> usize {
    if is_short_and_plain(bytes) {
        return bytes.len() + 2;
    }
    escaped_length(bytes)
}

#[inline(never)]
fn escaped_length(bytes: &[u8]) -> usize {
    let (mut length, mut at) = (bytes.len() + 2, next_escape(bytes, 0));
    while at < bytes.len() {
        length = length.saturating_add(if escape(bytes[at]) == b'u' { 5 } else { 1 });
        at = next_escape(bytes, at + 1);
    }
    length
}

/// The length of the text of a value that is not a container.
#[inline(never)]
pub(super) fn scalar_length(node: &Node) -> usize {
    if let Node::Int(bytes) = *node {
        let number = i64::from_le_bytes(bytes);
        let (mut length, mut limit) = (1, 10);
        while number.unsigned_abs() >= limit {
            (length, limit) = (length + 1, limit * 10);
        }
        return length + usize::from(number < 0);
    }
    if node.string_length().is_none() {
        return literal(node, &mut Digits::default()).len();
    }
    let mut length = 2usize;
    node.visit_runs(0, &mut |run| length = length.saturating_add(escaped_length(run) - 2));
    length
}

/// The text of a number, a boolean or null.
fn literal<'d>(node: &Node, digits: &'d mut Digits) -> &'d [u8] {
    match *node {
        Node::Bool(true) => b"true",
        Node::Bool(false) => b"false",
        Node::Int(bytes) => format_i64(i64::from_le_bytes(bytes), digits.first_chunk_mut().expect("room for an i64")),
        Node::Unsigned(bytes) => {
            let (mut rest, mut start) = (u64::from_le_bytes(bytes), digits.len());
            while rest > 0 {
                start -= 1;
                (digits[start], rest) = (b'0' + (rest % 10) as u8, rest / 10);
            }
            &digits[start..]
        }
        Node::Float(bytes) => {
            // This is serde_json's formatter. RedisJSON has an older one, which writes no plus sign in exponents.
            let mut length = 0;
            for byte in
                zmij::Buffer::new().format_finite(f64::from_le_bytes(bytes)).bytes().filter(|&byte| byte != b'+')
            {
                digits[length] = byte;
                length += 1;
            }
            &digits[..length]
        }
        _ => b"null",
    }
}

impl<'p> Printer<'p> {
    /// A printer that appends to `out`. Check [`Printer::missing`] afterwards.
    pub fn new(out: &'p mut Vec<u8>, style: Style<'p>) -> Self {
        Printer { out, style, depth: 0, limit: usize::MAX, may_fail: true, missing: 0, cursor: Cursor::default() }
    }

    /// Continues the compact JSON of a value until `out` has about `limit` bytes. Returns true when the value is
    /// complete. Until then the value must not change.
    pub fn piece(node: &Node, cursor: &mut Cursor, out: &mut Vec<u8>, limit: usize) -> bool {
        let mut printer = Printer { limit, may_fail: false, ..Printer::new(out, Style::default()) };
        std::mem::swap(&mut printer.cursor, cursor);
        let is_done = printer.value(node);
        *cursor = printer.cursor;
        is_done
    }

    /// The JSON of a short string.
    pub fn quote(bytes: &[u8]) -> Vec<u8> {
        let mut text = Vec::new();
        Printer { may_fail: false, ..Printer::new(&mut text, Style::default()) }.string(&|at| &bytes[at..]);
        text
    }

    /// The number of bytes that were left out for lack of memory.
    pub fn missing(&self) -> usize {
        self.missing
    }

    /// Whether `more` bytes can be appended without growing the buffer.
    #[inline(always)]
    fn fits(&self, more: usize) -> bool {
        self.missing == 0 && self.out.capacity() - self.out.len() >= more
    }

    #[inline(never)]
    fn write(&mut self, bytes: &[u8]) {
        match self.fits(bytes.len()) {
            true => append_inlined(self.out, bytes),
            false => self.grow_and_write(bytes),
        }
    }

    #[inline(always)]
    fn write_byte(&mut self, byte: u8) {
        match self.fits(1) {
            true => append_array(self.out, &[byte]),
            false => self.grow_and_write(&[byte]),
        }
    }

    #[cold]
    #[inline(never)]
    fn grow_and_write(&mut self, bytes: &[u8]) {
        if !self.may_fail || self.missing == 0 && self.has_room(bytes.len()) {
            return crate::bytes::append(self.out, bytes);
        }
        // The rest is only measured, so that the engine can decide whether it could free enough memory.
        self.missing = self.missing.saturating_add(bytes.len());
        if self.missing > super::MAX_TEXT {
            (self.missing, self.limit) = (usize::MAX, 0);
        }
    }

    fn has_room(&mut self, more: usize) -> bool {
        let out = &mut *self.out;
        grow(out, more).is_ok()
            || super::attempt(false, &mut || out.try_reserve_exact(more.max(64 << 10)).is_ok()).is_ok()
    }

    #[inline(always)]
    fn break_line(&mut self) {
        if !self.style.newline.is_empty() || !self.style.indent.is_empty() {
            self.start_line();
        }
    }

    #[inline(never)]
    fn start_line(&mut self) {
        self.write(self.style.newline);
        (0..self.depth).for_each(|_| self.write(self.style.indent));
    }

    /// Writes an opening bracket.
    pub fn open(&mut self, bracket: u8) {
        self.write(&[bracket]);
        self.depth += 1;
    }

    /// Starts the element or member at a position.
    #[inline(always)]
    pub fn item(&mut self, position: usize) {
        if position > 0 {
            self.write_byte(b',');
        }
        self.break_line();
    }

    /// Writes the closing bracket after `count` elements or members.
    pub fn close(&mut self, bracket: u8, count: usize) {
        self.depth -= 1;
        if count > 0 {
            self.break_line();
        }
        self.write(&[bracket]);
    }

    /// Writes a member's name and colon. Returns false if printing stopped.
    pub fn name(&mut self, name: &[u8]) -> bool {
        let is_plain = name.len() <= PART && next_escape(name, 0) == name.len();
        if is_plain && self.cursor.0.is_empty() && self.style.space.is_empty() && self.fits(name.len() + 3) {
            append_array(self.out, b"\"");
            append_inlined(self.out, name);
            append_array(self.out, b"\":");
            return true;
        }
        let is_done = self.string(&|at| &name[at..]);
        if is_done {
            self.write(b":");
            self.write(self.style.space);
        }
        is_done
    }

    /// Writes the string whose bytes `run_at` returns for each offset. Returns false if printing stopped.
    #[inline(never)]
    fn string<'s>(&mut self, run_at: &dyn Fn(usize) -> &'s [u8]) -> bool {
        let start = self.cursor.0.pop().unwrap_or(0);
        if start == 0 {
            self.write_byte(b'"');
        }
        let mut at = start;
        while let run @ [_, ..] = run_at(at) {
            if at > start && self.out.len() >= self.limit {
                return self.pause(at);
            }
            let part = &run[..run.len().min(PART)];
            self.escaped(part);
            at += part.len();
        }
        self.write_byte(b'"');
        true
    }

    fn escaped(&mut self, mut bytes: &[u8]) {
        loop {
            let at = next_escape(bytes, 0);
            self.write(&bytes[..at]);
            let Some(letter) = bytes.get(at).map(|&byte| escape(byte)) else { return };
            let hex = |digit: u8| b"0123456789abcdef"[digit as usize];
            let sequence = [b'\\', letter, b'0', b'0', hex(bytes[at] >> 4), hex(bytes[at] & 15)];
            self.write(&sequence[..if letter == b'u' { 6 } else { 2 }]);
            bytes = &bytes[at + 1..];
        }
    }

    #[cold]
    fn pause(&mut self, position: usize) -> bool {
        if !self.may_fail {
            self.cursor.0.push(position);
        }
        false
    }

    #[inline(never)]
    fn scalar(&mut self, node: &Node) -> bool {
        match *node {
            Node::Int(bytes) => self.write(format_i64(i64::from_le_bytes(bytes), &mut Default::default())),
            Node::Short(..) | Node::Text(_) | Node::Long(_) => return self.string(&|at| node.run_at(at)),
            _ => self.write(literal(node, &mut Digits::default())),
        }
        true
    }

    /// Writes a value. Returns false if printing stopped.
    pub fn value(&mut self, node: &Node) -> bool {
        if !node.is_container() {
            return self.scalar(node);
        }
        let (object, count) = (node.as_object(), node.child_count());
        let resumed = self.cursor.0.pop();
        match resumed {
            Some(_) => self.depth += 1,
            None => self.open(if object.is_some() { b'{' } else { b'[' }),
        }
        // Each child takes two steps: its comma and name, then its value.
        for step in resumed.unwrap_or(0)..2 * count {
            let position = step / 2;
            let is_done = if step % 2 == 1 {
                match node.child(position) {
                    child if child.is_container() => self.value(child),
                    child => self.scalar(child),
                }
            } else {
                self.before_child(position, object.map(|object| object.name(position)))
            };
            if !is_done {
                return self.pause(step);
            }
        }
        self.close(if object.is_some() { b'}' } else { b']' }, count);
        true
    }

    fn before_child(&mut self, position: usize, name: Option<&[u8]>) -> bool {
        // Otherwise the previous piece ended inside the name.
        if self.cursor.0.is_empty() {
            if self.out.len() >= self.limit {
                return false;
            }
            self.item(position);
        }
        name.is_none_or(|name| self.name(name))
    }
}
