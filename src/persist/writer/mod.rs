//! The write path: keeps a keyspace in a store, as snapshots and an append-only log of effects (deterministic commands
//! that replay a change).
//!
//! [`Persistence`] consists of parts that own their state:
//!
//! | Part | State |
//! | --- | --- |
//! | [`LogWriter`] | Effects on their way to the log, and how far the log is durable |
//! | [`Snapshotter`] | The stored manifest, and the snapshot in progress |
//! | [`WriteQueue`] | The one write that the host is performing |
//! | [`Garbage`] | Obsolete objects |
//! | [`Quota`], [`Erasure`] | A browser's store: recovery when it is full, and prompt removal of deleted values |
//! | [`Postponement`] | The engine's own writes that a full Durable Object has no room for |
//! | [`SharedStore`] | A store with several writers |
//! | [`Settings`], [`History`] | The configuration, and the outcomes of past snapshots |
//!
//! Its own methods do the work that spans parts. `schedule.rs` chooses the next write and applies its result,
//! `snapshots.rs` begins and ends snapshots, and `durability.rs` answers callers that wait for the store.

mod durability;
mod erasure;
mod garbage;
mod history;
mod log_writer;
mod on_demand;
mod pace;
mod postponement;
mod queue;
mod quota;
mod schedule;
mod settings;
mod shared_store;
mod snapshots;
mod snapshotter;
mod spill;
mod stored_values;

pub(super) use log_writer::LOG_PART;
pub(crate) use quota::{FailedAttempt, Remedy};
pub use settings::Fsync;
pub use shared_store::ReadResult;
pub(super) use snapshots::CHUNK;
pub(crate) use snapshotter::Reason;
pub use spill::Spill;

use super::Store;
use super::manifest::Manifest;
use super::on_demand::{MaybeOnDemand, Patches};
use super::recovery::Recovered;
use crate::keyspace::Keyspace;
use crate::memory::{Mover, Relocate, Usage};
use erasure::Erasure;
use garbage::Garbage;
use history::History;
use log_writer::{LARGE_BUFFER, LogWriter};
use postponement::Postponement;
use queue::WriteQueue;
use quota::Quota;
use settings::Settings;
use shared_store::SharedStore;
use snapshotter::Snapshotter;

/// The pause after a failed write, and between automatic rewrites of the log.
const RETRY_MS: i64 = 1000;

/// A store that exists only while it has data is not created before the first write.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Dormancy {
    #[default]
    Awake,
    /// The store is empty, and stays so until there is a change to log.
    Dormant,
    /// There was such a change, but its effects were freed. The snapshot that has them is due at once all the same.
    Waking,
}

/// Keeps a keyspace in a store. Without a store it does nothing.
#[derive(Default)]
pub struct Persistence {
    store: Option<Store>,
    dormancy: Dormancy,
    pub(crate) settings: Settings,
    /// The append-only log.
    pub log: LogWriter,
    pub(crate) snapshots: Snapshotter,
    queue: WriteQueue,
    garbage: Garbage,
    pub(crate) quota: Quota,
    erasure: Erasure,
    postponement: Postponement,
    shared: SharedStore,
    pub(crate) history: History,
    /// Present if chunks are loaded when they are needed.
    pub(crate) on_demand: MaybeOnDemand,
    /// The store has refused a value, and the host has yet to call `Engine::free_storage`.
    pub(crate) awaits_space: bool,
    /// The number of changes since the last snapshot.
    pub(crate) changes: u64,
    /// The replication position, for a snapshot that begins now.
    pub(crate) position: Option<Vec<u8>>,
    /// Reads the allocator's statistics.
    pub(crate) usage: Option<fn() -> Usage>,
}

impl Persistence {
    /// Whether there is a store.
    #[inline(always)]
    pub fn is_attached(&self) -> bool {
        self.store.is_some()
    }

    pub(crate) fn store(&self) -> Option<Store> {
        self.store
    }

    /// Whether the store supports a log, or none is attached yet.
    pub(crate) fn takes_log(&self) -> bool {
        self.store.is_none_or(|store| store.logs)
    }

