//! Compacts a fragmented heap, in which enough memory is free but no hole is large enough for a *piece* (one contiguous
//! allocation). It picks the *window* (address range) that is cheapest to clear, and has the owners of the blocks there
//! move them elsewhere. It never evicts.
//!
//! Finding that window takes a walk over the heap and all keys. Small pieces therefore try a few random ranges first,
//! and a walk clears more than was asked for. After a failure, a last-resort attempt is not repeated until more memory
//! is free.

use super::state::{Memory, UrgentAttempt};
use crate::keyspace::Keyspace;
use crate::memory::{CompactableHeap, Map, Mover, Need, Probe, RESERVE, Relocate, UNCHECKED, can_allocate_block};
use std::ops::Range;

/// The part of the heap that is cleared at once, if that is possible.
const SHARE: usize = 16;

/// The number of random address ranges (stretches) that are cleared for one piece, and the candidates sampled for each.
const MAX_STRETCHES: usize = 6;
const STRETCH_SAMPLES: usize = 4;

/// Random stretches are tried only for less than this part of the heap. For more, a map of the whole heap costs about as
/// much as the search, and finds a better window.
const STRETCH_SHARE: usize = 64;

/// A stretch with a larger block is skipped: that is the buffer of a value, whose owner only a walk over all keys finds.
const MAX_STRETCH_BLOCK: usize = 16 << 10;

/// A stretch of more than this size usually contains hash tables.
const LONG_STRETCH: usize = 256 << 10;

/// The number of windows that are tried, since a window can contain a block that cannot move.
const MAX_WINDOWS: usize = 10;

/// A walk over a heap of up to this size is so quick that any window is worth trying before more is evicted.
const SMALL_HEAP: usize = 16 << 20;

/// After this many windows, those with a block as large as one that found no hole are skipped.
const TRIES_WITH_ANY_BLOCKS: usize = 6;

/// A block of more than this part of the memory limit may find no hole to move to.
pub(in crate::engine) const UNWIELDY: usize = 16;

/// How often holes are merged for one need. Holes that are far apart take many passes to meet.
const MAX_MERGES: usize = 16;

/// After this many, [`Effort::MergeHoles`] stops once they have visited [`MAX_VISITS`] blocks. A heap with so many blocks
/// is slow to walk, and its blocks are small enough to find holes.
const MIN_MERGES: usize = 4;

/// With [`Effort::Exhaustive`], each merge has this many more passes than the one before, until it has visited [`MAX_VISITS`] blocks.
const MORE_PASSES: usize = 4;
const MAX_VISITS: usize = 200_000;

/// A bound on the bytes between two adjacent blocks.
const BLOCK_GAP: usize = 32;

/// Bytes that the allocator adds to a request when it grows the heap for it.
const GROWTH_OVERHEAD: usize = 4096;

pub(in crate::engine) const OTHER_OWNERS: usize = 15 + cfg!(feature = "monitoring") as usize;

/// The parts of the engine whose allocations can move.
pub(in crate::engine) struct Owners<'e> {
    pub(in crate::engine) keyspace: &'e mut Keyspace,
    pub(in crate::engine) others: [&'e mut dyn Relocate; OTHER_OWNERS],
}

impl Relocate for Owners<'_> {
    fn relocate(&mut self, mover: &mut Mover) {
        // Large blocks go first, while there are still large holes.
        self.others.iter_mut().for_each(|owner| owner.relocate(mover));
        #[cfg(feature = "dump")]
        crate::rdb::relocate_compressor(mover);
        crate::rdb::relocate_checksum_tables(mover);
        self.keyspace.relocate(mover);
    }
}

/// How hard compaction tries.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::engine) enum Effort {
    /// More eviction can follow, so for a small piece it tries only the windows that are likely to work.
    ClearWindows,
    /// It also merges holes, which copies much of the heap. A request may be repeated often, so an earlier failure is final.
    MergeHoles,
    /// It merges holes many times, whatever failed earlier, because a failure would waste an eviction, or keep
    /// the data from loading.
    Exhaustive,
}

fn addresses(buffer: &[u8]) -> Range<usize> {
    buffer.as_ptr() as usize..buffer.as_ptr() as usize + buffer.len()
}

/// Whether a need is that of a small write, for which the allocator's reserve is enough.
pub(in crate::engine) fn relies_on_reserve(need: &Need) -> bool {
    need.total() <= UNCHECKED && need.stored > 0
}

impl Memory {
    /// Gives the engine access to the heap that holds its data, which enables compaction.
    pub fn set_heap(&mut self, ground: &'static dyn CompactableHeap) {
        self.ground = Some(ground);
    }

    /// Records where the host's request buffer is. It cannot move, so windows that contain it are not tried.
    pub fn pin(&mut self, buffer: &[u8]) {
        self.pinned = addresses(buffer);
    }

    /// Exchanges the buffer that is kept for the host's next large request. The engine frees it if it is in the way.
    pub fn swap_idle_request(&mut self, buffer: Vec<u8>) -> Vec<u8> {
        std::mem::replace(&mut self.idle_request, buffer)
    }

