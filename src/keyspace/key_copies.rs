//! Checks that there is memory for the temporary copies of key names and hash fields. A name can be megabytes long, and
//! a failed allocation would abort the engine.
//!
//! A name is copied to be removed, and again for the log, for keyspace events and for the clients that watch it. Short
//! names are removed in batches that fit in the memory that writes leave free. The engine checks the long keys that a
//! command names before it runs the command. [`KeyCopier`] checks all others, such as expired and evicted keys.

use super::Changes;
use crate::memory::{Need, room_for};

/// Copies of a key up to this length are not checked.
const SHORT_KEY: usize = 4 << 10;

/// Bytes that a copy may have beyond the key, such as the prefix of a channel.
pub(super) const PREFIX: usize = 64;

/// A batch of removals ends once its names have this many bytes, each counted with [`PREFIX`].
const BATCH_BYTES: usize = 64 << 10;

/// Copies keys that are about to be removed together.
pub struct KeyCopier {
    copies: usize,
    /// The bytes of the batch, including earlier removals whose records have not been passed on.
    batch_bytes: usize,
    /// The memory that the long keys so far will still take, and the longest of them.
    pending: usize,
    longest: usize,
    /// There was no memory for some key.
    pub has_refused: bool,
}

impl KeyCopier {
    /// Whether the records of the batch must be passed on before more is removed.
    pub fn is_full(&self) -> bool {
        self.batch_bytes >= BATCH_BYTES
    }

    /// Adds a name to the batch, unless the batch is full or there is no memory for the name.
    pub fn add(&mut self, name: &[u8]) -> bool {
        let is_added = !self.is_full() && self.admits(name);
        self.batch_bytes += if is_added { name.len() + PREFIX } else { 0 };
        is_added
    }

    /// Whether there is memory to copy and remove `key`, in addition to the earlier keys.
    pub fn admits(&mut self, key: &[u8]) -> bool {
        if key.len() <= SHORT_KEY {
            return true;
        }
        let (mut need, size) = (Need::default(), key.len() + PREFIX);
        need.blocks(self.pending, self.longest);
        (0..self.copies).for_each(|_| _ = need.piece(size));
        let fits = need.probe(0, &mut |_| false);
        if fits {
            (self.pending, self.longest) = (self.pending + (self.copies - 1) * size, self.longest.max(size));
        }
        self.has_refused |= !fits;
        fits
    }
}

impl Changes {
    /// How many copies of a key exist at once if it has this many events.
    fn copies_of_key(&self, events: usize) -> usize {
        // Publishing an event and looking for watchers each take one more.
        let notified = if self.record_events != 0 { events + 1 } else { 0 };
        let touched = if self.record_touched { events.div_ceil(2) + 1 } else { 0 };
        1 + 2 * usize::from(self.record_effects) + notified + touched
    }

    /// Starts a batch of removals.
    pub fn key_copier(&self) -> KeyCopier {
        let (copies, batch_bytes) = (self.copies_of_key(1), self.batch_bytes());
        KeyCopier { copies, batch_bytes, pending: 0, longest: 0, has_refused: false }
    }

    /// Whether the records of removals must be passed on before more is removed.
    pub fn is_batch_full(&self) -> bool {
        self.batch_bytes() >= BATCH_BYTES
    }

    /// The count is reset when records are passed on, so it means nothing while there are none.
    pub(super) fn batch_bytes(&self) -> usize {
        if self.record_count() > 0 { self.removed_bytes } else { 0 }
    }

    /// Counts a key whose removal has just been recorded, if anything was.
    pub(super) fn count_removed(&mut self, key: &[u8]) {
        if self.record_count() > 0 {
            self.count_name(key);
        }
    }

    /// Counts a name that is copied into a record of a removal.
    pub(super) fn count_name(&mut self, name: &[u8]) {
        self.removed_bytes = self.removed_bytes.saturating_add(name.len() + PREFIX);
    }

    /// Adds the copies that a command may make of a key that it names. A key that cannot change is only tracked, or
    /// reported as a miss.
    pub fn add_key_copies(&self, need: &mut Need, length: usize, may_change: bool) {
        /// One write can find its key expired, create it, change it, give it a TTL and delete it.
        const MAX_EVENTS: usize = 5;
        let copies = if may_change {
            self.copies_of_key(MAX_EVENTS)
        } else {
            usize::from(self.record_touched) + 2 * usize::from(self.record_events & super::Class::KEY_MISS != 0)
        };
        (0..copies).for_each(|_| _ = need.piece(length + PREFIX));
    }
}

/// Copies a key, unless it is long and there is no memory for it.
pub(super) fn try_copy(key: &[u8]) -> Option<Box<[u8]>> {
    let mut copy = if key.len() <= SHORT_KEY { Vec::with_capacity(key.len()) } else { room_for(key.len())? };
    copy.extend_from_slice(key);
    Some(copy.into())
}
