//! Recovers from a browser store that has reached its quota. No operator will free space there.
//!
//! A store shrinks only after a snapshot has been written beside the old objects, so it holds a *reserve*: objects
//! without meaning, which are deleted when a write exceeds the quota. The log is then paused while snapshots are
//! attempted. Between attempts the engine evicts keys if its policy allows that. The store is *full* until a snapshot
//! and then the reserve have been stored.
//!
//! If they do not fit, only deletions of whole keys are accepted, and the effects that the store lacks are *dropped*
//! from the log. The deletions continue the stored log, which is sound because they do not depend on any value.
//! The stored numbers of later effects are lower by the number of dropped ones, so any release can read the log.

use super::{Fsync, Operation, Persistence, Reason, Step, Store, Write, LOG_PART, RETRY};
use crate::keyspace::Keyspace;
use crate::memory::room_for;
use crate::persist::manifest::names;
use crate::persist::{LOGS, RESERVE};
use crate::resp::Fault;

/// The size of an object of the reserve. A store that is smaller than this gets none.
const RESERVE_BYTES: usize = 1 << 20;

/// The reserve has an object for every so many bytes of the store.
const BYTES_PER_OBJECT: u64 = 4 * RESERVE_BYTES as u64;

/// The most milliseconds between attempts while the data does not change. Other data of the origin may be deleted.
const MAX_RETRY: i64 = 16 * RETRY;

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
    /// A snapshot is to begin.
    #[default]
    Due,
    /// The store is to be cleared first.
    Clearing,
    /// The snapshot is running, or has failed for another reason than the quota.
    Running,
    /// The snapshot is stored, and the reserve is to follow.
    Reserving,
    /// One of them did not fit.
    Exceeded,
    /// Nothing more can be done for now.
    Waiting,
}

/// What the engine has to decide after a snapshot has failed.
pub(crate) struct FailedAttempt {
    /// It failed because of the quota.
    pub is_exceeded: bool,
    pub has_evicted: bool,
    /// Clearing the store would free space.
    pub has_data: bool,
}

/// What the engine has decided.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// Keys were evicted.
    Evicted,
    /// The store may be cleared before the next attempt, because a crash would only lose evictable keys.
    Clear,
    None,
}

impl Persistence {
    /// Enables the recovery. A database that loads on demand needs its stored objects, and is left out.
    pub fn expect_quota(&mut self) {
        self.quota.is_enabled = self.on_demand.as_ref().is_none();
        self.want_reserve();
    }

    /// Whether a write has exceeded the quota, and the store has not recovered yet.
    #[inline]
    pub fn is_full(&self) -> bool {
        self.quota.full.is_some()
    }

    /// Whether memory has writes that were dropped from the log.
    #[inline]
    pub fn lacks_writes(&self) -> bool {
        self.unstored().is_some()
    }

    #[inline]
    pub(super) fn unstored(&self) -> Option<(u64, u64)> {
        self.quota.full.as_ref()?.unstored
    }

    /// The store's error, if this effect may have been dropped.
    pub(super) fn why_dropped(&self, effect: u64) -> Option<&String> {
        let (after, last) = self.unstored()?;
        self.quota.full.as_ref().filter(|_| effect > after && effect <= last).map(|full| &full.error)
    }

    /// Whether the reply to an effect must not be given yet, or not at all.
    pub(crate) fn is_owed(&self, effect: u64) -> bool {
        self.holds() && effect > self.durable || self.fsync == Fsync::Always && self.why_dropped(effect).is_some()
    }

    /// Whether callers wait for the outcome of an attempt.
    pub(super) fn is_making_room(&self) -> bool {
        self.quota.full.as_ref().is_some_and(|full| full.stage != Stage::Waiting)
    }

    /// The log must not compete with a snapshot for space, or overtake the deletion of a failed write.
    #[inline]
    pub(super) fn is_log_paused(&self) -> bool {
        self.is_full() && (self.is_making_room() || self.plan.is_some() || self.deletes_alone())
    }

    /// Whether a full store refuses all writes but deletions.
    pub(super) fn refuses_for_quota(&self) -> bool {
        let stops = self.stop_writes && !self.save_points.is_empty();
        self.quota.full.as_ref().is_some_and(|full| full.unstored.is_some() || full.has_given_up && stops)
    }

    pub(super) fn quota_refusal(&self) -> Option<Fault> {
        let full = self.quota.full.as_ref().filter(|_| self.refuses_for_quota())?;
        Some(Fault::made(format!("MISCONF {}. Delete keys to free space", full.error)))
    }

