//! Ends a recovery, and hands the store over to [`Persistence`], which writes to it from then on.
//!
//! It compares the store's listing with the manifest to find leftover objects, such as those of a snapshot that a crash
//! interrupted, and picks object numbers that were never used. If data was discarded or evicted while loading, memory
//! differs from the store, so the next snapshot must rewrite everything.

use super::{Recovery, Report, log_number};
use crate::keyspace::Keyspace;
use crate::persist::manifest::{Chunk, Manifest};
use crate::persist::{CHUNKS, Persistence, RESERVE};

/// The state from which [`Persistence`] continues.
pub(in crate::persist) struct Recovered {
    pub manifest: Manifest,
    /// The highest snapshot number ever used, and the number of the next log segment.
    pub number: u64,
    pub segment: u64,
    pub segments: Vec<(u64, u32)>,
    pub log_bytes: u64,
    pub sequence: u64,
    /// Objects that the manifest does not refer to.
    pub leftover: Vec<String>,
    /// Data was lost, evicted or staged, so memory differs from the store and everything must be written again.
    pub needs_rewrite: bool,
    /// The chunks were left in the store.
    pub is_deferred: bool,
    /// There is no manifest.
    pub lacks_manifest: bool,
    /// An object that the manifest refers to, but that an eventually consistent store did not return.
    pub unread: Option<String>,
    /// Effects since the snapshot.
    pub changes: u64,
}

impl Recovery {
    /// Ends the recovery, and attaches the store to `persistence`.
    pub fn finish(mut self, persistence: &mut Persistence, space: &mut Keyspace) -> Report {
        (self.report.cut, self.report.keys) = (self.torn.take(), self.keys.count);
        if self.is_deferred {
            self.report.keys = self.manifest.chunks.iter().filter_map(|chunk| chunk.summary).map(|one| one.keys).sum();
        }
        self.report.keys += u64::from(space.stored.paged().keys);
        let has_staged = space.end_staging();
        if has_staged {
            // Keys of the snapshot may be paged by now.
            self.report.keys = space.key_count() as u64;
        }
        let needs_rewrite = has_staged || !self.report.lost.is_empty();
        let mut manifest = self.manifest;
        // Numbers are never reused, so an old object that a listing still shows cannot be mistaken for a new one.
        let mut number = manifest.snapshot;
        let mut segment = manifest.log_from;
        let (mut leftover, mut segments) = (Vec::new(), Vec::<(u64, u32)>::new());
        let named = |id: (u64, u32)| {
            let has = |chunks: &[Chunk]| chunks.iter().any(|chunk| chunk.id == id);
            has(&manifest.chunks) || has(&manifest.leaving)
        };
        for name in self.listed {
            if let Some((log, _)) = log_number(&name) {
                segment = segment.max(log);
                match segments.last_mut() {
                    Some(last) if last.0 == log => last.1 += 1,
                    _ if manifest.log && log >= manifest.log_from && !needs_rewrite => segments.push((log, 1)),
                    _ => leftover.push(name),
                }
            } else if let Some(number) = name.strip_prefix(RESERVE) {
                persistence.quota.found_reserve(number);
            } else if let Some(rest) = name.strip_prefix(CHUNKS) {
                let mut words = rest.split('.');
                let of = words.next().and_then(|text| text.parse().ok()).unwrap_or(0);
                number = number.max(of);
                // A manifest's own parts have a word where chunks have a number.
                let stays = match words.next().and_then(|text| text.parse().ok()) {
                    Some(own) => named((of, own)),
                    None => of == manifest.snapshot,
                };
                if !stays || needs_rewrite {
                    leftover.push(name);
                }
            }
        }
        if needs_rewrite {
            if space.stored.ledger().is_some() {
                space.stored.request_sweep();
            }
            // No old chunk may be reused. They are deleted once the new manifest is stored.
            manifest.chunks.clear();
            let tracker = &mut space.tracker;
            tracker.set_written(tracker.all(), true);
        }
        let recovered = Recovered {
            manifest,
            number,
            segment: segment + 1,
            segments,
            log_bytes: self.log_bytes,
            sequence: self.sequence,
            leftover,
            needs_rewrite,
            is_deferred: self.is_deferred,
            lacks_manifest: self.lacks_manifest,
            unread: self.unread,
            changes: self.report.effects,
        };
        persistence.history.loaded_keys = self.report.keys;
        persistence.attach(space, self.store, recovered);
        self.report
    }
}
