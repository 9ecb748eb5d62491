//! Replays the effects in a log frame, one at a time as they arrive. `log.rs` writes them.

use super::evict::Evictor;
use super::frames::Body;
use super::{Failure, Target};
use crate::memory::push_sparing;
use crate::persist::frame::{self, Kind};
use crate::persist::Note;
use crate::rdb::Input;
use crate::resp::{Args, Span};

/// The list of arguments has room for this many. A longer one is freed after its effect.
const USUAL_ARGUMENTS: usize = 2048;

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
    /// If the input ends inside an argument: the offset of its length, and the offset of its end.
    incomplete: Option<(usize, usize)>,
    /// An argument of the current effect did not fit in memory, and this many of its bytes have yet to be skipped.
    skipped: Option<usize>,
}

/// An item of a frame's body.
enum Item {
    /// A unit starts, this many milliseconds after the previous one.
    Unit(i64),
    /// An effect in this database. Its arguments are in `Replayer::spans`, or in `Replayer::long_spans`.
    Effect(usize),
    UnitEnd,
}

impl Replayer {
    /// Allocates its buffers now, for pieces of up to `piece` bytes.
    pub(super) fn preallocate(&mut self, piece: usize) {
        self.input.preallocate(piece);
        self.spans.reserve_exact(USUAL_ARGUMENTS);
    }

    pub(super) fn begin_frame(&mut self, kind: Kind) {
        self.is_patch = kind == Kind::Patch;
        (self.count, self.time, self.is_inside_unit, self.skipped) = (0, 0, false, None);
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
        mut bytes: &[u8],
        is_last: bool,
        target: &mut dyn Target,
        evictor: &mut Evictor,
    ) -> Result<(), Failure> {
        loop {
            if let Some(left) = &mut self.skipped {
                let skipped = bytes.len().min(*left);
                (bytes, *left) = (&bytes[skipped..], *left - skipped);
                if *left > 0 {
                    return if is_last { Err(invalid()) } else { Ok(()) };
                }
            }
            let Err(needed) = self.input.push(bytes) else { break };
            if !evictor.make_room(target, needed, 0)? {
                self.skip_argument().ok_or(Failure::NoMemory(needed))?;
            }
        }
        if self.input.is_ready() || is_last {
            let mut input = std::mem::take(&mut self.input);
            let used = self.replay_complete(input.bytes(), target, evictor)?;
            self.incomplete = self.incomplete.map(|(start, end)| (start - used, end - used));
            // An effect is parsed from its start each time, so the waits must grow for one with many arguments.
            let left = input.bytes().len() - used;
            input.consume(used, self.incomplete.map_or(0, |(_, end)| end).max(left + left / 8));
            self.input = input;
        }
        if is_last && (self.is_inside_unit || !self.input.bytes().is_empty()) {
            return Err(invalid());
        }
        Ok(())
    }

    /// Replaces an incomplete argument with an empty one. The effect will be discarded, but its keys must be known.
    fn skip_argument(&mut self) -> Option<()> {
        let held = self.input.bytes().len();
        let (start, end) = self.incomplete.take().filter(|&(_, end)| end > held)?;
        self.input.truncate(start);
        self.skipped = Some(end - held);
        self.input.push(&[0]).ok()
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
            self.incomplete = None;
            let item = match self.parse(bytes.len(), &mut rest) {
                Ok(item) => item,
                Err(None) => return Ok(used),
                Err(Some(needed)) if evictor.make_room(target, needed, 0)? => continue,
                Err(Some(needed)) => return Err(Failure::NoMemory(needed)),
            };
            match item {
                Item::Unit(since) => {
                    self.time = if self.is_patch { since } else { self.time.checked_add(since).ok_or_else(invalid)? };
                    self.is_inside_unit = true;
                }
                Item::UnitEnd => self.is_inside_unit = false,
                Item::Effect(db) => {
                    let long_spans = std::mem::take(&mut self.long_spans);
                    let spans = if long_spans.is_empty() { &self.spans } else { &long_spans };
                    let (args, is_incomplete) = (Args::new(bytes, spans), self.skipped.take().is_some());
                    evictor.replay(target, (self.time, db, args), is_incomplete)?;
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
        self.long_spans.clear();
        let spans = if count as usize > USUAL_ARGUMENTS { &mut self.long_spans } else { &mut self.spans };
        spans.clear();
        for _ in 0..count {
            let prefix = total - rest.len();
            let len: u32 = frame::take(rest).ok_or(None)?;
            let start = total - rest.len();
            let Some(after) = rest.get(len as usize..) else {
                self.incomplete = Some((prefix, start.saturating_add(len as usize)));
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
