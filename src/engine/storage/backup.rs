//! The commands with which `cachelet export` reads values of any size in replies of bounded size. A Durable Object's backup
//! uses them for the large keys that [`Engine::backup_piece`] lists.
//!
//! ```text
//! DUMPUPTO key 4096      ->  [payload, expiration time], or the size of a larger value
//! DUMPPART key 0         ->  [cursor, type and first bytes, expiration time, RDB version]
//! DUMPPART key cursor    ->  [cursor, next bytes]                   until the cursor is 0
//! ```
//!
//! The parts form a DUMP payload without its version and checksum. Their state belongs to the keyspace and not to a
//! session, so a client may reconnect between two parts. Neither command counts as a use of the key.

use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine, EngineHandler};
use crate::keyspace::ReadError;
use crate::memory::{Need, reserve_urgently};
use crate::rdb::file::RangePiece;
use crate::rdb::{UNIT, estimated_size, load_value, part_encoder, try_dump, type_and_version};
use crate::resp::Fault;
use std::ops::RangeInclusive;

/// The maximum size of a part, and of a payload that DUMPUPTO returns.
const MAX_PART: usize = 1 << 20;
const MIN_PART: usize = UNIT / 4;

/// The usual size of a piece of a backup. Requests wait while one is encoded.
const BACKUP_PIECE: usize = 256 << 10;

/// A part takes at most this fraction of the memory that is left.
const PART_SHARE: usize = 8;

/// An upper bound on the bytes of a reply, excluding its part.
const REPLY_FRAME: usize = 128;

crate::commands! {
    /// The commands for backups.
    pub static TABLE: EngineHandler, group "generic";

    /// Serializes the next part of a value, for cachelet export.
    "dumppart" {
        since "7.4.0", cost "O(N) for N bytes of the part", flags [READONLY NOSCRIPT],
        args "key@RO.access cursor:int",
        reply "any",
        tips "nondeterministic_output",
        marks [NO_METHOD IGNORES_VALUES EXPORTS],
        run dump_part,
    }
    /// Serializes a small value or reports the size of a large one, for cachelet export.
    "dumpupto" {
        since "7.4.0", cost "O(N) for N bytes of the reply", flags [READONLY NOSCRIPT],
        args "key@RO.access max-bytes:int",
        reply "any",
        tips "nondeterministic_output",
        marks [NO_METHOD BULK EXPORTS],
        run dump_up_to,
    }
}

/// The maximum number of value bytes in one reply, up to `wanted`.
fn part_size(engine: &Engine, wanted: usize) -> usize {
    let mut size = engine.memory.usage().map_or(wanted, |usage| (usage.free() / PART_SHARE).max(MIN_PART).min(wanted));
    // Free memory may be too fragmented for a large part and its copy in the reply.
    while size > MIN_PART && !Need::default().piece(size + 2 * UNIT).piece(size + 2 * UNIT).fits() {
        size = MIN_PART.max(size / 2);
    }
    size
}

impl Engine {
    /// The next keys in some slots, from position `from` of database `db` on, and the database that they are in. Returns
    /// `None` if no later database has keys. The caller must own the slots.
    pub fn backup_piece(
        &mut self,
        slots: RangeInclusive<u16>,
        db: usize,
        from: u64,
    ) -> Result<Option<(usize, RangePiece)>, Fault> {
        if self.loading.is_active() || self.scripts.is_running() {
            return Err(Fault::Text("BUSY The database is loading data or running a script"));
        }
        let mut databases = db..self.keyspace.databases();
        let Some(found) = databases.find(|&db| !self.keyspace.database(db).is_empty()) else { return Ok(None) };
        let limit = part_size(self, 2 * BACKUP_PIECE) / 2;
        let mut piece = RangePiece::new(found, slots, if found == db { from } else { 0 }, limit);
        self.walk_for_backup(&mut piece)?;
        Ok(Some((found, piece)))
    }
}

fn count(argument: &[u8]) -> Result<u64, Fault> {
    parse_i64(argument).and_then(|number| u64::try_from(number).ok()).ok_or(Fault::NotInteger)
}

fn dump_up_to(engine: &mut Engine, mut call: Call) -> Handled {
    let (key, db) = (call.args.at(1), engine.sessions.caller(call.session).db);
    let limit = part_size(engine, count(call.args.at(2))?.min(MAX_PART as u64) as usize);
    let mut keys = engine.keyspace.keys(db);
    let mut reply = call.reply();
    let Some(entry) = keys.peek(key) else {
        reply.null();
        return Ok(Outcome::Done);
    };
    let size = estimated_size(entry);
    match (size <= limit).then(|| try_dump(entry.value(), limit)).flatten() {
        Some(payload) => {
            reply.array(2);
            reply.bulk(&payload);
            reply.int(entry.expire_at().unwrap_or(-1));
        }
        None => reply.int(size as i64),
    }
    Ok(Outcome::Done)
}

fn dump_part(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_part();
    let (key, mut cursor, limit) = (call.args.at(1), count(call.args.at(2))?, part_size(engine, MAX_PART));
    let session = engine.sessions.caller(call.session);
    let db = session.db;
    // An open cursor can hold memory and displace another one. Read-only sessions cannot list keys to export them
    // anyway.
    if session.is_read_only {
        return Err(Fault::Text("NOPERM A read-only session cannot run the 'dumppart' command"));
    }
    let mut header = None;
    if cursor == 0 {
        let mut keys = engine.keyspace.keys(db);
        header = keys.peek(key).map(|entry| (type_and_version(entry), entry.expire_at()));
        if header.is_none() {
            call.reply().null();
            return Ok(Outcome::Done);
        }
        let name = crate::memory::copy_sparing(key).ok_or(Fault::NO_MEMORY)?;
        let encoder = part_encoder(&engine.keyspace, engine.keyspace.find(db, key).ok_or(Fault::NoSuchKey)?);
        cursor = engine.keyspace.begin_reading(db, name.into(), encoder).ok_or(Fault::NoSuchKey)?;
    }
    let mut shortages = 0;
    let part = loop {
        let mut read = |limit| engine.keyspace.read_part((db, key), cursor, limit, load_value).map_err(fault_of);
        let part = match read(limit)? {
            None if limit > MIN_PART => read(MIN_PART)?,
            part => part,
        };
        if part.is_some() || !engine.provide_for_part(&mut shortages) {
            break part;
        }
    };
    let Some((mut part, next)) = part else {
        engine.keyspace.tracker.readings.end(cursor);
        return Err(engine
            .keyspace
            .stored
            .take_failure()
            .map_or(Fault::NO_MEMORY, |why| Fault::made(format!("IOERR {why}"))));
    };
    if let Some(((kind, _), _)) = header {
        part.bytes.insert(0, kind);
    }
    // A backup must work when memory is full, so its reply may use the allocator's reserve.
    part.bytes.shrink_to_fit();
    reserve_urgently(call.out, part.bytes.len() + REPLY_FRAME);
    let mut reply = call.reply();
    reply.array(if header.is_some() { 4 } else { 2 });
    reply.bulk(next.to_string().as_bytes());
    reply.bulk(&part.bytes);
    if let Some(((_, version), expire_at)) = header {
        reply.int(expire_at.unwrap_or(-1));
        reply.int(version.into());
    }
    Ok(Outcome::Done)
}

fn fault_of(error: ReadError) -> Fault {
    Fault::Text(match error {
        ReadError::Unknown => "NOCURSOR The cursor is unknown or has expired. Start again with cursor 0",
        ReadError::NoMemory => {
            "OOM The key was written while it was being exported, and there is no memory to keep its previous value"
        }
    })
}
