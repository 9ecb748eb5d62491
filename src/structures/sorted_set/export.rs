//! Turns a sorted set into ZADD commands of bounded size. `structures::export` describes such cursors.

use super::SortedSet;
use crate::bytes::number::push_f64;
use crate::memory::copy_sparing;
use crate::structures::export::{ARGUMENT, Commands, Element, PIECE, Word, word};
use crate::structures::parts::StoredError;

/// How much of a sorted set has been exported.
#[derive(Clone, Copy, Default)]
pub struct ExportCursor {
    /// The number of members so far. A set in memory goes by score, and one in parts by the hashes of its members.
    passed: usize,
}

impl ExportCursor {
    /// Adds the next command, unless the set is complete.
    pub fn next<'v>(&mut self, key: &'v [u8], set: &'v SortedSet, out: &mut Commands<'v>) -> Result<(), StoredError> {
        if self.passed >= set.len() {
            return Ok(());
        }
        let members: &mut dyn Iterator<Item = Element> = if set.has_parts() {
            &mut copy_members(set, self.passed)?.into_iter()
        } else {
            &mut set.range(self.passed, set.len(), false).map(|(member, score)| (score_word(score), Some(word(member))))
        };
        self.passed += out.fill("ZADD", key, members);
        Ok(())
    }
}

fn score_word(score: f64) -> Word<'static> {
    let mut digits = Vec::new();
    push_f64(&mut digits, score);
    digits.into()
}

/// Copies the scores and members of a set in parts for one command. They come in the order in which the target looks them up.
fn copy_members<'v>(set: &SortedSet, start: usize) -> Result<Vec<Element<'v>>, StoredError> {
    let mut members = Vec::new();
    let mut size = 0;
    let mut missed = None;
    set.visit_by_member(start, &mut |member, score| {
        let Some(name) = copy_sparing(member) else {
            missed = Some(member.len());
            return false;
        };
        let digits = score_word(score);
        size += name.len() + digits.len() + ARGUMENT;
        members.push((digits, Some(name.into())));
        size < PIECE
    })?;
    missed.map_or(Ok(members), |bytes| Err(StoredError::NoMemory(bytes)))
}
