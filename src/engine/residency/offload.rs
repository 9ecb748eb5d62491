//! Keeps memory within its budget when `maxstorage` is set, by dropping cached values and by moving resident ones to the
//! store. `keyspace::stored` explains these states. Neither changes any data, so both come before eviction.
//!
//! Moving a value out is logged as a RESTORE of its reference. Only the log gets that effect: replicas have the value. A
//! command that only overwrites keys with large values is logged in the same way, so that the values are written once.

use super::paging::merge_staged;
use super::state::is_within;
use crate::commands::spec::{Spec, flags, marks};
use crate::engine::Engine;
use crate::engine::memory::Memory;
use crate::engine::memory::{CACHE_SHARE, MAX_KEY};
use crate::engine::storage::effects::{LOG, restore_effect};
use crate::keyspace::{Entry, Keyspace, Moves, Reference, Words};
use crate::memory::{Need, can_allocate_block, copy_sparing, largest_stored, push_sparing};
use crate::persist::Note;
use crate::rdb::{StoredError, UNIT, store_value};
use crate::resp::Args;
use crate::structures::parts::PartStore;

/// A resident value is cold after this many seconds without use. Moving it out earlier could write it again and again.
const COLD_SECONDS: u32 = 10;

/// The most keys that a search for a cold value visits, unless memory is needed now.
const SHORT_SEARCH: usize = 512;

/// Milliseconds without such a search, after one has failed. Otherwise every command would repeat it until a value is cold.
const SEARCH_PAUSE_MS: i64 = 100;

/// In a burst of writes, that pause ends once the data has grown by this much.
const SEARCH_PAUSE_BYTES: usize = 16 << 10;

/// The size above which hot values move out too. The gap keeps a small excess from storing them again and again.
fn with_tolerance(bytes: usize) -> usize {
    bytes.saturating_add(bytes / 8)
}

/// Which unloaded chunks are searched for values to move out.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::engine) enum Search {
    /// Those with the largest keys, until they turn out to have none.
    Sample,
    All,
}

/// The purpose of unloading data. The copies of a snapshot take memory, but are not data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::engine) enum Goal {
    /// To stay within the budget or `maxmemory`.
    LessData,
    /// To make an allocation fit.
    FreeMemory,
    /// To keep memory free for the rest of a recovery. Oversized values stay, because each logged write would load them again.
    Stage,
}

impl Goal {
    /// The keys that a merge for this goal may move. Waiting for a snapshot would leave only short batches, each of which
    /// writes a page for almost every key, so its copies may use the working space as long as there is enough.
    fn moves(self, memory: &Memory) -> Moves {
        if self == Goal::LessData && memory.free_bytes() > memory.min_working_space() {
            return Moves::AllKeys;
        }
        Moves::Uncopied
    }
}

/// The database and name of a key for [`Keyspace::cold_resident`].
fn coldest(
    memory: &Memory,
    space: &mut Keyspace,
    max_visits: usize,
    accepts: &dyn Fn(&Entry, u32) -> bool,
) -> Option<(usize, Vec<u8>)> {
    let sizes = space.stored.folding_sizes();
    let key = space.cold_resident(max_visits, &|key, entry, idle| {
        let is_foldable = || sizes.is_some_and(|sizes| entry.is_foldable(sizes)) && entry.key().len() <= MAX_KEY;
        !memory.working_set.contains(key) && accepts(entry, idle) && (memory.may_store(entry) || is_foldable())
    })?;
    let entry = space.entry_of(key, |entry| entry.is_large_resident())?;
    Some((key.db(), copy_sparing(entry.key())?))
}

/// Writes the value of a key of `space` to the store of `owner`.
fn write_value(
    owner: &mut Keyspace,
    space: Option<&Keyspace>,
    db: usize,
    key: &[u8],
) -> Result<Reference, StoredError> {
    let id = owner.stored.next_id();
    let (Some(disk), Some(entry)) = (owner.stored.disk(), space.unwrap_or(owner).find(db, key)) else {
        return Err(StoredError::Corrupt);
    };
    let result = store_value(disk, id, entry);
    if result.is_err() && disk.store.delete(id).is_err() {
        owner.stored.request_sweep();
    }
    result
}

impl Engine {
    /// Frees some memory that is needed now. Returns false if all data is unloaded, in use or unable to move.
    #[inline]
    pub(in crate::engine) fn shed(&mut self, goal: Goal, search: Search) -> bool {
        self.keyspace.stored.is_active() && self.shed_anything(goal, search)
    }

