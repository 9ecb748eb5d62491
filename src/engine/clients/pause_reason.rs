//! The reasons for which writes can be paused. `client/pause.rs` implements the pauses and imports replication, which
//! also needs this type. A separate file avoids that cycle of imports.

/// Why clients are paused. Each pause ends separately, so that CLIENT UNPAUSE cannot release writes into a failover.
#[derive(Clone, Copy)]
pub(crate) enum PauseReason {
    Client,
    Failover,
    Shutdown,
    Snapshot,
}
