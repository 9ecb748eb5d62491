//! Recovers from a browser store that has reached its quota. No operator will free space there.
//!
//! A store shrinks only after a snapshot has been written beside the old objects, so it holds a *reserve*: filler
//! objects, which are deleted to free space when a write exceeds the quota. The log is then paused while snapshots are
//! attempted. Between attempts the engine evicts keys if its policy allows that. The store is *full* until a snapshot
//! and then the reserve have been stored.
//!
//! If they do not fit, only deletions of whole keys are accepted, and the effects (logged commands) that the store
//! lacks are *dropped* from the log. The deletions continue the stored log, which is correct because they do not depend
//! on any value. Effects are numbered, and recovery rejects a gap. So the stored numbers of later effects are lower by
//! the number of dropped ones, and any release can read the log.

use super::garbage::Garbage;
use super::history::Failure;
use super::queue::Step;
use super::{Fsync, Persistence, RETRY_MS, Reason, Settings};
use crate::keyspace::Keyspace;
use crate::memory::room_for;
use crate::persist::{Operation, RESERVE, Store, Write};

/// The size of an object of the reserve. A store that is smaller than this gets none.
const RESERVE_BYTES: usize = 1 << 20;

/// The reserve has one object for each this many bytes of stored data.
const BYTES_PER_OBJECT: u64 = 4 * RESERVE_BYTES as u64;

/// The most milliseconds between attempts while the data does not change. Other data of the origin may be deleted.
const MAX_RETRY_MS: i64 = 16 * RETRY_MS;

/// The pause after a failed attempt is at least this many times its duration.
const PAUSE_FACTOR: i64 = 4;

#[derive(Default)]
pub(crate) struct Quota {
    pub(super) is_enabled: bool,
    /// The number of objects of the reserve.
    reserve: u64,
    /// False from a failure to write the reserve until the next snapshot.
    wants_reserve: bool,
    /// The number of effects that were dropped since the store was opened.
    pub(super) dropped: u64,
    full: Option<Full>,
}

/// The state of a store that has exceeded its quota.
#[derive(Default)]
struct Full {
    error: String,
    stage: Stage,
    /// The waiting effects cannot continue the stored log.
    has_gap: bool,
    /// The effects above the first number, up to the second, are not known to be stored.
    unstored: Option<(u64, u64)>,
    /// An attempt has failed for good, so writes may be refused.
    has_given_up: bool,
    /// Keys were evicted for the current attempt.
    has_evicted: bool,
    /// The numbers of changes and of keys at the last attempt, and the memory in use.
    changes: u64,
    keys: usize,
    memory: usize,
    /// Milliseconds until the next attempt, if nothing changes.
    delay: i64,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    /// A snapshot must be started.
    #[default]
    Due,
    /// The store must be cleared first.
    Clearing,
    /// The snapshot is running, or has failed for another reason than the quota.
    Running,
    /// The snapshot is stored, and the reserve must be written next.
    Reserving,
    /// The snapshot or the reserve did not fit.
    Exceeded,
    /// Nothing more can be done for now.
    Waiting,
}

/// The facts from which the engine chooses a [`Remedy`] after a snapshot has failed.
pub(crate) struct FailedAttempt {
    /// It failed because of the quota.
    pub is_exceeded: bool,
    pub has_evicted: bool,
    /// Clearing the store would free space.
    pub has_data: bool,
}

/// How the engine has made room for the next attempt.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// Keys were evicted.
    Evicted,
    /// The store may be cleared before the next attempt, because a crash would only lose evictable keys.
    Clear,
    None,
}

impl Quota {
    pub(crate) fn set_enabled(&mut self, is_enabled: bool) {
        (self.is_enabled, self.wants_reserve) = (is_enabled, is_enabled);
    }

    /// The store is empty.
    pub(super) fn reset(&mut self) {
        (self.full, self.reserve, self.wants_reserve) = (None, 0, self.is_enabled);
    }

