//! Compares lists, streams and sorted sets in tiny parts with the same ones in memory, and with a replay of their splices.

use super::*;
use crate::bytes::Rng;
use crate::structures::Limits;
use crate::structures::list::{End, Fill, List};
use crate::structures::listpack::Item;
use crate::structures::sorted_set::{LexBound, ScoreBound, SortedSet, Span};
use crate::structures::stream::{Log, NodeLimits, Order, References, Trim};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

#[derive(Default)]
struct Memory(RefCell<BTreeMap<u64, Vec<u8>>>);

impl Blobs for Memory {
    fn read(&self, id: u64, buffer: &mut [u8]) -> Result<bool, String> {
        Ok(self.0.borrow().get(&id).map(|bytes| buffer.copy_from_slice(bytes)).is_some())
    }

    fn write(&self, id: u64, bytes: &[u8]) -> Result<(), String> {
        self.0.borrow_mut().insert(id, bytes.to_vec());
        Ok(())
    }
}

struct Fixture {
    blobs: Rc<Memory>,
    store: PartStore,
    last_id: u64,
    sizes: Sizes,
}

/// Cached parts refer to the store that caches them, which Valgrind would report as a leak.
impl Drop for Fixture {
    fn drop(&mut self) {
        self.store.drop_cached();
    }
}

impl Fixture {
    fn new() -> Self {
        let blobs = Rc::new(Memory::default());
        Fixture { store: PartStore::new(blobs.clone()).unwrap(), blobs, last_id: 0, sizes: Sizes::of_leaf(48) }
    }

    /// Applies a splice to a root, and its record to the root of a replay.
    fn apply(&self, splice: Splice, root: &mut dyn Root, replay: &mut dyn Root) {
        let record = splice.encode(root, 0).unwrap();
        splice.apply(root);
        replay_splice(replay, &self.store, &record[1..]).unwrap();
    }

    fn unfold(&self, index: usize, root: &mut dyn Root, replay: &mut dyn Root) {
        self.apply(Splice::unfolding(root, index).unwrap().unwrap(), root, replay);
    }

    fn tidy(&mut self, root: &mut dyn Root, replay: &mut dyn Root) {
        let mut follows_fold = false;
        while let Some(step) = next_step(root, self.sizes, follows_fold) {
            follows_fold = matches!(step, Step::FoldParts(_));
            let mut flusher = sorted::Flusher::new(&self.store, self.sizes, self.last_id + 1);
            let splice = step.prepare(root, &mut flusher).unwrap();
            self.last_id = flusher.ids.end - 1;
            self.apply(splice, root, replay);
        }
        assert!(
            root.parts().count() <= if root.sorted_set().is_some() { 64 } else { 40 },
            "{} parts",
            root.parts().count()
        );
        assert!(root.parts().all(|(_, part)| part.address().height < 10));
        assert_eq!(root.totals().stored_bytes(), root.parts().map(|(_, part)| part.stored_bytes()).sum::<u64>());
    }
}

fn elements(list: &List, from: End) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    let first = if from == End::Front { 0 } else { list.len().saturating_sub(1) };
    list.visit(first, from, |item| {
        all.push(item.to_vec());
        true
    })
    .unwrap();
    all
}

