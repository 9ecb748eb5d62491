//! XGROUP and XACK. Also records the effects of the commands that deliver entries to consumers.

use super::{any_id, no_group_in, read_ids, reply_help, strict_id};
use crate::bytes::c_text;
use crate::commands::{Context, Handled, Outcome, int};
use crate::keyspace::Class;
use crate::resp::{Args, Fault};
use crate::structures::stream::{ConsumerId, Group, Stream, StreamId};

const NO_KEY: Fault = Fault::Text(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option \
     to create an empty stream automatically.",
);

/// Finds or creates the consumer with this name. Also returns whether it was created.
pub(super) fn find_or_create_consumer(group: &mut Group, name: &[u8], now: i64) -> (ConsumerId, bool) {
    match group.find_consumer(name) {
        Some(consumer) => (consumer, false),
        None => (group.add_consumer(name, now).expect("there was none of that name"), true),
    }
}

/// The changes that a command made to a group's pending entries for one consumer, in replay order.
#[derive(Default)]
pub(super) struct GroupEffects {
    recording: bool,
    claimed: Vec<Claimed>,
    /// IDs that are no longer pending, because their entries were deleted.
    dropped: Vec<StreamId>,
}

/// IDs that were delivered to the consumer with the same delivery time and delivery count.
struct Claimed {
    time: i64,
    count: i64,
    ids: Vec<StreamId>,
}

impl GroupEffects {
    pub(super) fn new(recording: bool) -> Self {
        GroupEffects { recording, claimed: Vec::new(), dropped: Vec::new() }
    }

    pub(super) fn claimed(&mut self, id: StreamId, now: i64, times: i64) {
        if !self.recording {
            return;
        }
        match self.claimed.last_mut() {
            Some(Claimed { time, count, ids })
                if (*time, *count) == (now, times) && ids.len() < super::plan::EFFECT_IDS =>
            {
                ids.push(id)
            }
            _ => self.claimed.push(Claimed { time: now, count: times, ids: vec![id] }),
        }
    }

    pub(super) fn dropped(&mut self, id: StreamId) {
        if self.recording {
            self.dropped.push(id);
        }
    }
}

/// Records the effects of a command on a group: the creation of the consumer, acknowledgements and deliveries.
pub(super) fn record_group_effects(
    ctx: &mut Context,
    key: &[u8],
    group: &[u8],
    consumer: &[u8],
    created: bool,
    effects: GroupEffects,
) {
    if created {
        ctx.keys.modified_without_touch(key, Class::STREAM, "xgroup-createconsumer");
        ctx.keys.effect(&[b"XGROUP", b"CREATECONSUMER", key, group, consumer]);
    }
    let mut record = |before: &[&[u8]], ids: &[StreamId], after: &[&[u8]]| {
        let ids: Vec<_> = ids.iter().map(|id| id.text()).collect();
        let mut effect = before.to_vec();
        effect.extend(ids.iter().map(|id| &id[..]));
        effect.extend(after);
        ctx.keys.effect(&effect);
    };
    for ids in effects.dropped.chunks(super::plan::EFFECT_IDS) {
        record(&[b"XACK", key, group], ids, &[]);
    }
    for Claimed { time, count, ids } in effects.claimed {
        let (time, count) = (time.to_string(), count.max(0).to_string());
        let options = [&b"TIME"[..], time.as_bytes(), b"RETRYCOUNT", count.as_bytes(), b"FORCE", b"JUSTID"];
        record(&[b"XCLAIM", key, group, consumer, b"0"], &ids, &options);
    }
}

/// Records the effect that sets a group's last delivered ID and its count of entries read.
pub(super) fn record_position(ctx: &mut Context, key: &[u8], group: &[u8], position: (StreamId, Option<i64>)) {
    if ctx.keys.space().changes.record_effects {
        // A counter that has wrapped around becomes unknown, because SETID rejects other negative values.
        let (last, read) = (position.0.text(), position.1.unwrap_or(-1).max(-1).to_string());
        ctx.keys.effect(&[b"XGROUP", b"SETID", key, group, &last, b"ENTRIESREAD", read.as_bytes()]);
    }
}

/// The options that follow the ID in XGROUP CREATE and XGROUP SETID.
struct Options {
    make_stream: bool,
    entries_read: Option<i64>,
}

fn options(args: Args, creating: bool) -> Result<Options, Fault> {
    let mut read = Options { make_stream: false, entries_read: None };
    let mut options = crate::commands::Options::new(args, 5);
    while options.left() > 0 {
        if creating && options.take("MKSTREAM") {
            read.make_stream = true;
        } else if options.left() > 1 && options.take("ENTRIESREAD") {
            read.entries_read = match int(options.value()?)? {
                -1 => None,
                ..0 => return Err(Fault::Text("ERR value for ENTRIESREAD must be positive or -1")),
                count => Some(count),
            };
        } else {
            return Err(Fault::bad_subcommand(args));
        }
    }
    Ok(read)
}

