//! The index of blocked clients, by the event that each waits for: a write to a key (BLPOP), a timeout,
//! acknowledgements from replicas (WAIT) or the store (SAVE).
//!
//! A blocked command is stored with its arguments, and runs again when one of its keys is written. As in Redis, keys
//! are served in the order of their writes, and the clients of a key in the order in which they blocked. [`serve`]
//! unblocks them.

mod serve;

use crate::commands::{TimeoutReply, Wait};
use crate::engine::clients::session::{Blocked, LINK_WAIT, OwnedArgs, Session, Sessions};
use crate::engine::{Command, Engine, SessionId};
use crate::memory::Need;
use crate::resp::{Args, Fault, Reply};
use crate::structures::ordered::OrderedSet;
use crate::structures::paged_map::{PagedMap, PagedSet};
use std::collections::VecDeque;

/// A session that is blocked in WAIT or WAITAOF.
#[derive(Clone, Copy)]
pub(in crate::engine) struct AckWait {
    pub session: SessionId,
    pub replicas: i64,
    /// The replication offset of the client's last write.
    pub offset: u64,
    /// For WAITAOF: whether the local log is required, and the number of the effect that must be durable. `None` for
    /// WAIT.
    pub logs: Option<(bool, u64)>,
}

/// A session that waits for the store.
pub(in crate::engine) struct StoreWait {
    pub session: SessionId,
    /// The number of the awaited snapshot. `None` for DEBUG LOADAOF, which waits for the log and then reloads it.
    pub snapshot: Option<u64>,
}

/// The blocked sessions, indexed by the event that unblocks them.
#[derive(Default)]
pub struct Waits {
    queues: PagedMap<(usize, Box<[u8]>), VecDeque<SessionId>>,
    deadlines: PagedSet<(i64, SessionId)>,
    /// Written keys that have blocked clients, in the order of their writes.
    ready: VecDeque<(usize, Box<[u8]>)>,
    /// While all keys count as written, the next one to serve. There may be no memory for a list of them.
    next_of_all: Option<(usize, Box<[u8]>)>,
    /// Written keys whose blocked clients could not be served because of a pause, or of `has_yielded`.
    deferred: OrderedSet<(usize, Box<[u8]>)>,
    /// Earlier replies take so much memory that the host must send them before further clients are served.
    has_yielded: bool,
    acks: Vec<AckWait>,
    store: Vec<StoreWait>,
    /// The number of blocked sessions.
    count: usize,
    /// The size of their arguments.
    argument_bytes: usize,
    /// The [`Wait::retry_at`] of the command that was last run again and still waits.
    pub(in crate::engine) next_retry: Option<i64>,
}

impl Waits {
    /// Adds the memory by which the indexes grow when another client blocks on `count` keys.
    pub(in crate::engine) fn add_growth(&self, need: &mut Need, count: usize) {
        need.piece(self.queues.growth(count)).piece(self.deadlines.growth(1));
    }

    /// The number of blocked sessions.
    pub(in crate::engine) fn count(&self) -> usize {
        self.count
    }

    /// The memory for the arguments of the blocked commands, and of another one with `more` bytes.
    pub(in crate::engine) fn bytes_with(&self, more: usize) -> usize {
        self.argument_bytes.saturating_add(more).saturating_mul(Blocked::COPIES)
    }

    /// Whether serving blocked clients was interrupted, and must continue at the next tick.
    pub(in crate::engine) fn has_yielded(&self) -> bool {
        self.has_yielded
    }

    /// Whether a session is still to be served after such an interruption. Its data came in time, so it must not time
    /// out.
    fn awaits_turn(&self, id: SessionId) -> bool {
        let is_queued = |name| self.queues.get(name).is_some_and(|queue| queue.contains(&id));
        self.has_yielded && (self.next_of_all.is_some() || self.deferred.iter().any(is_queued))
    }

    /// Makes the deferred keys ready again after such an interruption.
    pub(in crate::engine) fn resume_yielded(&mut self) {
        if std::mem::take(&mut self.has_yielded) {
            self.resume_deferred();
        }
    }

    /// Marks a written key as ready, if a client is blocked on it.
    pub(crate) fn written(&mut self, db: usize, key: &[u8]) {
        if self.queues.is_empty() {
            return;
        }
        let name = (db, key.into());
        if self.queues.contains_key(&name) && !self.ready.contains(&name) {
            self.ready.push_back(name);
        }
    }

    /// Marks every key that has blocked clients as ready.
    pub(crate) fn wake_all(&mut self) {
        self.ready.clear();
        self.next_of_all = self.queues.keys().next().cloned();
    }

