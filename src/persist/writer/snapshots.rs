//! Begins, cancels and commits snapshots, and updates the log and the list of obsolete objects accordingly. A snapshot
//! begins on request, at a save point, when the log is turned on, or when the log has grown too large.
//!
//! It is committed once its manifest, the object that lists its contents, is durable. Only then may the log and the
//! older objects that it replaces be deleted. `snapshotter.rs` holds the state of the running snapshot.

use super::history::Failure;
use super::queue::Step;
use super::snapshotter::{LARGE_SLICE, Phase, Running};
use super::{Dormancy, Persistence, RETRY_MS, Reason};
use crate::keyspace::{Cut, Keyspace};
use crate::memory::largest_stored;
use crate::persist::manifest::Manifest;
use crate::persist::on_demand::Patches;
use crate::persist::snapshot::{Layout, Plan};

/// The target size of a chunk, in general and in stores that charge for every object.
pub(in crate::persist) const CHUNK: usize = 256 << 10;
const LARGE_CHUNK: usize = 2 << 20;

/// The most bytes of one part of a chunk, in general and in stores that charge for every object.
const PART: usize = 1 << 20;
const LARGE_PART: usize = LARGE_CHUNK + LARGE_CHUNK / 4;

/// The pause after a failed save before a save point applies again.
const SAVE_RETRY_MS: i64 = 5000;

/// In a store that cannot append, a log with this many frames is rewritten whatever its size.
const MAX_LOG_OBJECTS: usize = 1000;

impl Persistence {
    /// Encodes a slice of the running snapshot, or begins one that is due. `commands` is the number of commands so far.
    pub fn tick(&mut self, space: &mut Keyspace, commands: u64) {
        let Some(store) = self.store else { return };
        self.update_erasure(space);
        let now = space.now();
        // If the clock was set back, nothing may wait for it to catch up.
        self.log.limit_deadlines(now);
        self.history.last_save = self.history.last_save.min(now);
        self.history.last_try = self.history.last_try.min(now);
        self.garbage.allow_for_tick(store);
        if let Some(bytes) = self.snapshots.slice_for_tick(now, commands) {
            self.encode_slice(space, bytes);
        } else if !self.snapshots.is_running() {
            let queued = self.snapshots.queued.take();
            let first = self.is_waking().then_some(Reason::Rewrite);
            if let Some(reason) = queued.or(first).or_else(|| self.due_snapshot(now)) {
                self.begin_snapshot_as(space, reason, queued.is_none());
            }
        }
    }

    /// When the next tick or write is due, in milliseconds since 1970.
    pub fn next_tick(&self, now: i64) -> Option<i64> {
        self.store?;
        if self.needs_ticks() || self.is_waking() {
            return Some(now + 1);
        }
        let rewrite = self.needs_rewrite().then_some(self.history.last_try + RETRY_MS);
        let snapshot = || [rewrite, self.next_save(), self.idle_checkpoint()].into_iter().flatten().min();
        let log = self.log.next_due(self.settings.fsync).filter(|_| !self.postponement.has_log);
        let deadlines = [log, self.next_attempt().or_else(|| self.after_postponement(snapshot()?))];
        deadlines.into_iter().flatten().min().map(|at| at.max(now + 1))
    }

    /// The kind of automatic snapshot that is due.
    pub(super) fn due_snapshot(&self, now: i64) -> Option<Reason> {
        if self.quota.is_full() || self.after_postponement(now) != Some(now) {
            return None;
        }
        let is_idle = self.idle_checkpoint().is_some_and(|at| now >= at);
        if is_idle || now >= self.history.last_try + RETRY_MS && self.needs_rewrite() {
            return Some(Reason::Rewrite);
        }
        self.next_save().is_some_and(|at| now >= at).then_some(Reason::Save)
    }

    /// Whether the log lacks the snapshot that it begins with, or has grown too large.
    fn needs_rewrite(&self) -> bool {
        let Some(store) = self.store.filter(|_| self.log.is_on()) else { return false };
        !self.log.is_established && self.dormancy == Dormancy::Awake
            || self.log_exceeds(1)
            || !store.appends && self.log.stored_segments() >= MAX_LOG_OBJECTS
    }

    /// When a save point is reached without further changes.
    fn next_save(&self) -> Option<i64> {
        // Checkpoints are frequent enough. A save point would only cost a wake-up and rows.
        if self.on_demand.is_some() && self.log.is_on() {
            return None;
        }
        let history = &self.history;
        let reached = self.settings.save_points.iter().filter(|point| self.changes >= point.1 as u64);
        let at = reached.map(|point| history.last_save + point.0.saturating_mul(1000)).min()?;
        let at = at.max(self.shared.next_save);
        Some(if history.saves.failed { at.max(history.last_try + SAVE_RETRY_MS) } else { at })
    }

    /// Begins a snapshot of the present moment. Returns false if one is running already.
    pub(crate) fn begin_snapshot(&mut self, space: &mut Keyspace, reason: Reason) -> bool {
        self.begin_snapshot_as(space, reason, false)
    }

