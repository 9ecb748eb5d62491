//! Runs long scripts in time slices, so that the server can still receive commands such as SCRIPT KILL.
//!
//! After each slice, control returns to the host, and the next tick continues the script. Other clients' commands wait
//! in between, and get a BUSY error after `busy-reply-threshold`. The script sees a frozen clock, and its writes are
//! still logged and replicated as one atomic group.

use super::convert::error;
use super::{Interpreter, Run, Script, Scripts};
use crate::commands::{Outcome, TimeoutReply, Wait};
use crate::engine::admin::hot_keys::Finished;
use crate::engine::clients::session::Blocked;
use crate::engine::{Engine, Metrics, SessionId, Sessions, Stopwatch};
use crate::lua;
use crate::resp::{Fault, join, lost};
use std::rc::Rc;

/// The `kind` of the wait of a client whose script is suspended.
const SCRIPT: &str = "script";

/// The errors that other clients get while a script, or a function, is running.
const BUSY: [Fault; 2] = [
    Fault::Text("BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."),
    Fault::Text("BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."),
];

/// How often the kill error is raised in a script that catches it, before the script is stopped by force.
const MAX_KILL_ERRORS: usize = 1000;

/// A running function's name, the arguments of its command, and its duration in milliseconds.
pub(super) type Running = (Rc<[u8]>, Vec<Box<[u8]>>, i64);

/// A script between two slices.
pub(super) struct Paused {
    run: Run,
    /// When the script began, in microseconds since 1970. It sees this time until it ends.
    now_us: i64,
    begun: Option<(Stopwatch, u64)>,
    is_killed: bool,
    /// The client has disconnected, so the script has a session of its own.
    is_detached: bool,
}

impl Interpreter {
    /// Suspends a script after a slice. Its client blocks until the script ends.
    pub(super) fn suspend(&mut self, run: Run, now_us: i64, begun: Option<(Stopwatch, u64)>) -> Outcome {
        self.paused = Some(Paused { run, now_us, begun, is_killed: false, is_detached: false });
        Outcome::Wait(Wait::new(SCRIPT, Vec::new(), None, TimeoutReply::Null))
    }
}

impl Scripts {
    /// The suspended script. Constant without the `scripts` feature, so that the linker drops the interpreter.
    #[inline(always)]
    fn paused(&self) -> Option<&Paused> {
        self.interpreter.as_ref().filter(|_| cfg!(feature = "scripts"))?.paused.as_ref()
    }

    fn paused_mut(&mut self) -> Option<&mut Paused> {
        self.interpreter.as_mut()?.paused.as_mut()
    }

    /// Whether a script is between two slices.
    #[inline(always)]
    pub(in crate::engine) fn is_running(&self) -> bool {
        self.paused().is_some()
    }

    /// Whether a script has run for longer than `busy-reply-threshold`.
    pub(in crate::engine) fn is_overdue(&self, now_us: i64) -> bool {
        self.paused().is_some_and(|paused| (1..=(now_us - paused.now_us) / 1000).contains(&self.busy_threshold))
    }

    /// The BUSY error for the script or function that is running.
    pub(in crate::engine) fn busy_error(&self) -> Fault {
        let [script, function] = BUSY;
        match self.paused().is_some_and(|paused| paused.run.has(Script::FUNCTION)) {
            true => function,
            false => script,
        }
    }

    /// Describes the running function, if any. Returns a BUSY error if a script from EVAL is running instead.
    pub(super) fn running_function(&self, sessions: &Sessions, now_us: i64) -> Result<Option<Running>, Fault> {
        let Some(paused) = self.paused() else { return Ok(None) };
        if !paused.run.has(Script::FUNCTION) {
            return Err(self.busy_error());
        }
        let blocked = sessions.get(paused.run.session).and_then(|session| session.blocked.as_ref());
        let command = blocked.map(|blocked| blocked.args.args().iter_from(0).map(Into::into).collect());
        let took = (now_us - paused.now_us) / 1000;
        Ok(Some((paused.run.script.name.clone(), command.unwrap_or_default(), took)))
    }