    /// Takes the next ready key.
    fn pop_ready(&mut self) -> Option<(usize, Box<[u8]>)> {
        if !self.ready.is_empty() || self.has_yielded {
            return self.ready.pop_front();
        }
        let name = self.next_of_all.take()?;
        self.next_of_all = self.queues.keys_after(Some(&name)).next().cloned();
        Some(name)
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

    /// The number of keys that have blocked clients.
    pub(crate) fn keys(&self) -> usize {
        self.queues.len()
    }

    /// How many keys have a client that unblocks when the key is deleted, as XREADGROUP does.
    pub(in crate::engine) fn keys_watched_for_deletion(&self, sessions: &Sessions) -> usize {
        let wakes = |&id: &SessionId| {
            sessions.get(id).and_then(|session| session.blocked.as_ref()).is_some_and(|blocked| blocked.wait.any_change)
        };
        self.queues.iter().filter(|(_, queue)| queue.iter().any(wakes)).count()
    }

    fn add(&mut self, id: SessionId, session: &mut Session, command: Command, args: Args, mut wait: Box<Wait>) {
        let args = match wait.again.take() {
            Some(again) => OwnedArgs::of(again.iter().map(|arg| &**arg)),
            None => OwnedArgs::new(args),
        };
        for key in &wait.keys {
            let queue = self.queues.or_default((session.db, key.clone()));
            // A command may name a key twice.
            if queue.back() != Some(&id) {
                queue.push_back(id);
            }
        }
        if let Some(deadline) = wait.due().filter(|_| !session.asks) {
            self.deadlines.insert((deadline, id));
        }
        self.count += 1;
        self.argument_bytes += args.size();
        session.blocked = Some(Blocked { command, args, wait, db: session.db });
    }

    /// Blocks a session again after a rollback, at the front of its queues. Its keys may have data for it.
    pub(in crate::engine) fn put_back(&mut self, id: SessionId, session: &mut Session, blocked: Blocked) {
        let keys = blocked.wait.keys.clone();
        self.add(id, session, blocked.command, blocked.args.args(), blocked.wait);
        for key in keys {
            self.written(blocked.db, &key);
            let queue = self.queues.or_default((blocked.db, key));
            queue.retain(|&waiting| waiting != id);
            queue.push_front(id);
        }
    }

    /// Sets the time at which a blocked command is retried even without a write.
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
    #[inline(always)]
    pub(super) fn has_ready(&self) -> bool {
        !self.ready.is_empty() || self.next_of_all.is_some()
    }

    /// Removes a session from every index.
    fn remove(&mut self, id: SessionId, blocked: &Blocked) {
        self.store.retain(|wait| wait.session != id);
        self.acks.retain(|wait| wait.session != id);
        for key in &blocked.wait.keys {
            let name = (blocked.db, key.clone());
            if let Some(queue) = self.queues.get_mut(&name) {
                // Clients are usually served, and time out, from the front.
                if queue.front() == Some(&id) {
                    queue.pop_front();
                } else {
                    queue.retain(|&waiting| waiting != id);
                }
                if queue.is_empty() {
                    self.queues.remove(&name);
                }
            }
        }
        if let Some(deadline) = blocked.wait.due() {
            self.deadlines.remove(&(deadline, id));
        }
        self.count -= 1;
        self.argument_bytes -= blocked.args.size();
    }

    /// Registers a WAIT or WAITAOF. It replaces an earlier one of the same session that never blocked.
    pub(super) fn add_ack_wait(&mut self, wait: AckWait) {
        self.acks.retain(|other| other.session != wait.session);
        self.acks.push(wait);
    }

    pub(in crate::engine) fn has_ack_waits(&self) -> bool {
        !self.acks.is_empty()
    }

    pub(super) fn ack_waits(&self) -> Vec<AckWait> {
        self.acks.clone()
    }

    /// Registers a wait for the store. It replaces an earlier one of the same session that EXEC did not let block.
    pub(in crate::engine) fn add_store_wait(&mut self, wait: StoreWait) {
        self.store.retain(|other| other.session != wait.session);
        self.store.push(wait);
    }

    /// Takes all waits for the store. The caller adds the unfinished ones again.
    pub(in crate::engine) fn take_store_waits(&mut self) -> Vec<StoreWait> {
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

    /// Writes the immediate reply for a context that does not allow blocking, such as a transaction or a script.
    pub(crate) fn write_refusal(self, reply: &mut Reply) {
        match self {
            TimeoutReply::Null | TimeoutReply::NullArrayOrNull => reply.null(),
            _ => self.write(reply),
        }
    }
}

impl Engine {
    /// Blocks a session on a command.
    pub(crate) fn block(&mut self, id: SessionId, command: Command, args: Args, wait: Box<Wait>) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        self.waits.add(id, session, command, args, wait);
        self.sessions.next_epoch();
        self.refresh_listeners();
    }

    /// Unblocks a session without a reply, and returns the command on which it was blocked.
    pub(in crate::engine) fn unblock(&mut self, id: SessionId) -> Option<Blocked> {
        let blocked = self.sessions.get_mut(id)?.blocked.take()?;
        self.waits.remove(id, &blocked);
        if blocked.wait.kind == LINK_WAIT {
            self.sessions.disconnect_links_of(id);
            self.cluster.cancel_moves_of(&mut self.keyspace, &mut self.sessions, &self.config, id);
        }
        self.scripts.leave(&mut self.sessions, &mut self.metrics, id, &blocked, self.keyspace.now());
        self.refresh_listeners();
        Some(blocked)
    }
}
