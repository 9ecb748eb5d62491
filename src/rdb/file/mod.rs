//! RDB files, which hold all keys of all databases.
//!
//! ```text
//! file:  header | item* | FF | CRC64 of all preceding bytes, u64 LE: from version 5 on; 0 is not checked
//! header: "REDIS" and a version of four digits, or "VALKEY" and one of three
//! item:  type key value                   a key of the selected database; a preceding FC, FD, F8 or F9 applies to it
//!        FC ms i64 LE | FD seconds i32 LE the expiration time of the next key
//!        F8 seconds | F9 frequency u8     the idle time or LFU counter of the next key
//!        FE number                        selects a database
//!        FB keys expiries                 the size of that database
//!        F4 slot keys expiries            the size of a hash slot
//!        F3 metadata                      Redis: modules' data about the next key, see `skip.rs`
//!        F3 name count (first last)×      Valkey: slots that are being imported. Their keys are read like any others
//!        FA name value                    an auxiliary field, which describes the file
//!        F5 library                       a function library
//!        F7 module data                   module data that belongs to no key
//! ```
//!
//! [`FileReader`] takes a file in pieces of any size, and [`FileWriter`] produces one in pieces. The reader holds at
//! most one element. The writer holds one piece of a point-in-time view, or one segment (16 hash slots) of the live
//! keyspace. [`LiveWriter`] is for exports, and holds one piece whatever the size of a segment or a value.
//! [`RangePiece`] is for backups, which outlast an instance.

mod live;
mod range;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use live::{ExportError, LiveWriter};
pub use range::{END_POSITION, RangePiece};
pub use read::{FileReader, Report};
pub use write::FileWriter;

/// Opcodes, which appear in place of a value's type.
pub(super) mod ops {
    pub const KEY_METADATA: u8 = 0xF3;
    pub const VALKEY_SLOT_IMPORT: u8 = 0xF3;
    pub const SLOT_INFO: u8 = 0xF4;
    pub const FUNCTION: u8 = 0xF5;
    pub const FUNCTION_PRE_GA: u8 = 0xF6;
    pub const MODULE_AUX: u8 = 0xF7;
    pub const IDLE: u8 = 0xF8;
    pub const FREQUENCY: u8 = 0xF9;
    pub const AUX: u8 = 0xFA;
    pub const RESIZE: u8 = 0xFB;
    pub const EXPIRE_MS: u8 = 0xFC;
    pub const EXPIRE: u8 = 0xFD;
    pub const SELECT: u8 = 0xFE;
    pub const EOF: u8 = 0xFF;
}

/// The magic string at the start of a file.
pub const MAGIC: &[u8; 5] = b"REDIS";

/// The magic string of Valkey 9.
const VALKEY_MAGIC: &[u8] = b"VALKEY";
