//! The state changes behind the CLUSTER subcommands: assigning and moving slots, adding and forgetting nodes, and
//! changing this node's role. Also forwards Pub/Sub messages over the cluster bus.
//!
//! The engine parses the arguments. These methods check them against the cluster's state, and return Redis' errors.
//! They do not see the keyspace, so the caller passes in facts such as whether a slot still has keys.

use super::message::Kind;
use super::node::{NodeId, flag, random_id};
use super::{Action, Cluster, Key, ME, NOBODY};
use crate::bytes::SlotSet;
use crate::bytes::crc16::SLOTS;
use crate::resp::Fault;

/// How long gossip cannot add a forgotten node again, in milliseconds.
const BAN_MS: i64 = 60_000;

/// The action of CLUSTER SETSLOT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// MIGRATING: the slot is moving to another node.
    Out,
    /// IMPORTING: the slot is moving here from another node.
    In,
    /// NODE: assign the slot to a node.
    Owned,
}

impl Cluster {
    fn known(&self, before: &str, id: &[u8]) -> Result<Key, Fault> {
        self.find(id).map(|node| node.key).ok_or_else(|| Fault::naming(before, id, ""))
    }

    /// Looks up a node by id, or returns an "Unknown node" error.
    pub fn named(&self, id: &[u8]) -> Result<Key, Fault> {
        self.known("ERR Unknown node ", id)
    }

    /// CLUSTER ADDSLOTS or DELSLOTS: assigns free slots to this node, or unassigns slots from their owners.
    pub fn assign(&mut self, slots: &[u16], adds: bool) -> Result<(), Fault> {
        let mut seen = SlotSet::default();
        for &slot in slots {
            if (self.owners[slot as usize] != NOBODY) == adds {
                let state = if adds { "busy" } else { "unassigned" };
                return Err(Fault::made(format!("ERR Slot {slot} is already {state}")));
            }
            if seen.has(slot) {
                return Err(Fault::made(format!("ERR Slot {slot} specified multiple times")));
            }
            seen.set(slot, true);
        }
        for &slot in slots {
            self.moving.retain(|moving| moving.0 != slot || !adds);
            self.set_owner(slot, if adds { ME } else { NOBODY });
        }
        self.update_state();
        Ok(())
    }

    /// CLUSTER FLUSHSLOTS: unassigns all slots of this node.
    pub fn flush_slots(&mut self) {
        for slot in 0..SLOTS {
            if self.owners[slot as usize] == ME {
                self.set_owner(slot, NOBODY);
            }
        }
        self.update_state();
    }

    /// CLUSTER SETSLOT STABLE: clears a slot's migration state.
    pub fn settle_slot(&mut self, slot: u16) {
        self.moving.retain(|moving| moving.0 != slot);
        self.changed();
    }

    /// CLUSTER SETSLOT: starts or completes a slot's migration. `has_keys` is whether this node holds keys of the slot.
    pub fn move_slot(&mut self, slot: u16, what: Move, id: &[u8], has_keys: bool) -> Result<(), Fault> {
        let is_mine = self.owners[slot as usize] == ME;
        match what {
            Move::Out if !is_mine => return Err(Fault::made(format!("ERR I'm not the owner of hash slot {slot}"))),
            Move::In if is_mine => return Err(Fault::made(format!("ERR I'm already the owner of hash slot {slot}"))),
            _ => {}
        }
        let unknown = if what == Move::Owned { "ERR Unknown node " } else { "ERR I don't know about node " };
        let key = self.known(unknown, id)?;
        if self.node(key).is_some_and(|node| node.is(flag::REPLICA)) {
            return Err(Fault::Text("ERR Target node is not a master"));
        }
        if what != Move::Owned {
            self.moving.retain(|moving| moving.0 != slot);
            self.moving.push((slot, what == Move::In, key));
            self.changed();
            return Ok(());
        }
        if is_mine && key != ME && has_keys {
            let text = format!(
                "ERR Can't assign hashslot {slot} to a different node while I still hold keys for this hash slot."
            );
            return Err(Fault::made(text));
        }
        let was_importing = key == ME && self.moves(slot).1.is_some();
        self.moving.retain(|moving| moving.0 != slot);
        let had = self.me().count;
        self.set_owner(slot, key);
        if is_mine && key != ME && had == 1 && self.settings.migrates {
            self.note("Configuration change detected. Reconfiguring myself as a replica of the new owner".into());
            self.become_replica(key);
        }
        // Bump the config epoch without consensus, so that other nodes accept the new owner.
        if was_importing {
            self.bump_epoch();
        }
        self.update_state();
        if was_importing {
            self.announce(false);
        }
        Ok(())
    }

    /// Takes a new config epoch without consensus, unless this node already has the highest. Returns whether it
    /// changed.
    pub fn bump_epoch(&mut self) -> bool {
        let highest = self.nodes.iter().map(|node| node.epoch).max().unwrap_or(0).max(self.epoch);
        if self.me().epoch != 0 && self.me().epoch == highest {
            return false;
        }
        self.epoch = self.epoch.saturating_add(1);
        self.nodes[0].epoch = self.epoch;
        self.changed();
        true
    }

    /// CLUSTER SET-CONFIG-EPOCH: sets the initial config epoch of a new node.
    pub fn set_epoch(&mut self, epoch: u64) -> Result<(), Fault> {
        if self.nodes.len() > 1 {
            return Err(Fault::Text(
                "ERR The user can assign a config epoch only when the node does not know any other node.",
            ));
        }
        if self.me().epoch != 0 {
            return Err(Fault::Text("ERR Node config epoch is already non-zero"));
        }
        self.nodes[0].epoch = epoch;
        self.epoch = self.epoch.max(epoch);
        self.changed();
        Ok(())
    }

