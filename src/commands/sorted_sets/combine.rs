//! Unions, intersections and differences of sorted sets. Plain sets are valid inputs, with a score of 1 for each
//! member.
//!
//! The result borrows its members from the inputs until it is written to the reply or stored. As in Redis, scores are
//! aggregated from the smallest input to the largest, because floating point sums depend on the order.

use super::{open_entries, store, write_entry};
use crate::bytes::hash_bytes;
use crate::collections::sorted_set::{SCORE_TEXT, Storing, need_to_store};
use crate::collections::{Input, Needed};
use crate::commands::gather::{
    Destination, Distinct, argument_list, gather, gather_distinct, list_arguments, reply_need,
};
use crate::commands::{Context, Handled, Options, Outcome, Size, double, int, int_in};
use crate::keyspace::{Keys, ValueRef};
use crate::resp::{Args, Fault};
use crate::structures::listpack::Item;
use crate::structures::order::{sort_by, sort_by_key};
use crate::structures::set::Set;
use crate::structures::sorted_set::SortedSet;
use std::cmp::Ordering;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Union,
    Inter,
    Diff,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Aggregate {
    Sum,
    Min,
    Max,
    /// The sum of the weights of the inputs that contain the member.
    Count,
}

impl Aggregate {
    /// The contribution of one input to a member's score.
    fn weigh(self, score: f64, weight: f64) -> f64 {
        match self {
            Aggregate::Count => weight,
            _ => score * weight,
        }
    }

    fn apply(self, score: &mut f64, value: f64) {
        match self {
            Aggregate::Sum | Aggregate::Count => *score = or_zero(*score + value),
            Aggregate::Min if value < *score => *score = value,
            Aggregate::Max if value > *score => *score = value,
            _ => {}
        }
    }
}

/// Infinities that cancel out, and 0 times infinity, count as 0.
fn or_zero(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}

/// One input's value.
#[derive(Clone, Copy)]
enum Source<'k> {
    Missing,
    Set(&'k Set),
    SortedSet(&'k SortedSet),
}

impl<'k> Source<'k> {
    fn of(value: Option<ValueRef<'k>>) -> Result<Self, Fault> {
        match value {
            None => Ok(Source::Missing),
            Some(ValueRef::Set(set)) => Ok(Source::Set(set)),
            Some(ValueRef::SortedSet(set)) => Ok(Source::SortedSet(set)),
            Some(_) => Err(Fault::WrongType),
        }
    }

    fn len(&self) -> usize {
        match self {
            Source::Missing => 0,
            Source::Set(set) => set.len(),
            Source::SortedSet(set) => set.len(),
        }
    }

    fn score(&self, member: Item) -> Option<f64> {
        match self {
            Source::Missing => None,
            Source::Set(set) => set.contains_item(member).then_some(1.0),
            Source::SortedSet(set) => set.score(member.bytes(&mut [0; 20])),
        }
    }

    /// Visits the members with their scores, until `visit` returns false.
    fn visit(&self, visit: &mut dyn FnMut(Item<'k>, f64) -> bool) {
        _ = match *self {
            Source::Missing => true,
            Source::Set(set) => set.iter().all(|member| visit(member, 1.0)),
            Source::SortedSet(set) => set.iter().all(|(member, score)| visit(member, score)),
        };
    }
}

/// Members borrowed from the inputs, each with its score so far.
type Entries<'k> = Vec<(Item<'k>, f64)>;

/// The parsed arguments of a union, intersection or difference.
struct Combination<'a> {
    inputs: Vec<Input<'a>>,
    aggregate: Aggregate,
    /// Whether AGGREGATE COUNT was given, even if a later AGGREGATE replaces it.
    has_count: bool,
    scores: bool,
    /// ZINTERCARD's LIMIT.
    limit: usize,
    /// The seed of the hash table that deduplicates a union.
    seed: u64,
}

/// Whether a command returns, stores or counts its result. This determines which options it accepts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Reply,
    Store,
    Count,
}

