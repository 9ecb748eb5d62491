//! A vector in one allocation behind one unaligned pointer, so that it fits in a node. Growing it can fail.
//!
//! ```text
//! length u32 | capacity u32 | extra | items
//! ```

use super::{Error, Result, attempt_inlined};
use crate::bytes::copy_bytes;
use crate::memory::{Mover, allocated, note_element};
use std::alloc::{Layout, alloc, dealloc, realloc};
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::ptr::{self, NonNull};

#[repr(C)]
struct Header<H> {
    len: u32,
    capacity: u32,
    extra: H,
}

/// Items of type `T`, and one `H` that exists while the capacity is not zero. Both must have an alignment of 1.
///
/// The pointer is to an allocation of `Self::bytes_for(capacity)` bytes, with a header and `len` initialized items.
#[repr(C, packed)]
pub struct Block<T, H = ()>(Option<NonNull<Header<H>>>, PhantomData<T>);

fn layout(bytes: usize) -> Option<Layout> {
    Layout::from_size_align(bytes, align_of::<u32>()).ok()
}

/// Allocates `new` bytes, or resizes an allocation of `old` bytes.
///
/// # Safety
/// `block` is null or was returned by this function for `old` bytes. `new` is not zero.
#[inline(never)]
unsafe fn reallocate(block: *mut u8, old: usize, new: usize) -> Result<*mut u8> {
    let (old, new) = layout(old).zip(layout(new)).ok_or(Error::NoMemory)?;
    let mut moved = ptr::null_mut();
    attempt_inlined(
        false,
        #[inline(always)]
        || {
            // SAFETY: guaranteed by the caller.
            moved = unsafe { if block.is_null() { alloc(new) } else { realloc(block, old, new.size()) } };
            !moved.is_null()
        },
    )?;
    // Only a very long name makes a block large. Loading it needs a temporary copy.
    note_element(new.size());
    Ok(moved)
}

impl<T, H> Block<T, H> {
    #[inline(always)]
    fn bytes_for(capacity: usize) -> usize {
        const { assert!(align_of::<T>() == 1 && align_of::<H>() == 1) };
        capacity.saturating_mul(size_of::<T>()).saturating_add(size_of::<Header<H>>())
    }

    fn header(&self) -> Option<&Header<H>> {
        // SAFETY: the header is initialized, and borrowed with the block.
        { self.0 }.map(|header| unsafe { header.as_ref() })
    }

    fn header_mut(&mut self) -> Option<&mut Header<H>> {
        // SAFETY: the header is initialized, and borrowed with the block.
        { self.0 }.map(|mut header| unsafe { header.as_mut() })
    }

    /// A pointer to the first item.
    pub fn items(&self) -> *mut T {
        // SAFETY: the items follow the header in the same allocation.
        { self.0 }.map_or(NonNull::dangling(), |header| unsafe { header.add(1).cast() }).as_ptr()
    }

    /// # Safety
    /// Exactly `len` items are initialized.
    unsafe fn set_len(&mut self, len: usize) {
        if let Some(header) = self.header_mut() {
            header.len = len as u32;
        }
    }

    pub fn capacity(&self) -> usize {
        self.header().map_or(0, |header| header.capacity as usize)
    }

    /// How many more items fit.
    #[inline(always)]
    pub fn room(&self) -> usize {
        self.header().map_or(0, |header| (header.capacity - header.len) as usize)
    }

    pub fn extra(&self) -> Option<&H> {
        self.header().map(|header| &header.extra)
    }

    pub fn extra_mut(&mut self) -> Option<&mut H> {
        self.header_mut().map(|header| &mut header.extra)
    }

    /// The heap bytes of the block itself, excluding memory that its items own.
    #[inline(always)]
    pub fn heap_bytes(&self) -> usize {
        match self.header() {
            Some(header) => allocated(Self::bytes_for(header.capacity as usize)),
            None => 0,
        }
    }

    /// Appends an item. There must be room for it.
    #[inline(always)]
    pub fn push(&mut self, item: T) {
        let len = self.len();
        assert!(self.room() > 0);
        // SAFETY: the slot is within the capacity.
        unsafe {
            self.items().add(len).write(item);
            self.set_len(len + 1);
        }
    }

    pub fn pop(&mut self) -> Option<T> {
        let last = self.len().checked_sub(1)?;
        // SAFETY: the item is initialized, and no longer counted.
        unsafe {
            self.set_len(last);
            Some(self.items().add(last).read())
        }
    }

    /// Moves the block itself, if compaction asks for it.
    pub fn relocate(&mut self, mover: &mut Mover) {
        if let Some((header, layout)) = { self.0 }.zip(layout(Self::bytes_for(self.capacity()))) {
            let mut block = header.cast();
            // SAFETY: this is the layout of the allocation, and nothing else points to it.
            unsafe { mover.block(&mut block, layout) };
            self.0 = Some(block.cast());
        }
    }
}

