//! Tests of deferred expiration, which lets an idle database remove its expired keys in one sweep.

use super::{BUSY_COMMANDS, DELAY_MS, GRANULARITY_MS};
use crate::engine::tests::{ask, engine};
use crate::engine::{Engine, SessionId};

/// An engine whose 100 keys have expired, 100 ms apart.
fn with_expired_keys(has_alarm: bool) -> (Engine, SessionId) {
    let mut engine = engine();
    engine.expiry.defer(&engine.memory, &engine.metrics, has_alarm);
    let client = engine.open(true);
    for key in 1..=100 {
        ask(&mut engine, client, &format!("SET {key} x PX {}", 100 * key));
    }
    engine.set_clock(20_000_000);
    (engine, client)
}

fn stored(engine: &Engine) -> usize {
    engine.keyspace.database(0).len()
}

#[test]
fn an_idle_database_removes_its_expired_keys_in_one_tick() {
    let (mut engine, client) = with_expired_keys(true);
    assert_eq!(ask(&mut engine, client, "EXISTS 1"), ":0\r\n");
    let at = engine.tick().unwrap();
    assert_eq!((at, stored(&engine)), (DELAY_MS + GRANULARITY_MS, 99));
    engine.set_clock(at * 1000);
    assert_eq!((engine.tick(), stored(&engine)), (None, 0));
}

#[test]
fn without_an_alarm_the_sweep_follows_a_command() {
    let (mut engine, _) = with_expired_keys(false);
    assert_eq!(engine.tick(), None);
    engine.set_clock(2 * DELAY_MS * 1000);
    assert_eq!((engine.tick(), stored(&engine)), (None, 0));
}

#[test]
fn expired_keys_are_not_counted() {
    for (lines, expected) in [(&["DBSIZE"][..], ":0\r\n"), (&["MULTI", "DBSIZE", "EXEC"], "*1\r\n:0\r\n")] {
        let (mut engine, client) = with_expired_keys(true);
        let replies: Vec<String> = lines.iter().map(|line| ask(&mut engine, client, line)).collect();
        assert_eq!(replies.last().unwrap(), expected);
    }
    let (mut engine, client) = with_expired_keys(true);
    assert!(!ask(&mut engine, client, "INFO keyspace").contains("db0"));
}

#[test]
fn a_busy_database_does_not_wait() {
    let (mut engine, client) = with_expired_keys(true);
    (0..BUSY_COMMANDS).for_each(|_| _ = ask(&mut engine, client, "PING"));
    assert_eq!(engine.next_tick(), Some(20_100));
    assert_eq!((engine.tick(), stored(&engine)), (None, 0));
}

#[test]
fn removal_is_prompt_while_somebody_could_observe_it() {
    let listeners = [
        &["CONFIG SET notify-keyspace-events Ex", "SUBSCRIBE __keyevent@0__:expired"][..],
        &["CLIENT TRACKING ON BCAST"],
        &["WATCH other"],
        &["BLPOP queue 0"],
    ];
    for lines in listeners {
        let (mut engine, client) = with_expired_keys(true);
        lines.iter().for_each(|line| _ = ask(&mut engine, client, line));
        assert_eq!(engine.next_tick(), Some(20_100), "{lines:?}");
        engine.tick();
        assert_eq!(stored(&engine), 0, "{lines:?}");
    }
}

#[test]
fn a_subscriber_that_gets_no_notifications_is_no_listener() {
    let (mut engine, client) = with_expired_keys(true);
    ask(&mut engine, client, "SUBSCRIBE news");
    assert_eq!(engine.next_tick(), Some(DELAY_MS + GRANULARITY_MS));
}

#[test]
fn a_hash_whose_many_fields_have_expired_is_gone() {
    let fields: String = (0..5000).map(|field| format!(" {field}")).collect();
    let pairs: String = (0..5000).map(|field| format!(" {field} x")).collect();
    let commands = ["HLEN h", "EXISTS h", "TYPE h", "GET h", "SET h x NX", "DUMP h", "KEYS *", "SCAN 0", "COPY h g"];
    for line in commands.into_iter().chain(["MOVE h 1", "RANDOMKEY", "HSET h new x\r\nTTL h"]) {
        let (mut deferring, mut empty) = (engine(), engine());
        deferring.expiry.defer(&deferring.memory, &deferring.metrics, true);
        let (client, other) = (deferring.open(false), empty.open(false));
        ask(&mut deferring, client, &format!("HSET h{pairs}"));
        ask(&mut deferring, client, &format!("HPEXPIRE h 300 FIELDS 5000{fields}"));
        assert_eq!(ask(&mut deferring, client, "EXPIRE h 60"), ":1\r\n");
        deferring.set_clock(20_000_000);
        assert_eq!(ask(&mut deferring, client, line), ask(&mut empty, other, line), "{line}");
    }
}
