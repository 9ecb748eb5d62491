//! LZF, the compression that RDB uses: runs of literals, and back-references to the previous 8 KB of output.
//!
//! ```text
//! 000lllll  byte × (l+1)               literals, 1 to 32
//! lllooooo  oooooooo                   copy of l+2 bytes (l in 1..=6) from offset o+1 back
//! 111ooooo  llllllll  oooooooo         copy of l+9 bytes
//! ```
//!
//! The compressor makes the same choices as Redis' compressor with a cleared table, so that dumps are byte-identical.
//! Redis does not clear its table between calls, so it very rarely finds an additional match.

use super::Kind;
use crate::bytes::{append_array, append_inlined};
use crate::memory::{RESERVE, can_allocate_block, room_for};

const HASH_BITS: u32 = 16;
/// The maximum distance of a back-reference.
const WINDOW: usize = 1 << 13;
/// The maximum length of a back-reference.
const MAX_MATCH: usize = 264;
/// The maximum length of a run of literals.
const MAX_LITERALS: usize = 32;

/// Bytes that a compressor handles before it allocates the full table of 256 KB.
const SHORT_TOTAL: usize = 4 << 10;

/// Bytes that are copied at once.
const WORD: usize = 8;

/// The maximum expansion of one compressed byte: a back-reference of 264 bytes takes three.
pub(super) const MAX_EXPANSION: u64 = 88;

/// An LZF compressor, which reuses its hash table between calls.
#[derive(Default)]
pub struct Compressor {
    /// The last position of each three-byte sequence, by hash. Positions keep counting up across calls.
    positions: Vec<u32>,
    /// The position at which the next call starts. Lower positions belong to earlier calls.
    base: u32,
    /// Bytes that went through [`encode_short`].
    short_bytes: usize,
}

/// Writes literals, split into runs of the maximum length.
fn put_literals(out: &mut Vec<u8>, literals: &[u8]) {
    for run in literals.chunks(MAX_LITERALS) {
        append_array(out, &[run.len() as u8 - 1]);
        append_inlined(out, run);
    }
}

/// The encoded size of this many literals, including the control byte that Redis reserves for the next run.
fn literals_size(literals: usize) -> usize {
    1 + literals + literals / MAX_LITERALS
}

/// The smallest number of literals whose encoded size is `room` bytes.
fn literals_in(room: usize) -> usize {
    let room = room.saturating_sub(1);
    room / (MAX_LITERALS + 1) * MAX_LITERALS + room % (MAX_LITERALS + 1)
}

#[inline(always)]
fn put_copy(out: &mut Vec<u8>, back: usize, length: usize) {
    let (offset, length) = (back - 1, length - 2);
    if length < 7 {
        append_array(out, &[(length << 5 | offset >> 8) as u8, offset as u8]);
    } else {
        append_array(out, &[(7 << 5 | offset >> 8) as u8, (length - 7) as u8, offset as u8]);
    }
}

impl Compressor {
    /// The memory of its table.
    pub fn heap_bytes(&self) -> usize {
        self.positions.capacity() * size_of::<u32>()
    }

    /// Appends the compressed `input` to `out`. Returns false, having appended nothing, if that would save less than
    /// four bytes or there is no memory for the table. O(input).
    pub fn compress(&mut self, input: &[u8], out: &mut Vec<u8>) -> bool {
        let start = out.len();
        let done = input.len() > 4 && input.len() < u32::MAX as usize / 2 && self.run(input, out, input.len() - 4);
        if !done {
            out.truncate(start);
        }
        done
    }

    /// Appends `block` in LZF form, as literals if it does not compress. Blocks written one after another form one
    /// valid stream. Returns false, having appended nothing, if there is no memory for the table.
    pub fn compress_block(&mut self, block: &[u8], out: &mut Vec<u8>) -> bool {
        if !self.allocate_table() {
            return false;
        }
        if !self.compress(block, out) {
            put_literals(out, block);
        }
        true
    }

    /// Allocates the table that [`Compressor::compress_block`] needs. Returns false if there is no memory for it.
    pub fn allocate_table(&mut self) -> bool {
        self.begin(0).is_some()
    }

    /// Like [`Compressor::allocate_table`], for output that cannot go on uncompressed. It may take the last free memory.
    pub fn require_table(&mut self) -> bool {
        if self.positions.is_empty() {
            let Some(positions) = room_for(1 << HASH_BITS) else { return false };
            self.positions = positions;
            self.positions.resize(1 << HASH_BITS, 0);
        }
        true
    }

