//! SAVE, BGSAVE, BGREWRITEAOF and LASTSAVE, and the host's calls to make changes durable or to clear the store.
//!
//! The engine does no I/O, so a command only starts or schedules a snapshot. SAVE then blocks its client until the host
//! has written it. `host/store_requests.rs` passes the individual reads and writes to the host.

use crate::commands::{Handled, Outcome, TimeoutReply, Wait};
use crate::engine::features::blocking::StoreWait;
use crate::engine::host::services::HostError;
use crate::engine::{Call, Engine, EngineHandler, Replication, SessionId, Sessions};
use crate::keyspace::Keyspace;
use crate::persist::{Erase, Goal, Persistence, Reason};
use crate::resp::Fault;

crate::commands! {
    /// The persistence commands.
    pub static TABLE: EngineHandler, group "server";

    /// Compacts the append-only log by replacing it with a snapshot.
    "bgrewriteaof" {
        since "1.0.0", cost "O(1)", flags [ADMIN NOSCRIPT NO_ASYNC_LOADING],
        args "",
        reply "simple",
        marks [WHOLE_KEYSPACE],
        run bgrewriteaof,
    }
    /// Writes a snapshot in the background.
    "bgsave" {
        since "1.0.0", cost "O(1)", flags [ADMIN NOSCRIPT NO_ASYNC_LOADING],
        args "[SCHEDULE]",
        reply "simple",
        run bgsave,
    }
    /// Returns when the last snapshot was written, as a Unix time in seconds.
    "lastsave" {
        since "1.0.0", cost "O(1)", flags [FAST LOADING STALE],
        args "",
        reply "int",
        tips "nondeterministic_output",
        also "admin dangerous",
        marks [REPEATS],
        run lastsave,
    }
    /// Writes a snapshot and blocks until it is durable.
    "save" {
        since "1.0.0", cost "O(N) where N is the number of keys in all databases", flags [ADMIN NOSCRIPT NO_MULTI NO_ASYNC_LOADING],
        args "",
        reply "ok",
        run save,
    }
}

/// The `kind` of a command that is blocked on the store.
const SAVED: &str = "save";

/// By default, `auto-aof-rewrite-min-size` is at most this fraction of the memory limit.
const MIN_REWRITE_SHARE: u64 = 24;

const NO_STORE: Fault = Fault::Text("ERR persistence is disabled. Open the database with the storage option");

/// Fails unless there is a store that a snapshot may be written to.
fn check_store(engine: &Engine) -> Result<(), Fault> {
    if !engine.persist.is_attached() {
        return Err(NO_STORE);
    }
    match cfg!(feature = "server").then(|| engine.config.host().claim_store()) {
        Some(Err(HostError::Failed(why))) => Err(Fault::made(format!("ERR cannot save: {why}"))),
        _ => Ok(()),
    }
}

fn simple(call: &mut Call, text: &str) -> Handled {
    call.reply().simple(text);
    Ok(Outcome::Done)
}

fn in_transaction(engine: &mut Engine, call: &Call) -> bool {
    engine.sessions.caller(call.session).transaction.is_some()
}

fn save(engine: &mut Engine, call: Call) -> Handled {
    check_store(engine)?;
    if engine.persist.snapshots.running() == Some(Reason::Save) {
        return Err(Fault::Text("ERR Background save already in progress"));
    }
    // This snapshot replaces a running rewrite and does its work too, unless the rewrite is about to be committed.
    let number = if engine.persist.try_cancel_snapshot(&mut engine.keyspace) {
        begin_snapshot(&mut engine.persist, &mut engine.keyspace, &mut engine.replication, Reason::Save);
        // An in-process client needs its reply from this call. For a connection, other clients are served meanwhile.
        let at_once = engine.sessions.caller(call.session).internal;
        engine.advance_snapshot(|persist, space| persist.expedite_snapshot(space, at_once));
        if let Some(why) = engine.persist.why_unsaved().filter(|_| engine.persist.snapshots.running().is_none()) {
            return Err(Fault::Text(why));
        }
        engine.persist.snapshots.number
    } else {
        engine.persist.snapshots.queued = Some(Reason::Save);
        engine.persist.snapshots.number + 1
    };
    Ok(wait_for_store(engine, &call, Some(number)))
}

