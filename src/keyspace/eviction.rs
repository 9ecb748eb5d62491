//! Eviction: choosing the keys to remove when memory is short.
//!
//! As in Redis, a few random keys of each database are sampled, the best candidates are kept in a pool of [`POOL_SIZE`], and
//! the best of the pool is evicted. This comes close to ranking all keys. There are three differences from Redis.
//! Scores do not change with time: they use the time of last access, not the idle time. A key that was used after it
//! entered the pool stops being a candidate. And samples are drawn independently, not as neighbours in the table. The
//! random policies work the same way, with a random score.
//!
//! Each eviction costs O(databases in use × samples). Under a volatile policy, if fewer than one in sixteen keys of a
//! segment is volatile, all its volatile keys are sampled at once, which costs O(keys of the segment).

use super::access::Access;
use super::database::{Database, Place, Segment};
use super::entry::{Entry, NEVER};
use super::{Evicted, EvictionLog, Keyspace, Ranked, SEGMENTS, STORES_VALUES};
use crate::bytes::{Rng, hash_bytes};
use crate::memory::room_for;
use crate::structures::order::sort_indices;

/// The maximum number of candidates in the pool.
const POOL_SIZE: usize = 16;

/// Rounds of sampling that may find only spared keys, before all keys are searched.
const SPARED_ROUNDS: usize = 32;

/// Only a small share of the keys is on probation under `auto`, so it needs about twice the samples. It takes them in runs
/// of neighbouring keys, which are cheaper to find. A run ends after this many keys or segments.
const RUN_KEYS: usize = 6;
const RUN_SEGMENTS: usize = 64;

/// The most rounds of sampling that `auto` adds to find a key on probation.
const EXTRA_ROUNDS: usize = 8;

/// An eviction policy: which keys may be evicted, and in which order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Only keys with a TTL may be evicted.
    pub volatile_only: bool,
    /// The order of eviction, or `None` for `noeviction`.
    pub order: Option<Order>,
}

/// Which keys are evicted first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Least recently used (LRU).
    LeastRecent,
    /// Least recently modified (LRM).
    LeastModified,
    /// Least frequently used (LFU).
    LeastFrequent,
    /// Random keys.
    Random,
    /// The keys with the shortest remaining TTL.
    Soonest,
    /// By age, frequency and size, adapted to the workload. See [`super::auto`].
    Auto,
}

/// The keys whose eviction helps with a limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Victims {
    /// Every key takes memory.
    #[default]
    All,
    /// The keys whose values count towards `maxstorage`.
    Stored,
    /// Those of them whose values can be deleted without a sweep.
    Deletable,
    /// The keys that are paged or have a stored value.
    StoredOrPaged,
}

impl Victims {
    fn are_stored(self) -> bool {
        STORES_VALUES && self != Victims::All
    }

    fn include(self, entry: &Entry) -> bool {
        let has_value = || match self {
            Victims::Deletable => entry.reference().is_some_and(|one| !one.is_read_by_log()),
            _ => entry.stored_bytes() > 0,
        };
        !self.are_stored() || has_value() || self == Victims::StoredOrPaged && entry.is_copy()
    }
}

/// A key in the eviction pool. It is identified by segment and hash, so a colliding key may be evicted instead.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    /// Higher scores are evicted first.
    score: u64,
    db: usize,
    place: Place,
}

/// The eviction settings and the pool of candidates.
#[derive(Debug, Default)]
pub(crate) struct Eviction {
    pub(super) policy: Policy,
    /// `maxmemory-samples`.
    pub(super) samples: usize,
    /// Candidates, the best last.
    pool: Vec<Candidate>,
    /// The keys from which the pool was sampled.
    pooled: Victims,
    /// The database and segment at which [`Keyspace::evict_many`] continues.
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

