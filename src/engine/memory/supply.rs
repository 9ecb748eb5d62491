//! Provides memory when the heap is near its hard limit, `memoryLimit`. A [`Need`] lists the allocations that must fit
//! at the same time. [`Supply`] checks whether they fit now. If not, [`Engine::provide`] frees garbage (deleted values
//! that await lazy freeing), compacts the heap and evicts keys. Writes must also leave a *margin* free for replies,
//! deletions and snapshots.
//!
//! Eviction cannot be undone, so it starts only after a check that the whole need will fit once the evictable keys are
//! gone. It stops as soon as the need fits. If the free memory is too fragmented, it evicts up to a fifth of the limit
//! more, so that compaction can move blocks, and then keys that are too large to move. Those go first if the need
//! has no room beside them.

use super::budget::eviction_budget;
use super::buffers::{effect_length, pending_effect_bytes};
use super::limit::{Memory, BULK_BYTES, MAX_BULK};
use super::offload::offloader;
use super::piece::{needs_compaction, Effort, UNWIELDY};
use super::room::LARGE;
use crate::commands::{Room, Size};
use crate::engine::effects::EffectStream;
use crate::engine::replication::Replication;
use crate::engine::table::Command;
use crate::engine::{Engine, Sessions};
use crate::keyspace::{Class, Keyspace, SEGMENTS};
use crate::memory::{
    after_probe, held_list, is_margin_waived, largest_element, longest_name, note_later_need, note_shortage, promise,
    promised, reset_largest_element, Need, Usage, NAME_COPIES, RESERVE, UNCHECKED,
};
use crate::persist::Persistence;
use crate::resp::{Args, Fault};

/// Items freed between two readings of the free memory.
const GARBAGE_BATCH: usize = 1000;

/// Writes leave a part of memory free for replies, deletions and snapshots. These are its bounds.
const MIN_MARGIN: usize = 2 * RESERVE;
const MAX_MARGIN: usize = 16 << 20;

/// The smallest memory limit, most of which the engine itself takes.
const MIN_LIMIT: usize = 1 << 20;

/// The maximum bytes of the log, or of paused clients' input, that wait outside the engine's memory.
pub(super) const MAX_SPILL: usize = 8 << 20;

/// Bytes of a DEL in the replication stream and of an `evicted` event, beyond the key's name.
const DELETION: usize = 20;
const EVENT: usize = 52;

/// Until this many keys are evicted, a buffer that has just grown says nothing about the cost of their deletions.
const FEW_EVICTIONS: u64 = 64;

/// With more keys than this, a walk over the heap is a noticeable pause.
pub(super) const MANY_KEYS: usize = 16 * SEGMENTS;

/// Bytes that a word of an effect takes beyond its own, as a separate allocation and in the list of words.
const WORD_BLOCK: usize = 16;
const WORD_SLOT: usize = size_of::<Box<[u8]>>();

