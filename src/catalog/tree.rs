//! Parses a command's grammar ([`crate::commands::grammar`]) into a tree of arguments, for COMMAND DOCS, syntax hints
//! and code generation. Parsing happens on demand, and is O(length of the grammar).

/// The type of an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArgumentKind {
    /// A key.
    Key,
    /// Any bytes.
    String,
    /// An integer.
    Integer,
    /// A floating point number.
    Double,
    /// A glob pattern.
    Pattern,
    /// A Unix time in seconds or milliseconds.
    UnixTime,
    /// A keyword without a value, such as `NX`.
    PureToken,
    /// One of [`Argument::arguments`].
    OneOf,
    /// All of [`Argument::arguments`], in order.
    Block,
}

impl ArgumentKind {
    /// The name of the type in COMMAND DOCS.
    pub fn name(self) -> &'static str {
        match self {
            ArgumentKind::Key => "key",
            ArgumentKind::String => "string",
            ArgumentKind::Integer => "integer",
            ArgumentKind::Double => "double",
            ArgumentKind::Pattern => "pattern",
            ArgumentKind::UnixTime => "unix-time",
            ArgumentKind::PureToken => "pure-token",
            ArgumentKind::OneOf => "oneof",
            ArgumentKind::Block => "block",
        }
    }
}

/// One argument, or a group of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Argument {
    /// The name. For a keyword without a value, this is the keyword in lower case.
    pub name: String,
    /// The type.
    pub kind: ArgumentKind,
    /// The keyword that precedes the value, or that makes up the whole argument.
    pub token: Option<&'static str>,
    /// Whether the argument may be omitted.
    pub optional: bool,
    /// Whether the argument may be repeated.
    pub multiple: bool,
    /// Whether the token is repeated with each value.
    pub multiple_token: bool,
    /// The index of the key specification that matches this argument.
    pub key_spec: Option<usize>,
    /// The nested arguments of a group.
    pub arguments: Vec<Argument>,
}

impl Argument {
    fn new(name: &str, kind: ArgumentKind) -> Self {
        Argument {
            name: name.to_owned(),
            kind,
            token: None,
            optional: false,
            multiple: false,
            multiple_token: false,
            key_spec: None,
            arguments: Vec::new(),
        }
    }

    /// The argument's flags in COMMAND DOCS.
    pub fn flags(&self) -> Vec<&'static str> {
        let all = [(self.optional, "optional"), (self.multiple, "multiple"), (self.multiple_token, "multiple_token")];
        all.into_iter().filter(|(set, _)| *set).map(|(_, name)| name).collect()
    }

    /// Formats the argument for documentation: `key`, `[EX seconds]`, `<LEFT | RIGHT>`, `member [member ...]`.
    pub fn syntax(&self) -> String {
        let value = match self.kind {
            ArgumentKind::PureToken => String::new(),
            ArgumentKind::OneOf => {
                let all: Vec<String> = self.arguments.iter().map(Argument::syntax).collect();
                // An optional choice gets square brackets below, and needs no angle brackets.
                if self.optional && self.token.is_none() { all.join(" | ") } else { format!("<{}>", all.join(" | ")) }
            }
            ArgumentKind::Block => syntax(&self.arguments),
            _ => self.name.clone(),
        };
        let with_token = |value: &str| match self.token {
            Some("") => format!("\"\" {value}").trim_end().to_owned(),
            Some(token) => format!("{token} {value}").trim_end().to_owned(),
            None => value.to_owned(),
        };
        let mut text = with_token(&value);
        if self.multiple {
            let repetition = if self.multiple_token { text.clone() } else { value };
            text = format!("{text} [{repetition} ...]");
        }
        if self.optional {
            text = format!("[{text}]");
        }
        text
    }
}

/// Formats a list of arguments for documentation.
pub fn syntax(arguments: &[Argument]) -> String {
    arguments.iter().map(Argument::syntax).collect::<Vec<_>>().join(" ")
}

/// Parses a grammar. This cannot fail, because declarations are validated at compile time.
pub fn parse(grammar: &'static str) -> Vec<Argument> {
    let mut parser = Parser { rest: grammar, key_specs: 0, unknown: None };
    let mut alternatives = parser.alternatives();
    if alternatives.len() == 1 { alternatives.remove(0) } else { vec![one_of("", alternatives)] }
}

/// The kind of a grammar element, which decides whether a preceding keyword belongs to it.
#[derive(PartialEq, Eq)]
enum Shape {
    /// A keyword.
    Token,
    /// A value or a group. A preceding keyword becomes its token.
    Value,
    /// An element in square brackets. A preceding keyword stays a separate argument.
    Optional,
}

struct Parser {
    rest: &'static str,
    /// The number of key specifications so far. Each key has its own, except that consecutive `@?` keys with the same
    /// flags share one.
    key_specs: usize,
    /// The flags of the last key specification, if it was an `@?` one.
    unknown: Option<&'static str>,
}

/// Builds a choice among several sequences.
fn one_of(name: &str, alternatives: Vec<Vec<Argument>>) -> Argument {
    let mut group = Argument::new(name, ArgumentKind::OneOf);
    group.arguments = alternatives.into_iter().map(single).collect();
    group
}

