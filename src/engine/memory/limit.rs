//! Tracks memory usage, and enforces `maxmemory` with an admission check before each command.
//!
//! Before a command runs, keys are evicted to remove the excess, but only for one time slice, whose length is set by
//! `maxmemory-eviction-tenacity`. Ticks and later commands do the rest. As in Redis, a command may therefore run while
//! memory is over the limit. Once the excess is larger than [`SLACK`] allows, each command first evicts as much as the
//! previous one added, however long that takes.
//!
//! Only data counts towards the limit, not the buffers of requests, replies and logs. The keys that a large write
//! displaces are therefore evicted after it has succeeded. It may exceed the limit by more ([`LARGE_WRITE_SLACK`]). In
//! a series of such writes, each evicts keys in proportion to its size ([`BYTES_PER_EVICTION`]), so that they share the
//! work.
//!
//! `supply.rs` enforces the other limit, `memoryLimit`.

use super::buffers::pending_effect_bytes;
use super::offload::{offloader, Search};
use super::piece::Moves;
use super::room::{copies_of_request, is_large, LARGE};
use super::supply::Eviction;
use super::working_set::WorkingSet;
use crate::commands::spec::{flags, marks};
use crate::engine::table::Command;
use crate::engine::{EffectStream, Engine, Metrics, Replication, SessionId, Sessions};
use crate::keyspace::{Handle, Keyspace, STORES_VALUES};
use crate::memory::{CompactableHeap, Usage, UNCHECKED};
use crate::persist::{Persistence, Spill};
use crate::resp::{Args, Fault};
use std::ops::Range;

/// Usage may exceed `maxmemory` by a sixteenth, which keeps the latency of small commands low.
const SLACK: usize = 16;

/// Large writes may exceed `maxmemory` by a quarter, if the heap has room. Evicting the small keys that such a write
/// displaces takes far longer than the write, so it is left to later slices.
const LARGE_WRITE_SLACK: usize = 4;

/// A large write may exceed `maxmemory` in that way only if this multiple of its size is free.
const FREE_FACTOR: usize = 2;

/// While memory is over the limit, a large command evicts up to one key for this many bytes of its arguments,
/// beyond its slice.
const BYTES_PER_EVICTION: usize = 400;

/// Steps in a slice at the default `maxmemory-eviction-tenacity`. After as many, keys are evicted in bulk.
const DEFAULT_SLICE: usize = 500;

/// The least excess, in bytes, that is evicted in bulk once sampling has not been enough.
const MIN_BULK: usize = 16 << 10;

/// The maximum number of keys that are evicted before their effects and events are sent, which bounds the memory for
/// those.
pub(in crate::engine) const MAX_BULK: usize = 1024;

/// Above this many bytes, keys are evicted in bulk rather than one at a time.
pub(super) const BULK_BYTES: usize = 256 << 10;

/// The memory that buffers keep between commands.
const ORDINARY_BUFFERS: usize = 320 << 10;

/// Examining this many keys, beyond the usual sample, counts as one more step of eviction.
const KEYS_PER_STEP: usize = 32;

/// The number of lazily freed items that are released at a time while making room.
const GARBAGE_BATCH: usize = 64;

