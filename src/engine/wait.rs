//! WAIT and WAITAOF: a client's writes are acknowledged by replicas, as they say themselves, and by the own log when it is
//! durable.

use super::{Call, Engine, PowerHandler, SessionId};
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome, TimeoutReply, Wait};
use crate::resp::{Fault, Reply};

crate::commands! {
    /// The commands that wait for acknowledgements.
    pub static TABLE: PowerHandler, group "generic";

    /// Blocks until enough replicas acknowledge the connection's writes or the timeout expires. Returns their number.
    "wait" {
        since "3.0.0", cost "O(1)", flags [BLOCKING],
        args "numreplicas:int timeout:int",
        reply "int",
        tips "request_policy:all_shards response_policy:agg_min",
        also "=connection",
        run wait,
    }
    /// Blocks until the connection's writes are in the append-only logs of this server and enough replicas, or the
    /// timeout expires. Returns both counts.
    "waitaof" {
        since "7.2.0", cost "O(1)", flags [BLOCKING],
        args "numlocal:int numreplicas:int timeout:int",
        reply "[int int]",
        tips "request_policy:all_shards response_policy:agg_min",
        also "=connection",
        run waitaof,
    }
}

/// The `kind` of these waits.
const ACKNOWLEDGED: &str = "acknowledged";

/// What a session waits for.
#[derive(Clone, Copy)]
pub(crate) struct Awaited {
    session: SessionId,
    replicas: i64,
    /// Where the client's last write stands in the stream for replicas.
    offset: u64,
    /// Logs are asked for, not memory: whether the own one, and up to which effect.
    logs: Option<(bool, u64)>,
}

/// Reads a time-out in milliseconds: the deadline, none for 0.
fn deadline(text: &[u8], now: i64) -> Result<Option<i64>, Fault> {
    let millis = parse_i64(text).ok_or(Fault::Text("ERR timeout is not an integer or out of range"))?;
    if millis < 0 {
        return Err(Fault::NegativeTimeout);
    }
    let at = now.checked_add(millis).ok_or(Fault::Text("ERR timeout is out of range"))?;
    Ok((millis > 0).then_some(at))
}

const IS_REPLICA: Fault = Fault::Text(
    "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be \
     writable (which is not the default) writes to replicas are just local and are not propagated.",
);

fn wait(engine: &mut Engine, call: Call) -> Handled {
    if engine.replication.is_replica() {
        return Err(IS_REPLICA);
    }
    let replicas = parse_i64(call.args.at(1)).ok_or(Fault::NotInteger)?;
    let deadline = deadline(call.args.at(2), engine.keyspace.now())?;
    engine.wait_for(call, replicas, None, deadline)
}

fn waitaof(engine: &mut Engine, call: Call) -> Handled {
    let local = parse_i64(call.args.at(1)).ok_or(Fault::NotInteger)?;
    if !(0..=1).contains(&local) {
        return Err(Fault::Text("ERR value is out of range, value must between 0 and 1"));
    }
    let replicas = parse_i64(call.args.at(2)).ok_or(Fault::NotInteger)?;
    if replicas < 0 {
        return Err(Fault::Text("ERR value is out of range, must be positive"));
    }
    let deadline = deadline(call.args.at(3), engine.keyspace.now())?;
    if engine.replication.is_replica() {
        return Err(Fault::Text(
            "ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local \
             and are not propagated.",
        ));
    }
    if local > 0 && engine.persist.log.is_none() {
        return Err(Fault::Text("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."));
    }
    let number = engine.persist.sequence();
    if local > 0 && engine.persist.durable() < number {
        engine.request_durable();
    }
    engine.wait_for(call, replicas, Some((local > 0, number)), deadline)
}

impl Engine {
    fn wait_for(&mut self, mut call: Call, replicas: i64, logs: Option<(bool, u64)>, deadline: Option<i64>) -> Handled {
        let session = self.caller(&call);
        let awaited = Awaited { session: call.session, replicas, offset: session.written, logs };
        // Where nothing may wait, what there is now is the answer.
        let at_once = session.transaction.is_some();
        if at_once || self.is_acknowledged(&awaited) {
            self.answer_acknowledged(&awaited, &mut call.reply());
            return Ok(Outcome::Done);
        }
        if replicas > 0 {
            self.ask_followers();
        }
        self.forget_awaited(call.session);
        self.awaited.push(awaited);
        let on_timeout = if logs.is_some() { TimeoutReply::ZeroZero } else { TimeoutReply::Zero };
        Ok(Outcome::Wait(Wait::new(ACKNOWLEDGED, Vec::new(), deadline, on_timeout)))
    }

    /// In how many logs here, and at how many replicas, what is waited for has arrived.
    fn count_arrived(&self, awaited: &Awaited) -> (i64, i64) {
        let local =
            awaited.logs.is_some_and(|(_, number)| self.persist.log.is_some() && self.persist.durable() >= number);
        (local as i64, self.count_acknowledged(awaited.offset, awaited.logs.is_some()))
    }

    fn is_acknowledged(&self, awaited: &Awaited) -> bool {
        let (local, replicas) = self.count_arrived(awaited);
        replicas >= awaited.replicas && (local > 0 || !awaited.logs.is_some_and(|(wanted, _)| wanted))
    }

    fn answer_acknowledged(&self, awaited: &Awaited, reply: &mut Reply) {
        let (local, replicas) = self.count_arrived(awaited);
        if awaited.logs.is_some() {
            reply.array(2);
            reply.int(local);
        }
        reply.int(replicas);
    }

    /// Forgets what a session waits for: its wait ends.
    pub(super) fn forget_awaited(&mut self, id: SessionId) {
        self.awaited.retain(|awaited| awaited.session != id);
    }

    /// What is answered to a session that waits for acknowledgements, as RESP; none for others.
    pub(super) fn acknowledged_for(&self, id: SessionId) -> Option<Vec<u8>> {
        let awaited = self.awaited.iter().find(|awaited| awaited.session == id)?;
        let mut out = Vec::new();
        self.answer_acknowledged(awaited, &mut Reply::new(&mut out, false));
        Some(out)
    }

    /// Ends the waits for what has been acknowledged; of those who ask by themselves only that of `asking`.
    pub(super) fn serve_acknowledged(&mut self, asking: Option<SessionId>) {
        for awaited in self.awaited.clone() {
            let id = awaited.session;
            let asks = self.session(id).is_some_and(|session| session.asks);
            if (!asks || asking == Some(id)) && self.is_acknowledged(&awaited) {
                self.time_out(id);
            }
        }
    }
}

#[cfg(test)]
#[path = "wait_tests.rs"]
mod tests;
