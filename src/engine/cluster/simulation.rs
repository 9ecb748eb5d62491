//! Simulates a cluster in one thread on a manual clock. A seed determines the crashes, stalls and partitions.
//!
//! Two invariants are checked: no node votes twice in an epoch, and once the faults stop, all nodes agree on the owner
//! of each slot.
//!
//! An epoch also has only one winner, with one exception that is inherent in Redis' protocol. A partition can hide a
//! failover from one side. The old master then votes there and its successor on the other side, so there are more
//! voters than masters, and two majorities.

use crate::bytes::crc16::SLOTS;
use crate::engine::tests::simulation::{LOOPBACK, Net, Options, seeds, with_client};
use crate::engine::tests::{ask, engine, text};
use crate::engine::{Engine, Host, HostResult, SessionId};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::rc::Rc;

/// `cluster-node-timeout`, in milliseconds.
const TIMEOUT: i64 = 500;
/// The length of a simulation step, in milliseconds.
const STEP: i64 = 50;
pub(super) const MASTERS: usize = 3;
pub(super) const NODES: usize = 6;

/// The client port of the first node.
const PORT: u16 = 7000;

/// State that outlives a node: its file, and the elections that it logged.
#[derive(Default)]
struct Records {
    files: BTreeMap<usize, Vec<u8>>,
    /// The winner of each epoch.
    winners: BTreeMap<String, usize>,
    /// The nodes that voted in each epoch.
    voters: BTreeMap<String, Vec<usize>>,
}

/// Stores a node's `nodes.conf`, and checks the elections in its log.
struct NodeHost {
    seed: u64,
    at: usize,
    records: Rc<RefCell<Records>>,
}

impl Host for NodeHost {
    fn log(&self, _: u8, text: &[u8]) {
        let (seed, at, mut records) = (self.seed, self.at, self.records.borrow_mut());
        let text = String::from_utf8_lossy(text);
        if let Some(epoch) = text.strip_prefix("Failover auth granted ").and_then(|rest| rest.rsplit(' ').next()) {
            let voters = records.voters.entry(epoch.to_owned()).or_default();
            assert!(!voters.contains(&at), "seed {seed}: node {at} voted twice in epoch {epoch}");
            voters.push(at);
        }
        if let Some(epoch) = text.strip_prefix("configEpoch set to ").and_then(|rest| rest.split(' ').next()) {
            let other = records.winners.insert(epoch.to_owned(), at).unwrap_or(at);
            let has_extra_voters = records.voters.get(epoch).map_or(0, Vec::len) > MASTERS;
            assert!(other == at || has_extra_voters, "seed {seed}: nodes {other} and {at} won in epoch {epoch}");
        }
    }

    fn load_cluster(&self) -> HostResult<Vec<u8>> {
        Ok(self.records.borrow().files.get(&self.at).cloned().unwrap_or_default())
    }

    fn save_cluster(&self, text: &str) -> HostResult {
        self.records.borrow_mut().files.insert(self.at, text.into());
        Ok(())
    }
}

/// A network of cluster nodes.
pub(super) struct World {
    net: Net,
    seed: u64,
    records: Rc<RefCell<Records>>,
    starts: u64,
}

impl Deref for World {
    type Target = Net;

    fn deref(&self) -> &Net {
        &self.net
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Net {
        &mut self.net
    }
}

impl World {
    pub(super) fn new(seed: u64) -> Self {
        let options = Options {
            step_ms: Some(STEP),
            latency: |rng| rng.below(2 * STEP as usize) as i64,
            max_rounds: 1,
            ..Options::default()
        };
        let mut world = World { net: Net::empty(seed, options), seed, records: Rc::default(), starts: 0 };
        for at in 0..NODES {
            let node = world.start(at);
            world.add(LOOPBACK, PORT + at as u16, node);
        }
        world
    }

    /// Starts a node from its `nodes.conf`.
    fn start(&mut self, at: usize) -> Engine {
        self.starts += 1;
        let mut node = with_client(engine());
        node.begin(self.seed * 1000 + self.starts, self.now() * 1000);
        node.config.set_host(Box::new(NodeHost { seed: self.seed, at, records: self.records.clone() }));
        node.configure("cluster-enabled", &[b"yes"]).unwrap();
        node.configure("cluster-node-timeout", &[TIMEOUT.to_string().as_bytes()]).unwrap();
        node.config.set_host_parameter("port", (PORT + at as u16).to_string().as_bytes());
        node.join_cluster().unwrap();
        node
    }

