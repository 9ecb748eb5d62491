//! Refuses the writes that a full Durable Object could not store.
//!
//! A command changes memory before its effects are stored, so a write that turns out not to fit costs a restart. Once the
//! store has been full, each write is therefore checked first. Space that `residency/full_store.rs` would free counts as free.

use super::may_write::visit_request;
use super::table::Command;
use crate::commands::spec::{Spec, flags, marks};
use crate::engine::residency::KeyUse;
use crate::engine::{Engine, SessionId};
use crate::keyspace::{Entry, SEGMENTS};
use crate::persist::measure_snapshot;
use crate::resp::{Args, Fault};

/// Data is added only while this much is free. The rest is for the log of other writes, such as deletions.
const RESERVE: u64 = 64 << 10;

/// Every write needs two of SQLite's pages beyond its own size, because the shortest row may take as many.
const MIN_RESERVE: u64 = 8 << 10;

/// Deleting paged keys first adds amendments to their tables: up to this fraction of their size, and about this many bytes.
const AMENDMENT_SHARE: u64 = 32;
const MAX_AMENDMENT_BYTES: u64 = 256 << 10;

/// It frees space only as their pages are rewritten, which needs room for this many segments.
const REWRITTEN_SEGMENTS: u64 = 2;

/// New data relies on a rewrite only for what that frees beyond this fraction of the snapshot. Otherwise every few writes
/// could cause another. A measurement of the snapshot lasts for a change of the same size.
const MIN_GAIN_SHARE: u64 = 64;

/// The bytes that the log adds to each argument.
const LOGGED_ARGUMENT: usize = 8;

/// How much data a write adds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Growth {
    /// It is never refused.
    None,
    /// It adds little, or may only delete. It may use most of the reserve.
    Incidental,
    /// It is refused for `maxmemory` too.
    Data,
}

/// The state of the check.
#[derive(Default)]
pub(in crate::engine) struct SpaceCheck {
    /// The host knows roughly at which size the store is full.
    pub is_on: bool,
    /// At the last check, the reserve was neither free nor evictable. Merging keys into pages would use it up.
    pub is_short: bool,
    measured: Option<Measurement>,
}

/// The size of a snapshot, and the memory that its data took.
#[derive(Clone, Copy)]
struct Measurement {
    snapshot: u64,
    resident: u64,
}

fn growth_of(spec: &Spec) -> Growth {
    if !spec.has(flags::WRITE) {
        Growth::None
    } else if spec.has(flags::DENYOOM) {
        Growth::Data
    } else if spec.is_marked(marks::KEEPS) {
        Growth::Incidental
    } else {
        Growth::None
    }
}

fn logged_bytes(args: Args) -> u64 {
    (args.size() + LOGGED_ARGUMENT * args.len()) as u64
}

impl Engine {
    /// Checks all further writes, because the store is or has been full.
    pub fn watch_space(&mut self) {
        self.space_check.is_on = true;
        self.space_check.is_short = true;
    }

    /// The admission check for a client's request.
    #[cold]
    pub(super) fn check_space(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        if command.spec.runs_script() {
            // A script is checked at its first write, when it is too late to remove other keys.
            self.make_space(Growth::Data, logged_bytes(args));
            return Ok(());
        }
        let mut growth = Growth::None;
        let mut bytes = 0;
        visit_request(self.sessions.get(id), command, args, &mut |spec, args| {
            growth = growth.max(growth_of(spec));
            bytes += if spec.has(flags::WRITE) { logged_bytes(args) } else { 0 };
        });
        if growth == Growth::None && self.takes_paged_key(id, command.spec, args) {
            growth = Growth::Incidental;
        }
        self.make_space(growth, bytes).then_some(()).ok_or(Fault::STORAGE_FULL)
    }

    /// The check for the first write of a script. Any other write may follow it, and can no longer be refused.
    #[cold]
    pub(in crate::engine) fn check_space_in_script(&mut self, spec: &Spec, args: Args) -> Result<(), Fault> {
        let growth = growth_of(spec).max(Growth::Incidental);
        self.has_space(growth, logged_bytes(args)).then_some(()).ok_or(Fault::STORAGE_FULL)
    }

    /// Whether a write would copy a key from its page to the log.
    fn takes_paged_key(&mut self, id: SessionId, spec: &Spec, args: Args) -> bool {
        if !self.keyspace.has_pages() || !spec.has(flags::WRITE) || spec.is_marked(marks::DELETES_KEYS) {
            return false;
        }
        let db = self.sessions.caller(id).db;
        let mut is_paged = false;
        spec.visit_keys(args, &mut |index, _| {
            let Some(key) = args.get(index) else { return };
            // The command reports a failure when it loads the key again.
            let loaded = self.load_for_key(db, key, KeyUse::Lookup);
            is_paged |= loaded.is_ok() && self.keyspace.find(db, key).is_some_and(Entry::is_copy);
        });
        is_paged
    }

