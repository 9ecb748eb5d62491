//! Tests of TIME, SHUTDOWN, LOLWUT, DEBUG and the HELP subcommands.

use crate::engine::tests::{ask, engine, text};

#[test]
fn time_returns_the_clock_that_the_host_set() {
    let mut engine = engine();
    let id = engine.open(false);
    engine.set_clock(1_700_000_000_000_123);
    assert_eq!(ask(&mut engine, id, "TIME"), "*2\r\n$10\r\n1700000000\r\n$3\r\n123\r\n");
    assert_eq!(ask(&mut engine, id, "ROLE"), "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n");
}

#[test]
fn a_requested_shutdown_can_be_aborted() {
    let mut engine = engine();
    let (a, b) = (engine.open(false), engine.open(false));
    for line in ["SHUTDOWN foo", "SHUTDOWN SAVE NOSAVE", "SHUTDOWN ABORT NOW"] {
        assert_eq!(ask(&mut engine, a, line), "-ERR syntax error\r\n");
    }
    assert_eq!(ask(&mut engine, a, "SHUTDOWN ABORT"), "-ERR No shutdown in progress.\r\n");
    assert!(ask(&mut engine, a, "SHUTDOWN SAVE").starts_with("-ERR Errors trying to SHUTDOWN"));
    assert!(!engine.shutdown.is_requested());
    assert_eq!(ask(&mut engine, a, "SHUTDOWN NOSAVE NOW"), "");
    assert!(engine.shutdown.is_requested());
    assert_eq!(ask(&mut engine, b, "SHUTDOWN ABORT"), "+OK\r\n");
    assert!(!engine.shutdown.is_requested());
}

#[test]
fn a_shutdown_whose_writes_fail_is_aborted_with_an_error_unless_forced() {
    let mut engine = engine();
    let (a, b) = (engine.open(false), engine.open(false));
    assert!(engine.refuse_shutdown(), "a shutdown by signal is aborted too");
    assert_eq!(ask(&mut engine, a, "SHUTDOWN"), "");
    assert!(engine.refuse_shutdown() && !engine.shutdown.is_requested());
    assert_eq!(text(&mut engine, a), "-ERR Errors trying to SHUTDOWN. Check logs.\r\n");
    assert_eq!(ask(&mut engine, a, "PING"), "+PONG\r\n");
    assert_eq!(ask(&mut engine, a, "SHUTDOWN FORCE"), "");
    assert!(!engine.refuse_shutdown() && engine.shutdown.is_requested());
    assert_eq!(text(&mut engine, a), "");
    assert_eq!(ask(&mut engine, b, "SHUTDOWN ABORT"), "+OK\r\n");
    assert!(engine.refuse_shutdown());
    assert_eq!(text(&mut engine, a), "", "its request was already aborted");
}

#[test]
fn lolwut_shows_the_version_and_does_not_advance_the_rng() {
    let mut engine = engine();
    let id = engine.open(false);
    let mut untouched = engine.keyspace.rng.clone();
    assert!(ask(&mut engine, id, "LOLWUT").contains("Redis ver. 7.4.0\n"));
    assert_eq!(engine.keyspace.rng.next_u64(), untouched.next_u64());
    assert!(ask(&mut engine, id, "LOLWUT VERSION x").starts_with("-ERR value is not an integer"));
}

#[test]
fn debug_requires_enable_debug_command() {
    let mut engine = engine();
    let (near, far, inside) = (engine.open(false), engine.open(false), engine.open(true));
    engine.sessions.get_mut(near).unwrap().address = "127.0.0.1:5".into();
    engine.sessions.get_mut(far).unwrap().address = "10.0.0.1:5".into();
    let tries = |engine: &mut crate::engine::Engine| {
        [near, far, inside].map(|id| ask(engine, id, "DEBUG SET-ACTIVE-EXPIRE 1").starts_with("+OK"))
    };
    assert_eq!(tries(&mut engine), [false, false, false]);
    engine.configure("enable-debug-command", &[b"local"]).unwrap();
    assert_eq!(tries(&mut engine), [true, false, true]);
    engine.configure("enable-debug-command", &[b"yes"]).unwrap();
    assert_eq!(tries(&mut engine), [true, true, true]);
}

#[test]
fn debug_subcommands_inspect_and_change_state() {
    let mut engine = engine();
    engine.configure("enable-debug-command", &[b"yes"]).unwrap();
    let id = engine.open(false);
    assert_eq!(ask(&mut engine, id, "DEBUG OBJECT k"), "-ERR no such key\r\n");
    assert_eq!(ask(&mut engine, id, "SET k:1 old"), "+OK\r\n");
    assert_eq!(ask(&mut engine, id, "DEBUG POPULATE 3 k 9"), "+OK\r\n");
    assert_eq!(ask(&mut engine, id, "GET k:1"), "$3\r\nold\r\n");
    assert_eq!(ask(&mut engine, id, "GET k:2"), "$9\r\nvalue:2\0\0\r\n");
    assert!(
        ask(&mut engine, id, "DEBUG OBJECT k:1")
            .starts_with("+Value refcount:1 encoding:embstr serializedlength:4 lru:")
    );
    assert_eq!(ask(&mut engine, id, "DEBUG LISTPACK k:1"), "-ERR Not a listpack encoded object.\r\n");
    assert_eq!(ask(&mut engine, id, "DEBUG RELOAD MERGE"), "+OK\r\n");
    assert!(ask(&mut engine, id, "DEBUG RELOAD NOSAVE").starts_with("-ERR Error trying to load the RDB dump"));
    let histories = ["DEBUG RELOAD", "DEBUG CHANGE-REPL-ID"].map(|line| {
        assert_eq!(ask(&mut engine, id, line), "+OK\r\n");
        ask(&mut engine, id, "INFO replication")
    });
    assert_ne!(histories[0], histories[1]);
    assert_eq!(ask(&mut engine, id, "DEBUG ERROR \"MY error\""), "-MY error\r\n");
    assert_eq!(ask(&mut engine, id, "DEBUG PROTOCOL map"), "*6\r\n:0\r\n:0\r\n:1\r\n:1\r\n:2\r\n:0\r\n");
    engine.sessions.get_mut(id).unwrap().resp3 = true;
    assert_eq!(ask(&mut engine, id, "DEBUG PROTOCOL map"), "%3\r\n:0\r\n#f\r\n:1\r\n#t\r\n:2\r\n#f\r\n");
    assert!(
        ask(&mut engine, id, "DEBUG foo").starts_with("-ERR unknown subcommand or wrong number of arguments for 'foo'")
    );
    assert!(ask(&mut engine, id, "DEBUG SLEEP 1").starts_with("-ERR DEBUG SLEEP is not available"));
    assert_eq!(ask(&mut engine, id, "DEBUG SET-ACTIVE-EXPIRE 0"), "+OK\r\n");
    ask(&mut engine, id, "PEXPIRE k:1 1");
    engine.set_clock(engine.keyspace.now_us() + 5000);
    engine.tick();
    assert_eq!(ask(&mut engine, id, "DBSIZE"), ":3\r\n");
    assert_eq!(ask(&mut engine, id, "GET k:1"), "_\r\n");
    assert_eq!(text(&mut engine, id), "");
}

#[test]
fn help_is_generated_from_the_command_table() {
    let mut engine = engine();
    let id = engine.open(false);
    for container in ["CLIENT", "CONFIG", "PUBSUB"] {
        let help = ask(&mut engine, id, &format!("{container} HELP"));
        assert!(help.contains(&format!("+{container} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:\r\n")));
        assert!(help.contains("+HELP\r\n+    "), "{help}");
    }
}
