//! The page tables of a recovery that stages pages, because the resident keys of the store do not fit in memory.
//!
//! The manifest and the log consider those keys resident, and the rest of the log may replace any page table. The tables that
//! they record are therefore *set aside*, which is safe because a replay never reads them. The usual tables hold only staged
//! keys, and a replay loads from those. After the log, each segment's staged keys return to memory, and its own table is put back.

use super::{DatabasePages, PageTable, allocate_tables};
use crate::keyspace::{Keyspace, SEGMENTS};

impl Keyspace {
    /// Sets all page tables aside. There must be no copies.
    pub(in crate::keyspace) fn set_page_tables_aside(&mut self) {
        for pages in self.databases.iter_mut().map(|database| &mut database.pages) {
            debug_assert_eq!(pages.copies, 0, "a recovery has loaded a paged key");
            *pages = DatabasePages { set_aside: std::mem::take(&mut pages.tables), ..DatabasePages::default() };
        }
        self.count_paged();
    }

    /// Whether the running command comes from a log that has the values of all its keys, so that no page need be read.
    pub fn ignores_pages(&self) -> bool {
        self.replays && !self.stored.is_staging()
    }

    /// Whether the segment at a position has pages whose table is set aside.
    pub fn has_table_aside(&self, position: usize) -> bool {
        let tables = &self.databases[position / SEGMENTS].pages.set_aside;
        tables.get(position % SEGMENTS).is_some_and(|table| table.directory.exists())
    }

    /// Puts a table back, once its segment has no staged pages. The error is the size of an allocation that failed.
    pub fn put_table_back(&mut self, position: usize) -> Result<(), usize> {
        debug_assert!(self.page_table(position).is_none(), "staged keys would be lost");
        let pages = &mut self.databases[position / SEGMENTS].pages;
        allocate_tables(&mut pages.tables)?;
        let mut own: PageTable = std::mem::take(&mut pages.set_aside[position % SEGMENTS]);
        self.update_page_table(position, &mut |table| std::mem::swap(table, &mut own));
        Ok(())
    }

    /// Frees the list of the tables that were set aside. All must have been put back.
    pub(in crate::keyspace) fn forget_tables_aside(&mut self) {
        for pages in self.databases.iter_mut().map(|database| &mut database.pages) {
            debug_assert!(pages.set_aside.iter().all(|table| !table.directory.exists()), "paged keys would be lost");
            pages.set_aside = Vec::new();
        }
    }
}
