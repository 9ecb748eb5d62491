//! Writes to a session from outside its own commands, as for a pub/sub message or the reply to a blocked command, and
//! hands each session's output to the host.
//!
//! A session with too much unsent output is *stalled*: it runs no more commands until the host has taken some. One that
//! exceeds its output limit, or loses output for lack of memory, is closed.

use crate::engine::{Engine, Memory, SessionId, Sessions};
use crate::resp::{Reply, lost};

/// A session with more unsent output than this runs no further command until the host has taken some. A client that
/// never reads therefore costs at most this much plus one reply, unless a higher limit is configured for it.
pub(in crate::engine) const STALL_BYTES: usize = 1 << 20;

impl Sessions {
    /// A session's unsent output. It is empty if the session must be closed at once.
    pub fn output(&self, id: SessionId) -> &[u8] {
        self.get(id).filter(|session| !session.killed).map_or(&[], |session| &session.out[session.out_sent..])
    }

    /// Whether the host must close a session: at once if it was killed, otherwise when its output has been sent.
    pub fn is_to_close(&self, id: SessionId) -> bool {
        self.get(id).is_some_and(|session| session.killed || (session.closing && session.unsent() == 0))
    }

    /// Pauses a session with `output` bytes of replies until the host has taken some. Returns false if the session
    /// continues instead.
    #[cold]
    pub(in crate::engine) fn stall(&mut self, memory: &Memory, id: SessionId, output: usize) -> bool {
        let stalls = !self.runs_into_limit(id, output, memory.limit());
        if let Some(session) = self.get_mut(id) {
            session.stalled = stalls;
        }
        stalls
    }
}

impl Engine {
    /// Writes a reply or push to a session from outside its own commands.
    pub(in crate::engine) fn write_to(&mut self, id: SessionId, write: impl FnOnce(&mut Reply)) {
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

    /// Closes a session if part of its output was dropped for lack of memory. Its client would otherwise misread the
    /// following replies.
    #[inline]
    pub(super) fn check_lost(&mut self, id: SessionId) {
        if lost() {
            self.close_for_output(id);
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
}
