//! A master with its replicas and the other sentinels that watch it.

use super::node::Expected;
use super::{time, Address, Core, Kind, Node, Request, HELLO, WARNING};

/// One of the instances that belong to a master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Who {
    /// The master itself.
    Master,
    /// The replica at this place.
    Replica(usize),
    /// The sentinel at this place.
    Sentinel(usize),
}

/// How far a failover is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
pub enum Stage {
    /// There is none.
    None,
    /// Votes are asked for.
    WaitStart,
    /// A replica is to be chosen.
    SelectReplica,
    /// It is to be told to follow nobody.
    SendNoOne,
    /// It is to say that it is a master.
    WaitPromotion,
    /// The others are told to follow it.
    ReconfigureReplicas,
    /// It takes the master's place.
    UpdateConfig,
}

impl Stage {
    /// What SENTINEL MASTER calls it.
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

/// What the file and SENTINEL SET say of a master.
#[derive(Clone, Debug)]
pub struct Options {
    /// How many have to take it for down.
    pub quorum: u64,
    /// After so many milliseconds without a valid answer an instance is down.
    pub down_after: i64,
    /// How long a step of a failover may take.
    pub failover_timeout: i64,
    /// How many replicas are told to follow a new master at once.
    pub parallel_syncs: i64,
    /// User and password of master and replicas.
    pub user: String,
    /// The password.
    pub password: String,
    /// `notification-script` and `client-reconfig-script`.
    pub scripts: [String; 2],
    /// `rename-command`: names as Redis has them, in lower case, and as these servers have them.
    pub renamed: Vec<(String, String)>,
    /// How long a master that came back as another process is not trusted.
    pub reboot_down_after: i64,
}

/// A master with all that is known of it.
pub struct Master {
    /// What clients call it.
    pub name: String,
    /// The master itself.
    pub node: Node,
    /// Its replicas.
    pub replicas: Vec<Node>,
    /// The other sentinels that watch it.
    pub sentinels: Vec<Node>,
    /// How it is watched.
    pub options: Options,
    /// The epoch of the failover that made it the master.
    pub config_epoch: u64,
    /// Since when enough sentinels take it for down.
    pub down: Option<i64>,
    /// Whom this sentinel voted for, and in which epoch.
    pub leader: String,
    /// The epoch.
    pub leader_epoch: u64,
    /// How far its failover is.
    pub stage: Stage,
    pub(super) stage_since: i64,
    pub(super) failover_epoch: u64,
    pub(super) started: i64,
    /// A client asked for the failover: nobody need agree.
    pub is_forced: bool,
    /// The replica that is to take its place.
    pub promoted: Option<usize>,
    pub(super) is_delay_told: bool,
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
            is_delay_told: false,
        }
    }

    /// All instances.
    pub fn all(&self) -> impl Iterator<Item = Who> {
        let (replicas, sentinels) = (0..self.replicas.len(), 0..self.sentinels.len());
        std::iter::once(Who::Master).chain(replicas.map(Who::Replica)).chain(sentinels.map(Who::Sentinel))
    }

    /// One of them.
    pub fn node(&self, who: Who) -> &Node {
        match who {
            Who::Master => &self.node,
            Who::Replica(at) => &self.replicas[at],
            Who::Sentinel(at) => &self.sentinels[at],
        }
    }

    pub(super) fn node_mut(&mut self, who: Who) -> &mut Node {
        match who {
            Who::Master => &mut self.node,
            Who::Replica(at) => &mut self.replicas[at],
            Who::Sentinel(at) => &mut self.sentinels[at],
        }
    }

    /// Where the master is as far as clients are concerned: a replica that was promoted has its place already.
    pub fn address(&self) -> &Address {
        match self.promoted {
            Some(at) if self.stage >= Stage::ReconfigureReplicas => &self.replicas[at].address,
            _ => &self.node.address,
        }
    }

    /// What an instance is called: a sentinel by its id, a replica by its address.
    pub fn name_of(&self, core: &Core, who: Who) -> String {
        let node = self.node(who);
        match who {
            Who::Master => self.name.clone(),
            Who::Replica(_) => format!("{}:{}", node.address.shown(&core.settings), node.address.port),
            Who::Sentinel(_) => node.run_id.clone(),
        }
    }

    /// Tells what happened to an instance: `type name ip port @ master ip port`, and what else there is to say.
    pub(super) fn event(&self, core: &mut Core, level: u8, name: &'static str, who: Who, more: &str) {
        let shown = |node: &Node| format!("{} {}", node.address.shown(&core.settings), node.address.port);
        let kind = match who {
            Who::Master => "master",
            Who::Replica(_) => "slave",
            Who::Sentinel(_) => "sentinel",
        };
        let mut text = format!("{kind} {} {}", self.name_of(core, who), shown(self.node(who)));
        if who != Who::Master {
            text = format!("{text} @ {} {}", self.name, shown(&self.node));
        }
        self.tell_all(core, level, name, text + more);
    }

    /// Tells what happened, also to the script that wants to know.
    pub(super) fn tell_all(&self, core: &mut Core, level: u8, name: &'static str, text: String) {
        let script = &self.options.scripts[0];
        if level == WARNING && !script.is_empty() {
            core.requests.push(Request::Script(vec![script.clone(), name.into(), text.clone()]));
        }
        core.event(level, name, text);
    }

    /// Sends an instance a command.
    pub(super) fn ask(&mut self, core: &mut Core, who: Who, expected: Expected, words: &[&str]) {
        let Some(link) = self.node(who).commands else { return };
        self.node_mut(who).expected.push_back(expected);
        self.send(core, who, link, words);
    }

    fn send(&self, core: &mut Core, who: Who, link: u32, words: &[&str]) {
        let mut words: Vec<String> = words.iter().map(|&word| word.into()).collect();
        let renamed = self.options.renamed.iter().find(|(name, _)| name.eq_ignore_ascii_case(&words[0]));
        if let Some((_, name)) = renamed.filter(|_| !matches!(who, Who::Sentinel(_))) {
            words[0].clone_from(name);
        }
        core.requests.push(Request::Send { link, words });
    }

    /// Connects what is not connected.
    pub(super) fn connect(&mut self, core: &mut Core, who: Who) {
        let now = core.now;
        let node = self.node_mut(who);
        if !node.is_disconnected || node.address.port == 0 || now - node.called < core.time(time::PING) {
            return;
        }
        node.called = now;
        node.is_disconnected = false;
        if node.commands.is_none() {
            let link = core.dial(&node.address);
            (node.commands, node.commands_since) = (Some(link), now);
            self.greet(core, who, link, "cmd");
            self.ping(core, who);
        }
        let node = self.node_mut(who);
        if node.kind != Kind::Sentinel && node.channel.is_none() {
            let link = core.dial(&node.address);
            (node.channel, node.channel_since, node.channel_heard) = (Some(link), now, now);
            node.channel_greetings = 0;
            self.greet(core, who, link, "pubsub");
            self.send(core, who, link, &["SUBSCRIBE", HELLO]);
        }
    }

    /// Says the password, where there is one, and what the link is called.
    fn greet(&mut self, core: &mut Core, who: Who, link: u32, purpose: &str) {
        let settings = &core.settings;
        let (user, password) = match who {
            Who::Sentinel(_) if settings.password.is_empty() => (String::new(), settings.own_password.clone()),
            Who::Sentinel(_) => (settings.user.clone(), settings.password.clone()),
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
                node.channel_greetings += 1;
            }
        }
    }

    /// Ends both links of an instance.
    pub(super) fn hang_up(&mut self, core: &mut Core, who: Who) {
        let node = self.node_mut(who);
        let links = [node.commands.take(), node.channel.take()];
        node.expected.clear();
        node.is_disconnected = true;
        core.requests.extend(links.into_iter().flatten().map(Request::HangUp));
    }

    pub(super) fn ping(&mut self, core: &mut Core, who: Who) {
        let node = self.node_mut(who);
        node.pinged = core.now;
        if node.awaited == 0 {
            node.awaited = core.now;
        }
        self.ask(core, who, Expected::Pong, &["PING"]);
    }
}
