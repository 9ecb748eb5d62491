//! The operations of a sorted set that may have parts: reads that can fail, buffered edits, and its conversion to parts and
//! back. `structures::parts::sorted` has the trees.

use super::large::Large;
use super::{Form, LexBound, ScoreBound, SortedSet, Span};
use crate::bytes::hash_bytes;
use crate::bytes::xxh3::{xxh3, xxh3_128};
use crate::memory::{push_sparing, room_for, Mover, Relocate};
use crate::structures::block::PackedBox;
use crate::structures::listpack::Item;
use crate::structures::order::sort_indices;
use crate::structures::parts::sorted::{self, hash_of, Builder, Direction, Flusher, Key, Record, Run, RECORD_BYTES};
use crate::structures::parts::{Kind, Node, Part, PartStore, Piece, PieceRef, Read, Root, Totals, IS_BUILT, WHOLE};
use crate::structures::stream::StreamId;
use std::cmp::Ordering;
use std::ops::Range;

/// A copy checks for memory each time it has grown by this much.
const CHECK_INTERVAL: usize = 16 << 10;

/// The memory of a member in a set, apart from its name.
const MEMBER_BYTES: usize = 64;

/// The cursors of ZSCAN are hashes of members, so they stay valid in every instance.
const CURSOR_SEED: u64 = 0x7A5C;

/// The root of a set in parts.
#[derive(Clone, Default)]
pub(super) struct Trees {
    /// The parts of the tree by member, and then those of the tree by score.
    parts: Vec<Piece>,
    by_member: usize,
    len: usize,
    /// The memory of the parts, and of their edits alone.
    heap_bytes: usize,
    edit_bytes: usize,
    /// No part has more edits than this. It is exact after each step.
    most_edit_bytes: usize,
}

impl Relocate for Trees {
    fn relocate(&mut self, mover: &mut Mover) {
        self.parts.iter_mut().for_each(|(_, node)| node.relocate(mover));
        mover.vector(&mut self.parts);
    }
}

impl Trees {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.heap_bytes + self.parts.capacity() * size_of::<Piece>()
    }

    fn tree(&self, kind: Kind) -> &[Piece] {
        let (by_member, by_score) = self.parts.split_at(self.by_member);
        if kind == Kind::ByMember {
            return by_member;
        }
        by_score
    }

    fn store(&self) -> &PartStore {
        self.parts.iter().find_map(|(_, node)| node.part()).expect("a set has members").store()
    }

    fn count_before(&self, is_before: &dyn Fn(Key) -> bool) -> Read<usize> {
        Ok(sorted::count_before(self.tree(Kind::ByScore), is_before)? as usize)
    }

    /// Adds a part to the totals, or takes it out of them.
    fn count(&mut self, index: usize, change: fn(usize, usize) -> usize) {
        let Some(part) = self.parts[index].1.part() else { return };
        self.heap_bytes = change(self.heap_bytes, part.heap_bytes());
        self.edit_bytes = change(self.edit_bytes, part.edit_bytes());
        match part.kind() {
            Kind::ByMember => self.by_member = change(self.by_member, 1),
            _ => self.len = change(self.len, part.count() as usize),
        }
    }
}

/// The new edits of some of a root's parts. Computing them can fail, and applying them cannot.
pub struct Prepared(Vec<(usize, Box<[u8]>)>);

/// A set in memory that receives some members of one in parts.
pub struct Excerpt {
    set: SortedSet,
    store: PartStore,
    unchecked: usize,
}

impl Excerpt {
    /// Adds a member, unless it has it already.
    pub fn add(&mut self, member: &[u8], score: f64) -> Read<()> {
        self.unchecked += MEMBER_BYTES + member.len();
        if self.unchecked >= CHECK_INTERVAL {
            let next = 2 * (std::mem::take(&mut self.unchecked) + 4 * self.set.len());
            // It cannot tell how much it will need, so it asks for as much again.
            self.store.check_memory(next).map_err(|_| self.store.lack(next + self.set.heap_bytes()))?;
        }
        self.set.large_mut().update(member, |_| Some(score));
        Ok(())
    }

