//! The state of one monitored master, with its replicas and the other sentinels that monitor it. All of these are
//! called instances. This file also opens and closes the links (connections) to them, sends commands and emits events.
//!
//! Each instance has a link for commands, whose replies are matched to a queue in order. A master or replica has a
//! second link, which subscribes to the hello messages of other sentinels.

use super::node::Expected;
use super::{Address, Core, HELLO, Kind, Node, Request, WARNING, time};

/// Identifies one of a master's instances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Instance {
    /// The master itself.
    Master,
    /// The replica at this index.
    Replica(usize),
    /// The sentinel at this index.
    Sentinel(usize),
}

/// The stage of a failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
pub enum Stage {
    /// No failover is in progress.
    None,
    /// Waiting to be elected leader.
    WaitStart,
    /// Selecting the replica to promote.
    SelectReplica,
    /// Sending SLAVEOF NO ONE to the selected replica.
    SendNoOne,
    /// Waiting for the selected replica to report the master role.
    WaitPromotion,
    /// Pointing the other replicas at the new master.
    ReconfigureReplicas,
    /// Replacing the master's address with that of the promoted replica.
    UpdateConfig,
}

impl Stage {
    /// The stage's name in SENTINEL MASTER.
    pub fn name(self) -> &'static str {
        const NAMES: [&str; 7] = [
            "none",
            "wait_start",
            "select_slave",
            "send_slaveof_noone",
            "wait_promotion",
            "reconf_slaves",
            "update_config",
        ];
        NAMES[self as usize]
    }
}

/// A master's options, from the configuration file and SENTINEL SET.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of sentinels that must agree that the master is down.
    pub quorum: u64,
    /// Milliseconds without a valid reply after which an instance is subjectively down.
    pub down_after: i64,
    /// The time limit for each stage of a failover, in milliseconds.
    pub failover_timeout: i64,
    /// The number of replicas that are reconfigured at the same time after a failover.
    pub parallel_syncs: i64,
    /// `auth-user`, for the master and its replicas.
    pub user: String,
    /// `auth-pass`, for the master and its replicas.
    pub password: String,
    /// `notification-script` and `client-reconfig-script`.
    pub scripts: [String; 2],
    /// `rename-command`: pairs of a standard command name and its name on these servers.
    pub renamed: Vec<(String, String)>,
    /// `master-reboot-down-after-period`: milliseconds after which a restarted master that has not replied PONG yet is
    /// down. 0 disables the check.
    pub reboot_down_after: i64,
}

/// The state of a monitored master.
pub struct Master {
    /// The name by which clients look it up.
    pub name: String,
    /// The master itself.
    pub node: Node,
    /// Its replicas.
    pub replicas: Vec<Node>,
    /// The other sentinels that monitor it.
    pub sentinels: Vec<Node>,
    /// Its monitoring and failover options.
    pub options: Options,
    /// The epoch of the failover that made it the master.
    pub config_epoch: u64,
    /// Since when it has been objectively down (ODOWN).
    pub down: Option<i64>,
    /// The run id of the sentinel that this one last voted for.
    pub leader: String,
    /// The epoch of that vote.
    pub leader_epoch: u64,
    /// The stage of its failover.
    pub stage: Stage,
    pub(super) stage_since: i64,
    pub(super) failover_epoch: u64,
    pub(super) started: i64,
    /// Whether the failover was started by SENTINEL FAILOVER, and so needs no agreement.
    pub is_forced: bool,
    /// The index of the replica selected for promotion.
    pub promoted: Option<usize>,
    pub(super) is_delay_logged: bool,
}

impl Master {
    pub(super) fn new(name: &str, address: Address, quorum: u64, core: &Core) -> Self {
        Master {
            name: name.into(),
            node: Node::new(Kind::Master, address, core.now),
            replicas: Vec::new(),
            sentinels: Vec::new(),
            options: Options {
                quorum,
                down_after: core.time(time::DOWN_AFTER),
                failover_timeout: core.time(time::FAILOVER),
                parallel_syncs: 1,
                user: String::new(),
                password: String::new(),
                scripts: Default::default(),
                renamed: Vec::new(),
                reboot_down_after: 0,
            },
            config_epoch: 0,
            down: None,
            leader: String::new(),
            leader_epoch: 0,
            stage: Stage::None,
            stage_since: 0,
            failover_epoch: 0,
            started: 0,
            is_forced: false,
            promoted: None,
            is_delay_logged: false,
        }
    }

    /// The master, then its replicas, then the other sentinels.
    pub fn all(&self) -> impl Iterator<Item = Instance> + use<> {
        let (replicas, sentinels) = (0..self.replicas.len(), 0..self.sentinels.len());
        std::iter::once(Instance::Master)
            .chain(replicas.map(Instance::Replica))
            .chain(sentinels.map(Instance::Sentinel))
    }

    /// The state of one instance.
    pub fn node(&self, who: Instance) -> &Node {
        match who {
            Instance::Master => &self.node,
            Instance::Replica(at) => &self.replicas[at],
            Instance::Sentinel(at) => &self.sentinels[at],
        }
    }

    pub(super) fn node_mut(&mut self, who: Instance) -> &mut Node {
        match who {
            Instance::Master => &mut self.node,
            Instance::Replica(at) => &mut self.replicas[at],
            Instance::Sentinel(at) => &mut self.sentinels[at],
        }
    }

