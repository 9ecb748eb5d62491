//! Repeats the records of `effect.rs` while the log is replayed.

use super::effect::{EDITS, INSERT, MEMBERS, REMOVE, SPLICE};
use super::room::Room;
use super::{list, sorted_set};
use crate::keyspace::{Keys, ValueRef};
use crate::resp::Fault;
use crate::structures::parts::{ForKey, replay_splice};

/// Repeats a logged change to the collection at `key`.
pub fn replay(keys: &mut Keys, room: &mut dyn Room, key: &[u8], record: &[u8]) -> Result<(), Fault> {
    let store = keys.space().stored.part_store().cloned().ok_or(Fault::Syntax)?;
    let has_diverged = keys.space().stored.has_diverged_from_log();
    match record.split_first() {
        Some((&SPLICE, _)) if has_diverged && matches!(keys.held(key), Some(ValueRef::SortedSet(_))) => Ok(()),
        Some((&SPLICE, record))
            if matches!(keys.held(key), Some(ValueRef::List(_) | ValueRef::Stream(_) | ValueRef::SortedSet(_))) =>
        {
            keys.reshape(key, 0, |root| replay_splice(root, &store, record)).transpose().for_key(key)?;
            keys.dirty(1);
            Ok(())
        }
        Some((&REMOVE, gaps)) => list::replay_removal(keys, room, key, gaps),
        Some((&INSERT, record)) => list::replay_insert(keys, room, key, record),
        Some((&tag @ (EDITS | MEMBERS), records)) => sorted_set::replay(keys, room, key, tag, records),
        _ => Err(Fault::Syntax),
    }
}
