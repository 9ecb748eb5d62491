//! Free memory in one piece. A heap that may not grow falls into pieces: half of it may be free, and no piece large enough for
//! a value that comes. What is in use in some stretch of it is then moved out ([`Mover`]), by its owners, who alone know
//! what points at it. While that goes on nothing new is put there ([`Ground::fence`]).
//!
//! A [`Map`] says where least is in use. It costs a walk over the heap, and to clear a window one over all that owners have: O(blocks)
//! both.

use super::{has_piece, hide_provenance, room_for, RESERVE};
use std::alloc::{alloc, dealloc, Layout};
use std::collections::VecDeque;
use std::ops::Range;
use std::ptr::NonNull;

const WORD: usize = size_of::<usize>();

/// The flag of a chunk that is in use; all flags.
const USED: usize = 2;
const FLAGS: usize = 7;

/// A heap in one range of addresses that is cut into chunks without gaps.
///
/// # Safety
/// From the start of `extent` to its end each chunk begins with a word: its size, which is a multiple of eight and leads to the next
/// chunk, and in the lowest bits flags, of which the second says that it is in use. The block that was handed out
/// follows the word.
pub unsafe trait Ground {
    /// Where the first chunk's word stands, and the end of the last. Empty before the first allocation.
    fn extent(&self) -> Range<usize>;

    /// Hands out nothing in `window` until [`Ground::unfence`].
    fn fence(&self, window: Range<usize>);

    /// Ends [`Ground::fence`]: what is free in the window can be had again.
    fn unfence(&self);
}

impl std::fmt::Debug for dyn Ground {
    fn fmt(&self, out: &mut std::fmt::Formatter) -> std::fmt::Result {
        self.extent().fmt(out)
    }
}

/// A chunk: its bytes, those of the word included.
struct Chunk {
    range: Range<usize>,
    is_used: bool,
}

/// A pointer to any address in the heap, even if that address was computed from a block that does not contain it.
fn heap_pointer(address: usize) -> *const u8 {
    hide_provenance(std::ptr::with_exposed_provenance_mut(address))
}

/// The chunk whose word stands at `at`.
///
/// # Safety
/// `at` lies in the extent of a [`Ground`], at a word.
unsafe fn chunk(at: usize) -> Chunk {
    // SAFETY: by the caller's promise.
    let head = unsafe { heap_pointer(at).cast::<usize>().read_volatile() };
    Chunk { range: at..at + (head & !FLAGS), is_used: head & USED != 0 }
}

/// All chunks from `at` on, which is one's word. Do not allocate or free while iterating: that can merge chunks and
/// leave the iterator inside a block.
fn chunks(ground: &dyn Ground, mut at: usize) -> impl Iterator<Item = Chunk> {
    let end = ground.extent().end;
    std::iter::from_fn(move || {
        // SAFETY: each chunk leads to the next, by the promise of the heap; behind the last word that could have one nothing is read.
        let chunk = (at + WORD <= end).then(|| unsafe { chunk(at) })?;
        at = chunk.range.end;
        (!chunk.range.is_empty() && at < end).then_some(chunk)
    })
}

/// A stretch of whole chunks.
pub struct Stretch {
    /// Where it lies.
    pub window: Range<usize>,
    /// Bytes in use.
    pub used: usize,
    /// The blocks in use.
    pub blocks: Vec<Block>,
}

/// A block in use, of which the owner is not known.
#[derive(Clone, Copy)]
pub struct Block {
    /// Its address.
    pub at: usize,
    bytes: usize,
}

