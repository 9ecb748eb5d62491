//! FAILOVER: a master swaps roles with a replica that has caught up.
//!
//! ```text
//! pause writes -> a replica acknowledges the whole stream -> send it PSYNC id offset FAILOVER
//!              -> +CONTINUE: this server is now its replica
//! ```

use super::Replication;
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine, PauseReason, Sessions};
use crate::resp::Fault;

/// Milliseconds between two checks of the replicas' offsets.
const POLL_INTERVAL_MS: i64 = 100;

/// A failover in progress.
pub(in crate::engine) struct Failover {
    /// The replica to promote. With `None`, it is the first one that catches up.
    target: Option<(String, u16)>,
    /// The time at which the failover is aborted, or forced.
    until: Option<i64>,
    by_force: bool,
    /// The replica was asked to take over.
    pub(super) is_asked: bool,
}

impl Failover {
    /// The value of `master_failover_state` in INFO.
    pub(super) fn state(&self) -> &'static str {
        if self.is_asked { "failover-in-progress" } else { "waiting-for-sync" }
    }
}

/// Parses the arguments of FAILOVER. Returns `None` for ABORT.
fn read(call: &Call, now: i64) -> Result<Option<Failover>, Fault> {
    let args = call.args;
    let (mut failover, mut aborts) = (Failover { target: None, until: None, by_force: false, is_asked: false }, false);
    let mut at = 1;
    while at < args.len() {
        if args.is(at, "timeout") && at + 1 < args.len() && failover.until.is_none() {
            let millis = parse_i64(args.at(at + 1)).ok_or(Fault::NotInteger)?;
            if millis <= 0 {
                return Err(Fault::Text("ERR FAILOVER timeout must be greater than 0"));
            }
            failover.until = Some(now.saturating_add(millis));
            at += 2;
        } else if args.is(at, "to") && at + 2 < args.len() && failover.target.is_none() {
            let port = parse_i64(args.at(at + 2)).ok_or(Fault::NotInteger)?;
            let host = String::from_utf8_lossy(args.at(at + 1)).into_owned();
            failover.target = Some((host, u16::try_from(port).unwrap_or(0)));
            at += 3;
        } else if args.is(at, "abort") && !aborts {
            aborts = true;
            at += 1;
        } else if args.is(at, "force") && !failover.by_force {
            failover.by_force = true;
            at += 1;
        } else {
            return Err(Fault::Syntax);
        }
    }
    Ok((!aborts).then_some(failover))
}

pub(super) fn failover(engine: &mut Engine, mut call: Call) -> Handled {
    if engine.cluster.is_enabled() {
        return Err(Fault::Text("ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead."));
    }
    let runs = engine.replication.failover.is_some();
    match read(&call, engine.keyspace.now())? {
        None if !runs => return Err(Fault::Text("ERR No failover in progress.")),
        None => engine.abort_failover("Failover manually aborted"),
        Some(_) if runs => return Err(Fault::Text("ERR FAILOVER already in progress.")),
        Some(failover) => {
            engine.replication.check_failover(&engine.sessions, &failover)?;
            engine.replication.failover = Some(failover);
            engine.pauses.start(PauseReason::Failover, i64::MAX, &mut engine.keyspace, &mut engine.sessions);
        }
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

impl Replication {
    fn check_failover(&self, sessions: &Sessions, failover: &Failover) -> Result<(), Fault> {
        if self.is_replica() {
            return Err(Fault::Text("ERR FAILOVER is not valid when server is a replica."));
        }
        if self.followers(sessions).next().is_none() {
            return Err(Fault::Text("ERR FAILOVER requires connected replicas."));
        }
        if failover.by_force && (failover.until.is_none() || failover.target.is_none()) {
            return Err(Fault::Text("ERR FAILOVER with force option requires both a timeout and target HOST and IP."));
        }
        let Some(target) = &failover.target else { return Ok(()) };
        match self.follower_addresses(sessions).find(|(address, ..)| address == target) {
            None => Err(Fault::Text("ERR FAILOVER target HOST and PORT is not a replica.")),
            Some((_, _, false)) => Err(Fault::Text("ERR FAILOVER target replica is not online.")),
            Some(_) => Ok(()),
        }
    }

    /// When [`Engine::tick_failover`] must run next.
    pub(super) fn next_failover_tick(&self, now: i64) -> Option<i64> {
        let waits = self.failover.as_ref().is_some_and(|failover| !failover.is_asked);
        waits.then(|| now + POLL_INTERVAL_MS)
    }

    /// Validates PSYNC FAILOVER, with which a master asks this replica to take over.
    pub(super) fn check_promotion(&self, history: &[u8]) -> Result<(), Fault> {
        if !self.is_replica() {
            return Err(Fault::Text("ERR PSYNC FAILOVER can't be sent to a master."));
        }
        if history != self.history() {
            return Err(Fault::Text("ERR PSYNC FAILOVER replid must match my replid."));
        }

        Ok(())
    }
}

impl Engine {
    /// Aborts the failover. This server remains a master, or becomes one again.
    pub(super) fn abort_failover(&mut self, why: &str) {
        self.config.notice(&format!("Aborting FAILOVER: {why}"));
        if self.replication.failover.take().is_some_and(|failover| failover.is_asked) {
            self.promote_to_master();
        }
        let Engine { pauses, keyspace, sessions, waits, replication, .. } = self;
        pauses.end(PauseReason::Failover, keyspace, sessions, waits, replication);
    }

    /// Asks a replica to take over once it has caught up. At the timeout, forces the failover or aborts it.
    #[inline(never)]
    pub(super) fn tick_failover(&mut self) {
        let now = self.keyspace.now();
        self.feed_followers();
        let Some(failover) = self.replication.failover.as_ref().filter(|failover| !failover.is_asked) else { return };
        let is_late = failover.until.is_some_and(|until| now >= until);
        if is_late && !failover.by_force {
            return self.abort_failover("Replica never caught up before timeout");
        }
        let offset = self.replication.offset;
        let is_wanted = |address: &(String, u16)| failover.target.as_ref().is_none_or(|target| target == address);
        let ready = self
            .replication
            .follower_addresses(&self.sessions)
            .find(|(address, applied, _)| is_wanted(address) && *applied == offset);
        let ready = ready.map(|(address, ..)| address);
        let Some((host, port)) = ready.or(failover.target.clone().filter(|_| is_late)) else { return };
        if let Some(failover) = &mut self.replication.failover {
            failover.is_asked = true;
        }
        self.follow(host.as_bytes(), port);
    }
}
