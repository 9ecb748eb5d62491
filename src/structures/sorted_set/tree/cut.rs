//! Removes a range of any size from the tree in O(log n).
//!
//! Subtrees that lie entirely within the range are detached. They stay in the arenas, unreachable from the root, until
//! they are freed incrementally, one leaf at a time.

use super::{Entry, FANOUT, LEAF, NONE, Tree};

/// A detached subtree: its root and its number of inner levels.
#[derive(Clone, Copy)]
pub struct Subtree {
    node: u32,
    height: u32,
}

impl Tree {
    /// Removes the ranks from `from` up to, but excluding, `to`. IDs removed from leaves that stay in the tree are
    /// appended to `loose`, and detached subtrees to `parts`. O(log n).
    pub fn cut(&mut self, from: usize, to: usize, loose: &mut Vec<u32>, parts: &mut Vec<Subtree>) {
        if from >= to || to > self.len {
            return;
        }
        if to - from == self.len {
            parts.push(Subtree { node: self.root, height: self.height as u32 });
            (self.height, self.len) = (0, 0);
            self.root = self.add_leaf();
            return;
        }
        let leaf = |rank: Option<usize>| rank.and_then(|rank| self.find_rank(rank)).map_or(NONE, |place| place.leaf);
        let (before, after) = (leaf(from.checked_sub(1)), leaf(Some(to)));
        self.cut_below(self.root, self.height, from, to, loose, parts);
        self.len -= to - from;
        if before != after {
            if before != NONE {
                self.leaf_mut(before).next = after;
            }
            if after != NONE {
                self.leaf_mut(after).previous = before;
                if let Some(place) = self.find_rank(from) {
                    let first = self.leaf(after).entry(0);
                    self.set_separator(&place, first);
                }
            }
        }
        if from > 0 {
            self.rebalance_path(from - 1);
        }
        if from < self.len {
            self.rebalance_path(from);
        }
    }

    /// Removes a range from the subtree at `node`. The range must not cover the whole subtree.
    fn cut_below(
        &mut self,
        node: u32,
        height: usize,
        from: usize,
        to: usize,
        loose: &mut Vec<u32>,
        parts: &mut Vec<Subtree>,
    ) {
        if height == 0 {
            let leaf = self.leaf_mut(node);
            let len = leaf.len as usize;
            loose.extend_from_slice(&leaf.ids[from..to]);
            leaf.ids.copy_within(to..len, from);
            leaf.scores.copy_within(to..len, from);
            leaf.len -= (to - from) as u32;
            return;
        }
        let (mut at, mut begin) = (0, 0);
        while at < self.inner(node).len as usize && begin < to {
            let inner = self.inner(node);
            let (child, end) = (inner.children[at], begin + inner.counts[at] as usize);
            if from <= begin && end <= to {
                parts.push(Subtree { node: child, height: height as u32 - 1 });
                self.inner_mut(node).remove(at);
            } else {
                if from < end {
                    let (first, last) = (from.max(begin) - begin, to.min(end) - begin);
                    self.cut_below(child, height - 1, first, last, loose, parts);
                    self.inner_mut(node).counts[at] -= (last - first) as u32;
                }
                at += 1;
            }
            begin = end;
        }
    }

    /// Rebalances the underfull nodes on the path to `rank`, from the root down. An inner node gets more than the
    /// minimum number of children, because merges below it may remove two.
    fn rebalance_path(&mut self, rank: usize) {
        self.lower_root();
        let (mut node, mut level, mut rest) = (self.root, self.height, rank as u32);
        while level > 0 {
            let inner = self.inner(node);
            let (mut child, mut before) = (0, 0);
            while rest >= before + inner.counts[child] {
                before += inner.counts[child];
                child += 1;
            }
            let below = inner.children[child];
            let is_underfull = match level {
                1 => (self.leaf(below).len as usize) < LEAF / 4,
                _ => self.inner(below).len as usize <= FANOUT / 4 + 1,
            };
            if !is_underfull {
                (node, level, rest) = (below, level - 1, rest - before);
                continue;
            }
            let joined = match level {
                1 => self.join_leaves(node, child as u32),
                _ => self.join_inners(node, child as u32),
            };
            if joined && node == self.root {
                self.lower_root();
                (node, level) = (self.root, self.height);
            }
        }
    }

    /// Frees the root of a detached subtree. For a leaf, it returns the entries. For an inner node, it appends the
    /// children to `parts` and returns no entries.
    pub fn free_subtree_root(&mut self, part: Subtree, parts: &mut Vec<Subtree>) -> Vec<Entry> {
        if part.height > 0 {
            let inner = self.inner(part.node);
            let children = inner.children[..inner.len as usize].iter();
            parts.extend(children.map(|&node| Subtree { node, height: part.height - 1 }));
            self.drop_inner(part.node);
            return Vec::new();
        }
        let leaf = self.leaf(part.node);
        let entries = (0..leaf.len as usize).map(|at| leaf.entry(at)).collect();
        self.drop_leaf(part.node);
        entries
    }

    /// The number of leaves in a detached subtree.
    #[cfg(test)]
    pub fn leaves_of(&self, part: Subtree) -> usize {
        if part.height == 0 {
            return 1;
        }
        let inner = self.inner(part.node);
        let below = |&node: &u32| self.leaves_of(Subtree { node, height: part.height - 1 });
        inner.children[..inner.len as usize].iter().map(below).sum()
    }
}
