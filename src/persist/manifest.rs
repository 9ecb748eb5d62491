//! The manifest: the stored object that lists the chunks of the current snapshot and says where its log begins. A chunk
//! holds the keys of a range of the keyspace's segments.
//!
//! Recovery reads the manifest first. A snapshot replaces it last, in one atomic write, and takes effect only then. A
//! manifest that exceeds the store's size limit is stored in parts, and the object named `manifest` refers to them.

use super::frame::{self, FrameError, Kind};
use crate::keyspace::{Ledger, Summary};
use crate::memory::{copy_sparing, reserve_urgently};
use serde::{Deserialize, Serialize};
use std::rc::Rc;

/// A manifest that names more parts of a patch object is invalid.
const MAX_PATCH_PARTS: u64 = 99_999;

/// The flag of a chunk that may hold data of format 6, which any chunk may.
const CHUNK_FLAG: u8 = 1;

/// The first byte of [`Manifest::largest_stored`], which no state of the eviction policy has.
const LARGEST_STORED: u8 = 0xFF;

/// Its size in a manifest: seven bytes and their length.
const LARGEST_STORED_BYTES: usize = 8;

/// A range of keyspace segments that is stored as one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Chunk {
    /// The number of the snapshot that wrote it, and its number within that snapshot.
    pub id: (u64, u32),
    /// The half-open range of segment positions. See [`crate::keyspace::Tracker`].
    pub from: u32,
    pub to: u32,
    /// Length in bytes; 0 for segments without keys, which have no object.
    pub bytes: u64,
    /// The number of objects that it is split into.
    pub parts: u32,
    /// The totals of its keys, including its patch. All are in the database of its last segment. `None` for a chunk from
    /// before format 4. The summaries are stored after the manifest.
    #[serde(skip)]
    pub summary: Option<Summary>,
    /// The length of its range in the patch object.
    #[serde(skip)]
    pub patch: u64,
}

impl Chunk {
    pub(super) fn name(&self) -> String {
        chunk_name(self.id)
    }

    /// Adds the names of its objects to `to`.
    pub(super) fn names(&self, to: &mut Vec<String>) {
        names(self.name(), if self.bytes == 0 { 0 } else { self.parts }, to);
    }
}

pub(super) fn chunk_name((snapshot, number): (u64, u32)) -> String {
    format!("{}{snapshot:012}.{number:05}", super::CHUNKS)
}

pub(super) fn part_name(name: &str, part: u32) -> String {
    format!("{name}.{part:05}")
}

/// Adds the names of the objects that `name` is split into. A single part has no suffix.
pub(super) fn names(name: String, parts: u32, to: &mut Vec<String>) {
    match parts {
        1 => to.push(name),
        _ => part_names(&name, parts, to),
    }
}

/// Adds the names of the parts of `name`, each with a suffix.
pub(super) fn part_names(name: &str, parts: u32, to: &mut Vec<String>) {
    for part in 0..parts {
        to.push(part_name(name, part));
    }
}

/// The description of one snapshot. Fields that serde skips were added in later formats, and are stored after the
/// others.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Manifest {
    /// The snapshot's number, or 0 in a store without data.
    pub snapshot: u64,
    /// The moment that it shows, in milliseconds since 1970.
    pub at: i64,
    /// Number of the last effect that is in the snapshot.
    pub sequence: u64,
    /// Whether a log follows it, and that log's epoch.
    pub log: bool,
    pub epoch: u64,
    /// The number of the first log segment after the snapshot.
    pub log_from: u64,
    /// The chunks, which together cover all segments, in order.
    pub chunks: Vec<Chunk>,
    /// In a shared store: replaced chunks, which stay for some minutes for readers that still see an older manifest.
    pub leaving: Vec<Chunk>,
    /// Bytes that the engine used when the snapshot began. Formats before 4 do not record it.
    #[serde(skip)]
    pub memory: Option<u64>,
    /// The length of a part of the patch object.
    #[serde(skip)]
    pub patch_part: u32,
    /// The source code of the function libraries.
    #[serde(skip)]
    pub libraries: Vec<Rc<[u8]>>,
    /// The replication ID and offset, unless a log follows. It is stored like a library that starts with a zero byte.
    #[serde(skip)]
    pub position: Option<Vec<u8>>,
    /// The state of the eviction policy, only while the manifest is written or read. It is stored before the position, and
    /// starts with two zero bytes.
    #[serde(skip)]
    pub policy: Vec<u8>,
    /// The memory for reading the largest stored value, whose key may stay in an unloaded chunk. It is stored like a state of
    /// the policy, ahead of that and with [`LARGEST_STORED`] as its version.
    #[serde(skip)]
    pub largest_stored: u32,
    /// The totals of the stored values, if the snapshot may refer to any.
    #[serde(skip)]
    pub ledger: Option<Ledger>,
    /// The encoded page tables, only while the manifest is written or read. `None` if there was no memory for them.
    #[serde(skip)]
    pub page_tables: Option<Vec<u8>>,
}

