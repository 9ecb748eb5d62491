//! Executes a command that has passed the admission checks: calls its handler, retries it if it ran out of memory, and
//! records its metrics and its effects (the commands that replay its changes in the log and on replicas).
//!
//! Commands nest: EXEC, scripts, retries of blocked commands, replication and the replay of a log all run other
//! commands. They do so through [`Engine::run_inside`]. The handlers are reached only through the function pointers in
//! the command table, so this module need not import the modules that define them, which would be a cycle.

use super::call::{Call, OnWait};
use super::may_write::RequestFlags;
use super::table::{Command, Run};
use crate::commands::spec::{flags, marks};
use crate::commands::{Context, Handled, Outcome, Pass};
use crate::engine::acl::scope;
use crate::engine::admin::hot_keys::Finished;
use crate::engine::clients::session::ClientRef;
use crate::engine::memory::{Supply, reply_bounds};
use crate::engine::residency::TAG_FULL;
use crate::engine::{Engine, Metrics, SessionId, Table};
use crate::keyspace::{STORES_VALUES, Words};
use crate::memory::audit;
use crate::resp::{Args, Fault, REPLY_SLACK, Reply, is_lost};

/// Replaces OOM while the request may only have to wait for eviction to resume.
const EVICTION_PAUSED: Fault = Fault::Text("TRYAGAIN Memory is full, and eviction waits for a write pause to end");

impl Table {
    /// Finds the command that `args` name, or its subcommand if it has any, and checks the arity.
    #[inline]
    pub(in crate::engine) fn find_checked(&self, metrics: &mut Metrics, args: Args) -> Result<Command, Fault> {
        self.find_as(metrics, args.at(0), args)
    }

    /// Like [`Table::find_checked`], for an effect in the log.
    pub(in crate::engine) fn find_effect(&self, metrics: &mut Metrics, args: Args) -> Result<Command, Fault> {
        Table::logged_only(args).map_or_else(|| self.find_checked(metrics, args), Ok)
    }

    /// Like [`Table::find_checked`], for a command that goes by `name`.
    #[inline]
    pub(super) fn find_as(&self, metrics: &mut Metrics, name: &[u8], args: Args) -> Result<Command, Fault> {
        let command = self.resolve(name, args)?;
        if !command.spec.takes(args.len()) || matches!(command.run, Run::Container) {
            metrics.count_rejected(command);
            return Err(Fault::Arity(command.spec.name));
        }
        Ok(command)
    }
}

impl Engine {
    /// [`Engine::run_inside`] for a command that a client or its script has requested, which counts for HOTKEYS.
    #[inline(always)]
    pub(in crate::engine) fn run_requested(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        out: &mut Vec<u8>,
        on_wait: OnWait,
    ) -> bool {
        if self.hot_keys.is_active() {
            return self.run_measured(id, command, args, out, on_wait);
        }
        self.run_inside(id, command, args, out, on_wait)
    }

    #[cold]
    #[inline(never)]
    fn run_measured(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        out: &mut Vec<u8>,
        on_wait: OnWait,
    ) -> bool {
        let spec = command.spec;
        let start = out.len();
        let is_in_script = self.scripts.is_executing();
        let begun = self.hot_keys.begin(spec, args, self.metrics.stopwatch());
        let has_finished = self.run_inside(id, command, args, out, on_wait);
        if has_finished && !spec.is_marked(marks::EXPORTS) {
            let reply_bytes = out.len().saturating_sub(start);
            self.hot_keys.record(Finished { spec, args, begun, reply_bytes, is_in_script }, self.keyspace.now());
        }
        if !self.hot_keys.is_active() {
            // The host may use its read cache again.
            self.sessions.next_epoch();
        }
        has_finished
    }

