//! The limits of a read-only session, which is what the read-only HTTP token gets.
//!
//! A read-only session can read the keys that it names, but can neither change anything nor discover key names. The limits
//! belong to the session rather than to a user, so no ACL command, AUTH or RESET lifts them. They add to its user's rules.

use super::check::{Denial, Reason, channels_of};
use crate::commands::spec::{flags, marks};
use crate::engine::clients::session::Session;
use crate::engine::command::table::Command;
use crate::resp::Args;

/// Checks a command against the limits of a read-only session. Other sessions always pass.
pub(super) fn check(session: &Session, command: Command, args: Args) -> Result<(), Denial> {
    if !session.is_read_only {
        return Ok(());
    }
    let spec = command.spec;
    // A REST request cannot send SELECT, so its scripts must not reach other databases either.
    let manages_connection = spec.is_marked(marks::SESSION) && !session.is_request;
    let only_reads = spec.has(flags::READONLY) || spec.is_marked(marks::HARMLESS) || manages_connection;
    if !only_reads || spec.has(flags::ADMIN) || spec.is_marked(marks::ALL_KEYS) {
        return Err((Reason::Command, 0));
    }
    let Some((mut names, is_pattern)) = channels_of(command, args) else { return Ok(()) };
    names.find(|&at| reveals_keys(args.at(at), is_pattern)).map_or(Ok(()), |at| Err((Reason::Channel, at)))
}

/// Whether a channel's notifications contain key names that the subscriber did not supply.
fn reveals_keys(channel: &[u8], is_pattern: bool) -> bool {
    let names_event = channel.starts_with(b"__keyevent@") || channel.starts_with(b"__subkeyevent@");
    names_event || is_pattern && (channel.starts_with(b"__keyspace@") || channel.starts_with(b"__subkeyspace"))
}

impl Session {
    /// Whether a message may be delivered. A pattern such as `*` is allowed, although it also matches notifications.
    pub(in crate::engine) fn may_receive(&self, channel: &[u8], by_pattern: bool) -> bool {
        !(self.is_read_only && reveals_keys(channel, by_pattern))
    }
}
