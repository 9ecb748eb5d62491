//! Fuzzes the protocols between servers: replication, the cluster bus and Sentinel. A working group gets unusual
//! commands, corrupt messages and broken connections. No engine may trap, and each must still reply.

use super::commands::{Input, run_words};
use super::network::{Corruption, Network, Options};
use cachelet::catalog;
use cachelet::engine::{Engine, Setup};

const START_MS: i64 = 1_700_000_000_000;
const PORT: u16 = 6379;

const SERVER: [(&str, &str); 2] = [("proto-max-bulk-len", "1mb"), ("repl-diskless-sync-delay", "0")];

/// Command templates. `IP` and `ID` stand for those of some engine, and `?` for any argument.
const REPLICATION: &[&str] = &[
    "SET b ?",
    "SET b 1 PX ?",
    "PUBLISH a ?",
    "REPLICAOF IP 6379",
    "REPLICAOF NO ONE",
    "FAILOVER",
    "FAILOVER TO IP 6379 FORCE TIMEOUT ?",
    "FAILOVER ABORT",
    "PSYNC ? ?",
    "SYNC",
    "REPLCONF ACK ?",
    "WAIT ? ?",
    "MIGRATE IP 6379 b 0 ?",
    "MULTI",
    "EXEC",
    "INFO",
];
const CLUSTER: &[&str] = &[
    "SET b ?",
    "PUBLISH a ?",
    "SPUBLISH b ?",
    "FLUSHALL",
    "CLUSTER MEET IP 6379",
    "CLUSTER MEET IP ? ?",
    "CLUSTER FORGET ID",
    "CLUSTER REPLICATE ID",
    "CLUSTER FAILOVER",
    "CLUSTER FAILOVER FORCE",
    "CLUSTER FAILOVER TAKEOVER",
    "CLUSTER RESET HARD",
    "CLUSTER BUMPEPOCH",
    "CLUSTER DELSLOTSRANGE ? ?",
    "CLUSTER SETSLOT 3300 MIGRATING ID",
    "CLUSTER SETSLOT 3300 IMPORTING ID",
    "CLUSTER SETSLOT 3300 NODE ID",
    "CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3301 NODE ID",
    "MIGRATE IP 6379 b 0 ?",
    "CLUSTER NODES",
    "CLUSTER SHARDS",
    "CLUSTER SLOTS",
];
const SENTINEL: &[&str] = &[
    "REPLICAOF IP 6379",
    "REPLICAOF NO ONE",
    "SENTINEL FAILOVER main",
    "SENTINEL RESET *",
    "SENTINEL REMOVE main",
    "SENTINEL MONITOR ? IP 6379 ?",
    "SENTINEL SET main down-after-milliseconds ?",
    "SENTINEL SET main failover-timeout ?",
    "SENTINEL SET main parallel-syncs ? quorum ?",
    "SENTINEL IS-MASTER-DOWN-BY-ADDR IP 6379 ? ?",
    "SENTINEL DEBUG PING-PERIOD ? INFO-PERIOD ?",
    "SENTINEL MASTERS",
    "SENTINEL REPLICAS main",
    "SENTINEL SENTINELS main",
];

/// Keys of every type, so that damage to a full sync or a migration reaches each decoder. They share the slot of `b`.
const KEYS: &[&str] = &[
    "RPUSH {b}list a 1 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
    "HSET {b}hash a 1 b 2",
    "HPEXPIRE {b}hash 9000 FIELDS 1 a",
    "SADD {b}integers 1 70000",
    "SADD {b}set a b",
    "ZADD {b}sorted 1 a 2.5 b",
    "XADD {b}stream 1-1 a 1",
    "XGROUP CREATE {b}stream group 0",
    "XREADGROUP GROUP group consumer STREAMS {b}stream >",
];

fn empty_network() -> Network {
    // Servers that replicate in a circle may never become idle, so the rounds are limited.
    Network::empty(0, Options { start_ms: START_MS, max_rounds: 8, flush_on_close: true, ..Options::default() })
}

/// Starts the next engine. Engine `n` listens at 10.0.0.`n`, and its session 0 is taken.
fn start(network: &mut Network, is_sentinel: bool, config: &[(&str, &str)]) {
    let at = network.servers.len();
    let setup = Setup { seed: at as u64 + 1, now_us: START_MS * 1000, ..Setup::default() };
    let mut engine = Engine::new(catalog::table_of(is_sentinel), setup);
    engine.config.set_host_parameter("port", PORT.to_string().as_bytes());
    for (name, value) in config {
        engine.configure(name, &[value.as_bytes()]).expect("a parameter");
    }
    engine.open(true);
    engine.join_cluster().expect("no file to read");
    network.add(&format!("10.0.0.{at}"), PORT, engine);
}

/// Writes the initial keys to the first engine, once it accepts writes.
fn populate(network: &mut Network) {
    until(network, 0, "SET b there", "OK");
    for line in KEYS {
        let reply = ask(&mut network.servers[0], line);
        assert!(!reply.starts_with('-'), "{line}: {reply}");
    }
}

