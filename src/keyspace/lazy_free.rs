//! Bounds the memory that waits to be freed.
//!
//! Ticks free deleted values at a fixed rate, and a client can create and delete values faster than that. So before more
//! garbage is queued, older garbage is freed until memory use is back at its level of the previous deletion. This work is
//! proportional to the allocations in between: deleting many large keys in a row still frees nothing on the spot.

use super::{Keyspace, Value};
use crate::memory::Usage;

/// Items freed between two readings of the memory use.
const SLICE: usize = 256;

#[derive(Default)]
pub(crate) struct GarbageLimit {
    /// Reads the allocator's statistics. Without it, only ticks free garbage.
    pub(crate) source: Option<fn() -> Usage>,
    /// Bytes in use when garbage was last queued.
    level: usize,
}

impl Keyspace {
    /// Queues a large value to be freed in slices.
    #[cold]
    pub(super) fn free_later(&mut self, value: Value) {
        self.limit_garbage();
        self.garbage.push(value);
    }

    /// Must be called before garbage is queued.
    pub(super) fn limit_garbage(&mut self) {
        let Some(usage) = self.garbage_limit.source else { return };
        while !(self.garbage.is_empty() && self.flushed.is_empty()) && usage().used > self.garbage_limit.level {
            self.free_some(SLICE);
        }
        self.garbage_limit.level = usage().used;
    }
}
