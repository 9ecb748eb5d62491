//! Bitmap commands, which address single bits of a string. Bit 0 is the most significant bit of the first byte.
//!
//! This file declares the commands and implements SETBIT and GETBIT. [`combine`] has BITOP, [`fields`] has BITFIELD,
//! and [`ranges`] has BITCOUNT and BITPOS, which use the loops in [`scan`].

mod combine;
mod fields;
mod ranges;
mod scan;
#[cfg(test)]
mod tests;

use super::strings::grow;
use super::{Context, DataHandler, Handled, Outcome};
use crate::bytes::number::{I64_TEXT, parse_i64};
use crate::bytes::vector::pad_with_zeros;
use crate::commands::Room;
use crate::keyspace::{Class, Keys, Str, Value};
use crate::resp::{Args, Fault};
use combine::bitop;
use fields::{bitfield, bitfield_ro};
use ranges::{bitcount, bitpos};

crate::commands! {
    /// The bitmap commands.
    pub static TABLE: DataHandler, group "bitmap";

    /// Sets or clears one bit of a string, growing it if needed, and returns the previous bit.
    "setbit" {
        since "2.2.0", cost "O(1)", flags [WRITE DENYOOM],
        args "key@RW.access.update offset:int value:int",
        reply "int",
        marks [VALIDATES],
        run setbit,
    }
    /// Returns one bit of a string; bits past its end are 0.
    "getbit" {
        since "2.2.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO.access offset:int",
        reply "int",
        marks [SCOPED],
        run getbit,
    }
    /// Counts the bits that are set, in a whole string or in a range of bytes or bits.
    "bitcount" {
        since "2.6.0", cost "O(N) for N bytes counted", flags [READONLY],
        args "key@RO.access [range=(start:int end:int [unit=(BYTE | BIT)])]",
        reply "int",
        run bitcount,
    }
    /// Returns the position of the first bit that is set or clear, in a whole string or in a range of bytes or bits.
    "bitpos" {
        since "2.8.7", cost "O(N) for N bytes searched", flags [READONLY],
        args "key@RO.access bit:int [range=(start:int [end-unit-block=(end:int [unit=(BYTE | BIT)])])]",
        reply "int",
        run bitpos,
    }
    /// Combines strings bit by bit, stores the result in a key and returns its length in bytes.
    "bitop" {
        since "2.6.0", cost "O(N) for N bytes in all strings", flags [WRITE DENYOOM],
        args "operation=(AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE) destkey@OW.update key@RO.access...",
        reply "int",
        run bitop,
    }
    /// Reads, sets and increments integer fields at bit offsets in a string.
    "bitfield" {
        since "3.2.0", cost "O(1) for each operation", flags [WRITE DENYOOM],
        args "key@RW.access.update.variable_flags [operation=(GET get-block=(encoding offset:int) | write=([OVERFLOW overflow-block=(WRAP | SAT | FAIL)] write-operation=(SET set-block=(encoding offset:int value:int) | INCRBY incrby-block=(encoding offset:int increment:int))))...]",
        reply "[int?]",
        marks [VALIDATES],
        run bitfield,
    }
    /// Reads integer fields at bit offsets in a string.
    "bitfield_ro" {
        since "6.0.0", cost "O(1) for each operation", flags [READONLY FAST],
        args "key@RO.access [(GET get-block=(encoding offset:int))...]",
        reply "[int]",
        run bitfield_ro,
    }
}

const BAD_OFFSET: Fault = Fault::Text("ERR bit offset is not an integer or out of range");
const BAD_BIT: Fault = Fault::Text("ERR bit is not an integer or out of range");

/// Parses a bit offset, which must lie within `limit` bytes (`proto-max-bulk-len`).
fn offset(text: &[u8], limit: usize) -> Result<u64, Fault> {
    checked_offset(parse_i64(text).ok_or(BAD_OFFSET)?, limit)
}

fn checked_offset(offset: i64, limit: usize) -> Result<u64, Fault> {
    u64::try_from(offset).ok().filter(|offset| offset >> 3 < limit as u64).ok_or(BAD_OFFSET)
}

/// Calls `work` on the bytes of a string, after creating it or padding it with zeros so that it includes bit `last`.
/// The second argument of `work` is true if the string grew.
fn with_padded_string<T>(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    last: u64,
    work: impl FnOnce(&mut [u8], bool) -> T,
) -> Result<T, Fault> {
    let length = usize::try_from((last >> 3) + 1).map_err(|_| Fault::NO_MEMORY)?;
    let is_logged = keys.records_effects();
    if let Some(held) = keys.growing_string(key)? {
        let bytes = held.into_bytes();
        let short = bytes.len() < length;
        if short {
            grow(bytes, length, room, is_logged)?;
            pad_with_zeros(bytes, length);
        }
        return Ok(work(bytes, short));
    }
    let mut bytes = Vec::new();
    grow(&mut bytes, length, room, is_logged)?;
    pad_with_zeros(&mut bytes, length);
    let done = work(&mut bytes, true);
    keys.put(key, Value::Str(Str::Growing(bytes)));
    Ok(done)
}

/// Ends a dry run, with WRONGTYPE if the key is not a string.
#[inline(always)]
fn validate_string(ctx: &mut Context, key: &[u8]) -> Result<(), Fault> {
    if ctx.pass.is_measuring() {
        ctx.keys.string_mut(key)?;
    }
    ctx.pass.validated()
}

fn setbit(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let offset = offset(args.at(2), ctx.keys.space().limits.bulk)?;
    let on = match parse_i64(args.at(3)) {
        Some(0) => false,
        Some(1) => true,
        _ => return Err(BAD_BIT),
    };
    validate_string(ctx, key)?;
    let mask = 0x80 >> (offset & 7);
    let (was, changed) = with_padded_string(&mut ctx.keys, ctx.room, key, offset, |bytes, has_grown| {
        let byte = &mut bytes[(offset >> 3) as usize];
        let was = *byte & mask != 0;
        *byte = if on { *byte | mask } else { *byte & !mask };
        (was, has_grown || was != on)
    })?;
    if changed {
        ctx.keys.modified(key, Class::STRING, "setbit");
    }
    ctx.reply.flag(was);
    Ok(Outcome::Done)
}

fn getbit(ctx: &mut Context, args: Args) -> Handled {
    let offset = offset(args.at(2), ctx.keys.space().limits.bulk)?;
    let mut buffer = [0; I64_TEXT];
    let bytes = ctx.keys.read_string(args.at(1))?.map_or(&[][..], |value| value.bytes(&mut buffer));
    let byte = bytes.get((offset >> 3) as usize).copied().unwrap_or(0);
    ctx.reply.flag(byte & 0x80 >> (offset & 7) != 0);
    Ok(Outcome::Done)
}