    /// Whether the table has been allocated.
    pub fn has_table(&self) -> bool {
        !self.positions.is_empty()
    }

    /// Prepares the table for a call on `length` bytes, and returns the call's base position. `None` if there is no
    /// memory for the table.
    fn begin(&mut self, length: usize) -> Option<usize> {
        if self.positions.is_empty() || self.base.checked_add(length as u32).is_none() {
            if self.positions.is_empty() {
                // Compression is optional, so it must leave memory for the output.
                self.positions = room_for(1 << HASH_BITS).filter(|_: &Vec<u32>| can_allocate_block(2 * RESERVE))?;
            }
            self.positions.clear();
            self.positions.resize(1 << HASH_BITS, 0);
            self.base = 0;
        }
        let base = self.base;
        self.base = base + length as u32;
        Some(base as usize)
    }

    fn run(&mut self, input: &[u8], out: &mut Vec<u8>, max_bytes: usize) -> bool {
        if self.positions.is_empty() && self.short_bytes + input.len() <= SHORT_TOTAL {
            self.short_bytes += input.len();
            return encode_short(input, out, max_bytes);
        }
        let Some(base) = self.begin(input.len()) else { return false };
        let Some(positions) = self.positions.first_chunk_mut::<{ 1 << HASH_BITS }>() else { return false };
        encode(
            input,
            out,
            max_bytes,
            #[inline(always)]
            |hash, at| (std::mem::replace(&mut positions[hash], (base + at) as u32) as usize).wrapping_sub(base),
        )
    }
}

/// [`encode`] with an open-addressing table that fits the input. It holds the same entries as the full table would, so
/// the output is the same.
fn encode_short(input: &[u8], out: &mut Vec<u8>, max_bytes: usize) -> bool {
    let size = (2 * input.len()).next_power_of_two();
    let Some(mut slots) = room_for::<(u16, u16)>(size) else { return false };
    slots.resize(size, (0, 0));
    encode(input, out, max_bytes, |hash, at| {
        let mut index = hash;
        loop {
            let slot = &mut slots[index & (size - 1)];
            if slot.1 == 0 || slot.0 == hash as u16 {
                return std::mem::replace(slot, (hash as u16, at as u16)).1 as usize;
            }
            index += 1;
        }
    })
}

/// Appends `input` compressed, unless that takes more than `max_bytes` bytes. `record` stores a position under a hash and
/// returns the previous one.
fn encode(input: &[u8], out: &mut Vec<u8>, max_bytes: usize, mut record: impl FnMut(usize, usize) -> usize) -> bool {
    let (start, end) = (out.len(), input.len());
    // Pending literals start at `first`. At `full` they would exceed the size limit.
    let (mut at, mut first, mut full) = (0, 0, literals_in(max_bytes));
    let mut bytes = three(input, at);
    while at + 2 < end {
        let seen = record(hash(bytes), at);
        // Position 0 marks an empty slot, so it never matches. Positions of earlier calls wrap around to beyond `at`.
        // One comparison covers all of this, because separate branches would be hard to predict.
        let is_near = at.wrapping_sub(seen).wrapping_sub(1) < at.saturating_sub(1).min(WINDOW);
        if !is_near || three(input, seen) != bytes {
            if at >= full {
                return false;
            }
            at += 1;
            bytes = (bytes << 8 | input.get(at + 2).copied().unwrap_or(0) as u32) & 0xFF_FFFF;
            continue;
        }
        let literals = at - first;
        if out.len() - start + literals_size(literals) + 4 - usize::from(literals % MAX_LITERALS == 0) >= max_bytes {
            return false;
        }
        match input[first..].first_chunk::<MAX_LITERALS>() {
            // Copying a fixed number of bytes avoids branches on the length.
            Some(run) if literals <= MAX_LITERALS && out.capacity() - out.len() > MAX_LITERALS => {
                let length = out.len() + literals + usize::from(literals > 0);
                append_array(out, &[(literals as u8).wrapping_sub(1)]);
                append_array(out, run);
                out.truncate(length);
            }
            _ => put_literals(out, &input[first..at]),
        }
        let length = match_length(input, seen, at);
        put_copy(out, at - seen, length);
        at += length;
        (first, full) = (at, at + literals_in(max_bytes.saturating_sub(out.len() - start)));
        if at + 2 >= end {
            break;
        }
        record(hash(three(input, at - 2)), at - 2);
        record(hash(three(input, at - 1)), at - 1);
        bytes = three(input, at);
    }
    if out.len() - start + literals_size(at - first) + 3 > max_bytes {
        return false;
    }
    put_literals(out, &input[first..]);
    true
}

