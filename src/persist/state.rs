//! What is to be written next, and what became of it. One write is under way at a time; the log goes first.

mod erasure;
mod on_demand;
mod pace;
mod places;
mod quota;
mod snapshots;
mod spill;
mod writes;

pub(crate) use quota::{FailedAttempt, Remedy};
pub use spill::Spill;

use super::log::LogBuffer;
use super::manifest::Manifest;
use super::on_demand::MaybeOnDemand;
use super::recovery::Recovered;
use super::snapshot::Plan;
use crate::keyspace::Keyspace;
use crate::memory::Usage;

/// What a store takes, and what it promises.
#[derive(Clone, Copy, Debug)]
pub struct Store {
    /// Longest object, or piece that is appended, in bytes.
    pub object: usize,
    /// Most operations and most bytes of one write.
    pub operations: usize,
    /// See `operations`.
    pub bytes: usize,
    /// Objects can be appended to. Otherwise every piece of the log is an object.
    pub appends: bool,
    /// It is fit for a log.
    pub logs: bool,
    /// Others may still see what the last manifest named: it stays one snapshot longer.
    pub eventual: bool,
    /// Each write completes before the next command runs.
    pub synchronous: bool,
}

/// `appendfsync`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Fsync {
    /// Replies wait until what they acknowledge is durable.
    Always,
    /// At most a second's writes are lost.
    #[default]
    Everysec,
    /// The store decides.
    No,
}

/// What is done to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// It is written whole.
    Put,
    /// Bytes are added to its end.
    Append,
    /// It goes.
    Delete,
    /// All objects are deleted at once. It is the only operation of its write, and only a store with a quota gets it.
    Clear,
}

/// Operations to be done in order. None with `durable` asks for a sync.
#[derive(Debug, Default)]
pub struct Write {
    /// What, under which name, with which bytes.
    pub operations: Vec<(Operation, String, Vec<u8>)>,
    /// It counts once it would survive a crash, with all that was written before.
    pub durable: bool,
}

/// What is to be durable: all up to an effect of the log, or up to a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The effect of that number.
    Effect(u64),
    /// The snapshot of that number.
    Snapshot(u64),
    /// That snapshot, and the deletion of the objects that it replaces.
    Erased(u64),
}

/// What a host is to do now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Want {
    /// Something is to be written.
    pub write: bool,
    /// Replies must wait until it is.
    pub hold: bool,
    /// A snapshot runs: ticks are wanted soon.
    pub tick: bool,
    /// Somebody asked for what is to be written: it is not to be put off.
    pub asked: bool,
    /// There is something to keep in a place that was left empty: a tick begins the snapshot that goes before it.
    pub begin: bool,
    /// The log cannot be written for now. Nothing new is promised then, so that no reply need wait.
    pub fails: bool,
}

/// Why a snapshot is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    /// SAVE, BGSAVE or a save point.
    Save,
    /// BGREWRITEAOF or its automatic kin, or a log that begins.
    Rewrite,
}

/// What the write under way is. The answer may come when much has happened since, so a step knows what it was for: its
/// frame is no longer in the queue, and a snapshot is told by its number.
enum Step {
    Log {
        frame: Frame,
        /// Bytes of the frame that have been handed to the store.
        sent: usize,
        parts: u32,
        segment: u64,
        durable: bool,
    },
    Sync {
        last: u64,
    },
    /// A store gets a manifest before anything else: one that has none, but other things, has lost it.
    First,
    /// Objects of the snapshot of that number.
    Chunks(u64),
    /// All chunks are to be durable before the manifest names them. The snapshot cannot be given up any more.
    Settle,
    Manifest,
    Deletes,
    /// The reserve of a store with a quota.
    Reserve,
}

/// A frame of the log on its way.
struct Frame {
    bytes: spill::FrameBytes,
    last: u64,
    epoch: u64,
}

/// Where the snapshot that runs stands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Taking,
    Settling,
    Naming,
}

/// Bytes of a snapshot's slice, taken between two commands: about a millisecond's work.
const SLICE: usize = 48 << 10;

/// The same while somebody waits for it.
const HURRIED: usize = 4 * SLICE;

/// While clients send commands, and ticks come within [`SOON`] milliseconds, one tick of so many takes a slice. A slice with each would
/// leave clients a fifth of the thread.
const SHARED: u8 = 3;
const SOON: i64 = 5;

