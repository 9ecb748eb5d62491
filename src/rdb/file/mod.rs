//! RDB files: every key of every database, one after the other.
//!
//! ```text
//! file:  header | item* | FF | CRC64 of all before, u64 LE: from version 5 on; 0 is not checked
//! header: "REDIS" and four digits of version, or "VALKEY" and three
//! item:  type key value                   a key of the database chosen last; FC, F8, F9 before it are its own
//!        FC ms i64 LE | FD seconds i32 LE when the key that follows expires
//!        F8 seconds | F9 frequency u8     how long it was not used, or how often it was
//!        FE number                        chooses a database
//!        FB keys expiries                 how many it holds
//!        F4 slot keys expiries            how many are in a hash slot
//!        F3 metadata                      Redis: modules' data about the key that follows, see `skip.rs`
//!        F3 name count (first last)×      Valkey: slots that are being imported. Their keys are read like any others
//!        FA name value                    about the file
//!        F5 library                       functions
//!        F7 module data                   data of a module that is no key's
//! ```
//!
//! [`FileReader`] takes a file in pieces of any size, [`FileWriter`] gives one out in pieces: the reader holds at most one
//! element, and the writer one piece of a cut or one segment of the live keyspace. [`LiveWriter`] is for exports, and holds
//! one piece whatever the size of a segment or a value.

mod live;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use live::{ExportError, LiveWriter};
pub use read::{FileReader, Report};
pub use write::FileWriter;

/// Operations, as they stand where a type could.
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

/// What a file begins with.
pub const MAGIC: &[u8; 5] = b"REDIS";

/// What a file of Valkey 9 begins with.
const VALKEY_MAGIC: &[u8] = b"VALKEY";
