//! Point-in-time views of the keyspace, called cuts, which stay consistent while the keyspace is written to.
//!
//! A cut is read segment by segment, and uses copy-on-write. Until it has read a segment, the first write to each key
//! there saves a copy of the old entry, or marks a new key as absent. So a write costs at most one copy of its entry
//! per cut. Several cuts can be open at once, for snapshots and for the full synchronization of replicas.
//!
//! The tracker also has a dirty flag for each segment that was written since its last snapshot. A keyspace that is
//! neither persisted nor copied has no flags, and a write then costs one comparison.

use super::database::Place;
use super::entry::Entry;
use super::export::Export;
use super::old_entries::OldEntries;
use super::readings::Readings;
use super::unloaded::Meter;
use super::{Keyspace, SEGMENTS};
use crate::bytes::hash_bytes;
use crate::memory::{
    Mover, Probe, Relocate, UNCHECKED, allocated, can_allocate_block, can_reserve, largest_element, promised,
};
use crate::structures::dict::{CURSOR_BITS, SEGMENT_ITEMS};
use crate::structures::ordered::OrderedMap;
use crate::structures::parts::PartStore;
use std::ops::Range;
use std::rc::Rc;

/// The flag of a segment that was written since its last snapshot. Bits 1 to 7 mark the cuts that have not read it yet.
const WRITTEN: u16 = 1;

/// The flag of a segment whose writes are recorded for an export.
const EXPORTED: u16 = 1 << 8;

/// The flag of a segment whose keys are still in the store.
const UNLOADED: u16 = 1 << 9;

/// The flag of a segment that the next snapshot must rewrite, even if it is only a checkpoint.
const PINNED: u16 = 1 << 10;

/// The flag of a segment in which a value may be being read in parts.
const BEING_READ: u16 = 1 << 11;

/// The flag of a segment that may have copies of paged keys.
const HAS_COPIES: u16 = 1 << 12;

/// Above this size, the estimate of a copy's size is accurate to within an eighth.
const LARGE_COPY: usize = 1 << 20;

/// The handle of a point-in-time view of the keyspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cut(usize);

impl Cut {
    /// The cut that the store's snapshots use.
    pub const SNAPSHOT: Cut = Cut(0);

    /// The maximum number of other cuts.
    pub const MORE: usize = 6;

    fn flag(self) -> u16 {
        2 << self.0
    }
}

/// Why a cut cannot be read to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lost {
    /// A database was flushed or swapped.
    Whole,
    /// There was no memory to copy an old entry.
    Memory,
    /// A key in the segment at this position was written, and it exceeds the cut's copy limit.
    Large(usize),
}

/// The state of one cut.
#[derive(Default)]
struct CutState {
    /// The saved old entries, by segment position.
    entries: OrderedMap<usize, OldEntries>,
    /// Bytes that were copied.
    bytes: usize,
    lost: Option<Lost>,
    /// The size of the largest key that may be copied.
    copy_limit: Option<usize>,
    /// A command has accessed two databases since the cut began.
    crossed: bool,
    /// The current index of each database of the cut, after swaps. Empty if there has been no swap.
    places: Vec<usize>,
    /// The encoded page tables as they were when it began. The store's snapshot has them in its manifest instead.
    page_tables: Vec<u8>,
}

/// The open cuts, and the flags of all segments. A segment's position is its database's number times [`SEGMENTS`], plus
/// its number in that database.
#[derive(Default)]
pub struct Tracker {
    flags: Vec<u16>,
    kept: [CutState; Cut::MORE + 1],
    /// The flags of the open cuts.
    cuts: u16,
    /// Bytes currently held for all cuts.
    held: usize,
    pub(super) exports: Vec<Export>,
    /// The values that are being read in parts.
    pub readings: Readings,
    /// The number of times that a database was flushed or swapped.
    pub(crate) database_replacements: u32,
    /// Measures writes, in a database that loads on demand.
    pub(super) meter: Option<Box<Meter>>,
    /// [`PINNED`] if there is a meter, and otherwise 0.
    metered: u16,
}

