//! The *working set* keeps a few large values loaded when keys and small values have left no memory for a cache.
//!
//! Otherwise each command on a busy hash would read all of it from the store, and write all of it back. These values do
//! not count towards `maxmemory`, so they displace no key. They are given up when `memoryLimit` or the host's target requires it.

use crate::keyspace::{Entry, Handle, Keyspace, STORES_VALUES, ValueRef};

const MAX_MEMBERS: usize = 16;

/// Smaller values are cheap to load and store again. The root of a collection in parts joins at any size, like the whole.
const MIN_BYTES: usize = 32 << 10;

/// Measuring takes time in proportion to a value's size, so it is repeated only after a change of this fraction.
const DRIFT_SHARE: usize = 32;

/// A value of the working set.
#[derive(Clone, Copy, Debug)]
struct Member {
    key: Handle,
    /// The memory and the length of the value when it was last measured.
    bytes: usize,
    length: usize,
    /// About how many of its bytes have changed since.
    written: usize,
}

/// The values, and their total.
#[derive(Debug, Default)]
pub(in crate::engine) struct WorkingSet {
    /// The most recently used comes first. There can be gaps.
    members: [Option<Member>; MAX_MEMBERS],
    bytes: usize,
}

fn length_of(entry: &Entry) -> usize {
    match entry.value() {
        ValueRef::Str(string) => string.len(),
        value => value.len(),
    }
}

impl Member {
    /// The member with its current size, unless its value has left memory or has become too small or too large.
    fn measured(self, space: &Keyspace, max_bytes: usize) -> Option<Member> {
        let entry = space.entry_of(self.key, |entry| !entry.is_unloaded() && !entry.value().is_timed())?;
        let length = length_of(entry);
        if self.written < self.bytes / DRIFT_SHARE && length.abs_diff(self.length) <= length / DRIFT_SHARE {
            return Some(self);
        }
        let bytes = entry.value_bytes(64);
        let min_bytes = if entry.value().has_parts() { 0 } else { MIN_BYTES };
        (min_bytes..=max_bytes).contains(&bytes).then_some(Member { bytes, length, written: 0, ..self })
    }
}

impl WorkingSet {
    /// The memory of the values.
    pub(in crate::engine) fn bytes(&self) -> usize {
        if STORES_VALUES { self.bytes } else { 0 }
    }

    /// The memory of the largest value.
    pub(super) fn largest(&self) -> usize {
        self.members.iter().flatten().fold(0, |largest, member| largest.max(member.bytes))
    }

    pub(in crate::engine) fn contains(&self, key: Handle) -> bool {
        self.position(key).is_some()
    }

    /// The memory of a member's value.
    pub(in crate::engine) fn bytes_of(&self, key: Handle) -> Option<usize> {
        self.members[self.position(key)?].map(|member| member.bytes)
    }

    fn position(&self, key: Handle) -> Option<usize> {
        self.members.iter().position(|member| member.is_some_and(|member| member.key == key))
    }

    /// Lets the least recently used value leave memory. Returns whether there was one.
    pub(super) fn release_one(&mut self) -> bool {
        let member = self.members.iter_mut().rev().find_map(Option::take);
        member.inspect(|member| self.bytes -= member.bytes).is_some()
    }

    /// Keeps the most recently used values that fit in `max_bytes`.
    pub(in crate::engine) fn shrink_to(&mut self, max_bytes: usize) {
        while self.bytes > max_bytes && self.release_one() {}
    }

    /// Follows a command that has `written` so many bytes to the keys in use. All values may take `max_bytes`.
    pub(super) fn update(&mut self, space: &Keyspace, written: usize, is_admitting: bool, max_bytes: usize) {
        for &key in space.keys_in_use() {
            let (at, member) = match self.position(key) {
                Some(at) => (at, self.members[at].map(|member| Member { written: member.written + written, ..member })),
                None if is_admitting => {
                    let gap = self.members.iter().position(Option::is_none).unwrap_or(MAX_MEMBERS - 1);
                    (gap, Member { key, bytes: 0, length: 0, written: 0 }.measured(space, max_bytes))
                }
                None => continue,
            };
            if member.is_some() {
                self.members.copy_within(..at, 1);
                self.members[0] = member;
            }
        }
        self.bytes = 0;
        for slot in &mut self.members {
            let Some(member) = slot else { continue };
            *slot = member.measured(space, max_bytes);
            self.bytes += slot.map_or(0, |member| member.bytes);
        }
        self.shrink_to(max_bytes);
        debug_assert_eq!(self.bytes, self.members.iter().flatten().map(|member| member.bytes).sum::<usize>());
    }
}
