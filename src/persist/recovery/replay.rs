//! Parses the effects (deterministic commands) in the log, and runs each at its original time. `log.rs` writes them, in
//! atomic groups called units. The patches and the journal of `on_demand` use the same encoding, with absolute times.
//!
//! Each effect runs as soon as its bytes have arrived, so a long frame of the log need not fit in memory. If a single
//! effect does not fit and eviction is allowed, it is discarded, and any key that it may name is evicted.

use super::evict::{Evictor, LONG_NAME};
use super::frames::Body;
use super::{Failure, Target};
use crate::memory::push_sparing;
use crate::persist::Note;
use crate::persist::frame::{self, Kind};
use crate::rdb::{Input, UNIT};
use crate::resp::{Args, Span};

/// The capacity of the list of arguments, normally and in a small heap. A longer list is freed after its effect.
const USUAL_ARGUMENTS: usize = 2048;
const FEW_ARGUMENTS: usize = 64;

/// A bound on the bytes of an effect that changes whole databases.
const SHORT_EFFECT: usize = 256;

/// A frame is copied to the input in steps of this many bytes.
const STEP: usize = 16 << 10;

#[derive(Default)]
pub(super) struct Replayer {
    /// The number of effects read from the current frame.
    pub count: u64,
    input: Input,
    spans: Vec<Span>,
    long_spans: Vec<Span>,
    /// The time of the current unit, in milliseconds since 1970.
    time: i64,
    is_inside_unit: bool,
    /// In a patch, each unit's time is absolute.
    is_patch: bool,
    /// If the input ends inside an argument, the offset of its end. Otherwise 0.
    argument_end: usize,
    /// The next effect does not fit in memory. Its arguments are read one by one, and all count as lost keys.
    must_discard: bool,
    /// The remaining arguments of that effect, and the remaining bytes of a long one.
    discarded: u32,
    skipped: usize,
}

/// An item of a frame's body.
enum Item {
    /// A unit starts, this many milliseconds after the previous one.
    Unit(i64),
    /// An effect in this database. Its arguments are in `Replayer::spans`, or in `Replayer::long_spans`.
    Effect(usize),
    /// A part of an effect that does not fit in memory.
    Discarded,
    UnitEnd,
}

impl Replayer {
    /// Allocates its buffers now. They cannot move, so later they could divide the heap.
    pub(super) fn preallocate(&mut self, is_heap_small: bool) {
        self.input.preallocate(STEP + if is_heap_small { STEP / 4 } else { UNIT });
        self.spans.clear();
        self.spans.reserve_exact(if is_heap_small { FEW_ARGUMENTS } else { USUAL_ARGUMENTS });
    }

    pub(super) fn begin_frame(&mut self, kind: Kind) {
        self.is_patch = kind == Kind::Patch;
        (self.count, self.time, self.is_inside_unit) = (0, 0, false);
        (self.must_discard, self.discarded, self.skipped) = (false, 0, 0);
        self.input.truncate(0);
    }

    /// Takes a piece of a patch frame.
    pub(super) fn replay_patch(
        &mut self,
        body: &Body,
        target: &mut dyn Target,
        evictor: &mut Evictor,
    ) -> Result<(), Failure> {
        if body.is_first {
            self.begin_frame(Kind::Patch);
        }
        self.replay(body.bytes, body.is_last, target, evictor)
    }

    /// Takes the next piece of the frame's units.
    pub(super) fn replay(
        &mut self,
        bytes: &[u8],
        is_last: bool,
        target: &mut dyn Target,
        evictor: &mut Evictor,
    ) -> Result<(), Failure> {
        for step in bytes.chunks(STEP) {
            self.push(step, target, evictor)?;
            if self.input.is_ready() {
                self.replay_input(target, evictor)?;
            }
        }
        if is_last {
            self.replay_input(target, evictor)?;
            if self.is_inside_unit || !self.input.bytes().is_empty() {
                return Err(invalid());
            }
        }
        Ok(())
    }

    /// Appends to the input, after making room if necessary.
    fn push(&mut self, mut bytes: &[u8], target: &mut dyn Target, evictor: &mut Evictor) -> Result<(), Failure> {
        loop {
            let skipped = bytes.len().min(self.skipped);
            (bytes, self.skipped) = (&bytes[skipped..], self.skipped - skipped);
            let Err(needed) = self.input.push(bytes) else { return Ok(()) };
            let held = self.input.bytes().len();
            if !evictor.make_room(target, needed, held)? && self.replay_input(target, evictor)? == 0 {
                // The input is the beginning of one effect. A short one, such as FLUSHALL, may change keys that it does
                // not name, so it cannot be discarded.
                self.must_discard = self.discarded == 0 && self.input.bytes().len() > SHORT_EFFECT;
                if self.replay_input(target, evictor)? == 0 {
                    return Err(Failure::NoMemory(needed));
                }
            }
        }
    }

