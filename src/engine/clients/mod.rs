//! Clients: the state of a [`session`], its [`lifecycle`], and the [`connection`] and [`client`] commands.
//!
//! [`hibernation`] stores sessions whose connections outlive the engine, and [`copies`] serves the in-process read cache.
//! [`room`] finds memory for sessions, and [`paused_input`] for those that wait during a pause ([`pause_reason`]).

pub(super) mod client;
pub(super) mod connection;
pub(super) mod copies;
pub(super) mod hibernation;
pub(super) mod lifecycle;
pub(super) mod pause_reason;
pub(super) mod paused_input;
pub(super) mod room;
pub(super) mod session;
