//! `maxmemory` and its eviction policies, with an allocator that counts real memory use.

mod heap;

use cachelet::bytes::Rng;
use cachelet::engine::{Engine, SessionId, Setup};

const START_US: i64 = 1_700_000_000_000_000;

const POLICIES: [&str; 10] = [
    "noeviction",
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl",
    "allkeys-lrm",
    "volatile-lrm",
];

const OOM: &str = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";

struct Bench {
    engine: Engine,
    id: SessionId,
    now_us: i64,
}

impl Bench {
    fn new(seed: u64) -> Self {
        let mut engine = Engine::new(cachelet::catalog::table(), Setup { seed, now_us: START_US, ..Setup::default() });
        engine.memory.set_source(&mut engine.keyspace, &mut engine.persist, Some(heap::usage));
        let id = engine.open(false);
        Bench { engine, id, now_us: START_US }
    }

    /// Creates an engine whose `maxmemory` is `more` bytes above its current use.
    fn limited(seed: u64, policy: &str, more: usize) -> Self {
        let mut bench = Self::new(seed);
        bench.set("maxmemory-policy", policy);
        // Allocates the first database's tables before the limit is set.
        bench.ask("SET first 1");
        bench.ask("DEL first");
        bench.limit(heap::usage().used + more);
        bench
    }

    fn set(&mut self, name: &str, value: &str) {
        self.engine.configure(name, &[value.as_bytes()]).expect(name);
    }

    fn limit(&mut self, bytes: usize) {
        self.set("maxmemory", &bytes.to_string());
    }

    fn pass(&mut self, ms: i64) {
        self.now_us += ms * 1000;
        self.engine.set_clock(self.now_us);
    }

    fn ask(&mut self, line: &str) -> String {
        self.ask_as(self.id, line)
    }

    fn ask_as(&mut self, id: SessionId, line: &str) -> String {
        let words = line.split_whitespace();
        let mut request = format!("*{}\r\n", words.clone().count());
        for word in words {
            request += &format!("${}\r\n{word}\r\n", word.len());
        }
        self.engine.receive(id, request.as_bytes());
        self.read(id)
    }

    fn read(&mut self, id: SessionId) -> String {
        let text = String::from_utf8_lossy(self.engine.sessions.output(id)).into_owned();
        self.engine.sent(id, text.len());
        text
    }

    fn figure(&mut self, name: &str) -> i64 {
        let text = self.ask("INFO everything");
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        line.and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("{name} in {text}"))
    }

    fn evicted(&self) -> u64 {
        self.engine.keyspace.stats.evicted
    }
}

/// The most bytes that one command of [`random_command`] allocates, including its request and reply.
const GROWTH: usize = 50_000;

fn random_command(rng: &mut Rng) -> String {
    let key = rng.below(3000);
    let most = [10, 200, 6000][rng.below(3)];
    let text = "x".repeat(1 + rng.below(most));
    match rng.below(16) {
        0..=4 => format!("SET s{key} {text}"),
        5 => format!("SET v{key} {text} EX {}", 1 + rng.below(1000)),
        6 => format!("APPEND s{key} {text}"),
        7 => format!("RPUSH l{} {text} {key} {text}", key % 40),
        8 => format!("HSET h{} f{key} {text} g{key} 1", key % 40),
        9 => format!("SADD m{} {key} {text}", key % 40),
        10 => format!("ZADD z{} {key} {text} 1 {key}", key % 40),
        11 => format!("XADD x{} * a {text}", key % 40),
        12 => format!("GET s{key}"),
        13 => format!("DEL s{key} v{key}"),
        14 => format!("EXPIRE {}{} {}", ["s", "l", "h", "z"][key % 4], key % 40, 1 + rng.below(1000)),
        _ => format!("SETRANGE s{key} {} {text}", rng.below(6000)),
    }
}

