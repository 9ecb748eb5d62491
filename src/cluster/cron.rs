//! Periodic cluster work, ten times per second: reconnecting to other nodes, sending pings and detecting failures.
//!
//! As in Redis, a node that has a ping pending and stays silent for the node timeout is marked PFAIL (possibly
//! failing). Once a majority of the masters with slots report that, it is marked FAIL and all nodes are told.

use super::message::Kind;
use super::node::flag;
use super::{Action, Cluster, Key, ME, NOBODY, PERIOD};

/// Once per second, this many random nodes are sampled, and the one with the oldest pong is pinged.
const PING_SAMPLE_SIZE: usize = 5;

impl Cluster {
    /// Runs the periodic work if it is due.
    pub fn tick(&mut self) {
        let now = self.facts.now;
        if now < self.next_tick {
            return;
        }
        self.next_tick = now + PERIOD;
        self.rounds += 1;
        let timeout = self.settings.timeout;
        self.banned.retain(|(_, until)| *until > now);
        let keys: Vec<Key> = self.nodes.iter().skip(1).map(|node| node.key).collect();
        if self.rounds.is_multiple_of(10) {
            self.ping_oldest(&keys);
        }
        for &key in &keys {
            self.check_node(key, now, timeout);
        }
        if self.me().is(flag::REPLICA) {
            if !self.facts.follows {
                self.follow_master();
            }
            self.tick_replica();
        }
        // The others advertise a replica only while its offset is above 0, and should not wait for a ping to learn that.
        let is_loading = self.me().is(flag::REPLICA) && self.facts.offset == 0;
        if std::mem::replace(&mut self.was_loading, is_loading) != is_loading {
            self.announce(false);
        }
        self.tick_manual_failover();
        self.update_state();
    }

    fn check_node(&mut self, key: Key, now: i64, timeout: i64) {
        let Some(node) = self.node_mut(key) else { return };
        if node.is(flag::HANDSHAKE) && now - node.created > timeout.max(1000) {
            return self.remove(key);
        }
        if node.is(flag::NOADDR) {
            return;
        }
        let silent = |node: &super::Node| (now - node.ping).min(now - node.heard);
        if node.link.is_some() && node.ping > 0 && now - node.linked > timeout && silent(node) > timeout / 2 {
            // The link may be broken even though the node is healthy, so reconnect.
            self.disconnect(key);
        }
        let Some(node) = self.node_mut(key) else { return };
        if node.link.is_none() {
            let kind = if node.is(flag::MEET) { Kind::Meet } else { Kind::Ping };
            let extended = node.is(flag::EXTENSIONS);
            let (ip, port) = (node.ip.clone(), node.bus);
            node.ping = if node.ping > 0 { node.ping } else { now };
            node.set(flag::MEET, false);
            let packet = self.heartbeat(kind, extended);
            self.counts[0][kind as usize] += 1;
            self.actions.push_back(Action::Dial(key, ip, port, packet));
        } else if node.ping == 0 && now - node.pong > timeout / 2 || self.election.is_paused_for(key) {
            self.ping(key, Kind::Ping);
        }
        let Some(node) = self.node_mut(key) else { return };
        if node.ping > 0 && silent(node) > timeout && !node.is(flag::PFAIL | flag::FAIL | flag::HANDSHAKE) {
            node.set(flag::PFAIL, true);
            let text = format!("NODE {} possibly failing", node.name());
            self.note(text);
            self.changed();
            self.check_failure_quorum(key);
        }
    }

    fn ping_oldest(&mut self, keys: &[Key]) {
        let mut oldest: Option<(i64, Key)> = None;
        for _ in 0..PING_SAMPLE_SIZE.min(keys.len()) {
            let key = keys[self.rng.below(keys.len())];
            let Some(node) = self.node(key) else { continue };
            let is_ready = node.link.is_some() && node.ping == 0 && !node.is(flag::HANDSHAKE);
            if is_ready && oldest.is_none_or(|(pong, _)| node.pong < pong) {
                oldest = Some((node.pong, key));
            }
        }
        if let Some((_, key)) = oldest {
            self.ping(key, Kind::Ping);
        }
    }

    /// Sends a PING or PONG over the outbound link to a node.
    pub(super) fn ping(&mut self, key: Key, kind: Kind) {
        let now = self.facts.now;
        let Some(node) = self.node_mut(key) else { return };
        let Some(link) = node.link else { return };
        if kind == Kind::Ping && node.ping == 0 {
            node.ping = now;
        }
        let extended = node.is(flag::EXTENSIONS);
        let packet = self.heartbeat(kind, extended);
        self.send(link, kind, packet);
    }

    /// Broadcasts this node's configuration in a PONG. With `siblings`, sends it only to this node's master and its
    /// replicas.
    pub(super) fn announce(&mut self, siblings: bool) {
        let master = self.my_master().key;
        let is_recipient = |node: &&super::Node| !siblings || node.key == master || node.master == master;
        let known = self.nodes.iter().skip(1).filter(|node| !node.is(flag::HANDSHAKE) && node.link.is_some());
        let keys: Vec<Key> = known.filter(is_recipient).map(|node| node.key).collect();
        keys.into_iter().for_each(|key| self.ping(key, Kind::Pong));
    }

    /// Promotes a node from PFAIL to FAIL if a majority of masters has recently reported it as failing.
    pub(super) fn check_failure_quorum(&mut self, key: Key) {
        let (now, double_timeout) = (self.facts.now, 2 * self.settings.timeout);
        let (own, quorum) = (self.me().votes() as usize, self.quorum());
        let Some(node) = self.node_mut(key) else { return };
        node.reports.retain(|(_, at)| now - at <= double_timeout);
        if !node.is(flag::PFAIL) || node.is(flag::FAIL) || node.reports.len() + own < quorum {
            return;
        }
        let id = node.id;
        self.mark_failed(key);
        let packet = self.message(Kind::Fail, &id);
        self.broadcast(Kind::Fail, packet);
    }

    pub(super) fn mark_failed(&mut self, key: Key) {
        let now = self.facts.now;
        let Some(node) = self.node_mut(key) else { return };
        node.set(flag::PFAIL, false);
        node.set(flag::FAIL, true);
        node.failed = now;
        let text = format!("Marking node {} as failing (quorum reached).", node.name());
        self.changed();
        self.note(text);
        self.update_state();
    }

    /// Starts replicating this node's master, if its address is known.
    pub(super) fn follow_master(&mut self) {
        let master = self.node(self.me().master).filter(|node| node.key != ME && node.key != NOBODY);
        if let Some(master) = master.filter(|node| !node.ip.is_empty()) {
            self.actions.push_back(Action::Follow(master.ip.clone(), master.port));
        }
    }
}