    /// The set.
    pub fn finish(self) -> SortedSet {
        self.set
    }
}

impl SortedSet {
    #[inline(always)]
    fn trees(&self) -> Option<&Trees> {
        match &self.form {
            Form::Large(large) if IS_BUILT => large.trees(),
            _ => None,
        }
    }

    fn large(&self) -> &Large {
        let Form::Large(large) = &self.form else { unreachable!("a listpack has no root") };
        large
    }

    fn large_mut(&mut self) -> &mut Large {
        let Form::Large(large) = &mut self.form else { unreachable!("a listpack has no root") };
        large
    }

    /// An empty set in the large encoding. Its seed differs from this one's, so that a scan of this one restarts.
    fn successor(&self) -> SortedSet {
        let seed = hash_bytes(self.large().seed(), b"parts");
        SortedSet { form: Form::Large(PackedBox::new(Large::new(seed))) }
    }

    /// Whether its members are in the store.
    #[inline(always)]
    pub fn has_parts(&self) -> bool {
        self.trees().is_some()
    }

    /// Its root, unless it is a listpack.
    pub fn root(&self) -> Option<&dyn Root> {
        matches!(self.form, Form::Large(_)).then_some(self)
    }

    /// The parts of both trees.
    pub fn sorted_parts(&self) -> &[Piece] {
        self.trees().map_or(&[], |trees| &trees.parts)
    }

    /// The size of the edits that its root buffers.
    pub fn edit_bytes(&self) -> usize {
        self.trees().map_or(0, |trees| trees.edit_bytes)
    }

    /// An upper bound on those of any one part.
    pub fn most_edit_bytes(&self) -> usize {
        self.trees().map_or(0, |trees| trees.most_edit_bytes)
    }

    /// The store of its parts, if it has any.
    #[inline(always)]
    pub fn part_store(&self) -> Option<&PartStore> {
        self.trees().map(Trees::store)
    }

    /// About the mean length of its members, if it has parts.
    pub fn mean_member_bytes(&self) -> usize {
        let both_trees = (self.totals().stored_bytes() + self.edit_bytes() as u64) / self.len().max(1) as u64;
        // A small whole score takes about half of the most that a record needs.
        ((both_trees / 2) as usize).saturating_sub(RECORD_BYTES / 2)
    }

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

    /// Begins a copy of some members of a set in parts.
    pub fn excerpt(&self) -> Excerpt {
        let store = self.trees().expect("the set has parts").store().clone();
        Excerpt { set: self.successor(), store, unchecked: CHECK_INTERVAL }
    }

    /// A set in memory with those of some members that a set in parts has.
    pub fn copy_members(&self, members: &mut dyn Iterator<Item = Item>) -> Read<SortedSet> {
        let mut excerpt = self.excerpt();
        let mut hashed = Vec::new();
        for member in members {
            let pushed = push_sparing(&mut hashed, (hash_of(member.bytes(&mut [0; 20])), member));
            pushed.ok_or_else(|| excerpt.store.lack(4 * size_of_val(&hashed[..])))?;
        }
        // In the order of the tree, each leaf is read once.
        let order = sorted_indexes(hashed.len(), &mut |&a, &b| hashed[a].0.cmp(&hashed[b].0));
        for index in order.ok_or_else(|| excerpt.store.lack(size_of_val(&hashed[..])))? {
            let mut digits = [0; 20];
            let member = hashed[index].1.bytes(&mut digits);
            self.read_score(member)?.map_or(Ok(()), |score| excerpt.add(member, score))?;
        }
        Ok(excerpt.finish())
    }

    /// The same with the members of some spans.
    pub fn copy_spans(&self, spans: &[Span]) -> Read<SortedSet> {
        let mut excerpt = self.excerpt();
        let mut result = Ok(());
        for &span in spans {
            self.visit(span, false, |member, score| {
                result = excerpt.add(member.bytes(&mut [0; 20]), score);
                result.is_ok()
            })?;
            std::mem::replace(&mut result, Ok(()))?;
        }
        Ok(excerpt.finish())
    }

