//! Sorted set commands.
//!
//! This file declares the commands and implements those on single members. [`ranges`] has ranges by rank, score and
//! member, [`combine`] has unions, intersections and differences, and [`pops`] has pops, ZRANDMEMBER and ZSCAN.

mod combine;
mod pops;
mod ranges;
#[cfg(test)]
mod tests;

use super::{Context, DataHandler, Handled, Outcome, Pass, double};
use crate::collections::sorted_set;
use crate::keyspace::{Class, Value};
use crate::resp::{Args, Fault, Reply};
use crate::structures::Limits;
use crate::structures::listpack::Item;
use crate::structures::sorted_set::{Change, SortedSet, Span};
use crate::structures::{ForKey, Read};
use combine::{zdiff, zdiffstore, zinter, zintercard, zinterstore, zunion, zunionstore};
use pops::{bzmpop, bzpopmax, bzpopmin, zmpop, zpopmax, zpopmin, zrandmember, zscan};
use ranges::{
    zcount, zlexcount, zrange, zrangebylex, zrangebyscore, zrangestore, zremrangebylex, zremrangebyrank,
    zremrangebyscore, zrevrange, zrevrangebylex, zrevrangebyscore,
};

commands! {
    /// The sorted set commands.
    pub static TABLE: DataHandler, group "sorted-set";

    /// Sets or increments the scores of sorted set members, adding new members as needed.
    "zadd" {
        since "1.2.0", cost "O(log N) for each member", flags [WRITE DENYOOM FAST],
        args "key@RW.update [condition=(NX | XX)] [comparison=(GT | LT)] [CH] [INCR] data=(score:double member)...",
        reply "int | incr: double?",
        marks [OWN_EFFECT VALIDATES],
        run zadd,
    }
    /// Adds to the score of a member, which starts from 0.
    "zincrby" {
        since "1.2.0", cost "O(log N)", flags [WRITE DENYOOM FAST],
        args "key@RW.access.update increment:int member",
        reply "double",
        marks [OWN_EFFECT VALIDATES],
        run zincrby,
    }
    /// Removes members from a sorted set and returns the number removed.
    "zrem" {
        since "1.2.0", cost "O(log N) for each member", flags [WRITE FAST],
        args "key@RW.delete member...",
        reply "int",
        run zrem,
    }
    /// Counts the members of a sorted set.
    "zcard" {
        since "1.2.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO",
        reply "int",
        marks [SCOPED],
        run zcard,
    }
    /// Returns the score of a member.
    "zscore" {
        since "1.2.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO.access member",
        reply "double?",
        marks [SCOPED],
        run zscore,
    }
    /// Returns the scores of several members.
    "zmscore" {
        since "6.2.0", cost "O(1) for each member", flags [READONLY FAST],
        args "key@RO.access member...",
        reply "[double?]",
        marks [SCOPED],
        run zmscore,
    }
    /// Returns the zero-based rank of a member, lowest score first.
    "zrank" {
        since "2.0.0", cost "O(log N)", flags [READONLY FAST],
        args "key@RO.access member [WITHSCORE]",
        reply "int? | withscore: [int double]?",
        marks [SCOPED],
        run zrank,
    }
    /// Returns the zero-based rank of a member, highest score first.
    "zrevrank" {
        since "2.0.0", cost "O(log N)", flags [READONLY FAST],
        args "key@RO.access member [WITHSCORE]",
        reply "int? | withscore: [int double]?",
        marks [SCOPED],
        run zrevrank,
    }
    /// Counts the members with scores in a range.
    "zcount" {
        since "2.0.0", cost "O(log N)", flags [READONLY FAST],
        args "key@RO.access min:double max:double",
        reply "int",
        marks [SCOPED],
        run zcount,
    }
    /// Counts the members in a lexicographic range.
    "zlexcount" {
        since "2.8.9", cost "O(log N)", flags [READONLY FAST],
        args "key@RO.access min max",
        reply "int",
        run zlexcount,
    }
    /// Returns the members in a rank, score or lexicographic range.
    "zrange" {
        since "1.2.0", cost "O(log N + M), M being the entries in the reply", flags [READONLY],
        args "key@RO.access start stop [sortby=(BYSCORE | BYLEX)] [REV] [LIMIT limit=(offset:int count:int)] [WITHSCORES]",
        reply "[bytes] | withscores: [[bytes double]]",
        marks [SCOPED],
        run zrange,
    }
    /// Stores the result of a ZRANGE and returns its size.
    "zrangestore" {
        since "6.2.0", cost "O(log N + M), M being the entries stored", flags [WRITE DENYOOM],
        args "dst@OW.update src@RO.access min max [sortby=(BYSCORE | BYLEX)] [REV] [LIMIT limit=(offset:int count:int)]",
        reply "int",
        run zrangestore,
    }
    /// Returns the members in a range of ranks, highest score first.
    "zrevrange" {
        since "1.2.0", cost "O(log N + M), M being the entries in the reply", flags [READONLY],
        args "key@RO.access start:int stop:int [WITHSCORES]",
        reply "[bytes] | withscores: [[bytes double]]",
        marks [SCOPED],
        run zrevrange,
    }
    /// Returns the members with scores in a range, lowest first.
    "zrangebyscore" {
        since "1.0.5", cost "O(log N + M), M being the entries in the reply", flags [READONLY],
        args "key@RO.access min:double max:double [WITHSCORES] [LIMIT limit=(offset:int count:int)]",
        reply "[bytes] | withscores: [[bytes double]]",
        marks [SCOPED],
        run zrangebyscore,
    }
    /// Returns the members with scores in a range, highest first.
    "zrevrangebyscore" {
        since "2.2.0", cost "O(log N + M), M being the entries in the reply", flags [READONLY],
        args "key@RO.access max:double min:double [WITHSCORES] [LIMIT limit=(offset:int count:int)]",
        reply "[bytes] | withscores: [[bytes double]]",
        marks [SCOPED],
        run zrevrangebyscore,
    }
    /// Returns the members in a lexicographic range. All scores must be equal.
    "zrangebylex" {
        since "2.8.9", cost "O(log N + M), M being the members in the reply", flags [READONLY],
        args "key@RO.access min max [LIMIT limit=(offset:int count:int)]",
        reply "[bytes]",
        run zrangebylex,
    }
    /// Returns the members in a lexicographic range, in reverse order. All scores must be equal.
    "zrevrangebylex" {
        since "2.8.9", cost "O(log N + M), M being the members in the reply", flags [READONLY],
        args "key@RO.access max min [LIMIT limit=(offset:int count:int)]",
        reply "[bytes]",
        run zrevrangebylex,
    }
    /// Removes the members in a range of ranks.
    "zremrangebyrank" {
        since "2.0.0", cost "O(M log N), M being the members removed", flags [WRITE],
        args "key@RW.delete start:int stop:int",
        reply "int",
        marks [BUFFERS_REMOVALS],
        run zremrangebyrank,
    }
    /// Removes the members with scores in a range.
    "zremrangebyscore" {
        since "1.2.0", cost "O(M log N), M being the members removed", flags [WRITE],
        args "key@RW.delete min:double max:double",
        reply "int",
        marks [BUFFERS_REMOVALS],
        run zremrangebyscore,
    }
    /// Removes the members in a lexicographic range. All scores must be equal.
    "zremrangebylex" {
        since "2.8.9", cost "O(M log N), M being the members removed", flags [WRITE],
        args "key@RW.delete min max",
        reply "int",
        marks [BUFFERS_REMOVALS],
        run zremrangebylex,
    }
    /// Removes and returns the members with the lowest scores.
    "zpopmin" {
        since "5.0.0", cost "O(M log N), M being the entries removed", flags [WRITE FAST],
        args "key@RW.access.delete [count:int]",
        reply "[bytes double] | [] | count: [[bytes double]]",
        marks [BUFFERS_REMOVALS],
        run zpopmin,
    }
    /// Removes and returns the members with the highest scores.
    "zpopmax" {
        since "5.0.0", cost "O(M log N), M being the entries removed", flags [WRITE FAST],
        args "key@RW.access.delete [count:int]",
        reply "[bytes double] | [] | count: [[bytes double]]",
        marks [BUFFERS_REMOVALS],
        run zpopmax,
    }
    /// Removes and returns members of the first non-empty sorted set.
    "zmpop" {
        since "7.0.0", cost "O(K + M log N), K being the keys and M the entries removed", flags [WRITE MOVABLEKEYS],
        args "numkeys:int key@RW.access.delete... where=(MIN | MAX) [COUNT count:int]",
        reply "[bytes [[bytes double]]]?",
        marks [BUFFERS_REMOVALS],
        run zmpop,
    }
    /// Pops the member with the lowest score from the first non-empty sorted set. Blocks while all are empty.
    "bzpopmin" {
        since "5.0.0", cost "O(log N)", flags [WRITE FAST BLOCKING],
        args "key@RW.access.delete... timeout:double",
        reply "[bytes bytes double]?",
        marks [BUFFERS_REMOVALS],
        run bzpopmin,
    }
    /// Pops the member with the highest score from the first non-empty sorted set. Blocks while all are empty.
    "bzpopmax" {
        since "5.0.0", cost "O(log N)", flags [WRITE FAST BLOCKING],
        args "key@RW.access.delete... timeout:double",
        reply "[bytes bytes double]?",
        marks [BUFFERS_REMOVALS],
        run bzpopmax,
    }
    /// Like ZMPOP, but blocks while all sorted sets are empty.
    "bzmpop" {
        since "7.0.0", cost "O(K + M log N), K being the keys and M the entries removed",
        flags [WRITE BLOCKING MOVABLEKEYS],
        args "timeout:double numkeys:int key@RW.access.delete... where=(MIN | MAX) [COUNT count:int]",
        reply "[bytes [[bytes double]]]?",
        marks [BUFFERS_REMOVALS],
        run bzmpop,
    }
    /// Returns random members of a sorted set. A negative count allows duplicates.
    "zrandmember" {
        since "6.2.0", cost "O(M log N), M being the members in the reply", flags [READONLY],
        args "key@RO.access [options=(count:int [WITHSCORES])]",
        reply "bytes? | count: [bytes] | withscores: [[bytes double]]",
        tips "nondeterministic_output",
        run zrandmember,
    }
    /// Returns the union of sorted sets, aggregating their scores.
    "zunion" {
        since "6.2.0", cost "O(N + M log M), N being the members of all inputs and M those in the reply",
        flags [READONLY MOVABLEKEYS],
        args "numkeys:int key@RO.access... [WEIGHTS weight:int...] [AGGREGATE aggregate=(SUM | MIN | MAX | COUNT)] [WITHSCORES]",
        reply "[bytes] | withscores: [[bytes double]]",
        run zunion,
    }
    /// Returns the intersection of sorted sets, aggregating their scores.
    "zinter" {
        since "6.2.0", cost "O(N K + M log M), N being the members of the smallest of K inputs, M those in the reply",
        flags [READONLY MOVABLEKEYS],
        args "numkeys:int key@RO.access... [WEIGHTS weight:int...] [AGGREGATE aggregate=(SUM | MIN | MAX | COUNT)] [WITHSCORES]",
        reply "[bytes] | withscores: [[bytes double]]",
        run zinter,
    }
    /// Returns the difference between the first sorted set and the others.
    "zdiff" {
        since "6.2.0", cost "O(N K + M log M), N being the members of the first of K inputs, M those in the reply",
        flags [READONLY MOVABLEKEYS],
        args "numkeys:int key@RO.access... [WITHSCORES]",
        reply "[bytes] | withscores: [[bytes double]]",
        run zdiff,
    }
    /// Stores the union of sorted sets, aggregating their scores.
    "zunionstore" {
        since "2.0.0", cost "O(N + M log M), N being the members of all inputs and M those stored",
        flags [WRITE DENYOOM MOVABLEKEYS],
        args "destination@OW.update numkeys:int key@RO.access... [WEIGHTS weight:int...] [AGGREGATE aggregate=(SUM | MIN | MAX | COUNT)]",
        reply "int",
        run zunionstore,
    }
    /// Stores the intersection of sorted sets, aggregating their scores.
    "zinterstore" {
        since "2.0.0", cost "O(N K + M log M), N being the members of the smallest of K inputs, M those stored",
        flags [WRITE DENYOOM MOVABLEKEYS],
        args "destination@OW.update numkeys:int key@RO.access... [WEIGHTS weight:int...] [AGGREGATE aggregate=(SUM | MIN | MAX | COUNT)]",
        reply "int",
        run zinterstore,
    }
    /// Stores the difference between the first sorted set and the others.
    "zdiffstore" {
        since "6.2.0", cost "O(N K + M log M), N being the members of the first of K inputs, M those stored",
        flags [WRITE DENYOOM MOVABLEKEYS],
        args "destination@OW.update numkeys:int key@RO.access...",
        reply "int",
        run zdiffstore,
    }
    /// Returns the size of the intersection of sorted sets, up to a limit.
    "zintercard" {
        since "7.0.0", cost "O(N K), N being the members of the smallest of K inputs", flags [READONLY MOVABLEKEYS],
        args "numkeys:int key@RO.access... [LIMIT limit:int]",
        reply "int",
        run zintercard,
    }
    /// Iterates over the members of a sorted set with a cursor.
    "zscan" {
        since "2.8.0", cost "O(1) per call, O(N) for a full iteration", flags [READONLY],
        args "key@RO.access cursor:int [MATCH pattern:pattern] [COUNT count:int] [NOSCORES]",
        reply "[bytes [bytes]]",
        tips "nondeterministic_output",
        run zscan,
    }
}

