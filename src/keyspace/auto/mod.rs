//! The ranking of `allkeys-auto` and `volatile-auto`.
//!
//! It takes three ideas from S3-FIFO: a new key is on *probation* and leaves early, a key that is used again is
//! *protected* for longer the more often it is used, and a key that returns soon after its eviction skips probation
//! ([`ghosts`]). Queues would cost two pointers for each key, so sampled keys are ranked by `age / weight` instead. Ages
//! are in *ticks* of a clock that advances as keys are replaced, so the request rate has no effect.
//!
//! The weight depends on a key's *level*, and on a *preference* for frequency that adapts to the workload. It rises while
//! evicted protected keys return more often than evicted probation keys, and during a scan. Otherwise it falls. At 0,
//! the order is LRU.
//!
//! ```text
//! access data   | level, 4 bits | seconds / 4, 5 bits | tick of the last use, 15 bits |
//! ```
//!
//! The seconds only tell `maxstorage` that a value is still in use. All arithmetic is on integers, and logarithms have
//! base 2 and a unit of 1/256.

mod ghosts;
mod history;
#[cfg(test)]
mod tests;

use super::{Entry, Keys, Keyspace, ValueRef};
use crate::bytes::hash_bytes;
use crate::memory::{Mover, Relocate};
use ghosts::Ghosts;

/// The ticks in which as many keys are replaced as the cache holds.
const TURNOVER: u32 = 64;
const TICK_MASK: u32 = (1 << 15) - 1;

/// A key's tick may be this far ahead of the clock, because a replay does not repeat every tick.
const MAX_AHEAD: u32 = 4 * TURNOVER;

/// Uses within one period of this many ticks are a burst, which says little about the future.
const PERIOD: u32 = 4;

/// Keys that are younger than this are evicted last, so that a key can be read after it has been written.
const MIN_AGE: u32 = 2;

/// A protected key loses a level for every such number of ticks without use.
const DECAY: u32 = 4 * TURNOVER;

/// The lowest protected level. Lower levels count the reads of a key's first burst, and higher ones count periods.
const PROTECTED: u32 = 8;
const MAX_LEVEL: u32 = 15;

/// Until keys are evicted, the clock hardly moves, so every read counts up to this level.
const MAX_BURST_LEVEL: u32 = PROTECTED + 3;

/// For each protected level, the share of the preference in the logarithm of its weight: 128 + 128 × log(uses) / log(8).
const SHARES: [i32; 8] = [128, 171, 196, 213, 227, 238, 248, 256];

/// The preference is the logarithm of the highest level's weight.
const INITIAL_PREFERENCE: i32 = 4 << 8;
const MAX_PREFERENCE: i32 = 7 << 8;

/// The most that it changes in a tick.
const MAX_ADJUSTMENT: i64 = 16;

/// The workload is a scan if this many keys are evicted for each that is used again, for a quarter of a turnover.
const SCAN_RATIO: u32 = 16;

/// A key's size changes its weight by at most a factor of 4, because a large value is also expensive to miss.
const MAX_SIZE_EFFECT: i32 = 2 << 8;

/// Ghosts take at most this many bytes for each key, and this fraction of the keys' size.
const GHOST_BYTES: usize = 3;
const GHOST_SHARE: usize = 64;

/// The score of an unused key can fall by this much while it waits in the eviction pool, because the weights adapt.
pub(super) const SCORE_DRIFT: u64 = 64;

/// The number 1 in counters and rates.
const ONE: u32 = 256;

/// The state of the policy, beside the keys' access data.
#[derive(Debug, Default)]
pub(crate) struct Auto {
    tick: u32,
    preference: i32,
    /// Recent evictions, and early returns of evicted keys. The first of each is for probation.
    evicted: [u32; 2],
    returned: [u32; 2],
    /// The share of protected keys among the last few evictions.
    protected_share: u32,
    /// Recent evictions, less [`SCAN_RATIO`] for each key that was used again or has returned.
    scan_length: u32,
    /// A moving average of the logarithm of the evicted keys' sizes.
    mean_log_size: i32,
    /// The number of replaced keys that make a tick, and the progress towards the next one.
    step: u32,
    replaced: u32,
    /// Insertions since the progress was last checked.
    inserted: u32,
    /// The number of keys at the last tick.
    keys: u32,
    ghosts: Ghosts,
    /// The state has changed since it was logged.
    is_unlogged: bool,
    /// Logged writes are being applied to a chunk that is loaded on demand. They were counted when they first ran.
    pub(super) is_frozen: bool,
}

