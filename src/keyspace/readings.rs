//! Reads a value in parts, as it was when the read began, while other commands run in between. One such incremental
//! read is called a reading.
//!
//! Parts are encoded on request from the live value, so a reading normally holds only a position. Just before the key
//! is written, all remaining parts are encoded and saved. That is smaller than a copy of the value, and it can fail
//! safely: the write always proceeds, and the reading reports [`ReadError::NoMemory`].
//!
//! A collection that `maxstorage` keeps in parts of its own (see `structures::parts`) may be far larger than memory. Its reading
//! continues on a copy of its root instead, and holds sweeps off until it ends.

use super::database::place;
use super::stored::LoadValue;
use super::{Disk, Entry, Keyspace, SEGMENTS, STORES_VALUES, Value, ValueRef, position_of};
use crate::bytes::hash_bytes;
use crate::memory::{UNCHECKED, can_reserve, copy_sparing, largest_element, promised, room_for};
use crate::structures::dict::CURSOR_BITS;
use crate::structures::parts::{Hold, PartStore, StoredError, describe_unreadable};
use std::collections::VecDeque;
use std::rc::Rc;

/// Saved parts are dropped if the reader has not asked for one for this long.
const IDLE_TIMEOUT_MS: i64 = 60_000;

/// Beyond this number, a new reading replaces the one that has been idle for the longest time.
const MAX_READINGS: usize = 64;

/// The size of a saved part. Small blocks also fit into fragmented memory.
const SAVED_PART: usize = 32 << 10;

/// Saved parts leave this fraction of the memory limit free, so that they do not cause writes to fail.
const FREE_SHARE: usize = 16;

/// Copies of roots that take no more than this are kept when memory runs out. Ending their exports would gain little.
const KEPT_ROOT_BYTES: usize = 512 << 10;

/// Some bytes of an encoded value.
pub struct Part {
    /// The bytes, which follow those of the previous part.
    pub bytes: Vec<u8>,
    /// Whether they complete the value.
    pub is_last: bool,
}

/// Encodes about this many more bytes of a value. Returns `None`, without advancing, if there is no memory for them.
pub type PartEncoder = Box<dyn FnMut(ValueRef, usize) -> Option<Part>>;

/// Identifies a reading and its position. It changes with every part, so a repeated request cannot skip a part.
pub type ReadCursor = u64;

/// Why a reading has ended early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// The cursor was used before, has timed out or belongs to another key or engine.
    Unknown,
    /// The key was written, and there was no memory for the rest of its previous value.
    NoMemory,
}

enum Source {
    /// The key has not been written, or the reading has its own root. Hiding expired fields is not a write, but it may change
    /// the `encoding`.
    Live {
        encoder: PartEncoder,
        encoding: &'static str,
    },
    Saved(VecDeque<Part>),
    Lost(ReadError),
}

/// A reading's own root of a collection in parts.
struct OwnRoot {
    /// It is [`Value::Stored`] until the next part is read.
    value: Value,
    bytes: usize,
    /// Present once the key has been written. Until then, the root can be loaded again.
    hold: Option<Hold>,
}

struct Reading {
    cursor: ReadCursor,
    db: usize,
    key: Rc<Vec<u8>>,
    deadline: i64,
    source: Source,
    /// A build without parts has no room for it.
    root: [Option<Box<OwnRoot>>; STORES_VALUES as usize],
}

/// The readings in progress, from the least to the most recently used.
#[derive(Default)]
pub struct Readings {
    all: Vec<Reading>,
    cursors: u64,
    /// Bytes of all saved parts and roots.
    held: usize,
}

impl Reading {
    fn held(&self) -> usize {
        let Source::Saved(parts) = &self.source else { return self.root().map_or(0, |root| root.bytes) };
        parts.iter().map(|part| part.bytes.capacity()).sum()
    }

    fn root(&self) -> Option<&OwnRoot> {
        self.root.first()?.as_deref()
    }

    /// Returns the previous root.
    fn set_root(&mut self, root: Option<OwnRoot>) -> Option<Box<OwnRoot>> {
        std::mem::replace(self.root.first_mut()?, root.map(Box::new))
    }

