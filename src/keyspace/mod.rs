//! The keyspace: the databases and their keys, expiration, eviction, and the record of the changes that a command made.
//! Each database is split into segments by hash slot. The time, the seed and the limits are passed in, and nothing here
//! depends on sessions or on the protocol.

mod access;
mod auto;
mod changes;
mod database;
mod entry;
mod events;
mod eviction;
mod eviction_log;
mod export;
mod fields;
mod footprint;
mod key_copies;
mod key_cursor;
mod key_snapshot;
mod record_memory;
mod segment_set;
mod keys;
mod lazy_free;
mod local_expiry;
mod old_entries;
mod pages;
#[cfg(feature = "fast-paths")]
mod prefetch;
mod readings;
mod reclaim;
mod stored;
mod streams;
mod tracker;
mod unloaded;
mod value;
mod versions;

pub use access::Used;
pub use changes::{Changes, Class, Effect, EffectReader, Event, SetEffect, SplicedEffect, Unfolded, Words};
pub use database::{Database, SEGMENTS};
pub use entry::{Entry, StringMut};
pub use eviction::{Order, Policy, Victims};
pub use eviction_log::{Evicted, EvictionLog, Ranked};
pub use export::{ExportId, Next};
pub use key_copies::KeyCopier;
pub use key_cursor::KeyCursor;
pub use key_snapshot::KeySnapshot;
pub use keys::{Expiry, Keys};
pub use pages::{
    Blob, BlobKind, CopyInfo, Counts, MAX_BATCH, Moves, ORDER_END, PageTable, SLOT_SHIFT, TableError, Traits,
    WantedKeys, order_of,
};
#[cfg(feature = "fast-paths")]
pub use prefetch::PREFETCH_BATCH;
pub use readings::{Part, PartEncoder, ReadCursor, ReadError, Readings, note_unreadable};
pub use stored::{
    Disk, Handle, IS_BUILT as STORES_VALUES, Ledger, MIN_STORED, REFERENCE_BYTES, Reference, StoredValues, SweepReader,
    ValueStore,
};
pub use tracker::{Cut, Lost, Tracker};
pub use unloaded::{Change, Summary, position_of};
pub use value::{Str, StrRef, Value, ValueRef};
pub use versions::Versions;

use crate::bytes::Rng;
use crate::memory::{CompactableHeap, Mover, Need, Relocate, Stretch, allocated};
use crate::structures::Limits;
use crate::structures::dict::Dict;
use crate::structures::sorted_set::SortedSet;
use crate::structures::stream::{NodeLimits, Retention};
use std::rc::Rc;

/// How long active expiry waits for memory. An expired key cannot be read meanwhile.
const EXPIRY_RETRY_MS: i64 = 1000;

/// Size limits, mostly those at which a compact encoding is converted. Each field names its Redis CONFIG parameters.
#[derive(Clone, Copy, Debug)]
pub struct EncodingLimits {
    /// `hash-max-listpack-entries`, `hash-max-listpack-value`.
    pub hash: Limits,
    /// `set-max-listpack-entries`, `set-max-listpack-value`.
    pub set: Limits,
    /// `set-max-intset-entries`.
    pub intset: usize,
    /// `zset-max-listpack-entries`, `zset-max-listpack-value`.
    pub sorted_set: Limits,
    /// `list-max-listpack-size`: a size class in bytes if negative, a number of entries if positive.
    pub list: i64,
    /// `hll-sparse-max-bytes`: longest sparse HyperLogLog in bytes.
    pub sparse: usize,
    /// `stream-node-max-bytes`, `stream-node-max-entries`.
    pub stream: NodeLimits,
    /// `stream-idmp-duration`, `stream-idmp-maxsize`.
    pub idempotency: Retention,
    /// `proto-max-bulk-len`: longest string in bytes.
    pub bulk: usize,
    /// `lazyfree-lazy-user-flush`: a flush without SYNC or ASYNC frees its memory lazily.
    pub lazy_flush: bool,
}

