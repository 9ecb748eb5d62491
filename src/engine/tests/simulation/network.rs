//! A deterministic network in memory, with a manual clock, latency, partitions, stalls, crashes and corruption.
//!
//! `tests/fuzz` includes this file too, so it uses only public methods of [`Engine`] and imports only from its parent.

use super::{Engine, Rng, SessionId};
use std::collections::VecDeque;
use std::net::IpAddr;

/// The address that all host names resolve to.
pub const LOOPBACK: &str = "127.0.0.1";

/// A server listens for the cluster bus this far above its client port.
const BUS_PORT_OFFSET: u16 = 10_000;

/// A process on the network: an engine or a mock. The methods correspond to those that a host calls on an [`Engine`].
pub trait Server {
    fn set_time(&mut self, now_ms: i64);
    fn run_timers(&mut self);
    /// Opens a session for an incoming connection.
    fn accept(&mut self, is_bus: bool) -> SessionId;
    fn set_addresses(&mut self, _session: SessionId, _local: &str, _remote: &str) {}
    /// The next session that wants to connect, send or close.
    fn next_ready(&mut self) -> Option<SessionId>;
    fn take_dial(&mut self, session: SessionId) -> Option<(String, u16)>;
    /// Takes one packet, which is empty if there is nothing to send.
    fn take_output(&mut self, session: SessionId) -> Vec<u8>;
    fn wants_close(&self, session: SessionId) -> bool;
    fn on_data(&mut self, session: SessionId, bytes: &[u8]);
    fn on_close(&mut self, session: SessionId);
}

impl Server for Engine {
    fn set_time(&mut self, now_ms: i64) {
        self.set_clock(now_ms * 1000);
    }

    fn run_timers(&mut self) {
        self.tick();
    }

    fn accept(&mut self, is_bus: bool) -> SessionId {
        let session = self.open(false);
        if is_bus {
            self.accept_node(session);
        }
        session
    }

    fn set_addresses(&mut self, session: SessionId, local: &str, remote: &str) {
        let session = self.sessions.get_mut(session).expect("an open session");
        (session.local_address, session.address) = (local.into(), remote.into());
    }

    fn next_ready(&mut self) -> Option<SessionId> {
        self.next_listed()
    }

    fn take_dial(&mut self, session: SessionId) -> Option<(String, u16)> {
        self.sessions.take_address(session)
    }

    fn take_output(&mut self, session: SessionId) -> Vec<u8> {
        let bytes = self.sessions.output(session).to_vec();
        self.sent(session, bytes.len());
        bytes
    }

    fn wants_close(&self, session: SessionId) -> bool {
        self.sessions.is_to_close(session)
    }

    fn on_data(&mut self, session: SessionId, bytes: &[u8]) {
        self.receive(session, bytes);
    }

    fn on_close(&mut self, session: SessionId) {
        self.close(session);
    }
}

/// How a network behaves. By default, packets arrive at once and servers exchange them until all are idle.
pub struct Options {
    /// The initial time, in milliseconds since 1970.
    pub start_ms: i64,
    /// [`Network::pass`] advances in whole steps of this length. Without it, each call is one step.
    pub step_ms: Option<i64>,
    /// Chooses the delay of a packet, in milliseconds. Packets on one connection stay in order.
    pub latency: fn(&mut Rng) -> i64,
    /// How often one step delivers on each connection.
    pub max_rounds: usize,
    /// Whether a partition silently loses packets, rather than resetting connections.
    pub silent_partitions: bool,
    /// Whether a server's last packets still arrive when it closes a connection.
    pub flush_on_close: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            start_ms: 1_000_000,
            step_ms: None,
            latency: |_| 0,
            max_rounds: usize::MAX,
            silent_partitions: false,
            flush_on_close: false,
        }
    }
}

/// Overwrites part of a future packet.
pub struct Corruption {
    /// How many packets pass intact first.
    pub skip: usize,
    /// The position in the packet. It wraps around.
    pub offset: usize,
    pub bytes: Vec<u8>,
}

impl Corruption {
    /// Corrupts the packet and returns true, unless the packet is to be skipped.
    fn apply(&mut self, packet: &mut Vec<u8>) -> bool {
        if self.skip > 0 {
            self.skip -= 1;
            return false;
        }
        let at = self.offset % (packet.len() + 1);
        packet.splice(at..packet.len().min(at + self.bytes.len()), self.bytes.drain(..));
        true
    }
}

/// One end of a connection: the index of a server, and the session on it.
type End = (usize, SessionId);

struct Connection {
    /// The end that connected, then the end that accepted.
    ends: [End; 2],
    /// The packets on their way to each end, with their arrival times.
    transit: [VecDeque<(i64, Vec<u8>)>; 2],
    /// A partition lost a packet, so nothing after it can arrive.
    is_dead: bool,
}

/// The address and condition of the machine that a server runs on.
#[derive(Default)]
struct Machine {
    ip: String,
    port: u16,
    clock_offset: i64,
    stalled_until: i64,
    side: usize,
    is_down: bool,
}

