//! Simulates a master and its replicas in one thread. A seed determines the commands, the faults and when each byte
//! arrives.

use crate::bytes::Rng;
use crate::engine::tests::simulation::{Net, Workload, seeds};

const SERVERS: usize = 4;

/// Writes to every data type, on a few keys. `%` becomes a random digit, and `@` a random key suffix.
const WRITES: &[&str] = &[
    "SET s@ %",
    "SET s@ % PX %00",
    "INCR s@",
    "APPEND s@ %",
    "INCRBYFLOAT f@ 0.1",
    "GETDEL s@",
    "SETRANGE s@ 3 %",
    "EXPIRE s@ 1",
    "RPUSH l@ % %",
    "LPOP l@",
    "LMOVE l@ l1 LEFT RIGHT",
    "LTRIM l@ 0 5",
    "LINSERT l@ BEFORE % x",
    "SADD e@ % % %",
    "SPOP e@",
    "SPOP e@ 2",
    "SMOVE e@ e1 %",
    "SUNIONSTORE e2 e0 e1",
    "ZADD z@ % m% % n%",
    "ZPOPMIN z@",
    "ZINCRBY z@ 1.5 m%",
    "ZREMRANGEBYRANK z@ 0 1",
    "HSET h@ f% % g%",
    "HINCRBY h@ c 2",
    "HINCRBYFLOAT h@ d 0.3",
    "HPEXPIRE h@ %00 FIELDS 1 f%",
    "HDEL h@ f%",
    "XADD x@ * f %",
    "XADD x@ MAXLEN ~ 5 * f %",
    "XTRIM x@ MAXLEN 3",
    "PFADD p@ % %",
    "PFCOUNT p@",
    "SETBIT b@ % 1",
    "BITFIELD b@ INCRBY u4 % 3",
    "GEOADD g@ 13.% 38.% m%",
    "PEXPIRE h@ %00",
    "PERSIST h@",
    "RENAME s@ s1",
    "COPY l@ l2 REPLACE",
    "DEL s@ l@",
    "UNLINK h@",
    "SELECT 1",
    "SELECT 0",
    "SWAPDB 0 1",
    "MOVE e@ 1",
    "FLUSHDB",
    "MULTI",
    "EXEC",
    "EVAL \"redis.call('INCR', 'n') redis.call('SPOP', 'e1') return 1\" 0",
];

fn line(rng: &mut Rng) -> String {
    let pattern = WRITES[rng.below(WRITES.len())];
    let fill = |letter| match letter {
        '%' => rng.below(10).to_string(),
        '@' => rng.below(3).to_string(),
        other => other.to_string(),
    };
    pattern.chars().map(fill).collect()
}

/// Runs random writes with changes of master, broken links and clock skew, and checks that all servers converge.
fn run(seed: u64) {
    let mut rng = Rng::new(seed);
    let mut net = Net::new(SERVERS, seed);
    let mut master = 0;
    for server in &mut net.servers {
        let size = [200, 2000, 1 << 20][rng.below(3)].to_string();
        server.configure("repl-backlog-size", &[size.as_bytes()]).unwrap();
    }
    for _ in 0..300 {
        match rng.below(20) {
            0 if net.connection_count() > 0 => {
                let place = rng.below(net.connection_count());
                net.cut(place);
            }
            1 => {
                // Replicate from the master or from a replica with a lower index, which rules out cycles.
                let (server, other) = (rng.below(SERVERS), rng.below(SERVERS));
                if server != master {
                    let target = if other < server && other != master { other } else { master };
                    let target = if target > server { master } else { target };
                    net.tell(server, &format!("REPLICAOF host {target}"));
                }
            }
            2 if rng.below(4) == 0 => {
                let old = std::mem::replace(&mut master, rng.below(SERVERS));
                net.tell(old, "DISCARD");
                net.tell(master, "REPLICAOF NO ONE");
                for server in (0..SERVERS).filter(|&server| server != master) {
                    net.tell(server, &format!("REPLICAOF host {master}"));
                }
            }
            3..6 => {
                let (server, millis) = (rng.below(SERVERS), rng.below(700) as i64);
                net.wait(server, millis);
            }
            6..12 if net.connection_count() > 0 => {
                let (place, to, most) = (rng.below(net.connection_count()), rng.below(2), 1 << rng.below(12));
                net.deliver(place, to, most);
            }
            _ => {
                net.tell(master, &line(&mut rng));
            }
        }
        net.collect();
    }
    net.tell(master, "EXEC");
    for server in (0..SERVERS).filter(|&server| server != master) {
        net.tell(server, &format!("REPLICAOF host {master}"));
    }
    for _ in 0..8 {
        net.pass(1100);
    }
    let wanted = net.digest(master);
    for server in 0..SERVERS {
        assert_eq!(net.digest(server), wanted, "seed {seed}: server {server} behind {master}");
    }
}

#[test]
fn replicas_converge_after_random_faults() {
    seeds(100).for_each(run);
}

#[test]
fn failover_loses_no_acknowledged_write() {
    for seed in seeds(30) {
        let (mut net, mut rng) = (Net::new(2, seed), Rng::new(seed));
        net.ask(1, "REPLICAOF 127.0.0.1 0");
        net.pass(1);
        let mut workload = Workload::new(seed, &mut net.servers[0]);
        let start = 1 + rng.below(10);
        for step in 0..60 {
            if step == start {
                // If writes kept the replica from catching up, FORCE would lose them.
                assert_eq!(net.tell(0, "FAILOVER TO 127.0.0.1 1 TIMEOUT 4000 FORCE"), "+OK\r\n");
            }
            if rng.below(10) == 0 {
                net.tell(0, "CLIENT UNPAUSE");
            }
            workload.write(&mut net.servers[0]);
            workload.write_in_process(&mut net.servers[0]);
            net.pass_with_delays(&mut rng, 100);
        }
        net.pass(1000);
        assert!(net.tell(1, "ROLE").contains("master"), "seed {seed}");
        workload.verify(&mut net.servers, 0, 1);
    }
}

#[test]
fn shutdown_leaves_every_acknowledged_write_on_the_replica() {
    for seed in seeds(30) {
        let (mut net, mut rng) = (Net::new(2, seed), Rng::new(seed));
        net.ask(1, "REPLICAOF 127.0.0.1 0");
        net.pass(1);
        let mut workload = Workload::new(seed, &mut net.servers[0]);
        workload.write(&mut net.servers[0]);
        // With some seeds, the replica has already caught up when the shutdown starts.
        (0..rng.below(3)).for_each(|_| net.pass(1000));
        net.servers[0].shutdown.request_by_signal(b"default");
        loop {
            let may_exit = net.servers[0].may_end() == Some(true);
            // Requests keep arriving until the host has closed its sockets.
            workload.write(&mut net.servers[0]);
            workload.write_in_process(&mut net.servers[0]);
            if may_exit {
                break;
            }
            net.pass_with_delays(&mut rng, 100);
        }
        net.tell(0, "CLIENT KILL TYPE normal");
        workload.verify(&mut net.servers, 0, 1);
    }
}
