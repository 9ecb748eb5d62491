//! Master-replica replication. The protocol is Redis's PSYNC, so either side may be a Redis server.
//!
//! ```text
//! master:   effects -> StreamWriter -> Backlog (for partial resynchronization)     stream.rs, backlog.rs
//!                                   -> each replica, after its snapshot            followers.rs, snapshot.rs
//! replica:  handshake -> snapshot, unless the master continues the stream          greeting.rs, loading.rs
//!                     -> apply commands                                            apply.rs
//!                     -> Backlog and its own replicas, byte for byte
//! ```
//!
//! An *effect* is a command that replays a write. A *follower* is a replica that is connected to this server. A
//! *history* is the sequence of writes that a replication ID identifies, and the *offset* counts the bytes of its
//! stream. Two servers with the same ID and offset hold the same data.

mod apply;
mod backlog;
mod backoff;
mod durability;
mod errors;
mod failover;
mod feed;
mod followers;
mod greeting;
mod info;
mod loading;
mod master;
mod replica;
mod role;
mod slots;
mod snapshot;
mod stream;
mod turns;

pub(super) use errors::ErrorBehavior;
pub(super) use info::info;

use super::{Call, Engine, EngineHandler, SessionId, Sessions};
use crate::bytes::{Rng, hash_bytes};
use crate::cluster::HostState;
use crate::commands::{Handled, Outcome};
use crate::engine::clients::session::{Purpose, Session};
use crate::engine::command::may_write::RequestFlags;
use crate::keyspace::Keyspace;
use crate::resp::Fault;
use backlog::Backlog;
use replica::Master;
use stream::StreamWriter;

crate::commands! {
    /// The commands of replication.
    pub static TABLE: EngineHandler, group "server";

    /// Swaps roles with a replica once it has caught up.
    "failover" {
        since "6.2.0", cost "O(1)", flags [ADMIN NOSCRIPT STALE],
        args "[TO target=(host port:int [FORCE])] [ABORT] [TIMEOUT milliseconds:int]",
        reply "ok",
        run failover::failover,
    }
    /// Requests the replication stream from an offset. Sent by replicas.
    "psync" {
        since "2.8.0", cost "", flags [ADMIN NO_ASYNC_LOADING NO_MULTI NOSCRIPT],
        args "replicationid offset:int [failover...]",
        reply "any",
        marks [NO_METHOD TAKES_OVER SESSION WHOLE_KEYSPACE],
        run master::psync,
    }
    /// Reports a replica's settings and offset to its master.
    "replconf" {
        since "3.0.0", cost "O(1)", flags [ADMIN ALLOW_BUSY LOADING NOSCRIPT STALE],
        args "[option...]",
        reply "ok",
        marks [NO_METHOD SESSION],
        run master::replconf,
    }
    /// Starts or stops replicating another server.
    "replicaof" {
        since "5.0.0", cost "O(1)", flags [ADMIN NO_ASYNC_LOADING NOSCRIPT STALE],
        args "args=(host-port=(host port:int) | no-one=(NO ONE))",
        reply "simple",
        marks [WHOLE_KEYSPACE],
        run replicaof,
    }
    /// Returns the server's replication role and offset.
    "role" {
        since "2.8.12", cost "O(1)", flags [FAST LOADING NOSCRIPT STALE],
        args "",
        reply "[any]",
        also "admin dangerous",
        marks [REPEATS],
        run info::role,
    }
    /// Alias of REPLICAOF.
    "slaveof" {
        since "1.0.0", cost "O(1)", flags [ADMIN NO_ASYNC_LOADING NOSCRIPT STALE],
        args "args=(host-port=(host port:int) | no-one=(NO ONE))",
        reply "simple",
        marks [WHOLE_KEYSPACE],
        run replicaof,
    }
    /// Requests a snapshot followed by the replication stream. Sent by replicas.
    "sync" {
        since "1.0.0", cost "", flags [ADMIN NO_ASYNC_LOADING NO_MULTI NOSCRIPT],
        args "",
        reply "any",
        marks [NO_METHOD TAKES_OVER SESSION WHOLE_KEYSPACE],
        run master::sync,
    }
}

/// A replication ID: 40 hexadecimal digits that identify a history of writes.
pub(super) type HistoryId = [u8; 40];

