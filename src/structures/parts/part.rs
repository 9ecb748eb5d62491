//! A reference to a leaf or an index page, with a summary of its elements and the removals that are buffered for it.

use super::codec::{put_number, take_number};
use super::sorted::{Extras, Key, Run};
use super::{Built, Kind, Node, PartStore, Piece, PieceRef, Read, StoredError};
use crate::memory::{Mover, Relocate};
use crate::structures::stream::{StreamId, node};
use serde::{Deserialize, Serialize};
use std::rc::Rc;

/// An index page has two children of the height below its own, so no tree is taller. It bounds recursion.
const MAX_HEIGHT: u8 = 40;

/// The most bytes of an encoded ID, and of a summary without its lists.
const ID_BYTES: usize = 20;
const SUMMARY_BYTES: usize = 128;

/// Where a part is stored.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Address {
    /// Its ID among the stored values.
    pub id: u64,
    /// Its size there.
    pub length: u32,
    /// 0 for a leaf, and otherwise one more than its tallest child.
    pub height: u8,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Summary {
    kind: Kind,
    address: Address,
    /// The elements and the nodes that it has in the store, and its size with all its descendants.
    elements: u64,
    nodes: u64,
    bytes: u64,
    /// In a stream: the ID of its first entry, and the highest ID in its nodes, even if that entry is deleted.
    first: StreamId,
    highest: StreamId,
    /// In a stream's leaf: the base IDs of its nodes, so that XINFO need not read it.
    bases: Vec<StreamId>,
    /// The tombstones in order: IDs of entries, or offsets among a list's stored elements as sequence numbers.
    removed: Vec<StreamId>,
    /// In a sorted set. They follow the rest: lead | length of the prefix | prefix | edits.
    #[serde(skip)]
    extras: Extras,
}

/// See the module's documentation.
#[derive(Clone)]
pub struct Part(Box<(Summary, PartStore)>, #[allow(dead_code, reason = "see `Built`")] Built);

impl std::fmt::Debug for Part {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.summary().fmt(out)
    }
}

impl Relocate for Part {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.0.0.bases);
        mover.vector(&mut self.0.0.removed);
        mover.bytes(&mut self.0.0.extras.prefix);
        mover.bytes(&mut self.0.0.extras.edits);
        mover.boxed(&mut self.0);
    }
}

fn offset_key(offset: u64) -> StreamId {
    StreamId::new(0, offset)
}

impl Summary {
    /// Adds the next piece.
    fn add(&mut self, (base, node): PieceRef) {
        let (first, highest) = match node {
            Node::Part(part) => {
                let child = part.summary();
                debug_assert!(child.removed.is_empty(), "only roots buffer removals");
                self.address.height = self.address.height.max(child.address.height + 1);
                self.nodes += child.nodes;
                self.bytes += child.bytes;
                (child.first, child.highest)
            }
            Node::Pack(pack) if self.kind == Kind::Stream => {
                self.nodes += 1;
                self.bases.push(base);
                (node::first_id(base, pack).unwrap_or(base), node::last_id(base, pack))
            }
            _ => {
                self.nodes += 1;
                Default::default()
            }
        };
        if self.elements == 0 {
            self.first = first;
        }
        self.highest = self.highest.max(highest);
        self.elements += node.count(self.kind);
    }
}

impl Part {
    fn new(store: &PartStore, summary: Summary) -> Self {
        store.note_use(summary.kind);
        Part(Box::new((summary, store.clone())), store.built())
    }

    /// Stores nodes as a leaf, or parts without tombstones as an index page.
    pub(super) fn write(store: &PartStore, kind: Kind, id: u64, pieces: &[PieceRef]) -> Read<Part> {
        let length = store.write(id, pieces)?;
        let mut summary = Summary {
            kind,
            address: Address { id, length, height: 0 },
            elements: 0,
            nodes: 0,
            bytes: length.into(),
            first: StreamId::MIN,
            highest: StreamId::MIN,
            bases: Vec::new(),
            removed: Vec::new(),
            extras: Extras::default(),
        };
        pieces.iter().for_each(|&piece| summary.add(piece));
        if let Some(low) = pieces[0].1.part().map(Part::low) {
            (summary.extras.lead, summary.extras.prefix) = (low.lead, low.member.into());
        }
        Ok(Part::new(store, summary))
    }

