//! With `maxstorage`, refuses the growth of a value that is too large to move out, once it no longer fits in memory.
//!
//! Evicting a key whose value is in the store frees almost no memory, so such a value would displace every other key.
//! Without an eviction policy, it would block the writes to all of them. So would too many keys with one hash tag.
//!
//! Sizes are estimates and limits can be lowered, so such values can still exceed their share. One then moves out after all.

use super::offload::{Goal, Search};
use super::paging::TAG_FULL;
use crate::commands::spec::{Spec, flags, marks};
use crate::engine::memory::LARGE;
use crate::engine::memory::MAX_BULK;
use crate::engine::{Engine, SessionId};
use crate::keyspace::{STORES_VALUES, position_of};
use crate::memory::is_margin_waived;
use crate::resp::{Args, Fault};

/// The refusal of such a write. A `Fault::Text` would be retried.
pub(in crate::engine) fn refusal(limit: &str) -> Fault {
    Fault::made(format!("OOM value too large to move to storage, and it no longer fits in '{limit}'."))
}

/// Whether a write may add to the value of a key with this usage. A consumer group grows although its key is only read.
fn may_grow(spec: &Spec, usage: &str) -> bool {
    let is_modified = usage.starts_with("RW") || usage.starts_with("RO") && !spec.has(flags::DENYOOM);
    is_modified && !usage.contains("delete") && !spec.is_marked(marks::SETS_STRING)
}

impl Engine {
    /// Whether a command would leave a value too large to move out. Its handler has `stated` the size of its result, or 0.
    pub(in crate::engine) fn grows_oversized(&self, db: usize, spec: &Spec, args: Args, stated: usize) -> bool {
        self.grown_size(db, spec, args, stated) > self.memory.max_storable()
    }

    /// The size of the largest value that a command grows, or 0 if its growth is never refused.
    fn grown_size(&self, db: usize, spec: &Spec, args: Args, stated: usize) -> usize {
        let applies = STORES_VALUES && self.memory.storage_limit > 0 && !self.replication.leaves_eviction();
        let is_accepted = self.keyspace.is_repeated() || is_margin_waived();
        if !applies || is_accepted || !spec.has(flags::WRITE) || spec.is_marked(marks::IGNORES_VALUES) {
            return 0;
        }
        if spec.is_marked(marks::SETS_STRING) {
            return args.size();
        }
        let mut keys = 0;
        let mut largest = 0;
        spec.visit_keys(args, &mut |index, usage| {
            keys += 1;
            if let Some(key) = args.get(index).filter(|_| may_grow(spec, usage)) {
                largest = largest.max(self.memory.value_bound(&self.keyspace, db, key, args.size().max(stated)));
            }
        });
        let added =
            if keys == 1 { spec.stored_size(args) } else { args.iter_from(0).map(<[u8]>::len).max().unwrap_or(0) };
        largest.saturating_add(added.max(stated))
    }

    /// Refuses a whole transaction if it would take such a value past `maxmemory`, so that it does not stop halfway.
    pub(in crate::engine) fn check_queued_growth(&mut self, id: SessionId) -> Result<(), Fault> {
        let db = self.database_of(id);
        let has_storage = STORES_VALUES && self.memory.storage_limit > 0;
        let Some(transaction) = self.sessions.caller(id).transaction.take_if(|_| has_storage) else { return Ok(()) };
        let mut added = 0;
        let checked = transaction.queue.iter().try_for_each(|(command, args)| {
            if !command.needs.keeps || !self.grows_oversized(db, command.spec, args.args(), 0) {
                return Ok(());
            }
            added += args.size();
            self.check_growth(db, command.spec, args.args(), added)
        });
        self.sessions.caller(id).transaction = Some(transaction);
        checked
    }

