//! The data commands. Each family (strings, lists and so on) has a module, which declares each command in one block.
//!
//! # Declaring a command
//! `commands! { static TABLE: DataHandler, group "…"; … }` contains a block for each command:
//!
//! ```text
//! /// Returns the value of a string key.    <- the summary: one sentence, in our own words
//! "get" {
//!     since "1.0.0", cost "O(1)", flags [READONLY FAST],
//!     args "key@RO.access",                 <- the argument syntax: see `grammar`
//!     reply "bytes?",                       <- the reply shape for typed clients: see below
//!     tips "…", also "…",                   <- optional: command tips, and additional ACL categories
//!     marks [REPEATS], secret "1 AUTH 2",   <- optional: see `spec::marks` and `Spec::secret`
//!     stores add_pairs, logs effects,       <- optional: memory estimates, see `estimate`
//!     run get,                              <- `fn get(ctx: &mut Context, args: Args) -> Handled`
//! }
//! ```
//!
//! Arity, key positions, COMMAND and HELP replies, TypeScript signatures and documentation are generated from the
//! block.
//!
//! # Writing a handler
//! The engine checks the arity before it calls a handler. The handler reads `args.at(1)` and so on, works on `ctx.keys`
//! ([`crate::keyspace::Keys`]), writes its reply to `ctx.reply` ([`crate::resp::Reply`]) and returns
//! `Ok(Outcome::Done)`.
//!
//! - To fail, return an `Err(Fault)` before changing any data. The engine discards the partial reply.
//! - After changing a key, call `ctx.keys.modified(key, Class::…, "event")` once. This counts the change, invalidates
//!   WATCH, wakes blocked clients and sends the keyspace notification. Count further changes with `ctx.keys.dirty(n)`.
//!   A command that changed nothing calls neither.
//! - If replaying the command could give different data (relative times, randomness, floats, partial pops), record a
//!   deterministic equivalent, such as `ctx.keys.effect(&[b"SREM", key, member])`. This *effect* is logged and
//!   replicated in place of the command.
//! - A blocking command that finds no data returns `Ok(Outcome::Wait(…))`. It runs again from the start when one of its
//!   keys is written.
//!
//! # Memory
//! The engine checks beforehand that the arguments can be stored. Any other memory must be proportional to the result,
//! not to the input keys, and the handler checks for it before it changes anything:
//!
//! - Write the reply directly. A write that returns data calls `ctx.reply.check()` or `ctx.reply.reserve()` first.
//! - Collect references to elements with the `gather` module, whose allocations can fail.
//! - Call `ctx.room.reserve()` for a new value, and for effects that are larger than the arguments.
//! - A command that stores its arguments has the mark `VALIDATES`, and calls `ctx.pass.validated()?` between its last
//!   check and its first change, so that no key is evicted for a write that is then refused.
//!
//! # Lists, sorted sets and streams
//! With `maxstorage`, reading one of these can fail, so finish reading before the first change. Make the change through
//! [`crate::collections`], which knows how the value is stored. Test it after `DEBUG PART-SIZE 32`, with small nodes.
//!
//! # Keys that are not arguments
//! The engine loads only the keys that `args` declares. With `maxstorage`, any other key or value may be in the store, and
//! `ctx.keys` or a `Database` would miss it. A command that uses such keys has the mark `WHOLE_KEYSPACE`, or `ALL_KEYS` if its
//! reply reveals anything about their names, and then:
//!
//! - Walks all keys with [`crate::rdb::pages::visit_all`]. That visits expired keys too.
//! - Reads a walked key's value with [`crate::rdb::pages::with_value`], and returns its error before changing anything.
//! - Asks for a single key with `ctx.keys.want_key()`, as SORT does.
//!
//! Test it after `DEBUG UNLOAD-KEYS`, which moves all keys out and needs `enable-debug-command`, and also with a full cache.
//!
//! # Reply shapes
//! | Shape | Meaning |
//! | --- | --- |
//! | `ok`, `int`, `bytes`, `double`, `bool`, `simple`, `any` | A single value |
//! | `big` | An integer that may exceed 2^53 |
//! | `raw` | Binary data that must not be decoded as text |
//! | `x?` | `x` or null |
//! | `[x]`, `[x y]`, `{x}`, `<x>` | An array, a tuple, a map from bytes to `x`, a set |
//! | `a \| b` | Either shape |
//! | `a \| word: b` | `b` if the option `word` is given (or a count, for `count`), and otherwise `a` |
//! | `container` | No reply of its own: the parent of subcommands |

#[macro_use]
pub mod spec;
pub mod bitmaps;
mod context;
mod gather;
pub mod dump;
pub mod estimate;
pub mod geo;
pub mod grammar;
pub mod hashes;
pub mod help;
pub mod hyperloglog;
#[cfg(feature = "json")]
pub mod json;
/// A build without JSON has none of its commands.
#[cfg(not(feature = "json"))]
pub mod json {
    /// No commands.
    pub static TABLE: &[super::spec::Declared<super::DataHandler>] = &[];
}
pub mod keys;
pub mod lists;
mod scan;
pub mod sets;
pub mod sort;
mod sort_offset;
pub mod sorted_sets;
pub mod streams;
pub mod strings;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod validation_tests;

pub use crate::collections::{PlainRoom, Room, Size};
pub use context::{
    Context, DataHandler, Handled, Options, Outcome, Pass, TimeoutReply, Wait, database, deadline, double, int, int_in,
};

/// The optional command families. Each row has a name prefix of the commands that can appear in a log, a description
/// for error messages, and whether this build includes the family.
const NAMES: &[(&str, &str, bool)] = &[
    ("bit", "bitmaps", cfg!(feature = "bitmaps")),
    ("function", "functions", cfg!(feature = "scripts")),
    ("geo", "geospatial indexes", cfg!(feature = "geo")),
    ("json.", "JSON documents", cfg!(feature = "json")),
    ("pf", "HyperLogLogs", cfg!(feature = "hyperloglog")),
    ("restore", "serialized values", cfg!(feature = "dump")),
    ("setbit", "bitmaps", cfg!(feature = "bitmaps")),
    ("sort", "SORT results", cfg!(feature = "sort")),
    ("x", "streams", cfg!(feature = "streams")),
];

/// If the command belongs to a family that this build omits, returns the description of that family.
pub fn omitted_family(name: &[u8]) -> Option<&'static str> {
    let begins = |start: &str| name.get(..start.len()).is_some_and(|head| head.eq_ignore_ascii_case(start.as_bytes()));
    NAMES.iter().find(|(start, _, is_included)| !is_included && begins(start)).map(|&(_, family, _)| family)
}

crate::families! { DataHandler;
    strings::TABLE,
    keys::TABLE,
    lists::TABLE,
    hashes::TABLE,
    sets::TABLE,
    sorted_sets::TABLE,
    "bitmaps" bitmaps::TABLE,
    "dump" dump::TABLE,
    "hyperloglog" hyperloglog::TABLE,
    "streams" streams::TABLE,
    "geo" geo::TABLE,
    "sort" sort::TABLE,
    "json" json::TABLE,
}

#[cfg(test)]
mod tests {
    use super::spec::flags;
    use super::*;

    #[test]
    fn every_optional_write_command_maps_to_a_family_name() {
        for (_, table) in OPTIONAL {
            for spec in table.iter().map(|declared| &declared.spec).filter(|spec| spec.has(flags::WRITE)) {
                assert!(NAMES.iter().any(|(start, ..)| spec.name.starts_with(start)), "{}", spec.name);
            }
        }
    }
}
