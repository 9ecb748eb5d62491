//! The persistence calls of the wasm boundary. The engine does no I/O, so the host drives them.
//!
//! To open a store, it calls `begin_recovery`, passes each object that `wanted` names to `recover`, and calls
//! `end_recovery`. From then on it takes one request at a time from `next_request`, performs it, and reports the
//! result. The other calls cover loading on demand, waiting for durability, and shutdown.

use super::shapes::{Recovered, cache_field_names, to_js};
use super::{Door, allocator, at, micros};
use crate::catalog::numbers::{action, erase, operation, replies, store as flag};
use crate::engine::SessionId;
use crate::persist::{
    Action, Cause, Erase, Goal, Mode, Operation, ReadResult, Reader, Recovery, Replies, Store, WriteError,
};
use js_sys::{Function, Reflect, Uint8Array};
use wasm_bindgen::prelude::*;

/// About how many bytes are fetched ahead from an asynchronous store.
const PREFETCH: u64 = 2 << 20;

/// The same while clients may ask for another chunk, which would have to wait for those bytes.
const EARLY_PREFETCH: u64 = 256 << 10;

#[wasm_bindgen]
extern "C" {
    /// The host's receiver for the operations of a request.
    pub type RequestSink;

    /// Takes an operation of one of the kinds in [`operation`]. It must copy the slices, and must not call the engine.
    #[wasm_bindgen(method, js_name = addOperation)]
    fn add(this: &RequestSink, kind: u32, name: &[u8], bytes: &[u8]);
}

/// Reads a store through the callback of [`Door::load_on_demand`].
struct StoreReader {
    read: Function,
    memory_limit: usize,
}

impl Reader for StoreReader {
    fn read(&self, name: &str, offset: u64, buffer: &mut [u8]) -> Result<Option<usize>, String> {
        let (name, offset) = (JsValue::from(name), JsValue::from(offset as f64));
        // SAFETY: the callback does not call the engine or keep the view, so memory cannot move while the view is used.
        let view = unsafe { Uint8Array::view_mut_raw(buffer.as_mut_ptr(), buffer.len()) };
        let result = self.read.call3(&JsValue::UNDEFINED, &name, &offset, &view).map_err(|_| "the read failed")?;
        result.as_string().map_or_else(|| Ok(result.as_f64().map(|count| buffer.len().min(count as usize))), Err)
    }

    fn reserve(&self, bytes: usize) {
        // usize::MAX stands for the whole address space, which needs no reservation.
        if self.memory_limit < usize::MAX {
            allocator::set_ceiling(self.memory_limit.saturating_sub(bytes).max(1));
        }
    }
}

/// A goal as a number for JavaScript: its kind in the lowest two bits.
fn encode_goal(goal: Goal) -> f64 {
    (match goal {
        Goal::Effect(number) => number << 2,
        Goal::Snapshot(number) => number << 2 | 1,
        Goal::Erased(number) => number << 2 | 2,
    }) as f64
}

fn decode_goal(goal: f64) -> Goal {
    match (goal as u64 >> 2, goal as u64 & 3) {
        (number, 0) => Goal::Effect(number),
        (number, 1) => Goal::Snapshot(number),
        (number, _) => Goal::Erased(number),
    }
}

#[wasm_bindgen]
impl Door {
    /// Makes the next recovery leave chunks in the store until they are needed. `read(name, offset, buffer)` returns the
    /// number of bytes that it has copied, `undefined` if the object does not exist, or an error message.
    /// Returns false in the slim build.
    pub fn load_on_demand(&mut self, read: Function) -> bool {
        let engine = &mut self.inner.engine;
        let memory_limit = engine.memory.usage().map_or(usize::MAX, |usage| usage.limit);
        engine.persist.load_on_demand(&engine.memory, Box::new(StoreReader { read, memory_limit }))
    }

    /// Defers the removal of expired keys while nothing depends on it. Without `has_alarm`, it requests no tick for that.
    pub fn defer_expiry(&mut self, has_alarm: bool) {
        self.inner.engine.expiry.defer(&self.inner.engine.memory, &self.inner.engine.metrics, has_alarm);
    }

    /// See [`crate::engine::Engine::prepare_key_count`].
    pub fn prepare_key_count(&mut self, now: f64) {
        self.inner.engine.set_clock(micros(now));
        self.inner.engine.prepare_key_count();
    }

    /// Lets the next recovery serve reads before it is complete.
    pub fn allow_early_reads(&mut self) {
        self.inner.engine.loading.allow_early_reads();
    }

    /// Runs the waiting commands whose data has been loaded. Returns whether reads are being served early.
    pub fn serve_early_reads(&mut self, now: f64) -> bool {
        self.inner.engine.set_clock(micros(now));
        self.inner.engine.serve_early_reads()
    }

