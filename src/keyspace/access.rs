//! Access data for eviction: 24 bits in each entry, with a layout that depends on the policy.
//!
//! ```text
//! LRU   | seconds since 1970, modulo 2^24: 194 days                  |
//! LFU   | minutes since 1970, modulo 2^16 | logarithmic counter, 8 bits |
//! ```
//!
//! LRM has the layout of LRU, but only a change to the key sets the time. [`super::auto`] has the third layout.
//!
//! The eviction policy selects the layout. As in Redis, entries are not rewritten when the policy changes, so a key's
//! access data is misread until the key is used again.

use super::Keys;
use super::auto::{self, Auto};
use super::entry::{ACCESS_MASK, Entry};
use crate::bytes::Rng;

/// The initial LFU counter. It is high enough that a new key is not evicted before it can be used.
const INITIAL_LFU_COUNTER: u32 = 5;

/// The decoded access data of a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Used {
    /// Seconds since the last use. `None` under LFU and `auto`.
    pub idle: Option<u32>,
    /// The logarithmic access counter, from 0 to 255, or the level under `auto`. `None` under other policies.
    pub frequency: Option<u32>,
}

/// The settings and clocks for recording accesses.
#[derive(Debug)]
pub(crate) struct Access {
    /// Record the frequency (LFU) instead of the time (LRU).
    pub(super) by_frequency: bool,
    /// Only changes count as a use (LRM).
    pub(super) by_modification: bool,
    /// The policy is `allkeys-auto` or `volatile-auto`.
    pub(super) is_auto: bool,
    pub(super) auto: Auto,
    /// `lfu-log-factor`: the higher it is, the more accesses it takes to increment a counter.
    pub(super) log_factor: i64,
    /// `lfu-decay-time`: idle minutes after which a counter is decremented. 0 disables decay.
    pub(super) decay_minutes: i64,
    /// Seconds and minutes since 1970.
    seconds: u32,
    minutes: u32,
    rng: Rng,
}

impl Access {
    pub(super) fn new(seed: u64) -> Self {
        Access {
            by_frequency: false,
            by_modification: false,
            is_auto: false,
            auto: Auto::default(),
            log_factor: 10,
            decay_minutes: 1,
            seconds: 0,
            minutes: 0,
            rng: Rng::new(!seed),
        }
    }

    pub(super) fn reseed(&mut self, seed: u64) {
        self.rng = Rng::new(!seed);
    }

    /// Sets the clock, in milliseconds since 1970.
    #[inline]
    pub(super) fn set_clock(&mut self, now: i64) {
        self.seconds = (now / 1000) as u32;
        self.minutes = (self.seconds / 60) & 0xFFFF;
    }

    /// The access data of a new key.
    #[inline]
    pub(super) fn fresh(&self) -> u32 {
        if self.by_frequency {
            self.minutes << 8 | INITIAL_LFU_COUNTER
        } else if self.is_auto {
            self.auto.access(0, self.seconds)
        } else {
            self.seconds
        }
    }

    /// Tells an `auto` policy that a read has found no key.
    #[inline(always)]
    pub(super) fn note_miss(&mut self, db: usize, key: &[u8]) {
        if self.is_auto {
            self.auto.note_miss(db, key, false);
        }
    }

    /// Gives a new key the level that it had before its eviction, under `auto`.
    #[inline(never)]
    pub(super) fn admit(&mut self, db: usize, key: &[u8], entry: &mut Entry) {
        let level = self.auto.admit(db, key);
        entry.set_access(self.auto.access(level, self.seconds));
    }

    /// Marks an entry as used now. Under LRM, [`Keys::mark_modified`] does that instead.
    #[inline(always)]
    pub(super) fn mark(&mut self, entry: &mut Entry, is_read: bool) {
        if self.is_auto {
            entry.set_access(self.auto.after_use(entry.access(), is_read, self.seconds));
        } else if self.by_frequency {
            entry.set_access(self.count_use(entry.access()));
        } else if !self.by_modification {
            entry.set_access(self.seconds);
        }
    }

    /// Counts an access. The counter decays for the elapsed time, and is then incremented with a probability that falls
    /// as it grows.
    #[inline(never)]
    fn count_use(&mut self, access: u32) -> u32 {
        let counter = self.frequency(access);
        let above = counter.saturating_sub(INITIAL_LFU_COUNTER) as f64;
        let grows = counter < 255 && self.rng.unit() < 1.0 / (above * self.log_factor as f64 + 1.0);
        self.minutes << 8 | (counter + grows as u32)
    }

    /// The LFU counter, from 0 to 255, with decay applied.
    pub(super) fn frequency(&self, access: u32) -> u32 {
        let (then, counter) = (access >> 8, access & 0xFF);
        // As in Redis, the result is one minute short if the clock has wrapped around.
        let passed = if self.minutes >= then { self.minutes - then } else { 0xFFFF - then + self.minutes };
        let periods = (passed as i64).checked_div(self.decay_minutes).unwrap_or(0);
        counter.saturating_sub(periods.min(255) as u32)
    }

    /// The idle time in seconds, modulo 2^24.
    pub(super) fn idle(&self, access: u32) -> u32 {
        self.seconds.wrapping_sub(access) & ACCESS_MASK
    }

    /// The same under any policy. LFU records only minutes, and `auto` only the last two.
    pub(super) fn idle_seconds(&self, access: u32) -> u32 {
        match self.by_frequency {
            true => 60 * (self.minutes.wrapping_sub(access >> 8) & 0xFFFF),
            false if self.is_auto => auto::idle_seconds(access, self.seconds),
            false => self.idle(access),
        }
    }

    /// Decodes a key's access data.
    pub(super) fn used(&self, access: u32) -> Used {
        if self.is_auto {
            return Used { idle: None, frequency: Some(auto::level(access)) };
        }
        Used {
            idle: (!self.by_frequency).then(|| self.idle(access)),
            frequency: self.by_frequency.then(|| self.frequency(access)),
        }
    }

    /// Encodes an idle time in seconds (capped at 194 days) or, under LFU, a counter. `None` if the value that the
    /// policy needs is missing.
    pub(super) fn imported(&self, idle: Option<u64>, frequency: Option<u8>) -> Option<u32> {
        if self.by_frequency {
            frequency.map(|counter| self.minutes << 8 | counter as u32)
        } else if self.is_auto {
            frequency.map(|level| self.auto.access(level.into(), self.seconds))
        } else {
            idle.map(|idle| self.seconds.wrapping_sub(idle.min(ACCESS_MASK as u64) as u32))
        }
    }
}

impl Keys<'_> {
    /// Marks `key` as used under LRM. Opening a key for writing is not enough: the command may change nothing.
    #[inline(always)]
    pub(super) fn mark_modified(&mut self, key: &[u8]) {
        if self.space.access.by_modification {
            self.reset_use(key);
        }
    }

    #[cold]
    #[inline(never)]
    fn reset_use(&mut self, key: &[u8]) {
        self.set_use(key, None, None);
    }
}
