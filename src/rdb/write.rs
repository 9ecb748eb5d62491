//! Writes RDB lengths and strings. `encode.rs` builds values from them.
//!
//! ```text
//! length:  00vvvvvv | 01vvvvvv v | 80 u32 BE | 81 u64 BE
//! string:  length bytes
//!          C0 i8 | C1 i16 LE | C2 i32 LE           the decimal text of this integer
//!          C3 length length bytes                  LZF: compressed length, length, compressed bytes
//! ```

use super::lzf::Compressor;
use super::types;
use crate::bytes::number::{I64_TEXT, format_i64, parse_i64};
use crate::keyspace::ValueRef;
use crate::structures::hash::Hash;
use crate::structures::listpack::Item;
use crate::structures::set::Set;

/// Strings longer than this are compressed, if that makes them shorter.
const MAX_UNCOMPRESSED: usize = 20;

/// The longest string that may be encoded as an integer.
const MAX_INTEGER_TEXT: usize = 11;

/// The container types of a quicklist's nodes.
pub(super) const PLAIN: u64 = 1;
pub(super) const PACKED: u64 = 2;

/// Not an RDB container: the reference to a part, which only snapshots and stored roots contain.
pub(super) const PART: u64 = 3;

/// A buffer of RDB output, with its compressor.
#[derive(Default)]
pub struct Writer {
    pub(super) out: Vec<u8>,
    pub(super) compressor: Compressor,
    /// Hashes with field TTLs are written as Valkey 9 reads them.
    pub(super) is_for_valkey: bool,
    /// Streams keep the times when their consumers were last active, which Redis reads from version 7.2 on.
    pub(super) keeps_active_times: bool,
    /// Short strings are not compressed.
    pub(super) is_uncompressed: bool,
    /// The parts of a collection are written as references, which only the same store can read.
    pub keeps_parts: bool,
}

impl Writer {
    /// An empty writer.
    pub fn new() -> Self {
        Writer::default()
    }

    /// A writer that appends to `out`.
    pub fn continuing(out: Vec<u8>) -> Self {
        Writer { out, ..Writer::default() }
    }

    /// The output buffer, for callers that add their own data.
    pub fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.out
    }

    /// The memory of its buffer and of its compressor.
    pub fn heap_bytes(&self) -> usize {
        self.out.capacity() + self.compressor.heap_bytes()
    }

    /// The output so far.
    pub fn bytes(&self) -> &[u8] {
        &self.out
    }

    /// Returns the output.
    pub fn into_bytes(self) -> Vec<u8> {
        self.out
    }

    /// Returns the output and empties the buffer, for writing in pieces.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.out)
    }

    /// Writes one byte, such as a type or an opcode.
    pub fn byte(&mut self, byte: u8) {
        self.out.push(byte);
    }

    /// Writes bytes without a length prefix.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    /// Writes a length.
    pub fn length(&mut self, length: u64) {
        match length {
            0..=0x3F => self.out.push(length as u8),
            0x40..=0x3FFF => self.out.extend_from_slice(&(length as u16 | 0x4000).to_be_bytes()),
            _ => match u32::try_from(length) {
                Ok(length) => {
                    self.out.push(0x80);
                    self.out.extend_from_slice(&length.to_be_bytes());
                }
                Err(_) => {
                    self.out.push(0x81);
                    self.out.extend_from_slice(&length.to_be_bytes());
                }
            },
        }
    }

    /// Writes a string: as an integer if it spells a 32-bit one, compressed if that is shorter, and otherwise plain.
    pub fn string(&mut self, bytes: &[u8]) {
        if bytes.len() <= MAX_INTEGER_TEXT
            && let Some(number) = parse_i64(bytes).and_then(|number| i32::try_from(number).ok())
        {
            return self.small(number);
        }
        if bytes.len() > MAX_UNCOMPRESSED && !self.is_uncompressed && self.compressed(bytes) {
            return;
        }
        self.plain(bytes);
    }

    /// Writes the decimal text of `number` as a string.
    pub fn number(&mut self, number: i64) {
        match i32::try_from(number) {
            Ok(number) => self.small(number),
            Err(_) => self.plain(format_i64(number, &mut [0; I64_TEXT])),
        }
    }

    fn small(&mut self, number: i32) {
        let bytes = number.to_le_bytes();
        let (code, width) = match number {
            -0x80..=0x7F => (0xC0, 1),
            -0x8000..=0x7FFF => (0xC1, 2),
            _ => (0xC2, 4),
        };
        self.out.push(code);
        self.out.extend_from_slice(&bytes[..width]);
    }

    fn plain(&mut self, bytes: &[u8]) {
        self.length(bytes.len() as u64);
        self.out.extend_from_slice(bytes);
    }

    fn compressed(&mut self, bytes: &[u8]) -> bool {
        // The compressed length precedes the data. So compress first, append the header, and rotate it to the front.
        let start = self.out.len();
        if !self.compressor.compress(bytes, &mut self.out) {
            return false;
        }
        let size = self.out.len() - start;
        self.out.push(0xC3);
        self.length(size as u64);
        self.length(bytes.len() as u64);
        self.out[start..].rotate_left(size);
        true
    }

    pub(super) fn item(&mut self, item: Item<'_>) {
        match item {
            Item::Bytes(bytes) => self.string(bytes),
            Item::Int(number) => self.number(number),
        }
    }

    /// Writes a score as eight bytes.
    pub fn double(&mut self, number: f64) {
        self.out.extend_from_slice(&number.to_le_bytes());
    }

    pub(super) fn writes_for_valkey(&self, hash: &Hash) -> bool {
        cfg!(feature = "replication") && self.is_for_valkey && hash.is_timed()
    }

    /// Writes the type number of the encoding that [`Writer::value`] uses for `value`.
    pub fn kind(&mut self, value: ValueRef) {
        self.byte(match value {
            ValueRef::Str(_) => types::STRING,
            ValueRef::List(_) => types::LIST_QUICKLIST_2,
            ValueRef::Set(set) => match set {
                Set::Intset(_) => types::SET_INTSET,
                // The type for a listpack set requires version 11.
                Set::Listpack(_) | Set::Table(_) => types::SET,
            },
            ValueRef::SortedSet(set) if set.listpack().is_some() => types::ZSET_LISTPACK,
            ValueRef::SortedSet(_) => types::ZSET_2,
            ValueRef::Hash(hash) if hash.listpack().is_some() => types::HASH_LISTPACK,
            ValueRef::Hash(hash) if self.writes_for_valkey(hash) => types::VALKEY_HASH_2,
            ValueRef::Hash(hash) if hash.timed_listpack().is_some() => types::HASH_LISTPACK_EX,
            ValueRef::Hash(hash) if hash.soonest().is_some() => types::HASH_METADATA,
            ValueRef::Hash(_) => types::HASH,
            ValueRef::Stream(stream) => super::stream::kind_of(stream.if_built(), self.keeps_active_times),
            #[cfg(feature = "json")]
            ValueRef::Json(_) => types::MODULE_2,
            ValueRef::Stored(reference) => reference.rdb_type(),
        });
    }
}

impl crate::memory::Relocate for Writer {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.out);
        self.compressor.relocate(mover);
    }
}
