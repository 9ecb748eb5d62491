//! The regular expressions of `=~`. Matching follows all alternatives at once (Thompson's construction), so it takes
//! O(pattern × text) time at worst and never backtracks. With the cache of `automaton.rs`, most patterns take O(text).
//!
//! The syntax is the common part of Rust's regex crate, which RedisJSON uses: `.`, classes, `\d \w \s \b` and their
//! negations, `^ $ \A \z`, groups, `|`, `* + ? {n,m}` and the flags `i`, `m` and `s`.

use super::MAX_NESTING;
use super::automaton::{Automaton, MATCH};
use crate::structures::json::{Error, Result, grow, push};
use std::cell::RefCell;

/// The maximum number of instructions in a compiled pattern.
const MAX_PROGRAM: usize = 10_000;

const IGNORE_CASE: u8 = 1;
const MULTILINE: u8 = 2;
const DOT_ALL: u8 = 4;

/// Jumps are relative, so a part of a program can be moved or repeated.
#[derive(Clone, Copy)]
enum Op {
    /// Consumes a character that is in the following `count` ranges and named classes, or is not.
    Set {
        count: u32,
        is_negated: bool,
        ignores_case: bool,
    },
    Range(u32, u32),
    /// `\d`, `\w`, `\s` or a negation, by its letter.
    Named(u8),
    /// `\A`, `\z`, `\b` or `\B` by its letter, or `^` or `$` in multiline mode.
    Assert(u8),
    /// Continues both with the next instruction and at the offset.
    Fork(i32),
    Jump(i32),
}

pub(super) struct Regex {
    program: Vec<Op>,
    /// Shared by all strings that the pattern is tested on.
    automaton: RefCell<Automaton>,
}

/// Follows all alternatives of a program over one character at a time.
#[derive(Default)]
struct Threads {
    /// The instructions to run at this character, and at the next.
    now: Vec<u16>,
    later: Vec<u16>,
    /// The round in which each instruction, and the end of the program, was last reached.
    visited: Vec<usize>,
    round: usize,
}

/// Removes the first character from UTF-8.
fn next_char(text: &mut &[u8]) -> Option<u32> {
    let first = *text.first()?;
    let (bytes, rest) = text.split_at_checked(first.leading_ones().max(1) as usize)?;
    *text = rest;
    Some(
        bytes[1..].iter().fold(first as u32 & 0x7F >> first.leading_ones(), |code, &byte| code << 6 | byte as u32 & 63),
    )
}

/// The same letter in the other case, for ASCII, Latin-1, and the basic Greek and Cyrillic alphabets.
fn other_case(code: u32) -> u32 {
    match code {
        0x41..=0x5A | 0xC0..=0xD6 | 0xD8..=0xDE | 0x391..=0x3A9 | 0x410..=0x42F => code + 32,
        0x61..=0x7A | 0xE0..=0xF6 | 0xF8..=0xFE | 0x3B1..=0x3C9 | 0x430..=0x44F => code - 32,
        0x400..=0x40F => code + 80,
        0x450..=0x45F => code - 80,
        _ => code,
    }
}

fn is_in_class(letter: u8, code: u32) -> bool {
    let is_member = match letter.to_ascii_lowercase() {
        b'd' => matches!(code, 0x30..=0x39),
        b's' => char::from_u32(code).is_some_and(char::is_whitespace),
        _ => matches!(code, 0x30..=0x39 | 0x5F | 0xDF | 0xFF..=0x24F) || other_case(code) != code,
    };
    is_member != letter.is_ascii_uppercase()
}

struct Compiler<'p> {
    pattern: &'p [u8],
    program: Vec<Op>,
    flags: u8,
    /// Instructions that were written or moved.
    work: u64,
    is_out_of_memory: bool,
}

