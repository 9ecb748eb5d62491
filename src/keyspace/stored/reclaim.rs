//! Deletes the stored values that nothing refers to any more.
//!
//! A value may go only once no recovery can need it. Usually a command has overwritten or deleted its key, and the value is
//! deleted as soon as that command is durable in the log. Otherwise it is *orphaned*: a logged command such as APPEND reads
//! it when it is replayed, a replica's snapshot still needs it, or there is no log.
//!
//! A *sweep* deletes orphans, and anything that a crash has left behind. It begins with a snapshot that replaces the whole
//! log. Once that is stored, it lists the store and deletes each value that no key has referred to since the snapshot began.
//!
//! The pages and directories of paged keys are deleted in the same way. The parts of collections are deleted only by sweeps
//! (`marking.rs`).

use super::marking::{LoadValue, Marking};
use super::{Disk, Reference, StoredValues};
use crate::keyspace::{Blob, Database, Keyspace};
use crate::memory::{Mover, Relocate, push_sparing, room_for};

/// A sweep is due when the orphans have this fraction of the size of the live values.
const ORPHAN_SHARE: u64 = 8;

/// A sweep is overdue when the orphans have twice the size that makes it due, and this many bytes more.
const OVERDUE_BYTES: u64 = 8 << 20;

/// The most values that one step of a sweep deletes.
const DELETIONS: usize = 128;

/// The most IDs that one step of a sweep lists.
const LISTED: usize = 2048;

/// The most page tables whose IDs one step of a sweep reads.
const MARKED_TABLES: usize = 8;

/// Visits the directory, the pages and the values that the page table at a position leads to.
type ListPaged = fn(&Keyspace, usize, &mut dyn FnMut(Reference)) -> Result<(), String>;

/// The decoders with which a sweep follows the references in the store.
#[derive(Clone, Copy)]
pub struct SweepReader {
    /// Reads pages.
    pub list_paged: ListPaged,
    /// Reads the root of a collection in parts.
    pub load_value: LoadValue,
}

/// The most IDs that a sweep compares with the keys at once, and the number that it tries if memory is short.
const PAGE_SIZES: [usize; 3] = [1 << 18, 1 << 14, 1 << 10];

#[derive(Default)]
pub(super) struct Reclaim {
    /// The values whose keys are gone, oldest first.
    released: Vec<Reference>,
    /// How many of them wait for the log to reach the effect with this number.
    waiting: (usize, u64),
    sweep: Option<Sweep>,
    /// No snapshot or log refers to a page with a higher ID.
    persisted_id: u64,
    /// No replica's snapshot refers to a higher ID.
    cut_id: u64,
}

struct Sweep {
    /// The number of its snapshot, and whether that is in the store.
    snapshot: u64,
    is_stored: bool,
    /// The ledger's totals when it began.
    began_with: super::Ledger,
    /// The values that have been released since. The snapshot may refer to them.
    spared: Vec<u64>,
    /// The first ID that has not been listed, or `None` after the last page.
    next: Option<u64>,
    /// The listed values that remain to be deleted.
    dead: Vec<f64>,
    /// That list is still being filled.
    is_listing: bool,
    /// While that list still has live IDs, which are negated as they are found: the position of the next page table.
    marking: Option<usize>,
    trees: Marking,
}

/// Marks an ID as live, if it is in the list.
fn mark(ids: &mut [f64], id: u64) {
    let at = ids.partition_point(|other| other.abs() < id as f64);
    ids.get_mut(at).filter(|other| **other == id as f64).into_iter().for_each(|other| *other = -*other);
}

impl Relocate for Reclaim {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.released);
        if let Some(sweep) = &mut self.sweep {
            mover.vector(&mut sweep.spared);
            mover.vector(&mut sweep.dead);
            sweep.trees.relocate(mover);
        }
    }
}

