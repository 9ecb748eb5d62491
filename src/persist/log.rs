//! Encodes the append-only log. Its entries are effects: deterministic commands that replay a change. They are grouped
//! in units, such as the effects of one transaction, which must be replayed completely or not at all.
//!
//! [`LogBuffer`] collects the units until they are taken out as a frame, a checksummed record for the store. A frame
//! never contains part of a unit. If the database loads on demand, units also carry notes, which describe the data
//! without changing it (see `on_demand/note.rs`).

use super::frame::{self, Kind};
use crate::keyspace::{Disk, EffectReader, Ledger, Words};
use crate::memory::{buffer_growth, grow_buffer, room_for};
use std::rc::Rc;

/// A bound on the size of a frame's headers, and the largest buffer that is copied and reused rather than moved.
const HEAD: usize = 80;
const SMALL_BUFFER: usize = 64 << 10;

/// Notes wait for the end of their unit until they have this many bytes. A script can make any number of them.
const MAX_WAITING_NOTES: usize = 4 << 10;

/// A bound on the notes of one command, which has at most one for each segment.
const MAX_NEW_NOTES: usize = 40 << 10;

/// The encoded effects that are not in a frame yet.
#[derive(Default)]
pub struct LogBuffer {
    units: Vec<u8>,
    /// The number of the last effect, and how many the buffer has.
    pub(super) last: u64,
    count: u64,
    /// The time of the last unit.
    time: i64,
    open: Option<Open>,
    /// Encoded notes for the end of the current or the next unit. `None` unless the database loads on demand.
    notes: Option<Vec<u8>>,
    /// The store of `maxstorage`, whose ledger every frame records.
    pub(super) disk: Option<Rc<Disk>>,
}

/// The incomplete unit.
struct Open {
    /// The offsets of the unit and of its first effect.
    start: usize,
    effects: usize,
    time: i64,
    /// `last` and `count` before it.
    before: (u64, u64),
}

impl LogBuffer {
    /// A buffer whose first effect follows the one numbered `last`.
    pub(super) fn new(last: u64) -> Self {
        LogBuffer { last, ..LogBuffer::default() }
    }

    /// Sets whether each unit has notes about its changes.
    pub(super) fn with_notes(self, has_notes: bool) -> Self {
        LogBuffer { notes: has_notes.then(Vec::new), ..self }
    }

    /// Adds a note to the end of the current or the next unit. An optional note is refused if memory is short.
    pub(super) fn add_note(&mut self, db: usize, note: &[u8], is_optional: bool) -> bool {
        let more = self.notes.as_ref().map_or(0, Vec::len) + note.len() + HEAD;
        if is_optional && self.units.capacity() - self.units.len() < more + HEAD && !self.reserve(more) {
            return false;
        }
        let Some(notes) = &mut self.notes else { return false };
        let grow = || notes.try_reserve(note.len() + HEAD).ok();
        if is_optional && crate::memory::sparing(grow).is_none() {
            return false;
        }
        notes.push(2);
        frame::put_number(notes, db as u64);
        [&[], note].iter().for_each(|word| frame::put_bytes(notes, word));
        true
    }

    /// Gives the added notes a unit of their own, unless one is open. Returns whether it did.
    pub(super) fn flush_notes(&mut self, time: i64) -> bool {
        let is_needed = self.open.is_none() && self.notes.as_ref().is_some_and(|notes| !notes.is_empty());
        if is_needed {
            self.begin(self.last + 1, time);
            self.end();
        }
        is_needed
    }

    /// The bytes of the complete units.
    pub fn len(&self) -> usize {
        self.open.as_ref().map_or(self.units.len(), |open| open.start)
    }

    /// Whether there is no complete unit.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reserves space for `bytes` more of effects, and for their frame's header. Returns false if memory is short.
    pub fn reserve(&mut self, bytes: usize) -> bool {
        let more = self.with_overhead(bytes);
        grow_buffer(&mut self.units, more)
    }

    /// Frees the space that [`LogBuffer::reserve`] has reserved.
    pub fn release_room(&mut self) {
        self.units.shrink_to_fit();
    }

    /// The allocation that [`LogBuffer::reserve`] would make, or 0.
    pub fn growth(&self, bytes: usize) -> usize {
        buffer_growth(&self.units, self.with_overhead(bytes))
    }

    /// The size of `bytes` of effects together with their frame's header and their notes.
    fn with_overhead(&self, bytes: usize) -> usize {
        let notes = self.notes.as_ref().map_or(0, |notes| notes.len() + bytes.saturating_mul(2).min(MAX_NEW_NOTES));
        bytes.saturating_add(HEAD + notes)
    }

    fn write_notes(&mut self) {
        if let Some(notes) = &mut self.notes {
            self.units.extend_from_slice(&std::mem::take(notes));
        }
    }

    /// The memory of the buffer.
    pub fn capacity(&self) -> usize {
        self.units.capacity()
    }

