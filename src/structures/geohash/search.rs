//! Searches by radius or box: chooses up to nine cells that cover the area, and tests whether a candidate point from
//! those cells is inside it.

use super::{Cell, DEGREE, EARTH_RADIUS, Edges, Point, STEPS, cos, distance, latitude_distance, min_distance};

/// The shape of a search area. Lengths are in the caller's unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shape {
    /// `BYRADIUS`.
    Circle {
        /// The maximum distance from the center.
        radius: f64,
    },
    /// `BYBOX`: an axis-aligned rectangle around the center.
    Box {
        /// From west to east.
        width: f64,
        /// From south to north.
        height: f64,
    },
}

/// An area to search in.
#[derive(Clone, Copy, Debug)]
pub struct Area {
    /// The point that distances are measured from.
    pub center: Point,
    /// The extent around the center.
    pub shape: Shape,
    /// Meters per unit of the shape's lengths.
    pub unit: f64,
}

/// Half of the earth's circumference in the Mercator projection, in meters.
const MERCATOR_MAX: f64 = 20037726.37;

/// The precision at which a cell is about as large as a radius in meters. It is lower near the poles, where cells are
/// narrower.
fn steps(radius: f64, latitude: f64) -> u32 {
    if radius == 0.0 {
        return STEPS;
    }
    let (mut reach, mut steps) = (radius, -1i32);
    while reach < MERCATOR_MAX {
        reach *= 2.0;
        steps += 1;
    }
    steps -= (latitude.abs() > 66.0) as i32 + (latitude.abs() > 80.0) as i32;
    steps.clamp(1, STEPS as i32) as u32
}

impl Area {
    /// The distance of `point` from the center in meters, if it is inside the area.
    pub fn distance_inside(&self, point: Point) -> Option<f64> {
        match self.shape {
            Shape::Circle { radius } if min_distance(self.center, point) > radius * self.unit => None,
            Shape::Circle { radius } => {
                let distance = distance(self.center, point);
                // With this comparison, a NaN distance counts as inside.
                if distance > radius * self.unit {
                    return None;
                }
                Some(distance)
            }
            Shape::Box { width, height } => {
                if latitude_distance(point.latitude, self.center.latitude) > height * self.unit / 2.0 {
                    return None;
                }
                let beside = Point { longitude: self.center.longitude, latitude: point.latitude };
                let reach = width * self.unit / 2.0;
                if min_distance(point, beside) > reach || distance(point, beside) > reach {
                    return None;
                }
                Some(distance(self.center, point))
            }
        }
    }

    /// The bounding box of the area. Near a pole its edges can be NaN or more than 360 degrees apart.
    fn edges(&self) -> Edges {
        let Point { longitude, latitude } = self.center;
        let (width, height) = match self.shape {
            Shape::Circle { radius } => (radius, radius),
            Shape::Box { width, height } => (width / 2.0, height / 2.0),
        };
        let (width, height) = (self.unit * width, self.unit * height);
        let up = height / EARTH_RADIUS / DEGREE;
        // Meridians are closest together at the edge that is farther from the equator.
        let outer = if latitude < 0.0 { latitude - up } else { latitude + up };
        let aside = width / EARTH_RADIUS / cos(outer * DEGREE) / DEGREE;
        Edges { west: longitude - aside, east: longitude + aside, south: latitude - up, north: latitude + up }
    }

    /// The cells that cover the area, in search order, starting with the center cell. The same cell may appear twice in
    /// a row when cells are so large that they wrap around the earth.
    pub fn cells(&self) -> impl Iterator<Item = Cell> + use<> {
        let edges = self.edges();
        let radius = match self.shape {
            Shape::Circle { radius } => radius,
            Shape::Box { width, height } => ((width / 2.0) * (width / 2.0) + (height / 2.0) * (height / 2.0)).sqrt(),
        };
        cells_around(Cell::of(self.center, covering_steps(self.center, radius * self.unit, edges)), edges)
    }
}

/// The precision at which the cell of `center` and its neighbours cover `edges`, which are within `radius` meters of
/// it.
pub(super) fn covering_steps(center: Point, radius: f64, edges: Edges) -> u32 {
    let steps = steps(radius, center.latitude);
    let middle = Cell::of(center, steps);
    // If the center is near the edge of its cell, the neighbours may not reach far enough.
    let short = middle.moved(0, 1).edges().north < edges.north
        || middle.moved(0, -1).edges().south > edges.south
        || middle.moved(1, 0).edges().east < edges.east
        || middle.moved(-1, 0).edges().west > edges.west;
    steps - (steps > 1 && short) as u32
}

/// The cell `middle`, then those of its neighbours that may overlap `edges`.
pub(super) fn cells_around(middle: Cell, edges: Edges) -> impl Iterator<Item = Cell> {
    // Skip the neighbours on each side where the middle cell already covers the area.
    let inner = middle.edges();
    let narrow = middle.steps >= 2;
    let west = !(narrow && inner.west < edges.west);
    let east = !(narrow && inner.east > edges.east);
    let south = !(narrow && inner.south < edges.south);
    let north = !(narrow && inner.north > edges.north);
    [
        (0, 0, true),
        (0, 1, north),
        (0, -1, south),
        (1, 0, east),
        (-1, 0, west),
        (1, 1, north && east),
        (-1, 1, north && west),
        (1, -1, south && east),
        (-1, -1, south && west),
    ]
    .into_iter()
    .filter(|&(_, _, wanted)| wanted)
    .map(move |(to_east, to_north, _)| middle.moved(to_east, to_north))
}
