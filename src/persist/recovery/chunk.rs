//! Loads one chunk (a stored range of the keyspace) into a database that loads on demand and is already serving
//! commands.
//!
//! It reads the chunk's keys, and then replays the later writes to them: first those up to the last snapshot (the
//! chunk's patch), then those since (its records in the journal). After any failure the chunk is unloaded again, so
//! commands never see part of it and the load can be retried.

use super::evict::Evictor;
use super::frames::{Body, Event, Frames};
use super::keys::KeyLoader;
use super::replay::Replayer;
use super::{Failure, Target, WINDOW};
use crate::memory::room_for;
use crate::persist::OnDemand;
use crate::persist::frame::Kind;

/// Why a chunk was not loaded. It stays unloaded, and loading it can be tried again.
pub enum LoadError {
    /// The store reported an error.
    Store(String),
    /// The object with this name cannot be used.
    Object(String, Failure),
}

/// Reads bytes of an object's part. See [`crate::persist::Reader::read`].
type Read<'a> = &'a dyn Fn(&str, u64, &mut [u8]) -> Result<Option<usize>, String>;

/// Passes the frames of an object with these parts to `take`, and checks its length.
fn read_object(
    names: Vec<String>,
    (kind, expected): (Kind, u64),
    read: Read,
    take: &mut dyn FnMut(&Body) -> Result<(), Failure>,
) -> Result<(), LoadError> {
    let name = names.first().cloned().unwrap_or_default();
    let fail = |failure| LoadError::Object(name.clone(), failure);
    let corrupt = |what: &str| fail(Failure::Corrupt(what.into()));
    let size = WINDOW.min(expected as usize + 1);
    let mut window = room_for(size).ok_or_else(|| fail(Failure::NoMemory(3 * WINDOW)))?;
    crate::bytes::append_zeros(&mut window, size);
    let mut frames = Frames::default();
    frames.open(names);
    loop {
        match frames.next(kind) {
            Event::NeedsInput => {
                let (names, offset) = frames.source.wanted();
                let length = names.first().map_or(Ok(None), |name| read(name, offset, &mut window));
                let length = length.map_err(LoadError::Store)?.ok_or_else(|| corrupt("it is missing or incomplete"))?;
                if !frames.source.push(Some(length), length < size, &mut |to| to.copy_from_slice(&window[..length])) {
                    return Err(fail(Failure::NoMemory(3 * WINDOW)));
                }
            }
            Event::Body(body) => take(&body).map_err(fail)?,
            Event::End => break,
            Event::Corrupt { .. } | Event::Newer(_) => return Err(corrupt("checksum mismatch")),
        }
    }
    (frames.source.position() == expected).then_some(()).ok_or_else(|| corrupt("its length differs from the manifest"))
}

impl OnDemand {
    /// Loads an unloaded chunk into `target`, which runs its effects.
    pub fn load(&self, index: usize, target: &mut dyn Target) -> Result<(), LoadError> {
        let positions = self.chunks[index].from as usize..self.chunks[index].to as usize;
        target.space().tracker.set_unloaded(positions.clone(), false);
        // The chunk's own share of the reserved memory is needed now.
        self.reader.reserve(0);
        self.read_chunk(index, target).inspect_err(|_| target.space().unload(positions))
    }

    fn read_chunk(&self, index: usize, target: &mut dyn Target) -> Result<(), LoadError> {
        let (chunk, mut names) = (&self.chunks[index], Vec::new());
        let (mut keys, mut replayer, mut evictor) = (KeyLoader::default(), Replayer::default(), Evictor::new(false));
        chunk.names(&mut names);
        let read = |name: &str, offset, buffer: &mut [u8]| self.reader.read(name, offset, buffer);
        read_object(names, (Kind::Segment, chunk.bytes), &read, &mut |body| keys.load(body, target, &mut evictor))?;
        if !keys.reset() {
            return Err(LoadError::Object(chunk.name(), Failure::Corrupt("its last value is incomplete".into())));
        }
        drop(keys);
        let range = self.patch_range(index);
        if !range.is_empty() {
            let read = |_: &str, offset, buffer: &mut [u8]| {
                let length = chunk.patch.saturating_sub(offset).min(buffer.len() as u64) as usize;
                self.patches.read(&*self.reader, range.start + offset, &mut buffer[..length]).map(|()| Some(length))
            };
            let mut replay = |body: &Body| replayer.replay_patch(body, target, &mut evictor);
            read_object(vec![self.patches.name.clone()], (Kind::Patch, chunk.patch), &read, &mut replay)?;
        }
        for record in self.journal.select(usize::MAX, chunk.from..chunk.to) {
            replayer.begin_frame(Kind::Patch);
            let result = replayer.replay(record, true, target, &mut evictor);
            result.map_err(|failure| LoadError::Object("the log".into(), failure))?;
        }
        Ok(())
    }
}
