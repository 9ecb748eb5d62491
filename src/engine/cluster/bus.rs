//! Carries out what the cluster's state machine wants: links, replication, keys, `nodes.conf`.

use crate::bytes::crc16::SLOTS;
use crate::bytes::number::parse_i64;
use crate::bytes::{hash_bytes, key_slot, SlotSet};
use crate::cluster::{flag, Action, Cluster, Ends};
use crate::engine::blocking::KeptArgs;
use crate::engine::dispatch::OnWait;
use crate::engine::links::{Link, Purpose};
use crate::engine::{Engine, HostError, PauseReason, SessionId};
use crate::keyspace::{Entry, SEGMENTS};

/// An address without its port.
pub(super) fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_start_matches("::ffff:")
}

fn all_slots() -> SlotSet {
    SlotSet::from_iter([(0, SLOTS - 1)])
}

impl Engine {
    /// Makes this server a node of a cluster, or none; for its start.
    pub(in crate::engine) fn enable_cluster(&mut self, wanted: bool) {
        if !super::IS_HERE {
            return;
        }
        self.make_node(wanted);
        if wanted {
            self.set_databases(1);
            self.note_parameter("databases", b"1".to_vec());
        }
    }

    pub(super) fn make_node(&mut self, wanted: bool) {
        self.cluster = wanted.then(|| {
            let seed = hash_bytes(self.keyspace.seed ^ 0x636c_7573, &self.started_us.to_le_bytes());
            Box::new(Cluster::new(seed, self.cluster_settings.clone()))
        });
        self.keyspace.is_clustered = wanted;
        self.refresh_guards();
    }

    /// Takes what a parameter says of the cluster.
    pub(in crate::engine) fn refresh_cluster(&mut self) {
        self.cluster_settings.replica_ping = self.replication.settings.ping_period * 1000;
        if let Some(cluster) = &mut self.cluster {
            cluster.settings = self.cluster_settings.clone();
        }
    }

    /// Takes the node's place in its cluster, where it has a `nodes.conf`: its host calls this once it can be reached. Does nothing for
    /// who is no node.
    pub fn join_cluster(&mut self) -> Result<(), String> {
        let number = |engine: &Self, name| {
            let text = engine.parameter(name).unwrap_or_default();
            parse_i64(&text).and_then(|port| u16::try_from(port).ok()).unwrap_or(0)
        };
        let (port, own) = (number(self, "port"), number(self, "cluster-port"));
        let bus = if own > 0 { own } else { port.wrapping_add(10_000) };
        let text = match &self.cluster {
            None => return Ok(()),
            Some(cluster) if !super::IS_HERE || cluster.is_hosted() => return Ok(()),
            Some(_) => match self.host().load_cluster() {
                Err(HostError::Failed(why)) => return Err(why),
                loaded => loaded.unwrap_or_default(),
            },
        };
        let Some(cluster) = &mut self.cluster else { return Ok(()) };
        cluster.set_ports(port, bus);
        cluster.facts.now = self.keyspace.now();
        if !text.is_empty() {
            let bad = |bad: crate::cluster::BadFile| {
                format!("Unrecoverable error: corrupted cluster config file, line {}", bad.0)
            };
            cluster.load(&String::from_utf8_lossy(&text)).map_err(bad)?;
        }
        self.settle_cluster();
        // A replica may have to find its master first.
        if self.cluster.as_ref().is_some_and(|cluster| cluster.me().is(flag::MASTER)) {
            self.settle_history();
        }
        // What came here in a move that ended with this program.
        self.drop_foreign(&all_slots());
        Ok(())
    }

    /// Says that a session's other side is a node of the cluster: it came to the port of the bus.
    pub fn accept_node(&mut self, id: SessionId) {
        let is_node = self.is_clustered();
        match self.session_mut(id).filter(|_| is_node) {
            Some(session) => session.link = Some(Box::new(Link::accepted(Purpose::Bus))),
            None => self.kill(id),
        }
    }

    /// Tells the state machine what time it is, and how the data stands.
    pub(super) fn inform_cluster(&mut self) {
        self.feed_followers();
        let facts = self.facts();
        if let Some(cluster) = &mut self.cluster {
            cluster.facts = facts;
        }
    }

    pub(in crate::engine) fn tick_cluster(&mut self) {
        if !self.has_joined() || self.is_running_script() {
            return;
        }
        self.inform_cluster();
        if let Some(cluster) = &mut self.cluster {
            cluster.tick();
        }
        self.settle_cluster();
    }

    pub(in crate::engine) fn next_cluster_tick(&self) -> Option<i64> {
        self.cluster.as_ref().filter(|_| self.has_joined()).map(|cluster| cluster.next_tick())
    }

    /// Processes the bus messages that arrived while a script was running. This node may have lost its slots since,
    /// and must find that out before it accepts another write.
    pub(in crate::engine) fn resume_bus(&mut self) {
        for id in 0..self.sessions.len() as SessionId {
            let link = self.session(id).and_then(|session| session.link.as_ref());
            if link.is_some_and(|link| matches!(link.purpose, Purpose::Bus)) {
                self.receive_from_node(id);
            }
        }
    }

    /// Takes what another node sent.
    pub(in crate::engine) fn receive_from_node(&mut self, id: SessionId) {
        if !self.is_clustered() || self.is_running_script() {
            return;
        }
        self.inform_cluster();
        while let Some(session) = self.session_mut(id).filter(|session| !session.killed) {
            let length = match Cluster::length(&session.pending) {
                Ok(Some(length)) if length <= session.pending.len() => length,
                Ok(_) => break,
                Err(_) => {
                    self.kill(id);
                    break;
                }
            };
            let rest = session.pending.split_off(length);
            let packet = std::mem::replace(&mut session.pending, rest);
            let (there, here) = (session.address.clone(), session.local_address.clone());
            let Some(cluster) = &mut self.cluster else { break };
            cluster.receive(id, Ends { there: host(&there), here: host(&here) }, &packet);
            self.settle_cluster();
        }
    }

