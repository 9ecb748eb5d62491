//! Holds clients' input outside the engine while writes are paused.
//!
//! Nothing is evicted during a pause. In a full cache, the waiting requests would take the last free memory, and their
//! connections would then have to be closed.

use super::supply::MAX_SPILL;
use crate::engine::{Engine, SessionId};
use crate::memory::{has_piece, UNCHECKED};

impl Engine {
    /// Returns whether it has taken over `input`, which follows all other input of the session.
    #[cold]
    pub(in crate::engine) fn spill_input(&mut self, id: SessionId, input: &[u8]) -> bool {
        let (Some(spill), Some(usage)) = (self.memory.spill, self.memory.usage()) else { return false };
        let Some(session) = self.sessions.get_mut(id).filter(|session| session.link.is_none()) else { return false };
        let is_first = session.overflow.is_empty();
        // A long request is probably a write, but that is known only once it is complete.
        let is_long = self.pauses.is_for_snapshot() && session.unprocessed() + input.len() > UNCHECKED;
        // One that is announced as too long to wait here is skipped like any oversized request.
        let capacity = MAX_SPILL.max(usage.limit / 8);
        let is_long = is_long && session.parser.as_ref().is_none_or(|parser| parser.progress().1 <= capacity);
        if is_first && !(usage.is_close() && (session.paused || is_long)) {
            return false;
        }
        if session.overflow.push(spill, input, capacity) {
            session.paused |= is_first;
            return true;
        }
        if !is_first {
            self.close_for_input(id);
        }
        !is_first
    }

    /// Takes spilled input back for as long as the session can run it.
    #[cold]
    pub(in crate::engine) fn resume_spilled_input(&mut self, id: SessionId) {
        let Some(mut waiting) = self.sessions.get_mut(id).map(|session| std::mem::take(&mut session.overflow)) else {
            return;
        };
        while let Some(session) = self.sessions.get_mut(id) {
            let Some(bytes) = waiting.next_len().filter(|_| !session.holds_input() && !session.stalled) else {
                return session.overflow.append(waiting);
            };
            let has_reserve = |engine: &Self| engine.memory.usage().is_some_and(|usage| !usage.exhausted);
            if !(has_piece(bytes) || self.make_piece(bytes) || has_reserve(self)) {
                return self.close_for_input(id);
            }
            self.accept(id, &waiting.pop());
        }
    }
}
