//! Encodes the keys of a range of hash slots for a backup, as items of a file without its header and its databases.
//!
//! A position is a segment and an [`order_of`] within it. Keys have the same position in every instance, so the reader keeps
//! only that number. It can continue after a restart, or on the nodes that the slots have moved to, and gets no key twice.

use super::super::pages::walk_within;
use super::super::parts::reserve_piece;
use super::super::stored::StoredBytes;
use super::super::{Progress, StoredError, Writer, estimated_size};
use super::ops;
use crate::keyspace::{Entry, Keyspace, ORDER_END, SEGMENTS, SLOT_SHIFT, order_of};
use crate::memory::{copy_sparing, push_sparing};
use crate::structures::order::sort_by_key;
use std::ops::{Range, RangeInclusive};

/// The position after the last key of a database.
pub const END_POSITION: u64 = SEGMENTS as u64 * ORDER_END;

/// An upper bound on the bytes of an item, other than its key and value. It also makes a limit bound the number of keys.
const ITEM_OVERHEAD: usize = 32;

/// Consecutive keys of one database.
pub struct RangePiece {
    /// The position of the next key.
    pub next: u64,
    /// The names of the keys that are too large for a piece. DUMPPART reads them.
    pub large: Vec<Vec<u8>>,
    writer: Writer,
    db: usize,
    slots: RangeInclusive<u16>,
    limit: usize,
    /// About the size of the keys so far, including those that are large or have expired.
    covered: usize,
}

impl RangePiece {
    /// An empty piece, which is to cover `limit` bytes, and at most twice as many.
    pub fn new(db: usize, slots: RangeInclusive<u16>, from: u64, limit: usize) -> Self {
        RangePiece { next: from, large: Vec::new(), writer: Writer::new(), db, slots, limit, covered: 0 }
    }

    /// The items.
    pub fn bytes(&self) -> &[u8] {
        self.writer.bytes()
    }

    /// The segment that the next step reads, as a position of the keyspace. `None` if the piece is complete.
    pub fn next_segment(&mut self) -> Option<usize> {
        while self.next < END_POSITION && self.remaining_orders().is_empty() {
            self.next = (self.next + 1).next_multiple_of(ORDER_END);
        }
        (self.next < END_POSITION && self.covered < self.limit).then(|| self.segment())
    }

    /// Adds the next keys of a loaded segment. After an error, the step can be repeated.
    pub fn step(&mut self, space: &Keyspace) -> Result<(), StoredError> {
        let (orders, covered) = self.plan_step(space)?;
        let before = (self.writer.bytes().len(), self.large.len());
        let mut added = Ok(());
        let walked = walk_within(space, self.segment(), orders, &mut |entry| {
            if added.is_ok() {
                added = self.add(space, entry);
            }
        });
        let end = added.and(walked).inspect_err(|_| {
            self.writer.buffer().truncate(before.0);
            self.large.truncate(before.1);
        })?;
        self.next += end - self.next % ORDER_END;
        self.covered = self.covered.saturating_add(covered);
        Ok(())
    }

    fn segment(&self) -> usize {
        self.db * SEGMENTS + (self.next / ORDER_END) as usize
    }

    /// The orders of the current segment that are in the range of slots, and not yet visited.
    fn remaining_orders(&self) -> Range<u64> {
        let segment = self.next / ORDER_END;
        let first_order_from = |slot: u64| slot.saturating_sub(segment).div_ceil(SEGMENTS as u64) << SLOT_SHIFT;
        let start = first_order_from(u64::from(*self.slots.start()));
        start.max(self.next % ORDER_END)..first_order_from(u64::from(*self.slots.end()) + 1)
    }

    /// The next orders whose keys have at most `limit` bytes, or else a single order, and the size of those keys.
    fn plan_step(&self, space: &Keyspace) -> Result<(Range<u64>, usize), StoredError> {
        let orders = self.remaining_orders();
        let mut sizes: Vec<(u32, usize)> = Vec::new();
        let mut is_complete = true;
        let end = walk_within(space, self.segment(), orders.clone(), &mut |entry| {
            is_complete &= push_sparing(&mut sizes, (order_of(entry.key()), size_of_item(entry))).is_some();
        })?;
        is_complete.then_some(()).ok_or(StoredError::NoMemory(2 * size_of_val(&sizes[..])))?;
        sort_by_key(&mut sizes, |&(order, _)| order);
        let mut total: usize = 0;
        for &(order, size) in &sizes {
            if total.saturating_add(size) > self.limit && order > sizes[0].0 {
                return Ok((orders.start..order.into(), total));
            }
            total = total.saturating_add(size);
        }
        Ok((orders.start..end, total))
    }

    fn add(&mut self, space: &Keyspace, entry: &Entry) -> Result<(), StoredError> {
        if entry.expire_at().is_some_and(|at| at <= space.now()) {
            return Ok(());
        }
        let start = self.writer.bytes().len();
        let room = (2 * self.limit).saturating_sub(start);
        if !entry.exported().has_parts() && size_of_item(entry) <= room {
            reserve_piece(self.writer.buffer(), room).ok_or(StoredError::NoMemory(2 * self.limit))?;
            if self.write(space, entry)? {
                return Ok(());
            }
            self.writer.buffer().truncate(start);
        }
        let name = copy_sparing(entry.key());
        name.and_then(|name| push_sparing(&mut self.large, name)).ok_or(StoredError::NoMemory(entry.key().len()))
    }

    /// Returns false if the value has exceeded the piece, because its size was only estimated.
    fn write(&mut self, space: &Keyspace, entry: &Entry) -> Result<bool, StoredError> {
        let writer = &mut self.writer;
        if let Some(at) = entry.expire_at() {
            writer.byte(ops::EXPIRE_MS);
            writer.raw(&at.to_le_bytes());
        }
        writer.kind(entry.exported());
        writer.string(entry.key());
        let Some((reference, disk)) = entry.reference().zip(space.stored.disk()) else {
            return Ok(writer.value_piece(entry.value(), &mut Progress::default(), 2 * self.limit)?);
        };
        StoredBytes::new(reference).append(disk, usize::MAX, writer.buffer()).map(|()| true)
    }
}

fn size_of_item(entry: &Entry) -> usize {
    let stored = entry.reference().map(|reference| usize::try_from(reference.weight()).unwrap_or(usize::MAX));
    stored.unwrap_or_else(|| estimated_size(entry)).saturating_add(entry.key().len() + ITEM_OVERHEAD)
}
