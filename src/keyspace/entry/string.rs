//! Modifies the string value of an existing key, as INCR and APPEND do, and keeps its expiry. A short string is stored
//! in the same allocation as its key, so a write may reallocate the entry. A string that is appended to or modified in
//! place first moves to its own buffer, which can keep spare capacity.

use super::body::{Body, Scratch, width};
use super::{BUFFER, Entry};
use crate::bytes::number::I64_TEXT;
use crate::keyspace::value::StrRef;

impl Entry {
    /// Releases the spare capacity of a string.
    pub(in crate::keyspace) fn trim_buffer(&mut self) {
        if self.kind() == BUFFER {
            self.buffer_mut().shrink_to_fit();
        }
    }
}

/// The string of an entry, opened for writing. Writes keep the entry's expiry.
pub struct StringMut<'e>(&'e mut Entry);

impl<'e> StringMut<'e> {
    /// The entry must hold a string.
    #[inline]
    pub(super) fn new(entry: &'e mut Entry) -> Self {
        StringMut(entry)
    }

    /// The current value.
    #[inline(never)]
    pub fn get(&self) -> StrRef<'_> {
        self.0.string().expect("what is not a string is not opened as one")
    }

    /// Stores an integer. It is written in place if the old value is an integer of the same width.
    #[inline]
    pub fn set_int(self, number: i64) {
        let (kind, width) = (self.0.kind() as usize, width(number));
        if kind != width {
            let deadline = self.0.deadline();
            drop(self.0.set(Body::Int(number), deadline));
            return;
        }
        let end = self.0.parts().value + width;
        let shift = 64 - 8 * width;
        // SAFETY: the eight bytes that end with the integer are inside the block, as in `Entry::string`. Those before
        // the integer are written back unchanged.
        unsafe {
            let word = self.0.at(end - 8).cast::<[u8; 8]>();
            let before = u64::from_le_bytes(word.read()) & !(u64::MAX << shift);
            word.write((before | (number as u64) << shift).to_le_bytes());
        }
    }

    /// Stores `bytes` as a string, even if they spell an integer.
    pub fn set_text(self, bytes: &[u8]) {
        let deadline = self.0.deadline();
        drop(self.0.set(Body::Text(bytes), deadline));
    }

    /// Returns the bytes for modifying and appending. They are moved into their own buffer, which keeps spare capacity.
    pub fn into_bytes(self) -> &'e mut Vec<u8> {
        let entry = self.0;
        if entry.kind() != BUFFER {
            let bytes = StringMut(entry).get().bytes(&mut [0; I64_TEXT]).to_vec();
            let deadline = entry.deadline();
            entry.set(Body::buffer(bytes, &mut Scratch::new()), deadline);
        }
        entry.buffer_mut()
    }
}
