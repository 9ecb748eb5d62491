//! The exports that only the server and Durable Objects call.

use super::shapes::{shown, Bytes, Directive};
use super::Door;
use crate::engine::SessionId;
use wasm_bindgen::prelude::*;

#[wasm_bindgen]
impl Door {
    /// Reads a configuration file: its directives. Throws when its quotes do not fit.
    pub fn read_directives(&self, text: &[u8]) -> Result<JsValue, JsError> {
        let directives = crate::engine::read_directives(text).map_err(|text| JsError::new(&text))?;
        let lines = directives.iter().map(|one| Directive {
            line: one.line as f64,
            name: &one.name,
            args: one.args.iter().map(|arg| Bytes(arg)).collect(),
        });
        Ok(shown(&lines.collect::<Vec<_>>()))
    }

    /// Whether a store with this manifest has never completed a snapshot, and so holds no data.
    pub fn is_blank_manifest(&self, bytes: &[u8]) -> bool {
        crate::persist::is_blank_manifest(bytes)
    }

    /// Says whether imports load a starting server's own data, regardless of its role, slots and `maxmemory`.
    pub fn import_at_start(&mut self, is_starting: bool) {
        self.inner.engine.loading.imports_at_start = is_starting;
    }

    /// Says that the data in memory did not come from the store, so that the store needs a snapshot.
    pub fn mark_unsaved(&mut self) {
        self.inner.engine.persist.changes += 1;
    }

    /// Tells a sentinel what the host saw happen, as to a script.
    pub fn tell_event(&mut self, level: u8, name: &str, text: &str) {
        self.inner.engine.tell_event(level, name, text);
    }

    /// A session as bytes, for a connection that outlives this engine; `undefined` while they cannot say what it holds.
    pub fn remember(&self, session: SessionId) -> Option<Vec<u8>> {
        self.inner.engine.remember(session)
    }

    /// Makes a new session what `remember` said of another; false where that cannot be.
    pub fn resume(&mut self, session: SessionId, state: &[u8]) -> bool {
        self.inner.engine.resume(session, state)
    }

    /// Follows masters in turns, with so many milliseconds in between.
    pub fn follow_in_turns(&mut self, millis: f64) {
        self.inner.engine.replication.follow_in_turns(millis as i64);
    }

    /// A replica's recent failures, for a host that outlives this engine. `undefined` if there are none.
    pub fn save_backoff(&self) -> Option<String> {
        self.inner.engine.replication.save_backoff()
    }

    /// Restores what `save_backoff` returned.
    pub fn restore_backoff(&mut self, state: &str) {
        let engine = &mut self.inner.engine;
        engine.replication.restore_backoff(&engine.keyspace, state);
    }
}
