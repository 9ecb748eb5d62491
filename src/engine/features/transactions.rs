//! Transactions: MULTI, EXEC, DISCARD, WATCH and UNWATCH, and the table of watched keys.
//!
//! `command/dispatch.rs` queues the commands after MULTI. EXEC runs them, unless one could not be queued or a watched key has
//! changed, and their writes are logged and replicated as one atomic group.

use super::read_replies::ReadReplies;
use crate::commands::spec::flags;
use crate::commands::{Handled, Outcome};
use crate::engine::clients::session::{Session, Sessions, Transaction, registration_bytes};
use crate::engine::command::buffers::has_room_for_reply;
use crate::engine::command::call::OnWait;
use crate::engine::command::table::{Command, Run};
use crate::engine::residency::KeyUse;
use crate::engine::{Call, Engine, EngineHandler, SessionId};
use crate::keyspace::Keyspace;
use crate::memory::{Mover, Relocate, is_room_for};
use crate::resp::{Args, Fault, REPLY_SLACK, Span, lost};
use crate::structures::dict::{Dict, Keyed};
use crate::structures::paged_map::PagedMap;

crate::commands! {
    /// The transaction commands.
    pub static TABLE: EngineHandler, group "transactions";

    /// Opens a transaction: the commands that follow are queued until EXEC.
    "multi" {
        since "1.2.0", cost "O(1)", flags [FAST LOADING NOSCRIPT STALE ALLOW_BUSY],
        args "",
        reply "ok",
        marks [STATE UNQUEUED NO_METHOD REPEATS HARMLESS],
        run multi,
    }
    /// Runs the queued commands atomically, unless a watched key was modified.
    "exec" {
        since "1.2.0", cost "Depends on commands in the transaction", flags [LOADING NOSCRIPT STALE SKIP_SLOWLOG],
        args "",
        reply "[any]?",
        marks [STATE UNQUEUED NO_METHOD HARMLESS],
        run exec,
    }
    /// Discards the queued commands and unwatches all keys.
    "discard" {
        since "2.0.0", cost "O(N), when N is the number of queued commands", flags [FAST LOADING NOSCRIPT STALE ALLOW_BUSY],
        args "",
        reply "ok",
        marks [STATE UNQUEUED NO_METHOD REPEATS HARMLESS],
        run discard,
    }
    /// Aborts the next EXEC if any of the given keys is modified.
    "watch" {
        since "2.2.0", cost "O(1) for every key.", flags [FAST LOADING NOSCRIPT STALE ALLOW_BUSY],
        args "key@RO...",
        reply "ok",
        marks [STATE KEEPS UNQUEUED SESSION REPEATS IGNORES_VALUES],
        run watch,
    }
    /// Unwatches all keys.
    "unwatch" {
        since "2.2.0", cost "O(1)", flags [FAST LOADING NOSCRIPT STALE ALLOW_BUSY],
        args "",
        reply "ok",
        marks [STATE SESSION REPEATS],
        run unwatch,
    }
}

fn multi(engine: &mut Engine, mut call: Call) -> Handled {
    let session = engine.sessions.caller(call.session);
    if session.transaction.is_some() {
        return Err(Fault::Text("ERR MULTI calls can not be nested"));
    }
    session.transaction = Some(Transaction::default());
    call.reply().ok();
    Ok(Outcome::Done)
}

fn discard(engine: &mut Engine, mut call: Call) -> Handled {
    if engine.sessions.caller(call.session).transaction.take().is_none() {
        return Err(Fault::Text("ERR DISCARD without MULTI"));
    }
    engine.unwatch_all(call.session);
    call.reply().ok();
    Ok(Outcome::Done)
}

fn watch(engine: &mut Engine, mut call: Call) -> Handled {
    if engine.sessions.caller(call.session).transaction.is_some() {
        return Err(Fault::Text("ERR WATCH inside MULTI is not allowed"));
    }
    let db = engine.sessions.caller(call.session).db;
    // Admission has checked memory only for the length of the keys, but watching a short key takes many times that.
    if !is_room_for(call.args.iter_from(1).map(registration_bytes).fold(0, usize::saturating_add)) {
        return Err(Fault::NO_MEMORY);
    }
    engine.watches.seed = engine.keyspace.seed;
    for key in call.args.iter_from(1) {
        // An expired key that is still in memory counts as deleted, so its later removal does not abort the
        // transaction.
        let is_hidden = engine.keyspace.keys(db).expire_or_hide(key);
        engine.settle_changes();
        let session = engine.sessions.get_mut(call.session).expect("the caller is open");
        engine.watches.add(call.session, session, (db, key.into()), is_hidden);
    }
    engine.refresh_listeners();
    call.reply().ok();
    Ok(Outcome::Done)
}

fn unwatch(engine: &mut Engine, mut call: Call) -> Handled {
    engine.unwatch_all(call.session);
    call.reply().ok();
    Ok(Outcome::Done)
}

