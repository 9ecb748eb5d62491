//! One database, with a hash table for each segment of 16 hash slots. A segment is the unit of table growth, active
//! expiry, the SCAN cursor, snapshots and migration. The tables are allocated when the first key is stored.

use super::entry::{Entry, NEVER};
use super::local_expiry::Schedule;
use super::segment_set::SegmentSet;
use super::{KeyCopier, Summary};
use crate::bytes::{hash_bytes, key_slot};
use crate::structures::dict::{CURSOR_BITS, Dict};
use std::cell::Cell;

/// The number of segments in a database.
pub const SEGMENTS: usize = 1024;

pub(super) struct Segment {
    pub(super) entries: Dict<Entry>,
    /// The number of entries with a TTL.
    pub(super) volatile: usize,
    /// The number of hashes whose fields may expire, plus that of extended streams.
    timed: usize,
    /// No entry or field expires before this time. It is a lower bound, which a complete scan makes exact.
    pub(super) soonest: i64,
    /// The cursor of the scan for expired entries, and the earliest expiry that the scan has seen.
    walk: (u64, i64),
}

impl Segment {
    /// Loads the start of every entry into the CPU cache, before a loop that works on each. Entries are scattered in
    /// memory, and the processor overlaps the cache misses only in a loop as short as this one.
    pub(super) fn prefetch(&self) {
        if cfg!(feature = "fast-paths") {
            let mut heads = 0;
            for entry in self.entries.iter() {
                heads ^= entry.access();
            }
            std::hint::black_box(heads);
        }
    }

    /// Changes the lower bound. Every change goes through here, so that `earliest` stays exact.
    fn set_soonest(&mut self, at: i64, earliest: &Earliest) {
        match earliest.get() {
            Some(known) if at <= known => earliest.set(Some(at)),
            Some(known) if known == self.soonest => earliest.set(None),
            _ => {}
        }
        self.soonest = at;
    }

    /// Records that something expires at `at`.
    fn lower(&mut self, at: i64, earliest: &Earliest) {
        if at < self.soonest {
            self.set_soonest(at, earliest);
        }
        self.walk.1 = self.walk.1.min(at);
    }

    /// Resets the lower bound once nothing is left that could expire.
    fn relax(&mut self, earliest: &Earliest) {
        if self.volatile == 0 && self.timed == 0 {
            self.set_soonest(NEVER, earliest);
        }
    }
}

/// The lowest [`Segment::soonest`] of a database, or `None` if it must be computed again. The host asks for its next timer
/// after every request, and visiting all segments would take longer than most commands.
type Earliest = Cell<Option<i64>>;

/// The location of a key: its segment, and its hash in the segment's table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(super) segment: usize,
    pub(super) hash: u64,
}

impl Place {
    /// A placeholder.
    pub(super) const NONE: Place = Place { segment: 0, hash: 0 };
}

impl Place {
    /// The segment's number in its database.
    #[inline]
    pub(super) fn segment(self) -> usize {
        self.segment
    }
}

/// One numbered database.
#[derive(Default)]
pub struct Database {
    pub(super) segments: Vec<Segment>,
    /// The segments that have keys.
    pub(super) occupied: SegmentSet,
    earliest: Earliest,
    pub(super) len: usize,
    pub(super) volatile: usize,
    timed: usize,
    /// The number of extended streams, which `timed` includes. See `streams.rs`.
    pub(super) extended_streams: usize,
    /// The totals of the keys that are still in the store.
    pub(super) unloaded: Summary,
    /// The keys that `maxstorage` has moved into pages.
    pub pages: super::pages::DatabasePages,
    /// The largest number of keys, and of volatile keys, that sampling has seen in one segment.
    pub(super) largest_segment: [usize; 2],
    /// The keys that a writable replica must expire by itself.
    pub(super) local_expiry: Schedule,
}

