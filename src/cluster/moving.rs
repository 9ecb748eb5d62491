//! Ownership changes for atomic slot migration, in which two nodes agree to transfer slots together with all their
//! keys. The engine moves the keys, and calls these methods to complete or undo the transfer.
//!
//! Of two claims to a slot, the one with the higher config epoch wins. So a node takes slots, or takes them back, by
//! raising its epoch and announcing that, without an election.

use super::node::flag;
use super::{Cluster, ME};
use crate::bytes::SlotSet;

/// The time allowed for a failed node's replicas to take over, in addition to twice the node timeout, in milliseconds.
const ELECTION_GRACE_MS: i64 = 5000;

impl Cluster {
    /// Whether any slot is being migrated key by key, with CLUSTER SETSLOT.
    pub fn is_moving(&self) -> bool {
        !self.moving.is_empty()
    }

    /// Takes a new config epoch without consensus, higher than both the current epoch and `above`.
    fn begin_epoch(&mut self, above: u64) {
        self.epoch = self.epoch.max(above).saturating_add(1);
        self.nodes[0].epoch = self.epoch;
        self.changed();
    }

    /// Claims slots whose keys have been imported, and broadcasts the change. `above` is the highest epoch that their
    /// previous owner knew.
    pub fn win_slots(&mut self, slots: &SlotSet, above: u64) {
        self.begin_epoch(above);
        slots.iter().for_each(|slot| self.set_owner(slot, ME));
        self.update_state();
        self.announce(false);
    }

    /// Returns slots to their previous owner, undoing a takeover that no other node has learned about.
    pub fn return_slots(&mut self, slots: &SlotSet, id: &[u8]) {
        if let Some(key) = self.find(id).map(|node| node.key) {
            slots.iter().for_each(|slot| self.set_owner(slot, key));
        }
        self.update_state();
    }

    /// Applies another node's report that it has taken over slots from this one in `epoch`.
    pub fn lose_slots(&mut self, id: &[u8], epoch: u64, slots: &SlotSet) {
        let Some(key) = self.find(id).map(|node| node.key) else { return };
        self.epoch = self.epoch.max(epoch);
        let own = self.me().epoch;
        let Some(node) = self.node_mut(key) else { return };
        node.epoch = node.epoch.max(epoch);
        let mut all = node.slots.clone();
        all.set_all(slots, true);
        // Both nodes agreed on the transfer, so it applies even if this node's epoch has grown in the meantime.
        self.apply_slot_claim(key, epoch.max(own.saturating_add(1)), &all);
        self.update_state();
    }

    /// Whether a node is no longer known, or failed so long ago that a replica would have taken over by now.
    pub fn has_failed_permanently(&self, id: &[u8]) -> bool {
        let time_limit = 2 * self.settings.timeout + ELECTION_GRACE_MS;
        self.find(id).is_none_or(|node| node.is(flag::FAIL) && self.facts.now - node.failed > time_limit)
    }

    /// Takes a new config epoch, so that this node's claim to its slots wins over any other.
    pub fn reclaim(&mut self) {
        // Skip one epoch, which the importing node may have used to take the slots without reporting it.
        self.begin_epoch(self.epoch.saturating_add(1));
        self.announce(false);
    }
}
