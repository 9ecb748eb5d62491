//! Idempotent production: the IDMP and IDMPAUTO options of XADD, XCFGSET and XIDMPRECORD.

use super::strict_id;
use crate::bytes::xxh3::xxh3_128;
use crate::commands::{Context, Handled, Options, Outcome, int};
use crate::memory::room_for;
use crate::resp::{Args, Fault};
use crate::structures::ForKey;
use crate::structures::stream::{Idempotency, Retention, StreamId};

/// How many expired records each new record removes. A replica has no active expiration, so this bounds its memory.
const EXPIRED_PER_RECORD: usize = 4;

/// The IDMP or IDMPAUTO option of XADD.
#[derive(Clone, Copy)]
pub(super) struct Producing<'a> {
    pub producer: &'a [u8],
    /// The idempotency ID, unless it is derived from the content.
    pub name: Option<&'a [u8]>,
}

impl<'a> Producing<'a> {
    /// Reads the option, if it is at `at`.
    pub(super) fn read(args: Args<'a>, at: usize, is_second: bool) -> Result<Option<Self>, Fault> {
        let name = args.get(at + 2).filter(|_| args.is(at, "IDMP"));
        let Some(producer) = args.get(at + 1).filter(|_| name.is_some() || args.is(at, "IDMPAUTO")) else {
            return Ok(None);
        };
        Err(Fault::Text(match (producer, name) {
            _ if is_second => "ERR syntax error, IDMP/IDMPAUTO specified multiple times",
            ([], None) => "ERR syntax error, IDMPAUTO requires a non-empty producer ID",
            ([], _) => "ERR syntax error, IDMP requires a non-empty producer ID",
            (_, Some([])) => "ERR syntax error, IDMP requires a non-empty idempotent ID",
            _ => return Ok(Some(Producing { producer, name })),
        }))
    }

    /// The option as arguments.
    pub(super) fn words(self) -> impl Iterator<Item = &'a [u8]> {
        [if self.name.is_some() { &b"IDMP"[..] } else { b"IDMPAUTO" }, self.producer].into_iter().chain(self.name)
    }
}

/// The idempotency ID of a message's content, whatever the order of its fields. It equals the one that Redis computes,
/// so duplicates are still recognized after a failover or an import.
pub(super) fn content_id<'a>(pairs: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Result<[u8; 16], Fault> {
    let (mut sum, mut xor) = ([0u64; 2], [0u64; 2]);
    for (field, value) in pairs {
        let mut bytes = room_for(field.len() + 8 + value.len()).ok_or(Fault::NO_MEMORY)?;
        [field, &(field.len() as u64).to_le_bytes(), value].iter().for_each(|part| bytes.extend_from_slice(part));
        for (half, hash) in xxh3_128(&bytes).into_iter().enumerate() {
            (sum[half], xor[half]) = (sum[half].wrapping_add(hash), xor[half] ^ hash);
        }
    }
    let [low, high] = [0, 1].map(|half| u128::from(sum[half] ^ xor[1 - half].rotate_left(1)));
    Ok((high << 64 | low).to_le_bytes())
}

/// If the message was added before, replies with its ID and returns true.
pub(super) fn reply_if_duplicate(ctx: &mut Context, key: &[u8], producer: &[u8], name: &[u8]) -> Result<bool, Fault> {
    let space = ctx.keys.space();
    // Redis propagates a duplicate with `*` as its ID, and may remember it for longer than we do.
    let (is_repeated, is_from_master) = (space.is_repeated(), space.is_repeated() && space.retains_expired());
    let now = if is_repeated { i64::MIN } else { ctx.keys.now() };
    let state = ctx.keys.stream_mut(key)?.and_then(|stream| stream.idempotency.as_deref_mut());
    let Some(state) = state else { return Ok(false) };
    match state.get_live(producer, name, now) {
        Some(id) => super::write_id(&mut ctx.reply, id),
        None if is_from_master => ctx.reply.null(),
        None => return Ok(false),
    }
    state.duplicates = state.duplicates.wrapping_add((!ctx.pass.is_measuring()).into());
    Ok(true)
}

