//! The directory of a segment's pages.
//!
//! ```text
//! directory:  a word for each record, in order | page ... | number of pages          all words are u32 LE
//! word:       fingerprint, 8 bits | access data, 24 bits        or the length of a dead record
//! page:       lowest order | index of its first record | ID (2) | length | next expiry (2) | 1 if it has references
//! ```
//!
//! A page covers the orders up to those of the next one. Its ID is 0 once all its records are dead and it is deleted.

use super::record::Record;
use super::{Outcome, read};
use crate::keyspace::{Blob, BlobKind, Keyspace, ORDER_END, PageTable};
use crate::rdb::StoredError;
use std::ops::Range;

const PAGE_WORDS: usize = 8;
pub(super) const PAGE_INFO_BYTES: usize = 4 * PAGE_WORDS;

/// The offsets of the pairs of words that amendments replace.
const ID: usize = 2;
const NEXT_EXPIRY: usize = 5;

/// What a directory says about a page.
#[derive(Clone)]
pub(super) struct PageInfo {
    pub orders: Range<u64>,
    /// The indexes of its records' words.
    pub records: Range<usize>,
    pub blob: Blob,
    /// No key or field expires before this time, which is `i64::MAX` if none does.
    pub next_expiry: i64,
    pub has_references: bool,
}

impl PageInfo {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.orders.start as u32).to_le_bytes());
        out.extend_from_slice(&(self.records.start as u32).to_le_bytes());
        out.extend_from_slice(&self.blob.id.to_le_bytes());
        out.extend_from_slice(&self.blob.length.to_le_bytes());
        out.extend_from_slice(&self.next_expiry.to_le_bytes());
        out.extend_from_slice(&u32::from(self.has_references).to_le_bytes());
    }
}

/// A live record, with the index of its word and its access data.
pub(super) struct Live<'a> {
    pub record: Record<'a>,
    pub index: usize,
    pub access: u32,
}

/// A directory with its amendments applied.
#[derive(Default)]
pub(super) struct Directory {
    bytes: Vec<u8>,
    pub records: usize,
    pub pages: usize,
}

impl Directory {
    /// The directory of the segment at a position, which is empty if that has no pages.
    pub(super) fn at(space: &Keyspace, position: usize) -> Outcome<Self> {
        space.page_table(position).map_or(Ok(Directory::default()), |table| Self::of(space, table))
    }

    pub(super) fn of(space: &Keyspace, table: &PageTable) -> Outcome<Self> {
        Self::parse(read(space, table.directory, BlobKind::Directory)?, table).ok_or(StoredError::Corrupt)
    }

    fn parse(mut bytes: Vec<u8>, table: &PageTable) -> Option<Self> {
        let (count, words) = bytes.as_chunks().0.split_last()?;
        let pages = u32::from_le_bytes(*count) as usize;
        let records = words.len().checked_sub(pages.checked_mul(PAGE_WORDS)?)?;
        for (index, word) in table.amendments() {
            bytes.as_chunks_mut::<4>().0.get_mut(index)?.copy_from_slice(&word.to_le_bytes());
        }
        (pages > 0).then_some(Directory { bytes, records, pages })
    }

    #[inline(always)]
    fn word(&self, index: usize) -> u32 {
        u32::from_le_bytes(self.bytes.as_chunks().0[index])
    }

    fn pair(&self, index: usize) -> u64 {
        u64::from(self.word(index + 1)) << 32 | u64::from(self.word(index))
    }

    fn start_of(&self, page: usize) -> usize {
        self.records + page * PAGE_WORDS
    }

    pub(super) fn page(&self, page: usize) -> PageInfo {
        let at = self.start_of(page);
        let next = (page + 1 < self.pages).then_some(at + PAGE_WORDS);
        let end = next.map_or(self.records, |next| self.records.min(self.word(next + 1) as usize));
        let lowest = if page == 0 { 0 } else { self.word(at).into() };
        PageInfo {
            orders: lowest..next.map_or(ORDER_END, |next| self.word(next).into()),
            records: end.min(self.word(at + 1) as usize)..end,
            blob: Blob { id: self.pair(at + ID), length: self.word(at + 4) },
            next_expiry: self.pair(at + NEXT_EXPIRY) as i64,
            has_references: self.word(at + 7) != 0,
        }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = PageInfo> + '_ {
        (0..self.pages).map(|page| self.page(page))
    }

