//! Moves reference-counted values during heap compaction, which relocates allocations to close the gaps between them.
//!
//! Each owner has its own pointer to such a value. The first owner that is visited copies the value and records the
//! copy here. The others are then pointed to the same copy, so the value stays shared and its old allocation is freed.

use super::{Mover, sparing};
use std::rc::Rc;

/// The bytes that an `Rc` allocates before its value, for its two counts.
const COUNTS: usize = 2 * size_of::<usize>();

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
        let block = Rc::as_ptr(shared).cast::<u8>().wrapping_sub(COUNTS);
        if sparing(|| self.0.try_reserve(1)).is_ok() && mover.wants(block, COUNTS + size_of_val::<T>(shared)) {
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
