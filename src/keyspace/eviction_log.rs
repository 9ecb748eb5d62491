//! A record of the latest evictions and their candidates, for DEBUG EVICTIONS. It never affects which keys are evicted.

use super::Order;
use super::access::Access;
use super::entry::Entry;

/// Longer keys are truncated.
const MAX_KEY: usize = 64;

/// The most sampled keys that one record lists.
const MAX_SAMPLED: usize = 64;

/// A key, and the value by which it was ranked at the time of an eviction.
#[derive(Debug)]
pub struct Ranked {
    key: [u8; MAX_KEY],
    length: u8,
    /// The LFU counter, the `auto` score or the TTL in milliseconds if the policy uses that, and otherwise the idle seconds.
    pub value: i64,
}

impl Ranked {
    pub(super) fn of(entry: &Entry, access: &Access, order: Order, now: i64) -> Self {
        let (mut key, length) = ([0; MAX_KEY], entry.key().len().min(MAX_KEY));
        key[..length].copy_from_slice(&entry.key()[..length]);
        let value = match order {
            Order::LeastFrequent => access.frequency(entry.access()).into(),
            Order::Auto => access.auto.score(entry).into(),
            Order::Soonest => entry.deadline() - now,
            Order::LeastRecent | Order::LeastModified | Order::Random => access.idle(entry.access()).into(),
        };
        Ranked { key, length: length as u8, value }
    }

    /// The start of the key.
    pub fn key(&self) -> &[u8] {
        &self.key[..self.length.into()]
    }
}

/// One eviction.
#[derive(Debug)]
pub struct Evicted {
    /// The number of evicted keys, including this one.
    pub number: u64,
    /// The policy at the time.
    pub order: Order,
    /// The evicted key.
    pub victim: Ranked,
    /// The keys that were sampled for it. There are none when many keys are evicted at once.
    pub sampled: Vec<Ranked>,
    /// The candidates that remain, best first.
    pub pool: Vec<Ranked>,
}

/// The latest evictions.
#[derive(Debug, Default)]
pub struct EvictionLog {
    /// Oldest first.
    pub records: Vec<Evicted>,
    capacity: usize,
    /// The samples for the eviction in progress.
    sampled: Vec<Ranked>,
}

impl EvictionLog {
    /// The most records that can be kept.
    pub const MAX_RECORDS: usize = 100;

    /// A log of this many evictions. With 0, nothing is recorded.
    pub fn new(capacity: usize) -> Self {
        EvictionLog { records: Vec::with_capacity(capacity), capacity, sampled: Vec::new() }
    }

    #[inline(always)]
    pub(super) fn is_on(&self) -> bool {
        cfg!(feature = "monitoring") && self.capacity > 0
    }

    /// The memory that it occupies.
    pub fn heap_bytes(&self) -> usize {
        if !self.is_on() {
            return 0;
        }
        let keys: usize = self.records.iter().map(|record| record.sampled.capacity() + record.pool.capacity()).sum();
        keys * size_of::<Ranked>() + self.capacity * size_of::<Evicted>()
    }

    pub(super) fn add_sample(&mut self, sample: Ranked) {
        if self.sampled.len() < MAX_SAMPLED {
            self.sampled.push(sample);
        }
    }

    /// Ends the eviction in progress, and returns its samples.
    pub(super) fn take_samples(&mut self) -> Vec<Ranked> {
        std::mem::take(&mut self.sampled)
    }

    pub(super) fn push(&mut self, record: Evicted) {
        if self.records.len() == self.capacity {
            self.records.remove(0);
        }
        self.records.push(record);
    }
}
