//! Encodes and checks frames, the records that stored objects consist of. The parent module has the layout.
//!
//! A frame has a length, a checksum, a kind and a format version, so that recovery can tell intact data from a torn or
//! corrupt write, and from data of a later release. The helpers at the end read and write its fields in postcard, a
//! compact serde format.

use super::{EXTENDED_VERSION, ON_DEMAND_VERSION, PAGED_VERSION, PARTS_VERSION, STORED_VERSION, VERSION};
use crate::keyspace::Ledger;
use crate::rdb::crc64;
use serde::{Deserialize, Serialize};

/// Bytes before a frame's payload.
pub(super) const HEAD: usize = 12;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Manifest = b'M' as isize,
    Segment = b'S' as isize,
    Log = b'L' as isize,
    Patch = b'P' as isize,
}

/// Why a frame cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FrameError {
    /// The checksum, length or contents are wrong.
    Corrupt,
    /// The frame is intact, but has this newer format version.
    Newer(u8),
}

/// Appends a blank header and starts the payload. Returns the offset for [`seal`].
pub(super) fn begin(out: &mut Vec<u8>, kind: Kind) -> usize {
    let start = out.len();
    out.extend_from_slice(&[0; HEAD]);
    let version = match kind {
        Kind::Segment => VERSION,
        Kind::Patch => ON_DEMAND_VERSION,
        Kind::Manifest | Kind::Log => EXTENDED_VERSION,
    };
    out.extend_from_slice(&[kind as u8, version]);
    start
}

/// Fills in the length and checksum of the frame that began at `start`.
pub(super) fn seal(out: &mut [u8], start: usize) {
    let sum = crc64(0, &out[start + HEAD..]);
    let length = (out.len() - start - HEAD) as u32;
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
    out[start + 4..start + HEAD].copy_from_slice(&sum.to_le_bytes());
}

/// The payload length and the checksum of a frame with at least [`HEAD`] bytes.
pub(super) fn head(bytes: &[u8]) -> (u64, u64) {
    let length = u32::from_le_bytes(bytes[..4].try_into().expect("four bytes"));
    (length.into(), u64::from_le_bytes(bytes[4..HEAD].try_into().expect("eight bytes")))
}

/// Whether this release reads a format version. Formats 2 and 3 changed only the manifest.
pub(super) fn is_known(kind: Kind, version: u8) -> bool {
    match version {
        1 | VERSION => true,
        2 | 3 => kind == Kind::Manifest,
        ON_DEMAND_VERSION => kind != Kind::Segment,
        EXTENDED_VERSION => matches!(kind, Kind::Manifest | Kind::Log),
        STORED_VERSION..=PARTS_VERSION => crate::keyspace::STORES_VALUES && matches!(kind, Kind::Manifest | Kind::Log),
        _ => false,
    }
}

/// Appends the ledger of the stored values, which turns the frame that began at `start` from format 6 into format 7, 8 or 10.
pub(super) fn put_ledger(out: &mut Vec<u8>, start: usize, ledger: Option<Ledger>) {
    if let Some(ledger) = ledger.filter(|_| crate::keyspace::STORES_VALUES) {
        out[start + HEAD + 1] = match ledger {
            Ledger { has_parts: true, .. } => PARTS_VERSION,
            Ledger { has_pages: true, .. } => PAGED_VERSION,
            _ => STORED_VERSION,
        };
        put(out, &ledger);
    }
}

/// Reads the ledger that a frame of this format has. Returns `None` if it is invalid.
pub(super) fn take_ledger(bytes: &mut &[u8], version: u8) -> Option<Option<Ledger>> {
    match version {
        STORED_VERSION..=PARTS_VERSION if crate::keyspace::STORES_VALUES => take(bytes).map(|ledger| {
            Some(Ledger { has_pages: version >= PAGED_VERSION, has_parts: version > PAGED_VERSION, ..ledger })
        }),
        _ => Some(None),
    }
}

/// Reads an object that consists of one frame, and returns its format version and body.
pub(super) fn read(bytes: &[u8], kind: Kind) -> Result<(u8, &[u8]), FrameError> {
    let (start, payload) = bytes.split_at_checked(HEAD).ok_or(FrameError::Corrupt)?;
    match *payload {
        _ if head(start) != (payload.len() as u64, crc64(0, payload)) => Err(FrameError::Corrupt),
        [found, version, ..] if found == kind as u8 => match is_known(kind, version) {
            true => Ok((version, &payload[2..])),
            false => Err(FrameError::Newer(version)),
        },
        _ => Err(FrameError::Corrupt),
    }
}

/// Appends a value in postcard encoding.
#[inline]
pub(super) fn put<T: Serialize>(out: &mut Vec<u8>, value: &T) {
    postcard::to_extend(value, out).expect("a Vec takes everything");
}

/// Reads a value in postcard off the front of `bytes`.
#[inline]
pub(super) fn take<'b, T: Deserialize<'b>>(bytes: &mut &'b [u8]) -> Option<T> {
    let (value, rest) = postcard::take_from_bytes(bytes).ok()?;
    *bytes = rest;
    Some(value)
}

/// Appends an unsigned number, as postcard would.
#[inline]
pub(super) fn put_number(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Appends a length and the bytes, as postcard would.
#[inline]
pub(super) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_number(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}
