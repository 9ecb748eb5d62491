//! Random samples without repetition.

use super::stream::{IdMap, StreamId};
use crate::bytes::Rng;

/// Draws `count` different numbers below `limit` by Floyd's algorithm, and returns them in ascending order.
/// Returns `None` if there is no memory to remember them.
pub fn distinct_below(limit: usize, count: usize, rng: &mut Rng) -> Option<Vec<usize>> {
    if !can_remember(count) {
        return None;
    }
    // Hashes already use this ordered set, whereas a `BTreeSet` would add its code to the module.
    let mut drawn = IdMap::default();
    for top in limit - count..limit {
        // Each draw adds exactly one new number.
        if drawn.insert(StreamId::new(rng.below(top + 1) as u64, 0), ()).is_some() {
            drawn.insert(StreamId::new(top as u64, 0), ());
        }
    }
    let mut numbers = Vec::with_capacity(count);
    numbers.extend(drawn.iter_from(StreamId::new(0, 0)).map(|(id, _)| id.ms as usize));
    Some(numbers)
}

/// Whether there is memory to remember `count` draws. Otherwise a sample is taken in one walk over all elements.
pub fn can_remember(count: usize) -> bool {
    crate::memory::Need::default().blocks(count.saturating_mul(40), 0).piece(count.saturating_mul(12)).fits()
}
