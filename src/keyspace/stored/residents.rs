//! Finds the large values that are only in memory, so that the coldest can be moved to the store.
//!
//! A search takes a small sample from the segments that are flagged as having any, see `scan.rs`.
//! A few values that must stay are listed instead of flagged, or every command in a full database would scan their segments.

use super::scan::SparseScan;
use super::{Handle, IS_BUILT, Reference};
use crate::bytes::hash_bytes;
use crate::keyspace::database::Place;
use crate::keyspace::{Entry, Keyspace};

/// The number of values among which the coldest is chosen.
const SAMPLES: usize = 5;

const MAX_LISTED: usize = 16;

#[derive(Default)]
pub(super) struct Search {
    scan: SparseScan,
    /// Values that a search has rejected, and that therefore need no flag.
    listed: [Option<Handle>; MAX_LISTED],
    /// The last search passed over a value only because a cut has yet to read it.
    is_blocked: bool,
}

/// Adds a value to [`Search::listed`]. Returns false if that is full.
fn list(listed: &mut [Option<Handle>], key: Handle) -> bool {
    listed.contains(&Some(key)) || listed.iter_mut().find(|slot| slot.is_none()).map(|slot| *slot = Some(key)).is_some()
}

impl Entry {
    /// Whether its value is large enough to be stored, and is only in memory.
    pub fn is_large_resident(&self) -> bool {
        self.reference().is_none() && !self.is_copy() && self.is_storable()
    }
}

impl Keyspace {
    /// Records that the key at a place may now have a large value, resident or stored.
    #[inline(always)]
    pub(in crate::keyspace) fn note_large(&mut self, place: Place) {
        if IS_BUILT {
            self.stored.residents.scan.flag(place.segment);
            self.stored.evictable.flag(place.segment);
        }
    }

    /// Looks at a key that a command has written.
    pub fn note_written(&mut self, db: usize, key: &[u8]) {
        let handle @ Handle { place, .. } = self.handle(db, key);
        let Some(entry) = self.databases[db].find(place, key) else { return };
        let may_have_grown = entry.root().is_some_and(|root| root.may_be_untidy(self.stored.part_sizes()));
        let Search { scan, listed, .. } = &mut self.stored.residents;
        if entry.reference().is_some() || entry.value().has_parts() {
            self.stored.evictable.flag(place.segment);
        }
        if entry.reference().is_none()
            && !scan.is_flagged(place.segment)
            && entry.is_storable()
            && !listed.contains(&Some(handle))
        {
            scan.flag(place.segment);
        }
        // The command may have created it, so that it was not in use.
        if may_have_grown {
            self.settle_root(handle);
        }
    }

    /// Makes the next searches look at all keys.
    pub fn note_all_written(&mut self) {
        self.stored.residents.scan.flag_all();
        self.stored.evictable.flag_all();
    }

