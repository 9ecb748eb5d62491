//! Tests of serving reads while the database is still loading.

use crate::bytes::Rng;
use crate::engine::clients::session::OwnedArgs;
use crate::engine::tests::large_values::{contents, noise, run};
use crate::engine::tests::recovery::{Disk, SMALL_OBJECTS};
use crate::engine::tests::{ask, engine, text};
use crate::engine::{Engine, SessionId};
use crate::persist::{CHUNKS, Damaged, Mode, Recovery, Report};

const KEYS: usize = 3000;

/// A recovery that is advanced one object at a time.
struct Opening<'a> {
    disk: &'a Disk,
    engine: Engine,
    recovery: Recovery,
    now_us: i64,
    chunks_read: Vec<String>,
}

impl<'a> Opening<'a> {
    /// Reads until reads are served, or to the end if they never are.
    fn begin(disk: &'a Disk, mode: Mode) -> Self {
        let mut engine = engine();
        engine.expect_store();
        engine.configure("appendonly", &[b"yes"]).unwrap();
        engine.loading.allow_early_reads();
        let recovery = engine.begin_recovery(disk.store, disk.objects.keys().cloned().collect(), mode);
        let now_us = engine.keyspace.now_us() + 60_000_000;
        let mut opening = Opening { disk, engine, recovery, now_us, chunks_read: Vec::new() };
        while !opening.engine.loading.serves_early() && opening.step().unwrap() {}
        opening
    }

    fn step(&mut self) -> Result<bool, Damaged> {
        self.engine.loading.serving_early().inspect(|early| self.recovery.prefer_requested(early));
        let Some((name, _)) = self.recovery.wanted() else { return Ok(false) };
        let object = self.disk.objects.get(name);
        // The parts of a chunk differ in their third component.
        let chunk = name.starts_with(CHUNKS).then(|| name.split('.').take(2).collect::<String>());
        self.chunks_read.extend(chunk);
        self.chunks_read.dedup();
        let mut copy =
            |from: usize, window: &mut [u8]| window.copy_from_slice(&object.unwrap()[from..][..window.len()]);
        self.recovery.feed(object.map(|bytes| 0..bytes.len() as u64), true, &mut copy, &mut self.engine)?;
        self.engine.set_clock(self.now_us);
        self.engine.serve_early_reads();
        Ok(true)
    }

    /// Sends a command, and reads objects until it has a reply.
    fn ask(&mut self, id: SessionId, line: &str) -> String {
        let mut reply = ask(&mut self.engine, id, line);
        while reply.is_empty() && self.step().unwrap() {
            reply = text(&mut self.engine, id);
        }
        reply
    }

    fn finish(mut self) -> (Engine, Report) {
        while self.step().unwrap() {}
        let report = self.engine.end_recovery(self.recovery, self.now_us);
        self.engine.serve_early_reads();
        (self.engine, report)
    }
}

fn write_randomly(engine: &mut Engine, rng: &mut Rng, count: usize) {
    let id = engine.open(false);
    for _ in 0..count {
        let (a, b) = (rng.below(KEYS), rng.below(KEYS));
        let line = match rng.below(9) {
            0 => format!("DEL key:{a} key:{b}"),
            1 => format!("MSET key:{a} {b} key:{b} {a}"),
            2 => format!("APPEND key:{a} {b}"),
            3 => format!("EXPIRE key:{a} {}", 1 + rng.below(120)),
            4 => format!("PERSIST key:{a}"),
            5 => format!("RPUSH {{list:{}}}a {b}", a % 20),
            6 => format!("LMOVE {{list:{0}}}a {{list:{0}}}b LEFT RIGHT", a % 20),
            7 => format!("SELECT {}", a % 8 / 7),
            _ => format!("INCR counter:{}", a % 50),
        };
        assert!(!ask(engine, id, &line).starts_with('-'), "{line}");
    }
    engine.close(id);
}

