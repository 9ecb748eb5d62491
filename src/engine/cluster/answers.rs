//! The read-only CLUSTER subcommands, which report the slot map, the nodes and the keys of a slot.

use super::bus::host;
use super::require;
use crate::bytes::crc16::SLOTS;
use crate::bytes::key_slot;
use crate::bytes::number::parse_i64;
use crate::cluster::{Cluster, ME, NO_ID, Node, flag, ranges};
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine};
use crate::resp::{Fault, Reply};
use crate::structures::order::{sort_by, sort_by_key};
use std::fmt::Write;

pub(super) fn keyslot(engine: &mut Engine, mut call: Call) -> Handled {
    require(engine)?;
    let slot = key_slot(call.args.at(2));
    call.reply().int(slot as i64);
    Ok(Outcome::Done)
}

pub(super) fn countkeysinslot(engine: &mut Engine, mut call: Call) -> Handled {
    require(engine)?;
    let slot = parse_i64(call.args.at(2)).ok_or(Fault::NotInteger)?;
    let slot = u16::try_from(slot).ok().filter(|&slot| slot < SLOTS).ok_or(Fault::Text("ERR Invalid slot"))?;
    let count = engine.cluster.visit_slot(&engine.keyspace, slot, usize::MAX, &mut |_| {})?;
    call.reply().count(count);
    Ok(Outcome::Done)
}

pub(super) fn getkeysinslot(engine: &mut Engine, mut call: Call) -> Handled {
    require(engine)?;
    let (slot, limit) = (parse_i64(call.args.at(2)), parse_i64(call.args.at(3)));
    let (slot, limit) = slot.zip(limit).ok_or(Fault::NotInteger)?;
    let slot = u16::try_from(slot).ok().filter(|&slot| slot < SLOTS).zip(usize::try_from(limit).ok());
    let (slot, limit) = slot.ok_or(Fault::Text("ERR Invalid slot or number of keys"))?;
    let mut reply = call.reply();
    let mark = reply.defer();
    let count = engine.cluster.visit_slot(&engine.keyspace, slot, limit, &mut |entry| reply.bulk(entry.key()))?;
    reply.fill_array(mark, count);
    Ok(Outcome::Done)
}

pub(super) fn myid(engine: &mut Engine, mut call: Call) -> Handled {
    let cluster = require(engine)?;
    call.reply().bulk(&cluster.me().id);
    Ok(Outcome::Done)
}

pub(super) fn myshardid(engine: &mut Engine, mut call: Call) -> Handled {
    let cluster = require(engine)?;
    call.reply().bulk(&cluster.me().shard);
    Ok(Outcome::Done)
}

pub(super) fn nodes(engine: &mut Engine, mut call: Call) -> Handled {
    let cluster = require(engine)?;
    let lines: String = cluster.nodes().iter().map(|node| cluster.line(node, false) + "\n").collect();
    call.reply().verbatim("txt", lines.as_bytes());
    Ok(Outcome::Done)
}

pub(super) fn replicas(engine: &mut Engine, mut call: Call) -> Handled {
    let cluster = require(engine)?;
    let master = cluster.named(call.args.at(2))?;
    if cluster.node(master).is_some_and(|node| node.is(flag::REPLICA)) {
        return Err(Fault::Text("ERR The specified node is not a master"));
    }
    let replicas: Vec<&Node> = cluster.nodes().iter().filter(|node| node.master == master).collect();
    let mut reply = call.reply();
    reply.array(replicas.len());
    replicas.into_iter().for_each(|node| reply.bulk(cluster.line(node, false).as_bytes()));
    Ok(Outcome::Done)
}

pub(super) fn reports(engine: &mut Engine, mut call: Call) -> Handled {
    let count = require(engine)?.count_reports(call.args.at(2))?;
    call.reply().count(count);
    Ok(Outcome::Done)
}

