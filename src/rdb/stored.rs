//! Encodes and decodes the values that `maxstorage` keeps in the store (see `keyspace::stored`).
//!
//! ```text
//! stored value:  the value as in RDB, without its type | CRC64 of those bytes, starting from the value's ID, u64 LE
//! ```
//!
//! An RDB file contains the same bytes, so exports and full synchronizations copy a value without decoding it. Strings are
//! not compressed, which lets them be written and read without a copy. The root of a collection in parts is the
//! exception: it refers to its parts, and zeros pad it to a length that its reference can hold.

use super::parts::reserve_piece;
use super::{Decoder, Input, Kind, Progress, Reader, UNIT, Writer, crc64, types};
use crate::bytes::append_zeros;
use crate::keyspace::{Disk, EncodingLimits, Entry, Keyspace, Reference, Str, StrRef, Value, ValueRef};
use crate::memory::room_for;
use crate::structures::Limits;
use crate::structures::parts::PartStore;
pub use crate::structures::parts::{StoredError, describe_unreadable};

const CHECKSUM: usize = 8;

/// The error if there is no memory to read stored values.
pub const VALUES_TOO_LARGE: &str =
    "OOM not enough memory to load the stored values of this command. Use fewer keys, or raise memoryLimit";

/// The payload with which the log restores a reference. Only a replay accepts it.
pub fn reference_payload(reference: Reference) -> Vec<u8> {
    let mut payload = [&[types::STORED][..], &reference.encode()].concat();
    super::seal_as(&mut payload, super::WRITTEN);
    payload
}

/// The reference in the body of such a payload.
pub fn restore_reference(body: &[u8]) -> Option<Reference> {
    Reference::decode(body.strip_prefix(&[types::STORED])?)
}

/// Writes an entry's value to the store under a new ID. After an error, the caller must delete that ID.
pub fn store_value(disk: &Disk, id: u64, entry: &Entry) -> Result<Reference, StoredError> {
    let (value, mut writer) = (entry.value(), Writer { keeps_active_times: true, keeps_parts: true, ..Writer::new() });
    writer.kind(value);
    let (rdb_type, mut sum, mut length) = (writer.take()[0], id, CHECKSUM);
    let mut write = |bytes: &[u8]| {
        (sum, length) = (crc64(sum, bytes), length + bytes.len());
        disk.store.write(id, bytes, false).map_err(StoredError::Store)
    };
    if let ValueRef::Str(StrRef::Bytes(bytes)) = value {
        writer.length(bytes.len() as u64);
        write(writer.bytes())?;
        write(bytes)?;
    } else {
        let (mut progress, mut is_done) = (Progress::default(), false);
        reserve_piece(writer.buffer(), UNIT / 2).ok_or(StoredError::NoMemory(2 * UNIT))?;
        while !is_done {
            is_done = writer.value_piece(value, &mut progress, UNIT / 2)?;
            write(writer.bytes())?;
            writer.buffer().clear();
        }
    }
    if value.has_parts() {
        let padding = vec![0; Reference::padded_length(length) - length];
        (sum, length) = (crc64(sum, &padding), length + padding.len());
        disk.store.write(id, &padding, false).map_err(StoredError::Store)?;
    }
    let length = u32::try_from(length).map_err(|_| StoredError::Store("the value exceeds 4 GB".into()))?;
    disk.store.write(id, &sum.to_le_bytes(), true).map_err(StoredError::Store)?;
    Ok(Reference::new(id, length, rdb_type, value, entry.value_bytes(64)))
}

/// Reads the bytes of a stored value in order, and checks them.
#[derive(Clone, Copy)]
pub struct StoredBytes {
    reference: Reference,
    offset: usize,
    sum: u64,
}

impl StoredBytes {
    /// Starts at the first byte.
    pub fn new(reference: Reference) -> Self {
        StoredBytes { reference, offset: 0, sum: reference.id() }
    }

    /// The bytes of the value that have not been read.
    pub fn left(&self) -> usize {
        (self.reference.length() as usize).saturating_sub(CHECKSUM) - self.offset
    }

    /// Appends up to `limit` bytes. The last ones are appended only if the checksum matches.
    pub fn append(&mut self, disk: &Disk, limit: usize, out: &mut Vec<u8>) -> Result<(), StoredError> {
        let (start, count) = (out.len(), self.left().min(limit));
        let end = start + count;
        append_zeros(out, count + if count == self.left() { CHECKSUM } else { 0 });
        let is_read = disk.store.read(self.reference.id(), self.offset as u64, &mut out[start..]);
        let sum = crc64(self.sum, &out[start..end]);
        let is_intact = is_read == Ok(true) && (out.len() == end || out[end..] == sum.to_le_bytes());
        out.truncate(if is_intact { end } else { start });
        is_read.map_err(StoredError::Store)?;
        is_intact.then(|| (self.offset, self.sum) = (self.offset + count, sum)).ok_or(StoredError::Corrupt)
    }

    /// Like [`StoredBytes::append`], for an export of the value of `key`. Returns false after recording an error in `disk`.
    pub(super) fn export(&mut self, disk: &Disk, key: &[u8], limit: usize, out: &mut Vec<u8>) -> bool {
        let result = self.append(disk, limit.max(1), out);
        result.map_err(|error| disk.failure.replace(Some(describe_unreadable(key, &error)))).is_ok()
    }
}

