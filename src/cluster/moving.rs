//! Slots that change hands with all their keys, by the word of both nodes.

use super::node::flag;
use super::{Cluster, ME};
use crate::bytes::SlotSet;

/// Milliseconds that the replicas of a failed node have for taking its slots, behind two times the node timeout.
const ELECTION: i64 = 5000;

impl Cluster {
    /// Whether slots move key by key.
    pub fn is_moving(&self) -> bool {
        !self.moving.is_empty()
    }

    /// Begins an epoch of this node's own, above all others and the given one, without asking anybody.
    fn begin_epoch(&mut self, above: u64) {
        self.epoch = self.epoch.max(above).saturating_add(1);
        self.nodes[0].epoch = self.epoch;
        self.changed();
    }

    /// Takes slots whose keys are here, and says so to all. `above` is the highest epoch that their owner knew of.
    pub fn win_slots(&mut self, slots: &SlotSet, above: u64) {
        self.begin_epoch(above);
        slots.iter().for_each(|slot| self.give(slot, ME));
        self.judge_state();
        self.announce(false);
    }

    /// Has slots be another's again that were to be this node's, and nobody heard of it.
    pub fn return_slots(&mut self, slots: &SlotSet, id: &[u8]) {
        if let Some(key) = self.find(id).map(|node| node.key) {
            slots.iter().for_each(|slot| self.give(slot, key));
        }
        self.judge_state();
    }

    /// Another node says that it has taken slots of this one in an epoch.
    pub fn lose_slots(&mut self, id: &[u8], epoch: u64, slots: &SlotSet) {
        let Some(key) = self.find(id).map(|node| node.key) else { return };
        self.epoch = self.epoch.max(epoch);
        let own = self.me().epoch;
        let Some(node) = self.node_mut(key) else { return };
        node.epoch = node.epoch.max(epoch);
        let mut all = node.slots.clone();
        all.set_all(slots, true);
        // It was agreed, whatever epoch this node has come to meanwhile.
        self.take_slots(key, epoch.max(own.saturating_add(1)), &all);
        self.judge_state();
    }

    /// Whether a node failed so long ago that a replica would have its slots by now, or is not known any more.
    pub fn is_lost_for_good(&self, id: &[u8]) -> bool {
        let patience = 2 * self.settings.timeout + ELECTION;
        self.find(id).is_none_or(|node| node.is(flag::FAIL) && self.facts.now - node.failed > patience)
    }

    /// Has this node's slots count more than what anybody else may say of them.
    pub fn reclaim(&mut self) {
        // Above the one in which that node may have taken them without a word.
        self.begin_epoch(self.epoch.saturating_add(1));
        self.announce(false);
    }
}