pub(super) fn links(engine: &mut Engine, call: Call) -> Handled {
    let cluster = require(engine)?;
    let links = cluster.nodes().iter().flat_map(|node| {
        let (to, from) = (node.link.map(|link| ("to", link)), node.inbound.map(|link| ("from", link)));
        to.into_iter().chain(from).map(move |(direction, link)| (node, direction, link))
    });
    let links: Vec<_> = links.collect();
    let mut reply = Reply::new(call.out, call.resp3);
    reply.array(links.len());
    for (node, direction, link) in links {
        let session = engine.sessions.get(link);
        reply.map(6);
        let (created, unsent) = session.map_or((0, 0), |session| (session.created, session.unsent() as i64));
        for (name, text) in [("direction", direction), ("node", node.name())] {
            reply.bulk(name.as_bytes());
            reply.bulk(text.as_bytes());
        }
        reply.bulk(b"create-time");
        reply.int(created);
        reply.bulk(b"events");
        reply.bulk(if unsent > 0 { b"rw" } else { b"r" });
        for name in ["send-buffer-allocated", "send-buffer-used"] {
            reply.bulk(name.as_bytes());
            reply.int(unsent);
        }
    }
    Ok(Outcome::Done)
}

pub(super) fn info(engine: &mut Engine, mut call: Call) -> Handled {
    let cluster = require(engine)?;
    let slots = |flags: u16| -> usize {
        cluster.nodes().iter().filter(|node| flags == 0 || node.is(flags)).map(|node| node.count).sum()
    };
    let (all, suspected, failed) = (slots(0), slots(flag::PFAIL), slots(flag::FAIL));
    let epoch = cluster.node(cluster.me().master).unwrap_or(cluster.me()).epoch;
    let mut text = format!("cluster_state:{}\r\n", if cluster.is_ok() { "ok" } else { "fail" });
    for (name, value) in [
        ("slots_assigned", all as u64),
        ("slots_ok", (all - suspected - failed) as u64),
        ("slots_pfail", suspected as u64),
        ("slots_fail", failed as u64),
        ("known_nodes", cluster.nodes().len() as u64),
        ("size", cluster.size() as u64),
        ("current_epoch", cluster.epoch()),
        ("my_epoch", epoch),
    ] {
        let _ = write!(text, "cluster_{name}:{value}\r\n");
    }
    for (at, way) in ["sent", "received"].iter().enumerate() {
        let counts: Vec<_> =
            cluster.counts().map(|(name, counts)| (name, counts[at])).filter(|(_, count)| *count > 0).collect();
        for (name, count) in &counts {
            let _ = write!(text, "cluster_stats_messages_{name}_{way}:{count}\r\n");
        }
        let total: u64 = counts.iter().map(|(_, count)| count).sum();
        let _ = write!(text, "cluster_stats_messages_{way}:{total}\r\n");
    }
    let _ = write!(text, "total_cluster_links_buffer_limit_exceeded:{}\r\n", engine.cluster.overflowed_links);
    call.reply().verbatim("txt", text.as_bytes());
    Ok(Outcome::Done)
}

/// The IP address and hostname of a node, except the one that is its preferred endpoint.
fn other_names(cluster: &Cluster, node: &Node) -> Vec<(&'static str, String)> {
    let (kind, hostname) = (cluster.settings.endpoint, cluster.hostname_of(node));
    let mut names = Vec::new();
    if kind != 0 {
        names.push(("ip", cluster.ip_of(node).into_owned()));
    }
    if kind != 1 && !hostname.is_empty() {
        names.push(("hostname", hostname.into_owned()));
    }
    names
}

fn write_endpoint(cluster: &Cluster, node: &Node, reply: &mut Reply) {
    match cluster.endpoint(node) {
        Some(name) => reply.bulk(name.as_bytes()),
        None => reply.null(),
    }
}

fn port(cluster: &Cluster, node: &Node) -> i64 {
    if node.key == ME { cluster.announced_port() as i64 } else { node.port as i64 }
}

fn offset(cluster: &Cluster, node: &Node) -> u64 {
    if node.key == ME { cluster.facts.offset } else { node.offset }
}

