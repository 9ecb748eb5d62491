//! The `JSON.*` commands. RedisJSON 2.8 specifies their replies and errors.
//!
//! With a JSONPath, a command replies with one result for each match, and with null for a match of the wrong type. With
//! a legacy path it replies with one result, or with an error.

mod arrays;
mod read;
mod scalars;
mod set;
mod update;

use super::{Context, DataHandler};
use crate::bytes::number::parse_i64;
use crate::keyspace::Keys;
use crate::memory::note_progress;
use crate::resp::{Args, Fault, Reply};
use crate::structures::json::{Document, Error, Node, Parser, Printer, Style, path};

crate::commands! {
    /// The commands of JSON documents.
    pub static TABLE: DataHandler, group "json";

    /// Sets the JSON values at a path, or adds a member to an object.
    "json.set" {
        since "8.0.0", cost "O(M) where M is the size of the old and new values", flags [WRITE DENYOOM],
        args "key@RW.access.update path value [condition=(NX | XX)] [FPHA fpha=(BF16 | FP16 | FP32 | FP64)]",
        reply "ok?",
        marks [BUILDS],
        run set::set,
    }
    /// Returns the values at one or more paths as JSON text.
    "json.get" {
        since "8.0.0", cost "O(M) where M is the size of the values", flags [READONLY],
        args "key@RO.access [INDENT indent] [NEWLINE newline] [SPACE space] [path...]",
        reply "bytes?",
        marks [SCOPED],
        run read::get,
    }
    /// Sets JSON values in several keys atomically.
    "json.mset" {
        since "8.0.0", cost "O(M) where M is the size of the old and new values", flags [WRITE DENYOOM],
        args "data=(key@RW.access.update path value)...",
        reply "ok",
        tips "request_policy:multi_shard response_policy:all_succeeded",
        marks [BUILDS],
        run set::mset,
    }
    /// Returns the values at a path in several keys as JSON text.
    "json.mget" {
        since "8.0.0", cost "O(M) where M is the size of the values", flags [READONLY],
        args "key@RO.access... path",
        reply "[bytes?]",
        tips "request_policy:multi_shard",
        run read::mget,
    }
    /// Applies a JSON merge patch to the values at a path.
    "json.merge" {
        since "8.0.0", cost "O(M) where M is the size of the patch and of the values that it replaces",
        flags [WRITE DENYOOM],
        args "key@RW.access.update path value",
        reply "ok?",
        marks [BUILDS],
        run set::merge,
    }
    /// Deletes the JSON values at a path and returns their number. Deleting the root deletes the key.
    "json.del" {
        since "8.0.0", cost "O(M) where M is the size of the values", flags [WRITE],
        args "key@RW.delete [path]",
        reply "int",
        run update::delete,
    }
    /// Deletes the JSON values at a path, like JSON.DEL.
    "json.forget" {
        since "8.0.0", cost "O(M) where M is the size of the values", flags [WRITE],
        args "key@RW.delete [path]",
        reply "int",
        run update::delete,
    }
    /// Empties the JSON arrays and objects at a path, and sets numbers to zero.
    "json.clear" {
        since "8.0.0", cost "O(M) where M is the size of the values", flags [WRITE],
        args "key@RW.delete [path]",
        reply "int",
        run update::clear,
    }
    /// Returns the types of the JSON values at a path.
    "json.type" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [READONLY],
        args "key@RO [path]",
        reply "any",
        marks [SCOPED],
        run read::kind,
    }
    /// Inverts the JSON booleans at a path.
    "json.toggle" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [WRITE DENYOOM],
        args "key@RW.access.update path",
        reply "any",
        run scalars::toggle,
    }
    /// Adds to the JSON numbers at a path.
    "json.numincrby" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [WRITE],
        args "key@RW.access.update path value",
        reply "any",
        run scalars::increment,
    }
    /// Multiplies the JSON numbers at a path.
    "json.nummultby" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [WRITE],
        args "key@RW.access.update path value",
        reply "any",
        run scalars::multiply,
    }
    /// Raises the JSON numbers at a path to a power.
    "json.numpowby" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [WRITE],
        args "key@RW.access.update path value",
        reply "any",
        run scalars::power,
    }
    /// Appends a quoted string to the JSON strings at a path.
    "json.strappend" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [WRITE DENYOOM],
        args "key@RW.insert [path] value",
        reply "any",
        marks [BUILDS],
        run scalars::append,
    }
    /// Returns the lengths in bytes of the JSON strings at a path.
    "json.strlen" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [READONLY],
        args "key@RO [path]",
        reply "any",
        marks [SCOPED],
        run read::string_length,
    }
    /// Appends values to the JSON arrays at a path.
    "json.arrappend" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [WRITE DENYOOM],
        args "key@RW.insert path value...",
        reply "any",
        marks [BUILDS],
        run arrays::append,
    }
    /// Inserts values before an index of the JSON arrays at a path.
    "json.arrinsert" {
        since "8.0.0", cost "O(N) where N is the number of elements after the index", flags [WRITE DENYOOM],
        args "key@RW.insert path index:int value...",
        reply "any",
        marks [BUILDS],
        run arrays::insert,
    }
    /// Returns the first index of a value in the JSON arrays at a path, or -1.
    "json.arrindex" {
        since "8.0.0", cost "O(N) where N is the length of the arrays", flags [READONLY],
        args "key@RO.access path value [range=(start:int [stop:int])]",
        reply "any",
        run arrays::index,
    }
    /// Returns the lengths of the JSON arrays at a path.
    "json.arrlen" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [READONLY],
        args "key@RO [path]",
        reply "any",
        marks [SCOPED],
        run read::array_length,
    }
    /// Removes and returns an element of the JSON arrays at a path, by default the last.
    "json.arrpop" {
        since "8.0.0", cost "O(N) where N is the number of elements after the index", flags [WRITE],
        args "key@RW.access.delete [element=(path [index:int])]",
        reply "any",
        run arrays::pop,
    }
    /// Trims the JSON arrays at a path to an inclusive range.
    "json.arrtrim" {
        since "8.0.0", cost "O(N) where N is the length of the arrays", flags [WRITE],
        args "key@RW.delete path start:int stop:int",
        reply "any",
        run arrays::trim,
    }
    /// Returns the member names of the JSON objects at a path.
    "json.objkeys" {
        since "8.0.0", cost "O(N) where N is the number of members", flags [READONLY],
        args "key@RO.access [path]",
        reply "any",
        marks [SCOPED],
        run read::object_keys,
    }
    /// Returns the numbers of members of the JSON objects at a path.
    "json.objlen" {
        since "8.0.0", cost "O(N) where N is the number of matches", flags [READONLY],
        args "key@RO [path]",
        reply "any",
        marks [SCOPED],
        run read::object_length,
    }
    /// Returns the JSON values at a path as nested RESP arrays.
    "json.resp" {
        since "8.0.0", cost "O(M) where M is the size of the values", flags [READONLY],
        args "key@RO.access [path]",
        reply "any",
        run read::resp,
    }
    /// Inspects JSON documents.
    "json.debug" {
        since "8.0.0", cost "Depends on subcommand", flags [],
        args "",
        reply "container",
    }
    /// Returns the bytes of memory that the JSON values at a path use.
    "json.debug|memory" {
        since "8.0.0", cost "O(M) where M is the size of the values", flags [READONLY],
        args "key@RO [path]",
        reply "any",
        run read::memory,
    }
    /// Lists the subcommands.
    "json.debug|help" {
        since "8.0.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run read::help,
    }
}

