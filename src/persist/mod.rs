//! Persistence without I/O: the storage format, the write path in `writer/`, and loading in `recovery/`. The host
//! performs the writes that [`Persistence`] requests, one at a time, and reports each result.
//!
//! The data is stored as a snapshot and a log of effects, which are deterministic commands that replay a change. A
//! segment of the keyspace is the hash table for 16 hash slots of one database.
//!
//! A store holds these objects:
//!
//! ```text
//! manifest                    lists the snapshot's chunks. It is written last, and so commits the snapshot
//! manifest.erased             the former manifest, while the host erases a full store (js/database/erase.ts)
//! chunk/<snapshot>.<number>   adjacent segments of the keyspace at one moment. Immutable. In a store with several
//!                             writers, the numbers start at a random value, so that names do not collide
//! chunk/<snapshot>.patch      for each chunk, the effects between its own snapshot and this one. Always in parts
//! log/<number>                the effects since the snapshot, in order. One object per frame if the store cannot append
//! ballast/<number>            only in browsers: random bytes, deleted to make room when the quota is reached
//! <name>.<part>               a part of an object that exceeds the store's size limit
//! ```
//!
//! The host ignores other names, so a new kind of object must be added to `js/storage/internal/object-names.ts`.
//!
//! All but the ballast consist of frames:
//!
//! ```text
//! frame:    length u32 LE | CRC64 of the payload, u64 LE | payload
//! payload:  kind u8 | format version u8 | body, in postcard unless noted
//!   M  manifest | memory in use | summary of each chunk | patch sizes | flag of each chunk | function library, ... | hints | 0 and the replication position
//!   S  database, segment, continues | key, expiry, access | type u8 and value as in RDB | key, ...
//!   L  epoch, number of the first effect, KiB of memory in use, has notes | time since the last unit | argc, database, words | ... | 0 | ...
//!   P  time | argc, database, words | 0 | ...
//! ```
//!
//! A unit is an atomic group of effects, such as those of one transaction. A segment takes as many S frames as it
//! needs. The last value of a frame may be cut at any byte. Its rest then follows in frames with `continues` set, which
//! contain nothing else.
//!
//! S frames are written in format 4, and P frames in format 5, which are their latest. M and L frames are written in format
//! 6, or in a later one if the store has the data of `maxstorage` that it describes. The slim engine reads formats up to 6.
//!
//! Formats 1 to 3 have no memory statistics and no summaries. They store each segment in one S frame, with its number
//! of keys in place of `continues`. Function libraries were added in format 2, and the replication position in format
//! 3.
//!
//! Format 5 adds loading on demand, see [`OnDemand`]: the P frames, [`Note`]s among the effects of every L frame, and the
//! patch sizes, which are that of a part and that of each chunk's patch.
//!
//! Format 6 adds JSON documents and the stream features of Redis 8. Its L frames say whether they have notes. Its M frames
//! have a byte for each chunk, 1 if the chunk or its patch may hold such data. It is always written as 1, and ignored when read.
//!
//! Format 7 is written only while `maxstorage` has values in the store (see `keyspace::stored`). Its M and L frames are those
//! of format 6, with the `Ledger` after the chunks' flags and after the flag for notes. In S frames and in the payload of a
//! logged RESTORE, type 200 is followed by a `Reference` instead of a value.
//!
//! Format 8 is written once `maxstorage` has moved keys into pages (see `keyspace::pages`). Its M frames have the encoded page
//! tables after the `Ledger`, and its L frames have changes to them as the effect PAGETABLES.
//!
//! The hints of an M frame are the size of the largest stored value and the state of the eviction policy.
//!
//! Snapshots are incremental: the next manifest refers again to each chunk whose segments have not changed. A log frame
//! carries the number of its first effect, so recovery detects a gap, and applies a frame once even if it was written
//! twice. It also carries an epoch, which changes whenever the log starts over, so frames of an earlier log are
//! ignored.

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
pub(crate) use snapshot::measure_snapshot;
pub use store::{Action, Erase, Goal, Operation, Replies, Store, Write, WriteError};
pub(crate) use writer::{FailedAttempt, Reason, Remedy};
pub use writer::{Fsync, Persistence, ReadResult, Spill};

/// Starts tracking which segments of a keyspace are modified.
pub fn track(space: &mut crate::keyspace::Keyspace) {
    space.tracker.start(space.databases());
}

/// Whether these bytes are the manifest that a store has until its first snapshot is complete. Such a store holds no data.
pub fn is_blank_manifest(bytes: &[u8]) -> bool {
    matches!(manifest::Manifest::read(bytes), Ok(manifest::Found::Manifest(manifest)) if manifest.snapshot == 0)
}

/// Whether these bytes are an intact manifest that no log follows.
pub fn is_snapshot_only_manifest(bytes: &[u8]) -> bool {
    matches!(manifest::Manifest::read(bytes), Ok(manifest::Found::Manifest(manifest)) if !manifest.log)
}

/// The manifest that a store has until its first snapshot is complete.
pub fn blank_manifest() -> Vec<u8> {
    manifest::Manifest::default().write(usize::MAX).and_then(|mut objects| objects.pop()).unwrap_or_default().1
}

/// The name of the manifest.
pub const MANIFEST: &str = "manifest";

/// The prefix of the names of chunks.
pub const CHUNKS: &str = "chunk/";

/// The prefix of the names of log segments.
pub const LOGS: &str = "log/";

/// The prefix of the objects that reserve space in a store with a quota. It sorts before all other names, because
/// the IndexedDB adapter reads ahead in the order of names.
const RESERVE: &str = "ballast/";

/// The format in which S frames are written. Version 255 is reserved: `js/deno/layout.ts` uses it to lock out single owners.
const VERSION: u8 = 4;

/// The format that added loading on demand, in which P frames are written.
const ON_DEMAND_VERSION: u8 = 5;

/// The format in which manifests and log frames are written, unless `maxstorage` needs a later one.
const EXTENDED_VERSION: u8 = 6;

/// The format of the manifests and log frames of a store that has values outside its snapshot and log.
const STORED_VERSION: u8 = 7;

/// The same for a store that has keys outside them too.
const PAGED_VERSION: u8 = 8;

/// The same for a store that has collections in parts too. Format 9 had no sorted sets in parts, and is otherwise the same.
const PARTS_VERSION: u8 = 10;