/// DEBUG LOADAOF: replaces the data in memory with that in the store.
pub(in crate::engine) fn load_log(engine: &mut Engine, mut call: Call) -> Handled {
    if engine.persist.log.is_on() && !engine.persist.is_durable() {
        engine.persist.request_durable(&mut engine.keyspace, false);
        return Ok(wait_for_store(engine, &call, None));
    }
    engine.reload_from_store()?;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn bgsave(engine: &mut Engine, mut call: Call) -> Handled {
    let schedule = match call.args.len() {
        1 => false,
        2 if call.args.is(1, "schedule") => true,
        _ => return Err(Fault::Syntax),
    };
    check_store(engine)?;
    let queued = in_transaction(engine, &call);
    match engine.persist.snapshots.running() {
        Some(Reason::Save) => return Err(Fault::Text("ERR Background save already in progress")),
        Some(Reason::Rewrite) if !schedule && !queued => {
            return Err(Fault::Text(
                "ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to \
                 schedule a BGSAVE whenever possible.",
            ));
        }
        None if !queued => {
            begin_snapshot(&mut engine.persist, &mut engine.keyspace, &mut engine.replication, Reason::Save);
            return simple(&mut call, "Background saving started");
        }
        _ => {}
    }
    engine.persist.snapshots.queued = Some(Reason::Save);
    simple(&mut call, "Background saving scheduled")
}

fn bgrewriteaof(engine: &mut Engine, mut call: Call) -> Handled {
    check_store(engine)?;
    let queued = in_transaction(engine, &call);
    match engine.persist.snapshots.running() {
        Some(Reason::Rewrite) => {
            return Err(Fault::Text("ERR Background append only file rewriting already in progress"));
        }
        None if !queued => {
            begin_snapshot(&mut engine.persist, &mut engine.keyspace, &mut engine.replication, Reason::Rewrite);
            return simple(&mut call, "Background append only file rewriting started");
        }
        _ => {}
    }
    engine.persist.snapshots.queued = Some(Reason::Rewrite);
    simple(&mut call, "Background append only file rewriting scheduled")
}

fn lastsave(engine: &mut Engine, mut call: Call) -> Handled {
    let at = if engine.persist.is_attached() {
        engine.persist.history.last_save
    } else {
        engine.metrics.started_us().div_euclid(1000)
    };
    call.reply().int(at.div_euclid(1000));
    Ok(Outcome::Done)
}

/// Blocks the caller until the snapshot with this number is durable, or the log if there is no number.
fn wait_for_store(engine: &mut Engine, call: &Call, snapshot: Option<u64>) -> Outcome {
    engine.waits.add_store_wait(StoreWait { session: call.session, snapshot });
    Outcome::Wait(Wait::new(SAVED, Vec::new(), None, TimeoutReply::Null))
}

/// Begins a snapshot that records the position in the replication stream.
fn begin_snapshot(persist: &mut Persistence, space: &mut Keyspace, replication: &mut Replication, reason: Reason) {
    replication.with_position(persist, |persist| persist.begin_snapshot(space, reason));
}

impl Sessions {
    /// Whether a session's last command made a change that `appendfsync always` requires to be durable, and that is not
    /// yet.
    pub fn owes(&self, id: SessionId, persist: &Persistence) -> bool {
        let Some(session) = self.get(id) else { return false };
        let (last, command) = session.logged;
        command == session.commands && persist.is_owed(last)
    }

    /// The number of the last logged effect of a session's commands, or 0.
    pub fn last_effect_of(&self, id: SessionId) -> u64 {
        self.get(id).map_or(0, |session| session.logged.0)
    }

    /// The connections whose unsent replies would acknowledge effects that are not durable yet.
    pub(in crate::engine) fn awaiting_store(&self, persist: &Persistence) -> Vec<SessionId> {
        self.select(&|session| !session.internal && session.unsent() > 0 && persist.is_owed(session.logged.0))
    }
}

impl Engine {
    /// Unblocks the commands whose snapshot or log is done. A session that polls for its reply is served only if it is
    /// `asking`.
    pub(in crate::engine) fn serve_store_waits(&mut self, asking: Option<SessionId>) {
        if self.waits.has_ack_waits() {
            self.serve_acknowledged(asking);
        }
        for wait in self.waits.take_store_waits() {
            if !self.sessions.get(wait.session).is_some_and(|session| session.is_blocked_on(SAVED)) {
                continue;
            }
            let ended = match wait.snapshot {
                Some(number) => !self.persist.is_writing(number),
                None => self.persist.is_durable() || !self.persist.log.is_on() || self.persist.log_fails_now(),
            };
            let asks = self.sessions.get(wait.session).is_some_and(|session| session.asks);
            if !ended || (asks && asking != Some(wait.session)) {
                self.waits.add_store_wait(wait);
                continue;
            }
            let done = match wait.snapshot {
                Some(number) if self.persist.snapshots.has_written(number) => Ok(()),
                Some(_) => Err(Fault::Text(self.persist.why_unsaved().unwrap_or("ERR"))),
                None => self.reload_from_store(),
            };
            self.unblock_with(wait.session, |reply| match &done {
                Ok(()) => reply.ok(),
                Err(fault) => reply.error(fault),
            });
        }
    }

    /// Runs work that encodes part of the store's snapshot. Must be called between commands.
    pub(in crate::engine) fn advance_snapshot(&mut self, work: impl FnOnce(&mut Persistence, &mut Keyspace)) {
        if self.persist.snapshots.is_encoding() {
            self.make_room_for_part();
        }
        self.replication.with_position(&mut self.persist, |persist| work(persist, &mut self.keyspace));
        let Engine { pauses, keyspace, sessions, waits, replication, persist, .. } = self;
        pauses.update_for_snapshot(keyspace, sessions, waits, replication, persist);
    }

    /// Announces that a store will be attached, so that CONFIG accepts the persistence parameters.
    pub fn expect_store(&mut self) {
        self.persist.settings.expects_store = true;
        let size = self.memory.usage().map_or(u64::MAX, |usage| usage.limit as u64 / MIN_REWRITE_SHARE);
        if size < self.persist.settings.rewrite_min_size {
            self.configure("auto-aof-rewrite-min-size", &[size.to_string().as_bytes()]).expect("a valid size");
        }
    }

    /// Records that the store is empty, so no keys are left to load. Nothing is written until the next change.
    pub fn make_store_dormant(&mut self) {
        self.persist.become_dormant(&mut self.keyspace);
        self.memory.count_unloaded(&self.persist);
    }

    /// Records that the store is empty or about to be, and empties memory too: all databases, the slow log, and with
    /// `libraries` the functions. Returns false and does nothing while a script is between two slices.
    pub fn clear_store(&mut self, libraries: bool) -> bool {
        if self.scripts.is_running() {
            return false;
        }
        // The first call frees the data that is waiting to be written, and the second keeps the flush itself from being
        // stored.
        self.make_store_dormant();
        self.run_internal(&[b"FLUSHALL", b"SYNC"]);
        if libraries && !self.keyspace.libraries.is_empty() {
            self.run_internal(&[b"FUNCTION", b"FLUSH"]);
        }
        self.run_internal(&[b"SLOWLOG", b"RESET"]);
        if self.replication.is_replica() {
            // The replica starts again with a full synchronization.
            self.replication.drop_master_link(&mut self.sessions, &self.config, self.keyspace.now());
            self.forget_history();
        }
        self.make_store_dormant();
        self.serve_store_waits(None);
        self.finish();
        true
    }

    /// Requests that every change so far becomes durable now. After SHUTDOWN SAVE, this takes a snapshot. Returns the
    /// goal.
    pub fn request_durable(&mut self, erase: Erase) -> Goal {
        let in_snapshot = self.shutdown.saves() == Some(true);
        self.replication
            .with_position(&mut self.persist, |persist| persist.request_erased(&mut self.keyspace, erase, in_snapshot))
    }
}

#[cfg(test)]
#[path = "persistence_tests.rs"]
mod tests;
