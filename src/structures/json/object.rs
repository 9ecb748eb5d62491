//! A JSON object: its members in insertion order, their names, and a hash index if there are many.
//!
//! ```text
//! members   value, name ID | value, name ID | …
//! index     position + 1, or 0 for a free slot      linear probing; the size is a power of two
//! ```
//!
//! Removing a member moves the last one into its place, as in RedisJSON. Its name stays until [`Object::tidy`], so a
//! removal can be undone without allocating.

use super::names::{LONG, Names, stored_size};
use super::paged::Paged;
use super::{Node, Result};
use crate::bytes::{hash_bytes, same};
use crate::memory::Mover;

/// Objects with up to this many members are searched without an index.
const MAX_UNINDEXED: usize = 64;

/// An unaligned `u32`.
type Word = [u8; 4];

/// Slots, with the seed of the hash function.
type Index = Paged<Word, [u8; 8]>;

fn read(word: Word) -> usize {
    u32::from_le_bytes(word) as usize
}

fn word(number: usize) -> Word {
    (number as u32).to_le_bytes()
}

#[derive(Default)]
pub(super) struct Member {
    value: Node,
    name: Word,
}

#[derive(Default)]
struct Tables {
    names: Names,
    index: Index,
    /// Bytes in `names` that belong to removed members.
    unused: Word,
}

impl Tables {
    /// The page of names, if a copy needs nothing else and all of it.
    fn compact_page(&self) -> Option<&[u8]> {
        self.names.only_page().filter(|_| self.index.is_empty() && read(self.unused) == 0)
    }
}

/// The members of a JSON object.
#[derive(Default)]
pub struct Object(Paged<Member, Tables>);

fn seed_of(index: &Index) -> u64 {
    index.extra().map_or(0, |&seed| u64::from_le_bytes(seed))
}

/// The first slot to try for a name.
fn home(index: &Index, name: &[u8]) -> usize {
    hash_bytes(seed_of(index), name) as usize & (index.len() - 1)
}

