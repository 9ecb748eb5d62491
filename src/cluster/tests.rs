//! Unit tests of the cluster state machine: `nodes.conf`, message validation and failover.

use super::*;

#[test]
fn nodes_conf_round_trips() {
    let mut cluster = Cluster::new(1, Settings::default());
    cluster.set_ports(7000, 17000);
    cluster.assign(&[1, 2, 3, 100], true).unwrap();
    let other = cluster.add(*b"0123456789012345678901234567890123456789", flag::MASTER);
    cluster.set_owner(200, other);
    cluster.move_slot(100, commands::Move::Out, b"0123456789012345678901234567890123456789", false).unwrap();
    let text = cluster.save();
    let mut reloaded = Cluster::new(2, Settings::default());
    reloaded.set_ports(7000, 17000);
    reloaded.load(&text).unwrap();
    assert_eq!(reloaded.save(), text);
    assert_eq!(reloaded.load("nonsense"), Err(BadFile(1)));
    assert_eq!(reloaded.load(&text[..text.find(" myself").unwrap() + 7]), Err(BadFile(1)), "a line that was cut");
}

const ONE: NodeId = [b'a'; 40];
const OTHER: NodeId = [b'b'; 40];

/// Creates a node that knows masters with these ids.
fn with_masters(ids: &[NodeId]) -> Cluster {
    let mut cluster = Cluster::new(1, Settings::default());
    for &id in ids {
        let key = cluster.add(id, flag::MASTER);
        cluster.node_mut(key).unwrap().ip = "127.0.0.1".into();
    }
    cluster
}

#[test]
fn loaded_replica_does_not_inherit_its_masters_epoch() {
    let mut cluster = with_masters(&[ONE, OTHER]);
    let (one, other) = (cluster.find(&ONE).unwrap().key, cluster.find(&OTHER).unwrap().key);
    cluster.node_mut(one).unwrap().epoch = 7;
    let replica = cluster.node_mut(other).unwrap();
    (replica.flags, replica.master) = (flag::REPLICA, one);
    let mut reloaded = Cluster::new(2, Settings::default());
    reloaded.load(&cluster.save()).unwrap();
    assert_eq!([&ONE, &OTHER].map(|id| reloaded.find(id).unwrap().epoch), [7, 0]);
}

#[test]
fn a_slot_that_its_owner_claims_again_is_not_taken_by_an_older_epoch() {
    let mut cluster = with_masters(&[ONE, OTHER]);
    let (one, other) = (cluster.find(&ONE).unwrap().key, cluster.find(&OTHER).unwrap().key);
    cluster.node_mut(one).unwrap().epoch = 7;
    let slot = SlotSet::from_iter([(5, 5)]);
    for claim in [&slot, &SlotSet::default(), &slot] {
        cluster.apply_slot_claim(one, 7, claim);
    }
    cluster.apply_slot_claim(other, 3, &slot);
    assert_eq!(cluster.owners[5], one);
}

#[test]
fn replica_of_a_replica_switches_to_the_master() {
    let mut cluster = with_masters(&[ONE, OTHER]);
    let (one, other) = (cluster.find(&ONE).unwrap().key, cluster.find(&OTHER).unwrap().key);
    cluster.become_replica(one);
    let mut sender = with_masters(&[OTHER]);
    sender.nodes[0].id = ONE;
    let key = sender.find(&OTHER).unwrap().key;
    sender.become_replica(key);
    let packet = sender.heartbeat(Kind::Ping, false);
    cluster.receive(9, Ends { there: "127.0.0.1", here: "127.0.0.1" }, &packet);
    assert_eq!(cluster.me().master, other);
}

#[test]
fn names_that_would_corrupt_nodes_conf_are_rejected() {
    let ends = Ends { there: "127.0.0.1", here: "127.0.0.1" };
    for (hostname, known) in [("a.b-1", "a.b-1"), ("a b", ""), ("a\nb", "")] {
        let mut cluster = with_masters(&[ONE]);
        let mut sender = with_masters(&[]);
        sender.nodes[0].id = ONE;
        sender.settings.hostname = hostname.into();
        cluster.receive(9, ends, &sender.heartbeat(Kind::Ping, true));
        assert_eq!(cluster.find(&ONE).unwrap().hostname, known);
    }
    for (id, ip) in [([b' '; 40], "127.0.0.1"), (OTHER, "a b"), (OTHER, "a,b"), (OTHER, "a\nb")] {
        let mut cluster = with_masters(&[ONE]);
        let mut sender = with_masters(&[id]);
        sender.nodes[0].id = ONE;
        sender.nodes[1].ip = ip.into();
        cluster.receive(9, ends, &sender.heartbeat(Kind::Ping, false));
        assert_eq!(cluster.nodes.len(), 2, "{ip:?} is not gossiped on");
        sender.settings.ip = ip.into();
        sender.nodes[0].id = if ip == "127.0.0.1" { id } else { ONE };
        cluster.receive(9, ends, &sender.heartbeat(Kind::Meet, false));
        assert_eq!(cluster.counts[1], [1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], "the packet is dropped");
    }
}

#[test]
fn node_count_is_limited() {
    let mut cluster = with_masters(&[ONE]);
    while !cluster.is_full() {
        cluster.begin_handshake("127.0.0.1", 1, cluster.nodes.len() as u16, false);
    }
    assert!(cluster.meet("127.0.0.2", 1, 1).is_err());
    let mut sender = with_masters(&[OTHER]);
    sender.nodes[0].id = ONE;
    cluster.receive(9, Ends::default(), &sender.heartbeat(Kind::Ping, false));
    assert_eq!(cluster.nodes.len(), MAX_NODES);
}

#[test]
fn manual_failover_starts_when_the_replica_is_past_the_masters_offset() {
    let mut cluster = with_masters(&[ONE]);
    let master = cluster.find(&ONE).unwrap().key;
    cluster.become_replica(master);
    cluster.set_owner(0, master);
    cluster.facts = HostState { now: 1_000_000, offset: 6, is_connected: true, ..HostState::default() };
    cluster.begin_manual_failover(false);
    cluster.tick_replica();
    assert_eq!(cluster.epoch, 0, "the master has not said where its stream ends");
    cluster.election.master_paused(5);
    cluster.tick_replica();
    assert_eq!(cluster.epoch, 1, "it asks for votes");
}
