//! Decides what the host writes to the store next and when, and applies the result of each write.
//!
//! The order is: recovery from a full browser quota, the log, the running snapshot, and then the deletion of obsolete
//! objects. Effects (the commands in the log) are written as follows, or at once if a caller waits for them or they
//! take much memory:
//!
//! | `appendfsync` | A store that appends | Any other store |
//! | --- | --- | --- |
//! | `always` | Written and synced before the reply | The same |
//! | `everysec` | Written by the end of the host's task, and synced within a second | Written and synced within a second |
//! | `no` | Written by the end of the host's task | Written within a second |
//!
//! After a failed write, the frame is retried in a second, and write commands get MISCONF until that succeeds.

use super::history::Failure;
use super::log_writer::LARGE_BUFFER;
use super::queue::Step;
use super::{Fsync, LOG_PART, Persistence, Reason};
use crate::keyspace::{Keyspace, STORES_VALUES};
use crate::persist::{Action, Operation, Replies, Store, Write};

/// The most objects of a snapshot that the store may be flushing in the background when the next ones are written.
const MAX_FLUSHING: u32 = 3;

impl Persistence {
    /// What the host must do next. With `is_replying`, it is about to send replies to connections.
    pub fn action(&self, now: i64, is_replying: bool) -> Action {
        let Some(store) = &self.store else { return Action::None };
        if store.synchronous && self.is_waking() {
            return Action::Flush;
        }
        if STORES_VALUES && self.awaits_space || self.must_resume_log() {
            return Action::WriteNow;
        }
        if !self.has_write(now) {
            return if self.needs_ticks() { Action::Tick } else { Action::None };
        }
        let is_promised = self.replies() != Replies::Free;
        // A synchronous store is written before any reply is sent, so that a killed process has stored what it acknowledged.
        let is_due_first =
            if is_replying { is_promised || store.synchronous } else { is_promised && !store.holds_output };
        if is_due_first || self.is_urgent() {
            Action::WriteNow
        } else if is_promised {
            Action::HoldAndWriteSoon
        } else {
            Action::WriteSoon
        }
    }

    /// Whether the host must check for a failed or stalled write after a command, even if there is no action.
    pub fn needs_checking(&self) -> bool {
        self.replies() != Replies::Free || self.is_urgent() || self.is_waking() || self.log.has_failed()
    }

    /// Whether a write is due, or a read that must precede one.
    #[inline(always)]
    fn has_write(&self, now: i64) -> bool {
        self.queue.has_more()
            || self.needs_driving()
            || self.queue.is_idle()
                && (self.is_log_due(now)
                    || self.is_snapshot_due(now)
                    || self.garbage.is_due()
                    || self.needs_read()
                    || self.is_quota_due(now))
    }

    /// Whether there is work that advances with each tick.
    pub fn needs_ticks(&self) -> bool {
        self.snapshots.is_pending() || self.garbage.is_deletable()
    }

    /// Whether a caller is waiting for the store.
    #[inline(always)]
    fn is_awaited(&self) -> bool {
        self.snapshots.is_awaited || self.log.is_awaited() || self.is_driven()
    }

    /// Whether writes must not wait for the end of the host's task, because a caller waits or the log takes much memory.
    #[inline(always)]
    fn is_urgent(&self) -> bool {
        self.is_awaited() || self.log.buffered() >= LARGE_BUFFER || !self.log.frames.is_empty()
    }

    fn is_log_due(&self, now: i64) -> bool {
        self.store.as_ref().is_some_and(|store| self.log.is_due(&self.settings, store, now)) && !self.is_log_paused()
    }

    fn is_snapshot_due(&self, now: i64) -> bool {
        self.snapshots.has_write(self.is_driven()) && now >= self.log.retry_at && !self.needs_read()
    }

    /// The next write, if one is due. The host must report its result with [`Persistence::wrote`] before it asks again.
    ///
    /// `flushing` is the number of objects that the store is still flushing on another thread. Unless a caller is
    /// waiting, no write is returned that would block the thread until they are done.
    pub fn next_write(&mut self, now: i64, flushing: u32) -> Option<Write> {
        let store = self.store?;
        if !self.queue.is_idle() {
            return self.queue.next_write(store);
        }
        if self.must_resume_log() {
            self.log.retry_at = now;
        }
        let (step, write) = self.next_step(store, now, if self.is_awaited() { 0 } else { flushing })?;
        Some(self.queue.begin(step, write, store))
    }

