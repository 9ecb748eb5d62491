//! The reference to a stored value, as an entry, a snapshot and the log hold it.
//!
//! ```text
//! ID, 5 bytes LE | length u32 LE | RDB type u8 | memory u8 | flags u8
//! ```
//!
//! `memory` is eight times the binary logarithm of the memory that the value takes, rounded up. The lowest three bits of
//! the flags are the value's [`Type`].
//!
//! The root of a collection in parts has two sizes in place of its length: its own, and that with all its parts. Each is a
//! u16 LE with an exponent of 5 bits and a mantissa of 11, rounded up. The stored root is padded to its rounded size.

use crate::keyspace::ValueRef;

/// The size of an encoded reference.
pub const REFERENCE_BYTES: usize = 12;

const TYPE: u8 = 7;

/// The value had a compact encoding, such as a listpack.
const COMPACT: u8 = 1 << 3;

/// Replaying the log may read the value, even after its key has been deleted.
const READ_BY_LOG: u8 = 1 << 4;

/// The value was used again while it was cached. This flag and the next are not stored.
pub(super) const REUSED: u8 = 1 << 5;

/// The running command has loaded the value.
pub(super) const FRESH: u8 = 1 << 6;

/// The value is the root of a collection in parts.
const PARTS: u8 = 1 << 7;

const MANTISSA_BITS: u32 = 11;

/// Encodes the least size of 16 bits that is at least `bytes`.
fn pack_size(bytes: u64) -> u16 {
    let exponent = (u64::BITS - bytes.leading_zeros()).saturating_sub(MANTISSA_BITS);
    let mantissa = bytes.div_ceil(1 << exponent);
    let carry = (mantissa >> MANTISSA_BITS) as u32;
    u16::try_from(u64::from(exponent + carry) << MANTISSA_BITS | mantissa >> carry).unwrap_or(u16::MAX)
}

fn unpack_size(size: u16) -> u64 {
    (u64::from(size) % (1 << MANTISSA_BITS)) << (size >> MANTISSA_BITS)
}

/// The type of a value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::keyspace) enum Type {
    String,
    List,
    Hash,
    Set,
    SortedSet,
    Stream,
    Json,
}

const TYPE_NAMES: [&str; 7] = ["string", "list", "hash", "set", "zset", "stream", "ReJSON-RL"];

/// Identifies a stored value, and describes it well enough for commands such as TYPE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reference([u8; REFERENCE_BYTES]);

impl Reference {
    /// Describes `value`, which takes `memory` bytes, and was stored as `length` bytes of this RDB type.
    pub fn new(id: u64, length: u32, rdb_type: u8, value: ValueRef, memory: usize) -> Self {
        let mut bytes = [0; REFERENCE_BYTES];
        bytes[..5].copy_from_slice(&id.to_le_bytes()[..5]);
        bytes[5..9].copy_from_slice(&length.to_le_bytes());
        let shift = memory.max(16).ilog2() - 3;
        let class = 8 * (shift as usize + 2) + memory.div_ceil(1 << shift);
        bytes[9..].copy_from_slice(&[rdb_type, class.min(255) as u8, Self::flags_of(value)]);
        if value.has_parts() {
            bytes[5..7].copy_from_slice(&pack_size(length.into()).to_le_bytes());
            bytes[7..9].copy_from_slice(&pack_size(u64::from(length) + value.part_bytes()).to_le_bytes());
            bytes[11] |= PARTS;
        }
        Reference(bytes).noted()
    }

    /// The length to which a stored root of `length` bytes must be padded.
    pub fn padded_length(length: usize) -> usize {
        unpack_size(pack_size(length as u64)) as usize
    }

    /// Whether the value is the root of a collection in parts. Its stored bytes then are not valid RDB.
    #[inline]
    pub fn has_parts(self) -> bool {
        super::IS_BUILT && self.has(PARTS)
    }

    /// The space that the value takes in the store, including any parts.
    pub fn weight(self) -> u64 {
        if self.has_parts() {
            return unpack_size(u16::from_le_bytes([self.0[7], self.0[8]]));
        }
        self.length().into()
    }

