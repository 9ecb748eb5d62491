//! Tracks the one write to the store that is in progress, and its purpose, so that its result can be applied later.
//!
//! The host performs one write at a time and reports its result, so the store sees all operations in order. A [`Step`]
//! that exceeds the store's limits is handed out as several writes, of which only the last is durable.

use super::log_writer::FrameWrite;
use crate::memory::{Mover, Relocate};
use crate::persist::{Store, Write};

/// The purpose of a write. Its result may arrive much later, so a step has everything that is needed to apply it.
pub(super) enum Step {
    /// A frame of the log.
    Frame(FrameWrite),
    /// A sync of the log, up to the effect with this number.
    LogSync(u64),
    /// The first object in a new store. Recovery can therefore treat other objects without a manifest as corruption.
    EmptyManifest,
    /// Objects of the snapshot with this number, which may have been cancelled since.
    Chunks(u64),
    /// The sync that makes all chunks durable before the manifest refers to them. The snapshot can no longer be cancelled.
    ChunkSync,
    /// The manifest, which commits the snapshot.
    Manifest,
    /// The deletion of obsolete objects, or of all objects.
    Deletions,
    /// An object of the reserve in a store with a quota.
    Reserve,
}

#[derive(Default)]
pub(super) struct WriteQueue {
    step: Option<Step>,
    /// The step's operations that did not fit in the last write.
    remainder: Option<Write>,
    /// The last step was for the log.
    pub log_had_turn: bool,
}

impl WriteQueue {
    #[inline]
    pub(super) fn step(&self) -> Option<&Step> {
        self.step.as_ref()
    }

    #[inline(always)]
    pub(super) fn is_idle(&self) -> bool {
        self.step.is_none()
    }

    /// The frame that is being written.
    #[inline(always)]
    pub(super) fn frame(&self) -> Option<&FrameWrite> {
        match &self.step {
            Some(Step::Frame(write)) => Some(write),
            _ => None,
        }
    }

    /// Whether copied operations are waiting to be handed out.
    pub(super) fn holds_operations(&self) -> bool {
        self.remainder.is_some()
    }

    /// Whether the step needs another write.
    #[inline]
    pub(super) fn has_more(&self) -> bool {
        self.remainder.is_some() || self.frame().is_some_and(|write| write.unsent() > 0)
    }

    /// Begins a step, and returns its first write.
    pub(super) fn begin(&mut self, step: Step, write: Write, store: Store) -> Write {
        self.step = Some(step);
        self.limit(write, store)
    }

    /// The next write of the step, if it needs one.
    pub(super) fn next_write(&mut self, store: Store) -> Option<Write> {
        let write = match (self.remainder.take(), &mut self.step) {
            (Some(remainder), _) => remainder,
            (None, Some(Step::Frame(write))) if write.unsent() > 0 => write.next_write(store),
            _ => return None,
        };
        Some(self.limit(write, store))
    }

    /// Keeps back the operations that exceed the store's limits.
    fn limit(&mut self, mut write: Write, store: Store) -> Write {
        let mut bytes = 0;
        let fitting = write.operations.iter().take(store.operations.max(1)).take_while(|(_, name, content)| {
            bytes += name.len() + content.len();
            bytes <= store.bytes
        });
        let count = fitting.count().max(1);
        if count < write.operations.len() {
            let durable = std::mem::take(&mut write.durable);
            self.remainder = Some(Write { operations: write.operations.split_off(count), durable });
        }
        write
    }

    /// Ends the step, and drops any operations that were not handed out.
    pub(super) fn end(&mut self) -> Option<Step> {
        self.remainder = None;
        self.step.take()
    }
}

impl Relocate for WriteQueue {
    fn relocate(&mut self, mover: &mut Mover) {
        if let Some(Step::Frame(write)) = &mut self.step {
            write.frame.bytes.relocate(mover);
        }
    }
}
