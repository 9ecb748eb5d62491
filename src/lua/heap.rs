//! The Lua heap: one arena per object type, and the memory and step counters.
//!
//! Strings of up to [`SHORT`] bytes are interned, so they are equal exactly when their `Value`s are. Longer strings are
//! compared byte by byte.

use super::arena::{Arena, Mark};
use super::budget::try_reserve;
use super::function::{Closure, Proto, Upvalue};
use super::libraries::Native;
use super::spare::SpareArrays;
use super::table::{NONE, ProbeCounter, Table, charge_deferred};
use super::thread::Thread;
use super::value::Value;
use crate::bytes::{copy_bytes, same};
use crate::memory;
use std::cell::Cell;
use std::rc::Rc;

/// The reason why an operation failed or was interrupted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fault {
    /// An error that `pcall` can catch; its value is in `Machine::error`.
    Raised,
    /// An allocation failed. A library function that returns this is called again after a collection, so it must not
    /// have changed its arguments or any other visible state.
    Memory,
    /// An allocation failed in an operation that cannot be repeated.
    Exhausted,
    /// An operation that cannot be suspended took too many steps.
    Overrun,
    /// The run is suspended and can be resumed: the step budget is used up, or a host function was called.
    Stopped,
}

/// The maximum length of an interned string.
pub(crate) const SHORT: usize = 40;

/// The approximate overhead of an allocation and its arena slot, in bytes.
pub(crate) const OVERHEAD: usize = 40;

/// Initial size of the string table.
const MIN_BUCKETS: usize = 1024;

/// The number of slots that store short strings in an [`Inline`]. An arena fills its lowest slots first, so these hold
/// the temporary strings of typical scripts, which then need no allocation.
const INLINE_SLOTS: usize = 1536;

/// The bytes of a short string in one of the first [`INLINE_SLOTS`] slots.
#[derive(Clone, Copy)]
struct Inline {
    length: u8,
    bytes: [u8; SHORT],
}

/// A string object.
pub(crate) struct Text {
    /// Empty if the bytes are in an [`Inline`].
    bytes: Box<[u8]>,
    /// 0 for a long string whose hash has not been computed yet.
    hash: Cell<u32>,
    next: u32,
}

impl Default for Text {
    fn default() -> Self {
        Text { bytes: Box::default(), hash: Cell::new(0), next: NONE }
    }
}

/// The string arena and the intern table.
pub(crate) struct Strings {
    pub texts: Arena<Text>,
    /// Indexed like `texts`.
    inline: Vec<Inline>,
    /// The first short string of each chain.
    buckets: Vec<u32>,
    count: usize,
}

/// The string hash of Redis' Lua, which scripts observe through the order of `pairs`. O(n), so it is computed lazily
/// for long strings and cached.
#[inline(always)]
fn hash(mut bytes: &[u8]) -> u32 {
    let mut hash = bytes.len() as u32;
    while let [rest @ .., byte] = bytes {
        hash ^= (hash << 5).wrapping_add(*byte as u32).wrapping_add(hash >> 2);
        bytes = rest;
    }
    hash
}

/// Compares two strings, and charges steps for a long common prefix.
pub(crate) fn compare_bytes(mut a: &[u8], mut b: &[u8]) -> std::cmp::Ordering {
    const CHUNK: usize = 128;
    while a.len() > CHUNK && b.len() > CHUNK && a[..CHUNK] == b[..CHUNK] {
        charge_deferred(CHUNK / 8);
        (a, b) = (&a[CHUNK..], &b[CHUNK..]);
    }
    a.cmp(b)
}

impl Strings {
    fn new() -> Self {
        Strings { texts: Arena::default(), inline: Vec::new(), buckets: vec![NONE; MIN_BUCKETS], count: 0 }
    }

    /// The bytes of a string.
    #[inline]
    pub fn bytes(&self, value: Value) -> &[u8] {
        self.bytes_at(value.place() as usize)
    }

    /// The bytes of the string in a slot, inlined for hot paths.
    #[inline(always)]
    pub fn bytes_at(&self, place: usize) -> &[u8] {
        let allocated = &self.texts.slots[place].bytes;
        match self.inline.get(place) {
            Some(inline) if allocated.is_empty() => inline.bytes.get(..inline.length as usize).unwrap_or_default(),
            _ => allocated,
        }
    }

