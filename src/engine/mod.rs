//! The engine: sessions, admission, and everything that a command causes beyond changing its own keys.
//!
//! It is synchronous and does no I/O. A host opens sessions, sets the clock, and passes in bytes ([`Engine::receive`])
//! or parsed commands ([`Engine::call`]). It then collects the output ([`Engine::next_listed`], [`Sessions::output`]),
//! the effects ([`EffectStream::take`]) and the time of the next [`Engine::tick`].
//!
//! A *session* is the state of one client or connection. *Admission* is the checks before a command, such as ACLs and
//! memory. An *effect* is a deterministic command that replays a change, for the log, the replicas and the host.
//!
//! [`Engine`] is made of parts that each own their state. A part takes other parts as arguments, and never the engine.
//! The methods of [`Engine`] do the work that spans parts, such as running a command or closing a session.
//!
//! # Areas
//!
//! Start reading at `command`. Each area's `mod.rs` lists its modules, and `tests/layers.rs` rejects cycles among those.
//!
//! | Area | Purpose |
//! | --- | --- |
//! | `host` | The host's entry points for sockets, timers and storage |
//! | `command` | The path of a command: parsing, admission, execution and output |
//! | `clients` | Sessions and the commands that manage them |
//! | `acl` | Users and permissions |
//! | `features` | Transactions, blocking commands, pub/sub and client tracking |
//! | `scripts` | Lua scripts and functions |
//! | `expiry` | Active and deferred expiration |
//! | `residency` | Loads data from the store, and moves it out |
//! | `memory` | Measures memory, compacts it and evicts keys |
//! | `storage` | Effects, snapshots, recovery and imports |
//! | `replication`, `cluster`, `sentinel` | Other servers |
//! | `admin` | Configuration, INFO and diagnostics |
//! | `tests` | Test helpers and the simulation of networks |
//!
//! Commands that need only the keyspace are in [`mod@crate::commands`].

mod acl;
mod admin;
mod clients;
mod cluster;
mod command;
mod expiry;
mod features;
mod host;
mod memory;
mod replication;
mod residency;
mod scripts;
mod sentinel;
mod storage;

pub use acl::scope::scope_includes;
pub use acl::{Acl, Entropy};
pub use admin::config::{Config, Directive, read_directives};
pub use admin::hot_keys::HotKeys;
pub use admin::metrics::{CommandStats, Metrics, Stats, Stopwatch};
pub use admin::shutdown::Shutdown;
pub use clients::connection::REDIS_VERSION;
pub use clients::session::{OutputLimit, ReplyMode, Session, SessionId, SessionLimits, Sessions};
pub use cluster::{ClusterNode, Rebuild};
pub use command::call::Call;
use command::space_check::SpaceCheck;
pub use command::table::{Command, List as CommandList, Table};
pub use expiry::active::ActiveExpiry;
pub use features::blocking::Waits;
pub use host::services::{Host, HostError, HostResult, PendingScript, Setting};
pub use memory::Memory;
pub use replication::Replication;
pub use residency::Residency;
pub use scripts::Scripts;
pub use sentinel::{TABLE as SENTINEL, has as sentinel_has};
pub use storage::effects::{EffectSink, EffectStream, Unit};
pub use storage::loading::Loading;
pub use storage::shared::Shared;

use crate::commands::Handled;
use crate::keyspace::Keyspace;
use crate::persist::Persistence;

use clients::client::pause::Pauses;
use clients::pause_reason::PauseReason;
use command::call::help;

use admin::monitor::Monitors;
use features::pubsub::Subscriptions;
use features::tracking::TrackingTable;
use features::transactions::Watches;
use sentinel::SentinelMode;

/// The handler of a command that needs the whole engine, such as its sessions, channels or configuration.
pub type EngineHandler = fn(&mut Engine, Call) -> Handled;

crate::families! { EngineHandler;
    features::transactions::TABLE,
    "scripts" scripts::TABLE,
    "scripts" scripts::function_commands::TABLE,
    features::pubsub::TABLE,
    clients::connection::TABLE,
    "acl" acl::commands::TABLE,
    clients::client::TABLE,
    admin::config::TABLE,
    admin::server::TABLE,
    "tracking" features::tracking::TABLE,
    "monitoring" admin::monitor::TABLE,
    "monitoring" admin::hot_keys::TABLE,
    "monitoring" admin::metrics::slowlog::TABLE,
    "monitoring" admin::metrics::latency::TABLE,
    memory::TABLE,
    features::wait::TABLE,
    storage::persistence::TABLE,
    "dump" storage::backup::TABLE,
    "replication" replication::TABLE,
    "cluster" cluster::TABLE,
    "cluster" cluster::GENERIC,
    "replication" admin::modules::TABLE,
}

/// The options for a new engine.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The seed for all randomness and for the hash function of the tables.
    pub seed: u64,
    /// The start time, in microseconds since 1970.
    pub now_us: i64,
    /// Number of databases.
    pub databases: usize,
}

