//! HGETDEL, HGETEX and HSETEX, which read or set fields and delete them or change their TTL in one command.

use super::expiry::{Changed, fields, record_deadline, reserve_copy};
use super::options::{FieldOptions, Syntax, flag};
use super::{Context, Handled, Outcome, limits};
use crate::bytes::number::I64_TEXT;
use crate::commands::Size;
use crate::keyspace::Class;
use crate::resp::{Args, Fault, Reply, bulk_size};
use crate::structures::hash::Hash;

/// Writes the value of a field to the reply, or null. Returns whether the field exists.
fn reply_field(reply: &mut Reply, hash: Option<&Hash>, field: &[u8]) -> bool {
    match hash.and_then(|hash| hash.get(field)) {
        Some(item) => reply.bulk(item.bytes(&mut [0; 20])),
        None => {
            reply.null();
            return false;
        }
    }
    true
}

/// The size of the values of these fields in a reply.
fn reply_size<'a>(hash: Option<&Hash>, fields: impl Iterator<Item = &'a [u8]>) -> usize {
    let size = |field| bulk_size(hash.and_then(|hash| hash.get(field)).map_or(0, |value| value.len()));
    fields.map(size).fold(0, usize::saturating_add)
}

pub(super) fn hgetdel(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    ctx.keys.hash_mut(key)?;
    let first = fields(args, 2, ctx.keys.space().suspends_expiry)?;
    let mut hash = ctx.keys.hash_fields(key, args.iter_from(first))?;
    let mut changed = Changed::default();
    ctx.reply.reserve(reply_size(hash.as_deref(), args.iter_from(first)))?;
    ctx.reply.array(args.len() - first);
    for field in args.iter_from(first) {
        if reply_field(&mut ctx.reply, hash.as_deref(), field) {
            hash.as_mut().map(|hash| hash.remove(field));
            changed.deleted.push(field);
        }
    }
    changed.record(ctx, key, None);
    Ok(Outcome::Done)
}

pub(super) fn hgetex(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    ctx.keys.hash_mut(key)?;
    let options = FieldOptions::parse(ctx, args, Syntax::Get)?;
    let (at, persist) = (options.deadline, options.has(flag::PERSIST));
    let past = at.is_some_and(|at| ctx.keys.is_past(at));
    let mut hash = if at.is_some() || persist {
        let reply = reply_size(ctx.keys.hash_fields(key, options.fields())?.as_deref(), options.fields());
        reserve_copy(ctx, key, &mut options.fields(), reply)?;
        ctx.keys.timed_hash(key, options.fields())?
    } else {
        ctx.keys.hash_fields(key, options.fields())?
    };
    let mut changed = Changed::default();
    ctx.reply.array(options.count());
    for field in options.fields() {
        if !reply_field(&mut ctx.reply, hash.as_deref(), field) {
            continue;
        }
        let Some(hash) = hash.as_mut() else { continue };
        if past {
            hash.remove(field);
            changed.deleted.push(field);
        } else if at.is_some() || persist && hash.expiry(field).flatten().is_some() {
            hash.set_expiry(field, at);
            changed.updated.push(field);
        }
    }
    ctx.keys.space().stats.expired_fields += changed.deleted.len() as u64;
    changed.record(ctx, key, at);
    Ok(Outcome::Done)
}

/// The approximate overhead in a hash of each argument of HSETEX, in bytes.
const TIMED_FIELD: usize = 32;

/// Whether the conditions of HSETEX hold for the hash, which may be missing.
fn allows(options: &FieldOptions, hash: Option<&Hash>) -> bool {
    let refuses =
        |field| options.has(if hash.is_some_and(|hash| hash.contains(field)) { flag::FNX } else { flag::FXX });
    let is_refused = options.has(if hash.is_some() { flag::NX } else { flag::XX })
        || options.has(flag::FNX | flag::FXX) && options.fields().any(refuses);
    !is_refused
}

/// The index of the first field of a valid HSETEX.
fn first_field(args: Args) -> usize {
    (4..args.len()).find(|at| args.is(at - 2, "FIELDS")).unwrap_or(args.len())
}

pub(super) fn hsetex_need(need: &mut crate::memory::Need, args: Args) {
    super::add_pairs(need, args, first_field(args));
    // The fields are listed for an effect.
    need.piece(super::LISTED * args.len());
}

