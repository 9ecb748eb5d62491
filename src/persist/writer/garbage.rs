//! The queue of stored objects that are no longer needed, such as the chunks and the log that a new snapshot has
//! replaced. They are deleted a few at a time, so that a synchronous store does not block commands for long, and never
//! while the stored manifest still refers to them.

use crate::memory::{Mover, Relocate};
use crate::persist::{Operation, Store, Write};

/// The most deletions per tick in a store that appends. Deleting a file takes about 0.1 ms.
const FILE_DELETIONS: usize = 6;

/// The same in any other synchronous store.
const DELETIONS: usize = 64;

/// The same in an asynchronous store, where they do not block the thread and each batch costs a transaction.
const ASYNC_DELETIONS: usize = 1024;

#[derive(Default)]
pub(super) struct Garbage {
    pub names: Vec<String>,
    /// The stored manifest still refers to some of them, so they must stay until it has been replaced.
    pub is_referenced: bool,
    /// They are deleted only as part of a snapshot, because the store is eventually consistent.
    pub waits_for_snapshot: bool,
    /// How many may be deleted before the next tick.
    budget: usize,
}

impl Garbage {
    /// Whether there are objects that may be deleted without waiting for a snapshot.
    #[inline]
    pub(super) fn is_deletable(&self) -> bool {
        !self.names.is_empty() && !self.is_referenced && !self.waits_for_snapshot
    }

    /// Whether a deletion is due now.
    #[inline(always)]
    pub(super) fn is_due(&self) -> bool {
        self.budget > 0
    }

    /// Lets up to `count` objects be deleted, replacing the previous budget.
    pub(super) fn allow(&mut self, count: usize) {
        self.budget = if self.is_deletable() { self.names.len().min(count) } else { 0 };
    }

    /// Adds to the budget.
    pub(super) fn allow_more(&mut self, count: usize) {
        self.allow(self.budget + count);
    }

    /// Sets the budget for one tick.
    pub(super) fn allow_for_tick(&mut self, store: Store) {
        self.allow(match (store.appends, store.synchronous) {
            (true, _) => FILE_DELETIONS,
            (_, true) => DELETIONS,
            _ => ASYNC_DELETIONS,
        });
    }

    /// The deletions that the budget allows. A failed one is not repeated until the store is next opened.
    pub(super) fn next_write(&mut self) -> Option<Write> {
        let mut write = Write::default();
        while self.budget > 0 {
            let Some(name) = self.names.pop() else { break };
            write.operations.push((Operation::Delete, name, Vec::new()));
            self.budget -= 1;
        }
        (!write.operations.is_empty()).then_some(write)
    }

    /// Forgets all objects, because the store is empty.
    pub(super) fn clear(&mut self) {
        self.names.clear();
        self.is_referenced = false;
        self.budget = 0;
    }
}

impl Relocate for Garbage {
    fn relocate(&mut self, mover: &mut Mover) {
        self.names.iter_mut().for_each(|name| mover.string(name));
        mover.vector(&mut self.names);
    }
}
