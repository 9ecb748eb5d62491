//! Loading on demand: a database opens without reading its snapshot, whose parts (chunks) stay in the store until they
//! are needed. This file decides when to load one: for a command's keys, for eviction, for expiration, or so that the
//! next snapshot (a checkpoint) can rewrite it. `persist::OnDemand` does the reading.
//!
//! Loading happens before a command runs, including one in a script or a transaction. If it fails, the command returns
//! the error and has changed nothing.

use super::offload::Search;
use super::shortage::Eviction;
use super::state::Residency;
use super::value_loading::{end_use, load_for_replay};
use crate::commands::keys::page_of_scan;
use crate::commands::spec::marks;
use crate::commands::{Context, Pass, omitted_family};
use crate::engine::command::table::{Command, Run, Table};
use crate::engine::{ClusterNode, Engine, Memory, Replication, SessionId};
use crate::keyspace::{Entry, Keyspace, MIN_STORED, Summary, position_of};
use crate::memory::{Need, Usage};
use crate::persist::{Failure, LoadError, Mode, Note, OnDemand, Persistence, Reader, Store, Target};
use crate::resp::{Args, Fault, Reply};

/// Eviction chooses among at least this many loaded keys, unless a chunk has fewer.
const MIN_CANDIDATES: u64 = 256;

/// Eviction removes at most this fraction of the loaded keys, so that it still finds the least used ones.
const EVICTED_SHARE: u64 = 8;

/// Milliseconds until expiration tries again after a chunk could not be loaded.
const EXPIRY_RETRY_MS: i64 = 60_000;

/// The share of the heap that is evicted before each retry of a chunk that does not fit: none, then a 32nd, and so on.
const RETRY_SHARES: [Option<usize>; 4] = [None, Some(32), Some(16), Some(8)];

/// Runs the effects of one chunk. They are data commands, so they need no session.
struct ChunkTarget<'a> {
    space: &'a mut Keyspace,
    table: &'a Table,
    out: Vec<u8>,
    /// The position of one of its keys, and the bytes of stored values that its effects have read.
    value_reads: &'a mut (usize, u32),
}

impl Target for ChunkTarget<'_> {
    fn space(&mut self) -> &mut Keyspace {
        self.space
    }

    fn replay(&mut self, time: i64, db: usize, args: Args) -> Result<(), Failure> {
        let invalid = || Failure::Corrupt("invalid log record".into());
        let databases = self.space.databases();
        if db >= databases {
            return Err(invalid());
        }
        self.space.set_clock(time.saturating_mul(1000));
        if Note::is_note(args) {
            return Note::decode(args).map(|note| note.restore(db, self.space)).ok_or_else(invalid);
        }
        let command = self.table.resolve_effect(args).ok().filter(|command| command.spec.takes(args.len()));
        let Some(Command { run: Run::Data(handler), spec, .. }) = command else {
            return Err(omitted_family(args.at(0)).map_or_else(invalid, Failure::Lacks));
        };
        let is_storing = self.space.stored.is_active();
        if let Some(Err(unloadable)) = is_storing.then(|| load_for_replay(self.space, db, spec, args)) {
            return unloadable.in_replay(spec, args);
        }
        self.out.clear();
        let (keys, reply) = (self.space.keys(db), Reply::new(&mut self.out, true).unread_if(true));
        let room = &mut crate::commands::PlainRoom;
        let mut context =
            Context { keys, reply, name: spec.name, databases, in_script: false, room, pass: Pass::Execute };
        let result = handler(&mut context, args);
        // Nobody reads the reply, so it does not matter if memory had no room for it.
        crate::resp::lost();
        if is_storing {
            if let Some((position, bytes)) = self.space.reads_of_replay() {
                *self.value_reads = (position, self.value_reads.1.saturating_add(bytes));
            }
            end_use(self.space, db, spec, args, true);
        }
        match result {
            Err(fault) if fault.is_out_of_memory() => Err(Failure::NoMemory(args.size().max(crate::memory::missed()))),
            Err(fault) if fault.code() == "IOERR" => {
                Err(Failure::Store(fault.text().trim_start_matches("IOERR ").into()))
            }
            // As in a full recovery, a command that failed halfway fails again.
            _ => Ok(()),
        }
    }

    fn visit_keys(&mut self, _: Args, _: &mut dyn FnMut(&[u8], bool, &mut Keyspace)) -> bool {
        true
    }

    fn usage(&self) -> Usage {
        Usage::default()
    }

    fn maxmemory(&self) -> Option<usize> {
        None
    }

    // Compaction may evict keys, which must be logged. The caller does it between two attempts.
    fn compact(&mut self, _: usize) -> bool {
        false
    }
}

