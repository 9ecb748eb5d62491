//! Turns: a replica that may not keep a connection open calls its master now and then, takes what is new, and hangs up.
//!
//! What there is to take is known before it is asked for: INFO tells how far the master is.

use super::replica::REPORT;
use super::Replication;
use crate::engine::Sessions;

impl Replication {
    /// Follows masters in turns from now on, with so many milliseconds in between; 0 is for a link that stays.
    pub fn follow_in_turns(&mut self, millis: i64) {
        self.pause = millis.max(0);
    }

    /// Has the link to the master there for so many milliseconds: somebody waits for what is to come.
    pub fn keep_link(&mut self, millis: i64, now: i64) {
        let Some(master) = &mut self.master else { return };
        master.wanted_until = now + millis;
        if master.link.is_none() && !master.calls {
            master.retry_at = master.retry_at.min(now).max(master.backoff.until);
        }
    }

    /// Ends the turn and disconnects from the master if this replica has caught up.
    pub(in crate::engine) fn end_turn(&mut self, sessions: &mut Sessions, now: i64) {
        let (pause, offset) = (self.pause, self.offset);
        let Some(master) = self.master.as_mut().filter(|_| pause > 0) else { return };
        // A master that does not report its offset has sent everything once it is silent.
        let has_all = master.goal.map_or(now >= master.heard + REPORT, |goal| offset >= goal);
        if !master.is_connected() || master.is_fed || !has_all || now < master.wanted_until {
            return;
        }
        let Some(id) = master.link.take() else { return };
        master.leave(now + pause);
        sessions.disconnect(id);
    }
}
