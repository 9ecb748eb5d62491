//! Admits reads while the store is still being loaded. See `persist::EarlyReads`.
//!
//! Only commands whose replies cannot change with the rest of the store run early. All others wait for the end of the
//! recovery, so nothing is written, evicted, expired or published before it.

use crate::commands::spec::{flags, marks};
use crate::engine::table::{Command, Run};
use crate::engine::{Engine, SessionId};
use crate::keyspace::position_of;
use crate::persist::{EarlyReads, Mode};
use crate::resp::{Args, Fault};

impl Engine {
    /// Lets the next recovery serve reads before it is complete, if the store is large enough to benefit.
    pub fn allow_early_reads(&mut self) {
        self.loading.allows_early = true;
    }

    /// Prepares for a recovery. Salvaging and evicting can change a key after its chunk has been loaded.
    pub(super) fn begin_early_reads(&mut self, mode: Mode) {
        let is_plain = mode == Mode::Refuse && !self.persist.on_demand.is_some() && !self.replication.is_replica();
        let limit = self.memory.usage().map_or(usize::MAX, |usage| usage.limit);
        let is_allowed = std::mem::take(&mut self.loading.allows_early) && is_plain;
        self.loading.early = is_allowed.then(|| Box::new(EarlyReads::new(limit)));
    }

    /// The state of the running recovery, if it serves reads.
    pub fn serving_early(&self) -> Option<&EarlyReads> {
        self.loading.early.as_deref().filter(|early| early.is_serving())
    }

    /// Runs the waiting commands whose data has been loaded. Returns whether reads are being served early.
    pub fn serve_early_reads(&mut self) -> bool {
        self.sessions.resume_paused();
        self.finish();
        self.loading.serves_early()
    }

    /// Whether a command must wait for the recovery. If it only lacks some chunks, they are loaded next.
    pub(in crate::engine) fn waits_for_recovery(&self, db: usize, command: Command, args: Args) -> bool {
        let (Some(early), spec) = (self.serving_early(), command.spec) else { return false };
        if spec.group == "connection" {
            return spec.has(flags::ADMIN);
        }
        let uses_other_keys = spec.is_marked(marks::ALL_KEYS | marks::WHOLE_KEYSPACE | marks::OTHER_DATABASE);
        if !matches!(command.run, Run::Data(_)) || !spec.has(flags::READONLY) || uses_other_keys {
            return true;
        }
        // PFCOUNT writes its result into the key, and a blocked XREAD would be woken by the log's effects.
        if spec.has(flags::MAY_REPLICATE) || spec.has(flags::BLOCKING) {
            return true;
        }
        let (mut has_keys, mut is_complete) = (false, true);
        spec.visit_keys(args, &mut |index, _| {
            if let Some(key) = args.get(index) {
                has_keys = true;
                is_complete &= early.request(position_of(db, key));
            }
        });
        !has_keys || !is_complete
    }

    /// Fails a postponed command whose caller needs an immediate reply. Returns false if the recovery was not the cause.
    #[cold]
    pub(in crate::engine) fn refuse_early(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) -> bool {
        let Some(session) = self.sessions.get_mut(id).filter(|_| self.loading.serves_early()) else { return false };
        session.paused = false;
        self.reject(id, args, &Fault::LOADING, out);
        true
    }
}

#[cfg(test)]
#[path = "early_tests.rs"]
mod tests;
