//! Snapshots as they run: begun by a command, a save point or a log that has grown; taken in slices; named by a manifest.

use super::{
    Fsync, Past, Persistence, Phase, Reason, Step, ASYNC_DELETIONS, CHUNK, DELETIONS, FILE_DELETIONS, HURRIED,
    LARGE_CHUNK, LARGE_PART, PART, PIECES, RETRY, SAVE_RETRY, SHARED, SLICE, SOON,
};
use crate::keyspace::{Cut, Keyspace};
use crate::persist::manifest::{names, Chunk, Manifest};
use crate::persist::on_demand::Patches;
use crate::persist::snapshot::{Layout, Plan};
use crate::persist::LOGS;

impl Persistence {
    /// Whether a snapshot runs, and for what.
    pub(crate) fn running(&self) -> Option<Reason> {
        self.plan.as_ref().map(|(_, reason, _)| *reason)
    }

    /// When the running snapshot began (microseconds since 1970), and bytes it copied.
    pub(crate) fn running_since(&self, space: &Keyspace) -> Option<(i64, usize)> {
        let copied = space.tracker.copied(Cut::SNAPSHOT);
        self.plan.as_ref().map(|(plan, _, _)| (plan.begun_us, plan.copied + copied))
    }

    /// How many keys the running snapshot has finished with, and how many there are.
    pub(crate) fn snapshot_progress(&self, space: &Keyspace) -> Option<(usize, usize)> {
        let (plan, _, _) = self.plan.as_ref()?;
        let total = space.key_count();
        Some((total.saturating_sub(plan.keys_left(space)), total))
    }

    /// Begins a snapshot of this instant, unless one runs.
    pub(crate) fn begin(&mut self, space: &mut Keyspace, reason: Reason) -> bool {
        self.begin_as(space, reason, false)
    }

    /// Begins a snapshot. A checkpoint may keep chunks that have changed, if the database loads on demand.
    pub(super) fn begin_as(&mut self, space: &mut Keyspace, reason: Reason, is_checkpoint: bool) -> bool {
        let Some(store) = self.store.filter(|_| self.plan.is_none()) else { return false };
        self.push_frame();
        // The log goes on in a segment of its own, so that all before can go.
        self.segment += 1;
        self.fresh = true;
        self.number += 1;
        let log = self.log.is_some();
        if log && !self.established {
            self.epoch = self.number;
            self.frames.clear();
        }
        let next = Manifest {
            snapshot: self.number,
            at: space.now(),
            sequence: self.sequence() - self.quota.dropped,
            log,
            epoch: self.epoch,
            log_from: self.segment,
            memory: Some(self.memory_used().unwrap_or(0) as u64),
            libraries: space.libraries.clone(),
            position: self.position.take().filter(|_| !log),
            ..Manifest::default()
        };
        let (target, part) = if store.eventual { (LARGE_CHUNK, LARGE_PART) } else { (CHUNK, PART) };
        // Where others write as well, nobody knows for how long what was written before stays: all is written anew.
        let nothing = Manifest::default();
        let last = if store.eventual { &nothing } else { &self.manifest };
        let first = if store.eventual { space.rng.next_u64() as u32 } else { 0 };
        self.pace.review_urgent(space);
        let is_checkpoint = is_checkpoint && log && self.established;
        let fates = self.on_demand.as_mut().map(|state| state.begin_snapshot(is_checkpoint, space));
        let target = self.on_demand.as_ref().map_or(target, |state| state.chunk_size);
        let (part, urgent) = (part.min(store.object), &self.pace.urgent);
        let mut plan = Plan::new(space, last, next, Layout { target, part, first, urgent, fates: fates.as_deref() });
        plan.patches = self.on_demand.as_ref().map(|state| state.carry(&mut plan.manifest, store.object));
        if store.synchronous {
            space.tracker.limit_copies(Cut::SNAPSHOT, self.pace.copy_limit());
        }
        self.shared.looked = false;
        self.rests = false;
        self.erasure.begin_snapshot(space);
        plan.changes = self.changes;
        plan.log_bytes = self.log_bytes;
        self.last_try = space.now();
        self.plan = Some((plan, reason, Phase::Taking));
        true
    }

    /// Asks for a snapshot behind the one that runs, or when the transaction that runs is over.
    pub(crate) fn queue(&mut self, reason: Reason) {
        self.again = Some(reason);
    }

    /// Gives up the snapshot that runs for another one of now; false where the store is about to name it: then it stays.
    pub(crate) fn make_way(&mut self, space: &mut Keyspace) -> bool {
        let all_but_written = matches!(self.step, Some(Step::Settle | Step::Manifest));
        if !all_but_written {
            self.give_up(space);
        }
        !all_but_written
    }

    /// Number of the snapshot that runs.
    pub(super) fn running_number(&self) -> Option<u64> {
        self.plan.as_ref().map(|(plan, _, _)| plan.manifest.snapshot)
    }

    /// Number of the last snapshot that was begun.
    pub(crate) fn snapshot_number(&self) -> u64 {
        self.number
    }