    /// Empties the pool if it was sampled from other keys.
    fn pool_for(&mut self, victims: Victims) {
        if STORES_VALUES && std::mem::replace(&mut self.pooled, victims) != victims {
            self.pool.clear();
        }
    }

    /// Puts a candidate into the pool, unless it is there or the pool is full of better ones.
    fn offer(&mut self, candidate: Candidate) {
        let at = self.pool.partition_point(|held| held.score < candidate.score);
        let known = |held: &Candidate| held.db == candidate.db && held.place == candidate.place;
        if self.pool.iter().any(known) || self.spares(candidate.place.hash) {
            return;
        }
        if self.pool.len() < POOL_SIZE {
            self.pool.insert(at, candidate);
        } else if at > 0 {
            self.pool[..at].rotate_left(1);
            self.pool[at - 1] = candidate;
        }
    }
}

impl Keyspace {
    /// Sets the eviction policy. This can change the meaning of the keys' access data, see [`super::access`].
    pub fn set_policy(&mut self, policy: Policy) {
        self.eviction.policy = policy;
        self.eviction.pool.clear();
        if self.stored.is_active() {
            self.stored.evictable.flag_all();
        }
        // Access data is misread until the key is used again. Invalidate the read cache, whose hits would not update
        // it.
        self.will_write_all();
        self.access.by_frequency = policy.order == Some(Order::LeastFrequent);
        self.access.by_modification = policy.order == Some(Order::LeastModified);
        if self.access.is_auto != (policy.order == Some(Order::Auto)) {
            self.access.is_auto = !self.access.is_auto;
            self.restart_policy(self.now);
        }
    }

    /// The eviction policy.
    pub fn policy(&self) -> Policy {
        self.eviction.policy
    }

    /// Sets `maxmemory-samples`: the number of keys sampled from each database for one eviction.
    pub fn set_samples(&mut self, samples: usize) {
        self.eviction.samples = samples;
    }

    /// Sets `lfu-log-factor`, and `lfu-decay-time` in minutes. `None` leaves a setting unchanged.
    pub fn set_frequency_limits(&mut self, log_factor: Option<i64>, decay_minutes: Option<i64>) {
        self.access.log_factor = log_factor.unwrap_or(self.access.log_factor);
        self.access.decay_minutes = decay_minutes.unwrap_or(self.access.decay_minutes);
    }

    #[cfg(test)]
    pub(super) fn evict_one(&mut self) -> usize {
        self.evict_among(Victims::All, usize::MAX)
    }

    /// Evicts one key of up to `max_key` bytes by the policy, or removes an expired one. Returns the number of keys
    /// examined, or 0 if none can be evicted. The key's memory may be freed later, see [`Keyspace::free_some`].
    pub fn evict_among(&mut self, victims: Victims, max_key: usize) -> usize {
        self.eviction.pool_for(victims);
        let Policy { volatile_only, order: Some(order) } = self.eviction.policy else { return 0 };
        let (mut examined, mut has_skipped, mut copier) = (0, false, self.changes.key_copier());
        for round in 0.. {
            if round >= SPARED_ROUNDS && (self.spares_keys() || has_skipped) {
                // All or nearly all candidates are spared, are too large, or have names too long to copy.
                let found = self.evictable().find(|(_, entry)| {
                    victims.include(entry) && entry.is_within(max_key) && copier.admits(entry.key())
                });
                let found = found.map(|(db, entry)| (db, Box::<[u8]>::from(entry.key()), entry.deadline()));
                let Some((db, key, deadline)) = found else { return 0 };
                self.evict(db, &key, deadline <= self.now);
                break;
            }
            let before = examined;
            if victims.are_stored() {
                examined += self.sample_stored_into_pool(victims, volatile_only, order);
                // The engine has sampled the paged keys.
                examined += if self.has_pages() { self.eviction.pool.len() } else { 0 };
            } else {
                for db in 0..self.databases.len() {
                    examined += self.sample_into_pool(db, volatile_only, order);
                }
            }
            if examined == before {
                return 0;
            }
            while let Some(Candidate { score: offered, db, place }) = self.eviction.pool.pop() {
                let entry = self.databases.get(db).and_then(|database| database.find_hash(place));
                let Some(entry) = entry.filter(|entry| victims.include(entry)) else { continue };
                // The key may have lost its TTL or been used since it entered the pool.
                let fits = (!volatile_only || entry.deadline() != NEVER) && !self.eviction.spares(place.hash);
                let drift = if order == Order::Auto { super::auto::SCORE_DRIFT.min(offered / 16) } else { 0 };
                if !fits || score(&self.access, entry, order, self.now, u64::MAX) < offered - drift {
                    continue;
                }
                if order == Order::Auto && round < EXTRA_ROUNDS && self.access.auto.doubts(entry) {
                    self.eviction.pool.push(Candidate { score: offered, db, place });
                    break;
                }
                if !entry.is_within(max_key) || !copier.admits(entry.key()) {
                    has_skipped = true;
                    continue;
                }
                let (key, due) = (Box::<[u8]>::from(entry.key()), entry.deadline() <= self.now);
                self.evict(db, &key, due);
                return examined;
            }
        }
        examined
    }

