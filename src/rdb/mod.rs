//! RDB, the format in which Redis serializes values, in files and in the payloads of DUMP.
//!
//! ```text
//! payload: type u8 | value | version u16 LE | CRC64 of all preceding bytes u64 LE
//! ```
//!
//! Each encoding of each type has its own type number. [`Reader`] accepts everything that Redis writes up to version 14
//! (8.8), and Valkey's version 80, and the same types in the later versions of `versions.rs`. [`Writer`] writes the oldest
//! version that can hold a value, and at least 10 (Redis 7.0): see [`version_for`]. Both work on slices and handle only
//! values. Payload footers are added in this module, and files are in [`mod@file`].
//!
//! External input is fully validated before it becomes a value. A stated length is never allocated until the data, or
//! for a large string a fixed fraction of it, has arrived.

mod crc64;
mod damage;
mod decode;
mod encode;
pub mod file;
mod fold;
mod input;
#[cfg(feature = "json")]
mod json;
#[cfg(feature = "dump")]
mod layout;
mod libraries;
mod lzf;
mod name;
mod old;
pub mod pages;
mod parts;
mod read;
mod segment;
mod skip;
#[cfg(feature = "on-demand")]
mod sorted_parts;
mod stored;
mod stream;
mod text;
mod versions;
mod write;
#[cfg(test)]
mod piece_tests;
#[cfg(test)]
mod tests;

pub use crc64::{crc64, relocate_checksum_tables};
pub use damage::{Damage, Kind};
pub use decode::Decoder;
pub use encode::{Progress, UNIT};
pub use fold::fold;
pub use input::Input;
pub use libraries::{dump_libraries, read_libraries};
pub use name::Name;
pub use parts::{dump_within, estimated_size, part_encoder, try_dump, type_and_version};
pub use read::Reader;
pub use segment::{Piece, SegmentCursor};
pub use stored::{
    StoredError, VALUES_TOO_LARGE, ValueLoader, describe_unreadable, load_value, restore_reference, store_value,
};
pub use text::{Length, Text};
pub use versions::NEWEST;
pub use write::Writer;

use crate::keyspace::{EncodingLimits, SweepReader, Value, ValueRef};
use std::cell::RefCell;

/// The type numbers that precede values.
pub mod types {
    #![allow(missing_docs)]
    pub const STRING: u8 = 0;
    pub const LIST: u8 = 1;
    pub const SET: u8 = 2;
    pub const ZSET: u8 = 3;
    pub const HASH: u8 = 4;
    pub const ZSET_2: u8 = 5;
    pub const MODULE_PRE_GA: u8 = 6;
    pub const MODULE_2: u8 = 7;
    pub const HASH_ZIPMAP: u8 = 9;
    pub const LIST_ZIPLIST: u8 = 10;
    pub const SET_INTSET: u8 = 11;
    pub const ZSET_ZIPLIST: u8 = 12;
    pub const HASH_ZIPLIST: u8 = 13;
    pub const LIST_QUICKLIST: u8 = 14;
    pub const STREAM_LISTPACKS: u8 = 15;
    pub const HASH_LISTPACK: u8 = 16;
    pub const ZSET_LISTPACK: u8 = 17;
    pub const LIST_QUICKLIST_2: u8 = 18;
    pub const STREAM_LISTPACKS_2: u8 = 19;
    pub const SET_LISTPACK: u8 = 20;
    pub const STREAM_LISTPACKS_3: u8 = 21;
    pub const HASH_METADATA_PRE_GA: u8 = 22;
    pub const HASH_LISTPACK_EX_PRE_GA: u8 = 23;
    pub const HASH_METADATA: u8 = 24;
    pub const HASH_LISTPACK_EX: u8 = 25;
    pub const STREAM_LISTPACKS_4: u8 = 26;
    pub const STREAM_LISTPACKS_5: u8 = 27;
    pub const ARRAY: u8 = 28;
    /// Valkey's hash with field TTLs. From this number on, Valkey and Redis number their types independently.
    pub const VALKEY_HASH_2: u8 = 22;
    /// Not an RDB type: the reference to a stored value, which only snapshots and the log contain.
    pub const STORED: u8 = 200;
}

/// The version that is written by default: that of Redis 7.0.
pub const WRITTEN: u16 = 10;

/// The version that is written for a hash with field TTLs: that of Redis 7.4.
pub const WRITTEN_FIELDS: u16 = 12;

/// The version that is written for a value of this type.
pub fn version_for(kind: u8) -> u16 {
    match kind {
        ..types::SET_LISTPACK => WRITTEN,
        types::STREAM_LISTPACKS_4 => 13,
        types::STREAM_LISTPACKS_5 => 14,
        _ => WRITTEN_FIELDS,
    }
}

const FOOTER: usize = 10;

/// The decoders of a sweep.
pub const SWEEP_READER: SweepReader = SweepReader { list_paged: pages::list_paged, load_value };

thread_local! {
    /// The writer for DUMP. It is reused so that its compressor's table of 256 KB is allocated once.
    static DUMPS: RefCell<Writer> = RefCell::default();
}

