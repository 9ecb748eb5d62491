//! The writing side of the append-only log. It batches effects (deterministic commands that replay a change) into
//! frames, the checksummed records that the store receives, and tracks how far the log is durable.
//!
//! An effect passes through four stages. The effects are numbered, so each stage is a range of numbers:
//!
//! ```text
//!   durable            written, not synced     in a frame, waiting     in the buffer
//! ──────────────────┬───────────────────────┬───────────────────────┬─────────────────┐
//!                `durable`              `written`               `framed`         `last()`
//! ```
//!
//! Frames are written in order, one at a time, and a frame is kept until the store has confirmed it. So the stored log
//! never has a hole, and a failed write can be repeated.

use super::spill::FrameBytes;
use super::{Fsync, RETRY_MS, Settings};
use crate::keyspace::Disk;
use crate::memory::{Mover, Relocate, is_room_for};
use crate::persist::manifest::{names, part_name};
use crate::persist::recovery::Recovered;
use crate::persist::{LOGS, LogBuffer, Operation, Store, Write};
use std::rc::Rc;

/// The size of a log object in a store that cannot append. The last object of a frame may be almost twice as large.
/// Recovery prefetches several of them.
pub(in crate::persist) const LOG_PART: usize = 64 << 10;

/// The most bytes of a frame that one write copies.
const MAX_WRITE: usize = 1 << 20;

/// A buffer of this size becomes a frame, and is written without waiting for the sync interval.
const FULL_BUFFER: usize = 256 << 10;

/// A buffer of this size is written before the host's current task ends.
pub(super) const LARGE_BUFFER: usize = 64 << 10;

/// The interval of `appendfsync everysec`.
const SYNC_INTERVAL_MS: i64 = 1000;

const NEVER: i64 = i64::MAX;

/// An encoded run of effects.
pub(super) struct Frame {
    pub bytes: FrameBytes,
    /// The number of its last effect.
    pub last: u64,
    epoch: u64,
}

/// The write of one frame, which may take several calls to the store.
pub(super) struct FrameWrite {
    pub frame: Frame,
    /// The bytes that have been handed to the host.
    sent: usize,
    segment: u64,
    /// The number of objects that it is split into.
    parts: u32,
    pub durable: bool,
}

impl FrameWrite {
    #[inline(always)]
    pub(super) fn unsent(&self) -> usize {
        self.frame.bytes.len() - self.sent
    }

    /// Copies the next bytes. The frame itself stays, in case the write fails.
    pub(super) fn next_write(&mut self, store: Store) -> Write {
        let (bytes, parts) = (&self.frame.bytes, self.parts);
        let max_bytes = if is_room_for(2 * self.unsent().min(MAX_WRITE)) { MAX_WRITE } else { LOG_PART };
        let size = store.object.min(if store.appends { max_bytes } else { LOG_PART });
        let operation = if store.appends { Operation::Append } else { Operation::Put };
        let (name, mut operations) = (segment_name(self.segment), Vec::new());
        while self.sent < bytes.len() && operations.len() < max_bytes / size {
            let (start, part) = (self.sent, (self.sent / size) as u32);
            let is_last = !store.appends && part + 1 == parts;
            self.sent = if is_last { bytes.len() } else { bytes.len().min(start + size) };
            let name = if parts == 1 { name.clone() } else { part_name(&name, part) };
            operations.push((operation, name, bytes.copy(start..self.sent)));
        }
        Write { operations, durable: self.durable && self.sent == bytes.len() }
    }
}

fn segment_name(number: u64) -> String {
    format!("{LOGS}{number:012}")
}

/// The log's objects. In a store that cannot append, each frame is a segment.
struct Segments {
    /// The number of the segment that the next frame goes to.
    current: u64,
    is_current_empty: bool,
    /// The number of each stored segment, and of its parts.
    stored: Vec<(u64, u32)>,
    /// Their total size.
    bytes: u64,
}

impl Segments {
    /// Makes sure that no more frames go to `segment`.
    fn close(&mut self, segment: u64) {
        (self.current, self.is_current_empty) = (self.current.max(segment + 1), true);
    }
}

