//! The background work for paged keys: expiration, freeing the space of dead records, and moving the keys back once
//! `maxstorage` is off. `keyspace::pages` has the design.

use crate::bytes::SlotSet;
use crate::engine::Engine;
use crate::keyspace::{Keyspace, SEGMENTS};
use crate::rdb::pages::{load_due, load_slots, load_where};
use crate::resp::Fault;

/// The most reads of pages that one step of expiration makes.
const EXPIRY_READS: usize = 128;

/// The most page tables that one tick tidies or empties.
const TABLES_PER_TICK: usize = 4;

/// The first table from a position on in which something may have expired.
fn due_table(space: &Keyspace, from: usize) -> Option<usize> {
    let is_due = |at: Option<i64>| at.is_some_and(|at| at <= space.now());
    is_due(space.next_paged_expiry()).then_some(())?;
    let due = || space.page_tables().filter(|(_, table)| is_due(table.next_expiry)).map(|(position, _)| position);
    due().find(|&position| position >= from).or_else(|| due().next())
}

impl Engine {
    /// Removes some paged keys that have expired. Returns whether it should be called again.
    pub(in crate::engine) fn expire_paged(&mut self) -> bool {
        let space = &self.keyspace;
        let is_on_hold = space.suspends_expiry || space.retains_expired() || self.pauses.is_active();
        if !space.has_pages() || is_on_hold || !self.expiry.is_enabled() || space.now() < self.residency.pages_retry_at
        {
            return false;
        }
        let mut reads = 0..EXPIRY_READS;
        while let Some(position) = due_table(&self.keyspace, self.residency.next_due_table) {
            if reads.is_empty() {
                return true;
            }
            // A table that keeps failing must not hold up the others.
            self.residency.next_due_table = position + 1;
            if let Err(fault) = self.expire_table(position, &mut reads) {
                self.pause_upkeep(&fault);
                break;
            }
        }
        false
    }

    fn pause_upkeep(&mut self, fault: &Fault) {
        self.config.log(3, &fault.bytes());
        self.residency.pause_page_upkeep(self.keyspace.now());
    }

    fn expire_table(&mut self, position: usize, reads: &mut std::ops::Range<usize>) -> Result<(), Fault> {
        let db = position / SEGMENTS;
        let now = self.keyspace.now();
        let is_due = |space: &Keyspace| {
            space.page_table(position).and_then(|table| table.next_expiry).is_some_and(|at| at <= now)
        };
        self.load_segment(position)?;
        while is_due(&self.keyspace) && reads.next().is_some() {
            if !self.can_record_evictions(true) {
                return Err(Fault::NO_MEMORY);
            }
            let mut names = Vec::new();
            self.read_pages(&mut |space| load_due(space, position).map(|due| names = due))?;
            for key in &names {
                self.keyspace.keys(db).expire_due(key, usize::MAX);
                // The record must not stay due, even if the key had nothing to remove.
                self.keyspace.take_key(db, key);
            }
            self.settle_changes();
        }
        self.unload_excess();
        Ok(())
    }

    /// The position of a table that has work for a tick.
    fn table_for_upkeep(&self) -> Option<usize> {
        if !self.keyspace.has_pages() || self.persist.log.has_failed() {
            return None;
        }
        if self.keyspace.stored.limit() == 0 {
            return self.keyspace.page_tables().next().map(|(position, _)| position);
        }
        self.keyspace.untidy_page_table().filter(|_| self.may_move_out() || self.residency.has_store_failed())
    }

    /// When [`Engine::keep_up_pages`] has work to do.
    pub(in crate::engine) fn next_page_upkeep(&self) -> Option<i64> {
        self.table_for_upkeep().map(|_| self.residency.pages_retry_at.max(self.keyspace.now() + 1))
    }

    /// Tidies a few page tables, or without `maxstorage` empties them.
    pub(in crate::engine) fn keep_up_pages(&mut self) {
        for _ in 0..TABLES_PER_TICK {
            let is_due = self.keyspace.now() >= self.residency.pages_retry_at;
            let Some(position) = self.table_for_upkeep().filter(|_| is_due) else { return };
            if self.keyspace.stored.limit() == 0
                && let Err(fault) = self.load_table(position, true)
            {
                return self.pause_upkeep(&fault);
            }
            self.tidy_pages(position);
        }
    }

    /// Loads a segment of database 0, and some of its paged keys in these slots. Returns false if there are none.
    pub(in crate::engine) fn load_to_delete(&mut self, segment: usize, slots: &SlotSet) -> Result<bool, Fault> {
        let mut has_paged = false;
        self.load_segment(segment)?;
        if self.keyspace.has_pages() {
            self.read_pages(&mut |space| load_slots(space, segment, slots).map(|is_found| has_paged = is_found))?;
        }
        Ok(has_paged)
    }

    /// Loads all keys of a page table. If they `become_resident`, that is logged.
    pub(in crate::engine) fn load_table(&mut self, position: usize, become_resident: bool) -> Result<(), Fault> {
        let mut page = 0;
        self.load_segment(position)?;
        loop {
            let mut names = Vec::new();
            self.read_pages(&mut |space| load_where(space, position, u16::MAX, &mut page).map(|found| names = found))?;
            if names.is_empty() {
                return Ok(());
            }
            if become_resident {
                names.iter().try_for_each(|key| self.make_resident(position / SEGMENTS, key))?;
            }
        }
    }
}