/// The contents of the object named `manifest`.
#[derive(Serialize, Deserialize)]
#[allow(clippy::large_enum_variant, reason = "one value exists at a time, on the stack")]
enum Root {
    Whole(Manifest),
    /// The manifest is too large for one object, so its `Whole` frame is stored in this many parts.
    Elsewhere {
        snapshot: u64,
        parts: u32,
    },
}

/// The result of reading the object named `manifest`.
#[allow(clippy::large_enum_variant, reason = "one value exists at a time, on the stack")]
pub(super) enum Found {
    Manifest(Manifest),
    /// The names of the parts to read instead.
    Parts(Vec<String>),
}

impl Manifest {
    /// Bytes of all chunks.
    pub(super) fn bytes(&self) -> u64 {
        self.chunks.iter().map(|chunk| chunk.bytes).sum()
    }

    /// Bytes of memory that the snapshot's keys take, as far as it is recorded.
    pub(super) fn data_memory(&self) -> u64 {
        self.chunks.iter().filter_map(|chunk| chunk.summary).fold(0, |sum, summary| summary.memory.saturating_add(sum))
    }

    pub(super) fn has_pages(&self) -> bool {
        crate::keyspace::STORES_VALUES && self.ledger.is_some_and(|ledger| ledger.has_pages)
    }

    /// A copy of the fields that serde writes.
    fn root(&self) -> Root {
        let Manifest { snapshot, at, sequence, log, epoch, log_from, .. } = *self;
        let chunks = self.chunks.clone();
        let leaving = self.leaving.clone();
        Root::Whole(Manifest { snapshot, at, sequence, log, epoch, log_from, chunks, leaving, ..Manifest::default() })
    }

    fn part_names(snapshot: u64, parts: u32) -> Vec<String> {
        let mut to = Vec::new();
        part_names(&format!("{}{snapshot:012}.manifest", super::CHUNKS), parts, &mut to);
        to
    }

    /// The objects to write, the manifest's own last. Returns `None` if there is no memory for the function libraries.
    pub(super) fn write(&self, limit: usize) -> Option<Vec<(String, Vec<u8>)>> {
        let framed = |root: &Root| {
            let mut out = Vec::new();
            let start = frame::begin(&mut out, Kind::Manifest);
            frame::put(&mut out, root);
            if let Root::Whole(_) = root {
                frame::put(&mut out, &self.memory);
                self.chunks.iter().for_each(|chunk| frame::put(&mut out, &chunk.summary));
                frame::put(&mut out, &self.patch_part);
                self.chunks.iter().for_each(|chunk| frame::put(&mut out, &chunk.patch));
                out.resize(out.len() + self.chunks.len(), CHUNK_FLAG);
                frame::put_ledger(&mut out, start, self.ledger);
                if self.has_pages() {
                    let tables = self.page_tables.as_ref()?;
                    reserve_urgently(&mut out, tables.len() + size_of::<u64>()).then_some(())?;
                    frame::put_bytes(&mut out, tables);
                }
                let texts = self.libraries.iter().map(|code| code.len()).chain(self.position.as_ref().map(Vec::len));
                let policy_bytes = if self.policy.is_empty() { 0 } else { self.policy.len() + size_of::<u64>() };
                // Anything beyond the reserved size would double the buffer, with its page tables, and without a check.
                let hint_bytes = policy_bytes + if self.largest_stored > 0 { LARGEST_STORED_BYTES } else { 0 };
                reserve_urgently(&mut out, texts.fold(hint_bytes, |sum, length| sum + length + size_of::<u64>()))
                    .then_some(())?;
                self.libraries.iter().for_each(|code| frame::put_bytes(&mut out, code));
                if crate::keyspace::STORES_VALUES && self.largest_stored > 0 {
                    let [a, b, c, d] = self.largest_stored.to_le_bytes();
                    frame::put_bytes(&mut out, &[0, 0, LARGEST_STORED, a, b, c, d]);
                }
                if !self.policy.is_empty() {
                    frame::put_bytes(&mut out, &[b"\0\0", &self.policy[..]].concat());
                }
                self.position.iter().for_each(|position| frame::put_bytes(&mut out, &[b"\0", &position[..]].concat()));
            }
            frame::seal(&mut out, start);
            Some(out)
        };
        let whole = framed(&self.root())?;
        if whole.len() <= limit {
            return Some(vec![(super::MANIFEST.into(), whole)]);
        }
        let parts = whole.len().div_ceil(limit) as u32;
        let mut objects = Vec::new();
        for (name, piece) in Self::part_names(self.snapshot, parts).into_iter().zip(whole.chunks(limit)) {
            objects.push((name, copy_sparing(piece)?));
        }
        objects.push((super::MANIFEST.into(), framed(&Root::Elsewhere { snapshot: self.snapshot, parts })?));
        Some(objects)
    }

