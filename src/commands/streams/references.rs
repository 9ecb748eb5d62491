//! XDELEX and XACKDEL, which delete entries and take account of references from consumer groups.

use super::plan::EFFECT_IDS;
use super::strict_id;
use crate::collections::stream::{Deletion, Policy};
use crate::commands::gather::list_arguments;
use crate::commands::{Context, Handled, Outcome, Size, int_in};
use crate::keyspace::Class;
use crate::memory::Need;
use crate::resp::{Args, CODE_SIZE, Fault};
use crate::structures::stream::{Stream, StreamId};

/// Parses the argument at `at`, if it names a policy.
pub(super) fn policy_at(args: Args, at: usize) -> Option<Policy> {
    let named = [("KEEPREF", Policy::KeepRef), ("DELREF", Policy::DelRef), ("ACKED", Policy::Acked)];
    named.into_iter().find_map(|(word, policy)| args.is(at, word).then_some(policy))
}

/// The reply for an entry that does not exist or, in XACKDEL, is not pending.
const ABSENT: i64 = -1;
const DELETED: i64 = 1;
/// The reply for an entry that was not deleted because a group still needs it.
const REFERENCED: i64 = 2;

/// Parses the policy and the IDS option, in either order, from argument `at` on. The IDs are returned unparsed.
fn read(args: Args<'_>, mut at: usize) -> Result<(Policy, Vec<&[u8]>), Fault> {
    let (mut policy, mut ids) = (None, None);
    while at < args.len() {
        if let Some(one) = policy_at(args, at).filter(|_| policy.is_none()) {
            policy = Some(one);
            at += 1;
        } else if args.is(at, "IDS") && at + 1 < args.len() {
            let positive =
                int_in(args.at(at + 1), 1..=i64::MAX, Fault::Text("ERR Number of IDs must be a positive integer"))?;
            let count = usize::try_from(positive).unwrap_or(usize::MAX);
            if count > args.len() - at - 2 {
                return Err(Fault::Text("ERR The `numids` parameter must match the number of arguments"));
            }
            ids = Some(args.iter_from(at + 2).take(count).collect());
            at += 2 + count;
        } else {
            return Err(Fault::Syntax);
        }
    }
    Ok((policy.unwrap_or(Policy::KeepRef), ids.ok_or(Fault::Text("ERR IDS option is required"))?))
}

