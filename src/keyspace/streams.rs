//! Streams with state that Redis 7.4 lacks: idempotency records, or entries that XNACK released.
//!
//! A database counts them with its timed hashes. Active expiration therefore finds the records that are due, and an RDB
//! writer knows whether it needs a later version.

use super::database::Place;
use super::entry::NEVER;
use super::{Entry, Keys};
use crate::structures::stream::Stream;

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

    /// Removes up to `budget` expired idempotency records, and returns their number, or `None` if the key is no stream.
    /// This has no effect to record, because every copy of the data expires its own records.
    pub(super) fn expire_records(&mut self, place: Place, key: &[u8], budget: usize) -> Option<usize> {
        let database = &mut self.space.databases[self.db];
        let stream = database.find_mut(place, key).filter(|_| cfg!(feature = "streams"))?.get_mut::<Stream>()?;
        let count = stream.idempotency.as_mut()?.expire(self.space.now, budget);
        let next = stream.next_expiry().unwrap_or(NEVER);
        database.note_due(place, next);
        Some(count)
    }
}
