//! Tests of slot migrations that a host drives by exporting and importing batches of keys.

use crate::bytes::{Rng, SlotSet, key_slot};
use crate::cluster::SlotMap;
use crate::engine::Engine;
use crate::engine::admin::digest::of_value;
use crate::engine::tests::large_values;
use crate::engine::tests::{ask, engine, text};

const MOVED: &str = "0-4000 9000-9100";
const KEPT: &str = "4001-8999 9101-16383";

fn slots(text: &str) -> SlotSet {
    SlotSet::read(text).expect("slots")
}

fn map(epoch: u64, text: &str) -> SlotMap {
    SlotMap::read(epoch, text).expect("a map")
}

/// A node `here` that has all slots, and one `there` that has none.
fn pair() -> [Engine; 2] {
    let mut pair = [engine(), engine()];
    pair[0].set_slots(&map(1, "here:1 0-16383\nthere")).unwrap();
    pair[1].set_slots(&map(1, "there\nhere:1 0-16383")).unwrap();
    pair
}

/// The keys in these slots with the digests of their values, sorted.
fn contents(engine: &Engine, slots: &SlotSet) -> Vec<(Box<[u8]>, String)> {
    let entries = engine.keyspace.database(0).iter().filter(|entry| slots.has(key_slot(entry.key())));
    let mut all: Vec<_> =
        entries.map(|entry| (entry.key().into(), of_value(&engine.keyspace, entry).unwrap().text())).collect();
    all.sort();
    all
}

/// Runs a random write on one of a few hundred keys.
fn write(engine: &mut Engine, id: u32, rng: &mut Rng) {
    let key = rng.below(400);
    let line = match rng.below(14) {
        0 | 1 => format!("SET s{key} {}", rng.below(1000)),
        2 => format!("SET s{key} v PX {}", 1 + rng.below(200)),
        3 => format!("DEL s{key} "),
        4 => format!("RPUSH l{key} a b {}", rng.below(9)),
        5 => format!("LPOP l{key} 2"),
        6 => format!("HSET h{key} f{} {}", rng.below(5), rng.below(1000)),
        7 => format!("HPEXPIRE h{key} {} FIELDS 1 f1", 1 + rng.below(200)),
        8 => format!("ZADD z{key} {} m{}", rng.below(100), rng.below(9)),
        9 => format!("XADD x{} * f v", key % 40),
        10 => format!("XGROUP CREATE x{} g 0 MKSTREAM", key % 40),
        11 => format!("XREADGROUP GROUP g c COUNT 2 STREAMS x{} >", key % 40),
        12 => format!("EXPIRE z{key} 100"),
        _ => format!("APPEND s{key} {}", "x".repeat(rng.below(300))),
    };
    ask(engine, id, &line);
}

#[test]
fn no_slots_leave_nothing_to_delete() {
    let ([mut here, mut there], mut batch) = (pair(), Vec::new());
    let export = here.cluster.begin_export(&mut here.keyspace, SlotSet::default()).unwrap();
    here.export_keys(export, 0, 100, &mut batch).unwrap();
    let import = there.cluster.begin_import(&there.keyspace, SlotSet::default()).unwrap();
    there.import_keys(import, &batch).unwrap();
    there.cluster.drop_slots(&SlotSet::default()).unwrap();
    assert!(!there.cluster.is_dropping());
}

#[test]
fn keys_move_while_they_are_written() {
    for seed in 0..40 {
        let ([mut here, mut there], mut rng) = (pair(), Rng::new(seed));
        let client = here.open(false);
        (0..rng.below(3000)).for_each(|_| write(&mut here, client, &mut rng));
        let moved = slots(MOVED);
        let (export, import) = (
            here.cluster.begin_export(&mut here.keyspace, moved.clone()).unwrap(),
            there.cluster.begin_import(&there.keyspace, moved.clone()).unwrap(),
        );
        let (mut arrived, mut rounds) = (0, 0);
        loop {
            let mut batch = Vec::new();
            here.export_keys(export, arrived, 1 + rng.below(5000), &mut batch).unwrap();
            // Some batches are lost.
            if rng.below(8) > 0 {
                there.import_keys(import, &batch).unwrap();
                arrived += 1;
                if here.cluster.left_to_export(&here.keyspace, &here.scripts, export) == 0 && rounds > 100 {
                    break;
                }
            }
            rounds += 1;
            if rounds < 100 {
                (0..rng.below(60)).for_each(|_| write(&mut here, client, &mut rng));
            }
            if rng.below(60) == 0 {
                ask(&mut here, client, "FLUSHALL");
            }
            let now = here.keyspace.now_us() + rng.below(20_000) as i64;
            for engine in [&mut here, &mut there] {
                engine.set_clock(now);
                engine.tick();
            }
        }
        while there.tick().is_some_and(|at| at <= there.keyspace.now() + 1) {}
        // Remove expired keys on both sides, so that the comparison does not depend on active expiration.
        for engine in [&mut here, &mut there] {
            while engine.keyspace.expire_some(10_000) {}
        }
        assert_eq!(contents(&here, &moved), contents(&there, &moved), "seed {seed}");
        assert_eq!(there.keyspace.database(0).len(), contents(&there, &moved).len());
    }
}