/// Three bytes from `at` on, as a number.
#[inline(always)]
fn three(input: &[u8], at: usize) -> u32 {
    match input.get(at..) {
        Some(&[a, b, c, ..]) => (a as u32) << 16 | (b as u32) << 8 | c as u32,
        _ => 0,
    }
}

/// The table index of three bytes.
#[inline(always)]
fn hash(three: u32) -> usize {
    ((three >> 8).wrapping_sub(three.wrapping_mul(5)) & ((1 << HASH_BITS) - 1)) as usize
}

/// The length of the match between `seen` and `at`, which is at least three. As in Redis, a match stops two bytes
/// before the end of the input. The exception is one that starts more than eighteen bytes before the end: Redis
/// compares its next sixteen bytes without checking that limit.
#[inline(always)]
fn match_length(input: &[u8], seen: usize, at: usize) -> usize {
    let max_bytes = (input.len() - at - 2).min(MAX_MATCH);
    let max_bytes = if max_bytes > 16 { max_bytes.max(19) } else { max_bytes };
    let (one, other) = (&input[seen..seen + max_bytes], &input[at..at + max_bytes]);
    let mut length = 0;
    while let (Some(one), Some(other)) = (one[length..].first_chunk(), other[length..].first_chunk()) {
        let differing = u64::from_le_bytes(*one) ^ u64::from_le_bytes(*other);
        if differing != 0 {
            return (length + differing.trailing_zeros() as usize / 8).max(3);
        }
        length += WORD;
    }
    while length < max_bytes && one[length] == other[length] {
        length += 1;
    }
    length.max(3)
}

/// Decompresses `input`, which must expand to exactly `length` bytes. The control bytes are validated before anything
/// is allocated. O(input + length).
pub fn decompress(input: &[u8], length: u64) -> Result<Vec<u8>, Kind> {
    if length > (input.len() as u64).saturating_mul(MAX_EXPANSION) || measure(input) != Some(length) {
        return Err(Kind::Compression);
    }
    let whole = usize::try_from(length).map_err(|_| Kind::TooLarge)?;
    inflate(input, room_for(whole).ok_or(Kind::NoMemory)?, whole).ok_or(Kind::Compression)
}

/// Decompresses the complete runs at the start of `input` and appends them to `out`, which must not exceed `length`
/// bytes. Returns the number of input bytes used, or `None` for invalid data.
pub fn decompress_some(input: &[u8], out: &mut Vec<u8>, length: usize) -> Option<usize> {
    let mut at = 0;
    while let Some(step) = input.get(at).and_then(|_| Step::read(input, at)) {
        if step.back > out.len() || step.length > length - out.len() {
            return None;
        }
        if step.back == 0 {
            out.extend_from_slice(&input[at + 1..at + step.size]);
        } else {
            // A copy may overlap its own output, which repeats a pattern.
            let (from, end) = (out.len() - step.back, out.len() + step.length);
            while out.len() < end {
                out.extend_from_within(from..from + (out.len() - from).min(end - out.len()));
            }
        }
        at += step.size;
    }
    Some(at)
}

/// Decompresses validated input into an empty buffer with a capacity of `whole` bytes.
fn inflate(input: &[u8], mut out: Vec<u8>, whole: usize) -> Option<Vec<u8>> {
    out.resize(whole, 0);
    let (mut at, mut end) = (0, 0);
    while at < input.len() {
        let Step { size, length, back } = Step::read(input, at)?;
        let stop = end + length;
        // Most runs are a few bytes, so copying words is cheaper than calling memcpy. The next run overwrites any
        // excess.
        let in_words = stop + WORD <= whole;
        match back {
            0 if in_words && at + size + WORD <= input.len() => {
                for done in (0..length).step_by(WORD) {
                    let word: [u8; WORD] = input[at + 1 + done..][..WORD].try_into().ok()?;
                    out[end + done..][..WORD].copy_from_slice(&word);
                }
            }
            0 => out[end..stop].copy_from_slice(&input[at + 1..at + 1 + length]),
            WORD.. if in_words => {
                for to in (end..stop).step_by(WORD) {
                    let word: [u8; WORD] = out[to - back..][..WORD].try_into().ok()?;
                    out[to..][..WORD].copy_from_slice(&word);
                }
            }
            // The copy may overlap its own output, which repeats a pattern.
            _ => (end..stop).for_each(|to| out[to] = out[to - back]),
        }
        (at, end) = (at + size, stop);
    }
    Some(out)
}

