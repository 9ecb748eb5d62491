//! Tests of SAVE, BGSAVE, BGREWRITEAOF and WAITAOF, and of the order of writes to the store.

use crate::engine::tests::{ask, engine, text};
use crate::engine::{Engine, SessionId};
use crate::persist::{Erase, MANIFEST, Mode, Operation, Replies, Store, WriteError};
use std::collections::BTreeMap;

const STORE: Store = Store {
    object: 1 << 20,
    operations: 100,
    bytes: 1 << 20,
    appends: true,
    logs: true,
    eventual: false,
    synchronous: true,
    holds_output: false,
    in_browser: false,
};

/// An engine with an empty store, and a client.
fn persistent_engine(config: &[(&str, &str)]) -> (Engine, SessionId) {
    let mut engine = engine();
    engine.expect_store();
    for (name, value) in config {
        engine.configure(name, &[value.as_bytes()]).unwrap();
    }
    let mut recovery = engine.begin_recovery(STORE, Vec::new(), Mode::Refuse);
    recovery.feed_all(&mut engine, &mut |_, _| None).unwrap();
    engine.end_recovery(recovery, 1_000_000_000);
    settle(&mut engine);
    let session = engine.open(false);
    (engine, session)
}

/// Acknowledges all writes, and runs enough ticks to finish a snapshot.
fn settle(engine: &mut Engine) {
    for _ in 0..50 {
        while engine.next_write(0).is_some() {
            engine.wrote(Ok(()));
        }
        engine.tick();
    }
}

#[test]
fn a_snapshot_leaves_most_ticks_to_clients_that_send_commands() {
    let ticks = |is_busy: bool| {
        let (mut engine, a) = persistent_engine(&[]);
        (0..20_000).for_each(|key| drop(ask(&mut engine, a, &format!("SET key:{key} value:{key}"))));
        ask(&mut engine, a, "BGSAVE");
        let is_done = |_: &u32| {
            if is_busy {
                ask(&mut engine, a, "GET key:1");
            }
            engine.tick();
            while let Some(write) = engine.next_write(0) {
                if write.operations.iter().any(|(_, name, _)| name == MANIFEST) {
                    return true;
                }
                engine.wrote(Ok(()));
            }
            false
        };
        (1..1000).find(is_done).expect("it ends")
    };
    assert!(ticks(true) > 2 * ticks(false));
}

#[test]
fn snapshots_are_started_scheduled_and_rejected_with_the_replies_of_redis() {
    let (mut engine, a) = persistent_engine(&[]);
    assert_eq!(ask(&mut engine, a, "BGSAVE NOW"), "-ERR syntax error\r\n");
    assert_eq!(ask(&mut engine, a, "BGSAVE"), "+Background saving started\r\n");
    assert_eq!(ask(&mut engine, a, "BGSAVE"), "-ERR Background save already in progress\r\n");
    assert_eq!(ask(&mut engine, a, "SAVE"), "-ERR Background save already in progress\r\n");
    assert_eq!(ask(&mut engine, a, "BGREWRITEAOF"), "+Background append only file rewriting scheduled\r\n");
    settle(&mut engine);
    assert_eq!(ask(&mut engine, a, "BGREWRITEAOF"), "+Background append only file rewriting started\r\n");
    assert!(ask(&mut engine, a, "BGREWRITEAOF").contains("already in progress"));
    assert!(ask(&mut engine, a, "BGSAVE").starts_with("-ERR Another child process is active (AOF?)"));
    assert_eq!(ask(&mut engine, a, "BGSAVE SCHEDULE"), "+Background saving scheduled\r\n");
    settle(&mut engine);
    ask(&mut engine, a, "MULTI");
    ask(&mut engine, a, "BGSAVE");
    assert_eq!(ask(&mut engine, a, "EXEC"), "*1\r\n+Background saving scheduled\r\n");
}