/// Servers and the connections between them, both addressed by index.
pub struct Network<S = Engine> {
    pub servers: Vec<S>,
    /// Chooses latencies. Tests can draw their faults from it too.
    pub rng: Rng,
    pub corruptions: Vec<Corruption>,
    options: Options,
    now: i64,
    machines: Vec<Machine>,
    connections: Vec<Connection>,
}

impl<S: Server> Network<S> {
    pub fn empty(seed: u64, options: Options) -> Self {
        let (servers, corruptions, machines, connections) = Default::default();
        Network { servers, rng: Rng::new(seed), corruptions, now: options.start_ms, options, machines, connections }
    }

    /// Adds a server that listens at this address.
    pub fn add(&mut self, ip: &str, port: u16, mut server: S) {
        server.set_time(self.now);
        self.servers.push(server);
        self.machines.push(Machine { ip: ip.into(), port, ..Machine::default() });
    }

    /// The true time, in milliseconds since 1970.
    pub fn now(&self) -> i64 {
        self.now
    }

    /// The time on a server's clock.
    pub fn clock(&self, at: usize) -> i64 {
        self.now + self.machines[at].clock_offset
    }

    /// Moves one server's clock, without running its timers.
    pub fn shift_clock(&mut self, at: usize, millis: i64) {
        self.machines[at].clock_offset += millis;
        let now = self.clock(at);
        self.servers[at].set_time(now);
    }

    /// Stops a server for a while, like SIGSTOP. Packets wait for it. A duration of 0 resumes it.
    pub fn stall(&mut self, at: usize, millis: i64) {
        self.machines[at].stalled_until = self.now.saturating_add(millis);
    }

    /// Whether a server is neither down nor stalled.
    pub fn is_running(&self, at: usize) -> bool {
        !self.is_down(at) && !self.is_stalled(at)
    }

    pub fn is_stalled(&self, at: usize) -> bool {
        self.machines[at].stalled_until > self.now
    }

    pub fn is_down(&self, at: usize) -> bool {
        self.machines[at].is_down
    }

    /// Kills a server. It loses its connections and refuses new ones until [`Network::restart`].
    pub fn crash(&mut self, at: usize) {
        self.machines[at].is_down = true;
        while let Some((index, side)) = self.find(|end| end.0 == at) {
            self.close(index, side);
        }
    }

    /// Replaces a server that is down or has no connections.
    pub fn restart(&mut self, at: usize, mut server: S) {
        server.set_time(self.clock(at));
        self.servers[at] = server;
        self.machines[at].is_down = false;
    }

    /// Assigns each server to a side. Only servers on the same side can reach each other.
    pub fn partition(&mut self, mut side: impl FnMut(usize, &mut Rng) -> usize) {
        for (at, machine) in self.machines.iter_mut().enumerate() {
            machine.side = side(at, &mut self.rng);
        }
    }

    pub fn heal(&mut self) {
        self.partition(|_, _| 0);
    }

    pub fn is_partitioned(&self) -> bool {
        (0..self.machines.len()).any(|at| !self.reaches(0, at))
    }

    pub fn connection_count(&self) -> usize {
        self.connections.len()
    }

    /// Joins two open sessions.
    pub fn connect(&mut self, from: End, to: End) {
        self.connections.push(Connection { ends: [from, to], transit: Default::default(), is_dead: false });
    }

    /// Resets a connection at both ends. The last connection takes its index.
    pub fn cut(&mut self, index: usize) {
        for (at, session) in self.connections.swap_remove(index).ends {
            self.servers[at].on_close(session);
        }
    }

    /// Advances the clock, runs timers and delivers the packets that are due.
    pub fn pass(&mut self, millis: i64) {
        let (steps, step_ms) = self.options.step_ms.map_or((1, millis), |step_ms| (millis / step_ms, step_ms));
        for _ in 0..steps {
            self.advance(step_ms);
            self.exchange();
        }
    }

    /// Advances the clock and runs timers, but delivers nothing.
    pub fn advance(&mut self, millis: i64) {
        self.now += millis;
        for (server, machine) in self.servers.iter_mut().zip(&self.machines) {
            server.set_time(self.now + machine.clock_offset);
        }
        for at in 0..self.servers.len() {
            if self.is_running(at) {
                self.servers[at].run_timers();
                self.collect_from(at);
            }
        }
    }

    /// Delivers the packets that are due, and the replies to them, without advancing the clock.
    pub fn settle(&mut self) {
        self.collect();
        self.exchange();
    }

    /// Puts the output of all running servers in transit, and opens and closes the connections that they ask for.
    pub fn collect(&mut self) {
        for at in 0..self.servers.len() {
            if self.is_running(at) {
                self.collect_from(at);
            }
        }
    }

    /// Delivers up to `limit` bytes to one side of a connection in one read, whether or not they are due.
    pub fn deliver(&mut self, index: usize, side: usize, limit: usize) {
        let Some(connection) = self.connections.get_mut(index) else { return };
        let (transit, mut bytes) = (&mut connection.transit[side], Vec::new());
        while let Some((_, packet)) = transit.front_mut().filter(|_| bytes.len() < limit) {
            bytes.extend(packet.drain(..packet.len().min(limit - bytes.len())));
            if packet.is_empty() {
                transit.pop_front();
            }
        }
        if !bytes.is_empty() {
            let (at, session) = connection.ends[side];
            self.servers[at].on_data(session, &bytes);
            self.collect();
        }
    }

