//! The wire format of the cluster bus. All numbers are big-endian. Each field is shown after its byte offset.
//!
//! ```text
//!    0 "RCmb"  4 length u32  8 version u16 = 1  10 port u16  12 kind u16  14 gossip entries u16
//!   16 current epoch u64  24 config epoch u64  32 offset u64  40 sender id 40  80 slots 2048  2128 master id 40
//! 2168 sender ip 46  2214 extensions u16  2246 secondary port u16  2248 bus port u16  2250 flags u16  2252 state u8  2253 marks 3
//! 2256 body: gossip entries and extensions; or a node id; or a Pub/Sub message; or epoch, id and slots
//! ```

use super::Cluster;
use super::node::{NO_ID, Node, NodeId, flag, is_address, is_hostname, is_id};
use crate::bytes::{SlotSet, c_text};

/// The size of a message header in bytes.
pub const HEADER: usize = 2256;

/// The size of a gossip entry in bytes.
const ENTRY: usize = 104;

/// Message flags (`mflags` in Redis): the sender has paused writes, requests a vote for a manual failover, or supports
/// extensions.
pub(super) mod mark {
    pub const PAUSED: u8 = 1;
    pub const FORCED: u8 = 2;
    pub const EXTENSIONS: u8 = 4;
}

/// Ping extension types: hostname, human-readable node name, forgotten node and shard id.
mod extension {
    pub const HOSTNAME: u16 = 0;
    pub const HUMAN_NAME: u16 = 1;
    pub const FORGOTTEN: u16 = 2;
    pub const SHARD: u16 = 3;
}

/// A message type. The discriminant is its number on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Ping,
    Pong,
    Meet,
    Fail,
    Publish,
    AskVote,
    Vote,
    Update,
    BeginFailover,
    Module,
    PublishShard,
}

use Kind::*;
const KINDS: [Kind; Kind::COUNT] =
    [Ping, Pong, Meet, Fail, Publish, AskVote, Vote, Update, BeginFailover, Module, PublishShard];

/// The message type names in CLUSTER INFO.
pub(super) const NAMES: [&str; Kind::COUNT] =
    ["ping", "pong", "meet", "fail", "publish", "auth-req", "auth-ack", "update", "mfstart", "module", "publishshard"];

impl Kind {
    pub(super) const COUNT: usize = 11;

    /// Whether the body contains gossip entries.
    pub(super) fn gossips(self) -> bool {
        matches!(self, Ping | Pong | Meet)
    }
}

/// Reads fields in sequence. Reading past the end yields zeros, so callers check the length first.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn bytes(&mut self, count: usize) -> &'a [u8] {
        let (head, rest) = self.0.split_at(count.min(self.0.len()));
        self.0 = rest;
        head
    }

    fn number(&mut self, count: usize) -> u64 {
        self.bytes(count).iter().fold(0, |number, &byte| number << 8 | byte as u64)
    }

    fn id(&mut self) -> NodeId {
        self.bytes(40).try_into().unwrap_or(NO_ID)
    }

    fn text(&mut self, count: usize) -> String {
        String::from_utf8_lossy(c_text(self.bytes(count))).into_owned()
    }
}

/// A parsed message header.
pub(super) struct Header {
    pub(super) kind: Kind,
    pub(super) port: u16,
    pub(super) count: usize,
    pub(super) epoch: u64,
    pub(super) config_epoch: u64,
    pub(super) offset: u64,
    pub(super) sender: NodeId,
    pub(super) slots: SlotSet,
    pub(super) master: NodeId,
    pub(super) ip: String,
    pub(super) extensions: usize,
    pub(super) bus: u16,
    pub(super) flags: u16,
    pub(super) marks: u8,
}

/// A gossip entry: the sender's view of another node.
pub(super) struct Gossip {
    pub(super) id: NodeId,
    pub(super) pong: i64,
    pub(super) ip: String,
    pub(super) port: u16,
    pub(super) bus: u16,
    pub(super) flags: u16,
}

/// The parsed extensions of a PING, PONG or MEET.
#[derive(Default)]
pub(super) struct Extensions {
    pub(super) hostname: String,
    pub(super) human_name: String,
    pub(super) forgotten: Vec<(NodeId, i64)>,
    pub(super) shard: Option<NodeId>,
}

/// The total length of the message that starts with these bytes. Returns `None` if more bytes are needed, and an error
/// if they are not a bus message.
pub(super) fn length(bytes: &[u8]) -> Result<Option<usize>, ()> {
    if !b"RCmb".starts_with(&bytes[..bytes.len().min(4)]) {
        return Err(());
    }
    let Some(length) = bytes.get(4..8) else { return Ok(None) };
    let length = Reader(length).number(4) as usize;
    if length < 16 {
        return Err(());
    }
    Ok(Some(length))
}