    #[inline(never)]
    fn shed_anything(&mut self, goal: Goal, search: Search) -> bool {
        let drop_parts = |engine: &Engine| engine.keyspace.stored.part_store().is_some_and(PartStore::drop_cached);
        if self.recall_spare_memory() || self.shed_excess_keys(goal) || self.shed_loaded() || drop_parts(self) {
            return true;
        }
        // The resident values of a chunk count towards memory, but can be moved out only once they are loaded.
        if self.may_move_out()
            && self.persist.load_large_keys(
                &mut self.keyspace,
                &mut self.memory,
                &mut self.residency,
                &self.table,
                search,
            )
        {
            return true;
        }
        let is_worth_merging = self.may_move_out() && self.keyspace.bytes_worth_paging() > 0;
        let moves = if is_worth_merging { goal.moves(&self.memory) } else { Moves::NoKeys };
        let blocked_before = self.keyspace.merges_blocked_by_cuts();
        // Snapshots start over if they are all that keeps keys in memory.
        self.memory.storage_limit > 0 && self.shed_keys(moves)
            || self.keyspace.merges_blocked_by_cuts() != blocked_before && self.restart_snapshots()
            || self.may_move_out() && self.is_crowded_by_oversized(goal) && self.move_out_oversized(0)
    }

    /// Moves the large values of a replica's next keyspace to the store of its current one, while memory is over its budget.
    pub(in crate::engine) fn offload_staged(&mut self) -> Result<(), StoredError> {
        let Engine { memory, keyspace: owner, replication, .. } = self;
        let Some(staged) = replication.staged_keyspace() else { return Ok(()) };
        while owner.stored.is_active() && memory.is_over_budget() {
            if owner.drop_cached() || owner.stored.limit() > 0 && owner.drop_copies() {
                continue;
            }
            let found = (owner.stored.limit() > 0).then(|| coldest(memory, staged, usize::MAX, &|_, _| true)).flatten();
            let Some((db, key)) = found else {
                if memory.has_too_many_keys(staged) && merge_staged(memory, owner, staged)? {
                    continue;
                }
                break;
            };
            let reference = write_value(owner, Some(staged), db, &key)?;
            // No key of the current keyspace refers to it. The parts of a root were counted as they were written.
            owner.stored.update(|ledger| ledger.orphaned += u64::from(reference.length()));
            staged.refer_to_stored(db, &key, reference, false);
        }
        Ok(())
    }

    /// Lends the unused part of the budget to the cache of parts, unless a replica's snapshot may need it for copies and output.
    #[inline(always)]
    pub(in crate::engine) fn lend_spare_memory(&self) {
        if let Some(store) = self.keyspace.stored.part_store().filter(|store| store.wants_memory()) {
            let budget = if self.keyspace.tracker.has_other_cuts() { 0 } else { self.memory.budget() };
            store.borrow_memory(budget, self.memory.data_bytes());
        }
    }

    /// Takes it back before any data is unloaded, and returns whether that has freed anything.
    fn recall_spare_memory(&self) -> bool {
        self.keyspace.stored.part_store().is_some_and(PartStore::return_memory)
    }

    /// Whether the oversized values and the fixed memory leave too little for small keys to pass through, and so are in the
    /// way of this goal. Other data that cannot leave memory does not count: it would take their place for good.
    fn is_crowded_by_oversized(&mut self, goal: Goal) -> bool {
        if goal == Goal::Stage {
            return false;
        }
        let fixed = self.levels(true).fixed + self.keyspace.page_table_bytes();
        let Engine { memory, keyspace, .. } = self;
        let Some(oversized) = memory.oversized_bytes(keyspace) else { return false };
        let bytes = fixed + oversized;
        let exceeds_maxmemory = memory.limit > 0 && bytes > memory.limit - memory.room_for_keys() / 2;
        let wanted = bytes.saturating_add(largest_stored()).saturating_add(memory.min_working_space());
        exceeds_maxmemory || goal == Goal::FreeMemory && wanted > memory.allocatable()
    }

    /// Frees the copies that snapshots hold, which then start over. Returns whether any was running.
    pub(super) fn restart_snapshots(&mut self) -> bool {
        // Writes wait during an exclusive snapshot, which must finish.
        !self.pauses.is_active() && self.keyspace.give_up_cuts()
    }

    fn shed_excess_keys(&mut self, goal: Goal) -> bool {
        // While a snapshot holds all keys back, each command would search them in vain before it drops a copy.
        let position = self.persist.snapshots.position();
        let is_held_back = position.is_some() && position == self.residency.merge_failed_at;
        let may_merge = self.may_move_out() && !is_held_back && !self.space_check.is_short;
        let moves = if may_merge { goal.moves(&self.memory) } else { Moves::NoKeys };
        self.memory.has_too_many_keys(&self.keyspace) && self.shed_keys(moves)
    }

