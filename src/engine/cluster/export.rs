//! The source's side of a slot migration. It copies keys instead of replaying a log: each key is sent with its current
//! value, and sent again if it is written afterwards.
//!
//! ```text
//! source                                  target
//! begin_export(slots) ─> id               begin_import(slots) ─> id
//! export_keys(id, 0, bytes)  ───────────> import_keys(id, batch 1)    all keys, then those written since
//! export_keys(id, 1, bytes)  ───────────> import_keys(id, batch 2)    … while clients write to the source
//! hold_slots(slots, true)                                             few keys are left: commands on the slots wait
//! export_keys(id, n, bytes)  ───────────> import_keys(id, the rest)   until left_to_export(id) is 0
//!        the slots are assigned to the target, by set_slots on both sides or over the bus
//! end_export(id)                          end_import(id)
//! drop_slots(slots), hold_slots(slots, false)                         waiting commands are redirected
//! ```
//!
//! - **Batches** are RESP commands that must be applied in order. `FLUSHDB` deletes all keys of these slots; it
//!   starts every export and follows a FLUSHALL. `DEL key` stands for a deleted key, and the commands of
//!   a [`KeyCursor`] for an existing one. A large key spans batches, and is sent again from its start if it is
//!   written meanwhile, unless `following.rs` forwards the writes to it. Batches are not idempotent.
//! - **Lost batches.** `export_keys` is told how many batches have arrived. If only the last one is missing, it sends
//!   that batch's keys again, with their current values and each from its start. Any other number is an error, and the
//!   migration must restart. A call that fails produces no batch and skips no key.
//! - **Memory.** An export holds the names of the keys that were written after being sent, each once, and the names of
//!   the keys in the last batch. For followed keys, it also holds a snapshot and the resident chunks of a backlog.
//! - **Aborting.** Call `end_export` and `hold_slots(slots, false)` on the source, and `end_import` and `drop_slots` on
//!   the target. Exports and holds do not survive a restart. The host must find out who owns the slots, and hold them
//!   again if necessary, before it accepts clients.
//! - **Held commands** wait if they came from a connection. An in-process client cannot wait, and gets TRYAGAIN.
//! - **`drop_slots`** deletes keys incrementally, without keyspace events. The deletions are logged and replicated.
//!   This node must not own the slots.
//! - **`set_slots`** supplies the slot map if there is no cluster bus: see [`SlotMap`]. Commands are then routed as in
//!   any cluster, with CROSSSLOT, MOVED and CLUSTERDOWN errors.
//!
//! These functions are for the host and for `moves.rs`. Clients cannot call them directly.

use super::ClusterNode;
use super::following::Following;
use crate::bytes::SlotSet;
use crate::cluster::{ME, SlotMap, flag};
use crate::engine::residency::KeyUse;
use crate::engine::{Engine, Scripts, Sessions};
use crate::keyspace::{ExportId, KeyCursor, Keyspace, Next, SEGMENTS, STORES_VALUES};
use crate::memory::{is_room_for, leaving, reserve_urgently};
use crate::resp::Fault;
use crate::structures::StoredError;
use crate::structures::export::Words;

/// The most keys that one batch examines, and that one step of dropping slots deletes.
const MAX_SCANNED_KEYS: usize = 10_000;
const MAX_DELETED_KEYS: usize = 500;

/// A batch of up to this size may use the allocator's reserve, so that a full node can still export.
const SMALL_BATCH: usize = 1 << 10;

const NO_MEMORY: Fault = Fault::Text("OOM not enough memory to export a key");
pub(in crate::engine) const HELD: Fault = Fault::Text("TRYAGAIN The slot is being migrated to another node");
pub(super) const GONE: Fault = Fault::Text("ERR This slot migration has ended or lost keys in transit. Restart it");
pub(super) const NO_CLUSTER: Fault = Fault::Text("ERR Cluster mode requires the full build of Cachelet");

