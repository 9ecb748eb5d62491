//! Memory accounting: the exact number of bytes in use, their peak, and an emergency reserve. The reserve is released
//! when an allocation fails, so that the running command can finish.
//!
//! [`Counted`] wraps any allocator that can report the size of its blocks, and does not depend on the target:
//! `src/wasm` wraps the WebAssembly allocator, and tests wrap the system's. The counters are atomics only so that they
//! can be in a static. With one thread, an update costs a load and a store.

pub mod audit;
mod command;
mod compaction;
mod forwarding;
mod large_blocks;
mod largest;
mod need;
mod probe;
mod recent_log;

pub use command::{
    exclude_from_miss, held_list, is_command_reset, is_margin_waived, missed, note_later_need, note_list,
    note_progress, note_shortage, note_validated, promise, promised, reset_command, take_shortage, take_validated,
    waive_margin,
};
pub use compaction::{Block, CompactableHeap, Map, Mover, Relocate, Stretch};
pub use forwarding::{Forwarding, relocate_unshared};
pub use large_blocks::bytes_in_blocks_from;
pub use largest::{
    NAME_COPIES, largest_element, largest_stored, longest_name, lower_largest_stored, note_element, note_name,
    note_stored, reset_largest_element,
};
pub use need::{Need, UNCHECKED};
pub use probe::Probe;
pub(crate) use recent_log::RecentLog;

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ops::Range;
use std::ptr::{NonNull, null_mut};
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicUsize, Ordering::Relaxed};

/// Memory statistics, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The size of all allocations, including the allocator's overhead but not the reserve.
    pub used: usize,
    /// The highest value of `used` so far.
    pub peak: usize,
    /// The memory that the allocator has taken from its host: `used`, the reserve and the free chunks.
    pub heap: usize,
    /// All memory of the instance: the heap, the stack and static data.
    pub total: usize,
    /// The maximum of `total`.
    pub limit: usize,
    /// An allocation failed and the reserve was released. Data must not grow until the reserve has been refilled.
    pub exhausted: bool,
}

impl Usage {
    /// The total free memory, however fragmented, without the reserve.
    pub fn free(&self) -> usize {
        let reserve = if self.exhausted { 0 } else { RESERVE };
        self.ungrown() + self.heap.saturating_sub(self.used + reserve)
    }

    /// Bytes by which the heap may still grow.
    #[inline]
    pub fn ungrown(&self) -> usize {
        self.limit.saturating_sub(self.total)
    }

    /// Whether one command could exhaust memory: the heap can grow by less than twice the sum of `used` and the
    /// reserve.
    #[inline]
    pub fn is_tight(&self) -> bool {
        self.ungrown() / 2 < self.used + RESERVE
    }

    /// Whether even a command that copies no key could exhaust memory: the heap can grow by less than half of `used`
    /// plus twice the reserve. Half is enough, because an index that doubles is small compared to its elements.
    #[inline]
    pub fn is_close(&self) -> bool {
        self.ungrown() < self.used / 2 + 2 * RESERVE
    }
}

/// The layout and the number of the reserve's blocks. Small blocks are easier to allocate again in a fragmented heap,
/// and usually merge into one hole when they are released together.
const BLOCK: Layout = match Layout::from_size_align(64 << 10, 8) {
    Ok(layout) => layout,
    Err(_) => unreachable!(),
};
const BLOCKS: usize = 4;

/// The size of the reserve: the total that a command may allocate without checking first.
pub const RESERVE: usize = BLOCK.size() * BLOCKS;

/// The size up to which an instance's memory may grow without a reserve: see [`Counted::defer_reserve`].
pub const SMALL_INSTANCE: usize = 1 << 20;

/// The smallest memory limit with which the reserve may be deferred.
pub const MIN_LIMIT_TO_DEFER: usize = 8 << 20;

/// Bytes that are certain to fit below the memory limit while the reserve is deferred.
const CERTAIN_ROOM: usize = MIN_LIMIT_TO_DEFER / 4;

thread_local! {
    static IS_RESERVE_DEFERRED: Cell<bool> = const { Cell::new(false) };
    /// See [`CompactableHeap::lend_reserve`].
    static IS_RESERVE_LENT: Cell<bool> = const { Cell::new(false) };
    /// Whether a failed allocation must leave the reserve alone.
    static SPARING: Cell<bool> = const { Cell::new(false) };
    static IS_PROBED: Cell<bool> = const { Cell::new(false) };
}

