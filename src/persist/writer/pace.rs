//! Makes sure that snapshots finish under load. A snapshot is normally encoded one slice per timer tick. This file
//! encodes further slices when a caller waits or the log grows too fast, restarts a snapshot whose point-in-time view
//! was lost, and decides when the log is long enough to be rewritten, that is, replaced by a snapshot.
//!
//! A write to a key that the snapshot has not reached copies that key. Two measures limit what this can cost:
//!
//! 1. On a synchronous store, a large key is not copied. The snapshot restarts instead, and from then on saves the key's
//!    segment first, before any other command runs.
//! 2. If copies repeatedly do not fit in memory, the next attempt is exclusive. A synchronous store receives the whole
//!    snapshot at once. For any other store, writes are paused until the snapshot has been encoded.

use super::history::Failure;
use super::snapshotter::{LARGE_SLICE, MAX_QUEUED, Running};
use super::{Persistence, Reason};
use crate::keyspace::{Cut, Keyspace, Lost, SEGMENTS};
use crate::persist::snapshot::Slice;

/// On a synchronous store, keys above this size are saved first rather than copied.
const LARGE_KEY: usize = 2 << 20;

/// The most segments that are saved first. Each costs one restart, and blocks the thread while it is written.
const MAX_URGENT: usize = 4;

/// After this many attempts that ran out of memory, a snapshot is exclusive.
const SHARED_ATTEMPTS: u8 = 2;

/// After this many, it fails. Even an exclusive snapshot starts again when keys are evicted for its buffers.
const MAX_ATTEMPTS: u8 = SHARED_ATTEMPTS + 3;

/// While a log rewrite is overdue, each byte added to the log is matched by this many bytes of snapshot.
const CATCH_UP: usize = 4;

/// One obsolete object may be deleted for every so many bytes added to the log.
const BYTES_PER_DELETION: usize = 16 << 10;

#[derive(Default)]
pub(super) struct Pace {
    /// Segments with a large key that was written during a snapshot.
    pub urgent: Vec<usize>,
    /// Consecutive attempts that ran out of memory.
    attempts: u8,
    /// The caller expects the snapshot to be written without any ticks.
    pub at_once: bool,
    /// Bytes of snapshot to encode in order to keep up with the log.
    debt: usize,
    /// Bytes added to the log that have not yet paid for a deletion.
    deletion_credit: usize,
    /// No more can be encoded until the queued objects have been stored.
    is_stalled: bool,
}

impl Pace {
    /// Resets what applies to a single snapshot.
    pub(super) fn end_snapshot(&mut self) {
        *self = Pace { urgent: std::mem::take(&mut self.urgent), ..Pace::default() };
    }

    /// Forgets segments that no longer have a large key.
    pub(super) fn review_urgent(&mut self, space: &Keyspace) {
        self.urgent.retain(|position| {
            let mut entries = space.database(position / SEGMENTS).segment(position % SEGMENTS);
            entries.any(|entry| entry.own_footprint(0) > LARGE_KEY)
        });
    }

    /// The size of the largest key that a snapshot for a synchronous store copies.
    pub(super) fn copy_limit(&self) -> usize {
        if self.urgent.len() < MAX_URGENT { LARGE_KEY } else { usize::MAX }
    }
}

impl Persistence {
    /// Whether writes must be paused for the snapshot to finish.
    pub(crate) fn needs_pause(&self) -> bool {
        let is_exclusive = self.snapshots.is_encoding() && self.snapshots.pace.attempts >= SHARED_ATTEMPTS;
        is_exclusive && !self.store.is_some_and(|store| store.synchronous)
    }

    /// Whether the snapshot advances with each write to the store, instead of waiting for ticks.
    #[inline]
    pub(super) fn is_driven(&self) -> bool {
        let (Some(plan), pace) = (self.snapshots.plan(), &self.snapshots.pace) else { return false };
        // The log of a full store waits for the snapshot.
        let is_awaited = pace.at_once || self.quota.is_full();
        is_awaited || pace.debt > 0 || pace.attempts >= SHARED_ATTEMPTS || plan.is_urgent()
    }

    /// Makes the running snapshot advance with each write to the store.
    pub(crate) fn finish_without_ticks(&mut self) {
        self.snapshots.pace.at_once |= self.snapshots.is_encoding();
    }

    /// Whether [`Persistence::drive`] has anything to do.
    #[inline]
    pub(crate) fn needs_driving(&self) -> bool {
        let snapshots = &self.snapshots;
        match snapshots.is_running() {
            true => snapshots.is_encoding() && self.is_driven() && snapshots.objects.is_empty() && self.queue.is_idle(),
            false => snapshots.pace.debt > 0,
        }
    }

    /// Starts an overdue log rewrite, and encodes until there is an object to write. Must be called between commands.
    pub(crate) fn drive(&mut self, space: &mut Keyspace) {
        if !self.snapshots.is_running() && !self.begin_snapshot_as(space, Reason::Rewrite, true) {
            self.snapshots.pace.debt = 0;
        }
        while self.snapshots.is_running() && self.needs_driving() {
            self.encode_slice(space, LARGE_SLICE);
        }
    }