fn stored_bytes(database: &Database) -> u64 {
    let residents = database.iter().filter(|entry| !entry.is_copy());
    residents.map(|entry| entry.stored_bytes()).sum::<u64>() + database.pages.counts.value_bytes
}

impl StoredValues {
    /// The memory of the lists of values that wait to be deleted from the store.
    pub fn reclaim_bytes(&self) -> usize {
        let ids = self.reclaim.sweep.as_ref().map_or(0, |sweep| sweep.spared.capacity() + sweep.dead.capacity());
        let trees = self.reclaim.sweep.as_ref().filter(|_| super::IS_BUILT).map_or(0, |sweep| sweep.trees.heap_bytes());
        trees + ids * size_of::<u64>() + self.reclaim.released.capacity() * size_of::<Reference>()
    }

    /// Makes a sweep due. One that is running starts over, because its result could not be trusted.
    pub fn request_sweep(&mut self) {
        self.reclaim.sweep = None;
        self.update(|ledger| ledger.needs_sweep = true);
    }

    /// Records that the log or a snapshot may refer to every page so far.
    pub fn note_persisted(&mut self) {
        self.reclaim.persisted_id = self.last_id;
    }

    pub(in crate::keyspace) fn note_cut(&mut self) {
        self.reclaim.cut_id = self.last_id;
    }

    /// Keeps a running sweep from missing the value of a key that has left its page.
    pub(in crate::keyspace) fn spare_taken(&mut self, reference: Reference) {
        if self.reclaim.sweep.as_mut().is_some_and(|sweep| sweep.trees.add(reference).is_none()) {
            self.request_sweep();
        }
        self.spare_from_sweep(reference.id());
    }

    /// Keeps a running sweep from deleting an ID.
    fn spare_from_sweep(&mut self, id: u64) {
        let sweep = self.reclaim.sweep.as_mut().filter(|sweep| id <= sweep.began_with.last_id);
        if sweep.is_some_and(|sweep| push_sparing(&mut sweep.spared, id).is_none()) {
            self.request_sweep();
        }
    }

    /// Makes a sweep visit all page tables again, because they have changed places.
    pub(super) fn restart_marking(&mut self) {
        self.reclaim.sweep.iter_mut().flat_map(|sweep| &mut sweep.marking).for_each(|position| *position = 0);
    }

    /// Deletes something that nothing has ever referred to, outside memory.
    pub fn delete_now(&mut self, id: u64) {
        if self.disk().is_some_and(|disk| disk.store.delete(id).is_err()) {
            self.request_sweep();
        }
    }

    /// Leaves the newly released values to a sweep, because the log does not record that their keys are gone.
    pub fn orphan_released(&mut self) {
        self.orphan_up_to(u64::MAX);
    }

    /// The same for those that a replica's snapshot may still contain.
    pub fn orphan_for_cuts(&mut self) {
        self.orphan_up_to(self.reclaim.cut_id);
    }

    fn orphan_up_to(&mut self, last_id: u64) {
        let Reclaim { released, waiting, .. } = &mut self.reclaim;
        let mut bytes = 0;
        for at in (waiting.0..released.len()).rev() {
            if released[at].id() <= last_id {
                bytes += u64::from(released.swap_remove(at).length());
            }
        }
        if bytes > 0 {
            self.update(|ledger| ledger.orphaned += bytes);
        }
    }

    /// The size of the values that only a sweep can delete.
    pub fn orphaned_bytes(&self) -> u64 {
        self.ledger().map_or(0, |ledger| ledger.orphaned)
    }

    /// The size of the released values that have not been deleted yet.
    pub fn released_bytes(&self) -> u64 {
        self.reclaim.released.iter().map(|one| u64::from(one.length())).sum()
    }

    /// Whether any released values have not been deleted yet.
    pub fn has_released(&self) -> bool {
        !self.reclaim.released.is_empty()
    }

