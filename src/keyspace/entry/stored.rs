//! An entry whose value is in the store. In place of the value, it has a [`Stored`]: a reference, and a pointer to the
//! value while that is cached. The cached value is an entry without a key, to which reads are passed on.

use super::body::{Body, Scratch};
use super::{Entry, NEVER, STORED};
use crate::keyspace::stored::{IS_BUILT, Reference, Type};
use crate::keyspace::{Value, ValueRef};

/// The value part of an entry of kind [`STORED`].
pub(super) struct Stored {
    pub reference: Reference,
    pub cached: Option<Entry>,
}

const _: () = assert!(align_of::<Stored>() == 1);

impl Entry {
    /// Creates an entry that belongs to no database. `deadline` is `i64::MAX` for none.
    pub fn detached(key: &[u8], value: Value, deadline: i64, access: u32) -> Self {
        Entry::new(key, Body::value(value, &mut Scratch::new()), deadline, access)
    }

    /// Whether it is only the copy of a key that is in a page.
    #[inline(always)]
    pub fn is_copy(&self) -> bool {
        IS_BUILT && self.has(super::COPY)
    }

    /// Sets or clears the flags of a copy.
    pub(in crate::keyspace) fn set_flag(&mut self, flags: u8, is_set: bool) {
        debug_assert_eq!(flags & !(super::COPY | super::REUSED), 0, "other flags describe the layout");
        self.set_head(self.head() & !u32::from(flags) | if is_set { flags.into() } else { 0 });
    }

    /// The address of its [`Stored`], if it has one.
    #[inline(always)]
    fn stored(&self) -> Option<*mut Stored> {
        // SAFETY: the value's offset is inside the block.
        (IS_BUILT && self.kind() == STORED).then(|| unsafe { self.at(self.parts().value).cast() })
    }

    /// The reference to its value, if that is in the store.
    #[inline(always)]
    pub fn reference(&self) -> Option<Reference> {
        // SAFETY: the block holds an initialized `Stored`, which needs no alignment.
        self.stored().map(|stored| unsafe { (*stored).reference })
    }

    /// Its value as an export sees it. A stored value is copied from the store, even if it is cached.
    pub fn exported(&self) -> ValueRef<'_> {
        self.reference().map_or_else(|| self.value(), ValueRef::Stored)
    }

    /// Changes the flags of its reference, if it has one.
    pub(in crate::keyspace) fn update_reference(&mut self, change: impl FnOnce(&mut Reference)) {
        if let Some(stored) = self.stored() {
            // SAFETY: as in `reference`, and the entry is borrowed mutably.
            change(unsafe { &mut (*stored).reference });
        }
    }

    /// Whether its value is in the store, and not in memory.
    pub fn is_unloaded(&self) -> bool {
        self.stored().is_some() && self.cached().is_none()
    }

    /// The entry that holds the cached value, if there is one.
    #[inline(always)]
    pub(in crate::keyspace) fn cached(&self) -> Option<&Entry> {
        // SAFETY: the block holds an initialized `Stored`, which is borrowed with the entry.
        unsafe { (*self.stored()?).cached.as_ref() }
    }

    /// The same, for changes that leave the value as it is.
    #[inline(always)]
    pub(super) fn cached_mut(&mut self) -> Option<&mut Entry> {
        // SAFETY: as in `cached`, and the entry is borrowed mutably.
        unsafe { (*self.stored()?).cached.as_mut() }
    }

    /// Replaces the cached value, and returns the previous one. Does nothing in an entry without a reference.
    pub(super) fn swap_cached(&mut self, cached: Option<Entry>) -> Option<Entry> {
        // SAFETY: as in `cached_mut`.
        std::mem::replace(unsafe { &mut (*self.stored()?).cached }, cached)
    }

    /// Caches the value that its reference names, or drops the cached one, which it returns.
    pub(in crate::keyspace) fn set_cached(&mut self, value: Option<Value>) -> Option<Value> {
        let cached = value.map(|value| Entry::new(b"", Body::value(value, &mut Scratch::new()), NEVER, 0));
        self.swap_cached(cached).map(Entry::into_value)
    }

    /// Replaces a resident value by a reference to its stored copy, and keeps it as the cached value.
    pub(in crate::keyspace) fn store_as(&mut self, reference: Reference) {
        // A short string lies in the block that is about to shrink.
        let short = (self.kind() < super::BUFFER).then(|| self.to_value());
        let owned = self.set(Body::value(Value::Stored(reference), &mut Scratch::new()), self.deadline());
        self.set_cached(owned.or(short));
    }

    /// Makes the cached value resident, and returns the reference that it had.
    pub(in crate::keyspace) fn make_resident(&mut self) -> Reference {
        let (Some(reference), Some(value)) = (self.reference(), self.set_cached(None)) else { not_loaded() };
        self.set(Body::value(value, &mut Scratch::new()), self.deadline());
        reference
    }

    /// Whether it has a reference to a value of this kind. [`super::BUFFER`] stands for any string.
    #[inline(always)]
    pub(super) fn refers_to(&self, kind: u8) -> bool {
        const TYPES: [Type; 7] =
            [Type::String, Type::List, Type::Hash, Type::Set, Type::SortedSet, Type::Stream, Type::Json];
        self.reference().is_some_and(|reference| reference.is(TYPES[usize::from(kind - super::BUFFER)]))
    }
}

#[cold]
pub(super) fn not_loaded() -> ! {
    panic!("the value is not loaded")
}
