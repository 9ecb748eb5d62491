//! A queue for a session's input that the host holds outside the engine's memory, through the [`Spill`] trait.
//!
//! It is used when memory is full during a write pause, so that waiting requests need not close their connections.
//! `clients/paused_input.rs` decides when. All sessions share one limit on the total size.

use crate::memory::sparing;
use crate::persist::Spill;
use std::cell::Cell;
use std::collections::VecDeque;

/// The host's overhead for each block, in bytes.
const BLOCK_OVERHEAD: usize = 128;

thread_local! {
    /// The memory of all sessions' blocks.
    static TOTAL: Cell<usize> = const { Cell::new(0) };
}

struct Block {
    spill: &'static dyn Spill,
    id: u32,
    len: usize,
}

impl Drop for Block {
    fn drop(&mut self) {
        self.spill.remove(self.id);
        TOTAL.set(TOTAL.get() - self.len - BLOCK_OVERHEAD);
    }
}

/// Blocks of input, oldest first. They follow the session's pending input.
#[derive(Default)]
pub(crate) struct Overflow(VecDeque<Block>);

impl Overflow {
    /// Always true in builds that have no server.
    #[inline(always)]
    pub(crate) fn is_empty(&self) -> bool {
        !cfg!(feature = "server") || self.0.is_empty()
    }

    /// Adds a block. Returns false if that would take the blocks of all sessions beyond `max_total` bytes.
    pub(crate) fn push(&mut self, spill: &'static dyn Spill, bytes: &[u8], max_total: usize) -> bool {
        let total = TOTAL.get() + bytes.len() + BLOCK_OVERHEAD;
        let fits = total <= max_total && sparing(|| self.0.try_reserve(1)).is_ok();
        if fits {
            TOTAL.set(total);
            self.0.push_back(Block { spill, id: spill.put(bytes), len: bytes.len() });
        }
        fits
    }

    /// The size of the oldest block.
    pub(crate) fn next_len(&self) -> Option<usize> {
        self.0.front().map(|block| block.len)
    }

    /// Moves the oldest block into the engine's memory.
    pub(crate) fn pop(&mut self) -> Vec<u8> {
        self.0.pop_front().map(|block| block.spill.get(block.id, 0..block.len)).unwrap_or_default()
    }

    /// Adds newer blocks.
    pub(crate) fn append(&mut self, mut newer: Overflow) {
        if !newer.is_empty() {
            self.0.drain(..).rev().for_each(|block| newer.0.push_front(block));
            *self = newer;
        }
    }
}
