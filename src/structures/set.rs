//! The set type: distinct members in the most compact encoding that fits them.
//!
//! | encoding  | used for                                                                   | lookup   |
//! | --------- | -------------------------------------------------------------------------- | -------- |
//! | intset    | up to `set-max-intset-entries` integers                                    | O(log n) |
//! | listpack  | up to `set-max-listpack-entries` members of `set-max-listpack-value` bytes | O(n)     |
//! | hashtable | any other set                                                              | O(1)     |
//!
//! A set is converted to a later encoding in this list when a member or the number of members no longer fits. Only
//! [`Set::shrink_encoding`] converts it back. Clients see the encoding in `OBJECT ENCODING`, so the rules match Redis
//! exactly. The limits are passed to each call, because `CONFIG SET` can change them at any time.

mod export;
#[cfg(test)]
mod tests;

use super::block::PackedBox;
use super::dict::{self, Dict, Keyed};
use super::intset::{self, Intset};
use super::listpack::{self, Item, Listpack};
use super::pair::Pair;
use crate::bytes::Rng;
use crate::bytes::number::{I64_TEXT, format_i64, parse_i64};
use crate::memory::allocated;
use crate::memory::{Mover, Relocate};
pub use export::ExportCursor;
use hashbrown::HashTable;

/// The size limits of the compact encodings.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// `set-max-listpack-entries`, `set-max-listpack-value` and the hash seed for the table.
    pub listpack: super::Limits,
    /// `set-max-intset-entries`.
    pub intset: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Limits { listpack: super::Limits { entries: 128, value: 64, seed: 0 }, intset: 512 }
    }
}

/// A set of byte strings.
#[derive(Clone)]
pub enum Set {
    /// Integers only, sorted.
    Intset(Intset),
    /// A few short members, in insertion order.
    Listpack(Listpack),
    /// Any members.
    Table(PackedBox<Dict<Pair>>),
}

impl Relocate for Set {
    fn relocate(&mut self, mover: &mut Mover) {
        match self {
            Set::Intset(set) => set.relocate(mover),
            Set::Listpack(pack) => pack.relocate(mover),
            Set::Table(table) => table.relocate(mover),
        }
    }
}

impl std::fmt::Debug for Set {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_set().entries(self.iter()).finish()
    }
}

impl Default for Set {
    fn default() -> Self {
        Set::new()
    }
}

/// The table entry for a member.
fn entry(member: &[u8]) -> Pair {
    Pair::new(member, b"", None)
}

/// The member of a table entry.
fn text(member: &Pair) -> Item<'_> {
    Item::Bytes(member.key())
}

/// The length of an integer's decimal string.
fn digits(value: i64) -> usize {
    format_i64(value, &mut [0; I64_TEXT]).len()
}

impl Set {
    /// An empty intset, which is the initial encoding for the results of commands such as `SINTERSTORE`.
    pub fn new() -> Self {
        Set::Intset(Intset::new())
    }

    /// An empty set in the encoding that suits about `hint` members, starting with `first`.
    pub fn for_members(first: &[u8], hint: usize, limits: &Limits) -> Self {
        if hint <= limits.intset && parse_i64(first).is_some() {
            Set::new()
        } else if hint <= limits.listpack.entries {
            Set::Listpack(Listpack::new())
        } else {
            Set::Table(PackedBox::new(Dict::with_capacity(limits.listpack.seed, hint)))
        }
    }

    /// Converts a compact set to a table if `more` members alone would exceed the limit of its encoding.
    pub fn prepare(&mut self, more: usize, limits: &Limits) {
        let limit = match self {
            Set::Intset(_) => limits.intset,
            Set::Listpack(_) => limits.listpack.entries,
            Set::Table(_) => return,
        };
        if more > limit {
            self.make_table(more, limits.listpack.seed);
        }
    }

    /// Number of members. O(1).
    pub fn len(&self) -> usize {
        match self {
            Set::Intset(set) => set.len(),
            Set::Listpack(pack) => pack.len(),
            Set::Table(dict) => dict.len(),
        }
    }

