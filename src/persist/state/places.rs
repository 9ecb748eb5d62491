//! What the place does that a keyspace is kept in: it is emptied by the program, or shared with others who write as well.
//!
//! Of a shared store every writer sees some manifest, perhaps not the newest, and none knows of the others. So chunks have
//! names that only their writer makes, and what a manifest no longer names goes by age: those who still see an old one find
//! its chunks. Before a manifest is replaced it is read, since it may be another's; what it named is then leaving, too.

use super::{Persistence, Phase, Reason};
use crate::keyspace::Keyspace;
use crate::persist::manifest::{Chunk, Found, Manifest};
use crate::persist::{CHUNKS, MANIFEST};
use crate::structures::ordered::OrderedSet;

/// Milliseconds for which a chunk stays that no manifest names any more. A minute is what stores say of their delay.
const LEAVING: i64 = 5 * 60_000;

/// Milliseconds between two tries to write a snapshot that would take the place of one that was never read.
const PUT_OFF: i64 = 60_000;

const UNREAD: &str = "ERR refusing to overwrite a snapshot that could not be read when the database was opened";

/// What is known of a store that others write to.
#[derive(Default)]
pub(super) struct Shared {
    /// The manifest was read since the snapshot that runs began.
    pub looked: bool,
    /// Chunks that were listed and that no manifest names.
    stray: Vec<Chunk>,
    /// An object that was missing when the database was opened, which has begun empty for it.
    pub unread: Option<String>,
    /// No save point is reached before that moment.
    pub not_before: i64,
}

impl Persistence {
    /// Nothing is in the store any more, or nothing is to be until there is something to keep: the next change begins
    /// with a manifest, as in a new store.
    pub fn rest(&mut self, space: &mut Keyspace) {
        self.give_up(space);
        self.push_frame();
        self.frames.clear();
        (self.rest, self.step, self.again) = (None, None, None);
        self.manifest = Manifest::default();
        (self.log_bytes, self.base_bytes, self.changes, self.loaded) = (0, 0, 0, 0);
        self.pace = Default::default();
        if let Some(state) = self.on_demand.as_mut() {
            state.reset(space);
        }
        self.segments.clear();
        self.deletes.clear();
        self.deletions = 0;
        self.erasure.reset(space);
        self.reset_quota();
        (self.written, self.durable, self.asked) = (self.sequence, self.sequence, 0);
        (self.established, self.bare, self.rests) = (false, true, true);
        (self.log_failure, self.snapshot_failure, self.saves.failed) = (None, None, false);
        (self.sync_at, self.retry_at) = (i64::MAX, 0);
        let tracker = &mut space.tracker;
        (0..tracker.len()).for_each(|at| tracker.set_written(at, true));
    }

    /// Nothing is in the store any more, by no doing of the program: what is in memory is written again, and durable then.
    pub fn begin_anew(&mut self, space: &mut Keyspace) {
        let (written, durable) = (self.written, self.durable);
        let reason = if self.log.is_some() { Reason::Rewrite } else { Reason::Save };
        let was_kept = self.log.is_some() || self.manifest.snapshot > 0;
        self.rest(space);
        (self.written, self.durable, self.changes, self.rests) = (written, durable, 1, false);
        self.again = was_kept.then_some(reason);
    }

    /// Whether nothing is in the store, and there is nothing to keep.
    pub(super) fn is_resting(&self) -> bool {
        self.rests && !self.begins()
    }

    /// Whether there is something to keep where there was nothing.
    pub(super) fn begins(&self) -> bool {
        self.rests && (self.pending_log() > 0 || !self.frames.is_empty())
    }

