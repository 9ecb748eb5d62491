//! Finds the keys with the largest sums of weights, in bounded memory.
//!
//! It is a set-associative table with randomized admission. A key that is not in its set replaces the set's lightest key
//! with a probability of its weight over the sum of both. A flood of cold keys therefore rarely displaces anything, while
//! a hot key soon gets in and stays. A key's reported sum starts at its admission, so it is never too high, and it is
//! exact as long as the key's set has had room.

use crate::bytes::xxh3::xxh3;
use crate::bytes::{Rng, hash_bytes, key_slot};
use crate::memory::{Mover, allocated, copy_sparing, room_for};

const SETS: usize = 64;
const WAYS: usize = 16;

/// Longer names are truncated, which bounds the memory.
pub(super) const MAX_NAME_BYTES: usize = 512;

/// A key, as far as the sketch remembers it.
#[derive(Clone, Copy, Default)]
pub(super) struct Key<Name> {
    /// A hash of the whole name. It has no seed, so that it is the same in every engine.
    pub id: u64,
    pub slot: u16,
    /// The length of the whole name.
    pub length: usize,
    pub name: Name,
}

impl<'a> Key<&'a [u8]> {
    pub(super) fn of(name: &'a [u8]) -> Self {
        Key { id: xxh3(name), slot: key_slot(name), length: name.len(), name: &name[..name.len().min(MAX_NAME_BYTES)] }
    }
}

#[derive(Default)]
pub(super) struct Entry {
    pub key: Key<Vec<u8>>,
    /// The weights since the key was admitted. Zero in an unused entry.
    pub sum: u64,
    /// The priority of the key that this one replaced.
    inherited: u64,
}

impl Entry {
    fn priority(&self) -> u64 {
        self.sum.saturating_add(self.inherited)
    }
}

pub(super) struct Sketch {
    entries: Vec<Entry>,
    /// The sum of all weights, including those of keys that were not admitted.
    pub total: u64,
    name_bytes: usize,
    seed: u64,
    rng: Rng,
}

impl Sketch {
    /// Returns `None` if there is no memory for it.
    pub(super) fn new(seed: u64) -> Option<Self> {
        let mut entries = room_for(SETS * WAYS)?;
        entries.resize_with(SETS * WAYS, Entry::default);
        Some(Sketch { entries, total: 0, name_bytes: 0, seed, rng: Rng::new(seed) })
    }

    fn set_of(&self, id: u64) -> std::ops::Range<usize> {
        let first = hash_bytes(self.seed, &id.to_le_bytes()) as usize % SETS * WAYS;
        first..first + WAYS
    }

    /// The sum of a key, or zero if it has no entry.
    pub(super) fn sum_of(&self, id: u64) -> u64 {
        self.entries[self.set_of(id)].iter().find(|entry| entry.key.id == id).map_or(0, |entry| entry.sum)
    }

    #[inline(never)]
    pub(super) fn add(&mut self, key: Key<&[u8]>, weight: u64) {
        if weight == 0 {
            return;
        }
        self.total = self.total.saturating_add(weight);
        let set = self.set_of(key.id);
        let mut lightest = set.start;
        for at in set {
            let entry = &mut self.entries[at];
            if entry.key.id == key.id && entry.sum > 0 {
                entry.sum = entry.sum.saturating_add(weight);
                return;
            }
            if entry.priority() < self.entries[lightest].priority() {
                lightest = at;
            }
        }
        let entry = &mut self.entries[lightest];
        let inherited = entry.priority();
        if self.rng.next_u64() % inherited.saturating_add(weight) >= weight {
            return;
        }
        let Some(name) = copy_sparing(key.name) else { return };
        self.name_bytes += allocated(name.len());
        self.name_bytes -= allocated(entry.key.name.len());
        *entry = Entry { key: Key { id: key.id, slot: key.slot, length: key.length, name }, sum: weight, inherited };
    }

    /// The entries that are in use, in no particular order.
    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|entry| entry.sum > 0)
    }

    /// The `count` entries with the largest sums among those that `accepts`, largest first.
    pub(super) fn top(&self, count: usize, accepts: &dyn Fn(&Entry) -> bool) -> Vec<&Entry> {
        let mut top: Vec<&Entry> = Vec::new();
        for entry in self.entries().filter(|entry| accepts(entry)) {
            top.insert(top.iter().take_while(|other| other.sum >= entry.sum).count(), entry);
            top.truncate(count);
        }
        top
    }

    pub(super) fn heap_bytes(&self) -> usize {
        allocated(self.entries.capacity() * size_of::<Entry>()) + self.name_bytes
    }

    pub(super) fn relocate(&mut self, mover: &mut Mover) {
        self.entries.iter_mut().for_each(|entry| mover.vector(&mut entry.key.name));
        mover.vector(&mut self.entries);
    }
}
