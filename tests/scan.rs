//! The guarantee of the SCAN commands: an element that exists from the first call to the last is returned, whatever is
//! written, renamed, expired or moved between the calls.

use cachelet::bytes::Rng;
use cachelet::engine::{Engine, SessionId, Setup};
use std::collections::{HashMap, HashSet};

struct Client {
    engine: Engine,
    session: SessionId,
    now_us: i64,
}

impl Client {
    fn new(seed: u64) -> Self {
        let table = cachelet::catalog::table();
        let mut engine = Engine::new(table, Setup { seed, now_us: 1_000_000, databases: 16 });
        let session = engine.open(false);
        Client { engine, session, now_us: 1_000_000 }
    }

    fn ask(&mut self, line: &str) -> String {
        self.engine.receive(self.session, format!("{line}\r\n").as_bytes());
        let reply = String::from_utf8(self.engine.sessions.output(self.session).to_vec()).expect("text");
        self.engine.sent(self.session, reply.len());
        assert!(!reply.starts_with('-'), "{line}: {reply}");
        reply
    }

    fn pass(&mut self, millis: usize) {
        self.now_us += millis as i64 * 1000;
        self.engine.set_clock(self.now_us);
    }

    /// One call of a SCAN command: the next cursor and the elements.
    fn scan(&mut self, line: &str) -> (u64, Vec<String>) {
        let reply = self.ask(line);
        let mut words = reply.split("\r\n").filter(|word| !word.is_empty() && !word.starts_with(['$', '*']));
        let cursor = words.next().expect("a cursor").parse().expect("a number");
        (cursor, words.map(Into::into).collect())
    }
}

#[test]
fn scan_returns_every_key_that_exists_throughout() {
    for seed in 0..10 {
        let mut rng = Rng::new(seed);
        let mut client = Client::new(seed);
        let stay = [1, 50, 1_000, 4_000][rng.below(4)];
        (0..stay).for_each(|n| drop(client.ask(&format!("SET stay:{n} x"))));
        (0..rng.below(3_000)).for_each(|n| drop(client.ask(&format!("SADD come:{n} {n}"))));
        let (mut cursor, mut seen) = (0, HashMap::<String, usize>::new());
        loop {
            let count = 1 + rng.below(60);
            let filter = ["", " MATCH stay:*", " TYPE string", " MATCH s* TYPE STRING"][rng.below(4)];
            let (next, names) = client.scan(&format!("SCAN {cursor} COUNT {count}{filter}"));
            assert!(next < 1 << 53, "clients that keep cursors in doubles would lose {next}");
            names.into_iter().for_each(|name| *seen.entry(name).or_default() += 1);
            cursor = next;
            if cursor == 0 {
                break;
            }
            for _ in 0..rng.below(60) {
                let (a, b) = (rng.below(4_000), rng.below(4_000));
                match rng.below(8) {
                    0..=2 => client.ask(&format!("SADD come:{a} {b}")),
                    3 => client.ask(&format!("DEL come:{a}")),
                    4 => client.ask(&format!("PEXPIRE come:{a} {}", b % 50)),
                    5 => client.ask(&format!("MOVE come:{a} 1")),
                    6 if client.ask(&format!("EXISTS come:{a}")) == ":1\r\n" => {
                        client.ask(&format!("RENAME come:{a} come:{b}"))
                    }
                    // A key that exists throughout may still be overwritten.
                    _ => client.ask(&format!("SET stay:{} {b}", a % stay)),
                };
            }
            client.pass(rng.below(10));
            if rng.below(10) == 0 {
                client.engine.tick();
            }
        }
        for n in 0..stay {
            assert_eq!(seen.get(&format!("stay:{n}")), Some(&1), "seed {seed}, key {n} of {stay}");
        }
    }
}

#[test]
fn sscan_returns_every_member_that_exists_throughout() {
    for seed in 0..10 {
        let mut rng = Rng::new(seed);
        let mut client = Client::new(seed);
        // A small set is converted to a hash table during the scan.
        let stay = [1, 100, 600, 3_000][rng.below(4)];
        (0..stay).for_each(|n| drop(client.ask(&format!("SADD s stay:{n}"))));
        let (mut cursor, mut seen) = (0, HashMap::<String, usize>::new());
        loop {
            let (next, members) = client.scan(&format!("SSCAN s {cursor} COUNT {} MATCH *", 1 + rng.below(60)));
            assert!(next < 1 << 53);
            members.into_iter().for_each(|member| *seen.entry(member).or_default() += 1);
            cursor = next;
            if cursor == 0 {
                break;
            }
            for _ in 0..rng.below(100) {
                let verb = ["SADD", "SADD", "SREM"][rng.below(3)];
                client.ask(&format!("{verb} s come:{}", rng.below(3_000)));
            }
        }
        for n in 0..stay {
            assert_eq!(seen.get(&format!("stay:{n}")), Some(&1), "seed {seed}, member {n} of {stay}");
        }
    }
}

/// The number of items in each scanned collection.
const ITEMS: usize = 1_000;

/// The command that adds item `#`, and the command that scans the items.
const KEYS: (&str, &str) = ("SET item:# x", "SCAN");
const KEYS_OF_ONE_SEGMENT: (&str, &str) = ("SET item:#{tag} x", "SCAN");
const HASH: (&str, &str) = ("HSET key item:# x", "HSCAN key");
const SET: (&str, &str) = ("SADD key item:#", "SSCAN key");
const SORTED_SET: (&str, &str) = ("ZADD key # item:#", "ZSCAN key");

