//! Compares the usage, including the unloaded keys, with `maxmemory` and `memoryLimit`. `command/maxmemory.rs` and
//! `residency/on_demand.rs` act on the results.

use super::Memory;
use super::room::is_large;
use crate::engine::command::table::Command;
use crate::keyspace::STORES_VALUES;
use crate::memory::{Usage, largest_stored};
use crate::persist::{OnDemand, Persistence};
use crate::resp::Args;

/// Steps in a slice at the default `maxmemory-eviction-tenacity`. After as many, keys are evicted in bulk.
pub(in crate::engine) const DEFAULT_SLICE: usize = 500;

impl Memory {
    /// A fast check for whether a command can skip the full admission check.
    #[cfg_attr(feature = "fast-paths", inline(always))]
    pub(crate) fn suffices(&self, command: &Command, args: Args) -> bool {
        match self.source {
            Some(_) if is_large(args) => false,
            Some(source) if self.limit > 0 || command.needs.any => {
                let usage = source();
                let within = usage.used + self.unloaded <= self.limit || self.limit == 0;
                within
                    && !(usage.exhausted || self.over_since.is_some() || command.needs.any && self.may_run_out(usage))
            }
            _ => true,
        }
    }

    /// Whether a small request could exhaust the heap, or take the room for loading a stored value.
    #[inline(always)]
    pub(in crate::engine) fn may_run_out(&self, usage: Usage) -> bool {
        let nears_room_for_values = STORES_VALUES && usage.ungrown() - usage.ungrown() / 4 < largest_stored();
        usage.exhausted || usage.is_close() || nears_room_for_values || self.has_long_forms && usage.is_tight()
    }

    /// The current and the total time over the limit, in milliseconds.
    pub(in crate::engine) fn time_over(&self, now_us: i64) -> (i64, i64) {
        let now = self.over_since.map_or(0, |since| now_us - since);
        (now / 1000, (now + self.over_before) / 1000)
    }

    /// Sets `maxmemory-eviction-tenacity`, from 0 to 100. Redis converts it to a time: 50 µs per unit up to 10, and 15%
    /// more for each further unit. This counts steps of about a microsecond instead, so that eviction is deterministic.
    pub(crate) fn set_tenacity(&mut self, tenacity: usize) {
        let mut steps = 50 * tenacity.min(10);
        for _ in 10..tenacity {
            steps += steps * 15 / 100;
        }
        self.slice = (steps != DEFAULT_SLICE).then_some(if tenacity >= 100 { usize::MAX } else { steps });
    }

    /// Whether eviction must continue at the next tick.
    pub(crate) fn is_evicting(&self) -> bool {
        self.evicting
    }

    /// Gives `maxmemory` the current size of the unloaded keys.
    pub(in crate::engine) fn count_unloaded(&mut self, persist: &Persistence) {
        self.unloaded = persist.on_demand.as_ref().map_or(0, |state| state.unloaded_size());
    }

    /// Whether a write would bring a partly loaded database near the memory limit. Everything should be loaded first.
    /// If that fails, the write can still run as long as its own keys can be loaded.
    pub(in crate::engine) fn would_near_limit(&self, persist: &Persistence, args: Args) -> bool {
        let unloaded = self.unloaded;
        let excess = persist.on_demand.as_ref().map_or(0, OnDemand::loading_excess);
        let is_near_limit = |usage: Usage| {
            let size = usage.used.saturating_add(unloaded).saturating_add(excess).saturating_add(3 * args.size());
            size > OnDemand::max_partial_size(usage.limit.saturating_add(unloaded))
        };
        unloaded > 0 && self.usage().is_some_and(is_near_limit)
    }
}
