//! Loads a keyspace from a store: the manifest, the snapshot's chunks that it lists, and then the log of later writes.
//! [`Recovery`] does no I/O: it names the object and offset that it needs next, and the host feeds it the bytes.
//! Corruption is an error that names the object and the offset. Only the end of the log may be incomplete, as it is
//! after a crash.
//!
//! Heap compaction cannot move the recovery's own buffers, and one in the middle of the heap could leave no gap for a
//! large value. They are therefore allocated early, while the heap is small.

mod chunk;
mod early;
mod evict;
mod finish;
mod frames;
mod keys;
mod pages;
mod replay;
mod report;
mod shortage;

use super::frame::{FrameError, Kind};
use super::log::Header;
use super::manifest::{Chunk, Found, Manifest, part_names};
use super::on_demand::{IS_BUILT, Patches};
use super::{CHUNKS, LOGS, MANIFEST, OnDemand, Store};
use crate::keyspace::{Keyspace, Ledger, SEGMENTS};
use crate::memory::{CompactableHeap, SMALL_INSTANCE, Usage, note_stored};
use crate::resp::Args;
use crate::structures::order::sort_by;
use evict::Evictor;
use frames::{Body, Event, Frames};
use keys::KeyLoader;
use replay::Replayer;
use shortage::{FrameSize, Shortage};
use std::ops::Range;

pub use chunk::LoadError;
pub use early::EarlyReads;
pub(super) use finish::Recovered;
pub use report::{Cause, Damaged, Mode, Report};

/// Stored bytes are copied into the engine in pieces of this size.
const WINDOW: usize = 64 << 10;

/// Recovery's buffers come out of the memory that writes leave free, so they are smaller below these memory limits.
const MIN_LIMIT_FOR_WINDOW: usize = 32 << 20;
const MIN_LIMIT_FOR_BUFFERS: usize = 8 << 20;
const SMALL_WINDOW: usize = WINDOW / 4;

/// The assumed size of a log object, for prefetching.
const LOG_PIECE: u64 = super::writer::LOG_PART as u64;

/// The engine that a recovery loads data into.
pub trait Target {
    /// The keyspace.
    fn space(&mut self) -> &mut Keyspace;
    /// Runs an effect in a database, at a time in milliseconds since 1970. [`Failure::NoMemory`] changes nothing.
    fn replay(&mut self, time: i64, db: usize, args: Args) -> Result<(), Failure>;
    /// Visits each key of an effect, and says whether it is written. Returns true if the effect treats its keys
    /// independently, as MSET does.
    fn visit_keys(&mut self, args: Args, visit: &mut dyn FnMut(&[u8], bool, &mut Keyspace)) -> bool;
    /// The allocator's statistics.
    fn usage(&self) -> Usage;
    /// The heap, if it has a reserve to lend.
    fn ground(&self) -> Option<&'static dyn CompactableHeap> {
        None
    }
    /// The `maxmemory` setting.
    fn maxmemory(&self) -> Option<usize>;
    /// Tries to free a contiguous block of memory without evicting keys.
    fn compact(&mut self, bytes: usize) -> bool;
    /// Moves values and keys to the store if memory is running out and `maxstorage` allows it.
    fn stage_data(&mut self) {}
    /// Records that the store has refused staged data.
    fn note_store_failure(&mut self) {}
    /// Returns the staged keys of the segment at a position to memory, and deletes their pages.
    fn unstage_keys(&mut self, _position: usize) -> Result<(), Failure> {
        Ok(())
    }
    /// Takes an incomplete value so that [`Target::compact`] can move it. A second call gives it back.
    fn swap_decoder(&mut self, _: &mut crate::rdb::Decoder) {}
    /// The state for loading on demand, with the keyspace, if this recovery may leave chunks in the store.
    fn on_demand(&mut self) -> Option<(&mut OnDemand, &mut Keyspace)> {
        None
    }
    /// The state for early reads, if this recovery may serve them.
    fn early_reads(&mut self) -> Option<&mut EarlyReads> {
        None
    }
}

