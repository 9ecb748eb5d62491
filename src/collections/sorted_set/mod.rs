//! The edits of the sorted set at a key, and the replies that consist of its members.
//!
//! The caller reports each change to the keyspace, and deletes a key whose set has become empty.

mod edits;
mod replies;
mod results;

use super::room::Room;
use crate::keyspace::Keys;
use crate::resp::Fault;
use crate::structures::sorted_set::{SortedSet, Span};
pub(super) use edits::replay;
use edits::{Edit, change_members};
pub use replies::{write_distinct, write_random, write_repeating, write_span};
pub use results::{SCORE_TEXT, Storing, need_to_store, record_stored};

/// Adds or updates `members`. Returns false, without calling `apply`, if the key is missing.
///
/// `apply` makes the changes in a set that has at least those of `members` that exist, and returns whether there were any. It
/// must not fail after its first change. The set's encoding first makes room for `expected` new members.
#[inline(always)]
pub fn update<'m>(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    members: impl Iterator<Item = &'m [u8]> + Clone,
    expected: usize,
    apply: &mut impl FnMut(&mut SortedSet) -> Result<bool, Fault>,
) -> Result<bool, Fault> {
    let limits = keys.space().limits.sorted_set;
    let Some(set) = keys.sorted_set_mut(key)? else { return Ok(false) };
    if set.has_parts() {
        change_members(keys, room, key, members, Edit::Add(apply))?;
    } else {
        set.prepare(expected, &limits);
        apply(set)?;
    }
    Ok(true)
}

/// Removes members, and returns the number that existed.
#[inline(always)]
pub fn remove<'m>(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    members: impl Iterator<Item = &'m [u8]> + Clone,
) -> Result<usize, Fault> {
    let Some(set) = keys.sorted_set_mut(key)? else { return Ok(0) };
    let remove_from = |set: &mut SortedSet| members.clone().filter(|member| set.remove(member).is_some()).count();
    if !set.has_parts() {
        return Ok(remove_from(set));
    }
    let mut removed = 0;
    let apply = &mut |set: &mut SortedSet| {
        removed = remove_from(set);
        Ok(removed > 0)
    };
    change_members(keys, room, key, members.clone(), Edit::Remove(apply))?;
    Ok(removed)
}

/// Removes the span of ranks that `select` returns, and returns the number of its members.
#[inline(always)]
pub fn remove_span(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    select: impl FnOnce(&SortedSet) -> Result<Span, Fault>,
) -> Result<usize, Fault> {
    let Some(set) = keys.sorted_set_mut(key)? else { return Ok(0) };
    let span = select(set)?;
    if set.has_parts() {
        edits::remove_span(keys, room, key, span)?;
    } else {
        set.remove_span(span);
        if set.has_dead() {
            keys.purge_later(key);
        }
    }
    Ok(span.count)
}

/// Removes up to `count` members with the lowest scores, or the highest with `reverse`. Returns their number, or `None` if the
/// key is missing. `write` first gets the set and that number, for the reply.
#[inline(always)]
pub fn pop(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    count: usize,
    reverse: bool,
    write: impl FnOnce(&SortedSet, usize) -> Result<(), Fault>,
) -> Result<Option<usize>, Fault> {
    let Some(set) = keys.sorted_set_mut(key)? else { return Ok(None) };
    let count = count.min(set.len());
    write(set, count)?;
    if set.has_parts() {
        let start = if reverse { set.len() - count } else { 0 };
        edits::remove_span(keys, room, key, Span { start, count })?;
    } else {
        (0..count).for_each(|_| _ = set.take(0, reverse, |_, _| {}));
    }
    Ok(Some(count))
}
