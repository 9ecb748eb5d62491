//! What was wrong with bytes that were to be read.

use super::{NEWEST, VALKEY};
use std::fmt;
use std::ops::Deref;

/// A place that does not read, and why. In a box of its own: every string that is read could be damaged, and hardly one is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage(Box<Found>);

/// What a [`Damage`] says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Offset in the bytes that were read; of a compressed or nested part, where that begins.
    pub offset: u64,
    /// Why.
    pub kind: Kind,
}

impl Damage {
    /// Damage at `offset`.
    #[cold]
    pub fn new(offset: u64, kind: Kind) -> Self {
        Damage(Box::new(Found { offset, kind }))
    }
}

impl Deref for Damage {
    type Target = Found;

    fn deref(&self) -> &Found {
        &self.0
    }
}

/// Why bytes were refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// They end before what they announce.
    Truncated,
    /// A length that no writer writes.
    Length,
    /// A string encoding that does not exist.
    StringEncoding(u8),
    /// LZF that does not decompress to the stated length.
    Compression,
    /// A nested encoding, by name, that is not sound.
    Nested(&'static str),
    /// An aggregate with nothing in it, which no key may hold.
    Empty,
    /// A field or member for the second time.
    Duplicate,
    /// A score that is no number.
    Score,
    /// A value that none of ours may be as large as.
    TooLarge,
    /// A type number that does not exist.
    Type(u8),
    /// A type whose values are the private matter of a module.
    Module(Box<str>),
    /// An array, a type of Redis 8.8.
    Array,
    /// A type of a family that this build leaves out.
    Lacks(&'static str),
    /// An expiry that no field can have.
    Expiry,
    /// A file that does not begin as RDB does.
    Magic,
    /// A file of a version that is not known.
    Version(u16),
    /// An operation that does not exist.
    Operation(u8),
    /// A database that there is not.
    Database(u64),
    /// A key for the second time.
    DoubledKey,
    /// A checksum that is another's.
    Checksum,
    /// A library of functions that does not load: why.
    Library(Box<str>),
    /// Nothing wrong but that memory is used up.
    NoMemory,
}

impl Kind {
    /// Whether decoding can continue once there is more input or more memory.
    pub fn is_resumable(&self) -> bool {
        matches!(self, Kind::Truncated | Kind::NoMemory)
    }

    /// Whether the bytes may well be sound, but hold what is not supported here.
    pub fn is_unsupported(&self) -> bool {
        matches!(self, Kind::Module(_) | Kind::Array | Kind::Lacks(_))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Kind::Truncated => out.write_str("unexpected end of data"),
            Kind::Length => out.write_str("invalid length"),
            Kind::StringEncoding(number) => write!(out, "string encoding {number} does not exist"),
            Kind::Compression => out.write_str("invalid compressed data"),
            Kind::Nested(name) => write!(out, "corrupt {name}"),
            Kind::Empty => out.write_str("empty collection"),
            Kind::Duplicate => out.write_str("duplicate field or member"),
            Kind::Score => out.write_str("NaN score"),
            Kind::TooLarge => out.write_str("value too large"),
            Kind::Type(number) => write!(out, "type {number} does not exist"),
            Kind::Module(name) => write!(out, "unsupported module type '{name}'"),
            Kind::Array => out.write_str("unsupported type 'array'"),
            Kind::Lacks(family) => write!(out, "{family}, which require the full build of Cachelet,"),
            Kind::Expiry => out.write_str("invalid field expiration time"),
            Kind::Magic => out.write_str("invalid RDB header"),
            Kind::Version(version) => {
                write!(out, "unsupported RDB version {version} (expected 1 to {NEWEST}, or Valkey's {VALKEY})")
            }
            Kind::Operation(number) => write!(out, "operation {number} does not exist"),
            Kind::Database(number) => write!(out, "database {number} is out of range"),
            Kind::DoubledKey => out.write_str("duplicate key"),
            Kind::Library(why) => write!(out, "cannot load function library ({why})"),
            Kind::NoMemory => out.write_str("out of memory"),
            Kind::Checksum => out.write_str("checksum mismatch"),
        }
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} at byte {}", self.kind, self.offset)
    }
}

impl std::error::Error for Damage {}
