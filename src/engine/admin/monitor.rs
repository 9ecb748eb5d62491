//! MONITOR, which streams commands to a client as they run. Secret arguments, such as passwords, are redacted.

use crate::commands::spec::Spec;
use crate::commands::{Handled, Outcome};
use crate::engine::clients::session::{Session, address};
use crate::engine::{Call, Engine, EngineHandler, SessionId};
use crate::resp::{Args, Fault};
use std::fmt::Write;

crate::commands! {
    /// The MONITOR command.
    pub static TABLE: EngineHandler, group "server";

    /// Streams every command that the server runs to this connection.
    "monitor" {
        since "1.0.0", cost "O(1), and then O(N) for each command run, where N is the number of monitors",
        flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "ok",
        marks [STATE KEEPS NO_METHOD TAKES_OVER SESSION],
        run monitor,
    }
}

fn monitor(engine: &mut Engine, mut call: Call) -> Handled {
    let session = engine.sessions.caller(call.session);
    if session.transaction.is_some() {
        return Err(Fault::Text("ERR MONITOR isn't allowed for DENY BLOCKING client"));
    }
    // As in Redis, a second MONITOR gets no reply.
    if !std::mem::replace(&mut session.monitor, true) {
        engine.monitors.sessions.push(call.session);
        call.reply().ok();
    }
    Ok(Outcome::Done)
}

/// The replacement for a secret argument.
pub(super) const REDACTED: &[u8] = b"(redacted)";

/// Appends an argument as MONITOR shows it: quoted, with unprintable bytes escaped.
pub(in crate::engine) fn push_quoted(line: &mut String, arg: &[u8]) {
    line.push('"');
    for &byte in arg {
        match byte {
            b'\\' | b'"' => {
                line.push('\\');
                line.push(byte as char);
            }
            b'\n' => line.push_str("\\n"),
            b'\r' => line.push_str("\\r"),
            b'\t' => line.push_str("\\t"),
            0x07 => line.push_str("\\a"),
            0x08 => line.push_str("\\b"),
            b' '..=b'~' => line.push(byte as char),
            _ => {
                let _ = write!(line, "\\x{byte:02x}");
            }
        }
    }
    line.push('"');
}

/// The sessions that run MONITOR.
#[derive(Default)]
pub(in crate::engine) struct Monitors {
    sessions: Vec<SessionId>,
}

impl Monitors {
    #[inline(always)]
    pub(in crate::engine) fn is_empty(&self) -> bool {
        cfg!(not(feature = "monitoring")) || self.sessions.is_empty()
    }

    /// Ends a session's MONITOR.
    pub(in crate::engine) fn remove_session(&mut self, id: SessionId, session: &mut Session) {
        if std::mem::take(&mut session.monitor) {
            self.sessions.retain(|&monitor| monitor != id);
        }
    }
}

impl Engine {
    /// Sends a command to every monitor.
    pub(in crate::engine) fn show_monitors(&mut self, id: SessionId, spec: &Spec, args: Args, is_from_script: bool) {
        if self.monitors.is_empty() {
            return;
        }
        // An escaped byte takes up to four bytes, and the growing string can have twice the capacity that it needs.
        if !crate::memory::is_room_for(8 * args.size() + 8 * args.len()) {
            return self.monitors.sessions.clone().into_iter().for_each(|monitor| self.kill(monitor));
        }
        let Some(session) = self.sessions.get(id) else { return };
        let now = self.keyspace.now_us();
        let address = if is_from_script { "lua" } else { address(&session.address) };
        let (seconds, micros) = (now.div_euclid(1_000_000), now.rem_euclid(1_000_000));
        let mut line = format!("{seconds}.{micros:06} [{} {address}]", session.db);
        for (at, arg) in args.iter_from(0).enumerate() {
            line.push(' ');
            push_quoted(&mut line, if spec.hides(args, at) { REDACTED } else { arg });
        }
        for monitor in self.monitors.sessions.clone() {
            self.write_to(monitor, |reply| reply.simple(&line));
        }
    }
}

#[cfg(test)]
#[path = "monitor_tests.rs"]
mod tests;
