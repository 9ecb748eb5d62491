//! Walking the heap while the list of its blocks is allocated in that same heap.

use crate::arena;
use cachelet::memory::{Stretch, room_for};

#[test]
fn a_stretch_lists_every_block_wherever_its_own_list_is_allocated() {
    let _alone = arena::alone();
    for before_gap in 1..70 {
        let mut blocks = Vec::with_capacity(100);
        arena::set_ceiling(1 << 20);
        let listed = arena::within(|| {
            blocks.resize_with(before_gap, || Box::new([0u8; 24]));
            let gap = std::hint::black_box(vec![0u8; 4096]);
            blocks.resize_with(100, || Box::new([0u8; 24]));
            drop(gap);
            // SAFETY: the block was allocated in the arena and is still alive.
            let stretch = unsafe { Stretch::from(arena::ground(), blocks[0].as_ptr(), 8192) }?;
            let is_listed = |address| stretch.blocks.iter().any(|block| block.at == address);
            Some(blocks.iter().filter(|block| is_listed(block.as_ptr().addr())).count())
        });
        drop(blocks);
        assert_eq!(arena::reset(), 0);
        assert_eq!(listed, Some(100), "{before_gap} blocks before the gap");
    }
}

#[test]
fn a_full_heap_yields_no_stretch_and_keeps_its_reserve() {
    let _alone = arena::alone();
    let mut blocks = Vec::with_capacity(1 << 15);
    arena::set_ceiling(1 << 20);
    let found = arena::within(|| {
        blocks.extend(std::iter::from_fn(|| room_for::<u8>(24)));
        // SAFETY: the block was allocated in the arena and is still alive.
        unsafe { Stretch::from(arena::ground(), blocks[0].as_ptr(), 8192) }.is_some()
    });
    let exhausted = arena::usage().exhausted;
    drop(blocks);
    assert_eq!((arena::reset(), found, exhausted), (0, false, false));
}
