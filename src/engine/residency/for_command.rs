//! Loads what a command declares, before its handler runs: the chunks of its keys, then their pages, then their values.
//! All stay in memory until [`Engine::end_use_of_values`]. After an error, the command must not run.

use super::value_loading::Unloadable;
use crate::engine::{Command, Engine};
use crate::memory::RESERVE;
use crate::resp::{Args, Fault};

/// Why the data of a logged command was not loaded.
pub(in crate::engine) enum NotLoaded {
    Keys(Fault),
    Value(Unloadable),
}

impl Engine {
    /// Loads the data of a command. If that has used memory or room in the log on which its admission relied, it must be
    /// admitted again, and this returns the memory of the values that had to be loaded.
    #[inline]
    pub(in crate::engine) fn load_for_command(
        &mut self,
        db: usize,
        command: Command,
        args: Args,
    ) -> Result<Option<usize>, Fault> {
        self.load_chunks_for(db, command, args)?;
        let has_loaded_keys = self.keyspace.stored.is_active() && self.load_keys(db, command, args)?;
        if self.persist.on_demand.is_some() {
            self.loading.collect_reads(&mut self.keyspace, &mut self.persist, db, command, args);
            self.record_pages();
        }
        if self.expiry.may_defer() {
            self.remove_expired_for(db, command, args);
        }
        if !self.keyspace.stored.is_active() {
            return Ok(None);
        }
        let last_id = |engine: &Engine| engine.keyspace.stored.ledger().map(|ledger| ledger.last_id);
        let before = last_id(self);
        let loaded = self.load_values_beside_effects(db, command, args)?;
        debug_assert!(self.are_values_loaded(), "a handler must never see the reference of a value that it declares");
        if command.needs.keeps {
            self.check_growth(db, command.spec, args, 0)?;
        }
        let has_moved_out = last_id(self) != before;
        Ok((loaded > 0 || has_loaded_keys || has_moved_out).then_some(loaded))
    }

    /// Loads a command's values, if necessary in the room that admission has reserved for its effects.
    fn load_values_beside_effects(&mut self, db: usize, command: Command, args: Args) -> Result<usize, Unloadable> {
        let loaded = self.load_values(db, command, args);
        let has_room_for_effects = command.needs.any && args.size() > RESERVE && !self.effects.is_in_unit();
        if has_room_for_effects && loaded.as_ref().is_err_and(Unloadable::lacks_memory) {
            self.release_room_for_effects();
            return self.load_values(db, command, args);
        }
        loaded
    }

    /// Loads the data of a command that a recovery is about to replay. The log has the paged keys that it needs, unless the
    /// recovery itself has moved them out.
    pub(in crate::engine) fn load_for_logged_command(
        &mut self,
        db: usize,
        command: Command,
        args: Args,
    ) -> Result<(), NotLoaded> {
        self.load_chunks_for(db, command, args).map_err(NotLoaded::Keys)?;
        if self.keyspace.stored.is_staging() {
            self.load_keys(db, command, args).map_err(NotLoaded::Keys)?;
        }
        if self.keyspace.stored.is_active() {
            self.load_values(db, command, args).map_err(NotLoaded::Value)?;
        }
        Ok(())
    }

    fn are_values_loaded(&self) -> bool {
        let space = &self.keyspace;
        space.keys_in_use().iter().all(|&key| space.entry_of(key, |entry| entry.is_unloaded()).is_none())
    }
}
