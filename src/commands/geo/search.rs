//! GEOSEARCH, GEOSEARCHSTORE and the older GEORADIUS commands. They share one implementation, and differ in the order
//! of their arguments and in whether they store the result.

mod preselection;

use super::{position, unit, write_distance, write_point};
use crate::bytes::number::parse_f64;
use crate::collections::Subset;
use crate::collections::sorted_set::{SCORE_TEXT, need_to_store, record_stored};
use crate::commands::gather::{Destination, Top, gather, reply_need};
use crate::commands::{Context, Handled, Outcome, Size, int, int_in};
use crate::keyspace::{Class, Value};
use crate::memory::{missed, room_for};
use crate::resp::{Args, Fault, Reply};
use crate::structures::ForKey;
use crate::structures::geohash::polygon::Polygon;
use crate::structures::geohash::search::{Area, Shape};
use crate::structures::geohash::{self, Cell, Point};
use crate::structures::listpack::Item;
use crate::structures::order::{sort_by, sort_part};
use crate::structures::sorted_set::{ScoreBound, SortedSet, Span};
use preselection::Candidates;
use std::cmp::Ordering;

/// How a command specifies the center of the search.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// Coordinates, followed by the radius.
    Position,
    /// A member, followed by the radius.
    Member,
    /// Options such as FROMMEMBER and BYRADIUS.
    Options,
}

/// Whether a command stores its result.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Storing {
    Never,
    /// In the key given by STORE or STOREDIST, if any.
    Option,
    /// In the key given as the first argument.
    Always,
}

#[derive(Clone, Copy)]
struct Form {
    origin: Origin,
    storing: Storing,
}

impl Form {
    /// The key that is searched.
    fn source<'a>(self, args: Args<'a>) -> &'a [u8] {
        args.at(if self.storing == Storing::Always { 2 } else { 1 })
    }
}

/// With up to this many candidates, all matches are gathered even if only a few are wanted.
const ALWAYS_GATHERED: usize = 1024;

/// A member inside the search area.
#[derive(Clone, Copy)]
struct Match<'s> {
    member: Item<'s>,
    score: f64,
    /// In meters.
    distance: f64,
}

/// The parsed arguments of a search.
#[derive(Default)]
struct Search<'a> {
    center: Option<Point>,
    shape: Option<(Shape, f64)>,
    /// Replaces the center and the shape.
    polygon: Option<Polygon>,
    with_distance: bool,
    with_hash: bool,
    with_point: bool,
    descending: Option<bool>,
    /// The COUNT option, or 0 for no limit.
    count: usize,
    any: bool,
    store: Option<&'a [u8]>,
    store_distance: bool,
}

const NO_MEMBER: Fault = Fault::Text("ERR could not decode requested zset member");

fn length(args: Args, at: usize, fault: &'static str) -> Result<f64, Fault> {
    parse_f64(args.at(at)).ok_or(Fault::Text(fault))
}

fn circle(args: Args, at: usize) -> Result<(Shape, f64), Fault> {
    let radius = length(args, at, "ERR need numeric radius")?;
    if radius < 0.0 {
        return Err(Fault::Text("ERR radius cannot be negative"));
    }
    Ok((Shape::Circle { radius }, unit(args, at + 1)?))
}

fn rectangle(args: Args, at: usize) -> Result<(Shape, f64), Fault> {
    let width = length(args, at, "ERR need numeric width")?;
    let height = length(args, at + 1, "ERR need numeric height")?;
    if width < 0.0 || height < 0.0 {
        return Err(Fault::Text("ERR height or width cannot be negative"));
    }
    Ok((Shape::Box { width, height }, unit(args, at + 2)?))
}

/// Reads a vertex count and the vertices. Also returns the number of arguments that they take.
fn polygon(args: Args, at: usize) -> Result<(Polygon, usize), Fault> {
    let count = int_in(args.at(at), i32::MIN as i64..=i32::MAX as i64, Fault::Text("ERR invalid number of vertices"))?;
    if !(3..=(args.len() - at - 1) as i64 / 2).contains(&count) {
        return Err(Fault::Text("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices"));
    }
    let count = count as usize;
    let mut vertices = room_for(count).ok_or(Fault::NO_MEMORY)?;
    for index in 0..count {
        vertices.push(position(args, at + 1 + 2 * index)?);
    }
    Ok((Polygon::new(vertices), 1 + 2 * count))
}

fn member_position(set: &SortedSet, key: &[u8], member: &[u8]) -> Result<Point, Fault> {
    set.read_score(member).for_key(key)?.map(geohash::point).ok_or(NO_MEMBER)
}

