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
//! # The path of a command
//!
//! Start reading here. Calls go down this list, and `tests/layers.rs` rejects cycles.
//!
//! | Module | Purpose |
//! | --- | --- |
//! | `transport`, `tick`, `store_requests` | The host's entry points for sockets, timers and storage |
//! | `input` | Buffers and parses requests |
//! | `dispatch` | Finds the command in `table`, applies the rules of `admission`, and queues or runs it |
//! | `execute` | Calls the handler, and records the command's `effects` for the log and the replicas |
//! | `changes` | Passes changed keys on to WATCH, blocked clients, tracking and keyspace notifications |
//! | `output` | Writes pushes and late replies to sessions |
//! | `release` | Frees the state that a session holds in other parts |
//!
//! # Other modules
//!
//! | Area | Modules |
//! | --- | --- |
//! | Sessions | `session`, `lifecycle`, `connection`, `client`, `acl`, `hibernation`, `copies` (the read cache) |
//! | Client features | `transactions`, `blocking`, `pubsub`, `tracking`, `scripts` |
//! | Memory | `memory`, `expiry`, `deferred_expiry` |
//! | Storage | `persistence`, `loading`, `quota`, `backup`, `shared` |
//! | Other servers | `links`, `replication`, `wait`, `cluster`, `sentinel` |
//! | Administration | `config`, `server`, `info`, `metrics`, `monitor`, `debug`, `digest`, `shutdown`, `modules` |
//! | Support | `call` (handler arguments), `may_write`, `replay`, `host` (the host's services) |
//! | Test support | `simulation`, `large_values` |
//!
//! Commands that need only the keyspace are in [`mod@crate::commands`].

mod acl;
mod admission;
mod backup;
mod blocking;
mod call;
mod changes;
mod client;
mod client_state;
mod cluster;
mod config;
mod connection;
mod copies;
mod debug;
mod deferred_expiry;
mod digest;
mod dispatch;
mod effects;
mod execute;
mod expiry;
mod hibernation;
mod host;
mod info;
mod input;
mod key_loading;
mod lifecycle;
mod links;
mod loading;
mod may_write;
mod memory;
mod metrics;
mod modules;
mod monitor;
mod output;
mod page_upkeep;
mod pause_reason;
mod persistence;
mod pubsub;
mod quota;
mod release;
mod replay;
mod replication;
mod scripts;
mod sentinel;
mod server;
mod session;
mod shared;
mod shutdown;
mod full_store;
mod space_check;
mod storage_eviction;
mod store_requests;
mod stored_values;
mod value_loading;
mod value_sweep;
mod table;
mod tick;
mod tracking;
mod read_replies;
mod transactions;
mod transport;

mod wait;

pub use acl::scope::scope_includes;
pub use acl::{Acl, Entropy};
pub use blocking::Waits;
pub use call::Call;
pub use cluster::{ClusterNode, Rebuild};
pub use config::{read_directives, Config, Directive};
pub use connection::REDIS_VERSION;
pub use effects::{EffectSink, EffectStream, Unit};
pub use expiry::ActiveExpiry;
pub use host::{Host, HostError, HostResult, PendingScript, Setting};
pub use loading::Loading;
pub use memory::Memory;
pub use metrics::{CommandStats, Metrics, Stats, Stopwatch};
pub use replication::Replication;
pub use scripts::Scripts;
pub use sentinel::{has as sentinel_has, TABLE as SENTINEL};
pub use session::{OutputLimit, ReplyMode, Session, SessionId, SessionLimits, Sessions};
pub use shared::Shared;
pub use shutdown::Shutdown;
use space_check::SpaceCheck;
pub use table::{Command, List as CommandList, Table};

use crate::commands::Handled;
use crate::keyspace::Keyspace;
use crate::persist::Persistence;

use call::help;
use client::pause::Pauses;
use pause_reason::PauseReason;

use monitor::Monitors;
use pubsub::Subscriptions;
use sentinel::SentinelMode;
use tracking::TrackingTable;
use transactions::Watches;

/// The handler of a command that needs the whole engine, such as its sessions, channels or configuration.
pub type EngineHandler = fn(&mut Engine, Call) -> Handled;

crate::families! { EngineHandler;
    transactions::TABLE,
    "scripts" scripts::TABLE,
    "scripts" scripts::function_commands::TABLE,
    pubsub::TABLE,
    connection::TABLE,
    "acl" acl::commands::TABLE,
    client::TABLE,
    config::TABLE,
    server::TABLE,
    "tracking" tracking::TABLE,
    "monitoring" monitor::TABLE,
    "monitoring" metrics::slowlog::TABLE,
    "monitoring" metrics::latency::TABLE,
    memory::TABLE,
    wait::TABLE,
    persistence::TABLE,
    "dump" backup::TABLE,
    "replication" replication::TABLE,
    "cluster" cluster::TABLE,
    "cluster" cluster::GENERIC,
    "replication" modules::TABLE,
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
    /// The changes that commands make, for the log, the replicas and the host.
    pub effects: EffectStream,
    /// Snapshots and the append-only log.
    pub persist: Persistence,
    /// The import or recovery in progress.
    pub loading: Loading,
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
            effects: EffectStream::default(),
            persist: Persistence::default(),
            loading: Loading::default(),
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
pub(crate) mod large_values;
#[cfg(test)]
mod recovery_tests;
#[cfg(test)]
pub(crate) mod simulation;
#[cfg(test)]
pub(crate) mod tests;