/// Why a key or an effect was not loaded.
pub enum Failure {
    /// It is invalid.
    Corrupt(String),
    /// The store failed to read a value that it needs, for this reason.
    Store(String),
    /// It needs a command group that this build omits.
    Lacks(&'static str),
    /// It uses a database that the engine does not have.
    Databases,
    /// An allocation of about this size failed.
    NoMemory(usize),
}

enum Stage {
    Manifest,
    Chunk(Chunk),
    Patches,
    Log(u64),
    Done,
}

/// A segment of the log that has yet to be read.
struct LogSegment {
    number: u64,
    names: Vec<String>,
    /// It was stored as one object, not in parts.
    is_single: bool,
}

/// A recovery in progress. It asks for the bytes of one object after another, a window at a time.
pub struct Recovery {
    store: Store,
    salvage: bool,
    /// The names of all objects in the store.
    listed: Vec<String>,
    manifest: Manifest,
    stage: Stage,
    frames: Frames,
    keys: KeyLoader,
    replayer: Replayer,
    evictor: Evictor,
    /// Memory has run out. The rest of the log is read only to work out the limit that is needed.
    shortage: Option<Shortage>,
    /// The chunks and log segments still to be read, the next one last.
    chunks: Vec<Chunk>,
    logs: Vec<LogSegment>,
    /// The size of the pieces that are read, once the buffers have been allocated for it.
    window: Option<usize>,
    /// With early reads: the chunks while the log is being read, and the bytes that were read before the log.
    after_log: Vec<Chunk>,
    manifest_bytes: u64,
    /// Number of the last effect that was applied.
    sequence: u64,
    log_bytes: u64,
    /// The current log frame continues the sequence, so its effects are applied.
    replays_frame: bool,
    log_frame: FrameSize,
    /// The object, offset and length of a torn frame. It is harmless if the next frame continues the numbering.
    torn: Option<(String, u64, u64)>,
    /// The rest of the log is discarded.
    ended: bool,
    may_tear: bool,
    lacks_manifest: bool,
    /// The chunks and their patches stay in the store until they are needed.
    is_deferred: bool,
    unread: Option<String>,
    report: Report,
}

impl Recovery {
    /// `listed` are the names of all objects in the store, sorted.
    pub fn new(store: Store, listed: Vec<String>, mode: Mode) -> Self {
        let mut frames = Frames::default();
        frames.open(vec![MANIFEST.to_owned()]);
        Recovery {
            store,
            salvage: mode == Mode::Salvage,
            listed,
            manifest: Manifest::default(),
            stage: Stage::Manifest,
            frames,
            keys: KeyLoader::default(),
            replayer: Replayer::default(),
            evictor: Evictor::new(mode == Mode::Evict),
            shortage: None,
            chunks: Vec::new(),
            logs: Vec::new(),
            window: None,
            after_log: Vec::new(),
            manifest_bytes: 0,
            sequence: 0,
            log_bytes: 0,
            replays_frame: false,
            log_frame: FrameSize::default(),
            torn: None,
            ended: false,
            may_tear: false,
            lacks_manifest: true,
            is_deferred: false,
            unread: None,
            report: Report::default(),
        }
    }

    /// The object and the offset to read next, or `None` when recovery is complete.
    pub fn wanted(&self) -> Option<(&str, u64)> {
        let (names, offset) = self.frames.source.wanted();
        names.first().filter(|_| !matches!(self.stage, Stage::Done)).map(|name| (name.as_str(), offset))
    }

    /// The objects that will probably be wanted after that one, up to about `bytes` in total, for prefetching.
    pub fn upcoming(&self, bytes: u64) -> Vec<String> {
        let (mut list, mut total) = (Vec::new(), 0);
        let mut add = |names: &[String], size: u64| {
            for name in names {
                if total >= bytes {
                    break;
                }
                total += size.max(LOG_PIECE);
                list.push(name.clone());
            }
            total < bytes
        };
        let part_size = |chunk: &Chunk| chunk.bytes / u64::from(chunk.parts.max(1));
        let size = if let Stage::Chunk(chunk) = &self.stage { part_size(chunk) } else { LOG_PIECE };
        let mut has_room = add(self.frames.source.wanted().0.get(1..).unwrap_or_default(), size);
        let mut chunks = self.chunks.iter().rev();
        while let Some(chunk) = chunks.next().filter(|_| has_room) {
            let mut names = Vec::new();
            chunk.names(&mut names);
            has_room = add(&names, part_size(chunk));
        }
        let mut logs = self.logs.iter().rev();
        while let Some(log) = logs.next().filter(|_| has_room && !self.store.appends) {
            has_room = add(&log.names, LOG_PIECE);
        }
        list
    }

