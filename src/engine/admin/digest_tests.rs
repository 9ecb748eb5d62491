//! Compares DEBUG DIGEST and DEBUG DIGEST-VALUE with the results of Redis.

use crate::engine::tests::{ask, engine};

/// A command that creates a value, and the digest that redis-server 7.4.1 returns for it.
const VALUES: &[(&str, &str)] = &[
    ("SET k hello", "36b23a1456b2dce2c3ed252c456761301dba8060"),
    ("SET k 12345", "e1cf90774e995ae03de66e8109dc5cb9d9c2dc83"),
    ("RPUSH k a b 3 a", "ee0459df5c2bca088b4d9863708e524cbad04efc"),
    ("SADD k x 1 y", "03ee76a1ebe8db27d61b3ea784011d5acc537675"),
    ("ZADD k 1 a 0.1 b 1e9 c 1e300 d -3.5 e inf f 0 g 100000 h -0 i", "b1144ded973998898733ea526c7d2bdb39e6a71c"),
    ("HSET k f v g 2", "9dc7e1ed596e8ccab4b91d04b8317fc85b68294a"),
    ("XADD k 5-1 a 1 b 2", "1bd6df78720c3a693a28d6bcc0820f9a6ff196bb"),
    ("SET k v PX 1000000000", "311b17018163335616e089f6b951c82c477335ac"),
];

#[test]
fn every_type_has_the_same_digest_as_in_redis() {
    let mut engine = engine();
    engine.configure("enable-debug-command", &[b"yes"]).unwrap();
    let id = engine.open(false);
    for (line, digest) in VALUES {
        ask(&mut engine, id, line);
        assert_eq!(ask(&mut engine, id, "DEBUG DIGEST-VALUE k"), format!("*1\r\n+{digest}\r\n"), "{line}");
        ask(&mut engine, id, "DEL k");
    }
}

#[test]
fn the_dataset_digest_covers_databases_and_field_expiration() {
    let mut engine = engine();
    engine.configure("enable-debug-command", &[b"yes"]).unwrap();
    let id = engine.open(false);
    assert_eq!(ask(&mut engine, id, "DEBUG DIGEST"), format!("+{}\r\n", "0".repeat(40)));
    for line in ["SET a 1", "SELECT 3", "RPUSH b x y", "HSET h f v g w", "HPEXPIRE h 1000000000 FIELDS 1 f"] {
        ask(&mut engine, id, line);
    }
    assert_eq!(ask(&mut engine, id, "DEBUG DIGEST"), "+ef7788565f69b359a69582b6d96a6769e02135ea\r\n");
}
