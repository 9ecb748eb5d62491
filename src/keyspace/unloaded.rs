//! The keyspace's support for loading on demand, in which keys stay in the store until a command needs them.
//!
//! DBSIZE, INFO and `maxmemory` must still count those keys, so each stored chunk (a range of the keyspace's segments)
//! has a [`Summary`] of totals. A [`Meter`] measures every key before and after a write, so that the log can record how
//! the totals change. The remaining functions let `persist::OnDemand` load segments unnoticed, and judge whether
//! expiration or eviction needs more keys to be loaded.

use super::database::{Database, Place};
use super::entry::{Entry, NEVER};
use super::{Keys, Keyspace, SEGMENTS};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Members of a large set that are sampled to estimate its size.
const SET_SAMPLES: usize = 64;

/// Measuring a collection with more elements than this takes too long to do for every write.
const LONG_COLLECTION: usize = 1024;

/// The most long collections whose size is remembered.
const MAX_REMEMBERED: usize = 16;

/// Keys that are sampled to estimate the mean idle time.
const IDLE_SAMPLES: u32 = 16;

/// The totals of a group of keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// The number of keys.
    pub keys: u64,
    /// Keys with a TTL.
    pub volatile: u64,
    /// Bytes of memory that the keys take, without the keyspace's hash tables.
    pub memory: u64,
    /// The size of the largest string or element, if it exceeds 64 KiB. Only the snapshot that writes a chunk sets it.
    pub largest: u64,
    /// No key or hash field expires before this time, in milliseconds since 1970.
    pub next_expiry: Option<i64>,
}

/// How writes changed the [`Summary`] of one segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The segment's position, see [`super::Tracker`].
    pub position: u32,
    /// The differences in keys, keys with a TTL, and bytes of memory.
    pub counts: [i64; 3],
    /// The earliest expiration among the written keys.
    pub next_expiry: Option<i64>,
}

pub(super) fn earliest(a: Option<i64>, b: Option<i64>) -> Option<i64> {
    a.into_iter().chain(b).min()
}

impl Change {
    /// Adds it to a list that has one entry for each segment, in order of position.
    pub fn add_to(&self, changes: &mut Vec<Change>) {
        let index = changes.partition_point(|change| change.position < self.position);
        let Some(sum) = changes.get_mut(index).filter(|sum| sum.position == self.position) else {
            return changes.insert(index, *self);
        };
        sum.counts.iter_mut().zip(self.counts).for_each(|(count, more)| *count = count.saturating_add(more));
        sum.next_expiry = earliest(sum.next_expiry, self.next_expiry);
    }
}

impl Summary {
    /// Counts a key.
    pub fn add_entry(&mut self, entry: &Entry) {
        self.add_sized(entry, entry.own_footprint(SET_SAMPLES));
    }

    fn add_sized(&mut self, entry: &Entry, memory: usize) {
        self.keys += 1;
        self.volatile += entry.expire_at().is_some() as u64;
        self.memory += memory as u64;
        let expiry = entry.deadline().min(entry.value().soonest());
        self.next_expiry = earliest(self.next_expiry, (expiry != NEVER).then_some(expiry));
    }

    /// Counts another group of keys.
    pub fn add(&mut self, other: &Summary) {
        self.apply(&Change { position: 0, counts: other.counts(), next_expiry: other.next_expiry });
    }

    /// Accounts for writes.
    pub fn apply(&mut self, change: &Change) {
        for (total, difference) in [&mut self.keys, &mut self.volatile, &mut self.memory].into_iter().zip(change.counts)
        {
            *total = total.saturating_add_signed(difference);
        }
        self.next_expiry = earliest(self.next_expiry, change.next_expiry);
    }

    fn counts(&self) -> [i64; 3] {
        [self.keys, self.volatile, self.memory].map(|count| count as i64)
    }

    /// An estimate of the memory that loading the keys takes, including their share of the hash tables.
    pub fn loaded_size(&self) -> u64 {
        self.memory.saturating_add(self.keys.saturating_mul(2 * size_of::<Entry>() as u64))
    }
}

