//! Active expiration: removes expired keys in the background, even if no command accesses them.
//!
//! Each tick (a timer call from the host) runs one slice, which visits a fixed number of entries. That is not enough
//! when ticks are rare, as in a loop that never yields to timers. While expiration is behind, each tick therefore adds
//! work in proportion to the expiring keys created since the previous tick.

use super::deferred::Deferral;
use crate::engine::admin::metrics::Metrics;
use crate::engine::{EffectStream, Engine, Loading, Memory, Pauses, Replication, Scripts};
use crate::keyspace::{Class, Keyspace};

/// Extra entries to visit for each new expiring key. More than one, because most visited entries may still be alive.
const VISITS_PER_NEW_KEY: usize = 8;

/// The events of a slice wait in their subscribers' output until it ends, and a subscriber whose output cannot grow is
/// disconnected. A slice with events therefore visits only one key for this much free memory, beyond a minimum.
const FREE_BYTES_PER_VISIT: usize = 2048;
const MIN_VISITS: usize = 64;

/// The settings and progress of active expiration.
#[derive(Debug)]
pub struct ActiveExpiry {
    /// DEBUG SET-ACTIVE-EXPIRE.
    is_enabled: bool,
    /// Entries that one slice visits.
    budget: usize,
    /// Milliseconds between two slices.
    interval: i64,
    /// The number of expiring keys after the previous tick, if that tick left work undone.
    behind: Option<usize>,
    /// Present if the host has asked for deferred expiration.
    pub(in crate::engine) deferral: Option<Deferral>,
}

impl Default for ActiveExpiry {
    fn default() -> Self {
        ActiveExpiry { is_enabled: true, budget: 2000, interval: 100, behind: None, deferral: None }
    }
}

impl ActiveExpiry {
    pub(in crate::engine) fn set_enabled(&mut self, is_enabled: bool) {
        self.is_enabled = is_enabled;
    }

    pub(in crate::engine) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Sets `active-expire-effort`.
    pub(in crate::engine) fn set_effort(&mut self, effort: i64) {
        self.budget = 1500 + 500 * effort.clamp(1, 10) as usize;
    }

    /// Sets `hz`.
    pub(in crate::engine) fn set_frequency(&mut self, hz: i64) {
        self.interval = 1000 / hz.max(1);
    }

    /// Milliseconds between two slices while expiration is not behind.
    pub(in crate::engine) fn interval(&self) -> i64 {
        self.interval
    }

    /// Milliseconds until active expiration should run again.
    pub(in crate::engine) fn delay(&self) -> i64 {
        self.behind.map_or(self.interval, |_| 1)
    }

    /// Runs one slice. Returns whether more keys may be due.
    pub(in crate::engine) fn run_slice(&self, keyspace: &mut Keyspace, memory: &Memory, metrics: &mut Metrics) -> bool {
        let usage = memory.usage().filter(|_| keyspace.changes.record_events & Class::EXPIRED != 0);
        let max_visits = usage.map_or(usize::MAX, |usage| MIN_VISITS + usage.free() / FREE_BYTES_PER_VISIT);
        let begun = metrics.start_stopwatch();
        let more = keyspace.expire_some(self.budget.min(max_visits));
        metrics.stats.capped_expiries += more as u64;
        if let Some((stopwatch, at)) = begun {
            metrics.record_expiry_cycle(stopwatch().saturating_sub(at), keyspace.now());
        }
        more
    }

    /// Whether expired keys may have been left in place.
    #[inline(always)]
    pub(in crate::engine) fn may_defer(&self) -> bool {
        cfg!(feature = "on-demand") && self.deferral.is_some()
    }

    /// The state of deferral, unless a client, a replica or the host could observe a removal.
    pub(in crate::engine) fn active_deferral(
        &self,
        keyspace: &Keyspace,
        effects: &EffectStream,
        replication: &Replication,
    ) -> Option<&Deferral> {
        let changes = &keyspace.changes;
        let notifies = changes.record_events & (Class::EXPIRED | Class::HASH | Class::GENERIC) != 0;
        let has_local_listeners =
            changes.record_touched && !changes.allows_late_expiry || notifies || effects.has_host();
        let replicates = replication.writes() || replication.is_replica();
        self.deferral.as_ref().filter(|_| self.may_defer() && !has_local_listeners && !replicates)
    }

    /// Whether keys whose removal was deferred may be removed now.
    pub(super) fn may_remove(&self, loading: &Loading, scripts: &Scripts, pauses: &Pauses) -> bool {
        let is_on_hold = pauses.is_active() || loading.is_recovering() || scripts.is_running();
        self.may_defer() && self.is_enabled() && !is_on_hold
    }

    /// Defers the removal of expired keys while nothing depends on it. It has no effect in the slim build.
    pub fn defer(&mut self, memory: &Memory, metrics: &Metrics, has_alarm: bool) {
        self.deferral = cfg!(feature = "on-demand").then(|| Deferral::new(memory, metrics, has_alarm));
    }
}

fn expiring_keys(keyspace: &Keyspace) -> usize {
    (0..keyspace.databases()).map(|db| keyspace.database(db).expiring()).sum()
}

impl Engine {
    /// Runs the active expiration of one tick. Returns whether more keys may be due.
    pub(in crate::engine) fn expire_for_tick(&mut self) -> bool {
        let behind = self.expiry.behind.take();
        if !self.expiry.is_enabled {
            return false;
        }
        if self.expiry.active_deferral(&self.keyspace, &self.effects, &self.replication).is_some() {
            let has_more = self.sweep_deferred();
            self.expiry.behind = has_more.then(|| expiring_keys(&self.keyspace));
            return has_more;
        }
        let has_unloaded = (!self.pauses.is_active() && self.load_expired()) | self.expire_paged();
        let created = behind.map_or(0, |before| expiring_keys(&self.keyspace).saturating_sub(before));
        for _ in 0..=created.saturating_mul(VISITS_PER_NEW_KEY) / self.expiry.budget {
            if !self.expiry.run_slice(&mut self.keyspace, &self.memory, &mut self.metrics) {
                self.expiry.behind = has_unloaded.then(|| expiring_keys(&self.keyspace));
                return has_unloaded;
            }
            self.settle_changes();
        }
        self.expiry.behind = Some(expiring_keys(&self.keyspace));
        true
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
