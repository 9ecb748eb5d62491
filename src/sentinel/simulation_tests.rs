//! Sentinel state machines and mock Redis servers on the simulated network, with crashes, stalls, partitions and clock
//! jumps. No epoch may have two leaders, and once the faults end, all must agree on one master.

use super::{HELLO, Request, Sentinel, Stage};
use crate::bytes::Rng;
use crate::engine::tests::simulation::{Network, Options, Server, seeds};
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

/// The first processes are Redis servers, and the rest are sentinels.
const SERVERS: usize = 3;
const NAME: &str = "m";

/// Outgoing connections use a sentinel's link numbers. Incoming ones are numbered from here.
const FIRST_INCOMING: u32 = 1 << 31;

fn ip(at: usize) -> String {
    format!("10.0.0.{at}")
}

fn bulk(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

/// The replication state of a mock Redis server.
#[derive(Clone, Debug, Default)]
struct Redis {
    is_down: bool,
    master: Option<String>,
    restarts: u64,
    offset: u64,
}

/// State that outlives a process. The mock servers read each other's state here instead of replicating.
#[derive(Default)]
struct Shared {
    seed: u64,
    servers: [Redis; SERVERS],
    /// The configuration file of each sentinel.
    files: BTreeMap<usize, Vec<Vec<String>>>,
    /// The leader of each epoch.
    leaders: BTreeMap<u64, usize>,
    failovers: usize,
}

impl Shared {
    fn info(&self, at: usize) -> String {
        let server = &self.servers[at];
        let mut text = format!("run_id:{:040x}\r\n", server.restarts * 10 + at as u64);
        match &server.master {
            None => {
                text += "role:master\r\n";
                let is_replica = |other: &Redis| other.master == Some(ip(at)) && !other.is_down;
                for other in (0..SERVERS).filter(|&other| is_replica(&self.servers[other])) {
                    text += &format!("slave{other}:ip={},port=6379,state=online\r\n", ip(other));
                }
            }
            Some(master) => {
                let upstream = (0..SERVERS).find(|&other| ip(other) == *master).expect("masters are servers");
                let up = if self.servers[upstream].is_down { "down" } else { "up" };
                text +=
                    &format!("role:slave\r\nmaster_host:{master}\r\nmaster_port:6379\r\nmaster_link_status:{up}\r\n");
                text += &format!("slave_repl_offset:{}\r\nslave_priority:100\r\n", server.offset);
            }
        }
        text
    }
}

#[derive(Default)]
struct Socket {
    dial: Option<(String, u16)>,
    /// Each packet is one reply, or one command with its words on separate lines.
    output: VecDeque<String>,
    is_closing: bool,
    is_subscribed: bool,
}

/// A sentinel, or else a mock Redis server.
#[derive(Default)]
struct Process {
    at: usize,
    sentinel: Option<Sentinel>,
    shared: Rc<RefCell<Shared>>,
    sockets: BTreeMap<u32, Socket>,
    ready: VecDeque<u32>,
    accepted: u32,
}

impl Process {
    /// Changes a socket, if it is still open, and reports it to the network.
    fn update(&mut self, id: u32, change: impl FnOnce(&mut Socket)) {
        self.sockets.get_mut(&id).map(change);
        self.ready.push_back(id);
    }

    fn send(&mut self, id: u32, packet: String) {
        self.update(id, |socket| socket.output.push_back(packet));
    }

    fn subscribers(&self) -> Vec<u32> {
        self.sockets.iter().filter(|(_, socket)| socket.is_subscribed).map(|(&id, _)| id).collect()
    }

    /// Carries out a sentinel's requests.
    fn serve(&mut self) {
        for request in self.sentinel.as_mut().map_or(Vec::new(), Sentinel::requests) {
            let sentinel = self.sentinel.as_ref().expect("it made a request");
            match request {
                Request::Dial { link, host, port } => {
                    self.sockets.insert(link, Socket { dial: Some((host, port)), ..Socket::default() });
                    self.ready.push_back(link);
                }
                Request::Send { link, words } => self.send(link, words.join("\n")),
                Request::HangUp(link) => self.update(link, |socket| socket.is_closing = true),
                Request::Save => drop(self.shared.borrow_mut().files.insert(self.at, sentinel.lines())),
                Request::Event { name: "+elected-leader", .. } => {
                    let (mut shared, epoch) = (self.shared.borrow_mut(), sentinel.masters[0].failover_epoch);
                    let leader = *shared.leaders.entry(epoch).or_insert(self.at);
                    assert_eq!(leader, self.at, "seed {}: epoch {epoch} has two leaders", shared.seed);
                }
                Request::Event { name: "+promoted-slave", .. } => self.shared.borrow_mut().failovers += 1,
                _ => {}
            }
        }
    }

    fn execute(&mut self, id: u32, words: &[&str]) -> String {
        match (&mut self.sentinel, words) {
            (_, ["PING"]) => "+PONG\r\n".into(),
            (Some(sentinel), ["PUBLISH", _, text]) => {
                sentinel.hear(text);
                ":1\r\n".into()
            }
            (Some(sentinel), ["SENTINEL", _, host, port, epoch, candidate]) => {
                let (port, epoch) = (port.parse().unwrap(), epoch.parse().unwrap());
                let (is_down, leader, epoch) = sentinel.answer(host, port, epoch, candidate);
                format!("*3\r\n:{}\r\n{}:{epoch}\r\n", is_down as u8, bulk(&leader))
            }
            (None, ["INFO"]) => bulk(&self.shared.borrow().info(self.at)),
            (None, ["SUBSCRIBE", _]) => {
                self.update(id, |socket| socket.is_subscribed = true);
                format!("*3\r\n{}{}:1\r\n", bulk("subscribe"), bulk(HELLO))
            }
            (None, ["PUBLISH", _, text]) => {
                for id in self.subscribers() {
                    self.send(id, format!("*3\r\n{}{}{}", bulk("message"), bulk(HELLO), bulk(text)));
                }
                ":1\r\n".into()
            }
            (None, ["SLAVEOF", host, _]) => {
                self.shared.borrow_mut().servers[self.at].master = (*host != "NO").then(|| host.to_string());
                "+QUEUED\r\n".into()
            }
            (None, ["EXEC"]) => {
                // The transaction includes CLIENT KILL TYPE pubsub.
                for id in self.subscribers() {
                    self.update(id, |socket| socket.is_closing = true);
                }
                "*1\r\n+OK\r\n".into()
            }
            _ => "+OK\r\n".into(),
        }
    }
}

impl Server for Process {
    fn set_time(&mut self, now_ms: i64) {
        if let Some(sentinel) = &mut self.sentinel {
            sentinel.core.now = now_ms;
        }
    }

    fn run_timers(&mut self) {
        if let Some(sentinel) = &mut self.sentinel {
            sentinel.tick(sentinel.core.now);
        }
        self.serve();
    }

    fn accept(&mut self, _: bool) -> u32 {
        self.accepted += 1;
        self.sockets.insert(FIRST_INCOMING + self.accepted, Socket::default());
        FIRST_INCOMING + self.accepted
    }

    fn next_ready(&mut self) -> Option<u32> {
        self.ready.pop_front()
    }

    fn take_dial(&mut self, id: u32) -> Option<(String, u16)> {
        self.sockets.get_mut(&id)?.dial.take()
    }

    fn take_output(&mut self, id: u32) -> Vec<u8> {
        self.sockets.get_mut(&id).and_then(|socket| socket.output.pop_front()).unwrap_or_default().into()
    }

    fn wants_close(&self, id: u32) -> bool {
        self.sockets[&id].is_closing
    }

    fn on_data(&mut self, id: u32, bytes: &[u8]) {
        match &mut self.sentinel {
            Some(sentinel) if id < FIRST_INCOMING => {
                sentinel.connected(id, &ip(self.at), "");
                sentinel.reply(id, bytes);
            }
            _ => {
                let reply = self.execute(id, &String::from_utf8_lossy(bytes).split('\n').collect::<Vec<_>>());
                self.send(id, reply);
            }
        }
        self.serve();
    }

    fn on_close(&mut self, id: u32) {
        self.sockets.remove(&id);
        if let Some(sentinel) = &mut self.sentinel {
            sentinel.closed(id);
        }
    }
}

struct World {
    net: Network<Process>,
    shared: Rc<RefCell<Shared>>,
}

impl World {
    fn new(seed: u64, sentinels: usize) -> World {
        let latency = |rng: &mut Rng| {
            let limit = if rng.below(50) == 0 { 400 } else { 10 };
            1 + rng.below(limit) as i64
        };
        let options =
            Options { step_ms: Some(10), latency, max_rounds: 1, silent_partitions: true, ..Options::default() };
        let mut shared = Shared { seed, ..Shared::default() };
        shared.servers[1..].iter_mut().for_each(|server| server.master = Some(ip(0)));
        let lines = [
            format!("monitor {NAME} {} 6379 {}", ip(0), sentinels / 2 + 1),
            format!("down-after-milliseconds {NAME} 1000"),
            format!("failover-timeout {NAME} 5000"),
        ];
        let file = lines.map(|line| line.split(' ').map(str::to_owned).collect());
        shared.files = (SERVERS..SERVERS + sentinels).map(|at| (at, file.to_vec())).collect();
        let mut world = World { net: Network::empty(seed, options), shared: Rc::new(RefCell::new(shared)) };
        for at in 0..SERVERS + sentinels {
            world.net.add(&ip(at), if at < SERVERS { 6379 } else { 26379 }, Process::default());
            world.start(at);
        }
        world
    }

    /// Starts a process with its saved state.
    fn start(&mut self, at: usize) {
        let mut shared = self.shared.borrow_mut();
        if let Some(server) = shared.servers.get_mut(at) {
            server.is_down = false;
            server.restarts += 1;
        }
        let sentinel = shared.files.get_mut(&at).map(|file| {
            let mut sentinel = Sentinel::new(self.net.rng.next_u64(), self.net.clock(at));
            sentinel.core.settings.port = 26379;
            sentinel.core.tick_interval = 150;
            for words in file.iter() {
                sentinel.configure(&words.iter().map(String::as_str).collect::<Vec<_>>()).unwrap();
            }
            *file = sentinel.lines();
            sentinel
        });
        self.net.restart(at, Process { at, sentinel, shared: self.shared.clone(), ..Process::default() });
    }

    fn crash_or_start(&mut self, at: usize) {
        if self.net.is_down(at) {
            return self.start(at);
        }
        self.net.crash(at);
        if let Some(server) = self.shared.borrow_mut().servers.get_mut(at) {
            server.is_down = true;
        }
    }

    fn pass(&mut self, millis: i64) {
        self.net.pass(millis);
        let servers = &mut self.shared.borrow_mut().servers;
        if servers.iter().any(|server| server.master.is_none() && !server.is_down) {
            servers.iter_mut().filter(|server| !server.is_down).for_each(|server| server.offset += 1);
        }
    }

    /// Starts or ends one fault.
    fn disturb(&mut self) {
        let net = &mut self.net;
        let (server, sentinel) = (net.rng.below(SERVERS), SERVERS + net.rng.below(net.servers.len() - SERVERS));
        match net.rng.below(8) {
            0 | 1 => self.crash_or_start(server),
            2 => net.stall(server, if net.is_stalled(server) { 0 } else { i64::MAX }),
            3 => self.crash_or_start(sentinel),
            4 => {
                let millis = net.rng.below(20_000) as i64 - 10_000;
                net.shift_clock(sentinel, millis);
            }
            5 if !net.is_partitioned() => net.partition(|_, rng| rng.below(2)),
            _ => net.heal(),
        }
    }

    fn end_faults(&mut self) {
        self.net.heal();
        for at in 0..self.net.servers.len() {
            self.net.stall(at, 0);
            if self.net.is_down(at) {
                self.start(at);
            }
        }
    }

    fn sentinels(&self) -> impl Iterator<Item = &Sentinel> {
        self.net.servers.iter().filter_map(|process| process.sentinel.as_ref())
    }

    /// The master according to each sentinel, and the master that each server replicates.
    fn views(&self) -> (Vec<String>, Vec<Option<String>>) {
        let views = self.sentinels().map(|sentinel| sentinel.masters[0].address().ip.clone()).collect();
        (views, self.shared.borrow().servers.iter().map(|server| server.master.clone()).collect())
    }

    fn is_settled(&self) -> bool {
        let (views, servers) = self.views();
        let master = &views[0];
        let is_right = |(at, upstream): (usize, &Option<String>)| match upstream {
            None => ip(at) == *master,
            Some(host) => host == master,
        };
        views.iter().all(|view| view == master)
            && servers.iter().enumerate().all(is_right)
            && self.sentinels().all(|sentinel| sentinel.masters[0].stage == Stage::None)
    }
}

/// Simulates one seed, and returns the number of failovers.
fn run(seed: u64) -> usize {
    let mut world = World::new(seed, if seed.is_multiple_of(4) { 5 } else { 3 });
    // Sentinels cannot count a majority until they have discovered each other.
    world.pass(8000);
    for _ in 0..15 {
        world.disturb();
        let millis = 200 + world.net.rng.below(6000) as i64;
        world.pass(millis);
    }
    world.end_faults();
    for _ in 0..60 {
        world.pass(5000);
        if world.is_settled() {
            return world.shared.borrow().failovers;
        }
    }
    panic!("seed {seed}: the group never agrees: {:?}", world.views());
}

#[test]
fn each_epoch_has_one_leader_and_sentinels_converge_on_one_master() {
    let failovers: usize = seeds(150).map(run).sum();
    assert!(failovers > 0, "no failover happened");
}
