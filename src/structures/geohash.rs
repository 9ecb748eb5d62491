//! Geohashes: positions on the earth encoded as sorted set scores.
//!
//! The ranges of longitude and latitude are halved repeatedly, one bit per step, and their bits are interleaved. Nearby
//! points tend to get nearby scores, so a sorted set can find neighbours by score range.
//!
//! ```text
//! 52 bits, highest first:  lon lat lon lat ... lon lat      26 of each
//! ```
//!
//! Latitudes range from -85.05112878 to 85.05112878, as in Web Mercator. Scores are decoded and distances computed in
//! Redis' order of operations, so that the results are identical. [`search`] chooses the cells that cover an area.

pub mod polygon;
pub mod search;
#[cfg(test)]
mod tests;
mod trigonometry;

use trigonometry::{asin, cos, sin};

/// The number of bits per coordinate in a score.
pub const STEPS: u32 = 26;

/// Highest longitude; the lowest is its negative.
pub const LONGITUDE: f64 = 180.0;

/// Highest latitude; the lowest is its negative.
pub const LATITUDE: f64 = 85.05112878;

/// The earth's quadratic mean radius, in meters.
pub(crate) const EARTH_RADIUS: f64 = 6372797.560856;

const DEGREE: f64 = std::f64::consts::PI / 180.0;

/// A position in degrees.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// East of Greenwich.
    pub longitude: f64,
    /// North of the equator.
    pub latitude: f64,
}

/// The coordinate ranges to subdivide. Each runs from the negative of its limit to the limit.
#[derive(Clone, Copy)]
struct Ranges {
    longitude: f64,
    latitude: f64,
}

/// The ranges used by scores.
const MERCATOR: Ranges = Ranges { longitude: LONGITUDE, latitude: LATITUDE };

/// The ranges used by standard geohash strings.
const GLOBE: Ranges = Ranges { longitude: LONGITUDE, latitude: 90.0 };

/// A rectangle of the grid that results from halving both coordinate ranges `steps` times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cell {
    /// Two bits per step.
    pub bits: u64,
    /// The precision in bits per coordinate, from 1 to [`STEPS`].
    pub steps: u32,
}

/// The edges of a cell, in degrees.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Edges {
    /// Lowest longitude.
    pub west: f64,
    /// Highest longitude.
    pub east: f64,
    /// Lowest latitude.
    pub south: f64,
    /// Highest latitude.
    pub north: f64,
}

/// Spreads 32 bits over the even bits.
fn spread(number: u32) -> u64 {
    let step = |bits: u64, shift: u32, mask: u64| (bits | bits << shift) & mask;
    let bits = step(number.into(), 16, 0x0000_ffff_0000_ffff);
    let bits = step(bits, 8, 0x00ff_00ff_00ff_00ff);
    let bits = step(bits, 4, 0x0f0f_0f0f_0f0f_0f0f);
    let bits = step(bits, 2, 0x3333_3333_3333_3333);
    step(bits, 1, 0x5555_5555_5555_5555)
}

/// Gathers the even bits.
fn gather(bits: u64) -> u32 {
    let step = |bits: u64, shift: u32, mask: u64| (bits | bits >> shift) & mask;
    let bits = step(bits & 0x5555_5555_5555_5555, 1, 0x3333_3333_3333_3333);
    let bits = step(bits, 2, 0x0f0f_0f0f_0f0f_0f0f);
    let bits = step(bits, 4, 0x00ff_00ff_00ff_00ff);
    let bits = step(bits, 8, 0x0000_ffff_0000_ffff);
    step(bits, 16, 0x0000_0000_ffff_ffff) as u32
}

impl Cell {
    fn of_columns(longitude: u32, latitude: u32, steps: u32) -> Cell {
        Cell { bits: spread(latitude) | spread(longitude) << 1, steps }
    }

    fn in_ranges(point: Point, steps: u32, ranges: Ranges) -> Cell {
        let column = |value: f64, limit: f64| ((value + limit) / (limit + limit) * (1u64 << steps) as f64) as u32;
        // A coordinate at its upper limit gets an index one past the last.
        Cell::of_columns(column(point.longitude, ranges.longitude), column(point.latitude, ranges.latitude), steps)
    }

    /// The cell of precision `steps` that contains `point`, which must be within the limits.
    pub fn of(point: Point, steps: u32) -> Cell {
        Cell::in_ranges(point, steps, MERCATOR)
    }

