//! An engine that loads on demand must behave like one that holds everything, across checkpoints, failures and crashes.

use super::disk::{Crash, Disk};
use super::histories::{History, call, digest, state, words};
use super::{Life, STORES};
use cachelet::bytes::Rng;
use cachelet::engine::{Engine, Setup};
use cachelet::persist::{Mode, Reader, Store, WriteError};
use std::cell::RefCell;
use std::rc::Rc;

/// Small objects make small chunks, and patches in several parts.
const STORE: Store = Store { object: 700, ..STORES[0] };

/// Keys that make most chunks too large to be rewritten at every checkpoint.
const FILLER_KEYS: usize = 250;

type SharedDisk = Rc<RefCell<Disk>>;

struct DiskReader(SharedDisk);

impl Reader for DiskReader {
    fn read(&self, name: &str, offset: u64, buffer: &mut [u8]) -> Result<Option<usize>, String> {
        Ok(self.0.borrow().get(name).map(|object| {
            let rest = object.get(offset as usize..).unwrap_or_default();
            let length = rest.len().min(buffer.len());
            buffer[..length].copy_from_slice(&rest[..length]);
            length
        }))
    }
}

fn new_engine(now: i64) -> Engine {
    Engine::new(cachelet::catalog::table(), Setup { seed: 7, now_us: now * 1000, databases: 2 })
}

fn open(disk: &SharedDisk, config: &[(&str, &str)], now: i64, is_on_demand: bool) -> Engine {
    let mut engine = new_engine(now);
    engine.expect_store();
    config.iter().for_each(|(name, value)| engine.configure(name, &[value.as_bytes()]).unwrap());
    if is_on_demand {
        engine.persist.load_on_demand(&engine.memory, Box::new(DiskReader(disk.clone())));
    }
    let mut recovery = engine.begin_recovery(STORE, disk.borrow().names(), Mode::Refuse);
    recovery.feed_all(&mut engine, &mut |_, name| disk.borrow().get(name)).unwrap();
    engine.end_recovery(recovery, now * 1000);
    engine
}

fn write(engine: &mut Engine, disk: &SharedDisk) -> Result<bool, Crash> {
    let Some(write) = engine.next_write(0) else { return Ok(false) };
    let result = disk.borrow_mut().write(&write)?;
    engine.wrote(result.map_err(WriteError::Other));
    Ok(true)
}

/// A command for the filler keys. Most of them can be filed under one segment.
fn filler_command(rng: &mut Rng) -> Vec<Vec<u8>> {
    const TEMPLATES: &[&str] = &[
        "APPEND k x",
        "APPEND k y",
        "GET k",
        "STRLEN k",
        "SET k short PX 2000",
        "PEXPIRE k 900000",
        "MSET k a k b k c",
        "MGET k k k",
        "DEL k k",
        "EVAL return(redis.call('append',ARGV[1],'!')) 0 k",
    ];
    let template = TEMPLATES[rng.below(TEMPLATES.len())];
    let word = |word: &str| if word == "k" { format!("filler{}", rng.below(FILLER_KEYS)) } else { word.into() };
    template.split(' ').map(word).map(String::into_bytes).collect()
}

/// The keys and the keys with a TTL in each database.
fn counts(engine: &Engine) -> Vec<(usize, usize)> {
    (0..2).map(|db| engine.keyspace.database(db)).map(|database| (database.len(), database.volatile())).collect()
}

#[derive(Default)]
struct Coverage {
    partial_opens: usize,
    opens_with_patches: usize,
}

