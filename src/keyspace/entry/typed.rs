//! Typed access to values: read, open for writing, and open or create. All return WRONGTYPE for a key of another type.
//! The shared lookup is compiled once and returns a raw pointer, which each typed wrapper turns into a reference.

use super::super::database::Place;
use super::stored::not_loaded;
use super::{BUFFER, Entry, HASH, LIST, SET, SORTED_SET, STREAM, StringMut};
use crate::keyspace::{Keys, StrRef, Value};
use crate::resp::Fault;
use crate::structures::hash::Hash;
#[cfg(feature = "json")]
use crate::structures::json::Document;
use crate::structures::list::List;
use crate::structures::set::Set;
use crate::structures::sorted_set::SortedSet;
use crate::structures::stream::Stream;
use std::ptr;

/// The result for a value of another type, whereas null means that the key is missing. No value can have address 1.
const WRONG_TYPE: *mut u8 = ptr::without_provenance_mut(1);

/// A value type other than string.
///
/// # Safety
/// A value of kind `KIND` must be of this type.
pub(in crate::keyspace) unsafe trait Boxed {
    const KIND: u8;
}

fn find(entry: Option<&Entry>, kind: u8) -> *mut u8 {
    match entry {
        None => ptr::null_mut(),
        Some(entry) if entry.kind() == kind => entry.address(),
        Some(entry) if entry.refers_to(kind) => entry.cached().unwrap_or_else(|| not_loaded()).address(),
        Some(_) => WRONG_TYPE,
    }
}

/// Converts the result of [`find`] into a typed reference.
///
/// # Safety
/// `at` must be the result of [`find`] for the kind of `T`, and for an entry that nothing else uses during `'e`.
#[inline(always)]
unsafe fn found<'e, T: Boxed>(at: *mut u8) -> Result<Option<&'e mut T>, Fault> {
    if at == WRONG_TYPE {
        return Err(Fault::WrongType);
    }
    // SAFETY: the pointer is null, or points to a value of that kind.
    Ok(unsafe { at.cast::<T>().as_mut() })
}

impl Entry {
    /// Its value for writing, if that is of this type and in memory. A change to a cached value may be lost.
    #[inline]
    pub(in crate::keyspace) fn get_mut<T: Boxed>(&mut self) -> Option<&mut T> {
        // SAFETY: a value of that kind has type `T`, and only this entry owns it.
        unsafe { found(find(Some(&*self).filter(|entry| !entry.is_unloaded()), T::KIND)).ok().flatten() }
    }
}

macro_rules! typed {
    ($(#[doc = $what:literal] $variant:ident $kind:ident: $read:ident, $write:ident, $create:ident;)*) => {
        $(
            // SAFETY: `Body::value` makes values of this kind from values of this type; nothing else does.
            unsafe impl Boxed for $variant {
                const KIND: u8 = $kind;
            }
        )*

        impl Keys<'_> { $(
            #[doc = concat!("Reads ", $what, "; counts a hit or a miss.")]
            #[inline(always)]
            pub fn $read(&mut self, key: &[u8]) -> Result<Option<&$variant>, Fault> {
                // SAFETY: the keyspace is borrowed for as long as the result.
                unsafe { found(self.read_kind(key, $kind)).map(|found| found.map(|found| &*found)) }
            }

            #[doc = concat!("Opens ", $what, " for writing, if the key is there.")]
            #[inline(always)]
            pub fn $write(&mut self, key: &[u8]) -> Result<Option<&mut $variant>, Fault> {
                // SAFETY: the keyspace is borrowed for as long as the result.
                unsafe { found(self.write_kind(key, $kind)) }
            }

            #[doc = concat!("Opens ", $what, " for writing; makes an empty one where there is no key. The caller must \
                leave it non-empty or call [`Keys::remove_if_empty`].")]
            pub fn $create(&mut self, key: &[u8]) -> Result<&mut $variant, Fault> {
                let make = || Value::$variant(Default::default());
                // SAFETY: the keyspace is borrowed for as long as the result.
                unsafe { found(self.make_kind(key, $kind, make))?.ok_or(Fault::WrongType) }
            }
        )* }
    };
}

typed! {
    /// a list
    List LIST: read_list, list_mut, list_or_new;
    /// a hash
    Hash HASH: read_hash, hash_mut, hash_or_new;
    /// a set
    Set SET: read_set, set_mut, set_or_new;
    /// a sorted set
    SortedSet SORTED_SET: read_sorted_set, sorted_set_mut, sorted_set_or_new;
    /// a stream
    Stream STREAM: read_stream, stream_mut, stream_or_new;
}

impl Keys<'_> {
    /// Calls `work` with the list, set or sorted set at `key`, while it may also read other keys. To them, the key is
    /// empty meanwhile. `work` must not write any key. The value is `None` for a missing key or another type.
    pub fn lend<R>(&mut self, key: &[u8], work: impl FnOnce(&mut Self, Option<&Value>) -> R) -> R {
        use crate::keyspace::ValueRef;
        let mut lent = match self.held(key) {
            Some(ValueRef::List(_)) => Some(Value::List(List::default())),
            Some(ValueRef::Set(_)) => Some(Value::Set(Set::default())),
            Some(ValueRef::SortedSet(_)) => Some(Value::SortedSet(SortedSet::default())),
            _ => None,
        };
        self.swap_value(key, lent.as_mut());
        let result = work(self, lent.as_ref());
        self.swap_value(key, lent.as_mut());
        result
    }

    /// Exchanges the value of a key with one of the same type, without noting a write.
    fn swap_value(&mut self, key: &[u8], value: Option<&mut Value>) {
        fn swap<T: Boxed>(entry: &mut Entry, value: &mut T) {
            entry.get_mut().into_iter().for_each(|held| std::mem::swap(held, value));
        }
        let place = self.place(key);
        match (self.space.databases[self.db].find_mut(place, key), value) {
            (Some(entry), Some(Value::List(list))) => swap(entry, list),
            (Some(entry), Some(Value::Set(set))) => swap(entry, set),
            (Some(entry), Some(Value::SortedSet(set))) => swap(entry, set),
            _ => {}
        }
    }
}