    fn log_segment(&self, number: u64, parts: u32) -> LogSegment {
        let (name, mut names) = (log_name(number), Vec::new());
        // A segment in parts has suffixes in its names, even if only the first part exists.
        let is_single = self.listed.binary_search(&name).is_ok();
        match is_single {
            true => names.push(name),
            false => part_names(&name, parts, &mut names),
        }
        LogSegment { number, names, is_single }
    }

    /// Allocates the buffers at their full size, once the store turns out not to be small.
    fn preallocate(&mut self, target: &mut dyn Target) {
        let is_partial = self.is_deferred && target.on_demand().is_some_and(|(state, _)| state.unloaded_size() > 0);
        let is_large = self.manifest.data_memory().max(target.usage().used as u64) > SMALL_INSTANCE as u64;
        if self.window.is_some() || !is_large || is_partial {
            return;
        }
        let window = if target.usage().limit < MIN_LIMIT_FOR_WINDOW { SMALL_WINDOW } else { WINDOW };
        self.window = Some(window);
        let parts = self.logs.iter().map(|log| log.names.len()).max().unwrap_or(0);
        let is_heap_small = target.usage().limit < MIN_LIMIT_FOR_BUFFERS;
        let buffered = if is_heap_small { 2 * window } else { frames::BUFFERED as usize };
        self.frames.source.preallocate(window, buffered, parts);
        self.replayer.preallocate(is_heap_small);
        // In a small heap, these buffers and the copy of an element can take more than writes have left free.
        let usage = target.usage();
        let has_fitted = self.manifest.memory.is_some_and(|memory| memory <= (usage.heap + usage.ungrown()) as u64);
        self.keys.reserve = target.ground().filter(|_| has_fitted && usage.limit < MIN_LIMIT_FOR_WINDOW);
    }

    /// Reads what it needs from a range of the wanted object, which is `None` if the object does not exist. `is_end`
    /// says that the object ends with the range. `copy` fills a buffer from an offset within the range.
    pub fn feed(
        &mut self,
        range: Option<Range<u64>>,
        is_end: bool,
        copy: &mut dyn FnMut(usize, &mut [u8]),
        target: &mut dyn Target,
    ) -> Result<(), Damaged> {
        let Some((_, mut offset)) = self.wanted() else { return Ok(()) };
        let part = self.frames.source.part_id();
        let Some(range) = range else { return self.feed_window(None, true, &mut |_| {}, target) };
        loop {
            self.preallocate(target);
            let length = range.end.saturating_sub(offset).min(self.window.unwrap_or(WINDOW) as u64);
            let (from, ends_object) =
                ((offset.min(range.end) - range.start) as usize, is_end && offset + length >= range.end);
            self.feed_window(Some(length as usize), ends_object, &mut |window| copy(from, window), target)?;
            match self.wanted() {
                Some((_, at)) if self.frames.source.part_id() == part && range.contains(&at) => offset = at,
                _ => return Ok(()),
            }
        }
    }

    /// Feeds a target all remaining objects, from a store whose objects can be read whole and at once.
    pub fn feed_all<T: Target>(
        &mut self,
        target: &mut T,
        get: &mut dyn FnMut(&mut T, &str) -> Option<Vec<u8>>,
    ) -> Result<(), Damaged> {
        while let Some((name, _)) = self.wanted() {
            let object = get(target, name);
            let (range, bytes) = (object.as_ref().map(|bytes| 0..bytes.len() as u64), object.unwrap_or_default());
            self.feed(range, true, &mut |from, window| window.copy_from_slice(&bytes[from..][..window.len()]), target)?;
        }
        Ok(())
    }

