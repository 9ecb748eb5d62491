//! Commands that wait for keys: who waits for what, serving them in Redis' order, giving up in time.
//!
//! A waiting command is kept whole and run again when one of its keys was written. Clients are served per key in
//! the order in which they began to wait; keys in the order in which they were written.

use super::call::OnWait;
use super::session::{Blocked, KeptArgs, Session, Sessions};
use super::{Command, Engine, SessionId};
use crate::commands::{TimeoutReply, Wait};
use crate::memory::Need;
use crate::resp::{join, Args, Fault, Reply};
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
pub(crate) struct Waits {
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
        self.forget_question(id, &blocked);
        self.leave_script(id, &blocked);
        self.refresh_listeners();
        Some(blocked)
    }

    /// Unblocks a session with a reply, and schedules its buffered input.
    pub(super) fn unblock_with(&mut self, id: SessionId, write: impl FnOnce(&mut Reply)) {
        let blocked = self.unblock(id);
        self.finish_blocked(id, blocked, write);
        self.sessions.resume(id);
    }

    /// Ends a wait with what its time-out answers, and goes on with the session's input later.
    pub(super) fn time_out(&mut self, id: SessionId) {
        self.shared.save_session(&self.sessions, &self.memory, id);
        let Some(blocked) = self.sessions.get(id).and_then(|session| session.blocked.as_ref()) else { return };
        let on_timeout = blocked.wait.on_timeout;
        let ack = self.waits.acks.iter().find(|ack| ack.session == id);
        let counts = ack.map(|ack| ack.count(&self.persist, &self.replication, &self.sessions));
        self.unblock_with(id, |reply| match counts {
            Some(counts) => counts.write(reply),
            None => on_timeout.write(reply),
        });
    }

    /// Ends all waits, and the connections that wait: what they wait for does not come here any more.
    pub(super) fn send_waiting_away(&mut self) {
        for id in self.sessions.select(&|session| session.blocked.is_some()) {
            self.unblock_with(id, |reply| {
                reply.error(&Fault::Text(
                    "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)",
                ));
            });
            if let Some(session) = self.sessions.get_mut(id) {
                session.closing |= !session.internal;
            }
        }
    }

    /// Ends the waits whose time is up.
    pub(super) fn time_out_waits(&mut self) {
        while let Some(&(deadline, id)) = self.waits.deadlines.first() {
            if deadline > self.keyspace.now() || self.waits.awaits_turn(id) {
                break;
            }
            if !(cfg!(feature = "streams") && self.waits.retry_soon(&mut self.sessions, id, deadline)) {
                self.time_out(id);
            }
        }
    }

    /// Runs the waiting commands of written keys again, until no key is left that could serve somebody.
    #[inline(always)]
    pub(super) fn serve_waits(&mut self) {
        if !self.waits.ready.is_empty() {
            self.serve_ready();
        }
    }

    #[cold]
    #[inline(never)]
    fn serve_ready(&mut self) {
        // Blocked clients must not see the intermediate state of an import or a script.
        if self.keyspace.holds_expiry || self.scripts.is_running() || self.shared.is_passive() {
            return;
        }
        let buffered = self.sessions.buffer_bytes();
        while let Some((db, key)) = self.waits.ready.pop_front() {
            let Some(queue) = self.waits.queues.get(&(db, key.clone())) else { continue };
            for id in queue.clone() {
                let replies = self.sessions.buffer_bytes().saturating_sub(buffered);
                if !self.shared.is_enabled() && self.memory.should_send_first(replies) {
                    self.waits.deferred.insert((db, key));
                    self.waits.has_yielded = true;
                    break;
                }
                if self.sessions.get(id).is_some_and(|session| !session.asks) {
                    self.retry_for(id, db, &key);
                }
            }
        }
    }

    /// Runs a session's waiting command again if `key` is what it waits for.
    fn retry_for(&mut self, id: SessionId, db: usize, key: &[u8]) {
        let Some(session) = self.sessions.get(id) else { return };
        let Some(blocked) = &session.blocked else { return };
        if self.scripts.is_running() {
            return;
        }
        let request = || self.scripts.request_flags(&self.sessions, id, blocked.command, blocked.args.args());
        if self.pauses.is_active() && self.pauses.applies_to(session, blocked.command, request()) {
            self.waits.deferred.insert((db, key.into()));
            return;
        }
        let (kind, any_change) = (blocked.wait.kind, blocked.wait.any_change);
        let fits = self.keyspace.keys(db).peek(key).is_some_and(|entry| entry.value().type_name() == kind);
        if fits || any_change {
            self.retry(id);
            self.settle_changes();
        }
    }

    /// A session's host is there: it gets what it waits for, if that has come, or is told that its time is up.
    pub fn ask_again(&mut self, id: SessionId) {
        let Some(blocked) = self.sessions.get(id).and_then(|session| session.blocked.as_ref()) else { return };
        let (db, deadline) = (blocked.db, blocked.wait.deadline);
        for at in 0..blocked.wait.keys.len() {
            let blocked = self.sessions.get(id).and_then(|session| session.blocked.as_ref());
            let Some(key) = blocked.and_then(|blocked| blocked.wait.keys.get(at)).cloned() else { break };
            self.retry_for(id, db, &key);
        }
        self.serve_store_waits(Some(id));
        if deadline.is_some_and(|deadline| deadline <= self.keyspace.now()) {
            self.time_out(id);
        }
        self.serve_waits();
        self.finish();
    }

    fn retry(&mut self, id: SessionId) {
        self.shared.save_session(&self.sessions, &self.memory, id);
        let Some(session) = self.sessions.get_mut(id) else { return };
        let Some(blocked) = session.blocked.take() else { return };
        let mut out = session.take_output();
        let db = std::mem::replace(&mut session.db, blocked.db);
        // Permissions may have changed while it waited.
        let permitted = match self.sessions.get(id).is_some_and(|session| !session.unrestricted) {
            true => self.acl.check_permission(
                &mut self.sessions,
                id,
                blocked.command,
                blocked.args.args(),
                self.keyspace.now(),
            ),
            false => Ok(()),
        };
        let permitted = permitted.and_then(|()| self.check_room(id, blocked.command, blocked.args.args()));
        let served = match permitted {
            Ok(()) => self.run_inside(id, blocked.command, blocked.args.args(), &mut out, OnWait::Leave),
            Err(fault) => {
                self.metrics.count_rejected(blocked.command);
                self.refuse(id, &fault, &mut out);
                true
            }
        };
        if let Some(session) = self.sessions.get_mut(id) {
            session.db = db;
            join(&mut out, &mut session.out);
            session.out = out;
            session.blocked = Some(blocked);
            if served {
                self.unblock(id);
                self.sessions.list(id);
                self.sessions.resume(id);
            } else if cfg!(feature = "streams") {
                self.waits.set_retry(id, session, self.waits.next_retry);
            }
        }
    }
}
