//! The edits of the stream at a key, and the reads that precede changes to its consumer groups.
//!
//! The caller reports each change to the keyspace.

mod trim;

use super::effect;
use super::room::{Room, list_arguments};
use crate::keyspace::{Keys, ValueRef};
use crate::memory::Need;
use crate::resp::Fault;
use crate::structures::order::sort_by_key;
use crate::structures::parts::{ForKey, Pin, Read};
use crate::structures::stream::{Group, Log, Order, Stream, StreamId};
use std::ops::RangeInclusive;
pub use trim::{Policy, Trimmed, Trimming};

/// Unfolds the parts of a stream that `in_way` names.
#[inline(always)]
fn unfold(keys: &mut Keys, key: &[u8], in_way: impl Fn(&Stream) -> Read<Option<usize>>) -> Result<(), Fault> {
    effect::unfold(keys, key, |value| if let ValueRef::Stream(stream) = value { in_way(stream) } else { Ok(None) })
}

/// Appends an entry, and then trims the stream, which is created if it is missing. Returns `None`, without having done either,
/// if the entry is too large.
#[inline(always)]
pub fn append<'f>(
    keys: &mut Keys,
    key: &[u8],
    id: StreamId,
    fields: impl ExactSizeIterator<Item = (&'f [u8], &'f [u8])> + Clone,
    trimming: &Trimming,
) -> Result<Option<Trimmed>, Fault> {
    let limits = keys.space().limits.stream;
    unfold(keys, key, |stream| match stream.log.part_in_way_of_append(limits) {
        None => trimming.part_in_way(stream, 1),
        last => Ok(last),
    })?;
    let stream = keys.stream_or_new(key)?;
    if !stream.log.append(limits, id, fields) {
        return Ok(None);
    }
    Ok(Some(trimming.apply(stream)))
}

/// Trims a stream. Returns `None` if the key is missing.
pub fn trim(keys: &mut Keys, key: &[u8], trimming: &Trimming) -> Result<Option<Trimmed>, Fault> {
    unfold(keys, key, |stream| trimming.part_in_way(stream, 0))?;
    Ok(keys.stream_mut(key)?.map(|stream| trimming.apply(stream)))
}

/// Opens a stream's log for a write that depends on its last live entry. A replay of that write reads nothing.
pub fn open_end<'k>(keys: &'k mut Keys, key: &[u8]) -> Result<Option<&'k mut Log>, Fault> {
    unfold(keys, key, |stream| Ok(stream.log.last_part()))?;
    Ok(keys.stream_mut(key)?.map(|stream| &mut stream.log))
}

/// Checks the IDs that a write names. A replay takes every ID in a part for an entry, so that it reads nothing.
#[derive(Clone, Copy)]
pub struct Lookup {
    is_trusted: bool,
    will_be_trusted: bool,
}

impl Lookup {
    /// The lookup for the running command.
    #[inline(always)]
    pub fn new(keys: &Keys) -> Self {
        Lookup { is_trusted: keys.trusts_ids(), will_be_trusted: keys.may_have_parts() && keys.records_effects() }
    }

    /// Whether `log` has a live entry with this ID.
    #[inline(always)]
    pub fn contains(self, log: &Log, id: StreamId) -> Read<bool> {
        log.contains(id, self.is_trusted)
    }

    /// Whether the command's effect must leave out the IDs that were not found.
    #[inline(always)]
    pub fn must_log_only_found(self) -> bool {
        self.will_be_trusted
    }
}

/// The deletion of some entries.
pub struct Deletion {
    /// For a stream in parts, which cannot tell this without a read: the entries that existed, each with whether it still does.
    found: Option<Vec<(StreamId, bool)>>,
}

impl Deletion {
    /// Prepares the deletion of any of `ids`.
    pub fn prepare(keys: &mut Keys, room: &mut dyn Room, key: &[u8], ids: &[StreamId]) -> Result<Self, Fault> {
        let lookup = Lookup::new(keys);
        let value = keys.may_have_parts().then(|| keys.held(key)).flatten();
        let Some(ValueRef::Stream(Stream { log, .. })) = value.filter(|value| value.has_parts()) else {
            return Ok(Deletion { found: None });
        };
        // In order, so that each leaf is read once.
        let mut sorted = list_arguments(ids.iter().map(|&id| Ok((id, true))))?;
        sort_by_key(&mut sorted, |&(id, _)| id);
        sorted.dedup();
        let mut result = Ok(());
        sorted.retain(|&(id, _)| {
            result.is_ok() && lookup.contains(log, id).map_err(|error| result = Err(error)) == Ok(true)
        });
        result.for_key(key)?;
        // Each becomes a tombstone, in a list that doubles.
        room.reserve(Need::default().blocks(2 * size_of_val(&sorted[..]), 0))?;
        let is_deleted = |id| sorted.binary_search(&(id, true)).is_ok();
        unfold(keys, key, |stream| Ok(stream.log.part_in_way_of_deletion(&is_deleted)))?;
        Ok(Deletion { found: Some(sorted) })
    }

    /// Deletes one of the prepared entries, and returns whether it existed.
    pub fn commit(&mut self, log: &mut Log, id: StreamId) -> bool {
        if let Some(entries) = &mut self.found {
            let Ok(at) = entries.binary_search(&(id, true)) else { return false };
            entries[at].1 = false;
        }
        log.delete(id)
    }
}

/// While this lives, a read of entries that has succeeded once cannot fail. A command that reads while it changes a consumer
/// group prepares that change by making the same reads first.
pub struct RepeatableReads {
    _pin: Option<Pin>,
}

impl RepeatableReads {
    /// A command may hold only one.
    #[inline(always)]
    pub fn begin(keys: &Keys) -> Self {
        RepeatableReads { _pin: keys.pin_parts() }
    }
}

/// The IDs that a group has yet to deliver.
pub fn undelivered(group: &Group) -> RangeInclusive<StreamId> {
    group.last.next().unwrap_or(StreamId::MAX)..=StreamId::MAX
}

/// Makes the [`RepeatableReads`] that a delivery of `max_count` entries needs besides those entries: the last entry, and the
/// entries that it reaches because the command `repeats` the stream. With `claims`, those include the pending entries.
#[inline(always)]
pub fn read_ahead(
    log: &Log,
    group: &Group,
    max_count: usize,
    claims: bool,
    repeats: impl FnOnce() -> usize,
) -> Read<()> {
    if log.has_parts() {
        return read_parts_ahead(log, group, max_count, claims, repeats());
    }
    Ok(())
}

fn read_parts_ahead(log: &Log, group: &Group, max_count: usize, claims: bool, repeats: usize) -> Read<()> {
    log.last_live()?;
    if repeats > 0 {
        let mut result = Ok(true);
        log.visit(undelivered(group), Order::OldestFirst, max_count.saturating_mul(repeats + 1), &mut |entry| {
            if result.is_ok() {
                result = log.with_entry(entry.id, &mut |_| {});
            }
        })?;
        result?;
        for (id, _) in group.pending_from(StreamId::MIN).filter(|_| claims) {
            log.with_entry(id, &mut |_| {})?;
        }
    }
    Ok(())
}
