//! Bounds the stored values that loading a chunk reads.
//!
//! With `maxstorage`, a short effect such as ZINCRBY reads a whole value each time it is replayed, so the length of a patch
//! says little about its cost. These reads are counted when an effect is logged or replayed, and a checkpoint rewrites a
//! chunk that has too many. The counts need not be stored: a chunk is loaded before it is written to, which counts them again.

use super::OnDemand;
use crate::keyspace::Keyspace;
use crate::memory::{Mover, Relocate, sparing};
use crate::persist::manifest::Chunk;
use std::ops::Range;

/// The bytes of stored values that the effects of each segment read, in order of position.
#[derive(Default)]
pub(super) struct ValueReads(Vec<(u32, u32)>);

impl ValueReads {
    fn index_of(&self, position: u32) -> usize {
        self.0.partition_point(|&(other, _)| other < position)
    }

    fn range_of(&self, chunk: &Chunk) -> Range<usize> {
        self.index_of(chunk.from)..self.index_of(chunk.to.max(chunk.from))
    }

    /// Returns false if there is no memory to count them.
    fn add(&mut self, position: u32, bytes: u32) -> bool {
        let index = self.index_of(position);
        if let Some((_, sum)) = self.0.get_mut(index).filter(|(other, _)| *other == position) {
            *sum = sum.saturating_add(bytes);
            return true;
        }
        sparing(|| self.0.try_reserve(1)).map(|()| self.0.insert(index, (position, bytes))).is_ok()
    }

    pub(super) fn of(&self, chunk: &Chunk) -> u64 {
        self.0[self.range_of(chunk)].iter().map(|&(_, bytes)| u64::from(bytes)).sum()
    }

    fn total(&self) -> u64 {
        self.0.iter().map(|&(_, bytes)| u64::from(bytes)).sum()
    }

    pub(super) fn forget(&mut self, chunk: &Chunk) {
        self.0.drain(self.range_of(chunk));
    }
}

impl Relocate for ValueReads {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.0);
    }
}

impl OnDemand {
    /// Accounts for effects in a loaded segment whose replay reads `bytes` of stored values.
    pub fn count_value_reads(&mut self, position: usize, bytes: u32, space: &mut Keyspace) {
        let Some(index) = self.chunk_at(position) else { return };
        let is_counted = self.value_reads.add(position as u32, bytes);
        // From here on, every load of the chunk would cost more than rewriting it once.
        let chunk = &self.chunks[index];
        if !is_counted || self.value_reads.of(chunk) > chunk.bytes.max(self.chunk_size as u64) {
            self.pin(position, space);
            self.progress.is_slow_to_load |= self.value_reads.total() > self.min_saving();
        }
    }

    /// Whether a checkpoint must rewrite such a chunk.
    pub(in crate::persist) fn is_slow_to_load(&self) -> bool {
        self.progress.is_slow_to_load
    }
}
