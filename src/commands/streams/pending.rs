//! Commands on pending entries, which were delivered but not acknowledged. XPENDING lists them, and XCLAIM and
//! XAUTOCLAIM transfer them to another consumer.

use super::groups::{GroupEffects, find_or_create_consumer, record_group_effects, record_position};
use super::plan::{Change, Plan};
use super::{interval_end, interval_start, no_group, quoting_error, strict_id, write_entry, write_id};
use crate::collections::stream::{Lookup, RepeatableReads};
use crate::commands::gather::list_arguments;
use crate::commands::{Context, Handled, Options, Outcome, int, int_in};
use crate::keyspace::ValueRef;
use crate::resp::{Args, Fault, Reply};
use crate::structures::stream::{Group, Stream, StreamId};
use crate::structures::{ForKey, Read};

/// The filters of the extended form of XPENDING.
struct Window<'a> {
    min_idle: i64,
    start: StreamId,
    end: StreamId,
    max_count: usize,
    consumer: Option<&'a [u8]>,
}

impl<'a> Window<'a> {
    fn read(args: Args<'a>) -> Result<Self, Fault> {
        let (mut at, mut min_idle) = (3, 0);
        if args.is(3, "IDLE") {
            min_idle = int(args.at(4))?;
            if args.len() < 8 {
                return Err(Fault::Syntax);
            }
            at = 5;
        }
        let max_count = usize::try_from(int(args.at(at + 2))?.max(0)).unwrap_or(usize::MAX);
        let (start, end) = (interval_start(args.at(at))?, interval_end(args.at(at + 1))?);
        Ok(Window { min_idle, start, end, max_count, consumer: args.get(at + 3) })
    }
}

pub(super) fn xpending(ctx: &mut Context, args: Args) -> Handled {
    let window = match args.len() {
        3 => None,
        6..=9 => Some(Window::read(args)?),
        _ => return Err(Fault::Syntax),
    };
    let (key, name, now) = (args.at(1), args.at(2), ctx.keys.now());
    let reply = &mut ctx.reply;
    let stream = ctx.keys.read_stream(key)?;
    let group = stream.and_then(|stream| stream.groups.get(name)).ok_or_else(|| no_group(key, name))?;
    match window {
        None => write_summary(reply, group),
        Some(window) => write_window(reply, group, &window, now),
    }
    Ok(Outcome::Done)
}

fn write_summary(reply: &mut Reply, group: &Group) {
    reply.array(4);
    reply.count(group.pending());
    let Some((first, last)) = group.pending_ends() else {
        reply.null();
        reply.null();
        return reply.null_array();
    };
    write_id(reply, first);
    write_id(reply, last);
    let busy = || group.consumers().filter(|consumer| consumer.pending() > 0);
    reply.array(busy().count());
    for consumer in busy() {
        reply.array(2);
        reply.bulk(consumer.name());
        reply.bulk_int(consumer.pending() as i64);
    }
}

fn write_window(reply: &mut Reply, group: &Group, window: &Window, now: i64) {
    let (mark, mut count) = (reply.defer(), 0);
    // Returns whether more entries are wanted, so that the scan stops after the last one.
    let mut write = |id: StreamId| {
        let Some(delivery) = group.delivery(id) else { return true };
        if delivery.is_idle(window.min_idle, now) {
            count += 1;
            reply.array(4);
            write_id(reply, id);
            reply.bulk(group.owner(delivery));
            reply.int(delivery.consumer().map_or(-1, |_| now.saturating_sub(delivery.time).max(0)));
            reply.int(delivery.count);
        }
        count < window.max_count
    };
    match window.consumer.map(|name| group.find_consumer(name)) {
        _ if window.max_count == 0 => {}
        Some(None) => {}
        Some(Some(consumer)) => {
            let ids = group.consumer(consumer).pending_from(window.start);
            let _all = ids.take_while(|id| *id <= window.end).all(&mut write);
        }
        None => {
            let ids = group.pending_from(window.start).map(|(id, _)| id);
            let _all = ids.take_while(|id| *id <= window.end).all(&mut write);
        }
    }
    reply.fill_array(mark, count);
}

