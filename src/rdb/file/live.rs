//! Exports the keyspace as an RDB file, one small buffer (piece) at a time, while commands run in between.
//!
//! The file is not a point-in-time snapshot: each key has the value that it had when the export reached it. In return,
//! an export needs little memory, so a full database can be exported. A value is only copied if a command modifies it
//! while it is being written.

use super::super::parts::reserve_piece;
use super::super::{Progress, StoredError, UNIT, Writer, crc64, estimated_size, load_value, pages, part_encoder};
use super::ops;
use super::write::{FileWriter, KeyHeaders};
use crate::keyspace::{Entry, Keyspace, ReadCursor, SEGMENTS, STORES_VALUES};
use crate::memory::{can_allocate_block, copy_sparing};
use crate::structures::dict::CURSOR_BITS;
use std::rc::Rc;

/// A longer name is written in parts of this size, without compression.
const NAME_PART: usize = UNIT / 4;

/// Why a file cannot be continued.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExportError {
    /// There is no memory for the next piece.
    NoMemory,
    /// A key was written while its value was incomplete in the file, and the rest of that value is not available.
    Changed,
    /// A stored value cannot be read, for this reason.
    Unreadable(String),
}

impl From<StoredError> for ExportError {
    fn from(error: StoredError) -> Self {
        match error {
            StoredError::NoMemory(_) => ExportError::NoMemory,
            _ => ExportError::Unreadable(pages::describe(&error)),
        }
    }
}

/// Writes every key once, each with a value that it really had. If nothing is modified meanwhile, the file is a
/// point-in-time snapshot.
#[derive(Default)]
pub struct LiveWriter {
    writer: Writer,
    keys: KeyHeaders,
    sum: u64,
    has_header: bool,
    is_complete: bool,
    /// The database, segment and hash position at which the walk continues.
    walk: (usize, usize, u64),
    /// Once the database has pages, the segment is walked by order instead, without the keys below that hash position.
    order: Option<u64>,
    /// Keys that the walk has passed but that did not fit into their piece, and their database.
    queue: Vec<Vec<u8>>,
    db: usize,
    /// The key whose value is incomplete in the file.
    current: Option<(Rc<Vec<u8>>, ReadCursor)>,
    /// The bytes at the end of its name that have yet to be written.
    name_left: usize,
}

fn is_live(space: &Keyspace, entry: &Entry) -> bool {
    entry.expire_at().is_none_or(|at| at > space.now())
}

impl LiveWriter {
    /// The next piece, of about `limit` bytes, or an empty one at the end. An error is final, unless it is a lack of memory
    /// for reading a part.
    pub fn next(&mut self, space: &mut Keyspace, limit: usize) -> Result<Vec<u8>, ExportError> {
        if !std::mem::replace(&mut self.has_header, true) {
            self.writer = FileWriter::begin_file(space).ok_or(ExportError::NoMemory)?;
        }
        let mut is_last = false;
        // Without memory to grow a piece, it ends after one key or one short part of a value.
        let (limit, full_at) = if can_allocate_block(5 * UNIT) { (limit, limit) } else { (limit.min(UNIT / 4), 1) };
        while !self.is_complete && self.writer.bytes().len() < full_at {
            let ends_long_name =
                self.name_left == 0 && self.current.as_ref().is_some_and(|(key, _)| key.len() > NAME_PART);
            let result = if let Some((key, cursor)) = self.current.take() {
                self.continue_value(space, key, cursor, limit)
            } else if let Some(key) = self.queue.pop() {
                self.begin_value(space, key)
            } else if self.walk.0 < space.databases() {
                self.walk_on(space, full_at)
            } else {
                self.writer.byte(ops::EOF);
                (self.is_complete, is_last) = (true, true);
                Ok(())
            };
            // The caller makes room between pieces, also for the next long name. A step without memory is repeated then.
            let needs_room = result == Err(ExportError::NoMemory) || result.is_ok() && ends_long_name;
            if needs_room && !self.writer.bytes().is_empty() {
                break;
            }
            result?;
        }
        self.sum = crc64(self.sum, self.writer.bytes());
        if is_last {
            self.writer.raw(&self.sum.to_le_bytes());
        }
        // This also frees the compressor's table, which would count towards `maxmemory` between pieces.
        Ok(std::mem::take(&mut self.writer).into_bytes())
    }

    /// Releases what the keyspace holds for an unfinished file.
    pub fn cancel(self, space: &mut Keyspace) {
        if let Some((_, cursor)) = self.current {
            space.tracker.readings.end(cursor);
        }
    }

