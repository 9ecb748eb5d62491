//! Holds the copy-on-write copies for a cut, which is a point-in-time view of the keyspace (see `tracker.rs`): the
//! entries that one segment (the hash table for 16 hash slots) had before they were written to.
//!
//! They are kept in hash order, in which the cut is read. Keys with one hash tag share a segment, so there may be
//! millions. They are therefore stored in short sorted runs, and an insertion moves the items of only one run.

use super::entry::Entry;
use crate::memory::{Mover, Relocate, allocated, relocate_unshared};
use std::rc::Rc;

/// The entries with one hash: usually one, or none if the key is new. Cuts share them.
pub(super) type Copies = Vec<Rc<Entry>>;

type Run = Vec<(u64, Copies)>;

/// A run of this length is split in half before it grows.
const MAX_RUN: usize = 256;

fn run_bytes(run: &Run) -> usize {
    allocated(run.capacity() * size_of::<(u64, Copies)>())
}

/// A map from the hash of a key to its old entries.
#[derive(Default)]
pub(super) struct OldEntries {
    /// In ascending order. No run is empty.
    runs: Vec<Run>,
    /// The sum of [`run_bytes`].
    bytes: usize,
}

impl OldEntries {
    /// The run in which `hash` belongs, and its position or insertion point there.
    fn find(&self, hash: u64) -> (usize, Result<usize, usize>) {
        let index = self.runs.partition_point(|run| run[0].0 <= hash).saturating_sub(1);
        (index, self.runs.get(index).map_or(Err(0), |run| run.binary_search_by_key(&hash, |item| item.0)))
    }

    pub fn contains(&self, hash: u64) -> bool {
        self.find(hash).1.is_ok()
    }

    /// Records the entries of a hash, unless it is recorded already.
    pub fn insert(&mut self, hash: u64, copies: Copies) {
        let (mut index, Err(mut at)) = self.find(hash) else { return };
        if self.runs.is_empty() {
            self.runs = vec![Run::new()];
        } else if self.runs[index].len() == MAX_RUN {
            let upper = self.runs[index].split_off(MAX_RUN / 2);
            self.bytes += run_bytes(&upper);
            self.runs.insert(index + 1, upper);
            if at > MAX_RUN / 2 {
                (index, at) = (index + 1, at - MAX_RUN / 2);
            }
        }
        let run = &mut self.runs[index];
        self.bytes -= run_bytes(run);
        run.insert(at, (hash, copies));
        self.bytes += run_bytes(run);
    }

    /// The items from `hash` on, in order.
    pub fn iter_from(&self, hash: u64) -> impl Iterator<Item = &(u64, Copies)> {
        let (index, Ok(at) | Err(at)) = self.find(hash);
        self.runs[index..].iter().flatten().skip(at)
    }

    /// Removes all items, in order.
    pub fn take_all(&mut self) -> impl Iterator<Item = (u64, Copies)> + use<> {
        std::mem::take(self).runs.into_iter().flatten()
    }

    /// The memory of the map itself, without the lists of copies.
    pub fn heap_bytes(&self) -> usize {
        self.bytes + allocated(self.runs.capacity() * size_of::<Run>())
    }
}

// Copies are made in the holes between live entries, so if they stayed there, no part of the heap could be cleared.
impl Relocate for OldEntries {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.runs);
        for run in &mut self.runs {
            mover.vector(run);
            run.iter_mut().for_each(|(_, copies)| relocate_unshared(copies, mover));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytes::Rng;
    use std::collections::BTreeSet;

    #[test]
    fn hashes_stay_sorted_in_short_runs_whatever_their_order() {
        let mut rng = Rng::new(1);
        let shuffled = (0..5000).map(|_| rng.below(10_000) as u64).collect();
        let orders: [Vec<u64>; 3] = [(0..5000).collect(), (0..5000).rev().collect(), shuffled];
        for hashes in orders {
            let (mut old, mut model) = (OldEntries::default(), BTreeSet::new());
            assert_eq!(old.iter_from(0).count(), 0);
            for hash in hashes {
                assert_eq!(old.contains(hash), !model.insert(hash));
                old.insert(hash, Copies::new());
            }
            for from in (0..11_000).step_by(128) {
                assert!(old.iter_from(from).map(|item| &item.0).eq(model.range(from..)));
            }
            assert!(old.runs.iter().all(|run| (MAX_RUN / 2..=MAX_RUN).contains(&run.len())));
            assert_eq!(old.bytes, old.runs.iter().map(run_bytes).sum::<usize>());
            assert!(old.take_all().map(|item| item.0).eq(model));
        }
    }
}