impl EncodingLimits {
    /// Lifts `proto-max-bulk-len` for replaying the log, which may predate a lower limit. Returns the old value.
    pub fn lift_bulk(&mut self) -> usize {
        std::mem::replace(&mut self.bulk, usize::MAX >> 1)
    }

    /// Redis' defaults. Hash tables that replace a compact encoding hash with `seed`.
    fn new(seed: u64) -> Self {
        let small = Limits { entries: 128, value: 64, seed };
        let hash = Limits { entries: 512, ..small };
        EncodingLimits {
            hash,
            set: small,
            intset: 512,
            sorted_set: small,
            list: -2,
            sparse: 3000,
            stream: NodeLimits { bytes: 4096, entries: 100 },
            idempotency: Retention::DEFAULT,
            bulk: 512 << 20,
            lazy_flush: false,
        }
    }
}

/// Counters that INFO reports.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stats {
    /// Reads that found their key.
    pub hits: u64,
    /// Reads that did not find their key.
    pub misses: u64,
    /// Keys that expired.
    pub expired: u64,
    /// Hash fields that expired.
    pub expired_fields: u64,
    /// Keys that were evicted.
    pub evicted: u64,
    /// Large values, and entries of flushed databases, that were freed lazily.
    pub freed: u64,
    /// Uses of a stored value that found it in memory.
    pub memory_hits: u64,
    /// Uses that read it from the store.
    pub storage_hits: u64,
    /// Keys that were loaded from pages.
    pub key_loads: u64,
}

/// All databases, and the state that commands on them share.
pub struct Keyspace {
    pub(crate) databases: Vec<Database>,
    now_us: i64,
    pub(crate) now: i64,
    pub(crate) access: access::Access,
    pub(crate) eviction: eviction::Eviction,
    /// Whether a read updates the key's LRU or LFU data. False under CLIENT NO-TOUCH.
    pub(crate) touches: bool,
    pub(crate) seed: u64,
    /// The only source of randomness for commands.
    pub rng: Rng,
    /// The changes that the running command has made.
    pub changes: Changes,
    /// Counters for INFO.
    pub stats: Stats,
    /// The limits of the compact encodings.
    pub limits: EncodingLimits,
    /// Large values that were removed from the keyspace, for example by UNLINK. They are freed a slice at a time.
    pub(crate) garbage: Vec<Value>,
    pub(crate) garbage_limit: lazy_free::GarbageLimit,
    /// The database and key of each sorted set that still has removed members to free.
    sets_to_purge: Vec<(usize, Box<[u8]>)>,
    /// The tables of lazily flushed databases. They are also freed a slice at a time.
    flushed: Vec<Dict<Entry>>,
    /// The number of times that a database was flushed.
    pub flushes: u64,
    /// The database and segment at which the next slice of active expiry starts.
    pub(crate) expiry_cursor: (usize, usize),
    /// When to retry the removal of an expired key, if there was no memory to copy its name.
    expiry_retry_at: i64,
    /// Some hash may be hiding expired fields, because there were too many to remove at once.
    pub(crate) backlog: bool,
    /// Tracks writes for snapshots, full synchronizations and slot migrations.
    pub tracker: Tracker,
    /// The values that `maxstorage` keeps in the store.
    pub stored: StoredValues,
    /// The keys that it keeps there.
    paging: pages::Paging,
    /// A string has grown since [`Keyspace::trim_strings`] last ran.
    pub(crate) has_spare_capacity: bool,
    /// Version counters, with which a host validates its read cache.
    versions: Versions,
    /// The cached place of the running command's key.
    pub(crate) known: CachedPlace,
    #[cfg(feature = "fast-paths")]
    prefetched: prefetch::Prefetched,
    /// The source code of the function libraries, which belong to no database.
    pub libraries: Vec<Rc<[u8]>>,
    /// Whether `libraries` is known to be sorted by name. Those from a file or a master may be in any order.
    pub has_sorted_libraries: bool,
    library_bytes: usize,
    /// Nothing expires. Set while a log or a master's stream is applied, which has an explicit deletion for each
    /// expiration.
    pub suspends_expiry: bool,
    /// A log is being replayed. Its commands have succeeded before, so they must succeed under any current settings.
    pub replays: bool,
    /// Expired keys and fields are hidden, and stay until the master deletes them.
    pub hides_expired: bool,
    /// This is a replica that accepts writes from its own clients.
    is_writable_replica: bool,
    /// Writes are paused: expired keys and fields are hidden as on a replica, and deleted after the pause.
    pub defers_expiry: bool,
    /// This keyspace belongs to a cluster node, which has only one database.
    pub is_clustered: bool,
}

