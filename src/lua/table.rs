//! Lua tables, with the same layout as in Lua 5.1: an array part for the keys 1..n, and a hash part of chained nodes
//! with a free pointer. Scripts observe this layout through the order of `pairs`, the border that `#` finds and the
//! timing of rehashes.
//!
//! Lookups are O(1) unless keys are crafted to collide, so [`charge_deferred`] charges steps for long chains.

use super::heap::Strings;
use super::value::Value;
use std::cell::Cell;

thread_local! {
    static DEFERRED_STEPS: Cell<u32> = const { Cell::new(0) };
}

/// Returns and resets the steps charged by [`charge_deferred`]. Keys can be crafted to collide, so scanning chains and
/// empty slots must cost steps.
#[inline(always)]
pub(crate) fn take_deferred_steps() -> i64 {
    DEFERRED_STEPS.replace(0) as i64
}

/// Charges steps from code that has no mutable access to the heap.
#[cold]
#[inline(never)]
pub(crate) fn charge_deferred(steps: usize) {
    DEFERRED_STEPS.set(DEFERRED_STEPS.get().saturating_add(steps as u32));
}

/// Counts the nodes visited in a chain, and charges steps for every 16 of them.
#[derive(Default)]
pub(crate) struct ProbeCounter(u32);

impl ProbeCounter {
    #[inline(always)]
    pub fn count(&mut self) {
        self.0 += 1;
        if self.0 & 15 == 0 {
            charge_deferred(16);
        }
    }
}

/// The null index: no node, no metatable, and so on.
pub(crate) const NONE: u32 = u32::MAX;

/// The array part holds at most 2^26 items.
const ARRAY_BITS: usize = 26;

#[derive(Clone, Copy)]
pub(crate) struct Node {
    pub key: Value,
    pub value: Value,
    next: u32,
}

const EMPTY: Node = Node { key: Value::NIL, value: Value::NIL, next: NONE };

/// A Lua table.
pub(crate) struct Table {
    pub array: Vec<Value>,
    pub nodes: Vec<Node>,
    /// The search for a free node continues below this index.
    free: u32,
    /// The metatable's index, or [`NONE`].
    pub meta: u32,
    /// Whether writes raise an error. Redis uses this to protect the tables that scripts share.
    pub readonly: bool,
}

impl Default for Table {
    fn default() -> Self {
        Table { array: Vec::new(), nodes: Vec::new(), free: 0, meta: NONE, readonly: false }
    }
}

/// Converts a number to an array index, if it is a positive integer that fits in an `i32`.
#[inline(always)]
fn index(number: f64) -> Option<u32> {
    let whole = number as i32;
    (whole as f64 == number && whole > 0).then_some(whole as u32)
}

/// The exponent of the least power of two that is not below `number`.
pub(crate) fn ceil_log2(number: u32) -> u32 {
    if number <= 1 { 0 } else { 32 - (number - 1).leading_zeros() }
}

impl Table {
    /// The size in bytes of an array part and a hash part with these lengths.
    pub fn bytes(array: usize, nodes: usize) -> usize {
        array * size_of::<Value>() + nodes * size_of::<Node>()
    }

    /// The size in bytes of the table's array and hash parts.
    pub fn allocated_bytes(&self) -> usize {
        Self::bytes(self.array.len(), self.nodes.len())
    }

    /// The node at which the chain for `key` starts. The table must have nodes.
    #[inline]
    fn main_position(&self, strings: &Strings, key: Value) -> usize {
        let mask = self.nodes.len() - 1;
        if key.is_short() {
            return if mask <= 0xFFFF { key.hash16() as usize & mask } else { strings.hash(key) as usize & mask };
        }
        if let Some(number) = key.as_number() {
            if number == 0.0 {
                return 0;
            }
            let bits = number.to_bits();
            return (bits as u32).wrapping_add((bits >> 32) as u32) as usize % (mask | 1);
        }
        match key {
            Value::FALSE => 0,
            Value::TRUE => 1 & mask,
            _ if key.is_long() => strings.hash(key) as usize & mask,
            // Lua 5.1 hashes the address, so scripts cannot depend on the order of these keys.
            _ => (key.place() as usize).wrapping_mul(3) % (mask | 1),
        }
    }

    /// Looks up a short string key.
    #[inline(always)]
    pub fn get_short(&self, strings: &Strings, key: Value) -> Value {
        if self.nodes.is_empty() {
            return Value::NIL;
        }
        let mask = self.nodes.len() - 1;
        let mut at = if mask <= 0xFFFF { key.hash16() } else { strings.hash(key) } as usize & mask;
        let mut probes = ProbeCounter::default();
        loop {
            let Some(node) = self.nodes.get(at) else { return Value::NIL };
            if node.key == key {
                return node.value;
            }
            probes.count();
            at = node.next as usize;
        }
    }