#[test]
fn memory_exceeds_its_limit_by_at_most_one_command_under_any_policy() {
    for (seed, policy) in POLICIES.into_iter().enumerate() {
        for tenacity in ["100", "0"] {
            let mut rng = Rng::new(seed as u64);
            let mut bench = Bench::limited(seed as u64, policy, 0);
            bench.set("maxmemory-eviction-tenacity", tenacity);
            let limit = heap::usage().used + (1 << 19);
            bench.limit(limit);
            // With a low tenacity, memory may exceed the limit by a sixteenth.
            let slack = if tenacity == "100" { 0 } else { limit / 16 };
            let mut refused = 0;
            for _ in 0..3000 {
                bench.pass(rng.below(20) as i64);
                let reply = bench.ask(&random_command(&mut rng));
                refused += reply.starts_with("-OOM") as u32;
                drop(reply);
                let used = heap::usage().used;
                assert!(used < limit + slack + GROWTH, "{policy}, tenacity {tenacity}: {used} of {limit}");
                if rng.below(50) == 0 {
                    bench.engine.tick();
                }
            }
            assert_eq!(bench.evicted() > 0, policy != "noeviction", "{policy}");
            assert!(refused > 0 || policy.starts_with("allkeys"), "{policy} refuses where nothing may go");
            assert!(refused == 0 || !policy.starts_with("allkeys"), "{policy} refused {refused}");
        }
    }
}

#[test]
fn volatile_policies_never_evict_keys_without_a_ttl() {
    for policy in POLICIES.iter().filter(|policy| policy.starts_with("volatile")) {
        let mut bench = Bench::limited(3, policy, 400_000);
        for i in 0..500 {
            assert_eq!(bench.ask(&format!("SET keep:{i} {i}{}", "k".repeat(100))), "+OK\r\n");
        }
        for i in 0..5000 {
            assert_eq!(bench.ask(&format!("SET go:{i} {} EX 1000", "g".repeat(200))), "+OK\r\n", "{policy}");
        }
        assert!(bench.evicted() > 3000, "{policy}");
        // A key whose TTL was removed is not evicted either.
        bench.ask("SET kept 1 EX 100");
        bench.ask("PERSIST kept");
        for i in 0..5000 {
            bench.ask(&format!("SET go:{i} {} EX 1000", "g".repeat(200)));
        }
        for i in 0..500 {
            assert_eq!(bench.ask(&format!("EXISTS keep:{i}")), ":1\r\n", "{policy}");
        }
        assert_eq!(bench.ask("EXISTS kept"), ":1\r\n", "{policy}");
        // Once only keys without a TTL remain, writes are refused.
        while bench.ask(&format!("SET keep:{} {}", bench.now_us, "k".repeat(500))) == "+OK\r\n" {
            bench.now_us += 1;
        }
        bench.limit(heap::usage().used - 10_000);
        assert_eq!(bench.ask("APPEND kept 1"), OOM);
    }
}