    /// Appends the additions or the removals of the members of a span to a run. Returns `None` if there is no memory for it.
    pub fn push_records(&self, span: Span, is_removal: bool, run: &mut Builder) -> Read<Option<()>> {
        let mut result = Some(());
        self.visit(span, false, |member, score| {
            result = run.push(Record { member: member.bytes(&mut [0; 20]), score, is_removal });
            result.is_some()
        })?;
        Ok(result)
    }

    /// Works out how a set in parts buffers edits, which are in the order of scores. Each must change it.
    pub fn prepare_edits(&self, edits: Run) -> Read<Prepared> {
        let trees = self.trees().expect("the set has parts");
        let lack = || trees.store().lack(4 * edits.size());
        let order = order_by_member(edits.len(), &|index| edits.get(index)).ok_or_else(lack)?;
        let mut by_member = Builder::default();
        order.into_iter().try_for_each(|index| by_member.push(edits.get(index))).ok_or_else(lack)?;
        let mut changed = sorted::distribute(trees.tree(Kind::ByMember), by_member.run())?;
        drop(by_member);
        let by_score = sorted::distribute(trees.tree(Kind::ByScore), edits)?;
        changed.extend(by_score.into_iter().map(|(index, edits)| (trees.by_member + index, edits)));
        Ok(Prepared(changed))
    }

    /// Applies the result of [`SortedSet::prepare_edits`].
    pub fn apply_edits(&mut self, Prepared(changed): Prepared) {
        let large = self.large_mut();
        large.totals.note_edit();
        let Some(trees) = large.trees_mut() else { return };
        for (index, edits) in changed {
            trees.most_edit_bytes = trees.most_edit_bytes.max(edits.len());
            trees.count(index, usize::wrapping_sub);
            if let Some(part) = trees.parts[index].1.part_mut() {
                part.set_edits(edits);
            }
            trees.count(index, usize::wrapping_add);
        }
    }

    /// Adds members that a set in parts is not expected to have, without reading.
    pub fn add_new(&mut self, members: &SortedSet) -> Read<()> {
        let mut edits = Builder::default();
        let pushed = members.push_records(members.all(), false, &mut edits)?;
        pushed.ok_or_else(|| self.trees().expect("the set has parts").store().lack(4 * members.heap_bytes()))?;
        self.apply_edits(self.prepare_edits(edits.run())?);
        Ok(())
    }

    /// Whether [`SortedSet::add_new`] has added a member again. It reads the whole tree by member.
    pub fn has_repeats(&self) -> Read<bool> {
        let mut previous = None;
        let mut is_repeated = false;
        self.visit_by_member(0, &mut |member, _| {
            // The longer hash needs four bytes.
            let hash = Some(if member.len() < 4 { [xxh3(member), 0] } else { xxh3_128(member) });
            is_repeated = std::mem::replace(&mut previous, hash) == hash;
            !is_repeated
        })?;
        Ok(is_repeated)
    }

    /// Replaces all members of a set in the large encoding, which is then in memory. The caller must have checked for that.
    pub fn replace_members(&mut self, records: Run) {
        let mut set = self.successor();
        records.iter().for_each(|record| _ = set.large_mut().update(record.member, |_| Some(record.score)));
        self.become_resident(set);
    }

    /// The same with a set that [`SortedSet::copy_spans`] has made.
    pub fn become_resident(&mut self, mut set: SortedSet) {
        let mut totals = self.large().totals;
        self.pieces().for_each(|(_, node)| totals.remove(node));
        set.large_mut().totals = totals;
        *self = set;
    }

    /// Loads all members of a set in parts for good.
    pub fn unfold(&mut self) -> Read<()> {
        if self.has_parts() {
            self.become_resident(self.copy_spans(&[self.all()])?);
        }
        Ok(())
    }

