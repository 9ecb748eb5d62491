//! Keeps memory free for a running script's values when the heap is nearly full.
//!
//! The Lua interpreter (the "machine") cannot wait for eviction in the middle of an instruction, and a script that has
//! written cannot be retried like a command. The engine therefore interrupts it often, and frees memory in advance, in
//! proportion to what the script has allocated so far.

use super::cache::Cache;
use super::{Engine, Interpreter, Run};
use crate::commands::spec::Spec;
use crate::engine::Scripts;
use crate::keyspace::Keyspace;
use crate::lua::Machine;
use crate::memory::{Need, RESERVE, Usage};
use crate::resp::{Args, Fault};

/// Steps between two checks. An allocation counts as one step for 64 bytes.
pub(super) const CHECK_STEPS: i64 = 256;

/// A script that has allocated less than this makes do with the memory that writes leave free.
const MIN_GROWTH: usize = 16 << 10;

/// The free memory as a multiple of the allocated memory. Decoded JSON is about this much larger than its text.
const FACTOR: usize = 8;

/// At most this part of the memory limit is freed in advance, because the script may never use it.
const SHARE: usize = 8;

/// Follows the growth of the Lua heap during one script.
pub(super) struct Headroom {
    start: usize,
    /// The growth at which more room is made.
    next: usize,
}

impl Headroom {
    pub(super) fn new(used: usize) -> Self {
        Headroom { start: used, next: MIN_GROWTH }
    }

    /// The free memory that the script should get now, if it has grown enough since the last time.
    fn wanted(&mut self, used: usize, usage: Usage) -> Option<usize> {
        self.start = self.start.min(used);
        let growth = Some(used - self.start).filter(|&growth| growth >= self.next)?;
        self.next = growth + growth / 2;
        Some((usage.limit / SHARE).checked_sub(growth)?.min(growth.saturating_mul(FACTOR)))
    }
}

/// The hashes of the first few keys that a script has declared, or has read much from. They are not evicted while it runs.
#[derive(Default)]
pub(super) struct KeysInUse {
    hashes: [u64; 32],
    count: usize,
}

impl KeysInUse {
    pub(super) fn hashes(&self) -> &[u64] {
        &self.hashes[..self.count]
    }

    pub(super) fn clear(&mut self) {
        self.count = 0;
    }

    fn add(&mut self, hash: u64) {
        if self.count < self.hashes.len() && !self.hashes().contains(&hash) {
            self.hashes[self.count] = hash;
            self.count += 1;
        }
    }
}

impl Scripts {
    /// Protects a command's keys from eviction until the script ends.
    #[cold]
    pub(super) fn spare_keys(&mut self, keyspace: &Keyspace, spec: &Spec, args: Args) {
        spec.visit_keys(args, &mut |index, _| {
            self.keys_in_use.add(keyspace.hash_of(args.get(index).unwrap_or_default()));
        });
    }
}

impl Engine {
    /// Makes room for the next steps of a script. Nothing may borrow from its machine.
    #[cold]
    pub(super) fn keep_headroom(&mut self, Interpreter { machine, cache, .. }: &mut Interpreter, run: &mut Run) {
        // Functions can keep their values from one call to the next.
        let usage = self.memory.usage().filter(|usage| machine.used() < 2 * (usage.limit / SHARE));
        let Some(bytes) = usage.and_then(|usage| run.headroom.wanted(machine.used(), usage)) else { return };
        // The script may never need one large piece, so in a heap that is far from full, none is worth an eviction.
        let is_ample = usage.is_some_and(|usage| usage.free() > usage.limit / SHARE + bytes + RESERVE);
        self.lending(machine, cache, |engine| match is_ample {
            true => engine.compact_for(Need::default().piece(bytes)),
            false => engine.make_room_for_script(bytes, 1, bytes),
        });
    }

    /// Runs `compile` for a source of `bytes`. If it lacks memory, this makes room and runs it once more.
    pub(super) fn compiling<T>(
        &mut self,
        scripts: &mut Interpreter,
        bytes: usize,
        mut compile: impl FnMut(&mut Interpreter) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        compile(scripts).or_else(|fault| match self.make_room_to_compile(scripts, bytes, &fault) {
            true => compile(scripts),
            false => Err(fault),
        })
    }

    #[cold]
    fn make_room_to_compile(&mut self, scripts: &mut Interpreter, bytes: usize, fault: &Fault) -> bool {
        let Interpreter { machine, cache, .. } = scripts;
        let lacks_memory = fault.is_out_of_memory() || fault.bytes().ends_with(b"not enough memory");
        if !lacks_memory || !self.memory.usage().is_some_and(|usage| usage.is_close()) {
            return false;
        }
        // The machine's own lists double.
        let wanted = bytes.saturating_mul(FACTOR).saturating_add(machine.used() + RESERVE);
        self.lending(machine, cache, |engine| engine.make_room_for_script(wanted, 1, wanted));
        true
    }

    /// Runs `work` for a script, and lets compaction move the blocks of its machine meanwhile.
    #[inline(always)]
    pub(super) fn lending<R>(
        &mut self,
        machine: &mut Machine,
        cache: &mut Cache,
        work: impl FnOnce(&mut Engine) -> R,
    ) -> R {
        self.scripts.taken_bytes = machine.used();
        self.scripts.lent = Some((machine.into(), cache.into()));
        let result = work(self);
        self.scripts.lent = None;
        result
    }
}
