//! A JSON object: its members in insertion order, their names in one buffer, and a hash index if there are many.
//!
//! ```text
//! members   value, offset of the name | value, offset of the name | …
//! names     length, bytes | length, bytes | …       a length is one byte, or 255 and four more
//! index     position + 1, or 0 for a free slot      linear probing; the size is a power of two
//! ```
//!
//! Removing a member moves the last one into its place, as in RedisJSON. The name stays in the buffer until
//! [`Object::tidy`], so a removal can be undone without allocating.

use super::block::Block;
use super::{Node, Result};
use crate::bytes::hash_bytes;
use crate::memory::Mover;

/// Objects with up to this many members are searched without an index.
const MAX_UNINDEXED: usize = 64;

/// Marks a name whose length follows in four bytes.
const LONG: u8 = 255;

/// A `u32` that can be at any address.
type Word = [u8; 4];

/// Slots, with the seed of the hash function.
type Index = Block<Word, [u8; 8]>;

fn read(word: Word) -> usize {
    u32::from_le_bytes(word) as usize
}

fn word(number: usize) -> Word {
    (number as u32).to_le_bytes()
}

pub(super) struct Member {
    value: Node,
    name: Word,
}

#[derive(Default)]
struct Tables {
    names: Block<u8>,
    index: Index,
    /// Bytes in `names` that belong to removed members.
    unused: Word,
}

/// The members of a JSON object.
#[derive(Default)]
pub struct Object(Block<Member, Tables>);

fn stored_size(name: &[u8]) -> usize {
    name.len() + if name.len() < LONG as usize { 1 } else { 5 }
}

/// Appends a name, for which there must be room, and returns its offset.
fn store(names: &mut Block<u8>, name: &[u8]) -> Word {
    let offset = word(names.len());
    names.push(name.len().min(LONG as usize) as u8);
    if name.len() >= LONG as usize {
        names.extend(&word(name.len()));
    }
    names.extend(name);
    offset
}

#[inline]
fn load(names: &[u8], offset: Word) -> &[u8] {
    match &names[read(offset)..] {
        [LONG, a, b, c, d, rest @ ..] => &rest[..read([*a, *b, *c, *d])],
        [length, rest @ ..] => &rest[..*length as usize],
        [] => &[],
    }
}

/// The first slot to try for a name.
fn home(index: &Index, name: &[u8]) -> usize {
    hash_bytes(index.extra().map_or(0, |&seed| u64::from_le_bytes(seed)), name) as usize & (index.len() - 1)
}