/// Whether memory must stay within [`SMALL_INSTANCE`], because the reserve has not been allocated yet.
pub fn is_reserve_deferred() -> bool {
    IS_RESERVE_DEFERRED.get()
}

/// Whether `bytes` are known to fit without a trial allocation, which would enlarge a small instance permanently.
pub fn certainly_fits(bytes: usize) -> bool {
    is_reserve_deferred() && bytes <= CERTAIN_ROOM
}

/// Whether `bytes` can be allocated in two equal pieces. Call it before allocations that cannot handle failure. Amounts
/// up to [`UNCHECKED`] always pass, because the reserve covers them. O(1). The check may grow the heap, as the
/// allocations themselves would.
#[inline]
pub fn is_room_for(bytes: usize) -> bool {
    bytes <= UNCHECKED || can_reserve(bytes)
}

/// Whether `bytes` can be allocated as one block, without using the reserve.
#[cold]
pub fn can_allocate_block(bytes: usize) -> bool {
    certainly_fits(bytes) || Probe::default().take(bytes)
}

/// Whether `bytes` can be allocated in two equal pieces, without using the reserve.
#[cold]
#[inline(never)]
pub fn can_reserve(bytes: usize) -> bool {
    let mut held = Probe::default();
    certainly_fits(bytes) || held.take(bytes - bytes / 2) && held.take(bytes / 2)
}

/// Runs `work`, which handles failed allocations itself. Such failures do not release the reserve.
pub fn sparing<R>(work: impl FnOnce() -> R) -> R {
    let before = SPARING.replace(true);
    let result = work();
    // `LocalKey::set` is not inlined in a build for size, and each value of a JSON document gets here.
    SPARING.replace(before);
    result
}

/// The capacity that [`grow_buffer`] would allocate for `more` bytes, or 0 if the buffer has room.
pub fn buffer_growth(buffer: &Vec<u8>, more: usize) -> usize {
    let length = buffer.len();
    match buffer.capacity() - length >= more {
        true => 0,
        // A large buffer grows by a quarter, because doubling would take memory that data needs.
        false => length.saturating_add(more).saturating_add(length.min(RESERVE).max(length / 4)),
    }
}

/// The largest allocation that pushing `more` items would cause, or 0 if the list has room.
pub fn list_growth<T>(list: &Vec<T>, more: usize) -> usize {
    let needed = list.len().saturating_add(more);
    if needed <= list.capacity() {
        return 0;
    }
    // A list that doubles more than once ends below twice its length.
    let before = if needed <= 2 * list.capacity() { list.capacity() } else { needed };
    before.saturating_mul(2 * size_of::<T>())
}

/// Makes room for `more` bytes in a buffer of effects, without the reserve. Returns false if there is no memory.
pub fn grow_buffer(buffer: &mut Vec<u8>, more: usize) -> bool {
    let Some(ample) = buffer_growth(buffer, more).checked_sub(buffer.len() + 1) else { return true };
    leaving(more, || buffer.try_reserve_exact(ample + 1).or_else(|_| buffer.try_reserve_exact(more)).ok()).is_some()
}

/// An empty vector with a capacity of `count` items, if it can be allocated without the reserve.
pub fn room_for<T>(count: usize) -> Option<Vec<T>> {
    #[cfg(test)]
    if count > tests::MOST.get() {
        return None;
    }
    let mut room = Vec::new();
    sparing(|| room.try_reserve_exact(count)).ok()?;
    Some(room)
}

/// Pushes an item, if there is memory for it without the reserve.
pub fn push_sparing<T>(items: &mut Vec<T>, item: T) -> Option<()> {
    if items.len() == items.capacity() {
        #[cfg(test)]
        if items.len() >= tests::MOST.get() {
            return None;
        }
        sparing(|| items.try_reserve(1)).ok()?;
    }
    items.push(item);
    Some(())
}

/// A copy of `bytes`, if there is memory for it without the reserve.
pub fn copy_sparing(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut copy = room_for(bytes.len())?;
    copy.extend_from_slice(bytes);
    Some(copy)
}

