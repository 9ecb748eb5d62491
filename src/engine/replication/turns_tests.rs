//! Replicas without a permanent outgoing connection: those that poll their master, and those that the master connects
//! to.

use crate::engine::tests::simulation::Net;
use crate::engine::tests::{ask, text};

#[test]
fn a_polling_replica_catches_up_and_disconnects() {
    let mut net = Net::new(2, 1);
    net.ask(0, "SET a 1");
    net.servers[1].replication.follow_in_turns(5000);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net.collect();
    assert_eq!((net.connection_count(), net.ask(1, "GET a")), (0, "$1\r\n1\r\n".into()));
    net.ask(0, "SET a 2");
    net.pass(4000);
    assert_eq!(net.ask(1, "GET a"), "$1\r\n1\r\n", "the next poll is not due");
    net.pass(1001);
    net.collect();
    assert_eq!((net.connection_count(), net.ask(1, "GET a")), (0, "$1\r\n2\r\n".into()));
    assert_eq!(net.servers[0].replication.syncs, [1, 1, 0]);
    // `keep_link` connects at once, and keeps the connection open for the given time.
    net.ask(0, "SET a 3");
    let now = net.servers[1].keyspace.now();
    net.servers[1].replication.keep_link(1500, now);
    net.pass(1);
    net.ask(0, "SET a 4");
    assert_eq!((net.connection_count(), net.ask(1, "GET a")), (1, "$1\r\n4\r\n".into()));
    net.pass(1000);
    net.pass(1000);
    assert_eq!(net.connection_count(), 0);
    assert_eq!(net.digest(0), net.digest(1));
}

#[test]
fn a_polling_replica_disconnects_from_an_idle_master_whose_offset_is_unknown() {
    let mut net = Net::new(2, 1);
    net.ask(0, "SET a 1");
    net.ask(0, "ACL SETUSER default -info");
    net.servers[1].replication.follow_in_turns(5000);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    assert_eq!((net.connection_count(), net.ask(1, "GET a")), (1, "$1\r\n1\r\n".into()));
    net.pass(1000);
    net.pass(1000);
    assert_eq!(net.connection_count(), 0);
}

/// Connects server 0 to server 1 as its master. Returns the session on server 1.
fn feed(net: &mut Net) -> u32 {
    let [master, replica] = [0, 1].map(|at| net.servers[at].open(false));
    net.connect((1, replica), (0, master));
    net.servers[1].receive(replica, b"REPLCONF FEED 1\r\n");
    net.settle();
    replica
}

#[test]
fn a_replica_accepts_a_feed_from_its_master_and_can_hibernate() {
    let mut net = Net::new(3, 1);
    net.ask(0, "SELECT 2");
    net.ask(0, "SET a 1");
    let client = net.servers[1].open(false);
    assert!(ask(&mut net.servers[1], client, "REPLCONF FEED 1").starts_with("-ERR This server does not accept a feed"));
    net.ask(1, "REPLICAOF feed 0");
    net.pass(1);
    assert_eq!(net.connection_count(), 0, "the replica does not connect");
    let session = feed(&mut net);
    net.ask(0, "SET b 1");
    assert_eq!(net.digest(0), net.digest(1));
    assert_eq!(net.servers[1].replication.next_tick(net.servers[1].keyspace.now()), None, "no timer is pending");
    let kept = net.servers[1].sessions.remember(&net.servers[1].acl, &net.servers[1].replication, session).unwrap();
    // A session with a partial command cannot be serialized.
    net.servers[1].receive(session, b"*1\r\n$4\r\n");
    assert_eq!(net.servers[1].sessions.remember(&net.servers[1].acl, &net.servers[1].replication, session), None);
    net.servers[1].receive(session, b"PING\r\n");
    let later = net.servers[1].sessions.remember(&net.servers[1].acl, &net.servers[1].replication, session).unwrap();
    assert_ne!(kept, later);
    // The session resumes only from a state that matches the replica's current offset.
    let again = net.servers[1].open(false);
    assert!(!net.servers[1].resume(again, &kept));
    assert!(net.servers[1].resume(again, &later));
    net.servers[1].receive(again, b"*3\r\n$3\r\nSET\r\n$1\r\nc\r\n$1\r\n1\r\n");
    net.ask(1, "SELECT 2");
    assert_eq!(net.ask(1, "GET c"), "$1\r\n1\r\n");
    assert_eq!(text(&mut net.servers[1], again), "");
    for cut in 0..8 {
        assert!(!net.servers[1].resume(again, &later[..cut]), "cut at {cut}");
    }
}

#[test]
fn a_broken_feed_resumes_with_a_partial_resync() {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF feed 0");
    feed(&mut net);
    net.cut(0);
    net.ask(0, "SET a 1");
    feed(&mut net);
    assert_eq!(net.digest(0), net.digest(1));
    assert_eq!(net.servers[0].replication.syncs, [1, 1, 0]);
}

#[test]
fn a_feed_is_disconnected_while_its_replica_backs_off() {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF feed 0");
    let session = feed(&mut net);
    net.servers[1].receive(session, b"*1\r\n$x\r\n");
    net.settle();
    net.ask(0, "SET a 1");
    feed(&mut net);
    assert!(net.ask(1, "INFO replication").contains("master_sync_last_error:Protocol error"));
    assert_eq!(net.servers[0].replication.syncs, [1, 0, 0]);
    net.pass(1000);
    feed(&mut net);
    assert_eq!(net.digest(0), net.digest(1));
    assert!(!net.ask(1, "INFO replication").contains("master_sync_last_error"));
}
