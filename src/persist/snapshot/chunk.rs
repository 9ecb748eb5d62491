//! Encodes the chunks of a snapshot. A chunk holds the keys of a range of the keyspace's segments, as a series of
//! frames (checksummed records), and its totals are collected for the manifest.
//!
//! A chunk may exceed the store's limit for an object, or the free memory. So it is split into parts, which may end at
//! any byte, and each part is handed out for writing as soon as it is full.

use super::Object;
use crate::keyspace::{Cut, Entry, Keyspace, REFERENCE_BYTES, SEGMENTS, Summary};
use crate::memory::{leaving, reserve_urgently};
use crate::persist::frame::{self, Kind};
use crate::persist::manifest::{Chunk, chunk_name, part_name, part_names};
use crate::rdb::{Piece, SegmentCursor, Writer, dump_in_pieces, types};
use std::ops::Range;

/// A frame ends once it has this many bytes.
const FRAME: usize = 32 << 10;

/// The shortest part that is tried when memory is fragmented.
const MIN_PART: usize = 2 << 10;

/// An upper bound on the header of a segment's frame.
const FRAME_HEADER: usize = 24;

/// The version and the checksum that end a DUMP payload.
const DUMP_FOOTER: usize = 10;

/// The fields between a key and its value.
fn metadata(entry: &Entry) -> impl serde::Serialize + use<> {
    (entry.expire_at(), entry.access())
}

/// About the size of a snapshot of the loaded keys. Returns `None` if there is no memory for encoding a value. O(bytes).
pub fn measure_snapshot(space: &Keyspace) -> Option<u64> {
    let mut total = space.encode_page_tables()?.len();
    let mut header = Vec::new();
    for db in 0..space.databases() {
        let mut keys = 0;
        for entry in space.database(db).iter().filter(|entry| !entry.is_copy()) {
            keys += 1;
            header.clear();
            frame::put(&mut header, &(entry.key().len(), metadata(entry)));
            total += header.len() + entry.key().len();
            if entry.reference().is_some() {
                total += 1 + REFERENCE_BYTES;
            } else if entry.value().has_parts() {
                // A root takes no more in a snapshot than in memory.
                total += entry.value_bytes(0);
            } else {
                dump_in_pieces(entry.value(), &mut |piece| total += piece.len()).ok()?;
                total -= DUMP_FOOTER;
            }
        }
        total += FRAME_HEADER * SEGMENTS.min(keys);
    }
    Some(total as u64)
}

#[derive(Default)]
pub(super) struct ChunkWriter {
    /// The current chunk's ID, size and summary, and the number of its parts that have been handed out.
    id: (u64, u32),
    bytes: u64,
    summary: Summary,
    parts: u32,
    /// The current part, and the most bytes it may have.
    part: Vec<u8>,
    part_limit: usize,
    /// Holds the current frame.
    writer: Writer,
    cursor: SegmentCursor,
    /// A part was ended early for lack of memory.
    is_short: bool,
}

impl ChunkWriter {
    pub(super) fn new(first_id: (u64, u32), part_limit: usize) -> Self {
        ChunkWriter { id: first_id, part_limit: part_limit.max(1), ..ChunkWriter::default() }
    }

    /// The memory of its buffers.
    pub(super) fn buffer_bytes(&self) -> usize {
        self.part.capacity() + self.writer.heap_bytes()
    }

    /// The size of the current chunk.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether memory was short since the last call.
    pub(super) fn take_shortage(&mut self) -> bool {
        std::mem::take(&mut self.is_short)
    }