/// Turns effects into frames, and tracks how far the store has got with them.
pub struct LogWriter {
    /// The effects that are not in a frame yet. Present while the log is on.
    pub(crate) buffer: Option<LogBuffer>,
    pub(super) frames: Vec<Frame>,
    segments: Segments,
    /// The number of the snapshot that this log began with. Recovery ignores frames of other epochs.
    pub(super) epoch: u64,
    /// The stored manifest refers to this epoch. Until then recovery would ignore the log, so no frame is written.
    pub(super) is_established: bool,
    /// The last effect in a frame.
    framed: u64,
    /// The last effect that the store has accepted.
    pub(super) written: u64,
    /// The last effect that would survive a crash.
    pub(super) durable: u64,
    /// The last effect that a caller wants to be durable without delay.
    pub(super) requested: u64,
    /// The last effect that the store contained when it was opened.
    pub(crate) recovered: u64,
    /// When the oldest effect that is not durable is due for a sync, or [`NEVER`].
    sync_at: i64,
    /// The store's error, until a frame has been written again.
    pub(super) failure: Option<String>,
    /// After a failure, neither the log nor a snapshot is written before this time.
    pub(super) retry_at: i64,
    /// The number of failed writes.
    pub(crate) failures: u64,
    /// The store of `maxstorage`.
    pub(super) disk: Option<Rc<Disk>>,
}

impl Default for LogWriter {
    fn default() -> Self {
        LogWriter {
            buffer: None,
            frames: Vec::new(),
            segments: Segments { current: 1, is_current_empty: true, stored: Vec::new(), bytes: 0 },
            epoch: 0,
            is_established: false,
            framed: 0,
            written: 0,
            durable: 0,
            requested: 0,
            recovered: 0,
            sync_at: NEVER,
            failure: None,
            retry_at: 0,
            failures: 0,
            disk: None,
        }
    }
}

impl LogWriter {
    /// Whether effects are logged.
    #[inline(always)]
    pub fn is_on(&self) -> bool {
        self.buffer.is_some()
    }

    /// The number of the last logged effect.
    #[inline(always)]
    pub fn last(&self) -> u64 {
        self.buffer.as_ref().map_or(self.framed, LogBuffer::last)
    }

    /// Whether the log is waiting for the snapshot that it begins with.
    #[inline(always)]
    pub(super) fn needs_snapshot(&self) -> bool {
        self.is_on() && !self.is_established
    }

    /// Whether frames are being stored, so that the log can take notes that are merely useful.
    pub(crate) fn is_working(&self) -> bool {
        self.is_on() && self.is_established && self.failure.is_none()
    }

    /// Whether the last write failed.
    #[inline(always)]
    pub(crate) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    /// Whether a caller waits for an effect that is not durable.
    #[inline(always)]
    pub(super) fn is_awaited(&self) -> bool {
        self.requested > self.durable
    }

    /// The bytes in the buffer.
    #[inline(always)]
    pub(crate) fn buffered(&self) -> usize {
        self.buffer.as_ref().map_or(0, LogBuffer::len)
    }

    /// Whether the buffer or a frame is waiting to be written.
    #[inline(always)]
    pub(super) fn has_unwritten(&self) -> bool {
        self.buffered() > 0 || !self.frames.is_empty()
    }

    /// The bytes that have not been sent to the store, in or outside the engine's memory.
    pub(crate) fn waiting_bytes(&self) -> usize {
        self.buffered() + self.frames.iter().map(|frame| frame.bytes.len()).sum::<usize>()
    }

    /// The engine's memory that the buffer and the waiting frames take.
    pub(super) fn heap_bytes(&self) -> usize {
        let frames: usize = self.frames.iter().map(|frame| frame.bytes.capacity()).sum();
        frames + self.buffer.as_ref().map_or(0, LogBuffer::capacity)
    }

    /// The size of the log in the store.
    #[inline]
    pub(super) fn stored_bytes(&self) -> u64 {
        self.segments.bytes
    }

    pub(super) fn stored_segments(&self) -> usize {
        self.segments.stored.len()
    }

    /// Continues after the log that recovery has read.
    pub(super) fn resume(&mut self, recovered: &mut Recovered, is_wanted: bool) {
        self.segments.current = recovered.segment;
        self.segments.stored = std::mem::take(&mut recovered.segments);
        self.segments.bytes = recovered.log_bytes;
        let last = recovered.sequence;
        (self.framed, self.recovered, self.written, self.durable, self.requested) = (last, last, last, last, 0);
        self.epoch = recovered.manifest.epoch;
        // A log that is off now cannot be continued later, because it will lack the writes in between.
        self.is_established = recovered.manifest.log && !recovered.needs_rewrite && is_wanted;
    }

    /// Turns the log on. The next effect has the number after `last`.
    pub(super) fn start(&mut self, last: u64, has_notes: bool) {
        self.framed = last;
        self.buffer.insert(LogBuffer::new(last).with_notes(has_notes)).disk = self.disk.clone();
    }

    /// Turns the log off. The caller has turned the buffer into a frame.
    pub(super) fn stop(&mut self) {
        if !self.is_established || self.has_failed() {
            // No manifest will refer to these frames, or the store rejects them and they would block later snapshots.
            self.frames.clear();
        }
        // A running snapshot may still refer to the old epoch, which must not establish the next log.
        (self.buffer, self.epoch, self.failure, self.is_established) = (None, 0, None, false);
        self.requested = self.requested.min(self.framed);
    }

