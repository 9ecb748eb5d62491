//! Stored values: with `maxstorage`, large values live in the host's [`ValueStore`], and memory is a cache of them.
//!
//! A large value is in one of three states:
//!
//! ```text
//!              move out                drop
//!   resident ───────────> cached <──────────────> unloaded
//!            <───────────             load
//!               write
//! ```
//!
//! A resident value is an ordinary one, which snapshots and the log contain. In the other states, the entry has a
//! [`Reference`] instead, and snapshots and the log contain only that. A stored value never changes: a write makes it
//! resident, and it is stored again under a new ID once it has gone cold. Loading and dropping are invisible.
//!
//! The engine loads a command's values before it runs (`cache.rs`), so handlers see ordinary values. `residents.rs` finds
//! the values to move out, and `reclaim.rs` deletes those that nothing refers to any more. `staging.rs` stores values before
//! the database has opened. A list, a stream or a sorted set above about 10 KB is stored in parts instead (`parts.rs`), and only
//! its root moves as above.

mod cache;
mod marking;
mod parts;
mod reclaim;
mod reference;
mod residents;
mod scan;
mod sharing;
mod staging;

pub use cache::Handle;
pub use marking::LoadValue;
pub use reclaim::SweepReader;
pub(super) use reference::Type;
pub use reference::{REFERENCE_BYTES, Reference};

use super::Counts;
use crate::structures::parts::PartStore;
use serde::{Deserialize, Serialize};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// Whether this build can store values.
pub const IS_BUILT: bool = cfg!(feature = "on-demand");

/// Smaller values are stored only together with their keys, see `keyspace::pages`.
pub const MIN_STORED: usize = 1024;

/// The host's store for values, which are byte strings with ascending IDs. Every call is synchronous, and an error is the
/// store's message. The host makes all values durable before its next write to the log or a snapshot.
pub trait ValueStore {
    /// Appends bytes to a new value. `is_last` completes it.
    fn write(&self, id: u64, bytes: &[u8], is_last: bool) -> Result<(), String>;

    /// Fills `buffer` from an offset in a value. Returns false if the value is missing or too short.
    fn read(&self, id: u64, offset: u64, buffer: &mut [u8]) -> Result<bool, String>;

    /// Deletes a value, if it exists.
    fn delete(&self, id: u64) -> Result<(), String>;

    /// Fills `ids` with the IDs from `first` on, in order, and returns their number.
    fn list(&self, first: u64, ids: &mut [f64]) -> Result<usize, String>;

    /// The highest ID that may be in use.
    fn last(&self) -> Result<u64, String>;

    /// The total length of all values, if the store knows it.
    fn size(&self) -> Result<Option<u64>, String>;

    /// Whether a write has failed for lack of space, which the host is about to ask the engine to free.
    fn lacks_space(&self) -> bool;

    /// Whether `bytes` more would fit, as far as the host knows.
    fn has_space(&self, bytes: u64) -> bool;

    /// The total length of the snapshot's and the log's objects, if they share their space with the values.
    fn object_bytes(&self) -> u64;
}

/// The totals of the stored values. The manifest and every log frame record them, so that opening need not load any key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// The last ID that was used.
    pub last_id: u64,
    /// Bytes of the values that keys refer to.
    pub live: u64,
    /// Bytes of the values that only a sweep can delete.
    pub orphaned: u64,
    /// The totals may be wrong, or a whole database was deleted, so a sweep is due at once.
    pub needs_sweep: bool,
    /// Keys have been paged. The format version records this.
    #[serde(skip)]
    pub has_pages: bool,
    /// Collections have been stored in parts. The format version records this, and implies `has_pages`.
    #[serde(skip)]
    pub has_parts: bool,
}

/// The store and its ledger, which the keyspace shares with the log and with running exports.
pub struct Disk {
    /// The host's store.
    pub store: Box<dyn ValueStore>,
    /// Present while the store's snapshot or log may contain a reference.
    pub ledger: Cell<Option<Ledger>>,
    /// Why an export could not read a value.
    pub failure: RefCell<Option<String>>,
}

/// The keyspace's state for stored values.
#[derive(Default)]
pub struct StoredValues {
    disk: Option<Rc<Disk>>,
    /// `maxstorage` in bytes, or 0 if no more values may be stored.
    limit: u64,
    /// There is a limit or a ledger.
    is_active: bool,
    is_full: bool,
    /// The IDs up to this one are taken, even if the ledger is gone.
    last_id: u64,
    /// The totals of the paged keys of all databases.
    paged: Counts,
    /// The lower of the memory limits.
    memory_size: usize,
    cache: cache::Cache,
    residents: residents::Search,
    /// Finds the keys with stored values that the policy may evict.
    pub(super) evictable: scan::SparseScan,
    reclaim: reclaim::Reclaim,
    staging: Option<staging::Staging>,
    /// A build without parts has no room for their state.
    parts: [parts::Parts; IS_BUILT as usize],
}

impl StoredValues {
    /// Whether values may be stored, or have been.
    #[inline(always)]
    pub fn is_active(&self) -> bool {
        IS_BUILT && self.is_active
    }