fn filled(seed: u64, add: &str, numbers: impl Iterator<Item = usize>) -> Client {
    let mut client = Client::new(seed);
    numbers.for_each(|n| drop(client.ask(&add.replace('#', &n.to_string()))));
    client
}

/// Scans with COUNT 1 and returns the items, including duplicates. Before each call, `between` receives the number of
/// items so far.
fn scan_all(client: &mut Client, scan: &str, mut between: impl FnMut(&mut Client, usize)) -> Vec<String> {
    let (mut cursor, mut items) = (0, Vec::new());
    for _ in 0..3 * ITEMS {
        between(client, items.len());
        let (next, words) = client.scan(&format!("{scan} {cursor} COUNT 1"));
        assert!(next < 1 << 52, "{scan}: cluster clients need the upper bits of {next}");
        items.extend(words.into_iter().filter(|word| word.starts_with("item:")));
        cursor = next;
        if cursor == 0 {
            return items;
        }
    }
    panic!("{scan} does not end");
}

fn distinct(items: &[String]) -> usize {
    items.iter().collect::<HashSet<_>>().len()
}

#[test]
fn a_scan_that_continues_on_another_engine_misses_nothing() {
    let found = [KEYS, KEYS_OF_ONE_SEGMENT, HASH, SET, SORTED_SET].map(|(add, scan)| {
        // The insertion order differs too, as it does after loading a snapshot.
        let mut second = Some(filled(2, add, (0..ITEMS).rev()));
        distinct(&scan_all(&mut filled(1, add, 0..ITEMS), scan, |client, seen| {
            if let Some(second) = second.take_if(|_| seen >= ITEMS / 2) {
                *client = second;
            }
        }))
    });
    assert_eq!(found, [ITEMS; 5]);
}

#[test]
fn a_scan_ends_although_every_call_reaches_a_new_engine() {
    for (add, scan) in [KEYS_OF_ONE_SEGMENT, HASH, SET, SORTED_SET] {
        let mut engines = 1;
        let items = scan_all(&mut filled(1, add, 0..ITEMS), scan, |client, _| {
            engines += 1;
            assert!(engines < 10, "{scan} keeps restarting");
            *client = filled(engines, add, 0..ITEMS);
        });
        assert_eq!(distinct(&items), ITEMS, "{scan}");
    }
}

#[test]
fn a_scan_that_continues_after_a_reload_misses_nothing() {
    for (add, scan) in [KEYS_OF_ONE_SEGMENT, HASH, SET, SORTED_SET] {
        // Scores are neither ascending nor descending, so loading changes the order of a sorted set's slots.
        let mut client = filled(1, add, (0..ITEMS).map(|n| n * 7 % ITEMS));
        client.engine.configure("enable-debug-command", &[b"yes"]).expect("a parameter");
        let items = scan_all(&mut client, scan, |client, seen| {
            if seen == ITEMS / 2 {
                client.ask("DEBUG RELOAD");
            }
        });
        assert_eq!(distinct(&items), ITEMS, "{add}");
    }
}

#[test]
fn a_scan_on_one_engine_returns_each_item_once() {
    for (add, scan) in [KEYS, KEYS_OF_ONE_SEGMENT, HASH, SET, SORTED_SET] {
        let items = scan_all(&mut filled(1, add, 0..ITEMS), scan, |_, _| {});
        assert_eq!((items.len(), distinct(&items)), (ITEMS, ITEMS), "{add}");
    }
}

#[test]
fn replacing_a_value_does_not_restart_its_scan() {
    let restore = "EVAL \"return redis.call('RESTORE', KEYS[1], 0, redis.call('DUMP', KEYS[1]), 'REPLACE')\" 1 key";
    let cases = [
        (SET, "SUNIONSTORE key key"),
        (SET, "SINTERSTORE key key"),
        (SET, "SDIFFSTORE key key missing"),
        (SET, restore),
        (HASH, restore),
        (SORTED_SET, "ZUNIONSTORE key 1 key"),
        (SORTED_SET, "ZRANGESTORE key key 0 -1"),
        (SORTED_SET, restore),
    ];
    for ((add, scan), replace) in cases {
        let mut client = filled(1, add, 0..ITEMS);
        let items = scan_all(&mut client, scan, |client, seen| {
            if seen % 100 == 50 {
                client.ask(replace);
            }
        });
        assert_eq!(items.len(), ITEMS, "{scan} with {replace}");
    }
}

#[test]
fn an_arbitrary_cursor_is_harmless() {
    let mut rng = Rng::new(3);
    let mut client = Client::new(3);
    (0..2_000).for_each(|n| drop(client.ask(&format!("SET key:{n} x"))));
    (0..2_000).for_each(|n| drop(client.ask(&format!("SADD s member:{n}"))));
    for _ in 0..500 {
        let cursor = rng.next_u64() >> rng.below(64);
        for line in [format!("SCAN {cursor} COUNT 20"), format!("SSCAN s {cursor} COUNT 20")] {
            let (next, names) = client.scan(&line);
            // Its two lowest bits count restarts, after which pages are larger.
            assert!(next < 1 << 52 && (names.len() <= 20 || cursor & 3 != 0));
            let (after, _) = client.scan(&line.replace(&format!(" {cursor} COUNT"), &format!(" {next} COUNT")));
            assert!(after == 0 || after > next);
        }
    }
}
