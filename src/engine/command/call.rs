//! [`Call`], the argument of a command handler that needs the whole engine rather than only the keyspace. Also
//! [`OnWait`], which says what happens if a command would block, and the shared handler of the HELP subcommands.

use crate::commands::spec::Spec;
use crate::commands::{Handled, Outcome, help};
use crate::engine::Engine;
use crate::engine::clients::session::SessionId;
use crate::resp::{Args, Reply};

/// How to handle a command that would block.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnWait {
    /// Block its session.
    Block,
    /// Reply at once, as if it had timed out.
    Refuse,
    /// Leave the handling to the caller. Monitors do not see the command, because they saw its first attempt.
    Leave,
}

/// One invocation of a [`crate::engine::EngineHandler`], a handler with access to the whole engine.
pub struct Call<'a> {
    /// The calling session.
    pub session: SessionId,
    /// The arguments, including the command name.
    pub args: Args<'a>,
    /// The command's declaration.
    pub spec: &'static Spec,
    pub(crate) out: &'a mut Vec<u8>,
    pub(crate) resp3: bool,
}

impl Call<'_> {
    /// A writer for the reply.
    #[inline]
    pub fn reply(&mut self) -> Reply<'_> {
        Reply::new(self.out, self.resp3)
    }
}

/// The HELP subcommand of every container command in the engine.
pub(in crate::engine) fn help(engine: &mut Engine, mut call: Call) -> Handled {
    let container = call.spec.name.split('|').next().unwrap_or_default();
    let specs = engine.table.commands().iter().map(|command| command.spec);
    help::write_specs(&mut call.reply(), specs, container);
    Ok(Outcome::Done)
}