impl Object {
    /// The number of members.
    #[allow(clippy::len_without_is_empty)]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    fn names(&self) -> &[u8] {
        self.0.extra().map_or(&[], |tables| &tables.names)
    }

    fn index(&self) -> Option<&Index> {
        self.0.extra().map(|tables| &tables.index).filter(|index| !index.is_empty())
    }

    fn tables(&mut self) -> &mut Tables {
        self.0.extra_mut().expect("an object with capacity")
    }

    /// The name of the member at a position.
    pub fn name(&self, position: usize) -> &[u8] {
        load(self.names(), self.0[position].name)
    }

    /// The value of the member at a position.
    pub fn value(&self, position: usize) -> &Node {
        &self.0[position].value
    }

    pub(super) fn value_mut(&mut self, position: usize) -> Option<&mut Node> {
        self.0.get_mut(position).map(|member| &mut member.value)
    }

    /// Identifies a member while removals change the positions. It is valid until [`Object::tidy`].
    pub(super) fn id(&self, position: usize) -> u32 {
        read(self.0[position].name) as u32
    }

    pub(super) fn name_of_id(&self, id: u32) -> &[u8] {
        load(self.names(), id.to_le_bytes())
    }

    /// The position of the member with this name. O(1).
    pub fn find(&self, name: &[u8]) -> Option<usize> {
        if let Some(index) = self.index() {
            return read(index[self.slot(index, name)]).checked_sub(1);
        }
        let names = self.names();
        self.0.iter().position(|member| crate::bytes::same(load(names, member.name), name))
    }

    /// The slot that has this name, or the free one where it belongs.
    fn slot(&self, index: &Index, name: &[u8]) -> usize {
        let mut slot = home(index, name);
        while read(index[slot]).checked_sub(1).is_some_and(|position| self.name(position) != name) {
            slot = (slot + 1) & (index.len() - 1);
        }
        slot
    }

    /// Makes the index entry for the name at `position` point to `target`.
    fn point(&mut self, position: usize, target: usize) {
        if let Some(slot) = self.index().map(|index| self.slot(index, self.name(position))) {
            self.tables().index[slot] = word(target + 1);
        }
    }

    /// Removes the index entry for the name at `position`, and moves later entries of its run into the gap.
    fn unindex(&mut self, position: usize) {
        let Some(mut gap) = self.index().map(|index| self.slot(index, self.name(position))) else { return };
        let mut index = std::mem::take(&mut self.tables().index);
        let (mask, mut slot) = (index.len() - 1, gap);
        loop {
            slot = (slot + 1) & mask;
            let Some(other) = read(index[slot]).checked_sub(1) else { break };
            if slot.wrapping_sub(home(&index, self.name(other))) & mask >= slot.wrapping_sub(gap) & mask {
                index[gap] = index[slot];
                gap = slot;
            }
        }
        index[gap] = word(0);
        self.tables().index = index;
    }

    /// Builds an index that is at most three quarters full with `count` members.
    fn reindex(&mut self, count: usize, seed: [u8; 8]) -> Result<()> {
        let (slots, mut index) = ((count + count / 3 + 1).next_power_of_two(), Index::default());
        index.set_capacity(slots, false)?;
        (0..slots).for_each(|_| index.push(word(0)));
        *index.extra_mut().expect("an index with capacity") = seed;
        self.tables().index = index;
        (0..self.len()).for_each(|position| self.point(position, position));
        Ok(())
    }

    /// Appends a member with a new name and the value null. If the object has to grow, it makes room for `spare` more
    /// members. On failure only its capacity may have changed.
    pub(super) fn add(&mut self, name: &[u8], spare: usize, seed: u64) -> Result<()> {
        let count = self.len() + 1;
        self.0.reserve(1, spare)?;
        self.tables().names.reserve(stored_size(name), 8 * spare)?;
        let slots = self.tables().index.len();
        if (slots > 0 || count > MAX_UNINDEXED) && count > slots / 4 * 3 {
            self.reindex(count, seed.to_le_bytes())?;
        }
        let name = store(&mut self.tables().names, name);
        self.0.push(Member { value: Node::Null, name });
        self.point(count - 1, count - 1);
        Ok(())
    }

    /// Removes a member, and moves the last one into its place. O(1).
    pub(super) fn remove(&mut self, position: usize) -> Member {
        let (last, size) = (self.len() - 1, stored_size(self.name(position)));
        self.unindex(position);
        if position != last {
            self.point(last, position);
        }
        self.tables().unused = word(read(self.tables().unused) + size);
        self.0.swap(position, last);
        self.0.pop().expect("a member")
    }

    /// Reverses the latest [`Object::add`].
    pub(super) fn undo_add(&mut self) {
        self.unindex(self.len() - 1);
        let start = self.0.pop().map_or(0, |member| read(member.name));
        let names = &mut self.tables().names;
        names.remove(start, names.len());
    }

    /// Reverses the latest [`Object::remove`].
    pub(super) fn restore(&mut self, position: usize, member: Member) {
        let last = self.len();
        self.0.push(member);
        if position != last {
            self.point(position, last);
        }
        self.0.swap(position, last);
        self.point(position, position);
        let size = stored_size(self.name(position));
        self.tables().unused = word(read(self.tables().unused) - size);
    }

    /// Drops the last member of an object that will never be searched again.
    pub(super) fn discard_last(&mut self) {
        self.0.pop();
    }

    /// Gives up all spare capacity.
    pub(super) fn shrink(&mut self) {
        self.0.shrink();
        if let Some(tables) = self.0.extra_mut() {
            tables.names.shrink();
        }
    }

    /// Frees the memory of removed members once it is more than half. Amortized O(1) for each removal.
    pub(super) fn tidy(&mut self) {
        let count = self.len();
        if count == 0 {
            return *self = Object::default();
        }
        self.0.shrink_if_sparse();
        // Without memory for the smaller tables, the old ones stay.
        match self.index().filter(|index| index.len() / 8 > count).and_then(|index| index.extra().copied()) {
            Some(_) if count <= MAX_UNINDEXED => self.tables().index = Index::default(),
            Some(seed) => _ = self.reindex(count, seed),
            None => {}
        }
        let (all, unused, mut names) = (self.names().len(), read(self.tables().unused), Block::default());
        if unused > all / 2 && names.set_capacity(all - unused, false).is_ok() {
            for position in 0..count {
                self.0[position].name = store(&mut names, self.name(position));
            }
            let tables = self.tables();
            (tables.names, tables.unused) = (names, word(0));
        }
    }

    /// A copy in which all values are null.
    pub(super) fn copy_names(&self, may_use_reserve: bool) -> Result<Object> {
        let mut copy = Object::default();
        let Some(tables) = self.0.extra().filter(|_| self.len() > 0) else { return Ok(copy) };
        copy.0.set_capacity(self.len(), may_use_reserve)?;
        self.0.iter().for_each(|member| copy.0.push(Member { value: Node::Null, name: member.name }));
        let Tables { names, index, unused } = copy.tables();
        names.set_capacity(tables.names.len(), may_use_reserve)?;
        names.extend(&tables.names);
        index.set_capacity(tables.index.len(), may_use_reserve)?;
        index.extend(&tables.index);
        if let Some((seed, original)) = index.extra_mut().zip(tables.index.extra()) {
            *seed = *original;
        }
        *unused = tables.unused;
        Ok(copy)
    }

    /// The memory of the object itself, without what its values own.
    pub(super) fn heap_bytes(&self) -> usize {
        self.0.heap_bytes() + self.0.extra().map_or(0, |tables| tables.names.heap_bytes() + tables.index.heap_bytes())
    }

    pub(super) fn relocate_frame(&mut self, mover: &mut Mover) {
        self.0.relocate(mover);
        if let Some(tables) = self.0.extra_mut() {
            tables.names.relocate(mover);
            tables.index.relocate(mover);
        }
    }
}