fn run(seed: u64, coverage: &mut Coverage) {
    let (mut rng, mut history) = (Rng::new(seed), History::new(seed));
    let policy = ["noeviction", "allkeys-lru", "allkeys-lfu"][rng.below(3)];
    let config = [
        ("appendonly", "yes"),
        ("appendfsync", ["always", "everysec"][rng.below(2)]),
        ("maxmemory-policy", policy),
        ("auto-aof-rewrite-min-size", ["300", "2000"][rng.below(2)]),
    ];
    let disk = Rc::new(RefCell::new(Disk::new(STORE, seed, None)));
    let mut now = 1_700_000_000_000;
    for life in 0..12 {
        let context = format!("seed {seed}, life {life}");
        // The model loads the same store completely. It never writes to it.
        let mut model = open(&disk, &[], now, false);
        let mut probe = open(&disk, &config, now, true);
        let promised = (counts(&probe), probe.keyspace.unloaded_totals());
        let earliest = probe.keyspace.next_expiry().into_iter().chain(promised.1.next_expiry).min();
        coverage.partial_opens += (promised.1.keys > 0) as usize;
        coverage.opens_with_patches += disk.borrow().names().iter().any(|name| name.contains(".patch")) as usize;
        probe.load_all_chunks().unwrap();
        assert_eq!(digest(&state(&probe), now), digest(&state(&model), now), "{context}");
        assert_eq!(promised.0, counts(&probe), "{context}");
        let first_expiry = state(&probe).iter().map(|&(_, at)| at).min().unwrap_or(i64::MAX);
        assert!(earliest.unwrap_or(i64::MAX) <= first_expiry, "{context}");

        // Now and then the store is opened without loading on demand, which continues its log without notes.
        let mut engine = open(&disk, &config, now, rng.below(8) > 0);
        let (session, model_session) = (engine.open(true), model.open(true));
        let (mut states, mut acknowledged) = (vec![state(&model)], 0);
        let is_faulty = life > 0 && rng.below(4) == 0;
        let fillers = if life == 0 { FILLER_KEYS } else { 0 };
        let mut is_queuing = false;
        for step in 0..fillers + 40 + rng.below(200) {
            disk.borrow_mut().faulty = is_faulty && !is_queuing;
            let line = match rng.below(40) {
                _ if step < fillers => words(&format!("SET filler{step} {}", "v".repeat(60))),
                _ if is_queuing => history.next(),
                0..=7 => history.next(),
                8..=19 => filler_command(&mut rng),
                20 if rng.below(8) == 0 => words(["BGSAVE", "BGREWRITEAOF", "KEYS none"][rng.below(3)]),
                20..=26 => {
                    now += [1, 3, 40, 300, 1100][rng.below(5)];
                    for each in [&mut engine, &mut model] {
                        each.set_clock(now * 1000);
                        each.tick();
                    }
                    continue;
                }
                _ => {
                    write(&mut engine, &disk).ok().expect("no crash is scheduled");
                    acknowledged = if engine.persist.is_durable() { states.len() - 1 } else { acknowledged };
                    continue;
                }
            };
            let name = String::from_utf8_lossy(&line[0]).into_owned();
            // The choice of SPOP is random, and a transaction that is refused halfway has no equivalent in the model.
            if name == "SPOP" || is_faulty && name == "MULTI" {
                continue;
            }
            let reply = call(&mut engine, session, &line);
            is_queuing = name == "MULTI" || is_queuing && name != "EXEC";
            if !reply.starts_with(b"-MISCONF") && !name.starts_with("BG") && name != "CONFIG" {
                let expected = call(&mut model, model_session, &line);
                let is_unordered = ["SMEMBERS", "HGETALL", "EXEC", "DEBUG", "SELECT"].contains(&name.as_str());
                assert!(is_unordered || reply == expected, "{context}: {name} returned {}", reply.escape_ascii());
                states.push(state(&model));
            }
        }
        disk.borrow_mut().faulty = false;
        disk.borrow_mut().crash();
        now += 5;
        let stored = Life::open(&mut disk.borrow_mut(), &[], now, false).expect(&context).0.states.remove(0);
        let found = states.iter().rposition(|state| digest(state, now) == digest(&stored, now));
        assert!(
            found >= Some(acknowledged),
            "{context}: found {found:?} of {}, acknowledged {acknowledged}",
            states.len()
        );
    }
}

#[test]
fn loading_on_demand_gives_the_same_replies_and_stores_the_same_data() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let all = 0..number("CACHELET_CRASH_SEEDS").unwrap_or(12);
    let mut coverage = Coverage::default();
    number("CACHELET_CRASH_SEED").map_or(all, |seed| seed..seed + 1).for_each(|seed| run(seed, &mut coverage));
    println!("{} partial opens, {} with patches", coverage.partial_opens, coverage.opens_with_patches);
    assert!(coverage.partial_opens > 0 && coverage.opens_with_patches > 0);
}
