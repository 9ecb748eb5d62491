//! Spilling: moves encoded log data (frames) from the engine's limited memory to the host's, until it can be written.
//!
//! The store is written between commands, but one command can evict thousands of keys, and each eviction is logged as a
//! DEL. For small keys, these records would take back most of the memory that eviction has freed.

use super::Persistence;
use crate::memory::{Mover, Relocate};
use std::ops::Range;

/// The log is spilled in frames of at least this size.
const MIN_FRAME: usize = 16 << 10;

/// Holds byte strings outside the engine's memory.
pub trait Spill: std::fmt::Debug {
    /// Stores a copy, and returns its ID.
    fn put(&self, bytes: &[u8]) -> u32;

    /// Returns a part of a stored string.
    fn get(&self, id: u32, range: Range<usize>) -> Vec<u8>;

    /// Frees a stored string.
    fn remove(&self, id: u32);
}

/// The contents of a frame.
pub(super) enum FrameBytes {
    Held(Vec<u8>),
    Spilled { spill: &'static dyn Spill, id: u32, len: usize },
}

impl FrameBytes {
    pub(super) fn len(&self) -> usize {
        match self {
            FrameBytes::Held(bytes) => bytes.len(),
            FrameBytes::Spilled { len, .. } => *len,
        }
    }

    /// The memory that it takes in the engine.
    pub(super) fn capacity(&self) -> usize {
        match self {
            FrameBytes::Held(bytes) => bytes.capacity(),
            FrameBytes::Spilled { .. } => 0,
        }
    }

    pub(super) fn copy(&self, range: Range<usize>) -> Vec<u8> {
        match self {
            FrameBytes::Held(bytes) => bytes[range].to_vec(),
            FrameBytes::Spilled { spill, id, .. } => spill.get(*id, range),
        }
    }
}

impl Drop for FrameBytes {
    fn drop(&mut self) {
        if let FrameBytes::Spilled { spill, id, .. } = self {
            spill.remove(*id);
        }
    }
}

impl Relocate for FrameBytes {
    fn relocate(&mut self, mover: &mut Mover) {
        if let FrameBytes::Held(bytes) = self {
            mover.vector(bytes);
        }
    }
}

impl Persistence {
    /// Moves the waiting frames out of the engine, as long as at most `max_bytes` are outside.
    pub(crate) fn spill_log(&mut self, spill: &'static dyn Spill, max_bytes: usize) {
        if self.log.buffered() >= MIN_FRAME {
            self.end_frame();
        }
        let mut total = 0;
        for frame in &mut self.log.frames {
            total += frame.bytes.len();
            match &frame.bytes {
                _ if total > max_bytes => break,
                FrameBytes::Held(bytes) => {
                    frame.bytes = FrameBytes::Spilled { spill, id: spill.put(bytes), len: bytes.len() };
                }
                FrameBytes::Spilled { .. } => {}
            }
        }
    }
}
