//! The commands that read stream entries: XRANGE, XREVRANGE, XREAD and XREADGROUP.

use super::claim;
use super::groups::{GroupEffects, find_or_create_consumer};
use super::plan::{Change, Plan};
use super::{interval_end, interval_start, quoting_error, strict_id, write_entry, write_id};
use crate::bytes::c_text;
use crate::collections::stream::{RepeatableReads, read_ahead, undelivered};
use crate::commands::gather::argument_list;
use crate::commands::{Context, Handled, Outcome, TimeoutReply, Wait, int};
use crate::keyspace::ValueRef;
use crate::resp::{Args, Fault, Reply};
use crate::structures::stream::{ConsumerId, Delivery, Entry, Group, Log, Order, Stream, StreamId};
use crate::structures::{ForKey, Read};
use std::ops::RangeInclusive;

fn range(ctx: &mut Context, args: Args, reverse: bool) -> Handled {
    let (start_at, end_at) = if reverse { (3, 2) } else { (2, 3) };
    let start = interval_start(args.at(start_at))?;
    let end = interval_end(args.at(end_at))?;
    let mut max_count = usize::MAX;
    let mut options = crate::commands::Options::new(args, 4);
    while options.left() > 0 {
        if options.left() < 2 || !options.take("COUNT") {
            return Err(Fault::Syntax);
        }
        // A negative count is treated as 0, which returns no entries.
        max_count = usize::try_from(int(options.value()?)?.max(0)).unwrap_or(usize::MAX);
    }
    let reply = &mut ctx.reply;
    let Some(stream) = ctx.keys.read_stream(args.at(1))? else {
        reply.array(0);
        return Ok(Outcome::Done);
    };
    if max_count == 0 {
        reply.null_array();
    } else {
        let order = if reverse { Order::NewestFirst } else { Order::OldestFirst };
        write_entries(reply, &stream.log, start..=end, order, max_count).for_key(args.at(1))?;
    }
    Ok(Outcome::Done)
}

pub(super) fn xrange(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, false)
}

pub(super) fn xrevrange(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, true)
}

/// Writes up to `max_count` entries of a range as an array.
pub(super) fn write_entries(
    reply: &mut Reply,
    log: &Log,
    range: RangeInclusive<StreamId>,
    order: Order,
    max_count: usize,
) -> Read<()> {
    let mark = reply.defer();
    let mut count = 0;
    if max_count > 0 {
        log.visit_while(range, order, &mut |entry| {
            write_entry(reply, entry);
            count += 1;
            count < max_count && !reply.is_hopeless()
        })?;
    }
    reply.fill_array(mark, count);
    Ok(())
}

/// The keys of XREADGROUP. Its key specification would mistake a group or consumer named "streams" for the keyword.
pub(super) fn xreadgroup_keys(args: Args, visit: &mut dyn FnMut(usize, &'static str)) {
    const EARLIEST_KEYWORD: usize = 4;
    let mut at = 1;
    while at < args.len() {
        if at >= EARLIEST_KEYWORD && args.is(at, "streams") {
            return (0..(args.len() - 1 - at) / 2).for_each(|key| visit(at + 1 + key, "RO.access"));
        }
        at += if args.is(at, "group") { 3 } else { 1 };
    }
}

/// The options of XREAD and XREADGROUP.
struct ReadOptions<'a> {
    group: Option<(&'a [u8], &'a [u8])>,
    /// The maximum number of entries from each stream.
    max_count: usize,
    /// The deadline of BLOCK. `Some(None)` blocks forever, and `None` does not block.
    deadline: Option<Option<i64>>,
    no_ack: bool,
    /// The idle time after which pending entries are delivered again.
    claim: Option<i64>,
    /// Index of the first key, and how many there are.
    keys_at: usize,
    keys: usize,
}

