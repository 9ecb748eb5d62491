//! A bounded heap for one thread: the WebAssembly build's allocator and accounting, over a fixed region of memory.
//! Other threads, and this one outside [`within`], use the system allocator.

use cachelet::memory::{Chunked, CompactableHeap, Counted, Heap, RESERVE, Usage};
use dlmalloc::Dlmalloc;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::{Cell, UnsafeCell};
use std::ptr::null_mut;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The size of the region in bytes.
const SIZE: usize = 32 << 20;
const PAGE: usize = 64 << 10;

#[repr(align(65536))]
struct Space(UnsafeCell<[u8; SIZE]>);

// SAFETY: only dlmalloc hands out this memory.
unsafe impl Sync for Space {}

static SPACE: Space = Space(UnsafeCell::new([0; SIZE]));
static TAKEN: AtomicUsize = AtomicUsize::new(0);
static CEILING: AtomicUsize = AtomicUsize::new(SIZE);

struct Memory;

// SAFETY: each byte of the space is handed out once.
unsafe impl dlmalloc::Allocator for Memory {
    fn alloc(&self, size: usize) -> (*mut u8, usize, u32) {
        let (taken, size) = (TAKEN.load(Relaxed), size.next_multiple_of(PAGE));
        if taken + size > CEILING.load(Relaxed) {
            return (null_mut(), 0, 0);
        }
        TAKEN.store(taken + size, Relaxed);
        (SPACE.0.get().cast::<u8>().wrapping_add(taken), size, 0)
    }

    fn remap(&self, _: *mut u8, _: usize, _: usize, _: bool) -> *mut u8 {
        null_mut()
    }

    fn free_part(&self, _: *mut u8, _: usize, _: usize) -> bool {
        false
    }

    fn free(&self, _: *mut u8, _: usize) -> bool {
        false
    }

    fn can_release_part(&self, _: u32) -> bool {
        false
    }

    fn allocates_zeros(&self) -> bool {
        false
    }

    fn page_size(&self) -> usize {
        PAGE
    }
}

struct Dl(UnsafeCell<Dlmalloc<Memory>>);

// SAFETY: only the thread that is inside `within` uses it.
unsafe impl Sync for Dl {}

impl Dl {
    #[allow(clippy::mut_from_ref)]
    fn get(&self) -> &mut Dlmalloc<Memory> {
        // SAFETY: there is one thread, and the allocator is never reentered.
        unsafe { &mut *self.0.get() }
    }
}

thread_local! {
    static UNTIL_FAILURE: Cell<Option<usize>> = const { Cell::new(None) };
}

/// Makes one allocation of at least a kilobyte fail, after `after` others. Returns the previous countdown, which is
/// `None` once its allocation has failed.
pub fn fail_allocation(after: Option<usize>) -> Option<usize> {
    UNTIL_FAILURE.replace(after)
}

fn is_to_fail(size: usize) -> bool {
    // Larger allocations are tested for beforehand, and then cannot fail.
    (1024..=RESERVE).contains(&size)
        && UNTIL_FAILURE.replace(UNTIL_FAILURE.get().and_then(|left| left.checked_sub(1))) == Some(0)
}

// SAFETY: each call is forwarded to dlmalloc unchanged, or fails.
unsafe impl GlobalAlloc for Dl {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if is_to_fail(layout.size()) {
            return null_mut();
        }
        unsafe { self.get().malloc(layout.size(), layout.align()) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { self.get().free(block, layout.size(), layout.align()) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        if is_to_fail(size) {
            return null_mut();
        }
        unsafe { self.get().realloc(block, layout.size(), layout.align(), size) }
    }
}

// SAFETY: dlmalloc keeps a chunk's size in the word before the block, with flags in the lowest bits.
unsafe impl Heap for Dl {
    unsafe fn size_of(&self, block: *mut u8) -> usize {
        unsafe { block.cast::<usize>().sub(1).read() & !7 }
    }
}

// SAFETY: the space is handed out from its start without gaps, so all chunks are contiguous.
unsafe impl Chunked for Dl {
    fn extent(&self) -> std::ops::Range<usize> {
        let start = SPACE.0.get() as usize;
        start + size_of::<usize>()..start + TAKEN.load(Relaxed)
    }
}

/// The heap, for the engine's compaction.
pub fn ground() -> &'static dyn CompactableHeap {
    &HEAP
}

static HEAP: Counted<Dl> = Counted::new(Dl(UnsafeCell::new(Dlmalloc::new_with_allocator(Memory))));

thread_local! {
    static WITHIN: Cell<bool> = const { Cell::new(false) };
}

struct Split;

#[global_allocator]
static SPLIT: Split = Split;

fn is_ours(block: *mut u8) -> bool {
    (block as usize).wrapping_sub(SPACE.0.get() as usize) < SIZE
}

// SAFETY: a block's address identifies the allocator that it came from, and it is returned to that one.
unsafe impl GlobalAlloc for Split {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        unsafe {
            match WITHIN.get() {
                true => HEAP.alloc(layout),
                false => System.alloc(layout),
            }
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe {
            match is_ours(block) {
                true => HEAP.dealloc(block, layout),
                false => System.dealloc(block, layout),
            }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        unsafe {
            match is_ours(block) {
                true => HEAP.realloc(block, layout, size),
                false => System.realloc(block, layout, size),
            }
        }
    }
}

/// Restores this thread's previous allocator when dropped, also during a panic.
struct Back(bool);

impl Drop for Back {
    fn drop(&mut self) {
        WITHIN.set(self.0);
    }
}

/// Waits for exclusive use of the arena, which all tests share.
pub fn alone() -> MutexGuard<'static, ()> {
    static ALONE: Mutex<()> = Mutex::new(());
    ALONE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs `work` with allocations in the arena.
pub fn within<R>(work: impl FnOnce() -> R) -> R {
    let _back = Back(WITHIN.replace(true));
    work()
}

/// Runs `work` with the system allocator, from inside [`within`].
pub fn without<R>(work: impl FnOnce() -> R) -> R {
    let _back = Back(WITHIN.replace(false));
    work()
}

/// Lets the heap grow to `bytes` in total. Memory that it already has is not taken back.
pub fn set_ceiling(bytes: usize) {
    CEILING.store(bytes.min(SIZE), Relaxed);
    HEAP.refill();
}

/// Refills the emergency reserve if possible, as the host does after each call.
pub fn settle() {
    if HEAP.is_exhausted() {
        HEAP.refill();
    }
}

/// Resets the arena, which must be empty. Returns the number of bytes that were leaked.
pub fn reset() -> usize {
    let left = HEAP.usage().used;
    HEAP.release();
    HEAP.release_aside();
    // SAFETY: no block of the arena is in use.
    unsafe { *HEAP.heap().0.get() = Dlmalloc::new_with_allocator(Memory) };
    TAKEN.store(0, Relaxed);
    left
}

/// The memory statistics for an engine.
pub fn usage() -> Usage {
    settle();
    Usage { heap: TAKEN.load(Relaxed), total: TAKEN.load(Relaxed), limit: CEILING.load(Relaxed), ..HEAP.usage() }
}
