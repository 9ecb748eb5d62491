//! Loads the stored values that a command needs, after its keys, and keeps them in memory until it has run.
//! `keyspace::stored` has the design. If a value cannot be loaded, the command returns the error and has changed nothing.

use super::shortage::Eviction;
use crate::commands::spec::{Spec, flags, marks};
use crate::commands::strings::reads_old_value;
use crate::engine::Engine;
use crate::engine::command::table::Command;
use crate::keyspace::{Entry, Handle, Keyspace, Reference, Value};
use crate::memory::{Need, RESERVE, largest_stored, push_sparing};
use crate::persist::Failure;
use crate::rdb::{StoredError, VALUES_TOO_LARGE, ValueLoader, describe_unreadable, load_value};
use crate::resp::{Args, Fault};

/// A write to values above this fraction makes the next checkpoint rewrite their chunks.
const PINNED_SHARE: usize = 32;

/// Why a value was not loaded.
pub(in crate::engine) struct Unloadable {
    error: StoredError,
    message: String,
}

impl Unloadable {
    fn new(space: &Keyspace, key: Handle, error: StoredError) -> Self {
        let message = describe_unreadable(space.entry_of(key, Entry::is_unloaded).map_or(b"", Entry::key), &error);
        Unloadable { error, message }
    }

    pub(super) fn lacks_memory(&self) -> bool {
        matches!(self.error, StoredError::NoMemory(_))
    }

    fn no_memory(bytes: usize) -> Self {
        Unloadable { error: StoredError::NoMemory(bytes), message: String::new() }
    }

    /// What that means for the replay of an effect. One that changes only the key of a corrupt value is skipped, so that the
    /// rest of the data loads and only that key keeps failing.
    pub(in crate::engine) fn in_replay(self, spec: &Spec, args: Args) -> Result<(), Failure> {
        let mut keys = 0;
        spec.visit_keys(args, &mut |_, _| keys += 1);
        match self.error {
            StoredError::NoMemory(bytes) => Err(Failure::NoMemory(bytes)),
            StoredError::Corrupt if keys == 1 => Ok(()),
            StoredError::Corrupt => Err(Failure::Corrupt(self.message)),
            StoredError::Store(_) => Err(Failure::Store(self.message)),
        }
    }
}

impl From<Unloadable> for Fault {
    fn from(Unloadable { error, message }: Unloadable) -> Fault {
        match error {
            // Repeating the command would not help, and a `Fault::Text` would be repeated.
            StoredError::NoMemory(_) => Fault::made(VALUES_TOO_LARGE),
            _ => Fault::made(format!("IOERR {message}")),
        }
    }
}

/// An extended stream is never stored whole, but can have parts. A root that seems small becomes storable if a waiting step
/// folds it before the command runs.
fn is_large(space: &Keyspace, entry: &Entry) -> bool {
    let may_be_folded = || space.stored.next_untidy().is_some() && entry.root().is_some();
    entry.is_storable() || entry.value().is_extended_stream() || may_be_folded()
}

/// Protects the large values that a command can access, and returns the memory of those that must be loaded.
fn begin_use(space: &mut Keyspace, db: usize, spec: &Spec, args: Args) -> Result<usize, Unloadable> {
    let (mut keys, mut is_complete) = (Vec::new(), true);
    let sets_string = spec.is_marked(marks::SETS_STRING);
    if !spec.is_marked(marks::IGNORES_VALUES) && !spec.runs_script() && (!sets_string || reads_old_value(spec, args)) {
        spec.visit_keys(args, &mut |index, usage| {
            let Some(key) = args.get(index).filter(|_| usage != "not_key" && !usage.starts_with("OW")) else { return };
            let is_live = |entry: &&Entry| space.suspends_expiry || entry.expire_at().is_none_or(|at| at > space.now());
            if space.find(db, key).filter(is_live).is_some_and(|entry| is_large(space, entry)) {
                is_complete &= push_sparing(&mut keys, space.handle(db, key)).is_some();
            }
        });
    }
    if !is_complete || !space.begin_use(keys) {
        return Err(Unloadable::no_memory(32 * args.len()));
    }
    if spec.has(flags::WRITE) && !spec.is_marked(marks::SETS_STRING | marks::EFFECT_IGNORES_VALUE) {
        space.note_read_by_log();
    }
    let unloaded = space.keys_in_use().iter().filter_map(|&key| unloaded_at(space, key));
    Ok(unloaded.fold(0, |sum, reference| sum.saturating_add(reference.memory())))
}

/// Ends a command's use of its values, and records the large ones that it has written.
pub(in crate::engine) fn end_use(space: &mut Keyspace, db: usize, spec: &Spec, args: Args, has_changed: bool) {
    for index in 0..if spec.has(flags::WRITE) { space.keys_in_use().len() } else { 0 } {
        space.settle_root(space.keys_in_use()[index]);
    }
    space.end_use(has_changed, spec.is_marked(marks::BULK));
    if has_changed && spec.has(flags::WRITE) {
        let databases = if spec.is_marked(marks::OTHER_DATABASE) { 0..space.databases() } else { db..db + 1 };
        spec.visit_keys(args, &mut |index, _| {
            databases.clone().for_each(|db| space.note_written(db, args.get(index).unwrap_or_default()));
        });
    }
}