    fn may_tidy(&self) -> bool {
        self.may_move_out()
            && !self.memory.running.is_in_transaction()
            && self.keyspace.now() >= self.residency.pages_retry_at
    }

    /// Drops copies until memory is within its budget. Unlike [`Engine::unload_for`], this writes nothing.
    pub fn drop_excess_copies(&mut self) {
        let may_drop = self.keyspace.has_pages() && self.memory.storage_limit > 0;
        while may_drop && self.memory.is_over_budget() && self.keyspace.drop_copies() {}
    }

    /// Moves out all keys that can be, with their values. It lets tests reach the pages with any data.
    pub(in crate::engine) fn unload_all_keys(&mut self) {
        self.shed_all_loaded();
        let moves = |engine: &Engine| if engine.may_move_out() { Moves::AllKeys } else { Moves::NoKeys };
        while self.memory.storage_limit > 0 && self.shed_keys(moves(self)) {}
    }

    /// Returns to the budget during a recovery, by staging values and pages. Returns whether it has freed any memory.
    pub(in crate::engine) fn stage_excess(&mut self) -> bool {
        // The snapshot that commits them needs all keys.
        if self.memory.unloaded > 0 || !self.keyspace.stored.is_active() {
            return false;
        }
        self.keyspace.begin_staging();
        self.memory.working_set.shrink_to(0);
        let before = self.memory.data_bytes();
        while self.memory.is_over_budget() && self.shed(Goal::Stage, Search::All) {}
        self.memory.data_bytes() < before
    }

    /// Frees all loaded values that are not in use.
    pub(super) fn shed_all_loaded(&mut self) {
        self.memory.working_set.shrink_to(0);
        while self.shed_loaded() {}
    }

    /// Like [`Engine::shed`], without loading chunks.
    #[inline(never)]
    fn shed_loaded(&mut self) -> bool {
        // Snapshots start over if they are all that keeps values in memory.
        self.shed_one(usize::MAX, &|_, _| true)
            || self.may_move_out() && self.keyspace.is_move_blocked_by_cut() && self.restart_snapshots()
    }

    /// The memory that counts towards the budget. The copies and buffers of the log and of snapshots come and go, and each
    /// of their peaks would cause a burst of merges. Only the host's target needs the buffers to count.
    fn budgeted_bytes(&self) -> usize {
        let Engine { memory, keyspace, persist, .. } = self;
        let below_target = memory.target_with_unloaded() - memory.budget();
        memory.data_bytes().saturating_sub(keyspace.tracker.held() + persist.buffer_bytes().min(below_target))
    }

    /// Returns to the budget, as far as that is possible without moving hot values out.
    pub(super) fn unload_excess(&mut self) {
        self.unload_for(0, &|| usize::MAX);
    }

    /// The same with room for `incoming` bytes. Beyond those, it stops after the `share` of the excess that falls to the
    /// running command, so that a small one does not pay for what others have left. Only the host's target overrides that.
    pub(super) fn unload_for(&mut self, incoming: usize, share: &dyn Fn() -> usize) {
        let budget = self.memory.budget();
        // Timers may not run while requests keep arriving.
        if let Some(position) = self.keyspace.untidy_page_table().filter(|_| self.may_tidy()) {
            self.tidy_pages(position);
        }
        if self.has_roots_to_tidy() {
            self.tidy_roots();
        }
        if incoming > 0 {
            self.memory.working_set.shrink_to(self.memory.max_storable().saturating_sub(incoming));
            self.memory.fit_working_set_to_target(incoming);
        }
        if self.memory.data_bytes().saturating_add(incoming) > budget {
            self.recall_spare_memory();
        }
        let mut quota = None;
        let mut freed = 0;
        while self.memory.data_bytes().saturating_add(incoming) > budget {
            let level = self.budgeted_bytes();
            if level.saturating_add(incoming) <= budget {
                break;
            }
            let has_freed_share = freed > *quota.get_or_insert_with(|| incoming.saturating_add(share()));
            let has_shed = !has_freed_share && self.shed_cold(budget);
            if !has_shed && !self.shed_for_target(level.saturating_add(incoming)) {
                self.memory.running.findings.joins_working_set |= incoming > 0;
                return;
            }
            // A step can also take memory, as when the journal grows. Later commands make up for that.
            freed += level.saturating_sub(self.budgeted_bytes());
        }
        self.memory.working_set.shrink_to(0);
    }

