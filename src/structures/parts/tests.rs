//! Compares lists and streams in tiny parts with the same ones in memory, and with a replay of their splices.

use super::*;
use crate::bytes::Rng;
use crate::structures::list::{End, Fill, List};
use crate::structures::stream::{Log, NodeLimits, Order, References, Trim};
use std::cell::RefCell;
use std::collections::BTreeMap;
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
}

impl Fixture {
    fn new() -> Self {
        let blobs = Rc::new(Memory::default());
        Fixture { store: PartStore::new(blobs.clone()).unwrap(), blobs, last_id: 0 }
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
        while let Some(step) = next_step(root, Sizes::of_leaf(48), follows_fold) {
            follows_fold = matches!(step, Step::FoldParts(_));
            self.last_id += 1;
            self.apply(step.prepare(root, &self.store, self.last_id).unwrap().0, root, replay);
        }
        assert!(root.parts().count() <= 40, "{} parts", root.parts().count());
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
