//! Discards corrupt pages for `recover: "salvage"`, so that their segments can be written again.

use super::Outcome;
use super::directory::{Directory, PageInfo};
use crate::keyspace::{Counts, Keyspace, PageTable, SEGMENTS};
use crate::rdb::StoredError;

fn count(space: &Keyspace, directory: &Directory, page: &PageInfo) -> Outcome<Counts> {
    let bytes = directory.read_page(space, page)?;
    let mut counts = Counts::default();
    for live in directory.live(page, &bytes) {
        counts = counts.plus(&Counts::of(&live.record.to_entry(space, live.access)?, live.record.traits()));
    }
    Ok(counts)
}

fn check_segment(space: &mut Keyspace, position: usize) -> Outcome<()> {
    let directory = Directory::at(space, position)?;
    let mut intact = Counts::default();
    let mut corrupt = Vec::new();
    for (number, page) in directory.all().enumerate() {
        match count(space, &directory, &page) {
            Ok(counts) => intact = intact.plus(&counts),
            Err(StoredError::Corrupt) => corrupt.push(number),
            Err(error) => return Err(error),
        }
    }
    for number in corrupt {
        space.update_page_table(position, &mut |table| {
            table.counts = Counts { stored_bytes: table.counts.stored_bytes, ..intact };
            directory.page(number).records.for_each(|index| table.amend(index as u32, 0));
            directory.amend_deleted(table, number);
        });
    }
    Ok(())
}

/// Reads all pages, and returns the number of keys that were lost. A page that the store fails to read is kept.
pub fn discard_corrupt(space: &mut Keyspace) -> u32 {
    let before = space.stored.paged().keys;
    for position in 0..space.databases() * SEGMENTS {
        if let Err(StoredError::Corrupt) = check_segment(space, position) {
            space.update_page_table(position, &mut |table| *table = PageTable::default());
        }
    }
    before.saturating_sub(space.stored.paged().keys)
}
