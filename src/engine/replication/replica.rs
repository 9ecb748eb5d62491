//! The replica's link to its master: connecting, reading input, acknowledging offsets, timeouts and retries. The
//! handshake is in `greeting.rs`, snapshot loading in `loading.rs`, and the command stream in `apply.rs`.
//!
//! ```text
//! Disconnected -> Greeting -> Introducing -> Asking -> Sizing -> Snapshot -> Stream
//!   ^                                           | +CONTINUE -----------------^ |
//!   +-------------------------------------------+------------------------------+   the link closes; retried later
//! ```

use super::apply::NO_BUFFER;
use super::backoff::{Backoff, Failure, RETRY_MS};
use super::durability::DurableOffset;
use super::errors::printable;
use super::loading::Loading;
use super::{Contents, HistoryId, IS_SUPPORTED, Replication, StreamWriter};
use crate::engine::clients::session::Purpose;
use crate::engine::{Config, Engine, Metrics, SessionId, Sessions};
use crate::keyspace::Keyspace;
use crate::memory::grow_buffer;
use crate::persist::Persistence;

/// Milliseconds between two reports of the applied offset (REPLCONF ACK).
pub(super) const REPORT_INTERVAL_MS: i64 = 1000;

/// Milliseconds until the second report after a full synchronization. The interval then doubles up to
/// [`REPORT_INTERVAL_MS`].
const FIRST_REPORT_INTERVAL: i64 = 10;

/// The host and port that stand for a master that connects to this replica. See [`Replication::take_feed`].
const FEED: (&str, u16) = ("feed", 0);

/// The state of the link to the master.
pub(super) enum Stage {
    /// Not connected.
    Disconnected,
    /// PING has been sent.
    Greeting,
    /// AUTH and REPLCONF have been sent, and `left` replies are outstanding. With `to_password`, the next is the reply
    /// to AUTH.
    Introducing { left: usize, to_password: bool },
    /// PSYNC has been sent.
    Asking,
    /// Waiting for the length of the snapshot, or its EOF mark.
    Sizing,
    /// Receiving the snapshot.
    Snapshot(Box<Loading>),
    /// Receiving the command stream.
    Stream,
}

/// A replica's state about its master.
pub(super) struct Master {
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) link: Option<SessionId>,
    pub(super) stage: Stage,
    /// The time of the next connection attempt, while there is no link.
    pub(super) retry_at: i64,
    pub(super) backoff: Backoff,
    durable: DurableOffset,
    next_report: i64,
    report_interval: i64,
    /// The time of the next timeout check, until the stream has started.
    next_check: i64,
    /// When any input last arrived from the master.
    pub(super) heard: i64,
    pub(super) down_since: i64,
    /// When stream data last arrived. `None` if this replica does not have the master's data.
    pub(super) stream_heard: Option<i64>,
    /// The history ID and offset from the FULLRESYNC reply.
    pub(super) full_resync: Option<(HistoryId, u64)>,
    /// The bytes at the start of the link's input that have been parsed already: a transaction that awaits its EXEC.
    pub(super) scanned: usize,
    /// The master supports only SYNC, and therefore takes no acknowledgements.
    pub(super) is_sync_only: bool,
    /// Input that arrived while a script was running. It is processed when the script ends.
    held: Vec<u8>,
    /// When polling, the offset that the master reported at the start of this connection.
    pub(super) goal: Option<u64>,
    /// When polling, the link stays open until this time, even if the replica has caught up.
    pub(super) wanted_until: i64,
    /// The master is a feed, so this replica waits for its connection instead of connecting.
    pub(super) expects_feed: bool,
    /// The current link is a feed's connection.
    pub(super) is_fed: bool,
}

impl Master {
    pub(super) fn new(host: String, port: u16, now: i64) -> Self {
        let expects_feed = (host.as_str(), port) == FEED;
        Master {
            expects_feed,
            host,
            port,
            link: None,
            stage: Stage::Disconnected,
            retry_at: if expects_feed { i64::MAX } else { now },
            backoff: Backoff::default(),
            durable: DurableOffset::default(),
            next_report: i64::MAX,
            report_interval: REPORT_INTERVAL_MS,
            next_check: now,
            heard: now,
            down_since: now,
            stream_heard: None,
            full_resync: None,
            scanned: 0,
            is_sync_only: false,
            held: Vec::new(),
            goal: None,
            wanted_until: 0,
            is_fed: false,
        }
    }

    /// Whether the master's command stream is being applied.
    pub(super) fn is_connected(&self) -> bool {
        matches!(self.stage, Stage::Stream)
    }

    /// Resets the state of the link, and sets the time of the next connection attempt.
    pub(super) fn leave(&mut self, retry_at: i64) {
        (self.link, self.stage, self.retry_at, self.is_fed) = (None, Stage::Disconnected, retry_at, false);
        (self.scanned, self.held) = (0, Vec::new());
    }

