//! The commands that set, read and remove the TTL of hash fields: the HEXPIRE and HTTL families, and HPERSIST.

use super::options::{FieldOptions, Syntax, deadline, flag};
use super::{Context, Handled, Outcome};
use crate::bytes::number::{I64_TEXT, format_i64};
use crate::commands::int_in;
use crate::keyspace::Class;
use crate::keyspace::ValueRef;
use crate::memory::Need;
use crate::resp::{Args, CODE_SIZE, Fault};

const NO_FIELDS: Fault = Fault::Text("ERR Mandatory argument FIELDS is missing or not at the right position");
const FEW_FIELDS: Fault = Fault::Text("ERR The `numfields` parameter must match the number of arguments");

/// The reply for a field that does not exist.
const NO_FIELD: i64 = -2;
/// The reply for a field without a TTL.
const NO_EXPIRY: i64 = -1;

/// Validates `FIELDS numfields field…` from argument `at` to the end, and returns the index of the first field. Valkey
/// accepts and replicates any word in place of FIELDS, so the keyword is not checked in a master's command.
pub(super) fn fields(args: Args, at: usize, is_from_master: bool) -> Result<usize, Fault> {
    counted(args, at, is_from_master, Fault::Text("ERR Number of fields must be a positive integer"))
}

fn counted(args: Args, at: usize, is_from_master: bool, not_positive: Fault) -> Result<usize, Fault> {
    if !args.is(at, "fields") && !is_from_master {
        return Err(NO_FIELDS);
    }
    let count = int_in(args.get(at + 1).unwrap_or_default(), 1..=i64::MAX, not_positive)?;
    if count != args.len().saturating_sub(at + 2) as i64 {
        return Err(FEW_FIELDS);
    }
    Ok(at + 2)
}

/// The fields that a command changed, for its events and effects.
#[derive(Default)]
pub(super) struct Changed<'a> {
    /// Fields whose TTL was set or removed.
    pub(super) updated: Vec<&'a [u8]>,
    /// Fields deleted by HGETDEL or by an expiration time in the past.
    pub(super) deleted: Vec<&'a [u8]>,
}

impl Changed<'_> {
    /// Records the events and effects of the changes, and deletes the key if it is empty. `at` is the new expiration
    /// time of the updated fields.
    pub(super) fn record(&self, ctx: &mut Context, key: &[u8], at: Option<i64>) {
        let count = self.updated.len() + self.deleted.len();
        if count == 0 {
            return;
        }
        let event = match (self.deleted.is_empty(), at) {
            (false, _) => "hdel",
            (true, Some(_)) => "hexpire",
            (true, None) => "hpersist",
        };
        ctx.keys.modified(key, Class::HASH, event);
        ctx.keys.event_fields(if self.deleted.is_empty() { &self.updated } else { &self.deleted }.iter().copied());
        ctx.keys.dirty(count as u64 - 1);
        if !self.deleted.is_empty() && ctx.keys.records_effects() {
            ctx.keys.effect(&[&[b"HDEL", key], &self.deleted[..]].concat());
        }
        if !self.updated.is_empty() {
            match at {
                Some(at) => {
                    ctx.keys.fields_expire(key, at);
                    record_deadline(ctx, key, at, &self.updated);
                }
                None => record_persisted(ctx, key, &self.updated),
            }
        }
        ctx.keys.remove_if_empty(key);
    }
}

/// Records the effect that removes the TTL of `fields`.
fn record_persisted(ctx: &mut Context, key: &[u8], fields: &[&[u8]]) {
    if !ctx.keys.records_effects() {
        return;
    }
    let number = fields.len().to_string();
    ctx.keys.effect(&[&[b"HPERSIST", key, b"FIELDS", number.as_bytes()], fields].concat());
}

/// Records the effect that makes `fields` expire at `at`.
pub(super) fn record_deadline(ctx: &mut Context, key: &[u8], at: i64, fields: &[&[u8]]) {
    if !ctx.keys.records_effects() {
        return;
    }
    let (mut number, mut time) = ([0; I64_TEXT], [0; I64_TEXT]);
    let (number, at) = (format_i64(fields.len() as i64, &mut number), format_i64(at, &mut time));
    ctx.keys.effect(&[&[b"HPEXPIREAT", key, at, b"FIELDS", number], fields].concat());
}

/// Whether the conditions allow replacing the expiration time `present` with `at`. A missing one counts as infinite.
fn allows(options: &FieldOptions, present: Option<i64>, at: i64) -> bool {
    let violated = match present {
        None => flag::XX | flag::GT,
        Some(present) if at > present => flag::NX | flag::LT,
        Some(present) if at < present => flag::NX | flag::GT,
        Some(_) => flag::NX | flag::GT | flag::LT,
    };
    !options.has(violated)
}

/// Redis 7.4's error for invalid arguments of the HEXPIRE family. It expects at most one condition, before FIELDS.
fn positional_error(args: Args) -> Fault {
    let has_condition = ["NX", "XX", "GT", "LT"].iter().any(|word| args.is(3, word));
    let not_positive = Fault::Text("ERR Parameter `numFields` should be greater than 0");
    counted(args, 3 + has_condition as usize, false, not_positive).err().unwrap_or(Fault::Syntax)
}

