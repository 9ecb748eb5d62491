//! Loads the master's snapshot during a full synchronization. The snapshot goes into a separate keyspace, so the old
//! data can be served until the new data replaces it atomically. If both do not fit in memory, the old data is dropped
//! early.

use super::Replication;
use super::apply::NO_HISTORY;
use super::errors::printable;
use super::replica::Stage;
use super::{Backlog, Contents, HistoryId};
use crate::bytes::number::parse_i64;
use crate::engine::Engine;
use crate::keyspace::{Changes, Keyspace, StoredValues};
use crate::memory::{Mover, Relocate};
use crate::rdb::file::FileReader;
use crate::rdb::{Damage, Kind, StoredError};
use std::ops::Range;

/// The length of the EOF mark that follows a snapshot of unknown length.
const MARK: usize = 40;

/// How often the heap is compacted for one step of loading.
const MAX_COMPACTIONS: usize = 3;

/// A snapshot that is being read.
pub(super) struct Loading {
    reader: FileReader,
    space: Keyspace,
    /// The length of the snapshot, if the master has announced it.
    pub(super) length: Option<u64>,
    pub(super) read: u64,
    /// The bytes of the EOF mark that remain to be skipped. `None` until the end of the snapshot has been read.
    mark: Option<usize>,
    /// The history ID and offset of the snapshot, from FULLRESYNC.
    history: Option<HistoryId>,
    offset: u64,
}

impl Loading {
    /// Says why the snapshot cannot be loaded.
    fn explain(&self, damage: &Damage) -> String {
        let reason = format!("Cannot load the master's snapshot: {damage}");
        match self.reader.key().map(|(db, key)| (db, printable(&key[..key.len().min(100)]))) {
            Some((db, key)) if !reason.contains(&format!("'{key}'")) => {
                format!("{reason} (key '{key}' in database {db})")
            }
            _ => reason,
        }
    }
}

impl Relocate for Loading {
    fn relocate(&mut self, mover: &mut Mover) {
        self.space.relocate(mover);
        self.reader.relocate(mover);
    }
}

impl Replication {
    /// The keyspace into which the master's snapshot is being loaded.
    pub(in crate::engine) fn staged_keyspace(&mut self) -> Option<&mut Keyspace> {
        Some(&mut self.loading().ok()?.space)
    }

    pub(super) fn begin_loading(&mut self, keyspace: &Keyspace, line: &[u8]) -> bool {
        let Some(size) = line.strip_prefix(b"$") else { return false };
        let length = match size.strip_prefix(b"EOF:") {
            Some(mark) if mark.len() == MARK => None,
            Some(_) => return false,
            None => match parse_i64(size).and_then(|length| u64::try_from(length).ok()) {
                Some(length) => Some(length),
                None => return false,
            },
        };
        let space = keyspace.beside();
        let Some(master) = &mut self.master else { return false };
        let (history, offset) = master.full_resync.take().map_or((None, 0), |(id, offset)| (Some(id), offset));
        let mut reader = FileReader::for_replicas();
        reader.skips_unsupported = self.settings.skips_unsupported;
        master.stage =
            Stage::Snapshot(Box::new(Loading { reader, space, length, read: 0, mark: None, history, offset }));
        true
    }

    /// Whether a master's snapshot is being loaded beside the data that it will replace.
    pub(in crate::engine) fn is_loading_snapshot(&self) -> bool {
        self.master.as_ref().is_some_and(|master| matches!(master.stage, Stage::Snapshot(_)))
    }

    fn loading(&mut self) -> Result<&mut Loading, &'static str> {
        match self.master.as_mut().map(|master| &mut master.stage) {
            Some(Stage::Snapshot(loading)) => Ok(loading),
            _ => Err("The synchronization was cancelled"),
        }
    }
}

impl Engine {
    /// Runs a step of loading. If memory runs out, the old data is dropped and the step is repeated.
    fn load_step<T>(
        &mut self,
        step: impl Fn(&mut Loading, &mut StoredValues) -> Result<T, Damage>,
    ) -> Result<T, String> {
        // A step can need several large allocations, which fail one after the other.
        let mut compactions = 0..MAX_COMPACTIONS;
        loop {
            let loading = self.replication.loading()?;
            let (damage, needed) = match step(loading, &mut self.keyspace.stored) {
                Ok(result) => return Ok(result),
                Err(damage) => (damage, loading.reader.needed()),
            };
            // Data takes more space in memory than in a snapshot, so the old data would be dropped in vain.
            let room = self.memory.usage().map(|usage| usage.limit as u64 + self.keyspace.stored.limit());
            let is_too_large = loading.length.zip(room).is_some_and(|(length, room)| length > room);
            let can_retry =
                damage.kind == Kind::NoMemory && !is_too_large && self.make_room_to_load(needed, &mut compactions);
            if !can_retry {
                return Err(self.replication.loading()?.explain(&damage));
            }
        }
    }

    /// Moves the snapshot's large values to the store. Their encoder needs memory, which is found as in a step of loading.
    fn store_loaded_values(&mut self) -> Result<(), String> {
        let mut compactions = 0..MAX_COMPACTIONS;
        loop {
            let Err(error) = self.offload_staged() else { return Ok(()) };
            let can_retry = match error {
                StoredError::NoMemory(needed) => self.make_room_to_load(needed, &mut compactions),
                _ => false,
            };
            if !can_retry {
                return Err(format!("Cannot store a value of the master's snapshot: {}", error.reason()));
            }
        }
    }