/// The memory limits of an engine, its source of usage data, and the state of eviction and compaction.
#[derive(Debug)]
pub struct Memory {
    source: Option<fn() -> Usage>,
    /// Bytes in use at startup.
    pub(super) startup: usize,
    /// `maxmemory` in bytes; 0 for none.
    pub(super) limit: usize,
    /// An estimate of the memory that the unloaded keys will take, which counts towards the limit. 0 if all are loaded.
    pub(in crate::engine) unloaded: usize,
    /// Steps of one slice of eviction, from `maxmemory-eviction-tenacity`.
    slice: usize,
    /// The last slice was not enough, so ticks continue to evict.
    evicting: bool,
    /// The excess that is tolerated for now. Lowering the limit or a large write raises it, and each slice lowers it to
    /// the remaining excess.
    tolerated_excess: usize,
    /// The capacity of the buffers that are taken out of a session while its commands run.
    pub(in crate::engine) input_in_use: usize,
    pub(in crate::engine) output_in_use: usize,
    /// The memory of the running transaction's commands.
    pub(in crate::engine) queue_in_use: usize,
    host_buffers: usize,
    /// The count of changes when memory was last found within its limit, or `None` while a write is admitted.
    settled_changes: Option<u64>,
    /// The size of the request that is being admitted.
    admitting: usize,
    /// The number of commands that had run before the last large one.
    last_large: u64,
    /// When memory went over the limit (microseconds since 1970), and the total microseconds of earlier such periods.
    over_since: Option<i64>,
    over_before: i64,
    /// Whether there is a store, from which the data must later be loaded within the same memory limit.
    pub(in crate::engine) has_store: bool,
    /// `maxstorage`, or 0.
    pub(in crate::engine) storage_limit: u64,
    /// The settings have allowed long compact encodings at some time, so such values may exist.
    pub(super) has_long_forms: bool,
    /// The heap that holds the data, and the counters of its compaction.
    pub(in crate::engine) ground: Option<&'static dyn CompactableHeap>,
    pub(super) moves: Moves,
    /// Holds the log outside the engine's memory during a long eviction.
    pub(super) spill: Option<&'static dyn Spill>,
    /// The addresses of the host's request buffer.
    pub(super) pinned: Range<usize>,
    /// The host's buffer for large requests, while none is running.
    pub(super) idle_request: Vec<u8>,
    /// The free bytes and the requested bytes when compaction last failed.
    pub(super) failed_compaction: Option<(usize, usize)>,
    /// The peak usage since the largest element was measured, and whether that element may be gone.
    pub(super) most_used: usize,
    pub(super) may_have_shrunk: bool,
    /// The size of the largest element at that measurement.
    pub(super) measured_element: usize,
    /// The key whose value needed the most room for loading, at the last measurement.
    pub(super) largest_value: Option<Handle>,
    /// While a command is admitted again, the memory of the stored values that were loaded for it.
    pub(in crate::engine) just_loaded: usize,
    /// When a search last found no cold value to move out.
    pub(super) search_failed_at: i64,
    /// The lowest size of the data since then.
    pub(super) bytes_at_search: usize,
    pub(super) last_missed: usize,
    /// The largest piece that compaction has provided since it last failed.
    pub(super) proven_piece: usize,
    /// The buffer size and the total size of an incomplete request that has been found worth evicting for.
    pub(super) receiving: (usize, usize),
    /// The size of the smallest need that did not fit despite eviction. It is reset once a need of that size fits.
    pub(super) unplaced: usize,
    /// How many short snapshot parts remain before compaction is tried again for a long one. With many keys, a failed
    /// compaction is slow.
    pub(super) short_parts: u8,
    /// The free memory when [`Memory::compact_with_reserve`] last failed.
    pub(super) free_at_last_failure: Option<usize>,
    /// The next command lacks memory, and only runs to find out how much.
    pub(in crate::engine) is_measuring: bool,
    /// When a value could last not be moved to the store.
    pub(super) store_failed_at: i64,
    pub(super) working_set: WorkingSet,
    /// The keys of the chunks that were loaded in search of values to move out, and had none.
    pub(in crate::engine) searched_in_vain: u64,
}

/// The result of an attempt to get below `maxmemory`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::engine) enum Room {
    /// Memory is within the limit, or eviction is paused.
    Enough,
    /// Memory is over the limit, and eviction continues.
    Soon,
    /// Memory is over the limit, and no key can be evicted.
    None,
}

