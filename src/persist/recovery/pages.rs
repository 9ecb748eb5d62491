//! Recovers the page tables of `maxstorage` (see `keyspace::pages`). The pages themselves are read only for salvaging.

use super::{too_few_databases, Cause, Damaged, Failure, Recovery, Target};
use crate::keyspace::{Keyspace, TableError};
use crate::persist::MANIFEST;

const INVALID: &str = "invalid page table";

impl From<TableError> for Failure {
    fn from(error: TableError) -> Self {
        match error {
            TableError::Corrupt => Failure::Corrupt(INVALID.into()),
            TableError::Databases => Failure::Databases,
            TableError::NoMemory(bytes) => Failure::NoMemory(bytes),
        }
    }
}

impl Recovery {
    /// Takes the tables of the manifest, which has none if they did not fit in memory.
    pub(super) fn take_page_tables(&mut self, tables: Option<&[u8]>, target: &mut dyn Target) -> Result<(), Damaged> {
        match tables.map(|tables| target.space().restore_page_tables(tables)) {
            Some(Ok(())) => Ok(()),
            Some(Err(TableError::Corrupt)) => self.damage(MANIFEST.into(), 0, INVALID),
            Some(Err(TableError::Databases)) => Err(too_few_databases(target)),
            Some(Err(TableError::NoMemory(_))) | None => {
                let what = "the page tables of maxstorage do not fit in memory. Raise memoryLimit".into();
                Err(Damaged { object: MANIFEST.into(), offset: 0, what, cause: Cause::Memory })
            }
        }
    }

    pub(super) fn salvage_pages(&mut self, space: &mut Keyspace) {
        let lost = if self.salvage && space.has_pages() { crate::rdb::pages::discard_corrupt(space) } else { 0 };
        if lost > 0 {
            let what = format!("{lost} keys were in missing or corrupt pages");
            self.report.lost.push(Damaged { object: "the value store".into(), offset: 0, what, cause: Cause::Corrupt });
        }
    }
}
