//! The operations of a list that may have parts: reads that can fail, removal by position, and the parts that a write must
//! unfold first. `structures::parts` has the design.

use super::quick::Quick;
use super::{End, Form, Iter, List};
use crate::structures::listpack::{Item, Listpack};
use crate::structures::parts::{Kind, Node, Part, Piece, PieceRef, Read, Root, Totals};
use crate::structures::stream::StreamId;
use std::ops::Range;

/// Takes a node that is no part, and the number of its elements to skip. Returns whether to continue.
type VisitNode<'v> = &'v mut dyn FnMut(&Node, usize) -> bool;

/// Visits nodes in their given order, which is that from `from`, after skipping some elements.
fn visit_nodes(nodes: &mut dyn Iterator<Item = &Node>, mut skip: usize, from: End, visit: VisitNode) -> Read<bool> {
    for node in nodes {
        if let Some(rest) = skip.checked_sub(node.len()) {
            skip = rest;
            continue;
        }
        let goes_on = match node {
            Node::Part(part) => {
                let contents = part.contents()?;
                let mut children = contents.iter().map(|(_, child)| child);
                match from {
                    End::Front => visit_nodes(&mut children, skip, from, visit)?,
                    End::Back => visit_nodes(&mut children.rev(), skip, from, visit)?,
                }
            }
            _ => visit(node, skip),
        };
        if !goes_on {
            return Ok(false);
        }
        skip = 0;
    }
    Ok(true)
}

/// Removes the elements at ascending offsets from a node, which may leave it empty.
pub(in crate::structures) fn remove_offsets(node: &mut Node, offsets: &mut dyn Iterator<Item = u64>) {
    match node {
        Node::Part(part) => part.remove_offsets(offsets),
        Node::Plain(_) => offsets.for_each(|_| *node = Node::Pack(Listpack::new())),
        Node::Pack(pack) => {
            let mut offsets = offsets.peekable();
            let mut all = 0..;
            pack.retain(|_| all.next().is_none_or(|offset| offsets.next_if_eq(&offset).is_none()));
        }
    }
}

impl List {
    #[inline(always)]
    fn folded(&self) -> Option<&Quick> {
        match &self.form {
            Form::Quick(quick) if quick.totals.has_parts() => Some(quick),
            _ => None,
        }
    }

    /// Whether some of its elements are in the store.
    #[inline(always)]
    pub fn has_parts(&self) -> bool {
        self.folded().is_some()
    }

    /// Its root, unless it is a single listpack.
    pub fn root(&self) -> Option<&dyn Root> {
        match &self.form {
            Form::Quick(quick) => Some(&**quick),
            Form::Pack(_) => None,
        }
    }

    /// The same for changes. A listpack becomes a quicklist.
    pub fn root_mut(&mut self) -> &mut dyn Root {
        self.make_quicklist()
    }

    /// Appends a part of a list that is being decoded.
    pub fn push_part(&mut self, part: Part) {
        let quick = self.make_quicklist();
        quick.add_node(quick.node_count(), Node::Part(part));
    }

    /// Visits the elements of [`List::iter_from`] until `visit` returns false.
    #[inline(always)]
    pub fn visit(&self, index: usize, from: End, mut visit: impl FnMut(Item) -> bool) -> Read<()> {
        match self.folded() {
            Some(quick) => quick.visit_elements(index, from, &mut visit),
            None => {
                self.iter_from(index, from).all(visit);
                Ok(())
            }
        }
    }

    /// Visits the nodes of a list with parts, from the one that begins with the element `index`, until `visit` returns false.
    pub fn visit_nodes(&self, index: usize, visit: &mut dyn FnMut(&Node) -> bool) -> Read<()> {
        self.folded().map_or(Ok(()), |quick| quick.visit_from(index, End::Front, &mut |node, _| visit(node)))
    }

