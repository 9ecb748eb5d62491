//! The steps that all edits of a list share.

use crate::collections::effect;
use crate::keyspace::{Class, Keys, ValueRef};
use crate::resp::Fault;
use crate::structures::list::{Fill, List};

/// The configured size of a node.
pub(super) fn fill(keys: &mut Keys) -> Fill {
    Fill::from_config(keys.space().limits.list)
}

/// Unfolds the parts of a list that `in_way` names.
#[inline(always)]
pub(super) fn unfold(keys: &mut Keys, key: &[u8], in_way: impl Fn(&List) -> Option<usize>) -> Result<(), Fault> {
    effect::unfold(keys, key, |value| Ok(if let ValueRef::List(list) = value { in_way(list) } else { None }))
}

/// Records the removal of `count` elements from a list. Deletes the key if the list is empty, and otherwise converts
/// the list back to a listpack if it is small enough.
pub fn note_removed(keys: &mut Keys, key: &[u8], event: &'static str, count: usize) {
    keys.modified(key, Class::LIST, event);
    keys.dirty(count as u64 - 1);
    if !keys.remove_if_empty(key) {
        let fill = fill(keys);
        if let Ok(Some(list)) = keys.list_mut(key) {
            list.shrink(fill);
        }
    }
}