/// A digest of all databases, without the keys that have expired.
fn digest(engine: &mut Engine) -> String {
    engine.configure("enable-debug-command", &[b"yes"]).unwrap();
    let id = engine.open(true);
    for db in 0..2 {
        ask(engine, id, &format!("SELECT {db}"));
        (0..KEYS).for_each(|n| drop(ask(engine, id, &format!("EXISTS key:{n}"))));
    }
    let digest = ask(engine, id, "DEBUG DIGEST");
    assert!(digest.starts_with('+'));
    digest + &contents(engine).concat()
}

/// A store with several chunks and a log.
fn stored(rng: &mut Rng) -> (Disk, Engine) {
    let (mut disk, mut engine) = Disk::create(SMALL_OBJECTS);
    (0..KEYS).for_each(|n| drop(run(&mut engine, &format!("SET key:{n}"), &[&noise(rng, 600)])));
    write_randomly(&mut engine, rng, 300);
    run(&mut engine, "BGSAVE", &[]);
    disk.settle(&mut engine);
    for _ in 0..rng.below(4) * 5 {
        write_randomly(&mut engine, rng, 30);
        disk.settle(&mut engine);
    }
    (disk, engine)
}

fn open_later(disk: &Disk, now_us: i64) -> (Engine, Report) {
    let (mut engine, report) = disk.open(Mode::Refuse).unwrap();
    engine.set_clock(now_us);
    (engine, report)
}

#[test]
fn early_reads_and_the_final_data_match_an_ordinary_recovery() {
    for seed in 0..12 {
        let rng = &mut Rng::new(seed);
        let (mut disk, _) = stored(rng);
        let mut opening = Opening::begin(&disk, Mode::Refuse);
        assert!(opening.engine.loading.serves_early() && opening.chunks_read.is_empty());
        let (mut expected, expected_report) = open_later(&disk, opening.now_us);
        let (id, other) = (opening.engine.open(false), expected.open(false));
        for _ in 0..300 {
            let (a, b) = (rng.below(KEYS), rng.below(KEYS));
            let line = match rng.below(6) {
                0 => format!("MGET key:{a} key:{b}"),
                1 => format!("PTTL key:{a}"),
                2 => format!("LRANGE {{list:{}}}b 0 -1", a % 20),
                3 => format!("GET counter:{}", a % 50),
                4 => format!("SELECT {}", a % 4 / 3),
                _ => format!("STRLEN key:{a}"),
            };
            assert_eq!(opening.ask(id, &line), ask(&mut expected, other, &line), "seed {seed}: {line}");
        }
        let (mut engine, report) = opening.finish();
        let summary = |report: &Report| (report.keys, report.effects, report.bytes);
        assert_eq!(summary(&report), summary(&expected_report));
        assert!(digest(&mut engine) == digest(&mut expected), "seed {seed}");

        // The next snapshot keeps unchanged chunks, so it must know which ones the log has changed.
        run(&mut engine, "BGREWRITEAOF", &[]);
        disk.settle(&mut engine);
        assert!(digest(&mut open_later(&disk, engine.keyspace.now_us()).0) == digest(&mut expected));
    }
}

#[test]
fn a_read_loads_only_its_own_chunk() {
    let (disk, _) = stored(&mut Rng::new(1));
    for n in 0..20 {
        let mut opening = Opening::begin(&disk, Mode::Refuse);
        let id = opening.engine.open(false);
        assert!(opening.ask(id, &format!("EXISTS key:{n}")).starts_with(':'));
        assert_eq!(opening.chunks_read.len(), 1);
    }
}