/// The keys that may be evicted for a need.
#[derive(Clone, Copy)]
pub(in crate::engine) enum Eviction<'a> {
    None,
    Any,
    /// Any, for a command that discards the value of this key in this database. If that is large, it goes first.
    Replacing(usize, &'a [u8]),
    /// All but the keys that this command only reads.
    SparingSources(Command, Args<'a>),
    /// All but the keys whose values this command uses.
    SparingKeys(Command, Args<'a>),
}

impl<'a> Eviction<'a> {
    /// For storing a write's arguments. As with `maxmemory`, the key that is written may itself be evicted. Otherwise a
    /// key that has filled the memory could never be written again.
    pub(super) fn for_write(command: Command, args: Args<'a>) -> Self {
        Eviction::SparingSources(command, args)
    }

    /// Protects the spared keys and those with the hashes in `also`, and no others, from eviction.
    pub(super) fn apply(self, keyspace: &mut Keyspace, also: &[u64]) {
        let mut keys = Vec::new();
        also.iter().for_each(|&hash| _ = crate::memory::push_sparing(&mut keys, hash));
        if let Eviction::SparingSources(command, args) | Eviction::SparingKeys(command, args) = self {
            let spares_written = matches!(self, Eviction::SparingKeys(..));
            command.spec.visit_keys(args, &mut |index, usage| {
                if let Some(key) = args.get(index).filter(|_| spares_written || usage.starts_with("RO")) {
                    // Without memory for the list, further keys may be evicted like any others.
                    _ = crate::memory::push_sparing(&mut keys, keyspace.hash_of(key));
                }
            });
        }
        keyspace.spare(keys);
    }
}

/// The sizes of the largest element and of the longest name. O(all elements).
fn measure_largest(space: &Keyspace) -> (usize, usize) {
    let entries = (0..space.databases()).flat_map(|db| space.database(db).iter());
    entries.fold((0, space.library_bytes()), |(element, name), entry| {
        (element.max(entry.largest_element()), name.max(entry.key().len()))
    })
}

impl Memory {
    /// The memory that a write must leave free. It includes room for a copy of the largest element.
    fn margin(&self, need: &Need, usage: Usage, largest: usize) -> usize {
        let base = (usage.limit / 32).clamp(MIN_MARGIN, MAX_MARGIN).min(usage.limit / 16);
        // Loading a store takes buffers of the same size at any limit.
        let for_loading = if self.has_store { RESERVE.min(usage.limit.saturating_sub(MIN_LIMIT) / 4) } else { 0 };
        let base = base.max(for_loading);
        // A large write makes room for stored values itself, by being moved out. So do values that were loaded.
        let loaded = self.working_set.bytes().saturating_add(self.just_loaded);
        let for_values = self.room_for_values().saturating_sub(need.stored).saturating_sub(loaded);
        // The room that a growing string needs for its copy is free again afterwards.
        let for_copy = if need.is_move { need.spare.saturating_add(need.pieces().next().unwrap_or(0)) } else { 0 };
        let for_values = for_values.saturating_sub(for_copy);
        let share = if need.halves_margin { base / 2 } else { base + for_values };
        let for_element = if largest > base / 4 { largest + largest / 8 } else { 0 };
        // The element is copied only after the request has been freed, so both can use the same memory.
        let released = self.pinned.len() + self.input_in_use + self.queue_in_use + need.released;
        share + for_element.saturating_sub(if need.stored > 0 && released > RESERVE { released } else { 0 })
    }

    /// Gives up a value of the working set, unless the margin would only grow by as much. Returns whether it did.
    fn shrink_working_set(&mut self, need: &Need) -> bool {
        let bytes = self.working_set.bytes();
        let is_within_margin = !need.halves_margin
            && (1..=LARGE).contains(&need.stored)
            && bytes <= self.room_for_values()
            && self.free_bytes() > need.total().saturating_add(RESERVE);
        bytes > 0 && !is_within_margin && self.working_set.release_one()
    }

    /// The free memory that a need requires, if the largest element of any collection has `largest` bytes.
    fn required(&self, need: &Need, usage: Usage, largest: usize) -> usize {
        let margin = if need.stored > 0 { self.margin(need, usage, largest.max(need.largest_element)) } else { 0 };
        need.total().saturating_add(need.spare).saturating_add(margin)
    }

    /// Whether the data that was loaded into `space` leaves as much memory free as a replicated write must.
    pub(in crate::engine) fn leaves_margin(&self, space: &Keyspace) -> bool {
        let Some(usage) = self.usage() else { return true };
        let free = usage.free() + (usage.used - self.used_without_requests(usage));
        let mut need = Need::default();
        need.halves_margin = true;
        // The recorded element may belong to the data that this replaces.
        free >= self.margin(&need, usage, largest_element()) || {
            let (element, name) = measure_largest(space);
            free >= self.margin(&need, usage, element.max(name.saturating_mul(NAME_COPIES)))
        }
    }

    fn used_without_requests(&self, usage: Usage) -> usize {
        usage.used.saturating_sub(self.pinned.len() + self.input_in_use + self.idle_request.len())
    }

    /// Notes whether the largest element may be gone. Every write calls this, before new data can take its place.
    pub(super) fn watch_largest_element(&mut self, usage: Usage) {
        let used = self.used_without_requests(usage);
        self.most_used = self.most_used.max(used);
        self.may_have_shrunk |=
            used + largest_element() / 2 < self.most_used || largest_element() > self.measured_element;
    }

    /// Whether eviction would remove every other key for the stored value, and then the value itself.
    fn exceeds_maxmemory(&self, need: &Need) -> bool {
        (1..need.stored).contains(&self.limit)
    }

    /// The free memory beyond what a need requires.
    fn surplus(&self, need: &Need) -> usize {
        self.usage().map_or(0, |usage| usage.free().saturating_sub(self.required(need, usage, largest_element())))
    }

    /// Whether a need and its request take so much of the heap that evicting for them could empty the database.
    fn is_overwhelming(&self, need: &Need, usage: Usage) -> bool {
        need.total().saturating_add(self.pinned.len() + self.input_in_use) > usage.limit / 10 * 7
    }

    /// How many more bytes must be free for a need and `extra`.
    fn lacking(&mut self, keyspace: &Keyspace, need: &Need, extra: usize) -> usize {
        let (Some(usage), memory) = (self.usage(), self) else { return 0 };
        let lacking = |memory: &Memory, largest| {
            memory.required(need, usage, largest).saturating_add(extra).saturating_sub(usage.free())
        };
        // The largest element is measured again only if it is in the way, and enough was freed for it to be gone.
        memory.watch_largest_element(usage);
        if memory.may_have_shrunk && lacking(memory, largest_element()) > lacking(memory, 0) && !keyspace.has_garbage()
        {
            let (element, name) = measure_largest(keyspace);
            reset_largest_element(element, name);
            (memory.most_used, memory.may_have_shrunk) = (memory.used_without_requests(usage), false);
            memory.measured_element = largest_element();
        }
        lacking(memory, largest_element())
    }
}

/// Checks whether memory is available now. It borrows only the parts of the engine that a command handler does not.
pub(in crate::engine) struct Supply<'e> {
    pub(in crate::engine) memory: &'e Memory,
    pub(in crate::engine) persist: &'e mut Persistence,
    pub(in crate::engine) replication: &'e mut Replication,
    pub(in crate::engine) effects: &'e EffectStream,
    /// The command was accepted before, by this engine or another one.
    pub(in crate::engine) is_repeated: bool,
    /// Whether there is an eviction policy.
    pub(in crate::engine) has_policy: bool,
    /// The command has not been admitted, and only runs to state its need.
    pub(in crate::engine) is_measuring: bool,
}

impl Supply<'_> {
    /// Whether a log, a replica or the host receives the effects of writes.
    fn is_logged(&self) -> bool {
        self.persist.log.is_on() || self.replication.writes() || self.effects.has_host()
    }

    /// Adds effects, of which only some words are copied before they reach the log and the replication stream.
    pub(super) fn add_logged(&self, need: &mut Need, [copied, uncopied]: [Size; 2]) {
        if copied.count > 0 {
            self.add_effects(need, copied);
        }
        if uncopied.count > 0 && self.is_logged() {
            need.effect_bytes += uncopied.as_effects();
        }
    }

    /// A handler's need, with the memory that it must leave free.
    pub(super) fn with_margins(&self, need: &Need) -> Need {
        let mut need = need.clone();
        if self.is_repeated || is_margin_waived() {
            (need.stored, need.spare) = (0, 0);
        }
        if need.stored > 0 && self.is_logged() && !need.is_move {
            // A replay has another layout, in which a large block needs more free memory to find a place.
            let largest = need.pieces().next().unwrap_or(0).max(held_list());
            need.spare = need.spare.max(if largest > RESERVE { largest } else { 0 });
        }
        need
    }

    /// Adds the growth of the log and of the replication stream.
    pub(super) fn with_buffers(&mut self, need: &Need) -> Need {
        let (mut all, bytes) = (need.clone(), need.effect_bytes);
        self.persist.begin_frame_for(bytes);
        let log = self.persist.log.buffer.as_ref().map_or(0, |log| log.growth(bytes));
        let stream = self.replication.stream_growth(bytes);
        if bytes > 0 && log.max(stream) > 0 {
            all.piece(log).piece(stream).piece(RESERVE / 2);
        }
        all
    }

    pub(super) fn grow_buffers(&mut self, bytes: usize) -> bool {
        bytes == 0 || self.persist.is_room_in_log(bytes) && self.replication.is_room_in_stream(bytes)
    }

    /// Whether a need can be allocated now. If so, the log and the replication stream have room for its effects.
    pub(super) fn has(&mut self, need: &Need) -> bool {
        let Some(usage) = self.memory.usage() else { return need.fits() };
        let fits = |need: &Need| {
            let required = self.memory.required(need, usage, largest_element());
            (required <= UNCHECKED || required <= usage.free()) && need.fits()
        };
        let is_available = match need.effect_bytes <= UNCHECKED {
            true => self.grow_buffers(need.effect_bytes) && fits(need),
            // The buffers must not grow by much for a command that is then refused.
            false => fits(&self.with_buffers(need)) && after_probe(|| self.grow_buffers(need.effect_bytes)),
        };
        is_available && self.memory.set_aside(need)
    }
}