    /// Frees some keys or a value that is cheap to give up. Returns whether it has.
    fn shed_cold(&mut self, budget: usize) -> bool {
        // In a burst of writes, no value has had the time to go cold.
        let is_burst = self.memory.data_bytes() > with_tolerance(budget);
        let accepts = |entry: &Entry, idle| idle >= COLD_SECONDS || is_burst && entry.footprint(1) < budget / 8;
        let now = self.keyspace.now();
        self.residency.bytes_at_search = self.residency.bytes_at_search.min(self.memory.data_bytes());
        let has_grown = is_burst && self.memory.data_bytes() > self.residency.bytes_at_search + SEARCH_PAUSE_BYTES;
        let is_paused = !has_grown && is_within(self.residency.search_failed_at, SEARCH_PAUSE_MS, now);
        // References would take the room that a transaction has reserved in the log.
        if is_paused || self.memory.running.is_in_transaction() {
            return self.shed_one(0, &accepts);
        }
        let has_shed = self.shed_excess_keys(Goal::LessData) || self.shed_one(SHORT_SEARCH, &accepts);
        if !has_shed {
            self.residency.search_failed_at = Some(now);
            self.residency.bytes_at_search = self.memory.data_bytes();
        }
        has_shed
    }

    /// Frees a value if `needed` bytes are well above the host's target. Returns whether it has.
    ///
    /// Beyond the budget, `memoryLimit` still protects the engine, but nothing protects the memory that it shares with others.
    /// Hot values therefore move out too. No share applies, because a short command such as SETRANGE can add a large value.
    fn shed_for_target(&mut self, needed: usize) -> bool {
        if needed <= with_tolerance(self.memory.target_with_unloaded()) {
            return false;
        }
        let max_visits = if self.memory.running.is_in_transaction() { 0 } else { SHORT_SEARCH };
        self.shed_one(max_visits, &|_, _| true)
    }

    fn drop_cached(&mut self) -> bool {
        self.keyspace.drop_cached_except(&|key| self.memory.working_set.contains(key))
    }

    #[inline(never)]
    fn shed_one(&mut self, max_visits: usize, accepts: &dyn Fn(&Entry, u32) -> bool) -> bool {
        let is_cache_large = self.keyspace.max_cached_bytes() > self.memory.budget() / CACHE_SHARE;
        is_cache_large && self.drop_cached() || self.move_out_one(max_visits, accepts) || self.drop_cached()
    }

    /// Moves out every large value that is not in use, and excess keys. An import does this so that its values displace no
    /// cached ones.
    pub(in crate::engine) fn move_out_all(&mut self) {
        while self.keyspace.stored.is_active() && self.move_out_one(usize::MAX, &|_, _| true) {}
        if self.keyspace.stored.is_active() && self.keyspace.pageable_bytes() > self.memory.budget() / 2 {
            self.unload_excess();
        }
    }

    /// Moves out all values that can be, however small, and drops the cached ones. It lets tests reach the store with any data.
    pub(in crate::engine) fn unload_all(&mut self) {
        self.memory.working_set.shrink_to(0);
        for db in 0..self.keyspace.databases() {
            let can_store = |entry: &&Entry| {
                entry.reference().is_none()
                    && !entry.is_copy()
                    && !entry.value().is_timed()
                    && entry.encoding() != "int"
            };
            let keys = self.keyspace.database(db).iter().filter(can_store).filter(|entry| self.memory.may_store(entry));
            let mut names = Vec::new();
            _ = keys.map(Entry::key).try_for_each(|key| push_sparing(&mut names, copy_sparing(key)?));
            for key in &names {
                while self.may_move_out() && self.fold_for_memory(db, key) == Some(true) {}
                _ = self.may_move_out() && self.move_out(db, key);
            }
        }
        while self.keyspace.drop_cached() {}
    }

    fn move_out_one(&mut self, max_visits: usize, accepts: &dyn Fn(&Entry, u32) -> bool) -> bool {
        let found =
            self.may_move_out().then(|| coldest(&self.memory, &mut self.keyspace, max_visits, accepts)).flatten();
        found.is_some_and(|(db, key)| self.move_out(db, &key))
    }

    /// The last resort, after all other data has been unloaded: moves out an oversized value of at least `min_bytes`, which
    /// would make commands on other keys fail. Returns whether it has, or has restarted the snapshots that were in the way.
    pub(super) fn move_out_oversized(&mut self, min_bytes: usize) -> bool {
        let sizes = self.memory.loadable_oversized();
        let sizes = min_bytes.max(*sizes.start())..=*sizes.end();
        let accepts = |_, entry: &Entry, _| entry.key().len() <= MAX_KEY && sizes.contains(&entry.value_bytes(64));
        let Some(key) = self.keyspace.cold_resident(usize::MAX, &accepts) else {
            return self.keyspace.is_move_blocked_by_cut() && self.restart_snapshots();
        };
        let name = self.keyspace.entry_of(key, Entry::is_large_resident).and_then(|entry| copy_sparing(entry.key()));
        name.is_some_and(|name| self.move_out(key.db(), &name))
    }

