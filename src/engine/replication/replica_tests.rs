//! A replica's timing, on a simulated clock: retries, and the expiration of its own keys.

use crate::engine::tests::engine;
use crate::engine::tests::simulation::Net;

/// The seconds at which a replica connects to a master that always sends `snapshot` and then closes the connection.
fn attempts(snapshot: &str, seconds: i64) -> Vec<i64> {
    let mut replica = engine();
    let start = replica.keyspace.now_us();
    let reply = format!("+PONG\r\n+OK\r\n+OK\r\n+FULLRESYNC {} 0\r\n$100\r\n{snapshot}", "a".repeat(40));
    replica.follow(b"host", 1);
    let mut attempts = Vec::new();
    for second in 0..seconds {
        replica.set_clock(start + second * 1_000_000);
        replica.tick();
        if let Some(link) = replica.replication.master.as_ref().and_then(|master| master.link) {
            attempts.push(second);
            replica.receive(link, reply.as_bytes());
            replica.close(link);
            // A client that waits for the master does not shorten the delay.
            if attempts.len() > 3 {
                replica.replication.keep_link(1000, replica.keyspace.now());
            }
        }
    }
    attempts
}

#[test]
fn failed_full_synchronizations_back_off() {
    assert_eq!(attempts("REDIS0099", 1200), [0, 2, 6, 14, 30, 62, 126, 254, 510, 810, 1110]);
    assert_eq!(attempts("REDIS0010", 30), [0, 1, 2, 3, 5, 9, 17]);
}

fn writable_replica() -> Net {
    let mut net = Net::new(2, 1);
    net.ask(1, "CONFIG SET replica-read-only no");
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net
}

#[test]
fn a_writable_replica_expires_its_own_keys_wherever_they_move() {
    let mut net = writable_replica();
    let lines = "SET renamed 1 PX 50|RENAME renamed other|COPY other copy|SET moved 1 PX 50|MOVE moved 1|SET later 1 PX 50|\
         PEXPIRE later 5000|HSET h a 1|HPEXPIRE h 50 FIELDS 1 a|SWAPDB 0 2|CONFIG SET replica-read-only yes|SELECT 2";
    lines.split('|').for_each(|line| assert!(!net.ask(1, line).starts_with('-'), "{line}"));
    let keys = |net: &Net| [1, 2].map(|db| net.servers[1].keyspace.database(db).len());
    assert_eq!(keys(&net), [1, 4]);
    net.pass(200);
    assert_eq!(keys(&net), [0, 1]);
    net.pass(5000);
    assert_eq!(keys(&net), [0, 0]);
    assert_eq!(net.servers[1].keyspace.next_expiry(), None);
}

#[test]
fn a_write_on_a_replica_does_not_see_an_expired_field() {
    let mut net = writable_replica();
    net.ask(0, "HSET h a 5 b 5");
    net.ask(0, "HPEXPIRE h 50 FIELDS 1 a");
    net.shift_clock(1, 100);
    assert_eq!(net.ask(1, "HGET h a"), "$-1\r\n");
    assert_eq!(net.ask(1, "HINCRBY h a 1"), ":1\r\n");
    assert_eq!(net.ask(1, "HLEN h"), ":2\r\n");
}

#[test]
fn deleted_keys_leave_a_writable_replicas_schedule() {
    let mut net = writable_replica();
    net.ask(1, "SET a 1 EX 1000");
    assert!(net.servers[1].keyspace.next_expiry().is_some());
    net.ask(1, "DEL a");
    assert_eq!(net.servers[1].keyspace.next_expiry(), None);
}

#[test]
fn the_middle_of_a_chain_waits_for_its_replica_and_resumes_after_an_abort() {
    let mut net = Net::new(3, 1);
    for (replica, master) in [(1, 0), (2, 1)] {
        net.ask(replica, &format!("REPLICAOF host {master}"));
        net.pass(1);
    }
    net.ask(0, "SET a 1");
    net.servers[1].shutdown.request_by_signal(b"default");
    assert_eq!(net.servers[1].may_end(), Some(false));
    net.ask(0, "SET a 2");
    net.pass(1000);
    assert_eq!(net.servers[1].may_end(), Some(true));
    assert_eq!(net.offset(1), net.offset(2));
    net.ask(1, "SHUTDOWN ABORT");
    assert_eq!(net.servers[1].may_end(), None);
    net.pass(1);
    assert_eq!(net.ask(2, "GET a"), "$1\r\n2\r\n");
}

#[test]
fn waitaof_does_not_count_a_replica_without_a_log() {
    let mut net = Net::new(2, 1);
    net.ask(0, "SET a 1");
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    assert_eq!(net.ask(0, "WAITAOF 0 0 0"), "*2\r\n:0\r\n:0\r\n");
}