    /// Whether it has no members.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The name for `OBJECT ENCODING`.
    pub fn encoding(&self) -> &'static str {
        match self {
            Set::Intset(_) => "intset",
            Set::Listpack(_) => "listpack",
            Set::Table(_) => "hashtable",
        }
    }

    /// Whether `member` is in the set.
    pub fn contains(&self, member: &[u8]) -> bool {
        match self {
            Set::Intset(set) => parse_i64(member).is_some_and(|value| set.contains(value)),
            Set::Listpack(pack) => pack.find(pack.first(), member, 0).is_some(),
            Set::Table(dict) => dict.contains(member),
        }
    }

    /// [`Set::contains`] for a member of another set. Between two intsets, it avoids formatting and parsing.
    pub fn contains_item(&self, member: Item<'_>) -> bool {
        match (self, member) {
            (Set::Intset(set), Item::Int(value)) => set.contains(value),
            _ => self.contains(member.bytes(&mut [0; I64_TEXT])),
        }
    }

    /// Adds `member`, and returns whether it is new.
    pub fn add(&mut self, member: &[u8], limits: &Limits) -> bool {
        match self {
            Set::Table(dict) => dict.get_or_insert_with(member, || entry(member)).1,
            Set::Listpack(pack) => pack.find(pack.first(), member, 0).is_none() && self.append(member, limits),
            Set::Intset(_) => match parse_i64(member) {
                Some(value) => self.add_integer(value, limits),
                None => self.add_text_to_intset(member, limits),
            },
        }
    }

    /// [`Set::add`] for a member of another set.
    pub fn add_item(&mut self, member: Item<'_>, limits: &Limits) -> bool {
        match (&self, member) {
            (Set::Intset(_), Item::Int(value)) => self.add_integer(value, limits),
            _ => self.add(member.bytes(&mut [0; I64_TEXT]), limits),
        }
    }

    /// [`Set::add_item`] for a member that the set does not have, which saves searching a listpack.
    pub fn add_new(&mut self, member: Item<'_>, limits: &Limits) {
        match self {
            Set::Listpack(_) => self.append(member.bytes(&mut [0; I64_TEXT]), limits),
            _ => self.add_item(member, limits),
        };
    }

    fn append(&mut self, member: &[u8], limits: &Limits) -> bool {
        let Set::Listpack(pack) = self else { return false };
        let fits = pack.len() < limits.listpack.entries && member.len() <= limits.listpack.value;
        if fits && pack.fits(member.len(), 1) {
            pack.push_back(member);
            return true;
        }
        self.add_to_table(member, limits.listpack.seed)
    }

    fn add_integer(&mut self, value: i64, limits: &Limits) -> bool {
        let Set::Intset(set) = self else { return false };
        if !set.add(value) {
            return false;
        }
        if set.len() > limits.intset {
            self.make_table(0, limits.listpack.seed);
        }
        true
    }

    fn add_text_to_intset(&mut self, member: &[u8], limits: &Limits) -> bool {
        let Set::Intset(set) = self else { return false };
        // The minimum or the maximum has the longest decimal string.
        let longest = set.first().map_or(0, digits).max(set.last().map_or(0, digits));
        if set.len() >= limits.listpack.entries || longest.max(member.len()) > limits.listpack.value {
            return self.add_to_table(member, limits.listpack.seed);
        }
        let mut pack = Listpack::new();
        if !pack.fits(set.len() * longest + member.len(), set.len() + 1) {
            return self.add_to_table(member, limits.listpack.seed);
        }
        set.iter().for_each(|value| pack.push_back(value));
        pack.push_back(Item::Bytes(member));
        *self = Set::Listpack(pack);
        true
    }

    fn add_to_table(&mut self, member: &[u8], seed: u64) -> bool {
        self.make_table(self.len() + 1, seed).insert(entry(member)).is_none()
    }

    /// Converts the set to a table with capacity for `hint` members.
    fn make_table(&mut self, hint: usize, seed: u64) -> &mut Dict<Pair> {
        if !matches!(self, Set::Table(_)) {
            let mut dict = Dict::with_capacity(seed, hint.max(self.len()));
            for member in self.iter() {
                dict.insert(entry(member.bytes(&mut [0; I64_TEXT])));
            }
            *self = Set::Table(PackedBox::new(dict));
        }
        match self {
            Set::Table(dict) => dict,
            _ => unreachable!("made a table above"),
        }
    }

    /// Removes `member`, and returns whether it was present.
    pub fn remove(&mut self, member: &[u8]) -> bool {
        match self {
            Set::Intset(set) => parse_i64(member).is_some_and(|value| set.remove(value)),
            Set::Listpack(pack) => match pack.find(pack.first(), member, 0) {
                Some(at) => {
                    pack.delete(at);
                    true
                }
                None => false,
            },
            Set::Table(dict) => dict.remove(member).is_some(),
        }
    }

    /// All members: in ascending order for an intset, insertion order for a listpack and arbitrary order for a table.
    pub fn iter(&self) -> Iter<'_> {
        let form = match self {
            Set::Intset(set) => Form::Intset(set.iter()),
            Set::Listpack(pack) => Form::Listpack(pack.iter()),
            Set::Table(dict) => Form::Table(dict.iter()),
        };
        Iter { form, left: self.len() }
    }

    /// A uniformly random member. Expected O(1), or O(n) for a listpack.
    pub fn random(&self, rng: &mut Rng) -> Option<Item<'_>> {
        match self {
            Set::Intset(set) => set.random(rng).map(Item::Int),
            Set::Listpack(pack) if pack.is_empty() => None,
            Set::Listpack(pack) => pack.seek(rng.below(pack.len()) as i64).map(|at| pack.get(at)),
            Set::Table(dict) => dict.random(rng).map(text),
        }
    }

    /// Visits `count` distinct random members, or all members if there are fewer. Expected O(count), at most O(n).
    pub fn random_distinct<'a>(&'a self, rng: &mut Rng, count: usize, visit: &mut dyn FnMut(Item<'a>)) {
        match self {
            Set::Table(dict) if count < dict.len() / 3 && super::sample::can_remember(count) => {
                // For a small sample, draw at random and reject duplicates, which are identified by address.
                let mut drawn: HashTable<usize> = HashTable::with_capacity(count);
                let hash = |place: &usize| (*place as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(32);
                while drawn.len() < count {
                    let Some(member) = dict.random(rng) else { return };
                    let place = std::ptr::from_ref(member) as usize;
                    if drawn.find(hash(&place), |other| *other == place).is_none() {
                        drawn.insert_unique(hash(&place), place, hash);
                        visit(text(member));
                    }
                }
            }
            _ => {
                // Selection sampling: in one pass, take each member with probability `wanted / left`.
                let (mut wanted, mut left) = (count.min(self.len()), self.len());
                for member in self.iter() {
                    if rng.below(left) < wanted {
                        visit(member);
                        wanted -= 1;
                    }
                    left -= 1;
                    if wanted == 0 {
                        return;
                    }
                }
            }
        }
    }

    /// Converts a table to a listpack if its members fit in one.
    pub fn shrink_encoding(&mut self, limits: &Limits) {
        let is_short = |member: Item| member.len() <= limits.listpack.value;
        if matches!(self, Set::Table(_)) && self.len() <= limits.listpack.entries && self.iter().all(is_short) {
            let mut kept = Set::Listpack(Listpack::new());
            self.iter().for_each(|member| _ = kept.add_item(member, limits));
            *self = kept;
        }
    }

    /// One step of a scan; see [`Dict::scan_tagged`]. A compact encoding is visited in a single step.
    pub fn scan<'a>(&'a self, cursor: u64, count: usize, visit: &mut dyn FnMut(Item<'a>)) -> u64 {
        match self {
            Set::Table(dict) => dict.scan_tagged(cursor, count, &mut |member| visit(text(member))),
            _ => {
                self.iter().for_each(visit);
                0
            }
        }
    }

    /// Frees about `budget` members, for freeing a large set incrementally. Returns whether the set is now empty.
    pub fn free_some(&mut self, budget: usize) -> bool {
        match self {
            Set::Table(dict) => dict.free_some(budget),
            _ => {
                *self = Set::new();
                true
            }
        }
    }

    /// Heap bytes. For a table, the size of the members includes allocator overhead and is estimated from the first
    /// `samples` of them (0: all).
    pub fn heap_bytes(&self, samples: usize) -> usize {
        match self {
            Set::Intset(set) => set.heap_bytes(),
            Set::Listpack(pack) => pack.heap_bytes(),
            Set::Table(dict) => {
                let taken = if samples == 0 { dict.len() } else { samples.min(dict.len()) };
                let sum: usize = dict.iter().take(taken).map(|member| allocated(member.heap_bytes())).sum();
                let members = (sum as u64 * dict.len() as u64).checked_div(taken as u64).unwrap_or(0);
                dict.table_bytes() + members as usize
            }
        }
    }
}

#[derive(Clone)]
enum Form<'a> {
    Intset(intset::Iter<'a>),
    Listpack(listpack::Iter<'a>),
    Table(dict::Iter<'a, Pair>),
}

/// Iterates over a set's members; see [`Set::iter`].
#[derive(Clone)]
pub struct Iter<'a> {
    form: Form<'a>,
    left: usize,
}

impl<'a> Iterator for Iter<'a> {
    type Item = Item<'a>;

    #[inline]
    fn next(&mut self) -> Option<Item<'a>> {
        let member = match &mut self.form {
            Form::Intset(values) => values.next().map(Item::Int),
            Form::Listpack(entries) => entries.next(),
            Form::Table(members) => members.next().map(text),
        }?;
        self.left -= 1;
        Some(member)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Iter<'_> {}