#[test]
fn a_list_in_parts_equals_one_in_memory() {
    for seed in 0..30 {
        let (mut rng, mut fixture) = (Rng::new(seed), Fixture::new());
        let (mut plain, mut list, mut replay) = (List::unsettled(), List::unsettled(), List::unsettled());
        // The replay has nodes of another size.
        let fills = [3, 3, 2 + seed as i64 % 4].map(Fill::from_config);
        for turn in 0..600 {
            let element = format!("element {turn}").into_bytes();
            let (length, action) = (plain.len(), rng.below(12));
            let index = rng.below(length.max(1));
            let kept = rng.below(4).min(length)..length - rng.below(length / 8 + 1);
            let positions: Vec<u64> = (0..length as u64).filter(|_| rng.below(40) == 0).collect();
            let in_way = |list: &List| match action {
                0 | 1 => list.part_at(index),
                2 => list.part_in_way_of_trim(kept.clone()),
                _ => None,
            };
            while let Some(piece) = in_way(&list) {
                fixture.unfold(piece, list.root_mut(), replay.root_mut());
            }
            for (list, fill) in [&mut plain, &mut list, &mut replay].into_iter().zip(fills) {
                match action {
                    0 => _ = list.set(index, &element, fill),
                    1 => list.insert(index, &element, fill),
                    2 => list.trim(kept.start, kept.len()),
                    3 => list.remove_positions(&mut positions.iter().copied()),
                    4 => list.push(End::Front, &element, fill),
                    _ => (0..6).for_each(|_| list.push(End::Back, &element, fill)),
                }
            }
            fixture.tidy(list.root_mut(), replay.root_mut());
            let from = if turn % 2 == 0 { End::Front } else { End::Back };
            if turn % 15 == 0 {
                assert_eq!(elements(&list, from), elements(&plain, from), "seed {seed}");
                assert_eq!(elements(&replay, from), elements(&plain, from), "seed {seed}");
            }
        }
        assert!(list.has_parts());
        list.root_mut().unfold_all().unwrap();
        assert!(list.iter().eq(plain.iter()));
    }
}

fn ids(log: &Log, range: std::ops::RangeInclusive<StreamId>, order: Order) -> Vec<StreamId> {
    let mut all = Vec::new();
    log.visit(range, order, usize::MAX, &mut |entry| all.push(entry.id)).unwrap();
    all
}

#[test]
fn a_stream_in_parts_equals_one_in_memory() {
    for seed in 0..30 {
        let (mut rng, mut fixture) = (Rng::new(seed), Fixture::new());
        let (mut plain, mut log, mut replay) = (Log::default(), Log::default(), Log::default());
        let limits = NodeLimits { bytes: 0, entries: 1 + seed as usize % 4 };
        for turn in 0..600 {
            let all = ids(&plain, StreamId::ALL, Order::OldestFirst);
            let action = rng.below(10);
            let deleted: Vec<_> =
                all.iter().copied().enumerate().filter(|&(at, _)| rng.below(at.min(60) + 2) == 0).collect();
            let deleted: Vec<_> = deleted.into_iter().map(|(_, id)| id).collect();
            let trim = match rng.below(2) {
                0 => Trim::MaxLen(all.len().saturating_sub(rng.below(25)) as u64),
                _ => Trim::MinId(StreamId::new(plain.first().ms + rng.below(30) as u64, 0)),
            };
            let (is_approximate, limit) = [(false, 0), (true, 0), (true, 7)][rng.below(3)];
            let pending = plain.first().ms + rng.below(12) as u64..plain.first().ms + rng.below(24) as u64;
            let has_pending = &|ids: std::ops::RangeInclusive<StreamId>| {
                pending.clone().any(|ms| ids.contains(&StreamId::new(ms, 0)))
            };
            let end = StreamId::new(plain.first().ms + rng.below(60) as u64, 0);
            let references = References { end, has_pending, keeps_pending: rng.below(2) == 0 };
            let in_way = |log: &Log| match action {
                0 => log.part_in_way_of_deletion(&|id| deleted.contains(&id)),
                1 => log.part_in_way_of_trim((trim, limit), 0, None).unwrap(),
                2 => log.part_in_way_of_trim((trim, limit), 0, Some(&references)).unwrap(),
                _ => log.part_in_way_of_append(limits),
            };
            while let Some(piece) = in_way(&log) {
                fixture.unfold(piece, &mut log, &mut replay);
            }
            for log in [&mut plain, &mut log, &mut replay] {
                match action {
                    0 => assert!(deleted.iter().rev().all(|&id| log.delete(id))),
                    1 => _ = log.trim(trim, is_approximate, limit),
                    2 => _ = log.trim_some(trim, limit, &references, &mut |_| {}),
                    _ => (0..5).for_each(|_| {
                        let id = StreamId::new(log.last.ms + 1, 0);
                        assert!(log.append(limits, id, [(&b"field"[..], &b"value"[..])].into_iter()));
                    }),
                }
            }
            fixture.tidy(&mut log, &mut replay);
            let summary = |log: &Log| (log.len(), log.first(), log.last_live().unwrap());
            assert_eq!((summary(&log), summary(&replay)), (summary(&plain), summary(&plain)), "seed {seed}");
            let start = plain.first().ms + rng.below(all.len() + 1) as u64;
            let range = StreamId::new(start, 0)..=StreamId::new(start + rng.below(50) as u64, 0);
            let order = if turn % 2 == 0 { Order::OldestFirst } else { Order::NewestFirst };
            assert_eq!(ids(&log, range.clone(), order), ids(&plain, range, order), "seed {seed}");
            if turn % 15 == 0 {
                let nodes = |log: &Log| (log.count_nodes(false).unwrap(), log.radix_nodes().unwrap());
                assert_eq!(nodes(&log), nodes(&plain), "seed {seed}");
            }
        }
        assert!(log.has_parts());
        assert_eq!(ids(&replay, StreamId::ALL, Order::OldestFirst), ids(&plain, StreamId::ALL, Order::OldestFirst));
    }
}

