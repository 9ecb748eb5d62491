//! Test data: a key of every type that is too large for one frame, one piece or one migration command.

use crate::bytes::Rng;
use crate::engine::Engine;
use crate::engine::clients::session::OwnedArgs;

/// The keys that [`fill`] creates. Those named `large-…` have elements of more than 64 KiB.
pub(crate) const KEYS: [&str; 15] = [
    "noise",
    "text",
    "list",
    "set",
    "zset",
    "hash",
    "timed",
    "stream",
    "trimmed",
    "large-list",
    "large-set",
    "large-zset",
    "large-hash",
    "large-stream",
    "json",
];

pub(crate) fn noise(rng: &mut Rng, length: usize) -> Vec<u8> {
    (0..length).map(|_| rng.next_u64() as u8).collect()
}

/// Runs `line` followed by binary arguments, and returns the reply.
pub(crate) fn run(engine: &mut Engine, line: &str, rest: &[&[u8]]) -> Vec<u8> {
    let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).chain(rest.iter().copied()).collect();
    let (session, mut out) = (engine.open(true), Vec::new());
    engine.call(session, OwnedArgs::of(words.into_iter()).args(), &mut out);
    engine.close(session);
    assert!(!out.starts_with(b"-"), "{line}: {}", out.escape_ascii());
    out
}

pub(crate) fn fill(engine: &mut Engine, rng: &mut Rng) {
    let mut run = |line: &str, rest: &[&[u8]]| drop(run(engine, line, rest));
    run("SET noise", &[&noise(rng, 200_000)]);
    run("SET text", &[&[noise(rng, 40_000), noise(rng, 50).repeat(4000), vec![0; 70_000]].concat(), b"PX", b"900000"]);
    for key in ["stream", "trimmed", "large-stream"] {
        run(&format!("XGROUP CREATE {key} fast 0 MKSTREAM"), &[]);
        run(&format!("XGROUP CREATE {key} slow 0"), &[]);
    }
    for n in 1..1500 {
        // Long elements fill a hash table's inner table beyond one piece.
        let length = rng.below(if n % 2 == 0 { 600 } else { 20 });
        let element = if n % 7 == 0 { n.to_string().into_bytes() } else { noise(rng, length) };
        run("RPUSH list", &[&element]);
        run("SADD set", &[&element]);
        run(&format!("ZADD zset {}", [f64::INFINITY, n as f64 / 7.0, -3.0][n % 3]), &[&element]);
        run(&format!("HSET hash {n}"), &[&element]);
        run(&format!("HSET timed {n}"), &[&element]);
        if n % 3 > 0 {
            run(&format!("HPEXPIRE timed {} FIELDS 1 {n}", 800_000 + n % 50), &[]);
        }
        run(&format!("XADD stream {n}-1 field"), &[&element]);
        run(&format!("XADD trimmed MAXLEN 5 {n}-1 n {n}"), &[]);
        for key in ["stream", "trimmed"] {
            run(&format!("XREADGROUP GROUP {} c{} STREAMS {key} >", ["fast", "fast", "slow"][n % 3], n % 4), &[]);
        }
        if n % 11 == 0 {
            run(&format!("XDEL stream {}-1", 1 + rng.below(n)), &[]);
        }
        if n % 500 == 1 {
            let large = noise(rng, 70_000 + n * 50);
            run("RPUSH large-list", &[&element, &large]);
            run("SADD large-set", &[&element, &large]);
            run("ZADD large-zset 1", &[&large]);
            run("HSET large-hash", &[&large, &element, &element, &large]);
            run(&format!("XADD large-stream {n}-1 field"), &[&large]);
        }
    }
    run("XGROUP CREATECONSUMER stream slow idle", &[]);
    run("PEXPIRE list 700000", &[]);
    let members: Vec<_> = (0..1200).map(|n| format!(r#""m{n}":[{n},null,{{"a":0.{n}}}]"#)).collect();
    let (members, text) = (members.join(","), r#"é\n\"😀"#.repeat(8000));
    run("JSON.SET json $", &[format!(r#"{{"a \"b\"":[1,{{{members}}},"{text}"],"":{{}}}}"#).as_bytes()]);
}

/// Everything about the keys that a copy must preserve.
pub(crate) fn contents(engine: &mut Engine) -> Vec<String> {
    let mut all = Vec::new();
    for entry in engine.keyspace.database(0).iter() {
        let digest = crate::engine::admin::digest::of_value(&engine.keyspace, entry).unwrap().text();
        all.push(format!("{} {digest} {:?}", entry.key().escape_ascii(), entry.expire_at()));
        let crate::keyspace::ValueRef::Stream(stream) = entry.value() else { continue };
        let log = &stream.log;
        all.push(format!("{:?}", (log.last, log.first(), log.max_deleted, log.added)));
        for group in stream.groups.iter() {
            let names: Vec<_> = group.consumers().map(|consumer| consumer.name()).collect();
            all.push(format!("{:?}", (entry.key(), group.name(), group.last, group.entries_read, names)));
            for (id, delivery) in group.pending_from(Default::default()) {
                let consumer = group.owner(delivery);
                all.push(format!("{:?}", (entry.key(), group.name(), id, delivery.time, delivery.count, consumer)));
            }
        }
    }
    all.sort();
    all
}
