//! Handles incoming cluster bus messages: handshakes, gossip (what the sender knows about other nodes), role changes
//! and slot claims. This is how the nodes converge on one view of the cluster.
//!
//! A master's claim to a slot wins if the slot is unassigned or its owner has a lower config epoch. A sender whose
//! claim is outdated gets an UPDATE message that names the newer owner.

use super::message::{self, Header, Kind, mark};
use super::node::{NO_ID, NodeId, flag};
use super::{Action, Cluster, Key, Link, ME, NOBODY};
use crate::bytes::SlotSet;
use crate::bytes::crc16::SLOTS;

/// How long a master pauses writes for a manual failover, in milliseconds. The replica times out before the pause ends.
const PAUSE_MS: i64 = 10_000;

/// How far in the future a gossiped pong time may be and still be accepted, in milliseconds.
const MAX_CLOCK_SKEW_MS: i64 = 500;

/// The IP addresses of both ends of a link.
#[derive(Clone, Copy, Debug, Default)]
pub struct Ends<'a> {
    /// The remote address, without a port.
    pub there: &'a str,
    /// The local address.
    pub here: &'a str,
}

impl Cluster {
    /// The total length of the message that starts with these bytes. Returns `None` if more bytes are needed, and an
    /// error if they are not a bus message.
    #[allow(clippy::result_unit_err)]
    pub fn length(bytes: &[u8]) -> Result<Option<usize>, ()> {
        message::length(bytes)
    }

    /// Registers the link that was opened for an [`Action::Dial`].
    pub fn linked(&mut self, key: Key, link: Link) {
        let now = self.facts.now;
        match self.node_mut(key) {
            Some(node) => (node.link, node.linked) = (Some(link), now),
            None => self.actions.push_back(Action::Hangup(link)),
        }
    }

    /// Handles a closed link.
    pub fn unlinked(&mut self, link: Link) {
        for node in &mut self.nodes {
            node.link = node.link.filter(|&own| own != link);
            node.inbound = node.inbound.filter(|&other| other != link);
        }
    }

    /// Processes one complete message.
    pub fn receive(&mut self, link: Link, ends: Ends, packet: &[u8]) {
        let Some((header, body)) = message::read(packet) else { return };
        let now = self.facts.now;
        self.counts[1][header.kind as usize] += 1;
        let own = self.nodes.iter().find(|node| node.link == Some(link)).map(|node| node.key);
        let sender = self.find(&header.sender).filter(|node| !node.is(flag::HANDSHAKE | flag::MYSELF));
        let sender = sender.map(|node| node.key);
        if let Some(key) = sender {
            self.apply_header(key, &header, own.is_none().then_some(link));
        }
        match header.kind {
            Kind::Ping | Kind::Meet => {
                // The local address of an incoming link is one at which other nodes can reach this one.
                if (header.kind == Kind::Meet || self.me().ip.is_empty()) && self.settings.ip.is_empty() {
                    self.set_own_ip(ends.here);
                }
                if header.kind == Kind::Meet && sender.is_none() && header.sender != self.me().id {
                    let ip = if header.ip.is_empty() { ends.there } else { &header.ip };
                    self.begin_handshake(ip, header.port, header.bus, false);
                }
                let pong = self.heartbeat(Kind::Pong, header.marks & mark::EXTENSIONS != 0);
                self.send(link, Kind::Pong, pong);
            }
            _ => {}
        }
        if header.kind.gossips() {
            let known = if let Some(own) = own { self.identify(own, sender, &header) } else { sender };
            let Some(key) = known else { return };
            if sender.is_none() {
                self.apply_header(key, &header, None);
            }
            if own.is_none() && header.kind == Kind::Ping {
                let ip = if header.ip.is_empty() { ends.there } else { &header.ip };
                self.update_address(key, ip, header.port, header.bus);
            }
            if own.is_some() && header.kind == Kind::Pong {
                self.handle_pong(key, now);
            }
            self.apply_role(key, &header);
            self.follow_masters_master();
            self.apply_claims(key, &header);
            self.apply_gossip(key, &header, body);
            let said = header.extensions(body);
            if let Some(node) = self.node_mut(key) {
                (node.hostname, node.human_name) = (said.hostname, said.human_name);
                node.shard = said.shard.unwrap_or(node.id);
                let shard = node.shard;
                if self.me().master == key {
                    self.nodes[0].shard = shard;
                }
            }
            for (id, left) in said.forgotten {
                let is_known = self.find(&id).is_some_and(|node| node.key != ME && node.key != self.me().master);
                if is_known && left > 0 {
                    self.ban(id, now.saturating_add(left));
                }
            }
            return;
        }
        let Some(key) = sender else { return };
        match header.kind {
            Kind::Fail => {
                let id: NodeId = body[..40].try_into().unwrap_or(NO_ID);
                if let Some(failing) = self.find(&id).filter(|node| !node.is(flag::FAIL | flag::MYSELF)) {
                    self.mark_failed(failing.key);
                }
            }
            Kind::Publish | Kind::PublishShard => {
                if let Some((channel, message)) = message::read_publication(body) {
                    self.actions.push_back(Action::Publish(header.kind == Kind::PublishShard, channel, message));
                }
            }
            Kind::AskVote => self.handle_vote_request(key, link, &header),
            Kind::Vote => self.count_vote(key, &header),
            Kind::BeginFailover if self.node(key).is_some_and(|node| node.master == ME) => {
                self.election.pause_writes(now, key);
                self.actions.push_back(Action::Pause(now + PAUSE_MS));
                self.ping(key, Kind::Ping);
            }
            Kind::Update => {
                if let Some((epoch, id, slots)) = message::read_update(body) {
                    self.apply_update(epoch, id, slots);
                }
            }
            _ => {}
        }
    }