#[test]
fn damaged_parts_and_splices_are_errors() {
    let (mut rng, mut fixture) = (Rng::new(1), Fixture::new());
    let (mut list, mut replay) = (List::unsettled(), List::unsettled());
    for list in [&mut list, &mut replay] {
        (0..400).for_each(|number| list.push(End::Back, format!("element {number}").as_bytes(), Fill::from_config(3)));
    }
    fixture.tidy(list.root_mut(), replay.root_mut());
    let first = list.root_mut().parts().next().unwrap().0;
    let record = Splice::unfolding(list.root_mut(), first).unwrap().unwrap().encode(list.root_mut(), 0).unwrap();
    for _ in 0..2000 {
        let mut damaged = record[1..record.len() - rng.below(3)].to_vec();
        let at = rng.below(damaged.len());
        damaged[at] = rng.next_u64() as u8;
        let mut copy = list.clone();
        if replay_splice(copy.root_mut(), &fixture.store, &damaged).is_ok() {
            assert_eq!(copy.len(), list.len());
        }
    }
    for id in 1..=fixture.last_id {
        let flip = || fixture.blobs.0.borrow_mut().get_mut(&id).unwrap()[id as usize % 9] ^= 1;
        flip();
        fixture.store.drop_cached();
        let result = list.visit(0, End::Front, |_| true);
        assert!(matches!(result.map_err(StoredError::from), Err(StoredError::Corrupt)), "part {id}");
        flip();
    }
}

fn entries(set: &SortedSet, span: Span, reverse: bool) -> Vec<(Vec<u8>, u64)> {
    let mut all = Vec::new();
    let add = |member: Item, score: f64| {
        all.push((member.to_vec(), score.to_bits()));
        true
    };
    set.visit(span, reverse, add).unwrap();
    all
}

/// The edits that turn the scores of some members in one set into those in another.
fn edits_between(before: &SortedSet, after: &SortedSet, members: &BTreeSet<Vec<u8>>) -> Box<[u8]> {
    let mut records = Vec::new();
    for member in members {
        let scores = [before, after].map(|set| set.read_score(member).unwrap());
        if scores[0].map(f64::to_bits) != scores[1].map(f64::to_bits) {
            let record =
                |(score, is_removal): (Option<f64>, bool)| Some(sorted::Record { member, score: score?, is_removal });
            records.extend(scores.into_iter().zip([true, false]).filter_map(record));
        }
    }
    records.sort_by(|a, b| a.key(Kind::ByScore).cmp(&b.key(Kind::ByScore)));
    let mut edits = sorted::Builder::default();
    records.into_iter().for_each(|record| edits.push(record).unwrap());
    edits.finish().unwrap()
}

