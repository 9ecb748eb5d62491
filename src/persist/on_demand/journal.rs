//! The journal: an in-memory copy of the effects (logged commands) since the last snapshot, each filed under the one
//! segment of the keyspace that it concerns. When a stored range of segments is loaded, its own effects can then be
//! replayed without the rest of the log. The journal's size is limited, so callers must reserve space first.
//!
//! A record is encoded like a unit (atomic group) of the log with one effect, except that its time is absolute. Records
//! can therefore be selected and concatenated freely.

use crate::keyspace::SEGMENTS;
use crate::memory::{RESERVE, leaving};
use crate::persist::frame;
use std::ops::Range;

/// The most bytes of all records. A smaller memory limit lowers it.
const MAX_BYTES: usize = 4 << 20;

/// The most bytes of a record's time, word count, database and terminator, or of a word's length.
const OVERHEAD: usize = 24;

/// A list of records.
pub struct Journal {
    bytes: Vec<u8>,
    /// Each record's segment position, and its end in `bytes`.
    records: Vec<(u32, u32)>,
    max_bytes: usize,
}

impl Journal {
    pub(in crate::persist) fn new(memory_limit: usize) -> Self {
        Journal {
            bytes: Vec::new(),
            records: Vec::new(),
            // With its header, it stays below the size from which compaction treats a block as immovable.
            max_bytes: MAX_BYTES.min((memory_limit / 16).saturating_sub(64)),
        }
    }

    pub(in crate::persist) fn len(&self) -> usize {
        self.records.len()
    }

    /// The memory that it occupies.
    pub fn heap_bytes(&self) -> usize {
        self.bytes.capacity() + self.records.capacity() * size_of::<(u32, u32)>()
    }

    /// Reserves memory for records with `words` words and `bytes` bytes in total. Returns false if they do not fit.
    pub fn reserve(&mut self, bytes: usize, words: usize) -> bool {
        let more = bytes.saturating_add((words + 1).saturating_mul(OVERHEAD));
        if more > self.max_bytes / 4 || self.bytes.len() + more > self.max_bytes {
            return false;
        }
        let has_room =
            self.bytes.capacity() - self.bytes.len() >= more && self.records.capacity() - self.records.len() >= words;
        // The journal is optional, so even a short one must leave part of the allocator's emergency reserve free.
        let size = (self.heap_bytes() + more).max(RESERVE / 2);
        let step = more.max(self.bytes.len()).min(self.max_bytes - self.bytes.len());
        let step = if self.bytes.capacity() - self.bytes.len() >= more { 0 } else { step };
        let grow = || self.bytes.try_reserve_exact(step).and_then(|()| self.records.try_reserve(words)).ok();
        has_room || leaving(size, grow).is_some()
    }

    /// Adds an effect, for which room has been reserved.
    pub fn push(&mut self, position: usize, time: i64, words: &[&[u8]]) {
        frame::put(&mut self.bytes, &time);
        frame::put_number(&mut self.bytes, words.len() as u64);
        frame::put_number(&mut self.bytes, (position / SEGMENTS) as u64);
        words.iter().for_each(|word| frame::put_bytes(&mut self.bytes, word));
        self.bytes.push(0);
        self.records.push((position as u32, self.bytes.len() as u32));
    }

    /// The first `count` records, with their positions.
    pub(in crate::persist) fn first(&self, count: usize) -> impl Iterator<Item = (u32, &[u8])> {
        let mut start = 0;
        self.records[..count].iter().map(move |&(position, end)| {
            (position, &self.bytes[std::mem::replace(&mut start, end as usize)..end as usize])
        })
    }

    /// Those of the first `count` records that concern a range of segments.
    pub(in crate::persist) fn select(&self, count: usize, positions: Range<u32>) -> impl Iterator<Item = &[u8]> {
        let records = self.first(count.min(self.len()));
        records.filter(move |(position, _)| positions.contains(position)).map(|(_, record)| record)
    }

    /// Removes the records that a snapshot has stored.
    pub(super) fn drop_first(&mut self, count: usize) {
        let dropped = count.checked_sub(1).map_or(0, |last| self.records[last].1);
        self.bytes.drain(..dropped as usize);
        self.records.drain(..count);
        self.records.iter_mut().for_each(|(_, end)| *end -= dropped);
        self.bytes.shrink_to_fit();
        self.records.shrink_to_fit();
    }
}

impl crate::memory::Relocate for Journal {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.bytes);
        mover.vector(&mut self.records);
    }
}
