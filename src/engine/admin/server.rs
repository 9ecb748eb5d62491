//! Declares the server commands. TIME and LOLWUT are implemented here, and DEBUG, INFO and SHUTDOWN in their own
//! modules.

use crate::bytes::Rng;
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine, EngineHandler, REDIS_VERSION};
use crate::resp::Fault;

crate::commands! {
    /// The server commands that need the engine.
    pub static TABLE: EngineHandler, group "server";

    /// Provides testing and debugging tools. See DEBUG HELP.
    "debug" {
        since "1.0.0", cost "Depends on the subcommand", flags [ADMIN LOADING NOSCRIPT STALE],
        args "subcommand [arg...]",
        reply "any",
        marks [NO_METHOD WHOLE_KEYSPACE],
        run super::debug::debug,
    }
    /// Returns server status and metrics, by section.
    "info" {
        since "1.0.0", cost "O(1)", flags [LOADING STALE],
        args "[section...]",
        reply "bytes",
        tips "nondeterministic_output request_policy:all_shards response_policy:special",
        also "dangerous",
        marks [REPEATS COUNTS_KEYS],
        run super::info::info,
    }
    /// Returns a drawing and the server version.
    "lolwut" {
        since "5.0.0", cost "", flags [FAST READONLY],
        args "[VERSION version:int]",
        reply "bytes",
        run lolwut,
    }
    /// Stops the server.
    "shutdown" {
        since "1.0.0", cost "O(N) when saving, where N is the number of keys, else O(1)",
        flags [ADMIN ALLOW_BUSY LOADING NO_MULTI NOSCRIPT STALE],
        args "[save-selector=(NOSAVE | SAVE)] [NOW] [FORCE] [ABORT]",
        reply "ok",
        marks [NO_METHOD],
        run super::shutdown::shutdown,
    }
    /// Returns the current Unix time as seconds and microseconds.
    "time" {
        since "2.6.0", cost "O(1)", flags [FAST LOADING STALE],
        args "",
        reply "[bytes bytes]",
        tips "nondeterministic_output",
        marks [REPEATS HARMLESS],
        run time,
    }
}

/// The side length of LOLWUT's picture, in blocks.
const PICTURE: usize = 8;

fn lolwut(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if args.is(1, "version") && args.len() > 2 {
        parse_i64(args.at(2)).ok_or(Fault::NotInteger)?;
    }
    // Draws a grid of randomly filled slots. A separate generator leaves the keyspace's random sequence unchanged.
    let mut rng = Rng::new(engine.keyspace.now() as u64);
    let mut text = String::new();
    for row in 0..PICTURE {
        for _ in 0..PICTURE * 2 {
            let full = rng.below(PICTURE) < row + 1;
            text.push_str(if full { "▓▓" } else { "░░" });
        }
        text.push('\n');
    }
    text.push_str(&format!("\nCachelet {}, compatible with Redis ver. {REDIS_VERSION}\n", env!("CARGO_PKG_VERSION")));
    call.reply().verbatim("txt", text.as_bytes());
    Ok(Outcome::Done)
}

fn time(engine: &mut Engine, mut call: Call) -> Handled {
    let now = engine.keyspace.now_us();
    let mut reply = call.reply();
    reply.array(2);
    reply.bulk_int(now.div_euclid(1_000_000));
    reply.bulk_int(now.rem_euclid(1_000_000));
    Ok(Outcome::Done)
}

#[cfg(test)]
#[path = "server_tests.rs"]
mod tests;
