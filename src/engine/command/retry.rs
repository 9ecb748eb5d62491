//! Retries a command that ran out of memory, after freeing some by compaction or eviction.
//!
//! A handler cannot evict keys while it runs. It fails instead, without changing anything, and reports how much it
//! needs. A reply that does not fit in the output buffer is *lost*, and is handled in the same way. A command that has
//! changed data is never run again: if its reply is lost, the client gets an error.

use super::table::{Command, Run};
use crate::commands::Handled;
use crate::commands::spec::flags;
use crate::engine::residency::Eviction;
use crate::engine::{Engine, SessionId};
use crate::keyspace::{Class, Keyspace};
use crate::memory::{Need, RESERVE, missed, take_shortage, take_validated};
use crate::resp::{Args, Fault, REPLY_SLACK, is_lost, lost, lost_bytes};

/// A command may learn its need in steps, such as first its working memory and then its reply.
const MAX_RETRIES: usize = 8;

/// Flags of the engine's own commands that may have an effect beyond their reply.
const SIDE_EFFECT_FLAGS: u32 = flags::WRITE | flags::ADMIN | flags::PUBSUB | flags::NOSCRIPT | flags::BLOCKING;

/// The size that an output needs for the reply that it has lost. Random members make the next one a little longer.
fn whole_size(out: &[u8]) -> usize {
    let bytes = out.len().saturating_add(lost_bytes());
    bytes.saturating_add(bytes / 64 + 1024)
}

/// Whether a command has failed for lack of memory without changing anything.
fn has_run_short(keyspace: &Keyspace, command: Command, handled: &Handled) -> bool {
    match (command.run, handled) {
        (Run::Data(_), Err(fault)) => fault.is_out_of_memory(),
        (Run::Data(_), Ok(_)) => is_lost() && keyspace.changes.dirty == 0,
        (_, Err(_)) => false,
        (_, Ok(_)) => is_lost() && command.spec.flags & SIDE_EFFECT_FLAGS == 0,
    }
}

/// Prepares for passing on the records of the expired keys that a failed attempt has removed. That takes memory, so
/// the output gives up its unused bytes first. Returns their number.
fn trim_attempt(keyspace: &mut Keyspace, out: &mut Vec<u8>) -> usize {
    let (changes, capacity) = (&mut keyspace.changes, out.capacity());
    // The next attempt reports its misses again.
    changes.events.retain(|event| event.class != Class::KEY_MISS);
    changes.events.shrink_to_fit();
    if changes.record_count() > 0 {
        out.shrink_to(out.len() + REPLY_SLACK);
    }

    capacity - out.capacity()
}

impl Engine {
    /// Makes room for a script's lost reply, which begins at `start`. Returns whether it can be written again.
    #[cold]
    pub(in crate::engine) fn make_room_for_lost_reply(&mut self, out: &mut Vec<u8>, start: usize) -> bool {
        let size = whole_size(out);
        if self.memory.usage().is_none_or(|usage| size > usage.limit / 2) {
            return false;
        }
        lost();
        out.truncate(start);
        out.shrink_to(start);
        if self.provide(Need::default().piece(size + RESERVE / 2), Eviction::TEMPORARY) {
            _ = crate::memory::sparing(|| out.try_reserve_exact(size - start));
        }
        true
    }

    /// Returns the final result of a command that has failed or lost its reply, which begins at `start` in `out`. `run`
    /// calls its handler.
    #[cold]
    #[inline(never)]
    pub(super) fn recover_from_shortage(
        &mut self,
        (id, command, args): (SessionId, Command, Args),
        (out, start): (&mut Vec<u8>, usize),
        mut handled: Handled,
        run: &mut dyn FnMut(&mut Engine, &mut Vec<u8>) -> Handled,
    ) -> Handled {
        let (mut reserved_reply, mut provided, mut futile_retries) = (usize::MAX, 0, 0);
        for retry in 0..MAX_RETRIES {
            if self.keyspace.is_repeated() && lost() {
                // Nobody reads the reply to a replayed command.
                out.truncate(start);
            }
            if !has_run_short(&self.keyspace, command, &handled) {
                break;
            }
            let mut reply = is_lost().then(|| whole_size(out));
            // This comes before events are published, or a subscriber's output would count as the one that is incomplete.
            handled = if lost() { Err(Fault::REPLY_LOST) } else { handled };
            out.truncate(start);
            let released = trim_attempt(&mut self.keyspace, out);
            self.settle_changes();
            let used = self.memory.usage().map_or(0, |usage| usage.used + released);
            let is_valid = take_validated();
            let omits_reply = reply.is_none() && reserved_reply != usize::MAX && !is_valid;
            let mut need = take_shortage(used, reply);
            if omits_reply {
                // Otherwise the reply and the working memory would take turns in the same space.
                reply = Some(reserved_reply);
                need.piece(reserved_reply);
            }
            // Recovery's buffers may have taken the memory for this, so a replay first tries without.
            need.piece(if retry == 0 && self.loading.is_recovering() { 0 } else { RESERVE / 2 });
            if self.scripts.is_executing() {
                // The script gets a copy.
                need.piece(reply.unwrap_or(0));
            }
            // A stated need includes the reply, so the buffer from an earlier attempt must not count as well.
            if start == 0 && (self.keyspace.is_repeated() || reply.is_some_and(|bytes| bytes > RESERVE)) {
                // Even a small buffer is in the way of compaction.
                *out = Vec::new();
            } else if reply.is_some() || need.total() > reserved_reply {
                out.shrink_to(start + start.clamp(256, REPLY_SLACK));
            }
            reserved_reply = reply.unwrap_or(usize::MAX);
            // If as much was provided in vain, the estimate is a little short, or a block went to the wrong hole.
            let total = need.total();
            futile_retries += usize::from(total - total / 32 <= provided);
            provided = provided.max(total);
            let padding = (futile_retries * futile_retries).saturating_mul((total / 8).max(RESERVE));
            let admitted = self.holding(|engine| {
                // A transaction's earlier replies are in this buffer.
                let held = &mut engine.memory.running.held;
                held.output = held.output.max(out.capacity());
                engine.admit_again((id, command, args), need, padding, is_valid)
            });
            if let Err(fault) = admitted {
                handled = if fault.is_out_of_memory() { handled } else { Err(fault) };
                break;
            }
            _ = crate::memory::sparing(|| out.try_reserve_exact(reply.unwrap_or(start) - start));
            missed();
            handled = run(self, out);
        }
        if lost() {
            handled = Err(Fault::REPLY_LOST);
        }
        if handled.as_ref().is_err_and(Fault::is_out_of_memory) {
            // The part of the reply that was written may hold all free memory.
            out.truncate(start);
            out.shrink_to(2 * start + 4096);
        }
        handled
    }
}
