//! Storage for Lua objects of one type, addressed by index, with a mark for the collector.

use super::budget::{LARGE, try_reserve};
use super::heap::Fault;
use crate::memory;

/// The state of a slot. Outside a collection, every object is `Unreached`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mark {
    Free,
    Unreached,
    Reached,
    /// Reached, but the collector's work list was full, so its references are not marked yet.
    Deferred,
    /// A reached table with weak references.
    Weak,
}

/// Objects of one type.
#[derive(Default)]
pub(crate) struct Arena<T> {
    pub slots: Vec<T>,
    pub marks: Vec<Mark>,
    /// No slot below this index is free. Filling the lowest slots first lets the arena shrink.
    cursor: usize,
}

impl<T: Default> Arena<T> {
    /// Stores an object and returns its index.
    #[inline(never)]
    pub fn add(&mut self, object: T) -> Result<u32, Fault> {
        let mut index = self.cursor;
        while index < self.marks.len() && self.marks[index] != Mark::Free {
            index += 1;
        }
        if index < self.marks.len() {
            self.slots[index] = object;
            self.marks[index] = Mark::Unreached;
        } else {
            if index == self.slots.capacity() || index == self.marks.capacity() {
                let additional = index / 2 + 4;
                try_reserve(&mut self.marks, additional)?;
                try_reserve(&mut self.slots, additional)?;
            }
            self.slots.push(object);
            self.marks.push(Mark::Unreached);
        }
        self.cursor = index + 1;
        Ok(index as u32)
    }

    /// Marks an object as reached. Returns false if it already was.
    #[inline(always)]
    pub fn mark(&mut self, index: u32) -> bool {
        match self.marks.get_mut(index as usize) {
            Some(mark @ Mark::Unreached) => {
                *mark = Mark::Reached;
                true
            }
            _ => false,
        }
    }

    /// Frees unreached objects and returns the total `size` of the survivors. O(n).
    pub fn sweep(&mut self, size: fn(&T) -> usize) -> usize {
        let (mut live, mut end) = (0, 0);
        for index in 0..self.marks.len() {
            match self.marks[index] {
                Mark::Free => {}
                Mark::Unreached => {
                    self.marks[index] = Mark::Free;
                    self.slots[index] = T::default();
                }
                _ => {
                    self.marks[index] = Mark::Unreached;
                    live += size(&self.slots[index]);
                    end = index + 1;
                }
            }
        }
        shrink(&mut self.slots, end);
        shrink(&mut self.marks, end);
        self.cursor = 0;
        live
    }
}

/// Truncates a vector, and reallocates it if it is large and mostly empty. Shrinking in place would leave a block in the
/// middle of the memory that was just freed.
fn shrink<T>(items: &mut Vec<T>, length: usize) {
    items.truncate(length);
    if length < items.capacity() / 4 && items.capacity() * size_of::<T>() > 4 * LARGE {
        match memory::room_for(length) {
            Some(mut smaller) => {
                smaller.append(items);
                *items = smaller;
            }
            None => items.shrink_to_fit(),
        }
    }
}

impl<T> crate::memory::Relocate for Arena<T> {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.slots);
        mover.vector(&mut self.marks);
    }
}
