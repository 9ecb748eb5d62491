//! The sorted set type: members with scores, ordered by score and then by the member's bytes.
//!
//! A small set is a listpack with the same bytes as in Redis. A set that exceeds the limits stores its members in a
//! slab with a hash index, and their order in a counted B+tree. On 32-bit targets that takes about 45 bytes per entry,
//! excluding long members (Redis takes 112). Operations are O(log n), and none rehashes the whole index.
//!
//! Scores are never NaN, and -0 equals 0. Ranks count from 0 at the lowest score, or at the highest with `reverse`.
//!
//! With `maxstorage`, a large set can be in parts. It is then used through the methods in `parts/`, and the others panic.

mod export;
mod large;
mod members;
mod parts;
mod small;
#[cfg(test)]
mod tests;
mod tree;

use crate::bytes::Rng;
use crate::memory::{Mover, Relocate};
use crate::structures::Limits;
use crate::structures::block::PackedBox;
use crate::structures::listpack::{self, Item, Listpack};
pub use export::ExportCursor;
use large::Large;
pub use parts::{Excerpt, Prepared};
use small::{Small, read_score};

/// The result of an insert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The member is new.
    Added,
    /// The member had a different score.
    Updated,
    /// Nothing changed.
    Unchanged,
}

/// One end of a range of scores. Infinite scores serve as open ends.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ScoreBound {
    /// The score belongs to the range.
    Inclusive(f64),
    /// The score is excluded from the range.
    Exclusive(f64),
}

impl ScoreBound {
    /// As a lower bound: whether `score` is below the range.
    #[inline]
    fn above(self, score: f64) -> bool {
        match self {
            ScoreBound::Inclusive(bound) => score < bound,
            ScoreBound::Exclusive(bound) => score <= bound,
        }
    }

    /// As an upper bound: whether `score` is within it.
    #[inline]
    fn reaches(self, score: f64) -> bool {
        match self {
            ScoreBound::Inclusive(bound) => score <= bound,
            ScoreBound::Exclusive(bound) => score < bound,
        }
    }
}

/// One end of a range of members that all have the same score.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LexBound<'a> {
    /// `-`: before every member.
    Lowest,
    /// `+`: after every member.
    Highest,
    /// `[member`: the member belongs to the range.
    Inclusive(&'a [u8]),
    /// `(member`: the member is excluded from the range.
    Exclusive(&'a [u8]),
}

impl LexBound<'_> {
    /// As a lower bound: whether `member` is below the range.
    #[inline]
    fn above(self, member: &[u8]) -> bool {
        match self {
            LexBound::Lowest => false,
            LexBound::Highest => true,
            LexBound::Inclusive(bound) => member < bound,
            LexBound::Exclusive(bound) => member <= bound,
        }
    }

    /// As an upper bound: whether `member` is within it.
    #[inline]
    fn reaches(self, member: &[u8]) -> bool {
        match self {
            LexBound::Lowest => false,
            LexBound::Highest => true,
            LexBound::Inclusive(bound) => member <= bound,
            LexBound::Exclusive(bound) => member < bound,
        }
    }
}

/// A range of consecutive ranks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// Lowest rank, counted from the low end.
    pub start: usize,
    /// Number of entries.
    pub count: usize,
}

impl Span {
    /// The same members of a set of `len`, counted from the other end.
    #[inline]
    pub fn mirrored(self, len: usize) -> Span {
        Span { start: len.saturating_sub(self.start + self.count), count: self.count }
    }
}

#[derive(Clone)]
enum Form {
    Small(Small),
    Large(PackedBox<Large>),
}

/// A sorted set. See the module documentation for its encodings.
#[derive(Clone)]
pub struct SortedSet {
    form: Form,
}

impl Relocate for SortedSet {
    fn relocate(&mut self, mover: &mut Mover) {
        match &mut self.form {
            Form::Small(small) => small.relocate(mover),
            Form::Large(large) => large.relocate(mover),
        }
    }
}

impl std::fmt::Debug for SortedSet {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.has_parts() {
            return out.debug_list().entries(self.sorted_parts()).finish();
        }
        out.debug_list().entries(self.iter()).finish()
    }
}

impl Default for SortedSet {
    fn default() -> Self {
        Self::new()
    }
}