    /// Adds a short string that is not interned yet, and returns its slot.
    fn intern(&mut self, hash: u32, bytes: &[u8]) -> Result<u32, Fault> {
        if self.count == self.buckets.len() {
            self.rehash(self.count * 2);
        }
        let place = self.texts.add(Text { hash: Cell::new(hash), ..Text::default() })?;
        let index = place as usize;
        if (self.inline.len()..INLINE_SLOTS).contains(&index) {
            self.grow_inline(index);
        }
        match self.inline.get_mut(index) {
            Some(inline) => {
                inline.length = bytes.len() as u8;
                let target = &mut inline.bytes[..bytes.len()];
                // SAFETY: both slices have this length, and `target` is borrowed exclusively, so they do not overlap.
                unsafe { copy_bytes(bytes.as_ptr(), target.as_mut_ptr(), bytes.len()) };
            }
            None => self.texts.slots[index].bytes = bytes.into(),
        }
        self.link(place);
        Ok(place)
    }

    /// Extends `inline` beyond `index`, unless memory is short.
    #[cold]
    fn grow_inline(&mut self, index: usize) {
        let length = (index + 1).next_multiple_of(INLINE_SLOTS / 6);
        let additional = length - self.inline.len();
        if try_reserve(&mut self.inline, additional).is_ok() {
            self.inline.resize(length, Inline { length: 0, bytes: [0; SHORT] });
        }
    }

    pub fn hash(&self, value: Value) -> u32 {
        let text = &self.texts.slots[value.place() as usize];
        if text.hash.get() == 0 {
            charge_deferred(text.bytes.len() / 4);
            text.hash.set(hash(self.bytes(value)));
        }
        text.hash.get()
    }

    /// Raw equality, without metamethods.
    #[inline(always)]
    pub fn same(&self, a: Value, b: Value) -> bool {
        if a.is_number() && b.is_number() {
            return a.raw_number() == b.raw_number();
        }
        a == b || (a.is_long() && b.is_long() && self.same_bytes(a, b))
    }

    #[inline(never)]
    fn same_bytes(&self, a: Value, b: Value) -> bool {
        let (a, b) = (self.bytes(a), self.bytes(b));
        a.len() == b.len() && compare_bytes(a, b).is_eq()
    }

    #[inline(always)]
    fn find(&self, hash: u32, bytes: &[u8]) -> Option<u32> {
        let mut at = self.buckets[hash as usize & (self.buckets.len() - 1)];
        let mut probes = ProbeCounter::default();
        while at != NONE {
            probes.count();
            let text = &self.texts.slots[at as usize];
            if text.hash.get() == hash && same(self.bytes_at(at as usize), bytes) {
                return Some(at);
            }
            at = text.next;
        }
        None
    }

    /// Looks up an interned string without creating it.
    pub fn known(&self, bytes: &[u8]) -> Option<Value> {
        let hash = hash(bytes);
        self.find(hash, bytes).map(|place| Value::short(place, hash))
    }

    /// Rebuilds the string table with `count` buckets, or at its current size if there is no memory for that.
    fn rehash(&mut self, mut count: usize) {
        if count != self.buckets.len() {
            match memory::room_for(count) {
                Some(buckets) => self.buckets = buckets,
                None => count = self.buckets.len(),
            }
        }
        self.buckets.clear();
        self.count = 0;
        self.buckets.resize(count, NONE);
        for at in 0..self.texts.slots.len() {
            if self.texts.marks[at] != Mark::Free && self.texts.slots[at].bytes.len() <= SHORT {
                self.link(at as u32);
            }
        }
    }

    fn link(&mut self, place: u32) {
        let text = &mut self.texts.slots[place as usize];
        let last = self.buckets.len() - 1;
        let bucket = &mut self.buckets[text.hash.get() as usize & last];
        text.next = *bucket;
        *bucket = place;
        self.count += 1;
    }