/// Parses a minimum idle time. A negative one counts as 0.
fn min_idle(text: &[u8], fault: &'static str) -> Result<i64, Fault> {
    int_in(text, i64::MIN..=i64::MAX, Fault::Text(fault)).map(|idle| idle.max(0))
}

/// The options of XCLAIM.
struct Claim {
    /// The IDs from argument 5 on, in their given order.
    ids: Vec<StreamId>,
    /// The delivery time to record.
    time: i64,
    count: Option<i64>,
    force: bool,
    just_id: bool,
    last: StreamId,
}

impl Claim {
    fn read(args: Args, now: i64, is_repeated: bool) -> Result<Self, Fault> {
        let ids = list_arguments(args.iter_from(5).map_while(|text| StreamId::parse(text, 0)).map(Ok))?;
        let mut options = Options::new(args, 5 + ids.len());
        let mut claim = Claim { ids, time: -1, count: None, force: false, just_id: false, last: StreamId::MIN };
        let number = |text, fault| int_in(text, i64::MIN..=i64::MAX, Fault::Text(fault));
        while options.left() > 0 {
            let valued = options.left() > 1;
            if options.take("FORCE") {
                claim.force = true;
            } else if options.take("JUSTID") {
                claim.just_id = true;
            } else if valued && options.take("IDLE") {
                let idle = number(options.value()?, "ERR Invalid IDLE option argument for XCLAIM")?;
                claim.time = now.wrapping_sub(idle);
            } else if valued && options.take("TIME") {
                claim.time = number(options.value()?, "ERR Invalid TIME option argument for XCLAIM")?;
            } else if valued && options.take("RETRYCOUNT") {
                let count = number(options.value()?, "ERR Invalid RETRYCOUNT option argument for XCLAIM")?;
                claim.count = Some(count).filter(|count| *count >= 0);
            } else if valued && options.take("LASTID") {
                claim.last = strict_id(options.value()?, 0)?;
            } else {
                let option = args.at(options.at());
                return Err(quoting_error(["ERR Unrecognized XCLAIM option '", "'", ""], option, b""));
            }
        }
        // A negative or future time is not an error, and counts as now. A replayed effect keeps its time, so that
        // replicas agree with their master even if their clocks do not.
        if claim.time < 0 || claim.time > now && !is_repeated {
            claim.time = now;
        }
        Ok(claim)
    }
}

/// Takes an ID that a command examines, and whether it would claim it. Returns whether that entry exists.
type Examine<'e> = &'e mut dyn FnMut(StreamId, bool) -> Read<bool>;

/// Reports the IDs that a command examines. Returns how that changes the group.
type Claims<'c> = &'c dyn Fn(&Group, Examine) -> Read<Change>;

/// Checks that there is memory for XCLAIM or XAUTOCLAIM, and reads the entries that they need. The caller must hold [`RepeatableReads`].
fn plan_claims(ctx: &mut Context, args: Args, just_id: bool, claims: Claims) -> Result<(), Fault> {
    let lookup = Lookup::new(&ctx.keys);
    let Some(ValueRef::Stream(Stream { log, groups, .. })) = ctx.keys.held(args.at(1)) else { return Ok(()) };
    let Some(group) = groups.get(args.at(2)) else { return Ok(()) };
    let mut plan = Plan::default();
    plan.begin_group(args.at(1), group, args.at(3));
    let change = claims(group, &mut |id, is_claimed| {
        let exists = if is_claimed && !just_id {
            log.with_entry(id, &mut |entry| plan.add_reply(id, Some(entry)))?
        } else {
            lookup.contains(log, id)?
        };
        if exists && is_claimed {
            plan.add_delivery(id, group.delivery(id).map_or(0, |delivery| delivery.count));
        } else if !exists && group.delivery(id).is_some() {
            plan.add_removal(id);
        }
        if !exists || is_claimed && just_id {
            plan.add_reply(id, None);
        }
        Ok(exists)
    });
    plan.finish_group(group, change.for_key(args.at(1))?);
    plan.reserve(ctx)
}