    /// Like [`Engine::has_space`], after removing expired keys if that is necessary.
    fn make_space(&mut self, growth: Growth, bytes: u64) -> bool {
        if growth == Growth::None || self.has_space(growth, bytes) {
            return true;
        }
        let keys = self.keyspace.key_count();
        if self.expiry.may_defer() {
            self.remove_expired(&|_| true);
        }
        self.expire_paged();
        self.keyspace.free_garbage();
        self.keyspace.key_count() < keys && self.has_space(growth, bytes)
    }

    /// Whether the store can take a write of `bytes` after those that are waiting. The cheapest tests come first.
    fn has_space(&mut self, growth: Growth, bytes: u64) -> bool {
        // Without a log, no reply promises that a write has been stored.
        let Some(disk) = self.keyspace.stored.disk().filter(|_| self.persist.log.is_on()).cloned() else { return true };
        let waiting = self.persist.log.waiting_bytes() as u64;
        let reserve = if growth == Growth::Data { RESERVE } else { 0 };
        let needed = waiting + (bytes + MIN_RESERVE).max(reserve) + self.reserve_for_pages();
        self.space_check.is_short = false;
        if disk.store.has_space(needed) {
            return true;
        }
        let stored = &self.keyspace.stored;
        let unused = stored.released_bytes() + stored.orphaned_bytes();
        let needed = needed.saturating_sub(unused + self.evictable_storage(needed));
        if needed == 0 {
            return true;
        }
        self.space_check.is_short = true;
        // A rewrite replaces the objects and the waiting effects with a snapshot, and compacts the pages.
        let replaced = disk.store.object_bytes() + waiting;
        let snapshot = self.snapshot_size().unwrap_or(replaced);
        let min_gain = if growth == Growth::Data { snapshot / MIN_GAIN_SHARE } else { 0 };
        let dead: u64 = self.keyspace.compactable_tables().map(|(bytes, _)| bytes).sum();
        let gain = (replaced + dead).saturating_sub(snapshot + min_gain);
        let needed = needed.saturating_sub(gain);
        needed == 0 || disk.store.has_space(needed)
    }

    /// The space that deleting paged keys takes before it frees any.
    fn reserve_for_pages(&self) -> u64 {
        let paged = self.keyspace.stored.paged().stored_bytes;
        (paged / AMENDMENT_SHARE).min(MAX_AMENDMENT_BYTES) + paged / SEGMENTS as u64 * REWRITTEN_SEGMENTS
    }

    /// About how much eviction can free in the store. The search ends once it has found `enough`.
    fn evictable_storage(&mut self, enough: u64) -> u64 {
        let stored = &self.keyspace.stored;
        if !self.may_evict_now() {
            return 0;
        }
        if !self.keyspace.policy().volatile_only {
            return stored.live_bytes();
        }
        let paged = *stored.paged();
        let has_other_values = stored.ledger().is_some_and(|ledger| ledger.live > paged.value_bytes);
        let part = |bytes: u64, some: u32, all: u32| bytes / u64::from(all.max(1)) * u64::from(some);
        let mut bytes = part(paged.bytes, paged.volatile, paged.keys);
        bytes += part(paged.value_bytes, paged.volatile_values, paged.values);
        if bytes >= enough || !has_other_values || self.load_all_chunks().is_err() {
            return bytes;
        }
        let residents = self.keyspace.evictable().filter(|(_, entry)| !entry.is_copy());
        for (_, entry) in residents {
            bytes += entry.stored_bytes();
            if bytes >= enough {
                break;
            }
        }
        bytes
    }

    /// The size of a new snapshot. Measuring it encodes all keys in memory, so a result lasts until they have changed much.
    fn snapshot_size(&mut self) -> Option<u64> {
        self.load_all_chunks().ok()?;
        let resident = self.resident_bytes() as u64;
        let is_current = |last: &Measurement| resident.abs_diff(last.resident) <= last.resident / MIN_GAIN_SHARE;
        let last = match self.space_check.measured.filter(is_current) {
            Some(last) => last,
            None => Measurement { snapshot: measure_snapshot(&self.keyspace)?, resident },
        };
        self.space_check.measured = Some(last);
        Some(last.snapshot + resident.saturating_sub(last.resident))
    }
}
