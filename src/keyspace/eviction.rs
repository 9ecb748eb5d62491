//! Eviction: which key goes when memory is short.
//!
//! As in Redis a few keys of each database are looked at, chosen by chance, and the best of them are kept in a pool of
//! [`POOL`]; the best of the pool goes. A few samples and a small memory of good ones come close to looking at all keys.
//! Differently from Redis the pool holds what does not change with time (when a key was last used, not for how long it has
//! not been), a key that was used since it came into the pool is no candidate any more, and each sample is chosen by
//! itself, not with its neighbours in the table. Random policies are the same with chance for a score.
//!
//! Costs O(databases in use × samples) for each key that goes. Where fewer than one key in sixteen is volatile, and only those may
//! go, a sample is all volatile keys of a segment, and costs O(keys of a segment).

use super::access::Access;
use super::database::{Database, Place, Segment};
use super::entry::{Entry, NEVER};
use super::{Evicted, EvictionLog, Keyspace, Ranked, SEGMENTS};
use crate::bytes::{hash_bytes, Rng};
use crate::memory::room_for;
use crate::structures::order::sort_indices;

/// Most candidates that are remembered.
const POOL: usize = 16;

/// Rounds of sampling that may find only spared keys, before all keys are searched.
const SPARED_ROUNDS: usize = 32;

/// Which keys may go, and which of them first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Only keys that have an expiry.
    pub volatile_only: bool,
    /// What makes a key the first to go; `None` when none may go.
    pub order: Option<Order>,
}

/// What makes a key the first to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// It was not used for the longest time.
    LeastRecent,
    /// It was not modified for the longest time.
    LeastModified,
    /// It is used least often.
    LeastFrequent,
    /// Chance.
    Random,
    /// It expires first.
    Soonest,
}

/// A key that could go. Keys are known by their place and hash: whoever shares both goes in its stead.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    /// The higher, the earlier it goes.
    score: u64,
    db: usize,
    place: Place,
}

/// How keys are chosen, and those that were looked at.
#[derive(Debug, Default)]
pub(crate) struct Eviction {
    pub(super) policy: Policy,
    /// `maxmemory-samples`.
    pub(super) samples: usize,
    /// Candidates, the best last.
    pool: Vec<Candidate>,
    /// The database and segment from which many go next.
    next: (usize, usize),
    /// The sorted hashes of the keys that must not be evicted for now.
    pub(super) spared: Vec<u64>,
    pub(crate) log: EvictionLog,
}

impl Eviction {
    pub(super) fn new() -> Self {
        Eviction { samples: 5, ..Eviction::default() }
    }

    pub(super) fn spares(&self, hash: u64) -> bool {
        self.spared.binary_search(&hash).is_ok()
    }

    /// Puts a candidate into the pool, unless it is there or the pool is full of better ones.
    fn offer(&mut self, candidate: Candidate) {
        let at = self.pool.partition_point(|held| held.score < candidate.score);
        let known = |held: &Candidate| held.db == candidate.db && held.place == candidate.place;
        if self.pool.iter().any(known) || self.spares(candidate.place.hash) {
            return;
        }
        if self.pool.len() < POOL {
            self.pool.insert(at, candidate);
        } else if at > 0 {
            self.pool[..at].rotate_left(1);
            self.pool[at - 1] = candidate;
        }
    }
}

impl Keyspace {
    /// Chooses the policy of eviction. What keys remember of their use changes its meaning with it, see [`super::access`].
    pub fn set_policy(&mut self, policy: Policy) {
        self.eviction.policy = policy;
        self.eviction.pool.clear();
        // What is remembered of the last use reads otherwise now: it takes a use to set it right, which a copy would spare.
        self.will_write_all();
        self.access.by_frequency = policy.order == Some(Order::LeastFrequent);
        self.access.by_modification = policy.order == Some(Order::LeastModified);
    }

    /// The policy of eviction.
    pub fn policy(&self) -> Policy {
        self.eviction.policy
    }

    /// `maxmemory-samples`: how many keys of a database are looked at for each that goes.
    pub fn set_samples(&mut self, samples: usize) {
        self.eviction.samples = samples;
    }

    /// `lfu-log-factor` and `lfu-decay-time` in minutes; what is `None` stays.
    pub fn set_frequency_limits(&mut self, log_factor: Option<i64>, decay_minutes: Option<i64>) {
        self.access.log_factor = log_factor.unwrap_or(self.access.log_factor);
        self.access.decay_minutes = decay_minutes.unwrap_or(self.access.decay_minutes);
    }

