//! Loading on demand: keys stay in the store until a command needs them, so that a large database opens quickly. They
//! are loaded one chunk at a time. A chunk is the stored snapshot of a range of segments, which have 16 hash slots
//! each.
//!
//! Opening reads only the manifest and the log. The effects (commands) in the log are not run, but filed by segment in
//! the [`Journal`]. Loading a chunk then has three steps:
//!
//! ```text
//! chunk      its keys, as of the snapshot that wrote it
//! patch      its effects from then until the last snapshot, in one range of the snapshot's patch object
//! journal    its effects since the last snapshot
//! ```
//!
//! Frequent checkpoints keep the log short. A checkpoint is a snapshot that moves the journal into the patches, and
//! rewrites only a few chunks: those with the longest patches, and those with a pinned segment. An effect pins the
//! segments that it writes if it cannot be filed under one segment, as with RENAME. Opening runs such an effect at once.
//!
//! Each unit of the log has [`Note`]s that keep the chunks' summaries current. Key counts, memory use and the next
//! expiration are therefore known without loading anything.

mod checkpoint;
mod journal;
mod note;
mod patches;
mod value_reads;

use super::manifest::{Chunk, Manifest};
use crate::keyspace::{Entry, Keyspace, SEGMENTS, Summary, position_of};
use std::ops::Range;

pub(super) use checkpoint::Fate;
pub use journal::Journal;
pub use note::Note;
pub(super) use patches::{PatchWriter, Patches};

/// Synchronous read access to a store.
pub trait Reader {
    /// Fills `buffer` from an offset in an object. Returns the number of bytes read, which is less than the buffer's
    /// length only at the end of the object, or `None` if the object does not exist.
    fn read(&self, name: &str, offset: u64, buffer: &mut [u8]) -> Result<Option<usize>, String>;

    /// Sets aside this much of the memory limit, so that the unloaded keys will still fit.
    fn reserve(&self, _bytes: usize) {}
}

/// The state of a database that loads on demand.
pub struct OnDemand {
    /// Reads the store.
    pub reader: Box<dyn Reader>,
    /// The effects since the last snapshot.
    pub journal: Journal,
    /// The chunks of the stored manifest, with summaries that include the journal.
    pub(super) chunks: Vec<Chunk>,
    pub(super) patches: Patches,
    /// The target size of a chunk.
    pub(crate) chunk_size: usize,
    /// Opening loads everything if the keys take more memory than this.
    pub(super) max_deferred: u64,
    /// Set while opening reads the log: whether the current frame has notes.
    pub(super) indexing: Option<bool>,
    /// The memory that the unloaded keys will take. It is 0 only if all chunks are loaded.
    unloaded_size: usize,
    /// The position and the memory of the largest chunk, before the log was read.
    largest_chunk: (u32, u64),
    /// See [`OnDemand::loading_excess`].
    loading_excess: usize,
    /// The last snapshot was so large that the next one will probably rewrite every chunk that has changed.
    avoids_patches: bool,
    progress: checkpoint::Progress,
    value_reads: value_reads::ValueReads,
}

impl crate::memory::Relocate for OnDemand {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.journal.relocate(mover);
        self.progress.relocate(mover);
        self.value_reads.relocate(mover);
        mover.vector(&mut self.chunks);
        mover.string(&mut self.patches.name);
    }
}

/// Whether this build can load on demand. Every build can read the stores.
pub(super) const IS_BUILT: bool = cfg!(feature = "on-demand");

/// An optional [`OnDemand`]. In a build without the feature, the compiler sees that it is empty and removes its users.
#[derive(Default)]
pub(crate) struct MaybeOnDemand(pub Option<OnDemand>);

impl MaybeOnDemand {
    #[inline(always)]
    pub fn as_ref(&self) -> Option<&OnDemand> {
        if IS_BUILT { self.0.as_ref() } else { None }
    }

    #[inline(always)]
    pub fn as_mut(&mut self) -> Option<&mut OnDemand> {
        if IS_BUILT { self.0.as_mut() } else { None }
    }