#[test]
fn waitaof_replies_when_the_log_is_durable_and_save_when_the_manifest_is_written() {
    let (mut engine, a) = persistent_engine(&[("appendonly", "yes"), ("appendfsync", "no")]);
    ask(&mut engine, a, "SET a 1");
    assert_eq!(ask(&mut engine, a, "WAITAOF 0 0 0"), "*2\r\n:0\r\n:0\r\n");
    assert_eq!(ask(&mut engine, a, "WAITAOF 1 0 0"), "");
    settle(&mut engine);
    assert_eq!(text(&mut engine, a), "*2\r\n:1\r\n:0\r\n");
    assert_eq!(ask(&mut engine, a, "WAITAOF 1 0 0"), "*2\r\n:1\r\n:0\r\n");
    assert_eq!(ask(&mut engine, a, "SAVE"), "");
    settle(&mut engine);
    assert_eq!(text(&mut engine, a), "+OK\r\n");
}

#[test]
fn a_failed_save_returns_an_error_and_rejects_writes_until_one_succeeds() {
    let (mut engine, a) = persistent_engine(&[("save", "900 1")]);
    ask(&mut engine, a, "SET a 1");
    assert_eq!(ask(&mut engine, a, "SAVE"), "");
    assert!(engine.next_write(0).is_some());
    engine.wrote(Err(WriteError::Other("no space".into())));
    assert_eq!(text(&mut engine, a), "-ERR\r\n");
    assert!(ask(&mut engine, a, "SET a 2").starts_with("-MISCONF Redis is configured to save RDB snapshots"));
    assert!(ask(&mut engine, a, "PING").starts_with("-MISCONF"));
    assert_eq!(ask(&mut engine, a, "GET a"), "$1\r\n1\r\n");
    assert_eq!(ask(&mut engine, a, "BGSAVE"), "+Background saving started\r\n");
    settle(&mut engine);
    assert_eq!(ask(&mut engine, a, "SET a 2"), "+OK\r\n");
}

#[test]
fn writes_are_refused_while_the_snapshot_that_begins_the_log_fails() {
    let (mut engine, a) = persistent_engine(&[]);
    ask(&mut engine, a, "SET a 1");
    ask(&mut engine, a, "CONFIG SET appendonly yes");
    for _ in 0..50 {
        engine.tick();
        while engine.next_write(0).is_some() {
            engine.wrote(Err(WriteError::Other("no space".into())));
        }
    }
    assert_eq!(ask(&mut engine, a, "SET a 2"), "-MISCONF Errors writing to the AOF file: no space\r\n");
    assert!(ask(&mut engine, a, "INFO persistence").contains("aof_last_write_status:err"));
    assert_eq!(ask(&mut engine, a, "GET a"), "$1\r\n1\r\n");
    ask(&mut engine, a, "BGREWRITEAOF");
    settle(&mut engine);
    assert_eq!(ask(&mut engine, a, "SET a 2"), "+OK\r\n");
}

#[test]
fn a_save_that_lacked_memory_refuses_no_writes_after_a_later_rewrite() {
    let (mut engine, a) = persistent_engine(&[("save", "900 1")]);
    ask(&mut engine, a, "SET a 1");
    crate::memory::tests::LARGEST.set(1000);
    let mut reply = ask(&mut engine, a, "SAVE");
    settle(&mut engine);
    reply += &text(&mut engine, a);
    assert!(reply.starts_with("-OOM"), "{reply}");
    crate::memory::tests::LARGEST.set(usize::MAX);
    assert!(ask(&mut engine, a, "BGREWRITEAOF").starts_with('+'));
    settle(&mut engine);
    assert_eq!(ask(&mut engine, a, "SET a 2"), "+OK\r\n");
}

