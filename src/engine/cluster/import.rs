//! The target's side of a slot migration: applies the batches of commands that recreate the source's keys. `export.rs`
//! describes the protocol.
//!
//! Apart from FLUSHDB, which empties the imported slots, each command must write exactly one key in those slots. The
//! commands are logged and replicated like any other write, but cause no keyspace notifications.

use super::ClusterNode;
use super::export::{GONE, NO_CLUSTER};
use super::gate::CROSS_SLOT;
use crate::bytes::{SlotSet, key_slot};
use crate::commands::spec::flags;
use crate::engine::command::call::OnWait;
use crate::engine::command::replay::{Margin, Replayed};
use crate::engine::command::table::Run;
use crate::engine::residency::KeyUse;
use crate::engine::{Command, Engine, SessionId};
use crate::keyspace::Keyspace;
use crate::resp::{Args, Fault, Parsed, Parser};

const INVALID: Fault = Fault::Text("ERR Invalid slot migration batch");

/// A batch that is being applied.
struct Batch<'b> {
    session: SessionId,
    slots: &'b SlotSet,
    size: usize,
    /// The previous command was DEL, so this one may create a large key.
    follows_delete: bool,
    /// Whether the imported slots hold all keys of this node, once that has been checked.
    has_only_imports: Option<bool>,
}

impl ClusterNode {
    /// Starts an import of slots that another node still owns, and returns its ID.
    pub fn begin_import(&mut self, keyspace: &Keyspace, slots: SlotSet) -> Result<u32, Fault> {
        if !super::IS_SUPPORTED {
            return Err(NO_CLUSTER);
        }
        let imports = &mut self.handover.imports;
        let id = imports.last().map_or(1, |last| last.0 + 1);
        imports.push((id, slots, keyspace.tracker.database_replacements));
        Ok(id)
    }

    /// Ends an import. The imported keys are not deleted.
    pub fn end_import(&mut self, id: u32) {
        self.handover.imports.retain(|import| import.0 != id);
    }
}

impl Engine {
    /// Applies a batch. After an error, part of it may have been applied, so the migration must start again.
    pub fn import_keys(&mut self, id: u32, batch: &[u8]) -> Result<(), Fault> {
        let import = self.cluster.handover.imports.iter().find(|import| super::IS_SUPPORTED && import.0 == id);
        // A flush since the start of the import has deleted keys that the source will not send again.
        let is_whole = |import: &&(u32, SlotSet, u32)| import.2 == self.keyspace.tracker.database_replacements;
        let slots = import.filter(is_whole).ok_or(GONE)?.1.clone();
        let session = self.open(true);
        let heard = std::mem::take(&mut self.keyspace.changes.record_events);
        let state = Batch { session, slots: &slots, size: batch.len(), follows_delete: false, has_only_imports: None };
        let applied = self.apply_batch(state, batch);
        self.keyspace.changes.record_events = heard;
        self.close(session);
        applied
    }

    fn apply_batch(&mut self, mut batch: Batch, mut bytes: &[u8]) -> Result<(), Fault> {
        let mut parser = Parser::default();
        while !bytes.is_empty() {
            let Ok(Parsed::Request(taken)) = parser.next(bytes, usize::MAX, true) else { return Err(INVALID) };
            let args = parser.args(bytes);
            if args.is(0, "flushdb") {
                self.cluster.handover.begin_dropping(batch.slots);
            } else {
                self.apply_command(&mut batch, args)?;
            }
            batch.follows_delete = args.is(0, "del");
            bytes = &bytes[taken..];
        }
        Ok(())
    }

