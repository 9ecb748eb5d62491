//! Checks that a dry run changes nothing, and predicts whether the command writes.

use super::spec::marks;
use super::testing::Bench;
use super::{FAMILIES, Pass};
use crate::memory::{missed, take_validated};

/// Creates a key of each type. Every call is tried on each of them, and on a missing key.
const KEYS: &str = r#"get k; set k 1; set k text; rpush k a; hset k a 1 t text; sadd k a; zadd k 1 a inf i; pfadd k a;
    xadd k 5-5 a 1; xadd k IDMP p i * a 1; xgroup create k g 0 MKSTREAM; json.set k $ {"a":[1],"s":"x"}"#;

const CALLS: &str = r#"set k v; set k v EX 0; set k v EX 9; set k v NX; set k v XX GET; set k v NX GET; set k v IFEQ 1;
    set k v EXAT 1; set k v BAD; setnx k v; setex k 0 v; setex k 9 v; psetex k 9 v; getset k v; mset k v; mset k v o;
    msetnx k v; msetex 1 k v NX EX 9; msetex 1 k v EX 0; append k v; setrange k 0 v; setrange k -1 v;
    incr k; decr k; incrby k 9223372036854775807; decrby k 1; incrbyfloat k 1.5; increx k UBOUND 1; increx k EXAT 1;
    setbit k 99 1; setbit k 1 2; bitfield k SET u8 0 7; bitfield k GET u8 0; pfadd k b;
    lpush k v; rpush k v; lpushx k v; rpushx k v; lset k 0 v; lset k 1 v; linsert k BEFORE a v; linsert k AFTER b v;
    hset k f v; hset k f v g; hmset k f v; hsetnx k a v; hincrby k t 1; hincrbyfloat k t 1;
    hsetex k FNX EX 9 FIELDS 1 a v; hsetex k EXAT 1 FIELDS 1 a v; sadd k a; sadd k a b;
    zadd k 1 a; zadd k XX 2 b; zadd k NX 2 a 2 b; zadd k GT 0 a; zadd k 1 b x c; zincrby k -inf i; zincrby k 0 a;
    geoadd k NX 1 1 a; geoadd k XX 1 1 a; geoadd k 999 1 a;
    xadd k 5-5 f v; xadd k NOMKSTREAM MAXLEN 0 * f v; xadd k IDMP p i * f v;
    xgroup create k g 0 MKSTREAM; xgroup createconsumer k g c; xidmprecord k p i 5-5;
    restore k 0 PAYLOAD; restore k 0 corrupt; restore k 1 PAYLOAD REPLACE ABSTTL; restore-asking k 0 PAYLOAD;
    json.set k $ 1 NX; json.set k $ {; json.set k $.b 1; json.set k $.b.c 1; json.merge k $ {"a":null};
    json.mset k $.a 1; json.mset k $ 1 k $ {; json.strappend k $.s "y"; json.strappend k .a "y";
    json.arrappend k $.a 1; json.arrinsert k $.a 0 1; json.arrinsert k $.a 9 1"#;

fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.split(';').map(str::trim)
}

/// A valid argument for RESTORE.
fn payload() -> Vec<u8> {
    let mut bench = Bench::new(1);
    bench.run("set k v");
    let reply = bench.run_args(&[b"dump", b"k"]);
    reply["$13\r\n".len()..reply.len() - 2].to_vec()
}

#[test]
fn a_dry_run_changes_nothing_and_stops_only_for_a_write() {
    let payload = payload();
    let contents = |bench: &mut Bench| (bench.run_args(&[b"dump", b"k"]), bench.run("pttl k"), bench.run("exists k"));
    let mut validated = Vec::new();
    for (setup, call) in lines(KEYS).flat_map(|setup| lines(CALLS).map(move |call| (setup, call))) {
        let words: Vec<_> =
            call.split(' ').map(|word| if word == "PAYLOAD" { &payload } else { word.as_bytes() }).collect();
        let mut bench = Bench::new(1);
        assert!(!bench.run(setup).starts_with('-'), "{setup}");
        let before = contents(&mut bench);

        missed();
        bench.pass = Pass::Measure;
        let predicted = bench.run_args(&words);
        let is_valid = take_validated();
        assert!(bench.changes.dirty == 0 && bench.effects().is_empty() && bench.events().is_empty(), "{setup}; {call}");
        bench.pass = Pass::Execute;
        assert_eq!(contents(&mut bench), before, "{setup}; {call}");

        let reply = bench.run_args(&words);
        assert_eq!(is_valid, bench.changes.dirty > 0, "{setup}; {call}");
        if is_valid {
            validated.push(call);
        } else {
            assert_eq!(predicted, reply, "{setup}; {call}");
        }
    }
    for spec in
        FAMILIES.iter().copied().flatten().filter(|declared| declared.run.is_some()).map(|declared| &declared.spec)
    {
        let start = format!("{} ", spec.name.replace('|', " "));
        let is_marked = spec.is_marked(marks::VALIDATES) || spec.is_marked(marks::BUILDS);
        assert_eq!(is_marked, validated.iter().any(|call| call.starts_with(&start)), "{}", spec.name);
    }
}
