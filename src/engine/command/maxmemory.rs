//! Enforces `maxmemory` with an admission check before each command.
//!
//! Before a command runs, keys are evicted to remove the excess, but only for one time slice, whose length is set by
//! `maxmemory-eviction-tenacity`. Ticks and later commands do the rest. As in Redis, a command may therefore run while
//! memory is over the limit. Once the excess is larger than [`SLACK`] allows, each command first evicts as much as the
//! previous one added, however long that takes.
//!
//! Only data counts towards the limit, not the buffers of requests, replies and logs. The keys that a large write
//! displaces are therefore evicted after it has succeeded. It may exceed the limit by more ([`LARGE_WRITE_SLACK`]). In
//! a series of such writes, each evicts keys in proportion to its size ([`BYTES_PER_EVICTION`]), so that they share the
//! work.
//!
//! `residency/shortage.rs` enforces the other limit, `memoryLimit`.

use super::table::Command;
use crate::commands::spec::{Spec, flags, marks};
use crate::engine::memory::Cause;
use crate::engine::memory::{BULK_BYTES, Choice, MAX_BULK};
use crate::engine::memory::{DEFAULT_SLICE, GARBAGE_BATCH};
use crate::engine::memory::{LARGE, is_large};
use crate::engine::residency::Eviction;
use crate::engine::residency::{Goal, Search};
use crate::engine::{Engine, SessionId};
use crate::keyspace::STORES_VALUES;
use crate::memory::UNCHECKED;
use crate::resp::{Args, Fault};

/// Usage may exceed `maxmemory` by a sixteenth, which keeps the latency of small commands low.
const SLACK: usize = 16;

/// Large writes may exceed `maxmemory` by a quarter. Evicting the small keys that such a write
/// displaces takes far longer than the write, so it is left to later slices.
const LARGE_WRITE_SLACK: usize = 4;

/// While memory is over the limit, a large command evicts up to one key for this many bytes of its arguments,
/// beyond its slice.
const BYTES_PER_EVICTION: usize = 400;

/// Examining this many keys, beyond the usual sample, counts as one more step of eviction.
const KEYS_PER_STEP: usize = 32;

/// The result of an attempt to get below `maxmemory`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Room {
    /// Memory is within the limit, or eviction is paused.
    Enough,
    /// Memory is over the limit, and eviction continues.
    Soon,
    /// Memory is over the limit, and no key can be evicted.
    None,
}

impl Engine {
    /// Returns the bytes by which memory is over the limit, and tracks how long it has been.
    fn excess(&mut self) -> usize {
        let excess = self.excess_after(0);
        let now = self.keyspace.now_us();
        if excess == 0 && self.memory.limit > 0 {
            self.memory.settled_changes = Some(self.persist.changes);
        }
        if excess > 0 {
            self.memory.over_since.get_or_insert(now);
        } else if let Some(since) = self.memory.over_since.take() {
            self.memory.over_before += now - since;
        }
        excess
    }

    /// Whether `incoming` bytes of data fit below `maxmemory`, now or after eviction.
    fn can_hold(&mut self, incoming: usize) -> bool {
        let excess = self.release_for(incoming, Some(if self.evicts() { Search::Sample } else { Search::All }));
        if excess == 0 || self.pauses.is_active() || self.loading.is_recovering() {
            return true;
        }
        if self.may_pass_through(incoming) {
            return true;
        }
        self.keyspace.spare(Vec::new());
        self.evicts() && self.keyspace.can_reclaim(excess.saturating_sub(self.memory.unloaded), usize::MAX)
    }

    /// Whether a write may exceed `maxmemory` until its data has moved out, because an oversized value has taken its place.
    fn may_pass_through(&mut self, incoming: usize) -> bool {
        let can_move_out = STORES_VALUES && self.may_move_out() && incoming <= self.memory.max_storable();
        can_move_out && self.excess_after(0) == 0 && self.memory.unmoved_bytes(&mut self.keyspace, usize::MAX).1 > 0
    }

    /// Sets `maxmemory`, in bytes.
    pub(in crate::engine) fn set_memory_limit(&mut self, bytes: usize) {
        self.memory.limit = bytes;
        self.keyspace.stored.set_memory_size(self.memory.data_limit());
        self.memory.tolerated_excess = self.excess();
        self.memory.evicting = self.memory.tolerated_excess > 0;
    }