/// The logarithm of a positive number, interpolated linearly between powers of 2.
#[inline(always)]
fn log2(number: u32) -> i32 {
    let zeros = number.leading_zeros();
    ((31 - zeros) << 8 | number << zeros >> 23 & 0xFF) as i32
}

/// The logarithm of an entry's size in memory or in the store. O(1), so it is a guess for a large collection.
fn log_size(entry: &Entry) -> i32 {
    let bytes = match (entry.reference(), entry.value()) {
        (Some(reference), _) => usize::try_from(reference.weight()).unwrap_or(usize::MAX),
        (_, ValueRef::Str(string)) => string.len() + entry.key().len(),
        (_, value) if value.is_large() => value.len().saturating_mul(32),
        _ => entry.footprint(1),
    };
    log2(bytes.min(1 << 30) as u32 + 16)
}

/// Ghosts outlive the process, so they cannot use the keyspace's seed.
fn ghost_hash(db: usize, key: &[u8]) -> u64 {
    hash_bytes(db as u64, key)
}

#[inline(always)]
pub(super) fn level(access: u32) -> u32 {
    access >> 20
}

/// The seconds since a key's last use, to within 4 and modulo 128.
pub(super) fn idle_seconds(access: u32, seconds: u32) -> u32 {
    4 * ((seconds / 4).wrapping_sub(access >> 15) & 31)
}

impl Auto {
    /// LRU keeps its seconds in the bits of the tick. Starting well after them leaves existing keys old, and in order.
    pub(super) fn new(seconds: u32) -> Self {
        let tick = (seconds / PERIOD * PERIOD).wrapping_add(8 * DECAY) & TICK_MASK;
        Auto { tick, preference: INITIAL_PREFERENCE, is_unlogged: true, ..Auto::default() }
    }

    /// The access data of a key that is used now.
    #[inline(always)]
    pub(super) fn access(&self, level: u32, seconds: u32) -> u32 {
        level.min(MAX_LEVEL) << 20 | ((seconds / 4) & 31) << 15 | self.tick
    }

    #[inline(always)]
    fn age(&self, access: u32) -> u32 {
        ((self.tick + MAX_AHEAD).wrapping_sub(access) & TICK_MASK).saturating_sub(MAX_AHEAD)
    }

    /// Whether a use would leave a key's rank as it is. Creating a key can take several writes, so those are not counted
    /// within a burst.
    #[inline(always)]
    pub(super) fn is_settled(&self, access: u32, is_read: bool) -> bool {
        access & TICK_MASK == self.tick && !(is_read && level(access) < self.burst_limit())
    }

    #[inline(always)]
    fn burst_limit(&self) -> u32 {
        if self.evicted[0] | self.evicted[1] == 0 { MAX_BURST_LEVEL } else { PROTECTED }
    }

    /// The access data after a use.
    #[inline(always)]
    pub(super) fn after_use(&mut self, access: u32, is_read: bool, seconds: u32) -> u32 {
        match self.is_settled(access, is_read) {
            true => self.access(level(access), seconds),
            false => self.count_use(access, is_read, seconds),
        }
    }

    #[inline(never)]
    fn count_use(&mut self, access: u32, is_read: bool, seconds: u32) -> u32 {
        if self.is_frozen {
            return access;
        }
        let (age, level, limit) = (self.age(access), level(access), self.burst_limit());
        // A tick can fall between the commands that create a key.
        let age = if level < PROTECTED && age < MIN_AGE { 0 } else { age };
        self.scan_length = self.scan_length.saturating_sub(SCAN_RATIO * age.min(1));
        let is_counted = is_read && level < limit;
        let next = match age > self.tick % PERIOD || is_counted && limit > PROTECTED {
            true => (level.saturating_sub(age / DECAY) + 1).max(PROTECTED),
            false => level + u32::from(is_counted),
        };
        self.access(next, seconds)
    }