fn describe(error: LoadError) -> Fault {
    Fault::made(match error {
        LoadError::Store(text) => format!("ERR cannot load stored keys: {text}"),
        LoadError::Object(_, Failure::Store(text)) => format!("IOERR {text}"),
        LoadError::Object(_, Failure::NoMemory(_)) => {
            "OOM not enough memory to load stored keys. Raise memoryLimit".into()
        }
        LoadError::Object(name, Failure::Lacks(group)) => {
            format!("ERR {name} contains {group}, which require the full build of Cachelet")
        }
        LoadError::Object(name, Failure::Databases) => format!("ERR {name} needs a higher 'databases' option"),
        LoadError::Object(name, Failure::Corrupt(what)) => format!(
            "ERR {name} is corrupt: {what}. To load the intact data and discard the rest, open with recover: \"salvage\""
        ),
    })
}

impl Residency {
    /// When expiration needs to load a chunk.
    pub(in crate::engine) fn next_unloaded_expiry(&self, keyspace: &Keyspace, persist: &Persistence) -> Option<i64> {
        let at = persist.on_demand.as_ref().and_then(|_| keyspace.next_unloaded_expiry())?;
        Some(at.max(self.expiry_retry_at))
    }

    /// No key or field expires before this time, whether it is loaded or not.
    pub(in crate::engine) fn first_expiry(&self, keyspace: &Keyspace, persist: &Persistence) -> Option<i64> {
        let paged = keyspace.next_paged_expiry().map(|at| at.max(self.pages_retry_at));
        [keyspace.next_expiry(), self.next_unloaded_expiry(keyspace, persist), paged].into_iter().flatten().min()
    }

    /// Picks a chunk to load if the loaded keys are too few to evict `bytes` from.
    ///
    /// Keys are assigned to chunks by hash, so a chunk is a random sample of the keyspace. The first eviction always
    /// adds one, because writes to a single key would otherwise keep evicting its neighbours.
    pub(super) fn chunk_for_eviction(
        &mut self,
        keyspace: &mut Keyspace,
        memory: &Memory,
        persist: &Persistence,
        bytes: usize,
    ) -> Option<usize> {
        let state = persist.on_demand.as_ref().filter(|_| memory.unloaded > 0)?;
        let mean_size = (memory.unloaded as u64 / keyspace.unloaded_totals().keys.max(1)).max(1);
        let least = MIN_CANDIDATES.min(state.chunk_size as u64 / mean_size);
        let victims = keyspace.stats.evicted + (bytes as u64).div_ceil(mean_size);
        let wanted = least + self.requested_keys + EVICTED_SHARE * victims;
        if std::mem::replace(&mut self.has_sample, true) && keyspace.eviction_candidates() as u64 >= wanted {
            return None;
        }
        pick_evictable(keyspace, persist)
    }
}

impl Persistence {
    /// Makes the next recovery leave chunks in the store until they are needed. Returns false if this build cannot.
    pub fn load_on_demand(&mut self, memory: &Memory, reader: Box<dyn Reader>) -> bool {
        let limit = memory.usage().map_or(usize::MAX, |usage| usage.limit);
        self.on_demand.0 = cfg!(feature = "on-demand").then(|| OnDemand::new(reader, limit));
        self.on_demand.is_some()
    }

