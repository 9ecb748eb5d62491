//! Measures memory, compacts it and evicts keys, and has the MEMORY commands. It never loads data or moves any out:
//! `residency` lies above it and does that.
//!
//! [`rule`] states how much may be evicted, [`accounting`] measures its inputs, and [`eviction`] enforces it.
//!
//! `maxmemory` is Redis' soft limit on the data, which a command may briefly exceed. `memoryLimit` is the hard limit on the
//! whole heap, so memory must be found before it is allocated. [`room`] estimates a command's need, [`supply`] checks whether
//! that fits, and [`piece`] compacts the heap for it. `command` applies both limits, and [`running`] has its state.
//!
//! Data structures report the size of a key. Only the allocator knows the total usage: see [`Memory::set_source`].

mod accounting;
mod budget;
mod client_buffers;
mod client_state;
mod compaction;
mod eviction;
mod figures;
mod limits;
mod piece;
mod removals;
mod room;
mod rule;
mod running;
mod state;
mod supply;
mod working_set;

pub(super) use budget::{CACHE_SHARE, MAX_KEY};
pub(super) use eviction::{BULK_BYTES, Choice, MAX_BULK};
pub(super) use figures::info;
pub(super) use limits::DEFAULT_SLICE;
pub(super) use piece::{Effort, UNWIELDY, relies_on_reserve};
pub(super) use room::{LARGE, LISTED, add_largest_write, is_large, loads_library, registers, reply_bounds};
pub(super) use rule::Cause;
pub use state::Memory;
pub(super) use state::{GARBAGE_BATCH, MAX_SPILL, PartBackoff, SHORT_REPLY};
pub(super) use supply::Supply;

use super::{Call, Engine, EngineHandler};
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::resp::Fault;

crate::commands! {
    /// The MEMORY commands.
    pub static TABLE: EngineHandler, group "server";

    /// Inspects memory usage.
    "memory" {
        since "4.0.0", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Returns a plain-text report on memory usage.
    "memory|doctor" {
        since "4.0.0", cost "O(1)", flags [],
        args "",
        reply "bytes",
        tips "nondeterministic_output request_policy:all_shards response_policy:special",
        marks [REPEATS],
        run figures::doctor,
    }
    /// Lists the subcommands.
    "memory|help" {
        since "4.0.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run super::help,
    }
    /// Reports that allocator statistics are not supported.
    "memory|malloc-stats" {
        since "4.0.0", cost "O(1)", flags [],
        args "",
        reply "bytes",
        tips "nondeterministic_output request_policy:all_shards response_policy:special",
        marks [REPEATS],
        run malloc_stats,
    }
    /// Immediately frees memory that is waiting to be freed in the background.
    "memory|purge" {
        since "4.0.0", cost "O(N) where N is the number of items waiting to be freed", flags [],
        args "",
        reply "ok",
        tips "request_policy:all_shards response_policy:all_succeeded",
        marks [REPEATS],
        run purge,
    }
    /// Returns a breakdown of memory usage.
    "memory|stats" {
        since "4.0.0", cost "O(N) where N is the number of connections and databases", flags [],
        args "",
        reply "{any}",
        tips "nondeterministic_output request_policy:all_shards response_policy:special",
        marks [REPEATS],
        run figures::stats,
    }
    /// Returns how many bytes a key and its value occupy.
    "memory|usage" {
        since "4.0.0", cost "O(N) where N is the number of samples", flags [READONLY],
        args "key@RO [SAMPLES count:int]",
        reply "int?",
        marks [IGNORES_VALUES BULK],
        run usage,
    }
}

/// The default number of elements that MEMORY USAGE samples, which keeps the sampling error below 10%. Redis samples
/// five.
const SAMPLES: usize = 32;

fn usage(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let mut samples = SAMPLES;
    let mut at = 3;
    while at < args.len() {
        if !args.is(at, "samples") || at + 1 == args.len() {
            return Err(Fault::Syntax);
        }
        let count = parse_i64(args.at(at + 1)).ok_or(Fault::NotInteger)?;
        samples = usize::try_from(count).map_err(|_| Fault::Syntax)?;
        at += 2;
    }
    let db = engine.sessions.caller(call.session).db;
    let place = engine.keyspace.entry_share(db, args.at(2));
    let bytes = engine.keyspace.keys(db).peek(args.at(2)).map(|entry| place as u64 + entry.total_bytes(samples));
    match bytes {
        Some(bytes) => call.reply().int(bytes as i64),
        None => call.reply().null(),
    }
    Ok(Outcome::Done)
}

fn malloc_stats(_: &mut Engine, mut call: Call) -> Handled {
    call.reply().bulk(b"Stats not supported for the current allocator");
    Ok(Outcome::Done)
}

fn purge(engine: &mut Engine, mut call: Call) -> Handled {
    engine.keyspace.free_garbage();
    call.reply().ok();
    Ok(Outcome::Done)
}

#[cfg(test)]
mod tests;
