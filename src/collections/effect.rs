//! The effect with which the log records the changes that a command's replay could not repeat without reading parts. Unfolding
//! is such a change.
//!
//! ```text
//! PARTS key record
//! record:  0 | splice                       a change of shape
//!          1 | gap×                         LREM: the distance of each removed position from the previous one
//!          2 | position | element           LINSERT
//!          3 | run                          the edits of a sorted set, in the order of scores
//!          4 | run                          all the members that are left in a sorted set
//! ```

use super::room::Room;
use super::size::Size;
use crate::keyspace::{Keys, Unfolded, ValueRef};
use crate::memory::Need;
use crate::resp::Fault;
use crate::structures::parts::{ForKey, Read, Splice};

/// The name of the effect, and the first bytes of its records.
pub const EFFECT: &[u8] = b"PARTS";
/// See the module's documentation.
pub const SPLICE: u8 = 0;
pub(super) const REMOVE: u8 = 1;
pub(super) const INSERT: u8 = 2;
pub(super) const EDITS: u8 = 3;
pub(super) const MEMBERS: u8 = 4;

/// A command stops copying its splices for the log at this size, because it then needs the memory for the nodes themselves.
pub(super) const MAX_LOGGED: usize = 256 << 10;

/// Names the next piece of a value that must be unfolded.
type InWay<'a> = &'a dyn Fn(ValueRef) -> Read<Option<usize>>;

/// Unfolds the parts of a key that are in the way of a write. It must precede the command's first change.
#[inline(always)]
pub(super) fn unfold(
    keys: &mut Keys,
    key: &[u8],
    in_way: impl Fn(ValueRef) -> Read<Option<usize>>,
) -> Result<(), Fault> {
    if keys.may_have_parts() {
        return unfold_parts(keys, key, &in_way);
    }
    Ok(())
}

#[inline(never)]
fn unfold_parts(keys: &mut Keys, key: &[u8], in_way: InWay) -> Result<(), Fault> {
    let db = keys.db();
    let mut logged = 0;
    while let Some(value) = keys.peek(key).map(|entry| entry.value()).filter(|value| value.has_parts()) {
        let (Some(root), Some(index)) = (value.root(), in_way(value).for_key(key)?) else { break };
        let splice = Splice::unfolding(root, index).for_key(key)?.expect("only a part can be in the way");
        let bytes = splice.max_size();
        let record = (logged < MAX_LOGGED).then(|| splice.encode(root, SPLICE)).flatten();
        logged += bytes;
        keys.splice(key, splice, 0);
        let space = keys.space();
        match record.filter(|_| !space.replays) {
            Some(record) => space.changes.unfolded.push(Unfolded { db, key: key.into(), record }),
            None => space.count_replay_reads(bytes as u64),
        }
    }
    Ok(())
}

/// Checks for the memory of a record in the log.
pub(super) fn reserve_record(room: &mut dyn Room, key: &[u8], bytes: usize) -> Result<(), Fault> {
    let mut need = Need::default();
    need.piece(bytes);
    room.add_effects(&mut need, Size { count: 3, bytes: key.len() + bytes, longest: bytes.max(key.len()) });
    room.reserve(&need)
}

/// Gives the log a record in place of the command and its effects.
pub(super) fn log_resolved(keys: &mut Keys, key: &[u8], record: Box<[u8]>) {
    if keys.records_effects() {
        keys.space().changes.resolved = Some([EFFECT.into(), key.into(), record]);
    }
}
