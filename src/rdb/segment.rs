//! Encodes the keys of one segment (the hash table for 16 hash slots) as they were at the moment of a [`Cut`], a
//! point-in-time view of the keyspace. Snapshots and full synchronization use it, each with its own header for a key.
//!
//! Keys with one hash tag share a segment, so it can be of any size. The output therefore comes in pieces of bounded
//! size, and [`SegmentCursor`] can resume between keys or inside a value, after other commands have run.

use super::stored::StoredBytes;
use super::{Progress, StoredError, UNIT, Writer, load_value};
use crate::keyspace::{Cut, Entry, Keyspace, Reference, STORES_VALUES, Value, note_unreadable};
use crate::memory::{certainly_fits, reserve_urgently};
use crate::structures::dict::CURSOR_BITS;
use crate::structures::order::sort_by;

/// Values with more elements than this are assumed to be large, because measuring them takes too long.
const MAX_MEASURED_ELEMENTS: usize = 4096;

/// How much of a segment has been written. Keys are visited in batches, each covering a range of hash positions.
#[derive(Default)]
pub struct SegmentCursor {
    /// The range of the current batch. Its end is fixed when the batch starts.
    from: u64,
    to: Option<u64>,
    /// The next key of the batch, in key order.
    index: usize,
    value: Option<Progress>,
    /// The stored value that is being copied.
    stored: Option<StoredBytes>,
    /// The stored root that is being encoded. A build without parts has no room for it.
    root: [Option<Box<Value>>; STORES_VALUES as usize],
    /// The size of the longest string or element that had to be split.
    pub largest: usize,
}

/// The result of writing a piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Piece {
    /// More follows.
    Partial,
    /// The segment is complete, and the cursor is ready for another one.
    Last,
    /// There is no memory for the next piece. The call can be repeated.
    NoMemory,
    /// A stored value cannot be read. `StoredValues::take_failure` has the reason.
    Unreadable,
}

impl SegmentCursor {
    /// Whether the previous piece ended inside a value.
    pub fn is_inside_value(&self) -> bool {
        self.value.is_some()
    }

    /// Writes keys until the writer holds `limit` bytes, calling `header` before each value. A piece that starts inside
    /// a value ends with that value at the latest. The store's own snapshot gets the references of stored values.
    pub fn write(
        &mut self,
        (space, cut, position): (&Keyspace, Cut, usize),
        writer: &mut Writer,
        limit: usize,
        header: &mut dyn FnMut(&mut Writer, &Entry),
    ) -> Piece {
        while self.from < 1 << CURSOR_BITS {
            if writer.bytes().len() >= limit {
                return Piece::Partial;
            }
            let (mut entries, to) = space.cut_batch(cut, position, self.from, self.to);
            if !entries.is_empty() && !reserve(writer, limit) {
                return Piece::NoMemory;
            }
            if self.to.is_none() && is_small(&entries, cut) {
                for entry in entries {
                    header(writer, entry);
                    match entry.reference() {
                        Some(reference) => writer.raw(&reference.encode()),
                        None => writer.value(entry.value()),
                    }
                }
            } else {
                self.to = Some(to);
                // Writes and compaction reorder a table during a pause, so resuming needs an order of its own.
                sort_by(&mut entries, |a, b| a.key().cmp(b.key()));
                for entry in entries.into_iter().skip(self.index) {
                    if let Some(piece) = self.write_entry((space, cut, entry), writer, limit, header) {
                        return piece;
                    }
                }
            }
            (self.from, self.to, self.index) = (to, None, 0);
        }
        self.from = 0;
        Piece::Last
    }

    /// Returns `None` if the piece can take another key.
    pub(super) fn write_entry(
        &mut self,
        (space, cut, entry): (&Keyspace, Cut, &Entry),
        writer: &mut Writer,
        limit: usize,
        header: &mut dyn FnMut(&mut Writer, &Entry),
    ) -> Option<Piece> {
        let is_resumed = self.value.is_some();
        if !is_resumed {
            if writer.bytes().len() >= limit {
                return Some(Piece::Partial);
            }
            if !reserve(writer, limit + entry.key().len()) {
                return Some(Piece::NoMemory);
            }
            header(writer, entry);
        }
        // Every piece includes the start of the value, even after a long key.
        let limit = limit.max(writer.bytes().len() + 1);
        let progress = self.value.get_or_insert_default();
        let written = match entry.reference() {
            None => writer.value_piece(entry.value(), progress, limit).map_err(StoredError::from),
            Some(reference) if cut == Cut::SNAPSHOT => {
                writer.raw(&reference.encode());
                Ok(true)
            }
            Some(reference) if reference.has_parts() => {
                write_stored_root((space, reference), self.root.first_mut()?, writer, progress, limit)
            }
            Some(reference) => {
                let (source, room) =
                    (self.stored.get_or_insert(StoredBytes::new(reference)), limit - writer.bytes().len());
                if !space
                    .stored
                    .disk()
                    .is_some_and(|disk| source.export(disk, entry.key(), room.min(UNIT), writer.buffer()))
                {
                    return Some(Piece::Unreadable);
                }
                Ok(source.left() == 0)
            }
        };
        match written {
            Ok(true) => {}
            Ok(false) => return Some(Piece::Partial),
            Err(StoredError::NoMemory(_)) => return Some(Piece::NoMemory),
            Err(error) => {
                space.stored.disk().into_iter().for_each(|disk| note_unreadable(disk, entry.key(), &error));
                return Some(Piece::Unreadable);
            }
        }
        self.largest = self.largest.max(progress.largest);
        (self.value, self.stored, self.index) = (None, None, self.index + 1);
        is_resumed.then_some(Piece::Partial)
    }
}

/// Continues to write a collection whose root is stored, and returns whether it is complete. Until then, the root stays `loaded`.
fn write_stored_root(
    (space, reference): (&Keyspace, Reference),
    loaded: &mut Option<Box<Value>>,
    writer: &mut Writer,
    progress: &mut Progress,
    limit: usize,
) -> Result<bool, StoredError> {
    let root = loaded.take().map_or_else(|| load_value(space, reference).map(Box::new), Ok)?;
    // The header has the type in the reference.
    let kept_active_times = std::mem::replace(&mut writer.keeps_active_times, true);
    let written = writer.value_piece(root.view(), progress, limit);
    writer.keeps_active_times = kept_active_times;
    *loaded = (!matches!(written, Ok(true))).then_some(root);
    Ok(written?)
}

/// Allocates the whole piece up front, because encoding cannot handle a failed allocation. A small instance
/// grows the buffer as needed instead.
pub(super) fn reserve(writer: &mut Writer, limit: usize) -> bool {
    let (out, capacity) = (writer.buffer(), limit + UNIT + UNIT / 8);
    out.capacity() + UNIT / 16 >= capacity
        || certainly_fits(2 * capacity)
        || reserve_urgently(out, capacity.saturating_sub(out.len()))
}

fn is_small(entries: &[&Entry], cut: Cut) -> bool {
    let add = |sum: usize, entry: &&Entry| {
        let is_short = entry.reference().map_or_else(
            || entry.value().len() <= MAX_MEASURED_ELEMENTS && !entry.value().has_parts(),
            |_| cut == Cut::SNAPSHOT,
        );
        is_short.then(|| sum + entry.own_footprint(0)).filter(|&sum| sum <= UNIT)
    };
    entries.iter().try_fold(0, add).is_some()
}