impl<T, H: Default> Block<T, H> {
    /// An empty block with room for exactly `capacity` items.
    #[inline(always)]
    pub fn with_capacity(capacity: usize) -> Result<Self> {
        if capacity == 0 {
            return Ok(Self::default());
        }
        let stored = u32::try_from(capacity).map_err(|_| Error::NoMemory)?;
        // SAFETY: the size includes the header, which is written before the block is used.
        unsafe {
            let header = reallocate(ptr::null_mut(), 0, Self::bytes_for(capacity))?.cast::<Header<H>>();
            header.write(Header { len: 0, capacity: stored, extra: H::default() });
            Ok(Block(NonNull::new(header), PhantomData))
        }
    }

    /// Changes the capacity, which must hold the items. On failure nothing changes.
    pub fn set_capacity(&mut self, capacity: usize) -> Result<()> {
        assert!(capacity >= self.len());
        if capacity == 0 || self.capacity() == 0 {
            *self = Self::with_capacity(capacity)?;
        } else if capacity != self.capacity() {
            let stored = u32::try_from(capacity).map_err(|_| Error::NoMemory)?;
            let old = { self.0 }.map_or(ptr::null_mut(), |header| header.as_ptr().cast());
            let (old_bytes, new_bytes) = (Self::bytes_for(self.capacity()), Self::bytes_for(capacity));
            // SAFETY: the old size follows from the old capacity.
            unsafe {
                let header = reallocate(old, old_bytes, new_bytes)?.cast::<Header<H>>();
                (*header).capacity = stored;
                self.0 = NonNull::new(header);
            }
        }
        Ok(())
    }

    /// Reserves capacity for `more` items. Growing adds `more + spare` items or an eighth of the length, whichever is
    /// larger.
    #[inline(always)]
    pub fn reserve(&mut self, more: usize, spare: usize) -> Result<()> {
        if more <= self.room() {
            return Ok(());
        }
        let len = self.len();
        self.set_capacity(len.saturating_add((more + spare).max(len / 8)))
    }

    /// Moves the items to a new block without spare capacity, whose `H` is the default. On failure nothing changes.
    pub fn take_exact(&mut self) -> Result<Self> {
        let len = self.len();
        let mut exact = Self::with_capacity(len)?;
        // SAFETY: the new block has room for the items, and the old one no longer counts them.
        unsafe {
            copy_bytes(self.items().cast(), exact.items().cast(), len * size_of::<T>());
            self.set_len(0);
            exact.set_len(len);
        }
        Ok(exact)
    }

    /// Frees all spare capacity.
    pub fn shrink(&mut self) {
        // A block that cannot shrink stays usable.
        _ = self.set_capacity(self.len());
    }
}

impl<T: Copy, H> Block<T, H> {
    /// Removes the items from `len` on.
    pub fn truncate(&mut self, len: usize) {
        // SAFETY: the length does not grow, and the items need no dropping.
        unsafe { self.set_len(len.min(self.len())) };
    }

    /// Appends items. There must be room for them.
    #[inline(always)]
    pub fn extend(&mut self, items: &[T]) {
        let len = self.len();
        assert!(items.len() <= self.room());
        // SAFETY: the range is within the capacity, and `items` cannot borrow from this block.
        unsafe {
            copy_bytes(items.as_ptr().cast(), self.items().add(len).cast(), size_of_val(items));
            self.set_len(len + items.len());
        }
    }
}

impl<T, H> Default for Block<T, H> {
    fn default() -> Self {
        Block(None, PhantomData)
    }
}

impl<T, H> Deref for Block<T, H> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        // SAFETY: `len` items are initialized.
        unsafe { std::slice::from_raw_parts(self.items(), self.header().map_or(0, |header| header.len as usize)) }
    }
}

impl<T, H> DerefMut for Block<T, H> {
    fn deref_mut(&mut self) -> &mut [T] {
        // SAFETY: `len` items are initialized, and the block owns them alone.
        unsafe { std::slice::from_raw_parts_mut(self.items(), self.len()) }
    }
}

impl<T, H> Drop for Block<T, H> {
    fn drop(&mut self) {
        if let Some((header, layout)) = { self.0 }.zip(layout(Self::bytes_for(self.capacity()))) {
            // SAFETY: the items and the header are dropped once, and this is the layout of the allocation.
            unsafe {
                ptr::drop_in_place(&mut **self);
                ptr::drop_in_place(header.as_ptr());
                dealloc(header.as_ptr().cast(), layout);
            }
        }
    }
}
