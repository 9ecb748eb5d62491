//! Consumer groups and their pending entries lists (PELs): the entries that were delivered but not acknowledged.
//!
//! The group's PEL stores each pending entry with its consumer, delivery time and delivery count. A consumer's PEL
//! stores only IDs. An entry that XNACK released is pending without a consumer.
//!
//! XREADGROUP CLAIM takes released entries in the order of their release, then the others by their time of delivery.
//! The queue that holds this order has only the released entries until a group first uses CLAIM. Without memory for
//! that, CLAIM searches the pending entries instead.

use super::id::StreamId;
use super::ids::IdMap;
use crate::memory::{Mover, Relocate, note_element, room_for};
use std::collections::BinaryHeap;

/// The minimum batch size for a search through the pending entries. A batch of this size fits in the allocator's
/// reserve.
const MIN_BATCH: usize = 1024;

/// A PEL entry: a delivery that has not been acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The time of the last delivery, in Unix milliseconds.
    pub time: i64,
    /// How many times it was delivered.
    pub count: i64,
    consumer: u32,
    /// Orders the deliveries of the same millisecond.
    serial: u32,
}

impl Delivery {
    /// The consumer that owns it, or `None` if it was released.
    pub fn consumer(&self) -> Option<ConsumerId> {
        (self.consumer < RELEASED).then_some(ConsumerId(self.consumer))
    }

    /// Whether it may be claimed by a command that asks for this idle time. A released entry always may.
    pub fn is_idle(&self, least: i64, now: i64) -> bool {
        least == 0 || self.consumer == RELEASED || now.saturating_sub(self.time) >= least
    }

    /// Its position in the group's queue.
    fn position(&self) -> StreamId {
        let time = if self.consumer == RELEASED { 0 } else { self.time.max(0) as u64 + 1 };
        StreamId::new(time, self.serial.into())
    }
}

/// The index of a consumer within its group. It is valid until the consumer is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsumerId(u32);

/// A member of a group.
#[derive(Clone, Debug)]
pub struct Consumer {
    name: Box<[u8]>,
    /// The time of its last attempted read or claim, in Unix milliseconds.
    pub seen: i64,
    /// The time of its last successful read or claim, or -1 if there was none.
    pub active: i64,
    pending: IdMap<()>,
}

impl Consumer {
    /// Its name.
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    /// The number of its pending entries. O(1).
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// The IDs of its pending entries, starting at `start`.
    pub fn pending_from(&self, start: StreamId) -> impl Iterator<Item = StreamId> + Clone + '_ {
        self.pending.iter_from(start).map(|(id, ())| id)
    }
}

/// Marks a delivery that is being loaded and has no consumer yet.
const UNASSIGNED: u32 = u32::MAX;

/// Marks a delivery that XNACK released.
const RELEASED: u32 = u32::MAX - 1;

/// A consumer group.
#[derive(Clone, Debug, Default)]
pub struct Group {
    name: Box<[u8]>,
    /// The last delivered ID.
    pub last: StreamId,
    /// The position of that entry among all entries ever added, or `None` if it is unknown.
    pub entries_read: Option<i64>,
    pending: IdMap<Delivery>,
    /// Consumers by index. The indexes of deleted consumers are reused.
    consumers: Vec<Option<Consumer>>,
    /// The indexes of the consumers, sorted by name.
    order: Vec<u32>,
    /// Pending IDs by [`Delivery::position`]: the released ones, and the others too if `queues_all`.
    queue: IdMap<StreamId>,
    queues_all: bool,
    /// Whether a consumer has used CLAIM.
    pub has_claimers: bool,
    released: usize,
    next_serial: u32,
}

impl Relocate for Group {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.bytes(&mut self.name);
        self.pending.relocate_with(mover, |_, _| {});
        self.queue.relocate_with(mover, |_, _| {});
        for consumer in self.consumers.iter_mut().flatten() {
            mover.bytes(&mut consumer.name);
            consumer.pending.relocate_with(mover, |(), _| {});
        }
        mover.vector(&mut self.consumers);
        mover.vector(&mut self.order);
    }
}