impl Default for Memory {
    fn default() -> Self {
        Memory {
            source: None,
            startup: 0,
            limit: 0,
            unloaded: 0,
            slice: DEFAULT_SLICE,
            evicting: false,
            tolerated_excess: 0,
            input_in_use: 0,
            queue_in_use: 0,
            output_in_use: 0,
            host_buffers: 0,
            settled_changes: None,
            admitting: 0,
            last_large: 0,
            over_since: None,
            over_before: 0,
            has_store: false,
            storage_limit: 0,
            has_long_forms: false,
            ground: None,
            spill: None,
            moves: Moves::default(),
            pinned: 0..0,
            idle_request: Vec::new(),
            failed_compaction: None,
            most_used: 0,
            may_have_shrunk: true,
            measured_element: 0,
            largest_value: None,
            just_loaded: 0,
            search_failed_at: i64::MIN,
            bytes_at_search: 0,
            last_missed: 0,
            proven_piece: 0,
            receiving: (0, 0),
            unplaced: usize::MAX,
            short_parts: 0,
            free_at_last_failure: None,
            is_measuring: false,
            store_failed_at: i64::MIN,
            working_set: WorkingSet::default(),
            searched_in_vain: 0,
        }
    }
}

impl Memory {
    /// A fast check for whether a command can skip the full admission check.
    #[cfg_attr(feature = "fast-paths", inline(always))]
    pub(crate) fn suffices(&self, command: &Command, args: Args) -> bool {
        match self.source {
            Some(_) if is_large(args) => false,
            Some(source) if self.limit > 0 || command.needs.any => {
                let usage = source();
                let within = usage.used + self.unloaded <= self.limit || self.limit == 0;
                let may_end = || if self.has_long_forms { usage.is_tight() } else { usage.is_close() };
                within && !(usage.exhausted || self.over_since.is_some() || command.needs.any && may_end())
            }
            _ => true,
        }
    }

    /// By how many bytes memory is over the limit, if `incoming` bytes are added.
    #[inline]
    pub(super) fn excess(&self, not_counted: usize, incoming: usize) -> usize {
        let Some(source) = self.source.filter(|_| self.limit > 0) else { return 0 };
        (source().used + self.unloaded).saturating_add(incoming).saturating_sub(self.limit).saturating_sub(not_counted)
    }

    /// The memory of the buffers that the running command's request and earlier replies are in.
    fn buffers_in_use(&self) -> usize {
        let request = (self.pinned.len() + self.input_in_use).max(self.admitting);
        request + self.idle_request.len() + self.output_in_use + self.host_buffers
    }

    /// Records the memory of the host's buffers for replies and for the positions of arguments.
    #[inline]
    pub fn set_host_buffers(&mut self, bytes: usize) {
        self.host_buffers = bytes;
    }

    /// Records the size of input that the host has copied outside its request buffer. Like any request, it then does
    /// not count towards `maxmemory`. The host calls this only while no session is processing input.
    pub fn set_host_input(&mut self, bytes: usize) {
        self.input_in_use = bytes;
    }

    /// Gives the engine a place for log frames that its own memory cannot hold.
    pub fn set_spill(&mut self, spill: &'static dyn Spill) {
        self.spill = Some(spill);
    }

    /// Whether the allocator has used up its reserve.
    fn is_exhausted(&self) -> bool {
        self.source.is_some_and(|source| source().exhausted)
    }

    /// The number of blocks that compaction has moved, and the number of its failed attempts.
    pub(in crate::engine) fn moves(&self) -> (u64, u64) {
        (self.moves.blocks, self.moves.misses)
    }

    /// The current and the total time over the limit, in milliseconds.
    pub(in crate::engine) fn time_over(&self, now_us: i64) -> (i64, i64) {
        let now = self.over_since.map_or(0, |since| now_us - since);
        (now / 1000, (now + self.over_before) / 1000)
    }

    /// The allocator's usage, if the host reports it.
    #[inline]
    pub fn usage(&self) -> Option<Usage> {
        self.source.map(|source| source())
    }

    /// The function that reports the allocator's usage, if the host has provided one.
    pub(crate) fn source(&self) -> Option<fn() -> Usage> {
        self.source
    }

    /// Whether usage is known, and so limits can be enforced.
    #[inline(always)]
    pub(crate) fn is_metered(&self) -> bool {
        self.source.is_some()
    }

