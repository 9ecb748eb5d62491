//! Support for tests with several servers: the simulated [`Network`], and clients for the engines on it.

mod network;
mod tests;
mod workload;

pub(crate) use network::{LOOPBACK, Network, Options, Server};
pub(in crate::engine) use workload::{Workload, call};

use super::{ask, engine, text};
use crate::bytes::Rng;
use crate::engine::{Engine, SessionId};

/// The test's own client, which is the first session of every engine.
pub(in crate::engine) const CLIENT: SessionId = 0;

/// The seeds to simulate: `count` of them, unless the environment selects others.
pub(crate) fn seeds(count: u64) -> std::ops::Range<u64> {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let first = number("CACHELET_SEED").unwrap_or(1);
    first..first + number("CACHELET_SEEDS").unwrap_or(count)
}

/// Opens [`CLIENT`] on a new engine.
pub(in crate::engine) fn with_client(mut engine: Engine) -> Engine {
    assert_eq!(engine.open(false), CLIENT);
    engine
}

/// A network of engines.
pub(in crate::engine) type Net = Network<Engine>;

impl Net {
    /// Standalone servers without latency. Each one's port is its index.
    pub fn new(count: usize, seed: u64) -> Self {
        Net::with_options(count, seed, Options::default())
    }

    fn with_options(count: usize, seed: u64, options: Options) -> Self {
        let mut net = Net::empty(seed, options);
        for at in 0..count {
            let mut server = engine();
            server.begin(seed * 100 + at as u64, net.now() * 1000);
            server.configure("enable-debug-command", &[b"yes"]).unwrap();
            server.config.set_host_parameter("port", at.to_string().as_bytes());
            net.add(LOOPBACK, at as u16, with_client(server));
        }
        net
    }

    pub fn at(&mut self, at: usize) -> &mut Engine {
        &mut self.servers[at]
    }

    /// Runs a command and returns the immediate reply. Nothing is delivered between servers.
    pub fn tell(&mut self, at: usize, line: &str) -> String {
        ask(self.at(at), CLIENT, line)
    }

    /// Like [`Net::tell`], then lets the servers exchange packets.
    pub fn ask(&mut self, at: usize, line: &str) -> String {
        let reply = self.tell(at, line);
        self.settle();
        reply
    }

    /// The replies that arrived since the last command.
    pub fn heard(&mut self, at: usize) -> String {
        text(self.at(at), CLIENT)
    }

    /// Advances one server's clock and runs its timers.
    pub fn wait(&mut self, at: usize, millis: i64) {
        self.shift_clock(at, millis);
        self.at(at).tick();
    }

    /// Advances the clock, and delivers the bytes in transit on a random subset of the connections.
    pub fn pass_with_delays(&mut self, rng: &mut Rng, millis: i64) {
        self.advance(millis);
        for end in (0..2 * self.connection_count()).filter(|_| rng.below(3) > 0) {
            self.deliver(end / 2, end % 2, usize::MAX);
        }
    }

    /// A server's replication offset.
    pub fn offset(&self, at: usize) -> u64 {
        self.servers[at].replication.written()
    }

    pub fn digest(&mut self, at: usize) -> String {
        let server = self.at(at);
        let session = server.open(false);
        let digest = ask(server, session, "DEBUG DIGEST");
        server.close(session);
        digest
    }
}
