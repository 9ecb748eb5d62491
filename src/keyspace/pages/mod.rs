//! Paged keys: with `maxstorage`, small keys leave memory in batches, and live in pages of the value store.
//!
//! ```text
//!               merge              load
//!   resident ──────────> paged <──────────> paged, with a copy in memory
//!       ^                          drop          │
//!       └──────────────────── take ──────────────┘
//! ```
//!
//! A resident key is an ordinary one, which snapshots and the log contain. They ignore *copies*, so loading and dropping
//! those is invisible. Before a copy changes, its key is *taken*: it becomes resident, and its record in the page is dead.
//!
//! Each segment has a [`PageTable`], which names the stored directory of its pages. This module has the state in memory.
//! `rdb::pages` reads and writes the pages, and the engine decides when, and logs the changes.

mod copies;
mod residents;
mod staging;
mod table;

pub use copies::{CopyInfo, WantedKeys};
pub use residents::{MAX_BATCH, Moves};
pub use table::{Blob, Counts, PageTable, Traits};

use super::segment_set::SegmentSet;
use super::{Database, Entry, Keyspace, SEGMENTS, STORES_VALUES};
use crate::bytes::key_slot;
use crate::memory::{Mover, Relocate, room_for};
use std::cell::{Cell, Ref, RefCell};

/// The position after the last [`order_of`].
pub const ORDER_END: u64 = 1 << 32;

/// An order shifted by this is the key's hash slot among the 16 of its segment.
pub const SLOT_SHIFT: u32 = 28;

/// A key's position among the pages of its segment: its hash slot, and 28 bits of a hash. It is part of the storage format.
pub fn order_of(key: &[u8]) -> u32 {
    // FNV-1a, whose high bits need mixing with those of the last byte.
    let hash = key
        .iter()
        .fold(0xCBF2_9CE4_8422_2325, |hash: u64, &byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3));
    let mixed = (hash ^ hash >> 32).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (u32::from(key_slot(key)) / SEGMENTS as u32) << SLOT_SHIFT | (mixed >> (64 - SLOT_SHIFT)) as u32
}

/// The paged keys of one database.
#[derive(Default)]
pub struct DatabasePages {
    /// One for each segment, or none before the first merge.
    tables: Vec<PageTable>,
    /// The same for the tables that a recovery has set aside, see `staging.rs`.
    set_aside: Vec<PageTable>,
    /// The sum of the counts of `tables`.
    pub counts: Counts,
    /// The number of copies, and of those with a TTL.
    pub(super) copies: usize,
    pub(super) volatile_copies: usize,
    /// No paged key or field expires before this time.
    next_expiry: Option<i64>,
    /// The tables that have changed since they were logged.
    unlogged: SegmentSet,
    /// The tables that are due for a merge even without new keys.
    untidy: SegmentSet,
}

/// What a stored [`Blob`] contains.
#[derive(Clone, Copy)]
pub enum BlobKind {
    /// The list of a segment's pages.
    Directory,
    /// The records of keys.
    Page,
}

/// The state of paging that belongs to no database.
#[derive(Default)]
pub(super) struct Paging {
    /// The directory and the page that were read last, each with its ID.
    last_read: RefCell<[(u64, Vec<u8>); 2]>,
    /// The sorted hashes of the running command's keys.
    pinned: Vec<u64>,
    /// The same for all keys that its transaction writes.
    pinned_for_queue: Vec<u64>,
    /// In test builds, the hash of the last key that was looked for in the pages.
    consulted: u64,
    /// The keys that its handler has asked for, beyond the declared ones.
    wanted: WantedKeys,
    /// The keys that were taken since the tables were logged, as they were then, each with its database.
    taken: Vec<(usize, Entry)>,
    /// The tables must be logged before the next effect. Changes to access history alone can wait.
    must_log: bool,
    /// How often a merge has left keys in memory, because a cut would have copied them. It wraps around.
    blocked_by_cuts: Cell<u32>,
    /// The positions at which merging and dropping continue.
    next_merge: usize,
    next_drop: usize,
}

/// Fills an empty list with a table for each segment. The error is the size that does not fit.
fn allocate_tables(tables: &mut Vec<PageTable>) -> Result<(), usize> {
    if tables.is_empty() {
        *tables = room_for(SEGMENTS).ok_or(SEGMENTS * size_of::<PageTable>())?;
        tables.resize_with(SEGMENTS, PageTable::default);
    }
    Ok(())
}

impl Database {
    /// Whether it has pages, or has had any since it was last flushed.
    #[inline(always)]
    pub fn has_pages(&self) -> bool {
        STORES_VALUES && !self.pages.tables.is_empty()
    }

    /// The number of paged keys without a copy.
    #[inline]
    pub fn absent_keys(&self) -> usize {
        if self.has_pages() { (self.pages.counts.keys as usize).saturating_sub(self.pages.copies) } else { 0 }
    }