impl<'a> ReadOptions<'a> {
    fn read(args: Args<'a>, grouped: bool, now: i64) -> Result<Self, Fault> {
        let mut reading = ReadOptions {
            group: None,
            max_count: usize::MAX,
            deadline: None,
            no_ack: false,
            claim: None,
            keys_at: 0,
            keys: 0,
        };
        let mut at = 1;
        while at < args.len() {
            let more = args.len() - 1 - at;
            if more > 0 && args.is(at, "BLOCK") {
                at += 1;
                reading.deadline = Some(deadline(args.at(at), now)?);
            } else if more > 0 && args.is(at, "CLAIM") {
                if !grouped {
                    let text = "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.";
                    return Err(Fault::Text(text));
                }
                at += 1;
                reading.claim = Some(claim::read_min_idle(args.at(at))?);
            } else if more > 0 && args.is(at, "COUNT") {
                at += 1;
                reading.max_count = match int(args.at(at))? {
                    ..=0 => usize::MAX,
                    max_count => usize::try_from(max_count).unwrap_or(usize::MAX),
                };
            } else if more > 0 && args.is(at, "STREAMS") {
                if more % 2 == 1 {
                    return Err(Fault::Text(if grouped {
                        "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
                    } else {
                        "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified."
                    }));
                }
                (reading.keys_at, reading.keys) = (at + 1, more / 2);
                break;
            } else if more >= 2 && args.is(at, "GROUP") {
                if !grouped {
                    let text = "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.";
                    return Err(Fault::Text(text));
                }
                reading.group = Some((args.at(at + 1), args.at(at + 2)));
                at += 2;
            } else if args.is(at, "NOACK") {
                if !grouped {
                    let text = "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.";
                    return Err(Fault::Text(text));
                }
                reading.no_ack = true;
            } else {
                return Err(Fault::Syntax);
            }
            at += 1;
        }
        if reading.keys == 0 {
            return Err(Fault::Syntax);
        }
        if grouped && reading.group.is_none() {
            return Err(Fault::Text("ERR Missing GROUP option for XREADGROUP"));
        }
        Ok(reading)
    }

    fn wait(&self, args: Args, deadline: Option<i64>) -> Box<Wait> {
        let keys = args.iter_from(self.keys_at).take(self.keys).map(Box::from).collect();
        Wait::new("stream", keys, deadline, TimeoutReply::NullArray)
    }
}

/// Parses a timeout in milliseconds and returns the deadline. A timeout of 0 gives `None`, which blocks forever.
fn deadline(text: &[u8], now: i64) -> Result<Option<i64>, Fault> {
    let millis =
        crate::bytes::number::parse_i64(text).ok_or(Fault::Text("ERR timeout is not an integer or out of range"))?;
    match millis {
        ..0 => Err(Fault::NegativeTimeout),
        0 => Ok(None),
        _ => now.checked_add(millis).map(Some).ok_or(Fault::Text("ERR timeout is out of range")),
    }
}

/// Starts the part of the reply for one stream.
fn write_key(reply: &mut Reply, key: &[u8]) {
    if !reply.resp3() {
        reply.array(2);
    }
    reply.bulk(key);
}

/// Inserts the header of the reply before the streams that were written.
fn close(reply: &mut Reply, mark: crate::resp::Mark, streams: usize) {
    if reply.resp3() {
        reply.fill_map(mark, streams);
    } else {
        reply.fill_array(mark, streams);
    }
}

