//! The bytes of a sequence of pieces, in a leaf, an index page or a splice. Numbers are varints, as in postcard.
//!
//! ```text
//! pieces:  piece×
//! piece:   base ms | base seq | tag | length | bytes
//! tag:     0 a listpack as in RDB, 1 a plain element, 2 a part's summary and tombstones in postcard
//! ```

use super::{Node, Part, PartStore, Piece, PieceRef};
use crate::memory::note_element;
use crate::structures::listpack::Listpack;
use crate::structures::stream::{HUGE_NODE, StreamId};

const PACK: u64 = 0;
const PLAIN: u64 = 1;
const PART: u64 = 2;

/// The most bytes of a piece before its contents.
const HEADER_BYTES: usize = 32;

/// Appends a number.
pub fn put_number(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Reads a number off the front of `bytes`.
pub fn take_number(bytes: &mut &[u8]) -> Option<u64> {
    let (number, rest) = postcard::take_from_bytes(bytes).ok()?;
    *bytes = rest;
    Some(number)
}

/// An upper bound on the bytes that [`encode`] appends.
pub(super) fn max_size((_, node): PieceRef) -> usize {
    HEADER_BYTES
        + match node {
            Node::Pack(pack) => pack.byte_len(),
            Node::Plain(bytes) => bytes.len(),
            Node::Part(part) => part.max_encoded_size(),
        }
}

/// Appends a piece.
pub(super) fn encode(out: &mut Vec<u8>, (base, node): PieceRef) {
    let mut header = |tag, length: usize| [base.ms, base.seq, tag, length as u64].map(|number| put_number(out, number));
    match node {
        Node::Pack(pack) => {
            header(PACK, pack.byte_len());
            pack.visit_bytes(&mut |bytes| out.extend_from_slice(bytes));
        }
        Node::Plain(bytes) => {
            header(PLAIN, bytes.len());
            out.extend_from_slice(bytes);
        }
        Node::Part(part) => {
            let bytes = part.encode();
            header(PART, bytes.len());
            out.extend_from_slice(&bytes);
        }
    }
}

/// Reads all pieces. Returns `None` if they are malformed.
pub(super) fn decode(store: &PartStore, mut bytes: &[u8]) -> Option<Vec<Piece>> {
    let mut pieces = Vec::new();
    while !bytes.is_empty() {
        let base = StreamId::new(take_number(&mut bytes)?, take_number(&mut bytes)?);
        let tag = take_number(&mut bytes)?;
        let length = usize::try_from(take_number(&mut bytes)?).ok()?;
        let (contents, rest) = bytes.split_at_checked(length)?;
        let node = match tag {
            PACK if length > HUGE_NODE => Node::Pack(Listpack::from_bytes_with_backlens(contents)?),
            PACK => Node::Pack(Listpack::from_bytes(contents)?),
            PLAIN => Node::Plain(contents.into()),
            PART => Node::Part(Part::decode(store, contents)?),
            _ => return None,
        };
        note_element(length);
        pieces.push((base, node));
        bytes = rest;
    }
    Some(pieces)
}