    /// Continues from the state that recovery has read from `store`.
    pub(super) fn attach(&mut self, space: &mut Keyspace, store: Store, mut recovered: Recovered) {
        self.store = Some(store);
        self.log.disk = space.stored.disk().cloned();
        self.log.resume(&mut recovered, self.settings.append_only);
        self.garbage.names = recovered.leftover;
        (self.garbage.is_referenced, self.garbage.waits_for_snapshot) = (recovered.needs_rewrite, store.eventual);
        self.history.last_save = if recovered.manifest.at > 0 { recovered.manifest.at } else { space.now() };
        self.snapshots.set_manifest(recovered.manifest);
        (self.snapshots.number, self.snapshots.lacks_manifest) = (recovered.number, recovered.lacks_manifest);
        (self.changes, self.shared.unread) = (recovered.changes, recovered.unread);
        if let Some(state) = self.on_demand.as_mut() {
            match recovered.needs_rewrite {
                true => state.reset(space),
                false => state.end_indexing(recovered.is_deferred, space),
            }
        }
        self.note_logged();
        if store.in_browser {
            self.erasure.enable();
            // A database that has data only in the store cannot make room by clearing it.
            self.quota.set_enabled(!self.on_demand.is_some() && !space.stored.is_active());
        }
        if self.settings.append_only {
            self.start_log(recovered.sequence);
        }
        if self.snapshots.queued.take().is_some() || recovered.needs_rewrite && self.shared.unread.is_none() {
            self.begin_snapshot(space, Reason::Rewrite);
        }
    }

    /// Sets `appendonly`. `last` is the number of the last effect so far.
    pub(crate) fn set_log(&mut self, is_wanted: bool, last: u64) {
        self.settings.append_only = is_wanted;
        if !self.is_attached() || is_wanted == self.log.is_on() {
            return;
        }
        if is_wanted {
            self.start_log(last);
        } else {
            self.end_frame();
            self.log.stop();
        }
    }

    /// Continues the stored log if that is possible. Otherwise a new one begins with a snapshot, between two commands.
    fn start_log(&mut self, last: u64) {
        self.log.start(last, self.on_demand.is_some());
        if self.log.needs_snapshot() {
            self.snapshots.queued = Some(Reason::Rewrite);
        }
    }

    /// Records that the store is empty, and drops all unwritten data. Nothing is written until the next change.
    pub fn become_dormant(&mut self, space: &mut Keyspace) {
        self.forget_objects(space);
        space.stored.reset();
        self.history.loaded_keys = 0;
        self.changes = 0;
        self.dormancy = Dormancy::Dormant;
    }

    /// Records that the store has no snapshot and no log, and drops all unwritten data.
    fn forget_objects(&mut self, space: &mut Keyspace) {
        self.cancel_snapshot(space);
        self.log.reset();
        self.queue.end();
        self.garbage.clear();
        self.erasure.reset(space);
        self.quota.reset();
        self.awaits_space = false;
        self.postponement = Postponement::default();
        let (snapshots, history) = (&mut self.snapshots, &mut self.history);
        (snapshots.manifest, snapshots.stored_bytes, snapshots.lacks_manifest) = (Manifest::default(), 0, true);
        (snapshots.queued, snapshots.pace) = (None, Default::default());
        (history.failure, history.saves.failed) = (None, false);
        if let Some(state) = self.on_demand.as_mut() {
            state.reset(space);
        }
        space.tracker.set_written(space.tracker.all(), true);
    }

    /// Records that the store is empty, and writes everything in memory to it again.
    pub fn rewrite_store(&mut self, space: &mut Keyspace) {
        let had_data = self.log.is_on() || self.snapshots.manifest.snapshot > 0;
        if space.stored.ledger().is_some() {
            // Their values were in the store.
            space.forget_pages();
            space.drop_where(&|entry| entry.stored_bytes() > 0);
        }
        self.rewrite_objects(space);
        space.stored.reset();
        if space.stored.is_active() {
            // An erasure that failed has left its values.
            space.stored.request_sweep();
        }
        self.history.loaded_keys = 0;
        self.snapshots.queued = self.snapshots.queued.filter(|_| had_data);
    }

    /// Starts over in a store whose objects the host is about to delete. Only the values that keys refer to remain.
    pub(crate) fn rewrite_in_place(&mut self, space: &mut Keyspace) {
        let interrupted = self.snapshots.running.as_ref().map(|running| (running.reason, running.plan.origin));
        self.rewrite_objects(space);
        if space.stored.is_active() {
            space.delete_unused_now(crate::rdb::SWEEP_READER);
        }
        if let Some((reason, origin)) = interrupted {
            self.snapshots.queued = None;
            self.repeat_snapshot(space, reason, origin);
        }
    }

