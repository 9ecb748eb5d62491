//! Plans and encodes one snapshot. It is stored as chunks: objects that each hold about [`Plan::target`] bytes of
//! adjacent segments, the hash tables that the keyspace is divided into. A chunk of the previous snapshot is reused if
//! none of its segments has changed.
//!
//! A snapshot shows a single moment, although it is encoded in short slices between commands. A key that is modified
//! before its turn is copied first (see [`crate::keyspace::Cut`]).

mod chunk;

pub(crate) use chunk::measure_snapshot;

use super::manifest::{Chunk, Manifest};
use super::on_demand::{Fate, PatchWriter, Patches};
use crate::keyspace::{Cut, Keyspace, SEGMENTS};
use crate::rdb::Piece;
use chunk::ChunkWriter;

/// An object's name and contents.
pub(super) type Object = (String, Vec<u8>);

/// How a snapshot is laid out.
pub(super) struct Layout<'a> {
    /// About how many bytes a chunk has.
    pub target: usize,
    /// The most bytes of an object. Longer chunks are stored in parts.
    pub part: usize,
    /// The number of the first chunk.
    pub first: u32,
    /// The positions of segments to write before all others.
    pub urgent: &'a [usize],
    /// In a database that loads on demand: what becomes of each chunk of the last manifest.
    pub fates: Option<&'a [Fate]>,
}

/// How far a slice of a snapshot got.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Slice {
    /// More remains.
    Partial,
    /// Memory is short. The snapshot can continue once the finished objects have been stored and freed.
    Stalled,
    /// Memory ran out, and the snapshot cannot continue.
    Failed,
    Last,
}

/// The encoding state of a snapshot in progress.
pub(super) struct Plan {
    /// The next manifest, with the chunks that are reused or finished so far.
    pub manifest: Manifest,
    /// The encoded object that commits the snapshot, once all chunks are encoded.
    pub root: Vec<u8>,
    /// Chunks of the last manifest that this one replaces.
    pub replaced: Vec<Chunk>,
    /// Ranges of positions to be written, the next one last.
    ranges: Vec<(usize, usize)>,
    /// How many of the next ranges are urgent.
    urgent: usize,
    /// Where the current chunk begins, and the segment that is being written.
    from: usize,
    at: usize,
    chunk: ChunkWriter,
    /// The number of the first attempt, if this snapshot was restarted.
    pub origin: u64,
    /// When it began, and the number of changes that it saves.
    pub begun_us: i64,
    pub changes: u64,
    /// The size of the log that it replaces.
    pub log_bytes: u64,
    /// About how many bytes a chunk has.
    target: usize,
    /// The bytes that were copied on write.
    pub copied: usize,
    /// Writes the patches of the chunks that stay, before any chunk is encoded.
    pub patches: Option<PatchWriter>,
    /// Even a chunk without keys ends with its database.
    splits_databases: bool,
}

impl Plan {
    /// The memory of the encoded data that waits to be written: a chunk, a patch and the parts of the manifest.
    pub(super) fn buffer_bytes(&self) -> usize {
        let patch = self.patches.as_ref().map_or(0, PatchWriter::buffer_bytes);
        let page_tables = self.manifest.page_tables.as_ref().map_or(0, Vec::capacity);
        self.chunk.buffer_bytes() + patch + page_tables + self.manifest.policy.capacity() + self.root.capacity()
    }

    /// The segment that is being written.
    pub(super) fn position(&self) -> usize {
        self.at
    }

    /// Frees the encoded data of a snapshot that will not continue.
    pub(super) fn discard_buffers(&mut self) {
        self.patches = None;
        self.manifest.page_tables = None;
        self.chunk.discard_buffers();
    }

    /// Chooses the segments to write, and starts copy-on-write for them.
    pub(super) fn new(space: &mut Keyspace, last: &Manifest, next: Manifest, layout: Layout) -> Self {
        let target = layout.target;
        let tracker = &mut space.tracker;
        let all = tracker.len();
        let mut ranges: Vec<(usize, usize)> = Vec::new();
        let (mut kept, mut replaced) = (Vec::new(), Vec::new());
        let mut add = |from: usize, to: usize| match ranges.last_mut() {
            Some(range) if range.1 == from => range.1 = to,
            _ => ranges.push((from, to)),
        };
        // A small chunk is merged with a neighbour that is rewritten. Otherwise the number of chunks could only grow.
        let written = |(index, chunk): (usize, &Chunk)| match layout.fates {
            Some(fates) => fates[index] == Fate::Rewritten,
            None if chunk.summary.is_none() || chunk.patch > 0 => true,
            None => (chunk.from as usize..chunk.to as usize).any(|at| at >= all || tracker.is_written(at)),
        };
        let is_written: Vec<bool> = last.chunks.iter().enumerate().map(written).collect();
        for (at, chunk) in last.chunks.iter().enumerate() {
            let beside = (at > 0 && is_written[at - 1]) || is_written.get(at + 1) == Some(&true);
            let is_loaded = layout.fates.is_none_or(|fates| fates[at] != Fate::Unloaded);
            if is_written[at] || (beside && is_loaded && chunk.bytes < target as u64 / 4) {
                add(chunk.from as usize, (chunk.to as usize).min(all));
                replaced.push(chunk.clone());
            } else {
                kept.push(chunk.clone());
            }
        }
        let end = last.chunks.last().map_or(0, |chunk| chunk.to as usize);
        if end < all {
            add(end, all);
        }
        space.begin_cut(Cut::SNAPSHOT, &ranges);
        ranges.iter().for_each(|&(from, to)| space.tracker.set_written(from..to, false));
        ranges.reverse();
        let mut urgent = 0;
        for &position in layout.urgent {
            let Some(index) = ranges.iter().position(|&(from, to)| (from..to).contains(&position)) else { continue };
            let (from, to) = ranges[index];
            ranges[index] = (position + 1, to);
            ranges.insert(index + 1, (from, position));
            ranges.push((position, position + 1));
            urgent += 1;
        }
        let from = ranges.last().map_or(0, |range| range.0);
        Plan {
            origin: next.snapshot,
            root: Vec::new(),
            chunk: ChunkWriter::new((next.snapshot, layout.first), layout.part),
            manifest: Manifest { chunks: kept, ..next },
            replaced,
            ranges,
            urgent,
            from,
            at: from,
            begun_us: space.now_us(),
            changes: 0,
            log_bytes: 0,
            target,
            copied: 0,
            patches: None,
            splits_databases: layout.fates.is_some(),
        }
    }

