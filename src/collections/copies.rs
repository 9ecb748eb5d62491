//! Lends elements to the commands that hold many at once, to sort, combine or store them.
//!
//! Elements in memory are borrowed in place. Those in parts are first copied into an ordinary value, and only as many as the
//! command needs. Either way, the command then runs the same code, whose reads cannot fail.

use super::room::{Room, reserve_for_reads};
use super::size::Size;
use crate::keyspace::{Keys, Value, ValueRef};
use crate::memory::{Need, RESERVE};
use crate::resp::Fault;
use crate::structures::listpack::Item;
use crate::structures::parts::{ForKey, IS_BUILT};
use crate::structures::sorted_set::{self, Excerpt, SortedSet, Span};
use std::borrow::Cow;
use std::ops::Range;
use std::rc::Rc;

/// Where the elements of a result came from, which decides how the result is logged.
#[derive(Clone, Copy)]
pub struct Origin {
    /// Whether a replay of the command would read parts.
    pub(super) reads_parts: bool,
}

/// A copy in memory of some members of a sorted set in parts. If they cannot fit, it fails before it reads them.
pub(super) fn copy_spans(room: &mut dyn Room, key: &[u8], set: &SortedSet, spans: &[Span]) -> Result<SortedSet, Fault> {
    let count = spans.iter().map(|span| span.count).sum();
    reserve_for_reads(room, &Size::of_members(set, count).as_sorted_copy())?;
    set.copy_spans(spans).for_key(key)
}

/// Checks that all parts of a list would fit in memory, for a command that needs the whole collection.
pub(super) fn reserve_whole(keys: &mut Keys, room: &mut dyn Room, key: &[u8]) -> Result<(), Fault> {
    let (stored, root) = keys.peek(key).map_or((0, 0), |entry| (entry.value().part_bytes(), entry.value_bytes(0)));
    let bytes =
        usize::try_from(stored + stored / 8).unwrap_or(usize::MAX).saturating_add(root).min(isize::MAX as usize);
    reserve_for_reads(room, Need::default().blocks(bytes, 0).piece(RESERVE))
}

/// Stores a copy of another key's value at `key`. The two keys share their parts.
#[inline]
pub fn put_copy(keys: &mut Keys, key: &[u8], value: Value) {
    keys.share_parts(value.view());
    keys.put(key, value);
}

/// A range of ranks of a sorted set.
pub struct Selection<'s> {
    set: Cow<'s, SortedSet>,
    span: Span,
    reverse: bool,
}

impl<'s> Selection<'s> {
    /// Selects a span, whose ranks count from the highest score with `reverse`.
    #[inline(always)]
    pub fn read(room: &mut dyn Room, key: &[u8], set: &'s SortedSet, span: Span, reverse: bool) -> Result<Self, Fault> {
        if !set.has_parts() {
            return Ok(Selection { set: Cow::Borrowed(set), span, reverse });
        }
        let ascending = if reverse { span.mirrored(set.len()) } else { span };
        let copy = copy_spans(room, key, set, &[ascending])?;
        Ok(Selection { span: copy.all(), set: Cow::Owned(copy), reverse })
    }

    /// The members with their scores.
    #[inline(always)]
    pub fn entries(&self) -> sorted_set::Range<'_> {
        self.set.range(self.span.start, self.span.count, self.reverse)
    }

    /// The origin of a result that consists of these members.
    #[inline(always)]
    pub fn origin(&self) -> Origin {
        Origin { reads_parts: matches!(self.set, Cow::Owned(_)) }
    }
}

/// Collects the members of a sorted set that a command names while it visits them.
pub struct Subset<'s> {
    source: &'s SortedSet,
    key: &'s [u8],
    excerpt: Excerpt,
}

impl<'s> Subset<'s> {
    /// A set that has at least the members that `choose` adds. If `set` itself will do, `choose` is not called.
    #[inline(always)]
    pub fn of(
        set: &'s SortedSet,
        key: &'s [u8],
        choose: impl FnOnce(&mut Subset) -> Result<(), Fault>,
    ) -> Result<Cow<'s, SortedSet>, Fault> {
        if !set.has_parts() {
            return Ok(Cow::Borrowed(set));
        }
        let mut subset = Subset { source: set, key, excerpt: set.excerpt() };
        choose(&mut subset)?;
        Ok(Cow::Owned(subset.excerpt.finish()))
    }

    /// Whether there is likely to be memory for `count` members.
    pub fn has_room_for(&self, count: usize) -> bool {
        Size::of_members(self.source, count).as_sorted_copy_at_most().fits()
    }

    /// Adds a member.
    pub fn add(&mut self, member: Item, score: f64) -> Result<(), Fault> {
        self.excerpt.add(member.bytes(&mut [0; 20]), score).for_key(self.key)
    }
}

/// The elements of the list, set or sorted set at a key, for a command that reads other keys while it holds them.
pub struct Elements<'k> {
    key: &'k [u8],
    copy: Option<Value>,
    skipped: usize,
}

/// The positions that a command needs of a collection of some length, and whether they count from its end.
type Window<'w> = (&'w dyn Fn(usize) -> Range<usize>, bool);

