//! The hash type: a map from fields to values, with optional expiration per field.
//!
//! A small hash is a listpack of alternating fields and values. Lookups are linear, but it takes a fraction of a
//! table's memory. A hash that exceeds the limits is converted to a hash table and never converted back. The limits and
//! the table's seed are passed to each write, so that small hashes need not store them.
//!
//! A hash becomes *timed* when a field first gets a TTL, and stays timed. Its listpack then also holds expiration times
//! ([`timed`]), and its table has an index by expiration time ([`table`]).
//!
//! The hash does not know the current time. The caller checks [`Hash::soonest`] and calls [`Hash::expire`] before any
//! other access. If more fields have expired than that call may remove, the rest are *hidden*: readers do not see them,
//! but [`Hash::len`] still counts them. Call [`Hash::remove_hidden`] before writing to a field of such a hash.

mod export;
mod table;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod timed_tests;
mod timed;

use super::Limits;
use super::block::PackedBox;
use super::dict::{self, Keyed};
use super::listpack::{self, Item, Listpack};
pub use super::pair::LATEST;
use super::pair::{MAX_COPIED, Pair};
use super::stream::{IdMap, StreamId};
use crate::bytes::Rng;
use crate::memory::{Mover, Need, Relocate};
pub use export::ExportCursor;
use table::{Table, is_visible};

/// A map from field to value. See the module documentation for its encodings.
#[derive(Clone, Debug)]
pub struct Hash {
    form: Form,
}

#[derive(Clone)]
enum Form {
    Pack(Listpack),
    Timed(Listpack),
    Table(PackedBox<Table>),
}

impl Relocate for Hash {
    fn relocate(&mut self, mover: &mut Mover) {
        match &mut self.form {
            Form::Pack(pack) | Form::Timed(pack) => pack.relocate(mover),
            Form::Table(table) => table.relocate(mover),
        }
    }
}

/// How a write treats an existing field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Put {
    /// Replaces the value and clears the TTL.
    Clear,
    /// Replaces the value and keeps the TTL.
    Keep,
    /// Leaves the field unchanged.
    Absent,
}

impl std::fmt::Debug for Form {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Form::Pack(pack) => pack.fmt(out),
            Form::Timed(pack) => pack.fmt(out),
            Form::Table(table) => out.debug_list().entries(table.dict.iter()).finish(),
        }
    }
}

impl Default for Hash {
    fn default() -> Self {
        Self::new()
    }
}

impl Hash {
    /// An empty hash.
    pub fn new() -> Self {
        Hash { form: Form::Pack(Listpack::new()) }
    }

    /// Builds a hash from an untrusted listpack of fields and values, converting it to a table if it has too many
    /// fields. `None` if a field is duplicated or has no value. O(n log n).
    pub fn from_listpack(pack: Listpack, limits: Limits) -> Option<Self> {
        let (entries, fields) = (pack.len(), pack.len() / 2);
        if entries % 2 != 0 {
            return None;
        }
        let mut hash = Hash { form: Form::Pack(pack) };
        if fields > limits.entries {
            hash.make_table(fields, limits.seed);
            return (hash.len() == fields).then_some(hash);
        }
        hash.listpack().is_some_and(|pack| pack.distinct(1)).then_some(hash)
    }

    /// Like [`Hash::from_listpack`], for a listpack of fields, values and expiration times. Also `None` if an
    /// expiration time is missing or invalid. O(n log n).
    pub fn from_timed_listpack(pack: Listpack, limits: Limits) -> Option<Self> {
        let fields = pack.len() / timed::WIDTH;
        if !timed::is_valid(&pack) {
            return None;
        }
        if fields > limits.entries {
            let mut hash = Hash { form: Form::Timed(pack) };
            hash.make_table(fields, limits.seed);
            return (hash.len() == fields).then_some(hash);
        }
        let distinct = pack.distinct(timed::WIDTH - 1);
        distinct.then(|| Hash { form: Form::Timed(timed::in_order(pack)) })
    }

    /// The fields, values and expiration times (0 for none), if the encoding is `listpackex`.
    pub fn timed_listpack(&self) -> Option<&Listpack> {
        match &self.form {
            Form::Timed(pack) => Some(pack),
            Form::Pack(_) | Form::Table(_) => None,
        }
    }

