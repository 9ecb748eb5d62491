//! The engine's interface to its host: entry points for sockets ([`transport`], [`links`]), timers ([`tick`]) and storage
//! ([`store_requests`]), and the [`services`] that the host provides.

pub(super) mod links;
pub(super) mod services;
pub(super) mod store_requests;
pub(super) mod tick;
pub(super) mod transport;
