//! `tests/replication/write-pause.test.mjs` compares with Redis which commands wait. These tests cover what else a pause stops.

use crate::bytes::SlotSet;
use crate::cluster::SlotMap;
use crate::engine::Engine;
use crate::engine::tests::simulation::{Net, call};
use crate::engine::tests::{ask, engine, text};

/// Writes in its first time slice and again in a later one.
const LONG_SCRIPT: &str =
    "EVAL \"redis.call('RPUSH', 'b', 1) for i = 1, 3e6 do end return redis.call('RPUSH', 'b', 2)\" 1 b";

/// A master and its replica, which has acknowledged these commands.
fn replicated(commands: &[&str]) -> Net {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    commands.iter().for_each(|command| assert!(!net.ask(0, command).starts_with('-'), "{command}"));
    net.pass(1000);
    net
}

fn finish_script(engine: &mut Engine) {
    assert!(engine.scripts.is_running());
    while engine.scripts.is_running() {
        engine.tick();
    }
}

#[test]
fn expired_keys_read_as_missing_and_are_deleted_after_the_pause() {
    let writes = ["SET k abc", "SADD k a", "ZADD k 1 a", "RPUSH k a", "HSET k a 1", "XADD k * a 1", "PFADD k a"];
    let reads = "GET k,MGET k,EXISTS k,TTL k,TYPE k,TOUCH k,DUMP k,KEYS *,SCAN 0 COUNT 9999,RANDOMKEY,LCS k k,BITCOUNT k,\
        BITFIELD_RO k GET u8 0,SINTER k k,SUNION k,SDIFF k,SINTERCARD 1 k,SRANDMEMBER k,ZUNION 1 k,ZINTER 1 k,\
        ZRANGE k 0 -1,LRANGE k 0 -1,SORT_RO k ALPHA,HGETALL k,HRANDFIELD k,XREAD STREAMS k 0,XINFO STREAM k,\
        OBJECT ENCODING k,MEMORY USAGE k,WATCH k";
    let mut empty = Net::new(1, 1);
    for write in writes {
        let mut net = replicated(&[write, "PEXPIRE k 1500", "CLIENT PAUSE 3000 WRITE"]);
        let offset = net.offset(0);
        net.pass(1000);
        for read in reads.split(',') {
            let expected = empty.ask(0, read);
            assert_eq!(net.ask(0, read), expected, "{write}, then {read}");
            assert_eq!(net.ask(1, read), expected, "{write}, then {read} on the replica");
        }
        assert_eq!(net.ask(1, "PFCOUNT k"), ":0\r\n");
        assert_eq!((net.offset(0), net.ask(0, "DBSIZE").as_str()), (offset, ":1\r\n"));
        net.pass(1000);
        assert_eq!(net.ask(1, "DBSIZE"), ":0\r\n");
    }
}

#[test]
fn expired_hash_fields_read_as_missing_and_are_deleted_after_the_pause() {
    let mut net = replicated(&[
        "HSET some a 1 b 2",
        "HSET all a 1",
        "HPEXPIRE some 500 FIELDS 1 a",
        "HPEXPIRE all 500 FIELDS 1 a",
        "CLIENT PAUSE 2000 WRITE",
    ]);
    let offset = net.offset(0);
    for (read, reply) in [
        ("HGET some a", "$-1\r\n"),
        ("HKEYS some", "*1\r\n$1\r\nb\r\n"),
        ("HRANDFIELD some", "$1\r\nb\r\n"),
        ("HRANDFIELD some 5", "*1\r\n$1\r\nb\r\n"),
        ("HRANDFIELD some -2", "*2\r\n$1\r\nb\r\n$1\r\nb\r\n"),
        ("HGETALL all", "*0\r\n"),
        ("HRANDFIELD all", "$-1\r\n"),
        ("HRANDFIELD all 2", "*0\r\n"),
        ("HRANDFIELD all -2", "*0\r\n"),
    ] {
        (0..2).for_each(|server| assert_eq!(net.ask(server, read), reply, "{read} on {server}"));
    }
    assert_eq!((net.offset(0), net.ask(0, "DBSIZE").as_str()), (offset, ":2\r\n"));
    net.pass(1000);
    assert_eq!(net.ask(1, "DBSIZE\r\nHLEN some"), ":1\r\n:1\r\n");
}

#[test]
fn an_exempt_write_does_not_build_on_an_expired_value() {
    let mut net =
        replicated(&["SET n 5 PX 500", "HSET h a 5 b 5", "HPEXPIRE h 500 FIELDS 1 a", "CLIENT PAUSE 9000 WRITE"]);
    assert_eq!(net.ask(0, "HGET h a"), "$-1\r\n");
    let local = net.servers[0].open(true);
    assert_eq!(call(&mut net.servers[0], local, &["INCR", "n"]), ":1\r\n");
    assert_eq!(call(&mut net.servers[0], local, &["HINCRBY", "h", "a", "1"]), ":1\r\n");
    net.settle();
    assert_eq!(net.digest(0), net.digest(1));
}

