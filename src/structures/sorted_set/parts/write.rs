//! Buffers the edits of a sorted set in parts, and stores the members of one in memory as its first leaves.

use super::{busy_edit_bytes, sorted_indexes};
use crate::bytes::xxh3::xxh3_128;
use crate::memory::{push_sparing, room_for};
use crate::structures::listpack::Item;
use crate::structures::parts::sorted::{self, Builder, Flusher, HASH_BITS, Record, Run, hash_of};
use crate::structures::parts::{Kind, Piece, Read};
use crate::structures::sorted_set::{SortedSet, Span};

/// The memory for sorting a member by its hash: its rank in a list that doubles, its hash and its index.
const SORTING_BYTES: usize = 16;

/// Storing a set takes at most 2 to the power of this many passes over its members.
const MAX_PASS_BITS: u32 = 6;

/// The new edits of some of a root's parts. Computing them can fail, and applying them cannot.
pub struct Prepared(Vec<(usize, Box<[u8]>)>);

impl SortedSet {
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
            trees.busiest_edit_bytes = trees.busiest_edit_bytes.max(busy_edit_bytes(Run::new(&edits)));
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
            let hash = Some(xxh3_128(member));
            is_repeated = std::mem::replace(&mut previous, hash) == hash;
            !is_repeated
        })?;
        Ok(is_repeated)
    }

    /// Stores the members of a set in memory as the leaves of two trees. O(n log n).
    pub fn write_trees(&self, flusher: &mut Flusher) -> Read<Vec<Piece>> {
        let large = self.large();
        let record_at = |rank| {
            let mut cursor = large.cursor(rank).expect("a rank of the set");
            let (member, score) = large.walk(&mut cursor, false);
            Record { member, score, is_removal: false }
        };
        // A set that fills memory leaves no room to sort all its members at once, so each pass takes a range of hashes.
        let store = flusher.store.clone();
        let bytes_to_sort = |bits: u32| SORTING_BYTES * (self.len() >> bits);
        let has_room = |&bits: &u32| store.check_memory(2 * bytes_to_sort(bits)).is_ok();
        let bits = (0..MAX_PASS_BITS).find(has_room).unwrap_or(MAX_PASS_BITS);
        let lack = || store.lack(2 * bytes_to_sort(bits));
        let mut by_member = flusher.leaves(Kind::ByMember);
        for pass in 0..1 << bits {
            let is_in_pass = |member: Item| hash_of(member.bytes(&mut [0; 20])) >> (HASH_BITS - bits) == pass;
            let mut ranks = Vec::new();
            let mut members = self.iter().enumerate().filter(|(_, (member, _))| is_in_pass(*member));
            members.try_for_each(|(rank, _)| push_sparing(&mut ranks, rank)).ok_or_else(lack)?;
            let order = order_by_member(ranks.len(), &|index| record_at(ranks[index])).ok_or_else(lack)?;
            order.into_iter().try_for_each(|index| by_member.push(record_at(ranks[index])))?;
        }
        let mut parts = by_member.finish()?;
        let mut by_score = flusher.leaves(Kind::ByScore);
        for (member, score) in self.iter() {
            by_score.push(Record { member: member.bytes(&mut [0; 20]), score, is_removal: false })?;
        }
        parts.extend(by_score.finish()?);
        Ok(parts)
    }
}

/// The indexes of records in the order of the tree by member. `None` without memory.
fn order_by_member<'r>(count: usize, record_at: &dyn Fn(usize) -> Record<'r>) -> Option<Vec<usize>> {
    let key = |index| record_at(index).key(Kind::ByMember);
    let mut high_bits = room_for(count)?;
    high_bits.extend((0..count).map(|index| (key(index).lead >> 16) as u32));
    sorted_indexes(count, &mut |&a, &b| high_bits[a].cmp(&high_bits[b]).then_with(|| key(a).cmp(&key(b))))
}
