//! Parses paths. The grammar is in the parent module.

use super::{Condition, MAX_NESTING, Operator, Regex, Step, Term, Test, is_legacy};
use crate::bytes::decimal::parse_decimal;
use crate::bytes::number::parse_i64;
use crate::structures::json::{Error, Node, Result, grow, push, urgently};
use std::borrow::Cow;

const OPERATORS: [(&str, Operator); 7] = [
    ("==", Operator::Equal),
    ("!=", Operator::NotEqual),
    ("<=", Operator::LessOrEqual),
    ("<", Operator::Less),
    (">=", Operator::GreaterOrEqual),
    (">", Operator::Greater),
    ("=~", Operator::Matches),
];

/// A short pattern such as `a{999}` can be costly to compile, and a path can have many.
const MAX_REGEX_WORK: u64 = 1_000_000;

struct Parser<'t> {
    text: &'t [u8],
    at: usize,
    nesting: usize,
    /// The effort of compiling its regular expressions.
    work: u64,
}

pub(super) fn parse(text: &[u8]) -> Result<Vec<Step<'_>>> {
    let (mut parser, mut steps) = (Parser { text, at: 0, nesting: 0, work: 0 }, Vec::new());
    // A name in a path can become a name in a document.
    if let Some(error) = (!text.is_ascii()).then(|| std::str::from_utf8(text).err()).flatten() {
        return Err(Error::Path(error.valid_up_to(), "UTF-8"));
    }
    match text {
        b"." => return Ok(steps),
        [b'.', ..] => {}
        _ if is_legacy(text) => parser.after_dot(&mut steps)?,
        _ => parser.at = 1,
    }
    parser.steps(&mut steps)?;
    match parser.peek() {
        Some(_) => parser.fail("'.' or '['"),
        None => Ok(steps),
    }
}

#[inline(always)]
pub(super) fn is_name_byte(byte: u8) -> bool {
    matches!(byte, b'^'..=b'z' | b'A'..=b'Z' | b'/'..=b':' | b'#'..=b'%' | b'-' | b'+' | b'~' | 0x80..)
}

impl<'t> Parser<'t> {
    fn fail<T>(&self, expected: &'static str) -> Result<T> {
        Err(Error::Path(self.at, expected))
    }