/// Bytes of a copy of an entry.
fn copy_bytes(entry: &Entry) -> usize {
    allocated(size_of::<Entry>() + 2 * size_of::<usize>()) + entry.footprint(0)
}

/// Whether it is the root of a sorted set in parts. Its size is known exactly, and its blocks lie all over the heap.
#[inline(always)]
fn is_sorted_root(entry: &Entry) -> bool {
    super::STORES_VALUES && matches!(entry.value(), super::ValueRef::SortedSet(set) if set.has_parts())
}

/// Whether a large value consists of blocks that are all much smaller than it, including its index.
fn has_small_blocks(entry: &Entry) -> bool {
    if is_sorted_root(entry) {
        return entry.largest_element() <= entry.own_footprint(0) / 8;
    }
    matches!(entry.value().encoding(), "hashtable" | "skiplist" | "quicklist" | "stream")
        && largest_element() <= LARGE_COPY / 64
}

/// Whether a large copy of `bytes` fits in less than twice its size.
fn fits_tightly(bytes: usize, has_small_blocks: bool) -> bool {
    // The allocator fills one hole after another, so the last one has room for an index whenever that is allocated.
    let mut held = Probe::default();
    can_allocate_block(bytes + bytes / 8 + promised())
        || has_small_blocks && held.take(promised() + UNCHECKED) && (0..8).all(|_| held.take(bytes / 6))
}

/// The size of a list of copies, without the copies themselves.
fn list_bytes(copies: &[Rc<Entry>]) -> usize {
    allocated(size_of_val(copies))
}

/// The bytes that dropping `old` frees. This excludes copies that another cut shares.
fn own_bytes(old: &OldEntries) -> usize {
    let copies = old.iter_from(0).flat_map(|(_, copies)| copies).filter(|copy| Rc::strong_count(copy) == 1);
    let lists = old.iter_from(0).map(|(_, copies)| list_bytes(copies)).sum::<usize>();
    old.heap_bytes() + lists + copies.map(|copy| copy_bytes(copy)).sum::<usize>()
}

#[inline(always)]
fn pack(flags: [u16; 8]) -> u128 {
    // SAFETY: both types have 16 bytes, and any bits are valid for either.
    unsafe { std::mem::transmute(flags) }
}

#[inline(always)]
fn unpack(word: u128) -> [u16; 8] {
    // SAFETY: as in `pack`.
    unsafe { std::mem::transmute(word) }
}

/// Sets or clears a flag, for eight segments at a time, because opening a store does that for all of them several times.
/// Returns the union of the previous flags.
#[inline(never)]
fn set_flags(flags: &mut [u16], flag: u16, is_set: bool) -> u16 {
    let added = if is_set { flag } else { 0 };
    let all_kept = pack([!flag; 8]);
    let all_added = pack([added; 8]);
    let (mut rest, last) = flags.split_at_mut(flags.len() / 8 * 8);
    let mut all = 0;
    while let Some((eight, others)) = rest.split_first_chunk_mut() {
        all |= pack(*eight);
        *eight = unpack(pack(*eight) & all_kept | all_added);
        rest = others;
    }
    let before = unpack(all).iter().chain(&*last).fold(0, |all, flags| all | flags);
    last.iter_mut().for_each(|flags| *flags = *flags & !flag | added);
    before
}

/// Swaps flags eight at a time, and adds `added` to each. Returns the union of the previous flags.
fn swap_flags(mut one: &mut [u16], mut other: &mut [u16], added: u16) -> u16 {
    let (mut all, added) = (0, pack([added; 8]));
    while let (Some((a, rest)), Some((b, others))) = (one.split_first_chunk_mut(), other.split_first_chunk_mut()) {
        let words = (pack(*a), pack(*b));
        all |= words.0 | words.1;
        (*a, *b) = (unpack(words.1 | added), unpack(words.0 | added));
        (one, other) = (rest, others);
    }
    unpack(all).iter().fold(0, |all, flags| all | flags)
}