    /// Whether this server is a cluster's node.
    pub(in crate::engine) fn is_clustered(&self) -> bool {
        super::IS_HERE && self.cluster.is_some()
    }

    /// Whether [`Engine::join_cluster`] was called: before that it is not known who this node is, and nothing may be written.
    fn has_joined(&self) -> bool {
        super::IS_HERE && self.cluster.as_ref().is_some_and(|cluster| cluster.me().port > 0 && !cluster.is_hosted())
    }

    /// Whether it is not known yet which node this is, and whom it follows.
    pub(in crate::engine) fn is_to_join(&self) -> bool {
        self.is_clustered() && !self.has_joined() && self.cluster.as_ref().is_some_and(|cluster| !cluster.is_hosted())
    }

    /// Has the other nodes tell their listeners of a message.
    pub(in crate::engine) fn tell_cluster(&mut self, is_sharded: bool, channel: &[u8], message: &[u8]) {
        if let Some(cluster) = &mut self.cluster {
            cluster.publish(is_sharded, channel, message);
        }
        self.settle_cluster();
    }

    /// How many links there are to other nodes.
    pub(in crate::engine) fn node_links(&self) -> usize {
        let nodes = self.cluster.iter().flat_map(|cluster| cluster.nodes());
        nodes.map(|node| node.link.iter().count() + node.inbound.iter().count()).sum()
    }

    /// A link to a node has ended.
    pub(in crate::engine) fn lose_node(&mut self, id: SessionId) {
        if let Some(cluster) = self.cluster.as_mut().filter(|_| super::IS_HERE) {
            cluster.unlinked(id);
        }
    }

    /// Does what the state machine wants. What it has to remember is written first: others may rely on it.
    pub(super) fn settle_cluster(&mut self) {
        if !self.has_joined() {
            return;
        }
        if self.cluster.as_mut().is_some_and(|cluster| cluster.take_unsaved()) {
            self.save_cluster();
        }
        while let Some(action) = self.cluster.as_mut().and_then(|cluster| cluster.next_action()) {
            match action {
                Action::Dial(key, host, port, packet) => {
                    let id = self.open_link(host, port, Purpose::Bus);
                    self.send_to_node(id, &packet);
                    if let Some(cluster) = &mut self.cluster {
                        cluster.linked(key, id);
                    }
                }
                Action::Send(id, packet) => self.send_to_node(id, &packet),
                Action::Hangup(id) => self.kill(id),
                Action::Follow(host, port) => {
                    self.forget_dropping();
                    self.follow(host.as_bytes(), port);
                }
                Action::Lead => {
                    self.follow_nobody();
                    // What its master was being given of other nodes' slots.
                    self.drop_foreign(&all_slots());
                }
                Action::Lost(slot) => self.drop_foreign(&SlotSet::from_iter([(slot, slot)])),
                Action::Clear => self.run_here(&[b"FLUSHALL"]),
                Action::Publish(false, channel, message) => drop(self.publish(&channel, &message)),
                Action::Publish(true, channel, message) => drop(self.publish_to_shard(&channel, &message)),
                Action::Pause(0) => self.unpause(PauseReason::Failover),
                Action::Pause(until) => self.pause_writes(PauseReason::Failover, until),
                Action::Note(text) => self.log(2, text.as_bytes()),
            }
        }
        if self.cluster.as_mut().is_some_and(|cluster| cluster.take_changed()) {
            self.next_epoch();
            self.keep_slots();
            self.review_moves();
            self.redirect_waiting();
        }
    }

    /// Writes `nodes.conf`; false where that fails.
    pub(super) fn save_cluster(&mut self) -> bool {
        let Some(text) = self.cluster.as_ref().map(|cluster| cluster.save()) else { return false };
        let Err(HostError::Failed(why)) = self.host().save_cluster(&text) else { return true };
        if let Some(cluster) = &mut self.cluster {
            cluster.fail_to_save();
        }
        self.log(
            3,
            format!("Cannot save the cluster configuration. Messages that depend on it are not sent: {why}").as_bytes(),
        );
        false
    }

    fn send_to_node(&mut self, id: SessionId, packet: &[u8]) {
        if let Some(session) = self.session_mut(id).filter(|session| !session.killed) {
            session.out.extend_from_slice(packet);
            self.list(id);
        }
    }

    /// What is in a slot. Costs a look at the 16 slots that share its segment.
    pub(super) fn entries_of_slot(&self, slot: u16) -> impl Iterator<Item = &Entry> {
        let entries = self.keyspace.database(0).segment(slot as usize % SEGMENTS);
        let is_there = !self.drops_slot(slot);
        entries.filter(move |entry| is_there && key_slot(entry.key()) == slot)
    }

    /// The keys of a slot, `most` of them.
    pub(super) fn keys_of_slot(&self, slot: u16, most: usize) -> Vec<Box<[u8]>> {
        self.entries_of_slot(slot).take(most).map(|entry| entry.key().into()).collect()
    }

    /// Runs a command that nobody asked for.
    fn run_here(&mut self, words: &[&[u8]]) {
        let kept = KeptArgs::of(words.iter().copied());
        let Ok(command) = self.find(kept.args()) else { return };
        let id = self.open(true);
        self.run_inside(id, command, kept.args(), &mut Vec::new(), OnWait::Refuse);
        self.close(id);
    }
}