/// Acknowledges all writes before the manifest. Returns with the manifest's write in flight.
fn until_the_manifest(engine: &mut Engine) {
    for _ in 0..50 {
        while let Some(write) = engine.next_write(0) {
            if write.operations.iter().any(|(_, name, _)| name == MANIFEST) {
                return;
            }
            engine.wrote(Ok(()));
        }
        engine.tick();
    }
    panic!("no manifest was written");
}

#[test]
fn save_is_not_completed_by_the_manifest_of_an_earlier_snapshot() {
    let (mut engine, a) = persistent_engine(&[]);
    ask(&mut engine, a, "SET a 1");
    ask(&mut engine, a, "BGREWRITEAOF");
    until_the_manifest(&mut engine);
    ask(&mut engine, a, "SET a 2");
    assert_eq!(ask(&mut engine, a, "SAVE"), "");
    engine.wrote(Ok(()));
    assert_eq!(text(&mut engine, a), "", "the rewrite's manifest is not SAVE's");
    until_the_manifest(&mut engine);
    assert_eq!(text(&mut engine, a), "");
    engine.wrote(Ok(()));
    assert_eq!(text(&mut engine, a), "+OK\r\n");
}

#[test]
fn a_restarted_log_does_not_wait_for_writes_of_the_previous_log() {
    let (mut engine, a) = persistent_engine(&[("appendonly", "yes")]);
    ask(&mut engine, a, "SET a 1");
    assert!(engine.next_write(0).is_some());
    ask(&mut engine, a, "CONFIG SET appendonly no");
    ask(&mut engine, a, "SET b 1");
    ask(&mut engine, a, "CONFIG SET appendonly yes");
    engine.tick();
    engine.wrote(Ok(()));
    settle(&mut engine);
    assert!(engine.persist.is_durable());
}

#[test]
fn a_timed_out_waitaof_does_not_affect_the_next_one() {
    let (mut engine, a) = persistent_engine(&[("appendonly", "yes"), ("appendfsync", "no")]);
    ask(&mut engine, a, "SET a 1");
    assert_eq!(ask(&mut engine, a, "WAITAOF 1 0 5"), "");
    let write = engine.next_write(0);
    assert!(write.is_some());
    engine.set_clock(1_000_010_000);
    engine.tick();
    assert_eq!(text(&mut engine, a), "*2\r\n:0\r\n:0\r\n");
    ask(&mut engine, a, "SET a 2");
    assert_eq!(ask(&mut engine, a, "WAITAOF 1 0 0"), "");
    // The first write is durable now, the second is not.
    engine.wrote(Ok(()));
    assert_eq!(text(&mut engine, a), "");
    settle(&mut engine);
    assert_eq!(text(&mut engine, a), "*2\r\n:1\r\n:0\r\n");
}

#[test]
fn an_unblocked_save_returns_null() {
    let (mut engine, a) = persistent_engine(&[]);
    let b = engine.open(false);
    let id = ask(&mut engine, a, "CLIENT ID").trim_matches([':', '\r', '\n']).to_owned();
    assert_eq!(ask(&mut engine, a, "SAVE"), "");
    assert_eq!(ask(&mut engine, b, &format!("CLIENT UNBLOCK {id}")), ":1\r\n");
    assert_eq!(text(&mut engine, a), "$-1\r\n");
}

/// Acknowledges the next write, given `flushing` objects in flight. Returns its object names and whether it is durable.
fn next(engine: &mut Engine, flushing: u32) -> Option<(Vec<String>, bool)> {
    let write = engine.next_write(flushing)?;
    engine.wrote(Ok(()));
    Some((write.operations.into_iter().map(|(_, name, _)| name).collect(), write.durable))
}

