//! Errors from decoding RDB data.

use super::versions::{NEWEST, NEWEST_VALKEY, VALKEY};
use std::fmt;
use std::ops::Deref;

/// A decoding error, with its offset and cause. It is boxed to keep results small, since every read can fail and few
/// do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage(Box<Found>);

/// The details of a [`Damage`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The offset in the input. For a compressed or nested part, it is the offset at which that part begins.
    pub offset: u64,
    /// The cause.
    pub kind: Kind,
}

impl Damage {
    /// An error at `offset`.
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

/// The cause of a decoding error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The input ends too early.
    Truncated,
    /// An invalid length prefix.
    Length,
    /// An unknown string encoding.
    StringEncoding(u8),
    /// LZF data that does not decompress to the stated length.
    Compression,
    /// A corrupt nested encoding, with its name.
    Nested(&'static str),
    /// An empty collection, which no key may hold.
    Empty,
    /// A duplicate field or member.
    Duplicate,
    /// A score that is not a number.
    Score,
    /// A value that exceeds the maximum size.
    TooLarge,
    /// An unknown type number.
    Type(u8),
    /// A module's type, which only that module can decode.
    Module(Box<str>),
    /// An array, a type of Redis 8.8.
    Array,
    /// A type or opcode that a later version of Redis or Valkey has added, with its description.
    Addition(Box<str>),
    /// A type whose command group this build omits.
    Lacks(&'static str),
    /// A field's expiration time is out of range.
    Expiry,
    /// The file does not begin with an RDB header.
    Magic,
    /// An unsupported RDB version.
    Version(u16),
    /// An unknown opcode.
    Operation(u8),
    /// A database number that is out of range.
    Database(u64),
    /// A duplicate key.
    DuplicateKey,
    /// The checksum does not match.
    Checksum,
    /// A function library failed to load, for this reason.
    Library(Box<str>),
    /// The database's own store has failed, for this reason.
    Store(Box<str>),
    /// Memory ran out. The input may be valid.
    NoMemory,
}

impl Kind {
    /// Whether decoding can continue once there is more input or more memory.
    pub fn is_resumable(&self) -> bool {
        matches!(self, Kind::Truncated | Kind::NoMemory)
    }

    /// Whether the input may be valid, but holds something that is not supported here.
    pub fn is_unsupported(&self) -> bool {
        matches!(self, Kind::Module(_) | Kind::Array | Kind::Addition(_) | Kind::Lacks(_))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Kind::Truncated => out.write_str("unexpected end of data"),
            Kind::Store(reason) => out.write_str(reason),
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
            Kind::Addition(what) => write!(out, "unsupported {what}"),
            Kind::Lacks(family) => write!(out, "{family}, which require the full build of Cachelet,"),
            Kind::Expiry => out.write_str("invalid field expiration time"),
            Kind::Magic => out.write_str("invalid RDB header"),
            Kind::Version(version) => {
                write!(out, "unsupported RDB version {version} ")?;
                write!(out, "(expected 1 to {NEWEST}, or Valkey's {VALKEY} or {NEWEST_VALKEY})")
            }
            Kind::Operation(number) => write!(out, "operation {number} does not exist"),
            Kind::Database(number) => write!(out, "database {number} is out of range"),
            Kind::DuplicateKey => out.write_str("duplicate key"),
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
