//! Sends snapshots to replicas for a full synchronization. Each is a cut (a point-in-time view) of the keyspace at one
//! replication offset. It is serialized in pieces as the replica reads it, while clients keep writing. Their writes are
//! buffered and sent after the snapshot.
//!
//! ```text
//! +FULLRESYNC id offset | $EOF:mark | RDB | mark     the stream follows once the replica has acknowledged
//! +FULLRESYNC id offset | \n ... | $length | RDB     without `capa eof`: a first pass measures the length
//! ```

use super::IS_SUPPORTED;
use super::Replication;
use crate::engine::clients::session::{End, Follower, FollowerStage as Stage, Sending};
use crate::engine::{Config, Engine, SessionId, Sessions};
use crate::keyspace::{Keyspace, Lost};
use crate::memory::grow_buffer;
use crate::rdb::file::FileWriter;

/// The bytes of a snapshot that are serialized and handed to the session at a time.
const PIECE: usize = 32 << 10;

/// The same if memory is too fragmented for the buffer of such a piece.
const SHORT_PIECE: usize = PIECE / 4;

/// After this many snapshots in a row were lost for lack of memory, the next one pauses writes.
const SHARED_ATTEMPTS: u8 = 2;

impl Replication {
    /// Whether a replica is receiving a snapshot that needs writes to be paused.
    pub(in crate::engine) fn sends_exclusive_snapshot(&self, sessions: &Sessions) -> bool {
        IS_SUPPORTED
            && self.followers(sessions).any(|follower| follower.snapshot.as_ref().is_some_and(|one| one.is_exclusive))
    }

    /// The database that is selected at the end of the stream, or -1 if the next command is a SELECT.
    fn stream_database(&self) -> i64 {
        match &self.writer {
            Some(writer) => writer.database().map_or(-1, |db| db as i64),
            None => self.database as i64,
        }
    }

    /// Begins a follower's snapshot. Returns false if no more snapshots can run at once.
    fn begin_snapshot(
        &mut self,
        keyspace: &mut Keyspace,
        sessions: &mut Sessions,
        config: &Config,
        id: SessionId,
    ) -> bool {
        let Some(follower) = sessions.get(id).and_then(|session| session.follower.as_ref()) else { return true };
        let (supports_eof, is_silent) = (follower.supports_eof, follower.is_silent);
        let reads_valkey = follower.reads_valkey;

        let database = self.stream_database();
        let Some(cut) = keyspace.cut() else { return false };
        let (size, writer, end) = match supports_eof {
            true => {
                let mark = self.derive_history(keyspace.now_us() ^ (id as i64 + 1) << 40);
                let size = format!("$EOF:{}\r\n", String::from_utf8_lossy(&mark));
                (size, FileWriter::of_cut(cut, database).for_valkey(reads_valkey), End::Mark(mark))
            }
            false => {
                let mut writer = FileWriter::measuring(cut, database).for_valkey(reads_valkey);
                let is_short = (0..2).any(|_| writer.next(keyspace, PIECE).is_some_and(|piece| piece.is_empty()));
                match is_short {
                    true => {
                        let (writer, length) = writer.measured();
                        (format!("${length}\r\n"), writer, End::Length)
                    }
                    // Newlines serve as heartbeats until the length is known.
                    false => ("\n".into(), writer, End::Unmeasured),
                }
            }
        };
        self.syncs[0] += 1;
        let is_exclusive = self.lost_snapshots >= SHARED_ATTEMPTS;
        if is_exclusive {
            // A replica that keeps failing must not keep writes paused.
            self.lost_snapshots = 0;
        }
        config.notice("Starting a snapshot for SYNC with a replica");
        let (history, offset) = (self.history(), self.offset);
        let Some(session) = sessions.get_mut(id) else { return true };
        if !is_silent {
            let line = format!("+FULLRESYNC {} {offset}\r\n", String::from_utf8_lossy(&history));
            session.out.extend_from_slice(line.as_bytes());
        }
        session.out.extend_from_slice(size.as_bytes());
        if let Some(follower) = &mut session.follower {
            let sending = Sending { cut, writer: Box::new(writer), end, is_exclusive };
            (follower.stage, follower.snapshot) = (Stage::Snapshot, Some(sending));
            follower.waiting.clear();
        }
        sessions.list(id);

        true
    }
}

impl Sessions {
    /// Ends the snapshot of a follower that is gone. Returns whether it had one.
    pub(in crate::engine) fn drop_snapshot(&mut self, keyspace: &mut Keyspace, id: SessionId) -> bool {
        let follower = self.get_mut(id).and_then(|session| session.follower.as_mut());
        let Some(sending) = follower.and_then(|follower| follower.snapshot.take()) else { return false };
        keyspace.end_cut(sending.cut);
        true
    }
}

