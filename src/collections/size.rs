//! Measures a result before it is stored, so that a command can check for the memory first.

use crate::memory::Need;
use crate::resp::{Args, bulk_size};
use crate::structures::sorted_set::SortedSet;

/// The overhead of a member in a hash table, in bytes, including the allocator's overhead and the table's growth.
const SET_MEMBER: usize = 32;

/// The overhead of a member in a sorted set, which also has a slot and a tree entry for each member.
const SORTED_SET_MEMBER: usize = 72;

/// The usual overhead once a set has been built in order, as measured: 32 to 43 bytes for short members, and 53 for others.
const BUILT_SORTED_SET_MEMBER: usize = 44;

/// The overhead of an element in a list, whose nodes are packed.
const LIST_ELEMENT: usize = 8;

/// The number and the lengths of some strings.
#[derive(Clone, Copy, Debug, Default)]
pub struct Size {
    /// How many strings there are.
    pub count: usize,
    /// The sum of their lengths.
    pub bytes: usize,
    /// The greatest length.
    pub longest: usize,
}

/// Collects the lengths of strings.
impl FromIterator<usize> for Size {
    fn from_iter<I: IntoIterator<Item = usize>>(lengths: I) -> Size {
        let mut size = Size::default();
        lengths.into_iter().for_each(|length| size.add(length));
        size
    }
}

impl Size {
    /// Sums saturate at this value, because repeated elements can make a result larger than the address space.
    const MAX: usize = i32::MAX as usize;

    /// The size of a command, including its name.
    pub fn of_args(args: Args) -> Size {
        args.iter_from(0).map(<[u8]>::len).collect()
    }

    /// The sizes of a command's arguments before index `at`, and of the others.
    pub(crate) fn split(args: Args, at: usize) -> [Size; 2] {
        [args.iter_from(0).take(at).map(<[u8]>::len).collect(), args.iter_from(at).map(<[u8]>::len).collect()]
    }

    /// The likely size of `count` members of a sorted set in parts.
    pub(super) fn of_members(set: &SortedSet, count: usize) -> Size {
        let mut size = Size::default();
        size.add_many(count, set.mean_member_bytes());
        size
    }

    /// Adds a string.
    #[inline]
    pub fn add(&mut self, length: usize) {
        self.add_many(1, length);
    }

    /// Adds `count` strings of one length.
    #[inline]
    pub fn add_many(&mut self, count: usize, length: usize) {
        self.count = self.count.saturating_add(count);
        self.bytes = self.bytes.saturating_add(count.saturating_mul(length)).min(Size::MAX);
        self.longest = self.longest.max(length);
    }

    /// The size of both groups of strings together.
    pub fn plus(self, other: Size) -> Size {
        let (count, longest) = (self.count.saturating_add(other.count), self.longest.max(other.longest));
        Size { count, bytes: (self.bytes + other.bytes).min(Size::MAX), longest }
    }

    /// The total length, with `overhead` bytes for each string.
    pub fn with(self, overhead: usize) -> usize {
        self.count.saturating_mul(overhead).min(Size::MAX) + self.bytes
    }

    /// A bound on the bytes that the strings take in the log or in the replication stream.
    pub fn as_effects(self) -> usize {
        self.as_reply().saturating_add(if self.count > 0 { 256 } else { 0 })
    }

    /// A bound on the bytes that the strings take in a reply.
    pub fn as_reply(self) -> usize {
        self.with(bulk_size(self.longest) - self.longest)
    }

    /// The memory for a value of these elements, each of which takes `overhead` more bytes.
    pub(crate) fn as_value(self, overhead: usize) -> Need {
        let mut need = Need::default();
        // The index of a large value is contiguous, and is copied when it doubles.
        need.value(self.with(overhead), self.longest).piece(self.count);
        need
    }

    /// The memory for a set of these members.
    pub(crate) fn as_set(self) -> Need {
        self.as_value(SET_MEMBER)
    }

    /// The memory for a sorted set of these members.
    pub(crate) fn as_sorted_set(self) -> Need {
        self.as_value(SORTED_SET_MEMBER)
    }

    /// The same for a set that is built at once. Only its final size may displace other keys: the rest is working space.
    pub(crate) fn as_sorted_result(self) -> Need {
        let mut need = self.as_sorted_set();
        need.stored = self.with(BUILT_SORTED_SET_MEMBER);
        need
    }

    /// The least memory of a copy of these members of a sorted set in parts, which checks for more as it grows.
    pub(super) fn as_sorted_copy(self) -> Need {
        Need::default().blocks(self.with(SORTED_SET_MEMBER / 2), self.longest).clone()
    }

    /// The most memory of such a copy.
    pub(super) fn as_sorted_copy_at_most(self) -> Need {
        Need::default().blocks(self.with(SORTED_SET_MEMBER), self.longest).piece(self.count).clone()
    }

    /// The memory for a list of these elements.
    pub(crate) fn as_list(self) -> Need {
        // A node that is being filled has spare capacity.
        let size = Size { bytes: self.bytes + self.bytes / 16, longest: self.longest.max(16 << 10), ..self };
        size.as_value(LIST_ELEMENT)
    }
}