    pub(super) fn send(&mut self, link: Link, kind: Kind, packet: Vec<u8>) {
        self.counts[0][kind as usize] += 1;
        self.actions.push_back(Action::Send(link, packet));
    }

    /// Sends a message to all connected nodes that have completed the handshake.
    pub(super) fn broadcast(&mut self, kind: Kind, packet: Vec<u8>) {
        let links: Vec<Link> =
            self.nodes.iter().filter(|node| !node.is(flag::HANDSHAKE)).filter_map(|node| node.link).collect();
        links.into_iter().for_each(|link| self.send(link, kind, packet.clone()));
    }

    fn set_own_ip(&mut self, ip: &str) {
        if !ip.is_empty() && self.me().ip != ip {
            self.nodes[0].ip = ip.into();
            self.changed();
        }
    }

    /// Updates a known node from the header fields that every message has: epochs, offset and flags.
    fn apply_header(&mut self, key: Key, header: &Header, inbound: Option<Link>) {
        let now = self.facts.now;
        let mut is_new = header.epoch > self.epoch;
        self.epoch = self.epoch.max(header.epoch);
        let Some(node) = self.node_mut(key) else { return };
        node.heard = now;
        node.offset = header.offset;
        node.inbound = inbound.or(node.inbound);
        node.set(flag::EXTENSIONS, header.marks & mark::EXTENSIONS != 0);
        node.set(flag::NOFAILOVER, header.flags & flag::NOFAILOVER != 0);
        if header.config_epoch > node.epoch {
            node.epoch = header.config_epoch;
            is_new = true;
        }
        if is_new {
            self.changed();
        }
        if header.marks & mark::PAUSED != 0 && key == self.me().master {
            self.election.master_paused(header.offset);
        }
    }

    /// Verifies the sender on an outbound link, and completes the handshake if there is one. Returns `None` if the
    /// sender is not the node that the link was opened for.
    fn identify(&mut self, key: Key, sender: Option<Key>, header: &Header) -> Option<Key> {
        let node = self.node(key)?;
        let (is_new, is_same) = (node.is(flag::HANDSHAKE), node.id == header.sender);
        if is_new {
            if let Some(sender) = sender.or((header.sender == self.me().id).then_some(ME)) {
                // The node is already known, possibly under another address.
                let (ip, port, bus) = (node.ip.clone(), node.port, node.bus);
                self.remove(key);
                if sender != ME {
                    self.update_address(sender, &ip, port, bus);
                }
                return None;
            }
            let node = self.node_mut(key)?;
            node.id = header.sender;
            node.set(flag::HANDSHAKE | flag::MEET, false);
            node.set(header.flags & (flag::MASTER | flag::REPLICA), true);
            let name = node.name().to_owned();
            self.changed();
            self.note(format!("Handshake with node {name} completed."));
        } else if !is_same {
            // A different node now has this address.
            let node = self.node_mut(key)?;
            node.set(flag::NOADDR, true);
            (node.ip, node.port, node.bus) = (String::new(), 0, 0);
            self.disconnect(key);
            self.changed();
            return None;
        }
        Some(key)
    }

