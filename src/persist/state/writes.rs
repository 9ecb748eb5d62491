//! The next write, and what became of the last: the log first, then the snapshot that runs, then what is not needed any
//! more.

use super::{Fsync, Operation, Persistence, Phase, Reason, Step, Store, Write, FLUSHING, LOG_PART, QUEUED, RETRY};
use crate::keyspace::Keyspace;
use crate::memory::is_room_for;
use crate::persist::manifest::part_name;
use crate::persist::{LOGS, MANIFEST};

impl Persistence {
    /// The next thing to write, if something is due; [`Persistence::wrote`] says how it went. What is more than the store
    /// takes at once comes in several. `flushing` objects of a snapshot are still on their way to the disk, beside this
    /// thread: while nobody waits for the snapshot, nothing is asked of the store that would have to wait for them.
    pub fn next(&mut self, now: i64, flushing: u32) -> Option<Write> {
        let store = self.store?;
        let mut rest = match self.rest.take() {
            Some(rest) => rest,
            None if self.has_rest() => self.next_of_frame(store),
            None if self.step.is_some() => return None,
            None => self.next_whole(store, now, flushing)?,
        };
        let mut bytes = 0;
        let fits = rest.operations.iter().take(store.operations.max(1)).take_while(|(_, name, content)| {
            bytes += name.len() + content.len();
            bytes <= store.bytes
        });
        let count = fits.count().max(1);
        if count >= rest.operations.len() {
            return Some(rest);
        }
        let left = rest.operations.split_off(count);
        self.rest = Some(Write { operations: left, durable: rest.durable });
        Some(Write { durable: false, ..rest })
    }

    /// Whether the write under way has operations that were not handed to the store yet.
    #[inline]
    pub(super) fn has_rest(&self) -> bool {
        self.rest.is_some() || matches!(&self.step, Some(Step::Log { frame, sent, .. }) if *sent < frame.bytes.len())
    }

    /// A bound on the bytes that the next write copies from the log when memory is short.
    pub(crate) fn next_log_part(&self) -> usize {
        let bytes = match &self.step {
            Some(Step::Log { frame, sent, .. }) => frame.bytes.len() - sent,
            _ => self.frames.first().map_or(self.pending_log(), |frame| frame.bytes.len()),
        };
        bytes.min(if self.quota.is_enabled { 2 * LOG_PART } else { LOG_PART })
    }

    fn next_whole(&mut self, store: Store, now: i64, flushing: u32) -> Option<Write> {
        let flushing = if self.is_hurried() { 0 } else { flushing };
        if let Some(write) = self.next_for_quota(store, now) {
            return Some(write);
        }
        if self.bare && !store.eventual && self.snapshot_is_due(now) {
            let (name, bytes) = self.manifest.write(usize::MAX)?.remove(0);
            self.step = Some(Step::First);
            return Some(Write { operations: vec![(Operation::Put, name, bytes)], durable: true });
        }
        // On an asynchronous store, constant writes would always have log data waiting, so the log takes turns.
        // Frames from before the snapshot must not be written after its manifest.
        let covered = self.plan.as_ref().map_or(0, |(plan, _, _)| plan.manifest.sequence + self.quota.dropped);
        let others_wait = || {
            self.frames.first().is_none_or(|frame| frame.last > covered)
                && flushing == 0
                && (self.snapshot_is_due(now) || self.deletions > 0)
        };
        let yields = self.log_had_turn && !store.synchronous && others_wait();
        self.log_had_turn = !yields && self.log_is_due(now);
        if self.log_had_turn {
            let only_sync = self.frames.is_empty() && self.pending_log() == 0;
            return (!only_sync || flushing == 0).then(|| self.next_log(store, now));
        }
        let most = if self.chunks.is_empty() { 0 } else { FLUSHING };
        if self.snapshot_is_due(now) {
            if self.is_behind(store) {
                // The log would have to wait for it when the first chunks are on their way.
                return Some(self.sync_log());
            }
            return (flushing <= most).then(|| self.next_of_snapshot(store));
        }
        let mut write = Write::default();
        let most = if flushing > 0 { 0 } else { self.deletions };
        while write.operations.len() < most {
            let Some(name) = self.deletes.pop() else { break };
            write.operations.push((Operation::Delete, name, Vec::new()));
        }
        self.deletions -= write.operations.len();
        self.step = (!write.operations.is_empty()).then_some(Step::Deletes);
        self.step.is_some().then_some(write)
    }

