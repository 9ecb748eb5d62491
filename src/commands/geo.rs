//! Geospatial commands. An index is a sorted set whose scores are geohashes ([`crate::structures::geohash`]).
//!
//! This file declares the commands and implements those on single members. [`search`] has the six search commands.

mod search;
#[cfg(test)]
mod tests;

use super::sorted_sets::{score_in, update_member};
use super::{Context, DataHandler, Handled, Outcome, double};
use crate::collections::sorted_set;
use crate::keyspace::{Class, Value};
use crate::resp::{Args, Fault, Reply};
use crate::structures::geohash::{self, Point};
use crate::structures::sorted_set::{Change, SortedSet};
use search::{georadius, georadius_ro, georadiusbymember, georadiusbymember_ro, geosearch, geosearchstore};

crate::commands! {
    /// The geo commands.
    pub static TABLE: DataHandler, group "geo";

    /// Adds members to a geospatial index or updates their coordinates.
    "geoadd" {
        since "3.2.0", cost "O(log N) for each member", flags [WRITE DENYOOM],
        args "key@RW.update [condition=(NX | XX)] [CH] data=(longitude:double latitude:double member)...",
        reply "int",
        marks [OWN_EFFECT VALIDATES],
        run geoadd,
    }
    /// Returns the distance between two members.
    "geodist" {
        since "3.2.0", cost "O(1)", flags [READONLY],
        args "key@RO.access member1 member2 [unit=(M | KM | FT | MI)]",
        reply "bytes?",
        marks [SCOPED],
        run geodist,
    }
    /// Returns the positions of members as standard geohashes.
    "geohash" {
        since "3.2.0", cost "O(1) for each member", flags [READONLY],
        args "key@RO.access [member...]",
        reply "[bytes?]",
        run geohash,
    }
    /// Returns the coordinates of members.
    "geopos" {
        since "3.2.0", cost "O(1) for each member", flags [READONLY],
        args "key@RO.access [member...]",
        reply "[[double double]?]",
        marks [SCOPED],
        run geopos,
    }
    /// Returns or stores the members within a distance of a position.
    "georadius" {
        since "3.2.0", cost "O(N + log M) for N members in the square around the circle, M in all",
        flags [WRITE DENYOOM MOVABLEKEYS],
        args "key@RO.access longitude:double latitude:double radius:double unit=(M | KM | FT | MI) [WITHCOORD] [WITHDIST] [WITHHASH] [count-block=(COUNT count:int [ANY])] [order=(ASC | DESC)] [store=(STORE storekey@OW.update | STOREDIST storedistkey@OW.update)]",
        reply "[any] | int",
        keys_by |args, visit| radius_keys(args, 6, visit),
        run georadius,
    }
    /// Returns the members within a distance of a position.
    "georadius_ro" {
        since "3.2.10", cost "O(N + log M) for N members in the square around the circle, M in all", flags [READONLY],
        args "key@RO.access longitude:double latitude:double radius:double unit=(M | KM | FT | MI) [WITHCOORD] [WITHDIST] [WITHHASH] [count-block=(COUNT count:int [ANY])] [order=(ASC | DESC)]",
        reply "[any]",
        run georadius_ro,
    }
    /// Returns or stores the members within a distance of a member.
    "georadiusbymember" {
        since "3.2.0", cost "O(N + log M) for N members in the square around the circle, M in all",
        flags [WRITE DENYOOM MOVABLEKEYS],
        args "key@RO.access member radius:double unit=(M | KM | FT | MI) [WITHCOORD] [WITHDIST] [WITHHASH] [count-block=(COUNT count:int [ANY])] [order=(ASC | DESC)] [store=(STORE storekey@OW.update | STOREDIST storedistkey@OW.update)]",
        reply "[any] | int",
        keys_by |args, visit| radius_keys(args, 5, visit),
        run georadiusbymember,
    }
    /// Returns the members within a distance of a member.
    "georadiusbymember_ro" {
        since "3.2.10", cost "O(N + log M) for N members in the square around the circle, M in all", flags [READONLY],
        args "key@RO.access member radius:double unit=(M | KM | FT | MI) [WITHCOORD] [WITHDIST] [WITHHASH] [count-block=(COUNT count:int [ANY])] [order=(ASC | DESC)]",
        reply "[any]",
        run georadiusbymember_ro,
    }
    /// Returns the members in a circle or a box around a member or a position, or in a polygon.
    "geosearch" {
        since "6.2.0", cost "O(N + log M) for N members in the square around the area, M in all", flags [READONLY],
        args "key@RO.access area=(around=(from=(FROMMEMBER member | FROMLONLAT fromlonlat=(longitude:double latitude:double)) by=(circle=(BYRADIUS radius:double unit=(M | KM | FT | MI)) | box=(BYBOX width:double height:double unit=(M | KM | FT | MI)))) | BYPOLYGON polygon=(num-vertices:int longitude:double latitude:double vertex=(longitude:double latitude:double)...)) [order=(ASC | DESC)] [count-block=(COUNT count:int [ANY])] [WITHCOORD] [WITHDIST] [WITHHASH]",
        reply "[any]",
        run geosearch,
    }
    /// Stores the result of a GEOSEARCH and returns its size.
    "geosearchstore" {
        since "6.2.0", cost "O(N + log M) for N members in the square around the area, M in all",
        flags [WRITE DENYOOM],
        args "destination@OW.update source@RO.access area=(around=(from=(FROMMEMBER member | FROMLONLAT fromlonlat=(longitude:double latitude:double)) by=(circle=(BYRADIUS radius:double unit=(M | KM | FT | MI)) | box=(BYBOX width:double height:double unit=(M | KM | FT | MI)))) | BYPOLYGON polygon=(num-vertices:int longitude:double latitude:double vertex=(longitude:double latitude:double)...)) [order=(ASC | DESC)] [count-block=(COUNT count:int [ANY])] [STOREDIST]",
        reply "int",
        run geosearchstore,
    }
}

