//! Estimates the memory that clients hold: sessions, blocked commands, subscriptions, watched keys, tracked prefixes
//! and users. It also estimates how much a command such as SUBSCRIBE or WATCH would add.
//!
//! Eviction cannot free this memory, so `clients/room.rs` uses the estimates to keep it from using up the working space.

use crate::commands::spec::{Spec, flags};
use crate::engine::clients::room::MIN_CLIENTS;
use crate::engine::{Engine, Session, SessionId};
use crate::memory::{Need, RESERVE, UNCHECKED, list_growth};
use crate::resp::{Args, Parser};

/// Bytes of the small allocations for a subscription, or for a key that a client watches or waits for.
const REGISTRATION: usize = 96;

impl Engine {
    /// The approximate memory of all sessions, their registrations and the users, without buffers. O(1).
    pub(in crate::engine) fn client_bytes(&self) -> usize {
        let sessions = self.sessions.open_count() * (size_of::<Session>() + size_of::<Parser>());
        let waits = REGISTRATION * (self.waits.count() + self.waits.keys());
        sessions
            + waits
            + self.tracking.prefix_bytes
            + self.subscriptions.bytes()
            + self.watches.bytes()
            + self.acl.bytes()
    }

    /// Whether the blocked commands, including this one, are so few and short that the allocator's reserve holds them.
    pub(in crate::engine) fn may_always_block(&self, args: Args) -> bool {
        let entries = self.waits.keys() + args.len();
        self.waits.count() < MIN_CLIENTS && self.waits.bytes_with(args.size()) + REGISTRATION * entries <= UNCHECKED
    }

    /// Adds the memory for an entry per argument in the lists that a command registers its client or a user in.
    pub(super) fn add_registrations(&self, need: &mut Need, id: SessionId, spec: &Spec, args: Args) {
        let count = args.len();
        let Some(session) = self.sessions.get(id) else { return };
        need.blocks(REGISTRATION * count, 0);
        match spec.group {
            _ if spec.has(flags::BLOCKING) => {
                self.waits.add_growth(need, count);
                need.spare = need.spare.max(if self.may_always_block(args) { 0 } else { RESERVE / 2 });
            }
            "pubsub" => self.subscriptions.add_growth(need, session, count),
            "transactions" => _ = need.piece(list_growth(&session.watched, count)),
            "connection" => self.tracking.add_growth(need, session, count),
            "server" => self.acl.add_growth(need),
            _ => {}
        }
    }
}
