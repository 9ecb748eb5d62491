//! JSON documents and the paths that select values in them.
//!
//! A document is a tree of nine-byte nodes. Reaching a value costs one array access or one name lookup per level, and a
//! document keeps its own size up to date, so neither depends on how large the rest of it is.
//!
//! Functions that walk a tree recurse once per level, with small frames. [`MAX_DEPTH`] bounds that recursion. Every
//! allocation whose size depends on the input can fail, and is reported as [`Error::NoMemory`].

mod block;
mod builder;
mod edit;
mod export;
mod names;
mod node;
mod object;
mod paged;
mod parse;
pub mod path;
mod print;
mod split;
mod string;
#[cfg(test)]
mod tests;
mod unescape;

pub use edit::{Editor, Journal};
pub use export::ExportCursor;
pub use node::{Node, Number, Size};
pub use object::Object;
pub use parse::{Parser, parse};
pub use print::{Cursor, Printer, Style};
pub use split::Splitter;

use crate::memory::{Mover, Relocate, sparing};
use std::cell::Cell;

/// The maximum nesting depth of arrays and objects. It is serde_json's limit, and therefore RedisJSON's.
pub const MAX_DEPTH: usize = 127;

/// The largest document, in bytes of compact JSON.
pub const MAX_TEXT: usize = 512 << 20;

/// Why an operation on a document failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// An allocation failed.
    NoMemory,
    /// The document would exceed [`MAX_DEPTH`].
    TooDeep,
    /// The document would exceed [`MAX_TEXT`].
    TooLarge,
    /// Invalid JSON, with the parser's message.
    Syntax(Box<str>),
    /// An invalid path, with the offset of the problem and what was expected there.
    Path(usize, &'static str),
    /// Evaluating a path took more steps than the size of the document allows.
    TooExpensive,
}

/// The result of an operation on a document.
pub type Result<T> = std::result::Result<T, Error>;

/// A syntax error without a position.
fn invalid() -> Error {
    Error::Syntax("invalid JSON".into())
}

/// Temporary buffers up to this size may use the allocator's reserve, so that reads and deletions work when memory is
/// full.
const SMALL_BUFFER: usize = 4 << 10;

/// Makes room for `more` items in a temporary buffer.
#[inline(always)]
pub fn grow<T>(items: &mut Vec<T>, more: usize) -> Result<()> {
    if items.capacity() - items.len() >= more {
        return Ok(());
    }
    enlarge(items, more)
}

#[inline(never)]
fn enlarge<T>(items: &mut Vec<T>, more: usize) -> Result<()> {
    let is_small = items.len().saturating_add(more) <= SMALL_BUFFER / size_of::<T>();
    attempt(is_small, &mut || items.try_reserve(more).is_ok())
}

/// Appends to a temporary buffer.
pub fn push<T>(items: &mut Vec<T>, item: T) -> Result<()> {
    grow(items, 1)?;
    items.push(item);
    Ok(())
}

thread_local! {
    static IS_URGENT: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` with permission to use the allocator's reserve.
fn urgently<R>(work: impl FnOnce() -> R) -> R {
    IS_URGENT.set(true);
    let result = work();
    IS_URGENT.set(false);
    result
}

/// Runs an allocation that reports whether it succeeded.
#[inline(never)]
fn attempt(may_use_reserve: bool, allocate: &mut dyn FnMut() -> bool) -> Result<()> {
    attempt_inlined(may_use_reserve, allocate)
}

/// The inlined version of [`attempt`], for the allocation of nodes.
#[inline(always)]
fn attempt_inlined(may_use_reserve: bool, allocate: impl FnOnce() -> bool) -> Result<()> {
    #[cfg(test)]
    tests::count_allocation()?;
    let is_done = if may_use_reserve || IS_URGENT.get() { allocate() } else { sparing(allocate) };
    is_done.then_some(()).ok_or(Error::NoMemory)
}

/// The value of a JSON key.
#[derive(Debug, Default)]
pub struct Document {
    root: Node,
    size: Size,
}

impl Document {
    /// A document with this root. O(size).
    pub fn new(root: Node) -> Result<Self> {
        let (size, _) = root.measure();
        if size.text > MAX_TEXT {
            return Err(Error::TooLarge);
        }
        Ok(Document { root, size })
    }

    /// The top-level value.
    pub fn root(&self) -> &Node {
        &self.root
    }

    /// The document's size. O(1).
    pub fn size(&self) -> Size {
        self.size
    }

    /// The approximate number of allocations, as a measure of the work to free the document.
    pub fn weight(&self) -> usize {
        self.size.heap / 64
    }

    /// Frees about `budget` values of a document that is being discarded. Returns true when nothing is left.
    pub fn free_some(&mut self, mut budget: usize) -> bool {
        self.root.free_some(&mut budget)
    }
}

impl Clone for Document {
    /// Like the clone of any other value, this aborts without memory. Callers check for it first.
    fn clone(&self) -> Self {
        urgently(|| self.root.copy()).and_then(Document::new).expect("memory for a copy")
    }
}

impl Relocate for Document {
    fn relocate(&mut self, mover: &mut Mover) {
        self.root.relocate(mover);
    }
}
