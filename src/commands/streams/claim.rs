//! Redelivery: XNACK releases pending entries, and XREADGROUP CLAIM takes released and idle ones.

use super::groups::GroupEffects;
use super::plan::{Change, Plan};
use super::{no_group, quoting_error, strict_id, write_fields};
use crate::collections::stream::Lookup;
use crate::commands::gather::list_arguments;
use crate::commands::{Context, Handled, Options, Outcome, Size, int, int_in};
use crate::memory::Need;
use crate::resp::{Args, Fault, Reply};
use crate::structures::stream::{ConsumerId, Delivery, Entry, Group, Log, Stream, StreamId};
use crate::structures::{ForKey, Read};

/// The most bytes that a pending entry takes in its group's queue, whose chunks may be half empty.
const QUEUED_BYTES: usize = 4 * size_of::<StreamId>();

/// Reads the argument of CLAIM.
pub(super) fn read_min_idle(text: &[u8]) -> Result<i64, Fault> {
    match int_in(text, i64::MIN..=i64::MAX, Fault::Text("ERR min-idle-time is not an integer or out of range"))? {
        ..0 => Err(Fault::Text("ERR min-idle-time must be a positive integer")),
        min_idle => Ok(min_idle),
    }
}

/// Builds the queue that makes CLAIM fast, if it takes at most half of the free memory.
pub(super) fn build_queue(group: &mut Group) {
    group.has_claimers = true;
    if !group.queues_all()
        && Need::default().blocks(2 * group.pending() * QUEUED_BYTES, 0).piece(group.pending()).fits()
    {
        group.queue_all();
    }
}

/// Whether an entry has been idle for at least `min_idle` milliseconds.
fn is_due(delivery: &Delivery, min_idle: i64, now: i64) -> bool {
    min_idle <= 0 || now.saturating_sub(delivery.time) >= min_idle
}

/// Visits up to `max_count` entries that have been idle for `min_idle` milliseconds, longest first, and returns the time when
/// the next entry will qualify. Deleted entries stay pending, as in Redis.
pub(super) fn visit_idle(
    log: &Log,
    group: &Group,
    (min_idle, now): (i64, i64),
    mut max_count: usize,
    visit: &mut dyn FnMut(Entry, &Delivery),
) -> Read<Option<i64>> {
    let mut queue = group.longest_idle();
    while let Some((id, delivery)) = (max_count > 0).then(|| queue.next()).flatten() {
        if is_due(delivery, min_idle, now) {
            max_count -= usize::from(log.with_entry(id, &mut |entry| visit(entry, delivery))?);
        } else if log.contains(id, false)? {
            return Ok(delivery.time.checked_add(min_idle));
        }
    }
    Ok(None)
}

/// Lists the IDs of those entries.
pub(super) fn find_idle(
    log: &Log,
    group: &Group,
    min_idle: i64,
    now: i64,
    max_count: usize,
) -> Read<(Vec<StreamId>, Option<i64>)> {
    let mut ids = Vec::new();
    let next = visit_idle(log, group, (min_idle, now), max_count, &mut |entry, _| ids.push(entry.id))?;
    Ok((ids, next))
}

/// Writes an entry as XREADGROUP CLAIM does, with its idle time and the number of its earlier deliveries.
pub(super) fn write_claimed(reply: &mut Reply, entry: Entry, idle: i64, count: i64) {
    reply.array(4);
    write_fields(reply, entry);
    reply.int(idle);
    reply.int(count);
}

/// Gives a consumer the entries that [`find_idle`] returned.
pub(super) fn take(
    reply: &mut Reply,
    (log, group, consumer): (&Log, &mut Group, ConsumerId),
    ids: &[StreamId],
    now: i64,
    effects: &mut GroupEffects,
) -> Read<()> {
    for &id in ids {
        let Some(&delivery) = group.delivery(id) else { continue };
        let idle = now.saturating_sub(delivery.time).max(0);
        log.with_entry(id, &mut |entry| write_claimed(reply, entry, idle, delivery.count))?;
        let count = delivery.count.saturating_add(1);
        group.deliver(id, consumer, now, count);
        group.consumer_mut(consumer).active = now;
        effects.claimed(id, now, count);
    }
    Ok(())
}

