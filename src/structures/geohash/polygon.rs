//! Searching inside a polygon. As in Valkey, its edges are straight lines in longitude and latitude, so none crosses
//! the antimeridian, and distances are measured from the centroid of its vertices.

use super::search::{cells_around, covering_steps};
use super::{Cell, DEGREE, Edges, LATITUDE, LONGITUDE, Point, asin, cos, distance, sin};
use std::f64::consts::{FRAC_PI_2, PI};

/// A polygon to search in.
#[derive(Clone, Debug)]
pub struct Polygon {
    vertices: Vec<Point>,
    centroid: Point,
}

/// The angle in degrees, from -180 to 180, between the x axis and the line to (`x`, `y`).
fn angle(x: f64, y: f64) -> f64 {
    let length = (x * x + y * y).sqrt();
    if length == 0.0 {
        return 0.0;
    }
    // The arc sine is well-conditioned only for the shorter side.
    let acute = if y.abs() <= x.abs() { asin(y.abs() / length) } else { FRAC_PI_2 - asin(x.abs() / length) };
    (if x < 0.0 { PI - acute } else { acute }).copysign(y) / DEGREE
}

impl Polygon {
    /// The polygon with these vertices, which must be inside the limits.
    pub fn new(vertices: Vec<Point>) -> Self {
        let (mut x, mut y, mut z) = (0.0, 0.0, 0.0);
        for vertex in &vertices {
            let (longitude, latitude) = (vertex.longitude * DEGREE, vertex.latitude * DEGREE);
            x += cos(latitude) * cos(longitude);
            y += cos(latitude) * sin(longitude);
            z += sin(latitude);
        }
        let centroid = Point { longitude: angle(x, y), latitude: angle((x * x + y * y).sqrt(), z) };
        Polygon { vertices, centroid }
    }

    /// The distance of `point` from the centroid in meters, if it lies inside: that is, if an odd number of edges
    /// pass east of it.
    pub fn distance_inside(&self, point: Point) -> Option<f64> {
        let previous = self.vertices.last().into_iter().chain(&self.vertices);
        let passes_east = |(from, to): &(&Point, &Point)| {
            let spans = (from.latitude > point.latitude) != (to.latitude > point.latitude);
            let (run, rise) = (to.longitude - from.longitude, to.latitude - from.latitude);
            spans && point.longitude < from.longitude + run * (point.latitude - from.latitude) / rise
        };
        let crossings = self.vertices.iter().zip(previous).filter(passes_east).count();
        (crossings % 2 == 1).then(|| distance(self.centroid, point))
    }

    fn bounds(&self) -> Edges {
        let empty = Edges { west: LONGITUDE, east: -LONGITUDE, south: LATITUDE, north: -LATITUDE };
        self.vertices.iter().fold(empty, |edges, vertex| Edges {
            west: edges.west.min(vertex.longitude),
            east: edges.east.max(vertex.longitude),
            south: edges.south.min(vertex.latitude),
            north: edges.north.max(vertex.latitude),
        })
    }

    /// The cells that cover the polygon, in the order in which they are searched.
    pub fn cells(&self) -> impl Iterator<Item = Cell> + use<> {
        let bounds = self.bounds();
        let corners = [bounds.west, bounds.east]
            .into_iter()
            .flat_map(|longitude| [bounds.south, bounds.north].map(|latitude| Point { longitude, latitude }));
        let radius = corners.map(|corner| distance(self.centroid, corner)).fold(0.0, f64::max);
        // The centroid can be at a pole or on the antimeridian, which belong to no cell.
        let inside = |degrees: f64, limit: f64| degrees.clamp(-limit, limit - 1e-9);
        let center = Point {
            longitude: inside(self.centroid.longitude, LONGITUDE),
            latitude: inside(self.centroid.latitude, LATITUDE),
        };
        // The corners of a very wide polygon are close to each other across the antimeridian, so the radius is too
        // small.
        let covers = |steps: u32| {
            let Edges { west, east, south, north } = Cell::of(center, steps).edges();
            let (width, height) = (east - west, north - south);
            west - width <= bounds.west
                && east + width >= bounds.east
                && south - height <= bounds.south
                && north + height >= bounds.north
        };
        let steps = (2..=covering_steps(center, radius, bounds)).rev().find(|&steps| covers(steps)).unwrap_or(1);
        cells_around(Cell::of(center, steps), bounds)
    }
}