/// The state of the slots that are being exported, imported, held or dropped.
#[derive(Default)]
pub(super) struct Handover {
    /// Commands on these slots must wait.
    held: Option<SlotSet>,
    /// The slots whose keys are being deleted, and the next segment to process.
    dropped: Option<SlotSet>,
    next: usize,
    pub(super) exports: Vec<Export>,
    /// For each import: its ID, its slots, and how many times databases had been flushed when it began.
    pub(super) imports: Vec<(u32, SlotSet, u32)>,
}

impl crate::memory::Relocate for ClusterNode {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        // Every build accepts the parameters.
        self.settings.relocate(mover);
        if !cfg!(feature = "cluster") {
            return;
        }
        if let Some(cluster) = &mut self.state {
            cluster.settings.relocate(mover);
        }
        let Handover { held, dropped, exports, imports, .. } = &mut self.handover;
        mover.vector(exports);
        mover.vector(imports);
        let imported = imports.iter_mut().map(|(_, slots, _)| slots);
        imported.chain(held).chain(dropped).for_each(|slots| mover.boxed(&mut slots.0));
    }
}

pub(super) struct Export {
    id: ExportId,
    /// The number of batches produced so far.
    batches: u32,
    /// The position in the current key, if that is large and has been started.
    cursor: Option<KeyCursor>,
    /// The batches that hold nothing but the middle of the current key, and those of keys that had to start again.
    inner_batches: u32,
    pub(super) wasted_batches: u32,
    pub(super) following: Option<Following>,
    /// A bound on the size of the keys to follow at the start, which counts as left until the scan has met them.
    max_followed_bytes: u64,
}

/// Why a step of an export has added nothing to its batch.
enum Unsent {
    /// It needs this many bytes.
    NoMemory(usize),
    Failed(Fault),
}

impl Unsent {
    fn of(error: StoredError, key: Option<&[u8]>) -> Self {
        match (error, key) {
            (StoredError::NoMemory(needed), _) => Unsent::NoMemory(needed),
            (error, Some(key)) => Unsent::Failed(error.for_key(key)),
            (error, None) => Unsent::Failed(Fault::made(format!(
                "IOERR cannot read the backlog of a slot migration: {}",
                error.reason()
            ))),
        }
    }
}

/// An upper bound on the size of a command in RESP.
pub(super) fn encoded_size(words: &mut dyn Iterator<Item = &[u8]>) -> usize {
    16 + words.map(|word| word.len() + 16).sum::<usize>()
}

/// Makes room for more bytes in a batch.
pub(super) fn reserve(out: &mut Vec<u8>, size: usize) -> Result<(), StoredError> {
    if out.capacity() - out.len() >= size {
        return Ok(());
    }
    let more = size.max(out.len() / 2);
    let has_room = match out.len() {
        ..=SMALL_BATCH => reserve_urgently(out, more),
        _ => leaving(more, || out.try_reserve_exact(more).ok()).is_some(),
    };
    has_room.then_some(()).ok_or(StoredError::NoMemory(size))
}

/// Appends commands to a batch, or nothing if memory is short.
pub(super) fn append(out: &mut Vec<u8>, commands: &[Words]) -> Result<(), StoredError> {
    reserve(out, commands.iter().map(|words| encoded_size(&mut words.iter().map(|word| &**word))).sum())?;
    for words in commands {
        super::migrate::write_command(out, &words.iter().map(|word| &**word).collect::<Vec<_>>());
    }
    Ok(())
}

impl Handover {
    /// Schedules the keys of `slots` for deletion. `dropped` must never be an empty set, or the search for its next
    /// segment would not end.
    pub(super) fn begin_dropping(&mut self, slots: &SlotSet) {
        if !slots.is_empty() {
            self.dropped.get_or_insert_default().set_all(slots, true);
        }
    }

    /// Stops deleting keys, because a master is about to replace all data.
    pub(super) fn cancel_dropping(&mut self) {
        self.dropped = None;
    }
}

impl ClusterNode {
    /// Starts an export of the keys of `slots`.
    pub fn begin_export(&mut self, keyspace: &mut Keyspace, slots: SlotSet) -> Result<ExportId, Fault> {
        if !super::IS_SUPPORTED {
            return Err(NO_CLUSTER);
        }
        let id = keyspace.begin_export(slots);
        self.handover.exports.push(Export {
            id,
            batches: 0,
            cursor: None,
            inner_batches: 0,
            wasted_batches: 0,
            following: None,
            max_followed_bytes: keyspace.max_followed_bytes(),
        });
        Ok(id)
    }

