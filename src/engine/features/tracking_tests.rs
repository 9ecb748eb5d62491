//! Tests of CLIENT TRACKING, the invalidation messages for client-side caching.

use crate::engine::tests::{ask, engine, text};
use crate::engine::{Engine, SessionId};

fn tracker(engine: &mut Engine, options: &str) -> SessionId {
    let id = engine.open(false);
    ask(engine, id, "HELLO 3");
    assert_eq!(ask(engine, id, &format!("CLIENT TRACKING ON {options}")), "+OK\r\n");
    id
}

#[test]
fn invalidations_of_one_pipeline_are_batched() {
    let mut engine = engine();
    let a = tracker(&mut engine, "BCAST");
    let b = engine.open(false);
    engine.receive(b, b"SET x 1\r\nSET c 1\r\nSET x 2\r\n");
    assert_eq!(text(&mut engine, a), ">2\r\n$10\r\ninvalidate\r\n*2\r\n$1\r\nc\r\n$1\r\nx\r\n");
}

#[test]
fn active_expiration_sends_invalidations() {
    let mut engine = engine();
    let a = tracker(&mut engine, "");
    ask(&mut engine, a, "SET k 1 PX 10");
    ask(&mut engine, a, "GET k");
    engine.set_clock(2_000_000);
    engine.tick();
    assert_eq!(text(&mut engine, a), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n");
}

#[test]
fn nothing_is_recorded_without_trackers_nor_left_behind_by_them() {
    let mut engine = engine();
    let (a, b) = (tracker(&mut engine, ""), tracker(&mut engine, "BCAST PREFIX x PREFIX y"));
    ask(&mut engine, a, "MGET k l");
    ask(&mut engine, b, "GET k");
    assert!(engine.keyspace.changes.record_touched && !engine.keyspace.changes.record_whole);
    assert_eq!(engine.tracking.counts(), (2, 2, 2));
    engine.close(b);
    assert_eq!(engine.tracking.counts(), (2, 2, 0));
    ask(&mut engine, a, "RESET");
    assert_eq!(engine.tracking.counts(), (0, 0, 0));
    assert!(!engine.keyspace.changes.record_touched && !engine.tracking.is_active());
    engine.close(a);
    assert_eq!(engine.tracking.sessions, 0);
}

#[test]
fn a_reused_session_id_gets_no_stale_invalidations() {
    let mut engine = engine();
    let (a, b) = (tracker(&mut engine, ""), tracker(&mut engine, ""));
    ask(&mut engine, b, "GET k");
    engine.close(b);
    let c = tracker(&mut engine, "");
    assert_eq!(b, c);
    ask(&mut engine, a, "SET k 1");
    assert_eq!(text(&mut engine, c), "");
}

#[test]
fn the_table_stays_near_its_limit() {
    let mut engine = engine();
    let a = tracker(&mut engine, "");
    ask(&mut engine, a, "CONFIG SET tracking-table-max-keys 50");
    for number in 0..500 {
        ask(&mut engine, a, &format!("MGET a{number} b{number} c{number}"));
        assert!(engine.tracking.counts().0 <= 53);
    }
    let (keys, holders, _) = engine.tracking.counts();
    assert_eq!(keys, holders);
}

#[test]
fn client_info_shows_tracking_flags() {
    let mut engine = engine();
    let a = tracker(&mut engine, "BCAST");
    let b = engine.open(false);
    ask(&mut engine, b, "CLIENT TRACKING ON REDIRECT 1");
    assert!(ask(&mut engine, a, "CLIENT INFO").contains(" flags=tB "));
    let line = ask(&mut engine, b, "CLIENT INFO");
    assert!(line.contains(" flags=t ") && line.contains(" redir=1 "), "{line}");
    assert!(ask(&mut engine, b, "INFO").contains("\r\ntracking_clients:2\r\n"));
}

#[test]
fn disconnected_readers_of_an_unchanged_key_do_not_accumulate() {
    let mut engine = engine();
    let resident = tracker(&mut engine, "");
    for _ in 0..100 {
        let visitor = tracker(&mut engine, "");
        ask(&mut engine, visitor, "GET k");
        engine.close(visitor);
    }
    let last = tracker(&mut engine, "");
    ask(&mut engine, last, "GET k");
    assert_eq!(engine.tracking.counts(), (1, 1, 0));
    ask(&mut engine, resident, "SET k 1");
    assert_eq!(text(&mut engine, last), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n");
}