    /// Evicts the key that the policy ranks first among those with an allocation of more than `bytes`. Returns whether
    /// there is one. With `only`, a database and a key, it considers no other. Otherwise it is O(keys).
    pub fn evict_large(&mut self, bytes: usize, only: Option<(usize, &[u8])>, max_key: usize) -> bool {
        let Some(order) = self.eviction.policy.order else { return false };
        if let Some((_, key)) = only {
            // A script spares its keys, but no longer needs a value that it overwrites.
            let hash = self.hash_of(key);
            self.eviction.spared.retain(|&spared| spared != hash);
        }
        let mut copier = self.changes.key_copier();
        let mut qualifies = |entry: &Entry| {
            let mut is_large = false;
            entry.visit_large_blocks(&mut |block| is_large |= block.len() > bytes);
            is_large && self.is_evictable(entry) && entry.is_within(max_key) && copier.admits(entry.key())
        };
        let victim = match only {
            Some((db, key)) => self.find_in_memory(db, key).filter(|entry| qualifies(entry)).map(|entry| (db, entry)),
            None => {
                let candidates = self.evictable().filter(|(_, entry)| qualifies(entry));
                candidates.max_by_key(|(_, entry)| score(&self.access, entry, order, self.now, 0))
            }
        };
        let Some((db, entry)) = victim else { return false };
        let (key, is_due) = (Box::<[u8]>::from(entry.key()), entry.deadline() <= self.now);
        self.evict(db, &key, is_due);
        true
    }

    /// Removes a key, and records that as an eviction or, if `is_due`, as an expiration.
    pub fn evict(&mut self, db: usize, key: &[u8], is_due: bool) {
        if self.eviction.log.is_on() {
            self.record_eviction(db, key);
        }
        self.take_to_remove(db, key);
        let mut keys = self.keys(db);
        if is_due {
            keys.expire_now(key);
        } else if let Some(entry) = keys.remove(key) {
            if self.access.is_auto {
                self.access.auto.note_eviction(db, &entry);
            }
            self.keys(db).discard(entry);
            self.stats.evicted += 1;
            self.changes.evicted(db, key);
        }
    }

    /// Records a key that is about to be evicted, unless it has expired.
    #[cold]
    fn record_eviction(&mut self, db: usize, key: &[u8]) {
        let sampled = self.eviction.log.take_samples();
        let victim = self.find_in_memory(db, key).filter(|entry| entry.deadline() > self.now);
        let Some((victim, order)) = victim.zip(self.eviction.policy.order) else { return };
        let rank = |entry| Ranked::of(entry, &self.access, order, self.now);
        let candidates = self.eviction.pool.iter().rev().filter(|_| !sampled.is_empty());
        let pool = candidates.filter_map(|one| self.databases.get(one.db)?.find_hash(one.place)).map(rank).collect();
        let record = Evicted { number: self.stats.evicted + 1, order, victim: rank(victim), sampled, pool };
        self.eviction.log.push(record);
    }

