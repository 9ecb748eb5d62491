//! Reads a tree together with the edits that are buffered on the way to its leaves.

use super::{Key, Record, Run, hash_of, part_of, records_of, route};
use crate::structures::parts::{Kind, Part, Piece, Read};

/// The order in which records are visited.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From the lowest key.
    Up,
    /// From the highest key.
    Down,
}

/// What a run says about a member: its score, that it has been removed, or nothing.
fn find_in(run: Run, key: Key) -> Option<Option<f64>> {
    let first = run.count_before(Kind::ByMember, &|other| other < key);
    let mut own = run.slice(first..run.len()).iter().take_while(|record| record.member == key.member).peekable();
    own.peek()?;
    Some(own.find(|record| !record.is_removal).map(|record| record.score))
}

fn find_key(parts: &[Piece], key: Key) -> Read<Option<f64>> {
    let part = part_of(&parts[route(parts, &|low| low <= key)]);
    if let Some(score) = find_in(part.edits(), key) {
        return Ok(score);
    }
    let contents = part.contents()?;
    if part.is_leaf() {
        return Ok(find_in(records_of(&contents), key).flatten());
    }
    find_key(&contents, key)
}

/// The score of a member, from the tree by member.
pub fn find(parts: &[Piece], member: &[u8]) -> Read<Option<f64>> {
    find_key(parts, Key { lead: hash_of(member), member, tie: 0 })
}

/// The number of records whose keys pass a test, which must pass for a prefix of all keys.
pub fn count_before(parts: &[Piece], is_before: &dyn Fn(Key) -> bool) -> Read<i64> {
    let index = route(parts, is_before);
    let earlier: u64 = parts[..index].iter().map(|piece| part_of(piece).count()).sum();
    let part = part_of(&parts[index]);
    let edits = part.edits().slice(0..part.edits().count_before(part.kind(), is_before));
    let contents = part.contents()?;
    let stored = if part.is_leaf() {
        records_of(&contents).count_before(part.kind(), is_before) as i64
    } else {
        count_before(&contents, is_before)?
    };
    Ok(earlier as i64 + edits.balance() + stored)
}

struct Walk<'v> {
    /// The records that have yet to be skipped.
    skip: u64,
    direction: Direction,
    visit: &'v mut dyn FnMut(Record) -> bool,
}

impl Walk<'_> {
    /// Visits parts to which `edits` from higher up apply. Returns whether to continue.
    fn parts(&mut self, parts: &[Piece], mut edits: Run) -> Read<bool> {
        for turn in 0..parts.len() {
            let is_up = self.direction == Direction::Up;
            let index = if is_up { turn } else { parts.len() - 1 - turn };
            let part = part_of(&parts[index]);
            let cut = match (turn + 1 == parts.len() || edits.is_empty(), is_up) {
                (true, true) => edits.len(),
                (true, false) => 0,
                (false, _) => {
                    let bound = part_of(&parts[index + usize::from(is_up)]).low();
                    edits.count_before(part.kind(), &|key| key < bound)
                }
            };
            let (lower, upper) = (edits.slice(0..cut), edits.slice(cut..edits.len()));
            let own = if is_up { lower } else { upper };
            edits = if is_up { upper } else { lower };
            match self.skip.checked_sub(part.count().saturating_add_signed(own.balance())) {
                Some(rest) => self.skip = rest,
                None if self.part(part, own)? => {}
                None => return Ok(false),
            }
        }
        Ok(true)
    }

    fn part(&mut self, part: &Part, newer: Run) -> Read<bool> {
        let merged = (!newer.is_empty()).then(|| part.merged(part.edits(), newer)).transpose()?;
        let edits = merged.as_deref().map_or(part.edits(), Run::new);
        let contents = part.contents()?;
        if !part.is_leaf() {
            return self.parts(&contents, edits);
        }
        Ok(self.leaf(records_of(&contents), edits, part.kind()))
    }

    fn leaf(&mut self, mut records: Run, edits: Run, kind: Kind) -> bool {
        let is_up = self.direction == Direction::Up;
        for turn in 0..edits.len() {
            let index = if is_up { turn } else { edits.len() - 1 - turn };
            let (lower, is_cancelled, upper) = records.split_around(edits.get(index), kind);
            let (near, far) = if is_up { (lower, upper) } else { (upper, lower) };
            let added = edits.slice(index..index + usize::from(!is_cancelled));
            if ![near, added].into_iter().all(|run| self.records(run)) {
                return false;
            }
            records = far;
        }
        self.records(records)
    }

    fn records(&mut self, records: Run) -> bool {
        let skip = self.skip.min(records.len() as u64) as usize;
        self.skip -= skip as u64;
        match self.direction {
            Direction::Up => records.slice(skip..records.len()).iter().all(&mut *self.visit),
            Direction::Down => records.slice(0..records.len() - skip).iter().rev().all(&mut *self.visit),
        }
    }
}

/// Visits the records of a tree after the first `skip`, until `visit` returns false.
pub fn visit(parts: &[Piece], skip: u64, direction: Direction, visit: &mut dyn FnMut(Record) -> bool) -> Read<()> {
    Walk { skip, direction, visit }.parts(parts, Run::default()).map(drop)
}
