//! The state of the stored snapshot and of the one that is being written, and the order of the latter's writes.
//!
//! A snapshot is written beside the previous one, in three [`Phase`]s: its chunks of data, a sync, and the manifest
//! that lists the chunks. It takes effect with that last write, so a crash at any earlier point leaves the previous
//! snapshot intact. Each tick encodes only a small slice, so that commands keep running.

use super::garbage::Garbage;
use super::pace::Pace;
use super::queue::Step;
use crate::keyspace::{Cut, Keyspace};
use crate::memory::{Mover, Relocate};
use crate::persist::manifest::Manifest;
use crate::persist::snapshot::{Object, Plan};
use crate::persist::{MANIFEST, Operation, Store, Write};

/// The bytes that one tick encodes, which takes about a millisecond.
const SLICE: usize = 48 << 10;

/// The same while a caller waits for the snapshot.
pub(super) const LARGE_SLICE: usize = 4 * SLICE;

/// While clients are busy, only one tick in so many encodes a slice. Otherwise they would get a fifth of the thread.
const TICKS_PER_SLICE: u8 = 3;

/// Clients count as busy if commands have run since the last tick, and that was at most this long ago.
const BUSY_INTERVAL_MS: i64 = 5;

/// Encoding pauses when this many bytes are waiting for the store. It also limits the size of one write.
pub(super) const MAX_QUEUED: usize = 1 << 20;

/// What a snapshot is for. It only affects the statistics and the replies to BGSAVE and BGREWRITEAOF.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    /// SAVE, BGSAVE or a save point.
    Save,
    /// BGREWRITEAOF, an automatic rewrite, or the start of a log.
    Rewrite,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// Chunks are encoded in slices, and written as they are finished.
    Encoding,
    /// The remaining chunks are written, and then all are synced.
    Syncing,
    /// The manifest is written.
    Committing,
}

/// The snapshot in progress.
pub(super) struct Running {
    pub plan: Plan,
    pub reason: Reason,
    pub phase: Phase,
}

/// Shares the thread between a snapshot and the clients.
#[derive(Default)]
struct Turns {
    last_tick: i64,
    /// The number of commands that had run at the last tick.
    commands: u64,
    /// The ticks that were left to clients since the last slice.
    skipped: u8,
}

#[derive(Default)]
pub(crate) struct Snapshotter {
    /// The manifest in the store.
    pub(super) manifest: Manifest,
    /// The store has no manifest at all, not even an empty one.
    pub(super) lacks_manifest: bool,
    /// The size of the stored snapshot, and the memory that its keys take.
    pub(super) stored_bytes: u64,
    pub(super) stored_memory: u64,
    /// The number of the last snapshot that was begun.
    pub(crate) number: u64,
    pub(super) running: Option<Running>,
    /// A snapshot to begin at the next tick at which none is running.
    pub(crate) queued: Option<Reason>,
    /// Encoded objects that are waiting for the store.
    pub(super) objects: Vec<Object>,
    /// The bytes that may be written before the next tick, unless the snapshot is urgent.
    allowance: usize,
    /// A caller waits for the running snapshot.
    pub(super) is_awaited: bool,
    pub(super) pace: Pace,
    turns: Turns,
}

impl Snapshotter {
    /// The purpose of the running snapshot, if there is one.
    #[inline]
    pub(crate) fn running(&self) -> Option<Reason> {
        self.running.as_ref().map(|running| running.reason)
    }

    #[inline(always)]
    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// The number of the snapshot that is being encoded, and the segment that it has reached.
    pub(crate) fn position(&self) -> Option<(u64, usize)> {
        self.plan().filter(|_| self.is_encoding()).map(|plan| (self.number, plan.position()))
    }

    /// Whether a snapshot is running or queued.
    #[inline(always)]
    pub(super) fn is_pending(&self) -> bool {
        self.is_running() || self.queued.is_some()
    }

    #[inline(always)]
    pub(super) fn plan(&self) -> Option<&Plan> {
        self.running.as_ref().map(|running| &running.plan)
    }

    #[inline(always)]
    pub(super) fn phase(&self) -> Option<Phase> {
        self.running.as_ref().map(|running| running.phase)
    }

    /// Whether a snapshot is being encoded.
    #[inline]
    pub(crate) fn is_encoding(&self) -> bool {
        self.phase() == Some(Phase::Encoding)
    }

    pub(super) fn running_number(&self) -> Option<u64> {
        self.plan().map(|plan| plan.manifest.snapshot)
    }

    /// When the running snapshot began, in microseconds since 1970, and the bytes that it has copied on write.
    pub(crate) fn running_since(&self, space: &Keyspace) -> Option<(i64, usize)> {
        self.plan().map(|plan| (plan.begun_us, plan.copied + space.tracker.copied(Cut::SNAPSHOT)))
    }

    /// How many keys the running snapshot has finished with, and how many there are.
    pub(crate) fn progress(&self, space: &Keyspace) -> Option<(usize, usize)> {
        let total = space.key_count();
        Some((total.saturating_sub(self.plan()?.keys_left(space)), total))
    }

    /// Whether the snapshot with this number, or a later one, is in the store.
    pub(crate) fn has_written(&self, number: u64) -> bool {
        self.manifest.snapshot >= number
    }

    /// The replication position in the stored snapshot.
    pub(crate) fn saved_position(&self) -> Option<&[u8]> {
        self.manifest.position.as_deref()
    }

