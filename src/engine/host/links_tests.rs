//! Tests of outgoing connections to other servers, through DEBUG LINK.

use crate::engine::tests::{ask, engine, text};
use crate::engine::{Engine, SessionId};

/// An engine with DEBUG enabled, and a client.
fn debug_engine() -> (Engine, SessionId) {
    let mut engine = engine();
    engine.configure("enable-debug-command", &[b"yes"]).unwrap();
    let client = engine.open(false);
    (engine, client)
}

/// The next session that wants to connect, and its destination.
fn dialed(engine: &mut Engine) -> (SessionId, (String, u16)) {
    while let Some(id) = engine.next_listed() {
        if let Some(address) = engine.sessions.take_address(id) {
            return (id, address);
        }
    }
    panic!("no session wants to connect")
}

#[test]
fn a_pipeline_continues_after_the_remote_reply() {
    let ((mut here, client), mut there) = (debug_engine(), engine());
    assert_eq!(ask(&mut here, client, "DEBUG LINK other 6379 RPUSH list a b\r\nPING"), "");
    let (link, address) = dialed(&mut here);
    assert_eq!(address, ("other".into(), 6379));
    assert_eq!(here.sessions.take_address(link), None);
    let server = there.open(false);
    there.receive(server, here.sessions.output(link));
    let reply = text(&mut there, server);
    // The reply arrives one byte at a time.
    reply.bytes().for_each(|byte| here.receive(link, &[byte]));
    assert_eq!(text(&mut here, client), ":2\r\n+PONG\r\n");
    assert!(here.sessions.is_to_close(link));
    assert_eq!(ask(&mut there, server, "LLEN list"), ":2\r\n");
}

#[test]
fn a_truncated_or_invalid_remote_reply_is_an_io_error() {
    let (mut engine, client) = debug_engine();
    for garbage in [None, Some(b"HTTP/1.1 400 Bad Request\r\n")] {
        assert_eq!(ask(&mut engine, client, "DEBUG LINK other 6379 PING"), "");
        let (link, _) = dialed(&mut engine);
        match garbage {
            Some(bytes) => engine.receive(link, bytes),
            None => engine.receive(link, b"+PO"),
        }
        assert_eq!(engine.sessions.is_to_close(link), garbage.is_some());
        engine.close(link);
        assert!(text(&mut engine, client).starts_with("-IOERR "));
    }
}

#[test]
fn a_link_closes_when_its_client_disconnects() {
    let (mut engine, client) = debug_engine();
    ask(&mut engine, client, "DEBUG LINK other 6379 PING");
    let (link, _) = dialed(&mut engine);
    engine.close(client);
    let next = engine.open(false);
    assert!(next == client && engine.sessions.is_to_close(link));
    engine.receive(link, b"+PONG\r\n");
    engine.close(link);
    assert_eq!(text(&mut engine, next), "");
}