/// Parses `numkeys key...` at argument `at`, and the options that follow.
fn read<'a>(
    ctx: &mut Context,
    args: Args<'a>,
    at: usize,
    operation: Operation,
    purpose: Purpose,
) -> Result<Combination<'a>, Fault> {
    let count = int(args.at(at))?;
    if count < 1 {
        return Err(Fault::made(format!("ERR at least 1 input key is needed for '{}' command", ctx.name)));
    }
    if count > (args.len() - at - 1) as i64 {
        return Err(Fault::Syntax);
    }
    let count = count as usize;
    let mut inputs = argument_list(count)?;
    for key in args.iter_from(at + 1).take(count) {
        inputs.push(Input::new(key, Source::of(ctx.keys.read(key))?.len()));
    }
    let seed = ctx.keys.space().limits.sorted_set.seed;
    let mut parsed =
        Combination { inputs, aggregate: Aggregate::Sum, has_count: false, scores: false, limit: usize::MAX, seed };
    let weighs = operation != Operation::Diff && purpose != Purpose::Count;
    let mut options = Options::new(args, at + 1 + count);
    while options.left() > 0 {
        if weighs && options.left() > count && options.take("WEIGHTS") {
            for input in &mut parsed.inputs {
                let weight = double(options.value()?);
                input.weight = weight.map_err(|_| Fault::Text("ERR weight value is not a float"))?;
            }
        } else if weighs && options.left() >= 2 && options.take("AGGREGATE") {
            parsed.aggregate = if options.take("SUM") {
                Aggregate::Sum
            } else if options.take("MIN") {
                Aggregate::Min
            } else if options.take("MAX") {
                Aggregate::Max
            } else if options.take("COUNT") {
                parsed.has_count = true;
                Aggregate::Count
            } else {
                return Err(Fault::Syntax);
            };
        } else if purpose == Purpose::Reply && options.take("WITHSCORES") {
            parsed.scores = true;
        } else if purpose == Purpose::Count && options.left() >= 2 && options.take("LIMIT") {
            let limit = int_in(options.value()?, 0..=i64::MAX, Fault::Text("ERR LIMIT can't be negative"))?;
            parsed.limit = usize::try_from(limit).ok().filter(|&limit| limit > 0).unwrap_or(usize::MAX);
        } else {
            return Err(Fault::Syntax);
        }
    }
    if operation != Operation::Diff {
        sort_by_key(&mut parsed.inputs, |input| input.count);
    }
    let needed = if operation == Operation::Union { Needed::All } else { Needed::InFirst };
    Input::read_all(&ctx.keys, ctx.room, &mut parsed.inputs, needed)?;
    Ok(parsed)
}

impl Combination<'_> {
    /// The inputs' values with their weights.
    fn sources<'k>(&'k self, keys: &'k Keys) -> Result<Vec<(Source<'k>, f64)>, Fault> {
        list_arguments(self.inputs.iter().map(|input| Ok((Source::of(input.value(keys))?, input.weight))))
    }

    /// A bound on the length of a score as text. AGGREGATE COUNT adds the weights, which are usually small integers.
    fn score_length(&self) -> usize {
        let is_whole =
            self.aggregate == Aggregate::Count && self.inputs.iter().all(|input| input.weight.fract() == 0.0);
        let max_score: f64 = self.inputs.iter().map(|input| input.weight.abs()).sum();
        match is_whole && max_score < 1e9 {
            // One more for the sign.
            true => (max_score as u32).max(1).ilog10() as usize + 2,
            false => SCORE_TEXT,
        }
    }

    /// The entries of the result in the order of a sorted set, and the size of their members.
    fn perform<'k>(
        &'k self,
        keys: &'k Keys,
        operation: Operation,
        destination: Destination,
    ) -> Result<(Entries<'k>, Size), Fault> {
        let sources = self.sources(keys)?;
        let (mut entries, size) = match operation {
            Operation::Union => self.union(&sources, destination)?,
            _ => gather(
                &mut |push| {
                    let visit = &mut |member: Item<'k>, score| {
                        push((member, score), member.len());
                        true
                    };
                    match operation {
                        Operation::Inter => self.inter(&sources, visit),
                        _ => diff(&sources, visit),
                    }
                },
                destination,
            )?,
        };
        sort(&mut entries);
        Ok((entries, size))
    }

    fn union<'k>(&self, sources: &[(Source<'k>, f64)], destination: Destination) -> Result<(Entries<'k>, Size), Fault> {
        let hash = |(member, _): &(Item, f64)| hash_bytes(self.seed, member.bytes(&mut [0; 20]));
        let lengths = sources.iter().map(|(source, _)| source.len());
        let bounds = (lengths.clone().max().unwrap_or(0), lengths.fold(0, usize::saturating_add));
        let visit = &mut |entries: &mut Distinct<(Item<'k>, f64)>| {
            for (index, (source, weight)) in sources.iter().enumerate() {
                source.visit(&mut |member, score| {
                    if entries.has_counted(&sources[..index], |(earlier, _)| earlier.score(member).is_some()) {
                        return true;
                    }
                    let score = or_zero(self.aggregate.weigh(score, *weight));
                    if let Some((_, earlier)) = entries.add((member, score), member.len(), &hash, &|a, b| a.0 == b.0) {
                        self.aggregate.apply(earlier, score);
                    }
                    true
                });
            }
        };
        gather_distinct(bounds, visit, destination)
    }

    /// Visits the common members with their scores, until `visit` returns false.
    fn inter<'k>(&self, sources: &[(Source<'k>, f64)], visit: &mut dyn FnMut(Item<'k>, f64) -> bool) {
        let Some(((first, weight), others)) = sources.split_first() else { return };
        first.visit(&mut |member, score| {
            let mut score = or_zero(self.aggregate.weigh(score, *weight));
            for (source, weight) in others {
                match source.score(member) {
                    Some(value) => self.aggregate.apply(&mut score, self.aggregate.weigh(value, *weight)),
                    None => return true,
                }
            }
            visit(member, score)
        });
    }
}