    /// The master's address for clients. Once a replica has been promoted, this is the replica's address.
    pub fn address(&self) -> &Address {
        match self.promoted {
            Some(at) if self.stage >= Stage::ReconfigureReplicas => &self.replicas[at].address,
            _ => &self.node.address,
        }
    }

    /// An instance's name: the configured name for a master, the address for a replica, and the run id for a sentinel.
    pub fn name_of(&self, core: &Core, who: Instance) -> String {
        let node = self.node(who);
        match who {
            Instance::Master => self.name.clone(),
            Instance::Replica(_) => format!("{}:{}", node.address.shown(&core.settings), node.address.port),
            Instance::Sentinel(_) => node.run_id.clone(),
        }
    }

    /// Emits an event about an instance: `type name ip port @ master ip port`, followed by `more`.
    pub(super) fn event(&self, core: &mut Core, level: u8, name: &'static str, who: Instance, more: &str) {
        let shown = |node: &Node| format!("{} {}", node.address.shown(&core.settings), node.address.port);
        let kind = match who {
            Instance::Master => "master",
            Instance::Replica(_) => "slave",
            Instance::Sentinel(_) => "sentinel",
        };
        let mut text = format!("{kind} {} {}", self.name_of(core, who), shown(self.node(who)));
        if who != Instance::Master {
            text = format!("{text} @ {} {}", self.name, shown(&self.node));
        }
        self.notify(core, level, name, text + more);
    }

    /// Emits an event, and runs the notification script if it is a warning.
    pub(super) fn notify(&self, core: &mut Core, level: u8, name: &'static str, text: String) {
        let script = &self.options.scripts[0];
        if level == WARNING && !script.is_empty() {
            core.requests.push(Request::Script(vec![script.clone(), name.into(), text.clone()]));
        }
        core.event(level, name, text);
    }

    /// Sends a command to an instance, and records which reply to expect.
    pub(super) fn ask(&mut self, core: &mut Core, who: Instance, expected: Expected, words: &[&str]) {
        let Some(link) = self.node(who).commands else { return };
        self.node_mut(who).expected.push_back(expected);
        self.send(core, who, link, words);
    }

    fn send(&self, core: &mut Core, who: Instance, link: u32, words: &[&str]) {
        let mut words: Vec<String> = words.iter().map(|&word| word.into()).collect();
        let renamed = self.options.renamed.iter().find(|(name, _)| name.eq_ignore_ascii_case(&words[0]));
        if let Some((_, name)) = renamed.filter(|_| !matches!(who, Instance::Sentinel(_))) {
            words[0].clone_from(name);
        }
        core.requests.push(Request::Send { link, words });
    }

    /// Opens an instance's missing links, at most once per ping period.
    pub(super) fn connect(&mut self, core: &mut Core, who: Instance) {
        let now = core.now;
        let node = self.node_mut(who);
        if !node.is_disconnected || node.address.port == 0 || now - node.last_connect < core.time(time::PING) {
            return;
        }
        node.last_connect = now;
        node.is_disconnected = false;
        if node.commands.is_none() {
            let link = core.dial(&node.address);
            (node.commands, node.commands_since) = (Some(link), now);
            self.send_handshake(core, who, link, "cmd");
            self.ping(core, who);
        }
        let node = self.node_mut(who);
        if node.kind != Kind::Sentinel && node.channel.is_none() {
            let link = core.dial(&node.address);
            (node.channel, node.channel_since, node.channel_heard) = (Some(link), now, now);
            node.handshake_replies = 0;
            self.send_handshake(core, who, link, "pubsub");
            self.send(core, who, link, &["SUBSCRIBE", HELLO]);
        }
    }

    /// Sends AUTH, if there is a password, and CLIENT SETNAME on a new link.
    fn send_handshake(&mut self, core: &mut Core, who: Instance, link: u32, purpose: &str) {
        let settings = &core.settings;
        let (user, password) = match who {
            Instance::Sentinel(_) if settings.password.is_empty() => (String::new(), settings.own_password.clone()),
            Instance::Sentinel(_) => (settings.user.clone(), settings.password.clone()),
            _ => (self.options.user.clone(), self.options.password.clone()),
        };
        let name = format!("sentinel-{}-{purpose}", &core.id[..8]);
        let mut greeting: Vec<&[&str]> = Vec::new();
        let (long, short) = (["AUTH", &user, &password], ["AUTH", &password]);
        if !password.is_empty() {
            greeting.push(if user.is_empty() { &short } else { &long });
        }
        let named = ["CLIENT", "SETNAME", &name];
        greeting.push(&named);
        for words in greeting {
            self.send(core, who, link, words);
            let node = self.node_mut(who);
            if node.commands == Some(link) {
                node.expected.push_back(Expected::Anything);
            } else {
                node.handshake_replies += 1;
            }
        }
    }

    /// Closes both links to an instance.
    pub(super) fn disconnect(&mut self, core: &mut Core, who: Instance) {
        let node = self.node_mut(who);
        let links = [node.commands.take(), node.channel.take()];
        node.expected.clear();
        node.is_disconnected = true;
        core.requests.extend(links.into_iter().flatten().map(Request::HangUp));
    }

    pub(super) fn ping(&mut self, core: &mut Core, who: Instance) {
        let node = self.node_mut(who);
        node.pinged = core.now;
        if node.awaited == 0 {
            node.awaited = core.now;
        }
        self.ask(core, who, Expected::Pong, &["PING"]);
    }
}