impl Object {
    /// The number of members.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether it has no members.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn index(&self) -> Option<&Index> {
        self.0.extra().map(|tables| &tables.index).filter(|index| !index.is_empty())
    }

    fn tables(&mut self) -> &mut Tables {
        self.0.extra_mut().expect("an object with capacity")
    }

    /// The name of the member at a position.
    #[inline(never)]
    pub fn name(&self, position: usize) -> &[u8] {
        self.name_of_id(u32::from_le_bytes(self.0.at(position).name))
    }

    /// The name and the value of the member at a position, inlined for a loop over all members.
    #[inline(always)]
    pub(super) fn member(&self, position: usize) -> (&[u8], &Node) {
        let Member { value, name } = self.0.at(position);
        (self.name_of_id(u32::from_le_bytes(*name)), value)
    }

    /// The value of the member at a position.
    pub fn value(&self, position: usize) -> &Node {
        &self.0[position].value
    }

    #[inline(always)]
    pub(super) fn value_mut(&mut self, position: usize) -> &mut Node {
        &mut self.0.at_mut(position).value
    }

    /// Identifies a member while removals change the positions. It is valid until [`Object::tidy`].
    pub(super) fn id(&self, position: usize) -> u32 {
        u32::from_le_bytes(self.0[position].name)
    }

    #[inline(always)]
    pub(super) fn name_of_id(&self, id: u32) -> &[u8] {
        self.0.extra().map_or(&[], |tables| tables.names.get(id))
    }

    /// The position of the member with this name. O(1).
    pub fn find(&self, name: &[u8]) -> Option<usize> {
        if let Some(index) = self.index() {
            return read(index[self.slot(index, name)]).checked_sub(1);
        }
        let names = &self.0.extra()?.names;
        let (members, page) =
            (self.0.first_page(), names.only_page().filter(|_| (1..LONG as usize).contains(&name.len())));
        let mut position = 0;
        while position < members.len() {
            let id = u32::from_le_bytes(members[position].name);
            // The length and the last byte rule out most names.
            let differs = match page {
                Some(page) => {
                    page[id as usize] as usize != name.len() || page[id as usize + name.len()] != name[name.len() - 1]
                }
                None => false,
            };
            if !differs && same(names.get(id), name) {
                return Some(position);
            }
            position += 1;
        }
        None
    }

    /// The slot that has this name, or the free one where it belongs.
    fn slot(&self, index: &Index, name: &[u8]) -> usize {
        let (mask, mut slot) = (index.len() - 1, home(index, name));
        while read(*index.at(slot)).checked_sub(1).is_some_and(|position| !same(self.name(position), name)) {
            slot = (slot + 1) & mask;
        }
        slot
    }

    /// Makes the index entry for the name at `position` point to `target`.
    fn point(&mut self, position: usize, target: usize) {
        if let Some(slot) = self.index().map(|index| self.slot(index, self.name(position))) {
            self.tables().index[slot] = word(target + 1);
        }
    }

    /// Adds the name at `position` to the index, which must not have it. No names need to be compared.
    fn index_new(&mut self, position: usize) {
        let Some(index) = self.index() else { return };
        let (mask, mut slot) = (index.len() - 1, home(index, self.name(position)));
        while read(*index.at(slot)) != 0 {
            slot = (slot + 1) & mask;
        }
        self.tables().index[slot] = word(position + 1);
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

    /// Enlarges the index in place, if `count` members need one and would fill more than three quarters of it.
    fn reserve_index(&mut self, count: usize, seed: u64) -> Result<()> {
        let index = &mut self.tables().index;
        if count <= MAX_UNINDEXED.max(index.len() / 4 * 3) {
            return Ok(());
        }
        let (old, slots) = (index.len(), (count + count / 3 + 1).next_power_of_two());
        index.reserve(slots - old, 0).inspect_err(|_| index.shrink())?;
        (0..old).for_each(|slot| index[slot] = word(0));
        (old..slots).for_each(|_| index.push(word(0)));
        *index.extra_mut().expect("an index with capacity") = seed.to_le_bytes();
        (0..self.len()).for_each(|position| self.index_new(position));
        Ok(())
    }

    /// Appends a member with a new name and the value null. If the object has to grow, it makes room for `spare` more
    /// members. On failure only its capacity may have changed.
    pub(super) fn add(&mut self, name: &[u8], spare: usize, seed: u64) -> Result<()> {
        let position = self.len();
        self.0.reserve(1, spare)?;
        if position >= MAX_UNINDEXED {
            self.reserve_index(position + 1, seed)?;
        }
        let name = self.tables().names.add(name, 8 * spare)?.to_le_bytes();
        self.0.push(Member { value: Node::Null, name });
        if self.index().is_some() {
            self.index_new(position);
        }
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

    /// Reverses [`Object::remove`], after all later changes have been reversed.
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

    /// Moves the members of a small object to a new one without spare capacity, if there is memory for it. This one keeps
    /// its capacity.
    pub(super) fn take_exact(&mut self) -> Option<Object> {
        let Some(tables) = self.0.extra().filter(|_| !self.is_empty()) else { return Some(Object::default()) };
        let names = Names::from_page(tables.compact_page()?).ok()?;
        let mut exact = Object(self.0.take_exact()?);
        exact.tables().names = names;
        self.tables().names.clear();
        Some(exact)
    }

    /// Frees spare capacity.
    pub(super) fn shrink(&mut self) {
        self.0.shrink();
        if let Some(tables) = self.0.extra_mut() {
            tables.names.shrink();
        }
    }

    /// Frees the memory of removed members once they take about half of the total. Amortized O(1) for each removal.
    pub(super) fn tidy(&mut self) {
        if self.0.is_sparse() {
            self.0.shrink();
        }
        let Some(tables) = self.0.extra() else { return };
        if read(tables.unused) > tables.names.heap_bytes() / 2 || tables.index.len() / 8 > self.len() {
            // Without memory for the smaller copy, the object stays as it is.
            if let Ok(mut copy) = self.copy_names() {
                (0..self.len()).for_each(|at| std::mem::swap(copy.value_mut(at), self.value_mut(at)));
                *self = copy;
            }
        }
    }

    /// A copy in which all values are null.
    pub(super) fn copy_names(&self) -> Result<Object> {
        let (mut copy, seed) = (Object::default(), self.index().map_or(0, seed_of));
        let Some(tables) = self.0.extra().filter(|_| !self.is_empty()) else { return Ok(copy) };
        copy.0.reserve(self.len(), 0)?;
        if let Some(page) = tables.compact_page() {
            copy.tables().names = Names::from_page(page)?;
            self.0.first_page().iter().for_each(|&Member { name, .. }| copy.0.push(Member { value: Node::Null, name }));
        } else {
            copy.reserve_index(self.len(), seed)?;
            (0..self.len()).try_for_each(|position| copy.add(self.name(position), self.len().min(512), seed))?;
            copy.shrink();
        }
        Ok(copy)
    }

    /// The heap bytes of the object itself, excluding memory that its values own. O(1).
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
