//! Replication between engines on the simulated network.

use crate::engine::Engine;
use crate::engine::tests::simulation::{CLIENT, Net};
use crate::engine::tests::{ask, engine, text};

#[test]
fn a_replica_receives_existing_data_and_later_writes() {
    let mut net = Net::new(2, 1);
    net.ask(0, "SET a 1");
    net.ask(0, "SELECT 3");
    net.ask(0, "RPUSH list x y z");
    assert_eq!(net.ask(1, "REPLICAOF host 0"), "+OK\r\n");
    net.pass(1);
    assert!(net.ask(1, "INFO replication").contains("master_link_status:up"));
    assert_eq!(net.digest(0), net.digest(1));
    for line in
        ["LPOP list", "SET b 2 EX 100", "MULTI", "INCR n", "SADD s 1 2 3", "SPOP s", "EXEC", "FLUSHDB", "SET c 1"]
    {
        net.ask(0, line);
        assert_eq!(net.digest(0), net.digest(1), "{line}");
    }
    assert!(net.ask(1, "SET a 2").starts_with("-READONLY"));
    assert_eq!(net.ask(0, "WAIT 1 0"), "");
    assert_eq!(net.heard(0), ":1\r\n");
}

#[test]
fn writes_are_replicated_right_after_another_replica_exceeds_its_output_limit() {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net.ask(0, "CONFIG SET repl-backlog-size 16kb client-output-buffer-limit \"replica 30000 0 0\"");
    let stalled = net.at(0).open(false);
    net.at(0).receive(stalled, b"PSYNC ? -1\r\n");
    let value = "v".repeat(20_000);
    net.ask(0, &format!("SET first {value}"));
    // The host has not closed the stalled replica's session when the last two writes arrive.
    net.tell(0, &format!("SET second {value}"));
    assert!(net.at(0).sessions.is_to_close(stalled));
    net.tell(0, "SET plain 1");
    net.ask(0, "SET expiring 1 EX 100");
    assert_eq!(net.ask(1, "EXISTS second plain expiring"), ":3\r\n");
}

