//! Scan cursors for clients.
//!
//! The scan order of a table depends on its seed, which differs between engine instances. A cursor therefore carries a
//! tag derived from the seed. After a restart or a failover the tag no longer matches, and the scan of that table
//! starts again instead of skipping items. Two seeds share a tag with a probability of 1 in 16,384.
//!
//! A Durable Object that hibernates between pages is a new instance every time. So that such a scan still ends, the
//! cursor counts restarts: the second returns a larger page, and the third returns the whole table.
//!
//! ```text
//! 63 ........ 16  15 ... 2  1 ...... 0
//! position        seed tag  restarts
//! ```

use crate::bytes::hash_bytes;

/// The number of low bits of a cursor that hold the tag.
pub const TAG_BITS: u32 = 16;

const RESTART_MASK: u64 = 3;
const SEED_MASK: u64 = ((1 << TAG_BITS) - 1) & !RESTART_MASK;

/// The multiplier for `COUNT` in a call that restarts the scan, indexed by the number of earlier restarts.
const RESTART_PAGE_FACTORS: [usize; 4] = [1, 100, usize::MAX, usize::MAX];

/// Runs one step of a scan in a table with this seed, and returns the next cursor. `scan` takes a position and a count,
/// and returns the next position. Position 0, which starts and ends a scan, is always cursor 0.
pub fn step(seed: u64, cursor: u64, count: usize, scan: impl FnOnce(u64, usize) -> u64) -> u64 {
    // The tag is a hash so that cursors do not expose bits of the secret seed.
    let tag = hash_bytes(seed, b"scan cursor") & SEED_MASK;
    let restarts = cursor & RESTART_MASK;
    let (position, count, restarts) = if cursor == 0 || cursor & SEED_MASK == tag {
        (cursor >> TAG_BITS, count, restarts)
    } else {
        (0, count.max(1).saturating_mul(RESTART_PAGE_FACTORS[restarts as usize]), (restarts + 1).min(RESTART_MASK))
    };
    match scan(position, count) {
        0 => 0,
        next => next << TAG_BITS | tag | restarts,
    }
}
