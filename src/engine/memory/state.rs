//! The state that the parts of memory management share.

use super::running::Running;
use super::working_set::WorkingSet;
use crate::keyspace::{Handle, Keyspace};
use crate::memory::{CompactableHeap, RESERVE, Usage};
use crate::persist::{Persistence, Spill};
use std::ops::Range;

/// The maximum bytes of the log, or of paused clients' input, that wait outside the engine's memory.
pub(in crate::engine) const MAX_SPILL: usize = 8 << 20;

/// The number of lazily freed items that are released between two readings of the free memory.
pub(in crate::engine) const GARBAGE_BATCH: usize = 64;

/// A bound on the size of a number or an error in a reply.
pub(in crate::engine) const SHORT_REPLY: usize = 256;

/// The circumstances of a call of [`Memory::compact_with_reserve`].
#[derive(Clone, Copy, Debug)]
pub(in crate::engine) struct UrgentAttempt {
    pub(in crate::engine) bytes: usize,
    pub(in crate::engine) free: usize,
    /// A snapshot holds copies, which cannot move if another one shares them.
    pub(super) has_copies: bool,
}

impl UrgentAttempt {
    /// Free memory alone cannot decide this, because it stays the same while all writes are refused.
    pub(super) fn may_succeed_after(self, failed: Self) -> bool {
        self.bytes < failed.bytes || failed.has_copies && !self.has_copies || self.free.abs_diff(failed.free) > RESERVE
    }
}

/// The size of a snapshot's part for which compaction has recently failed. It would usually fail again for each of the next
/// parts, and a failure takes dozens of walks over the heap.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::engine) struct PartBackoff {
    bytes: usize,
    parts_left: u8,
}

impl PartBackoff {
    pub(in crate::engine) fn after_failure(bytes: usize) -> Self {
        PartBackoff { bytes, parts_left: u8::MAX }
    }

    pub(in crate::engine) fn count_part(&mut self) {
        self.parts_left = self.parts_left.saturating_sub(1);
    }

    pub(in crate::engine) fn has_failed(self, bytes: usize) -> bool {
        self.parts_left > 0 && bytes >= self.bytes
    }
}

/// The memory limits of an engine, its source of usage data, and the state of eviction and compaction.
#[derive(Debug, Default)]
pub struct Memory {
    pub(in crate::engine) source: Option<fn() -> Usage>,
    /// Bytes in use at startup.
    pub(in crate::engine) startup: usize,
    /// `maxmemory` in bytes; 0 for none.
    pub(in crate::engine) limit: usize,
    /// An estimate of the memory that the unloaded keys will take, which counts towards the limit. 0 if all are loaded.
    pub(in crate::engine) unloaded: usize,
    /// Steps of one slice of eviction, unless `maxmemory-eviction-tenacity` has its default.
    pub(in crate::engine) slice: Option<usize>,
    /// The last slice was not enough, so ticks continue to evict.
    pub(in crate::engine) evicting: bool,
    /// The excess that is tolerated for now. Lowering the limit or a large write raises it, and each slice lowers it to
    /// the remaining excess.
    pub(in crate::engine) tolerated_excess: usize,
    /// The state of the running command.
    pub(crate) running: Running,
    /// The host's buffers for replies and for the positions of arguments.
    pub(crate) host_buffers: usize,
    /// The count of changes when memory was last found within its limit, or `None` while a write is admitted.
    pub(in crate::engine) settled_changes: Option<u64>,
    /// When memory went over the limit (microseconds since 1970), and the total microseconds of earlier such periods.
    pub(in crate::engine) over_since: Option<i64>,
    pub(in crate::engine) over_before: i64,
    /// Whether there is a store, from which the data must later be loaded within the same memory limit.
    pub(in crate::engine) has_store: bool,
    /// Whether there is an eviction policy.
    pub(in crate::engine) has_policy: bool,
    /// `maxstorage`, or 0.
    pub(in crate::engine) storage_limit: u64,
    /// With `maxstorage`, the memory in use above which the host wants data to be unloaded.
    pub target: Option<usize>,
    /// The settings have allowed long compact encodings at some time, so such values may exist.
    pub(in crate::engine) has_long_forms: bool,
    /// The heap that holds the data, and the counters of its compaction.
    pub(in crate::engine) ground: Option<&'static dyn CompactableHeap>,
    pub(in crate::engine) moved_blocks: u64,
    pub(in crate::engine) failed_moves: u64,
    /// Holds the log outside the engine's memory during a long eviction.
    pub(crate) spill: Option<&'static dyn Spill>,
    /// The addresses of the host's request buffer.
    pub(in crate::engine) pinned: Range<usize>,
    /// The host's buffer for large requests, while none is running.
    pub(in crate::engine) idle_request: Vec<u8>,
    /// The free bytes and the requested bytes when compaction last failed.
    pub(super) failed_compaction: Option<(usize, usize)>,
    /// The peak usage since the largest element was measured, and whether that element may be gone.
    pub(super) most_used: usize,
    pub(in crate::engine) may_have_shrunk: bool,
    /// The size of the largest element at that measurement.
    pub(super) measured_element: usize,
    /// The key whose value needed the most room for loading, at the last measurement.
    pub(super) largest_value: Option<Handle>,
    /// The size of the last need that the engine tried to provide, for error messages.
    pub(in crate::engine) last_missed: usize,
    pub(in crate::engine) part_backoff: PartBackoff,
    /// The last call of [`Memory::compact_with_reserve`], if it has failed.
    pub(super) failed_with_reserve: Option<UrgentAttempt>,
    /// The last attempt to move data out has failed for lack of space in the store.
    pub(in crate::engine) is_store_full: bool,
    pub(in crate::engine) working_set: WorkingSet,
}

