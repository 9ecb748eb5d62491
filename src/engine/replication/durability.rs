//! Tracks how much of the master's stream is durable in a replica's log, which WAITAOF on the master waits for.
//!
//! The master counts bytes of its stream, but the log counts effects (logged commands) and is synced later. The replica
//! therefore remembers a few pairs of both numbers, and reports the offset of the latest pair that has become durable.

use crate::persist::{Goal, Persistence};

/// The most positions that wait for the store. Under `appendfsync no`, they wait until the next snapshot.
const MAX_PENDING: usize = 8;

/// Maps the log's effect numbers to offsets in the master's stream.
#[derive(Default)]
pub(super) struct DurableOffset {
    /// Effect numbers that are not durable yet, oldest first, each with the offset that was applied by then.
    pending: Vec<(u64, u64)>,
    durable: Option<u64>,
}

impl DurableOffset {
    /// Notes that the stream has been applied up to `offset`, and returns the highest offset known to be durable.
    pub(super) fn update(&mut self, persist: &Persistence, offset: u64) -> Option<u64> {
        if !persist.log.is_on() {
            *self = DurableOffset::default();
            return None;
        }
        // A full list loses its newest pair, because the oldest ones become durable first.
        self.pending.truncate(MAX_PENDING - 1);
        self.pending.push((persist.log.last(), offset));
        self.pending.retain(|&(effect, offset)| {
            let is_durable = persist.is_reached(Goal::Effect(effect)) == Ok(true);
            if is_durable {
                self.durable = Some(offset);
            }
            !is_durable
        });
        self.durable
    }
}
