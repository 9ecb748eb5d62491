//! The end of a master waits until its replicas have all that was written, for `shutdown-timeout` at most.

use crate::bytes::number::parse_i64;
use crate::engine::{Engine, PauseReason};

impl Engine {
    /// Whether the end that was asked for may come; `None` when it was called off. While replicas lag behind it may not, and
    /// from the first call on nobody writes.
    pub fn may_end(&mut self) -> Option<bool> {
        if !self.shutdown {
            self.note("Shutdown manually aborted");
            self.go_on_writing();
            return None;
        }
        let at_once = self.shutdown_by.as_ref().is_some_and(|ending| ending.is_at_once);
        if !super::IS_HERE || at_once || self.replication.followers.is_empty() || self.replication.is_replica() {
            return Some(true);
        }
        // Pause even if no replica lags: the host keeps serving clients while it finishes writing to storage.
        self.pause_writes(PauseReason::Shutdown, i64::MAX);
        self.feed_followers();
        // A running script's writes reach the stream only when it ends. NOSAVE is the way to abandon a script.
        let awaits_script = self.is_running_script() && self.shutdown_saves != Some(false);
        let (now, offset) = (self.keyspace.now(), self.replication.offset);
        // Who asked by SYNC never says how far it is.
        let lags = awaits_script || self.followers().any(|follower| !follower.is_silent && follower.applied < offset);
        let until = match self.replication.ends_by {
            Some(until) => until,
            None => {
                let seconds = self.parameter("shutdown-timeout").and_then(|text| parse_i64(&text)).unwrap_or(0);
                if lags && seconds > 0 {
                    self.note("Waiting for replicas before shutting down.");
                }
                now + seconds * 1000
            }
        };
        self.replication.ends_by = Some(until);
        if lags && now < until {
            return Some(false);
        }
        let (mut all, mut in_sync) = (0, 0);
        for ((host, port), applied, _) in self.follower_addresses() {
            all += 1;
            in_sync += (applied >= offset) as u32;
            if applied < offset {
                let behind = offset - applied;
                self.note(&format!("Lagging replica {host}:{port} reported offset {applied}, {behind} behind master"));
            }
        }
        self.note(&format!("{in_sync} of {all} replicas are in sync when shutting down."));
        Some(true)
    }

    /// The end was called off: clients may write again.
    pub(in crate::engine) fn go_on_writing(&mut self) {
        self.replication.ends_by = None;
        self.unpause(PauseReason::Shutdown);
        self.serve_waits();
        self.finish();
    }
}

#[cfg(test)]
mod tests {
    use crate::engine::simulation::Net;

    /// A master, its replica that has not said yet that it has the last write, and SHUTDOWN.
    fn ending(net: &mut Net, line: &str) {
        net.tell(1, "REPLICAOF host 0");
        net.pass(1);
        net.pass(1000);
        assert_eq!(net.tell(0, "SET a 1"), "+OK\r\n");
        assert_eq!(net.tell(0, line), "");
    }

    #[test]
    fn the_end_comes_when_replicas_have_what_was_written() {
        let mut net = Net::new(2, 1);
        ending(&mut net, "SHUTDOWN");
        assert_eq!(net.servers[0].may_end(), Some(false));
        assert_eq!(net.tell(0, "SET a 2"), "", "nobody writes any more");
        net.settle();
        net.pass(1000);
        assert_eq!(net.servers[0].may_end(), Some(true));
    }

    #[test]
    fn it_waits_for_so_long_at_most_and_not_where_it_is_to_come_now() {
        let mut net = Net::new(2, 2);
        ending(&mut net, "SHUTDOWN");
        assert_eq!(net.servers[0].may_end(), Some(false));
        net.wait(0, 10_000);
        assert_eq!(net.servers[0].may_end(), Some(true));
        let mut net = Net::new(2, 3);
        ending(&mut net, "SHUTDOWN NOW");
        assert_eq!(net.servers[0].may_end(), Some(true));
    }

    #[test]
    fn a_wait_that_is_called_off_lets_clients_write_again() {
        let mut net = Net::new(2, 4);
        ending(&mut net, "SHUTDOWN");
        assert_eq!(net.servers[0].may_end(), Some(false));
        assert_eq!(net.tell(0, "SHUTDOWN ABORT"), "+OK\r\n");
        assert_eq!(net.servers[0].may_end(), None);
        assert_eq!(net.tell(0, "SET a 2"), "+OK\r\n");
    }
}
