//! Gives up replies to a transaction's reads if they hold the memory that its remaining commands need.
//!
//! EXEC checks that its writes fit, but cannot know the size of its replies. A lost reply is an error that the client
//! can handle, whereas a refused write would leave the transaction half applied.

use crate::memory::{UNCHECKED, push_sparing};
use crate::resp::{Fault, Reply};
use std::ops::Range;

/// A shorter reply is hardly longer than the error that would replace it.
const MIN_BYTES: usize = 96;

/// This fraction of the replies is given up at a time, so that the rest of the output is not moved for each one.
const STEP_SHARE: usize = 8;

/// The positions of the replies that may be given up, in order.
#[derive(Default)]
pub(in crate::engine) struct ReadReplies(Vec<Range<usize>>);

impl ReadReplies {
    /// Records where a read's reply is. A short output needs no records.
    #[inline]
    pub(in crate::engine) fn note(&mut self, reply: Range<usize>) {
        if reply.end > UNCHECKED && reply.len() >= MIN_BYTES {
            _ = push_sparing(&mut self.0, reply);
        }
    }

    pub(in crate::engine) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Replaces the latest of these replies in `out` with errors.
    #[cold]
    pub(super) fn give_up_some(&mut self, out: &mut Vec<u8>) {
        let mut error = Vec::new();
        Reply::new(&mut error, false).error(&Fault::REPLY_LOST);
        debug_assert!(error.len() <= MIN_BYTES);
        let kept = self.0.len() - self.0.len().div_ceil(STEP_SHARE);
        let Some(mut end) = self.0.get(kept).map(|reply| reply.start) else { return };
        for (index, reply) in self.0.iter().enumerate().skip(kept) {
            let following = reply.end..self.0.get(index + 1).map_or(out.len(), |next| next.start);
            out[end..][..error.len()].copy_from_slice(&error);
            end += error.len();
            out.copy_within(following.clone(), end);
            end += following.len();
        }
        out.truncate(end);
        self.0.truncate(kept);
    }
}
