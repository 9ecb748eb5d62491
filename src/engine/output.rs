//! Writes to sessions outside their own commands, and hands output to the host.

use super::session::Blocked;
use super::{Engine, Memory, SessionId, Sessions};
use crate::resp::{lost, Fault, Reply};

/// A session with more unsent output than this runs no further command until the host has taken some. A client that
/// never reads therefore costs at most this much plus one reply, unless a higher limit is configured for it.
pub(super) const STALL_BYTES: usize = 1 << 20;

impl Sessions {
    /// A session's unsent output. It is empty if the session must be closed at once.
    pub fn output(&self, id: SessionId) -> &[u8] {
        self.get(id).filter(|session| !session.killed).map_or(&[], |session| &session.out[session.out_sent..])
    }

    /// Whether the host must close a session: at once if it was killed, otherwise when its output has been sent.
    pub fn is_to_close(&self, id: SessionId) -> bool {
        self.get(id).is_some_and(|session| session.killed || (session.closing && session.unsent() == 0))
    }

    /// Makes a session with `output` bytes of replies wait until the host has taken some. Returns false if it goes on instead.
    #[cold]
    pub(super) fn stall(&mut self, memory: &Memory, id: SessionId, output: usize) -> bool {
        let stalls = !self.runs_into_limit(id, output, memory.limit());
        if let Some(session) = self.get_mut(id) {
            session.stalled = stalls;
        }
        stalls
    }
}

impl Engine {
    /// Writes a reply or push to a session from outside its own commands.
    pub(super) fn write_to(&mut self, id: SessionId, write: impl FnOnce(&mut Reply)) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        if session.killed || session.closing {
            return;
        }
        let resp3 = session.resp3;
        write(&mut Reply::new(&mut session.out, resp3));
        self.sessions.list(id);
        self.check_lost(id);
        self.check_output_limit(id);
        self.check_client_memory(id);
    }

    /// Sends the reply to a command that has waited, and counts the call.
    pub(super) fn finish_blocked(&mut self, id: SessionId, blocked: Option<Blocked>, write: impl FnOnce(&mut Reply)) {
        let mut out = Vec::new();
        write(&mut Reply::new(&mut out, self.sessions.get(id).is_some_and(|session| session.resp3)));
        if let Some(Blocked { command, args, .. }) = blocked {
            if let Some(begun) = self.metrics.start_timing(command) {
                self.metrics.end_timing(self.sessions.get(id), command, args.args(), begun, self.keyspace.now());
            }
            self.metrics.count_calls(command, 1);
            if let Some(error) = out.strip_prefix(b"-") {
                self.metrics.count_failed(command);
                self.metrics.count_error(Fault::made(error.trim_ascii_end()).code());
            }
        }
        self.write_to(id, |reply| reply.raw(&out));
    }

    /// Closes a session whose output lacks something for want of memory: what follows would be taken for it.
    #[inline]
    pub(super) fn check_lost(&mut self, id: SessionId) {
        if lost() {
            self.metrics.stats.output_limit_closed += 1;
            self.kill(id);
        }
    }

    /// The next session that has output or must be closed. The host calls this until it returns `None`.
    pub fn next_listed(&mut self) -> Option<SessionId> {
        let id = self.sessions.next_listed()?;
        // Blocked commands and suspended scripts write their replies without these checks.
        self.check_output_limit(id);
        self.check_client_memory(id);
        Some(id)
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
}
