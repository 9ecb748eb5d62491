//! Connects the cluster's state machine, which does no I/O, to the engine. Passes it timer ticks and the packets of the
//! cluster bus (the connections between nodes), loads and saves `nodes.conf`, and carries out its actions on
//! connections, replication and keys.

use super::ClusterNode;
use crate::bytes::SlotSet;
use crate::bytes::crc16::SLOTS;
use crate::bytes::number::parse_i64;
use crate::cluster::{Action, Cluster, Ends, flag};
use crate::engine::clients::session::{Link, Purpose};
use crate::engine::{Config, Engine, HostError, Metrics, PauseReason, SessionId, Sessions};
use crate::keyspace::{Entry, Keyspace};
use crate::memory::{UNCHECKED, grow_buffer};

/// An address without its port.
pub(super) fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_start_matches("::ffff:")
}

fn all_slots() -> SlotSet {
    SlotSet::from_iter([(0, SLOTS - 1)])
}

impl ClusterNode {
    /// Whether [`Engine::join_cluster`] has been called. Until then the node's identity is unknown, and `nodes.conf`
    /// must not be written.
    fn has_joined(&self) -> bool {
        super::IS_SUPPORTED && self.state.as_ref().is_some_and(|cluster| cluster.me().port > 0 && !cluster.is_hosted())
    }

    /// Whether this node has yet to learn its identity and its role from `nodes.conf`.
    pub(in crate::engine) fn is_joining(&self) -> bool {
        self.is_enabled() && !self.has_joined() && self.state.as_ref().is_some_and(|cluster| !cluster.is_hosted())
    }

    pub(in crate::engine) fn next_tick(&self) -> Option<i64> {
        self.state.as_ref().filter(|_| self.has_joined()).map(|cluster| cluster.next_tick())
    }

    /// The number of bus links to and from other nodes.
    pub(in crate::engine) fn node_links(&self) -> usize {
        let nodes = self.state.iter().flat_map(|cluster| cluster.nodes());
        nodes.map(|node| node.link.iter().count() + node.inbound.iter().count()).sum()
    }

    /// Tells the state machine that a bus link has closed.
    pub(in crate::engine) fn lose_node(&mut self, id: SessionId) {
        if let Some(cluster) = self.state.as_mut().filter(|_| super::IS_SUPPORTED) {
            cluster.unlinked(id);
        }
    }

    /// Writes `nodes.conf`. Returns false if that fails.
    pub(super) fn save(&mut self, config: &Config) -> bool {
        let Some(text) = self.state.as_ref().map(|cluster| cluster.save()) else { return false };
        let Err(HostError::Failed(why)) = config.host().save_cluster(&text) else { return true };
        if let Some(cluster) = &mut self.state {
            cluster.fail_to_save();
        }
        config.log(
            3,
            format!("Cannot save the cluster configuration. Messages that depend on it are not sent: {why}").as_bytes(),
        );
        false
    }

    /// Visits up to `limit` entries of a slot, and returns their number. This scans the slot's whole segment.
    pub(super) fn visit_slot(
        &self,
        keyspace: &Keyspace,
        slot: u16,
        limit: usize,
        visit: &mut dyn FnMut(&Entry),
    ) -> Result<usize, crate::resp::Fault> {
        let mut count = 0;
        let limit = if self.drops_slot(slot) { 0 } else { limit };
        let visited = crate::rdb::pages::visit_slot(keyspace, slot, limit, &mut |entry| {
            count += 1;
            visit(entry);
        });
        visited.map(|()| count).map_err(crate::rdb::pages::to_fault)
    }

    /// Enables or disables cluster mode at startup.
    pub(in crate::engine) fn enable(
        &mut self,
        keyspace: &mut Keyspace,
        config: &mut Config,
        metrics: &Metrics,
        wanted: bool,
    ) {
        if !super::IS_SUPPORTED {
            return;
        }
        self.set_enabled(keyspace, wanted, metrics.started_us());
        if wanted {
            keyspace.databases.resize_with(1, Default::default);
            config.note_parameter("databases", b"1".to_vec());
        }
    }

