//! Commands of the master: applied as they come, transactions whole, and passed on byte for byte.
//!
//! Where there is a log, what came at once is one unit of it, which ends with the place in the stream: after a restart the replica
//! goes on from there.

use super::{Backlog, HistoryId, Replication, IS_HERE};
use crate::bytes::number::parse_i64;
use crate::engine::call::OnWait;
use crate::engine::{Engine, SessionId};
use crate::keyspace::Keyspace;
use crate::memory::is_room_for;
use crate::persist::Persistence;
use crate::resp::{Args, Fault, Parsed, Parser};

/// Most bytes of an argument: places of arguments have 32 bits.
const LONGEST: usize = (1 << 31) - 1;

const NO_MEMORY: &str = "MASTER <-> REPLICA: out of memory for the replication stream";

/// Names the place in the stream among a log's effects.
pub(super) const POSITION: &[u8] = b"position";

/// No history.
pub(super) const NONE: HistoryId = [b'0'; 40];

/// The words of a place in a stream.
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
        let history = HistoryId::try_from(history).ok().filter(|history| *history != NONE);
        (self.id, self.before) = (history, None);
        (self.offset, self.database) = (offset, database);
        let size = self.settings.backlog_size;
        self.backlog = history.map(|_| Backlog::new(size, self.offset));
        if let Some(master) = self.master.as_mut().filter(|_| history.is_some()) {
            master.told = Some(now);
        }
    }
}