/// Splits a message into its header and body. Returns `None` for an unsupported version, an unknown type, a truncated
/// body, or an invalid id or address.
pub(super) fn read(packet: &[u8]) -> Option<(Header, &[u8])> {
    if packet.len() < HEADER {
        return None;
    }
    let (mut head, body) = (Reader(&packet[8..HEADER]), &packet[HEADER..]);
    if head.number(2) != 1 {
        return None;
    }
    let port = head.number(2) as u16;
    let kind = *KINDS.get(head.number(2) as usize)?;
    let count = head.number(2) as usize;
    let (epoch, config_epoch, offset) = (head.number(8), head.number(8), head.number(8));
    let sender = head.id();
    let slots = SlotSet(Box::new(head.bytes(2048).try_into().ok()?));
    let master = head.id();
    let ip = head.text(46);
    let extensions = head.number(2) as usize;
    head.bytes(30);
    let (_, bus, flags, _) = (head.number(2), head.number(2) as u16, head.number(2) as u16, head.number(1));
    let marks = head.number(1) as u8;
    let min_length = match kind {
        Ping | Pong | Meet => count * ENTRY,
        Fail => 40,
        Publish | PublishShard => 8,
        Update => 2096,
        AskVote | Vote | BeginFailover | Module => 0,
    };
    let header = Header {
        kind,
        port,
        count,
        epoch,
        config_epoch,
        offset,
        sender,
        slots,
        master,
        ip,
        extensions,
        bus,
        flags,
        marks,
    };
    let is_valid = is_id(&header.sender) && is_address(&header.ip) && (header.master == NO_ID || is_id(&header.master));
    (is_valid && body.len() >= min_length).then_some((header, body))
}

impl Header {
    /// The gossip entries of a body. Skips entries with an invalid id or address.
    pub(super) fn gossip<'a>(&self, body: &'a [u8]) -> impl Iterator<Item = Gossip> + use<'a> {
        let entries = body.as_chunks::<ENTRY>().0.iter().take(self.count).map(|entry| {
            let mut entry = Reader(entry);
            let id = entry.id();
            let _ping = entry.number(4);
            let pong = entry.number(4) as i64 * 1000;
            let ip = entry.text(46);
            let (port, bus, flags) = (entry.number(2) as u16, entry.number(2) as u16, entry.number(2) as u16);
            Gossip { id, pong, ip, port, bus, flags }
        });
        entries.filter(|said| is_id(&said.id) && is_address(&said.ip))
    }

    /// Parses the extensions that follow the gossip entries.
    pub(super) fn extensions(&self, body: &[u8]) -> Extensions {
        let (mut found, mut rest) = (Extensions::default(), &body[self.count * ENTRY..]);
        for _ in 0..self.extensions {
            let mut one = Reader(rest);
            let (length, kind, _) = (one.number(4) as usize, one.number(2) as u16, one.number(2));
            if length < 8 || length > rest.len() {
                break;
            }
            let mut data = Reader(&rest[8..length]);
            match kind {
                extension::HOSTNAME => {
                    found.hostname =
                        Some(data.text(256)).filter(|name| is_hostname(name.as_bytes())).unwrap_or_default()
                }
                extension::HUMAN_NAME => found.human_name = data.text(256),
                extension::FORGOTTEN => found.forgotten.push((data.id(), (data.number(8) as i64).saturating_mul(1000))),
                extension::SHARD => found.shard = Some(data.id()).filter(is_id),
                _ => {}
            }
            rest = &rest[length..];
        }
        found
    }
}

/// Parses a PUBLISH body into channel and message.
pub(super) fn read_publication(body: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let mut body = Reader(body);
    let (channel, message) = (body.number(4) as usize, body.number(4) as usize);
    let whole = body.0.len() >= channel.checked_add(message)?;
    whole.then(|| (body.bytes(channel).to_vec(), body.bytes(message).to_vec()))
}

/// Parses an UPDATE body into config epoch, node id and slots.
pub(super) fn read_update(body: &[u8]) -> Option<(u64, NodeId, SlotSet)> {
    let mut body = Reader(body);
    let (epoch, id) = (body.number(8), body.id());
    Some((epoch, id, SlotSet(Box::new(body.bytes(2048).try_into().ok()?))))
}

/// Writes a string to a fixed-length, NUL-terminated field.
fn push_text(out: &mut Vec<u8>, text: &[u8], length: usize) {
    let end = out.len() + length;
    out.extend_from_slice(&text[..text.len().min(length - 1)]);
    out.resize(end, 0);
}

fn push_extension(out: &mut Vec<u8>, kind: u16, data: &[&[u8]]) {
    let length: usize = data.iter().map(|part| part.len()).sum();
    let whole = (length + 8).next_multiple_of(8);
    let end = out.len() + whole;
    out.extend_from_slice(&(whole as u32).to_be_bytes());
    out.extend_from_slice(&kind.to_be_bytes());
    out.extend_from_slice(&[0, 0]);
    data.iter().for_each(|part| out.extend_from_slice(part));
    out.resize(end, 0);
}