    /// Appends a key's next commands, and returns whether the key is complete. After an error, nothing has changed.
    fn write_key(
        &mut self,
        keyspace: &Keyspace,
        export: usize,
        key: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<bool, StoredError> {
        let Export { id, batches, cursor: saved, following, .. } = &mut self.handover.exports[export];
        let now = keyspace.now();
        let delete = || vec![b"DEL".into(), key.into()];
        let entry = keyspace.find(0, key).filter(|entry| entry.expire_at().is_none_or(|at| at > now));
        let Some(entry) = entry else { return append(out, &[delete()]).map(|()| true) };
        // Without memory for a snapshot, the key is sent like any other.
        if saved.is_none()
            && let Some((snapshot, cursor)) = keyspace.snapshot_to_follow(key)
        {
            let following = following.get_or_insert_with(|| Following::new(*id, *batches, now));
            if following.follow(snapshot, cursor, entry.expire_at()).is_some() {
                return Ok(true);
            }
        }
        let Some(mut cursor) = saved.or_else(|| KeyCursor::begin(entry)) else {
            // The payload's buffer doubles as it grows.
            let needed = 3 * entry.footprint(0).max(entry.dump_bytes());
            is_room_for(needed).then_some(()).ok_or(StoredError::NoMemory(needed))?;
            let (ttl, payload) = (entry.expire_at().unwrap_or(0).to_string(), crate::rdb::dump(entry.value()));
            let words: [&[u8]; 6] = [b"RESTORE", key, ttl.as_bytes(), &payload, b"REPLACE", b"ABSTTL"];
            return append(out, &[words.map(Into::into).into()]).map(|()| true);
        };
        let Some(mut commands) = cursor.next(entry)? else { return Ok(true) };
        if saved.is_none() {
            commands.insert(0, delete());
        }
        append(out, &commands)?;
        *saved = Some(cursor);
        Ok(false)
    }

    /// How many batches of an export were sent in vain, because their key was written before it was complete.
    pub fn wasted_batches(&self, id: ExportId) -> u32 {
        self.handover.exports.iter().find(|export| export.id == id).map_or(0, |export| export.wasted_batches)
    }

    /// The memory that exports hold for followed keys.
    pub(in crate::engine) fn followed_bytes(&self) -> usize {
        let exports = self.handover.exports.iter().filter(|_| STORES_VALUES);
        exports.filter_map(|export| export.following.as_ref()).map(Following::heap_bytes).sum()
    }

    /// Ends an export, whether or not it is complete.
    pub fn end_export(&mut self, keyspace: &mut Keyspace, id: ExportId) {
        self.handover.exports.retain(|export| export.id != id);
        keyspace.end_export(id);
    }

    pub(super) fn set_held(&mut self, sessions: &mut Sessions, slots: &SlotSet, holds: bool) {
        if !super::IS_SUPPORTED {
            return;
        }
        let held = self.handover.held.get_or_insert_default();
        held.set_all(slots, holds);
        if held.is_empty() {
            self.handover.held = None;
        }
        self.refresh_routing();
        sessions.next_epoch();
        if !holds {
            sessions.resume_paused();
        }
    }

    /// Whether commands on some slots must wait.
    pub(in crate::engine) fn holds_slots(&self) -> bool {
        super::IS_SUPPORTED && self.handover.held.is_some()
    }

    /// Whether a key's slot is held.
    pub(in crate::engine) fn holds_slot(&self, slot: u16) -> bool {
        self.handover.held.as_ref().is_some_and(|held| held.has(slot))
    }

    /// Deletes all keys of `slots`, some on each tick. Fails if this node owns any of the slots.
    pub fn drop_slots(&mut self, slots: &SlotSet) -> Result<(), Fault> {
        if !super::IS_SUPPORTED {
            return Err(NO_CLUSTER);
        }
        let is_mine =
            |slot| self.state.as_ref().is_none_or(|cluster| cluster.owner(slot).is_some_and(|node| node.key == ME));
        if let Some(slot) = slots.iter().find(|&slot| is_mine(slot)) {
            return Err(Fault::made(format!("ERR Cannot drop the keys of slot {slot}: this node owns it")));
        }
        self.handover.begin_dropping(slots);
        Ok(())
    }

    /// Drops those of `slots` that another node owns, unless they are being imported key by key (SETSLOT IMPORTING).
    pub(super) fn drop_foreign(&mut self, slots: &SlotSet) {
        // A replica leaves deletions to its master.
        let is_master = |cluster: &&crate::cluster::Cluster| super::IS_SUPPORTED && cluster.me().is(flag::MASTER);
        let Some(cluster) = self.state.as_deref().filter(is_master) else { return };
        let is_foreign =
            |slot: &u16| cluster.owner(*slot).is_some_and(|node| node.key != ME) && cluster.moves(*slot).1.is_none();
        let foreign: SlotSet = slots.iter().filter(is_foreign).map(|slot| (slot, slot)).collect();
        self.handover.begin_dropping(&foreign);
    }

    /// Whether the keys of a slot are being deleted. Clients no longer see such keys.
    pub(super) fn drops_slot(&self, slot: u16) -> bool {
        self.handover.dropped.as_ref().is_some_and(|dropped| dropped.has(slot))
    }

    /// Whether the keys of any slot are being deleted.
    pub fn is_dropping(&self) -> bool {
        self.handover.dropped.is_some()
    }

    /// Estimates the number of keys that remain to be sent. The rest of a large key counts as several. While the slots are
    /// held, 0 means that the target has all keys once the last batch has arrived. Before that, it may still lack some TTLs.
    pub fn left_to_export(&self, keyspace: &Keyspace, scripts: &Scripts, id: ExportId) -> usize {
        let export = self.handover.exports.iter().find(|export| export.id == id);
        let cursor = export.and_then(|export| export.cursor);
        let rest = cursor.filter(|_| keyspace.is_inside_exported_key(id)).map_or(0, |cursor| cursor.weight());
        let followed = export.filter(|_| STORES_VALUES).map_or(0, |export| {
            let following = export.following.as_ref();
            let unmet = export.max_followed_bytes.saturating_sub(following.map_or(0, Following::begun_bytes));
            let unmet = if keyspace.is_export_scanning(id) { (unmet >> 10) as usize } else { 0 };
            unmet + following.map_or(0, |following| following.left(self.handover.held.as_ref()))
        });
        (keyspace.left_to_export(id) + rest + followed).max(scripts.is_running() as usize)
    }

    /// The dropped slots that belong to this node again or receive keys. Their old keys must be deleted at once.
    pub(super) fn returned_slots(&self) -> Vec<u16> {
        let Some((cluster, dropped)) = self.state.as_deref().zip(self.handover.dropped.as_ref()) else {
            return Vec::new();
        };
        let is_back =
            |slot: &u16| cluster.owner(*slot).is_some_and(|node| node.key == ME) || cluster.moves(*slot).1.is_some();
        dropped.iter().filter(is_back).collect()
    }
}

impl Engine {
    /// Sets the slot map from the host. This makes the engine a cluster node without a bus.
    pub fn set_slots(&mut self, map: &SlotMap) -> Result<(), Fault> {
        if !super::IS_SUPPORTED {
            return Err(NO_CLUSTER);
        }
        if self.cluster.state.is_none() {
            if (1..self.keyspace.databases()).any(|db| !self.keyspace.database(db).is_empty()) {
                return Err(Fault::Text("ERR Cluster mode supports only database 0, but other databases contain keys"));
            }
            // The other databases are not removed, because the store has segments for all of them.
            self.cluster.set_enabled(&mut self.keyspace, true, self.metrics.started_us());
            self.sessions.iter_mut().for_each(|session| session.db = 0);
        }
        let Some(cluster) = self.cluster.state.as_mut().filter(|cluster| cluster.is_hosted() || cluster.me().port == 0)
        else {
            return Err(Fault::Text("ERR Slots in this cluster are assigned by its nodes, not by the host"));
        };
        cluster.take_map(map)?;
        cluster.take_changed();
        self.cluster.returned_slots().into_iter().for_each(|slot| self.take_slot_back(slot));
        self.sessions.next_epoch();
        self.redirect_waiting();
        self.finish();
        Ok(())
    }

