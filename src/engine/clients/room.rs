//! Frees memory for sessions and for the copies of pub/sub messages.

use crate::engine::memory::SHORT_REPLY;
use crate::engine::residency::Eviction;
use crate::engine::{Engine, SessionId};
use crate::memory::{Need, RESERVE, UNCHECKED, Usage, buffer_growth, can_allocate_block};
use crate::resp::Fault;

/// In a full cache, the state of clients may take this part of the memory limit. More would leave no working space for writes.
const SHARE: usize = 4;

/// This many clients can connect, or block, however full memory is. They are needed to delete keys.
pub(in crate::engine) const MIN_CLIENTS: usize = 64;

impl Engine {
    /// Whether clients and cached scripts have used up their share of a full cache.
    pub(in crate::engine) fn is_client_share_used(&self, usage: Usage) -> bool {
        let held = self.client_bytes() + self.waits.bytes_with(0) + self.scripts.heap_bytes();
        self.evicts() && usage.free() < usage.limit / 8 && held > (usage.limit / SHARE).max(2 * RESERVE)
    }

    /// Makes room for another session, and returns whether it fits.
    pub(super) fn make_room_for_session(&mut self, internal: bool) -> bool {
        if self.sessions.open_count() < MIN_CLIENTS {
            return true;
        }
        let Some(usage) = self.memory.usage().filter(Usage::is_close) else { return true };
        let mut need = Need::default();
        (0..3).for_each(|_| _ = need.piece(self.sessions.growth()));
        // The host needs sessions of its own after network clients have taken all that they can.
        need.spare = if internal { RESERVE / 2 } else { RESERVE.min(usage.limit / 32).max(RESERVE / 2) };
        let eviction = if self.is_client_share_used(usage) { Eviction::NONE } else { self.eviction_between_commands() };
        // The free memory may be in holes that are too small for a session, which then takes from the reserve.
        let has_reserve = self.restore_reserve(eviction) || internal && can_allocate_block(need.spare);
        has_reserve && (self.supply().has(&need) || self.provide(&need, eviction))
    }

    /// Makes room for the small buffers that a session allocates without a check. Those of many sessions add up.
    #[inline]
    pub(in crate::engine) fn make_room_for_input(&mut self) {
        if self.sessions.open_count() >= MIN_CLIENTS && self.memory.is_exhausted() {
            self.restore_reserve(self.eviction_between_commands());
        }
    }

    /// Admits a small addition to a client's state, which may come from the allocator's reserve. Together, clients must not
    /// use that up.
    pub(in crate::engine) fn make_room_for_state(&mut self) -> Result<(), Fault> {
        let fits = self.sessions.buffer_bytes() <= UNCHECKED
            || !self.memory.is_reserve_low(0)
            || self.restore_reserve(self.eviction_between_commands());
        fits.then_some(()).ok_or(Fault::NO_MEMORY)
    }

    /// Outside a command, an eviction would be missing from a shared log, or interrupt a script.
    fn eviction_between_commands(&self) -> Eviction<'static> {
        if self.shared.is_enabled() || self.scripts.is_running() { Eviction::NONE } else { Eviction::TEMPORARY }
    }

    /// Makes room for a message of `bytes` in the outputs of `receivers`, and for `other_copies` that are made first.
    ///
    /// If the copies cannot fit, the message is refused, so that its subscribers stay connected. But if output that
    /// clients have left unread is what fills the memory, it goes ahead and closes the clients that do not read.
    #[cold]
    pub(in crate::engine) fn make_room_for_copies(
        &mut self,
        receivers: &[SessionId],
        other_copies: usize,
        bytes: usize,
    ) -> Result<(), Fault> {
        let each = bytes.saturating_add(SHORT_REPLY);
        let mut required = Need::default();
        required.blocks(each.saturating_mul(other_copies), each);
        let mut outputs = OutputGrowth::default();
        for session in receivers.iter().filter_map(|&id| self.sessions.get(id)) {
            outputs.add(&session.out, each);
        }
        let mut need = required.clone();
        // A buffer that grows may have to move, and then exists twice.
        need.blocks(outputs.added.saturating_add(outputs.largest_moved), outputs.largest);
        if need.total() <= UNCHECKED || need.piece(RESERVE / 2).fits() {
            return Ok(());
        }
        let is_due_to_slow_clients = self.sessions.unread_bytes() > bytes.saturating_mul(receivers.len());
        // Another engine has already accepted a replayed message.
        let may_close_clients = is_due_to_slow_clients || self.keyspace.is_repeated();
        let goes_ahead = self.provide(&need, Eviction::TEMPORARY) || may_close_clients && required.fits();
        goes_ahead.then_some(()).ok_or(Fault::Text("OOM no memory to copy the message for all subscribers"))
    }
}

/// How the output buffers of a message's receivers grow.
#[derive(Default)]
struct OutputGrowth {
    added: usize,
    largest: usize,
    /// The largest present capacity of a buffer that grows.
    largest_moved: usize,
}

impl OutputGrowth {
    /// Counts a buffer that receives `bytes`.
    fn add(&mut self, output: &Vec<u8>, bytes: usize) {
        let capacity = buffer_growth(output, bytes);
        if capacity > 0 {
            self.added = self.added.saturating_add(capacity - output.capacity());
            self.largest = self.largest.max(capacity);
            self.largest_moved = self.largest_moved.max(output.capacity());
        }
    }
}