    /// The logarithm of `age / weight`, plus an offset. The key with the highest score is evicted first.
    pub(super) fn score(&self, entry: &Entry) -> u32 {
        self.score_above(entry, 0)
    }

    /// The score, or 0 if it is certainly below `floor`. That spares most sampled keys the measurement of their size.
    #[inline(always)]
    pub(super) fn score_above(&self, entry: &Entry, floor: u64) -> u32 {
        let (age, level) = (self.age(entry.access()), level(entry.access()));
        if age < MIN_AGE {
            return age;
        }
        let share = level.checked_sub(PROTECTED).map_or(0, |index| SHARES[index as usize % SHARES.len()]);
        let base = MAX_PREFERENCE + MAX_SIZE_EFFECT + log2(2 * age + 1) - self.preference * share / 256;
        let max_effect = self.preference * MAX_SIZE_EFFECT / MAX_PREFERENCE;
        if ((base + max_effect) as u64) < floor {
            return 0;
        }
        (base + (log_size(entry) - self.mean_log_size).min(max_effect).max(-max_effect)) as u32
    }

    /// Learns from a request for a missing key, and returns the level that its ghost has earned. Reads count too, because
    /// not every application writes a key again after a miss.
    #[inline(never)]
    pub(super) fn note_miss(&mut self, db: usize, key: &[u8], is_created: bool) -> Option<u32> {
        if self.is_frozen || self.ghosts.bytes() == 0 {
            return None;
        }
        let ghost = self.ghosts.request(ghost_hash(db, key), is_created)?;
        self.scan_length = self.scan_length.saturating_sub(SCAN_RATIO);
        if ghost.is_early_return {
            let returned = &mut self.returned[usize::from(ghost.uses > 0)];
            *returned = returned.saturating_add(ONE);
        }
        self.is_unlogged = true;
        Some(PROTECTED + ghost.uses)
    }

    /// The level of a key that has just been created.
    pub(super) fn admit(&mut self, db: usize, key: &[u8]) -> u32 {
        // In a loop over too many keys, all of them return. Protecting them all would evict each before its next use.
        self.note_miss(db, key, true).filter(|_| self.protected_share <= ONE / 3).unwrap_or(0)
    }

    pub(super) fn note_eviction(&mut self, db: usize, entry: &Entry) {
        let (level, size) = (level(entry.access()), log_size(entry));
        let evicted = &mut self.evicted[usize::from(level >= PROTECTED)];
        *evicted = evicted.saturating_add(ONE);
        self.protected_share = (15 * self.protected_share + ONE * u32::from(level >= PROTECTED)) / 16;
        self.mean_log_size += (size - self.mean_log_size) / if self.mean_log_size == 0 { 1 } else { 64 };
        self.scan_length = self.scan_length.saturating_add(1).min(self.step.saturating_mul(TURNOVER / 2));
        self.note_replacement();
        self.ghosts.add(ghost_hash(db, entry.key()), (level + 1).saturating_sub(PROTECTED), entry.block_bytes());
    }

    /// Counts a key that is evicted, or a stored value that takes the place of another in memory.
    pub(super) fn note_replacement(&mut self) {
        self.replaced = self.replaced.saturating_add(1);
        self.is_unlogged = true;
    }

    pub(super) fn forget_ghosts(&mut self) {
        self.ghosts.reset(0);
        self.is_unlogged = true;
    }

    pub(super) fn is_scan(&self) -> bool {
        self.scan_length / (TURNOVER / 4) > self.step
    }

    /// Whether to sample more keys before evicting this one. Unlucky samples would let a long scan displace protected keys.
    pub(super) fn doubts(&self, victim: &Entry) -> bool {
        self.is_scan() && level(victim.access()) >= PROTECTED
    }

