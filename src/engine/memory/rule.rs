//! The memory rule, as pure functions: only stored data displaces data below the *floor*.
//!
//! The floor is the lower of `maxmemory` and half of `memoryLimit`, after the engine's fixed memory. All memory that data
//! does not use is *working space*. The bounds here are levels of the data, not amounts per call, so neither the steps and
//! retries of one request nor a series of refused requests can add up to more.

use crate::keyspace::Victims;

/// The slack, for sampling and rounding, is this fraction of the floor.
pub(super) const SLACK_SHARE: usize = 10;

/// The reason for an eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::engine) enum Cause {
    /// Stored data exceeds `maxmemory`.
    Maxmemory,
    /// A validated write that adds this many bytes of data lacks memory.
    Write(usize),
    /// Anything else lacks memory: a request, a reply, the log, a script, a client or a loaded value.
    Temporary,
    /// `maxstorage`, a quota or a full store. Such a limit has its own bound.
    Storage(Victims),
}

/// The sizes that the rule depends on, in bytes.
#[derive(Clone, Copy, Debug)]
pub(in crate::engine) struct Levels {
    /// The part of `memoryLimit` that can be allocated.
    pub capacity: usize,
    /// `maxmemory`, or 0.
    pub maxmemory: usize,
    /// Allocated memory that is neither data nor working space.
    pub fixed: usize,
    /// Keys and values, without the values that are only loaded from storage.
    pub data: usize,
    /// With `maxstorage`, the part of the data that is too large to move out.
    pub oversized: usize,
    /// The working space that is in use.
    pub working: usize,
}

/// How much may be evicted now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::engine) struct Allowance {
    /// Eviction stops once it has freed this much.
    pub bytes: usize,
    /// The size of the largest key that may be evicted.
    pub max_key: usize,
}

impl Levels {
    pub(in crate::engine) fn floor(&self) -> usize {
        let half = self.capacity.saturating_sub(self.fixed) / 2;
        match self.maxmemory {
            0 => half,
            maxmemory => half.min(maxmemory.saturating_sub(self.fixed)),
        }
    }

    pub(in crate::engine) fn slack(&self) -> usize {
        self.floor() / SLACK_SHARE
    }

    /// The free memory while data is at the floor.
    pub(super) fn free_at_floor(&self) -> usize {
        self.capacity.saturating_sub(self.fixed + self.floor() + self.working)
    }

    /// The most that one item and its copies can be expected to find in the working space, despite fragmentation.
    pub(in crate::engine) fn max_item(&self) -> usize {
        self.capacity.saturating_sub(self.fixed + self.floor()) / 4 * 3
    }

    fn over_maxmemory(&self) -> usize {
        self.data.saturating_add(self.fixed).saturating_sub(self.maxmemory)
    }

    pub(in crate::engine) fn allowance(&self, cause: Cause) -> Allowance {
        let bytes = match cause {
            Cause::Maxmemory => self.over_maxmemory(),
            // The slack covers the rounding of its allocations, and the gaps between them.
            Cause::Write(added) => {
                self.data.saturating_add(added).saturating_sub(self.floor() - added.min(self.slack()))
            }
            Cause::Temporary => self.data.saturating_sub(self.floor()),
            Cause::Storage(_) => return Allowance { bytes: usize::MAX, max_key: usize::MAX },
        };
        // However far an oversized value has grown, the other keys keep the slack.
        let others = self.data - self.oversized;
        let bytes = if self.oversized > 0 { bytes.min(others.saturating_sub(self.slack())) } else { bytes };
        // Only data may overshoot by a whole key. The other half of the slack covers the error in a sampled size.
        let max_key = if cause == Cause::Temporary { bytes + self.slack() / 2 } else { usize::MAX };
        Allowance { bytes, max_key }
    }

    /// The whole working space, used or free, after all the eviction that a cause allows.
    pub(in crate::engine) fn max_working_space(&self, cause: Cause) -> usize {
        self.capacity.saturating_sub(self.fixed + self.data).saturating_add(self.allowance(cause).bytes)
    }

    /// How much eviction may free beyond a need, to make compaction fast.
    pub(in crate::engine) fn usual_extra(&self, cause: Cause) -> usize {
        match cause {
            Cause::Write(added) => self.slack().saturating_add(added),
            _ => self.slack(),
        }
    }
}

#[cfg(test)]
#[path = "rule_tests.rs"]
mod tests;