    /// Appends the next batch, about `limit` bytes of commands, to `out`. `arrived` is the number of batches that the
    /// target has received. [`ClusterNode::left_to_export`] then reports how much remains.
    pub fn export_keys(&mut self, id: ExportId, arrived: u32, limit: usize, out: &mut Vec<u8>) -> Result<(), Fault> {
        let index = self
            .cluster
            .handover
            .exports
            .iter()
            .position(|export| super::IS_SUPPORTED && export.id == id)
            .ok_or(GONE)?;
        let made = self.cluster.handover.exports[index].batches;
        if arrived != made && arrived.wrapping_add(1) != made || self.keyspace.exported_slots(id).is_none() {
            return Err(GONE);
        }
        self.keyspace.end_batch(id, arrived == made);
        let export = &mut self.cluster.handover.exports[index];
        export.batches = arrived;
        export.following.take_if(|_| self.keyspace.is_export_emptied(id));
        if let Some(following) = &mut export.following {
            following.begin_batch(&mut self.keyspace, arrived, arrived == made);
        }
        match self.keyspace.is_inside_exported_key(id) {
            true => export.inner_batches += 1,
            false => export.wasted_batches += std::mem::take(&mut export.inner_batches),
        }
        // The target may end up as full as this node, and must then hold a batch and its copy in the log.
        let limit = self.memory.usage().map_or(limit, |usage| limit.min(usage.free() / 16).max(1));
        let (start, mut budget, mut has_compacted) = (out.len(), MAX_SCANNED_KEYS, false);
        // A script's writes are consistent only once it has ended.
        while out.len() - start < limit && !self.scripts.is_running() {
            match self.export_some(index, &mut budget, out) {
                Ok(true) => {}
                Ok(false) => break,
                Err(_) if out.len() > start => break,
                Err(Unsent::NoMemory(needed))
                    if !std::mem::replace(&mut has_compacted, true) && self.make_piece(needed) => {}
                Err(Unsent::NoMemory(_)) => return Err(NO_MEMORY),
                Err(Unsent::Failed(fault)) => return Err(fault),
            }
        }
        self.cluster.handover.exports[index].batches = arrived + 1;
        Ok(())
    }

