//! Tests of memory accounting, the reserve and compaction, and hooks with which other tests simulate a memory shortage.

use super::*;
use std::alloc::System;
use std::cell::Cell;

thread_local! {
    /// The most items that [`room_for`] and [`push_sparing`] find memory for. A test lowers it to simulate a shortage.
    pub(crate) static MOST: Cell<usize> = const { Cell::new(usize::MAX) };
    /// The largest buffer that [`reserve_urgently`] finds room for.
    pub(crate) static LARGEST: Cell<usize> = const { Cell::new(usize::MAX) };
}

/// The system's allocator with a limit. It reports the requested size as a block's size.
struct Limited {
    held: Cell<usize>,
    limit: Cell<usize>,
}

const HEADER: usize = 16;

unsafe impl GlobalAlloc for Limited {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let limit = if is_reserve_deferred() { SMALL_INSTANCE } else { self.limit.get() };
        if self.held.get() + layout.size() > limit {
            return null_mut();
        }
        self.held.set(self.held.get() + layout.size());
        let whole = Layout::from_size_align(layout.size() + HEADER, HEADER).unwrap();
        unsafe {
            let at = System.alloc(whole);
            at.cast::<usize>().write(layout.size());
            at.add(HEADER)
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        self.held.set(self.held.get() - layout.size());
        let whole = Layout::from_size_align(layout.size() + HEADER, HEADER).unwrap();
        unsafe { System.dealloc(block.sub(HEADER), whole) }
    }
}

unsafe impl Heap for Limited {
    unsafe fn size_of(&self, block: *mut u8) -> usize {
        unsafe { block.sub(HEADER).cast::<usize>().read() }
    }
}

fn counted(limit: usize) -> Counted<Limited> {
    let heap = Counted::new(Limited { held: Cell::new(0), limit: Cell::new(limit) });
    heap.refill();
    heap
}

fn layout(size: usize) -> Layout {
    Layout::from_size_align(size, 8).unwrap()
}

#[test]
fn allocations_are_counted_exactly_without_the_reserve() {
    let heap = counted(1 << 20);
    assert_eq!((heap.usage().used, heap.reserved()), (0, RESERVE));
    unsafe {
        let a = heap.alloc(layout(100));
        let b = heap.alloc_zeroed(layout(50));
        assert_eq!((heap.usage().used, heap.usage().peak), (150, 150));
        let a = heap.realloc(a, layout(100), 300);
        assert_eq!(heap.usage().used, 350);
        assert_eq!(heap.usage().peak, 450, "a block that moves is there twice");
        heap.dealloc(a, layout(300));
        heap.dealloc(b, layout(50));
    }
    assert_eq!((heap.usage().used, heap.usage().peak, heap.usage().exhausted), (0, 450, false));
}

#[test]
fn a_failed_allocation_takes_the_reserve_and_exhausts_the_heap_until_a_refill() {
    let heap = counted(RESERVE + 1000);
    unsafe {
        let a = heap.alloc(layout(1000));
        assert!(!heap.usage().exhausted);
        let b = heap.alloc(layout(5000));
        assert!(!b.is_null(), "from the reserve");
        assert!(heap.usage().exhausted);
        assert_eq!((heap.usage().used, heap.reserved()), (6000, 0));
        heap.refill();
        assert!(heap.usage().exhausted, "there is no room for it");
        assert_eq!(heap.reserved(), 0);
        let c = heap.alloc(layout(RESERVE - 5000));
        assert!(!c.is_null(), "what failed to be filled is free to be used");
        assert!(heap.alloc(layout(1)).is_null());
        assert!(heap.realloc(a, layout(1000), 1001).is_null());
        assert_eq!(heap.usage().used, RESERVE + 1000, "a failure counts nothing");
        heap.dealloc(b, layout(5000));
        heap.dealloc(c, layout(RESERVE - 5000));
        heap.refill();
        assert!(!heap.usage().exhausted);
        assert_eq!((heap.usage().used, heap.reserved()), (1000, RESERVE));
        heap.dealloc(a, layout(1000));
    }
}

#[test]
fn an_allocation_larger_than_the_reserve_does_not_release_it() {
    let heap = counted(RESERVE + 1000);
    unsafe {
        assert!(heap.alloc(layout(RESERVE + 1001)).is_null());
    }
    assert_eq!((heap.usage().exhausted, heap.reserved()), (false, RESERVE));
}