impl Tracker {
    /// Allocates the flags, if that has not been done yet. All segments start as written.
    pub fn start(&mut self, databases: usize) {
        if self.flags.is_empty() {
            // `resize` writes one flag at a time.
            self.flags = vec![0; databases * SEGMENTS];
            self.set_written(self.all(), true);
        }
        self.flags.resize(databases * SEGMENTS, WRITTEN);
    }

    /// The number of segments, or 0 before [`Tracker::start`].
    pub fn len(&self) -> usize {
        self.flags.len()
    }

    /// The positions of all segments.
    pub fn all(&self) -> Range<usize> {
        0..self.len()
    }

    /// Whether the flags have not been allocated.
    pub fn is_empty(&self) -> bool {
        self.flags.is_empty()
    }

    /// Whether the segment at `position` is dirty, that is, written since its flag was last cleared.
    pub fn is_written(&self, position: usize) -> bool {
        self.flags[position] & WRITTEN != 0
    }

    /// Sets whether the segments at `positions` differ from the last snapshot.
    pub fn set_written(&mut self, positions: Range<usize>, written: bool) {
        set_flags(self.flags_at(positions), WRITTEN, written);
    }

    /// Starts to measure all writes.
    pub fn start_meter(&mut self) {
        (self.meter, self.metered) = (Some(Box::default()), PINNED);
    }

    /// A chunk of a store with more databases can have an empty range beyond the last segment.
    fn flags_at(&mut self, positions: Range<usize>) -> &mut [u16] {
        if positions.is_empty() {
            return &mut [];
        }
        &mut self.flags[positions]
    }

    fn set_flag(&mut self, position: usize, flag: u16, is_set: bool) {
        self.flags[position] = self.flags[position] & !flag | if is_set { flag } else { 0 };
    }

    /// Whether the keys of the segment at `position` are still in the store.
    pub fn is_unloaded(&self, position: usize) -> bool {
        self.flags.get(position).is_some_and(|flags| flags & UNLOADED != 0)
    }

    /// See [`Tracker::is_unloaded`].
    pub fn set_unloaded(&mut self, positions: Range<usize>, is_unloaded: bool) {
        set_flags(self.flags_at(positions), UNLOADED, is_unloaded);
    }

    /// Whether the next snapshot must rewrite the segment at `position`, even if it is only a checkpoint.
    pub fn is_pinned(&self, position: usize) -> bool {
        self.flags[position] & PINNED != 0
    }

    /// See [`Tracker::is_pinned`].
    pub fn set_pinned(&mut self, positions: Range<usize>, is_pinned: bool) {
        set_flags(self.flags_at(positions), PINNED, is_pinned);
    }

    pub(super) fn set_being_read(&mut self, position: usize, is_being_read: bool) {
        self.set_flag(position, BEING_READ, is_being_read);
    }

    pub(super) fn note_copies(&mut self, position: usize) {
        self.set_flag(position, HAS_COPIES, true);
    }

    /// The encoded page tables as they were when a cut began.
    pub fn page_tables(&self, cut: Cut) -> &[u8] {
        &self.kept[cut.0].page_tables
    }

    /// Whether a cut has not read the segment at `position` yet.
    pub fn wants(&self, cut: Cut, position: usize) -> bool {
        self.flags[position] & cut.flag() != 0
    }

    /// Whether a cut other than the store's snapshot is open.
    pub fn has_other_cuts(&self) -> bool {
        self.cuts & !Cut::SNAPSHOT.flag() != 0
    }

    /// Whether the store's snapshot is still going to read the segment at `position`.
    pub(super) fn is_awaited_by_snapshot(&self, position: usize) -> bool {
        self.flags.get(position).is_some_and(|flags| flags & Cut::SNAPSHOT.flag() != 0)
            && self.lost(Cut::SNAPSHOT).is_none()
    }