    /// Skips spaces and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        self.run(|byte| byte == b' ');
        self.text.get(self.at).copied()
    }

    fn run(&mut self, belongs: fn(u8) -> bool) -> &'t [u8] {
        let rest = &self.text[self.at..];
        let length = rest.iter().position(|&byte| !belongs(byte)).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    #[inline(never)]
    fn take(&mut self, token: &str) -> bool {
        let is_next = self.peek() == token.bytes().next() && self.text[self.at..].starts_with(token.as_bytes());
        self.at += if is_next { token.len() } else { 0 };
        is_next
    }

    fn steps(&mut self, steps: &mut Vec<Step<'t>>) -> Result<()> {
        while let Some(next @ (b'.' | b'[')) = self.peek() {
            if self.take("..") {
                push(steps, Step::Descendants)?;
            } else if next == b'.' {
                self.at += 1;
            }
            self.after_dot(steps)?;
        }
        Ok(())
    }

    fn after_dot(&mut self, steps: &mut Vec<Step<'t>>) -> Result<()> {
        let is_bracket = self.take("[");
        let step = if self.take("*") {
            Step::Children
        } else if !is_bracket {
            match self.run(is_name_byte) {
                [] => return self.fail("a name, '*' or '['"),
                name => Step::Name(name.into()),
            }
        } else if self.take("?") {
            Step::Filter(self.filter()?)
        } else {
            self.selectors()?
        };
        if is_bracket && !self.take("]") {
            return self.fail("']'");
        }
        push(steps, step)
    }

    /// Names, indexes or a slice.
    #[inline(never)]
    fn selectors(&mut self) -> Result<Step<'t>> {
        let first = match self.string()? {
            Some(name) => Step::Name(name),
            None => match (self.integer()?, self.take(":")) {
                (start, true) => return self.slice(start.unwrap_or(0)),
                (Some(index), false) => Step::Index(index),
                (None, false) => return self.fail("a quoted name, an index, a slice, '*' or '?'"),
            },
        };
        if self.peek() != Some(b',') {
            return Ok(first);
        }
        let (are_names, mut all) = (matches!(first, Step::Name(_)), Vec::new());
        push(&mut all, first)?;
        while self.take(",") {
            let next = if are_names { self.string()?.map(Step::Name) } else { self.integer()?.map(Step::Index) };
            let Some(next) = next else { return self.fail(if are_names { "a quoted name" } else { "an index" }) };
            push(&mut all, next)?;
        }
        Ok(Step::Union(all))
    }

    fn slice(&mut self, start: i64) -> Result<Step<'t>> {
        let end = self.integer()?.unwrap_or(i64::MAX);
        match if self.take(":") { self.integer()?.unwrap_or(1) } else { 1 } {
            stride @ 1.. => Ok(Step::Slice { start, end, stride: stride.min(i32::MAX as i64) as usize }),
            _ => self.fail("a positive step"),
        }
    }

    fn integer(&mut self) -> Result<Option<i64>> {
        self.peek();
        match self.run(|byte| byte == b'-' || byte.is_ascii_digit()) {
            [] => Ok(None),
            b"-0" => Ok(Some(0)),
            digits => parse_i64(digits).map_or(self.fail("a 64-bit integer"), |integer| Ok(Some(integer))),
        }
    }

    /// A string in single or double quotes. Only its own quote and the backslash can be escaped.
    fn string(&mut self) -> Result<Option<Cow<'t, [u8]>>> {
        let Some(quote @ (b'"' | b'\'')) = self.peek() else { return Ok(None) };
        let (start, mut has_escapes) = (self.at + 1, false);
        loop {
            self.at += 1;
            match self.text[self.at..] {
                [] => return self.fail("a closing quote"),
                [b'\\', next, ..] if next == quote || next == b'\\' => (self.at, has_escapes) = (self.at + 1, true),
                [b'\\', ..] => return self.fail("a quote or a backslash after the backslash"),
                [byte, ..] if byte == quote => break,
                _ => {}
            }
        }
        let contents = &self.text[start..self.at];
        self.at += 1;
        if !has_escapes {
            return Ok(Some(contents.into()));
        }
        let (mut unescaped, mut bytes) = (Vec::new(), contents.iter());
        grow(&mut unescaped, contents.len())?;
        while let Some(byte) = bytes.next() {
            unescaped.push(*if *byte == b'\\' { bytes.next().unwrap_or(byte) } else { byte });
        }
        Ok(Some(unescaped.into()))
    }

    fn filter(&mut self) -> Result<Vec<Test<'t>>> {
        if self.nesting == MAX_NESTING {
            return self.fail("at most 16 nested filters and parentheses");
        }
        self.nesting += 1;
        let (mut tests, mut is_alternative) = (Vec::new(), false);
        loop {
            let condition = self.condition()?;
            push(&mut tests, Test { is_alternative, condition })?;
            is_alternative = self.take("||");
            if !is_alternative && !self.take("&&") {
                self.nesting -= 1;
                return Ok(tests);
            }
        }
    }

    fn condition(&mut self) -> Result<Condition<'t>> {
        if self.take("(") {
            let tests = self.filter()?;
            return if self.take(")") { Ok(Condition::Group(tests)) } else { self.fail("an operator or ')'") };
        }
        let left = self.term()?;
        let Some(&(_, operator)) = OPERATORS.iter().find(|(token, _)| self.take(token)) else {
            return Ok(Condition::Exists(left));
        };
        let (start, right) = (self.at, self.term()?);
        match &right {
            Term::Literal(pattern) if operator == Operator::Matches && pattern.string_length().is_some() => {
                let regex = Regex::new(&pattern.to_bytes()?.unwrap_or_default(), &mut self.work)?;
                if self.work > MAX_REGEX_WORK {
                    return Err(Error::TooExpensive);
                }
                Ok(Condition::Matches(left, regex.ok_or(Error::Path(start, "a supported regular expression"))?))
            }
            _ => Ok(Condition::Compare(left, operator, right)),
        }
    }

    fn term(&mut self) -> Result<Term<'t>> {
        let Some(start @ (b'@' | b'$')) = self.peek() else { return self.literal().map(Term::Literal) };
        self.at += 1;
        let mut steps = Vec::new();
        // RedisJSON also accepts `@name`.
        if self.peek().is_some_and(|byte| byte == b'*' || is_name_byte(byte)) {
            self.after_dot(&mut steps)?;
        }
        self.steps(&mut steps)?;
        Ok(if start == b'@' { Term::Current(steps) } else { Term::Root(steps) })
    }

    #[inline(never)]
    fn literal(&mut self) -> Result<Node> {
        if let Some(string) = self.string()? {
            return if string.len() < 256 { urgently(|| Node::string(&string)) } else { Node::string(&string) };
        }
        let start = self.at;
        match self.run(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte)) {
            b"true" => Ok(Node::Bool(true)),
            b"false" => Ok(Node::Bool(false)),
            b"null" => Ok(Node::Null),
            digits => parse_i64(digits)
                .map(Node::int)
                .or_else(|| parse_decimal(digits).filter(|number| number.is_finite()).map(Node::float))
                .ok_or(Error::Path(start, "'@', '$', a number, a quoted string, true, false or null")),
        }
    }
}
