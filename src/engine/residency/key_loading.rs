//! Loads the paged keys that a command needs, after their chunks and before their values, and keeps them in memory until it
//! has run. `keyspace::pages` has the design. If a key cannot be loaded, the command returns the error and has changed no data.

use super::shortage::Eviction;
use crate::bytes::number::parse_i64;
use crate::commands::spec::{Spec, flags, marks};
use crate::engine::command::table::Command;
use crate::engine::storage::effects::unlogged_page_bytes;
use crate::engine::{Engine, SessionId};
use crate::keyspace::{Entry, Keyspace, position_of};
use crate::memory::{Need, RESERVE};
use crate::rdb::StoredError;
use crate::rdb::pages::{load_key, to_fault};
use crate::resp::{Args, Fault};

/// A `Fault::Text` would be retried.
fn too_many() -> Fault {
    Fault::made("OOM not enough memory to load the stored keys of this command. Use fewer keys, or raise memoryLimit")
}

fn visit_keys(spec: &Spec, args: Args, visit: &mut dyn FnMut(&[u8])) {
    spec.visit_keys(args, &mut |index, usage| args.get(index).filter(|_| usage != "not_key").map_or((), &mut *visit));
}

/// Whether a replay of the command could need the old values of its keys.
fn needs_logged_keys(spec: &Spec) -> bool {
    spec.has(flags::WRITE) && !spec.is_marked(marks::DELETES_KEYS)
}

impl Engine {
    /// Makes the keys that a session's transaction writes resident, so that it does not stop halfway for one of them.
    pub(in crate::engine) fn load_queued_keys(&mut self, id: SessionId) -> Result<(), Fault> {
        let session = self.sessions.caller(id);
        let mut db = session.db;
        let Some(transaction) = session.transaction.take_if(|queue| !session.watch_broken && !queue.is_aborted) else {
            return Ok(());
        };
        let commands = || transaction.queue.iter().map(|(command, args)| (command.spec, args.args()));
        let visit_written = |pin: &mut dyn FnMut(&[u8])| {
            commands().filter(|(spec, _)| spec.has(flags::WRITE)).for_each(|(spec, args)| visit_keys(spec, args, pin));
        };
        let mut result = self.read_pages(&mut |space| space.pin_keys(visit_written).map_err(StoredError::NoMemory));
        self.keyspace.keep_pins_for_queue();
        for (spec, args) in commands() {
            if spec.name == "select" {
                let selected = parse_i64(args.at(1)).and_then(|number| usize::try_from(number).ok());
                db = selected.filter(|&number| number < self.keyspace.databases()).unwrap_or(db);
            }
            visit_keys(spec, args, &mut |key| {
                if result.is_ok() && spec.has(flags::WRITE) {
                    result = self
                        .load_segment(position_of(db, key))
                        .and_then(|()| self.use_key(db, key, needs_logged_keys(spec), false));
                }
            });
        }
        self.sessions.caller(id).transaction = Some(transaction);
        self.sessions.note_buffers(id);
        result
    }

    /// Loads and pins the keys that a command can access. Returns whether that has used memory, or room in the log.
    #[inline(never)]
    pub(super) fn load_keys(&mut self, db: usize, command: Command, args: Args) -> Result<bool, Fault> {
        let spec = command.spec;
        // The commands of a script load their own keys.
        if self.keyspace.ignores_pages() || spec.runs_script() {
            return Ok(false);
        }
        self.read_pages(&mut |space| space.pin_keys(|pin| visit_keys(spec, args, pin)).map_err(StoredError::NoMemory))?;
        if !self.keyspace.has_pages() {
            return Ok(false);
        }
        let before = (self.effects.last(), self.keyspace.stats.key_loads);
        let databases = if spec.is_marked(marks::OTHER_DATABASE) { 0..self.keyspace.databases() } else { db..db + 1 };
        let mut result = Ok(());
        visit_keys(spec, args, &mut |key| {
            for db in databases.clone() {
                if result.is_ok() {
                    result = self.use_key(db, key, needs_logged_keys(spec), spec.is_marked(marks::BULK));
                }
            }
            if result.is_ok() && spec.has(flags::DENYOOM) {
                result = self.check_new_key(db, key);
            }
        });
        let wanted = self.keyspace.lend_wanted_keys();
        let result =
            result.and_then(|()| wanted.keys().try_for_each(|key| self.use_key(db, key, wanted.must_take(), true)));
        self.keyspace.return_wanted_keys(wanted);
        result.map(|()| before != (self.effects.last(), self.keyspace.stats.key_loads))
    }

    fn use_key(&mut self, db: usize, key: &[u8], must_take: bool, is_bulk: bool) -> Result<(), Fault> {
        match self.keyspace.check_copy(db, key, !is_bulk) {
            Some(false) => return Ok(()),
            Some(true) => {}
            None => self.load_paged(db, key)?,
        }
        if must_take {
            self.make_resident(db, key)?;
        }
        Ok(())
    }

    /// Loads a key whose segment is loaded, if it is paged. It stays only until memory is freed again.
    pub(super) fn load_paged(&mut self, db: usize, key: &[u8]) -> Result<(), Fault> {
        if !self.keyspace.has_pages() {
            return Ok(());
        }
        self.read_pages(&mut |space| load_key(space, db, key))
    }

    /// Takes a key from its page if it has a copy, and logs that.
    pub(super) fn make_resident(&mut self, db: usize, key: &[u8]) -> Result<(), Fault> {
        let Some(bytes) = self.keyspace.find(db, key).filter(|entry| entry.is_copy()).map(Entry::record_bytes) else {
            return Ok(());
        };
        let mut need = Need::default();
        need.effect_bytes = bytes + 3 * unlogged_page_bytes(&self.keyspace);
        let fits = self.persist.is_room_in_log(need.effect_bytes)
            || self.provide(&need, Eviction::NONE) && self.persist.is_room_in_log(need.effect_bytes);
        if !fits {
            return Err(too_many());
        }
        self.keyspace.take_key(db, key);
        self.effects.log_pages((&mut self.keyspace, &mut self.persist, &self.table), None);
        Ok(())
    }

    /// Runs work that reads pages, and repeats it after making room. Nothing is evicted for it.
    pub(super) fn read_pages(
        &mut self,
        work: &mut dyn FnMut(&mut Keyspace) -> Result<(), StoredError>,
    ) -> Result<(), Fault> {
        let result = self.read_with_room(Eviction::NONE, &mut |engine, shortages| match work(&mut engine.keyspace) {
            Err(StoredError::NoMemory(needed)) => {
                Err(StoredError::NoMemory((needed + RESERVE / 4).saturating_mul(*shortages + 1)))
            }
            result => result,
        });
        result.map_err(|error| if matches!(error, StoredError::NoMemory(_)) { too_many() } else { to_fault(error) })
    }
}