/// Measures each written key before and after the write.
///
/// Every mutable access to a key is preceded by `will_write`, so a key's write is complete once another key is opened.
#[derive(Default)]
pub struct Meter {
    /// The key that is being written, and its totals before the write.
    open: Option<(usize, Place, Summary)>,
    /// One entry for each written segment, in order of position.
    changes: Vec<Change>,
    remembered: Vec<Remembered>,
}

impl crate::memory::Relocate for Meter {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.changes);
        mover.vector(&mut self.remembered);
    }
}

/// The last measurement of a long collection.
struct Remembered {
    key: (usize, Place),
    memory: usize,
    elements: usize,
    /// The number of writes to it so far, and at that measurement.
    writes: u32,
    measured_at: u32,
}

impl Meter {
    /// The memory of an entry, before or after a write. A long collection is measured again only once its length has
    /// changed by a 64th, or a quarter of its writes are unmeasured. Rewriting its chunk corrects the difference.
    fn memory_of(&mut self, key: (usize, Place), entry: &Entry, is_after: bool) -> usize {
        let (elements, measure) = (entry.value().len(), || entry.own_footprint(SET_SAMPLES));
        if elements <= LONG_COLLECTION || entry.reference().is_some() {
            self.forget(key);
            return measure();
        }
        let Some(known) = self.remembered.iter_mut().find(|known| known.key == key) else {
            if self.remembered.len() == MAX_REMEMBERED {
                self.remembered.remove(0);
            }
            let memory = measure();
            self.remembered.push(Remembered { key, memory, elements, writes: 0, measured_at: 0 });
            return memory;
        };
        known.writes = known.writes.saturating_add(is_after.into());
        let is_stale = known.writes - known.measured_at > known.writes / 4;
        if is_after && (is_stale || elements.abs_diff(known.elements) > elements / 64) {
            (known.memory, known.elements, known.measured_at) = (measure(), elements, known.writes);
        }
        known.memory
    }

    fn forget(&mut self, key: (usize, Place)) {
        self.remembered.retain(|known| known.key != key);
    }

    fn measure(&mut self, databases: &[Database], key: (usize, Place), is_after: bool) -> Summary {
        let mut summary = Summary::default();
        for entry in databases[key.0 / SEGMENTS].all_at(key.1).filter(|entry| !entry.is_copy()) {
            summary.add_sized(entry, self.memory_of(key, entry, is_after));
        }
        if summary.keys == 0 {
            self.forget(key);
        }
        summary
    }
}

impl Keyspace {
    /// Finishes measuring the previous key, and starts with the next one, if there is one.
    pub(super) fn meter_key(&mut self, next: Option<(usize, Place)>) {
        let Some(meter) = self.tracker.meter.as_mut().filter(|_| cfg!(feature = "on-demand")) else { return };
        let open = meter.open;
        if open.map(|(position, place, _)| (position, place)) == next {
            return;
        }
        let after = open.map(|(position, place, _)| meter.measure(&self.databases, (position, place), true));
        let next = next.map(|key| (key.0, key.1, meter.measure(&self.databases, key, false)));
        meter.open = next;
        let Some(((position, _, before), after)) = open.zip(after) else { return };
        let counts = std::array::from_fn(|at| after.counts()[at] - before.counts()[at]);
        Change { position: position as u32, counts, next_expiry: after.next_expiry }.add_to(&mut meter.changes);
    }

    /// Returns an entry for each segment that was opened for writing since the last call.
    pub fn take_measured(&mut self) -> Vec<Change> {
        self.meter_key(None);
        self.tracker.meter.as_mut().map_or(Vec::new(), |meter| std::mem::take(&mut meter.changes))
    }

    /// Makes the next measurement of a key exact, because its memory is about to change although its length is not.
    pub(super) fn forget_size(&mut self, db: usize, place: Place) {
        self.tracker.meter.iter_mut().for_each(|meter| meter.forget((db * SEGMENTS + place.segment(), place)));
    }

    /// Makes the next measurements exact, because a snapshot is about to summarize the keys as they are.
    pub fn forget_measurements(&mut self) {
        self.tracker.meter.iter_mut().for_each(|meter| meter.remembered.clear());
    }