    fn feed_window(
        &mut self,
        length: Option<usize>,
        is_end: bool,
        copy: &mut dyn FnMut(&mut [u8]),
        target: &mut dyn Target,
    ) -> Result<(), Damaged> {
        let knew_length = self.frames.source.length.is_some();
        while !self.frames.source.push(length, is_end, copy) {
            if !matches!(self.evictor.make_room(target, 3 * WINDOW, 0), Ok(true)) {
                if let Some(shortage) = &self.shortage {
                    return Err(shortage.error());
                }
                self.run_out_of_memory(3 * WINDOW, target);
            }
        }
        let length = self.frames.source.length.filter(|_| !knew_length);
        self.report.bytes += length.unwrap_or(0);
        let is_read = match self.stage {
            Stage::Manifest => self.read_manifest(target)?,
            Stage::Chunk(_) => {
                length.map_or(Ok(false), |length| self.check_chunk(length, target))? || self.read_frames(target)?
            }
            Stage::Patches => {
                length.map_or(Ok(false), |length| self.check_patches(length))? || self.read_frames(target)?
            }
            Stage::Log(number) if length == Some(0) && self.frames.source.is_missing => {
                // Over quota, Firefox may keep only the later parts of a failed write. A gap in the log is still noticed.
                if self.may_tear && !self.store.appends {
                    self.torn = Some((log_name(number), 0, 0));
                } else {
                    self.end_log(log_name(number), 0, "it is missing or lacks its first part")?;
                }
                true
            }
            _ => self.read_frames(target)?,
        };
        if crate::keyspace::STORES_VALUES {
            target.stage_data();
        }
        if self.abandon_early_reads(target) || is_read {
            self.next_object(target)?;
        }
        Ok(())
    }

    /// The name of the object that is being read, for errors.
    fn name(&self) -> String {
        match &self.stage {
            Stage::Chunk(chunk) => chunk.name(),
            Stage::Patches => Patches::of(&self.manifest).name,
            Stage::Log(number) => log_name(*number),
            Stage::Manifest | Stage::Done => MANIFEST.into(),
        }
    }

    /// Processes the buffered frames of a chunk or a log segment. Returns true when the object needs no more input.
    fn read_frames(&mut self, target: &mut dyn Target) -> Result<bool, Damaged> {
        let kind = match self.stage {
            Stage::Chunk(_) => Kind::Segment,
            Stage::Patches => Kind::Patch,
            Stage::Log(_) => Kind::Log,
            _ => return Ok(true),
        };
        let mut frames = std::mem::take(&mut self.frames);
        let is_read = loop {
            let is_abandoned = if kind == Kind::Log { self.ended } else { self.shortage.is_some() };
            if is_abandoned {
                break true;
            }
            match frames.next(kind) {
                Event::NeedsInput => break false,
                Event::Newer(frame) => return Err(newer(self.name(), frame.start, frame.version)),
                Event::Body(body) => self.read_body(kind, &body, target)?,
                Event::End => {
                    if !self.keys.reset() {
                        self.damage(self.name(), frames.source.position(), "its last value is incomplete")?;
                    }
                    break true;
                }
                Event::Corrupt { offset, .. } if kind != Kind::Log => {
                    self.keys.skip();
                    self.damage(self.name(), offset, "segment checksum mismatch")?;
                }
                // A crash cuts off the end of a log, so intact frames after the damage point to another cause. Objects
                // that are written whole are never cut.
                Event::Corrupt { offset, has_more } if has_more || !self.may_tear => {
                    self.end_log(self.name(), offset, "frame checksum mismatch")?;
                }
                Event::Corrupt { offset, .. } => {
                    self.torn = Some((self.name(), offset, frames.source.position() - offset));
                }
            }
        };
        self.frames = frames;
        Ok(is_read)
    }

    fn read_body(&mut self, kind: Kind, body: &Body, target: &mut dyn Target) -> Result<(), Damaged> {
        let result = match kind {
            Kind::Log => self.read_log(body, target)?,
            Kind::Patch => self.replayer.replay_patch(body, target, &mut self.evictor),
            _ => self.keys.load(body, target, &mut self.evictor),
        };
        match result {
            Ok(()) => Ok(()),
            Err(Failure::Lacks(family)) => Err(lacking(self.name(), body.frame.start, family)),
            Err(Failure::Store(what)) => Err(Damaged { object: self.name(), offset: 0, what, cause: Cause::Store }),
            Err(Failure::Databases) => Err(too_few_databases(target)),
            Err(Failure::Corrupt(what)) if kind == Kind::Log => self.end_log(self.name(), body.frame.start, what),
            Err(Failure::Corrupt(what)) => {
                self.keys.skip();
                self.damage(self.name(), body.frame.start, what)
            }
            Err(Failure::NoMemory(needed)) => {
                self.run_out_of_memory(needed, target);
                Ok(())
            }
        }
    }

