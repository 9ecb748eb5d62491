//! Evaluates paths, one step at a time over all matches so far.
//!
//! Unions, `..` and nested filters can multiply the work with every step. Evaluation therefore counts its work, and stops
//! at a limit that is linear in the size of the document. The count does not depend on memory layout, so a replica
//! accepts every path that its master accepted.

use super::direct::{follow, ShortLocation};
use super::{Condition, Operator, Path, Regex, Step, Term, Test};
use crate::structures::json::{grow, push, Document, Error, Node, Number, Result};
use crate::structures::order::sort_indices;
use std::cmp::Ordering;

/// The work limit is a base, plus an amount for each byte of the document's compact JSON.
const BASE_WORK: u64 = 1_000_000;
const WORK_PER_BYTE: u64 = 32;

/// A value that evaluation has reached.
#[derive(Clone, Copy)]
struct Hit<'d> {
    node: &'d Node,
    /// The index of its parent's hit, and its position in that parent.
    parent: u32,
    position: u32,
}

/// The parent of the value at which a path starts.
const NO_PARENT: u32 = u32::MAX;

/// The values that a path matches, in order. A value can match more than once.
pub struct Selection<'d> {
    /// The hits of all steps. The matches are those from `start` on.
    hits: Vec<Hit<'d>>,
    start: usize,
}

/// The locations of the values that a write changes.
///
/// They are ordered from the deepest to the shallowest, so that no change moves a value whose turn is still to come.
#[derive(Default)]
pub struct Targets {
    /// All locations in the order of the matches, and the end of each.
    positions: Vec<u32>,
    ends: Vec<usize>,
    order: Vec<usize>,
    /// Replaces the other fields if the fast path has found the only target.
    only: Option<ShortLocation>,
}

struct Evaluator<'d> {
    root: &'d Node,
    hits: Vec<Hit<'d>>,
    work: u64,
    max_work: u64,
}

impl Path<'_> {
    /// Finds all matches. O(steps) for a path of names and indexes, and never more than O(size of the document).
    pub fn select<'d>(&self, document: &'d Document) -> Result<Selection<'d>> {
        let max_work = BASE_WORK + WORK_PER_BYTE * document.size().text as u64;
        let mut evaluator = Evaluator { root: document.root(), hits: Vec::new(), work: 0, max_work };
        grow(&mut evaluator.hits, 8)?;
        let start = evaluator.run(&self.steps, document.root())?;
        Ok(Selection { hits: evaluator.hits, start })
    }
}

/// Turns an index that may count from the end into a position from 0 to `length`.
fn clamp(index: i64, length: usize) -> usize {
    (if index < 0 { index + length as i64 } else { index }).clamp(0, length as i64) as usize
}

fn order(a: &Node, b: &Node) -> Option<Ordering> {
    match (a, b, a.as_number().zip(b.as_number())) {
        (.., Some((Number::Int(a), Number::Int(b)))) => Some(a.cmp(&b)),
        (.., Some((a, b))) => a.to_f64().partial_cmp(&b.to_f64()),
        (Node::Null, Node::Null, _) => Some(Ordering::Equal),
        (Node::Bool(a), Node::Bool(b), _) => Some(a.cmp(b)),
        _ => a.compare_strings(b),
    }
}

impl<'d> Evaluator<'d> {
    fn spend(&mut self, work: usize) -> Result<()> {
        self.work += work as u64;
        if self.work > self.max_work {
            return Err(Error::TooExpensive);
        }
        Ok(())
    }

    #[inline(never)]
    fn add(&mut self, hit: Hit<'d>) -> Result<()> {
        self.spend(1)?;
        push(&mut self.hits, hit)
    }

    #[inline(never)]
    fn add_child(&mut self, parent: usize, position: usize) -> Result<()> {
        self.add(Hit { node: self.hits[parent].node.child(position), parent: parent as u32, position: position as u32 })
    }

    /// Appends the hits of a path, and returns the index of the first match.
    fn run(&mut self, steps: &[Step], from: &'d Node) -> Result<usize> {
        let mut start = self.hits.len();
        self.add(Hit { node: from, parent: NO_PARENT, position: 0 })?;
        for (index, step) in steps.iter().enumerate() {
            let end = self.hits.len();
            for hit in start..end {
                match step {
                    Step::Filter(tests) => self.filter(hit, tests)?,
                    Step::Descendants => {
                        self.add(self.hits[hit])?;
                        // No other step selects anything from a scalar.
                        self.descend(self.hits.len() - 1, matches!(steps.get(index + 1), Some(Step::Filter(_))))?;
                    }
                    _ => self.select(hit, step)?,
                }
            }
            start = end;
            if start == self.hits.len() {
                break;
            }
        }
        Ok(start)
    }

