//! Background work, such as timeouts, expiration, snapshots and heartbeats.
//!
//! The engine has no timers, so the host calls [`Engine::tick`] at the time that [`Engine::next_tick`] returns. Each
//! tick does only a slice of the work, so that commands can run in between.

use crate::engine::Engine;

impl Engine {
    /// Runs one slice of background work: timeouts, expiration, eviction, lazy freeing, snapshots, replication and the
    /// cluster. Returns the time of the next tick, in milliseconds since 1970.
    pub fn tick(&mut self) -> Option<i64> {
        if self.loading.is_recovering() {
            self.finish();
            return Some(self.keyspace.now() + self.expiry.interval());
        }
        if self.scripts.is_running() {
            self.resume_script();
            self.finish();
            return self.next_tick();
        }
        for _ in 0..self.sessions.yielded() {
            let Some(id) = self.sessions.next_turn() else { break };
            self.go_on(id);
        }
        self.expire_pauses();
        self.sweep_sessions();
        self.waits.resume_yielded();
        self.serve_waits();
        while let Some(id) = self.waits.next_timed_out(&mut self.sessions, self.keyspace.now()) {
            self.time_out(id);
        }
        self.limit_tracking();
        let now = self.keyspace.now();
        self.keyspace.tracker.readings.expire(now);
        self.hot_keys.tick(now);
        let mut more = self.expire_for_tick();
        if self.memory.is_evicting() {
            self.make_room(0);
        }
        more |= self.memory.is_evicting();
        self.settle_changes();
        self.serve_waits();
        more |= !self.pauses.is_stepping_down() && self.drop_some();
        more |= self.keyspace.free_some(2000);
        self.loading.tick_notes(&mut self.keyspace, &mut self.persist);
        self.record_pages();
        self.keep_up_pages();
        if self.has_roots_to_tidy() {
            self.tidy_roots();
        }
        self.sweep_values();
        self.prepare_checkpoint();
        let commands = self.metrics.stats.commands;
        self.advance_snapshot(|persist, space| persist.tick(space, commands));
        self.serve_store_waits(None);
        self.tick_replication();
        self.tick_cluster();
        self.tick_moves();
        if self.sentinel.is_enabled() {
            self.sentinel.tick(&self.config, &self.replication, self.keyspace.now());
            self.serve_sentinel();
        }
        // An abandoned failover releases the blocked clients that its pause had deferred.
        self.serve_waits();
        self.finish();
        if more && self.sessions.yielded() == 0 {
            return Some(self.keyspace.now() + 1);
        }
        self.next_tick()
    }

    /// Removes the keys whose removal was deferred, so that the host's count of keys agrees with DBSIZE.
    pub fn prepare_key_count(&mut self) {
        if self.expiry.may_defer() {
            self.remove_expired_for_count();
            self.finish();
        }
    }

    /// When [`Engine::tick`] should run next, in milliseconds since 1970. `None` if nothing is scheduled.
    pub fn next_tick(&self) -> Option<i64> {
        let now = self.keyspace.now();
        if self.scripts.is_running() || self.sessions.yielded() > 0 || self.waits.has_yielded() {
            return Some(now);
        }
        let garbage =
            (self.keyspace.has_garbage() || self.memory.is_evicting() || self.cluster.is_dropping()).then_some(now + 1);
        // Active expiration need not be punctual, so `hz` bounds how often it runs.
        let expiry = self.residency.first_expiry(&self.keyspace, &self.persist).and_then(|first| {
            let deferral = self.expiry.active_deferral(&self.keyspace, &self.effects, &self.replication);
            deferral.map_or(Some(first), |deferral| deferral.next_sweep(&self.memory, &self.metrics, first, now))
        });
        let deadlines = [
            expiry.map(|at| at.max(now + self.expiry.delay())),
            garbage,
            self.waits.next_deadline(),
            self.keyspace.tracker.readings.next_deadline(),
            self.tracking.eviction_delay(self.expiry.interval()).map(|delay| now + delay),
            self.sessions.next_sweep(),
            self.pauses.next_deadline(),
            self.loading.history.due(),
            self.persist.next_tick(now),
            self.next_page_upkeep(),
            self.has_roots_to_tidy().then_some(now + 1),
            self.next_value_sweep().map(|at| at.max(now + 1)),
            self.replication.next_tick(self.keyspace.now()),
            self.cluster.next_tick(),
            self.sentinel.next_tick(),
            #[cfg(feature = "monitoring")]
            self.hot_keys.next_tick(),
        ];
        deadlines.iter().flatten().min().copied()
    }
}
