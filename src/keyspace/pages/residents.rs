//! Chooses the resident keys that a merge moves into pages.
//!
//! A merge rewrites each page that gets a key, so it takes all that a segment has, and the segments take turns. A hot key
//! goes too, and costs one read to come back.

use super::{ORDER_END, PageTable, order_of};
use crate::bytes::crc16::hash_tag;
use crate::bytes::hash_bytes;
use crate::keyspace::database::Place;
use crate::keyspace::{Entry, Handle, Keyspace, MIN_STORED, Reference, SEGMENTS, position_of};
use crate::memory::{RESERVE, room_for};
use crate::structures::order::sort_by_key;
use std::ops::Range;

/// The most keys of one step of a walk, or of a merge that is logged.
pub const MAX_BATCH: usize = 512;

/// The most memory of a paged key, without a stored value.
const MAX_FOOTPRINT: usize = 10 << 10;

/// The number of keys from which the memory of all is estimated.
const SAMPLES: usize = 32;

/// The resident keys that a merge moves into the pages of their segment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Moves {
    /// None. It only tidies the pages.
    NoKeys,
    /// Those whose memory is free at once, because no cut has yet to read them.
    Uncopied,
    /// All. A cut that has yet to read a key gets a copy, which is working space until then.
    AllKeys,
}

/// Keys with their orders, in ascending order.
type Batch<'a> = Vec<(u32, &'a Entry)>;

impl Entry {
    /// About the size of a paged key in the log.
    pub fn record_bytes(&self) -> usize {
        self.reference().map_or_else(|| self.dump_bytes(), |_| self.own_footprint(0))
    }

    /// Whether it can be in a page. A large value must first move out, and be dropped from memory.
    fn is_pageable(&self) -> bool {
        if self.reference().is_some() {
            return self.is_unloaded() && self.own_footprint(0) <= MAX_FOOTPRINT;
        }
        let value = self.value();
        let is_small = !self.is_storable() && value.len() < MIN_STORED && self.footprint(0) <= MAX_FOOTPRINT;
        is_small && !value.is_extended_stream()
    }
}

impl Keyspace {
    /// [`Keyspace::pageable_bytes`], or 0 if the first page tables would take more than that.
    pub fn bytes_worth_paging(&self) -> usize {
        let bytes = self.pageable_bytes();
        if self.has_pages() || bytes > self.page_table_bytes() {
            return bytes;
        }
        0
    }

    /// The fixed memory of the page tables, or of the first ones if there are none yet.
    pub fn page_table_bytes(&self) -> usize {
        self.databases.iter().filter(|database| database.has_pages()).count().max(1) * SEGMENTS * size_of::<PageTable>()
    }

    /// The number of resident keys, including those of unloaded chunks.
    pub fn resident_count(&self) -> usize {
        self.databases.iter().map(|one| one.len - one.pages.copies + one.unloaded.keys as usize).sum()
    }

    /// The mean number of resident keys in a segment of the database that has the most.
    pub fn mean_batch(&self) -> usize {
        let counts = self.databases.iter().map(|one| one.len - one.pages.copies + one.unloaded.keys as usize);
        counts.max().unwrap_or(0).div_ceil(SEGMENTS).clamp(1, MAX_BATCH)
    }

    /// An estimate of the memory that merging all keys and dropping all copies would free.
    pub fn pageable_bytes(&self) -> usize {
        let mut total = 0usize;
        for database in self.databases.iter().filter(|database| !database.is_empty()) {
            let first = self.paging.next_merge % SEGMENTS;
            let segments =
                database.occupied.iter_from(first).chain(database.occupied.iter().take_while(|&at| at < first));
            let mut count = 0;
            let mut bytes = 0;
            for segment in segments {
                // The keys of one hash tag may be all alike, and unlike the rest.
                for entry in database.segment(segment).take(SAMPLES / 4) {
                    count += 1;
                    bytes += if entry.is_pageable() { entry.own_footprint(1) + 2 * size_of::<Entry>() } else { 0 };
                }
                if count >= SAMPLES {
                    break;
                }
            }
            // The totals of unloaded chunks include large values, so they are the worse estimate.
            let unloaded = database.unloaded;
            let unloaded_mean =
                Some((unloaded.loaded_size() / unloaded.keys.max(1)) as usize).filter(|&mean| mean < MIN_STORED);
            let mean = bytes.checked_div(count).or(unloaded_mean).unwrap_or(0);
            total = total.saturating_add(mean.saturating_mul(database.len + unloaded.keys as usize));
        }
        total
    }

    /// Whether a key's hash tag repeats in a sample of the keys in memory that share its segment.
    /// A single match proves nothing, because the sample may include the only key of a rare tag.
    pub fn has_common_tag(&self, db: usize, key: &[u8]) -> bool {
        let tag = hash_tag(key);
        let sample = self.databases[db].segment(position_of(db, key) % SEGMENTS).take(SAMPLES);
        sample.filter(|entry| hash_tag(entry.key()) == tag).count() > 1
    }

