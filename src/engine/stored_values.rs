//! The engine's work for `maxstorage`, apart from loading values and moving them out: opening a store, ending a command,
//! and deleting the values that are no longer needed. `keyspace::stored` has the design.

use super::config::NO_VALUE_STORE;
use super::effects::LOG;
use super::memory::{offloader, Eviction};
use super::table::Command;
use super::value_loading::{end_use, load_value};
use super::{Engine, SessionId};
use crate::keyspace::{Entry, Keyspace, SEGMENTS};
use crate::persist::{Persistence, Reason};
use crate::resp::{Args, Fault};

/// Milliseconds from the start of one sweep to the next. A Durable Object uses a timer for less than a second.
const SWEEP_INTERVAL_MS: i64 = 900;

/// Milliseconds until a sweep that has failed is tried again.
const SWEEP_RETRY_MS: i64 = 60_000;

/// Follows a recovery. Without `maxstorage`, it loads all stored values back. After an error, the engine must be discarded.
pub fn open_stored_values(engine: &mut Engine) -> Result<(), String> {
    let stored = &mut engine.keyspace.stored;
    if stored.disk().is_none() {
        return if stored.limit() > 0 { Err(NO_VALUE_STORE.into()) } else { Ok(()) };
    }
    // A store with transactions has no values unless it says so, and asking would slow every wake-up down.
    if stored.is_active() || engine.persist.store().is_some_and(|store| !store.holds_output) {
        stored.check_store()?;
    }
    let live = stored.ledger().filter(|_| stored.limit() == 0).map_or(0, |ledger| ledger.live);
    if live == 0 {
        return Ok(());
    }
    take_values_back(engine).map_err(|fault| {
        let is_memory = fault.code() == "OOM";
        let reason = if is_memory { "they do not fit in memory".into() } else { fault.text() };
        format!("the store has {live} bytes of values that were written with maxstorage, and {reason}. Nothing was changed. Set maxstorage to open it")
    })
}

fn take_values_back(engine: &mut Engine) -> Result<(), Fault> {
    engine.load_all()?;
    for position in 0..engine.keyspace.databases() * SEGMENTS {
        let (db, segment, mut from) = (position / SEGMENTS, position % SEGMENTS, Some(0));
        while let Some(at) = from {
            let (entries, next) = engine.keyspace.entries_from(db, segment, at);
            let stored = entries.into_iter().filter(|entry| entry.reference().is_some());
            let keys: Option<Vec<_>> = stored.map(Entry::key).map(crate::memory::copy_sparing).collect();
            for key in keys.ok_or(Fault::NO_MEMORY)? {
                load_value(engine, engine.keyspace.handle(db, &key), true, Eviction::None)?;
                engine.keyspace.take_back(db, &key);
                // Keys would otherwise be evicted for the values.
                if (1..engine.memory.data_bytes()).contains(&engine.memory.limit()) {
                    return Err(Fault::NO_MEMORY);
                }
            }
            from = next;
        }
    }
    engine.keyspace.count_stored();
    engine.memory.leaves_margin(&engine.keyspace).then_some(()).ok_or(Fault::NO_MEMORY)
}

/// Follows a command's handler. If that logs references instead of the command, it mutes the log, and returns the readers
/// that were muted before.
#[inline(never)]
pub(super) fn end_command(engine: &mut Engine, id: SessionId, db: usize, command: Command, args: Args) -> Option<u8> {
    let changes = &engine.keyspace.changes;
    let has_changed = changes.dirty > 0 || !changes.effects.is_empty();
    engine.memory.note_use(&engine.keyspace, command.spec, if has_changed { args.size() } else { 0 });
    let reads = engine.keyspace.reads_of_replay().filter(|_| has_changed);
    if let Some((state, (position, bytes))) = engine.persist.on_demand.as_mut().zip(reads) {
        state.count_value_reads(position, bytes, &mut engine.keyspace);
    }
    end_use(&mut engine.keyspace, db, command.spec, args, has_changed);
    if engine.effects.mutes(LOG) || !engine.persist.log.is_on() {
        engine.keyspace.stored.orphan_released();
    }
    if !has_changed || !offloader(engine).can_log_references(db, command.spec, args) {
        return None;
    }
    // The removal of an expired key must precede its new value.
    let effects = std::mem::take(&mut engine.keyspace.changes.effects);
    engine.effects.begin_unit();
    if !engine.keyspace.changes.removals.is_empty() {
        engine.record(db, None, false);
    }
    let is_logged = offloader(engine).log_references(db, command.spec, args);
    engine.effects.end_unit(&mut engine.persist, &mut engine.replication);
    engine.keyspace.changes.effects = effects;
    let session = engine.sessions.get_mut(id).filter(|_| is_logged)?;
    session.logged = (engine.effects.last(), session.commands);
    let muted = engine.effects.mute(LOG);
    engine.effects.mute(muted | LOG);
    Some(muted)
}