fn exec(engine: &mut Engine, mut call: Call) -> Handled {
    let Some(transaction) = engine.sessions.caller(call.session).transaction.take() else {
        return Err(Fault::Text("ERR EXEC without MULTI"));
    };
    let running = transaction.queue.len();
    // A watched key that has expired meanwhile counts as written.
    let watched = std::mem::take(&mut engine.sessions.caller(call.session).watched);
    let has_expired = watched.iter().any(|(db, key)| {
        engine.load_for_key(*db, key, KeyUse::Lookup).is_err()
            || engine.keyspace.keys(*db).expire_or_hide(key) && !engine.watches.was_expired(call.session, *db, key)
    });
    let session = engine.sessions.caller(call.session);
    session.watched = watched;
    session.watch_broken |= has_expired;
    engine.settle_changes();
    let broken = engine.sessions.caller(call.session).watch_broken;
    engine.unwatch_all(call.session);
    if transaction.is_aborted {
        return Err(Fault::Text("EXECABORT Transaction discarded because of previous errors."));
    }
    if broken {
        call.reply().null_array();
        return Ok(Outcome::Done);
    }
    let start = call.out.len();
    call.reply().array(running);
    engine.sessions.caller(call.session).transaction = Some(Transaction::executing(running));
    engine.effects.begin_unit();
    let is_incomplete = engine.holding(|engine| !engine.run_queue(call.session, transaction, call.out, start));
    engine.effects.end_unit(&mut engine.persist, &mut engine.replication);
    if let Some(session) = engine.sessions.get_mut(call.session) {
        session.transaction = None;
    }
    if is_incomplete {
        return Err(Fault::Text("OOM the transaction has run, but its replies do not fit in memory"));
    }
    Ok(Outcome::Done)
}

impl Engine {
    /// Runs the commands of a transaction, whose reply begins at `start`. Returns false if that reply is incomplete.
    fn run_queue(&mut self, id: SessionId, transaction: Transaction, out: &mut Vec<u8>, start: usize) -> bool {
        self.memory.running.held.queue = transaction.heap_bytes();
        self.sessions.note_buffers(id);
        let mut reads = ReadReplies::default();
        let mut is_incomplete = false;
        // Each command is freed once it has run, which makes up for values that exceed their estimates.
        for (command, args) in transaction.queue {
            self.run_queued(id, command, args.args(), out, &mut reads);
            // If not even an error has fitted, the later replies would be taken for those of other commands.
            is_incomplete |= lost();
            if is_incomplete {
                reads = ReadReplies::default();
                out.truncate(start);
                out.shrink_to(start + REPLY_SLACK);
            }
            self.memory.running.held.queue -= args.size() + args.args().len() * size_of::<Span>();
        }
        !is_incomplete
    }

    /// Runs one command of a transaction. If a write lacks the memory that earlier replies hold, they give way.
    fn run_queued(&mut self, id: SessionId, command: Command, args: Args, out: &mut Vec<u8>, reads: &mut ReadReplies) {
        let mut has_trimmed = false;
        loop {
            self.memory.running.held.output = out.capacity();
            if !has_room_for_reply(out) && !self.grow_output(out) && !reads.is_empty() {
                reads.give_up_some(out);
                continue;
            }
            let start = out.len();
            let changes = self.persist.changes;
            let permitted = self.acl.check_queued(&mut self.sessions, id, command, args, self.keyspace.now());
            let admitted = permitted.and_then(|()| self.check_room(id, command, args));
            match &admitted {
                Ok(()) => _ = self.run_requested(id, command, args, out, OnWait::Refuse),
                Err(fault) => self.refuse(id, fault, out),
            }
            let is_data = matches!(command.run, Run::Data(_));
            let is_unchanged = self.persist.changes == changes;
            if command.spec.has(flags::READONLY) || command.spec.runs_script() && admitted.is_ok() && is_unchanged {
                return reads.note(start..out.len());
            }
            let may_repeat = !reads.is_empty() && (admitted.is_err() || is_data && is_unchanged);
            let is_refused = out.get(start..start + 4) == Some(b"-OOM");
            if !(may_repeat && is_refused && self.memory.is_crowded_by(out.capacity())) {
                return;
            }
            lost();
            out.truncate(start);
            // Unused capacity goes first.
            if std::mem::replace(&mut has_trimmed, true) {
                reads.give_up_some(out);
            }
            out.shrink_to(out.len() + REPLY_SLACK);
        }
    }
}

/// A key name that at least one session watches, in any database.
struct WatchedKey {
    name: Box<[u8]>,
    /// For each database and session, whether the key had expired at WATCH but could not be deleted, during a pause or
    /// on a replica.
    watchers: Vec<(usize, PagedMap<SessionId, bool>)>,
}

