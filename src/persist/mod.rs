//! Persistence without I/O: which bytes go under which name, when, and what they mean when they are read back. A host
//! carries out the writes that [`Persistence`] asks for, one after the other, and says how each went.
//!
//! ```text
//! manifest                       names what makes up the keyspace; written last, so that it swaps old for new
//! chunk/<snapshot>.<number>      neighbouring segments as they were at one instant; never changed. Where several programs write
//!                                to a store, the numbers begin where chance says, so that no two make the same name
//! chunk/<snapshot>.patch         for each chunk, the effects between its own snapshot and this one. Always in parts
//! log/<number>                   what was changed since, in order; where a store cannot append, an object for each piece
//! ballast/<number>               only in browsers: bytes without meaning or frames, deleted when the quota is reached
//! <name>.<part>                  an object that is longer than the store allows, in parts
//! ```
//!
//! All others are made of frames:
//!
//! ```text
//! frame:    length u32 LE | CRC64 of the payload, u64 LE | payload
//! payload:  kind u8 | format version u8 | body, in postcard unless noted
//!   M  manifest | memory in use | summary of each chunk | patch sizes | function library, ... | 0 and the replication position
//!   S  database, segment, continues | key, expiry, access | type u8 and value as in RDB | key, ...
//!   L  epoch, number of the first effect, KiB of memory in use | time since the last unit | argc, database, words | ... | 0 | ...
//!   P  time | argc, database, words | 0 | ...
//! ```
//!
//! A segment takes as many S frames as it needs. The last value of a frame may be cut at any byte. Its rest then follows
//! in frames with `continues` set, which contain nothing else.
//!
//! Formats 1 to 3 have no memory figures and no summaries. They store each segment in one S frame, with its number of
//! keys in place of `continues`. Function libraries were added in format 2, and the replication position in format 3.
//!
//! Format 5 is written only by a database that loads on demand, see [`OnDemand`]. It adds the P frames, [`Note`]s among
//! the effects of L frames, and the patch sizes: that of a part, and that of each chunk's patch.
//!
//! Format 6 is written only where `extended.rs` finds data that earlier releases cannot read. Its L frames say after the
//! memory in use whether they have notes. Its M frames always have the patch sizes, and then a flag for each chunk that
//! holds such data, in itself or in its patch. S and P frames keep their formats, because the manifest guards them.
//!
//! A snapshot costs what changed: chunks all of whose segments are as they were stay, and the next manifest names
//! them again. The log's frames carry the number of their first effect, so a hole shows, and a piece that was written
//! twice is applied once; and an epoch, which a snapshot of a database that had no log begins anew.

mod extended;
mod frame;
mod log;
mod manifest;
mod on_demand;
mod recovery;
mod snapshot;
mod store;
mod writer;

pub use log::LogBuffer;
pub use on_demand::{Journal, Note, OnDemand, Reader};
pub use recovery::{Cause, Damaged, EarlyReads, Failure, LoadError, Mode, Recovery, Report, Target};
pub use store::{Action, Erase, Goal, Operation, Replies, Store, Write, WriteError};
pub(crate) use writer::{FailedAttempt, Reason, Remedy};
pub use writer::{Fsync, Persistence, ReadResult, Spill};

/// Begins to keep track of which segments of a keyspace are written.
pub fn track(space: &mut crate::keyspace::Keyspace) {
    space.tracker.start(space.databases());
}

/// Whether these bytes are the manifest that a store has until its first snapshot is complete. Such a store holds no data.
pub fn is_blank_manifest(bytes: &[u8]) -> bool {
    matches!(manifest::Manifest::read(bytes), Ok(manifest::Found::Manifest(manifest)) if manifest.snapshot == 0)
}

/// The manifest that a store has until its first snapshot is complete.
pub fn blank_manifest() -> Vec<u8> {
    manifest::Manifest::default().write(usize::MAX).and_then(|mut objects| objects.pop()).unwrap_or_default().1
}

/// Name of the manifest.
pub const MANIFEST: &str = "manifest";

/// What chunks' names begin with.
pub const CHUNKS: &str = "chunk/";

/// What the names of the log's segments begin with.
pub const LOGS: &str = "log/";

/// The prefix of the objects that reserve space in a store with a quota. It sorts before all other names, because
/// the IndexedDB adapter reads ahead in the order of names.
const RESERVE: &str = "ballast/";

/// The format that is written. Version 255 is reserved: `js/deno/layout.ts` uses it to lock out single owners.
const VERSION: u8 = 4;

/// The format of the frames that only a database that loads on demand writes.
const ON_DEMAND_VERSION: u8 = 5;

/// The format of the manifests and log frames that have data of `extended.rs`.
const EXTENDED_VERSION: u8 = 6;
