//! Heap compaction. A heap that cannot grow becomes fragmented: half of it may be free, with no hole large enough for a
//! new value. Compaction then picks a range of addresses, the window, and moves all blocks (allocations) out of it
//! ([`Mover`]). The owners of the blocks do the moving, because only they know the pointers to them. Meanwhile nothing
//! is allocated in the window ([`CompactableHeap::fence`]).
//!
//! A [`Map`] finds the window that is cheapest to clear. Building it walks the heap, and clearing a window visits all
//! blocks of all owners. Both are O(blocks).

use super::{can_allocate_block, hide_provenance, push_sparing, room_for, sparing};
use hashbrown::HashTable;
use std::alloc::{Layout, alloc, dealloc, handle_alloc_error};
use std::collections::VecDeque;
use std::mem::MaybeUninit;
use std::ops::Range;
use std::ptr::NonNull;

const WORD: usize = size_of::<usize>();

/// The bits in a chunk's header: this chunk is in use, the previous chunk is in use, and the mask of all flags.
const USED: usize = 2;
const PREVIOUS_USED: usize = 1;
const FLAGS: usize = 7;

/// The interface to a heap that can be compacted: one range of addresses, divided into chunks without gaps.
///
/// # Safety
/// Each chunk in `extent` must begin with a header word. The word holds the chunk's size, which is a multiple of eight
/// and leads to the next chunk. Its bit 0 is set if the previous chunk is in use, and its bit 1 if this one is. The
/// allocated block follows the header. A free chunk ends with a word that holds its size. The last chunk must never be
/// allocated.
pub unsafe trait CompactableHeap {
    /// The range from the first chunk's header to the end of the last chunk. It is empty before the first allocation.
    fn extent(&self) -> Range<usize>;

    /// Prevents allocations in `window` until [`CompactableHeap::unfence`].
    fn fence(&self, window: Range<usize>);

    /// Ends [`CompactableHeap::fence`], so that the free memory in the window can be allocated again.
    fn unfence(&self);

    /// Moves the blocks of the allocator's own reserve out of the fenced window.
    fn move_reserve(&self);

    /// Visits the address and the size of each block of that reserve.
    fn visit_reserve(&self, visit: &mut dyn FnMut(usize, usize));

    /// Runs `work` while that reserve is free, so that blocks can move to its places.
    fn lend_reserve(&self, work: &mut dyn FnMut());

    /// Keeps a block of `bytes` free until an allocation finds no other place. Returns false if there is no such block.
    ///
    /// Allocations that fit together in one order may not fit in another, because a small one can take the only hole
    /// for a large one.
    fn set_aside(&self, bytes: usize) -> bool;

    /// Frees the blocks of [`CompactableHeap::set_aside`].
    fn release_aside(&self);
}

impl std::fmt::Debug for dyn CompactableHeap {
    fn fmt(&self, out: &mut std::fmt::Formatter) -> std::fmt::Result {
        self.extent().fmt(out)
    }
}

/// A chunk of the heap. Its range includes the header.
struct Chunk {
    range: Range<usize>,
    is_used: bool,
    follows_hole: bool,
}

/// A pointer to any address in the heap, even if that address was computed from a block that does not contain it.
fn heap_pointer(address: usize) -> *const u8 {
    hide_provenance(std::ptr::with_exposed_provenance_mut(address))
}

/// The chunk whose header is at `at`.
///
/// # Safety
/// `at` must be a word-aligned address in the extent of a [`CompactableHeap`].
unsafe fn chunk(at: usize) -> Chunk {
    // SAFETY: guaranteed by the caller.
    let head = unsafe { heap_pointer(at).cast::<usize>().read_volatile() };
    Chunk { range: at..at + (head & !FLAGS), is_used: head & USED != 0, follows_hole: head & PREVIOUS_USED == 0 }
}

/// The size of the chunk after `block` if it is free, otherwise 0.
///
/// # Safety
/// `block` must be an allocated block of a [`CompactableHeap`], whose last chunk is never allocated.
pub(super) unsafe fn free_after(block: *const u8) -> usize {
    // SAFETY: a block follows its chunk's header, and that chunk is not the last one.
    let next = unsafe { chunk(chunk(block as usize - WORD).range.end) };
    if next.is_used { 0 } else { next.range.len() }
}