/// [`Dict::scan`] or [`Dict::scan_tagged`].
type ScanTable<'a> = fn(&'a Dict<Entry>, u64, usize, &mut dyn FnMut(&'a Entry)) -> u64;

/// The location of `key` in a keyspace seeded with `seed`.
#[inline(never)]
pub(crate) fn place(seed: u64, key: &[u8]) -> Place {
    Place { segment: key_slot(key) as usize % SEGMENTS, hash: hash_bytes(seed, key) }
}

impl Database {
    /// How many keys it holds, including those that are unloaded, paged, or expired but not yet removed.
    #[inline]
    pub fn len(&self) -> usize {
        self.len + self.unloaded.keys as usize + self.absent_keys()
    }

    /// Whether it holds no key.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of keys with a TTL.
    pub fn volatile(&self) -> usize {
        self.volatile + self.unloaded.volatile as usize + self.absent_volatile()
    }

    /// The number of keys with a TTL, plus the number of hashes with field TTLs.
    pub(crate) fn expiring(&self) -> usize {
        self.volatile + self.timed
    }

    /// The size of the list of segments, which the first key allocates.
    pub const FIRST_KEY_BYTES: usize = SEGMENTS * size_of::<Segment>();

    /// [`Database::FIRST_KEY_BYTES`] if that list is not allocated yet, and otherwise 0.
    pub fn unallocated_bytes(&self) -> usize {
        if self.segments.is_empty() { Self::FIRST_KEY_BYTES } else { 0 }
    }

    /// The size of its hash tables in bytes, without the entries' blocks. O(segments).
    pub fn table_bytes(&self) -> usize {
        let tables: usize = self.occupied_segments().map(|segment| segment.entries.table_bytes()).sum();
        size_of_val(&self.segments[..]) + tables
    }

    fn occupied_segments(&self) -> impl Iterator<Item = &Segment> {
        self.occupied.iter().map(|number| &self.segments[number])
    }

    /// See [`super::Keyspace::entry_share`].
    pub(crate) fn entry_share(&self, place: Place) -> usize {
        let Some(entries) = self.segments.get(place.segment).map(|segment| &segment.entries) else { return 0 };
        entries.table_bytes().checked_div(entries.len()).unwrap_or(0)
    }

    /// The number of hashes whose fields may expire.
    pub fn timed(&self) -> usize {
        self.timed - self.extended_streams
    }

    /// The entries of the segments that may hold an extended stream.
    pub fn near_extended_streams(&self) -> impl Iterator<Item = &Entry> {
        let segments = self.segments.iter().filter(|segment| self.extended_streams > 0 && segment.timed > 0);
        segments.flat_map(|segment| segment.entries.iter())
    }

    /// The tables of the segments in which something may expire.
    pub fn expiring_tables(&self) -> impl Iterator<Item = &Dict<Entry>> {
        self.occupied_segments().filter(|segment| segment.soonest != NEVER).map(|segment| &segment.entries)
    }

    /// All entries, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.occupied_segments().flat_map(|segment| segment.entries.iter())
    }

    #[inline(always)]
    pub(crate) fn find(&self, place: Place, key: &[u8]) -> Option<&Entry> {
        self.segments.get(place.segment)?.entries.get_hashed(place.hash, key)
    }

    /// All entries at a place. There are several if the hashes of their keys collide.
    pub(super) fn all_at(&self, place: Place) -> impl Iterator<Item = &Entry> {
        let entries = self.segments.get(place.segment).map(|segment| segment.entries.all_hashed(place.hash));
        entries.into_iter().flatten()
    }

    #[inline(always)]
    pub(crate) fn find_mut(&mut self, place: Place, key: &[u8]) -> Option<&mut Entry> {
        self.segments.get_mut(place.segment)?.entries.get_mut_hashed(place.hash, key)
    }

    /// Whether the segment of `place` may have an expired entry. If not, the expiry check can be skipped.
    #[inline(always)]
    pub(crate) fn may_be_due(&self, place: Place, now: i64) -> bool {
        self.segments.get(place.segment).is_some_and(|segment| segment.soonest <= now)
    }

    #[cold]
    fn allocate(&mut self, seed: u64) {
        self.segments = (0..SEGMENTS)
            .map(|_| Segment { entries: Dict::new(seed), volatile: 0, timed: 0, soonest: NEVER, walk: (0, NEVER) })
            .collect();
    }

    /// Finds the entry of `key` or inserts the result of `make`, with one lookup. Also returns whether the entry is
    /// new. The caller must report its deadline with [`Database::deadline_changed`], starting from [`NEVER`] for a new
    /// entry.
    #[inline]
    pub(crate) fn open(
        &mut self,
        seed: u64,
        place: Place,
        key: &[u8],
        make: impl FnOnce() -> Entry,
    ) -> (&mut Entry, bool) {
        if self.segments.is_empty() {
            self.allocate(seed);
        }
        let segment = &mut self.segments[place.segment];
        let (entry, new) = segment.entries.get_or_insert_with_hashed(place.hash, key, make);
        if new {
            self.len += 1;
            self.occupied.insert(place.segment);
        }
        (entry, new)
    }

    /// Records that the deadline of the key at `place` changed from `was` to `is`. [`NEVER`] means no deadline.
    pub(crate) fn deadline_changed(&mut self, place: Place, was: i64, is: i64) {
        let segment = &mut self.segments[place.segment];
        let change = (is != NEVER) as isize - (was != NEVER) as isize;
        segment.volatile = segment.volatile.wrapping_add_signed(change);
        self.volatile = self.volatile.wrapping_add_signed(change);
        segment.lower(is, &self.earliest);
        segment.relax(&self.earliest);
    }

    pub(crate) fn remove(&mut self, place: Place, key: &[u8]) -> Option<Entry> {
        let entry = self.segments.get_mut(place.segment)?.entries.remove_hashed(place.hash, key)?;
        self.count_removal(place, entry)
    }

    /// Removes an entry at a place that passes a test, without a copy of its key.
    pub(super) fn remove_if(&mut self, place: Place, test: &dyn Fn(&Entry) -> bool) -> Option<Entry> {
        let entry = self.segments.get_mut(place.segment)?.entries.take_hashed(place.hash, test)?;
        self.count_removal(place, entry)
    }

    /// Fills `hashes` with those of the next keys of a segment that pass a test, and returns their number, or `None` at the
    /// end of the segment. The caller must remove these keys before it asks again. Unlike a scan, it allocates nothing.
    pub(super) fn find_where(
        &self,
        seed: u64,
        segment: usize,
        cursor: &mut u64,
        test: &dyn Fn(&Entry) -> bool,
        hashes: &mut [u64],
    ) -> Option<usize> {
        let (entries, range) =
            self.segments.get(segment).filter(|_| *cursor >> CURSOR_BITS == 0)?.entries.table_at(*cursor);
        let mut found = 0;
        for (hash, entry) in hashes.iter_mut().zip(entries.filter(|entry| test(entry))) {
            *hash = place(seed, entry.key()).hash;
            found += 1;
        }
        if found < hashes.len() {
            *cursor = range.end;
        }
        Some(found)
    }

    fn count_removal(&mut self, place: Place, entry: Entry) -> Option<Entry> {
        let segment = self.segments.get_mut(place.segment)?;
        self.len -= 1;
        if segment.entries.is_empty() {
            self.occupied.remove(place.segment);
        }
        self.local_expiry.remove(entry.key());
        if entry.deadline() != NEVER {
            segment.volatile -= 1;
            self.volatile -= 1;
        }
        if entry.value().is_timed() {
            segment.timed -= 1;
            self.timed -= 1;
            self.extended_streams -= usize::from(entry.value().is_extended_stream());
        }
        segment.relax(&self.earliest);
        Some(entry)
    }

    /// Records whether the value at `place` was and is timed (a hash with field TTLs, or an extended stream), and when
    /// its first field expires.
    pub(crate) fn retime(&mut self, place: Place, was: bool, is: bool, soonest: i64) {
        let Some(segment) = self.segments.get_mut(place.segment) else { return };
        let change = is as isize - was as isize;
        segment.timed = segment.timed.wrapping_add_signed(change);
        self.timed = self.timed.wrapping_add_signed(change);
        segment.lower(soonest, &self.earliest);
        segment.relax(&self.earliest);
    }

    /// Records that something at `place` expires at `at`.
    pub(crate) fn note_due(&mut self, place: Place, at: i64) {
        if let Some(segment) = self.segments.get_mut(place.segment) {
            segment.lower(at, &self.earliest);
        }
    }

    /// Sets the deadline of `key`, or removes it with [`NEVER`]. Returns false if the key does not exist.
    pub(crate) fn set_expiry(&mut self, place: Place, key: &[u8], at: i64) -> bool {
        let Some(segment) = self.segments.get_mut(place.segment) else { return false };
        let Some(entry) = segment.entries.get_mut_hashed(place.hash, key) else { return false };
        let was = entry.deadline();
        entry.set_deadline(at);
        self.deadline_changed(place, was, at);
        true
    }

    /// Whether something in `segment` may have expired.
    pub(crate) fn segment_due(&self, segment: usize, now: i64) -> bool {
        self.segments.get(segment).is_some_and(|segment| segment.soonest <= now)
    }

    /// Continues the scan of `segment` for about `budget` entries, and collects the keys that have expired or have
    /// expired fields. Returns the number of visited entries, and whether the scan reached the end.
    pub(crate) fn find_due(
        &mut self,
        segment: usize,
        now: i64,
        budget: usize,
        copier: &mut KeyCopier,
        due: &mut Vec<Box<[u8]>>,
    ) -> (usize, bool) {
        let segment = &mut self.segments[segment];
        let (mut cursor, mut soonest) = segment.walk;
        let (mut seen, timed) = (0, segment.timed > 0);
        loop {
            cursor = segment.entries.scan(cursor, 64, &mut |entry| {
                seen += 1;
                let fields = if timed { entry.value().soonest() } else { NEVER };
                let next = entry.deadline().min(fields);
                if next > now {
                    soonest = soonest.min(next);
                    return;
                }
                if !copier.add(entry.key()) {
                    soonest = soonest.min(next);
                    return;
                }
                due.push(entry.key().into());
                // The key outlives the fields or records that are due. Their removal only reports the next of those.
                if entry.deadline() > now {
                    soonest = soonest.min(entry.deadline());
                }
            });
            if cursor == 0 || seen >= budget || copier.is_full() {
                break;
            }
        }
        if cursor == 0 {
            segment.set_soonest(soonest, &self.earliest);
            segment.walk = (0, NEVER);
        } else {
            segment.walk = (cursor, soonest);
        }
        (seen, cursor == 0)
    }

    /// No key or field expires before this time. [`NEVER`] if nothing has a TTL.
    pub(crate) fn soonest(&self) -> i64 {
        if self.volatile == 0 && self.timed == 0 {
            return NEVER;
        }
        let search = || self.segments.iter().map(|segment| segment.soonest).min().unwrap_or(NEVER);
        let earliest = self.earliest.get().unwrap_or_else(search);
        debug_assert_eq!(earliest, search());
        self.earliest.set(Some(earliest));
        earliest
    }

    /// Visits about `count` entries from `cursor` on. Returns the next cursor, or 0 at the end. An entry that exists
    /// throughout the scan is visited, whatever is written in between. The cursor has the segment's number in its high
    /// bits and the position in its table below. These 52 bits survive clients that store them in a double.
    pub fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(&Entry)) -> u64 {
        self.scan_segments(Dict::scan, cursor, count, &|_| false, visit)
    }

    /// Like [`Database::scan`], for clients: a cursor from another engine instance restarts its segment. A key's segment
    /// does not depend on the seed, so earlier segments are not repeated. See [`Dict::scan_tagged`].
    ///
    /// The page ends before a later segment that `is_unloaded`, so that its keys are not skipped.
    pub(super) fn scan_tagged(
        &self,
        cursor: u64,
        count: usize,
        is_unloaded: &impl Fn(usize) -> bool,
        visit: &mut dyn FnMut(&Entry),
    ) -> u64 {
        self.scan_segments(Dict::scan_tagged, cursor, count, is_unloaded, visit)
    }

    /// The segments that a page of `count` entries from `cursor` can reach, judging by the entries that are in memory.
    pub(super) fn segments_of_page(&self, cursor: u64, count: usize) -> impl Iterator<Item = usize> + '_ {
        let first = (cursor >> CURSOR_BITS).min(SEGMENTS as u64) as usize;
        let starts_inside = cursor & ((1 << CURSOR_BITS) - 1) != 0;
        let mut seen = 0;
        (first..SEGMENTS).take_while(move |&segment| {
            let is_reached = seen < count;
            // Earlier pages may have visited all of the first segment.
            if segment > first || !starts_inside {
                seen += self.segment_len(segment);
            }
            is_reached
        })
    }

    fn scan_segments<'a>(
        &'a self,
        scan: ScanTable<'a>,
        cursor: u64,
        count: usize,
        is_unloaded: &impl Fn(usize) -> bool,
        visit: &mut dyn FnMut(&Entry),
    ) -> u64 {
        let (mut segment, mut inside) = (cursor >> CURSOR_BITS, cursor & ((1 << CURSOR_BITS) - 1));
        let mut seen = 0;
        while let Some(table) = self.segments.get(segment as usize).map(|segment| &segment.entries) {
            if !table.is_empty() {
                inside = scan(table, inside, count.saturating_sub(seen), &mut |entry| {
                    seen += 1;
                    visit(entry);
                });
                if inside != 0 {
                    return segment << CURSOR_BITS | inside;
                }
            }
            inside = 0;
            segment += 1;
            if segment < SEGMENTS as u64 && (seen >= count || is_unloaded(segment as usize)) {
                return segment << CURSOR_BITS;
            }
        }
        0
    }

    /// The entries of segment `segment`, in no particular order.
    pub fn segment(&self, segment: usize) -> impl Iterator<Item = &Entry> {
        let entries = self.segments.get(segment).map(|segment| segment.entries.iter());
        entries.into_iter().flatten()
    }

    /// How many keys segment `segment` holds. O(1).
    pub fn segment_len(&self, segment: usize) -> usize {
        self.segments.get(segment).map_or(0, |segment| segment.entries.len())
    }

    /// Removes all entries of a segment.
    pub(super) fn clear_segment(&mut self, segment: usize) {
        self.occupied.remove(segment);
        let Some(segment) = self.segments.get_mut(segment) else { return };
        self.len -= segment.entries.len();
        self.volatile -= std::mem::take(&mut segment.volatile);
        self.timed -= std::mem::take(&mut segment.timed);
        if cfg!(feature = "streams") && self.extended_streams > 0 {
            self.extended_streams -= segment.entries.iter().filter(|entry| entry.value().is_extended_stream()).count();
        }
        segment.set_soonest(NEVER, &self.earliest);
        segment.walk = (0, NEVER);
        segment.entries.clear();
    }

    /// Returns its tables, so that they can be freed in slices.
    pub(crate) fn into_tables(self) -> impl Iterator<Item = Dict<Entry>> {
        self.segments.into_iter().map(|segment| segment.entries).filter(|entries| !entries.is_empty())
    }
}