/// The master and its replicas that can serve. A replica at the offset 0 has never synchronized.
fn serving<'a>(cluster: &'a Cluster, master: &'a Node) -> impl Iterator<Item = &'a Node> {
    let can_serve = |node: &&Node| !node.is(flag::FAIL) && offset(cluster, node) > 0;
    let replicas = cluster.nodes().iter().filter(|node| node.master == master.key).filter(can_serve);
    std::iter::once(master).chain(replicas)
}

pub(super) fn slots(engine: &mut Engine, mut call: Call) -> Handled {
    engine.inform_cluster();
    let cluster = require(engine)?;
    // A node that has met no other does not know its own address, and some clients skip a node without one. Use the
    // address that the client connected to.
    let here = engine.sessions.get(call.session).map_or("", |session| host(&session.local_address));
    let mut owned: Vec<((u16, u16), &Node)> =
        cluster.nodes().iter().flat_map(|node| ranges(node).into_iter().map(move |range| (range, node))).collect();
    sort_by_key(&mut owned, |(range, _)| *range);
    let mut reply = call.reply();
    reply.array(owned.len());
    for ((start, end), master) in owned {
        let nodes: Vec<&Node> = serving(cluster, master).collect();
        reply.array(2 + nodes.len());
        reply.int(start as i64);
        reply.int(end as i64);
        for node in nodes {
            reply.array(4);
            match cluster.endpoint(node) {
                Some(name) if name.is_empty() && node.key == ME => reply.bulk(here.as_bytes()),
                _ => write_endpoint(cluster, node, &mut reply),
            }
            reply.int(port(cluster, node));
            reply.bulk(&node.id);
            let names = other_names(cluster, node);
            reply.map(names.len());
            for (name, text) in names {
                reply.bulk(name.as_bytes());
                reply.bulk(text.as_bytes());
            }
        }
    }
    Ok(Outcome::Done)
}

pub(super) fn shards(engine: &mut Engine, mut call: Call) -> Handled {
    engine.inform_cluster();
    let cluster = require(engine)?;
    let shard = |node: &Node| if node.shard == NO_ID { node.id } else { node.shard };
    let known = cluster.nodes().iter().filter(|node| !node.is(flag::HANDSHAKE));
    let mut shards: Vec<_> = known.clone().map(shard).collect();
    sort_by(&mut shards, Ord::cmp);
    shards.dedup();
    let mut reply = call.reply();
    reply.array(shards.len());
    for one in shards {
        let mut nodes: Vec<&Node> = known.clone().filter(|node| shard(node) == one).collect();
        sort_by_key(&mut nodes, |node| !node.is(flag::MASTER));
        let ranges: Vec<(u16, u16)> = nodes.iter().flat_map(|node| ranges(node)).collect();
        reply.map(2);
        reply.bulk(b"slots");
        reply.array(2 * ranges.len());
        for (start, end) in ranges {
            reply.int(start as i64);
            reply.int(end as i64);
        }
        reply.bulk(b"nodes");
        reply.array(nodes.len());
        for node in nodes {
            let hostname = cluster.hostname_of(node);
            reply.map(7 + !hostname.is_empty() as usize);
            reply.bulk(b"id");
            reply.bulk(&node.id);
            reply.bulk(b"port");
            reply.int(port(cluster, node));
            reply.bulk(b"ip");
            reply.bulk(cluster.ip_of(node).as_bytes());
            reply.bulk(b"endpoint");
            write_endpoint(cluster, node, &mut reply);
            if !hostname.is_empty() {
                reply.bulk(b"hostname");
                reply.bulk(hostname.as_bytes());
            }
            let offset = offset(cluster, node);
            let is_loading = node.is(flag::REPLICA) && offset == 0;
            let health = if node.is(flag::FAIL) {
                "fail"
            } else if is_loading {
                "loading"
            } else {
                "online"
            };
            reply.bulk(b"role");
            reply.bulk(if node.is(flag::REPLICA) { b"replica" } else { b"master" });
            reply.bulk(b"replication-offset");
            reply.int(offset as i64);
            reply.bulk(b"health");
            reply.bulk(health.as_bytes());
        }
    }
    Ok(Outcome::Done)
}
