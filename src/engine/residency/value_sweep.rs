//! Schedules the sweeps that delete orphaned stored values. `keyspace::stored` has the design.

use super::state::Residency;
use crate::engine::Engine;
use crate::persist::Reason;

/// Milliseconds from the start of one sweep to the next. A Durable Object uses a timer for less than a second.
const SWEEP_INTERVAL_MS: i64 = 900;

/// Milliseconds until a sweep that has failed is tried again.
const SWEEP_RETRY_MS: i64 = 60_000;

impl Residency {
    /// Keeps a sweep from beginning within the next interval.
    pub(in crate::engine) fn postpone_sweep(&mut self, now: i64) {
        self.next_sweep = now + SWEEP_INTERVAL_MS;
    }
}

impl Engine {
    /// When a sweep has work to do.
    pub(in crate::engine) fn next_value_sweep(&self) -> Option<i64> {
        let Engine { keyspace, persist, residency, .. } = self;
        if !keyspace.stored.is_active() || !self.may_sweep() {
            return None;
        }
        let now = keyspace.now();
        if keyspace.stored.is_sweeping() {
            return Some(now);
        }
        let is_due = persist.is_attached() && keyspace.stored.is_sweep_due(persist.sizes().1);
        // The clock may have been set back.
        persist.after_postponement(residency.next_sweep.clamp(now, now + SWEEP_RETRY_MS)).filter(|_| is_due)
    }

    /// Begins a sweep that is due, or runs its next step.
    pub(in crate::engine) fn sweep_values(&mut self) {
        let now = self.keyspace.now();
        if self.next_value_sweep().is_none_or(|at| at > now) {
            return;
        }
        // A sweep begins with all chunks loaded. One for each tick lets requests run in between.
        if !self.keyspace.stored.is_sweeping() && self.load_next_chunk().unwrap_or(false) {
            return;
        }
        self.sweep_step();
    }

    /// Advances an overdue sweep with the writes to the store, because timers may not run while requests keep arriving.
    #[inline(never)]
    pub(in crate::engine) fn catch_up_sweep(&mut self) {
        let may_sweep = self.may_sweep();
        let Engine { keyspace, persist, residency, .. } = self;
        let now = keyspace.now();
        let has_failed = residency.next_sweep > now + SWEEP_INTERVAL_MS || persist.after_postponement(now) != Some(now);
        if !keyspace.stored.is_sweep_overdue(persist.sizes().1) || has_failed {
            return;
        }
        if persist.snapshots.is_running() {
            return persist.finish_without_ticks();
        }
        if !may_sweep {
            return;
        }
        let last_id = keyspace.stored.ledger().map_or(0, |ledger| ledger.last_id);
        if keyspace.stored.is_sweeping() {
            self.sweep_step();
        } else if std::mem::replace(&mut residency.overdue_at_id, last_id) != last_id {
            self.sweep_step();
            if let Some(reason) = self.persist.snapshots.queued.take() {
                self.advance_snapshot(|persist, space| _ = persist.begin_snapshot(space, reason));
                self.persist.finish_without_ticks();
            }
        }
    }

    /// Runs the next step of a sweep, or queues the snapshot with which one begins.
    fn sweep_step(&mut self) {
        let now = self.keyspace.now();
        let reason = if self.persist.log.is_on() { Reason::Rewrite } else { Reason::Save };
        let result = if self.keyspace.stored.is_sweeping() {
            self.keyspace.sweep_some(crate::rdb::SWEEP_READER).map(|has_ended| {
                if has_ended {
                    self.persist.log_ledger(now);
                }
                if self.keyspace.stored.ledger().is_none() {
                    // This snapshot has no ledger, so the slim engine and any storage can open it.
                    self.persist.snapshots.queued = Some(reason);
                }
            })
        } else {
            self.residency.postpone_sweep(now);
            self.load_all_chunks()
                .map(|()| self.persist.snapshots.queued = Some(reason))
                .map_err(|fault| fault.text().into())
        };
        if let Err(reason) = result {
            self.config.log(3, format!("Cannot delete unused stored values: {reason}").as_bytes());
            self.residency.next_sweep = now + SWEEP_RETRY_MS;
        }
    }

    /// Whether a recovery or a master's snapshot is being loaded.
    pub(super) fn is_loading_keyspace(&self) -> bool {
        self.replication.is_loading_snapshot() || self.loading.is_active()
    }

    /// Cuts, clones of roots and a replica's next keyspace refer to values that the keyspace does not.
    pub(super) fn may_sweep(&self) -> bool {
        let is_held = self.keyspace.stored.part_store().is_some_and(|store| store.is_held());
        !is_held && !self.keyspace.tracker.has_other_cuts() && !self.is_loading_keyspace()
    }
}