    /// Its bytes in a snapshot, an index page or a splice.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.max_encoded_size());
        postcard::to_extend(self.summary(), &mut out).expect("a Vec takes everything");
        if self.kind().is_sorted() {
            let Extras { lead, prefix, edits, .. } = &self.summary().extras;
            put_number(&mut out, *lead);
            put_number(&mut out, prefix.len() as u64);
            out.extend_from_slice(prefix);
            out.extend_from_slice(edits);
        }
        out
    }

    /// An upper bound on the size of [`Part::encode`].
    pub fn max_encoded_size(&self) -> usize {
        SUMMARY_BYTES + ID_BYTES * (self.summary().bases.len() + self.removed().len()) + self.extra_bytes()
    }

    /// Reads the result of [`Part::encode`].
    pub fn decode(store: &PartStore, bytes: &[u8]) -> Option<Part> {
        let (mut summary, mut rest): (Summary, _) = postcard::take_from_bytes(bytes).ok()?;
        if summary.kind.is_sorted() {
            let lead = take_number(&mut rest)?;
            let length = usize::try_from(take_number(&mut rest)?).ok()?;
            let (prefix, edits) = rest.split_at_checked(length)?;
            summary.extras =
                Extras { lead, prefix: prefix.into(), edits: edits.into(), balance: Run::new(edits).balance() };
        }
        let has_elements = summary.kind.is_sorted() || (summary.removed.len() as u64) < summary.elements;
        let is_valid = summary.address.height <= MAX_HEIGHT && summary.bytes > 0 && has_elements;
        is_valid.then(|| Part::new(store, summary))
    }

    fn summary(&self) -> &Summary {
        &self.0.0
    }

    /// Its store.
    pub fn store(&self) -> &PartStore {
        &self.0.1
    }

    /// The type of its collection.
    pub fn kind(&self) -> Kind {
        self.summary().kind
    }

    /// Where it is stored.
    pub fn address(&self) -> Address {
        self.summary().address
    }

    /// The number of its elements, after the edits that it buffers.
    pub fn count(&self) -> u64 {
        self.count_in_contents().saturating_add_signed(self.summary().extras.balance)
    }

    fn count_in_contents(&self) -> u64 {
        self.summary().elements - self.removed().len() as u64
    }

    /// The lower bound of a sorted set's part.
    pub fn low(&self) -> Key<'_> {
        let Extras { lead, prefix, .. } = &self.summary().extras;
        Key { lead: *lead, member: prefix, tie: 0 }
    }

    pub(super) fn set_bound(&mut self, low: Key) {
        let extras = &mut self.0.0.extras;
        (extras.lead, extras.prefix) = (low.lead, low.member.into());
    }

    pub(super) fn set_extras(&mut self, extras: Extras) {
        self.0.0.extras = extras;
    }

    /// The edits that a sorted set's part buffers.
    pub fn edits(&self) -> Run<'_> {
        Run::new(&self.summary().extras.edits)
    }

    /// Their size.
    pub fn edit_bytes(&self) -> usize {
        self.summary().extras.edits.len()
    }

    /// Replaces them by a [`Run`].
    pub fn set_edits(&mut self, edits: Box<[u8]>) {
        let extras = &mut self.0.0.extras;
        (extras.balance, extras.edits) = (Run::new(&edits).balance(), edits);
    }

    fn extra_bytes(&self) -> usize {
        self.summary().extras.prefix.len() + self.edit_bytes()
    }

    /// Its size in the store, with all its descendants.
    pub fn stored_bytes(&self) -> u64 {
        self.summary().bytes
    }

    /// The memory of the reference.
    pub fn heap_bytes(&self) -> usize {
        let ids = self.summary().bases.capacity() + self.summary().removed.capacity();
        size_of::<(Summary, PartStore)>() + ids * size_of::<StreamId>() + self.extra_bytes()
    }

    /// Its tombstones.
    pub fn removed(&self) -> &[StreamId] {
        &self.summary().removed
    }

    /// Whether it consists of one node.
    pub fn has_one_node(&self) -> bool {
        self.summary().nodes == 1
    }

    /// The ID of a stream's first entry in it, unless that has been removed.
    pub fn first(&self) -> Option<StreamId> {
        Some(self.summary().first).filter(|first| self.removed().first() != Some(first))
    }

    /// No entry of a stream in it has a higher ID, deleted or not.
    pub fn highest(&self) -> StreamId {
        self.summary().highest
    }

    /// The base IDs of its nodes, if it is a stream's leaf without tombstones.
    pub fn bases(&self) -> Option<&[StreamId]> {
        (self.address().height == 0 && self.removed().is_empty()).then_some(&self.summary().bases)
    }

    /// The number of its nodes. Tombstones may have emptied some, so this reads the leaves that have any.
    pub fn node_count(&self) -> Read<u64> {
        if self.removed().is_empty() {
            return Ok(self.summary().nodes);
        }
        self.contents()?.iter().map(|(_, node)| node.part().map_or(Ok(1), Part::node_count)).sum()
    }

    /// Buffers the removal of a stream's entry, which must be in it. Returns false if that has happened before.
    pub fn remove_id(&mut self, id: StreamId) -> bool {
        let removed = &mut self.0.0.removed;
        removed.binary_search(&id).map_err(|at| removed.insert(at, id)).is_err()
    }

    /// Buffers the removal of a list's elements at ascending offsets.
    pub fn remove_offsets(&mut self, offsets: &mut dyn Iterator<Item = u64>) {
        let removed = &mut self.0.0.removed;
        let mut earlier = std::mem::take(removed).into_iter().peekable();
        let mut skipped = 0;
        for offset in offsets {
            while let Some(key) = earlier.next_if(|key| key.seq <= offset + skipped) {
                removed.push(key);
                skipped += 1;
            }
            removed.push(offset_key(offset + skipped));
        }
        removed.extend(earlier);
    }

    /// Its nodes or its children, without the removed elements. The edits of a sorted set are not applied.
    pub fn contents(&self) -> Read<Rc<Vec<Piece>>> {
        if let Some(pieces) = self.store().cached(self.address().id, self.removed()) {
            return Ok(pieces);
        }
        let pieces = Rc::new(self.read(PartStore::read_to_cache)?);
        self.store().cache(self.address().id, self.removed(), pieces.clone());
        Ok(pieces)
    }

    /// The same for a caller that will replace the part with them.
    pub(super) fn take_contents(&self) -> Read<Vec<Piece>> {
        let cached = self.store().take_cached(self.address().id, self.removed());
        cached.and_then(Rc::into_inner).map_or_else(|| self.read(PartStore::read), Ok)
    }

    fn read(&self, read: fn(&PartStore, Address) -> Read<Vec<Piece>>) -> Read<Vec<Piece>> {
        let Summary { kind, address, removed, .. } = self.summary();
        let mut pieces = read(self.store(), *address)?;
        if !removed.is_empty() {
            self.store().check_memory(3 * size_of_val(&removed[..]))?;
            match kind {
                Kind::Stream => remove_from_stream(&mut pieces, removed),
                _ => remove_from_list(&mut pieces, removed),
            }
            pieces.retain(|(_, node)| node.count(*kind) > 0);
        }
        let is_lower = |(_, node): &Piece| node.part().is_none_or(|child| child.address().height < address.height);
        let count: u64 = pieces.iter().map(|(_, node)| node.count(*kind)).sum();
        if count != self.count_in_contents() || !pieces.iter().all(is_lower) {
            return Err(self.store().fail(StoredError::Corrupt));
        }
        Ok(pieces)
    }
}

/// Applies tombstones to nodes, and passes them down to parts.
fn remove_from_list(pieces: &mut [Piece], mut removed: &[StreamId]) {
    let mut start = 0;
    for (_, node) in pieces {
        let end = start + node.count(Kind::List);
        let (own, later) = removed.split_at(removed.partition_point(|key| key.seq < end));
        if !own.is_empty() {
            crate::structures::list::remove_offsets(node, &mut own.iter().map(|key| key.seq - start));
        }
        (start, removed) = (end, later);
    }
}

fn remove_from_stream(pieces: &mut [Piece], mut removed: &[StreamId]) {
    for (base, node) in pieces.iter_mut().rev() {
        let (earlier, own) = removed.split_at(removed.partition_point(|id| id < base));
        match node {
            Node::Part(part) => part.0.0.removed = own.to_vec(),
            Node::Pack(pack) if !own.is_empty() => {
                let action = |id, _| if own.binary_search(&id).is_ok() { node::Mark::Delete } else { node::Mark::Keep };
                node::mark(*base, pack, action);
            }
            _ => {}
        }
        removed = earlier;
    }
}