/// Deletes the released values whose deletion is durable in the log. All changes must have been recorded.
pub(super) fn delete_released(space: &mut Keyspace, persist: &mut Persistence) {
    // A replica's snapshot may still contain them.
    if !persist.log.is_on() || space.tracker.has_other_cuts() {
        space.stored.orphan_released();
    }
    if let Some(durable) = space.stored.has_released().then(|| persist.durable_for_deletions()).flatten() {
        space.stored.delete_released(persist.log.last(), durable);
    }
}

impl Engine {
    /// Whether a recovery or a master's snapshot is being loaded.
    pub(super) fn is_loading_keyspace(&self) -> bool {
        self.replication.is_loading_snapshot() || self.loading.is_active()
    }

    /// Cuts and a replica's next keyspace refer to values that the keyspace does not.
    pub(super) fn may_sweep(&self) -> bool {
        !self.keyspace.tracker.has_other_cuts() && !self.is_loading_keyspace()
    }
}

/// When a sweep has work to do.
pub(super) fn next_sweep(engine: &Engine) -> Option<i64> {
    let Engine { keyspace, persist, loading, .. } = engine;
    if !keyspace.stored.is_active() || !engine.may_sweep() {
        return None;
    }
    let now = keyspace.now();
    if keyspace.stored.is_sweeping() {
        return Some(now);
    }
    let is_due = persist.is_attached() && keyspace.stored.is_sweep_due(persist.sizes().1);
    // The clock may have been set back.
    persist.after_postponement(loading.next_sweep.clamp(now, now + SWEEP_RETRY_MS)).filter(|_| is_due)
}

/// Begins a sweep that is due, or runs its next step.
pub(super) fn sweep(engine: &mut Engine) {
    let now = engine.keyspace.now();
    if next_sweep(engine).is_none_or(|at| at > now) {
        return;
    }
    step(engine);
}

/// Advances an overdue sweep with the writes to the store, because timers may not run while requests keep arriving.
#[inline(never)]
pub(super) fn catch_up(engine: &mut Engine) {
    let may_sweep = engine.may_sweep();
    let Engine { keyspace, persist, loading, .. } = engine;
    let now = keyspace.now();
    let has_failed = loading.next_sweep > now + SWEEP_INTERVAL_MS || persist.after_postponement(now) != Some(now);
    if !keyspace.stored.is_sweep_overdue(persist.sizes().1) || has_failed {
        return;
    }
    if persist.snapshots.is_running() {
        return persist.finish_without_ticks();
    }
    if !may_sweep {
        return;
    }
    let last_id = keyspace.stored.ledger().map_or(0, |ledger| ledger.last_id);
    if keyspace.stored.is_sweeping() {
        step(engine);
    } else if std::mem::replace(&mut loading.overdue_at_id, last_id) != last_id {
        step(engine);
        if let Some(reason) = engine.persist.snapshots.queued.take() {
            engine.advance_snapshot(|persist, space| _ = persist.begin_snapshot(space, reason));
            engine.persist.finish_without_ticks();
        }
    }
}

/// Runs the next step of a sweep, or queues the snapshot with which one begins.
fn step(engine: &mut Engine) {
    let now = engine.keyspace.now();
    let reason = if engine.persist.log.is_on() { Reason::Rewrite } else { Reason::Save };
    let result = if engine.keyspace.stored.is_sweeping() {
        engine.keyspace.sweep_some().map(|has_ended| {
            if has_ended {
                engine.persist.log_ledger(now);
            }
            if engine.keyspace.stored.ledger().is_none() {
                // This snapshot has the earlier format.
                engine.persist.snapshots.queued = Some(reason);
            }
        })
    } else {
        engine.loading.next_sweep = now + SWEEP_INTERVAL_MS;
        engine.load_all().map(|()| engine.persist.snapshots.queued = Some(reason)).map_err(|fault| fault.text().into())
    };
    if let Err(reason) = result {
        engine.config.log(3, format!("Cannot delete unused stored values: {reason}").as_bytes());
        engine.loading.next_sweep = now + SWEEP_RETRY_MS;
    }
}
