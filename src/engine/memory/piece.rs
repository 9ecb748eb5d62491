//! Compacts a fragmented heap. A large value needs contiguous memory, so the blocks in the window that is cheapest to
//! clear are moved elsewhere.
//!
//! Finding that window takes a walk over the heap and all keys, so more is cleared at once than was asked for. After a
//! failure, it is not tried again until more memory is free.

use super::limit::Memory;
use crate::keyspace::Keyspace;
use crate::memory::{has_piece, take_all, Ground, Map, Mover, Need, Relocate, RESERVE, UNCHECKED};
use std::ops::Range;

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

/// The parts of the engine whose allocations can move.
pub(super) struct Owners<'e> {
    pub(super) keyspace: &'e mut Keyspace,
    pub(super) others: [&'e mut dyn Relocate; 6],
}

impl Relocate for Owners<'_> {
    fn relocate(&mut self, mover: &mut Mover) {
        // Large blocks go first, while there are still large holes.
        self.others.iter_mut().for_each(|owner| owner.relocate(mover));
        #[cfg(feature = "dump")]
        crate::rdb::relocate_compressor(mover);
        self.keyspace.relocate(mover);
    }
}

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
    fn clear(&mut self, owners: &mut Owners, ground: &'static dyn Ground, bytes: usize) -> bool {
        let usage = self.usage().unwrap_or_default();
        take_all(usage.limit.saturating_sub(usage.total));
        if has_piece(bytes) {
            return true;
        }
        if bytes < usage.heap / STRETCH_SHARE && self.clear_some_stretch(owners.keyspace, ground, bytes) {
            return true;
        }
        let ungrown = self.usage().map_or(0, |usage| usage.limit.saturating_sub(usage.total));
        let Some(mut map) = Map::new(ground, ungrown) else { return false };
        map.pin(self.pinned.clone());
        for attempt in 0..TRIES {
            if attempt == 1 {
                // Finding out what cannot move takes a walk of its own, which is not needed if the first window works.
                map.exclude_immovable(ground, owners);
            }
            let window = map.window(bytes.max(usage.heap / SHARE)).or_else(|| map.window(bytes));
            let Some(window) = window else { break };
            let mut mover = Mover::new(ground, window.clone());
            owners.relocate(&mut mover);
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

    /// Whether the pieces of a need fit between the blocks that cannot move, if all keys are gone but these, whose large
    /// blocks cannot move either. O(all blocks).
    pub(super) fn fits_between_fixed(&self, need: &Need, owners: &mut Owners, fixed: &[Range<usize>]) -> bool {
        let (Some(ground), Some(usage)) = (self.ground, self.usage()) else { return true };
        let Some(mut map) = Map::new(ground, usage.limit.saturating_sub(usage.total)) else { return true };
        map.exclude_immovable(ground, owners);
        fixed.iter().for_each(|block| map.pin(block.clone()));
        map.has_gaps_for(&mut need.pieces())
    }

    /// Compacts until all pieces of a need fit at once, and returns whether they do. It evicts nothing.
    /// `is_last_resort` says that no eviction can follow. Such a request may be repeated often, so a failure is remembered.
    pub(super) fn compact_for(&mut self, need: &Need, owners: &mut Owners, is_last_resort: bool) -> bool {
        let (total, free) = (need.total(), self.free_bytes());
        if total <= UNCHECKED && need.stored > 0 {
            return true;
        }
        let has_failed = |(then, least): (usize, usize)| total >= least && free < then + then / 16 + RESERVE / 4;
        let ground = self.ground.filter(|_| !is_last_resort || !self.in_vain.is_some_and(has_failed));
        let heap = self.usage().map_or(0, |usage| usage.heap);
        let mut make_room = |bytes: usize| {
            let bytes = bytes.max(UNCHECKED);
            ground.is_some_and(|ground| self.free_bytes() > bytes && self.clear(owners, ground, bytes))
        };
        // The pieces that a probe holds cannot move, so a few large ones are less in the way than many small ones.
        let fits =
            need.probe(0, &mut |_| false) || [heap / SHARE, 0].iter().any(|&chunk| need.probe(chunk, &mut make_room));
        if ground.is_some() {
            self.moves.misses += u64::from(!fits);
            self.proven_piece = if fits { self.proven_piece.max(need.pieces().next().unwrap_or(0)) } else { 0 };
            self.in_vain = (!fits).then_some((free, total));
        }
        fits
    }
}