    fn apply_command(&mut self, batch: &mut Batch, args: Args) -> Result<(), Fault> {
        let command = self.table.find_checked(&mut self.metrics, args)?;
        let mut keys = Vec::new();
        command.spec.visit_keys(args, &mut |index, _| keys.extend(args.get(index)));
        let (Run::Data(_), true, &[key]) = (command.run, command.spec.has(flags::WRITE), &keys[..]) else {
            return Err(INVALID);
        };
        let slot = key_slot(key);
        if !batch.slots.has(slot) {
            return Err(CROSS_SLOT);
        }
        self.take_slot_back(slot);
        if self.cluster.drops_slot(slot) {
            return Err(Fault::Text("ERR cannot load the old keys of an imported slot to delete them"));
        }
        match self.run_import_command(batch, command, args, key) {
            // A snapshot can restart more cheaply than a migration, so its memory is freed before the command is
            // retried.
            Err(fault) if [Fault::NO_MEMORY, Fault::OVER_MAXMEMORY].iter().any(|one| one.bytes() == fault.bytes()) => {
                self.keyspace.give_up_cuts();
                self.replication
                    .with_position(&mut self.persist, |persist| persist.restart_if_lost(&mut self.keyspace));
                self.run_import_command(batch, command, args, key)
            }
            result => result,
        }
    }

    /// Runs a command, which has no effect if it fails for lack of memory.
    fn run_import_command(&mut self, batch: &mut Batch, command: Command, args: Args, key: &[u8]) -> Result<(), Fault> {
        let result = self.admit_and_import(batch, command, args, key);
        // It may have been admitted without running.
        self.memory.running.end_command();
        result
    }

    fn admit_and_import(&mut self, batch: &mut Batch, command: Command, args: Args, key: &[u8]) -> Result<(), Fault> {
        self.check_import_limits(batch, command, args)?;
        self.load_for_key(0, key, KeyUse::Hold)?;
        // If a partly imported key was evicted, its remaining pieces must not recreate a fragment of it.
        if !batch.follows_delete && !args.is(0, "restore") && self.keyspace.find(0, key).is_none() {
            return Ok(());
        }
        // A stream's effects have forms that only a replay accepts, such as an idempotent XADD with its ID.
        let suspends_expiry = self.keyspace.suspends_expiry;
        self.keyspace.suspends_expiry |= command.spec.group == "stream";
        let mut reply = Vec::new();
        let replayed = self.replay_effect(batch.session, command, args, &mut reply, OnWait::Refuse, Margin::Waived);
        self.keyspace.suspends_expiry = suspends_expiry;
        match replayed {
            Replayed::NoMemory => Err(Fault::NO_MEMORY),
            Replayed::Failed(error) => Err(Fault::made(error)),
            Replayed::Applied | Replayed::Blocked => Ok(()),
        }
    }

    /// Checks memory as for a client's command, but leniently enough that data that fit on the source also fits on a
    /// target with the same limits.
    fn check_import_limits(&mut self, batch: &mut Batch, command: Command, args: Args) -> Result<(), Fault> {
        let Err(fault) = self.check_memory(batch.session, command, args) else { return Ok(()) };
        // The source's last write may have exceeded `maxmemory`, and used the memory that writes normally leave free.
        let has_only_imports = *batch.has_only_imports.get_or_insert_with(|| {
            let paged = self.keyspace.stored.paged().keys as usize;
            self.load_all_chunks().is_ok()
                && crate::rdb::pages::count_in_slots(&self.keyspace, batch.slots).is_ok_and(|count| count == paged)
                && self.keyspace.database(0).iter().all(|entry| batch.slots.has(key_slot(entry.key())))
        });
        if has_only_imports {
            let effects = args.size() + 16 * args.len();
            let is_logged = self.persist.is_room_in_log(effects) && self.replication.is_room_in_stream(effects);
            return (is_logged && self.check_replay_memory(batch.session, command, args).is_ok())
                .then_some(())
                .ok_or(fault);
        }
        // The batch and its copy in the log are temporary.
        let used = self.memory.usage().map_or(0, |usage| usage.used);
        let fits = self.memory.limit() > 0 && used.saturating_sub(4 * batch.size) <= self.memory.limit();
        if !fits || self.keyspace.stored.is_full() {
            return Err(fault);
        }
        self.check_room(batch.session, command, args)
    }
}
