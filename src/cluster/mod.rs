//! A Redis Cluster node as a state machine without I/O. It tracks the other nodes and slot ownership, and speaks the
//! cluster bus protocol. Its inputs are the time, a random seed and received messages. Its outputs come from
//! [`Cluster::next_action`].
//!
//! ```text
//! bus messages ─────> receive.rs ──┐               ┌─> Send, Dial, Hangup      links
//! every 100 ms ─────> cron.rs ─────┼─> slot map ───┼─> Follow, Lead, Lost      replication and keys
//! commands ─────────> commands.rs ─┘  failover.rs  └─> save, before any action nodes.conf
//! ```

mod cron;
mod failover;
mod file;
mod hosted;
mod message;
mod moving;
mod node;
mod commands;
mod receive;

pub use commands::Move;
pub use file::{BadFile, ranges};
pub use hosted::SlotMap;
pub use node::{NO_ID, Node, NodeId, flag, is_address, is_hostname};
pub use receive::Ends;

use crate::bytes::crc16::SLOTS;
use crate::bytes::{Rng, SlotSet};
use crate::memory::{Mover, Relocate};
use failover::Election;
use message::Kind;
use std::collections::VecDeque;

/// Identifies a cluster bus connection. The host assigns the numbers.
pub type Link = u32;

/// A local handle for a node. It stays the same when the node's id changes after the handshake.
pub type Key = u16;

/// The key that refers to no node.
pub const NOBODY: Key = 0;
/// The key of this node.
pub const ME: Key = 1;

/// Milliseconds between two calls of [`Cluster::tick`].
pub const PERIOD: i64 = 100;

/// How long a master refuses to serve after startup, in milliseconds, because its slot map may be stale.
const START_DELAY_MS: i64 = 2000;

/// The maximum number of known nodes. Gossip spreads every node to all others, so the list must be bounded.
const MAX_NODES: usize = 4000;

/// The `cluster-…` configuration parameters.
#[derive(Clone, Debug)]
pub struct Settings {
    /// `cluster-node-timeout`, in milliseconds.
    pub timeout: i64,
    /// `cluster-replica-validity-factor`.
    pub validity: i64,
    /// `cluster-migration-barrier`.
    pub barrier: i64,
    /// `cluster-require-full-coverage`.
    pub full_coverage: bool,
    /// `cluster-allow-reads-when-down`.
    pub reads_when_down: bool,
    /// `cluster-allow-pubsubshard-when-down`.
    pub shard_channels_when_down: bool,
    /// `cluster-allow-replica-migration`.
    pub migrates: bool,
    /// `cluster-replica-no-failover`.
    pub no_failover: bool,
    /// `cluster-announce-ip`.
    pub ip: Vec<u8>,
    /// `cluster-announce-hostname`.
    pub hostname: Vec<u8>,
    /// `cluster-announce-human-nodename`.
    pub human_name: Vec<u8>,
    /// `cluster-announce-port`, or 0 to announce the actual port.
    pub port: u16,
    /// `cluster-announce-bus-port`, or 0 to announce the actual port.
    pub bus: u16,
    /// `cluster-preferred-endpoint-type`: 0 for the IP address, 1 for the hostname, 2 for no endpoint.
    pub endpoint: usize,
    /// `repl-ping-replica-period`, in milliseconds.
    pub replica_ping: i64,
    /// `cluster-link-sendbuf-limit`, in bytes; 0 for no limit.
    pub send_limit: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            timeout: 15_000,
            validity: 10,
            barrier: 1,
            full_coverage: true,
            reads_when_down: false,
            shard_channels_when_down: true,
            migrates: true,
            no_failover: false,
            ip: Vec::new(),
            hostname: Vec::new(),
            human_name: Vec::new(),
            port: 0,
            bus: 0,
            endpoint: 0,
            replica_ping: 10_000,
            send_limit: 0,
        }
    }
}

impl Relocate for Settings {
    fn relocate(&mut self, mover: &mut Mover) {
        for text in [&mut self.ip, &mut self.hostname, &mut self.human_name] {
            mover.vector(text);
        }
    }
}

/// An action for the host to perform. Actions must be performed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Connect to a node, send this message first, and report the new link with [`Cluster::linked`].
    Dial(Key, String, u16, Vec<u8>),
    /// Send bytes over a link.
    Send(Link, Vec<u8>),
    /// Close a link.
    Hangup(Link),
    /// Replicate the server at this address.
    Follow(String, u16),
    /// This node has joined another shard, whose data it does not have yet.
    ChangeShard,
    /// Stop replicating and become a master.
    Lead,
    /// Delete the keys of this slot, which now belongs to another node.
    Lost(u16),
    /// Delete all keys, after a replica was reset.
    Clear,
    /// Deliver a Pub/Sub message to local subscribers: whether the channel is sharded, the channel, and the message.
    Publish(bool, Vec<u8>, Vec<u8>),
    /// Pause writes until this Unix time in milliseconds, or resume them if it is 0.
    Pause(i64),
    /// Write a line to the log.
    Note(String),
}

