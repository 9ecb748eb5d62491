//! Connects `persist::Recovery`, which decodes a store, to the engine, which runs the logged commands. It also
//! implements DEBUG LOADAOF.
//!
//! A logged command normally runs at once, at its original time. While a tab serves reads during loading, or a database
//! loads on demand, its keys may not be in memory yet. It is then put aside in a journal, and runs when they arrive.
//! Logs for loading on demand also contain [`Note`]s, which are bookkeeping rather than commands.

use crate::engine::storage::effects::{LOG, PAGE_TABLES, REPLICAS};
use crate::engine::{Engine, Loading, Metrics, SessionId, Sessions};
use crate::keyspace::{Keyspace, Moves};
use crate::memory::{CompactableHeap, Usage};
use crate::persist::{EarlyReads, Failure, Mode, Note, OnDemand, Recovery, Report, Store, Target};
use crate::rdb::Decoder;
use crate::resp::{Args, Fault};

const LOAD_FAILED: Fault = Fault::Text("ERR Error trying to load the AOF files, check server logs.");

/// Staging begins while this fraction of the memory limit is still free, because storing a value needs buffers.
const STAGING_MARGIN: usize = 8;

impl Loading {
    pub(super) fn replayer(&mut self, sessions: &mut Sessions, metrics: &mut Metrics, now: i64) -> SessionId {
        let id = self.replayer.unwrap_or_else(|| sessions.open_internal(metrics, now));
        self.replayer = Some(id);
        sessions.hide(id);
        id
    }
}

impl Engine {
    /// Begins loading the keyspace from a store. The host fetches the objects that the recovery asks for, and passes
    /// them to [`Recovery::feed`].
    pub fn begin_recovery(&mut self, store: Store, listed: Vec<String>, mode: Mode) -> Recovery {
        crate::persist::track(&mut self.keyspace);
        self.memory.has_store = true;
        self.loading.loader = Some(self.loading.replayer(&mut self.sessions, &mut self.metrics, self.keyspace.now()));
        self.persist.begin_on_demand(&mut self.keyspace, &self.replication, &self.cluster, store, mode);
        self.loading.begin_early_reads(&self.memory, &self.persist, &self.replication, mode);
        Recovery::new(store, listed, mode)
    }

    /// Ends a recovery. Later changes are persisted to the store.
    pub fn end_recovery(&mut self, recovery: Recovery, now_us: i64) -> Report {
        (self.loading.loader, self.loading.early) = (None, None);
        self.set_clock(now_us);
        let report = recovery.finish(&mut self.persist, &mut self.keyspace);
        self.memory.count_unloaded(&self.persist);
        if self.memory.unloaded > 0 {
            // A sweep loads all keys, and the request that has opened the database must not wait for that.
            self.residency.postpone_sweep(self.keyspace.now());
        }
        self.effects.continue_from(self.persist.log.last());
        self.scripts.ready_functions(&mut self.keyspace, &self.memory);
        self.metrics.reset_all(&mut self.keyspace, &mut self.acl, &mut self.replication);
        self.refresh_listeners();
        self.replication.restore_from_snapshot(
            &self.persist,
            report.lost.is_empty(),
            self.cluster.is_joining(),
            self.keyspace.now(),
        );
        if !self.cluster.is_joining() {
            self.settle_history();
        }
        report
    }

    /// Replaces the data in memory with the contents of the store, as for DEBUG LOADAOF. If the store is corrupt, the
    /// data in memory is unchanged.
    pub(in crate::engine) fn reload_from_store(&mut self) -> Result<(), Fault> {
        let listed = self.config.host().list_objects();
        let Some((store, listed)) = self.persist.store().zip(listed).filter(|_| self.persist.log.is_on()) else {
            return Err(LOAD_FAILED);
        };
        if self.keyspace.stored.is_active() {
            return Err(Fault::Text("ERR DEBUG LOADAOF is not available with maxstorage"));
        }
        if !self.persist.is_durable() {
            return Err(LOAD_FAILED);
        }
        if !crate::memory::is_room_for(self.memory.usage().map_or(0, |usage| usage.used)) {
            return Err(Fault::NO_MEMORY);
        }
        let mut recovery = Recovery::new(store, listed, Mode::Refuse);
        // The store is loaded into an empty second keyspace. The replayed commands must not be logged, replicated or
        // counted again.
        let beside = self.keyspace.beside();
        let own = std::mem::replace(&mut self.keyspace, beside);
        let (counted, changes) = (self.metrics.checkpoint(), self.persist.changes);
        let muted = self.effects.mute(LOG | REPLICAS);
        let (scripts, loader) = (self.scripts.detach(), self.loading.loader);
        self.loading.loader = Some(self.loading.replayer(&mut self.sessions, &mut self.metrics, self.keyspace.now()));
        let mut get = |engine: &mut Engine, name: &str| engine.config.host().read_object(name);
        let on_demand = std::mem::take(&mut self.persist.on_demand);
        let read = recovery.feed_all(self, &mut get);
        self.persist.on_demand = on_demand;
        let beside = std::mem::replace(&mut self.keyspace, own);
        self.metrics.restore(counted);
        self.effects.mute(muted);
        self.scripts.attach(scripts);
        (self.persist.changes, self.loading.loader) = (changes, loader);
        if let Err(damaged) = read {
            self.config.log(3, damaged.to_string().as_bytes());
            return Err(LOAD_FAILED);
        }
        self.keyspace.set_libraries(beside.libraries.clone());
        self.keyspace.adopt(beside);
        self.scripts.reload_functions(&self.keyspace);
        self.config.log(2, b"Append Only File loaded by DEBUG LOADAOF");
        Ok(())
    }
}