/// The first effect refers to the pairs, and a second one copies the fields. Both copy the key.
pub(super) fn hsetex_effects(args: Args) -> Option<[Size; 2]> {
    let first = first_field(args);
    let [head, pairs] = Size::split(args, first);
    Some([head.plus(head).plus(args.iter_from(first).step_by(2).map(<[u8]>::len).collect()), pairs])
}

pub(super) fn hsetex(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let options = FieldOptions::parse(ctx, args, Syntax::Set)?;
    let (at, keep, count) = (options.deadline, options.has(flag::KEEPTTL), options.count());
    let names = || options.fields();
    if !allows(&options, ctx.keys.hash_fields(key, names())?.as_deref()) {
        ctx.reply.int(0);
        return Ok(Outcome::Done);
    }
    ctx.pass.validated()?;
    if ctx.keys.records_effects() && keep {
        reserve_deadline_effects(ctx, args, &options)?;
    }
    let limits = limits(ctx);
    ctx.keys.hash_fields_or_new(key, names())?.make_room(count, limits);
    // With an expiration time in the past, each field is set and then deleted.
    let past = at.is_some_and(|at| ctx.keys.is_past(at));
    let hash = if at.is_some() { ctx.keys.timed_hash(key, names())? } else { ctx.keys.hash_mut(key)? };
    let Some(hash) = hash else { return Err(Fault::WrongType) };
    let mut words = options.words();
    while let (Some(field), Some(value)) = (words.next(), words.next()) {
        if at.is_some() || keep {
            hash.set_keeping_expiry(field, value, limits);
        } else {
            hash.set(field, value, limits);
        }
        if past {
            hash.remove(field);
        } else if at.is_some() {
            hash.set_expiry(field, at);
        }
    }
    ctx.keys.modified(key, Class::HASH, "hset");
    ctx.keys.event_fields(names());
    ctx.keys.dirty(count as u64 - 1);
    if let Some(at) = at {
        ctx.keys.notify(key, Class::HASH, if past { "hdel" } else { "hexpire" });
        ctx.keys.event_fields(names());
        ctx.keys.fields_expire(key, at);
    }
    if past {
        ctx.keys.space().stats.expired_fields += count as u64;
        let fields: Vec<&[u8]> = names().collect();
        ctx.keys.effect(&[&[b"HDEL", key], &fields[..]].concat());
    } else {
        record_values(ctx, key, &options)?;
    }
    ctx.keys.remove_if_empty(key);
    ctx.reply.int(1);
    Ok(Outcome::Done)
}

/// Records the effects of HSETEX as HSET followed by HPEXPIREAT, for servers that lack the command.
fn record_values(ctx: &mut Context, key: &[u8], options: &FieldOptions) -> Result<(), Fault> {
    if !ctx.keys.space().changes.record_effects {
        return Ok(());
    }
    ctx.keys.spliced_effect(&[b"HSET", key], options.indexes());
    if let Some(at) = options.deadline {
        record_deadline(ctx, key, at, &options.fields().collect::<Vec<_>>());
        return Ok(());
    }
    for field in options.fields() {
        if let Some(at) = ctx.keys.hash_mut(key)?.and_then(|hash| hash.expiry(field)).flatten() {
            record_deadline(ctx, key, at, &[field]);
        }
    }
    Ok(())
}

/// Checks for the memory of [`record_values`] with KEEPTTL, which has an effect for each field that expires.
fn reserve_deadline_effects(ctx: &mut Context, args: Args, options: &FieldOptions) -> Result<(), Fault> {
    let (key, mut words, mut count) = (args.at(1), Size::default(), 0);
    if let Some(hash) = ctx.keys.hash_mut(key)? {
        for field in options.fields().filter(|field| hash.expiry(field).flatten().is_some()) {
            [key.len(), 10, I64_TEXT, 6, I64_TEXT, field.len()].into_iter().for_each(|length| words.add(length));
            count += 1;
        }
    }
    // Admission has counted one such effect.
    if count <= 1 {
        return Ok(());
    }
    // The values are stored at the same time.
    let mut need = Size::of_args(args).as_value(TIMED_FIELD);
    crate::keyspace::Effect::add_list(&mut need, count);
    ctx.room.add_effects(&mut need, words.plus(Size::of_args(args)));
    ctx.room.reserve(&need)
}
