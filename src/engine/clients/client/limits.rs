//! Closes sessions that exceed `client-output-buffer-limit`, `maxmemory-clients` or the idle `timeout`. In-process
//! clients are exempt, because they have no connection to close.

use crate::engine::{Engine, SessionId};

impl Engine {
    /// Closes a session that has too much pending output.
    pub(in crate::engine) fn check_output_limit(&mut self, id: SessionId) {
        if self.sessions.exceeds_output_limit(id, self.replication.settings.backlog_size, self.keyspace.now()) {
            self.close_for_output(id);
        }
    }

    /// Enforces `maxmemory-clients` after a session may have grown.
    #[inline]
    pub(in crate::engine) fn check_client_memory(&mut self, id: SessionId) {
        if self.sessions.limits.all_memory != 0 {
            self.evict_clients(id);
        }
    }

    #[inline(never)]
    fn evict_clients(&mut self, id: SessionId) {
        let limit = self.sessions.limits.total_memory(self.memory.limit());
        for id in self.sessions.select_for_eviction(id, limit) {
            self.metrics.stats.evicted_sessions += 1;
            self.kill(id);
        }
    }

    /// Tells the engine how many bytes of a session's output wait in the host. They count towards the session's limits.
    pub fn set_host_buffer(&mut self, id: SessionId, bytes: usize) {
        self.sessions.set_host_buffer(id, bytes, self.keyspace.now());
        self.check_output_limit(id);
        self.check_client_memory(id);
    }

    /// Closes sessions that have been idle for too long, and applies the limits to those whose output is waiting.
    pub(in crate::engine) fn sweep_sessions(&mut self) {
        let Some((idle, waiting)) = self.sessions.sweep(self.keyspace.now()) else { return };
        idle.into_iter().for_each(|id| self.kill(id));
        for id in waiting {
            let Some(session) = self.sessions.get(id) else { continue };
            if session.stalled && self.sessions.runs_into_limit(id, session.unsent(), self.memory.limit()) {
                self.sessions.get_mut(id).expect("checked above").stalled = false;
                self.sessions.resume(id);
            }
            self.check_output_limit(id);
            self.check_client_memory(id);
        }
    }
}