impl Engine {
    /// Starts the snapshots of waiting replicas, up to the limit on concurrent snapshots.
    pub(in crate::engine) fn begin_snapshots(&mut self) {
        // A snapshot must not contain part of a script's writes, so it starts when the script has ended.
        if !IS_SUPPORTED || self.scripts.is_running() {
            return;
        }
        let is_waiting = |engine: &Engine, id: SessionId| {
            let session = engine.sessions.get(id).filter(|session| !session.killed);
            session.and_then(|session| session.follower.as_ref()).is_some_and(|one| one.stage == Stage::Waiting)
        };
        let waiting = self.replication.followers.iter().copied().filter(|&id| is_waiting(self, id));
        for id in waiting.collect::<Vec<_>>() {
            if self.replication.begin_writing() {
                self.refresh_listeners();
            }
            // Earlier writes are part of the snapshot, and the stream after it must begin with a SELECT.
            self.feed_followers();
            if let Some(writer) = self.replication.writer() {
                writer.forget_database();
            }
            if !self.replication.begin_snapshot(&mut self.keyspace, &mut self.sessions, &self.config, id) {
                break;
            }
            let Engine { pauses, keyspace, sessions, waits, replication, persist, .. } = self;
            pauses.update_for_snapshot(keyspace, sessions, waits, replication, persist);
        }
    }

    /// Gives a replica the next piece of its snapshot once its output buffer is empty, and handles the end of the
    /// snapshot.
    pub(in crate::engine) fn feed_snapshot(&mut self, id: SessionId) {
        let is_sending = |follower: &Follower| IS_SUPPORTED && follower.snapshot.is_some();
        if self.sessions.get(id).and_then(|session| session.follower.as_deref()).is_some_and(is_sending) {
            self.make_room_for_part();
        }
        self.feed_piece(id, 0);
    }

    fn feed_piece(&mut self, id: SessionId, mut shortages: usize) {
        let session = self.sessions.get_mut(id);
        let Some(session) = session.filter(|_| IS_SUPPORTED) else { return };
        let Some(Follower { snapshot, stage, waiting, .. }) = session.follower.as_deref_mut() else { return };
        if !session.out.is_empty() || session.killed {
            return;
        }
        let Some(Sending { cut, writer, end, .. }) = snapshot else { return };
        let cut = *cut;
        // The snapshot is no longer consistent, so the replica must request a new one.
        if let Some(lost) = self.keyspace.tracker.lost(cut) {
            if lost == Lost::Memory {
                self.config.notice("Disconnecting a replica: out of memory for the keys written during its snapshot");
                self.replication.lost_snapshots = self.replication.lost_snapshots.saturating_add(1);
            }
            return self.kill(id);
        }
        let piece = [PIECE, SHORT_PIECE].into_iter().find_map(|least| match end {
            End::Unmeasured => writer.next(&self.keyspace, least),
            _ => writer.next_of_cut(&mut self.keyspace, least),
        });
        let Some(piece) = piece else {
            if self.provide_for_part(&mut shortages) {
                return self.feed_piece(id, shortages);
            }
            let reason = self.keyspace.stored.take_failure();
            let reason = reason.as_deref().unwrap_or("out of memory for its snapshot, or the data was flushed");
            self.config.notice(&format!("Disconnecting a replica: {reason}"));
            return self.kill(id);
        };
        let is_read = piece.is_empty();
        match end {
            End::Unmeasured if is_read => {
                let (again, length) = std::mem::take(&mut **writer).measured();
                (**writer, *end) = (again, End::Length);
                session.out.extend_from_slice(format!("${length}\r\n").as_bytes());
            }
            End::Unmeasured => session.out.push(b'\n'),
            End::Mark(mark) if is_read => {
                session.out.extend_from_slice(mark);
                *stage = Stage::Confirming;
            }
            End::Length if is_read => {
                session.out.append(waiting);
                *stage = Stage::Online;
            }
            _ => session.out = piece,
        }
        if is_read && *stage != Stage::Snapshot {
            *snapshot = None;
            self.keyspace.end_cut(cut);
            self.replication.lost_snapshots = 0;
            let Engine { pauses, keyspace, sessions, waits, replication, persist, .. } = self;
            pauses.update_for_snapshot(keyspace, sessions, waits, replication, persist);
            self.begin_snapshots();
        }
        self.sessions.list(id);
    }
}

/// Starts sending the stream to a replica that has acknowledged its snapshot.
pub(super) fn confirm_snapshot(sessions: &mut Sessions, id: SessionId) {
    let Some(session) = sessions.get_mut(id) else { return };
    let Some(follower) = session.follower.as_mut().filter(|one| one.stage == Stage::Confirming) else { return };
    follower.stage = Stage::Online;
    // The replica has read all output, so this normally moves the buffer without a copy.
    let waiting = std::mem::take(&mut follower.waiting);
    match session.out.is_empty() {
        true => session.out = waiting,
        false if grow_buffer(&mut session.out, waiting.len()) => session.out.extend_from_slice(&waiting),
        false => session.killed = true,
    }
    sessions.list(id);
}