    fn next_step(&mut self, store: Store, now: i64, flushing: u32) -> Option<(Step, Write)> {
        if let Some(next) = self.next_for_quota(store, now) {
            return Some(next);
        }
        let is_snapshot_due = self.is_snapshot_due(now);
        if is_snapshot_due && self.snapshots.lacks_manifest && !store.eventual {
            let (name, bytes) = self.snapshots.manifest.write(usize::MAX)?.remove(0);
            return Some((Step::EmptyManifest, Write::single(Operation::Put, name, bytes, true)));
        }
        // On an asynchronous store, constant commands would always have log data waiting, so the log takes turns.
        let others_wait = flushing == 0 && (is_snapshot_due || self.garbage.is_due());
        let yields = self.queue.log_had_turn && !store.synchronous && others_wait && !self.has_frame_before_snapshot();
        self.queue.log_had_turn = !yields && self.is_log_due(now);
        if self.queue.log_had_turn {
            return (self.log.has_unwritten() || flushing == 0).then(|| self.next_for_log(store, now));
        }
        if is_snapshot_due {
            if self.log.must_sync_first(store) {
                // Later, this sync would also have to wait for the snapshot's chunks.
                return Some(self.log_sync());
            }
            let max_flushing = if self.snapshots.objects.is_empty() { 0 } else { MAX_FLUSHING };
            return if flushing > max_flushing { None } else { self.snapshots.next_write(store, &mut self.garbage) };
        }
        if flushing > 0 {
            return None;
        }
        Some((Step::Deletions, self.garbage.next_write()?))
    }

    /// Whether a frame from before the running snapshot is waiting. It must not be written after that snapshot's manifest.
    fn has_frame_before_snapshot(&self) -> bool {
        let covered = self.snapshots.plan().map_or(0, |plan| plan.manifest.sequence + self.quota.dropped);
        self.log.frames.first().is_some_and(|frame| frame.last <= covered)
    }

    fn next_for_log(&mut self, store: Store, now: i64) -> (Step, Write) {
        if self.log.frames.is_empty() && self.log.buffered() > 0 {
            self.end_frame();
        }
        // Chromium frees the space of a value below LOG_PART only much later, so a store with a quota gets no short parts.
        let Some(mut frame) = self.log.take_frame(store, self.settings.fsync, self.quota.is_enabled, now) else {
            return self.log_sync();
        };
        let write = frame.next_write(store);
        (Step::Frame(frame), write)
    }

    fn log_sync(&self) -> (Step, Write) {
        (Step::LogSync(self.log.written), Write::sync())
    }

    /// A bound on the bytes that the next write copies from the log when memory is short.
    pub(crate) fn next_log_part(&self) -> usize {
        let bytes = match self.queue.frame() {
            Some(write) => write.unsent(),
            None => self.log.frames.first().map_or(self.log.buffered(), |frame| frame.bytes.len()),
        };
        bytes.min(if self.quota.is_enabled { 2 * LOG_PART } else { LOG_PART })
    }

    /// Applies the result of the last write. Returns whether that may have ended a caller's wait.
    pub fn wrote(&mut self, space: &mut Keyspace, result: Result<(), String>) -> bool {
        if result.is_ok() && self.queue.has_more() {
            return false;
        }
        let Some(step) = self.queue.end() else { return false };
        match result {
            Ok(()) => self.step_succeeded(space, step),
            Err(error) => self.step_failed(space, step, error),
        }
    }

    fn step_succeeded(&mut self, space: &mut Keyspace, step: Step) -> bool {
        match step {
            Step::Frame(write) => {
                self.log.frame_stored(&write, space.now());
                self.note_logged();
                self.keep_up_with(write.frame.bytes.len());
                return write.durable;
            }
            Step::LogSync(last) => self.log.synced(last, space.now()),
            Step::EmptyManifest => self.snapshots.lacks_manifest = false,
            Step::ChunkSync => self.snapshots.chunks_synced(),
            Step::Manifest => self.commit_snapshot(space),
            Step::Reserve => self.quota.end_reserve(true, self.stored_bytes()),
            Step::Chunks(_) | Step::Deletions => {}
        }
        matches!(step, Step::LogSync(_) | Step::Manifest | Step::Reserve)
    }

    fn step_failed(&mut self, space: &mut Keyspace, step: Step, error: String) -> bool {
        let mut restarts_log = false;
        self.postponement.has_log &= !matches!(step, Step::Frame(_) | Step::LogSync(_));
        match step {
            Step::Frame(write) => restarts_log = self.log.frame_failed(write, error, space.now()),
            Step::LogSync(_) => restarts_log = self.log.sync_failed(error, space.now()),
            Step::Chunks(number) if self.snapshots.running_number() != Some(number) => return false,
            Step::EmptyManifest | Step::Chunks(_) | Step::ChunkSync => {
                self.fail_snapshot(space, Failure::Store(error), false)
            }
            Step::Manifest => {
                self.doubt_log();
                self.fail_snapshot(space, Failure::Store(error), true);
            }
            Step::Deletions => {
                self.doubt_log();
                self.erasure.fail(error);
                return false;
            }
            Step::Reserve => self.quota.end_reserve(false, self.stored_bytes()),
        }
        if restarts_log {
            self.snapshots.queued = Some(Reason::Rewrite);
        }
        true
    }

    /// Whether replies may be sent.
    #[inline]
    pub fn replies(&self) -> Replies {
        if self.settings.fsync != Fsync::Always {
            return Replies::Free;
        }
        match self.holds() {
            true if self.log.has_failed() => Replies::Failing,
            true => Replies::Held,
            false if self.quota.lacks_writes() => Replies::Failing,
            false => Replies::Free,
        }
    }
}