    /// Evicts one key by the policy, or removes one that has expired; how many keys were looked at for it, 0 when none may go. Its
    /// memory may be given back later, see [`Keyspace::free_some`].
    pub fn evict_one(&mut self) -> usize {
        let Policy { volatile_only, order: Some(order) } = self.eviction.policy else { return 0 };
        let (mut looked, mut has_skipped, mut copier) = (0, false, self.changes.key_copier());
        for round in 0.. {
            if round >= SPARED_ROUNDS && (self.spares_keys() || has_skipped) {
                // Nearly all candidates are spared or too long to copy, or all of them.
                let found = self.evictable().find(|(_, entry)| copier.admits(entry.key()));
                let found = found.map(|(db, entry)| (db, Box::<[u8]>::from(entry.key()), entry.deadline()));
                let Some((db, key, deadline)) = found else { return 0 };
                self.evict(db, &key, deadline <= self.now);
                break;
            }
            let before = looked;
            for db in 0..self.databases.len() {
                looked += self.offer_some(db, volatile_only, order);
            }
            if looked == before {
                return 0;
            }
            while let Some(Candidate { score: offered, db, place }) = self.eviction.pool.pop() {
                let Some(entry) = self.databases.get(db).and_then(|database| database.find_hash(place)) else {
                    continue;
                };
                // It may be not volatile any more, or used meanwhile.
                let fits = (!volatile_only || entry.deadline() != NEVER) && !self.eviction.spares(place.hash);
                if !fits || score(&self.access, entry, order, self.now, u64::MAX) < offered {
                    continue;
                }
                if !copier.admits(entry.key()) {
                    has_skipped = true;
                    continue;
                }
                let (key, due) = (Box::<[u8]>::from(entry.key()), entry.deadline() <= self.now);
                self.evict(db, &key, due);
                return looked;
            }
        }
        looked
    }

    /// Evicts the key that the policy ranks first among those with an allocation of more than `bytes`. Returns whether
    /// there is one. O(keys).
    pub fn evict_large(&mut self, bytes: usize) -> bool {
        let Some(order) = self.eviction.policy.order else { return false };
        let mut copier = self.changes.key_copier();
        let candidates = self.evictable().filter(|(_, entry)| {
            let mut is_large = false;
            entry.visit_large_blocks(&mut |block| is_large |= block.len() > bytes);
            is_large && copier.admits(entry.key())
        });
        let victim = candidates.max_by_key(|(_, entry)| score(&self.access, entry, order, self.now, 0));
        let Some((db, entry)) = victim else { return false };
        let (key, is_due) = (Box::<[u8]>::from(entry.key()), entry.deadline() <= self.now);
        self.evict(db, &key, is_due);
        true
    }

    /// Removes a key for good, and says so to everybody.
    fn evict(&mut self, db: usize, key: &[u8], is_due: bool) {
        if self.eviction.log.is_on() {
            self.record_eviction(db, key);
        }
        let mut keys = self.keys(db);
        if is_due {
            keys.expire_now(key);
        } else if let Some(entry) = keys.remove(key) {
            keys.discard(entry);
            self.stats.evicted += 1;
            self.changes.evicted(db, key);
        }
    }

    /// Records a key that is about to be evicted, unless it has expired.
    #[cold]
    fn record_eviction(&mut self, db: usize, key: &[u8]) {
        let sampled = self.eviction.log.take_samples();
        let victim = self.find(db, key).filter(|entry| entry.deadline() > self.now);
        let Some((victim, order)) = victim.zip(self.eviction.policy.order) else { return };
        let rank = |entry| Ranked::of(entry, &self.access, order, self.now);
        let candidates = self.eviction.pool.iter().rev().filter(|_| !sampled.is_empty());
        let pool = candidates.filter_map(|one| self.databases.get(one.db)?.find_hash(one.place)).map(rank).collect();
        let record = Evicted { number: self.stats.evicted + 1, order, victim: rank(victim), sampled, pool };
        self.eviction.log.push(record);
    }

