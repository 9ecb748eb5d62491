//! Snapshots and logs with values and frames that exceed the recovery buffers.

use super::engine;
use super::large_values::{contents, fill, noise, run};
use crate::bytes::Rng;
use crate::engine::Engine;
use crate::persist::{CHUNKS, Damaged, Erase, LOGS, Mode, Operation, Report, Store};
use crate::rdb::crc64;
use std::collections::BTreeMap;

const FILES: Store = Store {
    object: 1 << 30,
    operations: 100,
    bytes: 1 << 30,
    appends: true,
    logs: true,
    eventual: false,
    synchronous: true,
    holds_output: false,
    in_browser: false,
};
pub(in crate::engine) const SMALL_OBJECTS: Store =
    Store { object: 50_000, appends: false, synchronous: false, ..FILES };

#[derive(Clone)]
pub(in crate::engine) struct Disk {
    pub store: Store,
    pub objects: BTreeMap<String, Vec<u8>>,
}

impl Disk {
    pub fn open(&self, mode: Mode) -> Result<(Engine, Report), Damaged> {
        let mut engine = engine();
        let now = engine.keyspace.now_us();
        engine.expect_store();
        engine.configure("appendonly", &[b"yes"]).unwrap();
        let mut recovery = engine.begin_recovery(self.store, self.objects.keys().cloned().collect(), mode);
        recovery.feed_all(&mut engine, &mut |_, name| self.objects.get(name).cloned())?;
        let report = engine.end_recovery(recovery, now);
        Ok((engine, report))
    }

    pub fn create(store: Store) -> (Disk, Engine) {
        let mut disk = Disk { store, objects: BTreeMap::new() };
        let mut engine = disk.open(Mode::Refuse).unwrap().0;
        disk.settle(&mut engine);
        (disk, engine)
    }

    fn write(&mut self, engine: &mut Engine) -> bool {
        let Some(write) = engine.next_write(0) else { return false };
        for (operation, name, bytes) in write.operations {
            match operation {
                Operation::Put => drop(self.objects.insert(name, bytes)),
                Operation::Append => self.objects.entry(name).or_default().extend(bytes),
                Operation::Delete => drop(self.objects.remove(&name)),
                Operation::Clear => self.objects.clear(),
            }
        }
        engine.wrote(Ok(()));
        true
    }

    pub fn settle(&mut self, engine: &mut Engine) {
        engine.request_durable(Erase::Nothing);
        while self.write(engine) || engine.persist.needs_ticks() {
            engine.tick();
        }
    }

    pub fn largest(&mut self, prefix: &str) -> &mut Vec<u8> {
        let objects = self.objects.iter_mut().filter(|(name, _)| name.starts_with(prefix));
        objects.map(|(_, bytes)| bytes).max_by_key(|bytes| bytes.len()).expect("an object")
    }
}

fn saved(store: Store) -> (Disk, Engine) {
    let (mut disk, mut engine) = Disk::create(store);
    fill(&mut engine, &mut Rng::new(1));
    run(&mut engine, "BGSAVE", &[]);
    disk.settle(&mut engine);
    (disk, engine)
}

#[test]
fn large_values_reopen_from_the_log_and_from_a_snapshot() {
    for store in [FILES, SMALL_OBJECTS] {
        let (mut disk, mut engine) = Disk::create(store);
        fill(&mut engine, &mut Rng::new(1));
        for (command, is_snapshot) in [("PING", false), ("BGSAVE", true)] {
            run(&mut engine, command, &[]);
            disk.settle(&mut engine);
            let (mut reopened, report) = disk.open(Mode::Refuse).unwrap();
            assert_eq!((report.keys > 0, report.effects == 0), (is_snapshot, is_snapshot));
            assert!(contents(&mut reopened) == contents(&mut engine));
        }
    }
}

