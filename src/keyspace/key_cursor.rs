//! Turns a large key into the commands that recreate it on another node, for slot migration and `cachelet import`.
//!
//! A small key is one RESTORE. A large one is a DEL followed by ordinary commands of bounded size, such as RPUSH. The
//! target can therefore log and replicate each piece, and a partly imported key survives its restart. The cursor of the
//! value's type produces those commands (see `structures::export`), and the key's TTL follows them.

use super::{Entry, StrRef, ValueRef};
use crate::memory::allocated;
use crate::structures::export::{Commands, PIECE, Words, number, text};
use crate::structures::parts::StoredError;
use crate::structures::{hash, list, set, sorted_set, stream};

/// Values that take more memory than this are split.
const LARGE_KEY: usize = 20 << 10;

/// How much of a string has been exported. It goes from the end, so that the target allocates the whole string once.
#[derive(Clone, Copy, Default)]
struct StringCursor {
    sent_bytes: usize,
}

impl StringCursor {
    fn next<'e>(&mut self, key: &'e [u8], bytes: &'e [u8], out: &mut Commands<'e>) {
        let end = bytes.len().saturating_sub(self.sent_bytes);
        let start = end.saturating_sub(PIECE);
        if start < end {
            self.sent_bytes += end - start;
            out.push(vec![text("SETRANGE"), key.into(), number(start), bytes[start..end].into()]);
        }
    }
}

#[derive(Clone, Copy)]
#[allow(clippy::large_enum_variant, reason = "each step advances a copy, which must not allocate")]
enum ValueCursor {
    Str(StringCursor),
    List(list::ExportCursor),
    Hash(hash::ExportCursor),
    Set(set::ExportCursor),
    SortedSet(sorted_set::ExportCursor),
    Stream(stream::ExportCursor),
    #[cfg(feature = "json")]
    Json(crate::structures::json::ExportCursor),
}

impl ValueCursor {
    /// Returns `None` for a value that cannot be split.
    fn begin(value: ValueRef) -> Option<Self> {
        Some(match value {
            ValueRef::Str(_) => Self::Str(StringCursor::default()),
            ValueRef::List(_) => Self::List(list::ExportCursor::default()),
            ValueRef::Hash(_) => Self::Hash(hash::ExportCursor::START),
            ValueRef::Set(_) => Self::Set(set::ExportCursor::START),
            ValueRef::SortedSet(_) => Self::SortedSet(sorted_set::ExportCursor::default()),
            ValueRef::Stream(stream) => Self::Stream(stream::ExportCursor::begin(stream)?),
            #[cfg(feature = "json")]
            ValueRef::Json(_) => Self::Json(crate::structures::json::ExportCursor::START),
            ValueRef::Stored(_) => return None,
        })
    }

    fn next<'e>(&mut self, key: &'e [u8], value: ValueRef<'e>, out: &mut Commands<'e>) -> Result<(), StoredError> {
        match (self, value) {
            (Self::Str(cursor), ValueRef::Str(StrRef::Bytes(bytes))) => cursor.next(key, bytes, out),
            (Self::List(cursor), ValueRef::List(list)) => cursor.next(key, list, out)?,
            (Self::Hash(cursor), ValueRef::Hash(hash)) => cursor.next(key, hash, out),
            (Self::Set(cursor), ValueRef::Set(set)) => cursor.next(key, set, out),
            (Self::SortedSet(cursor), ValueRef::SortedSet(set)) => cursor.next(key, set, out)?,
            (Self::Stream(cursor), ValueRef::Stream(stream)) if cfg!(feature = "streams") => {
                cursor.next(key, stream, out)?
            }
            #[cfg(feature = "json")]
            (Self::Json(cursor), ValueRef::Json(document)) => cursor.next(key, document.root(), out),
            // Only a key that has changed in between has another type.
            _ => {}
        }
        Ok(())
    }
}

/// How much of a key has been sent. The key must not change in between.
#[derive(Clone, Copy)]
pub struct KeyCursor {
    /// It is `None` once the value and its TTL are complete.
    value: Option<ValueCursor>,
    /// Estimates of the elements and bytes that remain.
    elements_left: usize,
    bytes_left: usize,
}

impl KeyCursor {
    /// Starts a large key, whose first command must directly follow a DEL. Returns `None` for a key that needs a RESTORE.
    pub fn begin(entry: &Entry) -> Option<Self> {
        let in_parts = usize::try_from(entry.value().part_bytes()).unwrap_or(usize::MAX);
        let bytes_left = (entry.footprint(0) - allocated(entry.block_bytes())).saturating_add(in_parts);
        if bytes_left <= LARGE_KEY && in_parts == 0 {
            return None;
        }
        let value = ValueCursor::begin(entry.value())?;
        let elements_left = match entry.value() {
            ValueRef::Stream(stream) => stream::ExportCursor::count_elements(stream),
            value => value.len() * (1 + value.is_timed() as usize),
        };
        Some(KeyCursor { value: Some(value), elements_left, bytes_left })
    }

    /// The remaining work, as a number of small keys.
    pub fn weight(&self) -> usize {
        self.elements_left.max(self.bytes_left >> 10)
    }

    /// The next commands, or `None` when the key is complete. After an error, the cursor has not moved.
    pub fn next<'e>(&mut self, entry: &'e Entry) -> Result<Option<Vec<Words<'e>>>, StoredError> {
        let Some(mut moved) = self.value else { return Ok(None) };
        let mut out = Commands::default();
        moved.next(entry.key(), entry.value(), &mut out)?;
        if out.list.is_empty() {
            let Some(at) = entry.expire_at() else { return Ok(None) };
            out.push(vec![text("PEXPIREAT"), entry.key().into(), number(at)]);
            self.value = None;
        } else {
            self.value = Some(moved);
        }
        self.elements_left = self.elements_left.saturating_sub(out.elements);
        self.bytes_left = self.bytes_left.saturating_sub(out.bytes);
        Ok(Some(out.list))
    }
}