    /// Adds the next frame of a segment. Returns `None` if a frame was lost for lack of memory.
    pub(super) fn write_frame(&mut self, space: &Keyspace, position: usize, done: &mut Vec<Object>) -> Option<Piece> {
        let ChunkWriter { writer, cursor, summary, .. } = self;
        writer.keeps_parts = true;
        writer.buffer().clear();
        frame::begin(writer.buffer(), Kind::Segment);
        let continues = cursor.is_inside_value() as u32;
        frame::put(writer.buffer(), &((position / SEGMENTS) as u32, (position % SEGMENTS) as u32, continues));
        let empty = writer.bytes().len();
        let piece = cursor.write((space, Cut::SNAPSHOT, position), writer, FRAME, &mut |writer, entry| {
            frame::put_bytes(writer.buffer(), entry.key());
            frame::put(writer.buffer(), &metadata(entry));
            match entry.reference() {
                Some(_) => writer.byte(types::STORED),
                None => writer.kind(entry.value()),
            }
            summary.add_entry(entry);
        });
        if writer.bytes().len() > empty {
            let mut bytes = writer.take();
            frame::seal(&mut bytes, 0);
            self.append(&bytes, done)?;
            *self.writer.buffer() = bytes;
        } else if piece == Piece::NoMemory && self.part.len() > 1 {
            // One byte stays, because a chunk with only one part has a different name.
            let last = self.part.split_off(self.part.len() - 1);
            self.end_part(done);
            self.part = last;
        }
        Some(piece)
    }

    fn append(&mut self, mut bytes: &[u8], done: &mut Vec<Object>) -> Option<()> {
        self.bytes += bytes.len() as u64;
        while !bytes.is_empty() {
            if self.part.len() == self.part_limit {
                self.end_part(done);
            }
            let (mut count, part) = (bytes.len().min(self.part_limit - self.part.len()), &mut self.part);
            if part.capacity() - part.len() < count {
                let more = count.max(part.len()).min(self.part_limit - part.len());
                if leaving(more, || part.try_reserve_exact(more).ok()).is_none() {
                    self.is_short = true;
                    if !self.part.is_empty() {
                        self.end_part(done);
                    }
                    // A part may end anywhere, so fragmented memory only makes the parts shorter.
                    while !reserve_urgently(&mut self.part, count) {
                        count = Some(count / 2).filter(|&half| half >= MIN_PART)?;
                    }
                }
            }
            self.part.extend_from_slice(&bytes[..count]);
            bytes = &bytes[count..];
        }
        Some(())
    }

    fn end_part(&mut self, done: &mut Vec<Object>) {
        done.push((part_name(&chunk_name(self.id), self.parts), self.take_part()));
    }

    fn take_part(&mut self) -> Vec<u8> {
        self.parts += 1;
        self.part.shrink_to_fit();
        std::mem::take(&mut self.part)
    }

    /// Ends the current chunk, which covers a range of segment positions.
    pub(super) fn finish(&mut self, range: Range<usize>, done: &mut Vec<Object>) -> Chunk {
        if self.parts > 0 {
            self.end_part(done);
        } else if self.bytes > 0 {
            done.push((chunk_name(self.id), self.take_part()));
        }
        self.summary.largest = std::mem::take(&mut self.cursor.largest) as u64;
        let id = self.id;
        self.id.1 = id.1.wrapping_add(1);
        Chunk {
            id,
            from: range.start as u32,
            to: range.end as u32,
            bytes: std::mem::take(&mut self.bytes),
            parts: std::mem::take(&mut self.parts),
            summary: Some(std::mem::take(&mut self.summary)),
            patch: 0,
        }
    }

    /// Adds the names of the current chunk's parts that have been handed out.
    pub(super) fn part_names(&self, to: &mut Vec<String>) {
        part_names(&chunk_name(self.id), self.parts, to);
    }

    pub(super) fn free_buffers(&mut self) {
        self.writer = Writer::new();
    }

    /// The same for an unfinished chunk, which cannot be continued afterwards.
    pub(super) fn discard_buffers(&mut self) {
        self.free_buffers();
        self.part = Vec::new();
    }
}

impl crate::memory::Relocate for ChunkWriter {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.part);
        self.writer.relocate(mover);
    }
}