/// The memory that DUMP keeps for its compressor.
pub fn compressor_bytes() -> usize {
    if cfg!(feature = "dump") { DUMPS.with_borrow(Writer::heap_bytes) } else { 0 }
}

/// Allocates the table of DUMP's compressor. Returns false if there is no memory for it.
pub fn can_compress() -> bool {
    DUMPS.with_borrow_mut(|writer| writer.compressor.allocate_table())
}

/// Lets compaction move the table of DUMP's compressor.
pub fn relocate_compressor(mover: &mut crate::memory::Mover) {
    DUMPS.with_borrow_mut(|writer| crate::memory::Relocate::relocate(writer, mover));
}

/// The DUMP payload of a value without parts. O(bytes of the value).
pub fn dump(value: ValueRef) -> Vec<u8> {
    DUMPS.with_borrow_mut(|writer| {
        writer.kind(value);
        writer.value(value);
        let mut payload = writer.take();
        seal(&mut payload);
        payload
    })
}

/// The working memory of [`dump_in_pieces`]. A piece ends with a unit, which may be copied or compressed first.
pub fn need_for_pieces() -> crate::memory::Need {
    crate::memory::Need::default().piece(3 * UNIT).piece(UNIT).clone()
}

/// A string that needs a larger piece is compressed twice instead.
const MAX_DUMP_PIECE: usize = 2 << 20;

/// Passes the payload of [`dump`] to `take` in pieces of bounded size.
pub fn dump_in_pieces(value: ValueRef, take: &mut dyn FnMut(&[u8])) -> Result<(), StoredError> {
    DUMPS.with_borrow_mut(|writer| {
        let is_short = matches!(value, ValueRef::Str(text) if text.len() < UNIT / 16);
        // A string that fits in one piece is compressed only once.
        let whole = if let ValueRef::Str(text) = value { encode::piece_for_string(text.len()) } else { usize::MAX };
        let limit = match whole {
            _ if whole < 2 * UNIT => 2 * UNIT,
            // The reply must still fit beside the piece.
            ..MAX_DUMP_PIECE if need_for_pieces().piece(3 * whole).fits() => whole + UNIT,
            _ => UNIT,
        };
        if !is_short {
            need_for_pieces().fits().then_some(()).ok_or(StoredError::NoMemory(4 * UNIT))?;
            writer.buffer().reserve_exact(limit.max(2 * UNIT) + UNIT);
        }
        writer.kind(value);
        let (version, mut progress, mut sum) = (version_for(writer.bytes()[0]), Progress::default(), 0);
        loop {
            let is_done = writer.value_piece(value, &mut progress, limit).inspect_err(|_| drop(writer.take()))?;
            if is_done {
                writer.raw(&version.to_le_bytes());
            }
            sum = crc64(sum, writer.bytes());
            take(writer.bytes());
            writer.buffer().clear();
            if is_done {
                break;
            }
        }
        drop(writer.take());
        take(&sum.to_le_bytes());
        Ok(())
    })
}

/// Turns a type and a value into a payload, by appending the footer. O(bytes).
fn seal(payload: &mut Vec<u8>) {
    seal_as(payload, version_for(payload[0]));
}

fn seal_as(payload: &mut Vec<u8>, version: u16) {
    payload.extend_from_slice(&version.to_le_bytes());
    let sum = crc64(0, payload);
    payload.extend_from_slice(&sum.to_le_bytes());
}

/// Checks a payload and returns it without its footer. `None` if it is truncated, or its version or checksum is
/// invalid. O(bytes).
pub fn open(payload: &[u8]) -> Option<&[u8]> {
    let (body, footer) = payload.split_at(payload.len().checked_sub(FOOTER)?);
    let version = u16::from_le_bytes([footer[0], footer[1]]);
    let sum = u64::from_le_bytes(footer[2..].try_into().expect("eight bytes"));
    let is_readable = version <= NEWEST || versions::is_valkey(version);
    (is_readable && (crc64(crc64(0, body), &footer[..2]) == sum)).then_some(body)
}

/// The version of a payload that [`open`] accepts.
pub fn version_of(payload: &[u8]) -> u16 {
    u16::from_le_bytes([payload[payload.len() - FOOTER], payload[payload.len() - FOOTER + 1]])
}

/// Decodes the body of a Redis payload, which is a type and a value. O(bytes of the value).
pub fn restore(body: &[u8], limits: &EncodingLimits) -> Result<Value, Damage> {
    restore_version(body, versions::NEWEST_KNOWN, limits)
}

/// Like [`restore`], for a payload of any version.
pub fn restore_version(body: &[u8], version: u16, limits: &EncodingLimits) -> Result<Value, Damage> {
    let mut reader = Reader::new(body);
    reader.version = version;
    let mut kind = reader.byte()?;
    if kind == file::ops::KEY_METADATA && (13..=NEWEST).contains(&version) {
        // Like Redis, drop the metadata of a missing module only if the module allows that.
        for _ in 0..reader.length()? {
            match skip::metadata_class(&mut reader)? {
                (_, true) => { skip::Skipper::MODULE_DATA }.resume(&mut reader)?,
                (name, false) => return reader.damage(Kind::Module(name)),
            }
        }
        kind = reader.byte()?;
    }
    reader.value(kind, limits)
}
