//! Chooses the next step that keeps a root small. Apart from converting a sorted set, a step writes at most the parts on
//! the paths below one index page.
//!
//! A *large* collection is folded as it grows. A *medium* one stays whole, and so at full speed, until it has to leave memory.
//! Stored whole, it would be read and written again for each write, so it is folded then ([`Sizes::for_short_memory`]). Its root
//! is small enough to stay in memory beside thousands of others, and from then on takes the same steps as a large one's.

use super::sorted::{Builder, Flusher};
use super::{Node, Part, Piece, PieceRef, Read, Root, Splice, WHOLE};
use crate::structures::sorted_set::SortedSet;
use std::ops::Range;

/// A collection is folded once its nodes would fill this many leaves.
const FOLDED_LEAVES: usize = 16;

/// One that has to leave memory is folded from this fraction of that size on, which is half a leaf. A write to one that is stored
/// whole costs time in proportion to its size.
const MEDIUM_SHARE: usize = 2 * FOLDED_LEAVES;

/// A root that has parts keeps the nodes of up to this many leaves, so that nearby writes share their rewrite.
const RESIDENT_LEAVES: usize = 4;

/// A root has the pieces of up to this many index pages.
const ROOT_PAGES: usize = 4;

/// A sorted set has two trees, and keeps more of each, because an index page costs each lookup another read.
const SORTED_ROOT_PAGES: usize = 4 * ROOT_PAGES;

/// An index page may have this many parts, however large they are, so that a split leaves two in each half.
const MIN_CHILDREN: usize = 3;

/// A short member of a sorted set takes less memory than this, but far more than in the store.
const SHORT_MEMBER_BYTES: usize = 64;

/// A sorted set stays whole if a member exceeds this fraction of memory, because editing and merging one takes about ten copies,
/// each in one piece.
const MEMBER_SHARE: usize = 64;

/// Its root buffers edits up to this fraction of the size of its parts.
const EDITS_SHARE: u64 = 8;

/// One of its parts buffers edits up to this fraction of a leaf.
const PART_EDITS_SHARE: usize = 3;

/// While it is read from a file, it buffers up to this fraction of memory, and up to 16 MB by default.
const LOADING_SHARE: usize = 16;
const MAX_LOADING_FACTOR: usize = 64;

/// The memory of a sorted set with one member, in the large encoding, is below this.
const EMPTY_SET_BYTES: usize = 4 << 10;

