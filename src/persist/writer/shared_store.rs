//! Snapshots in an eventually consistent store with several writers, such as Workers KV.
//!
//! The writers do not know of each other, and each may see an outdated manifest, the object that lists a snapshot's
//! chunks of data. So chunks get random names, and a chunk is deleted only some time after the last manifest stopped
//! referring to it. Until then it is *leaving*. A writer reads the manifest before it replaces it, because the chunks
//! of another writer's manifest must leave too.

use super::Persistence;
use super::history::Failure;
use super::snapshotter::Phase;
use crate::keyspace::Keyspace;
use crate::persist::manifest::{Chunk, Found, Manifest};
use crate::persist::{CHUNKS, MANIFEST};
use crate::structures::ordered::OrderedSet;

/// How long an unreferenced chunk stays. Workers KV documents a propagation delay of about a minute.
const LEAVING_MS: i64 = 5 * 60_000;

/// The pause between automatic attempts to replace a snapshot that could not be read.
const UNREAD_RETRY_MS: i64 = 60_000;

#[derive(Default)]
pub(super) struct SharedStore {
    /// The manifest was read since the running snapshot began.
    pub has_read_manifest: bool,
    /// Chunks that were listed, and that no manifest refers to.
    stray: Vec<Chunk>,
    /// An object that was missing when the database was opened, which therefore started empty.
    pub unread: Option<String>,
    /// No save point applies before this time.
    pub next_save: i64,
}

/// The result of the reads that [`Persistence::next_read`] has requested.
pub struct ReadResult<'a> {
    /// The manifest that this writer sees now.
    pub manifest: Option<&'a [u8]>,
    /// Whether the object exists that was missing when the database was opened.
    pub has_missing_object: bool,
}

impl Persistence {
    /// Whether the running snapshot must read the store before it writes.
    #[inline]
    pub(super) fn needs_read(&self) -> bool {
        self.store.as_ref().is_some_and(|store| store.eventual)
            && !self.shared.has_read_manifest
            && self.queue.is_idle()
            && matches!(self.snapshots.phase(), Some(Phase::Encoding | Phase::Syncing))
    }

    /// The objects that the host must read and pass to [`Persistence::was_read`] before the next write.
    pub fn next_read(&self) -> Option<Vec<String>> {
        let names = || [Some(MANIFEST.to_owned()), self.shared.unread.clone()].into_iter().flatten().collect();
        self.needs_read().then(names)
    }

    /// Takes the result of the reads, or the store's error.
    pub fn was_read(&mut self, space: &mut Keyspace, result: Result<ReadResult, String>) {
        let found = match result {
            Ok(found) => found,
            Err(error) => return self.fail_snapshot(space, Failure::Store(error), false),
        };
        let newest = match found.manifest.map(Manifest::read) {
            Some(Ok(Found::Manifest(manifest))) => manifest,
            _ => Manifest::default(),
        };
        let now = space.now();
        if let Some(missing) = &self.shared.unread {
            let is_referenced = newest.chunks.iter().any(|chunk| missing.starts_with(&chunk.name()));
            let is_replaced = newest.snapshot > 0 && !is_referenced;
            if found.has_missing_object || is_replaced || (is_referenced && now < newest.at + LEAVING_MS) {
                // The store has, or may soon have, a readable snapshot with data that this database lacks.
                self.cancel_snapshot(space);
                self.history.failure = Some(Failure::Unread);
                self.shared.next_save = now + UNREAD_RETRY_MS;
                return;
            }
            // The object is gone for good, so nobody can read that snapshot.
            self.shared.unread = None;
        }
        self.shared.has_read_manifest = true;
        let leaving = self.shared.leaving(&newest, &self.snapshots.manifest, now, &mut self.garbage.names);
        if let Some(running) = &mut self.snapshots.running {
            running.plan.manifest.leaving = leaving;
            if running.phase == Phase::Syncing {
                self.encode_manifest(space);
            }
        }
    }

    /// Takes the names of all objects in the store. Chunks that no manifest refers to leave with the next snapshot.
    pub fn was_listed(&mut self, names: &str) {
        self.shared.find_strays(names, &self.snapshots.manifest);
    }
}

impl SharedStore {
    /// The leaving chunks for the next manifest. Their `to` is 0, and their `from` is the time when they began to leave,
    /// in seconds since 1970. Chunks whose time is over are added to `garbage` instead.
    fn leaving(&mut self, newest: &Manifest, own: &Manifest, now: i64, garbage: &mut Vec<String>) -> Vec<Chunk> {
        let seconds = now.div_euclid(1000) as u32;
        let named = newest.chunks.iter().chain(&own.chunks).filter(|chunk| chunk.bytes > 0);
        let left = newest.leaving.iter().chain(&own.leaving);
        let (mut all, mut known) = (Vec::new(), OrderedSet::default());
        for chunk in named.chain(left).chain(&self.stray) {
            if known.insert(chunk.id) {
                let from = if chunk.to == 0 { chunk.from } else { seconds };
                all.push(Chunk { from, to: 0, ..chunk.clone() });
            }
        }
        self.stray.clear();
        let is_over = |chunk: &Chunk| i64::from(chunk.from) * 1000 + LEAVING_MS <= now;
        let (gone, stay): (Vec<Chunk>, Vec<Chunk>) = all.into_iter().partition(is_over);
        gone.iter().for_each(|chunk| chunk.names(garbage));
        stay
    }

    /// `names` has one object name per line.
    fn find_strays(&mut self, names: &str, own: &Manifest) {
        for rest in names.lines().filter_map(|name| name.strip_prefix(CHUNKS)) {
            let mut words = rest.split('.').map(str::parse::<u64>);
            let (Some(Ok(snapshot)), Some(Ok(number))) = (words.next(), words.next()) else { continue };
            let (id, part) = ((snapshot, number as u32), words.next().and_then(Result::ok));
            let parts = part.map_or(1, |part| part as u32 + 1);
            let known = |chunks: &[Chunk]| chunks.iter().any(|chunk| chunk.id == id);
            if known(&own.chunks) || known(&own.leaving) {
                continue;
            }
            match self.stray.last_mut().filter(|last| last.id == id) {
                Some(last) => last.parts = last.parts.max(parts),
                // A chunk of zero bytes would count as having no object.
                None => self.stray.push(Chunk { id, from: 0, to: 1, bytes: 1, parts, ..Chunk::default() }),
            }
        }
    }
}
