//! The records of a page, each of which holds one key. A page is its records in ascending order.
//!
//! ```text
//! record:  length u16 | length of the key u16 | order u32 | deadline i64 | form u8 | key | value        little-endian
//! value:   form 0, 1   the bytes of a string, without or with a buffer of its own
//!          form 2      an integer, i64
//!          form 3      the `Reference` to a stored value
//!          form 4      RDB type u8 | flags as in a `Reference` u8 | the value as in RDB
//!          form 5      the same for a hash with field TTLs | the earliest of those, i64
//! ```

use super::Outcome;
use crate::keyspace::{Entry, Keyspace, Reference, Str, StrRef, Traits, Value, ValueRef};
use crate::memory::{UNCHECKED, can_allocate_block};
use crate::rdb::stored::{original_limits, reference_payload, restore_encoding};
use crate::rdb::{Kind, Reader, StoredError, Writer, crc64, seal};

const HEADER: usize = 17;

const FIXED: u8 = 0;
const GROWING: u8 = 1;
const INTEGER: u8 = 2;
const REFERENCE: u8 = 3;
const ENCODED: u8 = 4;
const TIMED: u8 = 5;

/// A record whose lengths have been checked.
#[derive(Clone, Copy)]
pub(super) struct Record<'a> {
    header: &'a [u8; HEADER],
    pub bytes: &'a [u8],
}

/// A writer for values that are read back by this engine. They are too small to be worth a compressor's table.
fn plain_writer(out: Vec<u8>) -> Writer {
    Writer { keeps_active_times: true, is_uncompressed: true, ..Writer::continuing(out) }
}

/// The payload with which the log restores a key that was paged.
pub fn restore_payload(entry: &Entry) -> Vec<u8> {
    if let Some(reference) = entry.reference() {
        return reference_payload(reference);
    }
    let mut writer = plain_writer(Vec::new());
    writer.kind(entry.value());
    writer.value(entry.value());
    let mut payload = writer.into_bytes();
    seal(&mut payload);
    payload
}

/// Appends the value of an entry, and returns its form.
fn encode_value(entry: &Entry, out: &mut Vec<u8>) -> u8 {
    let value = entry.exported();
    let (form, bytes): (u8, &[u8]) = match value {
        ValueRef::Stored(reference) => (REFERENCE, &reference.encode()),
        ValueRef::Str(StrRef::Int(number)) => (INTEGER, &number.to_le_bytes()),
        ValueRef::Str(StrRef::Bytes(bytes)) => (if entry.buffer().is_some() { GROWING } else { FIXED }, bytes),
        _ => {
            let mut writer = plain_writer(std::mem::take(out));
            writer.kind(value);
            writer.byte(Reference::flags_of(value));
            writer.value(value);
            *out = writer.into_bytes();
            if !value.is_timed() {
                return ENCODED;
            }
            (TIMED, &value.soonest().to_le_bytes())
        }
    };
    out.extend_from_slice(bytes);
    form
}

impl<'a> Record<'a> {
    /// Encodes an entry in `out`. Returns `None` if it is too long for a record.
    pub(super) fn encode(entry: &Entry, order: u32, out: &'a mut Vec<u8>) -> Option<Self> {
        out.clear();
        out.extend_from_slice(&[0; HEADER]);
        out.extend_from_slice(entry.key());
        out[HEADER - 1] = encode_value(entry, out);
        let length = u16::try_from(out.len()).ok()?;
        out[..2].copy_from_slice(&length.to_le_bytes());
        out[2..4].copy_from_slice(&(entry.key().len() as u16).to_le_bytes());
        out[4..8].copy_from_slice(&order.to_le_bytes());
        out[8..16].copy_from_slice(&entry.deadline().to_le_bytes());
        Self::take(&mut &out[..])
    }

    /// Reads a record off the front of `rest`.
    #[inline(always)]
    pub(super) fn take(rest: &mut &'a [u8]) -> Option<Self> {
        let header: &[u8; HEADER] = rest.first_chunk()?;
        let (bytes, after) = rest.split_at_checked(u16::from_le_bytes([header[0], header[1]]).into())?;
        let record = Record { header, bytes };
        *rest = after;
        (record.key_end() <= bytes.len()).then_some(record)
    }

    #[inline(always)]
    fn key_end(self) -> usize {
        HEADER + usize::from(u16::from_le_bytes([self.header[2], self.header[3]]))
    }

    fn form(self) -> u8 {
        self.header[HEADER - 1]
    }

    pub(super) fn key(self) -> &'a [u8] {
        &self.bytes[HEADER..self.key_end()]
    }

    #[inline(always)]
    pub(super) fn order(self) -> u32 {
        u32::from_le_bytes(self.header.as_chunks().0[1])
    }

    /// When the key expires, or `i64::MAX`.
    pub(super) fn deadline(self) -> i64 {
        i64::from_le_bytes(self.header.as_chunks().0[1])
    }

    /// When the key or the first of its fields expires.
    pub(super) fn next_expiry(self) -> i64 {
        let field = self.bytes.last_chunk().filter(|_| self.form() == TIMED);
        field.map_or(i64::MAX, |&bytes| i64::from_le_bytes(bytes)).min(self.deadline())
    }

    pub(super) fn reference(self) -> Option<Reference> {
        (self.form() == REFERENCE).then(|| Reference::decode(&self.bytes[self.key_end()..]))?
    }

    pub(super) fn traits(self) -> Traits {
        Traits { bytes: self.bytes.len() as u16, is_timed: self.form() == TIMED }
    }

    /// Decodes it as an entry that belongs to no database.
    pub(super) fn to_entry(self, space: &Keyspace, access: u32) -> Outcome<Entry> {
        // Entries and their hash tables are allocated without a check, and a command can load any number of them.
        if !can_allocate_block(UNCHECKED / 2) {
            return Err(StoredError::NoMemory(UNCHECKED));
        }
        let bytes = &self.bytes[self.key_end()..];
        let value = match self.form() {
            FIXED => Some(Value::Str(Str::Fixed(bytes.into()))),
            GROWING => Some(Value::Str(Str::Growing(bytes.into()))),
            INTEGER => bytes.try_into().ok().map(|bytes| Value::Str(Str::Int(i64::from_le_bytes(bytes)))),
            ENCODED | TIMED => Some(decode_value(space, bytes)?),
            _ => self.reference().map(Value::Stored),
        };
        Ok(Entry::detached(self.key(), value.ok_or(StoredError::Corrupt)?, self.deadline(), access))
    }
}

fn decode_value(space: &Keyspace, bytes: &[u8]) -> Outcome<Value> {
    let [rdb_type, flags, ref body @ ..] = *bytes else { return Err(StoredError::Corrupt) };
    // The same contents get the same ID, so that a cursor of ZSCAN stays valid when the key is loaded again.
    let shape = Reference::describing(crc64(0, body), rdb_type, flags);
    let mut reader = Reader::new(body);
    match reader.value(rdb_type, &original_limits(shape, &space.limits)) {
        Ok(value) if !value.view().is_extended_stream() => Ok(restore_encoding(value, shape)),
        Err(damage) if damage.kind == Kind::NoMemory => Err(StoredError::NoMemory(reader.needed())),
        _ => Err(StoredError::Corrupt),
    }
}
