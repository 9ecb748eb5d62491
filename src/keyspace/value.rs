//! The types that a key can hold: an owned [`Value`] outside any entry, and a [`ValueRef`] that borrows an entry's
//! value.

use super::Reference;
use super::entry::NEVER;
use crate::bytes::number::{I64_TEXT, format_i64, parse_i64};
use crate::structures::hash::Hash;
#[cfg(feature = "json")]
use crate::structures::json::Document;
use crate::structures::list::List;
use crate::structures::set::Set;
use crate::structures::sorted_set::SortedSet;
use crate::structures::stream::Stream;

/// The longest string that Redis embeds in its object, in bytes: the boundary between `embstr` and `raw`.
const EMBEDDED: usize = 44;

/// An owned string value. It is stored as an integer if it spells one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Str {
    /// A string that [`parse_i64`] accepts.
    Int(i64),
    /// Bytes without spare capacity, as SET stores them.
    Fixed(Box<[u8]>),
    /// Bytes that were appended to or modified in place. They keep spare capacity.
    Growing(Vec<u8>),
}

impl Str {
    /// The most compact form of `bytes`.
    #[inline]
    pub fn new(bytes: &[u8]) -> Self {
        match parse_i64(bytes) {
            Some(number) => Str::Int(number),
            None => Str::Fixed(bytes.into()),
        }
    }
}

/// A borrowed string value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StrRef<'v> {
    /// A string that [`parse_i64`] accepts.
    Int(i64),
    /// Any other string.
    Bytes(&'v [u8]),
}

impl<'v> StrRef<'v> {
    /// The bytes of the string. An integer is formatted into `buffer`.
    #[inline]
    pub fn bytes(self, buffer: &'v mut [u8; I64_TEXT]) -> &'v [u8] {
        match self {
            StrRef::Int(number) => format_i64(number, buffer),
            StrRef::Bytes(bytes) => bytes,
        }
    }

    /// Length in bytes.
    pub fn len(self) -> usize {
        self.bytes(&mut [0; I64_TEXT]).len()
    }

    /// Whether it has no bytes.
    pub fn is_empty(self) -> bool {
        matches!(self, StrRef::Bytes([]))
    }
}

/// An owned value of any type.
#[derive(Clone, Debug)]
pub enum Value {
    /// A string.
    Str(Str),
    /// A list.
    List(List),
    /// A hash.
    Hash(Hash),
    /// A set.
    Set(Set),
    /// A sorted set.
    SortedSet(SortedSet),
    /// A stream.
    Stream(Box<Stream>),
    /// A JSON document.
    #[cfg(feature = "json")]
    Json(Box<Document>),
    /// A value in the store.
    Stored(Reference),
}

impl Value {
    /// A string value of these bytes.
    #[inline]
    pub fn string(bytes: &[u8]) -> Self {
        Value::Str(Str::new(bytes))
    }

    /// Borrows the value.
    pub fn view(&self) -> ValueRef<'_> {
        match self {
            Value::Str(Str::Int(number)) => ValueRef::Str(StrRef::Int(*number)),
            Value::Str(Str::Fixed(bytes)) => ValueRef::Str(StrRef::Bytes(bytes)),
            Value::Str(Str::Growing(bytes)) => ValueRef::Str(StrRef::Bytes(bytes)),
            Value::List(list) => ValueRef::List(list),
            Value::Hash(hash) => ValueRef::Hash(hash),
            Value::Set(set) => ValueRef::Set(set),
            Value::SortedSet(set) => ValueRef::SortedSet(set),
            Value::Stream(stream) => ValueRef::Stream(stream),
            #[cfg(feature = "json")]
            Value::Json(document) => ValueRef::Json(document),
            Value::Stored(reference) => ValueRef::Stored(*reference),
        }
    }

    /// Frees about `budget` elements. Returns whether nothing is left.
    pub(crate) fn free_some(&mut self, budget: usize) -> bool {
        match self {
            Value::Str(_) | Value::Stored(_) => true,
            Value::List(list) => list.free_some(budget),
            Value::Hash(hash) => hash.free_some(budget),
            Value::Set(set) => set.free_some(budget),
            Value::SortedSet(set) => set.free_some(budget),
            Value::Stream(stream) => cfg!(not(feature = "streams")) || stream.free_some(budget),
            #[cfg(feature = "json")]
            Value::Json(document) => document.free_some(budget),
        }
    }
}

