//! Intersection, union and difference of sets.

use super::{bulk, limits};
use crate::bytes::hash_bytes;
use crate::bytes::number::I64_TEXT;
use crate::commands::gather::{Destination, Distinct, gather, gather_distinct, reply_need};
use crate::commands::{Context, Handled, Options, Outcome, Size, int_in};
use crate::keyspace::{Class, Keys, Value, ValueRef};
use crate::resp::{Args, Fault};
use crate::structures::listpack::Item;
use crate::structures::order::sort_by_key;
use crate::structures::set::Set;
use std::ops::Range;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Union,
    Inter,
    Diff,
}

/// Looks up each key in the argument range `at` once, to count hits and misses and to check types before any set is
/// used.
fn read_all(ctx: &mut Context, args: Args, at: Range<usize>) -> Result<(), Fault> {
    at.into_iter().try_for_each(|index| ctx.keys.read_set(args.at(index)).map(drop))
}

/// Borrows the sets that [`read_all`] has looked up.
fn sets<'k>(keys: &'k Keys, args: Args, at: Range<usize>) -> Vec<Option<&'k Set>> {
    at.map(|index| match keys.held(args.at(index)) {
        Some(ValueRef::Set(set)) => Some(set),
        _ => None,
    })
    .collect()
}

/// Visits the members common to all sets, until `visit` returns false. O(smallest * sets).
fn visit_common<'k>(sets: &[Option<&'k Set>], mut visit: impl FnMut(Item<'k>) -> bool) {
    let Some(mut sets) = sets.iter().copied().collect::<Option<Vec<&Set>>>() else { return };
    // Iterate over the smallest set. Check the smaller of the others first, since they are likelier to lack a member.
    sort_by_key(&mut sets, |set| set.len());
    let Some((smallest, others)) = sets.split_first() else { return };
    for member in smallest.iter() {
        let common = others.iter().all(|other| std::ptr::eq(*other, *smallest) || other.contains_item(member));
        if common && !visit(member) {
            return;
        }
    }
}

/// Visits the members of the first set that are in no other. O(first * sets).
fn visit_difference<'k>(sets: &[Option<&'k Set>], visit: &mut dyn FnMut(Item<'k>)) {
    let Some((Some(first), others)) = sets.split_first() else { return };
    let mut others: Vec<&Set> = others.iter().flatten().copied().collect();
    // Check large sets first, since they are likelier to contain a member.
    sort_by_key(&mut others, |set| std::cmp::Reverse(set.len()));
    first.iter().filter(|member| !others.iter().any(|other| other.contains_item(*member))).for_each(visit);
}

/// Visits the members of an intersection or a difference, which takes no memory.
fn visit_filtered<'k>(sets: &[Option<&'k Set>], operation: Operation, visit: &mut dyn FnMut(Item<'k>)) {
    if operation == Operation::Diff {
        return visit_difference(sets, visit);
    }
    visit_common(sets, |member| {
        visit(member);
        true
    });
}

/// A union, as the largest set and the members that it lacks. O(all members).
struct Union<'k> {
    largest: Option<&'k Set>,
    others: Vec<Item<'k>>,
    size: Size,
}

impl<'k> Union<'k> {
    fn of(sets: &[Option<&'k Set>], seed: u64, destination: Destination) -> Result<Self, Fault> {
        let sets = sets.iter().flatten().copied();
        let largest = sets.clone().rev().max_by_key(|set| set.len());
        let size: Size = largest.into_iter().flat_map(Set::iter).map(|member| member.len()).collect();
        let sets = sets.filter(|set| !largest.is_some_and(|largest| std::ptr::eq(*set, largest)));
        let max = sets.clone().map(Set::len).fold(0, usize::saturating_add);
        let hash = |member: &Item| hash_bytes(seed, member.bytes(&mut [0; I64_TEXT]));
        let visit = &mut |others: &mut Distinct<Item<'k>>| {
            for member in
                sets.clone().flat_map(Set::iter).filter(|member| !largest.is_some_and(|set| set.contains_item(*member)))
            {
                others.add(member, member.len(), &hash, &|a, b| a == b);
            }
        };
        let (others, more) = gather_distinct((0, max), visit, &|more| destination(size.plus(more)))?;
        Ok(Union { largest, others, size: size.plus(more) })
    }

