//! `Item`: a decoded listpack entry, which is either bytes or an integer that represents its decimal string.

use crate::bytes::number::{I64_TEXT, format_i64, parse_i64, push_i64};

/// One entry. An integer entry is equivalent to its decimal string, and reads as those digits.
#[derive(Clone, Copy, Debug)]
pub enum Item<'a> {
    /// A string. It can be a canonical integer if an imported listpack stored it that way.
    Bytes(&'a [u8]),
    /// A canonical integer.
    Int(i64),
}

impl<'a> Item<'a> {
    /// The entry as a string. An integer is formatted into `buffer`.
    #[inline]
    pub fn bytes<'b>(&self, buffer: &'b mut [u8; I64_TEXT]) -> &'b [u8]
    where
        'a: 'b,
    {
        match *self {
            Item::Bytes(bytes) => bytes,
            Item::Int(value) => format_i64(value, buffer),
        }
    }

    /// The length of the string in bytes.
    pub fn len(&self) -> usize {
        match *self {
            Item::Bytes(bytes) => bytes.len(),
            Item::Int(value) => format_i64(value, &mut [0; I64_TEXT]).len(),
        }
    }

    /// Whether the string is empty.
    pub fn is_empty(&self) -> bool {
        matches!(self, Item::Bytes([]))
    }

    /// Whether the string equals `other`.
    pub fn eq_bytes(&self, other: &[u8]) -> bool {
        match *self {
            Item::Bytes(bytes) => bytes == other,
            Item::Int(value) => format_i64(value, &mut [0; I64_TEXT]) == other,
        }
    }

    /// Whether the entry equals the needle. Unlike [`Item::eq_bytes`], this never formats an integer.
    #[inline]
    pub fn matches(&self, needle: &Needle<'_>) -> bool {
        match *self {
            Item::Bytes(bytes) => bytes == needle.text,
            Item::Int(value) => needle.value == Some(value),
        }
    }

    /// The value of an integer entry, or of a string that is a canonical integer.
    pub fn as_i64(&self) -> Option<i64> {
        match *self {
            Item::Bytes(bytes) => parse_i64(bytes),
            Item::Int(value) => Some(value),
        }
    }

    /// A copy of the string.
    pub fn to_vec(&self) -> Vec<u8> {
        match *self {
            Item::Bytes(bytes) => bytes.to_vec(),
            Item::Int(value) => format_i64(value, &mut [0; I64_TEXT]).to_vec(),
        }
    }

    /// Appends the string to `out`.
    #[inline]
    pub fn push_to(&self, out: &mut Vec<u8>) {
        match *self {
            Item::Bytes(bytes) => out.extend_from_slice(bytes),
            Item::Int(value) => push_i64(out, value),
        }
    }
}

/// Items are equal if their strings are equal.
impl PartialEq for Item<'_> {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Item::Int(a), Item::Int(b)) => a == b,
            (Item::Bytes(a), other) => other.eq_bytes(a),
            (other, Item::Bytes(a)) => other.eq_bytes(a),
        }
    }
}

impl Eq for Item<'_> {}

/// A string that is a canonical integer becomes an integer entry, as in Redis.
impl<'a> From<&'a [u8]> for Item<'a> {
    #[inline]
    fn from(bytes: &'a [u8]) -> Self {
        match parse_i64(bytes) {
            Some(value) => Item::Int(value),
            None => Item::Bytes(bytes),
        }
    }
}

impl<'a, const N: usize> From<&'a [u8; N]> for Item<'a> {
    fn from(bytes: &'a [u8; N]) -> Self {
        Item::from(&bytes[..])
    }
}

impl<'a> From<&'a Vec<u8>> for Item<'a> {
    fn from(bytes: &'a Vec<u8>) -> Self {
        Item::from(&bytes[..])
    }
}

impl From<i64> for Item<'_> {
    fn from(value: i64) -> Self {
        Item::Int(value)
    }
}

/// A string to compare with many entries. It is parsed as an integer only once.
#[derive(Clone, Copy, Debug)]
pub struct Needle<'a> {
    text: &'a [u8],
    value: Option<i64>,
}

impl<'a> Needle<'a> {
    /// Prepares `text` for comparisons.
    #[inline]
    pub fn new(text: &'a [u8]) -> Self {
        // Skip the parser for strings that cannot be numbers.
        let value = if matches!(text, [b'-' | b'0'..=b'9', ..]) { parse_i64(text) } else { None };
        Needle { text, value }
    }
}