    /// Starts over in an empty store.
    pub(super) fn reset(&mut self) {
        self.discard();
        self.segments.stored.clear();
        self.segments.bytes = 0;
        (self.written, self.durable, self.requested) = (self.framed, self.framed, 0);
        (self.is_established, self.failure, self.sync_at, self.retry_at) = (false, None, NEVER, 0);
    }

    /// Turns the buffer into a frame. It records the `memory` in use, and effect numbers reduced by `dropped`.
    pub(super) fn end_frame(&mut self, memory: usize, dropped: u64) {
        let Some(buffer) = self.buffer.as_mut() else { return };
        self.framed = buffer.last();
        if !buffer.is_empty() {
            let bytes = FrameBytes::Held(buffer.frame(self.epoch, memory, dropped));
            self.frames.push(Frame { bytes, last: buffer.last(), epoch: self.epoch });
        }
    }

    /// Frees all unwritten effects.
    pub(super) fn discard(&mut self) {
        self.end_frame(0, 0);
        self.frames.clear();
    }

    /// Discards all unwritten effects and counts them as written, so that later ones can follow. Returns the numbers
    /// before the first and of the last.
    pub(super) fn skip_unwritten(&mut self) -> (u64, u64) {
        self.discard();
        let (after, last) = (self.written, self.last());
        self.written = last;
        if self.durable == after {
            (self.durable, self.sync_at) = (last, NEVER);
        }
        (after, last)
    }

    /// Starts the sync interval for new effects, unless it is running. Returns whether the buffer should become a frame.
    #[inline(always)]
    pub(super) fn effects_added(&mut self, now: i64) -> bool {
        self.schedule_sync(now);
        self.buffered() >= FULL_BUFFER
    }

    #[inline(always)]
    fn schedule_sync(&mut self, now: i64) {
        if self.sync_at == NEVER {
            self.sync_at = now + SYNC_INTERVAL_MS;
        }
    }

    /// Starts a new segment for the effects after snapshot `number`, so that the earlier ones can be deleted once it is
    /// stored. Returns the segment's number.
    pub(super) fn begin_snapshot(&mut self, number: u64) -> u64 {
        self.segments.close(self.segments.current);
        if self.needs_snapshot() {
            self.epoch = number;
            self.frames.clear();
        }
        self.segments.current
    }

    /// Hands the segments before `first`, with a total of `bytes`, over for deletion.
    pub(super) fn release_before(&mut self, first: u64, bytes: u64, garbage: &mut Vec<String>) {
        for &(segment, parts) in self.segments.stored.iter().filter(|stored| stored.0 < first) {
            names(segment_name(segment), parts, garbage);
        }
        self.segments.stored.retain(|stored| stored.0 >= first);
        self.segments.bytes = self.segments.bytes.saturating_sub(bytes);
    }

    /// Records that the stored manifest refers to this log, and that its snapshot has the effects up to `covered`.
    pub(super) fn establish(&mut self, covered: u64) {
        (self.is_established, self.failure) = (true, None);
        self.written = self.written.max(covered);
        self.durable = self.durable.max(covered);
        if self.is_all_durable() {
            self.sync_at = NEVER;
        }
    }

    fn is_all_durable(&self) -> bool {
        self.durable >= self.last() && self.frames.is_empty()
    }

    /// Whether a frame or a sync is due.
    #[inline]
    pub(super) fn is_due(&self, settings: &Settings, store: &Store, now: i64) -> bool {
        if self.needs_snapshot() || now < self.retry_at {
            return false;
        }
        let needs_sync = self.is_awaited() || settings.fsync == Fsync::Always;
        let is_interval_over = now >= self.sync_at;
        // Where each frame is an object, the buffer collects the effects of a whole interval.
        let ends_frame = needs_sync || store.appends || settings.is_eager || is_interval_over;
        !self.frames.is_empty()
            || self.buffered() >= if ends_frame { 1 } else { FULL_BUFFER }
            || self.durable < self.written && (needs_sync || settings.fsync == Fsync::Everysec && is_interval_over)
    }

    /// When something becomes due without further effects.
    pub(super) fn next_due(&self, fsync: Fsync) -> Option<i64> {
        let has_interval = match fsync {
            Fsync::No => self.buffered() > 0,
            _ => (self.is_on() || self.durable < self.written) && self.sync_at != NEVER,
        };
        match !self.frames.is_empty() && self.is_established {
            true => Some(self.retry_at),
            false => has_interval.then(|| self.sync_at.max(self.retry_at)),
        }
    }

    /// Ends the pause after a failed write, because the store has room again.
    pub(crate) fn retry_now(&mut self) {
        (self.failure, self.retry_at) = (None, 0);
    }

