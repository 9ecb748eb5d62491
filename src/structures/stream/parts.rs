//! The operations of a stream's log that may have parts: reads that can fail, and the parts that a write must unfold first.
//! `structures::parts` has the design.
//!
//! The log's first entry is always known without a read: it is in a node, or is the first of its part.

use super::id::StreamId;
use super::log::{Log, NodeLimits, Trim};
use super::node::{self, Entry};
use crate::structures::listpack::Listpack;
use crate::structures::parts::{Found, Kind, Node, Part, Piece, PieceRef, Read, Root, Totals};
use std::ops::{Range, RangeInclusive};
use std::rc::Rc;

/// More than the bytes that a leaf adds to its only node.
const LEAF_OVERHEAD: usize = 64;

/// Takes a node that is no part, and returns whether to continue.
type VisitNode<'v> = &'v mut dyn FnMut(PieceRef) -> bool;

/// The order in which entries are visited.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Ascending IDs.
    OldestFirst,
    /// Descending IDs.
    NewestFirst,
}

/// The entries that a trim must keep for the consumer groups, or must report to them.
pub struct References<'a> {
    /// No later entry is removed.
    pub end: StreamId,
    /// Whether any ID in a range is pending.
    pub has_pending: &'a dyn Fn(RangeInclusive<StreamId>) -> bool,
    /// Whether pending entries stay.
    pub keeps_pending: bool,
}

impl References<'_> {
    /// Whether an entry up to [`References::end`] stays.
    pub(super) fn keeps(&self, id: StreamId) -> bool {
        self.keeps_pending && (self.has_pending)(id..=id)
    }

    /// Whether a part can go without a look at its entries. `next` is the base ID of the following piece.
    pub(super) fn allow_dropping(&self, base: StreamId, part: &Part, next: Option<StreamId>) -> bool {
        let highest = part.highest();
        highest <= self.end && next.is_none_or(|next| highest < next) && !(self.has_pending)(base..=highest)
    }
}

/// Visits the nodes that may have IDs in a range. The pieces are in the given order.
fn visit_nodes(
    pieces: &mut dyn Iterator<Item = PieceRef>,
    range: &RangeInclusive<StreamId>,
    order: Order,
    visit: VisitNode,
) -> Read<bool> {
    for (base, node) in pieces {
        let goes_on = match node {
            _ if base > *range.end() => false,
            Node::Pack(_) => visit((base, node)),
            Node::Part(part) if part.highest() >= *range.start() => {
                let contents = part.contents()?;
                let floor = |id: StreamId| contents.partition_point(|(base, _)| *base <= id);
                let within = contents.get(floor(*range.start()).saturating_sub(1)..floor(*range.end()));
                let mut children = within.unwrap_or_default().iter().map(|(base, child)| (*base, child));
                match order {
                    Order::OldestFirst => visit_nodes(&mut children, range, order, visit)?,
                    Order::NewestFirst => visit_nodes(&mut children.rev(), range, order, visit)?,
                }
            }
            _ => true,
        };
        if !goes_on || order == Order::NewestFirst && base <= *range.start() {
            return Ok(false);
        }
    }
    Ok(true)
}

fn visit_bases((base, node): PieceRef, visit: &mut dyn FnMut(StreamId)) -> Read<()> {
    match node.part().map(|part| (part, part.bases())) {
        None => visit(base),
        Some((_, Some(bases))) => bases.iter().copied().for_each(visit),
        Some((part, None)) => {
            part.contents()?.iter().try_for_each(|(base, child)| visit_bases((*base, child), visit))?
        }
    }
    Ok(())
}

impl Log {
    /// Whether some of its entries are in the store.
    #[inline(always)]
    pub fn has_parts(&self) -> bool {
        self.totals.has_parts()
    }

    /// Visits the nodes that may have IDs in a range, until `visit` returns false.
    pub fn visit_nodes(&self, range: RangeInclusive<StreamId>, order: Order, visit: VisitNode) -> Read<()> {
        let result = match order {
            Order::OldestFirst => {
                let from = self.nodes.floor(*range.start()).map_or(*range.start(), |(base, _)| base);
                visit_nodes(&mut self.nodes.iter_from(from), &range, order, visit)
            }
            Order::NewestFirst => visit_nodes(&mut self.nodes.iter_back(*range.end()), &range, order, visit),
        };
        result.map(drop)
    }