/// The free chunk before `block`, which is empty if there is none.
///
/// # Safety
/// `block` must be an allocated block of a [`CompactableHeap`].
unsafe fn hole_before(block: *const u8) -> Range<usize> {
    let at = block as usize - WORD;
    // SAFETY: a block follows its chunk's header, and a free chunk before that header ends with its size.
    let size = unsafe { chunk(at).follows_hole.then(|| chunk(at - WORD).range.len()) };
    at - size.unwrap_or(0)..at
}

/// The time to move one block, whatever its size, as the number of bytes that could be copied in that time.
const BLOCK_COST: usize = 4096;

/// A walk reads this far ahead to fill the CPU cache, because the address of each chunk depends on the one before.
const READ_AHEAD: usize = 1024;

/// All chunks from the header at `at` on. Do not allocate or free while iterating: that can merge chunks and leave the
/// iterator inside a block.
fn chunks(ground: &dyn CompactableHeap, mut at: usize) -> impl Iterator<Item = Chunk> + use<> {
    let end = ground.extent().end;
    std::iter::from_fn(move || {
        // SAFETY: `CompactableHeap` guarantees that each chunk leads to the next, and nothing is read past the end of the heap.
        let chunk = (at + WORD <= end).then(|| unsafe { chunk(at) })?;
        at = chunk.range.end;
        if cfg!(feature = "fast-paths") && end.saturating_sub(at) > READ_AHEAD {
            // SAFETY: a byte in the heap, whose value is not used.
            unsafe { heap_pointer(at + READ_AHEAD).cast::<MaybeUninit<u8>>().read_volatile() };
        }
        (!chunk.range.is_empty() && at < end).then_some(chunk)
    })
}

/// A run of consecutive chunks.
pub struct Stretch {
    /// Its range of addresses.
    pub window: Range<usize>,
    /// Bytes in use.
    pub used: usize,
    /// The size of the largest block in use.
    pub largest: usize,
    /// The blocks in use.
    pub blocks: Vec<Block>,
}

/// An allocated block whose owner is unknown.
#[derive(Clone, Copy)]
pub struct Block {
    /// Its address.
    pub at: usize,
    bytes: usize,
}

impl Stretch {
    /// The run of chunks that starts at an allocated block and covers at least `bytes`. `None` if the heap ends first,
    /// or there is no memory for the list of blocks. O(chunks in the run).
    ///
    /// # Safety
    /// `block` must have been allocated from `ground`, and not freed.
    pub unsafe fn from<T>(ground: &dyn CompactableHeap, block: *const T, bytes: usize) -> Option<Stretch> {
        let start = (block as usize).wrapping_sub(WORD);
        // The list must not grow during the walk. Allocating it can add one block to the stretch: its own.
        let within = chunks(ground, start).take_while(|chunk| chunk.range.start - start <= bytes);
        let blocks = room_for(within.filter(|chunk| chunk.is_used).count() + 1)?;
        let mut stretch = Stretch { window: start..start, used: 0, largest: 0, blocks };
        for Chunk { range, is_used, .. } in chunks(ground, start) {
            stretch.window.end = range.end;
            if is_used {
                stretch.used += range.len();
                stretch.largest = stretch.largest.max(range.len());
                stretch.blocks.push(Block { at: range.start + WORD, bytes: range.len() - WORD });
            }
            if stretch.window.len() >= bytes {
                return Some(stretch);
            }
        }
        None
    }
}

impl Block {
    /// Copies as much of its contents as fits into `into`, and returns that part.
    pub fn read<'b>(&self, into: &'b mut [u8]) -> &'b [u8] {
        let count = self.bytes.min(into.len());
        let start = heap_pointer(self.at);
        for (at, byte) in into[..count].iter_mut().enumerate() {
            // SAFETY: the byte is in an allocated block. It may never have been written, so it is read as volatile,
            // which yields whatever the memory holds.
            *byte = unsafe { start.add(at).read_volatile() };
        }
        &into[..count]
    }
}

/// The maximum number of parts in a map, and the minimum size of a part in bytes.
const MAX_PARTS: usize = 4096;
const MIN_PART_BYTES: usize = 4096;

/// A chunk is large if it exceeds 1/`LARGE_SHARE` of the heap. A [`Map`] checks that there is a hole to move it to.
const LARGE_SHARE: usize = 256;

/// One of the equal parts into which a [`Map`] divides the heap.
#[derive(Clone, Copy, Default)]
struct Part {
    /// Bytes in use.
    used: usize,
    /// Blocks that begin here.
    blocks: usize,
    /// Whether a block here could not be moved.
    is_fixed: bool,
    /// The size class of the largest block here.
    class: u8,
}

