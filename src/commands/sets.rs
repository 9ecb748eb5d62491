//! Set commands. [`algebra`] has intersections, unions and differences.

mod algebra;
#[cfg(test)]
mod tests;

use super::estimate::set_members;
use super::gather::{gather, reply_need};
use super::scan::{ScanOptions, Scanned, cursor, finish_reply};
use super::{Context, DataHandler, Handled, Outcome, Room, Size, int};
use crate::bytes::number::I64_TEXT;
use crate::keyspace::{Class, Entry, Keys, Value, ValueRef};
use crate::memory::{Need, UNCHECKED, note_shortage};
use crate::resp::{Args, Fault, Reply};
use crate::structures::listpack::Item;
use crate::structures::set::{Limits, Set};
use algebra::{sdiff, sdiffstore, sinter, sintercard, sinterstore, sunion, sunionstore};

crate::commands! {
    /// The set commands.
    pub static TABLE: DataHandler, group "set";

    /// Adds members to a set, creating it if needed.
    "sadd" {
        since "1.0.0", cost "O(1) for each member", flags [WRITE DENYOOM FAST],
        args "key@RW.insert member...",
        reply "int",
        marks [OWN_EFFECT VALIDATES], stores set_members,
        run sadd,
    }
    /// Removes members from a set.
    "srem" {
        since "1.0.0", cost "O(1) for each member", flags [WRITE FAST],
        args "key@RW.delete member...",
        reply "int",
        run srem,
    }
    /// Atomically moves a member to another set.
    "smove" {
        since "1.0.0", cost "O(1)", flags [WRITE FAST],
        args "source@RW.access.delete destination@RW.insert member",
        reply "int",
        marks [KEEPS],
        run smove,
    }
    /// Returns whether a value is a member of a set.
    "sismember" {
        since "1.0.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO member",
        reply "int",
        marks [SCOPED],
        run sismember,
    }
    /// Returns whether each value is a member of a set.
    "smismember" {
        since "6.2.0", cost "O(1) for each member", flags [READONLY FAST],
        args "key@RO.access member...",
        reply "[int]",
        marks [SCOPED],
        run smismember,
    }
    /// Counts the members of a set.
    "scard" {
        since "1.0.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO",
        reply "int",
        marks [SCOPED],
        run scard,
    }
    /// Lists the members of a set.
    "smembers" {
        since "1.0.0", cost "O(N) for N members", flags [READONLY],
        args "key@RO.access",
        reply "<bytes>",
        tips "nondeterministic_output_order",
        marks [SCOPED],
        run smembers,
    }
    /// Removes and returns random members of a set.
    "spop" {
        since "1.0.0", cost "O(1); with a count O(N) for N members popped", flags [WRITE FAST],
        args "key@RW.access.delete [count:int]",
        reply "bytes? | count: <bytes>",
        tips "nondeterministic_output",
        run spop,
    }
    /// Returns random members of a set. A negative count allows duplicates.
    "srandmember" {
        since "1.0.0", cost "O(1); with a count O(N) for N members returned", flags [READONLY],
        args "key@RO.access [count:int]",
        reply "bytes? | count: [bytes]",
        tips "nondeterministic_output",
        run srandmember,
    }
    /// Returns the intersection of the given sets.
    "sinter" {
        since "1.0.0", cost "O(N*M) for M sets and N members of the smallest", flags [READONLY],
        args "key@RO.access...",
        reply "<bytes>",
        tips "nondeterministic_output_order",
        run sinter,
    }
    /// Returns the size of the intersection of the given sets.
    "sintercard" {
        since "7.0.0", cost "O(N*M) for M sets and N members of the smallest", flags [READONLY MOVABLEKEYS],
        args "numkeys:int key@RO.access... [LIMIT limit:int]",
        reply "int",
        run sintercard,
    }
    /// Stores the intersection of the given sets and returns its size.
    "sinterstore" {
        since "1.0.0", cost "O(N*M) for M sets and N members of the smallest", flags [WRITE DENYOOM],
        args "destination@OW.update key@RO.access...",
        reply "int",
        run sinterstore,
    }
    /// Returns the union of the given sets.
    "sunion" {
        since "1.0.0", cost "O(N) for N members in all sets", flags [READONLY],
        args "key@RO.access...",
        reply "<bytes>",
        tips "nondeterministic_output_order",
        run sunion,
    }
    /// Stores the union of the given sets and returns its size.
    "sunionstore" {
        since "1.0.0", cost "O(N) for N members in all sets", flags [WRITE DENYOOM],
        args "destination@OW.update key@RO.access...",
        reply "int",
        run sunionstore,
    }
    /// Returns the difference between the first set and the others.
    "sdiff" {
        since "1.0.0", cost "O(N*M) for M sets and N members of the first", flags [READONLY],
        args "key@RO.access...",
        reply "<bytes>",
        tips "nondeterministic_output_order",
        run sdiff,
    }
    /// Stores the difference between the first set and the others and returns its size.
    "sdiffstore" {
        since "1.0.0", cost "O(N*M) for M sets and N members of the first", flags [WRITE DENYOOM],
        args "destination@OW.update key@RO.access...",
        reply "int",
        run sdiffstore,
    }
    /// Iterates over the members of a set with a cursor.
    "sscan" {
        since "2.8.0", cost "O(1) for each call, O(N) for a full iteration over N members", flags [READONLY],
        args "key@RO.access cursor:int [MATCH pattern:pattern] [COUNT count:int]",
        reply "[bytes [bytes]]",
        tips "nondeterministic_output",
        run sscan,
    }
}

