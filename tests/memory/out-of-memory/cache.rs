//! A full cache with an allkeys policy accepts every write, however the sizes of the values change.

use super::{Host, arena};
use cachelet::bytes::Rng;

/// A number of values, and their minimum and maximum size.
type Phase = (usize, usize, usize);

/// Workloads for a 16 MB heap with a `maxmemory` of 8 MB.
const TRACES: &[(&str, &[Phase])] = &[
    (
        "growing",
        &[
            (60_000, 20, 120),
            (10_000, 500, 3000),
            (1500, 8000, 12_000),
            (300, 90_000, 110_000),
            (40, 900_000, 1_100_000),
        ],
    ),
    (
        "shrinking",
        &[
            (40, 900_000, 1_100_000),
            (300, 90_000, 110_000),
            (1500, 8000, 12_000),
            (10_000, 500, 3000),
            (60_000, 20, 120),
        ],
    ),
    (
        "in turns",
        &[
            (30_000, 20, 400),
            (30, 800_000, 1_000_000),
            (30_000, 20, 400),
            (10, 2_000_000, 2_600_000),
            (8000, 900, 3000),
            (300, 60_000, 60_000),
        ],
    ),
];

/// One key in this many is not a string.
const OTHERS: usize = 8;

fn command(rng: &mut Rng, number: usize, value: Vec<u8>) -> Vec<Vec<u8>> {
    let key = format!("k{number}").into_bytes();
    let name = |name: &str| name.as_bytes().to_vec();
    if value.len() > 20_000 || rng.below(OTHERS) > 0 {
        return vec![name("SET"), key, value];
    }
    let half = value.len() / 2;
    match rng.below(5) {
        0 => vec![name("HSET"), key, name("a"), value[..half].to_vec(), name("b"), value[half..].to_vec()],
        1 => vec![name("RPUSH"), key, value[..half].to_vec(), value[half..].to_vec()],
        2 => vec![name("ZADD"), key, name("1"), value, name("2"), name("b")],
        3 => vec![name("XADD"), key, name("*"), name("a"), value],
        _ => vec![name("SADD"), format!("s{}", number % 20).into_bytes(), value, number.to_string().into_bytes()],
    }
}

fn play(seed: u64, policy: &str, phases: &[Phase]) -> usize {
    let limit = ("maxmemory", "8388608");
    let mut host = arena::within(|| Host::open(seed, 16 << 20, false, &[("maxmemory-policy", policy), limit]));
    let mut rng = Rng::new(seed);
    let mut number = 0;
    for &(count, least, most) in phases {
        for _ in 0..count {
            number += 1;
            let value = vec![b'v'; least + rng.below(most - least + 1)];
            let line = command(&mut rng, number, value);
            let reply = arena::within(|| host.call(0, &line));
            let shown = reply.as_deref().map(String::from_utf8_lossy);
            assert!(
                shown.as_ref().is_some_and(|text| !text.starts_with('-')),
                "value {number} of {most} at most: {shown:?}"
            );
            // The key that was just written must exist, unless eviction is random.
            if number % 100 == 0 && line[0] == b"SET" && policy == "allkeys-lru" {
                let reply = arena::within(|| host.call(0, &[b"GET".to_vec(), line[1].clone()]))
                    .expect("room for a short request");
                assert!(reply.windows(line[2].len()).any(|part| part == line[2]), "value {number}");
            }
        }
    }
    // Writes also succeed after the limit is lowered.
    arena::within(|| host.engine.configure("maxmemory", &[b"3000000"])).expect("a parameter");
    for size in [10, 100, 1_000_000, 10, 30_000, 1000].into_iter().cycle().take(600) {
        number += 1;
        let line = [b"SET".to_vec(), format!("k{number}").into_bytes(), vec![b'v'; size]];
        let reply = arena::within(|| host.call(0, &line)).expect("room for a request");
        assert_eq!(String::from_utf8_lossy(&reply), "+OK\r\n", "a value of {size}");
    }
    arena::within(|| {
        let evicted = host.engine.keyspace.stats.evicted as usize;
        drop(host);
        evicted
    })
}