/// Sizes are divided into classes, four for each power of two.
const CLASSES: usize = 4 * usize::BITS as usize;

fn size_class(bytes: usize) -> usize {
    let shift = (bytes | 4).ilog2() - 2;
    4 * shift as usize + (bytes >> shift & 3)
}

/// How the heap is used, part by part.
pub struct Map {
    start: usize,
    /// The binary logarithm of a part's size in bytes.
    shift: u32,
    parts: Vec<Part>,
    /// The large chunks, both used and free.
    large: Vec<Chunk>,
    /// For each size class, the bytes of all holes of that class or a higher one.
    holes: [usize; CLASSES],
    /// Bytes by which the heap may still grow.
    ungrown: usize,
}

impl Map {
    /// Walks a heap that may grow by `ungrown` bytes. Returns `None` if there is no memory for the map.
    pub fn new(ground: &dyn CompactableHeap, ungrown: usize) -> Option<Map> {
        let extent = ground.extent();
        let large = room_for(LARGE_SHARE + 1)?;
        // A heap without a hole for a fine map needs compaction the most.
        let (step, count, mut parts) = [MAX_PARTS, MAX_PARTS / 4, MAX_PARTS / 16].into_iter().find_map(|most| {
            let step = (extent.len() / most).next_power_of_two().max(MIN_PART_BYTES);
            let count = extent.len().div_ceil(step);
            Some((step, count, room_for(count)?))
        })?;
        parts.resize(count, Part::default());
        let mut map = Map { start: extent.start, shift: step.ilog2(), parts, large, holes: [0; CLASSES], ungrown };
        map.walk(ground);
        Some(map)
    }

    fn walk(&mut self, ground: &dyn CompactableHeap) {
        let extent = ground.extent();
        let large = extent.len() / LARGE_SHARE + 1;
        self.large.clear();
        self.holes.fill(0);
        for mut chunk in chunks(ground, self.start) {
            let class = size_class(chunk.range.len());
            if chunk.is_used {
                self.visit_parts(chunk.range.clone(), |part, bytes, begins| {
                    part.used += bytes;
                    part.blocks += usize::from(begins);
                    part.class = part.class.max(class as u8);
                });
            } else {
                self.holes[class] += chunk.range.len();
            }
            // The free chunk at the end grows with the heap.
            if !chunk.is_used && chunk.range.end + 16 * WORD >= extent.end {
                chunk.range.end = chunk.range.end.saturating_add(self.ungrown);
            }
            // The list must not be reallocated during the walk.
            if chunk.range.len() >= large && self.large.len() < self.large.capacity() {
                self.large.push(chunk);
            }
        }
        (1..CLASSES).rev().for_each(|class| self.holes[class - 1] += self.holes[class]);
    }

    /// Excludes the windows that overlap `block`, which cannot move.
    pub fn pin(&mut self, block: Range<usize>) {
        if block.start >= self.start && !block.is_empty() {
            let (first, last) = ((block.start - self.start) >> self.shift, (block.end - self.start) >> self.shift);
            self.parts.iter_mut().take(last + 1).skip(first).for_each(|part| part.is_fixed = true);
        }
    }

    /// Excludes the windows with blocks of `bytes` or more.
    pub fn exclude_large(&mut self, ground: &dyn CompactableHeap, bytes: usize) {
        for chunk in chunks(ground, self.start).filter(|chunk| chunk.is_used && chunk.range.len() >= bytes) {
            self.pin(chunk.range);
        }
    }

    /// Excludes the windows with blocks that none of the `owners` can move. O(all their blocks).
    pub fn exclude_immovable(&mut self, ground: &dyn CompactableHeap, owners: &mut dyn Relocate) {
        let own = [
            (self.parts.as_ptr() as usize, size_of::<Part>() * self.parts.capacity()),
            (self.large.as_ptr() as usize, size_of::<Chunk>() * self.large.capacity()),
        ];
        let mut subtract =
            |range: Range<usize>| self.visit_parts(range, |part, bytes, _| part.used = part.used.saturating_sub(bytes));
        let mut mover = Mover::surveying(ground, &mut subtract);
        owners.relocate(&mut mover);
        ground.visit_reserve(&mut |block, bytes| _ = mover.size_to_move(block, bytes));
        own.into_iter().for_each(|(block, bytes)| _ = mover.size_to_move(block, bytes));
        drop(mover);
        for part in &mut self.parts {
            *part = Part { is_fixed: part.is_fixed || part.used > 0, ..Part::default() };
        }
        self.walk(ground);
    }

