//! What the handlers of ordered collections share for those in parts (see `structures::parts`), and the effect with which
//! the log records the changes that a command's replay could not repeat without reading.
//!
//! ```text
//! PARTS key record
//! record:  0 | splice                       a change of shape
//!          1 | gap×                         LREM: the distance of each removed position from the previous one
//!          2 | position | element           LINSERT
//!          3 | run                          the edits of a sorted set, in the order of scores
//!          4 | run                          all the members that are left in a sorted set
//! ```

use super::{Context, DataHandler, Handled, Outcome, Room, Size, lists, sorted_sets};
use crate::keyspace::{Unfolded, Value, ValueRef};
use crate::memory::{Need, RESERVE, promise, promised};
use crate::resp::{Args, Fault};
use crate::structures::parts::{ForKey, Read, Splice, replay_splice};
use crate::structures::sorted_set::{SortedSet, Span};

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

/// Checks for memory that the command will fill from parts. Each read checks again, so it must not leave this much free as well.
pub(super) fn reserve_for_reads(room: &mut dyn Room, need: &Need) -> Result<(), Fault> {
    let before = promised();
    room.reserve(need).inspect(|()| promise(before))
}

/// A copy in memory of some members of a sorted set in parts. If they cannot fit, it fails before it reads them.
pub(super) fn copy_spans(room: &mut dyn Room, key: &[u8], set: &SortedSet, spans: &[Span]) -> Result<SortedSet, Fault> {
    let count = spans.iter().map(|span| span.count).sum();
    reserve_for_reads(room, &sorted_sets::estimate(set, count).as_sorted_copy())?;
    set.copy_spans(spans).for_key(key)
}

/// Checks that all parts of a list would fit in memory, for a command that needs the whole collection.
pub(super) fn reserve_whole(ctx: &mut Context, key: &[u8]) -> Result<(), Fault> {
    let (stored, root) = ctx.keys.peek(key).map_or((0, 0), |entry| (entry.value().part_bytes(), entry.value_bytes(0)));
    let bytes =
        usize::try_from(stored + stored / 8).unwrap_or(usize::MAX).saturating_add(root).min(isize::MAX as usize);
    reserve_for_reads(ctx.room, Need::default().blocks(bytes, 0).piece(RESERVE))
}

/// Checks for the memory of a record in the log.
pub(super) fn reserve_record(ctx: &mut Context, key: &[u8], bytes: usize) -> Result<(), Fault> {
    let mut need = Need::default();
    need.piece(bytes);
    ctx.room.add_effects(&mut need, Size { count: 3, bytes: key.len() + bytes, longest: bytes.max(key.len()) });
    ctx.room.reserve(&need)
}

/// Gives the log a record in place of the command and its effects.
pub(super) fn log_resolved(ctx: &mut Context, key: &[u8], record: Box<[u8]>) {
    if ctx.keys.records_effects() {
        ctx.keys.space().changes.resolved = Some([EFFECT.into(), key.into(), record]);
    }
}

/// A copy in memory of a collection in parts, for a command that needs all of it.
pub(super) fn whole_copy(ctx: &mut Context, key: &[u8]) -> Result<Option<Value>, Fault> {
    if !ctx.keys.may_have_parts() || !ctx.keys.held(key).is_some_and(ValueRef::has_parts) {
        return Ok(None);
    }
    if let Some(ValueRef::SortedSet(set)) = ctx.keys.held(key) {
        return Ok(Some(Value::SortedSet(copy_spans(ctx.room, key, set, &[set.all()])?)));
    }
    reserve_whole(ctx, key)?;
    let Some(ValueRef::List(list)) = ctx.keys.held(key) else { return Ok(None) };
    let mut whole = list.clone();
    whole.root_mut().unfold_all().for_key(key)?;
    Ok(Some(Value::List(whole)))
}

fn replay(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let store = ctx.keys.space().stored.part_store().cloned().ok_or(Fault::Syntax)?;
    let has_diverged = ctx.keys.space().stored.has_diverged_from_log();
    match args.at(2).split_first() {
        Some((&SPLICE, _)) if has_diverged && matches!(ctx.keys.held(key), Some(ValueRef::SortedSet(_))) => {}
        Some((&SPLICE, record))
            if matches!(ctx.keys.held(key), Some(ValueRef::List(_) | ValueRef::Stream(_) | ValueRef::SortedSet(_))) =>
        {
            ctx.keys.reshape(key, 0, |root| replay_splice(root, &store, record)).transpose().for_key(key)?;
            ctx.keys.dirty(1);
        }
        Some((&REMOVE, gaps)) => _ = lists::remove_at(ctx, key, gaps)?,
        Some((&INSERT, record)) => lists::replay_insert(ctx, key, record)?,
        Some((&tag @ (EDITS | MEMBERS), records)) => sorted_sets::replay_edits(ctx, key, tag, records)?,
        _ => return Err(Fault::Syntax),
    }
    ctx.reply.ok();
    Ok(Outcome::Done)
}
