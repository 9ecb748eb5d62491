//! The RDB versions that can be read, and the names of the features in them that cannot.
//!
//! A newer version keeps the numbers and layouts of the existing types, so data without its additions loads unchanged.

use super::damage::Kind;

/// The latest Redis version that can be read: that of Redis 8.12.
pub const NEWEST: u16 = 17;

/// The versions of Valkey 9.0 and 9.2.
pub const VALKEY: u16 = 80;
pub const NEWEST_VALKEY: u16 = 81;

/// The version of Redis 8.8. Up to this one, and in Valkey's first, an unknown number means that the data is corrupt.
pub const NEWEST_KNOWN: u16 = 14;

/// Opcodes count down from 255, and types up from 0.
const FIRST_OPCODE: u8 = 128;

pub fn is_valkey(version: u16) -> bool {
    (VALKEY..=NEWEST_VALKEY).contains(&version)
}

/// Whether a version has types and opcodes that cannot be decoded, or even skipped.
pub fn has_additions(version: u16) -> bool {
    version > NEWEST_KNOWN && version != VALKEY
}

/// Whether a number that a version has added is an opcode, which no key follows.
pub fn is_added_opcode(version: u16, number: u8) -> bool {
    has_additions(version) && number >= FIRST_OPCODE
}

/// The error for a type or opcode that has no decoder.
pub fn unknown(version: u16, number: u8) -> Kind {
    if !has_additions(version) {
        return Kind::Type(number);
    }
    let category = if number >= FIRST_OPCODE { "opcode" } else { "type" };
    let name = match (is_valkey(version), number) {
        (true, 23) => "path hash",
        (false, 29..=32) => "hash with shared field names",
        (false, 33) => "roaring bitmap",
        (false, 34 | 35) => "set with member TTLs",
        (false, 36) => "GCRA rate limiter",
        (false, 241) => "protection from eviction",
        (false, 242) => "shared field names of hashes",
        _ => "unknown",
    };
    Kind::Addition(format!("{category} {number} ({name}) of RDB version {version}").into())
}
