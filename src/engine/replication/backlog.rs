//! The replication backlog: a fixed-size ring buffer with the latest bytes of the stream, for partial
//! resynchronization.

use crate::memory::{RESERVE, can_allocate_block, is_room_for};

/// A ring buffer that is addressed by replication offset.
pub(super) struct Backlog {
    ring: Vec<u8>,
    size: usize,
    /// The offset of the last byte. The first byte of a stream has the offset 1.
    end: u64,
    /// The number of bytes in the buffer.
    held: usize,
}

impl Backlog {
    /// Creates an empty backlog of `size` bytes that continues after the offset `end`.
    pub(super) fn new(size: usize, end: u64) -> Self {
        Backlog { ring: Vec::new(), size: size.max(1), end, held: 0 }
    }

    pub(super) fn size(&self) -> usize {
        self.size
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.ring.capacity()
    }

    pub(super) fn held(&self) -> usize {
        self.held
    }

    /// The offset of the oldest byte, or of the next byte if the backlog is empty.
    pub(super) fn first(&self) -> u64 {
        self.end - self.held as u64 + 1
    }

    /// Appends bytes, overwriting the oldest. If the buffer cannot be allocated, only the offset advances. O(bytes).
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.end += bytes.len() as u64;
        if self.ring.is_empty() {
            if !can_allocate_block(self.size.saturating_add(RESERVE)) {
                return;
            }
            self.ring = vec![0; self.size];
        }
        self.held = (self.held + bytes.len()).min(self.size);
        let kept = &bytes[bytes.len().saturating_sub(self.size)..];
        // The offset of a byte determines its index in the ring.
        let from = ((self.end - kept.len() as u64) % self.size as u64) as usize;
        let behind = kept.len().min(self.size - from);
        self.ring[from..from + behind].copy_from_slice(&kept[..behind]);
        self.ring[..kept.len() - behind].copy_from_slice(&kept[behind..]);
    }

    /// The bytes from `offset` on, as two slices. Returns `None` if the offset is outside the backlog.
    pub(super) fn since(&self, offset: u64) -> Option<(&[u8], &[u8])> {
        if offset < self.first() || offset > self.end + 1 {
            return None;
        }
        let count = (self.end + 1 - offset) as usize;
        if count == 0 {
            return Some((&[], &[]));
        }
        let from = ((offset - 1) % self.size as u64) as usize;
        let behind = count.min(self.size - from);
        Some((&self.ring[from..from + behind], &self.ring[..count - behind]))
    }

    /// Changes the size and keeps the last bytes that fit.
    pub(super) fn resize(&mut self, size: usize) {
        let kept = self.held.min(size);
        let kept = if is_room_for(kept) { kept } else { 0 };
        let (a, b) = self.since(self.end + 1 - kept as u64).unwrap_or_default();
        let bytes = [a, b].concat();
        *self = Backlog::new(size, self.end - kept as u64);
        if !bytes.is_empty() {
            self.push(&bytes);
        }
    }
}

impl crate::memory::Relocate for Backlog {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.ring);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_the_latest_bytes_across_wraparound() {
        let all: Vec<u8> = (0..=255).cycle().take(1000).collect();
        for step in [1, 3, 7, 10, 11, 40] {
            let mut backlog = Backlog::new(10, 5);
            assert_eq!(backlog.since(6), Some((&[][..], &[][..])));
            let mut end = 5;
            for piece in all.chunks(step) {
                backlog.push(piece);
                end += piece.len() as u64;
                for offset in end.saturating_sub(12)..=end + 2 {
                    let found = backlog.since(offset).map(|(a, b)| [a, b].concat());
                    let wanted = offset >= backlog.first() && offset <= end + 1;
                    let expected = wanted.then(|| all[(offset - 6) as usize..(end - 5) as usize].to_vec());
                    assert_eq!(found, expected, "step {step}, offset {offset} of {end}");
                }
            }
            backlog.resize(4);
            assert_eq!((backlog.held(), backlog.first()), (4, end - 3));
            assert_eq!(backlog.since(end - 1).map(|(a, b)| [a, b].concat()), Some(all[998..].to_vec()));
        }
    }

    #[test]
    fn only_the_offset_advances_if_allocation_fails() {
        let mut backlog = Backlog::new(isize::MAX as usize, 5);
        backlog.push(b"abc");
        assert_eq!((backlog.held(), backlog.first()), (0, 9));
        assert_eq!((backlog.since(8), backlog.since(9)), (None, Some((&[][..], &[][..]))));
        backlog.resize(10);
        backlog.push(b"def");
        assert_eq!(backlog.since(9).map(|(a, b)| [a, b].concat()), Some(b"def".to_vec()));
    }
}