    /// Whether it relies on the key's current value.
    fn is_live(&self) -> bool {
        matches!(self.source, Source::Live { .. }) && self.root().is_none_or(|root| root.hold.is_none())
    }

    fn has_copy(&self) -> bool {
        matches!(self.source, Source::Saved(_)) || self.root().is_some()
    }
}

impl crate::memory::Relocate for Readings {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.all);
        for reading in &mut self.all {
            if let Source::Saved(parts) = &mut reading.source {
                mover.deque(parts);
                parts.iter_mut().for_each(|part| mover.vector(&mut part.bytes));
            }
        }
    }
}

impl Readings {
    /// Whether the current value of a key is being read.
    pub(super) fn is_reading(&self, db: usize, key: &[u8], now: i64) -> bool {
        let is_live = |one: &&Reading| one.is_live() && now < one.deadline;
        self.all.iter().filter(is_live).any(|one| one.db == db && *one.key == *key)
    }

    /// Bytes of saved parts and roots. They do not count towards `maxmemory`.
    pub(super) fn held(&self) -> usize {
        self.held
    }

    /// When [`Readings::expire`] next has memory to free.
    pub fn next_deadline(&self) -> Option<i64> {
        self.all.iter().filter(|reading| reading.has_copy()).map(|reading| reading.deadline).min()
    }

    /// Frees the saved parts and the roots of abandoned readings.
    pub fn expire(&mut self, now: i64) {
        self.drop_copies(&|reading| reading.deadline <= now, ReadError::Unknown);
    }

    /// Frees all saved parts, or else large roots, because memory has run out. Returns whether there were any.
    pub(super) fn give_up(&mut self) -> bool {
        if self.drop_copies(&|reading| reading.root().is_none(), ReadError::NoMemory) {
            return true;
        }
        STORES_VALUES && self.held > KEPT_ROOT_BYTES && self.drop_copies(&|_| true, ReadError::NoMemory)
    }

    fn drop_copies(&mut self, is_dropped: &dyn Fn(&Reading) -> bool, error: ReadError) -> bool {
        let before = self.held;
        for reading in self.all.iter_mut().filter(|reading| reading.has_copy() && is_dropped(reading)) {
            self.held -= reading.held();
            if !reading.is_live() {
                reading.source = Source::Lost(error);
            }
            reading.set_root(None);
        }
        self.held < before
    }

    /// Ends a reading, if it exists.
    pub fn end(&mut self, cursor: ReadCursor) {
        if let Some(at) = self.all.iter().position(|reading| reading.cursor == cursor) {
            self.held -= self.all.remove(at).held();
        }
    }
}

impl Keyspace {
    /// Begins to read the current value of a key. Returns `None` if the key does not exist. The name may be long,
    /// so the caller can share its copy.
    pub fn begin_reading(&mut self, db: usize, key: Rc<Vec<u8>>, encoder: PartEncoder) -> Option<ReadCursor> {
        let source = Source::Live { encoder, encoding: self.find(db, &key)?.exported().encoding() };
        self.tracker.start(self.databases.len());
        self.tracker.set_being_read(position_of(db, &key), true);
        let readings = &mut self.tracker.readings;
        if readings.all.len() == MAX_READINGS {
            readings.end(readings.all[0].cursor);
        }
        Some(self.keep_reading(Reading {
            cursor: 0,
            db,
            key,
            deadline: 0,
            source,
            root: [const { None }; STORES_VALUES as usize],
        }))
    }

    /// Stores a reading under a new cursor, which is positive as an `i64`. Other engines have other seeds and cursors.
    fn keep_reading(&mut self, reading: Reading) -> ReadCursor {
        let readings = &mut self.tracker.readings;
        readings.cursors += 1;
        let cursor = hash_bytes(self.seed ^ self.now as u64, &readings.cursors.to_le_bytes()) >> 1 | 1;
        readings.all.push(Reading { cursor, deadline: self.now + IDLE_TIMEOUT_MS, ..reading });
        cursor
    }

