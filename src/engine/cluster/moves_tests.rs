//! Tests of atomic slot migration with CLUSTER MIGRATESLOTS, in the simulated cluster.

use crate::bytes::{Rng, key_slot};
use crate::engine::SessionId;
use crate::engine::cluster::simulation::{MASTERS, NODES, World, client, ready_cluster, say};
use crate::engine::tests::simulation::seeds;
use crate::engine::tests::text;

/// The state of a node's latest migration.
fn state(world: &mut World, at: usize) -> String {
    let migrations = world.tell(at, "CLUSTER GETSLOTMIGRATIONS");
    let mut lines = migrations.lines().skip_while(|line| *line != "state").skip(2);
    lines.next().unwrap_or("none").to_owned()
}

#[test]
fn slot_ranges_migrate_atomically() {
    let (mut world, ids) = ready_cluster();
    let writer = client(&mut world, 0);
    // The slot of `b` is 3300, that of `f` 3168.
    for key in 0..500 {
        say(&mut world, 0, writer, &format!("MSET {{b}}{key} {key} {{b}}x{key} x"));
        say(&mut world, 0, writer, &format!("RPUSH {{f}}{key} {}", "long ".repeat(300)));
    }
    let waiting = client(&mut world, 0);
    say(&mut world, 0, waiting, "BLPOP {b}none 0");
    let asked = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3000 3200 3300 3300 NODE {}", ids[1]);
    assert_eq!(world.tell(0, &asked), "");
    let mut rounds = 0;
    while say(&mut world, 0, writer, &format!("MSET {{b}}1 {rounds} {{b}}x1 {rounds}")) == "+OK\r\n" {
        assert_eq!(
            say(&mut world, 0, writer, "MGET {b}1 {b}none"),
            format!("*2\r\n${}\r\n{rounds}\r\n$-1\r\n", rounds.to_string().len())
        );
        world.pass(50);
        rounds += 1;
        assert!(rounds < 200, "{}", state(&mut world, 0));
    }
    world.pass(1000);
    assert_eq!(world.heard(0), "+OK\r\n", "it is answered once the target agreed");
    assert_eq!(text(world.at(0), writer), "-MOVED 3300 127.0.0.1:7001\r\n");
    assert_eq!(text(world.at(0), waiting), "-MOVED 3300 127.0.0.1:7001\r\n");
    assert_eq!((state(&mut world, 0), state(&mut world, 1)), ("success".into(), "success".into()));
    let last = rounds - 1;
    assert_eq!(
        world.tell(1, "MGET {b}1 {b}x1"),
        format!("*2\r\n${0}\r\n{last}\r\n${0}\r\n{last}\r\n", last.to_string().len())
    );
    assert_eq!(world.tell(1, "CLUSTER COUNTKEYSINSLOT 3168"), ":500\r\n");
    world.until("the old owner has deleted them, and its replica, too", |world| {
        [0, 3].iter().all(|&at| world.tell(at, "DBSIZE") == ":0\r\n")
    });
    world.until("all agree", |world| (1..NODES).all(|at| world.owners(at) == world.owners(0)));
    world.until("the replica of the new owner has them", |world| world.tell(4, "DBSIZE") == ":1500\r\n");
}

