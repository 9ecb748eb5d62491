//! Writes members of a sorted set to a reply. The caller formats each entry.
//!
//! Parts are not read for a reply that no retry could fit.

use crate::bytes::Rng;
use crate::collections::size::Size;
use crate::resp::{Fault, Reply};
use crate::structures::listpack::Item;
use crate::structures::parts::{ForKey, Read};
use crate::structures::sample::distinct_below;
use crate::structures::sorted_set::{SortedSet, Span};

/// Reading one member of a set in parts takes about as long as walking over this many.
const MEMBERS_PER_DRAW: usize = 128;

/// Writes the members of a span, whose ranks count from the highest score with `reverse`.
#[inline(always)]
pub fn write_span(
    reply: &mut Reply,
    set: &SortedSet,
    span: Span,
    reverse: bool,
    write: impl Fn(&mut Reply, Item, f64),
) -> Read<()> {
    let has_parts = set.has_parts();
    set.visit(span, reverse, |member, score| {
        write(reply, member, score);
        !(has_parts && reply.is_hopeless())
    })
}

fn write_rank(reply: &mut Reply, set: &SortedSet, start: usize, write: &impl Fn(&mut Reply, Item, f64)) -> Read<()> {
    set.visit(Span { start, count: 1 }, false, |member, score| {
        write(reply, member, score);
        false
    })
}

/// Whether one walk over the set is faster than `count` draws, each of which would read a leaf.
#[inline(always)]
fn is_dense(set: &SortedSet, count: usize) -> bool {
    set.has_parts() && count > set.len() / MEMBERS_PER_DRAW
}

/// Writes one random member.
#[inline(always)]
pub fn write_random(
    reply: &mut Reply,
    set: &SortedSet,
    rng: &mut Rng,
    write: &impl Fn(&mut Reply, Item, f64),
) -> Read<()> {
    write_rank(reply, set, rng.below(set.len()), write)
}

/// Writes `count` random members, which may repeat. Fails once the reply has grown beyond `max_written` bytes.
#[inline(always)]
pub fn write_repeating(
    reply: &mut Reply,
    key: &[u8],
    set: &SortedSet,
    count: usize,
    max_written: usize,
    rng: &mut Rng,
    write: &impl Fn(&mut Reply, Item, f64),
) -> Result<(), Fault> {
    let is_copied = is_dense(set, count) && Size::of_members(set, set.len()).as_sorted_copy_at_most().fits();
    let copy = is_copied.then(|| set.copy_spans(&[set.all()])).transpose().for_key(key)?;
    let set = copy.as_ref().unwrap_or(set);
    for _ in 0..count {
        write_random(reply, set, rng, write).for_key(key)?;
        if set.has_parts() && reply.is_hopeless() {
            break;
        }
        if reply.written() > max_written {
            return Err(Fault::OutOfRange);
        }
    }
    Ok(())
}

/// Writes `count` distinct random members. The set must have that many.
#[inline(always)]
pub fn write_distinct(
    reply: &mut Reply,
    set: &SortedSet,
    count: usize,
    rng: &mut Rng,
    write: &impl Fn(&mut Reply, Item, f64),
) -> Read<()> {
    let len = set.len();
    let drawn = if count < len / 8 && !is_dense(set, count) { distinct_below(len, count, rng) } else { None };
    if let Some(ranks) = drawn {
        return ranks.into_iter().try_for_each(|rank| write_rank(reply, set, rank, write));
    }
    // Selection sampling: take each entry with probability (entries still wanted) / (entries remaining).
    let mut left = count;
    let mut unseen = len;
    set.visit(set.all(), false, |member, score| {
        if rng.below(unseen) < left {
            left -= 1;
            write(reply, member, score);
        }
        unseen -= 1;
        left > 0 && !(set.has_parts() && reply.is_hopeless())
    })
}
