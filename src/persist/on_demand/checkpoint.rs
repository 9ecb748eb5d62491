//! Decides when a checkpoint is due, and which chunks (stored ranges of the keyspace) it rewrites.
//!
//! Opening reads the whole log, so a database that loads on demand keeps it short with checkpoints. A checkpoint is a
//! cheap snapshot: it keeps most chunks, and adds their logged commands to their patches, which are replayed when a
//! chunk is loaded. It rewrites a chunk if its patch has grown too long, or if it has a pinned segment: one with a
//! change that a patch cannot hold, such as a RENAME between segments.

use super::patches::{Carried, FRAME_OVERHEAD};
use super::{Journal, Note, OnDemand, PatchWriter, Patches, is_deferrable, positions};
use crate::keyspace::{Change, Keyspace, SEGMENTS};
use crate::memory::{Mover, Relocate};
use crate::persist::manifest::{Chunk, Manifest};
use crate::structures::order::sort_by;
use std::ops::Range;

/// The log's cost at which a checkpoint is due. It bounds the time that opening takes.
const MAX_LOG_COST: u64 = 320 << 10;

/// An effect's bytes beyond this many count for an eighth, because opening only copies them.
const PARSED_BYTES: usize = 256;

/// All patches together are kept below this fraction of the chunks' size. A larger share makes each checkpoint copy
/// more, and a smaller one makes it rewrite more chunks.
const PATCH_SHARE: u64 = 10;

/// A checkpoint waits until the log's length is this fraction of the pinned chunks' size, which bounds write amplification.
const PINNED_SHARE: u64 = 5;

/// If opening would load this many chunks, a checkpoint is made as soon as the database is idle.
const SLOW_OPEN_CHUNKS: usize = 6;

/// The same applies when deletions have freed this many bytes, which the store would otherwise keep.
const FREED_BYTES: i64 = 1 << 20;

/// Milliseconds without a write after which the database is idle. A Durable Object uses a timer for less than a second.
const IDLE_MS: i64 = 900;

/// The size of a part of the patch object.
const PATCH_PART: usize = 256 << 10;

/// What a snapshot does with a chunk of the previous one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::persist) enum Fate {
    /// It is kept, because its keys are not in memory.
    Unloaded,
    /// It is kept, unless it is small and merged with a neighbour.
    Kept,
    Rewritten,
}

/// What has happened since the last snapshot.
#[derive(Default)]
pub(super) struct Progress {
    /// The cost of reading the log, in bytes of small effects.
    log_cost: u64,
    /// The number and the size of the chunks with a pinned segment.
    pinned_chunks: usize,
    pinned_bytes: u64,
    /// The change in the keys' memory.
    growth: i64,
    /// When the last effect was written.
    written_at: i64,
    pub is_slow_to_open: bool,
    /// The effects of a pinned chunk read too many stored values.
    pub is_slow_to_load: bool,
    /// A snapshot was given up, and its pins are lost. The next one rewrites every loaded chunk that has changed.
    needs_rewrite: bool,
    running: Option<Running>,
}

/// The state when the running snapshot began, and the changes since.
struct Running {
    records: usize,
    log_cost: u64,
    growth: i64,
    /// For each database, the sum of the changes to each segment, in order of position.
    changes: Vec<Vec<Change>>,
}

impl Running {
    fn add(&mut self, change: &Change) {
        let db = change.position as usize / SEGMENTS;
        self.changes.resize_with(self.changes.len().max(db + 1), Vec::new);
        change.add_to(&mut self.changes[db]);
    }
}

impl Relocate for Progress {
    fn relocate(&mut self, mover: &mut Mover) {
        if let Some(Running { changes, .. }) = &mut self.running {
            changes.iter_mut().for_each(|changes| mover.vector(changes));
            mover.vector(changes);
        }
    }
}

impl Progress {
    pub(super) fn count_note(&mut self, note: &Note) {
        match note {
            Note::Changed(change) => {
                self.growth = self.growth.saturating_add(change.counts[2]);
                self.running.iter_mut().for_each(|running| running.add(change));
            }
            // If the running snapshot's summary is outdated too, it gets a note of its own later.
            Note::NextExpiry { .. } | Note::Policy(_) => {}
            Note::Used { key, .. } => return self.log_cost += key.len() as u64 + 24,
        }
        self.log_cost += 16;
    }
}

fn is_pinned(chunk: &Chunk, space: &Keyspace) -> bool {
    positions(chunk, space).any(|position| space.tracker.is_pinned(position))
}

impl OnDemand {
    /// Accounts for an effect whose arguments have `bytes` bytes.
    pub fn count_effect(&mut self, bytes: usize, time: i64) {
        self.progress.log_cost += (32 + bytes.min(PARSED_BYTES) + bytes.saturating_sub(PARSED_BYTES) / 8) as u64;
        self.progress.written_at = time;
    }