    /// Decodes the object named `manifest`, or its concatenated parts.
    pub(super) fn read(bytes: &[u8]) -> Result<Found, FrameError> {
        let (version, mut body) = frame::read(bytes, Kind::Manifest)?;
        let mut root = frame::take(&mut body);
        if let (Some(Root::Whole(manifest)), super::VERSION..) = (&mut root, version) {
            manifest.memory = frame::take(&mut body).ok_or(FrameError::Corrupt)?;
            for chunk in &mut manifest.chunks {
                chunk.summary = frame::take(&mut body).ok_or(FrameError::Corrupt)?;
            }
            if version >= super::ON_DEMAND_VERSION {
                manifest.patch_part = frame::take(&mut body).ok_or(FrameError::Corrupt)?;
                let mut total = 0u64;
                for chunk in &mut manifest.chunks {
                    chunk.patch = frame::take(&mut body).ok_or(FrameError::Corrupt)?;
                    total = total.saturating_add(chunk.patch);
                }
                if total > 0
                    && total.checked_div(manifest.patch_part.into()).is_none_or(|parts| parts > MAX_PATCH_PARTS)
                {
                    return Err(FrameError::Corrupt);
                }
            }
            if version >= super::EXTENDED_VERSION {
                // Skips each chunk's flag.
                body = body.get(manifest.chunks.len()..).ok_or(FrameError::Corrupt)?;
            }
            manifest.ledger = frame::take_ledger(&mut body, version).ok_or(FrameError::Corrupt)?;
            if manifest.has_pages() {
                manifest.page_tables = copy_sparing(frame::take(&mut body).ok_or(FrameError::Corrupt)?);
            }
        }
        let (mut libraries, mut position, mut policy) = (Vec::new(), None, Vec::new());
        let mut largest_stored = 0;
        while !body.is_empty() {
            let text: &[u8] = frame::take(&mut body).ok_or(FrameError::Corrupt)?;
            match text.strip_prefix(b"\0") {
                // Up to 0.4.0, an empty position follows each hint.
                Some([]) => {}
                Some(&[0, LARGEST_STORED, a, b, c, d]) => largest_stored = u32::from_le_bytes([a, b, c, d]),
                Some([0, state @ ..]) => policy = state.to_vec(),
                Some(place) => position = Some(place.to_vec()),
                None => libraries.push(text.into()),
            }
        }
        match root {
            Some(Root::Whole(manifest)) => {
                Ok(Found::Manifest(Manifest { libraries, position, policy, largest_stored, ..manifest }))
            }
            Some(Root::Elsewhere { snapshot, parts }) => Ok(Found::Parts(Self::part_names(snapshot, parts))),
            None => Err(FrameError::Corrupt),
        }
    }
}

impl crate::memory::Relocate for Manifest {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.chunks);
        mover.vector(&mut self.leaving);
        mover.vector(&mut self.libraries);
        mover.vector(&mut self.policy);
        self.page_tables.iter_mut().for_each(|tables| mover.vector(tables));
        self.position.iter_mut().for_each(|position| mover.vector(position));
    }
}
