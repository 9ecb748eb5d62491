//! Hash commands. [`expiry`] has the commands for field TTLs, and [`combined`] has HGETDEL, HGETEX and HSETEX.

mod combined;
mod expiry;
#[cfg(test)]
mod expiry_tests;
mod options;
#[cfg(test)]
mod tests;

use super::estimate::{ELEMENT, LISTED, add_elements};
use super::scan::{ScanOptions, Scanned, cursor, finish_reply};
use super::{Context, DataHandler, Handled, Outcome, int};
use crate::bytes::extended::Extended;
use crate::bytes::number::format_i64;
use crate::keyspace::Class;
use crate::memory::Need;
use crate::resp::{Args, Fault};
use crate::structures::Limits;
use crate::structures::hash::Hash;
use crate::structures::listpack::Item;
use combined::{hgetdel, hgetex, hsetex};
use expiry::{hexpire, hexpireat, hexpiretime, hpersist, hpexpire, hpexpireat, hpexpiretime, hpttl, httl};

crate::commands! {
    /// The hash commands.
    pub static TABLE: DataHandler, group "hash";

    /// Sets hash fields and returns the number of new fields.
    "hset" {
        since "2.0.0", cost "O(1) per field", flags [DENYOOM FAST WRITE],
        args "key@RW.update data=(field value)...",
        reply "int",
        marks [OWN_EFFECT VALIDATES CHANGES_FIELDS], stores hset_need,
        run hset,
    }
    /// Sets hash fields.
    "hmset" {
        since "2.0.0", cost "O(1) per field", flags [DENYOOM FAST WRITE],
        args "key@RW.update data=(field value)...",
        reply "ok",
        marks [OWN_EFFECT VALIDATES CHANGES_FIELDS], stores hset_need,
        run hmset,
    }
    /// Sets a hash field unless it exists.
    "hsetnx" {
        since "2.0.0", cost "O(1)", flags [DENYOOM FAST WRITE],
        args "key@RW.insert field value",
        reply "int",
        marks [OWN_EFFECT VALIDATES CHANGES_FIELDS], stores hset_need,
        run hsetnx,
    }
    /// Returns the value of a field.
    "hget" {
        since "2.0.0", cost "O(1)", flags [FAST READONLY],
        args "key@RO.access field",
        reply "bytes?",
        marks [SCOPED],
        run hget,
    }
    /// Returns the values of several fields.
    "hmget" {
        since "2.0.0", cost "O(1) per field", flags [FAST READONLY],
        args "key@RO.access field...",
        reply "[bytes?]",
        marks [SCOPED],
        run hmget,
    }
    /// Returns all fields of a hash with their values.
    "hgetall" {
        since "2.0.0", cost "O(N) in the fields", flags [READONLY],
        args "key@RO.access",
        reply "{bytes}",
        tips "nondeterministic_output_order",
        marks [SCOPED],
        run hgetall,
    }
    /// Returns the names of all fields of a hash.
    "hkeys" {
        since "2.0.0", cost "O(N) in the fields", flags [READONLY],
        args "key@RO.access",
        reply "[bytes]",
        tips "nondeterministic_output_order",
        marks [SCOPED],
        run hkeys,
    }
    /// Returns the values of all fields of a hash.
    "hvals" {
        since "2.0.0", cost "O(N) in the fields", flags [READONLY],
        args "key@RO.access",
        reply "[bytes]",
        tips "nondeterministic_output_order",
        marks [SCOPED],
        run hvals,
    }
    /// Counts the fields of a hash.
    "hlen" {
        since "2.0.0", cost "O(1)", flags [FAST READONLY],
        args "key@RO",
        reply "int",
        marks [SCOPED],
        run hlen,
    }
    /// Returns the length of a field's value.
    "hstrlen" {
        since "3.2.0", cost "O(1)", flags [FAST READONLY],
        args "key@RO field",
        reply "int",
        marks [SCOPED],
        run hstrlen,
    }
    /// Returns whether a hash has a field.
    "hexists" {
        since "2.0.0", cost "O(1)", flags [FAST READONLY],
        args "key@RO field",
        reply "int",
        marks [SCOPED],
        run hexists,
    }
    /// Deletes hash fields, and the key if no fields remain.
    "hdel" {
        since "2.0.0", cost "O(1) per field", flags [FAST WRITE],
        args "key@RW.delete field...",
        reply "int",
        marks [CHANGES_FIELDS],
        run hdel,
    }
    /// Adds an integer to the value of a field; a missing one counts as 0.
    "hincrby" {
        since "2.0.0", cost "O(1)", flags [DENYOOM FAST WRITE],
        args "key@RW.access.update field increment:int",
        reply "big",
        marks [VALIDATES CHANGES_FIELDS],
        run hincrby,
    }
    /// Adds a floating point number to the value of a field; a missing one counts as 0.
    "hincrbyfloat" {
        since "2.6.0", cost "O(1)", flags [DENYOOM FAST WRITE],
        args "key@RW.access.update field increment:double",
        reply "bytes",
        marks [VALIDATES CHANGES_FIELDS], logs super::estimate::copies::<2>,
        run hincrbyfloat,
    }
    /// Returns random hash fields. A negative count allows duplicates.
    "hrandfield" {
        since "6.2.0", cost "O(N) in the fields returned", flags [READONLY],
        args "key@RO.access [options=(count:int [WITHVALUES])]",
        reply "bytes? | count: [bytes] | withvalues: [[bytes bytes]]",
        tips "nondeterministic_output",
        run hrandfield,
    }
    /// Iterates over the fields of a hash with a cursor.
    "hscan" {
        since "2.8.0", cost "O(1) per call, O(N) for a full iteration", flags [READONLY],
        args "key@RO.access cursor:int [MATCH pattern:pattern] [COUNT count:int] [NOVALUES]",
        reply "[bytes [bytes]]",
        tips "nondeterministic_output",
        run hscan,
    }
    /// Sets the time to live (TTL) of hash fields in seconds.
    "hexpire" {
        since "7.4.0", cost "O(1) per field", flags [DENYOOM FAST WRITE],
        args "key@RW.update seconds:int [condition=(NX | XX | GT | LT)] FIELDS fields=(numfields:int field...)",
        reply "[int]",
        marks [KEEPS CHANGES_FIELDS], stores deadlines_need,
        run hexpire,
    }
    /// Sets the time to live (TTL) of hash fields in milliseconds.
    "hpexpire" {
        since "7.4.0", cost "O(1) per field", flags [DENYOOM FAST WRITE],
        args "key@RW.update milliseconds:int [condition=(NX | XX | GT | LT)] FIELDS fields=(numfields:int field...)",
        reply "[int]",
        marks [KEEPS CHANGES_FIELDS], stores deadlines_need,
        run hpexpire,
    }
    /// Expires hash fields at a Unix time in seconds.
    "hexpireat" {
        since "7.4.0", cost "O(1) per field", flags [DENYOOM FAST WRITE],
        args "key@RW.update unix-time-seconds:time [condition=(NX | XX | GT | LT)] FIELDS fields=(numfields:int field...)",
        reply "[int]",
        marks [KEEPS CHANGES_FIELDS], stores deadlines_need,
        run hexpireat,
    }
    /// Expires hash fields at a Unix time in milliseconds.
    "hpexpireat" {
        since "7.4.0", cost "O(1) per field", flags [DENYOOM FAST WRITE],
        args "key@RW.update unix-time-milliseconds:time [condition=(NX | XX | GT | LT)] FIELDS fields=(numfields:int field...)",
        reply "[int]",
        marks [KEEPS CHANGES_FIELDS], stores deadlines_need,
        run hpexpireat,
    }
    /// Returns the TTL of hash fields in seconds: -1 if there is none, -2 if the field is missing.
    "httl" {
        since "7.4.0", cost "O(1) per field", flags [FAST READONLY],
        args "key@RO.access FIELDS fields=(numfields:int field...)",
        reply "[int]",
        marks [SCOPED],
        run httl,
    }
    /// Returns the TTL of hash fields in milliseconds: -1 if there is none, -2 if the field is missing.
    "hpttl" {
        since "7.4.0", cost "O(1) per field", flags [FAST READONLY],
        args "key@RO.access FIELDS fields=(numfields:int field...)",
        reply "[int]",
        marks [SCOPED],
        run hpttl,
    }
    /// Returns when hash fields expire, as a Unix time in seconds: -1 if never, -2 if the field is missing.
    "hexpiretime" {
        since "7.4.0", cost "O(1) per field", flags [FAST READONLY],
        args "key@RO.access FIELDS fields=(numfields:int field...)",
        reply "[int]",
        run hexpiretime,
    }
    /// Returns when hash fields expire, as a Unix time in milliseconds: -1 if never, -2 if the field is missing.
    "hpexpiretime" {
        since "7.4.0", cost "O(1) per field", flags [FAST READONLY],
        args "key@RO.access FIELDS fields=(numfields:int field...)",
        reply "[int]",
        run hpexpiretime,
    }
    /// Removes the TTL of hash fields.
    "hpersist" {
        since "7.4.0", cost "O(1) per field", flags [FAST WRITE],
        args "key@RW.update FIELDS fields=(numfields:int field...)",
        reply "[int]",
        marks [CHANGES_FIELDS],
        run hpersist,
    }
    /// Returns and deletes hash fields, and deletes the key if no fields remain.
    "hgetdel" {
        since "8.0.0", cost "O(1) per field", flags [FAST WRITE],
        args "key@RW.access.delete FIELDS fields=(numfields:int field...)",
        reply "[bytes?]",
        marks [CHANGES_FIELDS],
        run hgetdel,
    }
    /// Returns the values of hash fields and sets or removes their TTL.
    "hgetex" {
        since "8.0.0", cost "O(1) per field", flags [FAST WRITE],
        args "key@RW.access.update [expiration=(EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | PERSIST)] FIELDS fields=(numfields:int field...)",
        reply "[bytes?]",
        marks [CHANGES_FIELDS],
        run hgetex,
    }
    /// Sets hash fields with a TTL, optionally only if the key, or all or none of the fields, exist.
    "hsetex" {
        since "8.0.0", cost "O(1) per field", flags [DENYOOM FAST WRITE],
        args "key@RW.update [key-condition=(NX | XX)] [condition=(FNX | FXX)] [expiration=(EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | KEEPTTL)] FIELDS fields=(numfields:int data=(field value)...)",
        reply "int",
        marks [VALIDATES CHANGES_FIELDS], stores combined::hsetex_need, logs combined::hsetex_effects,
        run hsetex,
    }
}

