//! Write pauses, as started by CLIENT PAUSE, by a coordinated failover, by a shutdown and by an exclusive snapshot
//! (one that stops writes, because there was no memory to copy the keys that they change).
//!
//! A pause lets replicas catch up, so the data must not change: requests that may write wait, blocked writers are not
//! served, nothing is evicted, and expired keys and hash fields are hidden instead of deleted.
//!
//! | Session | CLIENT PAUSE | Failover, shutdown or snapshot |
//! | --- | --- | --- |
//! | Network client | Waits | Writes wait |
//! | REST request | Writes fail with TRYAGAIN | Writes fail with TRYAGAIN |
//! | In-process client | Exempt | Writes wait, or fail with TRYAGAIN where the caller cannot wait |
//! | Replica | Exempt, except for writes | Exempt, except for writes |

use crate::engine::command::may_write::RequestFlags;
use crate::engine::{Command, PauseReason, Replication, Session, Sessions, Waits};
use crate::keyspace::Keyspace;
use crate::persist::Persistence;

/// The pauses in effect.
#[derive(Default)]
pub(crate) struct Pauses {
    /// When the pause for each [`PauseReason`] ends, in milliseconds since 1970.
    deadlines: [Option<i64>; 4],
    /// An exclusive snapshot is running, even if its pause has timed out.
    for_snapshot: bool,
    /// CLIENT PAUSE ALL: reads wait too.
    includes_reads: bool,
    /// Whether any deadline is set. The fast path reads only this field.
    is_active: bool,
}

impl Pauses {
    /// When the next pause times out.
    pub(crate) fn next_deadline(&self) -> Option<i64> {
        // With `flatten()`, LLVM compares the payload of a `None` and discards the result, which Valgrind reports.
        let deadlines = self.deadlines.map(|deadline| deadline.unwrap_or(i64::MAX));
        deadlines.into_iter().min().filter(|&deadline| deadline != i64::MAX)
    }

    /// Whether this server is waiting for its replicas in order to fail over or shut down.
    pub(crate) fn is_stepping_down(&self) -> bool {
        self.has(PauseReason::Failover) || self.has(PauseReason::Shutdown)
    }

    /// Whether writes wait for an exclusive snapshot.
    pub(crate) fn is_for_snapshot(&self) -> bool {
        self.has(PauseReason::Snapshot)
    }

    /// Whether writes also wait for in-process clients.
    pub(crate) fn applies_to_all(&self) -> bool {
        self.is_stepping_down() || self.is_for_snapshot()
    }

    fn has(&self, reason: PauseReason) -> bool {
        self.deadlines[reason as usize].is_some()
    }

    /// Whether any pause is in effect. Background changes, such as eviction, must then wait.
    #[inline(always)]
    pub(crate) fn is_active(&self) -> bool {
        self.is_active
    }

    /// Pauses writes until a time in milliseconds since 1970. A running pause is extended but never shortened.
    pub(crate) fn start(&mut self, reason: PauseReason, until: i64, keyspace: &mut Keyspace, sessions: &mut Sessions) {
        let deadline = &mut self.deadlines[reason as usize];
        *deadline = Some(until).max(*deadline);
        self.changed(keyspace, sessions);
    }

    /// Extends CLIENT PAUSE to reads until it ends.
    pub(super) fn include_reads(&mut self) {
        self.includes_reads = true;
    }

    /// Pauses writes while an exclusive snapshot is encoded. That is the last resort after copy-on-write repeatedly ran
    /// out of memory. The pause ends after `repl-timeout` even if the store or the replica has stalled.
    pub(crate) fn update_for_snapshot(
        &mut self,
        keyspace: &mut Keyspace,
        sessions: &mut Sessions,
        waits: &mut Waits,
        replication: &mut Replication,
        persist: &Persistence,
    ) {
        let is_needed = persist.needs_pause() || replication.sends_exclusive_snapshot(sessions);
        match (std::mem::replace(&mut self.for_snapshot, is_needed), is_needed) {
            (false, true) => {
                let deadline = keyspace.now() + replication.settings.timeout * 1000;
                self.start(PauseReason::Snapshot, deadline, keyspace, sessions);
            }
            (true, false) => self.end(PauseReason::Snapshot, keyspace, sessions, waits, replication),
            _ => {}
        }
    }

    /// Ends one pause, if it is in effect. Waiting commands are checked again later, when the caller has completed any
    /// role change.
    pub(crate) fn end(
        &mut self,
        reason: PauseReason,
        keyspace: &mut Keyspace,
        sessions: &mut Sessions,
        waits: &mut Waits,
        replication: &mut Replication,
    ) {
        if self.deadlines[reason as usize].take().is_none() {
            return;
        }
        self.includes_reads &= self.has(PauseReason::Client);
        self.changed(keyspace, sessions);
        waits.resume_deferred();
        sessions.resume_paused();
        // After a failover, one more byte in the stream would force this server into a full synchronization.
        if waits.has_ack_waits() && !matches!(reason, PauseReason::Failover) && !self.is_active {
            replication.request_acks();
        }
    }

    fn changed(&mut self, keyspace: &mut Keyspace, sessions: &mut Sessions) {
        self.is_active = self.deadlines.iter().any(Option::is_some);
        keyspace.defers_expiry = self.is_active;
        sessions.next_epoch();
    }

    /// Whether an active pause prevents a request with these flags from running now.
    pub(in crate::engine) fn applies_to(&self, session: &Session, command: Command, request: RequestFlags) -> bool {
        if !session.internal {
            return request.may_write() || self.includes_reads && !session.is_replica();
        }
        // These callers may be refused rather than delayed, and a transaction must be refused as a whole.
        let only_queues = session.transaction.is_some() && command.spec.name != "exec";
        request.may_write() && !only_queues && (session.is_request || self.applies_to_all())
    }

    /// Whether there is a pause for this reason whose deadline has passed.
    pub(in crate::engine) fn has_timed_out(&self, reason: PauseReason, now: i64) -> bool {
        self.deadlines[reason as usize].is_some_and(|deadline| deadline <= now)
    }
}

#[cfg(test)]
#[path = "pause_tests.rs"]
mod tests;
