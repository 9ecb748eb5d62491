//! The two trees of a sorted set in parts: one ordered by score and member, and one by the member's hash.
//!
//! Both have the same records. A write reads the old score, and buffers the removal of the old record and the addition of the
//! new one in the root's parts. A step passes the edits of the busiest part down, into its index page or its leaf, so that
//! many edits share each write (`flush.rs`). A read adds the edits on its path to the leaf (`read.rs`).
//!
//! The edits of a part lie between its lower bound and that of the next part. The first part of a sequence has no bound.

mod flush;
mod read;
mod run;
mod score;

pub use flush::Flusher;
pub use read::{Direction, count_before, find, visit};
pub use run::{Builder, HASH_BITS, Key, RECORD_BYTES, Record, Run, hash_of};

use super::{Node, Part, Piece, Read};

/// What a part of a sorted set has beyond its summary.
#[derive(Clone, Debug, Default)]
pub(super) struct Extras {
    /// Its lower bound.
    pub lead: u64,
    pub prefix: Box<[u8]>,
    /// A [`Run`] of the edits that its stored contents lack, and their balance.
    pub edits: Box<[u8]>,
    pub balance: i64,
}

fn part_of((_, node): &Piece) -> &Part {
    node.part().expect("an index page has only parts")
}

fn part_of_mut((_, node): &mut Piece) -> &mut Part {
    node.part_mut().expect("an index page has only parts")
}

/// The index of the last part whose lower bound passes a test, which must pass for a prefix of all keys.
fn route(parts: &[Piece], is_before: &dyn Fn(Key) -> bool) -> usize {
    parts[1..].partition_point(|piece| is_before(part_of(piece).low()))
}

/// The edits that some parts would have after newer ones, each with the part's index.
pub fn distribute(parts: &[Piece], mut edits: Run) -> Read<Vec<(usize, Box<[u8]>)>> {
    let mut changed = Vec::new();
    while !edits.is_empty() {
        let kind = part_of(&parts[0]).kind();
        let first = edits.get(0).key(kind);
        let index = route(parts, &|low| low <= first);
        let next = parts.get(index + 1).map(|piece| part_of(piece).low());
        let count = next.map_or(edits.len(), |low| edits.count_before(kind, &|key| key < low));
        let part = part_of(&parts[index]);
        changed.push((index, part.merged(part.edits(), edits.slice(0..count))?));
        edits = edits.slice(count..edits.len());
    }
    Ok(changed)
}

impl Part {
    fn merged(&self, older: Run, newer: Run) -> Read<Box<[u8]>> {
        older.merged(newer, self.kind()).ok_or_else(|| self.store().lack(2 * (older.size() + newer.size())))
    }

    fn is_leaf(&self) -> bool {
        self.address().height == 0
    }
}

/// The records in the contents of a leaf.
fn records_of(contents: &[Piece]) -> Run<'_> {
    match contents {
        [(_, Node::Plain(bytes))] => Run::new(bytes),
        _ => Run::default(),
    }
}