    /// Whether a write to a key would make a cut copy it.
    pub(super) fn would_copy(&self, db: usize, place: Place) -> bool {
        let position = db * SEGMENTS + place.segment();
        self.kept.iter().enumerate().any(|(at, kept)| {
            self.flags.get(position).is_some_and(|flags| flags & Cut(at).flag() != 0)
                && kept.lost.is_none()
                && !kept.entries.get(&position).is_some_and(|old| old.contains(place.hash))
        })
    }

    /// The reason why a cut cannot be read to its end, if there is one.
    pub fn lost(&self, cut: Cut) -> Option<Lost> {
        self.kept[cut.0].lost
    }

    /// Makes a write to an unread key of more than `bytes` end the cut with [`Lost::Large`], instead of copying the key.
    pub fn limit_copies(&mut self, cut: Cut, bytes: usize) {
        self.kept[cut.0].copy_limit = Some(bytes);
    }

    /// Bytes that were copied for a cut.
    pub fn copied(&self, cut: Cut) -> usize {
        self.kept[cut.0].bytes
    }

    /// Bytes currently held for cuts and readings. They do not count towards `maxmemory`, since evicting would only add
    /// copies.
    pub fn held(&self) -> usize {
        self.held
            + self.readings.held()
            + self.kept.iter().map(|kept| kept.entries.heap_bytes() + kept.page_tables.len()).sum::<usize>()
    }

    /// Frees the old entries of a cut.
    fn drop_old_entries(&mut self, cut: Cut) {
        for old in std::mem::take(&mut self.kept[cut.0].entries).values() {
            self.held = self.held.saturating_sub(own_bytes(old));
        }
    }

    /// Records that a database was flushed or swapped. Exports of its slots start over.
    fn note_database_replaced(&mut self, db: usize) {
        self.database_replacements = self.database_replacements.wrapping_add(1);
        if db == 0 {
            self.exports.iter_mut().for_each(Export::restart);
        }
    }

    /// The current position of the segment that was at `position` when a cut began.
    fn place(&self, cut: Cut, position: usize) -> usize {
        let moved = self.kept[cut.0].places.get(position / SEGMENTS);
        moved.map_or(position, |db| db * SEGMENTS + position % SEGMENTS)
    }

    /// Records that two databases were swapped. Cuts continue, and find their unread segments in the other database.
    /// The store's snapshot is lost if it has not read both, because the next snapshot builds on its positions.
    pub(super) fn exchange(&mut self, a: usize, b: usize) {
        [a, b].into_iter().for_each(|db| self.note_database_replaced(db));
        let databases = self.flags.len() / SEGMENTS;
        if a.max(b) >= databases {
            return;
        }
        let other = |db: usize| {
            if db == a {
                b
            } else if db == b {
                a
            } else {
                db
            }
        };
        let (low, high) = self.flags.split_at_mut(a.max(b) * SEGMENTS);
        let all = swap_flags(&mut low[a.min(b) * SEGMENTS..][..SEGMENTS], high, WRITTEN | self.metered);
        assert!(all & UNLOADED == 0, "the databases are not loaded");
        for (at, kept) in self.kept.iter_mut().enumerate().filter(|(at, _)| self.cuts & Cut(*at).flag() != 0) {
            if Cut(at) == Cut::SNAPSHOT {
                if all & Cut(at).flag() != 0 {
                    kept.lost = Some(Lost::Whole);
                }
                continue;
            }
            if kept.places.is_empty() {
                kept.places = (0..databases).collect();
            }
            kept.places.iter_mut().for_each(|db| *db = other(*db));
            let moved: Vec<usize> =
                kept.entries.keys().copied().filter(|at| [a, b].contains(&(at / SEGMENTS))).collect();
            let moved: Vec<_> = moved.into_iter().filter_map(|at| Some((at, kept.entries.remove(&at)?))).collect();
            for (position, old) in moved {
                kept.entries.insert(other(position / SEGMENTS) * SEGMENTS + position % SEGMENTS, old);
            }
        }
    }

