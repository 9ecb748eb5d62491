//! The arguments of a command handler that needs the whole engine.

use super::session::SessionId;
use super::Engine;
use crate::commands::spec::Spec;
use crate::commands::{help, Handled, Outcome};
use crate::resp::{Args, Reply};

/// What becomes of a command that would wait.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnWait {
    /// Its session waits.
    Block,
    /// It is answered at once, as when its time is up.
    Refuse,
    /// Who runs it sees to that; it was seen when it came.
    Leave,
}

/// One run of a command with the engine's powers.
pub struct Call<'a> {
    /// Whose command it is.
    pub session: SessionId,
    /// Its arguments, the name included.
    pub args: Args<'a>,
    /// What is declared of it.
    pub spec: &'static Spec,
    pub(crate) out: &'a mut Vec<u8>,
    pub(crate) resp3: bool,
}

impl Call<'_> {
    /// Where the reply goes.
    #[inline]
    pub fn reply(&mut self) -> Reply<'_> {
        Reply::new(self.out, self.resp3)
    }
}

/// The HELP subcommand of every container command in the engine.
pub(super) fn help(engine: &mut Engine, mut call: Call) -> Handled {
    let container = call.spec.name.split('|').next().unwrap_or_default();
    let specs = engine.table.commands().iter().map(|command| command.spec);
    help::write_specs(&mut call.reply(), specs, container);
    Ok(Outcome::Done)
}
