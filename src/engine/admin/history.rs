//! The figures of which a host can keep a history, and the section of INFO in which it shows that history.

use crate::engine::Engine;

impl Engine {
    /// The hits, misses and evictions since the start, followed by the current keys and bytes, separated by spaces. The size
    /// includes the data that is only in the store. A host may ask after every request.
    pub fn activity(&self) -> String {
        let space = &self.keyspace;
        let [hits, misses, evictions] = self.lasting_counts();
        let stored = space.stored.ledger().map_or(0, |ledger| ledger.live) + space.stored.paged().bytes;
        // A stored value that is also in memory counts once.
        let in_memory = self.memory.data_bytes().saturating_sub(self.memory.startup + space.max_cached_bytes());
        format!("{hits} {misses} {evictions} {} {}", space.key_count(), in_memory as u64 + stored)
    }

    /// The hits, misses and evictions, including those that CONFIG RESETSTAT has removed from INFO.
    pub(super) fn lasting_counts(&self) -> [u64; 3] {
        let stats = &self.keyspace.stats;
        let [hits, misses, evictions] = self.metrics.counts_before_reset.first().copied().unwrap_or_default();
        [hits + stats.hits, misses + stats.misses, evictions + stats.evicted]
    }

    /// Appends the History section, if the host has one. It cannot call the engine, so the request has the activity.
    pub(super) fn add_history(&self, text: &mut String) {
        let lines = self.config.host().info(&format!("history {}", self.activity()));
        if lines.is_empty() {
            return;
        }
        text.push_str(if text.is_empty() { "# History\r\n" } else { "\r\n# History\r\n" });
        for line in lines.lines() {
            text.push_str(line);
            text.push_str("\r\n");
        }
    }
}
