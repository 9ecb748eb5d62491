//! Routes commands by hash slot. A command that this node cannot serve gets a MOVED or ASK redirection, or a CROSSSLOT,
//! TRYAGAIN or CLUSTERDOWN error.

use super::ClusterNode;
use crate::bytes::key_slot;
use crate::cluster::{Cluster, ME, Node, flag};
use crate::commands::spec::{Spec, flags};
use crate::engine::clients::session::ClusterFlags;
use crate::engine::{Command, Engine, Session};
use crate::keyspace::Keyspace;
use crate::rdb::pages::{load_key, to_fault};
use crate::resp::{Args, Fault};

pub(in crate::engine) const CROSS_SLOT: Fault = Fault::Text("CROSSSLOT Keys in request don't hash to the same slot");
const TRY_AGAIN: Fault = Fault::Text("TRYAGAIN Multiple keys request during rehashing of slot");
const UNSERVED: Fault = Fault::Text("CLUSTERDOWN Hash slot not served");
const DOWN: Fault = Fault::Text("CLUSTERDOWN The cluster is down");
const READS_ONLY: Fault = Fault::Text("CLUSTERDOWN The cluster is down and only accepts read commands");
const UNCHECKED_WRITE: Fault = Fault::Text(
    "ERR this.db cannot write to a shard of a cluster, because its slots may have moved. Use await this.call(), or cluster()",
);

/// A summary of the keys of a request.
#[derive(Default)]
struct Keys {
    slot: Option<u16>,
    count: usize,
    missing: usize,
    fault: Option<Fault>,
    is_moving: bool,
}

impl Keys {
    fn see(&mut self, cluster: &Cluster, keyspace: &mut Keyspace, key: &[u8], may_miss: bool) {
        if self.fault.is_some() {
            return;
        }
        let slot = key_slot(key);
        match self.slot {
            Some(first) if first != slot => return self.fault = Some(CROSS_SLOT),
            Some(_) => {}
            None => {
                self.slot = Some(slot);
                if cluster.owner(slot).is_none() {
                    return self.fault = Some(UNSERVED);
                }
                let (to, from) = cluster.moves(slot);
                self.is_moving = to.is_some() || from.is_some();
            }
        }
        if self.is_moving && !may_miss {
            self.fault = load_key(keyspace, 0, key).err().map(to_fault);
        }
        self.count += 1;
        self.missing += (self.is_moving && !may_miss && !keyspace.keys(0).exists(key)) as usize;
    }
}

/// Whether a command's key arguments are shard channels instead of keys.
fn uses_channels(spec: &Spec) -> bool {
    spec.has(flags::PUBSUB)
}

/// Builds a MOVED or ASK redirection to `node`.
fn redirection(cluster: &Cluster, word: &str, slot: u16, node: &Node) -> Fault {
    let port = if node.key == ME { cluster.announced_port() } else { node.port };
    let name = cluster.endpoint(node).unwrap_or_default();
    // A host that manages the slots may identify nodes by a name without a port.
    let port = if port == 0 && cluster.is_hosted() { String::new() } else { format!(":{port}") };
    Fault::made(format!("{word} {slot} {name}{port}"))
}

/// Checks that this node can serve the requests, and returns the slot of their keys, if any. The error is the reply for
/// the client.
fn route(
    cluster: &Cluster,
    keyspace: &mut Keyspace,
    requests: &[(&Spec, Args)],
    cluster_flags: ClusterFlags,
    writes: bool,
) -> Result<Option<u16>, Fault> {
    let mut keys = Keys::default();
    for (spec, args) in requests {
        spec.visit_keys(*args, &mut |at, _| keys.see(cluster, keyspace, args.at(at), uses_channels(spec)));
    }
    if let Some(fault) = keys.fault {
        return Err(fault);
    }
    let Some(slot) = keys.slot else { return Ok(None) };
    let some = |flag: u32| requests.iter().any(|(spec, _)| spec.has(flag));
    let uses_channels = requests.iter().any(|(spec, _)| uses_channels(spec));
    if writes && cluster_flags.skips_slot_check {
        return Err(UNCHECKED_WRITE);
    }
    if !cluster.is_ok() {
        match (uses_channels, cluster.settings.reads_when_down) {
            (true, _) if !cluster.settings.shard_channels_when_down => return Err(DOWN),
            (true, _) => {}
            (_, false) => return Err(DOWN),
            (_, true) if writes => return Err(READS_ONLY),
            _ => {}
        }
    }
    let (to, from) = cluster.moves(slot);
    if (to.is_some() || from.is_some()) && requests.iter().any(|(spec, _)| spec.name == "migrate") {
        return Ok(Some(slot));
    }
    let owner = cluster.owner(slot).ok_or(UNSERVED)?;
    if let Some(to) = to.filter(|to| keys.missing > 0 && (to.key != ME || keys.missing < keys.count)) {
        return Err(if keys.missing < keys.count { TRY_AGAIN } else { redirection(cluster, "ASK", slot, to) });
    }
    if from.is_some() && (cluster_flags.asking || some(flags::ASKING)) {
        return if keys.count > 1 && keys.missing > 0 { Err(TRY_AGAIN) } else { Ok(Some(slot)) };
    }
    let serves = owner.key == ME
        || cluster.me().is(flag::REPLICA)
            && cluster.me().master == owner.key
            && (cluster_flags.read_only || uses_channels)
            && !writes;
    if serves { Ok(Some(slot)) } else { Err(redirection(cluster, "MOVED", slot, owner)) }
}

