//! A vector in pages of bounded size. A large array, object or string therefore never needs contiguous memory or a copy
//! of itself, neither when it grows nor when it is loaded.

use super::Result;
use super::block::Block;
use crate::memory::Mover;
use std::ops::{Index, IndexMut};

/// Items in a full page.
const PAGE: usize = 1024;

#[derive(Default)]
struct Extra<T, H> {
    /// The pages after the first, with the number of items in them.
    rest: Block<Block<T>, [u8; 4]>,
    user: H,
}

/// Items of type `T`, and one `H` that exists while the capacity is not zero.
///
/// The first page grows as needed. Further pages exist only once it has the capacity [`PAGE`], which they all have.
#[derive(Default)]
pub struct Paged<T, H = ()>(Block<T, Extra<T, H>>);

impl<T, H> Paged<T, H> {
    fn rest(&self) -> &[Block<T>] {
        self.0.extra().map_or(&[], |extra| &extra.rest)
    }

    fn rest_mut(&mut self) -> &mut Block<Block<T>, [u8; 4]> {
        &mut self.0.extra_mut().expect("a first page").rest
    }

    /// The number of items.
    pub fn len(&self) -> usize {
        let in_rest = self.0.extra().and_then(|extra| extra.rest.extra());
        self.0.len() + in_rest.map_or(0, |&count| u32::from_le_bytes(count) as usize)
    }

    /// Whether there are no items.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn capacity(&self) -> usize {
        self.0.capacity() + PAGE * self.rest().len()
    }

    pub(super) fn extra(&self) -> Option<&H> {
        self.0.extra().map(|extra| &extra.user)
    }

    pub(super) fn extra_mut(&mut self) -> Option<&mut H> {
        self.0.extra_mut().map(|extra| &mut extra.user)
    }

    /// Indexing, inlined for the loops over all items.
    #[inline(always)]
    pub(super) fn at(&self, index: usize) -> &T {
        match index {
            ..PAGE => &self.0[index],
            _ => &self.rest()[index / PAGE - 1][index % PAGE],
        }
    }

    /// Like [`Paged::at`], for writing.
    #[inline(always)]
    pub(super) fn at_mut(&mut self, index: usize) -> &mut T {
        match index {
            ..PAGE => &mut self.0[index],
            _ => &mut self.rest_mut()[index / PAGE - 1][index % PAGE],
        }
    }

    /// The items of the first page.
    pub(super) fn first_page(&self) -> &[T] {
        &self.0
    }

    /// The heap bytes of the pages, excluding memory that the items own. O(1).
    pub(super) fn heap_bytes(&self) -> usize {
        let Some(Extra { rest, .. }) = self.0.extra() else { return 0 };
        let in_pages = match rest.first() {
            Some(page) => rest.len() * page.heap_bytes(),
            None => 0,
        };
        self.0.heap_bytes() + rest.heap_bytes() + in_pages
    }

    /// The page after the first that holds `index`. It also records that there will be `len` items.
    fn page_for_change(&mut self, index: usize, len: usize) -> &mut Block<T> {
        let rest = self.rest_mut();
        *rest.extra_mut().expect("a second page") = ((len - PAGE) as u32).to_le_bytes();
        &mut rest[index / PAGE - 1]
    }

    /// Appends an item. There must be room for it.
    #[inline(always)]
    pub(super) fn push(&mut self, item: T) {
        if self.0.room() == 0 {
            return self.push_to_later_page(item);
        }
        self.0.push(item);
    }

    #[inline(never)]
    fn push_to_later_page(&mut self, item: T) {
        let len = self.len();
        self.page_for_change(len, len + 1).push(item);
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        match self.len() {
            ..=PAGE => self.0.pop(),
            len => self.page_for_change(len - 1, len - 1).pop(),
        }
    }

    pub(super) fn relocate(&mut self, mover: &mut Mover) {
        self.0.relocate(mover);
        if let Some(Extra { rest, .. }) = self.0.extra_mut() {
            rest.relocate(mover);
            rest.iter_mut().for_each(|page| page.relocate(mover));
        }
    }

    /// A pointer to an item, through which the rest of its page can also be reached.
    fn slot(&self, index: usize) -> *mut T {
        let page = if index < PAGE { self.0.items() } else { self.rest()[index / PAGE - 1].items() };
        page.wrapping_add(index % PAGE)
    }

    /// Copies the bytes of `count` items to another position, like `ptr::copy`.
    ///
    /// # Safety
    /// Both ranges must be below the length. Overwritten items are not dropped, and the caller must overwrite or forget
    /// the originals that remain.
    unsafe fn shift(&mut self, from: usize, to: usize, count: usize) {
        let mut done = 0;
        while done < count {
            // Each run stays within one page on both sides. Runs are copied in the order that overwrites no source.
            let left = count - done;
            let (offset, run) = if to < from {
                (done, left.min(PAGE - ((from + done) % PAGE).max((to + done) % PAGE)))
            } else {
                let run = left.min(1 + ((from + left - 1) % PAGE).min((to + left - 1) % PAGE));
                (left - run, run)
            };
            // SAFETY: both runs consist of items of one page.
            unsafe { std::ptr::copy(self.slot(from + offset), self.slot(to + offset), run) };
            done += run;
        }
    }
}