#[test]
fn noeviction_refuses_only_commands_that_can_grow_the_data() {
    let mut bench = Bench::limited(4, "noeviction", 50_000);
    let mut count = 0;
    while bench.ask(&format!("SET k{count} {}", "x".repeat(400))) == "+OK\r\n" {
        count += 1;
    }
    assert!((50..150).contains(&count), "{count}");
    // Well below the current use, because the test's own allocations are counted too.
    bench.limit(heap::usage().used - 2000);
    for (line, reply) in [
        ("SET k0 1", OOM),
        ("INCR n", OOM),
        ("LPUSH l 1", OOM),
        ("GET nothing", "$-1\r\n"),
        ("EXPIRE k1 100", ":1\r\n"),
        ("GETDEL nothing", "$-1\r\n"),
        ("SREM s 1", ":0\r\n"),
        // As in Redis, reads are queued, and commands that can grow the data are refused.
        ("MULTI", "+OK\r\n"),
        ("GET k0", "+QUEUED\r\n"),
        ("SET k0 1", OOM),
        ("EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n"),
        ("MULTI", "+OK\r\n"),
        ("DISCARD", "+OK\r\n"),
        ("DEL k0 k1 k2 k3 k4 k5 k6 k7", ":8\r\n"),
        ("SET k0 1", "+OK\r\n"),
    ] {
        assert_eq!(bench.ask(line), reply, "{line}");
    }
    assert_eq!(bench.evicted(), 0);
    // Errors about arity, unknown commands and permissions take precedence over OOM.
    bench.limit(1);
    assert!(bench.ask("SET k0").starts_with("-ERR wrong number"));
    assert!(bench.ask("NOPE 1").starts_with("-ERR unknown command"));
    assert_eq!(bench.ask("SET k0 1 NOPE"), OOM, "options are read later");
    assert_eq!(bench.figure("evicted_keys"), 0);
    bench.pass(2500);
    assert_eq!(bench.figure("current_eviction_exceeded_time"), 2500);
    bench.limit(0);
    bench.pass(1000);
    assert_eq!(bench.ask("SET k0 1"), "+OK\r\n");
    assert_eq!(bench.figure("current_eviction_exceeded_time"), 0);
    assert_eq!(bench.figure("total_eviction_exceeded_time"), 2500);
}

#[test]
fn exec_is_refused_over_the_limit_unless_the_transaction_only_reads() {
    let mut bench = Bench::limited(5, "noeviction", 50_000);
    bench.ask("SET k 1");
    for line in ["MULTI", "GET k", "SET k 2"] {
        bench.ask(line);
    }
    let used = heap::usage().used;
    bench.limit(used / 2);
    let aborted =
        "-EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.\r\n";
    assert_eq!(bench.ask("EXEC"), aborted);
    assert_eq!(bench.ask("EXEC"), "-ERR EXEC without MULTI\r\n");
    bench.limit(0);
    for line in ["MULTI", "GET k"] {
        bench.ask(line);
    }
    bench.limit(used / 2);
    assert_eq!(bench.ask("EXEC"), "*1\r\n$1\r\n1\r\n", "it only reads");
}

#[test]
fn an_eviction_reaches_effects_notifications_tracking_and_watchers() {
    let mut bench = Bench::limited(6, "allkeys-lru", 60_000);
    bench.set("notify-keyspace-events", "Ee");
    bench.engine.record_effects(true);
    let listener = bench.engine.open(false);
    bench.ask_as(listener, "SUBSCRIBE __keyevent@0__:evicted");
    let tracker = bench.engine.open(false);
    bench.ask_as(tracker, "HELLO 3");
    bench.ask_as(tracker, "CLIENT TRACKING ON BCAST PREFIX old");
    let watcher = bench.engine.open(false);
    bench.ask("SET old 1");
    bench.read(tracker);
    bench.ask_as(watcher, "WATCH old");
    bench.pass(10_000);
    // Drains effects and output after each call, as a host does, and keeps only counts.
    let (mut deleted, mut heard, mut told, mut order) = (0, 0, 0, Vec::new());
    for i in 0..400 {
        assert_eq!(bench.ask(&format!("SET k{i} {}", "x".repeat(200))), "+OK\r\n");
        bench.pass(1000);
        for effect in bench.engine.effects.take().into_iter().flat_map(|unit| unit.effects) {
            deleted += (*effect.argv[0] == *b"DEL") as u64;
            if *effect.argv[1] == *b"old" {
                order.push(effect.argv[0].clone());
            }
        }
        heard += bench.read(listener).matches("__keyevent@0__:evicted").count() as u64;
        told += bench.read(tracker).matches("invalidate\r\n*1\r\n$3\r\nold\r\n").count();
    }
    assert_eq!(bench.ask("EXISTS old"), ":0\r\n");
    let evicted = bench.evicted();
    assert!(evicted > 100);
    assert_eq!((deleted, heard, told), (evicted, evicted, 1));
    assert_eq!(order, [Box::from(&b"SET"[..]), Box::from(&b"DEL"[..])]);
    for line in ["MULTI", "PING"] {
        bench.ask_as(watcher, line);
    }
    assert_eq!(bench.ask_as(watcher, "EXEC"), "*-1\r\n", "the watched key was evicted");
    assert_eq!(bench.figure("evicted_keys"), bench.evicted() as i64);
    bench.ask("CONFIG RESETSTAT");
    assert_eq!(bench.figure("evicted_keys"), 0);
}