    /// Updates a node's address, and reconnects if it changed.
    fn update_address(&mut self, key: Key, ip: &str, port: u16, bus: u16) {
        let Some(node) = self.node_mut(key).filter(|node| node.key != ME && !ip.is_empty()) else { return };
        if (&*node.ip, node.port, node.bus) == (ip, port, bus) {
            return;
        }
        (node.ip, node.port, node.bus) = (ip.into(), port, bus);
        node.set(flag::NOADDR, false);
        self.disconnect(key);
        self.changed();
        if self.me().master == key {
            self.follow_master();
        }
    }

    /// Handles a pong, which shows that the node is reachable.
    fn handle_pong(&mut self, key: Key, now: i64) {
        let double_timeout = 2 * self.settings.timeout;
        let Some(node) = self.node_mut(key) else { return };
        (node.pong, node.ping) = (now, 0);
        let was_pfail = node.is(flag::PFAIL);
        node.set(flag::PFAIL, false);
        // A master with slots stays in FAIL until its replicas have had time to take over.
        let returns = node.is(flag::FAIL) && (!node.votes() || now - node.failed > double_timeout);
        if returns {
            node.set(flag::FAIL, false);
        }
        if was_pfail || returns {
            self.changed();
        }
    }

    /// Updates a node's role and master from its message header.
    fn apply_role(&mut self, key: Key, header: &Header) {
        let Some(node) = self.node(key) else { return };
        if header.master == NO_ID {
            if node.is(flag::REPLICA) || !node.is(flag::MASTER) {
                self.make_master(key);
            }
            return;
        }
        let was_master = node.is(flag::MASTER);
        let before = node.master;
        let master = self.find(&header.master).map_or(NOBODY, |node| node.key);
        if was_master {
            for slot in 0..SLOTS {
                if self.owners[slot as usize] == key {
                    self.set_owner(slot, NOBODY);
                }
            }
        }
        let Some(node) = self.node_mut(key) else { return };
        node.set(flag::MASTER, false);
        node.set(flag::REPLICA, true);
        if was_master || master != before {
            node.master = master;
            self.changed();
        }
    }

    /// If this node missed a failover, its master may now be a replica. Switches to that replica's master.
    fn follow_masters_master(&mut self) {
        let master = self.node(self.me().master).filter(|master| master.is(flag::REPLICA));
        let next = master.and_then(|master| self.node(master.master)).filter(|next| next.key != ME);
        if let Some(next) = next.filter(|next| next.is(flag::MASTER)).map(|next| next.key) {
            self.note("My master is a replica. Reconfiguring myself as a replica of its master".into());
            self.become_replica(next);
        }
    }

    pub(super) fn make_master(&mut self, key: Key) {
        let Some(node) = self.node_mut(key) else { return };
        node.set(flag::REPLICA, false);
        node.set(flag::MASTER, true);
        node.master = NOBODY;
        self.changed();
    }

    /// Applies a master's slot claims. If the sender claims slots that have a newer owner, sends it an UPDATE.
    fn apply_claims(&mut self, key: Key, header: &Header) {
        let Some(node) = self.node(key) else { return };
        let (is_master, my_epoch, my_id) = (node.is(flag::MASTER), self.me().epoch, self.me().id);
        let master = if is_master { Some(node) } else { self.node(node.master) };
        let differs = master.is_some_and(|master| master.slots != header.slots);
        if is_master && differs {
            self.apply_slot_claim(key, header.config_epoch, &header.slots);
        }
        if differs {
            let newer = (0..SLOTS).filter(|&slot| header.slots.has(slot)).find_map(|slot| {
                let owner = self.owner(slot)?;
                (owner.key != key && owner.epoch > header.config_epoch && !self.unclaimed.has(slot)).then_some(owner)
            });
            let link = self.node(key).and_then(|node| node.link);
            if let Some((newer, link)) = newer.zip(link) {
                let packet = self.message(Kind::Update, &message::update(newer));
                self.send(link, Kind::Update, packet);
            }
        }
        // Resolve a config epoch collision between masters: the one with the smaller id takes a new epoch.
        if is_master && self.me().is(flag::MASTER) && header.config_epoch == my_epoch && header.sender > my_id {
            self.epoch = self.epoch.saturating_add(1);
            self.nodes[0].epoch = self.epoch;
            self.changed();
        }
    }

