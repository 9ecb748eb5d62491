//! The commands that push, pop and move elements at the ends of lists, and their blocking variants.

use super::{end, written};
use crate::collections::list::{self, Pop, PopMany, Put, Take, note_removed};
use crate::commands::{Context, Handled, Options, Outcome, TimeoutReply, Wait, deadline, int_in};
use crate::keyspace::Class;
use crate::memory::Need;
use crate::resp::{Args, Fault, bulk_size};
use crate::structures::list::End;

const NOT_POSITIVE: Fault = Fault::Text("ERR value is out of range, must be positive");

fn push_event(end: End) -> &'static str {
    match end {
        End::Front => "lpush",
        End::Back => "rpush",
    }
}

fn pop_event(end: End) -> &'static str {
    match end {
        End::Front => "lpop",
        End::Back => "rpop",
    }
}

/// The command that pops at this end, for effects.
fn pop_name(end: End) -> &'static [u8] {
    match end {
        End::Front => b"LPOP",
        End::Back => b"RPOP",
    }
}

fn end_name(end: End) -> &'static [u8] {
    match end {
        End::Front => b"LEFT",
        End::Back => b"RIGHT",
    }
}

fn push(ctx: &mut Context, args: Args, end: End, only_existing: bool) -> Handled {
    let key = args.at(1);
    if ctx.pass.is_measuring() && (ctx.keys.list_mut(key)?.is_some() || !only_existing) {
        ctx.pass.validated()?;
    }
    let elements = args.iter_from(2);
    let count = elements.len();
    let Some(length) = list::push(&mut ctx.keys, key, end, elements, !only_existing)? else {
        ctx.reply.count(0);
        return Ok(Outcome::Done);
    };
    ctx.reply.count(length);
    ctx.keys.modified(key, Class::LIST, push_event(end));
    ctx.keys.dirty(count as u64 - 1);
    Ok(Outcome::Done)
}

pub(super) fn lpush(ctx: &mut Context, args: Args) -> Handled {
    push(ctx, args, End::Front, false)
}

pub(super) fn rpush(ctx: &mut Context, args: Args) -> Handled {
    push(ctx, args, End::Back, false)
}

pub(super) fn lpushx(ctx: &mut Context, args: Args) -> Handled {
    push(ctx, args, End::Front, true)
}

pub(super) fn rpushx(ctx: &mut Context, args: Args) -> Handled {
    push(ctx, args, End::Back, true)
}

fn pop(ctx: &mut Context, args: Args, end: End) -> Handled {
    if args.len() > 3 {
        return Err(Fault::Arity(ctx.name));
    }
    let key = args.at(1);
    if let Some(count) = args.get(2) {
        let count = usize::try_from(int_in(count, 0..=i64::MAX, NOT_POSITIVE)?).unwrap_or(usize::MAX);
        return pop_counted(ctx, key, end, count);
    }
    let Some(pop) = Pop::prepare(&mut ctx.keys, key, end)? else {
        ctx.reply.null();
        return Ok(Outcome::Done);
    };
    pop.write(&mut ctx.reply)?;
    let has_elements = pop.commit();
    if has_elements {
        ctx.keys.modified(key, Class::LIST, pop_event(end));
    } else {
        note_removed(&mut ctx.keys, key, pop_event(end), 1);
    }
    Ok(Outcome::Done)
}

fn pop_counted(ctx: &mut Context, key: &[u8], end: End, count: usize) -> Handled {
    match PopMany::prepare(&mut ctx.keys, key, end, count)? {
        None => ctx.reply.null_array(),
        Some(_) if count == 0 => ctx.reply.array(0),
        Some(pop) => {
            pop.write(&mut ctx.reply)?;
            let popped = pop.commit();
            note_removed(&mut ctx.keys, key, pop_event(end), popped);
        }
    }
    Ok(Outcome::Done)
}

pub(super) fn lpop(ctx: &mut Context, args: Args) -> Handled {
    pop(ctx, args, End::Front)
}

pub(super) fn rpop(ctx: &mut Context, args: Args) -> Handled {
    pop(ctx, args, End::Back)
}

/// Moves one element. Returns false, without writing a reply, if the source is empty.
fn move_one(ctx: &mut Context, source: &[u8], target: &[u8], from: End, to: End) -> Result<bool, Fault> {
    let Some(take) = Take::prepare(&mut ctx.keys, source, from)? else { return Ok(false) };
    let put = Put::prepare(&mut ctx.keys, target, to)?;
    // The element is copied out of one list and into the other.
    ctx.reserve_with_reply(Need::default().piece(take.bytes).piece(take.bytes), bulk_size(take.bytes))?;
    let element = take.commit(&mut ctx.keys);
    put.commit(&mut ctx.keys, &element);
    ctx.reply.bulk(&element);
    written(ctx, target, push_event(to));
    note_removed(&mut ctx.keys, source, pop_event(from), 1);
    Ok(true)
}

fn move_or_null(ctx: &mut Context, args: Args, from: End, to: End) -> Handled {
    if !move_one(ctx, args.at(1), args.at(2), from, to)? {
        ctx.reply.null();
    }
    Ok(Outcome::Done)
}