/// The current time and replication state, supplied by the host.
#[derive(Clone, Copy, Debug, Default)]
pub struct HostState {
    /// Unix time in milliseconds.
    pub now: i64,
    /// The replication offset.
    pub offset: u64,
    /// Milliseconds since the last message from the master.
    pub silence: i64,
    /// Whether this server is configured to replicate a master.
    pub follows: bool,
    /// Whether it is receiving the master's replication stream.
    pub is_connected: bool,
}

/// A node's view of its cluster.
pub struct Cluster {
    /// The configuration parameters.
    pub settings: Settings,
    /// The host must update these before every call.
    pub facts: HostState,
    /// All known nodes, this one first.
    nodes: Vec<Node>,
    next_key: Key,
    owners: Box<[Key; SLOTS as usize]>,
    /// Slots that their owner no longer claims, but that no other node has claimed yet.
    unclaimed: SlotSet,
    /// Slots in migration: the slot, true if importing or false if migrating, and the other node.
    moving: Vec<(u16, bool, Key)>,
    /// The current epoch: the highest one seen. `voted` is the last epoch in which this node voted.
    epoch: u64,
    voted: u64,
    is_ok: bool,
    /// The number of masters that serve slots.
    size: usize,
    started: Option<i64>,
    in_minority: i64,
    next_tick: i64,
    rounds: u32,
    /// At the previous tick, this was a replica that had not synchronized yet.
    was_loading: bool,
    election: Election,
    /// Nodes removed by CLUSTER FORGET, and the time until which gossip cannot add them again.
    banned: Vec<(NodeId, i64)>,
    actions: VecDeque<Action>,
    /// Whether `nodes.conf` is out of date.
    is_unsaved: bool,
    /// Whether the slot map changed, so that blocked clients may need to be redirected.
    is_changed: bool,
    /// See [`SlotMap`].
    is_hosted: bool,
    /// The number of messages sent (`[0]`) and received (`[1]`), by type.
    counts: [[u64; Kind::COUNT]; 2],
    rng: Rng,
}

impl Cluster {
    /// Creates a master that knows no other nodes. Its id is derived from the seed.
    pub fn new(seed: u64, settings: Settings) -> Self {
        let mut rng = Rng::new(seed);
        let mut me = Node::new(ME, node::random_id(&mut rng), flag::MYSELF | flag::MASTER);
        me.shard = node::random_id(&mut rng);
        Cluster {
            settings,
            facts: HostState::default(),
            nodes: vec![me],
            next_key: ME + 1,
            owners: Box::new([NOBODY; SLOTS as usize]),
            unclaimed: SlotSet::default(),
            moving: Vec::new(),
            epoch: 0,
            voted: 0,
            is_ok: false,
            size: 0,
            started: None,
            in_minority: i64::MIN / 2,
            next_tick: 0,
            rounds: 0,
            was_loading: false,
            election: Election::default(),
            banned: Vec::new(),
            actions: VecDeque::new(),
            is_unsaved: true,
            is_changed: true,
            is_hosted: false,
            counts: Default::default(),
            rng,
        }
    }

    /// This node.
    pub fn me(&self) -> &Node {
        &self.nodes[0]
    }

    /// Sets this node's client port and bus port.
    pub fn set_ports(&mut self, port: u16, bus: u16) {
        let me = &mut self.nodes[0];
        (me.port, me.bus) = (port, bus);
    }

    /// All nodes, this one first.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// Looks up a node by key.
    pub fn node(&self, key: Key) -> Option<&Node> {
        self.nodes.iter().find(|node| node.key == key)
    }

    fn node_mut(&mut self, key: Key) -> Option<&mut Node> {
        self.nodes.iter_mut().find(|node| node.key == key)
    }

    /// Looks up a node by id.
    pub fn find(&self, id: &[u8]) -> Option<&Node> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// The node that serves a slot.
    #[inline]
    pub fn owner(&self, slot: u16) -> Option<&Node> {
        match self.owners[slot as usize] {
            NOBODY => None,
            ME => Some(self.me()),
            key => self.node(key),
        }
    }

    /// The fast path of routing: whether the cluster is up, this node serves the slot, and no slot is in migration.
    #[inline]
    pub fn is_mine(&self, slot: u16) -> bool {
        self.is_ok && self.owners[slot as usize] == ME && self.moving.is_empty()
    }

    /// The node that a slot is migrating to, and the node that it is being imported from.
    pub fn moves(&self, slot: u16) -> (Option<&Node>, Option<&Node>) {
        let other = |is_importing| {
            let found = self.moving.iter().find(|moving| (moving.0, moving.1) == (slot, is_importing));
            found.and_then(|moving| self.node(moving.2))
        };
        (other(false), other(true))
    }

    /// Whether the cluster is up: `cluster_state:ok`.
    pub fn is_ok(&self) -> bool {
        self.is_ok
    }

    /// `cluster_current_epoch`.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// `cluster_size`.
    pub fn size(&self) -> usize {
        self.size
    }

