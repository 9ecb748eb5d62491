//! The entries of a stream: listpack nodes keyed by their base ID, and the stream's counters. With `maxstorage`, a node
//! can be a part in the store: `parts.rs` has the reads, and the checks that must precede a write.

use super::id::StreamId;
use super::ids::IdMap;
use super::node::{self, Entry, Mark};
use super::parts::References;
use crate::memory::{Mover, Relocate, note_element};
use crate::structures::listpack::Listpack;
use crate::structures::parts::{Kind, Node, PieceRef, Read, Totals, not_unfolded};
use std::cell::Cell;

/// A node above this size holds a very large entry. It keeps its backlens, because removing them would copy it.
pub const HUGE_NODE: usize = 64 << 10;

/// The size limits of a node.
#[derive(Clone, Copy, Debug)]
pub struct NodeLimits {
    /// `stream-node-max-bytes`, or 0 for the maximum size of a listpack.
    pub bytes: usize,
    /// `stream-node-max-entries`, including deleted entries, or 0 for no limit.
    pub entries: usize,
}

/// A trimming strategy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trim {
    /// `MAXLEN`: removes the oldest entries until this many are left.
    MaxLen(u64),
    /// `MINID`: removes the entries before this ID.
    MinId(StreamId),
}

impl Trim {
    /// Whether it removes a whole node from a log of `len` entries.
    pub(super) fn covers(self, len: u64, base: StreamId, node: &Node) -> bool {
        match (self, node) {
            (Trim::MaxLen(max), _) => len.saturating_sub(node.count(Kind::Stream)) >= max,
            // As in Redis, the last ID counts even if its entry is deleted.
            (Trim::MinId(min), Node::Pack(pack)) => node::last_id(base, pack) < min,
            (Trim::MinId(min), _) => node.part().is_some_and(|part| part.highest() < min),
        }
    }

    /// Whether it stops at this entry, with `len` entries left.
    pub(super) fn is_done(self, len: u64, id: StreamId) -> bool {
        match self {
            Trim::MaxLen(max) => len <= max,
            Trim::MinId(min) => id >= min,
        }
    }
}

/// The maximum total size of an entry's fields and values, as in Redis.
const MAX_ENTRY: usize = 1 << 30;

/// The entries of a stream, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Log {
    pub(super) nodes: IdMap<Node>,
    pub(super) totals: Totals,
    /// The result of [`Log::radix_nodes`], or 0 if a node has been added or removed since.
    radix_nodes: Cell<usize>,
    pub(super) len: u64,
    /// The ID of the last entry ever added, or the ID that XSETID set.
    pub last: StreamId,
    /// The ID of the first live entry, or `0-0` if there is none.
    pub(super) first: StreamId,
    /// The largest deleted ID.
    pub max_deleted: StreamId,
    /// How many entries were ever added.
    pub added: u64,
}

impl Relocate for Log {
    fn relocate(&mut self, mover: &mut Mover) {
        self.nodes.relocate_with(mover, Relocate::relocate);
    }
}

impl Log {
    /// The number of live entries. O(1).
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Whether there are no live entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The cached ID of the first live entry, or `0-0` if there is none.
    pub fn first(&self) -> StreamId {
        self.first
    }

