//! Splits a stored object into frames (checksummed records), reading it through a small buffer so that it need not fit
//! in memory. After corrupt bytes it searches for the next intact frame, which lets the caller tell corruption from a
//! log that a crash has cut short.
//!
//! No byte of a frame is passed on before its checksum is verified. A frame that is too long to buffer is therefore
//! read twice: once for the checksum, and once for its contents.

use crate::memory::sparing;
use crate::persist::frame::{self, HEAD, Kind};
use crate::rdb::crc64;

/// Frames up to this size are buffered, and read only once.
pub(super) const BUFFERED: u64 = 128 << 10;

/// The frame's length and checksum, followed by its kind and version.
const PREFIX: usize = HEAD + 2;

/// The first piece of a body has at least this many bytes, so it includes the body's header.
const FIRST_PIECE: u64 = 64;

/// A window onto an object, which may be stored in several parts.
#[derive(Default)]
pub(super) struct Source {
    names: Vec<String>,
    /// How many objects were started.
    opened: usize,
    /// The offset at which each part ends, for the parts that have been read.
    ends: Vec<u64>,
    buffer: Vec<u8>,
    /// The offset of the buffer in the object, and the read position in the buffer.
    base: u64,
    at: usize,
    /// The object's length, once its end or a missing part has been reached.
    pub length: Option<u64>,
    pub is_missing: bool,
    /// Replaces [`BUFFERED`] once the buffer has been allocated.
    buffered: Option<u64>,
}

impl Source {
    /// Starts an object with these parts.
    pub(super) fn open(&mut self, names: Vec<String>) {
        self.buffer.clear();
        self.ends.clear();
        let (buffer, ends) = (std::mem::take(&mut self.buffer), std::mem::take(&mut self.ends));
        *self = Source { names, buffer, ends, opened: self.opened + 1, buffered: self.buffered, ..Source::default() };
    }

    /// Allocates its buffers now, for windows of up to `window` bytes and objects in up to `parts` parts. Frames of up to
    /// `buffered` bytes are read only once.
    pub(super) fn preallocate(&mut self, window: usize, buffered: usize, parts: usize) {
        self.buffered = Some(buffered as u64);
        let capacity = buffered + window + PREFIX;
        let more = capacity.saturating_sub(self.buffer.len());
        // The current object counts too.
        let parts = parts.max(self.names.len());
        self.buffer.shrink_to(capacity);
        _ = sparing(|| self.buffer.try_reserve_exact(more).and(self.ends.try_reserve_exact(parts)));
    }

    /// Identifies the part that is wanted.
    pub(super) fn part_id(&self) -> (usize, usize) {
        (self.opened, self.part())
    }

    fn buffered_end(&self) -> u64 {
        self.base + self.buffer.len() as u64
    }

    fn part(&self) -> usize {
        self.ends.partition_point(|&end| end <= self.buffered_end())
    }

    /// The parts that remain, and the offset in the first of them to read from.
    pub(super) fn wanted(&self) -> (&[String], u64) {
        let part = self.part();
        (&self.names[part..], self.buffered_end() - part.checked_sub(1).map_or(0, |before| self.ends[before]))
    }

    /// Has `copy` fill in `length` of the wanted bytes. The length is `None` if the part does not exist. Returns false
    /// if there is no memory.
    pub(super) fn push(&mut self, length: Option<usize>, ends_part: bool, copy: &mut dyn FnMut(&mut [u8])) -> bool {
        let part = self.part();
        self.buffer.drain(..self.at);
        (self.base, self.at) = (self.base + self.at as u64, 0);
        let Some(length) = length else {
            (self.is_missing, self.length) = (true, Some(self.buffered_end()));
            return true;
        };
        if sparing(|| self.buffer.try_reserve_exact(length)).is_err() {
            return false;
        }
        let held = self.buffer.len();
        crate::bytes::append_zeros(&mut self.buffer, length);
        copy(&mut self.buffer[held..]);
        let end = self.buffered_end();
        if !ends_part && length > 0 {
            return true;
        }
        if part == self.ends.len() {
            self.ends.push(end);
        }
        // A part that became shorter since the first pass also ends the object.
        if part + 1 == self.names.len() || end < self.ends[part] {
            self.length = Some(end);
        }
        true
    }

    /// Whether no part of the object has been pushed yet.
    pub(super) fn is_unread(&self) -> bool {
        self.buffered_end() == 0 && self.ends.is_empty()
    }

    /// Whether the buffer reaches the end of the object.
    pub(super) fn is_complete(&self) -> bool {
        self.length.is_some_and(|length| self.buffered_end() >= length)
    }

    /// The buffered bytes from the read position on.
    pub(super) fn bytes(&self) -> &[u8] {
        &self.buffer[self.at..]
    }

    pub(super) fn position(&self) -> u64 {
        self.base + self.at as u64
    }

    fn seek(&mut self, position: u64) {
        if !(self.base..=self.buffered_end()).contains(&position) {
            self.buffer.clear();
            self.base = position;
        }
        self.at = (position - self.base) as usize;
    }

    /// Consumes the buffered bytes up to an offset.
    fn take_until(&mut self, end: u64) -> &[u8] {
        let from = self.at;
        self.seek(end.min(self.buffered_end()));
        &self.buffer[from..self.at]
    }
}

