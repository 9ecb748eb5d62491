//! The way of a command: found in the table, through the gates, queued or run, and what it changed passed on.

use super::may_write::RequestFlags;
use super::table::{Command, Run};
use super::{Engine, ReplyMode, Session, SessionId};
use crate::commands::spec::{flags, marks, Spec};
use crate::commands::{Context, Handled, Outcome};
use crate::memory::missed;
use crate::resp::{is_lost, join, lost, quoted, Args, Fault, Reply, QUOTED};
use std::borrow::Cow;

/// Flags of what may leave something behind beside its reply.
const LASTING: u32 = flags::WRITE | flags::ADMIN | flags::PUBSUB | flags::NOSCRIPT | flags::BLOCKING;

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

impl Engine {
    /// The session whose command runs. Panics when it is gone: a session outlives its own command.
    #[inline]
    pub fn caller(&mut self, call: &Call) -> &mut Session {
        self.session_mut(call.session).expect("a session outlives its own command")
    }

    /// Runs a client's command: gates, reply, and everything it sets off. False when a pause holds it back: then it
    /// is to be run later, and nothing has happened.
    #[inline]
    pub(crate) fn run(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        match self.table.look_up(args.at_once(0)) {
            Some(command) if self.passes(id, command, args) => {
                let command = *command;
                self.run_plain(id, command, args, out);
                true
            }
            _ => self.run_gated(id, args, out),
        }
    }

    /// Whether a command passes all gates, as nearly every one does, by what can be told at a glance: what works on
    /// data alone, from a session whose user may do everything, that queues nothing and of which nobody wants to know.
    /// For the others [`Engine::run_gated`] says what there is to say.
    #[inline(always)]
    pub(super) fn passes(&self, id: SessionId, command: &Command, args: Args) -> bool {
        let Some(session) = self.session(id) else { return false };
        command.is_plain
            && command.spec.takes(args.len())
            && session.is_plain(self.acl.open)
            && self.is_unobserved()
            && self.memory.suffices(command, args)
            && !self.persist.refuses()
            && (!self.replication.guards || self.serves_plainly(session, command, args))
    }

    /// Whether nobody sees the commands of others or holds them up: no monitor, no tracking, no pause, no import; and
    /// whether each has its own name.
    #[inline]
    pub(crate) fn is_unobserved(&self) -> bool {
        !self.pauses.is_active && !self.is_held && self.monitors.is_empty() && !self.tracks() && self.renamed.is_none()
    }

    /// Runs a command that passes all gates: what [`Engine::run_gated`] comes to for it.
    #[inline(never)]
    pub(crate) fn run_plain(&mut self, id: SessionId, command: Command, args: Args, out: &mut Vec<u8>) {
        let now = self.keyspace.now();
        self.stats.commands += 1;
        let Some(session) = self.session_mut(id) else { return };
        session.active = now;
        session.commands += 1;
        session.last_command = command.spec.name;
        self.current = Some((id, session.client_id));
        if command.has_key {
            self.keyspace.remember(args.at_once(1));
        }
        let outcome = self.perform(id, command, args, out);
        self.keyspace.forget();
        self.settle_changes();
        self.current = None;
        if let Outcome::Wait(wait) = outcome {
            self.block(id, command, args, wait);
        }
        self.serve_waits();
    }

