//! Commands that wait for keys: who waits for what, serving them in Redis' order, giving up in time.
//!
//! A waiting command is kept whole and run again when one of its keys was written. Clients are served per key in
//! the order in which they began to wait; keys in the order in which they were written.

mod serve;

use super::session::{Blocked, KeptArgs, Session, Sessions, ASKED};
use super::{Command, Engine, SessionId};
use crate::commands::{TimeoutReply, Wait};
use crate::memory::Need;
use crate::resp::{Args, Fault, Reply};
use crate::structures::ordered::{OrderedMap, OrderedSet};
use std::collections::VecDeque;

/// A session that is blocked in WAIT or WAITAOF.
#[derive(Clone, Copy)]
pub(super) struct AckWait {
    pub session: SessionId,
    pub replicas: i64,
    /// Where the client's last write stands in the stream for replicas.
    pub offset: u64,
    /// Logs are asked for, not memory: whether the own one, and up to which effect.
    pub logs: Option<(bool, u64)>,
}

/// A session that waits for the store.
pub(super) struct StoreWait {
    pub session: SessionId,
    /// The snapshot of this number; none for the log, which is then read back.
    pub snapshot: Option<u64>,
}

/// The blocked sessions, indexed by what unblocks them.
#[derive(Default)]
pub struct Waits {
    queues: OrderedMap<(usize, Box<[u8]>), VecDeque<SessionId>>,
    deadlines: OrderedSet<(i64, SessionId)>,
    /// Keys that were written and that somebody waits for, in order.
    ready: VecDeque<(usize, Box<[u8]>)>,
    /// Written keys whose blocked clients could not be served because of a pause, or of `has_yielded`.
    deferred: OrderedSet<(usize, Box<[u8]>)>,
    /// Earlier replies take so much memory that the host must send them before further clients are served.
    has_yielded: bool,
    acks: Vec<AckWait>,
    store: Vec<StoreWait>,
    /// The number of blocked sessions.
    count: usize,
    /// The [`Wait::retry_at`] of the command that was last run again and still waits.
    pub(super) next_retry: Option<i64>,
}

impl Waits {
    /// Adds the growth of the lists for another client that waits for `count` keys.
    pub(super) fn add_growth(&self, need: &mut Need, count: usize) {
        need.piece(self.queues.growth(count)).piece(self.deadlines.growth(1));
    }

    /// The number of blocked sessions.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Whether some clients are to be served at the next tick.
    pub(super) fn has_yielded(&self) -> bool {
        self.has_yielded
    }

    /// Whether a session is among them. Its data came in time, so it must not time out.
    fn awaits_turn(&self, id: SessionId) -> bool {
        let is_queued = |name| self.queues.get(name).is_some_and(|queue| queue.contains(&id));
        self.has_yielded && self.deferred.iter().any(is_queued)
    }

    /// Makes the keys of those clients ready again.
    pub(super) fn resume_yielded(&mut self) {
        if std::mem::take(&mut self.has_yielded) {
            self.resume_deferred();
        }
    }

    /// Notes that a key was written.
    pub(crate) fn written(&mut self, db: usize, key: &[u8]) {
        if self.queues.is_empty() {
            return;
        }
        let name = (db, key.into());
        if self.queues.contains_key(&name) && !self.ready.contains(&name) {
            self.ready.push_back(name);
        }
    }

    /// Makes every waiting command look at its keys again.
    pub(crate) fn wake_all(&mut self) {
        self.ready.clear();
        self.ready.extend(self.queues.keys().cloned());
    }