    /// Clears random stretches of the heap. This moves only blocks whose owner can be found directly, such as small
    /// strings, so it needs no walk over the heap and all keys. Returns whether `bytes` are then free in one piece.
    fn clear_some_stretch(
        &mut self,
        keyspace: &mut Keyspace,
        ground: &'static dyn CompactableHeap,
        bytes: usize,
    ) -> bool {
        for turn in 0..MAX_STRETCHES {
            let some = (0..STRETCH_SAMPLES).filter_map(|_| keyspace.some_stretch(ground, bytes + bytes / 8));
            let some = some.filter(|stretch| stretch.largest <= MAX_STRETCH_BLOCK);
            let Some(stretch) = some.min_by_key(|stretch| stretch.used) else { break };
            if self.free_bytes() < stretch.window.len() + stretch.used / 4 {
                break;
            }
            // A short stretch often contains no table, and searching all tables takes longer than trying another
            // stretch.
            let with_tables = turn > MAX_STRETCHES / 2 || stretch.window.len() > LONG_STRETCH;
            let mut mover = Mover::new(ground, stretch.window.clone());
            keyspace.clear_stretch(&stretch, &mut mover, with_tables);
            self.moved_blocks += mover.moved;
            drop(mover);
            if can_allocate_block(bytes) {
                return true;
            }
        }
        false
    }

    /// Reserves a place for each large piece of a need, so that the pieces fit in any order. Returns whether all have
    /// one.
    pub(in crate::engine) fn set_aside(&self, need: &Need) -> bool {
        // While the heap can grow by all of them, they need no holes.
        let is_needed = need.large_pieces().next().is_some() && self.ungrown() / 2 < need.total();
        let Some(ground) = self.ground.filter(|_| is_needed) else { return true };
        ground.release_aside();
        need.large_pieces().all(|piece| ground.set_aside(piece))
    }

    /// Frees the places of [`Memory::set_aside`], which compaction cannot move.
    pub(super) fn release_aside(&self) {
        self.ground.into_iter().for_each(|ground| ground.release_aside());
    }

    /// Bytes by which the heap may still grow.
    fn ungrown(&self) -> usize {
        self.usage().map_or(0, |usage| usage.ungrown())
    }

    /// Grows the heap to its limit. The allocator grows only by a whole request, so it would never join the free end of
    /// the heap to the memory that is left.
    fn grow_to_limit(&self) {
        let (mut held, left) = (Probe::default(), self.ungrown());
        while left > 0 && self.ungrown() == left && held.take(left.saturating_sub(GROWTH_OVERHEAD)) {}
    }

    /// Moves the blocks of some window to the holes outside it. Returns whether `bytes` are then free in one piece.
    fn clear(
        &mut self,
        owners: &mut Owners,
        ground: &'static dyn CompactableHeap,
        bytes: usize,
        effort: Effort,
    ) -> bool {
        self.grow_to_limit();
        let usage = self.usage().unwrap_or_default();
        if can_allocate_block(bytes) {
            return true;
        }
        if bytes < usage.heap / STRETCH_SHARE && self.clear_some_stretch(owners.keyspace, ground, bytes) {
            return true;
        }
        let Some(mut map) = Map::new(ground, self.ungrown()) else { return false };
        map.pin(self.pinned.clone());
        map.pin(addresses(&self.idle_request));
        let is_hasty = effort == Effort::ClearWindows && usage.heap > SMALL_HEAP && bytes < usage.heap / SHARE / 2;
        for attempt in 0..MAX_WINDOWS {
            if attempt == 1 {
                // Finding out what cannot move takes a walk of its own, which is not needed if the first window works.
                map.exclude_immovable(ground, owners);
            }
            let most = bytes.max(usage.heap / SHARE);
            let any_window = || if is_hasty { None } else { map.window(most, 4).or_else(|| map.window(bytes, 4)) };
            let window = map.safe_window(bytes, most).or_else(any_window);
            let window =
                window.or_else(|| (effort != Effort::ClearWindows && attempt < 2).then(|| map.window(bytes, 32))?);
            let Some(window) = window else { break };
            let mut mover = Mover::new(ground, window.clone());
            owners.relocate(&mut mover);
            map.relocate(&mut mover);
            self.moved_blocks += mover.moved;
            let stuck = mover.stuck;
            drop(mover);
            if can_allocate_block(bytes) {
                return true;
            }
            map.update_after_clearing(ground, &window);
            if let Some(bytes) = stuck.filter(|_| attempt + 1 >= TRIES_WITH_ANY_BLOCKS) {
                map.exclude_large(ground, bytes);
            }
        }
        false
    }

    /// Makes holes larger, for when they are too small for the blocks of any window. Returns the number of blocks
    /// visited, unless none was moved.
    fn merge_holes(
        &mut self,
        owners: &mut Owners,
        ground: &'static dyn CompactableHeap,
        passes: usize,
    ) -> Option<usize> {
        let mut mover = Mover::merging_holes(ground);
        for _ in 0..passes {
            let moved = mover.moved;
            owners.relocate(&mut mover);
            if mover.moved == moved || mover.seen > MAX_VISITS {
                break;
            }
        }
        self.moved_blocks += mover.moved;
        (mover.moved > 0).then_some(mover.seen)
    }

