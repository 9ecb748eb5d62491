//! Provides memory when the heap is near `memoryLimit`. It first frees memory that holds no data, then evicts as far as
//! the rule allows, and compacts the heap. Eviction cannot be undone, so it starts only if it can suffice.

use super::offload::{Goal, Search};
use crate::engine::Engine;
use crate::engine::clients::session::Session;
use crate::engine::command::table::Command;
use crate::engine::memory::Cause;
use crate::engine::memory::LARGE;
use crate::engine::memory::{BULK_BYTES, Choice, MAX_BULK};
use crate::engine::memory::{Effort, UNWIELDY, relies_on_reserve};
use crate::engine::memory::{GARBAGE_BATCH, MAX_SPILL};
use crate::keyspace::{Entry, Keyspace, SEGMENTS, STORES_VALUES};
use crate::memory::{Mover, Need, RESERVE, UNCHECKED, push_sparing};
use crate::rdb::StoredError;
use crate::resp::Args;
use crate::structures::parts::PartStore;
use std::ops::Range;

/// Eviction gives up if its log records and events leave less than this fraction of the evicted memory free.
const MIN_YIELD_SHARE: usize = 4;

/// A read of the store fails after this many shortages in a row.
const MAX_SHORTAGES: usize = 3;

type StoredRead<'a> = &'a mut dyn FnMut(&mut Engine, &mut usize) -> Result<(), StoredError>;

