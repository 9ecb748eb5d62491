//! Tests of the commands, configuration file and links of an engine in Sentinel mode.

use crate::engine::tests::{ask, text};
use crate::engine::{Engine, Host, HostResult, SessionId, Setup};
use std::cell::RefCell;

thread_local! {
    static SAVED: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

struct Recorder;

impl Host for Recorder {
    fn save_sentinel(&self, directives: &[Vec<String>]) -> HostResult {
        let lines: Vec<String> = directives.iter().map(|words| words.join(" ")).collect();
        SAVED.with_borrow_mut(|saved| saved.push(lines.join("\n")));
        Ok(())
    }
}

/// A Sentinel that monitors one master, and a client.
fn monitoring_sentinel() -> (Engine, SessionId) {
    let mut engine = Engine::new(crate::catalog::table_of(true), Setup { now_us: 1_000_000_000, ..Setup::default() });
    engine.config.set_host(Box::new(Recorder));
    for line in ["monitor m 10.0.0.1 6379 2", "down-after-milliseconds m 1000", "known-replica m 10.0.0.2 6379"] {
        engine.configure("sentinel", &line.split(' ').map(str::as_bytes).collect::<Vec<_>>()).unwrap();
    }
    let client = engine.open(false);
    (engine, client)
}

#[test]
fn sentinel_mode_has_only_sentinel_commands() {
    let (mut engine, client) = monitoring_sentinel();
    for (line, reply) in [
        ("GET a", "-ERR unknown command 'GET', with args beginning with: 'a' \r\n"),
        ("COMMAND COUNT", ":15\r\n"),
        ("ROLE", "*2\r\n$8\r\nsentinel\r\n*1\r\n$1\r\nm\r\n"),
        ("SENTINEL GET-MASTER-ADDR-BY-NAME m", "*2\r\n$8\r\n10.0.0.1\r\n$4\r\n6379\r\n"),
        ("SENTINEL GET-MASTER-ADDR-BY-NAME other", "*-1\r\n"),
        ("SENTINEL MASTER other", "-ERR No such master with that name\r\n"),
        ("SENTINEL MONITOR m 10.0.0.3 6379 1", "-ERR Duplicate master name.\r\n"),
        ("SENTINEL MONITOR n name 6379 1", "-ERR Invalid IP address or hostname specified\r\n"),
        ("SENTINEL SET m quorum 0", "-ERR Invalid argument '0' for SENTINEL SET 'quorum'\r\n"),
        ("SENTINEL SET m no 1", "-ERR Unknown option or number of arguments for SENTINEL SET 'no'\r\n"),
        ("PUBLISH news x", "-ERR Only HELLO messages are accepted by Sentinel instances.\r\n"),
        ("SENTINEL FAILOVER m", "-NOGOODSLAVE No suitable replica to promote\r\n"),
    ] {
        assert_eq!(ask(&mut engine, client, line), reply, "{line}");
    }
    assert!(ask(&mut engine, client, "SENTINEL SET m notification-script /bin/true").contains("denied for security"));
    assert!(ask(&mut engine, client, "INFO").contains("redis_mode:sentinel"));
}

#[test]
fn a_vote_is_saved_before_the_reply_and_cast_once_per_epoch() {
    let (mut engine, client) = monitoring_sentinel();
    let (one, other) = ("a".repeat(40), "b".repeat(40));
    let vote = |id: &str, epoch| format!("SENTINEL IS-MASTER-DOWN-BY-ADDR 10.0.0.1 6379 {epoch} {id}");
    let reply = |id: &str, epoch| format!("*3\r\n:0\r\n$40\r\n{id}\r\n:{epoch}\r\n");
    SAVED.take();
    let session = engine.sessions.get_mut(client).unwrap();
    session.resp3 = false;
    engine.receive(client, format!("{}\r\n", vote(&one, 5)).as_bytes());
    // The reply has not been sent yet.
    let saved = SAVED.take();
    assert!(saved.last().is_some_and(|text| text.contains("leader-epoch m 5") && text.contains("current-epoch 5")));
    assert_eq!(text(&mut engine, client), reply(&one, 5));
    assert_eq!(ask(&mut engine, client, &vote(&other, 5)), reply(&one, 5));
    assert_eq!(ask(&mut engine, client, &vote(&other, 4)), reply(&one, 5));
    assert_eq!(ask(&mut engine, client, &vote(&other, 6)), reply(&other, 6));
}

#[test]
fn the_saved_configuration_round_trips() {
    let (mut engine, client) = monitoring_sentinel();
    ask(&mut engine, client, "SENTINEL SET m auth-pass secret auth-user u parallel-syncs 3 rename-command CONFIG X");
    ask(&mut engine, client, "SENTINEL CONFIG SET announce-ip 10.0.1.1 resolve-hostnames yes sentinel-pass p");
    let id = "c".repeat(40);
    ask(&mut engine, client, &format!("PUBLISH __sentinel__:hello 10.0.1.2,26379,{id},7,m,10.0.0.2,6379,7"));
    let saved = SAVED.take().pop().unwrap();
    assert!(saved.contains("monitor m 10.0.0.2 6379 2") && saved.contains("known-replica m 10.0.0.1 6379"), "{saved}");
    let mut again = Engine::new(crate::catalog::table_of(true), Setup { seed: 9, ..Setup::default() });
    for line in saved.lines() {
        again.configure("sentinel", &line.split(' ').map(str::as_bytes).collect::<Vec<_>>()).expect(line);
    }
    let lines = again.sentinel.at(again.keyspace.now()).unwrap().lines();
    assert_eq!(lines.iter().map(|words| words.join(" ")).collect::<Vec<_>>().join("\n"), saved);
}

#[test]
fn invalid_replies_on_links_do_not_affect_clients() {
    let (mut engine, client) = monitoring_sentinel();
    engine.tick();
    let mut links = Vec::new();
    while let Some(id) = engine.next_listed() {
        links.extend(engine.sessions.take_address(id).map(|_| id));
    }
    assert_eq!(links.len(), 4, "two for the master, two for the replica");
    for (id, bytes) in
        links.into_iter().zip([&b"HTTP/1.1 400\r\n"[..], b"*99999999999\r\n", b"+PONG\r\n:1\r\n:2\r\n", b"\r\n"])
    {
        engine.receive(id, bytes);
        engine.close(id);
    }
    assert_eq!(ask(&mut engine, client, "PING"), "+PONG\r\n");
}