/// Bytes of the shortest bulk string in a reply.
const SMALLEST_BULK: usize = 6;

fn limits(ctx: &mut Context) -> Limits {
    ctx.keys.space().limits.hash
}

/// Adds the memory for the key and the pairs from argument `first` on. A field and its value share an allocation.
fn add_pairs(need: &mut Need, args: Args, first: usize) {
    let pairs = (first + 1..args.len()).step_by(2).map(|at| args.at(at - 1).len() + args.at(at).len() + ELEMENT / 2);
    add_elements(need, &mut pairs.chain([args.at(1).len()]));
}

/// Each field gets a deadline, and is listed for an effect.
fn deadlines_need(need: &mut Need, args: Args) {
    add_elements(need, &mut args.iter_from(1).map(<[u8]>::len));
    need.piece(LISTED * args.len());
}

fn hset_need(need: &mut Need, args: Args) {
    add_pairs(need, args, 2);
}

/// Adds the memory for up to two events that list a command's fields, each of which is published as one message.
pub fn add_field_events(need: &mut Need, spec: &super::spec::Spec, args: Args) {
    // A command that stores values ends with pairs, whose values are not listed.
    let width = if spec.stores.is_some() { 2 } else { 1 };
    let fields: super::Size = (1..=args.len() - width).rev().step_by(width).map(|at| args.at(at).len()).collect();
    let listed = fields.with(ELEMENT) + args.at(1).len();
    need.blocks(2 * listed, 0).piece(LISTED * fields.count).piece(LISTED * fields.count).piece(2 * listed);
}