#[cfg_attr(feature = "fast-paths", inline(always))]
fn write_member(reply: &mut Reply, member: Item) {
    match member {
        Item::Bytes(bytes) => reply.bulk(bytes),
        Item::Int(number) => reply.bulk_int(number),
    }
}

/// Starts an array of `count` members, optionally with scores. RESP3 nests each member with its score, and RESP2 is
/// flat.
fn open_entries(reply: &mut Reply, count: usize, scores: bool) {
    reply.array(if scores && !reply.resp3() { count * 2 } else { count });
}

/// Writes one entry of an array that [`open_entries`] opened.
#[cfg_attr(feature = "fast-paths", inline(always))]
fn write_entry(reply: &mut Reply, member: Item, score: f64, scores: bool) {
    if scores && reply.resp3() {
        reply.array(2);
    }
    write_member(reply, member);
    if scores {
        reply.double(score);
    }
}

/// Writes all entries of a range as an array.
fn write_range(reply: &mut Reply, set: &SortedSet, span: Span, reverse: bool, scores: bool) -> Read<()> {
    open_entries(reply, span.count, scores);
    sorted_set::write_span(reply, set, span, reverse, |reply, member, score| write_entry(reply, member, score, scores))
}

/// The score of a member of a set that may be missing.
#[inline(always)]
pub(super) fn score_in(set: Option<&SortedSet>, key: &[u8], member: &[u8]) -> Result<Option<f64>, Fault> {
    let Some(set) = set else { return Ok(None) };
    set.read_score(member).for_key(key)
}

