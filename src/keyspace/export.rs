//! Tracks the keys that a slot migration still has to send: first a scan of all keys, then those that were written
//! after the scan passed them.
//!
//! ```text
//! segment  0 ......... 411 ......... 1023
//!          sent   │ the scan │  not sent: writes are not recorded
//!          a write records its key
//! ```
//!
//! A key is sent with the value that it has at that time. So it is recorded once however often it is written, and a
//! write never copies a value.

use super::entry::{Body, Entry, NEVER, Scratch};
use super::key_copies::try_copy;
use super::{Keyspace, ORDER_END, SEGMENTS, SLOT_SHIFT};
use crate::bytes::{SlotSet, key_slot};
use crate::memory::{Mover, RESERVE, Relocate, allocated, is_room_for, promised};
use crate::structures::dict::Dict;

/// The number of keys that one step of the scan visits.
const STEP: usize = 16;

/// Identifies an export.
pub type ExportId = u32;

/// The state of one migration of slots to another engine.
pub(super) struct Export {
    id: ExportId,
    slots: SlotSet,
    /// The segment being scanned and the cursor in it. The segment is [`SEGMENTS`] once the scan is complete.
    walk: (usize, u64),
    /// That cursor is an order, because the database has pages.
    is_ordered: bool,
    /// The keys of that segment that such a scan has passed.
    passed: usize,
    /// Keys that the scan has found, which are sent next.
    found: Vec<Box<[u8]>>,
    /// Keys that were written after they were sent.
    written: Dict<Box<[u8]>>,
    /// Their approximate memory.
    written_bytes: usize,
    /// The key that is being sent, until it is complete or is written.
    current: Option<Box<[u8]>>,
    /// The keys of the last batch, and whether it began with [`Next::Emptied`]. They are resent if the batch is lost.
    sent: (Vec<Box<[u8]>>, bool),
    /// All keys were deleted at once. The target must learn this before anything else.
    is_emptied: bool,
    /// There was no memory to record a written key, so the export has failed.
    is_lost: bool,
}

/// The memory for recording that a key was written.
fn record_bytes(key: &[u8]) -> usize {
    allocated(key.len()) + 4 * size_of::<Box<[u8]>>()
}

impl Export {
    /// Starts over. The target must delete all keys that it has received.
    pub(super) fn restart(&mut self) {
        (self.walk, self.is_emptied) = ((0, 0), true);
        (self.found, self.current) = (Vec::new(), None);
        self.written.clear();
        self.written_bytes = 0;
        self.sent = Default::default();
    }

    /// Records a write to a key.
    pub(super) fn note(&mut self, segment: usize, key: &[u8]) {
        self.current.take_if(|current| **current == *key);
        if segment <= self.walk.0 && self.slots.has(key_slot(key)) {
            self.send_again(key);
        }
    }

    fn send_again(&mut self, key: &[u8]) {
        if self.is_lost || self.written.contains(key) {
            return;
        }
        // The allocator's reserve covers a few recorded keys, so a node that is full can still export.
        let size = record_bytes(key);
        let is_few = size.saturating_mul(self.written.len() + 1) <= RESERVE / 8;
        if !is_few && !is_room_for(size + promised() + RESERVE / 2) {
            self.restart();
            self.is_lost = true;
            return;
        }
        self.add_written(key.into());
    }

    fn add_written(&mut self, key: Box<[u8]>) {
        self.written_bytes += record_bytes(&key);
        self.written_bytes -= self.written.insert(key).map_or(0, |old| record_bytes(&old));
    }
}

impl Relocate for Export {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.boxed(&mut self.slots.0);
        mover.names(&mut self.found);
        mover.names(&mut self.sent.0);
        self.current.iter_mut().for_each(|key| mover.bytes(key));
        self.written.for_each_mut(&mut |key| mover.bytes(key));
        self.written.relocate_tables(mover);
    }
}

impl Entry {
    /// A copy that never expires and has its value in memory. It shares any parts.
    pub(super) fn copy_without_ttl(&self) -> Entry {
        Entry::new(self.key(), Body::value(self.to_value(), &mut Scratch::new()), NEVER, self.access())
    }
}

/// The next item to send.
#[derive(Debug, PartialEq, Eq)]
pub enum Next {
    /// The target must delete all keys of the slots.
    Emptied,
    /// The current value of this key, or its deletion.
    Key(Box<[u8]>),
    /// The rest of the previous key, which has not changed. This repeats until [`Keyspace::exported_key`] is called.
    Rest(Box<[u8]>),
    /// Nothing, until this many bytes are free for the names of keys.
    NoMemory(usize),
    /// Nothing, until the caller has walked this segment from this order on. See [`Keyspace::walked_for_export`].
    Walk(usize, u64),
}