    /// Whether the stored values and keys exceed `maxstorage`.
    #[inline(always)]
    pub fn is_full(&self) -> bool {
        IS_BUILT && self.is_full
    }

    /// The bytes by which they exceed it.
    pub fn excess(&self) -> u64 {
        let ledger = self.ledger().filter(|_| self.limit > 0);
        ledger.map_or(0, |ledger| (ledger.live + self.counted_key_bytes()).saturating_sub(self.limit))
    }

    /// `maxstorage` in bytes, or 0.
    pub fn limit(&self) -> u64 {
        self.limit
    }

    /// Sets `maxstorage`.
    pub fn set_limit(&mut self, bytes: u64) {
        self.limit = bytes;
        self.set_ledger(self.ledger());
    }

    /// The totals of the paged keys of all databases.
    #[inline(always)]
    pub fn paged(&self) -> &Counts {
        &self.paged
    }

    pub(super) fn set_paged(&mut self, counts: Counts) {
        self.paged = counts;
        self.set_ledger(self.ledger());
    }

    /// The lower of the memory limits.
    pub fn memory_size(&self) -> usize {
        self.memory_size
    }

    /// See [`StoredValues::memory_size`].
    pub fn set_memory_size(&mut self, bytes: usize) {
        self.memory_size = bytes;
        self.part_store().iter().for_each(|store| store.set_memory_size(bytes));
        self.set_ledger(self.ledger());
    }

    /// The bytes of paged keys that count towards `maxstorage`. Those that would fit in memory do not, so paging never lowers
    /// the capacity of a database.
    pub fn counted_key_bytes(&self) -> u64 {
        self.paged.bytes.saturating_sub(self.memory_size as u64)
    }

    /// The size of the values, pages and directories that are in use.
    pub fn live_bytes(&self) -> u64 {
        self.ledger().map_or(0, |ledger| ledger.live.saturating_add(self.paged.stored_bytes))
    }

    /// The last ID that was used.
    pub fn last_id(&self) -> u64 {
        self.last_id
    }

    /// The store, if the host has provided one.
    pub fn disk(&self) -> Option<&Rc<Disk>> {
        self.disk.as_ref().filter(|_| IS_BUILT)
    }

    /// Takes the host's store, before recovery.
    pub fn attach(&mut self, store: Box<dyn ValueStore>) {
        // A starting server has provided it for its import already, and the staged parts refer to it.
        if self.is_staging() && self.disk.is_some() {
            return;
        }
        let disk = Rc::new(Disk { store, ledger: Cell::new(None), failure: RefCell::new(None) });
        self.parts.iter_mut().filter(|_| IS_BUILT).for_each(|parts| parts.store = PartStore::new(disk.clone()));
        self.disk = Some(disk);
        self.set_memory_size(self.memory_size);
    }

    /// The totals, if the store may contain references.
    pub fn ledger(&self) -> Option<Ledger> {
        self.disk()?.ledger.get()
    }

    /// Replaces the totals.
    pub fn set_ledger(&mut self, ledger: Option<Ledger>) {
        let Some(disk) = self.disk() else { return };
        disk.ledger.set(ledger);
        self.is_active = self.limit > 0 || ledger.is_some();
        self.is_full = self.excess() > 0;
        self.last_id = self.last_id.max(ledger.map_or(0, |ledger| ledger.last_id));
    }

    /// Changes the totals, and creates the ledger if there is none.
    pub fn update(&mut self, change: impl FnOnce(&mut Ledger)) {
        let mut ledger = Ledger { last_id: self.last_id, ..self.ledger().unwrap_or_default() };
        change(&mut ledger);
        ledger.has_pages |= self.paged.stored_bytes > 0;
        self.set_ledger(Some(ledger));
    }

    /// Takes the ID for a new value.
    pub fn next_id(&mut self) -> u64 {
        self.update(|ledger| ledger.last_id += 1);
        self.last_id
    }

    /// Compares the ledger with the store after recovery. A crash can leave values that the ledger does not count.
    pub fn check_store(&mut self) -> Result<(), String> {
        let Some(disk) = self.disk() else { return Ok(()) };
        let (last, size, ledger) = (disk.store.last()?, disk.store.size()?, self.ledger().unwrap_or_default());
        self.last_id = self.last_id.max(last);
        self.note_persisted();
        if size.map_or(last > ledger.last_id, |size| size > self.live_bytes() + ledger.orphaned) {
            self.request_sweep();
        }
        Ok(())
    }

    /// Forgets all values, because the store has been emptied.
    pub fn reset(&mut self) {
        self.reclaim = Default::default();
        self.part_store().iter().for_each(|store| _ = store.drop_cached());
        self.set_ledger(None);
    }

    /// Returns the error of an export that could not read a value, once.
    pub fn take_failure(&self) -> Option<String> {
        self.disk()?.failure.take()
    }
}

impl crate::memory::Relocate for StoredValues {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        if IS_BUILT {
            self.cache.relocate(mover);
            self.reclaim.relocate(mover);
            self.parts.iter_mut().for_each(|parts| parts.relocate(mover));
        }
    }
}