/// A placeholder center for a search in a missing key, which only validates its other arguments.
const PLACEHOLDER_CENTER: Point = Point { longitude: 0.0, latitude: 0.0 };

impl<'a> Search<'a> {
    /// Parses the arguments of a search in `set`, which is `None` if the key is missing.
    fn read(args: Args<'a>, form: Form, set: Option<&SortedSet>) -> Result<Self, Fault> {
        let mut search = Search::default();
        let options = match form.origin {
            Origin::Position => {
                search.center = Some(position(args, 2)?);
                search.shape = Some(circle(args, 4)?);
                6
            }
            Origin::Member => {
                if let Some(set) = set {
                    search.center = Some(member_position(set, form.source(args), args.at(2))?);
                    search.shape = Some(circle(args, 3)?);
                }
                5
            }
            Origin::Options if form.storing == Storing::Always => {
                search.store = Some(args.at(1));
                3
            }
            Origin::Options => 2,
        };
        search.read_options(args, options, form, set)?;
        search.check(args, form)?;
        Ok(search)
    }

    fn read_options(
        &mut self,
        args: Args<'a>,
        mut at: usize,
        form: Form,
        set: Option<&SortedSet>,
    ) -> Result<(), Fault> {
        let (mut from_member, mut from_position) = (false, false);
        while at < args.len() {
            let left = args.len() - at - 1;
            let options = form.origin == Origin::Options && self.polygon.is_none();
            let takes_polygon = form.origin == Origin::Options && self.center.is_none() && self.shape.is_none();
            let is = |word: &str| args.is(at, word);
            match () {
                () if is("WITHDIST") => self.with_distance = true,
                () if is("WITHHASH") => self.with_hash = true,
                () if is("WITHCOORD") => self.with_point = true,
                () if is("ANY") => self.any = true,
                () if is("ASC") => self.descending = Some(false),
                () if is("DESC") => self.descending = Some(true),
                () if is("COUNT") && left >= 1 => {
                    let count = int(args.at(at + 1))?;
                    if count <= 0 {
                        return Err(Fault::Text("ERR COUNT must be > 0"));
                    }
                    self.count = usize::try_from(count).unwrap_or(usize::MAX);
                    at += 1;
                }
                () if form.storing == Storing::Option && left >= 1 && (is("STORE") || is("STOREDIST")) => {
                    self.store = Some(args.at(at + 1));
                    self.store_distance = is("STOREDIST");
                    at += 1;
                }
                () if options && left >= 1 && !from_position && is("FROMMEMBER") => {
                    from_member = true;
                    self.center = Some(set.map_or(Ok(PLACEHOLDER_CENTER), |set| {
                        member_position(set, form.source(args), args.at(at + 1))
                    })?);
                    at += 1;
                }
                () if options && left >= 2 && !from_member && is("FROMLONLAT") => {
                    from_position = true;
                    self.center = Some(position(args, at + 1)?);
                    at += 2;
                }
                () if options && left >= 2 && !matches!(self.shape, Some((Shape::Box { .. }, _))) && is("BYRADIUS") => {
                    self.shape = Some(circle(args, at + 1)?);
                    at += 2;
                }
                () if options && left >= 3 && !matches!(self.shape, Some((Shape::Circle { .. }, _))) && is("BYBOX") => {
                    self.shape = Some(rectangle(args, at + 1)?);
                    at += 3;
                }
                () if takes_polygon && left >= 2 && is("BYPOLYGON") => {
                    let (polygon, taken) = polygon(args, at + 1)?;
                    self.polygon = Some(polygon);
                    at += taken;
                }
                () if form.storing == Storing::Always && is("STOREDIST") => self.store_distance = true,
                () => return Err(Fault::Syntax),
            }
            at += 1;
        }
        Ok(())
    }