    /// Deletes the released values once that is safe. The log has recorded all changes in its effects up to `last`, and is
    /// durable up to `durable`.
    pub fn delete_released(&mut self, last: u64, durable: u64) {
        let Some(disk) = self.disk().cloned() else { return };
        while !self.reclaim.released.is_empty() {
            let Reclaim { released, waiting, .. } = &mut self.reclaim;
            if waiting.0 == 0 {
                *waiting = (released.len(), last);
            }
            if durable < waiting.1 {
                return;
            }
            let failed =
                released.drain(..std::mem::take(&mut waiting.0)).filter(|one| disk.store.delete(one.id()).is_err());
            if failed.count() > 0 {
                self.request_sweep();
            }
        }
        self.reclaim.released.shrink_to(DELETIONS);
    }

    /// Whether a sweep should begin. `snapshot_bytes` is the size of the snapshot that it may have to write again.
    pub fn is_sweep_due(&self, snapshot_bytes: u64) -> bool {
        self.reclaim.sweep.is_none()
            && self.ledger().is_some_and(|ledger| {
                let is_unused = self.live_bytes() == 0 && self.limit == 0;
                ledger.needs_sweep
                    || is_unused
                    || ledger.orphaned > (self.live_bytes() / ORPHAN_SHARE).max(snapshot_bytes / 2)
            })
    }

    /// Whether there are so many orphans that a sweep should not wait for timers.
    pub fn is_sweep_overdue(&self, snapshot_bytes: u64) -> bool {
        self.orphaned_bytes() > (2 * self.live_bytes() / ORPHAN_SHARE).max(snapshot_bytes) + OVERDUE_BYTES
    }

    /// Whether a sweep has values to look at or to delete.
    pub fn is_sweeping(&self) -> bool {
        super::IS_BUILT && self.reclaim.sweep.as_ref().is_some_and(|sweep| sweep.is_stored)
    }

    /// Records that the snapshot with this number has ended, and whether it is in the store.
    pub fn end_snapshot(&mut self, number: u64, is_stored: bool) {
        match self.reclaim.sweep.as_mut().filter(|sweep| super::IS_BUILT && sweep.snapshot == number) {
            Some(sweep) if is_stored => sweep.is_stored = true,
            Some(_) => self.reclaim.sweep = None,
            None => {}
        }
    }
}

impl Keyspace {
    /// Records that no key refers to a value any more. The ledger in the log already includes the effects of a replay.
    #[cold]
    #[inline(never)]
    pub(in crate::keyspace) fn release(&mut self, reference: Reference) {
        if let Some(disk) = self.stored.disk().filter(|_| self.stored.is_staged(reference.id())) {
            // A sweep follows staging, and deletes the value if this fails.
            _ = disk.store.delete(reference.id());
            return self.stored.update(|ledger| ledger.live = ledger.live.saturating_sub(reference.weight()));
        }
        if self.replays {
            return;
        }
        self.stored.update(|ledger| ledger.live = ledger.live.saturating_sub(reference.weight()));
        self.delete_later(reference);
    }

    /// The same for a value that has become resident. A root keeps its parts, which have `part_bytes`.
    pub(super) fn release_opened(&mut self, mut reference: Reference, part_bytes: u64) {
        reference.set_read_by_log();
        self.release(reference);
        if part_bytes > 0 && !self.replays {
            self.stored.update(|ledger| {
                ledger.live += part_bytes;
                // A staged root has been deleted, and its parts were not counted as orphans.
                ledger.orphaned = ledger.orphaned.saturating_sub(reference.weight() - u64::from(reference.length()));
            });
        }
    }

    /// Records that a page or a directory has been replaced.
    pub fn release_blob(&mut self, blob: Blob) {
        // The stored manifest may refer to it until a snapshot commits the staged data. A sweep follows that.
        if self.stored.is_staging() && !self.stored.is_staged(blob.id) {
            return;
        }
        let Reclaim { persisted_id, cut_id, .. } = self.stored.reclaim;
        if blob.id > persisted_id.max(cut_id) {
            self.stored.delete_now(blob.id);
        } else if blob.exists() {
            self.delete_later(Reference::to_blob(blob));
        }
    }