    /// Records that a database was flushed.
    ///
    /// The cut for a replica may omit the rest of that database, because the replication stream that follows flushes it
    /// too. Nothing before the flush depends on the omitted keys, unless a command has accessed two databases.
    pub(super) fn emptied(&mut self, db: usize) {
        self.note_database_replaced(db);
        let Some(flags) = self.flags.get_mut(db * SEGMENTS..(db + 1) * SEGMENTS) else { return };
        let all = flags.iter().fold(0, |all, flag| all | flag);
        flags.fill(WRITTEN | self.metered);
        for (at, kept) in self.kept.iter_mut().enumerate() {
            let may_lack = !kept.crossed && Cut(at) != Cut::SNAPSHOT;
            if all & Cut(at).flag() != 0 && !may_lack {
                kept.lost = Some(Lost::Whole);
            }
        }
    }

    /// Starts to record the writes to a segment of database 0 for exports.
    pub(super) fn note_writes(&mut self, segment: usize) {
        self.flags[segment] |= EXPORTED;
    }

    /// Stops recording writes for exports, unless one is still running.
    pub(super) fn stop_recording_if_idle(&mut self) {
        if self.exports.is_empty() {
            self.flags.iter_mut().for_each(|flags| *flags &= !EXPORTED);
        }
    }

    /// Records that a command accesses two databases.
    pub(super) fn cross(&mut self) {
        self.kept.iter_mut().for_each(|kept| kept.crossed = true);
    }
}

/// A copy that several cuts share stays where it is. See [`Keyspace::give_up_cuts`].
impl Relocate for Tracker {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.flags);
        self.readings.relocate(mover);
        for kept in &mut self.kept {
            kept.entries.relocate_with(mover, |_, old, mover| {
                // A value gives up its empty tables.
                let before = own_bytes(old);
                old.relocate(mover);
                self.held = (self.held + own_bytes(old)).saturating_sub(before);
            });
            if super::STORES_VALUES {
                mover.vector(&mut kept.page_tables);
            }
        }
        if cfg!(feature = "cluster") {
            mover.vector(&mut self.exports);
            self.exports.iter_mut().for_each(|export| export.relocate(mover));
        }
        if let Some(meter) = self.meter.as_mut().filter(|_| cfg!(feature = "on-demand")) {
            meter.relocate(mover);
        }
    }
}

impl Keyspace {
    /// Begins a cut at the current state. It covers the segments whose positions are in `ranges`.
    pub fn begin_cut(&mut self, cut: Cut, ranges: &[(usize, usize)]) {
        self.end_cut(cut);
        self.tracker.start(self.databases.len());
        self.tracker.cuts |= cut.flag();
        for &(from, to) in ranges {
            let before = set_flags(self.tracker.flags_at(from..to), cut.flag(), true);
            assert!(before & UNLOADED == 0, "a segment is not loaded");
        }
    }

    /// Begins a cut of the whole keyspace, for a reader other than the store's snapshot. `None` if too many are open.
    pub fn cut(&mut self) -> Option<Cut> {
        let cut = (1..=Cut::MORE).map(Cut).find(|cut| self.tracker.cuts & cut.flag() == 0)?;
        self.begin_cut(cut, &[(0, self.databases.len() * SEGMENTS)]);
        self.stored.note_cut();
        match self.encode_page_tables() {
            Some(tables) => self.tracker.kept[cut.0].page_tables = tables,
            None => self.tracker.kept[cut.0].lost = Some(Lost::Memory),
        }
        Some(cut)
    }

    /// Ends a cut, whether it was read or not.
    pub fn end_cut(&mut self, cut: Cut) {
        if self.tracker.cuts & cut.flag() != 0 {
            set_flags(&mut self.tracker.flags, cut.flag(), false);
        }
        self.tracker.cuts &= !cut.flag();
        self.tracker.drop_old_entries(cut);
        self.tracker.kept[cut.0] = CutState::default();
    }

