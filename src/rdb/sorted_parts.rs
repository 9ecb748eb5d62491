//! Decodes a sorted set in parts: its root from the store's own data, or the remaining members of a set in a file, which has
//! been folded while it was being read.

use super::damage::Kind;
use super::decode::{read_part, refuse_for_store, score};
use super::read::{Read, Reader};
use crate::bytes::number::I64_TEXT;
use crate::memory::{Mover, Relocate};
use crate::structures::Limits;
use crate::structures::parts::{self, PartStore, Sizes};
use crate::structures::sorted_set::{Change, SortedSet};

pub(super) struct SortedParts {
    pub(super) set: SortedSet,
    /// The members that `set` does not have yet, if they come from a file.
    batch: Option<SortedSet>,
    /// They decide when those become edits together.
    sizes: Sizes,
    store: PartStore,
}

impl Relocate for SortedParts {
    fn relocate(&mut self, mover: &mut Mover) {
        self.set.relocate(mover);
        self.batch.iter_mut().for_each(|batch| batch.relocate(mover));
    }
}

fn empty(limits: &Limits) -> SortedSet {
    SortedSet::sized(usize::MAX, usize::MAX, limits)
}

impl SortedParts {
    /// Begins a root.
    pub(super) fn of_root(store: PartStore, limits: &Limits) -> Self {
        SortedParts { set: empty(limits), batch: None, sizes: Sizes::default(), store }
    }

    /// Takes over a set that has parts.
    pub(super) fn of_file(set: &mut SortedSet, limits: &Limits) -> Option<Self> {
        let store = set.part_store()?.clone();
        Some(SortedParts { set: std::mem::take(set), batch: Some(empty(limits)), sizes: Sizes::default(), store })
    }

    /// Whether it reads parts instead of members. The two trees then differ until the end, so no step may run.
    pub(super) fn is_root(&self) -> bool {
        self.batch.is_none()
    }

    /// Takes the sizes of the store's parts, and returns those by which the set is folded while members are `left` to read.
    pub(super) fn adopt(&mut self, sizes: Sizes, left: usize) -> Sizes {
        self.sizes = sizes;
        if left > 0 || self.has_batch() {
            return sizes.for_loading();
        }
        sizes
    }

    /// Reads the next part or member, and returns false if it is out of place or repeated. `kind` is the RDB type.
    pub(super) fn step(&mut self, reader: &mut Reader, kind: u8, limits: &Limits) -> Read<bool> {
        if self
            .batch
            .as_ref()
            .is_some_and(|batch| !batch.is_empty() && 2 * batch.heap_bytes() >= self.sizes.loading_edit_bytes())
        {
            self.add_batch(reader, limits)?;
        }
        let Some(batch) = &mut self.batch else {
            let part = read_part(reader, &self.store, &[parts::Kind::ByMember, parts::Kind::ByScore])?;
            return Ok(self.set.push_part(part));
        };
        reader.index_bytes = 2 * batch.len();
        let (member, score) = (reader.element()?, score(kind, reader)?);
        Ok(batch.insert(member.bytes(&mut [0; I64_TEXT]), score, limits) == Change::Added)
    }

    /// Whether the batch has a member that is too long for parts.
    pub(super) fn has_long_member(&self) -> bool {
        self.batch.as_ref().is_some_and(|batch| batch.longest_member() > self.sizes.max_member_bytes())
    }

    /// Returns all members so far as a set in memory, whose totals count its former parts as released.
    pub(super) fn unfold(&mut self, reader: &mut Reader) -> Read<SortedSet> {
        let batch = self.batch.as_ref().expect("a file has a batch");
        let copy = self.set.copy_with(batch).or_else(|error| refuse_for_store(reader, error.into()))?;
        if copy.len() != self.set.len() + batch.len() {
            return reader.damage(Kind::Duplicate);
        }
        self.set.become_resident(copy);
        Ok(std::mem::take(&mut self.set))
    }

    /// Whether `set` lacks members that have been read.
    pub(super) fn has_batch(&self) -> bool {
        self.batch.as_ref().is_some_and(|batch| !batch.is_empty())
    }

    pub(super) fn add_batch(&mut self, reader: &mut Reader, limits: &Limits) -> Read<()> {
        let Some(batch) = &mut self.batch else { return Ok(()) };
        self.set.add_new(batch).or_else(|error| refuse_for_store(reader, error.into()))?;
        *batch = empty(limits);
        Ok(())
    }

    /// Returns the complete set. Looking up each member of a file would read a leaf, so one walk at the end finds repeated ones.
    pub(super) fn finish(&mut self, reader: &mut Reader) -> Read<SortedSet> {
        if self.batch.is_some() && self.set.has_repeats().or_else(|error| refuse_for_store(reader, error.into()))? {
            return reader.damage(Kind::Duplicate);
        }
        if self.set.is_empty() {
            return reader.damage(Kind::Nested("part"));
        }
        Ok(std::mem::take(&mut self.set))
    }
}