const WRONG_TYPE: Fault = Fault::Text("Existing key has wrong Redis type");
const NO_KEY: Fault = Fault::Text("ERR could not perform this operation on a key that doesn't exist");
const NO_FORMAT: Fault = Fault::Text("ERR the FORMAT argument is not supported");

impl From<Error> for Fault {
    fn from(error: Error) -> Fault {
        match error {
            Error::NoMemory => Fault::NO_MEMORY,
            Error::TooDeep => Fault::Text("ERR recursion limit exceeded: JSON can be nested at most 127 levels deep"),
            Error::TooLarge => Fault::Text("ERR JSON document exceeds the maximum size of 512 MB"),
            Error::TooExpensive => Fault::Text("ERR JSON path takes too many steps to evaluate"),
            Error::Syntax(message) => Fault::made(message.as_bytes()),
            Error::Path(at, expected) => {
                Fault::made(format!("ERR invalid JSON path at offset {at}: expected {expected}"))
            }
        }
    }
}

/// The text of a path argument.
#[derive(Clone, Copy)]
struct PathArg<'a>(&'a [u8]);

impl<'a> PathArg<'a> {
    /// The argument at an index. The default is the root, as a legacy path.
    fn at(args: Args<'a>, index: usize) -> Self {
        PathArg(args.get(index).unwrap_or(b"."))
    }