fn unloaded_at(space: &Keyspace, key: Handle) -> Option<Reference> {
    space.entry_of(key, Entry::is_unloaded)?.reference()
}

fn resume(space: &Keyspace, loader: &mut ValueLoader) -> Result<Value, StoredError> {
    loader.resume(space.stored.disk().ok_or(StoredError::Corrupt)?, &space.limits)
}

/// Loads the values of an effect that a chunk replays. No room can be made meanwhile, so a shortage asks for all of them.
pub(super) fn load_for_replay(space: &mut Keyspace, db: usize, spec: &Spec, args: Args) -> Result<(), Unloadable> {
    let total = begin_use(space, db, spec, args)?;
    for index in 0..space.keys_in_use().len() {
        let key = space.keys_in_use()[index];
        while let Some(reference) = unloaded_at(space, key) {
            // Earlier effects may have replaced a large value with its reference.
            space.free_garbage();
            match load_value(space, reference) {
                Ok(value) => space.cache_value(key, reference, value, true),
                Err(StoredError::NoMemory(bytes)) => return Err(Unloadable::no_memory(bytes.max(total))),
                Err(error) => return Err(Unloadable::new(space, key, error)),
            }
        }
    }
    Ok(())
}

impl Engine {
    /// Loads the values that a command can access. Returns the estimated memory of those that it had to load.
    pub(super) fn load_values(&mut self, db: usize, command: Command, args: Args) -> Result<usize, Unloadable> {
        let total = begin_use(&mut self.keyspace, db, command.spec, args)?;
        if Reference::min_memory(total) > self.memory.hard_limit() {
            return Err(Unloadable::no_memory(total));
        }
        // Freeing twice what a command may add keeps up with any series of them.
        self.unload_for(total, &|| command.spec.stored_size(args).saturating_mul(2));
        if total == 0 {
            return Ok(0);
        }
        let eviction = Eviction::sparing(command, args);
        // Nothing may be evicted for the first values if the last ones cannot fit.
        let mut need = Need::default();
        need.spare = Reference::min_memory(total);
        if total > RESERVE && self.memory.usage().is_some_and(|usage| usage.free() < need.spare) {
            self.residency.retry_store();
            if !self.provide_for_values(&need, eviction) {
                return Err(Unloadable::no_memory(total));
            }
        }
        for index in 0..self.keyspace.keys_in_use().len() {
            self.load_value(self.keyspace.keys_in_use()[index], command.spec.is_marked(marks::BULK), eviction)?;
        }
        let is_large_write = command.spec.has(flags::WRITE) && total > self.memory.hard_limit() / PINNED_SHARE;
        if let Some(state) = self.persist.on_demand.as_mut().filter(|_| is_large_write) {
            // A patch with this command would need that memory whenever its chunk is loaded.
            for index in 0..self.keyspace.keys_in_use().len() {
                state.pin(self.keyspace.keys_in_use()[index].position(), &mut self.keyspace);
            }
        }
        Ok(total)
    }

    /// Reads a value in pieces. While room is made for the next, the engine has the loader's buffers, so that they can move.
    fn read_value(&mut self, reference: Reference, eviction: Eviction) -> Result<Value, StoredError> {
        let mut loader = ValueLoader::new(reference, self.keyspace.stored.part_store());
        let mut value = None;
        let mut is_paused = false;
        let result = self.read_with_room(eviction, &mut |engine, shortages| {
            let Engine { keyspace, memory, residency, .. } = engine;
            if std::mem::take(&mut is_paused) {
                loader.swap_buffers(&mut residency.decoder, &mut residency.input);
            }
            let position = loader.position();
            let before = memory.data_bytes();
            let needed = match resume(keyspace, &mut loader) {
                Err(StoredError::NoMemory(needed)) => needed,
                result => return result.map(|read| value = Some(read)),
            };
            if loader.position() != position {
                *shortages = 0;
            }
            let loaded = memory.running.held.partial_value.saturating_add(memory.data_bytes());
            memory.running.held.partial_value = loaded.saturating_sub(before);
            loader.swap_buffers(&mut residency.decoder, &mut residency.input);
            is_paused = true;
            Err(StoredError::NoMemory(needed.saturating_add((*shortages + 1) * RESERVE / 2)))
        });
        if is_paused {
            loader.swap_buffers(&mut self.residency.decoder, &mut self.residency.input);
        }
        result.and_then(|()| value.ok_or(StoredError::Corrupt))
    }

    /// Loads the value of a key, if it is unloaded.
    pub(super) fn load_value(&mut self, key: Handle, is_bulk: bool, eviction: Eviction) -> Result<(), Unloadable> {
        while let Some(reference) = unloaded_at(&self.keyspace, key) {
            debug_assert!(reference.memory_to_read() <= largest_stored(), "writes leave room for every stored value");
            let value = self.holding(|engine| engine.read_value(reference, eviction)).map_err(|error| match error {
                StoredError::NoMemory(_) => Unloadable::no_memory(reference.memory()),
                error => Unloadable::new(&self.keyspace, key, error),
            })?;
            self.keyspace.cache_value(key, reference, value, is_bulk);
        }
        Ok(())
    }
}
