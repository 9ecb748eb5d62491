//! Links: sessions that the engine asked for. The host dials an address for it, see [`Engine::next_dial`], and from then on
//! moves bytes as for any session; what comes in is the other side's, and no commands of a client.

use super::session::{Blocked, ClientRef, Purpose, ASKED};
use super::{Engine, Session, SessionId};
use crate::commands::{Outcome, TimeoutReply, Wait};
use crate::resp::{Args, Ending, Fault};

const LOST: Fault = Fault::Text("IOERR error or timeout talking to the other server");

impl Engine {
    /// Asks another server a command, and has the caller wait for its reply.
    pub(super) fn ask_elsewhere(&mut self, asker: SessionId, host: &[u8], port: u16, command: Args) -> Outcome {
        let client = self.sessions.get(asker).map_or(0, |session| session.client_id);
        let purpose = Purpose::Question(ClientRef { session: asker, client }, Ending::default());
        let id = self.open_link(String::from_utf8_lossy(host).into_owned(), port, purpose);
        if let Some(session) = self.sessions.get_mut(id) {
            command.write_resp(&mut session.out);
        }
        Outcome::Wait(Wait::new(ASKED, Vec::new(), None, TimeoutReply::Null))
    }

    /// Opens a session whose other side the host is to call.
    pub(super) fn open_link(&mut self, host: String, port: u16, purpose: Purpose) -> SessionId {
        let id = self.open(true);
        self.sessions.dial(id, host, port, purpose);
        id
    }

    /// Takes what the other side of a link sent.
    pub(super) fn receive_from_link(&mut self, id: SessionId, input: &[u8]) {
        let purpose = self.sessions.get(id).and_then(Session::purpose);
        if matches!(purpose, Some(Purpose::Master)) {
            self.metrics.stats.replicated[0] += input.len() as u64;
            return self.receive_from_master(id, input);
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
            Some(Purpose::Migration(_)) => return self.receive_from_target(id),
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

    /// Hangs up where nobody waits for the reply any more.
    pub(super) fn forget_question(&mut self, asker: SessionId, blocked: &Blocked) {
        if blocked.wait.kind != ASKED {
            return;
        }
        let asked = |session: &Session| match session.purpose() {
            Some(Purpose::Question(client, _) | Purpose::Migration(client)) => client.session == asker,
            _ => false,
        };
        self.sessions.select(&asked).into_iter().for_each(|id| self.kill(id));
        self.forget_moves(asker);
    }

    /// Ends a link. Answers who asked, unless that is done: with the other side's reply, or that there is none.
    pub(super) fn end_link(&mut self, id: SessionId, reply: Option<&[u8]>) {
        let Some(link) = self.sessions.get_mut(id).and_then(|session| session.link.take()) else { return };
        let asker = match link.purpose {
            Purpose::Question(asker, _) => asker,
            Purpose::Master => return self.replication.lose_master(&self.config, id, self.keyspace.now()),
            Purpose::Bus => return self.cluster.lose_node(id),
            Purpose::Migration(asker) => return self.end_migration(id, asker),
            Purpose::Slots(_) => return self.lose_move(id),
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

#[cfg(test)]
#[path = "links_tests.rs"]
mod tests;
