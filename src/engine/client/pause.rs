//! Write pauses, as started by CLIENT PAUSE, by a coordinated failover, by a shutdown and by an exclusive snapshot.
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

use crate::engine::{Command, Engine, SessionId};
use crate::resp::{Args, Fault};

const WRITES_PAUSED: Fault =
    Fault::Text("TRYAGAIN Writes are paused by CLIENT PAUSE, a failover, a shutdown or a snapshot");

/// Why clients are paused. Each pause ends separately, so that CLIENT UNPAUSE cannot release writes into a failover.
#[derive(Clone, Copy)]
pub(crate) enum PauseReason {
    Client,
    Failover,
    Shutdown,
    Snapshot,
}

/// The pauses in effect.
#[derive(Default)]
pub(crate) struct Pauses {
    /// When the pause for each [`PauseReason`] ends, in milliseconds since 1970.
    deadlines: [Option<i64>; 4],
    /// An exclusive snapshot is running, even if its pause has timed out.
    pub(crate) for_snapshot: bool,
    /// CLIENT PAUSE ALL: reads wait too.
    includes_reads: bool,
    /// Whether any deadline is set. The fast path reads only this field.
    pub(crate) is_active: bool,
}

impl Pauses {
    /// When the next pause times out.
    pub(crate) fn next_deadline(&self) -> Option<i64> {
        self.deadlines.into_iter().flatten().filter(|&deadline| deadline != i64::MAX).min()
    }

    /// Whether this server is waiting for its replicas in order to fail over or shut down.
    pub(crate) fn is_stepping_down(&self) -> bool {
        self.has(PauseReason::Failover) || self.has(PauseReason::Shutdown)
    }

    fn has(&self, reason: PauseReason) -> bool {
        self.deadlines[reason as usize].is_some()
    }
}

impl Engine {
    /// Pauses writes until a time in milliseconds since 1970. A running pause is extended but never shortened.
    pub(crate) fn pause_writes(&mut self, reason: PauseReason, until: i64) {
        let deadline = &mut self.pauses.deadlines[reason as usize];
        *deadline = Some(until).max(*deadline);
        self.pauses_changed();
    }

    /// CLIENT PAUSE. If it is already in effect, the stricter mode applies.
    pub(super) fn pause_clients(&mut self, until: i64, includes_reads: bool) {
        self.pauses.includes_reads |= includes_reads;
        self.pause_writes(PauseReason::Client, until);
    }

    /// Ends one pause. Waiting commands are checked again later, when the caller has completed any role change.
    pub(crate) fn unpause(&mut self, reason: PauseReason) {
        if self.pauses.deadlines[reason as usize].take().is_none() {
            return;
        }
        self.pauses.includes_reads &= self.pauses.has(PauseReason::Client);
        self.pauses_changed();
        self.waits.resume_deferred();
        self.resume_paused();
        // After a failover, one more byte in the stream would force this server into a full synchronization.
        if !self.awaited.is_empty() && !matches!(reason, PauseReason::Failover) {
            self.ask_followers();
        }
    }

    fn pauses_changed(&mut self) {
        self.pauses.is_active = self.pauses.deadlines.iter().any(Option::is_some);
        self.keyspace.defers_expiry = self.pauses.is_active;
        self.next_epoch();
    }

    /// Ends the pauses that have timed out.
    #[cold]
    pub(crate) fn expire_pauses(&mut self) {
        for reason in [PauseReason::Client, PauseReason::Failover, PauseReason::Shutdown, PauseReason::Snapshot] {
            if self.pauses.deadlines[reason as usize].is_some_and(|deadline| deadline <= self.keyspace.now()) {
                self.unpause(reason);
                self.serve_waits();
            }
        }
    }

    /// Whether background changes, such as eviction, must wait.
    pub(crate) fn is_paused(&self) -> bool {
        self.pauses.is_active
    }

    /// Schedules every postponed command for another attempt, whatever postponed it.
    pub(crate) fn resume_paused(&mut self) {
        for (id, session) in self.sessions.iter_mut().enumerate() {
            if let Some(session) = session.as_mut().filter(|session| session.paused) {
                session.paused = false;
                self.resumable.push_back(id as SessionId);
            }
        }
    }

    /// Whether a pause prevents this request from running now.
    pub(crate) fn is_paused_for(&self, id: SessionId, command: Command, args: Args) -> bool {
        let Some(session) = self.session(id).filter(|_| self.pauses.is_active) else { return false };
        let may_write = self.request_flags(id, command, args).may_write();
        if !session.internal {
            return may_write || self.pauses.includes_reads && !session.is_replica();
        }
        // These callers may be refused rather than delayed, and a transaction must be refused as a whole.
        let only_queues = session.transaction.is_some() && command.spec.name != "exec";
        let applies_to_all = self.pauses.is_stepping_down() || self.pauses.has(PauseReason::Snapshot);
        may_write && !only_queues && (session.is_request || applies_to_all)
    }

    /// Postpones a request if a pause applies to it, and returns whether it did.
    #[cold]
    pub(crate) fn waits_for_pause(&mut self, id: SessionId, command: Command, args: Args) -> bool {
        let waits = self.is_paused_for(id, command, args);
        if let Some(session) = self.session_mut(id) {
            session.paused |= waits;
        }
        waits
    }

    /// Fails a postponed request whose caller needs an immediate reply. Returns false if a pause was not the cause.
    #[cold]
    pub(crate) fn refuse_paused(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        let Some(command) = self.find(args).ok().filter(|&command| self.is_paused_for(id, command, args)) else {
            return false;
        };
        let Some(session) = self.session_mut(id).filter(|session| session.internal) else { return false };
        session.paused = false;
        if session.transaction.take().is_some() {
            self.unwatch_all(id);
        }
        self.command_stats[command.index as usize].rejected += 1;
        self.refuse(id, &WRITES_PAUSED, out);
        true
    }
}

#[cfg(test)]
#[path = "pause_tests.rs"]
mod tests;