    /// Crashes and restarts a node. It loses its data but not its `nodes.conf`.
    fn reboot(&mut self, at: usize) {
        self.crash(at);
        let node = self.start(at);
        self.restart(at, node);
    }

    /// Restarts a node without its `nodes.conf`, so that it gets a new ID. Returns the old ID.
    fn wipe(&mut self, at: usize) -> String {
        let id = self.id(at);
        self.records.borrow_mut().files.remove(&at);
        self.reboot(at);
        id
    }

    fn id(&mut self, at: usize) -> String {
        self.tell(at, "CLUSTER MYID").lines().nth(1).unwrap_or_default().to_owned()
    }

    /// Repairs the cluster after a wipe, as an administrator would: the other nodes forget the old ID, and the node
    /// rejoins and takes the unassigned slots.
    fn replace(&mut self, at: usize, id: &str) {
        self.pass(12 * TIMEOUT);
        for other in (0..NODES).filter(|&other| other != at) {
            let forget = format!("CLUSTER FORGET {id}");
            if self.tell(other, &forget).contains("my master") {
                assert_eq!(self.tell(other, "CLUSTER FAILOVER TAKEOVER"), "+OK\r\n");
                self.tell(other, &forget);
            }
            self.tell(at, &format!("CLUSTER MEET 127.0.0.1 {}", PORT + other as u16));
        }
        self.pass(4 * TIMEOUT);
        let free = self.owners(at).into_iter().enumerate().filter(|(_, owner)| owner.is_none());
        let slots: String = free.map(|(slot, _)| format!(" {slot}")).collect();
        if !slots.is_empty() {
            assert_eq!(self.tell(at, &format!("CLUSTER ADDSLOTS{slots}")), "+OK\r\n");
            self.tell(at, "CLUSTER BUMPEPOCH");
        }
    }

    /// The owner of each slot, according to one node.
    pub(super) fn owners(&self, at: usize) -> Vec<Option<crate::cluster::NodeId>> {
        let cluster = self.servers[at].cluster.state.as_ref().expect("a node");
        (0..SLOTS).map(|slot| cluster.owner(slot).map(|node| node.id)).collect()
    }

    /// Forms a cluster of three masters with one replica each.
    pub(super) fn begin(&mut self) {
        for at in 0..MASTERS {
            let (from, to) = (at * SLOTS as usize / MASTERS, (at + 1) * SLOTS as usize / MASTERS - 1);
            assert_eq!(self.tell(at, &format!("CLUSTER ADDSLOTSRANGE {from} {to}")), "+OK\r\n");
        }
        for at in 0..NODES {
            assert_eq!(self.tell(at, &format!("CLUSTER SET-CONFIG-EPOCH {}", at + 1)), "+OK\r\n");
        }
        for at in 1..NODES {
            assert_eq!(self.tell(at, &format!("CLUSTER MEET 127.0.0.1 {PORT}")), "+OK\r\n");
        }
        self.until("all nodes know each other", |world| {
            (0..NODES).all(|at| world.tell(at, "CLUSTER INFO").contains("known_nodes:6\r\ncluster_size:3"))
        });
        for at in MASTERS..NODES {
            let id = self.id(at - MASTERS);
            assert_eq!(self.tell(at, &format!("CLUSTER REPLICATE {id}")), "+OK\r\n");
        }
        self.until("all nodes are ready", |world| {
            let is_ready = |world: &mut World, at: usize| {
                world.tell(at, "CLUSTER INFO").contains("cluster_state:ok")
                    && (at < MASTERS || world.tell(at, "INFO replication").contains("master_link_status:up"))
            };
            (0..NODES).all(|at| is_ready(world, at))
        });
    }

