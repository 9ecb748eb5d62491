//! The types that the engine and the host exchange about a store, which holds named objects such as files or database
//! rows. The engine does no I/O: the host declares the store's limits ([`Store`]), asks what to do next ([`Action`]),
//! performs each [`Write`] and reports its result. The other types describe what replies and callers are waiting for.

/// The limits and guarantees of a store.
#[derive(Clone, Copy, Debug)]
pub struct Store {
    /// The most bytes of one put or append.
    pub object: usize,
    /// The most operations of one write.
    pub operations: usize,
    /// The most bytes of one write, including names.
    pub bytes: usize,
    /// Objects can be appended to. Otherwise every frame of the log is a new object.
    pub appends: bool,
    /// It can take the frequent small writes of a log.
    pub logs: bool,
    /// It is eventually consistent and may have several writers, like Workers KV.
    pub eventual: bool,
    /// Each write completes before the next command runs.
    pub synchronous: bool,
    /// It can delay the host's output until the current task's writes are durable, like a Durable Object's output gate.
    pub holds_output: bool,
    /// The store is in a browser, so it has a quota, and deleted values must leave it promptly.
    pub in_browser: bool,
}

/// A change to the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Creates or replaces an object atomically.
    Put,
    /// Adds bytes to an object. A crash may leave only some of them.
    Append,
    /// Deletes an object, if it exists.
    Delete,
    /// Deletes all objects at once. It is the only operation of its write, and only a browser's store gets it.
    Clear,
}

/// Operations to perform in order. A durable write without operations is a sync.
#[derive(Debug, Default)]
pub struct Write {
    /// The kind, object name and contents of each operation.
    pub operations: Vec<(Operation, String, Vec<u8>)>,
    /// The host must report success only when this write and all earlier ones would survive a crash.
    pub durable: bool,
}

impl Write {
    pub(super) fn single(operation: Operation, name: String, bytes: Vec<u8>, durable: bool) -> Self {
        Write { operations: vec![(operation, name, bytes)], durable }
    }

    pub(super) fn sync() -> Self {
        Write { operations: Vec::new(), durable: true }
    }
}

/// Why a write failed. Each variant has the store's message.
#[derive(Debug)]
pub enum WriteError {
    /// The write exceeded a browser's quota.
    Quota(String),
    /// Any other failure.
    Other(String),
}

/// What the host must do next for the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Nothing.
    None,
    /// Schedule a tick. Nothing can be written until it has encoded more of a snapshot.
    Tick,
    /// Perform the due writes before doing anything else.
    WriteNow,
    /// Perform them at the end of the current task, so that one write covers all its commands.
    WriteSoon,
    /// The same, but first tell the store to hold back the host's output.
    HoldAndWriteSoon,
    /// Tick and write until everything is stored. A synchronous store that was left empty until the first change gets
    /// its first snapshot this way.
    Flush,
}

/// Whether replies may be sent, under `appendfsync always`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replies {
    /// Every write so far is durable, or no reply promises that.
    Free,
    /// They must wait for the log.
    Held,
    /// Some writes cannot be made durable for now. Their callers get an error or are disconnected.
    /// Other replies need not wait.
    Failing,
}

/// A state of the store that a caller waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The log is durable up to the effect with this number.
    Effect(u64),
    /// The snapshot with this number is durable.
    Snapshot(u64),
    /// That snapshot is durable, and the objects that it replaces are deleted.
    Erased(u64),
}

/// The deleted values that must have left a browser's store before a [`Goal`] is reached. Other stores ignore this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Erase {
    /// None.
    Nothing,
    /// Those removed by FLUSHDB and FLUSHALL.
    Flushed,
    /// All that were deleted or overwritten.
    All,
}