    /// Whether pieces of these sizes fit in the gaps between the excluded parts, however full those gaps are now.
    pub fn has_gaps_for(&self, pieces: &mut dyn Iterator<Item = usize>) -> bool {
        let step = 1usize << self.shift;
        let mut gaps: Vec<usize> = self.parts.split(|part| part.is_fixed).map(|gap| gap.len() * step).collect();
        gaps.last_mut().into_iter().for_each(|last| *last = last.saturating_add(self.ungrown));
        for piece in pieces {
            // A window is longer than its piece by up to two parts.
            let window = piece.saturating_add(2 * step);
            let Some(gap) = gaps.iter_mut().filter(|gap| **gap >= window).min() else { return false };
            *gap -= window;
        }
        true
    }

    /// Visits the parts that a range overlaps, with the bytes of the overlap, and whether the range begins there.
    #[inline(always)]
    fn visit_parts(&mut self, range: Range<usize>, mut visit: impl FnMut(&mut Part, usize, bool)) {
        let (first, end) = (range.start - self.start, range.end - self.start);
        let mut at = first;
        while at < end {
            let index = at >> self.shift;
            let next = (index + 1).saturating_mul(1 << self.shift);
            if let Some(part) = self.parts.get_mut(index) {
                visit(part, next.min(end) - at, at == first);
            }
            at = next;
        }
    }

    /// The bytes of the large blocks that overlap `window`, if each of them fits in a free chunk outside it.
    fn plan_moves(&self, window: &Range<usize>) -> Option<usize> {
        let overlaps = |range: &Range<usize>| range.start < window.end && window.start < range.end;
        let (mut holes, mut count) = ([0; LARGE_SHARE], 0);
        for (Chunk { range, .. }, hole) in self.large.iter().filter(|chunk| !chunk.is_used).zip(&mut holes) {
            let outside = window.start.saturating_sub(range.start).max(range.end.saturating_sub(window.end));
            *hole = outside.min(range.len());
            count += 1;
        }
        let mut bytes = 0;
        for Chunk { range, .. } in self.large.iter().filter(|chunk| chunk.is_used && overlaps(&chunk.range)) {
            // The allocator takes the smallest chunk that fits.
            *holes[..count].iter_mut().filter(|hole| **hole >= range.len()).min()? -= range.len();
            bytes += range.len();
        }
        Some(bytes)
    }

    /// The window of `bytes` that takes the least time to clear, among those whose blocks may be movable and fit
    /// elsewhere. Ties go to the last one. A few large values are cheaper to move than many small keys.
    /// The free memory outside must exceed the blocks by `1 / waste_share`, because some holes are too small.
    pub fn window(&self, bytes: usize, waste_share: usize) -> Option<Range<usize>> {
        let step = 1usize << self.shift;
        let free: usize = self.parts.iter().map(|part| step.saturating_sub(part.used)).sum();
        let (mut best, mut least) = (None, usize::MAX);
        let weigh = |part: &Part| [part.used as u64, part.blocks as u64, u64::from(part.is_fixed)];
        self.visit_windows(bytes, weigh, |window, [used, blocks, fixed]| {
            let used = used as usize;
            let blocks = blocks as usize;
            let outside = free.saturating_sub(window.len().saturating_sub(used));
            if fixed == 0 && outside >= used + used / waste_share && blocks + used / BLOCK_COST <= least {
                let large = self.plan_moves(&window);
                let cost = large.map(|large| blocks + large.max(used) / BLOCK_COST);
                if let Some(cost) = cost.filter(|&cost| cost <= least) {
                    (best, least) = (Some(window), cost);
                }
            }
        });
        best
    }