    /// The admission check: makes room for a command, and refuses one that needs more memory than can be freed.
    #[inline]
    pub(crate) fn check_memory(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        if self.memory.source.is_none() {
            return Ok(());
        }
        if self.keyspace.has_pages() {
            // A transaction that was refused has left its keys pinned.
            self.keyspace.unpin_keys(self.memory.running.is_in_transaction());
        }
        self.load_chunks_for_admission(id, command, args)?;
        let mut grows = command.spec.flags & flags::DENYOOM != 0;
        if self.keyspace.stored.is_full() && !self.make_room_in_storage(grows) && grows {
            return Err(Fault::lacking_room(true));
        }
        let queue = self.sessions.get(id).and_then(|session| session.transaction.as_ref());
        let is_queued = queue.is_some() && !command.spec.is_marked(marks::UNQUEUED);
        if is_queued && queue.is_some_and(|queue| queue.is_aborted) && self.evicts() {
            // The command is not stored, so nothing is evicted for it.
            return Ok(());
        }
        let (queued, mut incoming) = (queue.map_or(0, |queue| queue.size()), args.size());
        // EXEC is refused for the commands that it would run.
        let executes = queue.filter(|_| command.spec.name == "exec").map(|queue| {
            let growing = queue.queue.iter().filter(|(command, _)| command.spec.has(flags::DENYOOM));
            incoming = growing.map(|(_, args)| args.size()).sum();
            grows = incoming > 0;
        });
        // A large request may yet be refused, so its buffers do not count.
        if grows && incoming <= LARGE {
            self.memory.settled_changes = None;
        }
        // Asking what eviction can free for each queued command would take quadratic time.
        let checked = if is_queued && !self.evicts() { queued + incoming } else { incoming };
        let checked = if grows { checked } else { 0 };
        if self.expiry.may_defer() && self.excess_after(checked) > 0 {
            self.remove_expired(&|engine| engine.release_for(checked, None) > 0);
        }
        if checked > LARGE && !self.can_hold(checked) {
            return Err(Fault::OVER_MAXMEMORY);
        }
        let is_large_write = grows && incoming > BULK_BYTES && !is_queued;
        let max_lent = self.memory.limit / LARGE_WRITE_SLACK;
        let mut bulk_keys = 0;
        if is_large_write {
            self.memory.tolerated_excess = self.memory.tolerated_excess.min(max_lent.saturating_sub(incoming));
            bulk_keys = incoming / BYTES_PER_EVICTION;
        }
        let is_over = (1..self.memory.data_bytes()).contains(&self.memory.limit) || self.excess() > 0;
        let is_full = is_over && !self.loading.is_recovering() && !self.make_room(bulk_keys);
        if is_full && grows && self.release_for(0, Some(Search::All)) > 0 {
            return Err(Fault::OVER_MAXMEMORY);
        }
        let adds_wait = command.spec.has(flags::BLOCKING) && !is_queued && !self.may_always_block(args);
        if adds_wait && self.memory.usage().is_some_and(|usage| self.is_client_share_used(usage)) {
            return Err(Fault::NO_MEMORY);
        }
        if executes.is_some() && self.keyspace.has_pages() {
            let loads = self.keyspace.stats.key_loads;
            self.load_queued_keys(id)?;
            // Its keys may have taken the memory on which a transaction that adds no data relies.
            grows |= self.keyspace.stats.key_loads != loads && queued > LARGE;
        }
        match executes {
            Some(()) if !grows => {}
            Some(()) => self.admit_transaction(id)?,
            None if is_queued => self.admit_to_queue(id, command, args)?,
            None if is_large(args) || command.spec.has(flags::PUBSUB) => self.admit(id, command, args, 0)?,
            None if command.needs.any && self.memory.usage().is_some_and(|usage| self.memory.may_run_out(usage)) => {
                self.admit(id, command, args, 0)?
            }
            None => {}
        }
        if is_large_write && self.evicts() && self.excess_after(incoming) > 0 {
            self.memory.tolerated_excess = (self.memory.tolerated_excess + incoming).min(max_lent);
            self.memory.evicting = true;
            // The new value must not be among the keys that are evicted to make up for it.
            Eviction::sparing(command, args).apply(&mut self.keyspace, &[]);
        }
        Ok(())
    }