    /// `maxmemory` in bytes, or 0 for no limit.
    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// The total size of the last need that the engine tried to provide, for reporting a lack of memory.
    pub(crate) fn last_missed(&self) -> usize {
        self.last_missed
    }

    /// Sets `maxmemory-eviction-tenacity`, from 0 to 100. Redis converts it to a time: 50 µs per unit up to 10, and 15%
    /// more for each further unit. This counts steps of about a microsecond instead, so that eviction is deterministic.
    pub(crate) fn set_tenacity(&mut self, tenacity: usize) {
        let mut steps = 50 * tenacity.min(10);
        for _ in 10..tenacity {
            steps += steps * 15 / 100;
        }
        self.slice = if tenacity >= 100 { usize::MAX } else { steps };
    }

    /// Whether eviction must continue at the next tick.
    pub(crate) fn is_evicting(&self) -> bool {
        self.evicting
    }

    /// The excess that may be left to later commands and ticks.
    fn tolerated(&self) -> usize {
        self.tolerated_excess.max(self.limit / SLACK)
    }

    /// Tolerates a temporary excess of the size of a large write, if a multiple of that size is free.
    fn lend(&mut self, size: usize) {
        if self.free_bytes() > FREE_FACTOR * size {
            let lent = (self.tolerated_excess + size).min(self.limit / LARGE_WRITE_SLACK);
            self.tolerated_excess = lent.max(self.tolerated_excess);
        }
    }

    /// The size of the data, including the keys that have not been loaded.
    pub fn data_bytes(&self) -> usize {
        self.usage().map_or(0, |usage| usage.used).saturating_add(self.unloaded)
    }

    /// Sets or removes the function that reports the allocator's usage. Without it, INFO and MEMORY omit some fields
    /// and `maxmemory` is not enforced. Call it on a new engine, because the current usage is recorded as startup
    /// memory.
    pub fn set_source(&mut self, keyspace: &mut Keyspace, persist: &mut Persistence, source: Option<fn() -> Usage>) {
        self.source = source;
        keyspace.garbage_limit.source = source;
        persist.usage = source;
        self.startup = self.usage().map_or(0, |usage| usage.used);
    }

    /// Prepares for a write of `size` bytes, which will add to the excess. Returns how many keys to evict in bulk.
    #[cold]
    fn prepare_large_write(&mut self, metrics: &Metrics, size: usize) -> usize {
        // Where large commands are rare, the slices of the commands between them keep up.
        let gap = metrics.stats.commands.saturating_sub(self.last_large);
        let in_slices = usize::try_from(gap).unwrap_or(usize::MAX).saturating_mul(self.slice / 2);
        self.tolerated_excess = self.tolerated_excess.min((self.limit / LARGE_WRITE_SLACK).saturating_sub(size));
        (size / BYTES_PER_EVICTION).saturating_sub(in_slices)
    }

    /// Bytes that do not count towards `maxmemory`. Eviction would add to some: effects, the log, the copies for snapshots
    /// and the output for replicas. The others are temporary: requests, replies and the values of scripts.
    /// The state of many clients and the working set of stored values have bounds of their own.
    pub(super) fn not_counted(
        &self,
        keyspace: &Keyspace,
        persist: &Persistence,
        replication: &Replication,
        effects: &EffectStream,
        sessions: &Sessions,
        (script_bytes, client_bytes): (usize, usize),
    ) -> usize {
        let journal = persist.on_demand.as_ref().map_or(0, |state| state.journal.heap_bytes());
        let records = journal + keyspace.eviction.log.heap_bytes() + keyspace.changes.eviction_bytes;
        let copies = keyspace.tracker.held() + replication.follower_bytes(sessions);
        let buffers = self.buffers_in_use() + sessions.buffer_bytes();
        let temporary = [buffers, persist.buffer_bytes(), script_bytes, crate::rdb::compressor_bytes()];
        // After a write, buffers of an ordinary size count, so that `used_memory` stays within the limit.
        // Reads alone never cause eviction through their buffers. Nor does a large request, which may yet be refused.
        let has_written = self.settled_changes != Some(persist.changes);
        let counts_ordinary = has_written && self.input_in_use <= ORDINARY_BUFFERS / 2;
        let temporary: usize = temporary.iter().filter(|&&bytes| !counts_ordinary || bytes > ORDINARY_BUFFERS).sum();
        let bounded = client_bytes.saturating_sub(ORDINARY_BUFFERS) + self.working_set.bytes();
        effects.bytes() + records + copies + temporary + bounded
    }
}

