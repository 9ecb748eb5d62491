//! Divides the memory in use into data, fixed memory and working space. The allocator knows only the total, so data is
//! the rest after every other owner has been subtracted. Any new buffer that can grow large must be listed here,
//! and get a case in `tests/memory/working-space.test.mjs`.

use super::rule::{Cause, Levels, SLACK_SHARE};
use crate::engine::Engine;
use crate::keyspace::STORES_VALUES;
use crate::resp::Fault;

/// The memory that buffers keep between commands.
const ORDINARY_BUFFERS: usize = 320 << 10;

impl Engine {
    /// The memory of effects that have not been sent to the store or to a replica yet.
    pub(in crate::engine) fn pending_effect_bytes(&self) -> usize {
        self.persist.buffer_bytes() + self.replication.follower_bytes(&self.sessions)
    }

    /// The working space in use, and the part of it that counts towards `maxmemory` all the same.
    fn working_bytes(&self) -> (usize, usize) {
        let Engine { memory, keyspace, persist, sessions, .. } = self;
        let journal = persist.on_demand.as_ref().map_or(0, |state| state.journal.heap_bytes());
        let records = journal + keyspace.eviction.log.heap_bytes() + keyspace.changes.eviction_bytes;
        let copies = self.effects.bytes() + keyspace.tracker.held() + self.replication.follower_bytes(sessions);
        let parts = keyspace.stored.part_store().map_or(0, |store| store.heap_bytes());
        let exports = keyspace.export_bytes() + self.cluster.followed_bytes();
        let background = parts + exports + keyspace.stored.reclaim_bytes() + self.shared.snapshot_bytes();
        let diagnostics = self.metrics.slowlog_bytes() + self.acl.log_bytes() + self.hot_keys.heap_bytes();
        let clients = self.client_bytes() + self.tracking.bytes() + diagnostics;
        let buffers = [
            memory.buffers_in_use() + sessions.buffer_bytes(),
            persist.buffer_bytes(),
            self.scripts.heap_bytes(),
            crate::rdb::compressor_bytes(),
        ];
        // After a write, buffers of an ordinary size count, so that `used_memory` stays within the limit as in Redis.
        let has_written = memory.settled_changes != Some(persist.changes);
        let mut working = records + copies + background + clients + memory.loaded_bytes(keyspace);
        let mut ordinary = clients;
        for bytes in buffers {
            working += bytes;
            ordinary += if has_written && bytes <= ORDINARY_BUFFERS { bytes } else { 0 };
        }
        // They displace data, so they get half of the slack. The rest covers sampling and rounding.
        let slack = memory.limit.saturating_sub(memory.startup + self.replication.backlog_bytes()) / SLACK_SHARE;
        (working, ordinary.min(ORDINARY_BUFFERS).min(slack / 2))
    }

    /// The bytes that do not count towards `maxmemory`.
    pub(in crate::engine) fn uncounted_bytes(&self) -> usize {
        let (working, ordinary) = self.working_bytes();
        working - ordinary
    }

    /// The current sizes for the memory rule. For `maxmemory`, ordinary buffers count as fixed memory.
    pub(in crate::engine) fn levels(&self, is_for_maxmemory: bool) -> Levels {
        let (working, ordinary) = self.working_bytes();
        let usage = self.memory.usage().unwrap_or_default();
        let lasting = usage.used.saturating_add(self.memory.unloaded).saturating_sub(working);
        let fixed = lasting.min(self.memory.startup + self.replication.backlog_bytes());
        Levels {
            capacity: usage.used.saturating_add(usage.free()).saturating_add(self.memory.unloaded),
            maxmemory: self.memory.limit,
            fixed: fixed + if is_for_maxmemory { ordinary } else { 0 },
            data: lasting - fixed,
            oversized: 0,
            working,
        }
    }

    /// The same, with the keys and values that only wait to move out counted as working space.
    pub(in crate::engine) fn levels_for(&mut self, cause: Cause) -> Levels {
        let mut levels = self.levels(cause == Cause::Maxmemory);
        if STORES_VALUES && self.memory.storage_limit > 0 && !matches!(cause, Cause::Storage(_)) {
            let (movable, oversized) = self.memory.unmoved_bytes(&mut self.keyspace, levels.allowance(cause).bytes);
            let movable = movable.saturating_add(self.memory.unmoved_key_bytes(&self.keyspace)).min(levels.data);
            levels.data -= movable;
            levels.working += movable;
            levels.oversized = oversized.min(levels.data);
        }
        levels
    }

    /// The error that a client gets for a fault. If data has filled the heap, `memoryLimit` acts as `maxmemory`, and clients
    /// expect Redis' message for a full database. If it could not move out, the store is the cause.
    pub(in crate::engine) fn reported(&self, fault: Fault) -> Fault {
        if STORES_VALUES && fault == Fault::OVER_MAXMEMORY && self.memory.is_store_full {
            return Fault::STORAGE_FULL;
        }
        let is_full = |levels: Levels| levels.data > levels.floor() + levels.slack();
        if fault == Fault::NO_MEMORY && is_full(self.levels(false)) {
            return Fault::OVER_MAXMEMORY;
        }
        fault
    }

    /// By how much memory would be over `maxmemory` with `incoming` more bytes of data.
    pub(in crate::engine) fn excess_after(&self, incoming: usize) -> usize {
        let limit = self.memory.limit;
        let over = if limit > 0 { self.memory.data_bytes().saturating_add(incoming).saturating_sub(limit) } else { 0 };
        if over == 0 || self.replication.leaves_eviction() || self.shared.is_passive() {
            return 0;
        }
        over.saturating_sub(self.uncounted_bytes())
    }

    /// The memory of the data that a snapshot would contain, loaded or not. It errs on the high side.
    pub(in crate::engine) fn resident_bytes(&self) -> usize {
        if self.keyspace.key_count() == 0 {
            return 0;
        }
        let cached = crate::keyspace::Reference::min_memory(self.keyspace.cached_bytes());
        let other = self.memory.startup + self.uncounted_bytes() - self.memory.working_set.bytes();
        self.memory.data_bytes().saturating_sub(other + cached)
    }
}
