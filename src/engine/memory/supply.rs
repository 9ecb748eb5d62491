//! Checks whether a [`Need`], the allocations that must fit at the same time, fits now. Writes must also leave a *margin*
//! free for replies, deletions and snapshots.

use super::room::LARGE;
use super::state::Memory;
use crate::commands::{Room, Size};
use crate::engine::replication::Replication;
use crate::engine::storage::effects::EffectStream;
use crate::keyspace::Keyspace;
use crate::memory::{
    NAME_COPIES, Need, RESERVE, UNCHECKED, Usage, after_probe, held_list, is_margin_waived, largest_element,
    note_later_need, note_shortage, promise, promised, reset_largest_element,
};
use crate::persist::Persistence;
use crate::resp::Fault;

/// Writes leave a part of memory free for replies, deletions and snapshots. These are its bounds.
const MIN_MARGIN: usize = 2 * RESERVE;
const MAX_MARGIN: usize = 16 << 20;

/// The smallest memory limit, most of which the engine itself takes.
const MIN_LIMIT: usize = 1 << 20;

/// Bytes that a word of an effect takes beyond its own, as a separate allocation and in the list of words.
const WORD_BLOCK: usize = 16;
const WORD_SLOT: usize = size_of::<Box<[u8]>>();

/// The sizes of the largest element and of the longest name. O(all elements).
fn measure_largest(space: &Keyspace) -> (usize, usize) {
    let entries = (0..space.databases()).flat_map(|db| space.database(db).iter());
    entries.fold((0, space.library_bytes()), |(element, name), entry| {
        (element.max(entry.largest_element()), name.max(entry.key().len()))
    })
}

impl Memory {
    fn base_margin(&self, usage: Usage) -> usize {
        let base = (usage.limit / 32).clamp(MIN_MARGIN, MAX_MARGIN).min(usage.limit / 16);
        // Loading a store takes buffers of the same size at any limit.
        let for_loading = if self.has_store { RESERVE.min(usage.limit.saturating_sub(MIN_LIMIT) / 4) } else { 0 };
        base.max(for_loading)
    }

    /// The memory that a write must leave free. It includes room for a copy of the largest element.
    fn margin(&self, need: &Need, usage: Usage, largest: usize) -> usize {
        let base = self.base_margin(usage);
        let for_element = if largest > base / 4 { largest + largest / 8 } else { 0 };
        let base = if need.halves_margin { base / 2 } else { base };
        // The element is copied only after the request has been freed, so both can use the same memory.
        let released = self.pinned.len() + self.running.held.input + self.running.held.queue + need.released;
        let margin =
            base + for_element.saturating_sub(if need.stored > 0 && released > RESERVE { released } else { 0 });
        if need.halves_margin || self.room_for_values() == 0 {
            return margin;
        }
        // The room for loading values also holds the temporary memory of this write, and the values that are loaded.
        let loaded = self.working_set.bytes().saturating_add(need.loaded);
        let temporary =
            if need.stored > LARGE { need.total().saturating_add(need.spare).saturating_add(released) } else { 0 };
        margin + self.room_for_values().saturating_sub(loaded).saturating_sub(temporary).saturating_sub(need.returning)
    }

    /// Gives up a value of the working set, unless the margin would only grow by as much. Returns whether it did.
    pub(in crate::engine) fn shrink_working_set(&mut self, need: &Need) -> bool {
        let bytes = self.working_set.bytes();
        let is_within_margin = !need.halves_margin
            && (1..=LARGE).contains(&need.stored)
            && bytes <= self.room_for_values()
            && self.free_bytes() > need.total().saturating_add(RESERVE);
        bytes > 0 && !is_within_margin && self.working_set.release_one()
    }

    /// The free memory that a need requires, if the largest element of any collection has `largest` bytes.
    fn required(&self, need: &Need, usage: Usage, largest: usize) -> usize {
        let bare = need.total().saturating_add(need.spare);
        if need.stored == 0 {
            return bare;
        }
        let largest = largest.max(need.largest_element);
        let required = bare.saturating_add(self.margin(need, usage, largest));
        // A write that leaves the data at the floor needs no more, because the whole working space is free afterwards.
        let Some(levels) = self.running.findings.levels.filter(|levels| largest <= levels.max_item()) else {
            return required;
        };
        let at_floor = levels.free_at_floor().saturating_add(need.added()).saturating_sub(levels.slack());
        required.min(at_floor.max(bare.saturating_add(self.base_margin(usage) / 2)))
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
        usage.used.saturating_sub(self.pinned.len() + self.running.held.input + self.idle_request.len())
    }

    /// Notes whether the largest element may be gone. Every write calls this, before new data can take its place.
    pub(in crate::engine) fn watch_largest_element(&mut self, usage: Usage) {
        let used = self.used_without_requests(usage);
        self.most_used = self.most_used.max(used);
        self.may_have_shrunk |=
            used + largest_element() / 2 < self.most_used || largest_element() > self.measured_element;
    }

    /// Whether eviction would remove every other key for the stored value, and then the value itself.
    pub(in crate::engine) fn exceeds_maxmemory(&self, need: &Need) -> bool {
        (1..need.stored).contains(&self.limit)
    }

    /// The error for a need that was not met, which names the limit that is in its way.
    pub(in crate::engine) fn refusal_of(&self, need: &Need) -> Fault {
        if self.has_policy && self.exceeds_maxmemory(need) {
            return Fault::OVER_MAXMEMORY;
        }
        Fault::NO_MEMORY
    }

