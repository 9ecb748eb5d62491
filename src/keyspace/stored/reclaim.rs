//! Deletes the stored values that nothing refers to any more.
//!
//! A value may go only once no recovery can need it. Usually a command has overwritten or deleted its key, and the value is
//! deleted as soon as that command is durable in the log. Otherwise it is *orphaned*: a logged command such as APPEND reads
//! it when it is replayed, a replica's snapshot still needs it, or there is no log.
//!
//! A *sweep* deletes orphans, and anything that a crash has left behind. It begins with a snapshot that replaces the whole
//! log. Once that is stored, it lists the store and deletes each value that no key has referred to since the snapshot began.

use super::{Reference, StoredValues};
use crate::keyspace::{Database, Keyspace};
use crate::memory::{push_sparing, room_for, Mover, Relocate};

/// A sweep is due when the orphans have this fraction of the size of the live values.
const ORPHAN_SHARE: u64 = 8;

/// A sweep is overdue when the orphans have twice the size that makes it due, and this many bytes more.
const OVERDUE_BYTES: u64 = 8 << 20;

/// The most values that one step of a sweep deletes.
const DELETIONS: usize = 128;

/// The most IDs that a sweep compares with the keys at once, and the number that it tries if memory is short.
const PAGE_SIZES: [usize; 3] = [1 << 18, 1 << 14, 1 << 10];

#[derive(Default)]
pub(super) struct Reclaim {
    /// The values whose keys are gone, oldest first.
    released: Vec<Reference>,
    /// How many of them wait for the log to reach the effect with this number.
    waiting: (usize, u64),
    sweep: Option<Sweep>,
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
}

impl Relocate for Reclaim {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.released);
        if let Some(sweep) = &mut self.sweep {
            mover.vector(&mut sweep.spared);
            mover.vector(&mut sweep.dead);
        }
    }
}

fn stored_bytes(database: &Database) -> u64 {
    database.iter().filter_map(|entry| entry.reference()).map(|one| u64::from(one.length())).sum()
}

impl StoredValues {
    /// The memory of the lists of values that wait to be deleted from the store.
    pub fn reclaim_bytes(&self) -> usize {
        let ids = self.reclaim.sweep.as_ref().map_or(0, |sweep| sweep.spared.capacity() + sweep.dead.capacity());
        ids * size_of::<u64>() + self.reclaim.released.capacity() * size_of::<Reference>()
    }

    /// Makes a sweep due. One that is running starts over, because its result could not be trusted.
    pub fn request_sweep(&mut self) {
        self.reclaim.sweep = None;
        self.update(|ledger| ledger.needs_sweep = true);
    }

    /// Leaves the newly released values to a sweep, because the log does not record that their keys are gone.
    pub fn orphan_released(&mut self) {
        let Reclaim { released, waiting, .. } = &mut self.reclaim;
        let bytes: u64 = released.drain(waiting.0..).map(|one| u64::from(one.length())).sum();
        if bytes > 0 {
            self.update(|ledger| ledger.orphaned += bytes);
        }
    }

