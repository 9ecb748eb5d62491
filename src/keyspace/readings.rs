//! Reads a value in parts, as it was when the read began, while other commands run in between. One such incremental
//! read is called a reading.
//!
//! Parts are encoded on request from the live value, so a reading normally holds only a position. Just before the key
//! is written, all remaining parts are encoded and saved. That is smaller than a copy of the value, and it can fail
//! safely: the write always proceeds, and the reading reports [`ReadError::NoMemory`].

use super::database::place;
use super::{position_of, Entry, Keyspace, ValueRef, SEGMENTS};
use crate::bytes::hash_bytes;
use crate::memory::{copy_sparing, largest_element, promised, room_for};
use crate::structures::dict::CURSOR_BITS;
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
    /// The key has not been written. Hiding expired fields is not a write, but it may change the `encoding`.
    Live {
        encoder: PartEncoder,
        encoding: &'static str,
    },
    Saved(VecDeque<Part>),
    Lost(ReadError),
}

struct Reading {
    cursor: ReadCursor,
    db: usize,
    key: Rc<Vec<u8>>,
    deadline: i64,
    source: Source,
}

/// The readings in progress, from the least to the most recently used.
#[derive(Default)]
pub struct Readings {
    all: Vec<Reading>,
    cursors: u64,
    /// Bytes of all saved parts.
    held: usize,
}

impl Reading {
    fn held(&self) -> usize {
        let Source::Saved(parts) = &self.source else { return 0 };
        parts.iter().map(|part| part.bytes.capacity()).sum()
    }

    fn is_saved(&self) -> bool {
        matches!(self.source, Source::Saved(_))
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
        let is_live = |one: &&Reading| matches!(one.source, Source::Live { .. }) && now < one.deadline;
        self.all.iter().filter(is_live).any(|one| one.db == db && *one.key == *key)
    }

    /// Bytes of saved parts. They do not count towards `maxmemory`.
    pub(super) fn held(&self) -> usize {
        self.held
    }

    /// When [`Readings::expire`] next has memory to free.
    pub fn next_deadline(&self) -> Option<i64> {
        self.all.iter().filter(|reading| reading.is_saved()).map(|reading| reading.deadline).min()
    }

    /// Frees the saved parts of abandoned readings.
    pub fn expire(&mut self, now: i64) {
        self.drop_saved(now, ReadError::Unknown);
    }

    /// Frees all saved parts, because memory has run out. Returns whether there were any.
    pub(super) fn give_up(&mut self) -> bool {
        self.drop_saved(i64::MAX, ReadError::NoMemory)
    }

    fn drop_saved(&mut self, due_by: i64, error: ReadError) -> bool {
        let before = self.held;
        for reading in self.all.iter_mut().filter(|reading| reading.is_saved() && reading.deadline <= due_by) {
            self.held -= reading.held();
            reading.source = Source::Lost(error);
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
        Some(self.keep_reading(Reading { cursor: 0, db, key, deadline: 0, source }))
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
    /// Without memory for a part, the result is `Ok(None)` and the cursor stays valid.
    pub fn read_part(
        &mut self,
        (db, key): (usize, &[u8]),
        cursor: ReadCursor,
        limit: usize,
    ) -> Result<Option<(Part, ReadCursor)>, ReadError> {
        let is_wanted = |reading: &Reading| reading.cursor == cursor && reading.db == db && *reading.key == *key;
        let at = self.tracker.readings.all.iter().position(is_wanted).ok_or(ReadError::Unknown)?;
        let mut reading = self.tracker.readings.all.remove(at);
        let part = match &mut reading.source {
            Source::Live { encoder, encoding } => encoder(self.live_value(db, key, encoding)?, limit),
            Source::Saved(parts) => {
                let joined = join(parts, limit);
                self.tracker.readings.held -= joined.as_ref().map_or(0, |(_, freed)| *freed);
                joined.map(|(part, _)| part)
            }
            Source::Lost(error) => return Err(*error),
        };
        let Some(part) = part else {
            self.tracker.readings.all.push(reading);
            return Ok(None);
        };
        let cursor = if part.is_last { 0 } else { self.keep_reading(reading) };
        Ok(Some((part, cursor)))
    }

    fn live_value(&self, db: usize, key: &[u8], encoding: &str) -> Result<ValueRef<'_>, ReadError> {
        self.find(db, key).map(Entry::exported).filter(|value| value.encoding() == encoding).ok_or(ReadError::Unknown)
    }

    /// Must be called before a key of the segment at `position` is written.
    pub(super) fn save_readings_of(&mut self, position: usize, key: &[u8]) {
        self.save_readings(position / SEGMENTS, Some(key));
        let is_here = |reading: &Reading| {
            matches!(reading.source, Source::Live { .. }) && position_of(reading.db, &reading.key) == position
        };
        let is_being_read = self.tracker.readings.all.iter().any(is_here);
        self.tracker.set_being_read(position, is_being_read);
    }

    /// Saves the remaining parts of a key that is about to change, or of all keys of a database.
    pub(super) fn save_readings(&mut self, db: usize, key: Option<&[u8]>) {
        let mut all = std::mem::take(&mut self.tracker.readings.all);
        for reading in all.iter_mut().filter(|one| one.db == db && key.is_none_or(|key| *one.key == *key)) {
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
