//! [`Keys`], through which command handlers read and write the keys of one database. It applies the rules that all
//! commands share: an expired key is treated as missing, a read counts as a hit or a miss, and an access updates the
//! key's LRU or LFU data.
//!
//! Every change must be preceded by `will_write`, so that a running snapshot can copy the old value and the
//! host's read cache is invalidated. The handler then reports the change with [`Keys::modified`], for WATCH, blocked
//! clients and notifications.

use super::database::{Place, place};
use super::entry::{Body, Entry, LAST, NEVER, Scratch};
use super::{Class, Keyspace, StringMut, Used, Value, ValueRef};
use crate::resp::Fault;
use crate::structures::hash::Hash;

/// A view of one database, for the duration of a command.
pub struct Keys<'k> {
    pub(super) space: &'k mut Keyspace,
    pub(super) db: usize,
}

/// What happens to a key's TTL when its value is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// Keep the existing TTL. A new key gets none.
    Keep,
    /// The key does not expire.
    Never,
    /// The key expires at this time, in milliseconds since 1970.
    At(i64),
}

/// When the first field of a timed hash or record of an extended stream expires. `None` for other values.
fn timing(value: &Value) -> Option<i64> {
    match value {
        Value::Hash(hash) if hash.is_timed() => Some(hash.soonest().unwrap_or(NEVER)),
        Value::Stream(_) if value.view().is_extended_stream() => Some(value.view().soonest()),
        _ => None,
    }
}