impl Memory {
    /// The memory of the buffers that the running command's request and earlier replies are in.
    pub(super) fn buffers_in_use(&self) -> usize {
        let request = self.pinned.len() + self.running.held.input;
        request
            + self.idle_request.len()
            + self.running.held.output
            + self.running.held.queue
            + self.running.held.call
            + self.host_buffers
    }

    /// Whether the allocator has used up its reserve.
    pub(in crate::engine) fn is_exhausted(&self) -> bool {
        self.source.is_some_and(|source| source().exhausted)
    }

    /// The allocator's usage, if the host reports it.
    #[inline]
    pub fn usage(&self) -> Option<Usage> {
        self.source.map(|source| source())
    }

    /// The function that reports the allocator's usage, if the host has provided one.
    pub(crate) fn source(&self) -> Option<fn() -> Usage> {
        self.source
    }

    /// Whether usage is known, and so limits can be enforced.
    #[inline(always)]
    pub(crate) fn is_metered(&self) -> bool {
        self.source.is_some()
    }

    /// `maxmemory` in bytes, or 0 for no limit.
    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// The size of the data, including the keys that have not been loaded.
    pub fn data_bytes(&self) -> usize {
        self.usage().map_or(0, |usage| usage.used).saturating_add(self.unloaded)
    }

    /// Sets or removes the function that reports the allocator's usage. Without it, INFO and MEMORY omit some fields
    /// and `maxmemory` is not enforced. Call it on a new engine, because the current usage is recorded as startup
    /// memory.
    pub fn set_source(&mut self, keyspace: &mut Keyspace, persist: &mut Persistence, source: Option<fn() -> Usage>) {
        self.source = source;
        keyspace.garbage_limit.source = source;
        persist.usage = source;
        self.startup = self.usage().map_or(0, |usage| usage.used);
    }

    /// The total free bytes, however fragmented, without the allocator's reserve.
    pub(in crate::engine) fn free_bytes(&self) -> usize {
        self.usage().map_or(0, |usage| usage.free())
    }

    /// Whether a buffer of `bytes` may be the reason why the last need did not fit.
    pub(in crate::engine) fn is_crowded_by(&self, bytes: usize) -> bool {
        bytes > self.free_bytes().saturating_sub(self.last_missed)
            && self.last_missed <= self.free_bytes().saturating_add(bytes)
    }

    /// `memoryLimit` in bytes.
    pub(in crate::engine) fn hard_limit(&self) -> usize {
        self.usage().map_or(usize::MAX, |usage| usage.limit)
    }
}
