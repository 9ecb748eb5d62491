//! Commands about the server itself.

use super::{Call, Engine, PowerHandler, SessionId, REDIS_VERSION};
use crate::bytes::number::parse_i64;
use crate::bytes::Rng;
use crate::commands::{help, Handled, Outcome};
use crate::resp::Fault;

crate::commands! {
    /// The server commands that need the engine.
    pub static TABLE: PowerHandler, group "server";

    /// Provides testing and debugging tools. See DEBUG HELP.
    "debug" {
        since "1.0.0", cost "Depends on the subcommand", flags [ADMIN LOADING NOSCRIPT STALE],
        args "subcommand [arg...]",
        reply "any",
        marks [NO_METHOD],
        run super::debug::debug,
    }
    /// Returns server status and metrics, by section.
    "info" {
        since "1.0.0", cost "O(1)", flags [LOADING STALE],
        args "[section...]",
        reply "bytes",
        tips "nondeterministic_output request_policy:all_shards response_policy:special",
        also "dangerous",
        marks [REPEATS],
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
        run shutdown,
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

/// HELP of every container whose subcommands live in this room.
pub(super) fn help(engine: &mut Engine, mut call: Call) -> Handled {
    let container = call.spec.name.split('|').next().unwrap_or_default();
    let specs = engine.table.commands().iter().map(|command| command.spec);
    help::write_specs(&mut call.reply(), specs, container);
    Ok(Outcome::Done)
}

/// Side of LOLWUT's picture, in blocks.
const PICTURE: usize = 8;

fn lolwut(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if args.is(1, "version") && args.len() > 2 {
        parse_i64(args.at(2)).ok_or(Fault::NotInteger)?;
    }
    // A wall of slots, some of them full: chance of its own, so that the keyspace's is left alone.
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

/// Who asked for the end, and how.
pub(crate) struct Ending {
    /// Session and client; none for a signal.
    by: Option<(SessionId, i64)>,
    /// Also where not all can be written.
    is_forced: bool,
    /// Without waiting for replicas.
    pub(super) is_at_once: bool,
}

fn shutdown(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let given = |word: &str| (1..args.len()).any(|at| args.is(at, word));
    let words = ["nosave", "save", "now", "force", "abort"];
    let known = (1..args.len()).all(|at| words.iter().any(|word| args.is(at, word)));
    let abort = given("abort");
    if !known || (abort && args.iter_from(1).any(|word| !word.eq_ignore_ascii_case(b"abort"))) {
        return Err(Fault::Syntax);
    }
    if given("nosave") && given("save") {
        return Err(Fault::Syntax);
    }
    if abort {
        if !std::mem::take(&mut engine.shutdown) {
            return Err(Fault::Text("ERR No shutdown in progress."));
        }
        engine.shutdown_saves = None;
        call.reply().ok();
        return Ok(Outcome::Done);
    }
    if engine.is_running_script() && !given("nosave") {
        return Err(engine.busy());
    }
    if given("save") && !given("force") && !engine.persist.is_attached() {
        return Err(Fault::Text("ERR Errors trying to SHUTDOWN: cannot save because persistence is disabled"));
    }
    let client = engine.caller(&call).client_id;
    // Nothing is answered: the connection ends with the server.
    engine.wish_end(given, Some((call.session, client)));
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

impl Engine {
    /// Whether a client asked for the end by SHUTDOWN. The host then drains and closes; until it has, SHUTDOWN ABORT
    /// takes the wish back.
    pub fn shutdown_requested(&self) -> bool {
        self.shutdown
    }

    fn wish_end(&mut self, given: impl Fn(&str) -> bool, by: Option<(SessionId, i64)>) {
        self.shutdown_saves = match (given("save"), given("nosave")) {
            (true, _) => Some(true),
            (_, true) => Some(false),
            _ => None,
        };
        self.shutdown = true;
        self.shutdown_by = Some(Ending { by, is_forced: given("force"), is_at_once: given("now") });
    }

    /// Asks for the end as a signal does, in the way that a parameter says.
    pub fn end_as(&mut self, parameter: &str) {
        let how = self.parameter(parameter).unwrap_or_default();
        self.wish_end(|word| how.split(|&byte| byte == b' ').any(|one| one == word.as_bytes()), None);
    }

    /// What was to be written before the end could not be: tells who said SHUTDOWN, and takes the wish back. False where
    /// it said FORCE: then the end is the end.
    pub fn refuse_shutdown(&mut self) -> bool {
        let wished = std::mem::take(&mut self.shutdown);
        let Some(Ending { by, is_forced, .. }) = self.shutdown_by.take().filter(|_| wished) else {
            self.go_on_writing();
            return true;
        };
        self.shutdown = is_forced;
        if is_forced {
            return false;
        }
        self.shutdown_saves = None;
        if let Some((id, client)) = by {
            if self.session(id).is_some_and(|session| session.client_id == client && !session.internal) {
                self.write_to(id, |reply| reply.error(&Fault::Text("ERR Errors trying to SHUTDOWN. Check logs.")));
            }
        }
        self.go_on_writing();
        true
    }
}

#[cfg(test)]
#[path = "server_tests.rs"]
mod tests;