/// Sets the field-value pairs that follow the key, and returns the number of new fields.
fn set_pairs(ctx: &mut Context, args: Args) -> Result<usize, Fault> {
    if args.len() % 2 == 1 {
        return Err(Fault::Arity(ctx.name));
    }
    let key = args.at(1);
    let limits = limits(ctx);
    let fields = (2..args.len()).step_by(2).map(|index| args.at(index));
    if ctx.pass.is_measuring() {
        ctx.keys.hash_mut(key)?;
        ctx.pass.validated()?;
    }
    let hash = ctx.keys.hash_fields_or_new(key, fields.clone())?;
    let pairs = args.len() / 2 - 1;
    hash.make_room(pairs, limits);
    let mut created = 0;
    for pair in 1..=pairs {
        created += hash.set(args.at(2 * pair), args.at(2 * pair + 1), limits) as usize;
    }
    ctx.keys.modified(key, Class::HASH, "hset");
    ctx.keys.event_fields(fields);
    ctx.keys.dirty(pairs as u64 - 1);
    Ok(created)
}

fn hset(ctx: &mut Context, args: Args) -> Handled {
    let created = set_pairs(ctx, args)?;
    ctx.reply.count(created);
    Ok(Outcome::Done)
}

fn hmset(ctx: &mut Context, args: Args) -> Handled {
    set_pairs(ctx, args)?;
    ctx.reply.ok();
    Ok(Outcome::Done)
}