impl Room for Supply<'_> {
    fn reserve(&mut self, need: &Need) -> Result<(), Fault> {
        let mut need = self.with_margins(need);
        let is_too_large = self.has_policy && self.memory.exceeds_maxmemory(&need);
        if !is_too_large && !self.is_measuring && self.has(&need) {
            promise(promised().max(need.total()));
            return Ok(());
        }
        // The value that is being built may have the largest element, and is about to be dropped.
        need.largest_element = if largest_element() <= need.stored { largest_element() } else { 0 };
        note_shortage(need, self.used());
        Err(Fault::NO_MEMORY)
    }

    fn expect(&self, need: &Need) {
        note_later_need(self.with_margins(need));
    }

    fn used(&self) -> usize {
        self.memory.usage().map_or(0, |usage| usage.used)
    }

    fn limit(&self) -> usize {
        self.memory.usage().map_or(usize::MAX, |usage| usage.limit)
    }

    fn add_effects(&self, need: &mut Need, size: Size) {
        if self.is_logged() {
            // The command may copy the words. The log and the replication stream have buffers of their own.
            need.piece(WORD_SLOT * size.count).blocks(size.bytes + WORD_BLOCK * size.count, size.longest);
            need.effect_bytes += size.as_effects();
        }
    }
}

/// Whether a large need comes on top of the large requests and replies of other clients. Each of them may be
/// reasonable, but evicting for them all would empty the database.
fn is_crowded(sessions: &Sessions, need: &Need, usage: Usage) -> bool {
    let buffers = sessions.buffer_bytes();
    need.total() > (usage.limit / 64).max(2 * RESERVE)
        && need.total().saturating_add(buffers) > usage.limit / 2
        && buffers - sessions.largest_buffer_bytes() > usage.limit / 16
}