    /// Prepares for a recovery. Salvaging, replicas and the nodes of a Redis Cluster need the whole keyspace at once.
    pub(in crate::engine) fn begin_on_demand(
        &mut self,
        keyspace: &mut Keyspace,
        replication: &Replication,
        cluster: &ClusterNode,
        store: Store,
        mode: Mode,
    ) {
        if mode == Mode::Salvage || replication.is_replica() || cluster.is_enabled() {
            self.on_demand.0 = None;
        }
        if let Some(state) = self.on_demand.as_mut() {
            state.chunk_size = state.chunk_size.min(store.object);
            keyspace.tracker.start_meter();
        }
    }

    /// Loads the chunk whose keys are largest on average, because it is the most likely to have values to move out.
    /// Returns whether it has loaded one.
    pub(super) fn load_large_keys(
        &mut self,
        keyspace: &mut Keyspace,
        memory: &mut Memory,
        residency: &mut Residency,
        table: &Table,
        search: Search,
    ) -> bool {
        if memory.unloaded == 0 || search == Search::Sample && residency.searched_in_vain >= MIN_CANDIDATES {
            return false;
        }
        let mean_size = |(_, chunk): &(usize, Summary)| chunk.memory / chunk.keys.max(1);
        let largest = self.on_demand.as_ref().and_then(|state| state.unloaded(keyspace).max_by_key(mean_size));
        let Some((index, chunk)) = largest else { return false };
        if self.try_load_chunk(keyspace, memory, table, index).is_err() {
            return false;
        }
        let entries = || self.on_demand.as_ref().into_iter().flat_map(|state| state.entries(index, keyspace));
        if !entries().any(Entry::is_large_resident) {
            // If large values with field TTLs have raised the mean, the small keys say nothing about other chunks.
            let timed =
                entries().filter(|entry| entry.value().is_timed() && entry.value_bytes(1) >= MIN_STORED).count();
            residency.searched_in_vain += if timed > 0 { timed as u64 } else { chunk.keys };
        }
        true
    }

    /// Loads the chunk with the best keys to merge into pages. Returns whether it has loaded one.
    pub(super) fn load_dense_chunk(&mut self, keyspace: &mut Keyspace, memory: &mut Memory, table: &Table) -> bool {
        let index = self.on_demand.as_ref().and_then(|state| state.densest_unloaded(keyspace));
        index.is_some_and(|index| self.try_load_chunk(keyspace, memory, table, index).is_ok())
    }

    fn try_load_chunk(
        &mut self,
        keyspace: &mut Keyspace,
        memory: &mut Memory,
        table: &Table,
        index: usize,
    ) -> Result<(), LoadError> {
        let Some(state) = self.on_demand.as_mut() else { return Ok(()) };
        // Making room for a chunk can load it.
        if !state.is_unloaded(index, keyspace) {
            return Ok(());
        }
        let value_reads = &mut (0, 0);
        let load =
            |space: &mut Keyspace| state.load(index, &mut ChunkTarget { space, table, out: Vec::new(), value_reads });
        // A chunk may be loaded to make room for a command whose values are in use.
        let result = keyspace.beside_use(|keyspace| keyspace.unobserved(load));
        if let (Ok(()), (position, bytes @ 1..)) = (&result, *value_reads) {
            state.count_value_reads(position, bytes, keyspace);
        }
        state.update_totals(keyspace);
        memory.count_unloaded(self);
        result
    }
}

/// Picks a random unloaded chunk, each as likely as its weight. Returns `None` if all weights are 0.
fn pick_unloaded(keyspace: &mut Keyspace, persist: &Persistence, weight: &dyn Fn(&Summary) -> u64) -> Option<usize> {
    let (state, lot) = (persist.on_demand.as_ref()?, keyspace.rng.next_u64());
    let chunks = || state.unloaded(keyspace).map(|(index, summary)| (index, weight(&summary)));
    let mut left = lot.checked_rem(chunks().map(|(_, weight)| weight).sum())?;
    let (index, _) = chunks().find(|&(_, weight)| left.checked_sub(weight).map(|rest| left = rest).is_none())?;
    Some(index)
}