    /// Why the last snapshot was not written, unless the store itself failed.
    pub(crate) fn why_unsaved(&self) -> Option<&'static str> {
        self.shared.unread.is_some().then_some(UNREAD).or(self.lacked_memory().then_some(super::pace::NO_MEMORY))
    }

    /// The objects to read before the snapshot that runs may be written, for [`Persistence::look`].
    pub fn looks(&self) -> Option<Vec<String>> {
        let wanted = self.store.is_some_and(|store| store.eventual) && !self.shared.looked && self.step.is_none();
        let runs = matches!(self.plan, Some((_, _, Phase::Taking | Phase::Settling)));
        (wanted && runs)
            .then(|| [Some(MANIFEST.to_owned()), self.shared.unread.clone()].into_iter().flatten().collect())
    }

    /// Takes what [`Persistence::looks`] asked for: the manifest as it is seen now, and whether the object is there that was
    /// missing. An error is the store's.
    pub fn look(&mut self, space: &mut Keyspace, found: Result<(Option<&[u8]>, bool), String>) {
        let (manifest, is_there) = match found {
            Ok(found) => found,
            Err(text) => {
                self.snapshot_failure = Some(text);
                return self.abandon(space, false);
            }
        };
        let newest = match manifest.map(Manifest::read) {
            Some(Ok(Found::Manifest(manifest))) => manifest,
            _ => Manifest::default(),
        };
        let now = space.now();
        if let Some(missing) = &self.shared.unread {
            let names_it = newest.chunks.iter().any(|chunk| missing.starts_with(&chunk.name()));
            let is_another = newest.snapshot > 0 && !names_it;
            if is_there || is_another || (names_it && now < newest.at + LEAVING) {
                self.give_up(space);
                self.snapshot_failure = Some(UNREAD[4..].into());
                self.shared.not_before = now + PUT_OFF;
                return;
            }
            // It is gone for good, and nobody can read that snapshot.
            self.shared.unread = None;
        }
        self.shared.looked = true;
        let leaving = self.leaving(&newest, now);
        if let Some((plan, _, phase)) = &mut self.plan {
            plan.manifest.leaving = leaving;
            if *phase == Phase::Settling {
                self.encode_manifest(space);
            }
        }
    }

    /// What the next manifest says of chunks that it does not name: since when, in seconds since 1970, stands in the place of
    /// their first segment, and nothing in that of the last one. Those whose time is over go with this snapshot.
    fn leaving(&mut self, newest: &Manifest, now: i64) -> Vec<Chunk> {
        let seconds = now.div_euclid(1000) as u32;
        let named = newest.chunks.iter().chain(&self.manifest.chunks).filter(|chunk| chunk.bytes > 0);
        let left = newest.leaving.iter().chain(&self.manifest.leaving);
        let (mut all, mut known) = (Vec::new(), OrderedSet::default());
        for chunk in named.chain(left).chain(&self.shared.stray) {
            if known.insert(chunk.id) {
                let from = if chunk.to == 0 { chunk.from } else { seconds };
                all.push(Chunk { from, to: 0, ..chunk.clone() });
            }
        }
        self.shared.stray.clear();
        let is_over = |chunk: &Chunk| i64::from(chunk.from) * 1000 + LEAVING <= now;
        let (gone, stay): (Vec<Chunk>, Vec<Chunk>) = all.into_iter().partition(is_over);
        gone.iter().for_each(|chunk| chunk.names(&mut self.deletes));
        stay
    }

    /// Takes the names of all objects in a shared store: chunks that no manifest names leave with the next snapshot.
    pub fn tidy(&mut self, names: &[String]) {
        for rest in names.iter().filter_map(|name| name.strip_prefix(CHUNKS)) {
            let mut words = rest.split('.').map(str::parse::<u64>);
            let (Some(Ok(snapshot)), Some(Ok(own))) = (words.next(), words.next()) else { continue };
            let (id, part) = ((snapshot, own as u32), words.next().and_then(Result::ok));
            let parts = part.map_or(1, |part| part as u32 + 1);
            let known = |chunks: &[Chunk]| chunks.iter().any(|chunk| chunk.id == id);
            if known(&self.manifest.chunks) || known(&self.manifest.leaving) {
                continue;
            }
            match self.shared.stray.last_mut().filter(|last| last.id == id) {
                Some(last) => last.parts = last.parts.max(parts),
                // Some bytes: without any it would have no object.
                None => self.shared.stray.push(Chunk { id, from: 0, to: 1, bytes: 1, parts, ..Chunk::default() }),
            }
        }
    }
}
