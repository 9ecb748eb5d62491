//! Frees memory for allocations that the check before a command does not cover: requests, replies, the values of
//! scripts, the log and the parts of snapshots.
//!
//! All of these are temporary needs. A *piece* is one contiguous allocation.

use crate::engine::Engine;
use crate::engine::memory::{PartBackoff, SHORT_REPLY};
use crate::engine::residency::Eviction;
use crate::memory::{
    Need, RESERVE, UNCHECKED, buffer_growth, can_allocate_block, grow_buffer, longest_name, reserve_urgently,
};
use crate::rdb::UNIT;
use crate::resp::Fault;

/// An output of more than this size is checked before each command, and grows by at least as much.
const OUTPUT_STEP: usize = 8 * SHORT_REPLY;

/// Whether an output has room for a short reply, or can grow for one without eviction.
#[inline]
pub(in crate::engine) fn has_room_for_reply(out: &mut Vec<u8>) -> bool {
    out.capacity() - out.len() >= SHORT_REPLY || out.len() <= OUTPUT_STEP || grow_buffer(out, OUTPUT_STEP)
}

/// The buffer for the shortest part of a snapshot.
const SHORTEST_PART: usize = 3 * UNIT / 2;

impl Engine {
    /// Makes room for the store's copy of the log. It can use the allocator's reserve, unless a snapshot holds that.
    pub(in crate::engine) fn make_room_for_log_part(&mut self) {
        let part = if self.memory.is_exhausted() { self.persist.next_log_part() } else { 0 };
        // A frame is copied when it is sealed, and again when it is sent.
        if part > 0 && !can_allocate_block(2 * part + SHORT_REPLY) {
            let need = Need::default().piece(2 * UNCHECKED + SHORT_REPLY).clone();
            _ = self.provide(&need, Eviction::NONE) || self.provide(&need, Eviction::TEMPORARY);
        }
    }

    /// Makes room for the next part of a snapshot or an export, and for its copy. Parts can be shorter, so it evicts only
    /// if compaction cannot provide for the shortest.
    pub fn make_room_for_part(&mut self) {
        if longest_name() > 0 && self.memory.usage().is_some_and(|usage| usage.is_tight()) {
            // The part may begin with a copy of a long name, or with two of the function libraries.
            let mut need = Need::default();
            need.piece(longest_name().saturating_add(3 * UNIT)).piece(self.keyspace.library_bytes().max(5 * UNIT));
            _ = need.fits() || self.provide(&need, Eviction::NONE);
        }
        if self.memory.usage().is_some_and(|usage| usage.is_close()) {
            self.memory.part_backoff.count_part();
            let fits = [7 * UNIT, 4 * UNIT].into_iter().any(|bytes| self.fits_part(bytes, Self::provide_long_part))
                || self.fits_part(5 * UNIT / 2, Self::provide_part)
                || self.ensure_block(SHORTEST_PART, Eviction::NONE)
                || self.ensure_block(4 * UNIT, Eviction::TEMPORARY);
            if !fits {
                // Without room for any part, the database could be neither saved nor replicated.
                self.with_owners(|memory, owners| {
                    memory.compact_with_reserve(Need::default().piece(SHORTEST_PART), owners)
                });
            }
        }
    }

    /// Whether a part of this size fits, if necessary after `provide`. A shorter part will do, so a failure is not repeated soon.
    fn fits_part(&mut self, bytes: usize, provide: fn(&mut Self, usize) -> bool) -> bool {
        if can_allocate_block(bytes) {
            return true;
        }
        if self.memory.part_backoff.has_failed(bytes) {
            return false;
        }
        let fits = provide(self, bytes);
        if !fits {
            self.memory.part_backoff = PartBackoff::after_failure(bytes);
        }
        fits
    }

    /// Makes room for a block of this size, unless one can already be allocated. Returns whether it fits.
    fn ensure_block(&mut self, bytes: usize, eviction: Eviction) -> bool {
        can_allocate_block(bytes) || self.provide(Need::default().piece(bytes), eviction)
    }

    fn provide_part(&mut self, bytes: usize) -> bool {
        self.provide(Need::default().piece(bytes), Eviction::NONE)
    }

