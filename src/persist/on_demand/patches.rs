//! Reads and writes a snapshot's patch object. A patch holds the logged commands that have changed a chunk (a stored
//! range of the keyspace) since it was written. It lets a snapshot replace the log without loading or rewriting that
//! chunk.
//!
//! The object has the patch of each chunk in turn, as P frames. Each snapshot writes a new one, from the old patches
//! and the commands since. One object for all chunks costs a few rows in a store that bills by the row, however many
//! chunks were written to.

use super::{OnDemand, Reader};
use crate::memory::leaving;
use crate::persist::CHUNKS;
use crate::persist::frame::{self, HEAD, Kind};
use crate::persist::manifest::{Manifest, part_name, part_names};
use crate::persist::snapshot::Object;
use std::ops::Range;

/// Bytes that a frame adds to its records.
pub(super) const FRAME_OVERHEAD: u64 = HEAD as u64 + 2;

/// Where a patch object is stored.
#[derive(Clone, Default)]
pub(in crate::persist) struct Patches {
    pub name: String,
    bytes: u64,
    /// The length of every part but the last.
    part: u64,
}

impl Patches {
    pub(in crate::persist) fn of(manifest: &Manifest) -> Self {
        Patches {
            name: format!("{CHUNKS}{:012}.patch", manifest.snapshot),
            bytes: manifest.chunks.iter().fold(0, |sum, chunk| chunk.patch.saturating_add(sum)),
            part: u64::from(manifest.patch_part.max(1)),
        }
    }

    pub(in crate::persist) fn len(&self) -> u64 {
        self.bytes
    }

    /// Adds the names of its parts.
    pub(in crate::persist) fn names(&self, to: &mut Vec<String>) {
        part_names(&self.name, self.bytes.div_ceil(self.part.max(1)) as u32, to);
    }

    /// Fills `buffer` from an offset in the whole object.
    pub(in crate::persist) fn read(
        &self,
        reader: &dyn Reader,
        mut at: u64,
        mut buffer: &mut [u8],
    ) -> Result<(), String> {
        while !buffer.is_empty() {
            let (name, offset) = (part_name(&self.name, (at / self.part) as u32), at % self.part);
            let (piece, rest) = buffer.split_at_mut(buffer.len().min((self.part - offset) as usize));
            if reader.read(&name, offset, piece)? != Some(piece.len()) {
                return Err(format!("{name} is missing or incomplete"));
            }
            (at, buffer) = (at + piece.len() as u64, rest);
        }
        Ok(())
    }
}

/// The sources of one chunk's next patch.
pub(super) struct Carried {
    pub positions: Range<u32>,
    /// Its range in the previous patch object, which is copied without being parsed.
    pub old: Range<u64>,
    /// The length of the frame with its journal records, or 0 if it has none.
    pub new: u64,
}

/// Writes the next patch object, one part at a time.
pub(in crate::persist) struct PatchWriter {
    target: Patches,
    /// The next chunk is last.
    remaining: Vec<Carried>,
    /// The number of journal records that the snapshot includes.
    records: usize,
    buffer: Vec<u8>,
    parts: u32,
}

impl PatchWriter {
    pub(super) fn new(target: Patches, mut carried: Vec<Carried>, records: usize) -> Self {
        carried.reverse();
        PatchWriter { target, remaining: carried, records, buffer: Vec::new(), parts: 0 }
    }

    pub(in crate::persist) fn buffer_bytes(&self) -> usize {
        self.buffer.capacity()
    }

    /// Returns the next part, or `None` after the last one. The error is the store's, or `None` if memory ran out.
    pub(in crate::persist) fn next(&mut self, state: &OnDemand) -> Result<Option<Object>, Option<String>> {
        let part = self.target.part as usize;
        while let Some(carried) = self.remaining.last_mut().filter(|_| self.buffer.len() < part) {
            let (held, buffer) = (self.buffer.len(), &mut self.buffer);
            let copied = (carried.old.end - carried.old.start).min((part - held) as u64) as usize;
            let more = if copied > 0 { copied } else { carried.new as usize };
            leaving(held + more, || buffer.try_reserve(more).ok()).ok_or(None)?;
            if copied > 0 {
                crate::bytes::append_zeros(buffer, copied);
                state.patches.read(&*state.reader, carried.old.start, &mut buffer[held..])?;
                carried.old.start += copied as u64;
                continue;
            }
            if carried.new > 0 {
                frame::begin(buffer, Kind::Patch);
                let records = state.journal.select(self.records, carried.positions.clone());
                records.for_each(|record| buffer.extend_from_slice(record));
                frame::seal(buffer, held);
            }
            self.remaining.pop();
        }
        let (length, mut bytes) = (self.buffer.len().min(part), Vec::new());
        if length == 0 {
            return Ok(None);
        }
        leaving(length, || bytes.try_reserve_exact(length).ok()).ok_or(None)?;
        bytes.extend_from_slice(&self.buffer[..length]);
        self.buffer.drain(..length);
        self.parts += 1;
        Ok(Some((part_name(&self.target.name, self.parts - 1), bytes)))
    }
}
