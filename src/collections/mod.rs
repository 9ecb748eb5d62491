//! The operations on the list, sorted set or stream at a key, whether it is in memory or in parts (see `structures::parts`).
//!
//! Command handlers do not know how a collection is stored, which `tests/layers.rs` enforces. Reads that need only the value
//! are methods of its type, and return a [`crate::structures::Read`]. This module has the operations that also need the keyspace,
//! memory or the log. It alone unfolds parts, reserves memory for reading them, and logs what a replay could not repeat
//! without reading.
//!
//! An edit is a preparation that can fail, and a commit that cannot. A preparation may change a collection's shape, but no
//! element. Where a handler has work between the two, such as writing its reply or preparing a second key, the edit is a type
//! with `prepare` and `commit`. Otherwise it is one function, which changes no element if it fails.
//!
//! The path for a collection in memory is inlined into the handler, and looks its key up once.

mod copies;
mod effect;
pub mod list;
mod replay;
mod room;
mod size;
pub mod sorted_set;
pub mod stream;

pub use copies::{Elements, Input, Needed, Origin, Selection, Subset, put_copy};
pub use effect::{EFFECT, SPLICE};
pub use replay::replay;
pub use room::{PlainRoom, Room, argument_list, list_arguments};
pub use size::Size;