    /// Frees unmarked strings and returns the size of the survivors.
    pub fn sweep(&mut self) -> usize {
        let mut live = self.texts.sweep(|text| text.bytes.len() + OVERHEAD);
        for (index, inline) in self.inline.iter_mut().enumerate() {
            if matches!(self.texts.marks.get(index), None | Some(Mark::Free)) {
                inline.length = 0;
            }
            live += inline.length as usize;
        }
        self.rehash((live / OVERHEAD).min(self.texts.slots.len()).next_power_of_two().max(MIN_BUCKETS));
        live
    }
}

/// A userdata object created by `newproxy`.
#[derive(Default)]
pub(crate) struct Proxy {
    /// Its metatable, or [`NONE`].
    pub meta: u32,
}

/// All objects of a machine.
pub(crate) struct Heap {
    pub strings: Strings,
    pub tables: Arena<Table>,
    pub spare_arrays: SpareArrays,
    pub closures: Arena<Closure>,
    pub upvalues: Arena<Upvalue>,
    pub threads: Arena<Thread>,
    pub proxies: Arena<Proxy>,
    pub natives: Arena<Native>,
    /// Bytes that survived the last collection, plus those allocated since.
    pub used: usize,
    /// The upper limit of `used`.
    pub limit: usize,
    /// The value of `used` that triggers a garbage collection.
    pub threshold: Cell<usize>,
    /// The equivalent of `threshold` between programs, when their temporary data is garbage.
    pub idle_threshold: usize,
    /// The steps that remain in this run. Operations that take longer than an instruction cost several steps.
    pub steps: i64,
    /// Whether an allocation requested by the host has failed.
    pub full: bool,
    /// Reports the memory of the whole instance.
    pub host_usage: Option<fn() -> memory::Usage>,
    /// Bytes allocated since `host_usage` was last checked.
    pub unchecked: Cell<usize>,
    /// The number of the latest compaction pass.
    relocations: u32,
}

impl Heap {
    pub fn new(limit: usize) -> Self {
        Heap {
            strings: Strings::new(),
            tables: Arena::default(),
            spare_arrays: SpareArrays::default(),
            closures: Arena::default(),
            upvalues: Arena::default(),
            threads: Arena::default(),
            proxies: Arena::default(),
            natives: Arena::default(),
            relocations: 0,
            used: 0,
            limit,
            threshold: Cell::new(1 << 20),
            idle_threshold: 0,
            steps: 0,
            full: false,
            host_usage: None,
            unchecked: Cell::new(0),
        }
    }

    #[inline]
    pub fn uncharge(&mut self, bytes: usize) {
        self.used = self.used.saturating_sub(bytes);
    }

    /// Creates a string, or reuses an interned one. O(n).
    pub fn string(&mut self, bytes: &[u8]) -> Result<Value, Fault> {
        if bytes.len() > SHORT {
            self.take(bytes.len() + OVERHEAD)?;
            return self.add_long(bytes.into());
        }
        let hash = hash(bytes);
        if let Some(place) = self.strings.find(hash, bytes) {
            return Ok(Value::short(place, hash));
        }
        self.take(bytes.len() + OVERHEAD)?;
        Ok(Value::short(self.strings.intern(hash, bytes)?, hash))
    }

    /// Creates the substring `start..end` of a string.
    pub fn part(&mut self, value: Value, start: usize, end: usize) -> Result<Value, Fault> {
        if end - start > SHORT {
            self.take(end - start + OVERHEAD)?;
            let bytes = self.strings.bytes(value)[start..end].into();
            return self.add_long(bytes);
        }
        // Copy to the stack, because interning borrows the heap mutably.
        let mut copy = [0; SHORT];
        let copy = &mut copy[..end - start];
        copy.copy_from_slice(&self.strings.bytes(value)[start..end]);
        self.string(copy)
    }

    fn add_long(&mut self, bytes: Box<[u8]>) -> Result<Value, Fault> {
        self.strings.texts.add(Text { bytes, hash: Cell::new(0), next: NONE }).map(Value::long)
    }

    /// Creates a string from a vector. A long string takes over the allocation.
    pub fn own_string(&mut self, bytes: Vec<u8>) -> Result<Value, Fault> {
        if bytes.len() <= SHORT {
            return self.string(&bytes);
        }
        self.adopt(bytes.len() + OVERHEAD)?;
        self.add_long(bytes.into_boxed_slice())
    }

