//! Writes the keyspace as an RDB file, one buffer (piece) at a time, mainly for the full synchronization of replicas.
//!
//! Commands may run between the pieces. With a [`Cut`], a copy-on-write view of the keyspace, the file still shows a
//! single moment. If a replica needs the file's length in advance, the cut is encoded twice: once to measure it, and
//! once padded to the announced length.

use super::super::libraries::write_libraries;
use super::super::{Piece, SegmentCursor, WRITTEN, WRITTEN_FIELDS, Writer, crc64, stream, version_for};
use super::{MAGIC, VALKEY_MAGIC, ops};
use crate::keyspace::{Cut, Database, Entry, Keyspace, Order, SEGMENTS, ValueRef};
use crate::memory::can_reserve;

/// The size of the trailer: the EOF opcode and the checksum.
const TRAILER_BYTES: u64 = 9;

/// The maximum size of a padding field, and its size without the value.
const MAX_PADDING_FIELD: u64 = 16 << 10;
const PADDING_OVERHEAD: u64 = 10;

/// The oldest version that can hold a database.
fn version_needed(database: &Database) -> u16 {
    let mut version = if database.timed() > 0 || database.pages.counts.timed > 0 { WRITTEN_FIELDS } else { WRITTEN };
    if cfg!(feature = "streams") {
        for entry in database.near_extended_streams() {
            if let ValueRef::Stream(one) = entry.value() {
                version = version.max(version_for(stream::kind_of(one, false)));
            }
        }
    }
    version
}

/// Writes all keys of a keyspace in pieces, in the oldest version that can hold them.
///
/// Without a cut, each segment is written in the state that it has when it is reached. If the keyspace is modified
/// between pieces, the file is not a point-in-time snapshot, but still has each key once and complete.
#[derive(Default)]
pub struct FileWriter {
    writer: Writer,
    sum: u64,
    /// The next database and segment, or `None` before the header.
    at: Option<(usize, usize)>,
    /// The position within that segment, when writing a cut.
    cursor: SegmentCursor,
    /// The paged keys follow all others, so that the cut can free its copies early.
    pages: super::super::pages::CutPages,
    keys: KeyHeaders,
    /// Set if the file is for replicas: the database that is selected in the stream that follows, or -1 if the stream
    /// selects one itself.
    stream_database: Option<i64>,
    /// The point-in-time view to write, or `None` for the live keyspace.
    cut: Option<Cut>,
    /// The total size of the pieces returned so far.
    written: u64,
    /// Set if the file is written twice, first to measure its length: the header, which both passes must share.
    head: Option<Vec<u8>>,
    /// The length to which the file is padded.
    length: Option<u64>,
    /// The reader knows Valkey's version 80, and maybe not Redis' 12.
    is_for_valkey: bool,
}

/// Writes the items that precede a value.
#[derive(Clone, Default)]
pub(super) struct KeyHeaders {
    /// The database that was selected last.
    selected: Option<usize>,
    /// Omit LRU and LFU data.
    omits_access: bool,
}

impl KeyHeaders {
    pub(super) fn write(&mut self, writer: &mut Writer, space: &Keyspace, db: usize, entry: &Entry) {
        self.write_before_name(writer, space, db, entry);
        writer.string(entry.key());
    }

    pub(super) fn write_before_name(&mut self, writer: &mut Writer, space: &Keyspace, db: usize, entry: &Entry) {
        if self.selected.replace(db) != Some(db) {
            writer.byte(ops::SELECT);
            writer.length(db as u64);
            writer.byte(ops::RESIZE);
            writer.length(space.database(db).len() as u64);
            writer.length(space.database(db).volatile() as u64);
        }
        if let Some(at) = entry.expire_at() {
            writer.byte(ops::EXPIRE_MS);
            writer.raw(&at.to_le_bytes());
        }
        let used = space.used(entry);
        match (space.policy().order.filter(|_| !self.omits_access), used.idle, used.frequency) {
            (Some(Order::LeastRecent | Order::LeastModified), Some(idle), _) => {
                writer.byte(ops::IDLE);
                writer.length(idle as u64);
            }
            (Some(Order::LeastFrequent | Order::Auto), _, Some(frequency)) => {
                writer.byte(ops::FREQUENCY);
                writer.byte(frequency as u8);
            }
            _ => {}
        }
        writer.kind(entry.exported());
    }
}

impl crate::memory::Relocate for FileWriter {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.writer.relocate(mover);
        self.head.iter_mut().for_each(|head| mover.vector(head));
    }
}

