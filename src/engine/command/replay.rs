//! Runs commands that no client sent, without admission checks: the engine's own, and the recorded writes (effects)
//! that come from a log, a master or a slot migration.
//!
//! Nobody reads the reply, but any command can run out of memory, and the caller must know whether the data now has the
//! change. [`Replayed`] reports that, even if the reply itself did not fit.

use super::call::OnWait;
use crate::commands::spec::flags;
use crate::engine::clients::session::OwnedArgs;
use crate::engine::{Command, Engine, SessionId};
use crate::resp::{Args, Fault, lost};

/// Bytes that are reserved for the reply, so that an OOM error always fits.
const ERROR_BYTES: usize = 256;

/// The result of replaying an effect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::engine) enum Replayed<'a> {
    Applied,
    /// It was not applied for lack of memory or of a stored value, and can be replayed again. Only a script may have made some of its changes.
    NoMemory,
    /// It returned this error, which has nothing to do with memory.
    Failed(&'a [u8]),
    /// It would block.
    Blocked,
}

/// Whether an effect must leave the memory free that the writes of clients do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::engine) enum Margin {
    Kept,
    Waived,
}

impl Engine {
    /// Replays an effect whose memory has been checked. `out` is a buffer for the reply.
    pub(in crate::engine) fn replay_effect<'a>(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        out: &'a mut Vec<u8>,
        on_wait: OnWait,
        margin: Margin,
    ) -> Replayed<'a> {
        if margin == Margin::Waived {
            crate::memory::waive_margin();
        }
        out.clear();
        out.reserve(ERROR_BYTES);
        lost();
        let changes = self.persist.changes;
        if !self.run_inside(id, command, args, out, on_wait) {
            return Replayed::Blocked;
        }
        let error = out.strip_prefix(b"-").map(<[u8]>::trim_ascii_end);
        if lost() || error.is_some_and(|error| error.starts_with(&Fault::REPLY_LOST.bytes())) {
            // The missing reply may have been a refusal. A write that has counted a change was not refused.
            let is_applied = self.persist.changes != changes || !command.spec.has(flags::WRITE);
            return if is_applied { Replayed::Applied } else { Replayed::NoMemory };
        }
        // FUNCTION LOAD reports the errors of Lua.
        let is_lua_memory = |error: &[u8]| command.spec.group == "scripting" && error.ends_with(b"not enough memory");
        match error {
            None => Replayed::Applied,
            Some(error) if error.starts_with(b"OOM") || error.starts_with(b"IOERR") || is_lua_memory(error) => {
                Replayed::NoMemory
            }
            Some(error) => Replayed::Failed(error),
        }
    }

    /// Runs an internal command in a temporary session, without admission checks.
    pub(in crate::engine) fn run_internal(&mut self, words: &[&[u8]]) {
        let kept = OwnedArgs::of(words.iter().copied());
        let Ok(command) = self.table.find_checked(&mut self.metrics, kept.args()) else { return };
        let id = self.open(true);
        self.run_inside(id, command, kept.args(), &mut Vec::new(), OnWait::Refuse);
        self.close(id);
    }
}