/// Turns a sequence into one argument: its only element, or a block.
fn single(mut sequence: Vec<Argument>) -> Argument {
    if sequence.len() == 1 {
        return sequence.remove(0);
    }
    let name = sequence.first().map(|first| first.name.clone()).unwrap_or_default();
    Argument { arguments: sequence, ..Argument::new(&name, ArgumentKind::Block) }
}

impl Parser {
    fn skip_blanks(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\n']);
    }

    fn take(&mut self, text: &str) -> bool {
        match self.rest.strip_prefix(text) {
            Some(rest) => {
                self.rest = rest;
                true
            }
            None => false,
        }
    }

    /// Parses sequences separated by `|`, up to a closing bracket or the end.
    fn alternatives(&mut self) -> Vec<Vec<Argument>> {
        let mut all = vec![self.sequence()];
        while self.take("|") {
            all.push(self.sequence());
        }
        all
    }

    fn sequence(&mut self) -> Vec<Argument> {
        let mut all = Vec::new();
        let mut token: Option<Argument> = None;
        loop {
            self.skip_blanks();
            if self.rest.is_empty() || self.rest.starts_with([']', ')', '|']) {
                all.extend(token);
                return all;
            }
            let (shape, mut element) = self.element();
            match (shape, token.take()) {
                (Shape::Value, Some(word)) => {
                    element.token = word.token;
                    all.push(element);
                }
                (Shape::Token, word) => {
                    all.extend(word);
                    token = Some(element);
                }
                (_, word) => {
                    all.extend(word);
                    all.push(element);
                }
            }
        }
    }

    /// Parses a word, a group or an optional element, and a `...` after it.
    fn element(&mut self) -> (Shape, Argument) {
        let (shape, mut element) = if self.take("[") {
            let mut inside = self.inside();
            let mut element = if inside.len() == 1 { single(inside.remove(0)) } else { one_of("", inside) };
            element.optional = true;
            (Shape::Optional, element)
        } else {
            let end = self.word_end();
            let (word, rest) = self.rest.split_at(end);
            self.rest = rest;
            match (word.strip_suffix('=').unwrap_or(word), self.take("(")) {
                (name, true) => (Shape::Value, self.group(name)),
                _ => self.word(word),
            }
        };
        if self.take("...") {
            element.multiple = true;
            element.multiple_token = shape == Shape::Value && element.token.is_some();
        }
        (shape, element)
    }

    /// Parses the contents of a bracket that was just opened, and consumes the closing bracket.
    fn inside(&mut self) -> Vec<Vec<Argument>> {
        let inside = self.alternatives();
        if !self.take("]") {
            self.take(")");
        }
        inside
    }

    fn group(&mut self, name: &str) -> Argument {
        let mut inside = self.inside();
        if inside.len() > 1 {
            return one_of(name, inside);
        }
        let sequence = inside.remove(0);
        if name.is_empty() {
            return single(sequence);
        }
        Argument { arguments: sequence, ..Argument::new(name, ArgumentKind::Block) }
    }

    fn word(&mut self, word: &'static str) -> (Shape, Argument) {
        if !word.contains(|letter: char| letter.is_ascii_lowercase()) {
            let token = if word == "\"\"" { "" } else { word };
            let name = if token.is_empty() { "empty-string".to_owned() } else { token.to_ascii_lowercase() };
            return (Shape::Token, Argument { token: Some(token), ..Argument::new(&name, ArgumentKind::PureToken) });
        }
        if let Some((name, flags)) = word.split_once("@?") {
            if self.unknown.replace(flags) != Some(flags) {
                self.key_specs += 1;
            }
            let (name, kind) = match name.split_once(':') {
                Some((name, _)) => (name, ArgumentKind::Pattern),
                None => (name, ArgumentKind::Key),
            };
            return (Shape::Value, Argument { key_spec: Some(self.key_specs - 1), ..Argument::new(name, kind) });
        }
        if let Some((name, flags)) = word.split_once('@') {
            self.unknown = None;
            let is_key = !flags.split('.').any(|flag| flag == "not_key");
            let kind = if is_key { ArgumentKind::Key } else { ArgumentKind::String };
            let key_spec = is_key.then_some(self.key_specs);
            self.key_specs += 1;
            return (Shape::Value, Argument { key_spec, ..Argument::new(name, kind) });
        }
        let (name, kind) = match word.split_once(':') {
            Some((name, "int")) => (name, ArgumentKind::Integer),
            Some((name, "double")) => (name, ArgumentKind::Double),
            Some((name, "time")) => (name, ArgumentKind::UnixTime),
            Some((name, "pattern")) => (name, ArgumentKind::Pattern),
            Some((name, _)) => (name, ArgumentKind::String),
            None => (word, ArgumentKind::String),
        };
        (Shape::Value, Argument::new(name, kind))
    }

    fn word_end(&self) -> usize {
        let stops = self.rest.find([' ', '\n', '[', ']', '(', ')', '|']).unwrap_or(self.rest.len());
        self.rest[..stops].find("...").unwrap_or(stops)
    }
}

#[cfg(test)]
#[path = "tree_tests.rs"]
mod tests;
