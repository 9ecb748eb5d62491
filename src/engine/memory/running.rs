//! The memory state of the running command. `crate::memory::command` has the part that the allocator must reach.
//!
//! Commands nest: a request contains a transaction, which contains a script, which calls a command. Each level declares its
//! buffers with [`Engine::holding`], which restores those of the level around it. All else belongs to the innermost command,
//! from its admission until [`Running::end_command`].

use super::rule::Levels;
use crate::engine::Engine;
use crate::memory::{is_command_reset, reset_command};

/// The bytes of buffers that no part of the engine can account for, because they are on loan to running work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Held {
    /// A session's input and output.
    pub(crate) input: usize,
    pub(in crate::engine) output: usize,
    /// The commands of a transaction that have not run yet.
    pub(in crate::engine) queue: usize,
    /// The arguments and the reply of a script's call.
    pub(in crate::engine) call: usize,
    /// The part of a stored value that has been loaded so far.
    pub(in crate::engine) partial_value: usize,
}

/// What admission and loading have found out about one command.
#[derive(Debug, Default)]
pub(in crate::engine) struct Findings {
    /// The sizes at its last shortage, if the engine may evict for it.
    pub(in crate::engine) levels: Option<Levels>,
    /// It lacks memory, and only runs to find out how much.
    pub(in crate::engine) is_measuring: bool,
    /// The growth that it has stated has passed the check for oversized values.
    pub(in crate::engine) is_growth_checked: bool,
    /// It has loaded values for which there was no room.
    pub(in crate::engine) joins_working_set: bool,
    /// The memory in use when its handler began, if there is a working set.
    pub(in crate::engine) used_at_start: usize,
}

/// The memory state of the running command, and of the levels around it.
#[derive(Debug, Default)]
pub(crate) struct Running {
    pub(crate) held: Held,
    pub(in crate::engine) findings: Findings,
}

impl Running {
    /// Follows a command that has run, or has been refused, queued or postponed.
    #[inline(always)]
    pub(in crate::engine) fn end_command(&mut self) {
        self.findings = Findings::default();
        reset_command();
    }

    /// Whether EXEC is running commands.
    pub(in crate::engine) fn is_in_transaction(&self) -> bool {
        self.held.queue > 0
    }

    /// Whether nothing is left of earlier commands. Only the buffers of the request itself may be held.
    pub(in crate::engine) fn is_clean(&self) -> bool {
        let Findings { levels, is_measuring, is_growth_checked, joins_working_set, used_at_start } = self.findings;
        let has_findings = levels.is_some() || is_measuring || is_growth_checked || joins_working_set;
        let is_holding = Held { input: 0, output: 0, ..self.held } != Held::default();
        !has_findings && used_at_start == 0 && !is_holding && is_command_reset()
    }
}

impl Engine {
    /// Runs one level of nested work, which may change the `held` buffers for as long as it lasts.
    #[inline(always)]
    pub(crate) fn holding<R>(&mut self, work: impl FnOnce(&mut Engine) -> R) -> R {
        let outer = self.memory.running.held;
        let result = work(self);
        self.memory.running.held = outer;
        result
    }
}