/// Visits the members that only the first source has, until `visit` returns false.
fn diff<'k>(sources: &[(Source<'k>, f64)], visit: &mut dyn FnMut(Item<'k>, f64) -> bool) {
    let Some(((first, _), others)) = sources.split_first() else { return };
    first.visit(&mut |member, score| {
        others.iter().any(|(source, _)| source.score(member).is_some()) || visit(member, score)
    });
}

/// Sorts entries by score, and then by member.
fn sort(entries: &mut Entries) {
    // Scores are never NaN; -0 and 0 are equal, so total_cmp would not do.
    sort_by(entries, |a, b| {
        let scores = a.1.partial_cmp(&b.1).unwrap_or(Ordering::Equal);
        scores.then_with(|| a.0.bytes(&mut [0; 20]).cmp(b.0.bytes(&mut [0; 20])))
    });
}

fn reply_result(ctx: &mut Context, args: Args, operation: Operation) -> Handled {
    let parsed = read(ctx, args, 1, operation, Purpose::Reply)?;
    let destination = &|size| reply_need(size, if parsed.scores { SCORE_TEXT + 12 } else { 0 });
    let (entries, _) = parsed.perform(&ctx.keys, operation, destination)?;
    open_entries(&mut ctx.reply, entries.len(), parsed.scores);
    for (member, score) in entries {
        write_entry(&mut ctx.reply, member, score, parsed.scores);
    }
    Ok(Outcome::Done)
}

fn store_result(ctx: &mut Context, args: Args, operation: Operation, event: &'static str) -> Handled {
    let parsed = read(ctx, args, 2, operation, Purpose::Store)?;
    let limits = ctx.keys.space().limits.sorted_set;
    // Redis 7.4 cannot replay AGGREGATE COUNT.
    let recorded_score = parsed.has_count.then(|| parsed.score_length());
    let destination = |size| need_to_store(&*ctx.room, args.at(1), size, recorded_score);
    let (entries, size) = parsed.perform(&ctx.keys, operation, &destination)?;
    let storing = Storing::prepare(ctx.room, args.at(1), size, Input::origin_of(&parsed.inputs), recorded_score)?;
    // Choose the final encoding from the start, because an intermediate listpack would turn -0 into 0.
    let mut set = SortedSet::sized(size.count, size.longest, &limits);
    for (member, score) in entries {
        set.insert(member.bytes(&mut [0; 20]), score, &limits);
    }
    storing.commit(&mut ctx.keys, args.at(1), &set);
    store(ctx, args.at(1), set, event)
}

pub(super) fn zunion(ctx: &mut Context, args: Args) -> Handled {
    reply_result(ctx, args, Operation::Union)
}

pub(super) fn zinter(ctx: &mut Context, args: Args) -> Handled {
    reply_result(ctx, args, Operation::Inter)
}

pub(super) fn zdiff(ctx: &mut Context, args: Args) -> Handled {
    reply_result(ctx, args, Operation::Diff)
}

pub(super) fn zunionstore(ctx: &mut Context, args: Args) -> Handled {
    store_result(ctx, args, Operation::Union, "zunionstore")
}

pub(super) fn zinterstore(ctx: &mut Context, args: Args) -> Handled {
    store_result(ctx, args, Operation::Inter, "zinterstore")
}

pub(super) fn zdiffstore(ctx: &mut Context, args: Args) -> Handled {
    store_result(ctx, args, Operation::Diff, "zdiffstore")
}

pub(super) fn zintercard(ctx: &mut Context, args: Args) -> Handled {
    let parsed = read(ctx, args, 1, Operation::Inter, Purpose::Count)?;
    let mut count = 0;
    parsed.inter(&parsed.sources(&ctx.keys)?, &mut |_, _| {
        count += 1;
        count < parsed.limit
    });
    ctx.reply.count(count);
    Ok(Outcome::Done)
}