    /// Whether the master has started a snapshot for this replica.
    fn is_syncing(&self) -> bool {
        matches!(self.stage, Stage::Sizing | Stage::Snapshot(_))
    }

    /// Logs why replication failed, and delays the next attempt.
    fn fail(&mut self, config: &Config, failure: Failure, reason: &str, now: i64) {
        let reason = printable(reason.as_bytes());
        let delay = self.backoff.fail(failure, reason.clone(), now);
        config.warn(&format!("MASTER <-> REPLICA sync failed: {reason}. Next attempt in {} s", delay / 1000));
        if self.is_connected() {
            self.down_since = now;
        }
        // The link is of no further use, and its end must not count as another failure.
        self.stage = Stage::Greeting;
    }

    /// Whether all received input has been applied, apart from an incomplete command in the session's buffer.
    pub(super) fn is_idle(&self) -> bool {
        self.is_connected() && self.scanned == 0 && self.held.is_empty()
    }

    /// Resumes the command stream without a handshake.
    pub(super) fn resume_stream(&mut self) {
        self.stage = Stage::Stream;
    }

    pub(super) fn next_tick(&self) -> Option<i64> {
        let at = match self.stage {
            Stage::Disconnected => self.retry_at,
            // A feed needs no timer, so that the host can hibernate until input arrives.
            Stage::Stream if self.is_fed => i64::MAX,
            Stage::Stream => self.next_report,
            _ => self.next_check,
        };
        (at < i64::MAX).then_some(at)
    }
}

/// Removes the first line from `input`, and returns it without its line ending.
fn line(input: &mut Vec<u8>) -> Option<Vec<u8>> {
    let end = input.iter().position(|&byte| byte == b'\n')?;
    let mut line: Vec<u8> = input.drain(..=end).collect();
    line.truncate(line.len() - 1);
    if line.last() == Some(&b'\r') {
        line.pop();
    }
    Some(line)
}

impl Replication {
    /// Milliseconds since stream data last arrived from the master. It is 0 on a master, and `None` on a replica that
    /// has not synchronized.
    pub fn lag(&self, now: i64) -> Option<i64> {
        let Some(master) = &self.master else { return Some(0) };
        master.stream_heard.map(|stream_heard| (now - stream_heard).max(0))
    }

    /// Starts writing the stream, so that replicas which reconnect can resynchronize partially.
    pub(super) fn start_writer(&mut self, now: i64) {
        self.writer = Some(StreamWriter::default());
        self.alone_since = now;
    }

    /// Handles a closed session if it was the link to the master, and schedules the next connection attempt.
    pub(in crate::engine) fn lose_master(&mut self, config: &Config, id: SessionId, now: i64) {
        let Some(master) = self.master.as_mut().filter(|master| IS_SUPPORTED && master.link == Some(id)) else {
            return;
        };
        let was_connected = master.is_connected();
        if was_connected {
            master.down_since = now;
        }
        if master.is_syncing() {
            master.fail(config, Failure::Transfer, "The connection was lost before the snapshot was complete", now);
        }
        if self.contents == Contents::Discarded {
            self.contents = Contents::Lost;
        }
        let turn_interval = self.turn_interval;
        let retry_at = match was_connected {
            _ if master.expects_feed => i64::MAX,
            _ if turn_interval > 0 && now >= master.wanted_until => now + turn_interval,
            // A link that was working is reconnected at once.
            true => now + 1,
            false => now + RETRY_MS,
        };
        master.leave(retry_at.max(master.backoff.until));
        if was_connected {
            config.notice("Connection with master lost");
        }
    }

    /// Cancels the delay before the next attempt to connect to the master.
    pub(in crate::engine) fn retry_now(&mut self, now: i64) {
        if let Some(master) = self.master.as_mut().filter(|master| IS_SUPPORTED && !master.expects_feed) {
            (master.retry_at, master.backoff.until) = (now, 0);
        }
    }

    /// The recent failures as a string, for a host whose engine may not live until the next attempt.
    pub fn save_backoff(&self) -> Option<String> {
        self.master.as_ref().filter(|_| IS_SUPPORTED)?.backoff.encode()
    }

    /// Restores what [`Replication::save_backoff`] returned. Call it after the data has been loaded.
    pub fn restore_backoff(&mut self, keyspace: &Keyspace, text: &str) {
        let Some(master) = self.master.as_mut().filter(|_| IS_SUPPORTED) else {
            return;
        };
        master.backoff = Backoff::decode(text, keyspace.now()).unwrap_or_default();
        master.retry_at = master.retry_at.max(master.backoff.until);
        if self.backlog.is_none() && (0..keyspace.databases()).all(|db| keyspace.database(db).is_empty()) {
            self.contents = Contents::Lost;
        }
    }