/// A key and its cached place. Commands look up their key several times, and this avoids hashing it again.
#[derive(Clone, Copy)]
pub(crate) struct CachedPlace {
    /// The address of the key's bytes. It identifies the key while the command that has it as an argument runs.
    address: usize,
    length: usize,
    place: database::Place,
}

impl CachedPlace {
    /// Matches no key.
    const NONE: CachedPlace = CachedPlace { address: 0, length: usize::MAX, place: database::Place::NONE };
}

impl Keyspace {
    /// Changes the seed of all random generators and hash tables. The keyspace must be empty.
    pub(crate) fn reseed(&mut self, seed: u64) {
        debug_assert!(self.databases.iter().all(|database| database.is_empty()));
        (self.seed, self.rng) = (seed, Rng::new(seed));
        self.access.reseed(seed);
        for limits in [&mut self.limits.hash, &mut self.limits.set, &mut self.limits.sorted_set] {
            limits.seed = seed;
        }
    }

    /// Creates `databases` empty databases whose tables hash with `seed`.
    pub fn new(databases: usize, seed: u64) -> Self {
        Keyspace {
            databases: (0..databases).map(|_| Database::default()).collect(),
            now_us: 0,
            now: 0,
            access: access::Access::new(seed),
            eviction: eviction::Eviction::new(),
            touches: true,
            seed,
            rng: Rng::new(seed),
            changes: Changes::default(),
            stats: Stats::default(),
            limits: EncodingLimits::new(seed),
            garbage: Vec::new(),
            garbage_limit: Default::default(),
            sets_to_purge: Vec::new(),
            flushed: Vec::new(),
            flushes: 0,
            expiry_cursor: (0, 0),
            expiry_retry_at: i64::MIN,
            backlog: false,
            versions: Versions::default(),
            known: CachedPlace::NONE,
            #[cfg(feature = "fast-paths")]
            prefetched: prefetch::Prefetched::NONE,
            has_spare_capacity: false,
            tracker: Tracker::default(),
            stored: StoredValues::default(),
            paging: Default::default(),
            libraries: Vec::new(),
            has_sorted_libraries: false,
            library_bytes: 0,
            suspends_expiry: false,
            replays: false,
            hides_expired: false,
            is_writable_replica: false,
            defers_expiry: false,
            is_clustered: false,
        }
    }

    /// Whether every read of a key counts, as under the LFU policies. Otherwise one read per second is enough.
    pub(crate) fn counts_uses(&self) -> bool {
        self.access.by_frequency
    }

    /// Caches the place of the next command's key. The key's bytes must not move or change until [`Keyspace::forget`].
    #[inline]
    pub(crate) fn remember(&mut self, key: &[u8]) {
        #[cfg(feature = "fast-paths")]
        let place = self.prefetched.take(key).unwrap_or_else(|| database::place(self.seed, key));
        #[cfg(not(feature = "fast-paths"))]
        let place = database::place(self.seed, key);
        self.known = CachedPlace { address: key.as_ptr() as usize, length: key.len(), place };
    }

    /// Clears the place that [`Keyspace::remember`] cached.
    #[inline]
    pub(crate) fn forget(&mut self) {
        self.known.length = usize::MAX;
    }