pub(super) fn xread(ctx: &mut Context, args: Args) -> Handled {
    let reading = ReadOptions::read(args, false, ctx.keys.now())?;
    let mut after = argument_list(args.len() / 2)?;
    let mut resolved = false;
    for at in reading.keys_at..reading.keys_at + reading.keys {
        let stream = ctx.keys.read_stream(args.at(at))?;
        let id = args.at(at + reading.keys);
        after.push(match c_text(id) {
            b"$" => {
                resolved = true;
                stream.map_or(StreamId::MIN, |stream| stream.log.last)
            }
            b"+" => {
                let last = stream.map_or(Ok(None), |stream| stream.log.last_live()).for_key(args.at(at))?;
                last.and_then(StreamId::prev).unwrap_or_default()
            }
            b">" => {
                return Err(Fault::Text(
                    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
                ));
            }
            _ => strict_id(id, 0)?,
        });
    }
    let (mark, mut streams) = (ctx.reply.defer(), 0);
    for (index, after) in after.iter().enumerate() {
        let key = args.at(reading.keys_at + index);
        let Some(stream) = ctx.keys.read_stream(key)? else { continue };
        let last = stream.log.last_live().for_key(key)?;
        let Some(start) = after.next().filter(|start| last >= Some(*start)) else { continue };
        streams += 1;
        write_key(&mut ctx.reply, key);
        write_entries(&mut ctx.reply, &stream.log, start..=StreamId::MAX, Order::OldestFirst, reading.max_count)
            .for_key(key)?;
    }
    if streams > 0 {
        close(&mut ctx.reply, mark, streams);
        return Ok(Outcome::Done);
    }
    let Some(deadline) = reading.deadline else {
        ctx.reply.null_array();
        return Ok(Outcome::Done);
    };
    let mut wait = reading.wait(args, deadline);
    if resolved {
        // Replace `$` with the current last ID, so that the next run returns the entries added while blocked.
        let mut again: Vec<Box<[u8]>> = args.iter_from(0).map(Box::from).collect();
        for (id, after) in again[reading.keys_at + reading.keys..].iter_mut().zip(after) {
            if c_text(id) == b"$" {
                *id = Box::from(&after.text()[..]);
            }
        }
        wait.again = Some(again);
    }
    Ok(Outcome::Wait(wait))
}

/// The entries that XREADGROUP requests from one stream.
enum Selection {
    /// Entries that have not been delivered to any consumer of the group.
    New,
    /// The consumer's own pending entries after an ID.
    History(StreamId),
}

