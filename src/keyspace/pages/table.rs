//! The page table of one segment, which is all that memory, the manifest and the log know about its paged keys.
//!
//! A stored directory never changes. Small changes, such as the death of a record, wait in the table as *amendments*: each
//! replaces one word of the directory whenever that is read. The next merge writes a directory that includes them.
//!
//! ```text
//! table:      position | directory ID (2) | its length | slots | next expiry (2) | dead bytes | counts (11)
//!             | bytes of earlier amendments | bytes of the following ones | amendment ...
//! amendment:  index of a word | its value                          all words are u32 LE, the low one of a pair first
//! ```

use super::{CopyInfo, TableError};
use crate::keyspace::Entry;
use crate::keyspace::entry::NEVER;
use crate::memory::{Mover, Relocate, copy_sparing};

const HEADER_WORDS: usize = 21;
const AMENDMENT_BYTES: usize = 8;

/// More amendments make each manifest longer, and fewer make directories be written more often.
const MAX_AMENDMENTS: usize = 32;

/// A large directory is written again only once it has an amendment for this many of its bytes.
const BYTES_PER_AMENDMENT: usize = 1024;

/// Pages are rewritten once this fraction of their records' bytes is dead.
const DEAD_SHARE: u64 = 3;

/// In a full store, this fraction suffices.
const COMPACTED_SHARE: u64 = 32;

/// A page or a directory in the value store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Blob {
    /// Its ID, or 0 for none.
    pub id: u64,
    /// Its length, including the checksum.
    pub length: u32,
}

impl Blob {
    /// Whether it names anything.
    pub fn exists(self) -> bool {
        self.id != 0
    }
}

/// The properties of a key that [`Counts`] needs.
#[derive(Clone, Copy, Debug)]
pub struct Traits {
    /// The length of its record.
    pub bytes: u16,
    /// It was a hash with field TTLs when it was stored.
    pub is_timed: bool,
}

/// The totals of some paged keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The number of keys.
    pub keys: u32,
    /// Keys with a TTL.
    pub volatile: u32,
    /// Hashes with field TTLs.
    pub timed: u32,
    /// Keys with a stored value.
    pub values: u32,
    /// Keys with a stored value and a TTL.
    pub volatile_values: u32,
    /// The length of their records.
    pub bytes: u64,
    /// The length of their stored values.
    pub value_bytes: u64,
    /// The length of the pages and directories, including dead records.
    pub stored_bytes: u64,
}

impl Counts {
    /// The counts of one key.
    pub fn of(entry: &Entry, traits: Traits) -> Self {
        let volatile = u32::from(entry.expire_at().is_some());
        let values = u32::from(entry.reference().is_some());
        Counts {
            keys: 1,
            volatile,
            timed: traits.is_timed.into(),
            values,
            volatile_values: volatile & values,
            bytes: traits.bytes.into(),
            value_bytes: entry.reference().map_or(0, |reference| reference.weight()),
            stored_bytes: 0,
        }
    }

    /// The sum.
    pub fn plus(&self, other: &Counts) -> Counts {
        self.add_times(other, 1)
    }

    /// The difference.
    pub fn minus(&self, other: &Counts) -> Counts {
        self.add_times(other, -1)
    }

    fn add_times(&self, other: &Counts, factor: i32) -> Counts {
        let short = |own: u32, more: u32| own.wrapping_add(more.wrapping_mul(factor as u32));
        let long = |own: u64, more: u64| own.wrapping_add(more.wrapping_mul(factor as u64));
        Counts {
            keys: short(self.keys, other.keys),
            volatile: short(self.volatile, other.volatile),
            timed: short(self.timed, other.timed),
            values: short(self.values, other.values),
            volatile_values: short(self.volatile_values, other.volatile_values),
            bytes: long(self.bytes, other.bytes),
            value_bytes: long(self.value_bytes, other.value_bytes),
            stored_bytes: long(self.stored_bytes, other.stored_bytes),
        }
    }
}

/// The paged keys of one segment.
#[derive(Default)]
pub struct PageTable {
    /// The directory of the pages.
    pub directory: Blob,
    /// The totals of the live records.
    pub counts: Counts,
    /// The length of the dead records.
    pub dead_bytes: u32,
    /// No key or field expires before this time.
    pub next_expiry: Option<i64>,
    /// A bit for each of the segment's hash slots that may have keys.
    pub slots: u16,
    pub(super) amendments: Vec<u8>,
    /// The bytes of the amendments that the log has.
    pub(super) logged: usize,
    /// The keys that have a copy, in order.
    pub copies: Vec<CopyInfo>,
}