    /// Refuses a command that would take such a value past a memory limit.
    pub(in crate::engine) fn check_growth(
        &mut self,
        db: usize,
        spec: &Spec,
        args: Args,
        stated: usize,
    ) -> Result<(), Fault> {
        // Some memory stays free for new keys. A transaction was checked as a whole, so its commands may use half of that.
        let parts = if self.memory.running.is_in_transaction() { 2 } else { 1 };
        let reserved = self.memory.room_for_keys() / parts;
        let mut incoming = args.size().max(stated).saturating_add(reserved);
        let min_free = self.memory.room_beside_immovable() / parts;
        let is_near = (1..self.memory.data_bytes().saturating_add(incoming)).contains(&self.memory.limit)
            || self.memory.free_bytes() < min_free + self.memory.room_for_values();
        if !is_near {
            return Ok(());
        }
        if !self.grows_oversized(db, spec, args, stated) {
            return self.check_growth_beside_oversized(db, spec, args);
        }
        if !spec.has(flags::DENYOOM) {
            // The consumers of a stream must be able to drain it, even if other keys have filled the memory.
            let is_over = (1..self.grown_size(db, spec, args, stated)).contains(&self.memory.limit);
            return (!is_over).then_some(()).ok_or_else(|| refusal("maxmemory"));
        }
        let mut loaded = 0;
        spec.visit_keys(args, &mut |index, usage| {
            let Some(entry) = args.get(index).and_then(|key| self.keyspace.find(db, key)) else { return };
            let bytes = entry.value_bytes(64);
            let is_data =
                entry.reference().is_none() && !self.memory.working_set.contains(self.keyspace.handle(db, entry.key()));
            if usage.starts_with("OW") || spec.is_marked(marks::SETS_STRING) {
                incoming = incoming.saturating_sub(if bytes > self.memory.max_storable() { bytes } else { 0 });
            } else if may_grow(spec, usage) && !is_data {
                // It is about to leave the working space.
                incoming = incoming.saturating_add(bytes);
                loaded = bytes.max(loaded);
            }
        });
        self.keep_free(incoming, min_free + loaded, self.memory.min_working_space() / parts).map_err(refusal)
    }

    /// Refuses the growth of a value that can move out, if oversized ones leave too little memory to load it again. Every write
    /// keeps that much free, so those to other keys would fail too.
    fn check_growth_beside_oversized(&mut self, db: usize, spec: &Spec, args: Args) -> Result<(), Fault> {
        // A transaction must not stop halfway.
        if !spec.has(flags::DENYOOM)
            || self.keyspace.keys_in_use().is_empty()
            || self.memory.running.is_in_transaction()
        {
            return Ok(());
        }
        let size = self.grown_size(db, spec, args, 0);
        let wanted = size + size / 8 + self.memory.min_working_space();
        if size <= LARGE || self.memory.free_bytes() + self.uncounted_bytes() >= wanted {
            return Ok(());
        }
        let (_, oversized) = self.memory.unmoved_bytes(&mut self.keyspace, usize::MAX);
        let fits = oversized == 0 || self.memory.startup + oversized + wanted <= self.memory.allocatable();
        fits.then_some(()).ok_or_else(|| refusal("memoryLimit"))
    }

    /// Refuses a new key that could not leave memory, if such keys have filled it and none may be evicted.
    pub(super) fn check_new_key(&mut self, db: usize, key: &[u8]) -> Result<(), Fault> {
        let Engine { memory, keyspace, .. } = self;
        // A transaction was admitted as a whole.
        let is_exempt =
            memory.has_policy || keyspace.is_repeated() || is_margin_waived() || memory.running.is_in_transaction();
        if is_exempt || !memory.is_directory_full(keyspace, position_of(db, key)) || keyspace.find(db, key).is_some() {
            return Ok(());
        }
        // The few other keys of its segment use the free memory.
        if !keyspace.has_common_tag(db, key) {
            return Ok(());
        }
        let memory = &self.memory;
        let has_room =
            self.keep_free(memory.room_for_keys(), memory.room_beside_immovable(), memory.min_working_space());
        // A `Fault::Text` would be retried.
        has_room.map_err(|_| Fault::made(TAG_FULL))
    }

    /// Unloads data until `incoming` bytes fit below `maxmemory`, and `min_free` bytes below `memoryLimit`. Writes to other keys
    /// must also find their `working` space beside the room for the largest stored value. Data that cannot leave memory may
    /// grow only if that succeeds. The error is the name of the limit.
    fn keep_free(&mut self, incoming: usize, min_free: usize, working: usize) -> Result<(), &'static str> {
        if self.release_for(incoming, Some(Search::All)) > 0 {
            return Err("maxmemory");
        }
        while self.memory.free_bytes() + self.uncounted_bytes() < min_free.max(self.memory.room_for_values() + working)
        {
            // The largest stored value may have been the one that now grows.
            let has_released = self.memory.shrink_room_for_values(&self.keyspace)
                || self.keyspace.free_some(MAX_BULK)
                || self.shed(Goal::LessData, Search::All);
            if !has_released {
                return Err("memoryLimit");
            }
        }
        Ok(())
    }
}