/// Whether a large need and `extra` have no room beside the evictable values that are too large to move. O(all blocks).
fn lacks_room_beside_large_values(engine: &mut Engine, need: &Need, extra: usize) -> bool {
    let unwieldy = engine.memory.usage().map_or(usize::MAX, |usage| usage.limit / UNWIELDY);
    if need.pieces().next().is_none_or(|piece| piece <= unwieldy) {
        return false;
    }
    let mut large = Vec::new();
    for (_, entry) in engine.keyspace.evictable() {
        entry.visit_large_blocks(&mut |block| {
            if block.len() > unwieldy {
                large.push(block);
            }
        });
    }
    let held: usize = large.iter().map(|block| block.len()).sum();
    let lacking = engine.memory.lacking(&engine.keyspace, need, extra);
    held > 0
        && !(engine.keyspace.can_reclaim(held.saturating_add(lacking))
            && engine.with_owners(|memory, owners| memory.fits_between_fixed(need, owners, &large)))
}

impl Engine {
    /// Makes a need fit, if that is possible, and returns whether it does.
    #[cold]
    pub(in crate::engine) fn provide(&mut self, need: &Need, eviction: Eviction) -> bool {
        if need.effect_bytes > 0
            && self.persist.log.buffer.as_ref().is_some_and(|log| log.growth(need.effect_bytes) > 0)
        {
            // A new buffer is smaller than a copy of the full one.
            self.persist.end_frame();
            self.persist.discard_unestablished_log();
        }
        if self.expiry.may_defer() && !matches!(eviction, Eviction::None) {
            self.remove_loaded_expired(&|_| true);
        }
        let eviction = if self.eviction().is_allowed_now() { eviction } else { Eviction::None };
        let may_evict = !matches!(eviction, Eviction::None);
        if need.effect_bytes > LARGE && may_evict && !self.effects.is_in_unit() && self.memory.surplus(need) == 0 {
            // The deletions would take some of the room that these buffers have, which would then have to grow after all.
            self.persist.log.buffer.iter_mut().for_each(|log| log.release_room());
            self.replication.release_room_in_stream();
        }
        let all = self.supply().with_buffers(need);
        self.memory.last_missed = all.total();
        if self.eviction().is_enabled() && self.memory.exceeds_maxmemory(need) {
            return false;
        }
        // The idle buffer divides the heap. Finding a new place for it is slow, so it stays if a small eviction will do.
        let is_large = self.memory.usage().is_some_and(|usage| all.total() > usage.limit / UNWIELDY);
        // The largest element can also be replaced by other data of its size. A large eviction is worth a measurement.
        self.memory.may_have_shrunk |= is_large;
        if is_large || !self.eviction().is_allowed_now() {
            self.memory.idle_request = Vec::new();
        }
        eviction.apply(&mut self.keyspace, self.scripts.keys_in_use());
        let fits = self.make_fit(need, eviction) || {
            // The copies that a snapshot holds cannot move. It starts again if they are all that is in the way of a write.
            let is_write = need.stored > 0 || need.effect_bytes > 0;
            let is_in_the_way = is_write && self.memory.surplus(&all) > 0 && self.keyspace.tracker.held() > UNCHECKED;
            let has_freed = self.keyspace.trim_strings()
                || self.loading.is_recovering() && self.keyspace.pack_sorted_sets()
                || is_in_the_way && self.keyspace.give_up_cuts();
            (has_freed || may_evict) && self.make_fit(need, Eviction::None)
        };
        self.keyspace.spare(Vec::new());
        fits
    }