    /// Visits each run of parts that is long enough for a block of `bytes`, with the sums of its parts' weights. A build
    /// for size does not inline iterator adapters, so this uses none.
    #[inline(always)]
    fn visit_windows(
        &self,
        bytes: usize,
        weigh: impl Fn(&Part) -> [u64; 3],
        mut visit: impl FnMut(Range<usize>, [u64; 3]),
    ) {
        let step = 1usize << self.shift;
        let count = (bytes >> self.shift) + 2;
        let mut sums = [0; 3];
        let mut end = 0;
        while let Some(part) = self.parts.get(end) {
            end += 1;
            let added = weigh(part);
            sums = [sums[0] + added[0], sums[1] + added[1], sums[2] + added[2]];
            let Some(first) = end.checked_sub(count) else { continue };
            let start = self.start + first * step;
            visit(start..start.saturating_add(count * step), sums);
            let removed = weigh(&self.parts[first]);
            sums = [sums[0] - removed[0], sums[1] - removed[1], sums[2] - removed[2]];
        }
    }

    /// A window of `least` to `most` bytes whose blocks very likely all find holes, the longer the better.
    ///
    /// [`Map::window`] prefers large blocks. In a nearly full heap they rarely fit elsewhere, and each failure costs a walk.
    pub fn safe_window(&self, least: usize, most: usize) -> Option<Range<usize>> {
        /// The load of blocks that fill all the holes that are large enough for them.
        const FULL: u64 = 1 << 20;
        let step = 1usize << self.shift;
        // The free bytes of a part count too, because its own holes cannot be used.
        let loads = self.holes.map(|holes| (FULL * step as u64).checked_div(holes as u64).unwrap_or(FULL));
        let load = |part: &Part| {
            if part.is_fixed { FULL } else { loads[usize::from(part.class) + usize::from(part.used > 0)] }
        };
        let weigh = |part: &Part| [load(part), (part.blocks + part.used / BLOCK_COST) as u64, 0];
        let mut bytes = most;
        loop {
            let (mut best, mut lowest) = (None, u64::MAX);
            self.visit_windows(bytes, weigh, |window, [load, cost, _]| {
                if load <= FULL / 4 * 3 && cost < lowest && self.plan_moves(&window).is_some() {
                    (best, lowest) = (Some(window), cost);
                }
            });
            if best.is_some() || bytes <= least {
                return best;
            }
            bytes = least.max(bytes / 3 * 2);
        }
    }

    /// Updates the map after `window` was cleared. Parts of it that are still in use are marked as immovable.
    pub fn update_after_clearing(&mut self, ground: &dyn CompactableHeap, window: &Range<usize>) {
        for part in &mut self.parts {
            (part.used, part.blocks, part.class) = (0, 0, 0);
        }
        self.walk(ground);
        for index in (window.start - self.start) >> self.shift..(window.end - self.start) >> self.shift {
            if let Some(part) = self.parts.get_mut(index) {
                part.is_fixed |= part.used > 0;
            }
        }
    }
}

/// A map is often allocated in the very free space that it then chooses.
impl Relocate for Map {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.parts);
        mover.vector(&mut self.large);
    }
}

/// An owner of heap blocks, which can move them.
pub trait Relocate {
    /// Offers each of its blocks to `mover`, and moves those that it asks for.
    fn relocate(&mut self, mover: &mut Mover);
}

/// A visitor to which owners offer their blocks. It decides which blocks must move, normally those in its window.
pub struct Mover<'m> {
    ground: &'m dyn CompactableHeap,
    window: Range<usize>,
    /// The number of blocks that were moved.
    pub moved: u64,
    /// The number of blocks in the window that their owners have offered.
    pub seen: usize,
    /// The size of the block that found no place. Nothing is moved after it.
    pub stuck: Option<usize>,
    task: Task<'m>,
}

/// What a [`Mover`] does with a block in its window.
enum Task<'m> {
    /// Moves it out of the window.
    Clear,
    /// Reports it as movable.
    Survey(&'m mut dyn FnMut(Range<usize>)),
    /// Frees it and allocates it again, if it follows a hole. Its contents wait in these buffers.
    MergeHoles(Vec<Vec<u8>>),
}

/// The size of a buffer of [`Task::MergeHoles`]. They are small, because all holes are.
const WAITING_BYTES: usize = 2 << 10;

/// Allocates such buffers until they hold `bytes` together. Returns false if memory runs out first.
fn add_buffers(buffers: &mut Vec<Vec<u8>>, bytes: usize) -> bool {
    while buffers.len() * WAITING_BYTES < bytes {
        if room_for(WAITING_BYTES).and_then(|buffer| push_sparing(buffers, buffer)).is_none() {
            return false;
        }
    }
    true
}

/// [`Mover::is_near`] assumes that a block that begins up to this many bytes before the window may overlap it.
const REACH: usize = 64 << 10;

