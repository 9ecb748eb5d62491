//! The writes to a sorted set in parts. Each works out its result first, which is all that can fail.
//!
//! Usually the result is a run of edits, which the root buffers and the log gets instead of the command (`collections::effect`).
//! If a write concerns so much of the set that its edits would take more memory than the members, it builds the new set in
//! memory instead. A write therefore never needs much more memory than it would without parts.

use crate::collections::copies::copy_spans;
use crate::collections::effect::{EDITS, MAX_LOGGED, MEMBERS, log_resolved, reserve_record};
use crate::collections::room::{Room, reserve_for_reads};
use crate::collections::size::Size;
use crate::keyspace::Keys;
use crate::memory::{Need, note_shortage, promise, promised, room_for};
use crate::resp::Fault;
use crate::structures::listpack::Item;
use crate::structures::order::sort_by;
use crate::structures::parts::sorted::{Builder, RECORD_BYTES, Record, Run};
use crate::structures::parts::{ForKey, Kind, Root};
use crate::structures::sorted_set::{Prepared, SortedSet, Span};

/// The most members of a set. Only one in parts can get there.
const MAX_LENGTH: i64 = i32::MAX as i64;

/// While an edit is buffered, it exists about this many times: in both trees, in its record and in the log.
const COPIES: usize = 5;

/// Changes a set in memory, and returns whether it has.
type Apply<'c> = &'c mut dyn FnMut(&mut SortedSet) -> Result<bool, Fault>;

/// What a command does to the members that it names.
pub(super) enum Edit<'c> {
    Add(Apply<'c>),
    Remove(Apply<'c>),
}

/// The error if a run of `bytes` does not fit in memory.
fn shortage(bytes: usize) -> Fault {
    note_shortage(Need::default().piece(2 * bytes).piece(bytes).blocks(2 * bytes, 0).clone(), 0);
    Fault::NO_MEMORY
}

/// The set that the command has opened for writing.
fn open<'k>(keys: &'k mut Keys, key: &[u8]) -> &'k mut SortedSet {
    keys.opened_sorted_set(key).expect("the set is open")
}

/// The memory for one edit of each of these members.
fn need_to_edit(size: Size) -> Need {
    let bytes = size.with(RECORD_BYTES).min(isize::MAX as usize / COPIES);
    Need::default().piece(bytes).piece(bytes).blocks((COPIES - 2) * bytes, size.longest).clone()
}

/// Runs `edit` on a set in memory that has at least these members, and repeats what it does in the set at `key`.
#[inline(never)]
pub(super) fn change_members<'m>(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    members: impl Iterator<Item = &'m [u8]> + Clone,
    edit: Edit,
) -> Result<(), Fault> {
    let size = members.clone().map(<[u8]>::len).collect();
    if let Some(write) = prepare_named(keys, room, key, size, &mut members.map(Item::Bytes), edit)? {
        write.commit(keys, key);
    }
    Ok(())
}

/// Returns `None` if the edit changes nothing.
fn prepare_named(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    size: Size,
    members: &mut dyn Iterator<Item = Item>,
    edit: Edit,
) -> Result<Option<Write>, Fault> {
    // A new score takes two edits.
    let (apply, added, edited) = match edit {
        Edit::Add(apply) => (apply, size, size.plus(size)),
        Edit::Remove(apply) => (apply, Size::default(), size),
    };
    let is_too_long = added.longest > keys.space().stored.part_sizes().max_member_bytes();
    let set = open(keys, key);
    let before_and_after = size.plus(size).as_sorted_copy_at_most();
    let whole = Size::of_members(set, set.len()).as_sorted_copy();
    if is_too_long || whole.total() < need_to_edit(edited).total().saturating_add(before_and_after.total()) {
        // The memory that admission has promised is checked again afterwards, as if the set had been in memory.
        let mut need = added.as_sorted_copy_at_most();
        need.blocks(promised().saturating_sub(need.total()), 0);
        promise(0);
        let mut copy = copy_spans(room, key, set, &[set.all()])?;
        room.reserve(&need)?;
        return if apply(&mut copy)? { Write::prepare_replacement(room, key, copy).map(Some) } else { Ok(None) };
    }
    reserve_for_reads(room, &before_and_after)?;
    let before = set.copy_members(members).for_key(key)?;
    room.reserve(&size.as_sorted_copy_at_most())?;
    let mut after = before.clone();
    if !apply(&mut after)? {
        return Ok(None);
    }
    let edits = edits_between(&before, &after).ok_or_else(|| shortage(edited.with(size_of::<Record>())))?;
    drop((before, after));
    Write::prepare_edits(room, key, set, edits).map(Some)
}

/// The edits that turn one set in the large encoding into another. Returns `None` if there is no memory for them.
fn edits_between(before: &SortedSet, after: &SortedSet) -> Option<Builder> {
    let mut records = room_for(before.len() + after.len())?;
    for (set, other, is_removal) in [(before, after, true), (after, before, false)] {
        for (member, score) in set.iter() {
            let Item::Bytes(member) = member else { unreachable!("the large encoding has no integers") };
            if other.score(member).map(f64::to_bits) != Some(score.to_bits()) {
                records.push(Record { member, score, is_removal });
            }
        }
    }
    // Sorting allocates a word for each.
    drop(room_for::<usize>(records.len())?);
    sort_by(&mut records, |a, b| a.key(Kind::ByScore).cmp(&b.key(Kind::ByScore)));
    let mut edits = Builder::default();
    records.into_iter().try_for_each(|record| edits.push(record))?;
    Some(edits)
}