    fn make_fit(&mut self, without_buffers: &Need, eviction: Eviction) -> bool {
        let Some(usage) = self.memory.usage() else { return false };
        let mut need = self.supply().with_buffers(without_buffers);
        let total = need.total();
        // Compaction needs free memory beyond the need, because some holes are too small for the blocks that it moves.
        let share = if self.memory.is_overwhelming(&need, usage) { 0 } else { total.min(usage.limit / 8) };
        let ample = (share + usage.limit / 16).max(4 * RESERVE);
        // However much is free, some eviction is better than a refusal for fragmentation. But a request that is refused
        // again and again must not evict more each time.
        let has_failed = total >= self.memory.unplaced;
        let (mut extra, max_extra) =
            (0, if has_failed { ample } else { ample.max(self.memory.surplus(&need) + share + RESERVE) });
        let (mut may_evict, mut is_obstructed) = (None, !has_failed);
        let mut replaced = match eviction {
            Eviction::Replacing(db, key) if !has_failed && self.keyspace.find(db, key).is_some() => Some((db, key)),
            _ => None,
        };
        loop {
            if !self.free_until(&need, extra, false) {
                let held = self.keyspace.tracker.held();
                let may_evict = *may_evict.get_or_insert_with(|| self.could_provide(&need, eviction));
                // Eviction would restart a snapshot anyway, and its copies may be all that keeps the holes apart.
                if may_evict && extra > 0 && (self.keyspace.give_up_cuts() || self.keyspace.tracker.held() < held) {
                    extra = 0;
                    continue;
                }
                if may_evict && replaced.is_some() && self.evict_obstacle(&need, replaced.take()) {
                    (need, extra) = (self.supply().with_buffers(without_buffers), 0);
                    continue;
                }
                // Small keys must not be evicted in vain, ahead of a large one that has to go anyway.
                is_obstructed = is_obstructed && may_evict && lacks_room_beside_large_values(self, &need, max_extra);
                if is_obstructed && self.evict_obstacle(&need, None) {
                    (need, extra) = (self.supply().with_buffers(without_buffers), 0);
                    continue;
                }
                let is_reached = may_evict && self.free_until(&need, extra, true);
                if !may_evict || !is_reached && extra == 0 {
                    return false;
                }
                if !is_reached {
                    extra = max_extra;
                }
                // Eviction has added to the buffers.
                need = self.supply().with_buffers(without_buffers);
            }
            // Garbage cannot move, and freeing it is much faster than compaction.
            while self.keyspace.has_garbage() && needs_compaction(&need) {
                self.keyspace.free_some(64 * GARBAGE_BATCH);
            }
            let effort = match eviction {
                Eviction::None
                    if self.loading.is_recovering()
                        || self.replication.is_loading_snapshot()
                        || self.keyspace.is_repeated() =>
                {
                    Effort::Exhaustive
                }
                Eviction::None => Effort::LastResort,
                _ if has_failed && self.memory.surplus(&need) >= max_extra => Effort::LastResort,
                // With less free memory, evicting a few more keys is much faster than merging holes.
                _ if self.memory.surplus(&need) >= ample / 2 => Effort::MergeHoles,
                _ => Effort::ClearWindows,
            };
            let is_compact = self.with_owners(|memory, owners| {
                let is_exhausted = |memory: &Memory| memory.usage().is_some_and(|usage| usage.exhausted);
                let was_exhausted = is_exhausted(memory);
                // Reading the usage refills the allocator's reserve, which can take the place that was just cleared.
                memory.compact_for(&need, owners, effort)
                    && (!was_exhausted || is_exhausted(memory) || memory.compact_for(&need, owners, effort))
            });
            // The effects of eviction may have taken some of the margin.
            if is_compact && (need.stored == 0 || self.memory.lacking(&self.keyspace, &need, 0) == 0) {
                self.memory.unplaced = if has_failed { usize::MAX } else { self.memory.unplaced };
                return true;
            }
            // Another attempt can only succeed with more free memory than this one had.
            let surplus = self.memory.surplus(&need);
            if extra.max(surplus) >= max_extra {
                if may_evict == Some(true) && !has_failed && self.evict_obstacle(&need, None) {
                    need = self.supply().with_buffers(without_buffers);
                    continue;
                }
                if may_evict == Some(true) {
                    self.memory.unplaced = self.memory.unplaced.min(total);
                }
                return false;
            }
            extra = (surplus + (surplus / 2).max(total / 8).max(RESERVE / 2)).min(max_extra);
        }
    }

