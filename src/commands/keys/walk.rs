//! KEYS, SCAN and RANDOMKEY.

use crate::bytes::glob;
use crate::commands::scan::{ScanOptions, Scanned, cursor, finish_reply};
use crate::commands::{Context, Handled, Outcome};
use crate::keyspace::{Entry, Keys};
use crate::rdb::pages::{self, to_fault};
use crate::resp::{Args, Fault};
use std::cell::Cell;

pub(super) fn keys(ctx: &mut Context, args: Args) -> Handled {
    let (pattern, now, db) = (args.at(1), ctx.keys.now(), ctx.keys.db());
    let all = pattern == b"*";
    let mark = ctx.reply.defer();
    let mut count = 0;
    // A reply above the memory limit is refused whatever follows.
    let room = Cell::new(ctx.room.limit());
    let visit = &mut |entry: &Entry| {
        let due = entry.expire_at().is_some_and(|at| at <= now);
        if !due && (all || glob::matches(pattern, entry.key(), false)) {
            ctx.reply.bulk(entry.key());
            room.set(room.get().saturating_sub(entry.key().len()));
            count += 1;
        }
    };
    pages::visit_while(ctx.keys.space(), db, &|| room.get() > 0, visit).map_err(to_fault)?;
    ctx.reply.fill_array(mark, count);
    Ok(Outcome::Done)
}

/// The cursor and the count of a SCAN, unless its arguments are invalid.
pub fn page_of_scan(args: Args) -> Option<(u64, usize)> {
    Some((cursor(args.at(1)).ok()?, ScanOptions::read(args, Scanned::Keys).ok()?.count))
}

pub(super) fn scan(ctx: &mut Context, args: Args) -> Handled {
    let from = cursor(args.at(1))?;
    let options = ScanOptions::read(args, Scanned::Keys)?;
    let (now, db) = (ctx.keys.now(), ctx.keys.db());
    let (mark, found, mut count) = (ctx.reply.defer(), &mut ctx.reply, 0);
    let mut due: Vec<Box<[u8]>> = Vec::new();
    let mut copier = ctx.keys.space().changes.key_copier();
    let next = pages::scan(ctx.keys.space(), db, from, options.count, &mut |entry| {
        if entry.expire_at().is_some_and(|at| at <= now) {
            // Expired keys whose names cannot be copied are removed later.
            if copier.add(entry.key()) {
                due.push(entry.key().into());
            }
            return;
        }
        let kind = options.kind.is_none_or(|kind| entry.value().type_name().as_bytes().eq_ignore_ascii_case(kind));
        if kind && options.wants(entry.key()) {
            found.bulk(entry.key());
            count += 1;
            if options.with_types {
                found.bulk(entry.value().type_name().as_bytes());
                count += 1;
            }
        }
    });
    let next = next.map_err(to_fault)?;
    // Looking up an expired key removes it.
    for key in due {
        ctx.keys.exists(&key);
    }
    finish_reply(&mut ctx.reply, mark, next, count)
}

pub(super) fn randomkey(ctx: &mut Context, _args: Args) -> Handled {
    match random_key(&mut ctx.keys)? {
        Some(key) => ctx.reply.bulk(&key),
        None => ctx.reply.null(),
    }
    Ok(Outcome::Done)
}

/// A random key that has not expired, whether it is in memory or not.
fn random_key(keys: &mut Keys) -> Result<Option<Box<[u8]>>, Fault> {
    let db = keys.db();
    // As for the keys in memory, there may be only expired ones.
    for _ in 0..100 {
        let absent = keys.space().database(db).absent_keys();
        if absent == 0 {
            break;
        }
        let count = keys.space().database(db).len();
        let is_paged = keys.space().rng.below(count) < absent;
        let key = if is_paged { pages::random_key(keys.space(), db).map_err(to_fault)? } else { keys.random_key()? };
        if key.is_some() {
            return Ok(key);
        }
    }
    keys.random_key()
}
