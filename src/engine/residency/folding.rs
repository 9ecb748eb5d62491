//! Runs the steps that keep the roots of large collections small, and logs every splice. `structures::parts` has the
//! design.
//!
//! Steps run between commands, once all changes are logged. A write pays for about as many as it may have caused, and ticks run
//! the rest.

use crate::collections::{EFFECT, SPLICE};
use crate::engine::Engine;
use crate::engine::memory::MAX_KEY;
use crate::keyspace::{Entry, Handle, Unfolded, Words};
use crate::memory::copy_sparing;
use crate::rdb::SWEEP_READER;
use crate::resp::{Args, Fault};
use crate::structures::parts::{ForKey, Root, Sizes, Step, StoredError, next_step};
use crate::structures::sorted_set::SortedSet;

/// The steps that any write or tick may run. Each takes a fraction of a millisecond.
const MIN_STEPS: usize = 16;

/// A step that writes many parts counts once more for this many of them.
const PARTS_PER_STEP: usize = 8;

/// A bound on the record of a step that writes a part.
const STEP_RECORD: usize = 2 << 10;

/// The unfolded nodes of a transaction may take this fraction of the memory limit in the log.
const LOGGED_SHARE: usize = 8;

/// How a series of steps has ended.
#[derive(PartialEq, Eq)]
enum Progress {
    Tidy,
    /// The steps are used up.
    Paused,
    /// The store or memory has refused one.
    Stuck,
}

impl Engine {
    /// Allows more steps for a write that may have added many nodes or tombstones.
    pub(super) fn allow_steps_for(&mut self, args: Args) {
        // Steps that add up while the store fails would all fall to the first command after that.
        if self.keyspace.stored.next_untidy().is_some() && self.is_store_writable() {
            let leaves = args.size() / self.keyspace.stored.part_sizes().leaf_bytes();
            self.residency.extra_steps = self.residency.extra_steps.saturating_add(2 * (args.len() + leaves));
        }
    }

    /// Whether a root waits for steps that could run now.
    #[inline]
    pub(in crate::engine) fn has_roots_to_tidy(&self) -> bool {
        let stored = &self.keyspace.stored;
        // Splices take the room that a transaction has reserved in the log, but far less than the nodes that they free.
        let is_pressing = || self.memory.is_over_budget() || stored.are_steps_pressing();
        let can_wait = || self.memory.running.is_in_transaction() && !is_pressing();
        // A full store needs the space that it has freed for its new snapshot.
        let is_rewriting = || self.space_check.is_on && self.persist.log.is_on() && !self.persist.log.is_working();
        let may_run = || self.may_move_out() && !can_wait() && !is_rewriting() && stored.folding_sizes().is_some();
        stored.next_untidy().is_some() && may_run()
    }

    /// Runs some steps on the roots that commands have written.
    #[inline(never)]
    pub(in crate::engine) fn tidy_roots(&mut self) {
        let mut steps = MIN_STEPS.saturating_add(std::mem::take(&mut self.residency.extra_steps));
        while let Some(key) = self.keyspace.stored.next_untidy().filter(|_| self.has_roots_to_tidy()) {
            if self.tidy_root(key, self.keyspace.stored.tidying_sizes(), &mut steps) == Progress::Paused {
                return;
            }
            self.keyspace.stored.pop_untidy();
        }
    }

    /// Folds some pieces of a collection that should shrink rather than be stored whole, and returns whether that has freed any.
    /// Returns `None` for any other value, and for a medium collection that cannot be folded now. Storing takes less memory.
    pub(super) fn fold_for_memory(&mut self, db: usize, key: &[u8]) -> Option<bool> {
        let sizes = self.keyspace.stored.folding_sizes()?;
        let foldable_bytes = |engine: &Engine| {
            engine.keyspace.find(db, key).filter(|entry| entry.is_foldable(sizes)).map(|entry| entry.value_bytes(1))
        };
        let before = foldable_bytes(self)?;
        self.tidy_root(self.keyspace.handle(db, key), sizes.for_short_memory(), &mut { MIN_STEPS * MIN_STEPS });
        let has_shrunk = foldable_bytes(self).is_none_or(|after| after < before);
        let is_storable = || self.keyspace.find(db, key).is_some_and(|entry| self.memory.may_store(entry));
        let is_medium = before <= 2 * sizes.folded_bytes();
        if !has_shrunk && is_medium && self.may_move_out() && is_storable() {
            return None;
        }
        Some(has_shrunk)
    }

    /// Merges the edits of up to `max_sets` sorted sets, as far as the store has room. Returns whether it has merged any.
    pub(super) fn merge_for_storage(&mut self, max_sets: usize) -> bool {
        let has_copies = self.keyspace.has_shared_parts(SWEEP_READER);
        let mut merged = 0;
        while merged < max_sets && self.merge_most_edited(has_copies) {
            merged += 1;
        }
        merged > 0
    }

    /// Merges the edits of the sorted set that has the most. Returns whether that has removed any.
    fn merge_most_edited(&mut self, has_copies: bool) -> bool {
        let space = &self.keyspace;
        let edit_bytes = |entry: &Entry| entry.root().and_then(Root::sorted_set).map_or(0, SortedSet::edit_bytes);
        // A copy keeps the old leaves, so the new ones would take the space of the snapshot.
        let frees_space =
            |entry: &&Entry| edit_bytes(entry) > 0 && !(has_copies && space.shares_parts(entry, SWEEP_READER));
        let entries_of = |db| space.database(db).iter().filter(frees_space).map(move |entry| (db, entry));
        let entries = (0..space.databases()).flat_map(entries_of);
        let Some((db, entry)) = entries.max_by_key(|(_, entry)| edit_bytes(entry)) else { return false };
        let (key, before) = (space.handle(db, entry.key()), edit_bytes(entry));
        if !self.may_move_out() {
            return false;
        }
        self.tidy_root(key, self.keyspace.stored.part_sizes().for_short_storage(), &mut { usize::MAX });
        self.keyspace.entry_of(key, |entry| entry.root().is_some()).is_some_and(|entry| edit_bytes(entry) < before)
    }

