//! Reuses the small arrays of collected tables. Every script creates at least two tables, `KEYS` and `ARGV`.

use super::arena::{Arena, Mark};
use super::table::Table;
use super::value::Value;
use crate::memory::push_sparing;

/// The longest array that is reused.
const MAX_LENGTH: usize = 8;

/// Only tables in the slots below this index are considered, which bounds the memory of the spare arrays.
const MAX_SLOTS: usize = 768;

/// Unused arrays, grouped by their length minus one.
#[derive(Default)]
pub(crate) struct SpareArrays([Vec<Vec<Value>>; MAX_LENGTH]);

impl SpareArrays {
    /// Returns an array of `length` `nil` values.
    #[inline(always)]
    pub fn take(&mut self, length: usize) -> Vec<Value> {
        let Some(mut array) = self.0.get_mut(length.wrapping_sub(1)).and_then(Vec::pop) else {
            return vec![Value::NIL; length];
        };
        array.fill(Value::NIL);
        array
    }

    /// Frees the arrays that were not reused since the last collection, and takes those of the tables about to be swept.
    pub fn refill(&mut self, tables: &mut Arena<Table>) {
        self.0 = Default::default();
        for index in 0..tables.marks.len().min(MAX_SLOTS) {
            let array = &mut tables.slots[index].array;
            if tables.marks[index] == Mark::Unreached
                && array.capacity() == array.len()
                && let Some(group) = self.0.get_mut(array.len().wrapping_sub(1))
            {
                // If memory is short, the array is freed instead.
                let _ = push_sparing(group, std::mem::take(array));
            }
        }
    }
}

impl crate::memory::Relocate for SpareArrays {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        for group in &mut self.0 {
            group.iter_mut().for_each(|array| mover.vector(array));
            mover.vector(group);
        }
    }
}