/// Visits the keys of GEORADIUS or GEORADIUSBYMEMBER, whose options start at `options`. The last STORE or STOREDIST
/// takes effect, but a key specification would find only the first of each.
fn radius_keys(args: Args, options: usize, visit: &mut dyn FnMut(usize, &'static str)) {
    visit(1, "RO.access");
    for option in ["store", "storedist"] {
        let mut at = options;
        while at + 1 < args.len() {
            if args.is(at, option) {
                visit(at + 1, "OW.update");
            }
            at += 1 + usize::from(args.is(at, "store") || args.is(at, "storedist"));
        }
    }
}

/// Parses the longitude and latitude at argument `at`.
fn position(args: Args, at: usize) -> Result<Point, Fault> {
    let (longitude, latitude) = (double(args.at(at))?, double(args.at(at + 1))?);
    if longitude.abs() > geohash::LONGITUDE || latitude.abs() > geohash::LATITUDE {
        let text = format!("ERR invalid longitude,latitude pair {longitude:.6},{latitude:.6}");
        return Err(Fault::made(text));
    }
    Ok(Point { longitude, latitude })
}

/// Parses a unit of length, and returns its size in meters.
fn unit(args: Args, at: usize) -> Result<f64, Fault> {
    match () {
        () if args.is(at, "M") => Ok(1.0),
        () if args.is(at, "KM") => Ok(1000.0),
        () if args.is(at, "FT") => Ok(0.3048),
        () if args.is(at, "MI") => Ok(1609.34),
        () => Err(Fault::Text("ERR unsupported unit provided. please use M, KM, FT, MI")),
    }
}

/// Writes a distance with four decimal places, rounding half to even.
fn write_distance(reply: &mut Reply, distance: f64) {
    let scaled = (distance * 10_000.0).round_ties_even();
    // Matches the result of casting NaN or an out-of-range double in C.
    let scaled = if scaled.abs() < i64::MAX as f64 { scaled as i64 } else { i64::MIN };
    let (sign, whole) = (if scaled < 0 { "-" } else { "" }, scaled.unsigned_abs());
    reply.bulk(format!("{sign}{}.{:04}", whole / 10_000, whole % 10_000).as_bytes());
}

/// Writes a coordinate with 17 decimal places, without trailing zeros.
fn write_coordinate(reply: &mut Reply, degrees: f64) {
    let text = format!("{degrees:.17}");
    let text = text.trim_end_matches('0').trim_end_matches('.');
    let text = if text == "-0" { "0" } else { text };
    if reply.resp3() {
        reply.raw(format!(",{text}\r\n").as_bytes());
    } else {
        reply.bulk(text.as_bytes());
    }
}

fn write_point(reply: &mut Reply, point: Point) {
    reply.array(2);
    write_coordinate(reply, point.longitude);
    write_coordinate(reply, point.latitude);
}

fn geoadd(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let (mut nx, mut xx, mut ch) = (false, false, false);
    let mut at = 2;
    while at < args.len() {
        let option = match () {
            () if args.is(at, "NX") => &mut nx,
            () if args.is(at, "XX") => &mut xx,
            () if args.is(at, "CH") => &mut ch,
            () => break,
        };
        *option = true;
        at += 1;
    }
    let words = args.len() - at;
    if words == 0 || !words.is_multiple_of(3) || (nx && xx) {
        return Err(Fault::Syntax);
    }
    // Every position is checked before anything changes.
    let places = (at..args.len()).step_by(3);
    for place in places.clone() {
        position(args, place)?;
    }
    let limits = ctx.keys.space().limits.sorted_set;
    let (mut added, mut updated) = (0, 0);
    let pass = ctx.pass;
    let members = places.clone().map(|place| args.at(place + 2));
    let mut apply = |set: &mut SortedSet| -> Result<bool, Fault> {
        for place in places.clone() {
            let score = geohash::score(position(args, place)?);
            let change = update_member(set, args.at(place + 2), &limits, pass, |old| match old {
                None if xx => None,
                Some(_) if nx => None,
                _ => Some(score),
            })?;
            added += (change == Change::Added) as u64;
            updated += (change == Change::Updated) as u64;
        }
        Ok(added + updated > 0)
    };
    let expected = if pass.is_measuring() { 0 } else { words / 3 };
    let exists = sorted_set::update(&mut ctx.keys, ctx.room, key, members, expected, &mut apply)?;
    if !exists && !xx {
        pass.validated()?;
        let mut set = SortedSet::sized(words / 3, args.at(at + 2).len(), &limits);
        apply(&mut set)?;
        ctx.keys.put(key, Value::SortedSet(set));
    }
    if added + updated > 0 {
        ctx.keys.modified(key, Class::SORTED_SET, "zadd");
        ctx.keys.dirty(added + updated - 1);
    }
    ctx.reply.int(if ch { added + updated } else { added } as i64);
    Ok(Outcome::Done)
}

fn geodist(ctx: &mut Context, args: Args) -> Handled {
    let unit = match args.len() {
        4 => 1.0,
        5 => unit(args, 4)?,
        _ => return Err(Fault::Syntax),
    };
    let set = ctx.keys.read_sorted_set(args.at(1))?;
    let score = |at: usize| score_in(set, args.at(1), args.at(at));
    match (score(2)?, score(3)?) {
        (Some(one), Some(other)) => {
            write_distance(&mut ctx.reply, geohash::distance(geohash::point(one), geohash::point(other)) / unit);
        }
        _ => ctx.reply.null(),
    }
    Ok(Outcome::Done)
}

fn geohash(ctx: &mut Context, args: Args) -> Handled {
    let set = ctx.keys.read_sorted_set(args.at(1))?;
    ctx.reply.array(args.len() - 2);
    for member in args.iter_from(2) {
        match score_in(set, args.at(1), member)? {
            Some(score) => ctx.reply.bulk(&geohash::text(geohash::point(score))),
            None => ctx.reply.null(),
        }
    }
    Ok(Outcome::Done)
}

fn geopos(ctx: &mut Context, args: Args) -> Handled {
    let set = ctx.keys.read_sorted_set(args.at(1))?;
    ctx.reply.array(args.len() - 2);
    for member in args.iter_from(2) {
        match score_in(set, args.at(1), member)? {
            Some(score) => write_point(&mut ctx.reply, geohash::point(score)),
            None => ctx.reply.null_array(),
        }
    }
    Ok(Outcome::Done)
}
