//! Memory in one piece. A heap at its end is free here and there, and a large value wants one place: keys are evicted until
//! there is enough in all, if the policy has some that may go, and the blocks in the window that is cheapest to clear are moved elsewhere.
//!
//! To find that place takes a walk over the heap and all keys, so more is cleared at once than was asked for. Where it
//! failed it is not tried again before there is more room.

use super::limit::{Memory, MANY};
use crate::commands::spec::flags;
use crate::engine::table::Command;
use crate::engine::Engine;
use crate::keyspace::{Entry, Keyspace};
use crate::memory::{
    has_piece, largest_element, reset_largest_element, room_for, take_all, Ground, Map, Mover, Relocate, RESERVE,
};

/// The part of the heap that is cleared at once, if that is possible.
const SHARE: usize = 16;

/// Stretches that are cleared in the hope for a piece, and how many are looked at for each.
const STRETCHES: usize = 6;
const LOOKS: usize = 4;

/// Random stretches are tried only for less than this part of the heap. For more, a map of the whole heap costs about as
/// much as the search, and finds a better window.
const STRETCH_SHARE: usize = 64;

/// A stretch with a larger block is skipped: that is the buffer of a value, whose owner only a walk over all keys finds.
const MAX_STRETCH_BLOCK: usize = 16 << 10;

/// Bytes of a stretch that has tables in it, as a rule.
const LONG: usize = 256 << 10;

/// Windows that are tried where something in one cannot be moved.
const TRIES: usize = 8;

/// Items freed between two looks at memory.
const GARBAGE: usize = 1000;

/// What writes leave for replies and for what is to be removed: a part of memory, within these bounds, and never more than a sixteenth.
const LEAST: usize = 2 * RESERVE;
const MOST: usize = 16 << 20;

/// Counters for INFO.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::engine) struct Moves {
    /// Blocks that were moved, and attempts that found no place to clear.
    pub blocks: u64,
    pub misses: u64,
}

impl Memory {
    /// Lends the engine the heap that its data is in, so that it can move what lies in the way of a large value.
    pub fn set_ground(&mut self, ground: &'static dyn Ground) {
        self.ground = Some(ground);
    }

    /// Records where the host's request buffer is. It cannot move, so windows that contain it are not tried.
    pub fn pin(&mut self, buffer: &[u8]) {
        self.pinned = buffer.as_ptr() as usize..buffer.as_ptr() as usize + buffer.len();
    }

    /// Bytes that are free in all, wherever they lie; the reserve is not among them.
    pub(super) fn free_bytes(&self) -> usize {
        self.usage().map_or(0, |usage| usage.free())
    }

    /// Moves what lies in some stretch, where all of it can be told by itself whose it is, as small strings can: that takes no walk over
    /// the heap and all keys. Whether `bytes` can be had in one piece then.
    fn clear_some_stretch(&mut self, keyspace: &mut Keyspace, ground: &'static dyn Ground, bytes: usize) -> bool {
        for turn in 0..STRETCHES {
            let some = (0..LOOKS).filter_map(|_| keyspace.some_stretch(ground, bytes + bytes / 8));
            let some = some.filter(|stretch| stretch.largest <= MAX_STRETCH_BLOCK);
            let Some(stretch) = some.min_by_key(|stretch| stretch.used) else { break };
            if self.free_bytes() < stretch.window.len() + stretch.used / 4 {
                break;
            }
            // A short stretch may well have no table in it, and to look through all tables takes longer than to try another.
            let with_tables = turn > STRETCHES / 2 || stretch.window.len() > LONG;
            let mut mover = Mover::new(ground, stretch.window.clone());
            keyspace.clear_stretch(&stretch, &mut mover, with_tables);
            self.moves.blocks += mover.moved;
            drop(mover);
            if has_piece(bytes) {
                return true;
            }
        }
        false
    }

    /// Moves what is in the way of `bytes` in one piece; whether they can be had then.
    fn clear(&mut self, keyspace: &mut Keyspace, ground: &'static dyn Ground, bytes: usize) -> bool {
        let usage = self.usage().unwrap_or_default();
        take_all(usage.limit.saturating_sub(usage.total));
        if has_piece(bytes) {
            return true;
        }
        if bytes < usage.heap / STRETCH_SHARE && self.clear_some_stretch(keyspace, ground, bytes) {
            return true;
        }
        let ungrown = self.usage().map_or(0, |usage| usage.limit.saturating_sub(usage.total));
        let Some(mut map) = Map::new(ground, ungrown) else { return false };
        map.pin(self.pinned.clone());
        for _ in 0..TRIES {
            let window = map.window(bytes.max(usage.heap / SHARE)).or_else(|| map.window(bytes));
            let Some(window) = window else { break };
            let mut mover = Mover::new(ground, window.clone());
            keyspace.relocate(&mut mover);
            map.relocate(&mut mover);
            self.moves.blocks += mover.moved;
            drop(mover);
            if has_piece(bytes) {
                return true;
            }
            map.look_again(ground, &window);
        }
        false
    }
}

