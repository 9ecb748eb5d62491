//! Applies the master's command stream on a replica, and forwards it unchanged to the replica's own replicas. A
//! transaction is applied only once it has been received in full.
//!
//! If the append-only log is on, each batch of input is logged as one atomic group (a unit) that ends with the position
//! in the stream, so the replica can continue from there after a restart. Without a log, snapshots record the position.
//!
//! The offset moves only past commands that have been applied in full. If memory runs out, the replica disconnects and
//! later asks for the same command again. If that happens within a transaction, the data is in a state that the master
//! never had, and is discarded before any client, replica or store can see it.

use super::errors::printable;
use super::slots::parse_slot_command;
use super::{Backlog, HistoryId, IS_SUPPORTED, Replication};
use crate::bytes::number::parse_i64;
use crate::engine::command::call::OnWait;
use crate::engine::command::replay::{Margin, Replayed};
use crate::engine::{Command, Config, Engine, Metrics, SessionId};
use crate::memory::grow_buffer;
use crate::persist::Persistence;
use crate::resp::{Args, Parsed, Parser};

/// The maximum length of an argument, because argument offsets have 32 bits.
const MAX_ARGUMENT_LEN: usize = (1 << 31) - 1;

/// Bytes of input that are taken at a time while memory is short.
const SLICE: usize = 16 << 10;

/// An empty input buffer that is larger than this is freed.
const MAX_IDLE_BUFFER: usize = 256 << 10;

pub(super) const NO_BUFFER: &str = "Out of memory for the replication stream";

const INVALID: &str = "Protocol error in the replication stream";

fn no_memory_for(name: &[u8]) -> String {
    format!("Out of memory for the master's command '{}'", printable(name).to_ascii_lowercase())
}

/// The REPLCONF option with which the log records the position in the stream.
pub(super) const POSITION: &[u8] = b"position";

/// The replication ID that stands for no history.
pub(super) const NO_HISTORY: HistoryId = [b'0'; 40];

/// Splits a saved position into its history ID, offset and database.
fn words(text: &str) -> Option<[&str; 3]> {
    text.split(' ').collect::<Vec<_>>().try_into().ok()
}

impl Replication {
    /// Restores the position in the stream from a REPLCONF entry of the log.
    pub(super) fn restore_position(&mut self, args: Args, now: i64) {
        let number = |at: usize| parse_i64(args.at(at)).and_then(|number| usize::try_from(number).ok()).unwrap_or(0);
        self.take_position(args.at(2), number(3) as u64, number(4), now);
    }

    fn take_position(&mut self, history: &[u8], offset: u64, database: usize, now: i64) {
        let history = HistoryId::try_from(history).ok().filter(|history| *history != NO_HISTORY);
        (self.id, self.before) = (history, None);
        (self.offset, self.database) = (offset, database);
        let size = self.settings.backlog_size;
        self.backlog = history.map(|_| Backlog::new(size, self.offset));
        if let Some(master) = self.master.as_mut().filter(|_| history.is_some()) {
            master.stream_heard = Some(now);
        }
    }

    /// The position that a snapshot would record now. A log has its own entries for that.
    fn snapshot_position(&self, persist: &Persistence) -> Option<Vec<u8>> {
        (IS_SUPPORTED && self.backlog.is_some() && !persist.log.is_on()).then(|| {
            let (history, offset) = (self.history(), self.written());
            format!("{} {offset} {}", String::from_utf8_lossy(&history), self.database).into()
        })
    }

    /// Counts a position that differs from the stored one as a change, so that the final snapshot is not skipped.
    /// Heartbeats and promotions move the position without changing a key.
    pub(in crate::engine) fn count_unsaved_position(&self, persist: &mut Persistence) {
        if self.snapshot_position(persist).is_some_and(|position| persist.snapshots.saved_position() != Some(&position))
        {
            persist.changes += 1;
        }
    }

    fn fail_command(&mut self, config: &Config, metrics: &mut Metrics, name: &[u8], error: &[u8], now: i64) {
        metrics.stats.unexpected_errors += 1;
        self.report_failed_command(config, name, error, now);
    }

    /// Restores the position in the stream from the store's snapshot, after a recovery.
    pub(in crate::engine) fn restore_from_snapshot(
        &mut self,
        persist: &Persistence,
        is_complete: bool,
        is_joining: bool,
        now: i64,
    ) {
        self.logged_snapshot = persist.snapshots.number;
        let saved = persist.snapshots.saved_position().map(|text| String::from_utf8_lossy(text).into_owned());
        if let Some([history, offset, database]) = saved.as_deref().and_then(|text| words(text)) {
            let number = |text: &str| text.parse().unwrap_or_default();
            self.take_position(history.as_bytes(), number(offset), number(database) as usize, now);
        }
        if !is_complete {
            // Data was dropped while loading, so only a full synchronization can bring the two sides together.
            (self.id, self.backlog, self.offset) = (None, None, 0);
        }
        if is_joining {
            // A cluster node learns its role only when it has joined, so the backlog must not expire before that.
            self.alone_since = now;
        }
    }