    /// The next part, of at most about `limit` bytes, and the cursor that follows it. The last part ends the reading.
    /// Without memory for a part, the result is `Ok(None)` and the cursor stays valid. It is the same if the store cannot be read,
    /// and `StoredValues::take_failure` then has the reason.
    pub fn read_part(
        &mut self,
        (db, key): (usize, &[u8]),
        cursor: ReadCursor,
        limit: usize,
        load: LoadValue,
    ) -> Result<Option<(Part, ReadCursor)>, ReadError> {
        let is_wanted = |reading: &Reading| reading.cursor == cursor && reading.db == db && *reading.key == *key;
        let at = self.tracker.readings.all.iter().position(is_wanted).ok_or(ReadError::Unknown)?;
        let mut reading = self.tracker.readings.all.remove(at);
        let root_bytes = |reading: &Reading| reading.root().map_or(0, |root| root.bytes);
        self.tracker.readings.held -= root_bytes(&reading);
        let part = match &mut reading.source {
            Source::Live { .. } => self.encode_part(&mut reading, limit, load)?,
            Source::Saved(parts) => {
                let joined = join(parts, limit);
                self.tracker.readings.held -= joined.as_ref().map_or(0, |(_, freed)| *freed);
                joined.map(|(part, _)| part)
            }
            Source::Lost(error) => return Err(*error),
        };
        if part.as_ref().is_none_or(|part| !part.is_last) {
            self.tracker.readings.held += root_bytes(&reading);
        }
        let Some(part) = part else {
            self.tracker.readings.all.push(reading);
            return Ok(None);
        };
        let cursor = if part.is_last { 0 } else { self.keep_reading(reading) };
        Ok(Some((part, cursor)))
    }

    fn encode_part(&self, reading: &mut Reading, limit: usize, load: LoadValue) -> Result<Option<Part>, ReadError> {
        let Reading { db, key, source: Source::Live { encoder, encoding }, root, .. } = reading else {
            return Ok(None);
        };
        let value = match root.first().and_then(Option::as_ref) {
            Some(root) => root.value.view(),
            None => self.live_value(*db, key, encoding)?,
        };
        let reference = match value {
            ValueRef::Stored(reference) if reference.has_parts() => reference,
            _ => return Ok(encoder(value, limit)),
        };
        let (Some(root), Some(disk)) = (root.first_mut(), self.stored.disk()) else { return Ok(None) };
        let Ok(value) = load(self, reference).inspect_err(|error| note_unreadable(disk, key, error)) else {
            return Ok(None);
        };
        let hold = root.take().and_then(|root| root.hold);
        let root = root.insert(Box::new(OwnRoot { value, bytes: reference.memory(), hold }));
        Ok(encoder(root.value.view(), limit))
    }

