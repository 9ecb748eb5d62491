//! The root of a sorted set in parts. `structures::parts::sorted` has its trees.
//!
//! `read` has the reads that can fail, `copy` brings members into memory, and `write` buffers edits and stores a set.

mod copy;
mod read;
mod write;

pub use copy::Excerpt;
pub use write::Prepared;

use super::large::Large;
use super::{Form, SortedSet};
use crate::bytes::hash_bytes;
use crate::memory::{Mover, Relocate, room_for};
use crate::structures::block::PackedBox;
use crate::structures::order::sort_indices;
use crate::structures::parts::sorted::{RECORD_BYTES, Run};
use crate::structures::parts::{IS_BUILT, Kind, Node, Part, PartStore, Piece, PieceRef, Read, Root, Totals, WHOLE};
use crate::structures::stream::StreamId;
use std::cmp::Ordering;
use std::ops::Range;

/// See [`busy_edit_bytes`].
const BUSY_EDITS: usize = 32;

/// The root of a set in parts.
#[derive(Clone, Default)]
pub(super) struct Trees {
    /// The parts of the tree by member, and then those of the tree by score.
    parts: Vec<Piece>,
    by_member: usize,
    len: usize,
    /// The memory of the parts, and of their bounds and their edits alone.
    heap_bytes: usize,
    bound_bytes: usize,
    edit_bytes: usize,
    /// An upper bound on [`busy_edit_bytes`] of its parts. It is exact after each step.
    busiest_edit_bytes: usize,
}

impl Relocate for Trees {
    fn relocate(&mut self, mover: &mut Mover) {
        self.parts.iter_mut().for_each(|(_, node)| node.relocate(mover));
        mover.vector(&mut self.parts);
    }
}

impl Trees {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.heap_bytes + self.parts.capacity() * size_of::<Piece>()
    }

    fn tree(&self, kind: Kind) -> &[Piece] {
        let (by_member, by_score) = self.parts.split_at(self.by_member);
        if kind == Kind::ByMember {
            return by_member;
        }
        by_score
    }

    fn store(&self) -> &PartStore {
        self.parts.iter().find_map(|(_, node)| node.part()).expect("a set has members").store()
    }

    /// Adds a part to the totals, or takes it out of them.
    fn count(&mut self, index: usize, change: fn(usize, usize) -> usize) {
        let Some(part) = self.parts[index].1.part() else { return };
        self.heap_bytes = change(self.heap_bytes, part.heap_bytes());
        self.bound_bytes = change(self.bound_bytes, part.low().member.len());
        self.edit_bytes = change(self.edit_bytes, part.edit_bytes());
        match part.kind() {
            Kind::ByMember => self.by_member = change(self.by_member, 1),
            _ => self.len = change(self.len, part.count() as usize),
        }
    }
}

impl SortedSet {
    #[inline(always)]
    fn trees(&self) -> Option<&Trees> {
        match &self.form {
            Form::Large(large) if IS_BUILT => large.trees(),
            _ => None,
        }
    }

    fn large(&self) -> &Large {
        let Form::Large(large) = &self.form else { unreachable!("a listpack has no root") };
        large
    }

    fn large_mut(&mut self) -> &mut Large {
        let Form::Large(large) = &mut self.form else { unreachable!("a listpack has no root") };
        large
    }

    /// An empty set in the large encoding. Its seed differs from this one's, so that a scan of this one restarts.
    fn successor(&self) -> SortedSet {
        let seed = hash_bytes(self.large().seed(), b"parts");
        SortedSet { form: Form::Large(PackedBox::new(Large::new(seed))) }
    }

    /// Whether its members are in the store.
    #[inline(always)]
    pub fn has_parts(&self) -> bool {
        self.trees().is_some()
    }

    /// Its root, unless it is a listpack.
    pub fn root(&self) -> Option<&dyn Root> {
        matches!(self.form, Form::Large(_)).then_some(self)
    }

    /// An upper bound on the length of the members of a root in memory.
    pub fn longest_member(&self) -> usize {
        self.large().longest.first().copied().unwrap_or(0)
    }

    /// The parts of both trees.
    pub fn sorted_parts(&self) -> &[Piece] {
        self.trees().map_or(&[], |trees| &trees.parts)
    }

    /// The size of the bounds between those. Only long members with equal scores and prefixes make it large.
    pub fn bound_bytes(&self) -> usize {
        self.trees().map_or(0, |trees| trees.bound_bytes)
    }

    /// The size of the edits that its root buffers.
    pub fn edit_bytes(&self) -> usize {
        self.trees().map_or(0, |trees| trees.edit_bytes)
    }

    /// An upper bound on those of any one part that has many.
    pub fn busiest_edit_bytes(&self) -> usize {
        self.trees().map_or(0, |trees| trees.busiest_edit_bytes)
    }