#[test]
fn a_large_key_that_is_written_continuously_moves_whole_and_reaches_the_new_replica() {
    let (mut world, ids) = ready_cluster();
    let (writer, element) = (client(&mut world, 0), "v".repeat(10_000));
    (0..400).for_each(|_| drop(say(&mut world, 0, writer, &format!("RPUSH {{b}}list {element}"))));
    world.tell(0, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {}", ids[1]));
    let mut length = 400;
    while say(&mut world, 0, writer, "RPUSH {b}list x").starts_with(':') {
        length += 1;
        assert!(length < 1000, "{}", state(&mut world, 0));
        world.pass(50);
    }
    world.until("the move ends", |world| state(world, 0) == "success");
    assert_eq!(world.tell(1, "LLEN {b}list"), format!(":{length}\r\n"));
    world.tell(4, "READONLY");
    world.until("the replica has the list", |world| world.tell(4, "LLEN {b}list") == format!(":{length}\r\n"));
}

#[test]
fn an_invalid_cancelled_or_failed_migration_leaves_the_keys_on_the_source() {
    let (mut world, ids) = ready_cluster();
    for (line, reply) in [
        ("CLUSTER MIGRATESLOTS SLOTSRANGE 1 NODE x 1 1", "-ERR Invalid or out of range slot\r\n"),
        (
            "CLUSTER MIGRATESLOTS SLOTSRANGE 5 4 NODE x",
            "-ERR Start slot number 5 is greater than end slot number 4.\r\n",
        ),
        ("CLUSTER MIGRATESLOTS SLOTSRANGE 1 16000 NODE x", "-ERR Slots are not served by this node.\r\n"),
        ("CLUSTER MIGRATESLOTS SLOTSRANGE 1 2 NODE x", "-ERR Invalid node name: x\r\n"),
        ("CLUSTER MIGRATESLOTS SLOTSRANGE 1 2 TO x", "-ERR syntax error\r\n"),
        ("CLUSTER CANCELSLOTMIGRATIONS", "-ERR No migrations ongoing\r\n"),
        ("CLUSTER GETSLOTMIGRATIONS", "*0\r\n"),
        ("CLUSTER SYNCSLOTS KEYS 0123456789012345678901234567890123456789 x", "-ERR No such slot migration\r\n"),
    ] {
        assert_eq!(world.tell(0, line), reply, "{line}");
    }
    // Enough for many batches.
    let big = "v".repeat(50_000);
    (0..600).for_each(|key| drop(world.tell(0, &format!("SET {{b}}{key} {big}"))));
    let asked = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {}", ids[1]);
    let begin = |world: &mut World| {
        world.tell(0, &asked);
        // Wait for the first batch. Each takes a few steps and there are dozens, so the migration is still running
        // afterwards.
        for _ in 0..100 {
            world.pass(50);
            if world.tell(1, "DBSIZE") != ":0\r\n" {
                break;
            }
        }
        assert_eq!(world.heard(0), "+OK\r\n");
    };
    begin(&mut world);
    assert_eq!(world.tell(0, &asked), "-ERR I am already migrating slot 3300.\r\n");
    assert!(
        world
            .tell(0, &format!("CLUSTER SETSLOT 3300 MIGRATING {}", ids[1]))
            .starts_with("-ERR Slot 3300 is being migrated")
    );
    assert_eq!(world.tell(0, "CLUSTER CANCELSLOTMIGRATIONS"), "+OK\r\n");
    world.until("the target has deleted what came", |world| world.tell(1, "DBSIZE") == ":0\r\n");
    assert_eq!((state(&mut world, 0), state(&mut world, 1)), ("cancelled".into(), "failed".into()));
    assert_eq!(world.tell(0, "CLUSTER COUNTKEYSINSLOT 3300"), ":600\r\n");
    assert_eq!(world.tell(0, "SET {b}1 1"), "+OK\r\n");
    // FLUSHALL on the target deletes keys that will not be sent again, so the migration must fail.
    begin(&mut world);
    world.tell(1, "FLUSHALL");
    world.until("the move has failed", |world| state(world, 0) == "failed");
    assert_eq!(world.tell(0, "CLUSTER COUNTKEYSINSLOT 3300"), ":600\r\n");
}

/// A client that increments one key and follows MOVED redirections.
struct Counter {
    key: String,
    /// The last acknowledged value. `open` is the node and session of a request that has no reply yet.
    done: i64,
    open: Option<(usize, SessionId)>,
    at: usize,
}

impl Counter {
    fn on_reply(&mut self, reply: &str) {
        if let Some(count) = reply.strip_prefix(':') {
            let count: i64 = count.trim_end().parse().expect("a number");
            assert_eq!(count, self.done + 1, "{} has what was acknowledged, and nothing twice", self.key);
            self.done = count;
        } else if let Some(port) = reply.trim_end().strip_prefix("-MOVED ").and_then(|rest| rest.rsplit(':').next()) {
            self.at = port.parse::<usize>().expect("a port") - 7000;
        } else {
            assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
        }
    }

    fn poll(&mut self, world: &mut World) {
        let reply = match self.open {
            Some((at, _)) if world.is_stalled(at) => return,
            Some((at, session)) => text(world.at(at), session),
            None if world.is_stalled(self.at) => return,
            None => {
                let session = client(world, self.at);
                self.open = Some((self.at, session));
                say(world, self.at, session, &format!("INCR {}", self.key))
            }
        };
        if !reply.is_empty() {
            let (at, session) = self.open.take().expect("it was asked");
            world.at(at).close(session);
            self.on_reply(&reply);
        }
    }
}

/// Migrates random slot ranges between masters that stall and lose connections, while clients increment counters.
fn run(seed: u64) {
    let mut world = World::new(seed);
    world.begin();
    let mut rng = Rng::new(seed ^ 77);
    for at in MASTERS..NODES {
        // A failover can lose writes, which is not what this test checks.
        assert_eq!(world.tell(at, "CONFIG SET cluster-replica-no-failover yes"), "+OK\r\n");
    }
    let ids: Vec<String> =
        (0..MASTERS).map(|at| world.tell(at, "CLUSTER MYID").lines().nth(1).unwrap_or_default().into()).collect();
    let mut counters: Vec<Counter> =
        (0..30).map(|key| Counter { key: format!("c{key}"), done: 0, open: None, at: 0 }).collect();
    let mut moved = 0;
    for _ in 0..60 {
        for counter in &mut counters {
            counter.poll(&mut world);
        }
        let at = rng.below(MASTERS);
        match rng.below(12) {
            0 | 1 => {
                let to = (at + 1 + rng.below(MASTERS - 1)) % MASTERS;
                let owned = world.owners(at);
                let own: Vec<usize> =
                    (0..owned.len()).filter(|&slot| owned[slot].is_some_and(|id| id == *ids[at].as_bytes())).collect();
                if !own.is_empty() && !world.is_stalled(at) {
                    let first = own[rng.below(own.len())];
                    let last = (first..first + 3000).take_while(|slot| own.contains(slot)).last().unwrap_or(first);
                    let session = client(&mut world, at);
                    say(
                        &mut world,
                        at,
                        session,
                        &format!("CLUSTER MIGRATESLOTS SLOTSRANGE {first} {last} NODE {}", ids[to]),
                    );
                    moved += 1;
                }
            }
            2 => world.stall(at, rng.below(3000) as i64),
            3 if world.connection_count() > 0 => {
                let place = rng.below(world.connection_count());
                world.cut(place);
            }
            _ => {}
        }
        world.pass(50 + rng.below(300) as i64);
    }
    assert!(moved > 0);
    world.until("all moves are over", |world| {
        (0..MASTERS).all(|at| {
            let migrations = world.tell(at, "CLUSTER GETSLOTMIGRATIONS");
            let over = ["success", "failed", "cancelled"]
                .iter()
                .map(|state| migrations.matches(&format!("\r\n{state}\r\n")).count());
            over.sum::<usize>() == migrations.matches("slot_ranges").count()
        })
    });
    world.until("all agree on one owner for each slot", |world| {
        let first = world.owners(0);
        first.iter().all(Option::is_some) && (1..NODES).all(|at| world.owners(at) == first)
    });
    for _ in 0..20 {
        counters.iter_mut().for_each(|counter| counter.poll(&mut world));
        world.pass(100);
    }
    for counter in &counters {
        let owner = world.owners(0)[key_slot(counter.key.as_bytes()) as usize].expect("an owner");
        let at = ids.iter().position(|id| id.as_bytes() == owner).expect("a master");
        let value = world.tell(at, &format!("GET {}", counter.key));
        let value: i64 = value.lines().nth(1).and_then(|line| line.parse().ok()).unwrap_or(0);
        let open = counter.open.is_some() as i64;
        assert!(
            value == counter.done || value == counter.done + open,
            "seed {seed}: {} is {value}, not {}",
            counter.key,
            counter.done
        );
    }
}

#[test]
fn migrations_lose_no_acknowledged_write() {
    seeds(3).for_each(run);
}