    /// Records that the store has no snapshot and no log, and queues a snapshot of all loaded keys.
    fn rewrite_objects(&mut self, space: &mut Keyspace) {
        // Replies that were waiting for the log keep waiting, now for the snapshot.
        let (written, durable) = (self.log.written, self.log.durable);
        self.forget_objects(space);
        (self.log.written, self.log.durable, self.changes) = (written, durable, 1);
        self.dormancy = Dormancy::Awake;
        self.snapshots.queued = Some(if self.log.is_on() { Reason::Rewrite } else { Reason::Save });
    }

    /// Whether the store is dormant, and there is nothing to log.
    fn is_asleep(&self) -> bool {
        self.dormancy == Dormancy::Dormant && !self.log.has_unwritten()
    }

    /// Whether the store is dormant, but there is something to log. The next tick begins the log's snapshot.
    #[inline(always)]
    fn is_waking(&self) -> bool {
        self.dormancy != Dormancy::Awake && !self.is_asleep()
    }

    /// Records that effects were added to the log's buffer.
    #[inline(always)]
    pub(crate) fn effects_added(&mut self, now: i64) {
        // A single buffer would keep doubling while an asynchronous store is busy.
        if self.log.effects_added(now) {
            self.end_frame();
        }
    }

    /// Turns the log's buffer into a frame.
    pub(crate) fn end_frame(&mut self) {
        self.log.end_frame(self.memory_used().unwrap_or(0), self.quota.dropped);
    }

    /// Starts a new frame before a large run of effects. Recovery holds a whole frame while it replays its commands,
    /// and the earlier ones did not need that much memory.
    pub(crate) fn begin_frame_for(&mut self, bytes: usize) {
        if bytes > LARGE_BUFFER && self.log.buffered() > 0 {
            self.end_frame();
        }
    }

    /// Reserves memory for so many bytes of effects. Returns false if there is not enough.
    pub(crate) fn is_room_in_log(&mut self, bytes: usize) -> bool {
        self.begin_frame_for(bytes);
        let reserve = |persist: &mut Self| persist.log.buffer.as_mut().is_none_or(|buffer| buffer.reserve(bytes));
        reserve(self) || self.discard_unestablished_log() && reserve(self)
    }

    /// Frees the effects of a log whose snapshot has not begun, because that snapshot will contain them.
    pub(crate) fn discard_unestablished_log(&mut self) -> bool {
        let is_redundant = self.log.needs_snapshot() && !self.snapshots.is_running() && self.queue.is_idle();
        if is_redundant {
            if self.is_waking() {
                self.dormancy = Dormancy::Waking;
            }
            self.log.discard();
        }
        is_redundant
    }

    /// The memory in use, including that of keys which are not loaded yet.
    fn memory_used(&self) -> Option<usize> {
        let unloaded = self.on_demand.as_ref().map_or(0, |state| state.unloaded_size());
        self.usage.map(|usage| usage().used.saturating_add(unloaded))
    }

    /// The memory of the log and of the snapshot that the store has not confirmed yet.
    pub(crate) fn buffer_bytes(&self) -> usize {
        self.snapshots.heap_bytes() + self.log_buffer_bytes()
    }

    /// The engine's memory that the log takes until the store has confirmed it.
    pub(crate) fn log_buffer_bytes(&self) -> usize {
        self.log.heap_bytes() + self.queue.frame().map_or(0, |write| write.frame.bytes.capacity())
    }

    /// The size of the stored chunks and log.
    #[inline]
    fn stored_bytes(&self) -> u64 {
        self.snapshots.stored_bytes + self.log.stored_bytes()
    }

    /// For INFO: the size of everything stored, that of the snapshot alone, and the bytes waiting for the log.
    pub(crate) fn sizes(&self) -> (u64, u64, u64) {
        let patches = Patches::of(&self.snapshots.manifest).len();
        (self.stored_bytes() + patches, self.snapshots.stored_bytes, self.log.waiting_bytes() as u64)
    }
}

impl Relocate for Persistence {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.settings.save_points);
        self.queue.relocate(mover);
        self.log.relocate(mover);
        self.snapshots.relocate(mover);
        self.on_demand.as_mut().into_iter().for_each(|state| state.relocate(mover));
        self.garbage.relocate(mover);
        self.position.iter_mut().for_each(|position| mover.vector(position));
    }
}
