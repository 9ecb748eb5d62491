//! The member names of one object, packed into pages.
//!
//! ```text
//! page      length, bytes | length, bytes | …       a length is one byte, or 255 and four more
//! name ID   page << 14 | offset                     a name that is longer than a page has one to itself
//! ```

use super::Result;
use super::block::Block;
use crate::memory::Mover;

const OFFSET_BITS: u32 = 14;
const PAGE: usize = 1 << OFFSET_BITS;

/// Marks a name whose length follows in four bytes.
pub(super) const LONG: u8 = 255;

#[derive(Default)]
pub(super) struct Names {
    /// The page that new names are added to.
    last: Block<u8>,
    /// The earlier pages, with their total heap bytes.
    full: Block<Block<u8>, [u8; 4]>,
}

/// The bytes that a name takes in its page.
pub(super) fn stored_size(name: &[u8]) -> usize {
    name.len() + if name.len() < LONG as usize { 1 } else { 5 }
}

impl Names {
    #[inline(always)]
    pub(super) fn get(&self, id: u32) -> &[u8] {
        let page = self.full.get((id >> OFFSET_BITS) as usize).unwrap_or(&self.last);
        match &page[id as usize % PAGE..] {
            [LONG, a, b, c, d, rest @ ..] => &rest[..u32::from_le_bytes([*a, *b, *c, *d]) as usize],
            [length, rest @ ..] => &rest[..*length as usize],
            [] => &[],
        }
    }

    /// All names, if they are in one page. An ID is then the offset of a name's length.
    pub(super) fn only_page(&self) -> Option<&[u8]> {
        self.full.is_empty().then_some(&self.last)
    }

    /// Stores a name and returns its ID. If the page has to grow, it gets `spare` extra bytes.
    pub(super) fn add(&mut self, name: &[u8], spare: usize) -> Result<u32> {
        if !self.last.is_empty() && self.last.len() + stored_size(name) > PAGE {
            self.full.reserve(1, 0)?;
            self.last.shrink();
            let bytes = self.bytes_in_full_pages() + self.last.heap_bytes();
            *self.full.extra_mut().expect("room for a page") = (bytes as u32).to_le_bytes();
            self.full.push(std::mem::take(&mut self.last));
        }
        self.last.reserve(stored_size(name), spare)?;
        let id = (self.full.len() << OFFSET_BITS | self.last.len()) as u32;
        self.last.push(name.len().min(LONG as usize) as u8);
        if name.len() >= LONG as usize {
            self.last.extend(&(name.len() as u32).to_le_bytes());
        }
        self.last.extend(name);
        Ok(id)
    }

    /// A copy of the result of [`Names::only_page`], without spare capacity. The IDs stay the same.
    pub(super) fn from_page(page: &[u8]) -> Result<Self> {
        let mut last = Block::with_capacity(page.len())?;
        last.extend(page);
        Ok(Names { last, full: Block::default() })
    }

    /// Removes all names, and keeps the capacity of the last page.
    pub(super) fn clear(&mut self) {
        self.full = Block::default();
        self.last.truncate(0);
    }

    pub(super) fn shrink(&mut self) {
        self.last.shrink();
    }

    fn bytes_in_full_pages(&self) -> usize {
        self.full.extra().map_or(0, |&bytes| u32::from_le_bytes(bytes) as usize)
    }

    /// O(1).
    pub(super) fn heap_bytes(&self) -> usize {
        self.last.heap_bytes() + self.full.heap_bytes() + self.bytes_in_full_pages()
    }

    pub(super) fn relocate(&mut self, mover: &mut Mover) {
        self.last.relocate(mover);
        self.full.relocate(mover);
        self.full.iter_mut().for_each(|page| page.relocate(mover));
    }
}
