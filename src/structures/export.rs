//! The code that the export cursors of all types share.
//!
//! Each type has an `ExportCursor`, which turns a large value into ordinary commands of bounded size, such as RPUSH. Its
//! `next` adds the following [`Commands`], or none once the value is complete. The value's elements must not change in
//! between. After an error, the cursor must be discarded, so a caller that retries advances a copy.

use super::dict::{Dict, Keyed, SEGMENT_ITEMS};
use super::listpack::Item;
use super::pair::Pair;
use super::parts::StoredError;
use crate::memory::copy_sparing;
use std::borrow::Cow;

/// A command ends once its elements have this many bytes.
pub const PIECE: usize = 16 << 10;

/// The bytes that an argument is counted as, in addition to its length.
pub(super) const ARGUMENT: usize = 64;

/// An argument of a command. It borrows from the value if it can, because an element may be too large to copy.
pub type Word<'v> = Cow<'v, [u8]>;

/// A command's name and arguments.
pub type Words<'v> = Vec<Word<'v>>;

/// The one or two arguments for an element of a collection.
pub(super) type Element<'v> = (Word<'v>, Option<Word<'v>>);

/// The output of one step of a cursor.
#[derive(Default)]
pub struct Commands<'v> {
    /// The commands, in the order in which they must run.
    pub list: Vec<Words<'v>>,
    /// About how many of the value's elements they cover, for estimates of progress.
    pub elements: usize,
    /// About how many of the value's bytes they cover.
    pub bytes: usize,
}

impl<'v> Commands<'v> {
    /// Adds a command.
    pub fn push(&mut self, words: Words<'v>) {
        self.bytes += words.iter().map(|word| word.len()).sum::<usize>();
        self.list.push(words);
    }

    /// Adds a command with as many elements as fit, and returns their number.
    pub(super) fn fill(
        &mut self,
        name: &'static str,
        key: &'v [u8],
        elements: &mut dyn Iterator<Item = Element<'v>>,
    ) -> usize {
        let mut words = vec![text(name), key.into()];
        let mut size = 0;
        let mut count = 0;
        while size < PIECE
            && let Some((first, second)) = elements.next()
        {
            size += first.len() + second.as_ref().map_or(0, |second| second.len()) + ARGUMENT;
            words.push(first);
            words.extend(second);
            count += 1;
        }
        self.elements += count;
        self.push(words);
        count
    }
}

/// A constant argument.
pub fn text(word: &str) -> Word<'_> {
    word.as_bytes().into()
}

/// A number as an argument.
pub fn number(value: impl ToString) -> Word<'static> {
    value.to_string().into_bytes().into()
}

pub(super) fn word(item: Item<'_>) -> Word<'_> {
    match item {
        Item::Bytes(bytes) => bytes.into(),
        Item::Int(value) => number(value),
    }
}

/// Copies a word that was read from a part, which may leave the cache.
pub(super) fn copy(word: Word) -> Result<Word<'static>, StoredError> {
    match word {
        Cow::Borrowed(bytes) => copy_sparing(bytes).map(Cow::from).ok_or(StoredError::NoMemory(4 * bytes.len())),
        Cow::Owned(bytes) => Ok(bytes.into()),
    }
}

/// The items of a hash table from a scan cursor on, up to the size of a command, and the next cursor unless they are the
/// last. There may be no items even if more follow.
pub(super) fn scan_table(dict: &Dict<Pair>, cursor: u64) -> (Vec<&Pair>, Option<u64>) {
    let mut count = SEGMENT_ITEMS;
    loop {
        let mut items = Vec::new();
        let next = dict.scan(cursor, count, &mut |item| items.push(item));
        let size: usize = items.iter().map(|item| item.key().len() + item.value().len()).sum();
        if size <= 2 * PIECE || count <= 1 {
            return (items, (next != 0).then_some(next));
        }
        count = (items.len() / size.div_ceil(PIECE)).clamp(1, count / 2);
    }
}
