//! Ordered maps and sets for the registries that clients can make large: channels, watchers, waits and scripts.
//!
//! An insertion into an [`OrderedMap`] moves half of its entries, so filling one takes quadratic time. These types
//! consist of short `OrderedMap`s, the *pages*. They take more code, so the slim engine uses plain ones instead.

use super::ordered::OrderedMap;
use crate::memory::{Mover, Relocate, list_growth};
use std::borrow::Borrow;

/// The number of entries at which a page is split.
const PAGE: usize = 256;

/// A map that is sorted by key. Its methods behave like those of [`OrderedMap`].
#[derive(Clone, Debug)]
pub struct PagedMap<K, V> {
    /// The page with the lowest keys. It is empty only if the map is.
    first: OrderedMap<K, V>,
    later: Option<Box<Pages<K, V>>>,
}

/// One or more pages in order, none of them empty.
#[derive(Clone, Debug)]
struct Pages<K, V> {
    pages: Vec<OrderedMap<K, V>>,
    /// The number of entries in them.
    len: usize,
}

impl<K, V> Default for PagedMap<K, V> {
    fn default() -> Self {
        PagedMap { first: OrderedMap::default(), later: None }
    }
}

impl<K: Ord, V> PagedMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.first.len() + self.later.as_ref().map_or(0, |later| later.len)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    fn later(&self) -> &[OrderedMap<K, V>] {
        self.later.as_ref().map_or(&[], |later| &later.pages)
    }

    /// The number of the page that `key` belongs in. The first has the number 0.
    #[inline(never)]
    fn locate<Q: Ord + ?Sized>(&self, key: &Q) -> usize
    where
        K: Borrow<Q>,
    {
        self.later().partition_point(|page| page.first_key_value().is_some_and(|(first, _)| first.borrow() <= key))
    }

    fn page(&self, number: usize) -> &OrderedMap<K, V> {
        self.later().get(number.wrapping_sub(1)).unwrap_or(&self.first)
    }

    /// A page, to which the caller will add `change` entries.
    fn page_mut(&mut self, number: usize, change: isize) -> &mut OrderedMap<K, V> {
        match &mut self.later {
            Some(later) if number > 0 => {
                later.len = later.len.wrapping_add_signed(change);
                &mut later.pages[number - 1]
            }
            _ => &mut self.first,
        }
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.page(self.locate(key)).get(key)
    }

    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.page_mut(self.locate(key), 0).get_mut(key)
    }

    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// The page for inserting `key`, which has room for it and already counts it.
    fn page_for_insertion(&mut self, key: &K) -> &mut OrderedMap<K, V> {
        let mut number = self.locate(key);
        if self.page(number).len() == PAGE && !self.page(number).contains_key(key) {
            let upper = self.page_mut(number, -(PAGE as isize) / 2).split_off(PAGE / 2);
            let later = self.later.get_or_insert_with(|| Box::new(Pages { pages: Vec::new(), len: 0 }));
            later.len += upper.len();
            later.pages.insert(number, upper);
            number = self.locate(key);
        }
        self.page_mut(number, (number > 0 && !self.page(number).contains_key(key)).into())
    }

    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.page_for_insertion(&key).insert(key, value)
    }

    pub(crate) fn or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        self.page_for_insertion(&key).or_default(key)
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let number = self.locate(key);
        let value = self.page_mut(number, 0).remove(key)?;
        self.count_removal(number);
        Some(value)
    }

    /// Counts the removal of an entry from a page, and removes the page if it is empty.
    fn count_removal(&mut self, number: usize) {
        let is_empty = self.page_mut(number, -1).is_empty();
        let Some(later) = self.later.as_mut().filter(|_| is_empty) else { return };
        let page = later.pages.remove(number.saturating_sub(1));
        if number == 0 {
            later.len -= page.len();
            self.first = page;
        }
        if later.pages.is_empty() {
            self.later = None;
        }
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> + Clone {
        (0..self.later().len() + 1).flat_map(|number| self.page(number).iter())
    }

    pub(crate) fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn keys_after(&self, key: Option<&K>) -> impl Iterator<Item = &K> + use<'_, K, V> {
        let number = key.map_or(0, |key| self.locate(key));
        self.page(number).keys_after(key).chain(self.later()[number..].iter().flat_map(OrderedMap::keys))
    }

    /// An upper bound for the total size of the allocations that `more` additional entries would cause.
    pub(crate) fn growth(&self, more: usize) -> usize {
        if self.later.is_none() && self.first.len() + more <= PAGE {
            return self.first.growth(more);
        }
        // Each existing page may be full. After its split, it takes half a page of entries to cause another.
        let pages = more.min(self.later().len() + 1) + more / (PAGE / 2) + 1;
        let list = self.later.as_ref().map_or(0, |later| list_growth(&later.pages, pages));
        pages.saturating_mul(PAGE * size_of::<(K, V)>() + 2 * size_of::<Self>()).saturating_add(list)
    }

    pub(crate) fn relocate_entries(&mut self, mover: &mut Mover) {
        self.relocate_with(mover, |_, _, _| {});
    }

    pub(crate) fn relocate_with(&mut self, mover: &mut Mover, mut each: impl FnMut(&mut K, &mut V, &mut Mover)) {
        if let Some(later) = &mut self.later {
            mover.boxed(later);
            mover.vector(&mut later.pages);
        }
        for number in 0..self.later().len() + 1 {
            self.page_mut(number, 0).relocate_with(mover, &mut each);
        }
    }
}

