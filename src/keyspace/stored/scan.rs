//! Searches for keys of a kind that may be a few among millions.
//!
//! Each segment has a flag that says whether it may contain such a key. A search continues where the last one ended, visits
//! only flagged segments, and clears the flag of a segment that has none.

use crate::keyspace::{Database, Entry, SEGMENTS};

/// The keys that one step visits.
const STEP_KEYS: usize = 64;

#[derive(Default)]
pub(in crate::keyspace) struct SparseScan {
    /// One bit for each segment number, whatever its database.
    flags: [u64; SEGMENTS / 64],
    /// The segment, database and scan cursor at which the search continues.
    at: (usize, usize, u64),
    /// The segments that the current search has yet to finish.
    segments_left: usize,
}

impl SparseScan {
    pub(super) fn flag(&mut self, segment: usize) {
        self.flags[segment / 64] |= 1 << (segment % 64);
    }

    pub(in crate::keyspace) fn flag_all(&mut self) {
        self.flags.fill(u64::MAX);
    }

    pub(super) fn is_flagged(&self, segment: usize) -> bool {
        self.flags[segment / 64] >> (segment % 64) & 1 != 0
    }

    /// Begins a search. It may begin in the middle of a segment, which it then visits twice.
    pub(in crate::keyspace) fn begin(&mut self) {
        self.segments_left = if self.flags.iter().all(|&word| word == 0) { 0 } else { SEGMENTS + 1 };
    }

    /// Whether the search has visited every flagged segment.
    pub(in crate::keyspace) fn is_done(&self) -> bool {
        self.segments_left == 0
    }

    /// Visits the next few keys, each with its database and segment. `visit` returns whether the segment needs its flag.
    pub(in crate::keyspace) fn step(
        &mut self,
        databases: &[Database],
        visit: &mut dyn FnMut(usize, usize, &Entry) -> bool,
    ) {
        let (segment, db, cursor) = self.at;
        if db == 0 && cursor == 0 {
            if !self.is_flagged(segment) {
                return self.next_segment();
            }
            self.flags[segment / 64] &= !(1 << (segment % 64));
        }
        let cursor = databases[db].segments.get(segment).map_or(0, |table| {
            table.entries.scan(cursor, STEP_KEYS, &mut |entry| {
                if visit(db, segment, entry) {
                    self.flag(segment);
                }
            })
        });
        self.at = (segment, db + usize::from(cursor == 0), cursor);
        if self.at.1 == databases.len() {
            self.next_segment();
        }
    }

    fn next_segment(&mut self) {
        self.segments_left -= 1;
        self.at = ((self.at.0 + 1) % SEGMENTS, 0, 0);
    }
}
