//! Stores the state of the `auto` policies. A snapshot has all of it, and the log of a database that loads on demand has
//! the changes. The state is a hint: a release that does not know its version starts again, and keeps the data.
//!
//! ```text
//! | version, 1 byte | 13 counters, u32 little-endian | ghosts |
//! ```

use super::{Auto, MAX_PREFERENCE, ONE, TICK_MASK};
use crate::keyspace::Keyspace;
use crate::memory::room_for;

const VERSION: u8 = 1;
const COUNTER_BYTES: usize = 13 * size_of::<u32>();

impl Auto {
    /// Replaces each counter by the result of `visit`, within its valid range.
    fn visit_counters(&mut self, visit: &mut dyn FnMut(u32) -> u32) {
        self.tick = visit(self.tick) & TICK_MASK;
        self.preference = visit(self.preference as u32).min(MAX_PREFERENCE as u32) as i32;
        self.mean_log_size = visit(self.mean_log_size as u32).min(32 << 8) as i32;
        self.protected_share = visit(self.protected_share).min(ONE);
        let progress = [&mut self.step, &mut self.replaced, &mut self.inserted, &mut self.keys, &mut self.scan_length];
        for counter in self.evicted.iter_mut().chain(&mut self.returned).chain(progress) {
            *counter = visit(*counter);
        }
    }

    /// Omits the ghosts if memory is short.
    fn encode(&mut self, only_changes: bool) -> Vec<u8> {
        let room = room_for(1 + COUNTER_BYTES + self.ghosts.max_encoded(only_changes));
        let (has_room, mut out) = (room.is_some(), room.unwrap_or_default());
        out.push(VERSION);
        self.visit_counters(&mut |counter| {
            out.extend_from_slice(&counter.to_le_bytes());
            counter
        });
        if has_room {
            self.ghosts.encode(&mut out, only_changes);
        }
        out.shrink_to_fit();
        out
    }
}

impl Keyspace {
    /// The state of the eviction policy, for a snapshot. It is empty for Redis' policies.
    pub fn policy_state(&mut self) -> Vec<u8> {
        match self.is_auto() {
            true => self.access.auto.encode(false),
            false => Vec::new(),
        }
    }

    /// The changes to that state since the last call, for the log.
    pub fn take_policy_changes(&mut self) -> Option<Vec<u8>> {
        (self.is_auto() && std::mem::take(&mut self.access.auto.is_unlogged)).then(|| self.access.auto.encode(true))
    }

    /// Applies a stored state, or changes to it.
    pub fn restore_policy(&mut self, state: &[u8]) {
        let parts = state.strip_prefix(&[VERSION]).and_then(|rest| rest.split_at_checked(COUNTER_BYTES));
        let Some((counters, ghosts)) = parts.filter(|_| self.is_auto()) else { return };
        let (auto, mut counters) = (&mut self.access.auto, counters.chunks(size_of::<u32>()));
        auto.visit_counters(&mut |_| {
            counters.next().and_then(|bytes| bytes.try_into().ok()).map_or(0, u32::from_le_bytes)
        });
        _ = auto.ghosts.restore(ghosts);
        auto.is_unlogged = false;
    }

    /// Starts the policy again, for data that another policy has stored at this time, in milliseconds since 1970.
    pub fn restart_policy(&mut self, stored_at: i64) {
        self.access.auto = Auto::new((stored_at / 1000) as u32);
    }
}
