//! Chooses the next step that keeps a root small. A step reads and writes at most one part each.

use super::{Node, Part, PartStore, PieceRef, Read, Root, Splice};
use std::ops::Range;

/// A collection is folded once its nodes would fill this many leaves.
const FOLDED_LEAVES: usize = 16;

/// A root that has parts keeps the nodes of up to this many leaves, so that nearby writes share their rewrite.
const RESIDENT_LEAVES: usize = 4;

/// A root has the pieces of up to this many index pages.
const ROOT_PAGES: usize = 4;

/// It buffers this many tombstones for each part that fits in an index page.
const TOMBSTONES_PER_CHILD: usize = 16;

/// A part is merged once its tombstones cover this fraction of it, which bounds the space of removed elements.
const REMOVED_SHARE: u64 = 4;

/// The sizes of parts. Tests use tiny ones.
#[derive(Clone, Copy)]
pub struct Sizes {
    /// A leaf ends with the node that takes it to this size.
    leaf_bytes: usize,
    /// The most parts in an index page.
    children: usize,
}

impl Default for Sizes {
    /// Two full nodes of a list, or four of a stream, just reach this size.
    fn default() -> Self {
        Sizes::of_leaf(15 << 10)
    }
}

impl Sizes {
    /// The sizes that go with leaves of `bytes`.
    pub fn of_leaf(bytes: usize) -> Self {
        Sizes { leaf_bytes: bytes.max(1), children: if bytes < 1024 { 4 } else { 64 } }
    }

    /// The size of a leaf.
    pub fn leaf_bytes(self) -> usize {
        self.leaf_bytes
    }

    /// The memory of the nodes above which a collection is folded: 256 KB by default.
    fn folded_bytes(self) -> usize {
        FOLDED_LEAVES * self.leaf_bytes.next_power_of_two()
    }
}

/// A change to a root's shape.
pub enum Step {
    /// Stores these nodes as a leaf.
    FoldNodes(Range<usize>),
    /// Stores these parts as an index page.
    FoldParts(Range<usize>),
    /// Passes an index page's tombstones down, by replacing it with its children.
    Unfold(usize),
    /// Stores a leaf again without its removed elements.
    Merge(usize),
}

impl Step {
    /// Whether it stores a part.
    pub fn writes(&self) -> bool {
        !matches!(self, Step::Unfold(_))
    }

    /// Reads and writes what the step needs, and leaves the root as it is. A new part gets the ID `id`.
    pub fn prepare(self, root: &dyn Root, store: &PartStore, id: u64) -> Read<(Splice, u32)> {
        let write = |range, pieces: &[PieceRef]| {
            let part = Part::write(store, root.kind(), id, pieces)?;
            let length = part.address().length;
            Ok((Splice { range, pieces: vec![(pieces[0].0, Node::Part(part))] }, length))
        };
        let unfold = |index| Ok(Splice::unfolding(root, index)?.expect("the step names a part"));
        match self {
            Step::FoldNodes(range) | Step::FoldParts(range) => {
                write(range.clone(), &root.pieces().take(range.end).skip(range.start).collect::<Vec<_>>())
            }
            Step::Unfold(index) => Ok((unfold(index)?, 0)),
            Step::Merge(index) => {
                let Splice { range, pieces } = unfold(index)?;
                write(range, &pieces.iter().map(|(base, node)| (*base, node)).collect::<Vec<_>>())
            }
        }
    }
}

fn resident_bytes(root: &dyn Root) -> usize {
    root.pieces().filter(|(_, node)| node.part().is_none()).map(|(_, node)| node.heap_bytes()).sum()
}

/// Whether it has so many nodes in memory that it is folded instead of being stored whole. O(pieces).
pub fn is_foldable(root: &dyn Root, sizes: Sizes) -> bool {
    resident_bytes(root) > sizes.folded_bytes() && next_leaf(root, sizes).is_some()
}