    /// Runs `load`, which restores stored keys. No client, counter or log learns of what it writes.
    pub fn unobserved<T>(&mut self, load: impl FnOnce(&mut Keyspace) -> T) -> T {
        self.meter_key(None);
        let (meter, changes) = (self.tracker.meter.take(), std::mem::take(&mut self.changes));
        let (now_us, stats, touches) = (self.now_us, self.stats, self.touches);
        let modes = [self.replays, self.suspends_expiry, self.hides_expired, self.defers_expiry];
        [self.replays, self.suspends_expiry, self.hides_expired, self.defers_expiry] = [true, true, false, false];
        self.touches = true;
        let bulk = self.limits.lift_bulk();
        let was_frozen = std::mem::replace(&mut self.access.auto.is_frozen, true);
        let result = load(self);
        self.access.auto.is_frozen = was_frozen;
        self.limits.bulk = bulk;
        [self.replays, self.suspends_expiry, self.hides_expired, self.defers_expiry] = modes;
        (self.tracker.meter, self.changes, self.stats, self.touches) = (meter, changes, stats, touches);
        self.set_clock(now_us);
        result
    }

    /// Marks segments as unloaded, and drops whatever a failed load has left in them.
    pub fn unload(&mut self, positions: Range<usize>) {
        for position in positions.clone() {
            self.databases[position / SEGMENTS].clear_segment(position % SEGMENTS);
        }
        self.tracker.set_unloaded(positions, true);
    }

    /// Visits a page of SCAN, and returns the next cursor. The cursor's own segment must be loaded.
    pub fn scan_page(&self, db: usize, cursor: u64, count: usize, visit: &mut dyn FnMut(&Entry)) -> u64 {
        let is_unloaded = |segment| cfg!(feature = "on-demand") && self.tracker.is_unloaded(db * SEGMENTS + segment);
        self.databases[db].scan_tagged(cursor, count, &is_unloaded, visit)
    }

    /// The position of the first unloaded segment that [`Keyspace::scan_page`] would reach.
    pub fn unloaded_in_page(&self, db: usize, cursor: u64, count: usize) -> Option<usize> {
        let mut positions = self.databases[db].segments_of_page(cursor, count).map(|segment| db * SEGMENTS + segment);
        positions.find(|&position| self.tracker.is_unloaded(position))
    }

    /// Sets the totals of a database's unloaded keys.
    pub fn set_unloaded_totals(&mut self, db: usize, totals: Summary) {
        self.databases[db].unloaded = totals;
    }

    /// The totals of the unloaded keys of all databases.
    pub fn unloaded_totals(&self) -> Summary {
        let mut totals = Summary::default();
        self.databases.iter().for_each(|database| totals.add(&database.unloaded));
        totals
    }

    /// No unloaded key or field expires before this time.
    pub fn next_unloaded_expiry(&self) -> Option<i64> {
        self.databases.iter().filter_map(|database| database.unloaded.next_expiry).min()
    }

    /// The number of loaded keys that the eviction policy may evict.
    pub fn eviction_candidates(&self) -> usize {
        self.databases.iter().map(|database| database.weight(self.policy().volatile_only)).sum()
    }

    /// No loaded key or field in these segments expires before this time.
    pub fn next_expiry_in(&self, positions: Range<usize>) -> Option<i64> {
        let segments = positions.filter_map(|at| self.databases.get(at / SEGMENTS)?.segments.get(at % SEGMENTS));
        segments.map(|segment| segment.soonest).min().filter(|&at| at != NEVER)
    }

    /// An estimate of the mean idle time of the loaded keys, in seconds.
    pub fn mean_idle(&mut self) -> u32 {
        let Some(database) = self.databases.iter_mut().max_by_key(|database| database.weight(false)) else { return 0 };
        let mut sample = || database.random(&mut self.rng).map_or(0, |entry| self.access.idle(entry.access()));
        (0..IDLE_SAMPLES).map(|_| sample()).sum::<u32>() / IDLE_SAMPLES
    }
}

impl Keys<'_> {
    /// Restores the LRU or LFU field of a key, if the key exists.
    pub fn restore_access(&mut self, key: &[u8], access: u32) {
        let place = self.place(key);
        if let Some(entry) = self.space.databases[self.db].find_mut(place, key) {
            entry.set_access(access);
        }
    }
}

/// The position of a key's segment.
pub fn position_of(db: usize, key: &[u8]) -> usize {
    db * SEGMENTS + crate::bytes::key_slot(key) as usize % SEGMENTS
}