    fn delete_later(&mut self, reference: Reference) {
        let stored = &mut self.stored;
        if reference.is_read_by_log() || push_sparing(&mut stored.reclaim.released, reference).is_none() {
            stored.update(|ledger| ledger.orphaned += reference.weight());
        }
        stored.spare_from_sweep(reference.id());
    }

    /// Deletes the released values without waiting for the log, and returns their size. See `Engine::free_storage`.
    pub fn delete_released_now(&mut self) -> u64 {
        let bytes = self.stored.released_bytes();
        // A replica's snapshot may still contain them.
        if bytes > 0 && self.tracker.has_other_cuts() {
            self.give_up_cuts();
        }
        self.stored.delete_released(0, u64::MAX);
        bytes
    }

    /// Deletes all values that no key refers to. All keys must be loaded, and no snapshot or log may be left in the store.
    pub fn delete_unused_now(&mut self, reader: SweepReader) {
        if self.tracker.has_other_cuts() {
            self.give_up_cuts();
        }
        self.delete_released_now();
        self.stored.reclaim.sweep = None;
        self.begin_sweep(0);
        self.stored.end_snapshot(0, true);
        self.finish_sweep(reader);
    }

    /// Runs the remaining steps of a sweep whose snapshot is stored, and returns the size of its orphans.
    pub fn finish_sweep(&mut self, reader: SweepReader) -> u64 {
        let before = self.stored.orphaned_bytes();
        while self.stored.is_sweeping() {
            if self.sweep_some(reader).is_err() {
                self.stored.request_sweep();
            }
        }
        before - self.stored.orphaned_bytes()
    }

    /// Records that a database has been flushed. The sweep counts the values of its unloaded keys.
    pub(in crate::keyspace) fn release_database(&mut self, old: &Database) {
        if self.stored.ledger().is_none() || self.replays || old.is_empty() && !old.has_pages() {
            return;
        }
        let bytes = if self.key_count() == 0 { u64::MAX } else { stored_bytes(old) };
        self.stored.request_sweep();
        self.stored.update(|ledger| {
            ledger.orphaned += bytes.min(ledger.live) + old.pages.counts.stored_bytes;
            ledger.live = ledger.live.saturating_sub(bytes);
        });
    }

    /// Counts the live values again. All keys must be loaded.
    pub fn count_stored(&mut self) {
        if self.stored.ledger().is_some() {
            let live = self.databases.iter().map(stored_bytes).sum();
            self.stored.update(|ledger| ledger.live = live);
        }
    }

    /// Begins a sweep if there is anything to delete, together with a snapshot that replaces the log and all patches. All
    /// keys must be loaded.
    pub fn begin_sweep(&mut self, snapshot: u64) {
        let has_orphans = self.stored.ledger().is_some_and(|ledger| ledger.orphaned > 0);
        if self.stored.reclaim.sweep.is_some() || !has_orphans && !self.stored.is_sweep_due(0) {
            return;
        }
        self.count_stored();
        let Some(trees) = Marking::begin(self) else { return };
        self.stored.reclaim.sweep = Some(Sweep {
            snapshot,
            is_stored: false,
            began_with: super::Ledger { live: self.stored.live_bytes(), ..self.stored.ledger().unwrap_or_default() },
            spared: Vec::new(),
            next: Some(0),
            dead: Vec::new(),
            is_listing: false,
            marking: None,
            trees,
        });
    }