impl Group {
    pub(super) fn new(name: &[u8], last: StreamId, entries_read: Option<i64>) -> Self {
        note_element(name.len());
        Group { name: name.into(), last, entries_read, ..Group::default() }
    }

    /// Its name.
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    fn find(&self, name: &[u8]) -> Result<usize, usize> {
        self.order.binary_search_by(|number| {
            let consumer = self.consumers[*number as usize].as_ref();
            consumer.map_or(&[][..], |consumer| &consumer.name).cmp(name)
        })
    }

    /// Finds a consumer. O(log consumers).
    pub fn find_consumer(&self, name: &[u8]) -> Option<ConsumerId> {
        self.find(name).ok().map(|at| ConsumerId(self.order[at]))
    }

    /// Adds a consumer first seen at `now`. Returns `None` if the name is taken. O(consumers).
    pub fn add_consumer(&mut self, name: &[u8], now: i64) -> Option<ConsumerId> {
        let at = self.find(name).err()?;
        note_element(name.len());
        let consumer = Some(Consumer { name: name.into(), seen: now, active: -1, pending: IdMap::default() });
        let number = match self.consumers.len() == self.order.len() {
            true => {
                self.consumers.push(consumer);
                self.consumers.len() - 1
            }
            false => {
                let free = self.consumers.iter().position(Option::is_none)?;
                self.consumers[free] = consumer;
                free
            }
        };
        self.order.insert(at, number as u32);
        Some(ConsumerId(number as u32))
    }

    /// Deletes a consumer and its pending entries, and returns their number. O(pending · log pending).
    pub fn delete_consumer(&mut self, name: &[u8]) -> Option<usize> {
        let at = self.find(name).ok()?;
        let consumer = self.consumers[self.order.remove(at) as usize].take()?;
        for (id, ()) in consumer.pending.iter() {
            if let Some(delivery) = self.pending.remove(id) {
                self.queue.remove(delivery.position());
            }
        }
        Some(consumer.pending.len())
    }

    /// The consumers, sorted by name.
    pub fn consumers(&self) -> impl ExactSizeIterator<Item = &Consumer> {
        self.order.iter().map(|number| self.consumers[*number as usize].as_ref().expect("listed by name"))
    }

    /// The consumer at an index in the order of names.
    pub fn consumer_at(&self, index: usize) -> Option<&Consumer> {
        self.order.get(index).map(|&number| self.consumer(ConsumerId(number)))
    }

    /// A consumer by index. Panics if it was deleted.
    pub fn consumer(&self, id: ConsumerId) -> &Consumer {
        self.consumers[id.0 as usize].as_ref().expect("a consumer that was not deleted")
    }

    /// A consumer by index, for updating its timestamps. Panics if it was deleted.
    pub fn consumer_mut(&mut self, id: ConsumerId) -> &mut Consumer {
        self.consumers[id.0 as usize].as_mut().expect("a consumer that was not deleted")
    }

    /// The number of pending entries. O(1).
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// The pending entries, starting at `start`.
    pub fn pending_from(&self, start: StreamId) -> impl Iterator<Item = (StreamId, &Delivery)> + Clone {
        self.pending.iter_from(start)
    }

    /// The smallest and the largest pending ID.
    pub fn pending_ends(&self) -> Option<(StreamId, StreamId)> {
        Some((self.pending.first()?.0, self.pending.last()?.0))
    }

    /// A pending delivery.
    pub fn delivery(&self, id: StreamId) -> Option<&Delivery> {
        self.pending.get(id)
    }

    /// The name of a delivery's consumer, which is empty if it was released.
    pub fn owner(&self, delivery: &Delivery) -> &[u8] {
        delivery.consumer().map_or(b"", |consumer| self.consumer(consumer).name())
    }

