//! A test allocator that counts each thread's live bytes, including the overhead that dlmalloc would add.

use cachelet::memory::Usage;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

thread_local! {
    static USED: Cell<usize> = const { Cell::new(0) };
    static PEAK: Cell<usize> = const { Cell::new(0) };
}

struct PerThread;

#[global_allocator]
static HEAP: PerThread = PerThread;

/// The size of dlmalloc's chunk: one word of header, rounded up to a multiple of two words, and at least four words.
fn chunk(layout: Layout) -> usize {
    const WORD: usize = size_of::<usize>();
    (layout.size() + WORD).next_multiple_of(2 * WORD).max(4 * WORD)
}

fn count(more: usize, less: usize) {
    let used = USED.get().wrapping_add(more).wrapping_sub(less);
    USED.set(used);
    // A thread may free another thread's blocks, so its count can wrap below zero.
    if used < usize::MAX / 2 && used > PEAK.get() {
        PEAK.set(used);
    }
}

// SAFETY: every call is forwarded to the system allocator unchanged.
unsafe impl GlobalAlloc for PerThread {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(chunk(layout), 0);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        count(0, chunk(layout));
        unsafe { System.dealloc(at, layout) }
    }

    unsafe fn realloc(&self, at: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that the size is valid for a layout.
        count(chunk(unsafe { Layout::from_size_align_unchecked(size, layout.align()) }), chunk(layout));
        unsafe { System.realloc(at, layout, size) }
    }
}

/// This thread's memory statistics, for an engine.
pub fn usage() -> Usage {
    Usage {
        used: USED.get(),
        peak: PEAK.get(),
        heap: USED.get(),
        total: USED.get(),
        limit: usize::MAX,
        exhausted: false,
    }
}
