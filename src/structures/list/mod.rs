//! The list type: a sequence of strings with fast access to both ends.
//!
//! A list starts as one listpack. When it exceeds the node limit it becomes a quicklist: a deque of listpack nodes of a
//! few kilobytes each. An element that is too large for a listpack node gets a plain node of its own. Pushes and pops
//! are O(element size). Access by index sums node counts from the nearer end, then searches one node. The nodes add
//! about 1% to the memory of the elements.
//!
//! The node limit ([`Fill`]) is passed to each write, because `CONFIG SET` can change it at any time. Existing nodes
//! keep their size until they are modified.
//!
//! With `maxstorage`, a node can be a part in the store. Such a list is read through the methods of `parts.rs`. The others
//! panic if they need an element of a part.

mod export;
mod iter;
mod parts;
mod quick;
#[cfg(test)]
mod tests;

use super::block::PackedBox;
use super::listpack::{Item, Listpack, Needle};
use super::parts::Read;
use crate::memory::{Mover, Relocate};
pub use export::ExportCursor;
pub use iter::Iter;
pub(super) use parts::remove_offsets;
pub use quick::NodeRef;
use quick::Quick;

/// One of the two ends of a list, or the direction that starts there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The head: index 0, LEFT.
    Front,
    /// The tail: index -1, RIGHT.
    Back,
}

/// The size limit of a node, from `list-max-listpack-size`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fill {
    bytes: usize,
    entries: usize,
}

impl Fill {
    /// Reads the configured number: -1 to -5 limit a node to 4, 8, 16, 32, 64 KB; a positive number limits its
    /// entries, and its bytes to 8 KB. Zero counts as one, anything below -5 as -5.
    pub fn from_config(size: i64) -> Self {
        match size {
            1.. => Fill { bytes: 8192, entries: size as usize },
            0 => Fill { bytes: 8192, entries: 1 },
            -5..=-1 => Fill { bytes: 2048 << -size, entries: usize::MAX },
            _ => Fill { bytes: 65_536, entries: usize::MAX },
        }
    }

    #[inline]
    fn exceeded(&self, bytes: usize, entries: usize) -> bool {
        bytes > self.bytes || entries > self.entries
    }

    /// Whether an element of this size needs a plain node.
    #[inline]
    fn needs_plain_node(&self, bytes: usize) -> bool {
        bytes > self.bytes
    }

    /// Whether a quicklist's only node is small enough to convert back to a listpack. The threshold is half the limit,
    /// so that a list near the limit is not converted back and forth.
    fn is_within_half(&self, bytes: usize, entries: usize) -> bool {
        match self.entries {
            usize::MAX => bytes <= self.bytes / 2,
            limit => entries <= limit / 2,
        }
    }
}

impl Default for Fill {
    /// Redis' default, -2.
    fn default() -> Self {
        Fill::from_config(-2)
    }
}

/// A list of byte strings. See the module documentation for its encodings and costs.
#[derive(Clone, Debug)]
pub struct List {
    form: Form,
}

#[derive(Clone, Debug)]
enum Form {
    Pack(Listpack),
    Quick(PackedBox<Quick>),
}

impl Relocate for List {
    fn relocate(&mut self, mover: &mut Mover) {
        match &mut self.form {
            Form::Pack(pack) => pack.relocate(mover),
            Form::Quick(quick) => quick.relocate(mover),
        }
    }
}

/// The largest entry count that a listpack header can store. A list with more elements must be a quicklist.
const PACK_ENTRIES: usize = 65_534;

impl Default for List {
    fn default() -> Self {
        Self::new()
    }
}

impl List {
    /// An empty list.
    pub fn new() -> Self {
        List { form: Form::Pack(Listpack::with_backlens()) }
    }

    /// An empty quicklist, for building a list in bulk from elements or nodes. Call [`List::settle`] afterwards.
    pub fn unsettled() -> Self {
        List { form: Form::Quick(PackedBox::default()) }
    }

    /// Appends a listpack as a new node, unless it is empty. O(1).
    pub fn push_pack(&mut self, pack: Listpack) {
        self.make_quicklist().push_pack(pack);
    }

    /// Appends an element as a plain node. O(1).
    pub fn push_plain(&mut self, element: Box<[u8]>) {
        self.make_quicklist().push_plain(element);
    }

    /// Chooses the encoding of a list that was built in bulk: a listpack if it has a single node within the limit, and
    /// otherwise a quicklist.
    pub fn settle(&mut self, fill: Fill) {
        match &mut self.form {
            Form::Quick(quick) => {
                if let Some(pack) = quick.take_lone_pack(|bytes, entries| !fill.exceeded(bytes, entries)) {
                    self.form = Form::Pack(pack);
                }
            }
            Form::Pack(pack) if fill.exceeded(pack.byte_len(), pack.len()) => drop(self.make_quicklist()),
            Form::Pack(_) => {}
        }
    }

