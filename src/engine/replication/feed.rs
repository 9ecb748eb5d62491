//! Feeds: replication over an inbound connection, for a replica that cannot connect to its master or must be able to
//! hibernate.
//!
//! `cachelet feed` connects like any client, sends `REPLCONF FEED 1`, and acts as the master from then on. The host may
//! hibernate while the stream is idle, because the offset is the only state of the connection that it must save.

use super::Replication;
use crate::engine::clients::session::{Link, Purpose};
use crate::engine::{Config, SessionId, Sessions};
use crate::resp::Fault;

impl Replication {
    /// Makes a client's session the link to the master.
    fn become_link(&mut self, sessions: &mut Sessions, id: SessionId, now: i64) {
        sessions.trust(id);
        if let Some(session) = sessions.get_mut(id) {
            session.resp3 = false;
            session.link = Some(Box::new(Link::accepted(Purpose::Master)));
        }
        if let Some(master) = &mut self.master {
            master.leave(i64::MAX);
            (master.link, master.is_fed, master.heard) = (Some(id), true, now);
        }
    }

    /// The replication offset, if the session is a feed with no transaction or held-back input pending.
    pub(in crate::engine) fn feed_offset(&self, id: SessionId) -> Option<u64> {
        let master = self.master.as_ref()?;
        (master.is_fed && master.link == Some(id) && master.is_idle()).then_some(self.offset)
    }

    /// Resumes a feed that was saved at the offset `place`. Returns false if the data is not at that offset.
    pub(in crate::engine) fn resume_feed(
        &mut self,
        sessions: &mut Sessions,
        id: SessionId,
        place: u64,
        now: i64,
    ) -> bool {
        if self.master.is_none() || self.backlog.is_none() || self.offset != place {
            return false;
        }
        self.become_link(sessions, id, now);
        let database = self.database;
        if let Some(session) = sessions.get_mut(id) {
            session.db = database;
        }
        if let Some(master) = &mut self.master {
            master.resume_stream();
        }
        true
    }

    /// Makes a session the link to the master. Returns false if it is too early after a failure.
    pub(super) fn take_feed(
        &mut self,
        sessions: &mut Sessions,
        config: &Config,
        id: SessionId,
        now: i64,
    ) -> Result<bool, Fault> {
        if !self.master.as_ref().is_some_and(|master| master.expects_feed) {
            return Err(Fault::Text("ERR This server does not accept a feed. Run REPLICAOF feed 0 first"));
        }
        if self.master.as_ref().is_some_and(|master| master.backoff.until > now) {
            return Ok(false);
        }
        self.disconnect_master(sessions);
        self.become_link(sessions, id, now);
        self.introduce(sessions, config, id);
        Ok(true)
    }
}