    /// Makes deadlines earlier if the clock was set back.
    pub(super) fn limit_deadlines(&mut self, now: i64) {
        if self.sync_at != NEVER {
            self.sync_at = self.sync_at.min(now + SYNC_INTERVAL_MS);
        }
        self.retry_at = self.retry_at.min(now + RETRY_MS);
    }

    /// Whether the previous segment must be synced before a new one begins. Otherwise a crash could leave a hole.
    pub(super) fn must_sync_first(&self, store: Store) -> bool {
        store.appends && self.segments.is_current_empty && self.durable < self.written
    }

    /// Takes the oldest frame for writing. Returns `None` if a sync is needed instead. With `joins_tail`, a short last
    /// part of the frame shares an object with the one before.
    pub(super) fn take_frame(&mut self, store: Store, fsync: Fsync, joins_tail: bool, now: i64) -> Option<FrameWrite> {
        if self.frames.is_empty() || self.must_sync_first(store) {
            return None;
        }
        let frame = self.frames.remove(0);
        let covers_interval = !store.appends && fsync == Fsync::Everysec;
        let durable = fsync == Fsync::Always || self.is_awaited() || covers_interval;
        let parts = match frame.bytes.len() {
            _ if store.appends => 1,
            bytes if joins_tail && store.object >= 2 * LOG_PART => (bytes / LOG_PART).max(1),
            bytes => bytes.div_ceil(store.object.min(LOG_PART)),
        };
        let segment = self.segments.current;
        if !store.appends {
            self.segments.current += 1;
        }
        if !durable {
            self.schedule_sync(now);
        }
        Some(FrameWrite { frame, sent: 0, segment, parts: parts as u32, durable })
    }

    /// Records that the store has accepted a frame.
    pub(super) fn frame_stored(&mut self, write: &FrameWrite, now: i64) {
        let FrameWrite { frame, segment, parts, durable, .. } = write;
        self.segments.is_current_empty = self.segments.current != *segment;
        self.segments.bytes += frame.bytes.len() as u64;
        if self.segments.stored.last().map(|stored| stored.0) != Some(*segment) {
            self.segments.stored.push((*segment, *parts));
        }
        (self.written, self.failure) = (frame.last, None);
        // A frame with only notes has nothing to sync.
        if *durable || self.durable >= frame.last {
            self.synced(frame.last, now);
        }
    }

    /// Records that the effects up to `last` are durable.
    pub(super) fn synced(&mut self, last: u64, now: i64) {
        self.durable = last;
        self.sync_at = if self.is_all_durable() { NEVER } else { now + SYNC_INTERVAL_MS };
    }

    /// Queues a frame again after a failed write. Returns whether the log must start over with a snapshot.
    pub(super) fn frame_failed(&mut self, write: FrameWrite, error: String, now: i64) -> bool {
        let has_lost_sync = write.durable && self.written > self.durable;
        self.is_established &= !has_lost_sync;
        // The segment may now end in a torn frame, so the retry goes to a new one.
        self.segments.stored.push((write.segment, write.parts));
        self.segments.close(write.segment);
        // If the log has started over since, its snapshot contains the frame's effects.
        if write.frame.epoch >= self.epoch {
            self.frames.insert(0, write.frame);
        }
        self.fail(error, now);
        has_lost_sync
    }

    /// Records a failed sync. Returns whether the log must start over with a snapshot, as it must while it is on: the
    /// unsynced frames may be lost, and are no longer in memory.
    pub(super) fn sync_failed(&mut self, error: String, now: i64) -> bool {
        self.is_established = false;
        self.fail(error, now);
        self.is_on()
    }

    fn fail(&mut self, error: String, now: i64) {
        if self.is_on() {
            (self.failure, self.retry_at) = (Some(error), now + RETRY_MS);
            self.failures += 1;
        } else {
            // The remains of a log that was turned off must not block snapshots.
            self.frames.clear();
            self.written = self.durable;
        }
    }

    /// Drops a frame that exceeded the quota. Objects that consist only of this frame are handed over for deletion.
    pub(super) fn drop_frame(&mut self, write: FrameWrite, appends: bool, garbage: &mut Vec<String>) {
        match appends {
            true => self.segments.stored.push((write.segment, write.parts)),
            false => names(segment_name(write.segment), write.parts, garbage),
        }
        self.segments.close(write.segment);
    }
}

impl Relocate for LogWriter {
    fn relocate(&mut self, mover: &mut Mover) {
        self.frames.iter_mut().for_each(|frame| frame.bytes.relocate(mover));
        self.buffer.iter_mut().for_each(|buffer| buffer.relocate(mover));
        mover.vector(&mut self.frames);
        mover.vector(&mut self.segments.stored);
    }
}
