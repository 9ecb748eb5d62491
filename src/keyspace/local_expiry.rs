//! Expiration on a writable replica.
//!
//! A replica only hides expired keys, and deletes them when its master does. The master never hears of a time to live
//! that a client set on the replica, so each database keeps a schedule of those keys and the replica deletes them itself.

use super::database::Place;
use super::entry::NEVER;
use super::{KeyCopier, Keys, Keyspace};
use crate::structures::Limits;
use crate::structures::sorted_set::SortedSet;

const HAS_REPLICAS: bool = cfg!(feature = "replication");

/// Keys with a locally set expiry, scored by the earliest time at which they or one of their fields may be due.
#[derive(Default)]
pub(super) struct Schedule(Option<Box<SortedSet>>);

impl Schedule {
    fn add(&mut self, key: &[u8], at: i64, seed: u64) {
        let keys = self.0.get_or_insert_with(|| Box::new(SortedSet::new()));
        let earliest = |known: Option<f64>| Some(known.map_or(at as f64, |known| known.min(at as f64)));
        keys.update(key, &Limits { entries: 0, value: 0, seed }, earliest);
    }

    /// Forgets a key that was deleted.
    #[inline]
    pub(super) fn remove(&mut self, key: &[u8]) {
        if let Some(keys) = self.0.as_mut().filter(|_| HAS_REPLICAS) {
            keys.remove(key);
            if keys.is_empty() {
                self.0 = None;
            }
        }
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.0.as_ref().is_some_and(|keys| keys.score(key).is_some())
    }

    fn first_due(&self) -> Option<i64> {
        self.0.as_ref()?.at(0).map(|(_, at)| at as i64)
    }

    fn take_due(&mut self, now: i64, copier: &mut KeyCopier) -> Option<Box<[u8]>> {
        let (key, at) = self.0.as_ref()?.at(0)?;
        (at as i64 <= now && copier.add(key.bytes(&mut [0; 20]))).then_some(())?;
        let mut due = None;
        self.0.as_mut()?.take(0, false, |key, _| due = Some(key.into()));
        due
    }
}

impl Keyspace {
    /// Says whether this is a replica that accepts its own clients' writes.
    pub fn set_writable_replica(&mut self, is_writable_replica: bool) {
        self.is_writable_replica = is_writable_replica;
        if HAS_REPLICAS && !self.hides_expired {
            self.databases.iter_mut().for_each(|database| database.local_expiry = Schedule::default());
        }
    }

    /// Whether the running command is a client's on a writable replica.
    #[inline]
    fn writes_locally(&self) -> bool {
        HAS_REPLICAS && self.is_writable_replica && !self.suspends_expiry && !self.defers_expiry
    }

    /// When the first locally set expiry is due.
    pub(super) fn next_local_expiry(&self) -> Option<i64> {
        self.databases.iter().filter(|_| HAS_REPLICAS).filter_map(|database| database.local_expiry.first_due()).min()
    }

    /// Deletes about `budget` keys and fields whose locally set expiry is due. Returns whether more may be due.
    pub(super) fn expire_local(&mut self, mut budget: usize) -> bool {
        if !HAS_REPLICAS {
            return false;
        }
        let mut copier = self.changes.key_copier();
        for db in 0..self.databases.len() {
            while let Some(key) = self.databases[db].local_expiry.take_due(self.now, &mut copier) {
                budget = budget.saturating_sub(1 + self.keys(db).expire_due(&key, budget));
                let next =
                    self.find_in_memory(db, &key).map_or(NEVER, |entry| entry.deadline().min(entry.value().soonest()));
                if next != NEVER {
                    self.databases[db].local_expiry.add(&key, next, self.seed);
                }
                if budget == 0 || copier.is_full() || self.changes.is_batch_full() {
                    return true;
                }
            }
        }
        if copier.has_refused {
            self.expiry_retry_at = self.now + super::EXPIRY_RETRY_MS;
        }
        false
    }
}

impl Keys<'_> {
    /// Notes that `key` or one of its fields now expires at `at`, in case a writable replica has to delete it.
    #[inline]
    pub(super) fn schedule_locally(&mut self, key: &[u8], at: i64) {
        if self.space.writes_locally() && at != NEVER {
            self.space.databases[self.db].local_expiry.add(key, at, self.space.seed);
        }
    }

    /// Like [`Keys::settle`], before a write. A writable replica deletes what has expired, so that the write does not
    /// build on a hidden value.
    #[inline(always)]
    pub(super) fn settle_for_write(&mut self, place: Place, key: &[u8]) {
        if self.space.writes_locally() {
            self.delete_expired(place, key);
        } else {
            self.settle(place, key);
        }
    }

    #[cold]
    fn delete_expired(&mut self, place: Place, key: &[u8]) {
        let (now, entry) = (self.space.now, self.space.databases[self.db].find(place, key));
        if entry.is_some_and(|entry| entry.deadline().min(entry.value().soonest()) <= now) {
            self.expire_due(key, usize::MAX);
        }
    }
}