    /// Whether a write has exceeded the quota, and the store has not recovered yet.
    #[inline(always)]
    pub fn is_full(&self) -> bool {
        self.full.is_some()
    }

    /// Whether memory has writes that were dropped from the log.
    #[inline]
    pub fn lacks_writes(&self) -> bool {
        self.unstored().is_some()
    }

    #[inline]
    pub(super) fn unstored(&self) -> Option<(u64, u64)> {
        self.full.as_ref()?.unstored
    }

    /// The store's error, if this effect may have been dropped.
    pub(super) fn why_dropped(&self, effect: u64) -> Option<&String> {
        let (after, last) = self.unstored()?;
        self.full.as_ref().filter(|_| effect > after && effect <= last).map(|full| &full.error)
    }

    /// Whether callers wait for the outcome of an attempt.
    pub(super) fn is_making_room(&self) -> bool {
        self.full.as_ref().is_some_and(|full| full.stage != Stage::Waiting)
    }

    /// The store's error, if all writes but deletions are refused.
    pub(super) fn refusal(&self, settings: &Settings) -> Option<&String> {
        let full = self.full.as_ref()?;
        (full.unstored.is_some() || full.has_given_up && settings.stops_on_error()).then_some(&full.error)
    }

    /// Keeps the waiting effects out of the log, because one of them may depend on a write that the store lacks.
    #[cold]
    pub fn break_log(&mut self) {
        let Some(full) = &mut self.full else { return };
        full.has_gap = true;
        if full.stage == Stage::Waiting {
            full.stage = Stage::Due;
        }
    }

    /// Whether the reserve is too small for a store with so many bytes of data.
    #[inline]
    fn needs_reserve(&self, stored_bytes: u64) -> bool {
        self.wants_reserve && stored_bytes >= RESERVE_BYTES as u64 && stored_bytes > self.reserve * BYTES_PER_OBJECT
    }

    /// The write that adds an object to the reserve, or `None` if there is no memory for it.
    fn reserve_write(&self, store: Store) -> Option<Write> {
        let size = RESERVE_BYTES.min(store.object);
        let mut bytes = room_for(size)?;
        // Browsers compress values, so the bytes come from a xorshift generator.
        let mut state = 1u64;
        for _ in 0..size / 8 {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            bytes.extend_from_slice(&state.to_le_bytes());
        }
        Some(Write::single(Operation::Put, format!("{RESERVE}{}", self.reserve), bytes, false))
    }

    /// An object of the reserve is stored, or has failed for another reason than the quota.
    pub(super) fn end_reserve(&mut self, is_stored: bool, stored_bytes: u64) {
        self.reserve += u64::from(is_stored);
        self.wants_reserve = is_stored;
        if !self.needs_reserve(stored_bytes) {
            self.full = None;
        }
    }

    /// Deletes all but `remaining` objects of the reserve.
    fn release_reserve(&mut self, remaining: u64, garbage: &mut Garbage) {
        while self.reserve > remaining {
            self.reserve -= 1;
            garbage.names.push(format!("{RESERVE}{}", self.reserve));
        }
    }

    /// Takes the name of a stored object of the reserve, without its prefix.
    pub(in crate::persist) fn found_reserve(&mut self, number: &str) {
        self.reserve = self.reserve.max(number.parse::<u16>().map_or(0, |number| u64::from(number) + 1));
    }
}

impl Persistence {
    /// The log must not compete with a snapshot for space, or overtake the deletion of a failed write.
    #[inline(always)]
    pub(super) fn is_log_paused(&self) -> bool {
        self.quota.is_full()
            && (self.quota.is_making_room() || self.snapshots.is_running() || self.garbage.is_deletable())
    }

    /// Whether a deletion that has already run may never reach the store.
    pub(crate) fn may_drop_deletions(&self) -> bool {
        self.quota.is_full() || self.quota.is_enabled && self.holds()
    }

    /// Whether deletions are accepted although other writes are refused.
    pub(crate) fn takes_deletions(&self) -> bool {
        self.quota.is_full() && !self.log.has_failed()
    }

