//! Feeds: a replica that cannot call its master, or is not to stay awake for it, is called. `cachelet feed` connects as any client
//! does, says `REPLCONF FEED 1`, and is the master from then on. Its host may sleep while nothing comes: the connection's place in the
//! stream is all that is kept of it.

use crate::engine::links::{Link, Purpose};
use crate::engine::{Engine, SessionId};
use crate::resp::Fault;

impl Engine {
    /// Follows whoever is at the other end of a session.
    pub(super) fn take_feed(&mut self, id: SessionId) -> Result<(), Fault> {
        if !self.replication.master.as_ref().is_some_and(|master| master.calls) {
            return Err(Fault::Text("ERR This server does not accept a feed. Run REPLICAOF feed 0 first"));
        }
        self.hang_up();
        self.become_link(id);
        self.introduce(id);
        Ok(())
    }

    /// Makes a client's session the link to the master.
    fn become_link(&mut self, id: SessionId) {
        let now = self.keyspace.now();
        self.trust(id);
        if let Some(session) = self.session_mut(id) {
            session.resp3 = false;
            session.link = Some(Box::new(Link::accepted(Purpose::Master)));
        }
        if let Some(master) = &mut self.replication.master {
            master.leave(i64::MAX);
            (master.link, master.is_fed, master.heard) = (Some(id), true, now);
        }
    }

    /// The place in the stream of a session that is a feed, when nothing of it is under way.
    pub(in crate::engine) fn feed_place(&self, id: SessionId) -> Option<u64> {
        let master = self.replication.master.as_ref()?;
        (master.is_fed && master.link == Some(id) && master.is_idle()).then_some(self.replication.offset)
    }

    /// Goes on with a feed that was at `place`; false where the data is not.
    pub(in crate::engine) fn resume_feed(&mut self, id: SessionId, place: u64) -> bool {
        let replication = &self.replication;
        if replication.master.is_none() || replication.backlog.is_none() || replication.offset != place {
            return false;
        }
        self.become_link(id);
        let database = self.replication.database;
        if let Some(session) = self.session_mut(id) {
            session.db = database;
        }
        if let Some(master) = &mut self.replication.master {
            master.go_on();
        }
        true
    }
}