/// Bytes of chunks that may wait for the store before taking pauses.
const QUEUED: usize = 1 << 20;

/// About how long a chunk is, and for stores that charge for every object.
pub(super) const CHUNK: usize = 256 << 10;
const LARGE_CHUNK: usize = 2 << 20;

/// The most bytes of one part of a chunk, in general and for stores that charge for every object.
const PART: usize = 1 << 20;
const LARGE_PART: usize = LARGE_CHUNK + LARGE_CHUNK / 4;

/// The bytes of a log object in a store that cannot append. The last one of a frame has less than twice as many.
/// Recovery prefetches several of them.
pub(super) const LOG_PART: usize = 64 << 10;

/// Most objects of a snapshot that the store may flush beside the thread while another is written.
const FLUSHING: u32 = 3;

/// Objects that are deleted between two commands: that of a file takes a tenth of a millisecond.
const DELETIONS: usize = 64;
const FILE_DELETIONS: usize = 6;

/// The same for an asynchronous store, where they do not block the thread and each batch costs a transaction.
const ASYNC_DELETIONS: usize = 1024;

/// Milliseconds between a failed write and the next try, and between a failed snapshot and the next one by itself.
const RETRY: i64 = 1000;
const SAVE_RETRY: i64 = 5000;

/// Bytes of a log kept in pieces that are gathered before a second is over.
const GATHERED: usize = 256 << 10;

/// Bytes of the log that are written before the stretch of commands ends that made them.
const LONG: usize = 64 << 10;

/// Pieces of a log, where each is an object, after which it is rewritten whatever its size.
const PIECES: usize = 1000;

/// Figures of past snapshots and rewrites.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Past {
    pub count: u64,
    /// Milliseconds that the last one took; -1 before the first.
    pub took: i64,
    pub failed: bool,
    /// The failure was a lack of memory, and not an error of the store.
    lacked_memory: bool,
    /// How many have failed since the last success.
    pub failures: u64,
    /// Bytes copied before writes.
    pub copied: usize,
}

/// Keeps a keyspace in a store. Without a store it does nothing.
pub struct Persistence {
    store: Option<Store>,
    /// There will be a store.
    pub(crate) expected: bool,
    // What CONFIG says.
    pub(crate) fsync: Fsync,
    pub(crate) save_points: Vec<(i64, i64)>,
    pub(crate) stop_writes: bool,
    pub(crate) rewrite_percentage: u64,
    pub(crate) rewrite_min_size: u64,
    log_wanted: bool,
    /// The host may end at any moment, so the log gathers no writes.
    pub(crate) is_eager: bool,
    // The log.
    pub(crate) log: Option<LogBuffer>,
    epoch: u64,
    /// The manifest in the store names the log's epoch: until it does, what is in the log counts for nothing.
    established: bool,
    frames: Vec<Frame>,
    segment: u64,
    /// Nothing was written to that segment yet.
    fresh: bool,
    /// Segments in the store, with their parts.
    segments: Vec<(u64, u32)>,
    log_bytes: u64,
    base_bytes: u64,
    /// The memory that the keys of the last snapshot take.
    base_memory: u64,
    sequence: u64,
    /// The number of the last effect that the store contained when it was opened.
    pub(crate) recovered_sequence: u64,
    written: u64,
    durable: u64,
    asked: u64,
    sync_at: i64,
    pub(crate) log_failure: Option<String>,
    retry_at: i64,
    pub(crate) delayed_syncs: u64,
    /// Nothing is kept until there is something to keep.
    rests: bool,
    /// Others write to the store as well; see `places`.
    shared: places::Shared,
    // Snapshots.
    manifest: Manifest,
    /// There is no manifest in the store yet.
    bare: bool,
    number: u64,
    plan: Option<(Plan, Reason, Phase)>,
    again: Option<Reason>,
    /// Objects of the snapshot that are to be written, and those that are not needed any more.
    chunks: Vec<(String, Vec<u8>)>,
    allowance: usize,
    pace: pace::Pace,
    /// Reads the allocator's statistics.
    pub(crate) usage: Option<fn() -> Usage>,
    /// When the last tick was, and how many commands had run by then.
    last_tick: (i64, u64),
    /// Ticks that were left to clients since the last slice.
    yielded: u8,
    /// SAVE waits for it.
    is_waited_for: bool,
    deletes: Vec<String>,
    /// The stored manifest still names objects in `deletes`, so they must stay until the next one is written.
    defers_deletes: bool,
    /// How many of them may go before the next tick.
    deletions: usize,
    erasure: erasure::Erasure,
    quota: quota::Quota,
    /// Changes since the last snapshot.
    pub(crate) changes: u64,
    pub(crate) last_save: i64,
    last_try: i64,
    pub(crate) saves: Past,
    pub(crate) rewrites: Past,
    pub(crate) snapshot_failure: Option<String>,
    /// Keys that the snapshot had when it was read.
    pub(crate) loaded: u64,
    /// The data's place in a stream of replication at this instant, for a snapshot that begins now.
    pub(crate) position: Option<Vec<u8>>,
    step: Option<Step>,
    /// The previous write was for the log.
    log_had_turn: bool,
    /// What is left of a write that is more than the store takes at once.
    rest: Option<Write>,
    /// Present if chunks are loaded when they are needed.
    pub(crate) on_demand: MaybeOnDemand,
}

