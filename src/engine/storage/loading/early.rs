//! Early reads: serves read commands while a database is still being loaded from its store, so that a browser tab need
//! not wait for all of IndexedDB. See `persist::EarlyReads`.
//!
//! A read runs once the chunks (parts of the stored snapshot) that hold its keys have arrived, provided that the rest
//! of the store cannot change its reply. Other commands, apart from connection commands such as PING, wait for the end
//! of the recovery, so nothing is written, evicted, expired or published before it.

use crate::commands::spec::{flags, marks};
use crate::engine::command::table::{Command, Run};
use crate::engine::{Engine, Loading, Memory, Replication};
use crate::keyspace::position_of;
use crate::persist::{EarlyReads, Mode, Persistence};
use crate::resp::Args;

impl Loading {
    /// Lets the next recovery serve reads before it is complete, if the store is large enough to benefit.
    pub fn allow_early_reads(&mut self) {
        self.allows_early = true;
    }

    /// Prepares for a recovery. Salvaging and evicting can change a key after its chunk has been loaded.
    pub(super) fn begin_early_reads(
        &mut self,
        memory: &Memory,
        persist: &Persistence,
        replication: &Replication,
        mode: Mode,
    ) {
        let is_plain = mode == Mode::Refuse && !persist.on_demand.is_some() && !replication.is_replica();
        let limit = memory.usage().map_or(usize::MAX, |usage| usage.limit);
        let is_allowed = std::mem::take(&mut self.allows_early) && is_plain;
        self.early = is_allowed.then(|| Box::new(EarlyReads::new(limit)));
    }

    /// The state of the running recovery, if it serves reads.
    pub fn serving_early(&self) -> Option<&EarlyReads> {
        self.early.as_deref().filter(|early| early.is_serving())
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
}

impl Engine {
    /// Runs the waiting commands whose data has been loaded. Returns whether reads are being served early.
    pub fn serve_early_reads(&mut self) -> bool {
        self.sessions.resume_paused();
        self.finish();
        self.loading.serves_early()
    }
}

#[cfg(test)]
#[path = "early_tests.rs"]
mod tests;