    /// Visits up to `max_count` entries in a range, and returns their number.
    pub fn visit(
        &self,
        range: RangeInclusive<StreamId>,
        order: Order,
        max_count: usize,
        visit: &mut dyn FnMut(Entry),
    ) -> Read<usize> {
        let mut count = 0;
        if max_count > 0 {
            self.visit_while(range, order, &mut |entry| {
                visit(entry);
                count += 1;
                count < max_count
            })?;
        }
        Ok(count)
    }

    /// Visits the entries in a range until `visit` returns false. O(log nodes + node) to the first one.
    pub fn visit_while(
        &self,
        range: RangeInclusive<StreamId>,
        order: Order,
        visit: &mut dyn FnMut(Entry) -> bool,
    ) -> Read<()> {
        let (start, end) = (*range.start(), *range.end());
        let mut take = |entry: Entry| {
            if (start..=end).contains(&entry.id) {
                return visit(entry);
            }
            order == Order::NewestFirst && entry.id > end
        };
        self.visit_nodes(range, order, &mut |(base, node)| match (node, order) {
            (Node::Pack(pack), Order::OldestFirst) => node::Forward::starting_at(base, pack, start).all(&mut take),
            (Node::Pack(pack), Order::NewestFirst) => node::Backward::new(base, pack).all(&mut take),
            _ => true,
        })
    }

    /// Passes the live entry with this ID to `visit`, and returns whether there is one. O(log nodes + node).
    pub fn with_entry(&self, id: StreamId, visit: &mut dyn FnMut(Entry)) -> Read<bool> {
        let Some(part) = self.part_with(id).filter(|part| part.store().is_pinning()) else {
            return Ok(self.visit(id..=id, Order::OldestFirst, 1, visit)? > 0);
        };
        let Found::Entry(copy) = self.pin_entry(part, id, true)? else { return Ok(false) };
        node::Forward::new(id, &copy).for_each(visit);
        Ok(true)
    }

    /// The part whose range has an ID.
    #[inline]
    fn part_with(&self, id: StreamId) -> Option<&Part> {
        self.has_parts().then(|| self.nodes.floor(id)?.1.part()).flatten()
    }

    /// Looks up an entry of a part, at most once for each `parts::Pin`.
    fn pin_entry(&self, part: &Part, id: StreamId, with_fields: bool) -> Read<Found> {
        // Keys that share a part differ in its tombstones.
        if part.removed().binary_search(&id).is_ok() {
            return Ok(Found::Nothing);
        }
        let store = part.store();
        let known = store.found(part.address().id, id).filter(|found| !with_fields || !matches!(found, Found::Id));
        let keep = |entry: Entry| match with_fields {
            true => store.check_memory(2 * node::copy_size(&entry)).map(|()| Found::Entry(Rc::new(node::copy(&entry)))),
            false => Ok(Found::Id),
        };
        let look_up = || {
            let mut found = Ok(Found::Nothing);
            self.visit(id..=id, Order::OldestFirst, 1, &mut |entry| found = keep(entry))?;
            found
        };
        known.map_or_else(|| store.pin_lookup(part.address().id, id, &look_up), Ok)
    }

    /// Whether it has a live entry with this ID. If the caller `is_certain` of that, no part is read.
    pub fn contains(&self, id: StreamId, is_certain: bool) -> Read<bool> {
        match self.part_with(id) {
            Some(_) if is_certain => Ok(true),
            Some(part) if part.store().is_pinning() => Ok(!matches!(self.pin_entry(part, id, false)?, Found::Nothing)),
            _ => self.with_entry(id, &mut |_| {}),
        }
    }

    /// The ID of the last live entry. It differs from [`Log::last`] if that entry was deleted.
    pub fn last_live(&self) -> Read<Option<StreamId>> {
        let mut last = None;
        self.visit(StreamId::ALL, Order::NewestFirst, 1, &mut |entry| last = Some(entry.id))?;
        Ok(last)
    }