    /// Drops the loaded data, and starts to work out the limit that the store needs.
    fn run_out_of_memory(&mut self, needed: usize, target: &mut dyn Target) {
        let mut shortage = Shortage::new(target.usage(), needed);
        if target.space().stored.is_staging() {
            shortage.blame_largest(self.keys.undivided_key(), target.space());
        }
        match self.stage {
            Stage::Chunk(_) | Stage::Patches => shortage.add_snapshot(&self.manifest, self.keys.bytes),
            _ => shortage.add_frame(self.log_frame),
        }
        (self.shortage, self.replays_frame) = (Some(shortage), false);
        (self.keys, self.replayer) = Default::default();
        self.drop_data(target);
    }

    fn drop_data(&mut self, target: &mut dyn Target) {
        let space = target.space();
        for db in 0..space.databases() {
            space.flush(db, false);
        }
        space.changes.dirty = 0;
        self.chunks.clear();
        self.keys.count = 0;
    }

    /// Discards the rest of the log because of corruption.
    fn end_log(&mut self, object: String, offset: u64, what: impl Into<String>) -> Result<(), Damaged> {
        self.ended = true;
        self.damage(object, offset, what)
    }

    /// Reports corruption as an error, or records it when salvaging.
    fn damage(&mut self, object: String, offset: u64, what: impl Into<String>) -> Result<(), Damaged> {
        let damaged = Damaged { object, offset, what: what.into(), cause: Cause::Corrupt };
        if !self.salvage {
            return Err(damaged);
        }
        self.report.lost.push(damaged);
        Ok(())
    }

    /// Returns true when the manifest has been read, from all of its parts.
    fn read_manifest(&mut self, target: &mut dyn Target) -> Result<bool, Damaged> {
        let source = &self.frames.source;
        if !source.is_complete() {
            return Ok(false);
        }
        if source.is_missing {
            let other = |name: &&String| name.starts_with(CHUNKS) || name.starts_with(LOGS);
            if let Some(name) = self.listed.iter().find(other).cloned() {
                self.damage(MANIFEST.into(), 0, format!("it is missing, but {name} exists"))?;
            }
            return Ok(true);
        }
        // Reading copies the function libraries.
        let length = source.bytes().len();
        if length > crate::memory::UNCHECKED && !crate::memory::can_allocate_block(length) {
            return Err(Shortage::new(target.usage(), length.saturating_mul(2)).error());
        }
        let manifest = match Manifest::read(source.bytes()) {
            Ok(Found::Manifest(manifest)) => manifest,
            Ok(Found::Parts(names)) if !names.is_empty() => {
                self.frames.open(names);
                return Ok(false);
            }
            Err(FrameError::Newer(version)) => return Err(newer(MANIFEST.into(), 0, version)),
            _ => return self.damage(MANIFEST.into(), 0, "checksum mismatch").map(|()| true),
        };
        if cfg!(not(feature = "scripts")) && !manifest.libraries.is_empty() {
            return Err(lacking(MANIFEST.into(), 0, "functions"));
        }
        // Loading on demand would never look at these patches.
        let segments = target.space().databases() * SEGMENTS;
        if manifest.chunks.iter().any(|chunk| chunk.patch > 0 && chunk.from as usize >= segments) {
            return Err(too_few_databases(target));
        }
        take_ledger(manifest.ledger, MANIFEST, target)?;
        note_stored(manifest.largest_stored as usize);
        if manifest.has_pages() {
            self.take_page_tables(manifest.page_tables.as_deref(), target)?;
        }
        target.space().set_libraries(manifest.libraries.clone());
        target.space().restart_policy(manifest.at);
        target.space().restore_policy(&manifest.policy);
        (self.report.found, self.report.snapshot_at) = (manifest.snapshot > 0, manifest.at);
        (self.lacks_manifest, self.sequence) = (false, manifest.sequence);
        self.chunks =
            manifest.chunks.iter().rev().filter(|chunk| chunk.bytes > 0 && chunk.parts > 0).cloned().collect();
        // A large element briefly exists twice, so the largest ones are loaded first, while there is memory to spare.
        let largest = |chunk: &Chunk| chunk.summary.map_or(0, |summary| summary.largest);
        sort_by(&mut self.chunks, |a, b| largest(a).cmp(&largest(b)));
        self.is_deferred = IS_BUILT && target.on_demand().is_some_and(|(state, space)| state.defer(&manifest, space));
        if self.is_deferred {
            // The data fits, and evicting from a part of it would be wrong.
            (self.chunks, self.evictor) = (Vec::new(), Evictor::new(false));
        }
        self.begin_early_reads(&manifest, target);
        if manifest.log {
            self.find_logs(manifest.log_from);
        }
        self.manifest = Manifest { policy: Vec::new(), page_tables: None, ..manifest };
        Ok(true)
    }