/// Each method returns `None` if the pattern is invalid, unsupported or too large.
impl Compiler<'_> {
    fn take(&mut self, byte: u8) -> bool {
        self.pattern.strip_prefix(&[byte]).map(|rest| self.pattern = rest).is_some()
    }

    #[inline(never)]
    fn insert(&mut self, at: usize, op: Op) -> Option<()> {
        self.is_out_of_memory = grow(&mut self.program, 1).is_err();
        self.work += 1 + (self.program.len() - at) as u64 / 16;
        (self.program.len() < MAX_PROGRAM && !self.is_out_of_memory).then(|| self.program.insert(at, op))
    }

    fn emit(&mut self, op: Op) -> Option<()> {
        self.insert(self.program.len(), op)
    }

    /// The number of instructions from `start` to the end.
    fn since(&self, start: usize) -> i32 {
        (self.program.len() - start) as i32
    }

    /// Compiles up to a closing parenthesis or the end.
    fn alternatives(&mut self, nesting: usize) -> Option<()> {
        // The start of the current alternative, and the jump at the end of the previous one.
        let (mut start, mut jump) = (self.program.len(), None);
        loop {
            while !matches!(self.pattern, [] | [b'|' | b')', ..]) {
                let atom = self.program.len();
                self.atom(nesting)?;
                self.repetitions(atom)?;
            }
            let has_more = self.take(b'|');
            if has_more {
                self.insert(start, Op::Fork(self.since(start) + 2))?;
            }
            // It leads to the next alternative's jump, or to the end.
            if let Some(jump) = jump {
                self.program[jump] = Op::Jump(self.since(jump));
            }
            if !has_more {
                return Some(());
            }
            jump = Some(self.program.len());
            self.emit(Op::Jump(0))?;
            start = self.program.len();
        }
    }

    fn atom(&mut self, nesting: usize) -> Option<()> {
        let is_multiline = self.flags & MULTILINE != 0;
        let (length, assertion) = match *self.pattern {
            [b'(', ..] => return self.group(nesting),
            [b'*' | b'+' | b'?' | b'{', ..] => return None,
            [b'^', ..] => (1, if is_multiline { b'^' } else { b'A' }),
            [b'$', ..] => (1, if is_multiline { b'$' } else { b'z' }),
            [b'\\', letter @ (b'A' | b'z' | b'b' | b'B'), ..] => (2, letter),
            _ => return self.set(),
        };
        self.pattern = &self.pattern[length..];
        self.emit(Op::Assert(assertion))
    }

    fn group(&mut self, nesting: usize) -> Option<()> {
        let outer_flags = self.flags;
        self.take(b'(');
        if let [b'?', b'P', b'<', name @ ..] | [b'?', b'<', name @ ..] = self.pattern {
            let length = name.iter().position(|byte| !byte.is_ascii_alphanumeric() && *byte != b'_')?;
            self.pattern = name[length..].strip_prefix(b">")?;
        } else if self.take(b'?') {
            let mut is_on = true;
            while !self.take(b':') {
                if self.take(b')') {
                    // The flags last until the end of the enclosing group.
                    return Some(());
                }
                is_on &= !self.take(b'-');
                let flag = 1 << b"ims".iter().position(|&letter| self.take(letter))?;
                self.flags = if is_on { self.flags | flag } else { self.flags & !flag };
            }
        }
        (nesting < MAX_NESTING).then(|| self.alternatives(nesting + 1))??;
        self.flags = outer_flags;
        self.take(b')').then_some(())
    }

    /// Compiles a dot, a class or a single character.
    #[inline(never)]
    fn set(&mut self) -> Option<()> {
        let (start, mut is_negated) = (self.program.len(), true);
        if self.take(b'.') {
            if self.flags & DOT_ALL == 0 {
                self.emit(Op::Range(10, 10))?;
            }
        } else {
            let is_class = self.take(b'[');
            is_negated = is_class && self.take(b'^');
            loop {
                // Nested classes and set operations are not supported.
                if is_class && matches!(self.pattern, [b'[', ..] | [b'&', b'&', ..] | [b'~', b'~', ..]) {
                    return None;
                }
                let mut member = self.member()?;
                if is_class && !self.pattern.starts_with(b"-]") && self.take(b'-') {
                    let (Op::Range(low, _), Op::Range(high, _)) = (member, self.member()?) else { return None };
                    member = (low <= high).then_some(Op::Range(low, high))?;
                }
                self.emit(member)?;
                if !is_class || self.take(b']') {
                    break;
                }
            }
        }
        let ignores_case = self.flags & IGNORE_CASE != 0;
        self.insert(start, Op::Set { count: self.since(start) as u32, is_negated, ignores_case })
    }

    fn member(&mut self) -> Option<Op> {
        let is_escaped = self.take(b'\\');
        let mut code = next_char(&mut self.pattern)?;
        if is_escaped {
            code = match u8::try_from(code).ok()? {
                letter @ (b'd' | b'D' | b'w' | b'W' | b's' | b'S') => return Some(Op::Named(letter)),
                b'<' | b'>' => return None,
                b' ' => code,
                byte if byte.is_ascii_punctuation() => code,
                letter => 9 + b"tnvfr".iter().position(|&known| known == letter)? as u32,
            };
        }
        Some(Op::Range(code, code))
    }

    fn number(&mut self) -> Option<usize> {
        let (digits, rest) = self.pattern.split_at(self.pattern.iter().position(|byte| !byte.is_ascii_digit())?);
        self.pattern = rest;
        crate::bytes::number::parse_i64(digits).map(|number| number.min(MAX_PROGRAM as i64) as usize)
    }

    /// Applies the quantifiers that follow to the instructions from `start` on.
    #[inline(never)]
    fn repetitions(&mut self, start: usize) -> Option<()> {
        while let Some(quantifier) = b"*+?{".iter().find(|&&byte| self.take(byte)) {
            let (min, max) = match quantifier {
                b'*' => (0, None),
                b'+' => (1, None),
                b'?' => (0, Some(1)),
                _ => {
                    let min = self.number()?;
                    let max = if self.take(b',') { self.number() } else { Some(min) };
                    (self.take(b'}') && max.is_none_or(|max| min <= max)).then_some((min, max))?
                }
            };
            // A lazy quantifier matches the same strings.
            self.take(b'?');
            let (length, end) = (self.since(start), self.program.len());
            for copy in 0..if length > 0 { max.unwrap_or(min.max(1)) } else { 0 } {
                if copy >= min {
                    // Skipping one optional copy skips all that follow.
                    self.emit(Op::Fork((length + 1) * max.map_or(1, |max| (max - copy) as i32)))?;
                }
                (start..end).try_for_each(|at| self.emit(self.program[at]))?;
            }
            if max.is_none() && length > 0 {
                self.emit(Op::Fork(-length))?;
            }
            self.program.copy_within(end.., start);
            self.program.truncate(self.program.len() - length as usize);
        }
        Some(())
    }
}

