//! Keeps active expiration as fast as the writes that create expiring keys.
//!
//! One slice per tick is not enough when ticks are rare, as in a loop that never yields to timers. While expiration is
//! behind, each tick therefore adds work in proportion to the expiring keys created since the previous tick.

use super::Engine;

/// Extra entries to visit for each new expiring key. More than one, because most visited entries may still be alive.
const VISITS_PER_NEW_KEY: usize = 8;

#[derive(Default)]
pub(super) struct ExpiryPace {
    /// The number of expiring keys after the previous tick, if that tick left work undone.
    behind: Option<usize>,
}

impl Engine {
    /// Runs the active expiration of one tick. Returns whether more keys may be due.
    pub(super) fn expire_for_tick(&mut self) -> bool {
        let behind = self.expiry_pace.behind.take();
        if !self.active_expiry {
            return false;
        }
        let created = behind.map_or(0, |before| self.expiring_keys().saturating_sub(before));
        for _ in 0..=created.saturating_mul(VISITS_PER_NEW_KEY) / self.expiry_budget {
            if !self.expire_some() {
                return false;
            }
            self.settle_changes();
        }
        self.expiry_pace.behind = Some(self.expiring_keys());
        true
    }

    /// Milliseconds until active expiration should run again.
    pub(super) fn expiry_delay(&self) -> i64 {
        self.expiry_pace.behind.map_or(self.expiry_interval, |_| 1)
    }

    fn expiring_keys(&self) -> usize {
        (0..self.keyspace.databases()).map(|db| self.keyspace.database(db).expiring()).sum()
    }
}

#[cfg(test)]
mod tests {
    use crate::engine::tests::{ask, engine};

    #[test]
    fn expiration_keeps_up_with_writes_between_rare_ticks() {
        const PER_TICK: usize = 5000;
        let mut engine = engine();
        let client = engine.open(false);
        for round in 0..8 {
            for key in 0..PER_TICK {
                ask(&mut engine, client, &format!("SET {round}:{key} 1 PX 10"));
            }
            engine.set_clock((engine.keyspace.now() + 100) * 1000);
            // A host with a store asks for the time of the next tick again after it has written the log.
            assert_eq!(engine.tick(), engine.next_tick());
            assert!(engine.keyspace.database(0).len() < PER_TICK, "round {round}");
        }
    }
}