#[test]
fn notifications_of_evictions_cause_no_further_evictions() {
    let mut bench = Bench::limited(6, "allkeys-lru", 200_000);
    bench.set("notify-keyspace-events", "Ee");
    bench.engine.record_effects(true);
    let listener = bench.engine.open(false);
    bench.ask_as(listener, "SUBSCRIBE __keyevent@0__:evicted");
    for i in 0..10_000 {
        let before = bench.evicted();
        assert_eq!(bench.ask(&format!("SET k{i} 1")), "+OK\r\n");
        assert!(bench.evicted() - before < 500, "write {i} evicted {} keys", bench.evicted() - before);
        bench.engine.effects.take();
        bench.read(listener);
    }
    assert!(bench.evicted() > 1000 && bench.figure("used_memory") < bench.figure("maxmemory") * 11 / 10);
}

/// Counts the existing keys from `prefix:0` up to `prefix:count`, exclusive.
fn present(bench: &mut Bench, prefix: &str, count: usize) -> usize {
    let id = bench.id;
    (0..count).filter(|i| bench.ask_as(id, &format!("EXISTS {prefix}:{i}")) == ":1\r\n").count()
}

#[test]
fn lru_and_lfu_keep_hot_keys_and_volatile_ttl_evicts_the_soonest_to_expire() {
    for policy in ["allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-lfu"] {
        let mut bench = Bench::limited(7, policy, 300_000);
        let options = if policy.starts_with("volatile") { " EX 100000" } else { "" };
        for round in 0..20 {
            for i in 0..200 {
                bench.ask(&format!("SET hot:{i} {}{options}", "h".repeat(100)));
            }
            for i in 0..300 {
                bench.ask(&format!("SET cold:{} {}{options}", round * 300 + i, "c".repeat(100)));
            }
            bench.pass(5000);
        }
        let hot = present(&mut bench, "hot", 200);
        let cold = present(&mut bench, "cold", 6000);
        assert!(hot > 190, "{policy}: {hot} of 200 hot keys, {cold} of 6000 cold ones");
        assert!((500..2500).contains(&cold), "{policy}: {cold}");
    }
    let mut bench = Bench::limited(8, "volatile-ttl", 240_000);
    for i in 0..3000 {
        let (name, seconds) = if i % 4 == 0 { ("late", 90_000 + i) } else { ("soon", 100 + i) };
        bench.ask(&format!("SET {name}:{i} {} EX {seconds}", "x".repeat(100)));
    }
    let (late, soon) = (present(&mut bench, "late", 3000), present(&mut bench, "soon", 3000));
    assert!(late > 700 && soon < 800, "{late} of 750 that expire late, {soon} of 2250 that expire soon");
}