/// A size in bytes that is too small for [`leaving`] to check.
const SMALL: usize = 4 << 10;

/// Like [`sparing`], but also requires half the reserve's size to stay free, unless `whole`, the resulting size of the
/// block, is negligible. Once the reserve is gone, this leaves the remaining memory to allocations that cannot fail.
pub fn leaving<R>(whole: usize, work: impl FnOnce() -> Option<R>) -> Option<R> {
    let mut rest = Probe::default();
    let fits = whole <= SMALL || IS_PROBED.get() || certainly_fits(whole) || rest.take(RESERVE / 2);
    fits.then(|| sparing(work))?
}

/// Runs `work`, for which a probe has just found memory that includes half a reserve. [`leaving`] does not check for that
/// again, because its own probe would shift the new blocks, and leave a small hole where a large one is needed.
pub fn after_probe<R>(work: impl FnOnce() -> R) -> R {
    let before = IS_PROBED.replace(true);
    let result = work();
    IS_PROBED.set(before);
    result
}

/// Grows a buffer by `more` bytes, using the reserve if necessary. This is for work that must progress even when memory
/// is full, and that frees the buffer soon. Returns false if there is no memory.
pub fn reserve_urgently(buffer: &mut Vec<u8>, more: usize) -> bool {
    #[cfg(test)]
    if more > tests::LARGEST.get() {
        return false;
    }
    buffer.try_reserve_exact(more).is_ok()
}

/// The heap space that an allocation of `bytes` takes with dlmalloc, the allocator in WebAssembly. It adds a header of
/// one word and rounds up to a multiple of two words, with a minimum of four.
pub fn allocated(bytes: usize) -> usize {
    const WORD: usize = size_of::<usize>();
    match bytes {
        0 => 0,
        _ => (bytes + WORD).next_multiple_of(2 * WORD).max(4 * WORD),
    }
}

/// Returns `pointer` without the compiler's knowledge of which allocation it points into.
///
/// The compiler treats each result of the global allocator as a separate object of exactly the requested size, but the
/// allocator also accesses the header before it and the neighboring chunks. If `dealloc` is inlined into the function
/// that allocated the block, LLVM sees those accesses as out of bounds and replaces the header with an undefined value.
/// Every pointer that comes from a block's owner must therefore pass through here before it is used to reach a header.
///
/// The compiler may assume nothing about the result of a volatile read. In contrast, `black_box` and `#[inline(never)]`
/// are only hints, and LLVM folds a round trip through an integer.
#[inline(always)]
fn hide_provenance(pointer: *mut u8) -> *mut u8 {
    // SAFETY: this reads an initialized local variable.
    unsafe { (&raw const pointer).read_volatile() }
}

/// An allocator that can report the size of a block.
///
/// # Safety
/// As for [`GlobalAlloc`]. In addition, `size_of` must return the same value for the whole lifetime of a block.
pub unsafe trait Heap: GlobalAlloc {
    /// The size of the block at `block`, including the allocator's overhead.
    ///
    /// # Safety
    /// `block` was returned by this allocator and was not freed.
    unsafe fn size_of(&self, block: *mut u8) -> usize;
}

/// A heap in one range of addresses, divided into chunks as [`CompactableHeap`] describes.
///
/// # Safety
/// As for [`CompactableHeap`]. In addition, every block must hold at least three words, whatever size was requested.
pub unsafe trait Chunked: Heap {
    /// See [`CompactableHeap::extent`].
    fn extent(&self) -> Range<usize>;
}

/// An allocator wrapper that counts the bytes in use and manages the reserve.
pub struct Counted<H> {
    heap: H,
    used: AtomicUsize,
    peak: AtomicUsize,
    reserve: [AtomicPtr<u8>; BLOCKS],
    exhausted: AtomicBool,
    /// The start and end of the window in which nothing may be allocated. See [`CompactableHeap::fence`].
    fence: [AtomicUsize; 2],
    /// A linked list of blocks in the fenced window, which stay allocated until the fence is removed.
    held: AtomicPtr<Plug>,
    /// The blocks of [`CompactableHeap::set_aside`], as a list of the same kind. The last one that was added comes first.
    aside: AtomicPtr<Plug>,
}