    /// The coldest of a few large resident values that `accepts` takes, given the seconds since their last use. It gives
    /// up after about `max_visits` keys.
    pub fn cold_resident(
        &mut self,
        mut max_visits: usize,
        accepts: &dyn Fn(Handle, &Entry, u32) -> bool,
    ) -> Option<Handle> {
        let (mut best, mut samples, mut is_blocked): (Option<(u32, Handle)>, _, _) = (None, 0, false);
        // A reading or a cut would copy the value, so moving it out would free nothing.
        let is_rejected = |key: Handle, entry: &Entry| {
            self.stored.cache.is_in_use(key)
                || self.tracker.readings.is_reading(key.db, entry.key(), self.now)
                || !accepts(key, entry, self.access.idle_seconds(entry.access()))
        };
        for index in 0..MAX_LISTED {
            let Some(key) = self.stored.residents.listed[index] else { continue };
            if !self.databases[key.db]
                .all_at(key.place)
                .any(|entry| entry.is_large_resident() && is_rejected(key, entry))
            {
                self.stored.residents.listed[index] = None;
                self.stored.residents.scan.flag(key.place.segment);
            }
        }
        let Search { scan, listed, .. } = &mut self.stored.residents;
        scan.begin();
        while !scan.is_done() && samples < SAMPLES && max_visits > 0 {
            scan.step(&self.databases, &mut |db, segment, entry| {
                max_visits = max_visits.saturating_sub(1);
                if !entry.is_large_resident() {
                    return false;
                }
                let key = Handle { db, place: Place { segment, hash: hash_bytes(self.seed, entry.key()) } };
                if is_rejected(key, entry) {
                    return !list(listed, key);
                }
                if self.tracker.would_copy(db, key.place) {
                    is_blocked = true;
                    return true;
                }
                samples += 1;
                let score = if self.access.is_auto {
                    self.access.auto.score(entry)
                } else {
                    self.access.idle_seconds(entry.access())
                };
                best = best.filter(|&(highest, _)| highest >= score).or(Some((score, key)));
                true
            });
        }
        self.stored.residents.is_blocked = is_blocked;
        best.map(|(_, key)| key)
    }

    /// Visits the large resident values until `visit` returns false. Those of one segment may come twice.
    pub fn visit_residents(&mut self, visit: &mut dyn FnMut(Handle, &Entry) -> bool) {
        let Search { scan, listed, .. } = &mut self.stored.residents;
        // A stored value is resident from the moment that a command opens it for writing, even if that then runs short.
        self.stored.cache.opened.iter().for_each(|(key, _)| scan.flag(key.place.segment));
        let mut goes_on = true;
        for &key in listed.iter().flatten().filter(|key| !scan.is_flagged(key.place.segment)) {
            let entry = self.databases[key.db].all_at(key.place).find(|entry| entry.is_large_resident());
            goes_on &= entry.is_none_or(|entry| visit(key, entry));
        }
        scan.begin();
        while goes_on && !scan.is_done() {
            scan.step(&self.databases, &mut |db, segment, entry| {
                let is_large = entry.is_large_resident();
                let key = || Handle { db, place: Place { segment, hash: hash_bytes(self.seed, entry.key()) } };
                goes_on &= !is_large || visit(key(), entry);
                is_large
            });
        }
    }

    /// Whether the last search would have found a value if no cut were open.
    pub fn is_move_blocked_by_cut(&self) -> bool {
        self.stored.residents.is_blocked
    }

    /// Replaces the resident value of a key by the reference to its stored copy. If it `is_kept`, it stays cached.
    pub fn refer_to_stored(&mut self, db: usize, key: &[u8], reference: Reference, is_kept: bool) {
        let handle = self.handle(db, key);
        self.keys(db).will_write(handle.place, key);
        let Some(entry) = self.databases[db].find_mut(handle.place, key) else { return };
        // The reference's weight includes them.
        let part_bytes = entry.value().part_bytes();
        entry.store_as(reference);
        if part_bytes > 0 {
            self.stored.update(|ledger| ledger.live = ledger.live.saturating_sub(part_bytes));
        }
        let Some(entry) = self.databases[db].find_mut(handle.place, key) else { return };
        self.stored.evictable.flag(handle.place.segment);
        match is_kept {
            true => self.enqueue(handle, reference, false),
            false => drop(entry.set_cached(None)),
        }
    }

    /// Makes a cached value resident for good, because `maxstorage` has been turned off.
    pub fn take_back(&mut self, db: usize, key: &[u8]) {
        let place = self.handle(db, key).place;
        self.keys(db).will_write(place, key);
        let Some(entry) = self.databases[db].find_mut(place, key).filter(|entry| entry.reference().is_some()) else {
            return;
        };
        let reference = entry.make_resident();
        let part_bytes = entry.value().part_bytes();
        // The change is not logged, so the store refers to the value until the next snapshot.
        self.release_opened(reference, part_bytes);
    }
}