    /// Makes an entry pending for `consumer`, taking it from any previous owner. O(log pending).
    pub fn deliver(&mut self, id: StreamId, consumer: ConsumerId, time: i64, count: i64) {
        self.put(id, consumer.0, time, count);
    }

    /// Makes an entry pending without a consumer, after those that were released before. O(log pending).
    pub fn release(&mut self, id: StreamId, count: i64) {
        self.put(id, RELEASED, 0, count);
    }

    /// Stores a delivery and updates the indexes. Returns whether the entry was not pending before.
    fn put(&mut self, id: StreamId, consumer: u32, time: i64, count: i64) -> bool {
        if self.next_serial == u32::MAX {
            self.renumber();
        }
        let new = Delivery { time, count, consumer, serial: self.next_serial };
        self.next_serial += 1;
        let old = self.pending.insert(id, new);
        if let Some(old) = old {
            self.unlink(id, old);
        }
        if let Some(consumer) = new.consumer() {
            self.consumer_mut(consumer).pending.insert(id, ());
        }
        if self.queues_all || consumer == RELEASED {
            self.queue.insert(new.position(), id);
        }
        self.released += usize::from(consumer == RELEASED);
        old.is_none()
    }

    /// Removes a delivery from the indexes.
    fn unlink(&mut self, id: StreamId, delivery: Delivery) {
        if let Some(consumer) = delivery.consumer() {
            self.consumer_mut(consumer).pending.remove(id);
        }
        self.queue.remove(delivery.position());
        self.released -= usize::from(delivery.consumer == RELEASED);
    }

    /// Starts the serial numbers from zero again, in the same order. It runs once in four billion deliveries.
    #[cold]
    pub(super) fn renumber(&mut self) {
        self.queue_all();
        self.next_serial = 0;
        for (_, &id) in std::mem::take(&mut self.queue).iter() {
            if let Some(delivery) = self.pending.get_mut(id) {
                delivery.serial = self.next_serial;
                self.queue.insert(delivery.position(), id);
                self.next_serial += 1;
            }
        }
    }

    /// Whether the queue has all pending entries.
    pub fn queues_all(&self) -> bool {
        self.queues_all
    }

    /// Puts all pending entries in the queue, now and in future. O(pending · log pending) the first time.
    pub fn queue_all(&mut self) {
        if !std::mem::replace(&mut self.queues_all, true) {
            for (id, delivery) in self.pending.iter() {
                self.queue.insert(delivery.position(), id);
            }
        }
    }

    /// The queue from a position on: each entry's position, ID and delivery. A clone has the same positions.
    pub fn queue_from(&self, position: StreamId) -> impl Iterator<Item = (StreamId, StreamId, &Delivery)> {
        self.queue.iter_from(position).filter_map(|(position, &id)| Some((position, id, self.pending.get(id)?)))
    }

    /// All pending entries in the order of the queue. If the queue does not have them all, each batch takes a search
    /// through them, and the batches double as far as memory allows.
    pub fn longest_idle(&self) -> impl Iterator<Item = (StreamId, &Delivery)> {
        let queued = self.queues_all.then(|| self.queue_from(StreamId::MIN).map(|(_, id, delivery)| (id, delivery)));
        let (mut batch, mut last, mut size) = (Vec::new(), None, MIN_BATCH / 2);
        let searched = std::iter::from_fn(move || {
            if batch.is_empty() && !self.queues_all {
                batch = Vec::new();
                let larger = room_for(2 * size).or_else(|| room_for(size / 2).filter(|_| size > 2 * MIN_BATCH));
                batch = self.search_after(last, larger.unwrap_or_else(|| Vec::with_capacity(MIN_BATCH)));
                size = batch.capacity();
            }
            let (position, id) = batch.pop()?;
            last = Some(position);
            Some((id, self.pending.get(id)?))
        });
        queued.into_iter().flatten().chain(searched)
    }