    /// Advances the clock until a condition holds. Panics after 50 simulated seconds.
    pub(super) fn until(&mut self, what: &str, holds: impl Fn(&mut World) -> bool) {
        for _ in 0..100 {
            self.pass(500);
            if holds(self) {
                return;
            }
        }
        let maps: Vec<String> = (0..NODES).map(|at| self.tell(at, "CLUSTER NODES")).collect();
        panic!("seed {}: timed out waiting until {what}\n{}", self.seed, maps.join("\n"));
    }
}

/// Injects the faults that `seed` selects, and checks that the cluster recovers.
fn run(seed: u64) -> World {
    let mut world = World::new(seed);
    world.begin();
    let mut wiped = None;
    for _ in 0..6 {
        let at = world.rng.below(NODES);
        match world.rng.below(7) {
            0 => {
                let millis = 500 + world.rng.below(3000) as i64;
                world.stall(at, millis);
            }
            1 => world.reboot(at),
            2 => world.partition(|_, rng| rng.below(2)),
            3 => world.heal(),
            4 => drop(world.tell(at, "CLUSTER FAILOVER")),
            5 if wiped.is_none() => wiped = Some((at, world.wipe(at))),
            _ if world.connection_count() > 0 => {
                let count = world.connection_count();
                let index = world.rng.below(count);
                world.cut(index);
            }
            _ => {}
        }
        let millis = world.rng.below(4000) as i64;
        world.pass(millis);
    }
    world.heal();
    if let Some((at, id)) = wiped {
        world.replace(at, &id);
    }
    world.until("all agree on one owner for each slot", |world| {
        let first = world.owners(0);
        let is_served = first.iter().all(Option::is_some);
        is_served
            && (1..NODES).all(|at| world.owners(at) == first)
            && (0..NODES).all(|at| world.tell(at, "CLUSTER INFO").contains("cluster_state:ok"))
    });
    world
}

#[test]
fn an_epoch_has_one_winner_and_a_slot_one_owner() {
    seeds(20).for_each(|seed| drop(run(seed)));
}

#[test]
fn a_cluster_settles_after_an_old_master_and_its_successor_both_voted() {
    // Such runs are rare, and any change to the timing on the bus changes which seeds produce one.
    const SEED: u64 = 642;
    let has_extra_voters = |seed| run(seed).records.borrow().voters.values().any(|voters| voters.len() > MASTERS);
    if !has_extra_voters(SEED) {
        panic!("set SEED to {:?}", (1..20_000).find(|&seed| has_extra_voters(seed)));
    }
}

/// Opens another client on a node.
pub(super) fn client(world: &mut World, at: usize) -> SessionId {
    world.at(at).open(false)
}

pub(super) fn say(world: &mut World, at: usize, client: SessionId, line: &str) -> String {
    ask(world.at(at), client, line)
}

/// Returns a ready cluster and its node IDs. The key `b` is in slot 3300, which the first node owns.
pub(super) fn ready_cluster() -> (World, [String; NODES]) {
    let mut world = World::new(1);
    world.begin();
    let ids = std::array::from_fn(|at| world.id(at));
    (world, ids)
}

#[test]
fn the_wrong_node_redirects_with_moved() {
    let (mut world, _) = ready_cluster();
    assert_eq!(world.tell(0, "SET b 1"), "+OK\r\n");
    assert_eq!(world.tell(1, "GET b"), "-MOVED 3300 127.0.0.1:7000\r\n");
    assert!(world.tell(0, "MGET b a").starts_with("-CROSSSLOT "));
    world.pass(200);
    // The replica serves reads only after READONLY.
    assert_eq!(world.tell(3, "GET b"), "-MOVED 3300 127.0.0.1:7000\r\n");
    world.tell(3, "READONLY");
    assert_eq!(world.tell(3, "GET b"), "$1\r\n1\r\n");
    assert_eq!(world.tell(3, "SET b 2"), "-MOVED 3300 127.0.0.1:7000\r\n");
    assert_eq!(
        world.tell(3, "EVAL_RO \"return redis.call('GET', 'a')\" 0"),
        world.tell(0, "EVAL \"return redis.call('GET', 'a')\" 0")
    );
}

#[test]
fn a_migrating_slot_is_served_by_source_and_target() {
    let (mut world, ids) = ready_cluster();
    world.tell(0, "MSET b 1 {b}2 2");
    let waiting = client(&mut world, 0);
    assert_eq!(say(&mut world, 0, waiting, "BLPOP {b}list 0"), "");
    assert_eq!(world.tell(1, &format!("CLUSTER SETSLOT 3300 IMPORTING {}", ids[0])), "+OK\r\n");
    assert_eq!(world.tell(0, &format!("CLUSTER SETSLOT 3300 MIGRATING {}", ids[1])), "+OK\r\n");
    assert_eq!(world.tell(0, "GET {b}3"), "-ASK 3300 127.0.0.1:7001\r\n");
    assert!(world.tell(0, "MGET b {b}3").starts_with("-TRYAGAIN "));

    // A write to a key that is being migrated waits, and is then redirected to the target.
    assert_eq!(world.tell(0, "MIGRATE 127.0.0.1 7001 b 0 5000"), "");
    let writer = client(&mut world, 0);
    assert_eq!(say(&mut world, 0, writer, "INCR b"), "");
    assert_eq!(say(&mut world, 0, writer, ""), "");
    world.pass(1000);
    assert_eq!(text(world.at(0), writer), "-ASK 3300 127.0.0.1:7001\r\n");
    assert_eq!(world.heard(0), "+OK\r\n");
    assert_eq!(world.tell(1, "GET b"), "-MOVED 3300 127.0.0.1:7000\r\n");
    assert_eq!(world.tell(1, "ASKING"), "+OK\r\n");
    assert_eq!(world.tell(1, "GET b"), "$1\r\n1\r\n");
    assert!(world.tell(1, "GET b").starts_with("-MOVED "), "it holds for one command");
    let script = "EVAL \"return redis.call('GET', KEYS[1])\" 1 b";
    assert_eq!(world.tell(1, "ASKING"), "+OK\r\n");
    assert_eq!(world.tell(1, script), "$1\r\n1\r\n", "which may be a script");
    assert!(world.tell(1, script).starts_with("-MOVED "));

    let refused = world.tell(0, &format!("CLUSTER SETSLOT 3300 NODE {}", ids[1]));
    assert!(refused.contains("while I still hold keys"), "{refused}");
    world.tell(0, "MIGRATE 127.0.0.1 7001 \"\" 0 5000 KEYS {b}2 {b}none");
    world.pass(1000);
    assert_eq!(world.heard(0), "+OK\r\n");
    for at in [1, 0] {
        assert_eq!(world.tell(at, &format!("CLUSTER SETSLOT 3300 NODE {}", ids[1])), "+OK\r\n");
    }
    assert_eq!(text(world.at(0), waiting), "-MOVED 3300 127.0.0.1:7001\r\n");
    world.pass(1000);
    for at in [0, 2, 4] {
        let reply = world.tell(at, "MGET b {b}2");
        assert_eq!(reply, "-MOVED 3300 127.0.0.1:7001\r\n", "{at}");
    }
    assert_eq!(world.tell(1, "MGET b {b}2"), "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
}

#[test]
fn migrate_keeps_the_keys_if_the_target_rejects_the_database() {
    let (mut world, _) = ready_cluster();
    world.tell(0, "SET b 1");
    assert_eq!(world.tell(0, "MIGRATE 127.0.0.1 7001 b 99 5000"), "");
    world.pass(1000);
    let reply = world.heard(0);
    assert!(reply.starts_with("-ERR Target instance replied with error: "), "{reply}");
    assert_eq!(world.tell(0, "GET b"), "$1\r\n1\r\n");
}

#[test]
fn in_process_writes_during_migrate_reach_the_target() {
    let (mut world, ids) = ready_cluster();
    world.tell(0, "MSET b 1 {b}2 2 {b}3 3");
    world.tell(1, &format!("CLUSTER SETSLOT 3300 IMPORTING {}", ids[0]));
    world.tell(0, &format!("CLUSTER SETSLOT 3300 MIGRATING {}", ids[1]));
    assert_eq!(world.tell(0, "MIGRATE 127.0.0.1 7001 \"\" 0 5000 KEYS b {b}2 {b}3"), "");
    let own = world.at(0).open(true);
    // Put the keys in transit before the first step.
    world.collect_from(0);
    assert_eq!(say(&mut world, 0, own, "SET b new"), "+OK\r\n");
    assert_eq!(say(&mut world, 0, own, "DEL {b}2"), ":1\r\n");
    world.pass(2000);
    assert_eq!(world.heard(0), "+OK\r\n");
    assert_eq!(world.tell(0, "CLUSTER COUNTKEYSINSLOT 3300"), ":0\r\n");
    for (key, value) in [("b", "$3\r\nnew\r\n"), ("{b}2", "$-1\r\n"), ("{b}3", "$1\r\n3\r\n")] {
        world.tell(1, "ASKING");
        assert_eq!(world.tell(1, &format!("GET {key}")), value);
    }
}

#[test]
fn announced_names_must_be_valid_in_nodes_conf() {
    let mut engine = engine();
    let client = engine.open(false);
    let mut set =
        |name: &str, value: &str| ask(&mut engine, client, &format!("CONFIG SET cluster-announce-{name} {value}"));
    assert_eq!(set("hostname", "a-1.b"), "+OK\r\n");
    let refused = set("hostname", "\"a b\"");
    assert!(refused.ends_with("Hostnames may only contain alphanumeric characters, hyphens or dots\r\n"), "{refused}");
    assert!(set("hostname", &"a".repeat(256)).ends_with("Hostnames must be less than 256 characters\r\n"));
    assert_eq!(set("ip", "::1"), "+OK\r\n");
    assert!(set("ip", "\"a b\"").starts_with("-ERR CONFIG SET failed"));
}
