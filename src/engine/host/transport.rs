//! The host's calls for a connection: it passes in the bytes that it has received, confirms the output that it has
//! sent, and may poll for the reply to a blocked command. The engine has no sockets of its own.
//!
//! Each call can run commands, and so produce output for any session. The host then collects it through `command/output.rs`.

use crate::engine::command::output::STALL_BYTES;
use crate::engine::{Engine, Session, SessionId};

impl Engine {
    /// Receives bytes from a session's connection. Runs the complete requests and buffers the rest.
    pub fn receive(&mut self, id: SessionId, input: &[u8]) {
        let now = self.keyspace.now();
        self.metrics.stats.turns[0] += 1;
        let Some(session) = self.sessions.get_mut(id) else { return };
        session.active = now;
        session.traffic.0 += input.len() as u64;
        if session.closing || session.killed {
            return;
        }
        if session.link.is_some() {
            self.receive_from_link(id, input);
            return self.finish();
        }
        // Requests that wait for their turn run now if they hold much memory, which the new input may need.
        let usage = if session.yields { self.memory.usage() } else { None };
        let hoarded = usage.map_or(usize::MAX, |usage| usage.free() / 4);
        let is_hoarding = |session: &&mut Session| session.yields && session.pending.capacity() > hoarded;
        while let Some(session) = self.sessions.get_mut(id).filter(is_hoarding) {
            session.yields = false;
            self.go_on(id);
        }
        self.accept(id, input);
        self.metrics.stats.bytes_in += input.len() as u64;
        self.sessions.watch_idle(id);
        self.finish();
    }

    /// Records that the host took `count` bytes of a session's output. Returns true if that resumed a stalled session,
    /// whose commands may have written data.
    pub fn sent(&mut self, id: SessionId, count: usize) -> bool {
        let (now, max_idle) = (self.keyspace.now(), self.memory.max_idle_buffer(&self.sessions));
        let Some(session) = self.sessions.get_mut(id) else { return false };
        let count = count.min(session.unsent());
        session.active = session.active.max(now);
        session.out_sent += count;
        session.traffic.1 += count as u64;
        if session.out_sent == session.out.len() {
            if session.out.capacity() > max_idle {
                session.out = Vec::new();
            } else {
                session.out.clear();
            }
            session.out_sent = 0;
        } else if session.receives_pushes() && session.out_sent >= session.unsent() {
            // This output may never be empty, and would otherwise grow with everything that the client has read.
            session.out = session.take_output();
        }
        let resume = session.stalled && session.unsent() <= STALL_BYTES / 2;
        let (follows, is_replica) = (session.follower.is_some(), session.is_replica());
        if resume {
            session.stalled = false;
        }
        self.metrics.stats.turns[1] += 1;
        match is_replica {
            true => self.metrics.stats.replicated[1] += count as u64,
            false => self.metrics.stats.bytes_out += count as u64,
        }
        self.sessions.note_buffers(id);
        self.sessions.watch_idle(id);
        self.check_output_limit(id);
        if follows {
            self.feed_snapshot(id);
        }
        if resume {
            self.go_on(id);
            self.finish();
        }
        resume
    }

    /// Polls for the reply of a blocked session whose host may disappear without notice. Such a session is served, or
    /// timed out, only here.
    pub fn ask_again(&mut self, id: SessionId) {
        let Some(blocked) = self.sessions.get(id).and_then(|session| session.blocked.as_ref()) else { return };
        let (db, deadline) = (blocked.db, blocked.wait.deadline);
        for at in 0..blocked.wait.keys.len() {
            let blocked = self.sessions.get(id).and_then(|session| session.blocked.as_ref());
            let Some(key) = blocked.and_then(|blocked| blocked.wait.keys.get(at)).cloned() else { break };
            self.retry_for(id, db, &key);
        }
        self.serve_store_waits(Some(id));
        if deadline.is_some_and(|deadline| deadline <= self.keyspace.now()) {
            self.time_out(id);
        }
        self.serve_waits();
        self.finish();
    }
}