    /// Rejects missing and incompatible options.
    fn check(&self, args: Args, form: Form) -> Result<(), Fault> {
        if self.store.is_some() && (self.with_distance || self.with_hash || self.with_point) {
            let subject = if form.storing == Storing::Always { "GEOSEARCHSTORE" } else { "STORE option in GEORADIUS" };
            let text = format!("ERR {subject} is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
            return Err(Fault::made(text));
        }
        let one_of = |what: &str| {
            let name = String::from_utf8_lossy(args.at(0));
            Err(Fault::made(format!("ERR exactly one of {what} can be specified for {name}")))
        };
        let needs_area = form.origin == Origin::Options && self.polygon.is_none();
        if needs_area && self.center.is_none() {
            return one_of("FROMMEMBER or FROMLONLAT");
        }
        if needs_area && self.shape.is_none() {
            return one_of("BYRADIUS and BYBOX");
        }
        if self.any && self.count == 0 {
            return Err(Fault::Text("ERR the ANY argument requires COUNT argument"));
        }
        Ok(())
    }

    fn order(&self, a: &Match, b: &Match) -> Ordering {
        match self.descending {
            Some(true) => b.distance.total_cmp(&a.distance),
            _ => a.distance.total_cmp(&b.distance),
        }
    }

    /// Whether COUNT selects so few of the candidates that only the best should be kept.
    #[inline(always)]
    fn wants_few_of(&self, candidates: usize) -> bool {
        !self.any && (1..candidates / 2).contains(&self.count) && candidates > ALWAYS_GATHERED
    }

    /// Returns the matches in `set`, in their final order. `distance_inside` filters the members in `cells`.
    fn find_matches<'s>(
        &self,
        set: &'s SortedSet,
        cells: &[Cell],
        distance_inside: &dyn Fn(Point) -> Option<f64>,
        destination: Destination,
    ) -> Result<Vec<Match<'s>>, Fault> {
        let limit = if self.any { self.count } else { usize::MAX };
        let visit = &mut |push: &mut dyn FnMut(Match<'s>, usize)| {
            let inside = candidates(set, cells).filter_map(|(member, score)| {
                Some(Match { member, score, distance: distance_inside(geohash::point(score))? })
            });
            inside.take(limit).for_each(|found| push(found, found.member.len()));
        };
        // COUNT without an order and without ANY selects the nearest members.
        let descending = self.descending.or((self.count > 0 && !self.any).then_some(false));
        let order = |a: &Match, b: &Match| self.order(a, b);
        let candidate_total = candidate_count(set, cells);
        let mut nearest = None;
        if self.wants_few_of(candidate_total) {
            let rest = || destination(Size { count: self.count, bytes: self.count.saturating_mul(16), longest: 16 });
            let mut top = Top::new(self.count + 1, candidate_total, &order, &rest)?;
            visit(&mut |found, _| top.push(found));
            let mut found = top.finish(0..self.count + 1);
            let has_ties = has_ties(&found);
            found.truncate(self.count);
            // Redis' order of equal distances depends on all matches, so they are gathered if there is memory for that.
            if !has_ties {
                return Ok(found);
            }
            nearest = Some(found);
        }
        let (mut found, _) = match (gather(visit, destination), nearest) {
            (Err(_), Some(nearest)) => {
                missed();
                return Ok(nearest);
            }
            (gathered, _) => gathered?,
        };
        let count = if self.count == 0 { found.len() } else { self.count.min(found.len()) };
        match descending {
            Some(_) if count == found.len() => sort_by(&mut found, order),
            Some(_) => sort_part(&mut found, 0..count, order),
            None => {}
        }
        found.truncate(count);
        found.shrink_to_fit();
        Ok(found)
    }

    /// Writes the matches to the reply.
    fn reply(&self, reply: &mut Reply, found: &[Match], unit: f64) {
        let extras = self.with_distance as usize + self.with_hash as usize + self.with_point as usize;
        reply.array(found.len());
        for Match { member, score, distance } in found {
            if extras > 0 {
                reply.array(1 + extras);
            }
            reply.bulk(member.bytes(&mut [0; 20]));
            if self.with_distance {
                write_distance(reply, distance / unit);
            }
            if self.with_hash {
                reply.int(score_as_integer(*score));
            }
            if self.with_point {
                write_point(reply, geohash::point(*score));
            }
        }
    }
}

/// Skips a cell that equals the previous one. As in Redis, no cell is compared with the center cell.
#[inline(always)]
fn distinct(cells: &[Cell]) -> impl Iterator<Item = (usize, &Cell)> {
    cells.iter().enumerate().filter(|&(number, cell)| number < 2 || cells[number - 1] != *cell)
}

/// The ranks of the members in each cell.
fn spans<'a>(set: &'a SortedSet, cells: &'a [Cell]) -> impl Iterator<Item = Span> + 'a {
    distinct(cells).map(|(_, cell)| {
        let (min, max) = cell.scores();
        set.by_score(ScoreBound::Inclusive(min), ScoreBound::Exclusive(max))
    })
}

fn candidates<'s: 'a, 'a>(set: &'s SortedSet, cells: &'a [Cell]) -> impl Iterator<Item = (Item<'s>, f64)> + 'a {
    spans(set, cells).flat_map(move |span| set.range(span.start, span.count, false))
}

#[inline(always)]
fn has_ties(sorted: &[Match]) -> bool {
    sorted.windows(2).any(|pair| pair[0].distance.total_cmp(&pair[1].distance).is_eq())
}

fn candidate_count(set: &SortedSet, cells: &[Cell]) -> usize {
    spans(set, cells).map(|span| span.count).sum()
}

