//! Runs a command: looks it up, admits it, queues or executes it, and propagates its changes.

use super::admission::Admission;
use super::call::{Call, OnWait};
use super::may_write::RequestFlags;
use super::memory::{reply_bounds, Supply};
use super::session::{ClientRef, KeptArgs};
use super::table::{unknown, Command, Run};
use super::{Engine, Metrics, ReplyMode, SessionId, Sessions, Table};
use crate::commands::spec::{flags, marks};
use crate::commands::{Context, Handled, Outcome};
use crate::keyspace::Words;
use crate::memory::{promise, waive_margin};
use crate::resp::{is_lost, join, Args, Fault, Reply};

/// Replaces OOM while the request may only have to wait for eviction to resume.
const EVICTION_PAUSED: Fault = Fault::Text("TRYAGAIN Memory is full, and eviction waits for a write pause to end");

#[inline]
fn find_as(metrics: &mut Metrics, table: &Table, name: &[u8], args: Args) -> Result<Command, Fault> {
    let command = table.resolve(name, args)?;
    if !command.spec.takes(args.len()) || matches!(command.run, Run::Container) {
        metrics.count_rejected(command);
        return Err(Fault::Arity(command.spec.name));
    }
    Ok(command)
}

/// The same where `rename-command` gave commands other names. This program's own clients go on using the old ones. Requests over
/// HTTP, whose rights are told by names, have neither.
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
    if internal {
        find_as(metrics, table, args.at(0), args)
    } else {
        find_as(metrics, table, &name, args)
    }
}

impl Engine {
    /// Runs a client's command and appends its reply. Returns false if the command was postponed and must be run again.
    #[inline]
    pub(super) fn run(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        match self.table.look_up(args.at_once(0)) {
            Some(command) if self.sessions.get(id).is_some_and(|session| self.is_exempt(session, command, args)) => {
                let command = *command;
                self.run_plain(id, command, args, out);
                true
            }
            _ => self.run_gated(id, args, out),
        }
    }

    /// The fast path: what [`Engine::run_gated`] amounts to for a command that is exempt from admission.
    #[inline(never)]
    pub(super) fn run_plain(&mut self, id: SessionId, command: Command, args: Args, out: &mut Vec<u8>) {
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
    }