    /// Evicts keys that held about `bytes` at once, where to choose one after the other would take too long: from segment after
    /// segment what the policy has go first, a quarter at most. Stops after `max_keys`, and returns the number of evicted keys.
    pub fn evict_many(&mut self, bytes: usize, max_keys: usize) -> usize {
        let Policy { volatile_only, order: Some(order) } = self.eviction.policy else { return 0 };
        let (mut freed, mut count) = (0, 0);
        let mut key = Vec::new();
        // A segment may have only a few keys, or only keys in frequent use.
        let cutoff = self.median_score(volatile_only, order);
        for _ in 0..self.databases.len() * SEGMENTS {
            if freed >= bytes || count >= max_keys || count > 0 && self.changes.is_batch_full() {
                break;
            }
            let (db, segment) = self.eviction.next;
            if self.databases[db].weight(volatile_only) == 0 {
                self.eviction.next = ((db + 1) % self.databases.len(), 0);
                continue;
            }
            self.eviction.next = match segment + 1 {
                SEGMENTS => ((db + 1) % self.databases.len(), 0),
                next => (db, next),
            };
            let Some(victims) = self.best_quarter((db, segment), volatile_only, order, cutoff) else {
                // One after the other takes no room. The next call finds that out without a walk to this segment.
                self.eviction.next = (db, segment);
                return count + (self.evict_one() > 0) as usize;
            };
            for hash in victims {
                if freed >= bytes || count >= max_keys || count > 0 && self.changes.is_batch_full() {
                    break;
                }
                let place = Place { segment, hash };
                let entry = self.databases[db].find_hash(place).filter(|_| !self.eviction.spares(hash));
                let Some(entry) = entry.filter(|entry| self.changes.key_copier().admits(entry.key())) else { continue };
                let is_due = entry.deadline() <= self.now;
                key.clear();
                key.reserve_exact(entry.key().len());
                key.extend_from_slice(entry.key());
                freed += entry.footprint(1);
                count += 1;
                self.evict(db, &key, is_due);
            }
        }
        count
    }

    /// The median score of a sample of the keys that the policy may evict.
    fn median_score(&mut self, volatile_only: bool, order: Order) -> u64 {
        const SAMPLES: usize = 15;
        let total: usize = self.databases.iter().map(|database| database.weight(volatile_only)).sum();
        let may_go = |entry: &&Entry| !volatile_only || entry.deadline() != NEVER;
        let mut sample = || {
            let mut at = self.rng.below(total.max(1));
            let database = self.databases.iter_mut().find(|database| {
                let weight = database.weight(volatile_only);
                at.checked_sub(weight).map(|rest| at = rest).is_none()
            })?;
            let segment = database.draw_segment(volatile_only, &mut self.rng)?;
            let entries = &database.segments[segment].entries;
            let entry = entries.random(&mut self.rng).filter(may_go).or_else(|| entries.iter().find(may_go))?;
            Some(score(&self.access, entry, order, self.now, 0))
        };
        let scores: [u64; SAMPLES] = std::array::from_fn(|_| sample().unwrap_or(0));
        let is_low = |one: &u64| scores.iter().filter(|&other| other >= one).count() > SAMPLES / 2;
        scores.into_iter().filter(is_low).max().unwrap_or(0)
    }

    /// The hashes of the quarter of a segment's keys that the policy evicts first, in that order, without those that score
    /// below `cutoff`. Returns `None` if there is no memory to rank them.
    fn best_quarter(
        &mut self,
        (db, segment): (usize, usize),
        volatile_only: bool,
        order: Order,
        cutoff: u64,
    ) -> Option<Vec<u64>> {
        let segment = &self.databases[db].segments[segment];
        let count = segment.weight(volatile_only);
        let going = count.div_ceil(4);
        let (mut scored, mut ranks, mut victims) = (room_for(count)?, room_for(count)?, room_for(going)?);
        segment.prefetch();
        ranks.extend(0..count);
        for entry in segment.entries.iter().filter(|entry| !volatile_only || entry.deadline() != NEVER) {
            let lot = if order == Order::Random { self.rng.next_u64() >> 1 } else { 0 };
            scored.push((score(&self.access, entry, order, self.now, lot), entry));
        }
        sort_indices(&mut ranks, 0..going, &mut |&a, &b| scored[b].0.cmp(&scored[a].0));
        let chosen = ranks[..going].iter().filter(|&&at| scored[at].0 >= cutoff);
        victims.extend(chosen.map(|&at| hash_bytes(self.seed, scored[at].1.key())));
        Some(victims)
    }