impl Default for Setup {
    fn default() -> Self {
        Setup { seed: 0, now_us: 0, databases: 16 }
    }
}

/// One Redis-compatible server without a socket. The public parts are those that a host reads or configures.
pub struct Engine {
    /// The data.
    pub keyspace: Keyspace,
    /// Connections, in-process clients and links to other servers.
    pub sessions: Sessions,
    /// Blocked commands.
    pub waits: Waits,
    /// Parameter values, and the host's services.
    pub config: Config,
    /// Users and their permissions.
    pub acl: Acl,
    /// Memory usage and limits.
    pub memory: Memory,
    /// The pace of active expiration.
    pub expiry: ActiveExpiry,
    /// Counters and timings.
    pub metrics: Metrics,
    /// The keys that take the most time or traffic.
    pub hot_keys: HotKeys,
    /// The changes that commands make, for the log, the replicas and the host.
    pub effects: EffectStream,
    /// Snapshots and the append-only log.
    pub persist: Persistence,
    /// The import or recovery in progress.
    pub loading: Loading,
    /// The progress of loading data and of moving it out.
    pub residency: Residency,
    /// The replication stream, the replicas and the master.
    pub replication: Replication,
    /// Cluster membership and migrations.
    pub cluster: ClusterNode,
    /// Lua scripts and functions.
    pub scripts: Scripts,
    /// Drafts and snapshots, if several engines share one log.
    pub shared: Shared,
    /// The pending shutdown request.
    pub shutdown: Shutdown,
    /// Whether writes are checked against the space of a full store.
    space_check: SpaceCheck,
    /// The commands and their names.
    pub table: Table,

    watches: Watches,
    subscriptions: Subscriptions,
    tracking: TrackingTable,
    monitors: Monitors,
    pauses: Pauses,

    sentinel: SentinelMode,
}

impl Engine {
    /// An empty engine that runs the commands of `table`.
    pub fn new(table: Table, setup: Setup) -> Self {
        let Setup { seed, now_us, databases } = setup;
        let mut keyspace = Keyspace::new(databases, seed);
        keyspace.set_clock(now_us);
        if cfg!(feature = "scripts") {
            crate::lua::preallocate();
        }
        Engine {
            keyspace,
            sessions: Sessions::new(),
            config: Config::new(databases),
            acl: Acl::new(&table),
            memory: Memory::default(),
            metrics: Metrics::new(table.commands().len(), now_us),
            hot_keys: HotKeys::default(),
            effects: EffectStream::default(),
            persist: Persistence::default(),
            loading: Loading::default(),
            residency: Residency::default(),
            replication: Replication::new(seed, now_us),
            cluster: ClusterNode::default(),
            scripts: Scripts::default(),
            shared: Shared::default(),
            shutdown: Shutdown::default(),
            space_check: SpaceCheck::default(),
            waits: Waits::default(),
            watches: Watches::default(),
            subscriptions: Subscriptions::default(),
            tracking: TrackingTable::new(seed),
            monitors: Monitors::default(),
            pauses: Pauses::default(),
            expiry: ActiveExpiry::default(),
            sentinel: SentinelMode::new(&table, seed, now_us),
            table,
        }
    }

    /// Sets the seed and the start time of an engine that was created without them, because some hosts have neither
    /// before the first request. Must be called before any command runs.
    pub fn begin(&mut self, seed: u64, now_us: i64) {
        self.keyspace.reseed(seed);
        self.keyspace.set_clock(now_us);
        self.tracking = TrackingTable::new(seed);
        self.sentinel = SentinelMode::new(&self.table, seed, now_us);
        self.replication.reseed(seed, now_us);
        self.metrics.start_at(now_us);
        let now = self.keyspace.now();
        for session in self.sessions.iter_mut() {
            (session.created, session.active) = (now, now);
        }
    }

    /// Sets the time that subsequent commands see, in microseconds since 1970.
    #[inline]
    pub fn set_clock(&mut self, now_us: i64) {
        self.keyspace.set_clock(now_us);
    }

    /// Tells the keyspace which kinds of changes to record. It skips those that no part reads.
    fn refresh_listeners(&mut self) {
        self.keyspace.changes.record_whole = !self.watches.is_empty() || !self.waits.is_empty();
        self.keyspace.changes.record_touched = self.keyspace.changes.record_whole || self.tracking.is_active();
        self.keyspace.changes.allows_late_expiry =
            !self.keyspace.changes.record_whole && self.tracking.is_only_for_host();
        self.keyspace.changes.record_effects = self.effects.has_readers(&self.persist, &self.replication);
        self.keyspace.changes.record_events = match self.shared.is_passive() {
            // The log carries the notifications, for the subscribers of every engine.
            true => 0,
            false => self.subscriptions.subscribed_events(self.shared.is_enabled()),
        };
    }
}

#[cfg(test)]
pub(crate) mod tests;
