//! Counts the bytes in large allocations, by size. Heap compaction moves an allocation by copying it, so it may find no
//! place for a large one. A command that grows a large string uses these totals to decide how much memory must stay
//! free, so that the write can also be replayed in a heap with a different layout.

use super::RESERVE;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Smaller blocks are not counted: the allocator's emergency reserve is large enough to move them.
pub(super) const MIN_LARGE_BLOCK: usize = RESERVE;

/// Bytes in use, by the binary logarithm of the block's size.
static BYTES: [AtomicUsize; usize::BITS as usize] = [const { AtomicUsize::new(0) }; usize::BITS as usize];

/// Records that a block of `added` bytes has replaced one of `removed` bytes. Either can be 0.
#[cold]
#[inline(never)]
pub(super) fn count(added: usize, removed: usize) {
    for (size, change) in [(added, added), (removed, removed.wrapping_neg())] {
        if size >= MIN_LARGE_BLOCK {
            BYTES[size.ilog2() as usize].fetch_add(change, Relaxed);
        }
    }
}

/// The bytes in blocks of at least `size`, which is rounded down to a power of two.
pub fn bytes_in_blocks_from(size: usize) -> usize {
    BYTES[size.max(1).ilog2() as usize..].iter().map(|bytes| bytes.load(Relaxed)).sum()
}