    /// Ends a cut that has read nothing and is not lost, and undoes all writes since it began. No client is notified.
    pub fn restore_cut(&mut self, cut: Cut) {
        let mut kept = std::mem::take(&mut self.tracker.kept[cut.0].entries);
        self.end_cut(cut);
        for (&position, old) in kept.iter_mut() {
            self.tracker.held = self.tracker.held.saturating_sub(own_bytes(old));
            for (hash, copies) in old.take_all() {
                let place = Place { segment: position % SEGMENTS, hash };
                self.restore_place(position / SEGMENTS, place, copies);
            }
        }
    }

    /// Replaces all entries at a place.
    fn restore_place(&mut self, db: usize, place: Place, copies: Vec<Rc<Entry>>) {
        let mut keys = self.keys(db);
        loop {
            let first = keys.space.databases[db].all_at(place).next();
            let Some(key) = first.map(|entry| Box::<[u8]>::from(entry.key())) else { break };
            keys.will_write(place, &key);
            keys.space.databases[db].remove(place, &key);
        }
        for copy in copies {
            let entry = Rc::try_unwrap(copy).unwrap_or_else(|shared| shared.copy());
            let (key, expire_at, access) = (Box::<[u8]>::from(entry.key()), entry.expire_at(), entry.access());
            keys.will_write(place, &key);
            keys.load(&key, entry.into_value(), expire_at, access);
        }
    }

    /// Frees memory by abandoning the cuts that have segments left to read, since they would keep a copy of each
    /// evicted key. Also drops the saved parts of readings. Returns whether there was anything to abandon.
    pub fn give_up_cuts(&mut self) -> bool {
        let tracker = &mut self.tracker;
        let is_read = |cut: &Cut| tracker.flags.iter().all(|flags| flags & cut.flag() == 0);
        let is_open = |cut: &Cut| match tracker.lost(*cut) {
            // A lost cut keeps its copies until its reader notices.
            Some(_) => !tracker.kept[cut.0].entries.is_empty(),
            None => tracker.cuts & cut.flag() != 0 && !is_read(cut),
        };
        let open: Vec<Cut> = (0..=Cut::MORE).map(Cut).filter(is_open).collect();
        for &cut in &open {
            tracker.drop_old_entries(cut);
            tracker.kept[cut.0].lost.get_or_insert(Lost::Memory);
        }
        tracker.readings.give_up() || !open.is_empty()
    }

    /// Whether a cut still has the segment that was at `position` when it began.
    pub fn cut_has(&self, cut: Cut, position: usize) -> bool {
        self.tracker.wants(cut, self.tracker.place(cut, position))
    }

    /// Some of the entries that a segment had when a cut began: those with hash positions in `from..to`. Without `to`,
    /// this chooses a range with at most about a thousand entries. Returns the entries and the end of the range.
    pub fn cut_batch(&self, cut: Cut, position: usize, from: u64, to: Option<u64>) -> (Vec<&Entry>, u64) {
        const SHIFT: u32 = 64 - CURSOR_BITS;
        const END: u64 = 1 << CURSOR_BITS;
        if !self.cut_has(cut, position) {
            return (Vec::new(), END);
        }
        let position = self.tracker.place(cut, position);
        let live = self.databases[position / SEGMENTS].segments.get(position % SEGMENTS).map(|one| &one.entries);
        let kept = self.tracker.kept[cut.0].entries.get(&position);
        let old = || kept.into_iter().flat_map(|kept| kept.iter_from(from << SHIFT));
        let to = to.unwrap_or_else(|| {
            let old_end = old().nth(SEGMENT_ITEMS).map_or(END, |(hash, _)| (hash >> SHIFT) + 1);
            live.map_or(END, |live| live.table_at(from).1.end).min(old_end)
        });
        let (mut entries, mut at) = (Vec::new(), from);
        while let Some((items, range)) = live.filter(|_| at < to).map(|live| live.table_at(at)) {
            let needs_no_check = kept.is_none() && from <= range.start && range.end <= to;
            entries.extend(items.filter(|entry| !entry.is_copy()).filter(|entry| {
                needs_no_check || {
                    let hash = hash_bytes(self.seed, entry.key());
                    (from..to).contains(&(hash >> SHIFT)) && !kept.is_some_and(|kept| kept.contains(hash))
                }
            }));
            at = range.end;
        }
        for (_, copies) in old().take_while(|(hash, _)| *hash >> SHIFT < to) {
            entries.extend(copies.iter().map(|copy| &**copy));
        }
        (entries, to)
    }