/// The configuration parameters of replication.
pub(crate) struct Settings {
    pub(in crate::engine) backlog_size: usize,
    pub(crate) backlog_ttl: i64,
    pub(crate) ping_period: i64,
    pub(crate) timeout: i64,
    pub(crate) user: Vec<u8>,
    pub(crate) password: Vec<u8>,
    pub(crate) announced: (Vec<u8>, i64),
    /// `replica-announced`: Sentinel tells clients about this replica.
    pub(crate) is_announced: bool,
    is_read_only: bool,
    pub(crate) on_error: ErrorBehavior,
    /// `replica-ignore-disk-write-errors`.
    pub(crate) ignores_store_errors: bool,
    pub(crate) serves_stale: bool,
    /// `replica-skip-unsupported-keys`.
    pub(crate) skips_unsupported: bool,
    /// `replica-ignore-maxmemory`: a replica evicts no keys by itself.
    pub(crate) ignores_limit: bool,
    pub(crate) priority: i64,
    min_replicas: i64,
    pub(crate) max_lag: i64,
    /// `tls-replication`: connections to masters, and those of a sentinel, use TLS.
    pub(crate) is_secured: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            backlog_size: 1 << 20,
            backlog_ttl: 3600,
            ping_period: 10,
            timeout: 60,
            user: Vec::new(),
            password: Vec::new(),
            announced: (Vec::new(), 0),
            is_announced: true,
            is_read_only: true,
            on_error: ErrorBehavior::Ignore,
            ignores_store_errors: false,
            serves_stale: true,
            skips_unsupported: false,
            ignores_limit: true,
            priority: 100,
            min_replicas: 0,
            max_lag: 10,
            is_secured: false,
        }
    }
}

/// Whether this build supports replication. Checking it lets the compiler remove the replication code from other
/// builds.
const IS_SUPPORTED: bool = cfg!(feature = "replication");

/// Whether a replica still has its data. One that has none must not be promoted.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Contents {
    #[default]
    Intact,
    /// The data was discarded, and a snapshot is about to replace it.
    Discarded,
    /// The data was discarded, and replication has failed. Reads are refused, because every key would seem to be missing.
    Lost,
}

/// The replication state of a server, as a master and as a replica.
#[derive(Default)]
pub struct Replication {
    pub(crate) settings: Settings,
    /// The current history ID. While it is `None`, [`Replication::history`] derives one from `origin`.
    id: Option<HistoryId>,
    /// The history ID before the last change of master, and the first offset that is not part of that history.
    before: Option<(HistoryId, u64)>,
    /// Offset of the last byte of the stream.
    offset: u64,
    /// On a replica, the database that the master's stream has selected.
    database: usize,
    backlog: Option<Backlog>,
    /// Writes the stream. Only a master that has, or has had, replicas has one.
    writer: Option<StreamWriter>,
    followers: Vec<SessionId>,
    /// The master, if this server is a replica.
    master: Option<Box<Master>>,
    /// Milliseconds between two connections to the master when polling (see `turns.rs`), or 0 for a permanent link.
    turn_interval: i64,
    /// The number of the store's last snapshot after which the position in the master's stream was logged.
    logged_snapshot: u64,
    /// The numbers of full synchronizations, accepted partial ones and rejected partial ones.
    syncs: [u64; 3],
    /// Consecutive snapshots for replicas that were lost because memory ran out for concurrent writes.
    lost_snapshots: u8,
    /// When the replicas were last sent a heartbeat, and last checked for a timeout.
    last_ping: i64,
    last_check: i64,
    /// The offset says nothing about the current master's data, which has yet to arrive.
    is_unsynchronized: bool,
    contents: Contents,
    warnings: errors::Warnings,
    failover: Option<failover::Failover>,
    /// When the last follower left, in milliseconds since 1970.
    alone_since: i64,
    /// Caches [`Replication::restricts_writes`], which every command reads.
    restricts_writes: bool,
    /// The engine's seed and start time, from which history IDs are derived.
    origin: (u64, i64),
}

impl Replication {
    pub(super) fn new(seed: u64, started_us: i64) -> Self {
        Replication { origin: (seed, started_us), ..Replication::default() }
    }

    /// Sets the seed and the start time of an engine that was created without them.
    pub(super) fn reseed(&mut self, seed: u64, started_us: i64) {
        self.origin = (seed, started_us);
    }

    /// The writer that turns effects into the stream, if this server produces one.
    pub(super) fn writer(&mut self) -> Option<&mut StreamWriter> {
        self.writer.as_mut().filter(|_| IS_SUPPORTED)
    }

    /// Reserves buffer space for `bytes` of effects. Returns false if memory is short.
    pub(super) fn is_room_in_stream(&mut self, bytes: usize) -> bool {
        self.writer().is_none_or(|writer| writer.reserve(bytes))
    }

    /// The number of stream bytes that have not been sent yet.
    pub(super) fn stream_length(&self) -> usize {
        self.writer.as_ref().filter(|_| IS_SUPPORTED).map_or(0, |writer| writer.len())
    }

    /// Frees the space that [`Replication::is_room_in_stream`] has reserved.
    pub(super) fn release_room_in_stream(&mut self) {
        self.writer().into_iter().for_each(|writer| writer.release_room());
    }

