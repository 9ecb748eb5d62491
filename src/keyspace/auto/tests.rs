//! Tests of the clock, the ghosts and the stored state. tests/memory/auto-eviction.test.mjs measures hit ratios.

use super::*;
use crate::bytes::Rng;
use crate::keyspace::{Expiry, Order, Policy};

const HELD: usize = 300;

fn space(seed: u64) -> Keyspace {
    let mut space = Keyspace::new(1, seed);
    space.set_policy(Policy { volatile_only: false, order: Some(Order::Auto) });
    space
}

/// Reads a key, and stores it after a miss. Returns whether it was a hit.
fn request(space: &mut Keyspace, number: usize) -> bool {
    let key = number.to_string();
    let is_hit = space.keys(0).read(key.as_bytes()).is_some();
    if !is_hit {
        space.keys(0).put_string(key.as_bytes(), &[b'x'; 200], Expiry::Never);
    }
    while space.database(0).len() > HELD {
        assert!(space.evict_one() > 0);
    }
    is_hit
}

fn full_space() -> Keyspace {
    let mut space = space(1);
    (0..3 * HELD).for_each(|number| _ = request(&mut space, number));
    space
}

#[test]
fn a_key_that_returns_soon_after_its_eviction_is_protected() {
    let mut space = full_space();
    let evicted =
        (0..3 * HELD).rev().map(|number| number.to_string()).filter(|key| space.find(0, key.as_bytes()).is_none());
    let evicted: Vec<String> = evicted.take(20).collect();
    let protected = evicted.iter().filter(|key| space.access.auto.admit(0, key.as_bytes()) == PROTECTED);
    assert!(protected.count() >= 18);
    assert_eq!(space.access.auto.admit(0, b"unknown"), 0);
}

#[test]
fn popular_keys_stay_while_the_clock_wraps_around() {
    let mut space = space(1);
    space.access.auto.tick = TICK_MASK - 1000;
    for round in 0..100 {
        let hits = (0..50).filter(|&number| request(&mut space, number)).count();
        assert_eq!(hits, if round == 0 { 0 } else { 50 }, "round {round}");
        (0..100).for_each(|number| _ = request(&mut space, 1000 + 100 * round + number));
    }
    assert!(space.access.auto.tick < TICK_MASK / 2);
}

#[test]
fn a_snapshot_and_the_later_changes_restore_the_whole_state() {
    let (mut original, mut copy, mut rng) = (full_space(), space(2), Rng::new(3));
    copy.restore_policy(&original.policy_state());
    for _ in 0..100 {
        (0..20).for_each(|_| _ = request(&mut original, rng.below(3 * HELD)));
        copy.restore_policy(&original.take_policy_changes().expect("keys were added"));
        assert_eq!(copy.policy_state(), original.policy_state());
    }
    assert_eq!(original.take_policy_changes(), None);
}

#[test]
fn eviction_works_after_any_stored_state() {
    let (mut space, mut rng) = (full_space(), Rng::new(4));
    let valid = space.policy_state();
    for _ in 0..2000 {
        let mut state = valid.clone();
        for _ in 0..4 {
            let at = rng.below(90);
            state[at..at + 1 + rng.below(8)].fill([0, 0xFF, rng.next_u64() as u8][rng.below(3)]);
        }
        state.truncate(rng.below(2 * valid.len()));
        space.restore_policy(&state);
        (0..10).for_each(|_| _ = request(&mut space, rng.below(3 * HELD)));
        assert_eq!(space.database(0).len(), HELD);
    }
}

#[test]
fn a_flush_leaves_no_trace_of_evicted_keys() {
    let mut space = full_space();
    assert!((HELD..5 * HELD).contains(&space.access.auto.ghosts.bytes()));
    space.flush(0, false);
    assert_eq!(space.access.auto.ghosts.bytes(), 0);
}
