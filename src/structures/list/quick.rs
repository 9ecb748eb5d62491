//! The `quicklist` encoding of a list: a deque of nodes.
//!
//! A node at either end gets backlens when it is pushed to or popped from. Inner nodes omit them to save memory.

use super::{End, Fill, Iter, discard_pack, peek_pack, remove_from_pack};
use crate::memory::{Mover, Relocate, note_element};
use crate::structures::listpack::{Item, Listpack, Needle};
use crate::structures::parts::{Node, Part, Totals, not_unfolded};
use std::collections::VecDeque;

/// The encoding overhead per element, as Redis estimates it.
const OVERHEAD: usize = 8;

impl Node {
    fn of(element: &[u8], fill: Fill) -> Node {
        if fill.needs_plain_node(element.len()) {
            note_element(element.len());
            return Node::Plain(element.into());
        }
        let mut pack = Listpack::with_backlens();
        pack.push_back(element);
        Node::Pack(pack)
    }

    #[inline]
    pub(super) fn len(&self) -> usize {
        match self {
            Node::Pack(pack) => pack.len(),
            Node::Plain(_) => 1,
            Node::Part(part) => part.count() as usize,
        }
    }

    /// Whether the node has space for an element of `bytes` bytes.
    #[inline]
    fn has_space_for(&self, bytes: usize, fill: Fill) -> bool {
        match self {
            Node::Pack(pack) => {
                !fill.needs_plain_node(bytes) && !fill.exceeded(pack.byte_len() + bytes + OVERHEAD, pack.len() + 1)
            }
            Node::Plain(_) | Node::Part(_) => false,
        }
    }

    /// Adds an element at one end. Check [`Self::has_space_for`] first.
    #[inline]
    fn push(&mut self, end: End, element: &[u8]) {
        if let Node::Pack(pack) = self {
            pack.set_backlens(true);
            match end {
                End::Front => pack.push_front(element),
                End::Back => pack.push_back(element),
            }
        }
    }

    fn get(&self, offset: usize) -> Option<Item<'_>> {
        match self {
            Node::Pack(pack) => pack.seek(offset as i64).map(|at| pack.get(at)),
            Node::Plain(bytes) => Some(Item::Bytes(bytes)),
            Node::Part(_) => not_unfolded(),
        }
    }
}