/// Bytes that a plug leaves of a free chunk, so that the heap can enlarge it in place.
const PLUG_GAP: usize = 64;

/// The list node in a block that is held only to keep the allocator from reusing its memory.
struct Plug {
    next: *mut Plug,
    size: usize,
    align: usize,
}

impl Plug {
    /// Adds a block to the front of a list.
    ///
    /// # Safety
    /// A [`Chunked`] heap returned `block` for `layout`, and it has no other owner.
    unsafe fn push(list: &AtomicPtr<Plug>, block: *mut u8, layout: Layout) {
        let plug = Plug { next: list.load(Relaxed), size: layout.size(), align: layout.align() };
        // SAFETY: such a block has room for three words.
        unsafe { block.cast::<Plug>().write_unaligned(plug) };
        list.store(block.cast(), Relaxed);
    }
}

impl<H: Heap> Counted<H> {
    /// Wraps `heap`, which must have no allocations. There is no reserve until [`Counted::refill`].
    pub const fn new(heap: H) -> Self {
        Counted {
            heap,
            used: AtomicUsize::new(0),
            peak: AtomicUsize::new(0),
            reserve: [const { AtomicPtr::new(null_mut()) }; BLOCKS],
            exhausted: AtomicBool::new(false),
            fence: [const { AtomicUsize::new(0) }; 2],
            held: AtomicPtr::new(null_mut()),
            aside: AtomicPtr::new(null_mut()),
        }
    }

    /// The underlying allocator.
    pub fn heap(&self) -> &H {
        &self.heap
    }

    /// The statistics that this wrapper tracks. The other fields are 0, and the target's code fills them in.
    #[inline]
    pub fn usage(&self) -> Usage {
        Usage {
            used: self.used.load(Relaxed),
            peak: self.peak.load(Relaxed),
            exhausted: self.is_exhausted(),
            ..Usage::default()
        }
    }

    /// Whether an allocation failed and the reserve is gone.
    #[inline]
    pub fn is_exhausted(&self) -> bool {
        self.exhausted.load(Relaxed)
    }

    /// The bytes of the reserve that are currently held.
    pub fn reserved(&self) -> usize {
        self.reserve.iter().filter(|block| !block.load(Relaxed).is_null()).count() * BLOCK.size()
    }

    /// The blocks of the reserve, unless they are adjacent. In that case they stay, to form one hole when they are
    /// released.
    fn movable_reserve(&self) -> &[AtomicPtr<u8>] {
        let addresses = self.reserve.iter().map(|place| place.load(Relaxed) as usize);
        let span = addresses.clone().max().unwrap_or(0) - addresses.min().unwrap_or(0);
        &self.reserve[..if span < RESERVE { 0 } else { BLOCKS }]
    }

    /// Postpones [`Counted::refill`] until an allocation fails, so that a small instance does not pay for a reserve.
    /// The heap must refuse to grow beyond [`SMALL_INSTANCE`] while [`is_reserve_deferred`], and its real limit must be
    /// at least [`MIN_LIMIT_TO_DEFER`].
    pub fn defer_reserve(&self) {
        IS_RESERVE_DEFERRED.set(self.reserved() == 0);
    }

    /// Allocates the reserve and clears the exhausted flag. If not all of it fits, releases the rest and sets the flag.
    pub fn refill(&self) {
        if IS_RESERVE_LENT.get() {
            return;
        }
        IS_RESERVE_DEFERRED.set(false);
        // The reserve matters more than the places that an earlier command has left set aside.
        while self.free_first(&self.aside, 0) {}
        let mut whole = true;
        for place in &self.reserve {
            if place.load(Relaxed).is_null() {
                // SAFETY: the layout's size is not zero, and the block is later freed to the same heap.
                place.store(unsafe { self.heap.alloc(BLOCK) }, Relaxed);
            }
            whole &= !place.load(Relaxed).is_null();
        }
        self.exhausted.store(!whole, Relaxed);
        if !whole {
            self.release();
        }
    }

    /// Frees the reserve. Returns whether any of it was held.
    pub fn release(&self) -> bool {
        let mut any = false;
        for place in &self.reserve {
            let block = place.swap(null_mut(), Relaxed);
            if !block.is_null() {
                // SAFETY: the block was allocated with this layout, and its only pointer has just been cleared.
                unsafe { self.heap.dealloc(block, BLOCK) };
                any = true;
            }
        }
        any
    }

