//! A stream node: a listpack of about a hundred entries in Redis' layout, so that DUMP and RESTORE need no conversion.
//!
//! The last node has backlens while entries are appended to it. A full node drops them, which saves two fifths of a
//! small entry.
//!
//! ```text
//! count | deleted | n | field × n | 0                    master entry: live and deleted counts, first entry's fields
//! flags | ms | seq | value × n | size                    an entry with the master's fields (flags has SAME)
//! flags | ms | seq | m | (field value) × m | size        any other entry
//! ```
//!
//! `ms` and `seq` are deltas from the node's base ID, which is the ID of its first entry, modulo 2^64. `size` is the
//! number of listpack items in the entry before it, which allows backward iteration when there are backlens. A deleted
//! entry stays in the node, with a flag.

use super::id::StreamId;
use crate::structures::listpack::{Item, Iter, Listpack};

/// Flag: the entry is deleted.
const DELETED: i64 = 1;
/// Flag: the entry has the same fields as the master entry.
const SAME: i64 = 2;

/// A live stream entry.
#[derive(Clone)]
pub struct Entry<'a> {
    /// The entry's ID.
    pub id: StreamId,
    /// The fields with their values, in order.
    pub fields: Fields<'a>,
}

/// Iterator over an entry's fields and values.
#[derive(Clone)]
pub struct Fields<'a> {
    /// The master entry's field names, if the entry shares them.
    names: Option<Iter<'a>>,
    items: Iter<'a>,
    left: usize,
}

impl<'a> Iterator for Fields<'a> {
    type Item = (Item<'a>, Item<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let name = match &mut self.names {
            Some(names) => names.take_one()?,
            None => self.items.take_one()?,
        };
        Some((name, self.items.take_one()?))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Fields<'_> {}

fn int(item: Option<Item>) -> Option<i64> {
    match item? {
        Item::Int(value) => Some(value),
        Item::Bytes(_) => None,
    }
}

/// Reads a non-negative integer.
fn count(item: Option<Item>) -> Option<usize> {
    usize::try_from(int(item)?).ok()
}

/// The master entry, which is the header of a node.
struct Master<'a> {
    live: i64,
    deleted: i64,
    fields: usize,
    names: Iter<'a>,
    /// Positioned after the field names and the terminating zero.
    entries: Iter<'a>,
}

fn master(pack: &Listpack) -> Option<Master<'_>> {
    let mut items = pack.iter();
    let (live, deleted, fields) = (int(items.take_one())?, int(items.take_one())?, count(items.take_one())?);
    let names = items.clone();
    for _ in 0..fields {
        items.take_one()?;
    }
    items.take_one().filter(|item| matches!(item, Item::Int(0)))?;
    Some(Master { live, deleted, fields, names, entries: items })
}

/// An entry with its flags. It may be deleted.
struct Raw<'a> {
    entry: Entry<'a>,
    flags: i64,
}

impl<'a> Master<'a> {
    /// Advances `entries` past the IDs below `start`. Returns `None` at the end of the node.
    fn skip_before(&mut self, base: StreamId, start: StreamId) -> Option<()> {
        let mut items = self.entries.clone();
        loop {
            let flags = int(items.take_one())?;
            let ms = base.ms.wrapping_add(int(items.take_one())? as u64);
            let seq = base.seq.wrapping_add(int(items.take_one())? as u64);
            // Deleted IDs need not ascend: see `validate`.
            if flags & DELETED == 0 && (ms, seq) >= (start.ms, start.seq) {
                return Some(());
            }
            let values = if flags & SAME == 0 { 2 * count(items.next())? } else { self.fields };
            for _ in 0..values + 1 {
                items.skip_one()?;
            }
            self.entries = items.clone();
        }
    }

