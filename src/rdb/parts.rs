//! Encodes single values for backups, exports and MIGRATE: as a whole DUMP payload, or in parts of bounded size. The
//! buffer is reserved before each step, so that running out of memory is an error and does not abort the engine.
//!
//! The LZF compressor's hash table is freed after each call. It would count towards `maxmemory`, so a full cache would
//! evict keys for it.

use super::stored::StoredBytes;
use super::{FOOTER, Progress, StoredError, UNIT, Writer, seal, version_for};
use crate::keyspace::{Entry, Keyspace, Part, PartEncoder, STORES_VALUES, ValueRef, note_unreadable};
use crate::memory::{certainly_fits, leaving, reserve_urgently};
use crate::resp::MAX_QUOTED_BYTES;

/// Elements from which the size of a large set is estimated.
const SAMPLES: usize = 16;

/// The most by which a piece exceeds its limit.
const EXCESS: usize = UNIT + UNIT / 8;

/// Makes room for `limit` more bytes and the excess of a piece. A small piece may use the allocator's reserve, so that a
/// full database can still be exported.
pub(super) fn reserve_piece(out: &mut Vec<u8>, limit: usize) -> Option<()> {
    let more = limit + EXCESS;
    if out.capacity() - out.len() >= more || certainly_fits(2 * (out.len() + more)) {
        return Some(());
    }
    match out.len() + limit <= 2 * UNIT {
        true => reserve_urgently(out, more).then_some(()),
        false => leaving(more, || out.try_reserve_exact(more).ok()),
    }
}

/// An encoder of an entry's value without its type. The value must be the same at every call, and a stored root must have been
/// loaded. If the value cannot be read from the store, the encoder fails as it does without memory, and `StoredValues::take_failure` has the reason.
pub fn part_encoder(space: &Keyspace, entry: &Entry) -> PartEncoder {
    let is_stored = entry.reference().is_some();
    let disk = space.stored.disk().filter(|_| is_stored || entry.value().has_parts());
    let mut store = disk.map(|disk| (disk.clone(), entry.key()[..entry.key().len().min(MAX_QUOTED_BYTES)].to_vec()));
    let copied = entry.reference().filter(|reference| !reference.has_parts());
    if let Some((reference, (disk, key))) = copied.and_then(|reference| Some((reference, store.take()?))) {
        let mut source = StoredBytes::new(reference);
        return Box::new(move |_, limit| {
            let mut bytes = Vec::new();
            reserve_piece(&mut bytes, limit.min(source.left()))?;
            source.export(&disk, &key, limit, &mut bytes).then(|| Part { bytes, is_last: source.left() == 0 })
        });
    }
    let (mut progress, mut needs_table) = (Progress::default(), false);
    Box::new(move |value, limit| {
        // The type of a stored root is the one in its reference.
        let mut writer = Writer { keeps_active_times: STORES_VALUES && is_stored, ..Writer::new() };
        // A string whose compressed size has been stated cannot continue without compression.
        (!needs_table || writer.compressor.require_table()).then_some(())?;
        reserve_piece(writer.buffer(), limit)?;
        let is_last = match writer.value_piece(value, &mut progress, limit) {
            Ok(is_last) => is_last,
            // The progress includes these bytes. The next call meets the error again.
            Err(_) if !writer.bytes().is_empty() => false,
            Err(error) => {
                let (disk, key) = store.as_ref()?;
                note_unreadable(disk, key, &error.into());
                return None;
            }
        };
        needs_table = matches!(value, ValueRef::Str(_)) && writer.compressor.has_table();
        Some(Part { bytes: writer.into_bytes(), is_last })
    })
}

/// The RDB type of the bytes that [`part_encoder`] produces, and the oldest version that has it.
pub fn type_and_version(entry: &Entry) -> (u8, u16) {
    let mut writer = Writer::new();
    writer.kind(entry.exported());
    (writer.bytes()[0], version_for(writer.bytes()[0]))
}

/// About the larger of a value's size in memory and its uncompressed encoding, including any parts.
pub fn estimated_size(entry: &Entry) -> usize {
    match entry.value() {
        #[cfg(feature = "json")]
        ValueRef::Json(document) => entry.footprint(SAMPLES).max(document.size().text),
        // A reply has it as a signed number.
        value if value.has_parts() => {
            (entry.footprint(SAMPLES) as u64 + value.part_bytes()).min(isize::MAX as u64) as usize
        }
        _ => entry.footprint(SAMPLES),
    }
}

/// The DUMP payload of a value, unless it has more than about `limit` bytes or does not fit in memory. It is also `None`
/// if a part cannot be read, which [`part_encoder`] then reports.
pub fn try_dump(value: ValueRef, limit: usize) -> Option<Vec<u8>> {
    dump_within(value, limit).ok()
}

/// The same with the reason. A payload above the limit counts as a lack of memory.
pub fn dump_within(value: ValueRef, limit: usize) -> Result<Vec<u8>, StoredError> {
    let (mut writer, mut progress) = (Writer::new(), Progress::default());
    writer.kind(value);
    loop {
        // The buffer grows by half, so that copying takes linear time.
        let length = writer.bytes().len();
        let left = limit.checked_sub(length).filter(|&left| left > 0).ok_or(StoredError::NoMemory(length))?;
        let more = (length / 2).max(UNIT).min(left);
        reserve_piece(writer.buffer(), more + FOOTER).ok_or(StoredError::NoMemory(length + more))?;
        if writer.value_piece(value, &mut progress, length + more)? {
            let mut payload = writer.into_bytes();
            seal(&mut payload);
            return Ok(payload);
        }
    }
}