    /// The number of the page that covers an order.
    pub(super) fn page_of(&self, order: u64) -> usize {
        let (pages, _) = self.bytes[4 * self.records..].as_chunks::<PAGE_INFO_BYTES>();
        pages
            .partition_point(|&[a, b, c, d, ..]| u64::from(u32::from_le_bytes([a, b, c, d])) <= order)
            .saturating_sub(1)
    }

    /// The words of a page's records. The last byte of each is its fingerprint.
    pub(super) fn words(&self, page: &PageInfo) -> &[[u8; 4]] {
        &self.bytes.as_chunks().0[page.records.clone()]
    }

    pub(super) fn live_count(&self, page: &PageInfo) -> usize {
        self.words(page).iter().filter(|word| word[3] != 0).count()
    }

    pub(super) fn dead_bytes(&self, page: &PageInfo) -> u32 {
        let mut sum = 0u32;
        for &word in self.words(page) {
            if word[3] == 0 {
                sum = sum.saturating_add(u32::from_le_bytes(word));
            }
        }
        sum
    }

    /// Whether a page may have a live record with this order.
    pub(super) fn may_have(&self, page: &PageInfo, order: u32) -> bool {
        let fingerprint = PageTable::live_word(order, 0).to_le_bytes()[3];
        self.words(page).iter().any(|word| word[3] == fingerprint)
    }

    /// The contents of a page, or nothing if it has no live records.
    pub(super) fn read_page(&self, space: &Keyspace, page: &PageInfo) -> Outcome<Vec<u8>> {
        if self.words(page).iter().all(|word| word[3] == 0) {
            return Ok(Vec::new());
        }
        let bytes = read(space, page.blob, BlobKind::Page)?;
        let mut rest = &bytes[..];
        let is_valid = page.records.clone().all(|_| Record::take(&mut rest).is_some()) && rest.is_empty();
        is_valid.then_some(bytes).ok_or(StoredError::Corrupt)
    }

    /// The live records in the result of [`Directory::read_page`].
    pub(super) fn live<'a>(&'a self, page: &PageInfo, mut bytes: &'a [u8]) -> impl Iterator<Item = Live<'a>> + use<'a> {
        let mut indexes = page.records.clone();
        std::iter::from_fn(move || {
            loop {
                let index = indexes.next()?;
                let record = Record::take(&mut bytes)?;
                let word = self.word(index);
                if word >> 24 != 0 {
                    return Some(Live { record, index, access: word & 0xFF_FFFF });
                }
            }
        })
    }

    /// Records when the next key or field of a page expires.
    pub(super) fn amend_expiry(&self, table: &mut PageTable, page: usize, at: i64) {
        self.amend_pair(table, self.start_of(page) + NEXT_EXPIRY, at as u64);
        let others = (0..self.pages).filter(|&other| other != page);
        let first = others.map(|other| self.pair(self.start_of(other) + NEXT_EXPIRY) as i64).fold(at, i64::min);
        table.next_expiry = (first != i64::MAX).then_some(first);
    }

    /// Records that a page without live records is no longer in the store.
    pub(super) fn amend_deleted(&self, table: &mut PageTable, page: usize) {
        self.amend_pair(table, self.start_of(page) + ID, 0);
        table.counts.stored_bytes = table.counts.stored_bytes.saturating_sub(self.page(page).blob.length.into());
    }

    fn amend_pair(&self, table: &mut PageTable, index: usize, value: u64) {
        for (index, word) in [(index, value as u32), (index + 1, (value >> 32) as u32)] {
            if self.word(index) != word {
                table.amend(index as u32, word);
            }
        }
    }
}
