//! The commands that pop from sorted sets, including the blocking ones. Also ZRANDMEMBER and ZSCAN.

use super::{note_removed, open_entries, write_entry, write_member};
use crate::bytes::decimal::Decimal;
use crate::bytes::number::push_f64;
use crate::collections::sorted_set;
use crate::commands::scan::{ScanOptions, Scanned, cursor, finish_reply};
use crate::commands::{Context, Handled, Options, Outcome, TimeoutReply, Wait, deadline, int, int_in};
use crate::resp::{Args, Fault, Reply};
use crate::structures::ForKey;
use crate::structures::listpack::Item;
use crate::structures::sorted_set::{SortedSet, Span};

/// Which end entries are taken from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Min,
    Max,
}

impl End {
    fn command(self) -> &'static str {
        match self {
            End::Min => "zpopmin",
            End::Max => "zpopmax",
        }
    }
}

/// The layout of a pop command's reply.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// A flat array of members and scores.
    Flat,
    /// An array of pairs.
    Pairs,
    /// The key, a member and its score.
    KeyFlat,
    /// The key, then an array of pairs.
    KeyPairs,
}

impl Shape {
    /// Starts the reply for `count` entries.
    fn open(self, reply: &mut Reply, key: &[u8], count: usize) {
        match self {
            Shape::Flat => reply.array(count * 2),
            Shape::Pairs => reply.array(count),
            Shape::KeyFlat => {
                reply.array(count * 2 + 1);
                reply.bulk(key);
            }
            Shape::KeyPairs => {
                reply.array(2);
                reply.bulk(key);
                reply.array(count);
            }
        }
    }
}

/// Pops up to `count` entries. Returns false, without writing a reply, if the key is missing.
fn pop(ctx: &mut Context, key: &[u8], end: End, count: usize, shape: Shape) -> Result<bool, Fault> {
    let reverse = end == End::Max;
    let reply = &mut ctx.reply;
    let write_entry = |reply: &mut Reply, member: Item, score| {
        if matches!(shape, Shape::Pairs | Shape::KeyPairs) {
            reply.array(2);
        }
        write_member(reply, member);
        reply.double(score);
    };
    let write = |set: &SortedSet, count| {
        shape.open(reply, key, count);
        sorted_set::write_span(reply, set, Span { start: 0, count }, reverse, write_entry).for_key(key)?;
        reply.check()
    };
    let Some(popped) = sorted_set::pop(&mut ctx.keys, ctx.room, key, count, reverse, write)? else { return Ok(false) };
    note_removed(ctx, key, popped, end.command());
    Ok(true)
}

fn pop_one(ctx: &mut Context, args: Args, end: End) -> Handled {
    if args.len() > 3 {
        return Err(Fault::Syntax);
    }
    let counted = args.len() == 3;
    let mut count = 1;
    if counted {
        let fault = Fault::Text("ERR value is out of range, must be positive");
        count = usize::try_from(int_in(args.at(2), 0..=i64::MAX, fault)?).unwrap_or(usize::MAX);
    }
    let shape = if counted && ctx.reply.resp3() { Shape::Pairs } else { Shape::Flat };
    if !pop(ctx, args.at(1), end, count, shape)? {
        ctx.reply.array(0);
    }
    Ok(Outcome::Done)
}

pub(super) fn zpopmin(ctx: &mut Context, args: Args) -> Handled {
    pop_one(ctx, args, End::Min)
}

pub(super) fn zpopmax(ctx: &mut Context, args: Args) -> Handled {
    pop_one(ctx, args, End::Max)
}

/// Pops from the first of `keys` that holds a sorted set. Returns false if there is none.
fn pop_first<'a>(
    ctx: &mut Context,
    keys: impl Iterator<Item = &'a [u8]>,
    end: End,
    count: usize,
    shape: Shape,
) -> Result<bool, Fault> {
    for key in keys {
        if pop(ctx, key, end, count, shape)? {
            // Replicate as a plain pop from this key, so that a replay does not search the keys or block.
            match shape {
                Shape::KeyPairs => {
                    ctx.keys.effect(&[end.command().as_bytes(), key, count.to_string().as_bytes()]);
                }
                _ => ctx.keys.effect(&[end.command().as_bytes(), key]),
            }
            return Ok(true);
        }
    }
    Ok(false)
}

