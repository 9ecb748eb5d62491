//! Describes the memory that an operation needs.

use super::{Probe, RESERVE, certainly_fits};

/// Many small blocks are probed as pieces of at least this size, because smaller holes may not suit them.
const CHUNK: usize = 48 << 10;

/// Holes below this size are not counted on, even for small blocks.
const MIN_HOLE: usize = 4 << 10;

/// Allocations up to this size are probed together.
const SMALL: usize = 16 << 10;

/// A bound on the bytes that an element's allocation has beyond the element.
const HEADER: usize = 64;

/// Many small blocks are probed as at most this many pieces.
const MAX_CHUNKS: usize = 128;

/// Allocations of this total size come out of the allocator's reserve if necessary, and are not probed.
pub const UNCHECKED: usize = RESERVE / 4;

/// The most contiguous allocations that are listed one by one.
const MAX_PIECES: usize = 8;

/// Memory that must be available at the same time. It allocates nothing itself, because that would get in the way of
/// compaction.
#[derive(Clone, Debug, Default)]
pub struct Need {
    /// Contiguous pieces, largest first, followed by zeros.
    pieces: [usize; MAX_PIECES],
    /// The total of the other allocations, and the size of the largest one.
    scattered: usize,
    largest_scattered: usize,
    /// Bytes that must be free in addition, however fragmented.
    pub spare: usize,
    /// Bytes in use now that the operation frees when it ends, besides its request.
    pub released: usize,
    /// The size of the value that the operation leaves in the keyspace, or 0 if all its memory is temporary.
    pub stored: usize,
    /// The largest element of any collection once the value is stored, if that is known.
    pub largest_element: usize,
    /// It may use half of the memory that writes leave free. A full database must still take a client's own state, and
    /// a replica the writes that its equally full master has accepted.
    pub halves_margin: bool,
    /// Memory that a running checkpoint frees when it ends. It counts towards the room for loading stored values.
    pub returning: usize,
    /// The stored values that were loaded for the operation. They occupy the room that writes leave for them.
    pub loaded: usize,
    /// The part of `stored` that exists already. If it has to move, `spare` covers what a replay needs for that.
    pub existing: usize,
    /// Bytes that the operation adds to the log and to the replication stream.
    pub effect_bytes: usize,
}

impl Need {
    /// The need of an operation that stores a value of `bytes`, without any allocations yet.
    pub fn storing(bytes: usize) -> Need {
        Need { stored: bytes, ..Need::default() }
    }

    /// The bytes by which the data grows.
    pub fn added(&self) -> usize {
        self.stored.saturating_sub(self.existing)
    }

    /// Adds one contiguous allocation.
    pub fn piece(&mut self, mut bytes: usize) -> &mut Self {
        if bytes > SMALL {
            for piece in &mut self.pieces {
                (*piece, bytes) = (bytes.max(*piece), bytes.min(*piece));
            }
        }
        self.scatter(bytes, bytes)
    }

    /// Adds many allocations of `total` bytes, for elements of at most `largest` bytes.
    pub fn blocks(&mut self, total: usize, largest: usize) -> &mut Self {
        let largest = largest.min(total);
        if largest <= SMALL {
            return self.scatter(total, largest);
        }
        // Often only one of them is large.
        let rest = total - largest;
        self.piece(largest.saturating_add(HEADER));
        if rest <= largest.saturating_mul(8) {
            return self.piece(rest.saturating_add(8 * HEADER));
        }
        self.scatter(rest, largest)
    }

    /// Adds a string of `bytes` that is built in a buffer that doubles, and then copied a few times.
    pub fn text(&mut self, bytes: usize) -> &mut Self {
        self.piece(bytes.saturating_mul(2)).piece(bytes.saturating_mul(2)).piece(bytes).piece(bytes)
    }

    fn scatter(&mut self, total: usize, largest: usize) -> &mut Self {
        self.scattered = self.scattered.saturating_add(total);
        self.largest_scattered = self.largest_scattered.max(largest);
        self
    }

    /// Adds a new value of `total` bytes, whose largest allocation is `largest`.
    pub fn value(&mut self, total: usize, largest: usize) -> &mut Self {
        self.stored = self.stored.saturating_add(total);
        self.blocks(total, largest)
    }

