//! One instance that is watched: a master, a replica or another sentinel.

use super::Address;
use std::collections::VecDeque;

/// What an instance is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A master.
    Master,
    /// One of its replicas.
    Replica,
    /// Another sentinel that watches the same master.
    Sentinel,
}

/// What the next reply of a link is to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    Pong,
    Info,
    Receivers,
    Vote,
    /// Nobody minds what it says.
    Anything,
}

/// How far a replica is that was told to follow another master.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd)]
pub enum Turn {
    /// It was told nothing.
    #[default]
    No,
    /// It was told.
    Sent,
    /// It says that it will.
    Begun,
    /// It does.
    Done,
}

/// What is known of an instance. Instants are in milliseconds since 1970, 0 for never.
#[derive(Clone, Debug)]
pub struct Node {
    /// What it is.
    pub kind: Kind,
    /// Where it is.
    pub address: Address,
    /// Its own name for itself; empty while unknown.
    pub run_id: String,
    pub(super) commands: Option<u32>,
    pub(super) channel: Option<u32>,
    pub(super) expected: VecDeque<Expected>,
    /// How many replies on the channel link come before the one to SUBSCRIBE.
    pub(super) channel_greetings: u8,
    /// A link is missing.
    pub is_disconnected: bool,
    /// The own address, as the link to it has it.
    pub(super) own_ip: String,
    pub(super) commands_since: i64,
    pub(super) channel_since: i64,
    pub(super) channel_heard: i64,
    pub(super) called: i64,
    /// When the PING was sent that was not answered yet.
    pub awaited: i64,
    pub(super) pinged: i64,
    /// When it last answered as one that works.
    pub available: i64,
    /// When it last answered at all.
    pub ponged: i64,
    /// When it was last sent a hello.
    pub(super) told: i64,
    /// Since when it is taken for down.
    pub down: Option<i64>,
    /// When it last went down.
    pub(super) last_down: i64,
    /// When INFO was last read, and what it said.
    pub info_at: i64,
    /// The text.
    pub info: String,
    /// Whether it says that it is a master, and since when.
    pub is_master: bool,
    /// Since when.
    pub role_since: i64,
    /// A script that it ran for too long was killed.
    pub is_script_killed: bool,
    /// It came back as another process: since when it is not trusted.
    pub rebooted: Option<i64>,

    /// Of a replica: how long its link to the master is down.
    pub link_down: i64,
    /// Whether that link is up.
    pub is_linked: bool,
    /// The master that it names.
    pub master_host: String,
    /// Its port.
    pub master_port: u16,
    /// When it last changed whom it follows.
    pub(super) master_since: i64,
    /// `replica-priority`.
    pub priority: i64,
    /// How far it is in the stream.
    pub offset: u64,
    /// `replica-announced`.
    pub is_announced: bool,
    /// Whether it follows the new master.
    pub turn: Turn,
    pub(super) turn_since: i64,

    /// Of a sentinel: when its last hello came.
    pub heard: i64,
    /// Whether it takes the master for down, too.
    pub agrees: bool,
    pub(super) answered: i64,
    /// Whom it voted for; empty for nobody.
    pub leader: String,
    /// In which epoch.
    pub leader_epoch: u64,
}

impl Node {
    pub(super) fn new(kind: Kind, address: Address, now: i64) -> Self {
        Node {
            kind,
            address,
            run_id: String::new(),
            commands: None,
            channel: None,
            expected: VecDeque::new(),
            channel_greetings: 0,
            is_disconnected: true,
            own_ip: String::new(),
            commands_since: 0,
            channel_since: 0,
            channel_heard: 0,
            called: 0,
            // One that never answers is down after its time, too.
            awaited: now,
            pinged: 0,
            available: now,
            ponged: now,
            told: now,
            down: None,
            last_down: 0,
            info_at: 0,
            info: String::new(),
            is_master: kind == Kind::Master,
            role_since: now,
            is_script_killed: false,
            rebooted: None,
            link_down: 0,
            is_linked: false,
            master_host: "?".into(),
            master_port: 0,
            master_since: now,
            priority: 100,
            offset: 0,
            is_announced: true,
            turn: Turn::No,
            turn_since: 0,
            heard: now,
            agrees: false,
            answered: 0,
            leader: String::new(),
            leader_epoch: 0,
        }
    }

    /// How many questions wait for an answer.
    pub fn pending(&self) -> usize {
        self.expected.len()
    }

    pub(super) fn expects(&self, what: Expected) -> bool {
        self.expected.contains(&what)
    }
}
