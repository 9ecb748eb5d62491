//! Stream commands. This file declares them, and implements XLEN, XDEL and XSETID.
//!
//! - [`add`] has XADD and XTRIM.
//! - [`read`] has XRANGE, XREAD and XREADGROUP.
//! - [`groups`] has XGROUP and XACK.
//! - [`pending`] has XPENDING, XCLAIM and XAUTOCLAIM.
//! - [`claim`] has XNACK and the CLAIM option of XREADGROUP.
//! - [`references`] has XDELEX and XACKDEL.
//! - [`idempotency`] has duplicate detection.
//! - [`info`] has XINFO.

mod add;
mod claim;
mod groups;
mod idempotency;
mod info;
mod pending;
mod plan;
mod read;
mod references;
#[cfg(test)]
mod tests;

use super::{Context, DataHandler, Handled, Outcome, help, int};
use crate::bytes::c_text;
use crate::collections::stream::{self, Deletion, Lookup};
use crate::commands::gather::list_arguments;
use crate::keyspace::Class;
use crate::resp::{Args, Fault, Reply};
use crate::structures::ForKey;
use crate::structures::stream::{Entry, StreamId};
use add::{xadd, xtrim};
use claim::xnack;
use groups::{
    xack, xgroup_create, xgroup_createconsumer, xgroup_delconsumer, xgroup_destroy, xgroup_help, xgroup_setid,
};
use idempotency::{xcfgset, xidmprecord};
use info::{xinfo_consumers, xinfo_groups, xinfo_help, xinfo_stream};
use pending::{xautoclaim, xclaim, xpending};
use read::{xrange, xread, xreadgroup, xrevrange};
use references::{xackdel, xdelex};