/// The maximum reply size of SRANDMEMBER with a negative count, in bytes. The size of the set does not bound that
/// reply.
const MAX_RANDOM_REPLY_BYTES: usize = 64 << 20;

/// The maximum number of members in each SREM that replicates SPOP.
const EFFECT_MEMBERS: usize = 1024;

const NOT_POSITIVE: Fault = Fault::Text("ERR value is out of range, must be positive");

/// The configured size limits of the listpack and intset encodings.
fn limits(ctx: &mut Context) -> Limits {
    let limits = &ctx.keys.space().limits;
    Limits { listpack: limits.set, intset: limits.intset }
}

/// Writes a member to the reply.
#[inline]
fn bulk(reply: &mut Reply, member: Item) {
    match member {
        Item::Bytes(bytes) => reply.bulk(bytes),
        Item::Int(value) => reply.bulk_int(value),
    }
}

fn sadd(ctx: &mut Context, args: Args) -> Handled {
    let limits = limits(ctx);
    let (key, members) = (args.at(1), args.iter_from(2));
    let count = members.len();
    let add = |set: &mut Set| members.filter(|member| set.add(member, &limits)).count();
    let added = match ctx.keys.set_mut(key)? {
        Some(set) if ctx.pass.is_measuring() && args.iter_from(2).all(|member| set.contains(member)) => 0,
        Some(set) => {
            ctx.pass.validated()?;
            set.prepare(count, &limits);
            add(set)
        }
        None => {
            ctx.pass.validated()?;
            let mut set = Set::for_members(args.at(2), count, &limits);
            let added = add(&mut set);
            ctx.keys.put(key, Value::Set(set));
            added
        }
    };
    if added > 0 {
        ctx.keys.modified(key, Class::SET, "sadd");
        ctx.keys.dirty(added as u64 - 1);
    }
    ctx.reply.count(added);
    Ok(Outcome::Done)
}

fn srem(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let removed = match ctx.keys.set_mut(key)? {
        Some(set) => args.iter_from(2).filter(|member| set.remove(member)).count(),
        None => 0,
    };
    if removed > 0 {
        ctx.keys.modified(key, Class::SET, "srem");
        ctx.keys.dirty(removed as u64 - 1);
        ctx.keys.remove_if_empty(key);
    }
    ctx.reply.count(removed);
    Ok(Outcome::Done)
}

fn smove(ctx: &mut Context, args: Args) -> Handled {
    let limits = limits(ctx);
    let (source, destination, member) = (args.at(1), args.at(2), args.at(3));
    if ctx.keys.set_mut(source)?.is_none() {
        ctx.reply.flag(false);
        return Ok(Outcome::Done);
    }
    ctx.keys.set_mut(destination)?;
    let Some(set) = ctx.keys.set_mut(source)? else { return Ok(Outcome::Done) };
    if source == destination {
        ctx.reply.flag(set.contains(member));
        return Ok(Outcome::Done);
    }
    if !set.remove(member) {
        ctx.reply.flag(false);
        return Ok(Outcome::Done);
    }
    ctx.keys.modified(source, Class::SET, "srem");
    ctx.keys.remove_if_empty(source);
    let added = match ctx.keys.set_mut(destination)? {
        Some(set) => set.add(member, &limits),
        None => {
            let mut set = Set::for_members(member, 1, &limits);
            set.add(member, &limits);
            ctx.keys.put(destination, Value::Set(set));
            true
        }
    };
    if added {
        ctx.keys.modified(destination, Class::SET, "sadd");
    }
    ctx.reply.flag(true);
    Ok(Outcome::Done)
}