    /// Loads every chunk. Paged keys and stored values stay in the store.
    pub fn load_all(&mut self) -> Result<(), JsError> {
        self.inner.engine.load_all_chunks().map_err(|fault| JsError::new(&fault.text()))
    }

    /// Announces that a store will be attached, so that CONFIG accepts the persistence parameters.
    pub fn expect_store(&mut self) {
        self.inner.engine.expect_store();
    }

    /// Begins a recovery. `object`, `operations` and `bytes` are the limits of the [`Store`], and `flags` are those of
    /// [`flag`]. `listed` has the sorted names of all objects, one per line. `salvage` and `evict` are values of the
    /// `recover` option.
    #[allow(clippy::too_many_arguments)]
    pub fn begin_recovery(
        &mut self,
        object: f64,
        operations: f64,
        bytes: f64,
        flags: u32,
        listed: &str,
        salvage: bool,
        evict: bool,
    ) {
        cache_field_names();
        // A frame's length is a `u32`, so no piece may come near that size.
        let size = |number: f64| (number as usize).min(1 << 30);
        let store = Store {
            object: size(object),
            operations: size(operations),
            bytes: size(bytes),
            appends: flags & flag::APPENDS != 0,
            logs: flags & flag::LOGS != 0,
            eventual: flags & flag::EVENTUAL != 0,
            synchronous: flags & flag::SYNCHRONOUS != 0,
            holds_output: flags & flag::HOLDS_OUTPUT != 0,
            in_browser: flags & flag::IN_BROWSER != 0,
        };
        let mode = match (salvage, evict) {
            (true, _) => Mode::Salvage,
            (_, true) => Mode::Evict,
            _ => Mode::Refuse,
        };
        let listed = listed.lines().map(str::to_owned).collect();
        self.inner.recovery = Some(self.inner.engine.begin_recovery(store, listed, mode));
    }

    /// The object that the recovery needs next, and with `prefetch` those that follow, one per line.
    pub fn wanted(&mut self, prefetch: bool) -> String {
        let inner = &mut *self.inner;
        let Some(recovery) = &mut inner.recovery else { return String::new() };
        let early = inner.engine.loading.serving_early().inspect(|early| recovery.prefer_requested(early));
        let ahead = if early.is_some() { EARLY_PREFETCH } else { PREFETCH };
        let Some((name, _)) = recovery.wanted() else { return String::new() };
        let mut names = if prefetch { recovery.upcoming(ahead) } else { Vec::new() };
        names.insert(0, name.into());
        names.join("\n")
    }

    /// The offset to read from in the wanted object.
    pub fn wanted_offset(&self) -> f64 {
        self.inner.recovery.as_ref().and_then(Recovery::wanted).map_or(0, |(_, offset)| offset) as f64
    }

    /// Takes the wanted object's bytes from `start` on, or `undefined` if it does not exist. `is_end` says that the
    /// object ends with them. Throws if the store cannot be loaded. The error has the reason, without advice, in
    /// `tooFewDatabases` if that is the problem, and otherwise in `unreadable`.
    pub fn recover(&mut self, bytes: Option<Uint8Array>, start: f64, is_end: bool) -> Result<(), JsValue> {
        let inner = &mut *self.inner;
        let Some(recovery) = &mut inner.recovery else { return Ok(()) };
        let range = bytes.as_ref().map(|bytes| start as u64..start as u64 + u64::from(bytes.length()));
        let mut copy = |from: usize, window: &mut [u8]| {
            bytes.iter().for_each(|bytes| bytes.subarray(from as u32, (from + window.len()) as u32).copy_to(window));
        };
        recovery.feed(range, is_end, &mut copy, &mut inner.engine).map_err(|damaged| {
            inner.engine.keyspace.stored.discard_staged();
            let advice = match damaged.cause {
                Cause::Corrupt => ". To load the intact data and discard the rest, open with recover: \"salvage\"",
                Cause::Memory if inner.engine.residency.has_store_failed() => {
                    ". The storage is full or failing, so maxstorage could not move enough values out of memory"
                }
                Cause::Memory => ". To evict keys until the rest fits, open with recover: \"evict\"",
                Cause::Databases => ". Raise the databases option (--databases for a server)",
                Cause::Unsupported | Cause::Store => "",
            };
            let error = JsValue::from(JsError::new(&format!("{damaged}. Nothing was changed{advice}")));
            if damaged.cause == Cause::Store {
                return error;
            }
            let property = if damaged.cause == Cause::Databases { "tooFewDatabases" } else { "unreadable" };
            // Setting a property of a new Error cannot fail.
            let _ = Reflect::set(&error, &property.into(), &damaged.to_string().into());
            error
        })
    }