/// Replaces the value of `key` with `set`, or deletes the key if `set` is empty. Replies with the number of members.
fn store(ctx: &mut Context, key: &[u8], set: SortedSet, event: &'static str) -> Handled {
    let len = set.len();
    if len == 0 {
        ctx.keys.delete(key);
    } else {
        ctx.keys.put(key, Value::SortedSet(set));
        ctx.keys.modified(key, Class::SORTED_SET, event);
    }
    ctx.reply.count(len);
    Ok(Outcome::Done)
}

/// The options of ZADD.
#[derive(Default)]
struct AddOptions {
    nx: bool,
    xx: bool,
    gt: bool,
    lt: bool,
    ch: bool,
    incr: bool,
}

/// Calls [`SortedSet::update`], but ends a dry run if the member would change.
#[inline(always)]
pub(super) fn update_member(
    set: &mut SortedSet,
    member: &[u8],
    limits: &Limits,
    pass: Pass,
    decide: impl FnOnce(Option<f64>) -> Option<f64>,
) -> Result<Change, Fault> {
    if !pass.is_measuring() {
        return Ok(set.update(member, limits, decide));
    }
    let old = set.score(member);
    if decide(old).is_some_and(|score| Some(score) != old) {
        pass.validated()?;
    }
    Ok(Change::Unchanged)
}