/// Decodes a stored value, one window at a time.
pub struct ValueLoader {
    bytes: StoredBytes,
    input: Input,
    decoder: Decoder,
}

impl ValueLoader {
    /// Prepares to load a value.
    pub fn new(reference: Reference, store: Option<&PartStore>) -> Self {
        let decoder = Decoder::new(reference.rdb_type(), &Reader::new(&[])).with_parts(store);
        ValueLoader { bytes: StoredBytes::new(reference), input: Input::default(), decoder }
    }

    /// Lends the incomplete value and its input, or takes them back, so that compaction can move them between two attempts.
    pub fn swap_buffers(&mut self, decoder: &mut Decoder, input: &mut Input) {
        std::mem::swap(&mut self.decoder, decoder);
        std::mem::swap(&mut self.input, input);
    }

    /// How many bytes have been decoded, to tell whether repeated attempts make progress.
    pub fn position(&self) -> usize {
        self.bytes.offset - self.input.bytes().len()
    }

    /// Loads the rest of the value. After [`StoredError::NoMemory`], it can be called again.
    pub fn resume(&mut self, disk: &Disk, limits: &EncodingLimits) -> Result<Value, StoredError> {
        if self.bytes.reference.rdb_type() == types::STRING {
            return self.string(disk);
        }
        let (limits, size) = (original_limits(self.bytes.reference, limits), self.bytes.left().min(UNIT) + CHECKSUM);
        let mut window = room_for(size).ok_or(StoredError::NoMemory(size))?;
        loop {
            while self.bytes.left() > 0 && (self.input.bytes().is_empty() || !self.input.is_ready()) {
                let mut next = self.bytes;
                window.clear();
                next.append(disk, UNIT, &mut window)?;
                self.input.push(&window).map_err(StoredError::NoMemory)?;
                self.bytes = next;
            }
            let mut reader = Reader::within(self.input.bytes(), 0);
            let result = self.decoder.resume(&mut reader, &limits);
            let (used, wanted, needed) = (reader.position(), reader.wanted(), reader.needed());
            let has_more = self.bytes.left() > 0;
            match result.map_err(|damage| damage.kind.clone()) {
                Ok(value) if has_more && self.bytes.reference.has_parts() => {
                    // The checksum follows the padding.
                    while self.bytes.left() > 0 {
                        window.clear();
                        self.bytes.append(disk, UNIT, &mut window)?;
                    }
                    return Ok(value);
                }
                Ok(value) if !has_more && value.view().type_name() == self.bytes.reference.type_name() => {
                    return Ok(restore_encoding(value, self.bytes.reference));
                }
                Err(Kind::Truncated) if has_more => {
                    let wanted = usize::try_from(wanted).unwrap_or(usize::MAX).max(self.input.bytes().len() + 1);
                    if wanted - self.input.bytes().len() > self.bytes.left() {
                        return Err(StoredError::Corrupt);
                    }
                    self.input.consume(used, wanted - used);
                }
                Err(Kind::NoMemory) => {
                    self.input.consume(used, 0);
                    return Err(StoredError::NoMemory(needed));
                }
                _ => return Err(StoredError::Corrupt),
            }
        }
    }

    fn string(&mut self, disk: &Disk) -> Result<Value, StoredError> {
        let size = self.bytes.left() + CHECKSUM;
        let mut bytes = room_for(size).ok_or(StoredError::NoMemory(size))?;
        self.bytes.append(disk, size, &mut bytes)?;
        let mut reader = Reader::new(&bytes);
        let is_whole = reader.length().is_ok_and(|length| length == reader.left() as u64);
        bytes.drain(..is_whole.then_some(reader.position()).ok_or(StoredError::Corrupt)?);
        Ok(Value::Str(if self.bytes.reference.is_compact() { Str::Fixed(bytes.into()) } else { Str::Growing(bytes) }))
    }
}

/// Reads a stored value in one go.
pub fn load_value(space: &Keyspace, reference: Reference) -> Result<Value, StoredError> {
    let disk = space.stored.disk().ok_or(StoredError::Corrupt)?;
    ValueLoader::new(reference, space.stored.part_store()).resume(disk, &space.limits)
}

/// Completes [`original_limits`], none of which excludes a listpack of one element.
pub(super) fn restore_encoding(mut value: Value, reference: Reference) -> Value {
    if let (Value::List(list), false) = (&mut value, reference.is_compact()) {
        list.expand();
    }
    value
}

/// The limits under which a value gets the encoding that it had, whatever its size and the current settings.
pub(super) fn original_limits(reference: Reference, current: &EncodingLimits) -> EncodingLimits {
    let (size, mut limits) = (if reference.is_compact() { usize::MAX >> 8 } else { 0 }, *current);
    limits.hash = Limits { entries: size, value: size, ..limits.hash };
    limits.set = Limits { entries: size, value: size, ..limits.set };
    // Loading renumbers the members, so the cursors of ZSCAN are valid only for this stored copy.
    let seed = crate::bytes::hash_bytes(limits.sorted_set.seed, &reference.id().to_le_bytes());
    limits.sorted_set = Limits { entries: size, value: size, seed };
    limits.intset = if reference.rdb_type() == types::SET_INTSET { size } else { 0 };
    limits.list = if reference.is_compact() { -5 } else { 1 };
    limits.lift_bulk();
    limits
}
