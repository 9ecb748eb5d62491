//! Finds the end of a value without decoding it, from a description of its type. `decode.rs` and `stream.rs` read the same layouts.
//!
//! ```text
//! s a string    l a length    8 eight bytes    t a score as text    ( ) a count, and that many repetitions
//! ```

use super::read::{Read, Reader};
use super::skip::string_size;
use super::types;

/// The deepest nesting of repetitions: the IDs of a consumer of a group.
const MAX_DEPTH: usize = 3;

/// A position in a value.
pub(super) struct Layout {
    /// The items that are left.
    items: &'static [u8],
    /// For each open repetition, its first item and the number of rounds that have yet to begin.
    repetitions: [(&'static [u8], u64); MAX_DEPTH],
    depth: usize,
}

impl Layout {
    /// The start of a value. Returns `None` for modules, arrays and unknown types.
    pub(super) fn of(kind: u8, is_valkey: bool) -> Option<Self> {
        use types::*;
        let items: &[u8] = match kind {
            VALKEY_HASH_2 if is_valkey => b"(ss8)",
            _ if is_valkey && kind > VALKEY_HASH_2 => return None,
            STRING | HASH_ZIPMAP..=HASH_ZIPLIST => b"s",
            HASH_LISTPACK | ZSET_LISTPACK | SET_LISTPACK | HASH_LISTPACK_EX_PRE_GA => b"s",
            HASH_LISTPACK_EX => b"8s",
            LIST | SET | LIST_QUICKLIST => b"(s)",
            LIST_QUICKLIST_2 => b"(ls)",
            ZSET => b"(st)",
            ZSET_2 => b"(s8)",
            HASH => b"(ss)",
            HASH_METADATA_PRE_GA => b"(lss)",
            HASH_METADATA => b"8(lss)",
            // Nodes, counters, groups with their deliveries and consumers, and idempotent producers. An ID is ll or 88.
            STREAM_LISTPACKS => b"(ss)lll(sll(888l)(s8(88)))",
            STREAM_LISTPACKS_2 => b"(ss)llllllll(slll(888l)(s8(88)))",
            STREAM_LISTPACKS_3 => b"(ss)llllllll(slll(888l)(s88(88)))",
            STREAM_LISTPACKS_4 => b"(ss)llllllll(slll(888l)(s88(88)))ll(s(sll))ll",
            STREAM_LISTPACKS_5 => b"(ss)llllllll(slll(888l)(s88(88))(88))ll(s(sll))ll",
            _ => return None,
        };
        Some(Layout { items, repetitions: [(&[], 0); MAX_DEPTH], depth: 0 })
    }

    /// Reads the header of the next item, and returns the number of bytes that follow it, or `None` at the end. An error
    /// changes nothing.
    pub(super) fn item(&mut self, reader: &mut Reader) -> Read<Option<u64>> {
        let Some((item, mut rest)) = self.items.split_first() else { return Ok(None) };
        let bytes = match item {
            b's' => string_size(reader)?,
            b'l' => reader.length().map(|_| 0)?,
            b'8' => 8,
            // Higher numbers stand for NaN and the infinities.
            b't' => reader.byte().map(|length| if length < 253 { length.into() } else { 0 })?,
            b'(' => {
                self.repetitions[self.depth] = (rest, reader.length()?);
                self.depth += 1;
                // The closing parenthesis begins every round, because there may be none.
                rest = closing(rest);
                0
            }
            _ => {
                match &mut self.repetitions[self.depth - 1] {
                    (_, 0) => self.depth -= 1,
                    (first, rounds) => (rest, *rounds) = (*first, *rounds - 1),
                }
                0
            }
        };
        self.items = rest;
        Ok(Some(bytes))
    }
}

/// Advances to the parenthesis that closes the current repetition.
fn closing(mut items: &[u8]) -> &[u8] {
    loop {
        items = match items {
            [b'(', rest @ ..] => &closing(rest)[1..],
            [b')', ..] | [] => return items,
            [_, rest @ ..] => rest,
        };
    }
}