/// Sets the expiration time of fields. The time argument is in units of `unit` milliseconds after `base`.
fn expire_fields(ctx: &mut Context, args: Args, base: i64, unit: i64) -> Handled {
    let key = args.at(1);
    // WRONGTYPE takes precedence over errors in the arguments.
    ctx.keys.hash_mut(key)?;
    let at = deadline(ctx, args.at(2), unit, base)?;
    let options = FieldOptions::parse(ctx, args, Syntax::Expire).map_err(|_| positional_error(args))?;
    let past = ctx.keys.is_past(at);
    reserve_copy(ctx, key, &mut options.fields(), CODE_SIZE * options.count())?;
    let mut hash = ctx.keys.timed_hash(key, options.fields())?;
    let mut changed = Changed::default();
    ctx.reply.array(options.count());
    for field in options.fields() {
        let answer = match hash.as_mut().and_then(|hash| Some((hash.expiry(field)?, hash))) {
            None => NO_FIELD,
            Some((present, _)) if !allows(&options, present, at) => 0,
            Some((_, hash)) if past => {
                hash.remove(field);
                changed.deleted.push(field);
                2
            }
            Some((_, hash)) => {
                hash.set_expiry(field, Some(at));
                changed.updated.push(field);
                1
            }
        };
        ctx.reply.int(answer);
    }
    ctx.keys.space().stats.expired_fields += changed.deleted.len() as u64;
    changed.record(ctx, key, Some(at));
    Ok(Outcome::Done)
}

/// Checks for the memory that these fields need to get or lose a TTL. `reply` is the size of the reply, if it is long.
pub(super) fn reserve_copy(
    ctx: &mut Context,
    key: &[u8],
    fields: &mut dyn Iterator<Item = &[u8]>,
    reply: usize,
) -> Result<(), Fault> {
    let mut need = Need::default();
    if let Some(ValueRef::Hash(hash)) = ctx.keys.held(key) {
        hash.add_expiry_need(&mut need, fields);
    }
    ctx.reserve_with_reply(&mut need, reply)
}

pub(super) fn hexpire(ctx: &mut Context, args: Args) -> Handled {
    expire_fields(ctx, args, ctx.keys.now(), 1000)
}

pub(super) fn hpexpire(ctx: &mut Context, args: Args) -> Handled {
    expire_fields(ctx, args, ctx.keys.now(), 1)
}

pub(super) fn hexpireat(ctx: &mut Context, args: Args) -> Handled {
    expire_fields(ctx, args, 0, 1000)
}

pub(super) fn hpexpireat(ctx: &mut Context, args: Args) -> Handled {
    expire_fields(ctx, args, 0, 1)
}

/// Replies with the expiration of each field. `show` converts the expiration time and the current time to the reply.
fn reply_expiries(ctx: &mut Context, args: Args, show: fn(i64, i64) -> i64) -> Handled {
    let now = ctx.keys.now();
    let hash = ctx.keys.read_hash(args.at(1))?;
    let first = fields(args, 2, false)?;
    ctx.reply.array(args.len() - first);
    for field in args.iter_from(first) {
        ctx.reply.int(match hash.and_then(|hash| hash.expiry(field)) {
            None => NO_FIELD,
            Some(None) => NO_EXPIRY,
            Some(Some(at)) => show(at, now),
        });
    }
    Ok(Outcome::Done)
}

/// Converts milliseconds to seconds. Field TTLs round up, whereas key TTLs round to the nearest second.
fn seconds(millis: i64) -> i64 {
    (millis + 999) / 1000
}

pub(super) fn httl(ctx: &mut Context, args: Args) -> Handled {
    reply_expiries(ctx, args, |at, now| seconds(at - now))
}

pub(super) fn hpttl(ctx: &mut Context, args: Args) -> Handled {
    reply_expiries(ctx, args, |at, now| at - now)
}

pub(super) fn hexpiretime(ctx: &mut Context, args: Args) -> Handled {
    reply_expiries(ctx, args, |at, _| seconds(at))
}

pub(super) fn hpexpiretime(ctx: &mut Context, args: Args) -> Handled {
    reply_expiries(ctx, args, |at, _| at)
}

pub(super) fn hpersist(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    ctx.keys.hash_mut(key)?;
    let first = fields(args, 2, ctx.keys.space().suspends_expiry)?;
    reserve_copy(ctx, key, &mut args.iter_from(first), CODE_SIZE * (args.len() - first))?;
    let mut hash = ctx.keys.hash_fields(key, args.iter_from(first))?;
    let mut changed = Vec::new();
    ctx.reply.array(args.len() - first);
    for field in args.iter_from(first) {
        let answer = match hash.as_mut().and_then(|hash| Some((hash.expiry(field)?, hash))) {
            None => NO_FIELD,
            Some((None, _)) => NO_EXPIRY,
            Some((Some(_), hash)) => {
                hash.set_expiry(field, None);
                changed.push(field);
                1
            }
        };
        ctx.reply.int(answer);
    }
    if !changed.is_empty() {
        ctx.keys.modified(key, Class::HASH, "hpersist");
        record_persisted(ctx, key, &changed);
        ctx.keys.event_fields(changed);
    }
    Ok(Outcome::Done)
}