    /// The number of its nodes, including those in parts. With `only_live`, those without a live entry do not count.
    pub fn count_nodes(&self, only_live: bool) -> Read<u64> {
        if !only_live && !self.has_parts() {
            return Ok(self.nodes.len() as u64);
        }
        let count = |node: &Node| match node.part() {
            Some(part) => part.node_count(),
            None => Ok(u64::from(!only_live || node.count(Kind::Stream) > 0)),
        };
        self.nodes.iter().map(|(_, node)| count(node)).sum()
    }

    /// Visits the base IDs of all nodes. It reads the index pages, and only those leaves that have tombstones.
    pub(super) fn visit_bases(&self, visit: &mut dyn FnMut(StreamId)) -> Read<()> {
        self.nodes.iter().try_for_each(|piece| visit_bases(piece, visit))
    }

    /// Appends a part of a log that is being decoded. Returns false if it is out of order.
    #[must_use]
    pub fn push_part(&mut self, base: StreamId, part: Part) -> bool {
        if self.nodes.last().is_some_and(|(before, _)| before >= base) {
            return false;
        }
        self.len += part.count();
        self.add_node(base, Node::Part(part));
        true
    }

    /// The part that an append must unfold first, because its last node may have room.
    pub fn part_in_way_of_append(&self, limits: NodeLimits) -> Option<usize> {
        let part = self.nodes.last()?.1.part()?;
        let bytes = (part.address().length as usize).saturating_sub(LEAF_OVERHEAD);
        let is_full = part.address().height == 0 && part.has_one_node() && (1..=bytes).contains(&limits.bytes);
        (!is_full).then(|| self.nodes.len() - 1)
    }

    /// The part that has the last live entry, if that is in one.
    pub fn last_part(&self) -> Option<usize> {
        let mut pieces = self.nodes.iter_back(StreamId::MAX).enumerate();
        let (from_end, (_, node)) = pieces.find(|(_, (_, node))| node.count(Kind::Stream) > 0)?;
        node.part().map(|_| self.nodes.len() - 1 - from_end)
    }

    /// A part that must be unfolded before the entries that pass a test are deleted, so that the first entry stays known.
    pub fn part_in_way_of_deletion(&self, is_deleted: &dyn Fn(StreamId) -> bool) -> Option<usize> {
        for (index, (base, node)) in self.nodes.iter().enumerate() {
            match node {
                Node::Pack(pack) if !node::Forward::new(base, pack).all(|entry| is_deleted(entry.id)) => return None,
                Node::Part(part) => match part.first() {
                    Some(first) if !is_deleted(first) => return None,
                    Some(_) if part.count() == 1 => {}
                    _ => return Some(index),
                },
                _ => {}
            }
        }
        None
    }

    /// A part that must be unfolded before a trim, which follows the append of `added` entries. It makes the decisions of
    /// [`Log::trim`], or with `references` those of [`Log::trim_some`], without changing anything.
    pub fn part_in_way_of_trim(
        &self,
        (trim, limit): (Trim, u64),
        added: u64,
        references: Option<&References>,
    ) -> Read<Option<usize>> {
        let before = self.len + added;
        let mut len = before;
        let mut has_survivor = false;
        let mut has_ended = false;
        let mut pieces = self.nodes.iter().enumerate().peekable();
        while let Some((index, (base, node))) = pieces.next() {
            let count = node.count(Kind::Stream);
            let is_within_limit = limit == 0 || before - len + count <= limit;
            let is_whole = is_within_limit && trim.covers(len, base, node);
            has_ended |= trim.is_done(len, base) || references.is_some_and(|references| base > references.end);
            let mut removed = if is_whole && !has_ended { count } else { 0 };
            match (node, references) {
                (Node::Part(part), _) if has_ended => {
                    return Ok((!has_survivor && part.first().is_none()).then_some(index));
                }
                (Node::Part(part), None) if !is_whole => {
                    let is_untouched = part.first().is_some_and(|first| trim.is_done(len, first));
                    return Ok((!is_untouched).then_some(index));
                }
                (Node::Part(part), Some(references)) => {
                    let next = pieces.peek().map(|(_, (next, _))| *next);
                    if !is_whole || !references.allow_dropping(base, part, next) {
                        // A stuck consumer must not make each trim unfold and rewrite its pending entries.
                        let is_unknown = !has_survivor && part.first().is_none();
                        if !is_whole || is_unknown || !self.keeps_all(base, part, references)? {
                            return Ok(Some(index));
                        }
                        removed = 0;
                    }
                }
                (Node::Pack(pack), Some(references)) if removed > 0 => {
                    let entries = node::Forward::new(base, pack);
                    removed = entries.filter(|entry| entry.id <= references.end && !references.keeps(entry.id)).count()
                        as u64;
                }
                _ => {}
            }
            // The node in which a trim ends may lose all its entries.
            has_survivor |= removed < count && (is_whole || has_ended);
            has_ended |= !is_whole;
            len -= removed;
            if has_ended && has_survivor {
                break;
            }
        }
        Ok(None)
    }