    /// Evicts about `bytes` of keys in bulk, for when choosing them one by one would take too long. It takes the best
    /// candidates of one segment after another, at most a quarter of each. Stops after `max_keys`, skips the keys
    /// that would take the total above `max_bytes`, and returns the number of evicted keys.
    pub fn evict_many(&mut self, bytes: usize, max_keys: usize, max_bytes: usize) -> usize {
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
                // Evicting one key at a time needs no memory. The next call starts at this segment, to find that out at
                // once.
                self.eviction.next = (db, segment);
                return count + usize::from(count == 0 && self.evict_among(Victims::All, max_bytes) > 0);
            };
            for hash in victims {
                if freed >= bytes || count >= max_keys || count > 0 && self.changes.is_batch_full() {
                    break;
                }
                let place = Place { segment, hash };
                let entry = self.databases[db].find_hash(place).filter(|_| !self.eviction.spares(hash));
                let Some(entry) = entry.filter(|entry| self.changes.key_copier().admits(entry.key())) else { continue };
                let size = entry.footprint(0);
                if size > max_bytes - freed {
                    continue;
                }
                let is_due = entry.deadline() <= self.now;
                key.clear();
                key.reserve_exact(entry.key().len());
                key.extend_from_slice(entry.key());
                freed += size;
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
        let is_evictable = |entry: &&Entry| !volatile_only || entry.deadline() != NEVER;
        let mut sample = || {
            let mut at = self.rng.below(total.max(1));
            let database = self.databases.iter_mut().find(|database| {
                let weight = database.weight(volatile_only);
                at.checked_sub(weight).map(|rest| at = rest).is_none()
            })?;
            let segment = database.draw_segment(volatile_only, &mut self.rng)?;
            let entries = &database.segments[segment].entries;
            let entry =
                entries.random(&mut self.rng).filter(is_evictable).or_else(|| entries.iter().find(is_evictable))?;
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
        let victim_count = count.div_ceil(4);
        let (mut scored, mut ranks, mut victims) = (room_for(count)?, room_for(count)?, room_for(victim_count)?);
        segment.prefetch();
        ranks.extend(0..count);
        for entry in segment.entries.iter().filter(|entry| !volatile_only || entry.deadline() != NEVER) {
            let random_score = if order == Order::Random { self.rng.next_u64() >> 1 } else { 0 };
            scored.push((score(&self.access, entry, order, self.now, random_score), entry));
        }
        sort_indices(&mut ranks, 0..victim_count, &mut |&a, &b| scored[b].0.cmp(&scored[a].0));
        let chosen = ranks[..victim_count].iter().filter(|&&at| scored[at].0 >= cutoff);
        victims.extend(chosen.map(|&at| hash_bytes(self.seed, scored[at].1.key())));
        Some(victims)
    }

    /// The number of stored keys that each eviction looks at.
    pub fn samples_per_eviction(&self) -> usize {
        self.eviction.samples * if self.is_auto() { 2 } else { 1 }
    }

    /// Offers the next few keys with stored values to the pool, and returns their number. They may be too rare for random
    /// draws, so they take turns in the order of their hashes.
    fn sample_stored_into_pool(&mut self, victims: Victims, volatile: bool, order: Order) -> usize {
        let wanted = self.samples_per_eviction();
        let scan = &mut self.stored.evictable;
        let mut offered = 0;
        scan.begin();
        while !scan.is_done() && offered < wanted {
            scan.step(&self.databases, &mut |db, segment, entry| {
                let is_evictable =
                    entry.stored_bytes() > 0 && !entry.is_copy() && (!volatile || entry.deadline() != NEVER);
                if is_evictable && victims.include(entry) {
                    let place = Place { segment, hash: hash_bytes(self.seed, entry.key()) };
                    let score = score(&self.access, entry, order, self.now, self.rng.next_u64() >> 1);
                    self.eviction.offer(Candidate { score, db, place });
                    offered += 1;
                }
                is_evictable
            });
        }
        offered
    }

    /// Offers a key from a page to the pool. Returns whether it has entered, and must therefore be loaded.
    pub fn offer_paged(&mut self, victims: Victims, db: usize, stored: &Entry) -> bool {
        let Some(order) = self.eviction.policy.order else { return false };
        let place = super::database::place(self.seed, stored.key());
        // A copy has more recent access data.
        let entry = self.databases[db].find(place, stored.key()).unwrap_or(stored);
        let score = score(&self.access, entry, order, self.now, self.rng.next_u64() >> 1);
        self.eviction.pool_for(victims);
        self.eviction.offer(Candidate { score, db, place });
        self.eviction.pool.iter().any(|held| held.place == place)
    }

    /// Offers a random sample of a database's keys to the pool. Returns the number of keys examined.
    fn sample_into_pool(&mut self, db: usize, volatile: bool, order: Order) -> usize {
        let (database, now, random_score) = (&mut self.databases[db], self.now, self.rng.next_u64());
        let (mut examined, mut offered) = (0, 0);
        let (access, eviction) = (&self.access, &mut self.eviction);
        let (samples, seed) = (eviction.samples, self.seed);
        let mut offer = |segment: usize, entry: &Entry| {
            examined += 1;
            if !volatile || entry.deadline() != NEVER {
                offered += 1;
                if eviction.log.is_on() {
                    eviction.log.add_sample(Ranked::of(entry, access, order, now));
                }
                let floor = if eviction.pool.len() < POOL_SIZE { 0 } else { eviction.pool[0].score };
                let hash = || hash_bytes(seed, entry.key());
                let score = match order {
                    Order::Auto if entry.deadline() > now => access.auto.score_above(entry, floor).into(),
                    Order::Random => score(access, entry, order, now, hash().wrapping_mul(random_score | 1) >> 1),
                    _ => score(access, entry, order, now, 0),
                };
                if score > floor || eviction.pool.len() < POOL_SIZE {
                    eviction.offer(Candidate { score, db, place: Place { segment, hash: hash() } });
                }
            }
            offered
        };
        // With so few keys, random sampling would miss some.
        if database.weight(volatile) <= samples {
            for (number, segment) in database.segments.iter().enumerate().filter(|(_, one)| one.weight(volatile) > 0) {
                segment.entries.scan(0, usize::MAX, &mut |entry| {
                    offer(number, entry);
                });
            }
            return examined;
        }
        let mut seen = 0;
        if order == Order::Auto {
            // During a scan, nearly every sample has a key on probation.
            for _ in 0..samples.div_ceil(if access.auto.is_scan() { RUN_KEYS } else { RUN_KEYS / 2 }) {
                database.sample_run(volatile, &mut self.rng, &mut |number, entry| seen = offer(number, entry));
            }
        }
        while seen < samples {
            let Some(number) = database.draw_segment(volatile, &mut self.rng) else { break };
            let Segment { entries, .. } = &database.segments[number];
            if volatile && database.segments[number].is_sparse() {
                // Offer all volatile keys, since finding one at random would take as long.
                entries.scan(0, usize::MAX, &mut |entry| seen = offer(number, entry));
                continue;
            }
            // Retry until the key is evictable, so that its probability does not depend on the other keys of its
            // segment.
            let before = seen;
            while let Some(entry) = entries.random(&mut self.rng).filter(|_| seen == before) {
                seen = offer(number, entry);
            }
        }
        examined
    }
}

/// The eviction score of an entry. Higher scores are evicted first, and expired entries have the highest. A score falls
/// when the entry is used, and does not change with time, except that it rises under LFU and `auto`. `random_score` is the score under a
/// random policy.
fn score(access: &Access, entry: &Entry, order: Order, now: i64, random_score: u64) -> u64 {
    if entry.deadline() <= now {
        return u64::MAX;
    }
    match order {
        Order::Soonest => i64::MAX.abs_diff(entry.deadline()),
        Order::LeastFrequent => 255 - access.frequency(entry.access()) as u64,
        Order::LeastRecent | Order::LeastModified => i64::MAX.abs_diff(now / 1000 - access.idle(entry.access()) as i64),
        Order::Random => random_score,
        Order::Auto => access.auto.score(entry).into(),
    }
}

/// The number of attempts to pick a segment by rejection sampling, before the keys of all segments are counted instead.
const MAX_DRAWS: usize = 32;

impl Segment {
    /// The number of its keys, or of its volatile keys.
    pub(super) fn weight(&self, volatile: bool) -> usize {
        if volatile { self.volatile } else { self.entries.len() }
    }