fn hsetnx(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let limits = limits(ctx);
    if ctx.pass.is_measuring() {
        if !ctx.keys.hash_fields(key, std::iter::once(args.at(2)))?.is_some_and(|hash| hash.contains(args.at(2))) {
            ctx.pass.validated()?;
        }
        ctx.reply.flag(false);
        return Ok(Outcome::Done);
    }
    let hash = ctx.keys.hash_fields_or_new(key, std::iter::once(args.at(2)))?;
    let created = hash.set_if_absent(args.at(2), args.at(3), limits);
    if created {
        ctx.keys.modified(key, Class::HASH, "hset");
        ctx.keys.event_fields([args.at(2)]);
    }
    ctx.reply.flag(created);
    Ok(Outcome::Done)
}

fn hget(ctx: &mut Context, args: Args) -> Handled {
    match ctx.keys.read_hash(args.at(1))?.and_then(|hash| hash.get(args.at(2))) {
        Some(item) => ctx.reply.bulk(item.bytes(&mut [0; 20])),
        None => ctx.reply.null(),
    }
    Ok(Outcome::Done)
}

fn hmget(ctx: &mut Context, args: Args) -> Handled {
    let hash = ctx.keys.read_hash(args.at(1))?;
    ctx.reply.array(args.len() - 2);
    for field in args.iter_from(2) {
        match hash.and_then(|hash| hash.get(field)) {
            Some(item) => ctx.reply.bulk(item.bytes(&mut [0; 20])),
            None => ctx.reply.null(),
        }
    }
    Ok(Outcome::Done)
}

fn hgetall(ctx: &mut Context, args: Args) -> Handled {
    write_hash(ctx, args, true, true)
}

fn hkeys(ctx: &mut Context, args: Args) -> Handled {
    write_hash(ctx, args, true, false)
}

fn hvals(ctx: &mut Context, args: Args) -> Handled {
    write_hash(ctx, args, false, true)
}

/// Replies with the `fields` of a hash, its `values`, or a map of both.
#[inline(never)]
fn write_hash(ctx: &mut Context, args: Args, fields: bool, values: bool) -> Handled {
    let hash = ctx.keys.read_hash(args.at(1))?;
    let count = hash.map_or(0, Hash::shown);
    match fields && values {
        true => ctx.reply.map(count),
        false => ctx.reply.array(count),
    }
    let Some(hash) = hash else { return Ok(Outcome::Done) };
    let (mut pairs, mut buffer) = (hash.iter(), [0; 20]);
    while let Some((field, value)) = pairs.take_one() {
        if fields {
            ctx.reply.bulk(field.bytes(&mut buffer));
        }
        if values {
            ctx.reply.bulk(value.bytes(&mut buffer));
        }
    }
    Ok(Outcome::Done)
}

