//! Dispatches a client's parsed command: looks it up, applies the admission checks, and then executes it, or queues it
//! inside MULTI.
//!
//! The admission checks in `admission.rs` cover authentication, ACLs, memory, pauses and so on. They can reject a
//! command, or postpone it, in which case the caller must submit it again. Most data commands need none of them, and
//! take a fast path that must behave exactly like the general one.

use super::admission::{Admission, Rule};
use super::call::OnWait;
use super::table::{Command, unknown};
use crate::commands::Outcome;
use crate::commands::spec::marks;
use crate::engine::clients::pause_reason::PauseReason;
use crate::engine::clients::session::{ClientRef, OwnedArgs};
use crate::engine::{Engine, Metrics, ReplyMode, SessionId, Sessions, Table};
use crate::resp::{Args, Fault, Reply, join};

/// Looks up a command when `rename-command` is in use. In-process clients keep using the original names. An HTTP
/// request can use neither name of a renamed command, because its permissions are checked by name.
#[cold]
fn find_renamed(
    sessions: &Sessions,
    metrics: &mut Metrics,
    table: &Table,
    id: SessionId,
    args: Args,
) -> Result<Command, Fault> {
    let (internal, is_request) =
        sessions.get(id).map_or((false, false), |session| (session.internal, session.is_request));
    let name = table.real_name(args.at(0)).into_owned();
    if is_request && name != args.at(0).to_ascii_lowercase() {
        return Err(unknown(args));
    }
    if internal { table.find_as(metrics, args.at(0), args) } else { table.find_as(metrics, &name, args) }
}

impl Engine {
    /// Runs a client's command and appends its reply. Returns false if the command was postponed and must be run again.
    #[inline]
    pub(in crate::engine) fn run(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        debug_assert!(self.memory.running.is_clean(), "an earlier command has left {:?}", self.memory.running);
        self.assert_residency();
        match self.table.look_up(args.at_once(0)) {
            Some(command) if self.sessions.get(id).is_some_and(|session| self.is_exempt(session, command, args)) => {
                let command = *command;
                self.run_plain(id, command, args, out);
                true
            }
            _ => {
                let has_run = self.run_with_admission(id, args, out);
                self.memory.running.end_command();
                has_run
            }
        }
    }

    /// The fast path: the equivalent of [`Engine::run_with_admission`] for a command that is exempt from admission.
    #[inline(never)]
    pub(in crate::engine) fn run_plain(&mut self, id: SessionId, command: Command, args: Args, out: &mut Vec<u8>) {
        let now = self.keyspace.now();
        let Some(session) = self.sessions.get_mut(id) else { return };
        session.active = now;
        session.commands += 1;
        session.last_command = command.spec.name;
        let client = ClientRef { session: id, client: session.client_id };
        self.sessions.set_current(Some(client));
        if command.has_key {
            self.keyspace.remember(args.at_once(1));
        }
        let outcome = self.perform(id, command, args, out);
        self.keyspace.forget();
        self.settle_changes();
        self.sessions.set_current(None);
        if let Outcome::Wait(wait) = outcome {
            self.block(id, command, args, wait);
        }
        self.serve_waits();
        self.unload_after(command.spec);
    }