    /// Retries a failed allocation after freeing the blocks that were set aside, and finally the reserve. The reserve
    /// is not released for a request that exceeds it, because callers that ask for that much handle failure.
    #[cold]
    #[inline(never)]
    fn last_resort(&self, size: usize, retry: &dyn Fn() -> *mut u8) -> *mut u8 {
        // The smallest block that is large enough goes first. Several smaller ones may form a hole together.
        while self.free_first(&self.aside, size) || self.free_first(&self.aside, 0) {
            let block = retry();
            if !block.is_null() {
                return block;
            }
        }
        if is_reserve_deferred() {
            // The reserve goes first, because this allocation may take all the memory that is left.
            self.refill();
            let block = retry();
            if !block.is_null() {
                return block;
            }
        }
        if size > RESERVE || SPARING.get() || !self.release() {
            command::note_miss(size, self.used.load(Relaxed));
            return null_mut();
        }
        self.exhausted.store(true, Relaxed);
        retry()
    }

    #[inline]
    fn count(&self, more: usize, less: usize) {
        let used = self.used.load(Relaxed).wrapping_add(more).wrapping_sub(less);
        self.used.store(used, Relaxed);
        audit::note_used(used);
        if used > self.peak.load(Relaxed) {
            self.peak.store(used, Relaxed);
        }
        if more | less >= large_blocks::MIN_LARGE_BLOCK {
            large_blocks::count(more, less);
        }
    }

    /// Whether any of the `size` bytes at `block` are in the fenced window.
    fn is_fenced(&self, block: *mut u8, size: usize) -> bool {
        let at = block as usize;
        at != 0 && at < self.fence[1].load(Relaxed) && at + size > self.fence[0].load(Relaxed)
    }

    /// Keeps `block` allocated until the fence is removed.
    ///
    /// # Safety
    /// The heap returned `block` for `layout`, and it has no other owner.
    unsafe fn hold(&self, block: *mut u8, layout: Layout) {
        // SAFETY: only a `Chunked` heap has a fence.
        unsafe { Plug::push(&self.held, block, layout) };
    }

    /// Frees the first block of a list that has at least `min_size` bytes, and returns whether there was one.
    fn free_first(&self, list: &AtomicPtr<Plug>, min_size: usize) -> bool {
        let mut link = list.as_ptr();
        // SAFETY: each link is null or leads to a block of this heap, which holds its layout and has no other owner.
        unsafe {
            while let Some(block) = NonNull::new(link.read_unaligned()) {
                let plug = block.read_unaligned();
                if plug.size >= min_size {
                    link.write_unaligned(plug.next);
                    self.heap.dealloc(block.as_ptr().cast(), Layout::from_size_align_unchecked(plug.size, plug.align));
                    return true;
                }
                link = &raw mut (*block.as_ptr()).next;
            }
        }
        false
    }

    /// Holds `block` and retries the allocation for as long as the result is in the fenced window.
    #[cold]
    #[inline(never)]
    fn allocate_outside_fence(&self, mut block: *mut u8, layout: Layout, retry: &dyn Fn() -> *mut u8) -> *mut u8 {
        while self.is_fenced(block, layout.size()) {
            // SAFETY: the heap has just returned the block for this layout, and only a `Chunked` heap has a fence. A block
            // that grows stays within a free chunk, so its size is valid for a layout.
            unsafe {
                // Take the rest of the free chunk too. Otherwise it would come back in thousands of small blocks.
                let to_fence_end = self.fence[1].load(Relaxed) - block as usize;
                let size = (layout.size() + compaction::free_after(block)).min(to_fence_end).saturating_sub(PLUG_GAP);
                let grows = cfg!(feature = "fast-paths") && size > 2 * layout.size();
                let grown = if grows { self.heap.realloc(block, layout, size) } else { null_mut() };
                match grown.is_null() {
                    true => self.hold(block, layout),
                    false => self.hold(grown, Layout::from_size_align_unchecked(size, layout.align())),
                }
            }
            block = retry();
        }
        block
    }