    /// Ends the recovery, and returns its report. Changes are persisted from now on.
    pub fn end_recovery(&mut self, now: f64) -> JsValue {
        let Some(recovery) = self.inner.recovery.take() else { return JsValue::UNDEFINED };
        to_js(&Recovered::from(self.inner.engine.end_recovery(recovery, micros(now))))
    }

    /// Passes the operations of the next request to `sink`. Returns whether it is durable, or `None` if there is none.
    /// A request has either reads, which `store_was_read` answers, or writes, which `wrote` answers. One without
    /// operations is a sync. For `flushing`, see [`crate::persist::Persistence::next_write`].
    pub fn next_request(&mut self, now: f64, flushing: u32, sink: &RequestSink) -> Option<bool> {
        let engine = &mut self.inner.engine;
        engine.set_clock(micros(now));
        if let Some(names) = engine.persist.next_read() {
            names.into_iter().for_each(|name| sink.add(operation::GET, name.as_bytes(), &[]));
            return Some(false);
        }
        let write = engine.next_write(flushing)?;
        for (kind, name, bytes) in write.operations {
            let kind = match kind {
                Operation::Put => operation::PUT,
                Operation::Append => operation::APPEND,
                Operation::Delete => operation::DELETE,
                Operation::Clear => operation::CLEAR,
            };
            sink.add(kind, name.as_bytes(), &bytes);
        }
        Some(write.durable)
    }

    /// Takes the result of a write: the store's message if it failed.
    pub fn wrote(&mut self, error: Option<String>, is_over_quota: bool, now: f64) {
        let engine = &mut self.inner.engine;
        engine.set_clock(micros(now));
        engine.wrote(match error {
            None => Ok(()),
            Some(error) if is_over_quota => Err(WriteError::Quota(error)),
            Some(error) => Err(WriteError::Other(error)),
        });
    }

    /// See [`crate::engine::Engine::rewrite_in_place`].
    pub fn rewrite_in_place(&mut self, bytes: u32, object_bytes: f64, is_last_resort: bool) -> bool {
        self.inner.engine.rewrite_in_place(bytes.into(), object_bytes as u64, is_last_resort)
    }

    /// See [`crate::engine::Engine::postpone_write`].
    pub fn postpone_write(&mut self, error: String) -> bool {
        self.inner.engine.postpone_write(error)
    }

    /// Answers write commands with MISCONF, because the store has lost writes that it had confirmed, and takes no more.
    pub fn refuse_writes(&mut self, reason: String) {
        self.inner.engine.persist.refuse_writes(reason);
    }

    /// Takes the result of the reads: the first object and whether the second exists, or the store's error.
    pub fn store_was_read(&mut self, first: Option<Vec<u8>>, has_second: bool, error: Option<String>, now: f64) {
        let engine = &mut self.inner.engine;
        engine.set_clock(micros(now));
        let found = ReadResult { manifest: first.as_deref(), has_missing_object: has_second };
        engine.store_was_read(error.map_or(Ok(found), Err));
    }

    /// Takes the names of all objects in a shared store, one per line, in order to find unreferenced chunks.
    pub fn store_was_listed(&mut self, names: &str) {
        self.inner.engine.persist.was_listed(names);
    }

    /// Records that the store is empty, and writes everything to it again. The write in progress is forgotten.
    pub fn rewrite_store(&mut self, now: f64) {
        let engine = &mut self.inner.engine;
        engine.set_clock(micros(now));
        engine.persist.rewrite_store(&mut engine.keyspace);
    }

    /// Records that the store is empty. Nothing is written until the next change.
    pub fn make_store_dormant(&mut self) {
        self.inner.engine.make_store_dormant();
    }

    /// Like `make_store_dormant`, and empties memory too. Returns false and does nothing while a script is running.
    pub fn clear_store(&mut self, libraries: bool) -> bool {
        self.inner.engine.clear_store(libraries)
    }

    /// Whether memory has writes that did not fit in the store's quota.
    pub fn lacks_writes(&self) -> bool {
        self.inner.engine.persist.quota.lacks_writes()
    }

    /// Requests that every change so far becomes durable now, and returns the argument for `is_durable`. `erasing` is
    /// one of [`erase`].
    pub fn request_durable(&mut self, now: f64, erasing: u32) -> f64 {
        let engine = &mut self.inner.engine;
        engine.set_clock(micros(now));
        encode_goal(engine.request_durable(match erasing {
            erase::ALL => Erase::All,
            erase::FLUSHED => Erase::Flushed,
            _ => Erase::Nothing,
        }))
    }