    /// Runs an action that may start a snapshot, which then records the position in the stream for use after a restart.
    pub(in crate::engine) fn with_position<T>(
        &mut self,
        persist: &mut Persistence,
        act: impl FnOnce(&mut Persistence) -> T,
    ) -> T {
        persist.position = self.snapshot_position(persist);
        let done = act(persist);
        persist.position = None;
        done
    }

    /// Returns the history once for each new snapshot of a replica. The snapshot replaces the earlier log, so the
    /// position in the master's stream must be logged again.
    pub(in crate::engine) fn take_unlogged_history(&mut self, persist: &Persistence) -> Option<HistoryId> {
        let number = persist.snapshots.number;
        (self.logged_snapshot != number && self.is_replica() && self.backlog.is_some()).then(|| {
            self.logged_snapshot = number;
            self.history()
        })
    }
}

impl Engine {
    /// Buffers `input`, and applies the commands and transactions that are now complete.
    pub(super) fn apply_stream(&mut self, id: SessionId, input: &[u8]) {
        if self.replication.waits_for_store(&self.config, &self.persist, self.keyspace.now()) {
            return self.replication.drop_link(&mut self.sessions, &self.config, id, self.keyspace.now());
        }
        let Some(session) = self.sessions.get(id).filter(|session| !session.killed) else { return };
        let length = session.pending.len() + input.len();
        let grow = |engine: &mut Engine| {
            engine.sessions.get_mut(id).is_some_and(|link| grow_buffer(&mut link.pending, input.len()))
        };
        if !grow(self) {
            if input.len() > SLICE {
                return input.chunks(SLICE).for_each(|slice| self.apply_stream(id, slice));
            }
            if !(self.make_piece(length + length / 4) && grow(self)) {
                return self.replication.give_up_link(
                    &mut self.sessions,
                    &self.config,
                    id,
                    NO_BUFFER,
                    self.keyspace.now(),
                );
            }
        }
        let Some(session) = self.sessions.get_mut(id) else { return };
        let mut pending = std::mem::take(&mut session.pending);
        let mut parser = session.parser.take().unwrap_or_default();
        pending.extend_from_slice(input);
        let scanned = self.replication.master.as_ref().map_or(0, |master| master.scanned);
        // The bytes before `done` have been applied. Those from `done` to `at` are a transaction that awaits its EXEC.
        let (mut done, mut at, mut failure) = (0, scanned, None);
        let (mut out, mut is_torn) = (Vec::new(), false);
        self.keyspace.suspends_expiry = true;
        self.effects.begin_unit();
        while self.sessions.get(id).is_some_and(|session| !session.killed) {
            match parser.next(&pending[at..], MAX_ARGUMENT_LEN, true) {
                Ok(Parsed::Incomplete) => break,
                Ok(Parsed::Nothing(length)) => {
                    let is_inside = at > done;
                    at += length;
                    if is_inside {
                        continue;
                    }
                }
                Ok(Parsed::Request(length)) => {
                    let args = parser.args(&pending[at..]);
                    let (opens, closes) = (args.is(0, "multi"), args.is(0, "exec"));
                    let is_inside = at > done || opens;
                    if is_inside && !closes {
                        at += length;
                        continue;
                    }
                    let changes = self.persist.changes;
                    let applied = match is_inside {
                        true => self.apply_transaction(id, &pending[done..at], &mut out),
                        false => self.apply(id, args, false, &mut out),
                    };
                    if let Err(reason) = applied {
                        (failure, is_torn) = (Some(reason), self.persist.changes != changes);
                        break;
                    }
                    at += length;
                }
                Err(_) => {
                    failure = Some(INVALID.into());
                    break;
                }
            }
            // A transaction that fails may have selected another database.
            self.replication.database = self.sessions.get(id).map_or(0, |session| session.db);
            self.compact_for_followers(at - done);
            self.pass_on(&pending[done..at]);
            done = at;
        }
        self.keyspace.suspends_expiry = false;
        pending.drain(..done);
        if pending.is_empty() && pending.capacity() > MAX_IDLE_BUFFER {
            pending = Vec::new();
        }
        if let Some(master) = &mut self.replication.master {
            (master.scanned, master.stream_heard) = (at - done, Some(master.heard));
            if done > 0 {
                master.backoff.advance(self.keyspace.now());
            }
        }
        if is_torn {
            self.discard_torn_data();
        } else if done > 0 {
            self.log_position(self.replication.history());
        }
        self.effects.end_unit(&mut self.persist, &mut self.replication);
        if let Some(reason) = failure {
            self.replication.give_up_link(&mut self.sessions, &self.config, id, &reason, self.keyspace.now());
        } else if let Some(session) = self.sessions.get_mut(id).filter(|session| !session.killed) {
            (session.pending, session.parser) = (pending, Some(parser));
        }
        self.serve_waits();
    }

    /// Logs the history ID, offset and database that the data corresponds to. The ID is [`NO_HISTORY`] if there is no
    /// history.
    pub(in crate::engine) fn log_position(&mut self, history: HistoryId) {
        if self.persist.log.is_on() {
            let (offset, database) = (self.replication.offset.to_string(), self.replication.database.to_string());
            let words = [b"REPLCONF", POSITION, &history, offset.as_bytes(), database.as_bytes()];
            self.keyspace.changes.effect(0, &words);
            self.record(0, None, false);
        }
    }

