//! The entries of a diagnostic log, such as SLOWLOG, with their total size.

use super::{Mover, RESERVE, can_reserve, sparing};
use std::collections::VecDeque;

/// The log keeps this many entries however short memory is.
const MIN_ENTRIES: usize = 8;

/// A bounded list of entries, newest first.
pub(crate) struct RecentLog<T> {
    /// Each entry with the size of its allocations.
    entries: VecDeque<(T, usize)>,
    bytes: usize,
}

impl<T> RecentLog<T> {
    pub(crate) fn new() -> Self {
        RecentLog { entries: VecDeque::new(), bytes: 0 }
    }

    /// Adds an entry that has allocated `bytes`, and keeps at most `limit` entries. If memory is short, the log shrinks
    /// instead of growing.
    pub(crate) fn push(&mut self, entry: T, bytes: usize, limit: usize) {
        if self.len() >= MIN_ENTRIES && !(sparing(|| self.entries.try_reserve(1)).is_ok() && can_reserve(RESERVE)) {
            self.truncate(self.len() - 2);
        }
        self.entries.push_front((entry, bytes));
        self.bytes += bytes;
        self.truncate(limit);
    }

    pub(crate) fn remove(&mut self, index: usize) -> Option<T> {
        let (entry, bytes) = self.entries.remove(index)?;
        self.bytes -= bytes;
        Some(entry)
    }

    /// Keeps the newest `count` entries.
    pub(crate) fn truncate(&mut self, count: usize) {
        while self.len() > count {
            self.bytes -= self.entries.pop_back().map_or(0, |(_, bytes)| bytes);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.entries.iter().map(|(entry, _)| entry)
    }

    /// The memory of the list and its entries. O(1).
    pub(crate) fn heap_bytes(&self) -> usize {
        self.bytes + self.entries.capacity() * size_of::<(T, usize)>()
    }

    /// Lets compaction move the list. `each` moves the allocations of one entry.
    pub(crate) fn relocate_with(&mut self, mover: &mut Mover, each: impl Fn(&mut T, &mut Mover)) {
        self.entries.iter_mut().for_each(|(entry, _)| each(entry, mover));
        mover.deque(&mut self.entries);
    }
}