    /// Merges holes and clears windows, in turns. Returns whether all pieces of a need then fit.
    fn merge_for(
        &mut self,
        need: &Need,
        owners: &mut Owners,
        ground: &'static dyn CompactableHeap,
        effort: Effort,
    ) -> bool {
        let mut visits = 0usize;
        for merge in 0..MAX_MERGES {
            let passes = match effort {
                Effort::Exhaustive => 1 + merge * MORE_PASSES,
                Effort::MergeHoles if merge < MIN_MERGES || visits < MAX_VISITS => 1,
                _ => return false,
            };
            let Some(visited) = self.merge_holes(owners, ground, passes) else { return false };
            visits = visits.saturating_add(visited);
            if self.clear_for(need, owners, ground, effort) {
                return true;
            }
        }
        false
    }

    /// Clears a window for each piece of a need that has no place, and returns whether all fit.
    fn clear_for(
        &mut self,
        need: &Need,
        owners: &mut Owners,
        ground: &'static dyn CompactableHeap,
        effort: Effort,
    ) -> bool {
        let heap = self.usage().map_or(0, |usage| usage.heap);
        let mut make_room = |bytes: usize| {
            let bytes = bytes.max(UNCHECKED);
            self.free_bytes() > bytes && self.clear(owners, ground, bytes, effort)
        };
        // The pieces that a probe holds cannot move, so a few large ones are less in the way than many small ones.
        // Pieces that found their places one by one may choose other holes once all of those are free.
        if [heap / SHARE, 0].iter().any(|&chunk| need.probe(chunk, &mut make_room) && need.fits()) {
            return true;
        }
        // A piece in the middle of a gap can leave no place for the next one.
        let mut joined = need.large_pieces().next().unwrap_or(0);
        need.total() > UNCHECKED && need.fits()
            || need.large_pieces().skip(1).any(|piece| {
                joined = joined.saturating_add(piece + BLOCK_GAP);
                make_room(joined) && need.probe(0, &mut make_room) && need.fits()
            })
    }

    /// Whether the pieces of a need fit between the blocks that cannot move, once all evictable keys are gone. A large block
    /// that survives has no place to move to. `surviving` lists those of the remaining keys. O(all blocks).
    pub(in crate::engine) fn fits_between_fixed(
        &self,
        need: &Need,
        owners: &mut Owners,
        surviving: &[Range<usize>],
    ) -> bool {
        let (Some(ground), Some(usage)) = (self.ground, self.usage()) else { return true };
        let Some(mut map) = Map::new(ground, usage.ungrown()) else { return true };
        map.exclude_immovable(ground, owners);
        surviving.iter().for_each(|block| map.pin(block.clone()));
        let mut pin = |block: Range<usize>| map.pin(if block.len() > usage.limit / UNWIELDY { block } else { 0..0 });
        let mut mover = Mover::surveying(ground, &mut pin);
        owners.others.iter_mut().for_each(|owner| owner.relocate(&mut mover));
        drop(mover);
        map.has_gaps_for(&mut need.pieces())
    }

    /// Makes places for an urgent need with every effort, including the space of the allocator's reserve. After a failure,
    /// it does nothing until an attempt has a better chance.
    pub(in crate::engine) fn compact_with_reserve(&mut self, need: &Need, owners: &mut Owners) {
        let has_copies = owners.keyspace.tracker.held() > 0;
        let attempt = UrgentAttempt { bytes: need.total(), free: self.free_bytes(), has_copies };
        let is_promising = self.failed_with_reserve.is_none_or(|failed| attempt.may_succeed_after(failed));
        let Some(ground) = self.ground.filter(|_| is_promising) else { return };
        let failed_compaction = self.failed_compaction;
        ground.lend_reserve(&mut || {
            let fits = self.compact_for(need, owners, Effort::Exhaustive);
            self.failed_with_reserve = (!fits).then_some(attempt);
        });
        // Without the reserve, the earlier attempt would still fail.
        self.failed_compaction = failed_compaction;
    }

    /// Compacts until all pieces of a need fit at once, and returns whether they do. It evicts nothing.
    pub(in crate::engine) fn compact_for(&mut self, need: &Need, owners: &mut Owners, effort: Effort) -> bool {
        let (total, free) = (need.total(), self.free_bytes());
        let has_failed = |(then, least): (usize, usize)| total >= least && free < then + then / 16 + RESERVE / 4;
        let ground =
            self.ground.filter(|_| effort != Effort::MergeHoles || !self.failed_compaction.is_some_and(has_failed));
        let mut compact =
            |ground| self.clear_for(need, owners, ground, effort) || self.merge_for(need, owners, ground, effort);
        let fits = need.probe(0, &mut |_| false) || ground.map_or_else(|| need.fits(), &mut compact);
        if ground.is_some() {
            self.failed_moves += u64::from(!fits);
            self.failed_compaction = (!fits && effort != Effort::ClearWindows).then_some((free, total));
        }
        fits
    }
}