    fn members(&self) -> impl Iterator<Item = Item<'k>> + '_ {
        self.largest.into_iter().flat_map(Set::iter).chain(self.others.iter().copied())
    }
}

/// Replies with the result of the operation.
fn reply_result(ctx: &mut Context, args: Args, operation: Operation) -> Handled {
    read_all(ctx, args, 1..args.len())?;
    let seed = limits(ctx).listpack.seed;
    let (sets, reply) = (sets(&ctx.keys, args, 1..args.len()), &mut ctx.reply);
    if operation == Operation::Union {
        let union = Union::of(&sets, seed, &|size| reply_need(size, 0))?;
        reply.set(union.size.count);
        union.members().for_each(|member| bulk(reply, member));
        return Ok(Outcome::Done);
    }
    let (mark, mut count) = (reply.defer(), 0);
    visit_filtered(&sets, operation, &mut |member| {
        bulk(reply, member);
        count += 1;
    });
    reply.fill_set(mark, count);
    Ok(Outcome::Done)
}

/// Stores the result of the operation in the first key, or deletes that key if the result is empty.
fn store(ctx: &mut Context, args: Args, operation: Operation, event: &'static str) -> Handled {
    read_all(ctx, args, 2..args.len())?;
    let (destination, limits) = (args.at(1), limits(ctx));
    let sets = sets(&ctx.keys, args, 2..args.len());
    let members = match operation {
        Operation::Union => Union::of(&sets, limits.listpack.seed, &Size::as_set)?,
        _ => {
            let (others, size) = gather(
                &mut |push| visit_filtered(&sets, operation, &mut |member| push(member, member.len())),
                &Size::as_set,
            )?;
            Union { largest: None, others, size }
        }
    };
    ctx.room.reserve(&members.size.as_set())?;
    let mut result = Set::new();
    members.members().for_each(|member| result.add_new(member, &limits));
    drop(members);
    ctx.reply.count(result.len());
    if result.is_empty() {
        ctx.keys.delete(destination);
    } else {
        ctx.keys.put(destination, Value::Set(result));
        ctx.keys.modified(destination, Class::SET, event);
    }
    Ok(Outcome::Done)
}

pub(super) fn sinter(ctx: &mut Context, args: Args) -> Handled {
    reply_result(ctx, args, Operation::Inter)
}

pub(super) fn sunion(ctx: &mut Context, args: Args) -> Handled {
    reply_result(ctx, args, Operation::Union)
}

pub(super) fn sdiff(ctx: &mut Context, args: Args) -> Handled {
    reply_result(ctx, args, Operation::Diff)
}

pub(super) fn sinterstore(ctx: &mut Context, args: Args) -> Handled {
    store(ctx, args, Operation::Inter, "sinterstore")
}

pub(super) fn sunionstore(ctx: &mut Context, args: Args) -> Handled {
    store(ctx, args, Operation::Union, "sunionstore")
}

pub(super) fn sdiffstore(ctx: &mut Context, args: Args) -> Handled {
    store(ctx, args, Operation::Diff, "sdiffstore")
}

pub(super) fn sintercard(ctx: &mut Context, args: Args) -> Handled {
    let count = int_in(args.at(1), 1..=i64::MAX, Fault::Text("ERR numkeys should be greater than 0"))?;
    let count = usize::try_from(count).ok().filter(|&count| count <= args.len() - 2);
    let Some(count) = count else {
        return Err(Fault::Text("ERR Number of keys can't be greater than number of args"));
    };
    let mut limit = usize::MAX;
    let mut options = Options::new(args, 2 + count);
    while options.left() > 0 {
        if options.left() < 2 || !options.take("limit") {
            return Err(Fault::Syntax);
        }
        let given = int_in(options.value()?, 0..=i64::MAX, Fault::Text("ERR LIMIT can't be negative"))?;
        limit = usize::try_from(given).ok().filter(|&given| given > 0).unwrap_or(usize::MAX);
    }
    read_all(ctx, args, 2..2 + count)?;
    let mut common = 0;
    visit_common(&sets(&ctx.keys, args, 2..2 + count), |_| {
        common += 1;
        common < limit
    });
    ctx.reply.count(common);
    Ok(Outcome::Done)
}
