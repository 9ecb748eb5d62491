//! Sentinel: watches masters and their replicas, agrees with other sentinels on who is down, and has one of them put a replica in the
//! place of a master that is. The protocol is Redis Sentinel's, so that both kinds stand in one group.
//!
//! It is a state machine without I/O. Time is handed in, chance follows from a seed, and what it wants done comes back as [`Request`]s:
//!
//! ```text
//! tick(now) ─────────────┐                       ┌──> Dial, Send, HangUp: links to servers and other sentinels
//! reply(link, bytes) ────┼──> masters, epochs ───┼──> Event: published and logged
//! vote(...), commands ───┘                       └──> Save, Script
//! ```
//!
//! A tick costs O(instances).

mod address;
mod changes;
mod election;
mod failover;
mod file;
mod hello;
mod information;
mod master;
mod node;
mod watch;

pub use address::Address;
pub use changes::{Refusal, GLOBAL};
pub use master::{Master, Stage, Who};
pub use node::{Kind, Node, Turn};

use crate::bytes::Rng;
use node::Expected;

/// The channel on which sentinels find each other.
pub const HELLO: &str = "__sentinel__:hello";

/// What the host of a sentinel is to do. In order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Connect a link, by whose number it is called from then on.
    Dial {
        /// Its number.
        link: u32,
        /// Where to.
        host: String,
        /// Its port.
        port: u16,
    },
    /// Send a command through a link, which may not be connected yet.
    Send {
        /// The link's number.
        link: u32,
        /// The command.
        words: Vec<String>,
    },
    /// End a link.
    HangUp(u32),
    /// Tell what happened: in the log, and on the channel of this name unless that is empty.
    Event {
        /// How important it is, from 0 to 3.
        level: u8,
        /// What kind of event.
        name: &'static str,
        /// To what.
        text: String,
    },
    /// Run a program with these arguments.
    Script(Vec<String>),
    /// Write [`Sentinel::lines`] to the configuration file, before anything else is told to anybody.
    Save,
    /// End the process: a test asked for that.
    Crash,
}

/// Levels of events.
const NOTICE: u8 = 2;
const WARNING: u8 = 3;

/// Times in milliseconds. SENTINEL DEBUG changes them.
#[derive(Clone, Debug)]
pub struct Timing(pub [i64; 13]);

/// What each of [`Timing`] is called.
pub const TIMES: [&str; 13] = [
    "info-period",
    "ping-period",
    "ask-period",
    "publish-period",
    "default-down-after",
    "default-failover-timeout",
    "tilt-trigger",
    "tilt-period",
    "slave-reconf-timeout",
    "min-link-reconnect-period",
    "election-timeout",
    "script-max-runtime",
    "script-retry-delay",
];

/// Places in [`Timing`].
mod time {
    pub const INFO: usize = 0;
    pub const PING: usize = 1;
    pub const ASK: usize = 2;
    pub const PUBLISH: usize = 3;
    pub const DOWN_AFTER: usize = 4;
    pub const FAILOVER: usize = 5;
    pub const TILT_TRIGGER: usize = 6;
    pub const TILT: usize = 7;
    pub const RECONFIGURATION: usize = 8;
    pub const RECONNECT: usize = 9;
    pub const ELECTION: usize = 10;
    pub const SCRIPT: usize = 11;
    pub const SCRIPT_RETRY: usize = 12;
}

/// Most milliseconds by which sentinels that see the same thing start apart.
const APART: usize = 1000;

/// What concerns all masters.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Its own port.
    pub port: u16,
    /// The password that its own clients need, which others of its group are given where they have no other.
    pub own_password: String,
    /// `sentinel sentinel-user` and `sentinel-pass`: what other sentinels are given.
    pub user: String,
    /// The password.
    pub password: String,
    /// `sentinel announce-ip` and `announce-port`.
    pub announced: (String, u16),
    /// `sentinel resolve-hostnames`.
    pub resolves: bool,
    /// `sentinel announce-hostnames`.
    pub announces_names: bool,
    /// `sentinel deny-scripts-reconfig`.
    pub allows_scripts: bool,
}