    /// Called on startup once the role is known. A master must not keep writing under the history ID that it has
    /// restored.
    pub(in crate::engine) fn settle_history(&mut self) {
        if self.replication.is_replica() || self.replication.id.is_none() {
            return;
        }
        if self.persist.snapshots.saved_position().is_some() {
            // Replicas that have reached this offset can still resynchronize partially.
            self.replication.begin_history(self.keyspace.now_us());
            self.replication.start_writer(self.keyspace.now());
            self.refresh_listeners();
        } else {
            let replication = &mut self.replication;
            (replication.id, replication.backlog, replication.offset) = (None, None, 0);
            // Later writes are not part of the former master's stream.
            self.log_position(NO_HISTORY);
        }
    }

    /// Applies the commands from MULTI up to EXEC. An error says why the rest of them was not applied.
    fn apply_transaction(&mut self, id: SessionId, mut bytes: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let (mut parser, changes) = (Parser::default(), self.persist.changes);
        while !bytes.is_empty() {
            // These bytes have been parsed before, so only memory can be lacking.
            let Ok(parsed @ (Parsed::Request(length) | Parsed::Nothing(length))) =
                parser.next(bytes, MAX_ARGUMENT_LEN, true)
            else {
                return Err(NO_BUFFER.into());
            };
            if matches!(parsed, Parsed::Request(_)) && !parser.args(bytes).is(0, "multi") {
                self.apply(id, parser.args(bytes), self.persist.changes != changes, out)?;
            }
            bytes = &bytes[length..];
        }
        Ok(())
    }

    /// Discards data that has only a part of a transaction. The log gets this in the same unit as that part.
    #[cold]
    fn discard_torn_data(&mut self) {
        self.config.warn("MASTER <-> REPLICA: Discarding all data, because a transaction was applied only in part");
        self.keyspace.give_up_cuts();
        self.run_internal(&[b"FLUSHALL", b"SYNC"]);
        if !self.keyspace.libraries.is_empty() {
            self.run_internal(&[b"FUNCTION", b"FLUSH"]);
        }
        self.forget_history();
        self.log_position(NO_HISTORY);
    }

    /// Applies one command. An error says why it must be received again. `must_finish` says that its transaction has
    /// already changed data.
    fn apply(&mut self, id: SessionId, args: Args, must_finish: bool, out: &mut Vec<u8>) -> Result<(), String> {
        if args.is(0, "ping") {
            return Ok(());
        }
        if args.is(0, "replconf") {
            if args.is(1, "getack") {
                self.replication.report(&mut self.sessions, &self.persist, self.keyspace.now());
            }
            return Ok(());
        }
        if let Some(slots) = parse_slot_command(args) {
            match slots.and_then(|slots| slots.map_or(Ok(()), |slots| self.delete_slots(&slots))) {
                Err(fault) if fault.code() == "OOM" => return Err(no_memory_for(args.at(0))),
                Err(fault) => self.replication.fail_command(
                    &self.config,
                    &mut self.metrics,
                    args.at(0),
                    &fault.bytes(),
                    self.keyspace.now(),
                ),
                Ok(()) => {}
            }
            return Ok(());
        }
        let command = match self.table.find_checked(&mut self.metrics, args) {
            Ok(command) => command,
            Err(fault) => {
                // The rest of this error quotes the arguments, which do not belong in the log.
                let (error, unknown) = (fault.bytes(), &b"ERR unknown command"[..]);
                self.replication.fail_command(
                    &self.config,
                    &mut self.metrics,
                    args.at(0),
                    if error.starts_with(unknown) { unknown } else { &error },
                    self.keyspace.now(),
                );
                return Ok(());
            }
        };
        let changes = self.persist.changes;
        let is_done = self.check_room(id, command, args).is_ok()
            && self.run_replicated(id, command, args, out, Margin::Kept)
            || must_finish && self.persist.changes == changes && {
                // Giving up snapshots, and the memory that writes normally leave free, costs less than discarding the data.
                self.keyspace.give_up_cuts();
                self.persist.is_room_in_log(args.size() + 16 * args.len())
                    && self.check_replay_memory(id, command, args).is_ok()
                    && self.run_replicated(id, command, args, out, Margin::Waived)
            };
        is_done.then_some(()).ok_or_else(|| no_memory_for(command.spec.name.as_bytes()))
    }

    /// Runs a command from the master. Returns false if memory ran out.
    fn run_replicated(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        out: &mut Vec<u8>,
        margin: Margin,
    ) -> bool {
        let replayed = self.replay_effect(id, command, args, out, OnWait::Leave, margin);
        if let Replayed::Failed(error) = replayed {
            self.replication.fail_command(
                &self.config,
                &mut self.metrics,
                command.spec.name.as_bytes(),
                error,
                self.keyspace.now(),
            );
        }
        replayed != Replayed::NoMemory
    }
}