impl SortedSet {
    /// An empty set in the listpack encoding.
    pub fn new() -> Self {
        SortedSet { form: Form::Small(Small::new()) }
    }

    /// An empty set for about `entries` members, the first of which is `member` bytes long. It starts in the large
    /// encoding if either exceeds the limits.
    pub fn sized(entries: usize, member: usize, limits: &Limits) -> Self {
        if entries > limits.entries || member > limits.value {
            SortedSet { form: Form::Large(PackedBox::new(Large::new(limits.seed))) }
        } else {
            Self::new()
        }
    }

    /// Builds a set from an untrusted listpack of members and scores, converting it if it has too many members. `None`
    /// if it is not sorted, a member is duplicated or a score is not a number. O(n log n).
    pub fn from_listpack(pack: Listpack, limits: &Limits) -> Option<Self> {
        let small = Small::from_listpack(pack)?;
        if small.len() <= limits.entries {
            return small.pack().distinct(1).then_some(SortedSet { form: Form::Small(small) });
        }
        let small = SortedSet { form: Form::Small(small) };
        let mut large = Large::new(limits.seed);
        for (member, score) in small.iter() {
            if large.update(member.bytes(&mut [0; 20]), |_| Some(score)) != Change::Added {
                return None;
            }
        }
        Some(SortedSet { form: Form::Large(PackedBox::new(large)) })
    }

    /// The members and scores, if the encoding is `listpack`.
    pub fn listpack(&self) -> Option<&Listpack> {
        match &self.form {
            Form::Small(small) => Some(small.pack()),
            Form::Large(_) => None,
        }
    }

    /// Number of members. O(1).
    pub fn len(&self) -> usize {
        match &self.form {
            Form::Small(small) => small.len(),
            Form::Large(large) => large.len(),
        }
    }

