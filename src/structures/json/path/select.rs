//! Evaluates paths depth first, so that memory use depends on the number of matches and not of visited values.
//!
//! Unions, `..` and nested filters can multiply the work with every step. Evaluation therefore counts its work, and
//! stops at a limit that is linear in the size of the document. The count does not depend on memory layout, so a
//! replica accepts every path that its master accepted.

use super::direct::{ShortLocation, follow};
use super::{Condition, Operator, Path, Regex, Step, Term, Test};
use crate::structures::json::{Document, Error, Node, Number, Result, grow, push};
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
    /// The matches and their ancestors.
    hits: Vec<Hit<'d>>,
    /// The indexes of the hits that are matches.
    matches: Vec<u32>,
}

/// The locations of the values that a write changes.
///
/// They are ordered from the deepest to the shallowest, so that no change moves a value that has yet to be changed.
#[derive(Default)]
pub struct Targets {
    /// All locations in the order of the matches, and the end of each.
    positions: Vec<u32>,
    ends: Vec<usize>,
    order: Vec<usize>,
    /// Replaces the other fields if the fast path has found the only target.
    only: Option<ShortLocation>,
}

/// A step that is being applied to a hit. These form an explicit stack, because paths and their filters nest deeply.
#[derive(Clone, Copy)]
struct Frame {
    hit: usize,
    step: usize,
    /// The current member of a union.
    branch: usize,
    /// How many children were tried, for that member.
    turn: usize,
    /// The numbers of hits and matches before the frame. Without a new match, its hits are dropped.
    hits_before: usize,
    matches_before: usize,
}

/// What a step selects next.
enum Next {
    Itself,
    Child(usize),
    /// A child, to which the same step applies again.
    Descendant(usize),
    Nothing,
}

struct Evaluator<'d> {
    root: &'d Node,
    hits: Vec<Hit<'d>>,
    matches: Vec<u32>,
    frames: Vec<Frame>,
    work: u64,
    max_work: u64,
}

