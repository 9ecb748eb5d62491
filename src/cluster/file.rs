//! Reads and writes `nodes.conf`, and formats the nearly identical output of CLUSTER NODES.
//!
//! ```text
//! id ip:port@bus[,hostname][,name=value]... flags master|- ping pong epoch connected|disconnected a-b c [s->-id] [s-<-id]
//! vars currentEpoch n lastVoteEpoch n
//! ```

use super::node::{NO_ID, flag};
use super::{Cluster, Key, ME, NOBODY, Node, NodeId};
use crate::bytes::crc16::SLOTS;
use std::fmt::Write;

/// A parse error in `nodes.conf`, with its one-based line number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadFile(pub usize);

/// A node's slots as inclusive ranges.
pub fn ranges(node: &Node) -> Vec<(u16, u16)> {
    node.slots.ranges()
}

impl Cluster {
    /// Formats a node's line. With `in_file`, includes the auxiliary fields that only `nodes.conf` has.
    pub fn line(&self, node: &Node, in_file: bool) -> String {
        let (me, is_me) = (self.me(), node.key == ME);
        let (port, bus) = if is_me { (self.announced_port(), self.announced_bus()) } else { (node.port, node.bus) };
        let mut line = format!("{} {}:{port}@{bus}", node.name(), self.ip_of(node));
        let hostname = self.hostname_of(node);
        if !hostname.is_empty() || in_file {
            let _ = write!(line, ",{hostname}");
        }
        if in_file {
            let shard = String::from_utf8_lossy(&node.shard);
            let _ = write!(line, ",tls-port=0,shard-id={}", if node.shard == NO_ID { node.name() } else { &shard });
        }
        let flags = node.flags | if is_me && self.settings.no_failover { flag::NOFAILOVER } else { 0 };
        let names: Vec<&str> = flag::NAMES.iter().filter(|(one, _)| flags & one != 0).map(|(_, name)| *name).collect();
        let names = if names.is_empty() { "noflags".into() } else { names.join(",") };
        let master = self.node(node.master);
        let is_linked = is_me || node.link.is_some() || self.is_hosted();
        let epoch = if node.is(flag::REPLICA) { master.map_or(0, |master| master.epoch) } else { node.epoch };
        let _ = write!(
            line,
            " {names} {} {} {} {epoch} {}",
            master.map_or("-", Node::name),
            node.ping,
            node.pong,
            if is_linked { "connected" } else { "disconnected" }
        );
        for (start, end) in ranges(node) {
            let _ = if start == end { write!(line, " {start}") } else { write!(line, " {start}-{end}") };
        }
        if node.key == me.key {
            for &(slot, is_importing, other) in &self.moving {
                let other = self.node(other).map_or("", Node::name);
                let _ = write!(line, " [{slot}-{}-{other}]", if is_importing { '<' } else { '>' });
            }
        }
        line
    }

    /// A node's IP address as announced to others.
    pub fn ip_of<'a>(&'a self, node: &'a Node) -> std::borrow::Cow<'a, str> {
        match node.key == ME && !self.settings.ip.is_empty() {
            true => String::from_utf8_lossy(&self.settings.ip),
            false => (&*node.ip).into(),
        }
    }

    /// A node's preferred endpoint for clients. `None` means that clients should keep using the address they connected
    /// to.
    pub fn endpoint(&self, node: &Node) -> Option<String> {
        match self.settings.endpoint {
            0 => Some(self.ip_of(node).into_owned()),
            1 => Some(self.hostname_of(node))
                .filter(|name| !name.is_empty())
                .map_or("?".into(), |name| name.into_owned())
                .into(),
            _ => None,
        }
    }

    /// A node's announced hostname.
    pub fn hostname_of<'a>(&'a self, node: &'a Node) -> std::borrow::Cow<'a, str> {
        match node.key == ME {
            true => String::from_utf8_lossy(&self.settings.hostname),
            false => (&*node.hostname).into(),
        }
    }

