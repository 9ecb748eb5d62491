//! The argument grammar of a command, from which its arity and key positions are derived at compile time.
//!
//! The notation is that of the Redis documentation, with added types and key flags:
//!
//! | Notation | Meaning |
//! | --- | --- |
//! | `WORD` | A keyword, case-insensitive |
//! | `name`, `name:int` | A value, with an optional type: `int`, `double`, `time` or `pattern`. The default is a string |
//! | `key@RO.access` | A key, with the flags of its key specification |
//! | `name@?RO.access`, `name:pattern@?…` | Keys that only the command's `keys_by` function can find. Consecutive ones with the same flags share a specification |
//! | `[…]` | An optional element |
//! | `name=(a \| b)` | A choice. The name is optional, and only used in documentation |
//! | `name=(a b)` | A group |
//! | `…...` | One or more of the preceding element, as in `key@RO...` or `data=(score:double member)...` |
//!
//! All functions here are `const`, so declarations cost nothing at startup.

use crate::bytes::constant::compare;

/// How one key specification finds its first key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Begin {
    /// At this argument index. The command's name has index 0.
    Index(u8),
    /// After this keyword, which is searched from the given argument index on.
    Keyword(&'static str, u8),
    /// Only the command's `keys_by` function can find it.
    Unknown,
}

/// How a key specification finds the remaining keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Find {
    /// Every `step`th argument up to `last`.
    Range {
        /// The position of the last key relative to the first. If negative, it counts from the end, and -1 is the last
        /// argument.
        last: i8,
        /// Distance between keys.
        step: u8,
        /// If above 1, only the first `1 / limit` of the remaining arguments are keys.
        limit: u8,
    },
    /// The first argument is the number of keys. They follow it, one in every `step` arguments.
    Count {
        /// Distance between keys.
        step: u8,
    },
    /// Only the command's `keys_by` function can find them.
    Unknown,
}

/// One key specification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeySpec {
    /// The flags after the `@`, separated by dots: `RW.access.update`.
    pub flags: &'static str,
    /// Where the keys begin.
    pub begin: Begin,
    /// How to find the remaining keys.
    pub find: Find,
}