pub(super) fn xreadgroup(ctx: &mut Context, args: Args) -> Handled {
    let now = ctx.keys.now();
    let reading = ReadOptions::read(args, true, now)?;
    let (group_name, consumer_name) = reading.group.ok_or(Fault::Syntax)?;
    let mut wanted = argument_list(args.len() / 2)?;
    for at in reading.keys_at..reading.keys_at + reading.keys {
        let key = args.at(at);
        let stream = ctx.keys.read_stream(key)?;
        if stream.and_then(|stream| stream.groups.get(group_name)).is_none() {
            let parts = ["NOGROUP No such key '", "' or consumer group '", "' in XREADGROUP with GROUP option"];
            return Err(quoting_error(parts, key, group_name));
        }
        let id = args.at(at + reading.keys);
        wanted.push(match c_text(id) {
            b"$" => return Err(meaningless('$')),
            b"+" => return Err(meaningless('+')),
            b">" => Selection::New,
            _ => match strict_id(id, 0)? {
                // The maximum ID is equivalent to `>`.
                StreamId::MAX => Selection::New,
                id => Selection::History(id),
            },
        });
    }
    // The plan reads every entry that the delivery needs, which then cannot fail.
    let _reads = RepeatableReads::begin(&ctx.keys);
    plan(ctx, args, &reading, &wanted)?.reserve(ctx)?;
    let (mark, mut streams) = (ctx.reply.defer(), 0);
    let mut retry_at = None;
    for (index, wanted) in wanted.iter().enumerate() {
        let key = args.at(reading.keys_at + index);
        // Redis looks up each key a second time, which counts as another hit.
        ctx.keys.read_stream(key)?;
        let recording = ctx.keys.space().changes.record_effects;
        let reply = &mut ctx.reply;
        let Some(Stream { log, groups, .. }) = ctx.keys.stream_mut(key)? else { continue };
        let Some(group) = groups.get_mut(group_name) else { continue };
        let has_new = log.last_live().for_key(key)?.is_some_and(|top| top > group.last);
        let (consumer, created) = find_or_create_consumer(group, consumer_name, now);
        group.consumer_mut(consumer).seen = now;
        let mut effects = GroupEffects::new(recording);
        let (idle, next_idle) = match (wanted, reading.claim) {
            (Selection::New, Some(min_idle)) => {
                claim::find_idle(log, group, min_idle, now, reading.max_count).for_key(key)?
            }
            _ => Default::default(),
        };
        retry_at = retry_at.into_iter().chain(next_idle).min();
        let (mut delivered, mut redelivered) = (false, !idle.is_empty());
        match wanted {
            Selection::New if !has_new && idle.is_empty() => {}
            Selection::New => {
                streams += 1;
                write_key(reply, key);
                let mark = reply.defer();
                claim::take(reply, (log, group, consumer), &idle, now, &mut effects).for_key(key)?;
                let max_count = if has_new { reading.max_count - idle.len() } else { 0 };
                let new =
                    deliver(reply, (log, group, consumer), max_count, now, &reading, &mut effects).for_key(key)?;
                reply.fill_array(mark, idle.len() + new);
                delivered = new > 0;
            }
            Selection::History(after) => {
                streams += 1;
                write_key(reply, key);
                redelivered = redeliver(reply, (log, group, consumer), *after, reading.max_count, now, &mut effects)
                    .for_key(key)?;
            }
        }
        let (position, has_claimers) = ((group.last, group.entries_read), group.has_claimers);
        super::groups::record_group_effects(ctx, key, group_name, consumer_name, created, effects);
        if delivered {
            super::groups::record_position(ctx, key, group_name, position);
        }
        ctx.keys.dirty(u64::from(delivered || redelivered));
        if delivered && has_claimers {
            // Blocked consumers must learn when these entries become idle.
            ctx.keys.wake(key);
        }
    }
    if streams > 0 {
        close(&mut ctx.reply, mark, streams);
        return Ok(Outcome::Done);
    }
    let Some(deadline) = reading.deadline else {
        ctx.reply.null_array();
        return Ok(Outcome::Done);
    };
    let mut wait = reading.wait(args, deadline);
    (wait.any_change, wait.retry_at) = (true, retry_at);
    Ok(Outcome::Wait(wait))
}

/// Measures what XREADGROUP will deliver. A stream that is named twice may deliver other entries the second time.
fn plan(ctx: &mut Context, args: Args, reading: &ReadOptions, wanted: &[Selection]) -> Result<Plan, Fault> {
    let (now, mut plan) = (ctx.keys.now(), Plan::default());
    let (group_name, consumer_name) = reading.group.ok_or(Fault::Syntax)?;
    for (index, (key, wanted)) in args.iter_from(reading.keys_at).zip(wanted).enumerate() {
        if reading.claim.is_some() && matches!(wanted, Selection::New) {
            let group = ctx.keys.stream_mut(key)?.and_then(|stream| stream.groups.get_mut(group_name));
            group.into_iter().for_each(claim::build_queue);
        }
        let Some(ValueRef::Stream(Stream { log, groups, .. })) = ctx.keys.held(key) else { continue };
        let Some(group) = groups.get(group_name) else { continue };
        plan.begin_group(key, group, consumer_name);
        let repeats = || args.iter_from(reading.keys_at).take(index).filter(|&other| other == key).count();
        read_ahead(log, group, reading.max_count, reading.claim.is_some(), repeats).for_key(key)?;
        if let Selection::History(after) = wanted {
            let consumer = group.find_consumer(consumer_name).map(|consumer| group.consumer(consumer));
            let start = after.next().unwrap_or(StreamId::MAX);
            for id in consumer.into_iter().flat_map(|consumer| consumer.pending_from(start)).take(reading.max_count) {
                if !log.with_entry(id, &mut |entry| plan.add_reply(id, Some(entry))).for_key(key)? {
                    plan.add_reply(id, None);
                }
                plan.add_delivery(id, group.delivery(id).map_or(0, |delivery| delivery.count));
            }
            plan.finish_group(group, Change::Repeated);
            continue;
        }
        let mut max_count = reading.max_count;
        if let Some(min_idle) = reading.claim {
            let mut add = |entry: Entry, delivery: &Delivery| {
                plan.add_delivery(entry.id, delivery.count);
                plan.add_reply(entry.id, Some(entry));
                plan.add_claim_details();
                max_count -= 1;
            };
            claim::visit_idle(log, group, (min_idle, now), reading.max_count, &mut add).for_key(key)?;
            plan.finish_group(group, Change::Claimed);
        }
        let mut add = |entry: Entry| {
            if !reading.no_ack {
                plan.add_delivery(entry.id, 0);
            }
            plan.add_reply(entry.id, Some(entry));
            if reading.claim.is_some() {
                plan.add_claim_details();
            }
        };
        log.visit(undelivered(group), Order::OldestFirst, max_count, &mut add).for_key(key)?;
        let is_appended = group.pending_ends().is_none_or(|(_, last)| last <= group.last);
        plan.finish_group(group, if is_appended { Change::Appended } else { Change::Inserted });
    }
    Ok(plan)
}