    /// The flags for the type and the encoding of a value.
    pub fn flags_of(value: ValueRef) -> u8 {
        let kind = TYPE_NAMES.iter().position(|&name| name == value.type_name()).unwrap_or(0) as u8;
        let is_compact = matches!(value.encoding(), "listpack" | "listpackex" | "intset" | "embstr");
        kind | if is_compact { COMPACT } else { 0 }
    }

    /// Describes how to decode a value that is not stored on its own.
    pub fn describing(id: u64, rdb_type: u8, flags: u8) -> Self {
        let [a, b, c, d, e, ..] = id.to_le_bytes();
        Reference([a, b, c, d, e, 0, 0, 0, 0, rdb_type, 0, flags])
    }

    /// Refers to a page or a directory, which is deleted like a value.
    pub fn to_blob(blob: crate::keyspace::Blob) -> Self {
        let mut reference = Self::describing(blob.id, 0, 0);
        reference.0[5..9].copy_from_slice(&blob.length.to_le_bytes());
        reference
    }

    /// Reads the result of [`Reference::encode`].
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let reference = Reference(bytes.try_into().ok()?);
        let is_valid = reference.0[11] & TYPE <= Type::Json as u8 && reference.encode() == reference.0;
        is_valid.then(|| reference.noted())
    }

    /// Makes writes leave room for loading the value.
    fn noted(self) -> Self {
        crate::memory::note_stored(self.memory_to_read());
        self
    }

    /// The memory for loading the value. A string also needs room for its reply.
    pub fn memory_to_read(self) -> usize {
        self.memory().saturating_mul(if self.is(Type::String) { 2 } else { 1 })
    }

    /// The bytes for a snapshot or the log.
    pub fn encode(mut self) -> [u8; REFERENCE_BYTES] {
        self.set(REUSED | FRESH, false);
        self.0
    }

    /// The value's ID in the store.
    pub fn id(self) -> u64 {
        let [a, b, c, d, e, ..] = self.0;
        u64::from_le_bytes([a, b, c, d, e, 0, 0, 0])
    }

    /// The same reference with an ID that no value has.
    pub(super) fn dangling(mut self) -> Self {
        self.0[..5].fill(0);
        self
    }

    /// The value's length in the store.
    pub fn length(self) -> u32 {
        let [_, _, _, _, _, a, b, c, d, ..] = self.0;
        if self.has_parts() {
            return unpack_size(u16::from_le_bytes([a, b])) as u32;
        }
        u32::from_le_bytes([a, b, c, d])
    }

    /// The RDB type of the stored bytes.
    pub fn rdb_type(self) -> u8 {
        self.0[9]
    }

    /// The memory that the value took, rounded up by at most an eighth.
    pub fn memory(self) -> usize {
        let class = self.0[10];
        usize::try_from((8 + u64::from(class % 8)) << (class / 8) >> 3).unwrap_or(usize::MAX)
    }

    /// A lower bound on the real size of values whose [`Reference::memory`], which is rounded up, totals `bytes`.
    pub fn min_memory(bytes: usize) -> usize {
        bytes / 9 * 8
    }

    /// The name that TYPE reports.
    pub fn type_name(self) -> &'static str {
        TYPE_NAMES[usize::from(self.0[11] & TYPE)]
    }

    pub(in crate::keyspace) fn is(self, kind: Type) -> bool {
        self.0[11] & TYPE == kind as u8
    }

    /// Whether the value had a compact encoding.
    pub fn is_compact(self) -> bool {
        self.has(COMPACT)
    }

    /// Whether only a sweep may delete the value. That is so for a root, because a running sweep may have yet to read it.
    pub(in crate::keyspace) fn is_read_by_log(self) -> bool {
        self.has(READ_BY_LOG) || self.has_parts()
    }

    pub(super) fn set_read_by_log(&mut self) {
        self.set(READ_BY_LOG, true);
    }

    pub(super) fn has(self, flag: u8) -> bool {
        self.0[11] & flag != 0
    }

    pub(super) fn set(&mut self, flags: u8, is_set: bool) {
        self.0[11] = self.0[11] & !flags | if is_set { flags } else { 0 };
    }
}