fn deferring() -> Counted<Limited> {
    let heap = Counted::new(Limited { held: Cell::new(0), limit: Cell::new(MIN_LIMIT_TO_DEFER) });
    heap.defer_reserve();
    heap
}

#[test]
fn a_deferred_reserve_is_allocated_when_the_heap_outgrows_a_small_instance() {
    let heap = deferring();
    unsafe {
        let block = heap.alloc(layout(SMALL_INSTANCE));
        assert_eq!(heap.reserved(), 0);
        let block = sparing(|| heap.realloc(block, layout(SMALL_INSTANCE), SMALL_INSTANCE + 1));
        assert!(!block.is_null());
        assert_eq!((heap.reserved(), heap.is_exhausted(), missed()), (RESERVE, false, 0));
        heap.dealloc(block, layout(SMALL_INSTANCE + 1));
    }
    heap.release();
}

#[test]
fn one_large_allocation_cannot_take_the_place_of_a_deferred_reserve() {
    let heap = deferring();
    assert!(unsafe { heap.alloc(layout(MIN_LIMIT_TO_DEFER - RESERVE + 1)) }.is_null());
    assert_eq!((heap.reserved(), heap.is_exhausted()), (RESERVE, false));
    heap.release();
}

/// A heap whose chunks are laid out by the test.
struct Words(Vec<usize>);

unsafe impl CompactableHeap for Words {
    fn move_reserve(&self) {}

    fn lend_reserve(&self, work: &mut dyn FnMut()) {
        work();
    }

    fn set_aside(&self, _: usize) -> bool {
        false
    }

    fn release_aside(&self) {}

    fn visit_reserve(&self, _: &mut dyn FnMut(usize, usize)) {}

    fn extent(&self) -> Range<usize> {
        let range = self.0.as_ptr_range();
        range.start.expose_provenance()..range.end as usize
    }

    fn fence(&self, _: Range<usize>) {}

    fn unfence(&self) {}
}

#[test]
fn a_stretch_lists_its_blocks_and_reads_their_contents() {
    let ground = Words((0..64).map(|at| if at % 2 == 0 { (2 * size_of::<usize>()) | 2 } else { at }).collect());
    ground.extent();
    let stretch = unsafe { Stretch::from(&ground, &ground.0[1], 20 * size_of::<usize>()) };
    let blocks = stretch.expect("there is room").blocks;
    assert_eq!(blocks.len(), 10);
    let mut bytes = [0; 64];
    assert_eq!(blocks[1].read(&mut bytes), 3usize.to_ne_bytes());
}

#[test]
fn a_safe_window_avoids_blocks_that_fit_in_no_hole() {
    const HALF: usize = 4 << 20;
    // Blocks of 16 KB, and then blocks of 128 bytes with holes of 1 KB between them.
    let large = std::iter::repeat_n((16 << 10, 2), HALF >> 14);
    let small = (0..HALF >> 12).flat_map(|_| std::iter::repeat_n((128, 2), 24).chain([(1024, 0)]));
    let words = |(bytes, flags): (usize, usize)| std::iter::repeat_n(bytes | flags, bytes / size_of::<usize>());
    let ground = Words(large.chain(small).flat_map(words).collect());
    let (map, middle) = (Map::new(&ground, 0).expect("there is room"), ground.extent().start + HALF);
    let window = map.safe_window(100_000, HALF).expect("the small blocks can move");
    assert!(window.start >= middle && (100_000..HALF / 4).contains(&window.len()));
    assert_eq!(map.safe_window(HALF / 2, HALF), None);
}

// SAFETY: the tests do not walk this heap.
unsafe impl Chunked for Limited {
    fn extent(&self) -> Range<usize> {
        0..0
    }
}

#[test]
fn a_block_that_is_set_aside_goes_to_the_first_allocation_that_needs_it() {
    let heap = counted(RESERVE + 5000);
    assert!(heap.set_aside(4000) && heap.set_aside(1000) && !heap.set_aside(100));
    assert_eq!(heap.usage().used, 0);
    for (size, held) in [(900, 4900), (3000, 3900)] {
        assert!(!unsafe { heap.alloc(layout(size)) }.is_null());
        assert_eq!(heap.heap().held.get(), RESERVE + held);
    }
    assert!(heap.set_aside(1000) && !heap.is_exhausted());
    heap.release_aside();
    assert_eq!(heap.heap().held.get(), RESERVE + 3900);
}