impl Path<'_> {
    /// Finds all matches. O(steps) for a path of names and indexes, and never more than O(size of the document).
    pub fn select<'d>(&self, document: &'d Document) -> Result<Selection<'d>> {
        self.select_first(document, usize::MAX)
    }

    /// Finds the first `count` matches.
    pub fn select_first<'d>(&self, document: &'d Document, count: usize) -> Result<Selection<'d>> {
        let max_work = BASE_WORK + WORK_PER_BYTE * document.size().text as u64;
        let (root, hits, matches, frames) = (document.root(), Vec::new(), Vec::new(), Vec::new());
        let mut evaluator = Evaluator { root, hits, matches, frames, work: 0, max_work };
        grow(&mut evaluator.hits, 8)?;
        evaluator.run(&self.steps, root, count)?;
        Ok(Selection { hits: evaluator.hits, matches: evaluator.matches })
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

    /// Continues a path at `step`, with the last hit or with one that a frame already has.
    #[inline(never)]
    fn enter(&mut self, hit: usize, step: usize, steps: &[Step], hits_before: usize) -> Result<()> {
        self.spend(1)?;
        if step == steps.len() {
            return push(&mut self.matches, hit as u32);
        }
        push(&mut self.frames, Frame { hit, step, branch: 0, turn: 0, hits_before, matches_before: self.matches.len() })
    }

    /// Appends the matches of a path, until there are `max_matches` in all.
    fn run(&mut self, steps: &[Step], from: &'d Node, max_matches: usize) -> Result<()> {
        let (outer, first) = (self.frames.len(), self.hits.len());
        push(&mut self.hits, Hit { node: from, parent: NO_PARENT, position: 0 })?;
        self.enter(first, 0, steps, first)?;
        while self.frames.len() > outer && self.matches.len() < max_matches {
            let top = self.frames.len() - 1;
            let mut frame = self.frames[top];
            let node = self.hits[frame.hit].node;
            let next = self.advance(&mut frame, node, steps)?;
            let hits = self.hits.len();
            self.frames[top] = frame;
            match next {
                Next::Itself => self.enter(frame.hit, frame.step + 1, steps, hits)?,
                Next::Child(position) | Next::Descendant(position) => {
                    let child = Hit { node: node.child(position), parent: frame.hit as u32, position: position as u32 };
                    push(&mut self.hits, child)?;
                    self.enter(hits, frame.step + usize::from(matches!(next, Next::Child(_))), steps, hits)?;
                }
                Next::Nothing => {
                    self.frames.pop();
                    if self.matches.len() == frame.matches_before {
                        self.hits.truncate(frame.hits_before);
                    }
                }
            }
        }
        self.frames.truncate(outer);
        Ok(())
    }

    /// The next value that a frame's step selects from `node`.
    fn advance(&mut self, frame: &mut Frame, node: &'d Node, steps: &[Step]) -> Result<Next> {
        match &steps[frame.step] {
            Step::Filter(tests) => self.filter(frame, node, tests),
            Step::Descendants if frame.branch == 0 => {
                (frame.branch, self.work) = (1, self.work + node.child_count() as u64);
                // The work for this hit has already been counted.
                self.work -= 1;
                Ok(Next::Itself)
            }
            Step::Descendants => {
                // No other step selects anything from a scalar.
                let with_scalars = matches!(steps.get(frame.step + 1), Some(Step::Filter(_)));
                let found = (frame.turn..node.child_count()).find(|&at| with_scalars || node.child(at).is_container());
                frame.turn = found.map_or(frame.turn, |position| position + 1);
                Ok(found.map_or(Next::Nothing, Next::Descendant))
            }
            Step::Union(branches) => self.select(frame, node, branches),
            step => self.select(frame, node, std::slice::from_ref(step)),
        }
    }

    #[inline(never)]
    fn select(&mut self, frame: &mut Frame, node: &Node, branches: &[Step]) -> Result<Next> {
        let length = node.as_array().map_or(0, |items| items.len());
        while let Some(step) = branches.get(frame.branch) {
            self.spend(usize::from(frame.turn == 0))?;
            let (first, end, stride) = match *step {
                Step::Name(ref name) if frame.turn == 0 => {
                    self.work += name.len() as u64 / 16;
                    node.as_object().and_then(|object| object.find(name)).map_or((0, 0, 1), |at| (at, at + 1, 1))
                }
                Step::Name(_) => (0, 0, 1),
                // As in RedisJSON, an index before the start selects the first element.
                Step::Index(index) => (clamp(index, length), length, length),
                Step::Slice { start, end, stride } => (clamp(start, length), clamp(end, length), stride),
                _ => (0, node.child_count(), 1),
            };
            let position = first.saturating_add(frame.turn.saturating_mul(stride));
            if position < end {
                frame.turn += 1;
                return Ok(Next::Child(position));
            }
            (frame.branch, frame.turn) = (frame.branch + 1, 0);
        }
        Ok(Next::Nothing)
    }

    /// Selects the children of a container that pass the tests. A scalar is tested itself.
    fn filter(&mut self, frame: &mut Frame, node: &'d Node, tests: &[Test]) -> Result<Next> {
        while frame.turn < if node.is_container() { node.child_count() } else { 1 } {
            let (tested, next) = match node.is_container() {
                true => (node.child(frame.turn), Next::Child(frame.turn)),
                false => (node, Next::Itself),
            };
            frame.turn += 1;
            if self.passes(tested, tests)? {
                return Ok(next);
            }
        }
        Ok(Next::Nothing)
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
        let (hits, first) = (self.hits.len(), self.matches.len());
        match term {
            Term::Literal(value) => return Ok(Some(value)),
            Term::Current(steps) => self.run(steps, current, first + 2)?,
            Term::Root(steps) => self.run(steps, self.root, first + 2)?,
        }
        let value = (self.matches.len() == first + 1).then(|| self.hits[self.matches[first] as usize].node);
        self.hits.truncate(hits);
        self.matches.truncate(first);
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
        self.matches.len()
    }

    /// The value of a match.
    pub fn get(&self, index: usize) -> Option<&'d Node> {
        (index < self.count()).then(|| self.hit(index).node)
    }

    /// The values of all matches.
    pub fn values(&self) -> impl Iterator<Item = &'d Node> + '_ {
        (0..self.count()).map(|index| self.hit(index).node)
    }

    fn hit(&self, index: usize) -> &Hit<'d> {
        &self.hits[self.matches[index] as usize]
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
        grow(&mut targets.ends, self.count())?;
        (0..self.count()).try_for_each(|index| self.locate(self.hit(index), &mut targets))?;
        targets.order = sorted(self.count(), &|a, b| targets.location(b).len().cmp(&targets.location(a).len()))?;
        Ok(targets)
    }

    /// The locations to delete: each match once, unless it is inside another match. Siblings are adjacent, with
    /// elements in ascending order and members in the order in which RedisJSON deletes them, which decides the order of
    /// the rest.
    pub fn targets_to_delete(&self) -> Result<Targets> {
        let address = |hit: &Hit| std::ptr::from_ref(hit.node) as usize;
        let by_address = sorted(self.count(), &|a, b| address(self.hit(a)).cmp(&address(self.hit(b))))?;
        let is_match = |hit: &Hit| by_address.binary_search_by_key(&address(hit), |&at| address(self.hit(at))).is_ok();
        let (mut targets, mut names, mut previous) = (Targets::default(), Vec::new(), 0);
        for hit in by_address.iter().map(|&at| self.hit(at)) {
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

    /// The total length of their locations, or 0 for the only target of the fast path.
    pub fn total_depth(&self) -> usize {
        self.positions.len()
    }

    fn location(&self, index: usize) -> &[u32] {
        &self.positions[index.checked_sub(1).map_or(0, |previous| self.ends[previous])..self.ends[index]]
    }

    /// The target to change at step `turn`, which is below [`Targets::count`]: the index of its match, and its
    /// location.
    pub fn get(&self, turn: usize) -> (usize, &[u32]) {
        match &self.only {
            Some(location) => (0, location.positions()),
            None => (self.order[turn], self.location(self.order[turn])),
        }
    }
}
