//! Tests of the sketch, and of collections that are stored or moved.

use super::sketch::{Key, Sketch};
use crate::bytes::{Rng, SlotSet, key_slot};
use crate::engine::Engine;
use crate::engine::tests::{ask, engine};
use std::cell::RefCell;

thread_local! {
    static STORED: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

fn run(engine: &mut Engine, lines: &[&str]) -> String {
    let id = engine.open(false);
    lines.iter().map(|line| ask(engine, id, line)).last().unwrap_or_default()
}

/// The names and sums of `by-net-bytes`, as words.
fn hottest(engine: &mut Engine) -> String {
    let reply = run(engine, &["HOTKEYS GET"]);
    let lines = reply.split_once("by-net-bytes\r\n").expect(&reply).1.lines();
    lines.filter(|line| !line.starts_with(['*', '$'])).collect::<Vec<_>>().join(" ")
}

fn top_of(sketch: &Sketch, count: usize) -> Vec<(String, u64)> {
    let top = sketch.top(count, &|_| true);
    top.iter().map(|entry| (String::from_utf8_lossy(&entry.key.name).into_owned(), entry.sum)).collect()
}

#[test]
fn keys_with_a_thousandth_of_the_traffic_are_found_among_many_even_if_they_come_late() {
    for seed in 0..3 {
        let mut sketch = Sketch::new(seed).unwrap();
        let mut rng = Rng::new(seed);
        for step in 0..400_000 {
            let is_hot = step >= 200_000 && step % 50 == 0;
            let name = if is_hot { format!("hot:{}", step / 50 % 10) } else { rng.below(200_000).to_string() };
            sketch.add(Key::of(name.as_bytes()), 100);
        }
        for (name, sum) in top_of(&sketch, 10) {
            assert!(name.starts_with("hot:") && (24_000..=40_000).contains(&sum), "{seed}: {name} has {sum}");
        }
    }
}

#[test]
fn the_same_seed_gives_the_same_result() {
    let result = |seed| {
        let mut sketch = Sketch::new(seed).unwrap();
        (0..10_000).for_each(|key| sketch.add(Key::of(key.to_string().as_bytes()), 1));
        top_of(&sketch, 64)
    };
    assert_eq!(result(1), result(1));
    assert_ne!(result(1), result(2));
}

#[test]
fn long_names_take_bounded_memory_and_stay_distinct() {
    let mut sketch = Sketch::new(1).unwrap();
    let name = |key: usize| format!("{}{key:05}", "k".repeat(2_000));
    (0..3).for_each(|key| sketch.add(Key::of(name(key).as_bytes()), 1 + key as u64));
    assert_eq!(top_of(&sketch, 5).iter().map(|(_, sum)| *sum).collect::<Vec<_>>(), [3, 2, 1]);
    (3..5_000).for_each(|key| sketch.add(Key::of(name(key).as_bytes()), 10));
    assert!((500_000..640_000).contains(&sketch.heap_bytes()), "{}", sketch.heap_bytes());
}

#[test]
fn cpu_is_refused_and_times_are_omitted_if_the_clock_stands_still() {
    let mut engine = engine();
    engine.metrics.set_stopwatch(Some(|| 7));
    assert!(run(&mut engine, &["HOTKEYS START METRICS 2 CPU NET"]).starts_with("-ERR CPU cannot be measured"));
    assert_eq!(run(&mut engine, &["HOTKEYS GET"]), "$-1\r\n");
    assert!(!run(&mut engine, &["HOTKEYS START METRICS 1 NET", "GET a", "HOTKEYS GET"]).contains("-us"));
    assert!(!run(&mut engine, &["INFO hotkeys"]).contains("cpu"));
}

#[test]
fn the_read_cache_is_off_only_during_a_collection() {
    let mut engine = engine();
    let reader = engine.open(true);
    run(&mut engine, &["HOTKEYS START METRICS 1 NET DURATION 1", "GET a"]);
    assert_eq!(engine.copies_for(reader), None);
    engine.set_clock(2_000_000);
    run(&mut engine, &["GET late"]);
    assert_eq!(engine.copies_for(reader), Some(0));
    assert_eq!(hottest(&mut engine), "a :25");
}

#[test]
fn a_stored_collection_is_written_once_for_many_commands_and_ends_after_an_hour() {
    let mut first = engine();
    first.hot_keys.set_store(|bytes| {
        STORED.with_borrow_mut(|all| all.push(bytes.to_vec()));
        Ok(())
    });
    run(&mut first, &["HOTKEYS START METRICS 1 NET", "GET a", "GET a", "GET bb"]);
    assert_eq!(first.hot_keys.next_tick(), Some(2_000));
    first.set_clock(2_000_000);
    first.tick();
    assert_eq!(first.hot_keys.next_tick(), None);
    let stored = STORED.take();
    assert_eq!(stored.len(), 2);

    let mut second = engine();
    second.set_clock(2_000_000);
    assert!(second.import_hot_keys(&stored[1], None));
    assert_eq!(run(&mut second, &["HOTKEYS GET"]), run(&mut first, &["HOTKEYS GET"]));
    run(&mut second, &["GET a"]);
    second.set_clock(3_601_000_000);
    run(&mut second, &["GET a"]);
    assert_eq!(hottest(&mut second), "a :75 bb :26");
}

#[test]
fn a_collection_that_cannot_be_stored_does_not_start() {
    let mut engine = engine();
    engine.hot_keys.set_store(|_| Err("full".into()));
    let refusal = run(&mut engine, &["HOTKEYS START METRICS 1 NET"]);
    assert_eq!(refusal, "-ERR cannot store the hotkey tracking session: full\r\n");
    assert_eq!(run(&mut engine, &["GET a", "HOTKEYS GET"]), "$-1\r\n");
}

#[test]
fn a_repeated_move_takes_the_keys_of_its_slots_once() {
    let mut source = engine();
    run(&mut source, &["HOTKEYS START METRICS 1 NET", "GET a", "GET b"]);
    let mut moved = SlotSet::default();
    moved.set(key_slot(b"a"), true);
    let mut target = engine();
    for _ in 0..2 {
        assert!(target.import_hot_keys(&source.hot_keys.export().unwrap(), Some(&moved)));
    }
    run(&mut target, &["GET a"]);
    assert_eq!(hottest(&mut target), "a :50");
}

#[test]
fn corrupt_bytes_cause_no_panic() {
    let mut engine = engine();
    run(&mut engine, &["HOTKEYS START METRICS 1 NET", "GET a", &format!("GET {}", "k".repeat(600))]);
    let intact = engine.hot_keys.export().unwrap();
    for length in 1..intact.len() {
        assert!(!engine.import_hot_keys(&intact[..length], None), "{length}");
    }
    let mut rng = Rng::new(1);
    for _ in 0..1_000 {
        let mut bytes = intact.clone();
        for _ in 0..=rng.below(4) {
            let at = rng.below(bytes.len() - 8);
            let byte = [0, 0xff, rng.below(256) as u8][rng.below(3)];
            bytes[at..at + 1 + rng.below(8)].fill(byte);
        }
        let is_read = engine.import_hot_keys(&bytes, None);
        assert_eq!(run(&mut engine, &["GET a", "HOTKEYS GET"]).starts_with('*'), is_read);
    }
}