    /// Looks up an integer key.
    #[inline(always)]
    pub fn get_index(&self, at: u32) -> Value {
        match self.array.get(at.wrapping_sub(1) as usize) {
            Some(&value) => value,
            None => self.get_number(at as f64),
        }
    }

    /// The value under `key`, if that is an index into the array.
    #[inline(always)]
    pub fn item(&self, key: Value) -> Option<Value> {
        // Values of other types are NaNs, which `index` rejects.
        self.array.get(index(key.raw_number())? as usize - 1).copied()
    }

    fn get_number(&self, number: f64) -> Value {
        self.find_number(number).map_or(Value::NIL, |at| self.nodes[at].value)
    }

    fn find_number(&self, number: f64) -> Option<usize> {
        if self.nodes.is_empty() {
            return None;
        }
        let bits = number.to_bits();
        let mut at = match number == 0.0 {
            true => 0,
            false => (bits as u32).wrapping_add((bits >> 32) as u32) as usize % ((self.nodes.len() - 1) | 1),
        };
        let mut probes = ProbeCounter::default();
        loop {
            let node = self.nodes.get(at)?;
            if node.key.is_number() && node.key.raw_number() == number {
                return Some(at);
            }
            probes.count();
            at = node.next as usize;
        }
    }

    /// Finds a key in the hash part.
    fn find(&self, strings: &Strings, key: Value) -> Option<usize> {
        if let Some(number) = key.as_number() {
            return self.find_number(number);
        }
        // Unused nodes have the key `nil`, and must not match.
        if self.nodes.is_empty() || key.is_nil() {
            return None;
        }
        let mut at = self.main_position(strings, key);
        let mut probes = ProbeCounter::default();
        loop {
            let node = self.nodes.get(at)?;
            if node.key == key || key.is_long() && strings.same(node.key, key) {
                return Some(at);
            }
            probes.count();
            at = node.next as usize;
        }
    }

    /// Looks up any key.
    #[inline]
    pub fn get(&self, strings: &Strings, key: Value) -> Value {
        if key.is_short() {
            return self.get_short(strings, key);
        }
        if let Some(number) = key.as_number() {
            return match index(number) {
                Some(at) => self.get_index(at),
                None => self.get_number(number),
            };
        }
        self.find(strings, key).map_or(Value::NIL, |at| self.nodes[at].value)
    }

    /// The value slot of an existing key, even if the value is `nil`.
    #[inline]
    pub fn place(&mut self, strings: &Strings, key: Value) -> Option<&mut Value> {
        if let Some(number) = key.as_number()
            && let Some(at) = index(number)
            && at as usize <= self.array.len()
        {
            return self.array.get_mut(at as usize - 1);
        }
        let at = self.find(strings, key)?;
        Some(&mut self.nodes[at].value)
    }

    fn free_node(&mut self) -> Option<usize> {
        while self.free > 0 {
            self.free -= 1;
            if self.nodes[self.free as usize].key.is_nil() {
                return Some(self.free as usize);
            }
        }
        None
    }

    /// Inserts a new key into the hash part. Returns false if the table must be rehashed first.
    pub fn add(&mut self, strings: &Strings, key: Value, value: Value) -> bool {
        if self.nodes.is_empty() {
            return false;
        }
        let mut main = self.main_position(strings, key);
        if !self.nodes[main].value.is_nil() {
            let Some(free) = self.free_node() else { return false };
            let mut other = self.main_position(strings, self.nodes[main].key);
            if other != main {
                // The occupant is not in its main position, so move it to the free node and relink its chain.
                let mut probes = ProbeCounter::default();
                while self.nodes[other].next as usize != main {
                    probes.count();
                    other = self.nodes[other].next as usize;
                }
                self.nodes[other].next = free as u32;
                self.nodes[free] = self.nodes[main];
                self.nodes[main] = EMPTY;
            } else {
                self.nodes[free].next = self.nodes[main].next;
                self.nodes[main].next = free as u32;
                main = free;
            }
        }
        let node = &mut self.nodes[main];
        node.key = key;
        node.value = value;
        true
    }