/// Picks a random unloaded chunk with keys that the policy may evict.
fn pick_evictable(keyspace: &mut Keyspace, persist: &Persistence) -> Option<usize> {
    let volatile_only = keyspace.policy().volatile_only;
    pick_unloaded(keyspace, persist, &|chunk| if volatile_only { chunk.volatile } else { chunk.keys })
}

impl Engine {
    /// Loads a chunk if the loaded keys are too few to evict `bytes` from. Returns whether it has.
    pub(in crate::engine) fn load_eviction_candidates(&mut self, bytes: usize) -> bool {
        let chunk = self.residency.chunk_for_eviction(&mut self.keyspace, &self.memory, &self.persist, bytes);
        chunk.is_some_and(|index| self.load_chunk(index).is_ok())
    }

    /// Loads enough keys with stored values that the policy has a choice when it evicts one more of them.
    pub(super) fn load_stored_candidates(&mut self) {
        while self.residency.stored_candidates < EVICTED_SHARE && self.load_stored_sample() {}
        self.residency.stored_candidates = self.residency.stored_candidates.saturating_sub(EVICTED_SHARE);
    }

    /// Whether there are that many, after loading at most one chunk since the database opened.
    pub(super) fn has_stored_candidates(&mut self) -> bool {
        if !std::mem::replace(&mut self.residency.has_sample, true) {
            self.load_stored_sample();
        }
        self.memory.unloaded == 0 || self.residency.stored_candidates >= EVICTED_SHARE
    }

    /// Loads a random chunk in search of such keys. Returns whether it has loaded one.
    pub(super) fn load_stored_sample(&mut self) -> bool {
        let index = pick_evictable(&mut self.keyspace, &self.persist).filter(|&index| self.load_chunk(index).is_ok());
        let Some((index, state)) = index.zip(self.persist.on_demand.as_ref()) else { return false };
        let is_candidate = |entry: &&Entry| entry.stored_bytes() > 0 && self.keyspace.is_evictable(entry);
        self.residency.stored_candidates += state.entries(index, &self.keyspace).filter(is_candidate).count() as u64;
        true
    }

    pub(super) fn load_chunk(&mut self, index: usize) -> Result<(), Fault> {
        self.loading.history.resample();
        let mut result = self.persist.try_load_chunk(&mut self.keyspace, &mut self.memory, &self.table, index);
        if matches!(result, Err(LoadError::Object(_, Failure::NoMemory(_)))) && self.keyspace.stored.is_active() {
            // Its patch may read a stored value, which takes memory that no summary counts.
            self.shed_all_loaded();
            result = self.persist.try_load_chunk(&mut self.keyspace, &mut self.memory, &self.table, index);
        }
        for share in RETRY_SHARES {
            let Err(LoadError::Object(_, Failure::NoMemory(needed))) = result else { break };
            // A failed attempt frees what it has loaded. If compaction does not help, more than that must be free.
            let mut more = Need::default();
            more.spare = self.memory.usage().zip(share).map_or(0, |(usage, share)| usage.free() + usage.heap / share);
            if !self.make_piece(needed) || !self.provide(&more, Eviction::TEMPORARY) {
                break;
            }
            result = self.persist.try_load_chunk(&mut self.keyspace, &mut self.memory, &self.table, index);
        }
        result.map_err(describe)
    }

    /// Loads the segment at a position, if it is not loaded.
    pub(super) fn load_segment(&mut self, position: usize) -> Result<(), Fault> {
        let state = self.persist.on_demand.as_ref().filter(|_| self.keyspace.tracker.is_unloaded(position));
        state.and_then(|state| state.chunk_at(position)).map_or(Ok(()), |index| self.load_chunk(index))
    }

    /// Loads every chunk. Paged keys and stored values stay in the store: see `for_walk.rs`.
    pub fn load_all_chunks(&mut self) -> Result<(), Fault> {
        while self.load_next_chunk()? {}
        Ok(())
    }