impl<T: Default, H: Default> Paged<T, H> {
    /// Reserves capacity for `more` items. If the first page has to grow, it gets `spare` extra slots.
    #[inline(always)]
    pub(super) fn reserve(&mut self, more: usize, spare: usize) -> Result<()> {
        if more <= self.0.room() {
            return Ok(());
        }
        self.grow(more, spare)
    }

    #[inline(never)]
    fn grow(&mut self, more: usize, spare: usize) -> Result<()> {
        let (len, needed) = (self.len(), self.len() + more);
        if needed > self.0.capacity() {
            self.0.set_capacity((needed + spare).max(len + len / 8).min(PAGE))?;
        }
        while needed > self.capacity() {
            let (rest, mut page) = (self.rest_mut(), Block::default());
            rest.reserve(1, 0)?;
            page.set_capacity(PAGE)?;
            rest.push(page);
        }
        Ok(())
    }

    /// Moves the items to a new vector without spare capacity, if they are in one page and there is memory for it.
    pub(super) fn take_exact(&mut self) -> Option<Self> {
        self.rest().is_empty().then(|| self.0.take_exact().ok().map(Paged))?
    }

    /// Frees unused pages, and the spare capacity of the first page if it is the only one.
    pub(super) fn shrink(&mut self) {
        let len = self.len();
        if let Some(Extra { rest, .. }) = self.0.extra_mut() {
            while rest.len() > len.saturating_sub(1) / PAGE {
                rest.pop();
            }
            if rest.len() <= rest.capacity() / 2 {
                rest.shrink();
            }
        }
        self.0.shrink();
    }

    /// Whether more than half of the capacity, or more than two pages, are unused.
    pub(super) fn is_sparse(&self) -> bool {
        self.capacity() - self.len() > (self.len() + 1).min(2 * PAGE)
    }

    pub(super) fn swap(&mut self, a: usize, b: usize) {
        assert!(a.max(b) < self.len());
        // SAFETY: both are items, and `ptr::swap` allows them to be the same one.
        unsafe { std::ptr::swap(self.slot(a), self.slot(b)) };
    }

    /// Moves all items of `other` to position `at`. There must be room for them.
    pub(super) fn insert_all(&mut self, at: usize, mut other: Self) {
        let (after, count) = (self.len().checked_sub(at).expect("a position within the items"), other.len());
        (0..count).for_each(|_| self.push(T::default()));
        // SAFETY: both ranges end at the new length or before. The originals that remain are in the gap, which is
        // filled.
        unsafe {
            self.shift(at, at + count, after);
            (0..count).for_each(|index| self.slot(at + index).write(std::mem::take(&mut other[index])));
        }
    }

    /// Drops the items from `start` up to `end`, and closes the gap.
    pub(super) fn remove(&mut self, start: usize, end: usize) {
        let after = self.len().checked_sub(end).expect("a range within the items");
        if start < end {
            (start..end).for_each(|index| self[index] = T::default());
            // SAFETY: both ranges are within the items. The originals that remain are the last items, which are
            // forgotten.
            unsafe { self.shift(end, start, after) };
            (start..end).for_each(|_| std::mem::forget(self.pop()));
        }
    }
}

impl Paged<u8> {
    /// The bytes from `index` to the end of their page.
    pub(super) fn run_at(&self, index: usize) -> &[u8] {
        match index {
            ..PAGE => &self.0[index..],
            _ => self.rest().get(index / PAGE - 1).map_or(&[], |page| &page[index % PAGE..]),
        }
    }

    /// Appends bytes. There must be room for them.
    pub(super) fn extend(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let len = self.len();
            let (run, rest) = bytes.split_at(bytes.len().min(PAGE - len % PAGE));
            match len {
                ..PAGE => self.0.extend(run),
                _ => self.page_for_change(len, len + run.len()).extend(run),
            }
            bytes = rest;
        }
    }
}

impl<T, H> Index<usize> for Paged<T, H> {
    type Output = T;

    fn index(&self, index: usize) -> &T {
        self.at(index)
    }
}

impl<T, H> IndexMut<usize> for Paged<T, H> {
    fn index_mut(&mut self, index: usize) -> &mut T {
        self.at_mut(index)
    }
}
