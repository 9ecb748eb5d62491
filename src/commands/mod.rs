//! The data commands: a file per family, and in it one block per command that declares everything about it.
//!
//! # How a family is written
//! `commands! { static TABLE: DataHandler, group "…"; … }` holds a block per command:
//!
//! ```text
//! /// Returns the value of a string key.          <- summary, in our own words, one sentence
//! "get" {
//!     since "1.0.0", cost "O(1)", flags [READONLY FAST],
//!     args "key@RO.access",                        <- grammar: see `grammar`
//!     reply "bytes?",                              <- for typed clients: see below
//!     tips "…", also "…",                          <- optional; `also` = ACL categories beyond the derived ones
//!     marks [REPEATS], secret "1 AUTH 2",            <- optional: how it behaves elsewhere, see `spec::marks`; what is never shown
//!     run get,                                     <- `fn get(ctx: &mut Context, args: Args) -> Handled`
//! }
//! ```
//! Arity, key positions, COMMAND, HELP, TypeScript signatures and pages follow from the block. The engine has
//! checked the arity before a handler runs. A handler reads `args.at(1)…`, works on `ctx.keys`
//! ([`crate::keyspace::Keys`]), writes its reply to `ctx.reply` ([`crate::resp::Reply`]) and returns
//! `Ok(Outcome::Done)`, or an `Err(Fault)` that undoes what it wrote to the reply (it must not have changed data by
//! then). For each change it calls `ctx.keys.modified(key, Class::…, "event")` once (dirty + watch + wait + event in
//! one), `ctx.keys.dirty(n)` for further ones; a command that changed nothing calls neither. When repeating the
//! command elsewhere would not give the same data (relative time, chance, floats, partial pops), it calls
//! `ctx.keys.effect(&[b"SREM", key, member])` with what would. A blocking command first tries; if there is nothing,
//! it returns `Ok(Outcome::Wait(…))` and is run again, from the start, once one of its keys was written.
//!
//! # Memory
//! The engine checks beforehand that the arguments can be stored. Any other memory must follow the size of the result,
//! not of the input keys, and the handler checks for it before it changes anything:
//!
//! - Write the reply directly. A write that returns data calls `ctx.reply.check()` or `ctx.reply.reserve()` first.
//! - Collect references to elements with the `gather` module, whose allocations can fail.
//! - Call `ctx.room.reserve()` for a new value, and for effects that are larger than the arguments.
//!
//! # Reply shapes
//! `ok`, `int`, `big` (an integer beyond 2^53), `bytes`, `raw` (bytes that are no text), `double`, `bool`, `simple`, `any`; `?` behind one
//! allows null; `[x]` an array, `[x y]` a tuple, `{x}` a map from bytes to x, `<x>` a set; `a | b` either; `a | word: b` the
//! latter with this option, or with a `count`; `container` for the parent of subcommands.

#[macro_use]
pub mod spec;
pub mod bitmaps;
mod context;
mod gather;
pub mod dump;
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
mod size;
pub mod sort;
mod sort_offset;
pub mod sorted_sets;
pub mod streams;
pub mod strings;
#[cfg(test)]
mod testing;

pub use context::{
    database, deadline, double, int, int_in, Context, DataHandler, Handled, Options, Outcome, PlainRoom, Room,
    TimeoutReply, Wait,
};
pub use size::Size;

/// The families that a build may leave out: how their commands begin that a log can have, what a person calls them, whether this build
/// has them.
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

/// What a command of a family that this build leaves out works on.
pub fn left_out(name: &[u8]) -> Option<&'static str> {
    let begins = |start: &str| name.get(..start.len()).is_some_and(|head| head.eq_ignore_ascii_case(start.as_bytes()));
    NAMES.iter().find(|(start, _, is_here)| !is_here && begins(start)).map(|&(_, family, _)| family)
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
    fn a_log_names_the_family_that_a_build_leaves_out() {
        for (_, table) in OPTIONAL {
            for spec in table.iter().map(|declared| &declared.spec).filter(|spec| spec.has(flags::WRITE)) {
                assert!(NAMES.iter().any(|(start, ..)| spec.name.starts_with(start)), "{}", spec.name);
            }
        }
    }
}
