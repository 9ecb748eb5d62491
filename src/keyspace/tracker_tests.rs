//! Tests of cuts: point-in-time views under concurrent writes, swaps and flushes.

use super::*;
use crate::bytes::Rng;
use crate::keyspace::{Expiry, Value};
use std::collections::BTreeMap;

/// The keys of a database and their values.
type Content = BTreeMap<Vec<u8>, String>;

fn shown(entry: &Entry) -> (Vec<u8>, String) {
    (entry.key().to_vec(), format!("{entry:?}"))
}

fn write(space: &mut Keyspace, rng: &mut Rng) {
    let key = format!("k{}", rng.below(3000)).into_bytes();
    let mut keys = space.keys(0);
    match rng.below(6) {
        0 => drop(keys.delete(&key)),
        1 => drop(keys.put(&key, Value::string(&vec![b'x'; rng.below(3000)]))),
        2 => drop(keys.set_expiry(&key, Some(1_000_000 + rng.below(1000) as i64))),
        _ => drop(keys.put_string(&key, rng.below(100_000).to_string().as_bytes(), Expiry::Keep)),
    }
}

fn entries(space: &Keyspace, cut: Cut, position: usize) -> Vec<&Entry> {
    let (mut all, mut from) = (Vec::new(), 0);
    while from < 1 << CURSOR_BITS {
        let (batch, to) = space.cut_batch(cut, position, from, None);
        all.extend(batch);
        from = to;
    }
    all
}

#[test]
fn concurrent_cuts_each_keep_their_point_in_time_under_writes() {
    let mut space = Keyspace::new(1, 7);
    let mut rng = Rng::new(1);
    (0..5000).for_each(|_| write(&mut space, &mut rng));
    let mut cuts: Vec<(Cut, Content, Content, usize)> = Vec::new();
    for round in 0..4000 {
        write(&mut space, &mut rng);
        if round % 300 == 0 {
            let there = space.database(0).iter().map(shown).collect();
            cuts.extend(space.cut().map(|cut| (cut, there, Content::new(), 0)));
        }
        for (cut, there, read, at) in &mut cuts {
            // Each cut is read at its own speed.
            for _ in 0..rng.below(1 + cut.0) {
                if *at < SEGMENTS {
                    read.extend(entries(&space, *cut, *at).into_iter().map(shown));
                    space.has_read(*cut, *at);
                    *at += 1;
                }
            }
            if *at == SEGMENTS {
                assert_eq!(read, there);
                space.end_cut(*cut);
            }
        }
        cuts.retain(|cut| cut.3 < SEGMENTS);
    }
    assert!(space.tracker.kept.iter().any(|kept| kept.bytes > 0), "something was kept");
}

#[test]
fn a_cut_continues_after_databases_are_swapped() {
    let mut space = Keyspace::new(3, 7);
    let mut rng = Rng::new(2);
    let content = |space: &Keyspace| -> Vec<Content> {
        (0..3).map(|db| space.database(db).iter().map(shown).collect()).collect()
    };
    for db in 0..3 {
        for at in 0..500 * (db + 1) {
            space.keys(db).put_string(format!("{db} {at}").as_bytes(), b"v", Expiry::Never);
        }
    }
    let there = content(&space);
    space.begin_cut(Cut::SNAPSHOT, &[(0, 3 * SEGMENTS)]);
    let cut = space.cut().expect("the first");
    let mut read = vec![Content::new(); 3];
    for at in 0..3 * SEGMENTS {
        read[at / SEGMENTS].extend(entries(&space, cut, at).into_iter().map(shown));
        space.has_read(cut, at);
        let (a, b) = (rng.below(3), rng.below(3));
        if rng.below(40) == 0 {
            space.swap(a, b);
        }
        let key = format!("{a} {}", rng.below(1500)).into_bytes();
        match rng.below(2) {
            0 => drop(space.keys(b).delete(&key)),
            _ => drop(space.keys(b).put_string(&key, b"new", Expiry::Never)),
        }
    }
    assert_eq!(space.tracker.lost(cut), None);
    assert_eq!(read, there);
    assert_ne!(read, content(&space));
    assert_eq!(space.tracker.lost(Cut::SNAPSHOT), Some(Lost::Whole));
    space.end_cut(Cut::SNAPSHOT);
    space.end_cut(cut);
    assert_eq!(space.tracker.held(), 0);
}

#[test]
fn flushing_an_unread_database_loses_a_cut_after_a_cross_database_command() {
    let mut space = Keyspace::new(2, 7);
    space.keys(1).put_string(b"k", b"v", Expiry::Never);
    space.begin_cut(Cut::SNAPSHOT, &[(0, 2 * SEGMENTS)]);
    let cut = space.cut().expect("the first");
    (0..SEGMENTS).for_each(|at| space.has_read(cut, at));
    space.flush(0, false);
    assert_eq!(space.tracker.lost(cut), None);
    space.flush(1, false);
    assert_eq!(space.tracker.lost(cut), None, "who is sent it empties the database, too");
    assert_eq!(space.tracker.lost(Cut::SNAPSHOT), Some(Lost::Whole));
    space.end_cut(cut);
    let cut = space.cut().expect("the next");
    space.keys(0).other(1);
    space.flush(1, false);
    assert_eq!(space.tracker.lost(cut), Some(Lost::Whole));
    let more: Vec<Cut> = std::iter::from_fn(|| space.cut()).collect();
    assert_eq!(more.len(), Cut::MORE - 1);
    space.end_cut(cut);
    assert!(space.cut().is_some());
}

#[test]
fn old_entries_are_counted_until_the_last_cut_has_read_them() {
    let mut space = Keyspace::new(1, 7);
    for at in 0..200 {
        space.keys(0).put_string(format!("k{at}").as_bytes(), &[b'x'; 100], Expiry::Never);
    }
    let cuts = [space.cut().expect("one"), space.cut().expect("another")];
    let before = space.tracker.held();
    for at in 0..200 {
        space.keys(0).delete(format!("k{at}").as_bytes());
    }
    assert!(space.tracker.held() - before > 200 * 100);
    (0..SEGMENTS).for_each(|at| space.has_read(cuts[0], at));
    assert!(space.tracker.held() > 200 * 100, "the other has not read it");
    assert!(space.give_up_cuts());
    assert_eq!((space.tracker.lost(cuts[0]), space.tracker.lost(cuts[1])), (None, Some(Lost::Memory)));
    assert!(!space.give_up_cuts());
    cuts.into_iter().for_each(|cut| space.end_cut(cut));
    assert_eq!(space.tracker.held(), 0);
}

#[test]
fn giving_up_frees_the_copies_of_a_cut_that_is_already_lost() {
    let mut space = Keyspace::new(1, 7);
    space.keys(0).put(b"small", Value::string(&[b'x'; 5000]));
    space.keys(0).put(b"large", Value::string(&[b'x'; 50_000]));
    let cut = space.cut().unwrap();
    space.tracker.limit_copies(cut, 10_000);
    space.keys(0).delete(b"small");
    space.keys(0).delete(b"large");
    assert!(space.tracker.held() > 5000);
    assert!(space.give_up_cuts());
    assert_eq!(space.tracker.held(), 0);
    assert!(matches!(space.tracker.lost(cut), Some(Lost::Large(_))));
    assert!(!space.give_up_cuts());
}
