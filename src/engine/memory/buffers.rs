//! Frees memory for allocations that the check before a command does not cover: requests, replies, the values of
//! scripts, the log and the parts of snapshots.
//!
//! These buffers are temporary, but an evicted key is gone for good. Each function therefore decides whether its buffer
//! is worth evicting for, and `supply.rs` does the work. A [`Need`] lists the memory to provide, and a *piece* is one
//! contiguous allocation in it.

use super::room::copies_of_request;
use super::supply::{Eviction, MANY_KEYS};
use crate::engine::{Engine, Memory, Replication, Sessions};
use crate::memory::{
    buffer_growth, can_allocate_block, grow_buffer, longest_name, reserve_urgently, Need, RESERVE, UNCHECKED,
};
use crate::persist::Persistence;
use crate::rdb::UNIT;
use crate::resp::Fault;

/// A bound on the size of a number or an error in a reply.
pub(super) const SHORT_REPLY: usize = 256;

/// An output of more than this size is checked before each command, and grows by at least as much.
const OUTPUT_STEP: usize = 8 * SHORT_REPLY;

/// Whether an output has room for a short reply, or can grow for one without eviction.
#[inline]
pub(in crate::engine) fn has_room_for_reply(out: &mut Vec<u8>) -> bool {
    out.capacity() - out.len() >= SHORT_REPLY || out.len() <= OUTPUT_STEP || grow_buffer(out, OUTPUT_STEP)
}

/// The buffer for the shortest part of a snapshot.
const SHORTEST_PART: usize = 3 * UNIT / 2;

/// The memory of effects that have not been sent to the store or to a replica yet.
pub(super) fn pending_effect_bytes(sessions: &Sessions, persist: &Persistence, replication: &Replication) -> usize {
    persist.buffer_bytes() + replication.follower_bytes(sessions)
}

/// The bytes of the log and of the replication stream that have not been sent.
pub(super) fn effect_length(persist: &Persistence, replication: &Replication) -> usize {
    persist.log.waiting_bytes() + replication.stream_length()
}

impl Memory {
    /// Allows `eviction` for `bytes` of temporary memory only if they take at most half of the limit, together with the
    /// values of a running script. A value and its reply fit in memory together, so only repeated copies need more.
    pub(super) fn eviction_for_temporary<'a>(
        &self,
        script_bytes: usize,
        bytes: usize,
        eviction: Eviction<'a>,
    ) -> Eviction<'a> {
        // A script usually goes on to allocate more, and would fail after all.
        let tenths = if script_bytes > 0 { 4 } else { 5 };
        if self.usage().is_some_and(|usage| bytes.saturating_add(script_bytes) <= usage.limit / 10 * tenths) {
            eviction
        } else {
            Eviction::None
        }
    }

    /// A need that evicts `1 / share` of the heap, for an allocation whose size is unknown.
    #[cold]
    pub(in crate::engine) fn need_for_share(&self, share: usize) -> Need {
        let mut need = Need::default();
        need.spare = self.usage().map_or(0, |usage| usage.free().saturating_add(usage.heap / share));
        need
    }

    /// The memory that is lacking for the copy of the log that the store receives. It normally comes from the
    /// allocator's reserve if necessary, but a snapshot may hold that.
    pub(in crate::engine) fn need_for_log_part(&self, persist: &Persistence) -> Option<Need> {
        if !self.usage().is_some_and(|usage| usage.exhausted) {
            return None;
        }
        let part = persist.next_log_part();
        // A frame is copied when it is sealed, and again when it is sent.
        (part > 0 && !can_allocate_block(2 * part + SHORT_REPLY)).then(|| {
            let mut need = Need::default();
            need.piece(2 * UNCHECKED + SHORT_REPLY);
            need
        })
    }
}

impl Engine {
    /// Makes `bytes` of contiguous memory available if possible, and returns whether it succeeded.
    #[cold]
    pub fn make_piece(&mut self, bytes: usize) -> bool {
        self.provide_piece(bytes, true)
    }