impl Default for Persistence {
    fn default() -> Self {
        let past = Past { took: -1, ..Past::default() };
        Persistence {
            store: None,
            expected: false,
            fsync: Fsync::Everysec,
            save_points: Vec::new(),
            stop_writes: true,
            rewrite_percentage: 100,
            rewrite_min_size: 64 << 20,
            log_wanted: false,
            is_eager: false,
            log: None,
            epoch: 0,
            established: false,
            frames: Vec::new(),
            segment: 1,
            fresh: true,
            segments: Vec::new(),
            log_bytes: 0,
            base_bytes: 0,
            base_memory: 0,
            sequence: 0,
            recovered_sequence: 0,
            written: 0,
            durable: 0,
            asked: 0,
            sync_at: i64::MAX,
            log_failure: None,
            retry_at: 0,
            delayed_syncs: 0,
            rests: false,
            shared: places::Shared::default(),
            manifest: Manifest::default(),
            bare: false,
            number: 0,
            plan: None,
            again: None,
            chunks: Vec::new(),
            allowance: 0,
            pace: pace::Pace::default(),
            usage: None,
            last_tick: (0, 0),
            yielded: 0,
            is_waited_for: false,
            deletes: Vec::new(),
            defers_deletes: false,
            deletions: 0,
            erasure: erasure::Erasure::default(),
            quota: quota::Quota::default(),
            changes: 0,
            last_save: 0,
            last_try: 0,
            saves: past,
            rewrites: past,
            snapshot_failure: None,
            loaded: 0,
            position: None,
            step: None,
            log_had_turn: false,
            rest: None,
            on_demand: MaybeOnDemand::default(),
        }
    }
}

impl Persistence {
    /// Whether there is a store.
    pub fn is_attached(&self) -> bool {
        self.store.is_some()
    }

    /// The place in a stream that the last snapshot tells.
    pub(crate) fn saved_position(&self) -> Option<&[u8]> {
        self.manifest.position.as_deref()
    }

    /// What the store takes.
    pub(crate) fn store(&self) -> Option<Store> {
        self.store
    }

    /// Whether the store is fit for a log, as far as it is known.
    pub(crate) fn takes_log(&self) -> bool {
        self.store.is_none_or(|store| store.logs)
    }

    /// Goes on from what was read out of `store`.
    pub(super) fn attach(&mut self, space: &mut Keyspace, store: Store, recovered: Recovered) {
        self.store = Some(store);
        self.number = recovered.number;
        self.segment = recovered.segment;
        self.segments = recovered.segments;
        self.log_bytes = recovered.log_bytes;
        (self.sequence, self.recovered_sequence) = (recovered.sequence, recovered.sequence);
        (self.written, self.durable, self.asked) = (self.sequence, self.sequence, 0);
        self.epoch = recovered.manifest.epoch;
        (self.base_bytes, self.base_memory) = (recovered.manifest.bytes(), recovered.manifest.data_memory());
        // A log that nobody wants now does not go on later: what happens meanwhile is not in it.
        self.established = recovered.manifest.log && !recovered.anew && self.log_wanted;
        (self.deletes, self.defers_deletes) = (recovered.leftover, recovered.anew);
        self.last_save = if recovered.manifest.at > 0 { recovered.manifest.at } else { space.now() };
        self.manifest = recovered.manifest;
        if let Some(state) = self.on_demand.as_mut() {
            match recovered.anew {
                true => state.reset(space),
                false => state.end_indexing(recovered.is_deferred, space),
            }
        }
        self.changes = recovered.changes;
        self.bare = recovered.bare;
        if self.log_wanted {
            self.start_log();
        }
        self.shared.unread = recovered.unread;
        if recovered.anew && self.shared.unread.is_none() {
            self.again = Some(Reason::Rewrite);
        }
        if self.again.take().is_some() {
            self.begin(space, Reason::Rewrite);
        }
    }