    /// Sets the time that commands see, in microseconds since 1970.
    #[inline]
    pub fn set_clock(&mut self, now_us: i64) {
        if now_us != self.now_us {
            self.now_us = now_us;
            self.now = now_us.div_euclid(1000);
            self.access.set_clock(self.now);
        }
    }

    /// The time that commands see, in milliseconds since 1970.
    #[inline]
    pub fn now(&self) -> i64 {
        self.now
    }

    /// The time that commands see, in microseconds since 1970.
    pub fn now_us(&self) -> i64 {
        self.now_us
    }

    /// The number of databases.
    pub fn databases(&self) -> usize {
        self.databases.len()
    }

    /// The number of keys in all databases.
    pub fn key_count(&self) -> usize {
        (0..self.databases()).map(|db| self.database(db).len()).sum()
    }

    /// The keys of database `index`. Panics when there is no such database.
    #[inline]
    pub fn keys(&mut self, index: usize) -> Keys<'_> {
        debug_assert!(index < self.databases.len());
        Keys { space: self, db: index }
    }

    /// Database `index`, for counting and iterating.
    pub fn database(&self, index: usize) -> &Database {
        &self.databases[index]
    }

    /// The entry of `key`, even if it has expired. The key must have been loaded, or a paged one would count as missing.
    #[cfg_attr(debug_assertions, track_caller)]
    pub fn find(&self, db: usize, key: &[u8]) -> Option<&Entry> {
        self.assert_loaded(db, key);
        self.find_in_memory(db, key)
    }

    /// The entry of `key`, if it is in memory. `None` does not show that the key is missing.
    pub fn find_in_memory(&self, db: usize, key: &[u8]) -> Option<&Entry> {
        self.databases[db].find(database::place(self.seed, key), key)
    }

    /// The share of its hash table, in bytes, that the entry of `key` accounts for. Empty buckets are divided among all
    /// entries. Returns 0 for an empty database. O(1).
    pub fn entry_share(&self, db: usize, key: &[u8]) -> usize {
        self.databases[db].entry_share(database::place(self.seed, key))
    }

    /// The idle time or access frequency of an entry.
    pub fn used(&self, entry: &Entry) -> Used {
        self.access.used(entry.access())
    }

    /// Swaps two databases (SWAPDB).
    pub fn swap(&mut self, a: usize, b: usize) {
        if a != b {
            self.touch_all_keys(a);
            self.touch_all_keys(b);
            [a, b].into_iter().for_each(|db| self.save_readings(db, None));
            self.will_write_all();
            self.meter_key(None);
            self.databases.swap(a, b);
            self.tracker.exchange(a, b);
            if stored::IS_BUILT {
                self.swap_cached(a, b);
            }
            self.touch_all_keys(a);
            self.touch_all_keys(b);
            self.changes.dirty += 1;
        }
    }

    /// Empties database `index`, and returns the number of keys that it held. If `lazily`, its memory is freed in
    /// slices.
    pub fn flush(&mut self, index: usize, lazily: bool) -> usize {
        self.flushes += 1;
        self.access.auto.forget_ghosts();
        self.touch_all_keys(index);
        self.save_readings(index, None);
        self.will_write_all();
        self.meter_key(None);
        self.tracker.emptied(index);
        let old = std::mem::take(&mut self.databases[index]);
        let count = old.len();
        self.count_paged();
        self.release_database(&old);
        if lazily {
            self.limit_garbage();
            self.flushed.extend(old.into_tables());
        }
        self.changes.dirty += count as u64;
        count
    }

    /// Whether the running command comes from a master or a log. Checks that only apply to clients are skipped then.
    pub fn is_repeated(&self) -> bool {
        self.suspends_expiry || self.replays
    }

    /// An empty keyspace with the same settings, to load data into before [`Keyspace::adopt`].
    pub fn beside(&self) -> Keyspace {
        let mut other = Keyspace::new(self.databases(), self.seed);
        other.set_clock(self.now_us);
        other.limits = self.limits;
        // Loading renumbers the members of sorted sets. A new seed makes ZSCAN restart at a cursor from before the load.
        other.limits.sorted_set.seed = Rng::new(self.limits.sorted_set.seed).next_u64();
        other.set_policy(self.policy());
        other
    }

    /// Replaces all data with that of a keyspace from [`Keyspace::beside`]. The old data is freed lazily.
    pub fn adopt(&mut self, other: Keyspace) {
        for (index, database) in other.databases.into_iter().enumerate().take(self.databases.len()) {
            self.flush(index, true);
            self.databases[index] = database;
            self.touch_all_keys(index);
        }
        if self.stored.is_active() {
            self.note_all_written();
            self.count_paged();
            self.count_stored();
        }
        if self.stored.ledger().is_some() {
            self.stored.request_sweep();
        }
        self.backlog |= other.backlog;
        self.access.auto = other.access.auto;
        self.limits.sorted_set.seed = other.limits.sorted_set.seed;
    }

    /// Marks every key of a database as touched, for WATCH and blocked clients.
    fn touch_all_keys(&mut self, index: usize) {
        self.changes.whole = true;
        if self.changes.record_whole {
            let (database, touched) = (&self.databases[index], &mut self.changes.touched);
            let lengths = database.iter().map(|entry| allocated(entry.key().len()));
            let (bytes, longest) = lengths.fold((0, 0), |(bytes, longest), one| (bytes + one, one.max(longest)));
            let mut need = Need::default();
            need.piece((touched.len() + database.len()) * size_of::<(usize, Box<[u8]>)>());
            if database.absent_keys() == 0 && need.blocks(bytes, longest).piece(longest).fits() {
                touched.reserve_exact(database.len());
                touched.extend(database.iter().map(|entry| (index, entry.key().into())));
            } else {
                self.changes.touches_all = true;
            }
        }
    }

    /// Whether any values are waiting to be freed.
    pub fn has_garbage(&self) -> bool {
        !self.garbage.is_empty() || !self.flushed.is_empty() || !self.sets_to_purge.is_empty()
    }

    /// The number of values, and of entries of flushed databases, that are waiting to be freed.
    pub fn garbage_len(&self) -> usize {
        self.garbage.len() + self.flushed.iter().map(Dict::len).sum::<usize>()
    }

    /// Frees all values that are waiting to be freed.
    pub fn free_garbage(&mut self) {
        while self.free_some(100_000) {}
    }

    /// Frees about `budget` elements of removed values. Returns whether any are left.
    pub fn free_some(&mut self, budget: usize) -> bool {
        let mut left = budget as isize;
        while left > 0 {
            if let Some(value) = self.garbage.last_mut() {
                left -= value.view().weight().min(budget) as isize + 1;
                if value.free_some(budget) {
                    self.garbage.pop();
                    self.stats.freed += 1;
                }
            } else if let Some((db, key)) = self.sets_to_purge.last() {
                // Removing a member from a sorted set costs several times as much as dropping a value.
                left -= budget as isize / 2 + 1;
                let place = database::place(self.seed, key);
                let entry = self.databases.get_mut(*db).and_then(|database| database.find_mut(place, key));
                if entry.and_then(Entry::get_mut::<SortedSet>).is_none_or(|set| set.purge(budget / 8)) {
                    self.sets_to_purge.pop();
                }
            } else if let Some(table) = self.flushed.last_mut() {
                left -= 1;
                match table.pop_any() {
                    Some(entry) if entry.value().is_large() => self.garbage.push(entry.into_value()),
                    Some(_) => self.stats.freed += 1,
                    None => drop(self.flushed.pop()),
                }
            } else {
                return false;
            }
        }
        self.has_garbage()
    }

    /// Whether a key has expired fields or idempotency records that may be removed now.
    pub(crate) fn has_expired_fields(&self, db: usize, key: &[u8]) -> bool {
        let may_remove = !self.suspends_expiry && !self.retains_expired();
        may_remove && self.find(db, key).is_some_and(|entry| entry.value().soonest() <= self.now)
    }

    /// Milliseconds until a loaded key, or the first of its fields, expires.
    pub fn time_to_expiry(&self, db: usize, key: &[u8]) -> Option<i64> {
        let entry = self.find(db, key)?;
        let deadlines = [entry.deadline(), entry.value().soonest()];
        deadlines.into_iter().filter(|at| (self.now..entry::NEVER).contains(at)).min().map(|at| at - self.now)
    }

    /// Whether expired keys and fields are hidden instead of deleted.
    pub fn retains_expired(&self) -> bool {
        self.hides_expired || self.defers_expiry
    }

    /// Drops the resident keys that pass a test and records nothing, during recovery. It works without free memory.
    /// Returns their number.
    pub fn drop_where(&mut self, test: &dyn Fn(&Entry) -> bool) -> u64 {
        self.drop_in(0..self.databases.len() * SEGMENTS, test)
    }

    /// The same for the segments at some positions.
    pub fn drop_in(&mut self, positions: std::ops::Range<usize>, test: &dyn Fn(&Entry) -> bool) -> u64 {
        let test = &|entry: &Entry| !entry.is_copy() && test(entry);
        let (mut count, mut hashes) = (0, [0; 128]);
        for position in positions {
            let (db, segment, mut cursor) = (position / SEGMENTS, position % SEGMENTS, 0);
            while let Some(found) = self.databases[db].find_where(self.seed, segment, &mut cursor, test, &mut hashes) {
                for &hash in &hashes[..found] {
                    let place = database::Place { segment, hash };
                    // Only exports need the name, and none is running.
                    self.keys(db).will_write(place, b"");
                    count += u64::from(self.databases[db].remove_if(place, test).is_some());
                }
            }
        }
        count
    }

    /// Runs one slice of active expiry. Visits about `budget` entries of the segments that may have expired keys or
    /// fields, and removes at most about twice as many keys and fields. Returns whether more may have expired.
    pub fn expire_some(&mut self, budget: usize) -> bool {
        if self.suspends_expiry || self.defers_expiry {
            return false;
        }
        // Each slice is a batch of its own, so that it makes progress whatever was recorded before.
        self.changes.removed_bytes = 0;
        if self.hides_expired {
            return self.expire_local(budget);
        }
        let mut visited = 0;
        let segments = self.databases.len() * SEGMENTS;
        for _ in 0..segments {
            let (db, segment) = self.expiry_cursor;
            if self.databases[db].segment_due(segment, self.now) {
                if visited >= budget || self.changes.is_batch_full() {
                    return true;
                }
                let mut due = Vec::new();
                let copier = &mut self.changes.key_copier();
                let (seen, finished) = self.databases[db].find_due(segment, self.now, budget, copier, &mut due);
                visited += seen;
                if copier.has_refused && due.is_empty() {
                    self.expiry_retry_at = self.now + EXPIRY_RETRY_MS;
                }
                let mut keys = self.keys(db);
                for key in due {
                    visited += keys.expire_due(&key, (3 * budget).saturating_sub(visited));
                }
                if !finished {
                    return true;
                }
            } else if segment == 0 && self.databases[db].soonest() > self.now {
                self.expiry_cursor = ((db + 1) % self.databases.len(), 0);
                if self.expiry_cursor.0 == 0 && self.databases.iter().all(|db| db.soonest() > self.now) {
                    break;
                }
                continue;
            }
            self.expiry_cursor =
                if segment + 1 < SEGMENTS { (db, segment + 1) } else { ((db + 1) % self.databases.len(), 0) };
        }
        let more = self.databases.iter().any(|db| db.soonest() <= self.now);
        self.backlog &= more;
        more && self.expiry_retry_at <= self.now
    }

    /// No key or field expires before this time, in milliseconds since 1970. `None` if nothing has a TTL.
    pub fn next_expiry(&self) -> Option<i64> {
        if self.hides_expired {
            return self.next_local_expiry().map(|at| at.max(self.expiry_retry_at));
        }
        let soonest = self.databases.iter().map(Database::soonest).min().unwrap_or(i64::MAX);
        (soonest != i64::MAX).then_some(soonest.max(self.expiry_retry_at))
    }
}

