//! Memory and step accounting.
//!
//! A failed allocation aborts a WebAssembly instance, so a script must be stopped before one occurs. Large allocations
//! are checked individually. Small ones rely on the allocator's reserve, which is checked long before they can use it up.
//!
//! Every allocation whose size or count a script controls must go through this module.

use super::heap::{Fault, Heap};
use super::number;
use super::table::{charge_deferred, take_deferred_steps};
use super::value::Value;
use crate::memory::{self, RESERVE};

/// The size of a large allocation, and the number of bytes allocated between two checks of the host's memory.
pub(super) const LARGE: usize = 16 << 10;

/// Steps by which an operation that cannot be suspended may exceed its run. Enough to process a full heap once.
pub(super) const MAX_OVERRUN: i64 = 64_000_000;

/// Spare bytes that [`Heap::make_room`] leaves for unchecked writes, such as a formatted number or punctuation.
const PADDING: usize = 512;

/// Shortens a script's string for quoting in an error message, so that it can be copied without checks.
pub fn excerpt(text: &[u8]) -> &[u8] {
    &text[..text.len().min(4096)]
}

/// Reserves exactly `additional` items, or fails if the host lacks the memory.
pub(super) fn try_reserve<T>(items: &mut Vec<T>, additional: usize) -> Result<(), Fault> {
    if items.len() + additional < LARGE / size_of::<T>() {
        return items.try_reserve_exact(additional).map_err(|_| Fault::Memory);
    }
    memory::sparing(|| items.try_reserve_exact(additional)).map_err(|_| Fault::Memory)
}

impl Heap {
    /// Accounts for an allocation that is about to happen.
    #[inline(never)]
    pub fn take(&mut self, bytes: usize) -> Result<(), Fault> {
        self.check_limit(bytes)?;
        self.host_room_for(bytes)?;
        self.count(bytes);
        Ok(())
    }

    /// Accounts for an allocation that has already succeeded or is fallible.
    pub fn adopt(&mut self, bytes: usize) -> Result<(), Fault> {
        self.check_limit(bytes)?;
        self.check_host(bytes)?;
        self.count(bytes);
        Ok(())
    }

    #[inline(always)]
    fn count(&mut self, bytes: usize) {
        self.steps -= (bytes >> 6) as i64;
        self.used += bytes;
    }

    /// Checks that one block of `bytes` can be allocated, without accounting for it.
    pub fn room_for(&self, bytes: usize) -> Result<(), Fault> {
        self.check_limit(bytes)?;
        self.host_room_for(bytes)
    }

    /// Like [`Heap::room_for`], for memory that the Lua limit does not cover.
    #[inline(always)]
    pub fn host_room_for(&self, bytes: usize) -> Result<(), Fault> {
        if bytes < LARGE {
            return self.check_host(bytes);
        }
        self.probe(bytes)
    }

    #[cold]
    fn probe(&self, bytes: usize) -> Result<(), Fault> {
        // This may refill the allocator's reserve, which must not happen between the probe and the real allocation.
        self.poll_host()?;
        let _block = std::hint::black_box(memory::room_for::<u8>(bytes)).ok_or(Fault::Memory)?;
        self.poll_host()
    }

    #[inline(always)]
    fn check_limit(&self, bytes: usize) -> Result<(), Fault> {
        if bytes > self.limit.saturating_sub(self.used) {
            return Err(Fault::Memory);
        }
        Ok(())
    }

    #[inline(always)]
    fn check_host(&self, bytes: usize) -> Result<(), Fault> {
        self.unchecked.set(self.unchecked.get().saturating_add(bytes));
        if self.unchecked.get() < LARGE {
            return Ok(());
        }
        self.poll_host()
    }

    /// Fails if the host is nearly out of memory. Otherwise schedules a collection before garbage can fill the rest.
    #[cold]
    fn poll_host(&self) -> Result<(), Fault> {
        if let Some(usage) = self.host_usage.map(|source| source()) {
            let free = usage.ungrown() + usage.heap.saturating_sub(usage.used + RESERVE);
            let free = free.checked_sub(RESERVE / 2).filter(|_| !usage.exhausted).ok_or(Fault::Memory)?;
            self.threshold.set(self.threshold.get().min(self.threshold_for(free)));
        }
        self.unchecked.set(0);
        Ok(())
    }

    /// The heap size at which to collect, given `free` bytes. The lower bound stops a full heap from collecting constantly.
    pub fn threshold_for(&self, free: usize) -> usize {
        self.used + (free / 2).max(self.used / 32)
    }

    /// Reserves `additional` items in a temporary vector. The vector must fit within the limit, but is not added to `used`.
    #[inline(always)]
    pub fn reserve<T>(&self, items: &mut Vec<T>, additional: usize) -> Result<(), Fault> {
        if items.capacity() - items.len() >= additional {
            return Ok(());
        }
        self.grow(size_of::<T>(), items.len(), additional, &mut |count| try_reserve(items, count))
    }

    /// Doubles a vector, or grows it by less if memory is short. Not generic, to keep the code small.
    #[inline(never)]
    fn grow(
        &self,
        size: usize,
        length: usize,
        additional: usize,
        reserve: &mut dyn FnMut(usize) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        for count in [length, length / 16] {
            let count = count.max(additional);
            if self.check_limit(length.saturating_add(count).saturating_mul(size)).is_ok() && reserve(count).is_ok() {
                charge_deferred(count * size / 64);
                return self.check_host(count * size);
            }
        }
        Err(Fault::Memory)
    }

    /// Reserves `bytes` plus [`PADDING`] in an output buffer. A small buffer is left to grow on its own.
    #[inline]
    pub fn make_room(&self, out: &mut Vec<u8>, bytes: usize) -> Result<(), Fault> {
        if out.len() + bytes < PADDING {
            return Ok(());
        }
        self.reserve(out, bytes + PADDING)
    }

    /// Appends bytes to an output buffer.
    pub fn append(&self, out: &mut Vec<u8>, bytes: &[u8]) -> Result<(), Fault> {
        self.make_room(out, bytes.len())?;
        out.extend_from_slice(bytes);
        Ok(())
    }

    /// Appends a string or a number to an output buffer. Returns false for other types.
    pub fn append_value(&self, out: &mut Vec<u8>, value: Value) -> Result<bool, Fault> {
        if value.is_string() {
            self.append(out, self.strings.bytes(value))?;
        } else if value.is_number() {
            self.make_room(out, 0)?;
            number::push(out, value.raw_number());
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// Makes a temporary copy, and charges the steps for parsing it.
    pub fn copy(&self, bytes: &[u8]) -> Result<Vec<u8>, Fault> {
        self.room_for(bytes.len())?;
        charge_deferred(bytes.len() / 4);
        Ok(bytes.to_vec())
    }

    /// Charges steps in an operation that cannot be suspended, and fails once it has taken too long.
    pub fn work(&mut self, steps: usize) -> Result<(), Fault> {
        self.steps -= steps as i64 + take_deferred_steps();
        if self.steps < -MAX_OVERRUN {
            return Err(Fault::Overrun);
        }
        Ok(())
    }
}