    /// Like [`Engine::make_piece`], but the caller chooses whether keys may be evicted.
    #[cold]
    pub(in crate::engine) fn provide_piece(&mut self, bytes: usize, may_evict: bool) -> bool {
        let eviction = if may_evict { Eviction::Any } else { Eviction::None };
        // Data that only just fits leaves less spare memory than usual, so the second attempt asks for none.
        self.provide(Need::default().piece(bytes.saturating_add(RESERVE / 2)), eviction)
            || self.provide(Need::default().piece(bytes.max(UNCHECKED + 1)), Eviction::None)
    }

    /// Makes room for the next part of a snapshot or an export, and for its copy. Parts can be shorter, so it evicts only
    /// if compaction cannot provide for the shortest.
    pub fn make_room_for_part(&mut self) {
        if longest_name() > 0 && self.memory.usage().is_some_and(|usage| usage.is_tight()) {
            // The part may begin with a copy of a long name, or with two of the function libraries.
            let mut need = Need::default();
            need.piece(longest_name().saturating_add(3 * UNIT)).piece(self.keyspace.library_bytes().max(5 * UNIT));
            _ = need.fits() || self.provide(&need, Eviction::None);
        }
        if self.memory.usage().is_some_and(|usage| usage.is_close()) {
            let short_parts = self.memory.short_parts;
            let mut provide =
                |bytes, eviction| can_allocate_block(bytes) || self.provide(Need::default().piece(bytes), eviction);
            let is_long = short_parts == 0 && (provide(7 * UNIT, Eviction::None) || provide(4 * UNIT, Eviction::None));
            let fits = is_long
                || provide(5 * UNIT / 2, Eviction::None)
                || provide(SHORTEST_PART, Eviction::None)
                || provide(4 * UNIT, Eviction::Any);
            if !fits {
                // Without room for any part, the database could be neither saved nor replicated.
                self.with_owners(|memory, owners| memory.compact_with_reserve(SHORTEST_PART, owners));
            }
            let is_slow =
                !is_long && (0..self.keyspace.databases()).any(|db| self.keyspace.database(db).len() > MANY_KEYS);
            self.memory.short_parts = if is_slow { short_parts.checked_sub(1).unwrap_or(u8::MAX) } else { 0 };
        }
    }

    /// Keeps room for the next writes in the output of each replica, which would otherwise be disconnected by a burst in a
    /// full cache. A replica that does not read at all causes only a bounded eviction.
    pub(super) fn make_room_for_replica_output(&mut self, eviction: Eviction) {
        let Some(usage) = self.memory.usage().filter(|usage| usage.is_tight() && !self.effects.is_in_unit()) else {
            return;
        };
        let mut index = 0;
        while let Some(id) = self.replication.follower_at(index) {
            index += 1;
            let out = self.sessions.get(id).filter(|session| !session.killed).map(|session| &session.out);
            let growth = out.filter(|out| out.len() > UNCHECKED).map_or(0, |out| buffer_growth(out, UNCHECKED));
            if (1..usage.limit / 8).contains(&growth)
                && self.provide(Need::default().piece(growth + RESERVE / 2), eviction)
            {
                self.sessions.get_mut(id).into_iter().for_each(|session| _ = grow_buffer(&mut session.out, UNCHECKED));
            }
        }
    }

    /// Makes room in a long output for a short reply, so that the outcome of the next command is not lost.
    #[cold]
    pub(in crate::engine) fn grow_output(&mut self, out: &mut Vec<u8>) {
        let more = OUTPUT_STEP;
        let eviction = self.memory.eviction_for_temporary(
            self.scripts.running_bytes(),
            out.len().saturating_mul(2),
            Eviction::Any,
        );
        _ = self.provide(Need::default().piece(out.len() + more + RESERVE / 2), eviction) && grow_buffer(out, more)
            || reserve_urgently(out, more);
    }