    fn descend(&mut self, hit: usize, with_scalars: bool) -> Result<()> {
        let node = self.hits[hit].node;
        self.work += node.child_count() as u64;
        for position in 0..node.child_count() {
            if with_scalars || node.child(position).is_container() {
                self.add_child(hit, position)?;
                self.descend(self.hits.len() - 1, with_scalars)?;
            }
        }
        Ok(())
    }

    #[inline(never)]
    fn select(&mut self, hit: usize, step: &Step) -> Result<()> {
        let node = self.hits[hit].node;
        let length = node.as_array().map_or(0, |items| items.len());
        self.spend(1)?;
        let (mut position, end, stride) = match *step {
            Step::Name(ref name) => {
                self.work += name.len() as u64 / 16;
                let found = node.as_object().and_then(|object| object.find(name));
                return found.map_or(Ok(()), |position| self.add_child(hit, position));
            }
            Step::Union(ref steps) => return steps.iter().try_for_each(|step| self.select(hit, step)),
            // As in RedisJSON, an index before the start selects the first element.
            Step::Index(index) => (clamp(index, length), length, length),
            Step::Slice { start, end, stride } => (clamp(start, length), clamp(end, length), stride),
            _ => (0, node.child_count(), 1),
        };
        while position < end {
            self.add_child(hit, position)?;
            position += stride;
        }
        Ok(())
    }

    /// Selects the children of a container that pass the tests. A scalar is tested itself.
    fn filter(&mut self, hit: usize, tests: &[Test]) -> Result<()> {
        let node = self.hits[hit].node;
        if !node.is_container() && self.passes(node, tests)? {
            return self.add(self.hits[hit]);
        }
        for position in 0..node.child_count() {
            if self.passes(node.child(position), tests)? {
                self.add_child(hit, position)?;
            }
        }
        Ok(())
    }

    fn passes(&mut self, node: &'d Node, tests: &[Test]) -> Result<bool> {
        // Whether all tests since the last `||` were true.
        let mut passes = true;
        for Test { is_alternative, condition } in tests {
            self.spend(1)?;
            if *is_alternative && passes {
                break;
            }
            if *is_alternative || passes {
                passes = match condition {
                    Condition::Group(tests) => self.passes(node, tests)?,
                    Condition::Exists(term) => self.value(node, term)?.is_some(),
                    Condition::Matches(term, regex) => {
                        let value = self.value(node, term)?;
                        self.matches(value, regex)?
                    }
                    Condition::Compare(left, operator, right) => {
                        match (self.value(node, left)?, self.value(node, right)?) {
                            (Some(left), Some(right)) => self.compare(left, *operator, right)?,
                            _ => *operator == Operator::NotEqual,
                        }
                    }
                };
            }
        }
        Ok(passes)
    }

    /// The value of a term. A path has one only if it has exactly one match.
    fn value<'v>(&mut self, current: &'d Node, term: &'v Term) -> Result<Option<&'v Node>>
    where
        'd: 'v,
    {
        let outer = self.hits.len();
        let start = match term {
            Term::Literal(value) => return Ok(Some(value)),
            Term::Current(steps) => self.run(steps, current)?,
            Term::Root(steps) => self.run(steps, self.root)?,
        };
        let value = (self.hits.len() == start + 1).then(|| self.hits[start].node);
        self.hits.truncate(outer);
        Ok(value)
    }

    #[inline(never)]
    fn compare(&mut self, left: &Node, operator: Operator, right: &Node) -> Result<bool> {
        let length = |node: &Node| node.string_length().unwrap_or(0);
        self.spend(length(left).min(length(right)) / 16)?;
        Ok(match operator {
            Operator::Equal => left.equals(right, false, &mut self.work),
            Operator::NotEqual => !left.equals(right, false, &mut self.work),
            Operator::Less => order(left, right).is_some_and(Ordering::is_lt),
            Operator::LessOrEqual => order(left, right).is_some_and(Ordering::is_le),
            Operator::Greater => order(left, right).is_some_and(Ordering::is_gt),
            Operator::GreaterOrEqual => order(left, right).is_some_and(Ordering::is_ge),
            // The pattern comes from the document. An invalid one matches nothing.
            Operator::Matches => {
                self.spend(length(right))?;
                let regex = right.to_bytes()?.map_or(Ok(None), |pattern| Regex::new(&pattern, &mut self.work))?;
                regex.map_or(Ok(false), |regex| self.matches(Some(left), &regex))?
            }
        })
    }

    fn matches(&mut self, value: Option<&Node>, regex: &Regex) -> Result<bool> {
        let Some(text) = value.map_or(Ok(None), Node::to_bytes)? else { return Ok(false) };
        self.work += text.len() as u64 / 16;
        regex.is_match(&text, &mut self.work, self.max_work)
    }
}

