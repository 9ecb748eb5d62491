//! LREM and LINSERT on a list in parts. They search the list, so the log gets the positions that they have found instead of
//! the command. `commands::parts` has the records.

use super::{fill, removed, unfold};
use crate::commands::Context;
use crate::commands::parts::{INSERT, REMOVE, log_resolved, reserve_record, reserve_whole};
use crate::keyspace::{Class, ValueRef};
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
pub(super) fn remove_and_log(ctx: &mut Context, key: &[u8], record: Vec<u8>) -> Result<usize, Fault> {
    reserve_record(ctx, key, record.len())?;
    let count = remove_at(ctx, key, &record[1..])?;
    if count > 0 {
        log_resolved(ctx, key, record.into());
    }
    Ok(count)
}

/// Removes the elements at the positions of a record, and returns their number.
pub(in crate::commands) fn remove_at(ctx: &mut Context, key: &[u8], gaps: &[u8]) -> Result<usize, Fault> {
    let count = decode(gaps).count();
    let stored = ctx.keys.held(key).map_or(0, ValueRef::part_bytes);
    if count == 0 {
        return Ok(0);
    }
    if count as u64 * TOMBSTONE_BYTES as u64 > stored {
        // The elements themselves take less memory than their tombstones would.
        reserve_whole(ctx, key)?;
        unfold(ctx, key, |list| Some(list.root()?.parts().next()?.0))?;
    } else {
        ctx.room.reserve(Need::default().blocks(count * TOMBSTONE_BYTES, 0).piece(count * TOMBSTONE_BYTES / 4))?;
    }
    let list = ctx.keys.list_mut(key)?.ok_or(Fault::NoSuchKey)?;
    list.remove_positions(&mut decode(gaps));
    removed(ctx, key, "lrem", count);
    Ok(count)
}

/// Inserts an element, and returns the new length.
pub(super) fn insert_and_log(ctx: &mut Context, key: &[u8], index: usize, element: &[u8]) -> Result<usize, Fault> {
    reserve_record(ctx, key, 1 + NUMBER_BYTES + element.len())?;
    let mut record = Vec::with_capacity(1 + NUMBER_BYTES + element.len());
    record.push(INSERT);
    put_number(&mut record, index as u64);
    record.extend_from_slice(element);
    let length = insert_at(ctx, key, index, element)?;
    log_resolved(ctx, key, record.into());
    Ok(length)
}

/// Repeats [`insert_and_log`].
pub(in crate::commands) fn replay_insert(ctx: &mut Context, key: &[u8], mut record: &[u8]) -> Result<(), Fault> {
    let index = take_number(&mut record).and_then(|index| usize::try_from(index).ok()).ok_or(Fault::Syntax)?;
    ctx.room.reserve(Need::default().piece(record.len()))?;
    insert_at(ctx, key, index, record).map(drop)
}

fn insert_at(ctx: &mut Context, key: &[u8], index: usize, element: &[u8]) -> Result<usize, Fault> {
    unfold(ctx, key, |list| list.part_at(index))?;
    let fill = fill(ctx);
    let list = ctx.keys.list_mut(key)?.ok_or(Fault::NoSuchKey)?;
    list.make_room(element.len(), 1, fill);
    list.insert(index, element, fill);
    let length = list.len();
    ctx.keys.modified(key, Class::LIST, "linsert");
    Ok(length)
}
