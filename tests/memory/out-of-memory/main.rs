//! Running out of memory: an engine on the WebAssembly build's allocator, limited to a few megabytes, runs commands
//! that need more than that. It must not crash, must keep serving reads and deletions, and must accept writes again
//! once memory is free.
//!
//! An unhandled allocation failure aborts the process, just as it would trap a WebAssembly instance. The output then
//! names the seed and the command. `CACHELET_EDGE=first-last` runs other seeds.

mod arena;
mod cache;
mod load;
mod migration;
mod walk;

use cachelet::bytes::Rng;
use cachelet::engine::{Engine, SessionId, Setup};
use cachelet::memory::leaving;
use cachelet::persist::{Mode, Replies, Store};
use cachelet::rdb::file::FileWriter;
use cachelet::resp::{Args, Span};
use std::collections::HashMap;

/// The request size in bytes for which the wasm boundary always has a buffer.
const REQUEST: usize = 64 << 10;
const NOW: i64 = 1_700_000_000_000_000;
const STORE: Store = Store {
    object: 1 << 20,
    operations: 100,
    bytes: 1 << 20,
    appends: true,
    logs: true,
    eventual: false,
    synchronous: true,
    holds_output: false,
    in_browser: false,
};

/// The counts of one run.
#[derive(Debug, Default)]
pub struct Counts {
    run: usize,
    refused: usize,
    failed: usize,
    /// Requests for which no request buffer could be allocated.
    outside: usize,
}

/// Drives an engine as the JavaScript host does.
pub struct Host {
    engine: Engine,
    rng: Rng,
    sessions: Vec<SessionId>,
    request: Vec<u8>,
    spans: Vec<Span>,
    out: Vec<u8>,
    now: i64,
    keeps: bool,
    counts: Counts,
}

impl Host {
    fn open(seed: u64, ceiling: usize, keeps: bool, config: &[(&str, &str)]) -> Host {
        arena::set_ceiling(ceiling);
        let mut engine = Engine::new(cachelet::catalog::table(), Setup { seed, now_us: NOW, databases: 16 });
        engine.memory.set_source(&mut engine.keyspace, &mut engine.persist, Some(arena::usage));
        engine.memory.set_heap(arena::ground());
        if keeps {
            engine.expect_store();
        }
        for (name, value) in config {
            engine.configure(name, &[value.as_bytes()]).unwrap();
        }
        if keeps {
            let mut recovery = engine.begin_recovery(STORE, Vec::new(), Mode::Refuse);
            recovery.feed_all(&mut engine, &mut |_, _| None).unwrap();
            engine.end_recovery(recovery, NOW);
        }
        // One in-process client, three socket clients, and one for the test's own checks.
        let sessions = [true, false, false, false, true].map(|internal| engine.open(internal)).to_vec();
        let rng = Rng::new(seed);
        let (request, spans) = (Vec::with_capacity(REQUEST), Vec::with_capacity(1024));
        Host { engine, rng, sessions, request, spans, out: Vec::new(), now: NOW, keeps, counts: Counts::default() }
    }

    /// Grows the request buffers, as the wasm boundary does. Returns false if there is no memory for them.
    fn has_room(&mut self, size: usize, count: usize) -> bool {
        let (request, spans, engine) = (&mut self.request, &mut self.spans, &mut self.engine);
        request.clear();
        spans.clear();
        if request.capacity() > 8 * REQUEST && size <= REQUEST {
            request.shrink_to(REQUEST);
        }
        let room = |more: usize| more * size_of::<Span>();
        let mut holds =
            || request.capacity() >= size || leaving(size, || request.try_reserve_exact(size).ok()).is_some();
        let there_is = (holds() || engine.make_piece(size) && holds())
            && (spans.capacity() >= count || leaving(room(count), || spans.try_reserve_exact(count).ok()).is_some());
        self.counts.outside += !there_is as usize;
        there_is
    }

    /// Runs one command as the in-process client does. Returns its reply, or `None` if the request itself does not fit.
    fn call(&mut self, at: usize, words: &[Vec<u8>]) -> Option<Vec<u8>> {
        let size: usize = words.iter().map(Vec::len).sum();
        if !self.has_room(size, words.len()) {
            return None;
        }
        let (request, spans) = (&mut self.request, &mut self.spans);
        for word in words {
            spans.push(Span { start: request.len() as u32, len: word.len() as u32 });
            request.extend_from_slice(word);
        }
        self.out.clear();
        self.engine.call(self.sessions[at], Args::new(&self.request, &self.spans), &mut self.out);
        if self.out.capacity() > 1 << 20 {
            let out = std::mem::take(&mut self.out);
            let reply = arena::without(|| out.to_vec());
            drop(out);
            self.after();
            return Some(self.count(reply));
        }
        let reply = arena::without(|| self.out.to_vec());
        self.after();
        Some(self.count(reply))
    }

