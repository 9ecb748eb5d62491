//! Hosted mode: a cluster in which the JavaScript host tells each node which node owns each hash slot. There is no
//! cluster bus, and so no gossip, failure detection or election. It is used for Durable Objects, which the platform
//! locates by name. Each map has an epoch, and a map older than the installed one is rejected.

use super::node::{NodeId, flag};
use super::{Cluster, Key, ME, NOBODY};
use crate::bytes::crc16::SLOTS;
use crate::bytes::{SlotSet, sha1_hex};
use crate::resp::Fault;

/// The assignment of slots to nodes.
#[derive(Clone, Default)]
pub struct SlotMap {
    /// Increases with every change.
    pub epoch: u64,
    /// The name and slots of each node, this one first. The name is the address in MOVED errors.
    pub nodes: Vec<(String, SlotSet)>,
}

impl SlotMap {
    /// Parses one line per node: its name, then its slots in the format of `nodes.conf`.
    pub fn read(epoch: u64, text: &str) -> Option<SlotMap> {
        let nodes = text.lines().map(|line| {
            let (name, slots) = line.split_once(' ').unwrap_or((line, ""));
            Some((name.to_owned(), SlotSet::read(slots)?))
        });
        Some(SlotMap { epoch, nodes: nodes.collect::<Option<_>>()? })
    }
}

/// Derives a node's id from its name, so that all nodes agree on it.
fn id_of(name: &str) -> NodeId {
    sha1_hex(name.as_bytes())
}

impl Cluster {
    /// Installs a slot map from the host. From then on, this node does not use the cluster bus.
    pub fn take_map(&mut self, map: &SlotMap) -> Result<(), Fault> {
        if self.is_hosted && map.epoch < self.epoch {
            let text = format!("ERR Slot map epoch {} is older than the current epoch {}", map.epoch, self.epoch);
            return Err(Fault::made(text));
        }
        let mut assigned = SlotSet::default();
        for (_, slots) in &map.nodes {
            if let Some(slot) = assigned.meets(slots).then(|| slots.iter().find(|&slot| assigned.has(slot))).flatten() {
                return Err(Fault::made(format!("ERR Slot {slot} is assigned to two nodes")));
            }
            assigned.set_all(slots, true);
        }
        let Some((own, _)) = map.nodes.first() else {
            return Err(Fault::Text("ERR The slot map does not include this node"));
        };
        self.is_hosted = true;
        let ids: Vec<NodeId> = map.nodes.iter().map(|(name, _)| id_of(name)).collect();
        let gone: Vec<Key> =
            self.nodes.iter().skip(1).filter(|node| !ids.contains(&node.id)).map(|node| node.key).collect();
        gone.into_iter().for_each(|key| self.remove(key));
        (self.nodes[0].id, self.nodes[0].shard) = (ids[0], ids[0]);
        self.place(ME, own);
        let mut keys = vec![ME];
        for (id, (name, _)) in ids.iter().zip(&map.nodes).skip(1) {
            let key = match self.find(id).map(|node| node.key) {
                Some(key) => key,
                None if self.is_full() => {
                    return Err(Fault::Text("ERR The cluster has reached the maximum number of nodes"));
                }
                None => self.add(*id, flag::MASTER),
            };
            self.place(key, name);
            keys.push(key);
        }
        // A Durable Object installs a first map every time it wakes up, so that case has a fast path that assigns whole
        // ranges.
        let is_first = self.nodes.iter().all(|node| node.count == 0);
        for (key, (_, slots)) in keys.into_iter().zip(&map.nodes) {
            match is_first {
                true => self.assign_unowned(slots, key),
                false => slots.iter().for_each(|slot| self.set_owner(slot, key)),
            }
        }
        if !is_first {
            (0..SLOTS).filter(|&slot| !assigned.has(slot)).for_each(|slot| self.set_owner(slot, NOBODY));
        }
        (self.epoch, self.nodes[0].epoch) = (map.epoch, map.epoch);
        self.size = self.nodes.iter().filter(|node| node.votes()).count();
        (self.is_ok, self.is_changed, self.is_unsaved) = (true, true, false);
        self.actions.clear();
        Ok(())
    }

    /// Assigns unowned slots to a node that has no slots yet.
    fn assign_unowned(&mut self, slots: &SlotSet, to: Key) {
        let mut count = 0;
        for (first, last) in slots.ranges() {
            self.owners[first as usize..=last as usize].fill(to);
            count += (last - first) as usize + 1;
        }
        self.unclaimed.set_all(slots, false);
        if let Some(node) = self.node_mut(to) {
            (node.slots, node.count) = (slots.clone(), count);
        }
        self.changed();
    }

    /// Sets a node's address from its name, which is either `host:port` or an opaque name that the host resolves.
    fn place(&mut self, key: Key, name: &str) {
        let port = |text: &str| text.parse::<u16>().ok().filter(|port| *port > 0 && port.to_string() == text);
        let address = name.rsplit_once(':').and_then(|(host, text)| Some((host, port(text)?)));
        let (ip, port) = address.unwrap_or((name, 0));
        if let Some(node) = self.node_mut(key) {
            (node.ip, node.port, node.shard) = (ip.into(), port, node.id);
        }
    }

    /// Whether the host supplies the slot map.
    pub fn is_hosted(&self) -> bool {
        self.is_hosted
    }
}