    /// The store of its parts, if it has any.
    #[inline(always)]
    pub fn part_store(&self) -> Option<&PartStore> {
        self.trees().map(Trees::store)
    }

    /// About the mean length of its members, if it has parts.
    pub fn mean_member_bytes(&self) -> usize {
        let both_trees = (self.totals().stored_bytes() + self.edit_bytes() as u64) / self.len().max(1) as u64;
        // A small whole score takes about half of the most that a record needs.
        ((both_trees / 2) as usize).saturating_sub(RECORD_BYTES / 2)
    }

    /// Replaces all members of a set in the large encoding, which is then in memory. The caller must have checked for that.
    pub fn replace_members(&mut self, records: Run) {
        let mut set = self.successor();
        records.iter().for_each(|record| _ = set.large_mut().update(record.member, |_| Some(record.score)));
        self.become_resident(set);
    }

    /// The same with a set that [`SortedSet::copy_spans`] has made.
    pub fn become_resident(&mut self, mut set: SortedSet) {
        let mut totals = self.large().totals;
        self.pieces().for_each(|(_, node)| totals.remove(node));
        set.large_mut().totals = totals;
        *self = set;
    }

    /// Loads all members of a set in parts for good.
    pub fn unfold(&mut self) -> Read<()> {
        if self.has_parts() {
            self.become_resident(self.copy_spans(&[self.all()])?);
        }
        Ok(())
    }

    /// Appends a part of a set in the large encoding that is being decoded. Returns false if it is out of place.
    #[must_use]
    pub fn push_part(&mut self, part: Part) -> bool {
        let count = self.piece_count();
        let follows_scores = self.trees().is_some_and(|trees| trees.by_member < count);
        let fits =
            if part.kind() == Kind::ByMember { !follows_scores } else { part.kind() == Kind::ByScore && count > 0 };
        if fits {
            self.replace(count..count, vec![(StreamId::MIN, Node::Part(part))]);
        }
        fits
    }
}

/// The size of a part's edits, or 0 if they are few. Merging a few long members would write a leaf for each.
fn busy_edit_bytes(edits: Run) -> usize {
    if edits.len() < BUSY_EDITS { 0 } else { edits.size() }
}

/// The indexes below `count` in some order. `None` without memory.
fn sorted_indexes(count: usize, compare: &mut dyn FnMut(&usize, &usize) -> Ordering) -> Option<Vec<usize>> {
    let mut order = room_for(count)?;
    order.extend(0..count);
    sort_indices(&mut order, 0..count, compare);
    Some(order)
}

impl Root for SortedSet {
    fn kind(&self) -> Kind {
        Kind::ByScore
    }

    fn element_count(&self) -> u64 {
        self.len() as u64
    }

    fn piece_count(&self) -> usize {
        self.trees().map_or(0, |trees| trees.parts.len())
    }

    fn pieces(&self) -> Box<dyn Iterator<Item = PieceRef<'_>> + '_> {
        Box::new(self.sorted_parts().iter().map(|(base, node)| (*base, node)))
    }

    fn replace(&mut self, mut range: Range<usize>, pieces: Vec<Piece>) {
        if let [(_, Node::Plain(records))] = &pieces[..] {
            return self.replace_members(Run::new(records));
        }
        if range == WHOLE {
            self.become_resident(self.successor());
            range = 0..0;
        }
        let large = self.large_mut();
        let mut totals = large.totals;
        let trees = large.trees_or_new();
        range.clone().for_each(|index| trees.count(index, usize::wrapping_sub));
        let is_appended = range.start == trees.parts.len();
        let added = range.start..range.start + pieces.len();
        pieces.iter().for_each(|(_, node)| totals.add(node));
        trees.parts.splice(range, pieces).for_each(|(_, node)| totals.remove(&node));
        added.clone().for_each(|index| trees.count(index, usize::wrapping_add));
        let parts = trees.parts[if is_appended { added.start } else { 0 }..].iter().filter_map(|(_, node)| node.part());
        let earlier = if is_appended { trees.busiest_edit_bytes } else { 0 };
        trees.busiest_edit_bytes = parts.map(|part| busy_edit_bytes(part.edits())).fold(earlier, usize::max);
        large.totals = totals;
    }

    fn split(&mut self, _: usize, _: u64) {
        unreachable!("the splices of a sorted set name whole parts");
    }

    fn totals(&self) -> &Totals {
        &self.large().totals
    }

    fn totals_mut(&mut self) -> &mut Totals {
        &mut self.large_mut().totals
    }

    fn sorted_set(&self) -> Option<&SortedSet> {
        Some(self)
    }

    fn sorted_set_mut(&mut self) -> Option<&mut SortedSet> {
        Some(self)
    }
}