/// What all masters share: time, chance, epochs, and what is to be done.
pub struct Core {
    /// The instant, in milliseconds since 1970.
    pub now: i64,
    /// Who this is.
    pub id: String,
    /// The highest epoch that is known.
    pub epoch: u64,
    /// What concerns all masters.
    pub settings: Settings,
    /// Periods.
    pub timing: Timing,
    /// Since when time cannot be relied on.
    pub tilted: Option<i64>,
    /// Ends the process after an election, and after a promotion, for tests.
    pub crashes: [bool; 2],
    rng: Rng,
    next_link: u32,
    /// Least milliseconds between two ticks; as many more at most.
    rhythm: i64,
    last_tick: i64,
    next_tick: i64,
    requests: Vec<Request>,
}

impl Core {
    /// Notes something in the log alone.
    fn note(&mut self, text: String) {
        self.event(NOTICE, "", text);
    }

    fn event(&mut self, level: u8, name: &'static str, text: String) {
        self.requests.push(Request::Event { level, name, text });
    }

    fn save(&mut self) {
        if self.requests.last() != Some(&Request::Save) {
            self.requests.push(Request::Save);
        }
    }

    fn dial(&mut self, address: &Address) -> u32 {
        self.next_link += 1;
        let (link, host, port) = (self.next_link, address.host.clone(), address.port);
        self.requests.push(Request::Dial { link, host, port });
        link
    }

    fn time(&self, which: usize) -> i64 {
        // SENTINEL DEBUG takes any number; sums and multiples of these must fit.
        self.timing.0[which].min(i64::MAX / 16)
    }

    /// Milliseconds that a script may take, and until one that failed is tried again.
    pub fn script_times(&self) -> [i64; 2] {
        [time::SCRIPT, time::SCRIPT_RETRY].map(|which| self.time(which))
    }

    /// An instant in the next second, by chance.
    fn soon(&mut self) -> i64 {
        self.now + self.rng.below(APART) as i64
    }

    /// Takes over an epoch that is higher than the own.
    fn see_epoch(&mut self, epoch: u64) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.save();
            self.event(WARNING, "+new-epoch", epoch.to_string());
        }
    }
}

impl Settings {
    /// Whether an instance may be at this host: a name only where names are looked up.
    fn takes(&self, host: &str) -> bool {
        address::is_ip(host) || self.resolves && !host.is_empty()
    }
}

/// A sentinel with all that it watches.
pub struct Sentinel {
    /// What it watches.
    pub masters: Vec<Master>,
    /// What all of them share.
    pub core: Core,
}

impl Sentinel {
    /// One that watches nothing yet. Its name and all of its chance follow from the seed.
    pub fn new(seed: u64, now: i64) -> Self {
        let mut rng = Rng::new(seed);
        let id = (0..40).map(|_| b"0123456789abcdef"[rng.below(16)] as char).collect();
        let core = Core {
            now,
            id,
            epoch: 0,
            settings: Settings::default(),
            timing: Timing([
                10_000, 1000, 1000, 2000, 30_000, 180_000, 2000, 30_000, 10_000, 15_000, 10_000, 60_000, 30_000,
            ]),
            tilted: None,
            crashes: [false; 2],
            rng,
            next_link: 0,
            rhythm: 50,
            last_tick: now,
            next_tick: now,
            requests: Vec::new(),
        };
        Sentinel { masters: Vec::new(), core }
    }

    /// What is to be done since it was last asked.
    pub fn requests(&mut self) -> Vec<Request> {
        std::mem::take(&mut self.core.requests)
    }

    /// When [`Sentinel::tick`] is wanted.
    pub fn next_tick(&self) -> i64 {
        self.core.next_tick
    }