    fn count(&mut self, reply: Vec<u8>) -> Vec<u8> {
        self.counts.run += 1;
        self.counts.refused += reply.starts_with(b"-OOM") as usize;
        self.counts.failed += (reply.starts_with(b"-") && !reply.starts_with(b"-OOM")) as usize;
        reply
    }

    /// Passes a request to the engine as a socket would.
    fn receive(&mut self, at: usize, words: &[Vec<u8>]) {
        let bytes = arena::without(|| {
            let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
            for word in words {
                bytes.extend_from_slice(format!("${}\r\n", word.len()).as_bytes());
                bytes.extend_from_slice(word);
                bytes.extend_from_slice(b"\r\n");
            }
            bytes
        });
        self.counts.run += 1;
        if !self.has_room(bytes.len(), 0) {
            return;
        }
        self.request.extend_from_slice(&bytes);
        arena::without(|| drop(bytes));
        self.engine.receive(self.sessions[at], &self.request);
        self.after();
    }

    /// The host's work between calls: takes pending output and store writes, and replaces closed sessions.
    fn after(&mut self) {
        arena::settle();
        while let Some(id) = self.engine.next_listed() {
            let unsent = self.engine.sessions.output(id).len();
            self.engine.sent(id, unsent);
            if self.engine.sessions.is_to_close(id) {
                self.engine.close(id);
                let fresh = self.engine.open(id == self.sessions[0] || id == self.sessions[4]);
                self.sessions.iter_mut().filter(|session| **session == id).for_each(|session| *session = fresh);
            }
        }
        if self.keeps && (self.engine.persist.replies() == Replies::Held || self.rng.below(20) == 0) {
            while self.engine.next_write(0).is_some() {
                self.engine.wrote(Ok(()));
            }
        }
        arena::settle();
    }

    /// Exports an RDB file piece by piece, until it is complete or memory runs out.
    fn export(&mut self) {
        let mut writer = FileWriter::default();
        while writer.next(&self.engine.keyspace, REQUEST).is_some_and(|piece| !piece.is_empty()) {}
    }

    fn pass(&mut self, micros: i64) {
        self.now += micros;
        self.engine.set_clock(self.now);
        self.engine.tick();
        self.after();
    }
}