impl Engine {
    /// Returns the bytes by which memory is over the limit, and tracks how long it has been.
    fn excess(&mut self) -> usize {
        let excess = self.excess_after(0);
        let now = self.keyspace.now_us();
        if excess == 0 && self.memory.limit > 0 {
            self.memory.settled_changes = Some(self.persist.changes);
        }
        if excess > 0 {
            self.memory.over_since.get_or_insert(now);
        } else if let Some(since) = self.memory.over_since.take() {
            self.memory.over_before += now - since;
        }
        excess
    }

    /// By how much memory would be over its limit with `incoming` more bytes of data.
    pub(in crate::engine) fn excess_after(&self, incoming: usize) -> usize {
        if self.memory.excess(0, incoming) == 0 || self.replication.leaves_eviction() || self.shared.is_passive() {
            return 0;
        }
        self.memory.excess(self.uncounted_bytes(), incoming)
    }

    fn uncounted_bytes(&self) -> usize {
        let Engine { memory, keyspace, persist, replication, effects, sessions, .. } = self;
        let held = (self.scripts.heap_bytes(), self.clients().bytes());
        memory.not_counted(keyspace, persist, replication, effects, sessions, held)
    }

    /// The memory of the data that a snapshot would contain, loaded or not. It errs on the high side.
    pub(in crate::engine) fn resident_bytes(&self) -> usize {
        if self.keyspace.key_count() == 0 {
            return 0;
        }
        // The sizes of stored values are rounded up by as much as an eighth.
        let cached = self.keyspace.cached_bytes() / 9 * 8;
        let other = self.memory.startup + self.uncounted_bytes() - self.memory.working_set.bytes();
        self.memory.data_bytes().saturating_sub(other + cached)
    }

    /// Whether `incoming` bytes of data fit below `maxmemory`, now or after eviction.
    #[cold]
    fn can_hold(&mut self, incoming: usize) -> bool {
        while self.excess_after(incoming) > 0 && self.keyspace.has_garbage() {
            self.keyspace.free_some(64 * GARBAGE_BATCH);
        }
        while self.excess_after(incoming) > 0 && offloader(self).shed() {}
        let excess = self.excess_after(incoming);
        if excess == 0 || self.pauses.is_active() || self.loading.is_recovering() {
            return true;
        }
        self.keyspace.spare(Vec::new());
        self.eviction().is_enabled() && self.keyspace.can_reclaim(excess.saturating_sub(self.memory.unloaded))
    }

    /// Sets `maxmemory`, in bytes.
    pub(in crate::engine) fn set_memory_limit(&mut self, bytes: usize) {
        self.memory.limit = bytes;
        self.memory.tolerated_excess = self.excess();
        self.memory.evicting = self.memory.tolerated_excess > 0;
    }

    /// The admission check: makes room for a command, and refuses one that needs more memory than can be freed.
    #[inline]
    pub(crate) fn check_memory(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        if self.memory.source.is_none() {
            return Ok(());
        }
        self.load_for_session(id, command, args)?;
        let grows = command.spec.flags & flags::DENYOOM != 0;
        if self.keyspace.stored.is_full() && !self.make_room_in_storage(grows) && grows {
            return Err(Fault::lacking_room(true));
        }
        let queues = self.sessions.get(id).is_some_and(|session| session.transaction.is_some());
        let needs = command.needs.any || command.spec.has(flags::PUBSUB);
        if self.memory.limit > 0 || needs || queues || is_large(args) {
            self.memory.admitting = if args.size() > LARGE { args.size() } else { 0 };
            let is_admitted = self.admit_command(id, command, args, grows);
            self.memory.admitting = 0;
            return is_admitted.then_some(()).ok_or(Fault::NO_MEMORY);
        }
        Ok(())
    }