    /// The allocation that [`Replication::is_room_in_stream`] would make, or 0.
    pub(super) fn stream_growth(&self, bytes: usize) -> usize {
        self.writer.as_ref().filter(|_| IS_SUPPORTED).map_or(0, |writer| writer.growth(bytes))
    }

    /// Whether effects are written for followers.
    #[inline]
    pub(super) fn writes(&self) -> bool {
        IS_SUPPORTED && self.writer.is_some()
    }

    /// The memory of the backlog.
    pub(super) fn backlog_bytes(&self) -> usize {
        self.backlog.as_ref().map_or(0, Backlog::heap_bytes)
    }

    /// The numbers of full synchronizations, accepted partial ones and rejected partial ones.
    pub(super) fn syncs(&self) -> [u64; 3] {
        self.syncs
    }

    /// CONFIG RESETSTAT.
    pub(super) fn reset_stats(&mut self) {
        self.syncs = [0; 3];
    }

    pub(super) fn is_replica(&self) -> bool {
        self.master.is_some()
    }

    /// Whether eviction is left to the master, whose deletions arrive in the stream.
    pub(super) fn leaves_eviction(&self) -> bool {
        self.is_replica() && self.settings.ignores_limit
    }

    /// The replication offset, including bytes that have not been sent yet.
    pub(super) fn written(&self) -> u64 {
        self.offset + self.stream_length() as u64
    }

    /// Advances the offset past bytes that are being sent, and appends them to the backlog.
    fn advance(&mut self, bytes: &[u8]) {
        self.offset += bytes.len() as u64;
        if let Some(backlog) = &mut self.backlog {
            backlog.push(bytes);
        }
    }

    /// Whether writes may be refused: this is a replica, or `min-replicas-to-write` is set.
    #[inline(always)]
    pub(super) fn restricts_writes(&self) -> bool {
        self.restricts_writes
    }

    /// Sets `min-replicas-to-write`.
    pub(super) fn set_min_replicas(&mut self, count: i64) {
        self.settings.min_replicas = count;
        self.restricts_writes = self.is_replica() || count > 0;
    }

    /// Makes this server the replica of `master`, or a master.
    fn set_master(&mut self, master: Option<Master>) {
        self.master = master.map(Box::new);
        self.set_min_replicas(self.settings.min_replicas);
    }

    /// Records that the data is not the master's until the next synchronization.
    pub(super) fn mark_unsynchronized(&mut self) {
        self.is_unsynchronized = true;
    }

    /// The number of healthy replicas that a write needs. As in Redis, `min-replicas-max-lag 0` disables the check.
    fn required_replicas(&self) -> i64 {
        if self.settings.max_lag > 0 { self.settings.min_replicas } else { 0 }
    }

    /// The replication state that the cluster's state machine needs.
    pub(super) fn facts(&self, now: i64) -> HostState {
        // Other nodes take the offset 0 to mean that a replica cannot serve reads yet.
        let offset = if self.is_unsynchronized { 0 } else { self.offset };
        let Some(master) = &self.master else { return HostState { now, offset, ..HostState::default() } };
        let is_connected = master.is_connected();
        // A replica that has never had the master's data counts as infinitely stale.
        let silence = match (master.stream_heard, is_connected) {
            (None, _) => i64::MAX / 2,
            (_, true) => now - master.heard,
            _ => now - master.down_since,
        };
        HostState { now, offset, silence, follows: true, is_connected }
    }

    /// Derives a history ID from the engine's seed, its start time and `salt`, so that it is unique among servers.
    fn derive_history(&self, salt: i64) -> HistoryId {
        let (seed, started_us) = self.origin;
        let times = [started_us.to_le_bytes(), salt.to_le_bytes()].concat();
        let mut rng = Rng::new(hash_bytes(seed ^ 0x7265_706c, &times));
        std::array::from_fn(|_| b"0123456789abcdef"[rng.below(16)])
    }

    /// The current history ID.
    fn history(&self) -> HistoryId {
        self.id.unwrap_or_else(|| self.derive_history(0))
    }

    /// Switches to a new history ID. Replicas of the old history can still resynchronize partially, up to the current
    /// offset.
    fn begin_history(&mut self, now_us: i64) {
        let before = Some((self.history(), self.offset + 1));
        let id = self.derive_history(now_us.max(1));
        (self.id, self.before) = (Some(id), before);
    }

    /// Switches to a new history ID and forgets the old one, so that replicas need a full synchronization.
    pub(super) fn renew_history(&mut self, now_us: i64) {
        self.begin_history(now_us);
        self.before = None;
    }

