//! The state of loading and unloading that belongs to no key. The keyspace records where each key and value is.

use crate::engine::Engine;
use crate::memory::{Mover, Relocate};
use crate::rdb::{Decoder, Input};

/// Milliseconds until the background work on pages continues after a failure.
const PAGES_RETRY_MS: i64 = 10_000;

/// Milliseconds without moving values out, after the store has failed.
const RETRY_MS: i64 = 1000;

/// Whether `now` is within `duration` milliseconds after an event. The clock may have been set back.
pub(super) fn is_within(event: Option<i64>, duration: i64, now: i64) -> bool {
    event.is_some_and(|at| (at..at + duration).contains(&now))
}

/// The progress of searches and background work, and the buffers of the value that is being loaded.
#[derive(Default)]
pub struct Residency {
    /// Whether eviction has already loaded a random chunk, as a sample of the keyspace.
    pub(super) has_sample: bool,
    /// The keys for which commands have loaded a chunk. They are in use, so they are no sample of the keyspace.
    pub(super) requested_keys: u64,
    /// The keys with stored values that eviction has loaded as candidates, and has not used up.
    pub(super) stored_candidates: u64,
    /// Expiration loads no chunk before this time, because one failed to load.
    pub(super) expiry_retry_at: i64,
    /// The same for the background work on pages.
    pub(super) pages_retry_at: i64,
    /// The position at which the expiration of paged keys continues.
    pub(super) next_due_table: usize,
    /// The paged keys that eviction has sampled, and has not used up.
    pub(super) paged_candidates: usize,
    /// The excess over `maxstorage` that the last eviction has left to later commands.
    pub(super) storage_excess: Option<u64>,
    /// No sweep of the stored values begins before this time.
    pub(super) next_sweep: i64,
    /// The last value's ID when an overdue sweep began. One that fails is not repeated before another value is stored.
    pub(super) overdue_at_id: u64,
    /// The value that is being read from the store, while the heap is compacted for it.
    pub(super) decoder: Decoder,
    /// The bytes of a stored value that wait for that decoder.
    pub(super) input: Input,
    /// When a search last found no cold value to move out.
    pub(super) search_failed_at: Option<i64>,
    /// The lowest size of the data since then.
    pub(super) bytes_at_search: usize,
    /// The position of the running snapshot, if the last search for keys to merge into pages found none.
    pub(super) merge_failed_at: Option<(u64, usize)>,
    /// When a value could last not be moved to the store.
    pub(super) store_failed_at: Option<i64>,
    /// The keys of the chunks that were loaded in search of values to move out, and had none.
    pub(super) searched_in_vain: u64,
    /// The steps on roots that the last writes have paid for.
    pub(super) extra_steps: usize,
}

impl Relocate for Residency {
    fn relocate(&mut self, mover: &mut Mover) {
        self.decoder.relocate(mover);
        self.input.relocate(mover);
    }
}

impl Residency {
    pub(super) fn pause_page_upkeep(&mut self, now: i64) {
        self.pages_retry_at = now + PAGES_RETRY_MS;
    }

    /// Ends the pause that follows a failure of the store, because a command would otherwise be refused.
    pub(super) fn retry_store(&mut self) {
        self.store_failed_at = None;
    }

    /// Whether the store has refused a value since [`Residency::retry_store`].
    pub fn has_store_failed(&self) -> bool {
        self.store_failed_at.is_some()
    }

    /// Lends a recovery's decoder to the heap's compaction, or takes it back.
    pub(in crate::engine) fn swap_decoder(&mut self, decoder: &mut Decoder) {
        std::mem::swap(&mut self.decoder, decoder);
    }
}

impl Engine {
    /// Asserts, in test builds, what holds between any two commands.
    #[inline(always)]
    pub(in crate::engine) fn assert_residency(&self) {
        let Engine { keyspace, memory, persist, .. } = self;
        debug_assert!(keyspace.keys_in_use().is_empty(), "only a running command keeps values from moving out");
        debug_assert!(!keyspace.has_wanted_keys(), "a command's undeclared keys end with it");
        debug_assert!(keyspace.taken_keys().is_empty(), "a key that has left its page is logged with that change");
        debug_assert!(keyspace.changes.unfolded.is_empty(), "a handler's splices are logged ahead of its effects");
        debug_assert_eq!(
            memory.unloaded,
            persist.on_demand.as_ref().map_or(0, |state| state.unloaded_size()),
            "unloaded chunks count towards maxmemory"
        );
    }

    /// The effects of a change must be logged before its result, or a replay would apply them twice.
    pub(in crate::engine) fn may_move_out(&self) -> bool {
        self.keyspace.changes.is_recorded() && self.keyspace.taken_keys().is_empty() && self.is_store_writable()
    }

    pub(in crate::engine) fn is_store_writable(&self) -> bool {
        let is_open = self.persist.is_attached() && !self.persist.log.has_failed() && !self.keyspace.replays;
        self.keyspace.stored.limit() > 0
            && (is_open || self.keyspace.stored.is_staging())
            && !is_within(self.residency.store_failed_at, RETRY_MS, self.keyspace.now())
    }

    /// Pauses moving data out, because the store has refused some.
    pub(in crate::engine) fn note_store_failure(&mut self) {
        self.residency.store_failed_at = Some(self.keyspace.now());
        self.persist.awaits_space = self.keyspace.stored.disk().is_some_and(|disk| disk.store.lacks_space());
        self.memory.is_store_full = self.persist.awaits_space;
    }
}