fn meaningless(id: char) -> Fault {
    Fault::made(format!(
        "ERR The {id} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by \
         specifying a proper ID, or use the > ID to get new messages. The {id} ID would just return an empty result set."
    ))
}

/// Gives a consumer up to `max_count` entries after the group's last ID, and returns their number.
fn deliver(
    reply: &mut Reply,
    (log, group, consumer): (&Log, &mut Group, ConsumerId),
    max_count: usize,
    now: i64,
    reading: &ReadOptions,
    effects: &mut GroupEffects,
) -> Read<usize> {
    log.visit(undelivered(group), Order::OldestFirst, max_count, &mut |entry| {
        let id = entry.id;
        // Increment the count of entries read if no entry in between was deleted. Otherwise compute it again.
        let counts = group.last >= log.first() && !log.has_gap_from(group.last);
        group.entries_read = match group.entries_read.filter(|_| counts) {
            Some(read) => Some(read.wrapping_add(1)),
            None => log.position(id),
        };
        group.last = id;
        match reading.claim {
            Some(_) => claim::write_claimed(reply, entry, 0, 0),
            None => write_entry(reply, entry),
        }
        if !reading.no_ack {
            group.deliver(id, consumer, now, 1);
            group.consumer_mut(consumer).active = now;
            effects.claimed(id, now, 1);
        }
    })
}

/// Redelivers a consumer's pending entries after an ID. Deleted entries are returned without fields. Returns whether
/// any delivery was counted.
fn redeliver(
    reply: &mut Reply,
    (log, group, consumer): (&Log, &mut Group, ConsumerId),
    after: StreamId,
    max_count: usize,
    now: i64,
    effects: &mut GroupEffects,
) -> Read<bool> {
    let mut redelivered = false;
    let start = after.next().unwrap_or(StreamId::MAX);
    let pending = group.consumer(consumer).pending_from(start).take(max_count);
    let mut ids = Vec::with_capacity(pending.clone().count());
    ids.extend(pending);
    reply.array(ids.len());
    for id in ids {
        if !log.with_entry(id, &mut |entry| write_entry(reply, entry))? {
            reply.array(2);
            write_id(reply, id);
            reply.null_array();
            continue;
        }
        if let Some(delivery) = group.delivery(id) {
            let count = delivery.count.saturating_add(1);
            group.deliver(id, consumer, now, count);
            effects.claimed(id, now, count);
            redelivered = true;
        }
    }
    Ok(redelivered)
}
