//! Redis Cluster support: the CLUSTER commands, routing by hash slot, key and slot migration, and the adapter between
//! the engine and the state machine in [`crate::cluster`].
//!
//! Outside cluster mode, the commands reply that cluster support is disabled. Clients and tools use that to detect the
//! mode.

mod answers;
mod backlog;
mod bus;
mod changes;
mod export;
mod following;
mod gate;
mod import;
mod migrate;
mod moves;
mod rebuild;

pub(super) use export::HELD;
pub use rebuild::Rebuild;

use super::{Call, Engine, EngineHandler};
use crate::bytes::crc16::SLOTS;
use crate::bytes::hash_bytes;
use crate::bytes::number::parse_i64;
use crate::cluster::{Cluster, Settings};
use crate::commands::Handled;
use crate::keyspace::Keyspace;
use crate::resp::Fault;
use export::Handover;
use migrate::Migration;
use moves::Move;

/// Whether this build supports cluster mode. Checking it lets the compiler remove the cluster code from other builds.
const IS_SUPPORTED: bool = cfg!(feature = "cluster");

crate::commands! {
    /// The cluster's commands.
    pub static TABLE: EngineHandler, group "cluster";

    /// Allows the next command to access a slot that this node is importing.
    "asking" {
        since "3.0.0", cost "O(1)",
        flags [FAST],
        args "",
        reply "any",
        also "connection",
        run changes::asking,
    }
    /// Inspects and manages the cluster.
    "cluster" {
        since "3.0.0", cost "Depends on subcommand",
        flags [],
        args "",
        reply "container",
    }
    /// Assigns slots to this node.
    "cluster|addslots" {
        since "3.0.0", cost "O(N) where N is the total number of hash slot arguments",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "slot:int...",
        reply "any",
        run changes::addslots,
    }
    /// Assigns slot ranges to this node.
    "cluster|addslotsrange" {
        since "7.0.0", cost "O(N) where N is the total number of the slots between the start slot and end slot arguments",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "range=(start-slot:int end-slot:int)...",
        reply "any",
        run changes::addslotsrange,
    }
    /// Increments the configuration epoch.
    "cluster|bumpepoch" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "",
        reply "any",
        tips "nondeterministic_output",
        run changes::bumpepoch,
    }
    /// Counts the nodes that report another as failing.
    "cluster|count-failure-reports" {
        since "3.0.0", cost "O(N) where N is the number of failure reports",
        flags [ADMIN STALE],
        args "node-id",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::reports,
    }
    /// Counts the keys of a slot.
    "cluster|countkeysinslot" {
        since "3.0.0", cost "O(1)",
        flags [STALE],
        args "slot:int",
        reply "any",
        marks [REPEATS WHOLE_KEYSPACE],
        run answers::countkeysinslot,
    }
    /// Marks slots as unassigned on this node.
    "cluster|delslots" {
        since "3.0.0", cost "O(N) where N is the total number of hash slot arguments",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "slot:int...",
        reply "any",
        run changes::delslots,
    }
    /// Marks slot ranges as unassigned on this node.
    "cluster|delslotsrange" {
        since "7.0.0", cost "O(N) where N is the total number of the slots between the start slot and end slot arguments",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "range=(start-slot:int end-slot:int)...",
        reply "any",
        run changes::delslotsrange,
    }
    /// Promotes this replica to replace its master.
    "cluster|failover" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "[options=(FORCE | TAKEOVER)]",
        reply "any",
        run changes::failover,
    }
    /// Removes all slots from this node.
    "cluster|flushslots" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "",
        reply "any",
        run changes::flushslots,
    }
    /// Removes a node from this node's view of the cluster.
    "cluster|forget" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "node-id",
        reply "any",
        run changes::forget,
    }
    /// Cancels the slot migrations that this node started.
    "cluster|cancelslotmigrations" {
        since "9.0.0", cost "O(N) where N is the number of moves",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "",
        reply "any",
        run moves::cancelslotmigrations,
    }
    /// Returns up to `count` keys of a slot.
    "cluster|getkeysinslot" {
        since "3.0.0", cost "O(N) where N is the number of requested keys",
        flags [STALE],
        args "slot:int count:int",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS WHOLE_KEYSPACE],
        run answers::getkeysinslot,
    }
    /// Returns the status of slot migrations.
    "cluster|getslotmigrations" {
        since "9.0.0", cost "O(N) where N is the number of moves",
        flags [ADMIN STALE],
        args "",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run moves::getslotmigrations,
    }
    /// Lists the subcommands.
    "cluster|help" {
        since "5.0.0", cost "O(1)",
        flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run help,
    }
    /// Returns the state of the cluster.
    "cluster|info" {
        since "3.0.0", cost "O(1)",
        flags [STALE],
        args "",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::info,
    }
    /// Returns the slot of a key.
    "cluster|keyslot" {
        since "3.0.0", cost "O(N) where N is the number of bytes in the key",
        flags [STALE],
        args "key",
        reply "any",
        marks [REPEATS],
        run answers::keyslot,
    }
    /// Returns the links to the other nodes.
    "cluster|links" {
        since "7.0.0", cost "O(N) where N is the total number of Cluster nodes",
        flags [STALE],
        args "",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::links,
    }
    /// Connects to another node and adds it to the cluster.
    "cluster|meet" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "ip port:int [cluster-bus-port:int]",
        reply "any",
        run changes::meet,
    }
    /// Atomically migrates slot ranges to other Cachelet nodes.
    "cluster|migrateslots" {
        since "9.0.0", cost "O(N) where N is the number of slots; the keys follow in the background",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "migration=(SLOTSRANGE range=(start-slot:int end-slot:int)... NODE node-id)...",
        reply "any",
        marks [WHOLE_KEYSPACE],
        run moves::migrateslots,
    }
    /// Returns the ID of this node.
    "cluster|myid" {
        since "3.0.0", cost "O(1)",
        flags [STALE],
        args "",
        reply "any",
        marks [REPEATS],
        run answers::myid,
    }
    /// Returns the ID of this node's shard.
    "cluster|myshardid" {
        since "7.2.0", cost "O(1)",
        flags [STALE],
        args "",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::myshardid,
    }
    /// Lists all known nodes in nodes.conf format.
    "cluster|nodes" {
        since "3.0.0", cost "O(N) where N is the total number of Cluster nodes",
        flags [STALE],
        args "",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::nodes,
    }
    /// Returns the replicas of a master.
    "cluster|replicas" {
        since "5.0.0", cost "O(N) where N is the number of replicas",
        flags [ADMIN STALE],
        args "node-id",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::replicas,
    }
    /// Makes this node the replica of a master.
    "cluster|replicate" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "node-id",
        reply "any",
        run changes::replicate,
    }
    /// Clears this node's cluster state.
    "cluster|reset" {
        since "3.0.0", cost "O(N) where N is the number of known nodes. The command may execute a FLUSHALL as a side effect",
        flags [ADMIN NOSCRIPT STALE],
        args "[reset-type=(HARD | SOFT)]",
        reply "any",
        run changes::reset,
    }
    /// Saves the cluster configuration file.
    "cluster|saveconfig" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "",
        reply "any",
        run changes::saveconfig,
    }
    /// Sets the epoch of a new node.
    "cluster|set-config-epoch" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "config-epoch:int",
        reply "any",
        run changes::setconfigepoch,
    }
    /// Sets the owner or migration state of a slot.
    "cluster|setslot" {
        since "3.0.0", cost "O(1)",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "slot:int subcommand=(IMPORTING importing | MIGRATING migrating | NODE node | STABLE)",
        reply "any",
        marks [WHOLE_KEYSPACE],
        run changes::setslot,
    }
    /// Returns the slots and nodes of each shard.
    "cluster|shards" {
        since "7.0.0", cost "O(N) where N is the total number of cluster nodes",
        flags [LOADING STALE],
        args "",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::shards,
    }
    /// Alias of CLUSTER REPLICAS.
    "cluster|slaves" {
        since "3.0.0", cost "O(N) where N is the number of replicas",
        flags [ADMIN STALE],
        args "node-id",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::replicas,
    }
    /// Lists the slot ranges and the nodes that serve them.
    "cluster|slots" {
        since "3.0.0", cost "O(N) where N is the total number of Cluster nodes",
        flags [LOADING STALE],
        args "",
        reply "any",
        tips "nondeterministic_output",
        marks [REPEATS],
        run answers::slots,
    }
    /// Transfers slot data between nodes. For internal use.
    "cluster|syncslots" {
        since "9.0.0", cost "Depends on the arguments",
        flags [ADMIN NO_ASYNC_LOADING STALE],
        args "subcommand name [argument...]",
        reply "any",
        run moves::syncslots,
    }
    /// Lets this connection read from a replica.
    "readonly" {
        since "3.0.0", cost "O(1)",
        flags [FAST LOADING STALE],
        args "",
        reply "any",
        also "connection",
        marks [REPEATS],
        run changes::readonly,
    }
    /// Turns off READONLY mode for this connection.
    "readwrite" {
        since "3.0.0", cost "O(1)",
        flags [FAST LOADING STALE],
        args "",
        reply "any",
        also "connection",
        marks [REPEATS],
        run changes::readonly,
    }
}