    /// Drops the old data, or else spends one of the `compactions` on `needed` bytes. Returns whether that has helped.
    fn make_room_to_load(&mut self, needed: usize, compactions: &mut Range<usize>) -> bool {
        self.drop_old_data() || compactions.next().is_some() && self.provide_piece(needed, false)
    }

    /// Frees the data that the snapshot will replace. Returns false if there was none.
    fn drop_old_data(&mut self) -> bool {
        let had_garbage = self.keyspace.has_garbage();
        self.keyspace.free_garbage();
        if had_garbage || (0..self.keyspace.databases()).all(|db| self.keyspace.database(db).is_empty()) {
            return had_garbage;
        }
        self.config.notice("MASTER <-> REPLICA sync: Flushing old data to make room for the new data");
        for db in 0..self.keyspace.databases() {
            self.keyspace.flush(db, false);
        }
        self.settle_changes();
        self.forget_history();
        true
    }

    /// Must follow when the data has been discarded. Only a full synchronization can continue from here.
    pub(in crate::engine) fn forget_history(&mut self) {
        self.disconnect_followers();
        let replication = &mut self.replication;
        (replication.backlog, replication.id, replication.before) = (None, None, None);
        // An empty replica must neither be advertised nor promoted.
        replication.offset = 0;
        if replication.contents == Contents::Intact {
            replication.contents = Contents::Discarded;
        }
        if let Some(master) = &mut replication.master {
            master.stream_heard = None;
        }
    }

    /// Starts a new log with a snapshot, after a change that no effect describes.
    pub(super) fn restart_log(&mut self) {
        if self.persist.log.is_on() {
            self.set_append_log(false);
            self.set_append_log(true);
        }
    }

    /// Continues to load the snapshot. Returns the input that follows it, or the reason why it cannot be loaded.
    pub(super) fn load_snapshot(&mut self, input: &[u8]) -> Result<Vec<u8>, String> {
        let loading = self.replication.loading()?;
        let mut rest = Vec::new();
        if loading.mark.is_none() {
            let left = loading.length.map_or(u64::MAX, |length| length - loading.read);
            let own = input.len().min(usize::try_from(left).unwrap_or(usize::MAX));
            loading.read += own as u64;
            let is_last = loading.length == Some(loading.read);
            self.load_step(|loading, _| loading.reader.push(&input[..own]))?;
            let behind = self
                .load_step(|loading, stored| loading.reader.parse_beside(is_last, &mut loading.space, Some(stored)))?;
            self.replication.loading()?.space.changes = Changes::default();
            self.store_loaded_values()?;
            let Some(behind) = behind else { return Ok(rest) };
            rest = [&behind, &input[own..]].concat();
            let loading = self.replication.loading()?;
            loading.mark = Some(if loading.length.is_some() { 0 } else { MARK });
            // This replica must be able to open its own store again within the same memory limit.
            while self.persist.store().is_some() && !self.memory.leaves_margin(&self.replication.loading()?.space) {
                if !self.drop_old_data() {
                    return Err(
                        "Cannot load the master's snapshot: not enough memory to save it and load it again".into()
                    );
                }
            }
        } else {
            rest.extend_from_slice(input);
        }
        let loading = self.replication.loading()?;
        let mark = loading.mark.get_or_insert(0);
        let skipped = (*mark).min(rest.len());
        *mark -= skipped;
        rest.drain(..skipped);
        if *mark == 0 {
            self.take_over();
        }
        Ok(rest)
    }

    /// Replaces the data with the loaded snapshot, and starts applying the stream.
    fn take_over(&mut self) {
        let Some(master) = &mut self.replication.master else { return };
        let Stage::Snapshot(mut loading) = std::mem::replace(&mut master.stage, Stage::Sizing) else { return };
        self.config.notice("MASTER <-> REPLICA sync: Loading DB in memory");
        for (name, count) in &loading.reader.report.skipped {
            self.config.notice(&format!("MASTER <-> REPLICA sync: Skipped {count} keys of unsupported type '{name}'"));
        }
        self.keyspace.adopt(loading.space);
        self.persist.changes += loading.reader.report.keys + loading.reader.report.functions;
        self.keyspace.set_libraries(loading.reader.libraries.drain(..).map(Into::into).collect());
        self.scripts.detach();
        self.metrics.last_rdb_load = Some((loading.reader.report.keys, loading.reader.report.expired));
        self.scripts.ready_functions(&mut self.keyspace, &self.memory);
        self.restart_log();
        self.settle_changes();
        self.disconnect_followers();
        let replication = &mut self.replication;
        replication.id = Some(loading.history.unwrap_or(NO_HISTORY));
        (replication.before, replication.offset) = (None, loading.offset);
        replication.database = loading.reader.report.stream_database.unwrap_or(0);
        replication.backlog = Some(Backlog::new(replication.settings.backlog_size, loading.offset));
        self.config.notice("MASTER <-> REPLICA sync: Finished with success");
        self.replication.begin_stream(&mut self.sessions, &self.config, &self.keyspace, &self.persist, true);
    }
}