/// Runs a command on a new connection, and returns the reply.
fn ask(engine: &mut Engine, line: &str) -> String {
    let id = engine.open(false);
    engine.receive(id, format!("{line}\r\n").as_bytes());
    let reply = String::from_utf8_lossy(engine.sessions.output(id)).into_owned();
    engine.close(id);
    reply
}

/// Advances the clock until an engine's reply contains `wanted`.
fn until(network: &mut Network, at: usize, line: &str, wanted: &str) {
    for _ in 0..50 {
        if ask(&mut network.servers[at], line).contains(wanted) {
            return;
        }
        network.pass(200);
    }
    panic!("{line} never says {wanted}");
}

fn node_id(engine: &mut Engine) -> String {
    ask(engine, "CLUSTER MYID").lines().last().unwrap_or_default().into()
}

/// A master and a chain of replicas.
fn chain(length: usize) -> Network {
    let mut network = empty_network();
    (0..length).for_each(|_| start(&mut network, false, &SERVER));
    populate(&mut network);
    for at in 1..length {
        until(&mut network, at, &format!("REPLICAOF 10.0.0.{} 6379", at - 1), "OK");
        until(&mut network, at, "GET b", "there");
    }
    network
}

/// Two masters, and a replica of the first.
fn cluster() -> Network {
    let mut network = empty_network();
    let config = [SERVER, [("cluster-enabled", "yes"), ("cluster-node-timeout", "2000")]].concat();
    (0..3).for_each(|_| start(&mut network, false, &config));
    let replicate = format!("REPLICATE {}", node_id(&mut network.servers[0]));
    let meet = "MEET 10.0.0.0 6379";
    let lines = [(0, "ADDSLOTSRANGE 0 8191"), (1, "ADDSLOTSRANGE 8192 16383"), (1, meet), (2, meet), (2, &replicate)];
    for (at, line) in lines {
        until(&mut network, at, &format!("CLUSTER {line}"), "OK");
    }
    populate(&mut network);
    network
}

/// A master, its replica, and two sentinels.
fn watched() -> Network {
    let mut network = chain(2);
    for at in [2, 3] {
        start(&mut network, true, &[]);
        until(&mut network, at, "SENTINEL MONITOR main 10.0.0.0 6379 2", "OK");
        until(&mut network, at, "SENTINEL SET main down-after-milliseconds 2000", "OK");
    }
    until(&mut network, 2, "INFO sentinel", "slaves=1,sentinels=2");
    network
}

/// Picks a command template and fills it in.
fn order(orders: &[&str], input: &mut Input, engines: &mut [Engine]) -> Vec<Vec<u8>> {
    let line = orders[input.byte() % orders.len()];
    let filled = line.split(' ').map(|word| match word {
        "?" => input.argument(&[]),
        "IP" => format!("10.0.0.{}", input.byte() % engines.len()).into(),
        "ID" => node_id(&mut engines[input.byte() % engines.len()]).into(),
        _ => word.into(),
    });
    filled.collect()
}

/// The first byte selects the group, and the rest encodes commands and faults.
pub fn run(data: &[u8]) {
    let mut input = Input(data);
    let (mut network, orders) = match input.byte() % 3 {
        0 => (chain(3), REPLICATION),
        1 => (cluster(), CLUSTER),
        _ => (watched(), SENTINEL),
    };
    let mut clients: Vec<_> = network.servers.iter_mut().map(|engine| engine.open(false)).collect();
    for _ in 0..48 {
        if input.0.is_empty() {
            break;
        }
        let (what, which) = (input.byte() % 10, input.byte());
        let at = which % clients.len();
        match what {
            0 if network.connection_count() == 0 => {}
            0 => network.cut(which % network.connection_count()),
            1 => {
                // Stalls or resumes this engine, and resumes all others.
                let millis = if network.is_stalled(at) { 0 } else { i64::MAX };
                (0..clients.len()).for_each(|other| network.stall(other, 0));
                network.stall(at, millis);
            }
            2 => (0..4).for_each(|_| network.pass(4 * which as i64)),
            3 | 4 => {
                let offset = input.byte() << 8 | input.byte();
                network.corruptions.push(Corruption { skip: which % 16, offset, bytes: input.argument(&[]) });
            }
            _ => {
                let words = if what == 5 { input.command() } else { order(orders, &mut input, &mut network.servers) };
                let engine = &mut network.servers[at];
                if engine.sessions.is_to_close(clients[at]) {
                    engine.close(clients[at]);
                    clients[at] = engine.open(false);
                }
                run_words(engine, clients[at], &words);
            }
        }
        network.pass(100);
    }
    for engine in &mut network.servers {
        assert_ne!(ask(engine, "PING"), "");
    }
}

/// Inputs of a few steps for each group.
pub fn seeds() -> Vec<Vec<u8>> {
    super::commands::seeds()
}