impl Engine {
    /// Has `bytes` free in one piece, if that is possible; whether it is. For who would else refuse.
    #[cold]
    pub fn make_piece(&mut self, bytes: usize) -> bool {
        self.memory.last_missed = bytes;
        let (Some(ground), Some(usage)) = (self.memory.ground, self.memory.usage()) else { return false };
        let evicts = self.evicts();
        // Some of it is left when it is taken, see `leaving`.
        let bytes = bytes + RESERVE / 2;
        let is_vain =
            |(free, least): (usize, usize)| bytes >= least && self.memory.free_bytes() < free + free / 8 + RESERVE;
        if !evicts && self.memory.in_vain.is_some_and(is_vain) {
            return false;
        }
        // What is moved out of the way goes into pieces, of which some are too small.
        let mut wanted = bytes + bytes / 8;
        while wanted < usage.limit {
            let is_reached = self.evict_until(wanted, evicts);
            if self.memory.free_bytes() < bytes + bytes / 8 {
                break;
            }
            if self.memory.clear(&mut self.keyspace, ground, bytes) {
                return true;
            }
            self.memory.moves.misses += 1;
            if !evicts {
                self.memory.in_vain = Some((self.memory.free_bytes(), bytes));
            }
            if !evicts || !is_reached {
                break;
            }
            // Another attempt can only succeed with more free memory than this one had.
            wanted = wanted.saturating_add(wanted / 2).max(self.memory.free_bytes().saturating_add(bytes / 2));
        }
        false
    }

    /// Makes room for the buffer of a request of `bytes`, and returns whether there is some.
    ///
    /// The buffer cannot move. If it takes much of the heap, it could leave no place for the value that is copied from
    /// it, so both are cleared at once. Otherwise two small windows are much cheaper to clear than one large one.
    #[cold]
    pub fn make_piece_for_request(&mut self, bytes: usize) -> bool {
        let is_huge = self.memory.usage().is_some_and(|usage| bytes > usage.limit / 8);
        is_huge && self.make_piece(bytes.saturating_mul(2)) || self.make_piece(bytes)
    }

    /// Evicts keys for a write that has run out of memory and was rolled back, and returns whether it should run again.
    ///
    /// A JSON value is a tree of many blocks whose total is not known beforehand, so making room for the one block that
    /// failed is not enough. Each call doubles the free memory, up to half of the limit.
    #[cold]
    pub(in crate::engine) fn evict_for_retry(&mut self, command: Command) -> bool {
        let is_tree = cfg!(feature = "json") && command.spec.group == "json" && command.spec.has(flags::WRITE);
        let Some(usage) = self.memory.usage().filter(|_| is_tree && self.evicts()) else { return false };
        let free = usage.free();
        let wanted = free.saturating_mul(2).max(LEAST).min(usage.limit / 2);
        // Requiring real progress ends the retries.
        let enough = free.saturating_add(free / 8 + RESERVE / 8);
        if wanted < enough || !self.evict_until(wanted, true) && self.memory.free_bytes() < enough {
            return false;
        }
        // Evicted keys leave small holes, and the tree may consist of larger blocks.
        if let Some(ground) = self.memory.ground {
            let sizes = [wanted - wanted / 4, wanted / 2, wanted / 4];
            sizes.into_iter().any(|bytes| self.memory.clear(&mut self.keyspace, ground, bytes));
        }
        true
    }

    /// Whether all `pieces` can be had at a time, and `rest` in two equal ones; makes room for those that can not.
    #[cold]
    pub(super) fn has_pieces(&mut self, pieces: &mut Vec<usize>, rest: usize) -> bool {
        pieces.extend([rest - rest / 2, rest / 2]);
        let held = pieces.iter().map(|&bytes| {
            let piece = room_for::<u8>(bytes);
            if piece.is_some() || !self.make_piece(bytes) {
                piece
            } else {
                room_for(bytes)
            }
        });
        std::hint::black_box(held.collect::<Option<Vec<_>>>()).is_some()
    }

    /// Whether keys may go now. Recovery has its own, optional eviction.
    fn evicts(&self) -> bool {
        self.may_evict() && !self.pauses.is_active() && !self.loading.is_recovering()
    }

    /// Whether beside `bytes` there is what writes leave to others, and room to copy the largest element; evicts for it.
    pub(super) fn leaves_enough(&mut self, bytes: usize) -> bool {
        let Some(usage) = self.memory.usage() else { return true };
        let margin = (usage.limit / 32).clamp(LEAST, MOST).min(usage.limit / 16);
        let free = |largest: usize| bytes + margin + if largest > margin / 4 { largest + largest / 8 } else { 0 };
        // The largest element is measured again only if it is in the way, and enough was freed for it to be gone.
        self.memory.most_used = self.memory.most_used.max(usage.used);
        self.memory.may_have_shrunk |= usage.used + largest_element() / 2 < self.memory.most_used;
        if usage.free() < free(largest_element()) && free(largest_element()) > free(0) && self.memory.may_have_shrunk {
            let entries = (0..self.keyspace.databases()).flat_map(|db| self.keyspace.database(db).iter());
            reset_largest_element(entries.map(Entry::largest_element).max().unwrap_or(0));
            (self.memory.most_used, self.memory.may_have_shrunk) = (usage.used, false);
        }
        let free = free(largest_element());
        usage.free() >= free || self.evict_until(free, self.evicts())
    }

    /// Evicts until so many bytes are free, wherever they lie, or nothing may go; whether they are.
    fn evict_until(&mut self, free: usize, evicts: bool) -> bool {
        loop {
            let lacks = free.saturating_sub(self.memory.free_bytes());
            if lacks == 0 {
                return true;
            }
            let goes_on = match self.keyspace.has_garbage() {
                true => {
                    self.keyspace.free_some(GARBAGE);
                    true
                }
                false if !evicts => false,
                // What is evicted would be copied for them first.
                false if self.keyspace.give_up_cuts() => true,
                false if lacks > MANY => self.keyspace.evict_many(lacks, usize::MAX) > 0,
                false => self.keyspace.evict_one() > 0,
            };
            self.settle_changes();
            if !goes_on {
                return false;
            }
        }
    }
}