    /// Does [`Network::collect`] for one server.
    pub fn collect_from(&mut self, at: usize) {
        while let Some(session) = self.servers[at].next_ready() {
            if let Some((host, port)) = self.servers[at].take_dial(session) {
                self.dial((at, session), &host, port);
            }
            // Sessions without a connection are the test's clients, which read their own replies.
            let Some((index, side)) = self.find(|end| end == (at, session)) else { continue };
            let packet = self.servers[at].take_output(session);
            if !packet.is_empty() {
                self.send(index, 1 - side, packet);
            }
            if self.servers[at].wants_close(session) {
                self.close(index, side);
            }
        }
    }

    fn reaches(&self, one: usize, other: usize) -> bool {
        self.machines[one].side == self.machines[other].side
    }

    fn crosses_partition(&self, index: usize) -> bool {
        let [(one, _), (other, _)] = self.connections[index].ends;
        !self.reaches(one, other)
    }

    /// Whether a connection loses whatever is sent on it now.
    fn drops_packets(&self, index: usize) -> bool {
        self.connections[index].is_dead || (self.options.silent_partitions && self.crosses_partition(index))
    }

    /// The index and side of the first matching end.
    fn find(&self, matches: impl Fn(End) -> bool) -> Option<(usize, usize)> {
        let side = |connection: &Connection| connection.ends.iter().position(|&end| matches(end));
        self.connections.iter().enumerate().find_map(|(index, connection)| Some((index, side(connection)?)))
    }

    fn dial(&mut self, from: End, host: &str, port: u16) {
        let ip = if host.parse::<IpAddr>().is_ok() { host } else { LOOPBACK };
        let listens =
            |machine: &Machine| machine.ip == ip && [0, BUS_PORT_OFFSET].contains(&port.wrapping_sub(machine.port));
        let Some(at) = self.machines.iter().position(listens) else { return self.servers[from.0].on_close(from.1) };
        let (is_reachable, is_silent) = (self.reaches(from.0, at), self.options.silent_partitions);
        if self.is_down(at) || !(is_reachable || is_silent) {
            // A silent partition loses the refusal too.
            if is_reachable || !is_silent {
                self.servers[from.0].on_close(from.1);
            }
            return;
        }
        let session = self.servers[at].accept(port != self.machines[at].port);
        let (client, server) = (format!("{}:50000", self.machines[from.0].ip), format!("{ip}:{port}"));
        self.servers[from.0].set_addresses(from.1, &client, &server);
        self.servers[at].set_addresses(session, &server, &client);
        self.connect(from, (at, session));
    }

    fn send(&mut self, index: usize, side: usize, mut packet: Vec<u8>) {
        if self.drops_packets(index) {
            self.connections[index].is_dead = true;
            return;
        }
        self.corruptions.retain_mut(|corruption| !corruption.apply(&mut packet));
        let transit = &mut self.connections[index].transit[side];
        let arrival = self.now + (self.options.latency)(&mut self.rng);
        transit.push_back((transit.back().map_or(arrival, |(previous, _)| arrival.max(*previous)), packet));
    }

    /// Closes one side of a connection. The other side notices only if packets still reach it.
    fn close(&mut self, index: usize, side: usize) {
        if self.drops_packets(index) {
            let (at, session) = self.connections.swap_remove(index).ends[side];
            return self.servers[at].on_close(session);
        }
        if self.options.flush_on_close {
            self.receive_until(index, 1 - side, i64::MAX);
        }
        self.cut(index);
    }

    /// Delivers the packets that arrive by `time`, one read each. Returns whether there were any.
    fn receive_until(&mut self, index: usize, side: usize, time: i64) -> bool {
        let connection = &mut self.connections[index];
        let ((at, session), transit) = (connection.ends[side], &mut connection.transit[side]);
        let due = transit.partition_point(|(arrival, _)| *arrival <= time);
        for (_, packet) in transit.drain(..due) {
            self.servers[at].on_data(session, &packet);
        }
        due > 0
    }

    fn exchange(&mut self) {
        self.deliver_due();
        for _ in 1..self.options.max_rounds {
            self.collect();
            if !self.deliver_due() {
                break;
            }
        }
    }

    /// Visits each connection once. Returns whether any packet arrived.
    fn deliver_due(&mut self) -> bool {
        let (mut index, mut delivered) = (0, false);
        while index < self.connections.len() {
            if !self.options.silent_partitions && self.crosses_partition(index) {
                self.cut(index);
                continue;
            }
            for side in 0..2 {
                // Delivering to the first side may have closed the connection.
                let Some(connection) = self.connections.get(index) else { break };
                let at = connection.ends[side].0;
                if !connection.transit[side].is_empty()
                    && self.is_running(at)
                    && self.receive_until(index, side, self.now)
                {
                    self.collect_from(at);
                    delivered = true;
                }
            }
            index += 1;
        }
        delivered
    }
}
