//! Decoded RDB strings and lengths. A plain string borrows from the input.

use crate::bytes::number::{I64_TEXT, format_i64};
use crate::structures::listpack::Item;

/// A length, or the marker of a special string encoding in its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    /// A length.
    Plain(u64),
    /// The number of a string encoding.
    Encoding(u8),
}

/// A decoded string.
#[derive(Clone, Debug)]
pub enum Text<'b> {
    /// Plain bytes, borrowed from the input.
    Slice(&'b [u8]),
    /// The decimal text of a number.
    Number(i64),
    /// Decompressed bytes.
    Inflated(Vec<u8>),
}

impl Text<'_> {
    /// The bytes of the string. A number is formatted into `buffer`.
    pub fn bytes<'a>(&'a self, buffer: &'a mut [u8; I64_TEXT]) -> &'a [u8] {
        match self {
            Text::Slice(bytes) => bytes,
            Text::Number(number) => format_i64(*number, buffer),
            Text::Inflated(bytes) => bytes,
        }
    }

    /// The string as a listpack entry, which is an integer if possible.
    pub fn item(&self) -> Item<'_> {
        match self {
            Text::Slice(bytes) => Item::from(*bytes),
            Text::Number(number) => Item::Int(*number),
            Text::Inflated(bytes) => Item::from(bytes),
        }
    }

    /// The bytes in their own allocation.
    pub fn into_boxed(self) -> Box<[u8]> {
        match self {
            Text::Slice(bytes) => bytes.into(),
            Text::Number(number) => format_i64(number, &mut [0; I64_TEXT]).into(),
            Text::Inflated(bytes) => bytes.into_boxed_slice(),
        }
    }
}
