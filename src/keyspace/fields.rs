//! Expiration of hash fields (HEXPIRE and related commands). One access removes a limited number of expired fields from
//! a large hash and hides the rest, so that it never blocks for long. Removals are logged and replicated as HDEL.
//!
//! Each segment (the hash table for 16 hash slots) has a lower bound on its expiry times, which covers fields as well
//! as keys. So there is no cost for a key in a segment where nothing has expired, and active expiry finds fields with
//! the same scan as keys.

use super::database::Place;
use super::entry::NEVER;
use super::{Class, Effect, Entry, Keys};
use crate::resp::Fault;
use crate::structures::hash::Hash;

/// About how many expired fields one access to a hash removes. The rest are hidden, and removed by later accesses and
/// by active expiry, so that a large hash never blocks the thread for long.
pub(super) const FIELDS_EXPIRED_PER_ACCESS: usize = 100;

/// A bound on the copies of a removed field: its effect, its event, and the growing log and replication stream.
const FIELD_COPIES: usize = 8;

impl Keys<'_> {
    /// Opens a hash to write `fields`, if the key exists. Any of these fields that have expired are removed first.
    #[inline]
    pub fn hash_fields<'a>(
        &mut self,
        key: &[u8],
        fields: impl Iterator<Item = &'a [u8]>,
    ) -> Result<Option<&mut Hash>, Fault> {
        let place = self.place(key);
        self.settle_fields(place, key, fields);
        self.hash_at(place, key)
    }

    /// Like [`Keys::hash_fields`], but creates an empty hash if the key is missing. The caller must leave it non-empty
    /// or call [`Keys::remove_if_empty`].
    #[inline]
    pub fn hash_fields_or_new<'a>(
        &mut self,
        key: &[u8],
        fields: impl Iterator<Item = &'a [u8]>,
    ) -> Result<&mut Hash, Fault> {
        let place = self.place(key);
        self.settle_fields(place, key, fields);
        self.hash_at_or_new(place, key)
    }

    /// Opens a hash to set the TTLs of `fields`, if the key exists. The caller must report them with
    /// [`Keys::fields_expire`].
    pub fn timed_hash<'a>(
        &mut self,
        key: &[u8],
        fields: impl Iterator<Item = &'a [u8]>,
    ) -> Result<Option<&mut Hash>, Fault> {
        let place = self.place(key);
        if self.hash_fields(key, fields)?.is_some_and(|hash| !hash.is_timed()) {
            self.space.databases[self.db].retime(place, false, true, NEVER);
        }
        let mut hash = self.hash_at(place, key)?;
        if let Some(hash) = &mut hash {
            hash.make_timed();
        }
        Ok(hash)
    }

    /// Records that a field of the hash at `key` now expires at `at`.
    pub fn fields_expire(&mut self, key: &[u8], at: i64) {
        let place = self.place(key);
        self.space.databases[self.db].note_due(place, at);
        self.schedule_locally(key, at);
    }

    /// Removes all expired fields of the hash at `key`, for commands that visit all fields anyway. During a pause and
    /// on a replica, they are only hidden. So are most of them if memory is short.
    pub fn settle_hash(&mut self, key: &[u8]) {
        let place = self.place(key);
        self.settle(place, key);
        if self.space.backlog && !self.space.retains_expired() {
            self.expire_fields(place, key, usize::MAX);
        }
    }

    #[inline]
    fn settle_fields<'a>(&mut self, place: Place, key: &[u8], fields: impl Iterator<Item = &'a [u8]>) {
        self.settle_for_write(place, key);
        if self.space.backlog {
            self.remove_hidden(place, key, &mut { fields });
        }
    }

    #[cold]
    fn remove_hidden(&mut self, place: Place, key: &[u8], fields: &mut dyn Iterator<Item = &[u8]>) {
        self.will_write(place, key);
        let entry = self.space.databases[self.db].find_mut(place, key);
        let Some(hash) = entry.and_then(Entry::get_mut::<Hash>) else { return };
        let expired_names: Vec<Box<[u8]>> = fields.filter(|field| hash.remove_hidden(field)).map(Box::from).collect();
        let (count, empty) = (expired_names.len(), hash.is_empty());
        self.record_expired_fields(place, key, expired_names, count, empty);
    }

    /// Removes expired fields, about `budget` of them from a large hash, and records that. Returns their number.
    pub(super) fn expire_fields(&mut self, place: Place, key: &[u8], budget: usize) -> usize {
        if let Some(count) = self.expire_records(place, key, budget) {
            return count;
        }
        self.will_write(place, key);
        let space = &mut *self.space;
        let recorded = space.changes.record_effects || space.changes.records_fields();
        let database = &mut space.databases[self.db];
        let entry = database.find_mut(place, key);
        let has_ample_memory = |entry: &Entry| {
            space.garbage_limit.source.is_none_or(|usage| usage().ungrown() / FIELD_COPIES > entry.footprint(1))
        };
        let is_batched = recorded && !(budget == usize::MAX && entry.as_deref().is_some_and(has_ample_memory));
        let Some(hash) = entry.and_then(Entry::get_mut::<Hash>) else { return 0 };
        let (mut expired_names, mut copier) = (Vec::new(), space.changes.key_copier());
        let budget =
            if is_batched { hash.limit_expiry(space.now, budget, &mut |name| copier.add(name)) } else { budget };
        if copier.has_refused && budget == 0 {
            space.expiry_retry_at = space.now + super::EXPIRY_RETRY_MS;
        }
        let count = hash.expire(space.now, budget, &mut |field| {
            if recorded {
                expired_names.push(Box::from(field));
            }
        });
        let (empty, soonest) = (hash.is_empty(), hash.soonest().unwrap_or(NEVER));
        space.backlog |= hash.hides_some();
        database.note_due(place, soonest);
        self.record_expired_fields(place, key, expired_names, count, empty);
        count
    }

    /// Records that `count` fields of a hash expired, and removes the hash if it is now `empty`. `expired_names` has their names
    /// if effects or events need them.
    fn record_expired_fields(
        &mut self,
        place: Place,
        key: &[u8],
        expired_names: Vec<Box<[u8]>>,
        count: usize,
        empty: bool,
    ) {
        if count == 0 {
            return;
        }
        let (space, db) = (&mut *self.space, self.db);
        space.stats.expired_fields += count as u64;
        space.changes.notify(Class::HASH, "hexpired", key, db);
        space.changes.event_fields(expired_names.iter().map(|field| &**field));
        expired_names.iter().for_each(|field| space.changes.count_name(field));
        if space.changes.record_effects {
            let mut argv = vec![Box::from(&b"HDEL"[..]), key.into()];
            argv.extend(expired_names);
            space.changes.removals.push(Effect { db, argv });
        }
        space.changes.touch(db, key);
        space.changes.count_removed(key);
        if empty {
            space.databases[db].remove(place, key);
            space.changes.notify(Class::GENERIC, "del", key, db);
        }
    }

    /// Removes a key if it has expired, and otherwise up to about `budget` of its expired fields. Returns the number of
    /// fields.
    pub(crate) fn expire_due(&mut self, key: &[u8], budget: usize) -> usize {
        let place = self.place(key);
        let now = self.space.now;
        match self.space.databases[self.db].find(place, key) {
            Some(entry) if entry.deadline() <= now => {
                self.expire_now(key);
                0
            }
            Some(_) if budget == 0 => {
                self.space.databases[self.db].note_due(place, now);
                0
            }
            Some(_) => self.expire_fields(place, key, budget),
            None => 0,
        }
    }

    /// Records whether the value of `key` was and is timed (a hash with field TTLs, or an extended stream), and when
    /// its first field expires.
    #[cold]
    pub(super) fn retime(&mut self, key: &[u8], was: bool, is: bool, soonest: i64) {
        let place = self.place(key);
        let database = &mut self.space.databases[self.db];
        database.retime(place, was, is, soonest);
        if cfg!(feature = "streams") && is && !was {
            let is_stream = database.find(place, key).is_some_and(|entry| entry.value().is_extended_stream());
            database.extended_streams += usize::from(is_stream);
        }
        self.schedule_locally(key, soonest);
    }
}
