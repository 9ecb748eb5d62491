//! Evicts keys when the stored data exceeds `maxstorage`, or when the store is full before that. Only keys that count towards
//! the limit are evicted, because no other key would free any of it.

use crate::engine::Engine;
use crate::engine::memory::{Cause, Choice, MAX_BULK};
use crate::keyspace::{Counts, SEGMENTS, Victims};
use crate::rdb::pages::{Victim, load_victims, release_dead_pages};

/// Eviction gives up after this many samples of pages without a result.
const MAX_FUTILE_SAMPLES: usize = 16;

/// A command evicts this many keys from pages even if the excess has not grown. They take about three reads of pages.
const MIN_PAGED_BATCH: usize = 32;

impl Engine {
    /// Evicts a batch of keys because the stored values exceed `maxstorage`. Returns false if none can be evicted.
    ///
    /// Evicting paged keys is slow, even for their values, so a command only keeps the excess from growing, and then reduces it
    /// by a short batch.
    #[cold]
    pub(in crate::engine) fn make_room_in_storage(&mut self, is_for_write: bool) -> bool {
        if self.expiry.may_defer() {
            self.remove_expired(&|engine| engine.keyspace.stored.is_full());
        }
        self.expire_paged();
        if !self.may_evict_now() {
            return !self.keyspace.stored.is_full() || self.evicts() || self.replication.leaves_eviction();
        }
        let tolerated = self.residency.storage_excess.take().unwrap_or(u64::MAX).min(self.keyspace.stored.excess());
        for evicted in 0..MAX_BULK {
            let stored = &self.keyspace.stored;
            let keys_count = stored.counted_key_bytes() > 0;
            let reads_pages = keys_count || stored.paged().values > 0;
            let has_done_share = reads_pages && evicted >= MIN_PAGED_BATCH && stored.excess() <= tolerated;
            if !stored.is_full() || has_done_share || !self.can_record_evictions(false) {
                break;
            }
            // The search may load every chunk and find nothing, so a read leaves it to the next write.
            if !is_for_write && !self.has_stored_candidates() {
                break;
            }
            if !self.evict_stored(if keys_count { Victims::StoredOrPaged } else { Victims::Stored }) {
                return false;
            }
        }
        let stored = &self.keyspace.stored;
        self.residency.storage_excess = stored.is_full().then(|| stored.excess().min(tolerated));
        true
    }

    /// Evicts one key. Returns false if there is none, loaded or not.
    pub(super) fn evict_stored(&mut self, victims: Victims) -> bool {
        let stored = &self.keyspace.stored;
        let has_resident_references = stored.ledger().is_some_and(|ledger| ledger.live > stored.paged().value_bytes);
        // If any paged key will do, the search for a few references among small keys is not worth loading every chunk.
        if has_resident_references && victims != Victims::StoredOrPaged {
            self.load_stored_candidates();
        }
        // A page is a random sample, which lasts for several evictions. With one draw less than in memory, the hit ratio
        // of a loop over too many keys matches that of keys in memory (`npm run bench -- paged-hits`).
        let wanted = self.keyspace.samples_per_eviction().saturating_sub(1).max(1);
        while self.residency.paged_candidates < wanted && self.sample_page(&mut Victim::Best(victims)).is_some() {}
        self.residency.paged_candidates = self.residency.paged_candidates.saturating_sub(wanted);
        let mut samples = 0..MAX_FUTILE_SAMPLES;
        while self.evict(Cause::Storage(victims), Choice::One) == 0 {
            if !samples.any(|_| self.sample_page(&mut Victim::Best(victims)).is_some()) && !self.load_stored_sample() {
                return false;
            }
        }
        self.settle_changes();
        true
    }

    /// Evicts all keys of a random page, and releases it. A full store has no space to rewrite a page without its coldest keys.
    pub(super) fn evict_page(&mut self) -> bool {
        let mut names = Vec::new();
        let found = (0..MAX_FUTILE_SAMPLES).find_map(|_| self.sample_page(&mut Victim::WholePage(&mut names)));
        let Some(position) = found else { return false };
        for key in &names {
            self.evict(Cause::Storage(Victims::StoredOrPaged), Choice::Named(position / SEGMENTS, key));
        }
        let is_released = release_dead_pages(&mut self.keyspace, position).is_ok();
        self.settle_changes();
        is_released
    }

    /// Loads victims from a random page, and returns the position of its segment.
    fn sample_page(&mut self, wanted: &mut Victim) -> Option<usize> {
        self.keyspace.has_pages().then_some(())?;
        let needs = (wanted.needs_value(), self.keyspace.policy().volatile_only);
        let position = self.keyspace.draw_page_table(&|_, counts: &Counts| match needs {
            (true, true) => counts.volatile_values,
            (true, false) => counts.values,
            (false, true) => counts.volatile,
            (false, false) => counts.keys,
        })?;
        self.load_segment(position).ok()?;
        let mut count = 0;
        self.read_pages(&mut |space| load_victims(space, position, wanted).map(|seen| count = seen)).ok()?;
        self.residency.paged_candidates += match wanted {
            // A sample in memory also spends draws on the recent keys, which are resident here. More accuracy than that
            // would cost reads, and hits in loops.
            Victim::Best(Victims::StoredOrPaged) => {
                let paged = u64::from(self.keyspace.stored.paged().keys.max(1));
                count.max((count as u64 * self.keyspace.key_count() as u64 / paged) as usize)
            }
            Victim::Best(_) => count,
            Victim::WholePage(_) => 0,
        };
        (count > 0).then_some(position)
    }
}