fn zadd(ctx: &mut Context, args: Args) -> Handled {
    add(ctx, args, AddOptions::default())
}

fn zincrby(ctx: &mut Context, args: Args) -> Handled {
    add(ctx, args, AddOptions { incr: true, ..Default::default() })
}

fn add(ctx: &mut Context, args: Args, mut options: AddOptions) -> Handled {
    let key = args.at(1);
    let mut at = 2;
    while at < args.len() {
        let option = match args.at(at).len() {
            2 if args.is(at, "NX") => &mut options.nx,
            2 if args.is(at, "XX") => &mut options.xx,
            2 if args.is(at, "GT") => &mut options.gt,
            2 if args.is(at, "LT") => &mut options.lt,
            2 if args.is(at, "CH") => &mut options.ch,
            4 if args.is(at, "INCR") => &mut options.incr,
            _ => break,
        };
        *option = true;
        at += 1;
    }
    let words = args.len() - at;
    if words == 0 || !words.is_multiple_of(2) {
        return Err(Fault::Syntax);
    }
    let AddOptions { nx, xx, gt, lt, ch, incr } = options;
    if nx && xx {
        return Err(Fault::Text("ERR XX and NX options at the same time are not compatible"));
    }
    if (nx && (gt || lt)) || (gt && lt) {
        return Err(Fault::Text("ERR GT, LT, and/or NX options at the same time are not compatible"));
    }
    if incr && words > 2 {
        return Err(Fault::Text("ERR INCR option supports a single increment-element pair"));
    }
    // Validate every score before changing anything. The first, usually the only one, is parsed just once.
    let first = double(args.at(at))?;
    for score in (at + 2..args.len()).step_by(2) {
        double(args.at(score))?;
    }

    let limits = ctx.keys.space().limits.sorted_set;
    let (mut added, mut updated, mut last) = (0, 0, None);
    let mut nan = false;
    let pass = ctx.pass;
    let mut apply = |set: &mut SortedSet| -> Result<bool, Fault> {
        for pair in (at..args.len()).step_by(2) {
            let given = if pair == at { first } else { double(args.at(pair))? };
            last = None;
            let change = update_member(set, args.at(pair + 1), &limits, pass, |old| {
                let score = match old {
                    None if xx => return None,
                    None => given,
                    Some(_) if nx => return None,
                    Some(old) => {
                        let score = if incr { old + given } else { given };
                        nan = score.is_nan();
                        if nan || (lt && score >= old) || (gt && score <= old) {
                            return None;
                        }
                        score
                    }
                };
                last = Some(score);
                last
            })?;
            match change {
                Change::Added => added += 1,
                Change::Updated => updated += 1,
                Change::Unchanged if nan => return Err(Fault::Text("ERR resulting score is not a number (NaN)")),
                Change::Unchanged => {}
            }
        }
        Ok(added + updated > 0)
    };
    let members = args.iter_from(at + 1).step_by(2);
    let expected = if pass.is_measuring() { 0 } else { words / 2 };
    let exists = sorted_set::update(&mut ctx.keys, ctx.room, key, members, expected, &mut apply)?;
    if !exists && !xx {
        pass.validated()?;
        let mut set = SortedSet::sized(words / 2, args.at(at + 1).len(), &limits);
        apply(&mut set)?;
        ctx.keys.put(key, Value::SortedSet(set));
    }
    if added + updated > 0 {
        ctx.keys.modified(key, Class::SORTED_SET, if incr { "zincr" } else { "zadd" });
        ctx.keys.dirty(added + updated - 1);
    }
    match (incr, last) {
        (true, Some(score)) => ctx.reply.double(score),
        (true, None) => ctx.reply.null(),
        _ => ctx.reply.count(if ch { added + updated } else { added } as usize),
    }
    Ok(Outcome::Done)
}

