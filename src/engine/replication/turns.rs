//! Replication by polling, for a replica that cannot keep a connection open. In each *turn* it connects to its master,
//! catches up and disconnects.
//!
//! The replica reads the master's offset from INFO during the handshake, so it knows when it has caught up.

use super::Replication;
use super::replica::REPORT_INTERVAL_MS;
use crate::engine::Sessions;

impl Replication {
    /// Sets the milliseconds between two turns. With 0, the link to the master stays open.
    pub fn follow_in_turns(&mut self, millis: i64) {
        self.turn_interval = millis.max(0);
    }

    /// Connects to the master if necessary and keeps the link open for `millis`, because a client is waiting for new
    /// data.
    pub fn keep_link(&mut self, millis: i64, now: i64) {
        let Some(master) = &mut self.master else { return };
        master.wanted_until = now + millis;
        if master.link.is_none() && !master.expects_feed {
            master.retry_at = master.retry_at.min(now).max(master.backoff.until);
        }
    }

    /// Ends the turn and disconnects from the master if this replica has caught up.
    pub(in crate::engine) fn end_turn(&mut self, sessions: &mut Sessions, now: i64) {
        let (turn_interval, offset) = (self.turn_interval, self.offset);
        let Some(master) = self.master.as_mut().filter(|_| turn_interval > 0) else { return };
        // A master that does not report its offset has sent everything once it is silent.
        let has_all = master.goal.map_or(now >= master.heard + REPORT_INTERVAL_MS, |goal| offset >= goal);
        if !master.is_connected() || master.is_fed || !has_all || now < master.wanted_until {
            return;
        }
        let Some(id) = master.link.take() else { return };
        master.leave(now + turn_interval);
        sessions.disconnect(id);
    }
}