/// The next step for a root, or `None` if it is tidy. One that `follows_fold` of parts continues with those, down to half
/// of the limit, so that unfolding one index page does not cause another fold. O(pieces).
pub fn next_step(root: &dyn Root, sizes: Sizes, follows_fold: bool) -> Option<Step> {
    if !root.totals().has_parts() && resident_bytes(root) <= sizes.folded_bytes() {
        return None;
    }
    let max_parts = ROOT_PAGES * sizes.children / if follows_fold { 2 } else { 1 };
    let is_crowded = root.parts().count() > max_parts;
    if let Some(range) = is_crowded.then(|| next_index_page(root, sizes)).flatten() {
        return Some(Step::FoldParts(range));
    }
    next_leaf(root, sizes).map(Step::FoldNodes).or_else(|| next_merge(root, sizes, is_crowded && !follows_fold))
}

/// The first run of nodes that fills a leaf, or else the largest run if the root has too many nodes.
fn next_leaf(root: &dyn Root, sizes: Sizes) -> Option<Range<usize>> {
    let last = root.piece_count().saturating_sub(1);
    let mut run = (0, 0..0);
    let mut largest = (0, 0..0);
    let mut total = 0;
    for (index, (_, node)) in root.pieces().enumerate() {
        let bytes = node.heap_bytes();
        let count = node.count(root.kind());
        // Commands work on the nodes at the ends, unless such a node is just one huge element.
        let is_busy = (index == 0 || index == last) && (count > 1 || bytes < sizes.folded_bytes());
        if node.part().is_some() || is_busy || count == 0 {
            run = (0, index + 1..index + 1);
            continue;
        }
        // A large node gets a leaf of its own, so that its neighbours can be read without it.
        if bytes >= sizes.leaf_bytes {
            return Some(index..index + 1);
        }
        run = (run.0 + bytes, run.1.start..index + 1);
        if run.0 >= sizes.leaf_bytes {
            return Some(run.1);
        }
        total += bytes;
        if run.0 > largest.0 {
            largest = run.clone();
        }
    }
    (total > RESIDENT_LEAVES * sizes.leaf_bytes).then_some(largest.1)
}

/// The parts for an index page: the lowest run that fills a good share of one, or else the longest.
fn next_index_page(root: &dyn Root, sizes: Sizes) -> Option<Range<usize>> {
    let tallest = root.parts().map(|(_, part)| part.address().height).max()?;
    let mut longest = 0..0;
    for height in 0..=tallest {
        let run = longest_run(root, height, sizes.children);
        if run.len() > sizes.children / 2 {
            return Some(run);
        }
        if run.len() > longest.len() {
            longest = run;
        }
    }
    (!longest.is_empty()).then_some(longest)
}

/// The longest run of up to `max` parts without tombstones, in which two have this height and none is taller.
fn longest_run(root: &dyn Root, height: u8, max: usize) -> Range<usize> {
    let mut longest = 0..0;
    let mut run = 0..0;
    let mut tall = 0;
    for (index, part) in root.parts() {
        if part.address().height > height || !part.removed().is_empty() {
            continue;
        }
        if run.end != index || run.len() == max {
            run = index..index;
            tall = 0;
        }
        run.end += 1;
        tall += usize::from(part.address().height == height);
        if tall >= 2 && run.len() > longest.len() {
            longest = run.clone();
        }
    }
    longest
}

/// Merges the lowest part first, so that the root holds the children of only one path at a time.
fn next_merge(root: &dyn Root, sizes: Sizes, is_crowded: bool) -> Option<Step> {
    let tombstones: usize = root.parts().map(|(_, part)| part.removed().len()).sum();
    let must_merge_any = is_crowded || tombstones > TOMBSTONES_PER_CHILD * sizes.children;
    let is_due = |part: &Part| {
        let removed = part.removed().len() as u64;
        removed > 0 && (must_merge_any || removed * REMOVED_SHARE >= removed + part.count())
    };
    let due = root.parts().filter(|(_, part)| is_due(part));
    let (index, part) = due.min_by_key(|(_, part)| (part.address().height, usize::MAX - part.removed().len()))?;
    Some(if part.address().height == 0 { Step::Merge(index) } else { Step::Unfold(index) })
}