pub(super) fn xclaim(ctx: &mut Context, args: Args) -> Handled {
    let (key, name, consumer_name, now) = (args.at(1), args.at(2), args.at(3), ctx.keys.now());
    if ctx.keys.read_stream(key)?.is_none_or(|stream| stream.groups.get(name).is_none()) {
        return Err(no_group(key, name));
    }
    let min_idle_ms = min_idle(args.at(4), "ERR Invalid min-idle-time argument for XCLAIM")?;
    let claim = Claim::read(args, now, ctx.keys.space().is_repeated())?;
    let _reads = RepeatableReads::begin(&ctx.keys);
    let lookup = Lookup::new(&ctx.keys);
    plan_claims(ctx, args, claim.just_id, &|group, examine| {
        let claimed =
            |id: &&StreamId| group.delivery(**id).map_or(claim.force, |delivery| delivery.is_idle(min_idle_ms, now));
        // An entry that was deleted is acknowledged however long it has been idle.
        claim.ids.iter().try_for_each(|id| examine(*id, claimed(&id)).map(drop))?;
        // XREADGROUP is replayed as XCLAIM with FORCE, which usually appends.
        let last = group.pending_ends().map_or(StreamId::MIN, |(_, last)| last);
        Ok(match claim.ids.iter().all(|&id| group.delivery(id).is_some()) || !claim.force {
            true => Change::Claimed,
            false if claim.ids.first() > Some(&last) && claim.ids.is_sorted() => Change::Appended,
            false => Change::Inserted,
        })
    })?;
    let recording = ctx.keys.space().changes.record_effects;
    let reply = &mut ctx.reply;
    let Some(Stream { log, groups, .. }) = ctx.keys.stream_mut(key)? else { return Err(no_group(key, name)) };
    let Some(group) = groups.get_mut(name) else { return Err(no_group(key, name)) };
    let advanced = claim.last > group.last;
    if advanced {
        group.last = claim.last;
    }
    let (consumer, created) = find_or_create_consumer(group, consumer_name, now);
    group.consumer_mut(consumer).seen = now;
    let mut effects = GroupEffects::new(recording);
    let (mark, mut count, mut changes) = (reply.defer(), 0, 0);
    for &id in &claim.ids {
        if !lookup.contains(log, id).for_key(key)? {
            // A deleted entry is removed from the pending entries.
            if group.acknowledge(id) {
                effects.dropped(id);
                changes += 1;
            }
            continue;
        }
        let times = match group.delivery(id) {
            None if !claim.force => continue,
            Some(delivery) if !delivery.is_idle(min_idle_ms, now) => continue,
            Some(delivery) => delivery.count,
            None => 1,
        };
        let times = claim.count.unwrap_or(times.saturating_add(i64::from(!claim.just_id)));
        group.deliver(id, consumer, claim.time, times);
        group.consumer_mut(consumer).active = now;
        effects.claimed(id, claim.time, times);
        if claim.just_id {
            write_id(reply, id);
        } else {
            log.with_entry(id, &mut |entry| write_entry(reply, entry)).for_key(key)?;
        }
        count += 1;
        changes += 1;
    }
    reply.fill_array(mark, count);
    let position = (group.last, group.entries_read);
    if count > 0 && group.has_claimers {
        // With FORCE or an earlier time, a blocked XREADGROUP CLAIM is due sooner.
        ctx.keys.wake(key);
    }
    record_group_effects(ctx, key, name, consumer_name, created, effects);
    if advanced {
        record_position(ctx, key, name, position);
    }
    // Redis counts a new last ID as a change only if nothing else changed.
    ctx.keys.dirty(if changes == 0 { u64::from(advanced) } else { changes });
    Ok(Outcome::Done)
}

