//! Changes the role of this server between master and replica, as REPLICAOF and failovers do.
//!
//! A promoted replica keeps its data, but takes a new replication ID, because its writes may now differ from its old
//! master's. When a server becomes a replica, its blocked clients get an error.

use super::Contents;
use super::apply::NO_HISTORY;
use super::replica::Master;
use crate::engine::Engine;
use crate::resp::Fault;

impl Engine {
    /// Makes this server a replica of the given master. Returns false if it already is.
    pub(in crate::engine) fn follow(&mut self, host: &[u8], port: u16) -> bool {
        let host = String::from_utf8_lossy(host).into_owned();
        let now = self.keyspace.now();
        if let Some(master) = &self.replication.master
            && master.host == host
            && master.port == port
        {
            return false;
        }
        // This server's replicas stay connected, unless the new master turns out to have another history.
        self.feed_followers();
        self.replication.disconnect_master(&mut self.sessions);
        self.replication.set_master(Some(Master::new(host, port, now)));
        // Local writes are not part of the master's stream.
        if let Some(writer) = self.replication.writer.take() {
            self.replication.database = writer.database().unwrap_or(0);
        }
        self.change_role();
        true
    }

    /// Promotes this server to master. It keeps its data, under a new history ID.
    pub(in crate::engine) fn promote_to_master(&mut self) {
        if self.replication.master.is_none() {
            return;
        }
        self.disconnect_followers();
        self.replication.disconnect_master(&mut self.sessions);
        self.replication.set_master(None);
        self.replication.is_unsynchronized = false;
        if std::mem::take(&mut self.replication.contents) != Contents::Intact {
            self.config.warn("== CRITICAL == This replica was promoted without data, because it had not synchronized");
            // The log may still hold the data that was discarded.
            self.restart_log();
        }
        self.log_position(NO_HISTORY);
        self.replication.begin_history(self.keyspace.now_us());
        if self.replication.backlog.is_some() {
            self.replication.start_writer(self.keyspace.now());
        }
        self.change_role();
    }

    /// Updates the configuration, the host, the keyspace and blocked clients after a change of role.
    fn change_role(&mut self) {
        let master = self.replication.master.as_ref();
        let address = master.map_or(String::new(), |master| format!("{} {}", master.host, master.port));
        // A cluster node records its master in `nodes.conf` instead.
        if !self.keyspace.is_clustered {
            self.config.note_parameter("replicaof", address.into());
        }
        self.config.host().role_changed(self.replication.is_replica());
        self.keyspace.hides_expired = self.replication.master.is_some();
        self.replication.set_read_only(&mut self.keyspace, self.replication.settings.is_read_only);
        self.refresh_listeners();
        self.sessions.next_epoch();
        if self.replication.master.is_some() {
            // Clients can no longer write the keys that blocked commands wait for.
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
    }
}
