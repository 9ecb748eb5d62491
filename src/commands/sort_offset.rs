//! Skips the items before a large offset without keeping them, for `SORT … LIMIT`.
//!
//! A sorted sample divides the items into buckets. Counting each bucket shows which one holds the offset, and that bucket
//! is divided again while it is large. Each round takes two passes, and one round is enough for millions of items.

use super::gather::sortable;
use crate::memory::Need;
use crate::resp::Fault;
use crate::structures::order::sort_part;
use std::cmp::Ordering;

/// Up to this many items before the offset are simply kept and sorted.
const MAX_KEPT: usize = 8192;

const SAMPLES: usize = 1024;

/// Reports every item, in the same order at each call.
pub(super) type Visit<'v, T> = &'v mut dyn FnMut(&mut dyn FnMut(T)) -> Result<(), Fault>;

/// Finds an item shortly before position `offset` among `count` items, of which no two are equal in `order`. Returns
/// that item, if any, and the number of items up to and including it.
pub(super) fn skip<T: Copy>(
    offset: usize,
    count: usize,
    visit: Visit<T>,
    order: &dyn Fn(&T, &T) -> Ordering,
) -> Result<(Option<T>, usize), Fault> {
    // The bucket has `size` items, after `floor` and up to `ceiling`.
    let (mut floor, mut ceiling, mut skipped, mut size) = (None, None, 0, count);
    while offset - skipped > MAX_KEPT {
        let is_inside = |item: &T| {
            floor.as_ref().is_none_or(|floor| order(item, floor).is_gt())
                && ceiling.as_ref().is_none_or(|ceiling| order(item, ceiling).is_le())
        };
        let mut sample = sortable(SAMPLES, &Need::default)?;
        let (stride, mut seen) = (size / SAMPLES, 0);
        visit(&mut |item| {
            if sample.len() < SAMPLES && is_inside(&item) {
                // The place within each stride varies, so that periodic input is sampled evenly.
                let jitter = (sample.len() as u32).wrapping_mul(0x9e37_79b9) as usize >> 8;
                if seen == sample.len() * stride + jitter % stride {
                    sample.push(item);
                }
                seen += 1;
            }
        })?;
        let all = 0..sample.len();
        sort_part(&mut sample, all, order);
        let mut sizes = vec![0; sample.len() + 1];
        visit(&mut |item| {
            if is_inside(&item) {
                sizes[sample.partition_point(|other| order(other, &item).is_lt())] += 1;
            }
        })?;
        let mut bucket = 0;
        while bucket < sample.len() && skipped + sizes[bucket] <= offset {
            (floor, skipped) = (Some(sample[bucket]), skipped + sizes[bucket]);
            bucket += 1;
        }
        (ceiling, size) = (sample.get(bucket).copied().or(ceiling), sizes[bucket]);
    }
    Ok((floor, skipped))
}