fn hlen(ctx: &mut Context, args: Args) -> Handled {
    let length = ctx.keys.read_hash(args.at(1))?.map_or(0, Hash::len);
    ctx.reply.count(length);
    Ok(Outcome::Done)
}

fn hstrlen(ctx: &mut Context, args: Args) -> Handled {
    let length = ctx.keys.read_hash(args.at(1))?.and_then(|hash| hash.value_len(args.at(2)));
    ctx.reply.count(length.unwrap_or(0));
    Ok(Outcome::Done)
}

fn hexists(ctx: &mut Context, args: Args) -> Handled {
    let found = ctx.keys.read_hash(args.at(1))?.is_some_and(|hash| hash.contains(args.at(2)));
    ctx.reply.flag(found);
    Ok(Outcome::Done)
}

fn hdel(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let lists_fields = ctx.keys.space().changes.records_fields();
    let (mut removed, mut deleted) = (0, Vec::new());
    if let Some(hash) = ctx.keys.hash_fields(key, args.iter_from(2))? {
        for field in args.iter_from(2).filter(|field| hash.remove(field)) {
            removed += 1;
            if lists_fields {
                deleted.push(field);
            }
        }
    }
    if removed > 0 {
        ctx.keys.modified(key, Class::HASH, "hdel");
        ctx.keys.event_fields(deleted);
        ctx.keys.dirty(removed as u64 - 1);
        ctx.keys.remove_if_empty(key);
    }
    ctx.reply.count(removed);
    Ok(Outcome::Done)
}

fn hincrby(ctx: &mut Context, args: Args) -> Handled {
    let (key, field) = (args.at(1), args.at(2));
    let increment = int(args.at(3))?;
    let limits = limits(ctx);
    // Create a missing hash only after all checks have passed.
    let present = match ctx.keys.hash_fields(key, std::iter::once(field))?.and_then(|hash| hash.get(field)) {
        Some(value) => value.as_i64().ok_or(Fault::Text("ERR hash value is not an integer"))?,
        None => 0,
    };
    let sum = present.checked_add(increment).ok_or(Fault::Overflow)?;
    ctx.pass.validated()?;
    ctx.keys.hash_or_new(key)?.set_keeping_expiry(field, format_i64(sum, &mut [0; 20]), limits);
    ctx.keys.modified(key, Class::HASH, "hincrby");
    ctx.keys.event_fields([field]);
    ctx.reply.int(sum);
    Ok(Outcome::Done)
}

fn hincrbyfloat(ctx: &mut Context, args: Args) -> Handled {
    let (key, field) = (args.at(1), args.at(2));
    let increment = Extended::parse(args.at(3)).ok_or(Fault::NotFloat)?;
    if !increment.is_finite() {
        return Err(Fault::Text("ERR value is NaN or Infinity"));
    }
    let limits = limits(ctx);
    let present = ctx.keys.hash_fields(key, std::iter::once(field))?.and_then(|hash| hash.get(field));
    let present = Extended::parse(present.unwrap_or(Item::Int(0)).bytes(&mut [0; 20]));
    let present = present.ok_or(Fault::Text("ERR hash value is not a float"))?;
    let sum = present + increment;
    if !sum.is_finite() {
        return Err(Fault::NotFinite);
    }
    ctx.pass.validated()?;
    let mut text = Vec::with_capacity(24);
    sum.push(&mut text);
    let hash = ctx.keys.hash_or_new(key)?;
    hash.set_keeping_expiry(field, &text, limits);
    let expire_at = hash.expiry(field).flatten();
    ctx.keys.modified(key, Class::HASH, "hincrbyfloat");
    ctx.keys.event_fields([field]);
    // Replicate the result instead of the addition, whose rounding could differ between servers.
    ctx.keys.effect(&[b"HSET", key, field, &text]);
    if let Some(at) = expire_at {
        expiry::record_deadline(ctx, key, at, &[field]);
    }
    ctx.reply.bulk(&text);
    Ok(Outcome::Done)
}

