//! Sentinel: monitors masters and their replicas, agrees with other sentinels that a master is down, and elects a
//! leader that promotes a replica. It speaks the Redis Sentinel protocol, so it can form a group with Redis sentinels.
//!
//! It is a state machine without I/O. The time is an argument, randomness comes from a seed, and its outputs are
//! [`Request`]s:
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
pub use changes::{GLOBAL, Refusal};
pub use master::{Instance, Master, Stage};
pub use node::{Kind, Node, ReconfigState};

use crate::bytes::Rng;
use node::Expected;

/// The Pub/Sub channel on which sentinels discover each other.
pub const HELLO: &str = "__sentinel__:hello";

/// An action for the host to perform. Requests must be performed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Open a link.
    Dial {
        /// The number that identifies the link from now on.
        link: u32,
        /// The hostname or IP address to connect to.
        host: String,
        /// The port to connect to.
        port: u16,
    },
    /// Send a command over a link, which may not be connected yet.
    Send {
        /// The link's number.
        link: u32,
        /// The command.
        words: Vec<String>,
    },
    /// Close a link.
    HangUp(u32),
    /// Log an event, and publish it on the channel `name` unless that is empty.
    Event {
        /// The log level, from 0 (debug) to 3 (warning).
        level: u8,
        /// The event type, such as `+sdown`.
        name: &'static str,
        /// The event's details.
        text: String,
    },
    /// Run a program with these arguments.
    Script(Vec<String>),
    /// Write [`Sentinel::lines`] to the configuration file, before sending anything else.
    Save,
    /// Exit the process, as requested by SENTINEL SIMULATE-FAILURE.
    Crash,
}

/// Log levels of events.
const NOTICE: u8 = 2;
const WARNING: u8 = 3;

/// Periods and timeouts in milliseconds, which SENTINEL DEBUG can change.
#[derive(Clone, Debug)]
pub struct Timing(pub [i64; 13]);

/// The name of each entry of [`Timing`].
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

/// Indices into [`Timing`].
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

/// The maximum random delay in milliseconds that keeps sentinels from starting failovers at the same time.
const MAX_DESYNC_MS: usize = 1000;

/// Global settings, which apply to all masters.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// This sentinel's port.
    pub port: u16,
    /// The password that this sentinel requires from clients. Also used to authenticate with other sentinels if
    /// `password` is empty.
    pub own_password: String,
    /// `sentinel sentinel-user`, for authenticating with other sentinels.
    pub user: String,
    /// `sentinel sentinel-pass`, for authenticating with other sentinels.
    pub password: String,
    /// `sentinel announce-ip` and `announce-port`.
    pub announced: (String, u16),
    /// `sentinel resolve-hostnames`.
    pub resolves: bool,
    /// `sentinel announce-hostnames`.
    pub announces_names: bool,
    /// The inverse of `sentinel deny-scripts-reconfig`.
    pub allows_scripts: bool,
}

/// The state that all masters share: the time, randomness, the current epoch and pending requests.
pub struct Core {
    /// The current Unix time in milliseconds.
    pub now: i64,
    /// This sentinel's run id.
    pub id: String,
    /// The current epoch: the highest one seen.
    pub epoch: u64,
    /// The global settings.
    pub settings: Settings,
    /// Periods and timeouts.
    pub timing: Timing,
    /// When TILT mode was entered. While it lasts, times are unreliable and the sentinel takes no action.
    pub tilted: Option<i64>,
    /// SENTINEL SIMULATE-FAILURE: whether to crash after an election, and after a promotion.
    pub crashes: [bool; 2],
    rng: Rng,
    next_link: u32,
    /// The minimum interval between ticks in milliseconds. A random delay of up to the same length is added.
    tick_interval: i64,
    last_tick: i64,
    next_tick: i64,
    requests: Vec<Request>,
}

impl Core {
    /// Logs a message without publishing an event.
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
        // SENTINEL DEBUG accepts any number. Cap it so that sums and multiples cannot overflow.
        self.timing.0[which].min(i64::MAX / 16)
    }

    /// The time limit of a script and the delay before a failed one is retried, in milliseconds.
    pub fn script_times(&self) -> [i64; 2] {
        [time::SCRIPT, time::SCRIPT_RETRY].map(|which| self.time(which))
    }

    /// A random time within the next second.
    fn jittered_now(&mut self) -> i64 {
        self.now + self.rng.below(MAX_DESYNC_MS) as i64
    }

    /// Adopts an epoch if it is higher than the current one.
    fn adopt_epoch(&mut self, epoch: u64) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.save();
            self.event(WARNING, "+new-epoch", epoch.to_string());
        }
    }
}