    fn tidy_root(&mut self, key: Handle, sizes: Sizes, steps: &mut usize) -> Progress {
        let mut name = None;
        let mut follows_fold = false;
        loop {
            let entry = self.keyspace.entry_of(key, |entry| entry.root().is_some() && entry.key().len() <= MAX_KEY);
            let Some(step) = entry.and_then(Entry::root).and_then(|root| next_step(root, sizes, follows_fold)) else {
                self.keyspace.note_tidy(key);
                return Progress::Tidy;
            };
            if matches!(step, Step::Unfold(_)) && self.is_log_crowded() {
                return Progress::Stuck;
            }
            if *steps == 0 {
                return Progress::Paused;
            }
            *steps -= 1;
            name = name.or_else(|| copy_sparing(entry?.key()));
            let Some(name) = name.as_deref() else { return Progress::Stuck };
            follows_fold = matches!(step, Step::FoldParts(_));
            match self.run_step(key.db(), name, step) {
                Ok(parts) => {
                    self.memory.is_store_full = false;
                    *steps = steps.saturating_sub(parts / PARTS_PER_STEP);
                }
                Err(StoredError::NoMemory(_)) => return Progress::Stuck,
                Err(error) => {
                    self.config.log(3, format!("Cannot move a part of a collection: {}", error.reason()).as_bytes());
                    if matches!(error, StoredError::Store(_)) {
                        self.note_store_failure();
                    }
                    return Progress::Stuck;
                }
            }
        }
    }

    /// Returns the number of parts that the step has written.
    fn run_step(&mut self, db: usize, key: &[u8], step: Step) -> Result<usize, StoredError> {
        debug_assert!(self.keyspace.changes.is_recorded(), "a splice names positions in the logged collection");
        let has_room = self.persist.is_room_in_log(2 * key.len() + STEP_RECORD);
        has_room.then_some(()).ok_or(StoredError::NoMemory(STEP_RECORD))?;
        let space = &self.keyspace;
        let (root, store) =
            space.find(db, key).and_then(Entry::root).zip(space.stored.part_store()).ok_or(StoredError::Corrupt)?;
        let reserve = self.reserve_for_step(&step);
        let mut flusher = space.stored.flusher(store);
        let prepared = step.prepare(root, &mut flusher).map_err(StoredError::from).and_then(|splice| {
            let record = splice.encode(root, SPLICE);
            let record = record.filter(|record| self.persist.is_room_in_log(key.len() + record.len() + 64));
            Ok((record.ok_or(StoredError::NoMemory(splice.max_size()))?, splice))
        });
        let prepared = prepared.and_then(|(record, splice)| {
            let fits = reserve.is_none_or(|reserve| self.has_free_space((key.len() + record.len()) as u64 + reserve));
            fits.then_some((record, splice)).ok_or_else(|| StoredError::Store("storage is full".into()))
        });
        self.keyspace.stored.end_writing(&flusher, prepared.is_ok());
        let (record, splice) = prepared?;
        self.keyspace.keys(db).splice(key, splice, flusher.written);
        self.keyspace.stored.delete_replaced(&flusher.replaced);
        self.log_splice(db, key, &record);
        Ok(flusher.ids.count())
    }

    fn log_splice(&mut self, db: usize, key: &[u8], record: &[u8]) {
        if !self.persist.log.is_on() {
            return;
        }
        let words = Words::Borrowed(&[EFFECT, key, record]);
        self.persist.file_move(&mut self.keyspace, &self.table, db, words);
        // Otherwise the measurements include the running command's changes, and are logged with those.
        if self.persist.on_demand.is_some() && self.keyspace.changes.is_recorded() {
            self.persist.file_changes(&mut self.keyspace, &self.table, db, None, false);
        }
        self.effects.record_for_log(&mut self.persist, self.keyspace.now(), db, words);
    }

    /// Whether a transaction or a script has no room left in the log for the contents of parts.
    fn is_log_crowded(&self) -> bool {
        self.effects.is_in_unit() && self.persist.log_buffer_bytes() > self.memory.hard_limit() / LOGGED_SHARE
    }

    /// Logs the splices of a handler, ahead of its effects. Without room for one, a replay reads that part instead.
    #[inline(never)]
    pub(in crate::engine) fn log_unfolded(&mut self, args: Args) {
        let own_effects = 3 * args.size() + 32 * args.len() + STEP_RECORD;
        for Unfolded { db, key, record } in std::mem::take(&mut self.keyspace.changes.unfolded) {
            if !self.is_log_crowded() && self.persist.is_room_in_log(own_effects + record.len()) {
                self.log_splice(db, &key, &record);
            } else {
                self.keyspace.count_replay_reads(record.len() as u64);
            }
        }
    }

    /// Loads all parts of a resident key for good, because `maxstorage` has been turned off. The change is not logged, so the
    /// store has them until the next snapshot.
    pub(super) fn take_parts_back(&mut self, db: usize, key: &[u8]) -> Result<(), Fault> {
        if self.keyspace.find(db, key).is_some_and(|entry| entry.value().has_parts()) {
            self.keyspace.keys(db).reshape(key, 0, |root| root.unfold_all()).transpose().for_key(key)?;
        }
        Ok(())
    }
}