#[test]
fn syncs_are_delayed_while_snapshot_objects_flush_unless_a_client_waits() {
    let (mut engine, a) = persistent_engine(&[("appendonly", "yes"), ("appendfsync", "everysec")]);
    ask(&mut engine, a, "SET a 1");
    settle(&mut engine);
    ask(&mut engine, a, "BGSAVE");
    for _ in 0..10 {
        engine.tick();
    }
    assert_eq!(next(&mut engine, 0), Some((Vec::new(), true)), "the log's sync, before its next segment");
    assert_eq!(next(&mut engine, 4), None, "too many objects are in flight");
    let (names, durable) = next(&mut engine, 3).unwrap();
    assert!(names[0].starts_with("chunk/") && !durable);
    assert_eq!(next(&mut engine, 1), None, "all chunks must be stored before the manifest");
    // The log is still written meanwhile. Only its sync is delayed.
    ask(&mut engine, a, "SET a 2");
    let (names, durable) = next(&mut engine, 1).unwrap();
    assert!(names[0].starts_with("log/") && !durable);
    engine.set_clock(1_002_000_000);
    engine.tick();
    assert_eq!(next(&mut engine, 1), None);
    assert_eq!(next(&mut engine, 0), Some((Vec::new(), true)), "the log's sync");
    assert_eq!(next(&mut engine, 0), Some((Vec::new(), true)), "the chunks'");
    assert_eq!(next(&mut engine, 0), Some((vec![MANIFEST.to_owned()], true)));
    // Obsolete objects are deleted once nothing is in flight.
    engine.tick();
    assert_eq!(next(&mut engine, 1), None);
    assert!(next(&mut engine, 0).is_some());
    // A client that waits for SAVE is not delayed by objects in flight.
    ask(&mut engine, a, "SET a 3");
    settle(&mut engine);
    assert_eq!(ask(&mut engine, a, "SAVE"), "");
    while next(&mut engine, 9).is_some() {}
    assert_eq!(text(&mut engine, a), "+OK\r\n");
}

#[test]
fn appendonly_is_rejected_if_the_store_supports_no_log() {
    let mut engine = engine();
    engine.expect_store();
    let mut recovery = engine.begin_recovery(Store { logs: false, eventual: true, ..STORE }, Vec::new(), Mode::Refuse);
    recovery.feed_all(&mut engine, &mut |_, _| None).unwrap();
    engine.end_recovery(recovery, 1_000_000_000);
    let a = engine.open(false);
    let refused = ask(&mut engine, a, "CONFIG SET appendonly yes");
    assert!(refused.contains("'appendonly') - this storage supports only snapshots"), "{refused}");
    assert_eq!(ask(&mut engine, a, "CONFIG GET appendonly"), "*2\r\n$10\r\nappendonly\r\n$2\r\nno\r\n");
    assert_eq!(ask(&mut engine, a, "CONFIG SET appendonly no"), "+OK\r\n");
}

#[test]
fn the_log_size_includes_writes_during_a_rewrite() {
    let (mut engine, a) = persistent_engine(&[("appendonly", "yes"), ("appendfsync", "always")]);
    let bytes = |engine: &mut Engine| {
        let info = ask(engine, a, "INFO persistence");
        let field = |name: &str| -> u64 {
            let line = info.lines().find_map(|line| line.strip_prefix(name)).expect("the field");
            line.parse().expect("a number")
        };
        field("aof_current_size:") - field("aof_base_size:")
    };
    ask(&mut engine, a, "SET a 1");
    settle(&mut engine);
    assert!(bytes(&mut engine) > 0);
    ask(&mut engine, a, "BGREWRITEAOF");
    ask(&mut engine, a, "SET b 1");
    while next(&mut engine, 0).is_some() {}
    settle(&mut engine);
    assert!(bytes(&mut engine) > 0, "the second SET follows the snapshot");
    ask(&mut engine, a, "BGREWRITEAOF");
    settle(&mut engine);
    assert_eq!(bytes(&mut engine), 0);
}

