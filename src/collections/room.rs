//! The checks for memory that a command makes while it runs.

use super::size::Size;
use crate::memory::{Need, UNCHECKED, note_shortage, promise, promised, room_for};
use crate::resp::Fault;

/// Lets a command check for memory that it would otherwise allocate without being able to fail.
pub trait Room {
    /// Succeeds if the command can allocate all of `need`. Otherwise the command must return the error without having
    /// changed anything. The engine then makes room and runs it again, if that is possible.
    fn reserve(&mut self, need: &Need) -> Result<(), Fault>;

    /// After running out of memory, reports what the command would have reserved later, so that the engine frees enough
    /// for both.
    fn expect(&self, _need: &Need) {}

    /// The bytes that the engine uses, or 0 if that is not known.
    fn used(&self) -> usize {
        0
    }

    /// The most bytes that the engine may use.
    fn limit(&self) -> usize {
        usize::MAX
    }

    /// Adds to a [`Need`] the memory for effects of this size, which the command records with [`crate::keyspace::Keys::effect`].
    fn add_effects(&self, _need: &mut Need, _size: Size) {}
}

/// The [`Room`] of a command that runs outside the engine's admission, and records no effects.
pub struct PlainRoom;

impl Room for PlainRoom {
    fn reserve(&mut self, need: &Need) -> Result<(), Fault> {
        if need.fits() {
            return Ok(());
        }
        note_shortage(need.clone(), 0);
        Err(Fault::NO_MEMORY)
    }
}

/// Checks for memory that the command will fill from parts. Each read checks again, so it must not leave this much free as well.
pub(super) fn reserve_for_reads(room: &mut dyn Room, need: &Need) -> Result<(), Fault> {
    let before = promised();
    room.reserve(need).inspect(|()| promise(before))
}

/// An empty vector for `count` parsed arguments. Growing one by doubling would take more memory than admission
/// reserved.
pub fn argument_list<T>(count: usize) -> Result<Vec<T>, Fault> {
    match count * size_of::<T>() <= UNCHECKED / 4 {
        true => Ok(Vec::with_capacity(count)),
        false => room_for(count).ok_or(Fault::NO_MEMORY),
    }
}

/// Collects parsed arguments into an [`argument_list`], up to the first error.
pub fn list_arguments<T>(items: impl Iterator<Item = Result<T, Fault>>) -> Result<Vec<T>, Fault> {
    let mut list = argument_list(items.size_hint().1.unwrap_or(0))?;
    for item in items {
        list.push(item?);
    }
    Ok(list)
}