    /// The fields and values, if the encoding is `listpack`.
    pub fn listpack(&self) -> Option<&Listpack> {
        match &self.form {
            Form::Pack(pack) => Some(pack),
            Form::Timed(_) | Form::Table(_) => None,
        }
    }

    /// Number of fields, hidden ones included. O(1).
    #[inline]
    pub fn len(&self) -> usize {
        match &self.form {
            Form::Pack(pack) => pack.len() / 2,
            Form::Timed(pack) => pack.len() / timed::WIDTH,
            Form::Table(table) => table.dict.len(),
        }
    }

    /// Number of fields that are not hidden. O(1), or O(n) while some are hidden.
    pub fn shown(&self) -> usize {
        match &self.form {
            Form::Table(table) => table.dict.len() - table.count_hidden(),
            _ => self.len(),
        }
    }

    /// Whether there are no fields.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The name for `OBJECT ENCODING`: `listpack`, `listpackex` or `hashtable`.
    pub fn encoding(&self) -> &'static str {
        match &self.form {
            Form::Pack(_) => "listpack",
            Form::Timed(_) => "listpackex",
            Form::Table(_) => "hashtable",
        }
    }

    /// Heap bytes, including spare capacity. O(1), or O(segments) for a table.
    pub fn heap_bytes(&self) -> usize {
        match &self.form {
            Form::Pack(pack) | Form::Timed(pack) => pack.heap_bytes(),
            Form::Table(table) => table.heap_bytes(),
        }
    }

    /// Prepares for a command that sets `fields` fields, duplicates included. As in Redis, a number above the limit
    /// converts the hash to a table, however many fields it ends up with.
    pub fn make_room(&mut self, fields: usize, limits: Limits) {
        if fields > limits.entries {
            self.make_table(fields, limits.seed);
        }
    }

    fn make_table(&mut self, fields: usize, seed: u64) {
        if matches!(self.form, Form::Table(_)) {
            return;
        }
        let mut table = Table::with_capacity(seed, fields.max(self.len()));
        if self.is_timed() {
            table.make_timed();
        }
        for (name, value, expiry) in self.entries() {
            // An untrusted listpack may repeat a field. The last one wins.
            table.insert(Pair::new(name.bytes(&mut [0; 20]), value.bytes(&mut [0; 20]), expiry));
        }
        self.form = Form::Table(PackedBox::new(table));
    }

    /// Whether any field has ever had a TTL.
    #[inline]
    pub fn is_timed(&self) -> bool {
        match &self.form {
            Form::Pack(_) => false,
            Form::Timed(_) => true,
            Form::Table(table) => table.is_timed(),
        }
    }

    /// Prepares the hash for fields with TTLs. O(n) for a listpack, the first time.
    pub fn make_timed(&mut self) {
        match &mut self.form {
            Form::Pack(plain) => self.form = Form::Timed(timed::from_plain(plain)),
            Form::Timed(_) => {}
            Form::Table(table) => {
                table.make_timed();
            }
        }
    }

    /// The earliest expiration time of any field, in Unix milliseconds. O(1), or O(log n) for a table.
    #[inline]
    pub fn soonest(&self) -> Option<i64> {
        match &self.form {
            Form::Pack(_) => None,
            Form::Timed(pack) => Some(timed::soonest(pack)).filter(|&at| at != 0),
            Form::Table(table) => table.soonest(),
        }
    }

    /// Removes the fields that have expired by `now`, earliest first, passes each name to `on_expired`, and returns
    /// their number. A table removes at most about `budget` fields and hides the rest, in O(budget log n).
    pub fn expire(&mut self, now: i64, budget: usize, on_expired: &mut dyn FnMut(&[u8])) -> usize {
        match &mut self.form {
            Form::Pack(_) => 0,
            Form::Timed(pack) => timed::expire(pack, now, on_expired),
            Form::Table(table) => table.expire(now, budget, on_expired),
        }
    }

    /// Lowers the `budget` of [`Hash::expire`], so that a table stops before the first name that `admits` refuses.
    pub fn limit_expiry(&self, now: i64, budget: usize, admits: &mut dyn FnMut(&[u8]) -> bool) -> usize {
        match &self.form {
            Form::Table(table) => table.limit_expiry(now, budget, admits),
            _ => budget,
        }
    }

    /// Hides the fields that expire by `until` without removing them. `None` makes all fields visible again. A listpack
    /// that has such fields is converted to a table.
    pub fn hide(&mut self, until: Option<i64>, limits: Limits) {
        if until.is_some_and(|until| self.soonest().is_some_and(|soonest| soonest <= until)) {
            self.make_table(0, limits.seed);
        }
        if let Form::Table(table) = &mut self.form {
            table.hide(until);
        }
    }

    /// Whether expired fields are being hidden.
    #[inline]
    pub fn hides_some(&self) -> bool {
        matches!(&self.form, Form::Table(table) if table.hides_some())
    }

    /// Removes `field` if it is hidden, and returns whether it was. Same cost as [`get`](Self::get).
    pub fn remove_hidden(&mut self, field: &[u8]) -> bool {
        match &mut self.form {
            Form::Table(table) => table.remove_hidden(field),
            _ => false,
        }
    }

    /// The expiration time of `field` in Unix milliseconds. `None` if the field does not exist, and `Some(None)` if it
    /// has no TTL. Same cost as [`get`](Self::get).
    pub fn expiry(&self, field: &[u8]) -> Option<Option<i64>> {
        match &self.form {
            Form::Pack(pack) => pack.find(pack.first(), field, 1).map(|_| None),
            Form::Timed(pack) => timed::find(pack, field).map(|at| Some(timed::expiry(pack, at)).filter(|&at| at != 0)),
            Form::Table(table) => table.get(field).map(Pair::expiry),
        }
    }

    /// Sets or clears the expiration time of `field`, clamped between 1 and [`LATEST`]. Returns false if the field does
    /// not exist. O(log n), or O(bytes) for a listpack.
    pub fn set_expiry(&mut self, field: &[u8], at: Option<i64>) -> bool {
        let at = at.map(|at| at.clamp(1, LATEST));
        if at.is_some() {
            self.make_timed();
        }
        match &mut self.form {
            Form::Pack(pack) => pack.find(pack.first(), field, 1).is_some(),
            Form::Timed(pack) => timed::set_expiry(pack, field, at.unwrap_or(0)),
            Form::Table(table) => table.set_expiry(field, at),
        }
    }

    /// Adds the memory that [`Hash::set_expiry`] takes for these fields.
    pub fn add_expiry_need(&self, need: &mut Need, fields: &mut dyn Iterator<Item = &[u8]>) {
        /// The size of a field's entry in the expiration index, whose nodes may be half empty.
        const ORDER_ENTRY: usize = 48;
        match &self.form {
            // The listpack is rewritten with expiration times or converted to a table, and a value is copied when it
            // moves.
            Form::Pack(pack) | Form::Timed(pack) => {
                let size = pack.byte_len() + ORDER_ENTRY * pack.len();
                need.piece(size + size / 8).piece(size + size / 8);
            }
            // A short field is copied, and the hole that it leaves is too small for the next one.
            Form::Table(table) => {
                let sizes = fields.filter_map(|name| Some(name.len() + table.get(name)?.value().len()));
                need.blocks(sizes.map(|size| ORDER_ENTRY + if size > MAX_COPIED { 0 } else { size }).sum(), 1024);
            }
        }
    }

    /// Position of the value that belongs to `field`.
    #[inline]
    fn find(pack: &Listpack, field: &[u8]) -> Option<usize> {
        pack.next(pack.find(pack.first(), field, 1)?)
    }

    /// The value of `field`. O(1), or O(bytes) for a listpack.
    #[inline]
    pub fn get(&self, field: &[u8]) -> Option<Item<'_>> {
        match &self.form {
            Form::Pack(pack) => Hash::find(pack, field).map(|at| pack.get(at)),
            Form::Timed(pack) => timed::find(pack, field).and_then(|at| pack.next(at)).map(|at| pack.get(at)),
            Form::Table(table) => table.get(field).map(|field| Item::Bytes(field.value())),
        }
    }

    /// Whether the field exists. Same cost as [`get`](Self::get).
    #[inline]
    pub fn contains(&self, field: &[u8]) -> bool {
        match &self.form {
            Form::Pack(pack) => pack.find(pack.first(), field, 1).is_some(),
            Form::Timed(pack) => timed::find(pack, field).is_some(),
            Form::Table(table) => table.get(field).is_some(),
        }
    }

    /// Length of the value of `field` in bytes. Same cost as [`get`](Self::get).
    pub fn value_len(&self, field: &[u8]) -> Option<usize> {
        self.get(field).map(|value| value.len())
    }

    /// Sets `field` to `value` and clears its TTL. Returns whether the field is new. Same cost as [`get`](Self::get).
    #[inline]
    pub fn set(&mut self, field: &[u8], value: &[u8], limits: Limits) -> bool {
        self.put(field, value, Put::Clear, limits)
    }

    /// Like [`Hash::set`], but keeps the TTL.
    pub fn set_keeping_expiry(&mut self, field: &[u8], value: &[u8], limits: Limits) -> bool {
        self.put(field, value, Put::Keep, limits)
    }

    /// Sets `field` only if it does not exist, and returns whether it was set. Same cost as [`get`](Self::get).
    pub fn set_if_absent(&mut self, field: &[u8], value: &[u8], limits: Limits) -> bool {
        self.put(field, value, Put::Absent, limits)
    }

    fn put(&mut self, name: &[u8], value: &[u8], how: Put, limits: Limits) -> bool {
        let (bytes, small) = (name.len() + value.len(), name.len() <= limits.value && value.len() <= limits.value);
        let fits = match &self.form {
            Form::Pack(pack) => small && pack.fits(bytes, 2),
            Form::Timed(pack) => small && pack.fits(bytes, timed::WIDTH),
            Form::Table(_) => true,
        };
        if !fits {
            if how == Put::Absent && self.contains(name) {
                return false;
            }
            self.make_table(0, limits.seed);
        }
        let created = match &mut self.form {
            Form::Table(table) => return table.put(name, value, how),
            Form::Timed(pack) => timed::put(pack, name, value, how),
            Form::Pack(pack) => match Hash::find(pack, name) {
                Some(_) if how == Put::Absent => return false,
                Some(at) => {
                    pack.replace(at, value);
                    false
                }
                None => {
                    pack.push_pair(name, value);
                    true
                }
            },
        };
        if self.len() > limits.entries {
            self.make_table(0, limits.seed);
        }
        created
    }

    /// Removes `field`, and returns whether it existed. Same cost as [`get`](Self::get).
    pub fn remove(&mut self, field: &[u8]) -> bool {
        let (at, pack, width) = match &mut self.form {
            Form::Pack(pack) => (pack.find(pack.first(), field, 1), pack, 2),
            Form::Timed(pack) => (timed::find(pack, field), pack, timed::WIDTH),
            Form::Table(table) => return table.remove(field),
        };
        at.is_some_and(|at| {
            pack.delete_run(at, width);
            true
        })
    }

    /// Fields and values, in stored order for a listpack and in arbitrary order for a table.
    pub fn iter(&self) -> Iter<'_> {
        Iter(self.entries())
    }

    /// Fields, values and expiration times, in the order of [`iter`](Self::iter).
    pub fn entries(&self) -> Entries<'_> {
        match &self.form {
            Form::Table(table) => Entries(Walk::Table(table.dict.iter(), table.hidden())),
            _ => self.all_entries(),
        }
    }

    /// Like [`Hash::entries`], but includes hidden fields, so it yields [`Hash::len`] entries. For serializing the
    /// hash.
    pub fn all_entries(&self) -> Entries<'_> {
        Entries(match &self.form {
            Form::Pack(pack) => Walk::Pack(pack.iter()),
            Form::Timed(pack) => Walk::Timed(pack.iter()),
            Form::Table(table) => Walk::Table(table.dict.iter(), table::NONE_HIDDEN),
        })
    }

    /// The fields of a hash in table encoding, including hidden ones.
    pub fn table(&self) -> Option<&dict::Dict<Pair>> {
        match &self.form {
            Form::Table(table) => Some(&table.dict),
            _ => None,
        }
    }

    /// One step of a full iteration, with the guarantees of [`Dict::scan_tagged`](dict::Dict::scan_tagged). A listpack
    /// is visited in one step. Returns the next cursor, or 0 at the end.
    pub fn scan<'a>(&'a self, cursor: u64, count: usize, visit: &mut dyn FnMut(Item<'a>, Item<'a>)) -> u64 {
        let Form::Table(table) = &self.form else {
            self.iter().for_each(|(field, value)| visit(field, value));
            return 0;
        };
        let hidden = table.hidden();
        table.dict.scan_tagged(cursor, count, &mut |field| {
            if is_visible(hidden, field) {
                visit(Item::Bytes(field.key()), Item::Bytes(field.value()));
            }
        })
    }

    /// A uniformly random field and its value. O(1), or O(n) for a listpack or while fields are hidden.
    pub fn random(&self, rng: &mut Rng) -> Option<(Item<'_>, Item<'_>)> {
        let (pack, width) = match &self.form {
            Form::Pack(pack) => (pack, 2),
            Form::Timed(pack) => (pack, timed::WIDTH),
            Form::Table(table) if table.hides_some() => return self.iter().nth(rng.below(self.shown().max(1))),
            Form::Table(table) => {
                let field = table.dict.random(rng)?;
                return Some((Item::Bytes(field.key()), Item::Bytes(field.value())));
            }
        };
        if pack.is_empty() {
            return None;
        }
        let at = pack.seek((width * rng.below(pack.len() / width)) as i64)?;
        Some((pack.get(at), pack.get(pack.next(at)?)))
    }

    /// Visits `count` distinct random fields, or all fields if there are fewer. Skips hidden fields. O(n), or O(count)
    /// if `count` is less than a third of a table.
    pub fn random_distinct<'a>(&'a self, count: usize, rng: &mut Rng, visit: &mut dyn FnMut(Item<'a>, Item<'a>)) {
        let mut wanted = count.min(self.len());
        match &self.form {
            Form::Table(table)
                if wanted < table.dict.len() / 3 && !table.hides_some() && super::sample::can_remember(wanted) =>
            {
                // A field is identified by its address, which cannot change while the table is borrowed.
                let mut seen = IdMap::default();
                while seen.len() < wanted {
                    let Some(field) = table.dict.random(rng) else { return };
                    let place = StreamId::new(std::ptr::from_ref(field) as usize as u64, 0);
                    if seen.insert(place, ()).is_none() {
                        visit(Item::Bytes(field.key()), Item::Bytes(field.value()));
                    }
                }
            }
            _ => {
                let mut left = self.shown();
                for (field, value) in self.iter() {
                    if wanted == 0 {
                        return;
                    }
                    if rng.below(left) < wanted {
                        visit(field, value);
                        wanted -= 1;
                    }
                    left -= 1;
                }
            }
        }
    }

    /// Frees about `budget` fields, for freeing a large hash incrementally. Returns whether the hash is now empty.
    pub fn free_some(&mut self, budget: usize) -> bool {
        let done = match &mut self.form {
            Form::Pack(_) | Form::Timed(_) => true,
            Form::Table(table) => table.free_some(budget),
        };
        if done {
            *self = Hash::new();
        }
        done
    }
}