    /// `appendonly`. The log begins with a snapshot, and counts once that is in the store. `last` is the number of the last
    /// effect there was.
    pub(crate) fn set_log(&mut self, wanted: bool, last: u64) {
        self.log_wanted = wanted;
        if self.is_attached() && wanted != self.log.is_some() {
            if wanted {
                self.sequence = last;
                self.start_log();
            } else {
                self.stop_log();
            }
        }
    }

    fn start_log(&mut self) {
        self.log = Some(LogBuffer::new(self.sequence).with_notes(self.on_demand.is_some()));
        // A log that was on when the store was last closed goes on. Another one begins between two commands.
        if !self.established {
            self.again = Some(Reason::Rewrite);
        }
    }

    fn stop_log(&mut self) {
        self.push_frame();
        if !self.established || self.log_failure.is_some() {
            // No manifest will ever name it; or the store does not take it, and what comes next must not wait for that.
            self.frames.clear();
        }
        self.log = None;
        // A snapshot that runs may still name this log, but not the next one.
        self.epoch = 0;
        self.log_failure = None;
        self.established = false;
        self.asked = self.asked.min(self.sequence);
    }

    /// Number of the last effect there was while a log was on.
    pub fn sequence(&self) -> u64 {
        self.log.as_ref().map_or(self.sequence, LogBuffer::last)
    }

    /// Number of the last effect that is durable in the log.
    pub fn durable(&self) -> u64 {
        self.unstored().map_or(self.durable, |(after, _)| self.durable.min(after))
    }

    /// Whether all that was done is durable, in the log or in a snapshot.
    pub fn is_durable(&self) -> bool {
        match &self.log {
            Some(_) => self.is_resting() || (self.established && self.durable() >= self.sequence()),
            None => self.changes == 0 && self.plan.is_none(),
        }
    }

    /// Asks for all that was done so far to become durable now, in a snapshot where that is to be or there is no log; what
    /// to wait for.
    pub fn ask(&mut self, space: &mut Keyspace, in_snapshot: bool) -> Goal {
        if self.log.is_some() {
            self.asked = self.sequence();
            if !in_snapshot {
                return Goal::Effect(self.asked);
            }
        } else {
            // An evicted key would return from the last snapshot, although DEL may have found it gone since.
            self.changes += std::mem::take(&mut space.changes.evictions);
        }
        match &self.plan {
            Some((plan, _, _)) if plan.changes == self.changes => Goal::Snapshot(self.number),
            Some(_) => {
                self.again = self.again.or(Some(Reason::Save));
                Goal::Snapshot(self.number + 1)
            }
            None if self.changes == 0 => Goal::Snapshot(0),
            None => {
                self.begin(space, Reason::Save);
                Goal::Snapshot(self.number)
            }
        }
    }

    /// Whether what was asked for is done; an error where the store fails for now.
    pub fn is_reached(&self, goal: Goal) -> Result<bool, String> {
        let text = |text: &Option<String>| Err(text.clone().unwrap_or_default());
        let reached = match goal {
            Goal::Effect(number) => {
                if let Some(error) = self.why_dropped(number) {
                    return Err(error.clone());
                }
                self.log.is_none() || self.is_resting() || (self.established && self.durable >= number)
            }
            Goal::Snapshot(number) => self.has_written(number),
            Goal::Erased(number) => return self.is_erased(number),
        };
        match goal {
            _ if reached => Ok(true),
            _ if self.is_making_room() => Ok(false),
            Goal::Effect(_) if self.log_failure.is_some() => text(&self.log_failure),
            Goal::Effect(_) if self.established || self.awaits_attempt() => Ok(false),
            _ if self.plan.is_none() && self.again.is_none() && self.snapshot_failure.is_some() => {
                text(&self.snapshot_failure)
            }
            _ => Ok(false),
        }
    }