    #[inline(never)]
    fn run_gated(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        if self.pauses.is_active() {
            self.expire_pauses();
        }
        let mut start = out.len();
        let found = if self.table.has_renames() {
            find_renamed(&self.sessions, &mut self.metrics, &self.table, id, args)
        } else {
            self.find(args)
        };
        if !found.as_ref().is_ok_and(|command| command.is_plain) {
            self.sessions.next_epoch();
        }
        let admitted = found.and_then(|command| {
            let admitted = self.admit(id, command, args);
            if admitted.is_err() {
                self.metrics.count_rejected(command);
            }
            admitted.map(|admission| (command, admission))
        });
        if let Ok((_, Admission::Postpone)) = admitted {
            if let Some(session) = self.sessions.get_mut(id) {
                session.paused = true;
                // Admission consumed ASKING, and the next attempt needs it again.
                session.said.asking = session.said.asked;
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
                    if !transaction.spoiled {
                        transaction.push(command, KeptArgs::new(args));
                    }
                    Reply::new(out, false).raw(b"+QUEUED\r\n");
                    // What is queued is input that was not worked off.
                    if transaction.size() > limit {
                        self.metrics.stats.input_limit_closed += 1;
                        self.kill(id);
                    }
                } else {
                    if self.tracking.is_active() {
                        self.limit_tracking();
                        // What that told this session comes before its reply.
                        if let Some(session) = self.sessions.get_mut(id) {
                            join(out, &mut session.out);
                        }
                        start = out.len();
                    }
                    self.run_inside(id, command, args, out, OnWait::Block);
                    self.serve_waits();
                }
            }
            Err(fault) if args.is(0, "exec") => {
                session.transaction = None;
                self.unwatch_all(id);
                // Who has to go elsewhere is told where.
                let fault = if fault.is_redirection() { fault } else { exec_abort(&fault) };
                self.refuse(id, &fault, out);
            }
            Err(fault) => {
                if let Some(transaction) = &mut session.transaction {
                    transaction.spoiled = true;
                }
                if is_web_request(args.at(0)) {
                    // A web page makes a browser talk to this port: what follows in the request must not be run.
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

    pub(super) fn refuse(&mut self, id: SessionId, fault: &Fault, out: &mut Vec<u8>) {
        let paused = EVICTION_PAUSED;
        let fault = if self.is_eviction_paused() && fault.is_for_memory() { &paused } else { fault };
        self.metrics.count_error(fault.code());
        let resp3 = self.sessions.get(id).is_some_and(|session| session.resp3);
        Reply::new(out, resp3).error(fault);
    }

    /// Finds the command that `args` name, its subcommand where it has some, and checks the arity.
    #[inline]
    pub(super) fn find(&mut self, args: Args) -> Result<Command, Fault> {
        find_as(&mut self.metrics, &self.table, args.at(0), args)
    }

    /// Runs a command that passed the gates. Its reply is in `out`, unless it waits.
    pub(crate) fn perform(&mut self, id: SessionId, command: Command, args: Args, out: &mut Vec<u8>) -> Outcome {
        let start = out.len();
        let Some(session) = self.sessions.get(id) else { return Outcome::Done };
        let (db, resp3) = (session.db, self.scripts.replies_in_resp3(session));
        self.keyspace.touches = !session.no_touch || command.spec.name == "touch";
        let begun = self.metrics.start_timing(command);
        let mut handled = self.handle(id, command, args, out, (db, resp3));
        if handled.is_err() || is_lost() {
            let again =
                &mut |engine: &mut Engine, out: &mut Vec<u8>| engine.handle(id, command, args, out, (db, resp3));
            handled = self.recover_from_shortage((id, command, args), (out, start), handled, again);
        }
        let has_succeeded = handled.is_ok();
        let outcome = match handled {
            Ok(outcome) => outcome,
            Err(fault) => {
                out.truncate(start);
                self.refuse(id, &fault, out);
                self.metrics.count_failed(command);
                Outcome::Done
            }
        };
        if let Some(begun) = begun.filter(|_| outcome == Outcome::Done) {
            self.metrics.end_timing(self.sessions.get(id), command, args, begun, self.keyspace.now());
        }
        promise(0);
        crate::memory::note_list(0, 0);
        // A command that waits is counted when it has been served.
        self.metrics.count_calls(command, (outcome == Outcome::Done) as u64);
        if let Some(set) = self.keyspace.changes.set_effect.take() {
            set.with_words(args, |words| self.record(db, Some(words), false));
        } else if command.spec.is_marked(marks::DELETES_KEYS) && has_succeeded && self.persist.may_drop_deletions() {
            // The store may still have a key that memory does not, so the deletion is logged in any case.
            self.record(db, Some(Words::Given(args)), true);
            self.persist.review_deletion(&self.keyspace);
        } else if self.effects.has_readers(&self.persist, &self.replication) {
            // Flushing an empty database changes nothing here, but a writable replica may have keys of its own.
            let changes = &self.keyspace.changes;
            let verbatim =
                (changes.dirty > 0 || changes.whole && self.replication.writes()) && command.spec.has(flags::WRITE);
            self.record(db, verbatim.then_some(Words::Given(args)), false);
        }
        outcome
    }

    /// Calls a command's handler.
    #[inline(always)]
    fn handle(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        out: &mut Vec<u8>,
        (db, resp3): (usize, bool),
    ) -> Handled {
        if self.persist.on_demand.is_some() {
            self.load_for(db, command, args)?;
            self.loading.collect_reads(&mut self.keyspace, &mut self.persist, db, command, args);
        }
        if self.expiry.may_defer() {
            self.remove_expired_for(db, command, args);
        }
        match command.run {
            Run::Data(handler) => {
                let databases = self.keyspace.databases();
                let is_repeated = self.keyspace.is_repeated();
                let is_measuring = std::mem::take(&mut self.memory.is_measuring);
                let room = &mut Supply {
                    memory: &self.memory,
                    persist: &mut self.persist,
                    replication: &mut self.replication,
                    effects: &self.effects,
                    is_repeated,
                    has_policy: self.keyspace.policy().order.is_some(),
                    is_measuring,
                };
                let mut context = Context {
                    keys: self.keyspace.keys(db),
                    reply: Reply::new(out, resp3).unread_if(is_repeated).within(reply_bounds(command, args)),
                    room,
                    name: command.spec.name,
                    databases,
                    in_script: self.scripts.is_executing(),
                };
                handler(&mut context, args)
            }
            Run::Power(handler) => handler(self, Call { session: id, args, spec: command.spec, out, resp3 }),
            Run::Container => Err(Fault::Syntax),
        }
    }

    /// Runs a command that passed its gates, within whatever else runs: a transaction, a script, a wait that may end, a log
    /// that is repeated. What it changed is passed on at once, and who looks on has seen it. False when it waits.
    pub(super) fn run_inside(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        out: &mut Vec<u8>,
        on_wait: OnWait,
    ) -> bool {
        let client = self.sessions.get(id).map_or(0, |session| session.client_id);
        let outer = self.sessions.set_current(Some(ClientRef { session: id, client }));
        // A write that is exempt from a pause must delete an expired value rather than build on it.
        // A read during a recovery must not delete one, because that would be neither logged nor counted as a change.
        let is_frozen = self.pauses.is_active() || self.loading.serves_early();
        self.keyspace.defers_expiry = is_frozen && !RequestFlags::declared(command.spec).writes();
        let outcome = self.perform(id, command, args, out);
        self.keyspace.defers_expiry = self.pauses.is_active();
        waive_margin(false);
        self.settle_changes();
        // Monitors saw a retried command when it first blocked.
        if on_wait != OnWait::Leave
            && !self.monitors.is_empty()
            && command.spec.flags & (flags::SKIP_MONITOR | flags::ADMIN) == 0
        {
            self.show_monitors(id, command.spec, args, self.scripts.is_executing());
        }
        if self.tracking.is_active() {
            if let Some(session) = self.sessions.get_mut(id) {
                self.tracking.remember_keys(id, session, command, args, &self.memory);
            }
        }
        self.sessions.set_current(outer);
        let Outcome::Wait(wait) = outcome else { return true };
        match on_wait {
            OnWait::Block => self.block(id, command, args, wait),
            OnWait::Refuse => {
                let resp3 = self.sessions.get(id).is_some_and(|session| self.scripts.replies_in_resp3(session));
                wait.on_timeout.write_refusal(&mut Reply::new(out, resp3));
            }
            OnWait::Leave => self.waits.next_retry = wait.retry_at,
        }
        on_wait == OnWait::Refuse
    }

    /// Runs a command of the engine's own, without admission checks.
    pub(super) fn run_here(&mut self, words: &[&[u8]]) {
        let kept = KeptArgs::of(words.iter().copied());
        let Ok(command) = self.find(kept.args()) else { return };
        let id = self.open(true);
        self.run_inside(id, command, kept.args(), &mut Vec::new(), OnWait::Refuse);
        self.close(id);
    }

    /// Passes on what was changed: to those who watch, to those who wait, to those who listen.
    #[inline(always)]
    pub(crate) fn settle_changes(&mut self) {
        let changes = &mut self.keyspace.changes;
        self.persist.changes += changes.dirty;
        changes.dirty = 0;
        let quiet = changes.touched.is_empty() && changes.woken.is_empty() && !changes.whole;
        if quiet && changes.events.is_empty() && changes.removals.is_empty() {
            return;
        }
        self.settle_recorded();
    }

    #[cold]
    #[inline(never)]
    fn settle_recorded(&mut self) {
        let changes = &mut self.keyspace.changes;
        (changes.eviction_bytes, changes.removed_bytes) = (0, 0);
        let whole = std::mem::take(&mut changes.whole);
        if let Some(state) = self.persist.on_demand.as_mut().filter(|_| whole) {
            state.count_flush(&mut self.keyspace);
            self.memory.count_unloaded(&self.persist);
        }
        let tracks = self.tracking.is_active();
        if whole && tracks {
            self.invalidate_all();
        }
        if std::mem::take(&mut self.keyspace.changes.touches_all) {
            self.waits.wake_all();
            self.watches.break_all(&mut self.sessions);
        }
        for (db, key) in std::mem::take(&mut self.keyspace.changes.woken) {
            self.waits.written(db, &key);
        }
        for name in std::mem::take(&mut self.keyspace.changes.touched) {
            if tracks && !whole {
                self.invalidate(&name.1);
            }
            self.waits.written(name.0, &name.1);
            self.watches.key_changed(name.0, &name.1, &self.keyspace, &mut self.sessions);
        }
        if !self.keyspace.changes.removals.is_empty() {
            self.record(0, None, false);
        }
        if !self.keyspace.changes.events.is_empty() {
            let events = std::mem::take(&mut self.keyspace.changes.events);
            self.publish_events(events);
        }
    }
}

/// Whether a command's name is how a request over HTTP looks to a parser of RESP.
fn is_web_request(name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:")
}

/// The error of an EXEC that was refused before it ran.
fn exec_abort(fault: &Fault) -> Fault {
    let reason = fault.bytes();
    let reason = reason.strip_prefix(b"ERR ").unwrap_or(&reason);
    Fault::made([b"EXECABORT Transaction discarded because of: ", reason].concat())
}