    /// The optimal sizes of the array and hash parts for the current keys plus `extra`. O(n).
    pub fn best_sizes(&self, extra: Value) -> (usize, usize) {
        // How many integer keys lie in (2^(i-1), 2^i].
        let mut counts = [0u32; ARRAY_BITS + 1];
        let mut integers = 0;
        let mut all = 0;
        let mut count = |key: Value| {
            all += 1;
            let at = key.as_number().and_then(index).filter(|&at| at <= 1 << ARRAY_BITS);
            if let Some(at) = at {
                counts[ceil_log2(at) as usize] += 1;
                integers += 1;
            }
        };
        for (at, value) in self.array.iter().enumerate() {
            if !value.is_nil() {
                count(Value::calculated((at + 1) as f64));
            }
        }
        for node in &self.nodes {
            if !node.value.is_nil() {
                count(node.key);
            }
        }
        count(extra);
        let (mut seen, mut size, mut within) = (0, 0, 0);
        for (power, &count) in counts.iter().enumerate() {
            let half = (1u32 << power) / 2;
            if half >= integers {
                break;
            }
            seen += count;
            // More than half of the array part must be in use.
            if count > 0 && seen > half {
                size = 1usize << power;
                within = seen;
            }
        }
        (size, (all - within) as usize)
    }

    /// The number of nodes to allocate for `wanted` keys.
    pub fn node_count(wanted: usize) -> usize {
        match wanted {
            0 => 0,
            _ => 1 << ceil_log2(wanted as u32),
        }
    }

    /// Resizes the array and hash parts and reinserts the entries. O(n).
    pub fn resize(&mut self, strings: &Strings, array: usize, nodes: usize) {
        let old = std::mem::replace(&mut self.nodes, vec![EMPTY; Self::node_count(nodes)]);
        self.free = self.nodes.len() as u32;
        if array > self.array.len() {
            self.array.reserve_exact(array - self.array.len());
            self.array.resize(array, Value::NIL);
        } else if array < self.array.len() {
            let old = std::mem::take(&mut self.array);
            self.array = old[..array].to_vec();
            for (at, &value) in old[array..].iter().enumerate() {
                if !value.is_nil() {
                    self.put(strings, Value::calculated((array + at + 1) as f64), value);
                }
            }
        }
        for node in old.iter().rev() {
            if !node.value.is_nil() {
                self.put(strings, node.key, node.value);
            }
        }
    }

    fn put(&mut self, strings: &Strings, key: Value, value: Value) {
        // The keys are distinct. Searching the nodes for each would be quadratic if they collide.
        if let Some(place) = key.as_number().and_then(index).and_then(|at| self.array.get_mut(at as usize - 1)) {
            *place = value;
        } else if !self.add(strings, key, value) {
            // The requested sizes were too small for this key, so rehash.
            let (array, nodes) = self.best_sizes(key);
            self.resize(strings, array, nodes);
            self.put(strings, key, value);
        }
    }

    /// Finds a border for the `#` operator: an index that is followed by `nil`. O(log n).
    pub fn length(&self) -> u32 {
        let size = self.array.len() as u32;
        if size > 0 && self.array[size as usize - 1].is_nil() {
            let (mut low, mut high) = (0, size);
            while high - low > 1 {
                let middle = (low + high) / 2;
                if self.array[middle as usize - 1].is_nil() {
                    high = middle;
                } else {
                    low = middle;
                }
            }
            return low;
        }
        if self.nodes.is_empty() {
            return size;
        }
        let (mut low, mut high) = (size, size + 1);
        while !self.get_index(high).is_nil() {
            low = high;
            if high > i32::MAX as u32 / 2 {
                // The table was crafted to overflow the search. Fall back to a linear scan.
                let mut at = 1;
                while !self.get_index(at).is_nil() {
                    at += 1;
                }
                charge_deferred(at as usize);
                return at - 1;
            }
            high *= 2;
        }
        while high - low > 1 {
            let middle = (low + high) / 2;
            if self.get_index(middle).is_nil() {
                high = middle;
            } else {
                low = middle;
            }
        }
        low
    }

    /// The iteration position after `key`: 0 for `nil`, and `None` if the key does not exist.
    pub fn position(&self, strings: &Strings, key: Value) -> Option<usize> {
        if key.is_nil() {
            return Some(0);
        }
        if let Some(at) = key.as_number().and_then(index)
            && at as usize <= self.array.len()
        {
            return Some(at as usize);
        }
        self.find(strings, key).map(|at| self.array.len() + at + 1)
    }

    /// The first entry at or after `position`, and the position that follows it.
    #[inline]
    pub fn entry(&self, mut position: usize) -> Option<(Value, Value, usize)> {
        let start = position;
        let entry = loop {
            if let Some(&value) = self.array.get(position) {
                position += 1;
                if !value.is_nil() {
                    break Some((Value::calculated(position as f64), value, position));
                }
                continue;
            }
            let Some(node) = self.nodes.get(position - self.array.len()) else { break None };
            position += 1;
            if !node.value.is_nil() {
                break Some((node.key, node.value, position));
            }
        };
        if position - start > 16 {
            charge_deferred((position - start) / 2);
        }
        entry
    }
}