    /// Whether urgent segments have yet to be written.
    pub(super) fn is_urgent(&self) -> bool {
        self.urgent > 0
    }

    /// The keys that are now in the segments that have yet to be written.
    pub(super) fn keys_left(&self, space: &Keyspace) -> usize {
        let Some((&(_, end), later)) = self.ranges.split_last() else { return 0 };
        let positions = (self.at..end).chain(later.iter().flat_map(|&(from, to)| from..to));
        positions.map(|position| space.database(position / SEGMENTS).segment_len(position % SEGMENTS)).sum()
    }

    /// Encodes about `budget` bytes, and adds the objects that this completes to `done`.
    pub(super) fn encode(&mut self, space: &mut Keyspace, budget: usize, done: &mut Vec<Object>) -> Slice {
        let mut taken = 0;
        while let Some(&(_, to)) = self.ranges.last() {
            while self.at < to {
                if taken >= budget {
                    return Slice::Partial;
                }
                let before = self.chunk.bytes();
                let Some(piece) = self.chunk.write_frame(space, self.at, done) else { return Slice::Failed };
                // An empty segment costs a little time, too.
                taken += (self.chunk.bytes() - before) as usize + 4;
                if piece == Piece::Last {
                    space.has_read(Cut::SNAPSHOT, self.at);
                    self.at += 1;
                    let ends_database =
                        self.at.is_multiple_of(SEGMENTS) && (self.chunk.bytes() > 0 || self.splits_databases);
                    if ends_database || self.chunk.bytes() >= self.target as u64 {
                        self.finish(done);
                    }
                }
                if piece == Piece::NoMemory || self.chunk.take_shortage() && !done.is_empty() {
                    return Slice::Stalled;
                }
            }
            self.finish(done);
            self.ranges.pop();
            self.urgent = self.urgent.saturating_sub(1);
            if let Some(&(from, _)) = self.ranges.last() {
                (self.from, self.at) = (from, from);
            }
        }
        self.copied = space.tracker.copied(Cut::SNAPSHOT);
        space.end_cut(Cut::SNAPSHOT);
        self.chunk.free_buffers();
        Slice::Last
    }

    /// Ends the current chunk.
    fn finish(&mut self, done: &mut Vec<Object>) {
        if self.at > self.from {
            let chunk = self.chunk.finish(self.from..self.at, done);
            let at = self.manifest.chunks.partition_point(|other| other.from < chunk.from);
            self.manifest.chunks.insert(at, chunk);
            self.from = self.at;
        }
    }

    /// Adds the names of all objects that this snapshot has produced.
    pub(super) fn names(&self, to: &mut Vec<String>) {
        self.own().for_each(|chunk| chunk.names(to));
        self.chunk.part_names(to);
        Patches::of(&self.manifest).names(to);
    }

    /// Stops copy-on-write, and marks the segments that this snapshot was to write as modified again.
    pub(super) fn cancel(&self, space: &mut Keyspace) {
        space.end_cut(Cut::SNAPSHOT);
        let mut again = |from: usize, to: usize| {
            space.tracker.set_written(from..to.min(space.tracker.len()), true);
        };
        self.replaced.iter().for_each(|chunk| again(chunk.from as usize, chunk.to as usize));
        self.own().for_each(|chunk| again(chunk.from as usize, chunk.to as usize));
        self.ranges.iter().for_each(|range| again(range.0, range.1));
    }

    /// The chunks that this snapshot has written, rather than reused.
    fn own(&self) -> impl Iterator<Item = &Chunk> {
        let number = self.manifest.snapshot;
        self.manifest.chunks.iter().filter(move |chunk| chunk.id.0 == number)
    }
}

impl crate::memory::Relocate for Plan {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.chunk.relocate(mover);
        self.manifest.relocate(mover);
        mover.vector(&mut self.root);
        mover.vector(&mut self.replaced);
        mover.vector(&mut self.ranges);
    }
}
