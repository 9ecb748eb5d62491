//! Decodes the keys of a snapshot's chunks and inserts them into the keyspace. `snapshot/chunk.rs` writes them.
//!
//! The input arrives in small pieces, and a value may span several frames (checksummed records). Decoding resumes where
//! it stopped, so a large value is never buffered whole. If memory runs out, the [`Evictor`] frees some and the step is
//! repeated. If that fails and eviction is allowed, the key is dropped instead.
//!
//! Once the recovery stages data, a large list, stream or sorted set moves to the store as it arrives: see `rdb::fold`.

use super::evict::Evictor;
use super::frames::Body;
use super::{Failure, Target};
use crate::keyspace::{Keyspace, REFERENCE_BYTES, Reference, SEGMENTS, STORES_VALUES, Value};
use crate::memory::CompactableHeap;
use crate::persist::{VERSION, frame};
use crate::rdb::{Damage, Decoder, Input, Kind, Name, Reader, StoredError, fold, types};
use crate::structures::parts::Root;

/// The result of the last attempt to fold a value. The value may fit in memory as it is, so no failure ends the recovery.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Folding {
    Working,
    /// It is repeated once there is more memory.
    LacksMemory,
    /// No more memory could be found for it.
    Abandoned,
    /// The store has reported an error.
    Refused,
}

/// A key whose value has not been read completely.
struct PartialKey {
    expire_at: Option<i64>,
    access: u32,
    decoder: Decoder,
    /// A reference follows instead of a value.
    is_stored: bool,
    /// An estimate of the memory that the value has taken so far.
    cost: usize,
    folding: Folding,
}

impl PartialKey {
    /// Reads the rest of the value.
    fn resume(&mut self, reader: &mut Reader, space: &mut Keyspace) -> Result<Value, Damage> {
        if self.is_stored {
            return read_reference(reader);
        }
        if !space.stored.is_staging_recovery() {
            return self.decoder.resume(reader, &space.limits);
        }
        let sizes = space.stored.part_sizes();
        let try_fold = &mut |root: &mut dyn Root, sizes| {
            if matches!(self.folding, Folding::Abandoned | Folding::Refused) {
                return Ok(());
            }
            let result = fold(root, sizes, &mut space.stored, false);
            self.folding = match result {
                Ok(()) => Folding::Working,
                Err(StoredError::NoMemory(_)) => Folding::LacksMemory,
                Err(_) => Folding::Refused,
            };
            if self.folding == Folding::LacksMemory { result } else { Ok(()) }
        };
        self.decoder.resume_folding(reader, &space.limits, Some((sizes, try_fold)))
    }
}

#[derive(Default)]
pub(super) struct KeyLoader {
    /// The number of keys loaded, and of bytes read.
    pub count: u64,
    pub bytes: u64,
    /// The heap, if the loader may use its emergency reserve as a last resort.
    pub reserve: Option<&'static dyn CompactableHeap>,
    input: Input,
    db: usize,
    segment: usize,
    /// Before format 4, the number of keys left in the frame.
    left: Option<u32>,
    key: Name,
    partial: Option<PartialKey>,
    /// Everything is ignored until a frame starts with a new key.
    skips: bool,
}

fn invalid() -> Failure {
    Failure::Corrupt("invalid entry".into())
}

impl KeyLoader {
    /// Frees its buffers, between two chunks.
    pub(super) fn free_buffers(&mut self) {
        (self.input, self.key) = Default::default();
    }

    /// The key that is being read and the memory of its value so far, unless that is a collection that can have parts.
    pub(super) fn undivided_key(&mut self) -> Option<(usize, &[u8])> {
        let partial = self.partial.as_mut()?;
        partial.decoder.root().is_none().then(|| (partial.cost, self.key.bytes()))
    }

    /// Drops the key that is being read, with the rest of its frame and the frames that continue it.
    pub(super) fn skip(&mut self) {
        self.free_buffers();
        (self.partial, self.skips) = (None, true);
    }