    /// CLUSTER MEET: starts a handshake with the node at an address.
    pub fn meet(&mut self, ip: &str, port: u16, bus: u16) -> Result<(), Fault> {
        if self.is_full() {
            return Err(Fault::Text("ERR The cluster has reached the maximum number of nodes"));
        }
        self.begin_handshake(ip, port, bus, true);
        Ok(())
    }

    /// CLUSTER FORGET: removes and bans a node. Ping extensions spread the ban to the other nodes.
    pub fn forget(&mut self, id: &[u8]) -> Result<(), Fault> {
        let key = match self.named(id) {
            // The ban may already have arrived from another node.
            Err(_) if self.banned.iter().any(|(banned, _)| banned == id) => return Ok(()),
            key => key?,
        };
        if key == ME {
            return Err(Fault::Text("ERR I tried hard but I can't forget myself..."));
        }
        if self.me().master == key {
            return Err(Fault::Text("ERR Can't forget my master!"));
        }
        let id = self.node(key).map_or([0; 40], |node| node.id);
        self.ban(id, self.facts.now + BAN_MS);
        self.update_state();
        Ok(())
    }

    /// CLUSTER REPLICATE: makes this node the replica of a master. `is_empty` is whether it has no keys.
    pub fn replicate(&mut self, id: &[u8], is_empty: bool) -> Result<(), Fault> {
        let key = self.named(id)?;
        if key == ME {
            return Err(Fault::Text("ERR Can't replicate myself"));
        }
        if self.node(key).is_some_and(|node| node.is(flag::REPLICA)) {
            return Err(Fault::Text("ERR I can only replicate a master, not a replica."));
        }
        if self.me().is(flag::MASTER) && (self.me().count > 0 || !is_empty) {
            return Err(Fault::Text("ERR To set a master the node must be empty and without assigned slots."));
        }
        self.become_replica(key);
        self.update_state();
        Ok(())
    }

    /// CLUSTER FAILOVER: promotes this replica. `by_force` skips coordination with the master, and `takes_over` also
    /// skips the election.
    pub fn fail_over(&mut self, by_force: bool, takes_over: bool) -> Result<(), Fault> {
        if self.me().is(flag::MASTER) {
            return Err(Fault::Text("ERR You should send CLUSTER FAILOVER to a replica"));
        }
        let Some(master) = self.node(self.me().master) else {
            return Err(Fault::Text("ERR I'm a replica but my master is unknown to me"));
        };
        if (master.is(flag::FAIL) || master.link.is_none()) && !by_force {
            return Err(Fault::Text("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE"));
        }
        if takes_over {
            self.bump_epoch();
            self.take_over();
        } else {
            self.begin_manual_failover(by_force);
        }
        Ok(())
    }

    /// CLUSTER COUNT-FAILURE-REPORTS: the number of unexpired failure reports about a node.
    pub fn count_reports(&self, id: &[u8]) -> Result<usize, Fault> {
        let (now, double_timeout) = (self.facts.now, 2 * self.settings.timeout);
        let node = self.node(self.named(id)?);
        Ok(node.map_or(0, |node| node.reports.iter().filter(|(_, at)| now - at <= double_timeout).count()))
    }

    /// CLUSTER RESET: forgets all other nodes and slot assignments. A `hard` reset also replaces this node's id and
    /// clears its epochs.
    pub fn reset(&mut self, hard: bool) {
        if self.me().is(flag::REPLICA) {
            self.make_master(ME);
            self.actions.extend([Action::Lead, Action::Clear]);
        }
        for slot in 0..SLOTS {
            self.set_owner(slot, NOBODY);
        }
        self.moving.clear();
        let others: Vec<Key> = self.nodes.iter().skip(1).map(|node| node.key).collect();
        others.into_iter().for_each(|key| self.remove(key));
        self.election = Default::default();
        if hard {
            let ids: [NodeId; 2] = std::array::from_fn(|_| random_id(&mut self.rng));
            (self.epoch, self.voted) = (0, 0);
            let me = &mut self.nodes[0];
            (me.id, me.shard, me.epoch) = (ids[0], ids[1], 0);
        }
        self.changed();
        self.update_state();
    }

    /// The links that a Pub/Sub message takes: to all other nodes, or only within this shard for a shard channel.
    pub fn links_for_message(&self, is_sharded: bool) -> impl Iterator<Item = super::Link> + '_ {
        let master = self.my_master().key;
        let receives = move |node: &&super::Node| match is_sharded {
            true => node.key != ME && (node.key == master || node.master == master),
            false => !node.is(flag::HANDSHAKE),
        };
        self.nodes.iter().filter(receives).filter_map(|node| node.link)
    }

    /// Forwards a Pub/Sub message. That takes memory for one copy more than it has links.
    pub fn publish(&mut self, is_sharded: bool, channel: &[u8], message: &[u8]) {
        let links: Vec<super::Link> = self.links_for_message(is_sharded).collect();
        if links.is_empty() {
            return;
        }
        let kind = if is_sharded { Kind::PublishShard } else { Kind::Publish };
        let packet = self.message(kind, &super::message::publication(channel, message));
        links.into_iter().for_each(|link| self.send(link, kind, packet.clone()));
    }
}
