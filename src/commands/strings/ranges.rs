//! Commands on parts of a string: APPEND, SETRANGE, GETRANGE and STRLEN. A string that grows gets spare capacity.

use super::{Context, Handled, Outcome};
use crate::bytes::number::I64_TEXT;
use crate::bytes::vector::pad_with_zeros;
use crate::commands::{Room, int};
use crate::keyspace::{Class, Expiry, Str, StrRef, Value};
use crate::memory::{Need, RESERVE, bytes_in_blocks_from, missed, note_shortage, sparing};
use crate::resp::{Args, Fault};

/// A growing string gets spare capacity equal to its length, up to this many bytes.
const MAX_DOUBLED: usize = 32 << 10;

/// A long string gets this fraction instead. Spare capacity displaces data, so it stays within the memory rule's slack.
const SPARE_SHARE: usize = 16;

/// Strings up to this size can always be copied within the memory that writes leave free.
const ALWAYS_GROWS: usize = RESERVE / 2;

/// Memory that a replay cannot use for a string: the engine's own, and the buffers for reading the log.
const REPLAY_OVERHEAD: usize = 8 * RESERVE;

/// The free memory needed to replay the growth of a string from this `capacity` to `length`, from a log or on a
/// replica.
///
/// The heap layout differs during a replay, so the string may be unable to grow in place. If twice its size is free, a
/// copy fits before or after it, wherever it is. Little more than the copy is enough if the string takes less than a
/// third of the heap, and compaction can move all other blocks.
fn room_for_replay(length: usize, capacity: usize, limit: usize) -> usize {
    let twice = length.saturating_mul(2);
    if length > (limit - limit / 32).saturating_sub(REPLAY_OVERHEAD) / 3 {
        return twice;
    }
    let large_blocks = bytes_in_blocks_from(limit / 32).saturating_sub(capacity);
    twice.min((length + length / 8 + RESERVE).saturating_add(large_blocks.saturating_mul(2)))
}

/// Reserves capacity for a total of `length` bytes. `is_logged` means that the write is logged or replicated.
pub(in crate::commands) fn grow(
    bytes: &mut Vec<u8>,
    length: usize,
    room: &mut dyn Room,
    is_logged: bool,
) -> Result<(), Fault> {
    if length <= bytes.len() {
        return room.reserve(&Need::default());
    }
    let (more, capacity) = (length - bytes.len(), bytes.capacity());
    let mut need = Need::default();
    if length > ALWAYS_GROWS {
        need.stored = length;
        need.existing = bytes.len();
        need.spare = match is_logged && need.existing > 0 {
            true => room_for_replay(length, capacity, room.limit()),
            false => length.saturating_sub(bytes.capacity()),
        };
    }
    let ample = if bytes.capacity() > 0 { more + length.min(MAX_DOUBLED).max(length / SPARE_SHARE) } else { more };
    let is_admitted = room.reserve(&need).is_ok();
    if !is_admitted
        || length > capacity
            && sparing(|| bytes.try_reserve_exact(ample).or_else(|_| bytes.try_reserve_exact(more))).is_err()
    {
        // The string may have to move. Include the copy in the need now, so that keys are not evicted for a write that
        // still fails.
        let moved = if length > capacity { length } else { 0 };
        need.spare = need.spare.saturating_sub(moved);
        note_shortage(need.piece(moved).clone(), 0);
        return Err(Fault::NO_MEMORY);
    }
    need.spare = 0;
    if bytes.capacity() > capacity && length > ALWAYS_GROWS && room.reserve(&need).is_err() {
        // The spare capacity must not take the memory that writes leave free.
        missed();
        bytes.shrink_to(length);
        return room.reserve(&need);
    }
    Ok(())
}

/// Returns `start + more`, or an error if that exceeds the maximum length of a string.
fn end(start: u64, more: usize, limit: usize) -> Result<usize, Fault> {
    match start.checked_add(more as u64) {
        Some(end) if end <= limit as u64 => Ok(end as usize),
        _ => Err(Fault::StringTooLong),
    }
}

pub(super) fn append(ctx: &mut Context, args: Args) -> Handled {
    let (key, more) = (args.at(1), args.at(2));
    let limit = ctx.keys.space().limits.bulk;
    let is_logged = ctx.keys.records_effects();
    let length = match ctx.keys.growing_string(key)? {
        Some(held) => {
            let length = end(held.get().len() as u64, more.len(), limit)?;
            let bytes = held.into_bytes();
            grow(bytes, length, ctx.room, is_logged)?;
            bytes.extend_from_slice(more);
            length
        }
        None => {
            ctx.room.reserve(Need::storing(more.len()).piece(more.len()).piece(key.len()))?;
            ctx.keys.put_string(key, more, Expiry::Never);
            more.len()
        }
    };
    ctx.keys.modified(key, Class::STRING, "append");
    ctx.reply.count(length);
    Ok(Outcome::Done)
}

pub(super) fn setrange(ctx: &mut Context, args: Args) -> Handled {
    let (key, part) = (args.at(1), args.at(3));
    let offset = u64::try_from(int(args.at(2))?).map_err(|_| Fault::Text("ERR offset is out of range"))?;
    let limit = ctx.keys.space().limits.bulk;
    let is_logged = ctx.keys.records_effects();
    let held = ctx.keys.growing_string(key)?;
    // An empty write does not create the key, and its offset is not checked against the maximum length.
    if part.is_empty() {
        ctx.reply.count(held.map_or(0, |held| held.get().len()));
        return Ok(Outcome::Done);
    }
    let end = end(offset, part.len(), limit)?;
    let mut new = Vec::new();
    let is_new = held.is_none();
    let bytes = match held {
        Some(held) => {
            let bytes = held.into_bytes();
            grow(bytes, end, ctx.room, is_logged)?;
            bytes
        }
        None => {
            grow(&mut new, end, ctx.room, is_logged)?;
            &mut new
        }
    };
    if bytes.len() < end {
        pad_with_zeros(bytes, end);
    }
    bytes[end - part.len()..end].copy_from_slice(part);
    let length = bytes.len();
    if is_new {
        ctx.keys.put(key, Value::Str(Str::Growing(new)));
    }
    ctx.keys.modified(key, Class::STRING, "setrange");
    ctx.reply.count(length);
    Ok(Outcome::Done)
}

pub(super) fn getrange(ctx: &mut Context, args: Args) -> Handled {
    let (start, end) = (int(args.at(2))?, int(args.at(3))?);
    let mut buffer = [0; I64_TEXT];
    let bytes = ctx.keys.read_string(args.at(1))?.map_or(&[][..], |value| value.bytes(&mut buffer));
    ctx.reply.bulk(range(bytes, start, end));
    Ok(Outcome::Done)
}

/// The bytes from `start` to `end`, inclusive. Negative positions count from the end. Either position is clamped to the
/// first byte if it lies before the string, but two negative positions in reverse order give an empty result.
fn range(bytes: &[u8], start: i64, end: i64) -> &[u8] {
    if bytes.is_empty() || start < 0 && end < 0 && start > end {
        return &[];
    }
    let length = bytes.len() as i64;
    let absolute = |at: i64| if at < 0 { (length + at).max(0) } else { at };
    let (start, end) = (absolute(start), absolute(end).min(length - 1));
    if start > end {
        return &[];
    }
    &bytes[start as usize..=end as usize]
}

pub(super) fn strlen(ctx: &mut Context, args: Args) -> Handled {
    let length = ctx.keys.read_string(args.at(1))?.map_or(0, StrRef::len);
    ctx.reply.count(length);
    Ok(Outcome::Done)
}