impl PageTable {
    /// The directory's word for a live record. Its high byte is a fingerprint that is never 0, and spares most lookups of a
    /// missing key the page. The word of a dead record is its length.
    pub fn live_word(order: u32, access: u32) -> u32 {
        (order & 0xFF).max(1) << 24 | access
    }

    /// Whether so much is dead that the rest should be written again.
    pub fn is_wasteful(dead_bytes: u64, all_bytes: u64) -> bool {
        dead_bytes * DEAD_SHARE > all_bytes
    }

    /// Replaces a word of the directory.
    pub fn amend(&mut self, index: u32, word: u32) {
        self.amendments.extend_from_slice(&(u64::from(word) << 32 | u64::from(index)).to_le_bytes());
    }

    /// The index and the value of each replaced word, oldest first.
    pub fn amendments(&self) -> impl Iterator<Item = (usize, u32)> + '_ {
        let pairs = self.amendments.as_chunks().0.iter().map(|&bytes| u64::from_le_bytes(bytes));
        pairs.map(|pair| (pair as u32 as usize, (pair >> 32) as u32))
    }

    /// Switches to a directory that includes the amendments.
    pub fn replace_directory(&mut self, directory: Blob) {
        self.directory = directory;
        self.amendments = Vec::new();
        self.logged = 0;
    }

    pub(super) fn has_many_amendments(&self) -> bool {
        self.amendments.len() / AMENDMENT_BYTES
            >= MAX_AMENDMENTS.max(self.directory.length as usize / BYTES_PER_AMENDMENT)
    }

    pub(super) fn is_worth_compacting(&self) -> bool {
        u64::from(self.dead_bytes) * COMPACTED_SHARE > self.counts.bytes
    }

    pub(super) fn is_untidy(&self) -> bool {
        let dead_bytes = u64::from(self.dead_bytes);
        let is_unused = self.directory.exists() && self.counts.keys == 0;
        is_unused
            || self.has_many_amendments()
            || Self::is_wasteful(dead_bytes, dead_bytes.saturating_add(self.counts.bytes))
    }

    pub(super) fn encoded_len(&self, skipped: usize) -> usize {
        4 * HEADER_WORDS + self.amendments.len() - skipped
    }

    /// Appends it without the first `skipped` bytes of the amendments.
    pub(super) fn encode(&self, position: usize, skipped: usize, out: &mut Vec<u8>) {
        let Counts { keys, volatile, timed, values, volatile_values, bytes, value_bytes, stored_bytes } = self.counts;
        let expiry = self.next_expiry.unwrap_or(NEVER) as u64;
        let high = |number: u64| (number >> 32) as u32;
        let words: [u32; HEADER_WORDS] = [
            position as u32,
            self.directory.id as u32,
            high(self.directory.id),
            self.directory.length,
            self.slots.into(),
            expiry as u32,
            high(expiry),
            self.dead_bytes,
            keys,
            volatile,
            timed,
            values,
            volatile_values,
            bytes as u32,
            high(bytes),
            value_bytes as u32,
            high(value_bytes),
            stored_bytes as u32,
            high(stored_bytes),
            skipped as u32,
            (self.amendments.len() - skipped) as u32,
        ];
        out.extend_from_slice(words.map(u32::to_le_bytes).as_flattened());
        out.extend_from_slice(&self.amendments[skipped..]);
    }

    /// Reads a table and its position off the front of `bytes`.
    pub fn decode(bytes: &mut &[u8]) -> Result<(usize, PageTable), TableError> {
        let (header, rest) = bytes.split_first_chunk::<{ 4 * HEADER_WORDS }>().ok_or(TableError::Corrupt)?;
        let (words, _) = header.as_chunks();
        let word = |index: usize| u32::from_le_bytes(words[index]);
        let pair = |index: usize| u64::from(word(index + 1)) << 32 | u64::from(word(index));
        let (amendments, rest) = rest.split_at_checked(word(20) as usize).ok_or(TableError::Corrupt)?;
        let table = PageTable {
            directory: Blob { id: pair(1), length: word(3) },
            slots: word(4) as u16,
            next_expiry: Some(pair(5) as i64).filter(|&at| at != NEVER),
            dead_bytes: word(7),
            counts: Counts {
                keys: word(8),
                volatile: word(9),
                timed: word(10),
                values: word(11),
                volatile_values: word(12),
                bytes: pair(13),
                value_bytes: pair(15),
                stored_bytes: pair(17),
            },
            logged: word(19) as usize,
            amendments: copy_sparing(amendments).ok_or(TableError::NoMemory(amendments.len()))?,
            copies: Vec::new(),
        };
        *bytes = rest;
        Ok((word(0) as usize, table))
    }
}

impl Relocate for PageTable {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.amendments);
        mover.vector(&mut self.copies);
    }
}