/// A decoded control byte: a run of literals or a back-reference.
struct Step {
    /// Its compressed size.
    size: usize,
    /// Its decompressed size.
    length: usize,
    /// The distance of a back-reference, or 0 for literals.
    back: usize,
}

impl Step {
    // Without inlining, these calls take half of the decompression time.
    #[inline(always)]
    fn read(input: &[u8], at: usize) -> Option<Step> {
        let control = input[at] as usize;
        if control < MAX_LITERALS {
            return (at + 1 + control < input.len()).then_some(Step {
                size: control + 2,
                length: control + 1,
                back: 0,
            });
        }
        let (size, length) = match control >> 5 {
            7 => (3, *input.get(at + 1)? as usize + 9),
            short => (2, short + 2),
        };
        let back = (control & 31) << 8 | *input.get(at + size - 1)? as usize;
        Some(Step { size, length, back: back + 1 })
    }
}

/// The decompressed length of `input`. `None` if it is truncated, or refers back to before its start.
fn measure(input: &[u8]) -> Option<u64> {
    let (mut at, mut length) = (0, 0u64);
    while at < input.len() {
        let step = Step::read(input, at)?;
        if step.back as u64 > length {
            return None;
        }
        length += step.length as u64;
        at += step.size;
    }
    Some(length)
}

impl crate::memory::Relocate for Compressor {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.positions);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytes::Rng;

    /// Text with repetitions of all lengths and distances.
    fn text(rng: &mut Rng, length: usize) -> Vec<u8> {
        let mut text: Vec<u8> = Vec::new();
        while text.len() < length {
            if text.is_empty() || rng.below(3) == 0 {
                let letters = 1 + rng.below(40);
                text.extend((0..letters).map(|_| b'a' + rng.below(26) as u8));
            } else {
                let from = rng.below(text.len());
                let count = (1 + rng.below(400)).min(text.len() - from);
                text.extend_from_within(from..from + count);
            }
        }
        text.truncate(length);
        text
    }

    #[test]
    fn compression_round_trips() {
        let (mut rng, mut compressor) = (Rng::new(1), Compressor::default());
        let mut shorter = 0;
        for round in 0..2000 {
            let length = rng.below(if round % 10 == 0 { 40_000 } else { 300 });
            let input = match round % 3 {
                0 => (0..length).map(|_| rng.next_u64() as u8).collect(),
                1 => vec![b'x'; length],
                _ => text(&mut rng, length),
            };
            let mut out = b"kept".to_vec();
            if compressor.compress(&input, &mut out) {
                assert!(out.len() <= 4 + input.len() - 4);
                assert_eq!(decompress(&out[4..], length as u64).as_deref(), Ok(&input[..]));
                assert_eq!(decompress(&out[4..], length as u64 + 1), Err(Kind::Compression));
                shorter += 1;
            }
            assert_eq!(&out[..4], b"kept");
        }
        assert!(shorter > 1000, "{shorter}");
    }

    #[test]
    fn corrupt_input_is_rejected_or_gives_the_stated_length() {
        let (mut rng, mut compressor) = (Rng::new(2), Compressor::default());
        for _ in 0..3000 {
            let length = 40 + rng.below(500);
            let input = text(&mut rng, length);
            let mut out = Vec::new();
            if !compressor.compress(&input, &mut out) {
                continue;
            }
            let at = rng.below(out.len());
            out[at] ^= 1 << rng.below(8);
            out.truncate(1 + rng.below(out.len()));
            if let Some(length) = measure(&out) {
                assert_eq!(decompress(&out, length).map(|out| out.len() as u64), Ok(length));
            }
        }
        assert_eq!(decompress(&[0, b'a', 0x20, 9], 4), Err(Kind::Compression));
        assert_eq!(decompress(&[0xE0, 0xFF], u64::MAX), Err(Kind::Compression));
        assert_eq!(decompress(&[], 0), Ok(Vec::new()));
    }

    #[test]
    fn a_used_table_and_a_short_one_give_the_same_bytes() {
        let mut used = Compressor { short_bytes: SHORT_TOTAL, ..Compressor::default() };
        let mut rng = Rng::new(3);
        for _ in 0..300 {
            if rng.below(20) == 0 {
                used.base = u32::MAX - rng.below(100) as u32;
            }
            let length = 30 + rng.below(300);
            let input = text(&mut rng, length);
            let (mut one, mut other) = (Vec::new(), Vec::new());
            used.compress(&input, &mut one);
            Compressor::default().compress(&input, &mut other);
            assert_eq!(one, other);
        }
    }
}
