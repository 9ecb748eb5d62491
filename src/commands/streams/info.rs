//! The XINFO subcommands, which describe streams, groups and consumers.

use super::read::write_entries;
use super::{no_group_in, reply_help, write_entry, write_id};
use crate::commands::{Context, Handled, Outcome, int};
use crate::resp::{Args, Fault, Reply};
use crate::structures::stream::{Consumer, Group, Order, Stream, StreamId};
use crate::structures::{ForKey, Read};

fn int_or_null(reply: &mut Reply, number: Option<i64>) {
    match number {
        Some(number) => reply.int(number),
        None => reply.null(),
    }
}

pub(super) fn xinfo_help(ctx: &mut Context, _args: Args) -> Handled {
    reply_help(ctx, "xinfo")
}

pub(super) fn xinfo_consumers(ctx: &mut Context, args: Args) -> Handled {
    let (key, name, now) = (args.at(2), args.at(3), ctx.keys.now());
    let reply = &mut ctx.reply;
    let stream = ctx.keys.read_stream(key)?.ok_or(Fault::NoSuchKey)?;
    let group = stream.groups.get(name).ok_or_else(|| no_group_in(key, name))?;
    reply.array(group.consumers().len());
    for consumer in group.consumers() {
        reply.map(4);
        reply.bulk(b"name");
        reply.bulk(consumer.name());
        reply.bulk(b"pending");
        reply.count(consumer.pending());
        reply.bulk(b"idle");
        reply.int(now.saturating_sub(consumer.seen).max(0));
        reply.bulk(b"inactive");
        reply.int(match consumer.active {
            -1 => -1,
            active => now.saturating_sub(active),
        });
    }
    Ok(Outcome::Done)
}

pub(super) fn xinfo_groups(ctx: &mut Context, args: Args) -> Handled {
    let reply = &mut ctx.reply;
    let stream = ctx.keys.read_stream(args.at(2))?.ok_or(Fault::NoSuchKey)?;
    reply.array(stream.groups.len());
    for group in stream.groups.iter() {
        reply.map(6);
        reply.bulk(b"name");
        reply.bulk(group.name());
        reply.bulk(b"consumers");
        reply.count(group.consumers().len());
        reply.bulk(b"pending");
        reply.count(group.pending());
        reply.bulk(b"last-delivered-id");
        write_id(reply, group.last);
        reply.bulk(b"entries-read");
        int_or_null(reply, group.entries_read);
        reply.bulk(b"lag");
        int_or_null(reply, stream.lag(group));
    }
    Ok(Outcome::Done)
}

/// The default COUNT of XINFO STREAM FULL.
const DEFAULT_FULL_COUNT: usize = 10;

pub(super) fn xinfo_stream(ctx: &mut Context, args: Args) -> Handled {
    let reply = &mut ctx.reply;
    let key = args.at(2);
    let stream = ctx.keys.read_stream(key)?.ok_or(Fault::NoSuchKey)?;
    let max_count = match args.len() {
        3 => None,
        4 | 6 if args.is(3, "FULL") && (args.len() == 4 || args.is(4, "COUNT")) => {
            Some(match args.get(5).map(int).transpose()? {
                None | Some(..0) => DEFAULT_FULL_COUNT,
                Some(0) => usize::MAX,
                Some(count) => usize::try_from(count).unwrap_or(usize::MAX),
            })
        }
        _ => return Err(Fault::bad_subcommand(args)),
    };
    let log = &stream.log;
    reply.map(if max_count.is_some() { 9 } else { 10 });
    reply.bulk(b"length");
    reply.int(log.len() as i64);
    reply.bulk(b"radix-tree-keys");
    reply.int(log.count_nodes(false).for_key(key)? as i64);
    reply.bulk(b"radix-tree-nodes");
    reply.count(log.radix_nodes().for_key(key)?);
    reply.bulk(b"last-generated-id");
    write_id(reply, log.last);
    reply.bulk(b"max-deleted-entry-id");
    write_id(reply, log.max_deleted);
    reply.bulk(b"entries-added");
    reply.int(log.added as i64);
    reply.bulk(b"recorded-first-entry-id");
    write_id(reply, log.first());
    match max_count {
        Some(max_count) => write_full(reply, stream, max_count).for_key(key)?,
        None => {
            reply.bulk(b"groups");
            reply.count(stream.groups.len());
            for (name, order) in [("first-entry", Order::OldestFirst), ("last-entry", Order::NewestFirst)] {
                reply.bulk(name.as_bytes());
                if log.visit(StreamId::ALL, order, 1, &mut |entry| write_entry(reply, entry)).for_key(key)? == 0 {
                    reply.null();
                }
            }
        }
    }
    Ok(Outcome::Done)
}

fn write_full(reply: &mut Reply, stream: &Stream, max_count: usize) -> Read<()> {
    reply.bulk(b"entries");
    write_entries(reply, &stream.log, StreamId::ALL, Order::OldestFirst, max_count)?;
    reply.bulk(b"groups");
    reply.array(stream.groups.len());
    for group in stream.groups.iter() {
        reply.map(7);
        reply.bulk(b"name");
        reply.bulk(group.name());
        reply.bulk(b"last-delivered-id");
        write_id(reply, group.last);
        reply.bulk(b"entries-read");
        int_or_null(reply, group.entries_read);
        reply.bulk(b"lag");
        int_or_null(reply, stream.lag(group));
        reply.bulk(b"pel-count");
        reply.count(group.pending());
        reply.bulk(b"pending");
        reply.array(group.pending().min(max_count));
        for (id, delivery) in group.pending_from(StreamId::MIN).take(max_count) {
            reply.array(4);
            write_id(reply, id);
            reply.bulk(group.owner(delivery));
            reply.int(delivery.time);
            reply.int(delivery.count);
        }
        reply.bulk(b"consumers");
        reply.array(group.consumers().len());
        for consumer in group.consumers() {
            write_consumer(reply, group, consumer, max_count);
        }
    }
    Ok(())
}

fn write_consumer(reply: &mut Reply, group: &Group, consumer: &Consumer, max_count: usize) {
    reply.map(5);
    reply.bulk(b"name");
    reply.bulk(consumer.name());
    reply.bulk(b"seen-time");
    reply.int(consumer.seen);
    reply.bulk(b"active-time");
    reply.int(consumer.active);
    reply.bulk(b"pel-count");
    reply.count(consumer.pending());
    reply.bulk(b"pending");
    reply.array(consumer.pending().min(max_count));
    for id in consumer.pending_from(StreamId::MIN).take(max_count) {
        let (time, count) = group.delivery(id).map_or((0, 0), |delivery| (delivery.time, delivery.count));
        reply.array(3);
        write_id(reply, id);
        reply.int(time);
        reply.int(count);
    }
}
