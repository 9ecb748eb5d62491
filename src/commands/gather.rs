//! Working memory for commands that collect, deduplicate or sort elements. Every allocation here can fail.
//!
//! Items borrow their elements, so memory use depends on the number of results and not on their length. A failed
//! allocation reports the memory that the whole command needs, including its reply or stored value.

use super::Size;
pub(super) use crate::collections::{argument_list, list_arguments};
use crate::memory::{Need, note_list, note_shortage, room_for, sparing};
use crate::resp::Fault;
use crate::structures::order::sort_part;
use hashbrown::HashTable;
use std::cmp::Ordering;
use std::ops::Range;

/// Computes the memory that a result of a given size needs, as a reply or as a stored value.
pub(super) type Destination<'d> = &'d dyn Fn(Size) -> Need;

/// Takes an item, and the length of its element.
pub(super) type Push<'p, T> = &'p mut dyn FnMut(T, usize);

/// The [`Destination`] of items that are written to the reply, with `extra` more bytes for each.
pub(super) fn reply_need(size: Size, extra: usize) -> Need {
    let mut need = Need::default();
    need.piece(size.as_reply().saturating_add(size.count.saturating_mul(extra)));
    need
}

/// Reports a shortage of memory for `count` items, the indexes that sort them, and `rest`.
fn report_shortage<T>(count: usize, mut rest: Need) -> Fault {
    rest.piece(count.saturating_mul(size_of::<T>())).piece(count.saturating_mul(size_of::<usize>()));
    note_shortage(rest, 0);
    Fault::NO_MEMORY
}

/// Returns `items` if there is memory to sort `count` of them, and records their size in case of a later shortage.
fn checked<T>(items: Vec<T>, count: usize) -> Option<Vec<T>> {
    let indexes = count * size_of::<usize>();
    Need::default().piece(indexes).fits().then(|| {
        note_list(count * size_of::<T>(), indexes);
        items
    })
}

/// An empty vector for `count` items, if there is memory to sort them as well.
pub(super) fn sortable<T>(count: usize, rest: &dyn Fn() -> Need) -> Result<Vec<T>, Fault> {
    if count <= 256 {
        return Ok(Vec::with_capacity(count));
    }
    let items = room_for(count).and_then(|items| checked(items, count));
    items.ok_or_else(|| report_shortage::<T>(count, rest()))
}

/// Collects the items that `visit` reports, each with the length of its element. They can then be sorted.
///
/// If the vector cannot grow, the items are only counted, and `visit` is called again with a vector of the exact size.
pub(super) fn gather<T>(visit: &mut dyn FnMut(Push<T>), destination: Destination) -> Result<(Vec<T>, Size), Fault> {
    let (mut items, mut size) = (Some(Vec::new()), Size::default());
    visit(&mut |item, length| {
        size.add(length);
        let Some(kept) = &mut items else { return };
        match kept.len() < kept.capacity().max(256) || sparing(|| kept.try_reserve(1)).is_ok() {
            true => kept.push(item),
            false => items = None,
        }
    });
    if let Some(mut items) = items {
        items.shrink_to_fit();
        if let Some(items) = checked(items, size.count) {
            return Ok((items, size));
        }
    }
    let mut items = sortable(size.count, &|| destination(size))?;
    visit(&mut |item, _| items.push(item));
    Ok((items, size))
}

/// Collects the items that `visit` adds, of which at least `min` and at most `max` differ. They can then be sorted.
///
/// As in [`gather`], `visit` is called again with memory of the exact size if there is not enough for doubling.
pub(super) fn gather_distinct<T>(
    (min, max): (usize, usize),
    visit: &mut dyn FnMut(&mut Distinct<T>),
    destination: Destination,
) -> Result<(Vec<T>, Size), Fault> {
    let mut collect = |mut distinct: Distinct<T>| {
        visit(&mut distinct);
        distinct.finish()
    };
    let retry = |size: Size| Some(Distinct::new(size.count, size.count)).filter(|exact| !exact.is_counting).ok_or(size);
    collect(Distinct::new(min, max)).or_else(|size| retry(size).and_then(collect)).map_err(|size| {
        // The number of buckets is a power of two, the load factor is 7/8, and each bucket has a control byte.
        let buckets = size.count.saturating_add(size.count / 7 + 1).checked_next_power_of_two().unwrap_or(usize::MAX);
        let mut rest = destination(size);
        rest.piece(buckets.saturating_mul(size_of::<u32>() + 1).saturating_add(64));
        report_shortage::<T>(size.count, rest)
    })
}

