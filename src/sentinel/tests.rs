//! Unit tests of a single sentinel: TILT mode, aborted failovers and invalid hellos.

use super::*;

/// The Unix time in milliseconds at which these tests start. It is large, so that no failover counts as recent.
const START: i64 = 1_000_000_000_000;

/// A sentinel with a quorum of 1, whose master never replies.
fn alone() -> Sentinel {
    let mut sentinel = Sentinel::new(1, START);
    sentinel.configure(&["monitor", "m", "10.0.0.1", "6379", "1"]).unwrap();
    sentinel.configure(&["down-after-milliseconds", "m", "1000"]).unwrap();
    sentinel
}

/// Runs ticks from `from` to `end`, and returns the names of the emitted events.
fn pass(sentinel: &mut Sentinel, from: i64, end: i64) -> Vec<&'static str> {
    (from..end).step_by(100).for_each(|now| sentinel.tick(START + now));
    let name = |request| match request {
        Request::Event { name, .. } if !name.is_empty() => Some(name),
        _ => None,
    };
    sentinel.requests().into_iter().filter_map(name).collect()
}

#[test]
fn clock_jump_enters_tilt_mode() {
    let mut sentinel = alone();
    assert_eq!(pass(&mut sentinel, 0, 800), ["+monitor"]);
    assert_eq!(pass(&mut sentinel, 60_000, 89_000), ["+tilt"]);
    assert!(!sentinel.answer("10.0.0.1", 6379, 0, "*").0);
    let events = pass(&mut sentinel, 89_000, 92_000);
    assert_eq!(events[..3], ["-tilt", "+sdown", "+odown"]);
    // The clock is set back.
    assert_eq!(pass(&mut sentinel, 1000, 2000)[..1], ["+tilt"]);
}

#[test]
fn failover_aborts_without_a_suitable_replica() {
    let mut sentinel = alone();
    let events = pass(&mut sentinel, 0, 5000);
    assert!(events.ends_with(&["+failover-state-select-slave", "-failover-abort-no-good-slave"]), "{events:?}");
    // The next attempt is delayed.
    assert!(pass(&mut sentinel, 5000, 60_000).is_empty());
}

#[test]
fn invalid_hellos_are_ignored() {
    let mut sentinel = alone();
    sentinel.requests();
    let id = "a".repeat(40);
    for hello in [
        "",
        ",,,,,,,",
        &format!("10.0.1.1,26379,{id},1,other,10.0.0.2,6379,1"),
        &format!("10.0.1.1,99999,{id},1,m,10.0.0.2,6379,1"),
        &format!("10.0.1.1,26379,{id},1,m,a name,6379,1"),
        &format!(",26379,{id},1,m,10.0.0.2,6379,1"),
        &format!("10.0.1.1,26379,{id}\n,1,m,10.0.0.2,6379,1"),
    ] {
        sentinel.hear(hello);
        assert_eq!(sentinel.requests(), [], "{hello:?}");
    }
    assert!(sentinel.masters[0].sentinels.is_empty());
}
