//! Crash recovery. A history of commands runs against a faulty store, with a crash at each store operation in turn. The
//! recovered data must be the state after a prefix of the history that includes every write acknowledged as durable.
//!
//! The seed determines time, faults and order. `CACHELET_CRASH_SEED=n cargo test --test crash` repeats one seed, and
//! `CACHELET_CRASH_SEEDS=n` sets the number of seeds.

mod disk;
mod histories;
mod on_demand;

use cachelet::bytes::Rng;
use cachelet::engine::{Engine, Setup};
use cachelet::persist::{Erase, Mode, ReadResult, Report, Store, WriteError};
use disk::{Crash, Disk};
use histories::{History, State, digest};

/// A store that appends like files, one with small objects and no append, and an eventually consistent one.
const STORES: [Store; 3] = [
    Store {
        object: 1 << 20,
        operations: 1000,
        bytes: 1 << 20,
        appends: true,
        logs: true,
        eventual: false,
        synchronous: true,
        holds_output: false,
        in_browser: false,
    },
    Store {
        object: 700,
        operations: 4,
        bytes: 2000,
        appends: false,
        logs: true,
        eventual: false,
        synchronous: false,
        holds_output: false,
        in_browser: false,
    },
    Store {
        object: 1 << 20,
        operations: 8,
        bytes: 1 << 20,
        appends: false,
        logs: false,
        eventual: true,
        synchronous: false,
        holds_output: false,
        in_browser: false,
    },
];

/// One run of an engine, from recovery until it crashes.
struct Life {
    engine: Engine,
    session: u32,
    now: i64,
    /// Every state so far. The first is the recovered one.
    states: Vec<State>,
    /// The newest state that was acknowledged as durable.
    acknowledged: usize,
    /// The result of the write in progress, which has not been reported to the engine yet.
    unheard: Option<Result<(), String>>,
    /// The number of objects that the store reports it is flushing in the background.
    flushing: u32,
}

impl Life {
    fn open(disk: &mut Disk, config: &[(&str, &str)], now: i64, salvage: bool) -> Result<(Life, Report), String> {
        let setup = Setup { seed: 7, now_us: now * 1000, databases: 2 };
        let mut engine = Engine::new(cachelet::catalog::table(), setup);
        engine.expect_store();
        for (name, value) in config {
            engine.configure(name, &[value.as_bytes()]).unwrap();
        }
        let listed = if disk.store.eventual { Vec::new() } else { disk.names() };
        let mut recovery =
            engine.begin_recovery(disk.store, listed, if salvage { Mode::Salvage } else { Mode::Refuse });
        recovery.feed_all(&mut engine, &mut |_, name| disk.get(name)).map_err(|damaged| damaged.to_string())?;
        let report = engine.end_recovery(recovery, now * 1000);
        let session = engine.open(true);
        let states = vec![histories::state(&engine)];
        Ok((Life { engine, session, now, states, acknowledged: 0, unheard: None, flushing: 0 }, report))
    }

    fn command(&mut self, line: &[Vec<u8>]) {
        let reply = histories::call(&mut self.engine, self.session, line);
        if std::env::var("CACHELET_CRASH_TRACE").is_ok() {
            let text = |bytes: &[u8]| String::from_utf8_lossy(&bytes[..bytes.len().min(30)]).into_owned();
            let words: Vec<_> = line.iter().map(|word| text(word)).collect();
            eprintln!("{} {:?} -> {:?}", self.states.len(), words.join(" "), text(&reply));
        }
        self.note();
    }

    /// Records the current state.
    fn note(&mut self) {
        self.states.push(histories::state(&self.engine));
        self.look();
    }

    fn look(&mut self) {
        if self.engine.persist.is_durable() {
            self.acknowledged = self.states.len() - 1;
        }
    }

    /// Performs one write, if one is due, and reports its result to the engine.
    fn write(&mut self, disk: &mut Disk) -> Result<bool, Crash> {
        let begun = self.begin_write(disk)?;
        self.hear();
        Ok(begun)
    }