    /// Whether there are no members.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The name for `OBJECT ENCODING`: `listpack`, or `skiplist` because that is Redis' name for the large encoding.
    pub fn encoding(&self) -> &'static str {
        match self.form {
            Form::Small(_) => "listpack",
            Form::Large(_) => "skiplist",
        }
    }

    /// Heap bytes, with an estimate of allocator overhead. O(1).
    pub fn heap_bytes(&self) -> usize {
        match &self.form {
            Form::Small(small) => small.pack().heap_bytes(),
            Form::Large(large) => std::mem::size_of::<Large>() + large.heap_bytes(),
        }
    }

    /// The score of `member`. O(1), or O(n) for a listpack.
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        match &self.form {
            Form::Small(small) => Some(small.find(member)?.1),
            Form::Large(large) => large.score(member),
        }
    }

    /// Adds `member` or updates its score, which must not be NaN. O(log n), apart from the one-time conversion from a
    /// listpack.
    pub fn insert(&mut self, member: &[u8], score: f64, limits: &Limits) -> Change {
        self.update(member, limits, |_| Some(score))
    }

    /// Calls `decide` with the current score of `member`, if any, and stores the score that it returns, which must not
    /// be NaN. `None` leaves the set unchanged. O(log n), apart from the one-time conversion from a listpack.
    pub fn update(
        &mut self,
        member: &[u8],
        limits: &Limits,
        decide: impl FnOnce(Option<f64>) -> Option<f64>,
    ) -> Change {
        let small = match &mut self.form {
            Form::Large(large) => return large.update(member, decide),
            Form::Small(small) => small,
        };
        if let Some((at, old)) = small.find(member) {
            return match decide(Some(old)) {
                Some(score) => small.update(at, member, old, score),
                None => Change::Unchanged,
            };
        }
        match decide(None) {
            Some(score) => self.add_small(member, score, limits),
            None => Change::Unchanged,
        }
    }

    fn add_small(&mut self, member: &[u8], score: f64, limits: &Limits) -> Change {
        let Form::Small(small) = &mut self.form else { return Change::Unchanged };
        // A score takes up to 24 bytes as a string.
        if small.len() < limits.entries && member.len() <= limits.value && small.pack().fits(member.len() + 24, 2) {
            small.add(member, score);
            return Change::Added;
        }
        self.enlarge(limits);
        let Form::Large(large) = &mut self.form else { return Change::Unchanged };
        large.add(member, score);
        Change::Added
    }

    /// Converts to the large encoding if a command is about to add more members than the limit. Call it once per
    /// command. O(n).
    #[inline]
    pub fn prepare(&mut self, entries: usize, limits: &Limits) {
        if entries > limits.entries && matches!(self.form, Form::Small(_)) {
            self.enlarge(limits);
        }
    }

    fn enlarge(&mut self, limits: &Limits) {
        let mut large = Large::new(limits.seed);
        for (member, score) in self.range(0, self.len(), false) {
            large.add(member.bytes(&mut [0; 20]), score);
        }
        self.form = Form::Large(PackedBox::new(large));
    }

    /// Removes `member` and returns its score. O(log n).
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        match &mut self.form {
            Form::Small(small) => small.remove(member),
            Form::Large(large) => large.remove(member),
        }
    }

    /// Rank and score of `member`; from the high end when `reverse`. O(log n).
    pub fn rank(&self, member: &[u8], reverse: bool) -> Option<(usize, f64)> {
        let (rank, score) = match &self.form {
            Form::Small(small) => small.rank(member),
            Form::Large(large) => large.rank(member),
        }?;
        Some((if reverse { self.len() - 1 - rank } else { rank }, score))
    }

    /// The entry of rank `rank`. O(log n).
    pub fn at(&self, rank: usize) -> Option<(Item<'_>, f64)> {
        self.range(rank, 1, false).next()
    }

    /// Iterates over up to `count` entries, starting at rank `start`. With `reverse`, ranks count from the high end and
    /// the order is descending. O(log n), then O(1) per entry.
    pub fn range(&self, start: usize, count: usize, reverse: bool) -> Range<'_> {
        let len = self.len();
        let count = count.min(len.saturating_sub(start));
        if count == 0 {
            return Range { walk: Walk::Nothing, left: 0, reverse };
        }
        let rank = if reverse { len - 1 - start } else { start };
        let walk = match &self.form {
            Form::Small(small) => {
                let pack = small.pack();
                if reverse {
                    Walk::Back(pack.rev_from(pack.seek(rank as i64 * 2 + 1)))
                } else {
                    Walk::Small(pack.iter_from(pack.seek(rank as i64 * 2)))
                }
            }
            Form::Large(large) => match large.cursor(rank) {
                Some(cursor) => Walk::Large(large, cursor),
                None => Walk::Nothing,
            },
        };
        Range { walk, left: count, reverse }
    }

    /// All entries, lowest first.
    pub fn iter(&self) -> Range<'_> {
        self.range(0, self.len(), false)
    }

    /// The ranks of the scores from `min` to `max`. O(log n).
    pub fn by_score(&self, min: ScoreBound, max: ScoreBound) -> Span {
        let (start, end) = match &self.form {
            Form::Small(small) => (small.count_below(min), small.count_upto(max)),
            Form::Large(large) => (large.count_below(min), large.count_upto(max)),
        };
        Span { start, count: end.saturating_sub(start) }
    }

    /// The ranks of the members from `min` to `max`. The result is meaningful only if all scores are equal. O(log n).
    pub fn by_lex(&self, min: LexBound<'_>, max: LexBound<'_>) -> Span {
        let (start, end) = match &self.form {
            Form::Small(small) => (small.lex_below(min), small.lex_upto(max)),
            Form::Large(large) => (large.lex_below(min), large.lex_upto(max)),
        };
        Span { start, count: end.saturating_sub(start) }
    }

    /// Removes the entry at `rank`, counted from the high end if `reverse`, and passes it to `taken`. Returns false if
    /// the rank is out of range. O(log n).
    pub fn take(&mut self, rank: usize, reverse: bool, taken: impl FnOnce(&[u8], f64)) -> bool {
        let len = self.len();
        if rank >= len {
            return false;
        }
        let rank = if reverse { len - 1 - rank } else { rank };
        match &mut self.form {
            Form::Small(small) => {
                let pack = small.pack();
                let mut entries = pack.iter_from(pack.seek(rank as i64 * 2));
                if let (Some(member), Some(score)) = (entries.next(), entries.next()) {
                    taken(member.bytes(&mut [0; 20]), read_score(score));
                }
                small.remove_ranks(rank, 1);
                true
            }
            Form::Large(large) => large.take(rank, taken),
        }
    }

    /// Removes the entries of `span` in O(log n). Most of their memory is freed later, by [`purge`](Self::purge).
    pub fn remove_span(&mut self, span: Span) {
        let start = span.start.min(self.len());
        let span = Span { start, count: span.count.min(self.len() - start) };
        match &mut self.form {
            Form::Small(small) => small.remove_ranks(span.start, span.count),
            Form::Large(large) => large.cut(span.start, span.start + span.count),
        }
    }

    /// Whether removed members are waiting for [`purge`](Self::purge).
    pub fn has_dead(&self) -> bool {
        matches!(&self.form, Form::Large(large) if large.has_dead())
    }

    /// Frees the slots of removed members, and returns whether there were any to free. Scans in progress restart.
    pub fn pack(&mut self) -> bool {
        match &mut self.form {
            Form::Large(large) => large.pack(),
            _ => false,
        }
    }

    /// Frees about `budget` members that [`remove_span`](Self::remove_span) removed. Returns true when none are left.
    pub fn purge(&mut self, budget: usize) -> bool {
        match &mut self.form {
            Form::Small(_) => true,
            Form::Large(large) => large.purge(budget),
        }
    }

    /// The work to free the set, in entries, including members that have not been purged.
    pub fn weight(&self) -> usize {
        match &self.form {
            Form::Small(small) => small.len(),
            Form::Large(large) => large.weight(),
        }
    }

    /// A uniformly random entry. O(log n).
    pub fn random(&self, rng: &mut Rng) -> Option<(Item<'_>, f64)> {
        let len = self.len();
        if len == 0 {
            return None;
        }
        self.at(rng.below(len))
    }

    /// Visits about `count` entries from `cursor` and returns the next cursor, or 0 at the end. An entry that is
    /// present for the whole scan is visited, and in the large encoding exactly once. A listpack is visited in a single
    /// step.
    pub fn scan(&self, cursor: u64, count: usize, mut visit: impl FnMut(&[u8], f64)) -> u64 {
        match &self.form {
            Form::Small(_) => {
                for (member, score) in self.iter() {
                    visit(member.bytes(&mut [0; 20]), score);
                }
                0
            }
            Form::Large(large) => large.scan(cursor, count, visit),
        }
    }

    /// Frees about `budget` entries of a set that is being discarded. Returns true when nothing is left. The set must
    /// not be used for anything else afterwards.
    pub fn free_some(&mut self, budget: usize) -> bool {
        match &mut self.form {
            Form::Small(_) => true,
            Form::Large(large) => large.free_some(budget),
        }
    }
}

