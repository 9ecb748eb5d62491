//! Measures what a command will deliver from consumer groups, so that it can check for memory before it changes them.

use crate::commands::{Context, Size};
use crate::memory::Need;
use crate::resp::{Fault, bulk_size};
use crate::structures::stream::{Entry, Group, StreamId};

/// The most IDs in one effect.
pub(super) const EFFECT_IDS: usize = 1024;

/// Bytes of a pending entry in the indexes of its group and of its consumer, and in the queue of XREADGROUP CLAIM.
const PENDING: usize = 40;
const OWNED: usize = 16;
const QUEUED: usize = 32;

/// Entries in a chunk of one of those indexes. An insertion in the middle may split one.
const CHUNK: usize = 128;

/// How a command changes the pending entries of a group.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// They are delivered again to their consumer.
    Repeated,
    /// They move to another consumer.
    Claimed,
    /// They follow all other pending entries.
    Appended,
    /// They may become pending anywhere among the others.
    Inserted,
}

/// The reply, the effects and the new pending entries of a command.
#[derive(Default)]
pub(super) struct Plan {
    reply: usize,
    effects: Size,
    need: Need,
    /// Bytes of the key, group and consumer that each effect repeats.
    names: usize,
    /// The pending entries of the consumer, if there is one.
    owned: Option<usize>,
    /// Deliveries since the last call of [`Plan::finish_group`].
    count: usize,
    /// The delivery count of the open effect, and its number of IDs.
    run: Option<(i64, usize)>,
    /// The pending entries that are acknowledged because they were deleted.
    removals: usize,
}

impl Plan {
    /// Starts on the entries of one stream.
    pub(super) fn begin_group(&mut self, key: &[u8], group: &Group, consumer: &[u8]) {
        self.owned = Some(group.find_consumer(consumer).map_or(0, |id| group.consumer(id).pending()));
        (self.names, self.run) = (key.len() + group.name().len() + consumer.len(), None);
        self.reply = self.reply.saturating_add(key.len() + 128);
        self.need.piece(consumer.len());
        // For a new consumer, and for the group's position.
        (0..2).for_each(|_| self.add_effect());
    }

    fn add_effect(&mut self) {
        self.effects.add(self.names);
        self.effects.add_many(10, 10);
    }

    /// Adds an ID to the reply, with its entry's fields if there is one.
    pub(super) fn add_reply(&mut self, id: StreamId, entry: Option<Entry>) {
        let fields = entry.into_iter().flat_map(|entry| entry.fields);
        let fields: usize = fields.map(|(name, value)| bulk_size(name.len()) + bulk_size(value.len())).sum();
        self.reply = self.reply.saturating_add(bulk_size(id.text().len()) + fields + 16);
    }

    /// Adds the idle time and the delivery count that XREADGROUP CLAIM reports.
    pub(super) fn add_claim_details(&mut self) {
        self.reply = self.reply.saturating_add(48);
    }

    /// Adds a delivery of an entry that was delivered `times` times before.
    pub(super) fn add_delivery(&mut self, id: StreamId, times: i64) {
        self.count += 1;
        self.effects.add(id.text().len());
        match &mut self.run {
            Some((same, ids)) if *same == times && *ids < EFFECT_IDS => *ids += 1,
            _ => {
                self.run = Some((times, 1));
                self.add_effect();
            }
        }
    }

    /// Adds changes of pending entries that have no effects of their own.
    pub(super) fn add_changes(&mut self, count: usize) {
        self.count += count;
    }

    /// The memory for the pending entries.
    pub(super) fn into_need(self) -> Need {
        self.need
    }

    /// Adds the acknowledgement of an entry that was deleted.
    pub(super) fn add_removal(&mut self, id: StreamId) {
        if self.removals.is_multiple_of(EFFECT_IDS) {
            self.add_effect();
        }
        self.removals += 1;
        self.effects.add(id.text().len());
    }

    /// Adds the growth of a group's indexes by the deliveries since the last call.
    pub(super) fn finish_group(&mut self, group: &Group, change: Change) {
        let count = std::mem::take(&mut self.count);
        // Insertions can split each full chunk, and leave both halves half empty.
        let among = |entries: usize| entries.min(count.saturating_mul(CHUNK)).saturating_add(2 * count);
        let (scattered, owned) = (among(group.pending()), among(self.owned.unwrap_or(group.pending())));
        let appended = count + count / 8;
        let (pending, owned, queued) = match change {
            Change::Repeated => (0, 0, appended),
            Change::Claimed => (0, owned, scattered),
            Change::Appended => (appended, appended, appended),
            Change::Inserted => (scattered, owned, scattered),
        };
        let queued = if group.queues_all() { queued } else { 0 };
        let kept = [(pending, PENDING), (owned, OWNED), (queued, QUEUED)];
        let kept = kept.iter().fold(0usize, |sum, &(entries, each)| sum.saturating_add(entries.saturating_mul(each)));
        if kept > 0 {
            // The list of chunks doubles.
            self.need.value(kept, CHUNK * PENDING).piece((group.pending() + count) / 2);
        }
        // The command lists the IDs, and its effects list them again. Each list doubles as it grows.
        self.need.piece(2 * count * size_of::<StreamId>()).piece(2 * self.removals * size_of::<StreamId>());
        self.need.piece(2 * size_of::<crate::structures::stream::Consumer>() * group.consumers().len());
    }

    /// Checks that there is memory for the pending entries, the effects and the reply.
    pub(super) fn reserve(mut self, ctx: &mut Context) -> Result<(), Fault> {
        if ctx.keys.records_effects() {
            self.need
                .blocks(self.effects.count.saturating_mul(size_of::<StreamId>()), EFFECT_IDS * size_of::<StreamId>());
            ctx.room.add_effects(&mut self.need, self.effects);
        }
        ctx.reserve_with_reply(&mut self.need, self.reply)
    }
}
