//! An upper bound on the size of the largest element of any collection.
//!
//! Loading or exporting an element needs a temporary copy of it. Writes therefore leave that much memory free.

use std::cell::Cell;

/// Smaller elements fit in the memory that writes always leave free.
const SMALL: usize = super::RESERVE / 4;

thread_local! {
    static LARGEST: Cell<usize> = const { Cell::new(0) };
}

/// Records that a collection stores an element of this size.
#[inline]
pub fn note_element(bytes: usize) {
    if bytes > SMALL {
        LARGEST.set(LARGEST.get().max(bytes));
    }
}

/// The bound, or 0 if all elements are small.
pub fn largest_element() -> usize {
    LARGEST.get()
}

/// Replaces the bound with a measured size.
pub fn reset_largest_element(bytes: usize) {
    LARGEST.set(0);
    note_element(bytes);
}