    /// Makes the keys that a pause deferred ready again.
    pub(crate) fn resume_deferred(&mut self) {
        self.ready.extend(std::mem::take(&mut self.deferred).iter().cloned());
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(crate) fn next_deadline(&self) -> Option<i64> {
        self.deadlines.first().map(|&(deadline, _)| deadline)
    }

    /// How many keys are waited for.
    pub(crate) fn keys(&self) -> usize {
        self.queues.len()
    }

    /// How many keys have a client that unblocks when the key is deleted, as XREADGROUP does.
    pub(super) fn keys_watched_for_deletion(&self, sessions: &Sessions) -> usize {
        let wakes = |&id: &SessionId| {
            sessions.get(id).and_then(|session| session.blocked.as_ref()).is_some_and(|blocked| blocked.wait.any_change)
        };
        self.queues.iter().filter(|(_, queue)| queue.iter().any(wakes)).count()
    }

    fn add(&mut self, id: SessionId, session: &mut Session, command: Command, args: Args, mut wait: Box<Wait>) {
        let args = match wait.again.take() {
            Some(again) => KeptArgs::of(again.iter().map(|arg| &**arg)),
            None => KeptArgs::new(args),
        };
        for key in &wait.keys {
            let queue = self.queues.or_default((session.db, key.clone()));
            if !queue.contains(&id) {
                queue.push_back(id);
            }
        }
        if let Some(deadline) = wait.due().filter(|_| !session.asks) {
            self.deadlines.insert((deadline, id));
        }
        self.count += 1;
        session.blocked = Some(Blocked { command, args, wait, db: session.db });
    }

    /// Blocks a session again after a rollback, at the front of its queues. Its keys may have data for it.
    pub(super) fn put_back(&mut self, id: SessionId, session: &mut Session, blocked: Blocked) {
        let keys = blocked.wait.keys.clone();
        self.add(id, session, blocked.command, blocked.args.args(), blocked.wait);
        for key in keys {
            self.written(blocked.db, &key);
            let queue = self.queues.or_default((blocked.db, key));
            queue.retain(|&waiting| waiting != id);
            queue.push_front(id);
        }
    }

    /// Changes when a blocked command runs again by itself.
    fn set_retry(&mut self, id: SessionId, session: &mut Session, at: Option<i64>) {
        let Some(Blocked { wait, .. }) = session.blocked.as_mut().filter(|blocked| blocked.wait.retry_at != at) else {
            return;
        };
        if let Some(due) = wait.due() {
            self.deadlines.remove(&(due, id));
        }
        wait.retry_at = at;
        if let Some(due) = wait.due().filter(|_| !session.asks) {
            self.deadlines.insert((due, id));
        }
    }

    /// Whether a key that a client waits for was written.
    pub(super) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Removes a session from every index.
    fn remove(&mut self, id: SessionId, blocked: &Blocked) {
        self.store.retain(|wait| wait.session != id);
        self.acks.retain(|wait| wait.session != id);
        for key in &blocked.wait.keys {
            let name = (blocked.db, key.clone());
            if let Some(queue) = self.queues.get_mut(&name) {
                queue.retain(|&waiting| waiting != id);
                if queue.is_empty() {
                    self.queues.remove(&name);
                }
            }
        }
        if let Some(deadline) = blocked.wait.due() {
            self.deadlines.remove(&(deadline, id));
        }
        self.count -= 1;
    }

    /// Registers a WAIT or WAITAOF. It replaces an earlier one of the same session that never blocked.
    pub(super) fn add_ack_wait(&mut self, wait: AckWait) {
        self.acks.retain(|other| other.session != wait.session);
        self.acks.push(wait);
    }

    pub(super) fn has_ack_waits(&self) -> bool {
        !self.acks.is_empty()
    }

    pub(super) fn ack_waits(&self) -> Vec<AckWait> {
        self.acks.clone()
    }

    /// Registers a wait for the store. It replaces an earlier one of the same session that EXEC did not let block.
    pub(super) fn add_store_wait(&mut self, wait: StoreWait) {
        self.store.retain(|other| other.session != wait.session);
        self.store.push(wait);
    }

    /// Takes all waits for the store. The caller adds the unfinished ones again.
    pub(super) fn take_store_waits(&mut self) -> Vec<StoreWait> {
        std::mem::take(&mut self.store)
    }

    /// If `due` is the time of a retry rather than the timeout, makes one of the session's keys ready and returns true.
    fn retry_soon(&mut self, sessions: &mut Sessions, id: SessionId, due: i64) -> bool {
        let Some(session) = sessions.get_mut(id) else { return false };
        let Some(blocked) = session.blocked.as_ref().filter(|blocked| blocked.wait.deadline != Some(due)) else {
            return false;
        };
        self.written(blocked.db, &blocked.wait.keys[0]);
        self.set_retry(id, session, None);
        true
    }

    /// When a blocked client must be served or timed out, in milliseconds since 1970.
    pub fn next_due(&self) -> Option<i64> {
        self.has_ready().then_some(0).or(self.next_deadline())
    }
}

impl crate::memory::Relocate for Waits {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.queues.relocate_with(mover, |(_, key), queue, mover| {
            mover.bytes(key);
            mover.deque(queue);
        });
        self.deadlines.relocate_entries(mover);
        mover.deque(&mut self.ready);
        mover.vector(&mut self.store);
    }
}

impl TimeoutReply {
    pub(crate) fn write(self, reply: &mut Reply) {
        match self {
            TimeoutReply::Null => reply.null(),
            TimeoutReply::NullArray | TimeoutReply::NullArrayOrNull => reply.null_array(),
            TimeoutReply::Zero => reply.int(0),
            TimeoutReply::Unreachable => {
                reply.error(&Fault::Text("IOERR error or timeout reading to target instance"));
            }
            TimeoutReply::ZeroZero => {
                reply.array(2);
                reply.int(0);
                reply.int(0);
            }
        }
    }

    /// What is answered at once where waiting is not allowed.
    pub(crate) fn write_refusal(self, reply: &mut Reply) {
        match self {
            TimeoutReply::Null | TimeoutReply::NullArrayOrNull => reply.null(),
            _ => self.write(reply),
        }
    }
}

impl Engine {
    /// Puts a session to wait.
    pub(crate) fn block(&mut self, id: SessionId, command: Command, args: Args, wait: Box<Wait>) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        self.waits.add(id, session, command, args, wait);
        self.sessions.next_epoch();
        self.refresh_listeners();
    }

    /// Ends a session's wait without a reply; what it waited with.
    pub(super) fn unblock(&mut self, id: SessionId) -> Option<Blocked> {
        let blocked = self.sessions.get_mut(id)?.blocked.take()?;
        self.waits.remove(id, &blocked);
        if blocked.wait.kind == ASKED {
            self.sessions.disconnect_links_of(id);
            self.cluster.cancel_moves_of(&mut self.keyspace, &mut self.sessions, &self.config, id);
        }
        self.scripts.leave(&mut self.sessions, &mut self.metrics, id, &blocked, self.keyspace.now());
        self.refresh_listeners();
        Some(blocked)
    }
}
