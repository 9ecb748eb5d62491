//! Ordered maps and sets, implemented as sorted vectors.
//!
//! The engine has many small registries (channels, watched keys, deadlines, users) that it must iterate in a
//! deterministic order. `BTreeMap` adds several kilobytes of code for each pair of types, which once made up a tenth of
//! the wasm. These add a few hundred bytes each.
//!
//! Lookups are O(log n). Insertions and removals are O(n), but only copy memory: a few microseconds at ten thousand
//! entries. For larger registries use [`super::paged_map`], and for user data [`super::dict`].

use crate::memory::{Mover, allocated, list_growth};
use std::borrow::Borrow;

/// A map that is sorted by key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderedMap<K, V> {
    entries: Vec<(K, V)>,
}

impl<K, V> Default for OrderedMap<K, V> {
    fn default() -> Self {
        OrderedMap { entries: Vec::new() }
    }
}

impl<K: Ord, V> OrderedMap<K, V> {
    /// An empty map.
    pub const fn new() -> Self {
        OrderedMap { entries: Vec::new() }
    }

    /// A map with one entry.
    pub fn single(key: K, value: V) -> Self {
        OrderedMap { entries: vec![(key, value)] }
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Lets compaction move the list of entries, but not the memory that they own.
    pub fn relocate_entries(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.entries);
    }

    /// Lets compaction move the list, and through `each` the blocks of its entries. Keys must keep their values.
    pub fn relocate_with(&mut self, mover: &mut Mover, mut each: impl FnMut(&mut K, &mut V, &mut Mover)) {
        self.relocate_entries(mover);
        self.entries.iter_mut().for_each(|(key, value)| each(key, value, mover));
    }

    /// Heap bytes of the vector, excluding memory that keys and values own.
    pub fn heap_bytes(&self) -> usize {
        allocated(self.entries.capacity() * size_of::<(K, V)>())
    }

    /// The size of the allocation that `more` additional entries would cause, or 0.
    pub fn growth(&self, more: usize) -> usize {
        list_growth(&self.entries, more)
    }

    /// The position of `key` in the order, or else the position at which it would be inserted.
    pub fn position<Q: Ord + ?Sized>(&self, key: &Q) -> Result<usize, usize>
    where
        K: Borrow<Q>,
    {
        self.entries.binary_search_by(|(held, _)| held.borrow().cmp(key))
    }

    /// The value of `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.position(key).ok().map(|at| &self.entries[at].1)
    }

    /// The value of `key`, mutably.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.position(key).ok().map(|at| &mut self.entries[at].1)
    }

    /// Whether the map contains `key`.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.position(key).is_ok()
    }

    /// Sets the value of `key`, and returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.position(&key) {
            Ok(at) => Some(std::mem::replace(&mut self.entries[at].1, value)),
            Err(at) => {
                self.entries.insert(at, (key, value));
                None
            }
        }
    }

    /// The value of `key`, after inserting the result of `make` if it is missing.
    pub fn get_or_insert_with(&mut self, key: K, make: impl FnOnce() -> V) -> &mut V {
        let at = match self.position(&key) {
            Ok(at) => at,
            Err(at) => {
                self.entries.insert(at, (key, make()));
                at
            }
        };
        &mut self.entries[at].1
    }

    /// The value of `key`, after inserting the default if it is missing.
    pub fn or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        self.get_or_insert_with(key, V::default)
    }

    /// Removes `key`, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let at = self.position(key).ok()?;
        let value = self.entries.remove(at).1;
        // A registry can be large briefly, so free the capacity once it is mostly empty.
        if self.entries.capacity() > 64 && self.entries.len() * 4 < self.entries.capacity() {
            self.entries.shrink_to(self.entries.len() * 2);
        }
        Some(value)
    }

    /// Removes and returns the first entry.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.entries.is_empty()).then(|| self.entries.remove(0))
    }

    /// Removes and returns the entries from a position on.
    pub fn split_off(&mut self, at: usize) -> Self {
        OrderedMap { entries: self.entries.split_off(at) }
    }

    /// The first entry.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.entries.first().map(|(key, value)| (key, value))
    }

    /// The entries in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> + ExactSizeIterator + Clone {
        self.entries.iter().map(|(key, value)| (key, value))
    }

    /// The entries in order, with mutable values.
    pub fn iter_mut(&mut self) -> impl DoubleEndedIterator<Item = (&K, &mut V)> + ExactSizeIterator {
        self.entries.iter_mut().map(|(key, value)| (&*key, value))
    }

    /// The entries from `key` on.
    pub fn iter_from<Q: Ord + ?Sized>(
        &self,
        key: &Q,
    ) -> impl DoubleEndedIterator<Item = (&K, &V)> + ExactSizeIterator + use<'_, Q, K, V>
    where
        K: Borrow<Q>,
    {
        let at = self.position(key).unwrap_or_else(|at| at);
        self.entries[at..].iter().map(|(key, value)| (key, value))
    }

    /// The keys after `key`, or all keys. This continues a walk during which the map changes.
    pub fn keys_after(&self, key: Option<&K>) -> impl Iterator<Item = &K> + use<'_, K, V> {
        let at = key.map_or(0, |key| self.position(key).map_or_else(|at| at, |at| at + 1));
        self.entries[at..].iter().map(|(key, _)| key)
    }

    /// The keys in order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator + Clone {
        self.entries.iter().map(|(key, _)| key)
    }

    /// The values in the order of their keys.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + ExactSizeIterator + Clone {
        self.entries.iter().map(|(_, value)| value)
    }

    /// The values in the order of their keys, mutably.
    pub fn values_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut V> + ExactSizeIterator {
        self.entries.iter_mut().map(|(_, value)| value)
    }

    /// Keeps the entries for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.entries.retain_mut(|(key, value)| keep(key, value));
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.entries = Vec::new();
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for OrderedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = OrderedMap::new();
        entries.into_iter().for_each(|(key, value)| {
            map.insert(key, value);
        });
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for OrderedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        entries.into_iter().collect()
    }
}