impl FileWriter {
    /// The memory that it holds between pieces, which is mostly the compressor's table.
    pub fn heap_bytes(&self) -> usize {
        self.writer.heap_bytes() + self.head.as_ref().map_or(0, Vec::capacity)
    }

    /// A writer for replicas. The file includes expired keys, and names the database in which the replication stream
    /// continues.
    pub fn for_replicas(stream_database: i64) -> Self {
        FileWriter { stream_database: Some(stream_database), ..FileWriter::default() }
    }

    /// Like [`FileWriter::for_replicas`], but writes a point-in-time view, however many pieces that takes. See
    /// [`FileWriter::next_of_cut`].
    pub fn of_cut(cut: Cut, stream_database: i64) -> Self {
        FileWriter { cut: Some(cut), ..FileWriter::for_replicas(stream_database) }
    }

    /// Like [`FileWriter::of_cut`], for a replica that needs the file's length in advance. The output of this first
    /// pass is only measured and must be discarded, see [`FileWriter::measured`]. LRU and LFU data is omitted, because
    /// it changes between the passes.
    pub fn measuring(cut: Cut, stream_database: i64) -> Self {
        FileWriter { head: Some(Vec::new()), ..FileWriter::of_cut(cut, stream_database) }
    }

    /// Sets whether the reader knows Valkey 9's format, which is then used if hashes have field TTLs.
    pub fn for_valkey(self, is_for_valkey: bool) -> Self {
        FileWriter { is_for_valkey, ..self }
    }

    /// Returns the writer for the second pass, and the length that its file will have.
    pub fn measured(self) -> (Self, u64) {
        // Leave a margin, because a value's encoding may change between the passes.
        let length = self.written + self.written / 256 + 4096;
        let (cut, stream_database, head) = (self.cut, self.stream_database, self.head);
        (FileWriter { cut, stream_database, head, length: Some(length), ..FileWriter::default() }, length)
    }

    /// Like [`FileWriter::next`], and releases the cut's copies for the segments that have been written.
    pub fn next_of_cut(&mut self, space: &mut Keyspace, min_bytes: usize) -> Option<Vec<u8>> {
        let position = |at: Option<(usize, usize)>| at.map_or(0, |(db, segment)| db * SEGMENTS + segment);
        let from = position(self.at);
        let bytes = self.next(space, min_bytes);
        if let Some(cut) = self.cut {
            let to = position(self.at).min(space.databases() * SEGMENTS);
            (from..to).for_each(|position| space.has_read(cut, position));
        }
        bytes
    }

    /// The next piece, of about `min_bytes` bytes, or an empty one at the end. Only a cut is split within a segment.
    /// Returns `None` if there is no memory for a piece, if a flush removed the value that was being written, or if a stored
    /// value cannot be read. Only a cut may contain stored values.
    ///
    /// # Cost
    /// O(bytes).
    pub fn next(&mut self, space: &Keyspace, min_bytes: usize) -> Option<Vec<u8>> {
        let (mut db, mut segment) = self.at.or_else(|| self.header(space).map(|()| (0, 0)))?;
        if db > space.databases() {
            return Some(Vec::new());
        }
        while db < space.databases() && self.writer.bytes().len() < min_bytes {
            self.at = Some((db, segment));
            match self.segment(space, db, segment, min_bytes)? {
                Piece::Last => {}
                Piece::Partial => continue,
                Piece::Unreadable => return None,
                Piece::NoMemory if self.writer.bytes().is_empty() => return None,
                Piece::NoMemory => break,
            }
            segment += 1;
            if segment == SEGMENTS || (self.cut.is_none() && space.database(db).is_empty()) {
                (db, segment) = (db + 1, 0);
            }
        }
        let ended = db == space.databases() && self.paged_keys(space, min_bytes)? && self.pad(min_bytes)?;
        if ended {
            self.writer.byte(ops::EOF);
        }
        self.sum = crc64(self.sum, self.writer.bytes());
        if ended {
            db += 1;
            self.writer.raw(&self.sum.to_le_bytes());
        }
        self.at = Some((db, segment));
        let piece = self.writer.take();
        self.written += piece.len() as u64;
        Some(piece)
    }

