//! Bindings for an engine that shares one log with other engines, as on Deno KV. The host runs commands as a draft, and
//! tries to append their effects (the commands that replay the changes) to the log. If another engine was first, it
//! rolls the draft back, applies that engine's effects and retries. `src/engine/storage/shared.rs` describes the protocol.

use super::slots::to_js_error;
use super::{Door, micros};
use crate::engine::{Engine, SessionId};
use js_sys::Uint8Array;
use wasm_bindgen::prelude::*;

impl Door {
    fn engine_at(&mut self, now: f64) -> &mut Engine {
        self.inner.engine.set_clock(micros(now));
        &mut self.inner.engine
    }
}

/// Bytes of effects that are copied into the engine at once, up to the first effect that is longer.
const SHORT_EFFECTS: u32 = 48 << 10;

#[wasm_bindgen]
impl Door {
    /// Makes this engine one of several that share a log.
    pub fn share(&mut self, own_seed: u32) {
        self.receive_effects();
        let engine = &mut self.inner.engine;
        engine.shared.enable(&mut engine.keyspace, own_seed.into());
        engine.record_effects(false);
    }

    /// Starts a draft. Returns whether a tick may find keys to expire or to evict.
    pub fn begin_draft(&mut self, now: f64) -> bool {
        let engine = self.engine_at(now);
        engine.begin_draft();
        engine.has_removals_due()
    }

    /// Ends a draft, and returns its effects as [`Door::take_effects`] does.
    pub fn end_draft(&mut self) -> JsValue {
        self.inner.engine.end_draft();
        self.take_effects()
    }

    /// Remembers a session's state for a rollback.
    pub fn save_session(&mut self, session: SessionId) {
        self.inner.engine.shared.save_session(&self.inner.engine.sessions, &self.inner.engine.memory, session);
    }

    /// Restores the sessions and, with `has_effects`, the data. Returns false if that is impossible.
    pub fn roll_back(&mut self, has_effects: bool) -> bool {
        self.inner.engine.restore_sessions();
        !has_effects || self.inner.engine.shared.roll_back(&mut self.inner.engine.keyspace)
    }

    /// Drops the savepoint, unless it holds `min_bytes` of copies. Returns whether it was kept.
    pub fn keep_savepoint(&mut self, min_bytes: f64) -> bool {
        self.inner.engine.shared.keep_savepoint(&mut self.inner.engine.keyspace, min_bytes as usize)
    }

    /// Applies effects from the log. Throws the text of the error if that fails.
    pub fn apply_effects(&mut self, effects: &Uint8Array, is_replay: bool, now: f64) -> Result<(), JsError> {
        let (mut at, mut db, end) = (0, 0, effects.length());
        // Short effects are copied in small parts. They may be the evictions that make room for a large one.
        let mut part = SHORT_EFFECTS;
        while at < end {
            let next = end.min(at.saturating_add(part));
            let bytes = self.copy_in(&effects.subarray(at, next))?;
            let left =
                self.engine_at(now).apply_effects(&bytes, &mut db, next == end, is_replay).map_err(to_js_error)?;
            part = if left == bytes.len() { end } else { part };
            at = next - left as u32;
        }
        Ok(())
    }

    /// When a draft is needed for a blocked client, or infinity.
    pub fn next_wait_due(&self) -> f64 {
        self.inner.engine.waits.next_due().map_or(f64::INFINITY, |at| at as f64)
    }

    /// Starts a snapshot.
    pub fn begin_snapshot(&mut self) {
        self.inner.engine.shared.begin_snapshot(&mut self.inner.engine.keyspace);
    }

    /// The next piece of the snapshot, which is empty at its end. `undefined` if the snapshot cannot be completed.
    pub fn next_snapshot_piece(&mut self, size: usize) -> Option<Uint8Array> {
        self.inner.engine.make_room_for_part();
        let Engine { shared, keyspace, .. } = &mut self.inner.engine;
        shared.next_snapshot_piece(keyspace, size).map(|piece| Uint8Array::from(&piece[..]))
    }

    /// Ends the snapshot.
    pub fn end_snapshot(&mut self) {
        self.inner.engine.shared.end_snapshot(&mut self.inner.engine.keyspace);
    }
}
