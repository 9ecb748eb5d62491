//! What CLUSTER's subcommands change.

use super::message::Kind;
use super::node::{draw, flag, NodeId};
use super::{Action, Cluster, Key, ME, NOBODY};
use crate::bytes::crc16::SLOTS;
use crate::bytes::SlotSet;
use crate::resp::Fault;

/// Milliseconds for which a forgotten node stays so.
const BAN: i64 = 60_000;

/// What becomes of a slot by hand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// It goes to another node.
    Out,
    /// It comes from another node.
    In,
    /// It belongs to a node.
    Owned,
}

impl Cluster {
    fn known(&self, before: &str, id: &[u8]) -> Result<Key, Fault> {
        self.find(id).map(|node| node.key).ok_or_else(|| Fault::naming(before, id, ""))
    }

    /// The node of this id, or the error that there is none.
    pub fn named(&self, id: &[u8]) -> Result<Key, Fault> {
        self.known("ERR Unknown node ", id)
    }

    /// Gives this node slots that are free, or takes some from whoever has them.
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
            self.give(slot, if adds { ME } else { NOBODY });
        }
        self.judge_state();
        Ok(())
    }

    /// Takes all slots from this node.
    pub fn flush_slots(&mut self) {
        for slot in 0..SLOTS {
            if self.owners[slot as usize] == ME {
                self.give(slot, NOBODY);
            }
        }
        self.judge_state();
    }

    /// Ends a slot's move.
    pub fn settle_slot(&mut self, slot: u16) {
        self.moving.retain(|moving| moving.0 != slot);
        self.changed();
    }

    /// Begins or ends a slot's move; `has_keys` says whether some of its keys are here.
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
        let came = key == ME && self.moves(slot).1.is_some();
        self.moving.retain(|moving| moving.0 != slot);
        let had = self.me().count;
        self.give(slot, key);
        if is_mine && key != ME && had == 1 && self.settings.migrates {
            self.note("Configuration change detected. Reconfiguring myself as a replica of the new owner".into());
            self.become_replica(key);
        }
        // Others have to believe it: it takes an epoch without asking them.
        if came {
            self.bump_epoch();
        }
        self.judge_state();
        if came {
            self.announce(false);
        }
        Ok(())
    }

    /// Raises the own epoch above all others without their consent; whether it had to be.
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

    /// Gives a new node its first epoch.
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

    /// Joins the cluster of whoever is at an address.
    pub fn meet(&mut self, ip: &str, port: u16, bus: u16) -> Result<(), Fault> {
        if self.is_full() {
            return Err(Fault::Text("ERR The cluster has reached the maximum number of nodes"));
        }
        self.begin_handshake(ip, port, bus, true);
        Ok(())
    }

    /// Forgets a node for good, and tells others to do so.
    pub fn forget(&mut self, id: &[u8]) -> Result<(), Fault> {
        let key = match self.named(id) {
            // Others may have told of it already.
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
        self.ban(id, self.facts.now + BAN);
        self.judge_state();
        Ok(())
    }

    /// Makes this node the replica of a master; `is_empty` says whether it has no keys.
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
        self.judge_state();
        Ok(())
    }

    /// Has this replica take its master's place: with its consent, by force without that, or without any votes.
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
            self.begin_hand_over(by_force);
        }
        Ok(())
    }

    /// How many nodes say that one fails.
    pub fn count_reports(&self, id: &[u8]) -> Result<usize, Fault> {
        let (now, twice) = (self.facts.now, 2 * self.settings.timeout);
        let node = self.node(self.named(id)?);
        Ok(node.map_or(0, |node| node.reports.iter().filter(|(_, at)| now - at <= twice).count()))
    }

    /// Forgets the cluster; with `hard` also who this is.
    pub fn reset(&mut self, hard: bool) {
        if self.me().is(flag::REPLICA) {
            self.make_master(ME);
            self.actions.extend([Action::Lead, Action::Clear]);
        }
        for slot in 0..SLOTS {
            self.give(slot, NOBODY);
        }
        self.moving.clear();
        let others: Vec<Key> = self.nodes.iter().skip(1).map(|node| node.key).collect();
        others.into_iter().for_each(|key| self.remove(key));
        self.election = Default::default();
        if hard {
            let ids: [NodeId; 2] = std::array::from_fn(|_| draw(&mut self.rng));
            (self.epoch, self.voted) = (0, 0);
            let me = &mut self.nodes[0];
            (me.id, me.shard, me.epoch) = (ids[0], ids[1], 0);
        }
        self.changed();
        self.judge_state();
    }

    /// Tells the listeners at other nodes of a message; of a shard channel only those of the same shard.
    pub fn publish(&mut self, is_sharded: bool, channel: &[u8], message: &[u8]) {
        let kind = if is_sharded { Kind::PublishShard } else { Kind::Publish };
        let packet = self.message(kind, &super::message::publication(channel, message));
        if !is_sharded {
            return self.broadcast(kind, packet);
        }
        let master = self.my_master().key;
        let siblings = self.nodes.iter().filter(|node| node.key != ME && (node.key == master || node.master == master));
        let links: Vec<super::Link> = siblings.filter_map(|node| node.link).collect();
        links.into_iter().for_each(|link| self.send(link, kind, packet.clone()));
    }
}
