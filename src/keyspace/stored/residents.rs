//! Finds the large values that are only in memory, so that the coldest can be moved to the store.
//!
//! They may be a few among millions of keys, so each segment has a flag that says whether it may contain one. A search
//! continues through the flagged segments, takes a small sample, and clears the flag of a segment that has none.
//! A few values that must stay are listed instead of flagged, or every command in a full database would scan their segments.

use super::{Handle, Reference, IS_BUILT};
use crate::keyspace::database::Place;
use crate::keyspace::{Entry, Keyspace, SEGMENTS};

/// The number of values among which the coldest is chosen.
const SAMPLES: usize = 5;

const MAX_LISTED: usize = 16;

#[derive(Default)]
pub(super) struct Search {
    /// One bit for each segment number, whatever its database.
    flags: [u64; SEGMENTS / 64],
    /// Values that a search has rejected, and that therefore need no flag.
    listed: [Option<Handle>; MAX_LISTED],
    /// The segment, database and scan cursor at which the search continues.
    at: (usize, usize, u64),
    /// The last search passed over a value only because a cut has yet to read it.
    is_blocked: bool,
}

impl Search {
    fn set(&mut self, segment: usize, is_set: bool) {
        let word = &mut self.flags[segment / 64];
        *word = *word & !(1 << (segment % 64)) | u64::from(is_set) << (segment % 64);
    }

    fn has(&self, segment: usize) -> bool {
        self.flags[segment / 64] >> (segment % 64) & 1 != 0
    }

    /// Lists a value. Returns false if the list is full.
    fn list(&mut self, key: Handle) -> bool {
        self.listed.contains(&Some(key))
            || self.listed.iter_mut().find(|slot| slot.is_none()).map(|slot| *slot = Some(key)).is_some()
    }
}

fn is_large_resident(entry: &Entry) -> bool {
    entry.reference().is_none() && entry.is_storable()
}

impl Keyspace {
    /// Records that the key at a place may now have a large resident value.
    #[inline(always)]
    pub(in crate::keyspace) fn note_resident(&mut self, place: Place) {
        if IS_BUILT {
            self.stored.residents.set(place.segment, true);
        }
    }

    /// Looks at a key that a command has written.
    pub fn note_written(&mut self, db: usize, key: &[u8]) {
        let handle @ Handle { place, .. } = self.handle(db, key);
        let search = &self.stored.residents;
        let is_unflagged =
            !search.has(place.segment) && self.databases[db].find(place, key).is_some_and(is_large_resident);
        if is_unflagged && !search.listed.contains(&Some(handle)) {
            self.note_resident(place);
        }
    }

    /// Makes the next searches look at all keys.
    pub fn note_all_written(&mut self) {
        self.stored.residents.flags.fill(u64::MAX);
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
                .any(|entry| is_large_resident(entry) && is_rejected(key, entry))
            {
                self.stored.residents.listed[index] = None;
                self.stored.residents.set(key.place.segment, true);
            }
        }
        // The search may begin in the middle of a segment, which it then visits twice.
        let mut segments_left = if self.stored.residents.flags == [0; SEGMENTS / 64] { 0 } else { SEGMENTS + 1 };
        while segments_left > 0 && samples < SAMPLES && max_visits > 0 {
            let (segment, db, mut cursor) = self.stored.residents.at;
            let is_start = db == 0 && cursor == 0;
            let is_skipped = is_start && !self.stored.residents.has(segment);
            if is_start {
                self.stored.residents.set(segment, false);
            }
            let (mut has_large, table) = (false, self.databases[db].segments.get(segment).filter(|_| !is_skipped));
            cursor = table.map_or(0, |table| {
                table.entries.scan(cursor, 64, &mut |entry| {
                    max_visits = max_visits.saturating_sub(1);
                    if !is_large_resident(entry) {
                        return;
                    }
                    let key = Handle { db, place: Place { segment, hash: table.entries.hash_of(entry.key()) } };
                    if is_rejected(key, entry) {
                        has_large |= !self.stored.residents.list(key);
                        return;
                    }
                    has_large = true;
                    if self.tracker.would_copy(db, key.place) {
                        is_blocked = true;
                    } else {
                        samples += 1;
                        let score = if self.access.is_auto {
                            self.access.auto.score(entry)
                        } else {
                            self.access.idle_seconds(entry.access())
                        };
                        best = best.filter(|&(highest, _)| highest >= score).or(Some((score, key)));
                    }
                })
            });
            if has_large {
                self.stored.residents.set(segment, true);
            }
            self.stored.residents.at = match (cursor, db + 1) {
                (0, next) if next < self.databases.len() && !is_skipped => (segment, next, 0),
                (0, _) => {
                    segments_left -= 1;
                    ((segment + 1) % SEGMENTS, 0, 0)
                }
                _ => (segment, db, cursor),
            };
        }
        self.stored.residents.is_blocked = is_blocked;
        best.map(|(_, key)| key)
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
        entry.store_as(reference);
        match is_kept {
            true => self.enqueue(handle, reference, false),
            false => drop(entry.set_cached(None)),
        }
    }

    /// Makes a cached value resident for good, because `maxstorage` has been turned off.
    pub fn take_back(&mut self, db: usize, key: &[u8]) {
        let place = self.handle(db, key).place;
        self.keys(db).will_write(place, key);
        let Some(entry) = self.databases[db].find_mut(place, key) else { return };
        let mut reference = entry.make_resident();
        // The change is not logged, so the store refers to the value until the next snapshot.
        reference.set_read_by_log();
        self.release(reference);
    }
}
