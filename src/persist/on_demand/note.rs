//! Notes: entries of the log that describe the data instead of changing it. A database that loads on demand does not
//! run most logged commands when it opens. Notes keep the totals of each chunk (stored range of the keyspace) current
//! anyway: its key counts, memory use and next expiration. They also preserve the LRU or LFU data of keys that were
//! read.
//!
//! A note is stored like a logged command with two words: an empty command name, and the note in postcard. Unlike a
//! command, it has no sequence number.

use crate::keyspace::{Change, Keyspace};
use crate::persist::frame;
use crate::persist::manifest::Chunk;
use crate::resp::Args;
use serde::{Deserialize, Serialize};

/// A fact about the data that is stored in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Note<'a> {
    /// The effects of the unit changed a segment's totals.
    Changed(Change),
    /// Nothing in a range of segments expires before a time.
    NextExpiry {
        /// The first position.
        from: u32,
        /// The position after the last one.
        to: u32,
        /// Milliseconds since 1970, or `None` if nothing there has a TTL.
        at: Option<i64>,
    },
    /// A key was read.
    Used {
        /// The key.
        key: &'a [u8],
        /// Its LRU or LFU field.
        access: u32,
    },
    /// The state of the eviction policy has changed. It is stored as [`NO_EFFECT`], followed by the state.
    #[serde(skip)]
    Policy(&'a [u8]),
}

const NO_EFFECT: Note = Note::NextExpiry { from: 0, to: 0, at: None };

impl<'a> Note<'a> {
    /// Whether an entry of the log is a note.
    pub fn is_note(args: Args) -> bool {
        args.at(0).is_empty()
    }

    /// Reads a note from an entry of the log.
    pub fn decode(args: Args<'a>) -> Option<Self> {
        let mut bytes = args.get(1)?;
        frame::take(&mut bytes).map(|note| if note == NO_EFFECT { Note::Policy(bytes) } else { note })
    }

    pub(in crate::persist) fn encode(&self) -> Vec<u8> {
        if let Note::Policy(state) = *self {
            return [&NO_EFFECT.encode(), state].concat();
        }
        let mut bytes = Vec::new();
        frame::put(&mut bytes, self);
        bytes
    }

    /// Applies what the note says about a loaded key or the eviction policy.
    pub fn restore(&self, db: usize, space: &mut Keyspace) {
        match *self {
            Note::Used { key, access } => space.keys(db).restore_access(key, access),
            Note::Policy(state) => space.restore_policy(state),
            Note::Changed(_) | Note::NextExpiry { .. } => {}
        }
    }

    /// Applies what the note says about the summaries of chunks, which are in order of position.
    pub(super) fn update(&self, chunks: &mut [Chunk]) {
        match *self {
            Note::Changed(change) => {
                let index = chunks.partition_point(|chunk| chunk.to <= change.position);
                if let Some(summary) = chunks.get_mut(index).and_then(|chunk| chunk.summary.as_mut()) {
                    summary.apply(&change);
                }
            }
            // The note may be from before a snapshot that divided the segments differently.
            Note::NextExpiry { from, to, at } => {
                let inside = chunks.iter_mut().filter(|chunk| from <= chunk.from && chunk.to <= to);
                inside.filter_map(|chunk| chunk.summary.as_mut()).for_each(|summary| summary.next_expiry = at);
            }
            Note::Used { .. } | Note::Policy(_) => {}
        }
    }
}