    /// Whether a deletion that has already run may never reach the store.
    pub(crate) fn may_drop_deletions(&self) -> bool {
        self.is_full() || self.quota.is_enabled && self.holds()
    }

    /// Whether deletions are accepted although other writes are refused.
    pub(crate) fn takes_deletions(&self) -> bool {
        self.is_full() && self.log_failure.is_none()
    }

    /// Keeps the waiting effects out of the log, because one of them may depend on a write that the store lacks.
    #[cold]
    pub(crate) fn break_log(&mut self) {
        let Some(full) = &mut self.quota.full else { return };
        full.has_gap = true;
        if full.stage == Stage::Waiting {
            full.stage = Stage::Due;
        }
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
        let awaited = if self.fsync == Fsync::Always { self.sequence() } else { self.asked };
        self.is_full() && self.log.is_some() && !self.established && awaited > self.written
    }

    /// When the next attempt is due, if the store is full.
    pub(super) fn next_attempt(&self) -> Option<i64> {
        let full = self.quota.full.as_ref()?;
        if full.stage != Stage::Waiting || self.awaits_attempt() {
            return Some(0);
        }
        let delay = if self.changes == full.changes { full.delay } else { RETRY };
        Some(self.last_try + delay.max(PAUSE_FACTOR * self.rewrites.took))
    }

    /// Whether there is something to do for the quota, unless a write is in progress.
    #[inline]
    pub(super) fn is_quota_due(&self, now: i64) -> bool {
        match self.is_full() {
            true => self.deletes_alone() || self.plan.is_none() && self.next_attempt() <= Some(now),
            false => self.needs_reserve() && self.is_between_attempts() && !self.is_eager && self.log_failure.is_none(),
        }
    }

    #[inline]
    fn needs_reserve(&self) -> bool {
        let size = self.base_bytes + self.log_bytes;
        self.quota.wants_reserve && size >= RESERVE_BYTES as u64 && size > self.quota.reserve * BYTES_PER_OBJECT
    }

    fn is_between_attempts(&self) -> bool {
        self.step.is_none() && self.plan.is_none() && !self.deletes_alone()
    }