    fn live_value(&self, db: usize, key: &[u8], encoding: &str) -> Result<ValueRef<'_>, ReadError> {
        self.find(db, key).map(Entry::exported).filter(|value| value.encoding() == encoding).ok_or(ReadError::Unknown)
    }

    /// Must be called before a key of the segment at `position` is written.
    pub(super) fn save_readings_of(&mut self, position: usize, key: &[u8]) {
        self.save_readings(position / SEGMENTS, Some(key));
        let is_here = |reading: &Reading| reading.is_live() && position_of(reading.db, &reading.key) == position;
        let is_being_read = self.tracker.readings.all.iter().any(is_here);
        self.tracker.set_being_read(position, is_being_read);
    }

    /// Saves the remaining parts of a key that is about to change, or of all keys of a database.
    pub(super) fn save_readings(&mut self, db: usize, key: Option<&[u8]>) {
        let mut all = std::mem::take(&mut self.tracker.readings.all);
        for reading in all.iter_mut().filter(|one| one.db == db && key.is_none_or(|key| *one.key == *key)) {
            if !reading.is_live() {
                continue;
            }
            self.tracker.readings.held -= reading.held();
            let loaded = reading.set_root(None);
            let entry = self.find(db, &reading.key).filter(|entry| STORES_VALUES && entry.exported().has_parts());
            if let Some(entry) = entry.filter(|_| self.now < reading.deadline) {
                let hold = self.stored.part_store().map(PartStore::hold);
                match loaded.map(|root| *root).or_else(|| copy_root(entry)) {
                    Some(root) => _ = reading.set_root(Some(OwnRoot { hold, ..root })),
                    None => reading.source = Source::Lost(ReadError::NoMemory),
                }
                self.tracker.readings.held += reading.held();
                continue;
            }
            let Source::Live { encoder, encoding } = &mut reading.source else { continue };
            let value = self.live_value(db, &reading.key, encoding).ok().filter(|_| self.now < reading.deadline);
            reading.source = match value.map(|value| self.remaining_parts(value, encoder)) {
                Some(Some(parts)) => Source::Saved(parts),
                Some(None) => Source::Lost(ReadError::NoMemory),
                None => Source::Lost(ReadError::Unknown),
            };
            self.tracker.readings.held += reading.held();
        }
        self.tracker.readings.all = all;
    }

    fn remaining_parts(&self, value: ValueRef, encoder: &mut PartEncoder) -> Option<VecDeque<Part>> {
        let mut parts = VecDeque::new();
        while !parts.back().is_some_and(|part: &Part| part.is_last) {
            if let Some(usage) = self.garbage_limit.source.map(|source| source()) {
                let needed = usage.limit / FREE_SHARE + promised() + largest_element() + largest_element() / 8;
                (usage.free() > needed).then_some(())?;
            }
            parts.try_reserve(1).ok()?;
            let part = encoder(value, SAVED_PART)?;
            // The encoder's buffer is several times as large as its contents.
            let bytes = copy_sparing(&part.bytes)?;
            parts.push_back(Part { bytes, ..part });
        }
        Some(parts)
    }

    /// Up to about a thousand entries of a segment, from the hash position `from` on, and the position that follows them
    /// if there is one. A walk visits no key twice, whatever is written between its steps.
    pub fn entries_from(&self, db: usize, segment: usize, from: u64) -> (Vec<&Entry>, Option<u64>) {
        let Some(segment) = self.databases[db].segments.get(segment) else { return (Vec::new(), None) };
        let (entries, range) = segment.entries.table_at(from);
        // The table may have been merged with one that was visited before.
        let is_new =
            |entry: &&Entry| range.start == from || place(self.seed, entry.key()).hash >> (64 - CURSOR_BITS) >= from;
        (entries.filter(is_new).collect(), Some(range.end).filter(|&end| end < 1 << CURSOR_BITS))
    }
}

/// Records why the value of a key cannot be exported, unless that is a lack of memory. See `StoredValues::take_failure`.
pub fn note_unreadable(disk: &Disk, key: &[u8], error: &StoredError) {
    if !matches!(error, StoredError::NoMemory(_)) {
        disk.failure.replace(Some(describe_unreadable(key, error)));
    }
}

/// The copy must leave the memory that was promised to the running command.
fn copy_root(entry: &Entry) -> Option<OwnRoot> {
    let bytes = entry.own_footprint(0);
    can_reserve(2 * bytes + promised() + UNCHECKED).then(|| {
        let value = entry.reference().map_or_else(|| entry.to_value(), Value::Stored);
        OwnRoot { value, bytes, hold: None }
    })
}

/// Takes saved parts of up to `limit` bytes as one, or at least one part. Also returns the memory that they held.
fn join(parts: &mut VecDeque<Part>, limit: usize) -> Option<(Part, usize)> {
    let mut joined = parts.pop_front()?;
    let mut freed = joined.bytes.capacity();
    if let Some(mut bytes) = (limit > 2 * joined.bytes.len()).then(|| room_for(limit)).flatten() {
        bytes.extend_from_slice(&joined.bytes);
        while parts.front().is_some_and(|next| bytes.len() + next.bytes.len() <= limit) {
            let Some(next) = parts.pop_front() else { break };
            bytes.extend_from_slice(&next.bytes);
            (freed, joined.is_last) = (freed + next.bytes.capacity(), next.is_last);
        }
        joined.bytes = bytes;
    }
    Some((joined, freed))
}
