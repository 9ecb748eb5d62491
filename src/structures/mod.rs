//! The data structures behind the Redis value types, and general-purpose containers for the engine.
//!
//! They know nothing about the keyspace, the clock or replies. Methods document their time complexity.

pub(crate) mod block;
pub mod cursor;
pub mod dict;
pub mod export;
pub mod geohash;
pub mod hash;
pub mod hyperloglog;
pub mod intset;
#[cfg(feature = "json")]
pub mod json;
pub mod list;
pub mod listpack;
pub mod order;
pub mod ordered;
#[cfg(feature = "fast-paths")]
pub mod paged_map;
/// Without the `fast-paths` feature, every map has a single page.
#[cfg(not(feature = "fast-paths"))]
pub mod paged_map {
    pub use super::ordered::{OrderedMap as PagedMap, OrderedSet as PagedSet};
}
pub mod pair;
pub mod partial_sort;
pub mod parts;
pub mod sample;
pub mod set;
pub mod sorted_set;
pub mod stream;

pub use parts::{ForKey, Read, StoredError};

/// The thresholds at which a listpack is converted to a table, and the hash seed for that table.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The maximum number of fields or members in the listpack.
    pub entries: usize,
    /// The maximum length of an entry in the listpack, in bytes.
    pub value: usize,
    /// Seed of the table's hash.
    pub seed: u64,
}