#[test]
fn other_commands_wait_for_the_end_and_keep_their_order() {
    let (mut disk, _) = stored(&mut Rng::new(2));
    let mut opening = Opening::begin(&disk, Mode::Refuse);
    let waiting = ["SET new 1", "DBSIZE", "KEYS key:1", "INFO keyspace", "MULTI", "SUBSCRIBE news", "PFCOUNT absent"];
    let sessions = waiting.map(|line| {
        let id = opening.engine.open(false);
        assert_eq!(ask(&mut opening.engine, id, "PING"), "+PONG\r\n");
        ask(&mut opening.engine, id, line);
        id
    });
    ask(&mut opening.engine, sessions[0], "GET new");
    let (direct, mut reply) = (opening.engine.open(true), Vec::new());
    opening.engine.call(direct, OwnedArgs::of([&b"DBSIZE"[..]].into_iter()).args(), &mut reply);
    assert!(reply.starts_with(b"-LOADING"));
    while opening.step().unwrap() {}
    assert!(sessions.iter().all(|&id| text(&mut opening.engine, id).is_empty()));
    let (mut engine, _) = opening.finish();
    assert_eq!(text(&mut engine, sessions[0]), "+OK\r\n$1\r\n1\r\n");
    assert!(sessions[1..].iter().all(|&id| !text(&mut engine, id).is_empty()));
    disk.settle(&mut engine);
    assert_eq!(run(&mut disk.open(Mode::Refuse).unwrap().0, "GET new", &[]), b"$1\r\n1\r\n");
}

#[test]
fn an_early_read_leaves_the_deletion_of_an_expired_key_for_later() {
    let (mut disk, mut engine) = stored(&mut Rng::new(3));
    run(&mut engine, "SET token secret EX 10", &[]);
    disk.settle(&mut engine);
    let mut opening = Opening::begin(&disk, Mode::Refuse);
    let id = opening.engine.open(false);
    assert_eq!(opening.ask(id, "GET token"), "$-1\r\n");
    let (mut engine, _) = opening.finish();
    let sequence = engine.persist.log.last();
    run(&mut engine, "GET token", &[]);
    assert_eq!(engine.persist.log.last(), sequence + 1);
}

#[test]
fn a_log_that_combines_segments_is_replayed_in_the_ordinary_order() {
    for line in ["RENAME a b", "SWAPDB 0 1", "COPY a a DB 2", "SUNIONSTORE b set"] {
        let rng = &mut Rng::new(4);
        let (mut disk, mut engine) = stored(rng);
        for line in ["SET a 1", "SADD set 1", line] {
            write_randomly(&mut engine, rng, 30);
            run(&mut engine, line, &[]);
            disk.settle(&mut engine);
        }
        write_randomly(&mut engine, rng, 30);
        disk.settle(&mut engine);
        let opening = Opening::begin(&disk, Mode::Refuse);
        assert!(!opening.engine.loading.serves_early(), "{line}");
        let (mut expected, expected_report) = open_later(&disk, opening.now_us);
        let (mut engine, report) = opening.finish();
        assert_eq!((report.effects, report.bytes), (expected_report.effects, expected_report.bytes));
        assert_eq!(engine.persist.sizes(), expected.persist.sizes());
        assert!(digest(&mut engine) == digest(&mut expected), "{line}");
    }
}

#[test]
fn a_corrupt_chunk_fails_the_recovery_and_is_never_read_from() {
    let (mut disk, _) = stored(&mut Rng::new(5));
    disk.largest(CHUNKS)[100] ^= 1;
    assert!(!Opening::begin(&disk, Mode::Salvage).engine.loading.serves_early());
    let mut opening = Opening::begin(&disk, Mode::Refuse);
    let id = opening.engine.open(false);
    let all: String = (0..KEYS).map(|n| format!(" key:{n}")).collect();
    ask(&mut opening.engine, id, &format!("EXISTS{all}"));
    let damaged = std::iter::repeat_with(|| opening.step()).find_map(|step| step.map(|more| assert!(more)).err());
    assert_eq!(damaged.unwrap().what, "segment checksum mismatch");
    assert_eq!(text(&mut opening.engine, id), "");
}
