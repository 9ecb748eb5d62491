//! Scripts that run for long. After a slice the host is heard, and ticks go on with the script. Nothing else runs between two
//! slices: who asks waits, and past `busy-reply-threshold` is told that the server is busy. The clock stands still for the
//! script, and its effects are one unit all the same.

use super::convert::error;
use super::{Run, Script, Scripts};
use crate::commands::spec::flags;
use crate::commands::{Outcome, TimeoutReply, Wait};
use crate::engine::blocking::Blocked;
use crate::engine::slowlog::Stopwatch;
use crate::engine::table::Command;
use crate::engine::{Engine, SessionId};
use crate::lua;
use crate::resp::{join, lost, Fault, Reply};
use std::rc::Rc;

/// The `kind` of the wait for a script's end.
const SCRIPT: &str = "script";

/// The refusals of all others, while a script runs and while a function does.
const BUSY: [Fault; 2] = [
    Fault::Text("BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."),
    Fault::Text("BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."),
];

/// Most times that an ended script is told so: it may catch an error, but not for ever.
const TOLD: usize = 1000;

/// A function that runs: its name, its command's words, and for how many milliseconds.
pub(super) type Running = (Rc<[u8]>, Vec<Box<[u8]>>, i64);

/// A script between two slices.
pub(super) struct Paused {
    run: Run,
    /// The instant at which it began, which it sees until its end: microseconds since 1970.
    now_us: i64,
    begun: Option<(Stopwatch, u64)>,
    is_killed: bool,
    /// Its client is gone: the session is its own.
    is_alone: bool,
}

impl Engine {
    /// Lets the host be heard before a script goes on; its client waits.
    pub(super) fn pause_script(&mut self, scripts: &mut Scripts, run: Run) -> Outcome {
        let now_us = self.keyspace.now_us();
        let begun = self.stopwatch().map(|stopwatch| (stopwatch, stopwatch()));
        scripts.paused = Some(Paused { run, now_us, begun, is_killed: false, is_alone: false });
        self.is_held = true;
        Outcome::Wait(Wait::new(SCRIPT, Vec::new(), None, TimeoutReply::Null))
    }

    /// The refusal of those who have to wait for the script that runs.
    pub(in crate::engine) fn busy(&self) -> Fault {
        let [script, function] = BUSY;
        match self.paused().is_some_and(|paused| paused.run.has(Script::FUNCTION)) {
            true => function,
            false => script,
        }
    }

    /// The function that runs: its name, the command that called it, and for how many milliseconds. An error while it is a script.
    pub(super) fn running_function(&self) -> Result<Option<Running>, Fault> {
        let Some(paused) = self.paused() else { return Ok(None) };
        if !paused.run.has(Script::FUNCTION) {
            return Err(self.busy());
        }
        let blocked = self.session(paused.run.session).and_then(|session| session.blocked.as_ref());
        let command = blocked.map(|blocked| blocked.args.args().iter_from(0).map(Into::into).collect());
        let took = (self.keyspace.now_us() - paused.now_us) / 1000;
        Ok(Some((paused.run.script.name.clone(), command.unwrap_or_default(), took)))
    }

    /// None in a build without scripts: so their machine is left out.
    fn paused(&self) -> Option<&Paused> {
        self.scripts.as_ref().filter(|_| cfg!(feature = "scripts"))?.paused.as_ref()
    }

    /// Whether a script is between two slices.
    pub(in crate::engine) fn is_running_script(&self) -> bool {
        self.is_held && self.paused().is_some()
    }

    /// Whether a script has run for so long that others are told.
    fn is_busy(&self) -> bool {
        self.paused().is_some_and(|paused| self.keyspace.now_us() - paused.now_us >= self.busy_threshold * 1000)
    }

    /// The gate: who asks while a script runs is refused when it has taken long, or when nothing can be sent later.
    pub(in crate::engine) fn check_busy(&self, id: SessionId, command: Command) -> Result<(), Fault> {
        let cannot_wait = self.session(id).is_some_and(|session| session.internal);
        match !command.spec.has(flags::ALLOW_BUSY) && self.is_running_script() && (cannot_wait || self.is_busy()) {
            true => Err(self.busy()),
            false => Ok(()),
        }
    }

