//! Unblocks the clients that wait in a command such as BLPOP or WAIT: with a given reply, at their timeout, or by
//! running the command again after one of its keys was written.
//!
//! A retry checks permissions and memory again, because both may have changed. If the command still cannot complete,
//! the client stays blocked. Retries wait while a script or an import runs, so that no client sees its intermediate
//! state.

use crate::engine::clients::session::Blocked;
use crate::engine::command::call::OnWait;
use crate::engine::{Engine, SessionId, Sessions, Waits};
use crate::resp::{Fault, Reply, join};

impl Waits {
    /// The next blocked session that has timed out. The caller must unblock it before calling this again.
    pub(in crate::engine) fn next_timed_out(&mut self, sessions: &mut Sessions, now: i64) -> Option<SessionId> {
        loop {
            let &(deadline, id) = self.deadlines.first()?;
            if deadline > now || self.awaits_turn(id) {
                return None;
            }
            if !(cfg!(feature = "streams") && self.retry_soon(sessions, id, deadline)) {
                return Some(id);
            }
        }
    }
}

impl Engine {
    /// Unblocks a session with a reply, counts the call, and schedules its buffered input.
    pub(in crate::engine) fn unblock_with(&mut self, id: SessionId, write: impl FnOnce(&mut Reply)) {
        let blocked = self.unblock(id);
        let mut out = Vec::new();
        write(&mut Reply::new(&mut out, self.sessions.get(id).is_some_and(|session| session.resp3)));
        if let Some(Blocked { command, args, .. }) = blocked {
            if let Some(begun) = self.metrics.start_timing(command) {
                self.metrics.end_timing(self.sessions.get(id), command, args.args(), begun, self.keyspace.now());
            }
            self.metrics.count_calls(command, 1);
            if let Some(error) = out.strip_prefix(b"-") {
                self.metrics.count_failed(command);
                self.metrics.count_error(Fault::made(error.trim_ascii_end()).code());
            }
        }
        self.write_to(id, |reply| reply.raw(&out));
        self.sessions.resume(id);
    }

    /// Unblocks a session with its timeout reply, or with the current counts for WAIT and WAITAOF. Its buffered input
    /// runs later.
    pub(in crate::engine) fn time_out(&mut self, id: SessionId) {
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

    /// Unblocks each WAIT and WAITAOF that has enough acknowledgements. A session that polls for its reply is served
    /// only if it is `asking`.
    pub(in crate::engine) fn serve_acknowledged(&mut self, asking: Option<SessionId>) {
        for awaited in self.waits.ack_waits() {
            let id = awaited.session;
            let asks = self.sessions.get(id).is_some_and(|session| session.asks);
            if (!asks || asking == Some(id))
                && awaited.count(&self.persist, &self.replication, &self.sessions).satisfy(&awaited)
            {
                self.time_out(id);
            }
        }
    }

    /// Retries the commands that are blocked on written keys, until no key is ready.
    #[inline(always)]
    pub(in crate::engine) fn serve_waits(&mut self) {
        if self.waits.has_ready() {
            self.serve_ready();
        }
    }

    #[cold]
    #[inline(never)]
    fn serve_ready(&mut self) {
        // Blocked clients must not see the intermediate state of an import or a script.
        if self.keyspace.suspends_expiry || self.scripts.is_running() || self.shared.is_passive() {
            return;
        }
        let buffered = self.sessions.buffer_bytes();
        while let Some((db, key)) = self.waits.pop_ready() {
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

    /// Retries a session's blocked command if `key` has the type that it needs, or if any change of the key wakes it.
    pub(in crate::engine) fn retry_for(&mut self, id: SessionId, db: usize, key: &[u8]) {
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
        // If the key cannot be loaded, the command finds room for it or reports the error.
        let fits = crate::rdb::pages::load_key(&mut self.keyspace, db, key).is_err()
            || self.keyspace.keys(db).peek(key).is_some_and(|entry| entry.value().type_name() == kind);
        if fits || any_change {
            self.retry(id);
            self.settle_changes();
        }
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
            Ok(()) => self.run_requested(id, blocked.command, blocked.args.args(), &mut out, OnWait::Leave),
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
