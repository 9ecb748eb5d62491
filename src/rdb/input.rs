//! Holds the input that a streaming parser has not consumed yet.

use super::decode::EVIDENCE;
use super::UNIT;
use crate::memory::sparing;

/// The incomplete element at the end of the previous piece, followed by the pieces since.
#[derive(Default)]
pub struct Input {
    bytes: Vec<u8>,
    /// The length at which parsing can make progress.
    wanted: usize,
}

impl Input {
    /// Appends a piece. If there is no memory for it, nothing changes and the error is the size needed.
    pub fn push(&mut self, piece: &[u8]) -> Result<(), usize> {
        let (held, needed) = (self.bytes.len(), self.bytes.len() + piece.len());
        if needed > self.bytes.capacity() {
            // Repeated doubling would need twice the size of a large element.
            let is_known = (needed..=needed.saturating_mul(EVIDENCE)).contains(&self.wanted);
            let capacity = if is_known { self.wanted + piece.len() } else { needed + held };
            sparing(|| self.bytes.try_reserve_exact(capacity - held)).map_err(|_| capacity)?;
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
        if self.bytes.capacity() > 4 * UNIT && count > 2 * self.bytes.len() {
            self.bytes = self.bytes.clone();
        }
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