/// The options of XNACK.
struct Release {
    /// Computes the new delivery count from the old one.
    mode: fn(i64) -> i64,
    count: Option<i64>,
    force: bool,
    ids: Vec<StreamId>,
}

impl Release {
    fn read(args: Args) -> Result<Self, Fault> {
        let mut options = Options::new(args, 3);
        let mode: fn(i64) -> i64 = if options.take("SILENT") {
            |count| count.max(1) - 1
        } else if options.take("FAIL") {
            |count| count
        } else if options.take("FATAL") {
            |_| i64::MAX
        } else {
            return Err(Fault::Text("ERR mode must be SILENT, FAIL, or FATAL"));
        };
        let (mut count, mut force, mut texts) = (None, false, Vec::new());
        while options.left() > 0 {
            if options.left() > 1 && options.take("IDS") {
                let fault = Fault::Text("ERR numids must be a positive integer");
                let number = int_in(options.value()?, 1..=i32::MAX.into(), fault)?;
                if number > options.left() as i64 {
                    return Err(Fault::Text("ERR number of IDs doesn't match numids"));
                }
                texts = list_arguments((0..number).map(|_| options.value()))?;
            } else if options.take("FORCE") {
                force = true;
            } else if options.left() > 1 && options.take("RETRYCOUNT") {
                count = Some(int(options.value()?)?);
                if count < Some(0) {
                    return Err(Fault::Text("ERR Invalid RETRYCOUNT value, must be >= 0"));
                }
            } else {
                return Err(quoting_error(["ERR Unrecognized XNACK option '", "'", ""], args.at(options.at()), b""));
            }
        }
        if texts.is_empty() {
            return Err(Fault::Text("ERR syntax error, expected IDS keyword"));
        }
        let ids = list_arguments(texts.into_iter().map(|text| strict_id(text, 0)))?;
        Ok(Release { mode, count, force, ids })
    }

    /// Records the command with FORCE and only these IDs.
    fn record(&self, ctx: &mut Context, args: Args) {
        let texts: Vec<_> = self.ids.iter().map(|id| id.text()).collect();
        let number = texts.len().to_string();
        let count = self.count.map(|count| count.to_string());
        let mut words: Vec<&[u8]> = args.iter_from(0).take(4).collect();
        words.extend(count.iter().flat_map(|count| [b"RETRYCOUNT", count.as_bytes()]));
        words.extend([b"FORCE", b"IDS".as_slice(), number.as_bytes()]);
        words.extend(texts.iter().map(|text| &text[..]));
        ctx.keys.effect(&words);
    }
}

pub(super) fn xnack(ctx: &mut Context, args: Args) -> Handled {
    let (key, name) = (args.at(1), args.at(2));
    let lookup = Lookup::new(&ctx.keys);
    let Some(Stream { log, groups, .. }) = ctx.keys.stream_mut(key)? else { return Err(no_group(key, name)) };
    let group = groups.get_mut(name).ok_or_else(|| no_group(key, name))?;
    let mut release = Release::read(args)?;
    let given = release.ids.len();
    let mut result = Ok(());
    release.ids.retain(|&id| {
        let mut exists = || result.is_ok() && lookup.contains(log, id).map_err(|error| result = Err(error)) == Ok(true);
        group.delivery(id).is_some() || release.force && exists()
    });
    result.for_key(key)?;
    let is_rewritten = lookup.must_log_only_found() && release.force && release.ids.len() < given;
    let mut plan = Plan::default();
    plan.add_changes(release.ids.len());
    plan.finish_group(group, if release.force { Change::Inserted } else { Change::Claimed });
    let mut need = plan.into_need();
    if is_rewritten {
        ctx.room.add_effects(
            &mut need,
            Size { count: args.len(), bytes: 2 * args.size() + 24 * given, longest: args.size() },
        );
    }
    ctx.room.reserve(&need)?;
    for &id in &release.ids {
        let count = group.delivery(id).map_or(0, |delivery| delivery.count);
        group.release(id, release.count.unwrap_or((release.mode)(count)));
    }
    let released = release.ids.len() as u64;
    if released > 0 {
        if is_rewritten {
            release.record(ctx, args);
        }
        ctx.keys.note_extended_stream(key);
        ctx.keys.wake(key);
        ctx.keys.dirty(released);
    }
    ctx.reply.int(released as i64);
    Ok(Outcome::Done)
}
