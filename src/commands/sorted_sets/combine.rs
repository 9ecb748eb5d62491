//! Unions, intersections and differences of sorted sets. Plain sets are valid inputs, with a score of 1 for each
//! member.
//!
//! The result borrows its members from the inputs until it is written to the reply or stored. As in Redis, scores are
//! aggregated from the smallest input to the largest, because floating point sums depend on the order.

use super::{estimate, open_entries, store, write_entry};
use crate::bytes::hash_bytes;
use crate::bytes::number::push_f64;
use crate::commands::gather::{
    Destination, Distinct, argument_list, gather, gather_distinct, list_arguments, reply_need,
};
use crate::commands::parts::{MAX_LOGGED, reserve_for_reads, whole_copy};
use crate::commands::{Context, Handled, Options, Outcome, Room, Size, double, int, int_in};
use crate::keyspace::{Keys, Value, ValueRef};
use crate::memory::Need;
use crate::resp::{Args, Fault};
use crate::structures::listpack::Item;
use crate::structures::order::{sort_by, sort_by_key};
use crate::structures::parts::{ForKey, IS_BUILT};
use crate::structures::set::Set;
use crate::structures::sorted_set::SortedSet;
use std::cmp::Ordering;
use std::rc::Rc;

/// Members in each ZADD that replicates a stored result.
const EFFECT_MEMBERS: usize = 512;

/// The maximum length of a formatted score.
pub(in crate::commands) const SCORE_TEXT: usize = 24;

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

/// One input.
struct Input<'a> {
    key: &'a [u8],
    weight: f64,
    len: usize,
    /// For a set in parts: a copy of the members that the command needs. A build without parts has no room for it.
    copy: [Option<Rc<Value>>; IS_BUILT as usize],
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
        inputs.push(Input { key, weight: 1.0, len: Source::of(ctx.keys.read(key))?.len(), copy: Default::default() });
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
        sort_by_key(&mut parsed.inputs, |input| input.len);
    }
    if ctx.keys.may_have_parts() {
        copy_inputs(ctx, &mut parsed.inputs, operation)?;
    }
    Ok(parsed)
}

/// Copies from the inputs that are in parts. An intersection or a difference needs only the members of its first input.
fn copy_inputs(ctx: &mut Context, inputs: &mut [Input], operation: Operation) -> Result<(), Fault> {
    for index in 0..inputs.len() {
        let key = inputs[index].key;
        let Some(ValueRef::SortedSet(set)) = ctx.keys.held(key).filter(|value| value.has_parts()) else { continue };
        if let Some(earlier) = inputs[..index].iter().find(|input| input.key == key) {
            inputs[index].copy = earlier.copy.clone();
            continue;
        }
        if index == 0 || operation == Operation::Union {
            inputs[index].copy.fill(whole_copy(ctx, key)?.map(Rc::new));
            continue;
        }
        reserve_for_reads(ctx.room, &estimate(set, inputs[0].len.min(set.len())).as_sorted_copy())?;
        let copy = match inputs[0].source(&ctx.keys)? {
            Source::Missing => Ok(SortedSet::new()),
            Source::Set(first) => set.copy_members(&mut first.iter()),
            Source::SortedSet(first) => set.copy_members(&mut first.iter().map(|(member, _)| member)),
        };
        inputs[index].copy.fill(Some(Rc::new(Value::SortedSet(copy.for_key(key)?))));
    }
    Ok(())
}

impl Input<'_> {
    #[inline(always)]
    fn copy(&self) -> Option<&Value> {
        self.copy.first()?.as_deref()
    }

    fn source<'k>(&'k self, keys: &'k Keys) -> Result<Source<'k>, Fault> {
        // The earlier lookup removed expired keys. A key that has been removed since then counts as empty.
        Source::of(self.copy().map(Value::view).or_else(|| keys.held(self.key)))
    }
}

impl Combination<'_> {
    /// The inputs' values with their weights.
    fn sources<'k>(&'k self, keys: &'k Keys) -> Result<Vec<(Source<'k>, f64)>, Fault> {
        list_arguments(self.inputs.iter().map(|input| Ok((input.source(keys)?, input.weight))))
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
    let recorded_score = parsed.has_count.then(|| parsed.score_length());
    let destination = |size| need_to_store(&*ctx.room, args.at(1), size, recorded_score);
    let (entries, size) = parsed.perform(&ctx.keys, operation, &destination)?;
    // A replay of the command would read the parts again.
    let has_parts = IS_BUILT && parsed.inputs.iter().any(|input| input.copy().is_some());
    let spares_reads = has_parts && size.with(SCORE_TEXT) <= MAX_LOGGED;
    let need =
        if spares_reads { need_to_store(&*ctx.room, args.at(1), size, Some(SCORE_TEXT)) } else { destination(size) };
    ctx.room.reserve(&need)?;
    // Choose the final encoding from the start, because an intermediate listpack would turn -0 into 0.
    let mut set = SortedSet::sized(size.count, size.longest, &limits);
    for (member, score) in entries {
        set.insert(member.bytes(&mut [0; 20]), score, &limits);
    }
    // Redis 7.4 cannot replay AGGREGATE COUNT.
    if parsed.has_count || spares_reads {
        record_stored(&mut ctx.keys, args.at(1), &set);
    } else if has_parts {
        ctx.keys.space().count_replay_reads(set.heap_bytes() as u64);
    }
    store(ctx, args.at(1), set, event)
}

/// The memory for storing a sorted set with members of `size` at `key`. With `recorded_score`, which bounds the length
/// of a score as text, it includes the memory for [`record_stored`].
pub(in crate::commands) fn need_to_store(
    room: &dyn Room,
    key: &[u8],
    size: Size,
    recorded_score: Option<usize>,
) -> Need {
    let (mut need, mut effects) = (size.as_sorted_result(), size);
    if let Some(length) = recorded_score {
        effects.add_many(size.count, length);
        effects.add_many(2 * (size.count / EFFECT_MEMBERS + 2), key.len().max(4));
        room.add_effects(&mut need, effects);
    }
    need
}

/// Replicates the running command, which is about to store `set` at `key`, as DEL and ZADD.
pub(in crate::commands) fn record_stored(keys: &mut Keys, key: &[u8], set: &SortedSet) {
    if !keys.space().changes.record_effects || set.is_empty() && !keys.exists(key) {
        return;
    }
    keys.effect(&[b"DEL", key]);
    for at in (0..set.len()).step_by(EFFECT_MEMBERS) {
        let mut words: Vec<Box<[u8]>> = vec![b"ZADD"[..].into(), key.into()];
        for (member, score) in set.range(at, EFFECT_MEMBERS, false) {
            let mut text = Vec::new();
            push_f64(&mut text, score);
            words.extend([text[..].into(), member.to_vec().into()]);
        }
        keys.owned_effect(words);
    }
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
