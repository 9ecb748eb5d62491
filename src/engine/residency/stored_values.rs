//! The engine's work for `maxstorage`, apart from loading values and moving them out: opening a store, ending a command,
//! and deleting the values that are no longer needed. `keyspace::stored` has the design.

use super::shortage::Eviction;
use super::value_loading::end_use;
use crate::engine::admin::config::NO_VALUE_STORE;
use crate::engine::command::table::Command;
use crate::engine::storage::effects::LOG;
use crate::engine::{Engine, SessionId};
use crate::keyspace::{Entry, Keyspace, SEGMENTS};
use crate::persist::Persistence;
use crate::resp::{Args, Fault};

/// Deletes the released values whose deletion is durable in the log. All changes must have been recorded.
pub(in crate::engine) fn delete_released(space: &mut Keyspace, persist: &mut Persistence) {
    if !persist.log.is_on() {
        space.stored.orphan_released();
    } else if space.tracker.has_other_cuts() {
        space.stored.orphan_for_cuts();
    }
    if let Some(durable) = space.stored.has_released().then(|| persist.durable_for_deletions()).flatten() {
        space.stored.delete_released(persist.log.last(), durable);
    }
}

impl Engine {
    /// Follows a recovery. Without `maxstorage`, it loads all stored values back. After an error, the engine must be discarded.
    pub fn open_stored_values(&mut self) -> Result<(), String> {
        let stored = &mut self.keyspace.stored;
        if stored.disk().is_none() {
            return if stored.limit() > 0 { Err(NO_VALUE_STORE.into()) } else { Ok(()) };
        }
        // A store with transactions has no values unless it says so, and asking would slow every wake-up down.
        if stored.is_active() || self.persist.store().is_some_and(|store| !store.holds_output) {
            stored.check_store()?;
        }
        let live = if stored.limit() == 0 { stored.live_bytes() } else { 0 };
        if live == 0 {
            return Ok(());
        }
        self.take_values_back().map_err(|fault| {
        let is_memory = fault.code() == "OOM";
        let reason = if is_memory { "they do not fit in memory".into() } else { fault.text() };
        format!("the store has {live} bytes of values that were written with maxstorage, and {reason}. Nothing was changed. Set maxstorage to open it")
    })
    }

    fn take_values_back(&mut self) -> Result<(), Fault> {
        self.load_all_chunks()?;
        // Paged keys get only copies, which shows that they fit. Ticks then make them resident.
        (0..self.keyspace.databases() * SEGMENTS).try_for_each(|position| self.load_table(position, false))?;
        if self.keyspace.has_pages() && (1..self.memory.data_bytes()).contains(&self.memory.limit()) {
            return Err(Fault::NO_MEMORY);
        }
        for position in 0..self.keyspace.databases() * SEGMENTS {
            let (db, segment, mut from) = (position / SEGMENTS, position % SEGMENTS, Some(0));
            while let Some(at) = from {
                let (entries, next) = self.keyspace.entries_from(db, segment, at);
                let stored = entries.into_iter().filter(|entry| entry.stored_bytes() > 0);
                let keys: Option<Vec<_>> = stored.map(Entry::key).map(crate::memory::copy_sparing).collect();
                for key in keys.ok_or(Fault::NO_MEMORY)? {
                    self.load_value(self.keyspace.handle(db, &key), true, Eviction::NONE)?;
                    self.make_resident(db, &key)?;
                    self.keyspace.take_back(db, &key);
                    self.take_parts_back(db, &key)?;
                    // Keys would otherwise be evicted for the values.
                    if (1..self.memory.data_bytes()).contains(&self.memory.limit()) {
                        return Err(Fault::NO_MEMORY);
                    }
                }
                from = next;
            }
        }
        self.keyspace.count_stored();
        self.memory.leaves_margin(&self.keyspace).then_some(()).ok_or(Fault::NO_MEMORY)
    }

    /// Follows a command's handler. If that logs references instead of the command, it mutes the log, and returns the readers
    /// that were muted before.
    #[inline(never)]
    pub(in crate::engine) fn end_use_of_values(
        &mut self,
        id: SessionId,
        db: usize,
        command: Command,
        args: Args,
    ) -> Option<u8> {
        let changes = &self.keyspace.changes;
        let has_changed = changes.dirty > 0 || !changes.effects.is_empty();
        let reads = self.keyspace.reads_of_replay().filter(|_| has_changed);
        if let Some((state, (position, bytes))) = self.persist.on_demand.as_mut().zip(reads) {
            state.count_value_reads(position, bytes, &mut self.keyspace);
        }
        end_use(&mut self.keyspace, db, command.spec, args, has_changed);
        self.allow_steps_for(args);
        self.keyspace.unpin_keys(self.memory.running.is_in_transaction());
        if self.effects.mutes(LOG) || !self.persist.log.is_on() {
            self.keyspace.stored.orphan_released();
        }
        if !has_changed || !self.can_log_references(db, command.spec, args) {
            return None;
        }
        // The removal of an expired key must precede its new value.
        let effects = std::mem::take(&mut self.keyspace.changes.effects);
        self.effects.begin_unit();
        if !self.keyspace.changes.removals.is_empty() {
            self.record(db, None, false);
        }
        let is_logged = self.log_references(db, command.spec, args);
        self.effects.end_unit(&mut self.persist, &mut self.replication);
        self.keyspace.changes.effects = effects;
        let session = self.sessions.get_mut(id).filter(|_| is_logged)?;
        session.logged = (self.effects.last(), session.commands);
        let muted = self.effects.mute(LOG);
        self.effects.mute(muted | LOG);
        Some(muted)
    }
}