#[test]
fn a_sorted_set_in_parts_equals_one_in_memory() {
    const SCORES: [f64; 6] = [0.0, -0.0, f64::INFINITY, f64::NEG_INFINITY, 1.5, -1.5];
    let mut returns = 0;
    for seed in 0..20 {
        let (mut rng, mut fixture) = (Rng::new(seed), Fixture::new());
        // A set returns to memory below half a leaf, which takes leaves that are much larger than a member.
        if seed >= 12 {
            fixture.sizes = Sizes::of_leaf(200);
        }
        let limits = Limits { entries: 0, value: 0, seed };
        let [mut plain, mut set, mut replay] = [(); 3].map(|()| SortedSet::sized(1, 1, &limits));
        [&mut plain, &mut set, &mut replay].into_iter().for_each(|set| _ = set.insert(b"", 0.0, &limits));
        for turn in 0..1200 {
            let is_shrinking = (600..1000).contains(&turn);
            let mut members = BTreeSet::new();
            for _ in 0..1 + rng.below(8) {
                let mut member = format!("member {}", rng.below(900)).into_bytes();
                if is_shrinking || rng.below(5) == 0 {
                    member = plain.at(rng.below(plain.len()) * rng.below(2)).unwrap().0.to_vec();
                    if plain.len() > 1 {
                        plain.remove(&member);
                    }
                } else {
                    let scores = [7.0, SCORES[rng.below(6)], rng.below(400) as f64];
                    plain.insert(&member, scores[if seed % 3 == 0 { 0 } else { 1 + rng.below(2) }], &limits);
                }
                members.insert(member);
            }
            let had_parts = set.has_parts();
            let edits = edits_between(&set, &plain, &members);
            for set in [&mut set, &mut replay] {
                match had_parts {
                    true => set.apply_edits(set.prepare_edits(sorted::Run::checked(&edits).unwrap()).unwrap()),
                    false => *set = plain.clone(),
                }
            }
            fixture.tidy(&mut set, &mut replay);
            returns += usize::from(had_parts && !set.has_parts());
            assert_eq!((set.len(), replay.len()), (plain.len(), plain.len()), "seed {seed}");
            let (member, reverse) = (format!("member {}", rng.below(900)).into_bytes(), turn % 2 == 0);
            assert_eq!(set.read_rank(&member, reverse).unwrap(), plain.rank(&member, reverse), "seed {seed}");
            let span = Span { start: rng.below(plain.len()), count: rng.below(20) };
            assert_eq!(entries(&replay, span, reverse), entries(&plain, span, reverse), "seed {seed}");
            let (min, max) =
                (ScoreBound::Exclusive(SCORES[rng.below(6)]), ScoreBound::Inclusive(rng.below(400) as f64));
            assert_eq!(set.read_by_score(min, max).unwrap(), plain.by_score(min, max), "seed {seed}");
            if seed % 3 == 0 && plain.score(b"").is_none() {
                let bounds = (LexBound::Exclusive(b"member 3"), LexBound::Inclusive(&member));
                assert_eq!(
                    set.read_by_lex(bounds.0, bounds.1).unwrap(),
                    plain.by_lex(bounds.0, bounds.1),
                    "seed {seed}"
                );
            }
            if turn % 100 == 0 {
                let (mut scanned, mut cursor) = (Vec::new(), None);
                while cursor != Some(0) {
                    cursor = set.read_scan(cursor.unwrap_or(0), 7, |member, _| scanned.push(member.to_vec())).ok();
                }
                scanned.sort();
                let members: BTreeSet<_> = plain.iter().map(|(member, _)| member.to_vec()).collect();
                assert!(scanned.iter().eq(&members), "seed {seed}");
            }
        }
        assert!(set.has_parts(), "seed {seed}");
        set.unfold().unwrap();
        assert!(set.iter().eq(plain.iter()));
    }
    // The index pages above a last member can keep a set in tiny parts.
    assert!(returns >= 3, "{returns} sets returned to memory");
}