    /// Sends REPLCONF ACK with the applied offset and, if the log is on, the durable offset.
    pub(super) fn report(&mut self, sessions: &mut Sessions, persist: &Persistence, now: i64) {
        let offset = self.offset.to_string();
        let Some(master) = &mut self.master else { return };
        let durable = master.durable.update(persist, self.offset).map(|offset| offset.to_string());
        master.next_report = now + master.report_interval;
        master.report_interval = (2 * master.report_interval).min(REPORT_INTERVAL_MS);
        let Some(id) = master.link.filter(|_| !master.is_sync_only) else { return };
        let mut words: Vec<&[u8]> = vec![b"REPLCONF", b"ACK", offset.as_bytes()];
        if let Some(durable) = &durable {
            words.extend([&b"FACK"[..], durable.as_bytes()]);
        }
        sessions.send_command(id, &words);
    }

    pub(super) fn begin_stream(
        &mut self,
        sessions: &mut Sessions,
        config: &Config,
        keyspace: &Keyspace,
        persist: &Persistence,
        is_after_snapshot: bool,
    ) {
        let now = keyspace.now();
        if let Some(master) = &mut self.master {
            // After a diskless snapshot, Redis starts the stream at the first report that arrives once its child
            // process has exited. The report below is often too early.
            master.report_interval = if is_after_snapshot { FIRST_REPORT_INTERVAL } else { REPORT_INTERVAL_MS };
            (master.stage, master.scanned, master.stream_heard) = (Stage::Stream, 0, Some(now));
            master.backoff.connect(is_after_snapshot, now);
            if is_after_snapshot {
                master.durable = DurableOffset::default();
            }
        }
        (self.is_unsynchronized, self.contents) = (false, Contents::Intact);
        // As in Redis, a database that is out of range is not selected.
        if self.database >= keyspace.databases() {
            config.notice(&format!(
                "The master writes to database {}, which is out of range. Increase 'databases'",
                self.database
            ));
            self.database = 0;
        }
        let (database, link) = (self.database, self.master.as_ref().and_then(|master| master.link));
        if let Some(session) = link.and_then(|id| sessions.get_mut(id)) {
            session.db = database;
        }
        self.report(sessions, persist, now);
    }

    pub(super) fn disconnect_master(&mut self, sessions: &mut Sessions) {
        let link = self.master.as_mut().and_then(|master| master.link.take());
        if let Some(id) = link {
            sessions.disconnect(id);
        }
    }

    /// Closes the connection to the master, and schedules the next one.
    pub(super) fn drop_link(&mut self, sessions: &mut Sessions, config: &Config, id: SessionId, now: i64) {
        sessions.disconnect(id);
        self.lose_master(config, id, now);
    }

    /// Disconnects from the master because of a failure.
    pub(super) fn give_up_link(
        &mut self,
        sessions: &mut Sessions,
        config: &Config,
        id: SessionId,
        reason: &str,
        now: i64,
    ) {
        if let Some(master) = self.master.as_mut().filter(|master| master.link == Some(id)) {
            let failure = match master.stage {
                Stage::Stream => Failure::Stream,
                _ if master.is_syncing() => Failure::Snapshot,
                _ => Failure::Handshake,
            };
            master.fail(config, failure, reason, now);
        }
        self.drop_link(sessions, config, id, now);
    }

    /// Buffers the master's input while a script runs, because the data must not change between the script's time
    /// slices.
    fn hold_back(&mut self, sessions: &mut Sessions, config: &Config, id: SessionId, input: &[u8], now: i64) {
        let Some(master) = self.master.as_mut().filter(|master| master.link == Some(id)) else { return };
        master.heard = now;
        if !grow_buffer(&mut master.held, input.len()) {
            return self.give_up_link(sessions, config, id, NO_BUFFER, now);
        }
        master.held.extend_from_slice(input);
    }

    /// Disconnects from the master until [`Replication::retry_now`], so that the offset stands still.
    pub(in crate::engine) fn suspend(&mut self, sessions: &mut Sessions, now: i64) {
        self.disconnect_master(sessions);
        if let Some(master) = &mut self.master {
            if master.is_connected() {
                master.down_since = now;
            }
            master.leave(i64::MAX);
        }
    }