/// A root buffers this many tombstones for each part that fits in an index page.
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
    /// The memory limit.
    memory_bytes: usize,
    /// The size of the edits that a sorted set buffers, in place of the usual limits.
    edit_bytes: Option<usize>,
    /// The collection would otherwise have to leave memory.
    is_memory_short: bool,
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
        Sizes {
            leaf_bytes: bytes.max(1),
            children: if bytes < 1024 { 4 } else { 64 },
            memory_bytes: usize::MAX,
            edit_bytes: None,
            is_memory_short: false,
        }
    }

    /// The sizes for a collection that would otherwise have to leave memory. Its root shrinks as far as is worthwhile, so that many
    /// can be in use at once. A list or a stream accepts half-full leaves for that, and a sorted set one more read for each lookup.
    pub fn for_short_memory(self) -> Self {
        Sizes { is_memory_short: true, ..self }
    }

    /// The same under a memory limit.
    pub fn in_memory(self, memory_bytes: usize) -> Self {
        Sizes { memory_bytes, ..self }
    }

    /// The same for a full store, in which merging the removals from a sorted set frees space.
    pub fn for_short_storage(self) -> Self {
        Sizes { edit_bytes: Some(0), ..self }
    }

    /// The same while a sorted set is read from a file. Its members arrive in no order of their hashes, so the more of them it
    /// buffers, the less often it rewrites each leaf.
    pub fn for_loading(self) -> Self {
        Sizes { edit_bytes: Some(self.loading_edit_bytes()), ..self }
    }

    /// See [`Sizes::for_loading`].
    pub fn loading_edit_bytes(self) -> usize {
        (self.memory_bytes / LOADING_SHARE).clamp(self.folded_bytes(), MAX_LOADING_FACTOR * self.folded_bytes())
    }

    /// The length of the longest member of a sorted set in parts.
    pub fn max_member_bytes(self) -> usize {
        self.memory_bytes / MEMBER_SHARE
    }

    /// The size of a leaf.
    pub fn leaf_bytes(self) -> usize {
        self.leaf_bytes
    }

    /// The memory of the nodes above which a collection is folded: 256 KB by default.
    pub fn folded_bytes(self) -> usize {
        FOLDED_LEAVES * self.leaf_bytes.next_power_of_two()
    }

    /// The memory of the nodes above which a collection is folded when it has to leave memory: 8 KB by default, to which a
    /// sorted set adds [`EMPTY_SET_BYTES`].
    fn medium_bytes(self) -> usize {
        self.folded_bytes() / MEDIUM_SHARE
    }

    /// The most memory that the nodes of a collection without parts may take.
    fn max_whole_bytes(self) -> usize {
        if self.is_memory_short { self.medium_bytes() } else { self.folded_bytes() }
    }

    /// Whether a list or a stream has no parts, and needs none. O(pieces).
    fn stays_whole(self, root: &dyn Root) -> bool {
        !root.totals().has_parts() && resident_bytes(root) <= self.max_whole_bytes()
    }

    /// The most of these parts in one index page. Those of a sorted set can have long bounds.
    pub(super) fn children_among(self, parts: &[Piece]) -> usize {
        let longest = parts.iter().filter_map(|(_, node)| node.part()).map(|part| part.low().member.len()).max();
        (RESIDENT_LEAVES * self.leaf_bytes / longest.unwrap_or(0).max(1)).clamp(MIN_CHILDREN, self.children)
    }

    /// The size of the edits in an index page of a sorted set: 12 KB by default.
    pub(super) fn page_edit_bytes(self) -> usize {
        self.leaf_bytes / 5 * 4
    }

    /// Whether a sorted set needs a step. O(1).
    pub(super) fn is_sorted_set_untidy(self, set: &SortedSet) -> bool {
        self.has_too_many_edits(set) || self.is_convertible(set) || self.is_crowded(set)
    }

    fn is_crowded(self, set: &SortedSet) -> bool {
        set.piece_count() > SORTED_ROOT_PAGES * self.children || set.bound_bytes() > self.folded_bytes()
    }

    /// The leaves in the root of a sorted set that are worth an index page when memory is short. Their edits move out with them.
    fn spare_leaves(self, set: &SortedSet) -> Option<Range<usize>> {
        let run = longest_run(set, 0, self.children_among(set.sorted_parts()));
        // The trees of a medium set may never have enough leaves, and yet buffer many edits.
        let is_medium = set.totals().stored_bytes() <= 2 * self.folded_bytes() as u64;
        let has_many_edits = set.edit_bytes() > self.medium_bytes();
        let min_leaves = if is_medium && has_many_edits { 0 } else { self.children.div_ceil(ROOT_PAGES) };
        (run.len() >= min_leaves.max(2)).then_some(run)
    }

    /// Each write copies the edits of its part, so those at the busy end of a sliding window must stay few as well.
    fn has_too_many_edits(self, set: &SortedSet) -> bool {
        if let Some(limit) = self.edit_bytes {
            return set.edit_bytes() > limit;
        }
        let limit = (set.totals().stored_bytes() / EDITS_SHARE).min(self.folded_bytes() as u64);
        set.edit_bytes() as u64 > limit || set.busiest_edit_bytes() > self.leaf_bytes / PART_EDITS_SHARE
    }

    fn is_convertible(self, set: &SortedSet) -> bool {
        if !set.has_parts() {
            let can_merge = set.longest_member() <= self.max_member_bytes();
            return can_merge && set.heap_bytes() > self.max_whole_bytes() + EMPTY_SET_BYTES;
        }
        // It returns to memory only well below the medium size, or it would be folded again whenever it has to leave.
        // The store has each member twice, so the members' bytes and their overhead may each take half of that size.
        let has_few_bytes = set.totals().stored_bytes() + (set.edit_bytes() as u64) < self.medium_bytes() as u64;
        has_few_bytes && set.len() < (self.medium_bytes() + EMPTY_SET_BYTES) / 2 / SHORT_MEMBER_BYTES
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
    /// Passes the edits of a sorted set's part down.
    Flush(usize),
    /// Stores all members of a sorted set that is in memory.
    FoldSet,
    /// Returns a sorted set that has become small to memory.
    UnfoldSet,
}

impl Step {
    /// Reads and writes what the step needs, and leaves the root as it is.
    pub fn prepare(self, root: &dyn Root, flusher: &mut Flusher) -> Read<Splice> {
        let splice = self.splice(root, flusher)?;
        if splice.pieces.len() > splice.range.len() || splice.range == WHOLE {
            flusher.store.check_memory(4 * (root.piece_count() + splice.pieces.len()) * size_of::<Piece>())?;
        }
        Ok(splice)
    }

    fn splice(self, root: &dyn Root, flusher: &mut Flusher) -> Read<Splice> {
        let mut write = |range, pieces: &[PieceRef]| {
            let kind = pieces[0].1.part().map_or(root.kind(), Part::kind);
            Ok(Splice { range, pieces: vec![(pieces[0].0, Node::Part(flusher.write(kind, pieces)?))] })
        };
        let unfold = |index| Ok(Splice::unfolding(root, index)?.expect("the step names a part"));
        let set = || root.sorted_set().expect("the step is for a sorted set");
        match self {
            Step::FoldNodes(range) | Step::FoldParts(range) => {
                write(range.clone(), &root.pieces().take(range.end).skip(range.start).collect::<Vec<_>>())
            }
            Step::Unfold(index) => unfold(index),
            Step::Merge(index) => {
                let Splice { range, pieces } = unfold(index)?;
                write(range, &pieces.iter().map(|(base, node)| (*base, node)).collect::<Vec<_>>())
            }
            Step::Flush(index) => {
                flusher.flush(set().sorted_parts(), index).map(|(range, pieces)| Splice { range, pieces })
            }
            Step::FoldSet => Ok(Splice { range: WHOLE, pieces: set().write_trees(flusher)? }),
            Step::UnfoldSet => {
                let mut records = Builder::default();
                let pushed = set().push_records(set().all(), false, &mut records)?;
                let bytes = flusher.sizes.folded_bytes();
                flusher.store.check_memory(bytes)?;
                let records = pushed.and_then(|()| records.finish()).ok_or_else(|| flusher.store.lack(bytes))?;
                Ok(Splice { range: WHOLE, pieces: vec![(Default::default(), Node::Plain(records))] })
            }
        }
    }
}

