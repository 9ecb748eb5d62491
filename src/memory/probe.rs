//! Holds trial allocations, to find out what can be allocated at the same time.

use super::room_for;

/// Trial allocations, which are freed when this is dropped. Each one contains the previous one, so there can be any number.
#[derive(Default)]
pub struct Probe(Vec<Probe>);

impl Probe {
    /// Allocates `bytes` without the reserve, and returns whether that succeeded.
    pub fn take(&mut self, bytes: usize) -> bool {
        let Some(mut block) = room_for(bytes.div_ceil(size_of::<Probe>()).max(1)) else { return false };
        block.push(std::mem::take(self));
        // The compiler may remove an allocation that is never used, and assume that it succeeded.
        self.0 = std::hint::black_box(block);
        true
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        while let Some(mut previous) = self.0.pop() {
            std::mem::swap(&mut self.0, &mut previous.0);
        }
    }
}
