//! Finds memory during recovery, by compacting the heap and, with `recover: "evict"`, by evicting keys.
//!
//! An evicted key must stay evicted for the rest of the log. Otherwise a later RPUSH or INCR would recreate it with a
//! value that never existed. A bitmap indexed by key hash records the lost keys, and an effect (logged command) that
//! involves a lost key also loses the keys that it writes. A hash collision only loses an additional key.

use super::{Failure, Target};
use crate::bytes::{hash_bytes, key_slot};
use crate::keyspace::{Keyspace, SEGMENTS};
use crate::resp::Args;

/// Bits in the bitmap for keys. One more bit for each segment follows them.
const BITS: usize = 1 << 20;

/// Each round of eviction loses this many bits, and so a random share of the keys.
const ROUND: usize = BITS / 32;

/// How often the heap is compacted for one effect.
const MAX_COMPACTIONS: usize = 8;

/// Longer arguments of a discarded effect are not read, so all keys with such names are lost with it.
pub(super) const LONG_NAME: usize = 16 << 10;

#[derive(Default)]
pub(super) struct Evictor {
    /// Empty if eviction is not allowed.
    lost: Vec<u8>,
    /// All bits below this one are set.
    swept: usize,
    has_lost_long_names: bool,
    /// The number of keys evicted, and of log records skipped.
    pub keys: u64,
    pub records: u64,
    /// The size of the last request that compaction satisfied since the previous effect, and the memory in use then.
    compacted: Option<(usize, usize)>,
}

fn key_bit(key: &[u8]) -> usize {
    hash_bytes(0, key) as usize % BITS
}

/// Whether an incomplete value of `bytes` is larger than all keys together. Its final size is unknown, so evicting for it
/// could lose every key, including those that the rest of the log writes, and then the value too.
fn outweighs_keys(bytes: usize, space: &Keyspace) -> bool {
    let mut entries = (0..space.databases()).flat_map(|db| space.database(db).iter());
    entries.try_fold(bytes, |left, entry| left.checked_sub(entry.footprint(32))).is_some()
}

impl Evictor {
    pub(super) fn new(may_evict: bool) -> Self {
        Evictor { lost: vec![0; if may_evict { (BITS + SEGMENTS) / 8 } else { 0 }], ..Evictor::default() }
    }

    pub(super) fn has_evicted(&self) -> bool {
        self.keys + self.records > 0
    }

    pub(super) fn is_lost(&self, key: &[u8]) -> bool {
        let is_set = |bit: usize| self.lost[bit / 8] & 1 << (bit % 8) != 0;
        self.has_evicted() && (is_set(key_bit(key)) || is_set(BITS + key_slot(key) as usize % SEGMENTS))
            || self.has_lost_long_names && key.len() > LONG_NAME
    }

    fn set(&mut self, bit: usize) {
        self.lost[bit / 8] |= 1 << (bit % 8);
    }

    /// Records a key that was not loaded.
    pub(super) fn lose_key(&mut self, key: &[u8]) {
        self.set(key_bit(key));
        self.keys += 1;
    }

    /// Records an argument of an effect that is too large for memory, because it may be a key. `None` is a long one.
    pub(super) fn lose_name(&mut self, name: Option<&[u8]>) {
        match name {
            Some(name) => self.set(key_bit(name)),
            None => self.has_lost_long_names = true,
        }
    }

    /// Drops the keys that [`Evictor::lose_name`] has recorded for one effect.
    pub(super) fn discard_effect(&mut self, space: &mut Keyspace) {
        self.records += 1;
        self.keys += space.drop_where(&|entry| self.is_lost(entry.key()));
    }

    /// Drops the lost keys of the segment at a position, which staged pages have kept from being dropped earlier.
    pub(super) fn drop_lost(&mut self, position: usize, space: &mut Keyspace) {
        if self.has_evicted() {
            self.keys += space.drop_in(position..position + 1, &|entry| self.is_lost(entry.key()));
        }
    }

    /// Evicts some keys if that is allowed. Returns whether it did.
    pub(super) fn evict_some(&mut self, target: &mut dyn Target) -> bool {
        let used = target.usage().used;
        !self.lost.is_empty() && self.evict(target.space(), used)
    }

    /// Records that `count` unknown keys of a segment were not loaded.
    pub(super) fn lose_segment(&mut self, segment: usize, count: u32, space: &mut Keyspace) {
        self.set(BITS + segment);
        self.keys += u64::from(count.max(1));
        self.keys += space.drop_where(&|entry| key_slot(entry.key()) as usize % SEGMENTS == segment);
    }