    fn keeps_all(&self, base: StreamId, part: &Part, references: &References) -> Read<bool> {
        let mut keeps_all = references.keeps_pending && part.highest() <= references.end;
        if keeps_all {
            self.visit_nodes(base..=part.highest(), Order::OldestFirst, &mut |(base, node)| {
                if let Node::Pack(pack) = node {
                    keeps_all = node::Forward::new(base, pack).all(|entry| references.keeps(entry.id));
                }
                keeps_all
            })?;
        }
        Ok(keeps_all)
    }
}

/// A node with the entries of another one whose offsets are in a range.
fn copy_entries(base: StreamId, pack: &Listpack, offsets: Range<usize>) -> Option<Piece> {
    let mut copy: Option<(StreamId, Listpack)> = None;
    for entry in node::Forward::new(base, pack).take(offsets.end).skip(offsets.start) {
        let fields: Vec<_> = entry.fields.map(|(name, value)| (name.to_vec(), value.to_vec())).collect();
        let pairs = fields.iter().map(|(name, value)| (&name[..], &value[..]));
        match &mut copy {
            Some((base, pack)) => node::append(*base, pack, entry.id, pairs),
            None => copy = Some((entry.id, node::create(pairs))),
        }
    }
    copy.map(|(base, pack)| (base, Node::Pack(pack)))
}

impl Root for Log {
    fn kind(&self) -> Kind {
        Kind::Stream
    }

    fn element_count(&self) -> u64 {
        self.len
    }

    fn piece_count(&self) -> usize {
        self.nodes.len()
    }

    fn pieces(&self) -> Box<dyn Iterator<Item = PieceRef<'_>> + '_> {
        Box::new(self.nodes.iter())
    }

    fn replace(&mut self, range: Range<usize>, pieces: Vec<Piece>) {
        let bases: Vec<StreamId> = self.nodes.iter().take(range.end).skip(range.start).map(|(base, _)| base).collect();
        bases.into_iter().for_each(|base| self.remove_node(base));
        // A replay with other nodes can have one without live entries in the range of the new pieces.
        let first = pieces.first().map_or(StreamId::MAX, |(base, _)| *base);
        let last = pieces.last().map_or(StreamId::MIN, |(base, node)| node.part().map_or(*base, Part::highest));
        let spanned = self.nodes.iter_from(first).take_while(|(base, _)| *base <= last);
        let dead: Vec<_> = spanned.filter(|(_, node)| node.count(Kind::Stream) == 0).map(|(base, _)| base).collect();
        dead.into_iter().for_each(|base| self.remove_node(base));
        pieces.into_iter().for_each(|(base, node)| self.add_node(base, node));
    }

    fn split(&mut self, piece: usize, offset: u64) {
        let Some((base, Node::Pack(pack))) = self.nodes.iter().nth(piece) else { return };
        let halves = [0..offset as usize, offset as usize..usize::MAX].map(|half| copy_entries(base, pack, half));
        self.replace(piece..piece + 1, halves.into_iter().flatten().collect());
    }

    fn totals(&self) -> &Totals {
        &self.totals
    }

    fn totals_mut(&mut self) -> &mut Totals {
        &mut self.totals
    }
}