fn zrem(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let removed = sorted_set::remove(&mut ctx.keys, ctx.room, key, args.iter_from(2))?;
    note_removed(ctx, key, removed, "zrem");
    ctx.reply.count(removed);
    Ok(Outcome::Done)
}

/// Records the removal of `count` members, and deletes the key if the sorted set is now empty.
fn note_removed(ctx: &mut Context, key: &[u8], count: usize, event: &'static str) {
    if count > 0 {
        ctx.keys.modified(key, Class::SORTED_SET, event);
        ctx.keys.dirty(count as u64 - 1);
        ctx.keys.remove_if_empty(key);
    }
}

fn zcard(ctx: &mut Context, args: Args) -> Handled {
    let count = ctx.keys.read_sorted_set(args.at(1))?.map_or(0, SortedSet::len);
    ctx.reply.count(count);
    Ok(Outcome::Done)
}

fn zscore(ctx: &mut Context, args: Args) -> Handled {
    match score_in(ctx.keys.read_sorted_set(args.at(1))?, args.at(1), args.at(2))? {
        Some(score) => ctx.reply.double(score),
        None => ctx.reply.null(),
    }
    Ok(Outcome::Done)
}

fn zmscore(ctx: &mut Context, args: Args) -> Handled {
    let set = ctx.keys.read_sorted_set(args.at(1))?;
    ctx.reply.array(args.len() - 2);
    for member in args.iter_from(2) {
        match score_in(set, args.at(1), member)? {
            Some(score) => ctx.reply.double(score),
            None => ctx.reply.null(),
        }
    }
    Ok(Outcome::Done)
}

fn zrank(ctx: &mut Context, args: Args) -> Handled {
    rank(ctx, args, false)
}

fn zrevrank(ctx: &mut Context, args: Args) -> Handled {
    rank(ctx, args, true)
}

fn rank(ctx: &mut Context, args: Args, reverse: bool) -> Handled {
    if args.len() > 4 {
        return Err(Fault::Arity(ctx.name));
    }
    let with_score = args.len() == 4;
    if with_score && !args.is(3, "WITHSCORE") {
        return Err(Fault::Syntax);
    }
    let set = ctx.keys.read_sorted_set(args.at(1))?;
    match set.map_or(Ok(None), |set| set.read_rank(args.at(2), reverse)).for_key(args.at(1))? {
        Some((rank, score)) if with_score => {
            ctx.reply.array(2);
            ctx.reply.count(rank);
            ctx.reply.double(score);
        }
        Some((rank, _)) => ctx.reply.count(rank),
        None if with_score => ctx.reply.null_array(),
        None => ctx.reply.null(),
    }
    Ok(Outcome::Done)
}
