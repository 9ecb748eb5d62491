//! Commands on keys of any type: deletion, existence, renaming, copying, databases, expiration and iteration.

mod expiry;
mod object;
#[cfg(test)]
mod tests;
mod walk;

pub use walk::page_of_scan;

use super::{Context, DataHandler, Handled, Outcome, database};
use crate::bytes::number::parse_i64;
use crate::collections::put_copy;
use crate::keyspace::{Class, Entry, Keys};
use crate::resp::{Args, Fault};
use expiry::{expire, expireat, expiretime, persist, pexpire, pexpireat, pexpiretime, pttl, ttl};
use object::{object_encoding, object_freq, object_help, object_idletime, object_refcount};
use walk::{keys, randomkey, scan};

crate::commands! {
    /// The commands on keys of any type.
    pub static TABLE: DataHandler, group "generic";

    /// Deletes keys.
    "del" {
        since "1.0.0", cost "O(N) for N keys; the memory of large values is freed incrementally", flags [WRITE],
        args "key@RM.delete...",
        reply "int",
        tips "request_policy:multi_shard response_policy:agg_sum",
        marks [DELETES_KEYS IGNORES_VALUES],
        run del,
    }
    /// Deletes keys and frees their memory in the background.
    "unlink" {
        since "4.0.0", cost "O(N) for N keys; memory is freed incrementally", flags [WRITE FAST],
        args "key@RM.delete...",
        reply "int",
        tips "request_policy:multi_shard response_policy:agg_sum",
        marks [DELETES_KEYS IGNORES_VALUES],
        run del,
    }
    /// Counts how many of the named keys exist; a key named twice counts twice.
    "exists" {
        since "1.0.0", cost "O(N) for N keys", flags [READONLY FAST],
        args "key@RO...",
        reply "int",
        tips "request_policy:multi_shard response_policy:agg_sum",
        marks [IGNORES_VALUES SCOPED],
        run exists,
    }
    /// Updates the last access time of keys and counts those that exist.
    "touch" {
        since "3.2.1", cost "O(N) for N keys", flags [READONLY FAST],
        args "key@RO...",
        reply "int",
        tips "request_policy:multi_shard response_policy:agg_sum",
        marks [IGNORES_VALUES],
        run touch,
    }
    /// Returns the type of the value that a key holds.
    "type" {
        since "1.0.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO",
        reply "simple",
        marks [IGNORES_VALUES SCOPED],
        run type_of,
    }
    /// Renames a key, replacing any key with the new name.
    "rename" {
        since "1.0.0", cost "O(1)", flags [WRITE],
        args "key@RW.access.delete newkey@OW.update",
        reply "ok",
        marks [KEEPS IGNORES_VALUES],
        run rename,
    }
    /// Renames a key unless the new name exists.
    "renamenx" {
        since "1.0.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.access.delete newkey@OW.insert",
        reply "int",
        marks [KEEPS IGNORES_VALUES],
        run renamenx,
    }
    /// Copies a key's value and TTL to another key.
    "copy" {
        since "6.2.0", cost "O(N) for N elements, O(1) for a string", flags [WRITE DENYOOM],
        args "source@RO.access destination@OW.update [DB destination-db:int] [REPLACE]",
        reply "int",
        marks [OTHER_DATABASE],
        run copy,
    }
    /// Moves a key to the database with the given number.
    "move" {
        since "1.0.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.access.update db:int",
        reply "int",
        marks [KEEPS OTHER_DATABASE IGNORES_VALUES],
        run move_key,
    }
    /// Exchanges two databases.
    "swapdb" {
        since "4.0.0", cost "O(N) for N keys that clients watch or block on", flags [WRITE FAST],
        args "index1:int index2:int",
        reply "ok",
        also "keyspace dangerous",
        group "server",
        marks [WHOLE_KEYSPACE],
        run swapdb,
    }
    /// Counts the keys of the database.
    "dbsize" {
        since "1.0.0", cost "O(1)", flags [READONLY FAST],
        args "",
        reply "int",
        tips "request_policy:all_shards response_policy:agg_sum",
        also "keyspace",
        group "server",
        marks [COUNTS_KEYS],
        run dbsize,
    }
    /// Deletes all keys of the database.
    "flushdb" {
        since "1.0.0", cost "O(N) for N keys in the database", flags [WRITE],
        args "[flush-type=(ASYNC | SYNC)]",
        reply "ok",
        tips "request_policy:all_shards response_policy:all_succeeded",
        also "keyspace dangerous",
        group "server",
        marks [DELETES_KEYS],
        run flushdb,
    }
    /// Deletes all keys of all databases.
    "flushall" {
        since "1.0.0", cost "O(N) for N keys in all databases", flags [WRITE],
        args "[flush-type=(ASYNC | SYNC)]",
        reply "ok",
        tips "request_policy:all_shards response_policy:all_succeeded",
        also "keyspace dangerous",
        group "server",
        marks [DELETES_KEYS],
        run flushall,
    }
    /// Returns the names of all keys that match a pattern.
    "keys" {
        since "1.0.0", cost "O(N) for N keys in the database", flags [READONLY],
        args "pattern:pattern",
        reply "[bytes]",
        tips "request_policy:all_shards nondeterministic_output_order",
        also "dangerous",
        marks [ALL_KEYS],
        run keys,
    }
    /// Iterates over the keys of the database with a cursor. With WITHTYPE, each key is followed by its type.
    "scan" {
        since "2.8.0", cost "O(1) for each call, O(N) for a full iteration over N keys", flags [READONLY],
        args "cursor:int [MATCH pattern:pattern] [COUNT count:int] [TYPE type] [WITHTYPE]",
        reply "[bytes [bytes]]",
        tips "nondeterministic_output request_policy:special response_policy:special",
        marks [ALL_KEYS SCANS_KEYS],
        run scan,
    }
    /// Returns the name of a key chosen at random.
    "randomkey" {
        since "1.0.0", cost "O(1)", flags [READONLY],
        args "",
        reply "bytes?",
        tips "request_policy:all_shards response_policy:special nondeterministic_output",
        marks [ALL_KEYS],
        run randomkey,
    }
    /// Sets the time to live (TTL) of a key in seconds.
    "expire" {
        since "1.0.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.update seconds:int [condition=(NX | XX | GT | LT)]",
        reply "int",
        marks [KEEPS ONLY_TTL IGNORES_VALUES],
        run expire,
    }
    /// Sets the time to live (TTL) of a key in milliseconds.
    "pexpire" {
        since "2.6.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.update milliseconds:int [condition=(NX | XX | GT | LT)]",
        reply "int",
        marks [KEEPS ONLY_TTL IGNORES_VALUES],
        run pexpire,
    }
    /// Expires a key at a Unix time in seconds.
    "expireat" {
        since "1.2.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.update unix-time-seconds:time [condition=(NX | XX | GT | LT)]",
        reply "int",
        marks [KEEPS ONLY_TTL IGNORES_VALUES],
        run expireat,
    }
    /// Expires a key at a Unix time in milliseconds.
    "pexpireat" {
        since "2.6.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.update unix-time-milliseconds:time [condition=(NX | XX | GT | LT)]",
        reply "int",
        marks [KEEPS ONLY_TTL IGNORES_VALUES],
        run pexpireat,
    }
    /// Returns the TTL of a key in seconds: -1 if there is none, -2 if the key is missing.
    "ttl" {
        since "1.0.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO.access",
        reply "int",
        tips "nondeterministic_output",
        marks [IGNORES_VALUES SCOPED],
        run ttl,
    }
    /// Returns the TTL of a key in milliseconds: -1 if there is none, -2 if the key is missing.
    "pttl" {
        since "2.6.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO.access",
        reply "int",
        tips "nondeterministic_output",
        marks [IGNORES_VALUES SCOPED],
        run pttl,
    }
    /// Returns when a key expires, as a Unix time in seconds: -1 if never, -2 if the key is missing.
    "expiretime" {
        since "7.0.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO.access",
        reply "int",
        marks [IGNORES_VALUES SCOPED],
        run expiretime,
    }
    /// Returns when a key expires, as a Unix time in milliseconds: -1 if never, -2 if the key is missing.
    "pexpiretime" {
        since "7.0.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO.access",
        reply "int",
        marks [IGNORES_VALUES SCOPED],
        run pexpiretime,
    }
    /// Removes the TTL of a key.
    "persist" {
        since "2.2.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.update",
        reply "int",
        marks [IGNORES_VALUES],
        run persist,
    }
    /// Inspects how keys are stored.
    "object" {
        since "2.2.3", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Returns the in-memory encoding of a key's value.
    "object|encoding" {
        since "2.2.3", cost "O(1)", flags [READONLY],
        args "key@RO",
        reply "bytes?",
        tips "nondeterministic_output",
        run object_encoding,
    }
    /// Returns how often a key is used, on a logarithmic scale, under an LFU policy.
    "object|freq" {
        since "4.0.0", cost "O(1)", flags [READONLY],
        args "key@RO",
        reply "int?",
        tips "nondeterministic_output",
        marks [IGNORES_VALUES],
        run object_freq,
    }
    /// Lists the subcommands.
    "object|help" {
        since "6.2.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run object_help,
    }
    /// Returns the number of seconds since a key was last accessed.
    "object|idletime" {
        since "2.2.3", cost "O(1)", flags [READONLY],
        args "key@RO",
        reply "int?",
        tips "nondeterministic_output",
        marks [IGNORES_VALUES],
        run object_idletime,
    }
    /// Returns the reference count of a key's value.
    "object|refcount" {
        since "2.2.3", cost "O(1)", flags [READONLY],
        args "key@RO",
        reply "int?",
        tips "nondeterministic_output",
        run object_refcount,
    }
}

const SAME: Fault = Fault::Text("ERR source and destination objects are the same");

/// Notifies WATCH, blocked clients and subscribers about a second key, without counting another change.
fn also_written(keys: &mut Keys, key: &[u8], event: &'static str) {
    let db = keys.db();
    keys.space().changes.touch(db, key);
    keys.notify(key, Class::GENERIC, event);
}

/// Parses a database index. As in Redis, an integer that does not fit in 32 bits has its own error message.
fn database_number(text: &[u8], databases: usize) -> Result<usize, Fault> {
    match parse_i64(text) {
        Some(number) if i32::try_from(number).is_err() => {
            Err(Fault::Text("ERR value is out of range, value must between -2147483648 and 2147483647"))
        }
        _ => database(text, databases),
    }
}

fn del(ctx: &mut Context, args: Args) -> Handled {
    let deleted = args.iter_from(1).filter(|key| ctx.keys.delete(key)).count();
    ctx.reply.count(deleted);
    Ok(Outcome::Done)
}

fn exists(ctx: &mut Context, args: Args) -> Handled {
    let found = args.iter_from(1).filter(|key| ctx.keys.look(key).is_some()).count();
    ctx.reply.count(found);
    Ok(Outcome::Done)
}

fn touch(ctx: &mut Context, args: Args) -> Handled {
    let found = args.iter_from(1).filter(|key| ctx.keys.read(key).is_some()).count();
    ctx.reply.count(found);
    Ok(Outcome::Done)
}

fn type_of(ctx: &mut Context, args: Args) -> Handled {
    let name = ctx.keys.look(args.at(1)).map_or("none", |entry| entry.value().type_name());
    ctx.reply.simple(name);
    Ok(Outcome::Done)
}

fn rename(ctx: &mut Context, args: Args) -> Handled {
    if rename_key(ctx, args, true)? {
        ctx.reply.ok();
    }
    Ok(Outcome::Done)
}

fn renamenx(ctx: &mut Context, args: Args) -> Handled {
    let renamed = rename_key(ctx, args, false)?;
    ctx.reply.flag(renamed && args.at(1) != args.at(2));
    Ok(Outcome::Done)
}

/// Returns false if the new name exists and `replace` is not set.
fn rename_key(ctx: &mut Context, args: Args, replace: bool) -> Result<bool, Fault> {
    let (key, new) = (args.at(1), args.at(2));
    if !ctx.keys.exists(key) {
        return Err(Fault::NoSuchKey);
    }
    if key == new {
        return Ok(true);
    }
    if !replace && ctx.keys.exists(new) {
        return Ok(false);
    }
    if let Some((value, expiry)) = ctx.keys.take(key) {
        let replaced = ctx.keys.vacate(new);
        ctx.keys.put(new, value);
        ctx.keys.set_expiry(new, expiry);
        ctx.keys.modified(key, Class::GENERIC, "rename_from");
        also_written(&mut ctx.keys, new, "rename_to");
        ctx.keys.notify_replaced(new, replaced);
    }
    Ok(true)
}

fn copy(ctx: &mut Context, args: Args) -> Handled {
    let (source, destination) = (args.at(1), args.at(2));
    let (mut db, mut replace) = (ctx.keys.db(), false);
    let mut options = super::Options::new(args, 3);
    while options.left() > 0 {
        if options.take("replace") {
            replace = true;
        } else if options.left() >= 2 && options.take("db") {
            let databases = if ctx.keys.space().is_clustered { 1 } else { ctx.databases };
            db = database_number(options.value()?, databases)?;
        } else {
            return Err(Fault::Syntax);
        }
    }
    if db == ctx.keys.db() && source == destination {
        return Err(SAME);
    }
    let copied = if ctx.keys.read(source).is_none() || (ctx.keys.other(db).exists(destination) && !replace) {
        false
    } else {
        let entry = ctx.keys.peek(source);
        let expiry = entry.and_then(Entry::expire_at);
        ctx.room.reserve(&entry.map(Entry::need_to_copy).unwrap_or_default())?;
        entry.map(Entry::to_value).is_some_and(|value| {
            let mut keys = ctx.keys.other(db);
            let replaced = keys.vacate(destination);
            put_copy(&mut keys, destination, value);
            if expiry.is_some() {
                keys.set_expiry(destination, expiry);
            }
            keys.modified(destination, Class::GENERIC, "copy_to");
            keys.notify_replaced(destination, replaced);
            true
        })
    };
    ctx.reply.flag(copied);
    Ok(Outcome::Done)
}

fn move_key(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    if ctx.keys.space().is_clustered {
        return Err(Fault::Text("ERR MOVE is not allowed in cluster mode"));
    }
    let db = database_number(args.at(2), ctx.databases)?;
    if db == ctx.keys.db() {
        return Err(SAME);
    }
    let free = ctx.keys.write(key).is_some() && !ctx.keys.other(db).exists(key);
    let taken = if free { ctx.keys.take(key) } else { None };
    ctx.reply.flag(taken.is_some());
    if let Some((value, expiry)) = taken {
        let mut keys = ctx.keys.other(db);
        keys.put(key, value);
        keys.set_expiry(key, expiry);
        ctx.keys.modified(key, Class::GENERIC, "move_from");
        also_written(&mut ctx.keys.other(db), key, "move_to");
    }
    Ok(Outcome::Done)
}

fn swapdb(ctx: &mut Context, args: Args) -> Handled {
    if ctx.keys.space().is_clustered {
        return Err(Fault::Text("ERR SWAPDB is not allowed in cluster mode"));
    }
    let number = |at: usize, fault| match parse_i64(args.at(at)) {
        Some(number) if i32::try_from(number).is_ok() => Ok(number),
        _ => Err(fault),
    };
    let first = number(1, Fault::Text("ERR invalid first DB index"))?;
    let second = number(2, Fault::Text("ERR invalid second DB index"))?;
    let inside = |number: i64| usize::try_from(number).ok().filter(|&index| index < ctx.databases);
    let (Some(first), Some(second)) = (inside(first), inside(second)) else { return Err(Fault::DbIndex) };
    ctx.keys.space().swap(first, second);
    ctx.reply.ok();
    Ok(Outcome::Done)
}

fn dbsize(ctx: &mut Context, _args: Args) -> Handled {
    let db = ctx.keys.db();
    let count = ctx.keys.space().database(db).len();
    ctx.reply.count(count);
    Ok(Outcome::Done)
}

/// Whether FLUSHDB or FLUSHALL should free memory in the background.
fn flush_lazily(ctx: &mut Context, args: Args) -> Result<bool, Fault> {
    match args.len() {
        1 => Ok(ctx.keys.space().limits.lazy_flush),
        2 if args.is(1, "sync") => Ok(false),
        2 if args.is(1, "async") => Ok(true),
        _ => Err(Fault::Syntax),
    }
}

fn flushdb(ctx: &mut Context, args: Args) -> Handled {
    let (lazily, db) = (flush_lazily(ctx, args)?, ctx.keys.db());
    ctx.keys.space().flush(db, lazily);
    ctx.reply.ok();
    Ok(Outcome::Done)
}

fn flushall(ctx: &mut Context, args: Args) -> Handled {
    let lazily = flush_lazily(ctx, args)?;
    for db in 0..ctx.databases {
        ctx.keys.space().flush(db, lazily);
    }
    ctx.reply.ok();
    Ok(Outcome::Done)
}