    /// Before a segment begins the one before is to be durable: else a crash could leave a hole between them.
    fn is_behind(&self, store: Store) -> bool {
        store.appends && self.fresh && self.durable < self.written
    }

    fn sync_log(&mut self) -> Write {
        self.step = Some(Step::Sync { last: self.written });
        Write { operations: Vec::new(), durable: true }
    }

    fn next_log(&mut self, store: Store, now: i64) -> Write {
        if self.frames.is_empty() && self.pending_log() > 0 {
            self.push_frame();
        }
        if self.frames.is_empty() || self.is_behind(store) {
            return self.sync_log();
        }
        let frame = self.frames.remove(0);
        let gathers = !store.appends && self.fsync == Fsync::Everysec;
        let durable = self.fsync == Fsync::Always || self.asked > self.durable || gathers;
        let parts = if store.appends { 1 } else { self.log_parts(frame.bytes.len(), store) };
        let segment = self.segment;
        if !store.appends {
            self.segment += 1;
        }
        if !durable && self.sync_at == i64::MAX {
            self.sync_at = now + 1000;
        }
        self.step = Some(Step::Log { frame, sent: 0, parts, segment, durable });
        self.next_of_frame(store)
    }

    /// Copies the next bytes of the frame that is being written. The frame itself stays, in case the write fails.
    fn next_of_frame(&mut self, store: Store) -> Write {
        let Some(Step::Log { frame, sent, parts, segment, durable }) = &mut self.step else { return Write::default() };
        let rest = *sent..frame.bytes.len();
        let most = if is_room_for(2 * rest.len().min(QUEUED)) { QUEUED } else { LOG_PART };
        let size = store.object.min(if store.appends { most } else { LOG_PART });
        let (name, mut operations) = (format!("{LOGS}{segment:012}"), Vec::new());
        for start in rest.step_by(size).take(most / size) {
            let operation = if store.appends { Operation::Append } else { Operation::Put };
            let name = if *parts == 1 { name.clone() } else { part_name(&name, (*sent / size) as u32) };
            let is_last = !store.appends && start / size + 1 == *parts as usize;
            *sent = if is_last { frame.bytes.len() } else { frame.bytes.len().min(start + size) };
            operations.push((operation, name, frame.bytes.copy(start..*sent)));
            if is_last {
                break;
            }
        }
        Write { operations, durable: *durable && *sent == frame.bytes.len() }
    }

    fn next_of_snapshot(&mut self, store: Store) -> Write {
        let mut write = Write::default();
        let mut bytes = 0;
        while bytes < QUEUED.min(store.bytes) && !self.chunks.is_empty() {
            let (name, content) = self.chunks.remove(0);
            bytes += name.len() + content.len();
            write.operations.push((Operation::Put, name, content));
        }
        if !write.operations.is_empty() {
            self.allowance = self.allowance.saturating_sub(bytes);
            self.step = Some(Step::Chunks(self.number));
            return write;
        }
        let Some((plan, _, phase)) = &mut self.plan else { return write };
        write.durable = true;
        if *phase == Phase::Settling {
            self.step = Some(Step::Settle);
            if store.eventual {
                // The request that saves ends with its answer, and what it has not done by then is never done.
                let gone = self.deletes.drain(..).map(|name| (Operation::Delete, name, Vec::new()));
                write.operations.extend(gone);
            }
            return write;
        }
        // Before this object nothing has happened.
        write.operations.push((Operation::Put, MANIFEST.into(), std::mem::take(&mut plan.root)));
        self.step = Some(Step::Manifest);
        write
    }

