//! JSONPath in RedisJSON's dialect, which differs from RFC 9535.
//!
//! ```text
//! path       = "$" step*
//! step       = "." name | ".*" | ".." (name | "*" | bracket) | "."? bracket
//! bracket    = "[" ("*" | string ("," string)* | integer ("," integer)* | slice | "?" filter) "]"
//! slice      = integer? ":" integer? (":" positive?)?
//! filter     = all ("||" all)*
//! all        = test ("&&" test)*
//! test       = "(" filter ")" | term (("==" | "!=" | "<=" | "<" | ">=" | ">" | "=~") term)?
//! term       = ("@" | "$") step* | number | string | "true" | "false" | "null"
//! ```
//!
//! Spaces are allowed between tokens. A legacy path is the same without the `$`, and may also omit the first dot.

mod automaton;
mod direct;
mod regex;
mod select;
mod syntax;

pub use direct::follow;
pub use select::{Selection, Targets};

use super::{Node, Result};
use regex::Regex;
use std::borrow::Cow;

/// The maximum nesting depth of filters and parentheses in a path, and of groups in a regular expression.
pub const MAX_NESTING: usize = 16;

/// A parsed path.
pub struct Path<'t> {
    steps: Vec<Step<'t>>,
}

enum Step<'t> {
    Name(Cow<'t, [u8]>),
    Index(i64),
    /// Several names or several indexes.
    Union(Vec<Step<'t>>),
    Slice {
        start: i64,
        end: i64,
        stride: usize,
    },
    Children,
    /// The value itself and everything inside it.
    Descendants,
    Filter(Vec<Test<'t>>),
}

/// One operand of `&&` or `||`.
struct Test<'t> {
    /// It follows `||`, rather than `&&` or nothing.
    is_alternative: bool,
    condition: Condition<'t>,
}

enum Condition<'t> {
    Group(Vec<Test<'t>>),
    Exists(Term<'t>),
    Compare(Term<'t>, Operator, Term<'t>),
    /// `=~` with a literal pattern.
    Matches(Term<'t>, Regex),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operator {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Matches,
}

enum Term<'t> {
    Literal(Node),
    Current(Vec<Step<'t>>),
    Root(Vec<Step<'t>>),
}

/// Whether a path is in the legacy dialect, for which commands reply with one value rather than with all matches.
pub fn is_legacy(text: &[u8]) -> bool {
    !matches!(text, [b'$'] | [b'$', b'.' | b'[', ..])
}

impl<'t> Path<'t> {
    /// Parses a path of either dialect. O(bytes).
    pub fn parse(text: &'t [u8]) -> Result<Self> {
        syntax::parse(text).map(|steps| Path { steps })
    }

    /// Whether it selects the whole document.
    pub fn is_root(&self) -> bool {
        self.steps.is_empty()
    }

    /// Whether it consists of single names and indexes only.
    pub fn is_static(&self) -> bool {
        self.steps.iter().all(|step| matches!(step, Step::Name(_) | Step::Index(_)))
    }

    /// Removes its last step, and returns the name if that step is a single name.
    pub fn pop_name(&mut self) -> Option<Cow<'t, [u8]>> {
        match self.steps.pop() {
            Some(Step::Name(name)) => Some(name),
            _ => None,
        }
    }
}
