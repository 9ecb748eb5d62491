//! Loads a single key that the running command has not declared, or that no command uses.

use super::shortage::Eviction;
use crate::engine::Engine;
use crate::keyspace::{Entry, position_of};
use crate::rdb::StoredError;
use crate::resp::Fault;

/// What the caller needs of a key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::engine) enum KeyUse {
    /// Its name, type and TTL, until memory is next freed. The running command's keys stay pinned.
    Lookup,
    /// The same until the next key is held, or the next command ends.
    Hold,
    /// Its value too. One that `is_bulk` is the first to be dropped again.
    Value { is_bulk: bool },
}

impl Engine {
    /// Loads a key, so that `Keyspace::find` has it if it exists. Nothing is evicted for its page or its value.
    pub(in crate::engine) fn load_for_key(&mut self, db: usize, key: &[u8], usage: KeyUse) -> Result<(), Fault> {
        self.load_segment(position_of(db, key))?;
        if !self.keyspace.stored.is_active() {
            return Ok(());
        }
        if usage != KeyUse::Lookup {
            self.read_pages(&mut |space| space.pin_keys(|pin| pin(key)).map_err(StoredError::NoMemory))?;
        }
        self.load_paged(db, key)?;
        let KeyUse::Value { is_bulk } = usage else { return Ok(()) };
        if self.keyspace.find(db, key).is_some_and(Entry::is_unloaded) {
            self.unload_excess();
            self.load_value(self.keyspace.handle(db, key), is_bulk, Eviction::NONE)?;
        }
        Ok(())
    }
}