commands! {
    /// The stream commands.
    pub static TABLE: DataHandler, group "stream";

    /// Acknowledges pending entries of a consumer group and returns the number acknowledged.
    "xack" {
        since "5.0.0", cost "O(log N) for each id, N being the pending entries", flags [WRITE FAST],
        args "key@RW.update group id...",
        reply "int",
        run xack,
    }
    /// Acknowledges and deletes stream entries. Options control how references from other groups are handled.
    "xackdel" {
        since "8.2.0", cost "O(1) for each id", flags [WRITE FAST],
        args "key@RW.delete group [condition=(KEEPREF | DELREF | ACKED)] IDS ids=(numids:int id...)",
        reply "[int]",
        run xackdel,
    }
    /// Appends an entry to a stream and optionally trims the stream.
    "xadd" {
        since "5.0.0", cost "O(1), and O(N) for N entries trimmed", flags [WRITE DENYOOM FAST],
        args "key@RW.update [NOMKSTREAM] [condition=(KEEPREF | DELREF | ACKED)] [idmp=(IDMPAUTO pid | IDMP idmp=(pid iid))] [trim=(strategy=(MAXLEN | MINID) [operator=(= | ~)] threshold [LIMIT count:int])] id-selector=(* | id) data=(field value)...",
        reply "bytes?",
        tips "nondeterministic_output",
        marks [VALIDATES], stores add::xadd_need, logs add::xadd_effects,
        run xadd,
    }
    /// Scans for idle pending entries and transfers them to a consumer.
    "xautoclaim" {
        since "6.2.0", cost "O(1) for a small COUNT", flags [WRITE FAST],
        args "key@RW.delete group consumer min-idle-time start [COUNT count:int] [JUSTID]",
        reply "[bytes [[bytes [bytes]] | bytes] [bytes]]",
        tips "nondeterministic_output",
        marks [KEEPS],
        run xautoclaim,
    }
    /// Sets how long a stream remembers idempotency IDs, and how many for each producer.
    "xcfgset" {
        since "8.6.0", cost "O(N) for N idempotency IDs, which are forgotten if a setting changes", flags [WRITE FAST],
        args "key@RW.update [IDMP-DURATION idmp-duration:int] [IDMP-MAXSIZE idmp-maxsize:int]",
        reply "ok",
        marks [KEEPS],
        run xcfgset,
    }
    /// Transfers the given pending entries to a consumer if they have been idle long enough.
    "xclaim" {
        since "5.0.0", cost "O(log N) for each id, N being the pending entries", flags [WRITE FAST],
        args "key@RW.update group consumer min-idle-time id... [IDLE ms:int] [TIME unix-time-milliseconds:time] [RETRYCOUNT count:int] [FORCE] [JUSTID] [LASTID lastid]",
        reply "[[bytes [bytes]] | bytes]",
        tips "nondeterministic_output",
        marks [KEEPS],
        run xclaim,
    }
    /// Deletes stream entries and returns the number deleted.
    "xdel" {
        since "5.0.0", cost "O(1) for each id", flags [WRITE FAST],
        args "key@RW.delete id...",
        reply "int",
        run xdel,
    }
    /// Deletes stream entries and returns a status for each. Options control how references from groups are handled.
    "xdelex" {
        since "8.2.0", cost "O(1) for each id", flags [WRITE FAST],
        args "key@RW.delete [condition=(KEEPREF | DELREF | ACKED)] IDS ids=(numids:int id...)",
        reply "[int]",
        run xdelex,
    }
    /// Manages consumer groups.
    "xgroup" {
        since "5.0.0", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Creates a consumer group that reads the entries after an ID. `$` means the last ID.
    "xgroup|create" {
        since "5.0.0", cost "O(1)", flags [WRITE DENYOOM],
        args "key@RW.insert group id-selector=(id | $) [MKSTREAM] [ENTRIESREAD entriesread:int]",
        reply "ok",
        marks [VALIDATES],
        run xgroup_create,
    }
    /// Adds a consumer to a group.
    "xgroup|createconsumer" {
        since "6.2.0", cost "O(1)", flags [WRITE DENYOOM],
        args "key@RW.insert group consumer",
        reply "int",
        marks [VALIDATES],
        run xgroup_createconsumer,
    }
    /// Deletes a consumer and returns the number of pending entries it had.
    "xgroup|delconsumer" {
        since "5.0.0", cost "O(N) for N pending entries", flags [WRITE],
        args "key@RW.delete group consumer",
        reply "int",
        run xgroup_delconsumer,
    }
    /// Deletes a consumer group and its list of pending entries.
    "xgroup|destroy" {
        since "5.0.0", cost "O(N) for N pending entries", flags [WRITE],
        args "key@RW.delete group",
        reply "int",
        run xgroup_destroy,
    }
    /// Lists the subcommands.
    "xgroup|help" {
        since "5.0.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run xgroup_help,
    }
    /// Sets the ID after which a consumer group reads entries.
    "xgroup|setid" {
        since "5.0.0", cost "O(1)", flags [WRITE],
        args "key@RW.update group id-selector=(id | $) [ENTRIESREAD entriesread:int]",
        reply "ok",
        run xgroup_setid,
    }
    /// Records an idempotency ID for an existing stream entry. Used in append-only files and slot migration.
    "xidmprecord" {
        since "8.6.2", cost "O(log N) for N idempotency IDs", flags [WRITE DENYOOM FAST],
        args "key@RW.update pid iid stream-id",
        reply "ok",
        marks [VALIDATES], logs super::estimate::copies::<3>,
        run xidmprecord,
    }
    /// Inspects streams and consumer groups.
    "xinfo" {
        since "5.0.0", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Lists the consumers of a group.
    "xinfo|consumers" {
        since "5.0.0", cost "O(N) for N consumers", flags [READONLY],
        args "key@RO.access group",
        reply "[{any}]",
        tips "nondeterministic_output",
        run xinfo_consumers,
    }
    /// Lists the groups of a stream.
    "xinfo|groups" {
        since "5.0.0", cost "O(N) for N groups", flags [READONLY],
        args "key@RO.access",
        reply "[{any}]",
        run xinfo_groups,
    }
    /// Lists the subcommands.
    "xinfo|help" {
        since "5.0.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run xinfo_help,
    }
    /// Describes a stream. FULL includes its entries, groups and pending entries.
    "xinfo|stream" {
        since "5.0.0", cost "O(N) for N nodes of a hundred entries", flags [READONLY],
        args "key@RO.access [full-block=(FULL [COUNT count:int])]",
        reply "{any}",
        run xinfo_stream,
    }
    /// Counts the entries of a stream.
    "xlen" {
        since "5.0.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO",
        reply "int",
        marks [SCOPED],
        run xlen,
    }
    /// Releases pending entries so that any consumer can claim them at once, and returns the number released.
    "xnack" {
        since "8.8.0", cost "O(log N) for each id, N being the pending entries", flags [WRITE FAST],
        args "key@RW.update group mode=(SILENT | FAIL | FATAL) IDS ids=(numids:int id...) [RETRYCOUNT count:int] [FORCE]",
        reply "int",
        marks [KEEPS],
        run xnack,
    }
    /// Summarizes or lists the pending entries of a consumer group.
    "xpending" {
        since "5.0.0", cost "O(N) for N consumers in the summary form, otherwise for N entries scanned", flags [READONLY],
        args "key@RO.access group [filters=([IDLE min-idle-time:int] start end count:int [consumer])]",
        reply "[int bytes? bytes? [[bytes bytes]]?] | [[bytes bytes int int]]",
        tips "nondeterministic_output",
        run xpending,
    }
    /// Returns the stream entries between two IDs.
    "xrange" {
        since "5.0.0", cost "O(N) for N entries returned", flags [READONLY],
        args "key@RO.access start end [COUNT count:int]",
        reply "[[bytes [bytes]]]?",
        marks [SCOPED],
        run xrange,
    }
    /// Reads the entries after a given ID from each stream, optionally blocking until one arrives.
    "xread" {
        since "5.0.0", cost "O(N) for N entries returned", flags [READONLY BLOCKING MOVABLEKEYS],
        args "[COUNT count:int] [BLOCK milliseconds:int] STREAMS streams=(key@RO.access... id...)",
        reply "{[[bytes [bytes]]]}?",
        run xread,
    }
    /// Reads new or pending entries as a consumer in a group, optionally blocking until one arrives.
    "xreadgroup" {
        since "5.0.0", cost "O(N log M) for N entries returned, M being the pending entries", flags [WRITE BLOCKING MOVABLEKEYS],
        args "GROUP group-block=(group consumer) [COUNT count:int] [BLOCK milliseconds:int] [CLAIM min-idle-time:int] [NOACK] STREAMS streams=(key@RO.access... id...)",
        reply "{[[bytes [bytes]?]]}?",
        keys_by read::xreadgroup_keys,
        marks [KEEPS],
        run xreadgroup,
    }
    /// Returns the stream entries between two IDs, newest first.
    "xrevrange" {
        since "5.0.0", cost "O(N) for N entries returned", flags [READONLY],
        args "key@RO.access end start [COUNT count:int]",
        reply "[[bytes [bytes]]]?",
        marks [SCOPED],
        run xrevrange,
    }
    /// Sets the last ID and the counters of a stream.
    "xsetid" {
        since "5.0.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@RW.update last-id [ENTRIESADDED entries-added:int] [MAXDELETEDID max-deleted-id]",
        reply "ok",
        run xsetid,
    }
    /// Trims a stream to a maximum length or minimum ID and returns the number of entries deleted.
    "xtrim" {
        since "5.0.0", cost "O(N) for N entries deleted", flags [WRITE],
        args "key@RW.delete trim=(strategy=(MAXLEN | MINID) [operator=(= | ~)] threshold [LIMIT count:int] [condition=(KEEPREF | DELREF | ACKED)])",
        reply "int",
        tips "nondeterministic_output",
        marks [BUFFERS_REMOVALS],
        run xtrim,
    }
}

const BAD_ID: Fault = Fault::Text("ERR Invalid stream ID specified as stream command argument");

/// Parses a stream ID. `-` and `+` are not allowed.
fn strict_id(text: &[u8], missing_seq: u64) -> Result<StreamId, Fault> {
    StreamId::parse(text, missing_seq).ok_or(BAD_ID)
}

/// Parses a stream ID, where `-` is the minimum and `+` the maximum.
fn any_id(text: &[u8], missing_seq: u64) -> Result<StreamId, Fault> {
    match c_text(text) {
        b"-" if text.len() < 128 => Ok(StreamId::MIN),
        b"+" if text.len() < 128 => Ok(StreamId::MAX),
        _ => strict_id(text, missing_seq),
    }
}

/// Parses the start of an interval. A leading `(` makes it exclusive.
fn interval_start(text: &[u8]) -> Result<StreamId, Fault> {
    match text {
        [b'(', id @ ..] if !id.is_empty() => {
            strict_id(id, 0)?.next().ok_or(Fault::Text("ERR invalid start ID for the interval"))
        }
        _ => any_id(text, 0),
    }
}

/// Parses the end of an interval. A leading `(` makes it exclusive.
fn interval_end(text: &[u8]) -> Result<StreamId, Fault> {
    match text {
        [b'(', id @ ..] if !id.is_empty() => {
            strict_id(id, u64::MAX)?.prev().ok_or(Fault::Text("ERR invalid end ID for the interval"))
        }
        _ => any_id(text, u64::MAX),
    }
}

fn write_id(reply: &mut Reply, id: StreamId) {
    reply.bulk(&id.text());
}

/// Writes an entry as a pair of its ID and an array of its fields and values.
fn write_entry(reply: &mut Reply, entry: Entry) {
    reply.array(2);
    write_fields(reply, entry);
}

/// Writes an entry's ID, and then an array of its fields and values.
fn write_fields(reply: &mut Reply, entry: Entry) {
    write_id(reply, entry.id);
    reply.array(entry.fields.len() * 2);
    let mut buffer = [0; crate::bytes::number::I64_TEXT];
    for (name, value) in entry.fields {
        reply.bulk(name.bytes(&mut buffer));
        reply.bulk(value.bytes(&mut buffer));
    }
}

fn xlen(ctx: &mut Context, args: Args) -> Handled {
    let len = ctx.keys.read_stream(args.at(1))?.map_or(0, |stream| stream.log.len());
    ctx.reply.int(len as i64);
    Ok(Outcome::Done)
}

/// Parses all IDs from argument `from` on, so that an invalid one fails the command before anything changes.
fn read_ids(args: Args, from: usize) -> Result<Vec<StreamId>, Fault> {
    list_arguments(args.iter_from(from).map(|text| strict_id(text, 0)))
}

fn xdel(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let mut deleted = 0;
    if ctx.keys.stream_mut(key)?.is_some() {
        let mut ids = read_ids(args, 2)?;
        let mut deletion = Deletion::prepare(&mut ctx.keys, ctx.room, key, &ids)?;
        let is_resolved = Lookup::new(&ctx.keys).must_log_only_found();
        if is_resolved {
            references::reserve_effects(ctx, args, &ids, false)?;
        }
        let log = &mut ctx.keys.stream_mut(key)?.ok_or(Fault::NoSuchKey)?.log;
        ids.retain(|&id| deletion.commit(log, id));
        deleted = ids.len() as u64;
        if is_resolved && ids.len() < args.len() - 2 {
            references::record_ids(ctx, &[b"XDEL", key], &ids);
        }
    }
    if deleted > 0 {
        ctx.keys.modified(key, Class::STREAM, "xdel");
        ctx.keys.dirty(deleted - 1);
    }
    ctx.reply.int(deleted as i64);
    Ok(Outcome::Done)
}

fn xsetid(ctx: &mut Context, args: Args) -> Handled {
    let id = strict_id(args.at(2), 0)?;
    let (mut added, mut max_deleted) = (None, StreamId::MIN);
    let mut options = super::Options::new(args, 3);
    while options.left() > 0 {
        let valued = options.left() > 1;
        if valued && options.take("ENTRIESADDED") {
            let number = int(options.value()?)?;
            added = Some(u64::try_from(number).map_err(|_| Fault::Text("ERR entries_added must be positive"))?);
        } else if valued && options.take("MAXDELETEDID") {
            max_deleted = strict_id(options.value()?, 0)?;
            if id < max_deleted {
                let text = "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id";
                return Err(Fault::Text(text));
            }
        } else {
            return Err(Fault::Syntax);
        }
    }
    let key = args.at(1);
    let log = stream::open_end(&mut ctx.keys, key)?.ok_or(Fault::NoSuchKey)?;
    if id < log.max_deleted {
        return Err(Fault::Text("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"));
    }
    if let Some(top) = log.last_live().for_key(key)? {
        if id < top {
            return Err(Fault::Text("ERR The ID specified in XSETID is smaller than the target stream top item"));
        }
        if added.is_some_and(|added| added < log.len()) {
            let text = "ERR The entries_added specified in XSETID is smaller than the target stream length";
            return Err(Fault::Text(text));
        }
    }
    log.last = id;
    log.added = added.unwrap_or(log.added);
    if max_deleted != StreamId::MIN {
        log.max_deleted = max_deleted;
    }
    ctx.keys.modified_without_touch(key, Class::STREAM, "xsetid");
    ctx.reply.ok();
    Ok(Outcome::Done)
}

/// An error that quotes two arguments. `parts` are the strings before, between and after them.
fn quoting_error(parts: [&str; 3], first: &[u8], second: &[u8]) -> Fault {
    // Truncate long arguments if memory is short.
    let quote = if crate::memory::is_room_for(2 * (first.len() + second.len())) { c_text } else { crate::resp::quoted };
    Fault::made([parts[0].as_bytes(), quote(first), parts[1].as_bytes(), quote(second), parts[2].as_bytes()].concat())
}

/// The error for a missing key or consumer group.
fn no_group(key: &[u8], group: &[u8]) -> Fault {
    quoting_error(["NOGROUP No such key '", "' or consumer group '", "'"], key, group)
}

/// The error for a missing consumer group in a key that exists.
fn no_group_in(key: &[u8], group: &[u8]) -> Fault {
    quoting_error(["NOGROUP No such consumer group '", "' for key name '", "'"], group, key)
}

fn reply_help(ctx: &mut Context, container: &str) -> Handled {
    help::write(&mut ctx.reply, TABLE, container);
    Ok(Outcome::Done)
}