    /// Follows a client's command. A write that has exceeded `maxmemory` unloads the excess itself, or the next command would
    /// have to, however small that is.
    #[inline(always)]
    pub(super) fn unload_after(&mut self, spec: &Spec) {
        if self.has_roots_to_tidy() {
            self.tidy_roots();
        }
        self.lend_spare_memory();
        if self.keyspace.stored.is_active() && spec.has(flags::WRITE) {
            self.release_for(0, Some(Search::Sample));
        }
    }

    /// Evicts until memory is within its limit. Unless the excess is urgent, it stops after one slice and `bulk_keys`
    /// further keys. Returns false if memory stays over the limit, and no key can be evicted.
    #[cold]
    pub(in crate::engine) fn make_room(&mut self, mut bulk_keys: usize) -> bool {
        let slice = self.memory.slice.unwrap_or(DEFAULT_SLICE);
        let mut steps = 0;
        let pending = self.pending_effect_bytes();
        let mut excess;
        let room = loop {
            excess = self.excess();
            if excess > 0 && !self.keyspace.has_garbage() && self.shed(Goal::LessData, Search::Sample) {
                continue;
            }
            // The data must not change during a pause.
            if excess == 0 || self.pauses.is_active() {
                break Room::Enough;
            }
            let cannot_evict = !self.evicts();
            // Values can be moved out again as soon as the host has freed space for them.
            if STORES_VALUES && self.persist.awaits_space && !cannot_evict {
                break Room::Soon;
            }
            // The part of the excess that cannot wait.
            let urgent = excess.saturating_sub(self.memory.tolerated_excess.max(self.memory.limit / SLACK));
            if steps >= slice && (cannot_evict || urgent == 0 && bulk_keys == 0) {
                break if cannot_evict { Room::None } else { Room::Soon };
            }
            // Freeing deleted values may be enough, so it comes first.
            if self.keyspace.has_garbage() {
                self.keyspace.free_some(GARBAGE_BATCH);
                steps += GARBAGE_BATCH / 8;
            } else if cannot_evict {
                break Room::None;
            } else if self.memory.is_exhausted() && self.keyspace.give_up_cuts() {
                // Snapshots in progress would copy each evicted key.
                steps += 1;
            } else if self.pending_effect_bytes() > pending + UNCHECKED && !self.can_record_evictions(true) {
                // The rest follows once the log has been written.
                break Room::Soon;
            } else if !self.load_eviction_candidates(excess) {
                // Sampling chooses better, and suffices if the values are large. Bulk eviction is faster for small ones.
                if steps >= slice.min(DEFAULT_SLICE) {
                    let (bytes, max_keys) = if bulk_keys > 0 { (excess, bulk_keys) } else { (urgent, usize::MAX) };
                    let evicted = if bytes > LARGE {
                        self.evict(Cause::Maxmemory, Choice::Many(bytes, max_keys.min(MAX_BULK)))
                    } else {
                        0
                    };
                    if evicted > 0 {
                        bulk_keys = bulk_keys.saturating_sub(evicted);
                        self.settle_changes();
                        continue;
                    }
                    bulk_keys = 0;
                }
                match self.evict(Cause::Maxmemory, Choice::One) {
                    0 if self.allowance(Cause::Maxmemory).bytes == 0 => break Room::Enough,
                    0 if self.keyspace.spares_keys() => self.keyspace.spare(Vec::new()),
                    0 => break Room::None,
                    looked => steps += 1 + looked / KEYS_PER_STEP,
                }
                if self.keyspace.changes.is_batch_full() {
                    self.settle_changes();
                }
            }
        };
        self.memory.evicting = room == Room::Soon;
        if !self.memory.evicting {
            self.keyspace.spare(Vec::new());
        }
        self.memory.tolerated_excess = excess.min(self.memory.tolerated_excess);
        if steps > 0 {
            self.settle_changes();
        }
        room != Room::None
    }

    /// Evicts for data that grows outside a command's admission check. Returns false if memory is over `maxmemory` and
    /// no key can be evicted, or the same holds for `maxstorage`.
    pub(crate) fn has_room(&mut self) -> bool {
        if self.keyspace.stored.is_full() && !self.make_room_in_storage(true) {
            return false;
        }
        // As in Redis, `maxmemory` evicts nothing in the middle of a transaction.
        let session = self.sessions.current().and_then(|client| self.sessions.get(client.session));
        let is_executing = session.and_then(|session| session.transaction.as_ref()).is_some();
        if self.excess() == 0 || is_executing && self.evicts() {
            return true;
        }
        self.make_room(0) || self.release_for(0, Some(Search::All)) == 0
    }
}
