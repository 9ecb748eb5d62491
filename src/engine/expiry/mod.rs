//! Removes expired keys that no command accesses: in the background ([`active`]), or only once that matters ([`deferred`]).

pub(super) mod active;
pub(super) mod deferred;
