//! Estimates the memory for storing and logging a command's arguments, which the engine reserves before the handler
//! runs. A command that differs from these defaults declares its own estimate with `stores` or `logs`.

use super::Size;
use super::spec::{Spec, flags, marks};
use crate::memory::Need;
use crate::resp::Args;

/// The size from which a request is checked even if memory is plentiful, and an argument counts as its own allocation.
pub const LARGE: usize = 16 << 10;

/// Bytes that a stored argument takes beyond its own, in an index and in the allocator.
pub const ELEMENT: usize = 32;

/// The overhead of an argument below this length dominates its size, so it is estimated more closely.
const SHORT: usize = 64;

/// That overhead in a listpack, and in the table of a set.
const PACKED_ELEMENT: usize = 4;
const SET_MEMBER: usize = 24;

/// The fewest bytes that RESP adds to an argument.
const MIN_FRAMING: usize = 6;

/// Bytes per argument in each temporary list that a handler builds from its arguments.
pub const LISTED: usize = 16;

/// The size of an allocation that holds a large argument and something short: a key's value, or a computed number.
pub fn with_companion(length: usize) -> usize {
    length + ELEMENT + (length / 8).min(LARGE / 2)
}

/// Adds an allocation for each element.
pub(super) fn add_elements(need: &mut Need, lengths: &mut dyn Iterator<Item = usize>) {
    add_elements_with(need, lengths, ELEMENT);
}

/// The same if a short element takes only `overhead` more bytes.
fn add_elements_with(need: &mut Need, lengths: &mut dyn Iterator<Item = usize>, overhead: usize) {
    for length in lengths {
        need.piece(match length {
            ..SHORT => length + overhead,
            SHORT..=LARGE => length + ELEMENT,
            _ => with_companion(length),
        });
    }
}

/// For `stores`: a key, and elements that are packed into listpacks.
pub(super) fn packed_elements(need: &mut Need, args: Args) {
    add_elements_with(need, &mut args.iter_from(1).map(<[u8]>::len), PACKED_ELEMENT);
}

/// For `stores`: a key, and the members of a set.
pub(super) fn set_members(need: &mut Need, args: Args) {
    add_elements_with(need, &mut args.iter_from(1).map(<[u8]>::len), SET_MEMBER);
}

/// For `stores`: arguments of which at least two share an allocation, such as keys and their values.
pub(super) fn paired_elements(need: &mut Need, args: Args) {
    add_elements_with(need, &mut args.iter_from(1).map(<[u8]>::len), ELEMENT / 2);
}

/// For `logs`: up to `N` effects, each of which copies the arguments.
pub(super) fn copies<const N: usize>(args: Args) -> Option<[Size; 2]> {
    Some([[Size::of_args(args); N].into_iter().reduce(Size::plus)?, Size::default()])
}

impl Spec {
    /// Adds the memory for storing the arguments. `has_long_forms` means that compact encodings may be of any size.
    pub fn add_stored(&self, need: &mut Need, args: Args, has_long_forms: bool) {
        // A command's own estimate includes its lists.
        if self.stores.is_none() || args.size() <= LARGE || has_long_forms {
            need.piece(LISTED * args.len());
        }
        self.add_values(need, args, has_long_forms);
    }

    /// The data that a valid write may displace in advance. For a large write, that is about the size of its request, not an
    /// upper bound: many short arguments may be packed together, repeat each other or replace existing elements.
    pub fn stored_size(&self, args: Args) -> usize {
        if args.size() <= LARGE {
            return args.size() + LISTED * args.len();
        }
        // A call in the same process has no framing, but stores as much.
        let size = args.size().max(Size::of_args(args).with(MIN_FRAMING));
        let mut need = Need::default();
        self.add_values(&mut need, args, false);
        let scattered = if self.stores.is_some() { size.min(need.total()) } else { size };
        need.large_pieces().sum::<usize>().max(scattered)
    }

    fn add_values(&self, need: &mut Need, args: Args, has_long_forms: bool) {
        let size = args.size();
        if self.is_marked(marks::BUILDS) {
            // Only the key is stored as it is.
            need.piece(with_companion(args.at(1).len()));
        } else if size <= LARGE || has_long_forms {
            // A compact encoding is copied as it grows, and again when it becomes a table.
            need.piece(size.saturating_mul(2)).piece(size.saturating_mul(2)).blocks(ELEMENT * args.len(), 0);
        } else if let Some(stores) = self.stores {
            stores(need, args);
        } else if self.has(flags::WRITE) && self.visits_keys() {
            paired_elements(need, args);
        } else {
            // The arguments are packed together, or pass through a script, and are copied once more on the way.
            let packed = with_companion(size) + LISTED * args.len();
            need.piece(packed).piece(packed);
        }
    }

    /// The words of a write's effects: those that the handler copies, and those that go straight to the log.
    pub fn logged_sizes(&self, args: Args) -> [Size; 2] {
        self.logs.and_then(|logs| logs(args)).unwrap_or_else(|| {
            let is_uncopied = self.is_marked(marks::SETS_STRING | marks::OWN_EFFECT | marks::BUILDS);
            Size::split(args, if is_uncopied { 0 } else { args.len() })
        })
    }
}