/// Adds a record to the stream at `key`. Call it after the command's own effect has been recorded.
pub(super) fn record(ctx: &mut Context, key: &[u8], producer: &[u8], name: &[u8], id: StreamId) -> Result<(), Fault> {
    let space = ctx.keys.space();
    // An import must keep the records for the duplicates that follow in the file.
    let budget = if space.is_repeated() && !space.retains_expired() { 0 } else { EXPIRED_PER_RECORD };
    let (retention, now) = (space.limits.idempotency, ctx.keys.now());
    let stream = ctx.keys.stream_or_new(key)?;
    let is_first = stream.idempotency.is_none();
    let state = stream.idempotency.get_or_insert_with(|| Box::new(Idempotency::new(retention)));
    state.expire(now, budget);
    state.insert(producer, name, id);
    ctx.keys.note_extended_stream(key);
    if is_first && retention != Retention::DEFAULT {
        // A replica or a later process may have another configuration. Changing the settings forgets the record.
        record_settings(ctx, key, retention);
        ctx.keys.effect(&[b"XIDMPRECORD", key, producer, name, &id.text()]);
    }
    Ok(())
}

fn record_settings(ctx: &mut Context, key: &[u8], retention: Retention) {
    let (duration, size) = (retention.duration.to_string(), retention.size.to_string());
    ctx.keys.effect(&[b"XCFGSET", key, b"IDMP-DURATION", duration.as_bytes(), b"IDMP-MAXSIZE", size.as_bytes()]);
}

pub(super) fn xcfgset(ctx: &mut Context, args: Args) -> Handled {
    let (key, configured) = (args.at(1), ctx.keys.space().limits.idempotency);
    let stream = ctx.keys.stream_mut(key)?.ok_or(Fault::NoSuchKey)?;
    let (mut duration, mut size) = (None, None);
    let mut options = Options::new(args, 2);
    while options.left() > 0 {
        let (setting, name, max, unit) = if options.left() > 1 && options.take("IDMP-DURATION") {
            (&mut duration, "DURATION", Retention::MAX.duration, "seconds")
        } else if options.left() > 1 && options.take("IDMP-MAXSIZE") {
            (&mut size, "MAXSIZE", Retention::MAX.size, "entries")
        } else {
            return Err(Fault::Syntax);
        };
        if setting.is_some() {
            return Err(Fault::made(format!("ERR IDMP-{name} specified multiple times")));
        }
        *setting = u32::try_from(int(options.value()?)?).ok().filter(|value| (1..=max).contains(value));
        if setting.is_none() {
            return Err(Fault::made(format!("ERR IDMP-{name} must be between 1 and {max} {unit}")));
        }
    }
    if duration.or(size).is_none() {
        return Err(Fault::Text("ERR At least one parameter must be specified"));
    }
    let old = stream.idempotency.as_deref().map_or(configured, Idempotency::retention);
    let new = Retention { duration: duration.unwrap_or(old.duration), size: size.unwrap_or(old.size) };
    if new != old || stream.idempotency.is_none() && new != Retention::DEFAULT {
        stream.idempotency.get_or_insert_with(|| Box::new(Idempotency::new(new))).reset(new);
        ctx.keys.note_extended_stream(key);
        note_change(ctx, key);
        record_settings(ctx, key, new);
    }
    ctx.reply.ok();
    Ok(Outcome::Done)
}

pub(super) fn xidmprecord(ctx: &mut Context, args: Args) -> Handled {
    let (key, producer, name, id) = (args.at(1), args.at(2), args.at(3), strict_id(args.at(4), 0)?);
    if producer.is_empty() {
        return Err(Fault::Text("ERR producer ID must be non-empty"));
    }
    if name.is_empty() {
        return Err(Fault::Text("ERR idempotent ID must be non-empty"));
    }
    let (now, is_repeated) = (ctx.keys.now(), ctx.keys.space().is_repeated());
    let stream = ctx.keys.stream_mut(key)?.ok_or(Fault::NoSuchKey)?;
    // In a replay, the XADD that this record belongs to may have trimmed its own entry.
    if (!is_repeated || id == StreamId::MIN) && !stream.log.contains(id, false).for_key(key)? {
        return Err(Fault::Text("ERR No such message in stream"));
    }
    match stream.idempotency.as_ref().and_then(|state| state.get_live(producer, name, now)) {
        Some(known) if known == id => {}
        Some(_) if !is_repeated => {
            return Err(Fault::Text("ERR IID already exists for this producer with a different stream ID"));
        }
        _ => {
            ctx.pass.validated()?;
            note_change(ctx, key);
            ctx.keys.effect(&[b"XIDMPRECORD", key, producer, name, args.at(4)]);
            record(ctx, key, producer, name, id)?;
        }
    }
    ctx.reply.ok();
    Ok(Outcome::Done)
}

/// Counts a change that has no keyspace notification.
fn note_change(ctx: &mut Context, key: &[u8]) {
    ctx.keys.dirty(1);
    ctx.keys.touch(key);
}
