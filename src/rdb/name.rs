//! Holds the name of a key while its value is being decoded. Inserting the key copies the name, and aborts if memory
//! runs out. So the memory for the copies of a long name is allocated before the value can take it, and is freed just
//! before the key is inserted.

use super::UNIT;
use super::read::{Read, Reader};
use crate::memory::room_for;

/// Copies of a name up to this length fit in the memory that the reader checks for anyway.
const SHORT: usize = 4 << 10;

/// A key's name, with memory reserved for storing the key.
#[derive(Default)]
pub struct Name {
    bytes: Vec<u8>,
    reserved: Vec<u8>,
}

impl Name {
    /// The name.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Replaces the name with a copy of `bytes`.
    pub fn set(&mut self, bytes: &[u8], reader: &mut Reader) -> Read<()> {
        self.clear();
        if bytes.len() > SHORT {
            self.bytes = allocate(bytes.len(), 0, reader)?;
        }
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    /// Holds the memory for the `copies` of the name that storing its key will make, and for a new database's `table`.
    pub fn hold_place(&mut self, copies: usize, table: usize, reader: &mut Reader) -> Read<()> {
        let length = self.bytes().len();
        if length <= SHORT {
            reader.reserve(length * (copies + 1))?;
            if table > 0 {
                self.reserved = allocate(table, 0, reader)?;
            }
            return Ok(());
        }
        // The key's table may grow first, and take some of the reserved memory.
        let reserved = allocate(length.saturating_mul(copies).saturating_add(UNIT + table), length, reader);
        self.reserved = reserved.inspect_err(|_| self.clear())?;
        Ok(())
    }

    /// Frees the reserved memory. Call it just before the key is stored.
    pub fn free_place(&mut self) {
        self.reserved = Vec::new();
    }

    /// Forgets the name, and frees the memory of a long one.
    pub fn clear(&mut self) {
        match self.bytes.len() > SHORT {
            true => *self = Name::default(),
            false => self.bytes.clear(),
        }
    }
}

/// Allocates `bytes`. A retry also has to allocate `held` bytes again.
fn allocate(bytes: usize, held: usize, reader: &mut Reader) -> Read<Vec<u8>> {
    room_for(bytes).map_or_else(|| reader.out_of_memory(bytes.saturating_add(held)), Ok)
}
