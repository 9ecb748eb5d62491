//! The commands that access lists by index or range, search them, and insert or remove elements in the middle.

use super::{index_in, span, written};
use crate::collections::list::{self, Insertion, note_removed, write_elements};
use crate::commands::{Context, Handled, Options, Outcome, int, int_in};
use crate::keyspace::Class;
use crate::resp::{Args, Fault};
use crate::structures::ForKey;
use crate::structures::list::{End, List};
use crate::structures::listpack::{Item, Needle};

/// Parses an integer that can be negated. `i64::MIN` gets Redis' range error.
fn negatable_int(text: &[u8]) -> Result<i64, Fault> {
    match int(text)? {
        i64::MIN => Err(Fault::Text(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        )),
        number => Ok(number),
    }
}

pub(super) fn llen(ctx: &mut Context, args: Args) -> Handled {
    let length = ctx.keys.read_list(args.at(1))?.map_or(0, |list| list.len());
    ctx.reply.count(length);
    Ok(Outcome::Done)
}

pub(super) fn lindex(ctx: &mut Context, args: Args) -> Handled {
    let Some(list) = ctx.keys.read_list(args.at(1))? else {
        ctx.reply.null();
        return Ok(Outcome::Done);
    };
    match index_in(list, int(args.at(2))?) {
        Some(index) => write_elements(&mut ctx.reply, args.at(1), list, (index, End::Front, 1))?,
        None => ctx.reply.null(),
    }
    Ok(Outcome::Done)
}

pub(super) fn lset(ctx: &mut Context, args: Args) -> Handled {
    let (key, element) = (args.at(1), args.at(3));
    // redis-server truncates the index to 32 bits, so a replayed command must do the same.
    let is_repeated = ctx.keys.space().is_repeated();
    list::set(&mut ctx.keys, key, element, |list| {
        let index = int(args.at(2))?;
        let index = index_in(list, if is_repeated { index as i32 as i64 } else { index });
        if ctx.pass.is_measuring() {
            index.ok_or(Fault::IndexOutOfRange)?;
            ctx.pass.validated()?;
        }
        Ok(index)
    })?;
    ctx.keys.modified(key, Class::LIST, "lset");
    ctx.reply.ok();
    Ok(Outcome::Done)
}

pub(super) fn lrange(ctx: &mut Context, args: Args) -> Handled {
    let (start, stop) = (int(args.at(2))?, int(args.at(3))?);
    let Some(list) = ctx.keys.read_list(args.at(1))? else {
        ctx.reply.array(0);
        return Ok(Outcome::Done);
    };
    let (index, count) = span(list.len(), start, stop);
    ctx.reply.array(count);
    write_elements(&mut ctx.reply, args.at(1), list, (index, End::Front, count))?;
    Ok(Outcome::Done)
}

pub(super) fn ltrim(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let (start, stop) = (int(args.at(2))?, int(args.at(3))?);
    match list::trim(&mut ctx.keys, key, |length| span(length, start, stop))? {
        None => {}
        // As in Redis, a trim that removes nothing still counts as a write for WATCH.
        Some(0) => written(ctx, key, "ltrim"),
        Some(trimmed) => note_removed(&mut ctx.keys, key, "ltrim", trimmed),
    }
    ctx.reply.ok();
    Ok(Outcome::Done)
}

pub(super) fn lrem(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let count = negatable_int(args.at(2))?;
    let from = if count < 0 { End::Back } else { End::Front };
    let limit = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    let removed = list::remove(&mut ctx.keys, ctx.room, key, args.at(3), limit, from)?;
    if removed > 0 {
        note_removed(&mut ctx.keys, key, "lrem", removed);
    }
    ctx.reply.count(removed);
    Ok(Outcome::Done)
}

pub(super) fn linsert(ctx: &mut Context, args: Args) -> Handled {
    let (key, element) = (args.at(1), args.at(4));
    let offset = match () {
        () if args.is(2, "after") => 1,
        () if args.is(2, "before") => 0,
        () => return Err(Fault::Syntax),
    };
    let pass = ctx.pass;
    let locate = |list: &List| {
        let Some(pivot) = list.position(args.at(3)).for_key(key)? else { return Ok(None) };
        pass.validated()?;
        Ok(Some(pivot + offset))
    };
    match list::insert(&mut ctx.keys, ctx.room, key, element, pass.is_measuring(), locate)? {
        Insertion::NoList => ctx.reply.count(0),
        Insertion::NoIndex => ctx.reply.int(-1),
        Insertion::Length(length) => {
            ctx.reply.count(length);
            ctx.keys.modified(key, Class::LIST, "linsert");
        }
    }
    Ok(Outcome::Done)
}

pub(super) fn lpos(ctx: &mut Context, args: Args) -> Handled {
    let (mut rank, mut count, mut max_len) = (1, None, 0);
    let mut options = Options::new(args, 3);
    while options.left() > 0 {
        if options.left() < 2 {
            return Err(Fault::Syntax);
        }
        if options.take("rank") {
            rank = negatable_int(options.value()?)?;
            if rank == 0 {
                return Err(Fault::Text(
                    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... \
                     or use negative to start from the end of the list",
                ));
            }
        } else if options.take("count") {
            count = Some(int_in(options.value()?, 0..=i64::MAX, Fault::Text("ERR COUNT can't be negative"))?);
        } else if options.take("maxlen") {
            max_len = int_in(options.value()?, 0..=i64::MAX, Fault::Text("ERR MAXLEN can't be negative"))?;
        } else {
            return Err(Fault::Syntax);
        }
    }
    // Write each position directly, because a vector of all positions in a large list might not fit in memory.
    let (mark, mut found) = (ctx.reply.defer(), 0);
    if let Some(list) = ctx.keys.read_list(args.at(1))? {
        let needle = Needle::new(args.at(2));
        let length = list.len();
        let (from, first) = if rank < 0 { (End::Back, length - 1) } else { (End::Front, 0) };
        let max_compared = if max_len == 0 { usize::MAX } else { usize::try_from(max_len).unwrap_or(usize::MAX) };
        let wanted = match count {
            None => 1,
            Some(0) => usize::MAX,
            Some(count) => usize::try_from(count).unwrap_or(usize::MAX),
        };
        let mut skipped = rank.unsigned_abs() - 1;
        let mut compared = 0;
        let compare = |item: Item| {
            let is_match = item.matches(&needle);
            if is_match && skipped > 0 {
                skipped -= 1;
            } else if is_match {
                ctx.reply.count(if rank < 0 { length - 1 - compared } else { compared });
                found += 1;
            }
            compared += 1;
            compared < max_compared && found < wanted
        };
        list.visit(first, from, compare).for_key(args.at(1))?;
    }
    match count {
        Some(_) => ctx.reply.fill_array(mark, found),
        None if found == 0 => ctx.reply.null(),
        None => {}
    }
    Ok(Outcome::Done)
}