    /// Applies the claim of a master with this config epoch. It wins the slots that are unassigned or whose owner has
    /// an older epoch.
    pub(super) fn apply_slot_claim(&mut self, key: Key, epoch: u64, slots: &SlotSet) {
        let master = self.my_master().key;
        let (mut lost, mut taken) = (Vec::new(), 0);
        for slot in 0..SLOTS {
            let owner = self.owners[slot as usize];
            if owner == key {
                self.unclaimed.set(slot, !slots.has(slot));
            }
            if !slots.has(slot) {
                continue;
            }
            // A slot in the importing state is only reassigned by CLUSTER SETSLOT.
            if owner == key || self.moving.iter().any(|moving| moving.0 == slot && moving.1) {
                continue;
            }
            let is_free = owner == NOBODY || self.unclaimed.has(slot);
            if is_free || self.node(owner).is_some_and(|node| node.epoch < epoch) {
                if owner == ME {
                    lost.push(slot);
                }
                taken += (owner == master) as usize;
                self.set_owner(slot, key);
            }
        }
        if taken > 0 && self.my_master().count == 0 && key != ME && self.settings.migrates | self.is_sibling(key) {
            self.note("Configuration change detected. Reconfiguring myself as a replica of the new owner".into());
            self.become_replica(key);
        } else {
            self.actions.extend(lost.into_iter().map(Action::Lost));
        }
    }

    /// Whether a node is in this node's shard.
    fn is_sibling(&self, key: Key) -> bool {
        self.node(key).is_some_and(|node| node.shard == self.me().shard)
    }

    fn apply_update(&mut self, epoch: u64, id: NodeId, slots: SlotSet) {
        let Some(node) = self.find(&id).filter(|node| node.epoch < epoch && node.key != ME) else { return };
        let key = node.key;
        if node.is(flag::REPLICA) {
            self.make_master(key);
        }
        if let Some(node) = self.node_mut(key) {
            node.epoch = epoch;
        }
        self.changed();
        self.apply_slot_claim(key, epoch, &slots);
    }

    fn apply_gossip(&mut self, key: Key, header: &Header, body: &[u8]) {
        let now = self.facts.now;
        let Some((votes, sender)) = self.node(key).map(|node| (node.votes(), node.id)) else { return };
        for said in header.gossip(body) {
            let fails = said.flags & (flag::FAIL | flag::PFAIL) != 0;
            let Some(node) = self.find(&said.id) else {
                let is_banned = self.banned.iter().any(|(id, _)| *id == said.id);
                if said.flags & (flag::NOADDR | flag::HANDSHAKE) == 0
                    && !is_banned
                    && !said.ip.is_empty()
                    && !self.is_full()
                {
                    let key = self.add(said.id, said.flags & (flag::MASTER | flag::REPLICA));
                    if let Some(node) = self.node_mut(key) {
                        (node.ip, node.port, node.bus) = (said.ip, said.port, said.bus);
                    }
                }
                continue;
            };
            let other = node.key;
            if other == ME || node.is(flag::HANDSHAKE) {
                continue;
            }
            let has_moved = node.is(flag::FAIL | flag::PFAIL | flag::NOADDR)
                && !fails
                && said.flags & flag::NOADDR == 0
                && (&*node.ip, node.port, node.bus) != (&*said.ip, said.port, said.bus);
            let Some(node) = self.node_mut(other) else { continue };
            if votes {
                node.reports.retain(|report| report.0 != sender);
                if fails {
                    node.reports.push((sender, now));
                }
            }
            if !fails && node.ping == 0 && node.reports.is_empty() && said.pong <= now + MAX_CLOCK_SKEW_MS {
                node.pong = node.pong.max(said.pong);
            }
            if has_moved {
                self.update_address(other, &said.ip, said.port, said.bus);
            }
            if votes && fails {
                self.check_failure_quorum(other);
            }
        }
    }

    /// Starts a handshake with the node at an address. With `meets`, sends a MEET so that it adds this node too.
    pub(super) fn begin_handshake(&mut self, ip: &str, port: u16, bus: u16, meets: bool) {
        let is_known = |node: &super::Node| node.is(flag::HANDSHAKE) && node.ip == ip && node.bus == bus;
        if self.is_full() || self.nodes.iter().any(is_known) {
            return;
        }
        let id = super::node::random_id(&mut self.rng);
        let key = self.add(id, flag::HANDSHAKE | if meets { flag::MEET } else { 0 });
        if let Some(node) = self.node_mut(key) {
            (node.ip, node.port, node.bus) = (ip.into(), port, bus);
        }
    }

    /// Removes a node, and ignores gossip about it until the given time.
    pub(super) fn ban(&mut self, id: NodeId, until: i64) {
        self.banned.retain(|(other, _)| *other != id);
        self.banned.push((id, until));
        if let Some(key) = self.find(&id).map(|node| node.key) {
            self.remove(key);
        }
    }
}
