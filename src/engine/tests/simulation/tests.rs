//! Checks that each fault takes effect. Otherwise the simulations would pass without testing anything.

use super::network::Corruption;
use super::{Net, Options, engine, with_client};

/// Server 0 sends its next command to server 1, and passes the reply to its client.
const RELAY: &str = "DEBUG LINK host 1 ECHO abc";
const REPLY: &str = "$3\r\nabc\r\n";

fn pair(options: Options) -> Net {
    Net::with_options(2, 1, options)
}

#[test]
fn latency_delays_each_direction() {
    let mut net = pair(Options { latency: |_| 30, step_ms: Some(10), ..Options::default() });
    net.ask(0, RELAY);
    net.pass(50);
    assert_eq!(net.heard(0), "");
    net.pass(10);
    assert_eq!(net.heard(0), REPLY);
}

#[test]
fn a_stalled_server_replies_when_it_resumes() {
    let mut net = pair(Options::default());
    net.stall(1, 100);
    net.ask(0, RELAY);
    net.pass(99);
    assert_eq!(net.heard(0), "");
    net.pass(1);
    assert_eq!(net.heard(0), REPLY);
}

#[test]
fn a_crashed_server_refuses_connections_until_it_restarts() {
    let mut net = pair(Options::default());
    net.crash(1);
    net.ask(0, RELAY);
    assert!(net.heard(0).starts_with("-IOERR "));
    net.restart(1, with_client(engine()));
    net.ask(0, RELAY);
    assert_eq!(net.heard(0), REPLY);
}

#[test]
fn a_partition_resets_connections() {
    let mut net = pair(Options::default());
    net.tell(0, RELAY);
    net.collect();
    net.partition(|at, _| at);
    net.settle();
    assert!(net.heard(0).starts_with("-IOERR "));
    net.heal();
    net.ask(0, RELAY);
    assert_eq!(net.heard(0), REPLY);
}

#[test]
fn a_silent_partition_leaves_a_dead_connection_open() {
    let mut net = pair(Options { silent_partitions: true, ..Options::default() });
    net.partition(|at, _| at);
    net.ask(0, RELAY);
    net.heal();
    net.pass(100);
    assert_eq!((net.heard(0).as_str(), net.connection_count()), ("", 1));
}

#[test]
fn corruption_changes_one_packet() {
    let mut net = pair(Options::default());
    net.corruptions.push(Corruption { skip: 1, offset: 5, bytes: b"X".into() });
    for reply in ["$3\r\naXc\r\n", REPLY] {
        net.ask(0, RELAY);
        assert_eq!(net.heard(0), reply);
    }
}
