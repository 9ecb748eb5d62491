//! The extra work of the write path in a database that loads on demand, whose keys stay in the store until needed.
//!
//! It adds notes to the log, which keep the totals of unloaded keys current. It reports when a checkpoint is due, a
//! cheap snapshot that keeps the log short. And it queues that snapshot's patch object, which holds the logged commands
//! for the chunks that are not rewritten. `persist/on_demand` has the formats and the policy.

use super::history::Failure;
use super::{Persistence, RETRY_MS};
use crate::keyspace::{Keyspace, Lost};
use crate::persist::Note;

impl Persistence {
    /// Adds a note to the end of the log's current or next unit.
    pub(crate) fn add_note(&mut self, note: &Note, db: usize, space: &mut Keyspace) {
        let (Some(state), Some(log)) = (self.on_demand.as_mut(), &mut self.log.buffer) else { return };
        let is_optional = matches!(note, Note::Used { .. } | Note::Policy(_));
        if log.add_note(db, &note.encode(), is_optional) {
            state.apply_note(note, space.now(), db, space);
        }
    }

    /// Gives the added notes a unit of their own, unless one is open.
    pub(crate) fn flush_notes(&mut self, now: i64) {
        if self.log.buffer.as_mut().is_some_and(|log| log.flush_notes(now)) {
            self.effects_added(now);
        }
    }

    /// When a checkpoint is due although the log is short.
    pub(super) fn idle_checkpoint(&self) -> Option<i64> {
        let state =
            self.on_demand.as_ref().filter(|_| self.log.is_working() && self.settings.rewrite_percentage > 0)?;
        Some(state.idle_checkpoint()?.max(self.history.last_try + RETRY_MS))
    }

    /// Whether a checkpoint cannot be paced by the growth of the log, because short effects have made a chunk slow to load.
    pub(super) fn needs_checkpoint_now(&self) -> bool {
        let is_allowed = self.settings.rewrite_percentage > 0 && !self.history.rewrites.failed;
        self.on_demand.as_ref().is_some_and(|state| state.is_slow_to_load()) && is_allowed
    }

    /// Whether the next tick or write begins a checkpoint.
    pub(crate) fn is_checkpoint_due(&self, now: i64) -> bool {
        !self.snapshots.is_running() && (self.needs_driving() || self.due_snapshot(now).is_some())
    }

    /// Queues the next part of the running snapshot's patch object. Returns false once all parts are queued.
    pub(super) fn encode_patches(&mut self, space: &mut Keyspace) -> bool {
        let (Some(running), Some(state)) = (&mut self.snapshots.running, self.on_demand.as_ref()) else { return false };
        let Some(writer) = &mut running.plan.patches else { return false };
        match writer.next(state) {
            Ok(Some(part)) => self.snapshots.objects.push(part),
            Ok(None) => {
                running.plan.patches = None;
                return false;
            }
            Err(None) => self.restart(space, Lost::Memory),
            Err(Some(error)) => self.fail_snapshot(space, Failure::Store(error), false),
        }
        true
    }
}