    /// Performs one write, if one is due and none is in progress. The engine gets the result later, in [`Life::hear`].
    fn begin_write(&mut self, disk: &mut Disk) -> Result<bool, Crash> {
        if self.unheard.is_some() {
            return Ok(false);
        }
        if let Some(names) = self.engine.persist.next_read() {
            let manifest = disk.get(&names[0]);
            self.engine.store_was_read(Ok(ReadResult { manifest: manifest.as_deref(), has_missing_object: false }));
        }
        let flushing = self.flushing;
        let Some(write) = self.engine.next_write(flushing) else { return Ok(false) };
        self.unheard = Some(disk.write(&write)?);
        Ok(true)
    }

    /// Reports the result of the write in progress to the engine.
    fn hear(&mut self) {
        if let Some(result) = self.unheard.take() {
            self.engine.wrote(result.map_err(WriteError::Other));
            self.look();
        }
    }

    fn pass(&mut self, millis: i64) {
        self.now += millis;
        self.engine.set_clock(self.now * 1000);
        self.engine.tick();
        self.note();
    }
}

/// The counts of one run.
#[derive(Default)]
struct Tally {
    operations: usize,
    acknowledged: usize,
}

/// Runs a seed's history until the disk crashes after `limit` operations, then recovers and checks the data. Continues
/// from there for two more lives.
fn run(seed: u64, limit: Option<usize>) -> Tally {
    let mut rng = Rng::new(seed);
    let store = STORES[rng.below(3)];
    let fsync = ["always", "everysec", "no"][rng.below(3)];
    let appendonly = ["yes", "yes", "no"][if store.logs { rng.below(3) } else { 2 }];
    let save = ["", "1 5", "3 1"][rng.below(3)];
    let config =
        [("appendfsync", fsync), ("appendonly", appendonly), ("save", save), ("auto-aof-rewrite-min-size", "600")];
    let mut disk = Disk::new(store, seed, limit);
    let mut history = History::new(seed);
    let mut now = 1_700_000_000_000;
    let mut tally = Tally::default();
    for life in 0..3 {
        disk.faulty = rng.below(3) == 0;
        // Browser stores complete a write after other commands have run. Files complete it at once.
        let slow = rng.below(2) == 0;
        let (mut alive, _) = Life::open(&mut disk, &config, now, false)
            .unwrap_or_else(|text| panic!("seed {seed}, crash at {limit:?}, life {life}: {text}"));
        let crashed = (|| -> Result<(), Crash> {
            while alive.write(&mut disk)? {}
            for _ in 0..40 {
                alive.flushing = [0, 0, 1, 4][rng.below(4)];
                match rng.below(12) {
                    0..=5 => alive.command(&history.next()),
                    6 => {
                        let millis = [1, 3, 40, 300, 1100][rng.below(5)];
                        alive.pass(millis);
                    }
                    7 => {
                        let line = ["BGSAVE", "BGREWRITEAOF", "BGSAVE SCHEDULE", "SAVE"][rng.below(4)];
                        // The command may block, so it gets its own session.
                        let own = std::mem::replace(&mut alive.session, 0);
                        alive.session = alive.engine.open(true);
                        alive.command(&histories::words(line));
                        alive.session = own;
                    }
                    8 if rng.below(4) == 0 => drop(alive.engine.request_durable(Erase::Nothing)),
                    _ if slow && rng.below(2) == 0 => alive.hear(),
                    _ if slow => drop(alive.begin_write(&mut disk)?),
                    _ => drop(alive.write(&mut disk)?),
                }
            }
            Ok(())
        })()
        .is_err();
        tally.acknowledged += alive.acknowledged;
        if !crashed {
            disk.crash();
        }
        now = alive.now + 5;
        disk.faulty = false;
        let (read, report) = Life::open(&mut disk, &config, now, false)
            .unwrap_or_else(|text| panic!("seed {seed}, crash at {limit:?}, life {life}: {text}"));
        let seen = digest(&read.states[0], now);
        let found = alive.states.iter().rposition(|state| digest(state, now) == seen);
        let good = found.is_some_and(|at| {
            // A state can occur more than once, so its last occurrence counts.
            at >= alive.acknowledged
        });
        assert!(
            good,
            "seed {seed}, crash at {limit:?}, life {life}: read back state {found:?} of {}, acknowledged was {}; {report:?}",
            alive.states.len(),
            alive.acknowledged
        );
    }
    tally.operations = disk.operations;
    tally
}

