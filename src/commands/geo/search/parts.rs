//! Searches a sorted set in parts, by copying the members that the search can return. It then runs on that copy.

use super::{Match, Search, distinct, has_ties};
use crate::commands::gather::Top;
use crate::commands::sorted_sets::estimate;
use crate::memory::Need;
use crate::resp::Fault;
use crate::structures::geohash::{self, Cell, Point};
use crate::structures::listpack::Item;
use crate::structures::parts::{ForKey, Read};
use crate::structures::sorted_set::{ScoreBound, SortedSet, Span};

/// The candidates of a search.
pub(super) struct Source<'s> {
    set: &'s SortedSet,
    key: &'s [u8],
    spans: Vec<Span>,
    distance_inside: &'s dyn Fn(Point) -> Option<f64>,
}

impl<'s> Source<'s> {
    pub(super) fn new(
        set: &'s SortedSet,
        key: &'s [u8],
        cells: &[Cell],
        distance_inside: &'s dyn Fn(Point) -> Option<f64>,
    ) -> Result<Self, Fault> {
        let span_of = |(min, max)| set.read_by_score(ScoreBound::Inclusive(min), ScoreBound::Exclusive(max));
        let spans = distinct(cells).map(|(_, cell)| span_of(cell.scores())).collect::<Read<_>>().for_key(key)?;
        Ok(Source { set, key, spans, distance_inside })
    }

    /// Visits the matches until `visit` returns false.
    fn visit(&self, visit: &mut dyn FnMut(Match) -> bool) -> Result<(), Fault> {
        let mut goes_on = true;
        for &span in &self.spans {
            let each = |member: Item, score| {
                let distance = (self.distance_inside)(geohash::point(score));
                goes_on = distance.is_none_or(|distance| visit(Match { member, score, distance }));
                goes_on
            };
            self.set.visit(span, false, each).for_key(self.key)?;
            if !goes_on {
                break;
            }
        }
        Ok(())
    }

    /// The last match that COUNT selects, without its member, if the others need not be copied.
    fn last_wanted(&self, search: &Search) -> Result<Option<Match<'static>>, Fault> {
        let candidates = self.spans.iter().map(|span| span.count).sum();
        if !search.wants_few_of(candidates) {
            return Ok(None);
        }
        let order = |a: &Match, b: &Match| search.order(a, b);
        let mut top = Top::new(search.count + 1, candidates, &order, &Need::default)?;
        let mut matches = 0;
        self.visit(&mut |Match { score, distance, .. }| {
            top.push(Match { member: Item::Int(0), score, distance });
            matches += 1;
            true
        })?;
        let best = top.finish(0..search.count + 1);
        // As in memory, Redis' order of equal distances is kept if all matches fit.
        let needs_all = has_ties(&best) && estimate(self.set, matches).as_sorted_copy_at_most().fits();
        Ok(best.get(search.count - 1).copied().filter(|_| !needs_all))
    }

    /// A set in memory with at least the members that the search returns.
    pub(super) fn copy_matches(&self, search: &Search) -> Result<SortedSet, Fault> {
        let last = self.last_wanted(search)?;
        let mut excerpt = self.set.excerpt();
        let mut left = if search.any { search.count } else { usize::MAX };
        let mut added = Ok(());
        self.visit(&mut |found| {
            if last.is_none_or(|last| search.order(&found, &last).is_le()) {
                added = excerpt.add(found.member.bytes(&mut [0; 20]), found.score);
                left -= 1;
            }
            added.is_ok() && left > 0
        })?;
        added.for_key(self.key).map(|()| excerpt.finish())
    }
}