/// Converts a score to an integer as a C cast does on x86-64.
fn score_as_integer(score: f64) -> i64 {
    if score.abs() < i64::MAX as f64 { score as i64 } else { i64::MIN }
}

/// Up to this many matches are sorted before they are stored, because appending to a listpack needs no search.
const MAX_PRESORTED: usize = 128;

fn run(ctx: &mut Context, args: Args, form: Form) -> Handled {
    let limits = ctx.keys.space().limits.sorted_set;
    let set = ctx.keys.read_sorted_set(form.source(args))?;
    let search = Search::read(args, form, set)?;
    let extra = 16 * usize::from(search.with_distance)
        + 20 * usize::from(search.with_hash)
        + 60 * usize::from(search.with_point);
    let need = |size| match search.store {
        Some(key) => need_to_store(&*ctx.room, key, size, Some(SCORE_TEXT)),
        None => reply_need(size, extra),
    };
    let area = search.center.zip(search.shape).map(|(center, (shape, unit))| Area { center, shape, unit });
    let (cells, unit): (Vec<Cell>, _) = match (set, &search.polygon, &area) {
        (Some(_), Some(polygon), _) => (polygon.cells().collect(), 1.0),
        (Some(_), None, Some(area)) => (area.cells().collect(), area.unit),
        _ => (Vec::new(), 1.0),
    };
    let distance_inside = &|point| match &search.polygon {
        Some(polygon) => polygon.distance_inside(point),
        None => area.as_ref()?.distance_inside(point),
    };
    let key = form.source(args);
    let preselect = |set| {
        Subset::of(set, key, |subset| Candidates::new(set, key, &cells, distance_inside)?.add_matches(&search, subset))
    };
    let subset = set.map(preselect).transpose()?;
    let mut found = match &subset {
        Some(set) => search.find_matches(set, &cells, distance_inside, &need)?,
        None => Vec::new(),
    };
    let Some(destination) = search.store else {
        search.reply(&mut ctx.reply, &found, unit);
        return Ok(Outcome::Done);
    };
    let size: Size = found.iter().map(|found| found.member.len()).collect();
    let need = need(size);
    ctx.room.reserve(&need)?;
    if found.len() <= MAX_PRESORTED && !search.store_distance {
        sort_by(&mut found, |a, b| a.score.total_cmp(&b.score));
    }
    let mut stored = SortedSet::sized(size.count, size.longest, &limits);
    for Match { member, score, distance } in &found {
        let score = if search.store_distance { distance / unit } else { *score };
        // Rounding can make the distance between antipodal points NaN.
        let score = if score.is_nan() { 0.0 } else { score };
        stored.insert(member.bytes(&mut [0; 20]), score, &limits);
    }
    drop(found);
    drop(subset);
    let event = if form.storing == Storing::Always { "geosearchstore" } else { "georadiusstore" };
    store(ctx, destination, stored, event)
}

/// Replaces the value of `key` with `set`. The result is replicated as ZADD, so that a replay needs no trigonometry.
fn store(ctx: &mut Context, key: &[u8], set: SortedSet, event: &'static str) -> Handled {
    let count = set.len();
    ctx.reply.count(count);
    record_stored(&mut ctx.keys, key, &set);
    if count == 0 {
        ctx.keys.delete(key);
        return Ok(Outcome::Done);
    }
    ctx.keys.put(key, Value::SortedSet(set));
    ctx.keys.modified(key, Class::SORTED_SET, event);
    ctx.keys.dirty(count as u64 - 1);
    Ok(Outcome::Done)
}

pub(super) fn georadius(ctx: &mut Context, args: Args) -> Handled {
    run(ctx, args, Form { origin: Origin::Position, storing: Storing::Option })
}

pub(super) fn georadius_ro(ctx: &mut Context, args: Args) -> Handled {
    run(ctx, args, Form { origin: Origin::Position, storing: Storing::Never })
}

pub(super) fn georadiusbymember(ctx: &mut Context, args: Args) -> Handled {
    run(ctx, args, Form { origin: Origin::Member, storing: Storing::Option })
}

pub(super) fn georadiusbymember_ro(ctx: &mut Context, args: Args) -> Handled {
    run(ctx, args, Form { origin: Origin::Member, storing: Storing::Never })
}

pub(super) fn geosearch(ctx: &mut Context, args: Args) -> Handled {
    run(ctx, args, Form { origin: Origin::Options, storing: Storing::Never })
}

pub(super) fn geosearchstore(ctx: &mut Context, args: Args) -> Handled {
    run(ctx, args, Form { origin: Origin::Options, storing: Storing::Always })
}