    /// Returns whether the last key of a chunk or frame is complete, and prepares for the next one.
    pub(super) fn reset(&mut self) -> bool {
        self.skips = false;
        self.input.truncate(0);
        self.partial.take().is_none()
    }

    pub(super) fn load(&mut self, body: &Body, target: &mut dyn Target, evictor: &mut Evictor) -> Result<(), Failure> {
        let mut bytes = body.bytes;
        self.bytes += bytes.len() as u64;
        if body.is_first {
            self.begin_frame(&mut bytes, body.frame.version, target.space())?;
        }
        let mut result = self.consume(&mut bytes, body.is_last, target, evictor);
        if let Some(ground) = self.reserve.filter(|_| matches!(result, Err(Failure::NoMemory(_)))) {
            ground.lend_reserve(&mut || result = self.consume(&mut bytes, body.is_last, target, evictor));
        }
        result?;
        let may_continue = self.left.is_none() && self.partial.is_some();
        let is_complete = self.input.bytes().is_empty() && self.partial.is_none() && self.left.unwrap_or(0) == 0;
        if body.is_last && !(self.skips || may_continue || is_complete) {
            return Err(invalid());
        }
        Ok(())
    }

    /// Moves `bytes` to the input and loads what is complete. After a lack of memory, it can be called again.
    fn consume(
        &mut self,
        bytes: &mut &[u8],
        is_last: bool,
        target: &mut dyn Target,
        evictor: &mut Evictor,
    ) -> Result<(), Failure> {
        while !self.skips && !bytes.is_empty() {
            match self.input.push(bytes) {
                Ok(()) => *bytes = &[],
                Err(needed) => self.make_room(needed, target, evictor)?,
            }
        }
        while !self.skips && (self.input.is_ready() || is_last) {
            match self.parse(target.space(), evictor) {
                Err(Failure::NoMemory(needed)) => self.make_room(needed, target, evictor)?,
                result => return result,
            }
        }
        Ok(())
    }

    fn begin_frame(&mut self, bytes: &mut &[u8], version: u8, space: &Keyspace) -> Result<(), Failure> {
        let (db, segment, number): (u32, u32, u32) = frame::take(bytes).ok_or_else(invalid)?;
        let continues = version == VERSION && number != 0;
        let is_expected = if continues { self.partial.is_some() || self.skips } else { self.reset() };
        (self.db, self.segment, self.left) = (db as usize, segment as usize, (version < VERSION).then_some(number));
        if !is_expected || self.segment >= SEGMENTS {
            Err(invalid())
        } else if self.db >= space.databases() {
            Err(Failure::Databases)
        } else {
            Ok(())
        }
    }

    /// Frees memory, or gives up the current key if eviction is allowed and that key is the problem.
    fn make_room(&mut self, needed: usize, target: &mut dyn Target, evictor: &mut Evictor) -> Result<(), Failure> {
        let cost = self.partial.as_ref().map_or(0, |partial| partial.cost);
        if STORES_VALUES && self.partial.as_ref().is_some_and(|partial| partial.folding == Folding::Refused) {
            target.note_store_failure();
        }
        self.partial.iter_mut().for_each(|partial| target.swap_decoder(&mut partial.decoder));
        let has_room = evictor.make_room(target, needed, cost);
        self.partial.iter_mut().for_each(|partial| target.swap_decoder(&mut partial.decoder));
        let stuck = self.partial.as_mut().filter(|partial| STORES_VALUES && partial.folding == Folding::LacksMemory);
        if let Some(partial) = stuck.filter(|_| !matches!(has_room, Ok(true))) {
            partial.folding = Folding::Abandoned;
            return Ok(());
        }
        if has_room? {
            return Ok(());
        }
        // Older formats do not mark where the next key starts, so the rest of the segment is lost too.
        match self.left.is_none() && self.partial.is_some() {
            true => evictor.lose_key(self.key.bytes()),
            false => evictor.lose_segment(self.segment, self.left.unwrap_or(1), target.space()),
        }
        self.skip();
        Ok(())
    }

