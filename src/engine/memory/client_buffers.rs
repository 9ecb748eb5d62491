//! Limits the memory that the buffers of clients take: unsent replies, and empty buffers that wait for reuse.

use super::Memory;
use super::state::SHORT_REPLY;
use crate::engine::Sessions;
use crate::memory::{RESERVE, UNCHECKED, can_allocate_block};

/// Sessions keep empty buffers of up to this size, while all buffers take less than this part of the memory limit.
const MAX_IDLE_BUFFER: usize = 64 << 10;
const IDLE_SHARE: usize = 128;

impl Memory {
    /// Whether `bytes` of new replies should leave the engine before more are written.
    pub(in crate::engine) fn should_send_first(&self, bytes: usize) -> bool {
        bytes > UNCHECKED && self.usage().is_some_and(|usage| bytes > usage.free() / 4)
    }

    /// Whether less than half of the allocator's reserve may be left after `bytes` more.
    pub(in crate::engine) fn is_reserve_low(&self, bytes: usize) -> bool {
        self.is_exhausted() && !can_allocate_block(bytes.saturating_add(RESERVE / 2))
    }

    /// The largest empty buffer that a session may keep for its next request or reply.
    #[inline]
    pub(in crate::engine) fn max_idle_buffer(&self, sessions: &Sessions) -> usize {
        let total = sessions.buffer_bytes();
        let is_crowded = total > RESERVE && self.usage().is_some_and(|usage| total > usage.limit / IDLE_SHARE);
        if is_crowded { SHORT_REPLY } else { MAX_IDLE_BUFFER }
    }
}