    /// The text of `nodes.conf`.
    pub fn save(&self) -> String {
        let mut text = String::new();
        for node in self.nodes.iter().filter(|node| !node.is(flag::HANDSHAKE)) {
            text.push_str(&self.line(node, true));
            text.push('\n');
        }
        let _ = writeln!(text, "vars currentEpoch {} lastVoteEpoch {}", self.epoch, self.voted);
        text
    }

    /// Loads the contents of a `nodes.conf`.
    pub fn load(&mut self, text: &str) -> Result<(), BadFile> {
        let lines = || text.lines().enumerate().filter(|(_, line)| !line.is_empty());
        // Create all nodes first, because a line can refer to nodes that are listed later.
        let mut keys = Vec::new();
        for (at, line) in lines() {
            keys.push(self.load_node(line).ok_or(BadFile(at + 1))?);
        }
        for ((at, line), key) in lines().zip(keys) {
            self.load_rest(line, key).ok_or(BadFile(at + 1))?;
        }
        let highest = self.nodes.iter().map(|node| node.epoch).max().unwrap_or(0);
        self.epoch = self.epoch.max(highest);
        self.is_unsaved = false;
        Ok(())
    }

    fn load_node(&mut self, line: &str) -> Option<Key> {
        let words: Vec<&str> = line.split(' ').collect();
        if words[0] == "vars" {
            for pair in words[1..].as_chunks::<2>().0 {
                match pair[0] {
                    "currentEpoch" => self.epoch = pair[1].parse().ok()?,
                    "lastVoteEpoch" => self.voted = pair[1].parse().ok()?,
                    _ => {}
                }
            }
            return Some(NOBODY);
        }
        let id: NodeId = words[0].as_bytes().try_into().ok()?;
        let flags = words.get(2)?.split(',');
        let flags = flags.filter_map(|name| flag::NAMES.iter().find(|(_, known)| *known == name));
        let flags = flags.fold(0, |all, (one, _)| all | one);
        let key = match flags & flag::MYSELF != 0 {
            true => ME,
            false if self.is_full() => return None,
            false => self.add(id, 0),
        };
        let (address, more) = words.get(1)?.split_once(',').unwrap_or((words[1], ""));
        let (ip, ports) = address.rsplit_once(':')?;
        let (port, bus) = ports.split_once('@')?;
        let (port, bus) = (port.parse().ok()?, bus.parse().ok()?);
        let mut more = more.split(',');
        let hostname = more.next().unwrap_or_default().to_owned();
        let shard =
            more.find_map(|pair| pair.strip_prefix("shard-id=")).and_then(|shard| shard.as_bytes().try_into().ok());
        let node = self.node_mut(key)?;
        (node.id, node.flags, node.ip, node.shard) = (id, flags, ip.into(), shard.unwrap_or(id));
        // This node's own ports and hostname come from the current configuration, not from the file.
        if key != ME {
            (node.port, node.bus, node.hostname) = (port, bus, hostname);
            node.failed = 1;
        }
        Some(key)
    }

    fn load_rest(&mut self, line: &str, key: Key) -> Option<()> {
        if key == NOBODY {
            return Some(());
        }
        let words: Vec<&str> = line.split(' ').collect();
        let master = match *words.get(3)? {
            "-" => NOBODY,
            id => self.find(id.as_bytes())?.key,
        };
        let epoch = words.get(6)?.parse().ok()?;
        let node = self.node_mut(key)?;
        // The epoch on a replica's line is that of its master.
        (node.master, node.epoch) = (master, if node.is(flag::REPLICA) { 0 } else { epoch });
        for word in words.iter().skip(8) {
            if let Some(moving) = word.strip_prefix('[').and_then(|word| word.strip_suffix(']')) {
                let (slot, rest) = moving.split_once('-')?;
                let (way, other) = rest.split_once('-')?;
                let other = self.find(other.as_bytes())?.key;
                self.moving.push((slot.parse().ok().filter(|&slot| slot < SLOTS)?, way == "<", other));
                continue;
            }
            let (start, end) = word.split_once('-').unwrap_or((word, word));
            let (start, end): (u16, u16) = (start.parse().ok()?, end.parse().ok()?);
            (end < SLOTS).then_some(())?;
            (start..=end).for_each(|slot| self.set_owner(slot, key));
        }
        Some(())
    }
}