    /// Adds the allocations of another need.
    pub fn add(&mut self, other: &Need) -> &mut Self {
        other.pieces.iter().for_each(|&piece| _ = self.piece(piece));
        self.scatter(other.scattered, other.largest_scattered);
        self.spare = self.spare.max(other.spare);
        self.largest_element = self.largest_element.max(other.largest_element);
        self.stored = self.stored.saturating_add(other.stored);
        self.effect_bytes = self.effect_bytes.saturating_add(other.effect_bytes);
        self
    }

    /// Adds the allocations of another step of the same operation, which stores the same value and has the same effects.
    pub fn add_step(&mut self, other: &Need) -> &mut Self {
        let larger = (self.stored.max(other.stored), self.effect_bytes.max(other.effect_bytes));
        self.add(other);
        (self.stored, self.effect_bytes) = larger;
        self
    }

    /// The contiguous pieces, largest first, and then the chunks that stand for the scattered allocations.
    pub fn pieces(&self) -> impl Iterator<Item = usize> + '_ {
        self.pieces_in_chunks(0)
    }

    /// Like [`Need::pieces`], with chunks of at least about `min_chunk` bytes.
    fn pieces_in_chunks(&self, min_chunk: usize) -> impl Iterator<Item = usize> + '_ {
        let (total, largest) = (self.scattered, self.largest_scattered);
        let chunk = CHUNK.max(largest.saturating_mul(8)).max(total / MAX_CHUNKS + 1);
        let count = total.div_ceil(chunk);
        // The end of each chunk may be too short for another block.
        let size = if count > 1 { (total / count).saturating_add(largest) } else { total };
        let size = size.min(usize::MAX - 16);
        // A joined chunk is a whole number of the others, so that they fit wherever it does.
        let joined = (min_chunk / (size + 16)).max(1);
        let chunks =
            (0..count).step_by(joined).map(move |first| (size + 16).saturating_mul(joined.min(count - first)) - 16);
        self.pieces.iter().copied().take_while(|&piece| piece > 0).chain(chunks)
    }

    /// The contiguous pieces that the allocator's reserve could not replace, largest first.
    pub fn large_pieces(&self) -> impl Iterator<Item = usize> + '_ {
        self.pieces.iter().copied().take_while(|&piece| piece > UNCHECKED)
    }

    /// The sum of its allocations.
    pub fn total(&self) -> usize {
        if self.pieces[0] == 0 && self.scattered <= CHUNK {
            return self.scattered;
        }
        self.pieces().fold(0, usize::saturating_add)
    }

    /// Whether all pieces can be allocated at once, without the reserve. For a piece that cannot, `make_room` is called
    /// with its size, and returns whether to try it again. Scattered allocations are probed in chunks of `min_chunk` or more.
    pub fn probe(&self, min_chunk: usize, make_room: &mut dyn FnMut(usize) -> bool) -> bool {
        if certainly_fits(self.total()) {
            return true;
        }
        let mut held = Probe::default();
        self.pieces_in_chunks(min_chunk).all(|bytes| held.take(bytes) || make_room(bytes) && held.take(bytes))
    }

    /// Whether it can be allocated now, if the scattered allocations also use holes that are smaller than a chunk.
    fn fits_in_small_holes(&self) -> bool {
        let (mut held, mut left, waste) = (Probe::default(), self.scattered, self.largest_scattered);
        if !self.pieces.iter().all(|&piece| piece == 0 || held.take(piece)) {
            return false;
        }
        let mut hole = left.saturating_add(waste).max(MIN_HOLE);
        while left > 0 && hole >= MIN_HOLE.max(waste.saturating_mul(2)) {
            match held.take(hole) {
                true => left = left.saturating_sub(hole - waste),
                false => hole -= hole / 4,
            }
        }
        left == 0
    }

    /// Whether it can be allocated now.
    pub fn fits(&self) -> bool {
        self.total() <= UNCHECKED || self.probe(0, &mut |_| false) || self.fits_in_small_holes()
    }

    /// Whether its memory outlasts the command, as data or a client's state does, so that it must leave some free.
    pub fn is_lasting(&self) -> bool {
        self.stored > 0 || self.spare > 0
    }
}
