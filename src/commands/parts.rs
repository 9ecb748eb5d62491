//! What the handlers of lists and streams share for collections in parts (see `structures::parts`), and the effect with which
//! the log records the changes that a command's replay could not repeat without reading.
//!
//! ```text
//! PARTS key record
//! record:  0 | splice                       a change of shape
//!          1 | gap×                         LREM: the distance of each removed position from the previous one
//!          2 | position | element           LINSERT
//! ```

use super::{lists, Context, DataHandler, Handled, Outcome};
use crate::keyspace::{Unfolded, ValueRef};
use crate::memory::{Need, RESERVE};
use crate::resp::{Args, Fault};
use crate::structures::parts::{replay_splice, ForKey, Read, Splice};

/// The name of the effect, and the first bytes of its records.
pub const EFFECT: &[u8] = b"PARTS";
/// See the module's documentation.
pub const SPLICE: u8 = 0;
pub(super) const REMOVE: u8 = 1;
pub(super) const INSERT: u8 = 2;

/// A command stops copying its splices for the log at this size, because it then needs the memory for the nodes themselves.
const MAX_LOGGED: usize = 256 << 10;

crate::commands! {
    /// The effect. It is not in the command table, so no client can send it.
    pub static LOGGED: DataHandler, group "generic";

    /// Repeats a change to a collection in parts.
    "parts" {
        since "7.4.0", cost "O(N) for N bytes of the record", flags [WRITE],
        args "key@RW.update record",
        reply "ok",
        run replay,
    }
}

/// Names the next piece of a value that must be unfolded.
type InWay<'a> = &'a dyn Fn(ValueRef) -> Read<Option<usize>>;

/// Unfolds the parts of a key that are in the way of a write. It must precede the command's first change.
#[inline(always)]
pub(super) fn unfold(
    ctx: &mut Context,
    key: &[u8],
    in_way: impl Fn(ValueRef) -> Read<Option<usize>>,
) -> Result<(), Fault> {
    if ctx.keys.may_have_parts() {
        return unfold_parts(ctx, key, &in_way);
    }
    Ok(())
}

#[inline(never)]
fn unfold_parts(ctx: &mut Context, key: &[u8], in_way: InWay) -> Result<(), Fault> {
    let db = ctx.keys.db();
    let mut logged = 0;
    while let Some(value) = ctx.keys.peek(key).map(|entry| entry.value()).filter(|value| value.has_parts()) {
        let (Some(root), Some(index)) = (value.root(), in_way(value).for_key(key)?) else { break };
        let splice = Splice::unfolding(root, index).for_key(key)?.expect("only a part can be in the way");
        let bytes = splice.max_size();
        let record = (logged < MAX_LOGGED).then(|| splice.encode(root, SPLICE)).flatten();
        logged += bytes;
        ctx.keys.splice(key, splice, 0);
        let space = ctx.keys.space();
        match record.filter(|_| !space.replays) {
            Some(record) => space.changes.unfolded.push(Unfolded { db, key: key.into(), record }),
            None => space.count_replay_reads(bytes as u64),
        }
    }
    Ok(())
}

/// Checks that all parts of a key would fit in memory, for a command that needs the whole collection.
pub(super) fn reserve_whole(ctx: &mut Context, key: &[u8]) -> Result<(), Fault> {
    let (stored, root) = ctx.keys.peek(key).map_or((0, 0), |entry| (entry.value().part_bytes(), entry.value_bytes(0)));
    let bytes =
        usize::try_from(stored + stored / 8).unwrap_or(usize::MAX).saturating_add(root).min(isize::MAX as usize);
    ctx.room.reserve(Need::default().blocks(bytes, 0).piece(RESERVE))
}

fn replay(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let store = ctx.keys.space().stored.part_store().cloned().ok_or(Fault::Syntax)?;
    match args.at(2).split_first() {
        Some((&SPLICE, record)) if matches!(ctx.keys.held(key), Some(ValueRef::List(_) | ValueRef::Stream(_))) => {
            ctx.keys.reshape(key, 0, |root| replay_splice(root, &store, record)).transpose().for_key(key)?;
            ctx.keys.dirty(1);
        }
        Some((&REMOVE, gaps)) => _ = lists::remove_at(ctx, key, gaps)?,
        Some((&INSERT, record)) => lists::replay_insert(ctx, key, record)?,
        _ => return Err(Fault::Syntax),
    }
    ctx.reply.ok();
    Ok(Outcome::Done)
}