    /// Whether the snapshot of that number is being written, or waits for its turn.
    pub(crate) fn is_writing(&self, number: u64) -> bool {
        let is_running = self.plan.as_ref().is_some_and(|(plan, _, _)| plan.origin <= number);
        is_running || (self.again.is_some() && self.number < number) || self.is_making_room()
    }

    /// Whether the snapshot of that number, or a later one, is in the store.
    pub(crate) fn has_written(&self, number: u64) -> bool {
        self.manifest.snapshot >= number
    }

    /// Somebody waits for the running snapshot: it is taken in longer slices, or all `at_once`.
    pub(crate) fn hurry(&mut self, space: &mut Keyspace, at_once: bool) {
        (self.is_waited_for, self.pace.at_once) = (true, at_once);
        self.take_some(space, HURRIED);
    }

    /// Starts a new frame if so many bytes of effects are long. Recovery holds a whole frame while it replays its commands,
    /// and the earlier ones did not need that much memory.
    pub(crate) fn begin_frame_for(&mut self, bytes: usize) {
        if bytes > super::LONG && self.pending_log() > 0 {
            self.push_frame();
        }
    }

    /// Makes room in the log for so many bytes of effects; false where memory has none.
    pub(crate) fn is_room_in_log(&mut self, bytes: usize) -> bool {
        self.begin_frame_for(bytes);
        let reserve = |state: &mut Self| state.log.as_mut().is_none_or(|log| log.reserve(bytes));
        reserve(self) || self.forget_early_log() && reserve(self)
    }

    /// Lets go of what a log holds that no snapshot stands before: the next one begins behind it.
    pub(crate) fn forget_early_log(&mut self) -> bool {
        let is_early = self.plan.is_none() && self.anew() && self.step.is_none();
        if is_early {
            self.push_frame();
            self.frames.clear();
            self.rests = false;
        }
        is_early
    }

    /// Does what time asks for: slices of a snapshot, save points, rewrites. `commands` have run so far.
    pub fn tick(&mut self, space: &mut Keyspace, commands: u64) {
        let Some(store) = self.store else { return };
        self.update_erasure(space);
        let now = space.now();
        self.heed_clock(now);
        let (then, before) = std::mem::replace(&mut self.last_tick, (now, commands));
        let is_shared = commands != before && now - then <= SOON && !self.is_waited_for;
        let most = match (store.appends, store.synchronous) {
            (true, _) => FILE_DELETIONS,
            (_, true) => DELETIONS,
            _ => ASYNC_DELETIONS,
        };
        self.deletions = if self.deletes_alone() { self.deletes.len().min(most) } else { 0 };
        match self.plan {
            Some(_) => {
                self.yielded = if is_shared { (self.yielded + 1) % SHARED } else { 0 };
                if self.yielded == 0 {
                    self.take_some(space, if self.is_waited_for { HURRIED } else { SLICE });
                }
                self.allowance = self.allowance.max(2 * SLICE);
            }
            None => {
                let again = self.again.take();
                let first = self.begins().then_some(Reason::Rewrite);
                if let Some(reason) = again.or(first).or_else(|| self.due(now)) {
                    self.begin_as(space, reason, again.is_none());
                }
            }
        }
    }

    /// Where the clock was set back nothing waits until it is again as late as it was.
    fn heed_clock(&mut self, now: i64) {
        if self.sync_at != i64::MAX {
            self.sync_at = self.sync_at.min(now + 1000);
        }
        self.retry_at = self.retry_at.min(now + RETRY);
        self.last_save = self.last_save.min(now);
        self.last_try = self.last_try.min(now);
    }

    /// What kind of snapshot is due by itself.
    pub(super) fn due(&self, now: i64) -> Option<Reason> {
        if self.is_full() {
            return None;
        }
        let unsaved = self.anew() && !self.rests && now >= self.last_try + RETRY;
        let is_idle = self.idle_checkpoint().is_some_and(|at| now >= at);
        if unsaved || is_idle || (now >= self.last_try + RETRY && self.is_rewrite_due()) {
            return Some(Reason::Rewrite);
        }
        (self.next_save().is_some_and(|at| now >= at)).then_some(Reason::Save)
    }

    /// A log waits for the snapshot that it begins with.
    fn anew(&self) -> bool {
        self.log.is_some() && !self.established
    }

    fn is_rewrite_due(&self) -> bool {
        let Some(store) = self.store.filter(|_| self.log.is_some()) else { return false };
        self.log_exceeds(1) || (!store.appends && self.segments.len() >= PIECES)
    }

    /// When a save point is reached, if nothing more happens.
    fn next_save(&self) -> Option<i64> {
        // Checkpoints are frequent enough. A save point would only cost a wake-up and rows.
        if self.on_demand.is_some() && self.log.is_some() {
            return None;
        }
        let reached = self.save_points.iter().filter(|point| self.changes >= point.1 as u64);
        let at = reached.map(|point| self.last_save + point.0.saturating_mul(1000)).min()?;
        let at = at.max(self.shared.not_before);
        Some(if self.saves.failed { at.max(self.last_try + SAVE_RETRY) } else { at })
    }