crate::commands! {
    /// What moves keys between servers.
    pub static GENERIC: EngineHandler, group "generic";

    /// Moves keys to another server.
    "migrate" {
        since "2.6.0", cost "O(N) where N is the number of keys, plus the cost of DUMP, DEL and RESTORE", flags [WRITE MOVABLEKEYS],
        args "host port:int key@RW.access.delete destination-db:int timeout:int [COPY] [REPLACE] [authentication=(AUTH auth | AUTH2 auth2=(username password))] [KEYS keys@?RW.access.delete.incomplete...]",
        reply "simple",
        tips "nondeterministic_output",
        also "dangerous",
        keys_by migrate::keys_by,
        marks [BULK],
        secret "5 AUTH 1 AUTH2 2 -COPY 0 -REPLACE 0 -KEYS *",
        run migrate::migrate,
    }
}

/// This server's part in a cluster, and the keys that it is moving to or from other servers.
#[derive(Default)]
pub struct ClusterNode {
    /// The state machine. `None` unless cluster mode is enabled.
    state: Option<Box<Cluster>>,
    /// The `cluster-*` parameters, which can be set before cluster mode is enabled.
    settings: Settings,
    /// Slots that are being exported, imported or dropped.
    handover: Handover,
    /// CLUSTER MIGRATESLOTS: the migrations in progress, and the latest finished ones.
    moves: Vec<Move>,
    /// MIGRATE commands in progress. They also work outside cluster mode.
    migrations: Vec<Migration>,
    /// How many links were closed for exceeding `cluster-link-sendbuf-limit`.
    overflowed_links: u64,
    /// Caches [`ClusterNode::routes_commands`], which every command reads.
    routes_commands: bool,
}

