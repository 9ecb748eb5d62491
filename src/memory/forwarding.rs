//! Moves reference-counted values during heap compaction, which relocates allocations to close the gaps between them.
//!
//! Each owner has its own pointer to such a value. The first owner that is visited copies the value and records the
//! copy here. The others are then pointed to the same copy, so the value stays shared and its old allocation is freed.

use super::{Mover, Relocate, sparing};
use std::rc::Rc;

/// The bytes that an `Rc` allocates before its value, for its two counts.
const COUNTS: usize = 2 * size_of::<usize>();

/// The address and the size of the allocation of a shared value.
fn block_of<T: ?Sized>(shared: &Rc<T>) -> (*const u8, usize) {
    (Rc::as_ptr(shared).cast::<u8>().wrapping_sub(COUNTS), COUNTS + size_of_val::<T>(shared))
}

/// Moves a list, and those of its values that have no other owner, with their blocks. This copies no value, so it needs
/// no [`Forwarding`].
pub fn relocate_unshared<T: Relocate>(list: &mut Vec<Rc<T>>, mover: &mut Mover) {
    mover.vector(list);
    for at in 0..list.len() {
        let Some(value) = Rc::get_mut(&mut list[at]) else { continue };
        value.relocate(mover);
        let (block, bytes) = block_of(&list[at]);
        if mover.wants(block, bytes) {
            let moved = Rc::try_unwrap(list.remove(at)).map_or_else(|shared| shared, Rc::new);
            list.insert(at, moved);
        }
    }
}

/// The shared values that one compaction pass has moved, as pairs of the old value and its copy.
pub struct Forwarding<T: ?Sized>(Vec<(Rc<T>, Rc<T>)>);

impl<T: ?Sized> Default for Forwarding<T> {
    fn default() -> Self {
        Forwarding(Vec::new())
    }
}

impl<T: ?Sized> Forwarding<T> {
    /// Points an owner to the value's copy if the value has moved, and returns whether it has.
    pub fn follow(&self, shared: &mut Rc<T>) -> bool {
        let moved = self.0.iter().find(|(old, _)| Rc::ptr_eq(old, shared));
        moved.map(|(_, new)| *shared = new.clone()).is_some()
    }

    /// Replaces the value with the result of `copy` if the compaction has to move it. Its other owners must then call
    /// [`Forwarding::follow`].
    pub fn relocate(&mut self, shared: &mut Rc<T>, mover: &mut Mover, copy: impl FnOnce(&Rc<T>) -> Rc<T>) {
        let (block, bytes) = block_of(shared);
        if sparing(|| self.0.try_reserve(1)).is_ok() && mover.wants(block, bytes) {
            let new = copy(shared);
            self.0.push((std::mem::replace(shared, new.clone()), new));
        }
    }
}

impl Forwarding<[u8]> {
    /// Visits one owner of a string.
    pub fn bytes(&mut self, shared: &mut Rc<[u8]>, mover: &mut Mover) {
        if !self.follow(shared) {
            self.relocate(shared, mover, |old| Rc::from(&**old));
        }
    }
}