    /// Takes one step of an export, and returns whether another may follow. `budget` is that of the scan.
    fn export_some(&mut self, index: usize, budget: &mut usize, out: &mut Vec<u8>) -> Result<bool, Unsent> {
        let export = &mut self.cluster.handover.exports[index];
        let id = export.id;
        if let Some(following) = export.following.as_mut().filter(|following| following.has_commands()) {
            let written = following.write_commands(&self.keyspace, out);
            return written.map(|()| true).map_err(|error| Unsent::of(error, following.current_key()));
        }
        let key = match self.keyspace.next_to_export(id, budget) {
            None => {
                if let Some(following) = export.following.as_mut().filter(|_| !self.keyspace.is_export_scanning(id)) {
                    following
                        .write_ttls(self.cluster.handover.held.as_ref(), out)
                        .map_err(|error| Unsent::of(error, None))?;
                }
                return Ok(false);
            }
            Some(Next::Emptied) => {
                out.extend_from_slice(b"*1\r\n$7\r\nFLUSHDB\r\n");
                return Ok(true);
            }
            Some(Next::Key(key)) => {
                export.cursor = None;
                key
            }
            Some(Next::Rest(key)) => key,
            Some(Next::NoMemory(needed)) => return Err(Unsent::NoMemory(needed)),
            Some(Next::Walk(segment, from)) => {
                return self.walk_for_export(id, segment, from).map(|()| true).map_err(Unsent::Failed);
            }
        };
        if export.following.as_ref().is_some_and(|following| following.follows(&key)) {
            self.keyspace.exported_key(id);
            return Ok(true);
        }
        // A value that takes several batches must outlast the commands between them.
        let usage = KeyUse::Value { is_bulk: export.cursor.is_none() };
        self.load_for_key(0, &key, usage).map_err(Unsent::Failed)?;
        if self.cluster.write_key(&self.keyspace, index, &key, out).map_err(|error| Unsent::of(error, Some(&key)))? {
            self.keyspace.exported_key(id);
            self.cluster.handover.exports[index].inner_batches = 0;
        }
        if self.cluster.handover.exports[index].following.is_some() && !self.effects.is_forwarded {
            self.effects.is_forwarded = true;
            self.refresh_listeners();
        }
        Ok(true)
    }

