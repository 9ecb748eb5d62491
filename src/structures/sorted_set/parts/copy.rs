//! Copies some members of a sorted set in parts into an ordinary set, on which a command then runs its usual code.

use super::sorted_indexes;
use crate::memory::push_sparing;
use crate::structures::listpack::Item;
use crate::structures::parts::sorted::hash_of;
use crate::structures::parts::{PartStore, Read};
use crate::structures::sorted_set::{SortedSet, Span};

/// A copy checks for memory each time it has grown by this much.
const CHECK_INTERVAL: usize = 16 << 10;

/// The memory of a member in a set, apart from its name.
const MEMBER_BYTES: usize = 64;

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

    fn add_span(&mut self, source: &SortedSet, span: Span) -> Read<()> {
        let mut result = Ok(());
        source.visit(span, false, |member, score| {
            result = self.add(member.bytes(&mut [0; 20]), score);
            result.is_ok()
        })?;
        result
    }

    /// The set.
    pub fn finish(self) -> SortedSet {
        self.set
    }
}

impl SortedSet {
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
        spans.iter().try_for_each(|&span| excerpt.add_span(self, span))?;
        Ok(excerpt.finish())
    }

    /// The same with all its members, and those of another set.
    pub fn copy_with(&self, other: &SortedSet) -> Read<SortedSet> {
        let mut excerpt = self.excerpt();
        [self, other].into_iter().try_for_each(|set| excerpt.add_span(set, set.all()))?;
        Ok(excerpt.finish())
    }
}