impl<'k> Elements<'k> {
    /// Provides at least the elements in `window`, or else all. The command must have read the key.
    #[inline(always)]
    pub fn read(keys: &mut Keys, room: &mut dyn Room, key: &'k [u8], window: Option<Window>) -> Result<Self, Fault> {
        let mut elements = Elements { key, copy: None, skipped: 0 };
        if keys.may_have_parts() {
            elements.copy_parts(keys, room, window)?;
        }
        Ok(elements)
    }

    fn copy_parts(&mut self, keys: &mut Keys, room: &mut dyn Room, window: Option<Window>) -> Result<(), Fault> {
        let key = self.key;
        match keys.held(key).filter(|value| value.has_parts()) {
            Some(ValueRef::SortedSet(set)) => {
                let (range, reverse) = window.map_or((0..set.len(), false), |(of, reverse)| (of(set.len()), reverse));
                let span = Span { start: range.start, count: range.len() };
                let ascending = if reverse { span.mirrored(set.len()) } else { span };
                self.copy = Some(Value::SortedSet(copy_spans(room, key, set, &[ascending])?));
                self.skipped = range.start;
            }
            Some(ValueRef::List(_)) => {
                reserve_whole(keys, room, key)?;
                let Some(ValueRef::List(list)) = keys.held(key) else { return Ok(()) };
                let mut whole = list.clone();
                whole.root_mut().unfold_all().for_key(key)?;
                self.copy = Some(Value::List(whole));
            }
            _ => {}
        }
        Ok(())
    }

    /// The number of elements before the window that [`Elements::lend`] leaves out.
    pub fn skipped(&self) -> usize {
        self.skipped
    }

    /// Records that the command goes to the log as it is, so that its replay reads these elements again.
    pub fn note_logged(&self, keys: &mut Keys) {
        if self.copy.is_some() {
            let bytes = keys.held(self.key).map_or(0, ValueRef::part_bytes);
            keys.space().count_replay_reads(bytes);
        }
    }

    /// Calls `work` with the elements, as [`Keys::lend`] does.
    #[inline(always)]
    pub fn lend<R>(&self, keys: &mut Keys, work: impl FnOnce(&mut Keys, Option<&Value>) -> R) -> R {
        keys.lend(self.key, |keys, value| work(keys, self.copy.as_ref().or(value)))
    }
}

/// The members that a command needs of the inputs after its first.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Needed {
    /// All of them, as for a union.
    All,
    /// Those that the first input has too, as for an intersection or a difference.
    InFirst,
}

/// A set or a sorted set that a command combines with others.
pub struct Input<'k> {
    key: &'k [u8],
    /// The factor for its scores.
    pub weight: f64,
    /// The number of members at its key.
    pub count: usize,
    /// For a set in parts: a copy of the members that the command needs. A build without parts has no room for it.
    copy: [Option<Rc<Value>>; IS_BUILT as usize],
}

impl<'k> Input<'k> {
    /// An input with a weight of 1. The command must have read its key.
    #[inline(always)]
    pub fn new(key: &'k [u8], count: usize) -> Self {
        Input { key, weight: 1.0, count, copy: Default::default() }
    }

    /// Reads the members that a command needs. It must precede [`Input::value`].
    #[inline(always)]
    pub fn read_all(keys: &Keys, room: &mut dyn Room, inputs: &mut [Input], needed: Needed) -> Result<(), Fault> {
        if keys.may_have_parts() {
            return copy_inputs(keys, room, inputs, needed);
        }
        Ok(())
    }

    /// A value with at least those members.
    #[inline(always)]
    pub fn value<'v>(&'v self, keys: &'v Keys) -> Option<ValueRef<'v>> {
        // The earlier lookup removed expired keys. A key that has been removed since then counts as empty.
        self.copy().map(Value::view).or_else(|| keys.held(self.key))
    }

    /// The origin of a result that combines `inputs`.
    #[inline(always)]
    pub fn origin_of(inputs: &[Input]) -> Origin {
        Origin { reads_parts: IS_BUILT && inputs.iter().any(|input| input.copy().is_some()) }
    }

    #[inline(always)]
    fn copy(&self) -> Option<&Value> {
        self.copy.first()?.as_deref()
    }
}

fn copy_inputs(keys: &Keys, room: &mut dyn Room, inputs: &mut [Input], needed: Needed) -> Result<(), Fault> {
    for index in 0..inputs.len() {
        let key = inputs[index].key;
        let Some(ValueRef::SortedSet(set)) = keys.held(key).filter(|value| value.has_parts()) else { continue };
        if let Some(earlier) = inputs[..index].iter().find(|input| input.key == key) {
            inputs[index].copy = earlier.copy.clone();
            continue;
        }
        let copy = if index == 0 || needed == Needed::All {
            copy_spans(room, key, set, &[set.all()])?
        } else {
            reserve_for_reads(room, &Size::of_members(set, inputs[0].count.min(set.len())).as_sorted_copy())?;
            let common = match inputs[0].value(keys) {
                Some(ValueRef::Set(first)) => set.copy_members(&mut first.iter()),
                Some(ValueRef::SortedSet(first)) => set.copy_members(&mut first.iter().map(|(member, _)| member)),
                _ => Ok(SortedSet::new()),
            };
            common.for_key(key)?
        };
        inputs[index].copy.fill(Some(Rc::new(Value::SortedSet(copy))));
    }
    Ok(())
}
