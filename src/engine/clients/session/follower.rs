//! The state that a master keeps in the session of each connected replica (a "follower"): the stage of its
//! synchronization, the snapshot that it is being sent, and the offsets that it has acknowledged.

use crate::keyspace::Cut;
use crate::memory::{Mover, Relocate};
use crate::rdb::file::FileWriter;

/// The stage of a replica's synchronization.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum FollowerStage {
    /// The replica is in its handshake, and receives nothing yet.
    #[default]
    Greeting,
    /// It waits for its snapshot to begin.
    Waiting,
    /// It is receiving the snapshot.
    Snapshot,
    /// It must acknowledge the snapshot before the stream follows, or it could miss the snapshot's end.
    Confirming,
    /// It receives the replication stream.
    Online,
}

/// The master's record of one replica.
#[derive(Default)]
pub(crate) struct Follower {
    pub(crate) stage: FollowerStage,
    /// The port and the host on which the replica serves clients.
    pub(crate) port: i64,
    pub(crate) host: Option<String>,
    /// The replica connected with SYNC, so it sends no acknowledgements.
    pub(crate) is_silent: bool,
    /// It accepts `+CONTINUE` with a replication ID (`capa psync2`).
    pub(crate) supports_psync2: bool,
    /// It accepts snapshots that end with a marker instead of starting with a length (`capa eof`).
    pub(crate) supports_eof: bool,
    /// It has announced Valkey 9 or later with `REPLCONF version`.
    pub(crate) reads_valkey: bool,
    pub(crate) snapshot: Option<Sending>,
    /// The replication stream that is buffered until the snapshot has been sent.
    pub(crate) waiting: Vec<u8>,
    /// The offset that the replica has applied, and the offset that is durable in its log if it has reported one.
    pub(crate) applied: u64,
    pub(crate) durable: Option<u64>,
    /// When it last acknowledged an offset, in milliseconds since 1970.
    pub(crate) heard: i64,
}

impl Follower {
    /// Whether the replica has completed its handshake and requested synchronization.
    pub(crate) fn is_served(&self) -> bool {
        self.stage != FollowerStage::Greeting
    }

    /// Bytes of the stream that are buffered for the replica, in addition to its session's output.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// The memory of its snapshot's buffers, and of the stream that waits for the end of that snapshot.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.waiting.capacity() + self.snapshot.as_ref().map_or(0, |snapshot| snapshot.writer.heap_bytes())
    }
}

impl Relocate for Box<Follower> {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.boxed(self);
        mover.vector(&mut self.waiting);
        if let Some(snapshot) = &mut self.snapshot {
            mover.boxed(&mut snapshot.writer);
            snapshot.writer.relocate(mover);
        }
    }
}

/// A snapshot that is being sent.
pub(crate) struct Sending {
    pub(crate) cut: Cut,
    pub(crate) writer: Box<FileWriter>,
    pub(crate) end: End,
    /// Writes are paused until it has been sent.
    pub(crate) is_exclusive: bool,
}

/// How a replica finds the end of its snapshot.
pub(crate) enum End {
    /// By this end-of-file marker.
    Mark([u8; 40]),
    /// By the length, which has yet to be measured and sent.
    Unmeasured,
    /// By the length, which has been sent.
    Length,
}
