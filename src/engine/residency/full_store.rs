//! Frees space when a Durable Object's store is full: by rewriting the snapshot in place, or by evicting the stored
//! values of `maxstorage`. `js/database/store/full-store.ts` has the host's part, and `command/space_check.rs` refuses the writes
//! for which too little can be freed.
//!
//! Both delete data before its replacement is stored, because there is no room for the usual order. The host must therefore
//! make all changes durable in the same transaction, or else roll it back and discard the engine.

use crate::engine::Engine;
use crate::engine::memory::{Cause, Choice, MAX_BULK};
use crate::keyspace::{Ledger, Victims};
use crate::persist::measure_snapshot;
use crate::rdb::pages::compact;

/// A full store frees this fraction of its values beyond what it lacks, so that the next writes fit, including the
/// application's own.
const HEADROOM_SHARE: u64 = 64;

/// The same applies to pages, up to this size, because the log must take the name of each evicted key.
const MAX_PAGE_HEADROOM: u64 = 1 << 20;

/// A rewrite must free this fraction of the space that it replaces. Otherwise every few writes could cause another.
const MIN_GAIN_SHARE: u64 = 9;

/// The space beside a new snapshot in which the next edits of a sorted set can be merged.
const MERGE_ROOM: u64 = 128 << 10;

/// Each round of merges covers this many times as many sorted sets as the last, because it measures and sweeps all data.
const MERGE_GROWTH: usize = 4;

/// The space to free after a write of `bytes` was refused.
fn goal(bytes: u64, ledger: Ledger) -> u64 {
    bytes + ledger.live / HEADROOM_SHARE
}

impl Engine {
    /// Begins a rewrite in place if that frees enough for a refused write of `bytes`. The host must then delete all objects,
    /// which take `object_bytes`, and forget the write in progress.
    ///
    /// If it `is_last_resort`, the object would otherwise restart, so the rewrite need not be cheap or certain to fit.
    pub fn rewrite_in_place(&mut self, bytes: u64, object_bytes: u64, is_last_resort: bool) -> bool {
        let Some(ledger) = self.reclaimable() else { return false };
        let replaced = ledger.orphaned + object_bytes;
        let is_wanted = is_last_resort || self.persist.replaces_all_objects() || {
            let max_snapshot = replaced.checked_sub(goal(bytes, ledger).max(replaced / MIN_GAIN_SHARE));
            self.may_sweep() && max_snapshot.is_some_and(|max_bytes| self.fit_snapshot(max_bytes))
        };
        if !is_wanted || self.is_loading_keyspace() || self.load_all_chunks().is_err() {
            return false;
        }
        self.start_over();
        true
    }

    /// Follows the deletion of all objects, which took `object_bytes`. While their space is free, this rewrites the pages
    /// with the most dead records, until that frees enough for a write of `bytes` and pays for the rewrite.
    ///
    /// Deleting or expiring paged keys first takes space, so a full store could otherwise not shrink. So does removing members
    /// of a sorted set in parts, whose edits are therefore merged until the snapshot fits.
    pub fn compact_pages(&mut self, bytes: u64, object_bytes: u64) {
        let mut wanted = bytes + (object_bytes / MIN_GAIN_SHARE).max(MAX_PAGE_HEADROOM);
        while wanted > 0 {
            let Some((dead_bytes, position)) = self.keyspace.compactable_tables().max() else { break };
            if compact(&mut self.keyspace, position).is_err() {
                break;
            }
            self.record_pages();
            self.keyspace.delete_released_now();
            wanted = wanted.saturating_sub(dead_bytes);
        }
        let mut sets = 1;
        while self.keyspace.stored.may_have_parts() && !self.has_space_for_snapshot() && self.merge_for_storage(sets) {
            // Only a sweep can tell that no copy shares the replaced parts.
            self.start_over();
            sets = sets.saturating_mul(MERGE_GROWTH);
        }
    }