    /// Records that a cut has read the segment at `position`, and frees its old entries.
    pub fn has_read(&mut self, cut: Cut, position: usize) {
        let position = self.tracker.place(cut, position);
        self.tracker.flags[position] &= !cut.flag();
        if let Some(old) = self.tracker.kept[cut.0].entries.remove(&position) {
            self.tracker.held = self.tracker.held.saturating_sub(own_bytes(&old));
        }
    }

    /// Must be called before every write to the entry of `key`. `place` is the key's place.
    #[inline]
    pub(super) fn will_write(&mut self, db: usize, place: Place, key: &[u8]) {
        let position = db * SEGMENTS + place.segment();
        if self.tracker.flags.get(position).is_some_and(|&flags| flags | self.tracker.metered != WRITTEN) {
            self.prepare_write(position, place, key);
        }
    }

    #[cold]
    #[inline(never)]
    fn prepare_write(&mut self, position: usize, place: Place, key: &[u8]) {
        assert!(!self.tracker.is_unloaded(position), "the key is not loaded");
        self.meter_key(Some((position, place)));
        if self.tracker.flags[position] & BEING_READ != 0 {
            self.save_readings_of(position, key);
        }
        let Tracker { flags, kept, held, exports, .. } = &mut self.tracker;
        flags[position] |= WRITTEN;
        if flags[position] & EXPORTED != 0 {
            exports.iter_mut().for_each(|export| export.note(position, key));
        }
        let mut old: Option<Vec<Rc<Entry>>> = None;
        for (at, kept) in kept.iter_mut().enumerate() {
            if flags[position] & Cut(at).flag() == 0 || kept.lost.is_some() {
                continue;
            }
            let segment = kept.entries.or_default(position);
            if segment.contains(place.hash) {
                continue;
            }
            if old.is_none() {
                let there = || self.databases[position / SEGMENTS].all_at(place).filter(|entry| !entry.is_copy());
                let bytes: usize = there().map(|entry| entry.own_footprint(0)).sum();
                if kept.copy_limit.is_some_and(|limit| bytes > limit) {
                    kept.lost = Some(Lost::Large(position));
                    continue;
                }
                // The copy must leave the memory that was promised to the running command. Even a small one is checked,
                // because one tick or one command can copy any number of keys.
                let is_measured = bytes > LARGE_COPY || super::STORES_VALUES && there().any(is_sorted_root);
                let fits = is_measured && fits_tightly(bytes, there().all(has_small_blocks));
                let has_room = || can_reserve(2 * bytes + promised() + UNCHECKED);
                // Cached parts are spread over the free memory, and cost less to read again than a snapshot.
                let drop_parts = || self.stored.part_store().is_some_and(PartStore::drop_cached);
                if !(fits || has_room() || super::STORES_VALUES && drop_parts() && has_room()) {
                    kept.lost = Some(Lost::Memory);
                    continue;
                }
                kept.bytes += bytes;
                let copies: Vec<Rc<Entry>> = there().map(|entry| Rc::new(entry.copy())).collect();
                *held += copies.iter().map(|copy| copy_bytes(copy)).sum::<usize>();
                old = Some(copies);
            }
            let (before, copies) = (segment.heap_bytes(), old.clone().unwrap_or_default());
            *held += list_bytes(&copies);
            segment.insert(place.hash, copies);
            *held += segment.heap_bytes() - before;
        }
        if super::STORES_VALUES && flags[position] & HAS_COPIES != 0 {
            self.take_copy(position, place, key);
        }
    }
}

#[cfg(test)]
#[path = "tracker_tests.rs"]
mod tests;
