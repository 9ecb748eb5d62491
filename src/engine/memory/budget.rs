//! Bounds the eviction that one large request can cause.

use super::piece::UNWIELDY;
use crate::engine::Engine;
use crate::memory::{Need, RESERVE};

/// The copies of a large request may displace this fraction of the memory limit in data below `maxmemory`.
const COPIES_SHARE: usize = 5;

/// The bytes of data that may still be evicted for the copies of a large request.
///
/// Such a request states its needs in steps, each of which looks affordable. If `maxmemory` leaves room for copies,
/// all steps together may take the data below it only by the request's size, or by a share of the memory limit.
pub(super) fn eviction_budget(engine: &Engine, need: &Need) -> usize {
    let Engine { memory, keyspace, persist, replication, effects, sessions, .. } = engine;
    let limit = memory.usage().map_or(0, |usage| usage.limit.saturating_add(memory.unloaded));
    let queue = memory.queue_in_use;
    let request = memory.pinned.len().max(memory.input_in_use).max(queue).max(need.released);
    let is_bounded = request > (limit / UNWIELDY).max(RESERVE)
        && (1..=limit / 2 + limit / 64).contains(&memory.limit)
        && !keyspace.is_repeated()
        && !engine.loading.is_recovering();
    if !is_bounded {
        return usize::MAX;
    }
    let held = (engine.scripts.heap_bytes(), engine.clients().bytes());
    let not_counted = memory.not_counted(keyspace, persist, replication, effects, sessions, held);
    // A running transaction's queue and the arguments of a script's call are counted as data.
    let copies = queue + if engine.scripts.is_executing() { request } else { 0 };
    memory.excess(not_counted, request.max(need.stored).max(limit / COPIES_SHARE)).saturating_sub(copies)
}