    /// Whether a need would not fit even if there were no data, so that nothing should be unloaded for it.
    pub(in crate::engine) fn exceeds_capacity(&self, need: &Need) -> bool {
        let Some(usage) = self.usage() else { return false };
        let lasting = self.startup + self.pinned.len() + self.running.held.input + self.running.held.queue;
        need.total().saturating_add(need.spare) > usage.free() + usage.used.saturating_sub(lasting)
    }

    /// The free memory beyond what a need requires.
    pub(in crate::engine) fn surplus(&self, need: &Need) -> usize {
        self.usage().map_or(0, |usage| usage.free().saturating_sub(self.required(need, usage, largest_element())))
    }

    /// How many more bytes must be free for a need and `extra`.
    pub(in crate::engine) fn lacking(&mut self, keyspace: &Keyspace, need: &Need, extra: usize) -> usize {
        let Some(usage) = self.usage() else { return 0 };
        let lacking = |memory: &Memory, largest| {
            memory.required(need, usage, largest).saturating_add(extra).saturating_sub(usage.free())
        };
        // The largest element is measured again only if it is in the way, and enough was freed for it to be gone.
        self.watch_largest_element(usage);
        let is_stale = self.may_have_shrunk && largest_element() > 0 && !keyspace.has_garbage();
        if is_stale && lacking(self, largest_element()) > lacking(self, 0) {
            let (element, name) = measure_largest(keyspace);
            reset_largest_element(element, name);
            (self.most_used, self.may_have_shrunk) = (self.used_without_requests(usage), false);
            self.measured_element = largest_element();
        }
        lacking(self, largest_element())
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
    /// The size of the command's arguments.
    pub(in crate::engine) request_bytes: usize,
    /// The command has not been admitted, and only runs to state its need.
    pub(in crate::engine) is_measuring: bool,
}

impl Supply<'_> {
    /// Whether a log, a replica or the host receives the effects of writes.
    fn is_logged(&self) -> bool {
        self.persist.log.is_on() || self.replication.writes() || self.effects.has_host()
    }

    /// Adds effects, of which only some words are copied before they reach the log and the replication stream.
    pub(in crate::engine) fn add_logged(&self, need: &mut Need, [copied, uncopied]: [Size; 2]) {
        if copied.count > 0 {
            self.add_effects(need, copied);
        }
        if uncopied.count > 0 && self.is_logged() {
            need.effect_bytes += uncopied.as_effects();
        }
    }

    /// The least working space in which a write runs, whatever room the log and the replication stream have by then.
    pub(in crate::engine) fn least_working_space(&self, need: &Need) -> usize {
        let buffers = usize::from(self.persist.log.is_on()) + usize::from(self.replication.writes());
        let margin = self.memory.usage().map_or(0, |usage| self.memory.base_margin(usage) / 2);
        need.total() + buffers * need.effect_bytes + margin
    }

    /// A handler's need, with the memory that it must leave free.
    pub(in crate::engine) fn with_margins(&self, need: &Need) -> Need {
        let mut need = need.clone();
        if self.is_repeated || is_margin_waived() {
            (need.stored, need.spare) = (0, 0);
        }
        if need.stored > 0 && self.is_logged() && need.existing == 0 {
            // A replay has another layout, in which a large block needs more free memory to find a place.
            // It has that for a copy of the request, because it writes no log.
            let largest = need.pieces().next().unwrap_or(0).max(held_list()).saturating_sub(self.request_bytes);
            need.spare = need.spare.max(if largest > RESERVE { largest } else { 0 });
        }
        need
    }

    /// Adds the growth of the log and of the replication stream, and the memory that a checkpoint is about to free.
    pub(in crate::engine) fn with_buffers(&mut self, need: &Need) -> Need {
        let (mut all, bytes) = (need.clone(), need.effect_bytes);
        self.persist.begin_frame_for(bytes);
        let log = self.persist.log.buffer.as_ref().map_or(0, |log| log.growth(bytes));
        let stream = self.replication.stream_growth(bytes);
        if bytes > 0 && log.max(stream) > 0 {
            all.piece(log).piece(stream).piece(RESERVE / 2);
        }
        all.returning = self.returning_bytes();
        all
    }

    /// See [`Need::returning`].
    fn returning_bytes(&self) -> usize {
        if self.memory.room_for_values() == 0 {
            return 0;
        }
        let buffers = self.persist.snapshots.heap_bytes();
        let state = self.persist.on_demand.as_ref().filter(|_| buffers > 0);
        buffers + state.map_or(0, |state| state.journal.heap_bytes())
    }

    pub(in crate::engine) fn grow_buffers(&mut self, bytes: usize) -> bool {
        bytes == 0 || self.persist.is_room_in_log(bytes) && self.replication.is_room_in_stream(bytes)
    }

    /// Whether a need can be allocated now. If so, the log and the replication stream have room for its effects.
    pub(in crate::engine) fn has(&mut self, need: &Need) -> bool {
        let Some(usage) = self.memory.usage() else { return need.fits() };
        let returning = self.returning_bytes();
        if returning > need.returning {
            let mut need = need.clone();
            need.returning = returning;
            return self.has(&need);
        }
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
        let is_too_large =
            self.memory.has_policy && self.memory.exceeds_maxmemory(&need) || self.memory.may_be_oversized(&need);
        if !is_too_large && !self.is_measuring && self.has(&need) {
            promise(promised().max(need.total()));
            return Ok(());
        }
        // The value that is being built may have the largest element, and is about to be dropped.
        need.largest_element = if largest_element() <= need.stored { largest_element() } else { 0 };
        let fault = self.memory.refusal_of(&need);
        note_shortage(need, self.used());
        Err(fault)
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
