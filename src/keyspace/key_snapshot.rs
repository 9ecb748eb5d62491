//! Decides which keys a slot migration *follows*, and takes their snapshots.
//!
//! A migration sends most keys again if they are written meanwhile. A collection in parts can be far too large for that. But
//! its parts never change, so a clone of its root is a cheap snapshot, which the migration sends and then follows with the
//! effects on the key. Only this file knows that reason: `engine/cluster/following.rs` works with any [`KeySnapshot`].

use super::{Entry, KeyCursor, Keyspace, STORES_VALUES};
use crate::structures::parts::Hold;

/// A key as it was when its transfer began, without its TTL. Later writes, and sweeps of the store, leave it intact.
pub struct KeySnapshot {
    entry: Entry,
    heap_bytes: usize,
    stored_bytes: u64,
    /// The weight of a cursor at its start.
    weight: usize,
    _hold: Hold,
}

impl KeySnapshot {
    /// The key and its value.
    pub fn entry(&self) -> &Entry {
        &self.entry
    }

    /// The memory that it holds.
    pub fn heap_bytes(&self) -> usize {
        self.heap_bytes
    }

    /// Its share of [`Keyspace::max_followed_bytes`].
    pub fn stored_bytes(&self) -> u64 {
        self.stored_bytes
    }

    /// About how many KB lie ahead of a cursor in it.
    pub fn kilobytes_after(&self, cursor: &KeyCursor) -> usize {
        let share = cursor.weight() as f64 / self.weight.max(1) as f64;
        ((self.stored_bytes + self.heap_bytes as u64) as f64 * share / 1024.0) as usize
    }
}

impl Keyspace {
    /// Finds a key of database 0, as long as forwarding its effects is cheaper than sending it again.
    pub fn find_to_follow(&self, key: &[u8]) -> Option<&Entry> {
        self.find(0, key).filter(|entry| entry.value().has_parts())
    }

    /// Takes a snapshot of a key that should be followed, and returns it with a cursor at its start. Returns `None` for any
    /// other key, or if there is no memory for the snapshot.
    pub fn snapshot_to_follow(&self, key: &[u8]) -> Option<(KeySnapshot, KeyCursor)> {
        let store = self.stored.part_store()?;
        let entry = self.find_to_follow(key).filter(|entry| entry.need_to_copy().fits())?.copy_without_ttl();
        let cursor = KeyCursor::begin(&entry)?;
        let snapshot = KeySnapshot {
            heap_bytes: entry.footprint(0),
            stored_bytes: entry.value().part_bytes(),
            weight: cursor.weight(),
            entry,
            _hold: store.hold(),
        };
        Some((snapshot, cursor))
    }

    /// An upper bound on the stored bytes of all keys that should be followed.
    pub fn max_followed_bytes(&self) -> u64 {
        let has_parts = STORES_VALUES && self.stored.ledger().is_some_and(|ledger| ledger.has_parts);
        if has_parts { self.stored.live_bytes() } else { 0 }
    }
}