    /// The number of the last effect of a complete unit.
    pub fn last(&self) -> u64 {
        self.open.as_ref().map_or(self.last, |open| open.before.0)
    }

    /// Removes the complete units, and returns them as one frame. An incomplete unit stays, because half a transaction
    /// must never be replayed. `memory` is the number of bytes that the engine uses. Stored effect numbers are lower by
    /// `dropped`.
    pub(super) fn frame(&mut self, epoch: u64, memory: usize, dropped: u64) -> Vec<u8> {
        let open = self.open.take().map(|open| {
            // Only the shorter side is copied. The open unit of a script can take most of the memory.
            let effects = if self.units.len() - open.effects > open.start.max(SMALL_BUFFER) {
                let whole = self.units[..open.start].to_vec();
                self.units.drain(..open.effects);
                std::mem::replace(&mut self.units, whole)
            } else {
                self.units.split_off(open.effects)
            };
            self.units.truncate(open.start);
            let seen = (self.last, self.count - open.before.1);
            (self.last, self.count) = open.before;
            (open.time, effects, seen)
        });
        let copy = if self.units.capacity() <= SMALL_BUFFER { room_for(HEAD + self.units.len()) } else { None };
        let is_copied = copy.is_some();
        let mut out = copy.unwrap_or_else(|| Vec::with_capacity(HEAD));
        let ledger = self.disk.as_ref().and_then(|disk| disk.ledger.get());
        let start = frame::begin(&mut out, Kind::Log);
        frame::put(&mut out, &(epoch, self.last + 1 - self.count - dropped, (memory >> 10) as u32));
        out.push(self.notes.is_some().into());
        frame::put_ledger(&mut out, start, ledger);
        if is_copied {
            out.extend_from_slice(&self.units);
            // The next command will want the buffer.
            self.units.clear();
        } else {
            // There may be no memory for a second copy, so the header is inserted in place.
            let (head, length) = (out, self.units.len());
            out = std::mem::take(&mut self.units);
            out.reserve_exact(head.len());
            out.resize(length + head.len(), 0);
            out.copy_within(..length, head.len());
            out[..head.len()].copy_from_slice(&head);
            out.shrink_to_fit();
        }
        frame::seal(&mut out, start);
        self.count = 0;
        if let Some((time, mut effects, seen)) = open {
            self.begin(self.last + 1, time);
            if effects.len() > SMALL_BUFFER {
                effects.reserve_exact(self.units.len());
                effects.extend_from_slice(&self.units);
                effects.rotate_right(self.units.len());
                self.units = effects;
            } else {
                self.units.extend_from_slice(&effects);
            }
            (self.last, self.count) = seen;
        }
        out
    }
}

impl EffectReader for LogBuffer {
    fn begin(&mut self, first: u64, time: i64) {
        debug_assert_eq!(first, self.last + 1, "the log misses no effect");
        let start = self.units.len();
        let since = if start == 0 { time } else { time - self.time };
        // Zigzag encoding, as in postcard: the lowest bit is the sign.
        frame::put_number(&mut self.units, (since << 1 ^ since >> 63) as u64);
        self.open = Some(Open { start, effects: self.units.len(), time, before: (self.last, self.count) });
    }

    fn effect(&mut self, db: usize, words: Words) {
        frame::put_number(&mut self.units, words.len() as u64);
        frame::put_number(&mut self.units, db as u64);
        (0..words.len()).for_each(|at| frame::put_bytes(&mut self.units, words.at(at)));
        self.count += 1;
        self.last += 1;
        if self.notes.as_ref().is_some_and(|notes| notes.len() > MAX_WAITING_NOTES) {
            self.write_notes();
        }
    }

    fn end(&mut self) {
        if let Some(open) = self.open.take() {
            self.write_notes();
            self.units.push(0);
            self.time = open.time;
        }
    }
}

/// The start of a log frame's body.
pub(super) struct Header {
    pub epoch: u64,
    /// The number of the frame's first effect.
    pub first: u64,
    /// Bytes that the engine used when it wrote the frame. Formats before 4 do not record it.
    pub memory: Option<u64>,
    /// Whether its units have notes.
    pub has_notes: bool,
    /// The totals of the stored values after its effects.
    pub ledger: Option<Ledger>,
}

impl Header {
    pub(super) fn take(body: &mut &[u8], version: u8) -> Option<Self> {
        let (epoch, first) = frame::take(body)?;
        let memory = if version < super::VERSION { None } else { Some(u64::from(frame::take::<u32>(body)?) << 10) };
        let has_notes = match version {
            super::EXTENDED_VERSION.. => frame::take::<u32>(body)? != 0,
            _ => version == super::ON_DEMAND_VERSION,
        };
        Some(Header { epoch, first, memory, has_notes, ledger: frame::take_ledger(body, version)? })
    }
}

impl crate::memory::Relocate for LogBuffer {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.units);
        self.notes.iter_mut().for_each(|notes| mover.vector(notes));
    }
}

#[cfg(test)]
#[path = "log_tests.rs"]
mod tests;
