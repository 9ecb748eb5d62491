//! Collections in parts: with `maxstorage`, most of a large list, stream or sorted set lives in the store, as a counted tree.
//!
//! ```text
//! root         node  node  part  part  part  node      the key's value, in memory
//!                           │     │     │
//! index page                │  part … part             immutable stored values
//!                           │     │
//! leaf                 node node  node node
//! ```
//!
//! A [`Root`] is the usual sequence of nodes, in which a [`Part`] can stand for a run of them. Reads descend through the
//! [`PartStore`]'s cache, and can fail. A removal inside a part is buffered there as a tombstone. Any other change needs its
//! node in the root, so it first *unfolds* the parts in its way. Between commands, [`next_step`] *folds* nodes into leaves and
//! parts into index pages, and merges tombstones.
//!
//! Folding, unfolding and merging change no element. Each is a [`Splice`], which the log records so that a replay has the same
//! nodes in its root, and reads nothing. Roots may share parts, because only a sweep deletes them.
//!
//! A sorted set has no nodes in its root, and buffers all its edits: see [`sorted`].
//!
//! `keyspace::stored::parts` accounts for the space, and `engine::residency::folding` decides when steps run.

#![cfg_attr(not(feature = "on-demand"), allow(unreachable_code, unused_variables, reason = "see `Built`"))]

mod codec;
mod error;
mod fold;
mod part;
mod root;
pub mod sorted;
mod store;
#[cfg(test)]
mod tests;

pub use codec::{put_number, take_number};
pub use error::{ForKey, PartError, Read, StoredError, describe_unreadable};
pub use fold::{Sizes, Step, is_foldable, next_step};
pub use part::{Address, Part};
pub use root::{Root, Splice, Totals, WHOLE, replay_splice};
pub use store::{Blobs, Found, Hold, PartStore, Pin};

use super::listpack::Listpack;
use super::stream::{StreamId, node};
use crate::memory::{Mover, Relocate};
use serde::{Deserialize, Serialize};

/// Whether this build has parts.
pub const IS_BUILT: bool = cfg!(feature = "on-demand");

/// A type with this field has no values in a build without parts, so the compiler removes the code that handles it.
#[cfg(feature = "on-demand")]
#[derive(Clone, Copy, Debug)]
struct Built;
#[cfg(not(feature = "on-demand"))]
type Built = std::convert::Infallible;

/// The type of a collection in parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// Its elements are ordered by position.
    List,
    /// Its entries are ordered by ID.
    Stream,
    /// The tree of a sorted set that finds the score of a member.
    ByMember,
    /// Its tree by score. The root has this kind too.
    ByScore,
}

impl Kind {
    fn is_sorted(self) -> bool {
        matches!(self, Kind::ByMember | Kind::ByScore)
    }
}

/// A run of elements.
#[derive(Clone, Debug)]
pub enum Node {
    /// Elements of a list, or entries of a stream.
    Pack(Listpack),
    /// One element of a list that is too large for a listpack node, or the records in the leaf of a sorted set.
    Plain(Box<[u8]>),
    /// Nodes that are in the store.
    Part(Part),
}

/// A node with the base ID of a stream's node, which is 0-0 in a list.
pub type Piece = (StreamId, Node);

/// A borrowed [`Piece`].
pub type PieceRef<'a> = (StreamId, &'a Node);

impl Node {
    /// The number of its elements.
    #[inline]
    pub fn count(&self, kind: Kind) -> u64 {
        match (self, kind) {
            (Node::Pack(pack), Kind::Stream) => node::counts(pack).0,
            (Node::Pack(pack), _) => pack.len() as u64,
            (Node::Plain(records), Kind::ByMember | Kind::ByScore) => sorted::Run::new(records).len() as u64,
            (Node::Plain(_), _) => 1,
            (Node::Part(part), _) => part.count(),
        }
    }

    /// The part, if it is one.
    #[inline]
    pub fn part(&self) -> Option<&Part> {
        match self {
            Node::Part(part) => Some(part),
            _ => None,
        }
    }

    /// The same for changes.
    pub fn part_mut(&mut self) -> Option<&mut Part> {
        match self {
            Node::Part(part) => Some(part),
            _ => None,
        }
    }

    /// Its memory.
    #[inline]
    pub fn heap_bytes(&self) -> usize {
        match self {
            Node::Pack(pack) => pack.heap_bytes(),
            Node::Plain(bytes) => bytes.len(),
            Node::Part(part) => part.heap_bytes(),
        }
    }
}

impl Relocate for Node {
    fn relocate(&mut self, mover: &mut Mover) {
        match self {
            Node::Pack(pack) => pack.relocate(mover),
            Node::Plain(bytes) => mover.bytes(bytes),
            Node::Part(part) => part.relocate(mover),
        }
    }
}

/// Ends an operation that has met a part, although its caller had to unfold that first.
#[cold]
pub(super) fn not_unfolded() -> ! {
    panic!("a part is not unfolded")
}
