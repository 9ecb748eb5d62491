//! Manual failovers and write pauses in the simulated cluster.

use super::simulation::{MASTERS, World, client, ready_cluster, say};
use crate::engine::tests::simulation::{Workload, seeds};
use crate::engine::tests::text;

#[test]
fn cluster_failover_loses_no_acknowledged_write() {
    for seed in seeds(5) {
        let mut world = World::new(seed);
        world.begin();
        for (old, new) in [(0, MASTERS), (MASTERS, 0)] {
            let mut workload = Workload::new(seed, world.at(old));
            let start = 5 + world.rng.below(10);
            for step in 0..50 {
                if step == start {
                    assert_eq!(world.tell(new, "CLUSTER FAILOVER"), "+OK\r\n");
                }
                workload.write(world.at(old));
                workload.write_in_process(world.at(old));
                world.pass(50);
            }
            world.until("the roles are swapped", |world| world.tell(old, "ROLE").contains("connected"));
            workload.verify(&mut world.servers, old, new);
        }
    }
}

#[test]
fn a_master_that_was_replaced_during_a_script_accepts_no_further_write() {
    let (mut world, _) = ready_cluster();
    world.tell(0, "EVAL_RO \"while true do end\" 0");
    let [writer, admin] = [(); 2].map(|()| client(&mut world, 0));
    assert_eq!(say(&mut world, 0, writer, "SET b 1"), "");
    assert_eq!(world.tell(MASTERS, "CLUSTER FAILOVER TAKEOVER"), "+OK\r\n");
    world.pass(200);
    assert_eq!(say(&mut world, 0, admin, "SCRIPT KILL"), "+OK\r\n");
    world.pass(50);
    assert_eq!(text(world.at(0), writer), "-MOVED 3300 127.0.0.1:7003\r\n");
}

#[test]
fn asking_still_applies_to_a_command_that_was_paused() {
    let (mut world, ids) = ready_cluster();
    world.tell(1, &format!("CLUSTER SETSLOT 3300 IMPORTING {}", ids[0]));
    world.tell(1, "CLIENT PAUSE 100 WRITE");
    assert_eq!(world.tell(1, "ASKING\r\nINCR b"), "+OK\r\n");
    world.pass(100);
    assert_eq!(world.tell(1, ""), ":1\r\n");
}