    /// Writes the small keys of the next hash table while the piece has room, and queues the others.
    fn walk_on(&mut self, space: &Keyspace, limit: usize) -> Result<(), ExportError> {
        let (db, segment, from) = self.walk;
        let order = self.order.or(space.database(db).has_pages().then_some(0)).filter(|_| STORES_VALUES);
        let start = self.writer.bytes().len();
        let keys = self.keys.clone();
        let mut queue = Vec::new();
        let mut is_complete = true;
        let mut visit = |entry: &Entry| {
            let is_new = from == 0 || space.hash_of(entry.key()) >> (64 - CURSOR_BITS) >= from;
            if !is_complete || !is_new || !is_live(space, entry) {
                return;
            }
            if self.writer.bytes().len() >= limit || self.write_small(space, db, entry) != Some(true) {
                is_complete = copy_sparing(entry.key()).map(|key| queue.push(key)).is_some();
            }
        };
        let walked = match order {
            Some(order) => pages::walk(space, db * SEGMENTS + segment, order, &mut visit).map_err(ExportError::from),
            None => {
                let (entries, next) = space.entries_from(db, segment, from);
                entries.into_iter().for_each(visit);
                Ok(next)
            }
        };
        let next = if is_complete { walked } else { Err(ExportError::NoMemory) }.inspect_err(|_| {
            self.writer.buffer().truncate(start);
            self.keys = keys;
        })?;
        (self.queue, self.db) = (queue, db);
        self.order = order.and(next);
        self.walk = match next {
            Some(next) => (db, segment, if order.is_some() { from } else { next }),
            None if segment + 1 == SEGMENTS || space.database(db).is_empty() => (db + 1, 0, 0),
            None => (db, segment + 1, 0),
        };
        Ok(())
    }

    /// Writes a key unless its name or its value is large. Returns whether it did, or `None` if there is no memory.
    fn write_small(&mut self, space: &Keyspace, db: usize, entry: &Entry) -> Option<bool> {
        if entry.key().len() > NAME_PART || entry.reference().is_some() || estimated_size(entry) > UNIT / 2 {
            return Some(false);
        }
        self.reserve(entry)?;
        let (start, keys) = (self.writer.bytes().len(), self.keys.clone());
        self.keys.write(&mut self.writer, space, db, entry);
        // The size is only an estimate. A reading also reports a part that cannot be read.
        let limit = self.writer.bytes().len() + UNIT / 2;
        let is_whole = self.writer.value_piece(entry.value(), &mut Progress::default(), limit).unwrap_or(false);
        if !is_whole {
            self.writer.buffer().truncate(start);
            self.keys = keys;
        }
        Some(is_whole)
    }

    /// Reserves ahead, so that a piece of many small keys is not moved for each of them.
    fn reserve(&mut self, entry: &Entry) -> Option<()> {
        let (out, needed) = (self.writer.buffer(), entry.key().len().min(NAME_PART) + UNIT / 2);
        let has_room = out.capacity() - out.len() >= needed + 2 * UNIT;
        (has_room || reserve_piece(out, needed + 2 * UNIT).or_else(|| reserve_piece(out, needed)).is_some())
            .then_some(())
    }

    fn begin_value(&mut self, space: &mut Keyspace, key: Vec<u8>) -> Result<(), ExportError> {
        if let Err(error) = pages::load_key(space, self.db, &key) {
            self.queue.push(key);
            return Err(error.into());
        }
        let Some(entry) = space.find(self.db, &key).filter(|entry| is_live(space, entry)) else { return Ok(()) };
        let written = self.write_small(space, self.db, entry);
        let Some(is_written) = written.filter(|&is_written| is_written || self.reserve(entry).is_some()) else {
            self.queue.push(key);
            return Err(ExportError::NoMemory);
        };
        if !is_written {
            self.keys.write_before_name(&mut self.writer, space, self.db, entry);
            if key.len() > NAME_PART {
                self.writer.length(key.len() as u64);
                self.name_left = key.len();
            } else {
                self.writer.string(&key);
            }
            let (encoder, key) = (part_encoder(space, entry), Rc::new(key));
            self.current = space.begin_reading(self.db, key.clone(), encoder).map(|cursor| (key, cursor));
        }
        Ok(())
    }

    fn continue_value(
        &mut self,
        space: &mut Keyspace,
        key: Rc<Vec<u8>>,
        cursor: ReadCursor,
        limit: usize,
    ) -> Result<(), ExportError> {
        if self.name_left > 0 {
            let part = &key[key.len() - self.name_left..][..self.name_left.min(NAME_PART)];
            self.current = Some((key.clone(), cursor));
            reserve_piece(self.writer.buffer(), part.len()).ok_or(ExportError::NoMemory)?;
            self.writer.raw(part);
            self.name_left -= part.len();
            return Ok(());
        }
        let limit = (limit - self.writer.bytes().len()).min(UNIT);
        let has_room =
            self.writer.bytes().is_empty() || reserve_piece(self.writer.buffer(), limit.max(UNIT / 2)).is_some();
        let read = has_room.then(|| space.read_part((self.db, &key), cursor, limit, load_value)).transpose();
        let Some((part, next)) = read.map_err(|_| ExportError::Changed)?.flatten() else {
            self.current = Some((key, cursor));
            return Err(space.stored.take_failure().map_or(ExportError::NoMemory, ExportError::Unreadable));
        };
        self.current = (!part.is_last).then_some((key, next));
        if self.writer.bytes().is_empty() {
            *self.writer.buffer() = part.bytes;
        } else {
            self.writer.raw(&part.bytes);
        }
        Ok(())
    }
}
