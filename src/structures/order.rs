//! Sorting with little generated code.
//!
//! The standard library's sorts add 6 to 9 KB of code for each combination of type and comparator. These functions
//! share one sort over indices, with a dynamic call per comparison, and then permute the items.

use super::partial_sort::partial_sort;
use std::cmp::Ordering;
use std::ops::Range;

/// Sorts the positions `wanted` of `indices`; see [`partial_sort`]. When all positions are wanted, the order of indices
/// that compare equal is unspecified.
pub fn sort_indices(
    indices: &mut [usize],
    wanted: Range<usize>,
    mut compare: &mut dyn FnMut(&usize, &usize) -> Ordering,
) {
    if cfg!(feature = "fast-paths") && wanted.len() == indices.len() {
        // About 10% faster than `partial_sort`, and instantiated only this once.
        return indices.sort_unstable_by(compare);
    }
    partial_sort(indices, wanted, &mut compare);
}

/// A stable sort. O(n log n), with one word of extra memory per item.
pub fn sort_by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    let mut from: Vec<usize> = (0..items.len()).collect();
    let wanted = 0..from.len();
    sort_indices(&mut from, wanted, &mut |&a, &b| compare(&items[a], &items[b]).then(a.cmp(&b)));
    permute(items, from);
}

/// [`partial_sort`] for items of any type. `wanted` must not cover the whole slice.
pub fn sort_part<T>(items: &mut [T], wanted: Range<usize>, compare: impl Fn(&T, &T) -> Ordering) {
    let mut from: Vec<usize> = (0..items.len()).collect();
    sort_indices(&mut from, wanted, &mut |&a, &b| compare(&items[a], &items[b]));
    permute(items, from);
}

/// Permutes `items` so that position `i` gets the item that was at `from[i]`.
fn permute<T>(items: &mut [T], mut from: Vec<usize>) {
    // Rotate the items along each cycle of the permutation.
    for start in 0..from.len() {
        let mut at = start;
        loop {
            let next = std::mem::replace(&mut from[at], at);
            if next == start {
                break;
            }
            items.swap(at, next);
            at = next;
        }
    }
}

/// [`sort_by`] with a key, which is recomputed for each comparison.
pub fn sort_by_key<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    sort_by(items, |a, b| key(a).cmp(&key(b)));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytes::Rng;

    #[test]
    fn items_are_sorted_and_equal_ones_keep_their_order() {
        let mut rng = Rng::new(3);
        for length in (0..60).chain([1000]) {
            let values = 1 + rng.below(length + 1);
            let items: Vec<(usize, Box<usize>)> = (0..length).map(|at| (rng.below(values), Box::new(at))).collect();
            let (mut ours, mut theirs) = (items.clone(), items.clone());
            sort_by_key(&mut ours, |item| item.0);
            theirs.sort_by_key(|item| item.0);
            assert_eq!(ours, theirs);
            let wanted = 0..rng.below(length.max(1));
            (ours, theirs) = (items.clone(), items);
            sort_part(&mut ours, wanted.clone(), |a, b| a.0.cmp(&b.0));
            partial_sort(&mut theirs, wanted, &mut |a, b| a.0.cmp(&b.0));
            assert_eq!(ours, theirs, "sorting the indices gives the same order");
        }
    }
}
