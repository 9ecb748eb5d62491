//! A sorted run of records, which is searched without decoding. It is the contents of a leaf, or a part's buffered edits.
//!
//! ```text
//! run:     count u32 LE | end u32 LE × count | record × count      or no bytes, if it is empty
//! record:  score (see `score.rs`) | member
//! ```
//!
//! An `end` is the offset after its record. Its highest bit marks a removal, which cancels the equal record of an older run.

use super::score;
use crate::bytes::xxh3::xxh3;
use crate::memory::{grow_buffer, room_for};
use crate::structures::parts::Kind;
use std::ops::Range;

const WORD: usize = 4;
const REMOVAL: u32 = 1 << 31;
const SIGN: u64 = 1 << 63;

/// The most bytes of a record in a run, apart from its member.
pub const RECORD_BYTES: usize = WORD + score::MAX_BYTES;

/// The bits of a member's hash. They fit in a cursor of ZSCAN.
pub const HASH_BITS: u32 = 48;

/// The addition or the removal of a member with a score.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    /// The member.
    pub member: &'a [u8],
    /// Its score.
    pub score: f64,
    /// Whether it is removed.
    pub is_removal: bool,
}

/// The position of a record in a tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key<'a> {
    /// The member's hash, or its score as a number that sorts in the same way.
    pub lead: u64,
    /// The member, or a prefix that separates two parts.
    pub member: &'a [u8],
    /// The bits of the score. Two edits of one member differ in them, even for 0 and -0.
    pub tie: u64,
}

/// The lead of a member in the tree by member. Stores depend on this function.
pub fn hash_of(member: &[u8]) -> u64 {
    xxh3(member) >> (u64::BITS - HASH_BITS)
}

impl Key<'_> {
    /// The score of a key in the tree by score.
    pub fn score(self) -> f64 {
        f64::from_bits(if self.lead & SIGN == 0 { !self.lead } else { self.lead & !SIGN })
    }
}

impl<'a> Record<'a> {
    /// Its position in a tree.
    #[inline]
    pub fn key(self, kind: Kind) -> Key<'a> {
        // Adding 0 turns -0 into 0.
        let bits = (self.score + 0.0).to_bits();
        let lead = match kind {
            Kind::ByMember => hash_of(self.member),
            _ if bits & SIGN == 0 => bits | SIGN,
            _ => !bits,
        };
        Key { lead, member: self.member, tie: self.score.to_bits() }
    }
}

/// A borrowed run, or a range of one.
#[derive(Clone, Copy, Default)]
pub struct Run<'a> {
    ends: &'a [u8],
    data: &'a [u8],
    /// The offset of its first record.
    start: usize,
}

fn word_at(bytes: &[u8], index: usize) -> u32 {
    bytes.get(WORD * index..).and_then(<[u8]>::first_chunk).map_or(0, |word| u32::from_le_bytes(*word))
}

impl<'a> Run<'a> {
    /// Borrows the bytes of a run.
    #[inline]
    pub fn new(bytes: &'a [u8]) -> Self {
        let rest = bytes.get(WORD..).unwrap_or_default();
        let (ends, data) = rest.split_at_checked((word_at(bytes, 0) as usize).saturating_mul(WORD)).unwrap_or_default();
        Run { ends, data, start: 0 }
    }

    /// The same for bytes that no checksum of their own has covered. Returns `None` if they are malformed.
    pub fn checked(bytes: &'a [u8]) -> Option<Self> {
        let run = Run::new(bytes);
        let has_score = |index| score::take(run.bytes_of(index)).is_some_and(|(score, _)| !score.is_nan());
        let is_complete = bytes.is_empty() || run.size() == bytes.len();
        (is_complete && (0..run.len()).all(has_score)).then_some(run)
    }

    /// The number of its records.
    #[inline]
    pub fn len(self) -> usize {
        self.ends.len() / WORD
    }

    /// Whether it has none.
    pub fn is_empty(self) -> bool {
        self.ends.is_empty()
    }

    #[inline]
    fn offset(self, index: usize) -> usize {
        index.checked_sub(1).map_or(self.start, |previous| (word_at(self.ends, previous) & !REMOVAL) as usize)
    }

    /// Its size in bytes.
    pub fn size(self) -> usize {
        WORD + self.ends.len() + self.offset(self.len()) - self.start
    }

