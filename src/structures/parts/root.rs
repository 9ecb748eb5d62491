//! The interface of a list or a stream as a sequence of pieces, and the splices that change its shape.
//!
//! The log names a splice's range by elements and not by pieces, because a replay may have other nodes: their size is
//! configurable, and a splice is left out of the log if there is no room for it.
//!
//! ```text
//! logged splice:  length of the collection | first element | pieces (see `codec.rs`)
//! ```
//!
//! A sorted set has only parts, which are the same in a replay. In place of the first element, it has the range of its pieces.

use super::codec::{self, put_number, take_number};
use super::{IS_BUILT, Kind, Node, Part, PartStore, Piece, PieceRef, Read, Sizes, StoredError};
use crate::memory::room_for;
use crate::structures::sorted_set::SortedSet;
use std::ops::Range;

/// The most bytes of a logged splice before its pieces.
const HEADER_BYTES: usize = 32;

/// The range of a splice that converts a sorted set to parts, or back.
pub const WHOLE: Range<usize> = 0..u32::MAX as usize;

#[derive(Clone, Copy, Debug, Default)]
struct Counters {
    stored: u64,
    released: u64,
    /// The number of pieces when the root last needed no step, or 0 if it has been edited since.
    tidy_pieces: usize,
}

/// The totals that a root keeps about its parts. A build without parts has no room for them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals([Counters; IS_BUILT as usize]);

impl Totals {
    #[inline(always)]
    fn get(&self) -> Counters {
        self.0.first().copied().unwrap_or_default()
    }

    #[inline(always)]
    fn update(&mut self, change: impl FnOnce(&mut Counters)) {
        if let Some(counters) = self.0.first_mut() {
            change(counters);
        }
    }

    /// Whether the root has a part.
    #[inline(always)]
    pub fn has_parts(&self) -> bool {
        self.stored_bytes() > 0
    }

    /// The size of its parts in the store.
    #[inline(always)]
    pub fn stored_bytes(&self) -> u64 {
        self.get().stored
    }

    /// The size of the parts that it has lost since [`Totals::take_released`].
    pub fn released_bytes(&self) -> u64 {
        self.get().released
    }

    /// Returns [`Totals::released_bytes`], and resets it.
    pub fn take_released(&mut self) -> u64 {
        let released = self.released_bytes();
        self.update(|counters| counters.released = 0);
        released
    }

    /// Counts a node that joins the root.
    #[inline]
    pub fn add(&mut self, node: &Node) {
        if let Node::Part(part) = node {
            self.update(|counters| counters.stored += part.stored_bytes());
        }
    }

    /// Counts a node that leaves it.
    #[inline]
    pub fn remove(&mut self, node: &Node) {
        if let Node::Part(part) = node {
            self.update(|counters| {
                counters.stored -= part.stored_bytes();
                counters.released += part.stored_bytes();
            });
        }
    }

    /// Records a change that may need a step, although the number of pieces may be the same.
    pub fn note_edit(&mut self) {
        self.note_tidy(0);
    }

    /// Records that a root of so many pieces needs no step.
    pub fn note_tidy(&mut self, pieces: usize) {
        self.update(|counters| counters.tidy_pieces = pieces);
    }
}

/// A collection that can have parts.
pub trait Root {
    /// Its type.
    fn kind(&self) -> Kind;

    /// The number of its elements.
    fn element_count(&self) -> u64;

    /// The number of its pieces.
    fn piece_count(&self) -> usize;

    /// Its pieces, in order.
    fn pieces(&self) -> Box<dyn Iterator<Item = PieceRef<'_>> + '_>;

    /// Replaces some pieces by others that have the same elements.
    fn replace(&mut self, range: Range<usize>, pieces: Vec<Piece>);

    /// Splits a node in two, of which the first has `offset` elements.
    fn split(&mut self, piece: usize, offset: u64);

    /// Its totals.
    fn totals(&self) -> &Totals;

    /// The same, for changes.
    fn totals_mut(&mut self) -> &mut Totals;

    /// The set, if it is the root of a sorted set.
    fn sorted_set(&self) -> Option<&SortedSet> {
        None
    }

    /// The same for changes.
    fn sorted_set_mut(&mut self) -> Option<&mut SortedSet> {
        None
    }
}

