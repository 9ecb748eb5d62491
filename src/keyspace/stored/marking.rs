//! Finds the parts that a sweep must keep: those of the roots in its snapshot.
//!
//! Every later root consists of those parts and of newer ones, which the sweep leaves alone. So it walks the trees as they were
//! when it began, and commands need not tell it anything.

use super::Reference;
use crate::keyspace::{Keyspace, Value, ValueRef};
use crate::memory::{Mover, Relocate, push_sparing};
use crate::structures::parts::{Address, StoredError};

/// The most index pages and stored roots that one step reads.
const MAX_READS: usize = 32;

/// Reads a stored value.
pub type LoadValue = fn(&Keyspace, Reference) -> Result<Value, StoredError>;

#[derive(Clone, Copy)]
enum Tree {
    Part(Address),
    StoredRoot(Reference),
}

#[derive(Default)]
pub(super) struct Marking {
    /// The trees outside the pages. Each batch of IDs needs a walk of its own.
    trees: Vec<Tree>,
    /// How many of them this walk has begun, and the subtrees that it has yet to visit.
    begun: usize,
    pending: Vec<Tree>,
}

impl Relocate for Marking {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.trees);
        mover.vector(&mut self.pending);
    }
}

fn add_trees(trees: &mut Vec<Tree>, value: ValueRef) -> Option<()> {
    match value {
        _ if !value.has_parts() => Some(()),
        ValueRef::Stored(reference) => push_sparing(trees, Tree::StoredRoot(reference)),
        _ => value.root()?.parts().try_for_each(|(_, part)| push_sparing(trees, Tree::Part(part.address()))),
    }
}

impl Marking {
    /// Takes the trees of the keys in memory. Returns `None` if there is no memory for them.
    pub(super) fn begin(space: &Keyspace) -> Option<Self> {
        let mut marking = Marking::default();
        if space.stored.ledger().is_some_and(|ledger| ledger.has_parts) {
            let mut entries = space.databases.iter().flat_map(|database| database.iter());
            entries.try_for_each(|entry| add_trees(&mut marking.trees, entry.exported()))?;
        }
        Some(marking)
    }

    /// Takes the trees of one value. Returns `None` if there is no memory for them.
    pub(super) fn of(value: ValueRef) -> Option<Self> {
        let mut marking = Marking::default();
        add_trees(&mut marking.trees, value)?;
        Some(marking)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        (self.trees.capacity() + self.pending.capacity()) * size_of::<Tree>()
    }

    /// Adds the value of a key that has left its page.
    pub(super) fn add(&mut self, reference: Reference) -> Option<()> {
        add_trees(&mut self.trees, ValueRef::Stored(reference))
    }

    /// Adds the value of a paged key to this walk.
    pub(super) fn add_paged(&mut self, reference: Reference) -> Option<()> {
        add_trees(&mut self.pending, ValueRef::Stored(reference))
    }

    /// Begins the walk for another batch of IDs.
    pub(super) fn rewind(&mut self) {
        self.begun = 0;
    }

    /// Marks some parts. Returns whether the walk has visited all trees so far.
    pub(super) fn step(
        &mut self,
        space: &Keyspace,
        load: LoadValue,
        mark: &mut dyn FnMut(u64),
    ) -> Result<bool, StoredError> {
        let Some(store) = space.stored.part_store() else { return Ok(true) };
        let mut reads = 0;
        while reads < MAX_READS {
            let tree = match (self.pending.pop(), self.trees.get(self.begun)) {
                (Some(tree), _) => tree,
                (None, Some(&tree)) => {
                    self.begun += 1;
                    tree
                }
                (None, None) => return Ok(true),
            };
            let has_memory = match tree {
                Tree::Part(address) if address.height == 0 => {
                    mark(address.id);
                    continue;
                }
                Tree::Part(address) => {
                    mark(address.id);
                    let children = store.read(address)?;
                    let mut parts = children.iter().filter_map(|(_, node)| node.part());
                    parts.try_for_each(|part| push_sparing(&mut self.pending, Tree::Part(part.address())))
                }
                Tree::StoredRoot(reference) => add_trees(&mut self.pending, load(space, reference)?.view()),
            };
            has_memory.ok_or(StoredError::NoMemory(0))?;
            reads += 1;
        }
        Ok(false)
    }
}
