//! The reasons for write pauses. Replication names them, so they are below `client/pause.rs`, which uses replication.

/// Why clients are paused. Each pause ends separately, so that CLIENT UNPAUSE cannot release writes into a failover.
#[derive(Clone, Copy)]
pub(crate) enum PauseReason {
    Client,
    Failover,
    Shutdown,
    Snapshot,
}