#[test]
fn a_broken_link_resumes_with_a_partial_resync() {
    let mut net = Net::new(3, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net.ask(2, "REPLICAOF host 1");
    net.pass(1);
    net.ask(0, "SET a 1");
    assert_eq!(net.digest(0), net.digest(2));
    for place in [0, 0] {
        net.cut(place);
        net.ask(0, "INCR a");
    }
    net.pass(1000);
    net.pass(1000);
    assert_eq!(net.ask(2, "GET a"), "$1\r\n3\r\n");
    assert_eq!(net.servers[0].replication.syncs, [1, 1, 0]);
    assert_eq!(net.servers[1].replication.syncs, [1, 1, 0]);
}

#[test]
fn the_old_master_and_its_replicas_resync_partially_with_a_promoted_replica() {
    let mut net = Net::new(3, 1);
    for replica in [1, 2] {
        net.ask(replica, "REPLICAOF host 0");
    }
    net.pass(1);
    net.ask(0, "SET a 1");
    net.ask(1, "REPLICAOF NO ONE");
    net.ask(1, "SET b 1");
    for other in [0, 2] {
        net.ask(other, "REPLICAOF host 1");
        net.pass(1);
        assert_eq!(net.digest(1), net.digest(other));
    }
    net.ask(1, "SET c 1");
    assert_eq!(net.ask(0, "GET c"), "$1\r\n1\r\n");
    assert_eq!(net.servers[1].replication.syncs, [0, 2, 0]);
}

#[test]
fn expired_keys_are_hidden_by_a_replica_and_deleted_by_its_master() {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net.ask(0, "SET a 1 PX 500");
    net.wait(1, 600);
    assert_eq!(net.ask(1, "GET a"), "$-1\r\n");
    assert_eq!(net.ask(1, "EXISTS a"), ":0\r\n");
    assert_eq!(net.ask(1, "DBSIZE"), ":1\r\n");
    // The key has not expired on the master.
    net.ask(0, "APPEND a 2");
    net.ask(0, "PERSIST a");
    assert_eq!(net.ask(1, "GET a"), "$2\r\n12\r\n");
    net.ask(0, "PEXPIRE a 1");
    net.pass(200);
    assert_eq!(net.ask(1, "DBSIZE"), ":0\r\n");
}

#[test]
fn expired_hash_fields_are_hidden_by_a_replica() {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net.ask(0, "HSET h a 1 b 2");
    net.ask(0, "HPEXPIRE h 500 FIELDS 1 a");
    net.shift_clock(1, 600);
    assert_eq!(net.ask(1, "HGETALL h"), "*2\r\n$1\r\nb\r\n$1\r\n2\r\n");
    assert_eq!(net.ask(1, "HGET h a"), "$-1\r\n");
    assert_eq!(net.digest(0), net.digest(1));
    net.ask(0, "HINCRBY h a 4");
    net.ask(0, "HPERSIST h FIELDS 1 a");
    assert_eq!(net.ask(1, "HGET h a"), "$1\r\n5\r\n");
    assert_eq!(net.digest(0), net.digest(1));
}

#[test]
fn failover_promotes_a_replica_once_it_has_caught_up() {
    let mut net = Net::new(2, 1);
    assert_eq!(net.ask(0, "FAILOVER"), "-ERR FAILOVER requires connected replicas.\r\n");
    net.ask(1, "REPLCONF listening-port 1");
    let config = net.servers[1].configure("replica-announce-port", &[b"1"]);
    config.unwrap();
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net.ask(0, "SET a 1");
    assert_eq!(net.ask(0, "FAILOVER TO elsewhere 1"), "-ERR FAILOVER target HOST and PORT is not a replica.\r\n");
    assert_eq!(net.ask(0, "FAILOVER TIMEOUT 5000"), "+OK\r\n");
    // A write waits, and is rejected once this server has become a replica.
    assert_eq!(net.ask(0, "SET a 2"), "");
    assert!(net.servers[0].info(|name| name == "replication").contains("waiting-for-sync"));
    for _ in 0..4 {
        net.pass(1000);
    }
    assert!(net.heard(0).starts_with("-READONLY"));
    assert!(net.ask(1, "ROLE").contains("master"));
    assert_eq!(net.ask(1, "SET a 3"), "+OK\r\n");
    assert_eq!(net.ask(0, "GET a"), "$1\r\n3\r\n");
    assert_eq!(net.servers[1].replication.syncs, [0, 1, 0]);
}

#[test]
fn a_snapshot_stays_consistent_during_writes() {
    let mut net = Net::new(3, 1);
    net.tell(0, "DEBUG POPULATE 20000");
    for replica in [1, 2] {
        net.tell(replica, "REPLICAOF host 0");
        net.wait(replica, 1);
    }
    net.collect();
    for step in 0..2000 {
        net.tell(0, &format!("INCR key:{}x", step % 7));
        net.tell(0, &format!("APPEND key:{} x", step * 9));
        net.tell(0, &format!("DEL key:{}", step * 7 + 3));
        for place in 0..net.connection_count() {
            net.deliver(place, step % 2, 3000);
        }
    }
    net.pass(1000);
    let digest = net.digest(0);
    assert_eq!((net.digest(1), net.digest(2)), (digest.clone(), digest));
    assert_eq!(net.servers[0].replication.syncs, [2, 0, 0]);
}

/// Synchronizes a replica that needs the snapshot's length in advance, and calls `write` after each piece of output.
/// Returns the bytes sent and the number of pieces.
fn measured(master: &mut Engine, mut write: impl FnMut(&mut Engine, usize)) -> (Vec<u8>, usize) {
    let id = master.open(false);
    master.receive(id, b"PSYNC ? -1\r\n");
    let (mut sent, mut pieces) = (Vec::new(), 0);
    while !master.sessions.output(id).is_empty() {
        let piece = master.sessions.output(id).to_vec();
        assert!(piece.len() < 100_000, "pieces are small");
        master.sent(id, piece.len());
        sent.extend(piece);
        write(master, pieces);
        pieces += 1;
    }
    (sent, pieces)
}

#[test]
fn a_length_prefixed_snapshot_is_sent_in_pieces_during_writes() {
    for emptied in [false, true] {
        let mut net = Net::new(2, 1);
        net.tell(0, "DEBUG POPULATE 10000 key 60");
        net.tell(0, "HSET timed f v");
        net.tell(0, "HPEXPIRE timed 100000 FIELDS 1 f");
        net.tell(0, "SELECT 1");
        net.tell(0, "DEBUG POPULATE 3000 key 60");
        let (sent, pieces) = measured(&mut net.servers[0], |master, step| {
            let line = match step {
                4 => "DEL timed".into(),
                10 | 30 => "SWAPDB 0 1".into(),
                25 if emptied => "FLUSHDB".into(),
                ..60 => format!("SET key:{} {}", step * 40, "x".repeat(step * 10 + 1)),
                _ => return,
            };
            assert!(!ask(master, CLIENT, &line).starts_with('-'), "{line}");
        });
        assert!(pieces > 30, "{pieces}");
        let replica = &mut net.servers[1];
        replica.follow(b"host", 1);
        replica.tick();
        let link = replica.replication.master.as_ref().and_then(|master| master.link).unwrap();
        replica.receive(link, &[b"+PONG\r\n+OK\r\n+OK\r\n", &sent[..]].concat());
        assert_eq!(net.digest(1), net.digest(0));
        assert_eq!(net.servers[1].replication.offset, net.servers[0].replication.offset);
    }
}

#[test]
fn a_replica_applies_unusual_commands_that_a_redis_master_accepted() {
    let mut net = Net::new(1, 1);
    net.servers[0].follow(b"host", 1);
    net.servers[0].tick();
    let head = format!("+PONG\r\n+OK\r\n+OK\r\n+FULLRESYNC {} 0\r\n", "a".repeat(40));
    let file =
        crate::rdb::file::FileWriter::for_replicas(0).next(&engine().keyspace, usize::MAX).expect("enough memory");
    let lines = "RPUSH l a b\r\nLSET l 4294967296 c\r\nXADD x MAXLEN = 1 LIMIT 5 1-1 a b\r\n";
    let size = format!("${}\r\n", file.len());
    let whole = [head.as_bytes(), size.as_bytes(), &file, lines.as_bytes()].concat();
    let mut link = None;
    while let Some(id) = net.servers[0].next_listed() {
        link = net.servers[0].sessions.take_address(id).map(|_| id).or(link);
    }
    net.servers[0].receive(link.expect("a link to the master"), &whole);
    assert_eq!(net.tell(0, "LRANGE l 0 -1"), "*2\r\n$1\r\nc\r\n$1\r\nb\r\n");
    assert_eq!(net.tell(0, "XLEN x"), ":1\r\n");
}

#[test]
fn a_replica_repeats_its_first_ack_soon_after_a_snapshot() {
    let mut replica = engine();
    replica.follow(b"host", 1);
    replica.tick();
    let link = replica.replication.master.as_ref().and_then(|master| master.link).expect("a link to the master");
    let file =
        crate::rdb::file::FileWriter::for_replicas(0).next(&engine().keyspace, usize::MAX).expect("enough memory");
    let mark = "b".repeat(40);
    let head = format!("+PONG\r\n+OK\r\n+OK\r\n+FULLRESYNC {} 0\r\n$EOF:{mark}\r\n", "a".repeat(40));
    replica.receive(link, &[head.as_bytes(), &file, mark.as_bytes()].concat());
    let start = replica.keyspace.now();
    let mut reports = Vec::new();
    for elapsed in 0..3_500 {
        replica.set_clock((start + elapsed) * 1000);
        replica.tick();
        if text(&mut replica, link).contains("ACK") {
            reports.push(elapsed);
        }
    }
    assert_eq!(reports, [0, 10, 30, 70, 150, 310, 630, 1_270, 2_270, 3_270]);
}

#[test]
fn a_replica_reconnects_after_corrupt_data_from_its_master() {
    let mut rng = crate::bytes::Rng::new(7);
    let mut snapshot = Net::new(1, 1);
    for line in ["SET a 1", "RPUSH l 1 2", "HSET h a 1", "ZADD z 1 a", "XADD x 1-1 a 1", "SADD s a"] {
        snapshot.tell(0, line);
    }
    let file = crate::rdb::file::FileWriter::for_replicas(0)
        .next(&snapshot.servers[0].keyspace, usize::MAX)
        .expect("enough memory");
    let stream = b"*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$1\r\n2\r\n*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$1\r\nb\r\n*1\r\n$4\r\nEXEC\r\n";
    let head = format!("+PONG\r\n+OK\r\n+OK\r\n+FULLRESYNC {} 5\r\n$EOF:{}\r\n", "a".repeat(40), "b".repeat(40));
    let whole = [head.as_bytes(), &file, "b".repeat(40).as_bytes(), stream].concat();
    let offset = format!("slave_repl_offset:{}\r\n", 5 + stream.len());
    let mut server = engine();
    server.follow(b"host", 1);
    let mut good = 0;
    for round in 0..3000 {
        // Longer than the longest delay after failed synchronizations.
        let now = server.keyspace.now_us() + 301_000_000;
        server.set_clock(now);
        server.tick();
        let mut link = None;
        while let Some(id) = server.next_listed() {
            link = server.sessions.take_address(id).map(|_| id).or(link);
        }
        let link = link.unwrap_or_else(|| panic!("round {round}: the replica did not reconnect"));
        let mut bytes = whole.clone();
        if round % 10 > 0 {
            for _ in 0..=rng.below(3) {
                let at = rng.below(bytes.len());
                bytes[at] = rng.below(256) as u8;
            }
            bytes.truncate(rng.below(bytes.len()) + 1);
        }
        for piece in bytes.chunks(1 + rng.below(200)) {
            server.receive(link, piece);
        }
        if round % 10 == 0 {
            good += server.info(|name| name == "replication").contains(&offset) as u32;
        }
        server.close(link);
    }
    assert_eq!(good, 300);
}

/// Starts a script that runs for several time slices. `script` is the command and the beginning of its source.
fn begin_long(net: &mut Net, server: usize, script: &str) {
    assert_eq!(net.ask(server, &format!("{script} for i = 1, 9000000 do end return 'done'\" 0")), "");
    assert!(net.servers[server].scripts.is_running());
}

#[test]
fn data_from_the_master_waits_for_a_running_script() {
    // The master sends either a snapshot or commands while the script runs.
    for is_connected in [false, true] {
        let mut net = Net::new(2, 1);
        net.ask(0, "SET a 1");
        net.ask(1, "REPLICAOF host 0");
        if is_connected {
            net.pass(1);
        }
        begin_long(&mut net, 1, "EVAL_RO \"");
        net.servers[1].tick_replication();
        net.settle();
        net.ask(0, "SET a 2");
        net.ask(0, "FUNCTION LOAD \"#!lua name=f\\nredis.register_function('f', function() return 1 end)\"");
        assert_eq!(net.ask(1, "GET a"), "");
        while net.servers[1].scripts.is_running() {
            net.pass(1);
        }
        let value = if is_connected { "$1\r\n2\r\n" } else { "$-1\r\n" };
        assert_eq!(net.heard(1), format!("$4\r\ndone\r\n{value}"));
        assert_eq!(net.digest(0), net.digest(1));
        net.ask(1, "REPLICAOF NO ONE");
        assert_eq!(net.ask(1, "FCALL f 0"), ":1\r\n");
        net.servers[1].record_effects(true);
        net.ask(1, "SET b 1");
        assert_eq!(net.servers[1].effects.take().len(), 1, "no unit is open");
    }
}

#[test]
fn a_snapshot_waits_for_a_running_script() {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    begin_long(&mut net, 0, "EVAL \"redis.call('INCR', 'a')");
    let follower = net.servers[0].replication.followers[0];
    net.servers[0].sessions.get_mut(follower).and_then(|session| session.follower.as_mut()).unwrap().stage =
        crate::engine::clients::session::FollowerStage::Waiting;
    net.servers[0].begin_snapshots();
    assert_eq!(net.servers[0].replication.syncs[0], 1);
    while net.servers[0].scripts.is_running() {
        net.servers[0].tick();
    }
    assert_eq!(net.servers[0].replication.syncs[0], 2);
}

#[test]
fn the_master_link_does_not_select_a_missing_database() {
    let mut net = Net::new(2, 1);
    let server = &mut net.servers[0];
    server.follow(b"host", 1);
    server.tick();
    let link = server.replication.master.as_ref().and_then(|master| master.link).unwrap();
    let file =
        crate::rdb::file::FileWriter::for_replicas(20).next(&engine().keyspace, usize::MAX).expect("enough memory");
    let head = format!("+PONG\r\n+OK\r\n+OK\r\n+FULLRESYNC {} 0\r\n${}\r\n", "a".repeat(40), file.len());
    server.receive(link, &[head.as_bytes(), &file, b"SET a 1\r\n"].concat());
    assert_eq!(net.tell(0, "GET a"), "$1\r\n1\r\n");
    // The same applies if the log names a database that no longer exists.
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net.cut(0);
    net.servers[1].replication.database = 20;
    net.pass(1);
    assert_eq!(net.servers[0].replication.syncs, [1, 1, 0]);
    assert_eq!(net.servers[1].replication.database, 0);
}

#[test]
fn the_old_master_becomes_a_replica_after_a_forced_failover() {
    let mut net = Net::new(2, 1);
    for (name, value) in [("replica-announce-ip", "host"), ("replica-announce-port", "1")] {
        net.servers[1].configure(name, &[value.as_bytes()]).unwrap();
    }
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    // The replica never receives this write.
    net.tell(0, "SET a 1");
    assert_eq!(net.tell(0, "FAILOVER TO host 1 TIMEOUT 100 FORCE"), "+OK\r\n");
    net.cut(0);
    // The next tick connects to the new master.
    net.wait(0, 200);
    net.wait(0, 1);
    net.settle();
    assert!(net.ask(0, "ROLE").contains("slave"));
    assert!(net.ask(0, "INFO replication").contains("master_failover_state:no-failover"));
    assert_eq!(net.ask(1, "SET b 1"), "+OK\r\n");
    assert_eq!(net.ask(0, "MGET a b"), "*2\r\n$-1\r\n$1\r\n1\r\n");
}

#[test]
fn offsets_include_earlier_writes_of_the_same_pipeline() {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    let offset = |text: &str| text.split_once("master_repl_offset:").unwrap().1.split_once('\r').unwrap().0.to_owned();
    let within = offset(&net.ask(0, "SET a 1\r\nINFO replication"));
    assert_eq!(within, offset(&net.ask(0, "INFO replication")));
    let role = net.ask(0, "SET a 2\r\nROLE");
    let behind = offset(&net.ask(0, "INFO replication"));
    assert!(behind != within && role.contains(&format!(":{behind}\r\n")), "{role}");
}

#[test]
fn a_silent_master_is_checked_once_a_second() {
    let mut server = engine();
    server.follow(b"host", 1);
    for _ in 0..5 {
        server.tick();
        let now = server.keyspace.now();
        assert_eq!(server.replication.next_tick(server.keyspace.now()), Some(now + 1000));
        server.set_clock((now + 1000) * 1000);
    }
}

#[test]
fn a_replica_is_disconnected_while_there_is_no_memory_for_its_snapshot() {
    let mut net = Net::new(2, 1);
    for number in 0..100 {
        net.ask(0, &format!("SET {{a}}{number} 1"));
    }
    crate::memory::tests::LARGEST.set(64 << 10);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    assert!(net.ask(1, "INFO replication").contains("master_link_status:down"));
    crate::memory::tests::LARGEST.set(usize::MAX);
    net.pass(1100);
    net.pass(1100);
    assert!(net.ask(1, "INFO replication").contains("master_link_status:up"));
    assert_eq!(net.digest(0), net.digest(1));
}

#[test]
fn set_repl_selects_whether_writes_reach_the_log_or_replicas() {
    let mut net = Net::new(2, 1);
    net.ask(1, "REPLICAOF host 0");
    net.pass(1);
    net.servers[0].record_effects(true);
    let script = "redis.set_repl(redis.REPL_AOF) redis.call('set','log',1) redis.set_repl(redis.REPL_REPLICA) \
         redis.call('set','replicas',1) redis.set_repl(redis.REPL_NONE) redis.call('set','none',1)";
    net.ask(0, &format!("EVAL \"{script}\" 0"));
    net.ask(0, "SET all 1");
    let units = net.servers[0].effects.take();
    let told = |at: usize| String::from_utf8_lossy(&units[at].effects[0].argv[1]).into_owned();
    assert_eq!((units.len(), units[0].effects.len(), told(0), told(1)), (2, 1, "log".into(), "all".into()));
    assert_eq!(units[1].first, units[0].first + 1, "numbers have no gap");
    assert_eq!(net.ask(1, "MGET log replicas none all"), "*4\r\n$-1\r\n$1\r\n1\r\n$-1\r\n$1\r\n1\r\n");
    assert_eq!(net.ask(0, "MGET log replicas none all"), "*4\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n1\r\n");
}