    /// The number of those that have a TTL.
    pub(super) fn absent_volatile(&self) -> usize {
        if self.has_pages() {
            (self.pages.counts.volatile as usize).saturating_sub(self.pages.volatile_copies)
        } else {
            0
        }
    }
}

impl Keyspace {
    /// Whether the store has any pages.
    #[inline(always)]
    pub fn has_pages(&self) -> bool {
        STORES_VALUES && self.stored.paged().stored_bytes > 0
    }

    /// The table of the segment at a position, if that has pages.
    pub fn page_table(&self, position: usize) -> Option<&PageTable> {
        let database = self.databases.get(position / SEGMENTS).filter(|database| database.has_pages())?;
        Some(&database.pages.tables[position % SEGMENTS]).filter(|table| table.directory.exists())
    }

    /// All such tables, with their positions.
    pub fn page_tables(&self) -> impl Iterator<Item = (usize, &PageTable)> {
        let databases = self.databases.iter().enumerate();
        let tables = databases.flat_map(|(db, database)| (db * SEGMENTS..).zip(&database.pages.tables));
        tables.filter(|(_, table)| table.directory.exists())
    }

    /// The dead bytes and the position of each table that a full store would compact.
    pub fn compactable_tables(&self) -> impl Iterator<Item = (u64, usize)> + '_ {
        let tables = self.page_tables().filter(|(_, table)| table.is_worth_compacting());
        tables.map(|(position, table)| (table.dead_bytes.into(), position))
    }

    /// The position of a random table, each as likely as its weight. Returns `None` if all weights are 0.
    pub fn draw_page_table(&mut self, weight: &dyn Fn(usize, &Counts) -> u32) -> Option<usize> {
        let total = self.databases.iter().enumerate().map(|(db, one)| u64::from(weight(db, &one.pages.counts))).sum();
        let mut left = (total > 0).then(|| self.rng.next_u64())?.checked_rem(total)?;
        for (position, table) in self.page_tables() {
            let Some(rest) = left.checked_sub(weight(position / SEGMENTS, &table.counts).into()) else {
                return Some(position);
            };
            left = rest;
        }
        None
    }

    /// Allocates the tables of a database. The error is the size that does not fit.
    pub fn allocate_page_tables(&mut self, db: usize) -> Result<(), usize> {
        allocate_tables(&mut self.databases[db].pages.tables)
    }

    /// Changes an allocated table, and keeps the totals current.
    pub fn update_page_table(&mut self, position: usize, change: &mut dyn FnMut(&mut PageTable)) {
        let pages = &mut self.databases[position / SEGMENTS].pages;
        let segment = position % SEGMENTS;
        let table = &mut pages.tables[segment];
        let before = table.counts;
        let expiry_before = table.next_expiry;
        change(table);
        pages.counts = pages.counts.minus(&before).plus(&table.counts);
        self.stored.set_paged(self.stored.paged().minus(&before).plus(&table.counts));
        pages.unlogged.insert(segment);
        if table.is_untidy() {
            pages.untidy.insert(segment);
        } else {
            pages.untidy.remove(segment);
        }
        let was_first = expiry_before.is_some() && expiry_before == pages.next_expiry;
        pages.next_expiry = if was_first && table.next_expiry != expiry_before {
            pages.tables.iter().filter_map(|table| table.next_expiry).min()
        } else {
            super::unloaded::earliest(pages.next_expiry, table.next_expiry)
        };
    }

    /// Changes a table in a way that must be logged before the next effect.
    pub fn commit_page_table(&mut self, position: usize, change: &mut dyn FnMut(&mut PageTable)) {
        self.update_page_table(position, change);
        self.paging.must_log = true;
    }

    /// Has the access history of paged keys logged before the next effect. Otherwise it waits for another change to the tables.
    pub fn commit_page_history(&mut self) {
        self.paging.must_log |= self.has_pages();
    }

    /// Whether [`Keyspace::take_table_changes`] must be logged before the next effect.
    #[inline(always)]
    pub fn must_log_pages(&self) -> bool {
        STORES_VALUES && self.paging.must_log
    }

    /// The contents of a directory or a page. `read` is called unless it is the last of its kind that was read.
    pub fn cached_blob<E>(
        &self,
        blob: Blob,
        kind: BlobKind,
        read: impl FnOnce() -> Result<Vec<u8>, E>,
    ) -> Result<Ref<'_, [u8]>, E> {
        let cache = &self.paging.last_read;
        if cache.borrow()[kind as usize].0 != blob.id {
            let last = &mut cache.borrow_mut()[kind as usize];
            // The old contents are freed first, so that the new ones can take their memory.
            *last = Default::default();
            *last = (blob.id, read()?);
        }
        Ok(Ref::map(cache.borrow(), |cache| cache[kind as usize].1.as_slice()))
    }

    /// Counts the paged keys again, after whole databases have been replaced.
    pub fn count_paged(&mut self) {
        if STORES_VALUES {
            self.stored
                .set_paged(self.databases.iter().fold(Counts::default(), |sum, one| sum.plus(&one.pages.counts)));
        }
    }

    /// Forgets all paged keys, because the store has been emptied.
    pub fn forget_pages(&mut self) {
        self.paging = Paging::default();
        for position in 0..self.databases.len() * SEGMENTS {
            let database = &mut self.databases[position / SEGMENTS];
            let segment = position % SEGMENTS;
            while let Some(copy) = database.pages.tables.get_mut(segment).and_then(|table| table.copies.pop()) {
                database.remove_if(super::database::Place { segment, hash: copy.hash }, &Entry::is_copy);
            }
        }
        self.will_write_all();
        self.databases.iter_mut().for_each(|database| database.pages = DatabasePages::default());
        self.count_paged();
    }

    /// No paged key or field expires before this time. A replica waits for its master instead.
    pub fn next_paged_expiry(&self) -> Option<i64> {
        (self.has_pages() && !self.hides_expired).then_some(())?;
        self.databases.iter().filter_map(|database| database.pages.next_expiry).min()
    }

    /// The position of a table that is due for a merge even without new keys.
    pub fn untidy_page_table(&self) -> Option<usize> {
        self.has_pages().then_some(())?;
        let mut databases = self.databases.iter().enumerate().filter(|(_, database)| database.has_pages());
        databases.find_map(|(db, database)| Some(db * SEGMENTS + database.pages.untidy.iter().next()?))
    }

    /// Leaves a table as it is until it changes again.
    pub fn postpone_tidying(&mut self, position: usize) {
        self.databases[position / SEGMENTS].pages.untidy.remove(position % SEGMENTS);
    }

    /// The size of [`Keyspace::take_table_changes`].
    pub fn table_change_bytes(&self) -> usize {
        let all = self.databases.iter().filter(|database| database.has_pages()).map(|database| &database.pages);
        let tables = all.flat_map(|pages| pages.unlogged.iter().map(|segment| &pages.tables[segment]));
        tables.map(|table| table.encoded_len(table.logged)).sum()
    }

    /// Encodes the changes to the tables since the last call.
    pub fn take_table_changes(&mut self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.table_change_bytes());
        for (db, database) in self.databases.iter_mut().enumerate().filter(|(_, database)| database.has_pages()) {
            for segment in std::mem::take(&mut database.pages.unlogged).iter() {
                let table = &mut database.pages.tables[segment];
                table.encode(db * SEGMENTS + segment, table.logged, &mut out);
                table.logged = table.amendments.len();
            }
        }
        self.paging.must_log = false;
        out
    }

    /// Encodes all tables. Returns `None` if there is no memory for that.
    pub fn encode_page_tables(&self) -> Option<Vec<u8>> {
        if !self.has_pages() {
            return Some(Vec::new());
        }
        let mut out = room_for(self.page_tables().map(|(_, table)| table.encoded_len(0)).sum())?;
        self.page_tables().for_each(|(position, table)| table.encode(position, 0, &mut out));
        Some(out)
    }

    /// Applies encoded tables or changes, during recovery. It can be repeated after an error.
    pub fn restore_page_tables(&mut self, mut bytes: &[u8]) -> Result<(), TableError> {
        while STORES_VALUES && !bytes.is_empty() {
            let (position, mut next) = PageTable::decode(&mut bytes)?;
            let db = position / SEGMENTS;
            if db >= self.databases.len() {
                return Err(TableError::Databases);
            }
            let is_staging = self.stored.is_staging();
            let pages = &mut self.databases[db].pages;
            let tables = if is_staging { &mut pages.set_aside } else { &mut pages.tables };
            allocate_tables(tables).map_err(TableError::NoMemory)?;
            if next.logged > 0 {
                let known = &tables[position % SEGMENTS].amendments;
                next.amendments = [known.get(..next.logged).ok_or(TableError::Corrupt)?, &next.amendments].concat();
            }
            next.logged = next.amendments.len();
            if is_staging {
                tables[position % SEGMENTS] = next;
                continue;
            }
            self.update_page_table(position, &mut |table| std::mem::swap(table, &mut next));
            self.databases[db].pages.unlogged.remove(position % SEGMENTS);
        }
        Ok(())
    }

    pub(super) fn relocate_pages(&mut self, mover: &mut Mover) {
        for pages in self.databases.iter_mut().map(|database| &mut database.pages) {
            for tables in [&mut pages.tables, &mut pages.set_aside] {
                mover.vector(tables);
                tables.iter_mut().for_each(|table| table.relocate(mover));
            }
        }
        self.paging.last_read.get_mut().iter_mut().for_each(|(_, bytes)| mover.vector(bytes));
        mover.vector(&mut self.paging.pinned);
        mover.vector(&mut self.paging.pinned_for_queue);
    }
}

/// Why encoded tables cannot be used.
#[derive(Debug, PartialEq, Eq)]
pub enum TableError {
    /// The bytes are invalid.
    Corrupt,
    /// They name a database that does not exist.
    Databases,
    /// An allocation of this size failed.
    NoMemory(usize),
}

#[cfg(test)]
mod tests;
