//! Heap blocks that are owned through a single unaligned pointer.
//!
//! On wasm32 this makes a collection five bytes: one byte for its encoding, and the address of a block that holds
//! everything else, including its size. A `Vec` or a boxed slice takes two or three words, which matters when tables
//! hold millions of them.

use crate::memory::{Mover, Relocate};
use std::alloc::{Layout, handle_alloc_error};
use std::ops::{Deref, DerefMut};
use std::ptr::NonNull;

/// The size to allocate for `bytes` bytes of content. Because the size follows from the content, no capacity is stored.
///
/// Sizes grow in steps of about `bytes` / 2^`steps`, so that few changes reallocate. Each size is 4 more than a
/// multiple of 8, which wastes nothing: the allocator adds a 4-byte header and rounds chunks up to a multiple of 8.
#[inline]
pub(super) fn block_size(bytes: usize, steps: u32) -> usize {
    // Rounds up to 4 more than a multiple of the step. Such a number minus 5 has all its low bits set.
    let step = 1 << (usize::BITS - (bytes >> steps).leading_zeros());
    ((bytes.max(5) - 5) | (step - 1) | 7) + 5
}

/// Blocks are aligned to 4 bytes, because no header field is wider than that.
#[inline]
fn layout(size: usize) -> Layout {
    Layout::from_size_align(size, 4).expect("a size below half the memory")
}

/// Allocates an uninitialized block of `size` bytes.
pub(super) fn allocate(size: usize) -> NonNull<u8> {
    assert!(size > 0);
    // SAFETY: the size is not zero.
    let block = unsafe { std::alloc::alloc(layout(size)) };
    NonNull::new(block).unwrap_or_else(|| handle_alloc_error(layout(size)))
}

/// Resizes a block, preserving its contents up to the smaller of the two sizes.
///
/// # Safety
/// `block` came from this module with size `old` and was not released; `new` is not zero.
pub(super) unsafe fn resize(block: NonNull<u8>, old: usize, new: usize) -> NonNull<u8> {
    // SAFETY: the layout it was allocated with, by the contract; `layout` refuses sizes beyond isize::MAX.
    let moved = unsafe { std::alloc::realloc(block.as_ptr(), layout(old), layout(new).size()) };
    NonNull::new(moved).unwrap_or_else(|| handle_alloc_error(layout(new)))
}

/// Frees a block.
///
/// # Safety
/// `block` came from this module with size `size`, was not released, and is not used afterwards.
pub(super) unsafe fn release(block: NonNull<u8>, size: usize) {
    // SAFETY: the layout it was allocated with, by the contract.
    unsafe { std::alloc::dealloc(block.as_ptr(), layout(size)) }
}

/// Moves a block of `size` bytes if compaction asks for it, and returns its address.
///
/// # Safety
/// `block` came from this module with that size and was not released; nothing but `block` points at it.
pub(super) unsafe fn relocate(mut block: NonNull<u8>, size: usize, mover: &mut Mover) -> NonNull<u8> {
    if size > 0 {
        // SAFETY: the layout it was allocated with, by the contract.
        unsafe { mover.block(&mut block, layout(size)) };
    }
    block
}

/// A `Box` with an alignment of 1, so that it needs no padding in an enum or struct.
#[repr(C, packed)]
pub struct PackedBox<T>(NonNull<T>);

// SAFETY: it is the only owner of its value, like a `Box`.
unsafe impl<T: Send> Send for PackedBox<T> {}
// SAFETY: as above.
unsafe impl<T: Sync> Sync for PackedBox<T> {}

impl<T> PackedBox<T> {
    pub fn new(value: T) -> Self {
        PackedBox(NonNull::from(Box::leak(Box::new(value))))
    }
}

impl<T: Relocate> Relocate for PackedBox<T> {
    fn relocate(&mut self, mover: &mut Mover) {
        T::relocate(self, mover);
        let mut block = { self.0 }.cast();
        // SAFETY: it was allocated as a `Box<T>`, `T` is not zero-sized, and nothing else points to it.
        unsafe { mover.block(&mut block, Layout::new::<T>()) };
        self.0 = block.cast();
    }
}

impl<T> Deref for PackedBox<T> {
    type Target = T;

    #[inline(always)]
    fn deref(&self) -> &T {
        // SAFETY: the value came from a box that was leaked in `new` and lives until `drop`.
        unsafe { { self.0 }.as_ref() }
    }
}

impl<T> DerefMut for PackedBox<T> {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut T {
        // SAFETY: as above, and `&mut self` makes the access exclusive.
        unsafe { { self.0 }.as_mut() }
    }
}

impl<T> Drop for PackedBox<T> {
    fn drop(&mut self) {
        // SAFETY: the box was leaked by `new` and is reclaimed only once.
        drop(unsafe { Box::from_raw({ self.0 }.as_ptr()) });
    }
}

impl<T: Clone> Clone for PackedBox<T> {
    fn clone(&self) -> Self {
        PackedBox::new(T::clone(self))
    }
}

impl<T: Default> Default for PackedBox<T> {
    fn default() -> Self {
        PackedBox::new(T::default())
    }
}

impl<T: std::fmt::Debug> std::fmt::Debug for PackedBox<T> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        T::fmt(self, out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn block_size_is_stable_until_the_block_is_full() {
        for steps in [4, 5, 6, usize::BITS - 1] {
            let mut held = block_size(0, steps);
            for bytes in 0..200_000 {
                let size = block_size(bytes, steps);
                assert!(size >= bytes && size % 8 == 4);
                assert!(bytes <= held || size > held);
                assert!(bytes > held || size == held, "{bytes} in {held}");
                assert!(size <= bytes + (bytes >> (steps - 1)) + 12);
                held = size;
            }
        }
    }
}