/// The numbers below `count`, sorted by `compare` and then by themselves.
fn sorted(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Result<Vec<usize>> {
    let mut order = Vec::new();
    grow(&mut order, count)?;
    (0..count).for_each(|index| order.push(index));
    sort_indices(&mut order, 0..count, &mut |&a, &b| compare(a, b).then(a.cmp(&b)));
    Ok(order)
}

impl<'d> Selection<'d> {
    /// The number of matches.
    pub fn count(&self) -> usize {
        self.hits.len() - self.start
    }

    /// The value of a match.
    pub fn get(&self, index: usize) -> Option<&'d Node> {
        self.hits.get(self.start + index).map(|hit| hit.node)
    }

    /// The values of all matches.
    pub fn values(&self) -> impl Iterator<Item = &'d Node> + '_ {
        self.hits[self.start..].iter().map(|hit| hit.node)
    }

    fn parent(&self, hit: &Hit) -> Option<&Hit<'d>> {
        self.hits.get(hit.parent as usize)
    }

    /// Appends the location of a hit.
    fn locate<'s>(&'s self, mut hit: &'s Hit<'d>, targets: &mut Targets) -> Result<()> {
        let start = targets.positions.len();
        while let Some(parent) = self.parent(hit) {
            push(&mut targets.positions, hit.position)?;
            hit = parent;
        }
        targets.positions[start..].reverse();
        push(&mut targets.ends, targets.positions.len())
    }

    /// The locations of all matches.
    pub fn targets(&self) -> Result<Targets> {
        let mut targets = Targets::default();
        self.hits[self.start..].iter().try_for_each(|hit| self.locate(hit, &mut targets))?;
        targets.order = sorted(self.count(), &|a, b| targets.location(b).len().cmp(&targets.location(a).len()))?;
        Ok(targets)
    }

    /// The locations to delete: each match once, unless it is inside another match. Siblings are adjacent, with elements
    /// in ascending order and members in the order in which RedisJSON deletes them, which decides the order of the rest.
    pub fn targets_to_delete(&self) -> Result<Targets> {
        let matches = &self.hits[self.start..];
        let address = |hit: &Hit| std::ptr::from_ref(hit.node) as usize;
        let by_address = sorted(matches.len(), &|a, b| address(&matches[a]).cmp(&address(&matches[b])))?;
        let is_match = |hit: &Hit| by_address.binary_search_by_key(&address(hit), |&at| address(&matches[at])).is_ok();
        let (mut targets, mut names, mut previous) = (Targets::default(), Vec::new(), 0);
        for hit in by_address.iter().map(|&at| &matches[at]) {
            let is_repeated = std::mem::replace(&mut previous, address(hit)) == address(hit);
            if !is_repeated && !std::iter::successors(self.parent(hit), |hit| self.parent(hit)).any(is_match) {
                self.locate(hit, &mut targets)?;
                let object = self.parent(hit).and_then(|parent| parent.node.as_object());
                push(&mut names, object.map(|object| object.name(hit.position as usize)))?;
            }
        }
        // Targets are in the order of their addresses, so siblings are adjacent and elements ascend.
        targets.order = sorted(names.len(), &|a, b| {
            let (first, second) = (targets.location(a), targets.location(b));
            let is_sibling = first.split_last().map(|split| split.1) == second.split_last().map(|split| split.1);
            second.len().cmp(&first.len()).then_with(|| match names[a].zip(names[b]) {
                Some((a, b)) if is_sibling => deletion_order(a, b),
                _ => Ordering::Equal,
            })
        })?;
        Ok(targets)
    }
}

/// Names in ascending order, followed by the names that are numbers in descending order.
fn deletion_order(a: &[u8], b: &[u8]) -> Ordering {
    let number = |name| std::str::from_utf8(name).ok()?.parse::<u64>().ok().map(std::cmp::Reverse);
    number(a).cmp(&number(b)).then(a.cmp(b))
}

impl Targets {
    /// The locations of all matches of a path.
    pub fn of(path: &[u8], document: &Document) -> Result<Targets> {
        match follow(path, document.root()) {
            Some((_, location)) => Ok(Targets { only: Some(location), ..Targets::default() }),
            None => Path::parse(path)?.select(document)?.targets(),
        }
    }

    /// The number of targets.
    pub fn count(&self) -> usize {
        self.order.len() + self.only.is_some() as usize
    }

    fn location(&self, index: usize) -> &[u32] {
        &self.positions[index.checked_sub(1).map_or(0, |previous| self.ends[previous])..self.ends[index]]
    }

    /// The target to change in a turn below [`Targets::count`]: the index of its match, and its location.
    pub fn get(&self, turn: usize) -> (usize, &[u32]) {
        match &self.only {
            Some(location) => (0, location.positions()),
            None => (self.order[turn], self.location(self.order[turn])),
        }
    }
}