    /// What the host is to do now, at `now` (milliseconds since 1970).
    #[inline]
    pub fn want(&self, now: i64) -> Want {
        if self.store.is_none() {
            return Want { write: false, hold: false, tick: false, asked: false, begin: false, fails: false };
        }
        let write = self.has_rest()
            || self.needs_driving()
            || self.step.is_none()
                && (self.log_is_due(now)
                    || self.snapshot_is_due(now)
                    || self.deletions > 0
                    || self.looks().is_some()
                    || self.is_quota_due(now));
        let (holds, has_dropped) = (self.holds(), self.lacks_writes() && self.fsync == Fsync::Always);
        Want {
            write,
            hold: holds || has_dropped,
            tick: self.plan.is_some() || self.again.is_some() || self.deletes_alone(),
            asked: self.is_hurried() || self.pending_log() >= LONG || !self.frames.is_empty(),
            begin: self.begins(),
            fails: self.log_failure.is_some() || has_dropped && !holds,
        }
    }

    /// Whether somebody waits for what is to be written.
    fn is_hurried(&self) -> bool {
        self.is_waited_for || self.asked > self.durable || self.is_driven()
    }

    /// Whether the reply to every write waits for the log, in which effects have the same numbers as in memory.
    pub fn logs_before_replying(&self) -> bool {
        self.fsync == Fsync::Always && self.log_wanted && self.quota.dropped == 0
    }

    /// Whether there is what must be durable before it is acknowledged.
    pub(crate) fn holds(&self) -> bool {
        self.fsync == Fsync::Always && self.log.as_ref().is_some_and(|log| self.durable < log.last())
    }

    fn pending_log(&self) -> usize {
        self.log.as_ref().map_or(0, LogBuffer::len)
    }

    /// Whether the log has something for the store now.
    fn log_is_due(&self, now: i64) -> bool {
        if !self.established && self.log.is_some() || now < self.retry_at || self.is_log_paused() {
            return false;
        }
        let Some(store) = self.store else { return false };
        let waits = self.pending_log() > 0;
        let at_once = self.asked > self.durable || self.fsync == Fsync::Always || store.appends || self.is_eager;
        !self.frames.is_empty()
            || (waits && (at_once || now >= self.sync_at || self.pending_log() >= GATHERED))
            || self.sync_is_due(now)
    }

    fn sync_is_due(&self, now: i64) -> bool {
        self.durable < self.written
            && (self.asked > self.durable
                || self.fsync == Fsync::Always
                || (self.fsync == Fsync::Everysec && now >= self.sync_at))
    }

    fn snapshot_is_due(&self, now: i64) -> bool {
        let settled = matches!(self.plan, Some((_, _, Phase::Settling | Phase::Naming)));
        let may_write = self.allowance > 0 || self.is_waited_for || self.is_driven();
        (!self.chunks.is_empty() && may_write || settled && self.chunks.is_empty())
            && now >= self.retry_at
            && self.looks().is_none()
    }

    fn memory_used(&self) -> Option<usize> {
        let unloaded = self.on_demand.as_ref().map_or(0, |state| state.unloaded_size());
        self.usage.map(|usage| usage().used.saturating_add(unloaded))
    }

    /// Puts what waits into a frame of the log.
    pub(crate) fn push_frame(&mut self) {
        let (epoch, memory) = (self.epoch, self.memory_used().unwrap_or(0));
        if let Some(log) = self.log.as_mut() {
            self.sequence = log.last();
            if !log.is_empty() {
                let bytes = spill::FrameBytes::Held(log.frame(epoch, memory, self.quota.dropped));
                self.frames.push(Frame { bytes, last: log.last(), epoch });
            }
        }
    }

    /// Says that effects wait in the log: a second from now at the latest they are durable.
    #[inline]
    pub(crate) fn noted(&mut self, now: i64) {
        if self.sync_at == i64::MAX {
            self.sync_at = now + 1000;
        }
        // A single buffer would keep doubling while an asynchronous store is busy.
        if self.pending_log() >= GATHERED {
            self.push_frame();
        }
    }