impl Regex {
    /// Compiles a pattern, and adds the effort to `work`. Returns `None` if it is invalid, unsupported or too large.
    pub(super) fn new(pattern: &[u8], work: &mut u64) -> Result<Option<Regex>> {
        let mut compiler = Compiler { pattern, program: Vec::new(), flags: 0, work: 0, is_out_of_memory: false };
        let is_valid =
            pattern.len() <= MAX_PROGRAM && compiler.alternatives(0).is_some() && compiler.pattern.is_empty();
        *work += compiler.work;
        if compiler.is_out_of_memory {
            return Err(Error::NoMemory);
        }
        Ok(is_valid.then(|| Regex { program: compiler.program, automaton: RefCell::default() }))
    }

    /// Whether it matches anywhere in `text`. It counts its steps in `work`, and fails beyond `max_work`.
    pub(super) fn is_match(&self, mut text: &[u8], work: &mut u64, max_work: u64) -> Result<bool> {
        let (automaton, mut threads) = (&mut *self.automaton.borrow_mut(), Threads::default());
        grow(&mut threads.visited, self.program.len() + 1)?;
        threads.visited.resize(self.program.len() + 1, 0);
        *work += self.program.len() as u64 / 16;
        automaton.make_room();
        let mut state = automaton.intern(&[], None, &|_| false)?;
        while *work <= max_work && state != MATCH {
            let current = next_char(&mut text);
            if let Some(next) = current.and_then(|code| automaton.follow(state, code)) {
                (state, *work) = (next, *work + 1);
                continue;
            }
            let is_match = threads.step(&self.program, automaton.state(state), current, work)?;
            let Some(code) = current else { return Ok(is_match) };
            let has_forgotten = automaton.make_room();
            let next = match is_match {
                true => MATCH,
                false => automaton.intern(&threads.later, Some(like(code)), &|at| threads.is_next(at))?,
            };
            if !has_forgotten {
                automaton.record(state, code, next)?;
            }
            state = next;
        }
        (state == MATCH).then_some(true).ok_or(Error::TooExpensive)
    }
}