#[test]
fn a_snapshot_stays_consistent_while_large_values_and_one_slot_are_written() {
    let ((mut disk, mut engine), mut rng) = (Disk::create(SMALL_OBJECTS), Rng::new(2));
    fill(&mut engine, &mut rng);
    (0..5000).for_each(|n| drop(run(&mut engine, &format!("SET {{tag}}{n}"), &[&noise(&mut rng, 200)])));
    run(&mut engine, "CONFIG SET appendonly no", &[]);
    let expected = contents(&mut engine);
    run(&mut engine, "BGSAVE", &[]);
    while engine.persist.snapshots.running().is_some() {
        engine.tick();
        disk.write(&mut engine);
        for _ in 0..100 {
            run(&mut engine, &format!("DEL {{tag}}{}", rng.below(5000)), &[]);
            run(&mut engine, &format!("SET {{tag}}{} new", rng.below(10_000)), &[]);
        }
        let writes = ["LPOP list", "SPOP set", "ZPOPMAX zset", "APPEND noise x", "XADD stream * a b", "HSET hash a b"];
        run(&mut engine, writes[rng.below(writes.len())], &[]);
    }
    assert!(contents(&mut disk.open(Mode::Refuse).unwrap().0) == expected);
}

#[test]
fn a_synchronous_store_saves_a_hot_large_key_first_instead_of_copying_it() {
    let ((mut disk, mut engine), mut rng) = (Disk::create(FILES), Rng::new(3));
    (0..400).for_each(|_| drop(run(&mut engine, "RPUSH queue", &[&noise(&mut rng, 8000)])));
    run(&mut engine, "BGSAVE", &[]);
    for _ in 0..200 {
        run(&mut engine, "RPUSH queue x", &[]);
        assert!(engine.keyspace.tracker.held() < 100_000);
        engine.tick();
        while disk.write(&mut engine) {}
    }
    assert_eq!((engine.persist.history.saves.count, engine.persist.history.saves.failed), (1, false));
    assert!(contents(&mut disk.open(Mode::Refuse).unwrap().0) == contents(&mut engine));
}

#[test]
fn salvage_drops_a_value_with_a_corrupt_frame_and_keeps_the_others() {
    let (mut disk, mut engine) = saved(FILES);
    let chunk = disk.largest(CHUNKS);
    let middle = chunk.len() / 2;
    chunk[middle] ^= 1;
    assert!(disk.open(Mode::Refuse).is_err());
    let (mut salvaged, report) = disk.open(Mode::Salvage).unwrap();
    assert_eq!((report.keys, report.lost.len()), (engine.keyspace.database(0).len() as u64 - 1, 1));
    let all = contents(&mut engine);
    assert!(contents(&mut salvaged).iter().all(|line| all.binary_search(line).is_ok()));
}

#[test]
fn no_part_of_a_long_transaction_is_replayed_unless_all_of_it_is_intact() {
    let (mut disk, mut engine) = Disk::create(FILES);
    run(&mut engine, "EVAL", &[b"for i = 1, 500 do redis.call('SET', i, string.rep('x', 1000)) end", b"0"]);
    disk.settle(&mut engine);
    let (mut torn, mut corrupt) = (disk.clone(), disk.clone());
    torn.largest(LOGS).pop();
    let (reopened, report) = torn.open(Mode::Refuse).unwrap();
    assert_eq!((reopened.keyspace.database(0).len(), report.cut.map(|cut| cut.1)), (0, Some(0)));

    run(&mut engine, "SET after 1", &[]);
    corrupt.settle(&mut engine);
    corrupt.largest(LOGS)[400_000] ^= 1;
    assert_eq!(corrupt.open(Mode::Refuse).err().map(|damaged| damaged.what), Some("frame checksum mismatch".into()));
    assert_eq!(disk.open(Mode::Refuse).unwrap().0.keyspace.database(0).len(), 500);
}

