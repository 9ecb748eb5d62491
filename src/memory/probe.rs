//! Finds out whether several allocations fit at the same time, by making them and freeing them again. The number of
//! free bytes cannot answer that in a fragmented heap. Trial allocations never use the allocator's emergency reserve.

use super::room_for;

/// Trial allocations, which are freed when this is dropped. They form a linked list, so that tracking them allocates
/// nothing more: each block starts with the vector that owns the previous block, or with an empty vector.
#[derive(Default)]
pub struct Probe(Vec<u8>);

impl Probe {
    /// Allocates `bytes` without the reserve, and returns whether that succeeded.
    pub fn take(&mut self, bytes: usize) -> bool {
        let Some(mut block) = room_for::<u8>(bytes.max(size_of::<Vec<u8>>())) else { return false };
        // SAFETY: the block has room for a vector.
        unsafe { block.as_mut_ptr().cast::<Vec<u8>>().write_unaligned(std::mem::take(&mut self.0)) };
        // The compiler may remove an allocation that is never used, and assume that it succeeded.
        self.0 = std::hint::black_box(block);
        true
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        while self.0.capacity() > 0 {
            // SAFETY: `take` wrote a vector there, which is read only once.
            self.0 = unsafe { self.0.as_ptr().cast::<Vec<u8>>().read_unaligned() };
        }
    }
}