    /// Moves the preference towards the group whose evicted keys return more often.
    fn adapt(&mut self) {
        const SCALE: i64 = 1 << 16;
        /// Differences between rates below 1% count for less.
        const SMALL_RATE: i64 = SCALE / 100;
        let one = i64::from(ONE);
        let (evicted, returned) = (self.evicted.map(i64::from), self.returned.map(i64::from));
        let total = evicted[0] + evicted[1] + one;
        // A group without evictions is assumed to have the overall rate.
        let overall = SCALE * (returned[0] + returned[1]) / total;
        let rate = |group: usize| (SCALE * returned[group] + one * overall) / (evicted[group] + one);
        // Equal rates lead towards LRU, which follows a change in popularity sooner.
        let adjustment = MAX_ADJUSTMENT * (rate(1) * 7 / 8 - rate(0)) / (rate(1) + rate(0) + SMALL_RATE);
        let adjustment = if self.is_scan() { MAX_ADJUSTMENT } else { adjustment };
        self.preference = (self.preference + adjustment as i32).clamp(0, MAX_PREFERENCE);
        for count in self.evicted.iter_mut().chain(&mut self.returned) {
            *count -= count.div_ceil(TURNOVER / 2);
        }
    }

    /// Begins the next tick if enough keys have been replaced or added. Returns whether it has.
    fn advance(&mut self, keys: usize, evictable: usize, max_ghosts: usize) -> bool {
        // Keys that are deleted or expire, such as locks, displace none. They only keep the clock from stopping.
        const TRANSIENT_SHARE: u32 = 32;
        let is_due = self.replaced.saturating_add((keys as u32).saturating_sub(self.keys)) > self.step / 2;
        self.replaced = self.replaced.saturating_add(std::mem::take(&mut self.inserted).div_ceil(TRANSIENT_SHARE));
        self.step = (evictable.max(keys / 16) as u32).div_ceil(TURNOVER);
        if is_due {
            (self.tick, self.replaced, self.keys) = ((self.tick + 1) & TICK_MASK, 0, keys as u32);
            self.adapt();
            self.resize_ghosts(evictable.min(max_ghosts));
        }
        is_due
    }

    /// Resizing forgets the ghosts, so it waits until their size is off by half.
    fn resize_ghosts(&mut self, keys: usize) {
        let log = self.mean_log_size.min(10 << 8) as usize;
        let mean_size = if log == 0 { 0 } else { (256 + log % 256) << (log / 256) >> 8 };
        let wanted = keys.div_ceil(GHOST_SHARE) * mean_size.min(GHOST_BYTES * GHOST_SHARE);
        if !(wanted / 3 * 2..=wanted / 2 * 3).contains(&self.ghosts.bytes()) {
            self.ghosts.reset(wanted);
        }
    }
}

impl Keyspace {
    /// Drives the clock. Evictions alone do not, or a large write would age by the keys that it displaces.
    #[inline(always)]
    pub(super) fn note_write(&mut self, is_new: bool) {
        if self.access.is_auto && (is_new || self.access.auto.replaced > self.access.auto.step) {
            self.count_insertion();
        }
    }

    #[inline(never)]
    fn count_insertion(&mut self) {
        // Paged keys take no memory of which their ghosts could be a share.
        let max_ghosts = if self.has_pages() { self.stored.memory_size() / GHOST_SHARE } else { usize::MAX };
        let auto = &mut self.access.auto;
        if auto.is_frozen {
            return;
        }
        (auto.inserted, auto.is_unlogged) = (auto.inserted.saturating_add(1), true);
        if auto.inserted >= auto.step {
            let count =
                |(keys, volatile), database: &super::Database| (keys + database.len(), volatile + database.volatile());
            let (keys, volatile) = self.databases.iter().fold((0, 0), count);
            if auto.advance(keys, if self.eviction.policy.volatile_only { volatile } else { keys }, max_ghosts) {
                self.versions.recall();
            }
        }
    }

    /// Whether the policy is `allkeys-auto` or `volatile-auto`.
    #[inline(always)]
    pub fn is_auto(&self) -> bool {
        self.access.is_auto
    }

    /// Whether an `auto` policy would change the rank of an entry that is used now.
    #[inline(always)]
    pub fn would_count_use(&self, entry: &Entry, is_read: bool) -> bool {
        self.access.is_auto && !self.access.auto.is_settled(entry.access(), is_read)
    }
}

impl Keys<'_> {
    /// See [`Keyspace::is_auto`].
    pub fn is_auto(&self) -> bool {
        self.space.is_auto()
    }
}

impl Relocate for Auto {
    fn relocate(&mut self, mover: &mut Mover) {
        self.ghosts.relocate(mover);
    }
}