    /// Lists the log's segments from a number on.
    fn find_logs(&mut self, from: u64) {
        let mut found: Vec<(u64, u32)> = Vec::new();
        for (number, _) in self.listed.iter().filter_map(|name| log_number(name)) {
            match found.last_mut() {
                Some(last) if last.0 == number => last.1 += 1,
                _ if number >= from => found.push((number, 1)),
                _ => {}
            }
        }
        self.logs = found.into_iter().rev().map(|(number, parts)| self.log_segment(number, parts)).collect();
    }

    /// Moves on to the next object.
    fn next_object(&mut self, target: &mut dyn Target) -> Result<(), Damaged> {
        self.complete_early_keys(target)?;
        let mut names = Vec::new();
        if let Some(chunk) = self.chunks.pop() {
            chunk.names(&mut names);
            self.frames.open(names);
            self.stage = Stage::Chunk(chunk);
            return Ok(());
        }
        self.keys.free_buffers();
        let has_replayed = target.early_reads().is_some_and(|early| early.is_serving());
        if !has_replayed && !matches!(self.stage, Stage::Patches | Stage::Log(_)) {
            // Only what the log changes from here on differs from the snapshot.
            let tracker = &mut target.space().tracker;
            tracker.set_written(tracker.all(), false);
            Patches::of(&self.manifest).names(&mut names);
            if !names.is_empty() && !self.is_deferred && self.shortage.is_none() {
                self.frames.open(names);
                self.stage = Stage::Patches;
                return Ok(());
            }
            names.clear();
        }
        // The manifest's summaries already include the patches.
        target.space().take_measured();
        if let Some(log) = self.logs.pop().filter(|_| !self.ended) {
            self.frames.open(log.names);
            // A put is atomic, so a segment that is a single put cannot be torn.
            self.may_tear = self.store.appends || !log.is_single;
            self.stage = Stage::Log(log.number);
            return Ok(());
        }
        self.stage = Stage::Done;
        if let Some(shortage) = &self.shortage {
            return Err(shortage.error());
        }
        if target.space().stored.is_staging() {
            self.join_staged_pages(target)?;
        }
        self.evictor.finish(target);
        self.salvage_pages(target.space());
        if self.evictor.has_evicted() {
            let Evictor { keys, records, .. } = self.evictor;
            let what = format!("evicted {keys} keys and skipped {records} log records to fit in memoryLimit");
            self.report.lost.push(Damaged { object: String::new(), offset: 0, what, cause: Cause::Memory });
        }
        Ok(())
    }

    /// Compares a chunk's length with the manifest. Returns true if the rest of the chunk cannot be used.
    fn check_chunk(&mut self, length: u64, target: &mut dyn Target) -> Result<bool, Damaged> {
        let Stage::Chunk(chunk) = &self.stage else { return Ok(true) };
        let (name, is_missing) = (chunk.name(), self.frames.source.is_missing);
        if is_missing && self.store.eventual {
            self.start_empty(&chunk.clone(), target);
        } else if is_missing {
            self.damage(name, length, "it is missing or incomplete")?;
        } else if length != chunk.bytes {
            self.damage(name, length, format!("found {length} bytes, but the manifest expects {}", chunk.bytes))?;
        }
        if is_missing {
            self.keys.reset();
        }
        Ok(is_missing)
    }

    /// Compares the length of the patch object with the manifest. Returns true if the rest of it cannot be used.
    fn check_patches(&mut self, length: u64) -> Result<bool, Damaged> {
        let patches = Patches::of(&self.manifest);
        if length != patches.len() {
            self.damage(patches.name, length, "it is missing or incomplete")?;
        }
        Ok(self.frames.source.is_missing)
    }