#[test]
fn commands_wait_for_the_new_owner() {
    let [mut here, _] = pair();
    let (held, moved) = (slots("12182"), "here:1 0-12181 12183-16383\nthere 12182");
    let (client, other, own) = (here.open(false), here.open(false), here.open(true));
    for line in ["SET foo 1", "SET bar 1", "MULTI", "GET foo"] {
        ask(&mut here, client, line);
    }
    here.hold_slots(&held, true);
    assert_eq!(ask(&mut here, client, "EXEC"), "");
    assert_eq!(ask(&mut here, other, "GET bar"), "$1\r\n1\r\n");
    assert_eq!(ask(&mut here, other, "FLUSHALL"), "");
    // A synchronous call cannot wait, so it gets an error.
    let kept = crate::engine::clients::session::OwnedArgs::of([&b"GET"[..], b"foo"].into_iter());
    let mut out = Vec::new();
    here.call(own, kept.args(), &mut out);
    assert!(out.starts_with(b"-TRYAGAIN "));
    assert_eq!(
        here.cluster.drop_slots(&held).unwrap_err().text(),
        "ERR Cannot drop the keys of slot 12182: this node owns it"
    );
    here.set_slots(&map(2, moved)).unwrap();
    here.hold_slots(&held, false);
    assert_eq!(text(&mut here, client), "-MOVED 12182 there\r\n");
    assert_eq!(text(&mut here, other), "+OK\r\n");
    assert_eq!(ask(&mut here, client, "GET foo"), "-MOVED 12182 there\r\n");
}

#[test]
fn redirections_follow_the_hosts_slot_map() {
    let mut engine = engine();
    let id = engine.open(false);
    engine.set_slots(&map(5, "a:7000 0-8000\nmain:1 8001-12000")).unwrap();
    assert_eq!(ask(&mut engine, id, "SET bar 1"), "+OK\r\n");
    assert_eq!(ask(&mut engine, id, "MGET bar foo"), "-CROSSSLOT Keys in request don't hash to the same slot\r\n");
    assert_eq!(ask(&mut engine, id, "GET foo"), "-CLUSTERDOWN Hash slot not served\r\n");
    assert!(
        ask(&mut engine, id, "CLUSTER MEET 127.0.0.1 7000")
            .starts_with("-ERR This node's slots are managed by the host")
    );
    assert_eq!(
        engine.set_slots(&map(4, "a:7000 0-16383")).unwrap_err().text(),
        "ERR Slot map epoch 4 is older than the current epoch 5"
    );
    assert_eq!(
        engine.set_slots(&map(6, "a:7000 0-5\nb:1 5")).unwrap_err().text(),
        "ERR Slot 5 is assigned to two nodes"
    );
    engine.set_slots(&map(6, "a:7000 0-8000\nb:7001 8001-16383")).unwrap();
    assert_eq!(ask(&mut engine, id, "GET foo"), "-MOVED 12182 b:7001\r\n");
    assert!(ask(&mut engine, id, "CLUSTER SLOTS").contains("\r\nb\r\n:7001\r\n"));
}

#[test]
fn dropping_slots_is_replicated_but_sends_no_notifications() {
    let [mut here, _] = pair();
    let client = here.open(false);
    ask(&mut here, client, "CONFIG SET notify-keyspace-events KEA");
    (0..3000).for_each(|key| drop(ask(&mut here, client, &format!("SET k{key} 1"))));
    let (moved, kept) = (slots(MOVED), slots(KEPT));
    let stay = contents(&here, &kept);
    here.set_slots(&map(2, &format!("here:1 {KEPT}\nthere {MOVED}"))).unwrap();
    let listener = here.open(false);
    ask(&mut here, listener, "PSUBSCRIBE *");
    here.record_effects(true);
    here.cluster.drop_slots(&moved).unwrap();
    let mut deleted = 0;
    while here.tick().is_some_and(|at| at <= here.keyspace.now() + 1) {
        deleted += here.effects.take().iter().map(|unit| unit.effects.len()).sum::<usize>();
    }
    deleted += here.effects.take().iter().map(|unit| unit.effects.len()).sum::<usize>();
    assert_eq!(contents(&here, &moved), []);
    assert_eq!(contents(&here, &kept), stay);
    assert_eq!(deleted, 3000 - stay.len());
    assert_eq!(text(&mut here, listener), "");
}