impl<K, V> IntoIterator for OrderedMap<K, V> {
    type Item = (K, V);
    type IntoIter = std::vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        self.entries.into_iter()
    }
}

/// A sorted set of keys, based on [`OrderedMap`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderedSet<K> {
    map: OrderedMap<K, ()>,
}

impl<K> Default for OrderedSet<K> {
    fn default() -> Self {
        OrderedSet { map: OrderedMap::default() }
    }
}

impl<K: Ord> OrderedSet<K> {
    /// An empty set.
    pub const fn new() -> Self {
        OrderedSet { map: OrderedMap::new() }
    }

    /// The number of members.
    pub fn len(&self) -> usize {
        self.map.len()
    }

    /// Whether there are no members.
    pub fn is_empty(&self) -> bool {
        self.map.is_empty()
    }

    /// See [`OrderedMap::growth`].
    pub fn growth(&self, more: usize) -> usize {
        self.map.growth(more)
    }

    /// See [`OrderedMap::relocate_entries`].
    pub fn relocate_entries(&mut self, mover: &mut Mover) {
        self.map.relocate_entries(mover);
    }

    /// Whether `key` is a member.
    pub fn contains<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.map.contains_key(key)
    }

    /// Adds a member, and returns whether it is new.
    pub fn insert(&mut self, key: K) -> bool {
        self.map.insert(key, ()).is_none()
    }

    /// Removes a member, and returns whether it was present.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.map.remove(key).is_some()
    }

    /// The first member.
    pub fn first(&self) -> Option<&K> {
        self.map.first_key_value().map(|(key, ())| key)
    }

    /// Removes and returns the first item.
    pub fn pop_first(&mut self) -> Option<K> {
        self.map.pop_first().map(|(key, ())| key)
    }

    /// The members in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator + Clone {
        self.map.keys()
    }

    /// Keeps the members for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&K) -> bool) {
        self.map.retain(|key, ()| keep(key));
    }

    /// Removes all members.
    pub fn clear(&mut self) {
        self.map.clear();
    }
}

impl crate::memory::Relocate for OrderedSet<Box<[u8]>> {
    fn relocate(&mut self, mover: &mut Mover) {
        self.map.relocate_with(mover, |name, (), mover| mover.bytes(name));
    }
}

impl<K> IntoIterator for OrderedSet<K> {
    type Item = K;
    type IntoIter = std::iter::Map<std::vec::IntoIter<(K, ())>, fn((K, ())) -> K>;

    fn into_iter(self) -> Self::IntoIter {
        self.map.into_iter().map(|(key, ())| key)
    }
}

impl<K: Ord> FromIterator<K> for OrderedSet<K> {
    fn from_iter<I: IntoIterator<Item = K>>(members: I) -> Self {
        let mut set = OrderedSet::new();
        members.into_iter().for_each(|member| {
            set.insert(member);
        });
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytes::Rng;
    use std::collections::BTreeMap;

    #[test]
    fn agrees_with_a_btree_map() {
        let (mut rng, mut map, mut model) = (Rng::new(5), OrderedMap::new(), BTreeMap::new());
        for step in 0..20_000 {
            let key = rng.below(300);
            match rng.below(5) {
                0 | 1 => assert_eq!(map.insert(key, step), model.insert(key, step)),
                2 => assert_eq!(map.remove(&key), model.remove(&key)),
                3 => assert_eq!(map.get_or_insert_with(key, || step), model.entry(key).or_insert(step)),
                _ => assert_eq!(map.get(&key), model.get(&key)),
            }
            if step % 500 == 0 {
                assert!(map.iter().eq(model.iter()));
                assert!(map.iter_from(&key).eq(model.range(key..)));
                assert_eq!(map.pop_first(), model.pop_first());
            }
            assert_eq!(map.len(), model.len());
        }
    }
}