    /// After a client has deleted an eighth of the data, its reply waits for an attempt, so that its next write works.
    #[cold]
    pub(crate) fn review_deletion(&mut self, space: &Keyspace) {
        let memory = self.memory_used().unwrap_or(0);
        let Some(full) = self.quota.full.as_mut().filter(|full| full.stage == Stage::Waiting) else { return };
        if space.key_count() < full.keys - full.keys / 8 || memory < full.memory - full.memory / 8 {
            full.stage = Stage::Due;
        }
    }

    /// Whether a caller waits for a deletion that only a snapshot can store.
    pub(super) fn awaits_attempt(&self) -> bool {
        let awaited = if self.settings.fsync == Fsync::Always { self.log.last() } else { self.log.requested };
        self.quota.is_full() && self.log.needs_snapshot() && awaited > self.log.written
    }

    /// When the next attempt is due, if the store is full.
    pub(super) fn next_attempt(&self) -> Option<i64> {
        let full = self.quota.full.as_ref()?;
        if full.stage != Stage::Waiting || self.awaits_attempt() {
            return Some(0);
        }
        let delay = if self.changes == full.changes { full.delay } else { RETRY_MS };
        Some(self.history.last_try + delay.max(PAUSE_FACTOR * self.history.rewrites.took))
    }

    /// Whether there is something to do for the quota, unless a write is in progress.
    #[inline]
    pub(super) fn is_quota_due(&self, now: i64) -> bool {
        if self.quota.is_full() {
            return self.garbage.is_deletable() || !self.snapshots.is_running() && self.next_attempt() <= Some(now);
        }
        self.quota.needs_reserve(self.stored_bytes())
            && self.is_between_attempts()
            && !self.settings.is_eager
            && !self.log.has_failed()
    }

    fn is_between_attempts(&self) -> bool {
        self.queue.is_idle() && !self.snapshots.is_running() && !self.garbage.is_deletable()
    }

    /// The attempt that has just failed. [`Persistence::end_attempt`] must follow.
    pub(crate) fn failed_attempt(&self) -> Option<FailedAttempt> {
        let full = self.quota.full.as_ref().filter(|_| self.is_between_attempts())?;
        matches!(full.stage, Stage::Running | Stage::Exceeded).then_some(FailedAttempt {
            is_exceeded: full.stage == Stage::Exceeded,
            has_evicted: full.has_evicted,
            has_data: self.snapshots.manifest.snapshot > 0,
        })
    }

    /// Schedules the next attempt, or without a remedy drops the effects that cannot be logged.
    pub(crate) fn end_attempt(&mut self, remedy: Remedy, space: &Keyspace) {
        let Some(mut full) = self.quota.full.take() else { return };
        full.has_evicted = remedy == Remedy::Evicted;
        full.stage = match remedy {
            Remedy::Evicted => Stage::Due,
            Remedy::Clear => Stage::Clearing,
            Remedy::None => Stage::Waiting,
        };
        if remedy == Remedy::None {
            (full.has_given_up, full.changes, self.history.last_try) = (true, self.changes, space.now());
            (full.keys, full.memory) = (space.key_count(), self.memory_used().unwrap_or(0));
            full.delay = (2 * full.delay).clamp(RETRY_MS, MAX_RETRY_MS);
            if std::mem::take(&mut full.has_gap) || self.log.needs_snapshot() {
                let (after, last) = self.log.skip_unwritten();
                full.unstored = Some((full.unstored.map_or(after, |earlier| earlier.0), last));
                self.quota.dropped += last - after;
            }
        }
        self.quota.full = Some(full);
    }