impl ClusterNode {
    /// Whether cluster mode is enabled.
    pub(super) fn is_enabled(&self) -> bool {
        IS_SUPPORTED && self.state.is_some()
    }

    /// The state machine, if cluster mode is enabled.
    pub(super) fn state(&self) -> Option<&Cluster> {
        self.state.as_deref()
    }

    /// Whether a command may be redirected to another node, or may have to wait for keys in transit.
    #[inline(always)]
    pub(super) fn routes_commands(&self) -> bool {
        IS_SUPPORTED && self.routes_commands
    }

    /// Changes the settings, and passes them on to the state machine.
    pub(super) fn configure(&mut self, change: impl FnOnce(&mut Settings)) {
        change(&mut self.settings);
        if let Some(cluster) = &mut self.state {
            cluster.settings = self.settings.clone();
        }
    }

    fn set_enabled(&mut self, keyspace: &mut Keyspace, is_enabled: bool, started_us: i64) {
        self.state = is_enabled.then(|| {
            let seed = hash_bytes(keyspace.seed ^ 0x636c_7573, &started_us.to_le_bytes());
            Box::new(Cluster::new(seed, self.settings.clone()))
        });
        keyspace.is_clustered = is_enabled;
        self.refresh_routing();
    }

    fn refresh_routing(&mut self) {
        self.routes_commands = self.state.is_some() || self.holds_slots() || self.has_migrations();
    }
}

fn help(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    super::help(engine, call)
}

/// Returns the cluster state, or an error if cluster mode is disabled.
fn require(engine: &Engine) -> Result<&Cluster, Fault> {
    engine.cluster.state.as_deref().ok_or(DISABLED)
}

/// Like [`require`], for commands that change the cluster. Also fails if the host manages the slots.
fn require_mut(engine: &mut Engine) -> Result<&mut Cluster, Fault> {
    let cluster = engine.cluster.state.as_deref_mut().ok_or(DISABLED)?;
    if cluster.is_hosted() {
        return Err(Fault::Text("ERR This node's slots are managed by the host application"));
    }
    Ok(cluster)
}

const DISABLED: Fault = Fault::Text("ERR This instance has cluster support disabled");

fn read_slot(text: &[u8]) -> Result<u16, Fault> {
    let slot = parse_i64(text).and_then(|slot| u16::try_from(slot).ok()).filter(|&slot| slot < SLOTS);
    slot.ok_or(Fault::Text("ERR Invalid or out of range slot"))
}

#[cfg(test)]
mod failover_simulation;
#[cfg(test)]
mod simulation;
