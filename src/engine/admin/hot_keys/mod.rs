//! Finds the keys whose commands take the most time or traffic, for HOTKEYS.
//!
//! While a collection is active, no command takes a fast path or is served from the host's read cache, so those paths
//! need no code for it. A host whose engine does not outlive an idle period stores the collection: see [`Store`].

mod collection;
mod commands;
mod format;
mod sketch;

pub use commands::TABLE;

use super::metrics::Stopwatch;
use crate::bytes::SlotSet;
use crate::commands::spec::Spec;
use crate::engine::Engine;
use crate::keyspace::Keyspace;
use crate::memory::{Mover, Relocate};
use crate::resp::{Args, Fault};
use collection::Collection;

/// Whether this build has HOTKEYS. Checking it lets the compiler remove the code from other builds.
const IS_SUPPORTED: bool = cfg!(feature = "monitoring");

/// The most keys that GET lists.
const MAX_COUNT: u64 = 64;

/// How long new counts wait to be stored. A Durable Object needs no alarm for this delay, and stays awake during it.
const SAVE_DELAY_MS: i64 = 1_000;

/// Replaces the stored collection, or deletes it if the bytes are empty. The error is the reason for a failure.
pub type Store = fn(&[u8]) -> Result<(), String>;

/// The state of HOTKEYS.
#[derive(Default)]
pub struct HotKeys {
    collection: Option<Box<Collection>>,
    /// It remains set after the collection's end, until a command notices that.
    is_active: bool,
    store: Option<Store>,
    /// When to store the counts that are only in memory.
    save_at: Option<i64>,
}

/// A seed that depends on the engine's, without using up any of its random numbers.
fn seed_of(keyspace: &Keyspace) -> u64 {
    keyspace.seed ^ keyspace.now_us() as u64
}

impl HotKeys {
    /// Whether commands must be passed to [`HotKeys::record`].
    #[inline(always)]
    pub(in crate::engine) fn is_active(&self) -> bool {
        IS_SUPPORTED && self.is_active
    }

    /// The collection, unless it has ended.
    fn running(&mut self, now: i64) -> Option<&mut Collection> {
        self.is_active &= self.collection.as_ref().is_some_and(|collection| now < collection.options.end);
        self.collection.as_deref_mut().filter(|_| self.is_active)
    }

    /// Prepares for a command. Returns the time for [`HotKeys::record`].
    pub(in crate::engine) fn begin(
        &mut self,
        spec: &Spec,
        args: Args,
        stopwatch: Option<Stopwatch>,
    ) -> Option<(Stopwatch, u64)> {
        let collection = self.collection.as_mut()?;
        if spec.runs_script() {
            collection.declare(spec, args);
        }
        stopwatch.filter(|_| collection.options.is_timed).map(|stopwatch| (stopwatch, stopwatch()))
    }

    /// Counts a command that has finished.
    pub(in crate::engine) fn record(&mut self, finished: Finished, now: i64) {
        let Some(collection) = self.running(now) else { return };
        let Finished { spec, args, begun, reply_bytes, is_in_script } = finished;
        let read_clock = || begun.map_or(0, |(stopwatch, at)| stopwatch().saturating_sub(at));
        let nanos = read_clock();
        if collection.add(spec, args, nanos, reply_bytes, is_in_script) {
            collection.overhead = collection.overhead.saturating_add(read_clock().saturating_sub(nanos));
            self.save_at = self.save_at.or(self.store.map(|_| now + SAVE_DELAY_MS));
        }
    }

    /// The collection as bytes, which are empty if there is none. Returns `None` if there is no memory for them.
    pub fn export(&self) -> Option<Vec<u8>> {
        self.collection.as_ref().map_or(Some(Vec::new()), |collection| collection.encode())
    }

    /// Makes the collection outlive the engine. The host passes the stored bytes to [`Engine::import_hot_keys`].
    pub fn set_store(&mut self, store: Store) {
        self.store = Some(store);
    }

    fn save(&mut self) -> Result<(), Fault> {
        self.save_at = None;
        let Some(store) = self.store else { return Ok(()) };
        let bytes = self.export().ok_or(Fault::NO_MEMORY)?;
        store(&bytes).map_err(|reason| Fault::made(format!("ERR cannot store the hotkey tracking session: {reason}")))
    }

    pub(in crate::engine) fn next_tick(&self) -> Option<i64> {
        self.save_at.filter(|_| IS_SUPPORTED)
    }

    pub(in crate::engine) fn tick(&mut self, now: i64) {
        if self.next_tick().is_some_and(|at| at <= now) {
            // The host logs a failure, and the next command schedules another attempt.
            let _ = self.save();
        }
    }

    pub(in crate::engine) fn heap_bytes(&self) -> usize {
        self.collection.as_ref().filter(|_| IS_SUPPORTED).map_or(0, |collection| collection.heap_bytes())
    }
}

/// A command for [`HotKeys::record`].
pub(in crate::engine) struct Finished<'a> {
    pub spec: &'a Spec,
    pub args: Args<'a>,
    pub begun: Option<(Stopwatch, u64)>,
    pub reply_bytes: usize,
    /// Whether a script has called it.
    pub is_in_script: bool,
}

impl Engine {
    /// Replaces the collection with the result of [`HotKeys::export`]. With `moved`, it instead adds the keys of those slots,
    /// which come from another shard. Returns false if the bytes are invalid, or if there is no memory for them.
    pub fn import_hot_keys(&mut self, bytes: &[u8], moved: Option<&SlotSet>) -> bool {
        let hot_keys = &mut self.hot_keys;
        if moved.is_none() {
            hot_keys.collection = None;
        }
        let seed = seed_of(&self.keyspace);
        let is_read =
            bytes.is_empty() || Collection::decode_into(&mut hot_keys.collection, bytes, moved, seed).is_some();
        if !is_read && moved.is_none() {
            hot_keys.collection = None;
        }
        hot_keys.is_active = true;
        hot_keys.running(self.keyspace.now());
        self.sessions.next_epoch();
        is_read && hot_keys.save().is_ok()
    }
}

/// The Hotkeys section of INFO.
#[cfg(feature = "monitoring")]
pub(super) fn info(engine: &Engine, section: &mut super::metrics::Section) {
    let hot_keys = &engine.hot_keys;
    let Some(collection) = &hot_keys.collection else { return };
    let is_active = hot_keys.is_active && engine.keyspace.now() < collection.options.end;
    section.line("hotkeys-tracking-active", is_active as u8);
    if collection.options.is_timed {
        section.line("hotkeys-cmd-cpu-time", collection.overhead / 1_000_000);
    }
}

impl Relocate for HotKeys {
    fn relocate(&mut self, mover: &mut Mover) {
        if let Some(collection) = self.collection.as_mut().filter(|_| IS_SUPPORTED) {
            collection.relocate(mover);
            mover.boxed(collection);
        }
    }
}

#[cfg(test)]
mod tests;