fn words(line: &str) -> Vec<Vec<u8>> {
    line.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

/// Runs one seed.
fn live(seed: u64, commands: usize) -> Counts {
    let mut rng = Rng::new(seed * 7919);
    let keeps = rng.below(3) == 0;
    let ceiling = (3 + rng.below(12)) << 20;
    let mut config = vec![];
    if rng.below(3) == 0 {
        config.push(("notify-keyspace-events", "KEA"));
    }
    match rng.below(4) {
        0 => config.push(("maxmemory-policy", "allkeys-lru")),
        1 => config.extend([("list-max-listpack-size", "2"), ("hash-max-listpack-entries", "100000")]),
        _ => {}
    }
    if keeps {
        config.push(("appendfsync", ["always", "everysec", "no"][rng.below(3)]));
    }
    let evicts = config.contains(&("maxmemory-policy", "allkeys-lru"));
    config.push(("enable-debug-command", "yes"));
    let mut host = arena::within(|| Host::open(seed, ceiling, keeps, &config));
    // The acknowledged values of a few keys that no other command touches.
    let mut known: HashMap<usize, Vec<u8>> = HashMap::new();
    let run = |host: &mut Host, line: &[Vec<u8>]| {
        load::say(seed, line);
        arena::within(|| host.call(4, line))
    };
    run(&mut host, &words("CONFIG SET maxmemory-samples 5"));
    arena::within(|| host.receive(1, &words("SUBSCRIBE c0 c1")));
    if rng.below(3) == 0 {
        arena::within(|| host.receive(2, &words("MONITOR")));
    }
    if rng.below(3) == 0 {
        arena::within(|| host.receive(3, &words("CLIENT TRACKING ON BCAST")));
    }
    for number in 0..commands {
        if rng.below(10) == 0 && !evicts {
            let (key, value) = (rng.below(30), load::value(&mut rng));
            let name = format!("known:{key}").into_bytes();
            let append = rng.below(2) == 0;
            let line = vec![if append { b"APPEND".to_vec() } else { b"SET".to_vec() }, name.clone(), value.clone()];
            match run(&mut host, &line) {
                Some(reply) if !reply.starts_with(b"-") => match append {
                    true => known.entry(key).or_default().extend(value),
                    false => drop(known.insert(key, value)),
                },
                _ if known.values().map(Vec::len).sum::<usize>() > ceiling / 4 => {
                    let gone = run(&mut host, &[b"DEL".to_vec(), name]);
                    gone.filter(|reply| !reply.starts_with(b"-")).map(|_| known.remove(&key));
                }
                _ => {}
            }
            continue;
        }
        if rng.below(40) == 0 {
            // Restores a dump under several other keys.
            let reply = run(&mut host, &load::dump(&mut rng)).unwrap_or_default();
            if let Some(from) = reply.starts_with(b"$").then(|| reply.iter().position(|&byte| byte == b'\n')).flatten()
            {
                for _ in 0..3 {
                    let payload = reply[from + 1..reply.len() - 2].to_vec();
                    let key = format!("s{}", rng.below(300)).into_bytes();
                    run(&mut host, &[b"RESTORE".to_vec(), key, b"0".to_vec(), payload, b"REPLACE".to_vec()]);
                }
            }
        }
        let line = load::command(&mut rng);
        load::say(seed, &line);
        match rng.below(10) {
            0..5 => drop(arena::within(|| host.call(0, &line))),
            5..9 => arena::within(|| host.receive([1, 2, 3][rng.below(3)], &line)),
            _ => {
                arena::within(|| host.receive(0, &words("MULTI")));
                for _ in 0..rng.below(6) {
                    let line = load::command(&mut rng);
                    load::say(seed, &line);
                    arena::within(|| host.receive(0, &line));
                }
                load::say(seed, &words("EXEC"));
                arena::within(|| host.receive(0, &words("EXEC")));
            }
        }
        if number % 50 == 0 {
            // A subscribed session cannot run other commands, so sessions are reset regularly.
            let at = [0, 2, 3][rng.below(3)];
            arena::within(|| host.receive(at, &words(["RESET", "UNSUBSCRIBE", "HELLO 3"][rng.below(3)])));
            load::say(seed, &words("(tick)"));
            arena::within(|| host.pass(20_000));
        }
        if number % 1000 == 999 {
            // However full the heap is, an export runs as far as memory allows, and reads and deletions work.
            let reply = run(&mut host, &words("DEBUG RELOAD")).expect("room for a short request");
            assert!(reply == b"+OK\r\n" || reply.starts_with(b"-OOM"), "{}", String::from_utf8_lossy(&reply));
            arena::within(|| host.export());
            for key in known.keys().copied().collect::<Vec<_>>() {
                check(&mut host, seed, key, &known);
            }
            for _ in 0..100 {
                run(&mut host, &load::removal(&mut rng));
            }
        }
    }
    for key in known.keys().copied().collect::<Vec<_>>() {
        check(&mut host, seed, key, &known);
    }
    let ping = run(&mut host, &words("DBSIZE")).expect("room for a short request");
    assert!(ping.starts_with(b":"), "seed {seed}: {:?}", String::from_utf8_lossy(&ping));
    let gone = run(&mut host, &words("FLUSHALL")).expect("room for a short request");
    assert_eq!(gone, b"+OK\r\n", "seed {seed}");
    arena::within(|| (0..100).for_each(|_| host.pass(1000)));
    run(&mut host, &words("RESET"));
    for number in 0..100 {
        let line = [b"SET".to_vec(), format!("again:{number}").into_bytes(), vec![b'v'; 5000]];
        let set = run(&mut host, &line).expect("room again");
        assert_eq!(set, b"+OK\r\n", "seed {seed}: {:?}", arena::usage());
    }
    arena::within(|| {
        let Host { counts, engine, .. } = host;
        drop(engine);
        counts
    })
}

fn check(host: &mut Host, seed: u64, key: usize, known: &HashMap<usize, Vec<u8>>) {
    let line = words(&format!("STRLEN known:{key}"));
    load::say(seed, &line);
    let reply = arena::within(|| host.call(4, &line));
    if let Some(reply) = reply {
        assert_eq!(reply, format!(":{}\r\n", known[&key].len()).into_bytes(), "seed {seed}: known:{key}");
    }
    let line = words(&format!("GET known:{key}"));
    load::say(seed, &line);
    // The reply may not fit in the free memory, and is then an error.
    if let Some(reply) = arena::within(|| host.call(4, &line)).filter(|reply| reply.starts_with(b"$")) {
        let from = reply.iter().position(|&byte| byte == b'\n').unwrap() + 1;
        assert!(reply[from..reply.len() - 2] == known[&key][..], "seed {seed}: known:{key}");
    }
}

#[test]
fn running_out_of_memory_causes_no_crash_and_loses_no_acknowledged_write() {
    let _alone = arena::alone();
    load::watch();
    // The CRC table is allocated on first use and never freed, so create it outside the arena.
    cachelet::rdb::crc64(0, b"");
    let seeds = std::env::var("CACHELET_EDGE").unwrap_or_else(|_| "1-8".into());
    let (first, last) = seeds.split_once('-').expect("first-last");
    let mut total = Counts::default();
    for seed in first.parse().unwrap()..=last.parse::<u64>().unwrap() {
        // A separate thread, so that the engine's thread-local buffers are freed at the end.
        let counts = std::thread::spawn(move || live(seed, 3000)).join().unwrap_or_else(|_| panic!("seed {seed}"));
        assert_eq!(arena::reset(), 0, "seed {seed}: bytes that nobody freed");
        println!("{seed}: {counts:?}");
        total.run += counts.run;
        total.refused += counts.refused;
    }
    assert!(total.refused * 50 > total.run, "{total:?}: memory did end");
}
