//! Reserves memory for a sorted set that a command computes from other keys, and logs it.

use crate::bytes::number::push_f64;
use crate::collections::copies::Origin;
use crate::collections::effect::MAX_LOGGED;
use crate::collections::room::Room;
use crate::collections::size::Size;
use crate::keyspace::Keys;
use crate::memory::Need;
use crate::resp::Fault;
use crate::structures::sorted_set::SortedSet;

/// Members in each ZADD that replicates a stored result.
const EFFECT_MEMBERS: usize = 512;

/// The maximum length of a formatted score.
pub const SCORE_TEXT: usize = 24;

/// How the log gets a result that a command is about to build and store.
pub enum Storing {
    /// As the command.
    Command,
    /// As the command, whose replay reads parts again.
    CommandWithReads,
    /// As its members.
    Members,
}

impl Storing {
    /// Checks for the memory of a result with members of `size`. With `recorded_score`, which bounds the length of a score as
    /// text, the log gets the members in any case.
    #[inline(always)]
    pub fn prepare(
        room: &mut dyn Room,
        key: &[u8],
        size: Size,
        origin: Origin,
        recorded_score: Option<usize>,
    ) -> Result<Storing, Fault> {
        let spares_reads = origin.reads_parts && size.with(SCORE_TEXT) <= MAX_LOGGED;
        let recorded_score = if spares_reads { Some(SCORE_TEXT) } else { recorded_score };
        room.reserve(&need_to_store(&*room, key, size, recorded_score))?;
        Ok(match recorded_score {
            Some(_) => Storing::Members,
            None if origin.reads_parts => Storing::CommandWithReads,
            None => Storing::Command,
        })
    }

    /// Logs the result, which the command must then store at `key`.
    #[inline(always)]
    pub fn commit(self, keys: &mut Keys, key: &[u8], set: &SortedSet) {
        match self {
            Storing::Command => {}
            Storing::CommandWithReads => keys.space().count_replay_reads(set.heap_bytes() as u64),
            Storing::Members => record_stored(keys, key, set),
        }
    }
}

/// The memory for storing a sorted set with members of `size` at `key`. With `recorded_score`, which bounds the length
/// of a score as text, it includes the memory for [`record_stored`].
pub fn need_to_store(room: &dyn Room, key: &[u8], size: Size, recorded_score: Option<usize>) -> Need {
    let (mut need, mut effects) = (size.as_sorted_result(), size);
    if let Some(length) = recorded_score {
        effects.add_many(size.count, length);
        effects.add_many(2 * (size.count / EFFECT_MEMBERS + 2), key.len().max(4));
        room.add_effects(&mut need, effects);
    }
    need
}

/// Replicates the running command, which is about to store `set` at `key`, as DEL and ZADD.
pub fn record_stored(keys: &mut Keys, key: &[u8], set: &SortedSet) {
    if !keys.space().changes.record_effects || set.is_empty() && !keys.exists(key) {
        return;
    }
    keys.effect(&[b"DEL", key]);
    for at in (0..set.len()).step_by(EFFECT_MEMBERS) {
        let mut words: Vec<Box<[u8]>> = vec![b"ZADD"[..].into(), key.into()];
        for (member, score) in set.range(at, EFFECT_MEMBERS, false) {
            let mut text = Vec::new();
            push_f64(&mut text, score);
            words.extend([text[..].into(), member.to_vec().into()]);
        }
        keys.owned_effect(words);
    }
}
