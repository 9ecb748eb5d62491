//! A planned Sentinel failover between real engines under load. `crate::sentinel`'s simulation covers elections, with
//! mock servers that hold no data.

use crate::bytes::Rng;
use crate::engine::tests::simulation::{Net, Workload, seeds, with_client};
use crate::engine::{Engine, Setup};

const SENTINEL: usize = 0;
const MASTER: usize = 1;
const REPLICA: usize = 2;

/// Sentinel does not pause the old master, so this follows the documented procedure: pause, catch up, fail over, demote.
fn run(seed: u64) {
    let (mut net, mut rng) = (Net::new(3, seed), Rng::new(seed));
    net.ask(REPLICA, &format!("REPLICAOF 127.0.0.1 {MASTER}"));
    net.pass(1);
    let mut sentinel =
        Engine::new(crate::catalog::table_of(true), Setup { seed, now_us: net.now() * 1000, databases: 1 });
    sentinel.configure("sentinel", &[b"monitor", b"m", b"127.0.0.1", MASTER.to_string().as_bytes(), b"1"]).unwrap();
    net.restart(SENTINEL, with_client(sentinel));

    let mut workload = Workload::new(seed, &mut net.servers[MASTER]);
    let mut write_until = |net: &mut Net, what: &str, holds: &dyn Fn(&mut Net) -> bool| {
        let reached = (0..1000).any(|_| {
            workload.write(&mut net.servers[MASTER]);
            net.pass_with_delays(&mut rng, 200);
            holds(net)
        });
        assert!(reached, "seed {seed}: timed out waiting until {what}");
    };
    write_until(&mut net, "the replica is known", &|net| net.tell(SENTINEL, "SENTINEL REPLICAS m").contains("\nok\r"));
    assert_eq!(net.tell(MASTER, "CLIENT PAUSE 600000 WRITE"), "+OK\r\n");
    write_until(&mut net, "the replica has caught up", &|net| net.offset(MASTER) == net.offset(REPLICA));
    assert_eq!(net.tell(SENTINEL, "SENTINEL FAILOVER m"), "+OK\r\n");
    write_until(&mut net, "the replica is promoted", &|net| {
        net.tell(SENTINEL, "SENTINEL GET-MASTER-ADDR-BY-NAME m").ends_with(&format!("\r\n{REPLICA}\r\n"))
    });
    // The pause also blocks Sentinel's own commands, which wait behind its PUBLISH.
    assert_eq!(net.tell(MASTER, &format!("REPLICAOF 127.0.0.1 {REPLICA}")), "+OK\r\n");
    assert_eq!(net.tell(MASTER, "CLIENT UNPAUSE"), "+OK\r\n");
    write_until(&mut net, "the old master is a replica", &|net| net.tell(MASTER, "ROLE").contains("connected"));
    workload.verify(&mut net.servers, MASTER, REPLICA);
}

#[test]
fn a_sentinel_failover_of_a_paused_master_loses_no_acknowledged_write() {
    seeds(10).for_each(run);
}
