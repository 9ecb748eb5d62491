//! DUMP and RESTORE. Payloads use Redis' serialization format ([`crate::rdb`]), so keys can move between Cachelet and
//! Redis in both directions.

use super::{Context, DataHandler, Handled, Options, Outcome, Room, Size, int};
use crate::keyspace::{Class, Value};
use crate::memory::{Need, RESERVE, UNCHECKED, grow_buffer, note_progress, note_shortage, room_for};
use crate::rdb;
use crate::resp::{Args, Fault, is_lost, lost, lost_bytes};

crate::commands! {
    /// The commands that turn values into bytes and back.
    pub static TABLE: DataHandler, group "generic";

    /// Serializes the value of a key for RESTORE.
    "dump" {
        since "2.6.0", cost "O(N) for N bytes of the value", flags [READONLY],
        args "key@RO.access",
        reply "raw?",
        tips "nondeterministic_output",
        marks [BULK],
        run dump,
    }
    /// Creates a key from a DUMP payload.
    "restore" {
        since "2.6.0", cost "O(N) for N bytes of the value, O(N*log(M)) for a sorted set of M members",
        flags [WRITE DENYOOM],
        args "key@OW.update ttl:int serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds:int] [FREQ frequency:int]",
        reply "ok",
        also "dangerous",
        marks [BUILDS BULK],
        run restore,
    }
    /// Creates a key from a DUMP payload in a slot that is being imported.
    "restore-asking" {
        since "3.0.0", cost "As RESTORE", flags [WRITE DENYOOM ASKING],
        args "key@OW.update ttl:int serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds:int] [FREQ frequency:int]",
        reply "ok",
        also "keyspace dangerous",
        group "server",
        marks [BUILDS NO_METHOD BULK],
        run restore,
    }
}

/// The free memory needed to allocate the compressor. It takes two blocks, so a gap of exactly their size would have no
/// space for the second header.
const COMPRESSOR: usize = 3 * RESERVE + UNCHECKED / 16;

fn dump(ctx: &mut Context, args: Args) -> Handled {
    match ctx.keys.read(args.at(1)) {
        Some(value) => {
            let is_long = value.may_serialize_long();
            let (mark, lacks_table) = (ctx.reply.defer(), is_long && !rdb::can_compress());
            rdb::dump_in_pieces(value, &mut |piece| ctx.reply.raw(piece)).map_err(|error| error.for_key(args.at(1)))?;
            ctx.reply.fill_bulk(mark);
            if is_lost() && lacks_table && ctx.reply.written().saturating_add(lost_bytes()) > COMPRESSOR {
                // With memory for the compressor, the reply may become small enough to fit.
                lost();
                note_shortage(Need::default().piece(COMPRESSOR).clone(), 0);
                return Err(Fault::NO_MEMORY);
            }
            if is_lost() {
                // The serializer needs contiguous blocks, and the reply buffer must leave space for them.
                note_shortage(rdb::need_for_pieces(), 0);
            }
        }
        None => ctx.reply.null(),
    }
    Ok(Outcome::Done)
}

#[derive(Default)]
struct RestoreOptions {
    replace: bool,
    absolute: bool,
    idle: Option<i64>,
    frequency: Option<i64>,
}

impl RestoreOptions {
    fn read(args: Args) -> Result<Self, Fault> {
        let mut found = RestoreOptions::default();
        let mut options = Options::new(args, 4);
        while options.left() > 0 {
            if options.take("replace") {
                found.replace = true;
            } else if options.take("absttl") {
                found.absolute = true;
            } else if options.left() >= 2 && found.frequency.is_none() && options.take("idletime") {
                found.idle = Some(int(options.value()?)?);
                if found.idle < Some(0) {
                    return Err(Fault::Text("ERR Invalid IDLETIME value, must be >= 0"));
                }
            } else if options.left() >= 2 && found.idle.is_none() && options.take("freq") {
                found.frequency = Some(int(options.value()?)?);
                if !(Some(0)..=Some(255)).contains(&found.frequency) {
                    return Err(Fault::Text("ERR Invalid FREQ value, must be >= 0 and <= 255"));
                }
            } else {
                return Err(Fault::Syntax);
            }
        }
        Ok(found)
    }
}