    /// Adds the next stored IDs to the batch. Once that is complete, it marks those that the keys in memory refer to.
    fn list_some(&self, sweep: &mut Sweep, disk: &Disk, first: u64) -> Result<(), String> {
        let (ids, last_id) = (&mut sweep.dead, sweep.began_with.last_id);
        if !sweep.is_listing {
            let wanted = usize::try_from(last_id + 2 - first).unwrap_or(usize::MAX);
            *ids = PAGE_SIZES.into_iter().find_map(|size| room_for(size.min(wanted))).ok_or("not enough memory")?;
        }
        let (known, end) = (ids.len(), ids.capacity().min(ids.len() + LISTED));
        ids.resize(end, 0.0);
        let count = disk.store.list(first, &mut ids[known..])?;
        ids.truncate(ids[..known + count].partition_point(|&id| id as u64 <= last_id));
        sweep.next = ids.last().filter(|_| ids.len() == end).map(|&last| last as u64 + 1);
        sweep.is_listing = sweep.next.is_some() && end < ids.capacity();
        if !sweep.is_listing {
            let entries = self.databases.iter().flat_map(Database::iter);
            entries.filter_map(|entry| entry.reference()).for_each(|reference| mark(ids, reference.id()));
            sweep.marking = (!ids.is_empty()).then_some(0);
            sweep.trees.rewind();
        }
        Ok(())
    }

    /// Marks the values that some page tables or trees refer to. After the last ones, only dead IDs are left.
    fn mark_some(&self, sweep: &mut Sweep, reader: SweepReader) -> Result<(), String> {
        let Sweep { dead, trees, spared, marking, .. } = sweep;
        let first = marking.unwrap_or(0);
        let mut positions = self.page_tables().map(|(position, _)| position).filter(|&position| position >= first);
        let mut has_memory = true;
        for position in positions.by_ref().take(MARKED_TABLES) {
            (reader.list_paged)(self, position, &mut |reference| {
                mark(dead, reference.id());
                has_memory &= trees.add_paged(reference).is_some();
            })?;
        }
        has_memory.then_some(()).ok_or("not enough memory")?;
        let is_walked = trees.step(self, reader.load_value, &mut |id| mark(dead, id));
        let is_walked = is_walked.map_err(|error| format!("cannot read a collection: {}", error.reason()))?;
        *marking = positions.next().or((!is_walked).then_some(usize::MAX));
        if marking.is_none() {
            spared.iter().for_each(|&id| mark(dead, id));
            dead.retain(|&id| id > 0.0);
            dead.reverse();
            dead.shrink_to_fit();
        }
        Ok(())
    }

    /// Runs a step of the sweep, and returns whether that has ended it. After an error, it must begin again.
    pub fn sweep_some(&mut self, reader: SweepReader) -> Result<bool, String> {
        let (Some(disk), Some(mut sweep)) = (self.stored.disk().cloned(), self.stored.reclaim.sweep.take()) else {
            return Ok(false);
        };
        if let Some(first) = sweep.next.filter(|_| sweep.dead.is_empty() || sweep.is_listing) {
            self.list_some(&mut sweep, &disk, first)?;
        }
        if sweep.marking.is_some() {
            self.mark_some(&mut sweep, reader)?;
        }
        for _ in 0..if sweep.marking.is_none() && !sweep.is_listing { DELETIONS } else { 0 } {
            let Some(id) = sweep.dead.pop() else { break };
            disk.store.delete(id as u64)?;
        }
        if sweep.next.is_some() || !sweep.dead.is_empty() {
            self.stored.reclaim.sweep = Some(sweep);
            return Ok(false);
        }
        let (before, stored) = (sweep.began_with, &mut self.stored);
        stored.update(|ledger| {
            (ledger.orphaned, ledger.needs_sweep) = (ledger.orphaned.saturating_sub(before.orphaned), false)
        });
        if stored.limit == 0 && before.live == 0 && before.last_id == stored.last_id {
            // Neither the snapshot nor the log after it has a reference, so the store no longer needs a ledger.
            stored.reset();
        }
        Ok(true)
    }
}