#[test]
fn invalid_frames_with_valid_checksums_never_panic() {
    let ((mut disk, mut engine), mut rng) = (saved(FILES), Rng::new(4));
    (0..50).for_each(|n| drop(run(&mut engine, &format!("RPUSH tail a {n}"), &[])));
    disk.settle(&mut engine);
    let names: Vec<String> = disk.objects.keys().cloned().collect();
    let mut refused = 0;
    for _ in 0..150 {
        let mut broken = disk.clone();
        let object = broken.objects.get_mut(&names[rng.below(names.len())]).unwrap();
        let (mut frames, mut start) = (Vec::new(), 0);
        while start < object.len() {
            let end = start + 12 + u32::from_le_bytes(object[start..start + 4].try_into().unwrap()) as usize;
            frames.push(start..end);
            start = end;
        }
        let frame = &mut object[frames.swap_remove(rng.below(frames.len()))];
        let range = (frame.len() - 14).min([24, usize::MAX][rng.below(2)]);
        let at = 14 + rng.below(range);
        frame[at] = rng.next_u64() as u8;
        let sum = crc64(0, &frame[12..]);
        frame[4..12].copy_from_slice(&sum.to_le_bytes());
        refused += broken.open([Mode::Refuse, Mode::Salvage][rng.below(2)]).is_err() as usize;
    }
    assert!(refused > 10, "{refused} were refused");
}

#[test]
fn a_store_that_lost_data_does_not_offer_its_replication_position() {
    let (mut disk, mut engine) = Disk::create(FILES);
    run(&mut engine, "CONFIG SET appendonly no", &[]);
    let replica = engine.open(false);
    super::ask(&mut engine, replica, "PSYNC ? -1");
    run(&mut engine, "SET key value", &[]);
    run(&mut engine, "BGSAVE", &[]);
    disk.settle(&mut engine);
    let offers_position = |disk: &Disk| {
        let info = run(&mut disk.open(Mode::Salvage).unwrap().0, "INFO replication", &[]);
        !String::from_utf8_lossy(&info).contains("second_repl_offset:-1")
    };
    assert!(offers_position(&disk));
    disk.largest(CHUNKS)[20] ^= 1;
    assert!(!offers_position(&disk));
}

impl Disk {
    fn contains(&self, text: &str) -> bool {
        self.objects.values().any(|bytes| bytes.windows(text.len()).any(|window| window == text.as_bytes()))
    }

    /// Writes until the goal is reached, and no further.
    fn reach(&mut self, engine: &mut Engine, always: bool) {
        let goal = engine.request_durable(if always { Erase::All } else { Erase::Flushed });
        while !engine.persist.is_reached(goal).unwrap() {
            if !self.write(engine) {
                engine.tick();
            }
        }
    }
}

#[test]
fn compaction_on_request_removes_flushed_and_deleted_values() {
    for (line, always) in [("FLUSHALL", false), ("FLUSHDB ASYNC", false), ("DEL token", true), ("SET token x", true)] {
        for store in [FILES, SMALL_OBJECTS] {
            let (mut disk, mut engine) = Disk::create(Store { in_browser: true, ..store });
            for step in ["SET token secret", "BGSAVE", "SET token secret"] {
                run(&mut engine, step, &[]);
                disk.settle(&mut engine);
            }
            let snapshots = engine.persist.snapshots.number;
            disk.reach(&mut engine, false);
            assert!(disk.contains("secret") && engine.persist.snapshots.number == snapshots);
            run(&mut engine, line, &[]);
            disk.reach(&mut engine, always);
            assert!(!disk.contains("secret"), "{line}");
            run(&mut engine, "SET other 1", &[]);
            disk.reach(&mut engine, false);
            assert_eq!(engine.persist.snapshots.number, snapshots + 1);
        }
    }
}

#[test]
fn counted_removals_reach_a_save_point() {
    for expire in ["PEXPIRE token 500", "HPEXPIRE token 500 FIELDS 1 a"] {
        let (mut disk, mut engine) = Disk::create(Store { in_browser: true, ..SMALL_OBJECTS });
        for line in ["CONFIG SET save", "HSET token a secret b 1", expire, "BGSAVE"] {
            run(&mut engine, line, &[&b"10 1"[..]][..line.ends_with("save") as usize]);
        }
        disk.settle(&mut engine);
        assert!(disk.contains("secret"));
        while let Some(at) = engine.next_tick() {
            assert!(at < 12_000, "{expire}");
            engine.set_clock(at * 1000);
            engine.tick();
            while disk.write(&mut engine) {}
        }
        assert!(!disk.contains("secret"), "{expire}");
    }
}