    /// SCRIPT KILL, or FUNCTION KILL with `is_function`.
    pub(super) fn kill(&mut self, is_function: bool) -> Result<(), Fault> {
        let busy = self.busy_error();
        let paused = self.paused_mut().ok_or(Fault::Text("NOTBUSY No scripts in execution right now."))?;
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

    /// Moves a script to a session of its own when its client disconnects, so that it can finish.
    pub(in crate::engine) fn leave(
        &mut self,
        sessions: &mut Sessions,
        metrics: &mut Metrics,
        id: SessionId,
        blocked: &Blocked,
        now: i64,
    ) {
        if blocked.wait.kind != SCRIPT || self.paused().is_none_or(|paused| paused.run.session != id) {
            return;
        }
        let own = sessions.open_internal(metrics, now);
        let Some(client) = sessions.get(id) else { return };
        let permissions = (client.user, client.unrestricted, client.is_read_only);
        if let Some(session) = sessions.get_mut(own) {
            (session.user, session.unrestricted, session.is_read_only) = permissions;
        }
        if let Some(paused) = self.paused_mut() {
            (paused.run.session, paused.is_detached) = (own, true);
        }
    }
}

impl Engine {
    /// Runs the next slice of the suspended script, and replies to its client if it ends.
    #[inline(never)]
    pub(in crate::engine) fn resume_script(&mut self) {
        let Some(mut scripts) = self.scripts.interpreter.take().filter(|_| cfg!(feature = "scripts")) else { return };
        let Some(mut paused) = scripts.paused.take() else {
            self.scripts.interpreter = Some(scripts);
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
            self.scripts.interpreter = Some(scripts);
            self.keyspace.set_clock(now_us);
            if self.scripts.is_overdue(now_us) {
                self.sessions.resume_paused();
            }
            return;
        }
        self.effects.end_unit(&mut self.persist, &mut self.replication);
        let id = paused.run.session;
        let resp3 = self.sessions.get(id).is_some_and(|session| session.resp3);
        let mut out = Vec::new();
        let handled = self.answer_script(&mut scripts, &paused.run, ended, &mut out, resp3);
        self.scripts.put(scripts);

        if let Err(fault) = if lost() { Err(Fault::REPLY_LOST) } else { handled } {
            out = Vec::new();
            self.refuse(id, &fault, &mut out);
            if let Some(command) = self.table.find_name(paused.run.spec.name.as_bytes()) {
                self.metrics.count_failed(command);
            }
        }
        self.keyspace.set_clock(now_us);
        let blocked = self.unblock(id);
        if let Some(Blocked { command, args, .. }) = blocked.as_ref().filter(|_| self.hot_keys.is_active()) {
            let (spec, args, begun) = (command.spec, args.args(), paused.begun);
            let finished = Finished { spec, args, begun, reply_bytes: out.len(), is_in_script: false };
            self.hot_keys.record(finished, self.keyspace.now());
        }
        if let Some((blocked, begun)) = blocked.zip(paused.begun) {
            self.metrics.end_timing(
                self.sessions.get(id),
                blocked.command,
                blocked.args.args(),
                begun,
                self.keyspace.now(),
            );
            self.metrics.count_calls(blocked.command, 1);
        }
        if paused.is_detached {
            self.close(id);
        } else if let Some(session) = self.sessions.get_mut(id) {
            // Earlier replies may still be waiting, for the store or for a slow client.
            let start = session.out.len();
            join(&mut session.out, &mut out);
            if lost() {
                drop(out);
                session.out.truncate(start);
                crate::resp::Reply::new(&mut session.out, resp3).error(&Fault::REPLY_LOST);
            }
            self.sessions.list(id);
            self.sessions.resume(id);
        }
        self.sessions.resume_paused();
        self.sessions.next_epoch();
        self.serve_waits();
        self.resume_replication();
    }
}

/// Terminates a script, even one that catches errors.
fn kill(machine: &mut lua::Machine) -> lua::Outcome {
    for _ in 0..MAX_KILL_ERRORS {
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