    /// Says how the write under way went; true when somebody may have waited for it.
    pub fn wrote(&mut self, space: &mut Keyspace, result: Result<(), String>) -> bool {
        if result.is_err() {
            self.rest = None;
        } else if self.has_rest() {
            return false;
        }
        let Some(step) = self.step.take() else { return false };
        match result {
            Ok(()) => self.succeeded(space, step),
            Err(text) => self.failed(space, step, text),
        }
    }

    fn succeeded(&mut self, space: &mut Keyspace, step: Step) -> bool {
        match step {
            Step::Log { frame, parts, segment, durable, .. } => {
                self.fresh = self.segment != segment;
                self.log_bytes += frame.bytes.len() as u64;
                self.keep_up_with(frame.bytes.len());
                self.written = frame.last;
                self.log_failure = None;
                if self.segments.last().map(|held| held.0) != Some(segment) {
                    self.segments.push((segment, parts));
                }
                // A frame with only notes has nothing to wait for.
                if durable || self.durable >= frame.last {
                    self.is_durable_up_to(frame.last, space.now());
                }
                durable
            }
            Step::Sync { last } => {
                self.is_durable_up_to(last, space.now());
                true
            }
            Step::First => {
                self.bare = false;
                false
            }
            Step::Settle => {
                if let Some((_, _, phase)) = &mut self.plan {
                    *phase = Phase::Naming;
                }
                false
            }
            Step::Manifest => {
                self.finish(space);
                true
            }
            Step::Reserve => {
                self.end_reserve(true);
                true
            }
            Step::Chunks(_) | Step::Deletes => false,
        }
    }

    fn is_durable_up_to(&mut self, last: u64, now: i64) {
        self.durable = last;
        let all = self.durable >= self.sequence() && self.frames.is_empty();
        self.sync_at = if all { i64::MAX } else { now + 1000 };
    }

    fn failed(&mut self, space: &mut Keyspace, step: Step, text: String) -> bool {
        let now = space.now();
        match step {
            Step::Log { frame, segment, parts, durable, .. } => {
                if durable && self.written > self.durable {
                    self.established = false;
                    self.again = Some(Reason::Rewrite);
                }
                // What was appended may be torn: the next try goes to a segment of its own.
                self.segments.push((segment, parts));
                self.segment = self.segment.max(segment + 1);
                self.fresh = true;
                if self.log.is_none() {
                    return self.leave_log();
                }
                // A log that has begun anew since has a snapshot with what is in it.
                if frame.epoch >= self.epoch {
                    self.frames.insert(0, frame);
                }
                self.log_fails(now, text)
            }
            Step::Sync { .. } if self.log.is_none() => self.leave_log(),
            Step::Sync { .. } => {
                // Nobody knows what of it is durable, and it is not kept here: another log takes its place, which begins
                // with a snapshot.
                self.established = false;
                self.again = Some(Reason::Rewrite);
                self.log_fails(now, text)
            }
            // Of a snapshot that was given up meanwhile.
            Step::Chunks(number) if self.running_number() != Some(number) => false,
            Step::First | Step::Settle | Step::Chunks(_) | Step::Manifest => {
                let manifest_may_stand = matches!(step, Step::Manifest);
                if manifest_may_stand {
                    self.doubt_log();
                }
                self.snapshot_failure = Some(text);
                self.abandon(space, manifest_may_stand);
                true
            }
            Step::Deletes => {
                self.doubt_log();
                self.erasure.fail(text);
                false
            }
            Step::Reserve => {
                self.end_reserve(false);
                true
            }
        }
    }

    /// What is left of a log that was turned off, and cannot be written: a snapshot must not wait for it.
    fn leave_log(&mut self) -> bool {
        self.frames.clear();
        self.written = self.durable;
        true
    }

    fn log_fails(&mut self, now: i64, text: String) -> bool {
        self.retry_at = now + RETRY;
        self.delayed_syncs += 1;
        self.log_failure = Some(text);
        true
    }
}
