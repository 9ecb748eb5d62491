//! The methods of [`Door`], the host's handle to an engine, that only the server and Durable Objects call. The server
//! uses them at startup and for Sentinel. A Durable Object can lose its engine while its WebSockets stay open, so it
//! saves and restores the state of sessions and of replication through them.

use super::Door;
use super::shapes::{Bytes, Directive, to_js};
use super::slots::to_js_error;
use crate::engine::SessionId;
use crate::rdb::file::END_POSITION;
use js_sys::{Array, Uint8Array};
use wasm_bindgen::prelude::*;

#[wasm_bindgen]
impl Door {
    /// Parses a configuration file into directives. Throws on unbalanced quotes.
    pub fn read_directives(&self, text: &[u8]) -> Result<JsValue, JsError> {
        let directives = crate::engine::read_directives(text).map_err(|text| JsError::new(&text))?;
        let lines = directives.iter().map(|one| Directive {
            line: one.line as f64,
            name: &one.name,
            args: one.args.iter().map(|arg| Bytes(arg)).collect(),
        });
        Ok(to_js(&lines.collect::<Vec<_>>()))
    }

    /// Whether a store with this manifest has never completed a snapshot, and so holds no data.
    pub fn is_blank_manifest(&self, bytes: &[u8]) -> bool {
        crate::persist::is_blank_manifest(bytes)
    }

    /// Whether a store with this manifest was last saved without a log.
    pub fn is_snapshot_only_manifest(&self, bytes: &[u8]) -> bool {
        crate::persist::is_snapshot_only_manifest(bytes)
    }

    /// Sets whether imports load a starting server's own data, regardless of its role, slots and `maxmemory`.
    pub fn import_at_start(&mut self, is_starting: bool) {
        self.inner.engine.loading.imports_at_start = is_starting;
        if is_starting {
            self.inner.engine.keyspace.stored.begin_staging();
        }
    }

    /// See [`crate::engine::Engine::backup_piece`]. Returns the database, the next position or -1 at the end of that database,
    /// the items, and the name of each large key. Returns an empty array after the last database.
    pub fn backup_piece(&mut self, first: u16, last: u16, db: usize, from: f64, now: f64) -> Result<Array, JsError> {
        let engine = &mut self.inner.engine;
        engine.set_clock(super::micros(now));
        let result = Array::new();
        let Some((db, piece)) = engine.backup_piece(first..=last, db, from as u64).map_err(to_js_error)? else {
            return Ok(result);
        };
        result.push(&(db as f64).into());
        result.push(&if piece.next < END_POSITION { piece.next as f64 } else { -1.0 }.into());
        for bytes in std::iter::once(piece.bytes()).chain(piece.large.iter().map(Vec::as_slice)) {
            result.push(&Uint8Array::from(bytes));
        }
        Ok(result)
    }

    /// Records that the data in memory did not come from the store, so that the store needs a snapshot.
    pub fn mark_unsaved(&mut self) {
        self.inner.engine.persist.changes += 1;
    }

    /// Reports an event that the host has observed, such as the failure of a script, to Sentinel.
    pub fn tell_event(&mut self, level: u8, name: &str, text: &str) {
        self.inner.engine.tell_event(level, name, text);
    }

    /// Serializes a session whose connection outlives this engine. Returns `undefined` if its state cannot be
    /// serialized now.
    pub fn remember(&self, session: SessionId) -> Option<Vec<u8>> {
        self.inner.engine.sessions.remember(&self.inner.engine.acl, &self.inner.engine.replication, session)
    }

    /// Restores the state that `remember` returned into a new session. Returns false if that is impossible.
    pub fn resume(&mut self, session: SessionId, state: &[u8]) -> bool {
        self.inner.engine.resume(session, state)
    }

    /// Limits a session to the reads that a scoped token allows.
    pub fn set_scope(&mut self, session: SessionId, scope: Box<[u8]>) {
        self.inner.engine.sessions.set_scope(session, scope);
    }

    /// Whether a scope includes a key or a channel.
    pub fn scope_includes(&self, scope: &[u8], name: &[u8], is_channel: bool) -> bool {
        crate::engine::scope_includes(scope, name, is_channel)
    }

    /// Milliseconds until a loaded key of database 0, or the first of its fields, expires. -1 if none does.
    pub fn time_to_expiry(&self, key: &[u8]) -> i32 {
        self.inner.engine.keyspace.time_to_expiry(0, key).map_or(-1, |millis| millis.try_into().unwrap_or(i32::MAX))
    }

    /// Makes a replica synchronize periodically at this interval, instead of staying connected.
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
