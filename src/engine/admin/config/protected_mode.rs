//! `protected-mode`: refuses connections from other machines while the default user has no password.
//!
//! A server without a password refuses to start on a public address, so this matters when the password is removed
//! later.

use crate::engine::{Engine, SessionId};
use crate::resp::Fault;
use std::net::IpAddr;

const DENIED: Fault = Fault::Text(
    "DENIED The server is in protected mode and the default user has no password, so it accepts only loopback \
     connections. Connect from the server's machine and set a password, or run CONFIG SET protected-mode no.",
);

/// Whether `ip:port` is on another machine. The path of a Unix socket is not.
fn is_remote(address: &str) -> bool {
    let Some((host, _)) = address.rsplit_once(':') else { return false };
    let host = host.trim_matches(['[', ']']);
    let without_zone = host.split('%').next().unwrap_or(host);
    without_zone.parse::<IpAddr>().is_ok_and(|ip| !ip.to_canonical().is_loopback())
}

impl Engine {
    /// Closes a new connection with an error if protected mode forbids its address.
    pub fn enforce_protected_mode(&mut self, id: SessionId) {
        // Only `cachelet serve` sets `bind`. Other hosts decide for themselves who may connect.
        let is_server = cfg!(feature = "server") && self.config.host_parameters.contains_key("bind");
        if !is_server || !self.acl.needs_no_password() {
            return;
        }
        let is_exposed = self.sessions.get(id).is_some_and(|session| !session.internal && is_remote(&session.address));
        if is_exposed && self.config.parameter("protected-mode").is_some_and(|value| value == b"yes") {
            self.metrics.stats.rejected += 1;
            self.write_to(id, |reply| reply.error(&DENIED));
            if let Some(session) = self.sessions.get_mut(id) {
                session.closing = true;
            }
        }
    }
}