    /// Stores the members of a set in memory as the leaves of two trees. O(n log n).
    pub fn write_trees(&self, flusher: &mut Flusher) -> Read<Vec<Piece>> {
        let large = self.large();
        let record_at = |rank| {
            let mut cursor = large.cursor(rank).expect("a rank of the set");
            let (member, score) = large.walk(&mut cursor, false);
            Record { member, score, is_removal: false }
        };
        let order = order_by_member(self.len(), &record_at).ok_or_else(|| flusher.store.lack(16 * self.len()))?;
        let mut by_member = flusher.leaves(Kind::ByMember);
        order.into_iter().try_for_each(|rank| by_member.push(record_at(rank)))?;
        let mut parts = by_member.finish()?;
        let mut by_score = flusher.leaves(Kind::ByScore);
        for (member, score) in self.iter() {
            by_score.push(Record { member: member.bytes(&mut [0; 20]), score, is_removal: false })?;
        }
        parts.extend(by_score.finish()?);
        Ok(parts)
    }

    /// Appends a part of a set in the large encoding that is being decoded. Returns false if it is out of place.
    #[must_use]
    pub fn push_part(&mut self, part: Part) -> bool {
        let count = self.piece_count();
        let follows_scores = self.trees().is_some_and(|trees| trees.by_member < count);
        let fits =
            if part.kind() == Kind::ByMember { !follows_scores } else { part.kind() == Kind::ByScore && count > 0 };
        if fits {
            self.replace(count..count, vec![(StreamId::MIN, Node::Part(part))]);
        }
        fits
    }
}

/// The indexes below `count` in some order. `None` without memory.
fn sorted_indexes(count: usize, compare: &mut dyn FnMut(&usize, &usize) -> Ordering) -> Option<Vec<usize>> {
    let mut order = room_for(count)?;
    order.extend(0..count);
    sort_indices(&mut order, 0..count, compare);
    Some(order)
}

/// The indexes of records in the order of the tree by member. `None` without memory.
fn order_by_member<'r>(count: usize, record_at: &dyn Fn(usize) -> Record<'r>) -> Option<Vec<usize>> {
    let key = |index| record_at(index).key(Kind::ByMember);
    let mut high_bits = room_for(count)?;
    high_bits.extend((0..count).map(|index| (key(index).lead >> 16) as u32));
    sorted_indexes(count, &mut |&a, &b| high_bits[a].cmp(&high_bits[b]).then_with(|| key(a).cmp(&key(b))))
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

impl Root for SortedSet {
    fn kind(&self) -> Kind {
        Kind::ByScore
    }

    fn element_count(&self) -> u64 {
        self.len() as u64
    }

    fn piece_count(&self) -> usize {
        self.trees().map_or(0, |trees| trees.parts.len())
    }

    fn pieces(&self) -> Box<dyn Iterator<Item = PieceRef<'_>> + '_> {
        Box::new(self.sorted_parts().iter().map(|(base, node)| (*base, node)))
    }

    fn replace(&mut self, mut range: Range<usize>, pieces: Vec<Piece>) {
        if let [(_, Node::Plain(records))] = &pieces[..] {
            return self.replace_members(Run::new(records));
        }
        if range == WHOLE {
            self.become_resident(self.successor());
            range = 0..0;
        }
        let large = self.large_mut();
        let mut totals = large.totals;
        let trees = large.trees_or_new();
        range.clone().for_each(|index| trees.count(index, usize::wrapping_sub));
        let is_appended = range.start == trees.parts.len();
        let added = range.start..range.start + pieces.len();
        pieces.iter().for_each(|(_, node)| totals.add(node));
        trees.parts.splice(range, pieces).for_each(|(_, node)| totals.remove(&node));
        added.clone().for_each(|index| trees.count(index, usize::wrapping_add));
        let parts = trees.parts[if is_appended { added.start } else { 0 }..].iter().filter_map(|(_, node)| node.part());
        let earlier = if is_appended { trees.most_edit_bytes } else { 0 };
        trees.most_edit_bytes = parts.map(Part::edit_bytes).fold(earlier, usize::max);
        large.totals = totals;
    }

    fn split(&mut self, _: usize, _: u64) {
        unreachable!("the splices of a sorted set name whole parts");
    }

    fn totals(&self) -> &Totals {
        &self.large().totals
    }

    fn totals_mut(&mut self) -> &mut Totals {
        &mut self.large_mut().totals
    }

    fn sorted_set(&self) -> Option<&SortedSet> {
        Some(self)
    }

    fn sorted_set_mut(&mut self) -> Option<&mut SortedSet> {
        Some(self)
    }
}