impl Engine {
    /// Applies what is whole of the stream.
    pub(super) fn apply_stream(&mut self, id: SessionId, input: &[u8]) {
        if self.replication.waits_for_store(&self.config, &self.persist, self.keyspace.now()) {
            self.kill(id);
            return self.replication.lose_master(&self.config, id, self.keyspace.now());
        }
        let Some(session) = self.session_mut(id) else { return };
        let mut pending = std::mem::take(&mut session.pending);
        let mut parser = session.parser.take().unwrap_or_default();
        if !is_room_for(2 * (pending.len() + input.len())) {
            return self.refuse_stream(id);
        }
        pending.extend_from_slice(input);
        let scanned = self.replication.master.as_ref().map_or(0, |master| master.scanned);
        // What is before `done` was applied. Between it and `at` stands a transaction whose end has not come.
        let (mut done, mut at, mut failure) = (0, scanned, None);
        let mut out = Vec::new();
        self.keyspace.holds_expiry = true;
        self.effects.begin_unit();
        while self.session(id).is_some_and(|session| !session.killed) {
            match parser.next(&pending[at..], LONGEST, true) {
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
                    if !is_inside && !self.apply(id, args, &mut out) {
                        failure = Some(NO_MEMORY);
                        break;
                    }
                    at += length;
                    if is_inside && !closes {
                        continue;
                    }
                    if is_inside {
                        self.apply_transaction(id, &pending[done..at], &mut out);
                    }
                }
                Err(_) => {
                    failure = Some("MASTER <-> REPLICA: protocol error in the replication stream");
                    break;
                }
            }
            self.pass_on(&pending[done..at]);
            done = at;
        }
        self.keyspace.holds_expiry = false;
        pending.drain(..done);
        if let Some(master) = &mut self.replication.master {
            (master.scanned, master.told) = (at - done, Some(master.heard));
        }
        self.replication.database = self.session(id).map_or(0, |session| session.db);
        if done > 0 {
            self.log_position(self.replication.history());
        }
        self.effects.end_unit(&mut self.persist, &mut self.replication);
        if let Some(session) = self.session_mut(id).filter(|session| !session.killed) {
            (session.pending, session.parser) = (pending, Some(parser));
        }
        if let Some(failure) = failure {
            self.config.warn(failure);
            self.kill(id);
            self.replication.lose_master(&self.config, id, self.keyspace.now());
        }
        self.serve_waits();
    }

    /// Writes into the log where in which stream the data stands; zeros for none.
    pub(super) fn log_position(&mut self, history: HistoryId) {
        if self.persist.log.is_some() {
            let (offset, database) = (self.replication.offset.to_string(), self.replication.database.to_string());
            let words = [b"REPLCONF", POSITION, &history, offset.as_bytes(), database.as_bytes()];
            self.keyspace.changes.effect(0, &words);
            self.record(0, None);
        }
    }

    /// Tells the log the place in the master's stream again where a snapshot has begun since: that takes the place of the log before it.
    pub(in crate::engine) fn keep_position(&mut self) {
        let (number, replication) = (self.persist.snapshot_number(), &mut self.replication);
        if replication.noted != number && replication.is_replica() && replication.backlog.is_some() {
            replication.noted = number;
            self.log_position(self.replication.history());
        }
    }

    /// Runs an action that may start a snapshot, which then records the position in the stream for use after a restart.
    pub(in crate::engine) fn with_position<T>(&mut self, act: impl FnOnce(&mut Persistence, &mut Keyspace) -> T) -> T {
        self.persist.position = self.snapshot_position();
        let done = act(&mut self.persist, &mut self.keyspace);
        self.persist.position = None;
        done
    }

    /// The position that a snapshot would record now. A log has its own entries for that.
    fn snapshot_position(&self) -> Option<Vec<u8>> {
        (IS_HERE && self.replication.backlog.is_some() && self.persist.log.is_none()).then(|| {
            let (history, offset) = (self.replication.history(), self.replication.written());
            format!("{} {offset} {}", String::from_utf8_lossy(&history), self.replication.database).into()
        })
    }

    /// Counts a position that differs from the stored one as a change, so that the final snapshot is not skipped.
    /// Heartbeats and promotions move the position without changing a key.
    pub(in crate::engine) fn count_unsaved_position(&mut self) {
        if self.snapshot_position().is_some_and(|position| self.persist.saved_position() != Some(&position)) {
            self.persist.changes += 1;
        }
    }

    /// A store was read: the place in a stream is known that its snapshot tells.
    pub(in crate::engine) fn settle_position(&mut self, is_complete: bool) {
        self.replication.noted = self.persist.snapshot_number();
        let saved = self.persist.saved_position().map(|text| String::from_utf8_lossy(text).into_owned());
        if let Some([history, offset, database]) = saved.as_deref().and_then(|text| words(text)) {
            let number = |text: &str| text.parse().unwrap_or_default();
            self.replication.take_position(
                history.as_bytes(),
                number(offset),
                number(database) as usize,
                self.keyspace.now(),
            );
        }
        if !is_complete {
            // Data was dropped while loading, so only a full synchronization can bring the two sides together.
            (self.replication.id, self.replication.backlog, self.replication.offset) = (None, None, 0);
        }
        if self.cluster.is_joining() {
            // Whom it follows is known when it has joined.
            self.replication.alone_since = self.keyspace.now();
        } else {
            self.settle_history();
        }
    }

    /// Who follows nobody begins a history of its own.
    pub(in crate::engine) fn settle_history(&mut self) {
        if self.replication.is_replica() || self.replication.id.is_none() {
            return;
        }
        if self.persist.saved_position().is_some() {
            // Who followed it this far goes on with it.
            self.replication.begin_history(self.keyspace.now_us());
            self.replication.start_writer(self.keyspace.now());
            self.refresh_listeners();
        } else {
            let replication = &mut self.replication;
            (replication.id, replication.backlog, replication.offset) = (None, None, 0);
            // What is written from here on is in no other's stream.
            self.log_position(NONE);
        }
    }

    /// Applies the commands from MULTI to EXEC as one unit.
    fn apply_transaction(&mut self, id: SessionId, bytes: &[u8], out: &mut Vec<u8>) {
        let (mut parser, mut at) = (Parser::default(), 0);
        self.effects.begin_unit();
        while let Ok(Parsed::Request(length) | Parsed::Nothing(length)) = parser.next(&bytes[at..], LONGEST, true) {
            let args = parser.args(&bytes[at..]);
            if args.len() > 0 && !args.is(0, "multi") && !args.is(0, "exec") {
                self.apply(id, args, out);
            }
            at += length;
        }
        self.effects.end_unit(&mut self.persist, &mut self.replication);
    }

    /// Hangs up where there is no memory for what the master sends: it is asked again for the same.
    pub(super) fn refuse_stream(&mut self, id: SessionId) {
        self.config.warn(NO_MEMORY);
        self.kill(id);
        self.replication.lose_master(&self.config, id, self.keyspace.now());
    }

    /// Applies one command, whose reply is nobody's; false, and nothing done, where there is no memory for it.
    fn apply(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        if args.is(0, "ping") {
            return true;
        }
        if args.is(0, "replconf") {
            if args.is(1, "getack") {
                self.replication.report(&mut self.sessions, &self.persist, self.keyspace.now());
            }
            return true;
        }
        if let Some(applied) = self.apply_slot_command(args) {
            if let Err(fault) = applied {
                self.fail_command(args.at(0), &fault.bytes());
            }
            return true;
        }
        let command = match self.find(args) {
            Ok(command) => command,
            Err(fault) => {
                // The rest of this error quotes the arguments, which do not belong in the log.
                let (error, unknown) = (fault.bytes(), &b"ERR unknown command"[..]);
                self.fail_command(args.at(0), if error.starts_with(unknown) { unknown } else { &error });
                return true;
            }
        };
        // Half a transaction is none: of that it was asked for all at once.
        if !self.effects.is_inside_unit() && self.check_room(id, command, args).is_err() {
            return false;
        }
        out.clear();
        self.run_inside(id, command, args, out, OnWait::Leave);
        if let Some(error) = out.strip_prefix(b"-") {
            // The need of a JSON write is known only when it runs. It has changed nothing, so it can be received again.
            if error.starts_with(&Fault::NO_MEMORY.bytes()) && !self.effects.is_inside_unit() {
                return false;
            }
            self.fail_command(command.spec.name.as_bytes(), error.trim_ascii_end());
        }
        true
    }

    fn fail_command(&mut self, name: &[u8], error: &[u8]) {
        self.metrics.stats.unexpected_errors += 1;
        self.replication.report_failed_command(&self.config, name, error, self.keyspace.now());
    }
}
