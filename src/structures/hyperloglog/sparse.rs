//! The sparse HyperLogLog encoding: runs of registers with the same value, in one or two bytes each.
//!
//! ```text
//! 00nnnnnn            n + 1 registers, up to 64, are 0
//! 01nnnnnn nnnnnnnn   n + 1 registers, up to 16384, are 0
//! 1vvvvvnn            n + 1 registers, up to 4, are v + 1, up to 32
//! ```
//!
//! How runs are split and merged when a register changes is also part of the format: two servers that run the same
//! commands must hold the same bytes. If the last run lacks its second byte, that byte is read as 0.

use super::{Corrupted, HEADER, REGISTERS, densify, invalidate, raise as raise_dense};

/// Longest run of zeros in one byte.
const MAX_SHORT_ZERO_RUN: usize = 64;

/// Longest run of a nonzero value.
const MAX_VALUE_RUN: usize = 4;

/// Highest value of a run.
const MAX_VALUE: u8 = 32;

/// The number of runs that are checked for merging after a change, starting with the run before it.
const MERGE_WINDOW: usize = 5;

/// A run of registers with the same value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Run {
    /// Zeros, in one byte.
    Zeros(usize),
    /// Zeros, in two bytes.
    ManyZeros(usize),
    /// A value and how many registers have it.
    Value(u8, usize),
}

impl Run {
    /// Reads the run at offset `at`, which must be in bounds.
    #[inline]
    fn read(bytes: &[u8], at: usize) -> Run {
        let head = bytes[at];
        match head >> 6 {
            0 => Run::Zeros(head as usize + 1),
            1 => {
                let low = bytes.get(at + 1).copied().unwrap_or(0);
                Run::ManyZeros(((head as usize & 0x3f) << 8 | low as usize) + 1)
            }
            _ => Run::Value((head >> 2 & 0x1f) + 1, (head as usize & 3) + 1),
        }
    }

    /// How many registers it covers.
    #[inline]
    pub fn registers(self) -> usize {
        match self {
            Run::Zeros(run) | Run::ManyZeros(run) | Run::Value(_, run) => run,
        }
    }

    /// The value of its registers.
    pub fn value(self) -> u8 {
        match self {
            Run::Value(value, _) => value,
            _ => 0,
        }
    }

    /// How many bytes it takes.
    #[inline]
    fn size(self) -> usize {
        match self {
            Run::ManyZeros(_) => 2,
            _ => 1,
        }
    }
}

/// The encoded runs that replace one run.
struct Pieces {
    bytes: [u8; 5],
    len: usize,
}

impl Pieces {
    fn push(&mut self, byte: u8) {
        self.bytes[self.len] = byte;
        self.len += 1;
    }

    fn zeros(&mut self, run: usize) {
        match run {
            0 => {}
            1..=MAX_SHORT_ZERO_RUN => self.push(run as u8 - 1),
            _ => many_zeros(run).into_iter().for_each(|byte| self.push(byte)),
        }
    }

    fn value(&mut self, value: u8, run: usize) {
        if run > 0 {
            self.push(value_run(value, run));
        }
    }
}

fn many_zeros(run: usize) -> [u8; 2] {
    let [high, low] = (run as u16 - 1).to_be_bytes();
    [high | 0x40, low]
}

fn value_run(value: u8, run: usize) -> u8 {
    0x80 | (value - 1) << 2 | (run as u8 - 1)
}

/// Appends one run of up to [`REGISTERS`] zeros in two bytes.
pub(super) fn push_zeros(bytes: &mut Vec<u8>, run: usize) {
    bytes.extend_from_slice(&many_zeros(run));
}

/// The runs of a sparse value with a valid header. Their total length is not checked. O(length).
pub fn runs(bytes: &[u8]) -> impl Iterator<Item = Run> + '_ {
    let mut at = HEADER;
    std::iter::from_fn(move || {
        (at < bytes.len()).then(|| {
            let run = Run::read(bytes, at);
            at += run.size();
            run
        })
    })
}

