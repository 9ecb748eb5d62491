//! Engines on a network in memory that damages what it is told to. Engine `n` listens at 10.0.0.`n`:6379.

use cachelet::catalog;
use cachelet::engine::{Engine, SessionId, Setup};

const START: i64 = 1_700_000_000_000_000;
const PORT: u16 = 6379;
const BUS: u16 = PORT + 10_000;

/// One end of a connection: the engine, and its session there.
type End = (usize, SessionId);

/// What happens to a message.
pub struct Damage {
    /// So many messages before it arrive whole.
    pub spared: usize,
    /// Where in it, counted round.
    pub at: usize,
    /// What stands there instead.
    pub bytes: Vec<u8>,
}

/// The engines, and the connections between them.
#[derive(Default)]
pub struct Network {
    pub engines: Vec<Engine>,
    pub damage: Vec<Damage>,
    /// The engine that stands still.
    pub paused: Option<usize>,
    /// Each connection, once from either end.
    wires: Vec<(End, End)>,
    passed_ms: i64,
}

impl Network {
    /// Starts the next engine. Its session 0 is taken.
    pub fn start(&mut self, is_sentinel: bool, config: &[(&str, &str)]) {
        let setup = Setup { seed: self.engines.len() as u64 + 1, now_us: START, ..Setup::default() };
        let mut engine = Engine::new(catalog::table_of(is_sentinel), setup);
        engine.set_host_parameter("port", PORT.to_string().as_bytes());
        for (name, value) in config {
            engine.configure(name, &[value.as_bytes()]).expect("a parameter");
        }
        engine.open(true);
        engine.join_cluster().expect("no file to read");
        self.engines.push(engine);
    }

    /// Lets time pass in one step, and has what is sent arrive.
    pub fn pass(&mut self, ms: i64) {
        self.passed_ms += ms;
        let running: Vec<usize> = (0..self.engines.len()).filter(|&at| self.paused != Some(at)).collect();
        for &at in &running {
            self.engines[at].set_clock(START + self.passed_ms * 1000);
            self.engines[at].tick();
        }
        // Servers in a circle may talk without end.
        for &at in running.iter().cycle().take(8 * running.len()) {
            let listed: Vec<SessionId> = std::iter::from_fn(|| self.engines[at].next_listed()).collect();
            listed.into_iter().for_each(|id| self.serve((at, id)));
        }
    }

    /// Breaks a connection, counted round.
    pub fn cut(&mut self, which: usize) {
        if !self.wires.is_empty() {
            self.close(self.wires[which % self.wires.len()].0);
        }
    }

    fn other(&self, end: End) -> Option<End> {
        self.wires.iter().find(|wire| wire.0 == end).map(|wire| wire.1)
    }

    fn close(&mut self, end: End) {
        let other = self.other(end);
        self.wires.retain(|wire| wire.0 != end && wire.1 != end);
        other.into_iter().chain([end]).for_each(|(at, id)| self.engines[at].close(id));
    }

    fn dial(&mut self, from: End, host: &str, port: u16) {
        let found = (0..self.engines.len()).find(|at| host == format!("10.0.0.{at}") && [PORT, BUS].contains(&port));
        let Some(at) = found else { return self.close(from) };
        let to = (at, self.engines[at].open(false));
        let (caller, called) = (format!("10.0.0.{}:50000", from.0), format!("{host}:{port}"));
        for ((at, id), own, other) in [(from, &caller, &called), (to, &called, &caller)] {
            let session = self.engines[at].session_mut(id).expect("an open session");
            (session.address, session.local_address) = (other.as_str().into(), own.as_str().into());
        }
        if port == BUS {
            self.engines[at].accept_node(to.1);
        }
        self.wires.extend([(from, to), (to, from)]);
    }

    fn serve(&mut self, (at, id): End) {
        if let Some((host, port)) = self.engines[at].next_dial(id) {
            self.dial((at, id), &host, port);
        }
        let Some((to, session)) = self.other((at, id)) else { return };
        while !self.engines[at].output(id).is_empty() {
            let mut message = self.engines[at].output(id).to_vec();
            self.engines[at].sent(id, message.len());
            self.damage.retain_mut(|damage| damage.waits_after(&mut message));
            self.engines[to].receive(session, &message);
        }
        if self.engines[at].is_to_close(id) {
            self.close((at, id));
        }
    }
}

impl Damage {
    /// Damages the message if it is the one; else goes on waiting.
    fn waits_after(&mut self, message: &mut Vec<u8>) -> bool {
        if self.spared > 0 {
            self.spared -= 1;
            return true;
        }
        let at = self.at % (message.len() + 1);
        message.splice(at..message.len().min(at + self.bytes.len()), self.bytes.drain(..));
        false
    }
}