    /// The nodes and parts from a base ID on, oldest first. O(log nodes) to the first one.
    pub fn pieces_from(&self, start: StreamId) -> impl Iterator<Item = PieceRef<'_>> {
        self.nodes.iter_from(start)
    }

    pub(super) fn add_node(&mut self, base: StreamId, node: Node) {
        self.totals.add(&node);
        self.nodes.insert(base, node);
        self.radix_nodes.take();
    }

    pub(super) fn remove_node(&mut self, base: StreamId) {
        self.nodes.remove(base).iter().for_each(|node| self.totals.remove(node));
        self.radix_nodes.take();
    }

    fn last_pack(&mut self) -> Option<(StreamId, &mut Listpack)> {
        match self.nodes.last_mut()? {
            (base, Node::Pack(pack)) => Some((base, pack)),
            _ => None,
        }
    }

    /// The number of nodes in memory, including parts. O(1).
    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// The largest allocation that appending an entry of `bytes` may cause, apart from a new node. O(1).
    pub fn largest_growth(&self, limits: NodeLimits, bytes: usize) -> usize {
        let last = match self.nodes.last() {
            Some((_, Node::Pack(pack))) => pack.byte_len(),
            _ => 0,
        };
        // The last node is copied as it grows, and when it loses its backlens.
        let is_open = limits.bytes == 0 || last < limits.bytes;
        self.node_count() + 2 * if is_open { last + bytes.min(limits.bytes) } else { last.min(HUGE_NODE) }
    }

    /// Appends an entry, whose ID must be above [`Log::last`]. If it is too large, returns false and changes nothing.
    /// O(entry).
    #[must_use]
    pub fn append<'f>(
        &mut self,
        limits: NodeLimits,
        id: StreamId,
        pairs: impl ExactSizeIterator<Item = (&'f [u8], &'f [u8])> + Clone,
    ) -> bool {
        debug_assert!(id > self.last);
        let bytes = pairs.clone().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        // Besides fields and values, an entry and the master entry need at most eight integers.
        let items = pairs.len() * 2 + 8;
        if bytes > MAX_ENTRY || !Listpack::new().fits(bytes, items) {
            return false;
        }
        note_element(bytes);
        let max = match limits.bytes {
            0 => MAX_ENTRY,
            max => max.min(MAX_ENTRY),
        };
        let open = self.last_pack().filter(|(_, pack)| {
            let (live, deleted) = node::counts(pack);
            let full = limits.entries > 0 && live + deleted >= limits.entries as u64;
            !full && pack.byte_len() + bytes < max && pack.fits(bytes, items)
        });
        match open {
            Some((base, pack)) => {
                pack.set_backlens(true);
                node::append(base, pack, id, pairs);
            }
            None => {
                // Copying a huge node would cost more memory than its few backlens do.
                if let Some((_, full)) = self.last_pack().filter(|(_, full)| !full.exceeds(HUGE_NODE)) {
                    full.set_backlens(false);
                }
                self.add_node(id, Node::Pack(node::create(pairs)));
            }
        }
        self.len += 1;
        self.added = self.added.wrapping_add(1);
        self.last = id;
        if self.len == 1 {
            self.first = id;
        }
        true
    }

    /// Live entries from `start` to `end`, inclusive, none of which may be in a part. O(log nodes + node) to the first one.
    pub fn range(&self, start: StreamId, end: StreamId) -> impl Iterator<Item = Entry<'_>> {
        let from = self.nodes.floor(start).map_or(start, |(base, _)| base);
        self.nodes
            .iter_from(from)
            .flat_map(move |(base, node)| match node {
                Node::Pack(pack) => node::Forward::starting_at(base, pack, start),
                _ => not_unfolded(),
            })
            .take_while(move |entry| entry.id <= end)
    }

    /// The live entry with this ID, which may not be in a part. O(log nodes + node).
    pub fn get(&self, id: StreamId) -> Option<Entry<'_>> {
        self.range(id, id).next()
    }

    /// Deletes an entry, and returns whether it existed. The caller must know that it did if the ID lies in a part, and must
    /// have asked [`Log::part_in_way_of_deletion`]. O(log nodes + node).
    pub fn delete(&mut self, id: StreamId) -> bool {
        let Some((base, _)) = self.nodes.floor(id) else { return false };
        let Some(node) = self.nodes.get_mut(base) else { return false };
        let is_last = node.count(Kind::Stream) == 1;
        match node {
            Node::Pack(pack) => match node::position(base, pack, id) {
                Some(_) if is_last => {}
                Some(at) => node::delete(pack, at),
                None => return false,
            },
            Node::Part(part) => {
                if !part.remove_id(id) {
                    return false;
                }
                self.totals.note_edit();
                self.radix_nodes.take();
            }
            Node::Plain(_) => return false,
        }
        if is_last {
            self.remove_node(base);
        }
        self.len -= 1;
        self.max_deleted = self.max_deleted.max(id);
        if self.len == 0 {
            self.first = StreamId::MIN;
        } else if id == self.first {
            self.find_first();
        }
        true
    }

    fn find_first(&mut self) {
        let first = self.nodes.iter().find_map(|(base, node)| match node {
            Node::Pack(pack) => node::first_id(base, pack),
            Node::Part(part) => Some(part.first().unwrap_or_else(|| not_unfolded())),
            Node::Plain(_) => None,
        });
        self.first = first.unwrap_or_default();
    }

    /// Removes old entries and returns their number. With `whole_nodes` (the `~` option), it removes only entire nodes,
    /// and at most `limit` entries unless `limit` is 0. O(removed).
    pub fn trim(&mut self, trim: Trim, whole_nodes: bool, limit: u64) -> u64 {
        let mut removed = 0;
        while let Some((base, node)) = self.nodes.first_mut() {
            if matches!(trim, Trim::MaxLen(max) if self.len <= max) {
                break;
            }
            let live = node.count(Kind::Stream);
            if limit > 0 && removed + live > limit {
                break;
            }
            if trim.covers(self.len, base, node) {
                self.remove_node(base);
                self.len -= live.min(self.len);
                removed += live;
                continue;
            }
            if let (Node::Pack(pack), false) = (node, whole_nodes) {
                let mut left = self.len;
                let marked = node::mark(base, pack, |id, deleted| {
                    let stop = trim.is_done(left, id);
                    left -= u64::from(!stop && !deleted);
                    if stop { Mark::Stop } else { Mark::Delete }
                });
                self.len -= marked.min(self.len);
                removed += marked;
            }
            break;
        }
        if removed > 0 {
            self.find_first();
        }
        removed
    }

    /// Like [`Log::trim`], but entry by entry, and only those that the `references` allow. It reports their IDs, or
    /// the highest ID of a whole part. As in Redis, it stops after the first node that `trim` would not remove entirely.
    /// O(entries visited).
    pub fn trim_some(
        &mut self,
        trim: Trim,
        limit: u64,
        references: &References,
        report: &mut dyn FnMut(StreamId),
    ) -> u64 {
        let (before, mut from, end) = (self.len, Some(StreamId::MIN), references.end);
        while let Some((base, _)) = from.and_then(|from| self.nodes.iter_from(from).next()) {
            let next = base.next().and_then(|after| self.nodes.iter_from(after).next()).map(|(next, _)| next);
            let Some(node) = self.nodes.get_mut(base).filter(|_| base <= end) else { break };
            let live = node.count(Kind::Stream);
            if limit > 0 && before - self.len + live > limit {
                break;
            }
            let whole = trim.covers(self.len, base, node);
            let marked = match node {
                Node::Pack(pack) => node::mark(base, pack, |id, deleted| {
                    if trim.is_done(self.len, id) || id > end {
                        Mark::Stop
                    } else if deleted || references.keeps(id) {
                        Mark::Keep
                    } else {
                        report(id);
                        self.len -= 1;
                        Mark::Delete
                    }
                }),
                Node::Part(part) if whole && references.allow_dropping(base, part, next) => {
                    report(part.highest());
                    self.len -= live;
                    live
                }
                _ => 0,
            };
            if whole && marked == live {
                self.remove_node(base);
            }
            from = next.filter(|_| whole);
        }
        if self.len < before {
            self.find_first();
        }
        before - self.len
    }

    /// Appends an untrusted node. Call [`Log::restore_counters`] after the last one. Returns false if the node is
    /// malformed or its IDs are not above the previous ones. O(bytes).
    #[must_use]
    pub fn push_node(&mut self, base: StreamId, pack: Listpack) -> bool {
        let Some(ends) = node::validate(base, &pack) else { return false };
        let above = self.nodes.last().is_none_or(|(before, _)| before < base);
        if !above || ends.is_some_and(|(first, _)| first <= self.last) {
            return false;
        }
        note_element(pack.heap_bytes());
        self.len += node::counts(&pack).0;
        self.last = ends.map_or(self.last, |(_, last)| last);
        self.add_node(base, Node::Pack(pack));
        true
    }

    /// Sets the counters after the nodes have been loaded. Returns false if `last` is below an entry's ID.
    #[must_use]
    pub fn restore_counters(&mut self, last: StreamId, max_deleted: StreamId, added: u64) -> bool {
        if last < self.last {
            return false;
        }
        (self.last, self.max_deleted, self.added) = (last, max_deleted, added);
        self.find_first();
        true
    }

    /// The position of `id` among all entries ever added, for computing `entries-read` and lag. It is known only if no
    /// entry is known to be deleted between `id` and the nearest end of the log. The cases are the same as in Redis.
    pub fn position(&self, id: StreamId) -> Option<i64> {
        let added = self.added as i64;
        if self.added == 0 {
            return Some(0);
        }
        if self.len == 0 && id <= self.last {
            return Some(added);
        }
        if (id != StreamId::MIN && id < self.max_deleted) || id > self.last {
            return None;
        }
        if id == self.last {
            return Some(added);
        }
        let unbroken = self.max_deleted == StreamId::MIN || self.max_deleted < self.first;
        let before = added.wrapping_sub(self.len as i64);
        match id.cmp(&self.first) {
            std::cmp::Ordering::Less if unbroken => Some(before),
            std::cmp::Ordering::Equal if unbroken => Some(before.wrapping_add(1)),
            _ => None,
        }
    }

    /// Whether an entry at or above `id` is known to be deleted.
    pub fn has_gap_from(&self, id: StreamId) -> bool {
        self.len > 0 && self.max_deleted != StreamId::MIN && id <= self.max_deleted
    }

    /// The number of nodes that Redis' radix tree would have for these base IDs, for `XINFO STREAM`. O(nodes) after
    /// they have changed, and otherwise O(1).
    pub fn radix_nodes(&self) -> Read<usize> {
        if self.radix_nodes.get() == 0 {
            self.radix_nodes.set(self.count_radix_nodes()?);
        }
        Ok(self.radix_nodes.get())
    }

    fn count_radix_nodes(&self) -> Read<usize> {
        // Depths of the branches above the current leaf. A chain of bytes without a branch is one node.
        let (mut branches, mut nodes) = (Vec::<usize>::with_capacity(16), 1);
        let chain = |from: Option<&usize>, to: usize| usize::from(to > from.map_or(0, |depth| depth + 1));
        let mut previous = None;
        self.visit_bases(&mut |id| {
            let key = u128::from(id.ms) << 64 | u128::from(id.seq);
            let Some(before) = previous.replace(key) else { return };
            let shared = (key ^ before).leading_zeros() as usize / 8;
            let mut below = 16;
            while let Some(depth) = branches.last().copied().filter(|depth| *depth >= shared) {
                branches.pop();
                nodes += chain(Some(&depth), below);
                below = depth;
            }
            if below != shared {
                nodes += 1 + chain(Some(&shared), below);
            }
            branches.push(shared);
            nodes += 1;
        })?;
        if previous.is_none() {
            return Ok(1);
        }
        let mut below = 16;
        while let Some(depth) = branches.pop() {
            nodes += chain(Some(&depth), below);
            below = depth;
        }
        Ok(nodes + chain(None, below))
    }

    /// Heap bytes. O(nodes).
    pub(super) fn heap_bytes(&self) -> usize {
        self.nodes.heap_bytes() + self.nodes.iter().map(|(_, node)| node.heap_bytes()).sum::<usize>()
    }

    /// Drops the last node of a log that is being discarded, without maintaining the counters. Returns false if there
    /// is none.
    pub(super) fn drop_node(&mut self) -> bool {
        self.len = 0;
        self.nodes.pop().is_some()
    }
}