    /// Fills an empty vector to its capacity with the positions and IDs that follow `last` in the queue, in reverse.
    fn search_after(&self, last: Option<StreamId>, batch: Vec<(StreamId, StreamId)>) -> Vec<(StreamId, StreamId)> {
        let mut heap = BinaryHeap::from(batch);
        let all = self.pending.iter().map(|(id, delivery)| (delivery.position(), id));
        for found in all.filter(|&(position, _)| Some(position) > last) {
            if heap.len() < heap.capacity() {
                heap.push(found);
            } else if let Some(mut latest) = heap.peek_mut().filter(|latest| found < **latest) {
                *latest = found;
            }
        }
        let mut batch = heap.into_sorted_vec();
        batch.reverse();
        batch
    }

    /// The part of [`Group::queue_from`] that was released.
    pub fn released_from(&self, position: StreamId) -> impl Iterator<Item = (StreamId, StreamId, &Delivery)> {
        self.queue_from(position).take_while(|(.., delivery)| delivery.consumer == RELEASED)
    }

    /// How many pending entries were released. O(1).
    pub fn released(&self) -> usize {
        self.released
    }

    /// Adds a delivery whose consumer is not known yet, as RDB lists them. Returns false for a duplicate. The group
    /// must not be used until [`Group::assign`] has been called for each such delivery.
    pub fn add_unassigned(&mut self, id: StreamId, time: i64, count: i64) -> bool {
        self.put(id, UNASSIGNED, time, count)
    }

    /// Gives an unassigned delivery to a consumer, or releases it. Returns false if there is no such delivery.
    pub fn assign(&mut self, id: StreamId, consumer: Option<ConsumerId>) -> bool {
        let Some(delivery) = self.pending.get_mut(id).filter(|delivery| delivery.consumer == UNASSIGNED) else {
            return false;
        };
        if let Some(consumer) = consumer {
            delivery.consumer = consumer.0;
            self.consumer_mut(consumer).pending.insert(id, ());
        } else {
            let count = delivery.count;
            self.release(id, count);
        }
        true
    }

    /// Removes an entry from the PEL. Returns false if it was not pending. O(log pending).
    pub fn acknowledge(&mut self, id: StreamId) -> bool {
        self.pending.remove(id).map(|delivery| self.unlink(id, delivery)).is_some()
    }

    /// An estimate of the work to free the group.
    pub(super) fn weight(&self) -> usize {
        1 + self.pending.len() / 16 + self.order.len()
    }

    /// Heap bytes. O(consumers + pending / 128).
    pub(super) fn heap_bytes(&self) -> usize {
        let own = |consumer: &Consumer| consumer.name.len() + consumer.pending.heap_bytes();
        self.name.len()
            + self.pending.heap_bytes()
            + self.queue.heap_bytes()
            + self.consumers.capacity() * size_of::<Option<Consumer>>()
            + self.order.capacity() * size_of::<u32>()
            + self.consumers().map(own).sum::<usize>()
    }

    /// Frees up to `budget` items of a group that is being discarded. Returns the remaining budget, or `None` if the
    /// budget ran out first.
    pub(super) fn free_some(&mut self, mut budget: usize) -> Option<usize> {
        while let Some(consumer) = self.consumers.last_mut() {
            while let Some(consumer) = consumer.as_mut().filter(|consumer| !consumer.pending.is_empty()) {
                budget = budget.checked_sub(1 + consumer.pending.pop_chunk() / 16)?;
            }
            budget = budget.checked_sub(1)?;
            self.consumers.pop();
        }
        self.order.clear();
        while !self.pending.is_empty() {
            budget = budget.checked_sub(1 + self.pending.pop_chunk() / 16)?;
        }
        while !self.queue.is_empty() {
            budget = budget.checked_sub(1 + self.queue.pop_chunk() / 16)?;
        }
        Some(budget)
    }
}