impl Keyspace {
    /// Begins an export of some slots of database 0. Writes to their keys are recorded until [`Keyspace::end_export`].
    pub fn begin_export(&mut self, slots: SlotSet) -> ExportId {
        self.tracker.start(self.databases.len());
        let exports = &mut self.tracker.exports;
        let id = exports.last().map_or(1, |last| last.id + 1);
        exports.push(Export {
            id,
            slots,
            walk: (0, 0),
            is_ordered: false,
            passed: 0,
            found: Vec::new(),
            written: Dict::new(self.seed),
            written_bytes: 0,
            current: None,
            sent: Default::default(),
            is_emptied: true,
            is_lost: false,
        });
        id
    }

    /// Ends an export, if it exists.
    pub fn end_export(&mut self, id: ExportId) {
        self.tracker.exports.retain(|export| export.id != id);
        self.tracker.stop_recording_if_idle();
    }

    fn export(&mut self, id: ExportId) -> Option<&mut Export> {
        self.tracker.exports.iter_mut().find(|export| export.id == id && !export.is_lost)
    }

    /// The slots of an export. `None` if it does not exist, or ran out of memory.
    pub fn exported_slots(&mut self, id: ExportId) -> Option<&SlotSet> {
        self.export(id).map(|export| &export.slots)
    }

    /// The memory of the keys that migrations must send again.
    pub fn export_bytes(&self) -> usize {
        self.tracker.exports.iter().map(|export| export.written_bytes).sum()
    }

    /// Records whether the last batch arrived. If not, its keys are sent again.
    pub fn end_batch(&mut self, id: ExportId, has_arrived: bool) {
        let Some(export) = self.export(id) else { return };
        let (keys, was_emptied) = std::mem::take(&mut export.sent);
        if !has_arrived {
            export.is_emptied |= was_emptied;
            keys.into_iter().chain(export.current.take()).for_each(|key| export.add_written(key));
        }
    }

    /// Records that the current key has been added to the batch completely.
    pub fn exported_key(&mut self, id: ExportId) {
        let Some(export) = self.export(id) else { return };
        export.sent.0.extend(export.current.take());
    }

    /// Treats a key that has been sent as written.
    pub fn export_again(&mut self, id: ExportId, key: &[u8]) {
        if let Some(export) = self.export(id) {
            export.send_again(key);
        }
    }

    /// Whether an export is about to start, or to start over.
    pub fn is_export_emptied(&self, id: ExportId) -> bool {
        self.tracker.exports.iter().any(|export| export.id == id && export.is_emptied)
    }

    /// Whether some keys have not been sent even once.
    pub fn is_export_scanning(&self, id: ExportId) -> bool {
        let is_scanning = |export: &Export| export.walk.0 < SEGMENTS || !export.found.is_empty();
        self.tracker.exports.iter().any(|export| export.id == id && is_scanning(export))
    }

    /// Whether a key has been sent only in part.
    pub fn is_inside_exported_key(&self, id: ExportId) -> bool {
        self.tracker.exports.iter().any(|export| export.id == id && export.current.is_some())
    }