    /// Begins an attempt if one is due. Must be called between commands.
    pub(crate) fn begin_attempt(&mut self, space: &mut Keyspace) {
        if !self.is_between_attempts() || !self.is_quota_due(space.now()) {
            return;
        }
        let Some(mut full) = self.quota.full.take() else { return };
        if full.stage == Stage::Clearing {
            self.rewrite_store(space);
            self.snapshots.queued = None;
        } else if full.stage != Stage::Reserving {
            let reason = self.snapshots.queued.take().unwrap_or(Reason::Rewrite);
            self.begin_snapshot(space, reason);
            full.stage = Stage::Running;
        }
        self.quota.full = Some(full);
    }

    /// The write that clears the store or adds the reserve. In a full store, obsolete objects are deleted at once.
    pub(super) fn next_for_quota(&mut self, store: Store, now: i64) -> Option<(Step, Write)> {
        if let Some(full) = self.quota.full.as_mut() {
            if full.stage == Stage::Clearing && self.snapshots.manifest.snapshot == 0 {
                full.stage = Stage::Due;
                return Some((Step::Deletions, Write::single(Operation::Clear, String::new(), Vec::new(), true)));
            }
            self.garbage.allow(usize::MAX);
            if full.stage != Stage::Reserving || !self.is_between_attempts() {
                return None;
            }
        } else if !self.is_quota_due(now) {
            return None;
        }
        let write = self.quota.reserve_write(store);
        if write.is_none() {
            self.quota.end_reserve(false, self.stored_bytes());
        }
        Some((Step::Reserve, write?))
    }

    /// A snapshot is stored, which contains the effects up to `covered`.
    pub(super) fn snapshot_fits(&mut self, covered: u64) {
        self.quota.wants_reserve = self.quota.is_enabled;
        // The log will grow again, so only a reserve that is larger than the data is reduced.
        let remaining = self.snapshots.stored_bytes.max(BYTES_PER_OBJECT) / RESERVE_BYTES as u64;
        self.quota.release_reserve(remaining, &mut self.garbage);
        let Some(full) = self.quota.full.take() else { return };
        self.log.frames.retain(|frame| frame.last > covered);
        self.history.saves.failed = false;
        if self.quota.needs_reserve(self.stored_bytes()) {
            let stage = Stage::Reserving;
            self.quota.full = Some(Full { stage, has_gap: false, unstored: None, has_evicted: false, ..full });
        }
    }

    /// The store may contain effects that are about to be dropped, so only a snapshot can continue it.
    pub(super) fn doubt_log(&mut self) {
        self.log.is_established &= !self.quota.is_full();
    }

    /// Handles a write that has exceeded the quota. Returns false if it must be reported like any other failure.
    pub(crate) fn exceeded_quota(&mut self, space: &mut Keyspace, error: &str) -> bool {
        let is_handled = match self.queue.step() {
            Some(Step::Chunks(number)) => self.snapshots.running_number() == Some(*number),
            Some(Step::Frame(_) | Step::EmptyManifest | Step::ChunkSync | Step::Manifest | Step::Reserve) => true,
            Some(Step::LogSync(_) | Step::Deletions) | None => false,
        };
        if !self.quota.is_enabled || !is_handled {
            return false;
        }
        let was_full = self.quota.is_full();
        let mut full = self.quota.full.take().unwrap_or_default();
        full.stage = if was_full { Stage::Exceeded } else { Stage::Due };
        let step = self.queue.end();
        // Firefox may keep a part of a failed write, or all of it. After another failure, nobody knows what is stored.
        let may_be_committed = matches!(step, Some(Step::Manifest));
        self.log.is_established &= self.log.failure.take().is_none() && !may_be_committed;
        self.log.retry_at = 0;
        match step {
            Some(Step::Frame(write)) => {
                self.log.drop_frame(write, self.store.is_some_and(|store| store.appends), &mut self.garbage.names);
                self.cancel_snapshot(space);
                (full.has_gap, full.stage) = (true, Stage::Due);
            }
            Some(Step::Reserve) => self.quota.reserve += 1,
            _ => self.fail_snapshot(space, Failure::Store(error.into()), may_be_committed),
        }
        self.quota.release_reserve(0, &mut self.garbage);
        full.error = error.into();
        self.quota.full = Some(full);
        true
    }
}