    /// When [`Persistence::tick`] or [`Persistence::next`] is wanted (milliseconds since 1970).
    pub fn next_tick(&self, now: i64) -> Option<i64> {
        self.store?;
        let syncs = self.log.is_some() || self.durable < self.written;
        let sync =
            (syncs && self.sync_at != i64::MAX && self.fsync != Fsync::No).then(|| self.sync_at.max(self.retry_at));
        let gathered = (self.pending_log() > 0 && self.fsync == Fsync::No).then(|| self.sync_at.max(self.retry_at));
        let retry = (!self.frames.is_empty() && self.established).then_some(self.retry_at);
        let slices = self.plan.is_some() || self.again.is_some() || self.deletes_alone() || self.begins();
        let slice = slices.then_some(now + 1);
        let due = self.plan.is_none().then(|| {
            let rewrite = (self.anew() && !self.rests || self.is_rewrite_due()).then_some(self.last_try + RETRY);
            self.next_attempt().or([rewrite, self.next_save(), self.idle_checkpoint()].into_iter().flatten().min())
        });
        [sync, gathered, retry, slice, due.flatten()].into_iter().flatten().min().map(|at| at.max(now + 1))
    }

    /// The manifest is in the store.
    pub(super) fn finish(&mut self, space: &mut Keyspace) {
        let Some((plan, reason, _)) = self.plan.take() else { return };
        let now = space.now_us();
        Patches::of(&self.manifest).names(&mut self.deletes);
        self.manifest = plan.manifest;
        if let Some(state) = self.on_demand.as_mut() {
            state.finish_snapshot(&self.manifest);
        }
        self.erasure.finish_snapshot();
        self.delete_all(&plan.replaced);
        let from = self.manifest.log_from;
        for &(segment, parts) in self.segments.iter().filter(|held| held.0 < from) {
            names(format!("{LOGS}{segment:012}"), parts, &mut self.deletes);
        }
        self.segments.retain(|held| held.0 >= from);
        self.log_bytes = self.log_bytes.saturating_sub(plan.log_bytes);
        (self.base_bytes, self.base_memory) = (self.manifest.bytes(), self.manifest.data_memory());
        (self.snapshot_failure, self.defers_deletes) = (None, false);
        let covered = self.manifest.sequence + self.quota.dropped;
        self.snapshot_fits(covered);
        if self.manifest.log && self.log.is_some() && self.manifest.epoch == self.epoch {
            self.established = true;
            self.log_failure = None;
            // What the snapshot holds needs no log.
            self.written = self.written.max(covered);
            self.durable = self.durable.max(covered);
            if self.durable >= self.sequence() && self.frames.is_empty() {
                self.sync_at = i64::MAX;
            }
        }
        self.changes = self.changes.saturating_sub(plan.changes);
        self.last_save = now.div_euclid(1000);
        (self.allowance, self.is_waited_for) = (0, false);
        self.pace.end_snapshot();
        self.note(reason, plan.copied, now - plan.begun_us, false);
    }

    fn note(&mut self, reason: Reason, copied: usize, took_us: i64, failed: bool) {
        let lacked_memory = failed && self.lacked_memory();
        let past = match reason {
            Reason::Save => &mut self.saves,
            Reason::Rewrite => &mut self.rewrites,
        };
        let failures = if failed { past.failures + 1 } else { 0 };
        *past = Past { count: past.count + 1, took: took_us.div_euclid(1000), failed, lacked_memory, failures, copied };
    }

    /// Leaves the running snapshot, and what it has written so far.
    pub(super) fn give_up(&mut self, space: &mut Keyspace) -> Option<(Plan, Reason)> {
        let (plan, reason, _) = self.plan.take()?;
        plan.give_up(space);
        if let Some(state) = self.on_demand.as_mut() {
            state.abandon_snapshot();
        }
        self.is_waited_for = false;
        self.chunks.clear();
        self.pace.end_snapshot();
        plan.names(&mut self.deletes);
        Some((plan, reason))
    }

    fn delete_all(&mut self, chunks: &[Chunk]) {
        chunks.iter().for_each(|chunk| chunk.names(&mut self.deletes));
    }

    /// Whether there is something to delete that needs no snapshot to go with.
    pub(super) fn deletes_alone(&self) -> bool {
        !self.deletes.is_empty() && !self.defers_deletes && !self.store.is_some_and(|store| store.eventual)
    }

    /// The running snapshot failed.
    pub(super) fn abandon(&mut self, space: &mut Keyspace, manifest_may_stand: bool) {
        let deletes = self.deletes.len();
        let Some((plan, reason)) = self.give_up(space) else { return };
        if manifest_may_stand {
            // Whether the new manifest stands nobody knows: what either one names stays until a later one is written.
            self.deletes.truncate(deletes);
        }
        let now = space.now_us();
        self.note(reason, plan.copied, now - plan.begun_us, true);
    }
}
