//! Writes the parts of a sorted set: leaves from records, and the replacements of a part whose edits move down.

use super::{Builder, Extras, Key, Record, Run, distribute, part_of, part_of_mut, records_of};
use crate::memory::push_sparing;
use crate::structures::parts::{Kind, Node, Part, PartStore, Piece, PieceRef, Read, Sizes};
use crate::structures::stream::StreamId;
use std::ops::Range;

/// Writes the new parts of one step.
pub struct Flusher {
    pub(in crate::structures) store: PartStore,
    pub(in crate::structures::parts) sizes: Sizes,
    /// The IDs that it has used so far.
    pub ids: Range<u64>,
    /// The size of those parts.
    pub written: u64,
    /// The IDs of the parts whose contents it has rewritten.
    pub replaced: Vec<u64>,
}

/// The shortest bound that is above one key, and at most the next. Long members would otherwise fill the index.
fn bound_between(previous: Key, next: Key) -> Extras {
    let shared = previous.member.iter().zip(next.member).take_while(|(a, b)| a == b).count();
    let length = if previous.lead == next.lead { next.member.len().min(shared + 1) } else { 0 };
    Extras { lead: next.lead, prefix: next.member[..length].into(), ..Extras::default() }
}

fn bound_of(part: &Part) -> Extras {
    Extras { lead: part.low().lead, prefix: part.low().member.into(), ..Extras::default() }
}

/// Cuts ascending records into leaves.
pub struct Leaves<'f> {
    flusher: &'f mut Flusher,
    kind: Kind,
    /// The size at which a leaf ends.
    size: usize,
    open: Builder,
    bound: Extras,
    done: Vec<Piece>,
}

impl Leaves<'_> {
    /// Adds the next record.
    pub fn push(&mut self, record: Record) -> Read<()> {
        let run = self.open.run();
        // A large member gets a leaf of its own, so that its neighbours can be read without it.
        if !run.is_empty() && run.size().max(record.member.len()) >= self.size {
            let next = bound_between(run.get(run.len() - 1).key(self.kind), record.key(self.kind));
            self.close(next)?;
        }
        self.open.push(record).ok_or_else(|| self.flusher.store.lack(2 * (self.size + record.member.len())))
    }

    fn close(&mut self, next: Extras) -> Read<()> {
        let size = self.open.run().size();
        let records = std::mem::take(&mut self.open).finish().ok_or_else(|| self.flusher.store.lack(2 * size))?;
        let bound = std::mem::replace(&mut self.bound, next);
        let leaf = self.flusher.write_leaf(self.kind, records, bound)?;
        push_sparing(&mut self.done, leaf).ok_or_else(|| self.flusher.store.lack(4 * size_of_val(&self.done[..])))
    }

    /// Returns all leaves.
    pub fn finish(mut self) -> Read<Vec<Piece>> {
        if !self.open.run().is_empty() {
            self.close(Extras::default())?;
        }
        Ok(self.done)
    }
}

impl Flusher {
    /// Begins a step whose first part gets `first_id`.
    pub fn new(store: &PartStore, sizes: Sizes, first_id: u64) -> Self {
        Flusher { store: store.clone(), sizes, ids: first_id..first_id, written: 0, replaced: Vec::new() }
    }

