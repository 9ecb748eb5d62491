//! The options and results of a recovery, which loads a store when a database is opened: what to do with data that is
//! corrupt or too large ([`Mode`]), why data could not be loaded ([`Damaged`]), and what was loaded ([`Report`]).

use std::fmt;

/// What to do with a store that cannot be loaded completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Fail, and leave the store unchanged.
    Refuse,
    /// Load the intact data of a corrupt store.
    Salvage,
    /// Evict keys if the data does not fit in memory.
    Evict,
}

/// Why data could not be loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// An object is corrupt or missing.
    Corrupt,
    /// An object is intact, but this build cannot read it.
    Unsupported,
    /// The data does not fit in memory.
    Memory,
    /// The data is intact, but uses more databases than the engine has.
    Databases,
    /// The store reported an error, so the data may be intact.
    Store,
}

/// A problem that prevents data from being loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damaged {
    /// The object's name.
    pub object: String,
    /// The offset in it, in bytes.
    pub offset: u64,
    /// The description.
    pub what: String,
    /// The kind of problem.
    pub cause: Cause,
}

impl fmt::Display for Damaged {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Damaged { object, offset, what, cause } = self;
        match cause {
            Cause::Corrupt => write!(out, "{object} is corrupt at byte {offset}: {what}"),
            Cause::Unsupported => write!(out, "{object} cannot be read: {what}"),
            Cause::Memory | Cause::Databases | Cause::Store => out.write_str(what),
        }
    }
}

/// The result of a recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The store had a snapshot.
    pub found: bool,
    /// Keys in the snapshot.
    pub keys: u64,
    /// When the snapshot was made, in milliseconds since 1970.
    pub snapshot_at: i64,
    /// Effects of the log that were applied.
    pub effects: u64,
    /// Bytes read.
    pub bytes: u64,
    /// The torn end of the log after a crash: the object, the offset, and the number of bytes that were ignored.
    pub cut: Option<(String, u64, u64)>,
    /// The data that was discarded by salvaging or eviction.
    pub lost: Vec<Damaged>,
}