#[test]
fn a_crash_at_any_store_operation_keeps_a_prefix_with_all_acknowledged_writes() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let (from, to) = match number("CACHELET_CRASH_SEED") {
        Some(seed) => (seed, seed + 1),
        None => (0, number("CACHELET_CRASH_SEEDS").unwrap_or(24)),
    };
    let (mut crashes, mut acknowledged) = (0, 0);
    for seed in from..to {
        let tally = run(seed, None);
        acknowledged += tally.acknowledged;
        let only = number("CACHELET_CRASH_AT").map(|at| at as usize);
        for limit in (0..tally.operations).filter(|at| only.is_none_or(|only| only == *at)) {
            run(seed, Some(limit));
            crashes += 1;
        }
    }
    println!("{crashes} crashes in {} histories", to - from);
    assert!(acknowledged > 0, "nothing was ever acknowledged");
}

/// Returns a disk with a snapshot and a log of several frames, and the states on the way there.
fn kept(store: Store) -> (Disk, Vec<State>) {
    let config = [("appendfsync", "always"), ("appendonly", "yes")];
    let mut disk = Disk::new(store, 5, None);
    let (mut life, _) = Life::open(&mut disk, &config, 1_700_000_000_000, false).unwrap();
    let mut states = life.states.clone();
    let lines = [
        "SET a 1",
        "RPUSH list x y 3",
        "HSET hash f v g w",
        "BGREWRITEAOF",
        "SADD set a b",
        "MULTI",
        "ZADD z 1 one",
        "XADD s 1-1 f v",
        "EXEC",
        "PEXPIREAT a 1800000000000",
    ];
    for line in lines {
        life.command(&histories::words(line));
        for _ in 0..6 {
            while life.write(&mut disk).ok() == Some(true) {}
            life.pass(1);
        }
        states.push(life.states.last().unwrap().clone());
    }
    (disk, states)
}

/// Opens a corrupt disk, and returns whether it was refused. Either the error names the object, or an earlier state is
/// loaded and the truncation is reported. Salvage mode must always open it, and report what was lost.
fn open_damaged(disk: &Disk, states: &[State], object: &str, what: &str) -> bool {
    let known = |state: &State| states.iter().any(|known| digest(known, 0) == digest(state, 0));
    let now = 1_700_000_001_000;
    let refused = match Life::open(&mut disk.copy(), &[], now, false) {
        Err(text) => {
            assert!(
                text.starts_with(object) || text.starts_with("chunk/") || text.starts_with("log/"),
                "{what}: {text}"
            );
            true
        }
        Ok((life, report)) => {
            assert!(known(&life.states[0]), "{what}: wrong data were read");
            let last = digest(&life.states[0], 0) == digest(states.last().unwrap(), 0);
            assert!(last || report.cut.is_some() || what.contains("a length"), "{what}: something went without a word");
            false
        }
    };
    let (_, report) = Life::open(&mut disk.copy(), &[], now, true).unwrap_or_else(|text| panic!("{what}: {text}"));
    assert!(!refused || !report.lost.is_empty(), "{what}: salvaged without a word");
    refused
}

#[test]
fn every_bit_flip_and_truncation_is_refused_or_recovers_an_earlier_state() {
    for store in [STORES[0], Store { object: 64, ..STORES[1] }] {
        let (disk, states) = kept(store);
        let (whole, report) = Life::open(&mut disk.copy(), &[], 1_700_000_001_000, false).unwrap();
        assert_eq!(digest(&whole.states[0], 0), digest(states.last().unwrap(), 0));
        assert!(report.keys > 0 && report.effects > 0, "{report:?}");
        let (mut refused, mut tried) = (0, 0);
        for name in disk.names() {
            let length = disk.get(&name).unwrap().len();
            for bit in 0..length * 8 {
                let mut damaged = disk.copy();
                damaged.damage(&name, |bytes| bytes[bit / 8] ^= 1 << (bit % 8));
                refused += open_damaged(&damaged, &states, &name, &format!("{name}, bit {bit}")) as usize;
                tried += 1;
            }
            for cut in 0..length {
                let mut damaged = disk.copy();
                damaged.damage(&name, |bytes| bytes.truncate(cut));
                open_damaged(&damaged, &states, &name, &format!("{name}, a length of {cut}"));
            }
        }
        assert!(refused > tried / 2, "{refused} of {tried} refused");
    }
}