    /// The name of each message type, with the number of messages sent and received.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, [u64; 2])> + '_ {
        message::NAMES.iter().enumerate().map(|(at, name)| (*name, [self.counts[0][at], self.counts[1][at]]))
    }

    /// Returns the next action for the host.
    pub fn next_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Whether `nodes.conf` must be written before any action is performed. Resets the flag.
    pub fn take_unsaved(&mut self) -> bool {
        std::mem::take(&mut self.is_unsaved)
    }

    /// Handles a failure to write `nodes.conf`. Drops outgoing messages, which may depend on the unsaved state. The
    /// write is retried on the next tick.
    pub fn fail_to_save(&mut self) {
        self.is_unsaved = true;
        self.actions.retain(|action| !matches!(action, Action::Send(..) | Action::Dial(..)));
    }

    /// Whether the slot map has changed since the last call.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }

    /// When [`Cluster::tick`] is next due.
    pub fn next_tick(&self) -> i64 {
        self.next_tick
    }

    fn changed(&mut self) {
        (self.is_unsaved, self.is_changed) = (true, true);
    }

    fn note(&mut self, text: String) {
        self.actions.push_back(Action::Note(text));
    }

    fn is_full(&self) -> bool {
        self.nodes.len() >= MAX_NODES
    }

    /// Adds a node and returns its key. The caller must have checked that the node list is not full.
    fn add(&mut self, id: NodeId, flags: u16) -> Key {
        while self.next_key <= ME || self.node(self.next_key).is_some() {
            self.next_key = self.next_key.wrapping_add(1);
        }
        let key = self.next_key;
        self.next_key = self.next_key.wrapping_add(1);
        let mut node = Node::new(key, id, flags);
        node.created = self.facts.now;
        self.nodes.push(node);
        self.changed();
        key
    }

    fn remove(&mut self, key: Key) {
        self.disconnect(key);
        for slot in 0..SLOTS {
            if self.owners[slot as usize] == key {
                self.set_owner(slot, NOBODY);
            }
        }
        self.moving.retain(|moving| moving.2 != key);
        let id = self.node(key).map_or(NO_ID, |node| node.id);
        self.nodes.retain(|node| node.key != key);
        for node in &mut self.nodes {
            node.reports.retain(|report| report.0 != id);
            if node.master == key {
                node.master = NOBODY;
            }
        }
        self.changed();
    }

    /// Closes both links to a node. The next tick reconnects.
    fn disconnect(&mut self, key: Key) {
        let Some(node) = self.node_mut(key) else { return };
        let links = [node.link.take(), node.inbound.take()];
        self.actions.extend(links.into_iter().flatten().map(Action::Hangup));
    }

    /// Assigns a slot to a node, or unassigns it if `to` is [`NOBODY`].
    fn set_owner(&mut self, slot: u16, to: Key) {
        let was = std::mem::replace(&mut self.owners[slot as usize], to);
        self.unclaimed.set(slot, false);
        if was == to {
            return;
        }
        if let Some(node) = self.node_mut(was) {
            node.slots.set(slot, false);
            node.count -= 1;
        }
        if let Some(node) = self.node_mut(to) {
            node.slots.set(slot, true);
            node.count += 1;
        }
        if was == ME {
            self.moving.retain(|moving| moving.0 != slot || moving.1);
        }
        self.changed();
    }

    /// The master of this node's shard: itself, unless it is a replica.
    fn my_master(&self) -> &Node {
        self.node(self.me().master).unwrap_or(self.me())
    }

    /// The number of masters that form a majority.
    fn quorum(&self) -> usize {
        self.size / 2 + 1
    }

    /// Recomputes the cluster state, `ok` or `fail`.
    fn update_state(&mut self) {
        let now = self.facts.now;
        let started = *self.started.get_or_insert(now);
        let voters: Vec<&Node> = self.nodes.iter().filter(|node| node.votes()).collect();
        let reachable = voters.iter().filter(|node| !node.is(flag::FAIL | flag::PFAIL)).count();
        let size = voters.len();
        let is_master = self.me().is(flag::MASTER);
        if is_master && !self.is_ok && now - started < START_DELAY_MS {
            return;
        }
        let served: usize = voters.iter().filter(|node| !node.is(flag::FAIL)).map(|node| node.count).sum();
        let mut is_ok = !self.settings.full_coverage || served == SLOTS as usize;
        self.size = size;
        if reachable < self.quorum() {
            is_ok = false;
            self.in_minority = now;
        }
        if is_ok == self.is_ok {
            return;
        }
        // A master that rejoins from a minority partition waits, so that it can learn about configuration changes
        // first.
        let delay = self.settings.timeout.clamp(500, 5000);
        if is_ok && is_master && now - self.in_minority < delay {
            return;
        }
        (self.is_ok, self.is_changed) = (is_ok, true);
        self.note(format!("Cluster state changed: {}", if is_ok { "ok" } else { "fail" }));
    }
}

#[cfg(test)]
mod tests;