impl dyn Root + '_ {
    /// Whether it may need a step. O(1).
    pub fn may_be_untidy(&self, sizes: Sizes) -> bool {
        match self.sorted_set() {
            Some(set) => sizes.is_sorted_set_untidy(set),
            None => self.totals().get().tidy_pieces != self.piece_count(),
        }
    }

    /// Its parts, each with its index among the pieces.
    pub fn parts(&self) -> impl Iterator<Item = (usize, &Part)> {
        self.pieces().enumerate().filter_map(|(index, (_, node))| Some((index, node.part()?)))
    }

    /// The piece that has an element, and the element's offset in it.
    fn locate(&self, mut element: u64) -> Option<(usize, u64)> {
        for (index, (_, node)) in self.pieces().enumerate() {
            match element.checked_sub(node.count(self.kind())) {
                Some(rest) => element = rest,
                None => return Some((index, element)),
            }
        }
        None
    }

    /// Makes a piece begin with an element, and returns the index of that piece.
    fn cut(&mut self, element: u64) -> Read<usize> {
        loop {
            let Some((index, offset)) = self.locate(element) else { return Ok(self.piece_count()) };
            if offset == 0 {
                return Ok(index);
            }
            match Splice::unfolding(self, index)? {
                Some(splice) => splice.apply(self),
                None => self.split(index, offset),
            }
        }
    }

    /// Replaces all parts by their nodes. After an error, some have been replaced.
    pub fn unfold_all(&mut self) -> Read<()> {
        if let Some(set) = self.sorted_set_mut() {
            return set.unfold();
        }
        let mut index = 0;
        while self.totals().has_parts() {
            match Splice::unfolding(self, index)? {
                Some(splice) => splice.apply(self),
                None => index += 1,
            }
        }
        Ok(())
    }
}

/// The replacement of some of a root's pieces by others that have the same elements.
pub struct Splice {
    pub(super) range: Range<usize>,
    pub(super) pieces: Vec<Piece>,
}

impl Splice {
    /// The splice that replaces a piece by its contents, if that is a part.
    pub fn unfolding(root: &dyn Root, index: usize) -> Read<Option<Splice>> {
        let Some((_, Node::Part(part))) = root.pieces().nth(index) else { return Ok(None) };
        let pieces = part.take_contents()?;
        part.store().check_memory(2 * (root.piece_count() + pieces.len()) * size_of::<Piece>())?;
        Ok(Some(Splice { range: index..index + 1, pieces }))
    }

    /// An upper bound on the size of its record.
    pub fn max_size(&self) -> usize {
        HEADER_BYTES + self.pieces.iter().map(|(base, node)| codec::max_size((*base, node))).sum::<usize>()
    }

    /// The record for [`replay_splice`], after a `tag`, or `None` if there is no memory for it.
    pub fn encode(&self, root: &dyn Root, tag: u8) -> Option<Vec<u8>> {
        let mut out = room_for(self.max_size())?;
        out.push(tag);
        put_number(&mut out, root.element_count());
        if root.kind().is_sorted() {
            [self.range.start, self.range.end].into_iter().for_each(|index| put_number(&mut out, index as u64));
        } else {
            put_number(&mut out, root.pieces().take(self.range.start).map(|(_, node)| node.count(root.kind())).sum());
        }
        self.pieces.iter().for_each(|(base, node)| codec::encode(&mut out, (*base, node)));
        Some(out)
    }

    /// Changes the root for which it was made.
    pub fn apply(self, root: &mut dyn Root) {
        root.replace(self.range, self.pieces);
        root.totals_mut().note_edit();
    }
}

/// Repeats a logged splice. It does nothing to a collection of another length, which a script's unlogged writes can leave.
pub fn replay_splice(root: &mut dyn Root, store: &PartStore, mut record: &[u8]) -> Read<()> {
    let corrupt = || store.fail(StoredError::Corrupt);
    let length = take_number(&mut record).ok_or_else(corrupt)?;
    let start = take_number(&mut record).ok_or_else(corrupt)?;
    if length != root.element_count() {
        return Ok(());
    }
    let end = if root.kind().is_sorted() { take_number(&mut record).ok_or_else(corrupt)? } else { 0 };
    store
        .check_memory(8 * record.len().min(1 << 16) + 3 * record.len() + 2 * root.piece_count() * size_of::<Piece>())?;
    let pieces = codec::decode(store, record).ok_or_else(corrupt)?;
    if root.kind().is_sorted() {
        let range = start as usize..end as usize;
        if range == WHOLE || range.start < range.end && range.end <= root.piece_count() {
            Splice { range, pieces }.apply(root);
        }
        return Ok(());
    }
    let count: u64 = pieces.iter().map(|(_, node)| node.count(root.kind())).sum();
    if count == 0 || start.saturating_add(count) > length {
        return Err(corrupt());
    }
    let first = root.cut(start)?;
    root.cut(start + count)?;
    let last = root.locate(start + count - 1).ok_or_else(corrupt)?.0;
    Splice { range: first..last + 1, pieces }.apply(root);
    Ok(())
}