    /// Pauses or resumes commands on `slots`. Writes without keys, and scripts that may write, are paused as well.
    pub fn hold_slots(&mut self, slots: &SlotSet, holds: bool) {
        self.cluster.set_held(&mut self.sessions, slots, holds);
        self.finish();
    }

    /// Deletes some keys of dropped slots. Returns true if it should be called again.
    pub(in crate::engine) fn drop_some(&mut self) -> bool {
        let mut left = MAX_DELETED_KEYS;
        while let Some(dropped) = self.cluster.handover.dropped.as_ref().filter(|_| super::IS_SUPPORTED && left > 0) {
            let segment = self.cluster.handover.next;
            if !dropped.has_some(segment, SEGMENTS) {
                self.cluster.handover.next = (segment + 1) % SEGMENTS;
                continue;
            }
            // The keys stay hidden, and a later call or restart deletes them.
            let Ok(has_paged) = self.load_dropped(segment) else { return false };
            // Scanning a key counts as a sixteenth of deleting one.
            let looked = self.keyspace.database(0).segment_len(segment) / 16;
            // A batch ends once it is full, or before a long name that there is no memory to copy.
            let mut copier = self.keyspace.changes.key_copier();
            let dropped = self.cluster.handover.dropped.as_ref();
            let keys = self.keyspace.database(0).segment(segment).map(|entry| entry.key());
            let keys = keys.filter(|key| dropped.is_some_and(|slots| slots.has(crate::bytes::key_slot(key))));
            let refused = keys.take(left).position(|key| !copier.add(key));
            if refused == Some(0) && copier.has_refused {
                return false;
            }
            left -=
                (self.drop_from(segment, refused.map_or(left, |count| count.max(1)), has_paged) + looked + 1).min(left);
        }
        self.cluster.is_dropping()
    }

    /// Loads keys of dropped slots in a segment. Returns whether its pages may have more.
    fn load_dropped(&mut self, segment: usize) -> Result<bool, Fault> {
        self.cluster.handover.dropped.clone().map_or(Ok(false), |dropped| self.load_to_delete(segment, &dropped))
    }

    /// Deletes up to `limit` loaded keys of dropped slots from a segment, and returns their number.
    fn drop_from(&mut self, segment: usize, limit: usize, has_paged: bool) -> usize {
        let Some(dropped) = self.cluster.handover.dropped.as_mut() else { return 0 };
        let count = self.keyspace.delete_without_events(segment, dropped, limit);
        if count < limit && !has_paged {
            (segment..crate::bytes::crc16::SLOTS as usize)
                .step_by(SEGMENTS)
                .for_each(|slot| dropped.set(slot as u16, false));
            if dropped.is_empty() {
                self.cluster.handover.dropped = None;
            }
        }
        if self.effects.has_readers(&self.persist, &self.replication) {
            self.record(0, None, false);
        }
        self.settle_changes();
        count
    }

    /// Finishes dropping a slot at once, because it is about to receive keys again.
    pub(super) fn take_slot_back(&mut self, slot: u16) {
        let segment = slot as usize % SEGMENTS;
        while self.cluster.drops_slot(slot) {
            let Ok(has_paged) = self.load_dropped(segment) else { return };
            self.drop_from(segment, usize::MAX, has_paged);
        }
    }
}

#[cfg(test)]
#[path = "export_tests.rs"]
mod tests;