    /// The size of the values that only a sweep can delete.
    pub fn orphaned_bytes(&self) -> u64 {
        self.ledger().map_or(0, |ledger| ledger.orphaned)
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
                let is_unused = ledger.live == 0 && self.limit == 0;
                ledger.needs_sweep
                    || is_unused
                    || ledger.orphaned > (ledger.live / ORPHAN_SHARE).max(snapshot_bytes / 2)
            })
    }

    /// Whether there are so many orphans that a sweep should not wait for timers.
    pub fn is_sweep_overdue(&self, snapshot_bytes: u64) -> bool {
        let limit = |ledger: super::Ledger| (2 * ledger.live / ORPHAN_SHARE).max(snapshot_bytes) + OVERDUE_BYTES;
        self.ledger().is_some_and(|ledger| ledger.orphaned > limit(ledger))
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
        if let Some(disk) = self.stored.disk().filter(|_| self.stored.is_staged(reference)) {
            // A sweep follows staging, and deletes the value if this fails.
            _ = disk.store.delete(reference.id());
            return self.stored.update(|ledger| ledger.live = ledger.live.saturating_sub(reference.length().into()));
        }
        if self.replays {
            return;
        }
        let (stored, bytes) = (&mut self.stored, u64::from(reference.length()));
        let is_prompt = !reference.is_read_by_log() && push_sparing(&mut stored.reclaim.released, reference).is_some();
        stored.update(|ledger| {
            ledger.live = ledger.live.saturating_sub(bytes);
            ledger.orphaned += if is_prompt { 0 } else { bytes };
        });
        if stored.reclaim.sweep.as_mut().is_some_and(|sweep| push_sparing(&mut sweep.spared, reference.id()).is_none())
        {
            stored.request_sweep();
        }
    }

    /// Deletes the released values without waiting for the log, and returns their size. See `Engine::free_storage`.
    pub fn delete_released_now(&mut self) -> u64 {
        let bytes = self.stored.reclaim.released.iter().map(|one| u64::from(one.length())).sum();
        // A replica's snapshot may still contain them.
        if bytes > 0 && self.tracker.has_other_cuts() {
            self.give_up_cuts();
        }
        self.stored.delete_released(0, u64::MAX);
        bytes
    }

    /// Deletes all values that no key refers to. All keys must be loaded, and no snapshot or log may be left in the store.
    pub fn delete_unused_now(&mut self) {
        if self.tracker.has_other_cuts() {
            self.give_up_cuts();
        }
        self.delete_released_now();
        self.stored.reclaim.sweep = None;
        self.begin_sweep(0);
        self.stored.end_snapshot(0, true);
        self.finish_sweep();
    }

    /// Runs the remaining steps of a sweep whose snapshot is stored, and returns the size of its orphans.
    pub fn finish_sweep(&mut self) -> u64 {
        let before = self.stored.orphaned_bytes();
        while self.stored.is_sweeping() {
            if self.sweep_some().is_err() {
                self.stored.request_sweep();
            }
        }
        before - self.stored.orphaned_bytes()
    }

    /// Records that a database has been flushed. The sweep counts the values of its unloaded keys.
    pub(in crate::keyspace) fn release_database(&mut self, old: &Database) {
        if self.stored.ledger().is_none() || self.replays || old.is_empty() {
            return;
        }
        let bytes = if self.key_count() == 0 { u64::MAX } else { stored_bytes(old) };
        self.stored.request_sweep();
        self.stored.update(|ledger| {
            ledger.orphaned += bytes.min(ledger.live);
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
        let (began_with, spared, dead) = (self.stored.ledger().unwrap_or_default(), Vec::new(), Vec::new());
        self.stored.reclaim.sweep = Some(Sweep { snapshot, is_stored: false, began_with, spared, next: Some(0), dead });
    }

    /// Runs a step of the sweep, and returns whether that has ended it. After an error, it must begin again.
    pub fn sweep_some(&mut self) -> Result<bool, String> {
        let (Some(disk), Some(mut sweep)) = (self.stored.disk().cloned(), self.stored.reclaim.sweep.take()) else {
            return Ok(false);
        };
        if let Some(first) = sweep.next.filter(|_| sweep.dead.is_empty()) {
            let wanted = usize::try_from(sweep.began_with.last_id + 2 - first).unwrap_or(usize::MAX);
            let buffer =
                PAGE_SIZES.into_iter().map(|size| size.min(wanted)).find_map(|size| Some((room_for(size)?, size)));
            let (mut ids, size) = buffer.ok_or("not enough memory")?;
            ids.resize(size, 0.0);
            let count = disk.store.list(first, &mut ids)?;
            ids.truncate(ids[..count].partition_point(|&id| id as u64 <= sweep.began_with.last_id));
            sweep.next = ids.last().filter(|_| ids.len() == size).map(|&last| last as u64 + 1);
            let entries = self.databases.iter().flat_map(Database::iter);
            let live = entries.filter_map(|entry| entry.reference()).map(Reference::id);
            for id in live.chain(sweep.spared.iter().copied()).filter(|&id| id >= first) {
                // The sign marks an ID as live.
                let at = ids.partition_point(|other| other.abs() < id as f64);
                ids.get_mut(at).filter(|other| **other == id as f64).into_iter().for_each(|other| *other = -*other);
            }
            ids.retain(|&id| id > 0.0);
            ids.reverse();
            ids.shrink_to_fit();
            sweep.dead = ids;
        }
        for _ in 0..DELETIONS {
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
            // Neither the snapshot nor the log after it has a reference, so the store can return to an earlier format.
            stored.reset();
        }
        Ok(true)
    }
}