    fn admit_command(&mut self, id: SessionId, command: Command, args: Args, mut grows: bool) -> bool {
        let queue = self.sessions.get(id).and_then(|session| session.transaction.as_ref());
        let is_queued = queue.is_some() && !command.spec.is_marked(marks::UNQUEUED);
        if is_queued && queue.is_some_and(|queue| queue.is_aborted) && self.eviction().is_enabled() {
            // The command is not stored, so nothing is evicted for it.
            return true;
        }
        let (queued, mut incoming) = (queue.map_or(0, |queue| queue.size()), args.size());
        // EXEC is refused for the commands that it would run.
        let executes = queue.filter(|_| command.spec.name == "exec").map(|queue| {
            let growing = queue.queue.iter().filter(|(command, _)| command.spec.has(flags::DENYOOM));
            incoming = growing.map(|(_, args)| args.size()).sum();
            grows = incoming > 0;
        });
        if grows {
            self.memory.settled_changes = None;
        }
        // Asking what eviction can free for each queued command would take quadratic time.
        let checked = if is_queued && !self.eviction().is_enabled() { queued + incoming } else { incoming };
        if self.expiry.may_defer() {
            self.make_room_from_expired(if grows { checked } else { 0 });
        }
        if grows && checked > LARGE && !self.can_hold(checked) {
            return false;
        }
        let is_large_write = grows && incoming > BULK_BYTES && !is_queued;
        let room = match self.excess() > 0 && !self.loading.is_recovering() {
            true if is_large_write => {
                let bulk_keys = self.memory.prepare_large_write(&self.metrics, incoming);
                self.make_room(bulk_keys)
            }
            true => self.make_room(0),
            false => Room::Enough,
        };
        let room = if room == Room::None && grows { self.search_all_chunks() } else { room };
        let fits = match executes {
            // Memory that is only waiting to be freed is no reason to refuse a write.
            _ if room == Room::None && grows && !(self.keyspace.has_garbage() && self.can_hold(0)) => false,
            Some(()) if !grows => true,
            Some(()) => self.memory.need_to_execute(self.sessions.get(id)).is_none_or(|(mut need, usage, written)| {
                self.supply().add_logged(&mut need, written);
                self.secure(&need, usage, Eviction::Any)
            }),
            None if is_queued => {
                let copies = copies_of_request(&self.effects, &self.persist, &self.replication);
                let need = self.memory.need_to_queue(self.sessions.get(id), command, args, queued, copies);
                need.is_none_or(|(need, usage, eviction)| self.secure(&need, usage, eviction))
            }
            None => self.is_room_for(id, command, args),
        };
        if fits && is_large_write && self.eviction().is_enabled() && self.excess_after(incoming) > 0 {
            self.memory.last_large = self.metrics.stats.commands;
            self.memory.lend(incoming);
            self.memory.evicting = true;
            // The new value must not be among the keys that are evicted to make up for it.
            Eviction::SparingKeys(command, args).apply(&mut self.keyspace, &[]);
        }
        fits
    }

    /// Removes keys whose expiration was deferred, until `incoming` more bytes fit below `maxmemory`.
    fn make_room_from_expired(&mut self, incoming: usize) {
        let lacks_room = |engine: &mut Engine| {
            while engine.excess_after(incoming) > 0 && engine.keyspace.has_garbage() {
                engine.keyspace.free_some(64 * GARBAGE_BATCH);
            }
            engine.excess_after(incoming) > 0
        };
        if self.excess_after(incoming) > 0 {
            self.remove_expired(&lacks_room);
        }
    }

