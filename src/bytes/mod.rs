//! Utilities for byte strings: number parsing and formatting, glob patterns, hash functions, hash slots and random
//! numbers.

mod arrays;
mod big;
pub mod c_text;
pub mod constant;
pub mod crc16;
pub mod decimal;
mod digits;
pub mod extended;
pub mod glob;
pub mod hash;
pub mod number;
pub mod random;
pub mod sha1;
pub mod sha256;
pub mod short;
mod slots;
pub mod vector;
pub mod xxh3;

pub use arrays::append_zeros;
pub use c_text::c_text;
pub use crc16::key_slot;
pub use hash::hash_bytes;
pub use random::Rng;
pub use sha1::sha1_hex;
pub use sha256::sha256;
pub use short::{append, append_array, append_inlined, copy_bytes, same, same_inlined};
pub use slots::SlotSet;
