//! Estimates the memory for the records that a command collects in [`Changes`] until it ends: keyspace events, keys to
//! report to WATCH and client tracking, and deletions of expired keys for the log.
//!
//! For a command with many keys these lists are large, and adding to them aborts if memory runs out. So their size is
//! added to a [`Need`], which is checked in advance. Copies of long names are counted in `key_copies.rs`.

use super::key_copies::PREFIX;
use super::{Changes, Class, Effect, Entry, Event};
use crate::memory::{Need, UNCHECKED, list_growth};

/// Bytes that an allocation of a name takes beyond the name.
const BLOCK: usize = 16;

/// Bytes of a touched key in its list, and again among the changes for clients that track a prefix.
const TOUCHED: usize = 48;

/// A compact hash has to remove all its expired fields at once. A table removes one batch, and hides the rest.
const MAX_COMPACT_HASH: usize = 16 << 10;

/// The number of pending records from which a command that reads further keys checks for more.
const UNCHECKED_RECORDS: usize = 32;

/// Counts the records for the keys that a command names.
#[derive(Default)]
pub struct Records {
    events_per_key: usize,
    touches_each_key: bool,
    /// Whether expiration has events, touches keys and has effects.
    expiry: (bool, bool, bool),
    events: usize,
    touched: usize,
    removals: usize,
    /// The copies of names, and the part of them that goes into the log.
    bytes: usize,
    effect_bytes: usize,
}

impl Records {
    /// Whether only expired keys have records.
    pub fn is_empty_per_key(&self) -> bool {
        self.events_per_key == 0 && !self.touches_each_key
    }

    /// Adds a key. Its `entry` is needed only if it may have expired.
    pub fn add_key(&mut self, key: &[u8], entry: Option<&Entry>, now: i64) {
        let (mut events, mut touched) = (self.events_per_key, usize::from(self.touches_each_key));
        if let Some(entry) = entry.filter(|entry| entry.deadline().min(entry.value().soonest()) <= now) {
            let is_whole = entry.deadline() <= now;
            let (has_events, touches, has_effects) = self.expiry;
            let fields = if is_whole { 0 } else { entry.footprint(1).min(MAX_COMPACT_HASH) };
            // The last field takes its key with it.
            events += usize::from(has_events) * if is_whole { 1 } else { 2 };
            touched += usize::from(touches);
            self.bytes += 3 * fields;
            if has_effects {
                self.removals += 1;
                self.bytes += key.len() + 3 * BLOCK;
                self.effect_bytes += key.len() + fields + 2 * BLOCK;
            }
        }
        self.events += events;
        self.touched += touched;
        self.bytes += (events + 2 * touched) * (key.len() + BLOCK);
    }

    /// Adds the memory of all records.
    pub fn add_to(&self, need: &mut Need) {
        let lists = [self.events * size_of::<Event>(), self.touched * TOUCHED, self.removals * size_of::<Effect>()];
        // A list doubles, and its previous buffers may be too scattered to be used again.
        lists.into_iter().for_each(|bytes| _ = need.piece(2 * bytes).piece(bytes));
        need.blocks(self.bytes, 0);
        need.effect_bytes += self.effect_bytes;
    }
}

impl Effect {
    /// Adds the memory that `count` effects of one command take, apart from their words.
    pub fn add_list(need: &mut Need, count: usize) {
        // The list doubles, and each effect's own list is an allocation.
        let bytes = count * size_of::<Effect>();
        need.piece(2 * bytes).piece(bytes).blocks(count * 2 * size_of::<usize>(), 0);
    }
}

impl Changes {
    /// Starts to count the records of a command, which may write, and may also create keys.
    pub fn records_for(&self, writes: bool, creates: bool) -> Records {
        let has = |classes: u32| usize::from(self.record_events & classes != 0);
        // These are the classes of the commands that write many keys.
        let written = Class::GENERIC | Class::STRING | Class::MODULE;
        let own = if writes { has(written) } else { 0 }.max(has(Class::KEY_MISS));
        // A key that is set can also get a TTL, and be new or replace another one.
        let further = has(Class::GENERIC) + has(Class::NEW | Class::OVERWRITTEN) + has(Class::TYPE_CHANGED);
        Records {
            events_per_key: own + if creates { further } else { 0 },
            touches_each_key: writes && self.record_touched,
            expiry: (has(Class::EXPIRED | Class::HASH | Class::GENERIC) > 0, self.record_touched, self.record_effects),
            ..Records::default()
        }
    }

    /// The memory for logging and publishing the pending records.
    pub fn need_to_pass_on(&self) -> Need {
        let longest = self.events.iter().map(|event| event.key.len()).max();
        let mut need = Need::default();
        need.piece(longest.map_or(0, |length| length + PREFIX)).piece(self.batch_bytes()).piece(self.batch_bytes());
        need.blocks(self.touched.len() * TOUCHED, 0).clone()
    }

    /// The memory that reading another key may take, and passing on the pending records. `None` while they are few
    /// and the key's `length` is short.
    pub fn need_for_more_records(&self, length: usize, may_expire: bool) -> Option<Need> {
        let is_long = length > UNCHECKED / UNCHECKED_RECORDS;
        (is_long || self.record_count() >= UNCHECKED_RECORDS).then(|| {
            let mut need = Need::default();
            if is_long {
                self.add_key_copies(&mut need, length, may_expire);
            }
            need.piece(list_growth(&self.events, 2)).piece(list_growth(&self.touched, 2));
            need.piece(list_growth(&self.removals, 2));
            need.piece(self.removed_bytes).piece(self.removed_bytes).piece(2 * UNCHECKED);
            need.blocks(self.touched.len() * TOUCHED, 0).clone()
        })
    }
}
