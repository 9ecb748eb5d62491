//! The `hashtable` encoding of a hash, with an index of its fields by expiration time.

use super::Put;
use crate::memory::{Mover, Relocate};
use crate::structures::dict::{Dict, Keyed};
use crate::structures::pair::Pair;
use crate::structures::stream::{IdMap, StreamId};

/// Fields in a hash table. Operations are O(1), or O(log n) for fields with a TTL.
#[derive(Clone)]
pub(super) struct Table {
    pub(super) dict: Dict<Pair>,
    /// Heap bytes of all fields.
    pub(super) bytes: usize,
    /// Created when a field first gets a TTL.
    timer: Option<Box<ExpiryIndex>>,
}

#[derive(Clone)]
struct ExpiryIndex {
    /// The expiration time and name hash of every field with a TTL. Fields that have both in common share an entry.
    order: IdMap<()>,
    /// Fields that expire at or before this time are hidden from readers, because there were too many to remove at
    /// once.
    hidden: i64,
}

/// A key of the expiration index: an expiration time and the hash of a field name.
fn index_key(at: i64, hash: u64) -> StreamId {
    StreamId::new(at as u64, hash)
}

/// A position among the fields with TTLs: the next [`index_key`], or `None` after the greatest possible one.
#[derive(Clone, Copy)]
pub(super) struct ExpiryCursor(Option<StreamId>);

impl ExpiryCursor {
    pub(super) const START: Self = ExpiryCursor(Some(StreamId::MIN));
}

/// The value of `hidden` when no field is hidden.
pub(super) const NONE_HIDDEN: i64 = i64::MIN;

impl Relocate for Table {
    fn relocate(&mut self, mover: &mut Mover) {
        self.dict.relocate(mover);
        if let Some(timer) = &mut self.timer {
            timer.order.relocate_with(mover, |(), _| {});
            mover.boxed(timer);
        }
    }
}

impl Table {
    pub(super) fn with_capacity(seed: u64, fields: usize) -> Self {
        Table { dict: Dict::with_capacity(seed, fields), bytes: 0, timer: None }
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let timer = self.timer.as_ref().map_or(0, |timer| size_of::<ExpiryIndex>() + timer.order.heap_bytes());
        size_of::<Table>() + self.bytes + self.dict.table_bytes() + timer
    }

    pub(super) fn is_timed(&self) -> bool {
        self.timer.is_some()
    }

    pub(super) fn make_timed(&mut self) -> &mut Self {
        self.timer.get_or_insert_with(|| Box::new(ExpiryIndex { order: IdMap::default(), hidden: NONE_HIDDEN }));
        self
    }

    /// The earliest expiration time.
    pub(super) fn soonest(&self) -> Option<i64> {
        self.timer.as_ref()?.order.first().map(|(index_key, ())| index_key.ms as i64)
    }

    /// The time up to which expired fields are hidden.
    #[inline]
    pub(super) fn hidden(&self) -> i64 {
        self.timer.as_ref().map_or(NONE_HIDDEN, |timer| timer.hidden)
    }

    #[inline]
    pub(super) fn hides_some(&self) -> bool {
        self.hidden() != NONE_HIDDEN
    }

    #[inline]
    pub(super) fn get(&self, name: &[u8]) -> Option<&Pair> {
        self.dict.get(name).filter(|field| is_visible(self.hidden(), field))
    }

    /// Inserts a field, replacing any field of the same name.
    pub(super) fn insert(&mut self, field: Pair) {
        let hash = self.dict.hash_of(field.key());
        self.bytes += field.heap_bytes();
        let at = field.expiry();
        if let Some(replaced) = self.dict.insert_hashed(hash, field) {
            self.bytes -= replaced.heap_bytes();
            self.unschedule(replaced.expiry(), hash);
        }
        self.schedule(at, hash);
    }

    /// Sets a field's value, and returns whether the field is new.
    pub(super) fn put(&mut self, name: &[u8], value: &[u8], how: Put) -> bool {
        let hash = self.dict.hash_of(name);
        let (field, created) = self.dict.get_or_insert_with_hashed(hash, name, || Pair::new(name, value, None));
        if created {
            self.bytes += field.heap_bytes();
        } else if how != Put::Absent {
            self.bytes -= field.heap_bytes();
            let expiry = field.expiry().filter(|_| how == Put::Clear);
            if expiry.is_some() {
                *field = Pair::new(name, value, None);
            } else {
                field.set_value(value);
            }
            self.bytes += field.heap_bytes();
            self.unschedule(expiry, hash);
        }
        created
    }

    pub(super) fn remove(&mut self, name: &[u8]) -> bool {
        let hash = self.dict.hash_of(name);
        let Some(field) = self.dict.remove_hashed(hash, name) else { return false };
        self.bytes -= field.heap_bytes();
        self.unschedule(field.expiry(), hash);
        true
    }