impl Keys<'_> {
    /// Like [`Keys::string_mut`], for a command that may make the string longer.
    pub fn growing_string(&mut self, key: &[u8]) -> Result<Option<StringMut<'_>>, Fault> {
        self.space.has_spare_capacity = true;
        self.string_mut(key)
    }

    /// The number of this database.
    pub fn db(&self) -> usize {
        self.db
    }

    /// The keyspace behind this view, with the clock, limits, random generator, changes and other databases.
    pub fn space(&mut self) -> &mut Keyspace {
        self.space
    }

    /// The same command's view of another database. Panics when there is no such database.
    pub fn other(&mut self, db: usize) -> Keys<'_> {
        if db != self.db {
            self.space.tracker.cross();
        }
        self.space.keys(db)
    }

    #[inline]
    pub(super) fn place(&self, key: &[u8]) -> Place {
        debug_assert!(!self.space.tracker.is_unloaded(super::position_of(self.db, key)), "the key is not loaded");
        let known = &self.space.known;
        if known.address == key.as_ptr() as usize && known.length == key.len() {
            return known.place;
        }
        place(self.space.seed, key)
    }

    /// Must be called before every change to `key`, its value or its TTL. `place` is the key's place.
    #[inline]
    pub(super) fn will_write(&mut self, place: Place, key: &[u8]) {
        self.space.versions.bump(place);
        self.space.will_write(self.db, place, key);
    }

    /// Lazy expiration: removes the key or some of its fields if they have expired. Returns true if the key has expired
    /// but is retained, in which case the caller must treat it as missing.
    #[inline(always)]
    pub(super) fn settle(&mut self, place: Place, key: &[u8]) -> bool {
        self.space.databases[self.db].may_be_due(place, self.space.now) && self.settle_slow_path(place, key)
    }

    #[cold]
    fn settle_slow_path(&mut self, place: Place, key: &[u8]) -> bool {
        if self.space.retains_expired() {
            return self.hide_expired(place, key);
        }
        if self.space.suspends_expiry {
            return false;
        }
        let Some(entry) = self.space.databases[self.db].find(place, key) else { return false };
        if entry.deadline() <= self.space.now {
            self.expire_now(key);
        } else if entry.value().soonest() <= self.space.now {
            self.expire_fields(place, key, super::fields::FIELDS_EXPIRED_PER_ACCESS);
        }
        false
    }

    /// Hides expired fields from clients, or reveals them for a master's commands. Returns whether the whole key is
    /// hidden.
    fn hide_expired(&mut self, place: Place, key: &[u8]) -> bool {
        let (now, holds, limits) = (self.space.now, self.space.suspends_expiry, self.space.limits.hash);
        let Some(entry) = self.space.databases[self.db].find_mut(place, key) else { return false };
        if entry.value().soonest() <= now
            && let Some(hash) = entry.get_mut::<Hash>()
        {
            hash.hide((!holds).then_some(now), limits);
        }
        !holds && entry.deadline() <= now
    }

    /// Removes an expired key, and records the expiration.
    pub(super) fn expire_now(&mut self, key: &[u8]) {
        self.space.take_to_remove(self.db, key);
        let place = self.place(key);
        self.will_write(place, key);
        if let Some(old) = self.space.databases[self.db].remove(place, key) {
            self.discard(old);
            self.space.stats.expired += 1;
            self.space.changes.removal(self.db, key);
            self.space.changes.notify(Class::EXPIRED, "expired", key, self.db);
            self.space.changes.touch(self.db, key);
            self.space.changes.count_removed(key);
        }
    }

    /// Frees a removed entry. A large value is freed lazily.
    pub(super) fn discard(&mut self, entry: Entry) {
        if let Some(reference) = entry.reference() {
            return self.space.release(reference);
        }
        self.space.release_root(entry.value());
        if entry.value().is_large() {
            self.space.free_later(entry.into_value());
        }
    }

    /// Reads the value of `key` for a command: counts a hit or a miss and marks it as used.
    #[inline]
    pub fn read(&mut self, key: &[u8]) -> Option<ValueRef<'_>> {
        self.read_entry(key).map(Entry::value)
    }

    pub(super) fn read_entry(&mut self, key: &[u8]) -> Option<&Entry> {
        self.space.assert_loaded(self.db, key);
        let place = self.place(key);
        let hidden = self.settle(place, key);
        let space = &mut *self.space;
        match space.databases[self.db].find_mut(place, key).filter(|_| !hidden) {
            Some(entry) => {
                space.stats.hits += 1;
                if space.touches {
                    space.access.mark(entry, true);
                }
                Some(entry)
            }
            None => {
                space.stats.misses += 1;
                space.access.note_miss(self.db, key);
                space.changes.notify(Class::KEY_MISS, "keymiss", key, self.db);
                None
            }
        }
    }

    /// Opens the entry of `key` to modify its value. Marks it as used, but counts no hit or miss.
    #[inline]
    pub fn write(&mut self, key: &[u8]) -> Option<&mut Entry> {
        let place = self.place(key);
        self.settle_for_write(place, key);
        self.write_at(place, key)
    }

    /// Like [`Keys::write`], for a key to which lazy expiration has been applied already.
    #[inline]
    pub(super) fn write_at(&mut self, place: Place, key: &[u8]) -> Option<&mut Entry> {
        self.will_write(place, key);
        let space = &mut *self.space;
        space.note_write(false);
        let entry = space.databases[self.db].find_mut(place, key)?;
        space.access.mark(entry, false);
        Some(entry)
    }

    /// Returns the entry of `key`, without counting a hit or a miss, or marking it as used.
    #[inline]
    pub fn peek(&mut self, key: &[u8]) -> Option<&Entry> {
        self.space.assert_loaded(self.db, key);
        let place = self.place(key);
        let hidden = self.settle(place, key);
        self.space.databases[self.db].find(place, key).filter(|_| !hidden)
    }

    /// The idle time or access frequency of `key`. Both are `None` if the key is missing.
    pub fn used(&mut self, key: &[u8]) -> Used {
        let access = self.peek(key).map(Entry::access);
        access.map_or(Used::default(), |access| self.space.access.used(access))
    }

    /// Returns the entry of `key` and counts a hit or a miss, but does not mark it as used.
    pub fn look(&mut self, key: &[u8]) -> Option<&Entry> {
        self.space.assert_loaded(self.db, key);
        let place = self.place(key);
        let hidden = self.settle(place, key);
        let space = &mut *self.space;
        let found = space.databases[self.db].find(place, key).filter(|_| !hidden);
        match found {
            Some(_) => space.stats.hits += 1,
            None => {
                space.stats.misses += 1;
                space.access.note_miss(self.db, key);
                space.changes.notify(Class::KEY_MISS, "keymiss", key, self.db);
            }
        }
        found
    }

    /// The value of a key that this command has read already: for commands that work on several keys at once.
    pub fn held(&self, key: &[u8]) -> Option<ValueRef<'_>> {
        self.space.assert_loaded(self.db, key);
        let entry = self.space.databases[self.db].find(self.place(key), key)?;
        let is_hidden = self.space.retains_expired() && self.is_past(entry.deadline());
        (!is_hidden).then(|| entry.value())
    }

    /// Deletes `key` if it has expired. Returns true if it has expired but is only hidden for now.
    pub fn expire_or_hide(&mut self, key: &[u8]) -> bool {
        self.settle(self.place(key), key)
    }

    /// Whether the key exists. Counts no hit or miss, and does not mark it as used.
    #[inline]
    pub fn exists(&mut self, key: &[u8]) -> bool {
        self.peek(key).is_some()
    }

    /// Stores a value under `key`, replacing any old value and TTL. Returns whether the key is new.
    pub fn put(&mut self, key: &[u8], value: Value) -> bool {
        self.replace(key, value, Expiry::Never)
    }

    /// Stores a value under `key` and keeps its TTL. Returns whether the key is new.
    pub fn put_keeping_expiry(&mut self, key: &[u8], value: Value) -> bool {
        self.replace(key, value, Expiry::Keep)
    }

    /// Stores a value under `key` with this expiry, replacing any old value. Returns whether the key is new.
    pub fn put_until(&mut self, key: &[u8], value: Value, expiry: Expiry) -> bool {
        self.replace(key, value, expiry)
    }

    fn replace(&mut self, key: &[u8], value: Value, expiry: Expiry) -> bool {
        self.will_replace(key, value.view().type_name());
        let timed = timing(&value);
        let new = self.store(key, Body::value(value, &mut Scratch::new()), expiry);
        if let Some(soonest) = timed {
            self.retime(key, false, true, soonest);
        }
        new
    }

    /// Stores a string under `key`, replacing any old value. It takes one lookup, and does not allocate if it replaces
    /// a string of about the same length. Returns whether the key is new.
    #[inline(never)]
    pub fn put_string(&mut self, key: &[u8], bytes: &[u8], expiry: Expiry) -> bool {
        self.will_replace(key, "string");
        self.store(key, Body::string(bytes), expiry)
    }

    /// Stores a value under `key` and marks it as used, with one lookup. Returns whether the key is new.
    fn store(&mut self, key: &[u8], body: Body, expiry: Expiry) -> bool {
        let place = self.place(key);
        self.settle_for_write(place, key);
        self.will_write(place, key);
        let space = &mut *self.space;
        let database = &mut space.databases[self.db];
        let access = space.access.fresh();
        let mut deadline = match expiry {
            Expiry::Keep | Expiry::Never => NEVER,
            Expiry::At(at) => at.min(LAST),
        };
        let (entry, new) = database.open(space.seed, place, key, || Entry::new(key, body, deadline, access));
        let (mut was, mut old) = (NEVER, None);
        if !new {
            was = entry.deadline();
            if expiry == Expiry::Keep {
                deadline = was;
            }
            if !entry.overwrite(body, deadline) {
                old = entry.set(body, deadline);
            }
            space.access.mark(entry, false);
        } else if space.access.is_auto {
            space.access.admit(self.db, key, entry);
        }
        if was != deadline {
            // Renewing a TTL leaves the segment's lower bound valid.
            if !(space.now < was && was < deadline && deadline != NEVER) {
                database.deadline_changed(place, was, deadline);
            }
            self.schedule_locally(key, deadline);
        }
        self.space.note_write(new);
        if new {
            self.space.changes.notify(Class::NEW, "new", key, self.db);
        }
        if let Some(old) = old {
            if let (Value::Stored(reference), true) = (&old, super::STORES_VALUES) {
                self.space.release(*reference);
            }
            self.space.release_root(old.view());
            if old.view().is_timed() {
                self.retime(key, true, false, NEVER);
                self.space.databases[self.db].extended_streams -= usize::from(old.view().is_extended_stream());
            }
            if old.view().is_large() {
                self.space.free_later(old);
            }
        }
        new
    }

    /// Inserts a persisted key with its expiry (milliseconds since 1970) and access data, without recording a change.
    /// Returns false if the key exists already.
    pub fn load(&mut self, key: &[u8], value: Value, expire_at: Option<i64>, access: u32) -> bool {
        let place = self.place(key);
        self.space.note_large(place);
        let timed = timing(&value);
        let deadline = expire_at.map_or(NEVER, |at| at.min(LAST));
        let space = &mut *self.space;
        let database = &mut space.databases[self.db];
        let make = || Entry::new(key, Body::value(value, &mut Scratch::new()), deadline, access);
        let (_, new) = database.open(space.seed, place, key, make);
        if new && deadline != NEVER {
            database.deadline_changed(place, NEVER, deadline);
        }
        if let Some(soonest) = timed.filter(|_| new) {
            self.retime(key, false, true, soonest);
        }
        new
    }

    /// Removes `key`, and returns its value and expiry. Unlike [`Keys::delete`], it records no change or event.
    pub fn take(&mut self, key: &[u8]) -> Option<(Value, Option<i64>)> {
        let entry = self.remove(key)?;
        let expiry = entry.expire_at();
        Some((entry.into_value(), expiry))
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Option<Entry> {
        let place = self.place(key);
        self.settle_for_write(place, key);
        self.will_write(place, key);
        self.space.databases[self.db].remove(place, key)
    }

    /// Removes `key`, and records one change and a `del` event. Returns false if the key was missing. Large values are
    /// freed lazily, so this never blocks the thread.
    pub fn delete(&mut self, key: &[u8]) -> bool {
        self.space.take_to_remove(self.db, key);
        let removed = self.remove(key);
        let deleted = removed.is_some();
        if let Some(entry) = removed {
            self.discard(entry);
            self.modified(key, Class::GENERIC, "del");
        }
        deleted
    }

    /// Removes `key` with a `del` event if its aggregate has lost its last element. This does not count as a change,
    /// because the removal of the element did.
    pub fn remove_if_empty(&mut self, key: &[u8]) -> bool {
        let empty = self.peek(key).is_some_and(|entry| entry.value().is_empty());
        if empty {
            if let Some(entry) = self.remove(key) {
                self.discard(entry);
            }
            self.notify(key, Class::GENERIC, "del");
        }
        empty
    }

    /// Schedules the freeing of the members that were removed from the sorted set at `key`.
    pub fn purge_later(&mut self, key: &[u8]) {
        self.space.sets_to_purge.push((self.db, key.into()));
    }

    /// When `key` expires, in milliseconds since 1970. `None` if the key is missing, and `Some(None)` if it has no TTL.
    pub fn expiry(&mut self, key: &[u8]) -> Option<Option<i64>> {
        self.peek(key).map(Entry::expire_at)
    }

    /// Sets the expiry of `key` in milliseconds since 1970, or removes it with `None`. Returns false if the key is
    /// missing. Records no change or event.
    pub fn set_expiry(&mut self, key: &[u8], at: Option<i64>) -> bool {
        let place = self.place(key);
        let at = at.map_or(NEVER, |at| at.min(LAST));
        self.will_write(place, key);
        self.schedule_locally(key, at);
        self.space.databases[self.db].set_expiry(place, key, at)
    }

    /// Sets the idle seconds or the LFU counter of `key`, for example from RESTORE. If the value that the policy needs
    /// is not given, the key gets the access data of a new key. Does nothing if the key is missing.
    pub fn set_use(&mut self, key: &[u8], idle: Option<u64>, frequency: Option<u8>) {
        let access = &self.space.access;
        let access = access.imported(idle, frequency).unwrap_or(access.fresh());
        let place = self.place(key);
        if let Some(entry) = self.space.databases[self.db].find_mut(place, key) {
            entry.set_access(access);
        }
    }

    /// Records one change to `key`: counts it, touches the key for WATCH, blocked clients and tracking, and emits an
    /// event.
    #[inline]
    pub fn modified(&mut self, key: &[u8], class: u32, event: &'static str) {
        let changes = &mut self.space.changes;
        changes.dirty += 1;
        changes.touch(self.db, key);
        changes.notify(class, event, key, self.db);
        self.mark_modified(key);
    }

    /// Like [`Keys::modified`], but does not touch the key. This is for changes to consumer groups.
    #[inline]
    pub fn modified_without_touch(&mut self, key: &[u8], class: u32, event: &'static str) {
        let changes = &mut self.space.changes;
        changes.dirty += 1;
        changes.notify(class, event, key, self.db);
        self.mark_modified(key);
    }

    /// Retries the commands that are blocked on `key`, without a change that WATCH would see.
    pub fn wake(&mut self, key: &[u8]) {
        let changes = &mut self.space.changes;
        if changes.record_touched {
            changes.woken.push((self.db, key.into()));
        }
    }

    /// Records a keyspace event for `key`, without counting a change.
    #[inline]
    pub fn notify(&mut self, key: &[u8], class: u32, event: &'static str) {
        self.space.changes.notify(class, event, key, self.db);
    }

    /// Counts further changes of a command that made several at once.
    #[inline]
    pub fn dirty(&mut self, more: u64) {
        self.space.changes.dirty += more;
    }

    /// Records `argv` as an effect that replaces the running command. Each call adds one effect.
    pub fn effect(&mut self, argv: &[&[u8]]) {
        self.space.changes.effect(self.db, argv);
    }

    /// Like [`Keys::effect`], without copying the words.
    pub fn owned_effect(&mut self, mut argv: Vec<Box<[u8]>>) {
        if self.records_effects() {
            argv.shrink_to_fit();
            self.space.changes.effects.push(super::Effect { db: self.db, argv });
        }
    }

    /// Records the command's first effect: `head`, followed by its arguments at the indexes `tail`.
    pub fn spliced_effect(&mut self, head: &[&[u8]], tail: std::ops::Range<usize>) {
        if self.records_effects() {
            debug_assert!(self.space.changes.effects.is_empty());
            let head = head.iter().map(|&word| word.into()).collect();
            self.space.changes.spliced_effect = Some(super::SplicedEffect { head, tail });
        }
    }

    /// Replaces the running command by a SET of its first argument to the argument at `value_index`.
    #[inline]
    pub fn set_effect(&mut self, value_index: usize, expiry: Expiry) {
        if self.records_effects() {
            self.space.changes.set_effect = Some(super::SetEffect { value_index, expiry });
        }
    }

    /// Whether [`Keys::effect`] records anything.
    #[inline(always)]
    pub fn records_effects(&self) -> bool {
        self.space.changes.record_effects
    }

    /// The current time, in milliseconds since 1970.
    #[inline]
    pub fn now(&self) -> i64 {
        self.space.now
    }

    /// Whether an expiry at `at` (milliseconds since 1970) has taken effect.
    #[inline]
    pub fn is_past(&self, at: i64) -> bool {
        at <= self.space.now && !self.space.suspends_expiry
    }

    /// A key chosen at random among those that have not expired.
    pub fn random_key(&mut self) -> Result<Option<Box<[u8]>>, Fault> {
        // Redis also gives up after a hundred expired keys, since there may be no others.
        for _ in 0..100 {
            let space = &mut *self.space;
            let Some(entry) = space.databases[self.db].random(&mut space.rng) else { break };
            if !space.changes.key_copier().admits(entry.key()) {
                return Err(Fault::NO_MEMORY);
            }
            let (key, due): (Box<[u8]>, bool) = (entry.key().into(), entry.deadline() <= space.now);
            if !due {
                return Ok(Some(key));
            }
            if !self.space.retains_expired() && !self.space.changes.is_batch_full() {
                self.expire_now(&key);
            }
        }
        Ok(None)
    }
}
