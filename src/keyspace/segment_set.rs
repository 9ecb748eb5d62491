//! A set of the segments of one database, so that work on a small database can skip the empty ones.

use super::SEGMENTS;

/// One bit for each segment.
#[derive(Default)]
pub(super) struct SegmentSet([u64; SEGMENTS / 64]);

impl SegmentSet {
    #[inline(always)]
    pub(super) fn insert(&mut self, segment: usize) {
        self.0[segment % SEGMENTS / 64] |= 1 << (segment % 64);
    }

    pub(super) fn remove(&mut self, segment: usize) {
        self.0[segment % SEGMENTS / 64] &= !(1 << (segment % 64));
    }

    pub(super) fn contains(&self, segment: usize) -> bool {
        self.0[segment % SEGMENTS / 64] >> (segment % 64) & 1 != 0
    }

    /// The segments in ascending order.
    pub(super) fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        self.iter_from(0)
    }

    /// Those from `first` on.
    #[inline(always)]
    pub(super) fn iter_from(&self, first: usize) -> impl Iterator<Item = usize> + '_ {
        let mut index = first % SEGMENTS / 64;
        let mut bits = self.0[index] & u64::MAX << (first % 64);
        std::iter::from_fn(
            #[cfg_attr(feature = "fast-paths", inline(always))]
            move || {
                while bits == 0 {
                    index += 1;
                    bits = *self.0.get(index)?;
                }
                let segment = 64 * index + bits.trailing_zeros() as usize;
                bits &= bits - 1;
                Some(segment)
            },
        )
    }
}