    /// Begins a snapshot. A checkpoint may keep chunks that have changed, if the database loads on demand.
    pub(super) fn begin_snapshot_as(&mut self, space: &mut Keyspace, reason: Reason, is_checkpoint: bool) -> bool {
        let Some(store) = self.store.filter(|_| !self.snapshots.is_running()) else { return false };
        self.end_frame();
        self.snapshots.number += 1;
        let keeps_patches = self.on_demand.as_ref().is_some_and(|state| is_checkpoint || state.unloaded_size() > 0);
        if space.stored.is_active() && !keeps_patches {
            space.begin_sweep(self.snapshots.number);
        }
        let (log, log_from) = (self.log.is_on(), self.log.begin_snapshot(self.snapshots.number));
        space.stored.note_persisted();
        let next = Manifest {
            snapshot: self.snapshots.number,
            at: space.now(),
            sequence: self.log.last() - self.quota.dropped,
            log,
            epoch: self.log.epoch,
            log_from,
            memory: Some(self.memory_used().unwrap_or(0) as u64),
            libraries: space.libraries.clone(),
            position: self.position.take().filter(|_| !log),
            policy: space.policy_state(),
            largest_stored: space.stored.ledger().map_or(0, |_| u32::try_from(largest_stored()).unwrap_or(u32::MAX)),
            ledger: space.stored.ledger(),
            page_tables: space.encode_page_tables(),
            ..Manifest::default()
        };
        let snapshots = &mut self.snapshots;
        let (target, part) = if store.eventual { (LARGE_CHUNK, LARGE_PART) } else { (CHUNK, PART) };
        // Another writer may delete the previous snapshot's chunks, so none is reused, and the new ones get random names.
        let nothing = Manifest::default();
        let last = if store.eventual { &nothing } else { &snapshots.manifest };
        let first = if store.eventual { space.rng.next_u64() as u32 } else { 0 };
        snapshots.pace.review_urgent(space);
        let is_checkpoint = is_checkpoint && log && self.log.is_established;
        let fates = self.on_demand.as_mut().map(|state| state.begin_snapshot(is_checkpoint, space));
        let target = self.on_demand.as_ref().map_or(target, |state| state.chunk_size);
        let (part, urgent) = (part.min(store.object), &snapshots.pace.urgent);
        let mut plan = Plan::new(space, last, next, Layout { target, part, first, urgent, fates: fates.as_deref() });
        plan.patches = self.on_demand.as_ref().map(|state| state.carry(&mut plan.manifest, store.object));
        (plan.changes, plan.log_bytes) = (self.changes, self.log.stored_bytes());
        if store.synchronous {
            space.tracker.limit_copies(Cut::SNAPSHOT, snapshots.pace.copy_limit());
        }
        snapshots.running = Some(Running { plan, reason, phase: Phase::Encoding });
        (self.shared.has_read_manifest, self.history.last_try) = (false, space.now());
        self.dormancy = Dormancy::Awake;
        self.erasure.begin_snapshot(space);
        true
    }

    /// Speeds up the running snapshot for a caller that waits. With `at_once`, it needs no more ticks.
    pub(crate) fn expedite_snapshot(&mut self, space: &mut Keyspace, at_once: bool) {
        (self.snapshots.is_awaited, self.snapshots.pace.at_once) = (true, at_once);
        self.encode_slice(space, LARGE_SLICE);
    }

    /// Cancels the running snapshot so that a newer one can begin. Returns false if it is about to be committed.
    pub(crate) fn try_cancel_snapshot(&mut self, space: &mut Keyspace) -> bool {
        let is_committing = matches!(self.queue.step(), Some(Step::ChunkSync | Step::Manifest));
        if !is_committing {
            self.cancel_snapshot(space);
        }
        !is_committing
    }

    pub(super) fn cancel_snapshot(&mut self, space: &mut Keyspace) -> Option<Running> {
        let running = self.snapshots.cancel(space, &mut self.garbage)?;
        space.stored.end_snapshot(running.plan.manifest.snapshot, false);
        if let Some(state) = self.on_demand.as_mut() {
            state.abandon_snapshot();
        }
        Some(running)
    }

    /// Ends the running snapshot with a failure. `may_be_committed` means that the write of its manifest has failed.
    pub(super) fn fail_snapshot(&mut self, space: &mut Keyspace, failure: Failure, may_be_committed: bool) {
        self.history.failure = Some(failure);
        let garbage = self.garbage.names.len();
        let Some(Running { plan, reason, .. }) = self.cancel_snapshot(space) else { return };
        if may_be_committed {
            // The store may have either manifest, so the objects of both must stay.
            self.garbage.names.truncate(garbage);
        }
        self.history.record(reason, plan.copied, space.now_us() - plan.begun_us);
    }

    /// Ends the running snapshot once its manifest is durable. Only now may the objects that it replaces be deleted:
    /// until then, a crash would have left the old manifest, which refers to them.
    pub(super) fn commit_snapshot(&mut self, space: &mut Keyspace) {
        let Some(Running { plan, reason, .. }) = self.snapshots.complete() else { return };
        let garbage = &mut self.garbage.names;
        Patches::of(&self.snapshots.manifest).names(garbage);
        plan.replaced.iter().for_each(|chunk| chunk.names(garbage));
        self.log.release_before(plan.manifest.log_from, plan.log_bytes, garbage);
        self.garbage.is_referenced = false;
        if let Some(state) = self.on_demand.as_mut() {
            state.finish_snapshot(&plan.manifest);
        }
        let covered = plan.manifest.sequence + self.quota.dropped;
        let begins_log = plan.manifest.log && self.log.is_on() && plan.manifest.epoch == self.log.epoch;
        space.stored.end_snapshot(plan.manifest.snapshot, true);
        self.snapshots.set_manifest(plan.manifest);
        self.erasure.finish_snapshot();
        self.snapshot_fits(covered);
        if begins_log && self.log.needs_snapshot() {
            self.note_logged();
        }
        if begins_log {
            self.log.establish(covered);
        }
        self.changes = self.changes.saturating_sub(plan.changes);
        self.postponement.finish_snapshot(plan.changes);
        let now = space.now_us();
        (self.history.failure, self.history.last_save) = (None, now.div_euclid(1000));
        self.history.record(reason, plan.copied, now - plan.begun_us);
    }
}