    #[inline(always)]
    pub fn is_some(&self) -> bool {
        IS_BUILT && self.0.is_some()
    }
}

/// The positions of a chunk's segments that exist in a keyspace.
fn positions(chunk: &Chunk, space: &Keyspace) -> Range<usize> {
    chunk.from as usize..(chunk.to as usize).min(space.databases() * SEGMENTS)
}

/// Whether a chunk can stay unloaded. Before format 5, one could begin in an empty part of the previous database.
fn is_deferrable(chunk: &Chunk, space: &Keyspace) -> bool {
    let (from, to) = (chunk.from as usize, chunk.to as usize);
    let is_in_one_database = from < to && from / SEGMENTS == (to - 1) / SEGMENTS;
    chunk.bytes > 0 && chunk.summary.is_some() && is_in_one_database && from / SEGMENTS < space.databases()
}

impl OnDemand {
    /// Creates the state for an engine with this memory limit, before recovery begins.
    pub fn new(reader: Box<dyn Reader>, memory_limit: usize) -> Self {
        OnDemand {
            reader,
            journal: Journal::new(memory_limit),
            chunks: Vec::new(),
            patches: Patches::default(),
            chunk_size: super::writer::CHUNK,
            max_deferred: Self::max_partial_size(memory_limit) as u64,
            indexing: None,
            unloaded_size: 0,
            largest_chunk: (0, 0),
            loading_excess: 0,
            avoids_patches: false,
            progress: Default::default(),
            value_reads: Default::default(),
        }
    }

    /// A database above this size is loaded completely, because estimates are not good enough near the memory limit.
    pub fn max_partial_size(memory_limit: usize) -> usize {
        // The engine, its reserve and the buffers for a chunk take the same memory at any limit.
        (memory_limit / 8 * 5).min(memory_limit.saturating_sub(3 << 19))
    }

    /// Takes the manifest during recovery. Returns true if its chunks stay unloaded, and false if all must be read.
    pub(super) fn defer(&mut self, manifest: &Manifest, space: &mut Keyspace) -> bool {
        (self.chunks, self.patches) = (manifest.chunks.clone(), Patches::of(manifest));
        self.avoids_patches = self.is_nearly_too_large();
        let stored = || self.chunks.iter().filter(|chunk| chunk.bytes > 0);
        let size = stored().filter_map(|chunk| chunk.summary).fold(0, |sum, one| one.loaded_size().saturating_add(sum));
        let is_possible = stored().all(|chunk| is_deferrable(chunk, space));
        self.progress.is_slow_to_open = !is_possible;
        if !is_possible || size > self.max_deferred || size == 0 && stored().next().is_none() {
            return false;
        }
        let sizes = stored().map(|chunk| (chunk.from, chunk.summary.unwrap_or_default().loaded_size()));
        self.largest_chunk = sizes.max_by_key(|&(_, size)| size).unwrap_or_default();
        stored().for_each(|chunk| space.unload(positions(chunk, space)));
        self.update_totals(space);
        true
    }

    /// While opening reads the log: whether the current frame's effects may be filed instead of run.
    pub fn indexing(&self) -> Option<bool> {
        self.indexing
    }

    /// An estimate of the memory that the unloaded keys will take. It is 0 only if all chunks are loaded.
    #[inline]
    pub fn unloaded_size(&self) -> usize {
        self.unloaded_size
    }

    /// An estimate of the memory that loading takes temporarily beyond [`OnDemand::unloaded_size`]. A chunk is loaded as it
    /// was stored, and only then are later deletions applied.
    pub fn loading_excess(&self) -> usize {
        self.loading_excess
    }

    /// The index of the chunk that covers a segment.
    pub fn chunk_at(&self, position: usize) -> Option<usize> {
        let index = self.chunks.partition_point(|chunk| chunk.to as usize <= position);
        (index < self.chunks.len()).then_some(index)
    }

    /// Whether the chunk with this index is still in the store.
    pub fn is_unloaded(&self, index: usize, space: &Keyspace) -> bool {
        space.tracker.is_unloaded(self.chunks[index].from as usize)
    }