    /// Moves a resident value to the store, and drops it from memory. Of a large or medium ordered collection, it moves some pieces.
    fn move_out(&mut self, db: usize, key: &[u8]) -> bool {
        debug_assert!(self.keyspace.changes.is_recorded(), "a replay would apply an effect to its own result");
        if !can_allocate_block(2 * UNIT) {
            // Without a buffer for the encoder, full memory could not be freed.
            self.with_owners(|memory, owners| memory.compact_with_reserve(Need::default().piece(2 * UNIT), owners));
        }
        if let Some(has_folded) = self.fold_for_memory(db, key) {
            return has_folded;
        }
        let is_moved = self.persist.is_room_in_log(2 * key.len() + 256) && self.store_key(db, key, false);
        if is_moved {
            self.log_reference(db, key);
        }
        is_moved
    }

    /// Stores the value of a key. If it `is_kept`, it stays cached. Returns whether that has worked.
    fn store_key(&mut self, db: usize, key: &[u8], is_kept: bool) -> bool {
        match write_value(&mut self.keyspace, None, db, key) {
            Ok(reference) => {
                self.memory.is_store_full = false;
                self.keyspace.stored.count_new(reference);
                self.keyspace.refer_to_stored(db, key, reference, is_kept);
                return true;
            }
            Err(StoredError::NoMemory(_)) => {}
            Err(error) => {
                self.config.log(3, format!("Cannot move a value to the store: {}", error.reason()).as_bytes());
                self.note_store_failure();
            }
        }
        false
    }

    /// Logs that a key refers to a stored value.
    fn log_reference(&mut self, db: usize, key: &[u8]) {
        let Some(entry) = self.keyspace.find(db, key).filter(|_| self.persist.log.is_on()) else { return };
        if entry.reference().is_none() {
            return;
        }
        let words = restore_effect(&self.keyspace, entry);
        if self.persist.on_demand.is_some() {
            let access = entry.access();
            self.persist.file_changes(&mut self.keyspace, &self.table, db, Some(Words::Made(&words)), false);
            // FREQ restores only the level, so the key would count as used whenever its chunk is loaded.
            if self.keyspace.is_auto() {
                self.persist.add_note(&Note::Used { key, access }, db, &mut self.keyspace);
            }
        }
        self.effects.record_for_log(&mut self.persist, self.keyspace.now(), db, Words::Made(&words));
    }

    /// Whether a command has just overwritten all its keys with large values, and has changed nothing else.
    pub(super) fn can_log_references(&self, db: usize, spec: &Spec, args: Args) -> bool {
        let (mut count, mut is_possible) = (0, spec.has(flags::WRITE) && args.size() >= crate::keyspace::MIN_STORED);
        if !is_possible || !self.is_store_writable() || self.effects.has_host() || self.effects.mutes(LOG) {
            return false;
        }
        spec.visit_keys(args, &mut |index, usage| {
            let entry = args.get(index).and_then(|key| self.keyspace.find(db, key));
            is_possible &= usage.starts_with("OW") || spec.is_marked(marks::SETS_STRING);
            is_possible &= entry.is_some_and(|entry| entry.is_storable() && self.memory.may_store(entry));
            count += 1;
        });
        is_possible && count > 0 && self.keyspace.changes.dirty == count
    }

    /// Stores the values of such a command, and logs their references. Returns false if the command must be logged instead.
    pub(super) fn log_references(&mut self, db: usize, spec: &Spec, args: Args) -> bool {
        let (mut stored, mut is_complete) = (0, true);
        spec.visit_keys(args, &mut |index, _| {
            // A key may be named twice.
            if is_complete && self.keyspace.find(db, args.at(index)).is_some_and(|entry| entry.reference().is_none()) {
                is_complete = self.store_key(db, args.at(index), !spec.is_marked(marks::BULK));
                stored += usize::from(is_complete);
            }
        });
        if is_complete {
            spec.visit_keys(args, &mut |index, _| self.log_reference(db, args.at(index)));
        } else if stored > 0 {
            // A replay of the command will not refer to these values.
            self.keyspace.stored.request_sweep();
        }
        is_complete
    }
}