fn restore(ctx: &mut Context, args: Args) -> Handled {
    let (key, payload) = (args.at(1), args.at(3));
    let options = RestoreOptions::read(args)?;
    if !options.replace && ctx.keys.exists(key) {
        return Err(Fault::Text("BUSYKEY Target key name already exists."));
    }
    let ttl = int(args.at(2))?;
    if ttl < 0 {
        return Err(Fault::Text("ERR Invalid TTL value, must be >= 0"));
    }
    let body = rdb::open(payload).ok_or(Fault::Text("ERR DUMP payload version or checksum are wrong"))?;
    let (version, before) = (rdb::version_of(payload), ctx.room.used());
    // Replicas may not know a newer RDB version. Most values do not need it, so serialize them again.
    let is_rewritten = version > rdb::WRITTEN_FIELDS && ctx.keys.space().changes.record_effects;
    let is_copied = is_rewritten || ttl > 0 && !options.absolute;
    // The value is allocated first. This computes the memory that must remain afterwards, including for the effect.
    let need_after = |room: &dyn Room, cost: usize, length: usize| {
        let mut need = Need::storing(cost);
        if is_copied {
            let bytes = args.size() - payload.len() + length;
            room.add_effects(&mut need, Size { count: args.len() + 1, bytes, longest: length });
        }
        need
    };
    // A rewritten payload is usually as long as the original.
    let need_with_rewrite = |room: &dyn Room, cost: usize| {
        let mut need = need_after(room, cost, payload.len());
        if is_rewritten {
            need.piece(payload.len()).add(&rdb::need_for_pieces());
        }
        need
    };
    // As in Redis, a sum that overflows 64 bits wraps around to the distant past.
    let expire_at = (ttl > 0).then(|| if options.absolute { ttl } else { ttl.wrapping_add(ctx.keys.now()) });
    let space = ctx.keys.space();
    // A client could otherwise make a key refer to the value of another.
    let reference = (space.replays && space.stored.disk().is_some()).then(|| rdb::restore_reference(body)).flatten();
    let reference = reference.map(|reference| Value::Stored(space.stored.resolve_logged(reference)));
    let value = reference.map_or_else(|| rdb::restore_version(body, version, &space.limits), Ok);
    // Validating the rest of an expired value is not worth an eviction.
    let is_corrupt = value.as_ref().is_err_and(|error| error.kind != rdb::Kind::NoMemory);
    if !is_corrupt && expire_at.is_some_and(|at| ctx.keys.is_past(at)) {
        drop(value);
        if ctx.pass.is_measuring() && ctx.keys.exists(key) {
            ctx.pass.validated()?;
        }
        if ctx.keys.delete(key) {
            ctx.keys.effect(&[b"DEL", key]);
        }
        ctx.reply.ok();
        return Ok(Outcome::Done);
    }
    let value = value.map_err(|error| match &error.kind {
        kind if kind.is_unsupported() => Fault::made(format!("ERR Bad data format: {kind}")),
        rdb::Kind::NoMemory => {
            // The checksum has matched.
            crate::memory::note_validated();
            note_progress(error.offset as usize, body.len());
            ctx.room.expect(&need_with_rewrite(ctx.room, 1));
            Fault::NO_MEMORY
        }
        _ => Fault::Text("ERR Bad data format"),
    })?;
    let cost = ctx.room.used().saturating_sub(before).max(1);
    let mut rewritten = None;
    if is_rewritten {
        ctx.room.reserve(&need_with_rewrite(ctx.room, cost))?;
        let (mut payload, mut is_complete) = (room_for(payload.len()).ok_or(Fault::NO_MEMORY)?, true);
        let append = &mut |piece: &[u8]| {
            is_complete = is_complete && grow_buffer(&mut payload, piece.len());
            payload.extend_from_slice(if is_complete { piece } else { &[] });
        };
        rdb::dump_in_pieces(value.view(), append).ok().filter(|()| is_complete).ok_or(Fault::NO_MEMORY)?;
        rewritten = Some(payload);
    }
    let need = need_after(ctx.room, cost, rewritten.as_deref().unwrap_or(payload).len());
    ctx.room.reserve(&need)?;
    let replaced = ctx.keys.vacate(key);
    ctx.keys.put(key, value);
    if expire_at.is_some() {
        ctx.keys.set_expiry(key, expire_at);
    }
    if is_copied {
        let at = expire_at.unwrap_or(0).to_string();
        let mut argv: Vec<&[u8]> = vec![b"RESTORE", key, at.as_bytes(), rewritten.as_deref().unwrap_or(payload)];
        argv.extend(args.iter_from(4));
        argv.push(b"ABSTTL");
        ctx.keys.effect(&argv);
    }
    ctx.keys.modified(key, Class::GENERIC, "restore");
    ctx.keys.set_use(key, options.idle.map(|idle| idle as u64), options.frequency.map(|counter| counter as u8));
    ctx.keys.notify_replaced(key, replaced);
    ctx.reply.ok();
    Ok(Outcome::Done)
}

#[cfg(test)]
#[path = "dump_tests.rs"]
mod tests;