    /// Loads all complete elements of the input.
    fn parse(&mut self, space: &mut Keyspace, evictor: &mut Evictor) -> Result<(), Failure> {
        let mut input = std::mem::take(&mut self.input);
        let mut reader = Reader::within(input.bytes(), 0);
        let damage = loop {
            let start = reader.position();
            match self.step(&mut reader, space, evictor) {
                Ok(()) => {}
                Err(damage) if self.partial.is_some() => break damage,
                Err(damage) => {
                    reader.rewind(start);
                    break damage;
                }
            }
        };
        let (used, wanted, needed) = (reader.position(), reader.wanted(), reader.needed());
        let wanted = if damage.kind == Kind::Truncated { wanted.saturating_sub(used as u64) } else { 0 };
        input.consume(used, usize::try_from(wanted).unwrap_or(usize::MAX));
        self.input = input;
        match &damage.kind {
            Kind::Truncated => Ok(()),
            Kind::NoMemory => Err(Failure::NoMemory(needed)),
            Kind::Lacks(family) => Err(Failure::Lacks(family)),
            kind @ Kind::Store(_) if STORES_VALUES => Err(Failure::Store(kind.to_string())),
            kind => Err(Failure::Corrupt(kind.to_string())),
        }
    }

    /// Reads a key's header, or the rest of its value.
    fn step(&mut self, reader: &mut Reader, space: &mut Keyspace, evictor: &mut Evictor) -> Result<(), Damage> {
        let Some(partial) = &mut self.partial else {
            let length: u32 = read(reader)?;
            let key = reader.raw(length.into())?;
            let (expire_at, access) = read(reader)?;
            let kind = reader.byte()?;
            self.key.set(key, reader)?;
            self.key.hold_place(1, space.database(self.db).unallocated_bytes(), reader)?;
            let (decoder, is_stored) = (
                Decoder::new(kind, reader).with_parts(space.stored.part_store()),
                kind == types::STORED && space.stored.disk().is_some(),
            );
            self.partial =
                Some(PartialKey { expire_at, access, decoder, is_stored, cost: 0, folding: Folding::Working });
            return Ok(());
        };
        let cost = reader.cost();
        let value = partial.resume(reader, space);
        partial.cost = partial.cost.saturating_add(reader.cost() - cost);
        let (value, expire_at, access) = (value?, partial.expire_at, partial.access);
        self.partial = None;
        self.left = self.left.map(|left| left.wrapping_sub(1));
        self.key.free_place();
        if evictor.is_lost(self.key.bytes()) {
            evictor.lose_key(self.key.bytes());
        } else if space.keys(self.db).load(self.key.bytes(), value, expire_at, access) {
            self.count += 1;
        } else {
            return reader.damage(Kind::DuplicateKey);
        }
        self.key.clear();
        Ok(())
    }
}

fn read_reference(reader: &mut Reader) -> Result<Value, Damage> {
    let reference = Reference::decode(reader.raw(REFERENCE_BYTES as u64)?);
    reference.map_or_else(|| reader.damage(Kind::Type(types::STORED)), |reference| Ok(Value::Stored(reference)))
}

/// Reads a short postcard value. Invalid bytes count as incomplete, and are detected at the end of the frame.
fn read<T: for<'de> serde::Deserialize<'de>>(reader: &mut Reader) -> Result<T, Damage> {
    let all = reader.peek(usize::MAX);
    let mut rest = all;
    let value = frame::take(&mut rest);
    reader.raw(if value.is_some() { all.len() - rest.len() } else { all.len() + 1 } as u64)?;
    value.map_or_else(|| reader.damage(Kind::Truncated), Ok)
}
