//! The one definition of "this request may write".
//!
//! A command's declaration is not enough to decide it: a script can declare its own flags, and EXEC stands for the
//! queued commands. `Scripts::request_flags` resolves both. As in Redis, there are two levels:
//!
//! - [`RequestFlags::may_write`]: the request might add to the replication stream. Everything that *delays* writes
//!   uses this level: CLIENT PAUSE, failover, shutdown and migration.
//! - [`RequestFlags::writes`]: the request is declared as a write. Everything that *rejects* writes uses this level:
//!   READONLY, NOREPLICAS, MISCONF and cluster routing. A script without a shebang passes these checks, and its first
//!   write command is checked instead.

use crate::commands::spec::{Spec, flags};
use crate::engine::{Command, Session};
use crate::resp::Args;

/// The command flags that apply to one request.
#[derive(Clone, Copy)]
pub(in crate::engine) struct RequestFlags(pub(in crate::engine) u32);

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
pub(in crate::engine) fn visit_request(
    session: Option<&Session>,
    command: Command,
    args: Args,
    visit: &mut dyn FnMut(&Spec, Args),
) {
    visit(command.spec, args);
    let transaction = session.and_then(|session| session.transaction.as_ref());
    if let Some(transaction) = transaction.filter(|_| command.spec.name == "exec") {
        transaction.queue.iter().for_each(|(command, args)| visit(command.spec, args.args()));
    }
}