    /// Sends a packet on the bus, or closes the link if its unsent packets exceed `cluster-link-sendbuf-limit`.
    fn send_to_node(&mut self, sessions: &mut Sessions, config: &Config, id: SessionId, packet: &[u8]) {
        let limit = self.settings.send_limit;
        if limit > 0 && sessions.get(id).is_some_and(|session| !session.killed && session.unsent() > limit) {
            config.warn("Closing a cluster link whose send buffer exceeds cluster-link-sendbuf-limit");
            self.overflowed_links += 1;
            return sessions.disconnect(id);
        }
        let is_large = packet.len() > UNCHECKED;
        if is_large && sessions.get_mut(id).is_some_and(|session| !grow_buffer(&mut session.out, packet.len())) {
            config.warn("Closing a cluster link whose send buffer does not fit in memory");
            return sessions.disconnect(id);
        }
        sessions.send_bytes(id, packet);
    }

    /// The copies that [`ClusterNode::publish`] makes of a message: the packet, and for each link a clone and its output.
    pub(in crate::engine) fn copies_of_message(&self, is_sharded: bool) -> usize {
        let cluster = self.state.as_deref().filter(|_| super::IS_SUPPORTED);
        match cluster.map_or(0, |cluster| cluster.links_for_message(is_sharded).count()) {
            0 => 0,
            links => 1 + 2 * links,
        }
    }

    /// Queues a message for the subscribers of other nodes. [`Engine::settle_cluster`] sends it.
    pub(in crate::engine) fn publish(&mut self, is_sharded: bool, channel: &[u8], message: &[u8]) {
        if let Some(cluster) = &mut self.state {
            cluster.publish(is_sharded, channel, message);
        }
    }

    /// A hosted cluster has no bus, so its host carries a message to the node that owns the channel. A host that
    /// subscribes on every node need not support this.
    pub(in crate::engine) fn forward_through_host(
        &self,
        config: &Config,
        channel: &[u8],
        message: &[u8],
    ) -> Result<(), crate::resp::Fault> {
        let hosted = self.state.as_deref().filter(|cluster| super::IS_SUPPORTED && cluster.is_hosted());
        if hosted.is_none_or(|cluster| cluster.is_mine(crate::bytes::key_slot(channel))) {
            return Ok(());
        }
        match config.host().forward_message(channel, message) {
            Ok(()) | Err(HostError::Unsupported) => Ok(()),
            Err(HostError::Failed(why)) => Err(crate::resp::Fault::made(format!("ERR {why}"))),
        }
    }
}

impl Engine {
    /// Loads `nodes.conf`, if there is one, and joins the cluster. The host calls this once it is listening. Does
    /// nothing outside cluster mode, or if the host manages the slots.
    pub fn join_cluster(&mut self) -> Result<(), String> {
        let number = |engine: &Self, name| {
            let text = engine.config.parameter(name).unwrap_or_default();
            parse_i64(&text).and_then(|port| u16::try_from(port).ok()).unwrap_or(0)
        };
        let (port, own) = (number(self, "port"), number(self, "cluster-port"));
        let bus = if own > 0 { own } else { port.wrapping_add(10_000) };
        let text = match &self.cluster.state {
            None => return Ok(()),
            Some(cluster) if !super::IS_SUPPORTED || cluster.is_hosted() => return Ok(()),
            Some(_) => match self.config.host().load_cluster() {
                Err(HostError::Failed(why)) => return Err(why),
                loaded => loaded.unwrap_or_default(),
            },
        };
        let Some(cluster) = &mut self.cluster.state else { return Ok(()) };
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
        if self.cluster.state.as_ref().is_some_and(|cluster| cluster.me().is(flag::MASTER)) {
            self.settle_history();
        }
        // Delete the keys of any import that a restart has interrupted.
        self.cluster.drop_foreign(&all_slots());
        Ok(())
    }

    /// Marks a session as a bus link, because it connected to the cluster bus port.
    pub fn accept_node(&mut self, id: SessionId) {
        let is_node = self.cluster.is_enabled();
        match self.sessions.get_mut(id).filter(|_| is_node) {
            Some(session) => session.link = Some(Box::new(Link::accepted(Purpose::Bus))),
            None => self.kill(id),
        }
    }

    /// Gives the state machine the current time and replication state.
    pub(super) fn inform_cluster(&mut self) {
        self.feed_followers();
        let facts = self.replication.facts(self.keyspace.now());
        if let Some(cluster) = &mut self.cluster.state {
            cluster.facts = facts;
        }
    }

    pub(in crate::engine) fn tick_cluster(&mut self) {
        if !self.cluster.has_joined() || self.scripts.is_running() {
            return;
        }
        self.inform_cluster();
        if let Some(cluster) = &mut self.cluster.state {
            cluster.tick();
        }
        self.settle_cluster();
    }