#[test]
fn shutdown_save_writes_a_snapshot_beside_the_log() {
    let (mut engine, a) = persistent_engine(&[("appendonly", "yes")]);
    let saved = |engine: &mut Engine| {
        let goal = engine.request_durable(Erase::Nothing);
        for _ in 0..50 {
            while let Some(write) = engine.next_write(0) {
                engine.wrote(Ok(()));
                if write.operations.iter().any(|(_, name, _)| name == MANIFEST) {
                    assert_eq!(engine.persist.is_reached(goal), Ok(true));
                    return true;
                }
            }
            engine.tick();
        }
        false
    };
    ask(&mut engine, a, "SET a 1");
    assert!(!saved(&mut engine), "the log has it");
    ask(&mut engine, a, "SHUTDOWN SAVE");
    assert!(saved(&mut engine));
}

#[test]
fn all_data_is_rewritten_after_the_store_was_emptied() {
    let (mut engine, a) = persistent_engine(&[("appendonly", "yes"), ("appendfsync", "always")]);
    ask(&mut engine, a, "SET a 1");
    settle(&mut engine);
    ask(&mut engine, a, "SET b 2");
    // This write is in flight, and is lost with the old contents of the store.
    assert!(engine.next_write(0).is_some());
    engine.persist.rewrite_store(&mut engine.keyspace);
    ask(&mut engine, a, "SET c 3");
    assert!(engine.persist.replies() == Replies::Held);
    let mut objects = std::collections::BTreeMap::<String, Vec<u8>>::new();
    for _ in 0..50 {
        while let Some(write) = engine.next_write(0) {
            for (operation, name, bytes) in write.operations {
                match operation {
                    Operation::Put => drop(objects.insert(name, bytes)),
                    Operation::Append => objects.entry(name).or_default().extend(bytes),
                    Operation::Delete => drop(objects.remove(&name)),
                    Operation::Clear => objects.clear(),
                }
            }
            engine.wrote(Ok(()));
        }
        engine.tick();
    }
    assert!(engine.persist.replies() == Replies::Free);
    let mut next = self::engine();
    next.expect_store();
    next.configure("appendonly", &[b"yes"]).unwrap();
    let mut recovery = next.begin_recovery(STORE, objects.keys().cloned().collect(), Mode::Refuse);
    recovery.feed_all(&mut next, &mut |_, name| objects.get(name).cloned()).unwrap();
    next.end_recovery(recovery, 1_000_000_000);
    let session = next.open(false);
    assert_eq!(ask(&mut next, session, "MGET a b c"), "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n");
}

/// Applies all writes to an in-memory store.
fn write_to_store(engine: &mut Engine, store: &mut BTreeMap<String, Vec<u8>>) {
    for _ in 0..50 {
        while let Some(write) = engine.next_write(0) {
            for (operation, name, bytes) in write.operations {
                match operation {
                    Operation::Put => drop(store.insert(name, bytes)),
                    Operation::Append => store.entry(name).or_default().extend(bytes),
                    Operation::Delete => drop(store.remove(&name)),
                    Operation::Clear => store.clear(),
                }
            }
            engine.wrote(Ok(()));
        }
        engine.tick();
    }
}

/// Applies all writes to the store, and recovers a new engine from it.
fn reopened(engine: &mut Engine, store: &mut BTreeMap<String, Vec<u8>>) -> (Engine, SessionId) {
    reopened_after(engine, store, &[])
}

/// Like [`reopened`], but the new engine is a replica of `master`, unless that is empty.
fn reopened_after(engine: &mut Engine, store: &mut BTreeMap<String, Vec<u8>>, master: &[u8]) -> (Engine, SessionId) {
    write_to_store(engine, store);
    let mut next = self::engine();
    next.expect_store();
    next.configure("appendonly", &[b"yes"]).unwrap();
    if !master.is_empty() {
        next.configure("replicaof", &[master]).unwrap();
    }
    let mut recovery = next.begin_recovery(STORE, store.keys().cloned().collect(), Mode::Refuse);
    recovery.feed_all(&mut next, &mut |_, name| store.get(name).cloned()).unwrap();
    next.end_recovery(recovery, 1_000_000_000);
    let session = next.open(false);
    (next, session)
}