fn sismember(ctx: &mut Context, args: Args) -> Handled {
    let is = ctx.keys.read_set(args.at(1))?.is_some_and(|set| set.contains(args.at(2)));
    ctx.reply.flag(is);
    Ok(Outcome::Done)
}

fn smismember(ctx: &mut Context, args: Args) -> Handled {
    let set = ctx.keys.read_set(args.at(1))?;
    ctx.reply.array(args.len() - 2);
    for member in args.iter_from(2) {
        ctx.reply.flag(set.is_some_and(|set| set.contains(member)));
    }
    Ok(Outcome::Done)
}

fn scard(ctx: &mut Context, args: Args) -> Handled {
    let count = ctx.keys.read_set(args.at(1))?.map_or(0, Set::len);
    ctx.reply.count(count);
    Ok(Outcome::Done)
}

fn smembers(ctx: &mut Context, args: Args) -> Handled {
    match ctx.keys.read_set(args.at(1))? {
        Some(set) => {
            ctx.reply.set(set.len());
            set.iter().for_each(|member| bulk(&mut ctx.reply, member));
        }
        None => ctx.reply.set(0),
    }
    Ok(Outcome::Done)
}

fn spop(ctx: &mut Context, args: Args) -> Handled {
    if args.len() > 3 {
        return Err(Fault::Syntax);
    }
    if args.len() == 3 {
        return spop_many(ctx, args);
    }
    let key = args.at(1);
    let mut rng = ctx.keys.space().rng.clone();
    let Some(member) = peek(&mut ctx.keys, key)?.and_then(|set| set.random(&mut rng)) else {
        ctx.reply.null();
        return Ok(Outcome::Done);
    };
    bulk(&mut ctx.reply, member);
    let size = Size { count: 1, bytes: member.len(), longest: member.len() };
    reserve_popped(ctx.room, &ctx.reply, key, size)?;
    let member = member.to_vec();
    ctx.keys.space().rng = rng;
    if let Some(set) = ctx.keys.set_mut(key)? {
        set.remove(&member);
    }
    ctx.keys.modified(key, Class::SET, "spop");
    if ctx.keys.records_effects() {
        ctx.keys.owned_effect(vec![b"SREM"[..].into(), key.into(), member.into()]);
    }
    ctx.keys.remove_if_empty(key);
    Ok(Outcome::Done)
}

/// The set at `key`, without counting as an access.
fn peek<'k>(keys: &'k mut Keys, key: &[u8]) -> Result<Option<&'k Set>, Fault> {
    match keys.peek(key).map(Entry::value) {
        Some(ValueRef::Set(set)) => Ok(Some(set)),
        Some(_) => Err(Fault::WrongType),
        None => Ok(None),
    }
}

/// The memory for copies of the popped members, which also serve as the effect.
fn need_to_pop(room: &dyn Room, key: &[u8], members: Size) -> Need {
    let (mut need, mut words) = (Need::default(), members);
    words.add_many(2 * (members.count / EFFECT_MEMBERS + 1), key.len().max(4));
    room.add_effects(&mut need, words);
    if need.effect_bytes == 0 {
        need.blocks(words.with(24), words.longest);
    }
    need
}

/// Checks that the reply is complete, and that there is memory to pop these members.
fn reserve_popped(room: &mut dyn Room, reply: &Reply, key: &[u8], members: Size) -> Result<(), Fault> {
    reply.check().inspect_err(|_| note_shortage(need_to_pop(room, key, members), 0))?;
    if members.with(24) + key.len() <= UNCHECKED / 16 {
        return Ok(());
    }
    let need = need_to_pop(room, key, members);
    room.reserve(&need).inspect_err(|_| note_shortage(need.clone().add(&reply_need(members, 16)).clone(), 0))
}

