//! Sentinel mode, in which the server monitors masters and fails them over instead of storing data. This file connects
//! the state machine in [`crate::sentinel`], which does no I/O, to the engine.
//!
//! Clients are ordinary sessions. Monitored servers and other Sentinels are reached through links (outgoing
//! connections).

mod commands;
mod shown;

pub use commands::TABLE;

use super::{ClusterNode, Config, Engine, Host, HostError, Replication, SessionId, Table};
use crate::bytes::constant::{compare, find};
use crate::engine::clients::session::Purpose;
use crate::resp::{Reply, ReplyScanner};
use crate::sentinel::{Request, Sentinel};

/// Whether this build supports Sentinel mode. If not, checking this constant lets the compiler remove the code.
const IS_SUPPORTED: bool = cfg!(feature = "sentinel");

/// A link is closed if an incomplete reply exceeds this many bytes.
const MAX_REPLY_BYTES: usize = 1 << 20;

/// The ordinary commands that are also available in Sentinel mode.
const SHARED: [&str; 11] = [
    "acl",
    "auth",
    "client",
    "command",
    "hello",
    "ping",
    "psubscribe",
    "punsubscribe",
    "shutdown",
    "subscribe",
    "unsubscribe",
];

/// The Sentinel state machine of an engine that runs in Sentinel mode, and nothing otherwise.
pub(super) struct SentinelMode {
    watch: Option<Box<Watch>>,
}

/// The state machine and its links.
struct Watch {
    sentinel: Sentinel,
    /// The state machine's number for each link, and the link's session.
    links: Vec<(u32, SessionId)>,
}

/// Whether an ordinary command or subcommand is available in Sentinel mode.
pub const fn has(name: &str) -> bool {
    let name = name.as_bytes();
    let container = if let Some(bar) = find(name, b'|') { name.split_at(bar).0 } else { name };
    let mut index = 0;
    while index < SHARED.len() && compare(SHARED[index].as_bytes(), container).is_ne() {
        index += 1;
    }
    index < SHARED.len() && compare(name, b"client|no-touch").is_ne()
}

impl SentinelMode {
    /// An engine is a Sentinel if its table has the SENTINEL command.
    pub(super) fn new(table: &Table, seed: u64, now_us: i64) -> Self {
        let is_enabled = IS_SUPPORTED && table.find_name(b"sentinel").is_some();
        let watch = || Box::new(Watch { sentinel: Sentinel::new(seed, now_us.div_euclid(1000)), links: Vec::new() });
        SentinelMode { watch: is_enabled.then(watch) }
    }

    pub(super) fn is_enabled(&self) -> bool {
        IS_SUPPORTED && self.watch.is_some()
    }

    /// The state machine, with its clock set to `now`.
    fn at(&mut self, now: i64) -> Option<&mut Sentinel> {
        let watch = self.watch.as_mut().filter(|_| IS_SUPPORTED)?;
        watch.sentinel.core.now = now;
        Some(&mut watch.sentinel)
    }

    /// Applies a `sentinel` directive from the configuration file.
    pub(super) fn configure(&mut self, args: &[&[u8]], now: i64) -> Result<(), String> {
        let words: Vec<_> = args.iter().map(|word| String::from_utf8_lossy(word)).collect();
        let words: Vec<&str> = words.iter().map(|word| &word[..]).collect();
        let sentinel = self.at(now).ok_or("sentinel directive while not in sentinel mode")?;
        sentinel.configure(&words)
    }

    /// When the state machine needs its next tick.
    pub(super) fn next_tick(&self) -> Option<i64> {
        self.watch.as_ref().filter(|_| IS_SUPPORTED).map(|watch| watch.sentinel.next_tick())
    }

    /// Asks the host to write the configuration file. Succeeds if the host has no such file.
    fn save(&mut self, host: &dyn Host, now: i64) -> Result<(), String> {
        let lines = self.at(now).map(|sentinel| sentinel.lines()).unwrap_or_default();
        match host.save_sentinel(&lines) {
            Err(HostError::Failed(why)) => Err(why),
            _ => Ok(()),
        }
    }

    /// Reports a closed link to the state machine.
    pub(super) fn link_closed(&mut self, link: u32, now: i64) {
        if let Some(watch) = &mut self.watch {
            watch.links.retain(|(number, _)| *number != link);
        }
        if let Some(sentinel) = self.at(now) {
            sentinel.closed(link);
        }
    }

    /// The `sentinel` section of INFO.
    fn info(&mut self, host: &dyn Host, now: i64) -> String {
        let scripts = host.pending_scripts();
        let running = scripts.iter().filter(|script| script.is_running).count();
        self.at(now).map_or(String::new(), |sentinel| shown::info(sentinel, running, scripts.len()))
    }