/// Runs XDELEX, or XACKDEL if there is a `group`. XACKDEL acknowledges each entry first, and skips those not pending.
fn delete(ctx: &mut Context, args: Args, group: Option<&[u8]>) -> Handled {
    let key = args.at(1);
    // Redis counts XACKDEL as a read in its hit and miss statistics. WRONGTYPE takes precedence over invalid options.
    if group.is_some() {
        ctx.keys.read_stream(key)?;
    } else {
        ctx.keys.stream_mut(key)?;
    }
    let (policy, texts) = read(args, if group.is_some() { 3 } else { 2 })?;
    let stream = ctx.keys.stream_mut(key)?;
    if stream.is_none_or(|stream| group.is_some_and(|name| stream.groups.get(name).is_none())) {
        ctx.reply.array(texts.len());
        texts.iter().for_each(|_| ctx.reply.int(ABSENT));
        return Ok(Outcome::Done);
    }
    let ids: Vec<StreamId> = list_arguments(texts.into_iter().map(|text| strict_id(text, 0)))?;
    ctx.reply.reserve(CODE_SIZE * ids.len())?;
    let is_recording = ctx.keys.records_effects();
    if is_recording {
        reserve_effects(ctx, args, &ids, policy == Policy::DelRef)?;
    }
    let mut deletion = Deletion::prepare(&mut ctx.keys, ctx.room, key, &ids)?;
    let Some(stream) = ctx.keys.stream_mut(key)? else { return Err(Fault::NoSuchKey) };
    ctx.reply.array(ids.len());
    let (mut deleted, mut changed) = (0, 0);
    // The effects are XACK and XDEL, which every server has. Other groups are listed by their position.
    let (mut acknowledged, mut removed) = (Vec::new(), Vec::new());
    let mut forgotten: Vec<(usize, StreamId)> = Vec::new();
    for id in ids {
        let Stream { log, groups, .. } = &mut *stream;
        let mut touched = false;
        if let Some(name) = group {
            if !groups.get_mut(name).is_some_and(|group| group.acknowledge(id)) {
                ctx.reply.int(ABSENT);
                continue;
            }
            touched = true;
            acknowledged.push(id);
        }
        if policy == Policy::DelRef {
            let holders = groups.iter().enumerate().filter(|(_, group)| is_recording && group.delivery(id).is_some());
            forgotten.extend(holders.map(|(position, _)| (position, id)));
            touched |= groups.forget(id);
        }
        let kept = policy == Policy::Acked && groups.need(id);
        let is_deleted = !kept && deletion.commit(log, id);
        ctx.reply.int(match (kept, is_deleted || group.is_some()) {
            (true, _) => REFERENCED,
            (false, true) => DELETED,
            (false, false) => ABSENT,
        });
        if is_deleted {
            removed.push(id);
        }
        deleted += u64::from(is_deleted);
        changed += u64::from(is_deleted || touched);
    }
    let mut by_group: Vec<(Box<[u8]>, Vec<StreamId>)> = Vec::new();
    if !forgotten.is_empty() {
        by_group.extend(stream.groups.iter().map(|group| (group.name().into(), Vec::new())));
        forgotten.into_iter().for_each(|(position, id)| by_group[position].1.push(id));
    }
    if deleted > 0 {
        ctx.keys.modified(key, Class::STREAM, "xdel");
        changed -= 1;
    }
    ctx.keys.dirty(changed);
    record_ids(ctx, &[b"XACK", key, group.unwrap_or_default()], &acknowledged);
    by_group.iter().for_each(|(group, ids)| record_ids(ctx, &[b"XACK", key, group], ids));
    record_ids(ctx, &[b"XDEL", key], &removed);
    Ok(Outcome::Done)
}

/// Records the effect that consists of `command` and `ids`, unless there are none.
pub(super) fn record_ids(ctx: &mut Context, command: &[&[u8]], ids: &[StreamId]) {
    if !ctx.keys.records_effects() {
        return;
    }
    for ids in ids.chunks(EFFECT_IDS) {
        let texts: Vec<_> = ids.iter().map(|id| id.text()).collect();
        let words: Vec<&[u8]> = command.iter().copied().chain(texts.iter().map(|text| &text[..])).collect();
        ctx.keys.effect(&words);
    }
}

/// Checks for the memory of the effects of deleting `ids`. With `is_in_all_groups`, each group may acknowledge them.
pub(super) fn reserve_effects(
    ctx: &mut Context,
    args: Args,
    ids: &[StreamId],
    is_in_all_groups: bool,
) -> Result<(), Fault> {
    let (key, mut words, mut need) = (args.at(1), Size::default(), Need::default());
    let mut add = |group: &[u8], ids: &mut dyn Iterator<Item = &StreamId>| {
        for (index, id) in ids.enumerate() {
            if index % EFFECT_IDS == 0 {
                ["XACK".len(), key.len(), group.len()].into_iter().for_each(|length| words.add(length));
            }
            words.add(id.text().len());
        }
    };
    add(b"", &mut ids.iter());
    add(args.at(2), &mut ids.iter());
    let stream = ctx.keys.stream_mut(key)?.filter(|_| is_in_all_groups);
    for group in stream.iter().flat_map(|stream| stream.groups.iter()) {
        add(group.name(), &mut ids.iter().filter(|&&id| group.delivery(id).is_some()));
        need.blocks(group.name().len() + 64, group.name().len());
    }
    // Two lists of the ids grow by doubling.
    need.piece(3 * size_of::<StreamId>() * words.count).blocks(2 * size_of::<StreamId>() * words.count, 0);
    ctx.room.add_effects(&mut need, words);
    ctx.room.reserve(&need)
}

pub(super) fn xdelex(ctx: &mut Context, args: Args) -> Handled {
    delete(ctx, args, None)
}

pub(super) fn xackdel(ctx: &mut Context, args: Args) -> Handled {
    delete(ctx, args, Some(args.at(2)))
}
