//! Names the members that a search can return, without holding any. The search then runs on a [`Subset`] that has them.

use super::{Match, Search, distinct, has_ties};
use crate::collections::Subset;
use crate::commands::gather::Top;
use crate::memory::Need;
use crate::resp::Fault;
use crate::structures::geohash::{self, Cell, Point};
use crate::structures::listpack::Item;
use crate::structures::sorted_set::{ScoreBound, SortedSet, Span};
use crate::structures::{ForKey, Read};

/// The candidates of a search.
pub(super) struct Candidates<'s> {
    set: &'s SortedSet,
    key: &'s [u8],
    spans: Vec<Span>,
    distance_inside: &'s dyn Fn(Point) -> Option<f64>,
}

impl<'s> Candidates<'s> {
    pub(super) fn new(
        set: &'s SortedSet,
        key: &'s [u8],
        cells: &[Cell],
        distance_inside: &'s dyn Fn(Point) -> Option<f64>,
    ) -> Result<Self, Fault> {
        let span_of = |(min, max)| set.read_by_score(ScoreBound::Inclusive(min), ScoreBound::Exclusive(max));
        let spans = distinct(cells).map(|(_, cell)| span_of(cell.scores())).collect::<Read<_>>().for_key(key)?;
        Ok(Candidates { set, key, spans, distance_inside })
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

    /// The last match that COUNT selects, without its member, if the others are not needed.
    fn last_wanted(&self, search: &Search, subset: &Subset) -> Result<Option<Match<'static>>, Fault> {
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
        // Redis' order of equal distances is kept if all matches fit.
        let needs_all = has_ties(&best) && subset.has_room_for(matches);
        Ok(best.get(search.count - 1).copied().filter(|_| !needs_all))
    }

    /// Adds at least the members that the search returns.
    pub(super) fn add_matches(&self, search: &Search, subset: &mut Subset) -> Result<(), Fault> {
        let last = self.last_wanted(search, subset)?;
        let mut left = if search.any { search.count } else { usize::MAX };
        let mut added = Ok(());
        self.visit(&mut |found| {
            if last.is_none_or(|last| search.order(&found, &last).is_le()) {
                added = subset.add(found.member, found.score);
                left -= 1;
            }
            added.is_ok() && left > 0
        })?;
        added
    }
}
