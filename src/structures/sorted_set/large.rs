//! The encoding of a large sorted set: [`Members`] finds a member by name or ID, and [`Tree`] orders them by score and
//! member. Operations on one member are O(log n) or better.
//!
//! Removing a range only detaches it from the tree. Its members stay in their slots as *dead* members until
//! [`Large::purge`] frees them incrementally. While there are dead members, lookups also check that the tree has the
//! member's entry.

use super::members::Members;
use super::parts::Trees;
use super::tree::{Cursor, Entry, LEAF, Subtree, Tree};
use super::{Change, LexBound, ScoreBound};
use crate::memory::{Mover, Relocate};
use crate::structures::parts::{IS_BUILT, Totals};
use std::cmp::Ordering;

/// A sorted set in the large encoding.
#[derive(Clone)]
pub struct Large {
    members: Members,
    tree: Tree,
    /// `dead` holds the subtrees that were cut out of the tree, and `next` the entries of the leaf that is being
    /// purged.
    dead: Vec<Subtree>,
    next: Vec<Entry>,
    /// The root of a set in parts, which has no members of its own. A build without parts has no room for it.
    trees: [Option<Trees>; IS_BUILT as usize],
    pub totals: Totals,
    /// The length of the longest member that it has had. Only parts depend on it.
    pub longest: [usize; IS_BUILT as usize],
}

impl Relocate for Large {
    fn relocate(&mut self, mover: &mut Mover) {
        self.members.relocate(mover);
        self.tree.relocate(mover);
        mover.vector(&mut self.dead);
        mover.vector(&mut self.next);
        self.trees_mut().into_iter().for_each(|trees| trees.relocate(mover));
    }
}

impl Large {
    pub fn new(seed: u64) -> Self {
        Large {
            members: Members::new(seed),
            tree: Tree::new(),
            dead: Vec::new(),
            next: Vec::new(),
            trees: Default::default(),
            totals: Totals::default(),
            longest: Default::default(),
        }
    }

    pub fn seed(&self) -> u64 {
        self.members.seed()
    }

    #[inline(always)]
    pub(super) fn trees(&self) -> Option<&Trees> {
        self.trees.first()?.as_ref()
    }

    pub(super) fn trees_mut(&mut self) -> Option<&mut Trees> {
        self.trees.first_mut()?.as_mut()
    }

    pub(super) fn trees_or_new(&mut self) -> &mut Trees {
        self.trees.first_mut().expect("this build has parts").get_or_insert_default()
    }

    /// A set in parts would otherwise seem empty.
    #[inline(always)]
    fn assert_resident(&self) {
        assert!(self.trees().is_none(), "the set is in parts");
    }

    pub fn len(&self) -> usize {
        self.trees().map_or(self.tree.len(), Trees::len)
    }

    /// The number of members, including dead ones.
    pub fn weight(&self) -> usize {
        self.members.len()
    }

    /// The ID of a member, unless it is missing or dead.
    #[inline]
    fn find(&self, hash: u64, member: &[u8]) -> Option<u32> {
        self.assert_resident();
        self.members.find(hash, member).filter(|&id| !self.has_dead() || self.is_live(id))
    }

    /// Whether the member in this slot is still in the tree.
    #[cold]
    #[inline(never)]
    fn is_live(&self, id: u32) -> bool {
        let (members, score, member) = (&self.members, self.members.score(id), self.members.member(id));
        let place = self.tree.find_last(|s, i| order(members, (s, i), score, member) != Ordering::Greater);
        place.is_some_and(|place| self.tree.entry(&place).1 == id)
    }

    /// Removes the ranks from `start` up to, but excluding, `end`. O(log n).
    pub fn cut(&mut self, start: usize, end: usize) {
        self.assert_resident();
        let mut loose = Vec::new();
        self.tree.cut(start, end, &mut loose, &mut self.dead);
        loose.into_iter().for_each(|id| self.members.remove(id));
    }

    /// Whether there are dead members.
    pub fn has_dead(&self) -> bool {
        !self.dead.is_empty() || !self.next.is_empty()
    }

    /// Frees about `budget` dead members, and returns whether none are left.
    pub fn purge(&mut self, budget: usize) -> bool {
        for _ in 0..budget {
            while self.next.is_empty() {
                let Some(part) = self.dead.pop() else { return true };
                self.next = self.tree.free_subtree_root(part, &mut self.dead);
            }
            // Since the member was cut out, its slot may have been reused, possibly by the same member with the same
            // score.
            let next = self.next.pop().filter(|&(score, id)| self.members.holds(id, score));
            if let Some((_, id)) = next.filter(|&(_, id)| !self.is_live(id)) {
                self.members.remove(id);
            }
        }
        !self.has_dead()
    }

    /// See [`Members::pack`].
    pub fn pack(&mut self) -> bool {
        self.purge(usize::MAX);
        let tree = &mut self.tree;
        self.members.pack(&mut |members, old, new| {
            let (score, member) = (members.score(new), members.member(new));
            let compare = |s, id| order(members, (s, if id == old { new } else { id }), score, member);
            if let Some(place) = tree.find_last(|s, id| compare(s, id) != Ordering::Greater) {
                tree.remove(&place);
                tree.insert((score, new), |s, id| compare(s, id) == Ordering::Less);
            }
        })
    }

    /// Frees a few dead members before each write, so that they are freed even if nothing calls `purge`.
    #[inline]
    fn tidy(&mut self) {
        if self.has_dead() {
            self.purge(2);
        }
    }