/// The key specifications of a command.
#[derive(Clone, Copy, Debug)]
pub struct KeySpecs(pub &'static [KeySpec]);

impl KeySpecs {
    /// The specifications in the order of the grammar.
    pub const fn as_slice(&self) -> &[KeySpec] {
        self.0
    }
}

/// Up to four key specifications, at compile time.
pub struct ParsedKeys {
    list: [KeySpec; 4],
    len: usize,
}

impl ParsedKeys {
    /// The specifications in use.
    pub const fn as_slice(&self) -> &[KeySpec] {
        self.list.split_at(self.len).0
    }

    /// The first `N`. Storing only those in use saves memory in every instance, and the time to copy it.
    pub const fn first<const N: usize>(&self) -> [KeySpec; N] {
        *self.list.first_chunk().unwrap()
    }
}

const fn is_blank(byte: u8) -> bool {
    byte == b' ' || byte == b'\n'
}

const fn skip_blanks(text: &[u8], mut at: usize) -> usize {
    while at < text.len() && is_blank(text[at]) {
        at += 1;
    }
    at
}

/// The end of the word at `at`: the next whitespace, bracket, `|` or `...`.
const fn word_end(text: &[u8], mut at: usize) -> usize {
    while at < text.len() {
        let byte = text[at];
        if is_blank(byte)
            || byte == b'['
            || byte == b']'
            || byte == b'('
            || byte == b')'
            || byte == b'|'
            || repeats(text, at)
        {
            break;
        }
        at += 1;
    }
    at
}

const fn repeats(text: &[u8], at: usize) -> bool {
    at + 2 < text.len() && text[at] == b'.' && text[at + 1] == b'.' && text[at + 2] == b'.'
}

/// The minimum number of arguments that an element takes, whether it can take more, and its end in the grammar.
struct Extent {
    min_args: usize,
    is_variadic: bool,
    end: usize,
}

/// Measures alternatives up to the closing bracket or the end.
const fn alternatives(text: &[u8], at: usize) -> Extent {
    let mut best = sequence(text, at);
    loop {
        let next = skip_blanks(text, best.end);
        if next >= text.len() || text[next] != b'|' {
            best.end = next;
            return best;
        }
        let other = sequence(text, next + 1);
        let is_variadic = best.is_variadic || other.is_variadic || best.min_args != other.min_args;
        let min_args = if other.min_args < best.min_args { other.min_args } else { best.min_args };
        best = Extent { min_args, is_variadic, end: other.end };
    }
}

const fn sequence(text: &[u8], at: usize) -> Extent {
    let mut whole = Extent { min_args: 0, is_variadic: false, end: at };
    loop {
        let next = skip_blanks(text, whole.end);
        if next >= text.len() || text[next] == b']' || text[next] == b')' || text[next] == b'|' {
            whole.end = next;
            return whole;
        }
        let one = element(text, next);
        whole = Extent {
            min_args: whole.min_args + one.min_args,
            is_variadic: whole.is_variadic || one.is_variadic,
            end: one.end,
        };
    }
}

const fn element(text: &[u8], at: usize) -> Extent {
    let mut one = if text[at] == b'[' {
        let inside = alternatives(text, at + 1);
        Extent { min_args: 0, is_variadic: true, end: inside.end + 1 }
    } else {
        let end = word_end(text, at);
        if end < text.len() && text[end] == b'(' {
            let inside = alternatives(text, end + 1);
            Extent { min_args: inside.min_args, is_variadic: inside.is_variadic, end: inside.end + 1 }
        } else {
            assert!(end > at, "a grammar holds a stray bracket");
            Extent { min_args: 1, is_variadic: false, end }
        }
    };
    if repeats(text, one.end) {
        one.is_variadic = true;
        one.end += 3;
    }
    one
}

/// The number of words in a command's name: two for `container|subcommand`, otherwise one.
const fn name_words(name: &str) -> usize {
    let name = name.as_bytes();
    let (mut words, mut at) = (1, 0);
    while at < name.len() {
        if name[at] == b'|' {
            words += 1;
        }
        at += 1;
    }
    words
}

/// The arity of a command, including its name. A positive value is exact, and a negative one is a minimum.
pub const fn arity(name: &str, grammar: &str) -> i8 {
    let whole = alternatives(grammar.as_bytes(), 0);
    assert!(whole.end >= grammar.len(), "a grammar closes a bracket that it did not open");
    let min_args = (whole.min_args + name_words(name)) as i8;
    if whole.is_variadic { -min_args } else { min_args }
}

const fn slice(text: &'static str, from: usize, to: usize) -> &'static str {
    let (_, rest) = text.split_at(from);
    let (part, _) = rest.split_at(to - from);
    part
}

/// Position of `@` in the word or group that spans `at..end`, or `end`.
const fn at_sign(text: &[u8], at: usize, end: usize) -> usize {
    let mut i = at;
    while i < end && text[i] != b'@' {
        i += 1;
    }
    i
}

/// The start of the word that ends just before `at`.
const fn word_start(text: &[u8], mut at: usize) -> usize {
    while at > 0 && !matches!(text[at - 1], b' ' | b'\n' | b'[' | b'(' | b'|') {
        at -= 1;
    }
    at
}

const fn skip_blanks_back(text: &[u8], mut at: usize) -> usize {
    while at > 0 && is_blank(text[at - 1]) {
        at -= 1;
    }
    at
}

const fn equals(text: &[u8], from: usize, to: usize, word: &[u8]) -> bool {
    compare(text.split_at(to).0.split_at(from).1, word).is_eq()
}

/// Whether `spec` has unknown key positions and these flags.
const fn same(spec: KeySpec, flags: &str) -> bool {
    matches!(spec.find, Find::Unknown) && equals(spec.flags.as_bytes(), 0, spec.flags.len(), flags.as_bytes())
}

/// Derives the key specifications from a grammar.
pub const fn keys(name: &str, grammar: &'static str) -> ParsedKeys {
    let text = grammar.as_bytes();
    let none = KeySpec { flags: "", begin: Begin::Unknown, find: Find::Unknown };
    let mut specs = ParsedKeys { list: [none; 4], len: 0 };
    let mut position = name_words(name);
    // The position of the first optional or repeated element, or 0 if there has been none.
    let mut variadic_from = 0;
    let mut at = skip_blanks(text, 0);
    // The previous word. `numkeys` or a keyword determines where the keys begin.
    let (mut before, mut before_end) = (0, 0);
    while at < text.len() {
        let one = element(text, at);
        let sign = at_sign(text, at, one.end);
        if sign < one.end && sign + 1 < text.len() && text[sign + 1] == b'?' {
            let flags = slice(grammar, sign + 2, word_end(text, sign));
            if !(specs.len > 0 && same(specs.list[specs.len - 1], flags)) {
                specs.list[specs.len] = KeySpec { flags, begin: Begin::Unknown, find: Find::Unknown };
                specs.len += 1;
            }
        } else if sign < one.end {
            let flags_end = word_end(text, sign);
            let flags = slice(grammar, sign + 1, flags_end);
            let repeated = repeats(text, one.end - 3) || repeats(text, flags_end);
            let rest = alternatives(text, one.end);
            let last = -1 - rest.min_args as i8;
            if text[at] == b'[' && !repeated {
                // [WORD key@…], [name=(WORD key@… | OTHER key@…)]
                let mut sign = sign;
                while sign < one.end {
                    let end = skip_blanks_back(text, word_start(text, sign));
                    let keyword = slice(grammar, word_start(text, end), end);
                    specs.list[specs.len] = KeySpec {
                        flags: slice(grammar, sign + 1, word_end(text, sign)),
                        begin: Begin::Keyword(keyword, position as u8),
                        find: Find::Range { last: 0, step: 1, limit: 0 },
                    };
                    specs.len += 1;
                    sign = at_sign(text, sign + 1, one.end);
                }
            } else {
                let (begin, find) = if equals(text, before, before_end, b"numkeys:int") {
                    let word = word_end(text, at);
                    let step = if word < one.end && text[word] == b'(' { one.min_args } else { 1 };
                    (Begin::Index(position as u8 - 1), Find::Count { step: step as u8 })
                } else if variadic_from > 0 {
                    (
                        Begin::Keyword(slice(grammar, before, before_end), variadic_from as u8),
                        Find::Range { last: -1, step: 1, limit: 2 },
                    )
                } else if !repeated {
                    (Begin::Index(position as u8), Find::Range { last: 0, step: 1, limit: 0 })
                } else {
                    let step =
                        if word_end(text, at) < one.end && text[word_end(text, at)] == b'(' { one.min_args } else { 1 };
                    (Begin::Index(position as u8), Find::Range { last, step: step as u8, limit: 0 })
                };
                specs.list[specs.len] = KeySpec { flags, begin, find };
                specs.len += 1;
            }
        }
        before = at;
        before_end = word_end(text, at);
        if one.is_variadic && variadic_from == 0 {
            variadic_from = position;
        }
        position += one.min_args;
        at = skip_blanks(text, one.end);
    }
    specs
}

#[cfg(test)]
#[path = "grammar_tests.rs"]
mod tests;
