//! Tracks extended streams, which have state that Redis 7.4 lacks: idempotency records (by which XADD detects a
//! repeated entry), or entries that XNACK released.
//!
//! A database counts them together with the hashes that have field TTLs. Active expiration therefore finds the records
//! that are due, and an RDB writer knows whether it needs a later version of the format.

use super::database::Place;
use super::entry::NEVER;
use super::{Entry, Keys};
use crate::structures::stream::Stream;

/// How long expired records stay in memory while slots are being migrated. Lookups ignore them meanwhile.
const POSTPONED_MS: i64 = 1000;

impl Keys<'_> {
    /// Must follow each command that adds such state to the stream at `key`.
    pub fn note_extended_stream(&mut self, key: &[u8]) {
        let place = self.place(key);
        let database = &mut self.space.databases[self.db];
        let Some(stream) = database.find_mut(place, key).and_then(Entry::get_mut::<Stream>) else { return };
        let was_extended = std::mem::replace(&mut stream.is_extended, true);
        let next = stream.next_expiry().unwrap_or(NEVER);
        database.extended_streams += usize::from(!was_extended);
        database.retime(place, was_extended, true, next);
    }

    /// Invalidates watchers and client caches of `key`, without a keyspace notification.
    pub fn touch(&mut self, key: &[u8]) {
        self.space.changes.touch(self.db, key);
    }

    /// Removes up to `budget` expired idempotency records, and returns their number, or `None` if the key is not an
    /// extended stream. No effect is recorded, because every copy of the data expires its own records.
    pub(super) fn expire_records(&mut self, place: Place, key: &[u8], budget: usize) -> Option<usize> {
        let database = &mut self.space.databases[self.db];
        database.find(place, key).filter(|entry| cfg!(feature = "streams") && entry.value().is_extended_stream())?;
        if !self.space.tracker.exports.is_empty() {
            // Each write would make a slot migration start this key again.
            database.note_due(place, self.space.now + POSTPONED_MS);
            return Some(0);
        }
        self.will_write(place, key);
        let database = &mut self.space.databases[self.db];
        let stream = database.find_mut(place, key)?.get_mut::<Stream>()?;
        let count = stream.idempotency.as_mut()?.expire(self.space.now, budget);
        let next = stream.next_expiry().unwrap_or(NEVER);
        database.note_due(place, next);
        Some(count)
    }
}
