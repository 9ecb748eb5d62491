//! Opens and closes sessions, and releases what other parts of the engine hold for them.

use super::{Engine, SessionId};
use crate::resp::Fault;

impl Engine {
    /// Opens a session. An `internal` one is an in-process client: it need not authenticate, and it uses RESP3.
    pub fn open(&mut self, internal: bool) -> SessionId {
        self.insert_session(internal, true)
    }

    /// Like [`Engine::open`], but checks for memory. Without it, a network client gets an error reply and is closed,
    /// and an in-process client gets no session.
    pub fn try_open(&mut self, internal: bool) -> Option<SessionId> {
        let fits = self.make_room_for_session(internal);
        (fits || !internal).then(|| self.insert_session(internal, fits))
    }

    fn insert_session(&mut self, internal: bool, fits: bool) -> SessionId {
        let (id, session) = self.sessions.insert(internal, fits, self.keyspace.now());
        self.acl.assign_initial_user(session);
        self.metrics.stats.sessions += 1;
        if session.refused {
            self.metrics.stats.rejected += 1;
            let error = if fits { "ERR max number of clients reached" } else { "OOM no memory for another client" };
            self.write_to(id, |reply| reply.error(&Fault::Text(error)));
            if let Some(session) = self.sessions.get_mut(id) {
                session.closing = true;
            }
        }
        self.sessions.watch_idle(id);
        id
    }

    /// Closes a session and drops its unsent output.
    pub fn close(&mut self, id: SessionId) {
        if self.sessions.get(id).is_none() {
            return;
        }
        self.end_link(id, None);
        self.lose_move(id);
        self.drop_snapshot(id);
        if self.replication.remove_follower(id, self.keyspace.now()) {
            self.begin_snapshots();
        }
        self.unblock(id);
        self.stop_listening(id);
        self.sessions.remove(id);
        // Clients that were waiting for this link can continue.
        self.finish();
    }

    /// Asks the host to close a session immediately. Nothing reaches the session from now on.
    pub(super) fn kill(&mut self, id: SessionId) {
        self.sessions.next_epoch();
        self.unblock(id);
        self.stop_listening(id);
        self.drop_snapshot(id);
        if let Some(session) = self.sessions.get_mut(id) {
            session.killed = true;
            session.pending = Vec::new();
            session.processed = 0;
            session.transaction = None;
        }
        self.sessions.list(id);
    }

    /// Ends a session's WATCH, subscriptions, tracking and MONITOR.
    pub(super) fn stop_listening(&mut self, id: SessionId) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        self.watches.remove_session(id, session);
        self.subscriptions.remove_session(id, session);
        self.tracking.remove_session(id, session);
        self.monitors.remove_session(id, session);
        self.refresh_listeners();
    }
}
