//! Works out the `memoryLimit` that a store needs after recovery has run out of memory, so that the error can name it.
//!
//! The manifest and each frame of the log record how much memory the engine used when it wrote them. The result is the
//! highest of these, plus a margin. Formats before 4 lack the numbers, so their need is estimated from stored sizes.

use super::{Cause, Damaged};
use crate::keyspace::{Entry, Keyspace, Reference, STORES_VALUES};
use crate::memory::Usage;
use crate::persist::manifest::Manifest;
use crate::resp::MAX_QUOTED_BYTES;

const MB: u64 = 1 << 20;

/// The engine's static memory, the recovery buffers, and the free memory that writes require.
const OVERHEAD: u64 = 4 * MB;

/// The error names a value above this fraction of the memory limit, which `maxstorage` does not move out either.
const BLAMED_SHARE: u64 = 3;

/// A log frame's length, and the memory that the engine used when writing it.
#[derive(Clone, Copy, Default)]
pub(super) struct FrameSize {
    pub bytes: u64,
    pub memory: Option<u64>,
}

pub(super) struct Shortage {
    limit: u64,
    /// The most memory that the data takes at any point of the recovery.
    peak: u64,
    /// Part of the store predates format 4, so `peak` is extrapolated from stored sizes.
    is_estimate: bool,
    /// The sentence about the key that `maxstorage` cannot help with, or nothing.
    blame: String,
}

impl Shortage {
    /// Starts from the moment when an allocation of `needed` bytes failed.
    pub(super) fn new(usage: Usage, needed: usize) -> Self {
        Shortage {
            limit: usage.limit as u64,
            peak: usage.used as u64 + needed as u64,
            is_estimate: false,
            blame: String::new(),
        }
    }

    /// Names the largest value that cannot have parts, if it is oversized. `incomplete` is the size and the key of one that is
    /// still being read.
    pub(super) fn blame_largest(&mut self, incomplete: Option<(usize, &[u8])>, space: &Keyspace) {
        let entries = (0..space.databases()).flat_map(|db| space.database(db).iter());
        let undivided = entries.filter(|entry| entry.root().is_none() && !entry.value().has_parts());
        let memory = |entry: &Entry| entry.reference().map_or_else(|| entry.footprint(32), Reference::memory);
        let sizes = undivided.map(|entry| (memory(entry), entry.key())).chain(incomplete);
        let largest = sizes.max_by_key(|&(bytes, _)| bytes);
        if let Some((_, key)) = largest.filter(|&(bytes, _)| bytes as u64 > self.limit / BLAMED_SHARE) {
            let name = String::from_utf8_lossy(&key[..key.len().min(MAX_QUOTED_BYTES)]);
            self.blame = format!("Even with maxstorage, the value of '{name}' must fit in memory as a whole. ");
        }
    }

    /// Accounts for a snapshot of which `loaded` bytes have been read.
    pub(super) fn add_snapshot(&mut self, manifest: &Manifest, loaded: u64) {
        let largest = manifest.chunks.iter().filter_map(|chunk| chunk.summary).map(|summary| summary.largest).max();
        let peak = match manifest.memory {
            Some(memory) => memory.max(manifest.data_memory()).max(largest.unwrap_or(0).saturating_mul(3)),
            None => (self.peak as f64 * manifest.bytes() as f64 / loaded.max(1) as f64) as u64,
        };
        self.peak = self.peak.max(peak);
        self.is_estimate |= manifest.memory.is_none();
    }

    pub(super) fn add_frame(&mut self, frame: FrameSize) {
        self.peak = frame.memory.map_or(self.peak.saturating_add(frame.bytes), |memory| memory.max(self.peak));
        self.is_estimate |= frame.memory.is_none();
    }

    pub(super) fn error(&self) -> Damaged {
        // An eighth is added for fragmentation.
        let peak = self.peak.max(self.limit);
        let needed = peak.saturating_add(peak / 8 + OVERHEAD).div_ceil(MB);
        let (current, about) = (self.limit / MB, if self.is_estimate { "about " } else { "" });
        let blame = if STORES_VALUES { self.blame.as_str() } else { "" };
        let what =
            format!("the data does not fit in {current} MB of memory. {blame}Set memoryLimit to {about}{needed} MB");
        Damaged { object: String::new(), offset: 0, what, cause: Cause::Memory }
    }
}