    /// Makes room for a buffer of `bytes` that will hold a whole request of `size` bytes. Returns whether it fits.
    ///
    /// The buffer cannot move. If it takes much of the heap, it could leave no place for the value that is copied from
    /// it, so space for both is cleared at once. Otherwise two small windows are much cheaper to clear than one large
    /// one.
    #[cold]
    pub fn make_piece_for_request(&mut self, bytes: usize, size: usize) -> bool {
        let is_huge = self.memory.usage().is_some_and(|usage| bytes > usage.limit / 8);
        if is_huge && self.is_worth_evicting(bytes) {
            // Both pieces are needed. Joining them is optional, and not worth more eviction.
            self.provide(Need::default().piece(bytes).piece(bytes), Eviction::Any);
        }
        let joined = bytes.saturating_mul(2).saturating_add(RESERVE / 2);
        is_huge && self.provide(Need::default().piece(joined), Eviction::None) || self.make_piece_for_input(bytes, size)
    }

    /// Whether eviction would let a write of `size` bytes be stored.
    fn is_worth_evicting(&mut self, size: usize) -> bool {
        // Expired keys can make room even if the policy evicts nothing.
        self.remove_loaded_expired(&|_| true);
        let mut write = Need::storing(size);
        (0..copies_of_request(&self.effects, &self.persist, &self.replication)).for_each(|_| _ = write.piece(size));
        self.keyspace.spare(Vec::new());
        size <= UNCHECKED || self.eviction().is_allowed_now() && self.could_provide(&write, Eviction::Any)
    }

    /// Makes room for a buffer of `bytes` that receives a request of `size` bytes. It evicts only if a write of that
    /// size could then be stored.
    #[cold]
    pub(in crate::engine) fn make_piece_for_input(&mut self, bytes: usize, size: usize) -> bool {
        // The buffer grows in steps. The part that has arrived must not reverse the decision, after keys were evicted.
        let is_later_step = bytes > self.memory.receiving.0 && size == self.memory.receiving.1;
        let evicts = is_later_step || self.is_worth_evicting(size);
        self.memory.receiving = if evicts && bytes < size { (bytes, size) } else { (0, 0) };
        let eviction = if evicts { Eviction::Any } else { Eviction::None };
        self.provide(Need::default().piece(bytes.saturating_add(RESERVE / 2)), eviction)
    }

    /// Makes room for a script's copies of `bytes` in `count` values. The largest allocation has `longest` bytes.
    /// `reply` is the memory of the reply that they are copied from, or 0.
    #[cold]
    pub(in crate::engine) fn make_room_for_script(&mut self, bytes: usize, count: usize, longest: usize, reply: usize) {
        let mut need = Need::default();
        // The interpreter stops short of the last free memory.
        need.spare = RESERVE;
        need.blocks(bytes, longest);
        // Its arrays of values and of strings double.
        need.piece(count.saturating_mul(16)).piece(count.saturating_mul(40)).blocks(count.saturating_mul(32), 0);
        if !self.supply().has(&need) {
            self.provide(
                &need,
                self.memory.eviction_for_temporary(
                    self.scripts.running_bytes(),
                    need.total().saturating_add(reply),
                    Eviction::Any,
                ),
            );
        }
    }

    /// Makes room for a command of the engine that builds a string of `bytes` without further checks.
    pub(in crate::engine) fn make_room_for_text(&mut self, bytes: usize) -> Result<(), Fault> {
        let mut need = Need::default();
        need.text(bytes);
        let eviction = self.memory.eviction_for_temporary(self.scripts.running_bytes(), need.total(), Eviction::Any);
        let fits = self.supply().has(&need) || self.provide(&need, eviction) && self.supply().has(&need);
        fits.then_some(()).ok_or(Fault::NO_MEMORY)
    }
}