    /// The entry point for running one command inside another, or on behalf of the engine. It passes the changes on at
    /// once, and shows the command to monitors. The caller is responsible for admission. Returns false if the command blocks.
    pub(in crate::engine) fn run_inside(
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
        self.settle_changes();
        // Monitors saw a retried command when it first blocked.
        if on_wait != OnWait::Leave
            && !self.monitors.is_empty()
            && command.spec.flags & (flags::SKIP_MONITOR | flags::ADMIN) == 0
        {
            self.show_monitors(id, command.spec, args, self.scripts.is_executing());
        }
        if self.tracking.is_active()
            && let Some(session) = self.sessions.get_mut(id)
        {
            self.tracking.remember_keys(id, session, command, args, &self.memory);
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

    /// Runs an admitted command, and records its metrics and effects. Appends the reply to `out`, unless the command
    /// blocks.
    pub(crate) fn perform(&mut self, id: SessionId, command: Command, args: Args, out: &mut Vec<u8>) -> Outcome {
        let start = out.len();
        let Some(session) = self.sessions.get(id) else { return Outcome::Done };
        let (db, resp3) = (session.db, self.scripts.replies_in_resp3(session));
        let caller = (db, resp3, session.scope().is_some());
        self.keyspace.touches = !session.no_touch || command.spec.name == "touch";
        let begun = self.metrics.start_timing(command);
        let mut handled = self.handle(id, command, args, out, caller);
        if handled.is_err() || is_lost() {
            let again = &mut |engine: &mut Engine, out: &mut Vec<u8>| engine.handle(id, command, args, out, caller);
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
        // A command that waits is counted when it has been served.
        self.metrics.count_calls(command, (outcome == Outcome::Done) as u64);
        let is_storing = self.keyspace.stored.is_active();
        if is_storing {
            self.memory.note_use(&self.keyspace, command.spec, args);
        }
        self.memory.running.end_command();
        let muted = if is_storing { self.end_use_of_values(id, db, command, args) } else { None };
        if let Some(set) = self.keyspace.changes.set_effect.take() {
            set.with_words(args, |words| self.record(db, Some(words), false));
        } else if let Some(effect) = self.keyspace.changes.spliced_effect.take() {
            self.record(db, Some(Words::Spliced(&effect, &args)), false);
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
        audit::end(command.spec.name);
        if let Some(muted) = muted {
            self.effects.mute(muted);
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
        (db, resp3, is_scoped): (usize, bool, bool),
    ) -> Handled {
        if self.persist.on_demand.is_some() || self.keyspace.stored.is_active() || self.expiry.may_defer() {
            self.load_and_admit((id, db), command, args)?;
        }
        match command.run {
            Run::Data(handler) => {
                audit::begin(|| self.memory.usage());
                let databases = self.keyspace.databases();
                let is_repeated = self.keyspace.is_repeated();
                let is_measuring = std::mem::take(&mut self.memory.running.findings.is_measuring);
                let room = &mut Supply {
                    memory: &self.memory,
                    persist: &mut self.persist,
                    replication: &mut self.replication,
                    effects: &self.effects,
                    is_repeated,
                    request_bytes: args.size(),
                    is_measuring,
                };
                let start = out.len();
                // A handler can ask for a little more space than it uses.
                let max_length = if is_scoped {
                    start + scope::MAX_REPLY + REPLY_SLACK
                } else if self.keyspace.stored.may_have_parts() {
                    // A range can be far larger than memory, and must not be read to its end.
                    self.memory.capacity()
                } else {
                    usize::MAX
                };
                let mut context = Context {
                    keys: self.keyspace.keys(db),
                    reply: Reply::new(out, resp3)
                        .unread_if(is_repeated)
                        .within(reply_bounds(command, args))
                        .up_to(max_length),
                    room,
                    pass: if is_measuring { Pass::Measure } else { Pass::Execute },
                    name: command.spec.name,
                    databases,
                    in_script: self.scripts.is_executing(),
                };
                let handled = handler(&mut context, args);
                if audit::IS_ON && (handled.is_err() || is_lost()) {
                    audit::end(command.spec.name);
                }
                if STORES_VALUES && !self.keyspace.changes.unfolded.is_empty() {
                    self.log_unfolded(args);
                }
                match handled {
                    handled if is_scoped => scope::limit_reply(handled, out, start),
                    handled => handled,
                }
            }
            Run::Engine(handler) => handler(self, Call { session: id, args, spec: command.spec, out, resp3 }),
            Run::Container => Err(Fault::Syntax),
        }
    }

    pub(in crate::engine) fn refuse(&mut self, id: SessionId, fault: &Fault, out: &mut Vec<u8>) {
        // A made message can quote a huge argument, for whose copy there may be no memory.
        let reported = (!matches!(fault, Fault::Made(_))).then(|| self.reported(fault.clone()));
        let fault = reported.as_ref().unwrap_or(fault);
        let paused = EVICTION_PAUSED;
        let fault = if self.is_eviction_paused() && fault.is_out_of_memory() { &paused } else { fault };
        let tag_full = Fault::Text(TAG_FULL);
        let fault = if fault.is_out_of_memory()
            && !self.keyspace.stored.is_full()
            && self.memory.has_full_directory(&self.keyspace)
        {
            &tag_full
        } else {
            fault
        };
        self.metrics.count_error(fault.code());
        let resp3 = self.sessions.get(id).is_some_and(|session| session.resp3);
        Reply::new(out, resp3).error(fault);
    }
}
