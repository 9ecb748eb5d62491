//! The one definition of "this request may write".
//!
//! A command's declaration is not enough to decide it: a script can declare its own flags, and EXEC stands for the
//! queued commands. [`Engine::request_flags`] resolves both. As in Redis, there are two levels:
//!
//! - [`RequestFlags::may_write`]: the request might add to the replication stream. Everything that *delays* writes
//!   uses this level: CLIENT PAUSE, failover, shutdown and migration.
//! - [`RequestFlags::writes`]: the request is declared as a write. Everything that *rejects* writes uses this level:
//!   READONLY, NOREPLICAS, MISCONF and cluster routing. A script without a shebang passes these checks, and its first
//!   write command is checked instead.

use super::{Command, Engine, Session, SessionId};
use crate::commands::spec::{flags, marks, Spec};
use crate::resp::Args;

/// The command flags that apply to one request.
#[derive(Clone, Copy)]
pub(super) struct RequestFlags(u32);

impl RequestFlags {
    /// The flags of a command's declaration, without regard to any script or transaction that it runs.
    pub fn declared(spec: &Spec) -> Self {
        RequestFlags(spec.flags)
    }

    /// Whether the request is declared as a write.
    pub fn writes(self) -> bool {
        self.0 & flags::WRITE != 0
    }

    /// Whether the request might change data or add to the replication stream.
    pub fn may_write(self) -> bool {
        self.0 & (flags::WRITE | flags::MAY_REPLICATE) != 0
    }

    /// Whether the request may run on a disconnected replica that does not serve stale data.
    pub fn allows_stale(self) -> bool {
        self.0 & flags::STALE != 0
    }
}

/// Visits the commands that a request runs: the command itself and, for EXEC, the session's queue.
fn visit_request(session: Option<&Session>, command: Command, args: Args, visit: &mut dyn FnMut(&Spec, Args)) {
    visit(command.spec, args);
    let transaction = session.and_then(|session| session.transaction.as_ref());
    if let Some(transaction) = transaction.filter(|_| command.spec.name == "exec") {
        transaction.queue.iter().for_each(|(command, args)| visit(command.spec, args.args()));
    }
}

impl Engine {
    /// Returns the flags of a request, including those of its script or its queued commands.
    pub(super) fn request_flags(&self, id: SessionId, command: Command, args: Args) -> RequestFlags {
        let (mut any, mut all) = (0, u32::MAX);
        visit_request(self.sessions.get(id), command, args, &mut |spec, args| {
            let flags = self.scripts.command_flags(spec, args);
            any |= flags;
            all &= flags;
        });
        RequestFlags(any & !flags::STALE | all & flags::STALE)
    }

    /// Whether all writes of a request only delete whole keys.
    pub(super) fn only_deletes(&self, id: SessionId, command: Command, args: Args) -> bool {
        let mut all = true;
        visit_request(self.sessions.get(id), command, args, &mut |spec, args| {
            all &=
                spec.is_marked(marks::DELETES_KEYS) || !RequestFlags(self.scripts.command_flags(spec, args)).writes();
        });
        all
    }

    /// Whether a request may write a key that `matches`, or, with `or_reads`, names such a key at all.
    ///
    /// Scripts can write keys that they do not declare, and so can keyless writes such as FLUSHALL. Both count as
    /// writing every key, because stopping a script at the first such key would leave it half done.
    pub(super) fn may_write_key(
        &self,
        id: SessionId,
        command: Command,
        args: Args,
        or_reads: bool,
        matches: &dyn Fn(&[u8]) -> bool,
    ) -> bool {
        let mut found = false;
        visit_request(self.sessions.get(id), command, args, &mut |spec, args| {
            let may_write =
                RequestFlags(self.scripts.command_flags(spec, args)).may_write() && !spec.has(flags::PUBSUB);
            let mut has_keys = false;
            spec.visit_keys(args, &mut |at, _| {
                has_keys = true;
                found |= (may_write || or_reads) && matches(args.at(at));
            });
            found |= may_write && (!has_keys || spec.runs_script());
        });
        found
    }
}
