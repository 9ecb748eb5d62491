//! The edits of the list at a key, and the replies that consist of its elements.
//!
//! The caller reports each change to the keyspace, and follows a removal with [`note_removed`].

mod keys;
mod positions;

use super::room::Room;
use crate::keyspace::Keys;
use crate::resp::{Fault, Reply};
use crate::structures::list::{End, Fill, List};
use crate::structures::parts::{ForKey, Read};
pub use keys::note_removed;
use keys::{fill, unfold};
pub(super) use positions::{replay_insert, replay_removal};

/// The most elements of a list. Only one in parts can get there.
const MAX_LENGTH: u64 = i32::MAX as u64;

/// Writes elements from `index` on, in the direction away from an end. Parts are not read for a reply that is of no use.
#[inline(always)]
pub fn write_elements(
    reply: &mut Reply,
    key: &[u8],
    list: &List,
    (index, from, count): (usize, End, usize),
) -> Result<(), Fault> {
    if list.has_parts() {
        return write_from_parts(reply, list, (index, from, count)).for_key(key);
    }
    for item in list.iter_from(index, from).take(count) {
        reply.bulk(item.bytes(&mut [0; 20]));
    }
    Ok(())
}

#[inline(never)]
fn write_from_parts(reply: &mut Reply, list: &List, (index, from, mut count): (usize, End, usize)) -> Read<()> {
    if count == 0 || reply.is_unread() {
        return Ok(());
    }
    list.visit(index, from, |item| {
        reply.bulk(item.bytes(&mut [0; 20]));
        count -= 1;
        count > 0 && !reply.is_hopeless()
    })
}

/// The index of the element at an end of a list that is not empty.
#[inline(always)]
fn index_at(list: &List, end: End) -> usize {
    if end == End::Front { 0 } else { list.len() - 1 }
}

/// Fails if `count` more elements would exceed [`MAX_LENGTH`].
#[inline(always)]
fn check_growth(list: &List, count: usize) -> Result<(), Fault> {
    if list.has_parts() && list.len() as u64 + count as u64 > MAX_LENGTH {
        return Err(Fault::Text("ERR the list would exceed 2147483647 elements"));
    }
    Ok(())
}

/// Adds elements at an end, and returns the new length. A missing list is created if `creates`, and otherwise gives `None`.
#[inline(always)]
pub fn push<'e>(
    keys: &mut Keys,
    key: &[u8],
    end: End,
    elements: impl ExactSizeIterator<Item = &'e [u8]> + Clone,
    creates: bool,
) -> Result<Option<usize>, Fault> {
    let fill = fill(keys);
    let list = if creates { Some(keys.list_or_new(key)?) } else { keys.list_mut(key)? };
    let Some(list) = list else { return Ok(None) };
    let count = elements.len();
    check_growth(list, count)?;
    list.make_room(elements.clone().map(<[u8]>::len).sum(), count, fill);
    for element in elements {
        list.push(end, element, fill);
    }
    Ok(Some(list.len()))
}

/// Unfolds the parts that are in the way of popping `count` elements.
#[inline(always)]
fn unfold_for_pop(keys: &mut Keys, key: &[u8], end: End, count: usize) -> Result<(), Fault> {
    unfold(keys, key, |list| {
        let left = list.len().saturating_sub(count);
        list.part_in_way_of_trim(if end == End::Front { list.len() - left..list.len() } else { 0..left })
    })
}

/// The removal of the element at an end, which the command returns.
pub struct Pop<'l> {
    list: &'l mut List,
    key: &'l [u8],
    end: End,
    fill: Fill,
}

impl<'l> Pop<'l> {
    /// Returns `None` if the key is missing.
    #[inline(always)]
    pub fn prepare(keys: &'l mut Keys, key: &'l [u8], end: End) -> Result<Option<Self>, Fault> {
        unfold_for_pop(keys, key, end, 1)?;
        let fill = fill(keys);
        Ok(keys.list_mut(key)?.map(|list| Pop { list, key, end, fill }))
    }

    /// Writes the element. Fails if the reply is incomplete.
    #[inline(always)]
    pub fn write(&self, reply: &mut Reply) -> Result<(), Fault> {
        if self.list.has_parts() {
            write_from_parts(reply, self.list, (index_at(self.list, self.end), self.end, 1)).for_key(self.key)?;
        } else {
            reply.bulk(self.list.peek(self.end).expect("a list that is a value has elements").bytes(&mut [0; 20]));
        }
        reply.check()
    }

    /// Removes the element, and returns whether any are left. If so, the list has its final encoding already, so the caller
    /// can spare the lookups of [`note_removed`].
    #[inline(always)]
    pub fn commit(self) -> bool {
        self.list.discard(self.end);
        let has_elements = !self.list.is_empty();
        if has_elements {
            self.list.shrink(self.fill);
        }
        has_elements
    }
}

/// The removal of several elements at an end, which the command returns.
pub struct PopMany<'l> {
    list: &'l mut List,
    key: &'l [u8],
    end: End,
    count: usize,
}

impl<'l> PopMany<'l> {
    /// Prepares the removal of up to `count` elements. Returns `None` if the key is missing.
    pub fn prepare(keys: &'l mut Keys, key: &'l [u8], end: End, count: usize) -> Result<Option<Self>, Fault> {
        unfold_for_pop(keys, key, end, count)?;
        Ok(keys.list_mut(key)?.map(|list| PopMany { count: count.min(list.len()), list, key, end }))
    }

    /// Writes the elements as an array. Fails if the reply is incomplete.
    pub fn write(&self, reply: &mut Reply) -> Result<(), Fault> {
        reply.array(self.count);
        write_elements(reply, self.key, self.list, (index_at(self.list, self.end), self.end, self.count))?;
        reply.check()
    }

