//! Slot migration while allocations fail. A failed call must be reported, and must never lose or truncate a key.

use crate::{NOW, arena, words};
use cachelet::bytes::{Rng, SlotSet};
use cachelet::cluster::SlotMap;
use cachelet::engine::{Engine, Setup};
use cachelet::memory::room_for;
use cachelet::resp::{Args, Span};

fn call(engine: &mut Engine, words: &[Vec<u8>]) -> String {
    let mut end = 0;
    let span = |word: &Vec<u8>| {
        end += word.len() as u32;
        Span { start: end - word.len() as u32, len: word.len() as u32 }
    };
    let (spans, session, mut out): (Vec<_>, _, _) = (words.iter().map(span).collect(), engine.open(true), Vec::new());
    engine.call(session, Args::new(&words.concat(), &spans), &mut out);
    engine.close(session);
    assert!(!out.starts_with(b"-"), "{}", out.escape_ascii());
    out.escape_ascii().to_string()
}

fn node(map: &str) -> Engine {
    let mut engine = Engine::new(cachelet::catalog::table(), Setup { seed: 1, now_us: NOW, databases: 1 });
    engine.configure("enable-debug-command", &[b"yes"]).unwrap();
    engine.set_slots(&SlotMap::read(1, map).unwrap()).unwrap();
    engine
}

fn source() -> Engine {
    let (mut engine, mut rng) = (node("source 0-16383\ntarget"), Rng::new(1));
    let mut write = |line: String, length: usize| {
        let value = (0..length).map(|_| rng.next_u64() as u8).collect();
        call(&mut engine, &[words(&line), vec![value]].concat());
    };
    write("SET string".into(), 100_000);
    write("RPUSH list".into(), 300_000);
    write(format!("SET {}", "k".repeat(300_000)), 10);
    for n in 1..60 {
        for line in ["RPUSH list", "SADD set", &format!("ZADD zset {n}"), &format!("HSET hash {n}")] {
            write(line.into(), 700);
        }
        write(format!("XADD stream {n}-1 field"), 700);
        write(format!("SET small:{}", n % 8), 2000);
    }
    engine
}

/// Moves all keys. `step` runs each export and import call, and gets its number. Returns how many calls failed.
fn migrate(source: &mut Engine, mut step: impl FnMut(usize, &mut dyn FnMut() -> bool) -> bool) -> usize {
    let (mut target, all) = (node("target\nsource 0-16383"), SlotSet::read("0-16383").unwrap());
    target.memory.set_source(&mut target.keyspace, &mut target.persist, Some(arena::usage));
    let (mut steps, mut failures) = (0.., 0);
    'restart: loop {
        let (export, import) = (
            source.cluster.begin_export(&mut source.keyspace, all.clone()).unwrap(),
            target.cluster.begin_import(&target.keyspace, all.clone()).unwrap(),
        );
        let mut arrived = 0;
        while source.cluster.left_to_export(&source.keyspace, &source.scripts, export) > 0 {
            assert!(failures < 10, "the migration does not recover");
            let mut batch = Vec::new();
            // A failed export is simply repeated.
            if !step(steps.next().unwrap(), &mut || source.export_keys(export, arrived, 40_000, &mut batch).is_ok()) {
                failures += 1;
            } else if step(steps.next().unwrap(), &mut || target.import_keys(import, &batch).is_ok()) {
                arrived += 1;
            } else {
                failures += 1;
                source.cluster.end_export(&mut source.keyspace, export);
                continue 'restart;
            }
        }
        source.cluster.end_export(&mut source.keyspace, export);
        assert_eq!(call(&mut target, &words("DEBUG DIGEST")), call(source, &words("DEBUG DIGEST")));
        return failures;
    }
}

/// Runs `attempt` with 0, 1, 2 and so on, until it returns `None`. Returns the sum of its results.
fn for_each_step(attempt: impl Fn(&mut Engine, usize) -> Option<usize>) -> usize {
    let _alone = arena::alone();
    // Buffers that live as long as the thread must be allocated outside the arena.
    migrate(&mut source(), |_, work| work());
    let run = |number: usize| {
        arena::set_ceiling(8 << 20);
        let result = attempt(&mut source(), number);
        assert_eq!(arena::reset(), 0);
        result
    };
    (0..).map_while(run).sum()
}

#[test]
fn a_migration_survives_the_failure_of_any_one_allocation() {
    let injected = for_each_step(|source, number| {
        arena::fail_allocation(Some(number));
        migrate(source, |_, work| {
            let succeeded = arena::within(work);
            arena::settle();
            succeeded
        });
        arena::fail_allocation(None).is_none().then_some(1)
    });
    assert!(injected > 100, "only {injected} allocations were made to fail");
}

#[test]
fn a_migration_survives_a_full_heap_at_any_step() {
    let failures = for_each_step(|source, number| {
        let mut was_reached = false;
        let failures = migrate(source, |step, work| {
            let mut ballast = Vec::with_capacity(1000);
            was_reached |= step == number;
            for size in [1 << 20, 1 << 15, 1 << 10].into_iter().filter(|_| step == number) {
                ballast.extend(std::iter::from_fn(|| arena::within(|| room_for::<u8>(size))));
            }
            let succeeded = arena::within(work);
            drop(std::hint::black_box(ballast));
            arena::settle();
            succeeded
        });
        was_reached.then_some(failures)
    });
    assert!(failures > 0);
}
