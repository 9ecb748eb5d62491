//! Recovers the page tables of `maxstorage` (see `keyspace::pages`). The pages themselves are read only for salvaging and staging.

use super::shortage::Shortage;
use super::{Cause, Damaged, Failure, Recovery, Target, too_few_databases};
use crate::keyspace::{Keyspace, TableError};
use crate::persist::MANIFEST;

const INVALID: &str = "invalid page table";
const VALUE_STORE: &str = "the value store";

impl From<TableError> for Failure {
    fn from(error: TableError) -> Self {
        match error {
            TableError::Corrupt => Failure::Corrupt(INVALID.into()),
            TableError::Databases => Failure::Databases,
            TableError::NoMemory(bytes) => Failure::NoMemory(bytes),
        }
    }
}

fn unreadable(what: String) -> Damaged {
    Damaged { object: VALUE_STORE.into(), offset: 0, what, cause: Cause::Store }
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

    /// Ends the separation of staged pages and the store's own, after the log. `keyspace::pages::staging` has the design.
    pub(super) fn join_staged_pages(&mut self, target: &mut dyn Target) -> Result<(), Damaged> {
        // Effects on lost keys were skipped, so their staged values are outdated.
        let has_lost_keys = self.evictor.has_evicted();
        for position in target.space().tracker.all() {
            if !has_lost_keys && !target.space().has_table_aside(position) {
                continue;
            }
            while let Err(failure) = self.join_segment(position, target) {
                match failure {
                    Failure::Store(what) => return Err(unreadable(what)),
                    _ if self.evictor.evict_some(target) => {}
                    _ => return Err(Shortage::new(target.usage(), 0).error()),
                }
            }
            target.stage_data();
        }
        Ok(())
    }

    fn join_segment(&mut self, position: usize, target: &mut dyn Target) -> Result<(), Failure> {
        target.unstage_keys(position)?;
        let space = target.space();
        self.evictor.drop_lost(position, space);
        if space.has_table_aside(position) {
            space.put_table_back(position).map_err(Failure::NoMemory)?;
        }
        Ok(())
    }

    pub(super) fn salvage_pages(&mut self, space: &mut Keyspace) {
        let lost = if self.salvage && space.has_pages() { crate::rdb::pages::discard_corrupt(space) } else { 0 };
        if lost > 0 {
            let what = format!("{lost} keys were in missing or corrupt pages");
            self.report.lost.push(Damaged { object: VALUE_STORE.into(), offset: 0, what, cause: Cause::Corrupt });
        }
    }
}