    /// Evicts a key that is too large to move out of the way of a large need. [`Engine::could_provide`] has counted on
    /// that, but the policy may rank the key last. Returns whether there was one.
    fn evict_obstacle(&mut self, need: &Need, only: Option<(usize, &[u8])>) -> bool {
        let unwieldy = self.memory.usage().map_or(usize::MAX, |usage| usage.limit / UNWIELDY);
        if need.pieces().next().is_none_or(|piece| piece <= unwieldy) || !self.can_record_evictions(false) {
            return false;
        }
        // If a script or a transaction has not written yet, the evictions need not be part of it.
        let precedes_unit = self.effects.is_between_effects() && !self.shared.is_enabled();
        // A snapshot would copy the key.
        self.keyspace.give_up_cuts();
        let has_evicted = self.keyspace.evict_large(unwieldy, only);
        self.settle_changes();
        if precedes_unit {
            self.effects.cut_unit(&mut self.persist, &mut self.replication);
        }
        has_evicted
    }

    /// Whether a need would fit after all evictable keys are gone.
    pub(super) fn could_provide(&mut self, need: &Need, eviction: Eviction) -> bool {
        let Some(usage) = self.memory.usage().filter(|_| !matches!(eviction, Eviction::None)) else { return false };
        if self.memory.exceeds_maxmemory(need) || is_crowded(&self.sessions, need, usage) {
            return false;
        }
        // Writes that outrun an asynchronous store would replace every key with their log, and then fail anyway.
        if need.stored > 0 && self.persist.log_buffer_bytes() > usage.limit / 2 {
            return false;
        }
        let available = usage.free() + self.keyspace.tracker.held();
        if self.memory.required(need, usage, 0).saturating_sub(available) > eviction_budget(self, need) {
            return false;
        }
        if self.memory.is_overwhelming(need, usage) && need.total() > available + usage.limit / 16 {
            return false;
        }
        // A string that needs over half of the heap free in order to grow would displace nearly all other keys.
        let with_spare = need.total().saturating_add(need.spare);
        if need.is_move && with_spare > (usage.limit / 2).max(available + usage.limit / 16) {
            return false;
        }
        // A piece that takes much of the heap often finds no place, even if enough is free.
        let is_unwieldy = need.pieces().next().is_some_and(|piece| piece > usage.limit / 8);
        let slack_share = if is_unwieldy && !need.is_mostly_provided { 3 } else { 6 };
        let is_replicated = self.replication.writes();
        let is_published = self.keyspace.changes.record_events & Class::EVICTED != 0;
        let cost = |key: &[u8]| {
            usize::from(is_replicated) * (key.len() + DELETION) + usize::from(is_published) * (key.len() + EVENT)
        };
        let is_enough = |Engine { keyspace, memory, .. }: &Engine, largest| {
            // The addition is for fragmentation, and for the deletions in the log and in the replication stream.
            let required = memory.required(need, usage, largest).saturating_add(need.total() / slack_share);
            let lacking = required.saturating_sub(available);
            // Deletions and events wait in memory for their receivers. If they get in the way of a small eviction, the
            // next attempt succeeds. A large one must not empty the database in vain.
            (is_replicated || is_published) && keyspace.can_reclaim(lacking.saturating_mul(3))
                || keyspace.can_reclaim_net(lacking, &cost)
        };
        let largest_piece = need.pieces().next().unwrap_or(0);
        // Checking the layout takes a walk over all blocks. In a large heap, an earlier success will do instead.
        let is_proven = largest_piece <= self.memory.proven_piece && self.keyspace.eviction_candidates() > MANY_KEYS;
        let checks_layout = largest_piece > (usage.limit / 32).max(RESERVE) && !is_proven;
        if !checks_layout && is_enough(self, largest_element()) {
            return true;
        }
        let (mut fixed, mut largest) = (Vec::new(), self.keyspace.library_bytes().saturating_mul(NAME_COPIES));
        for entry in self.keyspace.survivors() {
            if largest_element() > 0 {
                largest = largest.max(entry.largest_element()).max(entry.key().len().saturating_mul(NAME_COPIES));
            }
            entry.visit_large_blocks(&mut |block| {
                if block.len() > usage.limit / UNWIELDY {
                    fixed.push(block);
                }
            });
        }
        if !is_enough(self, largest) {
            return false;
        }
        let fits = |engine: &mut Engine| {
            engine.keyspace.free_garbage();
            engine.with_owners(|memory, owners| memory.fits_between_fixed(need, owners, &fixed))
        };
        // The copies that a snapshot holds cannot move.
        !checks_layout || fits(self) || self.keyspace.give_up_cuts() && fits(self)
    }