/// Calls `visit` with the first register, length and value of every run. Fails if the runs do not add up to
/// [`REGISTERS`], and never visits a run that extends beyond that. O(length), at most O(registers).
pub(super) fn walk(bytes: &[u8], mut visit: impl FnMut(usize, usize, u8)) -> Result<(), Corrupted> {
    let mut first = 0;
    for run in runs(bytes) {
        if first + run.registers() > REGISTERS {
            return Err(Corrupted);
        }
        visit(first, run.registers(), run.value());
        first += run.registers();
    }
    if first == REGISTERS { Ok(()) } else { Err(Corrupted) }
}

/// A run before the most recent change, from which the search for a higher register can start.
#[derive(Default)]
pub(super) struct Cursor {
    /// The run's offset from the end of the header.
    at: usize,
    /// Its first register.
    first: usize,
}

/// The run that covers a register.
struct Found {
    at: usize,
    /// Its first register.
    first: usize,
    run: Run,
    /// The offset and first register of the previous run, if there is one.
    before: Option<(usize, usize)>,
}

fn find(bytes: &[u8], index: usize, cursor: &Cursor) -> Result<Found, Corrupted> {
    let (mut at, mut first) = (HEADER + cursor.at, cursor.first);
    let mut before = None;
    while at < bytes.len() {
        let run = Run::read(bytes, at);
        if index < first + run.registers() {
            // The run before the cursor is unknown, so search again from the start.
            return if before.is_none() && at > HEADER {
                find(bytes, index, &Cursor::default())
            } else {
                Ok(Found { at, first, run, before })
            };
        }
        before = Some((at, first));
        at += run.size();
        first += run.registers();
    }
    Err(Corrupted)
}

/// Raises a register of a valid sparse value. Returns false if it is already at least that high. The value becomes
/// dense if it would exceed `max_sparse_bytes` bytes or a run cannot hold `value`. A cursor can be reused only for
/// ascending indexes; a new cursor works for any index. O(length after the cursor).
pub(super) fn raise(
    bytes: &mut Vec<u8>,
    index: usize,
    value: u8,
    max_sparse_bytes: usize,
    cursor: &mut Cursor,
) -> Result<bool, Corrupted> {
    if value > MAX_VALUE {
        return promote(bytes, index, value);
    }
    let Found { at, first, run, before } = find(bytes, index, cursor)?;
    let (head, tail) = (index - first, first + run.registers() - 1 - index);
    let mut pieces = Pieces { bytes: [0; 5], len: 0 };
    match run {
        Run::Value(held, _) if held >= value => return Ok(false),
        Run::Value(held, _) => {
            pieces.value(held, head);
            pieces.value(value, 1);
            pieces.value(held, tail);
        }
        Run::Zeros(_) | Run::ManyZeros(_) => {
            pieces.zeros(head);
            pieces.value(value, 1);
            pieces.zeros(tail);
        }
    }
    let length = bytes.len() + pieces.len - run.size();
    if length > bytes.len() && length > max_sparse_bytes {
        return promote(bytes, index, value);
    }
    let end = (at + run.size()).min(bytes.len());
    bytes.splice(at..end, pieces.bytes[..pieces.len].iter().copied());
    // If the run lacked its last byte, Redis computes a length that is one byte short. Match that.
    bytes.truncate(length);
    let (start, register) = before.unwrap_or((HEADER, 0));
    join(bytes, start);
    *cursor = Cursor { at: start - HEADER, first: register };
    invalidate(bytes);
    Ok(true)
}

/// Merges adjacent runs of the same value among the next few runs from `at`.
fn join(bytes: &mut Vec<u8>, mut at: usize) {
    for _ in 0..MERGE_WINDOW {
        if at >= bytes.len() {
            return;
        }
        let run = Run::read(bytes, at);
        if let (Run::Value(value, count), Some(next)) = (run, bytes.get(at + 1))
            && next & 0x80 != 0
            && let Run::Value(other, more) = Run::read(bytes, at + 1)
            && value == other
            && count + more <= MAX_VALUE_RUN
        {
            bytes[at + 1] = value_run(value, count + more);
            bytes.remove(at);
            // The merged run may merge with the next one too.
            continue;
        }
        at += run.size();
    }
}

fn promote(bytes: &mut Vec<u8>, index: usize, value: u8) -> Result<bool, Corrupted> {
    densify(bytes)?;
    Ok(raise_dense(&mut bytes[HEADER..], index, value))
}