/// The number of bytes read from a heap block to find the entry that owns it.
const OWNER_LOOKUP_BYTES: usize = 1024;

impl Keyspace {
    /// A range of the heap that starts at a random entry. `None` if there are no keys, or the heap ends too early.
    pub(crate) fn some_stretch(&mut self, ground: &dyn CompactableHeap, bytes: usize) -> Option<Stretch> {
        let held = (0..self.databases.len()).max_by_key(|&db| self.databases[db].weight(false))?;
        let entry = self.databases[held].random(&mut self.rng)?;
        // SAFETY: an entry's block is in use.
        unsafe { Stretch::from(ground, entry.block_address(), bytes) }
    }

    /// Moves the entries out of a range of the heap. With `with_tables`, also moves the hash tables.
    pub(crate) fn clear_stretch(&mut self, stretch: &Stretch, mover: &mut Mover, with_tables: bool) {
        let mut bytes = [0; OWNER_LOOKUP_BYTES];
        for block in &stretch.blocks {
            let owner = Entry::key_in(block.read(&mut bytes)).and_then(|key| {
                let place = database::place(self.seed, key);
                let mut entries = self.databases.iter_mut().filter_map(|database| database.find_mut(place, key));
                entries.find(|entry| entry.block_address() as usize == block.at)
            });
            if let Some(entry) = owner {
                entry.relocate(mover);
            }
        }
        if with_tables {
            let segments = self.databases.iter_mut().flat_map(|database| &mut database.segments);
            segments.for_each(|segment| segment.entries.relocate_tables(mover));
        }
    }
}