    pub fn heap_bytes(&self) -> usize {
        self.trees().map_or(0, Trees::heap_bytes)
            + self.members.heap_bytes()
            + self.tree.heap_bytes()
            + self.dead.capacity() * size_of::<Subtree>()
    }

    pub fn score(&self, member: &[u8]) -> Option<f64> {
        let id = self.find(self.members.hash(member), member)?;
        Some(self.members.score(id))
    }

    /// Adds `member`, which must not be in the set.
    pub fn add(&mut self, member: &[u8], score: f64) {
        let hash = self.members.hash(member);
        self.add_hashed(hash, member, score);
    }

    fn add_hashed(&mut self, hash: u64, member: &[u8], score: f64) {
        self.longest.iter_mut().for_each(|longest| *longest = member.len().max(*longest));
        let id = self.members.insert(hash, member, score);
        let members = &self.members;
        self.tree.insert((score, id), |s, i| order(members, (s, i), score, member) == Ordering::Less);
    }

    /// See [`super::SortedSet::update`].
    pub fn update(&mut self, member: &[u8], decide: impl FnOnce(Option<f64>) -> Option<f64>) -> Change {
        self.tidy();
        let hash = self.members.hash(member);
        let Some(id) = self.find(hash, member) else {
            let Some(score) = decide(None) else { return Change::Unchanged };
            if let Some(dead) = self.members.find(hash, member).filter(|_| self.has_dead()) {
                self.members.remove(dead);
            }
            self.add_hashed(hash, member, score);
            return Change::Added;
        };
        let old = self.members.score(id);
        let Some(score) = decide(Some(old)).filter(|&score| score != old) else { return Change::Unchanged };
        let members = &self.members;
        let place = self.tree.find_last(|s, i| order(members, (s, i), old, member) != Ordering::Greater);
        let place = place.expect("every member has its place");
        let less = |a: Entry, b: Entry| order(members, a, b.0, members.member(b.1)) == Ordering::Less;
        if !self.tree.set_score(&place, score, less) {
            self.tree.remove(&place);
            self.tree.insert((score, id), |s, i| order(members, (s, i), score, member) == Ordering::Less);
        }
        self.members.set_score(id, score);
        Change::Updated
    }

    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        self.tidy();
        let id = self.find(self.members.hash(member), member)?;
        let (members, score) = (&self.members, self.members.score(id));
        let place = self.tree.find_last(|s, i| order(members, (s, i), score, member) != Ordering::Greater);
        self.tree.remove(&place.expect("every member has its place"));
        self.members.remove(id);
        Some(score)
    }

    pub fn rank(&self, member: &[u8]) -> Option<(usize, f64)> {
        let id = self.find(self.members.hash(member), member)?;
        let score = self.members.score(id);
        let upto = |s, i| order(&self.members, (s, i), score, member) != Ordering::Greater;
        Some((self.tree.count_before(upto) - 1, score))
    }

    pub fn cursor(&self, rank: usize) -> Option<Cursor> {
        self.assert_resident();
        self.tree.cursor(rank)
    }

    #[cfg_attr(feature = "fast-paths", inline(always))]
    pub fn walk(&self, cursor: &mut Cursor, reverse: bool) -> (&[u8], f64) {
        let (score, id) = self.tree.walk(cursor, reverse);
        (self.members.member_inline(id), score)
    }

    pub fn take(&mut self, rank: usize, take: impl FnOnce(&[u8], f64)) -> bool {
        self.tidy();
        self.assert_resident();
        let Some(place) = self.tree.find_rank(rank) else { return false };
        let (score, id) = self.tree.remove(&place);
        take(self.members.member(id), score);
        self.members.remove(id);
        true
    }

    pub fn count_below(&self, bound: ScoreBound) -> usize {
        self.assert_resident();
        self.tree.count_before(|score, _| bound.above(score))
    }

    pub fn count_upto(&self, bound: ScoreBound) -> usize {
        self.tree.count_before(|score, _| bound.reaches(score))
    }

    pub fn lex_below(&self, bound: LexBound) -> usize {
        self.assert_resident();
        self.tree.count_before(|_, id| bound.above(self.members.member(id)))
    }

    pub fn lex_upto(&self, bound: LexBound) -> usize {
        self.tree.count_before(|_, id| bound.reaches(self.members.member(id)))
    }

    pub fn scan(&self, cursor: u64, count: usize, mut visit: impl FnMut(&[u8], f64)) -> u64 {
        self.assert_resident();
        self.members.scan(cursor, count, |id| {
            if !self.has_dead() || self.is_live(id) {
                visit(self.members.member(id), self.members.score(id));
            }
        })
    }

    pub fn free_some(&mut self, budget: usize) -> bool {
        self.tree.free_some(budget.div_ceil(LEAF)) && self.members.free_some(budget)
    }

    #[cfg(test)]
    pub fn check(&self) {
        let members = &self.members;
        assert!(self.tree.len() == members.len() || self.has_dead());
        let dead = self.dead.iter().map(|&part| self.tree.leaves_of(part)).sum();
        self.tree.check(dead, &|a: Entry, b: Entry| order(members, a, b.0, members.member(b.1)) == Ordering::Less);
    }
}

/// Compares `entry` with the key (score, member).
#[inline(always)]
fn order(members: &Members, entry: Entry, score: f64, member: &[u8]) -> Ordering {
    if entry.0 < score {
        Ordering::Less
    } else if entry.0 > score {
        Ordering::Greater
    } else {
        by_member(members, entry.1, member)
    }
}

#[inline(never)]
fn by_member(members: &Members, id: u32, member: &[u8]) -> Ordering {
    members.member(id).cmp(member)
}