    #[inline]
    fn bytes_of(self, index: usize) -> &'a [u8] {
        self.data.get(self.offset(index)..self.offset(index + 1)).unwrap_or_default()
    }

    /// The record at an index.
    #[inline]
    pub fn get(self, index: usize) -> Record<'a> {
        let (score, member) = score::take(self.bytes_of(index)).unwrap_or_default();
        Record { member, score, is_removal: word_at(self.ends, index) & REMOVAL != 0 }
    }

    /// Its records, in order.
    pub fn iter(self) -> impl DoubleEndedIterator<Item = Record<'a>> + Clone {
        (0..self.len()).map(move |index| self.get(index))
    }

    /// Some of its records.
    pub fn slice(self, range: Range<usize>) -> Run<'a> {
        Run { ends: &self.ends[WORD * range.start..WORD * range.end], data: self.data, start: self.offset(range.start) }
    }

    /// The number of its additions, less that of its removals.
    pub fn balance(self) -> i64 {
        let removals = self.ends.as_chunks::<WORD>().0.iter().filter(|end| end[WORD - 1] >= 0x80).count();
        self.len() as i64 - 2 * removals as i64
    }

    /// The number of records whose keys pass a test, which must pass for a prefix of all keys.
    pub fn count_before(self, kind: Kind, is_before: &dyn Fn(Key) -> bool) -> usize {
        let mut range = 0..self.len();
        while !range.is_empty() {
            let middle = range.start + range.len() / 2;
            range = if is_before(self.get(middle).key(kind)) { middle + 1..range.end } else { range.start..middle };
        }
        range.start
    }

    /// The records before a newer edit, whether that cancels a record, and those after both.
    pub(super) fn split_around(self, edit: Record, kind: Kind) -> (Run<'a>, bool, Run<'a>) {
        let key = edit.key(kind);
        // The edits of a sliding window are consecutive.
        let is_first = self.is_empty() || key <= self.get(0).key(kind);
        let before = if is_first { 0 } else { self.count_before(kind, &|other| other < key) };
        // Only a damaged file adds a record twice. Both stay, so that its decoder finds them.
        let is_opposite = |older: Record| older.is_removal != edit.is_removal && older.key(kind) == key;
        let is_cancelled = before < self.len() && is_opposite(self.get(before));
        (self.slice(0..before), is_cancelled, self.slice(before + usize::from(is_cancelled)..self.len()))
    }

    /// This run after newer edits. Returns `None` if there is no memory for it.
    pub fn merged(self, edits: Run, kind: Kind) -> Option<Box<[u8]>> {
        let mut merged = Builder::with_room(self.len() + edits.len(), self.size() + edits.size())?;
        let mut rest = self;
        for index in 0..edits.len() {
            if rest.is_empty() {
                merged.extend(edits.slice(index..edits.len()));
                break;
            }
            let (lower, is_cancelled, upper) = rest.split_around(edits.get(index), kind);
            merged.extend(lower);
            if !is_cancelled {
                merged.extend(edits.slice(index..index + 1));
            }
            rest = upper;
        }
        merged.extend(rest);
        merged.finish()
    }
}

/// A run that is being written.
#[derive(Default)]
pub struct Builder {
    ends: Vec<u8>,
    data: Vec<u8>,
}

impl Builder {
    /// Allocates for runs with so many records and such a size in all.
    pub(super) fn with_room(count: usize, size: usize) -> Option<Self> {
        Some(Builder { ends: room_for(WORD * count)?, data: room_for(size - WORD * count)? })
    }

    /// The records so far.
    pub fn run(&self) -> Run<'_> {
        Run { ends: &self.ends, data: &self.data, start: 0 }
    }

    /// Appends a record. Returns `None` if there is no memory for it.
    pub fn push(&mut self, record: Record) -> Option<()> {
        (grow_buffer(&mut self.ends, WORD) && grow_buffer(&mut self.data, score::MAX_BYTES + record.member.len()))
            .then_some(())?;
        score::put(&mut self.data, record.score);
        self.data.extend_from_slice(record.member);
        let end = self.data.len() as u32 | if record.is_removal { REMOVAL } else { 0 };
        self.ends.extend_from_slice(&end.to_le_bytes());
        Some(())
    }

    /// Appends records for which it has room.
    pub(super) fn extend(&mut self, run: Run) {
        let shift = (self.data.len() as u32).wrapping_sub(run.start as u32);
        let first = self.ends.len();
        self.ends.extend_from_slice(run.ends);
        let mut rest = &mut self.ends[first..];
        while let Some((end, later)) = rest.split_first_chunk_mut().filter(|_| shift != 0) {
            *end = u32::from_le_bytes(*end).wrapping_add(shift).to_le_bytes();
            rest = later;
        }
        self.data.extend_from_slice(&run.data[run.start..run.offset(run.len())]);
    }

    /// The bytes of the run. Returns `None` if there is no memory for them.
    pub fn finish(self) -> Option<Box<[u8]>> {
        self.finish_after(&[])
    }

    /// The same after a prefix.
    pub fn finish_after(self, prefix: &[u8]) -> Option<Box<[u8]>> {
        if self.ends.is_empty() {
            return Some(prefix.into());
        }
        let mut bytes = room_for(prefix.len() + self.run().size())?;
        let count = (self.run().len() as u32).to_le_bytes();
        [prefix, &count, &self.ends, &self.data].iter().for_each(|part| bytes.extend_from_slice(part));
        Some(bytes.into())
    }
}