#[test]
fn watch_sees_the_expiration_and_not_the_deferred_deletion() {
    let mut net = replicated(&["SET k v PX 500", "WATCH k", "CLIENT PAUSE 2000 WRITE"]);
    assert_eq!(net.ask(0, "MULTI\r\nEXEC"), "+OK\r\n*-1\r\n");
    net.ask(0, "WATCH k");
    net.pass(1000);
    assert_eq!(net.ask(0, "DBSIZE\r\nMULTI\r\nEXEC"), ":0\r\n+OK\r\n*0\r\n");
}

#[test]
fn a_blocked_pop_is_served_after_the_pause_and_before_later_clients() {
    let mut engine = engine();
    let [admin, blocked, later] = [(); 3].map(|()| engine.open(false));
    ask(&mut engine, blocked, "BLPOP list 0");
    ask(&mut engine, admin, "MULTI\r\nRPUSH list a\r\nCLIENT PAUSE 100 WRITE\r\nEXEC");
    assert_eq!(ask(&mut engine, later, "LPOP list") + &text(&mut engine, blocked), "");
    engine.set_clock(2_000_000);
    engine.tick();
    assert_eq!(text(&mut engine, blocked), "*2\r\n$4\r\nlist\r\n$1\r\na\r\n");
    assert_eq!(text(&mut engine, later), "$-1\r\n");
}

#[test]
fn replicas_acknowledge_during_a_pause_and_wait_does_not_move_the_offset() {
    let mut net = replicated(&[]);
    net.ask(0, "SET k v\r\nCLIENT PAUSE 5000 WRITE");
    let offset = net.offset(0);
    assert_eq!(net.ask(0, "WAIT 1 0"), "");
    let admin = net.servers[0].open(false);
    ask(&mut net.servers[0], admin, "CLIENT PAUSE 5000 ALL");
    net.pass(1000);
    assert_eq!((net.offset(0), net.tell(0, "").as_str()), (offset, ":1\r\n"));
}

#[test]
fn each_pause_ends_separately() {
    for [first, second] in [["CLIENT UNPAUSE", "FAILOVER ABORT"], ["FAILOVER ABORT", "CLIENT UNPAUSE"]] {
        let mut net = replicated(&["CLIENT PAUSE 5000 WRITE"]);
        assert_eq!(net.tell(0, &format!("FAILOVER\r\n{first}")), "+OK\r\n+OK\r\n");
        let writer = net.servers[0].open(false);
        assert_eq!(ask(&mut net.servers[0], writer, "INCR n"), "");
        net.tell(0, second);
        assert_eq!(text(&mut net.servers[0], writer), ":1\r\n");
    }
}

#[test]
fn a_running_script_finishes_before_a_pause_starts_or_a_blocked_client_is_served() {
    let mut engine = engine();
    let [admin, blocked, writer] = [(); 3].map(|()| engine.open(false));
    ask(&mut engine, blocked, "BRPOP b 0");
    ask(&mut engine, writer, LONG_SCRIPT);
    assert_eq!(ask(&mut engine, admin, "CLIENT PAUSE 100 WRITE") + &text(&mut engine, blocked), "");
    finish_script(&mut engine);
    assert_eq!(text(&mut engine, writer) + &text(&mut engine, admin), ":2\r\n+OK\r\n");
    assert_eq!(text(&mut engine, blocked), "*2\r\n$1\r\nb\r\n$1\r\n2\r\n");
}

#[test]
fn shutdown_waits_until_a_running_script_is_replicated() {
    let mut net = replicated(&[]);
    net.ask(0, LONG_SCRIPT);
    net.servers[0].shutdown.request_by_signal(b"default");
    assert_eq!(net.servers[0].may_end(), Some(false));
    finish_script(&mut net.servers[0]);
    while net.servers[0].may_end() == Some(false) {
        net.pass(500);
    }
    assert_eq!(net.ask(1, "LLEN b"), ":2\r\n");
}

#[test]
fn a_held_slot_never_interrupts_a_script_that_writes() {
    let mut engine = engine();
    engine.set_slots(&SlotMap::read(1, "here:1 0-16383").unwrap()).unwrap();
    let (client, slot_of_b) = (engine.open(false), SlotSet::read("3300").unwrap());
    ask(&mut engine, client, LONG_SCRIPT);
    engine.hold_slots(&slot_of_b, true);
    finish_script(&mut engine);
    assert_eq!(text(&mut engine, client), ":2\r\n");

    assert_eq!(ask(&mut engine, client, "EVAL_RO \"return 1\" 1 a"), ":1\r\n");
    let undeclared = "EVAL \"return redis.call('INCR', 'a') + redis.call('RPUSH', 'b', 3)\" 1 a";
    assert_eq!(ask(&mut engine, client, undeclared), "");
    engine.hold_slots(&slot_of_b, false);
    assert_eq!(text(&mut engine, client), ":4\r\n");
}
