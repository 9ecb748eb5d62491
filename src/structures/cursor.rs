//! Scan cursors for clients.
//!
//! The scan order of a table depends on its seed, which differs between engine instances. A cursor therefore carries a
//! tag derived from the seed. After a restart or a failover the tag no longer matches, and the scan of that table starts
//! again instead of skipping items. Two seeds share a tag with a probability of 1 in 65,536.
//!
//! ```text
//! 63 ........ 16  15 ... 0
//! position        tag
//! ```

use crate::bytes::hash_bytes;

/// The number of low bits of a cursor that hold the tag.
pub const TAG_BITS: u32 = 16;

const TAG_MASK: u64 = (1 << TAG_BITS) - 1;

/// The tag is a hash so that cursors do not expose bits of the secret seed.
fn tag(seed: u64) -> u64 {
    hash_bytes(seed, b"scan cursor") & TAG_MASK
}

/// The cursor for a position in a table with this seed. Position 0, which starts and ends a scan, is always cursor 0.
pub fn encode(seed: u64, position: u64) -> u64 {
    if position == 0 {
        return 0;
    }
    position << TAG_BITS | tag(seed)
}

/// The position of a cursor in a table with this seed, or 0 if the cursor has another tag.
pub fn decode(seed: u64, cursor: u64) -> u64 {
    if cursor & TAG_MASK != tag(seed) {
        return 0;
    }
    cursor >> TAG_BITS
}