    /// The attempt that has just failed. [`Persistence::end_attempt`] must follow.
    pub(crate) fn failed_attempt(&self) -> Option<FailedAttempt> {
        let full = self.quota.full.as_ref().filter(|_| self.is_between_attempts())?;
        matches!(full.stage, Stage::Running | Stage::Exceeded).then_some(FailedAttempt {
            is_exceeded: full.stage == Stage::Exceeded,
            has_evicted: full.has_evicted,
            has_data: self.manifest.snapshot > 0,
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
            (full.has_given_up, full.changes, self.last_try) = (true, self.changes, space.now());
            (full.keys, full.memory) = (space.key_count(), self.memory_used().unwrap_or(0));
            full.delay = (2 * full.delay).clamp(RETRY, MAX_RETRY);
            if std::mem::take(&mut full.has_gap) || self.log.is_some() && !self.established {
                self.push_frame();
                self.frames.clear();
                let (after, last) = (self.written, self.sequence());
                full.unstored = Some((full.unstored.map_or(after, |earlier| earlier.0), last));
                self.quota.dropped += last - after;
                self.written = last;
                if self.durable == after {
                    (self.durable, self.sync_at) = (last, i64::MAX);
                }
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
            self.begin_anew(space);
            self.again = None;
        } else if full.stage != Stage::Reserving {
            let reason = self.again.take().unwrap_or(Reason::Rewrite);
            self.begin(space, reason);
            full.stage = Stage::Running;
        }
        self.quota.full = Some(full);
    }

    /// The write that clears the store or adds the reserve. In a full store, obsolete objects are deleted at once.
    pub(super) fn next_for_quota(&mut self, store: Store, now: i64) -> Option<Write> {
        if let Some(full) = self.quota.full.as_mut() {
            if full.stage == Stage::Clearing && self.manifest.snapshot == 0 {
                (full.stage, self.step) = (Stage::Due, Some(Step::Deletes));
                return Some(Write { operations: vec![(Operation::Clear, String::new(), Vec::new())], durable: true });
            }
            let is_reserving = full.stage == Stage::Reserving;
            self.deletions = if self.deletes_alone() { self.deletes.len() } else { 0 };
            if !is_reserving || !self.is_between_attempts() {
                return None;
            }
        } else if !self.is_quota_due(now) {
            return None;
        }
        let size = RESERVE_BYTES.min(store.object);
        let Some(mut bytes) = room_for(size) else {
            self.end_reserve(false);
            return None;
        };
        // Browsers compress values, so the bytes come from a xorshift generator.
        let mut state = 1u64;
        for _ in 0..size / 8 {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            bytes.extend_from_slice(&state.to_le_bytes());
        }
        self.step = Some(Step::Reserve);
        let name = format!("{RESERVE}{}", self.quota.reserve);
        Some(Write { operations: vec![(Operation::Put, name, bytes)], durable: false })
    }

    fn want_reserve(&mut self) {
        self.quota.wants_reserve = self.quota.is_enabled;
    }

    /// Deletes all but so many objects of the reserve.
    fn release_reserve(&mut self, kept: u64) {
        while self.quota.reserve > kept {
            self.quota.reserve -= 1;
            self.deletes.push(format!("{RESERVE}{}", self.quota.reserve));
        }
    }

    /// Takes the name of a stored object of the reserve, without its prefix.
    pub(in crate::persist) fn found_reserve(&mut self, number: &str) {
        self.quota.reserve = self.quota.reserve.max(number.parse::<u16>().map_or(0, |number| u64::from(number) + 1));
    }

    /// An object of the reserve is stored, or has failed for another reason than the quota.
    pub(super) fn end_reserve(&mut self, is_stored: bool) {
        self.quota.reserve += u64::from(is_stored);
        self.quota.wants_reserve = is_stored;
        if !self.needs_reserve() {
            self.quota.full = None;
        }
    }

    /// The number of objects for a log frame of this size, in a store that cannot append.
    pub(super) fn log_parts(&self, bytes: usize, store: Store) -> u32 {
        // Chromium frees the space of a value below LOG_PART only much later, so a short last part joins the one before.
        let joins = self.quota.is_enabled && store.object >= 2 * LOG_PART;
        (if joins { (bytes / LOG_PART).max(1) } else { bytes.div_ceil(store.object.min(LOG_PART)) }) as u32
    }

    /// The store is empty.
    pub(super) fn reset_quota(&mut self) {
        (self.quota.full, self.quota.reserve) = (None, 0);
        self.want_reserve();
    }

    /// A snapshot is stored, which contains the effects up to `covered`.
    pub(super) fn snapshot_fits(&mut self, covered: u64) {
        self.want_reserve();
        // The log will grow again, so only a reserve that is larger than the data is reduced.
        self.release_reserve(self.base_bytes.max(BYTES_PER_OBJECT) / RESERVE_BYTES as u64);
        let Some(full) = self.quota.full.take() else { return };
        self.frames.retain(|frame| frame.last > covered);
        self.saves.failed = false;
        if self.needs_reserve() {
            let stage = Stage::Reserving;
            self.quota.full = Some(Full { stage, has_gap: false, unstored: None, has_evicted: false, ..full });
        }
    }

    /// The store may contain effects that are about to be dropped, so only a snapshot can continue it.
    pub(super) fn doubt_log(&mut self) {
        self.established &= !self.is_full();
    }

    /// Handles a write that has exceeded the quota. Returns false if it is to be reported like any other failure.
    pub fn exceeded_quota(&mut self, space: &mut Keyspace, error: &str) -> bool {
        let is_handled = match self.step {
            Some(Step::Chunks(number)) => self.running_number() == Some(number),
            Some(Step::Log { .. } | Step::First | Step::Settle | Step::Manifest | Step::Reserve) => true,
            _ => false,
        };
        if !self.quota.is_enabled || !is_handled {
            return false;
        }
        let was_full = self.is_full();
        let mut full = self.quota.full.take().unwrap_or_default();
        (self.rest, self.retry_at) = (None, 0);
        let step = self.step.take();
        // Firefox may keep a part of a failed write, or all of it. After another failure, nobody knows what is stored.
        let may_stand = matches!(step, Some(Step::Manifest));
        self.established &= self.log_failure.take().is_none() && !may_stand;
        if let Some(Step::Log { segment, parts, .. }) = step {
            match self.store.is_some_and(|store| store.appends) {
                true => self.segments.push((segment, parts)),
                false => names(format!("{LOGS}{segment:012}"), parts, &mut self.deletes),
            }
            (self.segment, self.fresh) = (self.segment.max(segment + 1), true);
            self.give_up(space);
            (full.has_gap, full.stage) = (true, Stage::Due);
        } else {
            if matches!(step, Some(Step::Reserve)) {
                self.quota.reserve += 1;
            } else {
                self.snapshot_failure = Some(error.into());
                self.abandon(space, may_stand);
            }
            full.stage = if was_full { Stage::Exceeded } else { Stage::Due };
        }
        self.release_reserve(0);
        full.error = error.into();
        self.quota.full = Some(full);
        true
    }
}