    /// Tries to make room for a long part. That is only faster than a short one, so no data moves to the store for it: while
    /// a snapshot holds most keys back, each merge would write a page to free one key.
    fn provide_long_part(&mut self, bytes: usize) -> bool {
        if !self.keyspace.stored.is_active() {
            return self.provide_part(bytes);
        }
        self.compact_for(Need::default().piece(bytes));
        can_allocate_block(bytes)
    }

    /// Keeps room for the next writes in the output of each replica, which would otherwise be disconnected by a burst in a
    /// full cache.
    pub(super) fn make_room_for_replica_output(&mut self, eviction: Eviction) {
        if self.effects.is_in_unit() || !self.memory.usage().is_some_and(|usage| usage.is_tight()) {
            return;
        }
        let mut index = 0;
        while let Some(id) = self.replication.follower_at(index) {
            index += 1;
            let out = self.sessions.get(id).filter(|session| !session.killed).map(|session| &session.out);
            let growth = out.filter(|out| out.len() > UNCHECKED).map_or(0, |out| buffer_growth(out, UNCHECKED));
            if growth == 0 {
                continue;
            }
            let mut need = Need::default();
            need.piece(growth + RESERVE / 2);
            // Nothing is moved out for a copy that cannot fit beside the old buffer.
            let may_fit = !self.memory.exceeds_capacity(need.clone().piece(out.map_or(0, Vec::capacity)));
            if may_fit && self.provide(&need, eviction) {
                self.sessions.get_mut(id).into_iter().for_each(|session| _ = grow_buffer(&mut session.out, UNCHECKED));
            }
        }
    }

    /// Makes room in a long output for a short reply, so that the outcome of the next command is not lost. Returns
    /// whether it succeeded.
    #[cold]
    pub(in crate::engine) fn grow_output(&mut self, out: &mut Vec<u8>) -> bool {
        let more = OUTPUT_STEP;
        self.provide(Need::default().piece(out.len() + more + RESERVE / 2), Eviction::TEMPORARY)
            && grow_buffer(out, more)
            || reserve_urgently(out, more)
    }

    /// Makes room for a buffer of `bytes` that receives a request of `size` bytes. Returns whether it fits.
    #[cold]
    pub fn make_piece_for_request(&mut self, bytes: usize, size: usize) -> bool {
        // The buffer cannot move. If it takes much of the heap, it could leave no place for the value that is copied from it.
        let joined = bytes.saturating_mul(2).saturating_add(RESERVE / 2);
        if bytes > self.memory.hard_limit() / 8 && self.provide(Need::default().piece(joined), Eviction::NONE) {
            return true;
        }
        // Eviction cannot suffice for a request whose copies exceed the working space, or whose value exceeds the floor.
        let levels = self.levels(false);
        let copies = 1 + usize::from(self.persist.log.is_on()) + usize::from(self.replication.writes());
        let may_fit = size.saturating_mul(copies) <= levels.max_item() && size <= levels.floor();
        let eviction = if may_fit { Eviction::TEMPORARY } else { Eviction::NONE };
        self.provide(Need::default().piece(bytes.saturating_add(RESERVE / 2)), eviction)
    }

    /// Makes room for a script's copies of `bytes` in `count` values. The largest allocation has `longest` bytes.
    #[cold]
    pub(in crate::engine) fn make_room_for_script(&mut self, bytes: usize, count: usize, longest: usize) {
        let mut need = Need::default();
        // The interpreter stops short of the last free memory.
        need.spare = RESERVE;
        need.blocks(bytes, longest);
        // Its arrays of values and of strings double.
        need.piece(count.saturating_mul(16)).piece(count.saturating_mul(40)).blocks(count.saturating_mul(32), 0);
        _ = self.supply().has(&need) || self.provide(&need, Eviction::TEMPORARY);
    }

    /// Makes room for a command of the engine that builds a string of `bytes` without further checks.
    pub(in crate::engine) fn make_room_for_text(&mut self, bytes: usize) -> Result<(), Fault> {
        let mut need = Need::default();
        need.text(bytes);
        let fits = self.supply().has(&need) || self.provide(&need, Eviction::TEMPORARY) && self.supply().has(&need);
        fits.then_some(()).ok_or(Fault::NO_MEMORY)
    }
}
