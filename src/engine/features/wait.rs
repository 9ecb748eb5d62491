//! WAIT and WAITAOF, which block until replicas have acknowledged a client's writes, or the local log has made them
//! durable.

use super::blocking::AckWait;
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome, TimeoutReply, Wait};
use crate::engine::{Call, Engine, EngineHandler, Replication, Sessions};
use crate::persist::{Erase, Persistence};
use crate::resp::{Fault, Reply};

crate::commands! {
    /// The commands that wait for acknowledgements.
    pub static TABLE: EngineHandler, group "generic";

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

/// The `kind` of a command that is blocked on acknowledgements.
const ACKNOWLEDGED: &str = "acknowledged";

/// Parses a timeout in milliseconds, and returns the deadline. A timeout of 0 has none.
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
    block(engine, call, replicas, None, deadline)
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
    if local > 0 && !engine.persist.log.is_on() {
        return Err(Fault::Text("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."));
    }
    let number = engine.persist.log.last();
    if local > 0 && engine.persist.durable() < number {
        engine.request_durable(Erase::Nothing);
    }
    block(engine, call, replicas, Some((local > 0, number)), deadline)
}

/// Replies now if enough acknowledgements have arrived, and blocks otherwise.
fn block(
    engine: &mut Engine,
    mut call: Call,
    replicas: i64,
    logs: Option<(bool, u64)>,
    deadline: Option<i64>,
) -> Handled {
    let all_written = engine.replication.written();
    let session = engine.sessions.caller(call.session);
    // An in-process client blocks on a different session from the one that wrote, so it waits for all writes.
    let offset = if session.internal { all_written } else { session.written };
    let wait = AckWait { session: call.session, replicas, offset, logs };
    let cannot_block = session.transaction.is_some();
    let acks = wait.count(&engine.persist, &engine.replication, &engine.sessions);
    if cannot_block || acks.satisfy(&wait) {
        acks.write(&mut call.reply());
        return Ok(Outcome::Done);
    }
    if replicas > 0 && !engine.pauses.is_active() {
        engine.replication.request_acks();
    }
    engine.waits.add_ack_wait(wait);
    let on_timeout = if logs.is_some() { TimeoutReply::ZeroZero } else { TimeoutReply::Zero };
    Ok(Outcome::Wait(Wait::new(ACKNOWLEDGED, Vec::new(), deadline, on_timeout)))
}

/// The acknowledgements of a session's last write.
pub(in crate::engine) struct Acks {
    /// Whether the local log has the write. `None` for WAIT, which does not ask.
    local: Option<bool>,
    replicas: i64,
}

impl AckWait {
    pub(in crate::engine) fn count(
        &self,
        persist: &Persistence,
        replication: &Replication,
        sessions: &Sessions,
    ) -> Acks {
        let local = self.logs.map(|(_, number)| persist.log.is_on() && persist.durable() >= number);
        Acks { local, replicas: replication.count_acknowledged(sessions, self.offset, self.logs.is_some()) }
    }
}

impl Acks {
    pub(super) fn satisfy(&self, wait: &AckWait) -> bool {
        let needs_local = wait.logs.is_some_and(|(wanted, _)| wanted);
        self.replicas >= wait.replicas && (self.local == Some(true) || !needs_local)
    }

    pub(in crate::engine) fn write(&self, reply: &mut Reply) {
        if let Some(local) = self.local {
            reply.array(2);
            reply.int(local as i64);
        }
        reply.int(self.replicas);
    }
}

#[cfg(test)]
#[path = "wait_tests.rs"]
mod tests;
