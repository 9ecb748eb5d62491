//! The state of one cluster node as seen by this node, and validation of node ids and addresses.

use super::{Key, Link, NOBODY};
use crate::bytes::{Rng, SlotSet};

/// 40 hexadecimal digits.
pub type NodeId = [u8; 40];

/// Represents "no node" in bus messages.
pub const NO_ID: NodeId = [0; 40];

/// Node flags, with the values that they have in bus messages.
pub mod flag {
    #![allow(missing_docs)]
    pub const MASTER: u16 = 1;
    pub const REPLICA: u16 = 2;
    pub const PFAIL: u16 = 4;
    pub const FAIL: u16 = 8;
    pub const MYSELF: u16 = 16;
    pub const HANDSHAKE: u16 = 32;
    pub const NOADDR: u16 = 64;
    pub const MEET: u16 = 128;
    pub const NOFAILOVER: u16 = 512;
    pub const EXTENSIONS: u16 = 1024;

    pub const NAMES: &[(u16, &str)] = &[
        (MYSELF, "myself"),
        (MASTER, "master"),
        (REPLICA, "slave"),
        (PFAIL, "fail?"),
        (FAIL, "fail"),
        (HANDSHAKE, "handshake"),
        (NOADDR, "noaddr"),
        (NOFAILOVER, "nofailover"),
    ];
}

/// A node of the cluster. Times are Unix times in milliseconds, and 0 means never.
pub struct Node {
    /// The local handle, which does not change with the id.
    pub key: Key,
    /// The node id. It is random until the handshake completes.
    pub id: NodeId,
    /// The shard id, shared by a master and its replicas.
    pub shard: NodeId,
    /// A combination of [`flag`] bits.
    pub flags: u16,
    /// The IP address.
    pub ip: String,
    /// The port for clients.
    pub port: u16,
    /// The cluster bus port.
    pub bus: u16,
    /// The announced hostname.
    pub hostname: String,
    /// The announced human-readable name.
    pub human_name: String,
    /// The config epoch.
    pub epoch: u64,
    pub(super) slots: SlotSet,
    /// The number of slots that it serves.
    pub count: usize,
    /// The node that it replicates, or [`NOBODY`].
    pub master: Key,
    /// When the pending ping was sent, or 0 if there is none.
    pub ping: i64,
    /// When its last pong was received.
    pub pong: i64,
    /// When its last message of any type was received.
    pub heard: i64,
    pub(super) created: i64,
    pub(super) failed: i64,
    /// When this node last voted for one of its replicas.
    pub(super) voted: i64,
    /// When this master lost its last replica: -1 while it has replicas, and 0 if it never had any.
    pub(super) orphaned: i64,
    /// The replication offset.
    pub offset: u64,
    /// The outbound link, which this node opened.
    pub link: Option<Link>,
    /// When the outbound link was opened.
    pub linked: i64,
    /// The inbound link, which the other node opened.
    pub inbound: Option<Link>,
    /// Failure reports about it: the reporting master and the time of its latest report.
    pub(super) reports: Vec<(NodeId, i64)>,
}

impl Node {
    pub(super) fn new(key: Key, id: NodeId, flags: u16) -> Self {
        Node {
            key,
            id,
            shard: NO_ID,
            flags,
            ip: String::new(),
            port: 0,
            bus: 0,
            hostname: String::new(),
            human_name: String::new(),
            epoch: 0,
            slots: SlotSet::default(),
            count: 0,
            master: NOBODY,
            ping: 0,
            pong: 0,
            heard: 0,
            created: 0,
            failed: 0,
            voted: 0,
            orphaned: 0,
            offset: 0,
            link: None,
            linked: 0,
            inbound: None,
            reports: Vec::new(),
        }
    }

    /// Whether it has one of these flags.
    #[inline]
    pub fn is(&self, flags: u16) -> bool {
        self.flags & flags != 0
    }

    /// Whether it is a master that serves slots. Only those vote in elections and failure detection.
    pub fn votes(&self) -> bool {
        self.is(flag::MASTER) && self.count > 0
    }

    /// Whether it serves this slot.
    pub fn has(&self, slot: u16) -> bool {
        self.slots.has(slot)
    }

    pub(super) fn set(&mut self, flags: u16, yes: bool) {
        self.flags = if yes { self.flags | flags } else { self.flags & !flags };
    }

    /// The node id as a string.
    pub fn name(&self) -> &str {
        std::str::from_utf8(&self.id).unwrap_or_default()
    }
}

/// Whether this is a valid node id or shard id.
pub(super) fn is_id(id: &NodeId) -> bool {
    id.iter().all(u8::is_ascii_hexdigit)
}

/// Whether an address can be written to `nodes.conf` without breaking its field separators.
pub fn is_address(ip: &str) -> bool {
    !ip.contains(|one: char| one == ' ' || one == ',' || one.is_control())
}

/// Whether a hostname contains only valid characters.
pub fn is_hostname(name: &[u8]) -> bool {
    name.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(byte))
}

/// Generates a random node id.
pub(super) fn random_id(rng: &mut Rng) -> NodeId {
    std::array::from_fn(|_| b"0123456789abcdef"[rng.below(16)])
}