#[test]
fn invalid_batches_are_rejected_and_a_flush_ends_the_import() {
    let [mut here, mut there] = pair();
    let client = there.open(false);
    let moved = slots(MOVED);
    let (export, import) = (
        here.cluster.begin_export(&mut here.keyspace, moved.clone()).unwrap(),
        there.cluster.begin_import(&there.keyspace, moved).unwrap(),
    );
    let mut batch = Vec::new();
    here.export_keys(export, 0, 100, &mut batch).unwrap();
    there.import_keys(import, &batch).unwrap();
    assert!(here.export_keys(export, 3, 100, &mut batch).is_err(), "acknowledges batches that were never exported");
    let foreign = b"*2\r\n$3\r\nDEL\r\n$3\r\nfoo\r\n";
    assert!(there.import_keys(import, foreign).unwrap_err().text().starts_with("CROSSSLOT"));
    assert!(there.import_keys(import, b"*1\r\n$8\r\nFLUSHALL\r\n").is_err());
    assert!(there.import_keys(import, b"*1\r\n$8\r\nFL").is_err());
    ask(&mut there, client, "FLUSHALL");
    assert!(there.import_keys(import, &batch).unwrap_err().text().starts_with("ERR This slot migration has ended"));
}

fn begin(here: &mut Engine, there: &mut Engine) -> (u32, u32) {
    (
        here.cluster.begin_export(&mut here.keyspace, slots("0-16383")).unwrap(),
        there.cluster.begin_import(&there.keyspace, slots("0-16383")).unwrap(),
    )
}

#[test]
fn large_keys_move_in_bounded_batches_despite_writes_and_lost_batches() {
    for seed in 0..4 {
        let ([mut here, mut there], mut rng) = (pair(), Rng::new(seed));
        large_values::fill(&mut here, &mut rng);
        let (export, import) = begin(&mut here, &mut there);
        let mut arrived = 0;
        while here.cluster.left_to_export(&here.keyspace, &here.scripts, export) > 0 {
            let mut batch = Vec::new();
            here.export_keys(export, arrived, 30_000, &mut batch).unwrap();
            assert!(batch.len() < 200_000, "a batch of {} bytes", batch.len());
            if arrived < 100 && rng.below(20) == 0 {
                continue;
            }
            there.import_keys(import, &batch).unwrap();
            arrived += 1;
            if arrived < 100 {
                let writes =
                    ["LPOP list", "SPOP set", "ZPOPMIN zset", "APPEND text x", "XADD stream * a b", "DEL hash"];
                large_values::run(&mut here, writes[rng.below(writes.len())], &[]);
            }
        }
        assert!(large_values::contents(&mut here) == large_values::contents(&mut there), "seed {seed}");
    }
}

#[test]
fn only_the_batches_of_an_interrupted_key_are_wasted() {
    let [mut here, mut there] = pair();
    for key in ["a", "b", "c"] {
        large_values::run(&mut here, &format!("SETRANGE {key} 500000 x"), &[]);
    }
    let (export, _) = begin(&mut here, &mut there);
    let mut arrived = 0;
    let mut send = |here: &mut Engine| {
        here.export_keys(export, arrived, 30_000, &mut Vec::new()).unwrap();
        arrived += 1;
    };
    (0..6).for_each(|_| send(&mut here));
    for key in ["a", "b", "c"] {
        large_values::run(&mut here, &format!("APPEND {key} x"), &[]);
    }
    while here.cluster.left_to_export(&here.keyspace, &here.scripts, export) > 0 {
        send(&mut here);
    }
    assert_eq!(here.cluster.wasted_batches(export), 5);
}

#[test]
fn a_partly_imported_key_that_is_evicted_does_not_return_as_a_fragment() {
    let [mut here, mut there] = pair();
    (0..100).for_each(|_| drop(large_values::run(&mut here, "RPUSH list", &[&[b'x'; 1000]])));
    let (export, import) = begin(&mut here, &mut there);
    for arrived in 0.. {
        let mut batch = Vec::new();
        here.export_keys(export, arrived, 20_000, &mut batch).unwrap();
        there.import_keys(import, &batch).unwrap();
        if arrived == 0 {
            assert!(there.keyspace.keys(0).take(b"list").is_some());
        }
        if here.cluster.left_to_export(&here.keyspace, &here.scripts, export) == 0 {
            assert!(arrived > 1);
            break;
        }
    }
    assert!(there.keyspace.find(0, b"list").is_none());
}
