//! A node of a Redis Cluster as a state machine without I/O: who the other nodes are, which slots are whose, and what is said on
//! the bus. It is handed the time, chance, and what came over links; what it wants done stands in [`Cluster::next_action`].
//!
//! ```text
//! packet of a link ─> receive.rs ──┐               ┌─> Send, Dial, Hangup      links
//! every 100 ms ─────> cron.rs ─────┼─> the map ────┼─> Follow, Lead, Lost      replication and keys
//! commands ─────────> orders.rs ───┘  failover.rs  └─> Save, before all others nodes.conf
//! ```

mod cron;
mod failover;
mod file;
mod hosted;
mod message;
mod moving;
mod node;
mod orders;
mod receive;

pub use file::{ranges, BadFile};
pub use hosted::SlotMap;
pub use node::{flag, is_address, is_hostname, Node, NodeId, NO_ID};
pub use orders::Move;
pub use receive::Ends;

use crate::bytes::crc16::SLOTS;
use crate::bytes::{Rng, SlotSet};
use failover::Election;
use message::Kind;
use std::collections::VecDeque;

/// Names a link; the host of the state machine gives the numbers.
pub type Link = u32;

/// Names a node as long as it is known, whatever its id.
pub type Key = u16;

/// The key of no node, and of this one.
pub const NOBODY: Key = 0;
/// See [`NOBODY`].
pub const ME: Key = 1;

/// Milliseconds between two calls of [`Cluster::tick`].
pub const PERIOD: i64 = 100;

/// Milliseconds after its start for which a master refuses to serve: its map may be old.
const START_DELAY: i64 = 2000;

/// The most nodes that are known: everybody tells everybody of them.
const MOST: usize = 4000;

/// What the parameters `cluster-…` say.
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
    /// `cluster-announce-ip`, `-hostname` and `-human-nodename`.
    pub ip: Vec<u8>,
    /// See `ip`.
    pub hostname: Vec<u8>,
    /// See `ip`.
    pub human_name: Vec<u8>,
    /// `cluster-announce-port` and `-bus-port`; 0 for the real ones.
    pub port: u16,
    /// See `port`.
    pub bus: u16,
    /// `cluster-preferred-endpoint-type`: ip, hostname, none.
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

/// What the state machine wants done, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Connect to a node, say this first, and tell by [`Cluster::linked`] which link it is.
    Dial(Key, String, u16, Vec<u8>),
    /// Send bytes over a link.
    Send(Link, Vec<u8>),
    /// Close a link.
    Hangup(Link),
    /// Replicate the server at this address.
    Follow(String, u16),
    /// This node has joined another shard, whose data it does not have yet.
    ChangeShard,
    /// Replicate nobody.
    Lead,
    /// The slot is another's now: delete its keys.
    Lost(u16),
    /// Delete all keys: what is there belongs to nobody.
    Clear,
    /// A message for the listeners of a channel; whether it is a shard channel.
    Publish(bool, Vec<u8>, Vec<u8>),
    /// Hold writes back until then (milliseconds since 1970); 0 for no longer.
    Pause(i64),
    /// A line for the log.
    Note(String),
}

/// What the state machine has to know of the data.
#[derive(Clone, Copy, Debug, Default)]
pub struct Facts {
    /// Milliseconds since 1970.
    pub now: i64,
    /// Where the stream of replication stands.
    pub offset: u64,
    /// For how long nothing was heard from the master, in milliseconds.
    pub silence: i64,
    /// A master is followed.
    pub follows: bool,
    /// Its stream is being read.
    pub is_connected: bool,
}

/// A node's view of its cluster.
pub struct Cluster {
    /// What the parameters say.
    pub settings: Settings,
    /// Set before every call.
    pub facts: Facts,
    /// This node first.
    nodes: Vec<Node>,
    next_key: Key,
    owners: Box<[Key; SLOTS as usize]>,
    /// Slots that their owner says it has no more, though nobody else has them yet.
    unclaimed: SlotSet,
    /// Slots on the move: whether they come, and the other node.
    moving: Vec<(u16, bool, Key)>,
    /// The highest epoch that was heard of, and the last one in which this node voted.
    epoch: u64,
    voted: u64,
    is_ok: bool,
    /// Masters that have slots.
    size: usize,
    started: Option<i64>,
    in_minority: i64,
    next_tick: i64,
    rounds: u32,
    /// At the previous tick, this was a replica that had not synchronized yet.
    was_loading: bool,
    election: Election,
    /// Nodes that were forgotten on purpose, and until when they stay so.
    banned: Vec<(NodeId, i64)>,
    actions: VecDeque<Action>,
    /// `nodes.conf` is not what it should be.
    is_unsaved: bool,
    /// The map changed: who waits here may wait in vain.
    is_changed: bool,
    /// See [`SlotMap`].
    is_hosted: bool,
    /// By kind of message: how many were sent and received.
    counts: [[u64; Kind::COUNT]; 2],
    rng: Rng,
}