    /// Reads the entry at the start of `items`.
    fn read(&self, base: StreamId, mut items: Iter<'a>) -> Option<Raw<'a>> {
        let flags = int(items.take_one())?;
        let id = StreamId {
            ms: base.ms.wrapping_add(int(items.take_one())? as u64),
            seq: base.seq.wrapping_add(int(items.take_one())? as u64),
        };
        let (names, left) = match flags & SAME {
            0 => (None, count(items.take_one())?),
            _ => (Some(self.names.clone()), self.fields),
        };
        Some(Raw { entry: Entry { id, fields: Fields { names, items, left } }, flags })
    }
}

/// Iterates over the live entries of a node.
pub(super) struct Forward<'a> {
    base: StreamId,
    master: Option<Master<'a>>,
    /// Whether the `size` of every entry so far was correct.
    sizes_are_valid: bool,
}

impl<'a> Forward<'a> {
    pub(super) fn new(base: StreamId, pack: &'a Listpack) -> Self {
        Forward { base, master: master(pack), sizes_are_valid: true }
    }

    /// Starts at the first live entry whose ID is at least `start`. It reads only the IDs of the earlier ones.
    pub(super) fn starting_at(base: StreamId, pack: &'a Listpack, start: StreamId) -> Self {
        let mut forward = Forward::new(base, pack);
        if let Some(master) = forward.master.as_mut().filter(|_| start != StreamId::MIN) {
            master.skip_before(base, start);
        }
        forward
    }

    fn next_raw(&mut self) -> Option<Raw<'a>> {
        let master = self.master.as_mut()?;
        let raw = master.read(self.base, master.entries.clone())?;
        let mut rest = raw.entry.fields.items.clone();
        let skipped = raw.entry.fields.left * if raw.flags & SAME == 0 { 2 } else { 1 };
        for _ in 0..skipped {
            rest.skip_one()?;
        }
        self.sizes_are_valid &= count(rest.next()) == Some(skipped + if raw.flags & SAME == 0 { 4 } else { 3 });
        master.entries = rest;
        Some(raw)
    }
}

impl<'a> Iterator for Forward<'a> {
    type Item = Entry<'a>;

    #[inline]
    fn next(&mut self) -> Option<Entry<'a>> {
        loop {
            let raw = self.next_raw()?;
            if raw.flags & DELETED == 0 {
                return Some(raw.entry);
            }
        }
    }
}

/// Iterates over the live entries of a node in reverse.
pub(super) struct Backward<'a> {
    base: StreamId,
    pack: &'a Listpack,
    master: Option<Master<'a>>,
    /// With backlens: the position of the next entry's `size`.
    at: Option<usize>,
    /// Without backlens: the positions of all remaining entries.
    offsets: Vec<usize>,
}

impl<'a> Backward<'a> {
    pub(super) fn new(base: StreamId, pack: &'a Listpack) -> Self {
        let (mut offsets, mut at) = (Vec::with_capacity(if pack.has_backlens() { 0 } else { 128 }), None);
        if pack.has_backlens() {
            at = pack.last();
        } else {
            if let Some(Master { fields, mut entries, .. }) = master(pack) {
                while let Some(at) = skip_entry(&mut entries, fields) {
                    offsets.push(at);
                }
            }
        }
        Backward { base, pack, master: master(pack), at, offsets }
    }

    fn next_raw(&mut self) -> Option<Raw<'a>> {
        if let Some(at) = self.offsets.pop() {
            return self.master.as_ref()?.read(self.base, self.pack.iter_from(Some(at)));
        }
        let mut at = self.at?;
        let size = count(Some(self.pack.get(at)))?;
        if size == 0 {
            // This is the zero that ends the master entry.
            return None;
        }
        for _ in 0..size {
            at = self.pack.prev(at)?;
        }
        self.at = self.pack.prev(at);
        self.master.as_ref()?.read(self.base, self.pack.iter_from(Some(at)))
    }
}

impl<'a> Iterator for Backward<'a> {
    type Item = Entry<'a>;

    fn next(&mut self) -> Option<Entry<'a>> {
        loop {
            let raw = self.next_raw()?;
            if raw.flags & DELETED == 0 {
                return Some(raw.entry);
            }
        }
    }
}