    fn is_legacy(self) -> bool {
        path::is_legacy(self.0)
    }

    fn parse(self) -> Result<path::Path<'a>, Fault> {
        Ok(path::Path::parse(self.0)?)
    }

    fn select(self, document: &Document) -> Result<path::Selection<'_>, Fault> {
        Ok(self.parse()?.select(document)?)
    }

    /// The matches that a read replies with. For a legacy path, that is only the first.
    fn select_to_read(self, document: &Document, is_legacy: bool) -> Result<path::Selection<'_>, Fault> {
        Ok(self.parse()?.select_first(document, matches_to_read(is_legacy))?)
    }

    /// The error for a path without a suitable match, which names the path as it was given.
    fn missing_as_given(self, suffix: &str) -> Fault {
        Fault::made([b"ERR Path '", self.shown(), b"' does not exist", suffix.as_bytes()].concat())
    }

    /// The error for a path without a suitable match, which names the equivalent JSONPath.
    fn missing(self, suffix: &str) -> Fault {
        let (prefix, rest): (&[u8], _) = match self.shown() {
            b"." => (b"$", &[][..]),
            text @ [b'.', ..] => (b"$", text),
            text if self.is_legacy() => (b"$.", text),
            text => (b"", text),
        };
        PathArg(&[prefix, rest].concat()).missing_as_given(suffix)
    }

    /// The path, truncated for an error message.
    fn shown(self) -> &'a [u8] {
        &self.0[..self.0.len().min(1024)]
    }
}

fn matches_to_read(is_legacy: bool) -> usize {
    if is_legacy { 1 } else { usize::MAX }
}

fn read_document<'k>(keys: &'k mut Keys, key: &[u8]) -> Result<Option<&'k Document>, Fault> {
    keys.read_json(key).map_err(|_| WRONG_TYPE)
}

fn write_document<'k>(keys: &'k mut Keys, key: &[u8]) -> Result<Option<&'k mut Document>, Fault> {
    keys.json_mut(key).map_err(|_| WRONG_TYPE)
}

/// The seed for the indexes of large objects.
fn seed(ctx: &mut Context) -> u64 {
    ctx.keys.space().limits.hash.seed
}

/// Parses a JSON argument. RedisJSON puts `ERR` before the parser's message in some commands only.
fn parse_value(text: &[u8], seed: u64, prefix: &str) -> Result<Node, Fault> {
    parse_with(&mut Parser::new(seed), text, prefix)
}

fn parse_with(parser: &mut Parser, text: &[u8], prefix: &str) -> Result<Node, Fault> {
    let (parsed, done) = parser.read(text);
    parsed.map_err(|error| match error {
        Error::Syntax(message) => Fault::naming(prefix, message.as_bytes(), ""),
        error => {
            if error == Error::NoMemory {
                note_progress(done, text.len());
            }
            error.into()
        }
    })
}

fn parse_index(text: &[u8]) -> Result<i64, Fault> {
    parse_i64(text).ok_or(Fault::Text("Couldn't parse as integer"))
}

fn wrong_value(expected: &str, found: &[u8]) -> Fault {
    let text = [b"WRONGTYPE wrong type of path value - expected ", expected.as_bytes(), b" but found ", found];
    Fault::made(text.concat())
}

/// Replies with the JSON text that `print` writes.
fn reply_text(
    reply: &mut Reply,
    style: Style,
    print: &mut dyn FnMut(&mut Printer) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let (mark, mut printed) = (reply.defer(), Ok(()));
    reply.write_with(|out| {
        let mut printer = Printer::new(out, style);
        printed = print(&mut printer);
        printer.missing()
    });
    reply.fill_bulk(mark);
    printed
}