    /// Allocates with `make` and updates the counters. `old` is the block that `make` reallocates, if any.
    #[inline]
    fn counted(&self, layout: Layout, make: impl Fn() -> *mut u8, old: Option<*mut u8>) -> *mut u8 {
        // SAFETY: `size_of` is only called for the old block before it is freed, or for a block that the heap just
        // returned.
        let before = old.map_or(0, |block| unsafe { self.heap.size_of(block) });
        let mut block = make();
        if self.fence[1].load(Relaxed) != 0 && old.is_none() {
            block = self.allocate_outside_fence(block, layout, &make);
        }
        if block.is_null() {
            block = self.last_resort(layout.size(), &make);
        }
        if !block.is_null() {
            let size = unsafe { self.heap.size_of(block) };
            if audit::IS_ON && size > before {
                // A block that has grown in place might have had to move.
                audit::note_allocation(self.used.load(Relaxed) + size, SPARING.get());
            }
            if Some(block) == old {
                self.count(size, before);
            } else {
                // A block that moved briefly existed twice, which counts towards the peak.
                self.count(size, 0);
                self.count(0, before);
            }
        }
        block
    }
}

// SAFETY: every call is forwarded to the heap with the same arguments, and `last_resort` only repeats that call.
unsafe impl<H: Heap> GlobalAlloc for Counted<H> {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        self.counted(layout, || unsafe { self.heap.alloc(layout) }, None)
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        self.counted(layout, || unsafe { self.heap.alloc_zeroed(layout) }, None)
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let block = hide_provenance(block);
        self.count(0, unsafe { self.heap.size_of(block) });
        // The heap would otherwise offer this memory for the next block that is moved.
        if cfg!(feature = "fast-paths") && self.fence[1].load(Relaxed) != 0 && self.is_fenced(block, layout.size()) {
            return unsafe { self.hold(block, layout) };
        }
        unsafe { self.heap.dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        let block = hide_provenance(block);
        // SAFETY: the caller guarantees that the size is valid for a layout.
        let new = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        self.counted(new, || unsafe { self.heap.realloc(block, layout, size) }, Some(block))
    }
}

// SAFETY: `Chunked` requires the same chunk layout of the underlying heap.
unsafe impl<H: Chunked> CompactableHeap for Counted<H> {
    fn extent(&self) -> Range<usize> {
        self.heap.extent()
    }

    fn fence(&self, window: Range<usize>) {
        self.fence[0].store(window.start, Relaxed);
        self.fence[1].store(window.end, Relaxed);
    }

    fn visit_reserve(&self, visit: &mut dyn FnMut(usize, usize)) {
        self.movable_reserve().iter().for_each(|place| visit(place.load(Relaxed) as usize, BLOCK.size()));
    }

    fn move_reserve(&self) {
        for place in self.movable_reserve().iter().filter(|place| self.is_fenced(place.load(Relaxed), BLOCK.size())) {
            // SAFETY: the layout's size is not zero. The old block was allocated with it, and its only pointer is
            // replaced.
            unsafe {
                let allocate = || self.heap.alloc(BLOCK);
                let moved = self.allocate_outside_fence(allocate(), BLOCK, &allocate);
                if !moved.is_null() {
                    self.hold(place.swap(moved, Relaxed), BLOCK);
                }
            }
        }
    }

    fn lend_reserve(&self, work: &mut dyn FnMut()) {
        self.exhausted.fetch_or(self.release(), Relaxed);
        IS_RESERVE_LENT.set(true);
        work();
        IS_RESERVE_LENT.set(false);
    }

    fn unfence(&self) {
        self.fence(0..0);
        while self.free_first(&self.held, 0) {}
    }

    fn set_aside(&self, bytes: usize) -> bool {
        let Ok(layout) = Layout::from_size_align(bytes.max(1), 1) else { return false };
        // SAFETY: the layout's size is not zero, and the new block has no other owner.
        unsafe {
            let block = NonNull::new(self.heap.alloc(layout));
            block.map(|block| Plug::push(&self.aside, block.as_ptr(), layout)).is_some()
        }
    }

    fn release_aside(&self) {
        while self.free_first(&self.aside, 0) {}
    }
}

#[cfg(test)]
pub(crate) mod tests;
