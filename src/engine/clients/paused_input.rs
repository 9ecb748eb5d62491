//! Decides when to *spill* a client's input during a write pause: to hand it to the host, which holds it outside the
//! engine's memory until the session can continue.
//!
//! Nothing is evicted during a pause. In a full cache, the waiting requests would take the last free memory, and their
//! connections would then have to be closed. Once a session has spilled, its later input must spill too, to stay in
//! order.

use crate::engine::memory::MAX_SPILL;
use crate::engine::{Memory, Pauses, SessionId, Sessions};
use crate::memory::UNCHECKED;

/// The outcome of [`spill_input`].
pub(in crate::engine) enum Spilled {
    /// The input must be kept in memory.
    No,
    Yes,
    /// Earlier input was spilled, but this does not fit. The session must be closed.
    Full,
}

/// Tries to spill `input`, which follows all other input of the session.
#[cold]
pub(in crate::engine) fn spill_input(
    memory: &Memory,
    sessions: &mut Sessions,
    pauses: &Pauses,
    id: SessionId,
    input: &[u8],
) -> Spilled {
    let (Some(spill), Some(usage)) = (memory.spill, memory.usage()) else { return Spilled::No };
    let Some(session) = sessions.get_mut(id).filter(|session| session.link.is_none()) else { return Spilled::No };
    let is_first = session.overflow.is_empty();
    // A long request is probably a write, but that is known only once it is complete.
    let is_long = pauses.is_for_snapshot() && session.unprocessed() + input.len() > UNCHECKED;
    // A request that is announced as too long to spill is skipped like any oversized request.
    let capacity = MAX_SPILL.max(usage.limit / 8);
    let is_long = is_long && session.parser.as_ref().is_none_or(|parser| parser.progress().1 <= capacity);
    if is_first && !(usage.is_close() && (session.paused || is_long)) {
        return Spilled::No;
    }
    if session.overflow.push(spill, input, capacity) {
        session.paused |= is_first;
        return Spilled::Yes;
    }
    if is_first { Spilled::No } else { Spilled::Full }
}