    pub fn new_closure(&mut self, proto: Rc<Proto>, upvalues: Box<[u32]>, environment: u32) -> Result<Value, Fault> {
        self.take(OVERHEAD + size_of::<Closure>() + upvalues.len() * 4)?;
        Ok(Value::closure(self.closures.add(Closure { proto, upvalues, environment })?))
    }

    pub fn new_native(&mut self, native: Native) -> Result<Value, Fault> {
        self.take(OVERHEAD + size_of::<Native>())?;
        Ok(Value::native(self.natives.add(native)?))
    }

    /// Creates a table with capacity for `array` items and `nodes` hash entries, and returns its index.
    pub fn new_table(&mut self, array: usize, nodes: usize) -> Result<u32, Fault> {
        let mut table = Table::default();
        self.take(OVERHEAD + size_of::<Table>() + Table::bytes(array, Table::node_count(nodes)))?;
        if nodes != 0 {
            table.resize(&self.strings, array, nodes);
        } else if array != 0 {
            table.array = self.spare_arrays.take(array);
        }
        self.tables.add(table)
    }

    #[inline(always)]
    pub fn table(&self, value: Value) -> &Table {
        &self.tables.slots[value.place() as usize]
    }

    #[inline(always)]
    pub fn table_mut(&mut self, value: Value) -> &mut Table {
        &mut self.tables.slots[value.place() as usize]
    }

    /// Reads `table[key]` without metamethods.
    #[inline]
    pub fn get(&self, table: Value, key: Value) -> Value {
        self.table(table).get(&self.strings, key)
    }

    /// Sets `table[key]` without metamethods. The key must be neither `nil` nor NaN.
    #[inline]
    pub fn set(&mut self, table: Value, key: Value, value: Value) -> Result<(), Fault> {
        let place = table.place() as usize;
        if let Some(old) = self.tables.slots[place].place(&self.strings, key) {
            *old = value;
            return Ok(());
        }
        self.insert(place, key, value)
    }

    #[inline(never)]
    fn insert(&mut self, place: usize, key: Value, value: Value) -> Result<(), Fault> {
        // Like Lua 5.1, allocate a node for the key even if the value is `nil`.
        if self.tables.slots[place].add(&self.strings, key, value) {
            return Ok(());
        }
        let (array, nodes) = self.tables.slots[place].best_sizes(key);
        self.resize(place as u32, array, nodes)?;
        let table = &mut self.tables.slots[place];
        match table.place(&self.strings, key) {
            Some(old) => *old = value,
            None => {
                table.add(&self.strings, key, value);
            }
        }
        Ok(())
    }

    /// Resizes a table and accounts for the memory and steps.
    pub fn resize(&mut self, table: u32, array: usize, nodes: usize) -> Result<(), Fault> {
        let before = self.tables.slots[table as usize].allocated_bytes();
        self.take(Table::bytes(array, Table::node_count(nodes)))?;
        self.tables.slots[table as usize].resize(&self.strings, array, nodes);
        self.steps -= (before / 8) as i64;
        self.uncharge(before);
        self.work(0)
    }
}

impl crate::memory::Relocate for Heap {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.strings.texts.slots.iter_mut().for_each(|text| mover.bytes(&mut text.bytes));
        mover.vector(&mut self.strings.inline);
        mover.vector(&mut self.strings.buckets);
        for table in &mut self.tables.slots {
            mover.vector(&mut table.array);
            mover.vector(&mut table.nodes);
        }
        let mut relocation = super::relocation::Relocation::default();
        self.relocations = self.relocations.checked_add(1).unwrap_or(1);
        for closure in &mut self.closures.slots {
            mover.bytes(&mut closure.upvalues);
            relocation.proto(&mut closure.proto, self.relocations, mover);
        }
        self.threads.slots.iter_mut().for_each(|thread| thread.relocate(mover));
        self.spare_arrays.relocate(mover);
        self.strings.texts.relocate(mover);
        self.tables.relocate(mover);
        self.closures.relocate(mover);
        self.upvalues.relocate(mover);
        self.threads.relocate(mover);
        self.proxies.relocate(mover);
        self.natives.relocate(mover);
    }
}