/// Items without duplicates, in the order in which they were first added.
pub(super) struct Distinct<T> {
    items: Vec<T>,
    positions: HashTable<u32>,
    size: Size,
    /// Memory ran out, so further items are only counted, even if they are duplicates.
    is_counting: bool,
    /// The maximum number of items.
    max: usize,
}

impl<T> Distinct<T> {
    /// For at least `min` and at most `max` items.
    fn new(min: usize, max: usize) -> Self {
        let (items, positions) = (Vec::new(), HashTable::new());
        let mut distinct = Distinct { items, positions, size: Size::default(), is_counting: false, max };
        distinct.is_counting = !distinct.grow(min, &|_| 0);
        distinct
    }

    fn grow(&mut self, more: usize, hash: &dyn Fn(&T) -> u64) -> bool {
        let Distinct { items, positions, .. } = self;
        let mut grow = || {
            items.try_reserve_exact(more).is_ok()
                && positions.try_reserve(more, |&at| hash(&items[at as usize])).is_ok()
        };
        if self.max <= 256 {
            return grow();
        }
        sparing(grow)
    }

    /// Whether an item of the next input can be skipped, because it would only be counted and is among the `earlier`
    /// inputs. Only the last few of those are searched, so that the time stays linear.
    pub(super) fn has_counted<I>(&self, earlier: &[I], contains: impl FnMut(&I) -> bool) -> bool {
        self.is_counting && earlier.iter().rev().take(8).any(contains)
    }

    /// Adds an item whose element has `length` bytes. If `is_same` matches an earlier item, returns that one instead.
    pub(super) fn add(
        &mut self,
        item: T,
        length: usize,
        hash: &dyn Fn(&T) -> u64,
        is_same: &dyn Fn(&T, &T) -> bool,
    ) -> Option<&mut T> {
        let (hashed, count) = (hash(&item), self.items.len());
        if let Some(&at) = self.positions.find(hashed, |&at| is_same(&self.items[at as usize], &item)) {
            return Some(&mut self.items[at as usize]);
        }
        self.size.add(length);
        if !self.is_counting && count == self.items.capacity() {
            self.is_counting = !self.grow(count.clamp(1, (self.max - count).max(1)), hash);
        }
        if !self.is_counting {
            self.items.push(item);
            self.positions.insert_unique(hashed, count as u32, |&at| hash(&self.items[at as usize]));
        }
        None
    }

    /// The items, or only their size if they do not fit together with the indexes that sort them.
    fn finish(self) -> Result<(Vec<T>, Size), Size> {
        let Distinct { mut items, positions, size, is_counting, .. } = self;
        if is_counting {
            return Err(size);
        }
        drop(positions);
        items.shrink_to_fit();
        checked(items, size.count).map(|items| (items, size)).ok_or(size)
    }
}

/// Selects the first `wanted` items in a sort order (top-k). Memory use is proportional to `wanted`, not to the input.
pub(super) struct Top<'o, T> {
    items: Vec<T>,
    wanted: usize,
    order: &'o dyn Fn(&T, &T) -> Ordering,
    /// Whether items have been dropped. From then on, an item that does not sort before the last wanted one is dropped
    /// at once.
    is_pruned: bool,
}

impl<'o, T> Top<'o, T> {
    /// Up to this many items are sorted together, however few are wanted.
    const MIN_BATCH: usize = 1024;

    /// For the first `wanted` of at most `max` items. `rest` is the memory that the command needs afterwards.
    pub(super) fn new(
        wanted: usize,
        max: usize,
        order: &'o dyn Fn(&T, &T) -> Ordering,
        rest: &dyn Fn() -> Need,
    ) -> Result<Self, Fault> {
        let capacity = wanted.saturating_add((wanted / 2).max(Self::MIN_BATCH)).min(max);
        Ok(Top { items: sortable(capacity, rest)?, wanted, order, is_pruned: false })
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.items.capacity() * size_of::<T>()
    }

    /// Adds an item. At most `max` items may be added.
    pub(super) fn push(&mut self, item: T) {
        if self.wanted == 0 {
            return;
        }
        if self.items.len() == self.items.capacity() {
            sort_part(&mut self.items, self.wanted - 1..self.wanted, self.order);
            self.items.truncate(self.wanted);
            self.is_pruned = true;
        }
        if !self.is_pruned || (self.order)(&item, &self.items[self.wanted - 1]).is_lt() {
            self.items.push(item);
        }
    }

    /// The items at the positions in `range`, sorted. The range must end within the wanted items.
    pub(super) fn finish(mut self, range: Range<usize>) -> Vec<T> {
        let range = range.start.min(self.items.len())..range.end.min(self.items.len());
        sort_part(&mut self.items, range.clone(), self.order);
        self.items.truncate(range.end);
        self.items.drain(..range.start);
        self.items
    }
}