/// A borrowed value of any type.
#[derive(Clone, Copy, Debug)]
pub enum ValueRef<'v> {
    /// A string.
    Str(StrRef<'v>),
    /// A list.
    List(&'v List),
    /// A hash.
    Hash(&'v Hash),
    /// A set.
    Set(&'v Set),
    /// A sorted set.
    SortedSet(&'v SortedSet),
    /// A stream.
    Stream(&'v Stream),
    /// A JSON document.
    #[cfg(feature = "json")]
    Json(&'v Document),
    /// A value in the store that is not loaded. Only commands that ignore values see this.
    Stored(Reference),
}

impl ValueRef<'_> {
    /// The name that TYPE reports.
    pub fn type_name(self) -> &'static str {
        match self {
            ValueRef::Str(_) => "string",
            ValueRef::List(_) => "list",
            ValueRef::Hash(_) => "hash",
            ValueRef::Set(_) => "set",
            ValueRef::SortedSet(_) => "zset",
            ValueRef::Stream(_) => "stream",
            #[cfg(feature = "json")]
            ValueRef::Json(_) => "ReJSON-RL",
            ValueRef::Stored(reference) => reference.type_name(),
        }
    }

    /// The name that OBJECT ENCODING reports. Only the entry knows that a short string is `raw` because it was modified
    /// in place.
    pub fn encoding(self) -> &'static str {
        match self {
            ValueRef::Str(StrRef::Int(_)) => "int",
            ValueRef::Str(StrRef::Bytes(bytes)) if bytes.len() <= EMBEDDED => "embstr",
            ValueRef::Str(StrRef::Bytes(_)) => "raw",
            ValueRef::List(list) => list.encoding(),
            ValueRef::Hash(hash) => hash.encoding(),
            ValueRef::Set(set) => set.encoding(),
            ValueRef::SortedSet(set) => set.encoding(),
            ValueRef::Stream(_) => "stream",
            #[cfg(feature = "json")]
            ValueRef::Json(_) => "raw",
            ValueRef::Stored(_) => "stored",
        }
    }

    /// How many elements an aggregate has; 1 for a string or a JSON document.
    pub fn len(self) -> usize {
        match self {
            ValueRef::Str(_) | ValueRef::Stored(_) => 1,
            ValueRef::List(list) => list.len(),
            ValueRef::Hash(hash) => hash.len(),
            ValueRef::Set(set) => set.len(),
            ValueRef::SortedSet(set) => set.len(),
            ValueRef::Stream(stream) => stream.log.len() as usize,
            #[cfg(feature = "json")]
            ValueRef::Json(_) => 1,
        }
    }

    /// Whether an aggregate has no elements, so that its key must be deleted. Always false for streams, which may be
    /// empty.
    pub fn is_empty(self) -> bool {
        !matches!(self, ValueRef::Stream(_)) && self.len() == 0
    }

    /// The cost of freeing it, in the units of [`Value::free_some`].
    pub(crate) fn weight(self) -> usize {
        match self {
            ValueRef::Stream(stream) => stream.if_built().weight(),
            ValueRef::List(list) if list.has_parts() => list.nodes().len(),
            ValueRef::SortedSet(set) => set.weight(),
            #[cfg(feature = "json")]
            ValueRef::Json(document) => document.weight(),
            _ => self.len(),
        }
    }

    /// Whether it is a hash that has ever had a field TTL, or an extended stream.
    #[inline]
    pub(crate) fn is_timed(self) -> bool {
        matches!(self, ValueRef::Hash(hash) if hash.is_timed()) || self.is_extended_stream()
    }

    /// Whether it is a stream that has ever had idempotency state or released entries.
    #[inline]
    pub(crate) fn is_extended_stream(self) -> bool {
        cfg!(feature = "streams") && matches!(self, ValueRef::Stream(stream) if stream.is_extended)
    }

    /// When the first field of a hash or idempotency record of a stream expires, or [`NEVER`].
    #[inline]
    pub(crate) fn soonest(self) -> i64 {
        match self {
            ValueRef::Hash(hash) => hash.soonest().unwrap_or(NEVER),
            ValueRef::Stream(stream) if cfg!(feature = "streams") => stream.next_expiry().unwrap_or(NEVER),
            _ => NEVER,
        }
    }

    /// Whether it is large enough to be freed lazily.
    pub(crate) fn is_large(self) -> bool {
        self.weight() > 64
    }

    /// Whether its serialized form may be too long to allocate without a check.
    pub(crate) fn may_serialize_long(self) -> bool {
        matches!(self, ValueRef::Str(text) if text.len() > crate::memory::UNCHECKED)
            || self.is_large()
            || self.has_parts()
    }
}