    /// Removes the elements, and returns their number.
    pub fn commit(self) -> usize {
        let index = if self.end == End::Front { 0 } else { self.list.len() - self.count };
        self.list.remove_range(index, self.count);
        self.count
    }
}

/// The removal of the element at an end, for moving it. Like [`Put`], it leaves the keys free until its commit, so that a
/// command can prepare both, even on one list.
pub struct Take<'k> {
    key: &'k [u8],
    end: End,
    /// The length of the element.
    pub bytes: usize,
}

impl<'k> Take<'k> {
    /// Returns `None` if the key is missing.
    #[inline(always)]
    pub fn prepare(keys: &mut Keys, key: &'k [u8], end: End) -> Result<Option<Self>, Fault> {
        // A replay needs the element too.
        unfold(keys, key, |list| list.part_at(index_at(list, end)))?;
        unfold_for_pop(keys, key, end, 1)?;
        let element = keys.list_mut(key)?.and_then(|list| list.peek(end));
        Ok(element.map(|element| Take { key, end, bytes: element.len() }))
    }

    /// Removes the element, and returns it.
    #[inline(always)]
    pub fn commit(self, keys: &mut Keys) -> Vec<u8> {
        let list = keys.list_mut(self.key).ok().flatten();
        list.and_then(|list| list.pop(self.end)).expect("the list is prepared")
    }
}

/// The addition of a moved element at an end of a list, which is created if it is missing.
pub struct Put<'k> {
    key: &'k [u8],
    end: End,
}

impl<'k> Put<'k> {
    /// Fails if the key has another type, or its list is full.
    #[inline(always)]
    pub fn prepare(keys: &mut Keys, key: &'k [u8], end: End) -> Result<Self, Fault> {
        if let Some(list) = keys.list_mut(key)? {
            check_growth(list, 1)?;
        }
        Ok(Put { key, end })
    }

    /// Adds the element. The caller must have reserved its memory.
    #[inline(always)]
    pub fn commit(self, keys: &mut Keys, element: &[u8]) {
        let fill = fill(keys);
        let Ok(list) = keys.list_or_new(self.key) else { unreachable!("the list is prepared") };
        list.make_room(element.len(), 1, fill);
        list.push(self.end, element, fill);
    }
}

/// Replaces the element at the index that `locate` returns. `None` stands for an index that is out of range.
#[inline(always)]
pub fn set(
    keys: &mut Keys,
    key: &[u8],
    element: &[u8],
    locate: impl FnOnce(&List) -> Result<Option<usize>, Fault>,
) -> Result<(), Fault> {
    let fill = fill(keys);
    let mut list = keys.list_mut(key)?.ok_or(Fault::NoSuchKey)?;
    let index = locate(list)?;
    if list.has_parts() {
        unfold(keys, key, |list| list.part_at(index?))?;
        list = keys.list_mut(key)?.ok_or(Fault::NoSuchKey)?;
    }
    // Redis converts the encoding before it checks the index, which is visible in OBJECT ENCODING.
    list.make_room(element.len(), 1, fill);
    list.set(index.ok_or(Fault::IndexOutOfRange)?, element, fill);
    list.shrink(fill);
    Ok(())
}

/// Keeps the elements whose first index and number `kept` returns for the list's length. Returns the number of removed
/// elements, or `None` if the key is missing.
#[inline(always)]
pub fn trim(keys: &mut Keys, key: &[u8], kept: impl Fn(usize) -> (usize, usize)) -> Result<Option<usize>, Fault> {
    unfold(keys, key, |list| {
        let (index, count) = kept(list.len());
        list.part_in_way_of_trim(index..index + count)
    })?;
    let Some(list) = keys.list_mut(key)? else { return Ok(None) };
    let before = list.len();
    let (index, count) = kept(before);
    list.trim(index, count);
    Ok(Some(before - count))
}

/// Removes up to `limit` (0: all) elements that equal `element`, starting at an end. Returns their number.
#[inline(always)]
pub fn remove(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    element: &[u8],
    limit: usize,
    from: End,
) -> Result<usize, Fault> {
    let Some(list) = keys.list_mut(key)? else { return Ok(0) };
    if !list.has_parts() {
        return Ok(list.remove(element, limit, from));
    }
    let record = positions::find(list, element, limit, from).for_key(key)?.ok_or(Fault::NO_MEMORY)?;
    positions::remove_and_log(keys, room, key, record)
}

/// The result of [`insert`].
pub enum Insertion {
    /// The key is missing.
    NoList,
    /// The caller has found no index.
    NoIndex,
    /// The list has this new length.
    Length(usize),
}

/// Inserts an element at the index that `locate` returns, if any. With `is_dry_run`, `locate` must fail instead of returning one.
#[inline(always)]
pub fn insert(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    element: &[u8],
    is_dry_run: bool,
    locate: impl FnOnce(&List) -> Result<Option<usize>, Fault>,
) -> Result<Insertion, Fault> {
    let fill = fill(keys);
    let Some(list) = keys.list_mut(key)? else { return Ok(Insertion::NoList) };
    // Redis converts the encoding before it searches for the pivot, which is visible in OBJECT ENCODING.
    if !is_dry_run {
        list.make_room(element.len(), 1, fill);
    }
    let Some(index) = locate(list)? else { return Ok(Insertion::NoIndex) };
    debug_assert!(!is_dry_run, "a dry run changes nothing");
    if list.has_parts() {
        return positions::insert_and_log(keys, room, key, index, element).map(Insertion::Length);
    }
    list.insert(index, element, fill);
    Ok(Insertion::Length(list.len()))
}
