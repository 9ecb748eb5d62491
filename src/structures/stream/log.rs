//! The entries of a stream: listpack nodes keyed by their base ID, and the stream's counters.

use super::id::StreamId;
use super::ids::IdMap;
use super::node::{self, Entry, Mark};
use crate::memory::{note_element, Mover, Relocate};
use crate::structures::listpack::Listpack;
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
    fn covers(self, len: u64, base: StreamId, pack: &Listpack) -> bool {
        match self {
            Trim::MaxLen(max) => len.saturating_sub(node::counts(pack).0) >= max,
            // As in Redis, the last ID counts even if its entry is deleted.
            Trim::MinId(min) => node::last_id(base, pack) < min,
        }
    }

    /// Whether it stops at this entry, with `len` entries left.
    fn is_done(self, len: u64, id: StreamId) -> bool {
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
    nodes: IdMap<Listpack>,
    /// The result of [`Log::radix_nodes`], or 0 if a node has been added or removed since.
    radix_nodes: Cell<usize>,
    len: u64,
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

    /// The nodes with their base IDs, oldest first.
    pub fn nodes(&self) -> impl Iterator<Item = (StreamId, &Listpack)> {
        self.nodes.iter()
    }

    /// The nodes with live entries whose base ID is `start` or later. O(log nodes) to the first one.
    pub fn live_nodes_from(&self, start: StreamId) -> impl Iterator<Item = (StreamId, &Listpack)> {
        self.nodes.iter_from(start).filter(|(_, pack)| node::counts(pack).0 > 0)
    }

    /// The number of nodes. O(1).
    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// The largest allocation that appending an entry of `bytes` may cause, apart from a new node. O(1).
    pub fn largest_growth(&self, limits: NodeLimits, bytes: usize) -> usize {
        let last = self.nodes.last().map_or(0, |(_, pack)| pack.byte_len());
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
        let open = self.nodes.last_mut().filter(|(_, pack)| {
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
                if let Some((_, full)) = self.nodes.last_mut().filter(|(_, full)| !full.exceeds(HUGE_NODE)) {
                    full.set_backlens(false);
                }
                self.nodes.insert(id, node::create(pairs));
                self.radix_nodes.take();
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

    /// Live entries from `start` to `end`, inclusive. O(log nodes + node) to the first one.
    pub fn range(&self, start: StreamId, end: StreamId) -> impl Iterator<Item = Entry<'_>> {
        let from = self.nodes.floor(start).map_or(start, |(base, _)| base);
        self.nodes
            .iter_from(from)
            .flat_map(move |(base, pack)| node::Forward::starting_at(base, pack, start))
            .take_while(move |entry| entry.id <= end)
    }

    /// Live entries from `end` back to `start`, inclusive. O(log nodes + node) to the first one.
    pub fn range_back(&self, start: StreamId, end: StreamId) -> impl Iterator<Item = Entry<'_>> {
        self.nodes
            .iter_back(end)
            .flat_map(|(base, pack)| node::Backward::new(base, pack))
            .skip_while(move |entry| entry.id > end)
            .take_while(move |entry| entry.id >= start)
    }

    /// The live entry with this ID. O(log nodes + node).
    pub fn get(&self, id: StreamId) -> Option<Entry<'_>> {
        self.range(id, id).next()
    }

    /// The ID of the last live entry. It differs from [`Log::last`] if that entry was deleted.
    pub fn last_live(&self) -> Option<StreamId> {
        self.range_back(StreamId::MIN, StreamId::MAX).next().map(|entry| entry.id)
    }

    /// Deletes an entry, and returns whether it existed. O(log nodes + node).
    pub fn delete(&mut self, id: StreamId) -> bool {
        let Some((base, pack)) = self.nodes.floor(id) else { return false };
        let (live, _) = node::counts(pack);
        let Some(pack) = self.nodes.get_mut(base) else { return false };
        let Some(at) = node::position(base, pack, id) else { return false };
        if live > 1 {
            node::delete(pack, at);
        } else {
            self.nodes.remove(base);
            self.radix_nodes.take();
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
        let first = self.range(StreamId::MIN, StreamId::MAX).next().map(|entry| entry.id);
        self.first = first.unwrap_or_default();
    }

    /// Removes old entries and returns their number. With `whole_nodes` (the `~` option), it removes only entire nodes,
    /// and at most `limit` entries unless `limit` is 0. O(removed).
    pub fn trim(&mut self, trim: Trim, whole_nodes: bool, limit: u64) -> u64 {
        let mut removed = 0;
        while let Some((base, pack)) = self.nodes.first_mut() {
            if matches!(trim, Trim::MaxLen(max) if self.len <= max) {
                break;
            }
            let (live, _) = node::counts(pack);
            if limit > 0 && removed + live > limit {
                break;
            }
            if trim.covers(self.len, base, pack) {
                self.nodes.remove(base);
                self.radix_nodes.take();
                self.len -= live.min(self.len);
                removed += live;
                continue;
            }
            if !whole_nodes {
                let mut left = self.len;
                let marked = node::mark(base, pack, |id, deleted| {
                    let stop = trim.is_done(left, id);
                    left -= u64::from(!stop && !deleted);
                    if stop {
                        Mark::Stop
                    } else {
                        Mark::Delete
                    }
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

    /// Like [`Log::trim`], but entry by entry, and only those up to `end` that `may_remove` accepts. As in Redis, it
    /// stops after the first node that `trim` would not remove entirely. O(entries visited).
    pub fn trim_some(
        &mut self,
        trim: Trim,
        limit: u64,
        end: StreamId,
        may_remove: &mut dyn FnMut(StreamId) -> bool,
    ) -> u64 {
        let (before, mut from) = (self.len, Some(StreamId::MIN));
        while let Some((base, _)) = from.and_then(|from| self.nodes.iter_from(from).next()) {
            let Some(pack) = self.nodes.get_mut(base).filter(|_| base <= end) else { break };
            let (live, _) = node::counts(pack);
            if limit > 0 && before - self.len + live > limit {
                break;
            }
            let whole = trim.covers(self.len, base, pack);
            let marked = node::mark(base, pack, |id, deleted| {
                if trim.is_done(self.len, id) || id > end {
                    Mark::Stop
                } else if deleted || !may_remove(id) {
                    Mark::Keep
                } else {
                    self.len -= 1;
                    Mark::Delete
                }
            });
            if whole && marked == live {
                self.nodes.remove(base);
                self.radix_nodes.take();
            }
            from = base.next().filter(|_| whole);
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
        self.nodes.insert(base, pack);
        self.radix_nodes.take();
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
    pub fn radix_nodes(&self) -> usize {
        if self.radix_nodes.get() == 0 {
            self.radix_nodes.set(self.count_radix_nodes());
        }
        self.radix_nodes.get()
    }

    fn count_radix_nodes(&self) -> usize {
        let mut ids = self.nodes.iter().map(|(id, _)| u128::from(id.ms) << 64 | u128::from(id.seq));
        let Some(mut before) = ids.next() else { return 1 };
        // Depths of the branches above the current leaf. A chain of bytes without a branch is one node.
        let (mut branches, mut nodes) = (Vec::<usize>::with_capacity(16), 1);
        let chain = |from: Option<&usize>, to: usize| usize::from(to > from.map_or(0, |depth| depth + 1));
        for key in ids {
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
            before = key;
        }
        let mut below = 16;
        while let Some(depth) = branches.pop() {
            nodes += chain(Some(&depth), below);
            below = depth;
        }
        nodes + chain(None, below)
    }

    /// Heap bytes. O(nodes).
    pub(super) fn heap_bytes(&self) -> usize {
        self.nodes.heap_bytes() + self.nodes.iter().map(|(_, pack)| pack.heap_bytes()).sum::<usize>()
    }

    /// Drops the last node of a log that is being discarded, without maintaining the counters. Returns false if there
    /// is none.
    pub(super) fn drop_node(&mut self) -> bool {
        self.len = 0;
        self.nodes.pop().is_some()
    }
}