    /// The number of its nodes, including those in parts.
    pub fn count_nodes(&self) -> Read<u64> {
        let Some(quick) = self.folded() else { return Ok(self.nodes().len() as u64) };
        quick.nodes.iter().map(|node| node.part().map_or(Ok(1), Part::node_count)).sum()
    }

    /// The index of the part that has the element `index`, if it is in one.
    pub fn part_at(&self, index: usize) -> Option<usize> {
        let quick = self.folded()?;
        let (at, _) = quick.locate(index)?;
        quick.nodes[at].part().map(|_| at)
    }

    /// A part that must be unfolded before the list is trimmed to a range: one that would be cut, or would be the only node
    /// left, whose size decides the encoding.
    pub fn part_in_way_of_trim(&self, kept: Range<usize>) -> Option<usize> {
        let quick = self.folded().filter(|_| !kept.is_empty())?;
        let (first, skipped) = quick.locate(kept.start)?;
        let (last, offset) = quick.locate(kept.end - 1)?;
        let is_lone = |part: &Part| first == last && (part.has_one_node() || !part.removed().is_empty());
        if quick.nodes[first].part().is_some_and(|part| skipped > 0 || is_lone(part)) {
            return Some(first);
        }
        quick.nodes[last].part().filter(|part| offset as u64 + 1 < part.count()).map(|_| last)
    }

    /// Removes the elements at ascending positions. Those in parts become tombstones. O(nodes) plus the changed nodes.
    pub fn remove_positions(&mut self, positions: &mut dyn Iterator<Item = u64>) {
        let quick = self.make_quicklist();
        let mut positions = positions.peekable();
        let mut start = 0;
        for at in 0..quick.nodes.len() {
            let end = start + quick.nodes[at].len() as u64;
            if positions.peek().is_some_and(|&position| position < end) {
                let mut offsets = std::iter::from_fn(|| Some(positions.next_if(|&position| position < end)? - start));
                quick.change(at, |node| remove_offsets(node, &mut offsets));
            }
            start = end;
        }
        quick.drop_empty_nodes();
        quick.totals.note_edit();
    }
}

impl Quick {
    fn visit_from(&self, index: usize, from: End, visit: VisitNode) -> Read<()> {
        let Some((at, offset)) = self.locate(index) else { return Ok(()) };
        let result = match from {
            End::Front => visit_nodes(&mut self.nodes.range(at..), offset, from, visit),
            End::Back => {
                visit_nodes(&mut self.nodes.range(..=at).rev(), self.nodes[at].len() - 1 - offset, from, visit)
            }
        };
        result.map(drop)
    }

    #[inline(never)]
    fn visit_elements(&self, index: usize, from: End, visit: &mut dyn FnMut(Item) -> bool) -> Read<()> {
        self.visit_from(index, from, &mut |node, skip| {
            let offset = if from == End::Front { skip } else { node.len() - 1 - skip };
            Iter::of_node(node, offset, from).all(&mut *visit)
        })
    }
}

impl Root for Quick {
    fn kind(&self) -> Kind {
        Kind::List
    }

    fn element_count(&self) -> u64 {
        self.len() as u64
    }

    fn piece_count(&self) -> usize {
        self.nodes.len()
    }

    fn pieces(&self) -> Box<dyn Iterator<Item = PieceRef<'_>> + '_> {
        Box::new(self.nodes.iter().map(|node| (StreamId::MIN, node)))
    }

    fn replace(&mut self, range: Range<usize>, pieces: Vec<Piece>) {
        range.clone().rev().for_each(|at| drop(self.drop_node(at)));
        for (at, (_, node)) in (range.start..).zip(pieces) {
            self.add_node(at, node);
        }
    }

    fn split(&mut self, piece: usize, offset: u64) {
        Quick::split(self, piece, offset as usize);
    }

    fn totals(&self) -> &Totals {
        &self.totals
    }

    fn totals_mut(&mut self) -> &mut Totals {
        &mut self.totals
    }
}