#[test]
fn with_eviction_every_write_succeeds_however_sizes_change() {
    let _alone = arena::alone();
    for (seed, &(name, phases)) in (1..).zip(TRACES) {
        for policy in ["allkeys-lru", "allkeys-random"] {
            let evicted = std::thread::spawn(move || play(seed, policy, phases))
                .join()
                .unwrap_or_else(|_| panic!("{name}, {policy}"));
            assert!(evicted > 0);
            assert_eq!(arena::reset(), 0, "{name}: bytes that nobody freed");
        }
    }
}

/// Encodes a command as RESP.
fn resp(words: &[&[u8]]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        bytes.extend_from_slice(format!("${}\r\n", word.len()).as_bytes());
        bytes.extend_from_slice(word);
        bytes.extend_from_slice(b"\r\n");
    }
    bytes
}

/// Passes `input` to the engine in blocks, as a socket would, and returns all output.
fn send(host: &mut Host, input: &[u8]) -> Vec<u8> {
    let (id, mut answer) = (host.sessions[1], arena::without(Vec::new));
    for block in input.chunks(super::REQUEST) {
        host.engine.receive(id, block);
        loop {
            let unsent = host.engine.sessions.output(id).len();
            if unsent == 0 {
                break;
            }
            arena::without(|| answer.extend_from_slice(host.engine.sessions.output(id)));
            host.engine.sent(id, unsent);
        }
        assert!(!host.engine.sessions.is_to_close(id), "the connection stays");
    }
    answer
}

const OOM: &str = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";

#[test]
fn without_eviction_a_full_cache_replies_oom_to_writes_and_serves_reads() {
    let _alone = arena::alone();
    // The CRC table is allocated on first use and never freed, so create it outside the arena.
    cachelet::rdb::crc64(0, b"");
    // A separate thread, so that the engine's thread-local buffers are freed at the end.
    std::thread::spawn(fill_without_a_policy).join().expect("what is printed above");
    assert_eq!(arena::reset(), 0, "bytes that nobody freed");
}

fn fill_without_a_policy() {
    let mut host = arena::within(|| Host::open(1, 16 << 20, false, &[]));
    let value = vec![b'v'; 10_000];
    let key = |number: usize| format!("k{number}").into_bytes();
    let full = (0..).find(|&number| {
        let input = resp(&[b"SET", &key(number), &value]);
        arena::within(|| send(&mut host, &input)) != b"+OK\r\n"
    });
    let full = full.expect("memory ends");
    assert!(full > 1200, "{full} values");
    let large = vec![b'x'; 6 << 20];
    let mut pipeline = resp(&[b"SET", b"new", &value]).repeat(20);
    pipeline.extend(resp(&[b"SET", b"large", &large]));
    pipeline.extend(resp(&[b"MSET", b"a", &large, b"b", b"1", b"c", &value]));
    pipeline.extend(resp(&[b"PING"]));
    let answer = arena::within(|| send(&mut host, &pipeline));
    assert_eq!(String::from_utf8_lossy(&answer), OOM.repeat(22) + "+PONG\r\n");
    let keys: Vec<Vec<u8>> = (0..20).map(|number| key(number * 50)).collect();
    let words: Vec<&[u8]> = [&b"MGET"[..]].into_iter().chain(keys.iter().map(|key| &key[..])).collect();
    let answer = arena::within(|| send(&mut host, &resp(&words)));
    assert!(answer.len() > 200_000 && answer.starts_with(b"*20\r\n$10000\r\n"), "{} bytes", answer.len());
    let answer = arena::within(|| send(&mut host, &resp(&[b"DUMP", b"k7"])));
    assert!(answer.starts_with(b"$"), "{}", String::from_utf8_lossy(&answer));
    let answer = arena::within(|| send(&mut host, &resp(&[b"INFO", b"everything"])));
    assert!(answer.starts_with(b"$"), "{}", String::from_utf8_lossy(&answer));
    arena::within(|| {
        let Host { engine, request, spans, out, .. } = host;
        drop((engine, request, spans, out));
    });
}