    /// Whether a command waits for the end of a slice.
    pub(in crate::engine) fn waits_for_script(&mut self, id: SessionId, command: Command) -> bool {
        let waits = !command.spec.has(flags::ALLOW_BUSY) && self.is_running_script();
        if let Some(session) = self.session_mut(id).filter(|_| waits) {
            session.paused = true;
        }
        waits
    }

    /// SCRIPT KILL, and FUNCTION KILL where it is to be a function.
    pub(super) fn kill_script(&mut self, is_function: bool) -> Result<(), Fault> {
        let busy = self.busy();
        let paused = self.scripts.as_mut().and_then(|scripts| scripts.paused.as_mut());
        let paused = paused.ok_or(Fault::Text("NOTBUSY No scripts in execution right now."))?;
        if paused.run.has_written {
            return Err(Fault::Text(
                "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the \
                 script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.",
            ));
        }
        if paused.run.has(Script::FUNCTION) != is_function {
            return Err(busy);
        }
        paused.is_killed = true;
        Ok(())
    }

    /// Gives a script a session of its own when its client goes: what it has begun it ends.
    pub(in crate::engine) fn leave_script(&mut self, id: SessionId, blocked: &Blocked) {
        if blocked.wait.kind != SCRIPT || self.paused().is_none_or(|paused| paused.run.session != id) {
            return;
        }
        let own = self.open(true);
        let Some(client) = self.session(id) else { return };
        let (user, unrestricted) = (client.user, client.unrestricted);
        if let Some(session) = self.session_mut(own) {
            (session.user, session.unrestricted) = (user, unrestricted);
        }
        if let Some(paused) = self.scripts.as_mut().and_then(|scripts| scripts.paused.as_mut()) {
            (paused.run.session, paused.is_alone) = (own, true);
        }
    }

    /// Goes on with a script for a slice. Its client is answered when it has ended.
    pub(in crate::engine) fn go_on_with_script(&mut self) {
        let Some(mut scripts) = self.scripts.take().filter(|_| cfg!(feature = "scripts")) else { return };
        let Some(mut paused) = scripts.paused.take() else {
            self.scripts = Some(scripts);
            return;
        };
        let now_us = self.keyspace.now_us();
        self.keyspace.set_clock(paused.now_us);
        let mut ended = if paused.is_killed { kill(&mut scripts.machine) } else { lua::Outcome::OutOfSteps };
        if !paused.is_killed {
            ended = self.run_slice(&mut scripts, &mut paused.run);
        }
        if matches!(ended, lua::Outcome::OutOfSteps) && !paused.is_killed {
            scripts.paused = Some(paused);
            self.scripts = Some(scripts);
            self.keyspace.set_clock(now_us);
            if self.is_busy() {
                self.resume_paused();
            }
            return;
        }
        self.end_unit();
        let id = paused.run.session;
        let resp3 = self.session(id).is_some_and(|session| session.resp3);
        let mut out = Vec::new();
        let handled = self.answer_script(&mut scripts, &paused.run, ended, &mut Reply::new(&mut out, resp3));
        self.put_scripts(scripts);
        self.is_held = false;
        if let Err(fault) = if lost() { Err(Fault::REPLY_LOST) } else { handled } {
            out = Vec::new();
            self.refuse(id, &fault, &mut out);
        }
        self.keyspace.set_clock(now_us);
        let blocked = self.unblock(id);
        if let Some((blocked, begun)) = blocked.zip(paused.begun) {
            self.end_timing(id, blocked.command, blocked.args.args(), begun);
            self.command_stats[blocked.command.index as usize].calls += 1;
        }
        if paused.is_alone {
            self.close(id);
        } else if let Some(session) = self.session_mut(id) {
            // What others had for it meanwhile follows.
            join(&mut out, &mut session.out);
            session.out = out;
            self.list(id);
            self.resumable.push_back(id);
        }
        self.resume_paused();
        self.next_epoch();
        self.serve_waits();
        self.go_on_with_replication();
    }
}

/// Ends a program that may catch errors.
fn kill(machine: &mut lua::Machine) -> lua::Outcome {
    for _ in 0..TOLD {
        let text = error(machine, b"ERR Script killed by user with SCRIPT KILL...", false);
        machine.raise(text);
        match machine.run(1) {
            lua::Outcome::OutOfSteps | lua::Outcome::Call(_) => {}
            ended => return ended,
        }
    }
    machine.stop();
    lua::Outcome::OutOfSteps
}