#[test]
fn functions_persist_in_the_log_and_in_snapshots() {
    let load = |name: &str| {
        let program = format!("redis.register_function('{name}', function() return '{name}' end)");
        format!("FUNCTION LOAD \"#!lua name={name}\\n{program}\"")
    };
    let mut store = BTreeMap::new();
    let (mut engine, a) = reopened(&mut engine(), &mut store);
    assert_eq!(ask(&mut engine, a, &load("one")), "$3\r\none\r\n");
    let (mut engine, a) = reopened(&mut engine, &mut store);
    assert_eq!(ask(&mut engine, a, "FCALL one 0"), "$3\r\none\r\n");
    ask(&mut engine, a, "BGREWRITEAOF");
    let (mut engine, a) = reopened(&mut engine, &mut store);
    assert!(ask(&mut engine, a, "INFO memory").contains("number_of_functions:1\r\n"));
    assert_eq!(ask(&mut engine, a, "FCALL one 0"), "$3\r\none\r\n");
    ask(&mut engine, a, &load("two"));
    ask(&mut engine, a, "FUNCTION DELETE one\r\nFLUSHALL");
    let (mut engine, a) = reopened(&mut engine, &mut store);
    assert_eq!(ask(&mut engine, a, "FCALL two 0"), "$3\r\ntwo\r\n");
    assert_eq!(ask(&mut engine, a, "FCALL one 0"), "-ERR Function not found\r\n");
}

#[test]
fn a_replica_that_restarted_as_a_master_does_not_resume_its_old_stream() {
    let mut store = BTreeMap::new();
    let (mut engine, _) = reopened_after(&mut engine(), &mut store, b"host 1");
    engine.tick();
    let mut link = None;
    while let Some(id) = engine.next_listed() {
        link = engine.sessions.take_address(id).map(|_| id).or(link);
    }
    let history = "a".repeat(40);
    let file = crate::rdb::file::FileWriter::for_replicas(0)
        .next(&self::engine().keyspace, usize::MAX)
        .expect("enough memory");
    let head = format!("+PONG\r\n+OK\r\n+OK\r\n+FULLRESYNC {history} 0\r\n${}\r\n", file.len());
    engine.receive(link.unwrap(), &[head.as_bytes(), &file].concat());
    write_to_store(&mut engine, &mut store);
    engine.receive(link.unwrap(), b"SET a 1\r\n");
    let follows = |engine: &Engine| engine.info(|name| name == "replication").contains(&history);
    let (mut engine, _) = reopened_after(&mut engine, &mut store, b"host 1");
    assert!(follows(&engine), "it resumes the old stream");
    let (mut engine, a) = reopened(&mut engine, &mut store);
    assert_eq!(ask(&mut engine, a, "GET a\r\nSET b 1"), "$1\r\n1\r\n+OK\r\n");
    let (engine, _) = reopened_after(&mut engine, &mut store, b"host 1");
    assert!(!follows(&engine));
}

#[test]
fn commands_get_a_loading_error_during_recovery() {
    let mut engine = engine();
    engine.configure("maxmemory", &[b"1"]).unwrap();
    let a = engine.open(false);
    let mut recovery = engine.begin_recovery(STORE, Vec::new(), Mode::Refuse);
    for line in ["PING", "SET a 1", "GET a", "REPLICAOF host 1"] {
        assert_eq!(ask(&mut engine, a, line), "-LOADING Redis is loading the dataset in memory\r\n");
    }
    assert!(ask(&mut engine, a, "INFO persistence").contains("loading:1"));
    engine.tick();
    recovery.feed_all(&mut engine, &mut |_, _| None).unwrap();
    engine.end_recovery(recovery, 1_000_000_000);
    assert_eq!(ask(&mut engine, a, "PING"), "+PONG\r\n");
}
