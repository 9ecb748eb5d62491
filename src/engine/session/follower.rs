//! The state of a session whose client is a replica.

use crate::keyspace::Cut;
use crate::rdb::file::FileWriter;

/// What a follower gets next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum FollowerStage {
    /// Nothing yet: it introduces itself.
    #[default]
    Greeting,
    /// A snapshot, when its turn comes.
    Waiting,
    /// A snapshot.
    Snapshot,
    /// Nothing, until it says that it has read the snapshot: only then it knows where that ended.
    Confirming,
    /// The stream.
    Online,
}

/// A session whose client is a replica.
#[derive(Default)]
pub(crate) struct Follower {
    pub(crate) stage: FollowerStage,
    /// Where it serves clients itself.
    pub(crate) port: i64,
    pub(crate) host: Option<String>,
    /// It asked by SYNC, and says nothing from then on.
    pub(crate) is_silent: bool,
    /// It reads `+CONTINUE` with an id.
    pub(crate) takes_ids: bool,
    /// It reads snapshots whose length is not known beforehand.
    pub(crate) takes_marks: bool,
    /// It has announced Valkey 9 or later with `REPLCONF version`.
    pub(crate) reads_valkey: bool,
    pub(crate) snapshot: Option<Sending>,
    /// The stream behind the snapshot.
    pub(crate) waiting: Vec<u8>,
    /// Offsets of what it has applied, and of what is durable in its log if it has reported one.
    pub(crate) applied: u64,
    pub(crate) durable: Option<u64>,
    /// When it last said so, in milliseconds since 1970.
    pub(crate) heard: i64,
}

impl Follower {
    /// Whether it gets what happens here; before that it only said that it may.
    pub(crate) fn is_served(&self) -> bool {
        self.stage != FollowerStage::Greeting
    }

    /// Bytes that wait for it beside its session's output.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }
}

/// A snapshot on its way.
pub(crate) struct Sending {
    pub(crate) cut: Cut,
    pub(crate) writer: Box<FileWriter>,
    pub(crate) end: End,
    /// Writes are paused until it has been sent.
    pub(crate) is_exclusive: bool,
}

/// How a follower knows where its snapshot ends.
pub(crate) enum End {
    /// By this mark.
    Mark([u8; 40]),
    /// By the length, which it will be told.
    Unmeasured,
    /// By the length.
    Length,
}