    /// Frees garbage, and evicts if `evicts`, until the free memory exceeds a need by `extra`. Returns whether it does.
    fn free_until(&mut self, need: &Need, extra: usize, evicts: bool) -> bool {
        let limit = self.memory.usage().map_or(0, |usage| usage.limit);
        let (was_pending, was_lacking) = (
            pending_effect_bytes(&self.sessions, &self.persist, &self.replication),
            self.memory.lacking(&self.keyspace, need, extra),
        );
        // If a script or a transaction has not written yet, the evictions need not be part of it.
        let precedes_unit = self.effects.is_between_effects() && !self.shared.is_enabled();
        let (was_written, mut was_output) =
            (effect_length(&self.persist, &self.replication), self.sessions.buffer_bytes());
        let (mut lacking, was_evicted) = (was_lacking, self.keyspace.stats.evicted);
        // The keys of a master's snapshot are not in the keyspace yet, so a measurement would miss their values.
        let may_shrink_margin = need.stored > 0 && !need.halves_margin && !self.replication.is_loading_snapshot();
        while lacking > 0 {
            let pending = pending_effect_bytes(&self.sessions, &self.persist, &self.replication);
            let recorded = pending.saturating_sub(was_pending);
            // If the log takes back most of what eviction frees, it stops once writing the log would free enough.
            // Buffers grow in steps, so only the bytes that were written to them count.
            let written = recorded.min(effect_length(&self.persist, &self.replication).saturating_sub(was_written));
            let freed = was_lacking.saturating_add(recorded - written).saturating_sub(lacking);
            let is_futile = written > freed.saturating_mul(2).max(UNCHECKED)
                && pending > lacking.max(limit / 32).max(2 * RESERVE)
                && (self.keyspace.stats.evicted - was_evicted >= FEW_EVICTIONS || longest_name() > 0);
            let budget = if evicts { eviction_budget(self, need) } else { 0 };
            let goes_on = match self.keyspace.has_garbage() {
                true => {
                    self.keyspace.free_some(GARBAGE_BATCH);
                    true
                }
                false if may_shrink_margin && self.memory.shrink_room_for_values(&self.keyspace) => true,
                false if offloader(self).shed() || self.memory.shrink_working_set(need) => true,
                false if budget == 0 || is_futile || !self.can_record_evictions(recorded > UNCHECKED) => false,
                // A snapshot would copy the keys that are evicted.
                false if self.keyspace.give_up_cuts() => true,
                // Bulk eviction ranks the keys within each segment, which means nothing if a segment has only a few.
                false if lacking > BULK_BYTES && self.keyspace.eviction_candidates() > 4 * SEGMENTS => {
                    self.keyspace.evict_many(lacking.min(budget), MAX_BULK) > 0 || self.keyspace.evict_one() > 0
                }
                false => self.keyspace.evict_one() > 0,
            };
            self.settle_changes();
            if precedes_unit {
                self.effects.cut_unit(&mut self.persist, &mut self.replication);
            }
            if let Some(spill) = self.memory.spill.filter(|_| evicts && self.effects.is_between_effects()) {
                self.persist.spill_log(spill, MAX_SPILL.min(limit / 2));
            }
            if evicts
                && self.effects.is_between_effects()
                && self.replication.only_feeds_backlog(&self.sessions, self.memory.free_bytes())
            {
                self.feed_followers();
            }
            if !goes_on {
                return false;
            }
            lacking = self.memory.lacking(&self.keyspace, need, extra);
            // The events of tiny keys can take back all that their eviction frees, which would empty the database.
            let output = self.sessions.buffer_bytes().saturating_sub(was_output);
            if lacking > 0 && output > RESERVE.max(was_lacking.saturating_sub(lacking).saturating_mul(8)) {
                self.close_largest_receiver();
                (was_output, lacking) =
                    (self.sessions.buffer_bytes(), self.memory.lacking(&self.keyspace, need, extra));
            }
        }
        true
    }

    /// Closes the subscriber or tracking client with the largest output, and frees that at once.
    #[cold]
    fn close_largest_receiver(&mut self) {
        let receivers = self.sessions.iter().filter(|(_, one)| one.subscribed_bytes > 0 || one.tracks.is_some());
        let Some((id, _)) = receivers.max_by_key(|(_, session)| session.out.capacity()) else { return };
        self.metrics.stats.output_limit_closed += 1;
        self.kill(id);
        self.sessions.get_mut(id).into_iter().for_each(|session| drop(session.take_output()));
        self.sessions.note_buffers(id);
    }
}
