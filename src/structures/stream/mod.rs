//! The stream type: an append-only [`Log`] of entries, and the consumer [`Group`]s that read it.
//!
//! Entries are packed about a hundred to a listpack node, which stores repeated field names only once (see `node`). The
//! nodes are kept in full chunks (see `ids`), so a small entry has about half a byte of overhead beyond its encoded
//! bytes. Pending entries use the same kind of chunks.

mod export;
mod group;
mod id;
mod idempotency;
mod ids;
mod log;
pub(super) mod node;
mod parts;
#[cfg(test)]
mod tests;

use crate::memory::{Mover, Relocate};
pub use export::ExportCursor;
pub use group::{Consumer, ConsumerId, Delivery, Group};
pub use id::{IdText, Seq, StreamId};
pub use idempotency::{Idempotency, Producer, Record, Retention};
pub(in crate::structures) use ids::IdMap;
pub use log::{HUGE_NODE, Log, NodeLimits, Trim};
pub use node::{Entry, Fields};
pub use parts::{Order, References};

/// A stream.
#[derive(Clone, Debug, Default)]
pub struct Stream {
    /// The entries.
    pub log: Log,
    /// The groups, by name.
    pub groups: Groups,
    /// Present once a producer has used an idempotency ID, or XCFGSET has run.
    pub idempotency: Option<Box<Idempotency>>,
    /// Whether it has ever had idempotency state or released entries. Once it is stored, only the keyspace sets this.
    pub is_extended: bool,
}

impl Relocate for Stream {
    fn relocate(&mut self, mover: &mut Mover) {
        self.log.relocate(mover);
        self.groups.list.iter_mut().for_each(|group| group.relocate(mover));
        mover.vector(&mut self.groups.list);
        if let Some(idempotency) = &mut self.idempotency {
            idempotency.relocate(mover);
            mover.boxed(idempotency);
        }
    }
}

/// The consumer groups of a stream.
#[derive(Clone, Debug, Default)]
pub struct Groups {
    list: Vec<Group>,
}

impl Groups {
    fn find(&self, name: &[u8]) -> Result<usize, usize> {
        self.list.binary_search_by(|group| group.name().cmp(name))
    }

    /// A group by name. O(log groups).
    pub fn get(&self, name: &[u8]) -> Option<&Group> {
        self.find(name).ok().map(|at| &self.list[at])
    }

    /// A group by name, mutably. O(log groups).
    pub fn get_mut(&mut self, name: &[u8]) -> Option<&mut Group> {
        self.find(name).ok().map(|at| &mut self.list[at])
    }

    /// Adds a group. Returns `None` if the name is taken. O(groups).
    pub fn add(&mut self, name: &[u8], last: StreamId, entries_read: Option<i64>) -> Option<&mut Group> {
        let at = self.find(name).err()?;
        self.list.insert(at, Group::new(name, last, entries_read));
        Some(&mut self.list[at])
    }

    /// Deletes a group, and returns whether it existed. O(pending).
    pub fn delete(&mut self, name: &[u8]) -> bool {
        self.find(name).map(|at| self.list.remove(at)).is_ok()
    }

    /// Removes an entry from the PEL of every group, and returns whether it was in any. O(groups · log pending).
    pub fn forget(&mut self, id: StreamId) -> bool {
        self.list.iter_mut().fold(false, |any, group| group.acknowledge(id) | any)
    }

    /// Whether any group has the entry pending or has not read it yet. O(groups · log pending).
    pub fn need(&self, id: StreamId) -> bool {
        self.list.iter().any(|group| group.last < id || group.delivery(id).is_some())
    }

    /// Whether any group has an entry of this range pending. O(groups · log pending).
    pub fn have_pending(&self, range: std::ops::RangeInclusive<StreamId>) -> bool {
        self.list
            .iter()
            .any(|group| group.pending_from(*range.start()).next().is_some_and(|(id, _)| id <= *range.end()))
    }

    /// The groups, sorted by name.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Group> {
        self.list.iter()
    }

    /// The number of groups. O(1).
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// Whether there are no groups.
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}

impl Stream {
    /// Returns the stream. A build without streams never holds one, so code that handles every type of value calls this
    /// to let the optimizer remove its branch for streams.
    #[inline(always)]
    pub fn if_built(&self) -> &Self {
        if cfg!(not(feature = "streams")) {
            unreachable!();
        }
        self
    }

    /// The time at which the next idempotency record expires, in Unix milliseconds.
    pub fn next_expiry(&self) -> Option<i64> {
        self.idempotency.as_ref()?.next_expiry()
    }

    /// The number of entries that have not been delivered to a group, or `None` if deletions make it unknown. O(1).
    pub fn lag(&self, group: &Group) -> Option<i64> {
        let log = &self.log;
        if log.added == 0 || log.is_empty() {
            return Some(0);
        }
        if group.last < log.first() && log.max_deleted < log.first() {
            return Some(log.len() as i64);
        }
        let read = group.entries_read.filter(|_| !log.has_gap_from(group.last)).or_else(|| log.position(group.last))?;
        Some((log.added as i64).wrapping_sub(read))
    }

    /// An estimate of the work to free the stream, from its nodes, pending entries, consumers and records. O(groups).
    pub fn weight(&self) -> usize {
        let records = self.idempotency.as_deref().map_or(0, Idempotency::record_count);
        self.log.node_count() + self.groups.iter().map(Group::weight).sum::<usize>() + records
    }

    /// Heap bytes. O(nodes + pending / 128).
    pub fn heap_bytes(&self) -> usize {
        self.log.heap_bytes()
            + self.groups.list.capacity() * size_of::<Group>()
            + self.groups.iter().map(Group::heap_bytes).sum::<usize>()
            + self.idempotency.as_deref().map_or(0, Idempotency::heap_bytes)
    }

    /// Frees about `budget` nodes, pending entries and consumers of a stream that is being discarded. Returns true when
    /// nothing is left.
    pub fn free_some(&mut self, budget: usize) -> bool {
        let mut left = budget - self.idempotency.as_mut().map_or(0, |records| records.expire(i64::MAX, budget));
        while left > 0 && self.log.drop_node() {
            left -= 1;
        }
        while let Some(group) = self.groups.list.last_mut().filter(|_| left > 0) {
            match group.free_some(left) {
                Some(rest) => {
                    left = rest;
                    self.groups.list.pop();
                }
                None => return false,
            }
        }
        self.log.node_count() == 0 && self.groups.is_empty() && self.next_expiry().is_none()
    }
}