impl Cluster {
    /// Builds a complete message with this body.
    pub(super) fn message(&self, kind: Kind, body: &[u8]) -> Vec<u8> {
        self.message_with(kind, (0, 0), 0, body)
    }

    fn message_with(&self, kind: Kind, counts: (u16, u16), marks: u8, body: &[u8]) -> Vec<u8> {
        let (me, master) = (self.me(), self.my_master());
        let mut out = Vec::with_capacity(HEADER + body.len());
        out.extend_from_slice(b"RCmb");
        out.extend_from_slice(&((HEADER + body.len()) as u32).to_be_bytes());
        for number in [1, self.announced_port(), kind as u16, counts.0] {
            out.extend_from_slice(&number.to_be_bytes());
        }
        for number in [self.epoch, master.epoch, self.facts.offset] {
            out.extend_from_slice(&number.to_be_bytes());
        }
        out.extend_from_slice(&me.id);
        out.extend_from_slice(&master.slots.0[..]);
        out.extend_from_slice(if me.is(flag::MASTER) { &NO_ID } else { &master.id });
        push_text(&mut out, &self.settings.ip, 46);
        out.extend_from_slice(&counts.1.to_be_bytes());
        out.extend_from_slice(&[0; 32]);
        out.extend_from_slice(&self.announced_bus().to_be_bytes());
        let own = me.flags | if self.settings.no_failover { flag::NOFAILOVER } else { 0 };
        out.extend_from_slice(&own.to_be_bytes());
        let paused = if self.has_paused_writes() { mark::PAUSED } else { 0 };
        out.extend_from_slice(&[!self.is_ok as u8, marks | paused | mark::EXTENSIONS, 0, 0]);
        out.extend_from_slice(body);
        out
    }

    /// The client port that is announced to other nodes.
    pub fn announced_port(&self) -> u16 {
        if self.settings.port > 0 { self.settings.port } else { self.me().port }
    }

    /// The bus port that is announced to other nodes.
    pub fn announced_bus(&self) -> u16 {
        if self.settings.bus > 0 { self.settings.bus } else { self.me().bus }
    }

    /// Builds a vote request. With `forced`, masters vote even if this node's master has not failed.
    pub(super) fn vote_request(&self, forced: bool) -> Vec<u8> {
        self.message_with(AskVote, (0, 0), if forced { mark::FORCED } else { 0 }, &[])
    }

    /// Builds a PING, PONG or MEET with this node's state and gossip about others. `extended` means that the receiver
    /// supports extensions.
    pub(super) fn heartbeat(&mut self, kind: Kind, extended: bool) -> Vec<u8> {
        let (mut body, mut entries) = (Vec::new(), 0);
        let wanted = (self.nodes.len() / 10).max(3);
        let count = self.nodes.len();
        let start = self.rng.below(count);
        // Include a random sample of nodes, plus all PFAIL nodes so that failure reports spread quickly.
        for at in 0..count {
            let node = &self.nodes[(start + at) % count];
            let is_known = !node.is(flag::MYSELF | flag::HANDSHAKE | flag::NOADDR);
            if is_known && (entries < wanted || node.is(flag::PFAIL)) {
                push_gossip(&mut body, node);
                entries += 1;
            }
        }
        let mut extensions = 0;
        if extended {
            let settings = &self.settings;
            for (kind, name) in
                [(extension::HOSTNAME, &settings.hostname), (extension::HUMAN_NAME, &settings.human_name)]
            {
                if !name.is_empty() {
                    push_extension(&mut body, kind, &[name, &[0]]);
                    extensions += 1;
                }
            }
            for (id, until) in &self.banned {
                let left = (until - self.facts.now).max(0) as u64 / 1000;
                push_extension(&mut body, extension::FORGOTTEN, &[id, &left.to_be_bytes()]);
                extensions += 1;
            }
            push_extension(&mut body, extension::SHARD, &[&self.me().shard]);
            extensions += 1;
        }
        self.message_with(kind, (entries as u16, extensions), 0, &body)
    }
}

fn push_gossip(out: &mut Vec<u8>, node: &Node) {
    out.extend_from_slice(&node.id);
    for time in [node.ping, node.pong] {
        out.extend_from_slice(&((time / 1000) as u32).to_be_bytes());
    }
    push_text(out, node.ip.as_bytes(), 46);
    for number in [node.port, node.bus, node.flags, 0, 0] {
        out.extend_from_slice(&number.to_be_bytes());
    }
}

/// Builds a PUBLISH body.
pub(super) fn publication(channel: &[u8], message: &[u8]) -> Vec<u8> {
    let lengths = [channel.len() as u32, message.len() as u32].map(u32::to_be_bytes);
    [&lengths[0], &lengths[1], channel, message].concat()
}

/// Builds an UPDATE body with a node's configuration.
pub(super) fn update(node: &Node) -> Vec<u8> {
    [&node.epoch.to_be_bytes()[..], &node.id, &node.slots.0[..]].concat()
}
