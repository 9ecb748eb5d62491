//! The fast path for the most common paths, such as `$.a.b[2]`: it follows the text directly, without allocating.

use super::is_legacy;
use super::syntax::is_name_byte;
use crate::bytes::number::parse_i64;
use crate::structures::json::Node;

/// The maximum number of steps that the fast path handles.
const MAX_STEPS: usize = 12;

/// The location of a value that is not deeply nested.
#[derive(Clone, Copy, Default)]
pub struct ShortLocation {
    positions: [u32; MAX_STEPS],
    length: usize,
}

impl ShortLocation {
    pub(super) fn positions(&self) -> &[u32] {
        &self.positions[..self.length]
    }
}

/// The only match of a path that consists of unquoted names and non-negative indexes. Returns `None` for any other
/// path, and if there is no match. The caller must then parse the path.
pub fn follow<'d>(text: &[u8], root: &'d Node) -> Option<(&'d Node, ShortLocation)> {
    let (mut node, mut location) = (root, ShortLocation::default());
    // Skip the `$` or lone `.` that stands for the root.
    let mut at = (!is_legacy(text) || text == b".") as usize;
    while at < text.len() {
        let mut end = at + 1;
        while end < text.len() && is_name_byte(text[end]) {
            end += 1;
        }
        let token = &text[at + 1..end];
        let position = match (text[at], node) {
            (b'.', Node::Object(object)) if !token.is_empty() => object.find(token)?,
            (b'[', Node::Array(items)) if text.get(end) == Some(&b']') => {
                end += 1;
                usize::try_from(parse_i64(token)?).ok().filter(|&index| index < items.len())?
            }
            _ => return None,
        };
        *location.positions.get_mut(location.length)? = position as u32;
        (node, at) = (node.child(position), end);
        location.length += 1;
    }
    (!text.is_empty()).then_some((node, location))
}