impl Cluster {
    /// A node that knows nobody; its id follows from the seed.
    pub fn new(seed: u64, settings: Settings) -> Self {
        let mut rng = Rng::new(seed);
        let mut me = Node::new(ME, node::draw(&mut rng), flag::MYSELF | flag::MASTER);
        me.shard = node::draw(&mut rng);
        Cluster {
            settings,
            facts: Facts::default(),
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

    /// Says at which ports this node is reached.
    pub fn set_ports(&mut self, port: u16, bus: u16) {
        let me = &mut self.nodes[0];
        (me.port, me.bus) = (port, bus);
    }

    /// All nodes, this one first.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The node of this key.
    pub fn node(&self, key: Key) -> Option<&Node> {
        self.nodes.iter().find(|node| node.key == key)
    }

    fn node_mut(&mut self, key: Key) -> Option<&mut Node> {
        self.nodes.iter_mut().find(|node| node.key == key)
    }

    /// The node of this id.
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

    /// Whether this node serves a slot, and it does not move.
    #[inline]
    pub fn is_mine(&self, slot: u16) -> bool {
        self.is_ok && self.owners[slot as usize] == ME && self.moving.is_empty()
    }

    /// Where a slot moves to, and where it comes from.
    pub fn moves(&self, slot: u16) -> (Option<&Node>, Option<&Node>) {
        let other = |comes| {
            let found = self.moving.iter().find(|moving| (moving.0, moving.1) == (slot, comes));
            found.and_then(|moving| self.node(moving.2))
        };
        (other(false), other(true))
    }

    /// Whether the cluster serves: `cluster_state:ok`.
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

    /// How many messages of each kind were sent, and how many received.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, [u64; 2])> + '_ {
        message::NAMES.iter().enumerate().map(|(at, name)| (*name, [self.counts[0][at], self.counts[1][at]]))
    }

    /// The next thing to do.
    pub fn next_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Whether `nodes.conf` is to be written before anything else is done.
    pub fn take_unsaved(&mut self) -> bool {
        std::mem::take(&mut self.is_unsaved)
    }

    /// What could not be written: nothing that rests on it is said. It is tried again with the next tick.
    pub fn fail_to_save(&mut self) {
        self.is_unsaved = true;
        self.actions.retain(|action| !matches!(action, Action::Send(..) | Action::Dial(..)));
    }

    /// Whether the map changed since it was asked last.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }

    /// When [`Cluster::tick`] is wanted.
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
        self.nodes.len() >= MOST
    }

    /// Adds a node, and answers its key. Who calls it has seen that there is room.
    fn add(&mut self, id: NodeId, flags: u16) -> Key {
        while self.next_key <= ME || self.node(self.next_key).is_some() {
            self.next_key = self.next_key.wrapping_add(1);
        }
        let key = self.next_key;
        self.next_key = self.next_key.wrapping_add(1);
        let mut node = Node::new(key, id, flags);
        node.born = self.facts.now;
        self.nodes.push(node);
        self.changed();
        key
    }

    fn remove(&mut self, key: Key) {
        self.hang_up(key);
        for slot in 0..SLOTS {
            if self.owners[slot as usize] == key {
                self.give(slot, NOBODY);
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

    /// Closes the links to a node: they are made anew.
    fn hang_up(&mut self, key: Key) {
        let Some(node) = self.node_mut(key) else { return };
        let links = [node.link.take(), node.inbound.take()];
        self.actions.extend(links.into_iter().flatten().map(Action::Hangup));
    }

    /// Gives a slot to a node, or to nobody.
    fn give(&mut self, slot: u16, to: Key) {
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

    /// How many masters are a majority.
    fn quorum(&self) -> usize {
        self.size / 2 + 1
    }

    /// Looks whether the cluster can serve.
    fn judge_state(&mut self) {
        let now = self.facts.now;
        let started = *self.started.get_or_insert(now);
        let voters: Vec<&Node> = self.nodes.iter().filter(|node| node.votes()).collect();
        let reachable = voters.iter().filter(|node| !node.is(flag::FAIL | flag::PFAIL)).count();
        let size = voters.len();
        let is_master = self.me().is(flag::MASTER);
        if is_master && !self.is_ok && now - started < START_DELAY {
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
        // Who comes back from a minority first hears what has changed.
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