    /// Accounts for the deletion or exchange of a whole database.
    pub fn count_flush(&mut self, space: &mut Keyspace) {
        self.progress.is_slow_to_open |= self.stored_bytes() >= FREED_BYTES as u64;
        self.update_totals(space);
    }

    fn stored_bytes(&self) -> u64 {
        self.chunks.iter().map(|chunk| chunk.bytes).sum()
    }

    /// Whether opening may have to load all chunks at once. They must then have no patches, because a patch takes the
    /// memory that its keys once had, while the other chunks take what they have now.
    pub(super) fn is_nearly_too_large(&self) -> bool {
        let sizes = self.chunks.iter().filter_map(|chunk| chunk.summary).map(|summary| summary.loaded_size());
        sizes.fold(0, u64::saturating_add) > self.max_deferred / 16 * 15
    }

    /// Makes the next snapshot rewrite a segment, because the journal lacks some of its changes.
    pub fn pin(&mut self, position: usize, space: &mut Keyspace) {
        if space.tracker.is_pinned(position) {
            return;
        }
        let chunk = self.chunk_at(position).map(|index| &self.chunks[index]);
        if let Some(chunk) = chunk.filter(|chunk| chunk.bytes > 0 && !is_pinned(chunk, space)) {
            self.progress.pinned_chunks += 1;
            self.progress.pinned_bytes += chunk.bytes;
        }
        space.tracker.set_pinned(position..position + 1, true);
    }

    /// Pins the segments that were written since the last call.
    pub fn pin_written(&mut self, space: &mut Keyspace) {
        for change in space.take_measured() {
            self.pin(change.position as usize, space);
        }
    }

    /// Frees the journal's memory during recovery, and pins its segments instead. Returns false if it is empty, or if
    /// an unloaded chunk may still need it.
    pub fn give_up_journal(&mut self, space: &mut Keyspace) -> bool {
        if self.journal.heap_bytes() == 0 || self.unloaded(space).next().is_some() {
            return false;
        }
        let journal = std::mem::replace(&mut self.journal, Journal::new(0));
        journal.first(journal.len()).for_each(|(position, _)| self.pin(position as usize, space));
        self.journal = journal;
        self.journal.drop_first(self.journal.len());
        true
    }

    /// Ends the recovery. `was_deferred` says that chunks were left unloaded when the manifest was read.
    pub(in crate::persist) fn end_indexing(&mut self, was_deferred: bool, space: &mut Keyspace) {
        let stored = self.chunks.iter().filter(|chunk| chunk.bytes > 0).count();
        let loaded = stored - self.unloaded(space).count();
        self.progress.is_slow_to_open |= was_deferred && loaded >= SLOW_OPEN_CHUNKS;
        (self.indexing, self.progress.written_at) = (None, space.now());
        self.update_totals(space);
    }

    /// Whether a log of this length is `factor` times as long as it should be. `min_size` is `auto-aof-rewrite-min-size`.
    pub(in crate::persist) fn log_exceeds(&self, factor: u64, log_bytes: u64, min_size: u64) -> bool {
        self.progress.log_cost > factor * MAX_LOG_COST.min(min_size) && log_bytes > factor * self.min_saving()
    }

    /// The bytes that a checkpoint must save a recovery from reading, given the chunks that it has to rewrite.
    pub(super) fn min_saving(&self) -> u64 {
        let rewritten = if self.avoids_patches { self.stored_bytes() } else { self.progress.pinned_bytes };
        rewritten / PINNED_SHARE
    }

    /// When a checkpoint is due if nothing more is written.
    pub(in crate::persist) fn idle_checkpoint(&self) -> Option<i64> {
        let Progress { is_slow_to_open, pinned_chunks, growth, written_at, .. } = self.progress;
        let has_many_pins = pinned_chunks >= SLOW_OPEN_CHUNKS && !self.avoids_patches;
        let is_slow = is_slow_to_open || self.is_slow_to_load();
        (is_slow || has_many_pins || growth <= -FREED_BYTES).then_some(written_at + IDLE_MS)
    }

    /// The bytes of each chunk's journal records.
    fn journal_sizes(&self) -> Vec<u64> {
        let mut sizes = vec![0; self.chunks.len()];
        for (position, record) in self.journal.first(self.journal.len()) {
            if let Some(index) = self.chunk_at(position as usize) {
                sizes[index] += record.len() as u64;
            }
        }
        sizes
    }