    /// The memory of the log and of the snapshot that the store has not confirmed yet.
    pub(crate) fn buffer_bytes(&self) -> usize {
        let chunks: usize = self.chunks.iter().map(|(_, bytes)| bytes.capacity()).sum();
        let encoding = self.plan.as_ref().map_or(0, |(plan, ..)| plan.buffer_bytes());
        chunks + encoding + self.log_buffer_bytes()
    }

    /// The engine's memory that the log takes until the store has confirmed it.
    pub(crate) fn log_buffer_bytes(&self) -> usize {
        let sent = if let Some(Step::Log { frame, .. }) = &self.step { Some(frame) } else { None };
        let frames: usize = self.frames.iter().chain(sent).map(|frame| frame.bytes.capacity()).sum();
        frames + self.log.as_ref().map_or(0, LogBuffer::capacity)
    }

    /// Size of snapshot and log, of the snapshot alone, and bytes that wait, for INFO.
    pub(crate) fn sizes(&self) -> (u64, u64, u64) {
        let patches = super::on_demand::Patches::of(&self.manifest).len();
        (self.base_bytes + patches + self.log_bytes, self.base_bytes, self.waiting_log() as u64)
    }

    /// The length of the log that was not sent to the store yet, in or outside the engine's memory.
    pub(crate) fn waiting_log(&self) -> usize {
        self.pending_log() + self.frames.iter().map(|frame| frame.bytes.len()).sum::<usize>()
    }

    /// Whether a snapshot waits for its turn.
    pub(crate) fn queued(&self) -> Option<Reason> {
        self.again
    }

    /// Whether there is an append-only log.
    pub fn has_log(&self) -> bool {
        self.log.is_some()
    }

    /// Whether the log cannot store all effects for now.
    pub(crate) fn log_fails_now(&self) -> bool {
        self.log_failure.is_some() || self.lacks_writes()
    }

    /// Whether writes are refused.
    #[inline]
    pub(crate) fn refuses(&self) -> bool {
        if self.is_full() {
            return self.log_failure.is_some() || self.refuses_for_quota();
        }
        let stops = self.saves.failed && self.stop_writes && !self.save_points.is_empty();
        // Deleting keys is the remedy for a lack of memory, so that failure must not block writes.
        self.log_failure.is_some() || stops && !self.saves.lacked_memory
    }

    /// Whether the last snapshot failed for lack of memory.
    fn lacked_memory(&self) -> bool {
        self.snapshot_failure.as_deref() == Some(pace::NO_MEMORY)
    }

    /// Why writes are refused, in Redis' words.
    pub(crate) fn refusal(&self) -> Option<crate::resp::Fault> {
        use crate::resp::Fault;
        if let Some(text) = &self.log_failure {
            return Some(Fault::made(format!("MISCONF Errors writing to the AOF file: {text}")));
        }
        if self.is_full() {
            return self.quota_refusal();
        }
        self.refuses().then_some(Fault::Text(
            "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands \
             that may modify the data set are disabled, because this instance is configured to report errors during \
             writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for \
             details about the RDB error.",
        ))
    }
}

impl crate::memory::Relocate for Persistence {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        let sent = if let Some(Step::Log { frame, .. }) = &mut self.step { Some(frame) } else { None };
        self.frames.iter_mut().chain(sent).for_each(|frame| frame.bytes.relocate(mover));
        self.chunks.iter_mut().for_each(|(_, bytes)| mover.vector(bytes));
        self.log.iter_mut().for_each(|log| log.relocate(mover));
        self.plan.iter_mut().for_each(|(plan, ..)| plan.relocate(mover));
        self.on_demand.as_mut().into_iter().for_each(|state| state.relocate(mover));
        self.chunks.iter_mut().for_each(|(name, _)| mover.string(name));
        self.deletes.iter_mut().for_each(|name| mover.string(name));
        mover.vector(&mut self.frames);
        mover.vector(&mut self.chunks);
        mover.vector(&mut self.deletes);
        mover.vector(&mut self.segments);
        self.manifest.relocate(mover);
        self.position.iter_mut().for_each(|position| mover.vector(position));
    }
}