pub(super) fn xgroup_create(ctx: &mut Context, args: Args) -> Handled {
    let options = options(args, true)?;
    let (key, name) = (args.at(2), args.at(3));
    let stream = ctx.keys.stream_mut(key)?;
    if stream.is_none() && !options.make_stream {
        return Err(NO_KEY);
    }
    if args.len() > 8 {
        return Err(Fault::bad_subcommand(args));
    }
    let last = match c_text(args.at(4)) {
        b"$" => stream.as_ref().map_or(StreamId::MIN, |stream| stream.log.last),
        _ => strict_id(args.at(4), 0)?,
    };
    let created = stream.is_none();
    if stream.is_some_and(|stream| stream.groups.get_mut(name).is_some()) {
        return Err(Fault::Text("BUSYGROUP Consumer Group name already exists"));
    }
    ctx.pass.validated()?;
    ctx.keys.stream_or_new(key)?.groups.add(name, last, options.entries_read);
    if created {
        ctx.keys.modified(key, Class::STREAM, "xgroup-create");
    } else {
        ctx.keys.modified_without_touch(key, Class::STREAM, "xgroup-create");
    }
    ctx.reply.ok();
    Ok(Outcome::Done)
}

/// Opens the stream of an XGROUP subcommand that requires the key to exist.
fn open<'c>(ctx: &'c mut Context, args: Args) -> Result<&'c mut Stream, Fault> {
    ctx.keys.stream_mut(args.at(2))?.ok_or(NO_KEY)
}

pub(super) fn xgroup_setid(ctx: &mut Context, args: Args) -> Handled {
    let options = options(args, false)?;
    let (key, name) = (args.at(2), args.at(3));
    let Stream { log, groups, .. } = open(ctx, args)?;
    let group = groups.get_mut(name).ok_or_else(|| no_group_in(key, name))?;
    if args.len() > 7 {
        return Err(Fault::bad_subcommand(args));
    }
    group.last = match c_text(args.at(4)) {
        b"$" => log.last,
        _ => any_id(args.at(4), 0)?,
    };
    group.entries_read = options.entries_read;
    ctx.keys.modified_without_touch(key, Class::STREAM, "xgroup-setid");
    ctx.reply.ok();
    Ok(Outcome::Done)
}

pub(super) fn xgroup_destroy(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(2);
    let destroyed = open(ctx, args)?.groups.delete(args.at(3));
    if destroyed {
        ctx.keys.modified_without_touch(key, Class::STREAM, "xgroup-destroy");
        // Wake the group's blocked consumers, so that they get an error.
        ctx.keys.wake(key);
    }
    ctx.reply.flag(destroyed);
    Ok(Outcome::Done)
}

pub(super) fn xgroup_createconsumer(ctx: &mut Context, args: Args) -> Handled {
    let (key, name, now) = (args.at(2), args.at(3), ctx.keys.now());
    let pass = ctx.pass;
    let group = open(ctx, args)?.groups.get_mut(name).ok_or_else(|| no_group_in(key, name))?;
    let created = group.find_consumer(args.at(4)).is_none();
    if created {
        pass.validated()?;
        group.add_consumer(args.at(4), now);
        ctx.keys.modified_without_touch(key, Class::STREAM, "xgroup-createconsumer");
    }
    ctx.reply.flag(created);
    Ok(Outcome::Done)
}

pub(super) fn xgroup_delconsumer(ctx: &mut Context, args: Args) -> Handled {
    let (key, name) = (args.at(2), args.at(3));
    let group = open(ctx, args)?.groups.get_mut(name).ok_or_else(|| no_group_in(key, name))?;
    let pending = group.delete_consumer(args.at(4));
    if pending.is_some() {
        ctx.keys.modified_without_touch(key, Class::STREAM, "xgroup-delconsumer");
    }
    ctx.reply.count(pending.unwrap_or(0));
    Ok(Outcome::Done)
}

pub(super) fn xgroup_help(ctx: &mut Context, _args: Args) -> Handled {
    reply_help(ctx, "xgroup")
}

pub(super) fn xack(ctx: &mut Context, args: Args) -> Handled {
    let (key, name) = (args.at(1), args.at(2));
    let mut done = 0;
    // Redis counts this as a read in its hit and miss statistics.
    ctx.keys.read_stream(key)?;
    let stream = ctx.keys.stream_mut(key)?;
    if let Some(group) = stream.and_then(|stream| stream.groups.get_mut(name)) {
        for id in read_ids(args, 3)? {
            done += u64::from(group.acknowledge(id));
        }
    }
    ctx.keys.dirty(done);
    ctx.reply.int(done as i64);
    Ok(Outcome::Done)
}