fn hrandfield(ctx: &mut Context, args: Args) -> Handled {
    let Some(count) = args.get(2) else { return random_field(ctx, args) };
    let count = match int(count)? {
        i64::MIN => {
            return Err(Fault::Text(
                "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
            ));
        }
        count => count,
    };
    let with_values = args.len() > 3;
    if args.len() > 4 || (with_values && !args.is(3, "withvalues")) {
        return Err(Fault::Syntax);
    }
    if with_values && !(-i64::MAX / 2..=i64::MAX / 2).contains(&count) {
        return Err(Fault::OutOfRange);
    }
    let requested = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    // Use a copy of the random generator while the hash is borrowed, and store its new state afterwards.
    ctx.keys.settle_hash(args.at(1));
    let mut rng = ctx.keys.space().rng.clone();
    let max_reply_bytes = ctx.keys.space().limits.bulk;
    let Some(hash) = ctx.keys.read_hash(args.at(1))? else {
        ctx.reply.array(0);
        return Ok(Outcome::Done);
    };
    let reply = &mut ctx.reply;
    let (nested, start) = (with_values && reply.resp3(), reply.written());
    let available = hash.shown();
    let returned = if count < 0 && available > 0 { requested } else { requested.min(available) };
    reply.array(if with_values && !nested { returned.saturating_mul(2) } else { returned });
    let mut add = |field: Item, value: Item| {
        if nested {
            reply.array(2);
        }
        reply.bulk(field.bytes(&mut [0; 20]));
        if with_values {
            reply.bulk(value.bytes(&mut [0; 20]));
        }
        reply.written() - start
    };
    if count < 0 {
        // Redis would grow the reply until it runs out of memory. Here its size is bounded.
        if requested > max_reply_bytes / SMALLEST_BULK {
            return Err(Fault::OutOfRange);
        }
        // While expired fields are hidden, each draw would scan the hash. Scan it once instead.
        let mut visible = Vec::new();
        if hash.hides_some() {
            visible.try_reserve_exact(available).map_err(|_| Fault::NO_MEMORY)?;
            visible.extend(hash.iter());
        }
        for _ in 0..returned {
            let drawn = if visible.is_empty() { hash.random(&mut rng) } else { Some(visible[rng.below(available)]) };
            let Some((field, value)) = drawn else { break };
            if add(field, value) > max_reply_bytes {
                return Err(Fault::OutOfRange);
            }
        }
    } else {
        hash.random_distinct(requested, &mut rng, &mut |field, value| {
            add(field, value);
        });
    }
    ctx.keys.space().rng = rng;
    Ok(Outcome::Done)
}

fn random_field(ctx: &mut Context, args: Args) -> Handled {
    ctx.keys.settle_hash(args.at(1));
    let mut rng = ctx.keys.space().rng.clone();
    match ctx.keys.read_hash(args.at(1))?.and_then(|hash| hash.random(&mut rng)) {
        Some((field, _)) => ctx.reply.bulk(field.bytes(&mut [0; 20])),
        None => ctx.reply.null(),
    }
    ctx.keys.space().rng = rng;
    Ok(Outcome::Done)
}

fn hscan(ctx: &mut Context, args: Args) -> Handled {
    let from = cursor(args.at(2))?;
    let mark = ctx.reply.defer();
    let Some(hash) = ctx.keys.read_hash(args.at(1))? else { return finish_reply(&mut ctx.reply, mark, 0, 0) };
    let options = ScanOptions::read(args, Scanned::Hash)?;
    let (found, mut count) = (&mut ctx.reply, 0);
    let next = hash.scan(from, options.count, &mut |field, value| {
        if options.wants(field.bytes(&mut [0; 20])) {
            for item in [field, value].into_iter().take(if options.no_values { 1 } else { 2 }) {
                found.bulk(item.bytes(&mut [0; 20]));
                count += 1;
            }
        }
    });
    finish_reply(&mut ctx.reply, mark, next, count)
}