/// Skips the entry at the start of `items` and returns its position. `shared` is the master entry's field count.
fn skip_entry(items: &mut Iter, shared: usize) -> Option<usize> {
    let at = items.next_position()?;
    let rest = match int(items.take_one())? & SAME {
        0 => {
            let fields = (0..3).map_while(|_| items.take_one()).last();
            count(fields)?.saturating_mul(2).saturating_add(1)
        }
        _ => shared + 3,
    };
    for _ in 0..rest {
        items.skip_one()?;
    }
    Some(at)
}

/// The numbers of live and deleted entries in a node.
pub(in crate::structures) fn counts(pack: &Listpack) -> (u64, u64) {
    let mut items = pack.iter();
    let mut next = || int(items.next()).and_then(|value| u64::try_from(value).ok()).unwrap_or(0);
    (next(), next())
}

fn set_counts(pack: &mut Listpack, live: u64, deleted: u64) {
    if let Some(at) = pack.first() {
        let at = pack.replace(at, live as i64);
        if let Some(at) = pack.next(at) {
            pack.replace(at, deleted as i64);
        }
    }
}

/// The ID of the first live entry.
pub(in crate::structures) fn first_id(base: StreamId, pack: &Listpack) -> Option<StreamId> {
    Forward::new(base, pack).next().map(|entry| entry.id)
}

/// The ID of the last entry, even if it is deleted.
pub(in crate::structures) fn last_id(base: StreamId, pack: &Listpack) -> StreamId {
    Backward::new(base, pack).next_raw().map_or(base, |raw| raw.entry.id)
}

/// Creates a node with one entry. The caller must have checked that it fits.
pub(super) fn create<'f>(pairs: impl ExactSizeIterator<Item = (&'f [u8], &'f [u8])> + Clone) -> Listpack {
    let fields = pairs.len() as i64;
    Listpack::from_visitor(|push| {
        [1, 0, fields].iter().for_each(|&number| push(Item::Int(number)));
        pairs.clone().for_each(|(name, _)| push(name.into()));
        [0, SAME, 0, 0].iter().for_each(|&number| push(Item::Int(number)));
        pairs.clone().for_each(|(_, value)| push(value.into()));
        push(Item::Int(3 + fields));
    })
}

/// An upper bound on the size of [`copy`].
pub(super) fn copy_size(entry: &Entry) -> usize {
    const OVERHEAD: usize = 11;
    let size = |item| OVERHEAD + if let Item::Bytes(bytes) = item { bytes.len() } else { 0 };
    9 * OVERHEAD + entry.fields.clone().map(|(name, value)| size(name) + size(value)).sum::<usize>()
}

/// A node with only this entry, whose ID is its base.
pub(super) fn copy(entry: &Entry) -> Listpack {
    let fields = entry.fields.len() as i64;
    Listpack::from_visitor(|push| {
        [1, 0, fields].iter().for_each(|&number| push(Item::Int(number)));
        entry.fields.clone().for_each(|(name, _)| push(name));
        [0, SAME, 0, 0].iter().for_each(|&number| push(Item::Int(number)));
        entry.fields.clone().for_each(|(_, value)| push(value));
        push(Item::Int(3 + fields));
    })
}

/// Appends an entry to a node. The caller must have checked that it fits.
pub(super) fn append<'f>(
    base: StreamId,
    pack: &mut Listpack,
    id: StreamId,
    pairs: impl ExactSizeIterator<Item = (&'f [u8], &'f [u8])> + Clone,
) {
    let (live, deleted) = counts(pack);
    let same = master(pack).is_some_and(|master| {
        master.fields == pairs.len()
            && pairs.clone().zip(master.names).all(|((name, _), item)| item == Item::from(name))
    });
    set_counts(pack, live + 1, deleted);
    pack.push_back(if same { SAME } else { 0 });
    pack.push_pair(id.ms.wrapping_sub(base.ms) as i64, id.seq.wrapping_sub(base.seq) as i64);
    let mut size = 3 + pairs.len() as i64;
    if !same {
        pack.push_back(pairs.len() as i64);
        size += 1 + pairs.len() as i64;
    }
    for (name, value) in pairs {
        if !same {
            pack.push_back(name);
        }
        pack.push_back(value);
    }
    pack.push_back(size);
}