    /// Offers some keys of a database to the pool, chosen by chance; how many were looked at for that.
    fn offer_some(&mut self, db: usize, volatile: bool, order: Order) -> usize {
        let (database, now, lot) = (&mut self.databases[db], self.now, self.rng.next_u64());
        let (mut looked, mut offered) = (0, 0);
        let (access, eviction) = (&self.access, &mut self.eviction);
        let samples = eviction.samples;
        let mut offer = |segment: usize, hash: u64, entry: &Entry| {
            looked += 1;
            if !volatile || entry.deadline() != NEVER {
                offered += 1;
                if eviction.log.is_on() {
                    eviction.log.add_sample(Ranked::of(entry, access, order, now));
                }
                let score = score(access, entry, order, now, hash.wrapping_mul(lot | 1) >> 1);
                eviction.offer(Candidate { score, db, place: Place { segment, hash } });
            }
            offered
        };
        // Of very few keys chance would miss some.
        if database.weight(volatile) <= samples {
            for (number, segment) in database.segments.iter().enumerate().filter(|(_, one)| one.weight(volatile) > 0) {
                segment.entries.scan(0, usize::MAX, &mut |entry| {
                    offer(number, segment.entries.hash_of(entry.key()), entry);
                });
            }
            return looked;
        }
        let mut seen = 0;
        while seen < samples {
            let Some(number) = database.draw_segment(volatile, &mut self.rng) else { break };
            let Segment { entries, .. } = &database.segments[number];
            if volatile && database.segments[number].is_sparse() {
                // All of those that may go are offered: to hit one by chance would take as long.
                entries.scan(0, usize::MAX, &mut |entry| seen = offer(number, entries.hash_of(entry.key()), entry));
                continue;
            }
            // Again until one is hit that may go: each is then as likely whatever others there are in its segment.
            let before = seen;
            while let Some(entry) = entries.random(&mut self.rng).filter(|_| seen == before) {
                seen = offer(number, entries.hash_of(entry.key()), entry);
            }
        }
        looked
    }
}

/// The higher, the earlier the entry goes; what has expired first of all. Does not change while time passes, but for LFU, where it
/// rises; falls when the entry is used. `lot` is what decides where chance does.
fn score(access: &Access, entry: &Entry, order: Order, now: i64, lot: u64) -> u64 {
    if entry.deadline() <= now {
        return u64::MAX;
    }
    match order {
        Order::Soonest => i64::MAX.abs_diff(entry.deadline()),
        Order::LeastFrequent => 255 - access.frequency(entry.access()) as u64,
        Order::LeastRecent | Order::LeastModified => i64::MAX.abs_diff(now / 1000 - access.idle(entry.access()) as i64),
        Order::Random => lot,
    }
}

/// How often a segment is drawn, and drawn again where that would favour those with few keys, before all are counted.
const DRAWS: usize = 32;

impl Segment {
    /// How many of its keys may go.
    pub(super) fn weight(&self, volatile: bool) -> usize {
        if volatile {
            self.volatile
        } else {
            self.entries.len()
        }
    }

    /// Whether so few of its keys are volatile that to draw one by chance takes about as long as to look at all.
    fn is_sparse(&self) -> bool {
        self.volatile * 16 < self.entries.len()
    }
}

impl Database {
    /// How many of its loaded keys may go.
    pub(super) fn weight(&self, volatile: bool) -> usize {
        if volatile {
            self.volatile
        } else {
            self.len
        }
    }

    /// An entry by chance, all are equally likely. O(1) expected where keys are spread over segments, else O(segments).
    pub(super) fn random(&mut self, rng: &mut Rng) -> Option<&Entry> {
        let segment = self.draw_segment(false, rng)?;
        self.segments[segment].entries.random(rng)
    }

    /// A segment by chance, each as likely as it has keys that may go.
    fn draw_segment(&mut self, volatile: bool, rng: &mut Rng) -> Option<usize> {
        let widest = &mut self.widest[volatile as usize];
        // At first nothing is known of how many keys a segment has at most.
        for _ in 0..if *widest == 0 { 0 } else { DRAWS } {
            let segment = rng.below(self.segments.len());
            let weight = self.segments[segment].weight(volatile);
            *widest = weight.max(*widest);
            if rng.below(*widest) < weight {
                return Some(segment);
            }
        }
        let weights = || self.segments.iter().map(|segment| segment.weight(volatile));
        *widest = weights().max()?;
        let mut at = rng.below(weights().sum::<usize>().max(1));
        weights().position(|weight| {
            let here = at < weight;
            at = at.wrapping_sub(weight);
            here
        })
    }

    /// The entry at a place that was sampled, if one is there still.
    fn find_hash(&self, place: Place) -> Option<&Entry> {
        self.segments.get(place.segment)?.entries.find_hashed(place.hash, |_| true)
    }
}

impl crate::memory::Relocate for Eviction {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.pool);
        mover.vector(&mut self.spared);
    }
}

#[cfg(test)]
#[path = "eviction_tests.rs"]
mod tests;