/// The purpose of a need, which decides the keys that may be evicted for it.
#[derive(Clone, Copy)]
pub(in crate::engine) struct Eviction<'a> {
    pub(in crate::engine) cause: Option<Cause>,
    /// The command whose keys are spared.
    pub(in crate::engine) command: Option<(Command, Args<'a>)>,
    /// The keys that it writes are not spared. Otherwise a key that has filled the memory could never be written again.
    pub(in crate::engine) includes_written: bool,
    /// The database and the key whose value it discards. If that is large, it goes first.
    pub(in crate::engine) replaced: Option<(usize, &'a [u8])>,
}

impl<'a> Eviction<'a> {
    pub(in crate::engine) const NONE: Self =
        Eviction { cause: None, command: None, includes_written: false, replaced: None };
    pub(in crate::engine) const TEMPORARY: Self = Eviction { cause: Some(Cause::Temporary), ..Self::NONE };

    /// For the temporary needs of a command.
    pub(in crate::engine) fn sparing(command: Command, args: Args<'a>) -> Self {
        Eviction { command: Some((command, args)), ..Self::TEMPORARY }
    }

    /// The same for a validated write that adds `bytes` of data.
    pub(in crate::engine) fn adding(self, bytes: usize) -> Self {
        Eviction { cause: self.cause.map(|cause| if bytes > 0 { Cause::Write(bytes) } else { cause }), ..self }
    }

    /// Protects the spared keys and those with the hashes in `also`, and no others, from eviction.
    pub(in crate::engine) fn apply(self, keyspace: &mut Keyspace, also: &[u64]) {
        let mut keys = Vec::new();
        also.iter().for_each(|&hash| _ = push_sparing(&mut keys, hash));
        if let Some((command, args)) = self.command {
            command.spec.visit_keys(args, &mut |index, usage| {
                if let Some(key) = args.get(index).filter(|_| !self.includes_written || usage.starts_with("RO")) {
                    // Without memory for the list, further keys may be evicted like any others.
                    _ = push_sparing(&mut keys, keyspace.hash_of(key));
                }
            });
        }
        keyspace.spare(keys);
    }
}

/// The blocks of more than `bytes` that these entries have.
fn blocks_above(bytes: usize, entries: &mut dyn Iterator<Item = &Entry>) -> Vec<Range<usize>> {
    let mut blocks = Vec::new();
    for entry in entries {
        entry.visit_large_blocks(&mut |block| blocks.extend((block.len() > bytes).then_some(block)));
    }
    blocks
}

/// Whether the events of an eviction may have filled a session's output.
fn is_large_receiver(session: &Session) -> bool {
    (session.receives_pushes() || session.killed) && session.out.capacity() > UNCHECKED
}

impl Engine {
    /// Makes a need fit, if that is possible, and returns whether it does.
    #[cold]
    pub(in crate::engine) fn provide(&mut self, need: &Need, eviction: Eviction) -> bool {
        let log = self.persist.log.buffer.as_ref();
        if need.effect_bytes > 0 && log.is_some_and(|log| log.growth(need.effect_bytes) > 0) {
            // A new buffer is smaller than a copy of the full one.
            self.persist.end_frame();
            self.persist.discard_unestablished_log();
        }
        if self.expiry.may_defer() && eviction.cause.is_some() {
            self.remove_loaded_expired(&|_| true);
        }
        if !self.memory.is_metered() {
            return false;
        }
        let cause = eviction.cause.filter(|_| self.may_evict_now());
        if need.effect_bytes > LARGE && cause.is_some() && !self.effects.is_in_unit() && self.memory.surplus(need) == 0
        {
            // The deletions would take some of the room that these buffers have, which would then have to grow after all.
            self.release_room_for_effects();
        }
        let all = self.supply().with_buffers(need);
        self.memory.last_missed = all.total();
        if self.evicts() && self.memory.exceeds_maxmemory(need) || self.memory.exceeds_capacity(&all) {
            return false;
        }
        let is_large = all.total() > self.memory.hard_limit() / UNWIELDY;
        // The largest element can also be replaced by other data of its size. A large eviction is worth a measurement.
        self.memory.may_have_shrunk |= is_large;
        // The idle buffer divides the heap. Finding a new place for it is slow, so it stays if a small eviction will do.
        let has_idle_buffer = !self.memory.idle_request.is_empty();
        if has_idle_buffer && (is_large || cause.is_none_or(|cause| self.allowance(cause).bytes < all.total())) {
            self.memory.idle_request = Vec::new();
        }
        eviction.apply(&mut self.keyspace, self.scripts.keys_in_use());
        let fits = self.make_fit(need, cause, eviction.replaced)
            || self.keyspace.trim_strings() && self.make_fit(need, None, None)
            || self.loading.is_recovering() && self.keyspace.pack_sorted_sets() && self.make_fit(need, None, None)
            || self.restart_snapshots_for(&all, eviction) && self.make_fit(need, None, None)
            || self.discard_snapshot_for(&all) && self.make_fit(need, None, None)
            || self.close_slow_readers_for(need);
        self.keyspace.spare(Vec::new());
        fits
    }

    /// Makes `bytes` of contiguous memory available if possible, and returns whether it succeeded.
    #[cold]
    pub fn make_piece(&mut self, bytes: usize) -> bool {
        self.provide_piece(bytes, true)
    }

    /// Like [`Engine::make_piece`], but the caller chooses whether keys may be evicted.
    #[cold]
    pub(in crate::engine) fn provide_piece(&mut self, bytes: usize, may_evict: bool) -> bool {
        let eviction = if may_evict { Eviction::TEMPORARY } else { Eviction::NONE };
        // Data that only just fits leaves less spare memory than usual, so the second attempt asks for none.
        self.provide(Need::default().piece(bytes.saturating_add(RESERVE / 2)), eviction)
            || self.provide(Need::default().piece(bytes.max(UNCHECKED + 1)), Eviction::NONE)
    }

    /// Runs a read of pages or of a value, and repeats it after providing the memory that it has lacked. The read gets the
    /// number of its shortages so far, which it resets when it makes progress.
    pub(super) fn read_with_room(&mut self, eviction: Eviction, read: StoredRead) -> Result<(), StoredError> {
        let mut shortages = 0;
        loop {
            let needed = match read(self, &mut shortages) {
                Err(StoredError::NoMemory(needed)) => needed,
                result => return result,
            };
            shortages += 1;
            self.residency.retry_store();
            if shortages > MAX_SHORTAGES || !self.provide_for_read(needed, eviction) {
                return Err(StoredError::NoMemory(needed));
            }
        }
    }

    /// Provides the memory that a transfer's step has lacked for reading a part, which can have a huge element. Returns whether
    /// to repeat that step, and counts its `shortages`.
    #[inline(always)]
    pub fn provide_for_part(&mut self, shortages: &mut usize) -> bool {
        let lacked = self.keyspace.stored.part_store().map_or(0, PartStore::take_lacked);
        *shortages += 1;
        let margin = *shortages * RESERVE;
        if lacked == 0 || *shortages > MAX_SHORTAGES {
            return false;
        }
        // Its buffer and its contents need not be adjacent, and each takes at most a third.
        let third = lacked / 3 + margin;
        // The step's own allocations can land in the cleared piece, so each further attempt clears a larger one.
        let whole = lacked.saturating_add(margin - RESERVE);
        self.provide_for_values(Need::default().piece(whole).piece(RESERVE), Eviction::NONE)
            || self.provide_for_values(Need::default().piece(third).piece(third).piece(third), Eviction::NONE)
    }

    fn provide_for_read(&mut self, bytes: usize, eviction: Eviction) -> bool {
        if self.provide_for_values(Need::default().piece(bytes), eviction) {
            return true;
        }
        self.keyspace.tracker.held() > 0 && self.restart_snapshots()
    }

    /// Provides the memory for loading stored values. Growth has left room for them, but the buffers of a checkpoint that
    /// waits for the store can occupy it. An oversized value then gives way, if that frees enough.
    pub(super) fn provide_for_values(&mut self, need: &Need, eviction: Eviction) -> bool {
        if self.provide(need, eviction) {
            return true;
        }
        let lacking = self.memory.lacking(&self.keyspace, need, 0);
        let has_moved = self.may_move_out() && self.move_out_oversized(lacking);
        has_moved && self.provide(need, eviction)
    }

    /// Frees the room that admission has reserved in the log and in the replication stream.
    pub(super) fn release_room_for_effects(&mut self) {
        self.persist.log.buffer.iter_mut().for_each(|log| log.release_room());
        self.replication.release_room_in_stream();
    }

    /// Gives the allocator its reserve back, if that is used up. Returns whether it has the reserve.
    pub(in crate::engine) fn restore_reserve(&mut self, eviction: Eviction) -> bool {
        if self.memory.is_exhausted() {
            self.provide(Need::default().piece(RESERVE + RESERVE / 4), eviction);
        }
        !self.memory.is_exhausted()
    }

    /// The same for a need that is refused without the reserve, so a checkpoint gives way as it would to the need itself.
    pub(in crate::engine) fn restore_reserve_for(&mut self, need: &Need, eviction: Eviction) {
        if self.restore_reserve(eviction) {
            return;
        }
        if self.discard_snapshot_for(need) {
            self.restore_reserve(eviction);
        }
    }

    /// Restarts the snapshots if a need lacks the memory of their copies. Returns whether it did.
    fn restart_snapshots_for(&mut self, need: &Need, eviction: Eviction) -> bool {
        let held = self.keyspace.tracker.held();
        let is_required = eviction.cause.is_some() || need.stored > 0 || need.effect_bytes > 0;
        if held <= UNCHECKED || !is_required {
            return false;
        }
        // Removing an expired key frees nothing while a snapshot copies it.
        let has_expired = self.expiry.may_defer()
            && eviction.cause.is_some()
            && self.keyspace.next_expiry().is_some_and(|at| at <= self.keyspace.now());
        let would_help = has_expired || self.memory.lacking(&self.keyspace, need, 0) <= held;
        let has_restarted = would_help && self.restart_snapshots();
        if has_restarted && has_expired {
            self.remove_loaded_expired(&|_| true);
        }
        has_restarted
    }

    /// With `maxstorage`, full memory is no reason to refuse a write or to load no value, so a checkpoint gives way. After two
    /// such attempts, the checkpoint is written in one step. Returns whether any memory was freed.
    fn discard_snapshot_for(&mut self, need: &Need) -> bool {
        let is_for_data =
            need.stored > 0 || self.memory.running.held.partial_value > 0 || !self.keyspace.keys_in_use().is_empty();
        if !STORES_VALUES || self.memory.storage_limit == 0 || !is_for_data {
            return false;
        }
        let held = self.persist.snapshots.heap_bytes() + self.keyspace.tracker.held();
        if self.memory.lacking(&self.keyspace, need, 0) > held {
            return false;
        }
        let has_restarted = self.persist.snapshots.position().is_some() && self.restart_snapshots();
        self.persist.snapshots.discard_if_lost(&self.keyspace) || has_restarted
    }

    /// Closes clients that have left output unread, largest first, if that makes a need fit. Returns whether it does.
    /// Otherwise they could block all writes while each stays below its own limit.
    fn close_slow_readers_for(&mut self, without_buffers: &Need) -> bool {
        loop {
            let need = self.supply().with_buffers(without_buffers);
            let slow = self.sessions.iter().filter(|(_, session)| session.is_slow_reader());
            let held: usize = slow.map(|(_, session)| session.buffer_bytes()).sum();
            if held == 0 || self.memory.lacking(&self.keyspace, &need, 0) > held {
                return false;
            }
            self.close_largest(Session::is_slow_reader);
            if self.make_fit(without_buffers, None, None) {
                return true;
            }
        }
    }

    /// Frees memory and compacts, in turns. Each turn frees more `extra` memory, because some holes are too small for the
    /// blocks that compaction moves.
    fn make_fit(&mut self, without_buffers: &Need, mut cause: Option<Cause>, replaced: Option<(usize, &[u8])>) -> bool {
        let usual_extra = self.levels(false).usual_extra(cause.unwrap_or(Cause::Temporary));
        // If even the most thorough compaction fails with that much, the need still lacks contiguous memory.
        let max_extra = usual_extra.saturating_add(without_buffers.total());
        let mut has_evicted = false;
        let mut extra = 0;
        loop {
            let need = self.supply().with_buffers(without_buffers);
            let mut is_last = !self.release_until(&need, extra);
            if is_last && !has_evicted {
                cause = cause.filter(|&cause| self.could_provide(&need, cause));
            }
            if let Some(cause) = cause.filter(|_| is_last) {
                // A snapshot would copy the evicted keys, and its copies may be all that keeps the holes apart.
                let is_first = !std::mem::replace(&mut has_evicted, true);
                if self.keyspace.give_up_cuts() || is_first && self.evict_obstacle(&need, cause, replaced) {
                    has_evicted = false;
                    extra = 0;
                    continue;
                }
                is_last = !self.evict_until(&need, extra.min(max_extra), cause) || extra >= max_extra;
            }
            // Eviction has added to the buffers.
            let need = self.supply().with_buffers(without_buffers);
            let is_free = self.memory.lacking(&self.keyspace, &need, 0) == 0;
            if is_free && relies_on_reserve(&need) {
                return true;
            }
            let surplus = self.memory.surplus(&need);
            let can_evict_more = !is_last && cause.is_some_and(|cause| self.allowance(cause).bytes > RESERVE);
            let is_loading = self.loading.is_recovering() || self.replication.is_loading_snapshot();
            let effort = if can_evict_more && surplus.max(extra) < usual_extra {
                Effort::ClearWindows
            } else if has_evicted || is_loading || self.keyspace.is_repeated() {
                Effort::Exhaustive
            } else {
                Effort::MergeHoles
            };
            if is_free && self.compact(&need, effort) {
                return true;
            }
            if is_last {
                return false;
            }
            let next = extra.max(surplus).saturating_add((surplus / 2).max(need.total() / 8).max(RESERVE / 2));
            extra = if effort == Effort::ClearWindows { next.min(usual_extra) } else { next };
        }
    }

    fn compact(&mut self, need: &Need, effort: Effort) -> bool {
        // Garbage cannot move, and freeing it is much faster than compaction.
        while self.keyspace.has_garbage() && !need.probe(0, &mut |_| false) {
            self.keyspace.free_some(MAX_BULK * GARBAGE_BATCH);
        }
        self.with_owners(|memory, owners| {
            if memory.free_bytes() > RESERVE && !Mover::can_start() {
                // All holes are tiny. Once the reserve is back, the rest of this piece is a hole to work with.
                memory.compact_with_reserve(Need::default().piece(RESERVE + UNCHECKED), owners);
            }
            let was_exhausted = memory.is_exhausted();
            // Reading the usage refills the allocator's reserve, which can take the place that was just cleared.
            memory.compact_for(need, owners, effort)
                && (!was_exhausted || memory.is_exhausted() || memory.compact_for(need, owners, effort))
        })
    }

    /// The size above which a block may find no place, if a need has such a block.
    fn unwieldy_size(&self, need: &Need) -> Option<usize> {
        Some(self.memory.hard_limit() / UNWIELDY).filter(|&size| need.pieces().next().is_some_and(|piece| piece > size))
    }

    /// Whether the eviction that the rule allows would make a need fit.
    pub(in crate::engine) fn could_provide(&mut self, need: &Need, cause: Cause) -> bool {
        let allowance = self.allowance(cause);
        let lacking = self.memory.lacking(&self.keyspace, need, need.total() / 32);
        let lacking = lacking.saturating_sub(self.keyspace.tracker.held()).max(1);
        if lacking > allowance.bytes || !self.keyspace.can_reclaim(lacking, allowance.max_key) {
            return false;
        }
        let Some(size) = self.unwieldy_size(need) else { return true };
        let fixed = blocks_above(size, &mut self.keyspace.survivors(allowance.max_key));
        self.keyspace.give_up_cuts();
        self.with_owners(|memory, owners| memory.fits_between_fixed(need, owners, &fixed))
    }

    /// Evicts a key that is too large to move, if it is being `replaced` or the need has no room beside it. Small keys must
    /// not be evicted in vain ahead of it. Returns whether there was one. O(all blocks).
    fn evict_obstacle(&mut self, need: &Need, cause: Cause, replaced: Option<(usize, &[u8])>) -> bool {
        let Some(size) = self.unwieldy_size(need).filter(|_| self.can_record_evictions(false)) else { return false };
        if replaced.is_some() && self.evict_and_record(cause, Choice::Large(size, replaced)) {
            return true;
        }
        let large = blocks_above(size, &mut self.keyspace.evictable().map(|(_, entry)| entry));
        let lacking = self.memory.lacking(&self.keyspace, need, need.total() / 2);
        let held: usize = large.iter().map(Range::len).sum();
        let has_room_beside = held == 0
            || self.keyspace.can_reclaim(held.saturating_add(lacking), usize::MAX)
                && self.with_owners(|memory, owners| memory.fits_between_fixed(need, owners, &large));
        !has_room_beside && self.evict_and_record(cause, Choice::Large(size, None))
    }

    /// Frees garbage, and with a `search` unloads values, until `incoming` bytes fit below `maxmemory`. Returns the excess.
    #[cold]
    pub(in crate::engine) fn release_for(&mut self, incoming: usize, search: Option<Search>) -> usize {
        while self.excess_after(incoming) > 0 && self.keyspace.free_some(MAX_BULK) {}
        while self.excess_after(incoming) > 0 && search.is_some_and(|search| self.shed(Goal::LessData, search)) {}
        self.excess_after(incoming)
    }

    /// Frees garbage and unloads values until the free memory exceeds a need by `extra`. Returns whether it does.
    fn release_until(&mut self, need: &Need, extra: usize) -> bool {
        // The keys of a master's snapshot are not in the keyspace yet, so a measurement would miss their values.
        let may_shrink_margin = need.stored > 0 && !need.halves_margin && !self.replication.is_loading_snapshot();
        while self.memory.lacking(&self.keyspace, need, extra) > 0 {
            if self.keyspace.has_garbage() {
                self.keyspace.free_some(GARBAGE_BATCH);
                continue;
            }
            let precedes_unit = self.precedes_unit();
            let has_released = may_shrink_margin && self.memory.shrink_room_for_values(&self.keyspace)
                || self.shed(Goal::FreeMemory, if self.evicts() { Search::Sample } else { Search::All })
                || self.memory.shrink_working_set(need);
            if !has_released {
                self.memory.running.findings.levels =
                    (need.stored > 0 && self.evicts()).then(|| self.levels_for(Cause::Temporary));
                return self.memory.lacking(&self.keyspace, need, extra) == 0;
            }
            self.record_removals(precedes_unit);
        }
        true
    }

    /// The same with eviction.
    fn evict_until(&mut self, need: &Need, extra: usize, cause: Cause) -> bool {
        let was_pending = self.pending_effect_bytes();
        let was_output = self.sessions.buffer_bytes();
        let was_free = self.memory.free_bytes();
        let before = self.levels(false);
        while !self.release_until(need, extra) {
            let evicted = before.data.saturating_sub(self.levels(false).data);
            let freed = self.memory.free_bytes().saturating_sub(was_free);
            if evicted.saturating_sub(before.slack()) / MIN_YIELD_SHARE > freed {
                if self.sessions.buffer_bytes() > was_output + freed && self.close_largest(is_large_receiver) {
                    continue;
                }
                return false;
            }
            let lacking = self.memory.lacking(&self.keyspace, need, extra);
            // Bulk eviction ranks the keys within each segment, which means nothing if a segment has only a few.
            let is_bulk = lacking > BULK_BYTES && self.keyspace.eviction_candidates() > 4 * SEGMENTS;
            let has_evicted = self.can_record_evictions(self.pending_effect_bytes() > was_pending + UNCHECKED)
                && (is_bulk && self.evict_and_record(cause, Choice::Many(lacking, MAX_BULK))
                    || self.evict_and_record(cause, Choice::One));
            if !has_evicted {
                return false;
            }
        }
        true
    }

    /// If a script or a transaction has not written yet, evictions need not be part of it.
    fn precedes_unit(&self) -> bool {
        self.effects.is_between_effects() && !self.shared.is_enabled()
    }

    fn record_removals(&mut self, precedes_unit: bool) {
        self.settle_changes();
        if precedes_unit {
            self.effects.cut_unit(&mut self.persist, &mut self.replication);
        }
    }

    /// Evicts, and moves the records of that out of the engine's memory if possible. Returns whether it has evicted.
    fn evict_and_record(&mut self, cause: Cause, choice: Choice) -> bool {
        let precedes_unit = self.precedes_unit();
        let has_evicted = self.evict(cause, choice) > 0;
        self.record_removals(precedes_unit);
        if self.effects.is_between_effects() {
            if let Some(spill) = self.memory.spill {
                self.persist.spill_log(spill, MAX_SPILL.min(self.memory.hard_limit() / 2));
            }
            if self.replication.only_feeds_backlog(&self.sessions, self.memory.free_bytes()) {
                self.feed_followers();
            }
        }
        has_evicted
    }

    /// Closes the candidate with the largest buffers, and frees them. Returns whether there was one.
    fn close_largest(&mut self, is_candidate: fn(&Session) -> bool) -> bool {
        let candidates = self.sessions.iter().filter(|(_, session)| is_candidate(session));
        let Some((id, _)) = candidates.max_by_key(|(_, session)| session.buffer_bytes()) else { return false };
        self.metrics.stats.output_limit_closed += 1;
        self.kill(id);
        self.sessions.get_mut(id).into_iter().for_each(|session| drop(session.take_output()));
        self.sessions.note_buffers(id);
        true
    }
}