    /// Deletes all unused values, and queues a snapshot for a store without objects.
    fn start_over(&mut self) {
        self.replication.with_position(&mut self.persist, |persist| persist.rewrite_in_place(&mut self.keyspace));
        self.residency.retry_store();
        self.space_check.forget_snapshot_size();
        self.finish();
    }

    fn has_space_for_snapshot(&self) -> bool {
        let bytes = measure_snapshot(&self.keyspace).unwrap_or(self.resident_bytes() as u64);
        self.keyspace.stored.disk().is_none_or(|disk| disk.store.has_space(bytes + bytes / MIN_GAIN_SHARE + MERGE_ROOM))
    }

    /// Whether a snapshot would take at most `max_bytes`.
    ///
    /// If values cannot move out and no stored one can make room, `maxmemory` is about to evict its whole excess. Where a part
    /// of that suffices, this evicts the part, so that the other values can move out after the rewrite.
    fn fit_snapshot(&mut self, max_bytes: u64) -> bool {
        let surplus = |engine: &Engine| (engine.resident_bytes() as u64).saturating_sub(max_bytes);
        let is_stuck = self.persist.awaits_space
            && self.keyspace.stored.ledger().is_some()
            && self.keyspace.stored.live_bytes() == 0;
        let excess = if is_stuck && self.may_evict_now() { self.excess_after(0) as u64 } else { 0 };
        if (1..excess).contains(&surplus(self)) && self.load_all_chunks().is_ok() {
            self.keyspace.free_garbage();
            while surplus(self) > 0 {
                if !self.can_record_evictions(false) || self.evict(Cause::Maxmemory, Choice::One) == 0 {
                    break;
                }
                self.settle_changes();
                self.keyspace.free_garbage();
            }
            self.finish();
        }
        surplus(self) == 0
    }

    /// Deletes and evicts values for a refused write of `bytes`. Returns whether it has changed anything.
    pub fn free_storage(&mut self, bytes: u64) -> bool {
        self.persist.awaits_space = false;
        let Some(ledger) = self.reclaimable().filter(|ledger| ledger.last_id > 0) else { return false };
        let goal = goal(bytes, ledger) + (self.keyspace.stored.paged().bytes / HEADROOM_SHARE).min(MAX_PAGE_HEADROOM);
        let mut freed = self.keyspace.delete_released_now();
        if self.may_sweep() {
            freed += self.keyspace.finish_sweep(crate::rdb::SWEEP_READER);
        }
        // A value that the log reads becomes an orphan, and frees space only with the next sweep or rewrite.
        let has_enough_orphans = |engine: &Engine| engine.keyspace.stored.orphaned_bytes() >= goal;
        let victims = if has_enough_orphans(self) { Victims::Deletable } else { Victims::Stored };
        let mut has_evicted = false;
        for _ in 0..MAX_BULK {
            let is_enough = freed >= goal || victims == Victims::Stored && has_enough_orphans(self);
            if is_enough || !self.may_evict_now() || !self.evict_for_space(victims) {
                break;
            }
            has_evicted = true;
            freed += self.keyspace.delete_released_now();
        }
        if has_enough_orphans(self) {
            self.keyspace.stored.update(|ledger| ledger.needs_sweep = true);
        }
        self.finish();
        if freed == 0 && !has_evicted {
            return false;
        }
        self.residency.retry_store();
        self.persist.log.retry_now();
        true
    }

    /// Evicts a value or a page, whichever kind takes more of the store.
    fn evict_for_space(&mut self, victims: Victims) -> bool {
        let stored = &self.keyspace.stored;
        let prefers_pages = stored.paged().stored_bytes > stored.live_bytes() / 2;
        prefers_pages && self.evict_page() || self.evict_stored(victims) || self.evict_page()
    }

    /// The totals of the stored values, unless a script is unfinished, whose effects cannot be stored yet.
    fn reclaimable(&self) -> Option<Ledger> {
        let is_between_commands = !self.scripts.is_running() && !self.effects.is_in_unit();
        is_between_commands.then(|| self.keyspace.stored.ledger().unwrap_or_default())
    }
}
