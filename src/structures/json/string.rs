//! JSON strings. A string is stored in its node, in one block, or in pages, depending on its length.

use super::block::Block;
use super::paged::Paged;
use super::{Node, Result, grow};
use crate::bytes::short::copy_inlined;
use std::borrow::Cow;
use std::cmp::Ordering;

/// The longest string that is stored in its node.
pub(super) const SHORT: usize = 7;

/// The longest string that is stored in one block.
const MAX_CONTIGUOUS: usize = 32 << 10;

impl Node {
    /// A string, which must be UTF-8.
    pub fn string(bytes: &[u8]) -> Result<Self> {
        if bytes.len() > SHORT {
            return Node::joined(&[], bytes);
        }
        let mut short = [0; SHORT];
        // SAFETY: the string is no longer than the array. `copy_from_slice` would call out of the wasm module.
        unsafe { copy_inlined(bytes.as_ptr(), short.as_mut_ptr(), bytes.len()) };
        Ok(Node::Short(short, bytes.len() as u8))
    }

    fn joined(first: &[u8], second: &[u8]) -> Result<Self> {
        let length = first.len() + second.len();
        if length > MAX_CONTIGUOUS {
            let mut pages = Paged::default();
            pages.reserve(length, 0)?;
            pages.extend(first);
            pages.extend(second);
            return Ok(Node::Long(pages));
        }
        let mut text = Block::with_capacity(length)?;
        if !first.is_empty() {
            text.extend(first);
        }
        text.extend(second);
        Ok(Node::Text(text))
    }

    /// Its length in bytes, if it is a string.
    pub fn string_length(&self) -> Option<usize> {
        match self {
            Node::Short(_, length) => Some(*length as usize),
            Node::Text(text) => Some(text.len()),
            Node::Long(pages) => Some(pages.len()),
            _ => None,
        }
    }

    /// The bytes of a string from `offset` on, as far as they are contiguous. They may end inside a character. The
    /// result is empty only at the end of the string, and for other values.
    pub fn run_at(&self, offset: usize) -> &[u8] {
        match self {
            Node::Short(bytes, length) => &bytes[offset..*length as usize],
            Node::Text(text) => &text[offset..],
            Node::Long(pages) => pages.run_at(offset),
            _ => &[],
        }
    }

    /// Visits the bytes of a string from `offset` on.
    pub fn visit_runs(&self, mut offset: usize, visit: &mut dyn FnMut(&[u8])) {
        while let run @ [_, ..] = self.run_at(offset) {
            visit(run);
            offset += run.len();
        }
    }

    /// Its bytes, if it is a string. A long one is copied.
    pub fn to_bytes(&self) -> Result<Option<Cow<'_, [u8]>>> {
        let Node::Long(pages) = self else { return Ok(self.string_length().map(|_| self.run_at(0).into())) };
        let mut bytes = Vec::new();
        grow(&mut bytes, pages.len())?;
        self.visit_runs(0, &mut |run| bytes.extend_from_slice(run));
        Ok(Some(bytes.into()))
    }

    /// A copy of a string.
    pub(super) fn copy_string(&self) -> Result<Node> {
        let Node::Long(original) = self else { return Node::string(self.run_at(0)) };
        let mut pages = Paged::default();
        pages.reserve(original.len(), 0)?;
        self.visit_runs(0, &mut |run| pages.extend(run));
        Ok(Node::Long(pages))
    }

    /// Compares the bytes of two values, if both are strings.
    pub(super) fn compare_strings(&self, other: &Node) -> Option<Ordering> {
        let (lengths, mut offset) = ((self.string_length()?, other.string_length()?), 0);
        loop {
            let (a, b) = (self.run_at(offset), other.run_at(offset));
            let common = a.len().min(b.len());
            match a[..common].cmp(&b[..common]) {
                Ordering::Equal if common > 0 => offset += common,
                order => return Some(order.then(lengths.0.cmp(&lengths.1))),
            }
        }
    }

    /// Appends to a string. On failure nothing changes. If the string needs another form, the old node is returned.
    pub(super) fn append(&mut self, more: &[u8]) -> Result<Option<Node>> {
        match self {
            Node::Long(pages) => {
                pages.reserve(more.len(), 0).inspect_err(|_| pages.shrink())?;
                pages.extend(more);
            }
            Node::Text(text) if text.len() + more.len() <= MAX_CONTIGUOUS => {
                text.reserve(more.len(), 0)?;
                text.extend(more);
            }
            _ => {
                let joined = Node::joined(self.run_at(0), more)?;
                return Ok(Some(std::mem::replace(self, joined)));
            }
        }
        Ok(None)
    }

    /// Truncates a string to a length that it had in its current representation, and frees spare capacity.
    pub(super) fn truncate(&mut self, length: usize) {
        match self {
            Node::Text(text) => {
                text.truncate(length);
                text.shrink();
            }
            Node::Long(pages) => {
                (length..pages.len()).for_each(|_| _ = pages.pop());
                pages.shrink();
            }
            _ => {}
        }
    }
}