impl<'m> Mover<'m> {
    /// Whether the heap has a hole for the buffer that merging holes takes.
    pub fn can_start() -> bool {
        can_allocate_block(WAITING_BYTES)
    }

    /// Moves all blocks out of `window`. Nothing is allocated there until the mover is dropped.
    pub fn new(ground: &'m dyn CompactableHeap, window: Range<usize>) -> Self {
        ground.fence(window.clone());
        ground.move_reserve();
        Mover::with(ground, window, Task::Clear)
    }

    /// Merges the holes on both sides of each block. This needs no hole that is as large as the block.
    pub fn merging_holes(ground: &'m dyn CompactableHeap) -> Self {
        Mover::with(ground, ground.extent(), Task::MergeHoles(Vec::new()))
    }

    /// Moves nothing, and reports each block that it could move.
    pub fn surveying(ground: &'m dyn CompactableHeap, report: &'m mut dyn FnMut(Range<usize>)) -> Self {
        Mover::with(ground, ground.extent(), Task::Survey(report))
    }

    fn with(ground: &'m dyn CompactableHeap, window: Range<usize>, task: Task<'m>) -> Self {
        Mover { ground, window, moved: 0, seen: 0, stuck: None, task }
    }

    /// A quick check, by address alone, of whether a block may overlap the window.
    #[inline(always)]
    pub fn is_near<T>(&self, block: *const T) -> bool {
        (block as usize).wrapping_sub(self.window.start.wrapping_sub(REACH)) < self.window.len().saturating_add(REACH)
    }

    /// Whether the owner should move the block at `block`, which holds at least `bytes`, by copying it into a new
    /// allocation of the same size. If so, there is memory for that. Returns false for an address that is not a block
    /// of this heap.
    #[inline]
    pub fn wants<T>(&mut self, block: *const T, bytes: usize) -> bool {
        self.size_to_move(block as usize, bytes).is_some_and(|size| self.count_move(size, can_allocate_block(size)))
    }

    /// The usable size of the block at `block`, if it is in the window.
    fn size_to_move(&mut self, block: usize, bytes: usize) -> Option<usize> {
        let at = block.wrapping_sub(WORD);
        let overlaps = at < self.window.end && at + bytes + 16 * WORD > self.window.start;
        if !overlaps
            || self.stuck.is_some()
            || bytes == 0
            || !at.is_multiple_of(WORD)
            || !self.ground.extent().contains(&at)
        {
            return None;
        }
        // SAFETY: this is an aligned word in the heap. If it is not a chunk's header, the size check below rejects it.
        let chunk = unsafe { chunk(at) };
        let fits = (bytes + WORD..=bytes + bytes / 2 + 16 * WORD).contains(&chunk.range.len());
        let size = (chunk.is_used && fits && chunk.range.end > self.window.start).then(|| chunk.range.len() - WORD)?;
        self.seen += 1;
        match &mut self.task {
            Task::Clear => return Some(size),
            Task::Survey(survey) => survey(chunk.range),
            Task::MergeHoles(_) => return chunk.follows_hole.then_some(size),
        }
        None
    }

    /// Records whether there is memory for a block that has to move, and returns that.
    fn count_move(&mut self, bytes: usize, has_room: bool) -> bool {
        self.stuck = (!has_room && matches!(self.task, Task::Clear)).then_some(bytes);
        self.moved += has_room as u64;
        has_room
    }

    /// Moves `block` if necessary, and updates the pointer.
    ///
    /// # Safety
    /// The block must have been allocated with `layout`, whose size is not zero, and `block` must be the only pointer to it.
    pub unsafe fn block(&mut self, block: &mut NonNull<u8>, layout: Layout) {
        if self.size_to_move(block.as_ptr() as usize, layout.size()).is_some() {
            // SAFETY: guaranteed by the caller. The new block has the same layout as the old one.
            unsafe {
                if let Task::MergeHoles(_) = self.task {
                    return self.reallocate(block, layout);
                }
                let moved = NonNull::new(sparing(|| alloc(layout)));
                self.count_move(layout.size(), moved.is_some());
                if let Some(moved) = moved {
                    moved.copy_from_nonoverlapping(*block, layout.size());
                    dealloc(block.as_ptr(), layout);
                    *block = moved;
                }
            }
        }
    }

