//! Links: sessions for connections to other servers, such as a master, a cluster node or the target of MIGRATE.
//!
//! The engine has no sockets, so the host connects to the address from [`Sessions::take_address`], and then moves bytes
//! as for any session. The input is not parsed as client commands, but passed to the part of the engine that uses the
//! link.

use crate::commands::{Outcome, TimeoutReply, Wait};
use crate::engine::clients::session::{ClientRef, LINK_WAIT, Purpose};
use crate::engine::{Engine, Metrics, Session, SessionId, Sessions};
use crate::resp::{Args, ReplyScanner};

impl Sessions {
    /// Sends a command to another server over a new link, and blocks the caller until the reply arrives.
    pub(in crate::engine) fn query_remote(
        &mut self,
        metrics: &mut Metrics,
        asker: SessionId,
        host: &[u8],
        port: u16,
        command: Args,
        now: i64,
    ) -> Outcome {
        let client = self.get(asker).map_or(0, |session| session.client_id);
        let purpose = Purpose::Question(ClientRef { session: asker, client }, ReplyScanner::default());
        let id = self.open_link(metrics, String::from_utf8_lossy(host).into_owned(), port, purpose, now);
        if let Some(session) = self.get_mut(id) {
            command.write_resp(&mut session.out);
        }
        Outcome::Wait(Wait::new(LINK_WAIT, Vec::new(), None, TimeoutReply::Null))
    }
}

impl Engine {
    /// Passes the input of a link to replication, Sentinel, the cluster or the client that waits for it.
    pub(super) fn receive_from_link(&mut self, id: SessionId, input: &[u8]) {
        let purpose = self.sessions.get(id).and_then(Session::purpose);
        if matches!(purpose, Some(Purpose::Master)) {
            self.metrics.stats.replicated[0] += input.len() as u64;
            self.read_from_master(id, input);
            return self.replication.end_turn(&mut self.sessions, self.keyspace.now());
        }
        if matches!(purpose, Some(Purpose::Sentinel(..))) {
            return self.receive_for_sentinel(id, input);
        }
        if !self.keep(id, input) {
            return;
        }
        let Some(session) = self.sessions.get_mut(id) else { return };
        let ending = match session.link.as_mut().map(|link| &mut link.purpose) {
            Some(Purpose::Question(_, ending)) => ending,
            Some(Purpose::Bus) => return self.receive_from_node(id),
            Some(Purpose::Migration(_)) => {
                if self.cluster.receive_from_target(&mut self.keyspace, &mut self.sessions, id) {
                    self.end_link(id, None);
                    self.kill(id);
                }
                return;
            }
            Some(Purpose::Slots(_)) => return self.receive_from_new_owner(id),
            _ => return,
        };
        match ending.find(&session.pending) {
            Ok(None) => {}
            Ok(Some(length)) => {
                let reply = std::mem::take(&mut session.pending);
                self.end_link(id, Some(&reply[..length]));
                self.kill(id);
            }
            Err(_) => self.kill(id),
        }
    }
}

#[cfg(test)]
#[path = "links_tests.rs"]
mod tests;