impl Threads {
    /// Runs the waiting instructions, and the program from its start. Returns whether the end of the program was
    /// reached.
    fn step(
        &mut self,
        program: &[Op],
        (waiting, previous): (&[u16], Option<u32>),
        current: Option<u32>,
        work: &mut u64,
    ) -> Result<bool> {
        let Threads { now, later, visited, round } = self;
        later.clear();
        *round += 1;
        waiting.iter().chain(&[0]).try_for_each(|&at| push(now, at))?;
        while let Some(at) = now.pop() {
            let Some(&op) = program.get(at as usize) else { return Ok(true) };
            if std::mem::replace(&mut visited[at as usize], *round) == *round {
                continue;
            }
            *work += 1;
            match op {
                Op::Set { count, is_negated, ignores_case } => {
                    let members = &program[at as usize + 1..][..count as usize];
                    let has = |code| contains(members, code) || ignores_case && contains(members, other_case(code));
                    *work += count as u64 / 8;
                    if current.is_some_and(|code| has(code) != is_negated) {
                        push(later, at + 1 + count as u16)?;
                    }
                }
                Op::Assert(letter) if holds(letter, previous, current) => push(now, at + 1)?,
                Op::Fork(offset) | Op::Jump(offset) => {
                    push(now, at.wrapping_add_signed(offset as i16))?;
                    if let Op::Fork(_) = op {
                        push(now, at + 1)?;
                    }
                }
                _ => {}
            }
        }
        *round += 1;
        later.iter().for_each(|&at| visited[at as usize] = *round);
        Ok(false)
    }

    /// Whether an instruction is among those for the next character.
    fn is_next(&self, at: u16) -> bool {
        self.visited[at as usize] == self.round
    }
}

/// A representative of all characters that assertions treat the same as this one.
fn like(code: u32) -> u32 {
    match code {
        10 => code,
        _ if is_in_class(b'w', code) => b'a' as u32,
        _ => b' ' as u32,
    }
}

fn contains(members: &[Op], code: u32) -> bool {
    members.iter().any(|member| match *member {
        Op::Range(low, high) => (low..=high).contains(&code),
        Op::Named(letter) => is_in_class(letter, code),
        _ => false,
    })
}

/// Whether an assertion is true between two characters.
fn holds(letter: u8, previous: Option<u32>, current: Option<u32>) -> bool {
    let is_word = |code: Option<u32>| code.is_some_and(|code| is_in_class(b'w', code));
    match letter {
        b'A' => previous.is_none(),
        b'z' => current.is_none(),
        b'^' => previous.is_none_or(|code| code == 10),
        b'$' => current.is_none_or(|code| code == 10),
        _ => (is_word(previous) != is_word(current)) == (letter == b'b'),
    }
}
