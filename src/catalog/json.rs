//! Exports the command table as JSON, for the generators of TypeScript types, documentation and completion.
//!
//! There is one object per line, sorted by name:
//!
//! ```text
//! {"name","summary","syntax","arity","flags":[],"group","feature","since","cost","reply","categories":[],"tips":[],
//!  "marks":[],"secret","keys":[{"flags":[],"at"}],"range":[first,last,step],"arguments":[...]}
//! ```
//!
//! Arguments are trees of
//! `{"name","type","token"?,"optional"?,"multiple"?,"multiple_token"?,"key_spec"?,"arguments"?}`. A command with
//! subcommands has `"container":true`. `key_positions` describes the format of `at`.

use super::facts;
use super::tree::{self, Argument};
use crate::commands::grammar::{Begin, Find, KeySpec};
use crate::commands::spec::{Declared, marks};
use crate::engine::Table;
use std::fmt::Write;

/// Builds a JSON object.
struct Object(String);

impl Object {
    fn new() -> Self {
        Object("{".into())
    }

    fn raw(mut self, name: &str, value: &str) -> Self {
        if self.0.len() > 1 {
            self.0.push(',');
        }
        let _ = write!(self.0, "{}:{value}", quoted(name));
        self
    }

    fn text(self, name: &str, value: &str) -> Self {
        self.raw(name, &quoted(value))
    }

    fn number(self, name: &str, value: i64) -> Self {
        self.raw(name, &value.to_string())
    }

    /// Adds a member that is `true`, or omits it.
    fn flag(self, name: &str, value: bool) -> Self {
        if value { self.raw(name, "true") } else { self }
    }

    fn strings<'t>(self, name: &str, values: impl IntoIterator<Item = &'t str>) -> Self {
        let values: Vec<String> = values.into_iter().map(quoted).collect();
        self.raw(name, &format!("[{}]", values.join(",")))
    }

    fn end(mut self) -> String {
        self.0.push('}');
        self.0
    }
}

fn quoted(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' => quoted.extend(['\\', letter]),
            control if control < ' ' => {
                let _ = write!(quoted, "\\u{:04x}", control as u32);
            }
            letter => quoted.push(letter),
        }
    }
    quoted.push('"');
    quoted
}

/// The cargo feature that a command requires, or an empty string if every build has the command.
fn feature(name: &str) -> &'static str {
    let data = crate::commands::OPTIONAL.iter().map(|(feature, family)| (feature, has(family, name)));
    let power = crate::engine::OPTIONAL.iter().map(|(feature, family)| (feature, has(family, name)));
    data.chain(power).find(|&(_, has)| has).map_or("", |(feature, _)| feature)
}

fn has<H>(family: &[Declared<H>], name: &str) -> bool {
    family.iter().any(|declared| declared.spec.name == name)
}

/// The contents of `commands.json`: the declared and derived properties of every command in `table`.
pub fn json(table: &Table) -> String {
    let mut lines = Vec::new();
    for command in table.commands() {
        let spec = command.spec;
        let (first, last, step) = facts::legacy_range(spec);
        let has_subcommands = table.subcommands(spec).next().is_some();
        let arguments = if has_subcommands { Vec::new() } else { tree::parse(spec.grammar) };
        let keys: Vec<String> = spec
            .keys
            .as_slice()
            .iter()
            .map(|key| Object::new().strings("flags", key.flags.split('.')).text("at", &key_positions(key)).end())
            .collect();
        let object = Object::new()
            .text("name", spec.name)
            .text("summary", spec.summary.trim())
            .text("syntax", &facts::syntax(spec))
            .number("arity", facts::arity(table, spec))
            .strings("flags", facts::flag_names(spec))
            .text("group", spec.group)
            .text("feature", feature(spec.name))
            .text("since", spec.since)
            .text("cost", spec.cost)
            .text("reply", spec.reply)
            .flag("container", has_subcommands)
            .strings("categories", facts::categories(spec))
            .strings("tips", spec.tips.split_whitespace())
            .strings("marks", marks::NAMES.iter().filter(|(mark, _)| spec.is_marked(*mark)).map(|(_, name)| *name))
            .text("secret", spec.secret)
            .raw("keys", &format!("[{}]", keys.join(",")))
            .raw("range", &format!("[{first},{last},{step}]"))
            .raw("arguments", &list(&arguments));
        lines.push(object.end());
    }
    format!("[\n{}\n]\n", lines.join(",\n"))
}

/// Encodes the positions of a key specification's keys:
///
/// - `first,last,step` is a range. `last` is relative to `first`, or to the end of the arguments if it is negative.
/// - `first,last,step,n` is a range in which only the first 1/n of the remaining arguments are keys.
/// - `first#step` means that the argument at `first` is the number of keys, and the keys follow it.
/// - `WORD>from` in place of `first` is the position after that keyword, which is searched from argument `from` on.
/// - An empty string means that only the command's `keys_by` function can find the keys.
fn key_positions(key: &KeySpec) -> String {
    let first = match key.begin {
        Begin::Index(index) => index.to_string(),
        Begin::Keyword(word, from) => format!("{word}>{from}"),
        Begin::Unknown => return String::new(),
    };
    match key.find {
        Find::Range { last, step, limit } if limit > 1 => format!("{first},{last},{step},{limit}"),
        Find::Range { last, step, .. } => format!("{first},{last},{step}"),
        Find::Count { step } => format!("{first}#{step}"),
        Find::Unknown => String::new(),
    }
}

fn list(arguments: &[Argument]) -> String {
    let all: Vec<String> = arguments.iter().map(argument).collect();
    format!("[{}]", all.join(","))
}

fn argument(argument: &Argument) -> String {
    let mut object = Object::new().text("name", &argument.name).text("type", argument.kind.name());
    if let Some(token) = argument.token {
        object = object.text("token", token);
    }
    object = object
        .flag("optional", argument.optional)
        .flag("multiple", argument.multiple)
        .flag("multiple_token", argument.multiple_token);
    if let Some(index) = argument.key_spec {
        object = object.number("key_spec", index as i64);
    }
    if !argument.arguments.is_empty() {
        object = object.raw("arguments", &list(&argument.arguments));
    }
    object.end()
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn strings_are_escaped() {
        assert_eq!(quoted("a\"b\\c\nd"), r#""a\"b\\c\u000ad""#);
    }
}
