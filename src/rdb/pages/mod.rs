//! Reads and writes the pages in which `maxstorage` keeps small keys. `keyspace::pages` has the design.
//!
//! The pages of a segment divide its keys by their order, and one directory lists them. Both are stored like values:
//!
//! ```text
//! contents | XXH3 of the contents, XOR the ID, u64 LE
//! ```
//!
//! A lookup checks a whole page for one key, and CRC64 would take a third of its time.

mod directory;
mod export;
mod load;
mod merge;
mod record;
mod salvage;
mod walk;

pub(super) use export::CutPages;
pub use load::{Victim, load_due, load_key, load_slots, load_victims, load_where};
pub use merge::{MAX_NAME_BYTES, compact, merge, release_dead_pages};
pub use record::restore_payload;
pub use salvage::discard_corrupt;
pub use walk::{
    count_in_slots, list_paged, random_key, scan, visit_all, visit_slot, visit_while, walk, walk_within, with_value,
};

use super::StoredError;
use crate::bytes::append_zeros;
use crate::bytes::xxh3::xxh3;
use crate::keyspace::{Blob, BlobKind, Keyspace};
use crate::memory::{copy_sparing, room_for};
use crate::resp::Fault;

const CHECKSUM: usize = 8;

type Outcome<T> = Result<T, StoredError>;

/// The two kinds of stored objects. The last one of each is cached, because a lookup is often repeated at once.
fn checksum(id: u64, contents: &[u8]) -> [u8; CHECKSUM] {
    (xxh3(contents) ^ id).to_le_bytes()
}

fn read(space: &Keyspace, blob: Blob, kind: BlobKind) -> Outcome<Vec<u8>> {
    let no_memory = || StoredError::NoMemory(2 * blob.length as usize);
    let contents = space.cached_blob(blob, kind, || {
        let mut bytes = room_for(blob.length as usize).ok_or_else(no_memory)?;
        let disk = space.stored.disk().ok_or(StoredError::Corrupt)?;
        append_zeros(&mut bytes, blob.length as usize);
        let is_read = disk.store.read(blob.id, 0, &mut bytes).map_err(StoredError::Store)?;
        if !is_read || bytes.split_last_chunk().is_none_or(|(contents, sum)| *sum != checksum(blob.id, contents)) {
            return Err(StoredError::Corrupt);
        }
        bytes.truncate(bytes.len() - CHECKSUM);
        Ok(bytes)
    })?;
    copy_sparing(&contents).ok_or_else(no_memory)
}

fn write(space: &Keyspace, id: u64, contents: &[u8]) -> Outcome<Blob> {
    let store = &space.stored.disk().ok_or(StoredError::Corrupt)?.store;
    store.write(id, contents, false).map_err(StoredError::Store)?;
    store.write(id, &checksum(id, contents), true).map_err(StoredError::Store)?;
    Ok(Blob { id, length: (contents.len() + CHECKSUM) as u32 })
}

/// The message for a page or directory that could not be read.
pub fn describe(error: &StoredError) -> String {
    let advice =
        if matches!(error, StoredError::Corrupt) { ". To discard it, open with recover: \"salvage\"" } else { "" };
    format!("cannot read a page of stored keys: {}{advice}", error.reason())
}

/// The reply for that. A handler that lacked memory is tried again.
pub fn to_fault(error: StoredError) -> Fault {
    let StoredError::NoMemory(bytes) = error else { return Fault::made(format!("IOERR {}", describe(&error))) };
    crate::memory::note_shortage(crate::memory::Need::default().piece(bytes).clone(), 0);
    Fault::NO_MEMORY
}