/// Calls `wanted` with the ID and deleted flag of each entry, in order, and marks entries as deleted as it directs.
/// Returns the number of newly marked entries.
pub(in crate::structures) fn mark(
    base: StreamId,
    pack: &mut Listpack,
    mut wanted: impl FnMut(StreamId, bool) -> Mark,
) -> u64 {
    let (live, deleted) = counts(pack);
    let shared = master(pack).map_or(0, |master| master.fields);
    let mut at = pack.seek(4 + shared as i64);
    let mut marked = 0;
    while let Some(mut here) = at {
        let mut items = pack.iter_from(at);
        let mut number = || int(items.next());
        let (Some(flags), Some(ms), Some(seq)) = (number(), number(), number()) else { break };
        let id = StreamId { ms: base.ms.wrapping_add(ms as u64), seq: base.seq.wrapping_add(seq as u64) };
        match wanted(id, flags & DELETED != 0) {
            Mark::Stop => break,
            Mark::Delete if flags & DELETED == 0 => {
                here = pack.replace(here, flags | DELETED);
                marked += 1;
            }
            Mark::Delete | Mark::Keep => {}
        }
        let mut items = pack.iter_from(Some(here));
        at = skip_entry(&mut items, shared).and_then(|_| items.next_position());
    }
    if marked > 0 {
        set_counts(pack, live.saturating_sub(marked), deleted + marked);
    }
    marked
}

/// The position of the live entry with this ID.
pub(super) fn position(base: StreamId, pack: &Listpack, id: StreamId) -> Option<usize> {
    let mut master = master(pack)?;
    master.skip_before(base, id)?;
    let found = master.read(base, master.entries.clone())?.entry.id;
    master.entries.next_position().filter(|_| found == id)
}

/// Marks the live entry at a position as deleted.
pub(super) fn delete(pack: &mut Listpack, at: usize) {
    let (live, deleted) = counts(pack);
    let flags = int(Some(pack.get(at))).unwrap_or(0);
    pack.replace(at, flags | DELETED);
    set_counts(pack, live - 1, deleted + 1);
}

/// The action that [`mark`] takes on an entry.
pub(in crate::structures) enum Mark {
    Delete,
    Keep,
    Stop,
}

/// Validates an untrusted node, including that its live IDs ascend. Returns the first and last live ID, `Some(None)` if
/// all entries are deleted, or `None` if it is malformed. O(bytes).
pub(super) fn validate(base: StreamId, pack: &Listpack) -> Option<Option<(StreamId, StreamId)>> {
    let mut walk = Forward::new(base, pack);
    let (live, deleted) = walk.master.as_ref().map(|master| (master.live, master.deleted))?;
    let (mut seen, mut ends) = ([0i64; 2], None::<(StreamId, StreamId)>);
    while let Some(raw) = walk.next_raw() {
        let id = raw.entry.id;
        if raw.flags & !(DELETED | SAME) != 0 || (seen == [0, 0] && id != base) {
            return None;
        }
        seen[(raw.flags & DELETED) as usize] += 1;
        // Deleted IDs need not ascend, because XSETID can set the last ID below one.
        if raw.flags & DELETED == 0 {
            ends = match ends {
                Some((_, last)) if id <= last => return None,
                Some((first, _)) => Some((first, id)),
                None => Some((id, id)),
            };
        }
    }
    let is_valid =
        seen == [live, deleted] && seen != [0, 0] && walk.sizes_are_valid && walk.master?.entries.next().is_none();
    is_valid.then_some(ends)
}