    /// Frees memory after an allocation of `needed` bytes failed for a value that already takes `held` bytes. Returns
    /// true if the caller should try again, and false if it should drop that value instead.
    pub(super) fn make_room(&mut self, target: &mut dyn Target, needed: usize, held: usize) -> Result<bool, Failure> {
        let usage = target.usage();
        let may_fit = needed.saturating_add(held) <= usage.limit / 2;
        if may_fit && self.evict_if_full(target) {
            return Ok(true);
        }
        // If the same allocation fails again, compaction did not help.
        if self.compacted != Some((needed, usage.used)) && target.compact(needed) {
            self.compacted = Some((needed, target.usage().used));
            return Ok(true);
        }
        if self.lost.is_empty() {
            return Err(Failure::NoMemory(needed));
        }
        Ok(may_fit && !outweighs_keys(held, target.space()) && self.evict(target.space(), usage.used))
    }

    /// Compacting a full heap is slow. After the first eviction it is also useless, because [`Evictor::finish`] will free
    /// much more. Returns whether keys were evicted.
    fn evict_if_full(&mut self, target: &mut dyn Target) -> bool {
        let usage = self.has_evicted().then(|| target.usage());
        usage.is_some_and(|usage| {
            usage.used > usage.limit / 4 * 3 && usage.free() < usage.limit / 8 && self.evict(target.space(), usage.used)
        })
    }

    /// Evicts the largest key if it dominates, and otherwise a random share of the keys. Returns false if none are left.
    fn evict(&mut self, space: &mut Keyspace, used: usize) -> bool {
        let entries = (0..space.databases()).flat_map(|db| space.database(db).iter()).filter(|entry| !entry.is_copy());
        let Some((size, bit)) = entries.map(|entry| (entry.footprint(32), key_bit(entry.key()))).max() else {
            return false;
        };
        let before = self.keys;
        if size > used / 4 {
            self.set(bit);
            self.keys += space.drop_where(&|entry| key_bit(entry.key()) == bit);
        }
        while self.keys == before && self.swept < BITS {
            let swept = self.swept + ROUND;
            self.lost[..swept / 8].fill(0xFF);
            self.swept = swept;
            self.keys += space.drop_where(&|entry| key_bit(entry.key()) < swept);
        }
        self.keys > before
    }

    /// After any eviction, frees enough for the database to accept writes and save a snapshot.
    pub(super) fn finish(&mut self, target: &mut dyn Target) {
        let usage = target.usage();
        let goal = (usage.limit / 4 * 3).min(target.maxmemory().unwrap_or(usize::MAX));
        while self.has_evicted() && target.usage().used > goal && self.evict(target.space(), usage.used) {}
    }

    /// Replays an effect at its time and in its database, unless it involves a lost key.
    pub(super) fn replay(&mut self, target: &mut dyn Target, time: i64, db: usize, args: Args) -> Result<(), Failure> {
        let (mut must_skip, mut failures) = (false, 0);
        self.evict_if_full(target);
        loop {
            let mut involves_lost = false;
            let is_independent = (must_skip || self.has_evicted())
                && target.visit_keys(args, &mut |key, _, _| involves_lost |= self.is_lost(key));
            must_skip |= involves_lost && !is_independent;
            if must_skip {
                self.records += 1;
            } else {
                match target.replay(time, db, args) {
                    Err(Failure::NoMemory(needed)) => {
                        // Each attempt can move blocks and so change the memory in use, which looks like progress.
                        failures += 1;
                        if failures > MAX_COMPACTIONS {
                            self.compacted = Some((needed, target.usage().used));
                        }
                        must_skip = !self.make_room(target, needed, 0)?;
                        continue;
                    }
                    result => result?,
                }
            }
            if must_skip || involves_lost {
                self.drop_written(target, args, must_skip);
            }
            // In a full cache of equal values, a later effect can need as much with exactly the same memory in use.
            self.compacted = None;
            return Ok(());
        }
    }

    /// Drops the lost keys that an effect writes. If it was skipped, they are all lost.
    fn drop_written(&mut self, target: &mut dyn Target, args: Args, is_skipped: bool) {
        target.visit_keys(args, &mut |key, is_written, space| {
            if is_written && is_skipped {
                self.set(key_bit(key));
            }
            // COPY and MOVE may write to another database.
            for db in 0..if is_written && self.is_lost(key) { space.databases() } else { 0 } {
                self.keys += (space.find(db, key).is_some() && space.keys(db).take(key).is_some()) as u64;
            }
        });
    }
}