fn resident_bytes(root: &dyn Root) -> usize {
    root.pieces().filter(|(_, node)| node.part().is_none()).map(|(_, node)| node.heap_bytes()).sum()
}

/// Whether a collection that has to leave memory is folded instead of being stored as it is. O(pieces).
pub fn is_foldable(root: &dyn Root, sizes: Sizes) -> bool {
    let sizes = sizes.for_short_memory();
    if let Some(set) = root.sorted_set() {
        if !set.has_parts() {
            return sizes.is_convertible(set);
        }
        return set.edit_bytes() > 2 * sizes.folded_bytes() || sizes.spare_leaves(set).is_some();
    }
    !sizes.stays_whole(root) && next_leaf(root, sizes).is_some()
}

/// The next step for a root, or `None` if it is tidy. One that `follows_fold` of parts continues with those, down to half
/// of the limit, so that unfolding one index page does not cause another fold. O(pieces).
pub fn next_step(root: &dyn Root, sizes: Sizes, follows_fold: bool) -> Option<Step> {
    if let Some(set) = root.sorted_set() {
        return next_sorted_step(set, sizes);
    }
    if sizes.stays_whole(root) {
        return None;
    }
    let max_parts = ROOT_PAGES * sizes.children / if follows_fold { 2 } else { 1 };
    let is_crowded = root.parts().count() > max_parts;
    if let Some(range) = is_crowded.then(|| next_index_page(root, sizes.children)).flatten() {
        return Some(Step::FoldParts(range));
    }
    next_leaf(root, sizes).map(Step::FoldNodes).or_else(|| next_merge(root, sizes, is_crowded && !follows_fold))
}

fn next_sorted_step(set: &SortedSet, sizes: Sizes) -> Option<Step> {
    if sizes.is_convertible(set) {
        return Some(if set.has_parts() { Step::UnfoldSet } else { Step::FoldSet });
    }
    if sizes.has_too_many_edits(set) {
        let edit_bytes = |index: &usize| set.sorted_parts()[*index].1.part().map_or(0, Part::edit_bytes);
        return (0..set.piece_count()).max_by_key(edit_bytes).map(Step::Flush);
    }
    if sizes.is_crowded(set) {
        return next_index_page(set, sizes.children_among(set.sorted_parts())).map(Step::FoldParts);
    }
    sizes.is_memory_short.then(|| sizes.spare_leaves(set)).flatten().map(Step::FoldParts)
}

/// The first run of nodes that fills a leaf, or else the largest run if the root has too many nodes or memory is short.
fn next_leaf(root: &dyn Root, sizes: Sizes) -> Option<Range<usize>> {
    let last = root.piece_count().saturating_sub(1);
    // Many collections are only appended to. A queue unfolds its first leaf once, and then keeps its first node.
    let keeps_first = !sizes.is_memory_short || root.totals().has_parts();
    let mut run = (0, 0..0);
    let mut largest = (0, 0..0);
    let mut total = 0;
    for (index, (_, node)) in root.pieces().enumerate() {
        let bytes = node.heap_bytes();
        let count = node.count(root.kind());
        // Commands work on the nodes at the ends, unless such a node is just one huge element.
        let is_end = index == last || index == 0 && keeps_first;
        let is_busy = is_end && (count > 1 || bytes < sizes.folded_bytes());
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
    let is_worth_a_leaf = sizes.is_memory_short && largest.0 > sizes.leaf_bytes / 2;
    (is_worth_a_leaf || total > RESIDENT_LEAVES * sizes.leaf_bytes).then_some(largest.1)
}

/// The parts for an index page: the lowest run that fills a good share of one, or else the longest.
fn next_index_page(root: &dyn Root, children: usize) -> Option<Range<usize>> {
    let tallest = root.parts().map(|(_, part)| part.address().height).max()?;
    let mut longest = 0..0;
    for height in 0..=tallest {
        let run = longest_run(root, height, children);
        if run.len() > children / 2 {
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
    let mut kind = None;
    for (index, part) in root.parts() {
        if part.address().height > height || !part.removed().is_empty() {
            continue;
        }
        let begins_tree = kind.replace(part.kind()) != Some(part.kind());
        if begins_tree || run.end != index || run.len() == max {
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
