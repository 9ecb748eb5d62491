//! Imports a Redis RDB or append-only file into the keyspace.
//!
//! The importing session has exclusive access, and other clients get LOADING errors. The host submits an append-only
//! file as commands of that session. Keys do not expire during an import: the file has a DEL at the point where each
//! key expired, and the commands before it must still find the key.

use super::Import;
use crate::engine::{Engine, Loading, SessionId, Shared};
use crate::keyspace::Keyspace;
use crate::rdb::file::FileReader;
use crate::rdb::{Damage, Kind};

/// A step can need several large allocations, which fail one after the other.
const MAX_COMPACTIONS: usize = 8;

/// The bytes that follow the file, once it has ended.
type Parsed = Result<Option<Vec<u8>>, Damage>;

impl Loading {
    /// Begins an import in `session`, or the next file of one. With `replaces`, existing keys are overwritten.
    /// Otherwise a file that contains one is refused. [`Engine::end_import`] releases the keyspace.
    pub fn begin_import(&mut self, keyspace: &mut Keyspace, shared: &Shared, session: SessionId, replaces: bool) {
        keyspace.suspends_expiry = true;

        self.loader = Some(session);
        // Engines that share a log must hold the same keys, including expired ones.
        let reader = if shared.is_enabled() { FileReader::for_replicas() } else { FileReader::new(replaces) };
        let has_stopped_log = self.import.as_ref().is_some_and(|import| import.has_stopped_log);
        self.import.iter_mut().for_each(|import| import.reader.abandon(&mut keyspace.stored));
        self.import = Some(Box::new(Import { replaces, reader, has_stopped_log }));
    }

    /// Makes the current file of an import skip and count the keys of unsupported types.
    pub fn skip_unsupported_keys(&mut self) {
        if let Some(import) = &mut self.import {
            import.reader.skips_unsupported = true;
        }
    }

    /// Limits the current file of an import to the keys that match a glob pattern.
    #[cfg(feature = "dump")]
    pub fn select_keys(&mut self, pattern: &[u8]) {
        if let Some(import) = &mut self.import {
            import.reader.select(pattern, import.replaces);
        }
    }
}

impl Engine {
    /// Imports the next bytes of an RDB file. See [`FileReader::feed`].
    pub fn import(&mut self, bytes: &[u8], last: bool) -> Result<Option<Vec<u8>>, Damage> {
        let Some(import) = &mut self.loading.import else { return Ok(None) };
        // A host that takes the effects has no snapshot to fall back on.
        import.reader.may_omit_effects = !self.effects.has_host();
        let read = self.import_step(&|reader, _| reader.push(bytes).map(|()| None));
        let read = read.and_then(|_| self.import_step(&|reader, space| reader.parse(last, space)));
        let Some(import) = &mut self.loading.import else { return read };
        let (offset, replaces) = (import.reader.offset(), import.replaces);
        let libraries = std::mem::take(&mut import.reader.libraries);
        let exceeds_storage = import.reader.part_bytes() > self.keyspace.stored.limit();
        if std::mem::take(&mut import.reader.has_omitted_effect) {
            // The log and the replication stream lack a key, so both continue from a snapshot.
            self.suspend_log_for_import();
            if self.replication.writes() {
                self.replication.renew_history(self.keyspace.now_us());
                self.disconnect_followers();
            }
        }
        for code in libraries {
            if cfg!(not(feature = "scripts")) {
                return Err(Damage::new(offset, Kind::Lacks("functions")));
            }
            self.load_library(&code, replaces)
                .map_err(|fault| Damage::new(offset, Kind::Library(fault.text().trim_start_matches("ERR ").into())))?;
        }
        if self.effects.has_readers(&self.persist, &self.replication) {
            self.record(0, None, false);
        }
        self.settle_changes();
        if self.memory.is_over_budget() {
            self.move_out_all();
        }
        // The value that is being replaced is freed once its successor is complete, so nothing is evicted for having both.
        let current = self.loading.reader().and_then(FileReader::key);
        let is_replacing = current.is_some_and(|(db, key)| self.keyspace.find_in_memory(db, key).is_some());
        if read.is_ok() && (exceeds_storage || !is_replacing && !self.has_room()) {
            return Err(Damage::new(offset, Kind::NoMemory));
        }
        read
    }

    /// Runs a step of the file's reader, and repeats it if compaction provides the memory that it lacked.
    fn import_step(&mut self, step: &dyn Fn(&mut FileReader, &mut Keyspace) -> Parsed) -> Parsed {
        // A step that records effects cannot be repeated.
        let mut retries = 0..if self.keyspace.changes.record_effects { 0 } else { MAX_COMPACTIONS };
        loop {
            let Some(import) = &mut self.loading.import else { return Ok(None) };
            let result = step(&mut import.reader, &mut self.keyspace);
            let needed = import.reader.needed();
            let lacks_memory = result.as_ref().is_err_and(|damage| damage.kind == Kind::NoMemory);
            if !(lacks_memory && retries.next().is_some() && self.provide_piece(needed, false)) {
                return result;
            }
        }
    }

    /// Turns the log off until the import ends. It would hold a second copy of the data
    /// while the host is busy with the file. It restarts with a snapshot, and the store keeps its state until then.
    pub fn suspend_log_for_import(&mut self) {
        let Some(import) = self.loading.import.as_mut().filter(|_| self.persist.log.is_on()) else { return };
        import.has_stopped_log = true;
        self.set_append_log(false);
    }

    /// Ends the import, and deletes the keys that have expired by now. It is harmless if no import is running.
    /// Returns whether the log had been suspended, and now waits for its snapshot.
    pub fn end_import(&mut self) -> bool {
        let has_stopped_log = self.loading.import.as_ref().is_some_and(|import| import.has_stopped_log);
        if let Some(mut import) = self.loading.import.take() {
            import.reader.abandon(&mut self.keyspace.stored);
            self.metrics.last_rdb_load = Some((import.reader.report.keys, import.reader.report.expired));
            if has_stopped_log {
                self.set_append_log(true);
            }
        }
        self.loading.loader = None;

        self.keyspace.suspends_expiry = false;
        // The log and the replicas have received commands on expired keys, so they need the deletions too.
        while self.expiry.run_slice(&mut self.keyspace, &self.memory, &mut self.metrics) {}
        self.settle_changes();
        self.serve_waits();
        self.finish();
        has_stopped_log
    }
}
