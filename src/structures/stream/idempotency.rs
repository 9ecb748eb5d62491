//! The idempotency IDs of a stream, with which XADD recognizes a message that a producer sends again.
//!
//! Each producer has a queue of records, oldest first. A record leaves it when the queue is full, or `duration` after
//! the time in its entry's ID. Producers and records are found by a hash of their name, paired with a serial number
//! that keeps equal hashes apart.

use super::id::StreamId;
use super::ids::IdMap;
use crate::bytes::xxh3::xxh3;
use crate::memory::{Mover, Relocate, allocated, note_element};
use std::collections::VecDeque;

/// How long idempotency IDs are remembered, and how many.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// In seconds.
    pub duration: u32,
    /// The maximum number of records per producer.
    pub size: u32,
}

impl Retention {
    /// The defaults of `stream-idmp-duration` and `stream-idmp-maxsize`.
    pub const DEFAULT: Retention = Retention { duration: 100, size: 100 };
    /// The largest allowed values. The smallest are 1.
    pub const MAX: Retention = Retention { duration: 86_400, size: 10_000 };
}

/// An idempotency ID and the entry that was added with it.
pub type Record = (Box<[u8]>, StreamId);

/// A producer that has at least one record.
#[derive(Clone, Debug)]
pub struct Producer {
    name: Box<[u8]>,
    records: VecDeque<Record>,
    /// The serial number of the first record. The others follow without gaps.
    first: u64,
    /// The hash and the serial number of each record.
    index: IdMap<()>,
    /// Heap bytes of the idempotency IDs.
    text_bytes: usize,
}

impl Producer {
    /// Its ID.
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    /// Its records, oldest first.
    pub fn records(&self) -> &VecDeque<Record> {
        &self.records
    }

    /// The first record whose serial number is at least `serial`, with that number.
    pub fn record_from(&self, serial: u64) -> Option<(u64, &Record)> {
        let serial = serial.max(self.first);
        Some((serial, self.records.get((serial - self.first) as usize)?))
    }

    fn find(&self, name: &[u8]) -> Option<usize> {
        let mut positions = same_hash(&self.index, name).map(|(key, ())| (key.seq - self.first) as usize);
        positions.find(|&at| *self.records[at].0 == *name)
    }

    fn pop(&mut self) {
        let Some((name, _)) = self.records.pop_front() else { return };
        self.index.remove(StreamId::new(xxh3(&name), self.first));
        (self.first, self.text_bytes) = (self.first + 1, self.text_bytes - allocated(name.len()));
        if self.records.capacity() > 4 * self.records.len() {
            self.records.shrink_to(2 * self.records.len());
        }
    }

    fn heap_bytes(&self) -> usize {
        let records = self.records.capacity() * size_of::<Record>();
        allocated(self.name.len()) + records + self.index.heap_bytes() + self.text_bytes
    }
}