/// A frame's place in its object.
#[derive(Clone, Copy, Default)]
pub(super) struct Frame {
    pub start: u64,
    pub end: u64,
    pub version: u8,
}

/// A piece of a verified frame's body.
pub(super) struct Body<'b> {
    pub frame: Frame,
    pub bytes: &'b [u8],
    pub is_first: bool,
    pub is_last: bool,
}

pub(super) enum Event<'b> {
    /// The source needs more bytes.
    NeedsInput,
    Body(Body<'b>),
    /// An intact frame in a later format.
    Newer(Frame),
    /// The bytes at `offset` are not a frame. Reading continues at the next intact frame, if `has_more`.
    Corrupt {
        offset: u64,
        has_more: bool,
    },
    End,
}

#[derive(Clone, Copy, Default)]
enum State {
    #[default]
    Between,
    Verifying {
        expected: u64,
        sum: u64,
    },
    Reading,
}

/// Splits an object into frames.
#[derive(Default)]
pub(super) struct Frames {
    pub source: Source,
    state: State,
    frame: Frame,
    /// The start of the corrupt bytes, during the search for the next intact frame.
    corrupt: Option<u64>,
}

impl Frames {
    /// Starts an object with these parts.
    pub(super) fn open(&mut self, names: Vec<String>) {
        self.source.open(names);
        (self.state, self.corrupt) = (State::Between, None);
    }

    pub(super) fn next(&mut self, kind: Kind) -> Event<'_> {
        loop {
            let event = match self.state {
                State::Between => self.begin_frame(kind),
                State::Verifying { expected, sum } => self.verify(kind, expected, sum),
                State::Reading => return self.read(),
            };
            if let Some(event) = event {
                return event;
            }
        }
    }

    fn begin_frame(&mut self, kind: Kind) -> Option<Event<'static>> {
        let source = &mut self.source;
        if self.corrupt.is_some() {
            let is_candidate = |prefix: &[u8]| prefix[HEAD] == kind as u8 && frame::is_known(kind, prefix[HEAD + 1]);
            let found = source.bytes().windows(PREFIX).position(is_candidate);
            source.at += found.unwrap_or(source.bytes().len().saturating_sub(PREFIX - 1));
        }
        let (bytes, start) = (source.bytes(), source.position());
        if bytes.len() < PREFIX {
            if !source.is_complete() {
                return Some(Event::NeedsInput);
            }
            let corrupt = self.corrupt.take().or((!bytes.is_empty()).then_some(start));
            source.take_until(u64::MAX);
            return Some(corrupt.map_or(Event::End, |offset| Event::Corrupt { offset, has_more: false }));
        }
        let (length, expected) = frame::head(bytes);
        self.frame = Frame { start, end: start + HEAD as u64 + length, version: bytes[HEAD + 1] };
        if length < 2 || bytes[HEAD] != kind as u8 || source.length.is_some_and(|all| self.frame.end > all) {
            return self.reject();
        }
        if length <= source.buffered.unwrap_or(BUFFERED) && source.buffered_end() < self.frame.end {
            return Some(Event::NeedsInput);
        }
        source.at += HEAD;
        self.state = State::Verifying { expected, sum: 0 };
        None
    }

    fn verify(&mut self, kind: Kind, expected: u64, sum: u64) -> Option<Event<'static>> {
        let (source, frame) = (&mut self.source, self.frame);
        let sum = crc64(sum, source.take_until(frame.end));
        if source.position() < frame.end && !source.is_complete() {
            self.state = State::Verifying { expected, sum };
            return Some(Event::NeedsInput);
        }
        if source.position() < frame.end || sum != expected {
            return self.reject();
        }
        self.state = State::Between;
        if let Some(offset) = self.corrupt.take() {
            source.seek(frame.start);
            return Some(Event::Corrupt { offset, has_more: true });
        }
        if !frame::is_known(kind, frame.version) {
            return Some(Event::Newer(frame));
        }
        source.seek(frame.start + PREFIX as u64);
        self.state = State::Reading;
        None
    }

    /// Searches for an intact frame, starting one byte into the current one.
    fn reject(&mut self) -> Option<Event<'static>> {
        self.corrupt.get_or_insert(self.frame.start);
        self.source.seek(self.frame.start + 1);
        self.state = State::Between;
        None
    }

    fn read(&mut self) -> Event<'_> {
        let (source, frame) = (&mut self.source, self.frame);
        let is_first = source.position() == frame.start + PREFIX as u64;
        if source.buffered_end() < frame.end.min(source.position() + if is_first { FIRST_PIECE } else { 1 }) {
            if !source.is_complete() {
                return Event::NeedsInput;
            }
            // The object changed after it was verified. This must not pass for a write that a crash cut short.
            source.take_until(u64::MAX);
            self.state = State::Between;
            return Event::Corrupt { offset: frame.start, has_more: true };
        }
        let is_last = source.buffered_end() >= frame.end;
        if is_last {
            self.state = State::Between;
        }
        Event::Body(Body { frame, bytes: source.take_until(frame.end), is_first, is_last })
    }
}