/// How many pending entries XAUTOCLAIM scans for each one that COUNT lets it claim.
const SCANS_PER_CLAIM: usize = 10;

pub(super) fn xautoclaim(ctx: &mut Context, args: Args) -> Handled {
    let (key, name, consumer_name, now) = (args.at(1), args.at(2), args.at(3), ctx.keys.now());
    let min_idle_ms = min_idle(args.at(4), "ERR Invalid min-idle-time argument for XAUTOCLAIM")?;
    let start = interval_start(args.at(5))?;
    let (mut max_count, mut just_id) = (100, false);
    let mut options = Options::new(args, 6);
    while options.left() > 0 {
        if options.left() > 1 && options.take("COUNT") {
            let fault = Fault::Text("ERR COUNT must be > 0");
            let count = int_in(options.value()?, 1..=i64::MAX / 16, fault)?;
            max_count = usize::try_from(count).unwrap_or(usize::MAX);
        } else if options.take("JUSTID") {
            just_id = true;
        } else {
            return Err(Fault::Syntax);
        }
    }
    // Redis counts this as a read in its hit and miss statistics.
    ctx.keys.read_stream(key)?;
    let _reads = RepeatableReads::begin(&ctx.keys);
    plan_claims(ctx, args, just_id, &|group, examine| {
        let mut left = max_count;
        for (id, delivery) in group.pending_from(start).take(max_count.saturating_mul(SCANS_PER_CLAIM)) {
            let is_idle = delivery.is_idle(min_idle_ms, now);
            left -= usize::from(!examine(id, is_idle)? || is_idle);
            if left == 0 {
                break;
            }
        }
        Ok(Change::Claimed)
    })?;
    let recording = ctx.keys.space().changes.record_effects;
    let reply = &mut ctx.reply;
    let Some(Stream { log, groups, .. }) = ctx.keys.stream_mut(key)? else { return Err(no_group(key, name)) };
    let Some(group) = groups.get_mut(name) else { return Err(no_group(key, name)) };
    let (consumer, created) = find_or_create_consumer(group, consumer_name, now);
    group.consumer_mut(consumer).seen = now;

    let mut scans_left = max_count.saturating_mul(SCANS_PER_CLAIM);
    let (mut claimed, mut deleted) = (Vec::new(), Vec::new());
    let mut effects = GroupEffects::new(recording);
    // The cursor: the next pending entry to scan, or `None` at the end.
    let mut next = group.pending_from(start).next().map(|(id, _)| id);
    while let Some(id) = next.filter(|_| scans_left > 0 && claimed.len() + deleted.len() < max_count) {
        scans_left -= 1;
        next = id.next().and_then(|after| group.pending_from(after).next()).map(|(id, _)| id);
        if !log.contains(id, false).for_key(key)? {
            group.acknowledge(id);
            effects.dropped(id);
            deleted.push(id);
            continue;
        }
        let Some(delivery) = group.delivery(id) else { continue };
        if !delivery.is_idle(min_idle_ms, now) {
            continue;
        }
        let times = delivery.count.saturating_add(i64::from(!just_id));
        group.deliver(id, consumer, now, times);
        group.consumer_mut(consumer).active = now;
        effects.claimed(id, now, times);
        claimed.push(id);
    }

    reply.array(3);
    write_id(reply, next.unwrap_or_default());
    reply.array(claimed.len());
    for &id in &claimed {
        if just_id {
            write_id(reply, id);
        } else {
            log.with_entry(id, &mut |entry| write_entry(reply, entry)).for_key(key)?;
        }
    }
    reply.array(deleted.len());
    deleted.iter().for_each(|&id| write_id(reply, id));
    record_group_effects(ctx, key, name, consumer_name, created, effects);
    ctx.keys.dirty((claimed.len() + deleted.len()) as u64);
    Ok(Outcome::Done)
}