pub(super) fn lmove(ctx: &mut Context, args: Args) -> Handled {
    move_or_null(ctx, args, end(args.at(3))?, end(args.at(4))?)
}

pub(super) fn rpoplpush(ctx: &mut Context, args: Args) -> Handled {
    move_or_null(ctx, args, End::Back, End::Front)
}

/// The parsed arguments of LMPOP and BLMPOP.
struct MultiPop {
    keys: std::ops::Range<usize>,
    end: End,
    count: usize,
}

/// Reads `numkeys key... LEFT|RIGHT [COUNT count]` from argument `at` on.
fn multi_pop(args: Args, at: usize) -> Result<MultiPop, Fault> {
    let keys = int_in(args.at(at), 1..=i64::MAX, Fault::Text("ERR numkeys should be greater than 0"))?;
    let keys_end = usize::try_from(keys).ok().and_then(|keys| keys.checked_add(at + 1)).ok_or(Fault::Syntax)?;
    let end = end(args.get(keys_end).ok_or(Fault::Syntax)?)?;
    let mut options = Options::new(args, keys_end + 1);
    let mut count = None;
    while options.left() > 0 {
        if count.is_some() || options.left() < 2 || !options.take("count") {
            return Err(Fault::Syntax);
        }
        let fault = Fault::Text("ERR count should be greater than 0");
        count = Some(int_in(options.value()?, 1..=i64::MAX, fault)?);
    }
    let count = usize::try_from(count.unwrap_or(1)).unwrap_or(usize::MAX);
    Ok(MultiPop { keys: at + 1..keys_end, end, count })
}

/// Pops from the first non-empty list. Returns false, without writing a reply, if all are empty.
fn pop_first(ctx: &mut Context, args: Args, pop: &MultiPop) -> Result<bool, Fault> {
    for key in pop.keys.clone().map(|at| args.at(at)) {
        let Some(prepared) = PopMany::prepare(&mut ctx.keys, key, pop.end, pop.count)? else { continue };
        ctx.reply.array(2);
        ctx.reply.bulk(key);
        prepared.write(&mut ctx.reply)?;
        let popped = prepared.commit();
        ctx.keys.effect(&[pop_name(pop.end), key, popped.to_string().as_bytes()]);
        note_removed(&mut ctx.keys, key, pop_event(pop.end), popped);
        return Ok(true);
    }
    Ok(false)
}

pub(super) fn lmpop(ctx: &mut Context, args: Args) -> Handled {
    let pop = multi_pop(args, 1)?;
    if !pop_first(ctx, args, &pop)? {
        ctx.reply.null_array();
    }
    Ok(Outcome::Done)
}

fn wait(args: Args, keys: std::ops::Range<usize>, deadline: Option<i64>, on_timeout: TimeoutReply) -> Handled {
    let keys = keys.map(|at| args.at(at).into()).collect();
    Ok(Outcome::Wait(Wait::new("list", keys, deadline, on_timeout)))
}

pub(super) fn blmpop(ctx: &mut Context, args: Args) -> Handled {
    let pop = multi_pop(args, 2)?;
    let deadline = deadline(args.at(1), ctx.keys.now())?;
    if pop_first(ctx, args, &pop)? {
        return Ok(Outcome::Done);
    }
    wait(args, pop.keys, deadline, TimeoutReply::NullArray)
}

fn blocking_pop(ctx: &mut Context, args: Args, end: End) -> Handled {
    let last = args.len() - 1;
    let deadline = deadline(args.at(last), ctx.keys.now())?;
    for key in (1..last).map(|at| args.at(at)) {
        let Some(pop) = Pop::prepare(&mut ctx.keys, key, end)? else { continue };
        ctx.reply.array(2);
        ctx.reply.bulk(key);
        pop.write(&mut ctx.reply)?;
        pop.commit();
        ctx.keys.effect(&[pop_name(end), key]);
        note_removed(&mut ctx.keys, key, pop_event(end), 1);
        return Ok(Outcome::Done);
    }
    wait(args, 1..last, deadline, TimeoutReply::NullArray)
}

pub(super) fn blpop(ctx: &mut Context, args: Args) -> Handled {
    blocking_pop(ctx, args, End::Front)
}

pub(super) fn brpop(ctx: &mut Context, args: Args) -> Handled {
    blocking_pop(ctx, args, End::Back)
}

fn blocking_move(ctx: &mut Context, args: Args, from: End, to: End, timeout: &[u8]) -> Handled {
    let deadline = deadline(timeout, ctx.keys.now())?;
    let (source, target) = (args.at(1), args.at(2));
    if move_one(ctx, source, target, from, to)? {
        ctx.keys.effect(&[b"LMOVE", source, target, end_name(from), end_name(to)]);
        return Ok(Outcome::Done);
    }
    wait(args, 1..2, deadline, TimeoutReply::NullArrayOrNull)
}

pub(super) fn blmove(ctx: &mut Context, args: Args) -> Handled {
    blocking_move(ctx, args, end(args.at(3))?, end(args.at(4))?, args.at(5))
}

pub(super) fn brpoplpush(ctx: &mut Context, args: Args) -> Handled {
    blocking_move(ctx, args, End::Back, End::Front, args.at(3))
}