    /// Chooses the chunks that the next checkpoint should rewrite. Returns the first position of each, which the caller
    /// loads and pins.
    pub fn choose_rewrites(&self, space: &Keyspace) -> Vec<usize> {
        let journal = self.journal_sizes();
        let pending = |index: usize| self.chunks[index].patch + journal[index];
        let has_patch = |&index: &usize| pending(index) > 0 && !is_pinned(&self.chunks[index], space);
        let mut order: Vec<usize> = (0..self.chunks.len()).filter(has_patch).collect();
        let share = |index: usize| (pending(index) << 16) / self.chunks[index].bytes.max(1);
        sort_by(&mut order, |&a, &b| share(b).cmp(&share(a)));
        let total: u64 = order.iter().map(|&index| pending(index)).sum();
        let mut excess = total.saturating_sub(self.stored_bytes() / PATCH_SHARE);
        let mut chosen = Vec::new();
        for index in order {
            let Chunk { from, bytes, summary, .. } = self.chunks[index];
            // Keys take at least as many bytes in memory as in a chunk, so most of this one has been deleted.
            let is_stale = summary.is_some_and(|summary| summary.memory < bytes / 2);
            let replayed = pending(index) + self.value_reads.of(&self.chunks[index]);
            if excess > 0 || replayed >= bytes / 2 || is_stale {
                excess = excess.saturating_sub(pending(index));
                chosen.push(from as usize);
                // A chunk that has grown is split. The small remainder can only be merged if it is loaded.
                let next = self.chunks.get(index + 1);
                let small = next.filter(|next| (1..self.chunk_size as u64 / 4).contains(&next.bytes));
                chosen.extend(small.map(|next| next.from as usize));
            }
        }
        chosen
    }

    /// Begins a snapshot. One that is not a checkpoint rewrites every loaded chunk that has changed.
    pub(in crate::persist) fn begin_snapshot(&mut self, is_checkpoint: bool, space: &mut Keyspace) -> Vec<Fate> {
        // These changes were not logged.
        self.pin_written(space);
        space.forget_measurements();
        let rewrites_all = !is_checkpoint || self.progress.needs_rewrite || self.is_nearly_too_large();
        let fate = |(chunk, journal): (&Chunk, u64)| {
            let is_written = || positions(chunk, space).any(|position| space.tracker.is_written(position));
            let must_rewrite = match is_deferrable(chunk, space) {
                _ if space.tracker.is_unloaded(chunk.from as usize) => return Fate::Unloaded,
                true => is_pinned(chunk, space) || rewrites_all && (chunk.patch > 0 || is_written()),
                false => chunk.bytes > 0 || journal > 0 || chunk.to as usize > space.tracker.len() || is_written(),
            };
            match must_rewrite {
                true => Fate::Rewritten,
                false => Fate::Kept,
            }
        };
        let fates: Vec<Fate> = self.chunks.iter().zip(self.journal_sizes()).map(fate).collect();
        for (chunk, _) in self.chunks.iter().zip(&fates).filter(|&(_, &fate)| fate == Fate::Rewritten) {
            self.value_reads.forget(chunk);
        }
        space.tracker.set_pinned(space.tracker.all(), false);
        let Progress { log_cost, growth, written_at, .. } = self.progress;
        let running = Some(Running { records: self.journal.len(), log_cost, growth, changes: Vec::new() });
        self.progress = Progress { log_cost, growth, written_at, running, ..Progress::default() };
        fates
    }

    /// The range of a chunk's patch in the stored patch object.
    pub(in crate::persist) fn patch_range(&self, index: usize) -> Range<u64> {
        let start = self.chunks[..index].iter().map(|chunk| chunk.patch).sum();
        start..start + self.chunks[index].patch
    }

    /// Gives the chunks that the next manifest keeps their current summaries and their next patches.
    pub(in crate::persist) fn carry(&self, next: &mut Manifest, max_object: usize) -> PatchWriter {
        let (journal, mut carried) = (self.journal_sizes(), Vec::new());
        for chunk in &mut next.chunks {
            let Some(index) = self.chunk_at(chunk.from as usize) else { continue };
            let new = if journal[index] > 0 { journal[index] + FRAME_OVERHEAD } else { 0 };
            (chunk.summary, chunk.patch) = (self.chunks[index].summary, chunk.patch + new);
            carried.push(Carried { positions: chunk.from..chunk.to, old: self.patch_range(index), new });
        }
        next.patch_part = PATCH_PART.min(max_object) as u32;
        PatchWriter::new(Patches::of(next), carried, self.journal.len())
    }

    /// The running snapshot was given up.
    pub(in crate::persist) fn abandon_snapshot(&mut self) {
        (self.progress.running, self.progress.needs_rewrite) = (None, true);
    }

    /// The running snapshot's manifest is in the store.
    pub(in crate::persist) fn finish_snapshot(&mut self, manifest: &Manifest) {
        let Some(running) = self.progress.running.take() else { return };
        (self.chunks, self.patches) = (manifest.chunks.clone(), Patches::of(manifest));
        running.changes.iter().flatten().for_each(|&change| Note::Changed(change).update(&mut self.chunks));
        self.avoids_patches = self.is_nearly_too_large();
        self.journal.drop_first(running.records);
        self.progress.log_cost -= running.log_cost;
        self.progress.growth = self.progress.growth.saturating_sub(running.growth);
    }
}