/// Iterator over fields and values; see [`Hash::iter`].
pub struct Iter<'a>(Entries<'a>);

impl<'a> Iter<'a> {
    /// [`Iterator::next`] for hot loops, with the listpack case inlined.
    #[inline(always)]
    pub fn take_one(&mut self) -> Option<(Item<'a>, Item<'a>)> {
        match &mut self.0.0 {
            Walk::Pack(pack) if cfg!(feature = "fast-paths") => Some((pack.take_one()?, pack.take_one()?)),
            _ => self.next(),
        }
    }
}

impl<'a> Iterator for Iter<'a> {
    type Item = (Item<'a>, Item<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.0.next().map(|(field, value, _)| (field, value))
    }
}

/// Iterator over fields, values and expiration times; see [`Hash::entries`].
pub struct Entries<'a>(Walk<'a>);

enum Walk<'a> {
    Pack(listpack::Iter<'a>),
    Timed(listpack::Iter<'a>),
    Table(dict::Iter<'a, Pair>, i64),
}

impl<'a> Iterator for Entries<'a> {
    type Item = (Item<'a>, Item<'a>, Option<i64>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            Walk::Pack(pack) => Some((pack.next()?, pack.next()?, None)),
            Walk::Timed(pack) => {
                Some((pack.next()?, pack.next()?, pack.next()?.as_i64().filter(|&expiry| expiry != 0)))
            }
            Walk::Table(table, hidden) => {
                let field = table.find(|field| is_visible(*hidden, field))?;
                Some((Item::Bytes(field.key()), Item::Bytes(field.value()), field.expiry()))
            }
        }
    }
}