    /// Whether a goal has been reached. Throws the store's error if it cannot be reached for now.
    pub fn is_durable(&self, goal: f64) -> Result<bool, JsError> {
        self.inner.engine.persist.is_reached(decode_goal(goal)).map_err(|text| JsError::new(&text))
    }

    /// Whether a session's last command made a change that `appendfsync always` promises, and that is not durable yet.
    pub fn owes(&self, session: SessionId) -> bool {
        self.inner.engine.sessions.owes(session, &self.inner.engine.persist)
    }

    /// Whether the reply to every write waits for the log.
    pub fn logs_before_replying(&self) -> bool {
        self.inner.engine.persist.logs_before_replying()
    }

    /// The number of the last logged effect. The numbering continues when the store is reopened.
    pub fn last_effect(&self) -> f64 {
        self.inner.engine.persist.log.last() as f64
    }

    /// The number of the last logged effect of a session's commands, or 0.
    pub fn last_effect_of(&self, session: SessionId) -> f64 {
        self.inner.engine.sessions.last_effect_of(session) as f64
    }

    /// The number of the last effect that the store contained when it was opened.
    pub fn recovered_effect(&self) -> f64 {
        self.inner.engine.persist.log.recovered as f64
    }

    /// Sets whether changes are logged at once instead of in batches, for example because the page may be about to
    /// close.
    pub fn set_eager(&mut self, is_eager: bool) {
        self.inner.engine.persist.settings.is_eager = is_eager;
    }

    /// Whether the append-only log is on.
    pub fn logs(&self) -> bool {
        self.inner.engine.persist.log.is_on()
    }

    /// Whether a shutdown must write a snapshot.
    pub fn saves_at_end(&self) -> bool {
        self.inner.engine.shutdown.needs_snapshot(&self.inner.engine.persist)
    }

    /// Requests a shutdown as a signal does, with the options in a parameter such as `shutdown-on-sigterm`.
    pub fn end_as(&mut self, parameter: &str) {
        let engine = &mut self.inner.engine;
        engine.shutdown.request_by_signal(&engine.config.parameter(parameter).unwrap_or_default());
    }

    /// Whether the requested shutdown may proceed, or must wait for replicas. `undefined` if it was aborted.
    pub fn may_end(&mut self, now: f64) -> Option<bool> {
        self.inner.engine.set_clock(super::micros(now));
        self.inner.engine.may_end()
    }

    /// Reports that the final writes have failed. Returns whether that aborts the shutdown.
    pub fn refuse_shutdown(&mut self) -> bool {
        self.inner.engine.refuse_shutdown()
    }
}

/// The state of the store after the last command. JavaScript reads it from memory, which saves a call per command.
#[repr(C)]
#[derive(Default)]
pub struct Status {
    /// 1 if the host has anything to do or to check.
    needs_host: u32,
    /// One of [`replies`].
    replies: u32,
    /// The result of [`door_store_action`] for a host that is not about to reply to connections.
    action: u32,
}

impl super::Inner {
    #[inline(always)]
    pub(super) fn update_store_status(&mut self) {
        if self.engine.persist.is_attached() {
            let action = self.store_action(false);
            self.store_status.action = action;
            self.store_status.needs_host = (action != action::NONE || self.engine.persist.needs_checking()).into();
        }
    }

    fn store_action(&mut self, is_replying: bool) -> u32 {
        self.update_replies();
        match self.engine.persist.action(self.engine.keyspace.now(), is_replying) {
            Action::None => action::NONE,
            Action::Tick => action::TICK,
            Action::WriteNow => action::WRITE_NOW,
            Action::WriteSoon => action::WRITE_SOON,
            Action::HoldAndWriteSoon => action::HOLD_AND_WRITE_SOON,
            Action::Flush => action::FLUSH,
        }
    }

    #[inline]
    fn update_replies(&mut self) -> u32 {
        self.store_status.replies = match self.engine.persist.replies() {
            Replies::Free => replies::FREE,
            Replies::Held => replies::HELD,
            Replies::Failing => replies::FAILING,
        };
        self.store_status.replies
    }
}

/// The address of the [`Status`].
///
/// # Safety
/// See [`super::door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_store_status(door: *mut u8) -> *const Status {
    &raw const unsafe { at(door) }.store_status
}

/// Whether replies may be sent now, as one of [`replies`].
///
/// # Safety
/// See [`super::door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_replies(door: *mut u8) -> u32 {
    unsafe { at(door) }.update_replies()
}

/// The host's next action, as one of [`action`]. `is_replying` is 1 if it is about to send replies to connections.
///
/// # Safety
/// See [`super::door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_store_action(door: *mut u8, is_replying: u32) -> u32 {
    unsafe { at(door) }.store_action(is_replying != 0)
}