    /// Writes the next paged keys of a cut. Returns whether all are written, or `None` if none can be.
    fn paged_keys(&mut self, space: &Keyspace, min_bytes: usize) -> Option<bool> {
        let FileWriter { writer, keys, pages, cut, .. } = self;
        let Some(cut) = cut.filter(|_| crate::keyspace::STORES_VALUES) else { return Some(true) };
        match pages
            .write((space, cut), writer, min_bytes, &mut |writer, db, entry| keys.write(writer, space, db, entry))
        {
            Piece::Last => Some(true),
            Piece::Partial | Piece::NoMemory if !writer.bytes().is_empty() => Some(false),
            _ => None,
        }
    }

    /// Pads the file with auxiliary fields that readers ignore. Returns whether only the trailer is missing, or `None`
    /// if the file has become too long.
    fn pad(&mut self, min_bytes: usize) -> Option<bool> {
        let Some(length) = self.length else { return Some(true) };
        loop {
            let left = length.checked_sub(self.written + self.writer.bytes().len() as u64 + TRAILER_BYTES)?;
            if left == 0 || self.writer.bytes().len() >= min_bytes {
                return Some(left == 0);
            }
            // The remainder must be zero, or large enough for another field.
            let size = left.min(MAX_PADDING_FIELD)
                - if (1..PADDING_OVERHEAD).contains(&left.saturating_sub(MAX_PADDING_FIELD)) {
                    PADDING_OVERHEAD
                } else {
                    0
                };
            let value = size.checked_sub(PADDING_OVERHEAD)? as u32;
            self.writer.byte(ops::AUX);
            self.writer.string(b"pad");
            self.writer.byte(0x80);
            self.writer.raw(&value.to_be_bytes());
            self.writer.raw(&[0; MAX_PADDING_FIELD as usize][..value as usize]);
        }
    }

    /// Writes a segment, or its next part.
    fn segment(&mut self, space: &Keyspace, db: usize, segment: usize, min_bytes: usize) -> Option<Piece> {
        let FileWriter { writer, keys, cursor, .. } = self;
        keys.omits_access = self.head.is_some();
        if let Some(cut) = self.cut {
            let position = db * SEGMENTS + segment;
            if cursor.is_inside_value() && !space.cut_has(cut, position) {
                return None;
            }
            let mut header = |writer: &mut Writer, entry: &Entry| keys.write(writer, space, db, entry);
            return Some(cursor.write((space, cut, position), writer, min_bytes, &mut header));
        }
        let entries = || space.database(db).segment(segment);
        // The buffer doubles as it grows.
        if !can_reserve(4 * entries().map(|entry| entry.footprint(0)).sum::<usize>() + 2 * writer.bytes().len()) {
            return Some(Piece::NoMemory);
        }
        for entry in entries() {
            if self.stream_database.is_some() || entry.expire_at().is_none_or(|at| at > space.now()) {
                keys.write(writer, space, db, entry);
                writer.value(entry.value());
            }
        }
        Some(Piece::Last)
    }

    /// A writer that holds the header of an export, including its function libraries.
    pub(super) fn begin_file(space: &Keyspace) -> Option<Writer> {
        let mut file = FileWriter::default();
        file.header(space)?;
        Some(file.writer)
    }

    /// Writes the header, the auxiliary fields and the function libraries. Returns `None` if there is no memory for
    /// them.
    fn header(&mut self, space: &Keyspace) -> Option<()> {
        // An earlier attempt may have written a part.
        self.writer.buffer().clear();
        if let Some(head) = self.head.as_ref().filter(|head| !head.is_empty()) {
            self.writer.is_for_valkey = head.starts_with(VALKEY_MAGIC);
            return crate::memory::grow_buffer(self.writer.buffer(), head.len()).then(|| self.writer.raw(head));
        }
        let version = (0..space.databases()).map(|db| version_needed(space.database(db))).fold(WRITTEN, u16::max);
        let writer = &mut self.writer;
        writer.is_for_valkey = cfg!(feature = "replication") && self.is_for_valkey && version == WRITTEN_FIELDS;
        if writer.is_for_valkey {
            writer.raw(VALKEY_MAGIC);
            writer.raw(b"080");
        } else {
            writer.raw(MAGIC);
            writer.raw(&[b'0', b'0', b'1', b'0' + (version - 10) as u8]);
        }
        writer.byte(ops::AUX);
        writer.string(b"ctime");
        writer.number(space.now() / 1000);
        if let Some(db) = self.stream_database {
            writer.byte(ops::AUX);
            writer.string(b"repl-stream-db");
            writer.number(db);
        }
        write_libraries(writer, &space.libraries)?;
        if let Some(head) = &mut self.head {
            *head = crate::memory::copy_sparing(self.writer.bytes())?;
        }
        Some(())
    }
}