fn spop_many(ctx: &mut Context, args: Args) -> Handled {
    let limits = limits(ctx);
    let (key, count) = (args.at(1), super::int_in(args.at(2), 0..=i64::MAX, NOT_POSITIVE)?);
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    let mut rng = ctx.keys.space().rng.clone();
    let Some(set) = peek(&mut ctx.keys, key)?.filter(|_| count > 0) else {
        ctx.keys.set_mut(key)?;
        ctx.reply.set(0);
        return Ok(Outcome::Done);
    };
    let size = set.len();
    if count >= size {
        ctx.reply.set(size);
        set.iter().for_each(|member| bulk(&mut ctx.reply, member));
        ctx.reply.check()?;
        ctx.keys.notify(key, Class::SET, "spop");
        ctx.keys.delete(key);
        ctx.keys.dirty(size as u64 - 1);
        ctx.keys.effect(&[b"DEL", key]);
        return Ok(Outcome::Done);
    }
    let destination = |members| need_to_pop(&*ctx.room, key, members).add(&reply_need(members, 0)).clone();
    let (chosen, members) = gather(
        &mut |push| set.random_distinct(&mut rng, count, &mut |member| push(member, member.len())),
        &destination,
    )?;
    ctx.reply.set(count);
    chosen.iter().for_each(|&member| bulk(&mut ctx.reply, member));
    reserve_popped(ctx.room, &ctx.reply, key, members)?;
    let effect = |members: &[Item]| -> Vec<Box<[u8]>> {
        let members = members.iter().map(|member| member.to_vec().into());
        [b"SREM"[..].into(), key.into()].into_iter().chain(members).collect()
    };
    let effects: Vec<_> = chosen.chunks(EFFECT_MEMBERS).map(effect).collect();
    drop(chosen);
    ctx.keys.space().rng = rng;
    if let Some(set) = ctx.keys.set_mut(key)? {
        effects.iter().flat_map(|words| &words[2..]).for_each(|member| _ = set.remove(member));
        // Redis builds a new set if few members are left.
        if set.len() <= count / 5 {
            set.shrink_encoding(&limits);
        }
    }
    ctx.keys.modified(key, Class::SET, "spop");
    ctx.keys.dirty(count as u64 - 1);
    effects.into_iter().for_each(|words| ctx.keys.owned_effect(words));
    Ok(Outcome::Done)
}

fn srandmember(ctx: &mut Context, args: Args) -> Handled {
    if args.len() > 3 {
        return Err(Fault::Syntax);
    }
    let count = args.get(2).map(int).transpose()?;
    if count == Some(i64::MIN) {
        return Err(Fault::Text(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        ));
    }
    let mut rng = ctx.keys.space().rng.clone();
    let set = ctx.keys.read_set(args.at(1))?;
    match (set, count) {
        (None, None) => ctx.reply.null(),
        (None, Some(_)) | (_, Some(0)) => ctx.reply.array(0),
        (Some(set), None) => match set.random(&mut rng) {
            Some(member) => bulk(&mut ctx.reply, member),
            None => ctx.reply.null(),
        },
        (Some(set), Some(count @ 1..)) => {
            let count = usize::try_from(count).unwrap_or(usize::MAX).min(set.len());
            ctx.reply.array(count);
            set.random_distinct(&mut rng, count, &mut |member| bulk(&mut ctx.reply, member));
        }
        (Some(set), Some(count)) => {
            let count = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
            // Each member takes at least six bytes. The actual size is checked while the reply is written.
            if count > MAX_RANDOM_REPLY_BYTES / 6 {
                return Err(Fault::OutOfRange);
            }
            let start = ctx.reply.written();
            ctx.reply.array(count);
            // The compact encodings have no fast random access, so collect their members once.
            let members: Vec<Item> = match set {
                Set::Table(_) => Vec::new(),
                compact => {
                    gather(&mut |push| compact.iter().for_each(|member| push(member, 0)), &|_| Need::default())?.0
                }
            };
            for _ in 0..count {
                let member = match members.len() {
                    0 => set.random(&mut rng).expect("a set under a key has members"),
                    some => members[rng.below(some)],
                };
                bulk(&mut ctx.reply, member);
                if ctx.reply.written() - start > MAX_RANDOM_REPLY_BYTES {
                    return Err(Fault::OutOfRange);
                }
            }
        }
    }
    ctx.keys.space().rng = rng;
    Ok(Outcome::Done)
}

fn sscan(ctx: &mut Context, args: Args) -> Handled {
    let from = cursor(args.at(2))?;
    let mark = ctx.reply.defer();
    let Some(set) = ctx.keys.read_set(args.at(1))? else { return finish_reply(&mut ctx.reply, mark, 0, 0) };
    let options = ScanOptions::read(args, Scanned::Set)?;
    let (found, mut count) = (&mut ctx.reply, 0);
    let next = set.scan(from, options.count, &mut |member| {
        if options.wants(member.bytes(&mut [0; I64_TEXT])) {
            bulk(found, member);
            count += 1;
        }
    });
    finish_reply(&mut ctx.reply, mark, next, count)
}
