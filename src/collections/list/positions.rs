//! LREM and LINSERT on a list in parts. They search the list, so the log gets the positions that they have found instead of
//! the command. `collections::effect` has the records.

use super::keys::{fill, note_removed, unfold};
use crate::collections::copies::reserve_whole;
use crate::collections::effect::{INSERT, REMOVE, log_resolved, reserve_record};
use crate::collections::room::Room;
use crate::keyspace::{Class, Keys, ValueRef};
use crate::memory::{Need, grow_buffer};
use crate::resp::Fault;
use crate::structures::list::{End, List};
use crate::structures::listpack::Needle;
use crate::structures::parts::{Read, put_number, take_number};
use crate::structures::stream::StreamId;

/// The most bytes of an encoded number.
const NUMBER_BYTES: usize = 10;

/// The memory of a tombstone, in a list that doubles and is copied while it is merged.
const TOMBSTONE_BYTES: usize = 4 * size_of::<StreamId>();

/// The record for removing up to `limit` (0: all) elements, starting at an end. `None` if there is no memory for it.
pub(super) fn find(list: &List, element: &[u8], limit: usize, from: End) -> Read<Option<Vec<u8>>> {
    let needle = Needle::new(element);
    let mut left = if limit == 0 { usize::MAX } else { limit };
    let mut index = 0;
    // Positions ascend, so a search from the back only finds out where to begin.
    if from == End::Back && limit > 0 {
        let mut position = list.len();
        let mut found = 0;
        list.visit(position - 1, End::Back, |item| {
            position -= 1;
            if item.matches(&needle) {
                index = position;
                found += 1;
            }
            found < limit
        })?;
        left = found;
    }
    let mut record = Some(vec![REMOVE]);
    let mut previous = 0;
    if left > 0 {
        list.visit(index, End::Front, |item| {
            if item.matches(&needle) {
                record.take_if(|record| !grow_buffer(record, NUMBER_BYTES));
                record.iter_mut().for_each(|record| put_number(record, (index - previous) as u64));
                previous = index;
                left -= 1;
            }
            index += 1;
            left > 0 && record.is_some()
        })?;
    }
    Ok(record)
}

fn decode(mut gaps: &[u8]) -> impl Iterator<Item = u64> + Clone + '_ {
    std::iter::from_fn(move || take_number(&mut gaps)).scan(0u64, |position, gap| {
        *position = position.saturating_add(gap);
        Some(*position)
    })
}

/// Applies the result of [`find`], and returns the number of removed elements.
pub(super) fn remove_and_log(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    record: Vec<u8>,
) -> Result<usize, Fault> {
    reserve_record(room, key, record.len())?;
    let count = remove_at(keys, room, key, &record[1..])?;
    if count > 0 {
        log_resolved(keys, key, record.into());
    }
    Ok(count)
}

/// Repeats [`remove_and_log`].
pub(in crate::collections) fn replay_removal(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    gaps: &[u8],
) -> Result<(), Fault> {
    let count = remove_at(keys, room, key, gaps)?;
    if count > 0 {
        note_removed(keys, key, "lrem", count);
    }
    Ok(())
}

/// Removes the elements at the positions of a record, and returns their number.
fn remove_at(keys: &mut Keys, room: &mut dyn Room, key: &[u8], gaps: &[u8]) -> Result<usize, Fault> {
    let count = decode(gaps).count();
    let stored = keys.held(key).map_or(0, ValueRef::part_bytes);
    if count == 0 {
        return Ok(0);
    }
    if count as u64 * TOMBSTONE_BYTES as u64 > stored {
        // The elements themselves take less memory than their tombstones would.
        reserve_whole(keys, room, key)?;
        unfold(keys, key, |list| Some(list.root()?.parts().next()?.0))?;
    } else {
        room.reserve(Need::default().blocks(count * TOMBSTONE_BYTES, 0).piece(count * TOMBSTONE_BYTES / 4))?;
    }
    let list = keys.list_mut(key)?.ok_or(Fault::NoSuchKey)?;
    list.remove_positions(&mut decode(gaps));
    Ok(count)
}

/// Inserts an element, and returns the new length.
pub(super) fn insert_and_log(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    index: usize,
    element: &[u8],
) -> Result<usize, Fault> {
    reserve_record(room, key, 1 + NUMBER_BYTES + element.len())?;
    let mut record = Vec::with_capacity(1 + NUMBER_BYTES + element.len());
    record.push(INSERT);
    put_number(&mut record, index as u64);
    record.extend_from_slice(element);
    let length = insert_at(keys, key, index, element)?;
    log_resolved(keys, key, record.into());
    Ok(length)
}

/// Repeats [`insert_and_log`].
pub(in crate::collections) fn replay_insert(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    mut record: &[u8],
) -> Result<(), Fault> {
    let index = take_number(&mut record).and_then(|index| usize::try_from(index).ok()).ok_or(Fault::Syntax)?;
    room.reserve(Need::default().piece(record.len()))?;
    insert_at(keys, key, index, record)?;
    keys.modified(key, Class::LIST, "linsert");
    Ok(())
}

fn insert_at(keys: &mut Keys, key: &[u8], index: usize, element: &[u8]) -> Result<usize, Fault> {
    unfold(keys, key, |list| list.part_at(index))?;
    let fill = fill(keys);
    let list = keys.list_mut(key)?.ok_or(Fault::NoSuchKey)?;
    list.make_room(element.len(), 1, fill);
    list.insert(index, element, fill);
    Ok(list.len())
}
