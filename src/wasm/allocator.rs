//! The global allocator: dlmalloc, as in Rust's default for this target, wrapped in [`Counted`] for usage accounting
//! and an emergency reserve. WebAssembly memory grows in large steps, up to the host's limit, and never shrinks.
//! Measuring blocks and walking the heap for compaction both depend on dlmalloc's internal layout.

use crate::memory::{
    Chunked, CompactableHeap, Counted, Heap, MIN_LIMIT_TO_DEFER, SMALL_INSTANCE, Usage, is_reserve_deferred,
};
use core::arch::wasm32::{memory_grow, memory_size};
use dlmalloc::Dlmalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::cell::UnsafeCell;
use std::ops::Range;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Bytes of a page of WebAssembly memory.
const PAGE: usize = 64 << 10;

const WORD: usize = size_of::<usize>();

/// The most pages of a 32-bit memory.
const PAGES: usize = 1 << 16;

#[global_allocator]
static HEAP: Counted<Dl> = Counted::new(Dl(UnsafeCell::new(
    const {
        let mut heap = Dlmalloc::new_with_allocator(Memory);
        // With a granularity below a page, the first allocations fit in the rest of the linker's last page.
        assert!(heap.set_granularity(4096));
        heap
    },
)));

/// The bytes that dlmalloc has been given.
static TAKEN: AtomicUsize = AtomicUsize::new(0);

/// The address of the first of them.
static START: AtomicUsize = AtomicUsize::new(0);

/// The memory limit, in pages.
static CEILING: AtomicUsize = AtomicUsize::new(PAGES);

unsafe extern "C" {
    /// The end of the static data, set by the linker.
    static __heap_base: u8;
}

/// The source of dlmalloc's memory. It only grows.
struct Memory;

impl Memory {
    fn taken(at: usize, size: usize) -> (*mut u8, usize, u32) {
        if TAKEN.load(Relaxed) == 0 {
            START.store(at, Relaxed);
        }
        TAKEN.store(TAKEN.load(Relaxed) + size, Relaxed);
        (at as *mut u8, size, 0)
    }
}

// SAFETY: each range is unused and is returned only once. It is either newly added pages, or the space between the
// static data and the end of the initial pages.
unsafe impl dlmalloc::Allocator for Memory {
    fn alloc(&self, size: usize) -> (*mut u8, usize, u32) {
        let pages = memory_size::<0>();
        if TAKEN.load(Relaxed) == 0 {
            let base = &raw const __heap_base as usize;
            let left = (pages * PAGE).saturating_sub(base);
            if left >= size {
                return Memory::taken(base, left);
            }
        }
        let needed = size.div_ceil(PAGE);
        let ceiling = if is_reserve_deferred() { SMALL_INSTANCE / PAGE } else { CEILING.load(Relaxed) };
        // The last page stays unmapped. The stack grows down to address 0, so an overflow wraps around to it and traps.
        let room = ceiling.min(PAGES - 1).saturating_sub(pages);
        if needed > room {
            return (null_mut(), 0, 0);
        }
        // Grow by at least a sixteenth. Each growth makes the JavaScript engine replace the memory's buffer, which can
        // take milliseconds, so a few large steps cost less than thousands of small ones.
        let ahead = needed.max(pages / 16).min(room);
        for step in [ahead, needed] {
            if memory_grow::<0>(step) != usize::MAX {
                return Memory::taken(pages * PAGE, step * PAGE);
            }
        }
        (null_mut(), 0, 0)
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
        true
    }

    fn page_size(&self) -> usize {
        PAGE
    }
}

struct Dl(UnsafeCell<Dlmalloc<Memory>>);

// SAFETY: there is one thread.
unsafe impl Sync for Dl {}

impl Dl {
    #[allow(clippy::mut_from_ref)]
    fn get(&self) -> &mut Dlmalloc<Memory> {
        // SAFETY: there is one thread, and dlmalloc calls nothing that allocates: no second reference exists.
        unsafe { &mut *self.0.get() }
    }
}

// SAFETY: every call is forwarded to dlmalloc, which meets the contract of GlobalAlloc.
unsafe impl GlobalAlloc for Dl {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        unsafe { self.get().malloc(layout.size(), layout.align()) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe { self.get().calloc(layout.size(), layout.align()) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { self.get().free(block, layout.size(), layout.align()) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        unsafe { self.get().realloc(block, layout.size(), layout.align(), size) }
    }
}

// SAFETY: dlmalloc keeps a chunk's size in the word before the block, with flags in the three lowest bits, and changes it only
// in `realloc`.
unsafe impl Heap for Dl {
    unsafe fn size_of(&self, block: *mut u8) -> usize {
        unsafe { block.cast::<usize>().sub(1).read() & !7 }
    }
}

// SAFETY: new pages are adjacent to the old ones, so dlmalloc has one segment of consecutive chunks. The first chunk
// starts at the first address whose block is aligned. Its first word belongs to the previous chunk, and its second has
// the size and flags.
unsafe impl Chunked for Dl {
    fn extent(&self) -> Range<usize> {
        let start = START.load(Relaxed);
        start.next_multiple_of(2 * WORD) + WORD..start + TAKEN.load(Relaxed)
    }
}

/// The heap, for compaction.
pub(super) fn ground() -> &'static dyn CompactableHeap {
    &HEAP
}

/// The allocator's statistics. It also refills the reserve if that is possible.
pub(super) fn usage() -> Usage {
    settle();
    Usage {
        heap: TAKEN.load(Relaxed),
        total: memory_size::<0>().saturating_mul(PAGE),
        limit: CEILING.load(Relaxed).saturating_mul(PAGE),
        ..HEAP.usage()
    }
}

/// Sets up the reserve, without which the first failed allocation would abort. Call [`set_ceiling`] first.
pub(super) fn begin() {
    if CEILING.load(Relaxed) >= MIN_LIMIT_TO_DEFER / PAGE && memory_size::<0>() <= SMALL_INSTANCE / PAGE {
        HEAP.defer_reserve();
    } else {
        HEAP.refill();
    }
}

/// Refills the reserve if it was used and there is memory for it.
#[inline]
pub(super) fn settle() {
    if HEAP.is_exhausted() {
        HEAP.refill();
    }
}

/// Limits the memory to `bytes`. 0 means no limit.
pub(super) fn set_ceiling(bytes: usize) {
    // Loading on demand lowers the ceiling of a running instance, to set memory aside for the unloaded keys.
    if is_reserve_deferred() && (1..MIN_LIMIT_TO_DEFER).contains(&bytes) {
        HEAP.refill();
    }
    CEILING.store(if bytes == 0 { PAGES } else { bytes / PAGE }, Relaxed);
}