    #[inline(never)]
    fn run_gated(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        if self.pauses.is_active {
            self.expire_pauses();
        }
        let mut start = out.len();
        let found = if self.renamed.is_some() { self.find_renamed(id, args) } else { self.find(args) };
        if !found.as_ref().is_ok_and(|command| command.is_plain) {
            self.next_epoch();
        }
        let admitted = found.and_then(|command| {
            let admitted = self.admit(id, command, args);
            self.command_stats[command.index as usize].rejected += admitted.is_err() as u64;
            admitted.map(|()| command)
        });
        if admitted.as_ref().is_ok_and(|&command| self.postpones(id, command, args)) {
            // Admission consumed ASKING, and the next attempt needs it again.
            if let Some(session) = self.session_mut(id) {
                session.said.asking = session.said.asked;
            }
            return false;
        }
        let (now, limit) = (self.keyspace.now(), self.limits.input);
        self.stats.commands += 1;
        let Some(session) = self.session_mut(id) else { return true };
        session.active = now;
        session.commands += 1;
        match admitted {
            Ok(command) => {
                let session = self.session_mut(id).expect("checked above");
                session.last_command = command.spec.name;
                let queues = session.transaction.is_some() && !command.spec.is_marked(marks::UNQUEUED);
                if queues {
                    let transaction = session.transaction.as_mut().expect("checked above");
                    transaction.push(command, super::blocking::KeptArgs::new(args));
                    Reply::new(out, false).raw(b"+QUEUED\r\n");
                    // What is queued is input that was not worked off.
                    if transaction.size() > limit {
                        self.stats.input_limit_closed += 1;
                        self.kill(id);
                    }
                } else {
                    if self.tracks() {
                        self.limit_tracking();
                        // What that told this session comes before its reply.
                        if let Some(session) = self.session_mut(id) {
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
                    if let Some(session) = self.session_mut(id).filter(|session| !session.internal) {
                        session.killed = true;
                        return true;
                    }
                }
                self.refuse(id, &fault, out);
            }
        }
        let Some(session) = self.session_mut(id) else { return true };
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

    /// Postpones an admitted command if it must wait for a pause, a running script or a migration.
    #[inline]
    fn postpones(&mut self, id: SessionId, command: Command, args: Args) -> bool {
        self.pauses.is_active && self.waits_for_pause(id, command, args)
            || self.is_held && self.waits_for_script(id, command)
            || self.holds_keys()
                && (self.waits_for_migration(id, command, args) || self.waits_for_slots(id, command, args))
    }

    /// Answers a request for which there was no memory to read it in.
    #[cold]
    pub(super) fn refuse_unread(&mut self, id: SessionId, out: &mut Vec<u8>) {
        if let Some(transaction) = self.session_mut(id).and_then(|session| session.transaction.as_mut()) {
            transaction.spoiled = true;
        }
        self.refuse(id, &Fault::NO_MEMORY, out);
    }

    pub(crate) fn refuse(&mut self, id: SessionId, fault: &Fault, out: &mut Vec<u8>) {
        self.count_error(fault.code());
        let resp3 = self.session(id).is_some_and(|session| session.resp3);
        Reply::new(out, resp3).error(fault);
    }

    /// Finds the command that `args` name, its subcommand where it has some, and checks the arity.
    #[inline]
    pub(super) fn find(&mut self, args: Args) -> Result<Command, Fault> {
        self.find_as(args.at(0), args)
    }

    /// The same where `rename-command` gave commands other names. This program's own clients go on using the old ones. Requests over
    /// HTTP, whose rights are told by names, have neither.
    #[cold]
    fn find_renamed(&mut self, id: SessionId, args: Args) -> Result<Command, Fault> {
        let (internal, is_request) =
            self.session(id).map_or((false, false), |session| (session.internal, session.is_request));
        let name = self.real_name(args.at(0)).into_owned();
        if is_request && name != args.at(0).to_ascii_lowercase() {
            return Err(unknown(args));
        }
        if internal {
            self.find(args)
        } else {
            self.find_as(&name, args)
        }
    }

    /// What a command was called before it was renamed, in lower case; nothing where a name stands for none.
    pub(super) fn real_name<'a>(&self, name: &'a [u8]) -> Cow<'a, [u8]> {
        let Some(names) = &self.renamed else { return name.into() };
        let lower = name.to_ascii_lowercase();
        names.get(&lower).cloned().unwrap_or(lower).into()
    }

    /// `rename-command`: gives a command another name, or none at all.
    pub(super) fn rename_command(&mut self, args: &[&[u8]]) -> Result<(), String> {
        let [old, new] = args else { return Err("Bad directive or wrong number of arguments".into()) };
        let (old, new) = (old.to_ascii_lowercase(), new.to_ascii_lowercase());
        let is_command = |name: &[u8]| !name.contains(&b'|') && self.table.find_name(name).is_some();
        let renamed = self.renamed.as_ref();
        let is_known = |name: &Vec<u8>| match renamed.and_then(|names| names.get(name)) {
            Some(original) => !original.is_empty(),
            None => is_command(name),
        };
        if !is_known(&old) {
            return Err("No such command in rename-command".into());
        }
        if !new.is_empty() && is_known(&new) {
            return Err("Target command name already exists".into());
        }
        let names = self.renamed.get_or_insert_default();
        let original = names.get(&old).cloned().unwrap_or_else(|| old.clone());
        names.insert(old, Vec::new());
        if !new.is_empty() {
            names.insert(new, original);
        }
        Ok(())
    }

    #[inline]
    fn find_as(&mut self, name: &[u8], args: Args) -> Result<Command, Fault> {
        let Some(mut command) = self.table.find_name(name) else { return Err(unknown(args)) };
        // `container|sub` is a name for COMMAND INFO, not for clients.
        if command.spec.name.contains('|') {
            return Err(unknown(args));
        }
        if command.has_subcommands && args.len() > 1 {
            let sub = args.at(1);
            command = self.table.find_sub(command.spec, sub).ok_or_else(|| {
                let container = command.spec.name.to_ascii_uppercase();
                Fault::naming("ERR unknown subcommand '", quoted(sub), &format!("'. Try {container} HELP."))
            })?;
        }
        if !command.spec.takes(args.len()) || matches!(command.run, Run::Container) {
            self.command_stats[command.index as usize].rejected += 1;
            return Err(Fault::Arity(command.spec.name));
        }
        Ok(command)
    }

    /// The gates, in Redis' order.
    #[inline]
    fn admit(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        let session = self.session(id).expect("the caller is open");
        if !session.authenticated && !self.acl.open && !command.spec.has(flags::NO_AUTH) {
            return Err(Fault::Text("NOAUTH Authentication required."));
        }
        if session.transaction.is_some() && command.spec.has(flags::NO_MULTI) {
            return Err(Fault::Text("ERR Command not allowed inside a transaction"));
        }
        if !session.unrestricted {
            self.check_permission(id, command, args)?;
        }
        if self.replication.guards {
            self.check_slots(id, command, args)?;
        }
        self.check_memory(id, command, args)?;
        if self.persist.refuses() {
            self.check_store(command.spec, self.request_flags(id, command, args))?;
        }
        if self.replication.guards {
            self.check_role(self.request_flags(id, command, args))?;
        }
        let session = self.session(id).expect("the caller is open");
        if session.only_listens() {
            let name = command.spec.name;
            if !command.spec.is_marked(marks::LISTENS) {
                return Err(Fault::made(format!(
                    "ERR Can't execute '{name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
                )));
            }
        }
        if self.loader.is_some_and(|loader| loader != id) && !session.loads(command) {
            return Err(Fault::Text("LOADING Redis is loading the dataset in memory"));
        }
        if self.is_held {
            self.check_busy(id, command)?;
        }
        if session.monitor && (command.spec.has(flags::READONLY) || self.request_flags(id, command, args).may_write()) {
            return Err(Fault::Text("ERR Replica can't interact with the keyspace"));
        }
        Ok(())
    }

    /// Runs a command that passed the gates. Its reply is in `out`, unless it waits.
    pub(crate) fn perform(&mut self, id: SessionId, command: Command, args: Args, out: &mut Vec<u8>) -> Outcome {
        let start = out.len();
        let Some(session) = self.session(id) else { return Outcome::Done };
        let (db, resp3) = (session.db, session.resp3);
        self.keyspace.touches = !session.no_touch || command.spec.name == "touch";
        let begun = self.start_timing(command);
        let mut handled = self.handle(id, command, args, out, (db, resp3));
        // What lacked memory and changed nothing runs once more where there can be room.
        let lacks = match &handled {
            Err(fault) => matches!(command.run, Run::Data(_)) && fault.is_for_memory(),
            Ok(_) => is_lost() && command.spec.flags & LASTING == 0,
        };
        if lacks && self.make_piece(missed()) {
            out.truncate(start);
            lost();
            handled = self.handle(id, command, args, out, (db, resp3));
        }
        let handled = if lost() { Err(Fault::REPLY_LOST) } else { handled };
        let outcome = match handled {
            Ok(outcome) => outcome,
            Err(fault) => {
                out.truncate(start);
                self.refuse(id, &fault, out);
                self.command_stats[command.index as usize].failed += 1;
                Outcome::Done
            }
        };
        if let Some(begun) = begun.filter(|_| outcome == Outcome::Done) {
            self.end_timing(id, command, args, begun);
        }
        // A command that waits is counted when it has been served.
        self.command_stats[command.index as usize].calls += (outcome == Outcome::Done) as u64;
        if self.wants_effects() {
            let verbatim = self.keyspace.changes.dirty > 0 && command.spec.has(flags::WRITE);
            self.record(db, verbatim.then_some(args));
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
        match command.run {
            Run::Data(handler) => {
                let databases = self.keyspace.databases();
                let mut context = Context {
                    keys: self.keyspace.keys(db),
                    reply: Reply::new(out, resp3),
                    name: command.spec.name,
                    databases,
                };
                handler(&mut context, args)
            }
            Run::Power(handler) => handler(self, Call { session: id, args, spec: command.spec, out, resp3 }),
            Run::Container => Err(Fault::Syntax),
        }
    }

    /// Runs a command that passed its gates, within whatever else runs: a transaction, a script, a wait that may end, a log
    /// that is repeated. What it changed is passed on at once, and who looks on has seen it. False when it waits.
    pub(crate) fn run_inside(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        out: &mut Vec<u8>,
        on_wait: OnWait,
    ) -> bool {
        let client = self.session(id).map_or(0, |session| session.client_id);
        let outer = self.current.replace((id, client));
        // A write that is exempt from a pause must delete an expired value rather than build on it.
        self.keyspace.defers_expiry = self.pauses.is_active && !RequestFlags::declared(command.spec).writes();
        let outcome = self.perform(id, command, args, out);
        self.keyspace.defers_expiry = self.pauses.is_active;
        self.settle_changes();
        self.observe(id, command, args, on_wait == OnWait::Leave);
        self.current = outer;
        let Outcome::Wait(wait) = outcome else { return true };
        match on_wait {
            OnWait::Block => self.block(id, command, args, wait),
            OnWait::Refuse => {
                let resp3 = self.session(id).is_some_and(|session| session.resp3);
                wait.on_timeout.write_refusal(&mut Reply::new(out, resp3));
            }
            OnWait::Leave => {}
        }
        on_wait == OnWait::Refuse
    }

    /// Lets those who look on see a command that has run: monitors, unless they saw it when it began to wait, and the
    /// table of tracked keys.
    #[inline]
    fn observe(&mut self, id: SessionId, command: Command, args: Args, seen: bool) {
        if !seen && !self.monitors.is_empty() {
            self.feed_monitors(id, command, args);
        }
        if self.tracks() {
            self.remember_keys(id, command, args);
        }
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
        let (whole, flushed) = (std::mem::take(&mut changes.whole), std::mem::take(&mut changes.flushed));
        let tracks = self.tracks();
        if flushed && tracks {
            self.invalidate_all();
        }
        for (db, key) in std::mem::take(&mut self.keyspace.changes.woken) {
            self.waits.written(db, &key);
        }
        for name in std::mem::take(&mut self.keyspace.changes.touched) {
            if tracks && !whole {
                self.invalidate(&name.1);
            }
            self.waits.written(name.0, &name.1);
            if let Some(watchers) = self.watches.get(&name) {
                let is_gone = self.keyspace.find(name.0, &name.1).is_none();
                for id in watchers.clone() {
                    if let Some(session) = self.session_mut(id) {
                        // Deleting a key that had already expired at WATCH changes nothing for that client.
                        session.watch_broken |= !(is_gone && session.watched_expired.contains(&name));
                    }
                }
            }
        }
        if !self.keyspace.changes.removals.is_empty() {
            self.record(0, None);
        }
        if !self.keyspace.changes.events.is_empty() {
            let events = std::mem::take(&mut self.keyspace.changes.events);
            self.publish_events(events);
        }
    }
}

/// Repeats the client's own bytes, whatever they are.
/// Whether a command's name is how a request over HTTP looks to a parser of RESP.
fn is_web_request(name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:")
}

fn unknown(args: Args) -> Fault {
    let mut text = b"ERR unknown command '".to_vec();
    text.extend_from_slice(quoted(args.at(0)));
    text.extend_from_slice(b"', with args beginning with: ");
    let start = text.len();
    for arg in args.iter_from(1) {
        let given = text.len() - start;
        if given >= QUOTED {
            break;
        }
        text.push(b'\'');
        let arg = quoted(arg);
        text.extend_from_slice(&arg[..arg.len().min(QUOTED - given)]);
        text.extend_from_slice(b"' ");
    }
    Fault::made(text)
}

/// The error of an EXEC that was refused before it ran.
fn exec_abort(fault: &Fault) -> Fault {
    let reason = fault.bytes();
    let reason = reason.strip_prefix(b"ERR ").unwrap_or(&reason);
    Fault::made([b"EXECABORT Transaction discarded because of: ", reason].concat())
}