    /// Evicts until memory is within its limit. Unless the excess is urgent, it stops after one slice and `bulk_keys`
    /// further keys.
    #[cold]
    pub(in crate::engine) fn make_room(&mut self, mut bulk_keys: usize) -> Room {
        let mut steps = 0;
        let pending = pending_effect_bytes(&self.sessions, &self.persist, &self.replication);
        let mut excess;
        let room = loop {
            excess = self.excess();
            if excess > 0 && !self.keyspace.has_garbage() && offloader(self).shed_with(Search::Sample) {
                continue;
            }
            // The data must not change during a pause.
            if excess == 0 || self.pauses.is_active() {
                break Room::Enough;
            }
            let cannot_evict = !self.eviction().is_enabled();
            // Values can be moved out again as soon as the host has freed space for them.
            if STORES_VALUES && self.persist.awaits_space && !cannot_evict {
                break Room::Soon;
            }
            // The part of the excess that cannot wait.
            let urgent = excess.saturating_sub(self.memory.tolerated());
            if steps >= self.memory.slice && (cannot_evict || urgent == 0 && bulk_keys == 0) {
                break if cannot_evict { Room::None } else { Room::Soon };
            }
            // Freeing deleted values may be enough, so it comes first.
            if self.keyspace.has_garbage() {
                self.keyspace.free_some(GARBAGE_BATCH);
                steps += GARBAGE_BATCH / 8;
            } else if cannot_evict {
                break Room::None;
            } else if self.memory.is_exhausted() && self.keyspace.give_up_cuts() {
                // Snapshots in progress would copy each evicted key.
                steps += 1;
            } else if pending_effect_bytes(&self.sessions, &self.persist, &self.replication) > pending + UNCHECKED
                && !self.can_record_evictions(true)
            {
                // The rest follows once the log has been written.
                break Room::Soon;
            } else if self
                .loading
                .chunk_for_eviction(&mut self.keyspace, &self.memory, &self.persist, excess)
                .is_none_or(|index| self.load_chunk(index).is_err())
            {
                // Sampling chooses better, and suffices if the values are large. Bulk eviction is faster for small ones.
                if steps >= self.memory.slice.min(DEFAULT_SLICE) {
                    let (bytes, max_keys) = if bulk_keys > 0 { (excess, bulk_keys) } else { (urgent, usize::MAX) };
                    let evicted =
                        if bytes > MIN_BULK { self.keyspace.evict_many(bytes, max_keys.min(MAX_BULK)) } else { 0 };
                    if evicted > 0 {
                        bulk_keys = bulk_keys.saturating_sub(evicted);
                        self.settle_changes();
                        continue;
                    }
                    bulk_keys = 0;
                }
                match self.keyspace.evict_one() {
                    0 if self.keyspace.spares_keys() => self.keyspace.spare(Vec::new()),
                    0 => break Room::None,
                    looked => steps += 1 + looked / KEYS_PER_STEP,
                }
                if self.keyspace.changes.is_batch_full() {
                    self.settle_changes();
                }
            }
        };
        self.memory.evicting = room == Room::Soon;
        if !self.memory.evicting {
            self.keyspace.spare(Vec::new());
        }
        self.memory.tolerated_excess = excess.min(self.memory.tolerated_excess);
        if steps > 0 {
            self.settle_changes();
        }
        room
    }

    /// Evicts for data that grows outside a command's admission check. Returns false if memory is over `maxmemory` and
    /// no key can be evicted, or the same holds for `maxstorage`.
    pub(crate) fn has_room(&mut self) -> bool {
        if self.keyspace.stored.is_full() && !self.make_room_in_storage(true) {
            return false;
        }
        // Within a transaction, its queue and its replies would count as data.
        let session = self.sessions.current().and_then(|client| self.sessions.get(client.session));
        let is_executing = session.and_then(|session| session.transaction.as_ref()).is_some();
        if self.excess() == 0 || is_executing && self.eviction().is_enabled() {
            return true;
        }
        self.make_room(0) != Room::None || self.search_all_chunks() != Room::None
    }

    /// Moves out the values that a sample of the unloaded chunks has missed, because a write would otherwise be refused.
    fn search_all_chunks(&mut self) -> Room {
        while offloader(self).shed_with(Search::All) {
            if self.excess() == 0 {
                return Room::Enough;
            }
        }
        Room::None
    }
}