    /// Processes the bus messages that arrived while a script was running. This node may have lost its slots since,
    /// and must find that out before it accepts another write.
    pub(in crate::engine) fn resume_bus(&mut self) {
        for id in 0..self.sessions.id_limit() {
            let link = self.sessions.get(id).and_then(|session| session.link.as_ref());
            if link.is_some_and(|link| matches!(link.purpose, Purpose::Bus)) {
                self.receive_from_node(id);
            }
        }
    }

    /// Processes the complete packets in the input of a bus link.
    pub(in crate::engine) fn receive_from_node(&mut self, id: SessionId) {
        if !self.cluster.is_enabled() || self.scripts.is_running() {
            return;
        }
        self.inform_cluster();
        while let Some(session) = self.sessions.get_mut(id).filter(|session| !session.killed) {
            let length = match Cluster::length(&session.pending) {
                Ok(Some(length)) if length <= session.pending.len() => length,
                Ok(_) => break,
                Err(_) => {
                    self.kill(id);
                    break;
                }
            };
            // The input after the packet is copied, and so is a published message.
            let copied = session.pending.len();
            if copied > UNCHECKED && !self.make_piece(copied) {
                self.config.warn("Closing a cluster link whose input does not fit in memory");
                return self.kill(id);
            }
            let Some(session) = self.sessions.get_mut(id).filter(|session| !session.killed) else { break };
            let rest = session.pending.split_off(length);
            let packet = std::mem::replace(&mut session.pending, rest);
            let (there, here) = (session.address.clone(), session.local_address.clone());
            let Some(cluster) = &mut self.cluster.state else { break };
            cluster.receive(id, Ends { there: host(&there), here: host(&here) }, &packet);
            self.settle_cluster();
        }
    }

    /// Carries out the state machine's pending actions. Its configuration is saved first, because other nodes may rely
    /// on the messages that follow.
    pub(in crate::engine) fn settle_cluster(&mut self) {
        if !self.cluster.has_joined() {
            return;
        }
        if self.cluster.state.as_mut().is_some_and(|cluster| cluster.take_unsaved()) {
            self.cluster.save(&self.config);
        }
        while let Some(action) = self.cluster.state.as_mut().and_then(|cluster| cluster.next_action()) {
            match action {
                Action::Dial(key, host, port, packet) => {
                    let id = self.sessions.open_link(&mut self.metrics, host, port, Purpose::Bus, self.keyspace.now());
                    self.sessions.send_bytes(id, &packet);
                    if let Some(cluster) = &mut self.cluster.state {
                        cluster.linked(key, id);
                    }
                }
                Action::Send(id, packet) => self.cluster.send_to_node(&mut self.sessions, &self.config, id, &packet),
                Action::ChangeShard => self.replication.mark_unsynchronized(),
                Action::Hangup(id) => self.kill(id),
                Action::Follow(host, port) => {
                    self.cluster.handover.cancel_dropping();
                    self.follow(host.as_bytes(), port);
                }
                Action::Lead => {
                    self.promote_to_master();
                    // Delete the keys of any import that the former master had not finished.
                    self.cluster.drop_foreign(&all_slots());
                }
                Action::Lost(slot) => self.cluster.drop_foreign(&SlotSet::from_iter([(slot, slot)])),
                Action::Clear => self.run_internal(&[b"FLUSHALL"]),
                Action::Publish(false, channel, message) => drop(self.publish(&channel, &message)),
                Action::Publish(true, channel, message) => drop(self.publish_to_shard(&channel, &message)),
                Action::Pause(0) => {
                    let Engine { pauses, keyspace, sessions, waits, replication, .. } = self;
                    pauses.end(PauseReason::Failover, keyspace, sessions, waits, replication);
                }
                Action::Pause(until) => {
                    self.pauses.start(PauseReason::Failover, until, &mut self.keyspace, &mut self.sessions)
                }
                Action::Note(text) => self.config.log(2, text.as_bytes()),
            }
        }
        if self.cluster.state.as_mut().is_some_and(|cluster| cluster.take_changed()) {
            self.sessions.next_epoch();
            self.cluster.returned_slots().into_iter().for_each(|slot| self.take_slot_back(slot));
            for at in 0..self.cluster.moves.len() {
                if let Some((stage, message)) = self.cluster.review_move(at) {
                    self.end_move(at, stage, message);
                }
            }
            self.redirect_waiting();
        }
    }
}