fn wait<'a>(keys: impl Iterator<Item = &'a [u8]>, deadline: Option<i64>) -> Outcome {
    let keys = keys.map(Box::from).collect();
    Outcome::Wait(Wait::new("zset", keys, deadline, TimeoutReply::NullArray))
}

fn blocking_pop(ctx: &mut Context, args: Args, end: End) -> Handled {
    let last = args.len() - 1;
    let deadline = deadline(args.at(last), ctx.keys.now())?;
    let keys = args.iter_from(1).take(last - 1);
    if pop_first(ctx, keys.clone(), end, 1, Shape::KeyFlat)? {
        return Ok(Outcome::Done);
    }
    Ok(wait(keys, deadline))
}

pub(super) fn bzpopmin(ctx: &mut Context, args: Args) -> Handled {
    blocking_pop(ctx, args, End::Min)
}

pub(super) fn bzpopmax(ctx: &mut Context, args: Args) -> Handled {
    blocking_pop(ctx, args, End::Max)
}

/// Parses `numkeys key... MIN|MAX [COUNT count]` at argument `at`. Returns the number of keys, the end and the count.
fn read_pop_many(args: Args, at: usize) -> Result<(usize, End, usize), Fault> {
    let keys = int_in(args.at(at), 1..=i64::MAX, Fault::Text("ERR numkeys should be greater than 0"))?;
    let keys = usize::try_from(keys).unwrap_or(usize::MAX);
    let mut options = Options::new(args, keys.saturating_add(at + 1).min(args.len()));
    let end = if options.take("MIN") {
        End::Min
    } else if options.take("MAX") {
        End::Max
    } else {
        return Err(Fault::Syntax);
    };
    let mut count = None;
    while options.left() > 0 {
        if count.is_some() || options.left() < 2 || !options.take("COUNT") {
            return Err(Fault::Syntax);
        }
        let fault = Fault::Text("ERR count should be greater than 0");
        count = Some(int_in(options.value()?, 1..=i64::MAX, fault)?);
    }
    Ok((keys, end, usize::try_from(count.unwrap_or(1)).unwrap_or(usize::MAX)))
}

pub(super) fn zmpop(ctx: &mut Context, args: Args) -> Handled {
    let (keys, end, count) = read_pop_many(args, 1)?;
    if !pop_first(ctx, args.iter_from(2).take(keys), end, count, Shape::KeyPairs)? {
        ctx.reply.null_array();
    }
    Ok(Outcome::Done)
}

pub(super) fn bzmpop(ctx: &mut Context, args: Args) -> Handled {
    let (keys, end, count) = read_pop_many(args, 2)?;
    let deadline = deadline(args.at(1), ctx.keys.now())?;
    let keys = args.iter_from(3).take(keys);
    if pop_first(ctx, keys.clone(), end, count, Shape::KeyPairs)? {
        return Ok(Outcome::Done);
    }
    Ok(wait(keys, deadline))
}

/// Formats an entry of ZRANDMEMBER.
fn entry_writer(scores: bool) -> impl Fn(&mut Reply, Item, f64) {
    move |reply, member, score| write_entry(reply, member, score, scores)
}