    /// Begins the leaves of a new tree.
    pub fn leaves(&mut self, kind: Kind) -> Leaves<'_> {
        let size = self.sizes.leaf_bytes();
        Leaves { flusher: self, kind, size, open: Builder::default(), bound: Extras::default(), done: Vec::new() }
    }

    /// Stores pieces under the next ID.
    pub(in crate::structures::parts) fn write(&mut self, kind: Kind, pieces: &[PieceRef]) -> Read<Part> {
        self.ids.end += 1;
        let part = Part::write(&self.store, kind, self.ids.end - 1, pieces)?;
        self.written += u64::from(part.address().length);
        Ok(part)
    }

    fn write_leaf(&mut self, kind: Kind, records: Box<[u8]>, bound: Extras) -> Read<Piece> {
        debug_assert_eq!(Run::new(&records).balance(), Run::new(&records).len() as i64, "a removal finds its record");
        let mut part = self.write(kind, &[(StreamId::MIN, &Node::Plain(records))])?;
        part.set_extras(bound);
        Ok((StreamId::MIN, Node::Part(part)))
    }

    /// Applies the edits of one of a sequence of parts. Returns the parts to replace, and their replacements.
    pub fn flush(&mut self, parts: &[Piece], index: usize) -> Read<(Range<usize>, Vec<Piece>)> {
        let part = part_of(&parts[index]);
        if part.count() == 0 {
            return Ok((index..index + 1, Vec::new()));
        }
        if !part.is_leaf() {
            return Ok((index..index + 1, self.flush_page(part)?));
        }
        let records = self.edited_records(part)?;
        let is_ordinary = |one: &Part| one.is_leaf() && one.address().length as usize <= 2 * self.sizes.leaf_bytes();
        let is_sibling = |&other: &usize| {
            parts.get(other).map(part_of).is_some_and(|one| is_ordinary(one) && one.kind() == part.kind())
        };
        let sibling = [index + 1, index.wrapping_sub(1)].into_iter().find(is_sibling);
        let Some(sibling) = sibling.filter(|_| records.len() < self.sizes.leaf_bytes() / 4) else {
            return Ok((index..index + 1, self.rewrite(part, records)?));
        };
        // A leaf that has shrunk joins its neighbour.
        let others = self.edited_records(part_of(&parts[sibling]))?;
        let (lower, upper) = if sibling < index { (&others, &records) } else { (&records, &others) };
        let first = index.min(sibling);
        Ok((first..first + 2, self.rewrite(part_of(&parts[first]), part.merged(Run::new(lower), Run::new(upper))?)?))
    }

    /// Writes the records that replace a leaf, as one leaf or as several of equal size.
    fn rewrite(&mut self, old: &Part, records: Box<[u8]>) -> Read<Vec<Piece>> {
        let count = records.len().div_ceil(self.sizes.leaf_bytes() + self.sizes.leaf_bytes() / 3);
        if count == 1 {
            return Ok(vec![self.write_leaf(old.kind(), records, bound_of(old))?]);
        }
        let mut leaves =
            Leaves { size: records.len().div_ceil(count), bound: bound_of(old), ..self.leaves(old.kind()) };
        Run::new(&records).iter().try_for_each(|record| leaves.push(record))?;
        leaves.finish()
    }

    fn flush_page(&mut self, page: &Part) -> Read<Vec<Piece>> {
        let mut children = self.take(page)?;
        for (index, edits) in distribute(&children, page.edits())? {
            part_of_mut(&mut children[index]).set_edits(edits);
        }
        children.retain(|child| part_of(child).count() > 0);
        let buffered = |child: &Piece| part_of(child).edit_bytes();
        while children.iter().map(buffered).sum::<usize>() > self.sizes.page_edit_bytes() {
            let Some(busiest) = (0..children.len()).max_by_key(|&index| buffered(&children[index])) else { break };
            let (range, parts) = self.flush(&children, busiest)?;
            children.splice(range, parts);
        }
        // The first child's own bound may be outdated.
        part_of_mut(&mut children[0]).set_bound(page.low());
        if children.len() == 1 {
            return Ok(children);
        }
        let size = children.len().div_ceil(children.len().div_ceil(self.sizes.children_among(&children)));
        let write = |pieces: &[Piece]| {
            let pieces: Vec<PieceRef> = pieces.iter().map(|(base, node)| (*base, node)).collect();
            Ok((StreamId::MIN, Node::Part(self.write(page.kind(), &pieces)?)))
        };
        children.chunks(size).map(write).collect()
    }

    fn edited_records(&mut self, leaf: &Part) -> Read<Box<[u8]>> {
        leaf.merged(records_of(&self.take(leaf)?), leaf.edits())
    }

    /// The contents of a part that the step replaces.
    fn take(&mut self, part: &Part) -> Read<Vec<Piece>> {
        self.replaced.push(part.address().id);
        part.take_contents()
    }
}