impl Settings {
    /// Whether a host is acceptable. Hostnames require `resolve-hostnames`.
    fn accepts_host(&self, host: &str) -> bool {
        address::is_ip(host) || self.resolves && !host.is_empty()
    }
}

/// The complete state of a sentinel.
pub struct Sentinel {
    /// The monitored masters.
    pub masters: Vec<Master>,
    /// The state that all masters share.
    pub core: Core,
}

impl Sentinel {
    /// Creates a sentinel with no masters. Its run id and all randomness are derived from the seed.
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
            tick_interval: 50,
            last_tick: now,
            next_tick: now,
            requests: Vec::new(),
        };
        Sentinel { masters: Vec::new(), core }
    }

    /// Takes the requests that were queued since the last call.
    pub fn requests(&mut self) -> Vec<Request> {
        std::mem::take(&mut self.core.requests)
    }

    /// When [`Sentinel::tick`] is next due.
    pub fn next_tick(&self) -> i64 {
        self.core.next_tick
    }

    /// Runs the periodic work if it is due.
    pub fn tick(&mut self, now: i64) {
        let core = &mut self.core;
        core.now = now;
        if now < core.next_tick && now >= core.last_tick {
            return;
        }
        let passed = now - core.last_tick;
        if passed < 0 || passed > core.time(time::TILT_TRIGGER) {
            // The process was stalled or the clock jumped, so elapsed times cannot be trusted.
            core.tilted = Some(now);
            core.event(WARNING, "+tilt", "#tilt mode entered".into());
        } else if core.tilted.is_some_and(|since| now - since >= core.time(time::TILT)) {
            core.tilted = None;
            core.event(WARNING, "-tilt", "#tilt mode exited".into());
        }
        core.last_tick = now;
        // Randomize the interval, so that sentinels do not request votes at the same time and split them.
        core.next_tick = now + core.tick_interval + core.rng.below(core.tick_interval as usize) as i64;
        self.masters.iter_mut().for_each(|master| master.tick(core));
    }

    /// Looks up a master by name.
    pub fn master(&mut self, name: &str) -> Option<(&mut Master, &mut Core)> {
        let core = &mut self.core;
        self.masters.iter_mut().find(|master| master.name == name).map(|master| (master, core))
    }

    /// The master index and instance that a link belongs to, and whether it is the Pub/Sub link.
    fn find(&mut self, link: u32) -> Option<(usize, Instance, bool)> {
        self.masters.iter().enumerate().find_map(|(at, master)| {
            let mut all = master.all();
            let who = all.find(|&who| [master.node(who).commands, master.node(who).channel].contains(&Some(link)))?;
            Some((at, who, master.node(who).channel == Some(link)))
        })
    }

    /// Records the local and remote IP addresses of a connected link.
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

    /// Handles a link that was closed or failed to connect.
    pub fn closed(&mut self, link: u32) {
        let Some((at, who, is_channel)) = self.find(link) else { return };
        let node = self.masters[at].node_mut(who);
        node.is_disconnected = true;
        match is_channel {
            true => node.channel = None,
            false => (node.commands, node.expected) = (None, Default::default()),
        }
    }

    /// Processes one complete reply or Pub/Sub message from a link.
    pub fn reply(&mut self, link: u32, reply: &[u8]) {
        let Some((at, who, is_channel)) = self.find(link) else { return };
        let now = self.core.now;
        let parts = parts(reply);
        let first = parts.first().map_or("", String::as_str);
        let master = &mut self.masters[at];
        let node = master.node_mut(who);
        if is_channel {
            node.channel_heard = now;
            if node.handshake_replies > 0 {
                node.handshake_replies -= 1;
            } else if first.starts_with('-') {
                // SUBSCRIBE was refused, usually because of a wrong password, so no hello would ever arrive.
                (node.channel, node.is_disconnected) = (None, true);
                self.core.requests.push(Request::HangUp(link));
            } else if let [kind, _, text] = &parts[..]
                && kind == "message"
            {
                let text = text.clone();
                self.hear(&text);
            }
            return;
        }
        match node.expected.pop_front() {
            Some(Expected::Pong) => master.handle_pong(&mut self.core, who, first),
            Some(Expected::Info) if !first.starts_with('-') => master.handle_info(&mut self.core, who, first),
            Some(Expected::Receivers) if !first.starts_with('-') => node.last_hello = now,
            Some(Expected::Vote) => master.handle_vote(&mut self.core, who, &parts),
            _ => {}
        }
    }
}

/// Flattens a reply into a list of strings. Errors are prefixed with `-`.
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