impl Stretch {
    /// The stretch of `bytes` from a block on that is in use. Nothing where the heap ends before, or has no room for the list. O(chunks in it).
    ///
    /// # Safety
    /// `block` was handed out by `ground` and was not freed.
    pub unsafe fn from<T>(ground: &dyn Ground, block: *const T, bytes: usize) -> Option<Stretch> {
        let start = (block as usize).wrapping_sub(WORD);
        // The list must not grow during the walk. Allocating it can add one block to the stretch: its own.
        let within = chunks(ground, start).take_while(|chunk| chunk.range.start - start <= bytes);
        let blocks = room_for(within.filter(|chunk| chunk.is_used).count() + 1)?;
        let mut stretch = Stretch { window: start..start, used: 0, blocks };
        for Chunk { range, is_used } in chunks(ground, start) {
            stretch.window.end = range.end;
            if is_used {
                stretch.used += range.len();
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
    /// What stands in it, as far as there is place in `into`.
    pub fn read<'b>(&self, into: &'b mut [u8]) -> &'b [u8] {
        let count = self.bytes.min(into.len());
        let start = heap_pointer(self.at);
        for (at, byte) in into[..count].iter_mut().enumerate() {
            // SAFETY: a byte of a block that is in use. Nobody may have written it yet: read as volatile it is what the memory holds.
            *byte = unsafe { start.add(at).read_volatile() };
        }
        &into[..count]
    }
}

/// Stretches that a map has at most, and bytes of the shortest.
const PARTS: usize = 4096;
const SHORTEST: usize = 4096;

/// How much of the heap is in use, stretch by stretch.
pub struct Map {
    start: usize,
    /// Bytes of a stretch, as a power of two.
    shift: u32,
    used: Vec<usize>,
    /// Whether something there cannot be moved.
    fixed: Vec<bool>,
}

impl Map {
    /// Walks the heap; nothing where there is no room for a map.
    pub fn new(ground: &dyn Ground) -> Option<Map> {
        let extent = ground.extent();
        let step = (extent.len() / PARTS).next_power_of_two().max(SHORTEST);
        let count = extent.len().div_ceil(step);
        let (mut used, mut fixed) = (room_for(count)?, room_for(count)?);
        used.resize(count, 0);
        fixed.resize(count, false);
        let mut map = Map { start: extent.start, shift: step.ilog2(), used, fixed };
        map.walk(ground);
        Some(map)
    }

    fn walk(&mut self, ground: &dyn Ground) {
        for chunk in chunks(ground, self.start).filter(|chunk| chunk.is_used) {
            let (mut at, end) = (chunk.range.start - self.start, chunk.range.end - self.start);
            while at < end {
                let part = at >> self.shift;
                let next = (part + 1) << self.shift;
                if let Some(used) = self.used.get_mut(part) {
                    *used += next.min(end) - at;
                }
                at = next;
            }
        }
    }

    /// The window of `bytes` in which least is in use, if all of it may be movable and there is room for that elsewhere. Of equal
    /// ones the last.
    pub fn window(&self, bytes: usize) -> Option<Range<usize>> {
        let (step, count) = (1usize << self.shift, (bytes >> self.shift) + 2);
        let free: usize = self.used.iter().map(|used| step.saturating_sub(*used)).sum();
        let mut best: Option<(usize, usize)> = None;
        let (mut sum, mut fixed) = (0, 0);
        for (at, used) in self.used.iter().enumerate() {
            sum += used;
            fixed += self.fixed[at] as usize;
            let Some(first) = (at + 1).checked_sub(count) else { continue };
            if fixed == 0 && best.is_none_or(|(least, _)| sum <= least) {
                best = Some((sum, first));
            }
            sum -= self.used[first];
            fixed -= self.fixed[first] as usize;
        }
        let (used, first) = best?;
        // What is free outside lies in pieces, of which some are too small.
        let outside = free.saturating_sub((count * step).saturating_sub(used));
        let start = self.start + first * step;
        (outside >= used + used / 4).then_some(start..start + count * step)
    }

    /// Looks again after `window` was cleared: what is still in use there cannot be moved.
    pub fn look_again(&mut self, ground: &dyn Ground, window: &Range<usize>) {
        self.used.fill(0);
        self.walk(ground);
        for part in (window.start - self.start) >> self.shift..(window.end - self.start) >> self.shift {
            if let (Some(used), Some(fixed)) = (self.used.get(part), self.fixed.get_mut(part)) {
                *fixed |= *used > 0;
            }
        }
    }
}

/// What owns blocks on the heap.
pub trait Relocate {
    /// Shows `mover` each of them, and moves those it wants moved.
    fn relocate(&mut self, mover: &mut Mover);
}

/// Goes through all that owners have, to have moved what lies in a window.
pub struct Mover<'m> {
    ground: &'m dyn Ground,
    window: Range<usize>,
    /// Blocks that were moved.
    pub moved: u64,
    /// There was no room for one.
    is_stuck: bool,
}