    /// The keys of a loaded chunk.
    pub fn entries<'a>(&self, index: usize, space: &'a Keyspace) -> impl Iterator<Item = &'a Entry> + use<'a> {
        positions(&self.chunks[index], space).flat_map(|at| space.database(at / SEGMENTS).segment(at % SEGMENTS))
    }

    /// The index and the summary of each unloaded chunk.
    pub fn unloaded<'a>(&'a self, space: &'a Keyspace) -> impl Iterator<Item = (usize, Summary)> + 'a {
        let chunks = self.chunks.iter().enumerate().filter(|(_, chunk)| space.tracker.is_unloaded(chunk.from as usize));
        chunks.map(|(index, chunk)| (index, chunk.summary.unwrap_or_default()))
    }

    /// The unloaded chunk with the most keys for each of its segments.
    pub fn densest_unloaded(&self, space: &Keyspace) -> Option<usize> {
        let density =
            |&(index, summary): &(usize, Summary)| summary.keys / positions(&self.chunks[index], space).len() as u64;
        self.unloaded(space).max_by_key(density).map(|(index, _)| index)
    }

    /// Tells the keyspace and the host how much is still unloaded.
    pub fn update_totals(&mut self, space: &mut Keyspace) {
        let (mut totals, mut size) = (vec![Summary::default(); space.databases()], 0u64);
        let mut excess = 0;
        for (index, summary) in self.unloaded(space) {
            let Chunk { from, bytes, .. } = self.chunks[index];
            let stored = if from == self.largest_chunk.0 { self.largest_chunk.1.max(bytes) } else { bytes };
            excess = excess.max(stored.saturating_sub(summary.loaded_size()));
            totals[from as usize / SEGMENTS].add(&summary);
            size = size.saturating_add(summary.loaded_size().max(1));
        }
        totals.into_iter().enumerate().for_each(|(db, totals)| space.set_unloaded_totals(db, totals));
        self.unloaded_size = size.min(usize::MAX as u64 / 2) as usize;
        self.loading_excess = usize::try_from(excess).unwrap_or(usize::MAX);
        self.reader.reserve(self.unloaded_size);
    }

    /// Takes a note that is being written to the log, or read from it.
    pub fn apply_note(&mut self, note: &Note, time: i64, db: usize, space: &mut Keyspace) {
        self.progress.count_note(note);
        if let Note::Used { key, .. } = *note {
            let (position, payload) = (position_of(db, key), note.encode());
            // History is not worth a pinned segment, so it is dropped if the journal is full.
            if self.journal.reserve(payload.len(), 1) {
                self.journal.push(position, time, &[b"", &payload]);
            }
            if !space.tracker.is_unloaded(position) {
                note.restore(db, space);
            }
        }
        note.update(&mut self.chunks);
    }

    /// Notes for the loaded chunks whose summaries still report an expiration that has been dealt with. Without them,
    /// the next open would load those chunks again.
    pub fn outdated_expiries(&self, space: &Keyspace) -> Vec<Note<'static>> {
        let is_due = |at: Option<i64>| at.is_some_and(|at| at <= space.now());
        let mut notes = Vec::new();
        for chunk in &self.chunks {
            if is_due(chunk.summary.and_then(|summary| summary.next_expiry))
                && !space.tracker.is_unloaded(chunk.from as usize)
            {
                let at = space.next_expiry_in(positions(chunk, space));
                notes.extend((!is_due(at)).then_some(Note::NextExpiry { from: chunk.from, to: chunk.to, at }));
            }
        }
        notes
    }

    /// Forgets the store's contents, because the store has been emptied.
    pub(super) fn reset(&mut self, space: &mut Keyspace) {
        space.tracker.set_unloaded(space.tracker.all(), false);
        (self.chunks, self.patches, self.progress, self.avoids_patches) = Default::default();
        self.value_reads = Default::default();
        self.journal.drop_first(self.journal.len());
        self.update_totals(space);
    }
}