    /// Accounts for bytes that were added to the log, so that log rewrites keep up even if timers never run.
    pub(super) fn keep_up_with(&mut self, bytes: usize) {
        let is_overdue = self.log_exceeds(2) && !self.history.rewrites.failed;
        let is_urgent = self.needs_checkpoint_now();
        let pace = &mut self.snapshots.pace;
        pace.debt = if is_overdue { pace.debt.saturating_add(CATCH_UP * bytes) } else { 0 };
        if is_urgent {
            pace.debt = usize::MAX;
        }
        if self.garbage.is_deletable() {
            let credit = pace.deletion_credit + bytes;
            self.garbage.allow_more(credit / BYTES_PER_DELETION);
            pace.deletion_credit = credit % BYTES_PER_DELETION;
        }
    }

    /// Whether the store has outgrown the live data by `factor` times the configured growth and minimum size.
    pub(super) fn log_exceeds(&self, factor: u64) -> bool {
        let (settings, snapshots, size) = (&self.settings, &self.snapshots, self.stored_bytes());
        if !self.log.is_on() || self.log.stored_bytes() == 0 || settings.rewrite_percentage == 0 {
            return false;
        }
        if let Some(state) = self.on_demand.as_ref() {
            return state.log_exceeds(factor, self.log.stored_bytes(), settings.rewrite_min_size);
        }
        size > settings.rewrite_min_size.saturating_mul(factor) && {
            // After deletions, a new snapshot would be smaller than the last one.
            let share = self.memory_used().map_or(1.0, |used| (used as f64 / snapshots.stored_memory as f64).min(1.0));
            let growth = 1.0 + (factor * settings.rewrite_percentage) as f64 / 100.0;
            size as f64 >= snapshots.stored_bytes as f64 * share * growth
        }
    }

    /// Encodes about `budget` bytes of the running snapshot, unless enough is already waiting for the store.
    pub(super) fn encode_slice(&mut self, space: &mut Keyspace, budget: usize) {
        self.restart_if_lost(space);
        let queued: usize = self.snapshots.objects.iter().map(|(_, bytes)| bytes.len()).sum();
        let was_stalled = self.snapshots.pace.is_stalled;
        let must_wait = queued >= MAX_QUEUED || was_stalled && (queued > 0 || self.queue.holds_operations());
        if !self.snapshots.is_encoding() || must_wait || self.encode_patches(space) {
            return;
        }
        let snapshots = &mut self.snapshots;
        let Some(Running { plan, .. }) = &mut snapshots.running else { return };
        let slice = plan.encode(space, budget, &mut snapshots.objects);
        snapshots.pace.is_stalled = slice == Slice::Stalled;
        snapshots.pace.debt = snapshots.pace.debt.saturating_sub(if slice == Slice::Last { 0 } else { budget });
        match slice {
            Slice::Last => self.encode_manifest(space),
            Slice::Failed => self.restart(space, Lost::Memory),
            Slice::Stalled if was_stalled && snapshots.objects.is_empty() => self.restart(space, Lost::Memory),
            Slice::Partial | Slice::Stalled => {}
        }
    }

    /// Encodes the manifest after the last chunk. Without memory for it, the snapshot restarts.
    pub(super) fn encode_manifest(&mut self, space: &mut Keyspace) {
        if !self.snapshots.encode_manifest(self.store.map_or(usize::MAX, |store| store.object)) {
            self.restart(space, Lost::Memory);
        }
    }

    /// Restarts a snapshot that has lost its point in time, which also frees its buffers.
    pub(crate) fn restart_if_lost(&mut self, space: &mut Keyspace) {
        if let Some(lost) = space.tracker.lost(Cut::SNAPSHOT).filter(|_| self.snapshots.is_encoding()) {
            self.restart(space, lost);
        }
    }

    /// Replaces a snapshot that cannot continue with one of the present moment.
    pub(super) fn restart(&mut self, space: &mut Keyspace, lost: Lost) {
        let pace = &mut self.snapshots.pace;
        match lost {
            Lost::Memory if pace.attempts + 1 >= MAX_ATTEMPTS => {
                self.fail_snapshot(space, Failure::Memory, false);
                self.discard_unestablished_log();
                return;
            }
            Lost::Memory => pace.attempts += 1,
            Lost::Large(position) if !pace.urgent.contains(&position) => pace.urgent.push(position),
            Lost::Large(_) | Lost::Whole => {}
        }
        let (pace, is_awaited) = (std::mem::take(pace), self.snapshots.is_awaited);
        // The old plan's buffers are freed before the new one is made.
        let Some((origin, reason)) = self.cancel_snapshot(space).map(|old| (old.plan.origin, old.reason)) else {
            return;
        };
        (self.snapshots.pace, self.snapshots.is_awaited) = (Pace { is_stalled: false, ..pace }, is_awaited);
        self.repeat_snapshot(space, reason, origin);
    }

    /// Begins a snapshot in place of a cancelled one, whose callers keep waiting.
    pub(super) fn repeat_snapshot(&mut self, space: &mut Keyspace, reason: super::Reason, origin: u64) {
        self.begin_snapshot(space, reason);
        if let Some(running) = &mut self.snapshots.running {
            running.plan.origin = origin;
        }
    }
}
