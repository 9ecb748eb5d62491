//! Lua pattern matching. Where Lua 5.1 recurses, this backtracks with an explicit stack of choices. A match can be
//! suspended and resumed, so no pattern can block the host.
//!
//! As in Lua 5.1, a pattern ends at its first NUL byte.

use crate::lua::budget::MAX_OVERRUN;
use crate::lua::heap::{Fault, Heap};

/// Choices that a match may allocate without a memory check.
const UNCHECKED_CHOICES: usize = 32;

/// The maximum number of captures in a pattern.
const MAX_CAPTURES: usize = 32;

/// Special capture lengths: an unfinished capture, and a position capture.
const OPEN: i64 = -1;
const POSITION: i64 = -2;

/// A backtracking point: an alternative to try, or a change to undo.
#[derive(Clone, Copy)]
enum Choice {
    /// Try one repetition fewer of `*` or `+`: the subject offset after the minimum match, the number of extra
    /// repetitions, and the offset of the rest of the pattern.
    Fewer(u32, u32, u32),
    /// Try one more repetition of `-`: the current subject offset, and the start and end of the pattern item.
    More(u32, u32, u32),
    /// Try without the optional item of `?`: the subject offset and the offset of the rest of the pattern.
    Without(u32, u32),
    /// Undo the opening of a capture. `Closed` undoes its closing.
    Opened,
    Closed(u8),
}

/// The result of running the matcher.
pub(super) enum Matched {
    /// The match ends at this offset.
    At(usize),
    No,
    /// The step budget is used up. Call [`Matcher::resume`] again to continue.
    Later,
    /// The list of choices is full. Call [`Matcher::grow`] and continue.
    Full,
}

/// The state of a match in progress.
pub(super) struct Matcher {
    at: usize,
    item: usize,
    level: usize,
    captures: [(u32, i64); MAX_CAPTURES],
    choices: Vec<Choice>,
}

/// A captured substring range or position.
pub(super) enum Capture {
    Text(usize, usize),
    /// A one-based position in the subject.
    Position(usize),
}

/// The byte at an offset, or zero past the end.
#[inline(always)]
fn byte(bytes: &[u8], at: usize) -> u8 {
    bytes.get(at).copied().unwrap_or(0)
}

/// Whether a byte belongs to a character class such as `%a`.
fn is_of_class(byte: u8, class: u8) -> bool {
    let is = match class.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | 9..=13),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return class == byte,
    };
    is != class.is_ascii_uppercase()
}

/// Whether a byte is in the set from `[` at `at` to `]` at `end`.
fn is_in_set(found: u8, pattern: &[u8], mut at: usize, end: usize) -> bool {
    let mut positive = true;
    if byte(pattern, at + 1) == b'^' {
        positive = false;
        at += 1;
    }
    at += 1;
    while at < end {
        if pattern[at] == b'%' {
            at += 1;
            if is_of_class(found, byte(pattern, at)) {
                return positive;
            }
        } else if byte(pattern, at + 1) == b'-' && at + 2 < end {
            at += 2;
            if pattern[at - 2] <= found && found <= pattern[at] {
                return positive;
            }
        } else if pattern[at] == found {
            return positive;
        }
        at += 1;
    }
    !positive
}

/// Whether a byte matches the single item from `at` to `end`.
#[inline]
fn is_match(found: u8, pattern: &[u8], at: usize, end: usize) -> bool {
    match pattern[at] {
        b'.' => true,
        b'%' => is_of_class(found, byte(pattern, at + 1)),
        b'[' => is_in_set(found, pattern, at, end - 1),
        other => other == found,
    }
}

/// The end offset of the single-character item at `at`.
fn item_end(pattern: &[u8], at: usize) -> Result<usize, &'static [u8]> {
    let mut end = at + 1;
    match pattern[at] {
        b'%' => {
            if end >= pattern.len() {
                return Err(b"malformed pattern (ends with '%')");
            }
            Ok(end + 1)
        }
        b'[' => {
            if byte(pattern, end) == b'^' {
                end += 1;
            }
            loop {
                if end >= pattern.len() {
                    return Err(b"malformed pattern (missing ']')");
                }
                end += 1;
                if pattern[end - 1] == b'%' && end < pattern.len() {
                    end += 1;
                }
                if byte(pattern, end) == b']' {
                    return Ok(end + 1);
                }
            }
        }
        _ => Ok(end),
    }
}

