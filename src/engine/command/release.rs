//! Releases the state that a session holds in other parts of the engine: its blocked command, watched keys,
//! subscriptions, tracking, MONITOR and, for a replica, the snapshot that it is being sent.
//!
//! [`Engine::kill`] leaves the session itself in place until the host closes it, so it is safe during a command.

use crate::engine::{Engine, SessionId};

impl Engine {
    /// Asks the host to close a session immediately. Nothing reaches the session from now on.
    pub(in crate::engine) fn kill(&mut self, id: SessionId) {
        self.unblock(id);
        self.stop_listening(id);
        if self.sessions.drop_snapshot(&mut self.keyspace, id) {
            let Engine { pauses, keyspace, sessions, waits, replication, persist, .. } = self;
            pauses.update_for_snapshot(keyspace, sessions, waits, replication, persist);
        }
        self.sessions.disconnect(id);
    }

    /// Closes a session whose output cannot be buffered.
    pub(in crate::engine) fn close_for_output(&mut self, id: SessionId) {
        self.metrics.stats.output_limit_closed += 1;
        self.kill(id);
    }

    /// Ends a session's WATCH, subscriptions, tracking and MONITOR.
    pub(in crate::engine) fn stop_listening(&mut self, id: SessionId) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        self.watches.remove_session(id, session);
        self.subscriptions.remove_session(id, session);
        self.tracking.remove_session(id, session);
        self.monitors.remove_session(id, session);
        self.refresh_listeners();
    }

    /// Unwatches all keys of a session.
    pub(in crate::engine) fn unwatch_all(&mut self, id: SessionId) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        self.watches.remove_session(id, session);
        self.refresh_listeners();
    }
}