/// Blocks that begin so many bytes before a window may reach into it, as far as [`Mover::is_near`] knows.
const REACH: usize = 64 << 10;

impl<'m> Mover<'m> {
    /// Has all moved that lies in `window`, where nothing new is put until this is dropped.
    pub fn new(ground: &'m dyn Ground, window: Range<usize>) -> Self {
        ground.fence(window.clone());
        Mover { ground, window, moved: 0, is_stuck: false }
    }

    /// Whether a block may lie in the window, of which only the address is known yet.
    #[inline(always)]
    pub fn is_near<T>(&self, block: *const T) -> bool {
        (block as usize).wrapping_sub(self.window.start - REACH) < self.window.len() + REACH
    }

    /// Whether the owner of the block that begins at `block` and holds `bytes` at least is to move it: to copy it into a
    /// new one of the same size, for which there is room then. What is no block of this heap stays.
    #[inline]
    pub fn wants<T>(&mut self, block: *const T, bytes: usize) -> bool {
        let at = (block as usize).wrapping_sub(WORD);
        at < self.window.end && at + bytes + 16 * WORD > self.window.start && self.is_to_move(at, bytes)
    }

    #[cold]
    fn is_to_move(&mut self, at: usize, bytes: usize) -> bool {
        if self.is_stuck || bytes == 0 || at % WORD != 0 || !self.ground.extent().contains(&at) {
            return false;
        }
        // SAFETY: a word in the heap. Where it is no chunk's the sizes do not fit, and nothing is done.
        let chunk = unsafe { chunk(at) };
        let fits = (bytes + WORD..=bytes + bytes / 2 + 16 * WORD).contains(&chunk.range.len());
        chunk.is_used && fits && chunk.range.end > self.window.start && self.has_room(chunk.range.len() - WORD)
    }

    fn has_room(&mut self, bytes: usize) -> bool {
        let there_is = has_piece(bytes);
        self.is_stuck |= !there_is;
        self.moved += there_is as u64;
        there_is
    }

    /// Moves the block at `block`, if it is to be moved.
    ///
    /// # Safety
    /// It was allocated with `layout`, which has a size, and nothing but `block` points at it.
    pub unsafe fn block(&mut self, block: &mut NonNull<u8>, layout: Layout) {
        if self.wants(block.as_ptr(), layout.size()) {
            // SAFETY: by the caller's promise; the new block has the layout of the old one.
            unsafe {
                if let Some(moved) = NonNull::new(alloc(layout)) {
                    moved.copy_from_nonoverlapping(*block, layout.size());
                    dealloc(block.as_ptr(), layout);
                    *block = moved;
                }
            }
        }
    }

    /// Moves what a vector has on the heap.
    pub fn vector<T>(&mut self, vector: &mut Vec<T>) {
        if self.wants(vector.as_ptr(), vector.capacity() * size_of::<T>()) {
            let mut moved = Vec::with_capacity(vector.capacity());
            moved.append(vector);
            *vector = moved;
        }
    }

    /// Moves what a deque has on the heap, for which it is laid out from the front.
    pub fn deque<T>(&mut self, deque: &mut VecDeque<T>) {
        let mut vector = Vec::from(std::mem::take(deque));
        self.vector(&mut vector);
        *deque = vector.into();
    }

    /// Moves bytes in a box.
    pub fn bytes(&mut self, bytes: &mut Box<[u8]>) {
        if self.wants(bytes.as_ptr(), bytes.len()) {
            *bytes = bytes.to_vec().into();
        }
    }

    /// Moves what a box holds.
    pub fn boxed<T>(&mut self, held: &mut Box<T>) {
        let layout = Layout::new::<T>();
        if layout.size() > 0 {
            let mut block = NonNull::from(&mut **held).cast();
            // SAFETY: what a box points at was allocated with its type's layout. The old pointer is written over, not dropped.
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

/// Has the heap take what memory it still may, which is `left` bytes: a free end that is too short for a request grows no longer by it.
pub fn take_all(left: usize) {
    let mut part = left;
    while part > RESERVE && !has_piece(part) {
        part -= part / 8;
    }
}