impl Relocate for Keyspace {
    fn relocate(&mut self, mover: &mut Mover) {
        for segment in self.databases.iter_mut().flat_map(|database| &mut database.segments) {
            segment.prefetch();
            segment.entries.relocate(mover);
        }
        self.databases.iter_mut().for_each(|database| mover.vector(&mut database.segments));
        self.tracker.relocate(mover);
        self.stored.relocate(mover);
        if STORES_VALUES {
            self.relocate_pages(mover);
        }
        self.eviction.relocate(mover);
        self.access.auto.relocate(mover);
        mover.vector(&mut self.garbage);
        mover.vector(&mut self.sets_to_purge);
        mover.vector(&mut self.flushed);
        mover.vector(&mut self.changes.effects);
        mover.vector(&mut self.changes.removals);
        mover.vector(&mut self.changes.events);
        mover.vector(&mut self.changes.touched);
        mover.vector(&mut self.changes.woken);
    }
}

impl Keyspace {
    /// The length of all function libraries. They are saved and loaded in one piece, so for memory they count as one
    /// long key name.
    pub fn library_bytes(&self) -> usize {
        self.library_bytes
    }

    /// Replaces the function libraries.
    pub fn set_libraries(&mut self, libraries: Vec<Rc<[u8]>>) {
        self.library_bytes = libraries.iter().map(|code| code.len()).sum();
        (self.libraries, self.has_sorted_libraries) = (libraries, false);
        crate::memory::note_name(self.library_bytes);
    }

    /// Inserts a function library at a position.
    pub fn insert_library(&mut self, at: usize, code: Rc<[u8]>) {
        self.library_bytes += code.len();
        self.libraries.insert(at, code);
        crate::memory::note_name(self.library_bytes);
    }

    /// Removes the function library at a position.
    pub fn remove_library(&mut self, at: usize) {
        self.library_bytes -= self.libraries.remove(at).len();
    }
}

#[cfg(test)]
mod tests;