/// A sorted set of keys, based on [`PagedMap`].
#[derive(Clone, Debug)]
pub struct PagedSet<K>(PagedMap<K, ()>);

impl<K> Default for PagedSet<K> {
    fn default() -> Self {
        PagedSet(PagedMap::default())
    }
}

impl<K: Ord> PagedSet<K> {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn insert(&mut self, key: K) -> bool {
        self.0.insert(key, ()).is_none()
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.0.remove(key).is_some()
    }

    pub(crate) fn first(&self) -> Option<&K> {
        self.0.first.first_key_value().map(|(key, ())| key)
    }

    pub(crate) fn pop_first(&mut self) -> Option<K> {
        let (key, ()) = self.0.first.pop_first()?;
        self.0.count_removal(0);
        Some(key)
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.0.keys()
    }

    pub(crate) fn growth(&self, more: usize) -> usize {
        self.0.growth(more)
    }

    pub(crate) fn relocate_entries(&mut self, mover: &mut Mover) {
        self.0.relocate_entries(mover);
    }
}

impl Relocate for PagedSet<Box<[u8]>> {
    fn relocate(&mut self, mover: &mut Mover) {
        self.0.relocate_with(mover, |name, (), mover| mover.bytes(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytes::Rng;
    use std::collections::BTreeMap;

    #[test]
    fn agrees_with_a_btree_map_while_it_grows_and_empties() {
        let (mut rng, mut map, mut model) = (Rng::new(5), PagedMap::default(), BTreeMap::new());
        for step in 0..90_000 {
            let key = rng.below(2000);
            match if step % 30_000 < 8000 { rng.below(4) } else { 3 } {
                0 => assert_eq!(map.insert(key, step), model.insert(key, step)),
                1 => assert_eq!(map.or_default(key), model.entry(key).or_default()),
                2 => assert_eq!(map.get_mut(&key), model.get_mut(&key)),
                _ => assert_eq!(map.remove(&key), model.remove(&key)),
            }
            assert_eq!((map.len(), map.is_empty(), map.get(&key)), (model.len(), model.is_empty(), model.get(&key)));
            assert_eq!(map.keys_after(Some(&key)).next(), model.range(key + 1..).next().map(|(key, _)| key));
            assert!(step % 500 > 0 || map.iter().eq(model.iter()));
        }
    }

    #[test]
    fn a_set_grows_within_its_estimate_and_pops_in_order() {
        let bytes = |set: &PagedSet<usize>| set.0.later().iter().map(OrderedMap::heap_bytes).sum::<usize>();
        for stride in [1, 4999, 1803] {
            let (mut set, mut keys) = (PagedSet::default(), (0..5000).map(|at| at * stride % 5000));
            for more in [256, 1, 1743, 10, 2990] {
                let limit = bytes(&set) + set.growth(more);
                assert!(keys.by_ref().take(more).all(|key| set.insert(key)));
                assert!(bytes(&set) <= limit);
            }
            assert!(std::iter::from_fn(|| set.pop_first()).eq(0..5000));
        }
    }
}