#[test]
fn a_lower_limit_is_reached_in_slices_by_commands_and_ticks() {
    let mut bench = Bench::limited(9, "allkeys-random", 8 << 20);
    for i in 0..20_000 {
        bench.ask(&format!("SET k{i} {}", "x".repeat(100)));
    }
    let keys = |bench: &mut Bench| bench.engine.keyspace.database(0).len();
    assert_eq!(keys(&mut bench), 20_000);
    let half = heap::usage().used - (2 << 20);
    assert_eq!(bench.ask(&format!("CONFIG SET maxmemory {half}")), "+OK\r\n");
    let mut before = keys(&mut bench);
    assert_eq!(before, 20_000, "what sets the limit does not wait for it");
    for line in ["SET k0 2", "GET k1", "PING"] {
        bench.ask(line);
        let now = keys(&mut bench);
        assert!((300..=501).contains(&(before - now)), "{line} evicts {}", before - now);
        before = now;
    }
    let mut ticks = 0;
    while let Some(at) = bench.engine.next_tick().filter(|&at| at * 1000 <= bench.now_us + 2000) {
        bench.now_us = at * 1000;
        bench.engine.set_clock(bench.now_us);
        bench.engine.tick();
        ticks += 1;
    }
    assert!(heap::usage().used <= half, "{ticks} ticks");
    assert!((5..100).contains(&ticks), "{ticks} ticks");
}

#[test]
fn unlinked_values_are_freed_before_keys_are_evicted() {
    let mut bench = Bench::limited(10, "allkeys-lru", 3 << 20);
    let members: String = (0..20_000).map(|i| format!(" member:{i}")).collect();
    assert_eq!(bench.ask(&format!("SADD big{members}")), ":20000\r\n");
    bench.pass(10_000);
    for i in 0..500 {
        assert_eq!(bench.ask(&format!("SET k{i} {}", "x".repeat(100))), "+OK\r\n");
    }
    bench.ask("UNLINK big");
    bench.limit(heap::usage().used - 100_000);
    bench.ask("PING");
    assert_eq!(bench.evicted(), 0);
    assert_eq!(bench.engine.keyspace.database(0).len(), 500);
}

#[test]
fn client_pause_suspends_eviction() {
    let mut bench = Bench::limited(11, "allkeys-lru", 100_000);
    for i in 0..100 {
        bench.ask(&format!("SET k{i} {}", "x".repeat(500)));
    }
    bench.ask("CLIENT PAUSE 1000 WRITE");
    bench.limit(heap::usage().used - 20_000);
    bench.ask("PING");
    assert_eq!(bench.evicted(), 0);
    bench.pass(1001);
    bench.ask("PING");
    assert!(bench.evicted() > 0);
}

#[test]
fn the_policy_selects_idle_time_or_frequency_tracking() {
    let mut bench = Bench::new(12);
    bench.ask("SET a 1");
    bench.pass(3000);
    assert_eq!(bench.ask("OBJECT IDLETIME a"), ":3\r\n");
    assert!(bench.ask("OBJECT FREQ a").starts_with("-ERR An LFU maxmemory policy is not selected, access frequency"));
    assert_eq!(bench.ask("OBJECT FREQ none"), "$-1\r\n");
    bench.set("maxmemory-policy", "volatile-lfu");
    bench.ask("SET b 1");
    assert_eq!(bench.ask("OBJECT FREQ b"), ":5\r\n");
    assert!(bench.ask("OBJECT IDLETIME b").starts_with("-ERR An LFU maxmemory policy is selected, idle time not"));
    assert_eq!(bench.ask("OBJECT IDLETIME none"), "$-1\r\n");
    bench.ask("GET b");
    assert_eq!(bench.ask("OBJECT FREQ b"), ":6\r\n", "up to the first count every use counts");
    // A factor of 0 counts every access. A decay time of 2 subtracts one every two minutes.
    bench.set("lfu-log-factor", "0");
    bench.set("lfu-decay-time", "2");
    for _ in 0..300 {
        bench.ask("GET b");
    }
    assert_eq!(bench.ask("OBJECT FREQ b"), ":255\r\n");
    bench.pass(10 * 60_000);
    assert_eq!(bench.ask("OBJECT FREQ b"), ":250\r\n");
    bench.ask("SET b 2");
    assert_eq!(bench.ask("OBJECT FREQ b"), ":251\r\n", "what a key is given does not make it new");
    bench.ask("RENAME b c");
    assert_eq!(bench.ask("OBJECT FREQ c"), ":5\r\n", "a new name does, as in Redis 7.4");
    bench.set("lfu-decay-time", "0");
    bench.pass(100 * 60_000);
    assert_eq!(bench.ask("OBJECT FREQ c"), ":5\r\n");
    bench.ask("DEL c");
    bench.ask("SET c 1");
    assert_eq!(bench.ask("OBJECT FREQ c"), ":5\r\n");
}