    /// Runs the timers of the sentinel. [`Engine::serve_sentinel`] must follow.
    #[inline(never)]
    pub(super) fn tick(&mut self, config: &Config, replication: &Replication, now: i64) {
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap_or_default();
        let (port, password) = (
            text(config.advertised_port(replication.settings.is_secured)),
            text(config.parameter("requirepass").unwrap_or_default()),
        );

        let Some(sentinel) = self.at(now) else { return };
        sentinel.core.settings.port = port.parse().unwrap_or_default();
        sentinel.core.settings.own_password = password;
        sentinel.tick(now);
    }

    /// The server's mode, as INFO and HELLO report it.
    pub(super) fn mode(&self, cluster: &ClusterNode) -> &'static str {
        match (self.is_enabled(), cluster.is_enabled()) {
            (true, _) => "sentinel",
            (_, true) => "cluster",
            _ => "standalone",
        }
    }
}

impl Engine {
    /// Carries out the state machine's pending requests.
    pub(super) fn serve_sentinel(&mut self) {
        loop {
            let requests = self.sentinel.at(self.keyspace.now()).map(Sentinel::requests).unwrap_or_default();
            if requests.is_empty() {
                return;
            }
            // Save before anything is sent. Once is enough, because it writes the latest state.
            if requests.contains(&Request::Save)
                && let Err(why) = self.sentinel.save(self.config.host(), self.keyspace.now())
            {
                self.config.log(3, format!("Cannot save the Sentinel configuration: {why}").as_bytes());
            }
            requests.into_iter().for_each(|request| self.serve_request(request));
        }
    }

    fn serve_request(&mut self, request: Request) {
        let Some(watch) = &mut self.sentinel.watch else { return };
        let session = |link: u32| watch.links.iter().find(|(number, _)| *number == link).map(|&(_, id)| id);
        match request {
            Request::Dial { link, host, port } => {
                let id = self.sessions.open_link(
                    &mut self.metrics,
                    host,
                    port,
                    Purpose::Sentinel(link, ReplyScanner::default()),
                    self.keyspace.now(),
                );
                self.sentinel.watch.iter_mut().for_each(|watch| watch.links.push((link, id)));
            }
            Request::Send { link, words } => {
                let Some(id) = session(link) else { return };
                self.write_to(id, |reply| {
                    reply.array(words.len());
                    words.iter().for_each(|word| reply.bulk(word.as_bytes()));
                });
            }
            Request::HangUp(link) => {
                let Some(id) = session(link) else { return };
                watch.links.retain(|(number, _)| *number != link);
                self.kill(id);
            }
            Request::Event { level, name: "", text } => self.config.log(level, text.as_bytes()),
            Request::Event { level, name, text } => {
                self.config.log(level, format!("{name} {text}").as_bytes());
                self.publish(name.as_bytes(), text.as_bytes());
            }
            Request::Script(words) => {
                let [timeout_ms, retry_ms] = watch.sentinel.core.script_times();
                self.config.host().run_script(&words, timeout_ms, retry_ms);
            }
            Request::Save => {}
            Request::Crash => self.config.host().crash(),
        }
    }

    /// Logs an event from the host, such as the result of a script, and publishes it unless its level is 0 (debug).
    pub fn tell_event(&mut self, level: u8, name: &str, text: &str) {
        self.config.log(level, format!("{name} {text}").as_bytes());
        if level > 0 {
            self.publish(name.as_bytes(), text.as_bytes());
        }
    }

    /// Passes the complete replies that arrived on a link to the state machine.
    pub(super) fn receive_for_sentinel(&mut self, id: SessionId, input: &[u8]) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        session.pending.extend_from_slice(input);
        let addresses = [session.local_address.clone(), session.address.clone()];
        let [own, other] = addresses.map(|address| address.rsplit_once(':').map_or(String::new(), |(ip, _)| ip.into()));
        loop {
            let Some(session) = self.sessions.get_mut(id) else { return };
            let Some(Purpose::Sentinel(link, scanner)) = session.link.as_mut().map(|link| &mut link.purpose) else {
                return;
            };
            let link = *link;
            let reply: Vec<u8> = match scanner.find(&session.pending) {
                Ok(Some(length)) => session.pending.drain(..length).collect(),
                Ok(None) if session.pending.len() <= MAX_REPLY_BYTES => return,
                _ => return self.kill(id),
            };
            *scanner = ReplyScanner::default();
            if let Some(sentinel) = self.sentinel.at(self.keyspace.now()) {
                sentinel.connected(link, &own, &other);
                sentinel.reply(link, &reply);
            }
            self.serve_sentinel();
        }
    }
}

/// Writes a list of names and values as a map.
fn write_map(reply: &mut Reply, fields: &[(&str, String)]) {
    reply.map(fields.len());
    for (name, value) in fields {
        reply.bulk(name.as_bytes());
        reply.bulk(value.as_bytes());
    }
}

#[cfg(test)]
mod simulation_tests;
#[cfg(test)]
mod tests;
