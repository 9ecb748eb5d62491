//! Passes the keyspace's changes on to WATCH, blocked clients, client tracking and keyspace notifications.
//!
//! The keyspace knows nothing about clients, so it only records its changes in `Keyspace::changes`. Code that changes
//! keys, such as a command, an expiration or an eviction, must be followed by [`Engine::settle_changes`].

use crate::engine::Engine;
use crate::engine::features::pubsub::for_each_notification;

impl Engine {
    /// Passes the recorded changes on to WATCH, blocked clients, tracking clients and keyspace notifications. Also adds
    /// pending expirations and evictions to the effect stream.
    #[inline(always)]
    pub(crate) fn settle_changes(&mut self) {
        let changes = &mut self.keyspace.changes;
        self.persist.changes += changes.dirty;
        changes.dirty = 0;
        let quiet = changes.touched.is_empty() && changes.woken.is_empty() && !changes.whole;
        if quiet && changes.events.is_empty() && changes.removals.is_empty() && !self.keyspace.must_log_pages() {
            return;
        }
        self.settle_recorded();
    }

    #[cold]
    #[inline(never)]
    fn settle_recorded(&mut self) {
        self.record_pages();
        let changes = &mut self.keyspace.changes;
        (changes.eviction_bytes, changes.removed_bytes) = (0, 0);
        self.persist.note_evictions(&mut changes.evictions);
        // `whole` means that a database was flushed or swapped, which also changes the totals of keys still in the store.
        let whole = std::mem::take(&mut changes.whole);
        if let Some(state) = self.persist.on_demand.as_mut().filter(|_| whole) {
            state.count_flush(&mut self.keyspace);
            self.memory.count_unloaded(&self.persist);
        }
        let tracks = self.tracking.is_active();
        if whole && tracks {
            self.invalidate_all();
        }
        // This comes only with `whole`, if there was no memory to list the affected keys.
        if std::mem::take(&mut self.keyspace.changes.touches_all) {
            self.waits.wake_all();
            self.watches.break_all(&mut self.sessions);
        }
        for (db, key) in std::mem::take(&mut self.keyspace.changes.woken) {
            self.waits.written(db, &key);
        }
        for name in std::mem::take(&mut self.keyspace.changes.touched) {
            if tracks && !whole {
                let by = self.sessions.current();
                self.tracking.record_change(&self.memory, &name.1, by);
                self.invalidate_key(&name.1, by);
            }
            self.waits.written(name.0, &name.1);
            self.watches.key_changed(name.0, &name.1, &self.keyspace, &mut self.sessions);
        }
        if !self.keyspace.changes.removals.is_empty() {
            // No command has passed these deletions to the log and the replicas, so they are recorded on their own.
            self.record(0, None, false);
        }
        if !self.keyspace.changes.events.is_empty() {
            for event in std::mem::take(&mut self.keyspace.changes.events) {
                for_each_notification(&event, self.subscriptions.notify, &mut |channel, message| {
                    self.publish(channel, message);
                });
            }
        }
    }
}
