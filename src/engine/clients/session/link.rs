//! The state of a *link*: a session whose peer is another server, such as this server's master or a cluster node. Its
//! [`Purpose`] says which part of the engine receives its input. `engine/host/links.rs` does that routing.

use super::ClientRef;
use crate::resp::ReplyScanner;

/// The `kind` of a blocking command that waits for a link.
pub(crate) const LINK_WAIT: &str = "link";

/// Marks a session whose input comes from another server, and is not a client's commands.
pub(crate) struct Link {
    /// The address to connect to, until the engine's host has taken it.
    pub(super) address: Option<(String, u16)>,
    pub(crate) purpose: Purpose,
}

impl Link {
    /// A link that the other server opened.
    pub(crate) fn accepted(purpose: Purpose) -> Self {
        Link { address: None, purpose }
    }
}

/// The purpose of a link. A [`ReplyScanner`] finds the end of the reply that is arriving.
pub(crate) enum Purpose {
    /// One command, sent on behalf of this client.
    Question(ClientRef, ReplyScanner),
    /// The master of this server.
    Master,
    /// Another node of the cluster.
    Bus,
    /// The target of this client's MIGRATE.
    Migration(ClientRef),
    /// The target of a slot migration.
    Slots(ReplyScanner),
    /// An instance that Sentinel monitors, with Sentinel's number for the link.
    Sentinel(u32, ReplyScanner),
}
