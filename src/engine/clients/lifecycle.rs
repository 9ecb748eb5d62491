//! Opens and closes sessions: network connections, in-process clients and links (connections to other servers).
//!
//! Closing a session releases its state in the other parts of the engine. Closing a link also tells the part that used
//! it, such as replication or the cluster, and unblocks a client that waits for the other server's reply.

use super::session::{NOBODY, Purpose};
use crate::engine::{Engine, Metrics, SessionId, Sessions};
use crate::resp::Fault;

const LOST: Fault = Fault::Text("IOERR error or timeout talking to the other server");

impl Sessions {
    /// Opens an in-process session, which is never refused and has all permissions.
    pub(in crate::engine) fn open_internal(&mut self, metrics: &mut Metrics, now: i64) -> SessionId {
        let (id, session) = self.insert(true, true, now);
        session.set_user(NOBODY, true);
        session.authenticated = true;
        metrics.stats.sessions += 1;
        id
    }

    /// Opens a link to another server, which the host must connect.
    pub(in crate::engine) fn open_link(
        &mut self,
        metrics: &mut Metrics,
        host: String,
        port: u16,
        purpose: Purpose,
        now: i64,
    ) -> SessionId {
        let id = self.open_internal(metrics, now);
        self.dial(id, host, port, purpose);
        id
    }
}

impl Engine {
    /// Opens a session. An `internal` one is an in-process client: it need not authenticate, and it uses RESP3.
    pub fn open(&mut self, internal: bool) -> SessionId {
        self.insert_session(internal, true)
    }

    /// Like [`Engine::open`], but checks for memory. Without it, a network client gets an error reply and is closed,
    /// and an in-process client gets no session.
    pub fn try_open(&mut self, internal: bool) -> Option<SessionId> {
        let fits = self.make_room_for_session(internal);
        (fits || !internal).then(|| self.insert_session(internal, fits))
    }

    /// Moves a reply to the output of a new in-process session, from which the host can take it in parts. There it counts
    /// as working space, and compaction can move it. Returns `None` if there is no memory for the session.
    pub fn hold_reply(&mut self, reply: &mut Vec<u8>) -> Option<SessionId> {
        self.memory.host_buffers += reply.capacity();
        let id = self.try_open(true)?;
        self.memory.host_buffers -= reply.capacity();
        self.sessions.get_mut(id)?.out = std::mem::take(reply);
        self.sessions.note_buffers(id);
        Some(id)
    }

    fn insert_session(&mut self, internal: bool, fits: bool) -> SessionId {
        let (id, session) = self.sessions.insert(internal, fits, self.keyspace.now());
        self.acl.assign_initial_user(session);
        self.metrics.stats.sessions += 1;
        if session.refused {
            self.metrics.stats.rejected += 1;
            let error = if fits { "ERR max number of clients reached" } else { "OOM no memory for another client" };
            self.write_to(id, |reply| reply.error(&Fault::Text(error)));
            if let Some(session) = self.sessions.get_mut(id) {
                session.closing = true;
            }
        }
        self.sessions.watch_idle(id);
        id
    }

    /// Closes a session and drops its unsent output.
    pub fn close(&mut self, id: SessionId) {
        if self.sessions.get(id).is_none() {
            return;
        }
        self.end_link(id, None);
        if let Some((at, stage, message)) = self.cluster.lose_move(id, self.keyspace.now()) {
            self.end_move(at, stage, message);
        }
        if self.sessions.drop_snapshot(&mut self.keyspace, id) {
            let Engine { pauses, keyspace, sessions, waits, replication, persist, .. } = self;
            pauses.update_for_snapshot(keyspace, sessions, waits, replication, persist);
        }
        if self.replication.remove_follower(id, self.keyspace.now()) {
            self.begin_snapshots();
        }
        self.unblock(id);
        self.stop_listening(id);
        self.sessions.remove(id);
        // Clients that were waiting for this link can continue.
        self.finish();
    }

    /// Tells the owner of a link that it has ended. A client that is still blocked on it gets `reply`, or an error if
    /// there is none.
    pub(in crate::engine) fn end_link(&mut self, id: SessionId, reply: Option<&[u8]>) {
        let Some(link) = self.sessions.get_mut(id).and_then(|session| session.link.take()) else { return };
        let asker = match link.purpose {
            Purpose::Question(asker, _) => asker,
            Purpose::Master => return self.replication.lose_master(&self.config, id, self.keyspace.now()),
            Purpose::Bus => return self.cluster.lose_node(id),
            Purpose::Migration(asker) => return self.end_migration(id, asker),
            Purpose::Slots(_) => {
                if let Some((at, stage, message)) = self.cluster.lose_move(id, self.keyspace.now()) {
                    self.end_move(at, stage, message);
                }
                return;
            }
            Purpose::Sentinel(number, _) => return self.sentinel.link_closed(number, self.keyspace.now()),
        };
        if self.sessions.waits_for_link(asker) {
            self.unblock_with(asker.session, |out| match reply {
                Some(reply) => out.raw(reply),
                None => out.error(&LOST),
            });
        }
    }
}