    /// Replays and drops the complete items of the input, and returns their length.
    fn replay_input(&mut self, target: &mut dyn Target, evictor: &mut Evictor) -> Result<usize, Failure> {
        let mut input = std::mem::take(&mut self.input);
        let used = self.replay_complete(input.bytes(), target, evictor)?;
        // An incomplete effect is parsed again from its start, so each attempt waits for an eighth more input.
        // Otherwise an effect with many arguments would take quadratic time.
        let left = input.bytes().len() - used;
        input.consume(used, self.argument_end.saturating_sub(used).max(left + left / 8));
        self.input = input;
        Ok(used)
    }

    /// Reads an argument of a discarded effect. Returns `None` if it needs more input.
    fn discard_argument(&mut self, rest: &mut &[u8], target: &mut dyn Target, evictor: &mut Evictor) -> Option<Item> {
        let length = frame::take::<u32>(rest)? as usize;
        evictor.lose_name(if length > LONG_NAME { None } else { Some(rest.get(..length)?) });
        self.skipped = length.saturating_sub(rest.len());
        *rest = rest.get(length..).unwrap_or_default();
        self.discarded -= 1;
        if self.discarded == 0 {
            evictor.discard_effect(target.space());
            self.count += 1;
        }
        Some(Item::Discarded)
    }

    /// Replays the complete items in `bytes`, and returns their length.
    fn replay_complete(
        &mut self,
        bytes: &[u8],
        target: &mut dyn Target,
        evictor: &mut Evictor,
    ) -> Result<usize, Failure> {
        let mut used = 0;
        loop {
            let mut rest = &bytes[used..];
            self.argument_end = 0;
            let parsed = match self.discarded {
                0 => self.parse(bytes.len(), &mut rest),
                _ => self.discard_argument(&mut rest, target, evictor).ok_or(None),
            };
            let item = match parsed {
                Ok(item) => item,
                Err(None) => return Ok(used),
                Err(Some(needed)) => {
                    self.must_discard = !evictor.make_room(target, needed, bytes.len() - used)?;
                    continue;
                }
            };
            match item {
                Item::Unit(since) => {
                    self.time = if self.is_patch { since } else { self.time.checked_add(since).ok_or_else(invalid)? };
                    self.is_inside_unit = true;
                }
                Item::Discarded => {}
                Item::UnitEnd => self.is_inside_unit = false,
                Item::Effect(db) => {
                    let long_spans = std::mem::take(&mut self.long_spans);
                    let spans = if long_spans.is_empty() { &self.spans } else { &long_spans };
                    let args = Args::new(bytes, spans);
                    evictor.replay(target, self.time, db, args)?;
                    self.count += !Note::is_note(args) as u64;
                }
            }
            used = bytes.len() - rest.len();
        }
    }

    /// Parses an item from `rest`, the end of an input of `total` bytes. The error is `None` if the item is incomplete,
    /// and otherwise the size of an allocation that failed.
    fn parse(&mut self, total: usize, rest: &mut &[u8]) -> Result<Item, Option<usize>> {
        if !self.is_inside_unit {
            return frame::take(rest).map(Item::Unit).ok_or(None);
        }
        let count: u32 = frame::take(rest).ok_or(None)?;
        if count == 0 {
            return Ok(Item::UnitEnd);
        }
        let db: u32 = frame::take(rest).ok_or(None)?;
        if std::mem::take(&mut self.must_discard) {
            (self.discarded, self.long_spans) = (count, Vec::new());
            return Ok(Item::Discarded);
        }
        self.long_spans.clear();
        let is_long = count as usize > self.spans.capacity().max(FEW_ARGUMENTS);
        let spans = if is_long { &mut self.long_spans } else { &mut self.spans };
        spans.clear();
        for _ in 0..count {
            let len: u32 = frame::take(rest).ok_or(None)?;
            let start = total - rest.len();
            let Some(after) = rest.get(len as usize..) else {
                self.argument_end = start.saturating_add(len as usize);
                return Err(None);
            };
            *rest = after;
            push_sparing(spans, Span { start: start as u32, len }).ok_or(Some(2 * size_of_val(&spans[..])))?;
        }
        Ok(Item::Effect(db as usize))
    }
}

fn invalid() -> Failure {
    Failure::Corrupt("invalid log record".into())
}