impl Target for Engine {
    fn space(&mut self) -> &mut Keyspace {
        &mut self.keyspace
    }

    fn replay(&mut self, time: i64, db: usize, args: Args) -> Result<(), Failure> {
        if db >= self.keyspace.databases() {
            return Err(Failure::Databases);
        }
        if self.early_reads().is_some_and(|early| early.is_filing()) {
            if self.loading.file_for_early_reads(&self.table, time, db, args).is_none() {
                self.early_reads().into_iter().for_each(EarlyReads::fail);
            }
            return Ok(());
        }
        self.memory.count_unloaded(&self.persist);
        let indexing = self.persist.on_demand.as_ref().and_then(|state| state.indexing());
        if Note::is_note(args) {
            let note = Note::decode(args).ok_or_else(|| Failure::Corrupt("invalid log record".into()))?;
            match self.persist.on_demand.as_mut().filter(|_| indexing.is_some() && !matches!(note, Note::Policy(_))) {
                Some(state) => state.apply_note(&note, time, db, &mut self.keyspace),
                None => note.restore(db, &mut self.keyspace),
            }
            return Ok(());
        }
        if self.keyspace.stored.is_active() && args.len() == 2 && args.at(0) == PAGE_TABLES {
            self.persist.count_filed_effect(args.size(), time);
            return Ok(self.keyspace.restore_page_tables(args.at(1))?);
        }
        self.set_clock(time.saturating_mul(1000));
        // Keys expire only through the logged deletions. A replica may have logged a renewal after the old deadline.
        (self.keyspace.replays, self.keyspace.suspends_expiry) = (true, true);
        let bulk = self.keyspace.limits.lift_bulk();
        let repeated = match indexing {
            Some(has_notes) => self.index_effect(time, db, args, has_notes),
            None => self.repeat(db, args),
        };
        (self.keyspace.replays, self.keyspace.suspends_expiry, self.keyspace.limits.bulk) = (false, false, bulk);
        // No tick frees deleted values during recovery, and later data would be placed around them.
        if self.loading.is_recovering() {
            self.keyspace.free_garbage();
        }
        repeated
    }

    fn visit_keys(&mut self, args: Args, visit: &mut dyn FnMut(&[u8], bool, &mut Keyspace)) -> bool {
        let Ok(command) = self.table.find_effect(&mut self.metrics, args) else { return true };
        command.spec.visit_keys(args, &mut |index, kind| {
            if let Some(key) = args.get(index) {
                visit(key, !kind.starts_with("RO"), &mut self.keyspace);
            }
        });
        // A cluster client may split these commands by key.
        command.spec.tips.contains("request_policy:multi_shard")
    }

    fn usage(&self) -> Usage {
        self.memory.usage().unwrap_or_default()
    }

    fn ground(&self) -> Option<&'static dyn CompactableHeap> {
        self.memory.ground
    }

    fn maxmemory(&self) -> Option<usize> {
        Some(self.memory.limit()).filter(|&limit| limit > 0)
    }

    fn compact(&mut self, bytes: usize) -> bool {
        // The journal for loading on demand is only an optimization, and may have grown since the data was written, so
        // it is freed first.
        let is_freed = self.on_demand().is_some_and(|(state, space)| state.give_up_journal(space));
        if self.provide_piece(bytes, false) || is_freed {
            return true;
        }
        let was_staging = self.keyspace.stored.is_staging();
        let has_staged = self.stage_excess();
        if was_staging || !self.keyspace.stored.is_staging() {
            return has_staged;
        }
        // From now on, oversized values can move out too, and the next attempt folds the collection that is being decoded.
        _ = self.provide_piece(bytes, false);
        true
    }

    fn stage_data(&mut self) {
        let is_short = || self.memory.usage().is_some_and(|usage| usage.free() < usage.limit / STAGING_MARGIN);
        if self.keyspace.stored.is_active() && (self.keyspace.stored.is_staging() || is_short()) {
            self.stage_excess();
        }
    }

    fn note_store_failure(&mut self) {
        Engine::note_store_failure(self);
    }

    fn unstage_keys(&mut self, position: usize) -> Result<(), Failure> {
        if self.keyspace.page_table(position).is_none() {
            return Ok(());
        }
        self.load_table(position, true).map_err(|fault| self.failure_to_load(&fault))?;
        // Making room for the last keys may have staged the first ones again.
        let is_loaded = self.keyspace.page_table(position).is_none_or(|table| table.counts.keys == 0);
        if !is_loaded || self.merge_segment(position, Moves::NoKeys).is_err() {
            return Err(Failure::NoMemory(self.memory.last_missed));
        }
        Ok(())
    }

    fn swap_decoder(&mut self, decoder: &mut Decoder) {
        self.residency.swap_decoder(decoder);
    }

    fn on_demand(&mut self) -> Option<(&mut OnDemand, &mut Keyspace)> {
        Some((self.persist.on_demand.as_mut()?, &mut self.keyspace))
    }

    fn early_reads(&mut self) -> Option<&mut EarlyReads> {
        self.loading.early.as_deref_mut()
    }
}
