//! Sends the replication stream to the connected replicas (followers), and appends it to the backlog, from which a
//! replica can catch up after a reconnection.
//!
//! The stream is buffered for a replica that is still receiving its snapshot. A replica must never miss a byte, so it
//! is disconnected if there is no memory for its copy.

use super::{Backlog, IS_SUPPORTED, Replication};
use crate::engine::Engine;
use crate::engine::clients::session::FollowerStage as Stage;
use crate::memory::{Need, RESERVE, leaving};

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
        // Each replica gets a copy, which needs contiguous memory. Without one it would have to synchronize again.
        let whole = self.replication.writer.as_ref().map_or(0, |writer| writer.complete_len());
        if whole > RESERVE {
            let mut need = Need::default();
            for session in self.replication.followers.iter().filter_map(|&id| self.sessions.get(id)) {
                need.piece(whole + session.out.len() + RESERVE / 2);
            }
            self.compact_for(&need);
        }
        let Some(mut writer) = self.replication.writer.take() else { return };
        writer.take_complete(|bytes| self.pass_on(bytes));
        self.replication.writer = Some(writer);
        // Disconnecting a replica has just turned recording off if it found no other reader of effects than this writer.
        self.keyspace.changes.record_effects = true;
    }

    /// Sends stream bytes to all replicas, and appends them to the backlog.
    pub(super) fn pass_on(&mut self, bytes: &[u8]) {
        self.replication.advance(bytes);
        for at in 0..self.replication.followers.len() {
            let id = self.replication.followers[at];
            let Some(session) = self.sessions.get_mut(id) else { continue };
            let Some(follower) = session.follower.as_mut().filter(|_| !session.killed) else { continue };
            let is_online = follower.stage == Stage::Online;
            let buffer = if is_online { &mut session.out } else { &mut follower.waiting };
            let fits = buffer.capacity() - buffer.len() >= bytes.len();
            if !fits
                && leaving(buffer.len() + bytes.len(), || {
                    buffer.try_reserve(bytes.len()).or_else(|_| buffer.try_reserve_exact(bytes.len())).ok()
                })
                .is_none()
            {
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