#[test]
fn maxmemory_clients_closes_the_largest_clients() {
    let mut bench = Bench::new(13);
    bench.set("maxmemory-clients", "1mb");
    let ids: Vec<SessionId> = (0..8).map(|_| bench.engine.open(false)).collect();
    bench.ask_as(ids[0], "CLIENT NO-EVICT ON");
    for (i, &id) in ids.iter().enumerate() {
        // Incomplete requests. The first is the longest, but its client has NO-EVICT.
        bench
            .engine
            .receive(id, format!("*2\r\n$3\r\nGET\r\n$900000\r\n{}", "x".repeat(400_000 - i * 40_000)).as_bytes());
    }
    let closed: Vec<usize> = (0..8).filter(|&i| bench.engine.sessions.is_to_close(ids[i])).collect();
    assert!(!closed.contains(&0) && closed.contains(&1) && !closed.contains(&7), "{closed:?}");
    assert_eq!(bench.figure("evicted_clients"), closed.len() as i64);
    let held = bench.figure("mem_clients_normal");
    assert!(held < (1 << 20) + 500_000, "{held}");
    // Without `maxmemory`, a percentage sets no limit.
    bench.set("maxmemory-clients", "1%");
    bench.engine.receive(bench.id, &b"x".repeat(70_000));
    assert!(!bench.engine.sessions.is_to_close(ids[7]));
}

#[test]
fn a_full_cache_keeps_its_keys_while_a_snapshot_is_read() {
    let mut bench = Bench::limited(5, "allkeys-lru", 4 << 20);
    let mut number = 0;
    while bench.evicted() == 0 {
        bench.ask(&format!("SET k{number} value"));
        number += 1;
    }
    let (keys, before) = (bench.engine.keyspace.database(0).len(), bench.evicted());
    let cut = bench.engine.keyspace.cut().expect("the first");
    for more in number..number + 500 {
        assert_eq!(bench.ask(&format!("SET k{more} value")), "+OK\r\n");
    }
    assert!(bench.evicted() - before < 2000, "{} of {keys} for 500", bench.evicted() - before);
    assert_eq!(bench.engine.keyspace.tracker.lost(cut), None);
}

#[test]
fn a_replica_evicts_only_if_replica_ignore_maxmemory_is_off() {
    let mut bench = Bench::limited(6, "allkeys-lru", 4 << 20);
    for number in 0..1000 {
        bench.ask(&format!("SET k{number} {}", "x".repeat(100)));
    }
    bench.set("replica-read-only", "no");
    bench.ask("REPLICAOF 127.0.0.1 1");
    bench.limit(heap::usage().used - 50_000);
    assert_eq!(bench.ask("SET more 1"), "+OK\r\n");
    bench.engine.tick();
    assert_eq!(bench.evicted(), 0);
    bench.set("replica-ignore-maxmemory", "no");
    assert_eq!(bench.ask("SET more 2"), "+OK\r\n");
    assert!(bench.evicted() > 0);
}

#[test]
fn replica_output_buffers_cause_no_eviction() {
    let mut bench = Bench::limited(7, "allkeys-lru", 4 << 20);
    bench.set("client-output-buffer-limit", "replica 0 0 0");
    let replica = bench.engine.open(false);
    bench.engine.receive(replica, b"SYNC\r\n");
    for _ in 0..1000 {
        assert_eq!(bench.ask(&format!("SET k {}", "x".repeat(10_000))), "+OK\r\n");
    }
    assert!(heap::usage().used > 10_000_000, "it waits");
    assert_eq!(bench.evicted(), 0);
}
