//! Tests of serializing a session and resuming it in another engine.

use crate::engine::tests::{ask, engine, text};

#[test]
fn a_session_resumes_unchanged_in_another_engine() {
    let mut engine = engine();
    let id = engine.open(false);
    for line in [
        "HELLO 3",
        "SELECT 3",
        "CLIENT SETNAME ada",
        "CLIENT NO-EVICT ON",
        "SUBSCRIBE a b",
        "PSUBSCRIBE p*",
        "SSUBSCRIBE s",
    ] {
        ask(&mut engine, id, line);
    }
    let bytes = engine.sessions.remember(&engine.acl, &engine.replication, id).unwrap();
    let mut other = crate::engine::tests::engine();
    let (again, sender) = (other.open(false), other.open(false));
    assert!(other.resume(again, &bytes));
    assert_eq!(other.sessions.remember(&other.acl, &other.replication, again).unwrap(), bytes);
    assert_eq!(text(&mut other, again), "", "subscriptions are not confirmed again");
    let info = ask(&mut other, again, "CLIENT INFO");
    for part in ["name=ada", "db=3", "resp=3", "sub=2", "psub=1", "ssub=1", "user=default"] {
        assert!(info.contains(part), "{part}: {info}");
    }
    assert_eq!(ask(&mut other, sender, "PUBLISH b hello"), ":1\r\n");
    assert_eq!(text(&mut other, again), ">3\r\n$7\r\nmessage\r\n$1\r\nb\r\n$5\r\nhello\r\n");
    for cut in 0..8 {
        let newer = other.open(false);
        assert!(!other.resume(newer, &bytes[..cut]), "cut at {cut}");
    }
}

#[test]
fn a_session_with_unrestorable_state_is_not_serialized() {
    for line in ["MULTI", "WATCH a", "BLPOP a 0", "CLIENT TRACKING ON", "MONITOR", "CLIENT REPLY OFF", "*1\r\n$4\r\nPI"]
    {
        let mut engine = engine();
        let id = engine.open(false);
        if line.starts_with('*') {
            engine.receive(id, line.as_bytes());
        } else {
            ask(&mut engine, id, if line.contains("TRACKING") { "HELLO 3" } else { "PING" });
            ask(&mut engine, id, line);
        }
        assert_eq!(engine.sessions.remember(&engine.acl, &engine.replication, id), None, "{line}");
    }
}

#[test]
fn the_idle_timeout_counts_across_hibernation() {
    let mut before = engine();
    let id = before.open(false);
    let state = before.sessions.remember(&before.acl, &before.replication, id).unwrap();
    let mut after = engine();
    after.set_clock(8_000_000);
    after.configure("timeout", &[b"10"]).unwrap();
    let id = after.open(false);
    assert!(after.resume(id, &state));
    assert_eq!(after.tick(), Some(11_001));
    after.set_clock(11_001_000);
    after.tick();
    assert!(after.sessions.is_to_close(id));
}
