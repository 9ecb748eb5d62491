//! Turns a list into RPUSH commands of bounded size. `structures::export` describes such cursors.

use super::{End, List};
use crate::structures::export::{ARGUMENT, Commands, Element, PIECE, copy, word};
use crate::structures::parts::StoredError;

/// How much of a list has been exported.
#[derive(Clone, Copy, Default)]
pub struct ExportCursor {
    index: usize,
}

impl ExportCursor {
    /// Adds the next command, unless the list is complete.
    pub fn next<'v>(&mut self, key: &'v [u8], list: &'v List, out: &mut Commands<'v>) -> Result<(), StoredError> {
        if self.index >= list.len() {
            return Ok(());
        }
        let elements: &mut dyn Iterator<Item = Element> = if list.has_parts() {
            &mut copy_elements(list, self.index)?.into_iter()
        } else {
            &mut list.iter_from(self.index, End::Front).map(|item| (word(item), None))
        };
        self.index += out.fill("RPUSH", key, elements);
        Ok(())
    }
}

/// Copies the elements for one command, from an index on.
fn copy_elements<'v>(list: &List, index: usize) -> Result<Vec<Element<'v>>, StoredError> {
    let mut elements = Vec::new();
    let mut size = 0;
    list.visit(index, End::Front, |item| {
        size += item.len() + ARGUMENT;
        elements.push(copy(word(item)).map(|element| (element, None)));
        size < PIECE
    })?;
    elements.into_iter().collect()
}