    /// Frees a block and allocates it again, with the same contents.
    ///
    /// # Safety
    /// As for [`Mover::block`].
    unsafe fn reallocate(&mut self, block: &mut NonNull<u8>, layout: Layout) {
        let (Task::MergeHoles(buffers), ..=8) = (&mut self.task, layout.align()) else { return };
        if buffers.len() * WAITING_BYTES < layout.size() {
            // Buffers that fill the hole before the block would keep it where it is, so they go there last.
            // SAFETY: guaranteed by the caller.
            self.ground.fence(unsafe { hole_before(block.as_ptr()) });
            add_buffers(buffers, layout.size());
            self.ground.unfence();
            if !add_buffers(buffers, layout.size()) {
                return;
            }
        }
        let parts = || (0..layout.size()).step_by(WAITING_BYTES).map(|at| (at, WAITING_BYTES.min(layout.size() - at)));
        // SAFETY: each part is within the block and within its buffer. The allocation cannot fail, because the chunk
        // that was just freed holds it, and the layout's alignment needs no padding.
        unsafe {
            for ((at, length), buffer) in parts().zip(&mut *buffers) {
                buffer.as_mut_ptr().copy_from_nonoverlapping(block.as_ptr().add(at), length);
            }
            dealloc(block.as_ptr(), layout);
            *block = NonNull::new(alloc(layout)).unwrap_or_else(|| handle_alloc_error(layout));
            for ((at, length), buffer) in parts().zip(&*buffers) {
                block.as_ptr().add(at).copy_from_nonoverlapping(buffer.as_ptr(), length);
            }
        }
        self.moved += 1;
    }

    /// Whether the caller should copy a table to a new allocation. An empty table is freed instead: without an item its
    /// address is unknown, and after a large removal such tables would lie all over the heap.
    pub fn wants_table<T>(&mut self, table: &mut HashTable<T>) -> bool {
        let first = table.iter_buckets().next().and_then(|index| Some((index, table.get_bucket(index)?)));
        let Some((index, item)) = first else {
            *table = HashTable::new();
            return false;
        };
        // The buckets are stored in reverse order.
        let start = (&raw const *item).wrapping_sub(table.num_buckets() - 1 - index);
        self.wants(start, table.allocation_size())
    }

    /// Moves the buffer of a vector.
    pub fn vector<T>(&mut self, vector: &mut Vec<T>) {
        let (length, capacity) = (vector.len(), vector.capacity());
        let layout = Layout::array::<T>(capacity).ok().filter(|layout| layout.size() > 0);
        let (Some(layout), Some(start)) = (layout, NonNull::new(vector.as_mut_ptr())) else { return };
        let mut block = start.cast();
        // SAFETY: a vector allocates with the layout of its capacity. The old vector is overwritten, not dropped.
        unsafe {
            self.block(&mut block, layout);
            std::ptr::write(vector, Vec::from_raw_parts(block.cast().as_ptr(), length, capacity));
        }
    }

    /// Moves the buffer of a deque, after making its items contiguous.
    pub fn deque<T>(&mut self, deque: &mut VecDeque<T>) {
        let mut vector = Vec::from(std::mem::take(deque));
        self.vector(&mut vector);
        *deque = vector.into();
    }

    /// Moves the bytes of a string.
    pub fn string(&mut self, string: &mut String) {
        // SAFETY: the bytes stay the same.
        self.vector(unsafe { string.as_mut_vec() });
    }

    /// Moves a boxed slice, but not any memory that its items own.
    pub fn bytes<T>(&mut self, bytes: &mut Box<[T]>) {
        let mut vector = std::mem::take(bytes).into_vec();
        self.vector(&mut vector);
        *bytes = vector.into_boxed_slice();
    }

    /// Moves a list of byte strings, and each of them.
    pub fn names(&mut self, names: &mut Vec<Box<[u8]>>) {
        self.vector(names);
        names.iter_mut().for_each(|name| self.bytes(name));
    }

    /// Moves the allocation of a box.
    pub fn boxed<T>(&mut self, held: &mut Box<T>) {
        let layout = Layout::new::<T>();
        if layout.size() > 0 {
            let mut block = NonNull::from(&mut **held).cast();
            // SAFETY: a box is allocated with its type's layout. The old box is overwritten, not dropped.
            unsafe {
                self.block(&mut block, layout);
                std::ptr::write(held, Box::from_raw(block.cast().as_ptr()));
            }
        }
    }
}

impl Drop for Mover<'_> {
    fn drop(&mut self) {
        self.ground.unfence();
    }
}