    /// The nodes, from the front. The `listpack` encoding counts as one node.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = NodeRef<'_>> + DoubleEndedIterator {
        self.nodes_from(0)
    }

    /// [`List::nodes`], starting at an index. O(1).
    pub fn nodes_from(&self, first: usize) -> impl ExactSizeIterator<Item = NodeRef<'_>> + DoubleEndedIterator {
        let count = match &self.form {
            Form::Pack(_) => 1,
            Form::Quick(quick) => quick.node_count(),
        };
        (first..count).map(|at| match &self.form {
            Form::Pack(pack) => NodeRef::Pack(pack),
            Form::Quick(quick) => quick.node(at),
        })
    }

    /// Number of elements. O(1).
    #[inline]
    pub fn len(&self) -> usize {
        match &self.form {
            Form::Pack(pack) => pack.len(),
            Form::Quick(quick) => quick.len(),
        }
    }

    /// Whether there are no elements.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The name for `OBJECT ENCODING`: `listpack` or `quicklist`.
    pub fn encoding(&self) -> &'static str {
        match &self.form {
            Form::Pack(_) => "listpack",
            Form::Quick(_) => "quicklist",
        }
    }

    /// The memory that an insertion may take to grow the index and split a node. O(nodes) with `has_long_nodes`.
    pub fn largest_growth(&self, has_long_nodes: bool) -> usize {
        let packs = self.nodes().map(|node| if let NodeRef::Pack(pack) = node { pack.byte_len() } else { 0 });
        64 * self.nodes().len() + 3 * packs.take(if has_long_nodes { usize::MAX } else { 2 }).max().unwrap_or(0)
    }

    /// Heap bytes, including spare capacity. O(nodes).
    pub fn heap_bytes(&self) -> usize {
        match &self.form {
            Form::Pack(pack) => pack.heap_bytes(),
            Form::Quick(quick) => size_of::<Quick>() + quick.heap_bytes(),
        }
    }

    /// Converts a listpack to a quicklist if `count` more elements with `bytes` bytes in total would not fit. For a
    /// replacement, `bytes` is the size of the new element. Call this once per command, before its pushes, inserts or
    /// sets, because Redis chooses the encoding from the total.
    pub fn make_room(&mut self, bytes: usize, count: usize, fill: Fill) {
        if let Form::Pack(pack) = &self.form
            && (fill.exceeded(pack.byte_len().saturating_add(bytes), pack.len().saturating_add(count))
                || pack.len().saturating_add(count) > PACK_ENTRIES
                || !pack.fits(bytes, count))
        {
            self.make_quicklist();
        }
    }

    /// Converts a quicklist to a listpack if it has a single node of at most half the limit. Call this once after each
    /// command that removes or replaces elements.
    #[inline]
    pub fn shrink(&mut self, fill: Fill) {
        if let Form::Quick(quick) = &mut self.form
            && let Some(pack) = quick.take_lone_pack(|bytes, entries| fill.is_within_half(bytes, entries))
        {
            self.form = Form::Pack(pack);
        }
    }

    /// Switches to the quicklist encoding, whatever the size.
    pub fn expand(&mut self) {
        self.make_quicklist();
    }

    fn make_quicklist(&mut self) -> &mut Quick {
        if let Form::Pack(pack) = &mut self.form {
            let pack = std::mem::take(pack);
            self.form = Form::Quick(PackedBox::new(Quick::from_pack(pack)));
        }
        match &mut self.form {
            Form::Quick(quick) => quick,
            Form::Pack(_) => unreachable!("just opened"),
        }
    }

    /// The quicklist, after converting a listpack that cannot hold another `bytes` bytes. `None` if the list stays a
    /// listpack.
    #[inline]
    fn quick_for(&mut self, bytes: usize) -> Option<&mut Quick> {
        match &self.form {
            Form::Pack(pack) if pack.fits(bytes, 1) => None,
            _ => Some(self.make_quicklist()),
        }
    }

    /// Adds an element at an end. O(element); see [`make_room`](Self::make_room).
    #[inline]
    pub fn push(&mut self, end: End, element: &[u8], fill: Fill) {
        if let Some(quick) = self.quick_for(element.len()) {
            return quick.push(end, element, fill);
        }
        if let Form::Pack(pack) = &mut self.form {
            match end {
                End::Front => pack.push_front(element),
                End::Back => pack.push_back(element),
            }
        }
    }

    /// The element at an end. O(1).
    #[inline]
    pub fn peek(&self, end: End) -> Option<Item<'_>> {
        match &self.form {
            Form::Pack(pack) => peek_pack(pack, end),
            Form::Quick(quick) => quick.peek(end),
        }
    }

    /// Removes the element at an end. Returns false if the list is empty. Amortised O(element).
    #[inline]
    pub fn discard(&mut self, end: End) -> bool {
        match &mut self.form {
            Form::Pack(pack) => discard_pack(pack, end),
            Form::Quick(quick) => quick.discard(end),
        }
    }

    /// Removes and returns the element at an end. Amortised O(element).
    #[inline]
    pub fn pop(&mut self, end: End) -> Option<Vec<u8>> {
        let element = self.peek(end)?.to_vec();
        self.discard(end);
        Some(element)
    }

    /// The element at `index`, counted from the front. Searches the nodes from the nearer end.
    pub fn get(&self, index: usize) -> Option<Item<'_>> {
        match &self.form {
            Form::Pack(pack) => Some(pack.get(pack.seek(i64::try_from(index).ok()?)?)),
            Form::Quick(quick) => quick.get(index),
        }
    }

    /// Replaces the element at `index`. Returns false if there is none. Costs a [`get`](Self::get) plus the bytes of
    /// one node; see [`make_room`](Self::make_room).
    pub fn set(&mut self, index: usize, element: &[u8], fill: Fill) -> bool {
        if index >= self.len() {
            return false;
        }
        if let Some(quick) = self.quick_for(element.len()) {
            quick.set(index, element, fill);
        } else if let Form::Pack(pack) = &mut self.form {
            let at = pack.seek(index as i64).expect("an index below the length");
            pack.replace(at, element);
        }
        true
    }

    /// Inserts an element at `index`, or appends it if `index` is past the end. Costs a [`get`](Self::get) plus the
    /// bytes of one node; see [`make_room`](Self::make_room).
    pub fn insert(&mut self, index: usize, element: &[u8], fill: Fill) {
        if index >= self.len() {
            return self.push(End::Back, element, fill);
        }
        if let Some(quick) = self.quick_for(element.len()) {
            quick.insert(index, element, fill);
        } else if let Form::Pack(pack) = &mut self.form {
            let at = pack.seek(index as i64).expect("an index below the length");
            pack.insert_before(at, element);
        }
    }

    /// Index of the first element equal to `element`. O(n).
    pub fn position(&self, element: &[u8]) -> Read<Option<usize>> {
        let needle = Needle::new(element);
        let mut index = 0;
        self.visit(0, End::Front, |item| {
            let differs = !item.matches(&needle);
            index += usize::from(differs);
            differs
        })?;
        Ok((index < self.len()).then_some(index))
    }

    /// Removes up to `limit` (0: all) elements equal to `element`, starting at end `from`. Returns their number. O(n).
    pub fn remove(&mut self, element: &[u8], limit: usize, from: End) -> usize {
        let needle = Needle::new(element);
        let limit = if limit == 0 { usize::MAX } else { limit };
        match &mut self.form {
            Form::Pack(pack) => remove_from_pack(pack, &needle, limit, from),
            Form::Quick(quick) => quick.remove(&needle, limit, from),
        }
    }

    /// Removes up to `count` elements, starting at `index`. O(nodes) plus the bytes of two nodes.
    pub fn remove_range(&mut self, index: usize, count: usize) {
        let count = count.min(self.len().saturating_sub(index));
        if count == 0 {
            return;
        }
        match &mut self.form {
            Form::Pack(pack) => pack.delete_range(index as i64, count),
            Form::Quick(quick) => quick.remove_range(index, count),
        }
    }

    /// Keeps `count` elements from `index` on and removes the rest.
    pub fn trim(&mut self, index: usize, count: usize) {
        self.remove_range(index.saturating_add(count), usize::MAX);
        self.remove_range(0, index);
    }

    /// The elements from the front.
    pub fn iter(&self) -> Iter<'_> {
        self.iter_from(0, End::Front)
    }

    /// Iterates from `index`, which always counts from the front, in the direction away from end `from`. The iterator
    /// is empty if `index` is out of range.
    pub fn iter_from(&self, index: usize, from: End) -> Iter<'_> {
        if index >= self.len() {
            return Iter::empty();
        }
        match &self.form {
            Form::Pack(pack) => Iter::of_pack(pack, index, from),
            Form::Quick(quick) => quick.iter_from(index, from),
        }
    }

    /// Frees up to `budget` nodes, for freeing a large list incrementally. Returns whether the list is now empty. The
    /// remainder is a valid, shorter list.
    pub fn free_some(&mut self, budget: usize) -> bool {
        match &mut self.form {
            Form::Pack(_) => {
                *self = List::new();
                true
            }
            Form::Quick(quick) => quick.free_some(budget),
        }
    }
}

#[inline]
fn peek_pack(pack: &Listpack, end: End) -> Option<Item<'_>> {
    let at = match end {
        End::Front => pack.first(),
        End::Back => pack.last(),
    };
    at.map(|at| pack.get(at))
}

#[inline]
fn discard_pack(pack: &mut Listpack, end: End) -> bool {
    match (end, pack.last()) {
        (_, None) => return false,
        (End::Back, Some(at)) => pack.delete_last(at),
        (End::Front, _) => {
            pack.delete(0);
        }
    }
    true
}

/// Removes up to `limit` matches, starting with those nearest to `from`, and returns their number.
fn remove_from_pack(pack: &mut Listpack, needle: &Needle<'_>, limit: usize, from: End) -> usize {
    let mut spared = match from {
        End::Back if limit < pack.len() => {
            pack.iter().filter(|item| item.matches(needle)).count().saturating_sub(limit)
        }
        _ => 0,
    };
    let mut removed = 0;
    pack.retain(|item| {
        if removed == limit || !item.matches(needle) {
            return true;
        }
        if spared > 0 {
            spared -= 1;
            return true;
        }
        removed += 1;
        false
    });
    removed
}
