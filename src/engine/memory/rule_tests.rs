//! Tests of the memory rule.

use super::{Allowance, Cause, Levels};
use crate::bytes::Rng;
use crate::keyspace::Victims;

fn levels(maxmemory: usize, data: usize) -> Levels {
    Levels { capacity: 2100, maxmemory, fixed: 100, data, oversized: 0, working: 200 }
}

#[test]
fn the_floor_is_the_lower_limit_after_fixed_memory() {
    assert_eq!([0, 2000, 1100, 600, 1].map(|maxmemory| levels(maxmemory, 0).floor()), [1000, 1000, 1000, 500, 0]);
    assert_eq!(levels(600, 0).free_at_floor(), 1300);
}

#[test]
fn a_temporary_need_gets_only_the_data_above_the_floor() {
    assert_eq!(levels(0, 1800).allowance(Cause::Temporary), Allowance { bytes: 800, max_key: 850 });
    assert_eq!(levels(0, 1000).allowance(Cause::Temporary).bytes, 0);
    assert_eq!(levels(600, 499).allowance(Cause::Temporary).bytes, 0);
}

#[test]
fn a_write_displaces_its_own_size_and_the_slack_once() {
    assert_eq!(levels(0, 1000).allowance(Cause::Write(300)), Allowance { bytes: 400, max_key: usize::MAX });
    assert_eq!(levels(0, 800).allowance(Cause::Write(300)).bytes, 200);
    assert_eq!(levels(0, 600).allowance(Cause::Write(300)).bytes, 0);
}

#[test]
fn maxmemory_evicts_only_its_excess() {
    assert_eq!(levels(1600, 1500).allowance(Cause::Maxmemory).bytes, 0);
    assert_eq!(levels(1600, 1520).allowance(Cause::Maxmemory).bytes, 20);
}

#[test]
fn an_oversized_value_leaves_the_slack_to_other_keys() {
    for cause in [Cause::Maxmemory, Cause::Temporary, Cause::Write(50)] {
        let allowed = |data| Levels { oversized: 1200, ..levels(1100, data) }.allowance(cause).bytes;
        assert_eq!([1250, 1300, 1330].map(allowed), [0, 0, 30]);
    }
}

#[test]
fn storage_limits_ignore_the_floor() {
    assert_eq!(levels(0, 10).allowance(Cause::Storage(Victims::Stored)).bytes, usize::MAX);
}

#[test]
fn no_series_of_temporary_needs_crosses_the_slack() {
    let mut rng = Rng::new(1);
    for _ in 0..1000 {
        let mut levels = levels(rng.below(2) * rng.below(2100), rng.below(2000));
        let lowest = levels.data.min(levels.floor() - levels.slack());
        while let Allowance { bytes: 1.., max_key } = levels.allowance(Cause::Temporary) {
            levels.data -= 1 + rng.below(max_key);
        }
        assert!(levels.data >= lowest, "{levels:?}");
    }
}