impl ClusterNode {
    /// The fast path of routing: whether this node can certainly serve a data command. If not, the full check decides.
    #[inline(never)]
    pub(in crate::engine) fn serves_locally(&self, session: &Session, command: &Command, args: Args) -> bool {
        let Some(cluster) = self.state.as_deref().filter(|_| super::IS_SUPPORTED) else { return false };
        let needs_full_check = session.cluster_flags.asking || session.cluster_flags.skips_slot_check;
        if needs_full_check || self.holds_slots() || self.has_migrations() {
            return false;
        }
        let (mut first, mut is_one) = (None, true);
        command.spec.visit_keys(args, &mut |at, _| {
            let slot = key_slot(args.at(at));
            is_one &= *first.get_or_insert(slot) == slot;
        });
        is_one && first.is_none_or(|slot| cluster.is_mine(slot))
    }

    /// Returns a redirection or another error if this node cannot serve the command's keys.
    pub(in crate::engine) fn check_slots(
        &self,
        keyspace: &mut Keyspace,
        session: &mut Session,
        command: Command,
        args: Args,
        writes: bool,
    ) -> Result<(), Fault> {
        let Some(cluster) = self.state.as_deref().filter(|_| super::IS_SUPPORTED) else { return Ok(()) };

        let cluster_flags = session.cluster_flags;
        let (is_exec, is_inside) = (command.spec.name == "exec", session.transaction.is_some());
        // ASKING applies to the next command, or to the next transaction.
        session.cluster_flags.asked = cluster_flags.asking;
        session.cluster_flags.asking = cluster_flags.asking && (is_inside && !is_exec || command.spec.name == "multi");
        match session.transaction.as_ref().filter(|_| is_exec) {
            Some(transaction) => {
                let queue: Vec<_> =
                    transaction.queue.iter().map(|(command, args)| (command.spec, args.args())).collect();
                route(cluster, keyspace, &queue, cluster_flags, writes)
            }
            None if command.spec.visits_keys() => {
                route(cluster, keyspace, &[(command.spec, args)], cluster_flags, writes)
            }
            None => Ok(None),
        }
        .map(|_| ())
    }

    /// Checks that a script's command can be served here, and returns the slot of its keys.
    pub(in crate::engine) fn route_for_script(
        &self,
        keyspace: &mut Keyspace,
        cluster_flags: ClusterFlags,
        spec: &'static Spec,
        args: Args,
        is_read_only: bool,
    ) -> Result<Option<u16>, Fault> {
        let Some(cluster) = self.state.as_deref().filter(|_| super::IS_SUPPORTED) else { return Ok(None) };
        let cluster_flags = ClusterFlags { asking: cluster_flags.asked, ..cluster_flags };
        let writes = spec.has(flags::WRITE);
        let found = route(cluster, keyspace, &[(spec, args)], cluster_flags, writes).map_err(|fault| match fault {
            CROSS_SLOT => {
                let name = spec.name;
                Fault::made(format!(
                    "ERR Command '{name}' in script attempted to access keys that don't hash to the same slot"
                ))
            }
            UNCHECKED_WRITE => UNCHECKED_WRITE,
            UNSERVED => Fault::Text("ERR Script attempted to access a slot not served"),
            DOWN => Fault::Text("ERR Script attempted to execute a command while the cluster is down"),
            READS_ONLY => {
                Fault::Text("ERR Script attempted to execute a write command while the cluster is down and readonly")
            }
            _ => Fault::Text("ERR Script attempted to access a non local key in a cluster node"),
        })?;
        // A script that may write can only have started before the slot was held, and the export waits for it.
        if is_read_only && found.is_some_and(|found| self.holds_slot(found)) {
            return Err(super::export::HELD);
        }
        Ok(found)
    }
}

impl Engine {
    /// Redirects blocked clients, and ends shard channel subscriptions, for slots that this node no longer serves.
    pub(super) fn redirect_waiting(&mut self) {
        let serves = |cluster: &Cluster, name: &[u8]| {
            let owner = cluster.owner(key_slot(name)).map(|node| node.key);
            owner == Some(ME) || owner.is_some() && owner == Some(cluster.me().master)
        };
        let Some(cluster) = self.cluster.state.as_deref() else { return };
        let left: Vec<Box<[u8]>> = self.subscriptions.shards().filter(|name| !serves(cluster, name)).cloned().collect();
        left.iter().for_each(|name| self.end_shard_channel(name));
        let waits_for_keys =
            |session: &Session| session.blocked.as_ref().is_some_and(|blocked| !blocked.wait.keys.is_empty());
        for id in self.sessions.select(&waits_for_keys) {
            let Some(cluster) = self.cluster.state.as_deref() else { return };
            let Some(session) = self.sessions.get(id) else { continue };
            let Some(blocked) = &session.blocked else { continue };
            let slot = key_slot(&blocked.wait.keys[0]);
            let (_, from) = cluster.moves(slot);
            let reads = session.cluster_flags.read_only && !blocked.command.spec.has(flags::WRITE);
            let fault = match cluster.owner(slot) {
                _ if !cluster.is_ok() => DOWN,
                None => UNSERVED,
                Some(owner) if owner.key == ME || from.is_some() || reads && cluster.me().master == owner.key => {
                    continue;
                }
                Some(owner) => redirection(cluster, "MOVED", slot, owner),
            };
            self.unblock_with(id, |reply| reply.error(&fault));
        }
    }
}