#[derive(Clone)]
enum Walk<'a> {
    Nothing,
    Small(listpack::Iter<'a>),
    Back(listpack::Rev<'a>),
    Large(&'a Large, tree::Cursor),
}

/// Iterator over (member, score); see [`SortedSet::range`].
#[derive(Clone)]
pub struct Range<'a> {
    walk: Walk<'a>,
    left: usize,
    reverse: bool,
}

impl<'a> Range<'a> {
    /// [`Iterator::next`] for hot loops, with the large encoding inlined.
    #[inline(always)]
    pub fn take_one(&mut self) -> Option<(Item<'a>, f64)> {
        match &mut self.walk {
            Walk::Large(large, cursor) if cfg!(feature = "fast-paths") && self.left > 0 => {
                self.left -= 1;
                let (member, score) = large.walk(cursor, self.reverse);
                Some((Item::Bytes(member), score))
            }
            _ => self.next(),
        }
    }
}

impl<'a> Iterator for Range<'a> {
    type Item = (Item<'a>, f64);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.left == 0 {
            return None;
        }
        self.left -= 1;
        match &mut self.walk {
            Walk::Nothing => None,
            Walk::Back(entries) => {
                let score = entries.next()?;
                Some((entries.next()?, read_score(score)))
            }
            Walk::Small(entries) => {
                let member = entries.take_one()?;
                Some((member, read_score(entries.take_one()?)))
            }
            Walk::Large(large, cursor) => {
                let (member, score) = large.walk(cursor, self.reverse);
                Some((Item::Bytes(member), score))
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Range<'_> {}