/// Removes a span of ranks from the set at `key`.
#[inline(never)]
pub(super) fn remove_span(keys: &mut Keys, room: &mut dyn Room, key: &[u8], span: Span) -> Result<(), Fault> {
    if span.count > 0 {
        prepare_span(room, key, open(keys, key), span)?.commit(keys, key);
    }
    Ok(())
}

/// If neither the span's edits nor the other members fit in memory, its removal is refused before it is read.
fn prepare_span(room: &mut dyn Room, key: &[u8], set: &SortedSet, span: Span) -> Result<Write, Fault> {
    let removed = Size::of_members(set, span.count);
    let rest = Size::of_members(set, set.len() - span.count).as_sorted_copy_at_most();
    if rest.total() < need_to_edit(removed).total() {
        let end = span.start + span.count;
        let kept = [Span { start: 0, count: span.start }, Span { start: end, count: set.len() - end }];
        let copy = copy_spans(room, key, set, &kept)?;
        return Write::prepare_replacement(room, key, copy);
    }
    reserve_for_reads(room, &need_to_edit(removed))?;
    let mut edits = Builder::default();
    let pushed = set.push_records(span, true, &mut edits).for_key(key)?;
    pushed.ok_or_else(|| shortage(edits.run().size().max(removed.with(RECORD_BYTES))))?;
    Write::prepare_edits(room, key, set, edits)
}

/// The record of a run, once the log has room for it.
fn record_of(room: &mut dyn Room, key: &[u8], tag: u8, run: Builder) -> Result<Box<[u8]>, Fault> {
    let size = run.run().size();
    let record = run.finish_after(&[tag]).ok_or_else(|| shortage(size))?;
    reserve_record(room, key, record.len())?;
    Ok(record)
}

/// A write that can no longer fail.
enum Write {
    /// The root buffers edits, and the log gets their record.
    Edits(Prepared, Box<[u8]>),
    /// A small set in memory replaces the set, and the log gets the record of its members.
    SmallSet(SortedSet, Box<[u8]>),
    /// A large set in memory replaces the set. The log gets the command, whose replay reads so many bytes of parts again.
    LargeSet(SortedSet, usize),
}

impl Write {
    fn prepare_edits(room: &mut dyn Room, key: &[u8], set: &SortedSet, edits: Builder) -> Result<Write, Fault> {
        if set.len() as i64 + edits.run().balance() > MAX_LENGTH {
            return Err(Fault::Text("ERR the sorted set would exceed 2147483647 members"));
        }
        let record = record_of(room, key, EDITS, edits)?;
        Ok(Write::Edits(set.prepare_edits(Run::new(&record[1..])).for_key(key)?, record))
    }

    fn prepare_replacement(room: &mut dyn Room, key: &[u8], new: SortedSet) -> Result<Write, Fault> {
        let bytes = new.iter().map(|(member, _)| member.len()).collect::<Size>().with(RECORD_BYTES);
        if bytes > MAX_LOGGED {
            return Ok(Write::LargeSet(new, bytes));
        }
        let mut members = Builder::default();
        new.push_records(new.all(), false, &mut members).for_key(key)?.ok_or_else(|| shortage(bytes))?;
        Ok(Write::SmallSet(new, record_of(room, key, MEMBERS, members)?))
    }

    fn commit(self, keys: &mut Keys, key: &[u8]) {
        let new = match self {
            Write::Edits(edits, record) => {
                log_resolved(keys, key, record);
                return open(keys, key).apply_edits(edits);
            }
            Write::SmallSet(new, record) => {
                log_resolved(keys, key, record);
                new
            }
            Write::LargeSet(new, bytes) => {
                keys.space().count_replay_reads(bytes as u64);
                new
            }
        };
        let set = open(keys, key);
        set.become_resident(new);
        set.totals_mut().note_edit();
    }
}

/// Repeats a logged change.
pub(in crate::collections) fn replay(
    keys: &mut Keys,
    room: &mut dyn Room,
    key: &[u8],
    tag: u8,
    records: &[u8],
) -> Result<(), Fault> {
    let records = Run::checked(records).ok_or(Fault::Syntax)?;
    let set = keys.sorted_set_mut(key)?.ok_or(Fault::NoSuchKey)?;
    if tag == EDITS && set.has_parts() {
        set.apply_edits(set.prepare_edits(records).for_key(key)?);
    } else {
        replay_in_memory(keys, room, key, tag, records)?;
    }
    keys.dirty(1);
    keys.remove_if_empty(key);
    Ok(())
}

fn replay_in_memory(keys: &mut Keys, room: &mut dyn Room, key: &[u8], tag: u8, records: Run) -> Result<(), Fault> {
    let limits = keys.space().limits.sorted_set;
    let additions = records.iter().filter(|record| !record.is_removal);
    room.reserve(&additions.clone().map(|record| record.member.len()).collect::<Size>().as_sorted_set())?;
    let set = open(keys, key);
    if tag == MEMBERS {
        set.prepare(usize::MAX, &limits);
        set.replace_members(records);
        return Ok(());
    }
    // A replay lacks the parts if a script had hidden writes from the log.
    records.iter().filter(|record| record.is_removal).for_each(|record| _ = set.remove(record.member));
    additions.for_each(|record| _ = set.insert(record.member, record.score, &limits));
    Ok(())
}
