//! The state of one monitored instance: a master, a replica or another sentinel.

use super::Address;
use std::collections::VecDeque;

/// The type of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A master.
    Master,
    /// One of its replicas.
    Replica,
    /// Another sentinel that monitors the same master.
    Sentinel,
}

/// The type of reply that a pending command will get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    Pong,
    Info,
    Receivers,
    Vote,
    /// A reply that is ignored.
    Anything,
}

/// A replica's progress in switching to the new master during a failover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd)]
pub enum ReconfigState {
    /// SLAVEOF has not been sent.
    #[default]
    No,
    /// SLAVEOF has been sent.
    Sent,
    /// The replica reports the new master's address.
    Begun,
    /// The replica's link to the new master is up, or the switch timed out.
    Done,
}

/// The state of an instance. Times are Unix times in milliseconds, and 0 means never.
#[derive(Clone, Debug)]
pub struct Node {
    /// The type of instance.
    pub kind: Kind,
    /// Its host and port.
    pub address: Address,
    /// Its run id, or empty while unknown.
    pub run_id: String,
    pub(super) commands: Option<u32>,
    pub(super) channel: Option<u32>,
    pub(super) expected: VecDeque<Expected>,
    /// The number of replies on the Pub/Sub link that precede the reply to SUBSCRIBE.
    pub(super) handshake_replies: u8,
    /// Whether the command link or the Pub/Sub link is missing.
    pub is_disconnected: bool,
    /// This sentinel's local IP address on the link to the instance.
    pub(super) own_ip: String,
    pub(super) commands_since: i64,
    pub(super) channel_since: i64,
    pub(super) channel_heard: i64,
    pub(super) last_connect: i64,
    /// When the oldest PING without a valid reply was sent, or 0 if there is none.
    pub awaited: i64,
    pub(super) pinged: i64,
    /// When it last gave a valid reply to PING.
    pub available: i64,
    /// When it last gave any reply to PING.
    pub last_pong: i64,
    /// When it last acknowledged a hello.
    pub(super) last_hello: i64,
    /// Since when it has been subjectively down (SDOWN).
    pub down: Option<i64>,
    /// When it last went down.
    pub(super) last_down: i64,
    /// When its last INFO reply was received.
    pub info_at: i64,
    /// The cached INFO reply.
    pub info: String,
    /// Whether it reports the master role.
    pub is_master: bool,
    /// When its reported role last changed.
    pub role_since: i64,
    /// Whether SCRIPT KILL was sent because it is busy with a script.
    pub is_script_killed: bool,
    /// When a restart of this master was detected. Cleared once it replies PONG.
    pub rebooted: Option<i64>,

    /// For a replica: how long its link to the master has been down, in milliseconds.
    pub link_down: i64,
    /// Whether that link is up.
    pub is_linked: bool,
    /// The host of the master that it reports.
    pub master_host: String,
    /// The port of the master that it reports.
    pub master_port: u16,
    /// When its reported master last changed.
    pub(super) master_since: i64,
    /// `replica-priority`.
    pub priority: i64,
    /// The replication offset.
    pub offset: u64,
    /// `replica-announced`.
    pub is_announced: bool,
    /// Its progress in switching to the new master.
    pub turn: ReconfigState,
    pub(super) turn_since: i64,

    /// For a sentinel: when its last hello was received.
    pub heard: i64,
    /// Whether it also considers the master down.
    pub agrees: bool,
    pub(super) answered: i64,
    /// The run id that it voted for, or empty.
    pub leader: String,
    /// The epoch of that vote.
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
            handshake_replies: 0,
            is_disconnected: true,
            own_ip: String::new(),
            commands_since: 0,
            channel_since: 0,
            channel_heard: 0,
            last_connect: 0,
            // Start the timeout now, so that an instance that never replies is also marked as down.
            awaited: now,
            pinged: 0,
            available: now,
            last_pong: now,
            last_hello: now,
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
            turn: ReconfigState::No,
            turn_since: 0,
            heard: now,
            agrees: false,
            answered: 0,
            leader: String::new(),
            leader_epoch: 0,
        }
    }

    /// The number of commands that are waiting for a reply.
    pub fn pending(&self) -> usize {
        self.expected.len()
    }

    pub(super) fn expects(&self, what: Expected) -> bool {
        self.expected.contains(&what)
    }
}