impl Keyed for WatchedKey {
    fn key(&self) -> &[u8] {
        &self.name
    }
}

/// The sessions that WATCH each key. Mirrors the `watched` list of each session. Only WATCH copies a name.
#[derive(Default)]
pub(in crate::engine) struct Watches {
    /// Created on first use, because the seed may not be known when the engine is created.
    keys: Option<Dict<WatchedKey>>,
    /// The number of watched keys. A name counts once for each database.
    len: usize,
    /// The sum of every session's `watched_bytes`.
    bytes: usize,
    seed: u64,
}

impl Relocate for WatchedKey {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.bytes(&mut self.name);
        mover.vector(&mut self.watchers);
        self.watchers.iter_mut().for_each(|(_, sessions)| sessions.relocate_entries(mover));
    }
}

impl Relocate for Watches {
    fn relocate(&mut self, mover: &mut Mover) {
        self.keys.iter_mut().for_each(|keys| keys.relocate(mover));
    }
}

impl Watches {
    /// The approximate memory of all watched keys.
    pub(in crate::engine) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The number of watched keys.
    pub(in crate::engine) fn len(&self) -> usize {
        self.len
    }

    pub(in crate::engine) fn is_empty(&self) -> bool {
        self.len == 0
    }

    fn watchers(&self, db: usize, key: &[u8]) -> Option<&PagedMap<SessionId, bool>> {
        let keys = self.keys.as_ref().filter(|keys| !keys.is_empty())?;
        Some(&keys.get(key)?.watchers.iter().find(|each| each.0 == db)?.1)
    }

    fn was_expired(&self, id: SessionId, db: usize, key: &[u8]) -> bool {
        self.watchers(db, key).and_then(|watchers| watchers.get(&id)) == Some(&true)
    }

    /// Starts watching a key. `is_expired` means that it has expired but could not be deleted yet.
    pub(in crate::engine) fn add(
        &mut self,
        id: SessionId,
        session: &mut Session,
        (db, key): (usize, Box<[u8]>),
        is_expired: bool,
    ) {
        if session.watch_broken {
            return;
        }
        let keys = self.keys.get_or_insert_with(|| Dict::new(self.seed));
        let (entry, _) =
            keys.get_or_insert_with(&key, || WatchedKey { name: key.clone(), watchers: Vec::with_capacity(1) });
        let at = entry.watchers.iter().position(|each| each.0 == db).unwrap_or_else(|| {
            entry.watchers.push((db, PagedMap::default()));
            self.len += 1;
            entry.watchers.len() - 1
        });
        let watchers = &mut entry.watchers[at].1;
        if !watchers.contains_key(&id) {
            watchers.insert(id, is_expired);
            session.watched_bytes += registration_bytes(&key);
            self.bytes += registration_bytes(&key);
            session.watched.push((db, key));
        }
    }

    /// Unwatches all keys of a session.
    pub(in crate::engine) fn remove_session(&mut self, id: SessionId, session: &mut Session) {
        self.bytes -= session.watched_bytes;
        (session.watch_broken, session.watched_bytes) = (false, 0);
        let Some(keys) = &mut self.keys else { return };
        for (db, key) in std::mem::take(&mut session.watched) {
            let Some(entry) = keys.get_mut(&key) else { continue };
            let Some(at) = entry.watchers.iter().position(|each| each.0 == db) else { continue };
            entry.watchers[at].1.remove(&id);
            if entry.watchers[at].1.is_empty() {
                entry.watchers.swap_remove(at);
                self.len -= 1;
            }
            if entry.watchers.is_empty() {
                keys.remove(&key);
            }
        }
    }

    /// Makes the next EXEC fail for every session that watches any key.
    pub(in crate::engine) fn break_all(&self, sessions: &mut Sessions) {
        let watchers = self.keys.iter().flat_map(Dict::iter).flat_map(|key| &key.watchers);
        for &id in watchers.flat_map(|each| each.1.keys()) {
            sessions.get_mut(id).into_iter().for_each(|session| session.watch_broken = true);
        }
    }

    /// Makes the next EXEC fail for the sessions that watch a key. They stop watching, so further writes cost nothing.
    pub(in crate::engine) fn key_changed(
        &mut self,
        db: usize,
        key: &[u8],
        keyspace: &Keyspace,
        sessions: &mut Sessions,
    ) {
        let Some(watchers) = self.watchers(db, key).cloned() else { return };
        let is_gone = keyspace.find_in_memory(db, key).is_none();
        // In reverse, each removal takes the last watcher and moves no other.
        for (&id, &was_expired) in watchers.iter().rev() {
            // Deleting a key that had already expired at WATCH changes nothing for that client.
            if let Some(session) = sessions.get_mut(id).filter(|_| !(is_gone && was_expired)) {
                self.remove_session(id, session);
                session.watch_broken = true;
            }
        }
    }
}