    /// One step of [`Engine::load_all_chunks`]. Returns false if there was nothing to load.
    pub(super) fn load_next_chunk(&mut self) -> Result<bool, Fault> {
        // A large element briefly exists twice, so the largest ones are loaded first, while there is memory to spare.
        let state = self.persist.on_demand.as_ref();
        let largest = state.and_then(|state| state.unloaded(&self.keyspace).max_by_key(|(_, one)| one.largest));
        let Some((index, _)) = largest else { return Ok(false) };
        self.load_chunk(index)?;
        if self.memory.is_over_target() {
            self.unload_excess();
        }
        Ok(true)
    }

    /// Loads the chunks that a session's command can access.
    #[inline]
    pub(in crate::engine) fn load_chunks_for_admission(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
    ) -> Result<(), Fault> {
        match self.memory.unloaded {
            0 => Ok(()),
            _ => self.load_chunks_for(self.sessions.get(id).map_or(0, |session| session.db), command, args),
        }
    }

    /// Loads the chunks that a command can access.
    pub(super) fn load_chunks_for(&mut self, db: usize, command: Command, args: Args) -> Result<(), Fault> {
        let (spec, unloaded) = (command.spec, self.memory.unloaded);
        if !self.persist.on_demand.is_some() || unloaded == 0 {
            return Ok(());
        }
        if spec.is_marked(marks::SCANS_KEYS) {
            let Some((cursor, count)) = page_of_scan(args) else { return Ok(()) };
            while let Some(position) = self.keyspace.unloaded_in_page(db, cursor, count) {
                self.load_segment(position)?;
            }
            return Ok(());
        }
        if spec.is_marked(marks::ALL_KEYS | marks::WHOLE_KEYSPACE) {
            return self.load_all_chunks();
        }
        if command.needs.keeps && self.memory.would_near_limit(&self.persist, args) {
            _ = self.load_all_chunks();
        }
        let databases = if spec.is_marked(marks::OTHER_DATABASE) { 0..self.keyspace.databases() } else { db..db + 1 };
        let mut result = Ok(());
        spec.visit_keys(args, &mut |index, flags| {
            for (db, key) in databases.clone().filter_map(|db| Some((db, args.get(index)?))) {
                if result.is_ok() && flags != "not_key" {
                    let position = position_of(db, key);
                    self.residency.requested_keys += u64::from(self.keyspace.tracker.is_unloaded(position));
                    result = self.load_segment(position);
                }
            }
        });
        result
    }

    /// Loads one chunk in which something may have expired. Returns whether there are more.
    pub(in crate::engine) fn load_expired(&mut self) -> bool {
        let now = self.keyspace.now();
        let is_due = |at: Option<i64>| at.is_some_and(|at| at <= now);
        if is_due(self.residency.next_unloaded_expiry(&self.keyspace, &self.persist)) {
            let chunk = pick_unloaded(&mut self.keyspace, &self.persist, &|chunk| is_due(chunk.next_expiry) as u64);
            if let Some(Err(fault)) = chunk.map(|index| self.load_chunk(index)) {
                self.config.log(3, &fault.bytes());
                self.residency.expiry_retry_at = now + EXPIRY_RETRY_MS;
            }
        }
        is_due(self.residency.next_unloaded_expiry(&self.keyspace, &self.persist))
    }

    /// Loads and pins the chunks that a checkpoint should rewrite, if one is about to begin.
    pub(in crate::engine) fn prepare_checkpoint(&mut self) {
        let Some(state) = self.persist.on_demand.as_ref() else { return };
        if !self.persist.is_checkpoint_due(self.keyspace.now()) {
            return;
        }
        for position in state.choose_rewrites(&self.keyspace) {
            // A chunk that cannot be loaded keeps its patch.
            if let (Ok(()), Some(state)) = (self.load_segment(position), self.persist.on_demand.as_mut()) {
                state.pin(position, &mut self.keyspace);
            }
        }
    }
}