    /// The memory of the objects that are being encoded or are waiting for the store.
    pub(crate) fn heap_bytes(&self) -> usize {
        let objects: usize = self.objects.iter().map(|(_, bytes)| bytes.capacity()).sum();
        objects + self.plan().map_or(0, Plan::buffer_bytes)
    }

    /// Frees the buffers of a snapshot that has lost its point in time. It can start over only between commands, but must
    /// do so before it encodes anything more. Returns whether any memory was freed.
    pub(crate) fn discard_if_lost(&mut self, space: &Keyspace) -> bool {
        if !self.is_encoding() || space.tracker.lost(Cut::SNAPSHOT).is_none() {
            return false;
        }
        let held = self.heap_bytes();
        self.objects.clear();
        self.running.iter_mut().for_each(|running| running.plan.discard_buffers());
        self.heap_bytes() < held
    }

    /// Records the manifest that is now in the store.
    pub(super) fn set_manifest(&mut self, manifest: Manifest) {
        (self.stored_bytes, self.stored_memory) = (manifest.bytes(), manifest.data_memory());
        self.manifest = Manifest { policy: Vec::new(), page_tables: None, ..manifest };
    }

    /// Counts a tick, and returns the bytes to encode in it, if any. `commands` is the number of commands so far.
    pub(super) fn slice_for_tick(&mut self, now: i64, commands: u64) -> Option<usize> {
        let turns = &mut self.turns;
        let is_busy = commands != turns.commands && now - turns.last_tick <= BUSY_INTERVAL_MS && !self.is_awaited;
        (turns.last_tick, turns.commands) = (now, commands);
        self.running.as_ref()?;
        turns.skipped = if is_busy { (turns.skipped + 1) % TICKS_PER_SLICE } else { 0 };
        self.allowance = self.allowance.max(2 * SLICE);
        (turns.skipped == 0).then_some(if self.is_awaited { LARGE_SLICE } else { SLICE })
    }

    /// Encodes the manifest after the last chunk. Returns false if there is no memory for it.
    pub(super) fn encode_manifest(&mut self, max_object: usize) -> bool {
        let Some(Running { plan, phase, .. }) = &mut self.running else { return true };
        plan.root = Vec::new();
        // A manifest that is too large for one object is stored in parts, like a chunk. The root object refers to them.
        let Some(mut parts) = plan.manifest.write(max_object) else { return false };
        *phase = Phase::Syncing;
        plan.root = parts.pop().expect("the manifest's own object").1;
        self.objects.retain(|(name, _)| parts.iter().all(|(part, _)| part != name));
        self.objects.append(&mut parts);
        true
    }

    /// Whether there is something to write. A `driven` snapshot does not wait for ticks.
    #[inline]
    pub(super) fn has_write(&self, is_driven: bool) -> bool {
        match self.objects.is_empty() {
            true => matches!(self.phase(), Some(Phase::Syncing | Phase::Committing)),
            false => self.allowance > 0 || self.is_awaited || is_driven,
        }
    }

    /// The next write of the running snapshot: its objects, then a sync, and then the manifest.
    pub(super) fn next_write(&mut self, store: Store, garbage: &mut Garbage) -> Option<(Step, Write)> {
        if !self.objects.is_empty() {
            let (mut write, mut bytes) = (Write::default(), 0);
            while bytes < MAX_QUEUED.min(store.bytes) && !self.objects.is_empty() {
                let (name, content) = self.objects.remove(0);
                bytes += name.len() + content.len();
                write.operations.push((Operation::Put, name, content));
            }
            self.allowance = self.allowance.saturating_sub(bytes);
            return Some((Step::Chunks(self.number), write));
        }
        let Running { plan, phase, .. } = self.running.as_mut()?;
        if *phase != Phase::Syncing {
            let root = std::mem::take(&mut plan.root);
            return Some((Step::Manifest, Write::single(Operation::Put, MANIFEST.into(), root, true)));
        }
        let mut write = Write::sync();
        if store.eventual {
            // The Worker's request that saves ends with the manifest, so later deletions would never happen.
            write.operations.extend(garbage.names.drain(..).map(|name| (Operation::Delete, name, Vec::new())));
        }
        Some((Step::ChunkSync, write))
    }

    /// Records that all chunks are durable.
    pub(super) fn chunks_synced(&mut self) {
        if let Some(running) = &mut self.running {
            running.phase = Phase::Committing;
        }
    }

    /// Ends the running snapshot, which has been committed.
    pub(super) fn complete(&mut self) -> Option<Running> {
        let running = self.take_running()?;
        self.allowance = 0;
        Some(running)
    }

    /// Ends the running snapshot early, and hands the objects that it has written over for deletion.
    pub(super) fn cancel(&mut self, space: &mut Keyspace, garbage: &mut Garbage) -> Option<Running> {
        let running = self.take_running()?;
        running.plan.cancel(space);
        running.plan.names(&mut garbage.names);
        self.objects.clear();
        Some(running)
    }

    fn take_running(&mut self) -> Option<Running> {
        let running = self.running.take()?;
        self.is_awaited = false;
        self.pace.end_snapshot();
        Some(running)
    }
}

impl Relocate for Snapshotter {
    fn relocate(&mut self, mover: &mut Mover) {
        self.objects.iter_mut().for_each(|(_, bytes)| mover.vector(bytes));
        self.running.iter_mut().for_each(|running| running.plan.relocate(mover));
        self.objects.iter_mut().for_each(|(name, _)| mover.string(name));
        mover.vector(&mut self.objects);
        self.manifest.relocate(mover);
    }
}