    /// Sets or clears the expiration time of a field. Returns false if the field does not exist.
    pub(super) fn set_expiry(&mut self, name: &[u8], expiry: Option<i64>) -> bool {
        let hash = self.dict.hash_of(name);
        let Some(field) = self.dict.get_mut_hashed(hash, name) else { return false };
        let before = field.expiry();
        self.bytes -= field.heap_bytes();
        field.set_expiry(expiry);
        self.bytes += field.heap_bytes();
        let after = field.expiry();
        if before != after {
            self.unschedule(before, hash);
            self.schedule(after, hash);
        }
        true
    }

    fn schedule(&mut self, expiry: Option<i64>, hash: u64) {
        if let Some(at) = expiry {
            self.make_timed().timer.as_mut().expect("just made").order.insert(index_key(at, hash), ());
        }
    }

    /// Removes an entry from the expiration index, unless another field shares it.
    fn unschedule(&mut self, expiry: Option<i64>, hash: u64) {
        let (Some(at), Some(timer)) = (expiry, &mut self.timer) else { return };
        if self.dict.find_hashed(hash, |field| field.expiry() == Some(at)).is_none() {
            timer.order.remove(index_key(at, hash));
        }
    }

    /// Removes about `budget` expired fields, earliest first, and hides the rest. Passes each removed name to
    /// `on_expired`, and returns their number.
    pub(super) fn expire(&mut self, now: i64, budget: usize, on_expired: &mut dyn FnMut(&[u8])) -> usize {
        let Some(timer) = &mut self.timer else { return 0 };
        let mut count = 0;
        timer.hidden = NONE_HIDDEN;
        while let Some((first, ())) = timer.order.first().filter(|(first, ())| first.ms as i64 <= now) {
            if count >= budget {
                timer.hidden = now;
                break;
            }
            timer.order.remove(first);
            while let Some(field) = self.dict.take_hashed(first.seq, |field| field.expiry() == Some(first.ms as i64)) {
                self.bytes -= field.heap_bytes();
                on_expired(field.key());
                count += 1;
            }
        }
        count
    }

    /// See [`super::Hash::limit_expiry`].
    pub(super) fn limit_expiry(&self, now: i64, budget: usize, admits: &mut dyn FnMut(&[u8]) -> bool) -> usize {
        let Some(timer) = &self.timer else { return budget };
        let mut count = 0;
        for (index_key, ()) in timer.order.iter_from(StreamId::MIN) {
            let mut fields =
                self.dict.all_hashed(index_key.seq).filter(|field| field.expiry() == Some(index_key.ms as i64));
            if index_key.ms as i64 > now || count >= budget || !fields.all(|field| admits(field.key())) {
                break;
            }
            count += 1;
        }
        count
    }

    /// Walks the fields with TTLs in order of expiration. Returns the next time, and one or more fields that expire then.
    pub(super) fn next_expiring(&self, cursor: &mut ExpiryCursor) -> Option<(i64, Vec<&[u8]>)> {
        let (index_key, ()) = self.timer.as_ref()?.order.iter_from(cursor.0?).next()?;
        cursor.0 = index_key.next();
        let fields = self.dict.all_hashed(index_key.seq).filter(|field| field.expiry() == Some(index_key.ms as i64));
        Some((index_key.ms as i64, fields.map(Pair::key).collect()))
    }

    /// Hides the fields that expire by `until`. `None` makes all fields visible.
    pub(super) fn hide(&mut self, until: Option<i64>) {
        if let Some(timer) = &mut self.timer {
            timer.hidden = until.unwrap_or(NONE_HIDDEN);
        }
    }

    /// Removes a field if it is hidden, and returns whether it was.
    pub(super) fn remove_hidden(&mut self, name: &[u8]) -> bool {
        let hidden = self.hidden();
        self.dict.get(name).is_some_and(|field| !is_visible(hidden, field)) && self.remove(name)
    }

    /// The number of hidden fields. O(n) if there are any.
    pub(super) fn count_hidden(&self) -> usize {
        match self.hidden() {
            NONE_HIDDEN => 0,
            hidden => self.dict.iter().filter(|field| !is_visible(hidden, field)).count(),
        }
    }

    /// Frees about `budget` fields, and returns whether the table is now empty.
    pub(super) fn free_some(&mut self, budget: usize) -> bool {
        let (held, fields) = (self.bytes, self.dict.len().max(1));
        let emptied = self.dict.free_some(budget);
        // The freed fields are not measured, so estimate the remaining size from the average.
        self.bytes = (held as u64 * self.dict.len() as u64 / fields as u64) as usize;
        let Some(timer) = &mut self.timer else { return emptied };
        let mut freed = 0;
        while freed < budget && !timer.order.is_empty() {
            freed += timer.order.pop_chunk();
        }
        emptied && timer.order.is_empty()
    }
}

/// Whether a field is visible to readers.
#[inline]
pub(super) fn is_visible(hidden: i64, field: &Pair) -> bool {
    hidden == NONE_HIDDEN || field.expiry().is_none_or(|at| at > hidden)
}
