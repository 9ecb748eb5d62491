//! The host's calls for driving the store. The engine does no I/O, so the host asks for the next write, performs it and
//! reports the result, one write at a time. It reports the results of reads here too.
//!
//! `crate::persist` chooses the writes. This file adds the work that needs the rest of the engine, such as finding
//! memory for a write and unblocking the clients that wait for it.

use crate::engine::Engine;
use crate::engine::residency::delete_released;
use crate::persist::{ReadResult, Replies, Write, WriteError};

impl Engine {
    /// The next write for the store. The host must call [`Engine::wrote`] before it asks again. For `flushing`, see
    /// [`crate::persist::Persistence::next_write`].
    pub fn next_write(&mut self, flushing: u32) -> Option<Write> {
        // A script that runs in slices has made only some of its writes.
        if self.persist.quota.is_full() && !self.scripts.is_running() {
            self.make_room_in_store();
        }
        if self.keyspace.stored.is_active() && !self.scripts.is_running() && !self.effects.is_in_unit() {
            self.catch_up_sweep();
        }
        if self.persist.needs_driving() && !self.scripts.is_running() {
            self.prepare_checkpoint();
            self.advance_snapshot(|persist, space| persist.drive(space));
            self.serve_store_waits(None);
        }
        if let Some(history) = self.replication.take_unlogged_history(&self.persist) {
            self.log_position(history);
        }
        // Notes (records of which keys were read) cost nothing extra in a write that happens anyway.
        if self.loading.history.due().is_some() && self.persist.log.buffered() > 0 {
            self.loading.write_notes(&mut self.keyspace, &mut self.persist);
            self.record_pages();
        }
        if self.keyspace.stored.is_active() && !self.effects.is_in_unit() {
            delete_released(&mut self.keyspace, &mut self.persist);
        }
        self.make_room_for_log_part();
        self.persist.next_write(self.keyspace.now(), flushing)
    }

    /// Takes the result of the last write. Under `appendfsync always`, a failure closes the connections whose replies
    /// would acknowledge the lost effects. Connections that only read get their replies.
    pub fn wrote(&mut self, result: Result<(), WriteError>) {
        let result = match result {
            Ok(()) => Ok(()),
            Err(WriteError::Quota(error)) if self.persist.exceeded_quota(&mut self.keyspace, &error) => return,
            Err(WriteError::Quota(error) | WriteError::Other(error)) => Err(error),
        };
        let breaks_promise = result.is_err() && self.persist.replies() != Replies::Free;
        if self.persist.wrote(&mut self.keyspace, result) {
            self.serve_store_waits(None);
            if breaks_promise && self.persist.log.has_failed() {
                self.sessions.awaiting_store(&self.persist).into_iter().for_each(|id| self.kill(id));
            }
            self.finish();
        }
    }

    /// Replaces [`Engine::wrote`] for a write that a full Durable Object has refused. Returns false if a client's change
    /// depends on that write, so that the object must restart.
    pub fn postpone_write(&mut self, error: String) -> bool {
        let is_postponed = self.persist.postpone_write(&mut self.keyspace, error);
        self.serve_store_waits(None);
        self.finish();
        is_postponed
    }

    /// Takes the result of the reads that [`crate::persist::Persistence::next_read`] has requested.
    pub fn store_was_read(&mut self, result: Result<ReadResult, String>) {
        self.persist.was_read(&mut self.keyspace, result);
        self.serve_store_waits(None);
        self.finish();
    }
}