fn same_hash<'m, V>(map: &'m IdMap<V>, name: &[u8]) -> impl Iterator<Item = (StreamId, &'m V)> + use<'m, V> {
    // The map's keys are not stream IDs: `ms` holds the hash, and `seq` tells collisions apart.
    let hash = xxh3(name);
    map.iter_from(StreamId::new(hash, 0)).take_while(move |(key, _)| key.ms == hash)
}

/// The records of all producers of a stream.
#[derive(Clone, Debug)]
pub struct Idempotency {
    retention: Retention,
    producers: IdMap<Producer>,
    /// For each producer, the time of its oldest record and its serial number, mapped to its hash.
    oldest: IdMap<u64>,
    next_serial: u64,
    /// The longest producer or idempotency ID so far.
    pub longest_name: usize,
    /// The number of records, and the heap bytes of the producers.
    len: usize,
    bytes: usize,
    /// How many records were ever added. Only RDB reports it.
    pub added: u64,
    /// How many duplicates were recognized. Only RDB reports it.
    pub duplicates: u64,
}

impl Relocate for Idempotency {
    fn relocate(&mut self, mover: &mut Mover) {
        self.oldest.relocate_with(mover, |_, _| {});
        self.producers.relocate_with(mover, |producer, mover| {
            mover.bytes(&mut producer.name);
            producer.records.iter_mut().for_each(|(name, _)| mover.bytes(name));
            mover.deque(&mut producer.records);
            producer.index.relocate_with(mover, |(), _| {});
        });
        // Moving a buffer may change its capacity.
        self.bytes = self.producers.iter().map(|(_, producer)| producer.heap_bytes()).sum();
    }
}

impl Idempotency {
    /// An empty state with these settings.
    pub fn new(retention: Retention) -> Self {
        let (producers, oldest) = Default::default();
        Idempotency {
            retention,
            producers,
            oldest,
            next_serial: 0,
            longest_name: 0,
            len: 0,
            bytes: 0,
            added: 0,
            duplicates: 0,
        }
    }

    /// The stream's settings.
    pub fn retention(&self) -> Retention {
        self.retention
    }

    /// Changes the settings and forgets all records, as Redis does. O(records).
    pub fn reset(&mut self, retention: Retention) {
        *self = Idempotency { added: self.added, duplicates: self.duplicates, ..Idempotency::new(retention) };
    }

    /// Whether a stream without this state would behave the same.
    pub fn is_default(&self) -> bool {
        self.len == 0 && self.retention == Retention::DEFAULT
    }

    /// The number of records.
    pub fn record_count(&self) -> usize {
        self.len
    }

    /// The number of producers.
    pub fn producer_count(&self) -> usize {
        self.producers.len()
    }

    /// The producers from a position on, each with its position. A clone has the same positions.
    pub fn producers_from(&self, position: StreamId) -> impl Iterator<Item = (StreamId, &Producer)> {
        self.producers.iter_from(position)
    }

    fn producer(&self, name: &[u8]) -> Option<(StreamId, &Producer)> {
        same_hash(&self.producers, name).find(|(_, producer)| *producer.name == *name)
    }

    fn expiry(&self, ms: u64) -> i64 {
        i64::try_from(ms).unwrap_or(i64::MAX).saturating_add(i64::from(self.retention.duration) * 1000)
    }

    /// The entry that was added with an idempotency ID, unless the record has expired by `now`. O(log records).
    pub fn get_live(&self, producer: &[u8], name: &[u8], now: i64) -> Option<StreamId> {
        let (_, producer) = self.producer(producer)?;
        let at = producer.find(name)?;
        // A record leaves the queue only after those before it.
        let is_live = producer.records.range(..=at).rev().any(|(_, id)| self.expiry(id.ms) > now);
        is_live.then_some(producer.records[at].1)
    }

    /// Adds a record. An earlier record of the same name must have expired, and is removed together with all older
    /// ones.
    pub fn insert(&mut self, producer: &[u8], name: &[u8], id: StreamId) {
        let key = self.producer(producer).map(|(key, _)| key).unwrap_or_else(|| {
            let (key, (records, index)) = (StreamId::new(xxh3(producer), self.next_serial), Default::default());
            let producer = Producer { name: producer.into(), records, first: 0, index, text_bytes: 0 };
            self.producers.insert(key, producer);
            self.next_serial += 1;
            key
        });
        self.longest_name = self.longest_name.max(producer.len()).max(name.len());
        note_element(self.longest_name);
        let size = self.retention.size as usize;
        self.added = self.added.wrapping_add(1);
        self.update(key, &|producer| {
            let excess = (producer.records.len() + 1).saturating_sub(size);
            (0..producer.find(name).map_or(excess, |at| at + 1)).for_each(|_| producer.pop());
            producer.index.insert(StreamId::new(xxh3(name), producer.first + producer.records.len() as u64), ());
            if producer.records.len() == producer.records.capacity() {
                // Doubling would waste up to half of a queue that never grows beyond `size`.
                let length = producer.records.len();
                producer.records.reserve_exact((length / 4).max(4).min(size - length));
            }
            producer.records.push_back((name.into(), id));
            producer.text_bytes += allocated(name.len());
        });
    }

    /// Gives a producer that has a record the exact capacity for `more` others.
    pub fn reserve(&mut self, producer: &[u8], more: usize) {
        if let Some((key, _)) = self.producer(producer) {
            self.update(key, &|producer| producer.records.reserve_exact(more));
        }
    }

    /// Changes a producer's records, and keeps the totals and the order of expiration up to date.
    fn update(&mut self, key: StreamId, change: &dyn Fn(&mut Producer)) {
        let Some(producer) = self.producers.get_mut(key) else { return };
        let oldest = |producer: &Producer| producer.records.front().map(|(_, id)| StreamId::new(id.ms, key.seq));
        if let Some(position) = oldest(producer) {
            self.oldest.remove(position);
            self.len -= producer.records.len();
            // A clone has less spare capacity than the original, whose total it inherits.
            self.bytes = self.bytes.saturating_sub(producer.heap_bytes());
        }
        change(producer);
        if let Some(position) = oldest(producer) {
            self.oldest.insert(position, key.ms);
            self.len += producer.records.len();
            self.bytes += producer.heap_bytes();
        } else {
            self.producers.remove(key);
            self.bytes *= usize::from(self.len > 0);
        }
    }

    /// The time at which the next record expires, in Unix milliseconds.
    pub fn next_expiry(&self) -> Option<i64> {
        self.oldest.first().map(|(position, _)| self.expiry(position.ms))
    }

    /// Removes up to `budget` records that have expired, and returns their number.
    pub fn expire(&mut self, now: i64, budget: usize) -> usize {
        let mut count = 0;
        while let Some((position, &hash)) = self.oldest.first() {
            if count == budget || self.expiry(position.ms) > now {
                break;
            }
            self.update(StreamId::new(hash, position.seq), &Producer::pop);
            count += 1;
        }
        count
    }

    /// An upper bound on the largest allocation that [`Idempotency::insert`] can make beyond a chunk of an index. O(1).
    pub fn largest_growth(&self) -> usize {
        // No queue is longer than this, because every other producer has a record.
        let longest = self.len + 1 - self.producers.len();
        let size = self.retention.size as usize;
        let queue = (longest + longest / 4).min(size) * size_of::<Record>();
        // When an index doubles its list of chunks, that takes less than a byte for each producer.
        queue.max(self.producers.len())
    }

    /// Heap bytes, including its own box. O(producers / 128).
    pub(super) fn heap_bytes(&self) -> usize {
        size_of::<Self>() + self.producers.heap_bytes() + self.oldest.heap_bytes() + self.bytes
    }
}