    /// The grid indexes of the longitude and the latitude.
    fn columns(self) -> (u32, u32) {
        (gather(self.bits >> 1), gather(self.bits))
    }

    /// The cell's bounding coordinates.
    pub fn edges(self) -> Edges {
        let (longitude, latitude) = self.columns();
        let parts = (1u64 << self.steps) as f64;
        let edge = |column: u32, limit: f64| -limit + (column as f64 / parts) * (limit + limit);
        Edges {
            west: edge(longitude, LONGITUDE),
            east: edge(longitude.wrapping_add(1), LONGITUDE),
            south: edge(latitude, LATITUDE),
            north: edge(latitude.wrapping_add(1), LATITUDE),
        }
    }

    /// The cell at this offset to the east and north. The grid wraps around in both directions.
    pub fn moved(self, east: i32, north: i32) -> Cell {
        let (longitude, latitude) = self.columns();
        // An unchanged index is not wrapped, even if it is one past the last.
        let step = |column: u32, by: i32| match by {
            0 => column,
            by => column.wrapping_add_signed(by) & ((1u64 << self.steps) - 1) as u32,
        };
        Cell::of_columns(step(longitude, east), step(latitude, north), self.steps)
    }

    /// The range of scores in the cell: inclusive start and exclusive end.
    pub fn scores(self) -> (f64, f64) {
        let shift = 2 * (STEPS - self.steps);
        ((self.bits << shift) as f64, ((self.bits + 1) << shift) as f64)
    }
}

/// The score of a point, which must be within the limits.
pub fn score(point: Point) -> f64 {
    Cell::of(point, STEPS).bits as f64
}

/// Decodes a score to the center of its cell. Every score is accepted, because `ZADD` can store any number.
pub fn point(score: f64) -> Point {
    let Edges { west, east, south, north } = Cell { bits: bits_of(score), steps: STEPS }.edges();
    Point {
        longitude: ((west + east) / 2.0).clamp(-LONGITUDE, LONGITUDE),
        latitude: ((south + north) / 2.0).clamp(-LATITUDE, LATITUDE),
    }
}

/// Converts a double to `u64` as C does on x86-64, including for values that are out of range.
fn bits_of(score: f64) -> u64 {
    const HALF: f64 = (1u64 << 63) as f64;
    let signed = |number: f64| {
        if (-HALF..HALF).contains(&number) { number as i64 as u64 } else { 1 << 63 }
    };
    if score < HALF { signed(score) } else { signed(score - HALF) ^ 1 << 63 }
}

/// A standard geohash string of 11 characters. 52 bits do not fill the last character, so it is always `0`.
pub fn text(point: Point) -> [u8; 11] {
    const ALPHABET: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";
    let bits = Cell::in_ranges(point, STEPS, GLOBE).bits;
    std::array::from_fn(|at| match at {
        10 => ALPHABET[0],
        at => ALPHABET[(bits >> (52 - (at + 1) * 5)) as usize & 31],
    })
}

/// The distance between two latitudes along a meridian, in meters.
pub(crate) fn latitude_distance(a: f64, b: f64) -> f64 {
    EARTH_RADIUS * (b * DEGREE - a * DEGREE).abs()
}

/// A cheap lower bound for [`distance`], which rules out most candidates of a search. It is 0 for distant points.
fn min_distance(a: Point, b: Point) -> f64 {
    let (from, to) = (a.latitude * DEGREE, b.latitude * DEGREE);
    let (north, east) = (to - from, b.longitude * DEGREE - a.longitude * DEGREE);
    if north.abs() > 0.1 || east.abs() > 0.1 {
        return 0.0;
    }
    // This series is below the cosine. The sine of half of either difference is at least 0.999 times that half.
    let min_cos = |square: f64| 1.0 - square * (0.5 - square * (1.0 / 24.0 - square * (1.0 / 720.0)));
    0.999 * EARTH_RADIUS * (north * north + min_cos(from * from) * min_cos(to * to) * east * east).sqrt()
}

/// The great-circle distance between two points in meters, by the haversine formula.
pub fn distance(a: Point, b: Point) -> f64 {
    let v = sin((b.longitude * DEGREE - a.longitude * DEGREE) / 2.0);
    if v == 0.0 {
        return latitude_distance(a.latitude, b.latitude);
    }
    let (from, to) = (a.latitude * DEGREE, b.latitude * DEGREE);
    let u = sin((to - from) / 2.0);
    let square = u * u + cos(from) * cos(to) * v * v;
    2.0 * EARTH_RADIUS * asin(square.sqrt())
}
