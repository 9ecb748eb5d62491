//! Connects heap compaction to the engine. Compaction joins fragmented free memory by moving allocations, and only an
//! allocation's owner can update the pointers to it. This file lends all owners to [`Memory`], whose algorithm is in
//! `piece.rs`.
//!
//! Nothing here evicts a key or changes data, so it is safe while a command's changes are being logged or published.

use super::piece::{Effort, OTHER_OWNERS, Owners};
use super::state::SHORT_REPLY;
use super::supply::Supply;
use crate::engine::{Engine, Memory, SessionId};
use crate::memory::{Need, RESERVE, Relocate, buffer_growth, grow_buffer};

impl Engine {
    pub(in crate::engine) fn supply(&mut self) -> Supply<'_> {
        Supply {
            memory: &self.memory,
            persist: &mut self.persist,
            replication: &mut self.replication,
            effects: &self.effects,
            is_repeated: false,
            request_bytes: 0,
            is_measuring: false,
        }
    }

    pub(in crate::engine) fn with_owners<R>(&mut self, work: impl FnOnce(&mut Memory, &mut Owners) -> R) -> R {
        self.memory.release_aside();
        let others: [&mut dyn Relocate; OTHER_OWNERS] = [
            &mut self.persist,
            &mut self.replication,
            &mut self.sessions,
            &mut self.metrics,
            &mut self.config,
            #[cfg(feature = "monitoring")]
            &mut self.hot_keys,
            &mut self.tracking,
            &mut self.scripts,
            &mut self.subscriptions,
            &mut self.watches,
            &mut self.waits,
            &mut self.acl,
            &mut self.residency,
            &mut self.loading,
            &mut self.shared,
            &mut self.cluster,
        ];
        work(&mut self.memory, &mut Owners { keyspace: &mut self.keyspace, others })
    }

    /// Compacts the heap for a need that does not fit. It changes no data, so it can run while effects are passed on.
    pub(in crate::engine) fn compact_for(&mut self, need: &Need) {
        if need.pieces().next().is_some_and(|largest| largest <= self.memory.free_bytes()) {
            self.memory.failed_compaction = None;
            self.with_owners(|memory, owners| memory.compact_for(need, owners, Effort::MergeHoles));
        }
    }

    /// Makes room in a session's output for a push with `bytes` of content. It only compacts, because events are
    /// published while changes are passed on.
    pub(in crate::engine) fn make_room_for_push(&mut self, id: SessionId, bytes: usize) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        let more = bytes.saturating_add(SHORT_REPLY / 4);
        let size = buffer_growth(&session.out, more);
        if size > 0 && !session.killed && !grow_buffer(&mut session.out, more) {
            self.compact_for(Need::default().piece(size).piece(RESERVE / 2));
            self.sessions.get_mut(id).map(|session| grow_buffer(&mut session.out, more));
        }
    }
}
