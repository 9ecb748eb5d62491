//! Refuses the writes that a full Durable Object could not store.
//!
//! A command changes memory before its effects are stored, so a write that turns out not to fit costs a restart. Once the
//! store has been full, each write is therefore checked first. Space that `residency/full_store.rs` would free counts as free.
//!
//! A removal from a collection in parts first adds to its root: an unfolded leaf, tombstones or edits. The parts that it drops
//! pay for that, unless a COPY shares them. Such a removal is therefore checked like a write that adds data.

use super::may_write::visit_request;
use super::table::Command;
use crate::commands::spec::{Spec, flags, marks};
use crate::engine::residency::{KeyUse, MIN_RESERVE, RESERVE};
use crate::engine::{Engine, SessionId};
use crate::keyspace::{Entry, SEGMENTS};
use crate::persist::measure_snapshot;
use crate::rdb::SWEEP_READER;
use crate::resp::{Args, Fault};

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

/// A removal unfolds up to this many times the size of a leaf: one at each end, which can have twice the usual size.
const UNFOLDED_LEAVES: u64 = 4;

/// Named elements add up to this many times their size to a root. A sorted set returns to memory if its edits would take more.
const NAMED_GROWTH: u64 = 10;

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
    /// The orphaned bytes that a copy may still have. Only a sweep can tell.
    doubtful_orphans: u64,
}

/// What the removals of a request add to the roots of collections in parts.
#[derive(Default)]
struct RootGrowth {
    /// An upper bound.
    bytes: u64,
    /// It may not fit, and frees no space in return.
    is_lasting: bool,
}

/// The size of a snapshot, and the memory that its data took.
#[derive(Clone, Copy)]
struct Measurement {
    snapshot: u64,
    resident: u64,
}

impl SpaceCheck {
    /// Discards the measurement of the snapshot. It drifts when data changes its form but takes as much memory as before.
    pub fn forget_snapshot_size(&mut self) {
        self.measured = None;
    }
}

impl RootGrowth {
    /// The growth and the size of a write with these removals.
    fn added_to(self, growth: Growth, bytes: u64) -> (Growth, u64) {
        if self.is_lasting { (Growth::Data, bytes + self.bytes) } else { (growth, bytes) }
    }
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
        let db = self.database_of(id);
        let mut roots = RootGrowth::default();
        self.add_root_growth(&mut roots, db, command.spec, args);
        if let Some(transaction) = self.sessions.caller(id).transaction.take_if(|_| command.spec.name == "exec") {
            for (command, args) in &transaction.queue {
                self.add_root_growth(&mut roots, db, command.spec, args.args());
            }
            self.sessions.caller(id).transaction = Some(transaction);
        }
        let (growth, bytes) = roots.added_to(growth, bytes);
        self.make_space(growth, bytes).then_some(()).ok_or(Fault::STORAGE_FULL)
    }

    /// The check for the first write of a script. Any other write may follow it, and can no longer be refused.
    #[cold]
    pub(in crate::engine) fn check_space_in_script(
        &mut self,
        id: SessionId,
        spec: &Spec,
        args: Args,
    ) -> Result<(), Fault> {
        let db = self.database_of(id);
        let mut roots = RootGrowth::default();
        self.add_root_growth(&mut roots, db, spec, args);
        let (growth, bytes) = roots.added_to(growth_of(spec).max(Growth::Incidental), logged_bytes(args));
        self.has_space(growth, bytes).then_some(()).ok_or(Fault::STORAGE_FULL)
    }

    /// Adds the removals of one command.
    fn add_root_growth(&mut self, roots: &mut RootGrowth, db: usize, spec: &Spec, args: Args) {
        if !self.keyspace.stored.may_share_parts() {
            return;
        }
        if spec.is_marked(marks::DELETES_KEYS) {
            return self.search_before_deletion(db, spec, args);
        }
        if spec.is_marked(marks::IGNORES_VALUES) {
            return;
        }
        let max_bytes = if spec.is_marked(marks::BUFFERS_REMOVALS) {
            self.memory.hard_limit() as u64
        } else {
            UNFOLDED_LEAVES * self.keyspace.stored.part_sizes().leaf_bytes() as u64 + NAMED_GROWTH * logged_bytes(args)
        };
        spec.visit_keys(args, &mut |index, usage| {
            let Some(key) = args.get(index).filter(|_| usage.starts_with("RW") && usage.contains("delete")) else {
                return;
            };
            // The command reports a failure when it loads the key again.
            _ = self.load_for_key(db, key, KeyUse::Lookup);
            let Some(entry) = self.keyspace.find(db, key).filter(|entry| entry.value().has_parts()) else { return };
            roots.bytes += entry.stored_bytes().min(max_bytes);
            if roots.is_lasting || self.has_free_space(roots.bytes + RESERVE) || !self.has_shared_parts() {
                return;
            }
            // Loading the other chunks may have moved the key out.
            _ = self.load_for_key(db, key, KeyUse::Lookup);
            let space = &self.keyspace;
            roots.is_lasting = space.find(db, key).is_some_and(|entry| space.shares_parts(entry, SWEEP_READER));
        });
    }

    /// Searches for shared parts before a nearly full store deletes a collection. Afterwards, only a sweep could tell whether
    /// that has freed any space.
    fn search_before_deletion(&mut self, db: usize, spec: &Spec, args: Args) {
        let mut bytes = 0;
        spec.visit_keys(args, &mut |index, _| {
            // The command reports a failure when it loads the key again.
            _ = self.load_for_key(db, args.at(index), KeyUse::Lookup);
            let entry = self.keyspace.find(db, args.at(index));
            bytes += entry.filter(|entry| entry.value().has_parts()).map_or(0, Entry::stored_bytes);
        });
        if bytes > 0 && !self.has_free_space(bytes + RESERVE) {
            self.has_shared_parts();
        }
    }

    /// Whether any keys share parts. The orphans so far are doubtful, unless an earlier search has found none.
    fn has_shared_parts(&mut self) -> bool {
        let may_share_parts = self.keyspace.stored.may_share_parts();
        let has_shared_parts =
            may_share_parts && self.load_all_chunks().is_ok() && self.keyspace.has_shared_parts(SWEEP_READER);
        let orphaned = self.keyspace.stored.orphaned_bytes();
        let check = &mut self.space_check;
        if may_share_parts {
            check.doubtful_orphans = orphaned;
        } else if orphaned < check.doubtful_orphans {
            check.doubtful_orphans = 0;
        }
        has_shared_parts
    }

    /// The orphaned bytes that a sweep is certain to free. If there are others, a sweep becomes due.
    fn certain_orphans(&mut self) -> u64 {
        self.has_shared_parts();
        let doubtful = self.space_check.doubtful_orphans;
        if doubtful > 0 {
            self.keyspace.stored.update(|ledger| ledger.needs_sweep = true);
        }
        self.keyspace.stored.orphaned_bytes() - doubtful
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
        let needed = needed.saturating_sub(self.keyspace.stored.released_bytes() + self.evictable_storage(needed));
        if needed == 0 {
            return true;
        }
        let needed = needed.saturating_sub(self.certain_orphans());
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
