//! Tests of the HyperLogLog commands that `tests/transcripts` cannot express: effects and partly corrupt values.

use crate::commands::testing::Bench;

#[test]
fn pfcount_is_replicated_only_when_it_updates_the_cached_count() {
    let mut bench = Bench::new(1);
    assert_eq!(bench.run("PFADD k a b c"), ":1\r\n");
    assert_eq!((bench.changes.dirty, bench.events()), (4, "pfadd k".to_owned()));
    assert_eq!(bench.run("PFCOUNT k"), ":3\r\n");
    assert_eq!(bench.effects(), ["PFCOUNT k"]);
    assert_eq!((bench.changes.dirty, bench.events(), bench.changes.touched.len()), (1, String::new(), 1));
    assert_eq!(bench.run("PFCOUNT k"), ":3\r\n");
    assert_eq!((bench.changes.dirty, bench.effects().len()), (0, 0));
    assert_eq!(bench.run("PFADD k a"), ":0\r\n");
    assert_eq!((bench.changes.dirty, bench.events()), (0, String::new()));
    assert_eq!(bench.run("PFCOUNT k missing"), ":3\r\n");
    assert_eq!(bench.changes.dirty, 0);
    assert_eq!(bench.run("PFMERGE d k"), "+OK\r\n");
    assert_eq!((bench.changes.dirty, bench.events()), (1, "pfadd d".to_owned()));
}

#[test]
fn elements_added_before_corruption_is_found_count_as_changes() {
    let mut bench = Bench::new(1);
    let store_corrupt = |bench: &mut Bench| {
        // This value covers only half of the registers, so adding some elements succeeds and adding others fails.
        bench.run_args(&[b"SET", b"k", b"HYLL\x01\0\0\0\0\0\0\0\0\0\0\0\x5f\xff"]);
    };
    let corrupted = "-INVALIDOBJ Corrupted HLL object detected\r\n";
    let (mut inside, mut outside) = (String::new(), String::new());
    for number in 0..20 {
        store_corrupt(&mut bench);
        match bench.run(&format!("PFADD k {number}")) {
            reply if reply == corrupted => outside = number.to_string(),
            _ => inside = number.to_string(),
        }
    }
    store_corrupt(&mut bench);
    assert_eq!(bench.run(&format!("PFADD k {inside} {outside}")), corrupted);
    assert_eq!((bench.changes.dirty, bench.events()), (1, String::new()));
    assert_eq!(bench.run(&format!("PFADD k {inside} {outside}")), corrupted);
    assert_eq!(bench.changes.dirty, 0);
}

#[test]
fn the_sparse_encoding_follows_the_configured_limit() {
    let mut bench = Bench::new(1);
    bench.space.limits.sparse = 24;
    bench.run("PFADD k a");
    assert_eq!(bench.run("PFDEBUG ENCODING k"), "+sparse\r\n");
    bench.run("PFADD k b c d");
    assert_eq!(bench.run("PFDEBUG ENCODING k"), "+dense\r\n");
    assert_eq!(bench.run("PFCOUNT k"), ":4\r\n");
}
