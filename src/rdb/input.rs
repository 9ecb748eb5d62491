//! The input buffer of a streaming parser, for RDB data and the log. Input arrives in pieces that may end inside an
//! element, so the unparsed rest is kept until the next piece. The parser states how many bytes it needs, which avoids
//! parsing a large element again for every piece. Running out of memory is an error, after which the call can be
//! repeated.

use super::UNIT;
use super::decode::MAX_PREALLOCATION_RATIO;
use crate::memory::{Mover, Relocate, copy_sparing, room_for, sparing};

/// The incomplete element at the end of the previous piece, followed by the pieces since.
#[derive(Default)]
pub struct Input {
    bytes: Vec<u8>,
    /// The length at which parsing can make progress.
    wanted: usize,
    /// The preallocated buffer, while a larger one is in use.
    spare: Vec<u8>,
    is_preallocated: bool,
}

impl Relocate for Input {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.bytes);
    }
}

impl Input {
    /// Allocates a buffer of `capacity` bytes now, if there is memory. It is then reused, and stays at the same
    /// address.
    pub fn preallocate(&mut self, capacity: usize) {
        let more = capacity.saturating_sub(self.bytes.len());
        if self.bytes.capacity() <= capacity && sparing(|| self.bytes.try_reserve_exact(more)).is_ok() {
            self.is_preallocated = true;
        }
    }

    /// Appends a piece. If there is no memory for it, nothing changes and the error is the size needed.
    pub fn push(&mut self, piece: &[u8]) -> Result<(), usize> {
        let (held, needed) = (self.bytes.len(), self.bytes.len() + piece.len());
        if needed > self.bytes.capacity() {
            // Repeated doubling would need twice the size of a large element.
            let is_known = (held + 1..=needed.saturating_mul(MAX_PREALLOCATION_RATIO)).contains(&self.wanted);
            let capacity = if is_known { self.wanted + piece.len() } else { needed + held };
            if self.is_preallocated && self.spare.capacity() == 0 {
                self.spare = room_for(capacity).ok_or(capacity)?;
                self.swap_buffers();
            } else {
                sparing(|| self.bytes.try_reserve_exact(capacity - held)).map_err(|_| capacity)?;
            }
        }
        self.bytes.extend_from_slice(piece);
        Ok(())
    }

    /// Whether enough has arrived to parse again.
    pub fn is_ready(&self) -> bool {
        self.bytes.len() >= self.wanted
    }

    /// The unconsumed bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Drops `count` parsed bytes. Parsing can continue once `wanted` bytes follow them.
    pub fn consume(&mut self, count: usize, wanted: usize) {
        self.bytes.drain(..count);
        self.wanted = wanted;
        let left = self.bytes.len();
        if count > 0 && left < self.spare.capacity() {
            self.swap_buffers();
            self.spare = Vec::new();
        } else if self.bytes.capacity() > 4 * UNIT && count > 2 * left {
            // Without memory for a smaller buffer, the large one stays.
            let Some(rest) = copy_sparing(&self.bytes) else { return };
            self.bytes = rest;
        }
    }

    /// Moves the contents to the spare buffer, which has room for them, and continues with that one.
    fn swap_buffers(&mut self) {
        self.spare.clear();
        self.spare.extend_from_slice(&self.bytes);
        std::mem::swap(&mut self.bytes, &mut self.spare);
    }

    /// Drops everything after the first `length` bytes.
    pub fn truncate(&mut self, length: usize) {
        self.bytes.truncate(length);
        self.wanted = 0;
    }

    /// The size of the buffer.
    pub fn capacity(&self) -> usize {
        self.bytes.capacity()
    }
}