// SAFETY: `Body::value` makes values of this kind from documents, and nothing else does.
#[cfg(feature = "json")]
unsafe impl Boxed for Document {
    const KIND: u8 = super::JSON;
}

#[cfg(feature = "json")]
impl Keys<'_> {
    /// Reads a JSON document, and counts a hit or a miss.
    pub fn read_json(&mut self, key: &[u8]) -> Result<Option<&Document>, Fault> {
        // SAFETY: the keyspace is borrowed for as long as the result.
        unsafe { found(self.read_kind(key, Document::KIND)).map(|found| found.map(|found| &*found)) }
    }

    /// Opens a JSON document for writing, if the key exists.
    pub fn json_mut(&mut self, key: &[u8]) -> Result<Option<&mut Document>, Fault> {
        // SAFETY: the keyspace is borrowed for as long as the result.
        unsafe { found(self.write_kind(key, Document::KIND)) }
    }

    /// Creates a JSON key, or replaces the root of one. That changes the key's value rather than overwriting the key.
    pub fn put_json(&mut self, key: &[u8], mut document: Box<Document>) {
        let Ok(Some(held)) = self.json_mut(key) else {
            self.put(key, Value::Json(document));
            return;
        };
        std::mem::swap(held, &mut document);
        let old = Value::Json(document);
        if old.view().is_large() {
            self.space.free_later(old);
        }
    }

    /// Removes a key without the `del` event, which JSON.DEL does not send.
    pub fn remove_json(&mut self, key: &[u8]) {
        if let Some(entry) = self.remove(key) {
            self.discard(entry);
        }
    }
}

impl Keys<'_> {
    fn read_kind(&mut self, key: &[u8], kind: u8) -> *mut u8 {
        find(self.read_entry(key), kind)
    }

    fn write_kind(&mut self, key: &[u8], kind: u8) -> *mut u8 {
        let place = self.place(key);
        self.settle_for_write(place, key);
        self.write_kind_at(place, key, kind)
    }

    /// Opens a value for writing. A stored one becomes resident.
    #[inline(always)]
    fn write_kind_at(&mut self, place: Place, key: &[u8], kind: u8) -> *mut u8 {
        match self.write_at(place, key) {
            None => ptr::null_mut(),
            Some(entry) if entry.kind() == kind => entry.address(),
            Some(entry) if entry.refers_to(kind) => find(self.open_stored(key).map(|entry| &*entry), kind),
            Some(_) => WRONG_TYPE,
        }
    }

    /// Reads a string, and counts a hit or a miss.
    #[inline]
    pub fn read_string(&mut self, key: &[u8]) -> Result<Option<StrRef<'_>>, Fault> {
        let Some(entry) = self.read_entry(key) else { return Ok(None) };
        match entry.string() {
            None if entry.refers_to(BUFFER) => not_loaded(),
            string => string.map(Some).ok_or(Fault::WrongType),
        }
    }

    /// Opens a string for writing in place, if the key exists.
    #[inline]
    pub fn string_mut(&mut self, key: &[u8]) -> Result<Option<StringMut<'_>>, Fault> {
        let Some(mut entry) = self.write(key).map(ptr::from_mut) else { return Ok(None) };
        // SAFETY: the entry belongs to the keyspace, which is borrowed for as long as the result.
        unsafe {
            if (*entry).refers_to(BUFFER) {
                entry = self.open_stored(key).ok_or(Fault::WrongType)?;
            }
            (*entry).string_mut().map(Some).ok_or(Fault::WrongType)
        }
    }

    fn make_kind(&mut self, key: &[u8], kind: u8, make: fn() -> Value) -> *mut u8 {
        let at = self.write_kind(key, kind);
        if !at.is_null() {
            return at;
        }
        self.put(key, make());
        self.write_kind(key, kind)
    }

    /// Opens a hash for writing, or creates an empty one. The caller must have applied lazy expiration already.
    pub(in crate::keyspace) fn hash_at_or_new(&mut self, place: Place, key: &[u8]) -> Result<&mut Hash, Fault> {
        let mut at = self.write_kind_at(place, key, HASH);
        if at.is_null() {
            self.put(key, Value::Hash(Default::default()));
            at = self.write_kind(key, HASH);
        }
        // SAFETY: the keyspace is borrowed for as long as the result.
        unsafe { found(at)?.ok_or(Fault::WrongType) }
    }

    /// Opens a hash for writing, if the key exists. The caller must have applied lazy expiration already.
    #[inline(always)]
    pub(in crate::keyspace) fn hash_at(&mut self, place: Place, key: &[u8]) -> Result<Option<&mut Hash>, Fault> {
        // SAFETY: the keyspace is borrowed for as long as the result.
        unsafe { found(self.write_kind_at(place, key, HASH)) }
    }
}