    /// The next item to send. `budget` is the number of keys that the scan may still visit to find it.
    pub fn next_to_export(&mut self, id: ExportId, budget: &mut usize) -> Option<Next> {
        loop {
            let export = self.tracker.exports.iter_mut().find(|export| export.id == id && !export.is_lost)?;
            if std::mem::take(&mut export.is_emptied) {
                export.sent.1 = true;
                return Some(Next::Emptied);
            }
            if let Some(key) = &export.current {
                return Some(try_copy(key).map_or(Next::NoMemory(key.len()), Next::Rest));
            }
            let (segment, at) = export.walk;
            let key = match export.found.pop() {
                Some(key) => {
                    export.written_bytes -= export.written.remove(&key).map_or(0, |key| record_bytes(&key));
                    Some(key)
                }
                None if segment == SEGMENTS => {
                    export.written.pop_any().inspect(|key| export.written_bytes -= record_bytes(key))
                }
                None => None,
            };
            if let Some(key) = key {
                export.current = try_copy(&key);
                if export.current.is_none() {
                    let needed = key.len();
                    export.found.push(key);
                    return Some(Next::NoMemory(needed));
                }
                return Some(Next::Key(key));
            }
            if segment == SEGMENTS || *budget == 0 {
                return None;
            }
            let is_wanted = export.slots.has_some(segment, SEGMENTS);
            if is_wanted && (export.is_ordered || self.databases[0].has_pages()) {
                if !std::mem::replace(&mut export.is_ordered, true) {
                    export.walk.1 = 0;
                }
                let from = export.walk.1;
                let is_exported = |number: &u64| export.slots.has((*number as usize * SEGMENTS + segment) as u16);
                if let Some(number) = (from >> SLOT_SHIFT..ORDER_END >> SLOT_SHIFT).find(is_exported) {
                    *budget = budget.saturating_sub(STEP);
                    return Some(Next::Walk(segment, from.max(number << SLOT_SHIFT)));
                }
                export.walk = (segment + 1, 0);
                continue;
            }
            let entries = self.databases[0].segments.get(segment).filter(|_| is_wanted).map(|segment| &segment.entries);
            let Export { slots, found, walk, .. } = export;
            let (mut bytes, mut is_complete) = (0, true);
            let next = entries.map_or(0, |entries| {
                entries.scan(at, STEP, &mut |entry| {
                    *budget = budget.saturating_sub(1);
                    if slots.has(key_slot(entry.key())) {
                        bytes += allocated(entry.key().len());
                        is_complete &= try_copy(entry.key()).map(|key| found.push(key)).is_some();
                    }
                })
            });
            if !is_complete {
                found.clear();
                return Some(Next::NoMemory(2 * bytes));
            }
            *walk = if next == 0 { (segment + 1, 0) } else { (segment, next) };
            if is_wanted {
                self.tracker.note_writes(segment);
            }
        }
    }

    /// Takes the keys of a step of [`Next::Walk`], and the order that follows them.
    pub fn walked_for_export(&mut self, id: ExportId, mut keys: Vec<Box<[u8]>>, next: Option<u64>) {
        let Some(export) = self.export(id) else { return };
        let segment = export.walk.0;
        export.passed = keys.len() + if export.walk.1 == 0 { 0 } else { export.passed };
        keys.retain(|key| export.slots.has(key_slot(key)));
        export.found = keys;
        export.walk = next.map_or((segment + 1, 0), |next| (segment, next));
        self.tracker.note_writes(segment);
    }

    /// The number of resident keys in some slots. O(N) in the keys of their segments.
    pub fn keys_in_slots(&self, slots: &SlotSet) -> usize {
        let database = self.database(0);
        let segments = (0..SEGMENTS).filter(|&segment| slots.has_some(segment, SEGMENTS));
        segments
            .map(|segment| {
                database.segment(segment).filter(|entry| !entry.is_copy() && slots.has(key_slot(entry.key()))).count()
            })
            .sum()
    }

    /// Deletes up to `max_keys` keys of some slots from a segment of database 0, and returns their number. There are no
    /// keyspace events, because the keys have only moved.
    pub fn delete_without_events(&mut self, segment: usize, slots: &SlotSet, max_keys: usize) -> usize {
        let entries = self.databases[0].segment(segment).filter(|entry| slots.has(key_slot(entry.key())));
        let keys: Vec<Box<[u8]>> = entries.take(max_keys).map(|entry| entry.key().into()).collect();
        for key in &keys {
            self.take_to_remove(0, key);
            let mut all = self.keys(0);
            let place = all.place(key);
            all.will_write(place, key);
            if let Some(entry) = all.space.databases[0].remove(place, key) {
                all.discard(entry);
            }
            self.changes.dirty += 1;
            self.changes.removal(0, key);
            self.changes.touch(0, key);
        }
        keys.len()
    }

    /// About how many keys remain to be sent. At 0, the last batch completes the target's data.
    pub fn left_to_export(&self, id: ExportId) -> usize {
        let Some(export) = self.tracker.exports.iter().find(|export| export.id == id) else { return 0 };
        let paged = |segment| self.page_table(segment).map_or(0, |table| table.counts.keys as usize);
        let ahead: usize =
            (export.walk.0..SEGMENTS).map(|segment| self.databases[0].segment_len(segment) + paged(segment)).sum();
        let ahead = ahead.saturating_sub(if export.walk.1 == 0 { 0 } else { export.passed });
        let flags = export.is_emptied as usize + export.current.is_some() as usize;
        let noted = export.found.len() + export.written.len() + flags;
        // The remaining keys may belong to other slots, but the scan has to visit them.
        noted + if export.walk.0 < SEGMENTS { ahead.max(1) } else { 0 }
    }
}