impl Matcher {
    pub fn new() -> Self {
        Matcher { at: 0, item: 0, level: 0, captures: [(0, 0); MAX_CAPTURES], choices: Vec::new() }
    }

    /// Starts a match at subject offset `at` and pattern offset `item`.
    pub fn begin(&mut self, at: usize, item: usize) {
        (self.at, self.item, self.level) = (at, item, 0);
        self.choices.clear();
    }

    /// The bytes allocated for the choice stack.
    pub fn allocated_bytes(&self) -> usize {
        self.choices.capacity() * size_of::<Choice>()
    }

    /// Reserves capacity for more choices.
    pub fn grow(&mut self, heap: &Heap) -> Result<(), Fault> {
        heap.reserve(&mut self.choices, 1)
    }

    /// Runs until the match succeeds or fails, or `steps` is used up. Exponential in the worst case, as in Lua 5.1.
    pub fn resume(&mut self, subject: &[u8], pattern: &[u8], steps: &mut i64) -> Result<Matched, &'static [u8]> {
        loop {
            *steps -= 1;
            if *steps < 0 {
                return Ok(Matched::Later);
            }
            if self.choices.len() >= UNCHECKED_CHOICES && self.choices.len() == self.choices.capacity() {
                return Ok(Matched::Full);
            }
            let advanced = self.advance(subject, pattern, steps)?;
            if !advanced {
                if self.item >= pattern.len() {
                    return Ok(Matched::At(self.at));
                }
                if !self.backtrack(subject, pattern, steps) {
                    return Ok(Matched::No);
                }
            }
        }
    }

    /// Matches one pattern item. Returns false on a mismatch or at the end of the pattern.
    #[inline]
    fn advance(&mut self, subject: &[u8], pattern: &[u8], steps: &mut i64) -> Result<bool, &'static [u8]> {
        let (at, item) = (self.at, self.item);
        let Some(&first) = pattern.get(item) else { return Ok(false) };
        match first {
            b'(' => {
                let is_position = byte(pattern, item + 1) == b')';
                if self.level >= MAX_CAPTURES {
                    return Err(b"too many captures");
                }
                self.captures[self.level] = (at as u32, if is_position { POSITION } else { OPEN });
                self.level += 1;
                self.choices.push(Choice::Opened);
                self.item += 1 + is_position as usize;
                return Ok(true);
            }
            b')' => {
                let Some(open) = self.captures[..self.level].iter().rposition(|capture| capture.1 == OPEN) else {
                    return Err(b"invalid pattern capture");
                };
                self.captures[open].1 = at as i64 - self.captures[open].0 as i64;
                self.choices.push(Choice::Closed(open as u8));
                self.item += 1;
                return Ok(true);
            }
            b'$' if item + 1 == pattern.len() => {
                if at == subject.len() {
                    self.item += 1;
                }
                return Ok(false);
            }
            b'%' => match byte(pattern, item + 1) {
                b'b' => return self.balance(subject, pattern, steps),
                b'f' => {
                    let set = item + 2;
                    if byte(pattern, set) != b'[' {
                        return Err(b"missing '[' after '%f' in pattern");
                    }
                    let end = item_end(pattern, set)?;
                    *steps -= (end - set) as i64 / 4;
                    let before = if at == 0 { 0 } else { subject[at - 1] };
                    if is_in_set(before, pattern, set, end - 1) || !is_in_set(byte(subject, at), pattern, set, end - 1)
                    {
                        return Ok(false);
                    }
                    self.item = end;
                    return Ok(true);
                }
                digit @ b'0'..=b'9' => {
                    let index = (digit as usize).wrapping_sub(b'1' as usize);
                    if index >= self.level || self.captures[index].1 == OPEN {
                        return Err(b"invalid capture index");
                    }
                    let (start, length) = self.captures[index];
                    if length < 0 {
                        return Ok(false);
                    }
                    let (start, length) = (start as usize, length as usize);
                    *steps -= (length >> 4) as i64;
                    if subject.get(at..at + length) != Some(&subject[start..start + length]) {
                        return Ok(false);
                    }
                    self.at += length;
                    self.item += 2;
                    return Ok(true);
                }
                _ => {}
            },
            _ => {}
        }
        let end = item_end(pattern, item)?;
        // Testing a byte against a set takes time in proportion to the set.
        let set_cost = (end - item) as i64 / 16 * 4;
        *steps -= set_cost;
        let matches = at < subject.len() && is_match(subject[at], pattern, item, end);
        match byte(pattern, end) {
            b'?' => {
                if matches {
                    self.choices.push(Choice::Without(at as u32, end as u32 + 1));
                    self.at += 1;
                }
                self.item = end + 1;
                Ok(true)
            }
            b'-' => {
                self.choices.push(Choice::More(at as u32, item as u32, end as u32));
                self.item = end + 1;
                Ok(true)
            }
            repeat @ (b'*' | b'+') => {
                if repeat == b'+' && !matches {
                    return Ok(false);
                }
                let min_end = at + (repeat == b'+') as usize;
                let mut max_end = min_end.max(at + matches as usize);
                while max_end < subject.len() && is_match(subject[max_end], pattern, item, end) {
                    max_end += 1;
                    *steps -= set_cost;
                    if *steps < -MAX_OVERRUN {
                        return Err(b"pattern too complex");
                    }
                }
                *steps -= (max_end - at) as i64 / 4;
                if max_end > min_end {
                    self.choices.push(Choice::Fewer(min_end as u32, (max_end - min_end) as u32, end as u32 + 1));
                }
                self.at = max_end;
                self.item = end + 1;
                Ok(true)
            }
            _ => {
                if matches {
                    self.at += 1;
                    self.item = end;
                }
                Ok(matches)
            }
        }
    }

    /// Matches a balanced pair such as `%b()`.
    fn balance(&mut self, subject: &[u8], pattern: &[u8], steps: &mut i64) -> Result<bool, &'static [u8]> {
        let (Some(&open), Some(&close)) = (pattern.get(self.item + 2), pattern.get(self.item + 3)) else {
            return Err(b"unbalanced pattern");
        };
        if subject.get(self.at) != Some(&open) {
            return Ok(false);
        }
        let mut depth = 1;
        for (at, &found) in subject.iter().enumerate().skip(self.at + 1) {
            if found == close {
                depth -= 1;
                if depth == 0 {
                    *steps -= (at - self.at) as i64 / 4;
                    self.at = at + 1;
                    self.item += 4;
                    return Ok(true);
                }
            } else if found == open {
                depth += 1;
            }
        }
        *steps -= (subject.len() - self.at) as i64 / 4;
        Ok(false)
    }

    /// Backtracks to the most recent untried alternative. Returns false if there is none.
    fn backtrack(&mut self, subject: &[u8], pattern: &[u8], steps: &mut i64) -> bool {
        while let Some(choice) = self.choices.pop() {
            match choice {
                Choice::Opened => self.level -= 1,
                Choice::Closed(capture) => self.captures[capture as usize].1 = OPEN,
                Choice::Without(at, item) => {
                    (self.at, self.item) = (at as usize, item as usize);
                    return true;
                }
                Choice::Fewer(min_end, count, item) => {
                    if count > 1 {
                        self.choices.push(Choice::Fewer(min_end, count - 1, item));
                    }
                    (self.at, self.item) = ((min_end + count - 1) as usize, item as usize);
                    return true;
                }
                Choice::More(at, item, end) => {
                    *steps -= (end - item) as i64 / 4;
                    let at = at as usize;
                    if at < subject.len() && is_match(subject[at], pattern, item as usize, end as usize) {
                        self.choices.push(Choice::More(at as u32 + 1, item, end));
                        (self.at, self.item) = (at + 1, end as usize + 1);
                        return true;
                    }
                }
            }
        }
        false
    }

    /// The number of captures. If `whole` is set and there are none, the entire match counts as one.
    pub fn count(&self, whole: bool) -> usize {
        if self.level == 0 && whole { 1 } else { self.level }
    }

    /// Returns a capture of the match `start..end`. Without captures, index 0 is the entire match.
    pub fn capture(&self, index: usize, start: usize, end: usize) -> Result<Capture, &'static [u8]> {
        if index >= self.level {
            if index == 0 {
                return Ok(Capture::Text(start, end));
            }
            return Err(b"invalid capture index");
        }
        match self.captures[index] {
            (_, OPEN) => Err(b"unfinished capture"),
            (start, POSITION) => Ok(Capture::Position(start as usize + 1)),
            (start, length) => Ok(Capture::Text(start as usize, start as usize + length as usize)),
        }
    }
}