    /// Handles a chunk that an eventually consistent store does not return. Partial data would be wrong, so all is
    /// dropped.
    fn start_empty(&mut self, chunk: &Chunk, target: &mut dyn Target) {
        let mut names = Vec::new();
        chunk.names(&mut names);
        self.unread = names.pop();
        if !self.salvage {
            self.drop_data(target);
        }
        let what = if self.salvage { "it is missing" } else { "it is missing, so the database starts empty" };
        self.report.lost.push(Damaged { object: chunk.name(), offset: 0, what: what.into(), cause: Cause::Corrupt });
    }

    /// Takes a piece of a log frame. The outer error is for a gap in the log.
    fn read_log(&mut self, body: &Body, target: &mut dyn Target) -> Result<Result<(), Failure>, Damaged> {
        let (mut bytes, frame) = (body.bytes, body.frame);
        if body.is_first {
            let Some(header) = Header::take(&mut bytes, frame.version) else {
                return Ok(Err(Failure::Corrupt("invalid frame".into())));
            };
            self.log_frame = FrameSize { bytes: frame.end - frame.start, memory: header.memory };
            let is_current = header.epoch == self.manifest.epoch;
            if let Some(shortage) = &mut self.shortage {
                shortage.add_frame(self.log_frame);
                return Ok(Ok(()));
            }
            if is_current && header.first > self.sequence + 1 {
                let (object, offset, _) = self.torn.take().unwrap_or((self.name(), frame.start, 0));
                let what = format!("log records {} to {} are missing", self.sequence + 1, header.first - 1);
                return self.end_log(object, offset, what).map(Ok);
            }
            // A frame is written twice if the first write was not known to have succeeded.
            self.replays_frame = is_current && header.first == self.sequence + 1;
            if self.replays_frame {
                take_ledger(header.ledger, &self.name(), target)?;
            }
            self.log_bytes += self.log_frame.bytes;
            self.replayer.begin_frame(Kind::Log);
            if let Some((state, _)) = target.on_demand() {
                state.indexing = Some(header.has_notes);
            }
        }
        if !self.replays_frame {
            return Ok(Ok(()));
        }
        let result = self.replayer.replay(bytes, body.is_last, target, &mut self.evictor);
        if result.is_ok() && body.is_last {
            self.torn = None;
            self.sequence += self.replayer.count;
            self.report.effects += self.replayer.count;
        }
        Ok(result)
    }
}

/// Gives the keyspace the totals of the stored values, as of a manifest or a log frame.
fn take_ledger(ledger: Option<Ledger>, object: &str, target: &mut dyn Target) -> Result<(), Damaged> {
    let stored = &mut target.space().stored;
    if crate::keyspace::STORES_VALUES && ledger.is_some() && stored.disk().is_none() {
        return Err(unsupported(
            object.into(),
            0,
            "it was written with maxstorage, which this storage does not support".into(),
        ));
    }
    stored.set_ledger(ledger);
    Ok(())
}

fn newer(object: String, offset: u64, version: u8) -> Damaged {
    if matches!(version, super::STORED_VERSION..=super::PARTS_VERSION) {
        return lacking(object, offset, "values of maxstorage");
    }
    unsupported(object, offset, format!("format version {version} was written by a later release. Upgrade Cachelet"))
}

/// The error for data of a command group that this build omits.
fn lacking(object: String, offset: u64, family: &str) -> Damaged {
    unsupported(object, offset, format!("it contains {family}, which require the full build of Cachelet"))
}

fn too_few_databases(target: &mut dyn Target) -> Damaged {
    let what = format!("the data uses more than {} databases", target.space().databases());
    Damaged { object: String::new(), offset: 0, what, cause: Cause::Databases }
}

fn unsupported(object: String, offset: u64, what: String) -> Damaged {
    Damaged { object, offset, what, cause: Cause::Unsupported }
}

fn log_name(number: u64) -> String {
    format!("{LOGS}{number:012}")
}

/// Parses the name of a log object into the numbers of its segment and its part.
fn log_number(name: &str) -> Option<(u64, u32)> {
    let rest = name.strip_prefix(LOGS)?;
    let (number, part) = rest.split_once('.').unwrap_or((rest, "0"));
    Some((number.parse().ok()?, part.parse().ok()?))
}
