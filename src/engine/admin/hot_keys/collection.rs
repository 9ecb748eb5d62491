//! One collection of hot keys, from HOTKEYS START until RESET or the next START. Redis calls it a session.

use super::sketch::{Key, Sketch};
use crate::bytes::SlotSet;
use crate::bytes::{Rng, key_slot};
use crate::commands::spec::{Spec, flags};
use crate::memory::{Mover, allocated};
use crate::resp::{Args, bulk_size};

/// The indexes of the metrics. CPU is counted in nanoseconds, and NET in bytes.
pub(super) const CPU: usize = 0;
pub(super) const NET: usize = 1;

/// The size of the filter of a script's declared keys.
const FILTER_WORDS: usize = 64;

/// What HOTKEYS START has chosen.
#[derive(Clone, Default)]
pub(super) struct Options {
    /// Whether each metric is tracked.
    pub metrics: [bool; 2],
    /// The number of keys that GET lists.
    pub count: usize,
    /// One command in this many counts towards its keys.
    pub sample_ratio: u64,
    pub slots: Option<SlotSet>,
    /// In milliseconds since 1970. STOP moves the end forward.
    pub start: i64,
    pub end: i64,
    /// Whether the host's clock advances during a command.
    pub is_timed: bool,
}

/// The cost of the commands with keys, by one metric.
#[derive(Clone, Copy, Default)]
pub(super) struct Totals {
    pub all: u64,
    /// Of those in the selected slots.
    pub selected: u64,
    /// Of the sampled ones among them.
    pub sampled: u64,
}

pub(super) struct Collection {
    pub options: Options,
    pub totals: [Totals; 2],
    pub sketches: [Option<Sketch>; 2],
    /// The nanoseconds spent on updating the sketches.
    pub overhead: u64,
    /// A Bloom filter of the keys that the latest script has declared.
    declared: [u64; FILTER_WORDS],
    rng: Rng,
}

/// The word and the bit of a key in [`Collection::declared`].
fn filter_bit(key: Key<&[u8]>) -> (usize, u64) {
    ((key.id >> 6) as usize % FILTER_WORDS, 1 << (key.id % 64))
}

/// The size of a command in RESP, whether or not it arrived that way.
fn request_bytes(args: Args) -> usize {
    let header = 4 + args.len().ilog10() as usize;
    header + args.iter_from(0).map(|arg| bulk_size(arg.len())).sum::<usize>()
}

impl Collection {
    /// Returns `None` if there is no memory for it.
    pub(super) fn new(options: Options, seed: u64) -> Option<Box<Self>> {
        let mut sketches = [None, None];
        for (sketch, is_tracked) in sketches.iter_mut().zip(options.metrics) {
            if is_tracked {
                *sketch = Some(Sketch::new(seed)?);
            }
        }
        let totals = Default::default();
        let rng = Rng::new(!seed);
        Some(Box::new(Collection { options, totals, sketches, overhead: 0, declared: [0; FILTER_WORDS], rng }))
    }

    /// Notes the keys of a script that is about to run.
    pub(super) fn declare(&mut self, spec: &Spec, args: Args) {
        self.declared.fill(0);
        spec.visit_keys(args, &mut |at, _| {
            let (word, bit) = filter_bit(Key::of(args.at(at)));
            self.declared[word] |= bit;
        });
    }

    /// Divides the cost of a command evenly among its keys. Returns false if it has none that count.
    ///
    /// A script counts towards the keys that it declares, so its own commands count only towards other keys.
    pub(super) fn add(&mut self, spec: &Spec, args: Args, nanos: u64, reply_bytes: usize, is_in_script: bool) -> bool {
        let Collection { options, totals, sketches, declared, rng, .. } = self;
        let is_declared = |(word, bit): (usize, u64)| declared[word] & bit != 0;
        let counts = |name: &[u8]| !(is_in_script && is_declared(filter_bit(Key::of(name))));
        let mut keys = 0;
        let mut first = None;
        spec.visit_keys(args, &mut |at, _| {
            keys += 1;
            first = first.or(Some(args.at(at)).filter(|name| counts(name)));
        });
        // Shard channels are declared as keys.
        let Some(first) = first.filter(|_| !spec.has(flags::PUBSUB)) else { return false };
        let is_selected = options.slots.as_ref().is_none_or(|slots| slots.has(key_slot(first)));
        let is_sampled = is_selected && rng.next_u64() % options.sample_ratio == 0;
        let costs = [nanos, (request_bytes(args) + reply_bytes) as u64];
        for (totals, cost) in totals.iter_mut().zip(costs) {
            totals.all = totals.all.saturating_add(cost);
            totals.selected = totals.selected.saturating_add(cost * is_selected as u64);
            totals.sampled = totals.sampled.saturating_add(cost * is_sampled as u64);
        }
        if is_sampled {
            spec.visit_keys(args, &mut |at, _| {
                if counts(args.at(at)) {
                    let key = Key::of(args.at(at));
                    for (sketch, cost) in sketches.iter_mut().zip(costs) {
                        sketch.iter_mut().for_each(|sketch| sketch.add(key, cost / keys));
                    }
                }
            });
        }
        true
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let slots = self.options.slots.as_ref().map_or(0, |slots| allocated(slots.0.len()));
        allocated(size_of::<Self>()) + slots + self.sketches.iter().flatten().map(Sketch::heap_bytes).sum::<usize>()
    }

    pub(super) fn relocate(&mut self, mover: &mut Mover) {
        self.sketches.iter_mut().flatten().for_each(|sketch| sketch.relocate(mover));
        self.options.slots.iter_mut().for_each(|slots| mover.boxed(&mut slots.0));
    }
}
