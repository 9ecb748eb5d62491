//! An upper bound on the size of the largest element of any collection.
//!
//! Loading or exporting an element needs a temporary copy of it. Writes therefore leave that much memory free. A key's
//! name counts as an element of [`NAME_COPIES`] times its length.

use std::cell::Cell;

/// Smaller elements fit in the memory that writes always leave free.
const SMALL: usize = super::RESERVE / 4;

/// Saving or loading a key makes two temporary copies of its name. A third is counted so that they find contiguous memory.
pub const NAME_COPIES: usize = 3;

thread_local! {
    static LARGEST: Cell<usize> = const { Cell::new(0) };
    static LONGEST_NAME: Cell<usize> = const { Cell::new(0) };
    static LARGEST_STORED: Cell<usize> = const { Cell::new(0) };
}

/// Records that a collection stores an element of this size.
#[inline]
pub fn note_element(bytes: usize) {
    if bytes > SMALL {
        LARGEST.set(LARGEST.get().max(bytes));
    }
}

/// Records that a key has a name of this length.
#[inline]
pub fn note_name(length: usize) {
    if length > SMALL / NAME_COPIES {
        LONGEST_NAME.set(LONGEST_NAME.get().max(length));
        note_element(length.saturating_mul(NAME_COPIES));
    }
}

/// Records that a value in the store takes this much memory when it is loaded.
pub fn note_stored(bytes: usize) {
    LARGEST_STORED.set(LARGEST_STORED.get().max(bytes));
}

/// Lowers [`largest_stored`] to a measured size.
pub fn lower_largest_stored(bytes: usize) {
    LARGEST_STORED.set(LARGEST_STORED.get().min(bytes));
}

/// An upper bound on the memory for reading any stored value.
pub fn largest_stored() -> usize {
    LARGEST_STORED.get()
}

/// An upper bound on the length of any key's name, or 0 if all names are short.
pub fn longest_name() -> usize {
    LONGEST_NAME.get()
}

/// The bound, or 0 if all elements are small.
pub fn largest_element() -> usize {
    LARGEST.get()
}

/// Replaces the bounds with the measured sizes of the largest element and the longest name.
pub fn reset_largest_element(bytes: usize, name: usize) {
    LARGEST.set(0);
    LONGEST_NAME.set(0);
    note_element(bytes);
    note_name(name);
}