/// A borrowed node.
#[derive(Clone, Copy, Debug)]
pub enum NodeRef<'a> {
    /// At least one element, unless the whole list is empty.
    Pack(&'a Listpack),
    /// One element that is too large for a listpack node.
    Plain(&'a [u8]),
    /// Nodes that are in the store.
    Part(&'a Part),
}

impl<'a> From<&'a Node> for NodeRef<'a> {
    fn from(node: &'a Node) -> Self {
        match node {
            Node::Pack(pack) => NodeRef::Pack(pack),
            Node::Plain(bytes) => NodeRef::Plain(bytes),
            Node::Part(part) => NodeRef::Part(part),
        }
    }
}

/// The number of nodes that a search by index skips at once. Summing their counts takes a third of the time of
/// comparing after each one.
const SKIP_BATCH: usize = 32;

/// The sum of some nodes' counts.
#[inline]
fn sum(counts: &[u32]) -> usize {
    let (eights, rest) = counts.as_chunks();
    // Unrolled by hand, because the engine is optimized for size and the compiler would not unroll it.
    let add = |sum: u32, &[a, b, c, d, e, f, g, h]: &[u32; 8]| sum + (a + b + (c + d)) + (e + f + (g + h));
    eights.iter().fold(rest.iter().sum(), add) as usize
}

/// A deque of nodes, with cached element counts.
#[derive(Clone, Debug, Default)]
pub(super) struct Quick {
    pub(super) nodes: VecDeque<Node>,
    /// The number of elements in each node, so that a search by index does not read the nodes.
    counts: VecDeque<u32>,
    /// Elements in all nodes.
    len: usize,
    pub(super) totals: Totals,
}

impl Relocate for Quick {
    fn relocate(&mut self, mover: &mut Mover) {
        self.nodes.iter_mut().for_each(|node| node.relocate(mover));
        mover.deque(&mut self.nodes);
        mover.deque(&mut self.counts);
    }
}

impl Quick {
    pub(super) fn from_pack(pack: Listpack) -> Self {
        let mut quick = Quick::default();
        quick.push_pack(pack);
        quick
    }

    pub(super) fn push_pack(&mut self, pack: Listpack) {
        if !pack.is_empty() {
            self.add_node(self.nodes.len(), Node::Pack(pack));
        }
    }

    pub(super) fn push_plain(&mut self, element: Box<[u8]>) {
        note_element(element.len());
        self.add_node(self.nodes.len(), Node::Plain(element));
    }

    pub(super) fn node_count(&self) -> usize {
        self.nodes.len()
    }

    pub(super) fn node(&self, at: usize) -> NodeRef<'_> {
        NodeRef::from(&self.nodes[at])
    }

    #[inline]
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let (nodes, counts) = (self.nodes.capacity() * size_of::<Node>(), self.counts.capacity() * size_of::<u32>());
        self.nodes.iter().map(Node::heap_bytes).sum::<usize>() + nodes + counts
    }

    /// Removes and returns the only node, if it is a listpack whose bytes and entries satisfy `small`. Returns an empty
    /// listpack if there are no nodes.
    pub(super) fn take_lone_pack(&mut self, small: impl Fn(usize, usize) -> bool) -> Option<Listpack> {
        match self.nodes.front() {
            Some(Node::Pack(pack)) if self.nodes.len() == 1 && small(pack.byte_len(), pack.len()) => {}
            None => return Some(Listpack::with_backlens()),
            _ => return None,
        }
        match self.drop_node(0) {
            Node::Pack(mut pack) => {
                pack.set_backlens(true);
                Some(pack)
            }
            _ => None,
        }
    }

    pub(super) fn add_node(&mut self, at: usize, node: Node) {
        self.totals.add(&node);
        self.len += node.len();
        self.counts.insert(at, node.len() as u32);
        self.nodes.insert(at, node);
    }

    pub(super) fn drop_node(&mut self, at: usize) -> Node {
        let node = self.nodes.remove(at).expect("a node");
        self.totals.remove(&node);
        self.counts.remove(at);
        self.len -= node.len();
        if self.nodes.capacity() > 64 && self.nodes.capacity() / 4 > self.nodes.len() {
            self.shrink();
        }
        node
    }

    /// Frees spare capacity after many nodes were removed.
    fn shrink(&mut self) {
        self.nodes.shrink_to(self.nodes.len() * 2);
        self.counts.shrink_to(self.counts.len() * 2);
    }

    /// Changes a node and updates the cached counts.
    #[inline]
    pub(super) fn change<R>(&mut self, at: usize, change: impl FnOnce(&mut Node) -> R) -> R {
        let node = &mut self.nodes[at];
        let len = node.len();
        let result = change(node);
        self.counts[at] = node.len() as u32;
        self.len = self.len + node.len() - len;
        result
    }

    #[inline]
    fn end(&self, end: End) -> usize {
        match end {
            End::Front => 0,
            End::Back => self.nodes.len().wrapping_sub(1),
        }
    }

    #[inline]
    pub(super) fn push(&mut self, end: End, element: &[u8], fill: Fill) {
        let at = self.end(end);
        if let Some(node) = self.nodes.get_mut(at).filter(|node| node.has_space_for(element.len(), fill)) {
            self.len += 1;
            self.counts[at] += 1;
            return node.push(end, element);
        }
        if self.nodes.len() > 1 {
            // The old end node is full, so drop its backlens and spare capacity.
            self.change(at, |node| {
                if let Node::Pack(pack) = node {
                    pack.set_backlens(false);
                }
            });
        }
        let at = match end {
            End::Front => 0,
            End::Back => self.nodes.len(),
        };
        self.add_node(at, Node::of(element, fill));
    }

    #[inline]
    pub(super) fn peek(&self, end: End) -> Option<Item<'_>> {
        match self.nodes.get(self.end(end))? {
            Node::Pack(pack) => peek_pack(pack, end),
            Node::Plain(bytes) => Some(Item::Bytes(bytes)),
            Node::Part(_) => not_unfolded(),
        }
    }

    #[inline]
    pub(super) fn discard(&mut self, end: End) -> bool {
        let at = self.end(end);
        match self.nodes.get_mut(at) {
            None => return false,
            Some(Node::Pack(pack)) if pack.len() > 1 => {
                self.len -= 1;
                self.counts[at] -= 1;
                pack.set_backlens(true);
                discard_pack(pack, end);
            }
            Some(Node::Part(part)) if part.count() > 1 => not_unfolded(),
            Some(_) => drop(self.drop_node(at)),
        }
        true
    }

    /// The node that holds element `index` and the element's offset in it.
    pub(super) fn locate(&self, index: usize) -> Option<(usize, usize)> {
        if index >= self.len {
            return None;
        }
        let (first, second) = self.counts.as_slices();
        if index <= self.len / 2 {
            let (mut at, mut offset) = (0, index);
            for counts in first.chunks(SKIP_BATCH).chain(second.chunks(SKIP_BATCH)) {
                let sum = sum(counts);
                if offset >= sum {
                    (at, offset) = (at + counts.len(), offset - sum);
                    continue;
                }
                for &count in counts {
                    if offset < count as usize {
                        return Some((at, offset));
                    }
                    (at, offset) = (at + 1, offset - count as usize);
                }
            }
        } else {
            // `left` is the number of elements from `index` to the end of the current node.
            let (mut end, mut left) = (self.counts.len(), self.len - index);
            for counts in second.rchunks(SKIP_BATCH).chain(first.rchunks(SKIP_BATCH)) {
                let sum = sum(counts);
                if left > sum {
                    (end, left) = (end - counts.len(), left - sum);
                    continue;
                }
                for &count in counts.iter().rev() {
                    end -= 1;
                    if left <= count as usize {
                        return Some((end, count as usize - left));
                    }
                    left -= count as usize;
                }
            }
        }
        None
    }

    pub(super) fn get(&self, index: usize) -> Option<Item<'_>> {
        let (at, offset) = self.locate(index)?;
        self.nodes[at].get(offset)
    }

    pub(super) fn iter_from(&self, index: usize, from: End) -> Iter<'_> {
        match self.locate(index) {
            Some((at, offset)) => Iter::of_nodes(&self.nodes, at, offset, from),
            None => Iter::empty(),
        }
    }

    pub(super) fn set(&mut self, index: usize, element: &[u8], fill: Fill) {
        let Some((at, offset)) = self.locate(index) else { return };
        if matches!(self.nodes[at], Node::Plain(_)) {
            self.drop_node(at);
            return self.add_node(at, Node::of(element, fill));
        }
        if fill.needs_plain_node(element.len()) {
            self.remove_range(index, 1);
            return self.insert(index, element, fill);
        }
        let is_large = self.change(at, |node| match node {
            Node::Pack(pack) => {
                let here = pack.seek(offset as i64).expect("an offset in the node");
                pack.replace(here, element);
                pack.exceeds(2 * fill.bytes)
            }
            Node::Plain(_) => false,
            Node::Part(_) => not_unfolded(),
        });
        // Replacing small elements by larger ones must not grow a node without bound.
        if is_large {
            self.split(at, offset + 1);
            self.split(at, offset);
            let own = if offset > 0 { at + 1 } else { at };
            self.merge(own, fill);
            if offset > 0 {
                self.merge(at, fill);
            }
        }
    }

    /// Splits a listpack node in two. `offset` becomes the first element of the second node.
    pub(super) fn split(&mut self, at: usize, offset: usize) {
        let tail = self.change(at, |node| match node {
            Node::Pack(pack) if offset > 0 && offset < pack.len() => Some(pack.split_off(offset)),
            Node::Part(_) if offset > 0 => not_unfolded(),
            _ => None,
        });
        if let Some(tail) = tail {
            self.add_node(at + 1, Node::Pack(tail));
        }
    }

    /// Merges node `at` with the next node, if the result is within the limit.
    fn merge(&mut self, at: usize, fill: Fill) {
        let (Some(Node::Pack(first)), Some(Node::Pack(second))) = (self.nodes.get(at), self.nodes.get(at + 1)) else {
            return;
        };
        if fill.exceeded(first.byte_len() + second.byte_len(), first.len() + second.len()) {
            return;
        }
        let second = self.drop_node(at + 1);
        self.change(at, |node| {
            if let (Node::Pack(first), Node::Pack(second)) = (node, second) {
                first.append(second);
            }
        });
    }

    pub(super) fn insert(&mut self, index: usize, element: &[u8], fill: Fill) {
        let Some((at, offset)) = self.locate(index) else { return self.push(End::Back, element, fill) };
        if self.nodes[at].has_space_for(element.len(), fill) {
            return self.change(at, |node| {
                if let Node::Pack(pack) = node {
                    let here = pack.seek(offset as i64).expect("an offset in the node");
                    pack.insert_before(here, element);
                }
            });
        }
        if offset == 0 {
            match at.checked_sub(1).filter(|&before| self.nodes[before].has_space_for(element.len(), fill)) {
                Some(before) => self.change(before, |node| node.push(End::Back, element)),
                None => self.add_node(at, Node::of(element, fill)),
            }
            return;
        }
        self.split(at, offset);
        if self.nodes[at].has_space_for(element.len(), fill) {
            self.change(at, |node| node.push(End::Back, element));
            self.merge(at + 1, fill);
        } else {
            self.add_node(at + 1, Node::of(element, fill));
            self.merge(at + 2, fill);
        }
        if at > 0 {
            self.merge(at - 1, fill);
        }
    }

    pub(super) fn remove(&mut self, needle: &Needle<'_>, limit: usize, from: End) -> usize {
        let (mut removed, mut emptied) = (0, false);
        for turn in 0..self.nodes.len() {
            if removed == limit {
                break;
            }
            let at = match from {
                End::Front => turn,
                End::Back => self.nodes.len() - 1 - turn,
            };
            let whole = matches!(&self.nodes[at], Node::Plain(bytes) if Item::Bytes(bytes).matches(needle));
            if whole {
                // Leave an empty listpack, so that all empty nodes can be removed in one pass.
                self.change(at, |node| *node = Node::Pack(Listpack::new()));
                removed += 1;
            } else {
                removed += self.change(at, |node| match node {
                    Node::Pack(pack) => remove_from_pack(pack, needle, limit - removed, from),
                    Node::Plain(_) => 0,
                    Node::Part(_) => not_unfolded(),
                });
            }
            emptied |= self.nodes[at].len() == 0;
        }
        if emptied {
            self.drop_empty_nodes();
        }
        removed
    }

    pub(super) fn drop_empty_nodes(&mut self) {
        self.nodes.iter().filter(|node| node.len() == 0).for_each(|node| self.totals.remove(node));
        self.nodes.retain(|node| node.len() > 0);
        self.counts.retain(|&count| count > 0);
        self.shrink();
    }

    pub(super) fn remove_range(&mut self, index: usize, count: usize) {
        let Some((mut at, offset)) = self.locate(index) else { return };
        let mut left = count;
        let partly = self.nodes[at].len() - offset;
        if offset > 0 {
            self.shorten(at, offset, left);
            left -= left.min(partly);
            at += 1;
        }
        let mut stop = at;
        while stop < self.nodes.len() && left >= self.nodes[stop].len() {
            left -= self.nodes[stop].len();
            stop += 1;
        }
        match stop - at {
            0 => {}
            1 => drop(self.drop_node(at)),
            _ => {
                self.nodes.range(at..stop).for_each(|node| self.totals.remove(node));
                self.nodes.drain(at..stop);
                self.len -= self.counts.drain(at..stop).sum::<u32>() as usize;
                self.shrink();
            }
        }
        if left > 0 && at < self.nodes.len() {
            self.shorten(at, 0, left);
        }
    }

    fn shorten(&mut self, at: usize, offset: usize, count: usize) {
        self.change(at, |node| match node {
            Node::Pack(pack) => pack.delete_range(offset as i64, count),
            Node::Plain(_) => {}
            Node::Part(_) => not_unfolded(),
        });
    }

    pub(super) fn free_some(&mut self, budget: usize) -> bool {
        for _ in 0..budget.max(1).min(self.nodes.len()) {
            self.drop_node(self.nodes.len() - 1);
        }
        self.nodes.is_empty()
    }
}

#[cfg(test)]
impl Quick {
    pub(super) fn check(&self) {
        assert_eq!(self.len, self.nodes.iter().map(Node::len).sum::<usize>());
        assert!(self.nodes.iter().all(|node| node.len() > 0));
        assert!(self.nodes.iter().map(|node| node.len() as u32).eq(self.counts.iter().copied()));
    }

    pub(super) fn largest_node(&self) -> usize {
        let size = |node: &Node| match node {
            Node::Pack(pack) => pack.byte_len(),
            node => node.heap_bytes(),
        };
        self.nodes.iter().map(size).max().unwrap_or(0)
    }
}
