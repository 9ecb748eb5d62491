//! Sends the replication stream to the connected replicas (followers), and appends it to the backlog, from which a
//! replica can catch up after a reconnection.
//!
//! The stream is buffered for a replica that is still receiving its snapshot. A replica must never miss a byte, so it
//! is disconnected if there is no memory for its copy.

use super::{Backlog, IS_SUPPORTED, Replication};
use crate::engine::Engine;
use crate::engine::clients::session::{FollowerStage as Stage, Session};
use crate::memory::{Need, RESERVE, leaving};

/// The buffer that receives a connected replica's copy of the stream, and whether that replica is online.
fn stream_buffer(session: &mut Session) -> Option<(&mut Vec<u8>, bool)> {
    let follower = session.follower.as_mut().filter(|_| !session.killed)?;
    let is_online = follower.stage == Stage::Online;
    Some((if is_online { &mut session.out } else { &mut follower.waiting }, is_online))
}

/// Makes room for `bytes` more in such a buffer. Returns false if there is no memory.
fn reserve(buffer: &mut Vec<u8>, bytes: usize) -> bool {
    if buffer.capacity() - buffer.len() >= bytes {
        return true;
    }
    let size = buffer.len() + bytes;
    leaving(size, || buffer.try_reserve(bytes).or_else(|_| buffer.try_reserve_exact(bytes)).ok()).is_some()
}

impl Replication {
    /// Creates the backlog and, on a master, the writer of the stream. Returns whether this server writes the stream.
    pub(super) fn begin_writing(&mut self) -> bool {
        if self.backlog.is_none() {
            self.backlog = Some(Backlog::new(self.settings.backlog_size, self.offset));
            self.id = Some(self.history());
        }
        if self.master.is_none() {
            self.writer.get_or_insert_default();
        }
        self.master.is_none()
    }
}

impl Engine {
    /// Disconnects all replicas, so that they reconnect and resynchronize.
    pub(in crate::engine) fn disconnect_followers(&mut self) {
        for id in self.replication.followers.clone() {
            self.kill(id);
        }
    }

    /// Sends the commands that have been written to the stream since the last call.
    #[inline]
    pub(in crate::engine) fn feed_followers(&mut self) {
        if IS_SUPPORTED
            && self.replication.writer.as_ref().is_some_and(|writer| writer.len() > 0 || writer.is_incomplete)
        {
            self.send_written();
        }
    }

    #[inline(never)]
    fn send_written(&mut self) {
        if self.replication.writer.as_ref().is_some_and(|writer| writer.is_incomplete) {
            self.config.notice("Disconnecting all replicas: out of memory for the replication stream");
            // WAIT may be waiting for this offset.
            self.replication.offset = self.replication.written();
            self.replication.drop_backlog(self.keyspace.now_us());
            self.disconnect_followers();
            return self.refresh_listeners();
        }
        self.compact_for_followers(self.replication.writer.as_ref().map_or(0, |writer| writer.complete_len()));
        let Some(mut writer) = self.replication.writer.take() else { return };
        writer.take_complete(|bytes| self.pass_on(bytes));
        self.replication.writer = Some(writer);
        // Disconnecting a replica has just turned recording off if it found no other reader of effects than this writer.
        self.keyspace.changes.record_effects = true;
    }

    /// Compacts the heap if a replica's buffer cannot grow by `bytes`, because it would have to synchronize again.
    pub(super) fn compact_for_followers(&mut self, bytes: usize) {
        let mut need = Need::default();
        for &id in &self.replication.followers {
            if let Some((buffer, _)) = self.sessions.get_mut(id).and_then(stream_buffer)
                && !reserve(buffer, bytes)
            {
                need.piece(buffer.len() + bytes + RESERVE / 2);
            }
        }
        if need.total() > 0 {
            self.compact_for(&need);
        }
    }

    /// Sends stream bytes to all replicas, and appends them to the backlog.
    pub(super) fn pass_on(&mut self, bytes: &[u8]) {
        self.replication.advance(bytes);
        for at in 0..self.replication.followers.len() {
            let id = self.replication.followers[at];
            let Some(session) = self.sessions.get_mut(id) else { continue };
            let Some((buffer, is_online)) = stream_buffer(session) else { continue };
            if !reserve(buffer, bytes.len()) {
                self.config.notice("Disconnecting a replica: out of memory for its output buffer");
                self.replication.lost_snapshots = self.replication.lost_snapshots.saturating_add(!is_online as u8);
                self.kill(id);
                continue;
            }
            buffer.extend_from_slice(bytes);
            if is_online {
                self.sessions.list(id);
            }
            self.check_output_limit(id);
        }
    }
}
