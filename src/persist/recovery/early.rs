//! Early reads: a recovery that lets clients read the keys of each chunk (stored range of the keyspace) as soon as that
//! chunk is loaded, instead of waiting for the whole store.
//!
//! An ordinary recovery reads the chunks and then replays the log, so no key has its final value before the end. This
//! one reads the log first, and files its effects (commands) in a [`Journal`] by the segment of the keyspace that they
//! change. Each chunk is then completed by its own effects, and the chunks that clients are waiting for go first. If an
//! effect cannot be filed, as with a RENAME between segments, the recovery starts again in the ordinary order, before
//! any client has read anything.

use super::{Chunk, Damaged, Failure, Kind, Manifest, Patches, Recovery, Stage, Target};
use crate::keyspace::SEGMENTS;
use crate::persist::{Journal, OnDemand};
use std::cell::Cell;
use std::ops::Range;

/// A store with fewer chunks loads too quickly to gain anything.
const MIN_CHUNKS: usize = 3;

/// The part of the recovery's state that the engine needs in order to file effects and admit commands.
pub struct EarlyReads {
    /// The effects of the log.
    pub journal: Journal,
    phase: Phase,
    /// The segments of each chunk that is not complete yet, and whether a client is waiting for it.
    pending: Vec<(Range<u32>, Cell<bool>)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The recovery uses the ordinary order.
    Off,
    /// The log is being read.
    Filing,
    /// An effect could not be filed.
    Failed,
    /// The chunks are being read.
    Serving,
}

impl EarlyReads {
    /// Creates the state for an engine with this memory limit, before recovery begins.
    pub fn new(memory_limit: usize) -> Self {
        EarlyReads { journal: Journal::new(memory_limit), phase: Phase::Off, pending: Vec::new() }
    }

    /// Whether the log's effects are to be filed in the journal instead of run.
    pub fn is_filing(&self) -> bool {
        matches!(self.phase, Phase::Filing | Phase::Failed)
    }

    /// Reports an effect that could not be filed.
    pub fn fail(&mut self) {
        self.phase = Phase::Failed;
    }

    /// Whether clients may read the segments that are complete.
    pub fn is_serving(&self) -> bool {
        self.phase == Phase::Serving
    }

    /// Whether a segment's keys have their final values. If not, its chunk is loaded next.
    pub fn request(&self, position: usize) -> bool {
        let chunk = self.pending.iter().find(|(positions, _)| positions.contains(&(position as u32)));
        chunk.map(|(_, is_wanted)| is_wanted.set(true)).is_none()
    }

    fn is_wanted(&self, chunk: &Chunk) -> bool {
        self.pending.iter().any(|(positions, is_wanted)| is_wanted.get() && positions.start == chunk.from)
    }
}

fn state(target: &mut dyn Target) -> &mut EarlyReads {
    target.early_reads().expect("the recovery began with early reads")
}

impl Recovery {
    /// Puts the chunks aside until the log has been read, if early reads are allowed and suit the store.
    ///
    /// Every problem that the manifest reveals is left to the ordinary order, which reports it before opening succeeds.
    pub(super) fn begin_early_reads(&mut self, manifest: &Manifest, target: &mut dyn Target) {
        let (limit, segments) = (target.usage().limit, target.space().databases() * SEGMENTS);
        let fits = |memory: u64| limit == 0 || memory <= OnDemand::max_partial_size(limit) as u64;
        let is_present = |chunk: &Chunk| {
            let mut names = Vec::new();
            chunk.names(&mut names);
            chunk.to as usize <= segments && names.iter().all(|name| self.listed.binary_search(name).is_ok())
        };
        let Some(early) = target.early_reads() else { return };
        if self.chunks.len() >= MIN_CHUNKS
            && manifest.memory.is_some_and(fits)
            && Patches::of(manifest).len() == 0
            && self.chunks.iter().all(is_present)
        {
            early.phase = Phase::Filing;
            early.pending = self.chunks.iter().map(|chunk| (chunk.from..chunk.to, Cell::new(false))).collect();
            (self.after_log, self.manifest_bytes) = (std::mem::take(&mut self.chunks), self.report.bytes);
        }
    }

    /// Forgets the log so far if an effect could not be filed, and returns true. It is read again after the chunks.
    pub(super) fn abandon_early_reads(&mut self, target: &mut dyn Target) -> bool {
        let has_failed = |early: &&mut EarlyReads| early.phase == Phase::Failed && self.shortage.is_none();
        let Some(early) = target.early_reads().filter(has_failed) else { return false };
        (early.phase, early.journal) = (Phase::Off, Journal::new(0));
        self.chunks = std::mem::take(&mut self.after_log);
        self.find_logs(self.manifest.log_from);
        (self.sequence, self.log_bytes, self.torn) = (self.manifest.sequence, 0, None);
        (self.report.bytes, self.report.effects, self.stage) = (self.manifest_bytes, 0, Stage::Manifest);
        true
    }

    /// Makes keys readable after an object has been read: those of a chunk, or after the log those that no chunk covers.
    pub(super) fn complete_early_keys(&mut self, target: &mut dyn Target) -> Result<(), Damaged> {
        let Some(early) = target.early_reads().filter(|_| self.shortage.is_none()) else { return Ok(()) };
        let (positions, is_chunk) = match (&self.stage, early.phase) {
            (Stage::Chunk(chunk), Phase::Serving) => (chunk.from..chunk.to, true),
            (_, Phase::Filing) if self.logs.is_empty() => (0..target.space().tracker.len() as u32, false),
            _ => return Ok(()),
        };
        let early = state(target);
        early.phase = Phase::Serving;
        early.pending.retain(|(pending, _)| !is_chunk || *pending != positions);
        let (journal, pending) = (std::mem::replace(&mut early.journal, Journal::new(0)), early.pending.clone());
        self.chunks.append(&mut self.after_log);
        // Only what the log changes differs from the snapshot.
        target.space().tracker.set_written(positions.start as usize..positions.end as usize, false);
        let is_complete = |at: &u32| positions.contains(at) && !pending.iter().any(|(other, _)| other.contains(at));
        for (_, record) in journal.first(journal.len()).filter(|(at, _)| is_complete(at)) {
            self.replayer.begin_frame(Kind::Patch);
            match self.replayer.replay(record, true, target, &mut self.evictor) {
                Ok(()) => {}
                Err(Failure::NoMemory(needed)) => {
                    self.run_out_of_memory(needed, target);
                    break;
                }
                Err(Failure::Corrupt(what) | Failure::Store(what)) => self.damage("the log".into(), 0, what)?,
                Err(Failure::Lacks(family)) => return Err(super::lacking("the log".into(), 0, family)),
                Err(Failure::Databases) => return Err(super::too_few_databases(target)),
            }
        }
        state(target).journal = journal;
        Ok(())
    }

    /// Switches to a chunk that a client is waiting for, unless part of the current one has been read.
    pub fn prefer_requested(&mut self, early: &EarlyReads) {
        let Stage::Chunk(current) = &mut self.stage else { return };
        if !self.frames.source.is_unread() || early.is_wanted(current) {
            return;
        }
        if let Some(wanted) = self.chunks.iter_mut().find(|chunk| early.is_wanted(chunk)) {
            std::mem::swap(current, wanted);
            let mut names = Vec::new();
            current.names(&mut names);
            self.frames.open(names);
        }
    }
}