    /// Whether so few of its keys are volatile that finding one at random takes about as long as a full scan.
    fn is_sparse(&self) -> bool {
        self.volatile * 16 < self.entries.len()
    }
}

impl Database {
    /// The number of its loaded keys, or of the volatile ones among them.
    pub(super) fn weight(&self, volatile: bool) -> usize {
        if volatile { self.volatile } else { self.len }
    }

    /// A uniformly random entry. Expected O(1) if keys are spread over the segments, and otherwise O(segments).
    pub(super) fn random(&mut self, rng: &mut Rng) -> Option<&Entry> {
        let segment = self.draw_segment(false, rng)?;
        self.segments[segment].entries.random(rng)
    }

    /// Visits a run of neighbouring entries, each with its segment.
    fn sample_run(&mut self, volatile: bool, rng: &mut Rng, visit: &mut dyn FnMut(usize, &Entry)) {
        let Some(first) = self.draw_segment(volatile, rng) else { return };
        let (mut run, mut length, mut next) = ([None; RUN_KEYS], 0, first);
        while length < RUN_KEYS && next < first + RUN_SEGMENTS {
            let number = next % SEGMENTS;
            if self.segments[number].weight(volatile) > 0 {
                self.segments[number].entries.sample(rng, RUN_KEYS - length, |entry| {
                    run[length] = Some((number, entry));
                    length += 1;
                });
            }
            next += 1;
        }
        // As in `Segment::prefetch`, a short loop overlaps the cache misses.
        let mut heads = 0;
        for found in &run {
            let Some((_, entry)) = found else { break };
            heads ^= entry.access();
        }
        std::hint::black_box(heads);
        for found in &run {
            let Some((number, entry)) = *found else { break };
            visit(number, entry);
        }
    }

    /// A random segment, with a probability proportional to its number of evictable keys.
    fn draw_segment(&mut self, volatile: bool, rng: &mut Rng) -> Option<usize> {
        let largest_segment = &mut self.largest_segment[volatile as usize];
        // Rejection sampling needs the size of the largest segment, which is unknown at first.
        for _ in 0..if *largest_segment == 0 { 0 } else { MAX_DRAWS } {
            let segment = rng.below(self.segments.len());
            let weight = self.segments[segment].weight(volatile);
            *largest_segment = weight.max(*largest_segment);
            if rng.below(*largest_segment) < weight {
                return Some(segment);
            }
        }
        let weight = |segment: usize| self.segments[segment].weight(volatile);
        *largest_segment = self.occupied.iter().map(weight).max()?;
        let mut at = rng.below(self.weight(volatile).max(1));
        self.occupied.iter().find(|&segment| {
            let here = at < weight(segment);
            at = at.wrapping_sub(weight(segment));
            here
        })
    }

    /// The entry at a sampled place, if it still exists.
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