    /// The next segment in turn that has at least `min_keys` resident keys. `left` is the number of positions to try.
    pub fn next_to_merge(&mut self, min_keys: usize, left: &mut usize) -> Option<usize> {
        while *left > 0 {
            let position = self.paging.next_merge % (self.databases.len() * SEGMENTS);
            let database = &self.databases[position / SEGMENTS];
            let step = if database.len == 0 { SEGMENTS - position % SEGMENTS } else { 1 };
            *left = left.saturating_sub(step);
            self.paging.next_merge = position + step;
            let copies = self.page_table(position).map_or(0, |table| table.copies.len());
            if database.segment_len(position % SEGMENTS) - copies >= min_keys {
                return Some(position);
            }
        }
        None
    }

    /// The first resident keys of a segment in a range of orders that pass a test, each with its order, and the order up to
    /// which that list is complete. It has fewer than twice `batch` keys. The error is the size of an allocation that failed.
    pub fn residents_in_order(
        &self,
        position: usize,
        Range { start: from, end: mut to }: Range<u64>,
        batch: usize,
        test: &dyn Fn(&Entry) -> bool,
    ) -> Result<(Batch<'_>, u64), usize> {
        let database = &self.databases[position / SEGMENTS];
        let capacity = database.segment_len(position % SEGMENTS).min(2 * batch);
        let mut found: Batch = room_for(capacity).ok_or(capacity * size_of::<(u32, &Entry)>())?;
        for entry in database.segment(position % SEGMENTS).filter(|entry| !entry.is_copy()) {
            let order = order_of(entry.key());
            if !(from..to).contains(&order.into()) || !test(entry) {
                continue;
            }
            found.push((order, entry));
            if found.len() == 2 * batch {
                sort_by_key(&mut found, |&(order, _)| order);
                to = to.min((u64::from(found[batch].0) + 1).next_multiple_of(Self::ORDER_STEP));
                found.retain(|&(order, _)| u64::from(order) < to);
            }
        }
        sort_by_key(&mut found, |&(order, _)| order);
        Ok((found, to))
    }

    /// Walks pause only at multiples of this order, so that a cursor of SCAN can hold their position.
    pub const ORDER_STEP: u64 = 64;

    /// The key of a segment's largest stored value, unless the allocator's reserve suffices to read that. It stays resident,
    /// so that the room for loading values can be measured without reading pages.
    fn largest_reference(&self, db: usize, segment: usize) -> Option<&Entry> {
        let bytes = |entry: &&Entry| entry.reference().map_or(0, Reference::memory_to_read);
        let residents = self.databases[db].segment(segment).filter(|entry| !entry.is_copy());
        residents.max_by_key(bytes).filter(|entry| bytes(entry) > RESERVE)
    }

    /// A counter that changes whenever a merge leaves keys in memory, because a cut would have copied them.
    pub fn merges_blocked_by_cuts(&self) -> u32 {
        self.paging.blocked_by_cuts.get()
    }

    /// About `batch` keys for a merge, in order.
    pub fn keys_to_merge(&self, position: usize, moves: Moves, batch: usize) -> Result<Batch<'_>, usize> {
        // The store's snapshot arrives soon. Until then, only the few new keys could move, at the cost of a page for each.
        if moves == Moves::Uncopied && self.tracker.is_awaited_by_snapshot(position) {
            self.paging.blocked_by_cuts.update(|count| count.wrapping_add(1));
            return Ok(Vec::new());
        }
        let db = position / SEGMENTS;
        let segment = position % SEGMENTS;
        let database = &self.databases[db];
        let largest = self.largest_reference(db, segment);
        let can_move = |entry: &Entry| {
            if largest.is_some_and(|largest| std::ptr::eq(largest, entry)) {
                return false;
            }
            let key = Handle { db, place: Place { segment, hash: hash_bytes(self.seed, entry.key()) } };
            if !entry.is_pageable() || self.is_key_in_use(key, entry) || database.local_expiry.contains(entry.key()) {
                return false;
            }
            let is_blocked = moves == Moves::Uncopied && self.tracker.would_copy(db, key.place);
            if is_blocked {
                self.paging.blocked_by_cuts.update(|count| count.wrapping_add(1));
            }
            !is_blocked
        };
        // A segment that exceeds a batch starts at an arbitrary key, which is probably where the keys are dense.
        let is_large = database.segment_len(segment) >= 2 * batch;
        let first =
            database.segment(segment).take_while(|_| is_large).find(|entry| !entry.is_copy() && can_move(entry));
        let from = first.map_or(0, |entry| order_of(entry.key()));
        Ok(self.residents_in_order(position, from.into()..ORDER_END, batch, &can_move)?.0)
    }

    /// Removes a key that a merge has stored. Its page now refers to its stored value, if it has one.
    pub fn remove_merged(&mut self, db: usize, key: &[u8]) {
        let place = self.handle(db, key).place;
        self.will_write(db, place, key);
        self.databases[db].remove(place, key);
    }
}