    #[inline(never)]
    pub(super) fn tick_replica(
        &mut self,
        sessions: &mut Sessions,
        config: &Config,
        metrics: &mut Metrics,
        persist: &Persistence,
        now: i64,
    ) {
        let timeout = self.settings.timeout * 1000;
        let waits_for_store = self.waits_for_store(config, persist, now);
        let Some(master) = &mut self.master else { return };
        master.next_check = now + RETRY_MS;
        match (master.link, &master.stage) {
            (None, _) if now >= master.retry_at && waits_for_store => master.retry_at = now + RETRY_MS,
            (None, _) if now >= master.retry_at => {
                master.heard = now;
                master.stage = Stage::Greeting;
                let (host, port) = (master.host.clone(), master.port);
                config.notice(&format!("Connecting to MASTER {host}:{port}"));
                let id = sessions.open_link(metrics, host, port, Purpose::Master, now);
                if let Some(master) = &mut self.master {
                    (master.link, master.goal) = (Some(id), None);
                }
                match self.turn_interval {
                    0 => sessions.send_command(id, &[b"PING"]),
                    // Skipping PING saves a round trip on every poll.
                    _ => self.introduce(sessions, config, id),
                }
            }
            (Some(_), Stage::Stream) if master.is_fed => {}
            (Some(id), _) if now - master.heard > timeout => {
                config.notice("Timeout connecting to the MASTER, or no data nor PING received");
                self.drop_link(sessions, config, id, now);
            }
            (Some(_), Stage::Stream) if now >= master.next_report => self.report(sessions, persist, now),
            // A newline keeps the master from timing out while a long snapshot loads.
            (Some(id), Stage::Snapshot(_)) => {
                if let Some(session) = sessions.get_mut(id).filter(|session| session.out.is_empty()) {
                    session.out.push(b'\n');
                }
                sessions.list(id);
            }
            _ => {}
        }
        self.end_turn(sessions, now);
    }

    /// Closes the link to the master, if there is one. The replica connects again later.
    pub(in crate::engine) fn drop_master_link(&mut self, sessions: &mut Sessions, config: &Config, now: i64) {
        if let Some(id) = self.master.as_ref().and_then(|master| master.link) {
            self.drop_link(sessions, config, id, now);
        }
    }
}

impl Engine {
    /// Takes input from the master. [`Replication::end_turn`] must follow.
    pub(in crate::engine) fn read_from_master(&mut self, id: SessionId, mut input: &[u8]) {
        if self.scripts.is_running() {
            return self.replication.hold_back(&mut self.sessions, &self.config, id, input, self.keyspace.now());
        }
        let now = self.keyspace.now();
        while let Some(master) =
            self.replication.master.as_mut().filter(|master| IS_SUPPORTED && master.link == Some(id))
        {
            master.heard = now;
            match &mut master.stage {
                Stage::Disconnected => return,
                Stage::Stream => return self.apply_stream(id, input),
                Stage::Snapshot(_) => match self.load_snapshot(input) {
                    Ok(rest) if rest.is_empty() => return,
                    Ok(rest) => return self.apply_stream(id, &rest),
                    Err(reason) => {
                        return self.replication.give_up_link(
                            &mut self.sessions,
                            &self.config,
                            id,
                            &reason,
                            self.keyspace.now(),
                        );
                    }
                },
                _ => {}
            }
            let Some(session) = self.sessions.get_mut(id) else { return };
            session.pending.extend_from_slice(std::mem::take(&mut input));
            // Handshake lines are short, so a long one is a protocol error.
            let Some(line) = line(&mut session.pending) else {
                if session.pending.len() > 1 << 16 {
                    self.replication.give_up_link(
                        &mut self.sessions,
                        &self.config,
                        id,
                        "The master does not speak the replication protocol",
                        self.keyspace.now(),
                    );
                }
                return;
            };
            let read = self.replication.read_line(&self.keyspace, &mut self.sessions, &self.config, id, &line);
            if let Err(reason) =
                read.and_then(|is_answer| if is_answer { self.read_psync_reply(id, &line) } else { Ok(()) })
            {
                return self.replication.give_up_link(
                    &mut self.sessions,
                    &self.config,
                    id,
                    &reason,
                    self.keyspace.now(),
                );
            }
            let is_binary = self
                .replication
                .master
                .as_ref()
                .is_some_and(|master| matches!(master.stage, Stage::Snapshot(_) | Stage::Stream));
            if is_binary {
                let rest =
                    self.sessions.get_mut(id).map(|session| std::mem::take(&mut session.pending)).unwrap_or_default();
                return self.read_from_master(id, &rest);
            }
        }
    }

    /// Resumes the work that a running script has delayed: the master's input, the cluster bus and snapshots for
    /// replicas.
    pub(in crate::engine) fn resume_replication(&mut self) {
        if !IS_SUPPORTED {
            return;
        }
        let held =
            self.replication.master.as_mut().and_then(|master| master.link.zip(Some(std::mem::take(&mut master.held))));
        if let Some((id, held)) = held.filter(|(_, held)| !held.is_empty()) {
            self.read_from_master(id, &held);
            self.replication.end_turn(&mut self.sessions, self.keyspace.now());
        }
        self.resume_bus();
        self.begin_snapshots();
    }
}