    /// The arguments of AUTH for connecting to another server. Empty if no password is configured.
    pub(super) fn login(&self) -> Vec<Vec<u8>> {
        let Settings { user, password, .. } = &self.settings;
        let words = [user, password].into_iter().filter(|word| !word.is_empty() && !password.is_empty());
        words.cloned().collect()
    }

    /// Rejects writes on a read-only replica or on a master with too few replicas, and reads of stale data.
    pub(super) fn check_role(&self, sessions: &Sessions, request: RequestFlags, now: i64) -> Result<(), Fault> {
        let writes = request.writes();
        if !self.is_replica() {
            let lacks = writes && self.good_followers(sessions, now) < self.required_replicas();
            return if lacks { Err(Fault::Text("NOREPLICAS Not enough good replicas to write.")) } else { Ok(()) };
        }
        if writes && self.settings.is_read_only {
            return Err(Fault::Text("READONLY You can't write against a read only replica."));
        }
        if request.allows_stale() {
            return Ok(());
        }
        self.check_stale()
    }

    /// Fails on a replica that has lost its master and is configured not to serve stale data, or has no data to serve.
    pub(super) fn check_stale(&self) -> Result<(), Fault> {
        let Replication { master, settings, .. } = self;
        if IS_SUPPORTED && self.contents == Contents::Discarded {
            return Err(Fault::LOADING);
        }
        if IS_SUPPORTED && self.contents == Contents::Lost {
            return Err(Fault::Text(
                "MASTERDOWN This replica has no data until it has synchronized. See master_sync_last_error in INFO replication",
            ));
        }
        if !settings.serves_stale && master.as_ref().is_some_and(|master| !master.is_connected()) {
            return Err(Fault::Text(
                "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
            ));
        }
        Ok(())
    }

    /// When [`Engine::tick_replication`] must run next.
    pub(super) fn next_tick(&self, now: i64) -> Option<i64> {
        if !IS_SUPPORTED {
            return None;
        }
        let master = self.master.as_ref().and_then(|master| master.next_tick());
        master.into_iter().chain(self.next_master_tick()).chain(self.next_failover_tick(now)).min()
    }

    /// Whether the host must use TLS for a link, according to `tls-replication`.
    pub fn uses_tls(&self, link: &Session) -> bool {
        self.settings.is_secured && matches!(link.purpose(), Some(Purpose::Master | Purpose::Sentinel(..)))
    }

    /// Sets `replica-read-only`.
    pub(super) fn set_read_only(&mut self, keyspace: &mut Keyspace, is_read_only: bool) {
        self.settings.is_read_only = is_read_only;
        keyspace.set_writable_replica(self.is_replica() && !is_read_only);
    }
}

fn replicaof(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if engine.cluster.is_enabled() {
        return Err(Fault::Text("ERR REPLICAOF not allowed in cluster mode."));
    }
    if engine.replication.failover.is_some() {
        return Err(Fault::Text("ERR REPLICAOF not allowed while failing over."));
    }
    if args.is(1, "no") && args.is(2, "one") {
        engine.promote_to_master();
        call.reply().ok();
        return Ok(Outcome::Done);
    }
    let port = crate::bytes::number::parse_i64(args.at(2)).and_then(|port| u16::try_from(port).ok());
    let port = port.ok_or(Fault::Text("ERR Invalid master port"))?;
    match engine.follow(args.at(1), port) {
        true => call.reply().ok(),
        false => {
            engine.replication.retry_now(engine.keyspace.now());
            call.reply().simple("OK Already connected to specified master")
        }
    }
    Ok(Outcome::Done)
}

#[cfg(test)]
mod replica_tests;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod turns_tests;

impl crate::memory::Relocate for Replication {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        if !IS_SUPPORTED {
            return;
        }
        let Settings { user, password, announced, .. } = &mut self.settings;
        [user, password, &mut announced.0].into_iter().for_each(|text| mover.vector(text));
        mover.vector(&mut self.followers);
        self.master.iter_mut().for_each(|master| mover.boxed(master));
        if let Some(replica::Stage::Snapshot(loading)) = self.master.as_mut().map(|master| &mut master.stage) {
            loading.relocate(mover);
        }
        self.backlog.iter_mut().for_each(|backlog| backlog.relocate(mover));
        self.writer().into_iter().for_each(|writer| writer.relocate(mover));
    }
}

impl Engine {
    /// Runs the timers of replication.
    pub(super) fn tick_replication(&mut self) {
        if !IS_SUPPORTED {
            return;
        }
        if self.replication.master.is_some() {
            self.replication.tick_replica(
                &mut self.sessions,
                &self.config,
                &mut self.metrics,
                &self.persist,
                self.keyspace.now(),
            );
        }
        if self.replication.backlog.is_some() {
            self.tick_master();
        }
        if self.replication.failover.is_some() {
            self.tick_failover();
        }
    }
}
