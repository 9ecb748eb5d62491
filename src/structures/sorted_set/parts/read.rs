//! The reads of a sorted set that may have parts. Without parts, each is the usual method, and cannot fail.

use super::Trees;
use crate::structures::listpack::Item;
use crate::structures::parts::sorted::{self, Direction, Key, Record, hash_of};
use crate::structures::parts::{Kind, Read};
use crate::structures::sorted_set::{LexBound, ScoreBound, SortedSet, Span};

/// The cursors of ZSCAN are hashes of members, so they stay valid in every instance.
const CURSOR_SEED: u64 = 0x7A5C;

impl Trees {
    fn count_before(&self, is_before: &dyn Fn(Key) -> bool) -> Read<usize> {
        Ok(sorted::count_before(self.tree(Kind::ByScore), is_before)? as usize)
    }
}

impl SortedSet {
    /// Like [`SortedSet::score`].
    #[inline(always)]
    pub fn read_score(&self, member: &[u8]) -> Read<Option<f64>> {
        match self.trees() {
            Some(trees) => sorted::find(trees.tree(Kind::ByMember), member),
            None => Ok(self.score(member)),
        }
    }

    /// Like [`SortedSet::rank`].
    #[inline(always)]
    pub fn read_rank(&self, member: &[u8], reverse: bool) -> Read<Option<(usize, f64)>> {
        let Some(trees) = self.trees() else { return Ok(self.rank(member, reverse)) };
        let Some(score) = self.read_score(member)? else { return Ok(None) };
        let own = Record { member, score, is_removal: false }.key(Kind::ByScore);
        let rank = trees.count_before(&|key| key < own)?;
        Ok(Some((if reverse { trees.len - 1 - rank } else { rank }, score)))
    }

    /// Like [`SortedSet::by_score`].
    #[inline(always)]
    pub fn read_by_score(&self, min: ScoreBound, max: ScoreBound) -> Read<Span> {
        let Some(trees) = self.trees() else { return Ok(self.by_score(min, max)) };
        let start = trees.count_before(&|key| min.above(key.score()))?;
        Ok(Span { start, count: trees.count_before(&|key| max.reaches(key.score()))?.saturating_sub(start) })
    }

    /// Like [`SortedSet::by_lex`].
    #[inline(always)]
    pub fn read_by_lex(&self, min: LexBound, max: LexBound) -> Read<Span> {
        let Some(trees) = self.trees() else { return Ok(self.by_lex(min, max)) };
        // With unequal scores the result is unspecified, but it must lie within the set.
        let start = trees.count_before(&|key| min.above(key.member))?.min(trees.len);
        Ok(Span {
            start,
            count: trees.count_before(&|key| max.reaches(key.member))?.min(trees.len).saturating_sub(start),
        })
    }

    /// Visits the entries of [`SortedSet::range`] until `visit` returns false.
    #[inline(always)]
    pub fn visit(&self, span: Span, reverse: bool, mut visit: impl FnMut(Item, f64) -> bool) -> Read<()> {
        if let Some(trees) = self.trees() {
            return visit_trees(trees, span, reverse, &mut visit);
        }
        let mut range = self.range(span.start, span.count, reverse);
        while range.take_one().is_some_and(|(member, score)| visit(member, score)) {}
        Ok(())
    }

    /// Visits the members of a set in parts in the order of their hashes, after the first `skip`, until `visit` returns false.
    pub fn visit_by_member(&self, skip: usize, visit: &mut dyn FnMut(&[u8], f64) -> bool) -> Read<()> {
        let tree = self.trees().expect("the set has parts").tree(Kind::ByMember);
        sorted::visit(tree, skip as u64, Direction::Up, &mut |record| visit(record.member, record.score))
    }

    /// The ranks of all members.
    #[inline(always)]
    pub fn all(&self) -> Span {
        Span { start: 0, count: self.len() }
    }

    /// Like [`SortedSet::scan`]. In parts, it visits the members in the order of their hashes.
    #[inline(always)]
    pub fn read_scan(&self, cursor: u64, count: usize, mut visit: impl FnMut(&[u8], f64)) -> Read<u64> {
        match self.trees() {
            Some(trees) => scan_trees(trees, cursor, count, &mut visit),
            None => Ok(self.scan(cursor, count, visit)),
        }
    }
}

#[inline(never)]
fn visit_trees(trees: &Trees, span: Span, reverse: bool, visit: &mut dyn FnMut(Item, f64) -> bool) -> Read<()> {
    let mut left = span.count;
    if left == 0 {
        return Ok(());
    }
    let direction = if reverse { Direction::Down } else { Direction::Up };
    sorted::visit(trees.tree(Kind::ByScore), span.start as u64, direction, &mut |record| {
        left -= 1;
        visit(Item::Bytes(record.member), record.score) && left > 0
    })
}

#[inline(never)]
fn scan_trees(trees: &Trees, cursor: u64, count: usize, visit: &mut dyn FnMut(&[u8], f64)) -> Read<u64> {
    let tree = trees.tree(Kind::ByMember);
    let mut result = Ok(());
    let next = crate::structures::cursor::step(CURSOR_SEED, cursor, count, |from, _| {
        // These cursors stay valid, so a scan that restarts needs no larger page in order to end.
        let mut left = count.max(1);
        let mut last = from;
        let mut next = 0;
        result = sorted::count_before(tree, &|key| key.lead < from).and_then(|skip| {
            sorted::visit(tree, skip as u64, Direction::Up, &mut |record| {
                let hash = hash_of(record.member);
                // A cursor cannot point between two members with one hash.
                if left == 0 && hash != last {
                    next = hash;
                    return false;
                }
                (left, last) = (left.saturating_sub(1), hash);
                visit(record.member, record.score);
                true
            })
        });
        next
    });
    result.map(|()| next)
}
