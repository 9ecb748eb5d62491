//! The OBJECT subcommands, which report a key's encoding and access statistics.

use crate::commands::{Context, Handled, Outcome, help};
use crate::keyspace::{Entry, StrRef, ValueRef};
use crate::resp::{Args, Fault};

/// The reference count that Redis reports for its shared integers.
const SHARED_REFCOUNT: i64 = i32::MAX as i64;

/// Replies with a property of a key, without counting as an access for LRU and LFU. Replies null if the key is missing.
fn inspect(ctx: &mut Context, args: Args, answer: impl FnOnce(&mut crate::resp::Reply, &Entry) -> Handled) -> Handled {
    // This counts as a hit or a miss, but sends no `keymiss` notification.
    let found = ctx.keys.exists(args.at(2));
    let stats = &mut ctx.keys.space().stats;
    if found {
        stats.hits += 1;
    } else {
        stats.misses += 1;
    }
    match ctx.keys.peek(args.at(2)) {
        Some(entry) => answer(&mut ctx.reply, entry),
        None => {
            ctx.reply.null();
            Ok(Outcome::Done)
        }
    }
}

pub(super) fn object_encoding(ctx: &mut Context, args: Args) -> Handled {
    inspect(ctx, args, |reply, entry| {
        reply.bulk(entry.encoding().as_bytes());
        Ok(Outcome::Done)
    })
}

pub(super) fn object_refcount(ctx: &mut Context, args: Args) -> Handled {
    inspect(ctx, args, |reply, entry| {
        let shared = matches!(entry.value(), ValueRef::Str(StrRef::Int(0..=9999)));
        reply.int(if shared { SHARED_REFCOUNT } else { 1 });
        Ok(Outcome::Done)
    })
}

pub(super) fn object_idletime(ctx: &mut Context, args: Args) -> Handled {
    let idle = ctx.keys.used(args.at(2)).idle;
    if ctx.keys.is_auto() {
        const REFUSAL: &str = "ERR An auto maxmemory policy is selected, idle time not tracked. Use OBJECT FREQ";
        return inspect(ctx, args, |_, _| Err(Fault::made(REFUSAL.to_string())));
    }
    inspect_access(ctx, args, idle, "is selected, idle time")
}

pub(super) fn object_freq(ctx: &mut Context, args: Args) -> Handled {
    let frequency = ctx.keys.used(args.at(2)).frequency;
    inspect_access(ctx, args, frequency, "is not selected, access frequency")
}

/// Replies with a key's idle time or access frequency, or with an error if the eviction policy does not track it.
fn inspect_access(ctx: &mut Context, args: Args, known: Option<u32>, refusal: &str) -> Handled {
    inspect(ctx, args, |reply, _| {
        let known = known.ok_or_else(|| {
            Fault::made(format!(
                "ERR An LFU maxmemory policy {refusal} not tracked. Please note that when switching between policies at runtime \
                 LRU and LFU data will take some time to adjust."
            ))
        })?;
        reply.int(known as i64);
        Ok(Outcome::Done)
    })
}

pub(super) fn object_help(ctx: &mut Context, _args: Args) -> Handled {
    help::write(&mut ctx.reply, super::TABLE, "object");
    Ok(Outcome::Done)
}