pub(super) fn zrandmember(ctx: &mut Context, args: Args) -> Handled {
    if args.len() == 2 {
        let mut rng = ctx.keys.space().rng.clone();
        match ctx.keys.read_sorted_set(args.at(1))? {
            Some(set) => {
                sorted_set::write_random(&mut ctx.reply, set, &mut rng, &entry_writer(false)).for_key(args.at(1))?
            }
            None => ctx.reply.null(),
        }
        ctx.keys.space().rng = rng;
        return Ok(Outcome::Done);
    }
    let wanted = int(args.at(2))?;
    if wanted == i64::MIN {
        let text = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807";
        return Err(Fault::Text(text));
    }
    let scores = args.len() == 4;
    if args.len() > 4 || (scores && !args.is(3, "WITHSCORES")) {
        return Err(Fault::Syntax);
    }
    if scores && !(-(i64::MAX / 2)..=i64::MAX / 2).contains(&wanted) {
        return Err(Fault::OutOfRange);
    }
    let bulk = ctx.keys.space().limits.bulk;
    let mut rng = ctx.keys.space().rng.clone();
    let reply = &mut ctx.reply;
    let Some(set) = ctx.keys.read_sorted_set(args.at(1))?.filter(|_| wanted != 0) else {
        reply.array(0);
        return Ok(Outcome::Done);
    };
    let write = &entry_writer(scores);
    if wanted < 0 {
        // Redis would grow the reply until it runs out of memory. Here it is limited to `proto-max-bulk-len`.
        let count = wanted.unsigned_abs();
        if count.saturating_mul(7) > bulk as u64 {
            return Err(Fault::OutOfRange);
        }
        let max_written = reply.written().saturating_add(bulk);
        open_entries(reply, count as usize, scores);
        sorted_set::write_repeating(reply, args.at(1), set, count as usize, max_written, &mut rng, write)?;
    } else {
        let count = usize::try_from(wanted).unwrap_or(usize::MAX).min(set.len());
        open_entries(reply, count, scores);
        sorted_set::write_distinct(reply, set, count, &mut rng, write).for_key(args.at(1))?;
    }
    ctx.keys.space().rng = rng;
    Ok(Outcome::Done)
}

pub(super) fn zscan(ctx: &mut Context, args: Args) -> Handled {
    let from = cursor(args.at(2))?;
    let mark = ctx.reply.defer();
    let Some(set) = ctx.keys.read_sorted_set(args.at(1))? else { return finish_reply(&mut ctx.reply, mark, 0, 0) };
    let options = ScanOptions::read(args, Scanned::SortedSet)?;
    // As in Redis, a listpack reports scores as they are stored, and a skiplist reports them with 17 digits.
    let stored = set.encoding() == "listpack";
    let (found, mut digits, mut count) = (&mut ctx.reply, Vec::new(), 0);
    let next = set.read_scan(from, options.count, |member, score| {
        if !options.wants(member) {
            return;
        }
        found.bulk(member);
        count += 1;
        if !options.no_values {
            digits.clear();
            if stored {
                push_f64(&mut digits, score);
            } else {
                push_digits_17(&mut digits, score);
            }
            found.bulk(&digits);
            count += 1;
        }
    });
    finish_reply(&mut ctx.reply, mark, next.for_key(args.at(1))?, count)
}

/// Appends a double with up to seventeen significant digits, as C's `%.17g` writes it.
fn push_digits_17(out: &mut Vec<u8>, value: f64) {
    if !value.is_finite() || value == 0.0 {
        return push_f64(out, value);
    }
    if value < 0.0 {
        out.push(b'-');
    }
    let mut decimal = Decimal::new(value);
    decimal.round(17);
    let exponent = decimal.point - 1;
    let is_scientific = !(-4..17).contains(&exponent);
    if is_scientific {
        decimal.point = 1;
    }
    decimal.push_fixed(out, (decimal.digits.len() as i32 - decimal.point).max(0));
    if is_scientific {
        out.extend_from_slice(format!("e{exponent:+03}").as_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores_are_formatted_with_17_significant_digits() {
        for (value, text) in [
            (0.1, "0.10000000000000001"),
            (3.0, "3"),
            (-2.5, "-2.5"),
            (1e17, "1e+17"),
            (1e16, "10000000000000000"),
            (1e-5, "1.0000000000000001e-05"),
            (0.0001, "0.0001"),
            (1.5e300, "1.5000000000000001e+300"),
            (f64::INFINITY, "inf"),
        ] {
            let mut out = Vec::new();
            push_digits_17(&mut out, value);
            assert_eq!(String::from_utf8(out).unwrap(), text);
        }
    }
}