    /// Does what time asks for.
    pub fn tick(&mut self, now: i64) {
        let core = &mut self.core;
        core.now = now;
        if now < core.next_tick && now >= core.last_tick {
            return;
        }
        let passed = now - core.last_tick;
        if passed < 0 || passed > core.time(time::TILT_TRIGGER) {
            // The process stood still, or the clock was set: nothing that follows from times is true.
            core.tilted = Some(now);
            core.event(WARNING, "+tilt", "#tilt mode entered".into());
        } else if core.tilted.is_some_and(|since| now - since >= core.time(time::TILT)) {
            core.tilted = None;
            core.event(WARNING, "-tilt", "#tilt mode exited".into());
        }
        core.last_tick = now;
        // Not in step with the others, so that they do not all ask for the same vote at once.
        core.next_tick = now + core.rhythm + core.rng.below(core.rhythm as usize) as i64;
        self.masters.iter_mut().for_each(|master| master.tick(core));
    }

    /// The master of this name.
    pub fn master(&mut self, name: &str) -> Option<(&mut Master, &mut Core)> {
        let core = &mut self.core;
        self.masters.iter_mut().find(|master| master.name == name).map(|master| (master, core))
    }

    /// Whose link this is, and whether it is the one for channels.
    fn find(&mut self, link: u32) -> Option<(usize, Who, bool)> {
        self.masters.iter().enumerate().find_map(|(at, master)| {
            let mut all = master.all();
            let who = all.find(|&who| [master.node(who).commands, master.node(who).channel].contains(&Some(link)))?;
            Some((at, who, master.node(who).channel == Some(link)))
        })
    }

    /// Says what addresses a link has: the own one, and the other side's.
    pub fn connected(&mut self, link: u32, own: &str, other: &str) {
        let Some((at, who, _)) = self.find(link) else { return };
        let node = self.masters[at].node_mut(who);
        if !own.is_empty() {
            node.own_ip = own.into();
        }
        if !other.is_empty() && !address::is_ip(&node.address.host) {
            node.address.ip = other.into();
        }
    }

    /// A link ended, or could not be connected.
    pub fn closed(&mut self, link: u32) {
        let Some((at, who, is_channel)) = self.find(link) else { return };
        let node = self.masters[at].node_mut(who);
        node.is_disconnected = true;
        match is_channel {
            true => node.channel = None,
            false => (node.commands, node.expected) = (None, Default::default()),
        }
    }

    /// Takes a whole reply that came through a link, or a message on its channel.
    pub fn reply(&mut self, link: u32, reply: &[u8]) {
        let Some((at, who, is_channel)) = self.find(link) else { return };
        let now = self.core.now;
        let parts = parts(reply);
        let first = parts.first().map_or("", String::as_str);
        let master = &mut self.masters[at];
        let node = master.node_mut(who);
        if is_channel {
            node.channel_heard = now;
            if node.channel_greetings > 0 {
                node.channel_greetings -= 1;
            } else if first.starts_with('-') {
                // SUBSCRIBE was refused, usually because of a wrong password, so no hello would ever arrive.
                (node.channel, node.is_disconnected) = (None, true);
                self.core.requests.push(Request::HangUp(link));
            } else if let [kind, _, text] = &parts[..] {
                if kind == "message" {
                    let text = text.clone();
                    self.hear(&text);
                }
            }
            return;
        }
        match node.expected.pop_front() {
            Some(Expected::Pong) => master.take_pong(&mut self.core, who, first),
            Some(Expected::Info) if !first.starts_with('-') => master.take_info(&mut self.core, who, first),
            Some(Expected::Receivers) if !first.starts_with('-') => node.told = now,
            Some(Expected::Vote) => master.take_vote(&mut self.core, who, &parts),
            _ => {}
        }
    }
}

/// What a reply holds, one behind the other; errors begin with `-`.
fn parts(mut reply: &[u8]) -> Vec<String> {
    use crate::resp::Piece;
    let mut parts = Vec::new();
    while let Ok(Some((piece, length))) = crate::resp::piece(reply) {
        reply = &reply[length..];
        let text = |text: &[u8]| String::from_utf8_lossy(text).into_owned();
        match piece {
            Piece::Simple(bytes) | Piece::Bulk(bytes) | Piece::Verbatim(_, bytes) => parts.push(text(bytes)),
            Piece::Error(bytes) => parts.push(format!("-{}", text(bytes))),
            Piece::Int(number) => parts.push(number.to_string()),
            _ => {}
        }
    }
    parts
}

#[cfg(test)]
mod simulation_tests;
#[cfg(test)]
mod tests;