    #[inline(never)]
    fn run_with_admission(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        if self.pauses.is_active() {
            self.expire_pauses();
        }
        let mut start = out.len();
        let found = if self.table.has_renames() {
            find_renamed(&self.sessions, &mut self.metrics, &self.table, id, args)
        } else {
            self.table.find_checked(&mut self.metrics, args)
        };
        if !found.as_ref().is_ok_and(|command| command.is_plain) {
            self.sessions.next_epoch();
        }
        let admitted = found.and_then(|command| {
            let command = command.for_call(args);
            let admitted = Rule::evaluate(self, id, command, args);
            if admitted.is_err() {
                self.metrics.count_rejected(command);
            }
            admitted.map(|admission| (command, admission))
        });
        if let Ok((_, Admission::Postpone)) = admitted {
            if let Some(session) = self.sessions.get_mut(id) {
                session.paused = true;
                // Admission consumed ASKING, and the next attempt needs it again.
                session.cluster_flags.asking = session.cluster_flags.asked;
            }
            return false;
        }
        let (now, limit) = (self.keyspace.now(), self.sessions.limits.input);
        let Some(session) = self.sessions.get_mut(id) else { return true };
        session.active = now;
        session.commands += 1;
        match admitted {
            Ok((command, _)) => {
                session.last_command = command.spec.name;
                let queues = session.transaction.is_some() && !command.spec.is_marked(marks::UNQUEUED);
                if queues {
                    let transaction = session.transaction.as_mut().expect("checked above");
                    // As in Redis, a transaction that will be aborted takes no more memory.
                    if !transaction.is_aborted {
                        transaction.push(command, OwnedArgs::new(args));
                    }
                    Reply::new(out, false).raw(b"+QUEUED\r\n");
                    // Queued commands count towards the query buffer limit.
                    if transaction.size() > limit {
                        self.metrics.stats.input_limit_closed += 1;
                        self.kill(id);
                    }
                } else {
                    if self.tracking.is_active() {
                        self.limit_tracking();
                        // Invalidation messages from that eviction must precede the reply.
                        if let Some(session) = self.sessions.get_mut(id) {
                            join(out, &mut session.out);
                        }
                        start = out.len();
                    }
                    self.run_requested(id, command, args, out, OnWait::Block);
                    self.serve_waits();
                    self.unload_after(command.spec);
                }
            }
            Err(fault) if args.is(0, "exec") => {
                session.transaction = None;
                self.unwatch_all(id);
                // A cluster redirection is returned unchanged, so that the client can follow it.
                let fault = if fault.is_redirection() { fault } else { exec_abort(&self.reported(fault)) };
                self.refuse(id, &fault, out);
            }
            Err(fault) => {
                if let Some(transaction) = &mut session.transaction {
                    transaction.is_aborted = true;
                }
                if is_web_request(args.at(0)) {
                    // A web page can make a browser send HTTP to this port (cross-protocol scripting). The rest of that
                    // request must not run.
                    if let Some(session) = self.sessions.get_mut(id).filter(|session| !session.internal) {
                        session.killed = true;
                        return true;
                    }
                }
                self.refuse(id, &fault, out);
            }
        }
        self.sessions.note_buffers(id);
        let Some(session) = self.sessions.get_mut(id) else { return true };
        match session.reply_mode {
            ReplyMode::On => {}
            ReplyMode::Off => out.truncate(start),
            ReplyMode::SkipNext => {
                out.truncate(start);
                session.reply_mode = ReplyMode::Skip;
            }
            ReplyMode::Skip => {
                out.truncate(start);
                session.reply_mode = ReplyMode::On;
            }
        }
        true
    }

    /// Ends the pauses that have timed out.
    #[cold]
    pub(in crate::engine) fn expire_pauses(&mut self) {
        for reason in [PauseReason::Client, PauseReason::Failover, PauseReason::Shutdown, PauseReason::Snapshot] {
            if self.pauses.has_timed_out(reason, self.keyspace.now()) {
                self.pauses.end(reason, &mut self.keyspace, &mut self.sessions, &mut self.waits, &mut self.replication);
                self.serve_waits();
            }
        }
    }
}

/// Whether a command name is the start of a line of an HTTP request, parsed as an inline command.
fn is_web_request(name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:")
}

/// The error of an EXEC that was refused before it ran.
fn exec_abort(fault: &Fault) -> Fault {
    let reason = fault.bytes();
    let reason = reason.strip_prefix(b"ERR ").unwrap_or(&reason);
    Fault::made([b"EXECABORT Transaction discarded because of: ", reason].concat())
}
